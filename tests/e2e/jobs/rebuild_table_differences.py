#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that unexplained table differences prevent an automatic switchover to a new version."""
import contextlib
import json
import sqlite3
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.jobs.rebuild_switchover import Case
from tests.support.postgres_outbox_fixture import RelayTest
from tests.support.server import main, until

ROWS = """local rows = table "rows" [[ i integer primary key, k text, t time,
                                       luck integer default (random()) ]] %s
local input = from "in" { time = "t" }
input :into(rows)
"""
PLAIN = ROWS % ""
TOTAL = 'input :by "k" :aggregate { total = sum "i * %d" } :into "totals"'
LOOP = """from "in" :where "%s" :select { "i", "k" } :to "loop"
from "loop" :by "k" :aggregate { total = sum "i" } :into "totals"
"""


class Tables(Case):
    def edit_old_version(self, sql):
        """Edits version 1's database, simulating the same code computing different rows."""
        self.server.terminate()
        with contextlib.closing(sqlite3.connect(self.db(1))) as db:
            db.executescript(sql)
        self.server.start()

    def tables(self, *args, code=0):
        return {t["table"]: t for t in self.switch(*args, code=code)["tables"]}

    def test_an_unexplained_difference_blocks_the_switch(self):
        self.start(PLAIN + TOTAL % 1)
        self.send(1, 2, 3)
        self.edit_old_version("""delete from rows where i = 1; update rows set k = 'b' where i = 2;
                                 insert into rows (i, k) values (9, 'z')""")
        self.save(2, PLAIN + TOTAL % 2)
        said = self.run_leat("switch", "j", code=4)
        self.assertIn("3 of 4 rows of table rows would differ, and no change", said)
        self.assertIn('version 1: {"i":9,"k":"z","t":null}\n    version 2: (no such row)', said)
        self.send(4)
        found = self.tables(code=4)
        counts = ("old_rows", "new_rows", "changed", "only_old", "only_new", "explanation")
        self.assertEqual([found["rows"][name] for name in counts], [4, 4, 1, 1, 1, None])
        self.assertEqual(found["totals"]["explanation"], "the job has changed")
        self.switch("--accept")
        self.run_leat("rollback", "j")

    def test_a_new_index_explains_no_difference(self):
        self.start(PLAIN)
        self.send(1, 2)
        self.edit_old_version("insert into rows (i) values (9)")
        self.save(2, ROWS % '{ index = { "k" } }')
        self.assertIsNone(self.tables(code=4)["rows"]["explanation"])

    def test_a_column_whose_default_is_the_word_random_is_compared(self):
        body = """from "in" :into(table "rows" [[ i integer primary key,
                                                  k text default 'random' ]])"""
        self.start(body)
        self.send(1, 2)
        self.edit_old_version("update rows set k = 'b' where i = 2")
        self.save(2, body)
        self.assertEqual(self.tables(code=4)["rows"]["changed"], 1)

    def test_an_earlier_change_of_a_field_named_index_explains_a_difference(self):
        body = """local rows = table "rows" "i integer primary key, n integer"
            from "in" :select { "i", index = "i * %d" } :into(rows, { i = "i", n = "index" })"""
        self.start(body % 1)
        self.send(1, 2)
        self.save(1, body % 2)
        self.run_leat("reload", "j", "--from-now")
        self.save(2, body % 2)
        self.assertEqual(self.tables()["rows"]["explanation"],
                         "the old version was changed in place")

    def test_an_output_that_has_had_no_record_does_not_skip_the_comparison(self):
        body = PLAIN + 'input :where "i > 100" :to "out"'
        self.start(body)
        self.send(1, 2)
        self.edit_old_version("insert into rows (i) values (9)")
        self.save(2, body)
        self.assertEqual(self.tables(code=4)["rows"]["only_old"], 1)

    def test_changes_explain_differences(self):
        self.start(PLAIN + TOTAL % 1)
        self.send(1)
        self.send(2, t=86_400_000)
        self.save(2, PLAIN + TOTAL % 2)
        found = self.tables()
        self.assertEqual((found["rows"]["differs"], found["totals"]["changed"]), (False, 1))
        body = ROWS % '{ ttl = "1h after t", history = "1h" }' + TOTAL % 2
        self.save(3, body)
        self.assertFalse(self.tables()["totals"]["differs"])
        self.save(4, body)
        self.assertEqual([t["differs"] for t in self.tables().values()], [False] * 3)

    def test_columns_that_are_not_compared_are_named(self):
        body = 'from "in" :into(table "u" "i %s primary key, k text, p decimal(%d,2)")'
        self.start(body % ("integer", 10))
        self.send(1)
        self.save(2, body % ("integer", 12))
        self.assertIn("table u: columns not compared: p\n", self.run_leat("switch", "j"))
        self.save(3, body % ("real", 12))
        self.assertEqual(self.tables()["u"]["columns_not_compared"], ["i", "k", "p"])

    def test_an_earlier_change_in_place_explains_a_difference(self):
        self.start(PLAIN + TOTAL % 1)
        self.send(1)
        self.save(1, PLAIN + TOTAL % 2)
        self.run_leat("reload", "j", "--from-now")
        self.save(2, PLAIN + TOTAL % 2)
        self.assertIn("in place", self.tables()["totals"]["explanation"])

    def test_a_record_that_no_longer_fails_explains_its_row(self):
        picky = 'input :map(function(v) assert(v.i ~= %d) return v end) :to "out"'
        runs_in_place = 'errors = { park = "record" }'
        self.start(PLAIN + picky % 2, runs_in_place)
        self.send(1, 2)
        self.save(2, PLAIN + picky % 0, runs_in_place)
        self.assertIn("parked", self.tables()["rows"]["explanation"])

    def test_a_changed_output_that_the_job_reads_blocks_the_switch(self):
        self.start(LOOP % "i > 0")
        self.send(1, 2)
        until("the job has read its output", lambda: self.server.job("j")["records_in"] == 4)
        self.save(2, LOOP % "i >= 1")
        self.assertEqual(self.switch()["outputs"], 2)
        self.save(3, LOOP % "i > 1")
        self.assertIn("what version 2 wrote to topic loop", self.run_leat("switch", "j", code=4))
        self.save(3, LOOP.splitlines()[1])
        self.assertIn("what version 2 wrote to topic loop", self.run_leat("switch", "j", code=4))


class Captured(RelayTest):
    def test_a_copy_of_a_table_that_keeps_changing_is_equal(self):
        job = """job "relay" { version = %d }
            local copy = table "copy" [[ id integer primary key, n integer ]]
            from.table { postgres = "env:SHOP", table = "t" } :into(copy)"""
        self.app.sql("create table t (id int primary key, n int);"
                     "insert into t select generate_series(1, 50), 0")
        self.server.file("job.lua", job % 1)
        self.server.start().wait_job("relay", lambda j: j["records_in"] == 50)
        self.server.file("job.lua", job % 2)
        self.server.request("POST", "/v1/jobs/relay/switch", {})

        def state():
            self.app.sql("update t set n = n + 1")
            found = json.loads(self.server.get("/v1/jobs/relay/versions").body)["rebuild"]
            return found if found["state"] != "building" else None

        ended = until("the build ends", state)
        self.assertEqual(ended["state"], "switched", ended)
        self.assertEqual(ended["comparison"]["tables"][0]["new_rows"], 50)


if __name__ == "__main__":
    main()
