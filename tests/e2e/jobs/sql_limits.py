#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a job's own SQL has SQLite's default limits on every path, and that ad hoc SQL is
bounded."""

import json
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until


def repeated(text: str, count: int, separator: str = ", ") -> str:
    return separator.join(text.format(i) for i in range(count))


def long_string(log2_bytes: int) -> str:
    return ("(with recursive d(i, s) as (select 0, 'x' union all select i + 1, s || s from d "
            f"where i < {log2_bytes}) select s from d where i = {log2_bytes})")


# For each limit, a statement that needs much of it. All return one row in which n is 1.
LARGE = {
    "arguments": "select json_object(" + repeated("'f{}', 1", 60) + ") ->> 'f59' as n",
    "columns": f"select c299 as n from (select {repeated('1 as c{}', 300)})",
    "depth": f"select {repeated('1', 300, ' * ')} as n",
    "terms": f"select max(n) as n from ({repeated('select 1 as n', 100, ' union all ')})",
    "pattern": f"select count(*) as n where '{'я' * 900}' like '%{'я' * 899}'",
    "length": f"select length(s) >> 22 as n from {long_string(22)}",
    "statement": f"select length('{'x' * 120000}') / 120000 as n",
    "instructions": f"select random() & 0 in ({repeated('0', 15000)}) as n",
}
PATIENT = {"LEAT_QUERY_MS": "60000"}
ONE = [{"n": 1}]
SUM = repeated(":p{}", 60, " + ")
JOB = f"""job "j" {{ shards = "by key" }}
from "in" :into(table "wide" [[ k text primary key, {repeated("c{} integer", 120)} ]])
query "search" {{ params = {{ p = "text", s = "text" }}, sql = "select 1 as n where :s like :p" }}
query "parameters" {{ params = {{ {repeated('p{} = "integer"', 60)} }}, sql = "select {SUM} as n" }}
""" + "".join(f"""
local sql = [[ {sql} ]]
view("v_{name}", sql)
query "{name}" {{ sql = sql }}
query "merged_{name}" {{ sql = "select * from wide", merge = sql }}
test("{name}", function(t)
  t:query("{name}", {{}}, {{ {{ n = 1 }} }})
  t:query("merged_{name}", {{}}, {{ {{ n = 1 }} }})
end)
""" for name, sql in LARGE.items())


class Limits(unittest.TestCase):
    server: Server
    file: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = Server("--topic", "in=2", "--shards", "j=2", env=PATIENT,
                            settings="return { sql = true }")
        cls.addClassCleanup(cls.server.close)
        cls.file = cls.server.file("j.lua", JOB)
        cls.server.args.append(cls.file)
        cls.server.start()

    def sql(self, sql: str, **fields: str) -> Any:
        shard = "" if fields else "?shard=0"
        return self.answer("POST", f"/v1/jobs/j/sql{shard}", {"sql": sql, **fields})

    def answer(self, *request: Any) -> Any:
        """Repeats a merge that a shard has answered too late, as it can on a busy machine."""
        def attempt() -> Any:
            answer = self.server.request(*request)
            return None if answer.status == 503 and answer.json["code"] == "shard" else answer

        return until("the shards respond in time", attempt)

    def test_check_and_test(self) -> None:
        leat("check", self.file)
        leat("test", self.file, "--shards", "2", env=PATIENT)

    def test_named_queries_and_merges(self) -> None:
        for name in LARGE:
            with self.subTest(name):
                self.assertEqual(self.server.get(f"/q/j/{name}?shard=1").json, ONE)
                self.assertEqual(self.answer("GET", f"/q/j/merged_{name}").json, ONE)
                printed = self.server.leat("query", "j", name, "--json", "--shard=0", env=PATIENT)
                self.assertEqual(json.loads(printed.out), ONE)
                with self.server.events(f"/q/j/{name}?shard=0") as live:
                    self.assertIn('"n":1', live.next().data)

    def test_parameters(self) -> None:
        path = "/q/j/parameters?shard=0&"
        self.assertEqual(self.server.get(path + repeated("p{}=1", 60, "&")).json, [{"n": 60}])
        self.assertIn("at most 64", str(self.server.get(path + repeated("p{}=1", 70, "&")).json))

    def test_a_caller_s_pattern_is_bounded(self) -> None:
        def search(pattern: str, length: int) -> Any:
            return self.server.get(f"/q/j/search?shard=0&p={pattern}&s={'x' * length}").json

        self.assertIn("pattern too complex", str(search("_" * 1025, 1)))
        self.assertEqual(search("_" * 1024, 1024), ONE)
        self.assertEqual(search("x%25", 5000), ONE)
        self.assertEqual(self.server.get("/q/j/pattern?shard=0").json, ONE)

    def test_ad_hoc_sql_reads_all_tables_and_views(self) -> None:
        for name in ["wide", *(f"v_{name}" for name in LARGE)]:
            with self.subTest(name):
                answer = self.sql(f"select * from {name}")
                self.assertEqual(answer.status, 200, answer.json)

    def test_ad_hoc_sql_is_bounded(self) -> None:
        refused = [
            (LARGE["pattern"], "pattern too complex"),
            (f"select \"GLOB\"('{'x' * 201}', 'x')", "pattern too complex"),
            (LARGE["length"], "too big"),
            (LARGE["statement"], "may have 100000"),
            (LARGE["instructions"], "instructions"),
            (f"select {repeated('s || {}', 300)} from {long_string(20)}", "MiB of memory"),
        ]
        for sql, message in refused:
            with self.subTest(message):
                self.assertIn(message, str(self.sql(sql).json))
                self.assertIn(message, str(self.sql("select k from wide", merge=sql).json))
        with self.server.events("/v1/jobs/j/sql?shard=0", body={"sql": refused[-1][0]}) as live:
            self.assertIn(b"MiB of memory", live.response.read())
        self.assertEqual(self.server.get("/q/j/length?shard=0").json, ONE)


if __name__ == "__main__":
    main()
