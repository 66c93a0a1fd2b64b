# SPDX-License-Identifier: Apache-2.0
"""Elections between real processes: a leader that is killed, paused or stopped, a node that cannot
write raft.db or has lost its end, nodes that have all moved, and the peer port with a secret and
with certificates.

`Failover` also prints how long a new leader takes to acknowledge a record."""

import json
import os
import shutil
import statistics
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import DEFAULT_TIMEOUTS, DETECTING, Cluster
from tests.support.raw_kafka import Closed, batch
from tests.support.runner import size
from tests.support.server import free_port, leat, main

WITHIN_S = 30  # less than the election timeout


def has_topic(node, name):
    with node.connect() as c:
        return name in c.metadata()[1]


def create(cluster, name):
    """Creates a topic on the leader, and waits until every node that is awake lists it."""
    with cluster.settle().connect() as c:
        assert c.create_topics({name: 1}) == {name: 0}
    cluster.until(f"all list {name}", lambda: all(has_topic(n, name) for n in cluster.awake()))


class Elections(unittest.TestCase):
    def replace_leaders(self, cluster):
        first = cluster.leader()
        create(cluster, "before")
        first.kill()
        second = cluster.leader(WITHIN_S)
        create(cluster, "after")
        first.start()
        cluster.settle()
        self.assertTrue(has_topic(first, "after"))

        second.terminate()
        self.assertIn("handed over to node", second.trace())
        self.assertTrue(has_topic(cluster.leader(WITHIN_S), "before"))

    def test_a_leader_that_ends_is_replaced_without_a_timeout(self):
        secret = Path(self.enterContext(tempfile.TemporaryDirectory()), "secret")
        leat("nodes", "secret", str(secret))
        with Cluster("--secret", str(secret)) as cluster:
            self.replace_leaders(cluster)

    def test_nodes_prove_themselves_with_certificates(self):
        files = self.enterContext(tempfile.TemporaryDirectory())
        leat("tls", "init", "--dir", files)
        tls = f'cert = "{files}/server.pem", key = "{files}/server.key", ca = "{files}/ca.pem"'
        with Cluster(settings=f"return {{ nodes = {{ tls = {{ {tls} }} }} }}") as c:
            self.replace_leaders(c)

    def test_a_paused_leader_follows_its_successor(self):
        with Cluster(*DETECTING) as cluster:
            old = cluster.leader()
            old.pause()
            create(cluster, "meanwhile")
            old.resume()
            cluster.settle()
            self.assertTrue(has_topic(old, "meanwhile"))
            self.assertIn("this node no longer leads", old.trace())

    def test_a_node_that_cannot_write_its_log_says_so_and_is_left_behind(self):
        with Cluster() as cluster:
            node = cluster.followers()[0]
            node.kill()
            node.env = {"LEAT_FAIL": "raft_write=enospc"}
            node.start()
            leader = cluster.until(
                "another node serves",
                lambda: next((n for n in cluster.nodes if n is not node and n.is_serving()), None),
            )
            with leader.connect() as c:
                self.assertEqual(c.create_topics({"two": 1}), {"two": 0})
            cluster.until("it warns", lambda: "cannot vote or store metadata" in node.trace())
            cluster.until("it reports", lambda: "node-stalled" in node.get("/v1/status").body)
            self.assertFalse(has_topic(node, "two"))

            node.terminate()
            node.env = {}
            node.start()
            cluster.settle()
            self.assertTrue(has_topic(node, "two"))

    def test_a_copy_from_the_latest_run_is_refused_by_its_shorter_log(self):
        with Cluster(*DETECTING) as cluster:
            node = cluster.followers()[0]
            cluster.until("the start is recorded",
                          lambda: json.loads(Path(node.data, "node").read_text())["recorded"])
            node.pause()
            shutil.copytree(node.data, f"{node.data}.old")
            node.resume()
            create(cluster, "forgotten")
            node.erase()
            os.rename(f"{node.data}.old", node.data)
            node.launch()
            self.assertEqual(node.process.wait(60), 1)
            self.assertIn("is an older copy of node", node.trace())
            node.process = None
            create(cluster, "after")

    def test_nodes_that_have_all_moved_elect_a_leader(self):
        with Cluster() as cluster:
            create(cluster, "before")
            peers = [f"127.0.0.1:{free_port()}" for _ in cluster.nodes]
            for node, peer in zip(cluster.nodes, peers, strict=True):
                node.kill()
                node.peer, node.peers = peer, peers
                node.env = {"LEAT_FAIL": "dial_recorded_addresses"}  # the negative control
                node.timeouts = DEFAULT_TIMEOUTS
            for node in cluster.nodes:
                node.launch()
            cluster.until("all dial in vain",
                          lambda: all("cannot reach" in node.trace() for node in cluster.nodes))
            self.assertFalse(any(node.is_serving() for node in cluster.nodes))
            for node in cluster.nodes:
                node.kill()
                node.env = {}
            cluster.start()
            create(cluster, "after")
            self.assertTrue(all(has_topic(node, "before") for node in cluster.nodes))


class Failover(unittest.TestCase):
    def acknowledges(self, node, value):
        try:
            with node.connect() as c:
                return c.produce("orders", 0, batch([(None, value)]))[0] == 0
        except (OSError, Closed):
            return False

    def measure(self, cluster, fault, repair, rounds):
        pauses, values = [], []
        for i in range(rounds):
            old = cluster.settle()
            values.append(f"{fault} {i}".encode())
            began = time.monotonic()
            getattr(old, fault)()
            while not any(self.acknowledges(n, values[-1]) for n in cluster.awake()):
                self.assertLess(time.monotonic() - began, 60, cluster.traces())
                time.sleep(0.005)
            pauses.append(time.monotonic() - began)
            getattr(old, repair)()
        with cluster.settle().connect() as c:
            self.assertLessEqual(set(values), {r.value for r in c.records("orders", 0)})
        print(f"{fault}: median {statistics.median(pauses):.3f} s, longest {max(pauses):.3f} s")

    def test_acknowledgements_resume(self):
        rounds = int(os.environ.get("LEAT_ROUNDS", size(2, 10)))
        with Cluster(*DEFAULT_TIMEOUTS, "--topic", "orders=1") as cluster:
            self.measure(cluster, "kill", "start", rounds)
            self.measure(cluster, "pause", "resume", rounds)


if __name__ == "__main__":
    main()
