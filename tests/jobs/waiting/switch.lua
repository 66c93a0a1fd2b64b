-- SPDX-License-Identifier: Apache-2.0
-- Windows and the records in buffers are emitted once, although a new version emits them later and
-- a rollback emits them earlier.
job "waiting" { version = 1, edition = 4 }
require "waiting_job" {}

local LONGER = "longer.lua"

local function send(t, topic, id, second) t:send(topic, { id = id, at = second * 1000 }) end

local function switch(t, file, objection)
  local heard = t:switch(file, { accept = true }) or ""
  assert(heard:find(objection, 1, true), heard)
end

local function expect_windows(t, rows)
  for _, topic in ipairs { "windows", "totals", "sorted", "sessions", "sliding" } do
    t:expect(topic, rows)
  end
end

test("a longer grace repeats no window, nor what it has led to", function(t)
  send(t, "in", "a", 1)
  send(t, "in", "clock", 30)
  expect_windows(t, { { id = "a" } })
  switch(t, LONGER, "2 pending windows that version 1 has already acted on")
  t:restart()
  send(t, "in", "b", 31)
  send(t, "in", "clock", 200)
  expect_windows(t, { { id = "b" } })
  t:rows("select id from counts order by id", { { id = "a" }, { id = "b" } })
end)

test("a new record in a window that is not repeated is counted as late", function(t)
  send(t, "in", "a", 1)
  send(t, "orders", "a", 1)
  for _, topic in ipairs { "in", "orders", "payments" } do send(t, topic, "clock", 30) end
  t:switch(LONGER, { accept = true })
  send(t, "in", "b", 2)
  send(t, "orders", "b", 2)
  send(t, "in", "c", 31)
  t:rows("select count(distinct op) as ops, count(*) as n from _leat_late", { { ops = 3, n = 3 } })
end)

test("the result of such a window publishes nothing after a retry", function(t)
  send(t, "in", "a", 1)
  send(t, "in", "clock", 30)
  t:expect("single", { { id = "a" } })
  t:switch(LONGER, { accept = true })
  send(t, "in", "a", 2)
  send(t, "in", "clock", 200)
  t:parked { { key = "a" } }
  t:retry { value = { id = "a", n = 1 } }
  t:parked {}
  t:expect("single", {})
end)

test("a shorter grace publishes the windows that only it has closed", function(t)
  send(t, "in", "a", 1)
  send(t, "in", "clock", 30)
  expect_windows(t, { { id = "a" } })
  t:switch(LONGER, { accept = true })
  send(t, "in", "b", 31)
  send(t, "in", "clock", 60)
  expect_windows(t, {})
  t:rollback { accept = true }
  expect_windows(t, { { id = "b" } })
  send(t, "in", "clock", 200)
  expect_windows(t, {})
end)

test("the open windows of another size hold the switch", function(t)
  send(t, "in", "a", 1)
  switch(t, "resized.lua", "1 window of version 1 would be lost")
end)

test("an unmatched record is emitted once", function(t)
  local function clock(second)
    send(t, "orders", "clock", second)
    send(t, "payments", "clock", second)
  end
  send(t, "orders", "a", 1)
  clock(20)
  t:expect("joined", { { id = "a" } })
  switch(t, LONGER, "1 pending unmatched record that")
  send(t, "orders", "b", 50)
  clock(70)
  t:expect("joined", {})
  t:rollback { accept = true }
  t:expect("joined", { { id = "b" } })
  clock(200)
  t:expect("joined", {})
end)

local function pair_only_in_longer(t)
  t:switch(LONGER, { accept = true })
  send(t, "orders", "a", 1)
  send(t, "payments", "a", 30)
  t:expect("joined", { { id = "a" } })
  local heard = t:rollback { accept = true } or ""
  assert(heard:find("1 pending unmatched record that", 1, true), heard)
  assert(heard:find("and their pairs with new partners", 1, true), heard)
  t:restart()
end

local function expire_orders(t)
  send(t, "orders", "clock", 200)
  send(t, "payments", "clock", 200)
  t:rows("select name from _leat_numbers where name glob 'muted-item:*'", {})
end

test("a record that another version has paired is not published as unmatched", function(t)
  pair_only_in_longer(t)
  expire_orders(t)
  t:expect("joined", {})
end)

test("such a record makes a pair with a new partner", function(t)
  pair_only_in_longer(t)
  send(t, "payments", "a", 2)
  t:expect("joined", { { id = "a", paid = { id = "a", at = 2000 } } })
  expire_orders(t)
  t:expect("joined", {})
end)

test("a record that waits for a table is emitted once", function(t)
  send(t, "sales", "a", 1)
  send(t, "sales", "clock", 20)
  t:expect("priced", { { id = "a" } })
  switch(t, LONGER, "pending buffered record")
  send(t, "sales", "b", 50)
  send(t, "sales", "clock", 70)
  t:expect("priced", {})
  t:rollback { accept = true }
  t:expect("priced", { { id = "b" } })
  send(t, "sales", "clock", 200)
  t:expect("priced", {})
end)

test("an added sort does not repeat the records that it holds", function(t)
  send(t, "events", "a", 5)
  t:expect("twice", { { id = "a" }, { id = "a" } })
  t:switch(LONGER, { accept = true })
  send(t, "events", "b", 2)
  send(t, "events", "clock", 100)
  t:expect("twice", { { id = "b" }, { id = "b" } })
  t:expect("twice_sorted", { { id = "b" }, { id = "b" }, { id = "a" }, { id = "a" } })
end)

test("a sort that returns repeats no timer that a record in it will set again", function(t)
  send(t, "events", "b", 0)
  t:switch(LONGER, { accept = true })
  t:rollback { accept = true }
  send(t, "events", "a", 1)
  send(t, "events", "clock", 20)
  t:expect("quiet", { { id = "b" }, { id = "a" } })
  send(t, "events", "a", 21)
  t:switch(LONGER, { accept = true })
  send(t, "events", "clock", 100)
  t:expect("quiet", { { id = "clock" }, { id = "a" } })
end)

test("a timer that another filter has set again is not taken for one that is owed", function(t)
  send(t, "pings", "a", 1)
  t:switch(LONGER, { accept = true })
  t:rollback { accept = true }
  send(t, "pings", "clock", 10)
  send(t, "pings", "a", 20)
  t:expect("silent", { { id = "a" } })
  t:switch(LONGER, { accept = true })
  t:expect("silent", {})
end)

test("a reload neither moves nor drops the records of a sort unasked", function(t)
  send(t, "events", "a", 5)
  t:upgrade("moved.lua", { from_now = true, drop = true, refused = "is now at another place" })
  t:upgrade("unsorted.lua", { from_now = true, refused = "to drop its data" })
end)
