-- Calculation: the bids in a range of prices, with the time of day and the count of a letter.
job "q14" { version = 1, edition = 4 }

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where  "kind == 'bid' and price * dec'0.908' > 1000000 and price * dec'0.908' < 50000000"
  :select {
    "auction", "bidder", "dateTime", "extra",
    price   = "price * dec'0.908'",
    daytime = [[hour(dateTime) >= 8 and hour(dateTime) <= 18 and 'dayTime'
                or (hour(dateTime) <= 6 or hour(dateTime) >= 20) and 'nightTime' or 'otherTime']],
    letters = "len(extra) - len(replace(extra, 'c', ''))",
  }
  :to     "results"
