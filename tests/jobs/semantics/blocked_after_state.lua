-- SPDX-License-Identifier: Apache-2.0
-- A blocked record holds the keys that it will reach once the records before it have changed the
-- state, although it would reach none of them now.
job "blocked-after-state" { version = 1, edition = 4 }

local T0 = 1767225600000

local function source(topic)
  return from(topic) :map(function(v, ctx)
    if v.fails and ctx.now < T0 + 10000 then error "not yet" end
    return v
  end)
end

source "counted" :aggregate { n = count() } :changes() :where "n > 1"
  :dedupe { within = "2s" } :to "counted.out"

source "numbered" :process { state = { n = 0 }, on = function(v, ctx)
  ctx.state.n = ctx.state.n + 1
  return with(v, { n = ctx.state.n })
end } :where "n > 1" :dedupe { by = "team", within = "1d" } :to "numbered.out"

source "delayed" :process { state = {}, on = function(v, ctx)
  local before = ctx.state.before
  ctx.state.before = copy(v)
  return before
end } :process {
  state = { n = 0 },
  on = function(_, ctx)
    ctx.state.n = ctx.state.n + 1
    ctx:timer("quiet", ctx.time + 2000)
  end,
  timer = function(_, ctx)
    local n = ctx.state.n
    ctx.state = nil
    return { n = n }
  end,
} :to "delayed.out"

local visits = table "visits" "who text primary key, n integer"
source "added" :match "'any'" { any = { visits:add("who", { n = "1" }) } }
visits:changes() :where "n > 1 and $old ~= nil" :dedupe { by = "'first'", within = "1d" }
  :to "added.out"

local cases = {
  added = { sent = { { "a", 0 }, { "a", 5 }, { "b", 10 }, { "b", 15 } }, want = { who = "a" } },
  counted = { sent = { { "a", 0 }, { "a", 500 }, { "a", 1000 }, { "b", 9000 } }, want = { n = 2 } },
  numbered = { sent = { { "a", 0 }, { "a", 5 }, { "b", 10 }, { "b", 15 } }, want = { who = "a" } },
  delayed = { sent = { { "a", 0 }, { "a", 500 }, { "a", 1000 }, { "b", 9000 } }, want = { n = 2 } },
}
for _, topic in ipairs { "added", "counted", "numbered", "delayed" } do
  for _, fails in ipairs { false, true } do
    test(topic .. (fails and ", after a retry" or ""), function(t)
      for i, x in ipairs(cases[topic].sent) do
        local record = { who = x[1], team = "red", fails = fails and i == 1 }
        t:send(topic, record, { key = x[1], time = T0 + x[2] })
      end
      t:advance "15s"
      if fails then t:retry() end
      t:advance "10m"
      t:expect(topic .. ".out", { cases[topic].want })
    end)
  end
end

local captains = table "captains" "team text primary key, who text"
source "unique" :dedupe { by = "id", within = "1d" } :where "is_captain" :select { "team", "who" }
  :into(captains)

test("a filter that does not depend on the state is no guess", function(t)
  t:send("unique", { id = 1, team = "red", who = "a", fails = true }, { key = "a" })
  t:send("unique", { id = 1, team = "red", who = "a" }, { key = "a" })
  t:send("unique", { id = 2, team = "red", who = "b", is_captain = true }, { key = "b" })
  t:rows("select who from captains", { { who = "b" } })
  t:advance "15s"
  t:retry()
end)

local sides = source "sides" :lag { before = "who" }
sides:where "home ~= nil" :select { team = "home", "who" }
  :merge(sides:where "away ~= nil" :select { team = "away", "who" })
  :map(function(v, ctx) ctx.db.captains:put { team = v.team:lower(), who = v.who or null } end)

test("a guess that fails in a function does not hide the record's own row", function(t)
  t:send("sides", { home = "blue", who = "a", fails = true }, { key = "a" })
  t:send("sides", { away = "red", who = "a" }, { key = "a" })
  t:send("sides", { away = "red", who = "b" }, { key = "b" })
  t:advance "15s"
  t:retry()
  t:rows("select who from captains where team = 'red'", { { who = "b" } })
  t:parked {}
end)

local series = table "series" "name text primary key, n integer"
local drawing = source "drawing"
drawing:map(function(_, ctx)
  local row = ctx.db.series:get("ticket")
  ctx.db.series:put { name = "ticket", n = (row and row.n or 0) + 1 }
end)
drawing:lag { before = "who" } :where "before ~= nil" :dedupe { by = "team", within = "1d" }
  :to "drawing.out"

test("a counter in another branch does not prevent a guess", function(t)
  for i, who in ipairs { "a", "a", "b", "b" } do
    t:send("drawing", { who = who, team = "red", fails = i == 1 }, { key = who })
  end
  t:advance "15s"
  t:retry()
  t:expect("drawing.out", { { who = "a" } })
end)

local tallies = table "tallies" "who text primary key, n integer"
local tallied = source "tallied"
tallied:map(function(_, ctx)
  local row = ctx.db.series:get("ticket")
  ctx.db.series:put { name = "ticket", n = (row and row.n or 0) + 1 }
end)
tallied:match "'any'" { any = { tallies:add("who", { n = "1" }) } }
tallies:changes() :where "$old ~= nil" :dedupe { by = "len(who)", within = "1d" } :to "tallied.out"

test("nor does it prevent one after changes()", function(t)
  for i, who in ipairs { "a", "a", "b", "b" } do
    t:send("tallied", { who = who, fails = i == 1 }, { key = who })
  end
  t:advance "15s"
  t:retry()
  t:expect("tallied.out", { { who = "a" } })
end)

source "tickets" :map(function(v, ctx)
  local row = ctx.db.series:get("ticket")
  local n = (row and row.n or 0) + 1
  ctx.db.series:put { name = "ticket", n = n }
  return with(v, { ticket = n })
end) :lag { before = "who" } :where "is_vip" :dedupe { by = "ticket", within = "1d" }
  :to "tickets.out"

test("a guess does not hold a drawn number", function(t)
  t:send("tickets", { who = "a", fails = true }, { key = "a" })
  t:send("tickets", { who = "a" }, { key = "a" })
  t:send("tickets", { who = "b", is_vip = true }, { key = "b" })
  t:expect("tickets.out", { { who = "b", ticket = 1 } })
  t:advance "15s"
  t:retry()
end)

source "reread" :map(function(v, ctx)
  ctx.db.captains:put { team = v.team, who = v.who or null }
  for i = 1, v.reads or 0 do ctx.db.captains:get(i < v.reads and "team " .. i or v.team) end
end)

test("a late read of a row does not replace the lock of its write", function(t)
  t:send("reread", { team = "red", who = "a", reads = 70, fails = true }, { key = "a" })
  t:send("reread", { team = "red", who = "b" }, { key = "b" })
  t:advance "15s"
  t:retry()
  t:rows("select who from captains where team = 'red'", { { who = "b" } })
  t:parked {}
end)

local paths = source "paths" :lag { before = "n" }
for _ = 1, 40 do paths = paths:where "n > 1" :merge(paths:where "n <= 1") end
paths:select { "n" } :to "paths.out"

test("the guesses do not take each of 2^40 paths", function(t)
  t:send("paths", { n = 1, fails = true }, { key = "a" })
  t:send("paths", { n = 2 }, { key = "a" })
  t:advance "15s"
  t:retry()
  t:expect("paths.out", { { n = 1 }, { n = 2 } })
end)

local wide = source "wide" :lag { before = "who" }
wide:map(function(v, ctx)
  for i = 1, v.reads or 0 do ctx.db.captains:get(i < v.reads and "team " .. i or v.away) end
end)
wide:where "home ~= nil" :select { team = "home", "who" }
  :merge(wide:where "away ~= nil" :select { team = "away", "who" })
  :map(function(v, ctx) ctx.db.captains:put { team = v.team:lower(), who = v.who or null } end)

test("a guess does not weaken the locks of a record with many rows", function(t)
  t:send("wide", { home = "blue", who = "a", fails = true }, { key = "a" })
  t:send("wide", { away = "red", who = "a", reads = 70 }, { key = "a" })
  t:send("wide", { away = "red", who = "b" }, { key = "b" })
  t:advance "15s"
  t:retry()
  t:rows("select who from captains where team = 'red'", { { who = "b" } })
  t:parked {}
end)
