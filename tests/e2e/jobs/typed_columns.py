#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the types that a job database declares, and that they change no value and no result.

The rule is typed-columns. The oracle is the same job in edition 4, whose columns are ANY.
"""

import contextlib
import json
import sqlite3
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main

SCHEMA = """schema = schema "sale" { id = "integer", shop = "text", till = "integer", paid = "bool",
                                     at = "time", price = "number", note = "any?" }"""
SHOP = """
local sales = from "sales" { SCHEMA }
sales :by("shop", "till")
      :aggregate { n = count(), top = max "id", paid = last "paid", at = max "at",
                   low = min "price", note = last "note" } :into "tills"
sales :into(table "sales" [[ id integer primary key, shop text, price real, note any ]]
                          { history = "1d" })
view "shops" [[ select shop, count(*) as n, sum(price) as total from sales group by shop ]]
             { materialized = true, key = "shop" }
"""
SALES = [{"id": i, "shop": shop, "till": till, "paid": i % 2 == 0, "at": 1767225600000 + i,
          "price": price, "note": note}
         for i, (shop, till, price, note) in enumerate([
             ("007", 1, 2, "1"), ("7", 7, 2.5, 1), ("1", 7, 3.0, "007"), ("1.0", 2, 1e3, 7),
             ("x", 3, -1, "7"), ("7", 1, 4, 1.0), ("2.5", 4, 0, "2.0")], 1)]
# Each has other rows if SQLite applies the affinity of a typed column.
MIXED = ["select t.shop, s.id from tills t join sales s on t.till = s.note",
         "select t.shop, s.id from tills t join sales s on s.note >= t.top",
         "select t.shop, s.id from tills t join sales s on t.shop = json_extract(s.id, '$')",
         "select t.shop, s.id from tills t join sales s on t.till = s.shop",
         "select shop from tills where till in (select note from sales where id = 3)",
         "select id from sales where note in (select till from tills)",
         "select t.till, s.id from (select till from tills) t, sales s where t.till = s.note",
         "select v.shop, s.id from shops v join sales s on v.total = s.note",
         "select shop from tills where till in (select shop from sales)",
         "select id from sales where shop in (select till from tills)",
         "select t.shop, s.id from tills t, sales s where t.till between s.note and s.shop",
         "select t.shop, s.id from tills t, sales s where (t.till, 1) = (s.note, 1)",
         "select id from sales where note = (select till from tills where shop = '1')",
         "select t.shop, u.shop as other from tills t join tills u on t.till = u.shop",
         "select x from (select till as x from tills union select note from sales limit 99)",
         "select shop from tills where shop = 7 or till = '2'",
         "select s.id, case t.till when s.note then 1 end as hit from tills t, sales s"]
USING = "select shop, id from tills join (select id, note as till from sales) using (till)"
TILLS = {"shop": "TEXT", "till": "INTEGER", "n": "INTEGER", "top": "INTEGER", "paid": "INTEGER",
         "at": "INTEGER", "low": "", "note": "", "_leat_state": "BLOB"}


class Shop(Server):
    def __init__(self, edition, more="", schema=SCHEMA, fail=""):
        super().__init__("--topic=sales=1", "--topic=other=1", "--topic=answers=1",
                         settings="return { sql = true }", env={"LEAT_FAIL": fail} if fail else {})
        self.args.append(self.save(edition, more, schema))

    def save(self, edition, more="", schema=SCHEMA):
        body = SHOP.replace("SCHEMA", schema) + more
        return self.file("shop.lua", f'job "shop" {{ edition = {edition} }}{body}')

    def deploy(self, *job, options=()):
        """Applies an edit, which must need no answer, and returns the version that then serves."""
        self.save(*job)
        leat("reload", "shop", *options, "--data", self.data)
        return self.settled("shop")["version"]

    def sell(self, sales=SALES):
        self.produce("sales", *sales)
        last = sales[-1]["id"]
        self.wait_job("shop", lambda _: self.sql("select 1 from sales where id = ?", last))

    def sql(self, text, *params):
        path = Path(self.data, "jobs/shop", f"{self.job('shop')['version']}.db")
        with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
            return db.execute(text, params).fetchall()

    def types(self, table):
        return dict(self.sql("select name, type from pragma_table_info(?)", table))

    def cells(self):
        """Returns the rows of the job's tables, in a form that tells 1 from 1.0 and '1'."""
        return {table: sorted(map(repr, self.sql(f"select {columns} from {table}")))
                for table, columns in (("tills", "shop, till, n, top, paid, at, low, note"),
                                       ("sales", "*"), ("shops", "*"),
                                       ("sales__history", "id, shop, price, note"))}

    def ask(self, query, local=False):
        if local:
            rows = json.loads(self.leat("query", "shop", query, "--json").out)
        else:
            rows = self.request("POST", "/v1/jobs/shop/sql", {"sql": query}).json
        assert isinstance(rows, list), rows
        return sorted(map(repr, rows))


class Case(unittest.TestCase):
    def shop(self, *args, sales=SALES, **options):
        s = self.enterContext(Shop(*args, **options))
        s.sell(sales)
        return s


class NewFiles(Case):
    def test_columns_have_their_types_and_keep_their_values(self):
        old, new = self.shop(4), self.shop(5)
        self.assertEqual(new.types("tills"), TILLS)
        self.assertEqual(new.types("shops"),
                         {"shop": "TEXT", "n": "INTEGER", "total": "REAL", "_leat_key_shop": "",
                          "_leat_rows": "INTEGER", "_leat_sum1": "BLOB"})
        self.assertEqual((old.types("tills")["shop"], old.types("shops")["total"]), ("ANY", "ANY"))
        self.assertEqual(new.sql("select t.name from sqlite_schema t, pragma_table_info(t.name) c"
                                 " where c.type = 'ANY'"), [])
        for s in old, new:  # updates, whose old rows the history and the view get from SQLite
            s.sell([{**SALES[5], "price": 9, "note": 2.0}, {**SALES[0], "id": 8}])
        self.assertEqual(new.cells(), old.cells())
        for query in MIXED:
            with self.subTest(query):
                self.assertEqual(new.ask(query), old.ask(query))
                self.assertEqual(new.ask(query, local=True), old.ask(query, local=True))

    def test_a_declared_table_still_refuses_a_value_of_another_type(self):
        # The second sum of `lows` overflows to the float that is equal to the least integer.
        more = """local sums = table "sums" [[ shop any primary key, n integer ]]
            local lows = table "lows" [[ shop any primary key, n integer ]]
            from "other" :map(function(v, ctx)
              if v.n > 0 then ctx.db.sums:add(1, v) else ctx.db.lows:add(1, v) end
            end)"""
        big = 1 << 62
        for edition in 4, 5:
            s = self.shop(edition, more)
            s.produce("other", *({"n": n} for n in (big, -big, big, -big - 1)))
            s.settled("shop")
            self.assertEqual(s.sql("select n from sums union all select n from lows union all"
                                   " select count(*) from _leat_parked"), [(big,), (-big,), (2,)])

    def test_a_foreign_key_converts_nothing(self):
        more = """sales :by "till" :aggregate { n = count() } :into "counts"
            from "other" :into(table "visits" [[ id integer primary key,
                                                 till any references counts (till) ]])"""
        for edition in 4, 5:
            s = self.shop(edition, more)
            s.produce("other", {"id": 1, "till": "7"}, {"id": 2, "till": 7})
            s.settled("shop")
            self.assertEqual(s.sql("select * from visits"), [(2, 7)])

    def test_a_time_in_a_key_may_be_no_integer(self):
        s = self.shop(5, 'sales :by "at" :aggregate { n = count() } :into "times"',
                      sales=[{**SALES[0], "at": "2026-01-01T00:00:00.0005Z"}])
        self.assertEqual((s.types("times")["at"], s.sql("select at from times")),
                         ("", [(1767225600000.5,)]))

    def results_of_readers(self, edition, fail=""):
        more = f"""query "both" {{ sql = [[ {USING} ]] }}
            view "pairs" [[ {MIXED[0]} ]]
            view "kept" [[ {MIXED[0]} ]] {{ materialized = true }}"""
        s = self.shop(edition, more, fail=fail)
        return s.get("/q/shop/both").json, s.sql("select * from pairs"), s.ask("select * from kept")

    def test_the_sql_of_a_job_compares_as_before(self):
        self.assertEqual(self.results_of_readers(5), self.results_of_readers(4))

    @needs_test_build
    def test_control_an_affinity_changes_its_results(self):
        self.assertNotEqual(self.results_of_readers(5, "affinity_ignores_readers"),
                            self.results_of_readers(4))

    def test_a_table_that_a_function_reads_gets_no_types(self):
        more = """sales :by "shop" :aggregate { top = max "id" } :into "tops"
            from "other" :map(function(v, ctx) return ctx.db.tops:get(v.shop) end) :to "answers" """
        s = self.enterContext(Shop(5, more))
        self.assertEqual(s.types("tops"), {"shop": "", "top": "", "_leat_state": "BLOB"})


class Edits(Case):
    def test_a_job_moves_between_the_editions_in_place(self):
        s = self.shop(4)
        cells, types = s.cells(), s.types("tills")
        self.assertEqual((s.deploy(5), s.cells(), s.types("tills")), (1, cells, types))

        # The next version copies the tables into the new layout, and compares them with the old.
        more = 'sales :by "shop" :aggregate { n = count() } :into "counts"'
        self.assertEqual((s.deploy(5, more), s.cells(), s.types("tills")), (2, cells, TILLS))
        leat("backup", f"{s.folder}/backup", "--data", s.data)
        s.terminate()
        s.data += "-restored"
        leat("restore", f"{s.folder}/backup", "--data", s.data)
        leat("verify", s.data)
        s.start().settled("shop")
        self.assertEqual((s.cells(), s.types("tills")), (cells, TILLS))

    def test_an_earlier_edition_gets_strict_tables_again(self):
        s = self.shop(5)
        cells = s.cells()
        self.assertEqual((s.deploy(4), s.cells()), (1, cells))
        self.assertEqual(s.sql("select name from pragma_table_list where not strict"
                               " and name not glob '_leat_*' and name not glob 'sqlite_*'"), [])

    def test_a_new_query_takes_the_types_that_would_change_its_result(self):
        s = self.shop(5)
        cells = s.cells()
        self.assertEqual(s.deploy(5, f'query "both" {{ sql = [[ {USING} ]] }}'), 1)
        self.assertEqual((s.cells(), s.types("tills")["till"]), (cells, ""))
        self.assertCountEqual(s.get("/q/shop/both").json,
                              [{"shop": shop, "id": id} for shop, id in
                               (("007", 2), ("7", 2), ("007", 6), ("7", 6), ("7", 4), ("1", 4))])

    def test_a_function_that_begins_to_read_a_table_takes_its_types(self):
        more = """sales :by "till" :aggregate { n = count() } :into "counts"
            from "other" :map(function(v, ctx) return { id = v.id, n = READ } end)
                         :into(table "found" [[ id integer primary key, n integer ]])"""
        s = self.shop(5, more.replace("READ", "0"))
        self.assertEqual(s.types("counts")["till"], "INTEGER")
        read = "(ctx.db.counts:get(v.till) or {}).n"
        self.assertEqual(s.deploy(5, more.replace("READ", read), options=["--from-now"]), 1)
        s.produce("other", {"id": 1, "till": "7"}, {"id": 2, "till": 7})
        s.settled("shop")
        self.assertEqual(s.sql("select * from found"), [(1, None), (2, 2)])

    def test_a_column_loses_the_type_that_the_plan_no_longer_knows(self):
        s = self.shop(5)
        self.assertEqual(s.deploy(5, "", SCHEMA.replace('till = "integer"', 'till = "any"'),
                                  options=["--from-now"]), 1)
        s.sell([{**SALES[1], "id": 8, "till": "7"}])
        self.assertEqual(s.sql("select till from tills where shop = '7'"), [(1,), (7,), ("7",)])

    def test_old_rows_of_another_type_are_copied_as_they_are(self):
        s = self.shop(5, "", SCHEMA.replace('till = "integer"', 'till = "any"'),
                      sales=[*SALES, {**SALES[1], "id": 8, "till": "7"}])
        cells = s.cells()
        self.assertEqual(s.deploy(5, options=["--from-now"]), 1)
        more = 'from "other" :by "shop" :aggregate { n = count() } :into "counts"'
        self.assertEqual((s.deploy(5, more), s.cells()), (2, cells))

    def test_a_new_column_of_any_type_converts_nothing(self):
        s = self.shop(5)
        job = Path(s.save(5))
        job.write_text(job.read_text().replace("note any ]]", "note any, code any ]]"))
        leat("reload", "shop", "--from-now", "--data", s.data)
        s.sell([{**SALES[0], "id": 8, "code": "007"}])
        for table in "sales", "sales__history":
            self.assertEqual(s.sql(f"select code from {table} where id = 8"), [("007",)])


if __name__ == "__main__":
    main()
