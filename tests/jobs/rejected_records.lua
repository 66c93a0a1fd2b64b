-- Tests the rule schema-locks: a record that its source rejects keeps its place like any other.
job "rejected" { version = 1, edition = 5 }
local click = schema "click" { user = "text", at = "time", ms = "integer" }
local function visits(s, topic)
  s:window { gap = "30m" }:aggregate { n = count() }:final():to(topic)
end

local clicks = from "clicks" { time = "at", schema = click }
clicks:to "checked"
visits(clicks:where "ms > 0":by "user", "visits")
clicks:by "user":window { size = "1m" }:aggregate { n = count() }:final()
  :by "n":window { size = "1h" }:aggregate { minutes = count() }:final():to "hours"
visits(from "keyed" { time = "at" }, "keyed-visits")

local function at(time) return "2026-01-01T" .. time .. ":00Z" end
local function send(t, topic, time, ms, key)
  t:send(topic, { user = "ann", at = at(time), ms = ms }, { key = key, time = time .. ":00" })
end
local function garbage(t, topic, key, text)
  t:send(topic, text or "{", { key = key, raw = true, time = "10:25:00" })
end
local function edit(t) t:retry { value = { user = "ann", at = at "10:25", ms = 2 } } end

for class, text in pairs { schema = '{"ms":"2"}', decode = "{" } do
  test("a failure of class " .. class .. " keeps the order of its key", function(t)
    garbage(t, "clicks", "a", text)
    send(t, "clicks", "10:26", 3, "a")
    send(t, "clicks", "10:27", 0, "b")
    t:parked { { class = class }, { key = "a" } }
    edit(t)
    t:expect("checked", { { ms = 0 }, { ms = 2 }, { ms = 3 } })
  end)
end

for name, key in pairs { ["the same key"] = "k", ["another key"] = "other", ["no key"] = false } do
  test("a rejected record with " .. name .. " locks the group that its field names", function(t)
    send(t, "clicks", "10:00", 1, key and "k" or nil)
    send(t, "clicks", "10:25", "2", key or nil)
    send(t, "clicks", "10:50", 4, key and "k" or nil)
    t:advance "2h"
    t:expect("visits", {})
    edit(t)
    t:expect("visits", { { user = "ann", n = 3 } })
  end)
end

test("a filter on the missing field does not hide the group", function(t)
  send(t, "clicks", "10:00", 1, "k")
  send(t, "clicks", "10:25", nil, "k")
  t:advance "2h"
  edit(t)
  t:expect("visits", { { user = "ann", n = 2 } })
end)

test("an undecodable record locks the group of its own key", function(t)
  send(t, "keyed", "10:00", 1, "ann")
  garbage(t, "keyed", "ann")
  t:advance "2h"
  edit(t)
  t:expect("keyed-visits", { { n = 2 } })
end)

test("a record without any usable key delays nothing", function(t)
  send(t, "clicks", "10:00", 1)
  garbage(t, "clicks")
  garbage(t, "clicks", "unrelated")
  garbage(t, "clicks", nil, '{"ms":1}')
  send(t, "clicks", "10:26", 1)
  t:advance "2h"
  t:expect("visits", { { user = "ann", n = 2 } })
  t:expect("hours", { { minutes = 2 } })
  t:parked { { class = "decode" }, { class = "decode" }, { class = "schema" } }
end)
