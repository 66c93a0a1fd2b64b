#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""SQL that SQLite accepts only without its conversions is rejected."""

import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

JOB = """job "j"
from "in" :into(table "t" "id integer primary key, w decimal(30,2), d decimal(10,2)")
view "cheap" "select id, d from t where d < 100"
view "doubled" "select id, w + w as x from t"
view "sums" "select id, sum(d) as total from t group by id" { materialized = true, key = "id" }
"""
TEST = ' test("runs", function(t) t:send("in", { id = 1 }) t:query("q", {}, {}) end)'
REJECTED = r"SQLite rejects the SQL after .* \(.+\): simplify it"
# The rewrite inlines the view, and no version of SQLite accepts that clause after a subquery.
NOT_INDEXED = "select id, x from doubled not indexed"


def total(terms):
    return " + ".join(["w"] * terms)


class Limits(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = Server(command="run")
        cls.server.args = [cls.server.file("j.lua", JOB), "--topic", "in=1"]
        cls.enterClassContext(cls.server)
        leat("produce", "in", "--data", cls.server.data, stdin='{"id": 1, "w": 1.5, "d": 12.5}')
        cls.server.settled("j")

    def query(self, sql, code=0):
        return leat("query", "j", sql, "--json", "--data", self.server.data, code=code)

    def rows(self, sql):
        return json.loads(self.query(sql).out)

    def load(self, command, text):
        return leat(command, self.server.file("other.lua", JOB + text), code=None)

    def test_a_long_sum_is_right_or_rejected(self):
        for n in 30, 32, 100, 300, 990:
            result = self.query(f"select {total(n)} as x, d > 100 as big from t", None)
            if result.code == 0:
                self.assertEqual(json.loads(result.out), [{"x": f"{1.5 * n:.2f}", "big": 0}])
            else:
                self.assertRegex(result.err, REJECTED)

    def test_grouping_helps(self):
        sql = f"select ({total(20)}) + ({total(20)}) + ({total(20)}) as x from t"
        self.assertEqual(self.rows(sql), [{"x": "90.00"}])

    def test_sql_that_needs_no_conversion_runs_as_written(self):
        sql = "select sum(main.cheap.d) as x from cheap"
        self.assertEqual(self.rows(sql), [{"x": "12.50"}])
        sql = "select sums.*, -main.cheap.d as x from sums, cheap"
        self.assertEqual(self.rows(sql), [{"id": 1, "total": "12.50", "x": "-12.50"}])
        self.assertEqual(self.load("check", f'query "q" {{ sql = "{sql}" }}').code, 0)

    def test_a_view_that_is_absent_from_the_file_can_be_qualified(self):
        sql = "select id, main.doubled.x from doubled"
        self.assertEqual(self.rows(sql), [{"id": 1, "x": "3.00"}])

    def test_a_view_that_needs_conversions_is_rejected(self):
        self.assertRegex(self.query(NOT_INDEXED, None).err, REJECTED)
        warned = self.load("check", f'view "v" "{NOT_INDEXED}"')
        self.assertRegex(warned.out + warned.err, "view v will be rejected: " + REJECTED)

    def test_loading_names_the_declaration(self):
        long = f"select id, {total(50)} as x from t"
        cases = [
            ('query "?q"?', f'query "q" {{ sql = "{NOT_INDEXED}" }}'),
            ("view v", f'view "v" "{NOT_INDEXED}" :postgres("bi", {{ key = "id" }})'),
        ]
        if self.query(long, None).code != 0:  # newer versions of SQLite grow the parser's stack
            cases += [("view m", f'view "m" "{long}" {{ materialized = true, key = "id" }}')]
        for name, text in cases:
            for command in "check", "test":
                result = self.load(command, text + TEST)
                self.assertNotEqual(result.code, 0)
                wanted = f"other.lua:6: .*{name}: .*{REJECTED}"
                self.assertRegex(result.out + result.err, wanted)


if __name__ == "__main__":
    main()
