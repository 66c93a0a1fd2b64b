#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests what `leat check`, `leat test` and `leat plan` say about common mistakes and edits."""
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

JOB = """job "notes" { edition = 4 }
from "in" :into(table "t" [[ a integer, b integer, primary key (a, b) ]])
"""


class Hints(unittest.TestCase):
    def output(self, command: str, source: str, code: int = 0) -> str:
        path = Path(self.enterContext(tempfile.TemporaryDirectory()), "notes.lua")
        path.write_text(JOB + source)
        done = leat(command, path, code=code)
        return str(done.out + done.err)

    def test_unknown_names_in_functions(self) -> None:
        said = self.output("check", """
            local function fetch(v) return http.get(v.url) end
            from "x" :map(function(v) return { a = json.encode(fetch(v)) } end) :to "y"
            entity "post" { evolve = function() end } :command "add" { create = true,
              decide = function(c, s, ctx) ctx:event("Added", { id = newid() }) end }""")
        for name in ("http", "json.encode", "newid"):
            self.assertEqual(said.count(f"unknown name '{name}'"), 1, said)

    def test_locals_fields_and_builtins_are_known(self) -> None:
        self.assertNotIn("unknown name", self.output("check", """
            local json = { encode = tostring }
            from "x" :map(function(v) return { a = json.encode(math.abs(v.http)) } end)
              :to "y" """))

    def test_a_key_with_commas(self) -> None:
        self.output("check", """
            view "v" "select a, b from t" { materialized = true, key = "a, b" }
            view "w" 'select distinct a as "x, y" from t' { materialized = true, key = "x, y" }""")

    def test_the_columns_decide_whether_a_key_is_split(self) -> None:
        self.output("check", """
            from "x" :by "k" :aggregate { n = count() } :into "counts"
            view "o" 'select k as "k, n", n from counts' { materialized = true, key = "k, n" }
            view "u" "select k, n from counts" { materialized = true, key = "k, n" }
            view "v" "select a, b, 'a, b' as c from t" { materialized = true, key = "a, b" }
            view "w" 'select a as "a-1", b from v' { materialized = true, key = "a-1, b" }""")

    def test_an_empty_table_for_a_list(self) -> None:
        self.assertIn("array {}", self.output("test", """
            entity "post" { evolve = function() end } :command "add" { create = true,
              params = { tags = { "text" } }, decide = function(c, s, ctx) ctx:event "Added" end }
            test("no tags", function(t) t:command("add", { tags = {} }) end)""", code=1))

    def test_a_cte_that_hides_a_table_from_an_earlier_one(self) -> None:
        self.assertIn("before its definition", self.output("check", """
            view "v" [[ with x as (select a from t), t as (select b as a from main.t)
                        select distinct a from x ]] { materialized = true, key = "a" }""", code=1))

    def test_an_edit_at_the_end_of_long_sql_is_shown(self) -> None:
        job = JOB + f'query "q" {{ sql = "select a from t where {"a > 0 and " * 9}b = 17" }}'
        server = Server(command="run")
        server.args.append(server.file("notes.lua", job))
        with server:
            server.produce("in", {"a": 1, "b": 1})
            server.settled("notes")
            edited = server.file("edited.lua", job.replace("17", "18"))
            self.assertRegex(leat("plan", edited, "--data", server.data).out,
                             '"….*b = 17" → "….*b = 18"')


if __name__ == "__main__":
    main()
