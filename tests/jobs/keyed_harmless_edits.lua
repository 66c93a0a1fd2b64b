-- SPDX-License-Identifier: Apache-2.0
-- An unused local neither holds a change nor corrects an output.
job "harmless" { version = 1, edition = 4 }

local factor = 2
local prices = table "prices" [[ id text primary key, n integer ]]
local function doubled(p) return p and { id = p.id, n = factor * p.n } end

local rows = from "in" { changelog = true }
rows:into(prices)
prices:changes() :map(doubled) :to "plain"
prices:changelog() :map(doubled) :to "retracting"
prices:changes() :map(doubled) :http "crm"
rows:map(doubled) :to "mirror"

local function check(t, change)
  local topics = { "plain", "retracting", "mirror" }
  t:send("in", { id = "a", n = 1 }, { key = "a" })
  for _, topic in ipairs(topics) do t:expect(topic, { { n = 2 } }) end
  t:requests("crm", { {} })
  change()
  for _, topic in ipairs(topics) do t:expect(topic, {}) end
  t:requests("crm", {})
end

test("in a new version", function(t)
  check(t, function() t:switch "upgrade/keyed_harmless_2.lua" end)
end)

test("in place", function(t)
  check(t, function() t:upgrade "upgrade/keyed_harmless.lua" end)
end)
