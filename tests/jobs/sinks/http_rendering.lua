-- SPDX-License-Identifier: Apache-2.0
-- How a change becomes a request: its key, operation, query and body, also after an edit.
job "http-rendering" { edition = 4 }

from "users" { changelog = true } :http("users", { method = "PUT", deletions = "DELETE" })
from "grouped" :http("grouped", { key = "team" })
from "pairs" :by("a", "b") :http "pairs"
from "cities" :http("geo", { method = "GET", path = "/:kind?v=2&q=:city&back=/a:x" })
from "lines" { format = "text" } :http("lines", { reply = "replies" })
from "packed" :http("packed", { format = "msgpack", reply = "replies" })
from "any" :http("any", { proto = "http_rendering.proto", format = "json" })
from "orders" :select { "tenant", price = "dec(price)", raw = "unhex('41')" }
  :http("shop", { path = "/:tenant/:$key/:raw",
                  headers = { Twice = "price * 2", Trace = "$header.trace" } })
from "timed" { schema = schema "timed" { at = "time", price = "decimal(9,2)" } }
  :http("timed", { path = "/:price", headers = { Next = function(v) return v.at + 1 end } })
from "stamped" { schema = schema "stamped" { at = "time" } } :select { "at", n = "1.0" }
  :http("timed", { proto = "http_rendering.proto", format = "json" })
local rows = table "rows" [[ a integer, b text, at time(6), price decimal(9,2),
                             doc json, primary key (a, b) ]]
from "rows" :match "op" {
  put = rows:put { a = "1", b = "'x'", at = "at", price = "price", doc = "doc" },
  delete = function(_, ctx) ctx.db:sql "delete from rows" end }
rows:changes() :http("rows", { path = "/:b/:price/:at", headers = { Was = "$old.price" } })

local function described(operation, key)
  return { ["Leat-Operation"] = operation, ["Leat-Key"] = key }
end

test("a request names its key and its operation", function(t)
  t:send("users", { n = 1 }, { key = "a\r\n:é" })
  t:send("users", nil, { key = "a\r\n:é" })
  t:requests("users", { { method = "PUT", headers = described("upsert", "a%0D%0A%3A%C3%A9") },
    { method = "DELETE", body = "", headers = described("delete", "a%0D%0A%3A%C3%A9") } })
  t:send("users", { n = 1 }, { key = ("a"):rep(1025) })
  t:requests("users", { { headers = described("upsert",
    "sha256:4a82297889eb505cf6b5cbdf69977afab4632d6557539782f657bd7dc78091a5") } })
  t:send("pairs", { a = 1, b = "x" })
  t:requests("pairs", { { headers = described("upsert", "%5B1%2C%22x%22%5D") } })
  t:send("grouped", { team = 7 }, { key = "ann" })
  t:requests("grouped", { { headers = { ["Leat-Key"] = "7", ["Leat-Record-Key"] = "ann" } } })
end)

test("a field stays one value of the query", function(t)
  t:send("cities", { kind = "a?", city = "a&b=c#+ " })
  t:send("cities", { kind = "b", city = "" })
  t:send("cities", { kind = "c" })
  t:requests("geo", { { path = "/a%3F?v=2&q=a%26b%3Dc%23%2B%20&back=/a:x" },
                      { path = "/b?v=2&q=&back=/a:x" } })
  t:parked { { class = "type" } }
end)

test("other formats are edited and replied to as records", function(t)
  t:respond("lines", { 422 })
  t:send("lines", "<a>")
  t:retry { value = "12" }
  t:requests("lines", { { body = "<a>" }, { body = "12" } })
  t:respond("packed", { 422 })
  t:send("packed", { n = 1 })
  t:retry { value = { n = 2 } }
  t:requests("packed", { { body_base64 = "gaFuAQ==" }, { body_base64 = "gaFuAg==" } })
  t:expect("replies", { { request = { text = "12" } }, { request = { n = 2 } } })
end)

test("an edit is rendered with the record's key, headers and types", function(t)
  t:respond("shop", { 422, 422 })
  t:send("orders", { tenant = "a", price = "1.50" }, { key = "k", headers = { trace = "t1" } })
  t:retry { render = true }
  t:retry { value = { tenant = "b", price = "2.50", raw = "QQ==" } }
  t:requests("shop", { { path = "/a/k/A", attempts = 2 },
                       { path = "/b/k/A", headers = { Twice = "5.00", Trace = "t1" } } })
end)

test("an edit that changes the key keeps its place in the order", function(t)
  t:respond("grouped", { 422 })
  t:send("grouped", { team = 1 })
  t:send("grouped", { team = 1, n = 2 })
  t:retry { value = { team = 2 } }
  t:requests("grouped", { {}, { headers = described("upsert", "2") }, { body = { n = 2 } } })
end)

test("an edit does not repeat a delivery whose result is not stored yet", function(t)
  t:respond("grouped", { 422, 200, { status = 200, after = "5s" } })
  t:send("grouped", { team = 1, n = 1 })
  t:send("grouped", { team = 1, n = 2 })
  t:retry()
  t:retry { value = { team = 1, n = 3 } }
  t:advance "1m"
  t:requests("grouped", { { body = { n = 1 } }, { body = { n = 2 } } })
end)

test("the JSON mapping has the payload of an Any, and null for a NullValue", function(t)
  t:send("any", { any = { type_url = "x/Stamped", unpacked = { n = 3 } }, none = "NULL_VALUE" })
  t:send("any", { any = { type_url = "x/google.protobuf.Timestamp", unpacked = 1000 } })
  t:requests("any", { { body = { any = { ["@type"] = "x/Stamped", n = "3" }, none = null } },
                      { body = { any = { value = "1970-01-01T00:00:01Z" } } } })
end)

test("unchanged code renders the same request, under the same id", function(t)
  local at = "2026-03-01T09:00:00.123456Z"
  for _, x in ipairs { { "timed", "timed", {} }, { "stamped", "timed", { at = at, n = "1" } },
                       { "rows", "rows", {}, "put" }, { "rows", "rows", null, "delete" } } do
    t:respond(x[2], { 422 })
    t:send(x[1], { at = at, price = 1.5, doc = { 1.0 }, op = x[4] })
    t:retry { render = true }
    t:requests(x[2], { { attempts = 2, status = 200, body = x[3] } })
  end
end)
