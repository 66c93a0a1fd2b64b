-- SPDX-License-Identifier: Apache-2.0
--
-- Tests the time limit of a function that reads a materialized view. Run with LEAT_CALL_MS=200.
job "view_time_limit" { version = 1 }

local items = table "items" [[ id integer primary key, rate integer ]]
local rates = table "rates" [[ id integer primary key, x integer ]]
from "items" :into(items)
from "rates" :into(rates)
view "slow" [[
  select i.id, r.x + length(hex(zeroblob(200000 + i.id))) as x
  from items i join rates r on r.id = i.rate
]] { materialized = true, key = "id" }

from "ask" :map(function(_, ctx) return { found = ctx.db.slow:get(1) ~= nil } end) :to "out"
from "spin" :map(function(_, ctx) while true do ctx.db.slow:get(1) end end) :to "out"

test("a record is not charged for the fan-out of an earlier one", function(t)
  t:batch(function() for id = 1, 250 do t:send("items", { id = id, rate = 1 }) end end)
  t:batch(function()
    t:send("rates", { id = 1, x = 1 })
    t:send("ask", {})
  end)
  t:expect("out", { { found = true } })
end)

test("a loop of reads still ends", function(t)
  t:send("spin", {})
  t:parked { { class = "budget" } }
end)
