-- Tests that a temporal join waits for every writer of its table, also a function beside an :into.
job "temporal-writers" { version = 1, edition = 4 }

local fares = table "fares" [[ line text primary key, cents integer ]] { history = "30d" }
from "fares" { changelog = true, time = "since", idle = false } :into(fares)
from "offers" { time = "since", idle = false }
  :map(function(v, ctx) ctx.db.fares:patch(v.line, { cents = v.cents }) end)

from "rides" { time = "at" }
  :join   (fares, { on = "line", as = "fare", at = "$time", wait = "5m" })
  :select { "fare.cents" }
  :to     "charges"

test("a ride gets the offer that arrives after it", function(t)
  t:send("fares", { cents = 250, since = "2026-01-01T08:00:00Z" }, { key = "U2" })
  t:send("rides", { line = "U2", at = "2026-01-01T08:00:20Z" })
  t:send("fares", { cents = 100, since = "2026-01-01T08:00:30Z" }, { key = "U3" })
  t:send("offers", { line = "U2", cents = 200, since = "2026-01-01T08:00:15Z" })
  t:send("offers", { line = "U3", cents = 90, since = "2026-01-01T08:00:35Z" })
  t:expect("charges", { { cents = 200 } })
end)
