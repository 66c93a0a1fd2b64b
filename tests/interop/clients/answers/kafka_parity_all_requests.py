# SPDX-License-Identifier: Apache-2.0
"""Requests that kafka_equivalence.py sends: every API in every version, and error cases.

Each function sends its requests in order, using its own topics and groups. Each request has a
descriptive name, under which kafka.txt stores Kafka's response.
"""

import gzip
import struct
import time
from collections.abc import Callable
from typing import Any, Protocol

from tests.support.raw_kafka import (
    CONTROL,
    LOG_APPEND_TIME,
    TRANSACTIONAL,
    batch,
    crc32c,
    i8,
    i16,
    i32,
    record,
    string,
    varint,
)
from tests.support.server import until

Fields = dict[str, Any]
SUBSCRIPTION = struct.pack(">hih1si", 0, 1, 1, b"t", -1)


class Asker(Protocol):
    def __call__(self, name: str, api: str, version: int, body: Fields | bytes) -> Fields: ...

    def versions(self, api: str) -> range: ...


# --- request builders -----------------------------------------------------------------------------

def topic_to_create(name: str, **more: Any) -> Fields:
    return {"name": name, "num_partitions": 1, "replication_factor": 1, **more}


def create(ask: Asker, name: str, **more: Any) -> bytes:
    """Creates a topic and returns its id."""
    answer = ask("", "CreateTopics", 7, {"topics": [topic_to_create(name, **more)]})
    return answer["topics"][0]["topic_id"]


def produce_body(topic: str, records: bytes | None, partition: int = 0, **more: Any) -> Fields:
    data = [{"index": partition, "records": records}]
    return {"acks": -1, "timeout_ms": 60000,
            "topic_data": [{"name": topic, "partition_data": data}], **more}


def put(ask: Asker, topic: str, records: bytes) -> None:
    """Produces with retries: Kafka's partitions become ready shortly after the topic appears."""
    def is_there() -> bool:
        answer = ask("", "Produce", 9, produce_body(topic, records))
        return answer["responses"][0]["partition_responses"][0]["error_code"] == 0
    until(f"{topic} takes records", is_there)


def fetch_body(topic: str | bytes, offset: int = 0, partition: int = 0, **more: Any) -> Fields:
    asked = {"partition": partition, "fetch_offset": offset, "partition_max_bytes": 1 << 20}
    for key in ("current_leader_epoch", "partition_max_bytes"):
        if key in more:
            asked[key] = more.pop(key)
    name = {"topic_id": topic} if isinstance(topic, bytes) else {"topic": topic}
    return {"max_wait_ms": 0, "min_bytes": 1, "topics": [{**name, "partitions": [asked]}], **more}


def offsets_body(topic: str, timestamp: int, partition: int = 0, **more: Any) -> Fields:
    asked = {"partition_index": partition, "timestamp": timestamp, **more}
    return {"replica_id": -1, "topics": [{"name": topic, "partitions": [asked]}]}


def commit_body(group: str, topic: str, offset: int, partition: int = 0, metadata: str = "",
                **more: Any) -> Fields:
    asked = {"partition_index": partition, "committed_offset": offset,
             "committed_metadata": metadata}
    return {"group_id": group, "topics": [{"name": topic, "partitions": [asked]}], **more}


def join_body(group: str, member: str = "", **more: Any) -> Fields:
    return {"group_id": group, "member_id": member, "session_timeout_ms": 300000,
            "rebalance_timeout_ms": 300000, "protocol_type": "consumer",
            "protocols": [{"name": "range", "metadata": SUBSCRIPTION}], **more}


def joined(ask: Asker, group: str, **more: Any) -> Fields:
    """Joins and syncs as the group's only member, and returns the JoinGroup response."""
    answer = ask("", "JoinGroup", 3, join_body(group, **more))
    share = [{"member_id": answer["member_id"], "assignment": b"all"}]
    ask("", "SyncGroup", 2, {"group_id": group, "generation_id": answer["generation_id"],
                             "member_id": answer["member_id"], "assignments": share})
    return answer


# --- requests -------------------------------------------------------------------------------------

def versions(ask: Asker) -> None:
    for v in range(5):
        ask(f"ApiVersions v{v}", "ApiVersions", v,
            {"client_software_name": "test", "client_software_version": "1.0"} if v > 2 else {})
    for v in (5, 6, 99):
        ask(f"ApiVersions v{v}, of the future", "ApiVersions", v, b"anything")
    for name, version in (("", "1.0"), ("a b", "1.0"), ("-a", "1.0"), ("a", "")):
        ask(f"ApiVersions from '{name}' '{version}'", "ApiVersions", 3,
            {"client_software_name": name, "client_software_version": version})
    ask("ApiVersions v3 without a body", "ApiVersions", 3, b"")


def metadata(ask: Asker) -> None:
    create(ask, "m", num_partitions=2)
    for v in ask.versions("Metadata"):
        named = {"name": "m"}
        ask(f"Metadata v{v}", "Metadata", v, {"topics": [named]})
        unknown = {"topics": [{"name": "m.unknown"}]}
        if v >= 4:
            unknown["allow_auto_topic_creation"] = False
            ask(f"Metadata v{v} of an unknown topic", "Metadata", v, unknown)
    ask("Metadata with spare bytes", "Metadata", 12, b"\0\0\0\0\1\0\0")
    ask("Metadata v1 of no topics", "Metadata", 1, {"topics": []})
    quiet = {"allow_auto_topic_creation": False}
    for name in ("a b", "", ".", "..", "x" * 250, "grüße", "m", "M", "__consumer_offsets"):
        short = name if len(name) < 99 else "250 characters"
        ask(f"Metadata of topic '{short}'", "Metadata", 9, {"topics": [{"name": name}], **quiet})
    ask("Metadata of a bad name with creation", "Metadata", 9, {"topics": [{"name": "a b"}]})
    ask("Metadata twice of one topic", "Metadata", 9, {"topics": [{"name": "m"}] * 2, **quiet})
    ask("Metadata of an unknown id", "Metadata", 12,
        {"topics": [{"topic_id": b"u" * 16, "name": None}], **quiet})
    ask("Metadata of no name", "Metadata", 12, {"topics": [{"name": None}], **quiet})
    ask("Metadata of a name before ids", "Metadata", 11,
        {"topics": [{"name": "m", "topic_id": b"u" * 16}], **quiet})


def ranges_of_settings(ask: Asker) -> None:
    for i, setting in enumerate((
            "retention.bytes=-2", "retention.ms=-2", "max.message.bytes=100",
            "max.message.bytes=-1", "max.message.bytes=104857600", "min.insync.replicas=2",
            "min.insync.replicas=0", "segment.bytes=13", "segment.bytes=5000",
            "segment.bytes=1048576", "segment.ms=0", "min.cleanable.dirty.ratio=1.5",
            "preallocate=TRUE", "cleanup.policy=compact", "compression.type=zstd",
            "message.timestamp.type=LogAppendTime", "message.timestamp.after.max.ms=1000",
            "message.timestamp.before.max.ms=1000")):
        name, value = setting.split("=")
        topic = topic_to_create(f"range{i}", configs=[{"name": name, "value": value}])
        ask(f"CreateTopics with {setting}", "CreateTopics", 4,
            {"topics": [topic], "validate_only": True})


def topics(ask: Asker) -> None:
    for v in ask.versions("CreateTopics"):
        ask(f"CreateTopics v{v}", "CreateTopics", v, {"topics": [topic_to_create(f"c{v}")]})
    create(ask, "c")
    for what, configs in {
            "a setting twice": [("retention.ms", "1000"), ("retention.ms", "2000")],
            "a setting of null": [("retention.ms", None)],
            "a setting without a name": [("", "1")],
            "compaction and deletion": [("cleanup.policy", "nonsense")],
            "spaces around a value": [("retention.ms", " 1000 ")]}.items():
        ask(f"CreateTopics with {what}", "CreateTopics", 4, {"topics": [topic_to_create(
            "c-" + what.replace(" ", "-"), configs=[{"name": n, "value": v} for n, v in configs])]})
    ranges_of_settings(ask)
    wrong: dict[str, Fields] = {
        "three replicas": {"replication_factor": 3},
        "no replicas": {"replication_factor": 0},
        "no partitions": {"num_partitions": 0},
        "-2 partitions": {"num_partitions": -2},
        "defaults": {"num_partitions": -1, "replication_factor": -1},
        "an unknown setting": {"configs": [{"name": "no.such", "value": "1"}]},
        "a bad value": {"configs": [{"name": "retention.ms", "value": "soon"}]},
        "an assignment": {"num_partitions": -1, "replication_factor": -1,
                          "assignments": [{"partition_index": 0, "broker_ids": [1]}]},
        "an assignment elsewhere": {"num_partitions": -1, "replication_factor": -1,
                                    "assignments": [{"partition_index": 0, "broker_ids": [7]}]},
        "an assignment and numbers": {"assignments": [{"partition_index": 0, "broker_ids": [1]}]},
        "a hole": {"num_partitions": -1, "replication_factor": -1,
                   "assignments": [{"partition_index": 1, "broker_ids": [1]}]},
    }
    for what, more in wrong.items():
        for name in ("c", "c-" + what.replace(" ", "-")):
            there = "again " if name == "c" else ""
            ask(f"CreateTopics {there}with {what}", "CreateTopics", 4,
                {"topics": [topic_to_create(name, **more)]})
    for name in ("a b", "", ".", "x" * 250, "__consumer_offsets"):
        short = name if len(name) < 99 else "250 characters"
        ask(f"CreateTopics named '{short}'", "CreateTopics", 4,
            {"topics": [topic_to_create(name)]})
    create(ask, "c.like")
    ask("CreateTopics too like another", "CreateTopics", 4,
        {"topics": [topic_to_create("c_like")]})
    ask("CreateTopics twice in one request", "CreateTopics", 4,
        {"topics": [topic_to_create("twice")] * 2})
    ask("CreateTopics only to check", "CreateTopics", 4,
        {"topics": [topic_to_create("checked")], "validate_only": True})
    ask("CreateTopics only to check, which made nothing", "Metadata", 9,
        {"topics": [{"name": "checked"}], "allow_auto_topic_creation": False})
    ask("CreateTopics of nothing", "CreateTopics", 4, {"topics": []})


def more_partitions(ask: Asker) -> None:
    create(ask, "p")
    for v in ask.versions("CreatePartitions"):
        ask(f"CreatePartitions v{v}", "CreatePartitions", v,
            {"topics": [{"name": "p", "count": v + 2, "assignments": None}], "timeout_ms": 60000})
    for what, asked in {
            "fewer": {"name": "p", "count": 1, "assignments": None},
            "as many": {"name": "p", "count": 5, "assignments": None},
            "none": {"name": "p", "count": 0, "assignments": None},
            "an unknown topic": {"name": "p.unknown", "count": 9, "assignments": None},
            "too few assignments": {"name": "p", "count": 9, "assignments": [{"broker_ids": [1]}]},
            "an assignment elsewhere": {"name": "p", "count": 6,
                                        "assignments": [{"broker_ids": [7]}]}}.items():
        ask(f"CreatePartitions: {what}", "CreatePartitions", 3,
            {"topics": [asked], "timeout_ms": 60000})
    ask("CreatePartitions only to check", "CreatePartitions", 3,
        {"topics": [{"name": "p", "count": 9, "assignments": None}], "timeout_ms": 60000,
         "validate_only": True})


def deleted_topics(ask: Asker) -> None:
    for v in ask.versions("DeleteTopics"):
        id_ = create(ask, f"d{v}")
        by = {"topics": [{"name": f"d{v}"}]} if v >= 6 else {"topic_names": [f"d{v}"]}
        ask(f"DeleteTopics v{v}", "DeleteTopics", v, {**by, "timeout_ms": 60000})
    ask("DeleteTopics again", "DeleteTopics", 6, {"topics": [{"name": "d1"}], "timeout_ms": 60000})
    ask("DeleteTopics by an old id", "DeleteTopics", 6,
        {"topics": [{"topic_id": id_}], "timeout_ms": 60000})
    id_ = create(ask, "d")
    ask("DeleteTopics by id", "DeleteTopics", 6,
        {"topics": [{"topic_id": id_}], "timeout_ms": 60000})
    id_ = create(ask, "d")
    ask("DeleteTopics by name and id", "DeleteTopics", 6,
        {"topics": [{"topic_id": id_, "name": "d"}], "timeout_ms": 60000})
    ask("DeleteTopics twice in one request", "DeleteTopics", 6,
        {"topics": [{"name": "d"}] * 2, "timeout_ms": 60000})
    ask("DeleteTopics of neither", "DeleteTopics", 6, {"topics": [{}], "timeout_ms": 60000})


def records(ask: Asker) -> None:
    create(ask, "rv")
    now = int(time.time() * 1000)
    good = batch([(b"k", b"v")], timestamp=now)
    put(ask, "rv", good)
    for v in ask.versions("Produce"):
        ask(f"Produce v{v}", "Produce", v, produce_body("rv", good))
    create(ask, "r")
    put(ask, "r", good)
    for what, data in {
            "a wrong CRC": good[:-1] + b"?",
            "magic 1": good[:16] + b"\1" + good[17:],
            "two batches": good + good,
            "a cut batch": good[:-3],
            "no records": batch([], timestamp=now, last_offset_delta=0),
            "too many counted": batch([(b"k", b"v")], timestamp=now, count=2),
            "a wrong last offset": batch([(b"k", b"v")], timestamp=now, last_offset_delta=3),
            "a base offset": batch([(b"k", b"v")], timestamp=now, base_offset=5),
            "control records": batch([(b"\0\0\0\0", b"v")], timestamp=now, attributes=CONTROL),
            "an unknown codec": batch([(b"k", b"v")], timestamp=now, attributes=7),
            "bytes that are no zstd": batch([(b"k", b"v")], timestamp=now, attributes=4),
            "a transaction without an id": batch([(b"k", b"v")], timestamp=now, producer_id=1,
                                                 epoch=0, sequence=0, attributes=TRANSACTIONAL),
            "a time in two hours": batch([(b"k", b"v")], timestamp=now + 7200_000),
            "a time before 1970": batch([(b"k", b"v")], timestamp=-5),
            "no time": batch([(b"k", b"v")], timestamp=-1),
            "a large record": batch([(b"k", b"v" * 1100_000)], timestamp=now),
            "nothing": b"", "null": None, "four bytes": b"\0\0\0\1",
            "the broker's time": batch([(b"k", b"v")], timestamp=now, attributes=LOG_APPEND_TIME),
            }.items():
        ask(f"Produce {what}", "Produce", 9, produce_body("r", data))
    create(ask, "ra")
    put(ask, "ra", good)
    for what, more in {"acks 0": {"acks": 0}, "acks 1": {"acks": 1}, "acks 2": {"acks": 2},
                       "a transactional id": {"transactional_id": "t"}}.items():
        ask(f"Produce with {what}", "Produce", 9, produce_body("ra", good, **more))
    ask("Produce to an unknown topic", "Produce", 9, produce_body("r.unknown", good))
    ask("Produce to an unknown partition", "Produce", 9, produce_body("r", good, 7))
    ask("Produce to partition -1", "Produce", 9, produce_body("r", good, -1))
    ask("Produce to an internal topic", "Produce", 9, produce_body("__consumer_offsets", good))
    packed = batch([(b"k", b"v")], timestamp=now, attributes=4)
    ask("Produce zstd before version 7", "Produce", 6, produce_body("r", packed))
    create(ask, "rs")
    put(ask, "rs", good)
    several = produce_body("rs", good)
    several["topic_data"].append({"name": "r.unknown", "partition_data": [
        {"index": 0, "records": good}, {"index": 1, "records": good}]})
    ask("Produce to several topics, one unknown", "Produce", 9, several)
    ask("Produce of nothing", "Produce", 9, {"acks": -1, "timeout_ms": 60000})
    ask("Produce to a topic, of no partition", "Produce", 9,
        {"acks": -1, "timeout_ms": 60000, "topic_data": [{"name": "r"}]})


def with_records(now: int, data: bytes, n: int = 1, codec: int = 0) -> bytes:
    """Builds a batch with a valid CRC and counts around arbitrary record bytes."""
    checked = struct.pack(">hiqqqhii", codec, n - 1, now, now, -1, -1, -1, n) + data
    head = struct.pack(">ibI", -1, 2, crc32c(checked)) + checked
    return struct.pack(">qi", 0, len(head)) + head


def broken_records(ask: Asker) -> None:
    """Produces malformed records, which would block consumers forever if they were stored."""
    create(ask, "br")
    now = int(time.time() * 1000)
    put(ask, "br", batch([(b"k", b"v")], timestamp=now))
    good = record(0, 0, b"k", b"v")
    for what, data in {
            "as they should be": with_records(now, good),
            "packed by gzip, as they should be": with_records(now, gzip.compress(good), codec=1),
            "of garbage": with_records(now, b"\xff" * 20),
            "of zeros": with_records(now, b"\0" * 20),
            "with an offset of 5 instead of 0": with_records(now, record(5, 0, b"k", b"v")),
            "with an offset twice": with_records(now, good * 2, 2),
            "in wrong order": with_records(now, record(1, 0, b"k", b"v") + good, 2),
            "longer than the batch": with_records(now, varint(99) + good[1:]),
            "shorter than it says": with_records(now, varint(4) + good[1:]),
            "with bytes behind the last": with_records(now, good + b"\0\0\0"),
            "with a key of length -7": with_records(now, varint(7) + b"\0\0\0" + varint(-7)
                                                    + varint(0) + b"\0\0"),
            "with -1 headers": with_records(now, varint(8) + b"\0\0\0" + varint(1) + b"k"
                                            + varint(1) + b"v" + varint(-1)),
            "with a header without a name": with_records(
                now, record(0, 0, b"k", b"v", [(None, b"x")])),
            "packed by gzip, of garbage": with_records(now, gzip.compress(b"\xff" * 20), codec=1),
            "packed by gzip, cut": with_records(now, gzip.compress(good)[:-9], codec=1)}.items():
        ask(f"Produce records {what}", "Produce", 9, produce_body("br", data))


def idempotence(ask: Asker) -> None:
    create(ask, "i")
    now = int(time.time() * 1000)
    put(ask, "i", batch([(b"k", b"v")], timestamp=now))
    producer = 0
    for v in ask.versions("InitProducerId"):
        answer = ask(f"InitProducerId v{v}", "InitProducerId", v,
                     {"transactional_id": None, "transaction_timeout_ms": 60000})
        producer = answer["producer_id"]
    ask("InitProducerId with an id of before", "InitProducerId", 4,
        {"transactional_id": None, "transaction_timeout_ms": 60000, "producer_id": producer,
         "producer_epoch": 0})
    ask("InitProducerId for ''", "InitProducerId", 4,
        {"transactional_id": "", "transaction_timeout_ms": 60000})

    def send(what: str, sequence: int, n: int = 1, epoch: int = 0, value: bytes = b"v",
             id_: int = producer) -> None:
        data = batch([(b"k", value)] * n, timestamp=now, producer_id=id_, epoch=epoch,
                     sequence=sequence)
        ask(f"Produce as a producer: {what}", "Produce", 9, produce_body("i", data))

    send("first", 0, 3)
    send("the same again", 0, 3)
    send("the same sequence, other bytes", 0, 3, value=b"w")
    send("the same sequence, more records", 0, 4)
    send("a gap", 5)
    for i in range(6):
        send(f"number {3 + i}", 3 + i)
    send("older than the last five", 0, 3)
    send("a higher epoch, not from 0", 5, epoch=1)
    send("a higher epoch", 0, epoch=1)
    send("a lower epoch", 9, epoch=0)
    send("no sequence", -1, epoch=1)
    send("one that nobody gave out, in the middle", 17, id_=producer + 900)
    send("epoch -1", 0, epoch=-1, id_=producer + 901)


def reading(ask: Asker) -> None:
    id_ = create(ask, "f", num_partitions=2)
    start = 1600000000000
    for i in range(3):
        put(ask, "f", batch([(b"k", b"v")] * 2, timestamp=start + i))
    for v in ask.versions("Fetch"):
        ask(f"Fetch v{v}", "Fetch", v, fetch_body(id_ if v >= 13 else "f", 2))
    ask("Fetch with nothing behind", "Fetch", 12, fetch_body("f", 6, max_wait_ms=100))
    ask("Fetch behind the end", "Fetch", 12, fetch_body("f", 7))
    ask("Fetch before the start", "Fetch", 12, fetch_body("f", -1))
    ask("Fetch of an empty partition", "Fetch", 12, fetch_body("f", 0, 1, max_wait_ms=100))
    ask("Fetch of an unknown partition", "Fetch", 12, fetch_body("f", 0, 7))
    ask("Fetch of an unknown topic", "Fetch", 12, fetch_body("f.unknown"))
    ask("Fetch of an unknown id", "Fetch", 13, fetch_body(b"u" * 16))
    ask("Fetch of one byte", "Fetch", 12, fetch_body("f", max_bytes=1, partition_max_bytes=1))
    ask("Fetch of no bytes", "Fetch", 12, fetch_body("f", max_bytes=0, partition_max_bytes=0))
    ask("Fetch of what is committed", "Fetch", 12, fetch_body("f", isolation_level=1))
    ask("Fetch in an older epoch", "Fetch", 12, fetch_body("f", current_leader_epoch=0))
    ask("Fetch in a newer epoch", "Fetch", 12, fetch_body("f", current_leader_epoch=9))
    ask("Fetch in a session that is none", "Fetch", 12,
        fetch_body("f", session_id=12345, session_epoch=1))
    ask("Fetch with epoch 7 and no session", "Fetch", 12,
        fetch_body("f", session_id=0, session_epoch=7))
    twice = fetch_body("f")
    twice["topics"] *= 2
    ask("Fetch of a topic twice", "Fetch", 12, twice)
    ask("Fetch and forget", "Fetch", 12,
        fetch_body("f", forgotten_topics_data=[{"topic": "f", "partitions": [1]}]))
    ask("Fetch as a replica", "Fetch", 12, fetch_body("f", replica_id=3))
    ask("Fetch of nothing", "Fetch", 12, {"max_wait_ms": 0, "min_bytes": 1})
    for v in ask.versions("ListOffsets"):
        ask(f"ListOffsets v{v}", "ListOffsets", v, offsets_body("f", -1))
    for what, timestamp in {"earliest": -2, "latest": -1, "largest time": -3, "local": -4,
                            "tiered": -5, "-6": -6, "-9": -9, "0": 0, "of the second": start + 1,
                            "between": start - 5, "later than all": start + 3}.items():
        for v in (1, 7, 8, 9, 10):
            ask(f"ListOffsets v{v} {what}", "ListOffsets", v, offsets_body("f", timestamp))
    ask("ListOffsets of an empty partition", "ListOffsets", 7, offsets_body("f", -3, 1))
    ask("ListOffsets of an unknown partition", "ListOffsets", 7, offsets_body("f", -1, 7))
    ask("ListOffsets of an unknown topic", "ListOffsets", 7, offsets_body("f.unknown", -1))
    ask("ListOffsets in a newer epoch", "ListOffsets", 7,
        offsets_body("f", -1, current_leader_epoch=9))


def deleted_records(ask: Asker) -> None:
    create(ask, "dr")
    put(ask, "dr", batch([(b"k", b"v")] * 6))

    def body(topic: str, offset: int, partition: int = 0) -> Fields:
        asked = [{"partition_index": partition, "offset": offset}]
        return {"topics": [{"name": topic, "partitions": asked}], "timeout_ms": 60000}

    for v in ask.versions("DeleteRecords"):
        ask(f"DeleteRecords v{v}", "DeleteRecords", v, body("dr", v + 1))
    for what, asked in {"before the start": body("dr", 1), "behind the end": body("dr", 9),
                        "-2": body("dr", -2), "all": body("dr", -1),
                        "of an unknown topic": body("dr.unknown", 1),
                        "of an unknown partition": body("dr", 1, 7)}.items():
        ask(f"DeleteRecords {what}", "DeleteRecords", 2, asked)
    ask("Fetch of deleted records", "Fetch", 12, fetch_body("dr", 1))


def settings(ask: Asker) -> None:
    create(ask, "s")

    def body(kind: int, name: str, keys: list[str] | None = None) -> Fields:
        return {"resources": [{"resource_type": kind, "resource_name": name,
                               "configuration_keys": keys or ["retention.ms"]}]}

    for v in ask.versions("DescribeConfigs"):
        ask(f"DescribeConfigs v{v}", "DescribeConfigs", v, body(2, "s"))
    for what, asked in {"of an unknown topic": body(2, "s.unknown"),
                        "of a bad name": body(2, "a b"),
                        "of no such setting": body(2, "s", ["no.such"]),
                        "of another broker": body(4, "7", ["log.dirs"]),
                        "of a broker without number": body(4, "x", ["log.dirs"]),
                        "of an unknown kind": body(99, "s")}.items():
        ask(f"DescribeConfigs {what}", "DescribeConfigs", 4, asked)


def changed_settings(ask: Asker) -> None:
    create(ask, "cs")

    def body(name: str, setting: str, value: str | None, kind: int = 2, **more: Any) -> Fields:
        return {"resources": [{"resource_type": kind, "resource_name": name,
                               "configs": [{"name": setting, "value": value, **more}]}]}

    for v in ask.versions("AlterConfigs"):
        ask(f"AlterConfigs v{v}", "AlterConfigs", v, body("cs", "retention.ms", "86400000"))
    for v in ask.versions("IncrementalAlterConfigs"):
        ask(f"IncrementalAlterConfigs v{v}", "IncrementalAlterConfigs", v,
            body("cs", "retention.ms", "86400000", config_operation=0))
    for what, asked in {
            "of an unknown topic": body("cs.unknown", "retention.ms", "1", config_operation=0),
            "of no such setting": body("cs", "no.such", "1", config_operation=0),
            "to a bad value": body("cs", "retention.ms", "soon", config_operation=0),
            "back to the default": body("cs", "retention.ms", None, config_operation=1),
            "by an unknown operation": body("cs", "retention.ms", "1", config_operation=9),
            "of an unknown kind": body("cs", "retention.ms", "1", 99, config_operation=0)}.items():
        ask(f"IncrementalAlterConfigs {what}", "IncrementalAlterConfigs", 1, asked)
    ask("DescribeConfigs after changes", "DescribeConfigs", 4, {"resources": [
        {"resource_type": 2, "resource_name": "cs", "configuration_keys": ["retention.ms"]}]})


def refusals(ask: Asker) -> None:
    for v in ask.versions("SaslHandshake"):
        ask(f"SaslHandshake v{v}", "SaslHandshake", v, {"mechanism": "PLAIN"})
    for v in ask.versions("SaslAuthenticate"):
        ask(f"SaslAuthenticate v{v}", "SaslAuthenticate", v, {"auth_bytes": b"\0a\0b"})
    for v in ask.versions("ConsumerGroupHeartbeat"):
        ask(f"ConsumerGroupHeartbeat v{v}", "ConsumerGroupHeartbeat", v,
            {"group_id": "new", "member_id": "m", "subscribed_topic_names": ["t"],
             "rebalance_timeout_ms": 60000, "topic_partitions": []})


def permissions(ask: Asker) -> None:
    """Requests the authorized operations; without an authorizer, all are allowed."""
    create(ask, "pe")
    joined(ask, "pe")
    ask("Metadata with permissions", "Metadata", 9,
        {"topics": [{"name": "pe"}], "include_topic_authorized_operations": True,
         "include_cluster_authorized_operations": True})
    ask("DescribeCluster with permissions", "DescribeCluster", 1,
        {"include_cluster_authorized_operations": True})
    ask("DescribeGroups with permissions", "DescribeGroups", 5,
        {"groups": ["pe", "pe.unknown"], "include_authorized_operations": True})


def cluster(ask: Asker) -> None:
    for v in ask.versions("DescribeCluster"):
        ask(f"DescribeCluster v{v}", "DescribeCluster", v, {})
    ask("DescribeCluster of controllers", "DescribeCluster", 1, {"endpoint_type": 2})
    ask("DescribeCluster of endpoints of kind 9", "DescribeCluster", 1, {"endpoint_type": 9})
    for v in ask.versions("FindCoordinator"):
        ask(f"FindCoordinator v{v}", "FindCoordinator", v,
            {"coordinator_keys": ["g"]} if v >= 4 else {"key": "g"})
    ask("FindCoordinator of nobody", "FindCoordinator", 4, {"coordinator_keys": []})
    ask("FindCoordinator of ''", "FindCoordinator", 3, {"key": ""})
    ask("FindCoordinator of transactions", "FindCoordinator", 3, {"key": "t", "key_type": 1})
    ask("FindCoordinator of kind 9", "FindCoordinator", 3, {"key": "t", "key_type": 9})


def offsets(ask: Asker) -> None:
    id_ = create(ask, "o", num_partitions=2)
    for v in ask.versions("OffsetCommit"):
        body = commit_body("go", "o", v)
        if v >= 10:
            body["topics"][0] = {"topic_id": id_, "partitions": body["topics"][0]["partitions"]}
        ask(f"OffsetCommit v{v}", "OffsetCommit", v, body)
    for v in ask.versions("OffsetFetch"):
        name = {"topic_id": id_} if v >= 10 else {"name": "o"}
        asked = [{**name, "partition_indexes": [0, 1, 7]}]
        ask(f"OffsetFetch v{v}", "OffsetFetch", v,
            {"groups": [{"group_id": "go", "topics": asked}]} if v >= 8 else
            {"group_id": "go", "topics": asked})
    ask("OffsetFetch of all", "OffsetFetch", 7, {"group_id": "go", "topics": None})
    ask("OffsetFetch of all of several groups", "OffsetFetch", 8,
        {"groups": [{"group_id": g, "topics": None} for g in ("go", "go.unknown")]})
    ask("OffsetFetch of nothing", "OffsetFetch", 7, {"group_id": "go"})
    ask("OffsetFetch of an unknown group", "OffsetFetch", 7,
        {"group_id": "go.unknown", "topics": [{"name": "o", "partition_indexes": [0]}]})
    ask("OffsetFetch of what is stable", "OffsetFetch", 9,
        {"groups": [{"group_id": "go", "topics": None}], "require_stable": True})
    ask("OffsetFetch as a member that is none", "OffsetFetch", 9,
        {"groups": [{"group_id": "go", "topics": None, "member_id": "x", "member_epoch": 3}]})
    for offset in (-1, -2, -5):
        ask(f"OffsetCommit of {offset}", "OffsetCommit", 7, commit_body("go", "o", offset))
        ask(f"OffsetFetch after {offset}", "OffsetFetch", 7, {"group_id": "go", "topics": None})
    for what, body in {
            "of an unknown topic": commit_body("go", "o.unknown", 1),
            "of an unknown partition": commit_body("go", "o", 1, 7),
            "with 4096 bytes beside it": commit_body("go", "o", 1, metadata="x" * 4096),
            "with 4097 bytes beside it": commit_body("go", "o", 1, metadata="x" * 4097),
            "with null beside it": commit_body("go", "o", 1, metadata=None),
            "to group ''": commit_body("", "o", 1),
            "by a member that is none": commit_body("go", "o", 1, member_id="x",
                                                    generation_id_or_member_epoch=3),
            "to an unknown group by a member": commit_body("go.new", "o", 1, member_id="x",
                                                           generation_id_or_member_epoch=3),
            "of nothing": {"group_id": "go"}}.items():
        ask(f"OffsetCommit {what}", "OffsetCommit", 7, body)
    ask("OffsetFetch of group ''", "OffsetFetch", 7, {"group_id": "", "topics": None})


def deleted_offsets(ask: Asker) -> None:
    create(ask, "od", num_partitions=2)
    create(ask, "t")  # the topic that members subscribe to

    def body(group: str, topic: str, partition: int = 0) -> Fields:
        return {"group_id": group,
                "topics": [{"name": topic, "partitions": [{"partition_index": partition}]}]}

    ask("", "OffsetCommit", 7, commit_body("od", "od", 5))
    ask("", "OffsetCommit", 7, commit_body("od", "od", 6, 1))
    for what, asked in {"of an unknown group": body("od.unknown", "od"),
                        "of an unknown topic": body("od", "od.unknown"),
                        "of an unknown partition": body("od", "od", 7),
                        "as it should be": body("od", "od"),
                        "again": body("od", "od"),
                        "of nothing": {"group_id": "od"}}.items():
        ask(f"OffsetDelete {what}", "OffsetDelete", 0, asked)
    ask("OffsetFetch after OffsetDelete", "OffsetFetch", 7, {"group_id": "od", "topics": None})
    joined(ask, "od.work")
    ask("OffsetDelete of a topic that is read", "OffsetDelete", 0, body("od.work", "t"))
    ask("OffsetDelete of another topic", "OffsetDelete", 0, body("od.work", "od"))
    joined(ask, "od.other", protocol_type="other")
    ask("OffsetDelete of a group of another kind", "OffsetDelete", 0, body("od.other", "od"))


def groups(ask: Asker) -> None:
    for v in ask.versions("JoinGroup"):
        first = ask(f"JoinGroup v{v}", "JoinGroup", v, join_body(f"j{v}"))
        if first["error_code"] == 79:
            ask(f"JoinGroup v{v} with the given id", "JoinGroup", v,
                join_body(f"j{v}", first["member_id"]))
    for what, body in {"of group ''": join_body(""),
                       "of an unknown member": join_body("j", "x"),
                       "for one second": join_body("j", session_timeout_ms=1000),
                       "for an hour": join_body("j", session_timeout_ms=3600_000),
                       "without a protocol": join_body("j", protocols=[]),
                       "of no kind": join_body("j", protocol_type="")}.items():
        ask(f"JoinGroup {what}", "JoinGroup", 3, body)
    member = joined(ask, "g")
    me = {"group_id": "g", "generation_id": member["generation_id"],
          "member_id": member["member_id"]}
    share = [{"member_id": member["member_id"], "assignment": b"all"}]
    ask("JoinGroup of another kind", "JoinGroup", 3, join_body("g", protocol_type="other"))
    ask("JoinGroup without a common protocol", "JoinGroup", 3,
        join_body("g", protocols=[{"name": "own", "metadata": b""}]))
    for v in ask.versions("SyncGroup"):
        ask(f"SyncGroup v{v}", "SyncGroup", v, {**me, "assignments": share})
    for v in ask.versions("Heartbeat"):
        ask(f"Heartbeat v{v}", "Heartbeat", v, me)
    for api in ("SyncGroup", "Heartbeat"):
        ask(f"{api} of an older generation", api, 3, {**me, "generation_id": 0})
        ask(f"{api} of an unknown member", api, 3, {**me, "member_id": "x"})
        ask(f"{api} of an unknown group", api, 3, {**me, "group_id": "g.unknown"})
        ask(f"{api} of group ''", api, 3, {**me, "group_id": ""})
        ask(f"{api} of an unknown instance", api, 3, {**me, "group_instance_id": "i"})
    ask("SyncGroup of another kind", "SyncGroup", 5, {**me, "protocol_type": "other"})
    ask("SyncGroup with another protocol", "SyncGroup", 5, {**me, "protocol_name": "other"})
    create(ask, "gt")
    commit = commit_body("g", "gt", 1)
    ask("OffsetCommit to a group at work from outside", "OffsetCommit", 7, commit)
    mine = {"member_id": me["member_id"], "generation_id_or_member_epoch": me["generation_id"]}
    ask("OffsetCommit by a member", "OffsetCommit", 7, {**commit, **mine})
    ask("OffsetCommit of an older generation", "OffsetCommit", 7,
        {**commit, **mine, "generation_id_or_member_epoch": 0})
    for v in ask.versions("DescribeGroups"):
        ask(f"DescribeGroups v{v}", "DescribeGroups", v, {"groups": ["g", "g.unknown", ""]})
    ask("DeleteGroups of one at work", "DeleteGroups", 2, {"groups_names": ["g"]})
    ask("LeaveGroup of an unknown member", "LeaveGroup", 3,
        {"group_id": "g", "members": [{"member_id": "x"}]})
    ask("LeaveGroup of nobody", "LeaveGroup", 3, {"group_id": "g"})
    ask("LeaveGroup", "LeaveGroup", 3,
        {"group_id": "g", "members": [{"member_id": me["member_id"]}]})
    ask("DescribeGroups of an empty one", "DescribeGroups", 5, {"groups": ["g"]})
    for v in ask.versions("LeaveGroup"):
        member = joined(ask, f"l{v}")["member_id"]
        ask(f"LeaveGroup v{v}", "LeaveGroup", v,
            {"group_id": f"l{v}", **({"members": [{"member_id": member}]} if v >= 3 else
                                     {"member_id": member})})
    ask("LeaveGroup of an unknown group", "LeaveGroup", 2,
        {"group_id": "l.unknown", "member_id": "x"})
    ask("LeaveGroup of group ''", "LeaveGroup", 2, {"group_id": "", "member_id": "x"})
    ask("LeaveGroup of an unknown group v3", "LeaveGroup", 3,
        {"group_id": "l.unknown", "members": [{"member_id": "x"}]})


def static_members(ask: Asker) -> None:
    instance = {"group_instance_id": "one"}
    first = ask("JoinGroup as an instance", "JoinGroup", 5, join_body("sm", **instance))
    me = {"group_id": "sm", "generation_id": first["generation_id"],
          "member_id": first["member_id"], **instance}
    ask("SyncGroup as an instance", "SyncGroup", 3,
        {**me, "assignments": [{"member_id": first["member_id"], "assignment": b"all"}]})
    ask("JoinGroup as the same instance", "JoinGroup", 5, join_body("sm", **instance))
    ask("Heartbeat of the fenced one", "Heartbeat", 3, me)
    ask("LeaveGroup of the fenced one", "LeaveGroup", 3,
        {"group_id": "sm", "members": [{"member_id": first["member_id"], **instance}]})
    ask("LeaveGroup of an instance", "LeaveGroup", 3,
        {"group_id": "sm", "members": [{"member_id": "", **instance}]})


def lists_of_groups(ask: Asker) -> None:
    create(ask, "lt")
    ask("", "OffsetCommit", 7, commit_body("list.simple", "lt", 1))
    joined(ask, "list.stable")
    for v in ask.versions("ListGroups"):
        ask(f"ListGroups v{v}", "ListGroups", v, {})
    for state in ("Stable", "Empty", "stable", "Dead", "none such"):
        ask(f"ListGroups in state {state}", "ListGroups", 4, {"states_filter": [state]})
    for kind in ("classic", "consumer", "none such"):
        ask(f"ListGroups of type {kind}", "ListGroups", 5, {"types_filter": [kind]})
    for v in ask.versions("DeleteGroups"):
        ask("", "OffsetCommit", 7, commit_body(f"dg{v}", "lt", 1))
        ask(f"DeleteGroups v{v}", "DeleteGroups", v,
            {"groups_names": [f"dg{v}", "dg.unknown", ""]})
        ask(f"OffsetFetch after DeleteGroups v{v}", "OffsetFetch", 7,
            {"group_id": f"dg{v}", "topics": None})


def malformed(ask: Asker) -> None:
    for what, body in {"a topic too few": i32(2) + string("m"), "a negative count": i32(-7),
                       "a string too long": i32(1) + i16(99) + b"m", "no body": b"",
                       "a huge count": i32(2**31 - 1) + string("m")}.items():
        ask(f"Metadata with {what}", "Metadata", 1, body)
    for v, name in ((1, "Metadata v1"), (9, "Metadata v9")):
        spare = (i32(0) if v < 9 else b"\1\0\0\0\0") + b"spare"
        ask(f"{name} with spare bytes", "Metadata", v, spare)
    ask("Metadata with unknown tags", "Metadata", 9, b"\1\0\0\0\1\x63\3abc")
    ask("Heartbeat with spare bytes", "Heartbeat", 0,
        string("g.none") + i32(1) + string("x") + i8(0) * 9)
    ask("ListGroups with spare bytes", "ListGroups", 0, varint(17))


ALL: list[Callable[[Asker], None]] = [
    versions, metadata, topics, more_partitions, deleted_topics, records, broken_records,
    idempotence, reading, deleted_records, settings, changed_settings, refusals, permissions,
    cluster, offsets, deleted_offsets, groups, static_members, lists_of_groups, malformed]
