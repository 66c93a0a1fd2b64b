-- Tests the old key of a table that begins with a virtual real column, and whose other values are
-- null. Older versions of SQLite report such a key only as a float.
job "old-rows-virtual-first" { version = 1 }

local rows = table "rows" "v real as (r * 2), a any primary key, r real"
from "sql" :map(function(r, ctx) ctx.db:sql(r.sql) end)
rows:changes():select { was = "$old.a" }:where "was ~= nil"
  :map(function(r) return { was = r.was, type = math.type(r.was) } end):to "out"

test("a deleted key keeps its type", function(t)
  t:send("sql", { sql = "insert into rows (a) values (2), (3.0), (1e300)" })
  t:send("sql", { sql = "delete from rows where a > 0" })
  t:expect("out", {
    { was = 2, type = "integer" }, { was = 3, type = "float" }, { was = 1e300, type = "float" },
  })
end)
