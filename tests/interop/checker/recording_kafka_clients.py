# SPDX-License-Identifier: Apache-2.0
"""The checker's clients: librdkafka, plus raw requests for what librdkafka hides.

They append the broker's responses to an operation's steps, and raise one of ERRORS on failure.
"""
import random
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import Any

import confluent_kafka
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from tests.interop.checker import verifiable_records
from tests.interop.checker.operation_history import (
    Commit,
    Committed,
    Damage,
    Poll,
    Profile,
    Send,
    Step,
)
from tests.interop.checker.verifiable_records import Space
from tests.support import raw_kafka

# The timeout of a call and of a transaction, far above the longest pause. If a client gives up on a
# connection and retries its EndTxn on another, the first EndTxn can end its next transaction. This
# holds for every broker, since librdkafka keeps its epoch between transactions.
TIMEOUT_S = 20
# Error codes with which a broker rejects every attempt at a batch. After any other error, an
# earlier attempt may have been written.
REFUSALS = {KafkaError.MSG_SIZE_TOO_LARGE, KafkaError.TOPIC_EXCEPTION,
            KafkaError.RECORD_LIST_TOO_LARGE, KafkaError.TOPIC_AUTHORIZATION_FAILED,
            KafkaError.CLUSTER_AUTHORIZATION_FAILED, KafkaError.INVALID_TIMESTAMP,
            KafkaError.UNSUPPORTED_COMPRESSION_TYPE, KafkaError.INVALID_RECORD}
Settings = dict[str, object]
COMMON: Settings = {
    "reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 200, "retry.backoff.ms": 5,
    "topic.metadata.refresh.fast.interval.ms": 50, "socket.nagle.disable": True,
    "allow.auto.create.topics": False, "log_level": 0,
    "log.queue": True}  # silences librdkafka's log; the history records the errors
if confluent_kafka.libversion()[1] >= 0x020A0000:
    # From 2.10 on, librdkafka forgets its brokers when all are down, but a producer keeps waiting
    # for the forgotten group coordinator.
    COMMON["metadata.recovery.strategy"] = "none"


class Unknown(Exception):
    """A request may or may not have taken effect."""


class Refused(Exception):
    """No record of a send was written, and none will be."""


# The Python binding raises SystemError for a fatal error that surfaces during another call.
ERRORS = (KafkaException, SystemError, Unknown, Refused, OSError, raw_kafka.Closed)


def bounded(call: Callable[[], Any], seconds: float = TIMEOUT_S) -> Any:
    """Runs a call on a thread and abandons it after a timeout. Some librdkafka calls have none, and
    send_offsets_to_transaction ignores its timeout while the coordinator is unavailable."""
    done: Future[Any] = Future()

    def run() -> None:
        try:
            done.set_result(call())
        except ERRORS as e:
            done.set_exception(Unknown(str(e)))

    threading.Thread(target=run, daemon=True).start()
    try:
        return done.result(seconds)
    except TimeoutError:
        raise Unknown("the client's call does not return") from None


def producer_settings(profile: Profile) -> Settings:
    return {"acks": "all", "enable.idempotence": profile.idempotent,
            "message.timeout.ms": TIMEOUT_S * 1000}


def consumer_settings(profile: Profile) -> Settings:
    group: Settings = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 100}
    if profile.protocol != "classic":  # the broker sets those intervals
        group = {"group.protocol": profile.protocol}
    return {"isolation.level": "read_committed" if profile.read_committed else "read_uncommitted",
            "enable.auto.commit": profile.automatic, "auto.commit.interval.ms": 200,
            "auto.offset.reset": "latest" if profile.automatic else "earliest",
            "fetch.wait.max.ms": 50, "fetch.error.backoff.ms": 20, **group}


def describe(profile: Profile) -> Settings:
    return {"librdkafka": confluent_kafka.libversion()[0], **COMMON,
            **producer_settings(profile), **consumer_settings(profile)}


class Writer:
    def __init__(self, space: Space, settings: Settings) -> None:
        self.space, self.n_pending = space, 0
        self.producer = Producer({"bootstrap.servers": space.address, **COMMON, **settings})
        # fetch metadata now; librdkafka would wait up to a second
        for topic in verifiable_records.PARTITIONS:
            self.producer.list_topics(space.name(topic), TIMEOUT_S)
        if "transactional.id" in settings:
            self.producer.init_transactions(TIMEOUT_S)
        self.reports: list[tuple[Send, Any, int | None]] = []

    def __del__(self) -> None:
        """librdkafka frees a producer's transaction state before its broker threads have ended. A
        Produce response that fences it after that would free the last error's text again."""
        self.producer.purge(blocking=False)  # this waits: the binding inverts the flag

    def send(self, send: Send) -> None:
        topic, partition = self.space.place(send.key)
        name, payload, headers = verifiable_records.encode(send)
        reports = self.reports  # a callback that held `self` would keep a dropped producer alive
        self.producer.produce(topic, payload, name, partition, timestamp=send.timestamp,
                              headers=headers,
                              on_delivery=lambda e, m: reports.append((send, e, m.offset())))
        self.n_pending += 1

    def settle(self) -> None:
        """Waits for the delivery reports of all sends, and fills in their offsets."""
        deadline = time.monotonic() + TIMEOUT_S
        while len(self.reports) < self.n_pending:
            if time.monotonic() > deadline:
                raise Unknown("no delivery report")
            self.producer.poll(0.1)
        reports, self.reports, self.n_pending = self.reports, [], 0
        for send, error, offset in reports:
            if error is None:
                send.offset = -1 if offset is None else offset
        if errors := [error for _, error, _ in reports if error is not None]:
            refused = sum(error.code() in REFUSALS for error in errors) == len(reports)
            raise (Refused if refused else Unknown)(errors[0].name())


class Reader:
    def __init__(self, space: Space, group: str, settings: Settings) -> None:
        self.space, self.group = space, group
        self.positions: dict[int, int] = {}  # for each partition, the next offset to read
        self.at_end: set[int] = set()
        self.consumer = Consumer({"bootstrap.servers": space.address,
                                  "group.id": space.name(group), **COMMON, **settings})

    def partitions(self, offsets: dict[int, int]) -> list[TopicPartition]:
        return [TopicPartition(*self.space.place(key), offset) for key, offset in offsets.items()]

    def assign(self, offsets: dict[int, int]) -> None:
        self.positions.clear()
        self.consumer.assign(self.partitions(offsets))

    def subscribe(self) -> None:
        positions = self.positions
        self.consumer.subscribe([self.space.name(topic) for topic in verifiable_records.PARTITIONS],
                                on_revoke=lambda *_: positions.clear())

    def poll(self, steps: list[Step], wait_s: float, most: int) -> None:
        """Polls, appending to `steps` in place so that an error loses nothing that was read."""
        polls: dict[int, Poll] = {}
        for i in range(most):
            m = self.consumer.poll(0 if i else wait_s)
            if m is None:
                return
            code = m.error().code() if m.error() else 0
            if code not in (0, KafkaError._PARTITION_EOF, KafkaError._BAD_MSG,
                            KafkaError._BAD_COMPRESSION) or m.topic() is None:
                continue  # librdkafka retries by itself
            key = self.space.key(m.topic(), m.partition())
            if code == KafkaError._PARTITION_EOF:
                self.at_end.add(key)
                continue
            clock, timestamp = m.timestamp()
            value = verifiable_records.decode(m.key(), m.value(), m.headers() or [], timestamp)
            if value is None or clock != confluent_kafka.TIMESTAMP_CREATE_TIME:
                steps.append(Damage(key, m.offset(), m.error().str() if code else "not as sent"))
                continue
            if key not in polls:
                steps.append(polls.setdefault(key, Poll(key, [])))
            polls[key].records.append((m.offset(), value))
            self.positions[key] = m.offset() + 1

    def commits(self) -> list[Commit]:
        return [Commit(self.group, key, offset) for key, offset in self.positions.items()]

    def commit(self) -> None:
        offsets = self.partitions(self.positions)
        checked(bounded(lambda: self.consumer.commit(offsets=offsets, asynchronous=False)))

    def commit_within(self, writer: Writer) -> None:
        """Sends offsets with a short timeout, since the open transaction blocks all readers."""
        offsets, group = self.partitions(self.positions), self.consumer.consumer_group_metadata()
        bounded(lambda: writer.producer.send_offsets_to_transaction(offsets, group, TIMEOUT_S), 3)

    def close(self) -> None:
        with suppress(Unknown):
            bounded(self.consumer.close)

    def committed(self) -> list[Committed]:
        asked = [TopicPartition(*self.space.place(key)) for key in verifiable_records.KEYS]
        return [Committed(self.group, self.space.key(p.topic, p.partition), max(p.offset, -1))
                for p in checked(self.consumer.committed(asked, TIMEOUT_S))]


def checked(partitions: list[TopicPartition]) -> list[TopicPartition]:
    for partition in partitions:
        if partition.error is not None:
            raise Unknown(partition.error.name())
    return partitions


def require(code: int) -> None:
    if code != 0:
        raise Unknown(f"error {code}")


def connect(address: str) -> raw_kafka.Connection:
    """Connects to the broker, or to a random one of a comma-separated list."""
    host, _, port = random.choice(address.split(",")).rpartition(":")
    return raw_kafka.Connection(host.strip("[]"), int(port), TIMEOUT_S)


def leader(space: Space, key: int) -> raw_kafka.Connection:
    topic, partition = space.place(key)
    with connect(space.address) as c:
        brokers, topics = c.metadata([topic])
    _, node = topics[topic][1].get(partition, (0, -1))
    if node not in brokers:
        raise Unknown(f"key {key} has no leader")
    host, port = brokers[node]
    return raw_kafka.Connection(host, port, TIMEOUT_S)


def list_offsets(space: Space, key: int, *timestamps: int) -> list[int]:
    with leader(space, key) as c:
        answers = [c.list_offsets(*space.place(key), timestamp) for timestamp in timestamps]
    for code, _, _ in answers:
        require(code)
    return [offset for _, _, offset in answers]


def stable_and_end(space: Space, key: int) -> tuple[int, int]:
    with leader(space, key) as c:
        got = c.fetch(*space.place(key), 0, max_wait_ms=0, max_bytes=1, committed=True)
    require(got.error)
    return got.last_stable_offset, got.high_watermark


def raw_batch(sends: list[Send], **header: int) -> bytes:
    """Encodes the sends, which must have the same timestamp, as one batch."""
    parts = [(name, payload, [(k.encode(), v) for k, v in headers])
             for name, payload, headers in map(verifiable_records.encode, sends)]
    return bytes(raw_kafka.batch(parts, timestamp=sends[0].timestamp, **header))


class Repeater:
    """An idempotent producer that sends a single batch, and can resend that batch at any time."""

    def __init__(self, space: Space, send: Send) -> None:
        self.space, self.send = space, send
        with connect(space.address) as c:
            code, producer_id, epoch = c.init_producer_id()
        require(code)
        self.batch = raw_batch([send], producer_id=producer_id, epoch=epoch, sequence=0)

    def produce(self) -> int:
        with leader(self.space, self.send.key) as c:
            code, offset = c.produce(*self.space.place(self.send.key), self.batch)
        require(code)
        return int(offset)
