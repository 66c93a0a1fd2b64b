-- SPDX-License-Identifier: Apache-2.0
-- A temporal join also waits for a function that computes the name of the table that it writes.
job "temporal-unknown-writer" { version = 1, edition = 4 }

local rows = table "rows" [[ k text primary key, id integer ]] { history = "90d" }
local busy = { idle = false }

from("reads", busy) :join(rows, { as = "j", on = "k", at = "$time", wait = "10m" })
  :select { "j.id" } :to "out"
from("named", busy) :into(rows)
from("computed", busy) :map(function(v, ctx) ctx.db[v.table]:put { k = v.k, id = v.id } end)

test("the record gets the row of the slower function", function(t)
  local T0 = 1767225600000
  t:send("reads", { k = "a" }, { time = T0 - 5000 })
  t:send("named", { k = "z", id = 9 }, { time = T0 - 1000 })
  t:send("computed", { table = "rows", k = "a", id = 1 }, { time = T0 - 6000 })
  t:send("computed", { table = "rows", k = "y", id = 2 }, { time = T0 - 1000 })
  t:expect("out", { { id = 1 } })
end)
