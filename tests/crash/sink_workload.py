# SPDX-License-Identifier: Apache-2.0
"""A job with an HTTP sink and a PostgreSQL sink, and the invariants that faults must not break.

The crash campaign (sink_faults.py) and the failover campaign (tests/e2e/cluster/sinks.py) share it.

    complete   the receiver has accepted every input record
    ordered    a record first arrives only after the previous one of its key was accepted
    ids        an id has one body, and a body has one id
    replies    each record has exactly one reply, in the order of its key
    appended   PostgreSQL has each record exactly once
    mirrored   the mirror equals the sums of the input
    atomic     at any time, the mirror counts exactly the rows that have been appended
"""

import json
import random
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from typing import Any

from confluent_kafka import Producer

from tests.crash.campaign import PARTITIONS, Violation, read_topic
from tests.support.postgres_test_server import Session, SqlError
from tests.support.webhook_receiver import DROP, Receiver, Request, Response

KEYS = 12
FAILURES_MAX = 3  # per delivery, so that none runs out of retries
TOPICS = ["--topic", f"in={PARTITIONS}", "--topic", f"replies={PARTITIONS}"]
JOB = """job "ship" { version = 1 }
local moves = from "in"
local totals = table "totals" [[ k text primary key, n integer, total integer ]]
moves:http("hook", { reply = "replies" })
moves:postgres("bi", { table = "log", columns = "k text, v integer" })
moves:by "k" :aggregate { n = count(), total = sum "v" } :into(totals)
totals:postgres("bi", { table = "totals" })
"""


class Workload:
    """The producer, the receiver and the PostgreSQL database of one data directory or cluster."""

    def __init__(self, database: Session, seed: int, has_replies: bool = True) -> None:
        self.database, self.random = database, random.Random(seed)
        self.has_replies = has_replies
        self.bodies: dict[str, set[bytes]] = defaultdict(set)
        self.arrivals: list[tuple[int, bool]] = []  # a record's number, and whether it was accepted
        self.receiver = Receiver(self.respond).start()
        self.producer: Any = None
        self.sent = 0

    def respond(self, request: Request) -> int | Response:
        """Delays requests, fails some with 503, and accepts some without responding."""
        time.sleep(self.random.choice([0, 0, 0.001, 0.005]))
        flaky = request.attempt <= FAILURES_MAX
        status = self.random.choices([200, 503, 0], [90, 6, 4])[0] if flaky else 200
        self.bodies[request.id].add(request.body)
        self.arrivals.append((request.json["v"], status != 503))
        return status or DROP

    @property
    def settings(self) -> str:
        retry = ", ".join(['"20ms"'] * 20)
        return f"""return {{ sinks = {{
            hook = {{ http = "{self.receiver.url}", retry = {{ {retry} }} }},
            bi = {{ postgres = "{self.database.url}" }} }} }}"""

    def connect(self, brokers: str) -> None:
        self.producer = Producer({
            "bootstrap.servers": brokers, "enable.idempotence": True, "linger.ms": 1,
            "partitioner": "murmur2_random", "reconnect.backoff.ms": 20, "log_level": 0,
            "reconnect.backoff.max.ms": 100, "retry.backoff.ms": 10,
            "topic.metadata.refresh.fast.interval.ms": 20})

    def close(self) -> None:
        self.receiver.stop()
        self.database.close()
        if self.producer is not None:
            self.producer.purge()

    def produce(self, n: int) -> None:
        for _ in range(n):
            self.sent += 1
            key = f"k{self.random.randrange(KEYS)}"
            self.producer.produce("in", json.dumps({"k": key, "v": self.sent}), key)
        self.producer.poll(0)

    def run_until_busy(self, wait: Callable[[str, Callable[[], bool]], object]) -> None:
        """Produces records, and returns while some of them are being delivered."""
        newest = self.sent
        self.produce(self.random.randint(20, 60))
        wait("a new record is delivered",
             lambda: any(v > newest for v, _ in self.arrivals[-KEYS:]))
        for _ in range(self.random.randint(1, 6)):
            self.produce(self.random.randint(1, 10))
            time.sleep(self.random.uniform(0, 0.01))

    # --- checks ---

    def counts(self) -> tuple[int, int]:
        """Returns the appended rows and the mirror's count of them, from one snapshot."""
        try:
            [(rows, counted)] = self.database.sql(
                "select (select count(*) from log), (select coalesce(sum(n), 0) from totals)")
        except SqlError as error:
            if "does not exist" not in str(error):
                raise
            return 0, 0
        return int(rows or 0), int(counted or 0)

    def check_atomic(self) -> None:
        rows, counted = self.counts()
        if rows != counted:
            raise Violation(f"atomic: {rows} rows are appended, but the mirror counts {counted}")

    def check_receiver(self, records: list[dict[str, Any]]) -> None:
        previous, last = {}, {}
        for record in records:
            previous[record["v"]] = last.get(record["k"])
            last[record["k"]] = record["v"]
        accepted: set[int | None] = {None}
        for v, was_accepted in self.arrivals:
            if v not in previous:
                raise Violation(f"complete: record {v} was delivered, but is not in the input")
            if previous[v] not in accepted:
                raise Violation(f"ordered: record {v} arrived before {previous[v]} was accepted")
            if was_accepted:
                accepted.add(v)
        if lost := previous.keys() - accepted:
            raise Violation(f"complete: {len(lost)} records were not accepted, such as {min(lost)}")
        bodies = [body for of_id in self.bodies.values() for body in of_id]
        if not len(self.bodies) == len(bodies) == len(set(bodies)):
            raise Violation(f"ids: {len(self.bodies)} ids for {len(set(bodies))} bodies")

    def check_replies(self, address: str, records: list[dict[str, Any]]) -> None:
        replied = defaultdict(list)
        for reply in (r for part in read_topic(address, "replies").values() for r in part):
            [body] = self.bodies[reply["id"]]
            replied[json.loads(body)["k"]].append(json.loads(body)["v"])
        for key in {r["k"] for r in records}:
            if replied[key] != (want := [r["v"] for r in records if r["k"] == key]):
                raise Violation(f"replies: {len(replied[key])} for the {len(want)} records of {key}"
                                ", not each once and in order")

    def check_postgres(self, records: list[dict[str, Any]]) -> None:
        rows = Counter(self.database.sql("select k, v from log"))
        if rows != Counter((r["k"], str(r["v"])) for r in records):
            raise Violation(f"appended: {rows.total()} rows, {len(rows)} of them distinct, "
                            f"for {len(records)} records")
        sums = defaultdict(list)
        for record in records:
            sums[record["k"]].append(record["v"])
        want = {(key, str(len(vs)), str(sum(vs))) for key, vs in sums.items()}
        if (got := set(self.database.sql("select k, n, total from totals"))) != want:
            raise Violation(f"mirrored: {got - want} instead of {want - got}")

    def check(self, address: str, status: Callable[[], dict[str, Any]],
              wait: Callable[[str, Callable[[], bool]], object]) -> Counter[str]:
        """Waits until the job is idle, checks all invariants, and returns statistics."""
        def is_idle() -> bool:
            job = status()
            if job["state"] == "stopped" or job["parked"] > 0:
                raise Violation(f"the job has stopped or parked a delivery: {job}")
            return (job["state"] == "running" and job["lag"] == 0 and job["outbox_waiting"] == 0
                    and all(sink["queued"] == 0 for sink in job["sinks"]))

        if self.producer.flush(120) > 0:
            raise Violation("records were never acknowledged")
        wait("the job is idle", is_idle)
        records = [r for part in read_topic(address, "in").values() for r in part]
        if len(records) != self.sent:
            raise Violation(f"the input has {len(records)} of {self.sent} records")
        self.check_receiver(records)
        if self.has_replies:
            self.check_replies(address, records)
        self.check_postgres(records)
        accepted = sum(was_accepted for _, was_accepted in self.arrivals)
        return Counter(records=len(records), requests=len(self.arrivals),
                       repeats=accepted - len(records))


def summary(seen: Counter[str]) -> str:
    return (f"{seen['records']} records in {seen['requests']} requests, {seen['repeats']} of them "
            "repeats with their first id; 0 lost, 0 out of order, one reply and one PostgreSQL "
            "row each")
