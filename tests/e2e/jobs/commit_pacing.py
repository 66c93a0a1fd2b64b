#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that steady records share commits, and that whatever waits for a job ends the delay.

Most jobs have a delay of a minute, so a record that appears has not simply waited it out."""
import json
import random
import re
import sqlite3
import sys
import time
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.live_query_client import Subscriber
from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until

BURST = 4  # PACER_BURST
SOON_S = 20
KEY = b"a"  # belongs to partition 0
MINUTE = 'commit = { delay = "1m" }'
COUNT = """local t = table "t" "n integer primary key"
query "count" { sql = "select count(*) as n from t", one = true }
local input = from "in" { idle = false }
input:into(t)
"""


class Case(unittest.TestCase):
    def start(self, options: str = MINUTE, code: str = COUNT, fail: str = "",
              second: str = "", shards: int = 1) -> None:
        self.s = Server("-t", "in=2", "-t", "out=1", "--shards", f"a={shards}",
                        env={"LEAT_FAIL": fail})
        self.addCleanup(self.s.close)
        self.s.args.insert(0, self.s.file("a.lua", f'job "a" {{ {options} }}\n{code}'))
        if second:
            self.s.args.insert(0, self.s.file("b.lua", f'job "b" {{ {MINUTE} }}\n{second}'))
        leat("check", self.s.args[0])
        self.s.start()
        self.kafka = self.enterContext(self.s.connect())
        self.sent = 0

    def send(self, n: int = 1, topic: str = "in", **fields: Any) -> str:
        values = [json.dumps({"n": self.sent + i} | fields).encode() for i in range(n)]
        error, offset = self.kafka.produce(topic, 0, batch([(KEY, v) for v in values]))
        self.assertEqual(error, 0)
        self.sent += n
        return f"{topic}:0@{offset + n - 1}"

    def rows(self, sql: str, job: str = "a") -> list[Any]:
        """Reads the first shard's file, which the job cannot notice."""
        path = min(Path(self.s.data, "jobs", job).rglob("1.db"))
        with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
            return db.execute(sql).fetchall()

    def count(self, job: str = "a") -> int:
        return int(self.rows("select count(*) from t", job)[0][0])

    def await_all(self) -> None:
        until("all records are committed", lambda: self.count() == self.sent, SOON_S)

    def hold(self) -> str:
        """Uses up the allowance, and returns the position of a record that has to wait."""
        for _ in range(4 * BURST):
            self.send()
            time.sleep(0.02)
        return self.send()


class Sharing(Case):
    def test_a_burst_commits_at_once_and_steady_records_wait(self) -> None:
        self.start()
        for _ in range(BURST - 1):  # one step has stored the first offsets
            self.send()
            self.await_all()
        self.hold()
        self.assertLessEqual(self.s.job("a")["commits"], BURST)
        self.s.kill()
        self.s.start()
        self.await_all()

    def expire_steadily(self, edition: int) -> int:
        """Tests the rule steady-expiry. Returns the records of the largest commit."""
        self.start(f'edition = {edition}, commit = {{ delay = "1m", every = "1m" }}',
                   'local t = table "t" "n integer primary key, at time" { ttl = "1s after at" }\n'
                   'from "one" { time = "at", disorder = "0s", idle = false } :into(t)')
        self.s.leat("topics", "create", "one", "--partitions", 1)
        start = 1_700_000_000_000
        rows = [json.dumps({"n": n, "at": start + 10 * n}).encode() for n in range(700)]
        self.kafka.produce("one", 0, batch([(KEY, row) for row in rows]))
        until("600 rows have expired",
              lambda: self.rows("select min(n) > 595 from t") == [(1,)], SOON_S)
        self.send(topic="one", at=start + 60000)
        until("the others have expired", lambda: self.count() == 1, SOON_S)
        return int(self.rows("select max(records) from _leat_commits")[0][0])

    def test_steady_expiry_adds_no_commits_and_a_burst_of_it_does_not_wait(self) -> None:
        self.assertEqual(self.expire_steadily(4), 700)

    def test_expiry_ends_the_commits_of_edition_3_as_their_replay_expects(self) -> None:
        self.assertIn(self.expire_steadily(3), (101 + 5, 101 + 500))  # EXPIRE_ROWS_MAX

    def test_records_do_not_wake_a_job_that_waits(self) -> None:
        def wakeups() -> int:
            threads = [p.read_text() for p in Path(f"/proc/{pid}/task").glob("*/status")]
            job, = (text for text in threads if text.startswith("Name:\tjob\n"))
            return int(re.findall(r"\nvoluntary_ctxt_switches:\s+(\d+)", job)[0])

        self.start()
        pid = self.s.process.pid
        until("the allowance is used up", lambda: self.send() and
              self.s.job("a")["commits"] >= BURST)
        before = wakeups()
        for _ in range(100):
            self.send()
        self.assertLess(wakeups() - before, 25)

    def test_the_default_is_ten_commits_a_second(self) -> None:
        started = time.monotonic()
        self.start("")
        for _ in range(100):
            self.send()
            time.sleep(0.003)
        self.await_all()
        self.assertLessEqual(self.s.job("a")["commits"], BURST + 10 * (time.monotonic() - started))

    def test_a_backlog_does_not_wait(self) -> None:
        self.start('commit = { delay = "1m", records = 5 }')
        self.send(100)
        self.await_all()

    def test_pacing_changes_no_result(self) -> None:
        code = COUNT + """
from "out" { time = "at", disorder = "1s" } :by "k" :window { size = "2s" }
  :aggregate { total = sum "n" } :into "w" """
        results = []
        for options in "", 'commit = { delay = "0s" }':
            self.start(options, code)
            rng = random.Random(1)
            for i in range(150):
                position = self.send(topic="out", k=rng.randrange(3),
                                     at=1700000000000 + i * 200 - rng.randrange(3000))
            self.assertEqual(self.s.get(f"/q/a/count?min_position={position}").status, 200)
            results.append((self.rows("select * from w"),
                            self.rows("select count(*) from _leat_late")))
        self.assertEqual(*results)

    def test_impossible_delays_are_refused(self) -> None:
        s = Server()
        self.addCleanup(s.close)
        entity = """local e = entity "e" { state = { n = 0 }, evolve = function() end }
e:command "open" { create = true, decide = function(c, s, ctx) ctx:event("Opened", {}) end }"""
        for options, code, text in [('commit = { delay = "2m" }', "", 'at most "1m"'),
                                    (MINUTE, entity, "remove delay")]:
            job = s.file("a.lua", f'job "a" {{ {options} }}\n{COUNT}{code}')
            self.assertIn(text, str(leat("check", job, code=1)))


class Waiters(Case):
    def test_a_position(self) -> None:
        self.start()
        self.assertEqual(self.s.get(f"/q/a/count?min_position={self.hold()}").json,
                         {"n": self.sent})

    def test_control_without_the_hurry_a_position_times_out(self) -> None:
        self.start(fail="pacing_ignores_waiters")
        until("the allowance is used up", lambda: self.send() and
              self.s.job("a")["commits"] >= BURST)
        self.assertEqual(self.s.get(f"/q/a/count?min_position={self.send()}").status, 504)

    def test_a_position_of_an_upstream_job(self) -> None:
        self.start(code=COUNT + 'input:to "out"', second=COUNT.replace('"in"', '"out"'))
        for _ in range(2):
            self.assertEqual(self.s.get(f"/q/b/count?min_position={self.hold()}").json,
                             {"n": self.sent})

    def test_commands_that_read_the_files(self) -> None:
        for shards in 1, 2:
            self.start(MINUTE + ', shards = "by key"', re.sub("query.*", "", COUNT), shards=shards)
            self.s.leat("query", "a", "select n from t", "--shard", "0",
                        "--min-position", self.hold())
            self.hold()
            self.s.leat("produce", "in", "--key", "k", "--wait", "--data", self.s.data,
                        stdin='{"n": -1, "k": "a"}')
            self.assertEqual(self.count(), self.sent + 1)

    def ask(self, job: str, *options: str) -> int:
        r = self.s.leat("query", job, "select count(*) as n from t", "--json", *options)
        self.assertNotIn("Left out", r.err)
        return int(json.loads(r.out)[0]["n"])

    def test_time_travel(self) -> None:
        self.start()
        self.assertEqual(self.ask("a", "--at", self.hold()), self.sent)
        self.hold()
        self.assertEqual(self.ask("a", "--at", "2200-01-01"), self.sent)
        position = self.hold()
        self.assertIn(position, leat("why", "a", "t", str(self.sent - 1), "-d", self.s.data).out)
        position = self.hold()
        why = self.s.request("POST", "/v1/jobs/a/why",
                             {"table": "t", "key": [str(self.sent - 1)], "text": True})
        self.assertIn(position, str(why.json))

    def test_control_without_the_hurry_time_travel_reports_the_lag(self) -> None:
        self.start(fail="pacing_ignores_waiters")
        until("the allowance is used up", lambda: self.send() and
              self.s.job("a")["commits"] >= BURST)
        self.send(2)
        r = self.s.leat("query", "a", "select n from t", "--at", "2200-01-01")
        self.assertIn(f"Left out: {self.sent - self.count()} records", r.err)

    def test_a_list_of_dead_letters(self) -> None:
        self.start()
        self.hold()
        self.kafka.produce("in", 0, batch([(b"bad", b"{")]))
        self.assertIn(f"in/0@{self.sent}", leat("dlq", "list", "a", "--data", self.s.data).out)

    def test_sql_with_a_position_of_an_upstream_job(self) -> None:
        self.start(code=COUNT + 'input:to "out"', second=COUNT.replace('"in"', '"out"'))
        self.assertEqual(self.ask("b", "--min-position", self.hold()), self.sent)

    def test_a_live_query(self) -> None:
        self.start()
        self.hold()
        with closing(Subscriber(self.s, "/q/a/count")):
            self.await_all()
            self.hold()
            self.await_all()

    def test_a_tick(self) -> None:
        self.start(code=COUNT + 'every "1s" :map(function() end)')
        self.hold()
        self.await_all()

    def test_a_deadline(self) -> None:
        self.start(code=COUNT + """input:where "n == 0" :by "n" :process {
  on = function(v, ctx) ctx:deadline("d", ctx.now + 500) end,
  timer = function(name, ctx) ctx:deadline("d", ctx.now + 500) end } :into(t)""")
        self.hold()
        self.await_all()

    def test_an_operator_action(self) -> None:
        self.start()
        self.kafka.produce("in", 0, batch([(b"bad", b"{")]))
        self.s.wait_job("a", lambda job: job["parked"] == 1)
        self.hold()
        leat("dlq", "skip", "a", "1", "--reason", "test", "--data", self.s.data)
        self.assertEqual(self.count(), self.sent)

    def test_a_stop(self) -> None:
        self.start()
        self.hold()
        self.s.terminate()
        self.assertEqual(self.count(), self.sent)


if __name__ == "__main__":
    main()
