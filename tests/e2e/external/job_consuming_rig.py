# SPDX-License-Identifier: Apache-2.0
"""The fixture of job_consuming.py: a topic on an external cluster, and a job that reads it."""
import contextlib
import json
import os
import re
import sqlite3
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from tests.support import kafka_test_cluster
from tests.support.kafka_fault_proxy import Call, Fields, Proxy
from tests.support.raw_kafka import TRANSACTIONAL, batch
from tests.support.server import Server, leat, until

WAIT_S = 120
UNKNOWN_TOPIC, NOT_LEADER, NOT_AUTHORIZED = 3, 6, 29
JOB = """job "j" { version = 1 }
local seen = table "seen" [[ place integer primary key, n integer, note any ]]
local input = from "TOPIC" { OPTIONS }
MORE
input:match "'any'" { any = seen:insert { n = "n", note = "NOTE" } }
"""


class WrongError(AssertionError):
    """The job has read records that it should not have."""


class Rig:
    """A topic and a job that reads it."""

    def __init__(self, cluster: kafka_test_cluster.Cluster, stack: contextlib.ExitStack):
        self.cluster, self.stack = cluster, stack
        self.topic = f"reading-{os.urandom(6).hex()}"
        self.brokers = cluster.address
        self.env: dict[str, str] = {}
        self.servers: list[Server] = []

    def create(self, partitions: int = 1,
               settings: kafka_test_cluster.Settings | None = None) -> None:
        self.cluster.create({self.topic: partitions}, settings)

    def recreate(self, numbers: Iterable[int]) -> None:
        self.cluster.delete(self.topic)
        self.create()
        self.send(numbers)

    def proxy(self) -> Proxy:
        proxy = self.stack.enter_context(Proxy(self.cluster.address))
        self.brokers = proxy.address
        return proxy

    def append(self, data: bytes, partition: int = 0, txn: str | None = None) -> None:
        def ask() -> bool:
            with self.cluster.leader(self.topic, partition).connect() as c:
                error, _ = c.produce(self.topic, partition, data, transactional_id=txn)
            assert error in (0, NOT_LEADER), error
            return not error
        until("the leader takes records", ask, WAIT_S)

    def send(self, numbers: Iterable[int], partition: int = 0, **fields: object) -> None:
        self.append(batch(records(numbers, **fields)), partition)

    @contextlib.contextmanager
    def transaction(self, numbers: Iterable[int], commit: bool = True) -> Iterator[None]:
        name = os.urandom(6).hex()
        with self.cluster.coordinator(name).connect() as c:
            _, who, epoch = until("an id", lambda: not (a := c.init_producer_id(name, 600000))[0]
                                  and a)
            assert c.add_partitions_to_txn(name, who, epoch, self.topic, [0]) == {0: 0}
            self.append(batch(records(numbers), attributes=TRANSACTIONAL, producer_id=who,
                              epoch=epoch, sequence=0), txn=name)
            yield
            end = self.cluster.end(self.topic, 0)
            assert c.end_txn(name, who, epoch, commit) == 0
            until("the marker", lambda: self.cluster.end(self.topic, 0) > end)

    def delete_below(self, offset: int) -> None:
        answer = self.cluster.leader(self.topic, 0).call("DeleteRecords", 1, {"topics": [
            {"name": self.topic, "partitions": [{"partition_index": 0, "offset": offset}]}],
            "timeout_ms": 60000})
        assert answer["topics"][0]["partitions"][0]["error_code"] == 0, answer

    def grow(self, partitions: int) -> None:
        self.cluster.call("CreatePartitions", 1, {"timeout_ms": 60000, "topics": [
            {"name": self.topic, "count": partitions, "assignments": None}]})
        self.cluster.end(self.topic, partitions - 1)

    def prepare(self, *jobs: str, embedded: bool = False) -> Server:
        where = [] if embedded else ["--kafka", self.brokers, "--prefix", self.topic]
        self.server = Server(*where, command="run", env=self.env)
        self.servers.append(self.server)
        self.stack.callback(self.server.close)
        self.server.args += [self.server.file(f"{i}.lua", job.replace("TOPIC", self.topic))
                             for i, job in enumerate(jobs)]
        return self.server

    def start(self, options: str = "", more: str = "", note: str = "nil") -> Server:
        return self.prepare(job_with(options, more, note)).start()

    def run_to_end(self) -> None:
        leat(*self.server.command()[1:], "--until", "end", env=self.env)

    def sql(self, statement: str) -> list[Any]:
        """Returns the first column of the result."""
        with contextlib.closing(sqlite3.connect(f"{self.server.data}/jobs/j/1.db", timeout=WAIT_S,
                                                isolation_level=None)) as db:
            return [row[0] for row in db.execute(statement)]

    def seen(self) -> list[int]:
        return self.sql("select n from seen order by place")

    def wait(self, condition: Callable[[Fields], object]) -> Fields:
        return self.server.wait_job("j", condition, WAIT_S)

    def expect(self, *numbers: Iterable[int]) -> None:
        wanted = [n for some in numbers for n in some]
        job = self.wait(lambda j: j["state"] == "stopped" or
                        (j["lag"] == 0 and len(self.seen()) >= len(wanted)))
        assert job["state"] != "stopped", job
        if self.seen() != wanted:
            raise WrongError(self.seen()[:200])

    def stops(self, why: str, rows: int | None = None) -> None:
        """Asserts that the job stops for this reason, with this many rows."""
        job = self.wait(lambda j: j["state"] == "stopped" or
                        (rows is not None and len(self.seen()) > rows))
        if rows is not None and len(self.seen()) != rows:
            raise WrongError(self.seen(), job)
        assert re.search(why, job["why"]), job

    def waits(self, why: str) -> Fields:
        return self.wait(lambda j: j["state"] == "waiting" and re.search(why, j["why"]))

    def resume(self, *options: str) -> None:
        leat("inputs", "resume", "j", self.topic, "--reason", "a test", "--data", self.server.data,
             *options)
        self.wait(lambda j: j["state"] != "stopped" and
                  not self.sql("select 1 from _leat_rulings where result is null"))

    def has_read(self, n: int, options: str = "") -> None:
        self.create()
        self.send(range(n))
        self.start(options)
        self.expect(range(n))


def job_with(options: str = "", more: str = "", note: str = "nil") -> str:
    return JOB.replace("OPTIONS", options).replace("MORE", more).replace("NOTE", note)


def records(numbers: Iterable[int], **fields: object) -> list[tuple[bytes, bytes]]:
    return [(b"%d" % n, json.dumps({"n": n, **fields}).encode()) for n in numbers]


@contextlib.contextmanager
def holding(proxy: Proxy, *apis: str) -> Iterator[None]:
    """Makes the proxy hold requests of these APIs until the `with` body ends. The body starts once
    a request of each API is being held."""
    held, released = set(), threading.Event()

    def hook(call: Call) -> None:
        # Do not hold a Fetch with a short max_wait_ms: a job uses such a Fetch to re-read and
        # verify a single record.
        if call.api != "Fetch" or call.request["max_wait_ms"] >= 100:
            held.add(call.api)
        released.wait()

    try:
        for api in apis:
            proxy.on(api, hook)
        until("requests are held", lambda: held == set(apis), WAIT_S)
        yield
    finally:
        proxy.heal()
        released.set()


def rewrite(proxy: Proxy, api: str, partition: int, change: Callable[[Fields], None]) -> None:
    def hook(call: Call) -> Fields:
        answer = call.forward()
        for topic in answer["responses" if api == "Fetch" else "topics"]:
            for part in topic["partitions"]:
                if part["partition_index"] == partition:
                    change(part)
        return answer

    proxy.on(api, hook)


def refuse(proxy: Proxy, api: str, partition: int, error: int) -> None:
    nothing = ({"high_watermark": -1, "last_stable_offset": -1, "records": b""} if api == "Fetch"
               else {"offset": -1})
    rewrite(proxy, api, partition, lambda part: part.update(nothing, error_code=error))
