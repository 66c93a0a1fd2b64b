#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests change data capture (from.table): a job's rows converge to those in PostgreSQL."""
import re
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.capture_case import JOB, LARGE, CaptureCase
from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, leat, main, until

DEEP = "[" * 64 + "]" * 64
# Each case: a PostgreSQL type, a literal, and the value that the job receives.
VALUES: list[tuple[str, str, Any]] = [
    ("bigint", "9223372036854775807", 2**63 - 1),
    ("numeric", "123456789012345678901234567890.10", "123456789012345678901234567890.10"),
    ("numeric", "NaN", "NaN"),
    ("float8", "0.30000000000000004", 0.1 + 0.2),
    ("float8", "1e300", 1e300),
    ("real", "-inf", "-Infinity"),
    ("boolean", "yes", True),
    ("text", "Zoë\n", "Zoë\n"),
    ("char(3)", "a", "a  "),
    ("date", "2026-02-01", "2026-02-01"),
    ("timestamp", "2026-02-01 10:00", "2026-02-01T10:00:00"),
    ("timestamptz", "2026-02-01 10:00:00.123456+02", "2026-02-01T08:00:00.123456Z"),
    ("timestamptz", "infinity", "infinity"),
    ("interval", "1 day 2 hours", "P1DT2H"),
    ("bytea", "\\x00ff", "AP8="),
    ("jsonb", '{"a": [1, null]}', {"a": [1, None]}),
    ("json", ' "a" ', "a"),
    ("json", DEEP, DEEP),
    ("int[]", "{{1,2},{3,NULL}}", [[1, 2], [3, None]]),
    ("varchar[]", '{"a,b","NULL"}', ["a,b", "NULL"]),
    ("numeric[]", "{1.50}", ["1.50"]),
    ("jsonb[]", '{"{\\"a\\": 1}"}', [{"a": 1}]),
    ("box[]", "{(1,1),(0,0)}", "{(1,1),(0,0)}"),
    ("point", "(1,2)", "(1,2)"),
    ("mood", "calm", "calm"),
    ("mood[]", "{calm}", ["calm"]),
    ("age", "7", 7),
    ("age[]", "{7}", [7]),
]


class Capture(CaptureCase):
    @classmethod
    def setUpClass(cls) -> None:
        """Uses unusual server settings, none of which may affect the captured values."""
        cls.pg = cls.enterClassContext(Postgres(
            datestyle="German", timezone="Asia/Kolkata", bytea_output="escape",
            extra_float_digits="-3", intervalstyle="sql_standard"))

    def test_values_are_the_same_in_the_snapshot_and_in_changes(self) -> None:
        columns = ", ".join(f"c{i} {v[0]} default '{v[1]}'" for i, v in enumerate(VALUES))
        row = {f"c{i}": v[2] for i, v in enumerate(VALUES)}
        self.app.sql(f"""create type mood as enum ('calm');
            create domain whole as int; create domain age as whole;
            create table t (id int primary key, twice int generated always as (id * 2) stored,
                            {columns});
            insert into t values (1)""")
        self.start('copy "t"')
        self.expect("select row from t", [row | {"id": 1}])
        self.app.sql("insert into t values (2)")
        self.expect("select row from t", [row | {"id": 1}, row | {"id": 2}])

    def test_each_change_is_one_record_and_large_values_stay(self) -> None:
        self.app.sql(f"""create table t (id int primary key, n int, large text);
                         insert into t values (1, 0, {LARGE})""")
        self.start('rows "t" :to "out"')
        until("the row is read", lambda: self.server.consume("out"))
        self.app.sql("""begin; update t set n = 1; update t set n = 1; update t set id = 2;
            savepoint s; delete from t; rollback to s;
            alter table t replica identity full; update t set n = 2;
            truncate t; insert into t values (3); delete from t; commit""")

        def records() -> list[tuple[str, Any]]:
            return [(r["key"], r["value"]) for r in self.server.consume("out", "--json")]

        until("the last change is read", lambda: ("3", None) in records())
        large = {"large": self.app.one(f"select {LARGE}")}
        self.assertEqual(records(), [
            ("1", {"id": 1, "n": 0} | large), ("1", {"id": 1, "n": 1} | large), ("1", None),
            ("2", {"id": 2, "n": 1} | large), ("2", {"id": 2, "n": 2} | large), ("2", None),
            ("3", {"id": 3, "n": None, "large": None}), ("3", None)])

    def test_keys_name_their_rows(self) -> None:
        self.app.sql(f"""create table pairs (a int, b int, n int, primary key (a, b) include (n));
            insert into pairs values (1, 2), (2, 1), (3, 3);
            create table texts (id text primary key, n int);
            insert into texts values (''), ('a'), (left({LARGE}, 2400));
            create table parts (id int primary key, n int) partition by range (id);
            create table low partition of parts for values from (0) to (10);
            create table high (n int, id int primary key);
            alter table parts attach partition high default;
            insert into parts values (1, 5), (20, 6)""")
        self.start("""copy("pairs", "a integer, b integer, primary key (b, a)")
                      copy("texts", "id text primary key") copy "parts" """)
        self.expect_copies("pairs", "texts", "parts")
        self.app.sql("""delete from pairs where a = 1; update pairs set b = 4 where a = 3;
            update texts set n = 1; delete from texts where id = '';
            update parts set id = id + 10""")
        self.expect_copies("pairs", "texts", "parts")
        self.assertNotIn("is read again", self.server.trace())

    def test_migrations_reach_existing_rows(self) -> None:
        migrations = {
            "added": "alter table added add more int default 7",
            "dropped": "alter table dropped drop n",
            "computed": "alter table computed alter n type int using n * 100",
            "renamed": "alter table renamed rename large to big; update renamed set n = 0",
            "rekeyed": "alter table rekeyed rename id to k; delete from rekeyed where k = 1",
            "swapped": """drop table swapped; create table swapped (id int primary key);
                          insert into swapped values (2), (3)""",
        }
        for name in migrations:
            self.app.sql(f"""create table {name} (id int primary key, n int, large text);
                             insert into {name} values (1, 1, {LARGE}), (2, 2, '')""")
        self.app.sql("""create type mood as enum ('calm');
            create table moods (id int primary key, m mood[]);
            insert into moods values (1, '{calm}');
            create table parts (id int primary key) partition by list (id);
            create table one partition of parts for values in (1);
            create table rest partition of parts default; insert into parts values (1), (2);
            create table pairs (a int, b int, primary key (a, b));
            insert into pairs values (1, 2)""")
        migrations |= {"moods": "alter type mood rename value 'calm' to 'still'",
                       "parts": "truncate one"}
        self.start("".join(f'copy "{name}"' for name in migrations)
                   + 'copy("pairs", "a text, b integer, primary key (a, b)")')
        migrations["pairs"] = "alter table pairs alter a type text"
        self.expect_copies(*migrations)
        self.app.sql(";".join(migrations.values()))
        self.expect_copies(*migrations)

    def test_changes_of_nested_types_reach_existing_rows(self) -> None:
        self.app.sql("""create type mood as enum ('calm'); create type pair as (m mood, n int);
            create domain checked as pair; create type box3 as (p checked[]);
            create type span as range (subtype = mood);
            create table t (id int primary key, v box3);
            create table u (id int primary key, v span);
            insert into t values (1, row(array[row('calm', 1)::pair::checked]));
            insert into u values (1, '[calm,]')""")
        self.start('copy "t" copy "u"')
        for change in ("select", "alter type pair add attribute more int",
                       "alter type pair drop attribute n",
                       "alter type mood rename value 'calm' to 'still'"):
            self.app.sql(change)
            for name in "tu":
                want = {"id": 1, "v": self.app.one(f"select v from {name}")}
                self.expect(f"select row from {name}", [want])

    def test_a_table_that_cannot_be_captured_can_still_be_updated(self) -> None:
        self.app.sql("""create table t (id int not null) partition by list (id);
                        create table part partition of t default; insert into t values (1)""")
        for statement, reason in [
            ("select", "has no primary key"),
            ("alter table t add primary key (id) deferrable", "is DEFERRABLE"),
            ("""alter table t drop constraint t_pkey, add primary key (id);
                alter table part replica identity nothing""", "part REPLICA IDENTITY DEFAULT"),
            ("alter table part replica identity default, set unlogged", "part SET LOGGED"),
        ]:
            self.server.kill()
            self.app.sql(statement)
            self.start('copy "t"')
            self.expect_reason(reason)
            self.app.sql("update t set id = id + 1")
        self.app.sql("alter table part set logged")
        self.expect_copies("t")
        self.app.sql("alter table part replica identity nothing")
        self.expect_reason("part REPLICA IDENTITY DEFAULT")
        self.app.sql("update t set id = id + 1")
        self.app.sql("alter table part replica identity default")
        self.expect_copies("t")

    def test_a_generated_column_in_the_replica_identity_leaves_the_table_writable(self) -> None:
        if int(self.app.one("show server_version_num")) < 180000:
            self.skipTest("such a table's updates are refused from PostgreSQL 18 on")
        self.app.sql("""create table t (id int, n int, twice int generated always as (n * 2) stored,
                                        primary key (id) include (twice)) partition by list (id);
            create table part partition of t default; insert into t values (1, 1)""")
        self.app.sql("alter table part replica identity full")
        self.start('rows "t" :into(table "t" "id integer primary key, n integer")')
        # Run twice: before and after the table is added to the PostgreSQL publication.
        for n in (2, 3):
            self.expect_reason("alter table part replica identity default")
            self.app.sql(f"update t set n = {n}")
            self.app.sql("alter table part replica identity default")
            self.expect("select n as row from t", [n])
            self.app.sql("alter table part replica identity full")

    def test_names_with_capitals(self) -> None:
        self.app.sql("""create schema "Shop"; create table plain (id int primary key);
            create table "Shop"."User" ("Id" int primary key, "Name" text, "Age" int, "Town" text);
            insert into "Shop"."User" values (1, 'Ada', 36); insert into plain values (2)""")
        self.start("""local users = rows "Shop.User"
            users :into(table "users" "id integer primary key, name text, Town text")
            users :where "age > 18" :to "out"
            rows "PUBLIC.Plain" :into(table "plain" "id integer primary key")""")
        self.expect("select id as row from users union select id from plain", [1, 2])
        self.assertEqual(re.findall(r"(\w+): the column is spelled (\w+)", self.server.trace()),
                         [("name", "Name"), ("age", "Age")])
        self.assertNotIn("spelled Town", self.server.trace())

    def test_a_lost_slot_a_new_table_and_a_new_version_lose_no_change(self) -> None:
        self.app.sql("""create table t (id int primary key, n int);
                        create table u (like t including all);
                        insert into t values (1, 1), (2, 2), (3, 3); insert into u values (9)""")
        self.start('copy "t"')
        self.expect_copies("t")
        self.server.terminate()
        until("the slot is dropped", lambda: self.app.sql(f"""
            select pg_drop_replication_slot(slot_name) from pg_replication_slots
            where slot_name = '{self.slot}' and not active"""))
        self.app.sql("delete from t where id = 1; update t set n = 0 where id = 2")
        self.server.start()
        self.expect_copies("t")
        self.server.terminate()
        self.app.sql("insert into t values (4)")
        self.start('copy "t" copy "u"', version=2)
        self.expect_copies("t", "u")

    def test_a_row_finds_its_parent_if_that_table_is_named_first(self) -> None:
        self.app.sql("""create table parents (id int primary key);
            create table children (id int primary key references parents);
            insert into parents values (0); insert into children values (0)""")
        self.start("""rows "parents" :into(table "parents" "id integer primary key")
            rows "children" :into(table "children" "id integer primary key references parents")""")
        self.expect("select count(*) as row from children", [1])
        for i in range(1, 500):
            self.app.sql(f"insert into parents values ({i}); insert into children values ({i})")
        self.expect("select count(*) as row from children", [500])

    def test_a_job_on_an_external_cluster_publishes_the_rows(self) -> None:
        self.app.sql("create table t (id int primary key); insert into t values (1)")
        with Server("--topic", "out=1") as cluster:
            job = cluster.file("copy.lua", JOB % (1, self.slot) + 'rows "t" :to "out"')
            with Server(job, "--kafka", cluster.address, env=self.server.env) as server:
                until(server.trace, lambda: cluster.consume("out") == [{"id": 1}])

    def test_children_by_inheritance_are_reported(self):
        self.app.sql("create table t (id int primary key); create table child () inherits (t)")
        self.start('copy "t"')
        until(self.server.trace, lambda: "such as child, are not read" in self.server.trace())

    def test_mistakes_are_refused_when_the_job_is_loaded(self) -> None:
        for body, reason in [
            ('from.table "t"', "from.table expects {postgres"),
            ('from.table { table = "t" }', "postgres is missing"),
            ('from.table { postgres = "env:APP" }', "table is missing"),
            ('from.table { postgres = "password=x", table = "t" }', "has a password"),
            *((f'from.table {{ postgres = "env:APP", table = "t", {option} }}', reason)
              for option, reason in [('columns = "id"', "takes a list of names"),
                                     ("columns = {}", "takes a list of names"),
                                     ('columns = { id = "key" }', "takes a list of names"),
                                     ('columns = { "id", "id" }', 'has "id" twice'),
                                     ('from = "now"', '"earliest" or "latest", not "now"'),
                                     ("children = true", "children must be a string")]),
            ('rows "out"', "Give it a `name`"),
            ('rows "order lines"', "Give it a `name`"),
        ]:
            job = self.server.file("copy.lua", JOB % (1, self.slot) + body + ' :to "out"')
            with self.subTest(body):
                self.assertIn(reason, str(leat("check", job, code=1)))


if __name__ == "__main__":
    main()
