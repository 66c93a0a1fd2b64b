#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that captured values keep their types, and that missing columns are reported."""
import json
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, leat, main, until

HEAD = """job "j" { version = 1 }
local function rows(name) return from.table { postgres = "env:APP", table = name, slot = "%s" } end
"""
BYTES_JOB = """local t = rows "t"
local blobs = table "blobs" "id blob primary key, mark blob, note blob"
t :into(blobs)
t :into(table "texts" "id text primary key, mark text, marks json")
t :map(function(r) return r and { id = r.id, mark = r.mark } end)
  :into(table "mapped" "id blob primary key, mark blob")
t :select { "mark", "marks", was = "$old.mark" } :to("sealed", { schema = "sealed-value" })
t :to "out"
local pairs = rows "pairs"
pairs :into(table "pairs" "n integer, id blob, primary key (n, id)")
pairs :to("keyed", { key_schema = "pair-key" })
"""
SEALED = {"type": "record", "name": "Seal", "fields": [
    {"name": "mark", "type": ["null", "string", "bytes"], "default": None},
    {"name": "marks", "type": {"type": "array", "items": ["null", "bytes"]}, "default": []},
    {"name": "was", "type": ["null", "bytes"], "default": None}]}
PAIR = {"type": "record", "name": "Pair", "fields": [
    {"name": "n", "type": "int"}, {"name": "id", "type": "bytes"}]}


class Types(unittest.TestCase):
    pg: Postgres

    @classmethod
    def setUpClass(cls) -> None:
        cls.pg = cls.enterClassContext(Postgres())

    def setUp(self) -> None:
        self.app = self.pg.database()
        self.server = Server(command="run", env={"APP": self.app.url})
        self.addCleanup(self.server.close)

    def start(self, body: str) -> None:
        slot = self.app.one("select current_database()")
        self.server.args.append(self.server.file("j.lua", HEAD % slot + body))
        self.server.start()

    def rows(self, query: str) -> Any:
        answer = self.server.request("POST", "/v1/jobs/j/sql", {"sql": query})
        return [tuple(r.values()) for r in answer.json] if answer.status == 200 else answer.body

    def records(self, topic: str) -> Any:
        return self.server.consume(topic, "--json", "--data", self.server.data)

    def expect(self, query: str, *want: tuple[Any, ...]) -> None:
        until(lambda: f"{want}\ninstead of {self.rows(query)}\n{self.server.trace()}",
              lambda: self.rows(query) == list(want))

    def test_bytes_are_bytes_where_the_destination_has_them(self) -> None:
        self.app.sql(r"""create domain seal as bytea;
            create table t (id bytea primary key, mark seal, marks seal[], note text);
            insert into t values ('\x01', '\x00ff10', '{"\\xff",NULL}', 'AP8Q'),
                                 ('\x02', '', '{}', null);
            create table pairs (id bytea, n int, primary key (id, n));
            insert into pairs values ('\xfe', 1), ('\xfd', 1)""")
        (Path(self.server.folder) / "schemas").mkdir()
        self.server.file("schemas/sealed-value.avsc", json.dumps(SEALED))
        self.server.file("schemas/pair-key.avsc", json.dumps(PAIR))
        self.start(BYTES_JOB)
        # The control is `note`: text that looks like base64 is not decoded.
        self.expect("select hex(id), hex(mark), cast(note as text) from blobs order by id",
                    ("01", "00FF10", "AP8Q"), ("02", "", None))
        self.app.sql(r"""update t set mark = '\xfffe' where id = '\x01';
            delete from t where id = '\x02'; delete from pairs where id = '\xfd'""")
        self.expect("select n, hex(id) from pairs", (1, "FE"))
        for table in ("blobs", "mapped"):
            self.expect(f"select hex(id), hex(mark) from {table}", ("01", "FFFE"))
        self.expect("select * from texts", ("AQ==", "//4=", ["/w==", None]))
        until("all is published", lambda: all(
            len(self.records(topic)) == 4 for topic in ("sealed", "out")))
        self.assertEqual(self.server.consume("sealed", "--data", self.server.data)[2], {
            "mark": {"base64": "//4="}, "marks": [{"base64": "/w=="}, None],
            "was": {"base64": "AP8Q"}})
        self.assertEqual(json.loads(until("a key", lambda: self.records("keyed"))[0]["key"]),
                         {"n": 1, "id": {"base64": "/g=="}})
        first = self.records("out")[0]
        self.assertEqual(first["value"]["mark"], "AP8Q")
        self.assertFalse(first.get("headers"))
        self.app.sql("alter table t alter note type bytea using decode(note, 'base64')")
        self.expect("select hex(note) from blobs", ("00FF10",))
        self.assertEqual(self.server.job("j")["parked"], 0)

    def test_json_null_is_not_sql_null(self) -> None:
        self.app.sql("""create table t (id int primary key, j jsonb, js json[]);
            insert into t values (1, 'null', '{1,"null",NULL}'), (2, null, '{NULL}'),
                                 (3, '"12"', null), (4, '12', null), (5, 'true', null)""")
        self.start("""local t = rows "t"
            t :into(table "t" "id integer primary key, j json, js json")
            t :where "id == 1 and j == nil" :to "out" """)
        copy = "select j || '' from t order by id"
        self.expect(copy, ("null",), (None,), ('"12"',), ("12",), ("true",))
        self.expect("select js ->> '$' || '' from t where id < 3 order by id",
                    ('{1,"null",NULL}',), ("[null]",))
        published = until("a record", lambda: self.server.leat("consume", "out").out)
        self.assertIn('{"id":1,"j":null,"js"', published)
        self.app.sql("""delete from t where id > 2;
                        update t set j = case id when 2 then 'null'::jsonb end""")
        self.expect(copy, (None,), ("null",))
        self.app.sql("alter table t alter j type jsonb using case id when 1 then 'null'::jsonb end")
        self.expect(copy, ("null",), (None,))

    def test_a_value_arrives_or_its_reason_shows_it(self) -> None:
        self.app.sql("""create table t (id money primary key, at timestamptz, f float8, n numeric);
            insert into t (id) values (-1204.5);
            insert into t (id, at) values (1, 'infinity'), (2, '10000-01-01');
            insert into t (id, f) values (3, 'NaN'); insert into t (id, n) values (4, 1e40)""")
        self.start("""rows "t" :into(table "t" [[id decimal(12,2) primary key, at time, f real,
                                                 n decimal(38,0)]])""")
        self.expect("select id from t", ("-1204.50",))
        self.server.wait_job("j", lambda job: job["parked"] == 4)
        reasons = leat("dlq", "list", "j", "--json", "--data", self.server.data).out
        for shown in ("infinity", "10000-01-01 00:00:00+00", "NaN", str(10**40)):
            self.assertRegex(reasons, r"as (text|any)[^{}]*the value is \\\"" + shown[:10])

    def test_numerics_are_decimals_from_edition_4_on(self) -> None:
        def write(settings: str) -> str:
            head = HEAD % self.app.one("select current_database()")
            return self.server.file("j.lua", head.replace("version = 1", settings) + """
                local t = rows "t"
                t :by "k" :aggregate { most = max "n" } :into "m"
                t :into(table "t" "id text primary key, n text, fee any, seal blob")
                t :map(function(r) return r and { n = r.n, fee = r.fee } end)
                  :into(table "mapped" "id text primary key, n text, fee decimal(9,2)")""")

        def expect_copies() -> None:
            self.expect("select id, n, fee, hex(seal) from t where n = '7.50'",
                        ("1.0", "7.50", "2.50", "00FF"))
            self.expect("select n, fee from mapped where id = '1.0'", ("7.50", "2.50"))

        self.app.sql(r"""create table t (id numeric primary key, k int default 1, n numeric(8,2),
                                         fee money, seal bytea);
            insert into t (id, n, fee, seal) values (1.0, 7.5, 2.5, '\x00ff'), (2, 19.9, 1, null),
                                                    (3, 100, 1, null)""")
        self.server.args.append(write("version = 1, edition = 3"))
        self.server.start()
        self.expect("select most from m", ("7.50",))
        expect_copies()
        self.server.terminate()
        refused = leat("run", write("version = 1, edition = 4"), "--until", "end",
                       "--data", self.server.data, code=None)
        self.assertIn("captured-decimals; state may mix", " ".join(refused.err.split()))
        self.assertNotIn("ordered as text", refused.err)
        write("version = 2, edition = 4")
        self.server.start()
        self.expect("select most from m", ("100.00",))
        expect_copies()
        self.server.terminate()
        self.app.sql("delete from t where id = 3")
        self.server.start()
        self.expect("select most from m", ("19.90",))
        self.assertEqual(self.server.job("j")["parked"], 0)

    def test_timestamps_are_times_from_edition_5_on(self) -> None:
        def write(settings: str) -> str:
            head = HEAD % self.app.one("select current_database()")
            return self.server.file("j.lua", head.replace("version = 1", settings) + """
                local t = rows "t"
                t :by "k" :aggregate { last = max "at", first = min "wall" } :into "m"
                t :into(table "t" "id integer primary key, wall text, day text, at time(6)")
                t :select { "at", "wall" } :to("out", { schema = "out-value" })""")

        def times(kind: str) -> dict[str, str]:
            return {"type": "long", "logicalType": kind}

        (Path(self.server.folder) / "schemas").mkdir()
        self.server.file("schemas/out-value.avsc", json.dumps({
            "type": "record", "name": "Visit", "fields": [
                {"name": "at", "type": times("timestamp-micros")},
                {"name": "wall", "type": "string"}]}))
        self.app.sql("""create table t (id int primary key, k int default 1, at timestamptz,
                wall timestamp default '2026-01-01 09:00', day date default '2026-01-01');
            insert into t (id, at) values (1, '2026-01-01 10:00Z'),
                                          (2, '2026-01-01 10:00:00.5Z')""")
        self.server.args.append(write("version = 1, edition = 4"))
        self.server.start()
        self.expect("select last from m", ("2026-01-01T10:00:00Z",))
        self.assertIn("[ordered-as-text]", self.server.trace())
        self.server.terminate()
        refused = leat("run", write("version = 1, edition = 5"), "--until", "end",
                       "--data", self.server.data, code=None)
        self.assertIn("captured-times; state may mix", " ".join(refused.err.split()))
        write("version = 2, edition = 5")
        self.server.start()
        until(self.server.trace, lambda: "[switch-waits]" in self.server.trace())
        leat("switch", "j", "--accept", "--data", self.server.data)
        self.expect("select last, first from m",
                    ("2026-01-01T10:00:00.500000Z", "2026-01-01T09:00:00"))
        self.app.sql("update t set at = at + interval '0.500001s' where id = 1")
        self.expect("select last from m", ("2026-01-01T10:00:00.500001Z",))
        self.expect("select distinct wall, day from t", ("2026-01-01T09:00:00", "2026-01-01"))
        until("it is published", lambda: len(self.records("out")) == 3)
        self.assertIn("10:00:00.500001", str(self.records("out")[-1]["value"]["at"]))
        self.assertEqual(self.records("out")[-1]["value"]["wall"], "2026-01-01T09:00:00")
        job = self.server.job("j")
        self.assertEqual((job["parked"], job.get("schema_why", "")), (0, ""))

    def test_columns_that_never_come_are_named(self) -> None:
        self.app.sql("""create table t (id int primary key, qty int,
            twice int generated always as (qty * 2) stored); insert into t values (1, 3)""")
        self.start("""rows "t" :set { extra = "qty + 1" } :where "extra > 0 or qtty > 0"
            :into(table "t" [[k integer primary key, qty integer, twice integer, extra integer,
                              origin text default 'shop']])""")
        self.expect("select qty, twice from t", (3, None))
        self.server.wait_job("j", lambda job: job["schema_why"].startswith(
            "the job reads 'qtty', 'twice' of public.t and gets nil"))
        for text in (self.server.trace(), " ".join(self.server.leat("status").out.split())):
            self.assertIn("did you mean 'qty'", text)
            self.assertIn("it is a generated column", text)

    def test_a_lost_column_makes_the_job_wait(self) -> None:
        self.app.sql("""create table t (id int primary key, who text, total int, unused int);
                        insert into t values (1, 'a', 5), (2, 'a', 6)""")
        self.start('rows "t" :by "who" :aggregate { spent = sum "total" } :into "totals"')
        self.expect("select spent from totals", (11,))
        # The control: the job does not wait for a column that it does not use.
        self.app.sql("alter table t drop unused; update t set total = 7 where id = 2")
        self.expect("select spent from totals", (12,))

        def rename() -> None:
            self.app.sql("alter table t rename total to amount; update t set amount = amount + 1")
            self.server.wait_job("j", lambda job: "the column total (renamed to amount?)"
                                 in job["why"])

        rename()
        self.assertEqual(self.rows("select spent from totals"), [(12,)])
        self.app.sql("alter table t rename amount to total")
        self.expect("select spent from totals", (14,))
        rename()
        leat("inputs", "resume", "j", "t", "--reason", "test", "--data", self.server.data)
        self.expect("select spent from totals", (None,))
        self.server.wait_job("j", lambda job: "reads 'total'" in job["schema_why"])

    def test_a_resume_waives_only_what_was_shown(self) -> None:
        def resume(shown: str) -> None:
            self.server.wait_job("j", lambda job: shown in job["why"])
            self.assertEqual(self.rows("select a, b from t"), [(5, 6)])
            leat("inputs", "resume", "j", "t", "--reason", "test", "--data", self.server.data)

        self.app.sql("create table t (id int primary key, a int, b int);"
                     "insert into t values (1, 5, 6)")
        self.start('rows "t" :into(table "t" "id integer primary key, a integer, b integer")')
        self.expect("select a, b from t", (5, 6))
        self.server.terminate()
        until("the slot is free", lambda: not self.app.sql(
            "select 1 from pg_replication_slots where active and database = current_database()"))
        self.app.sql("alter table t drop a")
        self.app.sql("select pg_replication_slot_advance(current_database(), pg_current_wal_lsn())")
        self.server.start()
        resume("ahead of the job")
        self.server.wait_job("j", lambda job: "the column a," in job["why"])
        self.server.terminate()
        self.app.sql("alter table t drop b")
        leat("inputs", "resume", "j", "t", "--reason", "for a", "--data", self.server.data)
        self.server.start()
        resume("the columns a, b,")
        self.expect("select a, b from t", (None, None))

    def test_a_new_column_is_added_in_place_unless_rows_have_values(self) -> None:
        def write(columns: str, version: int = 1, edition: int = 4) -> str:
            head = (HEAD % self.app.one("select current_database()")).replace(
                "= 1", f"= {version}, edition = {edition}")
            return self.server.file(
                "j.lua", f'{head}rows "t" :into(table "t" "id integer primary key{columns}")')

        self.app.sql("""create table t (id int primary key, a int, b text default 'it''s', c int);
                        insert into t (id, c) values (1, 7), (2, null)""")
        self.start('rows "t" :into(table "t" "id integer primary key")')
        self.expect("select count(*) from t", (2,))
        self.server.terminate()
        harmless = ", a integer, b text default 'it''s'"
        write(harmless)
        self.server.start()
        self.expect("select a, b from t where id = 1", (None, "it's"))
        self.server.terminate()
        file = write(harmless + ", c integer", edition=3)
        self.assertRegex(" ".join(leat("plan", file, "--data", self.server.data).err.split()),
                         "warning: table t: .* already have values")
        file = write(harmless + ", c integer")
        shown = leat("plan", file, "--data", self.server.data, code=None).out
        self.assertIn("already have values", " ".join(shown.split()))
        refused = leat("run", file, "--until", "end", "--data", self.server.data, code=None)
        self.assertIn("Set version = 2", " ".join(refused.err.split()))
        write(harmless + ", c integer", version=2)
        self.server.start()
        self.expect("select c from t where id = 1", (7,))

    def test_a_lost_column_of_an_append_makes_the_job_wait(self) -> None:
        self.app.sql("create table t (id int primary key, total int); insert into t values (1, 5)")
        slot = self.app.one("select current_database()")
        self.server.file("j.lua", HEAD % slot + """
            rows "t" :postgres("pg", { table = "log", columns = "id integer, total integer" })""")
        self.server.args.append(self.server.file(
            "leat.lua", 'return { jobs = { "j.lua" }, sinks = { pg = { postgres = "env:APP" } } }'))
        self.server.start()
        until("the append", lambda: self.app.one("select to_regclass('log') is not null") == "t"
              and self.app.one("select count(*) from log") == "1")
        self.app.sql("alter table t rename total to amount; insert into t values (2, 6)")
        self.server.wait_job("j", lambda job: "the column total (renamed" in job["why"])
        self.assertEqual(self.app.one("select count(*) from log"), "1")

    def test_resumes_that_are_pending_together_waive_one_condition(self) -> None:
        def resume(*tables: str) -> None:
            for table in tables:
                leat("inputs", "resume", "j", table, "--reason", "x", "--data", self.server.data)

        self.app.sql("create table t (id int primary key, a int); insert into t values (1, 5);"
                     "create table u (id int primary key, b int); insert into u values (1, 6)")
        self.start("""rows "t" :into(table "t" "id integer primary key, a integer")
                      rows "u" :into(table "u" "id integer primary key, b integer")""")
        self.expect("select a, b from t, u", (5, 6))
        self.server.terminate()
        self.app.sql("alter table t drop a; alter table u drop b")
        self.server.start()
        self.server.wait_job("j", lambda job: "the column a," in job["why"])
        self.server.terminate()
        resume("t", "u")
        self.server.start()
        pending = "select count(*) from _leat_rulings where done_at is null"
        self.expect(pending, (0,))
        self.assertEqual(self.rows("select b from u"), [(6,)])
        self.server.wait_job("j", lambda job: "the column b," in job["why"])

        # As if the server had stopped before the job recorded the outcome.
        self.server.terminate()
        with closing(sqlite3.connect(Path(self.server.data) / "jobs/j/1.db")) as db, db:
            db.execute("update _leat_rulings set done_at = null")
        self.server.start()
        self.expect(pending, (0,))
        self.assertEqual(self.rows("select b from u"), [(6,)])
        self.server.wait_job("j", lambda job: "the column b," in job["why"])
        resume("u")
        self.expect("select a, b from t, u", (None, None))

    def test_a_resume_counts_although_its_row_id_was_used_before(self) -> None:
        resume = ("inputs", "resume", "j", "t", "--reason", "x", "--data")
        self.app.sql("create table t (id int primary key, a int); insert into t values (1, 5);"
                     "create table u (id int primary key, b int); insert into u values (1, 6)")
        self.start("""rows "t" :into(table "t" "id integer primary key, a integer")
                      rows "u" :into(table "u" "id integer primary key, b integer")""")
        self.expect("select a, b from t, u", (5, 6))
        self.server.terminate()
        self.app.sql("alter table t drop a; alter table u drop b")
        self.server.start()
        self.server.wait_job("j", lambda job: "the column a," in job["why"])
        leat(*resume, self.server.data)
        self.server.wait_job("j", lambda job: "the column b," in job["why"])

        # As if the job's database had been restored from an earlier backup.
        self.server.terminate()
        with closing(sqlite3.connect(Path(self.server.data) / "jobs/j/1.db")) as db, db:
            db.execute("delete from _leat_rulings")
        leat(*resume, self.server.data)
        self.server.start()
        self.expect("select a, b from t, u", (None, None))

    def test_a_version_that_uses_a_lost_column_does_not_take_over_unnoticed(self) -> None:
        def command(*args: str, code: int = 0) -> str:
            done = leat(*args, "--data", self.server.data, code=code)
            return " ".join((done.out + done.err).split())

        def write(version: int, column: str) -> None:
            head = HEAD.replace("version = 1", f"version = {version}")
            self.server.file("j.lua", head % self.app.one("select current_database()")
                             + body % column)

        body = """rows "t" :map(function(r) return r and { n = r.%s } end)
                           :into(table "t" "id integer primary key, n integer")"""
        self.app.sql("""create table t (id int primary key, price int, cost int);
                        insert into t values (1, 5, 7)""")
        self.start(body % "price")
        self.expect("select n from t", (5,))
        self.app.sql("alter table t drop price")
        write(2, "price")
        self.server.wait_job(
            "j", lambda job: "the column price" in job.get("rebuild", {}).get("sentence", ""))
        write(2, "cost")
        command("switch", "j", "--accept")
        self.expect("select n from t", (7,))
        self.assertIn("no longer delivered (public.t.price)", command("rollback", "j", code=4))
        self.assertEqual(self.rows("select n from t"), [(7,)])
        command("rollback", "j", "--accept")
        self.expect("select n from t", (None,))

    def test_a_protobuf_output_gets_intervals_and_no_default_for_a_lost_column(self) -> None:
        self.app.sql("""create table t (id int primary key, price int, took interval);
            insert into t values (1, 5, '1 month'), (2, 5, '1 day -2 hours -0.000001 seconds'),
                                 (3, 5, '-90 minutes'), (4, 5, '0'), (5, 5, '2 days')""")
        self.server.file("t.proto", """syntax = "proto3"; import "google/protobuf/duration.proto";
            message T { int32 id = 1; int32 price = 2; google.protobuf.Duration took = 3; }""")
        self.start("""rows "t" :to("out", { proto = "t.proto" })""")
        self.server.wait_job("j", lambda job: job["parked"] == 1)
        self.app.sql("alter table t drop price")
        self.server.wait_job("j", lambda job: "delivers the column price" in job["why"])
        got = self.server.consume("out", "--proto", f"{self.server.folder}/t.proto")
        self.assertEqual([(r["price"], float(r["took"].removesuffix("s"))) for r in got],
                         [(5, 79199.999999), (5, -5400), (5, 0), (5, 172800)])


if __name__ == "__main__":
    main()
