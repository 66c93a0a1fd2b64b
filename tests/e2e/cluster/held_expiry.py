#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Nothing is deleted by age, and the server warns, after its clock has jumped ahead or if it starts
with a clock that is far ahead.

FAST_CLOCK_LIBRARY is the path of fast_clock.c as a library.
"""
import os
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.records import Case
from tests.support.cluster import Cluster
from tests.support.hosting_cases import clock_reports
from tests.support.raw_kafka import EARLIEST, batch
from tests.support.server import Server, leat, main, until

SETTINGS = """return { broker = { ["log.retention.check.interval.ms"] = 20,
                                  ["log.cleaner.backoff.ms"] = 20 } }"""
COUNTER = """job "counter" { version = %d, edition = 4 }
local n = entity "n" { evolve = function(s, e) end }
n:command "open" { create = true, decide = function(c, s, ctx) ctx:event("Opened", {}) end }
n:events() :aggregate { n = count() } :into "opened"
"""


def clock_env(switch, days=365):
    return {"LD_PRELOAD": os.environ["FAST_CLOCK_LIBRARY"], "FAST_CLOCK": str(switch),
            "FAST_CLOCK_DAYS": str(days)}


class SingleServer(unittest.TestCase):
    def begin(self, job=None):
        self.fast = Path(self.enterContext(tempfile.TemporaryDirectory()), "fast")
        self.server = Server(env=clock_env(self.fast), settings=SETTINGS)
        if job is not None:
            self.server.args.append(self.server.file("job.lua", job))
        return self.enterContext(self.server)

    def restart_ahead(self, days=365):
        self.server.terminate()
        self.server.env |= clock_env(self.fast, days)
        self.fast.touch()
        self.server.start()

    def expect_held(self, *kinds):
        until(lambda: f"{kinds} are reported: {clock_reports(self.server)}\n{self.server.trace()}",
              lambda: all(f" {kind}" in "".join(clock_reports(self.server)) for kind in kinds), 30)
        for kind in kinds:
            until("it is logged", lambda k=kind: f": {k}. If the clock" in self.server.trace())

    def start_of(self, topic):
        with self.server.connect() as c:
            return c.list_offsets(topic, 0, EARLIEST)[-1]

    def values(self):
        with self.server.connect() as c:
            return [r.value for r in c.records("latest", 0)]

    def fill(self):
        """Writes a record of an idempotent producer, and a tombstone with a delete horizon."""
        with self.server.connect() as c:
            c.create_topics({"t": 1})
            c.create_topics({"latest": 1},
                            [("cleanup.policy", "compact"), ("max.compaction.lag.ms", "1")])
            producer = c.init_producer_id()[1]
            self.sent = batch([(None, b"1")], producer_id=producer, epoch=0, sequence=0)
            self.assertEqual(c.produce("t", 0, self.sent)[:2], (0, 0))
            c.produce("latest", 0, batch([(b"k", b"1"), (b"k", None), (b"other", b"2")]))
        until("the topic is compacted", lambda: self.values() == [None, b"2"])

    def expect_filled(self):
        self.expect_held("records", "producer ids", "tombstones and replaced records")
        self.assertEqual((self.start_of("t"), self.values()), (0, [None, b"2"]))
        self.expect_duplicate()

    def expect_duplicate(self):
        with self.server.connect() as c:
            self.assertEqual(c.produce("t", 0, self.sent)[:2], (0, 0))

    def open(self, key):
        """Sends the command that creates an entity, which fails unless the key has its result."""
        leat("send", "counter", "open", "{}", "--id", key, "--key", key, "--data", self.server.data)

    def test_a_jump_is_held_across_a_restart(self):
        server = self.begin()
        self.fill()
        server.terminate()
        server.start()
        self.expect_duplicate()  # opens the partition
        self.fast.touch()
        self.expect_filled()
        self.restart_ahead()
        self.expect_filled()

    def test_a_start_is_held_until_the_clock_is_corrected(self):
        server = self.begin()
        self.fill()
        with server.connect() as c:
            self.assertEqual(c.offset_commit("g", "t", 0, 1), 0)
        for _ in range(2):
            self.restart_ahead()
            self.expect_held("committed offsets")
            self.expect_filled()
        self.assertIn("was stopped for a long time, or its clock is ahead",
                      clock_reports(server)[0])
        self.fast.unlink()
        until("the problem clears", lambda: not clock_reports(server))
        with server.connect() as c:
            self.assertEqual(c.offset_fetch("g", "t", 0)[:2], (0, 1))

    def test_the_hold_ends(self):
        server = self.begin()
        self.fill()
        self.restart_ahead()
        server.terminate()
        clock = Path(server.data, "clock")
        time_ms, ahead_ms, _ = clock.read_text().split()
        clock.write_text(f"{time_ms} {ahead_ms} 1\n")
        server.start()
        until("the data expires", lambda: (self.start_of("t"), self.values()) == (1, [b"2"]))
        until("the problem clears", lambda: not clock_reports(server))

    def test_size_limits_apply(self):
        server = self.begin()
        self.fill()
        with server.connect() as c:
            c.create_topics({"big": 1}, [("segment.bytes", "1048576")])
            for _ in range(4):
                c.produce("big", 0, batch([(None, bytes(600000))]))
        self.restart_ahead()
        self.expect_held("records")
        server.leat("topics", "set", "big", "retention.bytes=1")
        until("old segments are deleted", lambda: self.start_of("big") == 3)

    def test_a_weekend_is_quiet(self):
        server = self.begin()
        self.fill()
        self.restart_ahead(3)
        until("the tombstone expires", lambda: self.values() == [b"2"])
        self.assertEqual(clock_reports(server), [])
        self.assertNotIn("clock", server.trace().replace(server.folder, ""))
        self.assertIn("stopped for about 3d", server.trace())

    def test_an_idempotency_key_outlives_a_jump(self):
        self.begin(COUNTER % 1)
        self.open("a")
        self.fast.touch()
        self.open("b")
        self.open("a")
        self.expect_held("command results")

    def test_an_old_version_is_kept(self):
        server = self.begin(COUNTER % 1)
        self.open("a")
        server.terminate()
        server.file("job.lua", COUNTER % 2)
        server.start()
        versions = Path(server.data, "jobs/counter/versions")
        until(lambda: f"the switch\n{versions.read_text()}", lambda: "kept" in versions.read_text())
        self.restart_ahead()
        self.expect_held("old versions of jobs")
        self.assertTrue(versions.with_name("1.db").exists())


class WholeCluster(Case):
    def test_all_nodes_start_with_the_same_wrong_clock(self):
        fast = Path(self.enterContext(tempfile.TemporaryDirectory()), "fast")
        self.cluster = self.enterContext(Cluster(env=clock_env(fast)))
        topic = self.create()
        first = self.produce(topic, b"first")
        self.await_equal_copies(topic)
        for node in self.cluster.nodes:
            node.kill()
        fast.touch()
        self.cluster.start()
        self.cluster.until("the leader reports it", lambda: any(
            "or its clock is ahead" in s for s in clock_reports(self.cluster.leader())))
        self.assertEqual(self.values(topic)[first], b"first")


if __name__ == "__main__":
    main()
