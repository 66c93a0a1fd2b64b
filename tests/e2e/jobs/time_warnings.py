#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A job reports late versions, unclear local times, and retentions that grow too late."""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

START = 1767225600000
HEAD = 'job "j" { version = 1, edition = 4 }\n'
JOIN = """local t = table "t" [[ id text primary key, n integer ]] { history = "1d" }
from "rows" { time = "at", idle = false } :into(t)
from "in" { time = "at", idle = false }
  :join(t, { on = "id", as = "t", at = "$time", wait = "1h", kind = "left" }) :to "out"
"""
LOCAL = """from "in" { time = "time(at, 'America/New_York')" } :to "out"
from "rows" :time(function(v) return time(v.at, "America/Sao_Paulo") end) :to "other"
"""
RETAINED = """local t = table "t" [[ id text primary key, at time ]] { %s }
local s = from "in" { time = "at" } :by "id"
s:into(t)
s:lag({ before = "at" }, { ttl = "%s" }):to "out"
"""
EXPIRED = "what has already expired stays missing"


class TimeWarnings(unittest.TestCase):
    def start(self, job: str) -> None:
        self.server = Server("-t", "in=1", "-t", "rows=1")
        self.addCleanup(self.server.close)
        self.path = self.server.file("j.lua", HEAD + job)
        self.server.args.append(self.path)
        self.server.start()

    def send(self, topic: str, *records: dict[str, object]) -> None:
        position = self.server.produce(topic, *records, key="id")
        self.server.leat("query", "j", "select 1", "--min-position", position)

    def test_a_version_behind_the_join_is_late_also_after_a_restart(self) -> None:
        self.start(JOIN)
        self.send("in", {"id": "a", "at": START + 10})
        self.send("rows", {"id": "z", "n": 0, "at": START + 50})
        self.server.terminate()
        self.server.start()
        self.send("rows", {"id": "a", "n": 1, "at": START + 10}, {"id": "b", "at": START + 11})
        sql = "select (select group_concat(offset) from _leat_late) || '/' || count(*) as x from t"
        self.assertIn("1/3", self.server.leat("query", "j", sql).out)

    def test_unclear_local_times_are_logged_once_for_each_change(self) -> None:
        self.start(LOCAL)
        times = ["2022-03-13 01:59", "2022-03-13 02:30", "2022-11-06T01:05-04:00",
                 "2022-11-06 01:10", "2022-11-06 01:40", "2022-11-06 02:00"]
        self.send("in", *({"id": "a", "at": at} for at in times))
        self.send("rows", {"id": "a", "at": "2017-10-15"}, {"id": "a", "at": "2018-02-17 23:30"})
        lines = [x for x in self.server.trace().splitlines() if "UTC offset" in x]
        wanted = ["2022-03-13T02:30:00 does not exist", "2022-11-06T01:10:00 occurs twice",
                  "2018-02-17T23:30:00 occurs twice"]
        self.assertEqual(len(lines), len(wanted), lines)
        for text, line in zip(wanted, lines):
            self.assertIn(text, line)

    def test_only_a_longer_retention_has_the_remark(self) -> None:
        self.start(RETAINED % ('ttl = "1h after at", history = "1h"', "1h"))
        self.send("in", {"id": "a", "at": START})
        for table, state, count in (('ttl = "1m after at", history = "1m"', "1m", 0),
                                    ('ttl = "2h after at", history = "2h"', "2h", 3),
                                    ('history = "2h"', "2h", 1)):
            self.server.file("j.lua", HEAD + RETAINED % (table, state))
            for command in ("plan", self.path), ("reload", "j"):
                out = leat(*command, "--data", self.server.data).out
                self.assertEqual(out.count(EXPIRED), count)


if __name__ == "__main__":
    main()
