#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests state migration (`carry`) to a new job version whose inputs have lost records.

The job `bank` gets a second version. An identical job, `twin`, is never rebuilt and provides the
expected contents of the migrated tables and their outputs."""
import contextlib
import json
import signal
import sqlite3
import sys
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until

BANK = (Path(__file__).resolve().parent / "carried.lua").read_text()
HEAD = 'job "NAME" { version = VERSION, rebuild = { carry = CARRY } }\n'
COUNTS = ' :by "id" :aggregate { n = count() } :into "counts"'
OUTPUTS = ("windows", "firsts", "timers", "visits", "pairs")
START_MS = (int(time.time()) // 3600 - 2) * 3600_000
STAGES = 6


class Case(unittest.TestCase):
    server: Server

    def given(self, text: str, *args: str, twin: bool = False, partitions: int = 1) -> None:
        self.text, self.sent = text, 0
        self.server = Server("--topic", f"moves={partitions}", *args)
        self.addCleanup(self.server.close)
        self.server.args += [self.save(1, False, name) for name in ["bank", "twin"][:1 + twin]]
        self.server.start()

    def save(self, version: int, carry: bool, name: str = "bank") -> str:
        text = self.text.replace("NAME", name).replace("VERSION", str(version))
        return str(self.server.file(f"{name}.lua", text.replace("CARRY", json.dumps(carry))))

    def change(self, carry: bool, version: int = 2) -> None:
        self.save(version, carry)
        self.command("reload", "bank")

    def send(self, count: int, **fields: Any) -> None:
        """Sends `count` records. Record i has an event time of i seconds and belongs to account i %
        4. The first four records open the accounts."""
        records = [{"id": f"a{i % 4}", "type": "move" if i >= 4 else "open", "n": i, "tip": 1,
                    "at": START_MS + i * 1000} | fields
                   for i in range(self.sent, self.sent + count)]
        self.sent += count
        with self.server.connect() as c:
            pairs = [(str(r["id"]).encode(), json.dumps(r).encode()) for r in records]
            self.assertEqual(c.produce("moves", 0, batch(pairs))[0], 0)

    def rows(self, sql: str, job: str = "bank", version: int = 2) -> list[Any]:
        path = f"file:{self.server.data}/jobs/{job}/{version}.db?mode=ro"
        with contextlib.closing(sqlite3.connect(path, uri=True)) as db:
            return db.execute(sql).fetchall()

    def wait_done(self, job: str = "bank", version: int = 2) -> None:
        left = (f"select {self.sent} - (select sum(next) from _leat_offsets), count(*),"
                " (select count(*) from _leat_parked where state = 'retry') from _leat_outbox")
        until(self.server.trace, lambda: self.rows(left, job, version) == [(0, 0, 0)])

    def lose(self, count: int, *jobs: str) -> None:
        for job in ("bank", *jobs):
            self.wait_done(job, 1)
        with self.server.connect() as c:
            self.assertEqual(c.delete_records("moves", 0, count), 0)

    def command(self, *args: str, **more: Any) -> str:
        return str(leat(*args, "--data", self.server.data, **more).out)

    def plan(self, *args: str) -> str:
        return self.command("plan", f"{self.server.folder}/bank.lua", *args, code=2)

    def fates(self) -> dict[str, str]:
        parts = json.loads(self.plan("--json"))["not_made_again"]
        return {part["name"]: part["fate"] for part in parts if part["what"] == "table"}

    def held(self, why: str) -> None:
        self.assertIn(why, self.command("switch", "bank", code=4))

    def switched(self, *args: str) -> None:
        self.command("switch", "bank", *args)
        self.assertEqual(self.server.job("bank")["version"], 2)

    def accept(self) -> None:
        self.switched("--accept")


class MissingState(Case):
    def test_a_version_that_lacks_rows_waits_until_it_carries_them(self) -> None:
        self.given(HEAD + 'from "moves"' + COUNTS)
        self.send(6)
        self.lose(4)
        self.save(2, carry=False)
        self.assertIn("{ carry = true } migrates:\n   table counts: 4 rows", self.plan())
        self.change(carry=False)
        self.held("missing from table counts")
        self.assertIn("2 missing now, such as 'a2', 'a3'", self.plan())
        self.change(carry=True)
        self.switched()
        self.assertEqual(self.rows("select count(*), sum(n) from counts"), [(4, 6)])
        # Without state migration, version 3 lacks the effects of the deleted input records.
        self.change(carry=False, version=3)
        self.held("missing from table counts")

    def test_a_version_that_is_the_first_to_publish_also_waits(self) -> None:
        self.given(f'{HEAD} local moves = from "moves" moves {COUNTS}'
                   ' if VERSION > 1 then moves :to "out" end', "--topic", "out=1")
        self.send(6)
        self.lose(4)
        self.change(carry=False)
        self.held("missing from table counts")

    def test_compaction_loses_events_but_no_rows_of_a_changelog(self) -> None:
        for options in ("", "{ changelog = true }"):
            self.given(f'{HEAD} from "moves" {options} {COUNTS}')
            self.send(8)
            self.wait_done(version=1)
            self.server.leat("topics", "set", "moves", "--compact", "--config",
                             "max.compaction.lag.ms=1")
            until("it is compacted", lambda: "\nleat_compaction_removed_records_total 4\n"
                  in self.server.get("/metrics").body)
            self.save(2, carry=False)
            self.assertEqual(self.fates(), {} if options else {"counts": "can be carried"})
            self.change(carry=False)
            if options:
                self.switched()
            else:
                self.held("missing from table counts")

    def test_a_parked_record_that_is_gone_from_its_topic(self) -> None:
        self.given(HEAD + 'from "moves" :where "VERSION > 1 or n + 1 > 0" :to "out"',
                   "--topic", "out=1")
        self.send(1, n="none")
        self.lose(1)
        self.change(carry=False)
        self.held("parked records that only version 1 has: 1")
        self.change(carry=True)
        self.accept()
        self.command("dlq", "retry", "bank", "--all")
        self.wait_done()
        self.assertEqual([r["n"] for r in self.server.consume("out")], ["none"])

    def test_an_outbox_that_was_cleaned(self) -> None:
        for after in ("delete", "keep"):
            folder = self.enterContext(tempfile.TemporaryDirectory())
            app = self.enterContext(contextlib.closing(
                sqlite3.connect(f"{folder}/app.db", isolation_level=None, timeout=60)))
            insert = """insert into outbox values (null, 'i', 'o', 'o', 'paid', '{"id":"a"}');"""
            app.executescript("pragma journal_mode = wal; create table outbox (seq integer primary"
                              " key autoincrement, id text, aggregatetype text, aggregateid text,"
                              " type text, payload text);" + insert * 3)
            self.given(f'{HEAD} from.outbox {{ name = "app", sqlite = "{folder}/app.db",'
                       f' table = "outbox", after = "{after}" }} {COUNTS}')
            self.sent = 4  # the next offset after three outbox rows, which are numbered from 1
            self.wait_done(version=1)
            app.execute("delete from outbox where seq = 1")
            self.change(carry=False)
            self.held("missing from table counts")
            app.execute(insert)
            self.sent += 1
            self.change(carry=True)
            self.switched()
            self.wait_done()
            self.assertEqual(self.rows("select sum(n) from counts"), [(4,)])


class Migration(Case):
    def given_bank(self, *args: str) -> None:
        topics = [f"--topic={job}.{topic}=1" for job in ("bank", "twin") for topic in OUTPUTS]
        self.given(BANK, *topics, *args, twin=True)
        self.send(45)
        self.lose(20, "twin")

    def restart(self, failpoint: str) -> None:
        self.server.terminate()
        self.server.env["LEAT_FAIL"] = failpoint
        self.server.start()

    def expect_as_the_twin(self, made_again: int) -> None:
        """Sends 40 records, then compares the job's results with those of the job `twin`.
        `made_again` is the expected number of replayed records."""
        self.send(40)
        self.wait_done()
        self.wait_done("twin", 1)
        for what in ("* from accounts", "* from accounts__history", "id, moves, n from totals"):
            self.assertCountEqual(self.rows(f"select {what}"),
                                  self.rows(f"select {what}", "twin", 1))
        for topic in OUTPUTS:
            wanted = self.server.consume(f"twin.{topic}")
            self.assertGreater(len(wanted), 10)
            self.assertEqual(self.server.consume(f"bank.{topic}"), wanted, topic)
        self.assertEqual(self.rows("select sum(moves) from kinds"), [(made_again + 40,)])

    def carry_while_records_come(self) -> None:
        self.change(carry=True)
        for _ in range(10):
            self.send(1)
        self.held("missing from table kinds (")
        self.accept()
        self.expect_as_the_twin(35)

    def test_each_record_counts_once_in_what_is_carried_and_in_what_is_new(self) -> None:
        self.given_bank()
        self.save(2, carry=True)
        self.assertEqual(self.fates(),
                         {"accounts": "carried", "totals": "carried", "kinds": "partial"})
        self.carry_while_records_come()

    def test_the_same_on_an_external_cluster(self) -> None:
        broker = self.enterContext(Server("--topic", "moves=1"))
        self.given_bank("--kafka", broker.address)
        self.carry_while_records_come()

    def test_a_kill_after_each_stage(self) -> None:
        self.given_bank()
        self.server.terminate()
        self.save(2, carry=True)
        for stage in range(1, STAGES + 1):
            self.server.env["LEAT_FAIL"] = f"carry_stage=kill@{stage}"
            self.server.launch()
            self.assertEqual(self.server.process.wait(60), -signal.SIGKILL)
        self.restart("carry_stage=kill")  # the migration is complete, so this kill never fires
        self.held("missing from table kinds (")
        self.accept()
        self.expect_as_the_twin(25)

    def carry_parked_records(self) -> None:
        self.send(1, n=-1)  # this record fails, and blocks a later record with the same key
        self.send(4)
        self.send(1, tip="none")  # this record fails only in the table that version 2 adds
        self.wait_done(version=1)
        self.wait_done("twin", 1)
        self.change(carry=True)
        self.held("counted only in the migrated state: 1")
        self.accept()
        self.assertEqual(self.rows("select id, offset, state from _leat_parked"),
                         [(1, 45, "final"), (2, 49, "sequence"), (3, 50, "skipped")])
        for job in ("bank", "twin"):
            self.command("dlq", "edit", job, "1", "--find", '"n": -1', "--replace", '"n": 1',
                         "--retry")

    def test_parked_records_count_once(self) -> None:
        self.given_bank()
        self.carry_parked_records()
        self.expect_as_the_twin(30)

    def test_control_they_count_twice_unless_the_backfill_leaves_them_out(self) -> None:
        self.given_bank()
        self.restart("carry_runs_parked")
        self.carry_parked_records()
        self.expect_as_the_twin(32)

    def test_a_parked_window_stays_parked_for_a_new_table(self) -> None:
        self.given(HEAD + """local closed = from "moves" { time = "at", idle = false } :by "id"
                     :window { size = "1s" } :aggregate { n = sum "n" } :final()
                   closed :into(table "t" [[ id text primary key, n integer check (n <> 1) ]])
                   if VERSION > 1 then closed""" + COUNTS + " end")
        self.send(4)
        self.wait_done(version=1)
        self.save(2, carry=True)
        self.switched()
        self.assertEqual(self.rows("select id, state from _leat_parked"), [(1, "final")])
        self.command("dlq", "skip", "bank", "1", "--reason", "wrong")
        self.send(1)
        self.wait_done()
        self.assertEqual(self.rows("select count(*), max(n) from counts"), [(3, 1)])
        self.assertEqual(self.rows("select n from t order by n"), [(0,), (2,), (3,)])

    def test_a_window_that_the_clock_has_closed_is_not_published_again(self) -> None:
        self.given(HEAD + """from "moves" { time = "at", idle = "10ms" } :window { size = "100ms" }
                   :aggregate { n = sum "VERSION" } :final() :to "out" """, "--topic", "out=1",
                   partitions=2)
        self.send(3)
        self.server.wait_job("bank", lambda j: j["records_out"] == 3)
        self.change(carry=True)
        self.accept()
        self.send(1, at=START_MS + 3600_000)
        until("its window closes", lambda: len(self.server.consume("out")) > 3)
        self.assertEqual([r["n"] for r in self.server.consume("out")], [1, 1, 1, 2])


if __name__ == "__main__":
    main()
