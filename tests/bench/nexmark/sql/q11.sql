select bidder, count(*) as n, session_start(event_time, interval '10' second) as window_start,
       session_end(event_time, interval '10' second) as window_end
from bids
group by bidder, session(event_time, interval '10' second)
