-- SPDX-License-Identifier: Apache-2.0
-- Aggregate functions order binary data by its bytes, and a blob column gets those bytes.
job "aggregated-bytes" { version = 1, edition = 4 }

local ALL = { lo = min "seal", hi = max "seal", newest = last "seal", n = distinct "seal",
              lo_id = min_by("id", "seal"), hi_seal = max_by("seal", "seal") }
local function extremes(name, stream, options)
  stream:set { g = "1" }:by "g":aggregate(ALL, options):into(table(name) [[ g integer primary key,
    lo blob, hi blob, newest blob, n integer, lo_id any, hi_seal blob ]])
end

extremes("captured", from.table { postgres = "env:SHOP", table = "seals" })
extremes("avro", from "avro" { schema = "seals-value" } :set { id = "hex(seal)" }, { ttl = "1d" })
extremes("protobuf", from "protobuf" { proto = "parcels-value.proto" }, { ttl = "1d" })

local stamps = from.table { postgres = "env:SHOP", table = "stamps" }
stamps:set { g = "1" }:by "g":aggregate { hi = max "seal" }
      :into(table "alone" "g integer primary key, hi blob")
stamps:set { g = "1" }:by "g":aggregate { hi = max "seal", best = top(2, "seal", { "id" }) }
      :into(table "texts" "g integer primary key, hi text, best json")

-- By their letters, the order of these is 4, 3, 1, 2.
local SEALS = { { "\0", "AA==" }, { "\0\0", "AAA=" }, { "\xd0", "0A==" }, { "\xff", "/w==" } }
local BINARY = { ["leat.binary"] = '["seal"]' }

local function expect(t, name, lo_id)
  t:parked {}
  t:rows("select hex(lo) as lo, hex(hi) as hi, hex(newest) as newest, n, lo_id, " ..
         "hex(hi_seal) as hi_seal from " .. name,
         { { lo = "00", hi = "FF", newest = "D0", n = 4, lo_id = lo_id, hi_seal = "FF" } })
end

local function send_all(t, send)
  for _, id in ipairs { 2, 4, 1, 3 } do
    t:advance "1s"
    send(id, SEALS[id][1], SEALS[id][2])
    if id == 4 then t:restart() end
  end
end

test("a captured bytea", function(t)
  send_all(t, function(id, _, base64)
    t:send("seals", { id = id, seal = base64 }, { key = id, headers = BINARY })
  end)
  expect(t, "captured", 1)
  t:send("seals", nil, { key = 4 })
  t:send("seals", nil, { key = 1 })
  t:rows("select hex(lo) as lo, hex(hi) as hi from captured", { { lo = "0000", hi = "D0" } })
end)

test("max alone, into a text column, and top", function(t)
  send_all(t, function(id, _, base64)
    t:send("stamps", { id = id, seal = base64 }, { key = id, headers = BINARY })
  end)
  t:rows("select hex(hi) as hi from alone", { { hi = "FF" } })
  t:rows("select hi, best from texts", { { hi = "/w==", best = { { id = 4 }, { id = 3 } } } })
end)

test("a string that looks like base64 is ordered by its letters", function(t)
  send_all(t, function(id, _, text) t:send("stamps", { id = id, seal = text }, { key = id }) end)
  t:rows("select hi from texts", { { hi = "AAA=" } })
end)

test("Avro", function(t)
  send_all(t, function(_, raw) t:send("avro", { seal = bytes(raw) }) end)
  expect(t, "avro", "00")
end)

test("Protobuf", function(t)
  send_all(t, function(id, raw) t:send("protobuf", { id = "p" .. id, seal = bytes(raw) }) end)
  expect(t, "protobuf", "p1")
end)
