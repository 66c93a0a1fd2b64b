-- SPDX-License-Identifier: Apache-2.0
-- The job of ../switch.lua, with the settings in which its versions differ. All its parts read one
-- topic, because a function can write any table, so that changes() waits for all their watermarks.
return function(o)
  local records = from "in" { time = "at", idle = false } :by "id"
  local function part(name) return records:where(("part == '%s'"):format(name)) end
  local function window(name)
    return part(name):window { size = "10s", grace = o.grace } :aggregate { n = count() } :final()
  end
  local function remind(stream, topic)
    stream:process {
      on = function(_, ctx) ctx:timer("remind", ctx.time + 1000) end,
      timer = function(_, ctx) return { id = ctx.key } end } :to(topic)
  end
  local function buffered(name)
    local rows = table(name, "id text primary key, n integer")
    part(name):window { last = "5s", grace = o.grace } :aggregate { n = count() }
      :select { "id", "n" } :into(rows)
    return rows
  end

  buffered "direct" :changes():where "$old == nil" :to "direct_events"
  buffered "latest" :changes { latest = true } :where "$old == nil" :to "latest_events"

  local closed = table("closed", "id text primary key, n integer")
  window "rows" :select { "id", "n" } :into(closed)
  local inserted = closed:changes():where "$old == nil" :by "id"
  remind(inserted, "row_timers")
  inserted:sort():to "row_sorted"

  local checked = window "checked" :where "n < 2 or n + id > 0"
  remind(checked, "retried_timers")
  checked:sort():to "retried_sorted"

  remind(o.is_sorted and part "timed" :sort():name "added" or part "timed", "timed_timers")

  window "fixed" :where(o.is_fixed and "true" or "n + id > 0"):to "fixed_windows"

  local stored = table "fused_counts"
    "id text, window_start time, n integer, primary key (id, window_start)"
  if o.is_removed then return end
  local counts = part "fused" :window { size = "10s" } :aggregate { n = count() }
  counts:into(stored)
  counts:final():to "fused_windows"
end
