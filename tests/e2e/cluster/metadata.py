# SPDX-License-Identifier: Apache-2.0
"""A cluster's metadata through failovers: topics, users, ACLs, tokens, the audit topic, schemas,
the settings of leat.lua, and what the nodes report about their health."""

import json
import os
import shutil
import sys
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import DETECTING, Cluster, Node
from tests.support.kafka_acl_client import DESCRIBE, TOPIC, Client, acl
from tests.support.raw_kafka import batch
from tests.support.runner import needs_test_build
from tests.support.sasl_client import LoginError
from tests.support.schema_registry_client import numbered, send
from tests.support.server import ROOT, leat, main

BROKER = 4
INVALID_RECORD = 87


def settings(ms=1000000, broker='["log.retention.hours"] = 24'):
    return f"""return {{
      auth = {{ by = {{ "plain" }} }},
      broker = {{ {broker} }},
      topics = {{ orders = {{ partitions = 3, config = {{ ["retention.ms"] = {ms} }} }} }},
    }}"""


class SecuredNode(Node):
    def command(self):
        if not self.peers:
            return super().command()
        secret = Path(self.file("secret", "5f0c2e1d" * 8))
        secret.chmod(0o600)
        return [*super().command(), "--secret", str(secret)]

    def connect(self, timeout=60):
        """Logs in with the admin token, which is outdated while the node starts."""
        try:
            return Client(self.kafka_port, "leat", self.token)
        except (LoginError, ValueError) as error:
            raise ConnectionError from error

    def config(self, kind, resource, name):
        wanted = {"resource_type": kind, "resource_name": resource, "configuration_keys": [name]}
        with self.connect() as c:
            (result,) = c.ask("DescribeConfigs", 4, {"resources": [wanted]})["results"]
        return result["configs"][0]["value"] if result["configs"] else None

    def declared(self):
        return (
            self.config(TOPIC, "orders", "retention.ms"),
            self.config(BROKER, str(self.number), "log.retention.hours"),
        )

    def topics(self, user=None):
        with Client(self.kafka_port, user) if user else self.connect() as c:
            return set(c.metadata()[1])

    def register(self, subject, n):
        """Returns the id of the n-th schema, or None if the request has failed."""
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        answer = send(self.registry, "POST", f"/subjects/{subject}/versions", numbered(n), headers)
        return answer.json["id"] if answer.status == 200 else None

    def status(self):
        return self.request("GET", "/status").json

    def audit_records(self):
        with self.connect() as c:
            return [json.loads(r.value) for r in c.records("_leat.audit", 0)]

    def restart_with(self, text):
        self.terminate()
        self.file("leat.lua", text)
        self.launch()


def secured_cluster(*args, **options):
    return Cluster(*args, settings=settings(), kind=SecuredNode, **options)


def on_all(cluster, what, condition):
    cluster.until(what, lambda: all(condition(node) for node in cluster.awake()))


def register(cluster, node, subject, n):
    schema_id = node.register(subject, n)
    assert schema_id is not None, cluster.traces()
    return schema_id


def ids_across_a_failover(cluster):
    """Registers two schemas through a follower, with a killed leader between them."""
    leader, follower = cluster.leader(), cluster.followers()[0]
    first = register(cluster, follower, "first-value", 1)
    cluster.kill(leader)
    return first, register(cluster, follower, "second-value", 2)


class OneCluster(unittest.TestCase):
    def test_what_was_changed_on_any_node_survives_the_leader(self):
        cluster = self.enterContext(secured_cluster())
        leader, (follower, other) = cluster.leader(), cluster.followers()
        self.assertEqual(len({node.view().cluster_id for node in cluster.nodes}), 1)
        self.assertEqual(leader.metric('leat_node_role{role="leader"}'), 1)
        self.assertEqual(leader.metric(f'leat_node_behind_bytes{{node="{other.number}"}}'), 0)
        on_all(cluster, "1 may fail", lambda n: n.metric("leat_node_tolerated_failures") == 1)
        on_all(cluster, "leat.lua applies", lambda n: n.declared() == ("1000000", "24"))

        with leader.connect() as c:
            c.add_topics(["secret"])
            c.add_users(["ann"])
        with follower.connect() as c:
            c.create_acls([acl("ann", DESCRIBE, TOPIC, "orders")])
        added = leat("token", "add", "shop", "--produce", "orders", "--data", other.data, "--json")
        with self.assertRaises(LoginError):
            Client(other.kafka_port, "mallory")
        cluster.until(
            "the followers' audit records are in the topic",
            lambda: {"CreateAcls", "Login"}
            <= {r["operation"] for r in leader.audit_records()},
        )
        ids = set()
        for node in cluster.nodes:
            with node.connect() as c:
                ids.add(c.init_producer_id()[1])
        self.assertEqual(len(ids - {-1}), 3)

        first, second = ids_across_a_failover(cluster)
        self.assertNotEqual(first, second)
        self.assertEqual(register(cluster, other, "first-value", 1), first)
        self.assertGreaterEqual(cluster.leader().metric("leat_node_elections_total"), 2)
        bearer = {"Authorization": "Bearer " + json.loads(added.out)["token"]}
        for node in (follower, other):
            self.assertLessEqual({"orders", "secret"}, node.topics())
            self.assertEqual(node.topics("ann"), {"orders"})
            sent = node.request("POST", "/v1/topics/orders/records", {"value": 1}, bearer)
            self.assertEqual(sent.status, 200, sent.body)
        on_all(cluster, "0 may fail", lambda n: n.status()["nodes"]["tolerated_failures"] == 0)


class Long(unittest.TestCase):
    def test_a_registry_that_is_not_replayed_gives_an_id_twice(self):
        with secured_cluster(env={"LEAT_FAIL": "registry_not_replayed"}) as cluster:
            first, second = ids_across_a_failover(cluster)
            self.assertEqual(first, second)

    def test_a_schema_gets_no_id_until_it_is_replicated(self):
        for fail, expected in (("", None), ("append_unreplicated", 2)):
            options = {"settings": settings(), "kind": SecuredNode, "env": {"LEAT_FAIL": fail}}
            with Cluster(**options) as cluster:
                leader, followers = cluster.leader(), cluster.followers()
                self.assertEqual(register(cluster, leader, "a", 1), 1)
                for node in followers:
                    node.pause()
                self.assertEqual(leader.register("b", 2), expected)
                for node in followers:
                    node.resume()
                cluster.until("the registry has replayed its topic", lambda n=leader: send(
                    n.registry, "GET", "/subjects/b/versions", None,
                    {"Authorization": f"Bearer {n.token}"}).status == 200)
                self.assertEqual(register(cluster, leader, "c", 3), 3)
                self.assertEqual(register(cluster, leader, "b", 2), 2)

    def test_a_leader_that_cannot_apply_an_entry_hands_over_and_skips_nothing(self):
        cluster = secured_cluster()
        failing = cluster.nodes[0]
        failing.env = {"LEAT_FAIL": "metadata_apply=eio@60"}
        with cluster:
            self.assertIs(cluster.leader(), failing)
            with failing.connect() as c:
                names = (f"t{i}" for i in range(60))
                last = next(name for name in names if c.create_topics({name: 1})[name] != 0)
            cluster.until("another leads", lambda: cluster.find_leader() in cluster.nodes[1:])
            on_all(cluster, "the entry is applied", lambda node: last in node.topics())

    def test_a_single_server_brings_its_users_schemas_and_ids_into_a_cluster(self):
        cluster = secured_cluster()
        single = cluster.nodes[1]
        self.addCleanup(cluster.close)
        peers, single.peers, single.args = single.peers, [], single.args[:1]
        single.start()
        with single.connect() as c:
            c.add_users(["ann"])
            c.create_acls([acl("ann", DESCRIBE, TOPIC, "orders")])
            checked = {"confluent.value.schema.validation": "true"}
            self.assertEqual(c.create_topics({"checked": 1}, checked), {"checked": 0})
            producer_id = c.init_producer_id()[1]
        schema_id, cluster_id = single.register("checked-value", 1), single.view().cluster_id
        single.terminate()
        single.peers = peers
        cluster.start()
        leader = cluster.kill(single)
        self.assertEqual(leader.view().cluster_id, cluster_id)
        self.assertEqual(leader.topics("ann"), {"orders"})
        self.assertEqual(register(cluster, leader, "other", 2), schema_id + 1)
        self.assertIn("CreateAcls", {r["operation"] for r in leader.audit_records()})
        with leader.connect() as c:
            self.assertGreater(c.init_producer_id()[1], producer_id)
            for id_, error in ((schema_id, 0), (schema_id + 1, INVALID_RECORD)):
                value = b"\0" + id_.to_bytes(4, "big") + b"\0"
                self.assertEqual(c.produce("checked", 0, batch([(None, value)]))[0], error)
        for node in cluster.awake():
            with node.connect() as c:
                setting = {"name": "cleanup.policy", "config_operation": 0, "value": "delete"}
                change = {"resource_type": TOPIC, "resource_name": "_schemas", "configs": [setting]}
                response = c.ask("IncrementalAlterConfigs", 1, {"resources": [change]})
                self.assertNotEqual(response["responses"][0]["error_code"], 0)

    def test_no_schema_id_is_given_twice_while_leaders_are_killed(self):
        cluster = self.enterContext(Cluster(settings=settings(), kind=SecuredNode))
        given, done = {}, threading.Event()

        def run(node, n):
            while not done.is_set():
                try:
                    if (id_ := node.register(f"s{n}", n)) is not None:
                        given[n] = id_
                except (OSError, ValueError):
                    done.wait(0.02)
                n += 3

        threads = [threading.Thread(target=run, args=(n, i)) for i, n in enumerate(cluster.nodes)]
        for thread in threads:
            thread.start()
        try:
            for _ in range(int(os.environ.get("LEAT_FAILOVERS", 5))):
                enough = len(given) + 20
                cluster.until("schemas are registered", lambda n=enough: len(given) >= n)
                cluster.kill(cluster.leader())
                cluster.start()
        finally:
            done.set()
            for thread in threads:
                thread.join()
        print(len(given), "schemas", end=" ")
        self.assertEqual(len(set(given.values())), len(given))
        leader = cluster.leader()
        self.assertEqual({n: register(cluster, leader, f"s{n}", n) for n in given}, given)

    def declared_after_a_stale_restart(self, cluster):
        """Changes leat.lua on one node, and then restarts another with the old file."""
        changed, stale, emptied = cluster.nodes
        marker = '["log.retention.hours"] = 24, ["group.max.session.timeout.ms"] = 777777'
        cluster.until("all have submitted", lambda: all(map(has_submitted, cluster.nodes)))
        changed.restart_with(settings(2000000, '["log.retention.hours"] = 48'))
        cluster.settle()
        on_all(cluster, "the change applies", lambda n: n.declared() == ("2000000", "48"))
        emptied.erase()
        cluster.start()
        cluster.until("the new node has submitted", lambda: has_submitted(emptied))
        stale.restart_with(settings(broker=marker))
        cluster.until("the stale node has submitted", lambda: has_submitted(stale, "777777"))
        cluster.settle()
        return stale.declared()

    def test_a_node_submits_only_what_has_changed_in_its_own_file(self):
        with secured_cluster(*DETECTING) as cluster:
            self.assertEqual(self.declared_after_a_stale_restart(cluster), ("2000000", "48"))
            cluster.nodes[0].restart_with(settings(2000000, ""))
            cluster.settle()
            cluster.until("it is removed", lambda: cluster.nodes[0].declared()[1] == "168")
        env = {"LEAT_FAIL": "submit_unchanged_settings"}
        with secured_cluster(*DETECTING, env=env) as cluster:
            self.assertEqual(self.declared_after_a_stale_restart(cluster), ("1000000", "24"))

    def test_the_last_submission_is_read_in_format_1(self):
        with secured_cluster() as cluster:
            node = cluster.followers()[0]
            node.terminate()
            shutil.copy(ROOT / "tests/golden/cluster/metadata-1/submitted-settings", node.data)
            node.restart_with(settings(5000, '["log.retention.hours"] = 12'))
            cluster.until("it has submitted", lambda: has_submitted(node, "hours 12"))
            self.assertEqual(node.declared(), ("1000000", "12"))  # the sample has retention.ms=5000

    def test_a_node_that_missed_a_snapshots_worth_of_changes_catches_up(self):
        with secured_cluster(*DETECTING, env={"LEAT_FAIL": "raft_snapshot_often"}) as cluster:
            leader, absent = cluster.leader(), cluster.followers()[0]
            with leader.connect() as c:
                c.add_topics(["deleted"])
                cluster.until("all have the topic", lambda: "deleted" in absent.topics())
                absent.kill()
                self.assertEqual(c.delete_topics(["deleted"]), {"deleted": 0})
                c.add_users(["ann"])
                c.create_acls([acl("ann", DESCRIBE, TOPIC, "t7")])
                c.add_topics([f"t{i}" for i in range(40)])
            cluster.start()
            cluster.until("it has caught up", lambda: absent.topics() == leader.topics())
            self.assertEqual(absent.topics("ann"), {"t7"})

    @needs_test_build
    def test_the_level_rises_with_the_last_upgrade_and_refuses_a_downgrade(self):
        with secured_cluster() as cluster:
            for node in cluster.nodes:
                self.assertNotIn("feature level 99", cluster.traces())
                node.terminate()
                node.env = {"LEAT_CLUSTER_LEVEL": "99"}
                cluster.start()
            cluster.until("the level rises", lambda: "feature level 99" in cluster.traces())
            leader = cluster.leader()
            leader.terminate()
            leader.env = {}
            self.assertIn("the cluster uses feature level 99", leader.refused())

    def test_problems_say_whether_a_failure_can_be_survived(self):
        def codes(node):
            return {p["code"]: p["sentence"] for p in node.status()["problems"]}

        with secured_cluster() as cluster:
            leader, (first, second) = cluster.leader(), cluster.followers()
            first.kill()
            found = cluster.until("a problem", lambda: codes(leader).get("under-replicated"))
            self.assertEqual(found, "2 of 3 nodes in sync: one more failure stops all writes")
            leader.kill()
            cluster.until("no leader", lambda: "no-leader" in codes(second))
            with second.connect() as c:
                self.assertEqual(c.init_producer_id()[0], 0)
            cluster.start()
            on_all(cluster, "no problems", lambda node: not codes(node))


def has_submitted(node, text=""):
    path = Path(node.data, "submitted-settings")
    return path.exists() and text in path.read_text()


if __name__ == "__main__":
    main()
