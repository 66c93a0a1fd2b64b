-- SPDX-License-Identifier: Apache-2.0
-- A switch is held for a parked result that the new version does not make again in the same way.
job "ambiguous" { version = 1, edition = 4 }

local function checked(v)
  assert(v == nil or v.n ~= 1)
  return v
end

from "first" :to "published"

every "1h" :map(function(_, ctx) return { n = ctx.time // 3600000 % 24 } end)
  :map(checked):to "ticks"

from "due" :by "n" :process {
  on = function(_, ctx) ctx:deadline("due", ctx.time + 1000) end,
  timer = function() return { n = 1 } end,
}:map(checked):to "deadlines"

local rows = table "rows" [[ k text primary key, n integer ]]
from "rows" :into(rows)
rows:changes { latest = true }:map(checked):by "n" :to "rekeyed"

local function is_held(t, topic, pause, file)
  t:send("first", { n = 0 })
  t:send(topic, { k = "a", n = 1 })
  t:advance(pause)
  local why = t:switch(file or "upgrade/switch_parked_ambiguous.lua", { accept = true }) or ""
  return why:find "then parked it" ~= nil
end

test("a tick", function(t) assert(is_held(t, "first", "90m")) end)
test("a tick whose interval changes", function(t)
  assert(is_held(t, "first", "90m", "upgrade/switch_parked_interval.lua"))
end)
test("a deadline stays parked, and is published once", function(t)
  assert(not is_held(t, "due", "1m"))
  t:expect("deadlines", { { n = 1 } })
end)
test("a row under another key", function(t) assert(is_held(t, "rows", "1m")) end)
test("nothing is parked", function(t) assert(not is_held(t, "first", "1m")) end)
