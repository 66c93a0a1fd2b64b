-- SPDX-License-Identifier: Apache-2.0
-- What the running version has yet to do is published at a switch, or holds it.
job "owed" { version = 1, edition = 4, errors = { park = "record" } }
require "owed_job" (60)

test("each window that is owed has its timer published, although they share a name", function(t)
  for second = 0, 80, 10 do t:send("in", { id = "a", at = second * 1000 }) end
  t:expect("reminders", { { at = 11000 } })
  t:switch("shorter.lua", { accept = true })
  t:send("in", { id = "clock", at = 200000 })
  local rest = {}
  for second = 21, 91, 10 do rest[#rest + 1] = { at = second * 1000 } end
  t:expect("reminders", rest)
end)

test("so is each firing of such a timer that sets itself again", function(t)
  t:send("in", { id = "a", at = 1000 })
  t:send("in", { id = "clock", at = 30000 })
  t:switch("shorter.lua", { accept = true })
  t:expect("twice", { { at = 11000 }, { at = 12000 } })
end)

test("a sort that is added before both inputs of a merge owes only one of them", function(t)
  t:send("both", { at = 1000 }, { key = "a" })
  t:expect("merged", { { at = 1000 } })
  t:switch("shorter.lua", { accept = true })
  t:send("both", { at = 9000 }, { key = "a" })
  t:expect("merged", { { at = 1000 } })
end)

test("the event of a parked row is not superseded by a later event with its key", function(t)
  t:send("checked", { n = 1 }, { key = "a" })
  t:send("checked", { n = 2 }, { key = "b" })
  t:expect("events", { { n = 2 } })
  t:parked { { key = "a" } }
  t:switch("shorter.lua", { accept = true })
  t:expect("events", { { n = 1 } })
end)

test("an overdue timer after a changelog source appends its row", function(t)
  t:send("rows", { at = 1000 }, { key = "a" })
  t:send("rows", { at = 9000 }, { key = "b" })
  t:switch("shorter.lua", { accept = true })
  t:written("pg", "log", { { at = 2000 } })
end)

test("a rollback is held if the earlier version has missed ticks that it counts", function(t)
  t:advance "1h"
  t:switch("shorter.lua", { accept = true })
  t:advance "3h"
  local heard = t:rollback { accept = true } or ""
  assert(heard:find("has missed ticks", 1, true), heard)
end)

test("but not for one tick, which it gets when it catches up", function(t)
  t:advance "1h"
  t:switch("shorter.lua", { accept = true })
  t:advance "1h"
  t:rollback()
  t:rows("select n from ticks", { { n = 2 } })
end)

test("a timer that has stopped repeating only in the new version holds the switch", function(t)
  t:send("orders", { id = "a", at = "2026-01-01T00:00:00Z" })
  t:send("orders", { id = "clock", at = "2026-01-01T00:00:05Z" })
  t:switch("shorter.lua", { held = "a firing may be skipped" })
end)

test("a window that has waited in a join for its partner holds the switch", function(t)
  t:send("clicks", { id = "a", at = "2026-01-01T00:00:01Z" })
  t:send("clicks", { id = "clock", at = "2026-01-01T00:00:13Z" })
  t:send("clicks", { id = "a", at = "2026-01-01T00:00:15Z" })
  t:switch("shorter.lua", { held = "their pairs with records that have arrived since" })
end)

test("a timer that is not repeated stays so through two sorts", function(t)
  t:send("quiet", { id = "a", at = "2026-01-01T00:00:00Z" })
  t:send("quiet", { id = "b", at = "2026-01-01T00:00:30Z" })
  t:expect("sorted", { { at = 1767225601000 } })
  t:switch("shorter.lua", { accept = true })
  t:send("quiet", { id = "c", at = "2026-01-01T00:05:00Z" })
  t:expect("sorted", { { at = 1767225690000 } })
end)
