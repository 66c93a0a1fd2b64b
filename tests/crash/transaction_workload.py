# SPDX-License-Identifier: Apache-2.0
"""Transactions and compacted records for campaign.py, checked by tests/interop/checker.

A transaction writes to up to four partitions, some compacted, and commits a group's offset.
Segments are small, so that they constantly roll and are compacted. The clients send raw requests,
because each handles a crash differently:

    resume    retries the unanswered request and continues; it must succeed
    replace   abandons its transaction and initialises its transactional id again
    vanish    does nothing more, so that the server has to time the transaction out; that
              takes a second, so in two rounds of three the client is replaced instead

Usage: call `start`, kill the server, call `hold`, restart the server, then call `settle` and
`anomalies`.
"""
import itertools
import random
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

from tests.interop.checker import (
    find_history_anomalies,
    recording_kafka_clients,
    verifiable_records,
)
from tests.interop.checker import operation_history as h
from tests.interop.checker.broker_fault_injection import Broker
from tests.interop.checker.history_index import Facts
from tests.interop.checker.workload_phases import CHECKER, Phases
from tests.support import raw_kafka
from tests.support.kafka_wire_codec import Codec
from tests.support.server import Server, until

CODEC = Codec()
PATIENCE_S = 120
PLAIN = verifiable_records.PLAIN[4:8]  # four uncompacted partitions that span two topics
# Retriable errors: coordinator loading or unavailable, concurrent transactions, unstable offsets.
LATER = {14, 15, 51, 88}
TIMED_OUT = {47, 90}  # error codes for a producer that was fenced after its transaction timed out


class Interrupted(Exception):
    """The client abandons its operation."""


def error_codes(answer: object) -> Iterator[int]:
    if isinstance(answer, list):
        for item in answer:
            yield from error_codes(item)
    elif isinstance(answer, dict):
        for name, value in answer.items():
            yield from [value] if name.endswith("error_code") and value else error_codes(value)


class Client:
    """An idempotent producer of compacted records."""

    def __init__(self, load: Transactions, number: int, manner: str) -> None:
        self.load, self.number, self.manner = load, number, manner
        self.random = random.Random(f"{load.seed}/{number}")
        self.name: str | None = None  # the transactional id
        self.raises_epoch = False  # whether each EndTxn bumps the producer epoch (KIP-890)
        self.producer: dict[str, int] = {}
        self.sequences: dict[int, int] = {}
        self.n_ok = 0  # the number of successful operations since the last crash
        self.connection = load.server.connect(PATIENCE_S)

    def reconnect(self) -> None:
        self.connection.close()
        self.connection = self.load.server.connect(PATIENCE_S)

    def exchange(self, api: str, version: int, fields: dict[str, Any]) -> dict[str, Any]:
        try:
            self.connection.send_raw(CODEC.request(api, version, 0, fields))
            return CODEC.response(api, version, self.connection.receive(0).data[4:])
        except (ConnectionError, raw_kafka.Closed):
            self.load.back.wait()
        if self.load.given_up:
            raise Interrupted
        self.reconnect()
        if self.manner != "resume":
            raise Interrupted
        return self.exchange(api, version, fields)

    def call(self, api: str, version: int, **fields: Any) -> dict[str, Any]:
        def attempt() -> dict[str, Any] | None:
            answer = self.exchange(api, version, fields)
            codes = set(error_codes(answer))
            if codes & TIMED_OUT and self.manner == "vanish":
                raise Interrupted
            assert codes <= LATER, f"client {self.number} ({self.manner}), {api}: {answer}"
            return None if codes else answer

        return dict(until(f"{api} of client {self.number} succeeds", attempt, PATIENCE_S))

    def become(self, answer: dict[str, Any]) -> None:
        self.producer = {name: answer[name] for name in ("producer_id", "producer_epoch")}
        self.sequences.clear()

    def initialise(self) -> None:
        self.become(self.call("InitProducerId", 4, transactional_id=self.name,
                              transaction_timeout_ms=100 if self.manner == "vanish" else 900000))

    def new_batch(self, key: int) -> list[h.Send]:
        now = time.time_ns() // 10**6
        sends = [h.Send(key, next(self.load.values), now) for _ in range(self.random.randint(1, 3))]
        for send in sends if key in verifiable_records.COMPACTED else ():
            send.name = f"n{send.value // 100 + self.random.randrange(4)}"
            send.tombstone = self.random.random() < 0.1
        return sends

    def produce(self, sends: list[h.Send]) -> None:
        key = sends[0].key
        topic, partition = self.load.space.place(key)
        batch = recording_kafka_clients.raw_batch(sends, attributes=raw_kafka.TRANSACTIONAL
                                                  if self.name else 0,
                                  producer_id=self.producer["producer_id"],
                                  epoch=self.producer["producer_epoch"],
                                  sequence=self.sequences.setdefault(key, 0))
        data = [{"name": topic, "partition_data": [{"index": partition, "records": batch}]}]
        answer = self.call("Produce", 12 if self.raises_epoch else 9, transactional_id=self.name,
                           acks=-1, timeout_ms=PATIENCE_S * 1000, topic_data=data)
        self.sequences[key] += len(sends)
        for i, send in enumerate(sends):
            send.offset = answer["responses"][0]["partition_responses"][0]["base_offset"] + i

    def operate(self) -> None:
        sends = self.new_batch(self.random.choice(verifiable_records.COMPACTED))
        with self.load.recorder.operation(self.number, "send", *sends) as op:
            self.produce(sends)
            op.outcome = "ok"
            self.n_ok += 1

    def run(self) -> None:
        while not self.load.held:
            try:
                if not self.producer:
                    self.initialise()
                self.operate()
            except Interrupted:
                self.producer = {}
        if not self.producer and (self.manner == "replace" or self.load.n_rounds % 3 != 1):
            with suppress(Interrupted):
                self.initialise()


class Transactor(Client):
    def __init__(self, load: Transactions, number: int, manner: str, raises_epoch: bool) -> None:
        super().__init__(load, number, manner)
        self.name = self.group = f"client{number}"
        self.raises_epoch = raises_epoch

    def add(self, key: int) -> None:
        topic, partition = self.load.space.place(key)
        fields = {"transactional_id": self.name, **self.producer,
                  "topics": [{"name": topic, "partitions": [partition]}]}
        self.call("AddPartitionsToTxn", 3, **{f"v3_and_below_{k}": v for k, v in fields.items()})

    def commit_offset(self, commit: h.Commit) -> None:
        topic, partition = self.load.space.place(commit.key)
        who = {"transactional_id": self.name, "group_id": self.group, **self.producer}
        if not self.raises_epoch:
            self.call("AddOffsetsToTxn", 3, **who)
        partitions = [{"partition_index": partition, "committed_offset": commit.offset}]
        self.call("TxnOffsetCommit", 5 if self.raises_epoch else 3, **who,
                  topics=[{"name": topic, "partitions": partitions}])

    def operate(self) -> None:
        keys = self.random.sample(PLAIN, 2)
        keys += self.random.sample(verifiable_records.COMPACTED, self.random.randint(0, 2))
        batches, commits = [self.new_batch(key) for key in keys], self.random.random() < 0.7
        with self.load.recorder.operation(self.number, "txn", *itertools.chain(*batches)) as op:
            op.outcome = "fail"  # the transaction cannot commit before EndTxn is sent
            for key, sends in zip(keys, batches):
                if not self.raises_epoch:
                    self.add(key)
                self.produce(sends)
            op.steps.append(offset := h.Commit(self.group, keys[0], batches[0][0].offset or 0))
            self.commit_offset(offset)
            op.outcome = "info" if commits else "fail"
            answer = self.call("EndTxn", 5 if self.raises_epoch else 3, committed=commits,
                               transactional_id=self.name, **self.producer)
            op.outcome = "ok" if commits else "fail"
            self.n_ok += commits
            if self.raises_epoch:
                self.become(answer)

    def committed(self) -> Iterator[h.Committed]:
        self.reconnect()
        for key in PLAIN:
            topic, partition = self.load.space.place(key)
            answer = self.call("OffsetFetch", 7, group_id=self.group, require_stable=True,
                               topics=[{"name": topic, "partition_indexes": [partition]}])
            offset = answer["topics"][0]["partitions"][0]["committed_offset"]
            yield h.Committed(self.group, key, offset)


class Transactions:
    def __init__(self, server: Server, seed: int, segment_bytes: int) -> None:
        self.server, self.seed, self.values = server, seed, itertools.count(1)
        self.phases = Phases(Broker(server.address), PATIENCE_S)
        self.space = self.phases.space
        self.phases.create_topics({"segment.bytes": str(segment_bytes)})
        self.recorder = h.Recorder(open(Path(server.folder, "history.jsonl"), "w"), h.Run())
        self.held = self.given_up = False
        self.n_rounds = 0
        self.back = threading.Event()
        ways = itertools.product(("resume", "replace", "vanish"), (False, True))
        self.transactors = [Transactor(self, n, *way) for n, way in enumerate(ways, 1)]
        self.clients = [Client(self, 0, "resume"), *self.transactors]
        self.pool = ThreadPoolExecutor(len(self.clients))
        self.running: list[Future[None]] = []
        self.figures: dict[str, int] = {}

    def start(self, n_commits: int) -> None:
        """Starts the clients. Returns once n_commits transactions have committed and a record for a
        compacted topic has been acknowledged."""
        self.held = False
        self.n_rounds += 1
        self.back.clear()
        for client in self.clients:
            client.n_ok = 0
            client.reconnect()
        self.running = [self.pool.submit(client.run) for client in self.clients]

        def at_work() -> bool:
            for ended in filter(Future.done, self.running):
                ended.result()
            self.server.ended()
            return self.clients[0].n_ok > 0 and sum(t.n_ok for t in self.transactors) >= n_commits

        until(f"{n_commits} transactions commit", at_work, PATIENCE_S)

    def hold(self) -> None:
        """Prevents the clients from starting another operation."""
        self.held = True

    def settle(self) -> None:
        """After the restart, lets the clients finish their operations, then reads everything."""
        self.back.set()
        for client in self.running:
            client.result()
        self.phases.await_stable()
        self.phases.read_records(self.recorder)
        with self.recorder.operation(CHECKER, "final") as op:
            op.steps += [got for client in self.transactors for got in client.committed()]
            op.outcome = "ok"

    def anomalies(self) -> list[find_history_anomalies.Anomaly]:
        """Checks all operations recorded so far. The outcome found for an in-doubt transaction is
        saved, so that later checks fail if it changes."""
        history = self.recorder.history
        facts = Facts(history)
        verdict = find_history_anomalies.judge(facts)
        in_doubt = self.figures.get("in doubt", 0) + verdict.figures["in doubt"]
        self.figures = {**verdict.figures, "in doubt": in_doubt}
        for op in history.operations:
            op.outcome = facts.outcome(op)
        history.operations = [op for op in history.operations if op.kind != "final"]
        return verdict.anomalies

    def give_up(self) -> None:
        """Stops the clients while the server is down."""
        self.held = self.given_up = True
        self.back.set()
        self.pool.shutdown()
        for client in self.clients:
            client.connection.close()

    def close(self) -> None:
        self.give_up()
        self.recorder.file.close()
