#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""A node whose clock differs from the others' is reported, and does not lead.

FAST_CLOCK_LIBRARY is the path of fast_clock.c as a library.
"""
import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.cluster.records import Case
from tests.support.cluster import Cluster
from tests.support.server import leat, main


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

    def test_control_without_the_comparison_it_leads(self):
        self.begin(fail="trust_any_clock")
        wrong = self.cluster.followers()[0]
        switch(wrong).touch()
        self.cluster.until("the others have read its clock", lambda: all(
            reports(node) for node in self.cluster.nodes))
        self.cluster.until("it serves", lambda: self.lead(wrong).code == 0 and wrong.is_serving())


if __name__ == "__main__":
    main()
