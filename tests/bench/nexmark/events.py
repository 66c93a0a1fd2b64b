# SPDX-License-Identifier: Apache-2.0
"""A seeded generator of NEXMark's persons, auctions and bids.

The proportions, skew and sizes are the defaults of github.com/nexmark/nexmark.
"""
import random
import string
from collections.abc import Iterator

START_MS = 1767225600000  # 2026-01-01
EVENTS_PER_MS = 10
CYCLE = 50  # the events in which there are one person, three auctions and 46 bids
FIRST_ID = 1000
HOT_EVERY = 100  # the distance between the ids of hot auctions, and of hot persons
OPEN_AUCTIONS, ACTIVE_PERSONS = 100, 1000
LEAD = 10  # the number of future ids that an event may refer to
AUCTION_MS = OPEN_AUCTIONS * CYCLE // 3 // EVENTS_PER_MS  # the mean duration of an auction
HOT_CHANNELS = ["Apple", "Google", "Facebook", "Baidu"]
STATES = ["AZ", "CA", "ID", "OR", "WA", "WY"]

Event = dict[str, int | str]


class Generator:
    def __init__(self) -> None:
        self.random = random.Random(11)
        self.letters = "".join(self.random.choices(string.ascii_lowercase, k=1 << 20))
        self.hot_channels = [(name, self.url()) for name in HOT_CHANNELS]
        self.channels = [(f"channel-{i}", self.url(self.below(10) > 0)) for i in range(10_000)]
        self.last_person = self.last_auction = FIRST_ID - 1

    def below(self, limit: int) -> int:
        return int(self.random.random() * limit)

    def text(self, shortest: int, longest: int) -> str:
        start = self.below(len(self.letters) - longest)
        return self.letters[start:start + shortest + self.below(longest - shortest + 1)]

    def padding(self, size: int) -> str:
        return self.text(size - size // 5, size + size // 5)

    def url(self, with_id: bool = False) -> str:
        path = "/".join(self.text(3, 4) for _ in range(3))
        parameter = f"&channel_id={self.below(1 << 31)}" if with_id else ""
        return f"https://www.example.com/{path}/item.htm?query=1{parameter}"

    def price(self) -> int:
        return round(100 * 10 ** (6 * self.random.random()))

    def skewed_id(self, last: int, recent: int, hot_share: float, hot_offset: int = 0) -> int:
        """Returns the current hot id, or one of the recent and the next ids."""
        if self.random.random() < hot_share:
            return last - last % HOT_EVERY + hot_offset
        first = max(last - recent, FIRST_ID)
        return first + self.below(last - first + 1 + LEAD)

    def person(self, time: int) -> Event:
        self.last_person += 1
        return {"kind": "person", "id": self.last_person,
                "name": f"{self.text(4, 6)} {self.text(5, 7)}",
                "emailAddress": f"{self.text(3, 6)}@example.com",
                "creditCard": " ".join(f"{self.below(10_000):04}" for _ in range(4)),
                "city": self.text(4, 12), "state": self.random.choice(STATES), "dateTime": time,
                "extra": self.padding(135)}

    def auction(self, time: int) -> Event:
        self.last_auction += 1
        price = self.price()
        return {"kind": "auction", "id": self.last_auction, "itemName": self.text(3, 19),
                "description": self.text(3, 99), "initialBid": price,
                "reserve": price + self.price(), "dateTime": time,
                "expires": time + 1 + self.below(2 * AUCTION_MS),
                "seller": self.skewed_id(self.last_person, ACTIVE_PERSONS, 0.75),
                "category": 10 + self.below(5), "extra": self.padding(390)}

    def bid(self, time: int) -> Event:
        channel, url = self.random.choice(self.hot_channels if self.below(2) else self.channels)
        return {"kind": "bid", "auction": self.skewed_id(self.last_auction, OPEN_AUCTIONS, 0.5),
                "bidder": self.skewed_id(self.last_person, ACTIVE_PERSONS, 0.75, hot_offset=1),
                "price": self.price(), "channel": channel, "url": url, "dateTime": time,
                "extra": self.padding(68)}


def events(count: int) -> Iterator[Event]:
    """Yields the events, and then later records that close the windows of both partitions."""
    g = Generator()
    cycle = [g.person] + 3 * [g.auction] + 46 * [g.bid]
    for i in range(count):
        yield cycle[i % CYCLE](START_MS + i // EVENTS_PER_MS)
    for partition in range(2):
        yield {"kind": "end", "partition": partition,
               "dateTime": START_MS + count // EVENTS_PER_MS + 60_000}


def labels() -> Iterator[Event]:
    """Yields the side input of q13. LabelsTable.java has the same rows."""
    return ({"code": code, "label": str(code)} for code in range(10_000))
