#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests Protobuf's Any, $message, NullValue, similar field names, and absent fields."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import Cluster
from tests.support.raw_kafka import batch
from tests.support.server import ROOT, Server, leat, main, until

PROTO = """syntax = "proto3";
import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
message M {
  int32 n = 1; google.protobuf.Any any = 2; repeated Wide wide = 3;
  oneof v { google.protobuf.NullValue nothing = 4; bool flag = 5; }
  repeated google.protobuf.NullValue nulls = 6;
  string user_name = 7; string username = 8;
  map<int32, int32> by_id = 9; map<int32, int32> byid = 10;
}
message Login { string user = 1; int32 tries = 2; repeated double at = 3; map<int32, M> by = 4; }
message Wide { """ + " ".join(f"int32 f{i} = {i};" for i in range(1, 101)) + "}"
FILE = '{ proto = "m.proto", message = "M" }'
LOGIN = b"\x78\x01\x10\x81\x00\x0a\x03ann"  # an unknown field, a padded number, and the wrong order
SET = ':set { n = "2" }'


def packed(payload: bytes) -> bytes:
    return b"\x12%c\x0a\x07x/Login\x12%c%s" % (len(payload) + 11, len(payload), payload)


def changed(fields: str) -> str:
    return f":map(function(v) return {{ n = 2, any = with(v.any, {{ {fields} }}) }} end)"


def send(s: Server, *values: bytes) -> None:
    with s.connect() as kafka:
        for value in values:
            kafka.produce("in", 0, batch([(b"k", value)]))
    s.settled("j")


def read(s: Server, topic: str) -> list[bytes]:
    with s.connect() as kafka:
        return [r.value for r in kafka.records(topic, 0)]


def parked(s: Server) -> str:
    return str(s.leat("query", "j", "select message from _leat_parked", "--json").out)


class Messages(unittest.TestCase):
    def start(self, pipelines: dict[str, str], source: str = FILE, fail: str = "") -> Server:
        s = Server("--topic", "in=1", command="run", env={"LEAT_FAIL": fail})
        self.proto = s.file("m.proto", PROTO)
        job = f"""job "j" {{ version = 1, edition = 4, errors = {{ park = "record" }} }}
                  local input = from "in" {source}\n"""
        job += "\n".join(f'input{steps} :to("{name}", {FILE})' for name, steps in pipelines.items())
        s.args.insert(0, s.file("j.lua", job))
        self.enterContext(s)
        return s

    def test_an_any_keeps_its_bytes_unless_it_is_changed(self) -> None:
        cases = {
            "set": (""":where "any.unpacked.user == 'ann' and #any.value == 10" """ + SET, LOGIN),
            "copy": (changed("unpacked = copy(v.any.unpacked)"), LOGIN),
            "state": (""":process { on = function(v, ctx)
                local last = ctx.state.last
                ctx.state.last = v
                if last then last.n = 2; return last end end }""", LOGIN),
            "unpacked": (changed("unpacked = with(v.any.unpacked, { user = 'b' })"),
                         b"\x0a\x01b\x10\x01\x78\x01"),
            "value": (changed("value = unhex('1005')"), b"\x10\x05"),
        }
        s = self.start({name: steps for name, (steps, _) in cases.items()})
        send(s, packed(LOGIN))
        s.terminate()
        stored = b"".join(f.read_bytes() for f in Path(s.data, "jobs/j").glob("1.db*"))
        hashes = stored.partition(b"google.protobuf.Any\0")[2][:32].decode()
        s.start()
        send(s, packed(LOGIN))
        for name, (_, payload) in cases.items():
            self.assertEqual(set(read(s, name)), {b"\x08\x02" + packed(payload)}, name)
        options = ("--proto", self.proto, "--message", "M")
        self.assertEqual(set(s.consume("in", *options)[0]["any"]), {"type_url", "value"})
        self.assertEqual(s.consume("in", *options, "--unpack-any")[0]["any"],
                         {"@type": "x/Login", "user": "ann", "tries": 1, "at": [], "by": {}})
        self.assertEqual(hashes, (ROOT / "tests/golden/any-hashes-1.txt").read_text().strip())

    def test_control_packing_again_changes_the_bytes(self) -> None:
        s = self.start({"out": SET}, fail="protobuf_repack_any")
        send(s, packed(LOGIN))
        self.assertEqual(read(s, "out"), [b"\x08\x02" + packed(b"\x0a\x03ann\x10\x01\x78\x01")])

    def test_a_contradictory_or_invalid_any_is_parked(self) -> None:
        s = self.start({"out": changed("value = unhex('1005'), unpacked = { tries = 6 }")})
        send(s, packed(LOGIN), packed(b"\x0a\x05"))
        self.assertRegex(parked(s), "(?s)remove one of them.*field any.user")

    def test_the_name_of_a_message(self) -> None:
        s = self.start({"out": SET + ':select { username = "$message" }',
                        "late": ':where "f1 == 1" :select { "n" } :where "#$message > 0"'},
                       source='{ format = "protobuf" }')
        leat("schema", "register", self.proto, "-s", "in-value", "--data", s.data)
        for message, value in ("M", "{}"), ("Login", "{}"), ("Wide", '{"f1":1}'):
            leat("produce", "in", "--schema", "in-value", "--message", message, "--data", s.data,
                 stdin=value)
        s.settled("j")
        self.assertEqual(read(s, "out"), [b"\x42\x01M", b"\x42\x05Login"])
        self.assertIn("read $message before", parked(s))

    def test_nulls_and_similar_names(self) -> None:
        s = self.start({"out": ':set { n = "0" }'})
        cases = {'{"nothing":null}': "2000", '{"nothing":null,"flag":false}': "2800",
                 '{"nulls":[null]}': "320100", '{"userName":"a","username":"b"}': "3a0161420162",
                 '{"byid":{"1":2}}': "520408011002"}
        s.leat("produce", "in", "--proto", self.proto, "--message", "M", stdin="\n".join(cases))
        s.settled("j")
        self.assertEqual([x.hex() for x in read(s, "out")], list(cases.values()))
        same = s.file("same.proto", PROTO.replace("username", "userName"))
        self.assertIn("userName", s.leat("consume", "in", "--proto", same, code=None).err)

    def test_absent_fields_are_limited_only_by_memory(self) -> None:
        s = self.start({"out": SET})
        element = b"\x1a\x02\x08\x01"
        send(s, element * 50_000, element * 81_000)
        self.assertTrue(read(s, "out") == [b"\x08\x02" + element * 50_000])
        self.assertIn("split the record", parked(s))

    def test_what_the_previous_release_lacks_waits_for_the_feature_level(self) -> None:
        job = 'job "j" { version = 1 } from "in" %s :to("out", { format = "json" })'
        plain = '{ format = "protobuf" }'
        cluster = Cluster("--hold-level", "--topic", "in=1", jobs={"j.lua": job % plain})
        s = self.enterContext(cluster).leader()
        s.settled("j")
        register = "schema", "register", s.file("m.proto", PROTO), "-s", "m", "--data", s.data
        self.assertIn("feature level 2", " ".join(leat(*register, code=1).err.split()))
        for source in FILE, plain + ':where "#$message > 0"':
            s.file("j.lua", job.replace("1", "2") % source)
            done = leat("reload", "j", "--data", s.data, code=1)
            self.assertIn("operators need feature level 2", " ".join(done.err.split()))
        leat("nodes", "raise", "--data", s.data)
        until("the level has risen", lambda: s.get("/status").json["level"] > 1)
        leat(*register)


if __name__ == "__main__":
    main()
