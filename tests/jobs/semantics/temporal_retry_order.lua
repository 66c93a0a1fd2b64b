-- SPDX-License-Identifier: Apache-2.0
-- A retried record keeps its place among those of its key that wait in a temporal join.
job "temporal-retry-order" { version = 1, edition = 4, errors = { retry = { "15s" } } }

local T0 = 1767225600000
local rates = table "rates" [[ k text primary key, v integer ]] { history = "90d" }

from("rates", { idle = false }) :into(rates)
from "in" :by "k"
  :map(function(v, ctx) if v.fails and ctx.now < T0 + 20000 then ctx:retry() end return v end)
  :join(rates, { as = "j", on = "k", at = "$time", wait = "1m" })
  :lag { before = "id" } :to "out"

for _, fails in ipairs { false, true } do
  test(fails and "with a retry" or "without a retry", function(t)
    t:advance "12s"
    t:send("rates", { k = "a", v = 1 }, { time = T0 + 1000 })
    t:send("in", { k = "a", id = 1 }, { key = "a", time = T0 + 11000 })
    t:send("in", { k = "a", id = 2, fails = fails }, { key = "a", time = T0 + 12000 })
    t:send("in", { k = "a", id = 3 }, { key = "other", time = T0 + 12500 })
    t:send("rates", { k = "c", v = 2 }, { time = T0 + 20000 })
    t:advance "3h"
    t:expect("out", { { id = 1 }, { id = 2, before = 1 }, { id = 3, before = 2 } })
    t:parked {}
  end)
end

local last = table "last" [[ k text primary key, id integer ]]
local as_of = { as = "j", on = "k", at = "$time", wait = "1m" }

from "rows" :join(rates, as_of) :into(last, { k = "$key", id = "id" })
from "events" :map(function(v) assert(not v.fails) return v end)
  :by "k" :join(rates, as_of) :to "rich"

local function load_rates(t)
  t:advance "12s"
  t:send("rates", { k = "a", v = 1 }, { time = T0 + 1000 })
  t:send("rates", { k = "c", v = 2 }, { time = T0 + 12900 })
end

test("a corrected record does not overwrite a later one", function(t)
  load_rates(t)
  t:send("rows", "{oops", { key = "a", raw = true, time = T0 + 11000 })
  t:send("rows", { k = "a", id = 2 }, { key = "a", time = T0 + 12000 })
  t:retry { value = { k = "a", id = 1 } }
  t:rows("select id from last", { { id = 2 } })
  t:parked { { state = "overtaken" } }
end)

test("the key is not held if nothing after the join needs its order", function(t)
  load_rates(t)
  t:send("events", { k = "a", id = 1, fails = true }, { key = "x", time = T0 + 11000 })
  t:send("events", { k = "a", id = 2 }, { key = "y", time = T0 + 12000 })
  t:expect("rich", { { id = 2 } })
  t:parked { { class = "lua" } }
end)
