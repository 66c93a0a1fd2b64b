-- Currency conversion: every bid with its price in euros.
job "q1" { version = 1, edition = 4 }

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where  "kind == 'bid'"
  :select { "auction", "bidder", price = "price * dec'0.908'", "dateTime", "extra" }
  :to     "results"
