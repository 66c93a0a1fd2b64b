-- Tests that sorted records do not come out again when a new source takes the watermark back.
job "sort-gains-source" { version = 1, edition = 4 }

local t = table "t" [[ id integer primary key ]]
from "a" { time = "at", disorder = "1m", idle = false } :into(t)
t:changes() :sort() :select { "id" } :to "out"

local T0 = 1767225600000

test("the rows of emitted records are deleted or marked", function(t)
  local sorted = {}
  for id = 1, 20 do
    t:send("a", { id = id, at = T0 + id })
    sorted[id] = { id = id }
  end
  t:send("a", { id = 21, at = T0 + 70000 })
  t:expect("out", sorted)
  t:upgrade("changed/sort_gains_source.lua", { from_now = true })
  t:send("b", {}, { time = T0 + 70000 })
  t:expect("out", {})
end)
