# SPDX-License-Identifier: Apache-2.0
"""The driver of confluent-kafka's serializers; ../serializers.py lists the steps."""
import json
import sys

import confluent_kafka
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    Schema,
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from driver_main_loop import PATIENCE_MS, PATIENT_LIBRDKAFKA, serve

WAYS = {"register": {}, "header": {"schema.id.serializer": header_schema_id_serializer},
        "latest": {"auto.register.schemas": False, "use.latest.version": True}}


def registry() -> SchemaRegistryClient:
    """Creates a new client for each step, since a client caches the latest version."""
    return SchemaRegistryClient({"url": sys.argv[2], "timeout": PATIENCE_MS // 1000})


class Driver:
    def __init__(self, address: str):
        self.settings = {"bootstrap.servers": address, **PATIENT_LIBRDKAFKA}

    def version(self) -> str:
        return str(confluent_kafka.__version__)

    def send(self, topic: str, kind: str, way: str, schema: str, record: str) -> None:
        client = registry()
        if way == "latest":
            client.register_schema(f"{topic}-value", Schema(schema, kind))
        serializer = AvroSerializer if kind == "AVRO" else JSONSerializer
        headers: list[tuple[str, bytes]] = []
        value = serializer(schema_registry_client=client, schema_str=schema, conf=WAYS[way])(
            json.loads(record), SerializationContext(topic, MessageField.VALUE, headers))
        producer = Producer(self.settings)
        producer.produce(topic, value, headers=headers)
        if producer.flush(PATIENCE_MS / 1000) != 0:
            raise TimeoutError("the record is not acknowledged")

    def read(self, topic: str, kind: str, schema: str, count: str) -> list[str]:
        deserializer = AvroDeserializer if kind == "AVRO" else JSONDeserializer
        decode = deserializer(schema_registry_client=registry(), schema_str=schema)
        consumer = Consumer({**self.settings, "group.id": "unused", "enable.auto.commit": False,
                             "fetch.wait.max.ms": 10})
        consumer.assign([TopicPartition(topic, 0, 0)])
        messages = consumer.consume(int(count), PATIENCE_MS / 1000)
        consumer.close()
        records = [decode(m.value(), SerializationContext(topic, MessageField.VALUE, m.headers()))
                   for m in messages]
        return [json.dumps(record, separators=(",", ":")) for record in records]


serve(Driver)
