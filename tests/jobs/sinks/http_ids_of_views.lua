-- SPDX-License-Identifier: Apache-2.0
-- A row of a view that returns to an earlier value is delivered again, under another id.
job "http-ids-of-views" { version = 1, edition = 4 }

local T0 = 1767225600000

local doors = table "doors" "id text primary key, state text"
from "doors" { disorder = "1m" } :into(doors)
local states = view "states" "select id, state from doors" { materialized = true, key = "id" }
states:changes() :http "panel"

local copies = table "copies" "id text primary key, state text"
states:changes() :into(copies)
copies:changes { latest = true } :http "log"

local cases = { ["at one time"] = { 0, 0, 0 }, ["out of order"] = { 5, 9, 5 } }
for name, times in pairs(cases) do
  test(name, function(t)
    for i, state in ipairs { "open", "shut", "open" } do
      t:send("doors", { id = "a", state = state }, { key = "a", time = T0 + times[i] })
      t:requests("panel", { { body = { state = state } } })
      t:requests("log", { { body = { state = state } } })
      if i == 2 then t:restart() end
    end
  end)
end
