#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests broker-side schema validation with the embedded registry."""

import base64
import json
import sys
import unittest
import uuid
from pathlib import Path
from typing import Any

import confluent_kafka

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.schema_validation_client import (
    INVALID_RECORD,
    Verdict,
    ask,
    framed,
    offer,
    record_schema,
)
from tests.support.server import Server, main, until

SETTINGS = """return { topics = {
  orders = { schema = "required" }, decoded = { schema = "decoded" }, free = {},
  packed = { schema = "required" }, tagged = { schema = "required" },
  deleted = { schema = "required" }, posted = { schema = "required" },
  keyed = { config = { ["confluent.key.schema.validation"] = true } },
  named = { schema = "required",
            config = { ["confluent.value.subject.name.strategy"] = "RecordNameStrategy" } },
  both = { schema = "required", config = { ["confluent.value.subject.name.strategy"] =
           "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy" } },
} }"""


class Validation(unittest.TestCase):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(Server(settings=SETTINGS))

    def register(self, subject: str, name: str) -> dict[str, Any]:
        return dict(ask(self.server, "POST", f"/subjects/{subject}/versions",
                                             {"schema": record_schema(name)}))

    def offer(self, topic: str, *records: Any) -> Verdict:
        with self.server.connect() as c:
            return offer(c, topic, records)

    def refused(self, topic: str, why: str, *records: Any, at: tuple[int, ...] = (0,)) -> None:
        verdict = self.offer(topic, *records)
        self.assertEqual((verdict.error, tuple(verdict.faults)), (INVALID_RECORD, at))
        self.assertIn(why, verdict.message)

    def test_a_batch_is_refused_whole_and_its_errors_are_listed(self) -> None:
        good = framed(self.register("orders-value", "Order")["id"])
        other = self.register("refunds-value", "Refund")["id"]
        verdict = self.offer("orders", (None, good), (None, b'{"n":1}'), (b"k", None),
                             (None, framed(other)), (None, framed(9999)), (None, b""))
        self.assertEqual((verdict.error, list(verdict.faults)), (INVALID_RECORD, [1, 3, 4, 5]))
        self.assertIn("looks like plain JSON", verdict.faults[1])
        self.assertIn("subject orders-value, but for refunds-value", verdict.faults[3])
        self.assertIn("schema id 9999 is not registered", verdict.faults[4])
        self.assertIn("at index 1", verdict.message)
        # Keys, null values and the bytes after the schema id are not validated.
        self.assertEqual(self.offer("orders", (b"raw", good + b"more"), (b"k", None))[:2], (0, 0))
        self.assertEqual(self.offer("free", (None, b'{"n":1}')).error, 0)

    def test_a_version_counts_from_its_registration_to_its_deletion(self) -> None:
        record = (None, framed(self.register("elsewhere", "Gone")["id"]))
        self.refused("deleted", "not registered", record)
        self.register("deleted-value", "Gone")
        self.assertEqual(self.offer("deleted", record).error, 0)
        ask(self.server, "DELETE", "/subjects/deleted-value")
        self.refused("deleted", "not registered", record)

    def test_keys(self) -> None:
        key = framed(self.register("keyed-key", "Key")["id"])
        self.assertEqual(self.offer("keyed", (key, b"any"), (None, b"any")).error, 0)
        self.refused("keyed", "refuses a key", (b"plain", b"any"))

    def test_subjects_that_are_named_after_the_record(self) -> None:
        alone = (None, framed(self.register("shop.Alone", "Alone")["id"]))
        paired = (None, framed(self.register("both-shop.Paired", "Paired")["id"]))
        self.assertEqual([self.offer("named", alone).error, self.offer("both", paired).error],
                         [0, 0])
        self.refused("named", "the subject shop.Paired,", paired)
        self.refused("both", "the subject both-shop.Alone,", alone)

    def test_ids_in_headers(self) -> None:
        def tagged(header: bytes) -> Any:
            return (None, b"\x02", [(b"trace", b"1"), (b"__value_schema_id", header)])

        schema = self.register("tagged-value", "Tagged")
        self.assertEqual(self.offer("tagged", tagged(b"\1" + uuid.UUID(schema["guid"]).bytes),
                                    tagged(framed(schema["id"], b""))).error, 0)
        self.refused("tagged", "unknown schema guid", tagged(b"\1" + bytes(range(16))))
        self.refused("tagged", "contains neither an id", tagged(b"\7"))

    def test_decoding_finds_values_that_do_not_match_the_schema(self) -> None:
        good = framed(self.register("decoded-value", "Decoded")["id"])
        self.refused("decoded", "left over", (None, good), (None, good + b"x"), at=(1,))
        self.refused("decoded", "bad Avro", (None, good[:5]))

    def test_a_long_batch_is_decoded_to_its_end(self) -> None:
        wide = json.dumps({"type": "array", "items": "null"})
        self.server.leat("topics", "create", "long", "-c", "leat.schema.decode=true")
        reply = ask(self.server, "POST", "/subjects/long-value/versions", {"schema": wide})
        records = [(None, framed(reply["id"], b"\x80\x7d\0"))] * 100  # arrays of 8,000 nulls
        self.refused("long", "no schema id", *records, (None, b"x"), at=(100,))
        self.assertEqual(self.offer("long", *records)[:2], (0, 0))

    def test_compressed_batches_of_a_real_client(self) -> None:
        good = framed(self.register("packed-value", "Packed")["id"], b"\2" * 500)
        for codec in ("gzip", "snappy", "lz4", "zstd"):
            errors: list[Any] = []
            producer = confluent_kafka.Producer({"bootstrap.servers": self.server.address,
                                                 "compression.type": codec})
            producer.list_topics("packed", 60)
            for value in (good, b"{" * 500, good):
                producer.produce("packed", value,
                                 on_delivery=lambda error, _, to=errors: to.append(error))
                producer.flush(60)
            self.assertEqual([e and e.code() for e in errors], [None, INVALID_RECORD, None], codec)

    def test_records_that_come_by_http(self) -> None:
        good = base64.b64encode(framed(self.register("posted-value", "Posted")["id"])).decode()
        path = "/v1/topics/posted/records"
        answer = self.server.request("POST", path, {"value": "e30=", "as": "bytes"})
        self.assertEqual(answer.status, 400)
        self.assertIn("requires a schema", answer.body)
        answer = self.server.request("POST", path, {"value": good, "as": "bytes"})
        self.assertEqual(answer.status, 200)

    def test_leat_produce_reports_what_may_be_missing(self) -> None:
        self.assertIn("--schema", self.server.leat("produce", "posted", stdin="{}\n", code=1).err)

    def test_the_settings_are_listed_where_they_are_set(self) -> None:
        name = "confluent.value.schema.validation"
        self.assertIn(name, self.server.leat("topics", "settings", "orders").out)
        self.assertNotIn(name, self.server.leat("topics", "settings", "free").out)
        self.server.leat("topics", "create", "later")
        self.server.leat("topics", "set", "later", "-c", f"{name}=true")
        self.refused("later", "no schema id", (None, b"raw"))
        self.server.leat("topics", "set", "later", "-c", f"{name}=")
        self.assertEqual(self.offer("later", (None, b"raw")).error, 0)


class Settings(unittest.TestCase):
    def test_optional_lifts_what_an_earlier_start_has_required(self) -> None:
        with Server(settings='return { topics = { t = { schema = "decoded" } } }') as server:
            server.terminate()
            server.file("leat.lua", 'return { topics = { t = { schema = "optional" } } }')
            with server.start().connect() as c:
                self.assertEqual(offer(c, "t", [(None, b"raw")]).error, 0)

    def test_a_job_must_publish_with_a_schema_but_its_dead_letters_pass(self) -> None:
        server = Server(settings="""return { topics = {
          raw = {}, t = { schema = "required" }, dead = { schema = "required" } } }""")
        job = """job "%s" { version = 1, errors = { dead = "dead" } }
                 from "raw" :where "n > 0" :to("t", { %s })"""
        server.args.append(server.file("plain.lua", job % ("plain", "")))
        server.args.append(server.file("typed.lua", job % (
            "typed", 'schema = schema "n" { n = "integer" }, format = "avro"')))
        with server, server.connect() as c:
            self.assertIn('plain.lua:2: in to: topic t accepts only values with a schema: add '
                          'schema = "t-value"', server.job("plain")["why"])
            offer(c, "raw", [(None, b'{"n":1}'), (None, b"no JSON")])
            for topic in ("t", "dead"):
                self.assertEqual(len(until(server.trace, lambda t=topic: c.records(t, 0))), 1)

    def test_mistakes(self) -> None:
        for topic, said in (
                ("schema = true", 'must be "required", "decoded" or "optional"'),
                ('schema = "required", config = { ["confluent.value.schema.validation"] = false }',
                 "schema contradicts confluent.value.schema.validation")):
            server = Server(settings=f"return {{ topics = {{ t = {{ {topic} }} }} }}")
            self.addCleanup(server.close)
            self.assertIn(said, server.refused())


if __name__ == "__main__":
    main()
