#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that an operator warns if it keeps the spellings of a key apart or merges true and 1."""

import itertools
import json
import sqlite3
import sys
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until

WARNING = "several spellings"
BY = ':by "exact and dec(k) or k"'
COUNT = ':aggregate({ n = count() }, { ttl = "1d" })'
PROCESS = f'from "in" {BY} :process {{ on = function(v, ctx) ctx.state.n = 1 end }} :to "out"'
ISO = '"2026-01-01T00:00:00Z"'


def counted(column: str) -> str:
    return f'from "in" {BY} {COUNT} :into(table "t" "key {column} primary key, n integer")'


def sessions(column: str) -> str:
    return f"""from "in" {BY} :window {{ gap = "1m" }} :aggregate {{ n = count() }}
      :into(table "t" [[key {column}, window_start time, window_end time, n integer,
                        primary key (key, window_start)]])"""


def of_rows(column: str, aggregate: str = ":aggregate { n = count() }") -> str:
    return f"""from "in" {{ changelog = true }} {BY} {aggregate}
      :into(table "t" "key {column} primary key, n integer")"""


def exact(digits: str) -> str:
    return f'"{digits}", exact = true'


class KeySpellings(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def check(self, job: str, first: str, second: str, warns: bool,
              warning: str = WARNING) -> None:
        for between in ("", "t:restart()"):
            path = self.directory / "j.lua"
            path.write_text(f"""job "j" {{ edition = 4 }} {job}
              test("it", function(t)
                t:send("in", {{ k = {first} }}, {{ key = "a" }}) {between}
                t:send("in", {{ k = {second} }}, {{ key = "b" }})
                t:advance "2m"
                t:parked {{}}
              end)""")
            with self.subTest(job=job, first=first, second=second, between=between):
                done = leat("test", path)
                self.assertIn("1 passed", done.out + done.err)
                self.assertEqual((done.out + done.err).count(warning), int(warns), done)

    def test_a_column_of_type_any(self) -> None:
        self.check(counted("any"), exact("1.5"), '"1.5"', True)
        self.check(counted("any"), '"1.50"', exact("1.50"), True)
        self.check(counted("any"), exact("1.5"), exact("2.25"), False)
        self.check(counted("any"), '"1.5"', '"1.50"', False)
        self.check(counted("decimal(9,2)"), exact("1.5"), '"1.50"', False)

    def test_the_keys_of_earlier_runs_count(self) -> None:
        path = self.directory / "j.lua"
        for job in (counted("any"), sessions("any"), PROCESS):
            for first, second in [(exact("1.5"), exact("1.50")), (exact("1.50"), exact("1.5")),
                                  ("1.5", exact("1.5")), (exact("7"), "7")]:
                path.write_text(f"""job "j" {{ edition = 4 }} {job}
                  test("it", function(t)
                    t:send("in", {{ k = {first} }}, {{ key = "a" }})
                    t:advance "2m" t:restart() t:restart()
                    t:send("in", {{ k = {second} }}, {{ key = "b" }})
                  end)""")
                with self.subTest(job=job, first=first, second=second):
                    done = leat("test", path)
                    self.assertEqual((done.out + done.err).count(WARNING), 1, done)

    def after_upgrade(self, job: str, stored: list[object], new: dict[str, object],
                      first: object = None, **env: str) -> str:
        """Returns the log of a job after a release that knows no stamps, like 0.2, has run it."""
        server = Server("--topic", "in=1", "--topic", "out=1", "--verbose", command="run", env=env)
        server.args[:0] = [server.file("j.lua", 'job "j" { version = 1 }\n' + job)]

        def send(*records: dict[str, object]) -> None:
            server.leat("query", "j", "select 1", "--min-position", server.produce("in", *records))

        with server:
            for _ in range(2):
                send(*({"k": k, "exact": new.get("exact")} for k in stored))
                server.terminate()
                server.start()
            server.terminate()
            self.assertNotIn("law 1", Path(server.trace_path).read_text())
            with closing(sqlite3.connect(Path(server.data, "jobs/j/1.db"))) as db, db:
                db.execute("update _leat_meta set value = value + 1 where name = 'owner_epoch'")
            for record in ({"k": first or stored[0], "exact": new.get("exact")}, new):
                server.start()
                send(record)
                server.terminate()
            return Path(server.trace_path).read_text()

    def test_a_sample_of_the_keys_of_an_earlier_release_counts(self) -> None:
        window = f'from "in" {BY} :window {{ size = "100d" }} :aggregate {{ n = count() }}'
        for job, stored, new, warns in [
            (counted("any"), ["1.25", "1.5"], "1.50", True),
            (counted("any"), ["1.25", "1.5"], "2.5", False),
            (sessions("any"), ["1.25", "1.5"], "2.50", True),
            (PROCESS, ["1.25", "1.5"], "1.50", True),
            (window + ':final() :to "out"', ["1.25", "1.5"], "1.50", False),
        ]:
            with self.subTest(job=job, new=new):
                # The fast paths read a small state whole, and so note all its keys.
                log = self.after_upgrade(job, stored, {"k": new, "exact": True}, LEAT_FAIL="plain")
                self.assertEqual(log.count(WARNING), int(warns), log)

    def test_a_boolean_meets_a_number_of_an_earlier_release(self) -> None:
        for stored, new, warns in (1, True, True), (True, 1, True), (True, True, False):
            job = counted("any").replace(BY, ':by "k or k"')
            log = self.after_upgrade(job, [stored], {"k": new}, first="other")
            self.assertEqual("true from 1" in log, warns, log)

    def test_the_state_of_an_earlier_release_alone_gets_no_warning(self) -> None:
        last = ':window { last = "1h", grace = "1ms" } :aggregate { n = count() }'
        for job in [counted("text"), counted("any collate nocase"), sessions("any"),
                    f'from "in" {BY} {last} :to "out"',
                    'from "in" :dedupe { by = "k", within = "1h" } :to "out"']:
            with self.subTest(job=job):
                log = self.after_upgrade(job, ["A"], {"k": "B"})
                self.assertEqual(log.count(WARNING), 0, log)

    def test_booleans_and_numbers(self) -> None:
        keyed = 'from "in" :by "k"'
        jobs = [f'{keyed} {COUNT} :into "t"', sessions("any"), of_rows("any"),
                'from "in" :dedupe { by = "k", within = "1h" } :to "out"']
        for window, end in [('size = "1m"', ":final()"), ('last = "1m", grace = "1ms"', "")]:
            jobs += [f'{keyed} :window {{ {window} }} :aggregate {{ n = count() }} {end} :to "out"']
        for job in (x.replace(BY, ':by "k or k"') for x in jobs):
            for first, second, warns in [("true", "1", True), ("0.0", "false", True),
                                         ("true", "false", False), ("true", "0", False)]:
                self.check(job, first, second, warns, "true from 1")
        self.check(jobs[0].replace('"k"', '"text(k)"'), "true", "1", False, "true from 1")
        self.check(PROCESS.replace(BY, ':by "k"'), "true", "1", False, "true from 1")

    def test_a_collation(self) -> None:
        self.check(counted("text collate nocase"), '"a"', '"A"', True)
        self.check(counted("text collate nocase"), '"a"', '"b1"', False)
        self.check(counted("text collate rtrim"), '"a"', '"a "', True)
        self.check(counted("text"), '"a"', '"A "', False)

    def test_a_window_without_a_table(self) -> None:
        job = f'from "in" {BY} :window {{ size = "1m" }} :aggregate {{ n = count() }}'
        job += ':final() :to "out"'
        self.check(job, exact("1.5"), "1.5", True)
        self.check(job, exact("1.5"), exact("1.50"), False)

    def test_sessions_and_changelogs(self) -> None:
        self.check(of_rows("decimal(9,2)"), '"1.5"', '"1.50"', False)
        self.check(of_rows("any"), exact("1.5"), exact("1.50"), False)
        for job in (sessions, lambda column: of_rows(column, COUNT)):
            self.check(job("decimal(9,2)"), '"1.5"', '"1.50"', True)
            self.check(job("decimal(9,2)"), '"1.5"', '"01.5"', True)
            self.check(job("decimal(9,2)"), "1.5", exact("1.5"), True)
            self.check(job("decimal(9,2)"), '"1.5"', '"12.25"', False)
            self.check(job("decimal(9,2)"), exact("1.5"), exact("1.50"), False)
            self.check(job("time"), ISO, "1767225600000", True)
            self.check(job("time"), ISO, '"2026-01-01T01:00:00+01:00"', True)
            self.check(job("time"), ISO, '"2026-01-02T10:00:00Z"', False)

    def test_rows_are_retracted_from_a_group_of_another_scale(self) -> None:
        path = self.directory / "j.lua"
        published = (f'local a = from "in" {{ changelog = true }} {BY} :aggregate {{ n = count() }}'
                     ' a:into "t" a:changes() :to "out"')
        jobs = [of_rows("any"), of_rows("any", COUNT), published]
        for job, between in itertools.product(jobs, ("", "t:restart()")):
            path.write_text(f"""job "j" {{ edition = 4 }} {job}
              test("it", function(t)
                local function put(key, k)
                  t:send("in", k and {{ k = k, exact = true }}, {{ key = key }}) {between}
                end
                put("a", "1.50") put("b", "1.5") put("c", "1.500")
                t:rows("select n from t", {{ {{ n = 3 }} }})
                put("a") put("b", "2") put("c") put("b")
                put("a", "3.0") put("a") put("a", "3") put("a", "3.00") put("a")
                t:rows("select n from t", {{}})
              end)""")
            with self.subTest(job=job, between=between):
                self.assertIn("1 passed", leat("test", path).out)

    def test_the_row_of_an_emptied_group_goes_despite_another_spelling(self) -> None:
        path = self.directory / "j.lua"
        for column, second, n in [("json", "1.0", 0), ("json", "true", 0),
                                  ("any", exact("1.0"), 0), ("any", exact("1.0"), 2)]:
            path.write_text(f"""job "j" {{ edition = 4 }}
              local a = from "in" {{ changelog = true }} {BY} :aggregate {{ n = sum "n" }}
              a:into(table "t" "key {column} primary key, n integer")
              a:changes() :map(function(v) assert(not v or v.n > 0) return v or null end) :to "out"
              test("it", function(t)
                t:send("in", {{ k = 1, n = 1 }}, {{ key = "a" }})
                t:batch(function()
                  t:send("in", nil, {{ key = "a" }})
                  t:send("in", {{ k = {second}, n = {n} }}, {{ key = "b" }})
                end)
                t:rows("select coalesce(sum(n), 0) as n from t", {{ {{ n = {n} }} }})
              end)""")
            with self.subTest(column=column, second=second, n=n):
                self.assertIn("1 passed", leat("test", path).out)

    def test_a_json_column(self) -> None:
        self.check(counted("json"), "1", "2.0", True)
        self.check(counted("json"), "1.5", "2.0", False)
        self.check(counted("json"), "1", '"1"', False)

    def test_keyed_state(self) -> None:
        for job in (PROCESS, f'from "in" {BY} :lag {{ before = "k" }} :to "out"'):
            self.check(job, exact("1.5"), exact("1.50"), True)
            self.check(job, "7", exact("7"), True)
            self.check(job, exact("1.5"), exact("2.25"), False)
            self.check(job, exact("1.50"), exact("2.25"), False)

    def test_the_status(self) -> None:
        server = Server("--topic", "in=1", command="run")
        server.args[:0] = [server.file("j.lua", 'job "j" { version = 1 }\n' + PROCESS)]
        records = [(b"a", json.dumps({"k": k, "exact": True}).encode()) for k in ("1.5", "1.50")]
        with server, server.connect() as c:
            self.assertEqual(c.produce("in", 0, batch(records))[0], 0)
            until("the warning", lambda: WARNING in (server.job("j").get("schema_why") or ""))

    def test_only_an_avro_decimal_without_a_scale_is_reported(self) -> None:
        wide = {"type": "bytes", "logicalType": "decimal", "precision": 30}
        types = {
            "two": wide | {"scale": 2},
            "three": wide | {"scale": 3},
            "big": {"type": "bytes", "logicalType": "big-decimal"},
        }
        (self.directory / "schemas").mkdir()
        for name, kind in types.items():
            schema = {"type": "record", "name": "R", "fields": [{"name": "k", "type": kind}]}
            (self.directory / f"schemas/{name}.avsc").write_text(json.dumps(schema))
        for first, second, warns in [
            ("two", "two", False),
            ("two", "three", True),
            ("big", "big", True),
        ]:
            path = self.directory / "j.lua"
            path.write_text(f"""job "j" {{ edition = 4 }}
              from "a" {{ schema = "{first}" }} :merge(from "b" {{ schema = "{second}" }})
                :by "k" {COUNT} :into "t" """)
            with self.subTest(first=first, second=second):
                done = leat("check", path, cwd=self.directory)
                self.assertEqual("decimals of any scale" in done.out + done.err, warns, done)


if __name__ == "__main__":
    main()
