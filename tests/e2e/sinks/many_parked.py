#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Many parked deliveries outlast a switch, and bulk actions release their keys in order.

With LEAT_LONG there are 50,000, which is more than the default errors.limit.
"""
import os
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_test_server import Postgres
from tests.support.raw_kafka import batch
from tests.support.runner import size
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver

KEYS = size(100, 50_000)


class ManyParked(unittest.TestCase):
    """Each key has a record with n = 0, which is rejected, and then one with n = 1."""

    def report(self, phase):
        proc = Path(f"/proc/{self.server.process.pid}")
        ticks = sum(map(int, (proc / "stat").read_text().split()[13:15]))
        peak = int(re.search(r"VmHWM:\s*(\d+)", (proc / "status").read_text())[1]) // 1024
        print(f"{phase}: {ticks / os.sysconf('SC_CLK_TCK')} s of CPU so far, {peak} MiB")

    def leat(self, *args):
        leat(*args, "--data", self.server.data, timeout=900)

    def await_sink(self, parked, queued):
        def counts():
            return [(s["parked"], s["queued"]) for s in self.server.get("/v1/outbox").json["sinks"]]

        until(lambda: f"{parked, queued}: {counts()}", lambda: counts() == [(parked, queued)], 900)

    def park(self):
        with self.server.connect() as c:
            for n in 0, 1:
                for i in range(0, KEYS, 100):
                    records = [(b"%036d" % k, b'{"k":%d,"n":%d}' % (k, n))
                               for k in range(i, i + 100)]
                    self.assertEqual(c.produce("in", 0, batch(records))[0], 0)
        self.await_sink(KEYS, 2 * KEYS)
        self.report("parked")

    def check(self, sink, operator, fix, received):
        def save(version):
            return self.server.file("j.lua",
                                    f'job "j" {{ version = {version}, edition = 4 }}'
                                    f' from "in" {operator}')

        self.server = Server("--topic", "in=1", command="run",
                             settings=f"return {{ sinks = {{ s = {{ {sink} }} }} }}")
        self.addCleanup(self.server.close)
        self.server.args.append(save(1))
        self.server.start()
        self.park()
        self.leat("dlq", "skip", "j", "--all", "--reason", "a test")
        self.await_sink(0, 0)
        self.report("skipped")
        self.park()
        save(2)
        self.leat("reload", "j")
        self.server.wait_job("j", lambda j: j["version"] == 2 and j["parked"] == KEYS, 900)
        until("a problem", lambda: any(p["code"] == "parked"
                                       for p in self.server.get("/status").json["problems"]))
        self.assertIn(f"{KEYS} parked", self.server.leat("status", code=None).out)
        self.report("switched")
        fix()
        self.leat("dlq", "retry", "j", "--all")
        self.await_sink(0, 0)
        self.server.wait_job("j", lambda j: j["parked"] == 0)
        self.report("retried")
        by_key = [""] * KEYS
        for k, n in received():
            by_key[int(k)] += str(n)
        self.assertEqual(set(by_key), {"101"})

    def test_http(self):
        rejected = {0}
        receiver = self.enterContext(Receiver(lambda r: 422 if r.json["n"] in rejected else 200))
        self.check(f'http = "{receiver.url}"', ':http "s"', rejected.clear,
                   lambda: [(r.json["k"], r.json["n"]) for r in receiver.accepted()])

    def test_postgres(self):
        db = self.enterContext(Postgres(synchronous_commit="off")).admin
        db.sql("create table t (position serial, k bigint, n bigint constraint c check (n > 0))")
        self.check(f'postgres = "{db.url}"',
                   ':postgres("s", { table = "t", columns = "k integer, n integer" })',
                   lambda: db.sql("alter table t drop constraint c"),
                   lambda: db.sql("select k, n from t order by position"))


if __name__ == "__main__":
    main()
