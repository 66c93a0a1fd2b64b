# SPDX-License-Identifier: Apache-2.0
"""Decodes Debezium's records without leat, so that a test can tell what Debezium sent."""

import base64
import io
import json
import struct
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

PLACEHOLDER = b"__debezium_unavailable_value"
# The forms of the placeholder: a string, bytes, bytes in JSON, and a name-based UUID.
FORMS = [PLACEHOLDER.decode(), PLACEHOLDER, base64.b64encode(PLACEHOLDER).decode(),
         "b68a35a7-17ad-35b3-af2a-ae46edb4545a"]
PLACEHOLDERS = [*FORMS, *([form] for form in FORMS), list(PLACEHOLDER)]


def read_long(data: io.BytesIO) -> int:
    n = shift = 0
    while True:
        byte = data.read(1)[0]
        n, shift = n | (byte & 0x7F) << shift, shift + 7
        if byte < 0x80:
            return (n >> 1) ^ -(n & 1)


def named_types(schema: Any, found: dict[str, Any]) -> dict[str, Any]:
    """Collects the records of an Avro schema by their short names."""
    if isinstance(schema, list):
        for branch in schema:
            named_types(branch, found)
    elif isinstance(schema, dict):
        if schema["type"] == "record":
            found[schema["name"]] = schema
        named_types([schema.get("items"), *(f["type"] for f in schema.get("fields", []))], found)
    return found


def read_avro(schema: Any, data: io.BytesIO, named: dict[str, Any]) -> Any:
    if isinstance(schema, list):
        return read_avro(schema[read_long(data)], data, named)
    match schema if isinstance(schema, str) else schema["type"]:
        case "null":
            return None
        case "boolean":
            return data.read(1) == b"\1"
        case "int" | "long":
            return read_long(data)
        case "float":
            return struct.unpack("<f", data.read(4))[0]
        case "double":
            return struct.unpack("<d", data.read(8))[0]
        case "bytes":
            return data.read(read_long(data))
        case "string":
            return data.read(read_long(data)).decode()
        case "record":
            return {f["name"]: read_avro(f["type"], data, named) for f in schema["fields"]}
        case "array":
            items = []
            while count := read_long(data):
                items += [read_avro(schema["items"], data, named) for _ in range(count)]
            return items
        case "map":
            entries = {}
            while count := read_long(data):
                entries |= {read_avro("string", data, named):
                            read_avro(schema["values"], data, named) for _ in range(count)}
            return entries
        case name:
            return read_avro(named[name.rsplit(".", 1)[-1]], data, named)


def decode(encoding: str, raw: bytes | None, schema_by_id: Callable[[int], Any]) -> Any:
    """Returns the payload of a key or a value."""
    if raw is None:
        return None
    if encoding == "avro":
        schema = schema_by_id(int.from_bytes(raw[1:5], "big"))
        return read_avro(schema, io.BytesIO(raw[5:]), named_types(schema, {}))
    return json.loads(raw)["payload"] if encoding == "json" else json.loads(raw)


@dataclass
class SentRow:
    fields: dict[str, Any]
    lsn: int  # the position of its last event


def replay(events: list[tuple[Any, Any]]) -> list[SentRow]:
    """Returns the rows that the keys and envelopes of a topic add up to. The workload has a single
    writer, so the order of log positions is that of the commits. Repeated events count once."""
    unique = {(e["op"] != "r", e["source"]["lsn"], e["op"] != "d", repr(key)): e
              for key, e in events if e is not None}
    rows: dict[str, SentRow] = {}
    deleted: dict[int, SentRow | None] = {}  # a key change is a delete and a create at one position
    for (_, lsn, _, key), event in sorted(unique.items()):
        if event["op"] == "t":
            rows.clear()
        elif event["op"] == "d":
            deleted[lsn] = rows.pop(key, None)
        else:
            old = rows.get(key) or deleted.get(lsn)
            rows[key] = SentRow({name: old.fields[name] if old and value in PLACEHOLDERS else value
                                 for name, value in event["after"].items()}, lsn)
    return list(rows.values())
