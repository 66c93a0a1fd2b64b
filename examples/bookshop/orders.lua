-- Sends the events of a shop's outbox to a warehouse, and mirrors the sales back into PostgreSQL.
job "orders" { edition = 5 }

local events = from.outbox { name = "shop", postgres = "env:SHOP", table = "outbox" }

-- One signed webhook for each event, in order for each order.
events :select { "type", order = "aggregateid", data = "payload" } :http "warehouse"

-- The read model, and its copy for the shop's own reports.
local sales = table "sales" [[ book    text primary key,
                               copies  integer not null default 0,
                               revenue decimal(10,2) not null default 0 ]]
events :match "type" {
  Paid = sales:add("payload.book", { copies = 1, revenue = "dec(payload.price)" }),
}
sales:postgres("reports", { table = "sales" })

local function event(order, type, payload)
  return { id = order .. type, aggregatetype = "order", aggregateid = order, type = type,
           payload = payload }
end

test("a rejected event blocks only its own order", function(t)
  t:respond("warehouse", { 422 })
  t:send("shop", event("o1", "Placed", { book = "Emma", price = 8.5 }))
  t:send("shop", event("o1", "Paid", { book = "Emma", price = 8.5 }))
  t:send("shop", event("o2", "Placed", { book = "Ulysses", price = 14, postcode = "5003" }))
  t:requests("warehouse", { { key = "o1", status = 422 }, { key = "o2", status = 200 } })
  t:parked { { key = "o1", class = "sink" } }
  t:written("reports", "sales", { { book = "Emma", copies = 1 } })
end)
