-- SPDX-License-Identifier: Apache-2.0
-- A captured bytea stays binary through Lua, and other strings are never decoded.
job "captured-bytes" { version = 1 }

local seals = from.table { postgres = "env:SHOP", table = "seals" }
seals:into(table "copy" [[ id integer primary key, seal blob ]])
seals:by "id":aggregate { seal = max "seal" }
     :into(table "texts" [[ id integer primary key, seal text ]])
seals:map(function(row) return row and { id = row.id, moved = row.seal } end)
     :into(table "moved" [[ id integer primary key, moved blob ]])

local BINARY = { ["leat.binary"] = '["seal"]' }

test("a blob gets the bytes, and text the base64", function(t)
  t:send("seals", { id = 1, seal = "AP8Q" }, { key = 1, headers = BINARY })
  t:rows("select hex(seal) as h from copy", { { h = "00FF10" } })
  t:rows("select hex(moved) as h from moved", { { h = "00FF10" } })
  t:rows("select seal from texts", { { seal = "AP8Q" } })
end)

test("a text column that looks like base64 is not decoded", function(t)
  t:send("seals", { id = 1, seal = "AP8Q" }, { key = 1 })
  t:rows("select hex(seal) as h from copy", { { h = "41503851" } })
end)
