-- Average price for a category: the mean of the winning bids of its auctions.
job "q4" { version = 1, edition = 4 }

local auctions = table "auctions" [[
  id integer primary key, category integer, dateTime integer, expires integer
]]

local events = from "nexmark" { time = "dateTime", disorder = "4s" }
events :where "kind == 'auction'" :into(auctions)
events
  :where     "kind == 'bid'"
  :select    { "auction", "price", "dateTime" }
  :join      (auctions, { as = "a", on = "auction" })  -- leat: allow law 3
  :where     "dateTime >= a.dateTime and dateTime <= a.expires"
  :by        ("auction", "a.category")
  :aggregate { price = max "price" }
  :into      "winners"

view "results" [[
  select category, avg(price) as price from winners group by category
]] { materialized = true }
