-- Pass-through: five fields of every bid.
job "q0" { version = 1, edition = 4 }

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where  "kind == 'bid'"
  :select { "auction", "bidder", "price", "dateTime", "extra" }
  :to     "results"
