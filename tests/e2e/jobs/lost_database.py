#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a job recognizes its own records: after the loss of its database it publishes each
output once or waits for a decision, and a switch does not compare the records of clients."""
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ROOT, Server, leat, main, until
from tests.support.webhook_receiver import Receiver

GOLDEN = ROOT / "tests/golden/published-position-1"
# An output has the running total of its key, so it shows whether the state was recomputed.
TOTALS = """job "j" { version = 1, edition = 4, commit = { records = 2 } }
from "in" :by "k" :process { on = function(v, ctx)
  ctx.state.total = (ctx.state.total or 0) + v.n
  assert(v.n > 0, "no amount")
  return { total = ctx.state.total }
end } :to "out"
"""
AMOUNTS = TOTALS.replace('from "in"', """table "amounts" [[ n integer primary key, k text ]]
query "sum" { sql = "select sum(n) as n from amounts" }
local s = from "in"
s:into "amounts"
s""")
DEADLINES = """job "j" { version = 1, edition = 4 }
from "in" :by "k" :process {
  on = function(v, ctx) ctx.state.n = v.n; ctx:deadline("due", ctx.time + v.n) end,
  timer = function(_, ctx) return { total = ctx.state.n } end } :to "out"
"""
WINDOWS = """job "j" { version = 1, edition = 4 }
from "in" { idle = "100ms", disorder = "0s" } :by "k" :window { size = "100ms" }
  :aggregate { total = sum "n" } :final() :to "out"
"""


def has_decided(job):
    return job["state"] == "stopped" or (job["records_in"] == 3 and job["lag"] == 0)


class Case(unittest.TestCase):
    external = False

    def start(self, job=TOTALS, *args, partitions=1, settings=None):
        self.broker = None
        topics = ("-t", f"in={partitions}", "-t", "out=1")
        if self.external:
            self.broker = self.enterContext(Server(*topics, command="run", settings="return {}"))
            topics = ("--kafka", self.broker.address)
        self.server = Server(*topics, *args, settings=settings)
        self.addCleanup(self.server.close)
        self.broker = self.broker or self.server
        self.server.args.append(self.server.file("job.lua", job))
        self.server.start()

    def leat(self, *args, code=0):
        done = leat(*args, "--data", self.server.data, code=code)
        return done.out + done.err

    def send(self, *amounts, key="a"):
        self.broker.produce("in", *({"k": key, "n": n} for n in amounts), key="k")

    def outputs(self):
        return [record["total"] for record in self.broker.consume("out")]

    def expect(self, *totals):
        until(lambda: f"{totals} is published, not {self.outputs()}\n{self.server.trace()}",
              lambda: totals[-1] in self.outputs(), 30)
        self.assertEqual(self.outputs(), list(totals))

    def lose(self, kill=False):
        if kill:
            self.server.kill()
        else:
            until("the outputs are published", lambda: not any(
                job["outbox_waiting"] for job in self.server.get("/status").json["jobs"]))
            self.server.terminate()
        shutil.rmtree(Path(self.server.data, "jobs/j"))

    def expect_doubt(self, text):
        job = self.server.wait_job("j", lambda j: j["state"] == "stopped", 30)
        self.assertEqual(job["reason"], "database-older")
        self.assertIn(text, job["why"])

    def expect_cause(self, text, kill=False):
        self.lose(kill)
        self.server.start()
        self.expect_doubt(text)

    def delete_records(self, topic):
        with self.broker.connect() as c:
            self.assertEqual(c.delete_records(topic, 0, -1), 0)


class Recovery(Case):
    def test_outputs_before_and_after_the_position_are_not_repeated(self):
        self.start()
        self.send(1, 2)
        self.expect(1, 3)
        self.server.terminate()
        self.server.start()
        self.send(4)
        self.expect(1, 3, 7)
        self.lose(kill=True)
        self.server.start()
        if self.external and self.server.wait_job("j", has_decided)["state"] == "stopped":
            self.expect_doubt("its last 1 record may repeat if others write its topics")
            self.leat("outbox", "match", "j", "--reason", "test")
        self.send(8)
        self.expect(1, 3, 7, 15)
        self.assertIn("the job database was lost", self.server.trace())
        self.lose()
        self.server.start()
        self.send(16)
        self.expect(1, 3, 7, 15, 31)

    def test_kills_during_the_recovery(self):
        self.start()
        self.send(*[1] * 8)
        self.expect(*range(1, 9))
        self.lose()
        for fail in "after_commit=kill@2", "lost_caught_up=kill":
            self.server.env["LEAT_FAIL"] = fail
            self.server.launch()
            self.server.process.wait(60)
        self.server.env["LEAT_FAIL"] = ""
        self.server.start()
        self.send(1)
        self.expect(*range(1, 10))

    def test_other_code_waits_for_a_decision(self):
        self.start()
        self.send(1, 2)
        self.expect(1, 3)
        for factor, decision, totals in (10, "match", (1, 3, 40)), \
                                        (100, "accept", (1, 3, 40, 100, 300, 400, 500)):
            self.lose()
            self.server.file("job.lua", TOTALS.replace("v.n\n", f"v.n * {factor}\n"))
            self.server.start()
            self.send(1)
            self.expect_doubt("its code has changed")
            self.leat("outbox", decision, "j", "--reason", "test")
            self.expect(*totals)

    def test_shards_have_their_own_positions(self):
        keyed = TOTALS.replace('"in"', '"in" { key = "k" }')
        self.start(keyed, "--shards", "j=2", partitions=2)
        self.send(1, key="a")
        self.expect(1)
        self.send(10, key="d")
        self.expect(1, 10)
        self.lose()
        self.server.start()
        self.send(1, key="a")
        self.expect(1, 10, 2)
        self.send(10, key="d")
        self.expect(1, 10, 2, 20)
        self.assertEqual(len(list(Path(self.server.data, "published").iterdir())), 2)


class ExternalRecovery(Recovery):
    external = True


class Positions(Case):
    def test_a_running_job_stores_its_position_and_needs_no_old_outputs(self):
        self.start()
        self.server.settled("j")
        file = Path(self.server.data, "published/j")
        first = file.read_bytes()
        self.send(1, 2)
        self.expect(1, 3)
        until("the position is stored", lambda: file.read_bytes() != first)
        self.delete_records("out")
        self.lose(kill=True)
        self.server.start()
        self.send(4)
        self.expect(7)

    def test_input_that_arrived_after_the_loss_is_published_whatever_its_time(self):
        self.start()
        self.send(1)
        self.expect(1)
        self.lose()
        with Server(data=self.server.data, settings="return {}") as idle:
            idle.leat("produce", "in", "--time", "-1h", stdin='{"k":"a","n":2}\n')
        self.server.start()
        self.expect(1, 3)

    def test_a_deadline_fires_once_whether_it_had_fired_or_not(self):
        self.start(DEADLINES)
        self.send(4000, key="late")
        self.send(1, key="early")
        self.expect(1)
        self.lose()
        self.server.start()
        self.expect(1, 4000)

    def test_a_window_that_the_clock_has_closed(self):
        self.start(WINDOWS)
        self.send(1)
        self.expect(1)
        self.lose()
        self.server.start().settled("j")
        self.send(2)
        self.expect(1, 2)

    def test_a_delivery_keeps_its_id_and_its_reply_is_not_repeated(self):
        receiver = self.enterContext(Receiver(lambda _: 200))
        job = TOTALS.replace('from "in"', 'local s = from "in"\ns')
        self.start(job + 's:http("crm", { reply = "replies" })\n', "-t", "replies=1",
                   settings=f'return {{ sinks = {{ crm = {{ http = "{receiver.url}" }} }} }}')
        self.send(1)
        until("the reply", lambda: self.server.consume("replies"))
        self.lose()
        self.server.start()
        self.send(2)
        self.expect(1, 3)
        until("the second reply", lambda: len(self.server.consume("replies")) > 1)
        until("the deliveries", lambda: len(receiver.requests) == 3)
        self.server.settled("j")
        self.assertEqual(len({r.id for r in receiver.requests}), 2)
        self.assertEqual(len(self.server.consume("replies")), 2)

    def test_a_version_that_has_not_published_yet(self):
        self.start()
        self.send(1)
        self.expect(1)
        self.server.file("job.lua", TOTALS.replace("version = 1", "version = 2"))
        self.leat("switch", "j")
        self.server.settled("j")
        self.lose(kill=True)
        self.server.start()
        self.send(2)
        self.expect(1, 3)

    def test_a_version_that_has_read_nothing_is_not_taken_for_a_lost_one(self):
        self.start()
        self.server.settled("j")
        self.server.file("job.lua", TOTALS.replace("version = 1", "version = 2"))
        self.leat("switch", "j")
        self.send(1)
        self.expect(1)
        self.leat("rollback", "j")
        self.send(2)
        self.expect(1, 3)

    def test_a_database_without_a_position_gets_one(self):
        self.start()
        self.send(1)
        self.expect(1)
        self.server.terminate()
        shutil.rmtree(Path(self.server.data, "published"))
        self.server.start().settled("j")
        self.lose(kill=True)
        self.server.start()
        self.send(2)
        self.expect(1, 3)

    def test_a_run_until_the_end_does_not_end_at_the_position(self):
        self.start()
        self.send(1)
        self.expect(1)
        self.lose()
        with Server(data=self.server.data, settings="return {}") as idle:
            idle.produce("in", {"k": "a", "n": 2})
        self.leat("run", self.server.args[-1], "--until", "end", "--registry-listen", "none",
                  "--kafka-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0")
        with Server(data=self.server.data, settings="return {}") as idle:
            self.assertEqual(idle.consume("out"), [{"total": 1}, {"total": 3}])

    def test_before_edition_4_everything_is_published_again(self):
        """Tests the rule lost-state."""
        self.start(TOTALS.replace("edition = 4", "edition = 3"))
        self.send(1, 2)
        self.expect(1, 3)
        self.lose()
        self.server.start()
        self.send(4)
        self.expect(1, 3, 1, 3, 7)
        self.assertIn("topic out already has records of a job", self.server.trace())

    def test_a_recreated_output_is_filled_again(self):
        self.start()
        self.send(1, 2)
        self.expect(1, 3)
        self.server.leat("topics", "delete", "out", "--yes")
        self.lose()
        self.server.start()
        self.expect(1, 3)

    def test_an_output_that_was_recreated_before_the_loss_is_filled_again(self):
        self.start()
        self.send(1, 2)
        self.expect(1, 3)
        self.server.leat("topics", "delete", "out", "--yes")
        self.server.terminate()
        self.server.start().settled("j")
        self.lose()
        self.server.start()
        self.expect(1, 3)

    def test_the_golden_file_is_read_and_a_damaged_one_is_refused(self):
        self.start()
        self.lose()
        file = Path(self.server.data, "published/j")
        file.write_bytes(GOLDEN.read_bytes()[:-1])
        self.server.start()
        self.assertIn("delete that file to publish everything again", self.server.job("j")["why"])
        self.lose()
        file.write_bytes(GOLDEN.read_bytes())
        self.server.start()
        self.send(1)
        self.expect(1)


class Doubts(Case):
    def test_the_earlier_code_can_be_put_back(self):
        self.start()
        self.send(1)
        self.expect(1)
        self.lose()
        self.server.file("job.lua", TOTALS.replace("v.n\n", "v.n * 2\n"))
        self.server.start()
        self.expect_doubt("its code has changed")
        self.server.terminate()
        self.server.file("job.lua", TOTALS)
        self.server.start()
        self.send(2)
        self.expect(1, 3)

    def test_deleted_input(self):
        self.start()
        self.send(1)
        self.expect(1)
        self.delete_records("in")
        self.lose()
        self.server.start()
        self.send(2)
        self.expect_doubt("input in cannot be read from its start")
        self.leat("outbox", "match", "j", "--reason", "test")
        self.expect(1, 2)

    def test_a_parked_record(self):
        self.start()
        self.send(0, key="b")
        self.send(1)
        self.expect(1)
        self.lose()
        self.server.start()
        self.expect_doubt("the outputs of 1 parked record may be lost")
        self.leat("outbox", "accept", "j", "--reason", "test")
        self.send(2)
        self.expect(1, 1, 3)

    def test_outputs_after_the_position_that_are_deleted(self):
        self.start()
        self.server.settled("j")
        file = Path(self.server.data, "published/j")
        first = file.read_bytes()
        self.send(1)
        self.expect(1)
        self.delete_records("out")
        self.lose()
        file.write_bytes(first)
        self.server.start()
        self.expect_doubt("up to 1 record that its topics have deleted may repeat")


class OtherLosses(Case):
    def test_another_number_of_shards(self):
        self.start(TOTALS.replace('"in"', '"in" { key = "k" }'), partitions=2)
        self.send(1)
        self.expect(1)
        for shards, text in ("j=2", "start with --shards j=1"), ("j=1", None), ("j=2", "1 shard"):
            self.lose()
            self.server.args += ["--shards", shards]
            self.server.start()
            if text:
                self.expect_doubt(text)
            else:
                self.send(2)
                self.expect(1, 3)
            del self.server.args[-2:]
        self.assertIn("outputs (repeats)", self.leat("restore", "--finish", code=4))
        self.leat("restore", "--finish", "--accept", "--reason", "test")
        until("all is published again", lambda: self.outputs() == [1, 3, 1, 3])

    def test_a_job_without_a_position_is_warned_of(self):
        self.start()
        self.broker.produce("out", {"total": 0})
        self.server.terminate()
        self.server.start()
        self.send(1)
        self.expect(0, 1)
        self.server.terminate()
        self.server.start().settled("j")
        self.assertNotIn("already has records of a job", self.server.trace())
        self.lose()
        shutil.rmtree(Path(self.server.data, "published"))
        self.server.start()
        until("all is published again", lambda: self.outputs() == [0, 1, 1])
        self.assertIn("topic out already has records of a job", self.server.trace())

    def test_so_are_shards(self):
        self.start(TOTALS.replace('"in"', '"in" { key = "k" }'), "--shards", "j=2", partitions=2)
        self.send(1)
        self.expect(1)
        self.server.terminate()
        self.server.start().settled("j")
        self.assertNotIn("already has records of a job", self.server.trace())
        self.lose()
        shutil.rmtree(Path(self.server.data, "published"))
        self.server.start()
        until("all is published again", lambda: self.outputs() == [1, 1])
        self.assertIn("topic out already has records of a job", self.server.trace())

    def test_a_job_with_state_is_not_warned_of(self):
        self.start()
        self.send(1)
        self.expect(1)
        self.server.file("job.lua", TOTALS.replace("version = 1", "version = 2"))
        self.leat("switch", "j")
        self.server.settled("j")
        self.assertNotIn("starts without state", self.server.trace())
        self.server.terminate()
        self.server.start().settled("j")
        self.leat("rollback", "j")
        self.send(2)
        self.expect(1, 3)
        self.assertNotIn("starts without state", self.server.trace())

    def test_a_deployed_job_is_missed_and_recovers(self):
        self.start()
        self.server.terminate()
        file = self.server.args.pop()
        self.server.start()
        self.leat("deploy", file)
        self.send(1)
        self.expect(1)
        self.lose()
        self.server.start()
        until("the warning", lambda: "jobs/j is gone, so it does not run" in self.server.trace())
        self.assertIn("restore it before they get new records", self.server.trace())
        self.leat("deploy", file)
        self.send(2)
        self.expect(1, 3)
        self.assertNotIn("so it starts with its file", self.server.trace())
        self.lose()
        self.server.args.append(file)
        self.server.start()
        until("the warning", lambda: "is gone, so it starts with its file" in self.server.trace())

    def test_a_job_with_only_a_sink_loses_only_its_database(self):
        receiver = self.enterContext(Receiver(lambda _: 200))
        job = TOTALS.replace(':to "out"', ':http "crm"')
        self.start(job, settings=f'return {{ sinks = {{ crm = {{ http = "{receiver.url}" }} }} }}')
        self.send(1)
        receiver.wait(1)
        for version in 1, 2:
            self.server.terminate()
            for file in Path(self.server.data, "jobs/j").glob(f"{version}.db*"):
                file.unlink()
            self.server.start()
            if version == 2:
                self.expect_doubt("deliveries that earlier versions made differently get new ids")
                self.leat("outbox", "match", "j", "--reason", "test")
            self.send(1)
            until("the delivery", lambda v=version: receiver.requests[-1].json == {"total": v + 1})
            self.assertEqual(len({r.id for r in receiver.requests}), version + 1)
            if version == 1:
                self.server.file("job.lua", job.replace("version = 1", "version = 2"))
                self.leat("switch", "j")
                self.server.settled("j")


class AfterASwitch(Case):
    def write_version(self, version):
        self.server.file("job.lua", AMOUNTS.replace("version = 1", f"version = {version}"))

    def remove_database(self):
        self.server.terminate()
        for file in Path(self.server.data, "jobs/j").glob("2.db*"):
            file.unlink()

    def setUp(self):
        self.start(AMOUNTS, settings="return { sql = true }")
        self.send(1)
        self.expect(1)
        self.write_version(2)
        self.leat("switch", "j")
        self.send(2)
        self.expect(1, 3)
        self.server.settled("j")
        self.remove_database()

    def test_the_retired_version_does_not_answer(self):
        Path(self.server.data, "published/j").unlink()
        self.assertIn("j/2.db, no longer exists", self.leat("query", "j", "select 1", code=1))
        self.server.start()
        self.assertIn("to accept duplicates", self.server.job("j")["why"])
        self.assertIn("j/2.db, no longer exists", self.leat("query", "j", "select 1", code=1))
        self.assertEqual(self.server.get("/q/j/sum").status, 404)
        answer = self.server.request("POST", "/v1/jobs/j/sql", {"sql": "select 1"})
        self.assertEqual((answer.status, answer.headers.get_all("Retry-After")), (503, ["1"]),
                         answer.body)

    def test_the_running_version_recovers_and_can_be_rolled_back(self):
        self.server.start()
        self.send(4)
        self.expect(1, 3, 7)
        self.assertEqual(self.server.get("/q/j/sum").json, [{"n": 7}])
        self.leat("rollback", "j")
        self.send(8)
        self.expect(1, 3, 7, 15)

    def test_a_crash_has_left_an_unused_database(self):
        self.server.env["LEAT_FAIL"] = "roles_renamed=kill#runs2"
        self.server.launch()
        self.server.process.wait(60)
        self.assertTrue(Path(self.server.data, "jobs/j/2.db").exists())
        self.server.env["LEAT_FAIL"] = ""
        self.server.start()
        self.send(4)
        self.expect(1, 3, 7)

    def test_another_version_is_refused_with_advice_that_works(self):
        self.write_version(3)
        self.server.start()
        self.assertIn("run that version again", self.server.job("j")["why"])
        self.write_version(2)
        self.leat("reload", "j")
        self.send(4)
        self.expect(1, 3, 7)


class Comparison(Case):
    def test_the_records_of_clients_are_not_compared(self):
        self.start()
        self.send(1)
        self.expect(1)
        self.server.produce("out", {"total": 99})
        self.server.file("job.lua", TOTALS.replace("version = 1", "version = 2"))
        self.leat("switch", "j")
        self.server.file("job.lua", TOTALS.replace("version = 1", "version = 3")
                         .replace("v.n\n", "v.n * 2\n"))
        self.assertIn("1 of 1 output would differ", self.leat("switch", "j", code=4))

    def test_an_unchanged_job_is_not_held_by_the_records_of_another(self):
        self.start(TOTALS)
        self.server.terminate()
        self.server.args.append(self.server.file("other.lua", 'job "o" from "in" :to "out"'))
        self.server.start()
        self.send(1)
        until("both have published", lambda: len(self.broker.consume("out")) == 2)
        for version in 2, 3:
            self.server.file("job.lua", TOTALS.replace("version = 1", f"version = {version}"))
            self.leat("switch", "j")


class ExternalComparison(Case):
    external = True
    test_other_jobs = Comparison.test_an_unchanged_job_is_not_held_by_the_records_of_another


if __name__ == "__main__":
    main()
