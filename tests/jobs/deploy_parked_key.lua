-- SPDX-License-Identifier: Apache-2.0
-- A deployment does not repeat the windows that have closed while a record was parked without a
-- lock on their key.
job "zones" { edition = 5 }

local function code(check, zone)
  return ([[job "zones" { edition = 5 }
    local function zoned(v) %s return with(v, { zone = %s }) end
    local visits = from "visits" :map(zoned) :by "zone"
    visits:window { size = "1m" }:aggregate { n = count() }:final():select { "n" }:to "minutes"
    visits:window { gap = "20s" }:aggregate { n = count() }:final():select { "n" }:to "sessions"
  ]]):format(check, zone)
end

from "visits" :to "copy"

local FAILS, UPPER = "assert(not v.bad)", "v.region:upper()"

-- The second of three visits fails. Each has its own record key, so it blocks no other.
local function visit(t, zone)
  for i = 1, 3 do
    t:send("visits", { region = "north", zone = zone, bad = i == 2 }, { key = "v" .. i })
  end
  t:advance "5m"
end

local function expect(t, results)
  t:advance "5m"
  t:expect("minutes", results)
  t:expect("sessions", results)
end

test("a key that the failed function computes", function(t)
  t:deploy(code(FAILS, UPPER))
  visit(t)
  expect(t, { { n = 2 } })
  t:deploy(code("", UPPER))
  expect(t, {})
  t:rows("select count(*) as n from _leat_late", { { n = 2 } })
end)

test("a key that the failed function replaces is a reason to ask", function(t)
  t:deploy(code(FAILS, UPPER))
  visit(t, "unknown")
  expect(t, { { n = 2 } })
  t:deploy(code("", UPPER), { asks = "depend on parked records" })
  t:skip { key = "v2" }
  t:deploy(code("", UPPER))
  expect(t, {})
end)

test("a window that waits is published once, even under a new key", function(t)
  t:deploy(code(FAILS, "v.zone"))
  visit(t, "north")
  expect(t, {})
  t:deploy(code("", UPPER))
  expect(t, { { n = 3 } })
end)

test("a record that only the earlier code blocks is not published again by a rollback", function(t)
  local text = [[job "zones" { edition = 5 }
    local visits = from "visits"
    visits:map(function(v) %s return with(v, { zone = "north" }) end):by "zone"
      :window { last = "1m" }:aggregate { n = count() }:select { "n" }:http "web"
    visits:select { "i" }:to "seen"
  ]]
  t:deploy(text:format "")
  t:send("visits", { i = 0 })
  t:advance "5m"
  t:deploy(text:format(FAILS))
  for i, seconds in ipairs { 300, 1, 40, 300, 20, 100 } do
    t:send("visits", { i = i, zone = "unknown", bad = i == 3 })
    t:advance(seconds .. "s")
  end
  t:expect("seen", { { i = 0 }, { i = 1 }, { i = 2 }, { i = 4 }, { i = 5 }, { i = 6 } })
  t:rollback { accept = true }
  t:advance "5m"
  t:expect("seen", { { i = 3 } })
end)
