-- SPDX-License-Identifier: Apache-2.0
-- Metatables that the job's file defines work in functions, although the file's tables are frozen.
job "metatables" { version = 1, edition = 4 }

local Point = {}
Point.__index = Point
Point.__add = function(a, b) return a.x + b.x end
function Point.new(x) return setmetatable({ x = x }, Point) end
function Point:twice() return 2 * self.x end

local ORIGIN, UNIT = Point.new(0), Point.new(1)
local DEFAULTED = { __index = { rate = 5 } }
local RATES = setmetatable({ eur = 1 }, DEFAULTED)
local NAMES = setmetatable({}, { __index = function(_, k) return "no " .. k end })
local CACHE = setmetatable({}, { __index = function(t, k) t[k] = 1 end })
local WEAK = { __mode = "k" }

local CASES = {
  default = { 5, function() return setmetatable({}, DEFAULTED).rate end },
  method = { 6, function() return Point.new(3):twice() end },
  operator = { 4, function() return Point.new(3) + UNIT end },
  objects_of_the_file = { 3, function() return (ORIGIN + UNIT) + UNIT:twice() end },
  inherited = { 6, function() return RATES.eur + RATES.rate end },
  computed = { "no x", function() return NAMES.x end },
  identity = { true, function() return getmetatable(Point.new(1)) == Point end },
  no_memory = { false, function() return (pcall(function() return CACHE.x end)) end },
  not_weak = { false, function() return (pcall(setmetatable, {}, WEAK)) end },
}

from "in" :map(function(v) return { got = CASES[v.case][2]() } end) :to "out"

for name, case in pairs(CASES) do
  test(name, function(t)
    t:send("in", { case = name })
    t:expect("out", { { got = case[1] } })
  end)
end
