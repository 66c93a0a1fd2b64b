#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests a lagging job that publishes to many partitions, where several batches share one fsync."""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, main, until

JOB = """job "spread" { version = 1, commit = { records = 100 }, errors = { limit = 1 } }
from "in" :to("out", { key = "k" })
"""
RECORDS = [{"k": f"k{n % 97}", "n": n} for n in range(2000)]


class Lagging(unittest.TestCase):
    def behind(self, records):
        """Returns a stopped server whose job has not yet read any of these records."""
        server = self.enterContext(Server("--topic", "in=1", "--topic", "out=8"))
        server.produce("in", *records)
        server.terminate()
        server.args = [*server.args, server.file("spread.lua", JOB)]
        return server

    def assert_published(self, server, records):
        until("all is published", lambda: len(server.consume("out")) >= len(records))
        by_key = sorted(server.consume("out"), key=lambda r: r["k"])
        self.assertEqual(sorted(records, key=lambda r: r["k"]), by_key)

    def test_a_kill_before_the_sync_loses_and_repeats_nothing(self):
        server = self.behind(RECORDS)
        server.env["LEAT_FAIL"] = "after_publish=kill@60"
        server.launch()
        until("the server has died", lambda: not server.is_running())
        server.kill()
        del server.env["LEAT_FAIL"]
        server.start()
        server.settled("spread")
        self.assert_published(server, RECORDS)

    def test_a_job_that_stops_publishes_what_it_has_committed(self):
        server = self.behind([*RECORDS[:550], {"n": -1}, *RECORDS[550:]])
        server.start()
        server.wait_job("spread", lambda job: job["state"] == "stopped")
        self.assert_published(server, RECORDS[:550])


if __name__ == "__main__":
    main()
