#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that `leat check` warns if a null would become a schema's default, or a time be cut."""
import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.avro_records import field, record
from tests.support.server import leat, main

TICKET = record(id="long", owner=field(["string", "null"], default="helpdesk"),
                note=field(["null", "string"], default=None))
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


class ComputedNulls(unittest.TestCase):
    TO = ':to("out", { schema = "out-value" })'

    def run_on(self, operators, code, command="check", source="", sink=TO):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "schemas").mkdir()
            Path(folder, "schemas/out-value.avsc").write_text(json.dumps(TICKET))
            tests = JOB[JOB.index("test("):]
            Path(folder, "j.lua").write_text(
                f'job "j" {{}}\nfrom "in" {source} {operators} {sink}\n{tests}')
            return leat(command, "j.lua", "--strict", cwd=folder, code=code).out

    def test_a_nil_that_would_become_the_default_gets_a_warning(self):
        for operators in (
                ':set { owner = "upper(owner)" }',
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

    def test_the_advice_keeps_the_null(self):
        for body in ("return { id = v.id, owner = upper(v.owner) or null }",
                     "return with(v, { owner = upper(v.owner) })",
                     "local c = copy(v); c.owner = upper(v.owner) or null; return c"):
            self.run_on(f":map(function(v) {body} end)", 0)
            self.run_on(f":map(function(v) {body} end)", 0, "test")

    def test_a_default_that_is_chosen_or_never_used_gets_no_warning(self):
        for operators in (':set { owner = "upper(owner) or nil" }',
                          ":set { owner = \"coalesce(upper(owner), 'x')\" }",
                          ':set { note = "upper(owner)" }',
                          ":set { owner = function(v) return upper(v.owner) or nil end }",
                          ":map(function(v) return { id = 1, owner = upper(v.owner) or nil } end)"):
            with self.subTest(operators):
                self.run_on(operators, 0)
        self.run_on(':set { owner = "upper(owner)" }', 0,
                    source='{ schema = schema "s" { id = "integer", owner = "text" } }')


class Times(unittest.TestCase):
    def check(self, source, operators, target, code):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "schemas").mkdir()
            for subject, unit in ("in", source), ("out", target):
                at = {"type": "long", "logicalType": f"timestamp-{unit}"}
                Path(folder, f"schemas/{subject}-value.avsc").write_text(
                    json.dumps(record(at=field(["null", at], default=None))))
            Path(folder, "j.lua").write_text(f"""job "j" {{}}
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
