-- Highest bid of each 10 s. The earliest bid wins a tie.
job "q7" { version = 1, edition = 4 }

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where     "kind == 'bid'"
  :by        "kind"
  :window    { size = "10s" }
  :aggregate { best = top(1, "price", { "auction", "bidder", "price", "dateTime", "extra" }) }
  :final()
  :explode   "best"
  :select    { "best.auction", "best.bidder", "best.price", "best.dateTime", "best.extra" }
  :to        "results"
