-- Tests that a key of several parts keeps them wherever its record is stored for a while.
job "stored-key-parts" { version = 1, edition = 4, commit = { bytes = 100 } }

local T0 = 1767225600000

from "rides" { time = "at" } :by("card", "zone")
  :window { size = "1m" } :aggregate { n = count() } :final()
  :set { share = "1 // (n - 1)" }
  :window { size = "1h" } :aggregate { minutes = count() } :into "hours"

local fares = table "fares" "line text primary key, cents integer" { history = "30d" }
local stops = table "stops" "line text, stop integer, primary key (line, stop)"
from "fares" { changelog = true, time = "since" } :into(fares)
from "stops" { time = "at" } :into(stops)
stops:changes() :join(fares, { on = "line", as = "fare", at = "$time", wait = "5m" })
  :dedupe { by = "$key", within = "1h" } :select { "stop" }
  :into(table "waited" "stop integer primary key")

local rates = table "rates" "id integer primary key, rate integer"
local seats = table "seats" "car text, seat integer, primary key (car, seat)"
from "rates" :into(rates)
from "seats" :into(seats)
local offers = view "offers" "select car, seat, rate from seats join rates on rates.id = 1"
  { materialized = true, full_scan = true, key = { "car", "seat" } }
offers:changes() :to "offers" -- commit.bytes counts this output
offers:changes() :dedupe { by = { "$key", "rate" }, within = "1h" }
  :into(table "copy" "car text, seat integer, rate integer, primary key (car, seat)")

test("a window's result that is parked and retried", function(t)
  t:send("rides", { card = "c", zone = 2, at = T0 })
  t:advance "5m"
  t:retry { value = { card = "c", zone = 2, n = 2 } }
  t:parked {}
  t:rows("select card, zone, minutes from hours", { { card = "c", zone = 2, minutes = 1 } })
end)

test("a table's change that waits in a temporal join", function(t)
  t:send("fares", { cents = 250, since = T0 }, { key = "U2" })
  t:send("stops", { line = "U2", stop = 7, at = T0 + 10 })
  t:send("fares", { cents = 280, since = T0 + 20 }, { key = "U2" })
  t:parked {}
  t:rows("select stop from waited", { { stop = 7 } })
end)

test("a view's changes that exceed one commit", function(t)
  for seat = 1, 9 do t:send("seats", { car = "a", seat = seat }) end
  t:send("rates", { id = 1, rate = 5 })
  t:parked {}
  t:rows("select count(*) as n from copy", { { n = 9 } })
  t:send("rates", { id = 1, rate = 6 })
  t:parked {}
  t:rows("select count(*) as n from copy where rate = 6", { { n = 9 } })
end)
