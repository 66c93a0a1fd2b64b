-- A next version of semantics/watermark_floor.lua, with a function that may write any table.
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
source "new" :map(function(v, ctx) return ctx.db[v.table]:get(v.id) end) :to "other"
