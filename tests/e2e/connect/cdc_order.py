#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a job orders random values of each type as PostgreSQL does, or warns of the column."""
import os
import random
import re
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, main, until

ROWS = 200
MOMENT = "timestamp '2025-01-01 10:00' + r(4) * interval '0.5s' + r(2) * r(3) * interval '1us'"
# For each column, SQL for a random value. r(n) is an integer below n.
SORTED = {
    "int": "r(2000) - 1000", "float": "(r(2000) - 1000) / 8::float8", "text": "md5(r(99)::text)",
    "varchar": "r(999)::varchar(9)", "uuid": "md5(r(999)::text)::uuid", "stamp": MOMENT,
    "date": "date '0900-01-01' + r(900000)", "clock": f"({MOMENT})::time", "bits": "r(99)::bit(8)",
    "mac": "left(md5(r(999)::text), 12)::macaddr",
    "open": "(array['infinity', '-infinity', '2025-01-01'])[1 + r(3)]::date"}
OTHERS = {
    "zoned": f"({MOMENT})::timestamptz", "domain": f"({MOMENT})::moment",
    "span": "r(300) * interval '1h' + r(20) * interval '1 day'",
    "bc": "date '0001-01-01' - r(90000)", "far": "date '9900-01-01' + r(90000)",
    "bcstamp": "timestamp '0001-01-01' - r(90000) * interval '1 day'",
    "zonedclock": "(r(24) || ':00+' || r(12))::timetz", "inet": "inet '10.0.0.0' + r(200)",
    "enum": "(enum_range(null::level))[1 + r(3)]", "range": "int4range(r(20), 20 + r(200))",
    "lsn": "pg_lsn '0/0' + r(999)", "numeric": "(r(20000) / 100.0)::numeric(9,2)",
    "money": "r(200)::money", "bytea": "decode(md5(r(999)::text), 'hex')"}
SOURCES = {"table": 'from.table { postgres = "env:APP", table = "t", slot = "%s"%s }',
           "outbox": 'from.outbox { name = "o", postgres = "env:APP", table = "t", slot = "%s"%s }'}

# Steps that pass the field x of each n on unchanged. @ is the stream so far, and # a new name.
KEEP = '@ :by "n" :process { on = function(v, ctx) local s = ctx.state; %s end }'
GROUP = '@ :by "n" :aggregate { %s } :changes()'
STEPS = [
    '@ :select { "n", y = "x" } :select { "n", x = "y" }', '@ :set { x = "n > 0 and x or nil" }',
    '@ :set { x = function(v) return coalesce(v.x, "") end }',
    '@ :select { "n", all = "$value" } :select { "n", x = "all.x" }',
    '@ :map(function(v) return { n = v.n, o = { y = v.x } } end) :set { x = "o.y" }',
    '@ :map(function(v) local r = {}; for k, y in pairs(v) do r[k] = y end; return r end)',
    '@ :flatmap(function(v) return { { n = v.n, l = { v.x } } } end) :explode("l", "x")',
    '@ :flatmap(function(v) return { v, v } end) :by "n" :lag { y = "x" } :where "y ~= nil"'
    ' :select { "n", x = "y" }',
    '@ :by "x" :select { "n", x = "$key" }',
    '@ :by "x" :map(function(v, ctx) return { n = v.n, x = ctx.key } end)',
    '@ :by("n", "x") :aggregate { c = count() } :changes()',
    GROUP % 'x = last "x"', GROUP % 'x = max_by("x", "n")',
    GROUP % 'l = collect "x"' + ' :select { "n", x = "l[1]" }',
    GROUP % 'l = top(1, "n", { y = "x" })' + ' :select { "n", x = "l[1].y" }',
    KEEP % "s.y = v.x; return { n = v.n, x = ctx.state.y }",
    KEEP % "ctx.state = v.x; return { n = v.n, x = ctx.state }",
    KEEP % "s.all = copy(v); return s.all",
    KEEP % "s.l = {}; table.insert(s.l, v.x); return { n = v.n, x = s.l[1] }",
    KEEP % "s['k' .. v.n] = v.x; for _, y in pairs(s) do return { n = v.n, x = y } end",
    '@ :map(function(v, ctx) ctx.db.#:put { n = v.n, y = v.x }'
    ' return { n = v.n, x = ctx.db.#:get(v.n).y } end)',
    '@ :map(function(v, ctx) ctx.db.#:put { n = v.n, y = v.x }; return { n = v.n } end)'
    ' :join(#, { on = "n", as = "r" }) :select { "n", x = "r.y" }']
# Ways to keep the records with x above the constant %s.
ABOVE = ['@ :where "x > \'%s\'"', "@ :where(function(v) return v.x > '%s' end)",
         KEEP % "s.z = v.x; if s.z > '%s' then return v end",
         "@ :where(function(v) local c = '%s'; return math.max(v.x, c) ~= c end)"]
BOUNDS = {"zoned": "2025-01-01T10:00:00Z", "enum": "low", "text": "8"}


def chain(name: str, steps: list[str]) -> str:
    """Returns code that passes a_NAME through the steps, beside a b_NAME that is never ordered."""
    code = f'do local s = t :select {{ "n", x = "a_{name}", other = "b_{name}" }}\n'
    for i, step in enumerate(steps):
        table = f"via_{name}_{i}"
        if "#" in step:
            code += f'local {table} = table "{table}" "n integer primary key, y text"\n'
        code += f's = {step.replace("@", "s").replace("#", table)}\n'
    return code + f's :select {{ "n" }} :into(table "t{name}" "n integer primary key") end\n'


class Order(unittest.TestCase):
    pg: Postgres

    @classmethod
    def setUpClass(cls) -> None:
        cls.pg = cls.enterClassContext(Postgres())

    def start(self, source: str, columns: dict[str, str], body: str, settings: str = "",
              edition: int = 4) -> None:
        """Starts a job over a table with the random columns a_NAME and b_NAME."""
        self.app = self.pg.database()
        cells = ", ".join(f"{sql} as {x}_{name}" for name, sql in columns.items() for x in "ab")
        self.app.sql(f"""create type level as enum ('low', 'medium', 'high');
            create domain moment as timestamptz;
            create function r(n int) returns int return floor(random() * n);
            select setseed(0.25);
            create table t as select id, id as n, 'x' as aggregatetype, 'x' as aggregateid,
                'x' as type, jsonb '{{}}' as payload, {cells} from generate_series(1, {ROWS}) id;
            alter table t add primary key (id); create table kept as table t""")
        self.server = Server("--verbose", command="run", env={"APP": self.app.url})
        self.addCleanup(self.server.close)
        rows = SOURCES[source] % (self.app.one("select current_database()"), settings)
        self.server.args.append(self.server.file("j.lua", f"""
            job "j" {{ version = 1, edition = {edition} }}
            local t = {rows}
            {body}
            t :into(table "seen" "n integer primary key")"""))
        self.server.start()
        until(self.server.trace, lambda: self.one("select count(*) from seen") == ROWS)

    def one(self, query: str) -> Any:
        answer = self.server.request("POST", "/v1/jobs/j/sql", {"sql": query})
        return next(iter(answer.json[0].values())) if answer.status == 200 else answer.body

    def warns(self, column: str) -> bool:
        return f"orders '{column}' of public.t" in self.server.trace()

    def selects(self, name: str, condition: str) -> bool:
        """Tests whether the job's table has the rows for which PostgreSQL finds the condition."""
        want = self.app.one(f"select coalesce(sum(n * n), 0) from kept where {condition}")
        return bool(self.one(f"select coalesce(sum(n * n), 0) from {name}") == int(want))

    def finds_extremes(self, name: str) -> bool:
        return all(int(self.app.one(
            f"select count(*) from kept where n = {self.one(f'select {end}_{name} from ends')} and "
            f"a_{name} = (select a_{name} from kept order by 1 {direction} limit 1)"))
            for end, direction in (("min", "asc"), ("max", "desc")))

    def test_aggregates_are_right_or_warn(self) -> None:
        columns = SORTED | OTHERS
        ends = ", ".join(f'{end}_{c} = {end}_by("n", "a_{c}")'
                         for c in columns for end in ("min", "max"))
        for source in SOURCES:
            self.start(source, columns, f't :by "type" :aggregate {{ {ends} }} :into "ends"')
            for c in columns:
                with self.subTest(source=source, column=c):
                    self.assertTrue(self.finds_extremes(c) or self.warns(f"a_{c}"))
                    self.assertFalse(c in SORTED and self.warns(f"a_{c}"))
                    self.assertFalse(self.warns(f"b_{c}"))
            self.server.wait_job("j", lambda job: "orders 'a_" in job["schema_why"])

    def test_comparisons_are_right_or_warn(self) -> None:
        columns = SORTED | OTHERS
        body = "\n".join(f't :where "a_{c} < b_{c}" :into(table "less_{c}" "n integer primary key")'
                         for c in columns)
        for source in SOURCES:
            self.start(source, columns, body)
            for c in columns:
                with self.subTest(source=source, column=c):
                    self.assertNotEqual(self.selects(f"less_{c}", f"a_{c} < b_{c}"),
                                        self.warns(f"a_{c}"))

    def test_comparisons_with_constants_are_right_or_warn(self) -> None:
        cases = [("zoned", "%s > '2025-01-01T10:00:00Z'"), ("zoned", "%s >= '2025-01-01'"),
                 ("zoned", "'2025-01-01T10:00:01' > %s"), ("zoned", "%s <= '2025-01-01T10:00:01'"),
                 ("stamp", "%s >= '2025-01-01 10:00:01'"), ("stamp", "%s < '2025-01-01T10:00:01'"),
                 ("date", "%s > '2025-01-01'"), ("span", "%s > 'P9D'"), ("enum", "%s > 'low'")]
        body = "\n".join(f't :where "{x % f"a_{i}"}" :into(table "t{i}" "n integer primary key")'
                         for i, (_, x) in enumerate(cases))
        self.start("table", {str(i): (SORTED | OTHERS)[c] for i, (c, _) in enumerate(cases)}, body)
        for i, (column, condition) in enumerate(cases):
            with self.subTest(column=column, condition=condition):
                self.assertNotEqual(self.selects(f"t{i}", condition % f"a_{i}"),
                                    self.warns(f"a_{i}"))

    def test_comparisons_in_functions_are_right_or_warn(self) -> None:
        cases = [("zoned", "v.A < v.B", "A < B"), ("span", "v.A >= v.B", "A >= B"),
                 ("stamp", "v.A < v.B", "A < B"), ("zoned", "least(v.A, v.B) == v.A", "A <= B"),
                 ("zoned", "first { v.A, v.B } == v.A", "A <= B"),
                 ("zoned", "v.A > '2025-01-01T10:00:00Z'", "A > '2025-01-01T10:00:00Z'"),
                 ("zoned", "v.A >= '2025-01-01T10:00:01'", "A >= '2025-01-01T10:00:01'"),
                 ("zoned", "v.A < '2025-01-01T10:00:01'", "A < '2025-01-01T10:00:01'"),
                 ("zoned", "v.A <= '2025-01-01T10:00:01'", "A <= '2025-01-01T10:00:01'"),
                 ("zoned", "time(v.A) < time('2025-01-01 10:00:01')", "A < '2025-01-01 10:00:01'"),
                 ("numeric", "v.A < v.B", "A < B")]

        def named(text: str, i: int) -> str:
            return text.replace("A", f"a_{i}").replace("B", f"b_{i}")

        body = "local function first(list) table.sort(list) return list[1] end\n" + "\n".join(
            f't :where(function(v) return {named(x, i)} end)'
            f' :into(table "t{i}" "n integer primary key")' for i, (_, x, _) in enumerate(cases))
        for source in SOURCES:
            self.start(source, {str(i): (SORTED | OTHERS)[x[0]] for i, x in enumerate(cases)}, body)
            for i, (column, lua, sql) in enumerate(cases):
                with self.subTest(source=source, column=column, lua=lua):
                    self.assertNotEqual(self.selects(f"t{i}", named(sql, i)), self.warns(f"a_{i}"))

    def test_a_column_is_right_or_warns_after_any_chain_of_operators(self) -> None:
        seed = int(os.environ.get("SEED", "1"))
        rng = random.Random(seed)
        for part in (STEPS[::2], STEPS[1::2]):
            kinds = [rng.choice(["zoned", "enum"]) for _ in part] + ["text"] * 3
            chains = []
            for i, kind in enumerate(kinds):
                steps = part[i:i + 1] + rng.choices(STEPS, k=rng.randrange(3))
                rng.shuffle(steps)
                chains.append(chain(str(i), [*steps, rng.choice(ABOVE) % BOUNDS[kind]]))
            self.start("outbox", {str(i): (SORTED | OTHERS)[kind] for i, kind in enumerate(kinds)},
                       "".join(chains))
            self.assertEqual(self.one("select count(*) from _leat_parked"), 0, self.server.trace())
            for i, (kind, code) in enumerate(zip(kinds, chains, strict=True)):
                with self.subTest(seed=seed, kind=kind, code=code):
                    self.assertNotEqual(self.selects(f"t{i}", f"a_{i} > '{BOUNDS[kind]}'"),
                                        self.warns(f"a_{i}"))
                    if "pairs(s)" not in code:  # a computed name may be any
                        self.assertFalse(self.warns(f"b_{i}"))

    def test_a_captured_time_is_right_after_any_chain_of_operators(self) -> None:
        """The rule is captured-times. In a text column and in a key, a time is a string."""
        rng = random.Random(int(os.environ.get("SEED", "1")))
        last = [ABOVE[0] % BOUNDS["zoned"], *(x.replace("'%s'", f"time'{BOUNDS['zoned']}'")
                                              for x in ABOVE)]
        steps = [x for x in STEPS if not re.search(r'#|:lag|:by( |\("n", )"x"', x)]
        for part in (steps[::2], steps[1::2]):
            chains = [chain(str(i), [step, *rng.choices(steps, k=rng.randrange(2)),
                                     rng.choice(last)])
                      for i, step in enumerate(part)]
            self.start("table", {str(i): OTHERS["zoned"] for i in range(len(part))},
                       "".join(chains), edition=5)
            self.assertEqual(self.one("select count(*) from _leat_parked"), 0, self.server.trace())
            for i, code in enumerate(chains):
                with self.subTest(code=code):
                    self.assertTrue(self.selects(f"t{i}", f"a_{i} > '{BOUNDS['zoned']}'"))
                    self.assertFalse(self.warns(f"a_{i}"))

    def test_a_timestamptz_that_is_stored_after_an_aggregate_or_state_warns(self) -> None:
        warned, quiet = ["last", "key", "state", "sql"], ["counted", "meant", "typed", "beside"]
        self.start("outbox", dict.fromkeys(warned + quiet, OTHERS["zoned"]), """
            t :by "a_key" :aggregate { at = last "a_last", c = distinct "a_counted" } :into "ends"
            t :by "n" :process { on = function(v, ctx)
              local s = ctx.state
              s.at, s.meant, s.typed, s.beside, s.n = v.a_state, v.a_meant, v.a_typed, v.a_beside, 1
              if s.n > v.n then return end
              return { n = v.n, at = s.at, meant = text(s.meant), typed = s.typed }
            end } :into(table "kept" "n integer primary key, at text, meant text, typed time(6)")
            table "raw" "n integer primary key, at text"
            t :map(function(v, ctx) ctx.db:sql("insert into raw values (?, ?)", v.n, v.a_sql) end)
            """)
        for c in warned + quiet:
            with self.subTest(column=c):
                self.assertEqual(f"'a_{c}' of public.t" in self.server.trace(), c in warned)

    def test_a_timestamptz_that_is_stored_as_text_warns(self) -> None:
        warned = ["text", "any", "renamed", "put", "whole"]
        quiet = ["time", "meant", "enum"]
        columns = {c: OTHERS["enum" if c == "enum" else "zoned"] for c in warned + quiet}
        self.start("table", columns, """
            t :set { at = "a_renamed", a_meant = "text(a_meant)" }
              :into(table "copy" [[ n integer primary key, a_text text, a_any any, at text,
                                    a_time time(6), a_meant text, a_enum text ]])
            table "built" "n integer primary key, since text"
            table "whole" "n integer primary key, a_whole text"
            t :map(function(v, ctx) ctx.db.built:put { n = v.n, since = v.a_put } end)
            t :select { n = "n", a_whole = "a_whole" }
              :map(function(v, ctx) ctx.db.whole:put(v) end)""")
        for c in columns:
            with self.subTest(column=c):
                self.assertEqual(f"stores 'a_{c}' of public.t" in self.server.trace(), c in warned)

    def test_a_year_that_comes_later_warns(self) -> None:
        self.start("table", {"date": SORTED["date"]},
                   't :by "type" :aggregate { last = max "a_date" } :into "ends"')
        self.assertFalse(self.warns("a_date"))
        self.app.sql("update t set a_date = '12000-01-01' where id = 1")
        self.server.wait_job("j", lambda job: "orders 'a_date'" in job["schema_why"])

    def test_the_advice_gives_the_right_order(self) -> None:
        for source in SOURCES:
            self.start(source, {c: OTHERS[c] for c in ("zoned", "numeric", "bytea")}, """
                t :where "a_zoned < b_zoned" :into(table "zoned" "n integer primary key")
                t :by "type" :aggregate { min_zoned = min_by("n", "a_zoned"),
                                          max_zoned = max_by("n", "a_zoned") } :into "ends"
                t :where "dec(a_numeric) < dec(b_numeric)"
                  :into(table "numeric" "n integer primary key")
                t :where "hex(unbase64(a_bytea)) < hex(unbase64(b_bytea))"
                  :into(table "bytea" "n integer primary key")""",
                       """, schema = schema "row" { n = "integer", type = "text",
                       a_zoned = "time(6)", b_zoned = "time(6)",
                       a_numeric = "any", b_numeric = "any", a_bytea = "any", b_bytea = "any" }""")
            self.assertTrue(self.finds_extremes("zoned"))
            for c in ("zoned", "numeric", "bytea"):
                with self.subTest(source=source, column=c):
                    self.assertTrue(self.selects(c, f"a_{c} < b_{c}"))
                    self.assertFalse(self.warns(f"a_{c}"))


if __name__ == "__main__":
    main()
