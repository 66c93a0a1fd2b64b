select auction, bid_day,
       count(*) as bids,
       count(*) filter (where price < 10000) as low_bids,
       count(*) filter (where price >= 10000 and price < 1000000) as mid_bids,
       count(*) filter (where price >= 1000000) as high_bids,
       min(price) as lowest, max(price) as highest, avg(price) as mean, sum(price) as total
from (select *, `dateTime` / 86400000 as bid_day from bids)
group by auction, bid_day
