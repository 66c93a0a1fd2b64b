#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `leat consume` on a topic that ends with a transaction marker.

A marker occupies an offset but is not delivered to consumers. leat's broker rejects markers from
clients, so the test overwrites a batch of the same size while the server is down.
"""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import CONTROL, TRANSACTIONAL, batch, i16, i32
from tests.support.server import Server, main

COMMIT = (i16(0) + i16(1), i16(0) + i32(0))  # the key and value of a commit marker
CRC_AT = 17  # the position of the CRC in a batch; the broker changes only the bytes before it


class Markers(unittest.TestCase):
    def test_consume_ends_at_a_marker(self) -> None:
        plain = batch([COMMIT], timestamp=1000)
        marker = batch([COMMIT], timestamp=1000, attributes=CONTROL | TRANSACTIONAL)
        with Server("--topic", "t=1") as server:
            with server.connect() as c:
                self.assertEqual(c.produce("t", 0, batch([(None, b"1"), (None, b"2")])), (0, 0))
                self.assertEqual(c.produce("t", 0, plain), (0, 2))
            server.terminate()
            segment, = (p for p in Path(server.data).rglob("*.log")
                        if plain[CRC_AT:] in p.read_bytes())
            segment.write_bytes(segment.read_bytes().replace(plain[CRC_AT:], marker[CRC_AT:]))
            server.start()
            with server.connect() as c:
                self.assertEqual(c.fetch("t", 0, 2).high_watermark, 3)
            self.assertEqual(server.leat("consume", "t", timeout=30).out, "1\n2\n")
            self.assertEqual(server.leat("consume", "t", "--from", "2", timeout=30).out, "")


if __name__ == "__main__":
    main()
