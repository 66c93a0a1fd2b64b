-- SPDX-License-Identifier: Apache-2.0
-- A temporal join waits for the writers of its table, and no longer than their watermarks require.
job "temporal-release" { version = 1, edition = 4 }

local stored = table "stored" [[ k text primary key, id integer ]] { history = "90d" }
local put = table "put" [[ k text primary key, id integer ]] { history = "90d" }
local function read(topic, rows)
  from(topic) { idle = false } :join(rows, { as = "j", on = "k", at = "$time", wait = "10m" })
    :select { "j.id" } :to(topic .. ".out")
end

from "stores" :into(stored)
read("reads", stored)
read("gets", put)
from "puts" :map(function(v, ctx) ctx.db.put:put(v) end)
from "others" { idle = false } :map(function(v) return v end) :to "copies"

for writer, reader in pairs { stores = "reads", puts = "gets" } do
  test("an idle source releases the record: " .. writer, function(t)
    t:send(writer, { k = "a", id = 1 })
    t:advance "1s"
    t:send(reader, { k = "a" })
    t:advance "5m"
    t:expect(reader .. ".out", { { id = 1 } })
  end)
end

test("a function that writes no table is not awaited", function(t)
  t:send("puts", { k = "a", id = 1 })
  t:advance "1s"
  t:send("gets", { k = "a" })
  t:advance "1s"
  t:send("puts", { k = "a", id = 2 })
  t:expect("gets.out", { { id = 1 } })
end)
