#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Generates histories of a PostgreSQL server that crashes, restarts and is restored from its files.

A restore keeps the system identifier and the timeline. It loses a varying amount of changes and
other WAL, and a varying amount is written before the job reconnects. Afterwards a captured table
must equal its source, and an outbox must have stopped if it has published a lost event. A crash or
a restart must never be taken for a restore. LEAT_SEED selects other histories.
"""
import json
import os
import random
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_outbox_fixture import RelayTest
from tests.support.postgres_test_server import Postgres
from tests.support.server import leat, main, until

SEED = int(os.environ.get("LEAT_SEED", "1"))
ROUNDS = ["restore"] * 4 + ["crash", "crash", "restart"]
GONE_BACK = "has gone back"
CAPTURE = """job "relay" { version = 1 }
from.table { postgres = "env:SHOP", table = "items" }
  :into(table "items" "id integer primary key, n integer")
"""


class Histories(RelayTest):
    @classmethod
    def setUpClass(cls) -> None:
        pass

    def setUp(self) -> None:
        self.use(self.enterContext(Postgres()))
        self.random = random.Random(f"{SEED} {self.id()}")
        self.kind, self.n = "", 0
        self.events: list[int] = []  # those that the job must have published

    def write(self) -> None:
        self.n += 1
        self.events.append(self.n)
        if self.kind == "table":
            self.app.sql(f"insert into items values ({self.random.randrange(9)}, {self.n})"
                         " on conflict (id) do update set n = excluded.n")
        elif self.kind == "outbox":
            self.insert(self.n)
        else:
            self.app.sql("select pg_logical_emit_message(true, 'outbox',"
                         f""" '{{"payload": {{"n": {self.n}}}}}')""")

    def fill(self, size: int) -> None:
        """Writes WAL that the job does not receive."""
        if size > 0:
            self.pg.admin.sql(f"select pg_logical_emit_message(true, '', repeat('x', {size}))")

    def work(self) -> int:
        """Returns how many changes it has made for the job."""
        count = self.random.choice([0, 1, 1, 2, 5])
        self.fill(self.random.choice([0, 0, 300, 20_000]))
        for _ in range(count):
            self.write()
        self.fill(self.random.choice([0, 0, 300, 20_000]))
        return count

    def position(self) -> int:
        return int(self.app.one("select pg_current_wal_flush_lsn() - '0/0'"))

    def copy(self) -> list[tuple[str, str]]:
        done = leat("query", "relay", "select id, n from items", "--format", "ndjson",
                    "--data", self.server.data)
        rows = map(json.loads, done.out.splitlines())
        return sorted((str(row["id"]), str(row["n"])) for row in rows)

    def check(self) -> None:
        if self.kind != "table":
            self.expect(*self.events)
            return
        want = self.app.sql("select * from items order by id")
        until(lambda: f"{want}, not {self.copy()}\n{self.server.trace()}",
              lambda: self.copy() == want)

    def has_stopped(self) -> bool:
        """Waits until the job has stopped, or has confirmed all that the server has written."""
        passed = ("select from pg_replication_slots where not temporary and"
                  f" confirmed_flush_lsn - '0/0' >= {self.position()}")

        def stopped() -> bool:
            return bool(self.server.job("relay")["state"] == "stopped")

        until(self.server.trace, lambda: stopped() or self.app.sql(passed))
        return stopped()

    def restore(self, is_new_copy: bool) -> None:
        copy = self.pg.folder / "copy"
        if is_new_copy:
            if self.kind == "outbox":
                self.await_cleaned()
            self.random.choice([self.pg.stop, self.pg.kill])()
            shutil.rmtree(copy, ignore_errors=True)
            subprocess.run(["cp", "-a", self.pg.data, copy], check=True)
            self.pg.start()
        lost = self.work()
        self.check()
        self.server.terminate()
        end = self.position()
        self.pg.kill()
        shutil.rmtree(self.pg.data)
        subprocess.run(["cp", "-a", copy, self.pg.data], check=True)
        self.pg.start()
        known = len(self.events)
        if self.random.random() < 0.7:  # no later change has a position that the job has passed
            self.fill(end - self.position() + 1)
        self.work()
        self.server.start()
        if self.kind == "table":
            return
        if not self.has_stopped():
            self.assertEqual(lost, 0, "the job has published events that the server has lost")
            return
        self.assertIn(GONE_BACK, self.server.job("relay")["why"])
        leat("inputs", "resume", "relay", "shop", "--reason", "a test", "--data", self.server.data)
        self.server.settled("relay")
        self.assertFalse(self.has_stopped())
        if self.kind == "messages":
            del self.events[known:]

    def interrupt(self, how: str) -> None:
        self.work()
        if self.random.random() < 0.5:
            self.check()
        reports = self.server.trace().count(GONE_BACK)
        (self.pg.kill if how == "crash" else self.pg.stop)()
        self.pg.start()
        self.work()
        self.write()
        self.check()
        self.assertLessEqual(self.server.trace().count(GONE_BACK), reports, self.server.trace())

    def live(self, kind: str, job: str) -> None:
        self.kind = kind
        self.server.file("job.lua", job)
        self.server.start()
        self.server.settled("relay")
        self.assertFalse(self.has_stopped())
        has_copy = False
        for event in self.random.sample(ROUNDS, len(ROUNDS)):
            if event == "restore":
                # An older copy would bring back outbox rows that have been published since.
                self.restore(not has_copy or kind != "table" or self.random.random() < 0.5)
                has_copy = True
            else:
                self.interrupt(event)
            self.check()

    def test_a_captured_table(self) -> None:
        self.app.sql("create table items (id int primary key, n int)")
        self.live("table", CAPTURE)

    def outbox(self, options: str) -> str:
        return f"""job "relay" {{ version = 1 }}
          from.outbox {{ name = "shop", postgres = "env:SHOP", {options} }}
            :select {{ n = "payload.n" }} :to "out" """

    def test_an_outbox(self) -> None:
        self.live("outbox", self.outbox('table = "outbox"'))

    def test_messages(self) -> None:
        self.live("messages", self.outbox('messages = "outbox"'))


if __name__ == "__main__":
    main()
