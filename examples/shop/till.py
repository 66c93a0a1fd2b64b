#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A till: registers a schema, and sends each line of JSON on standard input as an order in Avro.

    pip install 'confluent-kafka[avro]'
    till.py SCHEMA [BROKERS [REGISTRY]]
"""
import json
import sys
from datetime import UTC, datetime
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext


def delivered(error: object, _message: object) -> None:
    if error is not None:
        sys.exit(f"an order was not taken: {error}")


def main(schema: str, brokers: str = "127.0.0.1:9092",
         registry: str = "http://127.0.0.1:8081") -> None:
    serialize = AvroSerializer(SchemaRegistryClient({"url": registry}), Path(schema).read_text())
    producer = Producer({"bootstrap.servers": brokers, "enable.idempotence": True})
    for line in sys.stdin:
        order = {"at": datetime.now(UTC), **json.loads(line)}
        value = serialize(order, SerializationContext("orders", MessageField.VALUE))
        producer.produce("orders", value, order["id"], on_delivery=delivered)
        producer.flush()


if __name__ == "__main__":
    main(*sys.argv[1:])
