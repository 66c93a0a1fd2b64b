-- Orders on credit: a saga charges the customer's account, and an order that waits for a bank
-- transfer expires at its deadline.
job "orders" { version = 1 }

local keep = param("keep_results", "24h")
local terms = {} -- they make an account's state large enough to be edited in place
for i = 1, 64 do terms[i] = "net30" end
local account = entity "account" { keep_results = keep,
  state = { cents = 0, points = 0, terms = terms },
  evolve = function(s, e)
    s.cents, s.points = s.cents + (e.data.cents or 0), s.points + (e.data.points or 0)
  end }
local order = entity "order" { keep_results = keep, evolve = function(s, e) s.status = e.type end }

account:command "open" { create = true, params = { cents = "integer" },
  decide = function(c, s, ctx) ctx:event("Opened", c) end }
account:command "reward" { params = { points = "integer" },
  decide = function(c, s, ctx) ctx:event("Rewarded", c) end }
order:command "place" { create = true,
  params = { account = "text", price = "integer", by_transfer = "bool" },
  decide = function(c, s, ctx)
    if c.price <= 0 then ctx:reject "free" end
    ctx:event("Placed", c)
  end }

-- The steps of the saga. A command from a job has no user, so clients cannot send these.
local function step(kind, name, params, decide)
  kind:command(name, { params = params, decide = function(c, s, ctx)
    if ctx.user then ctx:reject "internal" end
    decide(c, s, ctx)
  end })
end
step(account, "charge", { order = "text", price = "integer" }, function(c, s, ctx)
  if s.cents < c.price then return ctx:event("Declined", { order = c.order }) end
  ctx:event("Charged", { order = c.order, cents = -c.price })
end)
step(account, "bill", { order = "text", item = "text" }, function(c, s, ctx)
  ctx:event("Billed", { order = c.order, item = c.item })
end)
step(order, "finish", { outcome = "text" }, function(c, s, ctx)
  if s.status == "Placed" then ctx:event(c.outcome) end
end)

-- The commands have no idempotency keys, so a repeated step would charge twice.
local outcomes = { Charged = "Confirmed", Declined = "Refused" }
account:events() :map(function(e)
  if not outcomes[e.type] then return end
  return { command = "finish", id = e.data.order, params = { outcome = outcomes[e.type] } }
end) :to "orders.commands"

order:events() :process {
  on = function(e, ctx)
    if e.type ~= "Placed" then return ctx:cancel "unpaid" end
    ctx:deadline("unpaid", ctx.time + (e.data.by_transfer and dur "300ms" or dur "90d"))
    if e.data.by_transfer then return end
    ctx:emit { command = "charge", id = e.data.account,
               params = { order = e.id, price = e.data.price } }
  end,
  timer = function(name, ctx)
    return { command = "finish", id = ctx.key, params = { outcome = "Expired" } }
  end,
} :to "orders.commands"

table "accounts" [[ id text primary key, cents integer not null default 0,
                    points integer not null default 0 ]]
account:events() :map(function(e, ctx)
  ctx.db.accounts:add(e.id, { cents = e.data.cents or 0, points = e.data.points or 0 })
end)

local orders = table "orders" [[ id text primary key, account text, price integer, status text ]]
order:events() :map(function(e, ctx)
  if e.type == "Placed" then
    ctx.db.orders:insert { id = e.id, account = e.data.account, price = e.data.price }
  end
  ctx.db.orders:patch(e.id, { status = e.type })
end)

view "revenue" [[ select account, count(*) as n, sum(price) as cents from orders
                  where status = 'Confirmed' group by account ]]
  { materialized = true, key = "account" }

orders:postgres("bi", { table = "orders" })
local changes = order:events() :select { "id", "type" }
changes:postgres("bi", { table = "order_log", columns = "id text, type text" })
changes:http("partner", { path = "/orders" })

query "accounts" { sql = "select id, cents, points from accounts" }
query "orders" { sql = "select id, account, price, status from orders" }
query "revenue" { sql = "select * from revenue" }
