-- SPDX-License-Identifier: Apache-2.0
-- The version of ../switch_parked_ambiguous.lua in which nothing fails.
job "ambiguous" { version = 2, edition = 4 }

local function checked(v)
  return v
end

from "first" :to "published"

every "1h" :map(function(_, ctx) return { n = ctx.time // 3600000 % 24 } end)
  :map(checked):to "ticks"

from "due" :by "n" :process {
  on = function(_, ctx) ctx:deadline("due", ctx.time + 1000) end,
  timer = function() return { n = 1 } end,
}:map(checked):to "deadlines"

local rows = table "rows" [[ k text primary key, n integer ]]
from "rows" :into(rows)
rows:changes { latest = true }:map(checked):by "n" :to "rekeyed"
