-- SPDX-License-Identifier: Apache-2.0
-- Version 2 of ../muted_timer_rows.lua, with a longer timeout.
job "muted" { version = 2, edition = 4 }

local late = from "in" { time = "at", idle = false } :by "id" :process {
  on = function(_, ctx) ctx:timer("late", ctx.time + dur "100s") end,
  timer = function() return { shop = "a" } end }
late:to "alerts"
late:by "shop" :aggregate { n = count() } :changes() :to "counts"
