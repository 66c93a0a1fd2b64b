-- Winning bids: each auction with its highest bid. The earliest bid wins a tie.
job "q9" { version = 1, edition = 4 }

local auctions = table "auctions" [[
  id integer primary key, itemName text, description text, initialBid integer, reserve integer,
  dateTime integer, expires integer, seller integer, category integer, extra text
]]

local events = from "nexmark" { time = "dateTime", disorder = "4s" }
events :where "kind == 'auction'" :into(auctions)
events
  :where     "kind == 'bid'"
  :select    { "auction", "bidder", "price", "dateTime", "extra" }
  :join      (auctions, { as = "a", on = "auction" })  -- leat: allow law 3
  :where     "dateTime >= a.dateTime and dateTime <= a.expires"
  :by        "auction"
  :aggregate {
    price     = max "price",
    bidder    = max_by("bidder", "price"),
    bid_time  = max_by("dateTime", "price"),
    bid_extra = max_by("extra", "price"),
  }
  :into      (table "winners" [[
    auction integer primary key, price integer, bidder integer, bid_time integer, bid_extra text
  ]])

view "results" [[
  select a.*, bidder, price, bid_time, bid_extra from auctions a join winners w on w.auction = a.id
]] { materialized = true }
