-- join.lua with an interval of 600 s.
job "join_600s" { version = 1 }

local payments = from "payments" { time = "ts" } :by "ref"

from "orders" { time = "ts" }
  :by "id"
  :join(payments, { as = "p", within = { "0s", "600s" } })
  :by "region"
  :aggregate { n = count(), total = sum "cents + p.paid" }
  :into "results"
