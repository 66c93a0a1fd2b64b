select b.auction, b.bidder, b.price, b.`dateTime`, b.extra, b.channel, b.url,
       a.itemName, a.description, a.initialBid, a.reserve, a.expires, a.seller, a.category,
       a.`dateTime` as opened, a.extra as auction_extra
from bids b join auctions a on a.id = b.auction
where a.category = 10
