-- The next version of semantics/rebuild_more_disorder.lua, whose windows close at the same times.
job "rebuild-more-disorder" { version = 2, edition = 4 }

from "readings" { time = "at", idle = "30s", disorder = "1h" } :by "'x'" :window { size = "10s" }
  :aggregate { n = count() } :final() :select { "n" }
  :into(table "closed" [[ n integer primary key ]])
