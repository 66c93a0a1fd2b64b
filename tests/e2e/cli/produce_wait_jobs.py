#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `leat produce --wait`, which waits for jobs to process the records and reports on them."""
import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Result, Server, main

JOB = """job "shop" { version = 1 }
local sales = from "sales" { time = "at" }
sales:by "shop" :window { size = "1h" } :aggregate { n = count() } :into "hours"
sales:select { "shop" } :to "seen"
"""
OTHER = 'job "other" { version = 1, errors = { park = "stop" } } from "else" :where "n > 1" :to "x"'

MEMBERS = """job "members" { version = 1 }
local members = table "members" [[ id text primary key ]]
from "members" { changelog = true } :into(members)
"""


class ProduceWait(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.server = Server(command="run")
        cls.server.args += [cls.server.file("shop.lua", JOB), cls.server.file("other.lua", OTHER),
                            cls.server.file("members.lua", MEMBERS)]
        cls.server.start()

    @classmethod
    def tearDownClass(cls) -> None:
        cls.server.close()

    def produce(self, topic: str, *records: object, more: tuple[str, ...] = (),
                code: int = 0) -> Result:
        lines = "".join(json.dumps(r) + "\n" for r in records)
        return self.server.leat("produce", topic, "--wait", "--data", self.server.data, *more,
                                stdin=lines, code=code)

    def test_rows_and_records_are_there_and_faults_are_counted(self) -> None:
        self.produce("sales", {"shop": "a", "at": "2026-03-01T10:00:00Z"},
                     {"shop": "a", "at": "2026-03-01T12:00:00Z"})
        self.assertEqual(len(self.server.consume("seen")), 2)
        late, bad = {"shop": "a", "at": "2026-03-01T09:00:00Z"}, {"shop": "b", "at": "soon"}
        said = self.produce("sales", late, late, bad).out
        self.assertRegex(said, "shop has read them, 2 too late .*, 1 parked")
        self.assertNotIn("other", said)
        jobs = json.loads(self.produce("sales", late, more=("--json",)).out)["jobs"]
        self.assertEqual(jobs, [{"job": "shop", "late": 1, "parked": 0}])

    def test_a_deletion(self) -> None:
        """`leat produce --delete` reads no input, and a job that reads the topic as a changelog
        deletes the key's row."""
        self.produce("members", {"id": "a"}, {"id": "b"}, more=("--key", "id"))
        said = self.server.leat("produce", "members", "--delete", "a", "--wait", "--data",
                                self.server.data).out
        self.assertIn("members has read them", said)
        rows = self.server.leat("query", "members", "select id from members", "--csv").out
        self.assertEqual(rows.split(), ["id", "b"])

    def test_a_topic_that_no_job_reads(self) -> None:
        self.assertIn("no job in", self.produce("nobody", {}).out)

    def test_a_job_that_has_stopped(self) -> None:
        """The records are still sent, and the error states this so that nobody resends them."""
        said = self.produce("else", {"n": "one"}, {"n": 2}, more=("--timeout", "5"), code=1).err
        self.assertIn("all records were sent, but job other has not read them all", said)


if __name__ == "__main__":
    main()
