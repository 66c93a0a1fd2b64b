-- SPDX-License-Identifier: Apache-2.0
--
-- view_upgrade.lua with a chain of views: a plain one and two materialized ones.
job "stock" { version = 1 }

local items = table "items" [[ id text primary key, shop text, qty integer, price decimal(10,2) ]]
from "items" :into(items)

view "in_stock" [[ select * from items where qty > 0 ]]
view "shops" [[ select shop, sum(qty) as qty from in_stock group by shop ]]
  { materialized = true, key = "shop" }
view "total" [[ select count(*) as shops, max(qty) as most from shops ]] { materialized = true }
  :changes():to "total"
