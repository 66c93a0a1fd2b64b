#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests queries on an aggregate's table: values print as stored, but compare and sort by type."""
import contextlib
import json
import sqlite3
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, main

JOB = """
job "sums" { version = 1 }
local sale = schema "sale" { k = "text", p = "decimal(10,2)", at = "time", ok = "bool",
                             zip = "text", n = "integer" }
local plain, typed = from "plain", from "typed" { schema = sale }
plain :by "k" :aggregate { s = sum "dec(p)", t = max "time(at)", b = last "ok",
                           mixed = sum "n > 1 and dec(p) or 12" } :into "u"
plain :set { price = "dec(p)" } :by "price" :aggregate { n = count() } :into "prices"
typed :by "k" :aggregate { s = sum "p", m = quantile(0.5, "p"), t = max "at",
                           b = last "ok" } :into "v"
typed :by("at", "ok", "zip", "n") :aggregate { c = count() } :into "keyed"
view "large" [[ select k from u where s > 10 and t > '2026-01-01' order by s ]]
query "since" { params = { since = "time", least = "decimal(10,2)" },
  sql = "select k, s, t from u where t >= :since and s >= :least order by s" }
"""
ROWS = [{"k": "a", "p": "9.5", "at": "2025-12-01T00:00:00Z", "ok": True, "zip": "5003", "n": 1},
        {"k": "b", "p": "10.25", "at": "2026-03-01T00:00:00Z", "ok": False, "zip": "0150", "n": 2},
        {"k": "c", "p": "-20", "at": "2025-11-01T00:00:00Z", "ok": False, "zip": "0150", "n": 3},
        {"k": "d", "p": "9.50", "at": "2025-10-01T00:00:00Z", "ok": False, "zip": "0150", "n": 4}]
MARCH = 1772323200000

server = Server("--topic", "plain=1", "--topic", "typed=1")


def setUpModule() -> None:
    server.args.insert(0, server.file("job.lua", JOB))
    server.start()
    unittest.addModuleCleanup(server.close)
    for topic in ("plain", "typed"):
        server.leat("query", "sums", "select 1", "--min-position", server.produce(topic, *ROWS))


def job_file() -> contextlib.closing[sqlite3.Connection]:
    return contextlib.closing(sqlite3.connect(Path(server.data, "jobs/sums/1.db")))


class AggregateTables(unittest.TestCase):
    def expect(self, answers: dict[str, str], *args: str) -> None:
        for sql, rows in answers.items():
            with self.subTest(sql):
                done = server.leat("query", "sums", sql, "--csv", *args)
                self.assertEqual((" ".join(done.out.splitlines()[1:]), done.err), (rows, ""))

    def test_values_are_shown_as_they_are_stored(self) -> None:
        done = server.leat("query", "sums", "select * from v where k = 'b'", "--json")
        self.assertEqual(json.loads(done.out),
                         [{"k": "b", "s": "10.25", "m": "10.25", "t": MARCH, "b": 0}])
        self.expect({"select max(t), coalesce(t, 0), t + 0, t / 1000 * 1000, (t + t) / 2, t || ''"
                     " from u": ",".join([str(MARCH)] * 6)})

    def test_times(self) -> None:
        self.expect({
            "select k from u where t > '2026-01-01'": "b",
            "select k from v where t between '2025-11-15' and '2026-01-01'": "a",
            "select k from u where t + 1000 > unixepoch('2026-01-01') and t like '2026-03%'": "b",
            "select k from u where coalesce(t, '2000-01-01') > '2026-01-01'": "b",
            "select k from u where '2026-03-01' in (select t from v where v.k = u.k)": "b",
            "select date(max(t)), strftime('%H', t, 'Asia/Tokyo'), cast(t as time),"
            " t - '2026-02-28' from u": "2026-03-01,09,2026-03-01T00:00:00.000Z,86400000"})

    def test_decimals_compare(self) -> None:
        self.expect({
            "select k from u where s > 10": "b",
            "select k from v where m > 10": "b",
            "select k from u where s = 9.5 and s in ('9.500') order by k": "a d",
            "select k from u where coalesce(s, 0) < 0": "c",
            "select k from u where s = (select max(s) from u)": "b",
            "select 9.5 in (select s from u), 10.25 in (select s from u union select 1)": "1,1",
            "select count(*) from u join v using (k) where u.s = v.s": "4"})
        self.expect({"select k from u where s = :s order by k": "a d"}, "-p", "s=9.500")

    def test_decimals_sort_and_group(self) -> None:
        self.expect({
            "select k from u order by s, k": "c a d b",
            "select mixed from u order by 1": "-20 9.50 10.25 12",
            "select * from (select k, s from u) order by s desc limit 1": "b,10.25",
            "select max(s) as s from u group by b order by s": "9.5 10.25",
            "select s from u union all select m from v order by s desc limit 1": "10.25",
            "select rank() over (order by s) from u order by k": "2 4 1 2",
            "select min(s), max(s), count(distinct s), max(mixed) from u": "-20,10.25,3,12",
            "select count(*) from (select distinct s from u)": "3",
            "select count(*) from (select s from u group by 1)": "3"})

    def test_bools_and_keys(self) -> None:
        self.expect({
            "select k from v where b = 'true'": "a",
            "select k from u where b = true": "a",
            "select n from keyed where at = '2025-12-01' and ok = 'true' and zip = 5003"
            " and n = '1'": "1",
            "select price from prices where price > 10": "10.25"})

    def test_named_queries_and_views(self) -> None:
        self.assertEqual(server.get("/q/sums/since?since=2025-11-15&least=9").json,
                         [{"k": "a", "s": "9.5", "t": 1764547200000},
                          {"k": "b", "s": "10.25", "t": MARCH}])
        self.expect({"select * from large": "b"})
        with job_file() as db:
            self.assertEqual(db.execute("select * from large").fetchall(), [("b",)])

    def test_an_older_file_gets_the_types_when_its_job_starts(self) -> None:
        server.terminate()
        with job_file() as db, db:
            self.assertTrue(db.execute("delete from _leat_meta where name glob 'holds:*'").rowcount)
        server.start()
        server.settled("sums")
        self.expect({"select k from u where s > 10": "b",
                     "select count(*) from _leat_upgrades": "0"})


if __name__ == "__main__":
    main()
