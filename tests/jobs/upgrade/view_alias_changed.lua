-- SPDX-License-Identifier: Apache-2.0
--
-- view_alias.lua, with another definition of the view.
job "stock" { version = 1 }

local items = table "items" [[ id text primary key, shop text, qty integer, price decimal(10,2) ]]
from "items" :into(items)

view "stocked" [[ select id, qty, price from items where qty > 1 ]]
  { materialized = true, key = "id" }

from "checks"
  :map(function(v, ctx)
    local tables = ctx.db
    return tables.stocked:get(v.id)
  end)
  :by "id" :aggregate { total = sum "qty" } :into "totals"
