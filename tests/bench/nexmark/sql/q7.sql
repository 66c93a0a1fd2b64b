with ranked as (
  select *, row_number() over (partition by window_start, window_end
                               order by price desc, `dateTime`) as r
  from table(tumble(table bids, descriptor(event_time), interval '10' second))
)
select auction, bidder, price, `dateTime`, extra from ranked where r <= 1
