-- SPDX-License-Identifier: Apache-2.0
-- The details that t:switch returns.
job "details" { version = 1, edition = 4 }

from "rows" { changelog = true } :select { "id", n = "n" } :to "copy"
from "in" :process {
  on = function(v, ctx) ctx:timer("t", ctx.time + 60000) return v end,
  timer = function() return { fired = true } end,
} :to "out"

test("a switch names the pending items and the outputs that are at risk", function(t)
  t:send("rows", { id = 1, n = 1 }, { key = "1" })
  t:send("in", { n = 1 }, { key = "a" })
  local _, _, details = t:switch("upgrade/switch_details.lua", { accept = true })
  local timers = details.pending.timers
  assert(timers.lost == 1 and timers.suppressed == 0 and timers.uncertain == 0)
  assert(not details.pending.deadlines)
  assert(#details.stale_outputs == 1 and details.stale_outputs[1] == "copy")
end)
