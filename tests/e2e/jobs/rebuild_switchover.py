#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests building a new job version in shadow mode: the switchover loses or repeats no output."""
import contextlib
import json
import re
import sqlite3
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.backup_repository_helper import Vault
from tests.support.raw_kafka import array, batch, i32, i64, string
from tests.support.server import Server, leat, main, until

DELETE_RECORDS = 21
T0 = 1700000000000
COPY = 'from "in" :select { "i" } :to "out"'
PICKY = 'from "in" :map(function(v) assert(v.i ~= %d, "no") return { i = v.i } end) :to "out"'
DEAD = 'errors = { dead = "dead" }'
TIMED = """local e = from "in" { time = "t", idle = %s, disorder = "%s" } :by "k"
e :window { size = "100ms" } :aggregate { i = sum "i" } :final() :select { "i" } :to "out"
e :process { on = function(v, ctx) ctx:timer(tostring(v.i), ctx.time + 50) end,
             timer = function(name) return { i = tonumber(name) } end } :to "timers"
"""


class Case(unittest.TestCase):
    def start(self, body: str, settings: str = "", fail: str = "") -> None:
        self.server = Server("--topic", "in=1", env={"LEAT_FAIL": fail})
        self.addCleanup(self.server.close)
        self.server.args.append(self.save(1, body, settings))
        self.server.start()

    def save(self, version: int, body: str, settings: str = "") -> str:
        return str(self.server.file("j.lua",
                                    f'job "j" {{ version = {version}, {settings} }}\n{body}\n'))

    def put(self, *numbers: int, t: int = 0) -> None:
        values = [json.dumps({"i": i, "k": "a", "t": T0 + t}).encode() for i in numbers]
        with self.server.connect() as c:
            for i, value in zip(numbers, values, strict=True):
                self.assertEqual(c.produce("in", 0, batch([(b"a", value)], timestamp=T0 + i))[0], 0)

    def send(self, *numbers: int, t: int = 0) -> None:
        self.put(*numbers, t=t)
        self.server.settled("j")

    def told(self, topic: str = "out") -> list[int]:
        with self.server.connect() as c:
            return [json.loads(r.value)["i"] for r in c.records(topic, 0)]

    def expect(self, numbers: list[int], topic: str = "out") -> None:
        until(lambda: f"{self.told(topic)} ends as {numbers}\n{self.server.trace()}",
              lambda: numbers[-1] in self.told(topic))
        self.assertEqual(self.told(topic), numbers)

    def run_leat(self, *args: str, code: int = 0) -> str:
        done = leat(*args, "--data", self.server.data, code=code)
        return str(done.out + done.err)

    def switch(self, *args: str, code: int = 0) -> dict[str, Any]:
        said = self.run_leat("switch", "j", "--json", *args, code=code)
        return dict(json.loads(said)["rebuild"]["comparison"])

    def db(self, version: int) -> Path:
        return Path(self.server.data, "jobs", "j", f"{version}.db")

    def restart(self) -> None:
        self.server.kill()
        self.server.start()


class Switching(Case):
    def test_differing_outputs_need_approval_while_the_old_version_runs(self) -> None:
        self.start('from "in" :where "i ~= 1" :select { "i" } :to "out"')
        self.send(1, 2, 3, 4)
        self.save(2, 'from "in" :where "i ~= 2" :map(function(v) return '
                     '{ i = v.i % 3 == 0 and -v.i or v.i } end) :to "out"')
        said = self.run_leat("switch", "j", code=4)
        self.assertIn("3 of 4 outputs would differ", said)
        self.assertIn('version 1: {"i":3}\n    version 2: {"i":-3}', said)
        self.assertIn('version 1: (no such record)\n    version 2: {"i":1}', said)
        self.assertIn("leat switch j --accept", self.server.leat("status", code=None).out)
        self.restart()  # the job file now contains version 2
        self.send(6)
        c = self.switch("--accept")
        self.assertEqual([c[x] for x in ("outputs", "changed", "only_old", "only_new")],
                         [4, 2, 1, 1])
        self.send(9)
        self.assertIn("version 1 has taken over", self.run_leat("rollback", "j"))
        self.restart()
        self.assertIn("version 2 was rolled back", self.server.job("j")["note"])
        self.send(12)
        self.assertIn("is kept", self.run_leat("rollback", "j", code=1))
        self.expect([2, 3, 4, 6, -9, 12])

    def test_a_rollback_passes_over_a_version_that_was_rolled_back(self) -> None:
        self.start(COPY)
        self.send(1)
        for version in (2, 3):
            self.save(version, PICKY % (90 + version))
            self.switch()
            self.assertIn("version 1 has taken over", self.run_leat("rollback", "j"))

    def test_composite_keys_are_shown_as_json(self) -> None:
        body = """local t = table "t" [[ k text, i integer, primary key (k, i) ]]
local s = from "in" s:into(t)
local v = view "v" [[ select k, i from t ]] { materialized = true, key = { "k", "i" } }
v:changes():map(function(r) assert(r.i ~= %d, "no") return r end):to "rows"
s:by("k", "i"):process { on = function(_, ctx) if %s then ctx:timer("due", ctx.time + 1e12) end end,
                         timer = function() return {} end } :to "out"
"""
        self.start(body % (99, "true"))
        self.put(1)
        sql = "select 'rows: ' || count(*) as n from v"
        until("the row of the view", lambda: "rows: 1" in self.run_leat("query", "j", sql))
        self.save(2, body % (1, "false"))
        said = self.run_leat("switch", "j", code=4)
        self.assertRegex(said, r'version 1 has not \(@\d+ \["a",1\]: ')
        self.assertIn('timer "due" of key ["a",1]', said)

    def test_a_draft_is_fixed_or_abandoned_and_old_files_are_removed(self) -> None:
        self.start(COPY)
        self.send(1)
        self.save(2, PICKY % 1)
        self.assertIn("parked 1 record that version 1 has not (in:0@0",
                      self.run_leat("switch", "j", code=4))
        self.run_leat("rollback", "j")
        self.assertFalse(self.db(2).exists())
        self.switch(code=4)
        self.save(2, PICKY % 99, 'rebuild = { keep = "1ms" }')
        self.assertFalse(self.switch()["differs"])
        until("version 1 is deleted", lambda: not self.db(1).exists(), 120)
        self.send(2)
        self.expect([1, 2])

    def test_no_unintended_version_takes_over(self) -> None:
        self.start(COPY)
        self.send(1)
        self.save(1, PICKY % 2)
        self.assertIn("set a new version", self.run_leat("switch", "j", code=1))
        self.save(2, COPY)
        self.assertFalse(self.switch("--hold", code=4)["differs"])
        self.save(2, PICKY % 1)
        self.assertTrue(self.switch("--accept", code=4)["differs"])

    def test_a_hold_lasts_over_a_restart_and_an_edit(self) -> None:
        self.start(COPY)
        self.send(1)
        self.save(2, COPY)
        self.assertIn("no differences", self.run_leat("switch", "j", "--hold", code=4))
        self.restart()
        self.server.wait_job("j", lambda j: j.get("rebuild", {}).get("state") == "held")
        self.save(2, PICKY % 9)
        self.assertIn("held on request", self.run_leat("switch", "j", "--accept", code=4))
        self.switch("--accept")
        self.assertNotIn("held", self.db(2).with_name("versions").read_text())
        self.send(2)
        self.expect([1, 2])

    def restore_and_try_to_switch(self, body: str) -> None:
        self.start(body)
        vault = Vault(self.server)
        self.send(1)
        vault.take()
        self.send(2)
        self.expect([1, 2])
        self.server.terminate()
        vault.restore(self.server, "--job", "j")
        self.save(2, body)
        self.server.start()
        self.assertRegex(self.run_leat("switch", "j", "--accept", code=1),
                         "cannot take over yet: .*older than its published output")

    def match(self) -> None:
        until("the ruling is taken, between two attempts to switch",
              lambda: leat("outbox", "match", "j", "--data", self.server.data, code=None).code == 0)

    def test_a_restored_version_must_be_matched_first(self) -> None:
        self.restore_and_try_to_switch(COPY)
        self.match()
        self.server.wait_job("j", lambda j: j["version"] == 2)
        self.send(3)
        self.expect([1, 2, 3])

    def test_from_a_version_that_has_stopped_or_kept_no_code(self) -> None:
        self.start(PICKY % 2, 'errors = { park = "stop" }')
        self.put(1, 2, 3)
        self.server.wait_job("j", lambda j: j["state"] == "stopped")
        self.save(2, COPY)
        self.switch()
        self.server.settled("j")
        self.server.terminate()
        with contextlib.closing(sqlite3.connect(self.db(2))) as db:
            db.executescript("drop table _leat_journal; drop table _leat_owed")
        self.save(3, COPY)
        self.server.start()
        self.put(4)
        self.expect([1, 2, 3, 4])
        self.assertIn("restore the job file of version 2", self.run_leat("rollback", "j", code=1))

    def outbox(self) -> tuple[sqlite3.Connection, str]:
        path = Path(self.enterContext(tempfile.TemporaryDirectory()), "app.db")
        db = sqlite3.connect(path, timeout=60, isolation_level=None)
        self.enterContext(contextlib.closing(db))
        db.execute("create table outbox (seq integer primary key autoincrement, id text,"
                   " aggregatetype text, aggregateid text, type text, payload text)")
        body = (f'from.outbox {{ name = "app", sqlite = "{path}", table = "outbox" }}'
                ':select { i = "payload.i" } :to "out"')
        return db, body

    def test_a_restored_version_with_an_outbox_blocks_the_switch_too(self) -> None:
        self.restore_and_try_to_switch(f"{self.outbox()[1]} {COPY}")
        self.run_leat("rollback", "j")
        self.match()
        self.send(3)
        self.switch()
        self.send(4)
        self.expect([1, 2, 3, 4])

    def test_no_row_of_an_outbox_falls_between_the_versions(self) -> None:
        db, body = self.outbox()
        add = "insert into outbox values (null, ?1, 'o', 'o', 'paid', json_object('i', ?1))"
        self.start(body)
        db.execute(add, [1])
        until("it is deleted", lambda: not db.execute("select * from outbox").fetchall())
        self.save(2, body)
        self.run_leat("reload", "j")
        db.execute(add, [2])
        self.switch()
        db.execute(add, [3])
        self.assertIn("are read only once", self.run_leat("rollback", "j", code=1))
        self.save(3, body + ' from "absent" :to "out"')
        self.assertIn("waits for topic absent", self.run_leat("switch", "j", code=1))
        self.run_leat("rollback", "j")
        db.execute(add, [4])
        self.expect([1, 2, 3, 4])

    def test_outputs_deleted_by_retention_are_not_compared(self) -> None:
        self.start(COPY)
        self.send(1, 2, 3, 4, 5)
        with self.server.connect() as c:
            below_2 = array([0], lambda partition: i32(partition) + i64(2))
            c.call(DELETE_RECORDS, 0, array(["out"], lambda t: string(t) + below_2) + i32(60000))
        self.save(2, COPY)
        compared = self.switch()
        self.assertEqual((compared["outputs"], compared["not_compared"]), (2, 3))

    def test_the_old_version_continues_when_the_roles_cannot_be_written(self) -> None:
        self.start(COPY, fail="switch_level=enospc")
        self.send(1)
        self.save(2, COPY)
        self.assertIn("cannot take over yet", self.run_leat("switch", "j", code=1))
        self.send(2)
        self.expect([1, 2])


class Time(Case):
    def closed_by_the_clock(self, fail: str, expected: list[int]) -> None:
        self.start(TIMED % ('"50ms"', "0s"), fail=fail)
        self.send(1)
        self.expect([1])
        self.expect([1], "timers")
        self.save(2, TIMED % ('"50ms"', "0s"))
        self.assertEqual(self.switch("--accept")["differs"], bool(fail))
        self.send(2, t=10 ** 9)
        self.expect(expected)
        self.expect(expected, "timers")

    def test_what_the_clock_has_closed_is_not_closed_again(self) -> None:
        self.closed_by_the_clock("", [1, 2])

    def test_control_without_the_event_time_of_the_primary(self) -> None:
        self.closed_by_the_clock("follow_no_time", [1, 1, 2])

    def test_open_windows_are_not_closed_in_shadow_mode(self) -> None:
        self.start(TIMED % ("false", "1s"))
        for i, t in enumerate((0, 2460, 2500)):  # each record precedes its key's pending timer
            self.send(i, t=t)
        self.save(2, TIMED % ('"1ms"', "0s"))
        self.assertFalse(self.switch()["differs"])
        self.expect([0, 1, 2])

    def test_ticks_and_the_changes_of_a_step(self) -> None:
        body = ('every "50ms" :select { i = "$offset" } :to "ticks"\n'
                'from "in" :by "k" :aggregate { i = sum "i" } :changes { latest = true } :to "out"')
        self.start(body)
        for i, sums in ((1, [1]), (2, [1, 3])):
            self.put(i)
            until("the topic is made", lambda: self.server.job("j")["records_out"])
            self.expect(sums)
        self.save(2, body)
        self.assertEqual(self.switch()["outputs"], 0)
        self.put(4)
        self.expect([1, 3, 7])
        n = len(self.told("ticks"))
        until("another tick", lambda: len(self.told("ticks")) > n)
        ticks = self.told("ticks")
        self.assertEqual(ticks, sorted(set(ticks)))


class Parked(Case):
    def cured_and_back(self, fail: str, expected: list[int]) -> None:
        """Record 2 fails in version 1 of the job and blocks record 3. The test switches to a fixed
        version 2, then rolls back."""
        self.start(PICKY % 2, DEAD, fail)
        self.send(1, 2, 3)
        self.save(2, COPY, DEAD)
        self.assertEqual(self.switch("--accept")["accepted_parked"], 1)
        self.send(4)
        self.run_leat("rollback", "j", "--accept")
        self.run_leat("dlq", "skip", "j", "1", "--reason", "published")
        self.send(5)
        self.expect(expected)
        self.assertEqual(self.told("dead"), [2])

    def test_outputs_of_parked_records_are_published_once(self) -> None:
        self.cured_and_back("", [1, 2, 3, 4, 5])

    def test_control_without_pending_outputs(self) -> None:
        self.cured_and_back("follow_no_debts", [1, 2, 3, 4, 3, 4, 5])

    def test_a_pending_change_does_not_overwrite_a_later_one(self) -> None:
        body = ('from "in" :map(function(v) assert(v.i ~= %d) return v end) :by "k"'
                ':aggregate { i = sum "i" } :changes() :to "out"')
        self.start(body % 2, 'errors = { park = "record" }')
        self.send(1, 2, 4, 2)
        self.save(2, body % 99)
        self.assertEqual(self.switch("--accept")["owed"], 1)
        self.expect([1, 5, 9])

    def test_timers_and_windows_that_waited_are_published_once(self) -> None:
        body = ('local e = from "in" { time = "t", idle = false }'
                ':where(function(v) return assert(v.i ~= %d) end)\n'
                'e:window { size = "100ms" } :aggregate { i = sum "i" } :final() :to "out"\n'
                'e:process { on = function(v, ctx) ctx:timer(tostring(v.i), ctx.time + 50) end,'
                ' timer = function(name) return { i = tonumber(name) } end } :to "timers"')
        self.start(body % 3)
        self.send(1)
        self.send(2, 3, t=1000)
        self.send(4, t=2000)
        self.save(2, body % 99)
        self.assertEqual(self.switch()["accepted_parked"], 1)
        self.expect([1, 5])
        self.expect([1, 2, 3], "timers")

    def test_operator_actions_apply_to_later_versions(self) -> None:
        self.start(PICKY % 2, DEAD)
        self.send(1, 2, 2, 3)
        self.run_leat("dlq", "skip", "j", "1", "--reason", "a test")
        until("the next one has failed", lambda: len(self.told("dead")) == 2)
        mend = {"decisions": [{"edit": 2, "value": '{"i":20}'}, {"retry": 2}]}
        self.assertEqual(self.server.request("POST", "/jobs/j/parked", mend).status, 200)
        self.expect([1, 20, 3])
        for version in (2, 3):
            self.save(version, PICKY % 2, DEAD)
            self.assertEqual(self.switch()["outputs"], 3)
        self.send(4)
        self.expect([1, 20, 3, 4])
        self.assertEqual(self.told("dead"), [2, 2])


class LaterActions(Case):
    """The user acts on a record that the version which catches up has already parked."""

    def skip_and_edit(self) -> None:
        self.run_leat("dlq", "skip", "j", "1", "--reason", "a test")
        until("the next one has failed", lambda: len(self.told("dead")) == 2)
        self.edit(2, "retry")
        self.expect([1, 20, 3])

    def edit(self, record: int, action: str) -> None:
        body = {"decisions": [{"edit": record, "value": '{"i":20,"k":"a"}'}, {action: record}]}
        self.assertEqual(self.server.request("POST", "/jobs/j/parked", body).status, 200)

    def expect_each_once(self) -> None:
        self.send(4)
        self.expect([1, 20, 3, 4])
        self.assertEqual(self.told("dead"), [2, 2])

    def test_two_rollbacks(self) -> None:
        self.start(PICKY % 2, DEAD)
        self.send(1, 2, 2, 3)
        for version in (2, 3):
            self.save(version, PICKY % 2, DEAD)
            self.switch()
        self.skip_and_edit()
        for version in (2, 1):
            self.assertIn(f"version {version} has taken over", self.run_leat("rollback", "j"))
        self.expect_each_once()

    def test_a_held_version(self) -> None:
        self.start(PICKY % 2, DEAD)
        self.send(1, 2, 2, 3)
        self.save(2, PICKY % 2, DEAD)
        leat("switch", "j", "--hold", "--data", self.server.data, code=None)
        self.assertIn("held on request", self.server.trace())
        self.skip_and_edit()
        self.restart()
        self.assertFalse(self.switch()["differs"])
        self.expect_each_once()

    def test_a_blocked_record_is_skipped_at_the_limit(self) -> None:
        settings = "errors = { limit = 2 }"
        self.start(PICKY % 2, settings)
        self.put(1, 2, 3, 4)
        self.server.wait_job("j", lambda j: j["state"] == "stopped")
        self.run_leat("dlq", "skip", "j", "1", "2", "--reason", "a test")
        self.expect([1, 4])
        for version in (2, 3):
            self.save(version, PICKY % 2, settings)
            self.assertEqual(self.switch()["outputs"], 2)

    def test_a_retry_keeps_its_place_in_the_input(self) -> None:
        body = """local seen = table "seen" [[ i integer primary key ]]
            local s = from "in" :map(function(v, ctx)
              assert(v.i ~= 2 or ctx.db.seen:get(3) and not ctx.db.seen:get(4))
              return { i = v.i } end)
            s:into(seen) s:to 'out'"""
        settings = 'errors = { park = "record" }'
        self.start(body, settings)
        self.send(1, 2)
        self.save(2, body, settings)
        self.switch()
        self.send(3)
        self.assertIn("reprocessed", self.run_leat("dlq", "retry", "j", "1"))
        self.expect([1, 3, 2])
        self.send(4)
        self.run_leat("rollback", "j")
        self.save(3, body, settings)
        self.switch()
        self.send(5)
        self.expect([1, 3, 2, 4, 5])

    def test_an_overwrite_keeps_its_place_in_the_input(self) -> None:
        body = """from "in" :map(function(v) assert(v.i ~= 2) return { k = v.k, i = v.i } end)
            :into(table "last" [[ k text primary key, i integer ]])"""
        settings = 'errors = { park = "record" }'
        self.start(body, settings)
        self.send(2)
        self.save(2, body, settings)
        self.run_leat("switch", "j")
        self.send(3)
        self.edit(1, "overwrite")
        until("it is applied", lambda: "20" in self.run_leat("query", "j", "select i from last"))
        self.run_leat("rollback", "j")
        self.assertIn("20", self.run_leat("query", "j", "select i from last"))


class ActionsWithTwoSources(Case):
    """The merge reads a backlog by timestamp, which here is not the order of arrival."""

    LAST = """local t = table "t" [[ k text primary key, i integer ]]
        local function check(v) assert(v.i ~= 7) return { k = "a", i = v.i } end
        from "in" :map(check) :into(t)
        from "other" :map(check) :into(t)"""
    NEEDS = """local seen = table "seen" [[ i integer primary key ]]
        from "other" :select { "i" } :into(seen)
        from "in" :map(function(v, ctx)
          if v.i == 7 and ctx.db.seen:get(1) == nil then ctx:retry "not yet" end
          return { i = v.i } end) :into(table "t" [[ i integer primary key ]])"""
    SOON = '"200ms", "500ms", "1s", "2s", "5s", "10s", "30s"'
    WINDOW = ':window { size = "1ms" } :aggregate { n = count() } :final()'

    def begin(self, body: str, errors: str, *parked: int) -> None:
        self.code = (body, f"edition = 4, errors = {{ {errors} }}")
        self.server = Server("--topic", "in=1", "--topic", "other=1")
        self.server.args.append(self.save(1, *self.code))
        self.enterContext(self.server)
        self.send(0, *parked)
        self.rebuild(2)

    def rebuild(self, version: int, code: int = 0) -> str:
        self.save(version, *self.code)
        return self.run_leat("switch", "j", code=code)

    def send_other(self, i: int, sent: int = 0) -> None:
        with self.server.connect() as c:
            c.produce("other", 0, batch([(b"b", b'{"i":%d}' % i)], timestamp=T0 + sent))
        self.server.settled("j")

    def rows(self) -> list[int]:
        said = self.run_leat("query", "j", "select i from t order by i")
        return [int(i) for i in re.findall(r"(?m)^\D*(\d+)\W*$", said)]

    def skip(self, record: int) -> None:
        self.run_leat("dlq", "skip", "j", str(record), "--reason", "a test")

    def expect_kept(self, rows: list[int]) -> None:
        self.assertEqual(self.rows(), rows)
        self.run_leat("rollback", "j")
        self.assertEqual(self.rows(), rows)
        self.assertNotIn("has repeated an action", self.server.trace())

    def test_an_action_that_the_error_limit_moves_is_reported(self) -> None:
        self.begin(self.LAST, 'park = "record", limit = 1')
        self.save(2, self.LAST, 'errors = { park = "record" }')
        self.run_leat("reload", "j")
        self.send(7, 8)
        self.skip(1)
        self.run_leat("rollback", "j")
        self.assertIn("at offset 2 of in/0 instead of 3", self.server.trace())

    def overwrite_before_an_older_record(self) -> None:
        self.send(8)
        body = {"decisions": [{"edit": 1, "value": '{"i":20}'}, {"overwrite": 1}]}
        self.assertEqual(self.server.request("POST", "/jobs/j/parked", body).status, 200)
        until("it is applied", lambda: self.rows() == [20])
        self.send_other(1)
        self.expect_kept([1])

    def test_an_overwrite_of_a_record_from_before_the_switch(self) -> None:
        self.begin(self.LAST, 'park = "record"', 7)
        self.overwrite_before_an_older_record()

    def test_an_overwrite_of_a_record_from_after_the_switch(self) -> None:
        self.begin(self.LAST, 'park = "record"')
        self.send(7)
        self.overwrite_before_an_older_record()
        self.assertIn("differ", self.rebuild(3, code=4))

    def test_a_blocker_with_retries_waits_for_its_skip(self) -> None:
        self.begin(self.NEEDS, 'retry = { "1h" }')
        self.send(7, 8, 9)
        self.skip(2)
        self.skip(1)
        self.send(10)
        self.expect_kept([0, 9, 10])
        self.rebuild(3)
        self.assertEqual(self.rows(), [0, 9, 10])

    def test_a_blocked_record_stays_skipped_if_its_blocker_no_longer_fails(self) -> None:
        self.begin(self.NEEDS, 'retry = { "1h" }')
        self.send(7, 8)
        self.send_other(1)
        self.skip(2)
        self.run_leat("dlq", "retry", "j", "1")
        self.expect_kept([0, 7])
        self.rebuild(3)
        self.assertEqual(self.rows(), [0, 7])

    def block_a_result(self, operator: str) -> None:
        self.begin(self.NEEDS.replace('from "in"', f"""from "in" {{ idle = false }} :by "i"
            {operator}
            :by "i > 0" :process {{ on = function(v, ctx) ctx.state.i = v.i return v end }}"""),
                   'retry = { "1h" }')
        self.send(7, 8, 9)

    def expect_a_result_to_stay_skipped(self, operator: str) -> None:
        self.block_a_result(operator)
        self.send_other(1)
        self.skip(2)
        self.run_leat("dlq", "retry", "j", "1")
        self.assertNotIn(8, self.rows())
        self.expect_kept(self.rows())

    def test_a_skipped_window_result_stays_skipped_in_a_rollback(self) -> None:
        self.expect_a_result_to_stay_skipped(self.WINDOW)

    def test_a_skipped_timer_result_stays_skipped_in_a_rollback(self) -> None:
        self.expect_a_result_to_stay_skipped(""":process {
            on = function(v, ctx) ctx:timer(tostring(v.i), ctx.time + 1) end,
            timer = function(name) return { i = tonumber(name) } end }""")

    def test_a_result_that_is_skipped_again_holds_nothing(self) -> None:
        self.block_a_result(self.WINDOW)
        self.skip(2)
        self.skip(1)
        self.expect_kept([0])

    def test_an_automatic_retry_in_a_rollback_is_reported(self) -> None:
        self.begin(self.NEEDS.split(":into(table")[0] + ':to "out"', 'retry = { "1h" }', 7)
        self.rebuild(3)
        self.run_leat("rollback", "j")
        self.assertNotIn("retries parked records", self.server.trace())
        self.code = (self.code[0], "edition = 4, errors = { retry = { %s } }" % self.SOON)
        self.rebuild(4)
        self.send_other(1)
        self.server.wait_job("j", lambda j: j["parked"] == 0)
        with contextlib.closing(sqlite3.connect(self.db(2))) as db, db:  # the hour has passed
            db.execute("UPDATE _leat_parked SET next_at = 1 WHERE state = 'retry'")
        self.run_leat("rollback", "j", "--accept")
        self.assertIn("while it catches up, starting with in:0@1", self.server.trace())

    def test_an_automatic_retry_does_not_precede_a_skip(self) -> None:
        self.begin(self.NEEDS, 'retry = { "1h" }')
        self.send(7, 8)
        self.send_other(1, sent=100)
        self.rebuild(3)
        self.send(9, 10)
        self.skip(3)
        self.skip(1)
        self.send(11)
        with contextlib.closing(sqlite3.connect(self.db(2))) as db, db:  # the hour has passed
            db.execute("UPDATE _leat_parked SET next_at = 1 WHERE state = 'retry'")
        self.expect_kept([0, 8, 10, 11])


if __name__ == "__main__":
    main()
