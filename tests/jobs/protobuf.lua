-- Tests a job that reads and writes Protobuf, with a subject and with a .proto file.
job "protobuf" {}

local FILE = "trips-value.proto"
local framed = from "trips" { schema = "trips-value", time = "at" }
local plain = from "plain" { proto = FILE, message = "Trip" }
local rows = from "rows" { proto = FILE, message = "Total", changelog = true,
                           key_proto = FILE, key_message = "Trip.Key" }

framed:set { metres = "metres * 2" } :to("doubled", { proto = FILE, message = "fleet.Trip" })
framed:select { "van", "metres" } :to("totals", { schema = "trips-value", message = "Total" })
framed:by "van" :window { size = "1h" } :aggregate { metres = sum "metres" } :into "hours"
plain:to("framed", { schema = "trips-value" })
plain:to "unchanged"
plain:select { "van", "at", more = "load" }
  :to("brief", { format = "protobuf",
                 schema = schema "brief" { van = "text", at = "time?", more = "any" } })
plain:select { "state", "account", city = "to.city", stops = "#stops" } :to "json"
plain:where "van == 'bad'" :map(function(r) return with(r, { account = "a", voucher = 1 }) end)
  :to("both", { proto = FILE, message = "Trip" })
rows:to("copies", { proto = FILE, message = "Total", key_schema = "trips-value",
                    key_message = "Trip.Key" })
rows:by "'all'" :aggregate { n = count(), metres = sum "metres" } :into "fleet"

local TRIP = { van = "v1", metres = 21, state = "DONE", to = { city = "Ulm", floor = 0 },
               stops = { "a", "b" }, load = { tea = 2 }, at = "2026-01-01T10:00:00Z", voucher = 0 }

test("a framed record is written as a plain message, and as another message", function(t)
  t:send("trips", TRIP)
  t:expect("doubled", { { van = "v1", metres = 42, state = "DONE", to = { city = "Ulm", floor = 0 },
                          stops = { "a", "b" }, load = { tea = 2 }, at = 1767261600000,
                          voucher = 0 } })
  t:expect("totals", { { van = "v1", metres = 21 } })
  t:rows("select van, metres from hours", { { van = "v1", metres = 21 } })
end)

test("a plain message is framed, copied and converted to JSON", function(t)
  t:send("plain", TRIP)
  t:expect("framed", { { van = "v1", metres = 21, to = { city = "Ulm" } } })
  t:expect("brief", { { van = "v1", at = 1767261600000, more = { tea = 2 } } })
  t:expect("unchanged", { { van = "v1", metres = 21 } })
  t:expect("json", { { state = "DONE", city = "Ulm", stops = 2 } })
end)

test("a message without fields has its defaults, and is not a tombstone", function(t)
  t:send("plain", {})
  t:expect("json", { { state = "PLANNED", stops = 0 } })
  t:send("rows", {}, { key = {} })
  t:rows("select n, metres from fleet", { { n = 1, metres = 0 } })
  t:send("rows", { metres = 5 }, { key = {} })
  t:rows("select n, metres from fleet", { { n = 1, metres = 5 } })
  t:expect("copies", { { metres = 0 }, { metres = 5 } })
end)

test("a key message identifies a row", function(t)
  t:send("rows", { metres = 1 }, { key = { van = "v1", day = 1 } })
  t:send("rows", { metres = 2 }, { key = { van = "v1", day = 2 } })
  t:send("rows", { metres = 4 }, { key = { van = "v1", day = 1 } })
  t:rows("select n, metres from fleet", { { n = 2, metres = 6 } })
  t:send("rows", nil, { key = { van = "v1", day = 2 } })
  t:rows("select n, metres from fleet", { { n = 1, metres = 4 } })
end)

test("a record that violates the input or an output message is parked", function(t)
  t:send("plain", { van = "v1", state = "LOST" })
  t:send("plain", { van = "bad" })
  t:rows("select class from _leat_parked order by id",
         { { class = "schema" }, { class = "schema" } })
end)
