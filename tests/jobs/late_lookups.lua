-- SPDX-License-Identifier: Apache-2.0
-- A join with a table is late only if it misses a row that may have expired.
job "late_lookups" { version = 1, edition = 5 }

local T0 = 1767225600000 - dur "1d"
local users = table "users" "id text primary key, at time" { ttl = "10m after at" }
local visits = from("visits", { idle = false })
visits:where "signs_up" :select { id = "$key", at = "$time" } :into(users)
visits:join(users, { as = "user", kind = "left" }) :name "lookup" :to "out"

test("a row that is found is not late, and a tombstone needs none", function(t)
  t:send("visits", { signs_up = true }, { key = "a", time = T0 })
  t:send("visits", { signs_up = true }, { key = "b", time = T0 + dur "1h" })
  t:send("visits", { n = 1 }, { key = "b", time = T0 })
  t:send("visits", { n = 2 }, { key = "a", time = T0 })
  t:send("visits", nil, { key = "b", time = T0 })
  t:late("lookup", { { n = 2 } })
end)
