-- SPDX-License-Identifier: Apache-2.0
-- What windows and buffered records cause through tables and parked records happens once.
job "indirect" { version = 1, edition = 4 }
require "indirect_job" {}

local function send(t, part, id, second)
  t:send("in", { part = id ~= "clock" and part or "", id = id, at = second * 1000 })
end

local function close_window(t, part)
  send(t, part, "a", 1)
  send(t, part, "clock", 30)
end

test("a buffered record that is owed publishes the events of the row that it writes", function(t)
  t:switch("longer.lua", { accept = true })
  close_window(t, "direct")
  t:expect("direct_events", {})
  t:rollback { accept = true }
  t:expect("direct_events", { { id = "a" } })
end)

test("one whose events are made at the commit holds the switch", function(t)
  t:switch("longer.lua", { accept = true })
  close_window(t, "latest")
  local heard = t:rollback { accept = true } or ""
  assert(heard:find("would be lost or repeated", 1, true), heard)
end)

test("a row of a window that is not repeated repeats no timer or sorted record", function(t)
  close_window(t, "rows")
  t:expect("row_timers", { { id = "a" } })
  t:expect("row_sorted", { { id = "a" } })
  t:switch("longer.lua", { accept = true })
  send(t, "rows", "b", 31)
  send(t, "rows", "clock", 200)
  t:expect("row_timers", { { id = "b" } })
  t:expect("row_sorted", { { id = "b" } })
end)

test("nor does the retry of its result", function(t)
  close_window(t, "checked")
  t:expect("retried_timers", { { id = "a" } })
  t:expect("retried_sorted", { { id = "a" } })
  t:switch("longer.lua", { accept = true })
  send(t, "checked", "a", 2)
  send(t, "checked", "b", 31)
  send(t, "checked", "clock", 200)
  t:expect("retried_timers", { { id = "b" } })
  t:expect("retried_sorted", { { id = "b" } })
  t:parked { { key = "a" } }
  t:restart()
  t:retry { value = { id = "a", n = 1 } }
  send(t, "checked", "clock", 300)
  t:expect("retried_timers", {})
  t:expect("retried_sorted", {})
end)

test("a window whose result the old version has parked is published when it closes", function(t)
  close_window(t, "fixed")
  t:parked { { key = "a" } }
  t:switch("longer.lua", { accept = true })
  t:expect("fixed_windows", {})
  send(t, "fixed", "clock", 200)
  t:expect("fixed_windows", { { id = "a" } })
end)

test("a reload does not drop the open windows in a table unasked", function(t)
  send(t, "fused", "a", 1)
  t:upgrade("removed.lua", { from_now = true, refused = "to drop its data" })
  t:upgrade("removed.lua", { from_now = true, drop = true })
end)

test("an added sort holds the switch if its records may set timers that have fired", function(t)
  send(t, "timed", "a", 1)
  local heard = t:switch("sorted.lua", { accept = true }) or ""
  assert(heard:find("those would fire again", 1, true), heard)
end)
