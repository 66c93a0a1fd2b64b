# SPDX-License-Identifier: Apache-2.0
"""A base class for end-to-end tests of a job in a cluster. It sums and publishes numbers."""

import json
import unittest
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from tests.support.cluster import Cluster, Node
from tests.support.server import Answer, Result, Server, leat, until

JOB = """job "sums" { version = %(version)d }
local moves = from "in" :map(function(v) assert(v.n >= 0, "negative") return v end)
moves:by "$key":aggregate { total = sum "%(term)s" }:into "sums"
moves:select { "n" }:to "out"
query "total" { sql = "select coalesce(sum(total), 0) as total from sums",
                merge = "select sum(total) as total from rows" }
query "live" { sql = "select coalesce(sum(total), 0) as total from sums" }
%(more)s
"""
TOPICS = ("--topic", "in=2", "--topic", "out=1")


def job_code(version: int = 1, term: str = "n", more: str = "") -> str:
    return JOB % {"version": version, "term": term, "more": more}


class ClusterJobCase(unittest.TestCase):
    cluster: Cluster
    code = staticmethod(job_code)
    live_query = "/q/sums/live"

    @property
    def group(self) -> Cluster:
        return self.cluster

    def setUp(self) -> None:
        self.sent: list[int] = []
        self.position = ""

    def create(self, *args: str, settings: str | None = None,
               env: Mapping[str, str] | None = None) -> Cluster:
        """Creates the test's cluster without starting it."""
        self.cluster = Cluster(*TOPICS, *args, jobs={"sums.lua": job_code()}, settings=settings,
                               env=env)
        self.addCleanup(self.cluster.close)
        return self.cluster

    def pair(self, *args: str) -> tuple[Node, Node]:
        """Starts a cluster whose nodes all have the job's state. Returns its leader and another."""
        leader = self.create(*args).start().leader()
        self.send(leader, 1, 2)
        self.expect(leader)
        self.await_standbys()
        return leader, self.cluster.followers()[0]

    def until(self, what: str, condition: Any) -> Any:
        return self.cluster.until(what, condition)

    def succeed(self, node: Server, verb: str, path: str, body: Any = None,
                headers: dict[str, str] | None = None) -> Answer:
        """Waits until a request succeeds, such as one for a topic that is being created."""
        last: list[Answer] = []

        def ask() -> bool:
            last[:] = [node.request(verb, path, body, headers)]
            return bool(last[0].status // 100 == 2)

        until(lambda: f"{verb} {path}: {last[0].body}\n{self.cluster.traces()}", ask)
        return last[0]

    def send(self, node: Server, *numbers: int, key: str = "a") -> None:
        """Produces the numbers with an idempotent producer, which survives an election."""
        self.succeed(node, "GET", "/v1/topics/in")
        lines = "".join(json.dumps({"n": n, "k": key}) + "\n" for n in numbers)
        done = leat("produce", "in", "--key", "k", "--json", "--brokers", node.address, stdin=lines)
        self.position = json.loads(done.out)["position"]
        self.sent += [n for n in numbers if n >= 0]

    def feed(self, *numbers: int, key: str = "a") -> None:
        self.send(self.cluster.leader(), *numbers, key=key)

    def query(self, node: Server, path: str = "/q/sums/total") -> Any:
        """Returns the rows once they reflect the last numbers that were sent."""
        headers = {"Leat-Min-Position": self.position} if self.position else {}
        return self.succeed(node, "GET", path, headers=headers).json

    def expect(self, node: Server, factor: int = 1) -> None:
        """Checks the sum, and that each number was published once and in order."""
        def published() -> list[int]:
            return [record["n"] for record in node.consume("out")]

        self.assertEqual(self.query(node), [{"total": factor * sum(self.sent)}])
        self.until("all is published", lambda: len(published()) >= len(self.sent))
        self.assertEqual(published(), self.sent)

    def expect_blocked(self, why: str) -> None:
        """Checks that every node shows that the leader cannot run the job."""
        for node in self.cluster.awake():
            self.until(f"{node.peer} has the problem", lambda n=node: any(
                p["code"] == "job-stopped" and why in p["sentence"]
                for p in n.get("/v1/status").json["problems"]))
            self.assertIn(why, self.command(node, "status", code=None).out)
            self.assertEqual(node.request("GET", "/healthz/jobs").status, 503)
            self.assertEqual(node.request("GET", "/q/sums/total").status, 503)

    def expect_no_failure_tolerated(self, why: str) -> None:
        for node in self.cluster.awake():
            self.until(f"the status says {why}",
                       lambda n=node: why in self.command(n, "nodes", "status", code=None).out)
            self.assertNotIn("may fail", self.command(node, "nodes", "status", code=1).out)
            self.until("the metric is 0",
                       lambda n=node: n.metric("leat_node_tolerated_failures") == 0)

    def await_standbys(self) -> None:
        """Waits until each follower that is awake has applied some state."""
        for node in self.cluster.followers():
            self.until(f"{node.peer} has a copy", lambda n=node: node_has_copy(n))

    def lead(self, node: Node) -> None:
        self.cluster.hand_over(node)

    @staticmethod
    def command(node: Server, *args: str, code: int | None = 0) -> Result:
        done: Result = leat(*args, "--data", node.data, code=code)
        return done


def node_has_copy(node: Server) -> bool:
    return any(Path(node.data, "jobs", "sums").rglob("*.db.standby"))
