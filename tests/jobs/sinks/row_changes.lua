-- SPDX-License-Identifier: Apache-2.0
-- The changes that sinks get from changelogs. tests/model/laws/receiver_runs.py combines them at
-- random.
job "row_changes" { edition = 4 }

local parts = table "parts" [[ id integer primary key, name text ]]
from "parts" { changelog = true } :into(parts)
parts:changes():postgres("pg", { table = "history", columns = "op text, k text, name text",
                                 operation_column = "op", key_column = "k" })
parts:changes():postgres("pg", { table = "names", columns = "name text" }) -- leat: allow law 4

from "offers" { changelog = true } :where "open"
  :http("offers", { id = "revision" }) -- leat: allow law 4

local large, small = from "boxes" { changelog = true } :split "size > 9"
large:http "boxes"
small:http "boxes"

from "logins" { changelog = true } :http("logins", { path = "/:name", key = "name" })

from "stock" { changelog = true } :join(parts, { on = "part", as = "p", kind = "left" })
  :where "p ~= nil" :explode("bins", "bin") :by "bin" :http "bins"

test("a deletion is appended with its key and old row, or left out", function(t)
  t:send("parts", { id = 1, name = "nut" }, { key = "1" })
  t:send("parts", nil, { key = "1" })
  t:written("pg", "history", { { op = "upsert" }, { op = "delete", k = "1", name = "nut" } })
  t:written("pg", "names", { { name = "nut" } })
  t:rows("select id from parts", {})
end)

test("deletions do not repeat a business id", function(t)
  t:send("offers", { revision = 1, open = true }, { key = "a" })
  t:send("offers", { revision = 2, open = false }, { key = "a" })
  t:send("offers", { revision = 3, open = true }, { key = "a" })
  t:send("offers", nil, { key = "a" })
  t:requests("offers", { {}, { body = null }, {}, { body = null } })
end)

test("a branch does not delete the row that another has sent", function(t)
  t:send("boxes", { size = 1 }, { key = "a" })
  t:send("boxes", { size = 10 }, { key = "a" })
  t:requests("boxes", { { body = { size = 1 } }, { body = { size = 10 } } })
end)

test("a version that fails leaves the stored row", function(t)
  t:send("logins", { name = "a" }, { key = "1" })
  t:send("logins", { name = ".." }, { key = "1" })
  t:parked { { class = "type" } }
  t:skip()
  t:send("logins", nil, { key = "1" })
  t:requests("logins", { { path = "/a" }, { path = "/a", body = null } })
end)

test("each result of a row is sent and retracted", function(t)
  t:send("parts", { id = 1, name = "nut" }, { key = "1" })
  t:advance "1m"
  t:send("stock", { part = 1, bins = { "x", "y" } }, { key = "s" })
  t:requests("bins", { { body = { bin = "x" } }, { body = { bin = "y" } } })
  t:send("stock", { part = 2, bins = { "x" } }, { key = "s" })
  t:requests("bins", { { key = "x", body = null }, { key = "y", body = null } })
end)
