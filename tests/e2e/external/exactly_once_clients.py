# SPDX-License-Identifier: Apache-2.0
"""The clients of exactly_once.py: a producer of the jobs' input and a read_committed consumer.

Both bypass the proxy, so only broker faults affect them.
"""
import json
import random
import threading
from collections import Counter, defaultdict
from collections.abc import Iterable
from concurrent.futures import Future

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

from tests.crash import expected_job_results
from tests.crash.campaign import Violation
from tests.crash.expected_job_results import Record

CLIENT = {"log_level": 0, "reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 200,
          "topic.metadata.refresh.fast.interval.ms": 100}
# Use the partitioner that jobs use, so that a key has the same input and output partition.
PRODUCER = {**CLIENT, "enable.idempotence": True, "partitioner": "murmur2_random",
            "retry.backoff.ms": 20}
PATIENCE_S = 300
# The writer sends CHUNK records at a time, or TRICKLE once it has reached its target count. It
# pauses for REST_S seconds after each chunk.
CHUNK, TRICKLE, REST_S = 300, 10, 0.05

# The outcome of a record, as far as the writer knows.
UNSURE, COMMITTED, ABORTED = range(3)


class Writer:
    """Produces continuously, so that every fault hits records in flight. Of every eight chunks, the
    first is an aborted transaction, two are committed ones, and five are non-transactional."""

    def __init__(self, address: str, seed: int):
        self.settings = {**PRODUCER, "bootstrap.servers": address}
        self.rng = random.Random(seed)
        self.plain = Producer(self.settings)
        self.transactional = self.new_transactional()
        self.fates = bytearray([UNSURE])  # each record's outcome, indexed by its v (from 1)
        self.due = self.n_committed = self.n_chunks = 0
        self.stopping = threading.Event()
        self.start()

    def start(self) -> None:
        self.stopping.clear()
        self.running: Future[None] = Future()
        # A daemon thread, because it may block on a cluster that a failed run has shut down.
        threading.Thread(target=self.run, daemon=True).start()

    def stop(self) -> None:
        self.stopping.set()
        self.running.result()

    def run(self) -> None:
        try:
            self.write_chunks()
            self.running.set_result(None)
        except Exception as e:
            self.running.set_exception(e)

    def write_chunks(self) -> None:
        while not self.stopping.wait(REST_S):
            n = max(TRICKLE, min(CHUNK, self.due - self.n_committed))
            records = [expected_job_results.record(self.rng, len(self.fates) + i) for i in range(n)]
            turn, self.n_chunks = self.n_chunks % 8, self.n_chunks + 1
            if turn % 3 == 0:
                self.write_transaction(records, commit=turn > 0)
            else:
                self.write(records)

    def send(self, producer: Producer, records: list[Record]) -> bool:
        """Produces the records and returns whether all were acknowledged."""
        errors: list[KafkaError | None] = []
        for record in records:
            producer.produce("in", json.dumps(record), record["k"],
                             on_delivery=lambda error, _: errors.append(error))
        return producer.flush(PATIENCE_S) == 0 and all(error is None for error in errors)

    def note(self, records: list[Record], fate: int) -> None:
        self.fates[records[0]["v"]:] = bytes([fate]) * len(records)
        self.n_committed += len(records) if fate == COMMITTED else 0

    def write(self, records: list[Record]) -> None:
        assert self.send(self.plain, records), "the cluster does not take the input"
        self.note(records, COMMITTED)

    def write_transaction(self, records: list[Record], commit: bool) -> None:
        """Writes a transaction. After an error a new producer ends it, to unblock readers."""
        self.note(records, UNSURE if commit else ABORTED)
        producer = self.transactional
        try:
            producer.begin_transaction()
            self.send(producer, records)
            if commit:
                producer.commit_transaction()
                self.note(records, COMMITTED)
            else:
                producer.abort_transaction()
        except KafkaException:
            self.transactional = self.new_transactional()

    def new_transactional(self) -> Producer:
        producer = Producer({**self.settings, "transactional.id": "input"})
        producer.init_transactions(PATIENCE_S)
        return producer

    def close_windows(self) -> None:
        self.stop()
        self.write(expected_job_results.closing_records(len(self.fates) - 1))

    def check(self, seen: Iterable[int]) -> None:
        """Checks the cluster itself: the input topic has each committed record exactly once."""
        times = Counter(seen)
        for v, fate in enumerate(self.fates):
            if times[v] not in {UNSURE: (0, 1), COMMITTED: (1,), ABORTED: (0,)}[fate]:
                raise Violation(f"C1: the cluster shows v={v} {times[v]} times")


def topic_of(job: str) -> str:
    return f"_leat.{job}.1"


class Follower:
    """Feeds the oracle from a `read_committed` consumer and tracks the latest progress records."""

    def __init__(self, address: str, judge: expected_job_results.Oracle):
        self.oracle = judge
        # The offset and value of the latest record in each job's progress topic.
        self.progress: dict[str, tuple[int, Record]] = {}
        # For each job's progress topic: the offset of the latest record that was followed by a
        # record from the same leat process with a higher count of published rows.
        self.went_on: defaultdict[str, int] = defaultdict(lambda: -1)
        self.ends = {(topic, p): 0 for topic in expected_job_results.TOPICS
                     for p in range(expected_job_results.PARTITIONS)}
        self.ends |= {(topic_of(job), 0): 0 for job in expected_job_results.NAMES}
        self.consumer = Consumer({
            **CLIENT, "bootstrap.servers": address, "group.id": "follower",
            "enable.auto.commit": False, "isolation.level": "read_committed",
            "enable.partition.eof": True, "auto.offset.reset": "error", "fetch.wait.max.ms": 50,
            "fetch.min.bytes": 1 << 20, "fetch.error.backoff.ms": 50,
            "queued.min.messages": 1000000})
        self.consumer.assign([TopicPartition(topic, p, 0) for topic, p in self.ends])

    def close(self) -> None:
        self.consumer.close()

    def poll(self) -> None:
        while messages := self.consumer.consume(5000, 0):
            places: defaultdict[tuple[str, int], list[Message]] = defaultdict(list)
            for m in messages:
                if m.error() is None:
                    places[m.topic(), m.partition()].append(m)
                elif m.error().code() == KafkaError._PARTITION_EOF:
                    self.ends[m.topic(), m.partition()] = m.offset()
                else:
                    assert m.error().code() != KafkaError._AUTO_OFFSET_RESET, m.error()
            for (topic, partition), found in places.items():
                self.take(topic, partition, found)
            self.oracle.check()

    def take(self, topic: str, partition: int, messages: list[Message]) -> None:
        if topic in expected_job_results.TOPICS:
            self.oracle.see(topic, partition, messages)
            return
        for message, new in zip(messages, expected_job_results.values_of(messages)):
            offset, old = self.progress.get(topic, (0, new))
            if old["owner"] == new["owner"] and old["published"] != new["published"]:
                self.went_on[topic] = offset
            self.progress[topic] = message.offset(), new
