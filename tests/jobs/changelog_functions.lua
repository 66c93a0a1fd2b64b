-- A deletion reaches a copy through a function that reads tables, and by each way that the
-- warnings about deletions advise.
job "changelog_functions" { version = 1, edition = 4 }

local users = table "users" [[ id text primary key, mail text ]]
local columns = "id text primary key, mail text, was text"

from "users" { changelog = true } :into(users)

users:changelog()
  :map(function(u, ctx) return { id = u.id, mail = ctx.db.users:get(u.id).mail } end)
  :into(table "looked_up" (columns))
users:changelog() :set { was = "$old.mail" } :where "id ~= nil" :into(table "with_old" (columns))
users:changes() :where "id ~= 'admin'" :into(table "by_column" (columns))
users:changes() :where "$key ~= 'admin'" :into(table "by_key" (columns))

table "stored" (columns)
users:changelog() :map(function(u, ctx)
  if u then ctx.db.stored:put(u) else ctx.db.stored:delete(ctx.key) end
end)

test("a deleted row leaves every copy", function(t)
  t:send("users", { id = "a", mail = "m" }, { key = "a" })
  t:send("users", { id = "b", mail = "n" }, { key = "b" })
  t:send("users", nil, { key = "a" })
  for _, name in ipairs { "looked_up", "with_old", "by_column", "by_key", "stored" } do
    t:rows("select id, mail from " .. name, { { id = "b", mail = "n" } })
  end
end)
