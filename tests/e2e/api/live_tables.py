#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a commit runs only the live queries that it can affect, and that none is missed."""
import os
import random
import sys
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.live_query_client import Subscriber
from tests.support.runner import size
from tests.support.server import Server, leat, main, until

JOB = """
job "shop" { edition = 4 }
local items = table "items" [[ id integer primary key, seller text collate rtrim ]]
local bids = table "bids" [[
  weight real, item integer references items on delete cascade, n integer,
  buyer text collate nocase, price decimal(10,2) check (price >= 0), wide decimal(30,2), tag any,
  at time, twice integer as (n * 2), primary key (item, n) ]] { ttl = "30s after at" }
local events = from "events" { time = "at" }
events :match "type" {
  Item = items:put { id = "item", seller = "who" },
  Drop = items:delete "item",
  Bid = bids:put { item = "item", n = "n", buyer = "who", price = "price", wide = "price",
                   tag = "tag", weight = "n", at = "at" },
}
events :by "who" :aggregate { n = count() } :into "counts"
view "spent" [[ select buyer, sum(price) as total from bids group by buyer ]]
view "cheap" [[ select item, n from bids where price = 2.5 ]]
view "sizes" [[ select item, count(*) as n from bids group by item ]] {
  materialized = true, key = "item" }
query "mine" { params = { me = "text" }, sql = "select item, n from bids where buyer = :me" }
"""
# Nothing in this job needs the preupdate hook, and its commits can be pipelined.
PLAIN_JOB = """
job "shop" { edition = 4, commit = { records = 10 } }
local counts = table "counts" [[ who text primary key, n integer ]]
from "events" :match "type" { Bid = counts:add("who", { n = "1" }) }
"""
SQL_JOB = """
job "shop" { edition = 4 }
table "notes" [[ id integer primary key, who text unique ]]
from "events" :map(function(v, ctx) ctx.db:sql(v.sql) end)
"""
SQL = "/v1/jobs/shop/sql"
SEED, ROUNDS = int(os.environ.get("LEAT_SEED", 1)), size(30, 400)
PEOPLE = ["ann", "ANN", "ann ", "bob", "7", "2.5"]
PARAMS = {"me": "ann", "id": "2", "price": "2.50", "seven": "7"}
# No row about another person, item and price runs these.
KEYED = [
    *(f"select * from bids where {condition}" for condition in (
        "buyer = :me", "buyer = 3 + 4", "item = '1' || ''", "n = json_extract('[\"2\"]', '$[0]')",
        "buyer = :seven", "buyer = 2.5", "item = :id", "item = '2.0' and n = 1",
        ":price = price", "wide = :price", "weight = 1", "tag = 7", "tag = '7'",
        "buyer in ('bob', upper(:me))", "buyer = 'bob' or item = 1",
        "buyer collate rtrim = :me", "tag = cast(7 as text)", "item = cast(1 as text)")),
    "select * from items where seller = :me",
    "select * from counts where who = :me",
    "select * from counts where who = :seven",
    "select * from sizes where item = :id",
    "select total from spent where buyer = :me",
    "select * from cheap",
    "select date(at) as day, count(*) as n from bids where buyer = :me group by 1",
    "select seller, price from items left join bids on item = id where id = :id",
    "select (select max(at) from bids where item = i.id) as last from items i where id = :id",
    "with b as (select * from bids) select at from b where n = 1"
    " union all select at from b where item = 3",
]
# Each has an equality that does not cover all rows that it depends on.
OTHERS = [
    "select * from bids where twice = 2",
    "select * from bids where buyer = cast('7.0' as real)",
    "select * from bids where buyer = :me or price > 2",
    "select * from bids where not (item = 1) and n not in (1)",
    "select seller, at from bids join items on id = item where buyer = :me",
    "select seller, at from items left join bids on id = 1 and item = id",
    "select seller, at from items right join bids on item = 1 and item = id",
    "select b.at from bids a join bids b using (item) where a.buyer = 'bob'",
    "select * from items i where not exists (select 1 from bids where i.id = 1)",
    "select * from (select item, at from bids order by at desc limit 2) where item = 1",
    "select * from (select item, count(*) over () as n from bids) where item = 1",
    "select * from (select item, max(at) as last from bids) where item = 1",
    "select id in (select item from bids) as has from items where id = 1",
    "select count(*) as n from _leat_parked",
    "with b as (select item from bids) select id from items where id = 1 and id in b",
    "with a as (select id from items), items as (select n as id from counts) select * from a",
]


class Case(unittest.TestCase):
    def start(self, job: str = JOB, fail: str = "") -> None:
        self.server = Server("-t", "events=1", command="run",
                             env={"LEAT_FAIL": fail} if fail else {})
        self.server.args.append(self.server.file("shop.lua", job))
        self.enterContext(self.server)
        self.time = 1_700_000_000_000

    def event(self, kind: str, item: int, who: str, **more: Any) -> dict[str, Any]:
        self.time += 1000
        return {"type": kind, "item": item, "who": who, "at": self.time} | more

    def send(self, *records: dict[str, Any]) -> None:
        self.position = str(self.server.produce("events", *records))
        self.server.settled("shop")

    def dlq(self, action: str, *args: str) -> None:
        done = leat("dlq", action, "shop", "--all", "--yes", "--data", self.server.data, *args,
                    code=None)
        self.assertLess(done.code, 2, done)

    def follow(self, sql: str) -> Subscriber:
        params = {name: value for name, value in PARAMS.items() if f":{name}" in sql}
        s = (Subscriber(self.server, sql) if sql[0] == "/"
             else Subscriber(self.server, SQL, {"sql": sql, "params": params}))
        self.addCleanup(s.close)
        return s

    def live(self, s: Subscriber) -> Any:
        """Returns the live result. A subscriber with a position has the query skipped or run."""
        with closing(self.server.events(s.path, {"Leat-Min-Position": self.position}, s.body)) as e:
            return e.next().json

    def fresh(self, s: Subscriber) -> Any:
        return (self.server.request("POST", SQL, s.body) if s.body
                else self.server.get(s.path)).json

    def compare(self, subscribers: list[Subscriber]) -> None:
        for s in subscribers:
            # A retry or an expiry may commit between the two requests, but a missed change stays.
            if not any(self.live(s) == self.fresh(s) for _ in range(5)):
                self.fail(f"seed {SEED}: a change is missed by {s.body or s.path}")

    def reach(self, s: Subscriber, rows: Any) -> None:
        until(f"the query returns {rows}", lambda: self.fresh(s) == rows)
        self.assertEqual(self.live(s), rows)

    def runs(self, kind: str = "runs") -> int:
        return int(self.server.get("/v1/live").json[kind])


class Differential(Case):
    def compare_random_changes(self, queries: list[str]) -> None:
        rng = random.Random(SEED)
        self.send(*(self.event("Item", i, "bob") for i in (1, 2, 3)))
        subscribers = [self.follow(sql) for sql in queries]
        for i in range(ROUNDS):
            self.send(*(self.event(rng.choice(["Bid"] * 7 + ["Item"] * 3 + ["Drop"]),
                                   rng.randint(1, 3), rng.choice(PEOPLE), n=rng.randint(1, 3),
                                   price=rng.choice(["2.5", "1", "3"] * 4 + ["-1"]),
                                   tag=rng.choice([7, 7.0, "7", None]))
                        for _ in range(rng.choice([1, 1, 2, 6]))))
            self.compare(subscribers)
            if i % 3 == 2:  # parked records block their rows
                self.dlq("retry", "--overwrite")
                self.dlq("skip", "--reason", "invalid")
        self.assertGreater(self.runs("skipped_runs"), 0)

    def test_live_results_equal_fresh_ones(self) -> None:
        self.start()
        self.compare_random_changes(KEYED + OTHERS)

    def test_pipelined_and_failed_commits(self) -> None:
        self.start(PLAIN_JOB, "force_pipeline,report,before_sealed_commit=enospc@3")
        subscribers = [self.follow(f"select n from counts where who = '{p}'") for p in PEOPLE]
        for people in (PEOPLE, PEOPLE[:2], PEOPLE[3:]):
            self.send(*(self.event("Bid", 1, who) for who in people for _ in range(50)))
            self.compare(subscribers)
        self.server.await_failpoint("before_sealed_commit")

    def test_the_comparison_catches_injected_faults(self) -> None:
        for fault in ("live_misses_old_values", "live_ignores_affinity"):
            self.start(JOB, fault)
            with self.subTest(fault), self.assertRaisesRegex(AssertionError, "is missed"):
                self.compare_random_changes(KEYED[:5])


class Watches(Case):
    def runs_for_a_bid(self, subscribers: list[Subscriber], who: str) -> int:
        """Counts in the second of two rounds, since a watch begins only with the next step."""
        for _ in range(2):
            before = self.runs()
            self.send(self.event("Item", 9, who), self.event("Bid", 9, who, n=9, price="9"))
            for s in subscribers:
                self.live(s)
        return self.runs() - before

    def test_a_row_runs_one_of_200_queries(self) -> None:
        self.start()
        subscribers = [self.follow(f"/q/shop/mine?me=user{i}") for i in range(200)]
        self.assertEqual(self.runs_for_a_bid(subscribers, "user5"), 1)
        subscribers[5].reach([{"item": 9, "n": 9}])

    def test_an_unrelated_row_runs_no_keyed_query(self) -> None:
        self.start()
        self.assertEqual(self.runs_for_a_bid([self.follow(sql) for sql in KEYED], "zoe"), 0)

    def test_the_clock_in_a_plain_view_is_noticed(self) -> None:
        self.start(JOB + """view "today" [[ select date('now') as day ]]""")
        self.assertGreater(self.runs_for_a_bid([self.follow("select * from today")], "zoe"), 0)

    def test_a_cascade_a_retry_an_expiry_and_a_reload(self) -> None:
        self.start()
        self.send(self.event("Item", 1, "bob"), self.event("Bid", 1, "ann", n=1))
        s = self.follow("/q/shop/mine?me=ann")
        self.send(self.event("Drop", 1, "bob"))
        self.reach(s, [])
        self.send(self.event("Bid", 2, "ann", n=1))
        self.send(self.event("Item", 2, "bob"))
        self.dlq("retry", "--overwrite")
        self.reach(s, [{"item": 2, "n": 1}])
        self.time += 3_600_000
        self.send(self.event("Bid", 2, "bob", n=2))
        self.reach(s, [])
        edited = self.server.file("new", JOB.replace("buyer = :me", "buyer <> :me"))
        Path(edited).replace(self.server.args[-1])
        self.reach(s, [{"item": 2, "n": 2}])

    def test_a_changed_key_and_a_commit_that_fills_the_filter(self) -> None:
        self.start(SQL_JOB)
        self.send({"sql": "insert into notes values (1, 'ann')"})
        s = self.follow("select * from notes where id = 1")
        for sql in ("update notes set id = 2",
                    "with recursive n (i) as (select 1 union all select i + 2 from n limit 20000)"
                    " insert into notes select i, i from n"):
            self.send({"sql": sql})
            self.assertNotEqual(s.rows, self.fresh(s))
            self.reach(s, self.fresh(s))

    def test_a_delete_that_was_prepared_before_the_watch(self) -> None:
        for fault in ("", "hook_keeps_statements"):
            self.start(SQL_JOB, fault)
            self.send({"sql": "delete from notes"})
            s = self.follow("select id from notes")
            self.send({"sql": "insert into notes values (1, 'ann')"})
            self.assertEqual(self.live(s), [{"id": 1}])
            self.send({"sql": "delete from notes"})
            self.assertEqual(self.live(s), [{"id": 1}] if fault else [])

    def test_commits_before_the_watch_are_not_missed(self) -> None:
        """The watch begins two steps late, as it does one late for a subscriber in mid-step."""
        for fault in ("", ",live_trusts_new_watch"):
            self.start(SQL_JOB, "live_watches_late" + fault)
            self.send({"sql": "select 1"})
            s = self.follow("select id from notes where who = 'ann'")
            s.close()  # the query lingers, and is not run
            until("it has left", lambda: self.runs("subscribers") == 0)
            for sql in ("insert into notes values (1, 'ann')", "select 1", "select 1"):
                self.send({"sql": sql})
            self.assertEqual(self.live(s), [] if fault else [{"id": 1}])


if __name__ == "__main__":
    main()
