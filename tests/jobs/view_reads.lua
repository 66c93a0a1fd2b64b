-- SPDX-License-Identifier: Apache-2.0
--
-- Tests read-your-writes for materialized views: :join and ctx.db see the current rows wherever
-- commits fall, also after a record has been rolled back.
job "view_reads" { version = 1, errors = { park = "record" } }

local t0, min = 1767225600000, 60000

local payments = table "payments" [[ id integer primary key, who text, amount integer, at time ]]
  { ttl = "10m after at" }

local balances = view "balances" [[ select who, sum(amount) as total from payments group by who ]]
  { materialized = true, key = "who", index = { "total desc" } }
view "richest" [[ select max(total) as total from balances ]]
balances:changes():to "balances"

local input = from "input" { time = "at" }
input:match "type" {
  Pay = payments:insert { id = "id", who = "who", amount = "amount", at = "at" },
  Fail = function(v, ctx)
    ctx.db.payments:insert { id = v.id, who = v.who, amount = v.amount, at = v.at }
    error("saw " .. ctx.db.balances:get(v.who).total)
  end,
  Write = function(v, ctx) ctx.db.balances:put { who = v.who, total = 1 } end,
  Sql = function(v, ctx) ctx.db:sql "delete from balances" end,
  _ = function() end,
}

local asks = input:where "type == 'Ask'"
asks:join(balances, { on = "who", as = "b", kind = "left" }) :select { total = "b.total" }
  :to "joined"
input:where "type == 'Get'" :map(function(v, ctx) return ctx.db.balances:get(v.who) end) :to "got"
input:where "type == 'Max'"
  :map(function(_, ctx) return ctx.db:sql("select * from richest")[1] end) :to "max"

input:where "type == 'Pay'" :by "who" :window { size = "1m" } :aggregate { n = count() }
  :into "per_minute"
view "busiest" [[ select who, max(n) as n from per_minute group by who ]]
  { materialized = true, key = "who" } :changes():to "busiest"
input:where "type == 'Stale'" :map(function(v, ctx) return ctx.db.busiest:get(v.who) end)
  :to "stale"

local function send(t, type, id, amount, at)
  t:send("input", { type = type, id = id, who = "ann", amount = amount, at = t0 + (at or 0) })
end

test("each read sees the writes before it", function(t)
  t:batch(function()
    send(t, "Ask")
    send(t, "Pay", 1, 5)
    send(t, "Ask")
    send(t, "Pay", 2, 2)
    send(t, "Get")
    send(t, "Pay", 3, 1)
    send(t, "Max")
  end)
  t:expect("joined", { { total = null }, { total = 5 } })
  t:expect("got", { { who = "ann", total = 7 } })
  t:expect("max", { { total = 8 } })
  t:expect("balances", { { total = 8 } })
end)

test("a failed record's refresh is rolled back with it", function(t)
  t:batch(function()
    send(t, "Pay", 1, 5)
    send(t, "Fail", 2, 100)
    send(t, "Ask")
  end)
  t:rows("select message like '%saw 105%' as saw from _leat_parked", { { saw = 1 } })
  t:expect("joined", { { total = 5 } })
  t:expect("balances", { { total = 5 } })
end)

test("expired rows leave the view", function(t)
  send(t, "Pay", 1, 5)
  send(t, "Pay", 2, 2, 5 * min)
  send(t, "Ask", nil, nil, 11 * min)
  t:advance "1h"
  t:expect("joined", { { total = 2 } })
  t:expect("balances", { { total = 5 }, { total = 7 }, { total = 2 }, { ["$value"] = null } })
end)

test("a view over an aggregate's table follows it, but a function cannot read it", function(t)
  send(t, "Pay", 1, 5)
  send(t, "Pay", 2, 5)
  t:expect("busiest", { { who = "ann", n = 1 }, { who = "ann", n = 2 } })
  send(t, "Stale")
  t:rows("select message like '%table of an aggregate%' as told from _leat_parked",
      { { told = 1 } })
end)

test("a function cannot write a view", function(t)
  send(t, "Pay", 1, 5)
  send(t, "Write")
  send(t, "Sql")
  t:rows("select count(*) as n from _leat_parked where message like '%read-only%'", { { n = 2 } })
  t:rows("select * from balances", { { who = "ann", total = 5 } })
end)
