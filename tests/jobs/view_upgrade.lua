-- SPDX-License-Identifier: Apache-2.0
--
-- Tests adding, changing and removing materialized views in place.
job "stock" { version = 1 }

local items = table "items" [[ id text primary key, shop text, qty integer, price decimal(10,2) ]]
from "items" :into(items)

view "stocked" [[ select id, qty, price from items where qty > 0 ]]
  { materialized = true, key = "id" }
  :changes():to "stocked"

local function fill(t)
  t:send("items", { id = "a", shop = "north", qty = 1, price = "1.50" })
  t:send("items", { id = "b", shop = "north", qty = 2, price = "2.50" })
  t:send("items", { id = "c", shop = "south", qty = 0, price = "3.50" })
  t:expect("stocked", { { id = "a" }, { id = "b" } })
end

local function tombstone(key) return { ["$key"] = key, ["$value"] = null } end

test("an unchanged view emits nothing", function(t)
  fill(t)
  t:upgrade "view_upgrade.lua"
  t:expect("stocked", {})
end)

test("a removed view leaves nothing, and a new one emits its rows", function(t)
  fill(t)
  t:upgrade "upgrade/view_none.lua"
  t:rows("select name from _leat_parts where name <> 'items'", {})
  t:send("items", { id = "a", qty = 0 })
  t:upgrade "view_upgrade.lua"
  t:expect("stocked", { { ["$key"] = "b", qty = 2 } })
end)

test("a new topic gets the rows of an existing view, once", function(t)
  fill(t)
  t:upgrade "upgrade/view_unread.lua"
  t:send("items", { id = "a", qty = 5 })
  t:upgrade "view_upgrade.lua"
  t:expect("stocked", { { ["$key"] = "a", qty = 5 }, { ["$key"] = "b", qty = 2 } })
  t:upgrade "view_upgrade.lua"
  t:expect("stocked", {})
end)

test("a new topic of a changed view gets the unchanged rows too", function(t)
  fill(t)
  t:upgrade "upgrade/view_second_topic.lua"
  t:expect("copy", { tombstone "a", { ["$key"] = "b", qty = 2 } })
  t:expect("stocked", { tombstone "a", { ["$key"] = "b", qty = 2 } })
end)

test("a changed view emits the difference", function(t)
  fill(t)
  t:upgrade "upgrade/view_filter.lua"
  t:expect("stocked", { tombstone "b", { ["$key"] = "c", qty = 0 } })
  t:send("items", { id = "b", qty = 3 })
  t:expect("stocked", { { ["$key"] = "b", qty = 3 } })
end)

test("with another key, the old keys get tombstones", function(t)
  fill(t)
  t:upgrade "upgrade/view_key.lua"
  t:expect("stocked",
    { tombstone "a", tombstone "b", { ["$key"] = "north", qty = 3 }, { ["$key"] = "south" } })
end)

test("a change to a plain view reaches the views that read it", function(t)
  fill(t)
  t:upgrade "upgrade/view_chain.lua"
  t:expect("total", { { shops = 1, most = 3 } })
  t:upgrade "upgrade/view_chain_changed.lua"
  t:expect("total", { { shops = 1, most = 2 } })
  t:send("items", { id = "c", qty = 7 })
  t:expect("total", { { shops = 2, most = 7 } })
end)

test("a view that feeds state does not change in place", function(t)
  fill(t)
  t:upgrade("upgrade/view_state.lua", { from_now = true })
  t:upgrade("upgrade/view_state_changed.lua",
    { refused = "view stocked in place %(its definition has changed%): it feeds" })
  t:upgrade("upgrade/view_state_changed.lua", { from_now = true })
  t:rows("select n from updates", { { n = 1 } })
end)

test("a view that a function reads through an alias does not change in place", function(t)
  fill(t)
  t:upgrade("upgrade/view_alias.lua", { from_now = true })
  t:upgrade("upgrade/view_alias_changed.lua",
    { refused = "view stocked in place %(its definition has changed%): it feeds" })
end)

test("a table and a view can take each other's name", function(t)
  fill(t)
  t:upgrade("upgrade/view_as_table.lua", { from_now = true })
  t:rows("select id from stocked", {})
  t:upgrade("view_upgrade.lua", { refused = "table stocked was removed" })
  t:upgrade("view_upgrade.lua", { drop = true })
  t:expect("stocked", { { id = "a" }, { id = "b" } })
end)
