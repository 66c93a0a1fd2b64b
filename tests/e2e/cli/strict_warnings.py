#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the warnings of `leat test` and `leat check`, and the effect of --strict."""
import json
import re
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

FAILING = """job "j" {}
from "in" :map(function(v) return { n = v.n + 1 } end) :to "out"
test("t", function(t)
  t:send("in", {})
  t:expect("out", {})
  %s
end)
"""
# A job whose result depends on the wall-clock time at which a record is read.
BY_CLOCK = """job "j" {}
from "in" :select { age = "$now - $time" } :to "out"
test("t", function(t)
  t:send("in", {})
  t:advance "1h"
  t:send("in", {})
end)
"""
# A job that uses raw SQL. leat cannot tell which rows the SQL touches, so it cannot hold back the
# later records that depend on a failed record.
BY_SQL = """job "j" {}
local seen = table "seen" [[ id text primary key, nth integer ]]
from "in" :map(function(v, ctx)
  ctx.db:sql("insert into seen select ?, count(*) from seen", { ctx.key })
end)
test("t", function(t)
  t:send("in", {}, { key = "a" })
  t:send("in", {}, { key = "b" })
end)
"""
LAWFUL = """job "j" {}
from "in" :process { state = { n = 0 }, on = function(v, ctx)
  ctx.state.n = ctx.state.n * 2 + v.n
  return { n = ctx.state.n }
end } :to "out"
test("t", function(t)
  for n, key in ipairs { "a", "b", "a" } do
    t:send("in", { n = n }, { key = key })
    t:advance "1m"
  end
end)
"""
FILTERED = """job "j" {}
from "in" :aggregate({ n = sum "n" }, { ttl = "1d" }) :changes()
  %s
  :to "out"
test("t", function(t)
  t:send("in", { n = 1 }, { key = "a" })
  t:send("in", { n = -1 }, { key = "a" })
  t:expect("out", { { n = 1 }, null })
end)
"""


class Strict(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def run_on(self, text, command, *args, code=0):
        Path(self.folder, "j.lua").write_text(text)
        return leat(command, "j.lua", *args, cwd=self.folder, code=code).out

    def test_parked_records_that_no_assertion_has_seen_are_named(self):
        self.assertRegex(self.run_on(FAILING % "", "test"),
                         r"warning: j.lua:3: .*t:parked\n  parked: in:0@0, class lua")
        self.assertIn("in:0@0", json.loads(self.run_on(FAILING % "", "test", "--json"))[
            "unchecked_parked"])
        self.assertIn("parked: in:0@0", self.run_on(FAILING % "", "test", "--strict", code=1))
        seen = 't:parked { { class = "lua" } }'
        self.assertNotIn("parked", self.run_on(FAILING % seen, "test", "--strict"))
        out = self.run_on(FAILING % (seen + ' t:send("in", {})'), "test", "--strict", code=1)
        self.assertEqual(re.findall(r"parked: (\S+),", out), ["in:0@1"])

    def test_a_new_project_is_strict(self):
        leat("init", self.folder)
        leat("test", "--chaos", cwd=self.folder)
        self.run_on(FAILING % "", "test", code=1)

    def test_a_difference_by_timing_or_retry_is_a_warning(self):
        for text, what in ((BY_CLOCK, "pace: when the input is a backlog from in/0@0 on"),
                           (BY_SQL, "retry: when in/0@0 fails and is retried at the end")):
            out = self.run_on(text, "test", "--chaos")
            self.assertIn("warning: " + what, out)
            again = re.search(r"--variation (\S+)", out)[1]
            self.assertIn(what, self.run_on(text, "test", "--strict", "--variation", again, code=1))
            report = json.loads(self.run_on(text, "test", "--chaos", "--json"))
            self.assertEqual((report["failures"], report["warnings"][0]["variation"]), ([], again))

    def test_a_job_that_keeps_the_laws_passes_every_variation(self):
        ran = json.loads(self.run_on(LAWFUL, "test", "--chaos", "--strict", "--json"))["variations"]
        self.assertEqual((ran["pace"], ran["retry"]),
                         ({"run": 4, "left_out": 0}, {"run": 3, "left_out": 0}))

    def test_a_warning_about_a_law_can_be_allowed_or_followed(self):
        where = ':where "n > 0" '
        self.assertIn("(law 4)", self.run_on(FILTERED % where, "check", "--strict", code=1))
        self.run_on(FILTERED % (where + "-- leat: allow law 2"), "check", "--strict", code=1)
        self.run_on(FILTERED % (where + "-- leat: allow law 2, law 4"), "check", "--strict")
        advice = FILTERED % ":map(function(v) return v and v.n > 0 and v or null end)"
        self.run_on(advice, "check", "--strict")
        self.run_on(advice, "test")

    def test_the_server_logs_a_warning_about_a_law_unless_it_is_allowed(self):
        for comment, count in ("", 1), ("-- leat: allow law 4", 0):
            job = Path(self.folder, "j.lua")
            job.write_text(FILTERED % (':where "n > 0" ' + comment))
            with Server(str(job), "-t", "in=1", "-t", "out=1") as server:
                server.settled("j")
                self.assertEqual(server.trace().count("(law 4)"), count)


if __name__ == "__main__":
    main()
