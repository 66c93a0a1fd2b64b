-- Tests changelog() of a table: the operators downstream retract what a row has produced.
job "table_changelog" { version = 1, edition = 4 }

local users = table "users" [[ id integer primary key, mail text, town text, score integer ]]
local passes = table "passes" [[ id text primary key, n any, at time ]] { ttl = "10m after at" }
local ops = from "ops"

ops:match "type" {
  Put = users:put { id = "id", mail = "mail", town = "town", score = "score" },
  Delete = users:delete "id",
  Pass = passes:put { id = "id", n = "n", at = "$time" },
  Sql = function(e, ctx)
    for _, statement in ipairs(e.run) do ctx.db:sql(statement) end
  end,
}

local rows = users:changelog()
rows:where "score > 10" :select { "score" } :to "high"
rows:map(function(v) return v and { contact = v.mail } end):to "contacts"
rows:select { "id", "town" } :to("by_town", { key = "town" })
rows:select { gain = "(score or 0) - ($old.score or 0)" } :to "gains"
rows:by "town" :aggregate { n = count(), best = max "score" } :into "towns"
rows:into(table "by_mail" [[ mail text primary key, id integer ]])

local split = table "split" [[ id integer primary key, side text ]]
users:changelog():where "score > 10" :select { "id", side = "'high'" } :into(split)
users:changelog():where "score <= 10" :select { "id", side = "'low'" } :into(split)

passes:changelog():into(table "valid" [[ id text primary key, n any ]])
passes:changelog():map(function(v, ctx)
  if v == nil and ctx.db.users:get(99) then error "not now" end
  return v
end):to "passes"

local function put(t, id, mail, town, score)
  t:send("ops", { type = "Put", id = id, mail = mail, town = town, score = score }, { key = "k" })
end
local function sql(t, ...) t:send("ops", { type = "Sql", run = { ... } }, { key = "k" }) end
local function delete(t, id) t:send("ops", { type = "Delete", id = id }, { key = "k" }) end
local TOWNS = "select town, n, best from towns order by 1"
local MAILS = "select * from by_mail order by 1"

test("a row is retracted when it changes and when it is deleted, also after a restart", function(t)
  put(t, 1, "a", "x", 20)
  put(t, 2, "b", "y", 1)
  t:restart()
  put(t, 1, "c", "y", 5)
  t:expect("high", { { ["$key"] = "1", score = 20 }, null })
  t:rows(TOWNS, { { town = "y", n = 2, best = 5 } })
  t:rows(MAILS, { { mail = "b", id = 2 }, { mail = "c", id = 1 } })
  t:rows("select side from split", { { side = "low" }, { side = "low" } })
  put(t, 2, "b", "y", 30)
  delete(t, 1)
  t:expect("contacts", { { contact = "a" }, { contact = "b" }, { contact = "c" },
                         { contact = "b" }, null })
  t:expect("gains", { { gain = 20 }, { gain = 1 }, { gain = -15 }, { gain = 29 }, { gain = -5 } })
  t:rows(TOWNS, { { town = "y", n = 1, best = 30 } })
  t:rows("select * from split", { { id = 2, side = "high" } })
end)

test("one record changes a row several times, and gives it another key", function(t)
  sql(t, "insert into users values (1, 'a', 'x', 20)", "update users set mail = 'b'",
      "update users set id = 7", "insert into users values (2, 'c', 'x', 1)",
      "delete from users where id = 2")
  t:expect("high", { { ["$key"] = "1" }, { ["$key"] = "1" }, null, { ["$key"] = "7" } })
  t:rows(TOWNS, { { town = "x", n = 1, best = 20 } })
  t:rows(MAILS, { { mail = "b", id = 7 } })
  t:rows("select * from split", { { id = 7, side = "high" } })
end)

for gone = 1, 2 do
  test("of two rows that one record gave the same key, " .. gone .. " is deleted", function(t)
    sql(t, "insert into users values (1, 'a', 'x', 1), (2, 'a', 'x', 1)")
    delete(t, gone)
    t:rows(MAILS, { { mail = "a", id = 3 - gone } })
    t:rows("select * from published", { { town = "x", id = 3 - gone } })
  end)
end
from "by_town" { changelog = true }
  :into(table "published" [[ town text primary key, id integer ]])

test("a row that goes back in time uncovers another row with its key", function(t)
  local function at(time, id)
    t:send("ops", { type = "Put", id = id, mail = "m" .. time, town = "x", score = 1 },
           { key = "k", time = time })
  end
  at("10:01:00", 1)
  at("10:02:00", 2)
  at("10:00:00", 2)
  t:rows("select id from published", { { id = 1 } })
end)

test("a failure downstream undoes the record, and a retry applies it", function(t)
  put(t, 1, "a", "x", 20)
  put(t, 1, null, "y", 5)
  t:parked { { class = "key" } }
  t:rows(TOWNS, { { town = "x", n = 1, best = 20 } })
  t:retry { value = { type = "Put", id = 1, mail = "b", town = "y", score = 5 } }
  t:rows(TOWNS, { { town = "y", n = 1, best = 5 } })
  t:rows(MAILS, { { mail = "b", id = 1 } })
end)

test("a row that expires is retracted", function(t)
  t:send("ops", { type = "Pass", id = "p", n = 1 }, { time = "10:00:00" })
  t:rows("select id from valid", { { id = "p" } })
  t:advance "1h"
  t:rows("select id from valid", {})
  t:expect("passes", { { id = "p" }, null })
end)

test("a row that returns waits for its parked expiry", function(t)
  put(t, 99, "a", "x", 1)
  t:send("ops", { type = "Pass", id = "p", n = 1 }, { key = "p", time = "10:00:00" })
  t:advance "1h"
  t:send("ops", { type = "Pass", id = "p", n = 2 }, { key = "p" })
  delete(t, 99)
  t:retry()
  t:parked {}
  t:rows("select n from valid", { { n = 2 } })
end)
