# SPDX-License-Identifier: Apache-2.0
"""The driver of confluent-kafka, from 1.7 on."""
from functools import cached_property
from typing import Any

import confluent_kafka as ck
from confluent_kafka import admin
from driver_main_loop import (
    HEADERS,
    PATIENCE_MS,
    PATIENT_LIBRDKAFKA,
    SECURE_LIBRDKAFKA,
    serve,
    split,
    worded,
)


def result(futures: dict[Any, Any]) -> Any:
    future, = futures.values()
    return future.result()


class Confluent:
    def __init__(self, address: str):
        self.common = {"bootstrap.servers": address, **PATIENT_LIBRDKAFKA, **SECURE_LIBRDKAFKA}
        self.errors: list[Any] = []

    def version(self) -> str:
        return f"{ck.__version__}, librdkafka {ck.libversion()[0]}"

    def producer(self, codec: str, kind: str) -> None:
        settings = {**self.common, "compression.type": codec, "enable.idempotence": kind != "plain",
                    "error_cb": self.errors.append}
        if kind == "transactional":
            self.writer = ck.Producer({**settings, "transactional.id": "writer",
                                       "transaction.timeout.ms": PATIENCE_MS})
            self.writer.init_transactions()
        else:
            self.writer = ck.Producer(settings)

    def send(self, topic: str, partition: str, *pairs: str) -> int:
        reports = []
        for key, value in split(pairs):
            self.writer.produce(topic, value, key, int(partition), headers=HEADERS,
                                on_delivery=lambda *report: reports.append(report))
        while self.writer.flush(0.1):
            for error in self.errors:  # librdkafka only reports a failed login, and tries again
                if error.code() == ck.KafkaError._AUTHENTICATION:
                    raise ck.KafkaException(error)
        for error, _ in reports:
            if error:
                raise ck.KafkaException(error)
        return reports[-1][1].offset()

    def begin(self) -> None:
        self.writer.begin_transaction()

    def commit(self) -> None:
        self.writer.commit_transaction()

    def abort(self) -> None:
        self.writer.abort_transaction()

    def send_offset(self, topic: str, offset: str) -> None:
        self.writer.send_offsets_to_transaction([ck.TopicPartition(topic, 0, int(offset))],
                                                self.reader.consumer_group_metadata())

    def subscribe(self, topic: str, group: str, protocol: str, isolation: str,
                  commits: str) -> None:
        more = {"heartbeat.interval.ms": 300} if protocol == "classic" else {
            "group.protocol": protocol}
        self.reader = ck.Consumer({
            **self.common, **more, "group.id": group, "isolation.level": isolation,
            "auto.offset.reset": "earliest", "enable.auto.commit": commits == "auto",
            "auto.commit.interval.ms": 200})
        self.reader.subscribe([topic])

    def poll(self) -> list[str]:
        messages = self.reader.consume(1000, 0.1)
        for message in messages:
            if message.error():
                raise ck.KafkaException(message.error())
        return [worded(m.partition(), m.offset(), m.key(), m.value(), m.headers())
                for m in messages]

    def assignment(self) -> list[int]:
        return [place.partition for place in self.reader.assignment()]

    def leave(self) -> None:
        self.reader.close()

    @cached_property
    def admin(self) -> Any:
        return admin.AdminClient(self.common)

    def topics(self) -> list[str]:
        return list(self.admin.list_topics().topics)

    def create_topic(self, topic: str, count: str, name: str, value: str) -> None:
        new = admin.NewTopic(topic, int(count), 1, config={name: value})
        result(self.admin.create_topics([new]))

    def partitions(self, topic: str) -> int:
        return len(self.admin.list_topics(topic).topics[topic].partitions)

    def grow(self, topic: str, count: str) -> None:
        result(self.admin.create_partitions([admin.NewPartitions(topic, int(count))]))

    def setting(self, topic: str, name: str) -> str:
        settings = result(self.admin.describe_configs([admin.ConfigResource("topic", topic)]))
        return settings[name].value

    def change(self, topic: str, name: str, value: str) -> None:
        result(self.admin.alter_configs([admin.ConfigResource("topic", topic, {name: value})]))

    def delete_records(self, topic: str, offset: str) -> None:
        result(self.admin.delete_records([ck.TopicPartition(topic, 0, int(offset))]))

    def delete_topic(self, topic: str) -> None:
        result(self.admin.delete_topics([topic]))

    def groups(self) -> list[str]:
        if hasattr(self.admin, "list_consumer_groups"):
            return [group.group_id for group in self.admin.list_consumer_groups().result().valid]
        return [group.id for group in self.admin.list_groups(timeout=60)]

    def members(self, group: str) -> int:
        if hasattr(self.admin, "describe_consumer_groups"):
            return len(result(self.admin.describe_consumer_groups([group])).members)
        return len(self.admin.list_groups(group, timeout=60)[0].members)

    def group_offset(self, group: str, topic: str) -> int:
        asked = ck.ConsumerGroupTopicPartitions(group, [ck.TopicPartition(topic, 0)])
        return result(self.admin.list_consumer_group_offsets([asked])).topic_partitions[0].offset

    def delete_group(self, group: str) -> None:
        result(self.admin.delete_consumer_groups([group]))


serve(Confluent)
