#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the shop example with its real till programs, changing the schema while they run.

Run it with `tests/install/use serializers python`. --node adds the till in JavaScript.
"""
import json
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext

from tests.interop.clients import client_commands
from tests.support.server import ROOT, Server, main, until

SHOP = ROOT / "examples/shop"
PROGRAMS = [[sys.executable, SHOP / "till.py"]]
if "--node" in sys.argv:
    sys.argv.remove("--node")
    PROGRAMS.append(client_commands.node("node-serializers", SHOP / "till.js"))


class Shop(unittest.TestCase):
    def setUp(self) -> None:
        self.server = self.enterContext(Server(str(SHOP / "job.lua"), command="run"))
        self.tills: list[tuple[subprocess.Popen[str], dict[str, str]]] = []
        self.sent = 0

    def command(self, program: list[str], schema: str) -> list[str]:
        return [*program, SHOP / schema, self.server.address, f"http://{self.server.registry}"]

    def sell_with(self, schema: str, **own: str) -> None:
        """Starts the till (cash register) program of each language with this schema, then makes
        every running till send a sale."""
        for program in PROGRAMS:
            till = subprocess.Popen(self.command(program, schema), stdin=subprocess.PIPE, text=True)
            self.tills.append((self.enterContext(till), own))
        self.sell()

    def sell(self) -> None:
        for till, own in self.tills:
            self.sent += 1
            order = {"id": f"o{self.sent}", "customer": "ann", "cents": 100, "weight": 600.5,
                     "coupon": "SPRING", **own}
            print(json.dumps(order), file=till.stdin, flush=True)
        self.server.wait_job("shop", lambda job: job["records_in"] == self.sent)

    def expect_refused(self, schema: str, words: str) -> None:
        for program in PROGRAMS:
            done = subprocess.run(self.command(program, schema), input='{"id": "never"}\n',
                                  capture_output=True, text=True, timeout=120)
            self.assertNotEqual(done.returncode, 0)
            self.assertRegex(done.stderr, words)

    def freight(self) -> list[dict[str, object]]:
        decode = AvroDeserializer(SchemaRegistryClient({"url": f"http://{self.server.registry}"}))
        consumer = Consumer({"bootstrap.servers": self.server.address, "group.id": "desk"})
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition("freight", 0, 0)])
        context = SerializationContext("freight", MessageField.VALUE)
        return [decode(until("a record", lambda: consumer.poll(0.1) or None).value(), context)
                for _ in range(self.sent)]

    def test_three_changes(self) -> None:
        self.sell_with("schemas/orders-value.avsc", fax="0421")
        self.sell_with("changes/gift-note.avsc", fax="0421", gift_note="For Ida")
        self.sell_with("changes/no-fax.avsc", gift_note="For Ole")
        self.expect_refused("changes/grams.avsc", r'weight.*unit.*"kg.*"g')
        self.expect_refused("changes/no-coupon.avsc", r"coupon.*job shop uses it \(\S*job.lua:8\)")
        self.sell()

        job, n = self.server.settled("shop"), self.sent
        self.assertEqual((job["version"], job["parked"], n), (1, 0, 9 * len(PROGRAMS)))
        self.assertEqual(self.server.get("/q/shop/customers").json, [
            {"customer": "ann", "orders": n, "cents": 100 * n, "kg": 600.5 * n, "coupons": n}])
        self.assertCountEqual(self.freight(), [
            {"id": f"o{i + 1}", "customer": "ann", "weight": 600.5, "pallets": 2}
            for i in range(n)])


if __name__ == "__main__":
    main()
