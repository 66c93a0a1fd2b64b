# SPDX-License-Identifier: Apache-2.0
"""Encoders for flat records of strings and small natural numbers, written from the specifications.

The oracle compares the bytes of an output with these, so it needs no decoders.
"""

import struct
import zlib

from tests.support.raw_kafka import uvarint, varint


def avro(*fields: int | str) -> bytes:
    return b"".join(
        varint(f) if isinstance(f, int) else varint(len(f)) + f.encode() for f in fields
    )


def protobuf(*fields: int | str) -> bytes:
    """Numbers the fields from 1."""
    return b"".join(
        uvarint(n << 3) + uvarint(f)
        if isinstance(f, int)
        else uvarint(n << 3 | 2) + uvarint(len(f)) + f.encode()
        for n, f in enumerate(fields, 1)
    )


def msgpack(value: dict | int | str) -> bytes:
    if isinstance(value, dict):
        pairs = b"".join(msgpack(k) + msgpack(v) for k, v in value.items())
        return bytes([0x80 | len(value)]) + pairs
    if isinstance(value, str):
        return bytes([0xA0 | len(value)]) + value.encode()
    if value < 128:
        return bytes([value])
    return b"\xcc" + bytes([value]) if value < 256 else b"\xcd" + struct.pack(">H", value)


def framed(schema_id: int, payload: bytes) -> bytes:
    """Adds the header of Confluent's wire format."""
    return struct.pack(">bi", 0, schema_id) + payload


def crc32(key: bytes) -> int:
    return zlib.crc32(key)


def murmur2(key: bytes) -> int:
    """Returns the hash by which Kafka's Java client chooses a partition."""
    m, mask, whole = 0x5BD1E995, 0xFFFFFFFF, len(key) & ~3
    h = 0x9747B28C ^ len(key)
    for (k,) in struct.iter_unpack("<I", key[:whole]):
        k = k * m & mask
        h = (h * m ^ (k ^ k >> 24) * m) & mask
    if key[whole:]:
        h = (h ^ int.from_bytes(key[whole:], "little")) * m & mask
    h = (h ^ h >> 13) * m & mask
    return (h ^ h >> 15) & 0x7FFFFFFF
