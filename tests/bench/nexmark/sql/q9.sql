with ranked as (
  select a.id, a.itemName, a.description, a.initialBid, a.reserve, a.`dateTime`, a.expires,
         a.seller, a.category, a.extra,
         b.bidder, b.price, b.`dateTime` as bid_time, b.extra as bid_extra,
         row_number() over (partition by a.id order by b.price desc, b.`dateTime`) as r
  from auctions a join bids b on b.auction = a.id
  where b.`dateTime` between a.`dateTime` and a.expires
)
select id, itemName, description, initialBid, reserve, `dateTime`, expires, seller, category, extra,
       bidder, price, bid_time, bid_extra
from ranked where r <= 1
