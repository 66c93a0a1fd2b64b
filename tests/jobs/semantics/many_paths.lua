-- Tests that a job starts in time although its plan has 2^40 paths to a temporal join.
job "many-paths" { version = 1, edition = 4 }

local fares = table "fares" [[ line text primary key, cents integer ]] { history = "30d" }
from "fares" { changelog = true, time = "since", idle = false } :into(fares)

local rides = from "rides" { time = "at" }
for _ = 1, 40 do
  rides = rides:where("id > 1"):merge(rides:where("id <= 1"))
end
rides :join(fares, { on = "line", as = "fare", at = "$time", wait = "10m" })
  :select { "id", "fare.cents" } :to "billed"

test("a ride takes one path", function(t)
  local at = 1767225600000
  t:send("fares", { cents = 100, since = at }, { key = "A" })
  t:send("rides", { id = 1, line = "A", at = at + 1000 })
  t:send("fares", { cents = 200, since = at + 2000 }, { key = "A" })
  t:expect("billed", { { id = 1, cents = 100 } })
end)
