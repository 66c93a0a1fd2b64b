-- SPDX-License-Identifier: Apache-2.0
--
-- view_upgrade.lua with another filter, and a second topic.
job "stock" { version = 1 }

local items = table "items" [[ id text primary key, shop text, qty integer, price decimal(10,2) ]]
from "items" :into(items)

local stocked = view "stocked" [[ select id, qty, price from items where qty > 1 ]]
  { materialized = true, key = "id" }
  :changes()
stocked:to "stocked"
stocked:to "copy"
