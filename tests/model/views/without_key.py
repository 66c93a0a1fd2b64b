#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Views without `key` keep duplicates and never show hidden columns. Wide sums are exact."""

import decimal
import json
import random
import sqlite3
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.model.views.view_case import lua
from tests.support.live_query_client import Subscriber
from tests.support.server import Server, leat, main

TABLE = "id integer primary key, name text, team integer"
ROWS = [
    {"id": 1, "name": "Ann", "team": 1},
    {"id": 2, "name": "Ann", "team": 1},
    {"id": 3, "name": "Bo", "team": 2},
]
VIEWS = {
    "v": "select name, team from p order by name",
    "w": "select team from p",
    "names": "select name from p",
    "sizes": "select team, count(*) as n from p group by team",
    "tags": "select j.value from p, json_each(json_array(name, name)) j",
    "pairs": "select a.id, b.id, a.id + 1 from p a join p b using (team)",
}
PLAIN = "select *, lower(name) as low from v"
JOB = f"""job "j" {{ version = 1 }}
from "p" :into(table "p" [[ {TABLE} ]])
view "plain" [[ {PLAIN} ]]
query "all" {{ sql = "select * from v" }}
""" + "".join(
    f'local {v} = view "{v}" [[ {q} ]] {{ materialized = true }}\n' for v, q in VIEWS.items()
)
QUERIES = [
    "select * from v",
    "select * from tags",
    "select count(all name) as n from v",
    "select * from (select * from v order by name limit 2 offset 1)",
    "select * from (select * from v order by name limit -1 offset 2)",
    "select distinct * from v",
    "select distinct x.* from v x",
    "select distinct * from plain",
    "select * from v union select * from v",
    "select * from v natural join w",
    "select * from v a natural left join v b natural join sizes",
    "select * from names natural join w",
    "select id from p where team in (select * from w)",
    'select id, "id:1" as other, "a.id + 1" as next from pairs',
    'select "id:1" as other from (select * from (select a.id, b.id from p a, p b), w)',
]
WRITES = [
    "insert into out select 1, count(*) from (select distinct * from v)",
    "with c as (select * from v) insert into out select 2, count(*) from c natural join w",
    "update out set n = n + (select count(*) from v natural join w where team = out.id)",
    "update out set n = -n from names natural join w where name = 'Bo' and team = out.id",
]
SEND = "".join(f't:send("p", {lua(row)})\n' for row in ROWS)


def model():
    db = sqlite3.connect(":memory:")
    db.row_factory = sqlite3.Row
    db.execute(f"create table p ({TABLE})")
    db.execute("create table out (id integer primary key, n integer)")
    db.executemany("insert into p values (:id, :name, :team)", ROWS)
    for name, sql in (VIEWS | {"plain": PLAIN}).items():
        db.execute(f"create view {name} as {sql}")
    return db


def ordered(db, sql):
    width = len(db.execute(sql).description)
    return f"{sql} order by {', '.join(str(i + 1) for i in range(width))}"


def expect(db, sql, actual=None):
    return f"t:rows({lua(actual or sql)}, {lua([dict(row) for row in db.execute(sql)])})\n"


def run(command, job, *flags, **more):
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "j.lua").write_text(job)
        done = leat(command, f"{folder}/j.lua", *flags, **more)
    return " ".join((done.out + done.err).split())


def with_test(job, body):
    return f'{job}\ntest("rows", function(t)\n{body}end)\n'


class HiddenKeys(unittest.TestCase):
    def test_queries_and_views_see_only_the_columns_of_the_select(self):
        db, job, body = model(), JOB, SEND
        for i, sql in enumerate(QUERIES):
            job += f'view "m{i}" [[ {sql} ]] {{ materialized = true, full_scan = true }}\n'
            db.execute(f"create view m{i} as {sql}")
            body += expect(db, ordered(db, sql)) + expect(db, ordered(db, f"select * from m{i}"))
        run("test", with_test(job, body), "--chaos")

    def test_so_do_the_statements_of_functions(self):
        db, body = model(), SEND
        job = (
            JOB
            + """table "out" [[ id integer primary key, n integer ]]
            from "sql" :map(function(r, ctx)
              local rows = ctx.db:sql(r.sql)
              assert(not r.n or #rows == r.n, r.sql)
            end)"""
        )
        for sql in QUERIES:
            body += f't:send("sql", {lua({"sql": sql, "n": len(db.execute(sql).fetchall())})})\n'
        for sql in WRITES:
            db.execute(sql)
            body += f't:send("sql", {lua({"sql": sql})})\n' + expect(db, "select * from out")
        run("test", with_test(job, body + 't:rows("select message from _leat_parked", {})\n'))

    def test_sql_that_cannot_be_analyzed_gets_a_warning(self):
        for sql, is_warned in (
            ("select name from v left natural join w", True),
            ("select distinct * from (v) x", True),
            ("select distinct * from (select 1 a), (select 2 a), v", True),
            ("select count(*) from (v) x", False),
            ("select distinct * from v", False),
        ):
            with self.subTest(sql):
                job = JOB + f'from "q" :map(function(r, ctx) ctx.db:sql "{sql}" end)'
                job = with_test(job, 't:send("q", { id = 1 })')
                self.assertEqual("hidden columns" in run("test", job), is_warned)
                job = JOB + f'view "other" "{sql}"'
                self.assertEqual("hidden columns" in run("check", job), is_warned)

    def test_control_duplicates_are_lost_without_the_hidden_key(self):
        job = with_test(JOB, SEND)
        run("test", job)
        run("test", job, env={"LEAT_FAIL": "view_merges_duplicates"}, code=1)

    def test_whatever_addresses_rows_needs_a_declared_key(self):
        for use in (
            'VIEW:changes():to "t"',
            'VIEW:changelog():to "t"',
            'from "q" :join(VIEW, { as = "r", on = "team" }) :to "t"',
            'from "q" :map(function(r, ctx) return ctx.db.VIEW:get(1) end) :to "t"',
            'VIEW:postgres "bi"',
        ):
            for view, advice in (("v", "rows can repeat"), ("sizes", 'Add key = { "team" }')):
                with self.subTest(use=use, view=view):
                    self.assertIn(advice, run("check", JOB + use.replace("VIEW", view), code=1))

    def test_an_order_without_a_limit_gets_a_warning(self):
        self.assertIn("[view-order-ignored]", run("check", JOB))

    def test_a_live_query_follows_duplicates(self):
        s = Server("--topic", "p=1", command="run")
        s.args.append(s.file("j.lua", JOB))
        with s:
            s.produce("p", *({"id": i, "name": "Ann", "team": -i} for i in range(1500)))
            s.settled("j")
            live = Subscriber(s, "/v1/jobs/j/sql", {"sql": "select * from v where team > 0"})
            self.addCleanup(live.close)
            for key, team, count in ((1, 1, 1), (2, 1, 2), (3, 1, 3), (1, 0, 2)):
                s.produce("p", {"id": key, "name": "Ann", "team": team})
                live.reach([{"name": "Ann", "team": 1}] * count)

    def test_the_comparison_with_plain_sql_can_sort_a_full_join_in_a_union(self):
        view = """view "u" [[ select +a.id from p a left join p b on b.id = a.team
            where not exists (select 1 from p c where c.team = b.team)
            union all select 0 from p x full join p y using (team) ]] { materialized = true }"""
        rows = 't:rows("select count(*) as n from u", { { n = 5 } })'
        run("test", with_test(JOB + view, SEND + rows))

    def test_explain_shows_the_keys(self):
        text = run("explain", JOB)
        self.assertIn("view v materialized hidden key", text)
        self.assertIn("view sizes materialized derived key=team", text)

    def test_a_server_through_a_switch_and_a_reload(self):
        s = Server("--topic", "p=1", "--topic", "ids=1")
        s.args.append(s.file("j.lua", JOB))
        with s:
            s.produce("p", *ROWS)
            s.settled("j")
            db = model()
            for sql in (ordered(db, sql) for sql in QUERIES):
                answer = s.leat("query", "j", sql, "--json").out
                self.assertEqual(json.loads(answer), [dict(r) for r in db.execute(sql)])
            for path in ("/q/j/all", "/v1/jobs/j"):
                answer = s.request("GET", path)
                self.assertEqual(answer.status, 200)
                self.assertNotIn("_leat_source", str(answer.json))
            self.assertIn("has no key", leat("why", "j", "v", "Ann", "--data", s.data, code=2).err)
            leat("why", "j", "sizes", "1", "--data", s.data)

            job = JOB.replace("version = 1", "version = 2")
            s.file("j.lua", job)
            leat("reload", "j", "--data", s.data)
            s.wait_job("j", lambda j: j["version"] == 2 and j["state"] == "running")
            self.assertEqual(len(s.get("/q/j/all").json), len(ROWS))

            # The old rows had no key, so they get no tombstones.
            keyed = 'select id from p ]] { key = "id",'
            s.file("j.lua", job.replace(VIEWS["w"] + " ]] {", keyed) + 'w:changes():to "ids"')
            leat("reload", "j", "--data", s.data)
            s.produce("p", {"id": 4})
            s.settled("j")
            self.assertEqual(s.consume("ids"), [{"id": i} for i in range(1, 5)])
            s.terminate()
            leat("verify", "--data", s.data)


class WideSums(unittest.TestCase):
    JOB = """job "j"
    from("m", { changelog = true }) :into(table "m" [[ id integer primary key, x decimal(38,%d) ]])
    view "total" [[ select sum(x) as s, avg(x) as a from m ]] { materialized = true }
    view "halves" [[ select id %% 2, sum(x) filter (where id > 1), avg(x) filter (where id > 0)
      from m group by 1 ]] { materialized = true }
    """

    @staticmethod
    def send(key, x):
        return f't:send("m", {lua({"id": key, "x": x}) if x else "nil"}, {{ key = "{key}" }})\n'

    def test_the_sum_equals_that_of_python(self):
        r = random.Random(1)
        for scale in (0, 2, 9, 20, 38):
            rows, body = {}, ""
            for _ in range(60):
                key, bound = r.randrange(6), 10 ** r.randint(1, 37)
                rows[key] = r.randrange(-bound, bound) if key == 0 or r.random() < 0.7 else None
                live = [x for x in rows.values() if x is not None]
                x, total = (
                    None if n is None else f"{decimal.Decimal(f'{n}e-{scale}'):f}"
                    for n in (rows[key], sum(live) if live else None)
                )
                body += (
                    self.send(key, x) + f't:rows("select s from total", {lua([{"s": total}])})\n'
                )
            run("test", with_test(self.JOB % scale, body))

    def test_an_overflow_lasts_only_while_the_result_is_too_large(self):
        most = "9" * 38
        body = self.send(1, most) + self.send(2, most) + 't:view_errors { { view = "total" } }\n'
        body += self.send(3, f"-{most}") + self.send(4, "-1") + "t:view_errors {}\n"
        body += f't:rows("select s from total", {lua([{"s": most[:-1] + "8"}])})\n'
        run("test", with_test(self.JOB % 0, body))
        self.assertNotIn("work the group", run("explain", self.JOB % 0))


if __name__ == "__main__":
    main()
