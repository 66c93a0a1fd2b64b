-- Bidding statistics: each day's bids, distinct bidders and distinct auctions, by range of prices.
job "q15" { version = 1, edition = 4 }

local bids = from "nexmark" { time = "dateTime", disorder = "4s" }
  :where  "kind == 'bid'"
  :select { "bidder", "auction", "price", day = "dateTime // 86400000" }
local ranges = {
  low  = count "price < 10000",
  mid  = count "price >= 10000 and price < 1000000",
  high = count "price >= 1000000",
}

-- The aggregate `distinct` estimates large counts, so there is a row for each distinct value.
for _, field in ipairs { "bidder", "auction" } do
  bids :by(field, "day") :aggregate(ranges) :into("by_" .. field)
  view(field .. "s", [[
    select day, count(*) as n, sum(low > 0) as low, sum(mid > 0) as mid,
           sum(high > 0) as high
    from by_]] .. field .. " group by day", { materialized = true })
end

bids
  :by        ("day")
  :aggregate {
    n = count(), low = ranges.low, mid = ranges.mid, high = ranges.high,
  }
  :into      "totals"

view "results" [[
  select day, t.n, t.low, t.mid, t.high,
         b.n as bidders, b.low as low_bidders, b.mid as mid_bidders, b.high as high_bidders,
         a.n as auctions, a.low as low_auctions, a.mid as mid_auctions, a.high as high_auctions
  from totals t join bidders b using (day) join auctions a using (day)
]] { materialized = true }
