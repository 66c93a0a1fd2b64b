#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a key with a schema is identified by its value, whichever schema version wrote it."""
import contextlib
import json
import re
import sqlite3
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.avro_records import Registry, encode, field, framed, record
from tests.support.raw_kafka import batch
from tests.support.runner import BUILD, OTHER_BUILD
from tests.support.server import Server, leat, main, until

JOB = """
job "bank" { version = 1 }
local rows = from "accounts" { key_schema = "accounts-key", changelog = true }
rows :by "owner" :aggregate { n = count(), total = sum "balance" } :into "totals"
rows :by "owner" :into(table "owners" [[ owner text primary key, balance integer ]])
rows :select { change = "(balance or 0) - ($old.balance or 0)" } :to "changes"
"""
NARROW, WIDE = record(id="int"), record(id="long")
DECODE_AHEAD = {"LEAT_SCOUT": "always"}


class Keys(unittest.TestCase):
    def setUp(self):
        self.server = Server("--topic", "accounts=1", command="run")
        self.server.args.insert(0, self.server.file("job.lua", JOB))
        self.enterContext(self.server)
        registry = Registry(self.server.registry)
        self.narrow = framed(registry.register("accounts-key", NARROW), encode(NARROW, {"id": 7}))
        until("the job is loaded", lambda: self.server.get("/status").json["jobs"][0]["version"])
        self.wide = framed(registry.register("accounts-key", WIDE), encode(WIDE, {"id": 7}))

    def send(self, key, owner=None, balance=None):
        value = f'{{"owner":"{owner}","balance":{balance}}}'.encode() if owner else None
        with self.server.connect() as c:
            self.assertEqual(c.produce("accounts", 0, batch([(key, value)]))[0], 0)
        self.server.settled("bank")

    def file(self):
        return contextlib.closing(sqlite3.connect(Path(self.server.data, "jobs/bank/1.db")))

    def rows(self, sql):
        with self.file() as db:
            return db.execute(sql).fetchall()

    def check_update_and_deletion(self):
        self.send(self.wide, "bo", 30)
        self.assertEqual(self.rows("select owner, n, total from totals"), [("bo", 1, 30)])
        self.assertEqual(self.rows("select * from owners"), [("bo", 30)])
        self.assertIn('{"change":10}', self.server.leat("consume", "changes").out)
        self.send(self.narrow)
        self.assertEqual(self.rows("select * from totals"), [])
        self.assertEqual(self.rows("select * from owners"), [])

    def test_a_new_version_of_the_schema_names_the_same_row(self):
        self.send(self.narrow, "al", 20)
        self.check_update_and_deletion()

    def test_a_newer_version_replaces_one_that_is_parked_under_another_schema(self):
        self.send(self.narrow, "al", '"much"')
        self.assertEqual(self.rows("select state from _leat_parked"), [("final",)])
        self.send(self.wide, "bo", 30)
        self.assertEqual(self.rows("select state from _leat_parked"), [("skipped",)])
        self.assertEqual(self.rows("select * from owners"), [("bo", 30)])

    def test_state_under_the_bytes_of_a_key_is_found(self):
        self.send(self.narrow, "al", 20)
        self.server.terminate()
        renamed = 0
        with self.file() as db, db:
            tables = db.execute("select m.name from sqlite_schema m, pragma_table_info(m.name) c"
                                " where m.type = 'table' and c.name = 'key_row'").fetchall()
            for (table,) in tables:
                (name,), = db.execute(f'select key_row from "{table}"').fetchall()
                renamed += db.execute(f'update "{table}" set key_row = ?',
                                      (name[:1] + self.narrow,)).rowcount
        self.assertGreaterEqual(renamed, 4)
        self.server.start()
        self.check_update_and_deletion()


class NewerWriters(unittest.TestCase):
    """The job keeps the first version of the key's schema while the producer uses newer ones."""

    def start(self, schema, kind="AVRO", env=None):
        self.server = Server("--topic", "accounts=1", "--topic", "others=1", command="run", env=env)
        self.job = self.server.file("job.lua", JOB)
        self.server.args.insert(0, self.job)
        self.enterContext(self.server)
        self.registry = Registry(self.server.registry)
        self.registry.call("PUT", "/config/accounts-key", {"compatibility": "NONE"})
        first = self.registry.register("accounts-key", schema, kind)
        until("the job is loaded", lambda: self.server.get("/status").json["jobs"][0]["version"])
        return first

    def send(self, *keys):
        with self.server.connect() as c:
            records = [(key, b'{"owner":"al","balance":%d}' % 10**i) for i, key in enumerate(keys)]
            self.assertEqual(c.produce("accounts", 0, batch(records))[0], 0)
        self.server.settled("bank")

    def avro(self, old, old_key, new, *new_keys):
        first = self.start(old)
        second = self.registry.register("accounts-key", new)
        self.send(framed(first, encode(old, old_key)),
                  *(framed(second, encode(new, key)) for key in new_keys))

    def check(self, totals, *lacking):
        with contextlib.closing(sqlite3.connect(Path(self.server.data, "jobs/bank/1.db"))) as db:
            self.assertEqual(db.execute("select n, total from totals").fetchall(), [totals])
            parked = db.execute("select message from _leat_parked order by 1").fetchall()
        self.assertEqual(len(parked), len(lacking), parked)
        for (message,), what in zip(parked, lacking):
            self.assertIn("key_schema lacks the " + what, message)

    def test_a_new_field_must_have_its_default_until_the_job_is_rebuilt(self):
        self.avro(NARROW, {"id": 7}, record(id="int", bank=field("string", default="main")),
                  {"id": 7, "bank": "main"}, {"id": 7, "bank": "west"})
        self.check((1, 10), 'field "bank"')
        Path(self.job).write_text(JOB.replace("version = 1", "version = 2"))
        self.server.terminate()
        self.server.start()
        until("the new version has both rows", lambda: "110" in self.server.leat(
            "query", "bank", "select total from totals").out)

    def key_with_default(self, bank, number="int", subject="accounts-key"):
        """Registers a schema whose `bank` has this default, and returns a key that holds it."""
        schema = record(id=number, bank=field("string", default=bank))
        return framed(self.registry.register(subject, schema),
                      encode(schema, {"id": 7, "bank": bank}))

    def check_replay(self):
        leat("replay", "bank", "--exact", "-d", self.server.data)

    def decoded_ahead(self):
        return int(re.search(r'^leat_job_second_core_records_total\{job="bank"\} (\d+)',
                             self.server.get("/metrics").body, re.M)[1])

    def await_decode_ahead(self, key):
        """Sends the key until a worker of the pool has decoded it."""
        if BUILD == "release":
            self.skipTest(OTHER_BUILD)
        before = self.decoded_ahead()
        until("the key is decoded ahead", lambda: self.send(key) or self.decoded_ahead() > before)

    def test_a_changed_default_does_not_merge_keys(self):
        self.start(NARROW)
        self.send(self.key_with_default("main"), self.key_with_default("west"))
        self.check((1, 1), 'field "bank", whose default has changed')
        self.check_replay()

    def test_a_replay_knows_a_default_that_no_record_has_used(self):
        first = self.start(NARROW)
        self.key_with_default("main")
        self.key_with_default("west", subject="a-key")  # so its id does not tell its version
        self.send(framed(first, encode(NARROW, {"id": 7})), self.key_with_default("west"))
        self.check((1, 1), 'field "bank", whose default has changed')
        self.check_replay()

    def test_a_replay_knows_a_default_that_two_key_subjects_share(self):
        self.start(NARROW)
        self.registry.register("others-key", NARROW)
        self.registry.call("PUT", "/config/others-key", {"compatibility": "NONE"})
        Path(self.job).write_text(JOB + """
            from "others" { changelog = true, key_schema = "others-key" }
              :into(table "others" [[ owner text primary key ]])""")
        leat("reload", "bank", "-d", self.server.data)
        for topic in "accounts", "others":
            self.key_with_default("main", subject=f"{topic}-key")
            key = self.key_with_default("west", subject=f"{topic}-key")
            with self.server.connect() as c:
                self.assertEqual(c.produce(topic, 0, batch([(key, b'{"owner":"x"}')]))[0], 0)
            self.server.settled("bank")
        self.assertEqual(self.server.job("bank")["parked"], 2)
        self.check_replay()

    def test_a_replay_knows_a_version_that_was_only_decoded_ahead(self):
        self.start(NARROW, env=DECODE_AHEAD)
        earlier, later = self.key_with_default("main"), self.key_with_default("main", "long")
        self.await_decode_ahead(later)
        self.send(later, earlier)
        self.check((1, 10))
        self.check_replay()

    def test_a_schema_of_two_subjects_is_decoded_ahead(self):
        self.start(NARROW, env=DECODE_AHEAD)
        self.key_with_default("main", subject="a-key")
        self.await_decode_ahead(self.key_with_default("main"))

    def test_keys_are_decoded_ahead_after_a_version_is_deleted(self):
        self.start(NARROW, env=DECODE_AHEAD)
        self.key_with_default("west")
        key = self.key_with_default("main")
        self.registry.call("DELETE", "/subjects/accounts-key/versions/2")
        self.await_decode_ahead(key)
        self.check((1, 1))

    def test_a_new_field_of_a_nested_record(self):
        def nested(**fields):
            return record(of={**record(id="int", **fields), "name": "Inner"})

        self.avro(nested(), {"of": {"id": 7}}, nested(bank=field(["null", "string"], default=None)),
                  {"of": {"id": 7}}, {"of": {"id": 7, "bank": "west"}})
        self.check((1, 10), 'field "bank"')

    def test_a_new_symbol_is_not_read_as_the_default(self):
        def kinds(*symbols):
            return record(kind={"type": "enum", "name": "K", "symbols": symbols, "default": "A"})

        self.avro(kinds("A"), {"kind": "A"}, kinds("A", "B"), {"kind": "A"}, {"kind": "B"})
        self.check((1, 10), 'enum symbol "B"')

    def test_a_new_symbol_of_a_second_enum_is_not_read_as_the_default(self):
        def kinds(*symbols):
            return record(kind=[{"type": "enum", "name": "J", "symbols": ["X"]},
                                {"type": "enum", "name": "K", "symbols": symbols, "default": "A"}])

        self.avro(kinds("A"), {"kind": "A"}, kinds("A", "B"), {"kind": "A"}, {"kind": "B"})
        self.check((1, 10), 'enum symbol "B"')

    def test_a_field_that_is_read_by_its_alias_is_not_lost(self):
        self.avro(record(number=field("int", aliases=["id"])), {"number": 7}, NARROW,
                  {"id": 7}, {"id": 8})
        self.check((2, 110))

    def test_properties_of_json_keys(self):
        def schema(**more):
            return {"type": "object", "properties": {"id": {"type": "integer"}, **more}}

        first = self.start(schema(), "JSON")
        second = self.registry.register(
            "accounts-key", schema(bank={"type": "string", "default": "main"}), "JSON")
        self.send(*(framed(by, json.dumps({"id": 7, **more}).encode()) for by, more in (
            (first, {}), (second, {}), (second, {"bank": "main"}), (second, {"bank": "west"}),
            (first, {"unlisted": 1}))))
        self.check((1, 100), 'field "unlisted"', 'field "bank"')


if __name__ == "__main__":
    main()
