#!/usr/bin/env python3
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

from tests.e2e.cluster.records import Case, stored
from tests.support.cluster import Cluster
from tests.support.cluster_job_case import ClusterJobCase
from tests.support.hosting_cases import WrongClocks, clock_reports, clock_switch
from tests.support.raw_kafka import EARLIEST, batch
from tests.support.server import Server, main, until


def give_clocks(cluster, fail=""):
    for node in cluster.nodes:
        node.env = {**node.env, "LD_PRELOAD": os.environ["FAST_CLOCK_LIBRARY"],
                    "FAST_CLOCK": str(clock_switch(node)), "LEAT_FAIL": fail}
    return cluster


def await_reports(cluster, wrong):
    sentence = f"The clock of node {wrong.number} is"
    for node in cluster.nodes:
        cluster.until("each node reports the clock", lambda node=node: any(
            sentence in s and "ahead of the other nodes'" in s for s in clock_reports(node)))


class Leader(WrongClocks, ClusterJobCase):
    def start_three(self):
        leader = give_clocks(self.create()).start().leader()
        self.feed(1)
        self.expect(leader)
        return leader

    def expect_unfit(self, wrong):
        await_reports(self.cluster, wrong)
        self.assertIn("is wrong",
                      self.command(wrong, "nodes", "lead", str(wrong.number), code=1).err)
        self.feed(4)
        self.expect(wrong)
        self.until("all copies are equal",
                   lambda: len({stored(node, "out") for node in self.cluster.nodes}) == 1)


class WrongClock(Case):
    def begin(self, fail=""):
        self.cluster = self.enterContext(give_clocks(Cluster(), fail))
        self.topic = self.create()
        self.first = self.produce(self.topic, b"first")

    def expect_another_leader(self, wrong):
        self.cluster.until("another node serves",
                           lambda: self.cluster.find_leader() not in (None, wrong))
        second = self.produce(self.topic, b"second")
        self.await_equal_copies(self.topic)
        found = self.values(self.topic)
        self.assertEqual((found[self.first], found[second]), (b"first", b"second"))

    def test_a_node_that_is_elected_after_a_restart_hands_over(self):
        self.begin()
        wrong = self.cluster.nodes[2]
        self.cluster.settle()
        for node in self.cluster.nodes:
            node.kill()
            node.args = ["--node-timeout", "1s" if node is wrong else "3s"]
        clock_switch(wrong).touch()
        self.cluster.start()
        await_reports(self.cluster, wrong)
        self.expect_another_leader(wrong)

    def test_a_follower_leaves_the_load_balancer_and_calls_no_token_expired(self):
        self.begin()
        login = self.cluster.add_token("app", "--admin", "--expires", "2d")
        wrong = self.cluster.followers()[0]
        clock_switch(wrong).touch()
        self.cluster.until("the probe fails",
                           lambda: wrong.get("/healthz/serving").body.startswith("clock-skew"))
        self.assertEqual(wrong.get("/readyz").status, 200)
        self.cluster.until("it defers", lambda: wrong.get("/v1/tokens", login).status == 503)
        clock_switch(wrong).unlink()
        self.cluster.until("the probe passes", lambda: wrong.get("/healthz/serving").status == 200)
        self.cluster.until("the token works", lambda: wrong.get("/v1/tokens", login).status == 200)

    def test_control_without_the_comparison_it_leads(self):
        self.begin(fail="trust_any_clock")
        wrong = self.cluster.followers()[0]
        clock_switch(wrong).touch()
        self.cluster.until("the others have read its clock", lambda: all(
            clock_reports(node) for node in self.cluster.nodes))
        self.cluster.hand_over(wrong)


class SingleServer(unittest.TestCase):
    def begin(self, check_ms):
        """Starts a server with two records from before its start, and one from after it."""
        setting = f'["log.retention.check.interval.ms"] = {check_ms}'
        self.server = server = Server(settings=f"return {{ broker = {{ {setting} }} }}")
        server.env = {"LD_PRELOAD": os.environ["FAST_CLOCK_LIBRARY"],
                      "FAST_CLOCK": str(clock_switch(server))}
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
        clock_switch(server).touch()
        until("the jump is noticed", lambda: clock_reports(server) or self.start_of("old") > 0)
        self.assertEqual((self.start_of("old"), self.start_of("new")), (0, 0))
        self.assertIn("has jumped ahead", clock_reports(server)[0])
        clock_switch(server).unlink()
        until("the problem clears", lambda: not clock_reports(server))
        self.assertEqual((self.start_of("old"), self.start_of("new")), (0, 0))

    def test_delete_records_does_not_apply_a_jump_that_retention_has_not_seen(self):
        server = self.begin(3600000)
        clock_switch(server).touch()
        with server.connect() as c:
            c.delete_records("new", 0, 1)
        self.assertEqual(self.start_of("new"), 1)

    def test_a_long_downtime_expires_records_and_is_logged(self):
        server = self.begin(20)
        server.terminate()
        Path(server.data, "clock").unlink()  # which ends the hold
        clock_switch(server).touch()
        server.start()
        until("it is logged", lambda: "retention has deleted records" in server.trace())
        self.assertEqual((self.start_of("old"), self.start_of("new")), (2, 2))


if __name__ == "__main__":
    main()
