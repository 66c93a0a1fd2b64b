-- Tests that a row, group or partition that fails is left out of its view until it is fixed.
job "view-errors" { version = 1 }

local docs = table "docs" [[ id integer primary key, g integer, n integer, body text ]]
local paths = table "paths" [[ id integer primary key, g integer, path text ]]
from "docs" { changelog = true } :into(docs)
from "paths" { changelog = true } :into(paths)

view "parsed" [[ select id, json_extract(body, '$.a') as a from docs ]]
  { materialized = true, key = "id" }
view "sums" [[ select g, count(*) as docs, sum(n) as n from docs group by g ]]
  { materialized = true, key = "g" }
view "pairs" [[
  select d.id, p.id as path, json_extract(d.body, p.path) as a
  from docs d join paths p on p.g = d.g
]] { materialized = true, key = { "id", "path" } }

local function doc(t, id, g, n, body)
  t:send("docs", { id = id, g = g, n = n, body = body or '{"a":1}' }, { key = tostring(id) })
end

local function path(t, id, g, text)
  t:send("paths", { id = id, g = g, path = text }, { key = tostring(id) })
end

test("only the failing rows of a batch are missing, until they are fixed or deleted", function(t)
  doc(t, 3, 1, 1)
  t:batch(function()
    for id = 1, 9 do doc(t, id, 1, 1, (id == 3 or id == 8) and "{" or nil) end
  end)
  t:view_errors {
    { view = "parsed", key = "[3]", message = "malformed JSON" }, { view = "parsed", key = "[8]" },
  }
  t:rows("select count(*) as n, sum(id) as ids from parsed", { { n = 7, ids = 34 } })
  t:rows("select docs from sums", { { docs = 9 } })
  t:restart()
  doc(t, 3, 1, 1)
  t:send("docs", nil, { key = "8" })
  t:view_errors {}
end)

test("a group whose sum overflows returns with all of its rows", function(t)
  doc(t, 1, 1, math.maxinteger)
  doc(t, 2, 2, 5)
  doc(t, 3, 1, 1)
  t:view_errors { { view = "sums", key = "[1]", message = "integer overflow" } }
  t:rows("select g, n from sums", { { g = 2, n = 5 } })
  doc(t, 4, 1, 2)
  t:view_errors { { view = "sums", key = "[1]" } }
  doc(t, 1, 1, 10)
  t:view_errors {}
  doc(t, 5, 1, 100)
  t:rows("select docs, n from sums where g = 1", { { docs = 4, n = 113 } })
end)

test("in a many-to-many join, the rows do not depend on the side that changed last", function(t)
  doc(t, 1, 1, 1)
  doc(t, 2, 2, 1)
  path(t, 1, 1, "$.a")
  path(t, 2, 2, "$.a")
  path(t, 3, 1, "no path")
  path(t, 4, 1, "$.b")
  t:view_errors { { view = "pairs", key = "[1]" } }
  t:rows("select id, path from pairs", { { id = 2, path = 2 } })
  path(t, 3, 1, "$.a")
  t:view_errors {}
  t:rows("select count(*) as n from pairs", { { n = 4 } })
end)
