-- SPDX-License-Identifier: Apache-2.0
-- Two temporal joins do not wait for each other because a function after each one uses SQL.
job "temporal-two-waits" { version = 1, edition = 4 }

local rates = table "rates" [[ k text primary key, r integer ]] { history = "1d" }
local busy = { idle = false }
local as_of = { as = "j", on = "k", at = "$time", wait = "1h" }
local function count(v, ctx) ctx.db:sql "select count(*) from rates" return v end

from("rates", busy) :into(rates)
from("a", busy) :join(rates, as_of) :map(count) :to "out_a"
from("b", busy) :join(rates, as_of) :map(count) :to "out_b"

test("both records leave when the table has passed them", function(t)
  local T0 = 1767225600000
  t:send("rates", { k = "x", r = 1 }, { time = T0 })
  t:send("a", { k = "x", id = 1 }, { time = T0 + 1000 })
  t:send("b", { k = "x", id = 2 }, { time = T0 + 1000 })
  t:send("rates", { k = "x", r = 2 }, { time = T0 + 600000 })
  t:expect("out_a", { { id = 1 } })
  t:expect("out_b", { { id = 2 } })
end)
