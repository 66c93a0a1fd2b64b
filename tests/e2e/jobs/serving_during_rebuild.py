#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests which version of a job serves queries and commands while a new version is being built."""
import contextlib
import os
import sqlite3
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import array, i32, i64, string
from tests.support.server import Server, leat, main, until

DELETE_RECORDS = 21
# `factor` distinguishes the versions' results; the job stops at the record whose i equals `stop`.
JOB = """job "totals" {{ version = {version}, errors = {{ park = "stop" }} }}
local totals = table "totals" [[ id text primary key, n integer not null default 0 ]]
from "moves"
  :map(function(v) assert(v.i ~= {stop}, "held up") return v end)
  :match "'any'" {{ any = totals:add("'all'", {{ n = {factor} }}) }}
query "n" {{ sql = "select coalesce(sum(n), 0) as n from totals" }}
"""


class Versions(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server("--topic", "moves=1", command="run")
        self.server.args.append(self.save(version=1))
        self.server.start()
        self.move(range(10))
        self.answer(10, "--min-position", "moves:0@9")

    def tearDown(self) -> None:
        self.server.close()

    def save(self, version: int, stop: int = -1) -> str:
        text = JOB.format(version=version, factor=10 ** (version - 1), stop=stop)
        return self.server.file("job.lua", text)

    def move(self, numbers: range) -> None:
        self.server.produce("moves", *({"i": i} for i in numbers))

    def asked(self, *args: str) -> int:
        return int(self.server.leat("query", "totals", "n", "--csv", *args).out.split()[-1])

    def until_asked(self, n: int) -> None:
        until(lambda: f"{n} is answered:\n{self.server.trace()}", lambda: self.asked() == n)

    def answer(self, n: int, *args: str) -> None:
        """Checks that the command and the HTTP route both return n."""
        self.assertEqual(self.asked(*args), n)
        self.assertEqual(self.server.get("/q/totals/n").json, [{"n": n}])

    def test_the_old_version_serves_queries_until_the_new_one_catches_up(self) -> None:
        self.save(version=2, stop=7)
        self.server.wait_job("totals", lambda j: j.get("rebuild", {}).get("state") == "stopped")
        self.answer(10)
        self.assertEqual(self.server.job("totals")["version"], 1)
        self.server.terminate()  # version 1 must still serve queries after a restart
        self.server.start()
        self.server.wait_job("totals", lambda j: j["rebuild"]["state"] == "stopped")
        self.answer(10)
        self.save(version=3)  # replaces the broken version 2
        self.server.wait_job("totals", lambda j: j["version"] == 3)
        self.until_asked(1000)
        self.answer(1000)
        self.assertNotIn("rebuild", self.server.job("totals"))

    def test_the_old_version_serves_queries_for_one_that_publishes_at_once(self) -> None:
        text = JOB.format(version=2, factor=10, stop=7)
        self.server.file("job.lua", text.replace('from "moves"', 'local moves = from "moves"\n'
                                                 'moves :to "told"\nmoves'))
        self.server.wait_job("totals", lambda j: j["version"] == 2 and j["state"] == "stopped")
        self.answer(10)
        self.assertEqual(self.server.job("totals")["answers"], 1)
        self.save(version=3)
        self.assertEqual(until("version 3 answers", lambda: {self.asked()} - {10}), {1000})

    def test_a_query_for_a_later_position_is_served_by_the_new_version(self) -> None:
        self.save(version=2)
        self.server.wait_job("totals", lambda j: j["version"] == 2)
        self.move(range(10, 12))
        self.answer(120, "--min-position", "moves:0@11")

    def test_back_to_the_version_before(self) -> None:
        """Commands use the same version as the server, not the one with the highest number."""
        self.server.terminate()
        self.save(version=2)
        self.server.start()
        self.until_asked(100)
        self.server.terminate()
        self.save(version=1)
        self.server.start()
        self.until_asked(10)
        self.server.terminate()
        self.assertEqual(self.asked(), 10)  # `leat query` picks version 1 with no server running

    def test_lost_input_records_are_reported(self) -> None:
        """If retention has deleted input records, both `leat plan` and the starting new version say
        so."""
        with self.server.connect() as c:
            below_6 = array([0], lambda partition: i32(partition) + i64(6))
            c.call(DELETE_RECORDS, 0, array(["moves"], lambda t: string(t) + below_6) + i32(5000))
        path = self.server.file("new.lua", JOB.format(version=2, factor=10, stop=8))
        plan = leat("plan", path, "--data", self.server.data, code=2).out
        self.assertIn("6 of moves", plan)
        self.assertIn("up to 4 records", plan)
        self.save(version=2, stop=8)
        until(lambda: f"the start tells it:\n{self.server.trace()}",
              lambda: "deleted: 6 of moves" in self.server.trace())


class RecreatedTopic(unittest.TestCase):
    def test_the_records_of_a_deleted_topic(self) -> None:
        """A new version reads the recreated topic; the deleted topic's records are lost."""
        server = Server("--topic", "moves=1", command="run")
        path = server.file("job.lua", JOB.format(version=1, factor=1, stop=-1))
        server.args.append(path)
        with server:
            position = server.produce("moves", *({"i": i} for i in range(10)))
            server.leat("query", "totals", "n", "--min-position", position)
            server.leat("topics", "delete", "moves")
            server.leat("topics", "create", "moves")
            said = server.leat("produce", "moves", "--wait", "--timeout", "5",
                               "--data", server.data, stdin='{"i":1}\n', code=1).err
            self.assertIn("all records were sent, but job totals has not read them all", said)
            new = server.file("new.lua", JOB.format(version=2, factor=2, stop=-1))
            plan = leat("plan", new, "--data", server.data, code=2).out
            self.assertIn("10 of moves", plan)


class FirstOutput(unittest.TestCase):
    def test_a_version_that_is_the_first_to_publish(self) -> None:
        """The old version has published nothing, so no output can be duplicated."""
        server = Server("--topic", "moves=1", command="run")
        server.args.append(server.file("job.lua", JOB.format(version=1, factor=1, stop=-1)))
        with server:
            position = server.produce("moves", *({"i": i} for i in range(5)))
            server.leat("query", "totals", "n", "--min-position", position)
            text = JOB.format(version=2, factor=1, stop=-1)
            server.file("job.lua", text.replace('from "moves"', 'local moves = from "moves"\n'
                                                'moves :to "told"\nmoves'))
            server.wait_job("totals", lambda j: j["version"] == 2 and j["records_out"] == 5)


OUTBOX = """job "till" {{ version = {version} }}
from.outbox {{ name = "app", sqlite = "{path}", table = "outbox" }}
  :by "type" :aggregate({{ n = count(), {more} }}, {{ ttl = "900d" }}) :into "totals"
"""


class Outbox(unittest.TestCase):
    def test_rows_that_were_read_and_deleted_are_reported(self) -> None:
        """A new version cannot read outbox rows that have been deleted."""
        server = Server(command="run")
        path = os.path.join(server.folder, "app.db")
        with contextlib.closing(sqlite3.connect(path)) as db:
            db.execute("create table outbox (seq integer primary key autoincrement, id text,"
                       " aggregatetype text, aggregateid text, type text, payload text)")
            db.executemany("insert into outbox values (null, ?, 'o', 'o', 'paid', '{}')",
                           [("a",), ("b",)])
            db.commit()
        job = server.file("till.lua", OUTBOX.format(version=1, path=path, more="m = max 'x'"))
        server.args.append(job)
        with server:
            server.wait_job("till", lambda j: j["records_in"] == 2)
            new = server.file("new.lua", OUTBOX.format(version=2, path=path, more="m = min 'x'"))
            self.assertIn("2 of app", leat("plan", new, "--data", server.data, code=2).out)


if __name__ == "__main__":
    main()
