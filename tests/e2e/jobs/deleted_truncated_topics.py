#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests jobs whose topics are deleted, recreated or truncated.

No record is lost, duplicated or reordered, and an operator action decides how the job continues."""
import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import array, i16, i32, i64, string
from tests.support.server import Server, leat, main, until

MAILS = """
job "mails" { version = 1 }
from "orders" :to "mails"
"""
TOTALS = """
job "%s" { version = 1 }
local totals = table "totals" [[ id text primary key, n integer not null default 0 ]]
from "moves" %s :match "'any'" { any = totals:add("'all'", { n = 1 }) }
"""


class OperatorActions(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server("--topic", "orders=1", "--topic", "moves=1")

    def tearDown(self) -> None:
        self.server.close()

    def run_jobs(self, **jobs: str) -> None:
        for name, source in jobs.items():
            self.server.args.insert(0, self.server.file(f"{name}.lua", source))
        self.server.start()

    def delete_records(self, topic: str, before: int) -> None:
        """Deletes the records before an offset, as retention would."""
        partition = i32(0) + i64(before)
        body = array([topic], lambda t: string(t) + array([partition], bytes)) + i32(5000)
        with self.server.connect() as c:
            self.assertEqual(c.call(21, 0, body).data[-2:], i16(0))

    def command(self, *args: str, code: int = 0) -> str:
        return leat(*args, "--data", self.server.data, code=code).out

    def orders(self, *numbers: int) -> None:
        self.server.produce("orders", *({"n": n} for n in numbers))

    def waits(self, n: int) -> None:
        self.server.wait_job("mails", lambda j: j["outbox_waiting"] == n and j["lag"] == 0)

    def mails(self, *numbers: int) -> None:
        self.server.settled("mails")
        self.assertEqual(self.server.consume("mails"), [{"n": n} for n in numbers])

    def test_records_for_a_topic_that_is_gone(self) -> None:
        self.run_jobs(mails=MAILS)
        self.orders(1)
        self.mails(1)
        self.server.leat("topics", "delete", "mails")
        self.orders(2, 3)
        self.waits(2)
        self.server.leat("topics", "create", "mails")
        self.orders(4)
        self.waits(3)
        self.server.terminate()
        self.server.start()
        self.orders(5)
        self.waits(4)  # the new output record queues behind three unpublished records
        self.assertEqual(self.server.consume("mails"), [])
        asked = self.server.leat("query", "mails", "select cause, cast(value as text) as value"
                                 " from _leat_outbox order by id", "--json").out
        self.assertEqual([(r["cause"], json.loads(r["value"])["n"]) for r in json.loads(asked)],
                         [(f"orders:0@{n - 1}", n) for n in (2, 3, 4, 5)])
        self.assertIn("recreated", self.command("outbox", "mails"))
        self.assertIn("`leat outbox send JOB", self.command("outbox", "mails"))
        self.server.wait_job("mails", lambda j: "(see `leat outbox`)" in j["why"])
        for path, status in (("/healthz/jobs", 503), ("/healthz", 200)):
            answer = self.server.get(path)
            self.assertEqual(answer.status, status)
            self.assertIn("job mails cannot publish: output mails/0 waits", answer.body)
        wrong = leat("outbox", "send", "mails", "--data", self.server.data, code=2)
        self.assertIn("--reason", wrong.err)
        said = self.command("outbox", "send", "mails", "--reason", "by mistake", "--json")
        self.assertEqual(json.loads(said), {"send": ["mails"], "by": "server"})
        self.mails(2, 3, 4, 5)
        until("all is well", lambda: self.server.get("/healthz/jobs").status == 200)
        self.orders(6)
        self.mails(2, 3, 4, 5, 6)

        self.server.leat("topics", "delete", "mails")
        self.orders(7)
        self.waits(1)
        self.server.terminate()
        self.assertIn("when the job runs again",
                      self.command("outbox", "drop", "mails", "mails", "--reason", "old"))
        self.server.start()
        self.orders(8)
        self.mails(8)
        self.server.leat("topics", "delete", "mails")  # the output topic now stays deleted
        self.orders(9)
        self.waits(1)
        self.command("outbox", "send", "mails", "--reason", "still wanted")
        self.mails(9)
        self.assertIn("job mails has no records that are blocked",
                      leat("outbox", "drop", "mails", "--reason", "x", "--data", self.server.data,
                           code=1).err)

    def total(self, job: str) -> int:
        rows = json.loads(self.server.leat("query", job, "select n from totals", "--json").out)
        return (rows["rows"] if isinstance(rows, dict) else rows)[0]["n"]

    def test_records_that_are_gone_before_they_are_read(self) -> None:
        moves = [{"i": i} for i in range(100)]
        self.run_jobs(totals=TOTALS % ("totals", ""),
                      skips=TOTALS % ("skips", '{ on_gap = "skip" }'))
        self.server.produce("moves", *moves)
        for job in "totals", "skips":
            self.server.wait_job(job, lambda j: j["records_in"] == 100)
        self.server.terminate()
        jobs, self.server.args = self.server.args, self.server.args[2:]
        self.server.start()
        self.server.produce("moves", *moves)
        self.delete_records("moves", 150)
        self.server.terminate()
        self.server.args = jobs
        self.server.start()
        self.server.wait_job("skips", lambda j: j["records_in"] == 50)
        self.assertEqual(self.total("skips"), 150)
        job = self.server.wait_job("totals", lambda j: j["state"] == "stopped")
        self.assertIn("leat inputs resume totals moves --reason", job["why"])
        self.command("inputs", "resume", "totals", "moves", "--reason", "the server was off")
        self.server.wait_job("totals", lambda j: j["records_in"] == 50 and j["state"] == "running")
        self.assertEqual(self.total("totals"), 150)
        told = json.loads(self.command("inputs", "totals", "--json"))
        self.assertEqual((told["next"], told["input"]), (200, "moves"))
        self.assertIn("the server was off (moves/0 resumes at 150, not at 100: 50 records are "
                      "skipped, offsets 100 to 149)", told["ruled"])
        self.assertEqual(self.server.job("totals")["passed_over"], 50)

        # Recreate the topic with more partitions while the job runs.
        self.server.leat("topics", "delete", "moves")
        self.server.leat("topics", "create", "moves", "--partitions", "2")
        self.server.wait_job("totals", lambda j: j["state"] == "stopped")
        self.server.produce("moves", *moves[:7])
        self.command("inputs", "resume", "totals", "moves", "--reason", "cleaned up")
        self.server.wait_job("totals", lambda j: j["records_in"] == 57 and j["lag"] == 0)
        self.assertEqual(self.total("totals"), 157)


if __name__ == "__main__":
    main()
