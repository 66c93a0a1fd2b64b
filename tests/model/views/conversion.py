#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""No reader of a view notices its conversion from the stages of feature level 1."""

import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_sink_fixture import SinkCase, SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.runner import needs_test_build
from tests.support.server import main, until

JOB = """job "j" { version = 1 }
from "in" :into(table "t" "id integer primary key, g text, x text")
local kinds = view "kinds" "select g, count(distinct x ->> '$') n from t group by g"
  { materialized = true, key = "g" }
kinds:postgres("bi", { create = true })
kinds:changelog():to "out"
kinds:changelog():into(table "copy" "g text primary key, n integer")
view "sizes" "select n, count(*) groups from kinds group by n" { materialized = true }
query "q" { sql = "select * from kinds order by g" }
"""
STAGES = "select name from _leat_parts where kind = 'stage'"


@needs_test_build
class Conversion(SinkCase):
    def setUp(self):
        self.pg = self.enterContext(Postgres())
        self.db = self.pg.admin
        self.server = s = SinkServer(self.db.url, JOB, fail="view_rereads")
        s.args += ["--topic", "out=1"]
        self.enterContext(s)
        self.write((1, "a", "1"), (2, "a", "2"), (3, "b", "{"))
        self.shows(("a", 2), errors=1)
        self.old_stages = s.rows("j", STAGES)

    def write(self, *rows):
        self.server.send("in", *({"id": i, "g": g, "x": x} for i, g, x in rows))
        self.server.settled("j")

    def shows(self, *rows, errors):
        s = self.server
        s.settled("j")
        self.expect("select * from kinds order by g", *rows)
        self.assertEqual(s.get("/q/j/q").json, [{"g": g, "n": n} for g, n in rows])
        self.assertEqual(s.rows("j", "select * from copy order by g"), list(rows))
        self.assertCountEqual(s.rows("j", "select n, groups from sizes"), [(n, 1) for _, n in rows])
        self.assertEqual(s.rows("j", "select key from _leat_view_errors"), [('["b"]',)] * errors)

    def goes_on(self):
        s = self.server
        self.shows(("a", 2), errors=1)
        self.assertNotEqual(s.rows("j", STAGES), self.old_stages)
        self.write((4, "a", "2"))  # changes only the hidden row count
        self.write((3, "b", "1"))
        self.shows(("a", 2), ("b", 1), errors=0)
        self.write((1, "b", "1"), (2, "b", "1"))
        self.write((4, "b", "1"))
        self.shows(("b", 1), errors=0)

    def test_an_interrupted_conversion_is_repeated(self):
        s = self.server
        s.terminate()
        for failpoint in "upgrade_stage", "view_built":
            s.env = {"LEAT_FAIL": f"{failpoint}=kill"}
            s.launch()
            self.assertEqual(s.process.wait(60), -signal.SIGKILL)
        self.assertEqual(s.run("query", "j", "q", "--csv").out.split(), ["g,n", "a,2"])
        self.assertEqual(s.rows("j", STAGES), self.old_stages)
        s.env = {}
        s.start().settled("j")
        self.assertEqual(s.consume("out"), [{"g": "a", "n": 2}])
        self.goes_on()

    def test_a_kept_version_is_converted_for_a_rollback(self):
        s = self.server
        s.file("job0.lua", JOB.replace("version = 1", "version = 2"))
        s.run("reload", "j")

        def has_switched():
            done = s.run("switch", "j", "--accept", code=None)
            return done.code == 0 or s.job("j")["version"] == 2

        until("version 2 is live", has_switched)
        s.terminate()
        s.env = {}
        s.start().settled("j")
        s.run("rollback", "j", "--accept")
        self.goes_on()


if __name__ == "__main__":
    main()
