-- Channel statistics: the counts of q15 for each channel and day, and the minute of the last bid.
job "q16" { version = 1, edition = 4 }

local bids = from "nexmark" { time = "dateTime", disorder = "4s" }
  :where  "kind == 'bid'"
  :select { "channel", "bidder", "auction", "price", day = "dateTime // 86400000" }
local ranges = {
  low  = count "price < 10000",
  mid  = count "price >= 10000 and price < 1000000",
  high = count "price >= 1000000",
}

-- The aggregate `distinct` estimates large counts, so there is a row for each distinct value.
for _, field in ipairs { "bidder", "auction" } do
  bids :by(field, "channel", "day") :aggregate(ranges) :into("by_" .. field)
  view(field .. "s", [[
    select channel, day, count(*) as n, sum(low > 0) as low, sum(mid > 0) as mid,
           sum(high > 0) as high
    from by_]] .. field .. " group by channel, day", { materialized = true })
end

bids
  :by        ("channel", "day")
  :aggregate {
    n = count(), low = ranges.low, mid = ranges.mid, high = ranges.high,
    minute = max "$time // 60000 % 1440",
  }
  :into      "totals"

view "results" [[
  select channel, day, minute, t.n, t.low, t.mid, t.high,
         b.n as bidders, b.low as low_bidders, b.mid as mid_bidders, b.high as high_bidders,
         a.n as auctions, a.low as low_auctions, a.mid as mid_auctions, a.high as high_auctions
  from totals t join bidders b using (channel, day) join auctions a using (channel, day)
]] { materialized = true }
