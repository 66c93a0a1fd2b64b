-- Windows and timers: keeps hourly statistics, waters a bed that has been dry for twenty minutes, and
-- reports a probe that is silent for an hour. Both use event time, so a replay gives the same results.
job "greenhouse" { edition = 5 }

local beds = from "greenhouse.moisture" { time = "at", disorder = "5s" } :by "bed"

beds :window { size = "1h" } :aggregate { readings = count(), driest = min "moisture" } :into "hourly"

beds
  :process {
    ordered = true,                                     -- readings wait for the watermark, and are sorted
    state = { waterings = 0 },                          -- initial state of each bed; stored in SQLite
    ttl   = "30d",

    on = function(v, ctx)
      local bed = ctx.state
      ctx:timer("silent", ctx.time + dur "1h")          -- setting an existing timer reschedules it
      if v.moisture < 20 then
        if not bed.dry_since then
          bed.dry_since = ctx.time
          ctx:timer("dry", ctx.time + dur "20m")
        end
      elseif v.moisture > 30 then
        bed.dry_since = nil
        ctx:cancel "dry"
      end
    end,

    timer = function(name, ctx)
      local bed = ctx.state
      if name == "silent" then return { probe = "silent", bed = ctx.key } end
      bed.waterings = bed.waterings + 1
      ctx:timer("dry", ctx.time + dur "20m")            -- repeat while the bed stays dry
      return { water = "on", bed = ctx.key, since = bed.dry_since, waterings = bed.waterings }
    end,
  }
  :to("greenhouse.orders", { key = "bed" })

every "1d" :select { day = "iso(trunc($time, '1d'))" } :to "greenhouse.days"

local function read(t, hm, moisture)
  t:send("greenhouse.moisture", { bed = "tomatoes", moisture = moisture, at = "2026-01-01T" .. hm .. ":00Z" },
    { time = hm .. ":00" })
end

test("twenty dry minutes turn the water on, again while it stays dry, and not once it is wet", function(t)
  read(t, "08:00", 18) read(t, "08:10", 25)             -- between the limits nothing changes
  t:expect("greenhouse.orders", {})
  read(t, "08:21", 15)
  t:expect("greenhouse.orders", { { water = "on", bed = "tomatoes", waterings = 1 } })
  read(t, "08:41", 15)
  t:expect("greenhouse.orders", { { water = "on", waterings = 2 } })
  read(t, "08:45", 60)
  read(t, "09:30", 55)
  t:expect("greenhouse.orders", {})
  t:rows("select readings, driest from hourly order by window_start",
    { { readings = 5, driest = 15 }, { readings = 1, driest = 55 } })
end)

test("a probe that is silent for an hour is told once, over a restart", function(t)
  read(t, "08:00", 50)
  t:restart()
  t:advance "3h"
  t:expect("greenhouse.orders", { { probe = "silent", bed = "tomatoes" } })
end)
