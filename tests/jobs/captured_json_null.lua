-- SPDX-License-Identifier: Apache-2.0
-- The JSON value null of a captured column stays distinct from SQL's NULL while it is only moved.
job "captured-json-null" { version = 1 }

local docs = from "docs" { format = "debezium", types = { j = "Json", js = "Json[]" } }
local function copy_of(name) return table(name) "id integer primary key, j json" end

local whole = table "whole" "id integer primary key, j json, js json, large text"
docs:into(whole)
docs:into(table "other" "id integer primary key, j any")
docs:select { "id", "j" }:into(copy_of "selected")
docs:map(function(row) return row and copy(row) end):into(copy_of "copied")
docs:select { "id", j = "$old.j" }:into(copy_of "old")
whole:changes():by "id":lag { before = "j" }:select { "id", j = "before" }:into(copy_of "lagged")
whole:changes():into(copy_of "changed")

local function send(t, op, row)
  row.id = 1
  t:send("docs", { op = op, after = row }, { key = '{"id":1}' })
end

local function expect(t, want, ...)
  for _, name in ipairs { ... } do
    t:rows("select quote(j) as j from " .. name, { { j = want } })
  end
end

test("a json column gets the text null, and an update to NULL is a change", function(t)
  send(t, "c", { j = "null" })
  expect(t, "'null'", "whole", "selected", "copied", "changed")
  expect(t, "NULL", "other")
  send(t, "u", { j = null })
  expect(t, "NULL", "whole", "selected", "copied", "changed")
  expect(t, "'null'", "old", "lagged")
end)

test("the value survives the completion of an unchanged column", function(t)
  send(t, "c", { j = null, large = "kept" })
  send(t, "u", { j = "null", large = "__debezium_unavailable_value" })
  t:rows("select quote(j) as j, large from whole", { { j = "'null'", large = "kept" } })
end)

test("an array with the value is PostgreSQL's text", function(t)
  send(t, "c", { js = { "1", "null", null, '{"a": 1}' } })
  t:rows("select js from whole", { { js = [[{1,"null",NULL,"{\"a\": 1}"}]] } })
end)
