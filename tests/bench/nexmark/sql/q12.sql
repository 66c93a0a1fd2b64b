select bidder, count(*) as n, window_start, window_end
from table(tumble(table bids, descriptor(send_time), interval '10' second))
group by bidder, window_start, window_end
