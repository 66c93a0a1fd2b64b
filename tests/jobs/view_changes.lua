-- SPDX-License-Identifier: Apache-2.0
--
-- Tests the changelog of a materialized view: net changes in key order, their keys and times, and
-- changes that write the inputs of other views.
job "view_changes" { version = 1 }

local t0 = 1767225600000

local teams = table "teams" [[ id integer primary key, name text ]]
local people = table "people" [[
  id integer primary key, name text, team integer, score real, fee decimal(6,2), active bool
]]
local copies = table "copies" [[ id integer primary key, team text ]]

from "teams" :match "type" {
  Put = teams:put { id = "id", name = "name" },
  Delete = teams:delete "id",
}
from "people" { time = "at" } :match "type" {
  Put = people:put { id = "id", name = "name", team = "team", score = "score", fee = "fee",
                     active = "active" },
  Delete = people:delete "id",
}

local roster = view "roster" [[
  select p.id, p.name, t.name as team from people p left join teams t on t.id = p.team
]] { materialized = true, key = "id" }
roster:changes():to "roster"
roster:changes():select { was = "$old.team", at = "$time" } :to "moves"
roster:changes():into(copies)

view "sizes" [[ select team, count(*) as n from copies where team is not null group by team ]]
  { materialized = true, key = "team" } :changes():to "sizes"

-- The key is not the first column, and a real precedes it.
local scores = view "scores" [[ select score, id, fee, active from people where score is not null ]]
  { materialized = true, key = "id" }
scores:changes():select { id = "$old.id", score = "$old.score", fee = "$old.fee", "active" }
  :to "scores"
scores:changes():by "id" :aggregate { fees = sum "fee" } :into "fees"

local allowed = table "allowed" [[ name text primary key ]]
from "allowed" :into(allowed)
view "names" [[ select id, name from teams ]] { materialized = true, key = "id" }
  :changes():select { "name", was = "$old.name" }
  :map(function(v, ctx)
    if v.name == "bad" and not ctx.db.allowed:get "bad" then error "not allowed" end
    return v
  end)
  :to "names"

view "total" [[ select count(*) as n from teams ]] { materialized = true } :changes():to "total"

view "by_name" [[ select name, count(*) as n from people where team = 9 group by name ]]
  { materialized = true, key = "name" } :changes():to "by_name"
view "pairs" [[ select team, name, count(*) as n from people where team = 8 group by team, name ]]
  { materialized = true, key = { "team", "name" } } :changes()
  :map(function(v) if v and v.n == 2 then error "two" end return v end) :to "pairs"

local function person(t, id, name, team, at)
  t:send("people", { type = "Put", id = id, name = name, team = team, at = at or t0 })
end

test("a commit emits one net change per key, in key order", function(t)
  t:batch(function()
    person(t, 10, "ann", 1)
    person(t, 9, "bob", 1)
    person(t, -1, "cy", 2)
    person(t, 10, "anna", 1)
    person(t, 3, "gone", 1)
    t:send("people", { type = "Delete", id = 3, at = t0 })
  end)
  t:expect("roster", { { ["$key"] = "-1", name = "cy" }, { ["$key"] = "9", name = "bob" },
                       { ["$key"] = "10", name = "anna" } })
  t:batch(function()
    person(t, 9, "robert", 1)
    person(t, 9, "bob", 1)
  end)
  t:expect("roster", {})
  t:send("people", { type = "Delete", id = 9, at = t0 })
  t:expect("roster", { { ["$key"] = "9", ["$value"] = null } })
end)

test("a change has the old row and the latest event time of its commit", function(t)
  t:send("teams", { type = "Put", id = 1, name = "red" }, { time = t0 })
  person(t, 1, "ann", 1)
  t:batch(function()
    person(t, 1, "ann", 2, t0 + 7000)
    person(t, 2, "bob", 1, t0 + 5000)
  end)
  t:expect("moves", { { was = null, at = t0 }, { was = "red", at = t0 + 7000 },
                      { was = null, at = t0 + 7000 } })
end)

test("changes that write a table reach its views in the same commit", function(t)
  t:batch(function()
    t:send("teams", { type = "Put", id = 1, name = "red" }, { time = t0 })
    person(t, 1, "ann", 1)
    person(t, 2, "bob", 1)
  end)
  t:expect("sizes", { { team = "red", n = 2 } })
  t:send("teams", { type = "Put", id = 1, name = "blue" }, { time = t0 })
  t:expect("sizes", { { team = "blue", n = 2 }, { ["$key"] = "red", ["$value"] = null } })
  t:rows("select * from sizes", { { team = "blue", n = 2 } })
end)

test("old rows keep their types and all digits of their integers", function(t)
  local id = 9007199254740993
  t:send("people", { type = "Put", id = id, score = 2, fee = "1.50", active = true, at = t0 })
  t:send("people", { type = "Put", id = id, score = 2, fee = "1.50", active = false, at = t0 })
  t:expect("scores", { { id = null, active = true },
                       { id = id, score = 2.0, fee = "1.50", active = false } })
  t:rows("select * from scores", { { id = id, score = 2.0, fee = "1.50", active = false } })
end)

test("the row of a view without a key is published under the view's name", function(t)
  t:send("teams", { type = "Put", id = 1, name = "red" }, { time = t0 })
  t:expect("total", { { ["$key"] = "total", n = 0 }, { ["$key"] = "total", n = 1 } })
end)

test("a NULL key is parked, but a composite key may have a NULL", function(t)
  person(t, 1, null, 8)
  t:expect("pairs", { { team = 8, name = null, n = 1 } })
  t:parked {}
  person(t, 2, null, 9)
  person(t, 3, "cy", 9)
  t:parked { { class = "key" } }
  t:expect("by_name", { { name = "cy", n = 1 } })
  t:rows("select * from by_name order by name", { { name = null, n = 1 }, { name = "cy", n = 1 } })
  person(t, 4, null, 8)
  t:parked { { class = "key" }, { class = "lua" } }
end)

test("a parked change blocks later ones of its key, and keeps its old row when retried", function(t)
  t:send("teams", { type = "Put", id = 1, name = "bad" }, { time = t0 })
  t:send("teams", { type = "Put", id = 1, name = "good" }, { time = t0 })
  t:send("teams", { type = "Delete", id = 1 }, { time = t0 })
  t:expect("names", {})
  t:send("allowed", { name = "bad" }, { time = t0 })
  t:restart()
  t:retry()
  t:parked {}
  t:expect("names", { { name = "bad" }, { name = "good", was = "bad" }, { was = "good" } })
end)

test("expressions know the types of a view's columns", function(t)
  t:send("people", { type = "Put", id = 1, score = 1, fee = "1.50", active = true, at = t0 })
  t:rows("select type from _leat_columns where \"table\" = 'fees' and name = 'fees'",
      { { type = "decimal(18,2)" } })
end)
