-- SPDX-License-Identifier: Apache-2.0
--
-- Tests that a materialized view is mirrored to PostgreSQL like a table, without hidden columns.
job "view_mirror" { version = 1 }

from "sales" :into(table "sales" [[ id integer primary key, shop text not null, qty integer ]])

view "totals" [[ select shop, sum(qty) as qty from sales group by shop ]]
  { materialized = true, key = "shop" } :postgres("warehouse")
view "large" [[ select * from totals where qty > 2 ]] :postgres("warehouse", { key = "shop" })

test("the mirror follows the view", function(t)
  t:send("sales", { id = 1, shop = "north", qty = 1 })
  t:send("sales", { id = 2, shop = "south", qty = 2 })
  t:send("sales", { id = 1, shop = "south", qty = 1 })
  t:advance "1m"
  t:written("warehouse", "totals", { { shop = "south", qty = 3 } })
  t:written("warehouse", "large", { { shop = "south", qty = 3 } })
end)

test("a change of hidden columns alone is not mirrored", function(t)
  local changes = "select changes from _leat_sink_progress"
  t:send("sales", { id = 1, shop = "north", qty = 1 })
  t:rows(changes, { { changes = 4 } })
  t:send("sales", { id = 2, shop = "north", qty = 0 })
  t:rows(changes, { { changes = 4 } })
end)
