-- SPDX-License-Identifier: Apache-2.0
-- After a waiting temporal join, a retry has the effect that it would have without the join.
job "temporal-retry-state" { version = 1, edition = 4 }

local T0 = 1767225600000
local rates = table "rates" [[ k text primary key, v integer ]] { history = "90d" }
table "members" [[ k text primary key ]]
from "rates" :into(rates)

local function joined(topic, key)
  return from(topic) :by(key)
    :map(function(v, ctx) if v.id == 1 and ctx.now < T0 + 500 then ctx:retry() end return v end)
    :join(rates, { as = "j", on = "k", at = "$time", wait = "1m" })
end

joined("last", "k") :aggregate { id = last "id" } :into "newest"
joined("members", "k") :map(function(v, ctx)
  if v.id == 1 then ctx.db.members:put { k = ctx.key } else ctx.db.members:delete(ctx.key) end
end)
joined("count", "'all'") :process { state = { n = 0 }, on = function(_, ctx)
  ctx.state.n = ctx.state.n + 1
  return { n = ctx.state.n }
end } :to "counts"

local function play(t, topic)
  t:send("rates", { k = "a", v = 1 }, { time = T0 - 9000 })
  t:send(topic, { k = "a", id = 1 }, { key = "x", time = T0 - 1000 })
  t:send(topic, { k = "a", id = 2 }, { key = "y", time = T0 - 1000 })
  t:advance "1h"
  t:parked {}
end

test("of two records with one time, the later one is the last", function(t)
  play(t, "last")
  t:rows("select id from newest", { { id = 2 } })
end)

test("a deleted row does not return", function(t)
  play(t, "members")
  t:rows("select k from members", {})
end)

test("the state of a constant key continues from its newest value", function(t)
  play(t, "count")
  t:expect("counts", { { n = 1 }, { n = 2 } })
end)
