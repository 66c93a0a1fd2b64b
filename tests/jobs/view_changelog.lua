-- Tests changelog() of a materialized view.
job "view_changelog" { version = 1, edition = 4 }

from "users" { changelog = true }
  :into(table "users" [[ id integer primary key, mail text, town text ]])
local people = view "people" [[ select id, mail, town from users ]]
  { materialized = true, key = "id" }
local towns = view "towns" [[ select town, count(*) as n from users group by town ]]
  { materialized = true, key = "town" }
local total = view "total" [[ select count(*) as n from users ]] { materialized = true }

people:changelog():map(function(v) return v and { contact = v.mail } end):to "contacts"
people:changelog():to("by_mail", { key = "mail" })
from "contacts" { changelog = true }
  :into(table "contacts" [[ id integer primary key, contact text ]])
from "by_mail" { changelog = true } :into(table "by_mail" [[ mail text primary key, id integer ]])
towns:changelog():by "n" :aggregate { towns = count() } :into "sizes"
total:changelog():where "n > 0" :into(table "counted" [[ n integer primary key ]])

local function put(t, id, mail, town)
  t:send("users", { mail = mail, town = town }, { key = id })
end

test("rows are retracted from topics, tables and aggregates", function(t)
  put(t, "1", "a", "x")
  put(t, "2", "b", "x")
  put(t, "3", "c", "y")
  t:rows("select n, towns from sizes order by n", { { n = 1, towns = 1 }, { n = 2, towns = 1 } })
  t:restart()
  put(t, "1", "d", "z")
  t:send("users", null, { key = "3" })
  t:rows("select n, towns from sizes", { { n = 1, towns = 2 } })
  t:rows("select * from by_mail order by 1", { { mail = "b", id = 2 }, { mail = "d", id = 1 } })
  t:rows("select contact from contacts order by id", { { contact = "d" }, { contact = "b" } })
  t:rows("select n from counted", { { n = 2 } })
end)

for gone = 1, 2 do
  test("of two rows with the same key, " .. gone .. " is deleted", function(t)
    put(t, "1", "a", "x")
    put(t, "2", "a", "x")
    t:rows("select mail from by_mail", { { mail = "a" } })
    t:send("users", null, { key = tostring(gone) })
    t:rows("select id from by_mail", { { id = 3 - gone } })
  end)
end
