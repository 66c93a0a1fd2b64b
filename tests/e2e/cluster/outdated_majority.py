#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A majority whose directories are outdated cannot take committed data from the third node."""
import json
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.records import Case, stored
from tests.support.cluster import DETECTING, Cluster
from tests.support.server import leat, main


def identity(node):
    return json.loads(Path(node.data, "node").read_text())


class OutdatedMajority(Case):
    def kill_all(self):
        """Pauses the nodes first, so that none sees another leave the in-sync set."""
        for node in self.cluster.awake():
            node.pause()
        for node in self.cluster.nodes:
            node.kill()

    def begin(self, **env):
        """Leaves all nodes stopped. Only `current` has what was committed after the copy."""
        # A node is sent at most one snapshot in an election timeout.
        self.cluster = self.enterContext(Cluster(*DETECTING, env=env))
        self.restored, self.stopped, self.current = self.cluster.nodes
        self.old_topic = self.create()
        self.produce(self.old_topic, b"first")
        self.cluster.until("the starts are recorded", lambda: all(
            identity(node)["recorded"] for node in self.cluster.nodes))
        self.cluster_id = self.cluster.settle().view().cluster_id
        for node in self.cluster.nodes:
            node.pause()
        shutil.copytree(self.restored.data, f"{self.restored.data}.old")
        self.stopped.kill()
        self.restored.resume()
        self.current.resume()
        self.new_topic = self.create()
        self.offsets = {t: self.produce(t, b"second") for t in (self.old_topic, self.new_topic)}

    def restore(self):
        self.kill_all()
        shutil.rmtree(self.restored.data)
        shutil.move(f"{self.restored.data}.old", self.restored.data)
        for node in self.cluster.nodes:
            node.args = ["--node-timeout", "1s"]

    def expect_all(self):
        for topic, offset in self.offsets.items():
            self.assertEqual(self.values(topic).get(offset), b"second")

    def start_until_logged(self, node, text):
        log = Path(node.trace_path)
        before = len(log.read_text())
        node.start()
        self.cluster.until(f"it logs: {text}", lambda: text in log.read_text()[before:])

    def test_a_node_that_is_reachable_is_elected(self):
        self.begin()
        self.restore()
        self.current.args = ["--node-timeout", "30s"]
        self.current.start()
        self.start_until_logged(self.stopped, "asks for no votes")
        self.current.kill()
        self.current.args = self.stopped.args
        self.start_until_logged(self.current, "(this node) was elected")
        self.cluster.start()
        self.expect_all()

    def test_an_outdated_log_beside_newer_metadata_does_not_start(self):
        self.begin()
        self.cluster.until("the topic is applied", lambda: stored(self.restored, self.new_topic))
        self.kill_all()
        for path in Path(self.restored.data).glob("raft.db*"):
            path.unlink()
        for path in Path(f"{self.restored.data}.old").glob("raft.db*"):
            shutil.copy(path, self.restored.data)
        self.assertIn("empty it, and the other nodes will fill it", self.restored.refused())

    def serve_without_the_current_node(self, n_topics):
        self.restore()
        self.restored.start()
        self.stopped.start()
        for _ in range(n_topics):
            self.create()
        self.produce(self.old_topic, b"other")
        self.current.start()

    def expect_reports(self):
        number = identity(self.current)["node"]
        advice = f"`leat nodes recover` on node {number}"
        for node in (self.current, self.stopped):
            self.cluster.until("the problem is reported", lambda node=node: any(
                advice in p["sentence"] for p in node.get("/v1/status").json["problems"]))
        self.assertIn("Neither follows the other", self.current.trace())
        for topic in self.offsets:
            self.assertIn(b"second", stored(self.current, topic))

    def test_a_node_that_returns_later_keeps_its_data_and_can_be_recovered(self):
        self.begin()
        self.serve_without_the_current_node(1)
        self.expect_reports()
        self.kill_all()
        leat("nodes", "recover", f"--confirm={self.cluster_id}", "--data", self.current.data)
        self.restored.erase()
        self.stopped.erase()
        self.cluster.start()
        self.expect_all()

    def test_a_snapshot_does_not_replace_its_metadata_and_it_can_be_emptied(self):
        self.begin(LEAT_FAIL="raft_snapshot_often")
        self.current.kill()
        self.current.start()
        self.cluster.until("the start is recorded", lambda: identity(self.current)["recorded"])
        self.serve_without_the_current_node(40)
        self.expect_reports()
        self.current.erase()
        self.cluster.start()
        self.cluster.until("the problem has ended",
                           lambda: not self.stopped.get("/v1/status").json["problems"])

    def test_a_compacted_log_is_compared_although_no_start_is_missing(self):
        self.begin(LEAT_FAIL="raft_snapshot_often")
        self.serve_without_the_current_node(40)
        self.expect_reports()

    def test_control_without_a_history_nothing_is_noticed(self):
        self.begin(LEAT_FAIL="raft_snapshot_often,raft_no_history")
        self.serve_without_the_current_node(40)
        self.cluster.until("an acknowledged record is lost",
                           lambda: b"other" in (copy := stored(self.current, self.old_topic) or b"")
                           and b"second" not in copy)
        self.assertNotIn("Neither follows the other", self.current.trace())


if __name__ == "__main__":
    main()
