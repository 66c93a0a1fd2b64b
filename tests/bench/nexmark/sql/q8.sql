with activity as (
  select coalesce(seller, id) as person, name, kind, event_time
  from events where kind = 'person' or kind = 'auction'
)
select person, max(name) as name, window_start
from table(tumble(table activity, descriptor(event_time), interval '10' second))
group by person, window_start, window_end
having max(name) is not null and count(*) filter (where kind = 'auction') > 0
