# SPDX-License-Identifier: Apache-2.0
"""The workloads that campaign.py runs beside the checker's clients, with their oracles.

They last as long as the cluster. `verify` is called when no fault is active.
"""

import http.client
import itertools
import json
import random
import shutil
import sqlite3
import threading
from collections import defaultdict
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from confluent_kafka import Producer

from tests.crash.campaign import Violation
from tests.e2e.cluster.campaign_faults import PATIENCE_S
from tests.e2e.cluster.namespaced_cluster import Machine, NamespacedCluster
from tests.e2e.external import takeover_workload
from tests.e2e.external.exactly_once_clients import PRODUCER
from tests.e2e.external.takeover_workload import JOB, PARTITIONS, TOPIC_SOURCE, Outputs
from tests.support import schema_registry_client
from tests.support.raw_kafka import EARLIEST, Closed, Connection, parse_batches
from tests.support.sasl_client import LoginError, login

HTTP_ERRORS = (OSError, http.client.HTTPException)
JOBS = {"whole": 1, "sharded": 2}  # the number of shards of each
JOB_FILES = {
    f"{name}.lua": JOB % {"name": name, "version": 1, "source": TOPIC_SOURCE % "input"}
    for name in JOBS
}
JOB_TOPICS = ["input", *(f"{job}.{kind}" for job in JOBS for kind in ("out", "dead"))]
JOB_ARGS = [
    *(word for topic in JOB_TOPICS for word in ("--topic", f"{topic}={PARTITIONS}")),
    *("--shards", f"sharded={JOBS['sharded']}"),
]


def settle(cluster: NamespacedCluster, difference):
    """Waits until difference() returns nothing, and otherwise reports what it returns."""
    found = []

    def is_settled():
        found[:] = [difference()]
        return not found[0]

    try:
        cluster.until("", is_settled, PATIENCE_S)
    except AssertionError:
        if found and found[0] and len(cluster.awake()) == 3:
            raise Violation(found[0]) from None
        raise


class Background:
    """Calls `step` repeatedly on a thread, except while `lock` is held."""

    def __init__(self, stack: ExitStack, rest_s: float):
        self.lock, self.stopping, self.failure = threading.Lock(), threading.Event(), None
        threading.Thread(target=self.run, args=[rest_s], daemon=True).start()
        stack.callback(self.stopping.set)

    def step(self):
        raise NotImplementedError

    def compare(self):
        raise NotImplementedError

    def run(self, rest_s):
        try:
            while not self.stopping.wait(rest_s):
                with self.lock:
                    self.step()
        except Exception as e:
            self.failure = e

    def verify(self):
        with self.lock:
            if self.failure:
                raise self.failure
            self.compare()


class Jobs(Background):
    """Feeds jobs whose every output is a hash of all earlier records of its key. The expected
    outputs and tables are computed from the input alone."""

    def __init__(self, cluster: NamespacedCluster, stack: ExitStack, rng: random.Random):
        self.cluster, self.rng, self.ids = cluster, rng, itertools.count()
        self.producer = Producer({**PRODUCER, "bootstrap.servers": cluster.brokers})
        self.rows, self.slots, self.bad = defaultdict(list), {}, set()
        self.outputs = {job: Outputs(cluster.brokers, job) for job in JOBS}
        for outputs in self.outputs.values():
            stack.callback(outputs.close)
        super().__init__(stack, 0.15)

    def expect(self, record):
        if record["bad"]:
            self.bad.add(record["k"])
            return
        key, rows = record["k"], self.rows[record["k"]]
        hashed = ((rows[-1]["hash"] if rows else 7) * 31 + record["id"]) % 2147483647
        rows.append({"k": key, "id": record["id"], "n": len(rows) + 1, "hash": hashed})
        self.slots[key, len(rows) % 20] = record["id"], record["pad"]

    def step(self):
        records = []
        for number in itertools.islice(self.ids, 4):
            bad = self.rng.random() < takeover_workload.BAD_SHARE
            key = f"bad{number}" if bad else f"k{self.rng.randrange(takeover_workload.KEYS)}"
            record = {"id": number, "k": key, "bad": bad, "pad": self.rng.randbytes(20).hex()}
            records.append((key, json.dumps({"payload": record})))
            self.expect(record)
        deliver(self.producer, "input", records)

    def tables(self):
        return {
            "heads": [(k, len(rows), rows[-1]["hash"]) for k, rows in sorted(self.rows.items())],
            "slots": [(*key, *value) for key, value in sorted(self.slots.items())],
        }

    def output_difference(self, job):
        outputs = self.outputs[job]
        if wrong := outputs.poll():
            raise Violation(f"job {job}: {wrong}")
        if (outputs.rows, set(outputs.dead)) == (self.rows, self.bad):
            return None
        return (
            f"job {job} has published {outputs.n_rows} rows and {len(outputs.dead)} dead letters, "
            f"which are not the {sum(map(len, self.rows.values()))} and {len(self.bad)} expected"
        )

    def query_difference(self, job, node):
        for table, rows in self.tables().items():
            answer = node.get(f"/q/{job}/{table}?confirmed=1")
            if answer.status != 200 or [tuple(row.values()) for row in answer.json] != rows:
                return f"{node.name} has a wrong table {job}.{table}: {answer.body[:300]}"
        return None

    def standby_difference(self, job, node):
        """Reads the tables from copies of a follower's files."""
        found, copy = defaultdict(list), Path(node.folder, "standby.db")
        try:
            for path in Path(node.data, "jobs", job).rglob("1.db.standby"):
                shutil.copy(path, copy)
                with closing(sqlite3.connect(f"file:{copy}?immutable=1", uri=True)) as db:
                    found["heads"] += db.execute("select k, n, hash from heads")
                    found["slots"] += db.execute("select k, slot, id, pad from slots")
        except (sqlite3.Error, OSError) as e:
            return f"the standby copy of {job} on {node.name} cannot be read: {e}"
        same = {table: sorted(rows) for table, rows in found.items()} == self.tables()
        return None if same else f"the standby copy of {job} on {node.name} has other rows"

    def difference(self):
        followers = self.cluster.followers()
        checks = [(self.query_difference, node) for node in self.cluster.nodes]
        checks += [(self.standby_difference, node) for node in followers]
        for job in JOBS:
            wrong = self.output_difference(job)
            for check, node in checks:
                wrong = wrong or check(job, node)
            if wrong:
                return wrong
        return None

    def compare(self):
        settle(self.cluster, self.difference)


def deliver(producer: Producer, topic: str, records):
    """Produces the records. No error may reach the application."""
    errors = []
    for key, value in records:
        producer.produce(topic, value, key, on_delivery=lambda error, _: errors.append(error))
    if producer.flush(3 * PATIENCE_S) or any(errors):
        raise Violation(f"the producer of {topic} has failed: {errors}")


class Tombstones(Background):
    """Creates and deletes keys of a compacted topic that keeps tombstones very briefly. A replica
    that misses a tombstone would keep its key for ever."""

    TOPIC, LIVE = "tombstones", 40
    SETTINGS = (
        ("cleanup.policy", "compact"),
        ("delete.retention.ms", "1"),
        ("min.cleanable.dirty.ratio", "0.01"),
        ("segment.ms", "700"),
    )

    def __init__(self, cluster: NamespacedCluster, stack: ExitStack, rng: random.Random):
        self.cluster, self.rng, self.live, self.n_keys = cluster, rng, [], 0
        self.producer = Producer({**PRODUCER, "bootstrap.servers": cluster.brokers})
        super().__init__(stack, 0.15)

    def step(self):
        self.n_keys += 1
        self.live.append(b"%d" % self.n_keys)
        records = [(self.live[-1], b"alive")]
        if len(self.live) > self.LIVE:
            records.append((self.live.pop(self.rng.randrange(self.LIVE)), None))
        deliver(self.producer, self.TOPIC, records)

    def difference(self):
        for node in self.cluster.nodes:
            batches = node.segments(self.TOPIC, 0)
            if batches is None:
                return f"the files of {self.TOPIC} on {node.name} keep changing"
            last = {r.key: r.value for batch in parse_batches(batches) for r in batch.records}
            keys, live = {key for key, value in last.items() if value is not None}, set(self.live)
            if keys != live:
                return f"{node.name} has the deleted keys {keys - live}, and lacks {live - keys}"
        return None

    def compare(self):
        settle(self.cluster, self.difference)


class Trimmed(Background):
    """Appends numbered records, and deletes all but the newest with DeleteRecords, often inside a
    batch. A follower that is away falls behind the log start."""

    TOPIC, KEPT = "trimmed", 30
    SETTINGS = (("segment.ms", "1000"),)

    def __init__(self, cluster: NamespacedCluster, stack: ExitStack, rng: random.Random):
        self.cluster, self.rng, self.start, self.end = cluster, rng, 0, 0
        self.producer = Producer({**PRODUCER, "bootstrap.servers": cluster.brokers})
        super().__init__(stack, 0.2)

    def step(self):
        deliver(self.producer, self.TOPIC, [(None, b"%d" % (self.end + i)) for i in range(4)])
        self.end += 4
        below, node = self.end - self.rng.randrange(self.KEPT), self.rng.choice(self.cluster.nodes)
        with suppress(OSError, Closed), node.connect(timeout=1) as c:
            if below > self.start and c.delete_records(self.TOPIC, 0, below) == 0:
                self.start = below

    def difference(self):
        with self.cluster.leader().connect() as c:
            error, _, start = c.list_offsets(self.TOPIC, 0, EARLIEST)
        if error == 0 and start < self.start:
            raise Violation(f"the deleted records from {start} to {self.start} are back")
        expected = [(n, b"%d" % n) for n in range(start, self.end)]
        for node in self.cluster.nodes:
            batches = parse_batches(node.segments(self.TOPIC, 0) or b"")
            found = [(r.offset, r.value) for batch in batches for r in batch.records]
            if [record for record in found if record[0] >= start] != expected:
                return f"{node.name} has {found} in {self.TOPIC}, not {start} to {self.end}"
            if len(found) > len(expected) + 200:
                return f"{node.name} keeps {len(found)} records of {self.TOPIC}, from {found[0]}"
        return None

    def compare(self):
        settle(self.cluster, self.difference)


class Registry(Background):
    """Registers ever new schemas through any node."""

    def __init__(self, cluster: NamespacedCluster, stack: ExitStack, rng: random.Random):
        self.cluster, self.rng, self.numbers = cluster, rng, itertools.count()
        self.ids, self.n_verified = {}, 0
        super().__init__(stack, 0.25)

    def step(self):
        number, node = next(self.numbers), self.rng.choice(self.cluster.nodes)
        schema = schema_registry_client.numbered(number)
        with suppress(*HTTP_ERRORS):
            path = f"/subjects/s{number}/versions"
            answer = schema_registry_client.send(node.registry, "POST", path, schema)
            if answer.status == 200 and self.ids.setdefault(answer.json["id"], schema) != schema:
                raise Violation(f"the registry has given the id {answer.json['id']} twice")

    def difference(self, id_):
        node = self.rng.choice(self.cluster.nodes)
        answer = schema_registry_client.send(node.registry, "GET", f"/schemas/ids/{id_}")
        found = answer.json.get("schema") if answer.status == 200 else None
        same = found and json.loads(found) == json.loads(self.ids[id_]["schema"])
        return None if same else f"the schema {id_} is {answer.body}, not {self.ids[id_]}"

    def compare(self):
        if len(self.ids) == self.n_verified:
            raise Violation("the registry has accepted no schema")
        for id_ in list(self.ids)[max(0, self.n_verified - 20) :]:
            settle(self.cluster, lambda id_=id_: self.difference(id_))
        self.n_verified = len(self.ids)


class Access:
    """Adds and removes users with an ACL, and tokens, just before faults."""

    PASSWORD, READABLE, HIDDEN = "a password for the campaign", "input", "whole.out"
    NOT_AUTHORIZED = 29

    def __init__(self, cluster: NamespacedCluster, rng: random.Random):
        self.cluster, self.rng, self.numbers = cluster, rng, itertools.count()
        self.users, self.tokens = {}, {}  # whether each exists; in-doubt ones are left out
        self.password = Path(cluster.nodes[0].file("password", self.PASSWORD))
        self.password.chmod(0o600)

    def change(self):
        node, name = self.cluster.leader(PATIENCE_S), f"n{next(self.numbers)}"
        grant = ("--read", self.READABLE)
        users = [user for user, exists in self.users.items() if exists]
        if len(users) > 2:
            del self.users[users[0]]
            if node.run("user", "remove", users[0]).returncode == 0:
                self.users[users[0]] = False
        elif self.rng.random() < 0.6:
            done = node.run("user", "add", name, "--password-file", str(self.password), *grant)
            if done.returncode == 0:
                self.users[name] = True
        elif (done := node.run("token", "add", name, *grant, "--json")).returncode == 0:
            self.tokens[json.loads(done.stdout)["token"]] = name

    def topic_errors(self, node: Machine, user: str):
        with Connection(node.host, node.login_port) as c:
            try:
                login(c.socket, user, self.PASSWORD)
            except LoginError:
                return None
            _, topics = c.metadata([self.READABLE, self.HIDDEN])
        return topics[self.READABLE][0], topics[self.HIDDEN][0]

    def difference(self, node: Machine):
        for user, exists in list(self.users.items())[-5:]:
            if (found := self.topic_errors(node, user)) != (
                (0, self.NOT_AUTHORIZED) if exists else None
            ):
                return f"on {node.name}, the user {user} (exists: {exists}) gets {found}"
        for token, name in self.tokens.items():
            answer = node.get(f"/v1/topics/{self.READABLE}", {"Authorization": f"Bearer {token}"})
            if answer.status != 200:
                return f"on {node.name}, the token {name} gets {answer.status} {answer.body}"
        return None

    def verify(self):
        for node in self.cluster.nodes:
            settle(self.cluster, lambda node=node: self.difference(node))
