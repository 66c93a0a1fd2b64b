-- Tests that Protobuf's bytes and oneofs pass through tables, views, state and JSON.
job "protobuf_tables" {}

local PARCEL = { schema = "parcels-value" }
local parcels = from("parcels", PARCEL)
local rows = table "parcels" [[ id text primary key, seal blob, label json, scans json,
                                depot text, van text ]]

parcels:into(rows)
view "current" [[ select * from parcels ]] { materialized = true, key = "id" }
  :changes() :to("current", PARCEL)
parcels:set { note = "1" } :set { note = null } :to("unchanged", PARCEL)
parcels:by "seal" :aggregate({ label = last "label" }, { ttl = "1d" }) :changes()
  :to("by_seal", PARCEL)
parcels:by "id" :process { on = function(v, ctx)
  local earlier = ctx.state.seal
  ctx.state.seal = v.seal
  return earlier and { id = v.id, seal = earlier, scans = { bytes("abcd") } }
end } :to("earlier", PARCEL)
rows:changes() :map(function(v) return { seal = v.label and v.label.code, scans = v.scans } end)
  :to("through_lua", PARCEL)
from "json" :to("converted", PARCEL)
local seals = from("seals", { schema = "seals-value" })
seals:to("from_avro", PARCEL)
seals:map(function(v) return { seal = v.seal } end) :to("from_avro_in_lua", PARCEL)

-- The bytes "abcd" are text and valid base64 too, so nothing but their type identifies them.
local ABCD = "YWJjZA=="
local AS_JSON = { id = "p", seal = ABCD, label = { code = ABCD }, scans = { ABCD } }
local BINARY = { id = "p", seal = "abcd", label = { code = "abcd" }, scans = { "abcd" } }

test("bytes stay the same in json columns, keys and state", function(t)
  t:send("parcels", BINARY)
  t:expect("current", { BINARY })
  t:expect("unchanged", { BINARY })
  t:expect("through_lua", { { seal = "abcd", scans = { "abcd" } } })
  t:expect("by_seal", { { seal = "abcd", label = { code = "abcd" } } })
  t:send("parcels", BINARY)
  t:expect("earlier", { { seal = "abcd", scans = { "abcd" } } })
end)

test("a JSON record has bytes in base64, and other text is parked", function(t)
  t:send("json", AS_JSON)
  t:expect("converted", { BINARY })
  t:send("json", { seal = "not base64!" })
  t:rows("select class from _leat_parked", { { class = "schema" } })
end)

test("Avro's bytes are not taken for base64", function(t)
  t:send("seals", { seal = "abcd" })
  t:expect("from_avro", { { seal = "abcd" } })
  t:expect("from_avro_in_lua", { { seal = "abcd" } })
end)

test("a member of a oneof replaces the others in a row", function(t)
  t:send("parcels", { id = "p", depot = "Ulm" })
  t:send("parcels", { id = "p", van = "v1" })
  t:rows("select depot is null as gone, van from parcels", { { gone = 1, van = "v1" } })
  t:send("parcels", { id = "p" })
  t:rows("select van from parcels", { { van = "v1" } })
end)
