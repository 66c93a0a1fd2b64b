#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests deadlines on the real clock, through restarts, rebuilds, rollbacks and replays."""

import json
import os
import random
import sqlite3
import sys
import time
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import ROOT, Server, leat, main, until

HOUR_MS = 3600 * 1000
JOB = """job "pay" { version = %(version)d, %(options)s }
local results = table "results" "id text primary key, outcome text, version integer default 0"
local outcomes = from "orders" :merge(from "payments") :process {
  on = function(v, ctx)
    assert(not v.bad)
    if v.wait then
      %(set)s
    elseif not v.ignored then
      ctx:cancel "due"
      return { id = ctx.key, outcome = ctx.state.expired and "refunded" or "paid" }
    end
  end,
  timer = function(_, ctx)
    ctx.state.expired = %(version)d
    return { id = ctx.key, outcome = "expired" }
  end,
}
outcomes:to "outcomes"
outcomes:into(results)
"""
SET = 'ctx:deadline("due", ctx.time + v.wait)'


def now_ms():
    return int(time.time() * 1000)


class Case(unittest.TestCase):
    external = False

    def start(self, fail="", **variant):
        topics = ["--topic", "orders=2", "--topic", "payments=1", "--topic", "outcomes=1"]
        if self.external:
            cluster = Server(*topics).start()
            self.addCleanup(cluster.close)
            topics = ["--kafka", cluster.address]
        self.server = Server(*topics, env={"LEAT_FAIL": fail})
        self.addCleanup(self.server.close)
        self.version = 1
        self.server.args.append(self.save(1, **variant))
        self.server.start()

    def save(self, version, options="", sets=SET):
        text = JOB % {"version": version, "options": options, "set": sets}
        return self.server.file("pay.lua", text)

    def leat(self, *args, code=0):
        done = leat(*args, "--data", self.server.data, code=code)
        return done.out + done.err

    def rows(self, sql):
        path = Path(self.server.data, "jobs/pay", f"{self.version}.db")
        with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
            return db.execute(sql).fetchall()

    def results(self):
        return dict(self.rows("select id, outcome from results"))

    def expect(self, **outcomes):
        until(lambda: f"{outcomes}, not {self.results()}\n{self.server.trace()}",
              lambda: outcomes.items() <= self.results().items())

    def send(self, topic, records, partition=0, **more):
        pairs = [(key.encode(), json.dumps(value).encode()) for key, value in records]
        with self.server.connect() as c:
            self.assertEqual(c.produce(topic, partition, batch(pairs, **more))[0], 0)

    def order(self, key, wait, partition=0, **more):
        self.send("orders", [(key, {"wait": wait})], partition, **more)

    def pay(self, key, **more):
        self.send("payments", [(key, {})], **more)

    def published(self):
        self.server.settled("pay")
        with self.server.connect() as c:
            values = [json.loads(r.value) for r in c.records("outcomes", 0, committed=True)]
        return sorted((v["id"], v["outcome"]) for v in values)

    def races(self):
        """Plays a timeout with a late payment, a payment in time, and an open order. The late
        payment has the oldest timestamp, so a merge by time alone would read it first."""
        self.order("late", 50)
        self.order("paid", HOUR_MS, partition=1)
        self.expect(late="expired")
        self.pay("late", timestamp=now_ms() - HOUR_MS)
        self.expect(late="refunded")
        self.order("open", HOUR_MS)
        self.order("unpaid", 0, partition=1)
        self.expect(unpaid="expired")
        self.pay("paid")
        self.expect(paid="paid")
        return {"late": "refunded", "paid": "paid", "unpaid": "expired"}

    def switch(self, version, *flags, **variant):
        self.save(version, **variant)
        self.leat("switch", "pay", *flags)
        self.version = version

    def backlog(self):
        """Starts the job on an hour's input, in which each of three orders is cancelled in time."""
        job = self.server.args.pop()
        self.server.terminate()
        self.server.start()
        then = now_ms() - HOUR_MS
        self.send("orders", [(key, {"wait": 60000}) for key in "abcd"], timestamp=then)
        self.send("payments", [("x", {"ignored": True})] * 50 + [(key, {}) for key in "abc"],
                  timestamp=then + 1000)
        self.server.terminate()
        self.server.args.append(job)
        self.server.start()
        self.expect(d="expired")
        self.server.settled("pay")
        return self.results()


class Deadlines(Case):
    def test_versions_and_replays_repeat_the_races_of_the_live_job(self):
        self.start()
        results = self.races()
        published = self.published()
        self.assertIn("reproduces its stored rows", self.leat("replay", "pay"))
        self.switch(2)
        self.assertEqual(self.results(), results)
        self.order("second", 0)
        self.expect(second="expired")
        self.pay("second", timestamp=now_ms() - HOUR_MS)
        self.expect(second="refunded")
        self.assertIn("reproduces its stored rows", self.leat("replay", "pay"))
        self.leat("rollback", "pay")
        self.version = 1
        self.assertEqual(self.results(), results | {"second": "refunded"})
        self.order("open", 0)
        self.expect(open="expired")
        more = [("open", "expired"), ("second", "expired"), ("second", "refunded")]
        until(self.published, lambda: self.published() == sorted(published + more))

    def test_no_false_timeout_in_a_backlog_or_from_a_skewed_record(self):
        self.start(options="commit = { records = 5 }")
        self.assertEqual(self.backlog(), {"a": "paid", "b": "paid", "c": "paid", "d": "expired"})
        self.order("honest", HOUR_MS // 2)
        self.order("fast", HOUR_MS, timestamp=now_ms() + HOUR_MS * 3 // 4)
        self.order("later", 1)
        self.expect(later="expired")
        self.assertNotIn("honest", self.results())

    def test_a_cancellation_behind_an_open_transaction_wins(self):
        self.start()
        with self.server.connect() as c:
            _, producer, epoch = until("an id", lambda: not (r := c.init_producer_id("t"))[0] and r)
            self.assertEqual(c.add_partitions_to_txn("t", producer, epoch, "payments", [0]), {0: 0})
            data = batch([(b"x", b'{"ignored":true}')], attributes=0x10, producer_id=producer,
                         epoch=epoch, sequence=0)
            self.assertEqual(c.produce("payments", 0, data, transactional_id="t")[0], 0)
            self.pay("a")
            self.send("orders", [("a", {"wait": 0}), ("b", {"wait": 0}), ("read", {})])
            self.expect(read="paid")
            self.order("x", HOUR_MS)
            self.server.wait_job("pay", lambda j: j["records_in"] == 4)
            self.assertEqual(c.end_txn("t", producer, epoch, True), 0)
        self.expect(b="expired")
        self.assertEqual(self.results()["a"], "paid")


class Long(Case):
    def test_a_third_version_inherits_the_rounds(self):
        self.start()
        results = self.races()
        self.switch(2)
        self.switch(3)
        self.assertEqual(self.results(), results)

    def test_state_migration(self):
        self.start()
        results = self.races()
        self.switch(2, "--accept", options="rebuild = { carry = true }")
        self.assertEqual(self.results(), results)
        self.order("open", 0)
        self.expect(open="expired")

    def test_a_version_that_publishes_again_repeats_the_rounds(self):
        self.start()
        results, published = self.races(), self.published()
        self.server.terminate()
        self.save(2, options='rebuild = { outputs = "publish" }')
        self.server.start()
        self.version = 2
        self.expect(**results)
        until(self.published, lambda: self.published() == sorted(published * 2))

    def test_what_only_the_new_code_makes_overdue_is_not_published(self):
        self.start(sets="")
        self.order("old", 0)
        self.pay("other")
        self.expect(other="paid")
        self.save(2)
        self.assertIn("old", self.leat("switch", "pay", code=None))
        self.leat("switch", "pay", "--accept")
        self.version = 2
        self.order("new", 0)
        self.expect(old="expired", new="expired")
        until(self.published, lambda: self.published() == [("new", "expired"), ("other", "paid")])

    def test_time_travel(self):
        self.start()
        self.order("a", 0)
        self.expect(a="expired")
        (commit,) = self.rows("select commit_id from _leat_journal where kind = 'deadlines'")[0]
        self.pay("a")
        self.expect(a="refunded")
        for n, found in ((commit, ""), (commit + 1, "expired")):
            sql = "select 'is:' || coalesce(max(outcome), '') || '.' from results"
            self.assertIn(f"is:{found}.", self.leat("query", "pay", sql, "--at", f"commit:{n}"))
        self.assertIn("expired", self.leat("why", "pay", "results", "a"))

    def test_each_deadline_fires_once_through_kills(self):
        self.start(options="commit = { records = 7 }")
        r, n = random.Random(1), 0
        for _ in range(int(os.environ.get("LEAT_KILLS", "15"))):
            keys = [f"k{n + i}" for i in range(100)]
            self.send("orders", [(key, {"wait": r.randrange(200)}) for key in keys], n // 100 % 2)
            self.send("payments", [(key, {}) for key in keys if r.random() < 0.3])
            n += 100
            time.sleep(r.random() * 0.25)  # only varies where the kill falls
            self.server.kill()
            self.server.start()
        until("each order has an outcome", lambda: len(self.results()) == n)
        sequences = {"paid": ["paid"], "expired": ["expired"], "refunded": ["expired", "refunded"]}
        until("each outcome is published once", lambda: self.published() == sorted(
            (key, x) for key, outcome in self.results().items() for x in sequences[outcome]))
        results = self.results()
        self.assertIn("reproduces its stored rows", self.leat("replay", "pay"))
        self.switch(2, options="commit = { records = 50 }")
        self.assertEqual(self.results(), results)


class External(Deadlines):
    external = True


class NegativeControls(Case):
    def test_firing_by_the_clock_alone(self):
        self.start("deadline_by_clock_alone", options="commit = { records = 5 }")
        self.assertEqual(self.backlog()["a"], "refunded")

    def test_ignoring_the_journal(self):
        self.start("deadlines_ignore_journal")
        results = self.races()
        env = {"LEAT_FAIL": "deadlines_ignore_journal"}
        done = leat("replay", "pay", "--data", self.server.data, env=env, code=4)
        self.assertNotIn("reproduces its stored rows", done.out + done.err)
        self.switch(2, "--accept")
        self.assertNotEqual(self.results()["late"], results["late"])

    def test_passing_a_parked_cancellation(self):
        done = leat("test", ROOT / "tests/jobs/deadlines.lua", "-k", "parked cancellation", code=1,
                    env={"LEAT_FAIL": "deadline_passes_parked"})
        self.assertIn("was not expected", done.out)


if __name__ == "__main__":
    main()
