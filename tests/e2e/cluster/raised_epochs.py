#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A leader epoch that is raised to one of the cluster's past replaces no acknowledged record."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.records import Case, directory, stored
from tests.support.cluster import Cluster
from tests.support.raw_kafka import batch
from tests.support.server import main

EPOCH_AT = 12  # the position of the leader epoch in a batch


def epoch_of(data):
    return int.from_bytes(data[EPOCH_AT:EPOCH_AT + 4])


class RaisedEpochs(Case):
    def setUp(self):
        self.cluster = self.enterContext(Cluster())

    def write_to_the_leader_alone(self, topic):
        """Kills all nodes. Returns the leader, which has stored a record that the others lack."""
        leader = self.cluster.settle()
        followers = [node for node in self.cluster.nodes if node is not leader]
        with leader.connect() as c:
            c.list_offsets(topic, 0)
            for follower in followers:
                follower.pause()
            for follower in followers:
                follower.kill()
            error, _ = c.produce(topic, 0, batch([(None, b"lost")]), acks=1)
        leader.kill()
        self.assertEqual(error, 0)
        return leader

    def test_a_batch_does_not_pass_for_the_one_that_has_replaced_it(self):
        topic = self.create()
        old = self.write_to_the_leader_alone(topic)
        for node in self.cluster.nodes:
            if node is not old:
                node.args = ["--node-timeout", "1s"]
                node.launch()
        self.produce(topic, b"kept")
        with open(next(directory(old, topic).glob("*.log")), "r+b") as segment:
            segment.seek(EPOCH_AT)
            segment.write(epoch_of(stored(self.cluster.leader(), topic)).to_bytes(4))
        self.cluster.start()
        self.await_equal_copies(topic)
        self.assertIn(b"kept", self.values(topic).values())

    def kill_all(self, favourite, topic):
        for node in self.cluster.awake():
            node.pause()
        for node in self.cluster.nodes:
            node.kill()
            node.args = ["--node-timeout", "1s" if node is favourite else "30s"]
            for path in directory(node, topic).glob("*.truncated"):
                path.unlink()

    def expect_no_truncation(self, topic):
        self.cluster.start()
        self.produce(topic, b"last")
        self.await_equal_copies(topic)
        for node in self.cluster.nodes:
            for path in directory(node, topic).glob("*.truncated"):
                self.assertNotIn(b"kept", path.read_bytes())

    def test_a_last_batch_does_not_truncate_the_other_copies(self):
        self.cluster.until("the level is raised", lambda: any(
            "which is now in use" in node.trace() for node in self.cluster.nodes))
        topic = self.create()
        first = self.cluster.settle()
        self.produce(topic, b"kept")
        self.await_equal_copies(topic)
        first.kill()  # so that the raised epoch is one of the past
        leaders = (first, self.cluster.leader())
        victim = next(node for node in self.cluster.nodes if node not in leaders)
        self.kill_all(victim, topic)
        data = stored(victim, topic)
        at = 0  # the position of the last batch; a repeated request may have added one
        while (end := at + EPOCH_AT + int.from_bytes(data[at + 8:at + EPOCH_AT])) < len(data):
            at = end
        with open(next(directory(victim, topic).glob("*.log")), "r+b") as segment:
            segment.seek(at + EPOCH_AT)
            segment.write((epoch_of(data[at:]) + 1).to_bytes(4))
        self.expect_no_truncation(topic)
        self.assertTrue(stored(victim, topic).startswith(data))

    def test_a_file_of_epochs_does_not_truncate_the_other_copies(self):
        topic = self.create()
        self.produce(topic, b"kept")
        self.await_equal_copies(topic)
        self.cluster.kill(self.cluster.leader())  # so that the raised epoch is one of the past
        self.cluster.start()
        victim = self.cluster.nodes[2]
        victim.kill()
        victim.start()  # its recovery stores a checkpoint, and with it the file
        self.cluster.settle()
        self.kill_all(victim, topic)
        raised = epoch_of(stored(victim, topic)) + 1
        (directory(victim, topic) / "leader-epoch-checkpoint").write_text(f"0\n1\n{raised} 0\n")
        self.expect_no_truncation(topic)


if __name__ == "__main__":
    main()
