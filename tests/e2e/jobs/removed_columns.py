#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a job with automatic versions can lose results and columns, and keep its rows."""

import json
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.jobs.new_results import OLD, START, TABLES, TOPICS, job, with_new_results
from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main, until

HEAD = 'job "j" { edition = 5 }\n'
COUNTS = HEAD + 'from "in" :where "%s" :by "shop" :aggregate { %s } :into "t"'
FEW, MORE = "c = count()", 'c = count(), m = max "n"'
ROWS = HEAD + 'local t = table "t" [[ %s ]] %s\nfrom "in" :into(t)\n%s'
NARROW, WIDE = "n integer primary key, shop text", "n integer primary key, note text, shop text"


def automatic(name, results):
    return job(name, results).replace("version = 1", "edition = 5")


class Case(unittest.TestCase):
    def setUp(self):
        self.server = Server("-t", "in=1")
        self.addCleanup(self.server.close)
        self.names = ["j"]

    def start(self, text):
        self.server.start()
        self.deploy(text)

    def command(self, *args, code=0):
        done = leat(*args, "--data", self.server.data, code=code)
        return done.out + done.err

    def deploy(self, text, *args, code=0):
        return self.command("deploy", self.server.file("next.lua", text), *args, code=code)

    def send(self, *records):
        position = self.server.produce("in", *records, key="shop")
        for name in self.names:
            self.server.leat("query", name, "select 1", "--min-position", position)
            self.server.settled(name)

    def sell(self, *numbers):
        self.send(*({"shop": "a", "n": n, "note": "x"} for n in numbers))

    def expire(self):
        with self.server.connect() as c:
            self.assertEqual(c.delete_records("in", 0, -1), 0)

    def rows(self, sql="select * from t", name="j"):
        return self.server.leat("query", name, sql, "--csv").out.splitlines()

    def stored(self, sql):
        path = f"file:{self.server.data}/jobs/j/1.db?mode=ro"
        with closing(sqlite3.connect(path, uri=True)) as c:
            return c.execute(sql).fetchall()


class Decisions(Case):
    def grow(self, condition="n > 0"):
        self.start(COUNTS % ("n > 0", FEW))
        self.sell(1, 2, 3)
        self.expire()
        self.deploy(COUNTS % (condition, MORE), "--accept")
        self.sell(4)
        self.assertEqual(self.rows(), ["shop,c,m", "a,4,4"])

    def test_a_rollback_deletes_only_the_added_result(self):
        self.grow()
        said = self.command("rollback", "j", code=4)
        self.assertRegex(said, r"have column m of table t\. .*\[deploy-removes-data\]")
        self.assertNotRegex(said, "deploy-from-now|deploy-loses-results")
        self.assertEqual(self.rows(), ["shop,c,m", "a,4,4"])
        self.assertIn("column m of table t is removed", self.command("rollback", "j", "--accept"))
        self.sell(5)
        self.assertEqual(self.rows(), ["shop,c", "a,5"])

    def test_a_rollback_asks_about_other_changes_too(self):
        self.grow("n > 1")
        said = self.command("rollback", "j", code=4)
        self.assertIn("[deploy-removes-data]", said)
        self.assertIn("[deploy-from-now]", said)
        self.command("rollback", "j", "--accept")
        self.sell(1)
        self.assertEqual(self.rows(), ["shop,c", "a,5"])

    def test_control_a_plain_deployment_recomputes_and_names_the_alternative(self):
        self.grow()
        self.assertRegex(self.deploy(COUNTS % ("n > 0", FEW), code=4),
                         r"--from-now instead drops column m of table t.*\[deploy-loses-results\]")
        self.deploy(COUNTS % ("n > 0", FEW), "--accept")
        self.assertEqual(self.rows(), ["shop,c", "a,1"])

    def test_complete_input_is_recomputed(self):
        self.start(COUNTS % ("n > 0", MORE))
        self.sell(1, 2)
        self.assertIn("table t is recomputed", self.deploy(COUNTS % ("n > 0", FEW)))

    def test_what_cannot_be_dropped_is_refused(self):
        changelog = HEAD + 'from "in" { changelog = true } :by "shop" :aggregate { %s } :into "t"'
        unique = ROWS % (NARROW + ", code text unique", "", "")
        checked = ROWS % (WIDE + ", check (note <> shop)", "", "")
        self.server.start()
        for i, (old, new) in enumerate([
            (changelog % MORE, changelog % FEW),
            (COUNTS % ("n > 0", MORE), COUNTS % ("n > 0", MORE.replace("m =", "top ="))),
            (ROWS % (WIDE, "", ""), ROWS % (WIDE.replace("note", "remark"), "", "")),
            (unique, ROWS % (NARROW, "", "")),
            (checked, ROWS % (NARROW, "", "")),
        ]):
            self.names = [f"j{i}"]
            old, new = (text.replace('"j"', f'"j{i}"') for text in (old, new))
            self.deploy(old)
            self.sell(i + 1)
            self.assertIn("cannot change from now on", self.deploy(new, "--from-now", code=1))
            self.expire()
            said = self.deploy(new, code=4)
            self.assertIn("[deploy-loses-results]", said)
            self.assertNotIn("--from-now instead", said)

    def test_a_numbered_job_keeps_its_refusal(self):
        old, new = (COUNTS.replace("edition = 5", "edition = 5, version = 1") % ("n > 0", results)
                    for results in (MORE, FEW))
        self.server.args.append(self.server.file("j.lua", old))
        self.server.start()
        self.sell(1)
        self.server.file("j.lua", new)
        self.assertIn("even with --from-now", self.command("reload", "j", "--from-now", code=1))


class States(Case):
    def test_results_equal_those_of_a_job_that_never_had_the_others(self):
        """The lost results have the kept ones' argument, so a sliding window stores it once."""
        self.names = ["j", "model"]
        kept = OLD + ', n_count = count(), o_last = last "at"'
        self.start(automatic("j", with_new_results("n").replace(OLD, kept) + ', a = max "at"'))
        self.deploy(automatic("model", kept))
        shops = [f"s{i}" for i in range(300)]
        self.send(*({"shop": s, "n": 1 + i % 7, "at": START + i} for i, s in enumerate(shops * 2)))
        self.send({"shop": "s0", "n": 4, "at": START + 5000})
        self.assertIn("keep their rows", self.deploy(automatic("j", kept), "--from-now"))
        self.send(*({"shop": s, "n": 5, "at": START + 6000 + i} for i, s in enumerate(shops)))
        self.send({"shop": "end", "n": 1, "at": START + 10 * 3600000})
        for table in [*TABLES, "large"]:
            sql = f"select * from {table} order by 1, 2, 3"
            self.assertEqual(self.rows(sql), self.rows(sql, "model"), table)
        for topic in TOPICS:
            narrowed, model = (
                sorted(json.dumps(r) for r in self.server.consume(f"{name}.{topic}")
                       if r["n_count"] >= 3 and "a_count" not in r and r["o_last"] > START + 5000)
                for name in self.names)
            self.assertGreaterEqual(len(model), 300)
            self.assertEqual(narrowed, model, topic)
        self.command("replay", "j")
        self.assertEqual(self.stored("pragma integrity_check"), [("ok",)])

    @needs_test_build
    def test_a_kill_leaves_the_old_job_or_the_new_one(self):
        self.server.args.append(self.server.file("j.lua", COUNTS % ("n > 0", MORE)))
        self.server.start()
        self.sell(1, 2, 3)
        self.expire()
        self.server.terminate()
        self.server.file("j.lua", COUNTS % ("n > 0", FEW))
        self.server.args.append("--from-now")
        for stage in (3, 6, 7):
            self.server.env = {"LEAT_FAIL": f"upgrade_stage=kill@{stage}"}
            self.server.launch()
            self.assertEqual(self.server.process.wait(60), -9)
            self.assertEqual(self.stored("select shop, c, m from t"), [("a", 3, 3)])
        self.server.env = {}
        self.server.start()
        self.sell(4)
        self.assertEqual(self.rows(), ["shop,c", "a,4"])


class Tables(Case):
    def test_a_rollback_keeps_rows_history_indexes_and_views_and_corrects_the_output(self):
        options = '{ history = "1000d", index = { "shop"%s } }'
        rest = ('view "plain" "select * from t"\n'
                'view "whole" "select * from t" { materialized = true, key = "n" }\n'
                't :changelog() :to "out"\n')
        notes = ('view "notes" "select note, count(*) as c from t group by note"'
                 ' { materialized = true, key = "note" }')
        self.start(ROWS % (NARROW, options % "", rest))
        self.sell(1, 2)
        self.expire()
        self.deploy(ROWS % (WIDE, options % ', "note"', rest + notes))
        self.sell(3)
        said = self.command("rollback", "j", code=4)
        self.assertRegex(said, r"have column note of table t\. .*\[deploy-removes-data\]")
        self.assertNotIn("[deploy-from-now]", said)
        self.command("rollback", "j", "--accept")
        self.sell(4)
        want = [(n, "a") for n in (1, 2, 3, 4)]
        for name in ("t", "plain", "whole"):
            self.assertEqual(self.stored(f"select * from {name} order by n"), want)
        self.assertEqual([r[:-2] for r in self.stored("select * from t__history order by n")], want)
        self.assertEqual(self.stored("select name from sqlite_schema where sql like '%note%'"
                                     " and tbl_name glob 't*'"), [])
        self.assertEqual(self.stored("select * from _leat_columns where name = 'note'"), [])
        self.assertEqual(self.stored("select count(*) from pragma_index_list('t')"
                                     " where name glob '_leat_index*'"), [(1,)])

        def published():
            return {r["n"]: r for r in self.server.consume("out")}

        until(lambda: f"corrections in {published()}",
              lambda: published() == {n: {"n": n, "shop": shop} for n, shop in want})
        self.deploy(ROWS % (WIDE, options % "", rest))  # the old values do not come back
        self.assertEqual(self.stored("select count(note) from t__history"), [(0,)])


if __name__ == "__main__":
    main()
