# SPDX-License-Identifier: Apache-2.0
"""Protobuf schemas and binary encoding for the field types of generated jobs.

It has the functions of random_job_avro_encoding.py. A field that a job only passes through is
compared by its bytes, without its tag. Half of the jobs use Confluent's framing.
"""

import io
import struct

from random_record_value_forms import Encoded, Lua

VARINT, FIXED64, SIZED, FIXED32 = 0, 1, 2, 5
PREFIX = b"\0\0\0\0\1\0"
HEAD = """syntax = "proto3";
import "google/protobuf/duration.proto";
import "google/protobuf/timestamp.proto";
"""
LEVEL = "enum Level { LOW = 0; HIGH = 1; }\n"
PLAIN = {"key": "string", "text": "string", "int": "sint64", "real": "double",
         "time": "google.protobuf.Timestamp", "list": "sint64"}
MARKS = {"note": ("string", SIZED), "nanos": ("google.protobuf.Timestamp", SIZED),
         "took": ("google.protobuf.Duration", SIZED), "huge": ("uint64", VARINT),
         "single": ("float", FIXED32), "blob": ("bytes", SIZED), "level": ("Level", VARINT)}


def varint(n):
    n, out = n % 2**64, bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    return bytes(out) + bytes([n])


def zigzag(n):
    return varint((n << 1) ^ (n >> 63))


def sized(data):
    return varint(len(data)) + data


def _mark(data):
    return Encoded(data.hex())


def _seconds(seconds, nanos):
    return _mark(sized(b"\x08" + varint(seconds) + b"\x10" + varint(nanos)))


# Sample values of pass-through fields, by type. Each maps an encoding to the value to give to
# `t:send`, or to `...` if `t:send` cannot express that value.
SAMPLES = {
    "note": {_mark(sized(b"tea")): "tea", _mark(sized(b"")): "", None: None},
    "nanos": {_seconds(1767225600, 123000000): "2026-01-01T00:00:00.123Z",
              _seconds(1767225600, 123456789): ..., _seconds(-1, 1): ..., None: None},
    "took": {_seconds(1, 500000000): 1500, _seconds(-315576000000, -1): ..., None: None},
    "huge": {_mark(varint(0)): 0, _mark(varint(2**53 + 1)): ..., _mark(varint(2**64 - 1)): ...,
             None: None},
    "single": {_mark(struct.pack("<f", 0.5)): 0.5, _mark(struct.pack("<f", 0.1)): ...,
               _mark(struct.pack("<f", -0.0)): ..., None: None},
    "blob": {_mark(sized(b"\xff\x00")): Lua("bytes '\\xff\\0'"), _mark(sized(b"five")): ...,
             None: None},
    "level": {_mark(varint(0)): "LOW", _mark(varint(1)): "HIGH", _mark(varint(-7)): ...,
              None: None},
}


def _is_framed(job):
    return job.recipe.seed // 6 % 2 == 0


def _message(fields, name):
    lines = []
    for number, (field, kind) in enumerate(fields.items(), 1):
        if isinstance(kind, str):
            kind = kind.rstrip("?")
            of = MARKS[kind][0] if kind in MARKS else PLAIN[kind]
        else:
            of = f"Of{number}"
            lines.append(_message(kind if isinstance(kind, dict) else kind[0], of))
        label = "repeated" if kind == "list" or isinstance(kind, list) else "optional"
        lines.append(f"{label} {of} {field} = {number};")
    return "\n".join([f"message {name} {{", *lines, "}\n"])


def _options(job, r, subject, prefix, message):
    where = {"schema": subject} if _is_framed(job) else {"proto": f"{subject}.proto"}
    where["message"] = r.choice((None, message))
    return {prefix + name: v for name, v in where.items()}


def declare(job, r, topic, fields, is_output):
    """Adds the schema of a topic's values. Returns the options, and the schema for `decode`."""
    job.files[f"{topic}-value.proto"] = HEAD + _message(fields, topic.title()) + LEVEL
    options = _options(job, r, f"{topic}-value", "", topic.title())
    return options | {"format": r.choice((None, "protobuf"))}, (fields, _is_framed(job))


def declare_key(job, r, topic):
    job.files[f"{topic}-key.proto"] = 'syntax = "proto3"; message Key { string key = 1; }'
    return _options(job, r, f"{topic}-key", "key_", "Key")


def plain_key(key):
    """Returns the string in a key that may have been written with a key schema."""
    key = key[len(PREFIX):] if key[0] == 0 else key
    return key[2:] if key[0] == 0x0A else key


def encode(job, fields, value):
    out = PREFIX if _is_framed(job) else b""
    for number, (name, kind) in enumerate(fields.items(), 1):
        v = value[name]
        if v is None:
            continue
        if kind in MARKS:
            wire, data = MARKS[kind][1], bytes.fromhex(v)
        elif kind == "list":
            wire, data = SIZED, sized(b"".join(map(zigzag, v)))
        else:
            wire, data = (VARINT, zigzag(v)) if isinstance(v, int) else (SIZED, sized(v.encode()))
        out += varint(number << 3 | wire) + data
    return out


def _read_varint(f):
    n = shift = 0
    while True:
        byte = f.read(1)[0]
        n |= (byte & 127) << shift
        shift += 7
        if byte < 128:
            return n


def _signed(n):
    return (n >> 1) ^ -(n & 1)


def _entries(data):
    """Yields the number, the content and the encoding of each field."""
    f = io.BytesIO(data)
    while f.tell() < len(data):
        number, wire = divmod(_read_varint(f), 8)
        start = f.tell()
        if wire == VARINT:
            content = _read_varint(f)
        else:
            content = f.read(_read_varint(f) if wire == SIZED else {FIXED64: 8, FIXED32: 4}[wire])
        yield number, content, data[start : f.tell()]


def _read(kind, content):
    if isinstance(kind, dict):
        return _read_message(kind, content)
    if isinstance(kind, list):
        return [_read_message(kind[0], content)]
    match kind.rstrip("?"):
        case "list":
            f, items = io.BytesIO(content), []
            while f.tell() < len(content):
                items.append(_signed(_read_varint(f)))
            return items
        case "time":
            parts = {number: (n + 2**63) % 2**64 - 2**63 for number, n, _ in _entries(content)}
            return parts.get(1, 0) * 1000 + parts.get(2, 0) // 10**6
        case "real":
            return struct.unpack("<d", content)[0]
        case "int":
            return _signed(content)
    return content.decode("latin-1")


def _read_message(fields, data):
    value, names = with_defaults(fields, {}), [None, *fields]
    for number, content, encoding in _entries(data):
        name = names[number]
        v = _mark(encoding) if name[0] in "mp" else _read(fields[name], content)
        value[name] = value[name] + v if isinstance(v, list) else v
    return value


def decode(schema, data):
    fields, framed = schema
    if framed and (data[0] != 0 or data[len(PREFIX) - 1] != 0):
        raise ValueError("not the first message of a schema")
    return _read_message(fields, data[len(PREFIX) if framed else 0 :])


def with_defaults(fields, value):
    """Returns the value that a record has after a round trip through its message."""
    out = {}
    for name, kind in fields.items():
        v = value.get(name)
        if isinstance(kind, list):
            v = [with_defaults(kind[0], x) for x in v or []]
        elif isinstance(kind, dict):
            v = v if v is None else with_defaults(kind, v)
        elif kind.rstrip("?") == "list":
            v = v or []
        out[name] = v
    return out
