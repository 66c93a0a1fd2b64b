-- Selection: the bids on every 123rd auction.
job "q2" { version = 1, edition = 4 }

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where  "kind == 'bid' and auction % 123 == 0"
  :select { "auction", "price" }
  :to     "results"
