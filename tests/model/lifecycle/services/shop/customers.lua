-- Customers and their addresses. customers.py adds `personal` and ctx:erase() when it needs them.
job "customers" { version = 1 }

local customer = entity "customer" { keep_results = param("keep_results", "24h"),
  evolve = function(s, e) s.email = e.data.email or s.email end }

local visit = { email = "text", name = "text", points = "integer" }
customer:command "register" { create = true, params = visit,
  decide = function(c, s, ctx) ctx:event("Visited", c) end }
customer:command "visit" { params = visit, decide = function(c, s, ctx)
  if c.points == 0 then ctx:reject("empty", "no points for " .. s.email) end
  ctx:event("Visited", c)
end }
customer:command "leave" { decide = function(c, s, ctx) ctx:event "Left" end }

table "contacts" [[ id text primary key, email text, name text ]]
table "addresses" [[ id text primary key, email text ]] { history = "30d" }
table "latest" [[ desk integer primary key, id text, email text ]]
table "points" [[ id text primary key, points integer ]]
customer:events() :map(function(e, ctx)
  if e.type == "Left" then
    ctx.db.contacts:delete(e.id)
    ctx.db.addresses:delete(e.id)
    if (ctx.db.latest:get(1) or {}).id == e.id then ctx.db.latest:delete(1) end
  else
    ctx.db.contacts:put { id = e.id, email = e.data.email, name = e.data.name }
    ctx.db.latest:put { desk = 1, id = e.id, email = e.data.email }
    ctx.db.addresses:put { id = e.id, email = e.data.email }
    ctx.db.points:add(e.id, { points = e.data.points })
  end
end)

query "contacts" { sql = "select id, email, name from contacts" }
query "points" { sql = "select id, points from points" }
