#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a job which has lost its database names all that a recomputation cannot repeat."""
import shutil
import signal
import sqlite3
import sys
from contextlib import closing, suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.jobs.lost_database import AMOUNTS, DEADLINES, TOTALS, WINDOWS, Case
from tests.support.raw_kafka import Closed, batch
from tests.support.server import main, until
from tests.support.webhook_receiver import Receiver

DELIVERED = TOTALS.replace(':to "out"', ':http "crm"')
VIEW = """job "j" { version = 1, edition = 4 }
from "in" :into(table "t" "k text primary key, n integer")
view "v" "select k, n as total from t" { materialized = true, key = "k" } :changes() """
LOOKUP = """job "j" { version = 1, edition = 4 }
local rates = table "rates" "k text primary key, rate integer"
from "rate" :into(rates)
local joined = from "in" :join(rates, { on = "k", as = "r", kind = "left" }) -- leat: allow law 2
  :select { total = "n * coalesce(r.rate, 1)" }
joined :to "out"
"""


class History(Case):
    def test_a_record_after_a_deadline(self):
        self.start(DEADLINES.replace("return {", "ctx.state.is_due = true; return {"))
        self.send(1)
        self.expect(1)
        self.send(3600000)
        self.server.settled("j")
        self.expect_cause("may differ from what it has published (fired deadlines)")
        self.assertRegex(" ".join(self.leat("restore", "--finish", code=4).split()),
                         r"\(may-lose\): The database is recomputed .* \(fired deadlines\)")
        self.leat("restore", "--finish", "--accept", "--reason", "test")
        self.send(2, key="b")
        self.expect(1, 2)

    def test_a_deadline_whose_delivery_is_queued_at_a_kill(self):
        receiver = self.enterContext(Receiver(lambda _: 503))
        self.start(DEADLINES.replace(':to "out"', ':http "crm"'),
                   settings=f'return {{ sinks = {{ crm = {{ http = "{receiver.url}" }} }} }}')
        self.server.settled("j")
        file = Path(self.server.data, "published/j")
        first = file.read_bytes()
        self.send(1)
        until("the position is amended", lambda: file.read_bytes() != first)
        self.expect_cause("queued deliveries may be lost (fired deadlines)", kill=True)

    def test_a_deadline_that_only_emits_raises_no_doubt(self):
        self.start(DEADLINES.replace("total = ctx.state.n", "total = #ctx.key"))
        for totals in (1,), (1, 2):
            self.send(1, key="k" * len(totals))
            self.expect(*totals)
        self.lose()
        self.server.start()
        self.send(1, key="kkk")
        self.expect(1, 2, 3)

    def test_a_change_in_place_is_remembered_after_a_recovery(self):
        self.start()
        self.send(1)
        self.expect(1)
        self.server.file("job.lua", TOTALS.replace("v.n\n", "v.n * 2\n"))
        self.leat("reload", "j", "--from-now")
        self.expect_cause("(changes in place)")
        self.leat("outbox", "match", "j", "--reason", "test")
        self.send(1)
        self.expect(1, 4)
        self.expect_cause("(changes in place)")

    def test_a_new_query_raises_no_doubt(self):
        self.start(AMOUNTS)
        self.send(1)
        self.expect(1)
        self.server.file("job.lua", AMOUNTS + 'query "one" { sql = "select 1 as n" }')
        self.leat("reload", "j")
        self.lose()
        self.server.start()
        self.send(2)
        self.expect(1, 3)

    def test_a_muted_deadline(self):
        self.start(DEADLINES)
        self.send(1)
        self.expect(1)
        self.server.file("job.lua", DEADLINES.replace("version = 1", "version = 2")
                         .replace("+ v.n", "+ 3600000"))
        self.leat("switch", "j", "--accept")
        self.server.settled("j")
        self.expect_cause("timers and windows that an earlier version has published may repeat")

    def test_carried_state_and_a_skipped_record(self):
        self.start()
        self.send(0, key="b")
        self.send(1)
        self.expect(1)
        self.server.file("job.lua", TOTALS.replace("version = 1",
                                                   "version = 2, rebuild = { carry = true }"))
        self.leat("switch", "j", "--accept")
        self.leat("dlq", "skip", "j", "1", "--reason", "test")
        self.expect_cause("(carried state, skipped or edited records)")

    def test_a_late_record_and_the_clock(self):
        self.start(WINDOWS.replace(":by", ':where "$now > 0" :by'))
        self.send(1)
        self.expect(1)
        self.server.leat("produce", "in", "--time", "-1h", stdin='{"k":"a","n":2}\n')
        self.server.settled("j")
        self.expect_cause("(late records, its use of the clock)")

    def test_a_late_record_is_noted_before_its_output_is_published(self):
        self.start(WINDOWS.replace("from", "local w = from")
                   .replace(":aggr", 'w:late() :to "late"; w:aggr'), "-t", "late=1")
        self.send(1)
        self.expect(1)
        self.server.settled("j")
        self.server.terminate()
        self.server.env = {"LEAT_FAIL": "after_publish=kill"}
        self.server.start()
        with self.server.connect() as c, suppress(OSError, Closed):
            c.produce("in", 0, batch([(None, b'{"k":"a","n":2}')], timestamp=10**12))
        self.assertEqual(self.server.process.wait(60), -signal.SIGKILL)
        self.server.env = {}
        self.expect_cause("(late records)", kill=True)

    def edit_a_record(self):
        self.start()
        self.send(0)
        self.server.wait_job("j", lambda job: job["parked"] == 1)
        self.leat("dlq", "edit", "j", "1", "--find", "0", "--replace", "5", "--yes", "--retry")
        self.expect(5)

    def test_an_edit_just_before_a_kill(self):
        self.edit_a_record()
        self.expect_cause("(skipped or edited records)", kill=True)

    def test_an_edit_under_an_earlier_release(self):
        self.edit_a_record()
        self.server.terminate()
        shutil.rmtree(Path(self.server.data, "published"))
        with closing(sqlite3.connect(self.server.data + "/jobs/j/1.db")) as db, db:
            db.execute("delete from _leat_numbers where name glob 'diverged:*'")
            db.execute("delete from _leat_meta where name = 'sqlite'")
        self.server.start().settled("j")
        self.expect_cause("(skipped or edited records)")

    def test_an_input_that_was_recreated_and_resumed(self):
        self.start()
        self.send(1)
        self.expect(1)
        self.server.leat("topics", "delete", "in", "--yes")
        self.server.leat("topics", "create", "in", "--partitions", "1")
        self.send(5)
        self.server.wait_job("j", lambda job: job["state"] == "stopped")
        self.leat("inputs", "resume", "j", "in", "--reason", "test")
        self.expect(1, 6)
        self.expect_cause("(a resumed input, input that is gone)")
        self.leat("outbox", "match", "j", "--reason", "test")
        self.server.wait_job("j", lambda job: "incomplete" in job)

    def test_the_changes_of_a_view_after_the_position(self):
        self.start(VIEW + ':to "out"')
        self.send(1)
        self.expect(1)
        self.lose()
        position = Path(self.server.data, "published/j")
        earlier = position.read_bytes()
        self.server.start()  # there are none, so it recovers at once
        self.send(2)
        self.expect(1, 2)
        self.lose()
        position.write_bytes(earlier)
        self.server.start()
        self.expect_doubt("its last 1 record in topics of views")


class Sinks(Case):
    def start_with_sink(self, job=DELIVERED):
        self.receiver = self.enterContext(Receiver())
        self.start(job, settings='return { sinks = { crm = { http = "%s" } } }' % self.receiver.url)
        self.send(1)
        self.server.settled("j")

    def act(self, *verbs):
        for verb in verbs:
            self.leat("outbox", verb, "j", "crm", "--reason", "test")

    def test_the_changes_of_a_view(self):
        self.start_with_sink(VIEW + ':http("crm", { path = "/:$key" })')
        self.expect_cause("sink crm gets rows again under new ids")

    def test_a_restore_announces_the_same(self):
        self.start_with_sink(VIEW + ':http("crm", { path = "/:$key" })')
        self.leat("backup", self.server.folder + "/backups")
        self.server.terminate()
        said = " ".join(self.leat("restore", self.server.folder + "/backups", "--job", "j").split())
        self.assertRegex(said, r"crm \(may-change\).* may keep outdated or deleted rows")

    def test_a_sink_that_was_added_in_place(self):
        self.start_with_sink(AMOUNTS)
        self.server.file("job.lua", AMOUNTS + 's:http "crm"')
        self.assertIn("earlier records are not delivered", self.leat("plan", self.server.args[-1]))
        self.leat("reload", "j")
        self.expect_cause("sent for the first time")
        self.assertEqual(self.receiver.requests, [])

    def test_a_pause(self):
        self.start_with_sink()
        self.act("pause")
        self.expect_cause("a paused sink would resume", kill=True)
        self.act("pause")
        self.leat("outbox", "match", "j", "--reason", "test")
        self.server.wait_job("j", lambda j: j["records_in"] and j["sinks"][0]["state"] == "paused")

    def test_a_dropped_queue(self):
        self.start_with_sink()
        self.act("pause", "drop", "resume")
        self.expect_cause("(skipped or edited records)")

    def test_a_pause_that_has_ended_raises_no_doubt(self):
        self.start_with_sink()
        self.receiver.wait(1)
        self.act("pause", "resume")
        self.lose()
        self.server.start().settled("j")
        self.receiver.wait(2)


class ArrivalOrder(Case):
    def recover(self, job, *args, partitions=1):
        self.start(job, *args, partitions=partitions)
        self.send(1)
        self.expect(1)
        self.lose()
        self.server.start()

    def test_state_that_two_inputs_share_waits_for_a_decision(self):
        self.recover(TOTALS.replace(':by "k"', ':merge(from "other") :by "k"'), "-t", "other=1")
        self.expect_doubt("(the order of arrival at line 2)")

    def test_so_does_a_lookup_that_is_stored(self):
        self.recover(LOOKUP + 'joined :into(table "t" "total integer primary key")', "-t", "rate=1")
        self.expect_doubt("(the order of arrival at line 4)")

    def test_a_lookup_that_is_only_published_does_not(self):
        self.recover(LOOKUP, "-t", "rate=1")
        self.send(2)
        self.expect(1, 2)
        self.assertNotIn("not of arrival", self.server.trace())

    def test_partitions_that_may_share_a_key_are_warned_of(self):
        self.recover(TOTALS, partitions=2)
        self.send(2)
        self.expect(1, 3)
        self.assertRegex(self.server.trace(), "partitions of in .* not of arrival.* line 2")

    def test_a_sum_is_the_same_in_any_order(self):
        self.recover(WINDOWS, partitions=2)
        self.send(2)
        self.expect(1, 2)
        self.assertNotIn("not of arrival", self.server.trace())


if __name__ == "__main__":
    main()
