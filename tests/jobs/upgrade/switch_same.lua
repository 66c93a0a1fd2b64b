-- SPDX-License-Identifier: Apache-2.0
job "sales" { version = 2, edition = 4 }

local sales = from "sales"
sales :by "shop" :aggregate { total = sum "amount" } :into "totals"
sales :where "amount > 100" :to "large"
sales :by "shop" :window { size = "1h" } :aggregate { n = count() } :final() :to "hourly"
sales :where "amount > 1000" :http "audit"
