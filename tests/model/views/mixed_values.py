#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A value keeps its meaning beside values of other types, whatever the query plan."""

import csv
import itertools
import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.upgrade.job_files import run
from tests.support.runner import needs_test_build
from tests.support.server import Server, main

HEAD = """job "j" { edition = %d }
local input, columns = from "in", "id integer primary key, c text, paid bool, d json"
input :into(table "t" (columns))
input :into(table "ix" (columns) { index = { "c", "json_extract(d, '$[0]')" } })
"""
ELEMENTS = [{"sku": 1}, [2], "[3]", "x", 0.1 + 0.2, None]
EACH = "from @ a, json_each(d) e"
# Selects whose column `v` has arrays, and the elements of all those arrays.
SHAPES = {
    f"select c, json_group_array(e.value) v {EACH} group by c": ELEMENTS,
    "select c, json_group_array(value) v from @, json_each(d) group by c": ELEMENTS,
    f"select c, json_group_array(json_object('k', e.value)) v {EACH} group by c": [
        {"k": x} for x in ELEMENTS
    ],
    f"select json_set('[]', '$[#]', (e.value)) v {EACH}": ELEMENTS,
    f"select json_array(e.value) v, count(*) n {EACH} group by e.value": ELEMENTS,
    f"select json_array(e.value) v, rank() over (partition by c order by key) n {EACH}": ELEMENTS,
    "select c, json_group_array(value) v from @, json_tree(d) where key = 1 group by c": [[2]],
    "select json_array(json_extract(d, '$[0]')) v from @ where json_extract(d, '$[0]') > ''": [
        ELEMENTS[0]
    ],
    "select json_array(d -> '$[0]') v from @ group by d -> '$[0]'": [ELEMENTS[0]],
}
CASES = [(sql.replace("@", t), want) for sql, want in SHAPES.items() for t in ("t", "ix")]
UNRELIABLE = [
    "select json_object('v', x) v from (select json_extract(d, '$[0]') x from t)",
    "select json_array(x) v from (select value x from t, json_each(d))",
    "select json_array(coalesce(value, 0)) v from t, json_each(d)",
    "select json_array(max(json_extract(d, '$[0]'))) v from t",
    "select json_array((select json_extract(d, '$[0]') from t u where u.id = t.id)) v from t",
]
RELIABLE = [
    "select json_array(x, y) v from (select d -> '$[0]' x, d ->> '$[0]' y from t)",
    "select json_object(x, y) v from (select value x, atom y from t, json_each(d))",
]
WARNING = "depends on the query plan"


def views(name, sql):
    return f'view "p{name}" "{sql}"\nview "m{name}" "{sql}" {{ materialized = true }}\n'


class Values(unittest.TestCase):
    server: Server

    @classmethod
    def setUpClass(cls):
        job = HEAD % 4 + "".join(views(i, sql) for i, (sql, _) in enumerate(CASES))
        job += 'query "paid" { sql = "select paid from t" }'
        cls.server = s = Server("--topic", "in=1", command="run")
        cls.addClassCleanup(s.close)
        s.args.insert(0, s.file("job.lua", job))
        s.start()
        position = s.produce("in", {"id": 1, "c": "a", "d": ELEMENTS})
        s.leat("query", "j", "select 1", "--min-position", position, "--wait", "60s")

    def sql(self, sql):
        return self.server.request("POST", "/v1/jobs/j/sql", {"sql": sql})

    def test_a_number_beside_a_bool_stays_a_number(self):
        for expression, want in {
            "coalesce(paid, -1)": -1,
            "coalesce(paid > 0, -true)": -1,
            "case when id = 1 then -1 else id > 5 end": -1,
            "iif(id = 1, -(1), id > 5)": -1,
            "lag(paid, 1, -1) over ()": -1,
            "coalesce(cast(id + 4 as bool), -1)": 1,
            "cast(-id as bool) = true": True,
            "coalesce(paid, 1)": True,
        }.items():
            got = self.sql(f"select {expression} v from t").json[0]["v"]
            self.assertEqual(repr(got), repr(want), expression)

    def test_elements_are_nested_under_every_plan(self):
        for (i, (sql, want)), form in itertools.product(enumerate(CASES), "pm"):
            with self.subTest(sql, form=form):
                rows = self.sql(f"select v from {form}{i}").json
                self.assertCountEqual([x for row in rows for x in row["v"]], want)

    def test_a_response_warns_of_an_unreliable_subtype(self):
        for sql in UNRELIABLE + RELIABLE:
            remark = self.sql(sql).headers.get("Leat-Remark", "")
            self.assertEqual(WARNING in remark, sql in UNRELIABLE, sql)

    def test_a_lone_null_is_a_row_of_csv(self):
        for text in (
            self.server.leat("query", "j", "paid", "--csv").out,
            self.server.leat("query", "j", "select '' as paid", "--csv").out,
            self.server.get("/q/j/paid.csv").body,
            self.server.get("/q/j/paid", {"Accept": "text/csv"}).body,
        ):
            self.assertEqual(list(csv.DictReader(text.splitlines())), [{"paid": ""}])

    def test_a_lone_null_in_csv_gets_a_warning(self):
        text, accept = "like an empty string", {"Accept": "text/csv"}
        for sql, warns in ("select null", True), ("select ''", False), ("select null, 1", False):
            self.assertEqual(text in self.server.leat("query", "j", sql, "--csv").err, warns, sql)
        for path, headers in ("/q/j/paid.csv", {}), ("/q/j/paid", accept):
            self.assertIn(text, self.server.get(path, headers).headers.get("Leat-Remark", ""))
        self.assertNotIn("Leat-Remark", self.server.get("/q/j/paid").headers)

    def test_an_empty_string_that_reads_as_null_gets_a_warning(self):
        for form, line in ("csv", ",1"), ("tsv", "\t1"):
            for cell, warns in ("''", True), ("null", False):
                result = self.server.leat("query", "j", f"select {cell}, 1", "--format", form)
                self.assertEqual(result.out.splitlines()[1], line)
                self.assertEqual("like a null" in result.err, warns, (form, cell))
            result = self.server.leat("consume", "in", "-s", "id,lower('')", "--format", form)
            self.assertIn("like a null", result.err)


class GroupKeys(unittest.TestCase):
    def test_a_group_has_the_key_of_a_row_that_it_still_has(self):
        self.check_keys()

    @needs_test_build
    def test_control_a_key_outlives_its_rows_without_the_lookup(self):
        with self.assertRaisesRegex(AssertionError, "Lists differ"):
            self.check_keys(LEAT_FAIL="view_stale_key_types")

    def check_keys(self, **env):
        number = "case c when 'real' then 1.0 when 'integer' then 1 end"
        selects = [
            f"select {number} k, count(distinct id) n from t group by 1",
            f"select {number} k, paid, max(id) n from t where id > 0 and c > '' group by 1, 2",
            "select d ->> 0 k, count(*) n from t group by 1 having n > 0",
            "select k, count(*) n from (select d ->> 0 k from t) where k = 1 group by 1",
            "select distinct d ->> 0 k from t",
            "select 1 k from t where c = 'integer' union select 1.0 from t where c = 'real'",
            "select k from m0",
        ]
        s = Server("--topic", "in=1", command="run", env=env)
        job = HEAD % 3 + "".join(views(i, sql) for i, sql in enumerate(selects))
        s.args.insert(0, s.file("job.lua", job))
        types = " union all ".join(
            f"select {i} i, typeof(k) t from m{i} where k = 1" for i in range(len(selects))
        )
        kinds = {"integer": 1, "real": 1.0}
        with s:
            for stays, leaves in itertools.permutations(kinds):
                for key, kind in (1, stays), (2, leaves), (2, None):
                    s.produce("in", {"id": key, "c": kind, "d": [kinds.get(kind)]})
                    s.settled("j")
                got = s.request("POST", "/v1/jobs/j/sql", {"sql": types}).json
                self.assertEqual(got, [{"i": i, "t": stays} for i in range(len(selects))])


def wrong_rows(job):
    """Returns the messages of `leat check` that say that rows may be wrong."""
    found = json.loads(run("check", job, "--json").out)["diagnostics"]
    return [d["message"] for d in found if d["code"] == "sql-wrong-rows"]


class Warnings(unittest.TestCase):
    def test_check_warns_of_an_unreliable_subtype(self):
        for edition, selects, count in (
            (4, UNRELIABLE, len(UNRELIABLE)),
            (4, [*RELIABLE, CASES[0][0]], 0),
            (3, [CASES[0][0]], 1),
        ):
            job = HEAD % edition
            for i, sql in enumerate(selects):
                job += views(i, sql) + f'query "q{i}" {{ sql = "select * from p{i}" }}\n'
            self.assertEqual([WARNING in x for x in wrong_rows(job)], [True] * 3 * count, job)

    def test_check_warns_of_a_stored_group_key(self):
        sql = "select json_array(json_extract(d, '$[0]')) v from t group by json_extract(d, '$[0]')"
        self.assertEqual([WARNING in x for x in wrong_rows(HEAD % 4 + views(0, sql))], [True])

    def test_check_warns_of_what_a_merge_loses(self):
        for edition, column, n in (
            (4, "json_extract(d, '$[0]')", 1),
            (4, "d -> '$[0]'", 0),
            (3, "c collate nocase", 1),
            (4, "c collate nocase", 0),
            (3, "c", 0),
        ):
            job = f"""query "q" {{ sql = "select {column} x from t",
                merge = "select json_array(x) v from rows order by x" }}"""
            self.assertEqual(len(wrong_rows(HEAD % edition + job)), n, (edition, column))
        partly = job.replace("c x", "c collate nocase x").replace("by x", "by x collate nocase")
        partly = partly.replace("json_array(x)", "count(distinct x)")
        self.assertTrue(wrong_rows(HEAD % 3 + partly))
        collated = partly.replace("distinct x", "distinct x collate nocase")
        self.assertFalse(wrong_rows(HEAD % 3 + collated))

    def test_only_the_keywords_order_by_make_a_test_compare_the_order(self):
        for end, code in ("/* order by */", 0), ("where 'order by' > ''", 0), ("order\n by 1", 1):
            sql = f"[[select 1 n union all select 2 {end}]]"
            for call in f"rows({sql}", 'query("q", {}':
                job = f"""query "q" {{ sql = "select 1", merge = {sql} }}
                    test("order", function(t) t:{call}, {{ {{ n = 2 }}, {{ n = 1 }} }}) end)"""
                run("test", 'job "j" from "in" :to "out" ' + job, "--shards", "2", code=code)

    def test_rows_has_one_value(self):
        job = HEAD % 3 + 'query "q" { sql = "select 1", rows = "default" }'
        self.assertIn('can only be "all"', run("check", job, code=1).err)

    def test_a_misspelt_name_in_a_test_is_reported(self):
        job = """query "q" { params = { city = "text?" }, sql = "select id, paid, :city from t" }
            test("it", function(t) t:send("in", { id = 1 }) t:query("q", %s) end)"""
        for arguments, message in (
            ('{ citi = "x" }, { { id = 1 } }', "no parameter citi (did you mean 'city'?)"),
            ("{}, { { payd = null } }", "no column payd (did you mean 'paid'?)"),
        ):
            self.assertIn(message, run("test", HEAD % 4 + job % arguments, code=1).out)
            out = run("test", HEAD % 3 + job % arguments, "--strict", "--json").out
            self.assertIn(message, json.loads(out.splitlines()[0])["warning"])
        run("test", HEAD % 4 + job % '{ city = "x" }, { { paid = null } }')


if __name__ == "__main__":
    main()
