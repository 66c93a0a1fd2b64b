#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests sinks through operator actions, new versions, rollbacks and restores."""
import json
import os
import shutil
import signal
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.backup_repository_helper import Vault
from tests.support.cluster import Cluster
from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver

HOOK = 'from "in" :http("crm", { reply = "replies" })'
TOPICS = ("--topic", "in=2", "--topic", "replies=1")


def code(version, body=HOOK, options=""):
    return f'job "j" {{ version = {version}, edition = 4, {options} }}\n{body}\n'


class Case(unittest.TestCase):
    """Record n has the key "kN" unless one is given. The receiver rejects `self.rejected`."""

    def setUp(self):
        self.rejected, self.is_down = set(), False
        self.receiver = self.enterContext(Receiver(self.respond))

    def respond(self, request):
        return 429 if self.is_down else 400 if request.json["n"] in self.rejected else 200

    def settings(self, more=""):
        return f'return {{ sinks = {{ crm = {{ http = "{self.receiver.url}" }}, {more} }} }}'

    def start(self, body=HOOK, args=TOPICS, fail="", sinks=""):
        self.server = Server(*args, settings=self.settings(sinks), env={"LEAT_FAIL": fail})
        self.addCleanup(self.server.close)
        self.server.args.append(self.save(1, body))
        self.server.start()

    def save(self, version, body=HOOK):
        return self.server.file("j.lua", code(version, body))

    def leat(self, *args, code=0, stdin=""):
        done = leat(*args, "--data", self.server.data, code=code, stdin=stdin)
        return " ".join((done.out + done.err).split())

    def send(self, *numbers, key=None):
        position = self.server.produce("in", *({"n": n, "k": key or f"k{n}"} for n in numbers),
                                       key="k")
        self.server.leat("query", "j", "select 1", "--min-position", position)

    def sinks(self):
        return self.server.get("/v1/outbox").json["sinks"]

    def await_sink(self, name="crm", **fields):
        """Waits until the sink has these fields. Numbers are summed over the shards."""
        def fits():
            rows = [s for s in self.sinks() if s["sink"] == name]
            return rows and all(sum(s[f] for s in rows) == v if isinstance(v, int)
                                else {s[f] for s in rows} == {v} for f, v in fields.items())
        until(lambda: f"{fields}: {self.sinks()}\n{self.server.trace()}", fits)

    def accepted(self):
        return [r.json["n"] for r in self.receiver.accepted()]

    def problems(self):
        return {p["code"]: p for p in self.server.get("/status").json["problems"]}


class Actions(Case):
    def test_pause_resume_and_drop_with_and_without_a_server(self):
        self.rejected = {2}
        self.start()
        self.send(1, 2)
        self.await_sink(delivered=1, parked=1, queued=1)
        self.assertIn("crm: paused", self.leat("outbox", "pause", "j", "-r", "an upgrade"))
        self.send(3, 4)
        self.await_sink(queued=3, state="paused")
        self.assertRegex(self.leat("outbox"), r"j sink:crm 3 \d+ 20\S+ paused by \w+: an upgrade; "
                         "`leat outbox resume j crm` resumes it; 1 parked .* last error: .*400")
        self.assertIn("sink crm has 3 records queued: paused", self.leat("status"))
        self.assertEqual(self.problems()["sink-blocked"]["next"], "leat outbox j")
        metrics = self.server.get("/metrics").body
        for name, value in {"queued_records": 3, "paused": 1, "up": 0, "parked_records": 1,
                            "delivered_records_total": 1}.items():
            self.assertIn(f'\nleat_sink_{name}{{job="j",sink="crm"}} {value}\n', metrics)

        self.assertIn("has no sink crn (did you mean",
                      self.leat("outbox", "pause", "j", "crn", code=1))
        self.assertIn("use resume", self.leat("outbox", "accept", "j", "crm", code=1))
        self.assertIn("needs --reason", self.leat("outbox", "drop", "j", "crm", code=2))
        self.assertIn("blocked by the deletion",
                      self.leat("outbox", "drop", "j", "-r", "x", code=1))
        for body in ({"do": "send", "sink": "crm"}, {"do": "pause", "topic": "in"}):
            refused = self.server.request("POST", "/v1/outbox/decisions",
                                          {"job": "j", "reason": "x", **body})
            self.assertEqual(refused.status, 400, refused.body)
        self.assertIn("would drop 3", self.leat("outbox", "drop", "j", "crm", "--dry-run"))

        self.server.kill()
        stored = json.loads(leat("outbox", "--json", "--data", self.server.data).out)
        self.assertEqual([stored[f] for f in ("state", "queued", "parked")], ["paused", 3, 1])
        self.assertIn("3 records dropped", self.leat("outbox", "drop", "j", "crm", "-r", "stale"))
        self.server.start()
        self.send(5, key="k2")
        self.await_sink(queued=1, parked=0, state="paused")
        done = self.server.request("POST", "/v1/outbox/decisions",
                                   {"do": "resume", "job": "j", "reason": "done"})
        self.assertEqual(done.json["results"],
                         [{"sink": "crm", "outcome": "done", "message": "resumed"}])
        self.await_sink(queued=0, bytes=0, state="running")
        self.assertEqual(self.accepted(), [1, 5])
        self.assertEqual(self.problems(), {})
        self.assertEqual(self.leat("outbox"), "no pending records")

    def test_a_drop_unblocks_a_key_while_the_job_runs(self):
        self.rejected = {1}
        self.start()
        self.send(1, 2, key="a")
        self.await_sink(queued=2, parked=1)
        self.leat("outbox", "drop", "j", "crm", "-r", "stale")
        self.send(3, key="a")
        self.await_sink(queued=0, parked=0, delivered=1)
        self.assertEqual(self.accepted(), [3])
        self.assertEqual(self.server.job("j")["parked"], 0)

    def test_an_action_covers_all_shards(self):
        self.start(args=(*TOPICS, "--shards", "j=2"))
        self.send(1)
        self.await_sink(delivered=1)
        self.leat("outbox", "pause", "j")
        self.send(*range(2, 10))
        self.await_sink(queued=8, state="paused")
        self.assertRegex(self.leat("outbox"), "j/0of2 sink:crm .* j/1of2 sink:crm")
        self.assertEqual(self.server.get("/v1/topology").json["jobs"], [{
            "job": "j", "inputs": [{"name": "in", "kind": "topic", "lag": 0}],
            "outputs": [{"topic": "replies", "role": "replies", "sink": "crm"}],
            "sinks": [{"sink": "crm", "kind": "http"}]}])
        self.leat("outbox", "resume", "j", "crm")
        self.await_sink(queued=0)
        self.assertCountEqual(self.accepted(), range(1, 10))

    def test_a_sink_is_paused_before_its_first_delivery_on_an_external_cluster(self):
        broker = self.enterContext(Server(*TOPICS))
        self.start(args=("--kafka", broker.address))
        until("the job has opened its database", self.sinks)
        self.leat("outbox", "pause", "j")
        self.send(1)
        self.assertIn("1 record dropped", self.leat("outbox", "drop", "j", "crm", "-r", "x"))
        self.send(2)
        self.save(2, HOOK + " -- unchanged")
        self.leat("switch", "j")
        self.leat("outbox", "resume", "j")
        self.await_sink(queued=0, delivered=1)
        self.assertEqual(self.accepted(), [2])

    def test_a_follower_forwards_the_list_and_the_actions(self):
        cluster = self.enterContext(
            Cluster(*TOPICS, jobs={"j.lua": code(1)}, settings=self.settings()))
        self.server = cluster.followers()[0]
        cluster.leader().produce("in", {"n": 1})
        self.receiver.wait_accepted(1)
        self.await_sink(queued=0)
        self.assertIn("crm: paused", self.leat("outbox", "pause", "j"))
        cluster.leader().produce("in", {"n": 2})
        self.await_sink(queued=1, state="paused")
        self.assertIn("sink:crm 1", self.leat("outbox"))
        self.assertIn("1 record dropped", self.leat("outbox", "drop", "j", "crm", "-r", "x"))
        self.assertEqual(self.server.get("/v1/topology").json["jobs"][0]["sinks"],
                         [{"sink": "crm", "kind": "http"}])


class Keys(Case):
    ROWS = """local t = table "t" "k text primary key, n integer"
        from "in" :into(t)
        t:changelog() %s :http("crm", { %s })"""
    REFUSAL = "the key of sink crm changes"

    def respond(self, request):
        return super().respond(request) if request.json else 200

    def accepted(self):
        return [r.json and r.json["n"] for r in self.receiver.accepted()]

    def park(self, body, fail=""):
        self.rejected = {1}
        self.start(body, fail=fail)
        self.send(1, key="a")
        self.await_sink(parked=1)
        self.rejected = set()

    def test_only_a_changed_key_waits_for_the_queue(self):
        body = self.ROWS % (':set { g = "k" } :by "g"', "")
        self.park(body)
        for old, new, waits in (('by "g"', 'by "n"', True), ('g = "k"', 'g = "n"', True),
                                ("{  }", '{ key = "n" }', True), ("{  }", '{ path = "/b" }', False),
                                ('g = "k"', 'g = "k", m = "1"', False),
                                (":by", ':where "n > 0" :by', False)):
            self.save(1, body.replace(old, new))
            said = self.leat("plan", self.server.args[-1], code=None)
            self.assertEqual(self.REFUSAL in said, waits, (new, said))

    def test_a_reload_a_switch_and_a_rollback_wait(self):
        self.park(self.ROWS % ("", """key = "'all'" """))
        self.save(1, self.ROWS % ("", ""))
        self.assertIn(self.REFUSAL, self.leat("reload", "j", "--from-now", code=1))
        self.save(2, self.ROWS % ("", ""))
        self.assertIn(self.REFUSAL, self.leat("switch", "j", "--accept", code=None))
        self.leat("dlq", "retry", "j", "--all", "--yes")
        self.server.wait_job("j", lambda j: j["version"] == 2)
        self.leat("outbox", "pause", "j")
        self.send(2, key="a")
        self.assertIn(self.REFUSAL, self.leat("rollback", "j", code=None))

    def test_control_without_the_check_an_old_request_comes_last(self):
        self.park(self.ROWS % ("", """key = "'all'" """), fail="sink_no_key_check")
        self.save(2, self.ROWS % ("", ""))
        self.leat("switch", "j", "--accept")
        self.send(2, key="a")
        until("the new row", lambda: 2 in self.accepted())
        self.leat("dlq", "retry", "j", "--all", "--yes")
        until("the old row", lambda: self.accepted()[-1] != 2)


class Versions(Case):
    def switch_and_roll_back_with_a_backlog(self, fail=""):
        """Returns the accepted numbers. Each version marks its bodies, so that its ids differ."""
        def body(version):
            return f'from "in" :set {{ v = "{version}" }} :http("crm", {{ reply = "replies" }})'

        self.rejected = {2}
        self.start(body(1), fail=fail)
        self.send(1, 2, 3, key="a")
        self.await_sink(delivered=1, parked=1)
        self.is_down = True
        self.send(4, 5, key="b")
        self.save(2, body(2))
        self.assertIn("get no history", self.leat("plan", f"{self.server.folder}/j.lua", code=2))
        self.assertIn("version 2 has taken over", self.leat("switch", "j", "--accept"))
        self.send(6, key="b")
        self.assertIn("version 1 has taken over", self.leat("rollback", "j"))
        self.send(7, key="b")
        self.rejected, self.is_down = set(), False
        self.leat("dlq", "retry", "j", "--all", code=None)
        self.await_sink(queued=0, parked=0)
        return sorted((r.json["k"], i, r.json["n"], r.json["v"])
                      for i, r in enumerate(self.receiver.accepted()))

    def test_a_backlog_survives_a_switch_and_a_rollback(self):
        found = self.switch_and_roll_back_with_a_backlog()
        self.assertEqual([(n, v) for _, _, n, v in found],
                         [(1, 1), (2, 1), (3, 1), (4, 1), (5, 1), (6, 2), (7, 1)])
        self.assertEqual(len({r.id for r in self.receiver.requests}), 7)
        self.server.settled("j")
        self.assertCountEqual([r["id"] for r in self.server.consume("replies")],
                              {r.id for r in self.receiver.requests})

    def test_without_the_copy_of_the_queue_a_delivery_is_lost(self):
        found = self.switch_and_roll_back_with_a_backlog("sink_no_handover")
        self.assertNotIn(6, [n for _, _, n, _ in found])

    def test_without_muting_history_is_delivered_again(self):
        self.switch_and_roll_back_with_a_backlog("sink_no_muting")
        self.assertGreater(len({r.id for r in self.receiver.requests}), 7)

    def test_a_sink_with_a_queue_cannot_be_removed(self):
        other = 'from "in" :to "replies"'
        self.start(HOOK)
        self.send(1)
        self.await_sink(delivered=1)
        self.leat("outbox", "pause", "j")
        self.send(2)
        self.save(1, 'from "in" :http "crm"')
        self.assertIn('no longer has reply = "replies"', self.leat("reload", "j", code=1))
        refusal = "sink crm was removed from the job, but still has 1 queued record"
        file = self.save(1, other)
        self.assertIn(refusal, self.leat("plan", file, code=None))
        self.assertIn(refusal, self.leat("reload", "j", "--from-now", code=1))
        self.server.file("j.lua", code(2, other, 'rebuild = { outputs = "publish" }'))
        self.assertIn(refusal, self.leat("reload", "j", code=1))
        self.save(2, other)
        self.assertIn(refusal, self.leat("switch", "j", "--accept", code=None))
        self.assertEqual(self.server.job("j")["version"], 1)
        self.leat("outbox", "drop", "j", "crm", "-r", "no longer needed")
        self.leat("switch", "j", "--accept", code=None)
        self.server.wait_job("j", lambda j: j["version"] == 2)
        self.assertEqual(self.accepted(), [1])

    def test_a_new_job_delivers_its_history_and_no_version_repeats_it(self):
        server = Server()
        self.addCleanup(server.close)
        planned = leat("plan", server.file("j.lua", code(1)), "--data", server.data)
        self.assertEqual(planned.out, " j 1: new; it reads in\n"
                         " It delivers the whole history of its inputs to sink crm.\n")
        file = server.file("j.lua", code(2, options='rebuild = { outputs = "publish" }'))
        self.assertIn("a job with sinks cannot set", leat("check", file, code=1).err)

    def test_a_version_that_adds_a_sink_delivers_no_history(self):
        self.start('from "in" :into(table "t" "n integer primary key")')
        self.send(1)
        self.save(2, 'local rows = from "in" rows:into(table "t" "n integer primary key") '
                     'rows:http "crm"')
        self.leat("switch", "j")
        self.send(2)
        self.await_sink(queued=0, delivered=1)
        self.assertEqual(self.accepted(), [2])

    def test_a_record_that_only_the_old_version_has_parked_is_delivered_at_the_switch(self):
        self.start('from "in" :map(function(v) assert(v.n ~= 2) return v end) :http "crm"')
        self.send(1, 2, 3)
        self.await_sink(delivered=2)
        self.save(2, 'from "in" :http "crm"')
        self.leat("switch", "j", "--accept")
        self.await_sink(queued=0, delivered=1)
        self.assertCountEqual(self.accepted(), [1, 2, 3])

    def test_a_crash_at_each_stage_of_a_switch_loses_and_repeats_nothing(self):
        for point in ("switch_at_rest", "switch_copied", "switch_stored", "switch_started"):
            with self.subTest(point):
                self.setUp()
                self.is_down = True
                self.start(fail=f"{point}=kill")
                self.send(1, 2, key="a")
                self.save(2, 'from "in" :set { v = "2" } :http("crm", { reply = "replies" })')
                self.leat("switch", "j", "--accept", code=None)
                self.assertEqual(self.server.process.wait(60), -signal.SIGKILL)
                self.server.env, self.is_down = {}, False
                self.server.start()
                self.leat("switch", "j", "--accept")
                self.server.wait_job("j", lambda j: j["version"] == 2)
                self.send(3, key="a")
                self.await_sink(queued=0)
                self.server.settled("j")
                self.assertEqual(self.accepted(), [1, 2, 3])
                self.assertEqual(len(self.server.consume("replies")), 3)

    def test_a_large_backlog_is_copied_and_a_migration_keeps_a_dead_letter(self):
        n = int(os.environ.get("LEAT_BACKLOG", "20000"))
        self.rejected = {0}
        self.start()
        self.send(0)
        self.await_sink(parked=1)
        self.leat("outbox", "pause", "j")
        self.send(*range(1, n))
        self.await_sink(queued=n)
        [before] = self.sinks()
        self.server.file("j.lua", code(2, options="rebuild = { carry = true }"))
        started = time.monotonic()
        self.leat("switch", "j")
        print(f"switched with {n} deliveries in {time.monotonic() - started:.1f} s")
        self.await_sink(queued=n, bytes=before["bytes"], parked=1, since=before["since"])
        self.assertEqual(self.server.job("j")["parked"], 1)

    def test_a_full_queue_does_not_block_a_switch(self):
        self.is_down = True
        self.start(fail="small_sink_queue")
        self.send(*range(10), key="a")
        self.server.produce("in", {"n": 10, "k": "a"}, key="k")
        self.server.wait_job("j", lambda j: j["reason"] == "sink-full")
        self.save(2)
        self.assertIn("version 2 has taken over", self.leat("switch", "j"))
        self.is_down = False
        self.receiver.wait_accepted(11)
        self.assertEqual(self.accepted(), list(range(11)))

    def test_a_full_queue_of_postgresql_drains_after_a_switch(self):
        body = 'from "in" :postgres("bi", { table = "log", columns = "n integer" })'
        app = self.enterContext(Postgres(wal_level="replica")).database()
        self.start(body, fail="small_sink_queue", sinks=f'bi = {{ postgres = "{app.url}" }}')
        self.leat("outbox", "pause", "j")
        self.send(*range(10), key="a")
        self.save(2, body)
        self.assertIn("version 2 has taken over", self.leat("switch", "j"))
        self.leat("outbox", "resume", "j")
        self.await_sink("bi", queued=0)
        self.assertEqual(app.one("select count(*) from log"), "10")

    def test_a_deferred_delivery_survives_two_switches_with_a_full_queue(self):
        self.start('from "in" :map(function(v) assert(v.n ~= 0) return v end) :http "crm"',
                   fail="small_sink_queue")
        self.leat("outbox", "pause", "j")
        self.send(0)
        self.send(*range(1, 11), key="a")
        for version in 2, 3:
            self.save(version, 'from "in" :http "crm"')
            self.assertIn(f"{version} has taken over", self.leat("switch", "j", "--accept"))
        self.leat("outbox", "resume", "j")
        self.await_sink(queued=0)
        self.assertCountEqual(self.accepted(), range(11))

    def test_a_copied_queue_survives_a_failover(self):
        self.is_down = True
        cluster = self.enterContext(
            Cluster(*TOPICS, jobs={"j.lua": code(1)}, settings=self.settings()))
        self.server = cluster.leader()
        self.server.produce("in", *({"n": n, "k": "a"} for n in range(3)), key="k")
        self.receiver.wait(1)
        self.await_sink(queued=3)
        self.save(2, 'from "in" :set { v = "2" } :http("crm", { reply = "replies" })')
        self.assertIn("version 2 has taken over", self.leat("switch", "j", "--accept"))
        self.server.kill()
        self.server, self.is_down = cluster.leader(), False
        self.receiver.wait_accepted(3)
        self.await_sink(queued=0)
        self.assertEqual(self.server.job("j")["version"], 2)
        self.assertEqual([r.json for r in self.receiver.accepted()],
                         [{"n": n, "k": "a"} for n in range(3)])

    def test_a_lost_database_does_not_deliver_the_history_again(self):
        self.start()
        self.send(1)
        self.await_sink(queued=0, delivered=1)
        self.server.terminate()
        for file in Path(self.server.data, "jobs", "j").glob("1.db*"):
            file.unlink()
        Path(self.server.data, "published", "j").unlink()  # with which it would recover
        self.assertIn("would deliver its history again",
                      self.leat("plan", f"{self.server.folder}/j.lua", "--json", code=2))

    def test_postgresql_continues_through_switches_and_waits_after_a_restore(self):
        def body(factor):
            return f"""local rows = from "in"
                local totals = table "totals" "k text primary key, total integer"
                rows:postgres("bi", {{ table = "log", columns = "n integer" }})
                rows:by "k" :aggregate {{ total = sum "n * {factor}" }} :into(totals)
                totals:postgres("bi", {{ table = "totals" }})"""

        def expect(numbers, total):
            self.await_sink("bi", queued=0, pending=0, state="running")
            until(lambda: f"the total is {total}: {self.sinks()}",
                  lambda: app.sql("select total from totals") == [(str(total),)])
            self.assertEqual(app.one("select string_agg(n::text, '' order by n) from log"), numbers)

        app = self.enterContext(Postgres(wal_level="replica")).database()
        self.start(body(1), sinks=f'bi = {{ postgres = "{app.url}" }}')
        self.send(1, key="a")
        expect("1", 1)
        self.leat("outbox", "pause", "j")
        self.send(2, key="a")
        self.save(2, body(10))
        self.leat("switch", "j", "--accept")
        self.send(3, key="a")
        self.await_sink("bi", queued=2, state="paused")
        self.leat("outbox", "resume", "j")
        expect("123", 60)
        self.leat("rollback", "j")
        self.send(4, key="a")
        expect("1234", 10)
        Vault(self.server).take()
        self.send(5, key="a")
        expect("12345", 15)
        self.server.terminate()
        self.assertNotIn("paused", Vault(self.server).restore(self.server, "--job", "j").out)
        self.server.start()
        self.await_sink("bi", state="needs-operator")
        self.assertIn("leat outbox accept", self.problems()["sink-blocked"]["sentence"])
        self.leat("outbox", "accept", "j", "bi")
        expect("123455", 15)


class Restore(Case):
    def test_http_sinks_start_paused_and_repeats_have_their_old_ids(self):
        self.start('from "in" :http "crm"')
        self.send(1)
        self.await_sink(queued=0, delivered=1)
        vault = Vault(self.server)
        vault.take()
        self.send(2, 3)
        self.await_sink(queued=0, delivered=3)
        self.server.terminate()
        self.assertIn("HTTP sinks are paused", vault.restore(self.server, "--job", "j").out)
        self.leat("verify")
        self.server.start()
        self.await_sink(queued=2, state="paused")
        self.assertEqual(len(self.receiver.requests), 3)
        self.leat("outbox", "resume", "j")
        self.await_sink(queued=0)
        self.assertEqual(sorted(self.receiver.attempts.values()), [1, 2, 2])

        self.server.terminate()
        shutil.rmtree(self.server.data)
        self.assertTrue(json.loads(vault.restore(self.server, "--json").out)["sinks_paused"])
        self.assertIn("restored from a backup", self.leat("outbox"))

    def ids_with_two_bodies(self, fail=""):
        """Restores a job, which then merges its two inputs in another order."""
        self.start('from "in" :merge(from "other") :http "crm"',
                   (*TOPICS, "--topic", "other=1"), fail)
        self.send(1)
        self.await_sink(queued=0, delivered=1)
        Vault(self.server).take()
        self.send(2)
        leat("produce", "other", "--time=-1h", "--brokers", self.server.address,
             stdin='{"n": 3}\n')
        self.await_sink(queued=0, delivered=3)
        self.server.terminate()
        Vault(self.server).restore(self.server, "--job", "j")
        self.server.start()
        self.await_sink(queued=2)
        queue = self.leat("query", "j", "select group_concat(topic) from _leat_deliveries")
        self.assertIn("other,in", queue)
        self.leat("outbox", "resume", "j")
        self.await_sink(queued=0)
        requests = self.receiver.requests
        return len({(r.id, r.body) for r in requests}) - len({r.id for r in requests})

    def test_no_id_has_two_bodies_after_a_restore_with_another_merge_order(self):
        self.assertEqual(self.ids_with_two_bodies(), 0)

    def test_ids_from_a_counter_are_caught(self):
        self.assertGreater(self.ids_with_two_bodies("sink_counter_ids"), 0)


if __name__ == "__main__":
    main()
