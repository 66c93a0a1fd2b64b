#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that timers, deadlines and sorted records have their effects once across a switch."""
import json
import os
import re
import signal
import sqlite3
import sys
import tempfile
import time
import unittest
from contextlib import closing
from itertools import product
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.bulk_requests import memory_kib
from tests.support.runner import size
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver

MINUTE_MS = 60 * 1000
SOURCE = 'from "in" { time = "at", idle = false }'
# The deadline's time is in the record, so a test can place it before or after the present.
TIMEOUT = SOURCE + """ %(before)s :process {
  on = function(v, ctx)
    assert(%(check)s)
    if v.paid then ctx:cancel "due" elseif v.id ~= "clock" then %(sets)s end
  end,
  timer = function(name, ctx) return { id = ctx.key } end }"""
# The failpoints of a switch or rollback of timers, in order. keyed_outputs.py has those of rows.
STEPS = ("rebuild_muted", "switch_resting", "switch_at_rest", "switch_matched", "switch_level",
         "switch_copied", "switch_stored", "switch_ended", "switch_started")
SORTED = SOURCE + ' :set { n = "%s * 10" } :sort()'
SAGA = """local order = entity "%s" { evolve = function(s, e) s.status = e.type end }
order:command "place" { create = true, decide = function(c, s, ctx) ctx:event "Placed" end }
order:command "charge" { decide = function(c, s, ctx) ctx:event "Charged" end }
order:events() :into(table "orders" "id text primary key, version integer")
order:events() :process {
  on = function(e, ctx) if e.type == "Placed" then ctx:deadline("fee", ctx.time + %d) end end,
  timer = function() return { command = "charge" } end } :to "j.commands"
"""


def timeout(minutes, kind="deadline", name="due", before="", check="true", more=""):
    sets = f'ctx:{kind}("{name}", ctx.time + {minutes * MINUTE_MS}) {more}'
    return TIMEOUT % {"sets": sets, "before": before, "check": check}


def ago(minutes):
    return int(time.time() * 1000 - minutes * MINUTE_MS)


class Case(unittest.TestCase):
    """The stream goes to the topic `out`, and with `sink` to a receiver too. Another output makes
    sure that the job has published something, so that new versions run in shadow mode."""

    def start(self, stream, fail="", sink=False, options=""):
        self.receiver = self.enterContext(Receiver(lambda request: 200))
        self.sink, self.options = sink, options
        self.server = Server(
            "--topic", "in=1", "--topic", "out=1", "--topic", "other=1",
            "--topic", "orders=1", "--topic", "rows=1",
            env={"LEAT_FAIL": fail},
            settings=f'return {{ sinks = {{ crm = {{ http = "{self.receiver.url}" }} }} }}')
        self.addCleanup(self.server.close)
        self.server.args.append(self.save(1, stream))
        self.server.start()
        self.server.produce("other", {"n": 1})
        until("the record is copied", lambda: self.server.leat("consume", "copy", code=None).out)

    def save(self, version, stream):
        if "entity" not in stream:
            stream = stream if "local s =" in stream else f"local s = {stream}"
            stream += '\ns:to "out"\n' + ('s:http "crm"' if self.sink else "")
        edition = "" if "edition" in self.options else "edition = 4, "
        head = f'job "j" {{ version = {version}, {edition}{self.options} }}\n'
        return self.server.file("j.lua", head + stream + '\nfrom "other" :to "copy"\n')

    def leat(self, *args, code=0):
        done = leat(*args, "--data", self.server.data, code=code, timeout=3600)
        return done.out + done.err

    def switch(self, version, stream, *flags, code=0):
        self.save(version, stream)
        return self.leat("switch", "j", *flags, code=code)

    def send(self, *records):
        position = self.server.produce("in", *records, key="id")
        self.server.leat("query", "j", "select 1", "--min-position", position)

    def rows(self, version, sql):
        path = Path(self.server.data, "jobs/j", f"{version}.db")
        with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
            return db.execute(sql).fetchall()

    def marks(self, version):
        return len(self.rows(version, "select 1 from _leat_numbers where name glob 'muted-item*'"))

    def expect(self, *wanted, field="id"):
        """The last effect must be one that comes after any that could be repeated."""
        def found():
            seen = [[r[field] for r in self.server.consume("out")]]
            by_id = {r.id: r.json[field] for r in self.receiver.accepted()}
            return seen + ([list(by_id.values())] if self.sink else [])
        until(lambda: f"{wanted}, not {found()}\n{self.server.trace()}",
              lambda: all(len(x) >= len(wanted) for x in found()))
        self.assertEqual(found()[0], list(wanted))
        self.assertCountEqual(found()[-1], wanted)

    def shorten(self, **more):
        """Version 1 waits an hour. Ten minutes have passed for `old` and `paid`."""
        self.start(timeout(60), **more)
        self.send({"id": "old", "at": ago(10)}, {"id": "paid", "at": ago(10)},
                  {"id": "young", "at": ago(0)})
        self.send({"id": "paid", "paid": True, "at": ago(0)})
        self.save(2, timeout(5))

    def lengthen(self, **more):
        """Version 1 has fired `old`, which version 2 fires at the minute 60."""
        self.start(timeout(5, "timer"), **more)
        self.t = ago(600)
        self.send(self.at("old", 0), self.at("again", 1), self.at("clock", 10))
        self.expect("old", "again")
        self.save(2, timeout(60, "timer"))

    def at(self, key, minute, **more):
        return {"id": key, "at": self.t + minute * MINUTE_MS, **more}


class Timers(Case):
    def test_a_shorter_timeout_publishes_what_has_become_overdue(self):
        self.shorten()
        said = self.leat("switch", "j")
        self.assertIn("deadlines that continue: 1; published at the switchover: 1; not repeated: 0",
                      said)
        self.assertIn('published: deadline "due" of key old', said)
        self.expect("old")
        self.assertIn("pending deadline that version 2 has already acted on",
                      self.leat("rollback", "j", code=4))
        self.leat("rollback", "j", "--accept")
        self.assertEqual(self.marks(1), 2)  # the item and the count

    def test_a_longer_timeout_repeats_nothing_unless_the_timer_is_set_again(self):
        self.lengthen(sink=True)
        held = json.loads(self.leat("switch", "j", "--json", code=4))["rebuild"]
        self.assertIn("2 pending timers that version 1 has already acted on", held["sentence"])
        self.assertEqual(held["comparison"]["pending"]["timers"],
                         {"continue": 0, "published": 0, "not_repeated": 2, "lost": 0})
        self.leat("switch", "j", "--accept")
        # The marks pass to an unchanged version, without a hold, and outlast a restart.
        self.assertIn("not repeated: 2", self.switch(3, timeout(60, "timer")))
        self.server.kill()
        self.server.start()
        self.send(self.at("again", 20), self.at("last", 21), self.at("clock", 100))
        self.expect("old", "again", "again", "last")
        self.assertEqual(self.marks(3), 0)

    def test_a_rollback_to_a_shorter_timeout_publishes_what_is_overdue(self):
        self.lengthen(sink=True)
        self.leat("switch", "j", "--accept")
        self.send(self.at("new", 20), self.at("clock", 30))
        self.assertIn("published at the switchover: 1", self.leat("rollback", "j"))
        self.send(self.at("last", 31), self.at("clock", 100))
        self.expect("old", "again", "new", "last")

    def test_a_renamed_timer_is_lost_and_the_new_name_fires(self):
        self.start(timeout(60, "timer"))
        self.t = ago(600)
        self.send(self.at("a", 0))
        said = self.switch(2, timeout(60, "timer", name="late"), code=4)
        self.assertIn("1 timer of version 1 would be lost", said)
        self.assertNotIn("already acted on", said)
        self.leat("switch", "j", "--accept")
        self.send(self.at("clock", 100))
        self.expect("a")

    def test_an_operator_keeps_its_timers_when_another_is_put_before_it(self):
        self.shorten()
        said = self.switch(2, timeout(5, before=':where "at > 0"'))
        self.assertIn("continue: 1; published at the switchover: 1; not repeated: 0; lost: 0", said)
        self.expect("old")

    def test_a_removed_operator_holds_the_switch(self):
        self.shorten()
        self.assertIn("2 deadlines of version 1 would be lost",
                      self.switch(2, SOURCE + ' :where "false"', code=4))

    def test_timers_of_a_record_that_only_the_old_version_has_parked_fire(self):
        self.start(timeout(5, "timer", check="not v.bad"))
        self.t = ago(600)
        self.send(self.at("fired", 0, bad=True), self.at("waits", 9, bad=True),
                  self.at("clock", 10))
        self.assertIn("to retry after the switchover: 2", self.switch(2, timeout(5, "timer")))
        self.send(self.at("clock", 100))
        self.expect("fired", "waits")

    def test_firings_that_the_old_version_has_published_are_dropped_on_the_way(self):
        self.start(timeout(5, "timer"), options="commit = { records = 40 }")
        self.t = ago(600)
        keys = [f"k{i:03}" for i in range(300)]
        self.send(*(self.at(key, i) for i, key in enumerate(keys)))
        said = self.switch(2, timeout(5, "timer", check="v.at"))
        self.assertIn("outputs compared: 296, no differences", said)
        self.assertIn("timers that continue: 5; published at the switchover: 0", said)
        self.send(self.at("clock", 400))
        self.expect(*keys)

    def test_a_reload_does_not_drop_pending_items_without_a_word(self):
        self.start(timeout(60).replace(":process {", ":process { ordered = true,"))
        self.send({"id": "a", "at": ago(1)}, {"id": "b", "at": ago(0)})
        for edit in timeout(60), SOURCE + " :sort()", SOURCE + ' :where "false"':
            self.save(1, edit)
            self.assertRegex(self.leat("reload", "j", code=None), "--drop-removed|--from-now")
            self.assertEqual(self.rows(1, "select count(*) from _leat_upgrades"), [(0,)])


class Retries(Case):
    JOB = 'local rows = table "rows" "id text primary key"\nlocal all = ' + SOURCE + """
    all:where "id == 'row'" :into(rows)
    local s = all %s :process {
      on = function(v, ctx) if v.due then ctx:deadline("due", ctx.time + v.due * 60000) end end,
      timer = function(name, ctx)
        if %s and not ctx.db.rows:get "row" then ctx:retry "no row" end
        return { id = ctx.key } end }"""

    def test_a_deadline_that_a_rebuild_retries_after_a_restart_is_still_a_deadline(self):
        self.start(self.JOB % ("", "false"), options="errors = { retry = { %s} }" % ('"2s",' * 500))
        self.t = ago(600)
        self.send(self.at("a", 0, due=200), self.at("clock", 100))
        self.expect("a")
        self.switch(2, self.JOB % (':where "drop == nil"', "true"), code=4)
        self.server.terminate()
        self.server.start()
        self.send(self.at("row", 101), self.at("a", 102, due=2000, drop=True))
        until("the retry succeeds", lambda: not self.rows(2, "select 1 from _leat_parked"))
        said = self.leat("switch", "j", "--accept")
        self.assertIn("deadlines that continue", said)
        self.assertNotIn("timers that continue", said)
        self.send(self.at("last", 103, due=1))
        self.expect("a", "last")


class Repeats(Case):
    AGAIN = SOURCE + """ :process {
      on = function(v, ctx) if v.id ~= "clock" then ctx:timer("due", ctx.time + %d * 60000) end end,
      timer = function(name, ctx)
        ctx:timer(name, ctx.time + dur "1d") return { id = ctx.key } end }"""
    # The timer changes a row, and `out` gets an event of that change.
    EXPIRY = 'local t = table "t" "id text primary key, late integer"\n' + SOURCE + """ :process {
      on = function(v, ctx) if v.id ~= "clock" and not v.quiet then
        ctx.db.t:put { id = v.id, late = 0 } ctx:timer("due", ctx.time + %d * 60000) end end,
      timer = function(name, ctx) ctx.db.t:put { id = ctx.key, late = 1 } end }
    local rows = %s
    rows:to "rows"
    local s = rows:where "late == 1 and $old.late == 0" """

    def test_a_timer_that_sets_itself_again_holds_a_switch_and_a_rollback(self):
        self.start(self.AGAIN % 60)
        self.t = ago(600)
        self.send(self.at("a", 0), self.at("clock", 10))
        risk = "1 pending timer at another time than version %d, and its timer function sets timers"
        self.assertIn(risk % 1, self.switch(2, self.AGAIN % 5, code=4))
        self.leat("switch", "j", "--accept")
        self.assertIn(risk % 2, self.leat("rollback", "j", code=4))
        self.switch(3, self.AGAIN % 5)

    def test_a_deadline_from_the_clock_is_not_repeated_by_unchanged_code(self):
        for stream in (TIMEOUT % {"before": before, "check": "true",
                                  "sets": f'ctx:deadline("due", {now} + v.wait)'}
                       for before, now in [("", "ctx.now"), (':set { now_ms = "$now" }',
                                                             "v.now_ms")]):
            self.start(stream)
            self.send({"id": "done", "at": ago(0), "wait": 1},
                      {"id": "waits", "at": ago(0), "wait": 60 * MINUTE_MS})
            self.expect("done")
            self.assertIn("computed from the clock starts over", self.switch(2, stream, code=4))
            self.leat("switch", "j", "--accept")
            self.send({"id": "last", "at": ago(0), "wait": 2})
            self.expect("done", "last")

    def test_a_deadline_from_an_outbox_without_a_time_holds_the_switch(self):
        path = Path(self.enterContext(tempfile.TemporaryDirectory()), "app.db")
        app = self.enterContext(closing(sqlite3.connect(path, timeout=30, isolation_level=None)))
        app.executescript("""create table outbox (seq integer primary key autoincrement, id text,
            aggregatetype text, aggregateid text, type text, payload text, at integer)""")
        app.executemany("insert into outbox values (null, ?1, 'a', ?1, 'T', ?2, ?3)",
                        [("waits", 60 * MINUTE_MS, ago(0)), ("done", 1, ago(0))])
        for setting, is_held in ('time = "at"', False), ("", True):
            stream = f"""from.outbox {{ name = "app", sqlite = "{path}", table = "outbox",
                after = "keep", {setting} }} :process {{
                on = function(v, ctx) ctx:deadline("due", ctx.time + v.payload) end,
                timer = function(_, ctx) return {{ id = ctx.key }} end }}"""
            self.start(stream)
            self.expect("done")
            self.assertEqual("without `time`" in self.server.trace(), is_held)
            said = self.switch(2, stream, code=4 if is_held else 0)
            self.assertEqual("give an outbox a `time`" in said, is_held)

    def expire(self, rows, minutes):
        self.start(self.EXPIRY % (minutes, rows), sink=True)
        self.t = ago(600)
        self.send(self.at("a", 0))
        self.send(self.at("clock", 10))

    def test_an_event_of_a_row_that_a_timer_changes_is_sent_once(self):
        for rows, (was, now) in product(("t:changes()", "t:changelog()"), [(5, 60), (60, 5)]):
            with self.subTest(rows=rows, was=was):
                self.expire(rows, was)
                self.switch(2, self.EXPIRY % (now, rows), "--accept")
                self.send(self.at("last", 11), self.at("clock", 100))
                self.expect("a", "last")
                self.assertEqual({r["id"]: r["late"] for r in self.server.consume("rows")},
                                 {"a": 1, "last": 1})

    def test_so_is_one_of_a_timer_that_fires_inside_a_later_record(self):
        def job(minutes):  # the empty topic holds the watermark back
            return (self.EXPIRY % (minutes, "t:changes()")).replace(
                ":process", ':merge(from "orders" { time = "at", idle = false }) :process')
        self.start(job(5))
        self.t = ago(600)
        self.send(self.at("a", 0), self.at("a", 10, quiet=True))
        self.expect("a")
        self.switch(2, job(60), "--accept")
        self.send(self.at("a", 100), self.at("a", 200), self.at("last", 200), self.at("last", 300))
        self.expect("a", "a", "last")

    def test_an_event_that_no_firing_owns_holds_the_switch(self):
        view = 'view "v" "select id, late from t" { materialized = true, key = "id" } :changes()'
        for rows in "t:changes { latest = true }", view:
            with self.subTest(rows):
                self.expire(rows, 5)
                self.assertIn("makes events of the changes of a view or of `latest`",
                              self.switch(2, self.EXPIRY % (60, rows), code=4))
                self.leat("switch", "j", "--accept")
                self.switch(3, self.EXPIRY % (60, rows))  # unchanged code is not held again

    def test_an_overdue_row_of_an_output_that_cannot_be_corrected_holds_the_switch(self):
        rows = "t:changes() :map(function(v, ctx) return ctx.db.t:get(v.id) end)"
        self.expire(rows, 60)
        self.assertIn("publish 1 row to an output that cannot be corrected",
                      self.switch(2, self.EXPIRY % (5, rows), code=4))

    EVENTS = """local t = table "t" "id text primary key, n integer"
      %s :into(t)
      t:changes() :to "rows"
      local s = t:changes() :where "$old.n == nil" """

    def test_a_retried_record_repeats_no_event_of_its_row(self):
        def job(check):
            return self.EVENTS % f"{SOURCE} :map(function(v) assert({check}) return v end)"
        self.start(job("true"), sink=True)
        self.send({"id": "a", "n": 1, "at": ago(0)})
        self.expect("a")
        self.switch(2, job("v.n > 1"), "--accept")
        self.save(2, job("v.n > 0"))
        self.leat("reload", "j", "--from-now")
        self.leat("dlq", "retry", "j", "--all", code=None)
        until("the record has run", lambda: self.rows(2, "select 1 from t"))
        self.send({"id": "last", "n": 2, "at": ago(0)})
        self.expect("a", "last")

    def test_nor_does_a_muted_sorted_record(self):
        def job(time):
            return self.EVENTS % (SOURCE.replace('"at"', f'"{time}"') + " :sort()")
        self.start(job("at"), sink=True)
        self.t = ago(600)
        self.send(self.at("a", 0, n=1, wait=60), self.at("a", 10, n=2, wait=60))
        self.expect("a")
        self.switch(2, job("at + wait * 60000 - (n - 1) * 600000"), "--accept")
        self.assertGreater(self.marks(2), 0)
        self.send(self.at("last", 100, n=1, wait=0), self.at("last", 200, n=1, wait=0))
        self.expect("a", "last")


class Splits(Case):
    """One session or timer of a version stands for several of the other."""
    SESSIONS = SOURCE + """ :window { gap = "%dm" } :aggregate { n = count() } :final()
      :where "$key ~= 'clock'" """
    COUNTS = SOURCE + """ :process {
      on = function(v, ctx) if v.id ~= "clock" then
        ctx.state.n = (ctx.state.n or 0) + 1 ctx:timer("due", ctx.time + %d * 60000) end end,
      timer = function(name, ctx) local n = ctx.state.n ctx.state.n = 0 return { n = n } end }"""
    TALLY = 'table "tally" "id text primary key, n integer"\nlocal s = ' + SOURCE + """ :process {
      on = function(v, ctx) if v.id ~= "clock" then
        ctx.db.tally:put { id = ctx.key, n = (ctx.db.tally:get(ctx.key) or { n = 0 }).n + 1 }
        ctx:timer("due", ctx.time + %d * 60000) end end,
      timer = function(name, ctx)
        local row = ctx.db.tally:get(ctx.key) ctx.db.tally:delete(ctx.key) return row end }"""
    RESET = "1 timer whose state or tables differ from version 2"

    def run_second_version(self, stream, first, second, *minutes, clock=None):
        self.start(stream % first)
        self.t = ago(6000) // (60 * MINUTE_MS) * 60 * MINUTE_MS
        self.switch(2, stream % second)
        self.send(*(self.at("b", m) for m in minutes), self.at("clock", clock or minutes[-1]))

    def finish(self, *wanted):
        self.send(self.at("clock", 1000))
        self.expect(*wanted, field="n")

    def assert_uncertain(self, said, kind, objection):
        self.assertIn(f"{kind}s whose records may be lost or repeated: 1", said)
        self.assertRegex(said, f"uncertain: {kind} .*of key b ")
        self.assertIn(objection, said)

    def test_all_parts_of_a_split_session_are_published(self):
        self.run_second_version(self.SESSIONS, 30, 60, 0, 40, 41, 80, 81, 82)
        self.assertNotIn("uncertain", self.leat("rollback", "j"))
        self.finish(1, 2, 3)

    def test_the_parts_outlast_the_matches_of_a_long_rebuild(self):
        self.start(self.SESSIONS % 60, options="commit = { records = 20 }")
        self.t = ago(6000)
        self.send(*(self.at("b", 5 * i) for i in range(150)))
        self.switch(2, self.SESSIONS % 3)
        self.finish(*[1] * 150)

    def test_a_session_of_which_a_part_is_published_holds_the_change(self):
        for minutes in (0, 40), (0,):
            with self.subTest(minutes):
                self.run_second_version(self.SESSIONS, 60, 30, *minutes, clock=40)
                self.assert_uncertain(self.leat("rollback", "j", code=4), "window",
                                      "1 window whose first records version 2 may have published")

    def test_a_timer_that_has_fired_in_between_in_one_version_holds_the_change(self):
        for first, second, clock in (60, 30, 40), (30, 60, 40), (30, 60, 80):
            with self.subTest(first=first, clock=clock):
                self.run_second_version(self.COUNTS, first, second, 0, 40, clock=clock)
                self.assert_uncertain(self.leat("rollback", "j", code=4), "timer",
                                      self.RESET)

    def test_a_timer_at_the_same_time_may_have_fired_in_between(self):
        periods = self.COUNTS.replace("ctx.time + %d * 60000", "(ctx.time // p + 1) * p").replace(
            "ctx:timer", "local p = %d * 60000 ctx:timer")
        for first, second in (30, 60), (60, 30):
            with self.subTest(first=first):
                self.run_second_version(periods, first, second, 0, 40)
                self.assert_uncertain(self.leat("rollback", "j", code=4), "timer", self.RESET)

    def test_the_only_firing_of_a_version_may_cover_two_of_the_other(self):
        batches = self.COUNTS.replace('ctx:timer("due", ctx.time + %d * 60000)', """
          if ctx.state.n == 1 then ctx:timer("due", ctx.time + %d * 60000) end""")
        self.run_second_version(batches, 20, 10, 0, 15, clock=22)
        self.assert_uncertain(self.leat("rollback", "j", code=4), "timer", self.RESET)

    def test_a_new_field_of_the_state_does_not_hold_a_timer_at_the_same_time(self):
        stream = (self.COUNTS % 60).replace("ctx:timer", "%s ctx:timer")
        self.run_second_version(stream, "", "ctx.state.last = ctx.time", 0, 40)
        self.leat("rollback", "j")
        self.finish(2)

    def test_another_field_or_column_does_not_hide_another_period(self):
        def periods(stream, minutes):
            p = minutes * MINUTE_MS
            return stream.replace("ctx.time + %d * 60000", f"(ctx.time // {p} + 1) * {p}")

        added = self.COUNTS.replace("ctx:timer", "ctx.state.last = ctx.time ctx:timer")
        renamed = self.COUNTS.replace("state.n", "state.count")
        wider = self.TALLY.replace("n integer", "n integer, note text")
        for first, second, minutes, code in (
                (self.COUNTS, added, 30, 4), (added, self.COUNTS, 30, 4),
                (self.COUNTS, renamed, 30, 4), (self.TALLY, wider, 30, 4),
                (added, self.COUNTS, 60, 0)):
            with self.subTest(first=first, second=second, minutes=minutes):
                self.run_second_version("%s", periods(first, 60), periods(second, minutes), 0, 40)
                self.assertEqual(self.RESET in self.leat("rollback", "j", code=code), code == 4)

    def test_a_count_that_a_record_resets_holds_the_change(self):
        stream = SOURCE + """ :process {
          on = function(v, ctx) if v.id ~= "clock" then
            local gap, s = %%d * 60000, %s
            s.n, s.seen = ctx.time - (s.seen or 0) < gap and s.n + 1 or 1, ctx.time
            %s ctx:timer("due", ctx.time + gap) end end,
          timer = function(name, ctx) return %s end }"""
        table = 'table "tally" "id text primary key, n integer, seen integer"\nlocal s = '
        row = "ctx.db.tally:get(ctx.key)"
        for job in (stream % ("ctx.state", "", "{ n = ctx.state.n }"),
                    stream % ("ctx.state", "", "ctx.state"),
                    stream % ("ctx.state", "", "ctx.state.seen and ctx.state"),
                    table + stream % (row + " or { id = ctx.key }", "ctx.db.tally:put(s)",
                                      f"{row}.seen and {row}"),
                    table + stream % (row + " or { id = ctx.key }", "ctx.db.tally:put(s)",
                                      f"{{ n = {row}.n }}")):
            with self.subTest(job):
                self.run_second_version(job, 60, 30, 0, 40)
                self.assert_uncertain(self.leat("rollback", "j", code=4), "timer", self.RESET)
                self.run_second_version(job, 60, 30, 0, 20)
                self.leat("rollback", "j")
                self.finish(2)

    def test_a_timer_that_is_not_repeated_keeps_what_has_been_published(self):
        for stream in self.COUNTS, self.COUNTS.replace("ctx.state.n = 0", ""):
            self.run_second_version(stream, 60, 30, 0, clock=40)
            self.assert_uncertain(self.leat("rollback", "j", code=4), "timer", self.RESET)

    def test_a_count_in_a_table_is_checked_like_one_in_the_state(self):
        for first, second in (30, 60), (60, 30):
            with self.subTest(first=first):
                self.run_second_version(self.TALLY, first, second, 0, 40)
                self.assert_uncertain(self.leat("rollback", "j", code=4), "timer", self.RESET)

    def test_cells_with_the_same_text_can_differ(self):
        for pair in "'' or null", "1 or '1'", "0.1 + 0.2 or 0.3":
            stream = self.TALLY.replace("n integer", "n any").replace(
                "or { n = 0 }).n + 1", f"and {pair})")
            with self.subTest(pair):
                self.run_second_version(stream, 60, 30, 0, 40)
                self.assert_uncertain(self.leat("rollback", "j", code=4), "timer", self.RESET)

    def test_a_window_of_another_size_that_covers_published_ones_holds_the_change(self):
        for second in "size = '30m'", "gap = '30m'":
            with self.subTest(second):
                stream = self.SESSIONS.replace('gap = "%dm"', "%s").replace(
                    ":window", """:where "id ~= 'clock'" :window""")
                self.run_second_version(stream, "size = '1h'", second, 0, clock=40)
                self.assert_uncertain(self.leat("rollback", "j", code=4), "window",
                                      "1 window whose first records version 2 may have published")

    def test_a_field_that_a_timer_neither_reads_nor_resets_may_differ(self):
        for reset, code in ("ctx.state = nil", 4), ("", 0):
            with self.subTest(reset):
                self.run_second_version(self.COUNTS.replace("ctx.state.n = 0", reset).replace(
                    "+ %d * 60000)", "+ ctx.state.wait)").replace(
                    "ctx:timer", "ctx.state.wait = %d * 60000 ctx:timer"), 30, 60, 0, 40)
                self.leat("rollback", "j", code=code)

    def test_items_with_the_same_records_are_not_held(self):
        cases = product((self.SESSIONS, self.COUNTS, self.TALLY), [(60, 30, 45), (30, 60, 45)])
        for stream, (first, second, clock) in *cases, (self.SESSIONS, (30, 60, 75)):
            with self.subTest(stream=stream, first=first, clock=clock):
                self.run_second_version(stream, first, second, 0, 20, 40, clock=clock)
                self.leat("rollback", "j")
                self.finish(3)


class Sagas(Case):
    def fees(self, *wanted):
        def found():
            return self.leat("query", "j", "select version - 1 as fees from orders", "--csv")
        until(found, lambda: found().split()[1:] == [str(n) for n in wanted])

    def test_a_command_is_sent_once_through_a_switch_and_a_rollback(self):
        self.start(SAGA % ("order", 60 * MINUTE_MS))
        self.leat("send", "j", "place", "--id", "a")
        self.assertIn("was not compared", self.switch(2, SAGA % ("order", 1), code=4))
        self.leat("switch", "j", "--accept")
        self.fees(1)
        self.assertIn("not repeated: 1", self.leat("rollback", "j", code=4))

    def test_a_renamed_entity_holds_the_switch(self):
        plain = SAGA[:SAGA.index("order:events() :process")]
        self.start(plain % "order")
        self.leat("send", "j", "place", "--id", "a")
        self.assertIn('it has no entity "order"', self.switch(2, plain % "purchase", code=4))
        self.switch(2, (plain % "order").replace('"Charged"', '"Billed"'))


class Sorted(Case):
    def test_a_record_behind_a_parked_one_is_published(self):
        for fail in "", "plain_sort_blocks":
            with self.subTest(fail):
                self.start(SORTED % "n", fail=fail, sink=True)
                self.t = ago(600)
                self.send(self.at("a", 0, n=1), self.at("a", 0, n="2"), self.at("b", 0, n=3),
                          self.at("b", 5, n=4))
                self.expect(30, field="n")
                said = self.switch(2, SORTED % "num(n)", "--accept")
                self.assertIn("buffered records that continue: 2; published at the switchover: 0",
                              said)
                self.send(self.at("b", 9, n=5))
                self.expect(30, 10, 20, 40, field="n")

    def test_a_removed_sort_holds_the_switch(self):
        self.start(SORTED % "n")
        self.send({"id": "a", "at": ago(0), "n": 1})
        self.assertIn("1 buffered record of version 1 would be lost",
                      self.switch(2, SOURCE, code=4))


class Holds(Case):
    def test_a_version_that_would_start_at_once_is_not_started_by_a_hold(self):
        self.shorten()
        self.leat("switch", "j", "--hold", code=None)
        self.options = 'rebuild = { outputs = "publish" }'
        self.save(2, timeout(5))
        self.assertIn("cannot be held", self.leat("reload", "j", code=1))
        self.server.terminate()
        self.server.start()
        self.assertIn("cannot be held", self.switch(3, timeout(5), "--hold", code=1))
        self.send({"id": "clock", "at": ago(0)})
        self.assertEqual((self.server.job("j")["version"], self.server.consume("out")), (1, []))
        self.leat("switch", "j")
        self.expect("old")

    def test_rows_that_differ_under_another_edition_name_it(self):
        job = 'from "in" :select { "id", "n" } :into(table "t" "id text primary key, n integer")' \
              '\nlocal s = from "orders"'
        self.start(job, options="edition = 2")
        self.send({"id": "a", "n": 1}, {"id": "a", "n": None})
        self.options = "edition = 3"
        self.assertIn("possibly because the edition changes from 2 to 3 (nulls",
                      self.switch(2, job, code=4))

    def test_a_sink_holds_the_switch_only_if_its_path_has_changed(self):
        self.shorten(sink=True)
        self.assertNotIn("continue", self.switch(2, timeout(60)))
        self.assertIn("is affected by the change, and was not compared",
                      self.switch(3, timeout(61), code=4))


class Crashes(Case):
    # One timer becomes overdue, and the other is pending again.
    BOTH = TIMEOUT % {"before": "", "check": "true",
                      "sets": 'ctx:timer("due", ctx.time + v.%s * 60000)'}

    def switch_through_a_kill(self):
        self.leat("switch", "j", "--accept", code=None)
        self.assertEqual(self.server.process.wait(60), -signal.SIGKILL)
        self.server.env = {}
        self.server.start()
        self.leat("switch", "j", "--accept")

    def test_each_effect_happens_once_after_a_kill_at_any_step(self):
        for point in STEPS:
            with self.subTest(point):
                self.start(self.BOTH % "v1", fail=f"{point}=kill", sink=True)
                self.t = ago(600)
                self.send(self.at("done", 0, v1=5, v2=60), self.at("owed", 0, v1=60, v2=5),
                          self.at("last", 0, v1=70, v2=70), self.at("clock", 10))
                self.expect("done")
                self.save(2, self.BOTH % "v2")
                self.switch_through_a_kill()
                self.send(self.at("done2", 10, v1=60, v2=5), self.at("owed2", 10, v1=5, v2=60),
                          self.at("clock", 20))
                self.expect("done", "owed", "done2")
                self.roll_back_through_a_kill(point)
                self.send(self.at("clock", 100))
                self.expect("done", "owed", "done2", "owed2", "last")

    def roll_back_through_a_kill(self, point):
        self.server.terminate()
        self.server.env = {"LEAT_FAIL": f"{point}=kill"}
        self.server.start()
        self.leat("rollback", "j", "--accept", code=None)
        self.assertEqual(self.server.process.wait(60), -signal.SIGKILL)
        self.server.env = {}
        self.server.start()
        if self.server.job("j")["version"] == 2:  # an unfinished rollback is requested again
            self.leat("rollback", "j", "--accept")

    def test_many_owed_outputs_are_published_in_parts(self):
        self.start(timeout(60), fail="switch_owed_released=kill")
        keys, then = [f"k{i:04}" for i in range(1200)], ago(10)
        self.send(*({"id": key, "at": then} for key in keys))
        self.save(2, timeout(5))
        self.switch_through_a_kill()
        self.send({"id": "last", "at": then})
        self.expect(*keys, "last")


class Memory(Case):
    """Every order has a deadline and a row, and each switch changes all of both."""
    BUDGET_MIB = 112 + 32 + 64  # a job's state, outputs and pages (docs/develop/design.md)
    ROWS = """
local orders = table "orders" "id text primary key, minutes integer"
from "orders" :set { minutes = "%d" } :into(orders)
orders:changes() :to "rows"
"""

    def save(self, version, stream):
        minutes = int(re.findall(r"ctx.time \+ (\d+)", stream)[0]) // MINUTE_MS
        path = super().save(version, stream)
        return self.server.file("j.lua", Path(path).read_text() + self.ROWS % minutes)

    def measure(self, version, minutes, n_outputs):
        self.server.terminate()  # a new process has a new peak
        self.server.start()
        began = time.monotonic()
        said = self.switch(version, timeout(minutes), "--accept")
        switched = time.monotonic()
        self.server.wait_job("j", lambda j: j["records_out"] >= n_outputs, seconds=3600)
        self.server.settled("j")
        peak_mib = memory_kib(self.server.process.pid) // 1024
        print(f"version {version}: {peak_mib} MiB, switched after {switched - began:.1f} s, "
              f"published after {time.monotonic() - began:.1f} s")
        self.assertLess(peak_mib, self.BUDGET_MIB)
        return said

    def test_a_switch_of_many_deadlines_and_rows_stays_within_the_budget(self):
        n, then = int(os.environ.get("LEAT_ORDERS", size(20_000, 1_000_000))), ago(10)
        keys = [f"k{i}" for i in range(n)]
        self.start(timeout(600))
        for first in range(0, n, 20_000):
            orders = [{"id": key, "at": then} for key in keys[first:first + 20_000]]
            self.server.produce("orders", *orders, key="id")
            self.send(*orders)
        self.server.settled("j")
        for version, minutes, fate in (2, 5, "published at the switchover"), (3, 600, "repeated"):
            said = self.measure(version, minutes, 2 * n if version == 2 else n)
            self.assertIn(f"{fate}: {n};", said)
            self.assertEqual(sorted(r["id"] for r in self.server.consume("out")), sorted(keys))
            changes = self.server.consume("rows")
            self.assertEqual(len(changes), version * n)
            self.assertEqual({r["id"]: r["minutes"] for r in changes},
                             dict(self.rows(version, "select id, minutes from orders")))
            self.assertEqual(changes[-1]["minutes"], minutes)
        self.assertEqual(self.marks(3), n + 1)  # each is pending again, and will publish nothing


class NegativeControls(Case):
    def test_without_the_handover_a_timer_fires_twice(self):
        self.lengthen(fail="switch_no_pending")
        self.leat("switch", "j", "--accept")
        self.send(self.at("clock", 100))
        self.expect("old", "again", "old", "again")


if __name__ == "__main__":
    main()
