#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests time travel and row lineage: `leat why`, `leat replay` and `leat query --at`.

Commits of an earlier release are replayed under the current rules, and the last of them is named.
The result is in doubt if the final rows differ, or for version 1 the number of outputs, while all
commits are still logged. Earlier rows and the events of --after cannot be verified. A period
without a journal is replayed as a whole, by event time, and with the earliest known code.
"""
import json
import os
import random
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.operate.monitoring import remove_before
from tests.support import runner
from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until

JOB = """job "j" { version = 1 }
local weight = require "weight" * param("factor", 1)
local last = table "last" [[ k text primary key, n integer ]] { history = "1d" }
local brief = table "brief" [[ n integer primary key, at time ]] { ttl = "90m after at" }
local input = from "in" { time = "at", idle = "1d" }
input:into(last)
input:into(brief)
input:map(function(v) return { k = v.k, n = v.n * weight } end)
  :by "k" :aggregate { total = sum "n" } :into "totals"
input:to "out"
"""
SETTINGS = """return { topics = { ["in"] = {}, out = {} },
  broker = { ["log.cleaner.backoff.ms"] = 20, ["log.retention.check.interval.ms"] = 20 } }"""
TOTAL = "select total from totals"
TRANSACTIONAL = 0x10


def hour(n: int) -> str:
    return f"2020-01-{1 + n // 24:02}T{n % 24:02}:00Z"


def pair(n: int) -> tuple[bytes, bytes]:
    """Returns the key and value of record n, whose event time is hour n."""
    return b"a", json.dumps({"k": "a", "n": n, "at": hour(n)}).encode()


class TimeTravel(unittest.TestCase):
    def setUp(self) -> None:
        self.start(Server(settings=SETTINGS))

    def start(self, server: Server) -> None:
        self.server = server
        for name in "lib", "tmp":
            os.mkdir(f"{server.folder}/{name}")
        server.file("lib/weight.lua", "return 5")
        server.args += [server.file("j.lua", JOB), "-p", "factor=2"]
        self.path = f"{server.data}/jobs/j/1.db"
        self.enterContext(server)

    def sql(self, text: str) -> list[Any]:
        with closing(sqlite3.connect(self.path, timeout=60, isolation_level=None)) as db:
            return db.execute(text).fetchall()

    def send(self, *numbers: int) -> None:
        with self.server.connect() as c:
            error, offset, *_ = c.produce("in", 0, batch([pair(n) for n in numbers]))
        self.assertEqual(error, 0)
        if not self.server.env and self.server.get("/status").json["jobs"]:
            until("the job has read it", lambda: self.sql(
                f"select 1 from _leat_offsets where next = {offset + len(numbers)}"))

    def leat(self, verb: str, *args: Any, **more: Any) -> Any:
        tmp = f"{self.server.folder}/tmp"
        done = leat(verb, "j", *args, "--data", self.server.data,
                    env={"TMPDIR": tmp, **self.server.env}, **more)
        self.assertEqual(os.listdir(tmp), [])
        return done

    def expect(self, moment: str, value: int, says: str, *more: str, sql: str = TOTAL) -> None:
        done = self.leat("query", sql, "--at", moment, "--csv", *more)
        self.assertEqual(done.out.split()[1:], [str(value)], done)
        self.assertIn(says, done.err)

    def refused(self, code: int, says: str, *args: str) -> None:
        done = self.leat(*args, code=code)
        self.assertIn(says, done.err)
        self.assertEqual(done.out, "")

    def why(self, *args: Any, code: int = 0) -> list[tuple[str, str]]:
        said = json.loads(self.leat("why", *args, "--json", code=code).out)
        return [(x.get("position", x["kind"]), x["effect"]) for x in said["events"]]

    def backup(self) -> str:
        path = f"{self.server.folder}/backup.db"
        self.sql(f"vacuum into '{path}'")
        return path

    def test_points_in_time_and_rows(self) -> None:
        self.send(1, 2, 40, 30, 50)
        self.server.file("lib/weight.lua", "error 'the job is run from what its file has kept'")
        self.expect("in:0@1", 30, "each as it was logged")
        self.expect(hour(2), 30, "newer records are left out.\n")
        self.expect(hour(35), 330, "never looked exactly like this")
        self.expect(hour(35), 30, "from the history", sql="select n from last")
        self.expect(hour(3), 2, "Computed by replaying", sql="select n from last")
        self.expect(hour(45), 40, "Computed by", sql="select n from last join brief using (n)")
        self.assertEqual(self.leat("query", "--at", "in:0@0", "--csv", stdin=f"{TOTAL};\n" * 2)
                         .out.split(), ["total", "10"] * 2)
        self.assertEqual(self.why("brief", 2), [("in:0@1", "created"), ("time", "deleted")])
        self.assertEqual(self.why("last", "a", "-n", 2),
                         [("in:0@3", "unchanged"), ("in:0@4", "changed")])
        said = json.loads(self.leat("replay", "--after", "in:0@0", "--to", "in:0@1", "--json").out)
        self.assertEqual([(x["position"], x["rows"][-1]["row"], len(x["outputs"]))
                          for x in said["events"]], [("in:0@1", {"k": "a", "total": 30}, 1)])
        self.expect("in/0@1", 30, "each as it was logged")
        for position, says in (("in:0@5", "up to in:0@4"),
                               ("in:1@0", "nothing from that partition"),
                               ("inn:0@0", "nothing from that topic (did you mean 'in'?)")):
            self.refused(1, f"has not read {position}; it has read {says}",
                         "replay", "--to", position)
        self.refused(1, "cannot create a file in", "replay", "--into",
                     f"{self.server.data}/no/a.db")
        self.refused(1, "a directory of `leat backup`", "replay", "--backup", self.server.folder)
        self.refused(2, "invalid point in time", "query", TOTAL, "--at", "in:0@")
        self.refused(2, "the key of brief is n", "why", "brief", "x")
        self.refused(1, "already exists", "replay", "--into", self.path)
        self.refused(1, "_leat_journal.content", "query", "select content from _leat_journal")
        self.server.settled("j")
        self.assertEqual(len(self.server.consume("out")), 5)

        self.server.terminate()
        self.sql("update totals set total = 7")
        self.assertIn('but the stored row is {"k":"a","total":7}',
                      self.leat("why", "totals", "a", code=4).out)
        self.refused(4, "different rows in totals", "query", TOTAL, "--at", "in:0@1")

    def test_a_query_that_names_no_column_sees_the_past(self) -> None:
        self.send(10, 11, 12)
        for table, says in ("last", "from the history"), ("totals", "Computed by"):
            for sql in (f"select count(*) from {table}", f"select exists (select 1 from {table})",
                        f"with x as (select 1 from {table}) select count(*) from x"):
                self.expect(hour(9), 0, says, sql=f"select ({sql}) n")
        self.expect(hour(10), 1, "Computed by", sql="select count(*) n from last__history")
        self.expect(hour(9), 0, "Computed by", sql="select count(*) n from _LEAT_PARKED")
        self.expect(hour(9), 0, "from the history",  # leat cannot analyze IN with a table
                    sql="with x as (select 1), y as (select 1 in x) select count(*) n from last")

        self.server.terminate()
        self.sql("delete from totals")
        self.refused(4, "different rows in totals",
                     "query", "select count(*) from totals", "--at", "in:0@1")

    def test_a_shell_says_which_tables_are_not_rewound(self) -> None:
        self.server = s = Server("--topic", "in=1")
        os.mkdir(f"{s.folder}/tmp")
        s.args.append(s.file("j.lua", """job "j" { version = 1 }
            from "in" { time = "at" } :into(table "t" "k text primary key" { history = "1d" })"""))
        self.enterContext(s)
        self.path = f"{s.data}/jobs/j/1.db"
        self.send(10)
        sql, warning = "select count(*) n from t", "system tables are not rewound"
        shell = self.leat("query", "--at", hour(9), "--csv", stdin=f"{sql};\n")
        self.assertEqual(shell.out.split(), ["n", "0"])
        self.assertIn(warning, shell.err)
        self.assertNotIn(warning, self.leat("query", sql, "--at", hour(9)).err)

    def test_the_newest_backup_that_is_old_enough_is_used(self) -> None:
        vault = f"{self.server.folder}/backups"
        for numbers in (1, 2), (3, 4):
            self.send(*numbers)
            leat("backup", vault, "--data", self.server.data)
        remove_before(self.server, "in", 2)
        self.expect("in:0@2", 60, "from the backup", "--backup", vault)
        self.assertEqual(len(self.why("totals", "a", "--backup", f"{vault}@1")), 2)
        self.assertIn("since the backup", self.leat("why", "totals", "a", "--backup", vault).out)
        self.refused(1, "old enough", "query", TOTAL, "--at", "in:0@0", "--backup", vault)

    def test_removed_records_need_a_backup(self) -> None:
        self.send(1, 2)
        backup = self.backup()
        self.send(3, 4)
        remove_before(self.server, "in", 2)
        self.refused(4, "no longer have 2 records", "query", TOTAL, "--at", "in:0@2")
        self.expect("in:0@2", 60, "from the backup", "--backup", backup)
        self.assertEqual(self.why("totals", "a", "--backup", backup),
                         [("in:0@2", "changed"), ("in:0@3", "changed")])
        self.refused(1, "not older than", "replay", "--to", hour(1), "--backup", backup)
        self.assertIn("There is no event", self.leat("replay", "--after", "in:0@3", "--to",
                                                     "in:0@2", "--backup", backup).out)
        self.refused(1, "not older than", "replay", "--after", "in:0@0", "--backup", backup)

        # Replaying the compacted topic still gives the same row, so `leat why` can detect the
        # removed records only by counting them.
        self.server.leat("topics", "set", "in", "--compact", "--config", "max.compaction.lag.ms=1")
        until("it is compacted", lambda: len(self.server.consume("in")) == 1)
        self.assertEqual(self.why("last", "a", "--backup", backup, code=4), [("in:0@3", "changed")])

    def test_forgotten_commits_and_files_of_an_older_leat(self) -> None:
        for n in 1, 2, 3:
            self.send(n)
        self.server.terminate()
        (commit,), = self.sql("select max(id) from _leat_commits")
        self.sql("update _leat_commits set wall = wall - 7200000")
        self.sql("update _leat_journal set at = at - 7200000")
        self.server.start()
        self.send(4)
        self.server.terminate()
        self.sql(f"delete from _leat_commits where id <= {commit}")
        self.sql(f"delete from _leat_journal where commit_id between 1 and {commit - 1}")
        self.expect("in:0@1", 30, "merged by event time")
        self.expect("clock:-1h", 60, f"As of commit {commit} ")
        self.refused(1, "no longer logged", "replay", "--to", f"commit:{commit - 1}")
        self.leat("replay", "--exact", code=4)

        self.sql("drop table _leat_journal")
        self.refused(1, "start the job once", "replay")
        self.server.start()
        self.send(5)
        self.expect(hour(2), 30, "an older leat ran the job")

    def test_commits_under_the_rules_of_an_earlier_release(self) -> None:
        self.send(1)
        self.server.terminate()
        self.assertNotIn("earlier release", self.leat("replay", "--exact").out)
        (commit,), = self.sql("select max(id) from _leat_commits")
        self.sql("delete from _leat_journal where kind = 'rules'")
        self.server.start()
        self.send(2)
        self.server.terminate()
        self.expect(f"commit:{commit}", 10, f"Commits up to {commit} were written by an earlier")
        self.assertIn("earlier release", self.leat("why", "last", "a").out)
        self.assertIn("earlier release", self.leat("replay").out)
        self.leat("replay", "--exact", code=4)
        for after, noted in (commit, False), (0, True):
            said = " ".join(self.leat("replay", "--after", f"commit:{after}").out.split())
            self.assertEqual("cannot be verified" in said, noted)
        self.sql("update _leat_meta set value = 1 where name = 'outbox_id'")
        self.assertIn("produces 2 output records", self.leat("replay", code=4).out)

    def test_outputs_are_not_counted_after_an_upgrade_and_a_rollback(self) -> None:
        self.send(1)
        self.server.terminate()
        self.sql("delete from _leat_journal where kind = 'rules'")
        self.server.start()
        self.server.file("j.lua", JOB.replace("version = 1", "version = 2"))
        self.leat("switch")
        self.server.produce("in", {"k": "a", "n": 2, "at": hour(2)}, key="k")
        self.server.settled("j")
        self.leat("rollback")
        self.server.terminate()
        self.assertIn("reproduces its stored rows", self.leat("replay").out)

    def test_what_the_job_has_not_run_is_not_run(self) -> None:
        with self.server.connect() as c:
            _, producer, epoch = until("a producer id", lambda: (
                x if (x := c.init_producer_id("tx", 900_000))[0] == 0 else None))
            for i, commit in enumerate((False, True, False)):
                until("the partition is added", lambda: c.add_partitions_to_txn(
                    "tx", producer, epoch, "in", [0]) == {0: 0})
                c.produce("in", 0, batch([pair(i)], attributes=TRANSACTIONAL, producer_id=producer,
                                         epoch=epoch, sequence=i), transactional_id="tx")
                self.assertEqual(c.end_txn("tx", producer, epoch, commit), 0)
        self.server.wait_for_markers("in")
        self.send(3)
        leat("inputs", "resume", "j", "in", "--from", "6", "--reason", "once more", "--data",
             self.server.data)
        self.send(4)
        self.server.terminate()
        with_job, self.server.args = self.server.args, self.server.args[:1]
        self.server.start()
        self.send(5, 23)
        self.server.terminate()
        leat("inputs", "resume", "j", "in", "--from", "9", "--reason", "not that one", "--data",
             self.server.data)
        self.server.args, self.server.env = with_job, {"LEAT_FAIL": "lua_call=kill#T23"}
        for _ in range(3):
            self.server.launch()
            self.assertEqual(self.server.process.wait(120), -9)
        self.server.start()
        self.server.wait_job("j", lambda j: j["parked"] == 1)
        self.assertEqual([x for x, _ in self.why("totals", "a")],
                         ["in:0@2", "in:0@6", "in:0@6", "in:0@7"])

    def test_a_rebuilt_version_and_a_carried_one(self) -> None:
        def switch(version: int, more: str = "") -> None:
            self.server.file("j.lua", JOB.replace("version = 1", f"version = {version}{more}"))
            self.leat("reload")
            self.leat("switch", "--accept")
            self.path = f"{self.server.data}/jobs/j/{version}.db"

        self.server.produce("in", {"k": "a", "n": "one", "at": hour(1)})
        self.server.wait_job("j", lambda j: j["parked"] == 1)
        leat("dlq", "edit", "j", 1, self.server.file("good.json", pair(1)[1].decode()), "--retry",
             "--data", self.server.data)
        self.send(2)
        switch(2)
        self.expect("in:0@1", 30, "1 operator action on parked records")
        remove_before(self.server, "in", 2)
        switch(3, ", rebuild = { carry = true }")
        backup = self.backup()
        self.send(3)
        self.refused(1, "began with the state of the previous version", "why", "totals", "a")
        self.assertEqual(self.why("totals", "a", "--backup", backup), [("in:0@2", "changed")])

    def test_an_external_cluster(self) -> None:
        cluster = self.server.address
        self.start(Server("--kafka", cluster))
        self.send(1, 2, 3)
        self.expect("in:0@1", 30, "each as it was logged")
        self.server.terminate()
        self.refused(2, "use --brokers", "replay")
        self.assertEqual(len(self.why("totals", "a", "--brokers", cluster)), 3)


class Lineage(unittest.TestCase):
    JOB = """job "j" { edition = 4 }
local input = from "in" { time = "at", disorder = "0s", idle = "1d" } :by "k"
input:process { on = function(v, ctx) ctx:timer("due", ctx.time + 3000) end,
  timer = function(_, ctx) return { k = ctx.key } end } :into(table "due" "k text primary key")
local windows = input:window { size = "2s" } :aggregate { n = count() }
windows:into "windows"
windows:final() :into(table "closed" "k text primary key") """

    def test_a_timer_after_the_closing_of_a_window_is_no_reason_for_its_row(self) -> None:
        s, begin = Server("--topic", "in=1"), 1_700_000_000_000
        s.args.append(s.file("j.lua", self.JOB))
        self.enterContext(s)
        s.produce("in", *({"k": k, "at": begin + ms} for k, ms in zip("abc", (0, 1, 9000))))
        s.settled("j")
        for offset, k in enumerate("ab"):
            said = json.loads(leat("why", "j", "windows", begin, k, "--json", "--data", s.data).out)
            self.assertEqual([(x.get("position"), x["effect"]) for x in said["events"]],
                             [(f"in:0@{offset}", "created")])


class Actions(unittest.TestCase):
    """A new version repeats several actions in one step, and runs records between them."""
    JOB = """job "j" { version = %d, edition = 4 }
from "in" :by "k" :process { on = function(v) assert(v.good, "bad") return v end }
  :into(table "t" [[ k text, n integer primary key ]])"""
    PARKED = "select id, state, class, tries, edited from _leat_parked order by id"
    END = "--at", "clock:2200-01-01"

    def act(self, actions: str, rolls_back: bool = False) -> None:
        """The odd ones of ten records fail. A blocked one is skipped, so order matters."""
        self.server = s = Server("--topic", "in=1")
        s.args.append(s.file("j.lua", self.JOB % 1))
        self.enterContext(s)
        s.produce("in", *({"k": "a", "n": n, "good": n % 2 == 0} for n in range(1, 11)))
        s.settled("j")
        if rolls_back:
            s.file("j.lua", self.JOB % 2)
            leat("switch", "j", "--data", s.data)
        for verb, n, *more in map(str.split, f"skip 9; {actions}".split(";")):
            value = s.file("v.json", json.dumps({"k": "a", "n": int(n), "good": verb == "cure"}))
            words = ("skip", "j", n, "-r", "bad") if verb == "skip" else ("edit", "j", n, value)
            leat("dlq", *words, *more, "--data", s.data, code=None)
            until("the released records have run", lambda: self.rows(
                "select state from _leat_parked where state <> 'skipped' order by id limit 1"
            ) in ([], [("final",)]))
        s.file("j.lua", self.JOB % 2)
        leat("rollback" if rolls_back else "switch", "j", "--accept", "--data", s.data)
        s.terminate()

    def rows(self, sql: str, *more: str, **options: Any) -> list[tuple[Any, ...]]:
        done = leat("query", "j", sql, "--json", "--data", self.server.data, *more, **options)
        return [tuple(row.values()) for row in json.loads(done.out)]

    def expect_exact_replay(self) -> None:
        self.assertEqual(self.rows(self.PARKED, *self.END), self.rows(self.PARKED))
        leat("replay", "j", "--exact", "--data", self.server.data)

    def test_a_replay_has_the_same_rows_and_tries(self) -> None:
        for actions, stored in (("skip 1; skip 3", [2, 4]),
                                ("skip 1; cure 3 --retry", [2, 3, 4]),
                                ("skip 1; skip 3; cure 5 --retry", [2, 4, 5, 6]),
                                ("skip 1; skip 3; cure 5", [2, 4, 5, 6]),
                                ("cure 1 --retry; skip 3; cure 7; skip 5", [1, 2, 4, 6, 7, 8, 10]),
                                ("edit 1; skip 1", [2])):
            with self.subTest(actions):
                self.act(actions)
                self.assertEqual(self.rows("select n from t", *self.END), [(n,) for n in stored])
                self.expect_exact_replay()
            self.doCleanups()

    def test_random_actions_are_replayed_exactly(self) -> None:
        r = random.Random(int(os.environ.get("LEAT_SEED", "1")))
        verbs = "skip {}", "skip {}", "edit {}", "edit {} --retry", "cure {}", "cure {} --retry"
        for rolls_back in False, True, False, True:
            numbers = sorted(r.choices((1, 3, 5, 7), k=6), key=lambda n: n + 3 * r.random())
            actions = "; ".join(r.choice(verbs).format(n) for n in numbers)
            with self.subTest(actions):
                self.act(actions, rolls_back)
                self.expect_exact_replay()
            self.doCleanups()

    @runner.needs_test_build
    def test_control_a_skip_at_once_loses_the_try(self) -> None:
        self.act("skip 1; skip 3", rolls_back=True)
        self.assertIn((3, "skipped", "lua", 0, None), self.rows(self.PARKED, *self.END))
        self.assertIn((3, "skipped", None, 0, None),
                      self.rows(self.PARKED, *self.END, env={"LEAT_FAIL": "rerun_acts_at_once"}))


if __name__ == "__main__":
    main()
