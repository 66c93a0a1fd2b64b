#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A job reports the fields that it reads and that no record has had, except optional ones."""
import re
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until

HEAD = 'job "j" { version = 1, edition = 4 }\n'
ORDER = {"id": "a", "type": "Placed", "amount": 1, "status": 1, "placed_at": 1767225600000,
         "address": {"city": "Oslo"}, "items": [{"price": 1}]}
LUA_ORDER = """{ id = "a", type = "Placed", amount = 1, status = 1, placed_at = 1767225600000,
  address = { city = "Oslo" }, items = { { price = 1 } } }"""
TABLE = 'local t = table "t" [[ id text primary key, n integer ]]\n'
SOURCE = TABLE + 'local s = from "in"\n'

MISSPELT = {
    """s:where "stauts == 1" :to "out" """: "stauts",
    """s:where "type == 'Placed' and amont > 1" :to "out" """: "amont",
    """s:by "tpye" :aggregate { n = count() } :into "a" """: "tpye",
    """s:by "id" :aggregate { n = sum "ammount" } :into "b" """: "ammount",
    """s:select { "id", "placedAt" } :where "placedAt > 1" :to "out" """: "placedAt",
    """s:set { town = "address.ctiy" } :to "out" """: "address.ctiy",
    """s:set { town = "adress.city" } :to "out" """: "adress",
    """s:set { first = "items[1].prize" } :to "out" """: "items[1].prize",
    """s:set { x = "discount" } :to "out" """: "discount",
    """s:join(t, { on = "ident", as = "t", kind = "left" }) :to "out" """: "ident",
    """s:match "type" { Placed = t:put { id = "id", n = "amuont" } }""": "amuont",
    """s:map(function(v) return { n = v.total } end) :where "n > 1" :to "out" """: "total",
    """s:map(function(v) if v.id then return { n = v.statsu } end end) :to "out" """: "statsu",
    """s:map(function(v) return { n = v.items[1].pirce } end) :to "out" """: "pirce",
}
CORRECT = SOURCE + """
s:where "a1 or a2 == nil or a3 is not null or not a4" :to "out"
s:where "amounts" :to "out"
s:set { x = "coalesce(b1, 0)", y = "(b2 * 2) or 0", z = "address.zip or ''" } :to "out"
s:select { note = "c1" } :where "note ~= nil" :to "out"
s:where "type == 'Refunded' and refund > 1" :to "out"
s:where "type == 'Refunded'" :select { "reason" } :to "out"
s:match "type" { Refunded = t:put { id = "id", n = "cents" } }
s:by "id" :aggregate { errors = count "error" } :into "errors"
s:where(function(v) return v.d1 end) :to "out"
s:map(function(v) return { v.e1 or 0, v.e2 == nil, not v.e3, has(v, "e4") } end) :to "out"
s:map(function(v) if v.type ~= "Shipped" then return end return { v.carrier } end) :to "out"
s:map(function(v) local r = copy(v); r.twice = 2; return { r.twice } end) :to "out"
s:select { "cents2" } :to "out" -- leat: allow field-never-seen
"""


def reported(text: str) -> list[str]:
    return sorted(re.findall(r"reads the field '([^']*)'", text))


class Running(unittest.TestCase):
    def start(self, job: str) -> None:
        self.server = Server("-t", "in=1")
        self.addCleanup(self.server.close)
        self.server.args.append(self.server.file("j.lua", HEAD + job))
        self.server.start()

    def send(self, *records: dict[str, object]) -> None:
        position = self.server.produce("in", *records, key="id")
        self.server.leat("query", "j", "select 1", "--min-position", position)
        self.server.settled("j")

    def restart(self, job: str) -> None:
        self.server.terminate()
        self.server.file("j.lua", HEAD + job)
        self.server.start()

    def await_status(self, *fields: str) -> None:
        until(f"the status names {fields}",
              lambda: reported(self.server.leat("status").out) == sorted(fields))

    def test_each_kind_of_read_is_logged_once(self) -> None:
        self.start(SOURCE + "\n".join(x for x in MISSPELT if ":by \"tpye\"" not in x))
        self.send(*[ORDER] * 1000)
        self.send(ORDER)
        self.assertEqual(reported(self.server.trace()), sorted(set(MISSPELT.values()) - {"tpye"}))
        self.assertRegex(self.server.trace(), r"j.lua:4: :where .*did you mean 'status'")

    def test_optional_and_conditional_fields_are_not_reported(self) -> None:
        self.start(CORRECT)
        self.send(*[ORDER] * 1000)
        self.send(ORDER)
        self.assertEqual(reported(self.server.trace()), [])

    def test_it_ends_when_the_field_appears_or_the_name_is_corrected(self) -> None:
        job = 'from "in" :select { a = "%s", b = "coupon" } :to "out"'
        self.start(job % "ammount")
        self.send(*[ORDER] * 1000)
        self.await_status("ammount", "coupon")
        self.send(ORDER | {"coupon": None})
        self.await_status("ammount")
        self.restart(job % "amount")
        self.send(*[ORDER] * 1000)  # a record before the restart has had `coupon`
        self.send(ORDER)
        self.await_status()

    def test_the_time_of_a_source(self) -> None:
        self.start('from "in" { time = "placedat" } :to "out"')
        self.server.produce("in", *[ORDER] * 20)
        until("the warning", lambda: reported(self.server.trace()) == ["placedat"])


class Tests(unittest.TestCase):
    def run_tests(self, job: str, *bodies: str, code: int = 0) -> list[str]:
        with tempfile.TemporaryDirectory() as directory:
            tests = "".join(f'\ntest("{i}", function(t) {x} end)' for i, x in enumerate(bodies))
            Path(directory, "j.lua").write_text(HEAD + job + tests)
            done = leat("test", "j.lua", cwd=directory, code=code)
        return reported(done.out + done.err)

    def test_a_failing_test_needs_one_record(self) -> None:
        body = f't:send("in", {LUA_ORDER}); error "wrong"'
        for line, field in MISSPELT.items():
            with self.subTest(line):
                self.assertEqual(self.run_tests(SOURCE + line, body, code=1), [field])
        self.assertEqual(self.run_tests(CORRECT, body, code=1), [])

    def test_the_parameters_of_a_command_are_no_fields(self) -> None:
        job = """local note = entity "note" {}
            note:command "write" { create = true, params = { body = "text" },
              decide = function(c, s, ctx) ctx:event("Written", { body = c.body }) end }"""
        body = 't:command("write", { body = "x" }); error "wrong"'
        self.assertEqual(self.run_tests(job, body, code=1), [])

    def test_a_passing_file_needs_a_similar_name_and_no_test_with_the_field(self) -> None:
        job = 'from "in" :select { "amounts", "coupon" } :to "out"'
        without = 'for _ = 1, 30 do t:send("in", { amount = 1 }) end'
        self.assertEqual(self.run_tests(job, without), ["amounts"])
        self.assertEqual(self.run_tests(job, without, 't:send("in", { amounts = 1 })'), [])


if __name__ == "__main__":
    main()
