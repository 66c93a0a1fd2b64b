# SPDX-License-Identifier: Apache-2.0
"""The workload generator: each logical process picks, performs and records random operations.

A process has a producer, a transactional producer and a consumer. All its choices come from the
run's seed; the interleaving of processes depends on the machine. After any error it discards the
affected producer, so that an in-doubt request cannot be mistaken for part of a later operation.
"""
import itertools
import random
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from tests.interop.checker import operation_history as h
from tests.interop.checker import recording_kafka_clients, verifiable_records
from tests.interop.checker.recording_kafka_clients import (
    ERRORS,
    TIMEOUT_S,
    Reader,
    Repeater,
    Writer,
)
from tests.support.raw_kafka import EARLIEST, LATEST

HOT_KEYS = 4
ABANDONED_MS = 1000  # the transaction timeout for a producer that abandons its transaction


class Workload:
    """State shared by all client processes in one test run."""

    def __init__(self, space: verifiable_records.Space, run: h.Run, recorder: h.Recorder) -> None:
        self.space, self.run, self.recorder = space, run, recorder
        self.profile = h.PROFILES[run.profile]
        self.process_ids, self.values = itertools.count(), itertools.count(1)
        self.n_done = self.n_written = 0
        self.rest_s = 0.0  # the pause of each process between two operations
        self.polled: dict[int, int] = {}  # for each partition, the highest consumer position
        self.lock, self.stopping = threading.Lock(), threading.Event()

    def hot_keys(self) -> range:
        """Returns the partitions to write to now. The range moves up as the run progresses."""
        last = len(verifiable_records.PLAIN) - HOT_KEYS
        first = min(last, self.n_done * (last + 1) // self.run.operations)
        return verifiable_records.PLAIN[first:first + HOT_KEYS]

    def note(self, op: h.Operation) -> None:
        with self.lock:
            self.n_done += 1
            self.n_written += op.outcome == "ok" and bool(op.each(h.Send))
            for poll in op.each(h.Poll):
                self.polled[poll.key] = max(self.polled.get(poll.key, 0), poll.records[-1][0] + 1)


class Process:
    def __init__(self, work: Workload, seat: int) -> None:
        """A client process. After a crash, its replacement keeps its group and transactional id."""
        self.work, self.seat, self.id = work, seat, next(work.process_ids)
        self.random = random.Random(f"{work.run.seed}/{seat}")
        self.group = "group" if work.profile.subscribe else f"group{seat}"
        self.writer: Writer | None = None
        self.transactor: Writer | None = None
        self.repeater: Repeater | None = None
        self.reader = self.new_reader()

    def run(self) -> None:
        weights: dict[Callable[[], object], float] = {
            self.send: 33, self.repeat: 2, self.poll: 35, self.transaction: 20, self.assign: 4,
            self.commit: 3, self.crash: 1, self.inspect: 2}
        abandons = self.seat == 0
        try:
            self.assign()
            while not self.work.stopping.wait(self.work.rest_s):
                self.random.choices(list(weights), list(weights.values()))[0]()
                if abandons and self.work.n_done > self.work.run.operations // 2:
                    abandons = self.abandon() != "fail"
        finally:
            self.writer = self.transactor = None
            self.reader.close()

    @contextmanager
    def operation(self, kind: str, *steps: h.Step) -> Iterator[h.Operation]:
        """Records an operation, which is `ok` unless its body raises or sets another outcome."""
        with self.work.recorder.operation(self.id, kind, *steps) as op:
            try:
                yield op
                op.outcome = "fail" if op.outcome == "fail" else "ok"
            except ERRORS as e:
                op.outcome = "fail" if isinstance(e, recording_kafka_clients.Refused) else "info"
                op.error = str(e.__cause__ or e)
        self.work.note(op)

    # --- writing ---

    def new_send(self, key: int | None = None) -> h.Send:
        if key is None:
            compacted = self.random.random() < 0.15
            key = self.random.choice(verifiable_records.COMPACTED if compacted
                                     else self.work.hot_keys())
        timestamp = time.time_ns() // 10**6 - self.random.randrange(50)
        send = h.Send(key, next(self.work.values), timestamp)
        # The range of record keys moves on over time, so that old keys stop being overwritten.
        if key in verifiable_records.COMPACTED:
            send.name = f"n{self.work.n_done // 100 + self.random.randrange(8)}"
            send.tombstone = self.random.random() < 0.1
        return send

    def new_writer(self, settings: recording_kafka_clients.Settings) -> Writer:
        return Writer(self.work.space, {
            "linger.ms": self.random.choices((0, 5, 50), (16, 3, 1))[0],
            "compression.type": self.random.choice(("none", "gzip", "lz4", "snappy", "zstd")),
            **settings})

    def new_transactor(self, name: str = "", timeout_ms: int = TIMEOUT_S * 1000) -> Writer:
        return self.new_writer({"transactional.id": self.work.space.name(name or self.seat),
                                "transaction.timeout.ms": timeout_ms})

    def send(self) -> None:
        sends = [self.new_send() for _ in range(self.random.choice((1, 1, 1, 4)))]
        with self.operation("send", *sends):
            writer, self.writer = self.writer, None
            writer = writer or self.new_writer(
                recording_kafka_clients.producer_settings(self.work.profile))
            for send in sends:
                writer.send(send)
            writer.settle()
            self.writer = writer

    def repeat(self) -> None:
        """Resends the previous batch, as after a lost response, and then sends a new one."""
        send = self.new_send(self.random.choice(self.work.hot_keys()))
        with self.operation("repeat", send) as op:
            if old := self.repeater:
                op.steps.append(h.Resend(old.send.key, old.send.value, old.produce()))
            self.repeater = Repeater(self.work.space, send)
            send.offset = self.repeater.produce()

    def transaction(self) -> None:
        plan = [self.new_send() if self.random.random() < 0.7 else None
                for _ in range(self.random.randint(1, 4))]
        ending = self.random.choices(("commit", "abort", "hijack", "crash"), (77, 20, 2, 1))[0]
        self.transact(plan, ending)

    def transact(self, plan: list[h.Send | None], ending: str) -> h.Outcome:
        """Runs one transaction. `plan` lists the records to send; a None entry means a poll.
        `ending` is "commit", "abort", "crash", or "hijack" (another producer takes over the
        transactional id)."""
        hijack_at = self.random.randint(0, len(plan)) if ending == "hijack" else -1
        with self.operation("txn", *filter(None, plan)) as op:
            writer, self.transactor = self.transactor, None
            writer = writer or self.new_transactor()
            writer.producer.begin_transaction()
            for i, send in enumerate(plan):
                if i == hijack_at:
                    self.hijack(op)
                if send is None:
                    writer.settle()
                    self.reader.poll(op.steps, 0.002, 100)
                else:
                    writer.send(send)
            writer.settle()
            if None in plan and ending != "hijack":
                self.send_offsets(op, writer)
            if hijack_at == len(plan):
                self.hijack(op)
            self.end(op, writer, ending)
        if self.transactor is None:
            with suppress(*ERRORS):  # the new producer ends any open transaction
                self.transactor = self.new_transactor()
        return op.outcome

    def hijack(self, op: h.Operation) -> None:
        self.transactor = self.new_transactor()
        op.steps.append(h.Hijack())

    def send_offsets(self, op: h.Operation, writer: Writer) -> None:
        # Commit offsets in a transaction only with a read_committed consumer. Other consumers do
        # not wait for a pending transaction when they fetch the group's offsets.
        if self.reader.positions and self.work.profile.read_committed:
            op.steps += self.reader.commits()
            self.reader.commit_within(writer)

    def end(self, op: h.Operation, writer: Writer, ending: str) -> None:
        if ending in ("commit", "hijack"):
            op.steps.append(h.Decide(time.monotonic_ns()))
            writer.producer.commit_transaction(TIMEOUT_S)
        else:
            if ending == "abort":
                writer.producer.abort_transaction(TIMEOUT_S)
            op.outcome = "fail"
        if ending in ("commit", "abort"):
            self.transactor = writer

    def abandon(self) -> h.Outcome:
        """Leaves a transaction open that only the broker's timeout can end."""
        send = self.new_send()
        with self.operation("txn", send) as op:
            writer = self.new_transactor(f"abandoned{send.value}", ABANDONED_MS)
            writer.producer.begin_transaction()
            writer.send(send)
            writer.settle()
            op.outcome = "fail"
        return op.outcome

    # --- reading ---

    def new_reader(self) -> Reader:
        settings = recording_kafka_clients.consumer_settings(self.work.profile)
        if self.random.random() < 0.85:  # most consumers fetch in bulk, to keep the run fast
            settings["fetch.min.bytes"] = 20000
        reader = Reader(self.work.space, self.group, settings)
        if self.work.profile.subscribe:
            reader.subscribe()
        return reader

    def poll(self) -> None:
        with self.operation("poll") as op:
            self.reader.poll(op.steps, 0.002, 100)

    def assign(self) -> None:
        """Reassigns the partitions. Each starts at its committed offset or near its first unread
        offset."""
        with self.operation("assign") as op:
            committed = self.reader.committed()
            op.steps += committed
            if self.work.profile.subscribe:
                return
            offsets = {}
            for got in committed:
                unseen = self.work.polled.get(got.key, 0) - self.random.choice((0, 30))
                offsets[got.key] = max(0, got.offset if self.random.random() < 0.2 else unseen)
            keys = self.random.sample([*self.work.hot_keys(), *verifiable_records.COMPACTED], 2)
            self.reader.assign({key: offsets[key] for key in keys})
            op.steps += [h.Assign(key, offsets[key]) for key in keys]

    def commit(self) -> None:
        if self.reader.positions:
            with self.operation("commit", *self.reader.commits()):
                self.reader.commit()

    def inspect(self) -> None:
        key = self.random.choice(self.work.hot_keys())
        timestamp = time.time_ns() // 10**6 - self.random.randrange(3000)
        with self.operation("list") as op:
            earliest, latest, found = recording_kafka_clients.list_offsets(self.work.space, key,
                                                                           EARLIEST, LATEST,
                                                           timestamp)
            op.steps += [h.Bounds(key, earliest, latest), h.Lookup(key, timestamp, found)]

    def crash(self) -> None:
        with self.operation("crash"):
            self.writer = self.transactor = None
            # Rarely replace a consumer that is a group member, or the group would rebalance
            # constantly.
            if not self.work.profile.subscribe or self.random.random() < 0.05:
                old, self.reader = self.reader, self.new_reader()
                old.close()
        self.id = next(self.work.process_ids)
        self.assign()
