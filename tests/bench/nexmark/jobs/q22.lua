-- URL directories: every bid with the first three directories of its URL.
job "q22" { version = 1, edition = 4 }

from "nexmark" { time = "dateTime", disorder = "4s" }
  :where  "kind == 'bid'"
  :select { "auction", "bidder", "price", "channel", parts = "split(url, '/')" }
  :select {
    "auction", "bidder", "price", "channel",
    dir1 = "parts[4]", dir2 = "parts[5]", dir3 = "parts[6]",
  }
  :to     "results"
