create table labels (code bigint, label string) with ('connector' = 'labels');

select auction, bidder, price, `dateTime`, label
from (select *, proctime() as read_time from bids) b
join labels for system_time as of b.read_time on code = b.auction % cast(10000 as bigint)
