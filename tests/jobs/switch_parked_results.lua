-- SPDX-License-Identifier: Apache-2.0
-- A switch publishes the outputs of a parked window or timer, and no others with its key and time.
job "results" { version = 1, edition = 4 }

local function checked(v)
  assert(v.n ~= 1)
  return v
end

local input = from "in" :by "k"
local function totals(n) return input:window { size = "1m" }:aggregate { n = sum(n) }:final() end

totals "n" :map(checked):select { "n" }:to("totals", { key = "n" })
totals "n + 100" :select { "n" }:to "totals"

input:process {
  on = function(_, ctx)
    ctx:timer("a", ctx.time + 1000)
    ctx:timer("b", ctx.time + 1000)
  end,
  timer = function(name) return { n = name == "a" and 0 or 1 } end,
}:map(checked):to "fired"

test("each result is published once", function(t)
  t:send("in", { k = "a", n = 1 })
  t:advance "5m"
  t:switch "upgrade/switch_parked_results.lua"
  t:expect("totals", { { n = 101 }, { n = 1 } })
  t:expect("fired", { { n = 0 }, { n = 1 } })
end)
