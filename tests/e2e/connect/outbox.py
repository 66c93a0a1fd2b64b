#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The outbox of an application: its own program commits rows while the server runs and dies."""
import json
import sqlite3
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until

JOB = """
job "relay" { version = 1 }
from.outbox { name = "shop", sqlite = "%s", table = "outbox", after = "%s" }
  :where  "aggregatetype == 'order'"
  :select { id = "$header.id", n = "payload.n", aggregateid = "aggregateid" }
  :to     ("orders", { key = "aggregateid" })
"""
TABLE = """create table outbox(seq integer primary key autoincrement, id text not null unique,
           aggregatetype text, aggregateid text, type text, payload text, published_at integer)"""
CLEANED_S = 300  # after a lock on a rollback journal, cleaning pauses a hundred times as long
ACCOUNT = "create table account(n); insert into account values (0)"


class Outbox(unittest.TestCase):
    after = "delete"

    def setUp(self):
        self.server = Server("--topic", "orders=3")
        self.path = self.server.folder + "/app.db"
        self.server.args.insert(0, self.server.file("job.lua", JOB % (self.path, self.after)))

    def tearDown(self):
        self.server.close()

    def application(self, journal="wal"):
        db = sqlite3.connect(self.path, timeout=30)
        db.execute(f"pragma journal_mode={journal}")
        db.execute(TABLE)
        db.commit()
        return db

    def insert(self, db, first, n):
        for i in range(first, first + n):
            kind = "user" if i % 10 == 7 else "order"
            db.execute("insert into outbox(id, aggregatetype, aggregateid, type, payload)"
                       " values (?, ?, ?, 'T', ?)",
                       (f"e{i}", kind, f"o{i % 13}", json.dumps({"n": i})))
        db.commit()

    def left(self, db):
        return db.execute("select count(*) from outbox where published_at is null").fetchone()[0]

    def check_all_once(self, n):
        """Every order once, and those of one aggregate in order."""
        want = [i for i in range(n) if i % 10 != 7]
        until("all are published", lambda: len(self.server.consume("orders")) >= len(want))
        self.server.settled("relay")
        got = self.server.consume("orders")
        self.assertEqual(sorted(r["n"] for r in got), want)
        for key in range(13):
            mine = [r["n"] for r in got if r["aggregateid"] == f"o{key}"]
            self.assertEqual(mine, sorted(mine))

    def kill_while_it_runs(self, journal):
        db, total = self.application(journal), 0
        for _ in range(6):
            self.server.start()
            for _ in range(25):
                self.insert(db, total, 3)
                total += 3
            self.server.wait_job("relay", lambda j: j["records_out"] > 0)
            self.server.kill()
        self.server.start()
        until("nothing is left", lambda: self.left(db) == 0, CLEANED_S)
        self.check_all_once(total)
        db.close()


class Deleting(Outbox):
    def test_exactly_once_while_the_server_is_killed(self):
        self.kill_while_it_runs("wal")

    def test_exactly_once_with_a_rollback_journal(self):
        self.kill_while_it_runs("delete")

    def test_what_is_not_there_is_waited_for(self):
        self.server.start()
        job = self.server.wait_job("relay", lambda j: j["state"] == "waiting")
        self.assertIn(f"waits for outbox shop: {self.path}: No such file", job["why"])
        db = sqlite3.connect(self.path, timeout=30)
        db.execute("create table other(x)")
        db.commit()
        self.server.wait_job("relay", lambda j: "has no table outbox yet" in j["why"])
        db.execute(TABLE)
        self.insert(db, 0, 5)
        until("it is read", lambda: self.left(db) == 0, CLEANED_S)
        self.check_all_once(5)
        db.execute("drop table outbox")
        db.commit()
        self.server.wait_job("relay", lambda j: "has no table outbox yet" in j["why"])
        db.execute(TABLE)
        self.insert(db, 5, 2)
        self.server.wait_job("relay", lambda j: "was the table recreated?" in j["why"])
        leat("inputs", "resume", "relay", "shop", "--reason", "recreated",
             "--data", self.server.data)
        until("the new ones too", lambda: self.left(db) == 0, CLEANED_S)
        self.check_all_once(7)
        db.close()

    def test_a_table_that_is_no_outbox_stops_the_job(self):
        db = sqlite3.connect(self.path, timeout=30)
        db.execute("create table outbox(id text primary key, payload text)")
        db.commit()
        db.close()
        self.server.start()
        job = self.server.wait_job("relay", lambda j: j["state"] == "stopped")
        self.assertIn("seq integer primary key autoincrement", job["why"])


    def test_numbers_that_are_given_again(self):
        db = self.application()
        self.insert(db, 0, 5)
        self.server.start()
        until("all are read", lambda: self.left(db) == 0, CLEANED_S)
        self.server.terminate()
        db.execute("drop table outbox")  # as from a backup, and written to since
        db.execute(TABLE)
        self.insert(db, 5, 6)
        self.server.start()
        job = self.server.wait_job("relay", lambda j: j["state"] == "stopped")
        self.assertIn("row 5 is not the row that was read", job["why"])
        self.assertEqual(self.left(db), 6)
        leat("inputs", "resume", "relay", "shop", "--reason", "restored",
             "--data", self.server.data)
        until("the new ones too", lambda: self.left(db) == 0, CLEANED_S)
        self.check_all_once(11)
        db.close()

    def test_two_jobs_do_not_take_each_others_rows(self):
        other = JOB.replace('"relay"', '"second"').replace('"orders"', '"orders2"')
        self.server.args.insert(1, self.server.file("second.lua", other % (self.path, "keep")))
        db = self.application()
        self.insert(db, 0, 5)
        self.server.start()
        job = next(j for j in self.server.get("/status").json["jobs"]
                   if j["file"].endswith("second.lua"))
        self.assertEqual(job["state"], "stopped")
        self.assertIn(f"job relay reads table outbox of {self.path} too", job["why"])
        until("the first one reads", lambda: self.left(db) == 0, CLEANED_S)
        db.close()


class Impatient(Outbox):
    """The application does not wait for locks, and must never meet one."""

    def write(self, db: sqlite3.Connection, every_s: float, at_least: int,
              until_cleaned: bool) -> int:
        """Commits a row at each beat and returns their number. Meeting a lock raises an error."""
        n, begun = 0, time.monotonic()
        while n < at_least or (until_cleaned and self.left(db) == n):
            self.assertLess(time.monotonic() - begun, 120, f"{n} rows are written")
            db.execute("update account set n = n + 1")
            self.insert(db, n, 1)
            n += 1
            ahead = begun + n * every_s - time.monotonic()
            if ahead > 0:  # on a busy machine even a sleep of 0 takes milliseconds
                time.sleep(ahead)
        return n

    def write_beside_the_server(self, journal, cleaned_meanwhile):
        db = sqlite3.connect(self.path, timeout=0)
        db.execute(f"pragma journal_mode={journal}")
        db.execute("pragma synchronous=off")  # else the disk sets the pace
        db.executescript(f"{TABLE}; {ACCOUNT}")
        self.server.start()
        n = self.write(db, 0.001, 3000, cleaned_meanwhile)
        db.close()
        self.server.wait_job("relay", lambda j: j["records_in"] == n)
        db = sqlite3.connect(self.path, timeout=30)
        while self.after != "keep" and (left := self.left(db)):
            until("more rows are cleaned", lambda: self.left(db) < left, CLEANED_S)
        self.assertEqual(db.execute("select n from account").fetchone()[0], n)
        self.check_all_once(n)
        db.close()


class Unnoticed(Impatient):
    def test_with_a_write_ahead_log(self):
        self.write_beside_the_server("wal", True)

    def test_beside_a_reader_that_never_ends(self):
        """Rows are cleaned all the same, and who reads before it writes is not in vain."""
        db = self.application()
        db.executemany("insert into outbox(id, payload) values (?, '{}')",
                       [(f"old{i}",) for i in range(500)])
        db.commit()
        reader = sqlite3.connect(self.path, timeout=0)
        old = reader.execute("select seq from outbox")
        old.fetchone()
        self.server.start()
        self.insert(db, 0, 5)
        until("all are cleaned", lambda: self.left(db) == 0, CLEANED_S)
        writer = sqlite3.connect(self.path, timeout=0, isolation_level=None)
        for i in range(5, 15):
            writer.execute("begin")
            self.left(writer)
            time.sleep(0.1)  # the server would clean now
            writer.execute("insert into outbox(id, aggregatetype, aggregateid, type, payload)"
                           f" values ('e{i}', 'order', 'o', 'T', '{{}}')")
            writer.execute("commit")
        self.assertEqual(len(old.fetchall()), 499)
        until("these too", lambda: self.left(db) == 0, CLEANED_S)
        for each in db, reader, writer:
            each.close()


class Keeping(Impatient):
    after = "keep"

    def test_reading_never_locks_a_file_with_a_rollback_journal(self) -> None:
        self.write_beside_the_server("delete", False)

    def test_an_application_that_empties_what_is_done(self):
        db = self.application("delete")
        self.insert(db, 0, 5)
        self.server.start()
        self.server.wait_job("relay", lambda j: j["records_in"] == 5)
        db.execute("update outbox set payload = null, aggregateid = null")
        self.insert(db, 5, 1)
        self.server.wait_job("relay", lambda j: j["records_in"] == 6)
        self.server.terminate()
        self.insert(db, 6, 1)
        self.server.start()
        self.check_all_once(7)
        db.close()


class Marking(Outbox):
    after = "mark"

    def test_exactly_once_while_the_server_is_killed(self):
        self.kill_while_it_runs("wal")


if __name__ == "__main__":
    main()
