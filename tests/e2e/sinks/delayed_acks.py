#!/usr/bin/python3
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
from tests.support.server import Server, main, until
from tests.support.webhook_receiver import Receiver

RECORDS = 40


def transactions(s: Server) -> int:
    """Reads the change counter of the WAL index."""
    return int(struct.unpack_from("I", Path(s.data, "jobs/j/1.db-shm").read_bytes(), 8)[0])


def waiting(s: Server) -> int:
    with closing(sqlite3.connect(f"file:{s.data}/jobs/j/1.db?mode=ro", uri=True)) as db:
        return len(db.execute("select 1 from _leat_batches union all"
                              " select 1 from _leat_deliveries").fetchall())


class DelayedAcks(unittest.TestCase):
    def run_job(self, fail: str) -> int:
        """Returns the number of transactions that the records after the first ten have cost."""
        receiver = self.enterContext(Receiver())
        s = Server("-t", "in=1", "-t", "out=1", env={"LEAT_FAIL": fail},
                   settings="return { sinks = { web = { http = '%s' } } }" % receiver.url)
        s.args.append(s.file("j.lua", 'job "j" {} local s = from "in" s:to "out" s:http "web"'))
        values = [{"n": n} for n in random.Random(1).sample(range(1000), RECORDS)]
        counts = []
        with s, s.connect() as c:
            for n, value in enumerate(values, 1):
                c.produce("in", 0, batch([(b"k", json.dumps(value).encode())]))
                receiver.wait(n)
                until("it is stored", lambda: "plain" not in fail or not waiting(s))
                counts.append(transactions(s))
            until("all is published", lambda: s.consume("out") == values)
            until("the delay ends", lambda: fail or not waiting(s))
            s.terminate()
            self.assertEqual(waiting(s), 0)
        self.assertEqual([json.loads(r.body) for r in receiver.requests], values)
        return counts[-1] - counts[9]

    def test_a_step_stores_the_acknowledgements_and_so_does_a_stop(self) -> None:
        self.assertLess(self.run_job("long_ack_delay"), 1.5 * (RECORDS - 10))

    def test_they_are_stored_when_the_traffic_ends(self) -> None:
        self.run_job("")

    def test_without_the_delay_they_cost_transactions(self) -> None:
        self.assertGreaterEqual(self.run_job("plain_delayed_acks"), 2 * (RECORDS - 10))


if __name__ == "__main__":
    main()
