#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A page of a merged query reads one page in each shard, and equals that of all merged rows."""

import json
import os
import random
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.api.paging import DERIVED, SELECTS, VALUES, Case, random_order
from tests.support import end_user_jobs
from tests.support.ledger import paged_rows, pages
from tests.support.runner import size
from tests.support.secured_server import SecuredServer
from tests.support.server import main

SHARDS = ("--shards", "j=2")
# Statements whose rows depend on other keys, so that shards give other rows than one job.
ACROSS_KEYS = (" join ", " group by ", " over ", " limit ")
ROWS = [{"id": i, "n": i % 7, "s": "tea " * (1 + i % 3), "c": "aAb"[i % 3]} for i in range(200)]
SEARCHED = """view "texts" [[ select id, s from t ]]
  { materialized = true, key = "id", search = { "s" } }
"""
PAD = "printf('%.*c', 100000, 'x') as pad"  # 200 such rows are more than a merge takes


def query(name, sql, merge, page):
    return f'query "{name}" {{ page = "{page}", sql = "{sql}", merge = "{merge}" }}\n'


class Pages(Case):
    def test_pages_equal_those_of_all_rows_and_those_without_shards(self):
        seed = int(os.environ.get("LEAT_SEED", size(1, random.randrange(10**9))))
        print("LEAT_SEED", seed)
        rng = random.Random(seed)
        rows = [{"id": i} | {k: rng.choice([*v, None]) for k, v in VALUES.items()}
                for i in range(1, 41)]
        cases = [(sql, random_order(rng, SELECTS[sql])) for sql in [*SELECTS] * size(2, 20)]
        cases += [("select * from t", f"{column}, id") for column in VALUES]
        cases += [("select * from sums", "total desc, id")]
        queries = "".join(query(f"few{i}", sql, "select * from rows", order)
                          + query(f"all{i}", sql, "select * from rows where 1", order)
                          for i, (sql, order) in enumerate(cases))
        one = self.serve(DERIVED, rows)
        one.settled("j")
        self.serve(DERIVED + queries, rows, *SHARDS)
        for i, (sql, order) in enumerate(cases):
            with self.subTest(sql=sql, page=order):
                limit = rng.randint(2, 12)
                paged = list(pages(self.get, f"/q/j/few{i}?limit={limit}"))
                self.assertEqual(paged, list(pages(self.get, f"/q/j/all{i}?limit={limit}")))
                if not any(word in sql for word in (*ACROSS_KEYS, " union ")):
                    whole = {"sql": f"select * from ({sql}) order by {order}"}
                    self.assertEqual([row for page in paged for row in page],
                                     one.request("POST", "/v1/jobs/j/sql", whole).json)

    def test_a_page_does_not_fetch_all_rows(self):
        cases = {
            "table": (f"select id, {PAD} from t", "select * from rows", "id"),
            "ordered": (f"select id, {PAD} from t", "select * from rows order by pad", "ID desc"),
            "computed": (f"select id, {PAD} from t", "select id % 2 as odd, id from rows r", "id"),
            "aggregate": (f"select *, {PAD} from sums", "select id from rows", "id"),
            "view": (f"select id, c, {PAD} from stored", "select id, c from rows", "c, id"),
            "groups": (f"select id, count(*) as n, {PAD} from t group by id",
                       "select id, n from rows", "id"),
            "search": (f"select id, rank, {PAD} from search('texts', 'tea')",
                       "select id, rank from rows", "rank, id"),
        }
        s = self.serve(DERIVED + SEARCHED + "".join(query(k, *x) for k, x in cases.items())
                       + query("filtered", cases["table"][0], "select * from rows where 1", "id"),
                       ROWS, *SHARDS)
        for name, (_, _, order) in cases.items():
            with self.subTest(name):
                first = self.get(f"/q/j/{name}?limit=3")
                self.assertEqual(first.status, 200, first.body)
                second = self.get(f"/q/j/{name}?limit=3&after={first.headers['Leat-Next']}")
                self.assertEqual(first.json + second.json, self.get(f"/q/j/{name}?limit=6").json)
                if order == "id":
                    self.assertEqual([row["id"] for row in second.json], [3, 4, 5])
        local = s.leat("query", "j", "computed", "-p", "limit=2", "--json")
        self.assertEqual([row["id"] for row in json.loads(local.out)], [0, 1])
        for path in "filtered?limit=3", "table?limit=200":
            self.assertEqual(self.get(f"/q/j/{path}").status, 413)
        self.assertEqual(self.get("/q/j/table?limit=3&after=x").status, 400)
        foreign = self.get("/q/j/computed?limit=3").headers["Leat-Next"]
        self.assertEqual(self.get(f"/q/j/table?limit=3&after={foreign}").status, 400)

    def test_an_export_has_all_rows_and_a_page_has_its_default_size(self):
        rows = [{"id": i} for i in range(450)]
        s = self.serve(query("q", "select id from t", "select * from rows", "id"), rows, *SHARDS)
        first = self.get("/q/j/q")
        self.assertEqual(first.json, rows[:100])
        self.assertEqual(self.get("/q/j/q.json").json, rows)
        self.assertEqual(self.get(f"/q/j/q.json?after={first.headers['Leat-Next']}").json,
                         rows[100:])
        self.assertEqual(json.loads(s.leat("query", "j", "q", "--all", "--json").out), rows)

    def other_merges(self, fail=""):
        """Returns the merges that need all rows and have wrong pages."""
        ids = range(len(ROWS))
        cases = {
            "select id from rows where id % 50 = 49": ids[49::50],
            "select -id as id from rows": sorted(-i for i in ids),
            "select id / 25 as id from rows group by 1": range(8),
            "select distinct id / 25 as id from rows": range(8),
            "select id from rows order by id desc limit 5": ids[-5:],
            "select a.id from rows a join rows b on b.id = a.id + 190": range(10),
            "select id from rows except select id - 1 from rows": ids[-1:],
            "with rows as (select 500 as id) select id from rows": [500],
            "select id, count(*) over () as n from rows": ids,
            "select id, (select count(*) from rows) as n from rows": ids,
        }
        self.serve("".join(query(f"q{i}", "select id from t", merge, "id")
                           for i, merge in enumerate(cases)), ROWS, *SHARDS, fail=fail)
        got = [paged_rows(self.get, f"/q/j/q{i}?limit=20") for i in range(len(cases))]
        return [merge for rows, (merge, want) in zip(got, cases.items())
                if [(r["id"], r.get("n", len(ROWS))) for r in rows]
                != [(i, len(ROWS)) for i in want]]

    def test_a_merge_that_does_more_than_pass_rows_on_gets_all_rows(self):
        self.assertEqual(self.other_merges(), [])

    def test_control_with_one_page_of_each_shard_it_would_be_wrong(self):
        self.assertEqual(len(self.other_merges("page_ignores_merge")), 9)

    def test_the_merge_adds_up_groups_and_finds_ties_between_shards(self):
        groups = "select n, count(*) as k from t group by n"
        self.serve(query("sums", groups, "select n, sum(k) as k from rows group by n", "n")
                   + query("tied", groups, "select * from rows", "n"), ROWS, *SHARDS)
        self.assertEqual(paged_rows(self.get, "/q/j/sums?limit=2"),
                         [{"n": n, "k": len(ROWS[n::7])} for n in range(7)])
        self.assertEqual(self.get("/q/j/tied?limit=3").json["code"], "page-order")

    def test_a_claim_selects_the_rows_of_a_view_in_every_shard_and_binds_the_cursor(self):
        s = SecuredServer(*end_user_jobs.OPTIONS, tls=False, auth=end_user_jobs.AUTH)
        s.file("jwks.json", end_user_jobs.KEYS)
        paged = f"""view "v" [[ select id, owner from t ]] {{ materialized = true }}
            query "others" {{ {end_user_jobs.MINE}, page = "id desc", merge = "select id from rows",
                              sql = "select * from v where owner <> :me" }}"""
        s.args[1:1] = [s.file("notes.lua", end_user_jobs.NOTES),
                       s.file("split.lua", end_user_jobs.SPLIT + paged)]
        end_user_jobs.fill(self.enterContext(s))
        ann, bob = end_user_jobs.user("ann"), end_user_jobs.user("bob")
        path = "/q/split/others?limit=2"
        self.assertEqual([row["id"] for row in paged_rows(lambda x: s.get(x, bob), path)],
                         [32, 31, 22, 21, 2, 1])
        after = s.get(path, ann).headers["Leat-Next"]
        self.assertEqual([s.get(f"{path}&after={after}", who).status for who in (ann, bob)],
                         [200, 400])


if __name__ == "__main__":
    main()
