-- An aggregate, and an output for every 500th record.
job "outputs" { version = 1, commit = { records = 40 } }

local input = from "in" { idle = false }

input :by "k" :aggregate { n = count(), total = sum "v" } :into "result"
input :where "v % 500 == 0" :to "out"

query "shown" { one = true, sql = "select coalesce(sum(n), 0) as n from result" }
