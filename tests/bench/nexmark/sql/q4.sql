with winners as (
  select a.category, max(b.price) as price
  from auctions a join bids b on b.auction = a.id
  where b.`dateTime` between a.`dateTime` and a.expires
  group by a.id, a.category
)
select category, avg(price) as price from winners group by category
