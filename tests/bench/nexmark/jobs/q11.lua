-- User sessions: the number of bids in each session of a bidder, with a gap of 10 s.
job "q11" { version = 1, edition = 4 }

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where     "kind == 'bid'"
  :by        "bidder"
  :window    { gap = "10s" }
  :aggregate { n = count() }
  :into      "results"
