-- SPDX-License-Identifier: Apache-2.0
-- The version of ../switch_parked_results.lua in which nothing fails.
job "results" { version = 2, edition = 4 }

local function checked(v)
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
