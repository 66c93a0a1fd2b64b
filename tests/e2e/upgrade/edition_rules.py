#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Each rule of an edition holds from that edition on, and earlier editions keep their behaviour.

Before edition 4, only the cases of a warning that 0.2.0 reported fail --strict. `leat check --json`
has all rules that may affect a job in `edition_notes`, and `edition-harmful` goes to standard
error. Without captured-decimals, `leat check` and the log warn of every aggregate or expression
that orders values of a table without a schema, whatever their PostgreSQL types. Without
exact-targets, `leat status` reports after a crash or failover up to which time an unlogged table
has lost rows, and a deferred trigger's rewrite is drift too.

Without service-health, a problem of the server is advisory if all its jobs lack the rule, and `leat
status --check` prints an advisory problem but exits with 0. Without fileless-jobs, `leat nodes
status` exits with 1 if a node lacks the file, and removing the file from one node after the other
stops the job.
"""
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.upgrade.job_files import noted_rules, run
from tests.support.server import ROOT, Server, leat, main

# The rule, a job, its input, and the assertions that hold only without the rule, and only with it.
CASES = [
    ("time-notation",
     """from "in" { schema = schema "s" { at = "time", more = { at = "time" } } }
          :map(function(v) return { a = v.at, b = v.more.at } end) :to "out" """,
     't:send("in", { at = "2020-01-01T10:00:00Z", more = { at = "2020-01-01" } })',
     't:expect("out", { { a = 1577872800000, b = 1577836800000 } })',
     't:expect("out", { { a = "2020-01-01T10:00:00Z", b = "2020-01-01" } })'),
    ("nulls", 'from "in" :select { "id", "x" } :into(rows)',
     't:send("in", { id = 1, x = 5 }) t:send("in", { id = 1, x = null })',
     't:rows("select x from rows", { { x = 5 } })',
     't:rows("select x from rows", { { x = null } })'),
    ("nulls",
     """from "in" :join(rows, { on = "id", as = "r", kind = "left" })
          :into(table "u" [[ id integer primary key, x integer default 7 ]],
                { id = "id", x = "r.x" })""",
     't:send("in", { id = 1 })',
     't:rows("select x from u", { { x = 7 } })', 't:rows("select x from u", { { x = null } })'),
    *(("nulls", f"""from "in" :by "id" {operators}
                     :map(function(v) return {{ has = has({field}, "x") }} end) :to "out" """,
       't:send("in", { id = 1, x = null }) ' * 2,
       't:expect("out", { {}, { has = false } })', 't:expect("out", { {}, { has = true } })')
      for operators, field in (
          ("", "copy(v)"), (':lag { x = "x" }', "v"),
          (':aggregate { t = top(3, "id", { "x" }) } :changes()', "v.t[1]"),
          (""":process { on = function(v, ctx)
                local was = ctx.state.v ctx.state.v = v return was or v end }""", "v"))),
    ("http-bodies", 'from "in" { format = "text" } :http "web"', 't:send("in", "<a/>")',
     't:requests("web", { { body = { text = "<a/>" } } })',
     't:requests("web", { { body = "<a/>" } })'),
    ("expiry-deletions",
     """from "in" :by "id" :aggregate({ n = count() }, { ttl = "1m" }) :changes()
          :select { "n", was = "$old.n" } :to "out" """,
     't:send("in", { id = 1 }) t:advance "1h" t:send("in", { id = 1 })',
     't:expect("out", { { n = 1 }, { n = 1 } })',
     't:expect("out", { { n = 1 }, { n = null, was = 1 }, { n = 1 } })'),
    ("exact-time-keys", 'from "in" :into(table "u" [[ at time primary key ]])',
     't:send("in", { at = "2020-01-01T10:00:00.123456Z" })',
     't:rows("select at from u", { { at = 1577872800123 } })',
     't:parked { { class = "key" } }'),
    ("row-holds", 'from "in" :into(rows)',
     't:send("in", { id = 1, x = -1 }, { key = "a" }) t:send("in", { id = 1 }, { key = "b" })',
     't:parked { { key = "a" } }', 't:parked { { key = "a" }, { key = "b" } }'),
    ("event-types",
     """local thing = entity "thing" { evolve = function() end }
        thing:command "make" { create = true, params = { price = "decimal(9,2)" },
          decide = function(c, s, ctx) ctx:event("Made", c) end }
        thing:events() :map(function(e) return { is_text = type(e.data.price) == "string" } end)
          :to "out" """,
     't:command("make", { id = "a", price = 9.5 })',
     't:expect("out", { { is_text = true } })', 't:expect("out", { { is_text = false } })'),
    ("sink-changes", 'from "in" { changelog = true } :http("web", { key = "mail" })',
     't:send("in", { mail = "a" }, { key = "1" }) t:send("in", { mail = "b" }, { key = "1" })',
     't:requests("web", { { key = "a" }, { key = "b" } })',
     't:requests("web", { { key = "a" }, { key = "a", body = null }, { key = "b" } })'),
    ("sink-changes", 'from "in" { changelog = true } :where "open" :http "web"',
     't:send("in", { open = true }, { key = "1" }) t:send("in", { open = false }, { key = "1" })',
     't:requests("web", { {} })', 't:requests("web", { {}, { body = null } })'),
    *(("unique-conflicts",
       f"""local user = entity "user" {{ evolve = function() end }}
          user:command "add" {{ create = true, decide = function(c, s, ctx) ctx:event "Added" end }}
          local u = table "u" [[ id text primary key, type text unique ]]
          user:events() :select {{ "id", "type" }} {write}""",
       't:command("add", { id = "a" })',
       't:command("add", { id = "b" }, { status = 500, code = "constraint" })',
       't:command("add", { id = "b" }, { status = 409, code = "not_unique", version = 0,'
       ' columns = { "u.type" } }) t:parked {} t:expect("j.events", { { id = "a" } }) t:rebuild()')
      for write in (
          ":into(u)", ":map(function(e, ctx) ctx.db.u:insert(e) end)",
          """:by "id" :aggregate { type = last "type" } :into(u)""",
          """:map(function(e, ctx) ctx.db:sql("insert into u values (:id, 'x')", e) end)""")),
    ("set-tombstones",
     """from.outbox { name = "in", sqlite = "app.db", table = "outbox", value = "payload" }
          :set { kind = "$header.eventType" } :to "out" """,
     't:send("in", { id = "e", aggregatetype = "a", aggregateid = "1", type = "T",'
     ' payload = null })',
     't:expect("out", { { kind = "T" } })', 't:expect("out", { null })'),
    ("declared-units",
     """from "in" { format = "debezium" }
          :postgres("pg", { table = "log", columns = "id integer, at time" })""",
     't:send("in", { op = "c", after = { id = 1, at = 1767225600000 } }, { key = { id = 1 } })',
     't:parked {}', 't:parked { { topic = "in" } }'),
    ("unpacked-any",
     """from "in" { proto = "box.proto" } :map(function(v)
          local n = 0 for _ in pairs(v.any) do n = n + 1 end
          return { n = n, url = v.any.type_url } end) :to "out" """,
     't:send("in", { any = { ["@type"] = "x/Box" } })',
     't:expect("out", { { n = 2, url = "x/Box" } })',
     't:expect("out", { { n = 3, url = "x/Box" } })'),
    ("text-as-bytes", 'from "in" :to("out", { proto = "seal.proto" })',
     't:send("in", { mark = "YW5u" })',
     't:expect("out", { { mark = "ann" } })', 't:expect("out", { { mark = "YW5u" } })'),
    *(("copied-nulls", 'from "in" ' + operators,
       't:send("in", { id = 1, x = 5 }) t:send("in", { id = 1, x = null })',
       't:rows("select count(x) as n from rows", { { n = 1 } })',
       't:rows("select count(x) as n from rows", { { n = 0 } })')
      for operators in (
          ":map(function(v) return { id = v.id, x = v.x } end) :into(rows)",
          ":map(function(v) return { id = v.id, x = tonumber(v.x) } end) :where 'id' :into(rows)",
          ":map(function(v) return { id = v.id, y = v.x } end) :into(rows, { id = 'id', x = 'y' })",
          ":flatmap(function(v) return { { id = v.id, x = v.x } } end) :into(rows)",
          """:by "id" :process { on = function(v, ctx) ctx:emit { id = v.id, x = v.x } end }
               :into(rows)""",
          ":map(function(v, ctx) ctx.db.rows:put { id = v.id, x = v.x } end)",
          ":match 'id' { _ = function(v, ctx) ctx.db.rows:put { id = v.id, x = v.x } end }")),
    ("date-equality",
     """from "in" :into(table "u" [[ id integer primary key, at time, day text ]])
        view "v" "select count(*) as n from u where date(at) = day" { materialized = true }""",
     't:send("in", { id = 1, at = "2026-03-05T10:00:00Z", day = "2026-03-05T00:00:00Z" })',
     't:rows("select * from v", { { n = 0 } })', 't:rows("select * from v", { { n = 1 } })'),
    ("clockless-views",
     """from "in" :into(table "u" [[ id integer primary key, day text ]])
        view "v" "select id, date(day) as day from u" { materialized = true }""",
     't:send("in", { id = 1, day = "now" })',
     't:rows("select id from v", { { id = 1 } })', 't:view_errors { { view = "v" } }'),
    ("nested-json",
     """from "in" :into(table "u" [[ id integer primary key, j json ]])
        query "q" { sql = "select json_array(j) as a from u", json = { "a" } }""",
     't:send("in", { id = 1, j = { 5 } })',
     't:query("q", {}, { { a = { "[5]" } } })', 't:query("q", {}, { { a = { { 5 } } } })'),
    ("result-types",
     'from "in" :into(rows) query "q" { sql = "select json_array(id > 0) as a from rows" }',
     't:send("in", { id = 1 })',
     't:query("q", {}, { { a = "[1]" } })', 't:query("q", {}, { { a = { true } } })'),
    ("computed-affinity",
     """from "in" :into(rows) view "v" "select id + 4 as n from rows"
        query "q" { sql = [[ select n from v where n = '"5"' ->> '$' ]] }""",
     't:send("in", { id = 1 })', 't:query("q", {}, {})', 't:query("q", {}, { { n = 5 } })'),
    ("change-times",
     """from "in" :time "$time + 5" :into(rows)
        rows:changes() :select { after = "$time % 1000" } :to "out" """,
     't:send("in", { id = 1 })',
     't:expect("out", { { after = 0 } })', 't:expect("out", { { after = 5 } })'),
    *(("binary-keys",
       f'from "in" :map(function(v, ctx) return {{ id = "n-" .. {part} }} end) :to "out"',
       r't:send("in", { x = "YWI=" }, { key = "\xffab", headers = { h = "\xffab" } })',
       't:expect("out", { { id = "n-ab" } })', 't:expect("out", { { id = "bi1hYg==" } })')
      for part in ("ctx.key:sub(2)", "string.sub(ctx.headers.h, 2)", "unbase64(v.x)")),
]
# The other rules, and the scripts that test them.
ELSEWHERE = {"captured-decimals": "tests/e2e/connect/cdc_types.py",
             "captured-keys": "tests/e2e/connect/cdc_options.py",
             "captured-times": "tests/e2e/connect/cdc_types.py",
             "change-checks": "tests/e2e/upgrade/output_rules.py",
             "output-corrections": "tests/e2e/upgrade/output_rules.py",
             "sink-errors": "tests/e2e/upgrade/output_rules.py",
             "checked-lateness": "tests/e2e/jobs/late_records.py",
             "checked-results": "tests/e2e/operate/diagnostics.py",
             "complete-results": "tests/e2e/api/complete_results.py",
             "exact-stored-views": "tests/e2e/jobs/sql_stored_text.py",
             "exact-targets": "tests/e2e/sinks/postgres_tables.py",
             "lost-state": "tests/e2e/jobs/lost_database.py",
             "failed-requests": "tests/e2e/commands/callers.py",
             "fileless-jobs": "tests/e2e/cluster/revisions.py",
             "automatic-versions": "tests/e2e/jobs/automatic_versions.py",
             "plain-spellings": "tests/e2e/sinks/postgres_spellings.py",
             "quoted-lone-nulls": "tests/e2e/upgrade/edition_rules.py",
             "required-defaults": "tests/e2e/upgrade/edition_rules.py",
             "restored-code": "tests/e2e/jobs/deployed_code.py",
             "retry-exit-code": "tests/e2e/jobs/failed_records.py",
             "schema-locks": "tests/e2e/upgrade/edition_rules.py",
             "served-test-queries": "tests/e2e/upgrade/edition_rules.py",
             "service-health": "tests/unit/server/test_probes.c",
             "skipped-expiry": "tests/e2e/jobs/table_bounds.py",
             "strict-warnings": "tests/e2e/cli/strict_warnings.py",
             "timeout-status": "tests/e2e/api/timeouts.py",
             "typed-columns": "tests/e2e/jobs/typed_columns.py",
             "computed-modifiers": "tests/e2e/upgrade/edition_rules.py",
             "constant-times": "tests/e2e/upgrade/edition_rules.py",
             "server-paths": "tests/e2e/api/path_precedence.py",
             "whole-lists": "tests/e2e/upgrade/edition_rules.py",
             "money-amounts": "tests/e2e/upgrade/stored_editions.py",
             "steady-expiry": "tests/e2e/jobs/commit_pacing.py",
             "string-arithmetic": "tests/e2e/upgrade/edition_rules.py",
             "free-constant-keys": "tests/e2e/upgrade/constant_keys.py"}
SINCE = {name: int(since) for name, since in re.findall(
    r'=\s+\{"([a-z-]+)",\s+(\d+),', (ROOT / "runtime/plan/editions/editions.c").read_text())}


def job(body, test="", settings=""):
    return f"""job "j" {{ {settings} }}
        local rows = table "rows" [[ id integer primary key, x integer check (x > 0) ]]
        {body}
        test("it", function(t) {test} end)"""


class Rules(unittest.TestCase):
    def test_each_rule_begins_with_its_edition(self):
        for rule, body, records, without, following in CASES:
            for edition in 2, 3, 4:
                follows = edition >= SINCE[rule]
                with self.subTest(rule=rule, edition=edition, job=body):
                    for assertion, holds in (without, not follows), (following, follows):
                        run("test", job(body, f"{records} {assertion}"), "--edition", edition,
                            code=0 if holds else 1)
                    self.assertEqual(rule in noted_rules(job(body), edition), not follows)

    def test_a_released_edition_gains_no_rule(self):
        counts = {edition: list(SINCE.values()).count(edition) for edition in (3, 4, 5)}
        self.assertEqual(counts, {3: 6, 4: 35, 5: 15})

    def test_each_rule_has_a_test_and_a_row_in_the_manual(self):
        self.assertEqual({case[0] for case in CASES} | set(ELSEWHERE), set(SINCE))
        for rule, script in ELSEWHERE.items():
            self.assertIn(rule, (ROOT / script).read_text())
        manual = (ROOT / "docs/reference/editions.md").read_text()
        for rule, since in SINCE.items():
            section = manual.split(f"## Edition {since}\n")[1].split("\n## ")[0]
            self.assertIn(f"| `{rule}` |", section)

    def test_a_rejected_record_blocks_its_key_from_edition_5_on(self):
        body = 'from "in" { schema = schema "s" { x = "number" } } :to "out"'
        for edition, park in (4, None), (4, "key"), (5, None), (5, "record"):
            settings = f'errors = {{ park = "{park}" }}' if park else ""
            passes = park == "record" or (edition, park) == (4, None)
            for bad, kind in ('{"x":[1]}', "schema"), ("{", "decode"), ('{"x":1e999}', "number"):
                test = f"""t:send("in", '{bad}', {{ key = "a", raw = true }})
                    t:send("in", {{ x = 2 }}, {{ key = "a" }})
                    t:parked {{ {{ class = "{kind}" }}, {"" if passes else "{}"} }}"""
                run("test", job(body, test, settings), "--edition", edition)

    def test_whole_lists_refuse_an_entry_that_was_ignored(self):
        """The rule is whole-lists."""
        out, put = ' :to "out"', 'rows:put { id = "id" }'
        for text, entry in (
                (job('from "in" :by { "a", x = "b" }' + out), "in by: the entry 'x'"),
                (job('from "in" :by { "a", n = "1" }' + out), "in by: the entry 'n'"),
                (job('from "in" :where { "a > ?", 1, x = 2 }' + out), "in where: the entry 'x'"),
                (job('from "in" :where { "a", [true] = 2 }' + out), "in where: an entry"),
                (job('from "in" :dedupe { by = { "a", x = "b" }, within = "1h" }' + out),
                 "in dedupe: the entry 'x'"),
                (job('from "in" :join(from "u", { as = "u", within = { 0, 9, grace = "1s" } })'
                     + out), "in join: the entry 'grace'"),
                (job(f'from "in" :match "t" {{ A = {{ {put}, B = function() end }} }}'),
                 "in match: the entry 'B'"),
                (job(f'from "in" :match "t" {{ A = {{ {put}, nil, function() end }} }}'),
                 "in match: entry 3"),
                (job('table "u" "id any primary key" { index = { unique = "id" } }'
                     ' from "in"' + out),
                 "in index: the entry 'unique'"),
                (job('from "in"' + out, settings='errors = { retry = { "1s", times = 3 } }'),
                 "in errors: the entry 'times'")):
            with self.subTest(text):
                warned = run("check", text, "--edition", 4).out
                self.assertRegex(" ".join(warned.split()), entry + r".*\[list-entry-ignored\]")
                self.assertRegex(run("check", text, "--edition", 5, code=1).err,
                                 r"job.lua:\d: " + entry)
        by_a = job('from "in" :by { "a", x = "b" } :select { k = "$key" }' + out,
                   't:send("in", { a = 1, b = 2 }) t:expect("out", { { k = 1 } })')
        run("test", by_a, "--edition", 4)
        run("check", job('from "in" :where(table.pack("a == ? or b == ?", 1, 2))' + out),
            "--edition", 5)

    def test_a_constant_that_is_not_meant_as_milliseconds_is_refused(self):
        """The rule is constant-times."""
        def body(call):
            return f'from "in" :set {{ at = "{call}" }} :to "out" from "u" :into(rows)'

        for n in 2026, 202603, 260305, 1800000000:
            text = job(body(f"time({n}, 'UTC') + 0"),
                       f't:send("in", {{}}) t:expect("out", {{ {{ at = {n} }} }})')
            run("test", text, "--edition", 4)
            self.assertRegex(run("check", text, "--edition", 4, "--strict").err,
                             r"(?s)job.lua:3: .*constant-times.*edition-harmful")
            self.assertIn(f"job.lua:3: in set: time({n}) counts milliseconds",
                          run("check", text, "--edition", 5, code=1).err)
            self.assertIn("counts milliseconds", leat("expr", f"time({n})", code=2).err)
        run("check", job('from "in" :where { "at > time(?)", 2026 } :to "out"'), "--edition", 5,
            code=1)
        for call in "time(0)", "time(20260305)", "time(1772704800000)", "iso(time'1970-01-03')":
            run("check", job(body(call)), "--edition", 5)
            self.assertNotIn("constant-times", noted_rules(job(body(call)), 4))

    def test_a_computed_modifier_that_may_be_a_time_zone_is_rejected(self):
        """The rule is computed-modifiers."""
        table = """from "r" :into(rows)
            from "in" :into(table "u" [[ id integer primary key, at time, z text, js json ]])"""
        view = 'view "v" [[ select id, %s as d from u ]]'
        for form in ('query "q" { sql = [[ select %s from u limit 1 ]] }', view,
                     view + " { materialized = true }"):
            for sql, is_rejected in (("date(at, z)", True),
                                     ("strftime('%H', at, '+1 day', js ->> 'zone')", True),
                                     ("datetime(at, coalesce(z, 'Europe/Oslo'))", True),
                                     ("date(at, 'Europe/Oslo')", False),
                                     ("date(at, id || ' days')", False),
                                     ("date(at, iif(id > 1, '+1 day', '-1 day'))", False),
                                     ("date(at, '' || z)", False)):
                text = job(f"{table} {form % sql}")
                with self.subTest(text):
                    done = run("check", text, "--edition", 5, "--strict", code=None)
                    self.assertEqual((done.code != 0, "time zone of a date" in done.out + done.err),
                                     (is_rejected, is_rejected), done)
                    self.assertEqual("computed-modifiers" in noted_rules(text, 4), is_rejected)
                    run("check", text, "--edition", 4, "--strict")

    def test_string_arithmetic_is_an_error(self):
        body = """local one = "1" + 0
            from "in" :map(function(v) return { x = v.x + one } end) :to "out" """
        for edition, outcome in ((3, 'expect("out", { { x = 3 } })'),
                                 (4, 'parked { { class = "type" } }')):
            run("test", job(body, 't:send("in", { x = "2" }) t:' + outcome), "--edition", edition)

    def test_a_copy_keeps_a_computed_nil_only_with_copied_nulls(self):
        body = 'from "in" :set { x = "y + 1" } :map(function(v) return copy(v) end) :into(rows)'
        test = """t:send("in", { id = 1, y = 4 }) t:send("in", { id = 1 })
            t:rows("select x from rows", { { x = %s } })"""
        for edition, x in (2, 5), (3, 5), (4, "null"):
            run("test", job(body, test % x), "--edition", edition)

    def test_a_test_may_query_in_stored_units_before_edition_4(self):
        """The rule is served-test-queries."""
        body = """from "in" :into(table "u" [[ id integer primary key, p decimal(9,2) ]])
            query "q" { params = { p = "decimal(9,2) = 0" },
                        sql = "select id, '' || p as shown from u where p >= :p" }"""
        test = 't:send("in", { id = 1, p = "12.50" }) t:query("q", %s)'
        for arguments, is_served, is_stored in (
                ('{ p = "12.50" }, { { id = 1, shown = "12.50" } }', True, False),
                ("{ p = 1250 }, { { id = 1 } }", False, True),
                ('{}, { { shown = "1250" } }', False, True),
                ("{ p = 1251 }, { { id = 1 } }", False, False)):
            for edition in 2, 3, 4:
                warns = is_stored and edition < 4
                out = run("test", job(body, test % arguments), "--edition", edition, "--strict",
                          code=0 if is_served or warns else 1).out
                self.assertEqual("stored units" in " ".join(out.split()), warns)

    def test_a_lone_null_is_a_blank_line_of_csv_before_edition_4(self):
        """The rule is quoted-lone-nulls."""
        body = """from "in" :into(rows)
            query "q" { sql = "select null as x union all select ''" }
            query "all" { sql = "select null as x union all select ''", rows = "all" }"""
        for edition, null in (3, ""), (4, '""'):
            s = Server()
            s.args.append(s.file("j.lua", job(body, settings=f"edition = {edition}")))
            with s:
                for name in "q", "all":
                    self.assertEqual(s.get(f"/q/j/{name}.csv").body, f'x\n{null}\n""\n')

    def test_complete_results_names_the_queries_that_could_be_cut(self):
        for query, is_named in (
                ('sql = "select * from rows"', True),
                ('sql = "select * from rows where id = 1 or x = 1"', True),
                ('sql = "select x, count(*) from rows group by x"', True),
                ('sql = "select count(*) over () from rows"', True),
                ('sql = "select b.* from rows a join rows b using (x) where a.id = 1"', True),
                ('params = { n = "integer" }, sql = "select * from rows limit :n"', True),
                ('params = { n = "integer" }, sql = "select * from rows where id = :n"', False),
                ('sql = "select b.* from rows a join rows b on b.id = a.x where a.id = 1"', False),
                ('sql = "select sum(x) from rows union all select 1"', False),
                ('sql = "select * from rows limit 5000"', False),
                ('sql = "select * from rows", merge = "select count(*) from rows"', False),
                ('sql = "select * from rows", one = true', False),
                ('sql = "select * from rows", rows = "all"', False),
                ('sql = "select * from rows", page = "id"', False)):
            text = job(f'from "in" :into(rows) query "my_query" {{ {query} }}')
            self.assertEqual("my_query" in run("check", text, "--edition", 3).err, is_named, query)
            self.assertNotIn("complete-results", noted_rules(text, 4))

    def test_exact_targets_are_noted_for_mirrors_and_appends(self):
        for sink in ("", 'rows:postgres "pg"',
                     'from "b" :postgres("pg", { table = "log", columns = "id integer" })'):
            for edition in 3, 4:
                noted = noted_rules(job('from "in" :into(rows) ' + sink), edition)
                self.assertEqual("exact-targets" in noted, bool(sink) and edition == 3)

    def test_binary_keys_are_noted_only_where_they_may_change(self):
        body = 'from "in" :map(function(v, ctx) return { id = %s } end) :to "out" %s'
        for value, comment in ("ctx.key", ""), ("v.x:sub(2)", ""), ("ctx.key:sub(2)", "-- bytes"):
            self.assertNotIn("binary-keys", noted_rules(job(body % (value, comment)), 3))
        test = r"""t:send("in", {}, { key = "\xffab" }) t:expect("out", { { id = "YWI=" } })"""
        run("test", job(body % ("ctx.key:sub(2)", "-- bytes"), test), "--edition", 3)

    def test_a_null_that_cannot_be_restored_gets_a_warning(self):
        into = 'from "in" %s :map(function(v, ctx) %s end) :into(rows)'
        some = "local r = { id = v.id } if %s then r.x = v.x end return r"
        for source, code, is_warned in (
                ("", "return { id = v.id, x = v.x }", False),
                ("", some % "v.x", False), ("", some % "v.x ~= nil", False),
                ("", some % "v.y", True), ("", some % "has(v, 'x')", True),
                ('{ schema = schema "s" { id = "integer", x = "integer", y = "bool" } }',
                 some % "v.y", False),
                ("", "if v.y then return { id = 1 } end return { id = 1, x = v.x }", True),
                ("", "local r = { id = 1 } ctx:emit(r) r.x = v.x ctx:emit(r)", True),
                ("", "local r = { id = 1, x = v.x } if v.y then r.x = nil end return r", True),
                ("", "for _, i in ipairs(v.l) do ctx:emit { id = i.id, x = i.x } end", True),
                ("", "ctx.db.rows:put(ctx.db.rows:get(1) or { id = 1, x = v.x })", False),
                ("", "local r = ctx.db.rows:get(1) r.x = v.x ctx.db.rows:put(r)", True)):
            with self.subTest(code):
                out = run("check", job(into % (source, code), settings="edition = 3")).out
                self.assertEqual("rows.x keeps its old value" in " ".join(out.split()), is_warned)

    def test_a_null_that_takes_a_longer_way_gets_a_warning(self):
        def mapped(code, source="", into=":into(rows)"):
            return f'from "in" {source} :map(function(v, ctx) {code} end) {into}'

        def stored(write, read="ctx.state.x"):
            return f"""from "in" :process {{
                on = function(v, ctx) {write} ctx:timer("t", ctx.time + 1) end,
                timer = function(_, ctx) return {{ id = ctx.key, x = {read} }} end }} :into(rows)"""

        typed = '{ schema = schema "s" { id = "integer", y = "integer?" } }'
        other = ' table "u" [[ id integer primary key, a integer, b integer not null ]]'
        changelog = "{ changelog = true }"
        loop = "local r = %s for k, x in pairs(v) do r[k] = %s end "
        listed = "local r = {} for _, k in ipairs { 'id', 'x' } do r[k] = %s end return r"
        some = "local r = { id = v.id } if v.y then r.x = v.x end return r"
        joined = """from "left" :join(%s, { as = "r", within = { "0s", "1m" } })
                      :into(rows, { id = "id", x = "r.x" })"""
        for text, is_warned in (
                (mapped("return with(v, { x = v.y })"), True),
                (mapped("return with(v, { x = v.y })", typed), False),
                (mapped("return with(v, { x = v.y or nil })"), False),
                (mapped("return with(v, { x = v.x })"), False),
                (mapped("return with(v.old, { x = v.x })"), True),
                (mapped(loop % ("{}", "x") + "return r"), True),
                (mapped(loop % ("{}", "x or null") + "return r"), True),
                (mapped(loop % ("copy(v)", "x") + "return r"), False),
                (mapped(loop % ("{}", "x") + "ctx.db.rows:put(r)", into=""), True),
                (mapped(loop % ("{}", "x") + "return r", into=':to "out"'), False),
                (mapped(listed % "v[k]"), True), (mapped(listed % "v[k] or null"), False),
                (stored("ctx.state.x = v.x"), True), (stored("ctx.state.x = v.x or null"), True),
                (stored("ctx.state = { x = v.y }"), True),
                (stored("ctx.state.last = v", "ctx.state.last.x"), True),
                (stored("ctx.state.x = v.x", "ctx.state.x or null"), False),
                (stored("ctx.state.x = (ctx.state.x or 0) + v.x"), False),
                (stored("if v.x then ctx.state.x = v.x end"), False),
                (mapped("return { id = 1, x = ctx.db.u:get(1).a }") + other, True),
                (mapped("return { id = 1, x = ctx.db.u:get(1).b }") + other, False),
                (mapped("return { id = 1, x = ctx.db.rows:get(1).x }"), False),
                (joined % mapped(some, into=""), True),
                (mapped("return { id = v.id, a = { b = v.x } }",
                        into=':select { "id", c = "a" } :into(rows, { id = "id", x = "c.b" })'),
                 True),
                (mapped(some, changelog), False),
                (mapped(some, changelog) + ' from "more" :into(rows)', True)):
            with self.subTest(text):
                out = run("check", job(text, settings="edition = 3")).out
                self.assertEqual("the column rows.x" in " ".join(out.split()), is_warned, out)

    def test_a_computed_null_that_is_lost_gets_a_warning(self):
        for value, is_warned in (("lower(v.x)", False), ("v.x and v.x:lower()", False),
                                 ("v.x and v.x:match 'a'", True), ("round(v.x, v.y)", True),
                                 ("v.x and v.x:match 'a' or nil", False),
                                 ("round(v.x, v.y) or null", False)):
            with self.subTest(value):
                code = f"return {{ id = 1, x = {value} }}"
                text = f'from "in" :map(function(v) {code} end) :into(rows)'
                out = run("check", job(text, settings="edition = 3")).out
                self.assertEqual("the column rows.x" in " ".join(out.split()), is_warned, out)

    def test_one_warning_names_all_lost_nulls(self):
        text = """from "in" :map(function(v)
                    if v.k then return { id = 1, a = v.a } end return { id = 1, b = v.b, c = v.d }
                  end) :into(table "u" [[ id integer primary key, a text, b text, c text ]])"""
        out = " ".join(run("check", job(text, settings="edition = 3")).out.split())
        self.assertIn("u.a keeps its old value. A null is also lost from b (u.b), d (u.c).", out)

    def test_a_null_that_an_event_omits_gets_a_warning(self):
        text = """local e = entity "e" { evolve = function() end }
                  e:command "set" { params = { x = "%s" }, decide = function(p, s, ctx) %s end }
                  e:events() %s"""
        mapped = ":map(function(v) return { id = 1, x = v.data.x%s } end) :into(rows)"
        copied = 'ctx:event("Set", { x = p.x })'
        for kind, code, reader, is_warned in (
                ("integer?", copied, mapped % "", True),
                ("integer?", copied, ':select { id = "1", "data.x" } :into(rows)', True),
                ("integer?", 'ctx:event("Set", { x = abs(p.x) })', mapped % "", True),
                ("integer", copied, mapped % "", False),
                ("integer?", copied, mapped % " or null", False),
                ("integer?", copied, ':to "out"', False),
                ("integer?", f"if p.x then {copied} end", mapped % "", False),
                ("integer?", 'ctx:event("Set", p)', mapped % "", False),
                ("integer?", 'ctx:event("Set", with(p, { x = abs(p.x) }))', mapped % "", False),
                ("integer?", 'ctx:event("Set", { x = p.x or null })', mapped % "", False),
                ("integer?", 'ctx:event("Set", { y = p.x })', mapped % "", False)):
            with self.subTest(kind=kind, code=code, reader=reader):
                out = run("check", job(text % (kind, code, reader), settings="edition = 4")).out
                self.assertEqual("the event omits it" in " ".join(out.split()), is_warned, out)

    def test_a_function_that_is_too_large_to_rewrite_loads(self):
        def names(prefix):
            return ", ".join(f"{prefix}{i}" for i in range(127))

        wide = "string.char(" + ", ".join(["65"] * 251) + ")"
        loop = "for _ = 1, 1 do if " + "v == 1 or " * 14000 + "false then v = 2 end end"
        for before, body, after in (
                ("", wide, ""), ("", loop, ""),
                (f"local {names('a')} local function make() local {names('b')} ",
                 f"local _ = {{ {names('a')}, {names('b')} }}", "return f end local f = make()")):
            text = job(f"""{before} local function f(v) {body}
                             return (function() return v end)(), v == 1 end {after}
                           from "in" :map(function(v) return {{ x = f(v.x) }} end) :to "out" """,
                       't:send("in", { x = 5 }) t:expect("out", { { x = 5 } })', "edition = 3")
            self.assertIn("job.lua:3 is so large", run("check", text).out)
            run("test", text)

    def test_the_types_of_stored_events_are_read(self):
        leat("test", ROOT / "tests/golden/event-types-1.lua")

    def test_binary_data_is_written_alike_in_every_edition(self):
        for source in ('from "in" :select { mark = "unhex(x)" }',
                       'from "in" { format = "bytes" } :select { mark = "bytes" }',
                       'from "in" { proto = "seal.proto" }',
                       'from "in" :join(table "u" [[ id integer primary key, b BLOB ]], '
                       '{ on = "id", as = "u" }) :select { mark = "u.b" }'):
            body = source + ' :to("out", { proto = "seal.proto" })'
            self.assertNotIn("text-as-bytes", noted_rules(job(body), 3))
        body = """from "in" :select { mark = "coalesce(unhex(x), y)" }
            :to("out", { proto = "seal.proto" })"""
        self.assertIn("text-as-bytes", noted_rules(job(body), 3))

    def test_a_required_column_gets_its_default_except_in_edition_3(self):
        body = """from "in" :join(rows, { on = "id", as = "r", kind = "left" })
            :select { "id", tier = "r.x", fee = "r.x" }
            :into(table "u" [[ id integer primary key, tier integer not null default 3,
                               fee decimal(9,2) not null default 150 ]])"""
        test = """t:send("in", { id = 1 })
                  t:rows("select tier, fee from u", { { tier = 3, fee = "1.50" } })"""
        parked = 't:send("in", { id = 1 }) t:parked { { class = "constraint" } }'
        for edition in 2, 3, 4:
            run("test", job(body, parked if edition == 3 else test), "--edition", edition)
            self.assertEqual("required-defaults" in noted_rules(job(body), edition), edition == 3)

    def test_entities_and_sagas_keep_their_order_in_every_edition(self):
        for edition in 2, 4:
            leat("test", *(ROOT / "tests/jobs/entities").glob("*.lua"), "--edition", edition)

    def test_only_an_assumed_edition_that_matters_is_warned_of(self):
        body, warning = 'from "in" :select { "id" } :into(rows)', "assuming edition 3"
        for command in "check", "test":
            self.assertIn(warning, run(command, job(body), "--strict").err)
            self.assertNotIn(warning, run(command, job(body), "--edition", 3).err)
            self.assertNotIn(warning, run(command, job(body, settings="edition = 3")).err)
        self.assertEqual(run("check", 'job "j" {} from "in" :to "out"').err, "")

    def test_the_newest_edition_is_recommended(self):
        body = 'from "in" :select { "a" } :into(rows)'
        self.assertIn("edition = 5 in a new job", run("check", job(body)).err)
        self.assertEqual(run("check", job(body, settings="edition = 5")).err, "")
        self.assertEqual(run("check", job(body), "--edition", 5).err, "")

    def test_settings_that_cannot_apply_are_refused(self):
        for settings, message in (
                ("edition = 6", "only the editions 2 to 5"), ("edition = 1", "only the editions"),
                ("edition = 4294967300", "edition"), ('edition = "4"', "edition"),
                ("errors = { hold_constant_keys = false }", "needs edition = 4"),
                ('edition = 4, errors = { hold_constant_keys = true, park = "record" }', "park")):
            with self.subTest(settings):
                refused = run("check", job('from "in" :into(rows)', settings=settings), code=1)
                self.assertIn(message, refused.err)
        self.assertIn("from 2 to 5", run("check", job(""), "--edition", 9, code=2).err)


if __name__ == "__main__":
    main()
