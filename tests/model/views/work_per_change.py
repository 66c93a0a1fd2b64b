#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A view's work per change does not grow with its groups, or else `leat check` warns of it."""

import contextlib
import json
import re
import sqlite3
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.upgrade.job_files import run
from tests.golden.data import view_stages
from tests.golden.data.views import rows, server
from tests.support.cluster import Cluster
from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main

HEAD = """job "j" { edition = %d }
local input = from "in"
input :into(table "t" "id integer primary key, g integer, x integer, y integer, s text"
            { index = { "g, y" } })
input :into(table "u" "g integer primary key")
"""
TOP = "select * from (select id, %s() over (%s) r from t) where r <= 3"
# Constant from feature level 2 on.
STAGED = [
    "select g, count(distinct x) n from t group by g",
    "select count(distinct s collate nocase) n from t",
    "select g, sum(distinct x) s, avg(distinct x) a, count(distinct s ->> '$') n from t group by g",
    "select g, count(*) n, max(s) s, count(distinct x) a, count(distinct x) filter (where y > 9) b,"
    " count(distinct y % 2) filter (where s like '1%') c from t group by g",
    "select u.g, count(distinct x) n from t join u using (g) group by u.g",
    *(
        TOP % (ranking, window)
        for ranking in ("rank", "dense_rank")
        for window in (
            "partition by g order by x",
            "partition by g order by x desc",
            "partition by g order by y % 2 desc, x",
            "partition by g order by x desc nulls first, s collate nocase",
            "order by x nulls last",
        )
    ),
]
CONSTANT = [
    "select iif(x % 2, g, 1.0 * g) k, count(*) n from t group by 1",
    "select g, (select max(y) from t where t.g = u.g) m from u",
    "select g, (select x from t where t.g = u.g order by y desc limit 1) m from u",
    "select g from u where exists (select 1 from t where t.g = u.g)",
    "select g from u where exists (select 1 from t where t.g = u.g and y < -u.g)",
    "select g from u where exists (select 1 from t where t.g = u.g and t.id <> u.g)",
    "select id, (select count(*) from u where u.g = t.g) n from t",
    "select id, group_concat(s) l from t group by id",
    "select group_concat(x) l from (select x from t order by id limit 3)",
]
GROWING = [
    "select id, lag(x) over (partition by g order by id) p from t",
    "select id, sum(x) over (partition by g order by id) p from t",
    "select id, rank() over (partition by g order by x) r from t",
    TOP % ("rank", "partition by g order by abs(x)"),
    "select g, count(distinct x) n, group_concat(s) l from t group by g",
    "select g, sum(distinct x + y) n from t group by g",
    "select g, (select count(*) from t where t.g = u.g) n from u",
    "select g, (select max(x + y) from t where t.g = u.g) n from u",
    "select g, (select x from t where t.g = u.g order by x + y limit 1) m from u",
    "select g from u where exists (select 1 from t where t.g = u.g and x > id)",
    "select g from u where not exists (select 1 from t where t.g = u.g and s like '%z')",
]


def job_of(selects, edition=4):
    return HEAD % edition + "".join(
        f'view "v{i}" [[ {sql} ]] {{ materialized = true }}\n' for i, sql in enumerate(selects)
    )


def slowing(selects, **env):
    """Returns the selects whose VM steps for inserts and updates grow with a group."""
    s = Server("--topic", "in=1", command="run", env=env)
    s.args.insert(0, s.file("job.lua", job_of(selects)))

    def write(values):
        s.produce("in", *({"id": i, "g": 1, "x": x, "y": x, "s": str(x)} for i, x in values))
        s.settled("j")
        series = r'^leat_view_vm_steps_total{.*view="v(\d+)".*} (\S+)$'
        return {int(i): float(n) for i, n in re.findall(series, s.get("/metrics").body, re.M)}

    def cost(size):
        before = write((i, i) for i in range(size))
        after = write([(size, size), (0, size + 1), (size - 1, 1)])
        return [after[i] - before[i] for i in range(len(selects))]

    with s:
        costs = list(zip(selects, cost(50), cost(1000), strict=True))
    for sql, small, large in costs:
        print(f"{small:7.0f} {large:7.0f} {sql}")
    return [sql for sql, small, large in costs if large > 1.5 * small]


class Steps(unittest.TestCase):
    maxDiff = None

    def test_check_warns_of_exactly_the_views_that_slow_down(self):
        selects = STAGED + CONSTANT + GROWING
        job = job_of(selects)
        found = json.loads(run("check", job, "--json").out)["diagnostics"]
        lines = [job.split("\n")[d["line"] - 1] for d in found if d["code"] == "view-rereads"]
        warned = [re.match(r'view "v(\d+)"', line)[1] for line in lines]
        self.assertEqual(slowing(selects), GROWING)
        self.assertEqual([selects[int(i)] for i in warned], GROWING)

    @needs_test_build
    def test_control_the_stages_of_level_1_slow_down(self):
        self.assertEqual(slowing(STAGED, LEAT_FAIL="view_rereads"), STAGED)

    def test_a_failing_distinct_group_does_not_read_the_other_groups(self):
        sql = "select id / 2 k, count(distinct iif(id, s, '{') ->> '$') n from t group by 1"
        self.assertEqual(slowing([sql]), [])

    def test_a_group_is_one_row_that_is_written_only_if_it_changes(self):
        s = Server("--topic", "in=1", command="run")
        s.args.insert(0, s.file("job.lua", job_of(["select g, sum(x) n from t group by g"])))
        with s:
            for x, y, written in (1, 1, 1), (2, 1, 2), (2, 2, 2):
                s.produce("in", {"id": 1, "g": 1, "x": x, "y": y})
                s.settled("j")
                series = rf"leat_view_written_rows_total{{.*}} {written}\n"
                self.assertRegex(s.get("/metrics").body, series)

    def test_strict_accepts_earlier_editions_and_stated_intent(self):
        job = job_of(GROWING[:1])
        run("check", job, "--strict", code=1)
        self.assertIn("[view-rereads]", run("check", job_of(GROWING[:1], 3), "--strict").out)
        run("check", job.rstrip() + " -- leat: allow rereads", "--strict")
        run("check", job.replace("[[", "[[ -- leat: allow rereads\n"), "--strict")
        run("check", job.replace("true", "true, full_scan = true"), "--strict")


class StoredViews(unittest.TestCase):
    def golden(self, level):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        view_stages.unpack(folder, level)
        return folder

    def go_on(self, folder, end, **env):
        s = server(folder, view_stages.JOB)
        s.env = {**(s.env or {}), **env}
        with s:
            s.produce("sales", {"id": 1, "stall": "a", "price": 0})
            s.settled("market")
            s.produce("sales", {"id": 4, "stall": "a", "price": 0})  # changes only hidden columns
            s.settled("market")
            published = s.consume("prices")[view_stages.N_PUBLISHED :]
        self.assertEqual(published, [{"stall": "a", "n": 2, "s": 2}])
        stages = "select * from _leat_parts where kind in ('view', 'stage') order by kind, name"
        self.assertEqual(rows(folder, stages), rows(self.golden(end), stages))

    def test_views_are_converted_in_place_and_publish_nothing(self):
        self.go_on(self.golden(1), 2)
        self.go_on(self.golden(2), 2)

    @needs_test_build
    def test_the_stages_of_level_1_are_those_of_the_previous_release(self):
        folder = self.golden(1)
        self.go_on(folder, 1, LEAT_FAIL="view_rereads")
        self.go_on(folder, 2)

    def test_a_cluster_keeps_the_stages_of_level_1_until_a_start_at_level_2(self):
        topics = "--topic", "sales=1", "--topic", "prices=1"
        c = self.enterContext(Cluster("--hold-level", *topics, jobs={"j.lua": view_stages.JOB}))
        hashes = "select name, content from _leat_parts where kind = 'view' order by name"

        def expect(level, n):
            def query(sql):
                wait = "--min-position", position, "--wait", "60s"
                out = leader.leat("query", "market", sql, "--csv", *wait).out
                return [tuple(line.split(",")) for line in out.splitlines()[1:]]

            leader = c.settle()
            leader.wait_job("market", lambda job: job["state"] == "running")
            position = leader.produce("sales", {"id": n, "stall": "a", "price": n})
            self.assertEqual(query("select * from kinds"), [("a", str(n), str(n * (n + 1) // 2))])
            self.assertEqual(query(hashes), rows(self.golden(level), hashes))

        expect(1, 1)
        leat("nodes", "raise", "--data", c.leader().data)
        c.until("the level has risen",
                lambda: all(n.get("/status").json["level"] > 1 for n in c.nodes))
        expect(1, 2)
        c.hand_over(c.followers()[0])
        expect(2, 3)

    def test_verify_compares_the_views_of_each_level(self):
        for level in 1, 2:
            [path] = Path(self.golden(level)).glob("**/jobs/market/1.db")
            with contextlib.closing(sqlite3.connect(path)) as db:
                db.executescript("update kinds set n = 7")
            self.assertIn("view kinds", leat("verify", str(path.parents[2]), code=1).out)


if __name__ == "__main__":
    main()
