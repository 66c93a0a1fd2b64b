-- SPDX-License-Identifier: Apache-2.0
--
-- view_upgrade.lua with a table in the place of its view.
job "stock" { version = 1 }

local items = table "items" [[ id text primary key, shop text, qty integer, price decimal(10,2) ]]
from "items" :into(items)

from "ids" :into(table "stocked" [[ id text primary key ]])
