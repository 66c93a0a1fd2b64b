-- SPDX-License-Identifier: Apache-2.0
job "harmless" { version = 1, edition = 4 }

local unused = 1
local factor = 2
local prices = table "prices" [[ id text primary key, n integer ]]
local function doubled(p) return p and { id = p.id, n = factor * p.n } end

local rows = from "in" { changelog = true }
rows:into(prices)
prices:changes() :map(doubled) :to "plain"
prices:changelog() :map(doubled) :to "retracting"
prices:changes() :map(doubled) :http "crm"
rows:map(doubled) :to "mirror"
