# SPDX-License-Identifier: Apache-2.0
"""The driver of confluent-kafka's Protobuf serializer; ../protobuf_serializers.py has the steps."""
import sys
from pathlib import Path
from typing import Any

import confluent_kafka
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from driver_main_loop import PATIENCE_MS, PATIENT_LIBRDKAFKA, serve
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

WAYS = {"register": {}, "header": {"schema.id.serializer": header_schema_id_serializer},
        "latest": {"auto.register.schemas": False, "use.latest.version": True}}


def message_class(name: str) -> Any:
    return message_factory.GetMessageClass(descriptor_pool.Default().FindMessageTypeByName(name))


class Driver:
    def __init__(self, address: str):
        self.settings = {"bootstrap.servers": address, **PATIENT_LIBRDKAFKA}
        self.registry = SchemaRegistryClient({"url": sys.argv[2], "timeout": PATIENCE_MS // 1000})
        self.producer = Producer(self.settings)

    def version(self) -> str:
        return str(confluent_kafka.__version__)

    def load_messages(self, path: str) -> None:
        for file in descriptor_pb2.FileDescriptorSet.FromString(Path(path).read_bytes()).file:
            if not file.name.startswith("google/"):
                descriptor_pool.Default().Add(file)

    def send_message(self, topic: str, way: str, name: str, data: str) -> None:
        kind = message_class(name)
        headers: list[tuple[str, bytes]] = []
        value = ProtobufSerializer(kind, self.registry, WAYS[way])(
            kind.FromString(bytes.fromhex(data[2:])),
            SerializationContext(topic, MessageField.VALUE, headers))
        self.producer.produce(topic, value, headers=headers, partition=0)
        if self.producer.flush(PATIENCE_MS / 1000) != 0:
            raise TimeoutError("the record is not acknowledged")

    def read_messages(self, topic: str, name: str, count: str) -> list[str]:
        decode = ProtobufDeserializer(message_class(name), {}, self.registry)
        consumer = Consumer({**self.settings, "group.id": "unused", "enable.auto.commit": False,
                             "fetch.wait.max.ms": 10})
        consumer.assign([TopicPartition(topic, 0, 0)])
        records = consumer.consume(int(count), PATIENCE_MS / 1000)
        consumer.close()
        messages = [decode(r.value(), SerializationContext(topic, MessageField.VALUE, r.headers()))
                    for r in records]
        return [f"0x{message.SerializeToString().hex()}" for message in messages]


serve(Driver)
