-- SPDX-License-Identifier: Apache-2.0
--
-- Tests backpressure: the changes of a materialized view that exceed commit.bytes are stored, and
-- emitted by later commits before any input is read or any window closes.
job "view_pacing" { version = 1, commit = { bytes = 100 } }

local t0, n = 1767225600000, 6

local prices = table "prices" [[ id integer primary key, price decimal(6,2) ]]
local items = table "items" [[ id integer primary key, kind integer, tags json ]]

local input = from "input" { time = "at" }
input:match "type" {
  Price = prices:put { id = "id", price = "price" },
  Item = items:put { id = "id", kind = "kind", tags = "tags" },
  Ask = function(v, ctx)
    ctx:emit(ctx.db:sql("select count(*) as waiting from _leat_view_changes")[1])
  end,
} :where "waiting ~= null" :to "answers"

local offers = view "offers" [[
  select i.id, i.tags, p.price from items i join prices p on p.id = i.kind
]] { materialized = true, key = "id" }
local changes = offers:changes()
changes:select { "id", "tags", "price", was = "$old.price", at = "$time" } :to "offers"
local minutes = changes:by "price" :window { size = "1m" }
minutes:aggregate { n = count() } :final():where "n == 0" :to "empty"
minutes:late():to "late"

view "kinds" [[ select i.id, nullif(i.kind, 1) as kind from items i, prices p where p.id = i.kind ]]
  { materialized = true, key = { "id", "kind" } }
  :changes():map(function(_, ctx) return { id = ctx.key[1] } end) :to "kinds"

local function fill(t)
  t:batch(function()
    for id = 1, n do
      t:send("input", { type = "Item", id = id, kind = 1, tags = { "a", id }, at = t0 })
    end
  end)
end

local function offers_at(price, was, at)
  local rows = {}
  for id = 1, n do rows[id] = { id = id, tags = { "a", id }, price = price, was = was, at = at } end
  return rows
end

test("a fan-out is committed at once, and published over several commits", function(t)
  fill(t)
  t:send("input", { type = "Price", id = 1, price = "1.50", at = t0 + 1 })
  t:expect("offers", offers_at("1.50", null, t0 + 1))
  local ids = {}
  for id = 1, n do ids[id] = { id = id } end
  t:expect("kinds", ids)
  t:rows("select count(*) > 3 as paced from _leat_commits", { { paced = 1 } })
  t:rows("select * from _leat_view_changes", {})
  t:restart()
  t:send("input", { type = "Price", id = 1, price = "2.00", at = t0 + 2 })
  t:expect("offers", offers_at("2.00", "1.50", t0 + 2))
end)

test("later input waits for the stored changes, which are not late", function(t)
  fill(t)
  t:send("input", { type = "Price", id = 1, price = "1.50", at = t0 + 1 })
  t:send("input", { type = "Ask", at = t0 + 3600000 })
  t:expect("answers", { { waiting = 0 } })
  t:expect("late", {})
end)
