-- Average selling price by seller: the mean of the winning bids of the ten auctions that end last.
job "q6" { version = 1, edition = 4 }

local auctions = table "auctions" [[
  id integer primary key, seller integer, dateTime integer, expires integer
]]

local events = from "nexmark" { time = "dateTime", disorder = "4s" }
events :where "kind == 'auction'" :into(auctions)
events
  :where     "kind == 'bid'"
  :select    { "auction", "price", "dateTime" }
  :join      (auctions, { as = "a", on = "auction" })  -- leat: allow law 3
  :where     "dateTime >= a.dateTime and dateTime <= a.expires"
  :by        ("auction", "a.seller", "a.expires")
  :aggregate { price = max "price" }
  :into      "winners"

view "results" [[
  with ranked as (
    select seller, price,
           row_number() over (partition by seller order by expires desc, auction desc) as r
    from winners
  )
  select seller, avg(price) as price from ranked where r <= 10 group by seller
]] { materialized = true }
