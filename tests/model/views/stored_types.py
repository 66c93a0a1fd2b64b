#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The stored results of a select keep their types, and SQL gets the same advice everywhere."""

import itertools
import json
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

JOB = """
job "j" {}
local input = from "in"
input :into(table "t" [[ id integer primary key, at time, x real, price decimal(8,2) ]])
input :by "id" :aggregate { total = sum "dec(price)" } :into "sums"
local function stored(name, sql) view(name, sql, { materialized = true, key = "id" }) end
stored("hours", "select id, strftime('%H', at) as hour, date(at) as day from t")
stored("early", "select id from hours where hour < 9")
stored("goals", "select id, total * 2 as goal from sums")
stored("lists", "select id, json_group_array(x) as xs from t group by id")
stored("labels", "select id, printf('%.1f', price) as label from t")
"""
RECORDS = [
    {"id": 5, "at": "2026-01-01T05:00:00Z", "x": 0.1 + 0.2, "price": "9.50"},
    {"id": 6, "at": "2026-01-01T20:00:00Z", "x": 1e-5, "price": "0.20"},
]


class Types(unittest.TestCase):
    server: Server

    @classmethod
    def setUpClass(cls):
        cls.server = Server("--topic", "in=1")
        cls.addClassCleanup(cls.server.close)
        cls.server.args.insert(0, cls.server.file("job.lua", JOB))
        cls.server.start()
        position = cls.server.produce("in", *RECORDS)
        cls.server.leat("query", "j", "select 1", "--min-position", position, "--wait", "60s")

    def cells(self, sql, *args, **more):
        rows = json.loads(self.server.leat("query", "j", sql, "--json", *args, **more).out)
        return [cell for row in rows for cell in row.values()]

    def check(self, text, code=0):
        done = leat("check", self.server.file("other.lua", JOB + text), code=code)
        return " ".join((done.out + done.err).split())

    def test_hours_compare_as_numbers(self):
        self.assertEqual(self.cells("select id from hours where hour < 9"), [5])
        self.assertEqual(self.cells("select id from early"), [5])
        merge = "select id from rows where hour < 9"
        self.assertEqual(self.cells("select * from hours", "--merge", merge), [5])

    def test_control_hours_compare_as_text(self):
        env = {"LEAT_FAIL": "view_forgets_types"}
        self.assertEqual(self.cells("select id from hours where hour < 9", env=env), [5, 6])

    def test_numbers_keep_their_values(self):
        self.assertEqual(self.cells("select goal + 1 from goals"), [20, 1.4])
        self.assertEqual(self.cells("select xs from lists"), [[x["x"]] for x in RECORDS])
        self.assertEqual(self.cells("select label from labels"), ["9.5", "0.2"])
        self.assertEqual(self.cells("select round(tanh(price), 3) from t"), [1, 0.197])

    def test_what_the_declared_types_allow_still_loads(self):
        wrong = "select id from %s where day - 7 > day"
        self.assertIn("may have wrong rows", self.check(f'stored("v", "{wrong % "hours"}")'))
        for settings in (
            f'sql = "{wrong % "hours"}", json = {{ "id" }}',
            f'sql = "select * from hours", merge = "{wrong % "rows"}"',
        ):
            self.assertIn("will be rejected", self.check(f'query "q" {{ {settings} }}'))
        for source in (
            "hours h join t on t.id = h.hour",
            "hours h left join t on t.id = h.hour",
            "hours h where exists (select 1 from t where t.id = h.hour)",
            "t h where h.id in (select hour from hours)",
        ):
            with self.subTest(source):
                self.check(f'stored("v", "select h.id from {source}")')

    def test_replace_equals_the_builtin_and_is_bounded(self):
        texts = ["null", "''", "'a'", "'aäaaa'", "'aa'", "121", "'1'"]
        calls = [f"replace({', '.join(x)}) || ''" for x in itertools.product(texts, repeat=3)]
        sql = "select " + ", ".join(calls)
        with closing(sqlite3.connect(":memory:")) as plain:
            self.assertEqual(self.cells(sql), list(plain.execute(sql).fetchone()))
        sql = "select replace(:a, 'a', :a)"
        refused = self.server.leat("query", "j", sql, "-p", "a=" + "a" * 2000, code=None)
        self.assertIn("beyond 2 MiB", refused.err)

    def test_printf_equals_the_builtin_and_is_bounded(self):
        formats = ["null", "''", "'%'", "'%5.2f|%-4s|%%'", "'%*d %Q'", "'%,lld %.3c'", "7"]
        lists = ["", ", 4, 1234, 'ä'", ", null", ", 2.5, 'x'"]
        sql = "select " + ", ".join(f"printf({x}{y})" for x in formats for y in lists)
        with closing(sqlite3.connect(":memory:")) as plain:
            self.assertEqual(self.cells(sql), list(plain.execute(sql).fetchone()))
        self.assertEqual(self.cells("select format('%.1f', price) from t"), ["9.5", "0.2"])
        for args in "'%3000000d', 1", "'%%%d%.*c', 1, -3e6, 'x'", "'%2000000d%2000000d'":
            refused = self.server.leat("query", "j", f"select printf({args})", code=None)
            self.assertIn("exceed 2 MiB", refused.err)

    def test_the_dialect_of_postgresql_gets_hints(self):
        for results, hint in (
            ("NOW()", "datetime('now')"),
            ("date_trunc('day', at)", "start of month"),
            ("id ilike 'a'", "write like"),
            ("id::text", "cast(x as type)"),
            ("distinct on (x) id", "row_number()"),
        ):
            for form in 'query "q" { sql = "%s" }', 'view "v" "%s"', 'stored("v", "%s")':
                self.assertIn(hint, self.check(form % f"select {results} from t", 1))

    def test_only_a_filter_gets_advice_on_an_index(self):
        for rest, is_advised in (
            ("order by x", False),
            ("left join hours on hours.id = t.x", False),
            ("where x > 1", True),
        ):
            out = self.check(f'query "q" {{ sql = "select x from t {rest}" }}')
            self.assertEqual("[query-full-scan]" in out, is_advised, rest)

    def test_an_index_is_advised_only_if_it_avoids_the_scan(self):
        for condition, helps in (
            ("x = :n", True),
            ("x = :n or id = 'a'", True),
            ("x = 1 or :n = 1", False),
            ("id = 'a' or :n = 1", False),
            ("x + 1 = :n", False),
            ("x <> :n", False),
        ):
            out = " ".join(self.check(f'''query "q" {{ params = {{ n = "integer" }},
                sql = "select * from t where {condition}" }}''').split())
            self.assertIn("filters by would help" if helps else "would not help", out, condition)

    def test_no_advice_is_given_that_has_been_followed_already(self):
        union = 'query "q" { sql = "select id from t union all select id from t", page = "id" }'
        self.assertIn("allow page-not-unique", " ".join(self.check(union).split()))
        self.assertNotIn("page-not-unique", self.check(union + " -- leat: allow page-not-unique"))
        out = self.check('''stored("v",
            "select id, sum(x) over (partition by date(at) order by id) as s from t")''')
        self.assertIn("Compute it in the query. If those rows stay few", " ".join(out.split()))


if __name__ == "__main__":
    main()
