with counts as (
  select window_start, window_end, auction, count(*) as n
  from table(hop(table bids, descriptor(event_time), interval '2' second, interval '10' second))
  group by window_start, window_end, auction
), ranked as (
  select *, row_number() over (partition by window_start, window_end order by n desc, auction) as r
  from counts
)
select window_start, auction, n from ranked where r <= 1
