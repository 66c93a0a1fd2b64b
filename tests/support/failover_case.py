# SPDX-License-Identifier: Apache-2.0
"""A base class for end-to-end tests of replicated jobs, and a runner that overlaps their waits."""

import json
import unittest
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.support import kafka_test_cluster, runner
from tests.support.failover_cluster import BROKER_SETTINGS, LONG_SESSION, FailoverCluster, Process
from tests.support.raw_kafka import batch
from tests.support.server import Answer, Result, leat, until

JOB = """job "sums" { version = %(version)d, %(settings)s }
local moves = from "TAG.in" :map(function(v) assert(v.n >= 0, "negative") return v end)
moves:by "$key":aggregate { total = sum "%(term)s" }:into "sums"
moves:select { "n" }:to "TAG.out"
query "total" { sql = "select coalesce(sum(total), 0) as total from sums" }
%(more)s
"""


def as_json(n: int) -> bytes:
    return json.dumps({"n": n}).encode()


class FailoverCase(unittest.TestCase):
    """Each test has its own topics and processes. The job sums numbers, and publishes each."""

    kafka: kafka_test_cluster.Cluster
    session_timeout = LONG_SESSION
    live_query = "/q/sums/total"

    def setUp(self) -> None:
        self.tag = f"t{uuid.uuid4().hex[:8]}"
        self.kafka.create({f"{self.tag}.in": 2, f"{self.tag}.out": 1})
        test = getattr(self, self._testMethodName)
        self.session_timeout = getattr(test, "session_timeout", self.session_timeout)
        self.group = self.enterContext(FailoverCluster(
            self.kafka.address, {"sums.lua": self.code()}, session_timeout=self.session_timeout))
        self.sent: list[int] = []
        self.position = ""

    def code(self, version: int = 1, term: str = "n", settings: str = "", more: str = "") -> str:
        fields = {"version": version, "term": term, "settings": settings, "more": more}
        return (JOB % fields).replace("TAG", self.tag)

    def until(self, what: str, condition: Any) -> Any:
        return until(lambda: f"{what}\n{self.group.traces()}", condition)

    def send(self, *numbers: int, encode: Callable[[int], bytes] = as_json,
             key: bytes = b"a") -> None:
        """Produces the numbers to the first partition, to which murmur2 assigns their key."""
        values = [(key, encode(n)) for n in numbers]
        with self.kafka.leader(f"{self.tag}.in", 0).connect() as c:
            error, offset = c.produce(f"{self.tag}.in", 0, batch(values))[:2]
        self.assertEqual(error, 0)
        self.sent += [n for n in numbers if n >= 0]
        self.position = f"{self.tag}.in:0@{offset + len(numbers) - 1}"

    def feed(self, *numbers: int, key: str = "a") -> None:
        self.send(*numbers, key=key.encode())

    def query(self, process: Process, path: str = "/q/sums/total") -> Any:
        """Returns the rows once they reflect all that was sent. Repeats a request that fails."""
        headers = {"Leat-Min-Position": self.position} if self.position else {}

        last: list[Answer] = []

        def ask() -> bool:
            last[:] = [process.get(path, headers)]
            return bool(last[0].status == 200)

        until(lambda: f"{process.peer} answers {path}: {last[0].body}\n{self.group.traces()}", ask)
        return last[0].json

    def published(self) -> list[int]:
        done = leat("consume", f"{self.tag}.out", "--brokers", self.kafka.address)
        return [json.loads(line)["n"] for line in done.out.splitlines()]

    def expect(self, process: Process, factor: int = 1) -> None:
        """Checks the sum, and that each number was published once and in order."""
        self.assertEqual(self.query(process), [{"total": factor * sum(self.sent)}])
        self.until("all is published", lambda: len(self.published()) >= len(self.sent))
        self.assertEqual(self.published(), self.sent)

    def pair(self, *args: str) -> tuple[Process, Process]:
        """Starts two processes with copies, and returns the owner and the standby."""
        both = [self.group.start("--standby", *args) for _ in range(2)]
        self.send(1, 2)
        for process in both:
            self.query(process)

        def settled() -> tuple[Process, Process] | None:
            copies = [p for p in both if list(self.directory(p).glob("1.db.standby"))]
            owners = [p for p in both if p.owns("sums") and p not in copies]
            return (owners[0], copies[0]) if owners and copies else None

        found: tuple[Process, Process] = self.until("a standby has a copy", settled)
        return found

    def lead(self, process: Process) -> None:
        """Moves the job by restarting the other processes. With a short session they are killed."""
        if self.group.settle() is process:
            return
        others = [p for p in self.group.awake() if p is not process]
        for other in others:
            if self.session_timeout == LONG_SESSION:
                other.terminate()
            else:
                other.kill()
        self.assertIs(self.group.settle(), process)
        for other in others:
            other.start()
        self.group.settle()

    @staticmethod
    def directory(process: Process) -> Path:
        return Path(process.data, "jobs", "sums")

    @staticmethod
    def command(process: Process, *args: str, code: int | None = 0) -> Result:
        done: Result = leat(*args, "--data", process.data, code=code)
        return done


def main() -> None:
    with kafka_test_cluster.cluster(kafka_test_cluster.options(),
                                    settings=BROKER_SETTINGS) as FailoverCase.kafka:
        runner.main(runner.OverlappingRunner)
