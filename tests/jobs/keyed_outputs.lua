-- SPDX-License-Identifier: Apache-2.0
-- After a switch, a rollback or a change in place, each keyed output equals its rows.
job "club" { version = 1, edition = 4 }

local members = table "members" [[ id text primary key, mail text, points integer ]]
local visits = from "visits"
from "members" { changelog = true } :into(members)

visits :by "user" :aggregate { n = count() } :changes { latest = true } :to "counts"
members:changes() :to("plain", { headers = { kind = "'member'" } })
members:changes() :to("routed.*", { route = "mail" })
members:changes() :http("crm", { method = "PUT", path = "/members/:id" })
members:changes() :where "$old.points ~= points" :to "events"
members:changelog() :where "points > 10" :to "good"
members:changelog() :to("by_mail", { key = "mail" })
view "gold" [[ select id from members where points > 10 ]] { materialized = true, key = "id" }
  :changes() :to "gold"
members:changes() :join(members, { on = "id", as = "same" }) :to "joined" -- leat: allow law 4
from "prices" { changelog = true } :select { "id", "price" } :to "mirror"

local function file(name) return "upgrade/keyed_" .. name .. ".lua" end
local function gone(key) return { ["$key"] = key, ["$value"] = null } end

-- Sends three members, of which two have the same address, and reads all outputs to their end.
local function given(t)
  t:send("members", { id = "a", mail = "x", points = 5 }, { key = "a" })
  t:send("members", { id = "b", mail = "y", points = 15 }, { key = "b" })
  t:send("members", { id = "c", mail = "x", points = 25 }, { key = "c" })
  t:send("visits", { user = "ann", robot = false })
  t:send("visits", { user = "ann", robot = true })
  t:send("visits", { user = "bot", robot = true })
  t:send("prices", { id = "p", price = 1 }, { key = "p" })
  for _, topic in ipairs { "counts", "plain", "events", "by_mail" } do
    t:expect(topic, { {}, {}, {} })
  end
  for _, topic in ipairs { "good", "gold", "routed.x" } do t:expect(topic, { {}, {} }) end
  for _, topic in ipairs { "mirror", "routed.y" } do t:expect(topic, { {} }) end
  t:requests("crm", { {}, {}, {} })
end

local function expect_nothing(t)
  for _, topic in ipairs { "counts", "plain", "events", "by_mail", "good", "gold", "routed.x",
                           "mirror" } do
    t:expect(topic, {})
  end
  t:requests("crm", {})
end

test("an unchanged version is not held, and publishes nothing", function(t)
  given(t)
  t:switch(file "same")
  expect_nothing(t)
end)

test("a switch and a rollback publish the difference of the rows", function(t)
  given(t)
  t:switch(file "rows", { accept = true })
  t:expect("counts", { gone "bot", { user = "ann", n = 1 } })
  t:expect("plain", { gone "b", { id = "a", points = 6 }, { id = "c", points = 26 } })
  t:expect("routed.x", { { points = 6 }, { points = 26 } })
  t:expect("routed.y", { gone "b" })
  t:expect("joined", { {}, {}, {}, gone "b",
                       { same = { points = 6 } }, { same = { points = 26 } } })
  t:expect("good", { gone "b", { points = 26 } })
  t:expect("by_mail", { gone "y", { id = "c", points = 26 } })
  t:expect("gold", { gone "b" })
  t:requests("crm", { { path = "/members/b", method = "PUT", body = null },
                      { path = "/members/a", body = { points = 6 } }, { path = "/members/c" } })
  expect_nothing(t)

  t:rollback { accept = true }
  t:expect("counts", { { user = "ann", n = 2 }, { user = "bot", n = 1 } })
  t:expect("by_mail", { { id = "c", points = 25 }, { id = "b" } })
  t:expect("gold", { { id = "b" } })
  t:requests("crm", { { body = { points = 5 } }, { body = { points = 15 } },
                      { body = { points = 25 } } })
  t:expect("events", {})
end)

test("a change in place publishes the difference of its paths", function(t)
  given(t)
  t:upgrade(file "paths")
  t:expect("counts", { { user = "ann", n = 20 }, { user = "bot", n = 10 } })
  t:expect("plain", { gone "a", gone "b", gone "c", { ["$key"] = "x" }, { ["$key"] = "y" } })
  t:expect("routed.x", { gone "a", gone "c" })
  t:expect("routed.a", { { id = "a" } })
  t:expect("gold", { gone "b", { id = "c" } })
  t:requests("crm", { { path = "/members/a" }, { path = "/members/b" }, { path = "/members/c" },
                      { path = "/people/a" }, { path = "/people/b" }, { path = "/people/c" } })
  expect_nothing(t)
end)

test("a change is refused or held if its output cannot be corrected", function(t)
  given(t)
  t:upgrade(file "source", { refused = "topic mirror .* does not store the rows" })
  t:switch(file "source_2", { held = "topic mirror .* does not store the rows" })
  t:upgrade(file "source", { from_now = true })
  expect_nothing(t)
end)

test("an output that retracts is corrected by a new version", function(t)
  given(t)
  t:upgrade(file "filter", { refused = "topic good .* only a new version" })
  t:switch(file "filter_2", { accept = true })
  t:expect("good", { gone "b" })
  t:expect("by_mail", { gone "x", gone "y",
                        { ["$key"] = "5" }, { ["$key"] = "15" }, { ["$key"] = "25" } })
end)

test("code that fails on the rows does not delete their keys", function(t)
  given(t)
  t:upgrade(file "failing", { refused = "the new code fails on 3 stored rows" })
  t:upgrade(file "failing", { from_now = true })
  expect_nothing(t)
end)
