#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Aggregates that gain results in place, with --from-now."""
import json
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

JOB = """job "%s" { version = 1 }
local function results() return { %s } end
local function shops(topic) return from(topic) { time = "at" } :by "shop" end
local s = shops "in"
local windows = {
  plain = false, tumbling = { size = "1h" }, hopping = { size = "2h", every = "1h" },
  session = { gap = "1h" }, sliding = { last = "1h" } }
for name, window in pairs(windows) do
  local function grouped() return window and s:window(window) or s end
  local function aggregate(id) return grouped():aggregate(results()):name(name .. id) end
  if name == "sliding" then
    aggregate "" :to("%s." .. name)
  else
    aggregate "_fused" :into(name)
    aggregate "" :changes():to("%s." .. name)
  end
end
s:aggregate(results(), { ttl = "30d" }):name "expiring" :into "expiring"
view("large", "select * from plain where m_total > 2", { materialized = true, key = "shop" })
"""
OLD = 'f_first = first "n", m_total = sum "n", p_all = collect "n", s_top = top(2, "n", { "n" })'
NEW = ["count", "sum", "avg", "min", "max", "first", "last", "stddev", "distinct", "collect"]
TABLES = ["plain", "tumbling", "hopping", "session", "expiring"]
TOPICS = ["plain", "tumbling", "hopping", "session", "sliding"]
START = 1767225600000


def job(name: str, results: str) -> str:
    return JOB % (name, results, name, name)


def with_new_results(argument: str) -> str:
    new = [f'{"agz"[i % 3]}_{f} = {f} "{argument}"' for i, f in enumerate(NEW)]
    new.append(f'b_median = quantile(0.5, "{argument}"), z_by = max_by("n", "{argument}")')
    return ", ".join(sorted([OLD, *new]))


class NewResults(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server("-t", "in=1")
        self.names: list[str] = []
        self.addCleanup(self.server.close)

    def start(self, **jobs: str) -> None:
        self.server.args += [self.server.file(f"{name}.lua", text) for name, text in jobs.items()]
        self.names = list(jobs)
        self.server.start()

    def command(self, name: str, *args: str, code: int = 0) -> str:
        return leat(name, "grown", *args, "--data", self.server.data, code=code).out

    def send(self, *records: dict[str, object]) -> None:
        position = self.server.produce("in", *records, key="shop")
        for name in self.names:
            self.server.leat("query", name, "select 1", "--min-position", position)
            self.server.settled(name)

    def rows(self, name: str, sql: str) -> list[str]:
        return self.server.leat("query", name, sql, "--csv").out.splitlines()

    def plan(self, text: str, *args: str, code: int = 2) -> str:
        path = self.server.file("grown.lua", text)
        return leat("plan", path, "--data", self.server.data, *args, code=code).out

    def test_results_equal_those_of_a_job_that_always_had_them(self) -> None:
        """Only the records after the change have the field `later`."""
        self.start(grown=job("grown", OLD), model=job("model", with_new_results("later")))
        shops = [f"s{i}" for i in range(300)]
        self.send(*({"shop": s, "n": 1 + i % 3, "at": START + i} for i, s in enumerate(shops * 2)))
        self.send({"shop": "s0", "n": 4, "at": START + 5000})
        self.assertIn("--from-now keeps", self.plan(job("grown", with_new_results("later"))))
        self.server.terminate()

        self.server.args.append("--from-now")
        self.server.env = {"LEAT_FAIL": "upgrade_stage=kill@7"}
        self.server.launch()
        self.assertEqual(self.server.process.wait(60), -9)
        self.plan(job("grown", OLD), code=0)
        self.plan(job("grown", with_new_results("later")))
        self.server.env = {}
        self.server.start()
        self.assertEqual(self.rows("grown", "select count(*), count(a_count) from plain")[1],
                         "300,0")

        self.send(*({"shop": s, "n": 5, "later": i, "at": START + 6000 + i}
                    for i, s in enumerate(shops + shops[:9])))
        self.send({"shop": "end", "n": 1, "later": 1, "at": START + 10 * 3600000})
        for table in [*TABLES, "large"]:
            sql = f"select * from {table} order by 1, 2, 3"
            self.assertEqual(self.rows("grown", sql), self.rows("model", sql), table)
        for topic in TOPICS:
            grown, model = (sorted(json.dumps(r) for r in self.server.consume(f"{name}.{topic}")
                                   if r.get("a_count")) for name in ("grown", "model"))
            self.assertGreaterEqual(len(grown), 300)
            self.assertEqual(grown, model, topic)
        self.command("replay")
        self.assertIn("in:0@0", self.command("why", "plain", "s0"))
        with closing(sqlite3.connect(f"{self.server.data}/jobs/grown/1.db")) as db:
            self.assertEqual(db.execute("pragma integrity_check").fetchall(), [("ok",)])

    def test_a_later_version_explains_the_difference(self) -> None:
        text = """job "grown" { version = 1 }
                  from "in" :by "shop" :aggregate { n = sum "n" } :into "t" """
        self.start(grown=text)
        self.send({"shop": "a", "n": 600})
        text = text.replace("{ n =", "{ count = count(), n =")
        carried = text.replace("version = 1", "version = 2, rebuild = { carry = true }")
        self.assertIn("--from-now keeps", self.plan(carried))
        self.plan(text)
        self.command("reload", "--from-now")
        self.send({"shop": "a", "n": 1})
        self.assertEqual(self.rows("grown", "select n, count from t")[1], "601,1")
        self.server.file("grown.lua", text.replace("version = 1", "version = 2"))
        self.assertIn("changed in place", self.command("switch"))
        self.assertEqual(self.rows("grown", "select n, count from t")[1], "601,2")

    def test_a_sliding_window_shares_an_argument(self) -> None:
        text = """job "grown" {} from "in" { time = "at" } :by "shop" :window { last = "1h" }
                  :aggregate { b = count(), c = first "n" } :select { "c" } :to "out" """
        self.start(grown=text)
        self.send({"shop": "a", "n": 1.5, "at": START}, {"shop": "b", "n": 0, "at": START + 9000})
        text = text.replace("{ b =", '{ a = sum "n", b =')
        self.plan(text.replace('{ "c" }', '{ "a", "b", "c" }'))
        self.command("reload", "--from-now")
        self.send({"shop": "a", "n": 2, "at": START + 10000}, {"shop": "b", "at": START + 900000})
        self.assertIn({"a": 3.5, "b": 2, "c": 1.5}, self.server.consume("out"))

    def test_a_declared_table_keeps_its_rows(self) -> None:
        text = """job "grown" {} from "in" { time = "at" } :by "shop" :window { last = "1h" }
                  :aggregate { b = sum "n" }
                  :into(table "t" [[ id integer primary key, b integer, shop text ]]
                        { index = { "b" } })"""
        self.start(grown=text)
        self.send({"id": 7, "shop": "a", "n": 1, "at": START},
                  {"id": 8, "shop": "b", "at": START + 9000})
        text = text.replace("{ b =", "{ a = count(), b =")
        self.plan(text.replace("b integer", "a integer, b integer"))
        self.command("reload", "--from-now")
        self.send({"id": 9, "shop": "a", "n": 2, "at": START + 10000},
                  {"id": 10, "shop": "b", "at": START + 900000})
        self.assertEqual(self.rows("grown", "select * from t where shop = 'a'"),
                         ["id,a,b,shop", "7,,1,a", "9,1,3,a"])

    def test_a_changelog_is_refused(self) -> None:
        text = """job "grown" {} from "in" { changelog = true } :by "shop"
                  :aggregate { n = sum "n" } :into "t" """
        self.start(grown=text)
        self.send({"shop": "a", "n": 600})
        text = text.replace("{ n =", "{ c = count(), n =")
        self.assertIn("would lack the existing rows", self.plan(text))
        self.command("reload", "--from-now", code=1)


if __name__ == "__main__":
    main()
