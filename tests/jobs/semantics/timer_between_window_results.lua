-- SPDX-License-Identifier: Apache-2.0
-- A timer fires between two results of a window, even if one step of the watermark releases both.
job "timer-between-results" { version = 1, edition = 4 }

local T0 = 1767225600000

local prices = table "prices" "k text primary key, price integer" { history = "90d" }
from "prices" { changelog = true } :into(prices)

from "sales" { disorder = "3s", idle = "2m" }
  :join(prices, { as = "price", wait = "1m", at = "$time" })
  :window { last = "5s", grace = "4s" } :aggregate { recent = count() }
  :process {
    state = { n = 0 },
    on = function(_, ctx)
      ctx.state.n = ctx.state.n + 1
      ctx:timer("quiet", ctx.time + 2250)
    end,
    timer = function(_, ctx)
      local n = ctx.state.n
      ctx.state = nil
      return { k = ctx.key, n = n }
    end,
  } :where "k == 'b'" :to "bursts"

from "visits" { disorder = "3s", idle = "2m" }
  :join(prices, { as = "price", wait = "1m", at = "$time" })
  :window { size = "5s" } :aggregate { n = count() } :final() :by "'all'"
  :process {
    on = function(_, ctx) ctx:timer("next", ctx.time + 5000) end,
    timer = function(_, ctx) return { at = ctx.time - T0 } end,
  } :to "ticks"

local function send(t, topic, k, at)
  t:send(topic, { k = k, price = 1 }, { key = k, time = T0 + at })
end

test("two sales that are further apart than the timer", function(t)
  send(t, "prices", "b", 2000)
  send(t, "prices", "c", 10500)
  send(t, "sales", "b", 20000)
  send(t, "sales", "b", 22500)
  send(t, "sales", "c", 32500)
  t:advance "3h"
  t:expect("bursts", { { n = 1 }, { n = 1 } })
end)

test("a timer fires before a final result of its own time", function(t)
  send(t, "prices", "b", 2000)
  send(t, "prices", "c", 10500)
  send(t, "visits", "b", 20000)
  send(t, "visits", "b", 25000)
  send(t, "visits", "c", 40000)
  t:advance "3h"
  t:expect("ticks", { { at = 29999 }, { at = 34999 }, { at = 49999 } })
end)
