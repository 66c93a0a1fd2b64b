-- The gates' reports. Some are late, and some have details that are not JSON until the next report.
job "gates" { version = 1, edition = 4 }

local reports = from "reports" { time = "at", idle = false }

reports:by "gate" :window { size = "1s" } :aggregate { n = count() } :final()
  :select { "gate", "n" } :into(table "rates" [[ gate text primary key, n integer ]])
reports:select { "gate", "details" } :into(table "gates" [[ gate text primary key, details text ]])

view "counters" [[ select gate, json_extract(details, '$.n') as n from gates ]]
  { materialized = true, key = "gate" }

query "counters" { sql = "select gate, n from counters" }
