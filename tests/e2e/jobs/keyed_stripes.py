#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `process` on several threads (runtime/engine/stripes/stripes.h) in a server: its results,
and functions that fail, crash the process, never end or need much memory."""
import json
import re
import sqlite3
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.crash.determinism import compare, tables, topics
from tests.e2e.jobs import decode_ahead_thread
from tests.support.raw_kafka import batch
from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main

T0 = 1767225600000
ODD = 2345  # the offset of the one unusual record
JOB = """from "in" { time = "at", disorder = "0s", idle = false } :by "id"
  :process { state = { n = 0 },
    on = function(v, ctx)
      local s = ctx.state
      if v.is == "failing" then error "it fails" end
      while v.is == "endless" do end
      if v.is == "hungry" then
        local parts = {}
        for i = 1, 40 do parts[i] = string.rep("x", 300000) .. i end
      end
      if #v.is == 2 and pcall(function() return ctx[v.is] end) then s.n = s.n + 100 end
      s.n, s.last = s.n + 1, s.last or {}
      s.last[(s.n - 1) % 3 + 1] = { at = ctx.offset }
      ctx:timer("round", ctx.time - (ctx.time - 1767225600000) % 1010 + 1010)
      return { n = s.n }
    end,
    timer = function(_, ctx) return { id = ctx.key, n = ctx.state.n, last = ctx.state.last } end }
  :to "out" """


class Case(decode_ahead_thread.Case):
    def fill_with(self, odd: str, records: int = 4000) -> None:
        def send(server: Server) -> None:
            with server.connect() as c:
                for first in range(0, records, 100):
                    values = [{"id": n * 7 % 40, "is": odd if n == ODD else "good",
                               "at": T0 + (n - 2 * (odd == "late" and n % 101 == 1)) * 10}
                              for n in range(first, first + 100)]
                    data = batch([(None, json.dumps(v).encode()) for v in values], timestamp=T0)
                    self.assertEqual(c.produce("in", 0, data)[0], 0)

        self.records = records
        self.fill({"p": JOB}, 1, send)

    def ask(self, sql: str) -> list[Any]:
        with closing(sqlite3.connect(self.folder / "data/jobs/p/1.db")) as db:
            return db.execute(sql).fetchall()

    def result(self, scout: str, fail: str = "") -> dict[str, list[str]]:
        """Returns the job's rows and outputs, and notes what has run in parallel."""
        with self.server(scout, fail=f"roomy_cache,{fail}") as server:
            server.wait_job("p", lambda j: j["records_in"] >= self.records)
            server.settled("p")
            metrics = server.get("/metrics").body
            threads = Path(f"/proc/{server.process.pid}/task").glob("*/comm")
            self.n_workers = sum(name.read_text() == "job-worker\n" for name in threads)
        self.parallel = int(re.findall(r"^leat_job_parallel_records_total\S* (\d+)", metrics,
                                       re.M)[0])
        counts = {"counts": sorted(re.findall(r"^leat_operator_records.*", metrics, re.M))}
        return tables(self.jobs[0], server.data, "p") | topics(self.jobs[0], server.data) | counts

    def same_as_one_thread(self, odd: str) -> dict[str, list[str]]:
        self.fill_with(odd)
        alone = self.result("never")
        self.assertEqual(self.parallel, 0)
        compare("in stripes", alone, self.result("always"))
        self.assertGreater(self.parallel, 1000)
        return alone


class Results(Case):
    @needs_test_build
    def test_timers_of_one_time_fire_in_the_order_of_their_keys(self) -> None:
        alone = self.same_as_one_thread("good")
        compare("as in a release", alone, self.result("", "release_memory_limits"))
        self.assertEqual(self.parallel > 0, self.n_workers > 0)  # there are none with one core
        self.assertNotEqual(self.result("always", "stripes_ignore_keys"), alone)

    @needs_test_build
    def test_a_late_record_is_counted(self) -> None:
        self.same_as_one_thread("late")
        late = self.ask("select * from _leat_late")
        self.assertGreater(len(late), 30)
        self.result("always", "stripes_take_late")
        self.assertLess(len(self.ask("select * from _leat_late")), len(late))

    @needs_test_build
    def test_a_job_without_a_backlog_starts_no_worker(self) -> None:
        self.fill_with("good", 100)
        self.result("", "release_memory_limits")
        self.assertEqual((self.parallel, self.n_workers), (0, 0))


class Failures(Case):
    def parked(self) -> list[Any]:
        return self.ask('select "offset", class from _leat_parked')

    @needs_test_build
    def test_a_record_that_fails_is_parked(self) -> None:
        self.same_as_one_thread("failing")
        self.assertEqual(self.parked(), [(ODD, "lua")])
        self.result("always", "stripes_drop_failures")
        self.assertEqual(self.parked(), [])

    @needs_test_build
    def test_a_function_that_never_ends_is_stopped(self) -> None:
        self.fill_with("endless")
        self.result("always")
        self.assertGreater(self.parallel, 1000)
        self.assertEqual(self.parked(), [(ODD, "budget")])

    @needs_test_build
    def test_a_call_that_is_too_large_for_a_worker_succeeds(self) -> None:
        self.same_as_one_thread("hungry")
        self.assertEqual(self.parked(), [])

    @needs_test_build
    def test_the_database_can_be_reached_by_a_computed_name(self) -> None:
        self.same_as_one_thread("db")
        self.assertEqual(self.parked(), [])

    @needs_test_build
    def test_only_the_record_that_crashes_the_process_is_parked(self) -> None:
        self.fill_with("deadly")
        outputs = []
        for scout in ("never", "always"):
            server = self.server(scout, "--until", "end")
            self.addCleanup(server.close)
            server.verb = "run"
            env = server.env | {"LEAT_FAIL": "roomy_cache,lua_call=kill#deadly"}
            codes = [-9]
            while codes[-1] == -9 and len(codes) < 12:
                codes.append(leat(*server.command()[1:], env=env, code=None).code)
            # The crash in a stripe has no name, and so comes before the three that count.
            self.assertEqual(codes[1:], [-9] * (3 if scout == "never" else 4) + [0])
            self.assertEqual(self.parked(), [(ODD, "crash")])
            outputs.append(topics(self.jobs[0], server.data))
        compare("after crashes", *outputs)


if __name__ == "__main__":
    main()
