-- SPDX-License-Identifier: Apache-2.0
job "regions" { version = 1, edition = 4 }

from "orders" :where "amount > 100" :to("large.*", { route = "region" })

test("a version catches up if its last step routes to a topic that is new", function(t)
  t:send("orders", { region = "north", amount = 300 })
  t:send("orders", { region = "south", amount = 100 })
  t:switch("upgrade/switch_new_route.lua", { held = "1 of 2 outputs would differ" })
end)
