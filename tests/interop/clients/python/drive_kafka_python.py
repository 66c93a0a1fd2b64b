# SPDX-License-Identifier: Apache-2.0
"""The driver for kafka-python 3 and for 2.0, whose admin API differs."""
import logging
from functools import cached_property
from typing import Any

import kafka
from driver_main_loop import (
    HEADERS,
    PATIENCE_MS,
    SECURITY_PROTOCOL,
    from_environment,
    serve,
    split,
    worded,
)
from kafka.admin import ConfigResource, NewPartitions, NewTopic
from kafka.structs import OffsetAndMetadata, TopicPartition

OLD = kafka.__version__.startswith("2.0")


class KafkaPython:
    def __init__(self, address: str):
        self.common = {"bootstrap_servers": address, "security_protocol": SECURITY_PROTOCOL}
        self.common |= from_environment(
            CA="ssl_cafile", CERT="ssl_certfile", KEY="ssl_keyfile", MECHANISM="sasl_mechanism",
            USER="sasl_plain_username", PASSWORD="sasl_plain_password")

    def version(self) -> str:
        return kafka.__version__

    def producer(self, codec: str, kind: str) -> None:
        more = {} if OLD else {"enable_idempotence": kind != "plain",
                               "transaction_timeout_ms": PATIENCE_MS,
                               "transactional_id": "writer" if kind == "transactional" else None}
        self.writer = kafka.KafkaProducer(**self.common, acks="all", **more,
                                          compression_type=None if codec == "none" else codec)
        if kind == "transactional":
            self.writer.init_transactions()

    def send(self, topic: str, partition: str, *pairs: str) -> int:
        futures = [self.writer.send(topic, value, key, HEADERS, int(partition))
                   for key, value in split(pairs)]
        return [future.get() for future in futures][-1].offset

    def begin(self) -> None:
        self.writer.begin_transaction()

    def commit(self) -> None:
        self.writer.commit_transaction()

    def abort(self) -> None:
        self.writer.abort_transaction()

    def send_offset(self, topic: str, offset: str) -> None:
        self.writer.send_offsets_to_transaction(
            {TopicPartition(topic, 0): OffsetAndMetadata(int(offset), "", -1)},
            self.reader.group_metadata())

    def subscribe(self, topic: str, group: str, _: str, isolation: str, commits: str) -> None:
        self.reader = kafka.KafkaConsumer(
            topic, **self.common, group_id=group, auto_offset_reset="earliest",
            enable_auto_commit=commits == "auto", auto_commit_interval_ms=200,
            heartbeat_interval_ms=300, **({} if OLD else {"isolation_level": isolation}))
        # Without the topic's metadata, version 3.0 gets no partitions and joins again. If that
        # takes longer than one poll, it never applies the second assignment.
        if not OLD:
            self.reader.partitions_for_topic(topic)

    def poll(self) -> list[str]:
        return [worded(r.partition, r.offset, r.key, r.value, r.headers)
                for records in self.reader.poll(100).values() for r in records]

    def assignment(self) -> list[int]:
        return [place.partition for place in self.reader.assignment()]

    def leave(self) -> None:
        self.reader.close()

    @cached_property
    def admin(self) -> Any:
        return kafka.KafkaAdminClient(**self.common)

    def topics(self) -> list[str]:
        return self.admin.list_topics()

    def create_topic(self, topic: str, count: str, name: str, value: str) -> None:
        self.admin.create_topics([NewTopic(topic, int(count), 1, topic_configs={name: value})])

    def partitions(self, topic: str) -> int:
        return len(self.admin.describe_topics([topic])[0]["partitions"])

    def grow(self, topic: str, count: str) -> None:
        self.admin.create_partitions({topic: NewPartitions(int(count)) if OLD else int(count)})

    def setting(self, topic: str, name: str) -> str:
        found = self.admin.describe_configs([ConfigResource("topic", topic, {name: None})])
        if OLD:
            return found[0].to_object()["resources"][0]["config_entries"][0]["config_value"]
        return found["topic"][topic][name]["value"]

    def change(self, topic: str, name: str, value: str) -> None:
        self.admin.alter_configs([ConfigResource("topic", topic, {name: value})])

    def delete_records(self, topic: str, offset: str) -> None:
        self.admin.delete_records({TopicPartition(topic, 0): int(offset)})

    def delete_topic(self, topic: str) -> None:
        self.admin.delete_topics([topic])

    def groups(self) -> list[str]:
        if OLD:
            return [name for name, _ in self.admin.list_consumer_groups()]
        return [group["group_id"] for group in self.admin.list_groups()]

    def members(self, group: str) -> int:
        if OLD:
            return len(self.admin.describe_consumer_groups([group])[0].members)
        return len(self.admin.describe_groups([group])[group]["members"])

    def group_offset(self, group: str, topic: str) -> int:
        found = (self.admin.list_consumer_group_offsets(group) if OLD
                 else self.admin.list_group_offsets(group)[group])
        return found[TopicPartition(topic, 0)].offset

    def delete_group(self, group: str) -> None:
        (self.admin.delete_consumer_groups if OLD else self.admin.delete_groups)([group])


logging.basicConfig(level=logging.WARNING)
serve(KafkaPython)
