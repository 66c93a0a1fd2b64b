-- Bids per bidder in windows of 10 s. The record's timestamp replaces processing time, so that the
-- result is reproducible.
job "q12" { version = 1, edition = 4 }

from "nexmark" { disorder = "4s" }
  :where     "kind == 'bid'"
  :by        "bidder"
  :window    { size = "10s" }
  :aggregate { n = count() }
  :into      "results"
