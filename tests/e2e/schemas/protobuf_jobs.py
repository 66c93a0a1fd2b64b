#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests Protobuf in jobs, parked records, produce, consume, HTTP and topic validation."""
import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.avro_records import Registry
from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main

HEAD = 'syntax = "proto3"; package shop; '
MONEY = HEAD + "message Money { int64 cents = 1; }"
ORDER = HEAD + """import "money.proto";
message Order { string id = 1; int32 n = 2; Money price = 3; }"""
EVENTS = HEAD + "message Placed { string id = 1; int32 n = 2; } message Paid { int32 cents = 1; }"
JOB = """job "shop" { version = 1, errors = { retry = {} } }
local orders = from "orders" { proto = "proto/order.proto" }
orders:map(function(r) assert(r.n ~= 13, "unlucky"); return with(r, { n = r.n + 1 }) end)
  :to("plain", { proto = "proto/order.proto" })
orders:select { "id", "n" } :to("events", { schema = "events-value" })
from "mixed" { schema = "events-value", message = "Paid" }
  :to("paid", { schema = "events-value", message = "Paid" })
"""
UNKNOWN = b"\x4a\x02hi"  # field 9, which Order lacks


def write(folder, files):
    for name, text in files.items():
        Path(folder, name).parent.mkdir(exist_ok=True)
        Path(folder, name).write_text(text)


class Running(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = s = Server(command="run")
        cls.addClassCleanup(s.close)
        write(s.folder, {"proto/money.proto": MONEY, "proto/order.proto": ORDER,
                         "schemas/events-value.proto": EVENTS})
        s.args.append(s.file("shop.lua", JOB))
        s.start()
        with s.connect() as kafka:
            kafka.create_topics({"orders": 1, "mixed": 1})
        s.settled("shop")
        cls.proto = ("--proto", f"{s.folder}/proto/order.proto")
        cls.registry = ("--registry", f"http://{s.registry}")
        cls.id = Registry(s.registry).call("GET", "/subjects/events-value/versions/1")["id"]
        cls.prefix = b"\0" + cls.id.to_bytes(4, "big")

    def send(self, topic, *values):
        with self.server.connect() as kafka:
            return kafka.produce(topic, 0, batch([(None, value) for value in values]))

    def values(self, topic):
        self.server.settled("shop")
        with self.server.connect() as kafka:
            return [r.value for r in kafka.records(topic, 0)]

    def parked(self):
        self.server.settled("shop")
        done = leat("dlq", "export", "shop", "--data", self.server.data)
        self.assertEqual(done.err, "", "each record has its own error")
        return [json.loads(line) for line in done.out.splitlines()]

    def test_plain_messages(self):
        s = self.server
        s.leat("produce", "orders", *self.proto,
               stdin='{"id": "a", "n": 1, "price": {"cents": "7"}}\n{"n": -1}\n{}\n')
        self.send("orders", b"\x10\x02" + UNKNOWN, b"\x0a\x01b\x10\x0d", b'{"n": 1}',
                  self.prefix + b"\0")
        self.assertEqual(self.values("plain"), [b"\x0a\x01a\x10\x02\x1a\x02\x08\x07", b"",
                                                b"\x10\x01", b"\x10\x03" + UNKNOWN])
        self.assertEqual(self.values("events")[0], self.prefix + b"\0\x0a\x01a\x10\x01")
        self.assertEqual(s.consume("plain", *self.proto, "--where", "n == 2", "--select",
                                   "price.cents"), [{"cents": 7}])

        unlucky, as_json, framed = [x for x in self.parked() if x["topic"] == "orders"]
        self.assertEqual(unlucky["value"]["id"], "b")
        self.assertEqual(unlucky["schema"]["message"], "shop.Order")
        self.assertIn("it is JSON, not Protobuf", as_json["message"])
        self.assertIn("give `schema` instead of `proto`", framed["message"])
        leat("dlq", "edit", "shop", unlucky["id"], "--data", s.data, stdin=' {"id": "b", "n": 14}')
        leat("dlq", "retry", "shop", unlucky["id"], "--data", s.data)
        s.wait_job("shop", lambda _: len(self.values("plain")) == 5)
        self.assertEqual(self.values("plain")[4], b"\x0a\x01b\x10\x0f")

    def test_a_subject_with_two_messages(self):
        s = self.server
        s.leat("produce", "mixed", *self.registry, "--schema", "events-value", stdin='{"id": "a"}')
        answer = s.request("POST", "/v1/topics/mixed/records?schema=events-value&message=Paid",
                           {"value": {"cents": 5}})
        self.assertEqual(answer.status, 200, answer.body)
        self.assertEqual(self.values("paid"), [self.prefix + b"\x02\x02\x08\x05"])
        other, = [x for x in self.parked() if x["topic"] == "mixed"]
        self.assertEqual(other["class"], "schema")
        self.assertIn("shop.Placed", other["message"])
        shown = s.consume("mixed", *self.registry, "--json")
        self.assertEqual([x["schema"]["message"] for x in shown], ["shop.Placed", "shop.Paid"])
        found, = s.get("/v1/topics/mixed/records?where=cents%3D%3D5").json["items"]
        self.assertEqual((found["as"], found["value"]), ("protobuf", {"cents": 5}))

    def test_topic_validation_goes_by_the_records_message(self):
        Registry(self.server.registry).call("POST", "/subjects/shop.Paid/versions",
                                            {"schema": EVENTS, "schemaType": "PROTOBUF"})
        self.server.leat("topics", "create", "strict", "-c", "leat.schema.decode=true", "-c",
                         "confluent.value.subject.name.strategy=RecordNameStrategy")
        paid, placed = self.prefix + b"\x02\x02\x08\x05", self.prefix + b"\0"
        self.assertEqual([self.send("strict", *values)[0] for values in
                          ([paid], [paid, placed], [paid[:-1]], [self.prefix + b"\x02\x08"])],
                         [0, 87, 87, 87])

    def test_replay_needs_no_file(self):
        s = self.server
        self.send("orders", b"\x10\x07")
        s.settled("shop")
        moved = Path(s.folder, "proto").rename(Path(s.folder, "gone"))
        try:
            leat("replay", "shop", "--data", s.data)
        finally:
            moved.rename(Path(s.folder, "proto"))


class Loading(unittest.TestCase):
    def load(self, body, order=ORDER, **more):
        with tempfile.TemporaryDirectory() as folder:
            write(folder, {"money.proto": MONEY, "order.proto": order, "events.proto": EVENTS,
                           "schemas/a-value.avsc": '"string"', "a.lua": f'job "a"\n{body}'})
            return leat("explain", "--json", f"{folder}/a.lua", **more)

    def test_mistakes_are_explained(self):
        for options, words in {
                'proto = "events.proto"': "choose one with `message`",
                'proto = "events.proto", message = "Lost"': "Paid",
                'proto = "../order.proto"': "expected the path of a .proto file",
                'proto = "none.proto"': "there is no",
                'proto = "order.proto", schema = "a-value"': "but not both",
                'schema = "a-value", message = "Order"': "only for Protobuf",
                'key_message = "Order"': "add key_schema"}.items():
            self.assertIn(words, self.load(f'from "a" {{ {options} }} :to "b"', code=None).err)
        self.assertIn("and there is no",
                      self.load('from "a" { proto = "order.proto" } :to "b"',
                                ORDER.replace("money", "lost"), code=None).err)

    def test_the_fingerprint_has_the_numbers_of_used_fields(self):
        def fingerprint(order):
            body = 'from "a" { proto = "order.proto" } :aggregate { n = sum "n" } :into "t"'
            return json.loads(self.load(body, order).out)["fingerprint"]

        self.assertEqual(fingerprint(ORDER), fingerprint(ORDER.replace("= 3", "= 4")))
        self.assertNotEqual(fingerprint(ORDER), fingerprint(ORDER.replace("= 2", "= 4")))


if __name__ == "__main__":
    main()
