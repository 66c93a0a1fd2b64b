#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that readers see each PostgreSQL transaction whole or not at all.

Every transaction keeps the sums of two tables equal. A materialized view has their difference, and
its changelog shows that difference after every commit of the job.
"""
import contextlib
import os
import random
import sqlite3
import sys
import threading
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_test_server import Postgres
from tests.support.runner import needs_optimised_build
from tests.support.server import Server, main, until

JOB = """job "books" { version = %(version)d, %(job)s }
local function rows(name)
  return from.table { postgres = "env:APP", table = name, slot = "%(slot)s", %(source)s }
end
local columns = "id integer primary key, n integer check (n >= 0)"
local debits, credits = rows "debits", rows "credits"
debits:into(table "debits" (columns))
credits:into(table "credits" (columns))
%(more)s
"""
BALANCE = """local balance = view "balance" [[
  select sum(n) as off from (select id, n from debits union all select id, -n from credits)
]] { materialized = true }
"""
PUBLISHED = BALANCE + 'balance:changes():to "out"'
SUMS = "select (select total(n) from debits), (select total(n) from credits)"
SPILLS = 'debits:to "out" credits:by "id" :aggregate { x = sum "n" } :into "by_id"\n' + BALANCE


class Books(unittest.TestCase):
    pg: Postgres
    version = 1

    @classmethod
    def setUpClass(cls) -> None:
        cls.pg = cls.enterClassContext(Postgres())

    def setUp(self) -> None:
        self.app = self.pg.database()
        self.app.sql("create table debits (id int primary key, n int, pad text);"
                     "create table credits (like debits including all)")
        self.slot = self.app.one("select current_database()")
        self.server = Server("--topic", "out=1", "--topic", "copies=1",
                             env={"APP": self.app.url})
        self.server.args.append(self.server.file("books.lua", ""))
        self.addCleanup(self.server.close)

    def start(self, more: str, job: str = "commit = { records = 7 }", source: str = "",
              fail: str = "") -> None:
        self.server.file("books.lua", JOB % {"version": self.version, "job": job, "slot": self.slot,
                                             "source": source, "more": more})
        self.server.env["LEAT_FAIL"] = fail
        self.server.launch() if "kill" in fail else self.server.start()

    def book(self, first: int, last: int, pad: int = 0) -> None:
        rows = f"select i, 1, repeat('x', {pad}) from generate_series({first}, {last}) i"
        self.app.sql(f"insert into debits {rows}; insert into credits {rows}")

    def read(self, query: str) -> Any:
        """Returns the first row, or None while the job database is missing or recovering."""
        path = f"file:{self.server.data}/jobs/books/{self.version}.db?mode=ro"
        with (contextlib.suppress(sqlite3.OperationalError),
              contextlib.closing(sqlite3.connect(path, uri=True, timeout=60)) as db):
            return db.execute(query).fetchone()
        return None

    def await_sums(self, n: int, seconds: int = 60) -> None:
        until(lambda: f"{n}, not {self.read(SUMS)}\n{self.server.trace()}",
              lambda: self.read(SUMS) == (n, n), seconds)

    def imbalances(self) -> list[int]:
        self.server.settled("books")
        return [row["off"] for row in self.server.consume("out") if row.get("off")]

    def run_history(self, source: str = "", fail: str = "") -> list[int]:
        """Runs a snapshot, a backlog, and a new snapshot of one table. Returns the imbalances."""
        self.book(1, 20)
        self.start(PUBLISHED, source=source, fail=fail)
        self.await_sums(20)
        self.server.terminate()
        self.book(21, 40)
        self.app.sql("update debits set n = 2 where id > 10;"
                     "update credits set n = 2 where id < 31")
        self.server.start()
        self.await_sums(70)
        self.server.terminate()
        self.app.sql("alter table debits add note text")
        self.book(41, 60)
        self.server.start()
        self.await_sums(90)
        return self.imbalances()

    def test_every_commit_is_balanced(self) -> None:
        self.assertEqual(self.run_history(), [])

    def test_control_split_transactions_are_seen(self) -> None:
        self.book(1, 20)
        self.start(PUBLISHED, source='transactions = "split"')
        self.await_sums(20)
        self.assertIn(7, self.imbalances())

    def test_control_a_snapshot_ahead_of_the_stream_is_seen(self) -> None:
        self.assertEqual(self.run_history(fail="pg_snapshot_alone"), [20])

    def migrate(self, fail: str = "") -> list[int]:
        """Changes one table by a rewrite, which is not streamed, and the other by an update."""
        self.book(1, 20)
        self.start(PUBLISHED, fail=fail)
        self.await_sums(20)
        self.app.sql("update debits set n = 2; update credits set n = 2")
        self.await_sums(40)
        self.app.sql("alter table debits alter n type bigint using 3; update credits set n = 3")
        self.await_sums(60)
        return self.imbalances()

    def test_a_migration_is_seen_whole(self) -> None:
        self.assertEqual(self.migrate(), [])

    def test_control_without_a_catalog_check_half_a_migration_is_seen(self) -> None:
        self.assertEqual(self.migrate(fail="pg_trust_catalog"), [-20])

    def test_control_a_snapshot_apart_from_its_changes_is_seen(self) -> None:
        self.assertEqual(self.migrate(fail="pg_snapshot_apart"), [-20])

    def test_a_kill_after_a_spill_leaves_nothing(self) -> None:
        self.book(1, 50)
        self.start(SPILLS, "commit = { bytes = 100 }", fail="after_spill=kill@3")
        until(self.server.trace, lambda: not self.server.is_running())
        self.assertEqual(self.read(SUMS), (0, 0))
        self.start(SPILLS, "commit = { bytes = 100 }", fail="after_spill=enospc@5")
        self.await_sums(50)
        self.server.settled("books")
        self.assertEqual([row["id"] for row in self.server.consume("out")], list(range(1, 51)))
        self.assertEqual(self.read("select off, (select sum(x) from by_id) from balance"), (0, 50))
        self.assertEqual(self.read("select max(records) from _leat_commits"), (100,))

    def test_control_a_commit_instead_of_a_spill_is_seen(self) -> None:
        self.book(1, 50)
        self.start(SPILLS, "commit = { bytes = 100 }", fail="commit_instead_of_spill")
        self.await_sums(50)
        self.assertLess(self.read("select max(records) from _leat_commits"), (100,))

    def test_a_compacted_spool_is_read_in_one_commit(self) -> None:
        """The debits of the first transaction are compacted away, and its credits remain."""
        self.book(1, 20)
        self.start(PUBLISHED)
        self.await_sums(20)
        self.app.sql("update debits set pad = 'new'")
        spool = f"file:{self.server.data}/jobs/books/postgres.db?mode=ro"
        with contextlib.closing(sqlite3.connect(spool, uri=True, timeout=60)) as db:
            until("the spool is compacted",
                  lambda: db.execute("select max(trimmed) from lanes").fetchone() == (41,))
        self.server.terminate()
        self.version = 2
        self.start(PUBLISHED, 'commit = { records = 7 }, rebuild = { outputs = "publish" }')
        self.await_sums(20)
        self.assertEqual(self.imbalances(), [])
        self.assertEqual(self.read("select max(records) from _leat_commits"), (40,))

    def test_a_backlog_of_view_changes_is_emitted_within_the_transaction(self) -> None:
        self.book(1, 300)
        self.start("""local pairs = view "pairs" [[ select d.id, d.n + c.n as n from debits d
                        join credits c on c.id = d.id ]] { materialized = true, key = "id" }
                      pairs:changes():to "out"
                      debits:to "copies" """, "commit = { bytes = 300 }")
        self.await_sums(300)
        self.app.sql("update credits set n = 2; update debits set n = 2")
        self.await_sums(600)
        until("all changes are published", lambda: {
            row["id"]: row["n"] for row in self.server.consume("out")
        } == dict.fromkeys(range(1, 301), 4))
        self.assertEqual(self.read("select count(*) from _leat_commits where records > 0"), (2,))

    def test_view_changes_of_a_killed_transaction_are_published_once(self) -> None:
        job = """view "pairs" [[ select d.id, d.n + c.n as n from debits d
                   join credits c on c.id = d.id ]] { materialized = true, key = "id" }
                   :changes():to "out" debits:to "copies" """
        self.book(1, 60)
        self.start(job, "commit = { bytes = 100 }")
        self.await_sums(60)
        self.server.settled("books")
        self.server.terminate()
        self.app.sql("update credits set n = 2; update debits set n = 2")
        self.start(job, "commit = { bytes = 100 }", fail="after_spill=kill@8")
        until(self.server.trace, lambda: not self.server.is_running())
        self.assertEqual(self.read(SUMS), (60, 60))
        self.start(job, "commit = { bytes = 100 }", fail="after_spill=enospc@5")
        self.await_sums(120)

        def published() -> list[tuple[int, int]]:
            found = [(row["id"], row["n"]) for row in self.server.consume("out")]
            return found if dict(found) == dict.fromkeys(range(1, 61), 4) else []

        changes = until("all changes are published", published)
        self.assertEqual(len(changes), len(set(changes)))

    def test_a_value_that_recurs_in_a_transaction_gets_a_new_delivery_id(self) -> None:
        """The sink's database does not exist, so the deliveries stay queued."""
        self.book(1, 40)
        self.server.args.insert(0, self.server.file(
            "leat.lua", 'return { sinks = { bi = { postgres = "env:ABSENT" } } }'))
        self.server.env["ABSENT"] = self.app.url + "_absent"
        self.start("""view "odd" "select count(*) % 2 as n from debits" { materialized = true }
                        :changes() :postgres("bi", { table = "log", columns = "n integer" })
                      debits:to "out" """, "commit = { bytes = 1 }")
        self.await_sums(40)
        deliveries, ids = self.read("select count(*), count(distinct id) from _leat_deliveries")
        self.assertGreater(deliveries, 4)
        self.assertEqual(ids, deliveries)

    def test_deliveries_are_spilled_and_sent_once(self) -> None:
        self.book(1, 120, pad=100_000)
        self.server.args.insert(0, self.server.file(
            "leat.lua", 'return { sinks = { bi = { postgres = "env:APP" } } }'))
        self.start('debits:postgres("bi", { table = "log", columns = "id integer, pad text" })',
                   fail="after_spill=enospc@2")
        self.await_sums(120)
        until(self.server.trace, lambda: self.app.sql("select to_regclass('log')") == [("log",)]
              and self.app.sql("select count(*), sum(id) from log") == [("120", "7260")])
        self.assertEqual(self.read("select max(records) from _leat_commits"), (240,))

    def test_windows_that_close_in_a_transaction_do_not_split_it(self) -> None:
        """Row 150 closes a window with more results than fit into the buffers."""
        self.book(1, 200)
        self.start("""local copy = table "copy" (columns)
                      debits:into(copy)
                      copy:changes() :by "id" :window { size = "1m" } :aggregate { x = count() }
                        :final() :to "out" """, "commit = { bytes = 300 }",
                   'time = "1700000000000 + floor(id / 150) * 600000", idle = false')
        self.await_sums(200)
        self.server.settled("books")
        self.assertEqual(sorted(r["id"] for r in self.server.consume("out")), list(range(1, 150)))
        self.assertEqual(self.read("select max(records) from _leat_commits"), (400,))

    def test_a_stop_rolls_a_long_transaction_back(self) -> None:
        self.book(1, 5000)
        self.start("debits:map(function(r) for _ = 1, 2e6 do end return r end) :to 'out'")
        self.server.wait_job("books", lambda j: j["state"] == "running" and j["lag"] == 10000)
        self.server.terminate(20)
        self.assertEqual(self.read(SUMS), (0, 0))

    def test_a_change_that_stops_the_job_takes_its_transaction_along(self) -> None:
        self.book(1, 3)
        self.start("", 'errors = { park = "stop" }')
        self.await_sums(3)
        self.server.terminate()
        self.book(4, 6)
        self.app.sql("select pg_sleep(0.002)")  # a transaction in the same ms would be undone too
        self.app.sql("insert into debits values (7, 1); insert into credits values (7, 2), (8, -1)")
        self.server.start()
        job = self.server.wait_job("books", lambda j: j["state"] == "stopped")
        self.assertIn("no change of the source's transaction is applied", job["why"])
        self.assertEqual(self.read(SUMS), (6, 6))

    def transfer(self, rng: random.Random) -> None:
        first = rng.randrange(3000)
        last, n = first + rng.choice([0, 0, 0, 5, 60, 700]), rng.randrange(9)
        change = (f"insert into %s select i, {n} from generate_series({first}, {last}) i "
                  f"on conflict (id) do update set n = {n}" if rng.random() < 0.75 else
                  f"delete from %s where id between {first} and {last}")
        self.app.sql(f"{change % 'credits'}; {change % 'debits'}")
        if rng.random() < 0.02:
            self.app.sql(f"alter table {rng.choice(['debits', 'credits'])} alter n type int")

    def run_with_kills(self, source: str) -> set[Any]:
        """Returns the unbalanced sums that a concurrent reader has seen."""
        seed = random.randrange(10**6)
        rng, done, seen = random.Random(seed), threading.Event(), set()
        print(f"seed {seed}")

        def watch() -> None:
            while not done.wait(0.002):
                seen.add(self.read(SUMS) or (0, 0))

        reader = threading.Thread(target=watch)
        reader.start()
        try:
            for _ in range(int(os.environ.get("LEAT_KILLS", "12"))):
                self.start(SPILLS, "commit = { records = 50, bytes = 20000 }", source)
                for _ in range(rng.randrange(40)):
                    self.transfer(rng)
                if rng.random() < 0.5:  # so that the kills do not all hit the same step
                    self.await_sums(int(self.app.one("select coalesce(sum(n), 0) from debits")))
                self.server.kill()
            self.server.start()
            self.await_sums(int(self.app.one("select coalesce(sum(n), 0) from debits")))
        finally:
            done.set()
            reader.join()
        print(f"{len(seen)} states were seen")
        self.assertEqual(self.read("select off, (select total(x) from by_id) from balance"),
                         (0, self.read(SUMS)[0]))
        return {sums for sums in seen if sums[0] != sums[1]}

    def test_random_kills(self) -> None:
        self.assertEqual(self.run_with_kills(""), set())

    def test_control_random_kills_with_split_transactions(self) -> None:
        self.assertNotEqual(self.run_with_kills('transactions = "split"'), set())

    @needs_optimised_build
    def test_memory_does_not_grow_with_a_transaction(self) -> None:
        rows, peaks = int(os.environ.get("LEAT_ROWS", "200000")), []
        self.server.args += ["--memory", "128MiB"]  # or a release keeps the aggregate in memory
        self.start(SPILLS, "")
        self.await_sums(0)
        self.server.settled("books")
        for first, last in ((1, rows), (rows + 1, 5 * rows)):
            self.book(first, last, pad=200)
            self.server.wait_job("books", lambda j, n=last: j["records_in"] == 2 * n, 600)
            status = Path(f"/proc/{self.server.process.pid}/status").read_text()
            peaks.append(int(status.split("VmHWM:")[1].split()[0]) // 1000)
        print(f"transactions of {2 * rows} and {8 * rows} rows: {peaks} MB of memory at most")
        self.assertEqual(self.read("select max(records) from _leat_commits"), (8 * rows,))
        self.assertLess(peaks[1], 1.5 * peaks[0])


if __name__ == "__main__":
    main()
