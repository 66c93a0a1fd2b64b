#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The default retention waits for the unread input of deployed jobs, and any retention warns before
it deletes such input.

FAST_CLOCK_LIBRARY is the path of fast_clock.c as a library.
"""
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.held_expiry import clock_env
from tests.support.cluster import Cluster
from tests.support.raw_kafka import EARLIEST, batch
from tests.support.server import Server, leat, main, until

SETTINGS = """return { broker = { ["log.retention.check.interval.ms"] = 50, %s },
                       topics = { ["in"] = { partitions = %d, %s }, witness = {} }, %s }"""
JOB = """job "sales" { version = %d, errors = { park = "%s" }, rebuild = { keep = "90d" } }
from "in" :into(table "sales" "id integer primary key, n integer")
"""
STOPS, PARKS = JOB % (1, "stop"), JOB % (1, "record")
BAD = {"id": 2, "n": "bad"}


def settings(broker="", topic="", partitions=1, more=""):
    return SETTINGS % (broker, partitions, topic, more)


def start_of(server, topic, partition=0):
    with server.connect() as c:
        return c.list_offsets(topic, partition, EARLIEST)[-1]


def problem(server, code):
    return next((p for p in server.get("/v1/status").json["problems"] if p["code"] == code), None)


def await_problem(server, code):
    return until(lambda: f"{code}\n{server.get('/v1/status').body}\n{server.trace()}",
                 lambda: problem(server, code), 30)


def forget_clock(server):
    """Keeps a stopped server from doubting the clock at its next start."""
    Path(server.data, "clock").unlink(missing_ok=True)


class SingleServer(unittest.TestCase):
    def begin(self, *args, code=STOPS, **more):
        self.fast = Path(self.enterContext(tempfile.TemporaryDirectory()), "fast")
        self.server = Server(*args, env=clock_env(self.fast), settings=settings(**more))
        self.server.args.append(self.server.file("sales.lua", code))
        self.enterContext(self.server).produce("witness", {})
        return self.server

    def begin_stopped(self, *args, **more):
        server = self.begin(*args, **more)
        server.produce("in", {"id": 1, "n": 1})
        server.wait_job("sales", lambda job: job["records_in"] == 1)
        server.produce("in", BAD, {"id": 3, "n": 1})
        await_problem(server, "job-stopped")
        return server

    def restart(self, days=15, code=None):
        self.server.terminate()
        forget_clock(self.server)
        self.server.env |= clock_env(self.fast, days)
        self.fast.touch()
        if code is not None:
            self.server.file("sales.lua", code)
        self.server.start()

    def expect_held(self, reader="job sales"):
        found = await_problem(self.server, "retention-waiting")
        self.assertIn(f"topic in that {reader} has not read", found["sentence"])
        self.assertEqual((found["job"], found["outage"]), ("sales", False))
        self.assertEqual(start_of(self.server, "witness"), 1)
        self.assertEqual(start_of(self.server, "in"), 0)

    def expect_deleted(self, end=3):
        until(self.server.trace, lambda: start_of(self.server, "in") == end, 30)

    def test_a_stopped_job_keeps_its_input_until_it_has_read_it(self):
        server = self.begin_stopped()
        self.restart()
        self.expect_held()
        self.assertIn('code="retention-waiting"} 1', server.get("/metrics").body)
        self.restart(code="this is no job")
        self.expect_held()
        self.restart(code=PARKS)
        self.expect_deleted()
        self.assertEqual(server.leat("query", "sales", "select count(*) from sales",
                                     "--csv").out.split()[-1], "2")
        until("the problem ends", lambda: not problem(server, "retention-waiting"))

    def test_a_job_that_has_not_begun(self):
        server = self.begin(code=STOPS + 'from "absent" :to "witness"')
        server.produce("in", {"id": 1, "n": 1})
        self.restart()
        self.expect_held()

    def test_below_the_floor_the_oldest_records_go_first(self):
        server = self.begin(partitions=3, code=STOPS + 'from "absent" :to "witness"',
                            broker=f'["log.retention.min.free.bytes"] = {2 ** 52}')
        for days, partition in enumerate((1, 2, 0)):
            self.restart(days)
            with server.connect() as c:
                c.produce("in", partition, batch([(None, b"{}")]))
        self.restart()
        until(server.trace, lambda: "topic in/0: retention has deleted" in server.trace())
        self.assertEqual(re.findall(r"topic in/(.): retention", server.trace()), ["1", "2", "0"])

    def test_each_shard_holds_its_own_partitions(self):
        server = self.begin(partitions=2, more="shards = { sales = 2 }",
                            code=STOPS.replace("version = 1", 'shards = "by key"'))
        with server.connect() as c:
            c.produce("in", 1, batch([(b"1", b"no JSON")]))
        await_problem(server, "job-stopped")
        self.restart()
        self.assertIn("job sales/1of2", await_problem(server, "retention-waiting")["sentence"])
        self.assertEqual(start_of(server, "in", 1), 0)

    def test_control_a_topic_that_sets_the_default_value_is_obeyed(self):
        server = self.begin_stopped(topic='retention = "7d"')
        self.assertIsNone(problem(server, "records-at-risk"))
        self.restart(5)
        found = await_problem(server, "records-at-risk")
        self.assertRegex(found["sentence"], "In (1d|47h).* topic in that job sales has not read")
        self.assertEqual(start_of(server, "in"), 0)
        self.restart()
        self.expect_deleted()

    def test_control_a_broker_that_sets_the_default_value_is_obeyed(self):
        self.begin_stopped(broker='["log.retention.hours"] = 168')
        self.restart()
        self.expect_deleted()

    def test_a_limit_of_the_size_warns(self):
        server = self.begin_stopped(topic="retention_bytes = 4000000")
        with server.connect() as c:
            for _ in range(5):
                c.produce("in", 0, batch([(None, bytes(600000))]))
        self.assertIn("After another", await_problem(server, "records-at-risk")["sentence"])
        self.assertEqual(start_of(server, "in"), 0)

    def test_a_removed_job_holds_nothing(self):
        self.begin_stopped().args.pop()
        self.restart()
        self.expect_deleted()

    def test_a_kept_version_holds_without_a_problem(self):
        server = self.begin()
        server.produce("in", {"id": 1, "n": 1})
        server.wait_job("sales", lambda job: job["records_in"] == 1)
        self.restart(0, JOB % (2, "stop"))
        until("the switch", lambda: "kept" in Path(server.data, "jobs/sales/versions").read_text())
        server.produce("in", {"id": 2, "n": 1})
        server.settled("sales")
        self.restart()
        until("retention runs", lambda: "retention has deleted" in server.trace())
        self.assertEqual(start_of(server, "in"), 0)
        self.assertIsNone(problem(server, "retention-waiting"))

    def test_the_floor_of_free_space(self):
        server = self.begin_stopped()
        free = shutil.disk_usage(server.data).free
        server.file("leat.lua", settings(f'["log.retention.min.free.bytes"] = {free // 2}'))
        self.restart()
        self.assertIn("free some space", await_problem(server, "records-at-risk")["sentence"])
        self.assertEqual(start_of(server, "in"), 0)
        server.file("leat.lua", settings(f'["log.retention.min.free.bytes"] = {free * 100}'))
        self.restart()
        self.expect_deleted()
        until(server.trace, lambda: "offsets 1 to 2, which job sales has not" in server.trace())


class ThreeNodes(unittest.TestCase):
    def begin_stopped(self):
        """Returns a cluster whose job has been stopped for longer than the retention."""
        fast = Path(self.enterContext(tempfile.TemporaryDirectory()), "fast")
        cluster = self.enterContext(Cluster(jobs={"sales.lua": STOPS}, settings=settings(),
                                            env=clock_env(fast, 15)))
        leader = cluster.settle()
        cluster.until("the job runs", lambda: leader.get("/healthz/jobs").status == 200)
        leader.produce("witness", {})
        leader.produce("in", BAD, {"id": 3, "n": 1})
        await_problem(leader, "job-stopped")
        for node in cluster.nodes:
            node.kill()
            forget_clock(node)
        fast.touch()
        return cluster.start()

    def test_a_retired_job_holds_nothing(self):
        cluster = self.begin_stopped()
        leader = cluster.leader()
        await_problem(leader, "retention-waiting")
        leat("retire", "sales", "--data", leader.data)
        cluster.until("the input expires", lambda: start_of(leader, "in") == 2)

    def test_no_node_deletes_what_a_stopped_job_has_not_read(self):
        cluster = self.begin_stopped()
        for _ in range(2):
            leader = cluster.leader()
            for node in cluster.awake():
                cluster.until("the job is named", lambda n=node: (
                    problem(n, "retention-waiting") or {}).get("job") == "sales")
            cluster.until("retention runs", lambda n=leader: start_of(n, "witness") == 1)
            self.assertEqual(len(leader.consume("in")), 2)
            if len(cluster.awake()) == 3:
                cluster.settle().kill()
        for node in cluster.awake():
            node.file("sales.lua", PARKS)
        leat("reload", "sales", "--data", leader.data)
        cluster.until("the input expires", lambda: start_of(leader, "in") == 2)
        self.assertEqual(leader.leat("query", "sales", "select id from sales",
                                     "--csv").out.split(), ["id", "3"])


if __name__ == "__main__":
    main()
