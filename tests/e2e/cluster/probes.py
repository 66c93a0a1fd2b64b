#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The health probes of a cluster's nodes describe the service, and each node's part in it."""

import contextlib
import json
import socket
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.metadata import SecuredNode
from tests.e2e.cluster.read_repair import has_problem
from tests.e2e.cluster.records import directory, stored
from tests.support.cluster import DETECTING, Cluster
from tests.support.cluster_job_case import ClusterJobCase
from tests.support.disk import Disk, no_disk_here
from tests.support.hosting_cases import STRICT, Probing, StoppedJobs
from tests.support.raw_kafka import Closed, batch
from tests.support.sasl_client import LoginError, login
from tests.support.schema_registry_client import send
from tests.support.secured_server import basic, bearer
from tests.support.server import Server, main

PROBES = ("/healthz", "/readyz", "/healthz/serving", "/healthz/jobs", "/healthz/stoppable")
SASL_AUTHENTICATION_FAILED = 58


class Case(Probing, ClusterJobCase):
    pass


class OneList(StoppedJobs, Case):
    problem_routes = ("/status", "/v1/nodes")
    status_commands = (("status", "--check"), ("nodes", "status"))

    def given_a_stopped_job(self, env=None, job=STRICT):
        topics = ("--topic", "in=1", "--topic", "out=1")
        self.cluster = self.enterContext(Cluster(*topics, jobs={"strict.lua": job}, env=env))
        for node in self.cluster.nodes:
            self.await_probe(node, "/healthz/jobs", 200)
        self.send(self.cluster.leader(), -1)

    def test_before_edition_4_only_the_owner_fails_its_checks(self):
        self.given_a_stopped_job(job=STRICT.replace("edition = 4", "edition = 3"))

        def checks(node):
            checked = self.command(node, "status", "--check", "--ignore", "under-replicated",
                                   code=None)  # fmt: skip
            return "has stopped" in checked.out, checked.code, node.get("/healthz/jobs").status

        wanted = [(True, 0, 200), (True, 0, 200), (True, 4, 503)]
        self.until("only one fails", lambda: sorted(map(checks, self.cluster.nodes)) == wanted)

    def test_control_without_the_reports_a_follower_hides_a_stopped_job(self):
        self.given_a_stopped_job({"LEAT_FAIL": "problems_stay_local"})

        def hides(node):
            """Returns whether the node passes, although it has the owner's report of the stop."""
            copies = node.job("strict")["replication"]["processes"]
            return (any(c.get("status", {}).get("state") == "stopped" for c in copies)
                    and node.get("/healthz/jobs").status == 200)  # fmt: skip

        self.until("a follower hides it", lambda: any(map(hides, self.cluster.nodes)))

    @unittest.skipIf(no_disk_here(), no_disk_here())
    def test_a_followers_full_disk_is_shown_everywhere_and_pages_nobody(self):
        disk = self.enterContext(Disk("ext4", 24))
        self.cluster = Cluster("--topic", "in=1")
        small = self.cluster.nodes[2]
        small.data = f"{disk.mount}/data"
        self.enterContext(self.cluster)
        number = small.number

        def is_called_full():
            with contextlib.suppress(OSError, Closed), self.cluster.leader().connect() as c:
                if small.metric('leat_problems{code="disk-full"}') == 0:
                    c.produce("in", 0, batch([(None, bytes(900_000))]))
            nodes = self.cluster.nodes[0].get("/v1/nodes").json["nodes"]
            return any(n["node"] == number and n["reason"] == "disk-full" for n in nodes)

        self.until("the disk is called full", is_called_full)
        for node in self.cluster.nodes[:2]:
            self.until("it is a problem of that node", lambda n=node: any(
                (p["code"], p["node"], p["outage"]) == ("disk-full", number, False)
                for p in n.get("/status").json["problems"]))  # fmt: skip
            self.await_probe(node, "/healthz/jobs", 200)


class Serving(Case):
    def test_the_probes_follow_the_loss_of_one_node_and_then_another(self):
        survivor, second, third = self.create(*DETECTING).nodes
        survivor.launch()
        for path in (*PROBES, "/q/sums/total"):
            self.await_probe(survivor, path, 503, "has not joined its cluster")
        self.assertEqual(survivor.get("/v1/topics", method="POST", body=bytes(5000)).status, 503)

        self.cluster.start()
        for node in self.cluster.nodes:
            for path in PROBES:
                self.await_probe(node, path, 200)
        self.until("all states are known", lambda: ["serving"] * 3 == [
            n["state"] for n in survivor.get("/v1/nodes").json["nodes"]])  # fmt: skip

        third.kill()
        for node in (survivor, second):
            self.await_probe(node, "/healthz/stoppable", 503, "no majority")
            self.await_probe(node, "/healthz/serving", 200)

        second.kill()
        self.await_probe(survivor, "/healthz/serving", 503, "cut-off")
        self.assertEqual([survivor.get(path).status for path in PROBES[:2]], [200, 200])
        self.assertEqual(survivor.get("/healthz/stoppable").status, 503)
        self.assertEqual(survivor.get("/status").json["state"], "cut-off")

        self.cluster.start()
        for path in PROBES:
            self.await_probe(survivor, path, 200)

    def test_followers_do_not_pass_while_their_leader_cannot_begin_to_serve(self):
        """Both followers lose a partition each and cannot copy it, so nothing is acknowledged."""
        topics = ("--topic", "a=1", "--topic", "b=1")
        self.cluster = self.enterContext(Cluster(*topics, env={"LEAT_FAIL": "replica_reset=eio"}))

        def write(topic):
            with contextlib.suppress(OSError, Closed), self.cluster.leader().connect() as c:
                return c.produce(topic, 0, batch([(None, b"value")]))[0] == 0
            return False

        def lose(node, topic):
            path = directory(node, topic)
            path.rename(Path(node.folder, topic))
            self.until("the loss is found", lambda: node.request(
                "POST", "/v1/scrub", {"topic": topic}) and has_problem(node))  # fmt: skip

        def reasons():
            return [n["reason"] for n in self.cluster.nodes[0].get("/v1/nodes").json["nodes"]]

        for topic in "ab":
            self.until("a record is stored", lambda t=topic: write(t) and all(
                stored(node, t) for node in self.cluster.nodes))  # fmt: skip
        self.cluster.settle()
        lose(self.cluster.followers()[0], "a")
        self.until("it is called damaged", lambda: "damaged" in reasons())
        lose(self.cluster.leader(), "b")

        def statuses(path):
            return {node.get(path).status for node in self.cluster.nodes}

        self.until("all report the outage, and agree on whether they serve", lambda: statuses(
            "/healthz/jobs") == {503} and len(statuses("/healthz/serving")) == 1)  # fmt: skip

    def test_control_a_node_that_ignores_its_leader_passes_while_requests_fail(self):
        env = {"LEAT_FAIL": "serving_without_leader"}
        survivor, *others = self.create(*DETECTING, env=env).start().nodes
        for node in others:
            node.kill()
        self.until("no leader", lambda: survivor.get("/status").json["nodes"]["leader"] is None)
        self.assertEqual(survivor.get("/healthz/serving").status, 200)

    def test_control_without_the_count_the_last_spare_node_may_be_stopped(self):
        self.create(env={"LEAT_FAIL": "stoppable_without_majority"}).start()
        self.await_probe(self.cluster.nodes[0], "/healthz/stoppable", 200)
        self.cluster.nodes[2].kill()
        node = self.cluster.nodes[0]
        self.until("two are in sync", lambda: node.get("/status").json["nodes"]["in_sync"] == 2)
        self.await_probe(node, "/healthz/stoppable", 200)


class StaleMetadata(Case):
    def verdicts(self, node, token, password):
        """Returns the statuses of the API and the registry, and the error of a Kafka login."""
        statuses = [
            status
            for headers in (bearer(token), basic("ann", password))
            for status in (node.get("/v1/topics", headers).status,
                           send(node.registry, "GET", "/subjects", None, headers).status)
        ]  # fmt: skip
        with socket.create_connection(("127.0.0.1", node.kafka_port), 60) as s:
            try:
                login(s, "ann", password, "PLAIN")
            except LoginError as error:
                return statuses, error.code
        return statuses, 0

    def given_a_node_that_lacks_the_credentials(self, env=None):
        settings = 'return { auth = { by = { "plain" } } }'
        self.cluster = self.enterContext(Cluster(kind=SecuredNode, settings=settings, env=env))
        late, *others = self.cluster.nodes
        leader = self.cluster.kill(late)
        token = leader.request("POST", "/v1/tokens", {"name": "app", "read": ["*"]}).json["token"]
        user = {"user": "ann", "password": "a password", "read": ["*"]}
        self.assertIn(leader.request("POST", "/v1/users", user).status, (200, 201))
        for node in others:
            node.pause()
            self.addCleanup(node.kill)
        return late.start(), token

    def test_a_node_asks_for_a_retry_until_it_has_caught_up(self):
        # A node that may lack the newest users, tokens or ACLs accepts the credentials that it
        # knows, but forwards a request only after it has applied the leader's changes to them.
        # Where it would refuse a caller, it responds with 503 and Retry-After, or closes a Kafka
        # connection, so that the client tries again.
        late, token = self.given_a_node_that_lacks_the_credentials()
        self.assertEqual(self.verdicts(late, token, "a password"), ([503] * 4, None))
        self.assertEqual(late.get("/v1/topics").status, 401)
        for node in self.cluster.nodes[1:]:
            node.resume()

        def is_accepted():
            status = late.get("/v1/topics", bearer(token)).status
            self.assertIn(status, (200, 503))
            return status == 200

        self.until("the token is accepted", is_accepted)
        self.until("all are accepted",
                   lambda: self.verdicts(late, token, "a password") == ([200] * 4, 0))  # fmt: skip
        wrong = ([401] * 4, SASL_AUTHENTICATION_FAILED)
        self.until("wrong ones are refused", lambda: self.verdicts(late, "leat_x", "no") == wrong)

    def test_control_without_the_check_valid_credentials_are_called_wrong(self):
        env = {"LEAT_FAIL": "refuse_with_stale_metadata"}
        late, token = self.given_a_node_that_lacks_the_credentials(env)
        wrong = ([401] * 4, SASL_AUTHENTICATION_FAILED)
        self.assertEqual(self.verdicts(late, token, "a password"), wrong)


class Hosts(unittest.TestCase):
    """The addresses here are only values of the Host header."""

    def answered(self, server, host):
        """Returns the paths, among all that can be read, that do not refuse the Host."""
        paths = [p for p, verbs in server.get("/openapi.json").json["paths"].items()
                 if "get" in verbs and p != "/v1/events"]  # fmt: skip
        return {path for path in (*paths, "/", "/console/", "/console/app.js", "/missing")
                if server.get(path, {"Host": host}).status != 421}  # fmt: skip

    def test_only_the_probes_answer_an_address_and_none_an_unknown_name(self):
        with Server() as server:
            for host in ("192.0.2.7", "192.0.2.7:8080", "[2001:db8::7]:8080"):
                self.assertEqual(self.answered(server, host), set(PROBES))
            for host in ("other.example", "192.0.2.7.other.example"):
                self.assertEqual(self.answered(server, host), set())
            self.assertEqual([server.get(path).status for path in PROBES], [200] * 4 + [503])

    def test_a_query_that_hides_a_probe_does_not_answer_an_address(self):
        server = Server()
        query = 'query "q" { path = "/readyz", sql = "select 1 as a" }'
        server.args.append(server.file("job.lua", f'job "j" from "in" :to "out"\n{query}'))
        with server:
            self.assertEqual(json.loads(server.get("/readyz").body), [{"a": 1}])
            self.assertEqual(server.get("/readyz", {"Host": "192.0.2.7"}).status, 421)

    def test_control_without_the_limit_every_route_answers_an_address(self):
        with Server(env={"LEAT_FAIL": "any_route_by_address"}) as server:
            self.assertIn("/v1/status", self.answered(server, "192.0.2.7"))


if __name__ == "__main__":
    main()
