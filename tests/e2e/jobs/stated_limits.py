#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a server reports the wrong results that it cannot prevent."""
import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until

# Each commit emits one change of v, and the job stops at the last one.
FILLED = """job "j" { edition = 4, commit = { bytes = 1 }, errors = { park = "stop" } }
from "in" :explode("ids", "id") :into(table "t" "id integer primary key")
local changes = view("v", "select id from t", { materialized = true, key = "id" }):changes()
changes :to "out"
changes :into(table "u" "id integer primary key check (id < 3)")
view("w", "select count(*) as n from u", { materialized = true })
view("x", "select n from w", { materialized = true })
"""


class StatedLimits(unittest.TestCase):
    def start(self, job: str, *args: str) -> Server:
        server = Server("--topic", "in=2", "--verbose", *args, command="run")
        server.args.insert(0, server.file("job.lua", job))
        return self.enterContext(server)

    def test_a_query_warns_while_a_view_fills_its_table(self) -> None:
        server = self.start(FILLED)

        def ask(sql: str) -> tuple[int, bool]:
            answer = server.request("POST", "/v1/jobs/j/sql", {"sql": sql})
            return answer.json[0]["n"], "partly updated" in answer.headers.get("Leat-Remark", "")

        server.settled("j")
        self.assertEqual(ask("select n from w"), (0, False))
        server.produce("in", {"ids": [1, 2, 3]})
        until(server.trace, lambda: ask("select n from w")[0] == 2)
        for sql in "select n from w", "select n from x", "select count(*) as n from u":
            self.assertEqual(ask(sql), (2, True), sql)
        self.assertEqual(ask("select count(*) as n from v"), (3, False))
        self.assertIn("partly", server.leat("query", "j", "select n from w").err)

    def test_the_log_names_a_view_that_compares_dates_as_strings(self) -> None:
        server = self.start("""job "j" { edition = 4 }
            from "in" :into(table "t" "id integer primary key, at time")
            view("good", "select id from t where at >= '2026-03-05 09:00'", { materialized = true })
            view("wrong", "select id from t where at || '' >= '2026-03-05 09:00'",
                 { materialized = true })""")
        until(server.trace, lambda: "view wrong may have wrong rows" in server.trace())
        self.assertNotIn("view good may", server.trace())

    def test_a_record_that_fails_by_an_earlier_timer_says_so(self) -> None:
        server = self.start("""job "j" { edition = 4 }
            from "in" { time = "at", idle = false } :by "k" :process {
              on = function(_, ctx) ctx:timer("due", ctx.time + 1000) end,
              timer = function() error "broken" end } :to "out" """)
        with server.connect() as c:  # the other partition holds the watermark back
            for partition, key, second in (1, "b", 0), (0, "a", 0), (0, "a", 5):
                value = json.dumps({"k": key, "at": f"2026-01-01T00:00:0{second}Z"})
                c.produce("in", partition, batch([(None, value.encode())]))
        server.wait_job("j", lambda j: j["parked"] == 1)
        shown = leat("dlq", "show", "j", "1", "--data", server.data).out
        self.assertIn("was due before this record", shown)

    def test_a_function_that_orders_debeziums_columns(self) -> None:
        job = '''job "j" { edition = 4 }
            from "in" { format = "debezium", %s }
              :map(function(v) return v and { id = v.id, above = %s } end)
              :into(table "t" "id integer primary key, above bool")
            test("decimals", function(t)
              t:send("in", { op = "c", after = { id = 1, price = "7.50", cap = "19.90" },
                             source = { table = "x" } }, { key = { id = 1 } })
              t:rows("select above from t", { { above = 0 } })
            end)'''
        schema = ('schema = schema "s" '
                  '{ id = "integer", price = "decimal(9,2)", cap = "decimal(9,2)" }')
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "j.lua")
            for setting, test, warns in (("", "v.price > v.cap", True),
                                         (schema, "v.price > v.cap", False),
                                         ("", "dec(v.price) > dec(v.cap)", False),
                                         ("", "v.id > 1", False)):
                path.write_text(job % (setting, test))
                self.assertEqual("a function orders" in leat("check", path).out, warns, test)
                self.assertEqual(leat("test", path, code=None).code != 0, warns, test)

    def test_event_time_after_a_sqlite_outbox_needs_a_time(self) -> None:
        job = '''job "j" { edition = 4 }
            local t = table "t" "id text primary key" { history = "1d" } from "t" :into(t)
            from.outbox { name = "app", sqlite = "app.db", table = "outbox", %s }%s :to "out"'''
        timed = (':window { size = "1m" }:aggregate { n = count() }:final()',
                 ':dedupe { by = "id", within = "1h" }',
                 ':join(from "in", { as = "r", within = { "0s", "1m" } })',
                 ':join(t, { as = "r", on = "id", at = "$time" })')
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "j.lua")
            for setting, steps, warns in (*(("", x, True) for x in timed),
                                          ('time = "at"', timed[0], False),
                                          ("", ':time "at"' + timed[0], False),
                                          ("", ':join(t, { as = "r", on = "id" })', False),
                                          ("", ":into(t) t:changes()", False),
                                          ("", ':merge(from "in")', False)):
                path.write_text(job % (setting, steps))
                self.assertEqual("without `time`" in leat("check", path).out, warns, steps)


if __name__ == "__main__":
    main()
