-- SPDX-License-Identifier: Apache-2.0
--
-- Queries and commands that are open to end users, tested with the claims of their tokens.
job "members" { version = 1, edition = 5 }

local members = table "members" [[ id text primary key, age integer, joined_by text ]]
local member = entity "member" {}
member:command "join" { create = true, params = { age = "integer" },
  allow = "users", claims = { id = "sub", age = "age" },
  decide = function(c, s, ctx) ctx:event("Joined", { age = c.age, user = ctx.user }) end }
member:command "check" { decide = function(c, s, ctx) end }
member:events() :into(members, { id = "id", age = "data.age", joined_by = "data.user" })

query "mine" { allow = "users", params = { me = "text" }, claims = { me = "sub" },
  sql = "select * from members where id = :me" }
query "count" { allow = "users", sql = "select count(*) as n from members" }

local roles = { roles = "realm_access.roles?" }
query "all" { allow = "users", params = { roles = "text?" }, claims = roles,
  sql = "select id from members where 'agent' in (select value from json_each(:roles))" }
member:command "review" { allow = "users", params = { roles = "json?" }, claims = roles,
  decide = function(c, s, ctx)
    for _, role in ipairs(c.roles or {}) do
      if role == "agent" then return end
    end
    ctx:reject "not_an_agent"
  end }

local ann = { claims = { sub = "ann", age = 30 } }

test("claims fill parameters", function(t)
  t:command("join", {}, { id = "ann" }, ann)
  t:command("join", {}, { id = "bob" }, { claims = { sub = "bob", age = "41" } })
  t:query("mine", {}, { { id = "ann", age = 30, joined_by = "Jwt:ann" } }, ann)
  t:query("mine", { me = "bob" }, { { age = 41 } })
  t:query("count", {}, { { n = 2 } }, ann)
end)

test("a claim may be optional, nested and a list", function(t)
  local agent = { claims = { sub = "cy", realm_access = { roles = { "guest", "agent" } } } }
  t:command("join", {}, { id = "ann" }, ann)
  t:query("all", {}, { { id = "ann" } }, agent)
  t:query("all", {}, {}, ann)
  t:command("review", { id = "ann" }, { status = 200 }, agent)
  t:command("review", { id = "ann" }, { status = 409, code = "not_an_agent" }, ann)
  t:command("review", { id = "ann", roles = { "agent" } }, { status = 400 }, ann)
end)

test("an end user is refused as by a server", function(t)
  t:command("join", { id = "bob" }, { status = 400 }, ann)
  t:command("join", {}, { status = 403 }, { claims = { sub = "ann" } })
  t:command("check", { id = "ann" }, { status = 403 }, ann)
  t:command("join", { id = "bob", age = 41 })
end)
