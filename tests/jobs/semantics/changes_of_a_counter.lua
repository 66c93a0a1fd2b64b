-- SPDX-License-Identifier: Apache-2.0
-- A parked add keeps its place among those of other keys if changes() shows the totals between.
job "changes-of-a-counter" { version = 1, edition = 4 }

local T0 = 1767225600000
local shown = table "shown" "team text primary key, total integer"
local silent = table "silent" "team text primary key, total integer"

local function count(topic, totals)
  from(topic) :map(function(v, ctx)
    if v.fails and ctx.now < T0 + 1000 then error "not yet" end
    return v
  end) :match "'any'" { any = { totals:add("team", { total = "n" }) } }
end
count("a", shown)
count("b", silent)
shown:changes() :where "total % 2 == 0 and ($old == nil or $old.total < total)" :to "even"

local function send(t, topic)
  t:send(topic, { team = "red", n = 2, fails = true }, { key = "ann" })
  t:send(topic, { team = "red", n = 1 }, { key = "bob" })
end

test("a filter on the changes sees the same totals after a retry", function(t)
  send(t, "a")
  t:advance "2s"
  t:retry()
  t:expect("even", { { total = 2 } })
end)

test("adds to other tables do not wait", function(t)
  send(t, "b")
  t:rows("select total from silent", { { total = 1 } })
  t:advance "2s"
  t:retry()
  t:rows("select total from silent", { { total = 3 } })
end)
