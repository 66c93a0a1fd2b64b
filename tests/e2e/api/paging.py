#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Keyset paging returns each row once, in the order of the unpaged query."""

import json
import os
import random
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.upgrade.job_files import run
from tests.support.ledger import paged_rows, pages
from tests.support.runner import size
from tests.support.server import Server, leat, main

TABLES = """
job "j" { edition = 4, shards = "by key" }
local input = from "in" { key = "id" }
input:into(table "t" [[ id integer primary key, n integer, f real, s text, c text collate nocase,
  d decimal(9,2), w decimal(30,4), at time, us time(6), b bool, x any ]]
  { index = { "n desc, s", "c", "at" } })
"""
DERIVED = """
input:by "id" :aggregate { total = sum "dec(d)", latest = max "time(at)" } :into "sums"
view "stored" [[ select id, c, d, at from t ]] { materialized = true, key = "id" }
"""
VALUES = {
    "n": [-(2**63), 0, 9, 10, 2**63 - 1],
    "f": [-1.5, 0.1, 0.1 + 2**-55, 3.0, 1e300],
    "s": ["", "a", "A", "a ", "10", "9", "é&=?", "a\0b"],
    "c": ["ann", "Ann", "BOB", "bob", "_"],
    "d": ["-2.50", "9.5", "9.50", "10.00"],
    "w": ["-1", "-10", "9.5", "12345678901234567890123.0001"],
    "at": ["1969-01-01T00:00:00Z", "2026-01-01T00:00:00.001Z", "2026-01-01T00:00:00Z"],
    "us": ["2026-01-01T00:00:00.000001Z", "2026-01-01T00:00:00.000002Z"],
    "b": [True, False],
    "x": [1, 1.5, "1", "a", 10],
}
# Statements in which `id` is unique, and their other columns.
SELECTS = {
    "select * from t": list(VALUES),
    "select * from t where id % 3 > 0": list(VALUES),
    "select * from sums": ["total", "latest"],
    "select * from stored": ["c", "d", "at"],
    "select a.id, a.c, z.s, z.d * 2 as d from t a left join t z on z.id = a.id + 9": [*"csd"],
    "select min(id) as id, c, sum(d) as d, max(at) as at from t group by c, b": ["c", "d", "at"],
    "select id, c, x from t union all select -id, s, n from t": ["c", "x"],
    "select id, x, s from t union all select -id, s, lower(c) from t": ["x", "s"],
    "select id, s, n, f from t union all select -id, n, s, n from t": ["s", "n", "f"],
    "select id, c, s from t union select -id, s, c from t": ["c", "s"],
    "select id, rank() over (order by n) as r, lower(s) as s from t": ["r", "s"],
    "select id, n from t order by id desc limit 17": ["n"],
}
PLAIN = """
query "by_n" { page = "n desc, id", params = { least = "integer = 0" }, path = "/from/:least",
               sql = "select id, n from t where id >= :least -- the end" }
query "twin" { page = "n desc, id", sql = "select id, n from t;" }
query "tied" { page = "c", sql = "select id, c from t" }
"""
ROWS = [{"id": i, "n": i % 4 or None, "c": "aAb"[min(i, 2)]} for i in range(250)]


def random_order(rng, columns):
    terms = []
    for column in [*rng.sample(columns, rng.randint(1, min(3, len(columns)))), "id"]:
        collations = ["", "", " collate nocase", " collate rtrim", " collate binary"]
        terms.append(
            column
            + (rng.choice(collations) if column in ("s", "c") else "")
            + rng.choice(["", " asc", " desc", " DESC"])
            + rng.choice(["", "", " nulls first", " nulls last"])
        )
    return ", ".join(terms)


class Case(unittest.TestCase):
    def serve(self, queries, rows, *args, fail=""):
        self.server = s = Server("--topic", "in=2", *args, command="run", env={"LEAT_FAIL": fail})
        s.args.append(s.file("j.lua", TABLES + queries))
        self.enterContext(s)
        self.write(*rows)
        return s

    def write(self, *rows):
        self.position = self.server.produce("in", *rows, key="id")

    def get(self, path, **headers):
        while True:
            response = self.server.get(path, {"Leat-Min-Position": self.position, **headers})
            if response.status != 504:
                return response


class Orders(Case):
    def test_pages_equal_the_unpaged_order(self):
        seed = int(os.environ.get("LEAT_SEED", size(1, random.randrange(10**9))))
        print("LEAT_SEED", seed)
        rng = random.Random(seed)
        rows = [
            {"id": i} | {k: rng.choice([*v, None]) for k, v in VALUES.items()} for i in range(1, 41)
        ]
        cases = [(sql, random_order(rng, SELECTS[sql])) for sql in [*SELECTS] * size(6, 40)]
        queries = [
            f'query "q{i}" {{ page = "{order}", sql = "{sql}" }}\n'
            for i, (sql, order) in enumerate(cases)
        ]
        s = self.serve(DERIVED + "".join(queries), rows)
        for i, (sql, order) in enumerate(cases):
            with self.subTest(sql=sql, page=order):
                paged = paged_rows(self.get, f"/q/j/q{i}?limit={rng.randint(1, 9)}")
                whole = {"sql": f"select * from ({sql}) order by {order}"}
                self.assertGreater(len(paged), 5)
                self.assertEqual(paged, s.request("POST", "/v1/jobs/j/sql", whole).json)

    def test_merged_pages_equal_the_unpaged_order(self):
        rng = random.Random(int(os.environ.get("LEAT_SEED", 1)))
        rows = [{"id": i} | {k: rng.choice(v) for k, v in VALUES.items()} for i in range(30)]
        sql = "select id, c, s collate nocase as s, d, w, x from t"
        orders = ["c, id", "s, id", *(random_order(rng, [*"cccsdwx"]) for _ in range(size(8, 80)))]
        recursive = "with r(k) as (select 1 union select k from r) select rows.* from rows, r"
        cases = [(merge, x) for x in orders for merge in ("select * from rows", recursive)]
        queries = [
            f'query "q{i}" {{ page = "{order}", sql = "{sql}", merge = "{merge}" }}\n'
            for i, (merge, order) in enumerate(cases)
        ]
        s = self.serve("".join(queries), rows)
        for i, (merge, order) in enumerate(cases):
            with self.subTest(merge=merge, page=order):
                paged = paged_rows(self.get, f"/q/j/q{i}?limit=7")
                whole = {"sql": f"select * from ({sql}) order by {order}"}
                self.assertEqual(paged, s.request("POST", "/v1/jobs/j/sql", whole).json)

    def test_a_later_page_reads_no_earlier_row(self):
        """Rows before the cursor get a value for which the condition fails with an overflow."""
        query = """query "q" { page = "n desc, s, id",
            sql = "select id, n, s from t where abs(x) >= 0" }"""
        rows = [{"id": i, "n": 2 - i // 20 or None, "s": f"{i // 7}", "x": 0} for i in range(60)]
        self.serve(query, rows)
        seen = []
        for page in pages(self.get, "/q/j/q?limit=9"):
            seen += [row["id"] for row in page]
            self.write(*(row | {"x": -(2**63)} for row in page))
        self.assertEqual(seen, list(range(60)))
        self.assertIn("overflow", self.get("/q/j/q").body)

    def test_shards_are_paged_after_the_merge(self):
        query = """query "q" { page = "c desc, id", params = { least = "integer" },
            sql = "select id, c from t where id >= :least", merge = "select * from rows" }"""
        s = self.serve(query, ROWS, "--shards", "j=2")
        ids = [*range(2, 250), 1]
        self.assertEqual([r["id"] for r in paged_rows(self.get, "/q/j/q?least=1")], ids)
        self.assertEqual([r["id"] for r in self.get("/q/j/q.json?least=1").json], ids)
        after = "after=" + self.get("/q/j/q?least=1").headers["Leat-Next"]
        self.assertEqual(self.get(f"/q/j/q?least=2&{after}").status, 400)
        local = s.leat("query", "j", "q", "-p", "least=1", "-p", after, "--json")
        self.assertEqual([r["id"] for r in json.loads(local.out)], ids[100:200])


class Groups(Case):
    """The ranges of these queries are part of the statement itself, if an index has their order."""

    JOB = """input:into(table "g" [[ id integer primary key, n integer, f real, s text,
        c text collate nocase, d decimal(9,2), w decimal(30,4), at time, b bool, x any ]]
        { index = { "n, s", "s desc, d", "c, b", "d", "at desc, n", "x", "f, c", "w" } })
      view "priced" [[ select id, n, s, d, d * 2 as twice from g where d > 0 ]]"""
    KEYS = ["n", "n s", "s", "s d", "c", "c b", "d", "at", "at n", "x", "f", "f c", "w", "b"]
    AGGREGATES = ["count(*)", "sum(d)", "max(at)", "min(c)", "sum(w)", "avg(f)", "max(x)", "id",
                  "count(distinct s)", "group_concat(id)", "json_group_array(d)",
                  "count(*) filter (where b)"]  # fmt: skip
    OTHERS = [
        ("select g.id, g.at, count(t.id) k from g left join t on t.n = g.n group by g.id", "at id"),
        ("select g.id, g.c, group_concat(t.id) k from g join t using (s) group by g.id", "c id"),
        ("select g.id, g.c, max(t.d) k from g left join t on t.id = g.n group by g.id", "id"),
        ("select t.n, count(*) k from t right join g on t.id = g.id + 9 group by t.n", "n"),
        ("select n, s, sum(twice) k from priced group by 1, 2", "n s"),
        ("select s, count(*) k from g where n = 9 group by n, s", "s"),
        ("select n % 3 as m, count(*) k from g group by m", "m"),
        ("select s collate nocase as s, count(*) k from g group by 1", "s"),
        ("select n, count(*) k from g group by n order by k", "k n"),
        ("select n, rank() over (order by count(*)) k from g group by n", "n"),
        ("select n, count(*) k from g group by n order by n limit 4", "n"),
        ("select distinct n, count(*) > 0 as k from g group by n, s", "n"),
        ("with u(s) as (select s from g union all select c from g) select distinct s from u", "s"),
    ]

    def statement(self, rng):
        keys = rng.choice(self.KEYS).split()
        where = rng.choice(["", "", "where id % 5 > 0", "where b or id % 2"])
        if rng.random() < 0.25:
            return f"select distinct {', '.join(keys)} from g {where}", keys
        chosen = rng.sample(self.AGGREGATES, rng.randint(1, 2))
        results = ", ".join(keys + [f"{x} as a{i}" for i, x in enumerate(chosen)])
        groups = ", ".join(rng.sample(keys, len(keys)))
        having = rng.choice(["", "", "having count(*) > 1", "having sum(d) > 9.5"])
        return f"select {results} from g {where} group by {groups} {having}", keys

    def test_pages_equal_the_unpaged_result(self):
        seed = int(os.environ.get("LEAT_SEED", size(1, random.randrange(10**9))))
        print("LEAT_SEED", seed)
        rng = random.Random(seed)
        rows = [
            {"id": i} | {k: rng.choice([*v, None]) for k, v in VALUES.items()} for i in range(120)
        ]
        statements = [self.statement(rng) for _ in range(size(100, 400))]
        cases = []
        for sql, keys in statements + [(sql, keys.split()) for sql, keys in self.OTHERS] * 3:
            usual = rng.choice(["", " desc"])
            order = ", ".join(
                key
                + (" collate binary" if key == "c" and rng.random() < 0.2 else "")
                + rng.choice([usual] * 4 + ["", " desc"])
                + rng.choice([""] * 4 + [" nulls first", " nulls last"])
                for key in keys
            )
            cases.append((sql, order))
        queries = [
            f'query "q{i}" {{ page = "{order}", sql = "{sql}" }}\n'
            for i, (sql, order) in enumerate(cases)
        ]
        s = self.serve(self.JOB + "".join(queries), rows)
        for i, (sql, order) in enumerate(cases):
            with self.subTest(sql=sql, page=order):
                paged = paged_rows(self.get, f"/q/j/q{i}?limit={rng.randint(1, 6)}")
                whole = {"sql": f"select * from ({sql}) order by {order}"}
                self.assertGreater(len(paged), 1)
                self.assertEqual(paged, s.request("POST", "/v1/jobs/j/sql", whole).json)

    def test_a_materialized_cte_still_filters_first(self):
        valid = "(select g.n, g.s from g join t using (id) where json_valid(t.s))"
        count = "select n, count(*) as k from v where json_extract(s, '$') > 0 group by n"
        queries = f"""
          view "valid" [[ with m as materialized {valid} select * from m ]]
          query "own" {{ page = "n", sql = "with v as materialized {valid} {count}" }}
          query "of_view" {{ page = "n", sql = "with v as (select * from valid) {count}" }}"""
        self.serve(self.JOB + queries, [{"id": i, "n": i, "s": s} for i, s in enumerate("1x2")])
        for name in "own", "of_view":
            self.assertEqual(self.get(f"/q/j/{name}").json, [{"n": 0, "k": 1}, {"n": 2, "k": 1}])

    def test_control_a_backward_scan_reverses_lists(self):
        query = """query "q" { page = "n desc",
                               sql = "select n, group_concat(id) as ids from g group by n" }"""
        for fail, ids in ("", "1,2"), ("page_ignores_scan_order", "2,1"):
            self.serve(self.JOB + query, [{"id": 1, "n": 5}, {"id": 2, "n": 5}], fail=fail)
            self.assertEqual(self.get("/q/j/q").json, [{"n": 5, "ids": ids}])


class Requests(Case):
    def test_unchanged_rows_come_once_during_writes(self):
        self.serve(PLAIN, ROWS)
        seen = []
        for k, page in enumerate(pages(self.get, "/from/50?limit=30")):
            seen += [row["id"] for row in page if row["id"] < 240]
            self.write(*({"id": i, "n": (i + k) % 5} for i in range(240, 255 + k)))
        self.assertEqual(sorted(seen), list(range(50, 240)))

    def test_mistakes_are_refused(self):
        self.serve(PLAIN, ROWS)
        cursor = self.get("/q/j/by_n").headers["Leat-Next"]
        for target in (
            *(f"by_n?after={bad}" for bad in ("x", "%20!", cursor[:-2], "A" + cursor[1:])),
            *(f"by_n?limit={bad}" for bad in ("0", "1001", "x", "1&limit=2")),
            f"twin?after={cursor}",
            f"by_n?least=1&after={cursor}",
        ):
            response = self.get(f"/q/j/{target}")
            self.assertEqual((response.status, response.json["code"]), (400, "parameter"), target)
        tie = self.get("/q/j/tied?limit=1")
        self.assertEqual((tie.status, tie.json["code"]), (500, "page-order"))
        self.assertEqual(self.get("/q/j/tied?limit=2").status, 200)

    def test_all_readers_agree(self):
        s = self.serve(PLAIN, ROWS)
        rows, first = paged_rows(self.get, "/q/j/by_n"), self.get("/q/j/by_n")
        self.assertEqual((len(rows), first.json), (250, rows[:100]))
        self.assertEqual(self.get("/q/j/by_n.json").json, rows)
        self.assertEqual(self.get("/q/j/by_n.json?limit=3").json, rows[:3])
        for where in ("--data", s.data), ("--http", s.http):
            command = ("query", "j", "by_n", "--json", *where)
            page = leat(*command)
            self.assertEqual(page.out, first.body)
            self.assertEqual(re.search(r"after=(\S+)", page.err)[1], first.headers["Leat-Next"])
            self.assertEqual(json.loads(leat(*command, "--all").out), rows)
            self.assertEqual(json.loads(leat(*command, "--all", "-p", "limit=70").out), rows)
        with s.events("/q/j/by_n?limit=2") as live:
            self.assertEqual(live.until("rows").json, rows[:2])
            self.assertTrue(live.until("about").json["truncated"])

    def test_a_cached_last_page_learns_of_a_next_one(self):
        self.serve(PLAIN, ROWS)
        cached = {"If-None-Match": self.get("/q/j/twin?limit=250").headers["ETag"]}
        self.assertEqual(self.get("/q/j/twin?limit=250", **cached).status, 304)
        self.write({"id": 999})
        self.assertEqual(self.get("/q/j/twin?limit=250", **cached).status, 200)

    def test_changed_settings_are_planned_and_reloaded(self):
        s = self.serve(PLAIN, ROWS)
        cursor = self.get("/q/j/twin").headers["Leat-Next"]
        changed = PLAIN.replace("n desc", "n").replace('page = "c"', 'rows = "all", timeout = "9m"')
        plan = leat("plan", s.file("changed.lua", TABLES + changed), "--data", s.data).out
        for word in "twin", "page", "rows", "timeout":
            self.assertIn(word, plan)
        s.file("j.lua", TABLES + changed)
        leat("reload", "j", "--data", s.data)
        self.assertEqual(self.get(f"/q/j/twin?after={cursor}").status, 400)
        self.assertEqual(len(self.get("/q/j/tied").json), 250)

    def test_control_without_ranges_of_nulls_rows_are_lost(self):
        self.serve(PLAIN, ROWS, fail="page_ignores_nulls")
        self.assertLess(len(paged_rows(self.get, "/q/j/twin")), 250)

    def test_control_without_the_test_for_ties_rows_are_lost(self):
        self.serve(PLAIN, ROWS, fail="page_ignores_ties")
        self.assertLess(len(paged_rows(self.get, "/q/j/tied")), 250)


class OtherFeatures(Case):
    def test_json_booleans_and_hidden_keys(self):
        selects = [
            "select id, b, n > 1 as big, json_object('b', b, 'd', d) as doc from t",
            "select * from keyless",
            "select k.*, t.c from keyless k join t using (id)",
            "select * from keyless union all select -1, b, 0, '[]' from t where id = 1",
        ]
        job = """view "keyless" [[ select id + 0 as id, b, n > 1 as big, json_array(b, d) as doc
                                   from t ]] { materialized = true }"""
        for i, sql in enumerate(selects):
            job += f"""
                query "p{i}" {{ page = "big desc, b, doc, id", sql = [[{sql}]] }}
                query "u{i}" {{ sql = [[{sql} order by 3 desc, 2, 4, 1]] }}"""
        rows = [{"id": i, "n": i % 4 or None, "b": i % 3 > 0, "d": "1.50"} for i in range(900)]
        s = self.serve(job, rows)
        for i in range(len(selects)):
            expected = self.get(f"/q/j/u{i}")
            self.assertNotIn("_leat", expected.body)
            paged = paged_rows(self.get, f"/q/j/p{i}")
            self.assertTrue(json.dumps(paged) == json.dumps(expected.json), paged[0])
            self.assertTrue(self.get(f"/q/j/p{i}.json").body == expected.body, i)
            csv = self.get(f"/q/j/u{i}", Accept="text/csv").body
            self.assertTrue(self.get(f"/q/j/p{i}.csv").body == csv, i)
            command = ("query", "j", f"p{i}", "--all", "--csv")
            self.assertTrue(s.leat(*command).out == leat(*command, "--http", s.http).out, i)

    def test_a_keyed_live_query_follows_its_page(self):
        query = """query "q" { page = "id", params = { n = "integer" },
                               sql = "select id from t where n = :n" }"""
        s = self.serve(query, [{"id": i, "n": 1} for i in (10, 20, 30, 40)])
        cursor = self.get("/q/j/q?n=1&limit=2").headers["Leat-Next"]
        with s.events(f"/q/j/q?limit=2&after={cursor}&n=1") as live:
            self.assertEqual(live.until("rows").json, [{"id": 30}, {"id": 40}])
            self.assertFalse(live.until("about").json["truncated"])
            self.write({"id": 50, "n": 1})
            self.assertTrue(live.until("about").json["truncated"])
            self.write({"id": 30, "n": 2})
            self.assertFalse(live.until("about").json["truncated"])

    def test_extensions_long_cursors_and_openapi(self):
        queries = """query "echo" { path = "/x/y/:c", params = { c = "text" }, sql = "select :c c" }
                     query "twin.json" { sql = "select 1 as other" }
                     query "long" { page = "s, id", sql = "select id, s from t" }"""
        s = self.serve(PLAIN + queries, [{"id": i, "s": "x" * 4000} for i in range(3)])
        self.assertEqual(self.get("/q/j/twin.csv").body, "id,n\n0,\n1,\n2,\n")
        self.assertEqual(self.get("/x/y/twin.csv").json[0]["c"], "twin.csv")
        self.assertEqual(self.get("/q/j/twin.json").json, [{"other": 1}])
        remote = leat("query", "j", "twin", "--all", "--json", "--http", s.http)
        self.assertEqual(remote.out, self.get("/q/j/twin").body)
        self.assertEqual(self.get("/q/j/unknown.csv").status, 404)
        self.assertEqual(len(paged_rows(self.get, "/q/j/long?limit=1")), 3)
        responses = s.get("/openapi.json").json["paths"]["/q/j/twin"]["get"]["responses"]
        self.assertEqual(set(responses), {"200", "500", "507", "default"})

    def test_a_job_test_follows_cursors_and_checks_the_order(self):
        test = """test("pages", function(t)
          for id = 1, 3 do t:send("in", { id = id, n = id }, { key = tostring(id) }) end
          local after = t:query("twin", { limit = 2 }, { { id = %d }, { id = %d } })
          assert(t:query("twin", { after = after }, { { id = 1 } }) == nil)
        end)"""
        for shards in (), ("--shards", "2"):
            run("test", TABLES + PLAIN + test % (3, 2), *shards)
            run("test", TABLES + PLAIN + test % (2, 3), *shards, code=1)


class Check(unittest.TestCase):
    BLOG = """job "j" { edition = 4 }
        from "u" :into(table "users"
                         "id integer primary key, name text not null unique, mail text unique")
        from "f" :into(table "follows" "fan integer, star integer, primary key (fan, star)")
        from "a" :into(table "articles" "id integer primary key, author integer, at time")
        from "v" :by "who" :aggregate { n = count(), mean = avg "x" } :into "visits"
        query "q" { %s }"""

    def test_an_order_without_a_key_is_warned_of(self):
        feed = """select a.*, u.name from articles a join follows f on f.star = a.author
                  left join users u on u.id = a.author"""
        for sql, page, is_unique in (
            (feed + " where f.fan = 7", "at desc, id", True),
            (feed + " join users me on me.id = fan where me.mail = 'a'", "at desc, id", True),
            (feed + " group by a.id", "at desc, id", True),
            (feed, "at desc, id", False),
            (feed + " where f.fan = 7", "at desc", False),
            ("select * from users", "name", True),
            ("select * from users", "mail", False),
            ("select * from visits", "n desc, who", True),
            ("select distinct star from follows", "star", True),
            ("select id from users union select id from articles", "id", True),
            ("select id from users union all select id from articles", "id", False),
        ):
            out = run("check", self.BLOG % f'page = "{page}", sql = [[{sql}]]').out
            self.assertEqual("do not prove" not in out, is_unique, (sql, page))

    def test_mistakes_are_refused(self):
        for settings, message in (
            ('page = "nam"', "did you mean"),
            ('page = "lower(name)"', "result columns"),
            ('page = "id,"', "result columns"),
            ('page = "name collate french"', "collation"),
            ('page = "id", one = true', "cannot be combined"),
            ('page = "id", rows = "all"', "cannot be combined"),
            ('rows = "all", one = true', "cannot be combined"),
        ):
            refused = run("check", self.BLOG % f'{settings}, sql = "select * from users"', code=1)
            self.assertIn(message, " ".join(refused.err.split()))


if __name__ == "__main__":
    main()
