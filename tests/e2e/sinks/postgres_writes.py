#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The PostgreSQL sink on a real server: types, mirrors, rejected rows and schemas."""
import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_sink_fixture import SinkCase, SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.server import leat, main

TYPES = """id integer, s text, r real, d decimal(10,2), w decimal(38,4), b bool, t time,
           u time(6), j json, a any, x blob"""
SHOP = f"""job "shop" {{ version = 1 }}
local typed = table "typed" [[ {TYPES}, primary key (id) ]]
from "typed" :into(typed)
typed:postgres("bi", {{ table = "shop.typed" }})
from "typed.log" :postgres("bi", {{ table = "shop.typed_log", columns = [[ {TYPES} ]] }})

local items = table "items" [[ id text primary key, kind text, n integer ]]
from "items" :match "op" {{
  put = items:put {{ id = "id", kind = "kind", n = "n" }},
  delete = items:delete "id",
  sql = function(v, ctx) ctx.db:sql(v.sql) end,
}}
items:postgres "bi"
view "kinds" [[ select kind, count(*) as n from items group by kind ]]
  :postgres("bi", {{ key = "kind", every = "50ms" }})
from "notes" :postgres("bi", {{ table = "notes", columns = "n integer, note text" }})

local changes = from "docs" {{ format = "debezium", types = {{ j = "Json" }} }}
local docs = table "docs" [[ id integer primary key, j json ]]
changes:into(docs)
docs:postgres "bi"
changes:postgres("bi", {{ table = "docs_log", columns = "id integer, j json" }})
"""
WAITS = """job "waits" { version = 1 }
local stock = table "stock" [[ id integer primary key, price decimal(10,4), place text ]]
from "stock" :into(stock)
stock:postgres("bi", { create = false })
"""
NAMES = """job "names" { version = 1 }
local names = table "names" [[ a text, b text, c text, primary key (a, b, c) ]]
from "names" :into(names)
names:postgres "bi"
"""
SCHEMA = """
create extension citext;
create collation folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
create table names (a citext, b text collate folded, c char(3), primary key (a, b, c));
create unique index loose on names (a, b, c collate folded);
create type kind as enum ('tool', 'toy');
create domain amount as integer check (value >= 0);
create table items (id uuid primary key, kind kind, n amount, extra text default 'mine');
create table known (note text primary key);
insert into known values ('a'), ('b');
create table notes (position serial, n integer check (n > 0),
                    note text references known deferrable initially deferred)"""
AWKWARD = "tab\t line\n return\r slash\\N 'quote' \"é\" \\."
RECORD = ('{"id": %d, "s": ' + json.dumps(AWKWARD) + ', "r": 0.1, "d": 12.30, "b": false,'
          ' "w": 1234567890123456789012345678901234.5678, "t": "2026-03-01T10:00:00.123+01:00",'
          ' "u": "2026-03-01T10:00:00.123456Z", "j": {"n": 14.7600, "s": "a\\tb"},'
          ' "a": "say \\"x\\"", "x": "a\\u0000\\\\"}')
STORED = (AWKWARD, "0.1", "12.30", "1234567890123456789012345678901234.5678", "f",
          "2026-03-01 09:00:00.123+00", "2026-03-01 10:00:00.123456+00",
          '{"n": 14.7600, "s": "a\\tb"}', '"say \\"x\\""', "\\x61005c")


def uuid(n):
    return f"00000000-0000-0000-0000-{n:012d}"


def put(n, kind="tool", amount=1):
    return {"op": "put", "id": uuid(n), "kind": kind, "n": amount}


class Writes(SinkCase):
    @classmethod
    def setUpClass(cls):
        cls.pg = cls.enterClassContext(Postgres(timezone="UTC", synchronous_commit="off"))
        cls.db = cls.pg.admin
        cls.db.sql(SCHEMA)
        cls.server = cls.enterClassContext(
            SinkServer(cls.db.url, SHOP, WAITS, NAMES, settings="landlock = true,"))

    def empty_items(self):
        self.server.send("items", {"op": "sql", "sql": "delete from items"})
        self.expect("select count(*) from items", 0)
        self.server.letters("shop", 0)

    def test_values_are_the_same_by_statement_and_by_copy(self):
        for topic, table in ("typed", "typed"), ("typed.log", "typed_log"):
            self.server.send(topic, (RECORD % 0).encode(), {"id": -1})
            self.expect(f"select count(*) from shop.{table}", 2)
            self.server.send(topic, *((RECORD % i).encode() for i in range(1, 151)))
            self.expect(f"select count(*), s, r, d, w, b, t, u, j, a, x from shop.{table}"
                        " group by 2, 3, 4, 5, 6, 7, 8, 9, 10, 11 order by 1",
                        (1, *[None] * 10), (151, *STORED))
            self.expect("select format_type(atttypid, atttypmod) from pg_attribute"
                        f" where attrelid = 'shop.{table}'::regclass and attnum > 0"
                        " order by attnum",
                        "bigint", "text", "double precision", "numeric(10,2)", "numeric(38,4)",
                        "boolean", *["timestamp with time zone"] * 2, "jsonb", "jsonb", "bytea")

    def test_a_captured_json_null_is_not_sql_null(self):
        for n, j in enumerate(("null", None)):
            self.server.send("docs", {"op": "c", "after": {"id": n, "j": j}}, key=str(n))
        for table in "docs", "docs_log":
            self.expect(f"select id, j from {table} order by id", (0, "null"), (1, None))

    def test_a_mirror_keeps_the_types_and_further_columns_of_its_table(self):
        self.server.send("items", *map(put, range(250)))
        self.expect("select kind, n from kinds", ("tool", 250))
        self.db.sql("update items set extra = 'edited'")
        self.server.send("items", *({"op": "delete", "id": uuid(i)} for i in range(2, 250)),
                         put(1, "toy", 7))
        self.expect("select * from items order by id", (uuid(0), "tool", 1, "edited"),
                    (uuid(1), "toy", 7, "edited"))
        self.expect("select kind, n from kinds order by 1", ("tool", 1), ("toy", 1))
        self.empty_items()

    def test_a_resync_writes_only_the_differences(self):
        self.server.send("items", put(1), put(2), put(3), put(4, "neither"))
        self.expect("select count(*) from items", 3)
        [(letter, _)] = self.server.letters("shop", 1)
        untouched = self.db.one(f"select xmin from items where id = '{uuid(1)}'")
        for bad_row_is_left in True, False:
            self.db.sql(f"update items set n = 9 where id = '{uuid(2)}';"
                        f"update items set id = '{uuid(5)}' where id = '{uuid(3)}'")
            self.server.accept("shop")
            self.expect("select id, n from items order by id", *((uuid(i), 1) for i in (1, 2, 3)))
            self.expect(f"select xmin from items where id = '{uuid(1)}'", untouched)
            if bad_row_is_left:
                self.assertEqual(self.server.letters("shop", 1)[0][0], letter)
                self.server.send("items", {"op": "delete", "id": uuid(4)})
                self.server.letters("shop", 0)
        self.empty_items()

    def test_a_rejected_row_of_a_mirror_waits_for_a_change_or_a_retry(self):
        self.server.send("items", put(1, amount=-1), put(2), put(3, "game"),
                         {"op": "put", "id": "no uuid", "kind": "toy"})
        self.expect("select id from items", uuid(2))
        letters = self.server.letters("shop", 3)
        [game] = [i for i, message in letters if "22P02" in message and "game" in message]
        refused = self.server.run("dlq", "edit", "shop", str(game), stdin="{}", code=None)
        self.assertIn("mirror", refused.err)
        self.server.send("items", put(1, amount=5), {"op": "delete", "id": "no uuid"})
        self.server.letters("shop", 1)
        retried = self.server.run("dlq", "retry", "shop", str(game), code=None)
        self.assertIn("failed again", retried.out)
        self.db.sql("alter type kind add value 'game'")
        self.server.run("dlq", "retry", "shop", str(game))
        self.expect("select n from items order by id", 5, 1, 1)
        self.empty_items()

    def test_a_rejected_append_blocks_its_key_until_it_is_edited(self):
        self.server.send("notes", {"n": 1}, {"n": -2}, {"n": 3}, key="ann")
        self.server.send("notes", {"n": 4, "note": "a\0b"}, key="bob")
        self.server.send("notes", {"n": 5, "note": "unknown"}, {"n": 6, "note": "a"})
        self.expect("select n from notes order by position", 1, 6)
        letters = self.server.letters("shop", 3)
        negative, nul, deferred = (next(str(i) for i, message in letters if text in message)
                                   for text in ("23514", "NUL", "23503"))
        self.server.run("dlq", "skip", "shop", nul, deferred, "--reason", "a test")
        self.server.run("dlq", "edit", "shop", negative, "--retry", stdin='{"n": 2}')
        self.expect("select n from notes order by position", 1, 6, 2, 3)
        self.server.letters("shop", 0)
        self.server.drained("shop")
        self.assertEqual(self.server.rows("shop", "select queued, bytes from _leat_sinks"),
                         [(0, 0)])

    def test_a_mirror_refuses_key_columns_that_merge_keys(self):
        keys = ["Abc", "aBc", "abC", "abc", ("a", "b", "c ")]
        self.server.send("names", *(dict(zip("abc", key)) for key in keys))
        for problem in ("a of type citext", "b of type text with a nondeterministic",
                        "c of type character(3)", "index with a nondeterministic"):
            self.db.sql(self.server.advised_sql("names", problem))
        self.expect("select count(*) from names", len(keys))

    def test_another_spelling_of_a_uuid_is_parked_and_leaves_the_row_alone(self):
        lower = uuid(1).replace("0", "a")
        self.server.send("items", put(1) | {"id": lower}, put(1, "toy") | {"id": lower.upper()})
        self.assertIn("in lowercase", self.server.letters("shop", 1)[0][1])
        self.server.send("items", {"op": "delete", "id": lower.upper()})
        self.server.letters("shop", 0)
        self.server.drained("shop")
        self.expect("select id, kind from items", (lower, "tool"))
        self.empty_items()

    def test_a_sink_that_waits_names_the_statement_to_run(self):
        self.server.send("stock", {"id": 1, "price": 1.2345, "place": "hall"})
        self.server.waits("waits", 'create table "stock" ("id" bigint')
        self.db.sql("create table stock (id int, price numeric(10,2), owner text not null);"
                    "insert into stock values (7, 7, 'someone')")
        for problem in "of type numeric(10,2)", "no column place", "requires", "unique index":
            self.db.sql(self.server.advised_sql("waits", problem))
        self.server.waits("waits", "leat outbox accept waits bi")
        self.assertIn("leat outbox accept waits bi", self.server.leat("status", code=None).out)
        self.expect("select id from stock", 7)
        self.server.accept("waits")
        self.expect("select * from stock", (1, "1.2345", None, "hall"))
        self.server.letters("waits", 0)


class Loading(unittest.TestCase):
    def test_mistakes_fail_the_load(self):
        head = ('job "j"\nlocal t = table "t" [[ id integer primary key ]]\nlocal s = from "in"\n'
                's:into(t) local v = view "v" [[ select id from t ]]\n')
        mistakes = {
            's:postgres "bi"': "needs table and columns",
            's:postgres("bi", { table = "x", columns = "id" })': "has no type",
            's:postgres("bi", { table = "x", columns = "id uuid" })': 'unknown type "uuid"',
            's:select { "orderId" } :postgres("bi", { table = "x", columns = "orderid text" })':
                "would always be NULL, since the record has no such field (did you mean 'orderId'",
            't:postgres("bi", { table = "x; drop table y" })': "is not a table's name",
            't:postgres("bi", { table = "%s" })' % ("x" * 64): "63 bytes",
            't:postgres("bi", { every = "1s" })': "takes no option every",
            't:postgres "postgres://host/db"': "the name of a sink",
            'v:postgres "bi"': 'key = "id"',
            'v:postgres("bi", { key = "di" })': "not one of the view's columns",
            't:postgres "bi" v:postgres("bi", { table = "T", key = "id" })': "is the mirror of t",
        }
        with tempfile.TemporaryDirectory() as folder:
            for line, message in mistakes.items():
                Path(folder, "j.lua").write_text(head + line)
                error = leat("check", "j.lua", cwd=folder, code=1).err
                self.assertIn(message, error)
                self.assertIn("j.lua:5", error)
            Path(folder, "j.lua").write_text(head + 't:postgres "bi"')
            self.assertIn("table t is mirrored", leat("explain", "j.lua", cwd=folder).out)
            self.assertIn("shards cannot mirror",
                          leat("check", "j.lua", "--shards", "2", cwd=folder, code=1).err)


if __name__ == "__main__":
    main()
