select auction, bidder, price * 0.908 as euros, `dateTime`, extra,
       case when hour(event_time) between 8 and 18 then 'dayTime'
            when hour(event_time) not between 7 and 19 then 'nightTime'
            else 'otherTime' end as daytime,
       count_letter(extra, 'c') as letters
from bids where price * 0.908 > 1000000 and price * 0.908 < 50000000
