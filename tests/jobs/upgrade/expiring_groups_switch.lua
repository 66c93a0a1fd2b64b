-- SPDX-License-Identifier: Apache-2.0
-- Version 2 of ../expiring_groups_switch.lua, with a filter.
job "expiring" { version = 2, edition = 4 }

local orders = from "in" :where "paid"
orders:by "shop" :aggregate({ n = count() }, { ttl = "1d" }) :changes() :to "counts"
local stored = orders:by "shop" :aggregate({ n = count() }, { ttl = "1d" })
stored:into "shops"
stored:changes() :to "stored"
