with ranked as (
  select *, row_number() over (partition by auction order by price desc) as r from bids
)
select auction, r, bidder, price, channel, url, `dateTime`, extra from ranked where r <= 10
