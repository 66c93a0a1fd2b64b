-- SPDX-License-Identifier: Apache-2.0
--
-- view_upgrade.lua with another key and other columns in a published view.
job "stock" { version = 1 }

local items = table "items" [[ id text primary key, shop text, qty integer, price decimal(10,2) ]]
from "items" :into(items)

view "stocked" [[ select shop, sum(qty) as qty from items group by shop ]]
  { materialized = true, key = "shop" }
  :changes():to "stocked"
