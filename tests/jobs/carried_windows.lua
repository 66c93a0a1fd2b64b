-- SPDX-License-Identifier: Apache-2.0
-- A state migration with operators that wait for event time.
job "carried" { version = 1, edition = 4 }

local input = from "in" :by "k"
input :sort() :to "sorted"
input :window { size = "10s", grace = "30s" } :aggregate { n = count() } :final() :to "counts"

test("a window that the migration closes holds the switch", function(t)
  t:send("in", { k = "a" })
  t:advance "20s"
  t:send("in", { k = "a" })
  local _, codes = t:switch("upgrade/carried_windows.lua", { accept = true })
  assert(table.concat(codes, " "):find("switch-pending-lost", 1, true))
end)
