-- The job of ../harmless_edit.lua, with code that it never runs.
job "harmless-edit" { version = 1, edition = 4 }

local page_size = 20
local prices = { half = function(n) return n // 2 end, double = function(n) return 2 * n end }

from "in" :by "id" :aggregate { total = sum(function(v) return prices.double(v.n) end) }
  :into "totals"
