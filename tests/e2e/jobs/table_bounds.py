#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that system tables stay within their bounds, and keep what replays and versions need."""
import json
import os
import random
import sqlite3
import struct
import subprocess
import sys
import time
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.operate.monitoring import remove_before
from tests.support.postgres_test_server import Postgres
from tests.support.raw_kafka import batch
from tests.support.server import ROOT, Server, leat, main, until

DAY_S = 86400
SETTINGS = "return { topics = { a = %s, b = %s } }" % (
    ("{ partitions = 1, retention = 'forever' }",) * 2)
PLAIN = """from "a" :merge(from "b") :map(function(v) assert(not v.bad) return v end)
  :into(table "t" "k integer primary key")"""
RACES = """from "a" :merge(from "b") :by "k" :process {
  on = function(v, ctx)
    if v.wait then return ctx:deadline("due", ctx.time + v.wait) end
    ctx:cancel "due"
    return { k = ctx.key, outcome = ctx.state.expired and "late" or "paid" }
  end,
  timer = function(_, ctx)
    ctx.state.expired = %d
    return { k = ctx.key, outcome = "expired" }
  end,
} :into(table "t" "k integer primary key, outcome text")"""


class Case(unittest.TestCase):
    settings = SETTINGS

    edition = 4

    def start(self, job: str, fail: str = "", **env: str) -> None:
        self.server = Server(settings=self.settings, env={"LEAT_FAIL": fail, **env})
        self.addCleanup(self.server.close)
        self.days, self.version = 0, 1
        self.files = Path(self.server.data, "jobs/j")
        self.server.args.append(self.save(job))
        self.server.start()

    def save(self, job: str) -> str:
        options = f'version = {self.version}, edition = {self.edition}, '
        options += 'rebuild = { keep = "20d" }'
        return str(self.server.file("j.lua", f'job "j" {{ {options} }}\n{job}'))

    def pass_days(self, days: int) -> None:
        """Restarts the server with a later clock, which it has no reason to doubt."""
        self.server.terminate()
        self.days += days
        library, clock = (Path(self.server.folder, name) for name in ("clock.so", "clock"))
        if not library.exists():
            subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", library,
                            Path(ROOT, "tests/model/lifecycle/machine_faults.c")], check=True)
        clock.write_bytes(struct.pack("qq", self.days * DAY_S, 0))
        Path(self.server.data, "clock").unlink()
        asan = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        self.server.env |= {"LD_PRELOAD": str(library), "LIFE_FAULTS": str(clock),
                            "ASAN_OPTIONS": asan}
        self.server.start()

    def sql(self, text: str, file: str = "") -> list[Any]:
        path = self.files / (file or f"{self.version}.db")
        with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True, timeout=60)) as db:
            return db.execute(text).fetchall()

    def count(self, rows: str, file: str = "") -> int:
        return int(self.sql(f"select count(*) from {rows}", file)[0][0])

    def journalled(self, kind: str) -> int:
        return self.count(f"_leat_journal where kind = '{kind}'")

    def send(self, topic: str, **value: Any) -> int:
        """Returns the offset after the record, once the job has read it."""
        now = int((time.time() + self.days * DAY_S) * 1000)
        with self.server.connect() as c:
            pair = (str(value.get("k")).encode(), json.dumps(value).encode())
            end = int(c.produce(topic, 0, batch([pair], timestamp=now))[1]) + 1
        until(self.server.trace,
              lambda: self.count(f"_leat_offsets where topic = '{topic}' and next = {end}"))
        return end

    def leat(self, *args: Any, code: int | None = 0) -> str:
        done = leat(*args, "--data", self.server.data, code=code, env=self.server.env)
        return str(done.out + done.err)

    def switch(self, job: str, *flags: str) -> None:
        self.version += 1
        self.save(job)
        self.leat("switch", "j", *flags)


class Journal(Case):
    def race(self, k: int, is_late: bool) -> int:
        self.send("a", k=k, wait=0 if is_late else 3600_000)
        until("the deadline", lambda: not is_late or self.count(f"t where k = {k}"))
        return self.send("a", k=k)

    def test_packed_commits_and_rounds_are_repeated_exactly(self) -> None:
        for fail in "small_journal_blocks", "small_journal_blocks,plain_journal_blocks":
            self.start(RACES % 1, fail)
            lates = random.Random(1).choices([False, True], k=32)
            commits = []
            for k, is_late in enumerate(lates):
                self.race(k, is_late)
                commits += self.sql("select max(id) from _leat_commits")[0]
            self.assertEqual(self.count("_leat_commits") < 40, "plain" not in fail)
            self.assertEqual(self.journalled("deadlines") < sum(lates), "plain" not in fail)
            self.assertIn("each as it was logged", self.leat("replay", "j", "--exact"))
            self.assertIn("<6>", self.leat("query", "j", "select '<' || count(*) || '>' from t",
                                           "--at", f"commit:{commits[5]}"))
            for state in 2, 3:
                self.switch(RACES % state)
                self.assertEqual(self.sql("select outcome = 'late' from t order by k"),
                                 [(x,) for x in lates])

    def test_blocks_of_commits_expire(self) -> None:
        self.start(PLAIN, "small_journal_blocks")
        for k in range(130):
            self.send("a", k=k)
        self.assertEqual(self.count(  # those that do not end an hour are interim positions
            "_leat_journal p where kind = 'position' and commit_id % 64 = 63 and exists (select 1"
            " from _leat_journal where kind = 'position' and id > p.id"
            " and at / 3600000 = p.at / 3600000)"), 0)
        self.assertGreater(self.journalled("commits"), 10)
        self.pass_days(2)
        self.send("a", k=0)
        self.send("a", k=0)
        self.assertEqual(self.journalled("commits"), 0)
        self.assertIn("no longer logged", self.leat("replay", "j"))

    def test_rounds_stay_until_all_input_before_them_is_deleted(self) -> None:
        self.start(RACES % 1)
        self.send("b", k=100)
        for k in range(5):
            self.race(k, True)
        self.pass_days(2)
        remove_before(self.server, "a", self.race(5, False))
        self.pass_days(2)
        self.race(6, True)
        self.assertEqual(self.journalled("deadlines"), 6)
        remove_before(self.server, "b", 1)
        self.pass_days(2)
        self.race(7, False)
        self.assertEqual(self.journalled("deadlines"), 2)
        self.switch(RACES % 2, "--accept")
        self.assertEqual(self.sql("select * from t"), [(6, "late"), (7, "paid")])

    def skip_and_wait(self, fail: str = "") -> int:
        self.start(PLAIN, fail)
        for n, topic in enumerate("ab", 1):
            self.send(topic, k=-n, bad=True)
            self.leat("dlq", "skip", "j", n, "--reason", "bad")
        for k in range(4):
            self.pass_days(10)
            end = self.send("a", k=k)
        return end

    def test_skipped_records_and_positions_go_with_their_input(self) -> None:
        end = self.skip_and_wait()
        positions = self.journalled("position")
        self.assertEqual(self.count("_leat_parked"), 2)
        self.leat("replay", "j")
        backup = Path(self.server.folder, "backup")
        self.leat("backup", backup)
        remove_before(self.server, "a", end)
        self.pass_days(2)
        self.send("a", k=9)
        self.assertEqual(self.sql("select topic from _leat_parked"), [("b",)])
        self.assertEqual(self.journalled("skip"), 1)
        self.assertLess(self.journalled("position"), positions)
        self.assertIn("Checked", self.leat("replay", "j", "--backup", backup))
        self.assertIn("In doubt", self.leat("replay", "j", code=4))
        self.switch(PLAIN.replace("not v.bad", "v.bad == nil"), "--accept")
        self.assertEqual(self.sql("select state from _leat_parked"), [("skipped",)])

    def test_skipped_records_stay_before_edition_4(self) -> None:
        """The rule is skipped-expiry."""
        self.edition = 3
        end = self.skip_and_wait()
        positions = self.journalled("position")
        remove_before(self.server, "a", end)
        self.pass_days(2)
        self.send("a", k=9)
        self.assertLess(self.journalled("position"), positions)
        self.assertEqual((self.count("_leat_parked"), self.journalled("skip")), (2, 2))

    def test_actions_go_with_their_own_input(self) -> None:
        self.start(PLAIN)
        for n, topic in enumerate("ba", 1):
            self.send(topic, k=-n, bad=True)
            self.leat("dlq", "edit", "j", n, "--find", "true", "--replace", "null")
            self.leat("dlq", "retry", "j", n)
            until("the retry", lambda: self.count("t") == n)
        for k in range(3):
            self.pass_days(16)
            remove_before(self.server, "a", self.send("a", k=k))
            self.assertEqual(self.journalled("edit"), self.journalled("retry"))
        self.pass_days(2)
        self.send("a", k=9)
        self.assertEqual(self.journalled("edit"), 1)
        self.switch(PLAIN.replace("not v.bad", "v.bad == nil"), "--accept")
        self.assertEqual(self.sql("select k from t order by k"), [(-1,), (9,)])

    def test_old_positions_of_a_compacted_input_are_still_used(self) -> None:
        self.settings = SETTINGS.replace("retention = 'forever'", "compact = true")
        self.start(PLAIN, "small_journal_blocks")
        commits = []
        for k in range(3):
            self.send("a", k=k)
            commits += self.sql("select max(id) from _leat_commits")[0]
            self.pass_days(20)
        self.send("a", k=3)
        self.assertEqual(self.count(f"_leat_commits where id = {commits[1]}"), 0)
        self.assertIn("<2>", self.leat("query", "j", "select '<' || count(*) || '>' from t",
                                       "--at", f"commit:{commits[1]}"))

    def test_control_trimming_by_age_spoils_a_replay(self) -> None:
        self.skip_and_wait("journal_trimmed_by_age")
        self.assertIn("the journal before", self.leat("replay", "j", code=4))


class Expiry(Case):
    def check(self, operators: str, apart_ms: int = 0) -> None:
        """Sends batches of new keys, each of which lets the previous batch expire."""
        n, rows = 1500, []
        self.start(f'''local o = {{ time = "at", idle = false }}
local a = from("a", o) :by "k" a {operators} :to "o"''')
        for i in range(6):
            values = [{"k": k, "at": 10**12 + i * DAY_S * 1000 + k * apart_ms}
                      for k in range(i * n, (i + 1) * n)]
            with self.server.connect() as c:
                c.produce("a", 0, batch([(None, json.dumps(v).encode()) for v in values]))
            until(self.server.trace, lambda: self.count(f"_leat_offsets where next = {i * n + n}"))
            tables = self.sql("select name from sqlite_schema where type = 'table' and"
                              " (name glob '_leat_state_*' or name glob '_leat_windows_*'"
                              " or name = 't')")
            rows.append(max(self.count(f'"{name}"') for name, in tables))
        self.assertTrue(0 < max(rows) <= 2 * n, rows)

    def test_dedupe(self) -> None:
        self.check(':dedupe { by = "k", within = "1m" }')

    def test_dedupe_with_a_bucket_for_each_id(self) -> None:
        self.check(':dedupe { by = "k", within = "1m" }', 3600_000)

    def test_process(self) -> None:
        self.check(':process { ttl = "1m", on = function(v, ctx) ctx.state.n = 1 end }')

    def test_aggregate(self) -> None:
        self.check(':aggregate({ n = count() }, { ttl = "1m" }) :into "t" a')


class Others(Case):
    def test_tracked_writes_go_with_the_last_skip(self) -> None:
        self.start(PLAIN)
        with self.server.connect() as c:
            c.produce("a", 0, batch([(None, b"{")] * 2))
        self.send("a", k=1)
        for n in 1, 2:
            self.assertGreater(self.count("_leat_writes"), 0)
            self.leat("dlq", "skip", "j", n, "--reason", "bad")
        self.assertEqual(self.count("_leat_writes"), 0)

    def test_results_expire_behind_a_longer_one_and_skipped_commands_by_age(self) -> None:
        self.start("""local function opens(_, _, ctx) ctx:event "Opened" end
entity "contract" { keep_results = "400d", evolve = function() end }
  :command "sign" { create = true, decide = opens }
local cart = entity "cart" { evolve = function() end }
cart:command "open" { create = true, decide = opens }
cart:command "fail" { create = true, decide = function() error "no" end }""")
        for k, command in enumerate(["sign", "open", "open", "fail"]):
            self.send("j.commands", command=command, id=str(k))
        self.leat("dlq", "skip", "j", 1, "--reason", "bad")
        for days, skipped in (29, 1), (2, 0):
            self.pass_days(days)
            self.send("j.commands", command="open", id=f"after {days}")
            self.assertEqual(self.count("_leat_results"), 2)
            self.assertEqual((self.count("_leat_parked"), self.journalled("skip")), (skipped,) * 2)

    def test_a_join_warns_of_an_input_that_stalls_its_expiry(self) -> None:
        self.start("""local o = { time = "at", idle = false }
from("a", o) :by "k" :join(from("b", o) :by "k", { within = { "0s", "1h" }, as = "b" }) :to "o" """)
        for topic, day in ("a", 1), ("a", 3), ("a", 4), ("b", 4):
            if (topic, day) == ("a", 4):
                self.pass_days(0)
            self.send(topic, k=1, at=f"2020-01-0{day}T00:00Z")
            status = self.server.settled("j")
            self.assertEqual("grows" in status["schema_why"], topic == "a" and day > 1)

    def test_a_removed_query_leaves_the_metrics(self) -> None:
        self.start(PLAIN + '\nquery "old" { sql = "select 1 as n" }')
        self.assertEqual(self.server.get("/q/j/old").status, 200, self.server.trace())
        until("its series", lambda: 'query="old"' in self.server.get("/metrics").body)
        self.save(PLAIN)
        self.leat("reload", "j")
        until("no series", lambda: 'query="old"' not in self.server.get("/metrics").body)
        self.assertIn("/q/:job/:query", self.server.get("/metrics").body)


class Spool(Case):
    # The output is read after more days than a topic keeps its records by default.
    settings = "return { topics = { o = { partitions = 1, retention = 'forever' } } }"
    pg: Postgres

    @classmethod
    def setUpClass(cls) -> None:
        cls.pg = cls.enterClassContext(Postgres())

    def job(self, n: int, more: str = "") -> str:
        slot = self.app.one("select current_database()")
        return f"""local rows = from.table {{ postgres = "env:APP", table = "t", slot = "{slot}" }}
rows :where "k > -{n}" :into(table "t" "k integer primary key") {more}"""

    def change(self, sql: str) -> None:
        """Waits until the job has applied the change, and the spool is compacted."""
        self.app.sql(sql)
        n = int(self.app.one("select count(*) from t"))
        until(self.server.trace, lambda: self.count("t") == n and not self.count(
            "lanes where trimmed < next", "postgres.db"))

    def delete_beside_a_kept_version(self, fail: str = "") -> None:
        self.app = self.pg.database()
        self.app.sql("create table t (k int primary key)")
        self.start(self.job(1), fail, APP=self.app.url)
        self.change("insert into t select generate_series(1, 100)")
        self.change("delete from t where k > 60")
        self.switch(self.job(2))
        self.change("delete from t where k > 10")
        self.change("insert into t values (100)")
        self.pass_days(8)
        self.change("insert into t values (101)")

    def test_tombstones_are_purged_once_every_version_has_read_them(self) -> None:
        self.delete_beside_a_kept_version()
        self.assertEqual(self.count("latest", "postgres.db"), 62)
        self.leat("rollback", "j")
        self.version = 1
        self.change("insert into t values (70)")
        self.pass_days(1)
        self.change("delete from t where k = 1")
        self.assertEqual([self.count(t, "postgres.db") for t in ("latest", "records")], [13, 13])
        self.version = 2
        self.switch(self.job(3))
        self.change("insert into t values (20)")

    def capture(self, more: str = "") -> None:
        self.app = self.pg.database()
        self.app.sql("create table t (k int primary key, n int default 1)")
        self.start(self.job(1, more), APP=self.app.url)
        self.change("insert into t values (1), (2), (3)")

    def test_soft_deletes_survive_a_rebuild(self) -> None:
        soft = """rows :map(function(v, ctx) return { k = ctx.key, gone = v and 0 or %d } end)
          :into(table "soft" "k integer primary key, gone integer")"""
        self.capture(soft % 1)
        self.change("delete from t where k = 1; insert into t values (4), (5)")
        self.pass_days(8)
        self.change("insert into t values (6)")
        self.switch(self.job(1, soft % 2))
        self.assertEqual(self.sql("select * from soft where gone"), [(1, 2)])

    def test_a_parked_deletion_is_published_by_the_next_version(self) -> None:
        more = """rows :to "o" local u = table "u" "k integer primary key" rows :into(u)
          u:changes() :map(function(v) assert(%s) end)"""
        self.capture(more % "v")
        self.app.sql("delete from t where k = 1; insert into t values (4)")
        until(self.server.trace, lambda: self.count("lanes where trimmed = 6", "postgres.db"))
        self.pass_days(8)
        self.app.sql("insert into t values (5)")
        until(self.server.trace, lambda: self.count("lanes where trimmed = 7", "postgres.db"))
        published = self.server.leat("consume", "o").out.splitlines()
        self.assertEqual([json.loads(value)["k"] for value in published], [1, 2, 3, 4, 5])
        self.switch(self.job(1, more % "true"), "--accept")
        until(self.server.trace, lambda: "" in self.server.leat("consume", "o").out.splitlines())

    def test_superseded_records_expire_and_skipped_rows_stay(self) -> None:
        self.capture('rows :map(function(v) assert(v.n > 0) return v end) :to "o"')
        self.app.sql("update t set n = 0 where k < 3")
        until(self.server.trace, lambda: self.count("_leat_parked") == 2)
        self.leat("dlq", "skip", "j", 1, "--reason", "bad")
        self.change("update t set n = 2 where k = 2; insert into t values (4)")
        self.pass_days(31)
        self.change("insert into t values (5)")
        self.assertEqual(self.sql("select reason from _leat_parked"), [("bad",)])

    def test_control_a_version_that_misses_deletions_stops(self) -> None:
        self.delete_beside_a_kept_version("purge_ignores_versions")
        self.leat("rollback", "j", code=None)
        until(self.server.trace, lambda: "has purged the deletions" in self.server.trace())

    def test_a_stale_database_stops_and_a_resume_warns(self) -> None:
        self.capture("""rows :map(function(v) return { k = v.k } end)
          :into(table "u" "k integer primary key")""")
        with closing(sqlite3.connect(":memory:")) as copy:
            with closing(sqlite3.connect(f"file:{self.files}/1.db?mode=ro", uri=True)) as db:
                db.backup(copy)
            self.change("delete from t where k = 1; insert into t values (4), (5)")
            self.pass_days(8)
            self.change("insert into t values (6)")
            self.server.terminate()
            with closing(sqlite3.connect(self.files / "1.db")) as db:
                copy.backup(db)
        self.server.start()
        until(self.server.trace, lambda: "has purged the deletions" in self.server.trace())
        self.leat("inputs", "resume", "j", "t", "--from", 1, "--reason", "try")
        until(self.server.trace, lambda: "were purged remain" in self.leat("inputs", "j"))


if __name__ == "__main__":
    main()
