#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests changelog jobs whose job database was written before operators kept retraction state."""
import json
import sqlite3
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until

JOB = """job "rows" { version = 1 }
local rows = from "rows" { changelog = true }
local m = table "mapped" [[ id text primary key, town text ]]
rows :map(function(v) return v end) :into(m)
rows :by "town" :aggregate { n = count(), most = max "n" } :into "towns"
rows :where "n > 1" :to "big"
"""


class OlderDatabase(unittest.TestCase):
    """A job database from an earlier release, with no retraction state in its plan or tables."""

    def setUp(self):
        self.server = Server(command="run")
        self.job = self.server.file("job.lua", JOB)
        self.server.args.append(self.job)
        self.server.start()

    def tearDown(self):
        self.server.close()

    def send(self, *records):
        """Sends records. A string is sent as a tombstone for that key."""
        pairs = [(r.encode(), None) if isinstance(r, str) else
                 (r["id"].encode(), json.dumps(r).encode()) for r in records]
        with self.server.connect() as c:
            c.metadata(["rows"])
            base = until("rows is there", lambda: self.produced(c, pairs))
        self.server.leat("query", "rows", "select 1", "--min-position",
                         f"rows:0@{base + len(pairs) - 2}")
        self.server.settled("rows")

    @staticmethod
    def produced(c, pairs):
        """Produces a batch; returns its base offset + 1, or None while the topic has no leader."""
        error, offset = c.produce("rows", 0, batch(pairs))[:2]
        return None if error else offset + 1

    def rows(self, sql):
        return json.loads(self.server.leat("query", "rows", sql, "--json").out)

    def forget(self):
        """Converts the job database to its form before operators kept retraction state."""
        path = next(Path(self.server.data).glob("jobs/rows/*.db"))
        with sqlite3.connect(path) as file:
            plan, = file.execute("select value from _leat_meta where name = 'plan'").fetchone()
            plan = plan if isinstance(plan, str) else plan.decode()
            self.assertIn('"remembers_rows":true', plan)
            file.execute("update _leat_meta set value = ? where name = 'plan'",
                         [plan.replace('"remembers_rows":true,', "")])
            names = file.execute("select name from sqlite_schema where type = 'table' and"
                                 " (name glob '_leat_state_*_rows_*' or name glob"
                                 " '_leat_state_*_keys_*')").fetchall()
            for name, in names:
                file.execute(f'drop table "{name}"')
        file.close()

    def test_the_job_continues(self):
        self.send({"id": "a", "town": "X", "n": 1}, {"id": "b", "town": "X", "n": 5},
                  {"id": "c", "town": "Y", "n": 3})
        self.server.terminate()
        self.forget()
        plan = leat("plan", self.job, "--data", self.server.data).out
        self.assertIn("each changelog row counts once, with its current value", plan)
        self.server.start()
        self.send({"id": "d", "town": "Z", "n": 9}, {"id": "b", "town": "X", "n": 0}, "c")
        # Existing results are kept and new rows are aggregated. A record that retracts an old row
        # fails and goes to the dead-letter queue, because the old database has no state for the
        # retraction.
        self.assertEqual(self.rows("select town, most from towns order by town"),
                         [{"town": "X", "most": 5}, {"town": "Y", "most": 3},
                          {"town": "Z", "most": 9}])
        self.assertEqual(self.server.job("rows")["parked"], 1)
        self.send({"id": "d", "town": "X", "n": 2}, "d")
        self.assertEqual(self.rows("select town from towns order by town"),
                         [{"town": "X"}, {"town": "Y"}])
        big = self.server.leat("consume", "big", "--json").out.splitlines()
        self.assertEqual([(r["key"], r["value"] is None) for r in map(json.loads, big)],
                         [("b", False), ("c", False), ("d", False), ("b", True), ("d", False),
                          ("d", True)])

    def test_a_superseded_record_is_not_retried(self):
        """A failed version of a row is not retried once a newer version has arrived."""
        with self.server.connect() as c:
            c.metadata(["rows"])
            until("rows is there", lambda: self.produced(c, [
                (b"a", b"{broken"), (b"b", b""), (b"a", b'{"id":"a","town":"X","n":1}')]))
        self.server.leat("query", "rows", "select 1", "--min-position", "rows:0@2")
        folder = ("--data", self.server.data)
        self.assertIn("a tombstone has a null value", leat("dlq", "list", "rows", *folder).out)
        self.assertIn("overtaken: rows:0@2", leat("dlq", "retry", "rows", "1", *folder, code=1).err)


if __name__ == "__main__":
    main()
