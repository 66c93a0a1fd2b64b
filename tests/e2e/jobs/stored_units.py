#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the places where SQL meets the stored forms of decimals and times."""
import re
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

# A definition, its mistaken part, and the spelling that the warning gives for that part.
MISTAKES = [
    ("check (price < {})", "90", "(90 * 100)"),
    ("check (price < {})", "9000", "90.00e2"),
    ("check (abs(price) between 0 and {})", "9.99", "9.99e2"),
    ("check ((n, price) < (2, {}))", "4", "(4 * 100)"),
    ("check (price > {})", "-5", "(-(5 * 100))"),
    ("check (price * n <= {})", "100", "(100 * 100)"),
    ("check (at > {})", "'2020-01-01'", "(unixepoch('2020-01-01') * 1000)"),
    ("check (at > {})", "unixepoch('2020-01-01')", "(unixepoch('2020-01-01') * 1000)"),
    ("x bool check (x = {})", "'true'", "true"),
    ("x time(6) check (x >= {})", "at", "(at * 1000)"),
    ("x decimal(9,4) check (x < {})", "price", "(price * 100)"),
    ("x decimal(9,2) default {} check (x = 115 * 100 / 100)", "1.15", "1.15e2"),
    ("x real as ({}) check (x = 3)", "price", "(price / 100.0)"),
    ("x decimal(9,2) as (case when n > 1 then price else {} end)", "5", "(5 * 100)"),
    ("x text as (date({})) check (x is '2026-01-02')", "at", "(at / 1000.0), 'unixepoch'"),
    ("x text as (date({})) check (x is '2026-01-02')", "at / 1000", "(at / 1000.0), 'unixepoch'"),
    ("x time(6) check (date({}, 'unixepoch') > '2')", "x / 1000 + 1", "(x / 1000000.0)"),
    ("x time as ({}) check (x = at)", "at / 1000", "((at / 1000) * 1000)"),
    ("x any default 4 check (price < {})", "x", "(x * 100)"),
    ("x json check (price < {})", "json_extract(x, '$.a')", "(json_extract(x, '$.a') * 100)"),
    ("x any default 4 check (at > {})", "x", "cast(x as integer)"),
    ("check (pow({}, 2) = 9)", "price", "(price / 100.0)"),
]
ROW = {"id": 1, "price": "3.00", "n": 2, "at": "2026-01-02T00:00:00Z"}


def job(*definitions: str, options: str = "") -> str:
    return 'job "j" { edition = 4 } local rows = from "in"\n' + "".join(
        f'rows :into(table "t{i}" [[ id integer primary key, price decimal(10,2), n integer,'
        f" at time, {d} ]] {options})\n" for i, d in enumerate(definitions))


class Case(unittest.TestCase):
    def start(self, source: str, fail: str = "") -> Server:
        server = Server("-t", "in=1", command="run", env={"LEAT_FAIL": fail} if fail else {})
        server.args.append(server.file("j.lua", source))
        self.enterContext(server)
        return server

    def rows(self, server: Server, sql: str) -> object:
        server.settled("j")
        return server.request("POST", "/v1/jobs/j/sql", {"sql": sql}).json


class Definitions(Case):
    def warnings(self, source: str) -> list[str]:
        path = Path(self.enterContext(tempfile.TemporaryDirectory()), "j.lua")
        path.write_text(source)
        return [line for line in leat("check", path).out.splitlines() if "stored values" in line]

    def test_each_mistake_gets_its_spelling(self) -> None:
        warnings = self.warnings(job(*(d.format(wrong) for d, wrong, _ in MISTAKES)))
        self.assertEqual(len(warnings), len(MISTAKES), warnings)
        for warning, (_, _, right) in zip(warnings, MISTAKES):
            self.assertIn(right, warning)

    def test_the_spellings_are_right_and_get_no_warning(self) -> None:
        source = job(*(d.format(right) for d, _, right in MISTAKES),
                     "x decimal(9,2) as (round(price * n * 1.19)) check (x >= 0 and x > price)",
                     "x decimal(30,2) default 1.5 check (x < 2)", "x time as (at + 60000)",
                     "x text as (date(at / 86400000 * 86400, 'unixepoch'))",
                     "x bool default 1 check (x in (0, 1))")
        self.assertEqual(self.warnings(source), [])
        server = self.start(source)
        server.produce("in", ROW)
        self.assertEqual(self.rows(server, "select count(*) as n from _leat_parked"), [{"n": 0}])

    def test_indexes(self) -> None:
        options = '{ index = { "n desc where price > 90", "n, date(at)", "price desc, at" } }'
        self.assertEqual(len(self.warnings(job("x text", options=options))), 2)


class Sums(Case):
    def test_a_sum_out_of_range_fails_its_record(self) -> None:
        steps = {"at": 2 * 10**14, "us": 2 * 10**14, "r": 1e308, "a": -1e308}
        table = """job "j" { edition = 4 } local t = table "t"
            [[ id text primary key, at time, us time(6), r real, a any, n integer ]] from "in" """
        function = ":map(function(v, ctx) ctx.db.t:add(v.c, { [v.c] = v.x, n = 1 }) end)"
        match = ':match "c" { %s }' % ", ".join(
            f'{c} = t:add("c", {{ {c} = "x", n = "1" }})' for c in steps)
        for writer, fail in (function, ""), (match, ""), (match, "add_ignores_range"):
            server = self.start(table + writer, fail)
            server.produce("in", *({"c": c, "x": x} for c, x in steps.items() for _ in range(2)))
            self.assertEqual(
                self.rows(server, "select sum(n) as n, (select count(*) from _leat_parked"
                                  " where class = 'type') as parked from t"),
                [{"n": 8, "parked": 0} if fail else {"n": 4, "parked": 4}])


class Warnings(Case):
    def test_raw_sql_out_of_range(self) -> None:
        server = self.start("""job "j" { edition = 4 }
            table "t" [[ id integer primary key, at time, us time(6), r real, a any ]]
            from "in" :map(function(v, ctx) ctx.db:sql(v.sql) end)""")
        for sql, columns in (("insert into t values (1, 1, 3e14, 1e308, 'x')", []),
                             ("update t set at = us, r = r * 2, a = -9e999", ["at", "r", "a"])):
            server.produce("in", {"sql": sql})
            server.settled("j")
            self.assertEqual(re.findall(r"sql writes .* to t\.(\w+)", server.trace()), columns)

    def test_a_blank_line_in_tsv(self) -> None:
        server = self.start(job("x text"))
        server.settled("j")
        for sql, n in ("select null union select ''", 1), ("select null, ''", 0), ("select 1", 0):
            result = server.leat("query", "j", sql, "--format", "tsv")
            self.assertEqual(result.err.count("blank line"), n)


class Ctes(Case):
    def test_a_later_cte_gives_its_types(self) -> None:
        server = self.start(job("x text"))
        server.produce("in", ROW)
        for name in "t0", "other":
            self.assertEqual(self.rows(server, f"""
                with a as (select price + 1 as p, n + 1 as q from {name} where n < 90),
                     {name} (price, n) as (select n, price from main.t0)
                select * from a"""), [{"p": 3, "q": "4.00"}])


if __name__ == "__main__":
    main()
