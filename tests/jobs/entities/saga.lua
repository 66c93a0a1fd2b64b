-- SPDX-License-Identifier: Apache-2.0
--
-- A saga over two entities, whose deadline is keyed by a field of their events. The deadline must
-- get no warning.
job "saga" { version = 1 }

local order = entity "order" { evolve = function() end }
local card = entity "card" { evolve = function() end }
card:command "pay" { create = true, params = { order = "text", lines = { { cents = "integer" } } },
  decide = function(c, s, ctx) ctx:event("Paid", c) end }

from "repairs" :into(table "repairs" [[ id text primary key ]])
card:events() :map(function(e, ctx) assert(ctx.db.repairs:get "done", "not repaired") end)
order:events() :merge(card:events()) :by "data.order" :process {
  on = function(e, ctx)
    if e.type == "Placed" then ctx:deadline("pay", ctx.time + 5000) else ctx:cancel "pay" end
  end,
  timer = function(_, ctx) return { order = ctx.key } end,
} :to "expired"

-- t:given also reads an entity that does not exist while the caches are over their budget.
test("a deadline waits for the parked event that cancels it", function(t)
  t:given("order", "o1", { { type = "Placed", data = { order = "o1" } } })
  t:given("order", "o2", { { type = "Placed", data = { order = "o2" } } })
  t:given("card", "c", { { type = "Paid", data = { order = "o1" } } })
  t:advance "10s"
  t:parked { { class = "lua" } }
  t:expect("expired", { { order = "o2" } })
  t:send("repairs", { id = "done" })
  t:retry()
  t:advance "10s"
  t:parked {}
  t:expect("expired", {})
end)

test("a field that is given twice, or not declared, is refused at any depth", function(t)
  t:send("repairs", { id = "done" })
  for i, params in ipairs {
    '{"order":true,"order":"o","lines":[]}',
    '{"order":"o","lines":[{"cents":1},{"cents":"x","c\\u0065nts":1}]}',
    '{"order":"o","lines":[{"cents":1},{"cents":2}]}',
    '{"order":"o","lines":[{"cents":1,"email":"a@b"}]}',
  } do
    t:send("saga.commands", '{"command":"pay","params":' .. params .. '}',
           { key = "c" .. i, raw = true })
  end
  t:parked { { class = "schema", message = "command pay: the field 'order' is given twice" },
    { class = "schema", message = "command pay: the field 'cents' is given twice" },
    { class = "schema", message = "command pay: the field 'email' is not declared in params" } }
  t:expect("saga.events", { { id = "c3" } })
end)
