# SPDX-License-Identifier: Apache-2.0
"""Maps keys to partitions, and encodes records so that a reader can detect corruption.

A record has two headers: its value, and a checksum over value, record key, timestamp and payload.
A tombstone therefore has an identity too. The payload is filler of up to 4 KiB.
"""
import zlib
from dataclasses import dataclass

from tests.interop.checker.operation_history import Send

# A "key" is a partition's number, counted across these three topics. The last topic is compacted.
PARTITIONS = {"a": 6, "b": 6, "compacted": 2}
PLACES = [(topic, partition) for topic, n in PARTITIONS.items() for partition in range(n)]
KEYS = range(len(PLACES))
PLAIN, COMPACTED = KEYS[:-PARTITIONS["compacted"]], KEYS[-PARTITIONS["compacted"]:]
Headers = list[tuple[str, bytes]]


@dataclass(frozen=True)
class Space:
    """One test run's namespace: a broker's address, and a prefix for topics, groups and ids."""
    address: str
    prefix: str

    def name(self, suffix: object) -> str:
        return f"{self.prefix}-{suffix}"

    def place(self, key: int) -> tuple[str, int]:
        return self.name(PLACES[key][0]), PLACES[key][1]

    def key(self, topic: str, partition: int) -> int:
        return PLACES.index((topic[len(self.prefix) + 1:], partition))


def headers_of(value: int, name: bytes | None, timestamp: int, payload: bytes | None) -> Headers:
    head = repr((value, name, timestamp, payload is None)).encode()
    return [("value", b"%d" % value), ("sum", b"%d" % zlib.crc32(head + (payload or b"")))]


def encode(send: Send) -> tuple[bytes, bytes | None, Headers]:
    """Returns the record key, the payload and the headers."""
    digits = b"%d" % send.value
    name = digits if send.name is None else send.name.encode()
    mixed = zlib.crc32(digits)
    size = mixed % 4097 >> mixed % 7  # most records are small
    payload = None if send.tombstone else (digits * size)[:size]
    return name, payload, headers_of(send.value, name, send.timestamp, payload)


def decode(name: bytes | None, payload: bytes | None, headers: Headers,
           timestamp: int) -> int | None:
    """Returns the value of a record, or None if the record is corrupt."""
    if not headers or not (headers[0][1] or b"").isdigit():
        return None
    value = int(headers[0][1])
    return value if headers == headers_of(value, name, timestamp, payload) else None
