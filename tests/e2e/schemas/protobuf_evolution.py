#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests running jobs whose Protobuf schema gains or renames fields and enum values."""
import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.avro_records import Registry
from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main

ORDER = """syntax = "proto3";
message Order { enum State { NEW = 0; PAID = 1; }
  State state = 1; int32 n = 2; string note = 3; oneof payer { string card = 4; } }"""
NEWER = ORDER.replace("PAID = 1;", "PAID = 1; SENT = 2;").replace("= 4;", "= 4; string iban = 5;")
JOBS = {
    "shop": """local orders = from "orders" { schema = "orders-value" }
orders:into(table "seen" [[ state text primary key, card text ]])
orders:map(function(r) return with(r, { state = r.state, n = 12 // r.n }) end)
  :to("shares", { schema = "orders-value" })""",
    "counts": """from "plain" { proto = "order.proto" }
  :by "state" :aggregate { n = count() } :into "counts" """,
    "keeps": """from "plain" { proto = "order.proto" }
  :by "n" :process { on = function(v, ctx) ctx.state.last = v end }""",
}


class Evolution(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = s = Server("-t", "orders=1", "-t", "shares=1", "-t", "plain=1")
        cls.addClassCleanup(s.close)
        Path(s.folder, "schemas").mkdir()
        s.file("schemas/orders-value.proto", ORDER)
        s.file("order.proto", ORDER)
        s.args += [s.file(f"{name}.lua", f'job "{name}" {{ errors = {{ retry = {{}} }} }}\n{body}')
                   for name, body in JOBS.items()]
        s.start()
        s.settled("shop")

    def send(self, topic, *values):
        with self.server.connect() as kafka:
            kafka.produce(topic, 0, batch([(None, value) for value in values]))

    def shares(self):
        with self.server.connect() as kafka:
            return [r.value[6:] for r in kafka.records("shares", 0)]

    def test_records_of_a_newer_version(self):
        s = self.server
        newer = Registry(s.registry).call("POST", "/subjects/orders-value/versions",
                                          {"schema": NEWER, "schemaType": "PROTOBUF"})["id"]
        sent = b"\0" + newer.to_bytes(4, "big") + b"\0\x08\x02"
        self.send("orders", sent + b"\x10\x01\x22\x01c", sent + b"\x2a\x01i")
        s.settled("shop")
        self.assertEqual(self.shares(), [b"\x08\x02\x10\x0c\x22\x01c"])

        leat("dlq", "edit", "shop", "1", "--retry", "--data", s.data,
             stdin='{"state": "SENT", "n": 6, "iban": "i"}')
        s.wait_job("shop", lambda _: len(self.shares()) == 2)
        self.assertEqual(self.shares()[1], b"\x08\x02\x10\x02\x2a\x01i")
        rows = leat("query", "shop", "select state, card is null as gone from seen", "--json",
                    "--data", s.data)
        self.assertEqual(json.loads(rows.out), [{"state": "SENT", "gone": 1}])

    def test_a_name_that_the_job_depends_on(self):
        s = self.server
        self.send("plain", b"\x08\x01")

        def plan(job, schema):
            s.settled(job)
            s.file("order.proto", schema)
            return leat("plan", f"{s.folder}/{job}.lua", "--data", s.data, code=None)

        remark = ORDER.replace("note", "remark")
        for job, schema, code, words in [
                ("counts", ORDER.replace("PAID", "DONE"), 2, "PAID of Order.State is now called"),
                ("counts", NEWER, 0, "SENT, which was read as '2'"),
                ("counts", remark, 0, ""),
                ("keeps", remark, 2, "note of Order is now called remark"),
                ("keeps", NEWER, 0, "")]:
            done = plan(job, schema)
            self.assertEqual(done.code, code, done.out + done.err)
            self.assertIn(words, " ".join(done.out.split()))


if __name__ == "__main__":
    main()
