-- Last bid of each bidder on each auction. The bids of an auction arrive in order.
job "q18" { version = 1, edition = 4 }

local results = table "results" [[
  auction integer, bidder integer, price integer, channel text, url text, dateTime integer,
  extra text, primary key (auction, bidder)
]]

from "nexmark" { time = "dateTime", disorder = "4s" } :where "kind == 'bid'" :into(results)
