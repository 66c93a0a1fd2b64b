-- Avro in and out: aggregates orders into a table, and publishes the heavy ones with another schema.
job "shop" { edition = 5 }

local orders = from "orders" { schema = "orders-value", time = "at" }

orders
  :by        "customer"
  :aggregate { orders = count(), cents = sum "cents", kg = sum "weight", coupons = count "coupon" }   -- leat: allow state-without-ttl
  :into      "customers"

orders
  :where  "weight > 30"
  :select { "id", "customer", "weight", pallets = "ceil(weight / 500)" }
  :to     ("freight", { schema = "freight-value" })

query "customers" { sql = "select customer, orders, cents, kg, coupons from customers order by 1" }

test("a heavy order is counted, and goes by freight", function(t)
  local at = "2026-03-01T09:00:00Z"
  t:send("orders", { id = "o1", customer = "ann", cents = 450, weight = 0.25, at = at })
  t:send("orders", { id = "o2", customer = "ann", cents = 89000, weight = 620, at = at, coupon = "X" })
  t:query("customers", {}, { { orders = 2, cents = 89450, kg = 620.25, coupons = 1 } })
  t:expect("freight", { { id = "o2", pallets = 2 } })
end)
