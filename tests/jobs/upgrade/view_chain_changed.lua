-- SPDX-License-Identifier: Apache-2.0
--
-- view_chain.lua with another plain view at the start of the chain.
job "stock" { version = 1 }

local items = table "items" [[ id text primary key, shop text, qty integer, price decimal(10,2) ]]
from "items" :into(items)

view "in_stock" [[ select * from items where qty > 1 ]]
view "shops" [[ select shop, sum(qty) as qty from in_stock group by shop ]]
  { materialized = true, key = "shop" }
view "total" [[ select count(*) as shops, max(qty) as most from shops ]] { materialized = true }
  :changes():to "total"
