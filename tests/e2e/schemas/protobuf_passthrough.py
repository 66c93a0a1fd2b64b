#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a Protobuf message keeps its bytes through operators, Lua, state and a restart."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, main

PROTO = """syntax = "proto2";
import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
import "google/protobuf/struct.proto"; import "confluent/type/decimal.proto";
enum E { A = 0; }
message M {
  optional int32 n = 1; optional uint64 big = 2; optional float nan = 3; optional double zero = 4;
  optional bytes blob = 5; optional E e = 6; optional google.protobuf.Timestamp at = 7;
  optional google.protobuf.Duration took = 8; optional confluent.type.Decimal price = 9;
  optional google.protobuf.Value null = 10; optional M inner = 11; repeated M list = 12;
  map<int32, M> by = 13; optional int32 unset = 14 [default = 5];
}"""
UNKNOWN = "7a026869"  # field 15
REST = bytes.fromhex(
    "10ffffffffffffffffff01 1d0100807f 210000000000000080 2a01ff 3007"
    "3a0b0880e2cfaa0610959aef3a 420408011001 4a080a0204e2100a1802 52020800"
    f"5a04{UNKNOWN} 6204{UNKNOWN} 6a0808011204{UNKNOWN} {UNKNOWN}")
# Each pipeline sets n to 2.
PIPELINES = {
    "set": ':set { n = "n + 1" }',
    "with": ":map(function(v) return with(v, { n = 2 }) end)",
    "copy": ":map(function(v) local c = copy(copy(v)); c.n = 2; return c end)",
    "lag": ':lag { inner = "inner" } :where "inner ~= nil" :set { n = "2" }',
    "state": """:process { state = {}, on = function(v, ctx)
        local last = ctx.state.last
        ctx.state.last = v
        if last then last.n = 2; return last end
      end }""",
    "select": ':select { n = "2", "inner" }',
}
JOB = 'job "moves" { version = 1 }\nlocal input = from "input" { proto = "m.proto" }\n' + "".join(
    f'input{steps} :to("{name}", {{ proto = "m.proto" }})\n' for name, steps in PIPELINES.items())


class Passthrough(unittest.TestCase):
    def test_only_the_changed_field_differs(self) -> None:
        s = Server(command="run")
        self.addCleanup(s.close)
        s.file("m.proto", PROTO)
        s.args.append(s.file("moves.lua", JOB))
        for first in True, False:
            s.start()
            with s.connect() as kafka:
                if first:
                    kafka.create_topics({"input": 1})
                kafka.produce("input", 0, batch([(b"k", b"\x08\x01" + REST)]))
            s.settled("moves")
            if first:
                s.terminate()
        # The control: :select builds a new message, and only `inner` keeps its unknown field.
        expected = dict.fromkeys(PIPELINES, REST) | {"select": bytes.fromhex(f"5a04{UNKNOWN}")}
        with s.connect() as kafka:
            for name, rest in expected.items():
                with self.subTest(name):
                    self.assertEqual({r.value.hex() for r in kafka.records(name, 0)},
                                     {"0802" + rest.hex()})


if __name__ == "__main__":
    main()
