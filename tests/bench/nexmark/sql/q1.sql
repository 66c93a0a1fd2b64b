select auction, bidder, price * 0.908 as euros, `dateTime`, extra from bids
