-- SPDX-License-Identifier: Apache-2.0
--
-- view_upgrade.lua with its view, which nothing reads.
job "stock" { version = 1 }

local items = table "items" [[ id text primary key, shop text, qty integer, price decimal(10,2) ]]
from "items" :into(items)

view "stocked" [[ select id, qty, price from items where qty > 0 ]]
  { materialized = true, key = "id" }
