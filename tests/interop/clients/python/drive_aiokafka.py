# SPDX-License-Identifier: Apache-2.0
"""The driver of aiokafka."""
import asyncio
from typing import Any

import aiokafka
from aiokafka import TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewPartitions, NewTopic, RecordsToDelete
from aiokafka.admin.config_resource import ConfigResource
from driver_main_loop import HEADERS, PATIENCE_MS, serve, split, worded


class Aiokafka:
    def __init__(self, address: str):
        self.address = address
        self.admin = AIOKafkaAdminClient(bootstrap_servers=address)

    def version(self) -> str:
        return aiokafka.__version__

    async def producer(self, codec: str, kind: str) -> None:
        self.writer = aiokafka.AIOKafkaProducer(
            bootstrap_servers=self.address, compression_type=None if codec == "none" else codec,
            enable_idempotence=kind != "plain", request_timeout_ms=PATIENCE_MS,
            transaction_timeout_ms=PATIENCE_MS,
            transactional_id="writer" if kind == "transactional" else None)
        await self.writer.start()

    async def send(self, topic: str, partition: str, *pairs: str) -> int:
        futures = [await self.writer.send(topic, value, key, int(partition), headers=HEADERS)
                   for key, value in split(pairs)]
        return (await asyncio.gather(*futures))[-1].offset

    async def begin(self) -> None:
        await self.writer.begin_transaction()

    async def commit(self) -> None:
        await self.writer.commit_transaction()

    async def abort(self) -> None:
        await self.writer.abort_transaction()

    async def send_offset(self, topic: str, offset: str) -> None:
        await self.writer.send_offsets_to_transaction({TopicPartition(topic, 0): int(offset)},
                                                      self.group)

    async def subscribe(self, topic: str, group: str, _: str, isolation: str, commits: str) -> None:
        self.group = group
        self.reader = aiokafka.AIOKafkaConsumer(
            topic, bootstrap_servers=self.address, group_id=group, isolation_level=isolation,
            auto_offset_reset="earliest", enable_auto_commit=commits == "auto",
            auto_commit_interval_ms=200, heartbeat_interval_ms=300, session_timeout_ms=45000,
            request_timeout_ms=PATIENCE_MS)
        await self.reader.start()

    async def poll(self) -> list[str]:
        found = await self.reader.getmany(timeout_ms=100)
        return [worded(r.partition, r.offset, r.key, r.value, r.headers)
                for records in found.values() for r in records]

    def assignment(self) -> list[int]:
        return [place.partition for place in self.reader.assignment()]

    async def leave(self) -> None:
        await self.reader.stop()

    async def ask(self, call: str, *arguments: Any) -> Any:
        await self.admin.start()
        return await getattr(self.admin, call)(*arguments)

    async def topics(self) -> list[str]:
        return await self.ask("list_topics")

    async def create_topic(self, topic: str, count: str, name: str, value: str) -> None:
        new = NewTopic(topic, int(count), 1, topic_configs={name: value})
        await self.ask("create_topics", [new])

    async def partitions(self, topic: str) -> int:
        return len((await self.ask("describe_topics", [topic]))[0]["partitions"])

    async def grow(self, topic: str, count: str) -> None:
        await self.ask("create_partitions", {topic: NewPartitions(int(count))})

    async def setting(self, topic: str, name: str) -> str:
        found, = await self.ask("describe_configs", [ConfigResource("topic", topic, {name: None})])
        return found.to_object()["resources"][0]["config_entries"][0]["config_value"]

    async def change(self, topic: str, name: str, value: str) -> None:
        await self.ask("alter_configs", [ConfigResource("topic", topic, {name: value})])

    async def delete_records(self, topic: str, offset: str) -> None:
        await self.ask("delete_records", {TopicPartition(topic, 0): RecordsToDelete(int(offset))})

    async def delete_topic(self, topic: str) -> None:
        await self.ask("delete_topics", [topic])

    async def groups(self) -> list[str]:
        return [group[0] for group in await self.ask("list_consumer_groups")]

    async def members(self, group: str) -> int:
        found, = await self.ask("describe_consumer_groups", [group])
        return len(found.to_object()["groups"][0]["members"])

    async def group_offset(self, group: str, topic: str) -> int:
        found = await self.ask("list_consumer_group_offsets", group)
        return found[TopicPartition(topic, 0)].offset


serve(Aiokafka)
