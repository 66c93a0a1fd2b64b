-- SPDX-License-Identifier: Apache-2.0
-- In t:switch, a version without outputs follows the clock of the old version's last step.
job "idle" { version = 1, edition = 4 }
from "in" { idle = "5s" } :by "id" :window { size = "10s" } :aggregate { n = count() } :final()
  :into(table "closed" "id text primary key, n integer")

test("an unchanged job is not held", function(t)
  t:send("in", { id = "a" })
  t:advance "1m"
  t:rows("select id from closed", { { id = "a" } })
  t:switch "upgrade/switch_after_idle.lua"
end)
