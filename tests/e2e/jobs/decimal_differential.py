#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests random decimals of up to 38 digits in expressions, Lua, aggregates, tables and SQL.

Results are compared with Python's Fraction. Set LEAT_SEED to generate other numbers.
"""
import contextlib
import json
import math
import operator
import os
import random
import sqlite3
import sys
import unittest
from fractions import Fraction
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, main

JOB = """
job "exact" { version = 1, errors = { park = "record" } }
local pairs_ = from "pairs"
local signs = { add = "+", sub = "-", mul = "*", idiv = "//", mod = "%", less = "<", same = "==" }
local functions = {
  add = function(a, b) return a + b end, sub = function(a, b) return a - b end,
  mul = function(a, b) return a * b end, idiv = function(a, b) return a // b end,
  mod = function(a, b) return a % b end, less = function(a, b) return a < b end,
  same = function(a, b) return a == b end,
}
for _, op in ipairs { "add", "sub", "mul", "idiv", "mod", "less", "same" } do
  pairs_ :where("op == '" .. op .. "'")
    :select { "id", r = "dec(a) " .. signs[op] .. " dec(b)" } :to "by_expression"
end
from "lua" :map(function(v)
  local ok, r = pcall(functions[v.op], dec(v.a), dec(v.b))
  return { id = v.id, r = ok and tostring(r) or "overflow" }
end) :to "by_lua"

local move = schema "move" { id = "integer", k = "integer", x = "decimal(36,18)",
                             y = "decimal(20,2)", n = "decimal(12,4)" }
local moves = table "moves" [[ id integer primary key, k integer, x decimal(36,18),
                               y decimal(20,2), n decimal(12,4) ]] { index = { "x" } }
local rows = from "moves" { schema = move, changelog = true }
rows :into(moves)
rows :by "k" :aggregate { total = sum "x", least = min "x", most = max "x" } :into "typed"
rows :by "k" :aggregate { total = sum "dec(text(x))" } :into "untyped"
"""
SEED = int(os.environ.get("LEAT_SEED", "1"))
LIMIT = 10 ** 38
OPS = {"add": operator.add, "sub": operator.sub, "mul": operator.mul, "idiv": operator.floordiv,
       "mod": operator.mod, "less": operator.lt, "same": operator.eq}

rng = random.Random(SEED)
server = Server("--topic", "pairs=1", "--topic", "lua=1", "--topic", "moves=1")
rows = {}


def written(value, scale):
    digits = str(abs(int(value * 10 ** scale))).rjust(scale + 1, "0")
    return "-" * (value < 0) + (f"{digits[:-scale]}.{digits[-scale:]}" if scale else digits)


def number(precision, scale):
    """Returns a random decimal, biased to runs of nines and zeros and to the 64-bit limits."""
    size = rng.choice([precision, rng.randint(1, precision)])
    digits = rng.choice([rng.randrange(10 ** size), rng.randrange(10 ** size), 10 ** size - 1,
                         rng.randrange(100) * 10 ** max(size - 2, 0),
                         2 ** rng.choice([63, 64]) + rng.randint(-2, 2)]) % 10 ** precision
    return Fraction(rng.choice([digits, -digits]), 10 ** scale)


def half_away(value, scale):
    digits = math.floor(abs(value) * 10 ** scale + Fraction(1, 2))
    return Fraction(-digits if value < 0 else digits, 10 ** scale)


def expected(op, a, scale_a, b, scale_b):
    value, scale = OPS[op](a, b), 0 if op == "idiv" else max(scale_a, scale_b)
    if isinstance(value, bool):
        return json.dumps(value)
    if op == "mul" and scale <= 18 < scale_a + scale_b:
        value, scale = round(value, 18), 18
    elif op == "mul":
        scale = scale_a + scale_b
        while (scale > 38 or abs(value) * 10 ** scale >= LIMIT) and scale > 0 and \
                (value * 10 ** (scale - 1)).denominator == 1:
            scale -= 1
    return written(value, scale) if scale <= 38 and abs(value) * 10 ** scale < LIMIT else "overflow"


def wait_for(position):
    server.leat("query", "exact", "select 1", "--min-position", position)


def query(sql):
    done = server.leat("query", "exact", sql, "--json", "--all")
    return [tuple(row.values()) for row in json.loads(done.out)]


def setUpModule():
    server.args.insert(0, server.file("job.lua", JOB))
    server.start()
    unittest.addModuleCleanup(server.close)
    for _ in range(2):  # the second round replaces rows whose sums are reloaded from the database
        records = []
        for _ in range(150):
            i, k = rng.randrange(120), rng.randrange(6)
            x, y, n = number(35, 18), number(20, 2), number(12, 4)
            rows[i] = (k, x, y, n)
            records.append({"id": i, "k": k, "x": written(x, 18), "y": written(y, 2),
                            "n": written(n, 4)})
        wait_for(server.produce("moves", *records, key="id"))
        server.terminate()
        server.start()


class Arithmetic(unittest.TestCase):
    def test_expressions_and_lua(self):
        records, want = [], {}
        for i in range(4000):
            scales = [rng.choice([0, 2, 18, rng.randint(0, 38)]) for _ in "ab"]
            a, b = (number(rng.choice([19, 38]), s) for s in scales)
            op = rng.choice(list(OPS)) if b != 0 else "add"
            records.append({"id": i, "op": op, "a": written(a, scales[0]),
                            "b": written(b, scales[1])})
            want[i] = expected(op, a, scales[0], b, scales[1])
        overflows = [r for r in records if want[r["id"]] == "overflow"]
        self.assertTrue(200 < len(overflows) < 2000)
        fitting = [r for r in records if want[r["id"]] != "overflow"]
        for topic, output, sent in (("pairs", "by_expression", fitting + overflows[:50]),
                                    ("lua", "by_lua", records)):
            wait_for(server.produce(topic, *sent))
            server.settled("exact")
            got = {r["id"]: str(r["r"]).lower() for r in server.consume(output)}
            for r in sent:
                self.assertEqual(got.get(r["id"], "overflow"), want[r["id"]], (SEED, topic, r))


class Tables(unittest.TestCase):
    def groups(self):
        keys = sorted({row[0] for row in rows.values()})
        return [[row[1] for row in rows.values() if row[0] == k] for k in keys]

    def test_aggregates_with_retraction(self):
        want = [tuple(written(f(xs), 18) for f in (sum, min, max)) for xs in self.groups()]
        self.assertEqual(query("select total, least, most from typed order by k"), want)
        self.assertEqual(query("select sum(x), min(x), max(x) from moves group by k order by k"),
                         want)
        self.assertEqual(query("select avg(x) from moves group by k order by k"),
                         [(written(half_away(sum(xs) / len(xs), 18), 18),) for xs in self.groups()])

    def test_any_columns_are_exact(self):
        totals = sorted(map(sum, self.groups()))
        self.assertEqual([Fraction(t) for t, in query("select total from untyped order by total")],
                         totals)
        (total, count), = query("select sum(total), count(*) filter (where total + 0 > "
                                f"{written(totals[2] - Fraction(1, 10 ** 18), 18)}) from untyped")
        self.assertEqual((Fraction(total), count), (sum(totals), len(totals) - 2))

    def test_arithmetic(self):
        want = [(written(x + y, 18), written(n - x, 18), written(y * n, 6), written(-x, 18),
                 written(half_away(x, 3), 3), str(math.floor(x)), math.trunc(y),
                 written(max(x, y, n), 18), int(x > y), int(x < n))
                for _, (_, x, y, n) in sorted(rows.items())]
        self.assertEqual(query("select x + y, n - x, y * n, -x, round(x, 3), floor(x),"
                               " cast(y as integer), max(x, y, n), x > y, x < n"
                               " from moves order by id"), want)

    def test_sliding_sum(self):
        xs = [row[1] for _, row in sorted(rows.items())]
        self.assertEqual(query("select sum(x) over (order by id rows 2 preceding) from moves"),
                         [(written(sum(xs[max(i - 2, 0):i + 1]), 18),) for i in range(len(xs))])

    def test_any_sqlite_sorts_and_reads_the_column(self):
        path = Path(server.data, "jobs/exact/1.db")
        with contextlib.closing(sqlite3.connect(path)) as db:
            got = db.execute("select substr(x, instr(x, ':') + 1) from moves order by x").fetchall()
            self.assertEqual(db.execute("pragma integrity_check").fetchall(), [("ok",)])
        self.assertEqual([Fraction(x) for x, in got], sorted(row[1] for row in rows.values()))


if __name__ == "__main__":
    main()
