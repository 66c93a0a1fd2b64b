#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Views, indexes, their topics and their mirrors are right after SQLite has changed."""
import contextlib
import json
import os
import sqlite3
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import rounded
from tests.support.cluster import Cluster
from tests.support.postgres_sink_fixture import SinkCase, SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main

# Imitates a version of SQLite whose round(x, 1) truncates.
SHIM = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <sqlite3.h>
const char *sqlite3_libversion(void) { return "3.99.0"; }
static void truncated(sqlite3_context *c, int n, sqlite3_value **v)
{
    sqlite3_result_double(c, (long)(sqlite3_value_double(v[0]) * 10) / 10.0);
}
int sqlite3_open_v2(const char *path, sqlite3 **db, int flags, const char *vfs)
{
    __typeof__(sqlite3_open_v2) *real = dlsym(RTLD_NEXT, "sqlite3_open_v2");
    int rc = real(path, db, flags, vfs);
    int how = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;
    return rc ? rc : sqlite3_create_function(*db, "round", 2, how, 0, truncated, 0, 0);
}
"""
OTHER = {}
TRUNCATED = {0.1: 2, 0.2: 1, 0.3: 1}


def setUpModule():
    library = unittest.enterModuleContext(tempfile.TemporaryDirectory()) + "/shim.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-xc", "-", "-lsqlite3"], input=SHIM,
                   text=True, check=True)
    OTHER.update(LD_PRELOAD=library,
                 ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")


def execute(s, sql):
    with contextlib.closing(sqlite3.connect(f"{s.data}/jobs/j/1.db")) as db:
        db.executescript(sql)


def findings(s):
    verdict = json.loads(leat("verify", s.data, "--json", code=None, env=s.env).out)
    return [finding["kind"] for finding in verdict["findings"]]


class Repair(unittest.TestCase):
    def golden(self, edition, **env):
        s = rounded.unpack(self.enterContext(tempfile.TemporaryDirectory()), edition, OTHER | env)
        self.addCleanup(s.close)
        return s

    def test_the_data_of_each_release_is_repaired_once(self):
        for edition in 2, 3, 4:
            with self.subTest(edition):
                s = self.golden(edition)
                self.assertEqual(findings(s), ["outdated"])
                self.assertIn("3.99.0", leat("plan", s.args[-1], "-d", s.data, env=OTHER).out)
                self.assertEqual(rounded.rows(s.start(), rounded.SELECTS["bands"]), TRUNCATED)
                rounded.check_and_go_on(s, edition)
                repairs = s.trace().count("recomputing")
                s.terminate()
                self.assertEqual(s.start().trace().count("recomputing"), repairs)

    def test_queries_warn_until_the_repair(self):
        def warns(*args):
            return "rows may be wrong" in leat("query", "j", "select * from t", *args,
                                               "--data", s.data, env=OTHER).err

        s = self.golden(3)
        self.assertTrue(warns() and warns("--merge", "select * from rows"))
        s.start().settled("j")
        self.assertFalse(warns())

    def test_the_system_library_gives_right_results(self):
        rounded.check_all()

    @needs_test_build
    def test_control_without_the_repair_a_view_is_wrong(self):
        fail = "no_sqlite_repair,view_rereads"  # converting its stages would recompute the view
        with self.assertRaisesRegex(AssertionError, "bands"):
            rounded.check_views(self.golden(4, LEAT_FAIL=fail).start())

    @needs_test_build
    def test_a_repair_resumes_after_a_kill_at_each_step(self):
        whole = self.golden(4).start()
        whole.settled("j")
        steps = whole.trace().count("recomputing")
        self.assertGreater(steps, len(rounded.SELECTS))
        for step in range(1, steps + 1):
            s = self.golden(4, LEAT_FAIL=f"sqlite_repair=kill@{step}")
            s.launch()
            self.assertEqual(s.process.wait(60), -9)
            s.env = OTHER
            rounded.check_views(s.start())
            self.assertLessEqual(s.trace().count("recomputing"), steps + 1)  # two views are chained
            for topic in rounded.SELECTS:
                self.assertEqual(s.leat("consume", topic).out, whole.leat("consume", topic).out)
            s.terminate()

    def test_a_release_without_stamps_invalidates_the_stamp(self):
        s = self.golden(4).start()
        s.settled("j")
        before = s.leat("consume", "bands").out
        s.terminate()
        execute(s, "update sums set n = 0")
        self.assertEqual(findings(s), ["wrong view"])
        execute(s, "update _leat_meta set value = value + 1 where name = 'owner_epoch'")
        rounded.check_views(s.start())
        self.assertEqual(s.leat("consume", "bands").out, before)

    def test_the_advice_of_verify_repairs_a_wrong_view(self):
        s = self.golden(4).start()
        s.terminate()
        execute(s, "update sums set n = 0")
        s.start().file("j.lua", rounded.JOB.replace("= 1", "= 2, rebuild = { carry = true }")
                       + rounded.VIEWS)
        leat("switch", "j", "--accept", "--data", s.data)
        rounded.check_views(s)

    def serve(self, columns, records, views=""):
        s = Server("--topic", "in=1")
        s.args.append(s.file("j.lua", f"""job "j" {{}}
            from "in" :into(table "t" [[ id integer primary key, {columns} ]]) {views}"""))
        self.enterContext(s).produce("in", *records)
        s.settled("j")
        return s

    def test_verify_accepts_exact_sums_and_either_spelling_of_a_maximum(self):
        views = [f'view "v{i}" [[ select g, {result} as n from t group by g ]]'
                 ' { materialized = true, key = "g" }'
                 for i, result in enumerate(("sum(x) >= 1", "max(s)", "min(s)"))]
        s = self.serve("g integer, x real, s text collate nocase",
                       [{"id": i, "g": 1, "x": 0.1, "s": "aA"[i % 2]} for i in range(10)],
                       " ".join(views))
        self.assertEqual(findings(s), [])
        s.terminate()
        execute(s, "update v0 set n = 7")
        self.assertEqual(findings(s), ["wrong view"])

    def test_rows_that_are_no_longer_unique_stop_the_job_with_advice(self):
        s = self.serve("x real, r real as (round(x, 1)) unique",
                       [{"id": 1, "x": 0.19}, {"id": 2, "x": 0.11}])
        s.terminate()
        s.env = OTHER
        self.assertIn("raise the job's version", s.start().job("j")["why"])

    def test_a_cluster_reports_different_versions_and_repairs_at_a_takeover(self):
        topics = [f"--topic={name}=1" for name in ("in", *rounded.SELECTS)]
        with Cluster(*topics, jobs={"j.lua": rounded.JOB + rounded.VIEWS}) as cluster:
            first = cluster.leader()
            first.produce("in", {"id": 1, "price": 0.19})
            cluster.until("it is published", lambda: rounded.published(first, "bands") == {0.2: 1})
            for node in cluster.followers():
                node.terminate()
                node.env = OTHER
                cluster.start()
            cluster.until("the problem is reported", lambda: any(
                p["code"] == "mixed-versions" and "SQLite" in p["sentence"]
                for p in first.get("/status").json["problems"]))
            first.kill()
            cluster.until("the difference is published",
                          lambda: rounded.published(cluster.leader(), "bands") == {0.1: 1})


class Mirrors(SinkCase):
    def test_the_mirror_of_a_view_is_resynced(self):
        self.db = self.enterContext(Postgres()).database()
        self.server = self.enterContext(SinkServer(self.db.url, rounded.JOB + """
            view "v" [[ select id, cast(round(price, 1) * 10 as integer) as n from t ]]
              { materialized = true, key = "id" } :postgres "bi" """))
        self.server.send("in", {"id": 1, "price": 0.19})
        self.expect("select n from v", 2)
        self.server.terminate()
        self.server.env = OTHER
        self.server.start()
        self.expect("select n from v", 1)


if __name__ == "__main__":
    main()
