-- Tests that a key of several parts survives the wait in a temporal join.
job "temporal-key-parts" { version = 1, edition = 4 }

local fares = table "fares" [[ line text primary key, cents integer ]] { history = "30d" }
from "fares" { changelog = true, time = "since" } :into(fares)

from "rides" { time = "at" }
  :by        ("card", "zone")
  :join      (fares, { on = "line", as = "fare", at = "$time", wait = "5m" })
  :aggregate ({ cents = sum "fare.cents" }, { ttl = "30d" })
  :into      "spent"

test("rides that wait and rides that do not are in one group", function(t)
  t:send("fares", { cents = 250, since = "2026-01-01T08:00:00Z" }, { key = "U2" })
  t:send("rides", { card = "c", zone = 2, line = "U2", at = "2026-01-01T08:00:20Z" })
  t:restart()
  t:send("fares", { cents = 280, since = "2026-01-01T08:01:00Z" }, { key = "U2" })
  t:send("rides", { card = "c", zone = 2, line = "U2", at = "2026-01-01T08:00:30Z" })
  t:parked {}
  t:rows("select card, zone, cents from spent", { { card = "c", zone = 2, cents = 500 } })
end)
