-- SPDX-License-Identifier: Apache-2.0
--
-- Tests that a backlog is merged for a join with a materialized view as for one with its tables.
job "view_lookup_backlog" { version = 1 }

local prices = table "prices" [[ id text primary key, n integer ]]
local doubled = view "doubled" [[ select id, 2 * n as n from prices ]]
  { materialized = true, key = "id" }

from "events" { time = "at" } :join(doubled, { on = "id", as = "p", kind = "left" })
  :select { n = "p.n or 0" } :to "out"
from "asks" :join(doubled, { on = "id", as = "p", kind = "left" })
  :select { n = "p.n or 0" } :to "answers"
from "prices" :into(prices)

test("rows that were loaded first are visible to events with older times", function(t)
  t:batch(function()
    t:send("prices", { id = "a", n = 1 }, { time = "2026-01-01T12:00:00Z" })
    t:send("events", { id = "a", at = "2026-01-01T09:00:00Z" }, { time = "2026-01-01T12:02:00Z" })
  end)
  t:expect("out", { { n = 2 } })
end)

test("on a tie the view's table is written first, although it is declared later", function(t)
  t:batch(function()
    t:send("asks", { id = "a" }, { time = "2026-01-01T12:00:00Z" })
    t:send("prices", { id = "a", n = 1 }, { time = "2026-01-01T12:00:00Z" })
  end)
  t:expect("answers", { { n = 2 } })
end)
