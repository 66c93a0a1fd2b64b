-- SPDX-License-Identifier: Apache-2.0
-- t:switch and t:rollback.
job "sales" { version = 1, edition = 4 }

local sales = from "sales"
sales :by "shop" :aggregate { total = sum "amount" } :into "totals"
sales :where "amount > 100" :to "large"
sales :by "shop" :window { size = "1h" } :aggregate { n = count() } :final() :to "hourly"
sales :where "amount > 1000" :http "audit"

local SAME, FILTER = "upgrade/switch_same.lua", "upgrade/switch_filter.lua"

local function sell(t, ...)
  for _, amount in ipairs { ... } do t:send("sales", { shop = "a", amount = amount }) end
end

test("an unchanged version takes over, and publishes nothing twice", function(t)
  sell(t, 300)
  t:advance "2h"
  sell(t, 20)
  local text, codes, details = t:switch(SAME)
  assert(text == nil and #codes == 0)
  assert(#details.stale_outputs == 0 and not details.pending.windows)
  sell(t, 200)
  t:advance "2h"
  t:expect("large", { { amount = 300 }, { amount = 200 } })
  t:expect("hourly", { { n = 1 }, { n = 2 } })
  t:rows("select total from totals", { { total = 520 } })
end)

test("a held switch keeps the old version", function(t)
  sell(t, 100, 300)
  t:switch(FILTER, { held = "1 of 2 outputs would differ" })
  sell(t, 100)
  t:expect("large", { { amount = 300 } })
end)

test("an accepted switch returns its objections, and can be rolled back", function(t)
  sell(t, 100, 300)
  local text, codes = t:switch(FILTER, { accept = true })
  assert(text:find "would differ" and #codes == 1 and codes[1] == "switch-outputs-differ")
  sell(t, 100)
  t:expect("large", { { amount = 300 }, { amount = 100 } })
  t:rollback()
  sell(t, 100)
  t:expect("large", {})
  t:rows("select total from totals", { { total = 600 } })
  t:switch(FILTER, { accept = true })
  sell(t, 100)
  t:expect("large", { { amount = 100 } })
end)

test("a delivery that waits moves to the new version", function(t)
  t:respond("audit", { 503 })
  sell(t, 2000)
  t:requests("audit", { { status = 503 } })
  t:switch(SAME)
  t:advance "1m"
  t:requests("audit", { { status = 200 } })
end)

test("a record that was edited is edited in the new version too", function(t)
  sell(t, 300, "many")
  t:retry { value = { shop = "a", amount = 5 } }
  t:switch(SAME)
  t:rows("select total from totals", { { total = 305 } })
end)

test("a rollback repeats the actions on records that were parked before the switch", function(t)
  sell(t, "some", "many", 300)
  t:switch(SAME)
  t:skip()
  t:retry { value = { shop = "a", amount = 200 } }
  t:rollback()
  t:expect("large", { { amount = 200 }, { amount = 300 } })
  t:rows("select total from totals", { { total = 500 } })
end)
