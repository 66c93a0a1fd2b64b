-- Tests the old values of columns that were added after the row was written.
job "added-columns" { version = 1 }

local rows = table "rows" [[
  r real, half real as (r / 2), id text primary key
]]
local counts = table "counts" [[ id text primary key, n integer ]]
from "in" :into(rows)
from "counted" :by "id" :aggregate({ n = count() }, { ttl = "1d" }) :into(counts)

test("a default has the type of its column", function(t)
  t:send("in", { id = "a", r = 1 })
  t:upgrade("changed/old_rows_added.lua", { from_now = true })
  t:send("in", { id = "a", r = 2 })
  t:expect("rows.out", { { big = 9007199254740993, label = "7", loose = "2" } })
end)

test("a column may follow the hidden state of an aggregate", function(t)
  t:send("counted", { id = "a" })
  t:upgrade("changed/old_rows_added.lua", { from_now = true })
  t:send("counted", { id = "a" })
  t:rows("select unit, n from units", { { unit = "kg", n = 2 } })
end)
