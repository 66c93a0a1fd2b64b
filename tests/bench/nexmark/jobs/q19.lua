-- The ten highest bids of each auction. The earliest bid wins a tie.
job "q19" { version = 1, edition = 4 }

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where     "kind == 'bid'"
  :by        "auction"
  :aggregate {
    best = top(10, "price", { "bidder", "price", "channel", "url", "dateTime", "extra" }),
  }
  :into      "results"
