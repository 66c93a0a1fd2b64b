#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests time(6) columns in queries, and times used as aggregate keys."""
import json
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

JOB = """
job "ticks" { version = 1 }
local ticks = from "ticks" { schema = schema "tick" { at = "time(6)", n = "integer" } }
ticks :into(table "fine" [[ at time(6) primary key, n integer ]])
ticks :into(table "coarse" [[ n integer primary key, at time ]])
ticks :by "trunc(at, 'day')" :aggregate { c = count(), last = max "at" } :into "daily"
query "at" { params = { at = "time(6)" }, sql = "select n from fine where at = :at" }
query "after" { params = { at = "time" }, sql = "select n from fine where at > :at order by n" }
"""
FIRST, SECOND = "2025-02-03T04:05:06.007001Z", "2025-02-03T04:05:06.007002Z"
EARLY, LAST = "1969-12-31T23:59:59.999500Z", "9999-12-31T23:59:59.999999Z"

server = Server("--topic", "ticks=1")


def setUpModule():
    server.args.insert(0, server.file("job.lua", JOB))
    server.start()
    unittest.addModuleCleanup(server.close)
    rows = [{"at": at, "n": n} for n, at in enumerate((EARLY, FIRST, SECOND, LAST))]
    server.leat("query", "ticks", "select 1", "--min-position", server.produce("ticks", *rows))


class Queries(unittest.TestCase):
    def expect(self, answers, *args):
        for sql, rows in answers.items():
            with self.subTest(sql):
                done = server.leat("query", "ticks", sql, "--csv", *args)
                self.assertEqual((" ".join(done.out.splitlines()[1:]), done.err), (rows, ""))

    def test_six_digits_are_shown(self):
        self.expect({
            "select at from fine order by at": f"{EARLY} {FIRST} {SECOND} {LAST}",
            "select min(at), max(at) || '' from fine": f"{EARLY},{LAST}",
            "select avg(at) from fine where n = 1": FIRST})

    def test_comparisons(self):
        self.expect({
            "select n from fine where at = '2025-02-03T05:05:06.007002+01:00'": "2",
            f"select n from fine where at between '{FIRST}' and '2025-02-04'": "1 2",
            "select n from fine where at > 1738555506007 and at < 1738555506007.002": "1",
            "select n from fine where at > unixepoch('2026-01-01')": "3",
            "select n from fine where at < date('2025-02-03', 'Europe/Oslo')": "0",
            "select f.at > c.at from fine f join coarse c using (n) where n = 1": "1"})
        self.expect({"select n from fine where at = :t": "2"}, "-p", f"t={SECOND}")
        self.assertEqual(server.get(f"/q/ticks/at?at={LAST}").json, [{"n": 3}])
        self.assertEqual(server.get("/q/ticks/after?at=2025-02-03T04:05:06.007Z").json,
                         [{"n": 1}, {"n": 2}, {"n": 3}])

    def test_numbers_count_milliseconds(self):
        self.expect({
            "select max(at) - min(at) from fine where n in (1, 2)": "0.001",
            "select at + 1000, at - 0.001 from fine where n = 1":
                "2025-02-03T04:05:07.007001Z,2025-02-03T04:05:06.007000Z",
            "select at / 3600000 * 3600000 from fine where n = 1": "2025-02-03T04:00:00.000Z",
            "select cast(at as integer) from fine where n < 2": "-1 1738555506007"})

    def test_conversions(self):
        self.expect({
            "select date(at), strftime('%H', at, 'Asia/Tokyo') from fine where n = 1":
                "2025-02-03,13",
            "select date(at), cast(at as time) from fine where n = 0":
                "1969-12-31,1969-12-31T23:59:59.999Z",
            f"select cast('{FIRST}' as time(6))": FIRST,
            "select at from coarse where n = 1 union select at from fine where n = 1":
                f"2025-02-03T04:05:06.007000Z {FIRST}"})

    def test_an_aggregates_key_is_shown_as_a_time(self):
        done = server.leat("query", "ticks", "select * from daily where c = 2", "--json")
        self.assertEqual(json.loads(done.out),
                         [{"key": "2025-02-03T00:00:00.000Z", "c": 2, "last": SECOND}])
        self.expect({"select min(key) from daily where key > '2000-01-01'":
                     "2025-02-03T00:00:00.000Z"})


class DroppedDigits(unittest.TestCase):
    HEAD = 'job "j" { version = 1, edition = 4 } local s = from "in" '

    def test_check_warns_if_they_are_stored(self):
        fine = ':into(table "t" "n integer primary key, at time(6)")'
        for steps, warns in {
                ':select { "n", at = "time(at)" }' + fine: True,
                """:set { z = "time(at) + dur'1s'" } :where "n > 0"
                   :select { "n", at = "z" }""" + fine: True,
                ':by "n" :aggregate { at = max "time(at)" }' + fine: True,
                ':select { "n", at = "time(at)" }' + fine.replace("(6)", ""): False,
                """:set { at = "trunc(time(at), '1s')" }""" + fine: False,
                ':set { z = "time(at)" }' + fine: False}.items():
            with self.subTest(steps):
                done = leat("check", server.file("j.lua", self.HEAD + "s" + steps))
                self.assertEqual("at has microseconds" in done.out + done.err, warns, done)

    def test_a_tie_is_logged_once(self):
        own = Server("--topic", "in=1")
        self.addCleanup(own.close)
        own.args.insert(0, own.file("j.lua", self.HEAD + """s :by "g" :aggregate {
            low = min_by("n", "time(a.at)"), best = top(2, "time(a.at)", { "n" }),
            latest = max "time(a.at)", whole = max_by("n", "time(whole)"),
            apart = max_by("n", "time(a.at) + n") } :into "t" """))
        own.start()
        rows = [{"g": 1, "n": n, "a": {"at": at}, "whole": "2025-02-03T04:05:06.007Z"}
                for n, at in enumerate((SECOND, FIRST, FIRST))]
        own.leat("query", "j", "select 1", "--min-position", own.produce("in", *rows))
        self.assertCountEqual(re.findall(r"(\w+): two records tie", own.trace()), ["low", "best"])


if __name__ == "__main__":
    main()
