-- Publishes each record with a looked-up row, which every 500th record replaces. The first two
-- steps publish nothing, so that some steps are sealed even if the relay never catches up.
job "enriched" { version = 1, commit = { records = 40 } }

local result = table "result" [[ v integer primary key, n integer ]]
local input = from "in" { time = "t", idle = false }

input :where "v % 500 == 1" :select { v = "0", n = "v" } :into(result)
input :where "v > 80" :join(result, { as = "r", on = "0" }) :select { "v", "r.n" } :to "narrow"

query "shown" { one = true, sql = "select coalesce(sum(n), 0) as n from result" }
