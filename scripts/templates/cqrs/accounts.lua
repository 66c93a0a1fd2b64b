-- Bank accounts. Commands are decided against an account's state, and become events. Everything
-- else, the state included, is derived from those events.
job "accounts" { edition = 5 }

local account = entity "account" {
  evolve = function(s, e)                            -- folds one event into the state
    if e.type == "Opened" then s.cents = 0
    elseif e.type == "Deposited" then s.cents = s.cents + e.data.cents
    elseif e.type == "Withdrawn" then s.cents = s.cents - e.data.cents end
  end,
}

account:command "open" {
  path = "/accounts", create = true, params = { owner = "text" },
  decide = function(c, s, ctx) ctx:event("Opened", { owner = c.owner }) end,
}

account:command "deposit" {
  path = "/accounts/:id/deposits", params = { cents = "integer" },
  decide = function(c, s, ctx)
    if c.cents <= 0 then return ctx:reject("not_positive") end
    ctx:event("Deposited", { cents = c.cents })
  end,
}

account:command "withdraw" {
  path = "/accounts/:id/withdrawals", params = { cents = "integer" },
  decide = function(c, s, ctx)
    if c.cents <= 0 then return ctx:reject("not_positive") end
    if c.cents > s.cents then
      return ctx:reject("insufficient_funds", s.cents .. " cents are left")
    end
    ctx:event("Withdrawn", { cents = c.cents })
  end,
}

-- The read model. It commits together with the events.
local balances = table "balances" [[
  id text primary key, version integer, owner text, cents integer
]]

account:events():map(function(e, ctx)
  local row = ctx.db.balances:get(e.id) or { id = e.id, owner = e.data.owner, cents = 0 }
  if e.type == "Deposited" then row.cents = row.cents + e.data.cents
  elseif e.type == "Withdrawn" then row.cents = row.cents - e.data.cents end
  row.version = e.version
  ctx.db.balances:put(row)
end)

query "balance" {
  path = "/accounts/:id", params = { id = "text" }, one = true, etag = "version",
  sql = "select id, version, owner, cents from balances where id = :id",
}

test("an account cannot be overdrawn", function(t)
  t:given("account", "a1", { { type = "Opened", data = { owner = "ann" } },
                             { type = "Deposited", data = { cents = 500 } } })
  t:command("withdraw", { id = "a1", cents = 501 }, { status = 409, code = "insufficient_funds" })
  t:command("withdraw", { id = "a1", cents = 200 }, { status = 200, version = 3 })
  t:query("balance", { id = "a1" }, { { owner = "ann", cents = 300 } })
end)
