#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that `leat check` warns if a null would become a schema's default, or a time be cut."""
import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.avro_records import field, record
from tests.support.server import Server, leat, main

TICKET = record(id="long", owner=field(["string", "null"], default="helpdesk"),
                note=field(["null", "string"], default=None))
FLAGGED = record(id="long", open=field(["boolean", "null"], default=True))
JOB = """job "j" {}
from "in" :map(function(v) %s end) %s
  :to("out", { schema = "out-value" })
test("t", function(t)
  t:send("in", { id = 1, owner = null })
  t:expect("out", { { id = 1, owner = null, note = null } })
end)
"""


class Nulls(unittest.TestCase):
    def run_on(self, body, command, code, comment=""):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "schemas").mkdir()
            Path(folder, "schemas/out-value.avsc").write_text(json.dumps(TICKET))
            Path(folder, "j.lua").write_text(JOB % (body, comment))
            return leat(command, "j.lua", "--strict", cwd=folder, code=code).out

    def test_a_null_that_would_become_the_default_gets_a_warning(self):
        for body in ("return { id = v.id, owner = v.owner }",
                     "local r = { id = v.id }; r.owner = v.owner or v.deputy; return r",
                     "local r = {}; for k, x in pairs(v) do r[k] = x end; return r",
                     'local r = {}; for _, k in ipairs { "id" } do r[k] = v[k] end; return r'):
            self.assertRegex(self.run_on(body, "check", 1),
                             r'(?s)j.lua:2.*owner.*"helpdesk".*\(law 1\)')
            self.run_on(body, "check", 0, "-- leat: allow law 1")

    def test_the_advice_keeps_the_null_and_gets_no_warning(self):
        for body in ("return { id = v.id, owner = v.owner or null, note = v.note }",
                     "return with(v, { id = v.id })",
                     "local r = copy(v); r.id = v.id; return r"):
            self.run_on(body, "check", 0)
            self.run_on(body, "test", 0)

    def test_only_an_output_that_the_function_feeds_is_named(self):
        job = """job "j" {}
            local t = table "t" [[ id integer primary key, owner text ]]
            local s = from "in"
            s:into(t)
            s:map(function(v) return { id = v.id, owner = v.owner } end)%s
            t:changelog():to("stored", { schema = "out-value" })"""
        for rest, topic in ((':to("direct", { schema = "out-value" })', "direct"),
                            (":into(t)", "stored")):
            with tempfile.TemporaryDirectory() as folder:
                Path(folder, "schemas").mkdir()
                Path(folder, "schemas/out-value.avsc").write_text(json.dumps(TICKET))
                Path(folder, "j.lua").write_text(job % rest)
                said = leat("check", "j.lua", cwd=folder)
            self.assertEqual([t for t in ("direct", "stored")
                              if f'"{t}" gets the default' in said.out + said.err], [topic])


class ComputedNulls(unittest.TestCase):
    TO = ':to("out", { schema = "out-value" })'

    def run_on(self, operators, code, command="check", source="", sink=TO, schema=TICKET):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "schemas").mkdir()
            Path(folder, "schemas/out-value.avsc").write_text(json.dumps(schema))
            tests = JOB[JOB.index("test("):]
            Path(folder, "j.lua").write_text(
                f'job "j" {{ edition = 4 }}\nfrom "in" {source} {operators} {sink}\n{tests}')
            return leat(command, "j.lua", "--strict", cwd=folder, code=code).out

    def test_a_nil_that_would_become_the_default_gets_a_warning(self):
        for operators in (
                ':set { owner = "upper(owner)" }',
                ':where "owner ~= nil" :set { owner = "owner .. deputy" }',
                ':select { "id", x = "owner .. id" } :select { "id", owner = "x" }',
                ':set { owner = "coalesce(owner, deputy)" }',
                ":set { owner = function(v) return upper(v.owner) end }",
                ":map(function(v) return { id = v.id, owner = upper(v.owner) } end)",
                ":map(function(v) return with(v, { owner = upper(v.deputy) }) end)",
                ":flatmap(function(v) return { { id = v.id, owner = upper(v.owner) } } end)",
                ":map(function(v) local c = copy(v); c.owner = upper(v.owner); return c end)"):
            with self.subTest(operators):
                self.assertRegex(self.run_on(operators, 1), r'(?s)j.lua:2.*"helpdesk".*\(law 1\)')

    def test_so_does_one_in_a_request(self):
        self.assertIn('"helpdesk"', self.run_on(':set { owner = "upper(owner)" }', 1,
                                                sink=':http("h", { schema = "out-value" })'))

    def test_so_does_a_null_that_is_read_as_nil(self):
        for value in ("coalesce(upper(v.owner), null)", "coalesce(v.owner, v.deputy)",
                      "upper(v.owner or null)"):
            with self.subTest(value):
                operators = ":map(function(v) return { id = 1, owner = %s } end)"
                self.assertIn('"helpdesk"', self.run_on(operators % value, 1))
                self.run_on(operators % f"{value} or null", 0, "test")
                self.run_on(operators % f"coalesce({value}, 'x')", 0)

    def test_or_is_not_advised_for_any_field_that_may_be_false(self):
        mixed = record(id="long", open=field(["boolean", "string", "null"], default=True))
        for operators, schema in (
                (':set { open = "n > 3" }', mixed),
                (":map(function(v) return { id = 1, open = v.open } end)", FLAGGED)):
            with self.subTest(operators):
                self.assertNotRegex(self.run_on(operators, 1, schema=schema), "or null|or nil")

    def test_a_chain_of_tests_for_nil_gets_no_warning(self):
        for text, code in (("n ~= nil and m ~= nil and n > m", 0), ("not (n == nil) and n > 3", 0),
                           ("nil ~= n and n > 3 and n < 9", 0), ("n and n > 3", 1),
                           ("(n ~= nil or m ~= nil) and n > 3", 1)):
            with self.subTest(text):
                self.run_on(f':set {{ open = "{text}" }}', code, schema=FLAGGED)

    def test_the_advice_keeps_the_null(self):
        for body in ("return { id = v.id, owner = upper(v.owner) or null }",
                     "return with(v, { owner = upper(v.owner) })",
                     "local c = copy(v); c.owner = upper(v.owner) or null; return c"):
            self.run_on(f":map(function(v) {body} end)", 0)
            self.run_on(f":map(function(v) {body} end)", 0, "test")

    def test_the_advice_for_a_boolean_keeps_false(self):
        out = self.run_on(':set { open = "n > 3" }', 1, schema=FLAGGED)
        self.assertIn("coalesce(..., true)", out)
        self.assertNotRegex(out, "or null|or nil")
        self.run_on(':set { open = "coalesce(n > 3, true)" }', 0, schema=FLAGGED)

    def test_a_field_that_is_tested_for_nil_gets_no_warning(self):
        for text, code in (("n ~= nil and n > 3", 0), ("a.n == nil or a.n > 3", 0),
                           ("n ~= nil and m > 3", 1), ("n ~= nil or n > 3", 1)):
            with self.subTest(text):
                self.run_on(f':set {{ open = "{text}" }}', code, schema=FLAGGED)

    def test_a_default_that_is_chosen_or_never_used_gets_no_warning(self):
        for operators in (':set { owner = "upper(owner) or nil" }',
                          ":set { owner = \"coalesce(upper(owner), 'x')\" }",
                          ':set { note = "upper(owner)" }',
                          ':where "owner ~= nil" :set { owner = "upper(owner)" }',
                          ":set { owner = function(v) return upper(v.owner) or nil end }",
                          ":map(function(v) return { id = 1, owner = upper(v.owner) or nil } end)"):
            with self.subTest(operators):
                self.run_on(operators, 0)
        self.run_on(':set { owner = "upper(owner)" }', 0,
                    source='{ schema = schema "s" { id = "integer", owner = "text" } }')


class AbsentFields(unittest.TestCase):
    AVRO = ("avsc", json.dumps(record(id="long", r=field(["long", "null"], default=-1))))
    NOT_NULL = ("avsc", json.dumps(record(id="long", r=field("long", default=0))))
    NULL = ("avsc", json.dumps(record(id="long", r=field(["null", "long"], default=None))))
    JSON = ("json", json.dumps({"type": "object", "required": ["r"],
                                "properties": {"id": {"type": "integer"},
                                               "r": {"type": "integer", "default": 0}}}))
    PROTO = ("proto", 'syntax = "proto3"; message R { int64 id = 1; int64 r = 2; }')
    OPTIONAL = ("proto", PROTO[1].replace("int64 r", "optional int64 r"))
    LAG = ':lag { b = "n" }'
    JOIN = ':join(from "other" :by "id", { within = { "-1m", "1m" }, as = "x", kind = "%s" })'
    LEFT, OUTER = JOIN % "left", JOIN % "outer"

    def run_on(self, schema, operators, command="check", test=""):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "schemas").mkdir()
            Path(folder, f"schemas/out-value.{schema[0]}").write_text(schema[1])
            Path(folder, "j.lua").write_text(f"""job "j" {{ edition = 4 }}
                from "in" :by "id" {operators} :to("out", {{ schema = "out-value" }}) {test}""")
            return leat(command, "j.lua", cwd=folder)

    def warns(self, schema, operators):
        return "To publish no value" in self.run_on(schema, operators).out

    def test_a_default_in_place_of_no_value_gets_a_warning(self):
        for operators in (':lag { r = "n" }', self.LEFT + ':select { "id", r = "x.n" }'):
            for schema in self.AVRO, self.NOT_NULL, self.JSON, self.PROTO:
                self.assertTrue(self.warns(schema, operators), (schema, operators))
            for schema in self.NULL, self.OPTIONAL:
                self.assertFalse(self.warns(schema, operators), (schema, operators))

    def test_the_field_is_followed(self):
        for operators in (self.LAG + ':select { "id", r = "n - b" }',
                          self.LAG + ':where "n ~= b" :select { "id", r = "b" }',
                          self.LAG + ":map(function(v) return { id = v.id, r = v.b } end)",
                          ':lag { r = "n" } :map(function(v) return with(v, { id = 1 }) end)',
                          self.OUTER + ':select { id = "x.id or 0", r = "n" }',
                          self.OUTER + ':set { id = "x.id or 0", x = null }'):
            self.assertTrue(self.warns(self.NOT_NULL, operators), operators)

    def test_a_job_that_handles_the_nil_gets_no_warning(self):
        for operators in (':lag { r = "n" } :set { r = "r or 0" }',
                          ':lag { r = "n" } :where "r ~= nil"',
                          ':lag { r = "n" } :where(function(v) return v.r ~= nil end)',
                          ':lag { r = "n" } :map(function(v) return with(v, {r = v.r or 0}) end)',
                          self.LAG + ":map(function(v) return { id = 1, r = v.b or null } end)",
                          self.LAG + ':where "n > b" :select { "id", r = "b" }',
                          self.LAG + ':select { "id", r = "coalesce(b, n)" }',
                          self.LEFT + ':select { "id", r = "n" }',
                          self.JOIN % "inner" + ':select { "id", r = "x.n" }'):
            self.assertFalse(self.warns(self.NOT_NULL, operators), operators)

    def test_a_condition_counts_only_if_it_excludes_the_nil(self):
        for operators in (':where "r == nil or n > r"', ':where "n > 3 or r > 3"',
                          ':where "coalesce(r, 0) < n"', ':by "r or 0"',
                          ":where(function(v) return v.r == nil or v.n > v.r end)"):
            with self.subTest(operators):
                self.assertTrue(self.warns(self.NOT_NULL, ':lag { r = "n" }' + operators))
        for condition, warns in ("r == nil", False), ("r > 3", True):
            rest = f""":to "copy" local _, rest = from "b" :by "id" :lag {{ r = "n" }}
                :split "{condition}" rest"""
            self.assertEqual(self.warns(self.NOT_NULL, rest), warns, condition)

    def test_a_nil_that_top_computes_gets_a_warning(self):
        operators = """:aggregate({ t = top(1, "id", { q = "%s" }) }, { ttl = "1d" }) :changes()
            :select { "id", r = "t[1].q" }"""
        for schema in self.AVRO, self.JSON, self.PROTO:
            self.assertTrue(self.warns(schema, operators % "abs(n)"), schema)
        self.assertFalse(self.warns(self.AVRO, operators % "abs(n) or 0"))
        self.assertFalse(self.warns(self.NULL, operators % "abs(n)"))

    def test_a_null_that_a_function_copies_to_protobuf_is_logged(self):
        operators = ":map(function(v) return { id = v.id, r = v.n } end)"
        test = """test("t", function(t)
            t:send("in", { id = 1, n = %s }) t:expect("out", { { id = 1, r = 0 } }) end)"""
        for value, n in ("null", 1), ("0", 0):
            result = self.run_on(self.PROTO, operators, "test", test % value)
            self.assertEqual((result.out + result.err).count("r is nil, which"), n)

    def test_a_field_that_is_left_out_gets_its_default_silently(self):
        job = """job "j" { edition = 4 }
            from "in" :by "id" :lag { r = "n" }
              :map(function(v) return with(v, { id = v.r and v.id or 0 }) end)
              :to("out", { schema = "out-value" })"""
        proto2 = ("proto", 'syntax = "proto2"; message R { optional int64 id = 1;'
                           " optional int64 r = 2 [default = 9]; }")
        for schema in self.AVRO, self.JSON, self.PROTO, proto2, self.NULL, self.OPTIONAL:
            server = Server("-t", "in=1")
            Path(server.folder, "schemas").mkdir()
            server.file(f"schemas/out-value.{schema[0]}", schema[1])
            server.args.append(server.file("j.lua", job))
            with self.subTest(schema), server:
                server.produce("in", {"id": 1}, {"id": 2})
                server.settled("j")
                self.assertEqual(server.job("j")["records_out"], 2)
                self.assertNotIn(" info ", server.trace())

    def test_the_null_of_an_aggregate_is_kept_or_logged(self):
        operators = ':aggregate({ r = max "n" }, { ttl = "1d" }) :changes()'
        test = """test("t", function(t)
            t:send("in", { id = 1 }) t:send("in", { id = 2 })
            t:expect("out", { { id = 1, r = %s }, { id = 2, r = %s } }) end)"""
        for schema, r, n in (self.AVRO, "null", 0), (self.OPTIONAL, "nil", 0), (self.PROTO, 0, 1):
            result = self.run_on(schema, operators, "test", test % (r, r))
            self.assertEqual((result.out + result.err).count("r is nil, which"), n)


class Times(unittest.TestCase):
    def check(self, source, operators, target, code):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "schemas").mkdir()
            for subject, unit in ("in", source), ("out", target):
                at = {"type": "long", "logicalType": f"timestamp-{unit}"}
                Path(folder, f"schemas/{subject}-value.avsc").write_text(
                    json.dumps(record(at=field(["null", at], default=None))))
            Path(folder, "j.lua").write_text(f"""job "j" {{ edition = 4 }}
                from "in" {{ schema = "in-value" }} {operators}
                  :to("out", {{ schema = "out-value" }})""")
            return leat("check", "j.lua", "--strict", cwd=folder, code=code).out

    def test_a_time_that_would_lose_digits_gets_a_warning(self):
        for operators in "", ':select { x = "at" } :select { at = "x" }':
            self.assertRegex(self.check("micros", operators, "millis", 1),
                             r"(?s)'at' has microseconds.*\(law 1\)")
        self.assertIn("nanoseconds", self.check("nanos", "", "micros", 1))

    def test_a_time_that_fits_or_is_rounded_gets_none(self):
        self.check("micros", "", "micros", 0)
        self.check("millis", "", "nanos", 0)
        self.check("micros", ':set { at = "floor(at)" }', "millis", 0)


if __name__ == "__main__":
    main()
