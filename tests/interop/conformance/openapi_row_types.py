#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that the responses of generated queries are valid under their schemas in /openapi.json.

    [LEAT_SEED=N] tests/install/use openapi python openapi_row_types.py
"""

import os
import random
import re
import sys
import unittest
from pathlib import Path

from jsonschema import Draft202012Validator

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.runner import size
from tests.support.server import Server, main

JOB = """job "j" { edition = %d }
local input = from("in", { schema = schema "row" {
  id = "integer", n = "integer?", r = "number", s = "text",
  u = "text?", at = "time", d = "decimal(10,2)", b = "bool", j = "json?", x = "json?" } })
input:into(table "t" [[ id integer primary key, n integer, r real not null, s text not null,
  u text, at time not null, d decimal(10,2) not null, b bool not null, j json, x any ]])
input:by "s" :aggregate { c = count(), n = max "n", at = min "at", d = sum "d" } :into "totals"
input:by "at + 86400000"
  :aggregate { half = max "id / 2", mixed = last "n or u", r = sum "n or r" } :into "computed"
local versions = table "versions" "id integer primary key, s text not null" { history = "1d" }
input:map(function(e, ctx) ctx.db.versions:delete(e.id) end)
local joined = [[ select a.id, b.n, a.r, b.s, json_object('k', b.id) as u, b.at, a.d, b.b, a.j, b.x
  from t a left join t b on b.id = a.n ]]
view "plain" (joined)
view "stored" (joined) { materialized = true, key = "id", full_scan = true }
view "grouped" "select u, count(*) as c, sum(n) as n, max(at) as at from t group by u"
  { materialized = true, key = "u" }
view "failing" [[ select id, (select count(json(s)) from t b where b.id = a.id) as c
  from t a ]]
  { materialized = true, key = "id", full_scan = true }
view "overall" "select count(*) as c, sum(d) as d from t" { materialized = true }
"""
PARAMS = {"p": "integer = 2", "o": "text?"}
COLUMNS = ("id", "n", "r", "s", "u", "at", "d", "b", "j", "x")
ROWS = [
    (0, None, 0.0, "", None, "0001-01-01T00:00:00Z", "0.00", False, None, None),
    (1, 2, 1.5, "tea", "1.5", "2026-03-01T10:00:00Z", "12.50", True, {"k": [1]}, "x"),
    (2, 0, -1e308, "tea", "", "9999-12-31T23:59:59Z", "-0.01", True, [1, "a"], 2.5),
    (3, 2**62, 2.0, "7", None, "2026-03-02T10:00:00Z", "3.00", False, "s", 4),
]
# A grammar: <x> is a choice from the rule x, and @ is a table's alias. The rule `e` is any scalar.
LEAVES = {
    "n": "@.id;@.id;@.n;@.r;0;2;0.5;:p;null",
    "s": "@.s;@.s;@.u;'a';'';'[]';:o",
    "t": "@.at",
    "d": "@.d",
    "c": "@.b;@.n is null;@.n is not null;@.id is null;@.u is not null;@.id > 1;@.id < 0;"
    "@.n = @.id;@.n not in ();@.n is not 1;@.u like 't%'",
    "j": "@.j;json_array();json_object('k', @.id)",
}
RULES = {
    "n": "<n> + <n>;<n> - <n>;<n> * <n>;<n> / <n>;<n> % <n>;- <n>;abs(<n>);round(<n>);floor(<n>);"
    "sqrt(<n>);length(<e>);cast(<e> as integer);cast(<s> as real);unicode(<s>);<t> - <t>;"
    "instr(<s>, <s>);<d> / <n>;(select count(*) from t z where <c>)",
    "s": "<e> || <e>;lower(<e>);trim(<s>);substr(<s>, <n>);replace(<e>, <s>, <s>);date(<t>);"
    "cast(<e> as text);hex(<e>);printf(<s>);@.j ->> '$.k';typeof(<e>);@.x;cast(<s> as blob)",
    "t": "<t> + 86400000",
    "d": "<d> + <d>;<d> * @.id;round(<d>, 1);cast(<d> as decimal(30,2))",
    "c": "<c> and <c>;<c> or <c>;not <c>;<n> < <n>;<n> in (1, <n>);<n> between <n> and 2;"
    "<n> in (select n from t);exists (select 1 from t z where <c>)",
    "j": "json_object('k', <e>, 'it''s', <j>);json_array(<e>, <j>);json(<j>);json_quote(<e>);"
    "json_object('k', <e>, 'k', <e>);(select json_group_array(json_array(z.u, <e>)) from t z)",
}
OF_ANY_TYPE = (
    "coalesce(<?>, <?>);nullif(<?>, <?>);max(<?>, <?>);iif(<c>, <?>, <?>);"
    "case when <c> then <?> end;(select <?>);(select <?> from t z where <c> order by z.s)"
)
AGGREGATES = "count(<e>);sum(<n>);sum(<d>);avg(<n>);avg(<t>);total(<n>);min(<e>);max(<e>);" \
    "group_concat(<s>);json_group_array(<e>);json_group_array(<j>);json_group_object('k', <e>)"
WINDOWS = "rank();lag(<e>);lead(<n>, 1, <n>);first_value(<e>);nth_value(<e>, 2)"
FIXED = [
    "select * from totals", "select * from grouped", "select * from overall",
    "select * from stored", "select a.id, b.id from t a left join t b on b.id = a.n",
    "select * from computed", "select * from failing",
    "select * from versions__history",
    "select id from t full join (select 9 as id) using (id)",
    "select x from (select nullif(random() % 2, 0) x from t a, t b) where x is not null",
    "select r * r - r * r as v from t",
    "select coalesce(d, 'none') as v, coalesce(at, 'never') as w, coalesce(b, 2) as y from plain",
    "with recursive c(v) as (select id from t union select 'a' from c) select v from c",
    "with recursive c(v) as (select id from t union select 0.5 from c) select v from c",
    "with recursive c(v) as (select s from t union select 1 from c) select v from c",
    "with recursive c(x, y, z) as (select 1, 1, 1 union select null, x, y from c) select * from c",
    "with recursive c(x, y) as (values (1, 1), ('a', 2) union select y, x from c) select * from c",
    "with c as materialized (select id from t union all select u from t) select id from c",
]


class Generator(random.Random):
    def pick(self, choices):
        return self.choice(choices.split(";"))

    def expand(self, text, depth=2):
        def rule(match):
            kind = self.choice("nsdtcj") if match[1] == "e" else match[1]
            if depth == 0 or self.random() < 0.4:
                return f"({self.pick(LEAVES[kind])})"
            choices = RULES[kind] if self.random() < 0.7 else OF_ANY_TYPE.replace("?", kind)
            return f"({self.expand(self.pick(choices), depth - 1)})"

        return re.sub("@", lambda _: self.choice("ab"), re.sub(r"<(\w)>", rule, text))

    def result(self, style):
        if style == "rows" or self.random() < 0.3:
            return "<e>"
        call = self.pick(AGGREGATES) + self.pick(";; filter (where <c>)")
        if style != "windows":
            return call
        frame = self.pick(";rows between 2 preceding and 1 preceding")
        return f"{self.choice([call, self.pick(WINDOWS)])} over (order by a.id {frame})"

    def select(self):
        style = self.pick("rows;rows;groups;total;windows")
        a, b = (self.pick("t;t;t;plain;stored;(select * from t where n > 0)") for _ in "ab")
        return (f"select {self.result(style)} as v, json_object('k', {self.result(style)}) as doc "
                f"from {a} a {self.pick(';left;left;right;full')} join {b} b on <c> "
                + self.pick(";;;right join t c on c.id = a.n ") + self.pick(";where <c> ")
                + ("group by a.s" if style == "groups" else ""))

    def query(self):
        """Returns the statement and its merge, if any."""
        sql = self.expand(self.select())
        outer = self.pick("*;max(v) v, json_group_array(json(doc)) doc;json_array(v, doc) doc")
        return self.choice([(sql, None), (sql, None), (f"select {outer} from ({sql})", None),
                            (f"{sql} union all {self.expand(self.select())}", None),
                            (sql, f"select {outer} from rows")])


def serve(job, fail=""):
    settings = 'return { jobs = { "j.lua" }, sql = true }'
    server = Server("--topic", "in=1", settings=settings, env={"LEAT_FAIL": fail})
    server.file("j.lua", job)
    return server


def generate(seed, edition):
    """Returns the options of generated queries, without those that the type checker refuses."""
    generator, accepted = Generator(seed), []
    with serve(JOB % edition) as server:
        for _ in range(200):
            sql, merge = generator.query()
            trial = {"sql": sql.replace(":p", "(1+1)").replace(":o", "trim(null)")}
            trial |= {"merge": merge} if merge else {}
            if server.request("POST", "/v1/jobs/j/sql", trial).status == 200:
                params = ", ".join(f'{k} = "{v}"' for k, v in PARAMS.items() if f":{k}" in sql)
                accepted.append(f'sql = [=[{sql}]=], params = {{ {params} }}, json = {{ "doc" }}'
                                + (f', merge = "{merge}"' if merge else ""))
    return accepted


def validate(generated, edition, fail=""):
    """Runs the queries without and with data. Returns the violations, and how many had rows."""
    queries = [f"sql = [[{sql}]]" for sql in FIXED] + generated
    job = JOB % edition + "".join(f'query "q{i}" {{ {q} }}\n' for i, q in enumerate(queries))
    violations, with_rows = {}, set()
    with serve(job, fail) as server:
        paths = server.get("/openapi.json").json["paths"]
        assert "/q/j/q0" in paths, server.trace()
        for rows in [], ROWS[:2], ROWS[2:]:
            if rows:
                server.produce("in", *(dict(zip(COLUMNS, row, strict=True)) for row in rows))
                server.settled("j")
            for i, query in enumerate(queries):
                answer = server.get(f"/q/j/q{i}")
                if answer.status != 200 or not answer.json:
                    continue
                with_rows.add(i)
                content = paths[f"/q/j/q{i}"]["get"]["responses"]["200"]["content"]
                schema = content["application/json"]["schema"]
                assert schema["items"]["required"] == list(answer.json[0]), query
                for error in Draft202012Validator(schema).iter_errors(answer.json):
                    violations[query] = f"{error.json_path}: {error.message}"
        assert len(server.get("/q/j/q3").json) == len(ROWS)
    return violations, len(with_rows)


class RowTypes(unittest.TestCase):
    def test_responses_are_valid(self):
        first = int(os.environ.get("LEAT_SEED", "1"))
        for seed in range(first, first + size(2, 40)):
            with self.subTest(seed=seed):
                edition = 3 + seed % 2
                violations, n = validate(generate(seed, edition), edition)
                print(f"seed {seed}: {n} queries with rows")
                if violations:
                    self.fail("\n".join(f"{why} in {query}" for query, why in violations.items()))
                self.assertGreater(n, 100)

    def test_negative_control_ignores_outer_joins(self):
        self.assertTrue(validate([], 3, "schema_ignores_outer_joins")[0])


if __name__ == "__main__":
    main()
