-- SPDX-License-Identifier: Apache-2.0
-- A change of a table has the event time of the record that wrote it.
job "time-of-a-change" { version = 1, edition = 4 }

local T0 = 1767225600000
local late = { disorder = "1m" }

local function published(name)
  local t = table(name) "id text primary key, n integer"
  t:changes():select { after = "$time - " .. T0 } :to(name .. ".times")
  return t
end

from("batches", late) :explode("items", "item") :time "item.at" :select { "item.id" }
  :into(published "items")

test("each part of a record has its own time", function(t)
  t:send("batches", { items = { { id = "a", at = T0 - 2 }, { id = "b", at = T0 - 1 } } })
  t:expect("items.times", { { after = -2 }, { after = -1 } })
end)

published "stored"
from("calls", late) :time "at" :map(function(v, ctx) ctx.db.stored:put { id = v.id } end)

test("a function writes at the time of its record", function(t)
  t:send("calls", { id = "a", at = T0 - 3 })
  t:expect("stored.times", { { after = -3 } })
end)

from("left", late) :join(from("right", late), { as = "other", within = { "0s", "1m" } })
  :select { "id" } :into(published "pairs")

for _, order in ipairs { { "left", "right" }, { "right", "left" } } do
  test("a pair has the later time if the " .. order[1] .. " record comes first", function(t)
    for _, side in ipairs(order) do
      t:send(side, { id = "a" }, { key = "a", time = side == "left" and T0 - 9 or T0 - 4 })
    end
    t:expect("pairs.times", { { after = -4 } })
  end)
end

from("rows", { changelog = true, disorder = "1m" }) :time "at" :by "id" :into(published "visible")

test("a row that becomes visible again does not go back in time", function(t)
  t:send("rows", { id = "a", n = 1, at = T0 - 30 }, { key = "one" })
  t:send("rows", { id = "a", n = 2, at = T0 - 20 }, { key = "two" })
  t:send("rows", { id = "a", n = 3, at = T0 - 10 }, { key = "three" })
  t:send("rows", nil, { key = "three" })
  t:expect("visible.times", { { after = -30 }, { after = -20 }, { after = -10 }, { after = 0 } })
end)
