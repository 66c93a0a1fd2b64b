-- Tests before-images of the tables whose rows SQLite's preupdate hook reports wrongly or in part,
-- and exact sums. `leat test` compares each view with its plain SQL after every commit.
job "view-images" { version = 1 }

-- The key is not the first column, so the hook gives `big` and `loose` the affinity of `a` and `b`.
table "shifted" [[ big integer, a real, loose any, b real, id text primary key ]]
table "rounded" [[ a real, id integer, part text, x integer, primary key (id, part) ]]
-- A virtual column comes before the rowid, and before a stored column.
table "early" [[ twice integer as (x * 2), id integer primary key, x integer ]]
table "last" [[ twice integer as (x * 2), x integer, id integer primary key ]]
table "late" [[
  id text primary key, twice integer as (x * 2), x integer, next integer as (x + 1) stored
]]
table "folded" [[ id text collate nocase primary key, x integer ]]
table "floats" [[ id integer primary key, x real ]]

from "sql" :map(function(r, ctx) ctx.db:sql(r.sql) end)

view "shifted_sums" [[ select sum(big) as big, sum(loose) as loose, sum(a) as a from shifted ]]
  { materialized = true }
view "rounded_sums" [[ select id, sum(x) as x, max(x) as top from rounded group by id ]]
  { materialized = true, key = "id" }
view "early_sums" [[ select twice, sum(x) as x from early group by twice ]]
  { materialized = true, key = "twice" }
view "last_sums" [[ select twice, sum(x) as x from last group by twice ]]
  { materialized = true, key = "twice" }
view "late_sums" [[ select twice, sum(next) as next from late group by twice ]]
  { materialized = true, key = "twice" }
view "folded_sums" [[ select count(*) as n, sum(x) as x from folded ]] { materialized = true }
view "folded_rows" [[ select id, x from folded ]] { materialized = true, key = "id" }
view "float_sums" [[ select sum(x) as x, avg(x) as mean, total(x) as total from floats ]]
  { materialized = true }

local function run(t, ...)
  for _, sql in ipairs { ... } do t:send("sql", { sql = sql }) end
end

test("integers stay integers beside real columns", function(t)
  run(t, "insert into shifted values (1, 1, 1, 1, 'p'), (9007199254740993, 2, 2.5, 2, 'q')",
    "update shifted set big = 3, loose = 7 where id = 'p'",
    "update shifted set big = 9007199254740992 where id = 'q'",
    "delete from shifted where id = 'q'")
  t:rows("select big, typeof(loose) as loose from shifted_sums",
    { { big = 3, loose = "integer" } })
end)

test("keys that round to the same float stay apart", function(t)
  run(t, "insert into rounded values (0, 9007199254740992, 'p', 1), (0, 9007199254740993, 'p', 2)",
    "update rounded set x = 5 where id = 9007199254740993",
    "update rounded set id = 9223372036854775807 where x = 1", "delete from rounded where x = 1")
  t:rows("select x from rounded_sums", { { x = 5 } })
end)

test("generated columns have their old values", function(t)
  for _, name in ipairs { "early", "last", "late" } do
    run(t, "insert into " .. name .. " (id, x) values (1, 5), (2, 5), (3, 6)",
      "update " .. name .. " set x = 7 where id = 1",
      "update " .. name .. " set id = 9, x = 5 where id = 3",
      "delete from " .. name .. " where id = 2")
    t:rows("select twice from " .. name .. "_sums order by 1", { { twice = 10 }, { twice = 14 } })
  end
end)

test("two spellings of a nocase key are one row", function(t)
  run(t, "insert into folded values ('a', 1)", "update folded set id = 'A'")
  t:batch(function()
    run(t, "delete from folded", "insert into folded values ('a', 2)", "update folded set id = 'A'")
  end)
  t:rows("select n, x from folded_sums", { { n = 1, x = 2 } })
  t:rows("select id from folded_rows", { { id = "A" } })
end)

test("a float that is deleted leaves no rounding error", function(t)
  run(t, "insert into floats values (1, -0.1), (2, 1e300), (3, 9e999)",
    "delete from floats where id = 3", "delete from floats where id = 2")
  t:rows("select x = -0.1 and mean = -0.1 as exact from float_sums where x = total",
    { { exact = 1 } })
  run(t, "delete from floats")
  t:rows("select x, total from float_sums", { { x = null, total = 0.0 } })
end)
