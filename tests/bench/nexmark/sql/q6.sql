with winners as (
  select a.id, a.seller, a.expires, max(b.price) as price
  from auctions a join bids b on b.auction = a.id
  where b.`dateTime` between a.`dateTime` and a.expires
  group by a.id, a.seller, a.expires
), ranked as (
  select *, row_number() over (partition by seller order by expires desc, id desc) as r from winners
)
select seller, avg(price) as price from ranked where r <= 10 group by seller
