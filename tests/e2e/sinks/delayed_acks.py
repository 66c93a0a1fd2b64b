#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that acknowledgements under steady traffic cost no transaction, and change no result."""
import json
import random
import sqlite3
import struct
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver

RECORDS = 40
COPY = 'job "j" { version = 1 } from "in" :to "out"'


def transactions(s: Server) -> int:
    """Reads the change counter of the WAL index."""
    return int(struct.unpack_from("I", Path(s.data, "jobs/j/1.db-shm").read_bytes(), 8)[0])


def waiting(s: Server, table: str = "_leat_batches") -> int:
    with closing(sqlite3.connect(f"file:{s.data}/jobs/j/1.db?mode=ro", uri=True)) as db:
        return len(db.execute(f"select 1 from {table}").fetchall())


class DelayedAcks(unittest.TestCase):
    def run_job(self, fail: str = "long_ack_delay", code: str = COPY) -> int:
        """Returns the number of transactions that the records after the first ten have cost."""
        receiver = self.enterContext(Receiver())
        s = Server("-t", "in=1", "-t", "out=1", env={"LEAT_FAIL": fail},
                   settings="return { sinks = { web = { http = '%s' } } }" % receiver.url)
        s.args.append(s.file("j.lua", code))
        self.s = self.enterContext(s)
        self.values = [{"n": n} for n in random.Random(1).sample(range(1000), RECORDS)]
        counts = []
        with s.connect() as c:
            for n, value in enumerate(self.values):
                c.produce("in", 0, batch([(b"k", json.dumps(value).encode())]))
                self.assertTrue(c.fetch("out", 0, n, max_wait_ms=30000).data)
                if ":http" in code:
                    receiver.wait(n + 1)
                until("it is stored", lambda: "plain" not in fail or not waiting(s))
                counts.append(transactions(s))
        self.assertEqual(s.consume("out"), self.values)
        return counts[-1] - counts[9]

    def await_empty(self, table: str = "_leat_batches") -> None:
        until(f"{table} is empty", lambda: not waiting(self.s, table), 20)  # less than the delay

    def test_a_step_stores_the_acknowledgements_and_so_does_a_stop(self) -> None:
        self.assertLess(self.run_job(), 1.5 * (RECORDS - 10))
        self.s.terminate()
        self.assertEqual(waiting(self.s), 0)

    def test_they_are_stored_when_the_traffic_ends(self) -> None:
        self.run_job("")
        self.await_empty()

    def test_without_the_delay_they_cost_transactions(self) -> None:
        self.assertGreaterEqual(self.run_job("plain_delayed_acks"), 2 * (RECORDS - 10))

    def test_a_kill_repeats_no_output(self) -> None:
        self.run_job()
        self.s.kill()
        self.assertGreater(waiting(self.s), 0)
        self.s.start()
        self.await_empty()
        self.assertEqual(self.s.consume("out"), self.values)

    def test_a_waiter_ends_the_delay(self) -> None:
        self.run_job(code=COPY + ' query "one" { sql = "select 1" }')
        self.s.get(f"/q/j/one?min_position=in:0@{RECORDS}")
        self.await_empty()

    def test_a_switch_ends_the_delay(self) -> None:
        self.run_job()
        self.s.file("j.lua", COPY.replace("version = 1", "version = 2"))
        leat("reload", "j", "--data", self.s.data)
        self.s.wait_job("j", lambda job: job["version"] == 2, 30)
        self.assertEqual(self.s.consume("out"), self.values)

    def test_a_sink_can_be_removed_under_steady_traffic(self) -> None:
        self.run_job(code='job "j" { version = 1 } local s = from "in" s:to "out" s:http "web"')
        self.await_empty("_leat_deliveries")
        leat("plan", self.s.file("next.lua", COPY), "--data", self.s.data)


if __name__ == "__main__":
    main()
