-- Auction statistics: the bids and prices of each auction and day.
job "q17" { version = 1, edition = 4 }

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where     "kind == 'bid'"
  :by        "auction"
  :window    { size = "1d" }
  :aggregate {
    n       = count(),
    low     = count "price < 10000",
    mid     = count "price >= 10000 and price < 1000000",
    high    = count "price >= 1000000",
    lowest  = min "price",
    highest = max "price",
    mean    = avg "price",
    total   = sum "price",
  }
  :into      "results"
