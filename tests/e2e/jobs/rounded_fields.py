#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a Lua function warns once if it gives back the rounded value of a field."""

import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import leat, main

LONG = '{"a":1234567890123456.78}'
MICROS = '{"at":"2026-01-01T00:00:00.123456Z"}'


class RoundedFields(unittest.TestCase):
    def check(self, body: str, record: str, subject: str | None) -> None:
        path = Path(self.enterContext(tempfile.TemporaryDirectory())) / "j.lua"
        path.write_text(f"""job "j" {{ edition = 4 }}
            local function id(x) return x end
            from "in" {{ schema = schema "s" {{ at = "time?" }} }}
              :process {{ on = function(v, ctx) {body} end }} :to "out"
            test("t", function(t)
              for _ = 1, 3 do t:send("in", '{record}', {{ key = "k", raw = true }}) end
              t:parked {{}}
            end)""")
        with self.subTest(body=body, record=record):
            done = leat("test", path)
            log = done.out + done.err
            self.assertIn("1 passed", log)
            self.assertEqual(log.count("has lost digits"), int(subject is not None), log)
            if subject is not None:
                self.assertIn(f"j.lua:4: {subject} has lost digits", log)

    def test_a_changed_value_is_warned_of(self) -> None:
        for body, record, subject in [
            ("return { x = id(v.a) }", LONG, "the field x"),
            ("return { x = id(v.a) }", '{"a":0.12345678901234567890}', "the field x"),
            ("return { x = math.max(0, v.a) }", LONG, "the field x"),
            ("ctx.state.x = id(v.a)", LONG, "the field x"),
            ("ctx.state = v.a", LONG, "a value"),
            ("ctx.state = id(v.a)", LONG, "a value"),
            ("ctx:emit { x = id(v.at) }", MICROS, "the field x"),
            ("return { x = { v.at } }", MICROS, "a value"),
            ("local r = { x = v.at } if v.b then r.x = v.b + 1 end return r", MICROS,
             "the field x"),
            ("return { { x = v.l[1].p }, { x = v.l[2].p } }",
             '{"l":[{"p":1234567890123456.78},{"p":1234567890123456.79}]}', "the field x"),
        ]:
            self.check(body, record, subject)

    def test_other_values_are_not(self) -> None:
        for body, record in [
            ("return { x = v.a, y = id(v.a) * 2, z = id(dec(v.a)) }", LONG),
            ("ctx.state.x = v.at return with(v, { x = v.at })", MICROS),
            ("return { x = id(v.a) }", '{"a":14.7600}'),
            ("return { x = id(v.a) }", '{"a":0.10000000000000001}'),
            ("return { x = id(v.at) }", '{"at":"2026-01-01T00:00:00.123000Z"}'),
            ("return { x = v.at // 1000 * 1000 }", '{"at":"2026-01-01T00:00:00.000250Z"}'),
        ]:
            self.check(body, record, None)


if __name__ == "__main__":
    main()
