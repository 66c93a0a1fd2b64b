#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A union with a right or full join has the same rows wherever it is a subquery."""

import json
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, main

EMPTY = """select +t.id as n from a t left join a u on u.id = t.g
  where not exists (select 1 from a w where w.g = u.g)"""
UNION = f"{EMPTY} union all select 2 from a x full join a y on x.g = y.g"
JOB = f"""job "j"
from "a" :into(table "a" [[ id integer primary key, g integer ]])
table "copied" [[ n integer primary key ]]
from "go" :map(function(r, ctx) ctx.db:sql [[ insert into copied select * from ({UNION}) ]] end)
view "plain" [[ {UNION} -- a comment ]]
view "stored" "select * from plain" {{ materialized = true }}
query "paged" {{ sql = [[ {UNION} ]], page = "n" }}
"""


class Fence(unittest.TestCase):
    server: Server

    @classmethod
    def setUpClass(cls):
        cls.server = Server("--topic", "a=1", "--topic", "go=1")
        cls.addClassCleanup(cls.server.close)
        cls.server.args.append(cls.server.file("j.lua", JOB))
        cls.server.start()
        for topic in "a", "go":
            cls.server.produce(topic, {"id": 1, "g": 1})
            cls.server.settled("j")

    def query(self, sql, *args, **more):
        done = self.server.leat("query", "j", sql, "--json", *args, **more)
        return [row["n"] for row in json.loads(done.out)]

    def read_file(self, sql):
        path = f"file:{self.server.data}/jobs/j/1.db?mode=ro"
        with closing(sqlite3.connect(path, uri=True)) as db:
            return [n for (n,) in db.execute(sql)]

    def test_subqueries(self):
        for source in (
            f"({UNION})",
            f"({UNION} limit 5)",
            f"({UNION} limit 0, 5)",
            f"({UNION} order by 1)",
            f"({UNION} union values (2))",
            f"(with c as ({UNION}) select * from c)",
            f"({EMPTY} union all select 2 from (a x right outer join a y using (g)))",
            f"({EMPTY} union all select 2 from a x full natural join a y)",
        ):
            self.assertEqual(self.query(f"select * from {source}"), [2], source)
        self.assertEqual(self.query(f"select * from ({UNION} where :limit)", "-p", "limit=1"), [2])

    def test_views_writes_and_pages(self):
        for name in "plain", "stored", "copied":
            self.assertEqual(self.query(f"select n from {name}"), [2], name)
            self.assertEqual(self.read_file(f"select n from {name}"), [2], name)
        self.assertEqual(self.query("paged"), [2])

    def test_control_without_the_fence_the_rows_are_those_of_sqlite(self):
        sql = f"select * from ({UNION})"
        if self.read_file(sql) == [2]:
            self.skipTest("this SQLite flattens the union correctly")
        self.assertEqual(self.query(sql, env={"LEAT_FAIL": "sql_without_fence"}), [1, 2])


if __name__ == "__main__":
    main()
