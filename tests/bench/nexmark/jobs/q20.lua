-- Bids with their auctions, in category 10. A bid can precede its auction. The join's interval is
-- longer than the input, so it keeps every record, as the join in SQL does.
job "q20" { version = 1, edition = 4 }

local events = from "nexmark" { time = "dateTime", disorder = "4s" }
local auctions = events :where "kind == 'auction' and category == 10" :by "id"

events
  :where  "kind == 'bid'"
  :by     "auction"
  :join   (auctions, { as = "a", within = { "-1d", "1d" } })
  :select {
    "auction", "bidder", "price", "dateTime", "extra", "channel", "url",
    "a.itemName", "a.description", "a.initialBid", "a.reserve", "a.expires", "a.seller",
    "a.category", opened = "a.dateTime", auction_extra = "a.extra",
  }
  :to     "results"
