-- SPDX-License-Identifier: Apache-2.0
-- A timer that a switch does not repeat publishes no event, but the rows that it changes.
job "muted" { version = 1, edition = 4 }

local late = from "in" { time = "at", idle = false } :by "id" :process {
  on = function(_, ctx) ctx:timer("late", ctx.time + dur "10s") end,
  timer = function() return { shop = "a" } end }
late:to "alerts"
late:by "shop" :aggregate { n = count() } :changes() :to "counts"

test("the count returns to its topic, and the alert is not repeated", function(t)
  t:send("in", { id = "x", at = 1000 })
  t:send("in", { id = "y", at = 21000 })
  t:expect("alerts", { { shop = "a" } })
  t:expect("counts", { { n = 1 } })
  t:switch("upgrade/muted_timer_rows.lua", { accept = true })
  t:expect("counts", { { ["$key"] = "a", ["$value"] = null } })
  t:send("in", { id = "z", at = 111000 })
  t:expect("alerts", {})
  t:expect("counts", { { n = 1 } })
end)
