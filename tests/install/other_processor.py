#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Builds for two processors give equal results, and each continues, verifies and replays the
other's data. tests/install/arm64 runs this, with the builds in LEAT and LEAT_OTHER.

The job uses what processors do differently: multiplication with addition, conversions of extreme
floats, bytes above 127, long double, and the C library's functions. Floats are compared as text.
Only SQLite's own rounding and parsing may differ, in the last digit. So a job that moves to the
other processor must recompute its views and indexes.
"""

import json
import math
import os
import random
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.server import Server, leat, main

BUILDS = os.environ["LEAT"], os.environ["LEAT_OTHER"]
RECORDS = 6000
JOB = """job "j" { edition = 5 }
local input = from "in" { time = "t" }

input:select {
  id = "id", fused = "x * y - 1", power = "abs(x) ^ (y % 3)", rest = "x % y", whole = "x // y",
  rounded = "round(x, 3)", low = "floor(far)", exact = "dec(price) * 3", ratio = "num(price) / 7",
  spelled = "text(x)", hashed = "hash(name)", upper = "upper(name)", first = "least(name, 'm')",
}:to "expressions"

input:map(function(v)
  return { id = v.id, fused = v.x * v.y - 1, root = math.sqrt(math.abs(v.x)),
           log = math.log(math.abs(v.x)), exp = math.exp(v.y % 30), sin = math.sin(v.x),
           cos = math.cos(v.x), angle = math.atan(v.x, v.y), low = math.floor(v.far),
           spelled = string.format("%.3f %g %s", v.x, v.far, v.y), byte = v.name:byte(),
           before = v.name < "m", random = math.random() }
end):to "functions"

input:by "name":window { size = "1m" }:aggregate {
  total = sum "x", mean = avg "x", spread = stddev "x", kinds = distinct "id",
  p90 = quantile(0.9, "x"), money = sum "dec(price)", mean_price = avg "dec(price)",
}:into "windows"

local rows = table "rows" [[ id integer primary key, name text, x real, y real, price text ]]
  { index = { "round(x * y, 6)" } }
input:select { "id", "name", "x", "y", "price" }:into(rows)

view "totals" [[ select name, sum(x) as total, avg(x * y - 1) as mean from rows group by name ]]
  { materialized = true, key = "name" }
view "computed" [[ select id, round(x, 2) as cents, round(x * y, 6) as product,
                          cast(price as real) as parsed, printf('%.2f', x) as printed,
                          cast(x as text) as spelled, json_object('x', x) as document from rows ]]
  { materialized = true, key = "id" }
"""
TOPICS = "expressions", "functions"
TABLES = "windows", "rows", "totals", "computed"
BY_SQLITE = ("computed", "product"), ("computed", "parsed")


def records():
    r = random.Random(1)
    names = ["anna", "zoë", "Émile", "ñu", "東京", "😀"]

    def number():
        return r.choice([r.uniform(-1, 1) * 10 ** r.randint(-4, 9), r.randint(1, 99999) / 1000])

    return [
        {
            "id": i,
            "t": 1_700_000_000_000 + i * 500,
            "name": r.choice(names),
            "x": number(),
            "y": number(),
            "far": r.choice([-1, 1]) * r.choice([1e30, 2.0**63, 2.0**53, 1e300, 0.5]),
            "price": f"{r.uniform(0, 1000):.{r.randint(1, 15)}f}",
        }
        for i in range(RECORDS)
    ]


def using(build):
    return mock.patch.dict(os.environ, LEAT=build)


def run(data, batch):
    """Processes the records in a data directory, and returns the job's outputs and tables."""
    settings = 'return { broker = { ["log.retention.ms"] = -1 }, topics = { ["in"] = {} } }'
    server = Server(data=data, settings=settings)
    server.args.append(server.file("j.lua", JOB))
    with server:
        server.produce("in", *batch)
        assert server.settled("j")["parked"] == 0, server.trace()
        texts = {}
        for topic in TOPICS:
            texts[topic] = f"[{','.join(server.leat('consume', topic).out.splitlines())}]"
        for table in TABLES:
            sql = f"select * from {table} order by 1, 2"
            texts[table] = server.leat("query", "j", sql, "--json").out
    return {name: json.loads(text, parse_float=str) for name, text in texts.items()}


class Processors(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.alone = {}
        for i, build in enumerate(BUILDS):
            with using(build):
                cls.alone[build] = run(f"{cls.directory}/alone-{i}", records())

    def assert_equal_results(self, results, expected, inexact=()):
        for name, rows in expected.items():
            self.assertTrue(rows, name)
            for actual, row in zip(results[name], rows, strict=True):
                self.assertEqual(actual.keys(), row.keys())
                for column, value in row.items():
                    if (name, column) in inexact:
                        delta = 2 * math.ulp(float(value))
                        self.assertAlmostEqual(float(actual[column]), float(value), delta=delta)
                    else:
                        self.assertEqual(actual[column], value, (name, column, row))

    def test_the_results_are_equal(self):
        self.assert_equal_results(*self.alone.values(), inexact=BY_SQLITE)

    def test_each_build_continues_the_data_of_the_other(self):
        for i, (first, second) in enumerate([BUILDS, BUILDS[::-1]]):
            data = f"{self.directory}/moved-{i}"
            with using(first):
                run(data, records()[: RECORDS // 2])
            with using(second), self.subTest(second):
                self.assert_equal_results(run(data, records()[RECORDS // 2 :]), self.alone[second])
                leat("replay", "j", "--exact", "--data", data)
                leat("verify", data, "--records")


if __name__ == "__main__":
    main()
