# SPDX-License-Identifier: Apache-2.0
"""Avro schemas and binary encoding for the field types of generated jobs.

A field that a job only passes through is never decoded. Its bytes are kept, including the union
branch index.
"""

import io
import json
import struct

from random_record_value_forms import Encoded, Lua

PLAIN = {
    "key": "string",
    "text": "string",
    "int": "long",
    "real": "double",
    "time": {"type": "long", "logicalType": "timestamp-millis"},
    "list": {"type": "array", "items": "long"},
}
MARKS = {
    "note": ["string", "null"],
    "micros": ["null", {"type": "long", "logicalType": "timestamp-micros"}],
    "money": ["null", {"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 4}],
    "union": ["null", "int", "long", "float", "double", "bytes", "string"],
}
NOTE_DEFAULT = "unset"


def long(n):
    n, out = (n << 1) ^ (n >> 63), bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    return bytes(out) + bytes([n])


def sized(data):
    return long(len(data)) + data


def _mark(branch, data):
    return Encoded((long(branch) + data).hex())


def _money(n):
    return _mark(1, sized(n.to_bytes(n.bit_length() // 8 + 1, "big", signed=True)))


# Sample values of pass-through fields, by type. Each maps an Avro encoding to the value to give to
# `t:send`, or to `...` if `t:send` cannot express that value.
SAMPLES = {
    "note": {_mark(0, sized(b"tea")): "tea", _mark(0, sized(b"")): "", None: None},
    "micros": {
        _mark(1, long(1767225600123000)): "2026-01-01T00:00:00.123Z",
        _mark(1, long(1767225600123456)): ...,
        _mark(1, long(-1)): ...,
        None: None,
    },
    "money": {_money(147600): "14.7600", _money(10**37 + 1): ..., _money(-1): "-0.0001"},
    "union": {
        _mark(1, long(5)): 5,
        _mark(2, long(5)): ...,
        _mark(3, struct.pack("<f", 0.5)): ...,
        _mark(4, struct.pack("<d", 0.5)): ...,
        _mark(5, sized(b"\xff\x00")): Lua("bytes '\\xff\\0'"),
        _mark(5, sized(b"five")): ...,
        _mark(6, sized(b"five")): "five",
        None: None,
    },
}


def schema(fields, name, optional):
    """Returns a record schema. With `optional`, every field is nullable."""
    out = []
    for field, kind in fields.items():
        if isinstance(kind, str) and kind in MARKS:
            default = NOTE_DEFAULT if kind == "note" and field[0] == "m" else None
            out.append({"name": field, "type": MARKS[kind], "default": default})
            continue
        if isinstance(kind, dict):
            plain = schema(kind, f"{name}_{field}", True)
        elif isinstance(kind, list):
            plain = {"type": "array", "items": schema(kind[0], f"{name}_{field}", True)}
        else:
            plain = PLAIN[kind.rstrip("?")]
        nullable = {"type": ["null", plain], "default": None}
        out.append({"name": field} | (nullable if optional else {"type": plain}))
    return {"type": "record", "name": name, "fields": out}


def declare(job, r, topic, fields, is_output):
    """Adds the schema of a topic's values. Returns the options, and the schema for `decode`."""
    record = schema(fields, topic, is_output)
    job.files[f"{topic}-value.avsc"] = json.dumps(record)
    return {"schema": f"{topic}-value", "format": r.choice((None, "avro"))}, record


def declare_key(job, r, topic):
    job.files[f"{topic}-key.avsc"] = '"string"'
    return {"key_schema": f"{topic}-key"}


def plain_key(key):
    """Returns the string in a key that may have been written with a key schema."""
    return key[6:] if key[0] == 0 else key  # skip the schema id prefix and the string's length


def encode(job, fields, value):
    """Encodes a source's record, with the five-byte schema id prefix."""
    out = b"\0\0\0\0\1"
    for name, kind in fields.items():
        v = value[name]
        if kind in MARKS:
            out += long(MARKS[kind].index("null")) if v is None else bytes.fromhex(v)
        elif kind == "list":
            out += (long(len(v)) + b"".join(map(long, v)) if v else b"") + b"\0"
        else:
            out += long(v) if isinstance(v, int) else sized(v.encode())
    return out


def _read_long(f):
    n = shift = 0
    while True:
        byte = f.read(1)[0]
        n |= (byte & 127) << shift
        shift += 7
        if byte < 128:
            return (n >> 1) ^ -(n & 1)


def _read(f, kind):
    if isinstance(kind, list):
        return _read(f, kind[_read_long(f)])
    name = kind if isinstance(kind, str) else kind["type"]
    if name == "record":
        return {x["name"]: _read_field(f, x) for x in kind["fields"]}
    if name == "array":
        items = []
        while count := _read_long(f):
            items += [_read(f, kind["items"]) for _ in range(count)]
        return items
    if name in ("int", "long"):
        return _read_long(f)
    if name in ("string", "bytes"):
        return f.read(_read_long(f)).decode("latin-1")
    if name in ("float", "double"):
        return struct.unpack(*(("<f", f.read(4)) if name == "float" else ("<d", f.read(8))))[0]
    return None


def _read_field(f, field):
    start = f.tell()
    v = _read(f, field["type"])
    if v is not None and field["name"][0] in "mp":
        return Encoded(f.getvalue()[start : f.tell()].hex())
    return v


def decode(record_schema, data):
    f = io.BytesIO(data[5:])
    value = _read(f, record_schema)
    if data[0] != 0 or f.read():
        raise ValueError("not a value of its schema")
    return value


def with_defaults(fields, value):
    """Returns the value that a record has after a round trip through `schema(fields)`."""
    out = {}
    for name, kind in fields.items():
        v = value.get(name)
        if name not in value and kind == "note" and name[0] == "m":
            v = _mark(0, sized(NOTE_DEFAULT.encode()))
        elif v is not None and isinstance(kind, dict):
            v = with_defaults(kind, v)
        elif v is not None and isinstance(kind, list):
            v = [with_defaults(kind[0], x) for x in v]
        out[name] = v
    return out
