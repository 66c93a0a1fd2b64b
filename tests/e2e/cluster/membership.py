#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Operating a cluster: forming it, replacing, adding and removing nodes, upgrading, recovering."""
import json
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import DETECTING, Cluster
from tests.support.numbered_load import Load
from tests.support.runner import needs_test_build
from tests.support.server import ROOT, Server, leat, main, until

COUNT = """job "count" { version = 1 }
from "events" :by "k" :aggregate { n = count() } :into "totals"
query "total" { sql = "select coalesce(sum(n), 0) as n from totals" }
"""


def create(*args, **more):
    return Cluster(*args, "--topic", "events=1", jobs={"count.lua": COUNT}, **more)


def nodes(node, *args, **more):
    return leat("nodes", *args, "--data", node.data, **more)


def status(node):
    return json.loads(nodes(node, "status", "--json", code=None).out)


def roles(node):
    return {n["node"]: n["role"] for n in node.get("/v1/nodes").json["nodes"]}


def lead(cluster, node, number):
    """Asks `node` to make another one the leader."""
    cluster.settle()
    nodes(node, "lead", number)
    cluster.settle()


def send(node, numbers):
    node.produce("events", *({"k": "a", "i": i} for i in numbers))


def stopped_with(node):
    """Waits until the node exits with 1, and returns its log."""
    code, log = node.process.wait(60), node.trace()
    assert code == 1, f"exit code {code}:\n{log}"
    node.process = None
    return log


def refused(node):
    node.launch()
    return stopped_with(node)


class ClusterTest(unittest.TestCase):
    def assert_holds(self, cluster, node, n):
        """Checks that the topic has the records 0 to n - 1, and that the job has counted them."""
        self.assertEqual([r["i"] for r in node.consume("events")], list(range(n)))
        cluster.until(f"the job has counted {n}", lambda: (
            (a := node.get("/q/count/total")).status == 200 and a.json == [{"n": n}]))


class Settings(unittest.TestCase):
    PEERS = ("--peer", "127.0.0.1:1", "--peer", "127.0.0.1:2", "--peer", "127.0.0.1:3")

    def test_contradictions_are_refused_before_anything_is_created(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (directory / "job.lua").write_text(COUNT)
        (directory / "leat.lua").write_text(
            'return { broker = { ["unclean.leader.election.enable"] = true } }')
        own = (*self.PEERS, "--peer-listen", "127.0.0.1:1")
        for args, expected in (
                (("serve", *self.PEERS[:4]), "the loss of either one stops writes"),
                (("serve", *self.PEERS, *self.PEERS[:2]), "listed twice"),
                (("serve", *self.PEERS), "choose this node's with --peer-listen"),
                (("serve", *self.PEERS, "--peer-listen", "127.0.0.1:4"), "none of the peers"),
                (("serve", *own, "--kafka", "127.0.0.1:1"), "use --replicate"),
                (("serve", *own, "--page-cache-acks"), "acks=1"),
                (("serve", *own, "--standby"), "every job is replicated"),
                (("serve", *own, "--node-timeout", "1ms"), "from 50ms"),
                (("serve", "leat.lua", *own), "leat nodes recover"),
                (("serve", "--rack", "a"), "name its nodes with --peer"),
                (("run", "job.lua", *self.PEERS), "use `leat serve`")):
            with self.subTest(args):
                self.assertIn(expected, " ".join(leat(*args, cwd=directory, code=2).err.split()))
        self.assertFalse((directory / "data").exists())

    def test_leat_check_refuses_what_leat_serve_refuses(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        peers = 'peers = { "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3" }'
        own = f'nodes = {{ {peers}, listen = "127.0.0.1:1" }}'
        unclean = '{ ["unclean.leader.election.enable"] = true }'

        def run(command, settings, code):
            (directory / "leat.lua").write_text(f"return {{ {settings} }}")
            done = leat(command, "leat.lua", cwd=directory, code=code)
            return " ".join((done.out + done.err).split())

        for settings, expected in (
                ('nodes = { peers = { "127.0.0.1:1", "127.0.0.1:2" } }', "at least three peers"),
                ('nodes = { peers = { "127.0.0.1", "127.0.0.1:9094" } }', "listed twice"),
                ('nodes = { peers = { "0.0.0.0:1" } }', "expect the HOST or HOST:PORT"),
                (f'nodes = {{ {peers}, advertise = "127.0.0.1:4" }}', "none of the peers"),
                (f'{own}, kafka = {{ brokers = "127.0.0.1:1" }}', "use --replicate"),
                (f"{own}, broker = {unclean}", "leat nodes recover")):
            with self.subTest(settings):
                self.assertIn(expected, run("check", settings, 1))
                self.assertIn(expected, run("serve", settings, 2))
        self.assertNotIn("warning", run("check", f"nodes = {{ {peers} }}", 0))
        remote = 'peers = { "a.example", "b.example", "c.example" }'  # never looked up
        self.assertIn("require a secret", run("check", f"nodes = {{ {remote} }}", 0))
        self.assertNotIn("warning", run("check", f'nodes = {{ {remote}, secret = "s" }}', 0))


class PartialBackups(unittest.TestCase):
    def test_a_job_that_was_left_out_does_not_start_empty_after_a_restore(self):
        owned = Path(self.enterContext(tempfile.TemporaryDirectory()), "owned.lua")
        owned.write_text(COUNT.replace('job "count"', 'job "owned"'))
        with Server("--topic", "events=1", str(owned)) as server:
            server.terminate()
            vault, data = Path(server.folder, "vault"), Path(server.folder, "restored")
            job = server.file("count.lua", COUNT)
            backup = ("backup", vault, "--data", server.data, "--json")
            self.assertNotIn("left_out", json.loads(leat(*backup).out))
            standby = Path(server.data, "jobs/count")  # that of a process without a copy
            standby.mkdir(parents=True)
            (standby / "submitted").write_text(COUNT)
            self.assertEqual(json.loads(leat(*backup).out)["left_out"], ["count"])
            self.assertEqual(leat("backup", "verify", vault).err,
                             "warning: backup 2 lacks count [backup-incomplete]\n")
            done = leat("restore", vault, "--data", data, "--json")
            self.assertIn("still lacks count,", done.err)
            self.assertEqual(json.loads(done.out)["left_out"], ["count"])
            with Server(job, data=data) as restored:
                self.assertIn("the restored backup lacked count", restored.get("/status").body)
                self.assertNotEqual(restored.get("/q/count/total").status, 200)


class Lifecycle(ClusterTest):
    def test_a_single_server_becomes_a_cluster_and_survives_stale_and_lost_disks(self):
        cluster = create()
        self.addCleanup(cluster.close)
        first, second, third = cluster.nodes
        peers, second.peers = second.peers, []
        send(second.start(), range(5))
        self.assertIn("not a node of a cluster", nodes(second, "status", code=1).err)
        name = second.view().cluster_id
        second.terminate()
        second.peers = peers
        for node in (first, second):
            node.args += DETECTING
        cluster.start()
        self.assertEqual([n.number for n in cluster.nodes], [1, 2, 3])
        self.assertEqual({n.view().cluster_id for n in cluster.nodes}, {name})

        third.kill()
        shutil.copytree(third.data, f"{third.data}.old")
        third.start()
        cluster.until("the start is recorded",
                      lambda: json.loads(Path(third.data, "node").read_text())["recorded"])
        lead(cluster, third, 1)
        third.erase()
        os.rename(f"{third.data}.old", third.data)
        self.assertIn("is an older copy of node 3", refused(third))
        self.assertIn("is no longer node 3", refused(third))
        third.peers = []
        self.assertIn("leat nodes recover", refused(third))
        cluster.until("the status warns", lambda: "2 of 3 in sync: another failure would stop"
                      in nodes(first, "status", code=None).out)
        nodes(first, "status", code=1)

        third.peers = peers
        third.erase()
        cluster.start()
        self.assertEqual(third.number, 4)
        lead(cluster, first, 4)
        send(first, range(5, 8))
        self.assert_holds(cluster, third, 8)
        cluster.until("any one may fail", lambda: nodes(second, "status", code=None).code == 0)
        self.assertEqual(sorted(roles(second)), [1, 2, 4])


class Forming(ClusterTest):
    def logs(self, node, text):
        until(lambda: f"{text}:\n{node.trace()}", lambda: text in node.trace() or node.ended())

    def test_a_server_that_waits_in_vain_can_go_back(self):
        cluster = create()
        self.addCleanup(cluster.close)
        node, other, _ = cluster.nodes
        peers, node.peers = node.peers, []
        send(node.start(), range(3))
        node.terminate()
        node.peers, other.peers = peers, peers[::-1]
        node.launch()
        self.logs(node, "a new cluster needs all its peers")
        other.launch()
        self.logs(node, "the same list, in the same order")
        node.terminate()
        node.peers = []
        self.assert_holds(cluster, node.start(), 3)

    def test_data_is_never_replaced_or_merged(self):
        cluster = create()
        self.addCleanup(cluster.close)
        a, b, c = cluster.nodes
        for node in (a, b):
            node.peers = []
            send(node.start(), range(2))
            node.terminate()
            node.peers = c.peers
        for node in (a, b):
            node.launch()
        until("one gives up", lambda: not (a.is_running() and b.is_running()))
        self.assertIn("cannot be merged", a.trace() + b.trace())
        a.kill()
        b.kill()
        os.rename(b.data, f"{b.data}.own")
        cluster.start()
        b.erase()
        os.rename(f"{b.data}.own", b.data)
        self.assertIn("has data of its own", refused(b))

    def prepare_founder(self):
        """Returns a stopped single server with records, whose future peers are running."""
        cluster = create()
        self.addCleanup(cluster.close)
        node, *others = cluster.nodes
        peers, node.peers = node.peers, []
        send(node.start(), range(2))
        node.terminate()
        node.peers = peers
        for other in others:
            other.launch()
        return node

    def test_a_damaged_server_that_forms_a_cluster_is_not_advised_to_start_empty(self):
        node = self.prepare_founder()
        os.truncate(Path(node.data, "meta.db"), 5000)
        self.assertNotIn("empty its data directory", refused(node))

    def test_a_server_with_changed_metadata_forms_a_cluster_only_once_that_is_accepted(self):
        node = self.prepare_founder()
        with closing(sqlite3.connect(Path(node.data, "meta.db"))) as db:
            db.executescript("insert into configs select id, 'segment.ms', '999999' from topics")
        self.assertIn("--accept-metadata", refused(node))
        leat("verify", node.data, "--accept-metadata")
        node.start()

    def test_a_founder_with_a_damaged_log_is_advised_to_delete_only_that(self):
        node = self.prepare_founder()
        meta = Path(node.data, "meta.db")
        intact = meta.read_bytes()
        os.truncate(meta, 5000)  # ends the first attempt to form, after raft.db has been created
        refused(node)
        meta.write_bytes(intact)
        Path(node.data, "raft.db").write_bytes(b"damaged" * 1000)
        self.assertIn(f"delete only {node.data}/raft.db", refused(node))
        Path(node.data, "raft.db").unlink()
        node.start()

    def test_a_directory_without_its_votes_does_not_start(self):
        with create() as cluster:
            node = cluster.followers()[0]
            cluster.until("the start is recorded",
                          lambda: json.loads(Path(node.data, "node").read_text())["has_log"])
            node.terminate()
            os.unlink(Path(node.data, "raft.db"))
            self.assertIn("has lost one of the files", refused(node))

    def test_a_snapshot_of_a_running_node_is_refused(self):
        def starts(directory):
            return json.loads(Path(directory, "node").read_text())["starts"]

        with create(env={"LEAT_FAIL": "renew_incarnation_often"}) as cluster:
            node = cluster.followers()[0]
            node.pause()
            shutil.copytree(node.data, f"{node.data}.old")
            node.resume()
            cluster.until("renewals", lambda: starts(node.data) >= starts(f"{node.data}.old") + 2)
            node.erase()
            os.rename(f"{node.data}.old", node.data)
            self.assertIn("is an older copy of node", refused(node))


class Resizing(ClusterTest):
    def test_nodes_are_added_and_removed(self):
        with create(*DETECTING) as cluster:
            first = cluster.nodes[0]
            send(first, range(4))
            fourth, fifth = cluster.add(), cluster.add()
            fourth.launch()
            cluster.until("it says what it needs", lambda: "leat nodes add" in fourth.trace())
            self.assertIn("Node 4 is added", nodes(first, "add", fourth.peer).out)
            self.assertIn("is node 1 already", nodes(first, "add", first.peer, code=1).err)
            cluster.settle()
            self.assertIn("add or remove one", nodes(first, "status", code=None).out)
            nodes(fourth, "add", fifth.peer)
            self.assertEqual(roles(fourth)[5], "expected")
            cluster.start()
            cluster.until("two may fail", lambda: status(first)["tolerated_failures"] == 2)

            for node in cluster.nodes[:2]:  # the leader, and then a follower
                lead(cluster, fifth, 1 if node is first else 5)
                number = node.number
                nodes(fifth, "remove", number)
                self.assertIn(f"node {number} was removed", stopped_with(node))
                cluster.settle()
            send(fifth, range(4, 6))
            self.assert_holds(cluster, fourth, 6)
            self.assertEqual(sorted(roles(fifth)), [3, 4, 5])

            cluster.nodes[2].kill()
            cluster.until("one is missing", lambda: status(fifth)["in_sync"] == 2)
            self.assertIn("writes would stop", nodes(fifth, "remove", 4, code=1).err)
            nodes(fifth, "remove", 3)
            self.assertIn("fewer than two", nodes(fifth, "remove", 4, code=1).err)
            send(fifth, [6])

    def test_a_node_moves_to_another_address(self):
        with create() as cluster:
            moved = cluster.followers()[0]
            number, spare = moved.number, cluster.add()
            cluster.nodes.remove(spare)
            spare.close()
            moved.terminate()
            moved.peers = [spare.peer if p == moved.peer else p for p in moved.peers]
            moved.peer = spare.peer
            send(cluster.leader(), range(3))
            cluster.start()
            lead(cluster, moved, number)
            self.assert_holds(cluster, moved, 3)


class Recovery(ClusterTest):
    def test_one_follower_becomes_the_cluster(self):
        with create(*DETECTING) as cluster:
            leader = cluster.leader()
            send(leader, range(6))
            self.assert_holds(cluster, leader, 6)
            survivor = cluster.followers()[0]
            lost = [n for n in cluster.nodes if n is not survivor]
            before = status(survivor)
            self.assertIn("in use", nodes(survivor, "recover", code=1).err)
            for node in lost:
                node.pause()
            for node in lost:
                node.kill()
            cluster.until("no leader", lambda: status(survivor)["leader"] is None)
            self.assertIn("leat nodes recover", nodes(survivor, "status", code=1).out)
            survivor.terminate()

            confirm = f"--confirm={before['cluster_id']}"
            self.assertIn(confirm, nodes(survivor, "recover", code=4).out)
            nodes(survivor, "recover", "--confirm=other", code=1)
            nodes(survivor, "recover", confirm, code=-signal.SIGKILL,
                  env={"LEAT_FAIL": "recovery_before_node_file=kill"})
            self.assertIn("was interrupted", refused(survivor))
            nodes(survivor, "recover", confirm)
            survivor.start()
            send(cluster.leader(), range(6, 9))
            self.assert_holds(cluster, survivor, 9)
            after = status(survivor)
            self.assertEqual(after["cluster_id"], before["cluster_id"])
            self.assertGreater(after["epoch"], before["epoch"] + 1000)

            for node in lost:
                self.assertIn("was recovered without", refused(node))
                node.erase()
            cluster.start()
            lead(cluster, survivor, lost[0].number)
            self.assert_holds(cluster, lost[0], 9)
            self.assertIn("recovered by force", nodes(lost[1], "status", code=None).out)
            self.assertIn("recovered by force", lost[1].trace())
            self.assertEqual(lost[1].metric("leat_node_recovered"), 1)


class Upgrade(ClusterTest):
    @needs_test_build
    def test_a_rolling_upgrade_under_load_raises_the_level_last(self):
        with create() as cluster:
            load = Load(cluster.leader(), cluster.nodes)
            load.start()
            level = status(cluster.leader())["nodes"][0]["level"]
            cluster.until("it is in use", lambda: status(cluster.leader())["level"] == level)
            for node in [*cluster.followers(), cluster.leader()]:
                load.wait_for_more()
                self.assertEqual(status(node)["level"], level)
                node.terminate()
                node.env = {"LEAT_CLUSTER_LEVEL": str(level + 1)}
                load.wait_for_more()
                cluster.start()
            cluster.until("the level rises", lambda: status(node)["level"] == level + 1)
            load.done.set()
            load.join()
            self.assert_holds(cluster, node, load.acknowledged)
            node.terminate()
            node.env = {}
            self.assertIn("install leat", refused(node))


class Commands(ClusterTest):
    def test_commands_work_beside_a_follower_or_say_where_they_do(self):
        with Cluster("--topic", "events=1", jobs={"count.lua": COUNT},
                     settings="return { sql = true }") as cluster:
            node = cluster.followers()[0]
            data = ("--data", node.data)
            leat("produce", "events", "--wait", *data, stdin='{"k":"a","i":0}\n')
            for args in (("consume", "events"), ("topics",), ("topics", "create", "more"),
                         ("groups",), ("transactions",), ("status",), ("job", "count"),
                         ("query", "count", "total"), ("query", "count", "select * from totals"),
                         ("dlq", "list", "count"), ("outbox", "count"), ("inputs", "count"),
                         ("user", "list"), ("reload", "count"), ("schema", "list"), ("verify",)):
                with self.subTest(args):
                    self.assertEqual(leat(*args, *data).err, "")
            self.assertIn("has no commands", leat("send", "count", "add", *data, code=1).err)
            for args in (("replay", "count"), ("why", "count", "events:0:0")):
                with self.subTest(args):
                    self.assertIn(cluster.leader().peer, leat(*args, *data, code=1).err)
            node.terminate()
            self.assertIn("another node", leat("user", "list", *data, code=3).err)

    def test_the_admin_token_works_on_any_node(self):
        with Server() as helper:
            secret = os.path.join(helper.folder, "secret")
            leat("nodes", "secret", secret)
            cluster = Cluster("--topic", "events=1", "--secret", secret,
                              settings="return { auth = true }")
            self.addCleanup(cluster.close)
            for node in cluster.nodes:
                node.launch()
            leader, follower, third = cluster.nodes
            cluster.until("all are in sync", lambda: nodes(leader, "status", code=None).code == 0)
            nodes(follower, "lead", 1)
            self.assertEqual(follower.get("/v1/nodes").status, 401)
            leat("produce", "events", "--data", leader.data, stdin="1\n")
            self.assertEqual(leat("consume", "events", "--data", leader.data).out, "1\n")
            leat("transactions", "--data", leader.data)
            data = ("--data", follower.data)
            lines = "".join(f"{i}\n" for i in range(2, 5000))
            leat("produce", "events", *data, stdin=lines)
            self.assertEqual(leat("consume", "events", *data).out, "1\n" + lines)
            leat("topics", "create", "more", *data)
            self.assertIn("more", leat("topics", *data).out)
            self.assertEqual(leat("transactions", *data).err, "")
            self.assertEqual(leat("groups", *data).err, "")
            nodes(follower, "lead", 3)
            leat("produce", "more", "--data", leader.data, stdin="2\n")
            self.assertEqual(leat("consume", "more", *data).out, "2\n")
            for node in (leader, follower, third):
                token = json.loads(Path(node.data, "admin.json").read_text())["token"]
                self.assertNotIn(token, cluster.traces())
            leat("user", "add", "alice", "--generate", "--data", follower.data)
            self.assertIn("alice", leat("user", "list", "--data", leader.data).out)


class Demo(unittest.TestCase):
    def test_the_demo_loses_nothing(self):
        with tempfile.TemporaryDirectory() as directory:
            done = subprocess.run([ROOT / "examples/demo-cluster", directory], capture_output=True,
                                  text=True, timeout=250, check=False,
                                  env={**os.environ, "PORT": "11190"})  # below free_port()'s range
            logs = "".join(path.read_text() for path in sorted(Path(directory).glob("*.log")))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr + logs)
        self.assertIn("Nothing was lost", done.stdout)


if __name__ == "__main__":
    main()
