# SPDX-License-Identifier: Apache-2.0
"""Schemas in a server's registry, and records that name them."""
import json
import urllib.request
from typing import Any

from tests.support.raw_kafka import uvarint
from tests.support.server import Server


def register(server: Server, subject: str, schema: Any, kind: str = "AVRO") -> dict[str, Any]:
    """The registry's answer, which has id, version and guid."""
    body = json.dumps({"schemaType": kind, "schema": json.dumps(schema)}).encode()
    request = urllib.request.Request(f"http://{server.registry}/subjects/{subject}/versions", body,
                                     {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=60) as answer:
        return dict(json.load(answer))


def framed(schema_id: int, payload: bytes) -> bytes:
    return b"\0" + schema_id.to_bytes(4, "big") + payload


def avro_record(name: str, /, **fields: Any) -> dict[str, Any]:
    return {"type": "record", "name": name,
            "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


def avro_long(n: int) -> bytes:
    return bytes(uvarint(n << 1 ^ n >> 63))


def avro_text(data: bytes) -> bytes:
    return avro_long(len(data)) + data
