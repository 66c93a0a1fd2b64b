-- Publishes every record with a looked-up row, which every 500th record replaces.
job "enriched" { version = 1, commit = { records = 40 } }

local result = table "result" [[ v integer primary key, n integer ]]
local input = from "in" { time = "t", idle = false }

input :where "v % 500 == 1" :select { v = "0", n = "v" } :into(result)
input :join(result, { as = "r", on = "0" }) :select { "v", "r.n" } :to "narrow"

query "shown" { one = true, sql = "select coalesce(sum(n), 0) as n from result" }
