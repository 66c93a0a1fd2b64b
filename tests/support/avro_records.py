# SPDX-License-Identifier: Apache-2.0
"""An Avro encoder for tests, independent of leat's, and a client for registering schemas.

Logical types take values of their base type: a decimal its unscaled integer, a timestamp a number.
"""
import json
import struct
import urllib.error
import urllib.parse
import urllib.request
from typing import Any

Schema = dict[str, Any]


def long(n: int) -> bytes:
    n, out = (n << 1) ^ (n >> 63), b""
    while n >= 0x80:
        n, out = n >> 7, out + bytes([n & 0x7F | 0x80])
    return out + bytes([n])


def encode(schema: Any, value: Any) -> bytes:
    """Encodes a value. A union must be of one type with null, or of enums."""
    if isinstance(schema, list):
        branch = next(i for i, s in enumerate(schema) if (
            value in s["symbols"] if "symbols" in s else (s == "null") == (value is None)))
        return long(branch) + encode(schema[branch], value)
    kind = schema if isinstance(schema, str) else schema["type"]
    if kind == "record":
        return b"".join(encode(f["type"], value.get(f["name"], f.get("default")))
                        for f in schema["fields"])
    if kind == "array":
        items = b"".join(encode(schema["items"], item) for item in value)
        return (long(len(value)) + items if value else b"") + long(0)
    if kind == "enum":
        return long(schema["symbols"].index(value))
    if kind in ("string", "bytes"):
        raw = value.encode() if kind == "string" else value.to_bytes(8, "big", signed=True)
        return long(len(raw)) + raw
    if kind == "double":
        return struct.pack("<d", value)
    return b"" if kind == "null" else long(value)


def framed(schema_id: int, payload: bytes) -> bytes:
    return struct.pack(">bi", 0, schema_id) + payload


def record(**fields: Any) -> Schema:
    """Returns a record schema. Each keyword's value is a type or a result of field()."""
    return {"type": "record", "name": "Row", "fields": [
        {"name": name, **(f[0] if isinstance(f, tuple) else {"type": f})}
        for name, f in fields.items()]}


def field(kind: Any, **members: Any) -> tuple[Schema]:
    return ({"type": kind, **members},)


class RefusedError(Exception):
    """The registry rejected a request, with this message."""


class Registry:
    def __init__(self, address: str) -> None:
        self.address = address

    def call(self, verb: str, path: str, body: Any = None) -> Any:
        request = urllib.request.Request(
            f"http://{self.address}{path}", None if body is None else json.dumps(body).encode(),
            {"Content-Type": "application/json"}, method=verb)
        try:
            with urllib.request.urlopen(request, timeout=60) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as answer:
            raise RefusedError(f"{answer.code} {json.load(answer)['message']}") from None

    def register(self, subject: str, schema: Any, kind: str = "AVRO", force: bool = False) -> int:
        path = f"/subjects/{urllib.parse.quote(subject, '')}/versions" + "?force=true" * force
        body = {"schema": json.dumps(schema), "schemaType": kind}
        return int(self.call("POST", path, body)["id"])
