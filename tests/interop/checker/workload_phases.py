# SPDX-License-Identifier: Apache-2.0
"""Runs the phases of one test run: topic creation, load under faults, and the final reads.

The final phase begins when the last fault is over and all clients have exited. A transaction over
all keys must commit, every last stable offset must reach the log end, and new consumers read
everything, first with read_committed and then with read_uncommitted. Anything that does not happen
within the run's timeout is recorded as `Stuck`.
"""
import time
import uuid
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import TypeVar

from confluent_kafka.admin import AdminClient, NewTopic

from tests.interop.checker import operation_history as h
from tests.interop.checker import recording_kafka_clients, verifiable_records
from tests.interop.checker.broker_fault_injection import Broker, Down, Fault
from tests.interop.checker.workload_generator import Process, Workload

T = TypeVar("T")
CHECKER = -1  # the process id under which faults and final reads are recorded
ROLLING = {"segment.ms": "1000", "message.timestamp.type": "CreateTime"}
# Tombstones are retained for longer than the test runs, so the last record of every key must still
# be present at the end.
COMPACTING = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01",
              "delete.retention.ms": "86400000"}


class Phases:
    def __init__(self, broker: Broker, patience_s: float) -> None:
        self.broker, self.patience_s = broker, patience_s
        self.space = verifiable_records.Space(broker.address, f"checker-{uuid.uuid4().hex[:8]}")

    def record(self, run: h.Run, n_processes: int, faults: list[Fault], path: Path) -> None:
        self.create_topics(ROLLING)
        with open(path, "w") as file:
            work = Workload(self.space, run, h.Recorder(file, run))
            processes = [Process(work, seat) for seat in range(n_processes)]
            for phase in (lambda: self.load(work, processes, faults), lambda: self.heal(work),
                          self.await_stable, lambda: self.read_records(work.recorder),
                          lambda: self.read_groups(work, {p.group for p in processes})):
                try:
                    phase()
                except Down as e:
                    with work.recorder.operation(CHECKER, "wait", h.Stuck(str(e))) as op:
                        op.outcome = "fail"

    def until(self, what: str, condition: Callable[[], T]) -> T:
        """Polls condition() and returns its first true value."""
        deadline, error = time.monotonic() + self.patience_s, ""
        while True:
            self.broker.check_alive()
            try:
                if value := condition():
                    return value
            except recording_kafka_clients.ERRORS as e:
                error = f" ({e})"
            if time.monotonic() > deadline:
                raise Down(f"not within {self.patience_s:g} s: {what}{error}")
            time.sleep(0.01)

    def administer(self, what: str, call: Callable[[AdminClient], dict[str, Future[None]]]) -> None:
        admin = AdminClient({"bootstrap.servers": self.space.address, "log_level": 0})
        for topic, done in call(admin).items():
            if done.exception() is not None:
                raise Down(f"cannot {what} the topic {topic}: {done.exception()}")

    def create_topics(self, settings: dict[str, str]) -> None:
        topics = [NewTopic(self.space.name(topic), n, -1,
                           config=settings | COMPACTING if topic == "compacted" else settings)
                  for topic, n in verifiable_records.PARTITIONS.items()]
        self.administer("create", lambda admin: admin.create_topics(topics, operation_timeout=60))
        self.until("the topics can be read", self.ends)

    def delete_topics(self) -> None:
        names = [self.space.name(topic) for topic in verifiable_records.PARTITIONS]
        self.administer("delete", lambda admin: admin.delete_topics(names, operation_timeout=60))

    def ends(self) -> dict[int, tuple[int, int]]:
        return {key: recording_kafka_clients.stable_and_end(self.space, key)
                for key in verifiable_records.KEYS}

    def load(self, work: Workload, processes: list[Process], faults: list[Fault]) -> None:
        with ThreadPoolExecutor(len(processes)) as pool:
            running = [pool.submit(process.run) for process in processes]
            try:
                for fault in faults:
                    self.advance(work, fault.after)
                    with work.recorder.operation(CHECKER, fault.kind) as op:
                        self.broker.suffer(fault)
                        op.outcome = "ok"
                self.advance(work, work.run.operations)
            finally:
                work.stopping.set()
                for process in running:
                    process.result()

    def advance(self, work: Workload, n_done: int) -> None:
        """Waits until n_done operations have completed and at least one more write succeeded."""
        while True:
            before = work.n_written
            self.until("a write succeeds", lambda: work.n_written > before)
            if work.n_done >= n_done:
                return

    def heal(self, work: Workload) -> None:
        last = Process(work, CHECKER)
        with closing(last.reader):
            self.until("a transaction over all keys commits", lambda: last.transact(
                [last.new_send(key) for key in verifiable_records.KEYS], "commit") == "ok")

    def await_stable(self) -> None:
        self.until("every last stable offset reaches the end",
                   lambda: all(stable == end for stable, end in self.ends().values()))

    def read_records(self, recorder: h.Recorder) -> None:
        ends = self.until("the ends of all keys are known", self.ends)
        with recorder.operation(CHECKER, "final") as op:
            committed, uncommitted = self.read_all(op, True), self.read_all(op, False)
            op.steps += [h.Final(key, *ends[key], committed[key], uncommitted[key]) for key in ends]
            op.outcome = "ok"

    def read_all(self, op: h.Operation, committed: bool) -> dict[int, list[tuple[int, int]]]:
        settings = recording_kafka_clients.consumer_settings(h.Profile(read_committed=committed))
        # Only this final read checks CRCs, because a wrong CRC can make librdkafka abort.
        settings |= {"check.crcs": True, "enable.partition.eof": True, "fetch.wait.max.ms": 5}
        reader = recording_kafka_clients.Reader(self.space, "final", settings)
        found: dict[int, list[tuple[int, int]]] = {key: [] for key in verifiable_records.KEYS}

        def read_on() -> bool:
            steps: list[h.Step] = []
            reader.poll(steps, 0.05, 100000)
            for step in steps:
                if isinstance(step, h.Poll):
                    found[step.key] += step.records
                else:
                    op.steps.append(step)
            return reader.at_end == found.keys()

        with closing(reader):
            reader.assign(dict.fromkeys(verifiable_records.KEYS, 0))
            self.until("all keys are read to their ends", read_on)
        return found

    def read_groups(self, work: Workload, groups: set[str]) -> None:
        for group in sorted(groups):
            reader = recording_kafka_clients.Reader(
                self.space, group, recording_kafka_clients.consumer_settings(h.Profile()))
            with closing(reader), work.recorder.operation(CHECKER, "final") as op:
                op.steps += self.until(f"the offsets of {group} are read", reader.committed)
                op.outcome = "ok"
