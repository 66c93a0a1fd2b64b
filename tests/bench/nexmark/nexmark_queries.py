# SPDX-License-Identifier: Apache-2.0
"""The NEXMark queries, and where leat's jobs leave the rows that Flink's SQL selects."""
from typing import NamedTuple


class Query(NamedTuple):
    title: str
    fields: str = ""  # the fields of the topic `results`, in the order of Flink's columns
    rows: str = "select * from results"  # without `fields`: the query on the job's database


BID = "auction bidder price dateTime extra"
WINDOWS = "select bidder, n, window_start, window_end from results"

# Flink's average of integers is an integer.
QUERIES = {
    "q0": Query("pass-through", BID),
    "q1": Query("currency conversion", BID),
    "q2": Query("selection", "auction price"),
    "q3": Query("local item suggestion"),
    "q4": Query("average price by category",
                rows="select category, cast(price as integer) from results"),
    "q5": Query("hot items", rows="select start, auction, n from results"),
    "q6": Query("average price by seller",
                rows="select seller, cast(price as integer) from results"),
    "q7": Query("highest bid", BID),
    "q8": Query("new users", "person name window_start"),
    "q9": Query("winning bids"),
    "q11": Query("user sessions", rows=WINDOWS),
    "q12": Query("windows by send time", rows=WINDOWS),
    "q13": Query("side input join", "auction bidder price dateTime label"),
    "q14": Query("calculation", BID + " daytime letters"),
    "q15": Query("bidding statistics"),
    "q16": Query("channel statistics"),
    "q17": Query("auction statistics", rows="""
        select auction, window_start / 86400000, n, low, mid, high, lowest, highest,
               cast(mean as integer), total from results"""),
    "q18": Query("last bid"),
    "q19": Query("ten highest bids", rows="""
        select auction, key + 1, value ->> 'bidder', value ->> 'price', value ->> 'channel',
               value ->> 'url', value ->> 'dateTime', value ->> 'extra'
        from results, json_each(best)"""),
    "q20": Query("bids with auctions", BID + " channel url itemName description initialBid reserve"
                 " expires seller category opened auction_extra"),
    "q21": Query("channel ids", "auction bidder price channel channel_id"),
    "q22": Query("URL directories", "auction bidder price channel dir1 dir2 dir3"),
}
ONLY_FLINK_STORES_BIDS = ("q4", "q6", "q9")
LEFT_OUT = {"q10": "it writes partitioned files, and leat has no file sink"}
