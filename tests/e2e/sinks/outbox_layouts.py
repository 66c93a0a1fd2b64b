#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests outboxes as applications have them: any payload, their own mark, and logical messages."""
import contextlib
import json
import sqlite3
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import avro_records
from tests.support.postgres_outbox_fixture import JOB, RelayTest
from tests.support.server import Server, leat, main, until

ALL_BYTES = bytes(range(256))
MESSAGES = """job "relay" { version = 1, errors = { park = "record" } }
from.outbox { name = "shop", postgres = "env:SHOP", messages = "outbox" }
  :select { n = "payload.n", key = "$key" } :to "out"
"""


def records(server, topic, count):
    with server.connect() as c:
        until(lambda: f"{count} records in {topic}:\n{server.trace()}",
              lambda: len(c.records(topic, 0)) >= count)
        return c.records(topic, 0)


class Postgres(RelayTest):
    def emit(self, n, prefix="outbox", transactional=True):
        row = {"id": f"e{n}", "aggregateid": "o1", "type": "T", "payload": {"n": n}}
        return f"select pg_logical_emit_message({transactional}, '{prefix}', '{json.dumps(row)}');"

    def parked(self, count):
        self.server.wait_job("relay", lambda j: j["parked"] == count)
        return leat("dlq", "list", "relay", "--json", "--data", self.server.data).out

    def insert_bytes(self, kind, payload, done="false"):
        value = "null" if payload is None else f"'\\x{payload.hex()}'"
        self.app.sql(f"insert into events values (default, 'e', '{kind}', 'k', 'T', {value}, 7, "
                     f"{done})")

    def test_binary_payloads_are_routed_decoded_and_marked_in_a_column_of_the_application(self):
        self.app.sql("""create table events (seq bigserial primary key, id text, aggregatetype text,
            aggregateid text, type text, payload bytea, tenant int, done bool not null)""")
        self.insert_bytes("crate", b"published by another relay", "true")
        self.insert_bytes("crate", ALL_BYTES)
        self.server.file("job.lua", """job "relay" { version = 1 }
            from.outbox { name = "shop", postgres = "env:SHOP", table = "events", after = "mark",
                          columns = { published_at = "done" },
                          value = "payload", format = "bytes", headers = { "tenant" } }
              :to("shop.*", { route = "$header.aggregatetype" })""")
        self.server.start()
        records(self.server, "shop.crate", 1)
        self.insert_bytes("crate", b"")
        self.insert_bytes("pallet", None)
        crates = records(self.server, "shop.crate", 2)
        self.assertEqual([(r.key, r.value) for r in crates], [(b"k", ALL_BYTES), (b"k", b"")])
        self.assertEqual(crates[0].headers, [(b"id", b"e"), (b"eventType", b"T"),
                                             (b"aggregatetype", b"crate"), (b"tenant", b"7")])
        self.assertIsNone(records(self.server, "shop.pallet", 1)[0].value)
        until("the rows are marked", lambda: not self.app.sql("select from events where not done"))

    def test_committed_messages_arrive_once_and_others_are_parked(self):
        self.server.file("job.lua", MESSAGES)
        self.server.start().settled("relay")
        self.app.sql(self.emit(1) + self.emit(97, prefix="another") + self.emit(2))
        self.app.sql(f"begin; {self.emit(98)} {self.emit(99, transactional=False)} rollback")
        self.app.sql("select pg_logical_emit_message(true, 'outbox', 'no JSON');" + self.emit(3))
        self.expect(1, 2, 3)
        self.server.kill()
        self.await_no_reader(self.pg)
        self.app.sql(self.emit(4))
        self.server.start()
        self.assertEqual(self.published(4)[3:], [{"n": 4, "key": "o1"}])
        reasons = self.parked(2)
        self.assertIn("this message is not transactional", reasons)
        self.assertIn("this message is not a JSON object", reasons)

    def test_a_numeric_mark_of_0_is_no_mark(self):
        self.app.sql("alter table outbox add sent bigint not null default 5")
        self.insert(1)
        self.app.sql("alter table outbox alter sent set default 0")
        self.insert(2)
        self.define('after = "mark", columns = { published_at = "sent" }').start()
        self.expect(2)

    def test_a_mark_of_the_type_text_is_refused(self):
        self.app.sql("alter table outbox add sent text default 'PENDING'")
        self.insert(1)
        self.define('after = "mark", columns = { published_at = "sent" }').start()
        until(self.server.trace, lambda: "and sent is none" in self.server.trace())

    def test_messages_beside_a_table_and_after_a_lost_slot(self):
        self.relay_one()
        self.stop()
        self.server.file("job.lua", (JOB % ("", ':select { n = "payload.n" }')) + """
            from.outbox { name = "wal", postgres = "env:SHOP", messages = "outbox" }
              :select { n = "payload.n" } :to "out" """)
        self.server.start().settled("relay")
        self.app.sql(self.emit(2))
        self.expect(1, 2)
        self.stop()
        self.drop_slots(self.pg)
        self.server.start()
        self.resume("missed messages cannot be read again")
        self.app.sql(self.emit(3))
        self.expect(1, 2, 3)

    def test_a_spooled_row_or_a_placeholder_does_not_pass_for_a_payload(self):
        self.insert(1, 2)
        self.server.file("job.lua", """job "relay" { version = 1, errors = { park = "stop" } }
            from.outbox { name = "shop", postgres = "env:SHOP", table = "outbox" }
              :where "payload.n + id > 0" :to "out" """)
        self.server.start()
        self.says("stopped", "park")
        self.stop()
        self.define('value = "payload", format = "bytes"', "").start()
        self.assertIn("before the source's `value` was changed", self.parked(2))
        self.insert(3, pad=17_000_000)
        self.assertIn("is left in its table", self.parked(3))
        self.assertEqual(self.server.consume("out"), [])


class Sqlite(unittest.TestCase):
    def test_avro_payloads_and_a_mark_that_another_relay_has_used(self):
        server = Server("--topic", "out=1", command="run")
        self.addCleanup(server.close)
        server.args.insert(0, server.file("job.lua", f"""job "relay" {{ version = 1 }}
            from.outbox {{ name = "shop", sqlite = "{server.folder}/app.db", table = "outbox",
                           after = "mark", columns = {{ published_at = "Sent" }},
                           value = "payload", format = "avro" }} :select {{ "n" }} :to "out" """))
        server.start()
        schema = avro_records.record(n="long")
        schema_id = avro_records.Registry(server.registry).register("crates-value", schema)
        db = sqlite3.connect(f"{server.folder}/app.db", timeout=60)
        self.enterContext(contextlib.closing(db))
        db.executescript("""pragma journal_mode=wal; create table outbox (seq integer primary key
            autoincrement, id, aggregatetype, aggregateid, type, payload, sent default 0)""")
        unmarked = [0, None, 0.0, "0", "0.0", "", "f", "False", "N ", "no", "OFF"]
        marked = [1, 0.5, "1", "t", "Y", "TRUE", "2026-01-01", "2026-01-01 10:00:00.1 +0000 UTC"]
        for n, sent in enumerate(marked + unmarked + marked):
            payload = avro_records.framed(schema_id, avro_records.encode(schema, {"n": n}))
            db.execute("insert into outbox values (null, ?, 'a', 'k', 'T', ?, ?)",
                       (n, payload, sent))
        db.commit()
        marks = "select seq from outbox where typeof(sent) = 'integer' and sent > 1"
        read = range(len(marked), len(marked + unmarked))
        until("the rows are marked", lambda: [r[0] - 1 for r in db.execute(marks)] == list(read))
        server.settled("relay")
        self.assertEqual(server.consume("out"), [{"n": n} for n in read])

        server.terminate()
        db.execute("insert into outbox values (null, 'x', 'a', 'k', 'T', ?, null)", (payload,))
        for sent, shown in ("PENDING",) * 2, ("0001-01-01 00:00:00",) * 2, (b"\0", "a blob"):
            db.execute("update outbox set sent = ? where id = 'x'", (sent,))
            db.commit()
            ran = leat(*server.command()[1:], "--until", "end", code=1)
            self.assertIn(f"column Sent of row 28 ({shown}) is no boolean", ran.err)


if __name__ == "__main__":
    main()
