-- An order saga: reserve the customer's credit, then the stock, and undo both if a step fails.
job "nursery" { edition = 5 }

local customer = entity "customer" { state = { credit = "0", held = {} }, evolve = function(s, e)
  if e.data.change then s.credit = dec(s.credit) + dec(e.data.change) end
  if e.type == "CreditReserved" then s.held[e.data.order] = e.data.change end
  if e.type == "CreditReleased" then s.held[e.data.order] = nil end
end }
local bed = entity "bed" { state = { trays = 0, held = {} }, evolve = function(s, e)
  s.trays = s.trays + (e.data.change or 0)
  if e.type == "StockReserved" then s.held[e.data.order] = e.data.change end
  if e.type == "StockReleased" then s.held[e.data.order] = nil end
end }
local order = entity "order" { evolve = function(s, e)
  s.status = e.type
end }

-- The commands of clients.
customer:command "register" { path = "/customers", create = true, params = { credit = "decimal(10,2)" },
  decide = function(c, s, ctx) ctx:event("Registered", { change = c.credit }) end }
bed:command "plant" { path = "/beds", create = true, params = { trays = "integer" },
  decide = function(c, s, ctx) ctx:event("Planted", { change = c.trays }) end }
order:command "place" { path = "/orders", create = true,
  params = { customer = "text", bed = "text", trays = "integer", plants = { { name = "text", price = "decimal(10,2)" } } },
  decide = function(c, s, ctx)
    local per_tray = dec "0"
    for _, plant in ipairs(c.plants) do per_tray = per_tray + plant.price end
    if c.trays <= 0 or per_tray <= dec "0" then ctx:reject "empty" end
    ctx:event("Placed", with(c, { order = ctx.key, total = per_tray * c.trays }))
  end }

-- The steps of the saga. A command from a job has no user, so clients cannot send these.
local function step(kind, name, params, decide)
  kind:command(name, { params = params, decide = function(c, s, ctx)
    if ctx.user then ctx:reject "internal" end
    decide(c, s, ctx)
  end })
end
step(customer, "reserve_credit", { order = "text", total = "decimal(10,2)" }, function(c, s, ctx)
  if s.held[c.order] then return end
  if dec(s.credit) < c.total then return ctx:event("CreditRefused", { order = c.order }) end
  ctx:event("CreditReserved", { order = c.order, change = -c.total })
end)
step(customer, "release_credit", { order = "text" }, function(c, s, ctx)
  if s.held[c.order] then ctx:event("CreditReleased", { order = c.order, change = -dec(s.held[c.order]) }) end
end)
step(bed, "reserve_stock", { order = "text", trays = "integer" }, function(c, s, ctx)
  if s.held[c.order] then return end
  if s.trays < c.trays then return ctx:event("StockRefused", { order = c.order }) end
  ctx:event("StockReserved", { order = c.order, change = -c.trays })
end)
step(bed, "release_stock", { order = "text" }, function(c, s, ctx)
  if s.held[c.order] then ctx:event("StockReleased", { order = c.order, change = -s.held[c.order] }) end
end)
step(order, "finish", { failure = "text?" }, function(c, s, ctx)
  if s.status == "Placed" then ctx:event(c.failure and "Failed" or "Confirmed", with(c, { order = ctx.key })) end
end)

-- The saga has one state for each order. A command's idempotency key is derived from the order, the
-- command's name and, for those that have two causes, the occasion.
local function send(ctx, command, id, params, occasion)
  ctx:emit { command = command, id = id, params = params, key = uuid(ctx.key, command, occasion or "") }
end
-- Events that belong to no order, such as Registered, are keyed by their own id and ignored.
order:events() :merge(customer:events(), bed:events()) :by "data.order or id" :process {
  on = function(e, ctx)
    local s, ref = ctx.state, { order = ctx.key }
    if e.type == "Placed" then
      s.customer, s.bed, s.trays = e.data.customer, e.data.bed, e.data.trays
      ctx:deadline("give up", ctx.time + dur "1m")
      send(ctx, "reserve_credit", s.customer, with(ref, { total = e.data.total }))
    elseif e.type == "CreditReserved" then
      if s.failed then return send(ctx, "release_credit", s.customer, ref, "late") end
      s.has_credit = true
      send(ctx, "reserve_stock", s.bed, with(ref, { trays = s.trays }))
    elseif e.type == "StockReserved" then
      if s.failed then return send(ctx, "release_stock", s.bed, ref, "late") end
      s.has_stock = true
      send(ctx, "finish", ctx.key, {})
    elseif e.type == "CreditRefused" then send(ctx, "finish", ctx.key, { failure = "credit" })
    elseif e.type == "StockRefused" then send(ctx, "finish", ctx.key, { failure = "stock" })
    elseif e.type == "Confirmed" then ctx:cancel "give up"
    elseif e.type == "Failed" then
      ctx:cancel "give up"
      s.failed = true
      if s.has_stock then send(ctx, "release_stock", s.bed, ref) end
      if s.has_credit then send(ctx, "release_credit", s.customer, ref) end
    end
  end,
  timer = function(name, ctx) send(ctx, "finish", ctx.key, { failure = "timeout" }, "timeout") end,
} :to "nursery.commands"

-- The read models.
table "customers" [[ id text primary key, credit decimal(10,2) ]]
table "beds" [[ id text primary key, trays integer ]]
customer:events() :where "data.change ~= nil"
  :map(function(e, ctx) ctx.db.customers:add(e.id, { credit = dec(e.data.change) }) end)
bed:events() :where "data.change ~= nil"
  :map(function(e, ctx) ctx.db.beds:add(e.id, { trays = e.data.change }) end)
table "orders" [[ id text primary key, customer text, bed text, status text, failure text ]]
order:events() :map(function(e, ctx)
  if e.type == "Placed" then
    ctx.db.orders:insert { id = e.id, customer = e.data.customer, bed = e.data.bed, status = e.type }
  else
    ctx.db.orders:patch(e.id, { status = e.type, failure = e.data.failure })
  end
end)

query "outcome" { path = "/orders/:id", params = { id = "text" }, one = true, sql = [[
  select status, failure, credit, trays from orders
  left join customers on customers.id = customer left join beds on beds.id = bed where orders.id = :id ]] }

-- Places an order for three trays of 7.50 each.
local function place(t, credit, trays, bed_id)
  t:command("register", { id = "ida", credit = credit })
  t:command("plant", { id = "herbs", trays = trays })
  t:command("place", { id = "o1", customer = "ida", bed = bed_id or "herbs", trays = 3,
    plants = { { name = "sage", price = "4.25" }, { name = "dill", price = "3.25" } } }, { status = 200 })
end

-- The first three tests are the scenarios of the sample that README.md names.
test("an order takes credit and stock", function(t)
  place(t, "100.00", 9)
  t:advance "1h"
  t:query("outcome", { id = "o1" }, { { status = "Confirmed", credit = "77.50", trays = 6 } })
  t:rebuild()
end)

test("too little credit changes nothing", function(t)
  place(t, "20.00", 9)
  t:query("outcome", { id = "o1" }, { { status = "Failed", failure = "credit", credit = "20.00", trays = 9 } })
end)

test("too little stock gives the credit back", function(t)
  place(t, "100.00", 2)
  t:query("outcome", { id = "o1" }, { { status = "Failed", failure = "stock", credit = "100.00", trays = 2 } })
  t:rebuild()
end)

test("a step that publishes nothing ends at the deadline", function(t)
  place(t, "100.00", 9, "unknown")
  t:query("outcome", { id = "o1" }, { { status = "Placed", credit = "77.50" } })
  t:restart()
  t:advance "1m"
  t:query("outcome", { id = "o1" }, { { status = "Failed", failure = "timeout", credit = "100.00" } })
  t:rebuild()
end)
