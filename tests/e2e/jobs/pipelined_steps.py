#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests where a job with a writer thread ends its steps, and what its cached lookups return."""
import contextlib
import sqlite3
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, main

# 64 outputs are just over 4 MiB.
LARGE = """job "j" { version = 1, commit = { every = "1h", %s } }
from "in" %s :map(function(v) return { n = v.n, text = ("x"):rep(65536) } end) :to "out"
"""
# The long column name, copied for each lookup, would exceed a call's limit of 64 MiB.
LOOKUPS = f"""job "j" {{ version = 1 }}
table "t" "k integer primary key, n integer, {"c" * 20000} integer"
from "in" :by "n" :process {{ on = function(v, ctx)
  if v.put then ctx.db.t:put {{ k = 1, n = v.put }} end
  if v.sql then ctx.db:sql(v.sql) end
  local row
  for _ = 1, v.reads or 5 do row = ctx.db.t:get(1) end
  ctx:emit {{ n = row and row.n or 0 }}
end }} :to "out"
"""


@contextlib.contextmanager
def after_backlog(text, records, partitions=1, switch=""):
    env = {"LEAT_FAIL": f"force_pipeline,release_memory_limits,{switch}", "LEAT_CALL_MS": "60000"}
    with Server("--topic", "in=1", "--topic", f"out={partitions}", env=env) as server:
        server.produce("in", *records, key="n")
        server.terminate()
        server.args.append(server.file("j.lua", text))
        server.start().settled("j")
        yield server


class StepSize(unittest.TestCase):
    def first_step(self, commit="", operator="", **more):
        """Returns the records of the first step. Later steps depend on the speed of the disk."""
        records = [{"n": n} for n in range(120)]
        with after_backlog(LARGE % (commit, operator), records, **more) as server:
            self.assertEqual(sorted(r["n"] for r in server.consume("out")), list(range(120)))
            server.terminate()
            with contextlib.closing(sqlite3.connect(f"{server.data}/jobs/j/1.db")) as db:
                return db.execute("select records from _leat_commits where records > 0"
                                  " order by id").fetchone()[0]

    def test_a_step_ends_at_4_mib_and_1_mib_for_each_partition(self):
        self.assertEqual(self.first_step(), 64)
        self.assertEqual(self.first_step(partitions=6), 96)

    def test_not_with_a_record_limit_or_state_or_without_a_writer_thread(self):
        self.assertEqual(self.first_step(commit="records = 110"), 110)
        self.assertEqual(self.first_step(operator=':dedupe { by = "n", within = "1h" }'), 120)
        self.assertEqual(self.first_step(switch="plain_pipeline"), 120)


class Lookups(unittest.TestCase):
    def test_the_cache_changes_no_result(self):
        records = [{}, {"put": 1}, {"put": 2}, {"reads": 3600}, {"sql": "update t set n = 3"},
                   {"sql": "delete from t"}]
        for switch in "plain_lookup_cache", "":
            with self.subTest(switch), after_backlog(LOOKUPS, [{"n": 1} | r for r in records],
                                                     switch=switch) as server:
                self.assertEqual([r["n"] for r in server.consume("out")], [0, 1, 2, 2, 3, 0])


if __name__ == "__main__":
    main()
