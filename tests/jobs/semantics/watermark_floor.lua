-- Tests that an upgrade in place leaves the watermark of each window where it was.
job "watermark-floor" { version = 1, edition = 4 }

local function source(topic, disorder)
  return from(topic, { time = "at", idle = false, disorder = disorder })
end
local function counted(stream, name, grace)
  return stream :by "'x'" :window { size = "10s", grace = grace } :name(name)
    :aggregate { n = count() } :name(name .. "_count") :final()
end

local rows = table "rows" [[ id integer primary key, at time ]]
local brief = table "brief" [[ id integer primary key, at time ]] { ttl = "15s after at" }
source "rows" :into(rows)
source "brief" :into(brief)
counted(rows:changes(), "rows") :select { "n" } :to "rows.out"
counted(brief:changes(), "brief") :select { "n" } :to "brief.out"
counted(source "merged", "merged") :select { "n" } :to "merged.out"
counted(source("plain"), "plain") :select { "n" } :to "plain.out"
counted(counted(source "chained", "first", "20s"), "second") :select { "n" } :to "chained.out"

local T0 = 1767225600000
local TOPICS = { "rows", "brief", "merged", "plain", "chained" }

local function send(t, id, seconds, topics)
  for _, topic in ipairs(topics or TOPICS) do
    t:send(topic, { id = id, at = T0 + seconds * 1000 })
  end
end

local function upgrade(t, name)
  t:upgrade("changed/" .. name .. ".lua", { from_now = true, drop = true })
end

local function stays_closed(topic, ...)
  local versions = { ... }
  test(topic .. ": a closed window stays closed after " .. versions[#versions], function(t)
    send(t, 1, 1)
    send(t, 2, 12)
    t:expect(topic .. ".out", { { n = 1 } })
    for _, name in ipairs(versions) do
      upgrade(t, name)
    end
    send(t, 3, 2, { topic })
    t:restart()
    send(t, 4, 3, { topic })
    t:send("new", { table = "rows", id = 5, at = T0 + 13000 })
    t:expect(topic .. ".out", {})
  end)
end

stays_closed("rows", "floor_function")
stays_closed("rows", "floor_sources")
stays_closed("brief", "floor_sources")
stays_closed("merged", "floor_sources")
stays_closed("plain", "floor_sources")
stays_closed("brief", "floor_sources", "floor_function")

test("an open window closes when the new source has passed it", function(t)
  send(t, 1, 12)
  upgrade(t, "floor_sources")
  send(t, 2, 25)
  send(t, 3, 11, { "new" })
  t:expect("merged.out", {})
  send(t, 4, 21, { "new" })
  t:expect("merged.out", { { n = 2 } })
end)

test("a watermark that a grace holds back does not jump ahead", function(t)
  send(t, 1, 1)
  send(t, 2, 25)
  upgrade(t, "floor_sources")
  send(t, 3, 60, { "chained", "new" })
  t:expect("chained.out", { { n = 1 }, { n = 1 } })
end)

test("nor does one that waits for the expiry of rows", function(t)
  send(t, 1, 1)
  send(t, 2, 100, { "brief" })
  t:expect("brief.out", {})
  upgrade(t, "floor_sources")
  send(t, 3, 40, { "rows", "merged", "chained", "new" })
  send(t, 3, 3640, { "plain" })
  t:expect("brief.out", { { n = 1 }, { n = 1 } }) -- the insert, and its expiry
end)
