#!/usr/bin/env python3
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
TABLES = """local t = table "t" [[ id integer primary key, n integer, at time, day text ]]
local u = table "u" [[ id integer primary key, n integer ]]
"""
PUT = ":map(function(v, ctx) ctx.db.u:put { id = v.id, n = 1 } end)"
COPY = 'from "a" :into(t) from "b" :into(u) '
# Jobs with one warning, and whether leat 0.2.0 gave it. The second of a pair extends the first.
WARNED = [
    ('from "a" :into(t) from "b" :into(u) from "c"', "nothing reads", True),
    (COPY + 'query "q" { sql = "select id from t where n = 1 limit 9" }', "full scan", True),
    (COPY + 'query "q" { sql = "select sum(at) from t" }', "will be rejected", True),
    (COPY + 'query "q" { sql = "select date(at) - 1 from t limit 1" }', "may have wrong", False),
    (COPY + 'from "c" :map(function(v) return lowr(v) end) :to "out"', "unknown name", False),
    (COPY + 'from "c" :into(u)', "may both overwrite", True),
    (COPY + 'from "c" ' + PUT, "may both overwrite", False),
    (COPY + 't:changes() :where "n > 0" :to "out"', "no tombstone", True),
    (COPY + 't:changes() :where "n > 0" :http "web"', "no tombstone", False),
    ('from "a" :into(t) t:changes() :where "n > 0" :into(u)', "becomes stale", True),
    ('from "a" :into(t) t:changes() :map(function(v) return v and v.n and v or nil end) :into(u)',
     "becomes stale", False),
]
EXPIRING = """job "j" { edition = 4 }
table "found" [[ id text primary key, at time not null ]] { ttl = "90d after at" }
table "calls" [[ found text primary key ]]
view "recent" "select id from found"
local COUNT = "select count(*) from calls where found = ?"
local function ask(ctx, sql) return ctx.db:sql(sql) end
from "in" :map(function(v, ctx) %s end)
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

    def test_only_the_warnings_of_release_0_2_fail_earlier_editions(self):
        """The rule is strict-warnings."""
        for body, warning, is_established in WARNED:
            for edition in 2, 3, 4:
                with self.subTest(body, edition=edition):
                    out = self.run_on(f'job "j" {{ edition = {edition} }} {TABLES}{body}', "check",
                                      "--strict", code=int(is_established or edition == 4))
                    self.assertIn(warning, " ".join(out.split()))

    def test_sql_is_warned_of_expired_rows_only_if_it_may_see_them(self):
        for code, is_warned in (
                ("ctx.db:sql(COUNT, { v.id })", False),
                ("ask(ctx, \"update calls set found = 'found'\")", False),
                ('ctx.db:sql "select * from calls, FOUND"', True),
                ('ctx.db:sql "select * from recent"', True),
                ('ctx.db:sql "update or ignore found set at = 1"', True),
                ('ctx.db:sql "insert into found values (1, 1)"', True),
                ('ask(ctx, v.x and COUNT or "delete from found")', True),
                ('ctx.db:sql("select * from " .. v.name)', True)):
            out = " ".join(self.run_on(EXPIRING % code, "check").split())
            self.assertEqual("sees expired rows" in out, is_warned, code)

    def test_the_server_logs_a_warning_about_a_law_unless_it_is_allowed(self):
        for comment, count in ("", 1), ("-- leat: allow law 4", 0):
            job = Path(self.folder, "j.lua")
            job.write_text(FILTERED % (':where "n > 0" ' + comment))
            with Server(str(job), "-t", "in=1", "-t", "out=1") as server:
                server.settled("j")
                self.assertEqual(server.trace().count("(law 4)"), count)


if __name__ == "__main__":
    main()
