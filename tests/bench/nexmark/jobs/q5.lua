-- Hot items: every 2 s, the auction with the most bids in the last 10 s. The lowest id wins a tie.
job "q5" { version = 1, edition = 4 }

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where     "kind == 'bid'"
  :by        "auction"
  :window    { size = "10s", every = "2s" }
  :aggregate { n = count() }
  :final()
  :select    { "auction", "n", start = "window_start" }
  :by        "start"
  :aggregate { auction = max_by("auction", "n * 1000000000 - auction"), n = max "n" }
  :into      "results"
