-- A record is late at each operator that it could have changed, and only there.
job "late" { version = 1, edition = 5 }

local T0 = 1767225600000 - dur "1d"
local function source(topic) return from(topic, { idle = false }) end
local function number(v, ctx)
  ctx.state.n = ctx.state.n + 1
  return { n = ctx.state.n }
end
local function timeout(name, set, ordered)
  source(name):process { ordered = ordered, on = set,
    timer = function(_, ctx) return { unpaid = ctx.key } end } :name(name) :to(name .. ".out")
end
local function set_timer(v, ctx)
  if v.cancels then ctx:cancel "t" else ctx:timer("t", ctx.time + dur "10m") end
end

source "dedupe" :dedupe { within = "1h" } :name "dedupe" :to "dedupe.out"
source "state" :process { ttl = "10m", state = { n = 0 }, on = number }
  :name "state" :to "state.out"
source "lag" :lag({ before = "m" }, { ttl = "10m" }) :name "lag" :to "lag.out"
source "group" :aggregate({ n = count() }, { ttl = "10m" }) :name "group" :into "groups"
timeout("timer", set_timer)
timeout("ordered", set_timer, true)
timeout("deadline", function(v, ctx) ctx:deadline("t", ctx.time + dur "10m") end)
local visits = source "session" :window { gap = "10m" } :name "session"
visits:aggregate { n = count() } :into "visits"
visits:late() :to "session.late"
local sides = source "join"
sides:where "not right"
  :join(sides:where "right", { as = "r", within = { "-10m", "10m" } }) :name "join" :to "join.out"

-- Sends records with a key and a time in minutes, such as "a5". A capital marks them with `flag`.
local function send(t, topic, records, flag)
  for key, m in records:gmatch "(%a)(%d+)" do
    t:send(topic, { m = tonumber(m), [flag or "marked"] = key ~= key:lower() },
           { key = key:lower(), time = T0 + tonumber(m) * 60000 })
  end
end

local function total(t, n)
  t:rows("select count(*) as n from _leat_late", { { n = n } })
end

test("a duplicate of a forgotten id is late, and passes", function(t)
  send(t, "dedupe", "a0 b200 a0 c199 b199")
  t:late("dedupe", { { m = 0 } })
  t:expect("dedupe.out", { { m = 0 }, { m = 200 }, { m = 0 }, { m = 199 } })
end)

test("nothing is late before anything is forgotten", function(t)
  send(t, "dedupe", "a200 b0")
  for _, topic in ipairs { "state", "lag", "group", "timer", "session" } do
    send(t, topic, "a20 b29 c25 a21")
  end
  send(t, "join", "a20 B29 c25 A21", "right")
  total(t, 0)
end)

for _, name in ipairs { "state", "lag", "group" } do
  test(name .. ": a record of an expired key is late, also after a restart", function(t)
    send(t, name, "a0 b12")
    t:restart()
    send(t, name, "a5")
    t:late(name, { { m = 5 } })
  end)

  test(name .. ": so is one of a key that has begun again", function(t)
    send(t, name, "a0 a12 a5")
    t:late(name, { { m = 5 } })
  end)

  test(name .. ": a key that has never expired has no late records", function(t)
    send(t, name, "a0 a8 a16 a24 a20")
    total(t, 0)
  end)
end

test("a record is late up to the last timer that has fired", function(t)
  send(t, "timer", "a0 b15 A9 C10", "cancels")
  t:late("timer", { { m = 9 } })
  t:expect("timer.out", { { unpaid = "a" } })
end)

test("a sorted record is counted once", function(t)
  send(t, "ordered", "a0 b15 A9", "cancels")
  total(t, 1)
end)

test("after a deadline, only a record that is out of order is late", function(t)
  send(t, "deadline", "a0")
  t:expect("deadline.out", { { unpaid = "a" } })
  send(t, "deadline", "a6 a5")
  t:late("deadline", { { m = 5 } })
end)

test("a record that may overlap a closed session is late, but not sent to late()", function(t)
  send(t, "session", "a0 b8 b12 a9 b9 c10")
  t:late("session", { { m = 9 } })
  t:expect("session.late", {})
  t:rows("select count(*) as n from visits", { { n = 4 } })
end)

test("a record whose partner has expired is late, and still waits", function(t)
  send(t, "join", "a0 b12 A9 a13", "right")
  t:late("join", { { m = 9 } })
  t:expect("join.out", { { m = 13, r = { m = 9 } } })
end)
