with ranked as (
  select *, row_number() over (partition by auction, bidder order by event_time desc) as r from bids
)
select auction, bidder, price, channel, url, `dateTime`, extra from ranked where r <= 1
