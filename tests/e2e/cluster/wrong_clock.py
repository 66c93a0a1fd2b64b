#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""A node whose clock differs from the others' is reported, and does not lead. A single
server whose clock jumps ahead keeps its records.

FAST_CLOCK_LIBRARY is the path of fast_clock.c as a library.
"""
import os
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.records import Case
from tests.support.cluster import Cluster
from tests.support.raw_kafka import EARLIEST, batch
from tests.support.server import Server, leat, main, until


def switch(node):
    """Returns the file that puts the node's clock 8 days ahead while it exists."""
    return Path(node.folder, "fast")


def reports(node):
    return [p["sentence"] for p in node.get("/v1/status").json["problems"]
            if p["code"] == "clock-skew"]


class WrongClock(Case):
    def begin(self, *args, fail=""):
        self.cluster = Cluster(*args)
        for node in self.cluster.nodes:
            node.env = {**node.env, "LD_PRELOAD": os.environ["FAST_CLOCK_LIBRARY"],
                        "FAST_CLOCK": str(switch(node)), "LEAT_FAIL": fail}
        self.enterContext(self.cluster)
        self.topic = self.create()
        self.first = self.produce(self.topic, b"first")

    def lead(self, node):
        return leat("nodes", "lead", str(node.number), "--data", node.data, code=None)

    def await_reports(self, wrong):
        sentence = f"The clock of node {wrong.number} is"
        for node in self.cluster.nodes:
            self.cluster.until("each node reports the clock", lambda node=node: any(
                sentence in s and "ahead of the other nodes'" in s for s in reports(node)))

    def expect_another_leader(self, wrong):
        self.cluster.until("another node serves",
                           lambda: self.cluster.find_leader() not in (None, wrong))
        second = self.produce(self.topic, b"second")
        self.await_equal_copies(self.topic)
        found = self.values(self.topic)
        self.assertEqual((found[self.first], found[second]), (b"first", b"second"))

    def test_a_leader_hands_over_and_may_lead_again_once_it_is_corrected(self):
        self.begin()
        wrong = self.cluster.in_sync()
        switch(wrong).touch()
        self.await_reports(wrong)
        self.expect_another_leader(wrong)
        self.cluster.until("it is refused", lambda: "is wrong" in self.lead(wrong).err)
        switch(wrong).unlink()
        self.cluster.until("the problem clears", lambda: not any(map(reports, self.cluster.nodes)))
        self.cluster.until("it may lead", lambda: self.lead(wrong).code == 0)

    def test_a_node_that_is_elected_after_a_restart_hands_over(self):
        self.begin()
        wrong = self.cluster.nodes[2]
        self.cluster.in_sync()
        for node in self.cluster.nodes:
            node.kill()
            node.args = ["--node-timeout", "1s" if node is wrong else "3s"]
        switch(wrong).touch()
        self.cluster.start()
        self.await_reports(wrong)
        self.expect_another_leader(wrong)

    def test_a_follower_leaves_the_load_balancer_and_calls_no_token_expired(self):
        self.begin()
        _, login = self.cluster.add_token("--admin", "--expires", "2d")
        wrong = self.cluster.followers()[0]
        switch(wrong).touch()
        self.cluster.until("the probe fails",
                           lambda: wrong.get("/healthz/serving").body.startswith("clock-skew"))
        self.assertEqual(wrong.get("/readyz").status, 200)
        self.cluster.until("it defers", lambda: wrong.get("/v1/tokens", login).status == 503)
        switch(wrong).unlink()
        self.cluster.until("the probe passes", lambda: wrong.get("/healthz/serving").status == 200)
        self.cluster.until("the token works", lambda: wrong.get("/v1/tokens", login).status == 200)

    def test_control_without_the_comparison_it_leads(self):
        self.begin(fail="trust_any_clock")
        wrong = self.cluster.followers()[0]
        switch(wrong).touch()
        self.cluster.until("the others have read its clock", lambda: all(
            reports(node) for node in self.cluster.nodes))
        self.cluster.until("it serves", lambda: self.lead(wrong).code == 0 and wrong.is_serving())


class SingleServer(unittest.TestCase):
    def begin(self, check_ms):
        """Starts a server with two records from before its start, and one from after it."""
        setting = f'["log.retention.check.interval.ms"] = {check_ms}'
        self.server = server = Server(settings=f"return {{ broker = {{ {setting} }} }}")
        server.env = {"LD_PRELOAD": os.environ["FAST_CLOCK_LIBRARY"],
                      "FAST_CLOCK": str(switch(server))}
        self.enterContext(server)
        with server.connect() as c:
            c.create_topics({"old": 1, "new": 1})
            c.produce("old", 0, batch([(None, b"1"), (None, b"2")]))
        server.terminate()
        server.start()
        with server.connect() as c:
            c.produce("new", 0, batch([(None, b"1"), (None, b"2")]))
        return server

    def start_of(self, topic):
        with self.server.connect() as c:
            return c.list_offsets(topic, 0, EARLIEST)[-1]

    def test_records_are_kept_and_reported_until_the_clock_returns(self):
        server = self.begin(20)
        switch(server).touch()
        until("the jump is noticed", lambda: reports(server) or self.start_of("old") > 0)
        self.assertEqual((self.start_of("old"), self.start_of("new")), (0, 0))
        self.assertIn("has jumped ahead", reports(server)[0])
        switch(server).unlink()
        until("the problem clears", lambda: not reports(server))
        self.assertEqual((self.start_of("old"), self.start_of("new")), (0, 0))

    def test_delete_records_does_not_apply_a_jump_that_retention_has_not_seen(self):
        server = self.begin(3600000)
        switch(server).touch()
        with server.connect() as c:
            c.delete_records("new", 0, 1)
        self.assertEqual(self.start_of("new"), 1)

    def test_a_long_downtime_expires_records_and_is_logged(self):
        server = self.begin(20)
        server.terminate()
        Path(server.data, "clock").unlink()  # which ends the hold
        switch(server).touch()
        server.start()
        until("it is logged", lambda: "retention has deleted records" in server.trace())
        self.assertEqual((self.start_of("old"), self.start_of("new")), (2, 2))


if __name__ == "__main__":
    main()
