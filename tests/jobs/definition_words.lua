-- Tests that no result depends on a word inside a name or a string of a table's definition.
job "words" { version = 1, edition = 4 }

local users = table "users" [[ id integer primary key, name text, followers integer, supper text ]]
  { index = { "followers", "id where supper <> 'lower(name)'" } }
from "users" :into(users)
query "equal" { sql = "select id from users where lower(name) = 'émile'" }
query "like" { sql = "select id from users where name like 'é%'" }
view "shouted" [[ select id, upper(name) as name from users ]] { materialized = true, key = "id" }

test("an index on followers or supper is no index on lower() or upper()", function(t)
  t:send("users", { id = 1, name = "Émile" })
  t:send("users", { id = 2, name = "zoë" })
  t:query("equal", {}, { { id = 1 } })
  t:query("like", {}, { { id = 1 } })
  t:rows("select name from shouted order by id", { { name = "ÉMILE" }, { name = "ZOË" } })
end)

from "plans" :join(users, { on = "id", as = "user", kind = "left" })
  :select { "id", plan = "user.name", note = "user.name" }
  :into(table "plans" [[ id integer primary key, plan text not null default 'current_plan',
                         note text not null default 'none (yet)' ]])

test("a required column gets its literal default, whatever the string says", function(t)
  t:send("plans", { id = 9 })
  t:rows("select plan, note from plans", { { plan = "current_plan", note = "none (yet)" } })
end)
