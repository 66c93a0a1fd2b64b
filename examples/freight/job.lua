-- A stream-table join: checks each container's temperature against the limits of its cargo. Loads
-- and readings share a topic that is keyed by container, so their order is fixed.
job "freight" { edition = 5 }

local cargo = table "cargo" [[
  container text primary key,
  goods     text not null,
  coldest   real not null,
  warmest   real not null
]]

local events = from "containers.events" { time = "at", key = "container" }

events:match "type" {
  Loaded   = cargo:put { container = "container", goods = "goods", coldest = "coldest", warmest = "warmest" },
  Unloaded = cargo:delete "container",
}

events:where "type == 'Reading'"
  :join(cargo, { on = "container", as = "cargo", kind = "left" })
  :where  "cargo == nil or celsius < cargo.coldest or celsius > cargo.warmest"
  :select { "container", "celsius", goods = "cargo.goods",
            why = "cargo == nil and 'unknown cargo' or celsius > cargo.warmest and 'too warm' or 'too cold'" }
  :to("containers.alarms", { key = "container" })

local function send(t, type, container, e)
  e.type, e.container, e.at = type, container, "2026-05-01T06:00:00Z"
  t:send("containers.events", e, { key = container })
end

test("each reading is judged by the row as it is then", function(t)
  send(t, "Loaded", "c1", { goods = "bananas", coldest = 13.0, warmest = 15.0 })
  send(t, "Reading", "c1", { celsius = 14.0 })
  send(t, "Reading", "c1", { celsius = 16.5 })
  t:expect("containers.alarms", { { ["$key"] = "c1", goods = "bananas", why = "too warm" } })
  send(t, "Reading", "c9", { celsius = 4.0 })
  t:expect("containers.alarms", { { ["$key"] = "c9", why = "unknown cargo" } })
  send(t, "Loaded", "c1", { goods = "fish", coldest = -25.0, warmest = -18.0 })
  send(t, "Reading", "c1", { celsius = 14.0 })          -- same container, different goods
  t:expect("containers.alarms", { { goods = "fish", why = "too warm" } })
  send(t, "Unloaded", "c1", {})
  send(t, "Reading", "c1", { celsius = 14.0 })
  t:expect("containers.alarms", { { ["$key"] = "c1", why = "unknown cargo" } })
end)
