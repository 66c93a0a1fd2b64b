#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that the events of entities stay facts through rebuilds, rollbacks, replays, kills and the
loss of the job database."""
import json
import shutil
import sqlite3
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import TRANSACTIONAL, batch
from tests.support.server import ROOT, Server, leat, main, until

BANK = ROOT / "tests/jobs/entities"
LEDGER = "select id, version, type, at, seq from ledger order by seq"
TWO_EVENTS = {"type": "Moved", "n": 2, "data": {"amount": 5}}
ENTITY = 'local e = entity "e" { evolve = function() end }\n'
DECIDE = "decide = function() end"
# Each account is charged twice: for its first event, and at a deadline that nothing cancels.
SAGA = """job "bank" { edition = %d }
local account = entity "account" { evolve = function() end }
account:command "open" { create = true, decide = function(c, s, ctx) ctx:event "Opened" end }
account:command "charge" { decide = function(c, s, ctx) ctx:event "Charged" end }
local charges = account:events() :where "type == 'Opened'" :process {
  on = function(e, ctx)
    ctx:deadline("fee", ctx.time + 20)
    return { command = "charge", id = e.id }
  end,
  timer = function(_, ctx) return { command = "charge", id = ctx.key } end }
charges :to "bank.commands"
charges :to "other.commands"
"""


def is_held(job):
    return "has waited at" in json.dumps(job)


class Case(unittest.TestCase):
    external = False

    def start(self, fail=""):
        where = []
        if self.external:
            cluster = Server(command="run", settings="return {}").start()
            self.addCleanup(cluster.close)
            where = ["--kafka", cluster.address]
        self.server = Server(*where, env={"LEAT_FAIL": fail})
        self.addCleanup(self.server.close)
        shutil.copytree(BANK / "lib", Path(self.server.folder, "lib"))
        self.server.args.append(self.save(""))
        self.server.start()
        self.server.settled("bank")
        self.version = 1

    def save(self, variant):
        return self.server.file("bank.lua", f'require "bank" {{ {variant} }}\n')

    def leat(self, *args, code=0):
        done = leat(*args, "--data", self.server.data, code=code)
        return done.out + done.err

    def rows(self, sql, version=None):
        path = Path(self.server.data, "jobs/bank", f"{version or self.version}.db")
        with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
            return db.execute(sql).fetchall()

    def send(self, name, key, entity="a", **params):
        value = json.dumps({"command": name, "key": key, "params": params}).encode()
        with self.server.connect() as c:
            error, offset = c.produce("bank.commands", 0, batch([(entity.encode(), value)]))[:2]
        self.assertEqual(error, 0)
        return offset

    def wait_for(self, offset):
        sql = "select next from _leat_offsets where topic = 'bank.commands'"
        self.server.settled("bank")
        until(lambda: f"command {offset} is decided\n{self.server.trace()}",
              lambda: self.rows(sql) > [(offset,)])
        # The job's position in the event topic is the last thing to follow.
        ahead = "select 1 from _leat_numbers where name = 'entity:ahead' and value > 0"
        until("the events are read back", lambda: not self.rows(ahead))
        self.server.settled("bank")

    def command(self, name, key, entity="a", **params):
        """Returns the status and the version of the key's result, or None."""
        self.wait_for(self.send(name, key, entity, **params))
        found = self.rows(f"select status, version from _leat_results where key = '{key}'")
        return found[0] if found else None

    def events(self):
        with self.server.connect() as c:
            values = [json.loads(r.value) for r in c.records("bank.events", 0, committed=True)]
        return [(e["entity"], e["id"], e["version"]) for e in values]

    def history(self):
        self.assertEqual(self.command("open", "k1", email="x@y"), (200, 1))
        self.assertEqual(self.command("move", "k2", amount=-5), (409, 1))
        self.assertEqual(self.command("emit", "k3", **TWO_EVENTS), (200, 3))
        self.assertIsNone(self.command("try", "k4", what="raise"))
        self.assertEqual(self.command("move", "k5", amount=500), (200, 4))
        until("the saga's command is decided", lambda: len(self.events()) == 5)

    def delete_commands(self):
        with self.server.connect() as c:
            self.assertEqual(c.delete_records("bank.commands", 0, -1), 0)

    def switch(self, variant, version):
        self.save(f"version = {version}, {variant}")
        self.leat("switch", "bank")
        self.version = version

    def lose(self, copy=None):
        """Replaces the job's directory with a copy, or with nothing."""
        self.server.terminate()
        shutil.rmtree(Path(self.server.data, "jobs/bank"))
        if copy:
            shutil.copytree(copy, Path(self.server.data, "jobs/bank"))
        self.server.start()

    def copy_database(self):
        self.server.terminate()
        copy = shutil.copytree(Path(self.server.data, "jobs/bank"), Path(self.server.folder, "old"))
        self.server.start()
        return copy


class Versions(Case):
    def test_a_rebuild_a_rollback_and_a_replay_fold_the_events(self):
        self.start()
        self.history()
        ledger = self.rows(LEDGER)
        self.delete_commands()
        self.assertIn("reproduces its stored rows", self.leat("replay", "bank"))
        at = self.leat("query", "bank", "select amount from balances", "--csv",
                       "--at", "bank.events:0@0")
        self.assertIn("amount\n0\n", at)
        self.assertIn("bank.events:0@0", self.leat("why", "bank", "owners", "x@y"))

        self.switch("never_decides = true", 2)
        self.assertEqual(self.rows(LEDGER), ledger)
        self.assertEqual(self.command("move", "k2", amount=-5), (409, 1))
        self.assertEqual(self.command("move", "k5", amount=500), (200, 4))
        self.assertIsNone(self.command("move", "k6", amount=1))
        self.assertEqual(self.rows("select state from _leat_parked"), [("final",)] * 2)

        self.switch("fixed = true", 3)
        self.leat("dlq", "retry", "bank", "--all", "--yes")
        until("both are decided", lambda: len(self.events()) == 7)
        self.assertEqual(self.command("move", "k7", amount=1), (200, 7))
        ledger = self.rows(LEDGER)
        self.delete_commands()
        self.leat("rollback", "bank")
        self.version = 2
        self.assertEqual(self.command("move", "k7", amount=1), (200, 7))
        self.assertEqual(self.rows(LEDGER), ledger)
        self.assertEqual(self.rows("select * from _leat_parked"), [])
        self.assertEqual(len(self.events()), 8)

    def test_parked_commands_are_there_from_the_moment_of_the_switch(self):
        self.start("switch_stored=kill")
        self.command("open", "k1")
        self.assertIsNone(self.command("try", "k2", what="put"))
        self.leat("dlq", "edit", "bank", "--all", "--yes", "--find", "put", "--replace", "raise")
        self.save("version = 2, fixed = true")
        self.leat("switch", "bank", code=None)
        self.server.process.wait(60)
        self.version = 2
        self.leat("dlq", "retry", "bank", "--all", "--yes")
        self.assertEqual(self.rows("select state from _leat_parked"), [("retry",)])
        self.server.start()
        until("the edited command is decided", lambda: len(self.events()) == 2)

    def test_a_switch_that_is_given_up_after_the_copy(self):
        self.start("switch_copied=eio@1")
        self.command("open", "k1")
        self.assertIsNone(self.command("try", "k2", what="raise"))
        self.assertIsNone(self.command("try", "k3", what="later"))
        self.save("version = 2, fixed = true")
        first = self.leat("switch", "bank", code=None)
        self.assertIn("failpoint switch_copied", first + self.server.trace())
        self.leat("switch", "bank", code=None)
        self.server.wait_job("bank", lambda j: j["version"] == 2)
        self.version = 2
        self.assertEqual(self.command("move", "k4", amount=1), (200, 2))
        self.leat("dlq", "retry", "bank", "--all", "--yes")
        until("both are decided", lambda: not self.rows("select * from _leat_parked"))
        self.assertEqual(self.command("move", "k5", amount=1), (200, 5))

    def test_a_parked_event_is_neither_skipped_nor_edited(self):
        self.start()
        self.switch("projects = true", 2)
        self.command("open", "k1")
        self.assertEqual(self.command("emit", "k2", type="Awkward"), (200, 2))
        self.leat("rollback", "bank", "--accept")
        self.version = 1
        self.assertIsNone(self.command("move", "k3", amount=1))
        parked = "select id, state, edited from _leat_parked order by id"
        before = self.rows(parked)
        self.assertEqual([row[1] for row in before], ["final", "sequence"])
        event = str(before[0][0])
        for action in (("skip", "bank", event, "--reason", "test"),
                       ("skip", "bank", "--all", "--yes", "--reason", "test"),
                       ("edit", "bank", event, "--find", "Awk", "--replace", "Up", "--force")):
            self.assertIn("cannot be skipped or edited", self.leat("dlq", *action, code=1))
            self.assertEqual(self.rows(parked), before)
        self.switch("projects = true", 3)
        until("the blocked command is decided", lambda: len(self.events()) == 3)

    def test_a_build_stops_at_an_event_that_evolve_refuses(self):
        self.start()
        self.history()
        self.save('version = 2, evolve = function(s, e) assert(e.version < 3, "too new") end')
        self.assertRegex(self.leat("switch", "bank", code=None),
                         r'bank.events/0@\d+ .*event Moved of account "a", version 3: .*too new')
        self.assertEqual(self.command("move", "k6", amount=1), (200, 5))

    def test_commands_arrive_during_a_switch(self):
        self.start()
        self.command("open", "open")
        n = 0
        with ThreadPoolExecutor() as pool:
            switching = pool.submit(self.switch, "", 2)
            while not switching.done() or n < 20:
                self.send("emit", f"k{n}", type="Noted")
                last = self.send("emit", f"k{n // 2}", type="Noted")
                n += 1
            switching.result()
        self.wait_for(last)
        self.assertEqual(self.events(), [("account", "a", i + 1) for i in range(n + 1)])
        self.assertEqual(len(self.rows(LEDGER)), n + 1)
        self.assertIn("reproduces its stored rows", self.leat("replay", "bank"))


class Recovery(Case):
    def continues(self, ledger):
        self.assertEqual(self.command("emit", "k3", **TWO_EVENTS), (200, 3))
        events = self.rows("select events from _leat_results where key = 'k3'")[0][0]
        self.assertEqual([e["version"] for e in json.loads(events)], [2, 3])
        self.assertEqual(self.rows(LEDGER), ledger)
        self.assertEqual(self.command("move", "k9", amount=1), (200, 5))
        self.assertEqual(len(self.events()), 6)

    def test_a_restored_and_a_lost_database(self):
        self.start()
        self.assertEqual(self.command("open", "k1", email="x@y"), (200, 1))
        copy = self.copy_database()
        self.history()
        ledger = self.rows(LEDGER)
        self.lose(copy)
        self.server.wait_job("bank", lambda j: j["state"] == "stopped")  # it has other outputs
        self.leat("outbox", "match", "bank", "--reason", "restored")
        self.server.settled("bank")
        self.continues(ledger)
        self.assertEqual(len(self.server.consume("bonuses")), 1)
        if self.external:
            return
        ledger = self.rows(LEDGER)
        self.lose()
        self.assertEqual(self.command("move", "k9", amount=1), (200, 5))
        self.assertEqual(self.rows(LEDGER), ledger)
        self.assertEqual(len(self.events()), 6)

    def test_a_restored_database_that_only_lacks_events_needs_no_action(self):
        self.start()
        self.command("open", "k1")
        copy = self.copy_database()
        self.command("move", "k2", amount=5)
        self.lose(copy)
        self.assertEqual(self.command("move", "k3", amount=-5), (200, 3))

    def test_a_kill_between_the_commit_and_the_publishing(self):
        self.start()
        self.command("open", "k1")
        self.server.terminate()
        self.server.env["LEAT_FAIL"] = "after_commit=kill"
        self.server.start()
        try:
            self.send("move", "k2", amount=5)
        except OSError:  # the server may die before the response is sent
            pass
        self.server.process.wait(60)
        self.server.env["LEAT_FAIL"] = ""
        self.server.start()
        self.assertEqual(self.command("move", "k2", amount=5), (200, 2))
        self.assertEqual(len(self.events()), 2)


class Sagas(Case):
    def charges_after_a_loss(self, fail="", lose=Case.lose, edition=4):
        """Returns the commands that the saga has sent to itself, and those to another job."""
        self.save = lambda _: self.server.file("bank.lua", SAGA % edition)
        self.start(fail)
        self.command("open", "k1")
        until("the saga has run", lambda: len(self.events()) == 3)
        lose(self)
        self.command("open", "k2", "b")
        until("the saga has run", lambda: ("account", "b", 3) in self.events())
        self.server.settled("bank")
        return [sorted(c["id"] for c in self.server.consume(topic) if c["command"] == "charge")
                for topic in ("bank.commands", "other.commands")]

    def test_a_lost_database_sends_no_command_again(self):
        self.assertEqual(self.charges_after_a_loss(), [list("aabb")] * 2)
        self.assertEqual(len(self.events()), 6)

    def test_before_edition_4_the_name_of_a_topic_keeps_commands_from_being_sent_again(self):
        self.assertEqual(self.charges_after_a_loss(edition=3), [list("aabb")] * 2)

    def lose_position(self, *jobs):
        self.server.terminate()
        shutil.rmtree(Path(self.server.data, "published"))
        shutil.rmtree(Path(self.server.data, "jobs"))
        self.server.args += jobs
        self.server.start()

    def test_without_a_position_the_jobs_of_the_server_get_no_command_again(self):
        other = (f'job "other" {{}}\n{ENTITY}e:command "charge" {{ create = true, {DECIDE} }}')
        charges = self.charges_after_a_loss(
            lose=lambda _: self.lose_position(self.server.file("other.lua", other)))
        self.assertEqual(charges, [list("aabb")] * 2)

    def test_without_a_position_a_name_does_not_make_a_topic_of_commands(self):
        def lose_and_accept(_):
            self.lose_position()
            for _ in range(2):
                job = self.server.wait_job("bank", lambda job: job["state"] == "stopped")
                self.assertEqual(job["reason"], "database-older")
                self.assertIn("has sent to topic other.commands", job["why"])
                self.server.terminate()
                self.server.start()
            self.leat("outbox", "accept", "bank", "--reason", "test")

        self.assertEqual(self.charges_after_a_loss(lose=lose_and_accept),
                         [list("aabb"), list("aaaabb")])

    def test_without_a_position_a_restore_is_finished_by_publishing_again(self):
        def lose_and_finish(_):
            self.lose_position()
            self.server.wait_job("bank", lambda job: job["state"] == "stopped")
            done = leat("restore", "--finish", "--accept", "--reason", "test", "--data",
                        self.server.data)
            self.assertIn("bank, outputs (repeats)", done.out)

        self.assertEqual(self.charges_after_a_loss(lose=lose_and_finish),
                         [list("aabb"), list("aaaabb")])

    def test_publishing_everything_again_sends_no_command_again(self):
        def lose_and_accept(_):
            self.server.file("bank.lua", SAGA.replace("+ 20", "+ 19") % 4)
            self.lose()
            self.server.wait_job("bank", lambda job: job["state"] == "stopped")
            self.leat("outbox", "accept", "bank", "--reason", "test")

        self.assertEqual(self.charges_after_a_loss(lose=lose_and_accept),
                         [list("aabb"), list("aaaabb")])

    def test_the_negative_control_charges_twice(self):
        self.assertEqual(self.charges_after_a_loss("loss_repeats_commands"), [list("aaaabb")] * 2)


class ExternalVersions(Versions):
    external = True


class ExternalRecovery(Recovery):
    external = True
    # An external cluster needs `leat outbox match`.
    test_a_restored_database_that_only_lacks_events_needs_no_action = None

    def test_events_behind_an_open_transaction_are_not_decided_again(self):
        self.start()
        self.command("open", "k1")
        copy = self.copy_database()
        self.command("move", "k2", amount=1)
        with self.server.connect() as c:
            _, who, epoch = until("an id",
                                  lambda: not (r := c.init_producer_id("t", 600000))[0] and r)
            self.assertEqual(c.add_partitions_to_txn("t", who, epoch, "bank.events", [0]), {0: 0})
            data = batch([(b"x", b"{}")], attributes=TRANSACTIONAL, producer_id=who, epoch=epoch,
                         sequence=0)
            self.assertEqual(c.produce("bank.events", 0, data, transactional_id="t")[0], 0)
            self.send("move", "k3", amount=5)
            self.server.wait_job("bank", lambda j: j["records_out"] > 1 and not j["outbox_waiting"])
            self.lose(copy)
            self.server.wait_job("bank", lambda j: j["state"] == "stopped")
            self.leat("outbox", "match", "bank", "--reason", "restored")
            self.server.wait_job("bank", is_held)
            self.assertEqual(c.end_txn("t", who, epoch, False), 0)
        self.assertEqual(self.command("move", "k4", amount=-5), (200, 4))
        self.assertEqual([e["version"] for e in self.server.consume("bank.events")], [1, 2, 3, 4])

    def test_a_foreign_event_stops_the_job(self):
        self.start()
        self.command("open", "k1")
        self.server.produce("bank.events", {"entity": "account", "id": "a", "version": 2})
        job = self.server.wait_job("bank", lambda j: j["state"] == "stopped")
        self.assertIn("that job bank did not write", job["why"])
        offset = job["why"].split("--from ")[1].split()[0]
        self.leat("inputs", "resume", "bank", "bank.events", "--from", offset, "--reason", "test")
        self.assertEqual(self.command("move", "k2", amount=1), (200, 2))


class NegativeControls(Case):
    def test_each_switch_fails_a_test_of_the_job(self):
        for switch, test in (("command_no_result_lookup", "applies its command once"),
                             ("command_no_version_check", "twenty commands"),
                             ("rebuild_decides", "projected together"),
                             ("trust_foreign_events", "a foreign event")):
            with self.subTest(switch):
                env = {"LEAT_FAIL": switch}
                done = leat("test", BANK / "bank.lua", "-k", test, env=env, code=1)
                self.assertIn(test, done.out)

    def test_a_switch_without_results_decides_again(self):
        self.start("switch_without_results")
        self.history()
        self.switch("", 2)
        self.assertEqual(self.command("move", "k2", amount=-5), (200, 5))

    def test_a_restore_that_forgets_the_position_decides_again(self):
        self.start("restore_decides_again")
        self.history()
        self.lose()
        # The rejected k2 is accepted now and takes version 5, although nobody has sent it again.
        self.assertEqual(self.command("move", "k9", amount=1), (200, 6))


class Loading(unittest.TestCase):
    def test_mistakes_are_refused(self):
        job = 'job "j" {}\n' + ENTITY
        cases = {
            ENTITY + 'job "j" {}': "write job",
            job + ENTITY: "already declared on line 2",
            job + 'entity "f"': "needs its options",
            job + 'e:command "c" {}': "decide is missing",
            job + f'e:command "c" {{ {DECIDE} }}\n' * 2: "names are unique",
            job + f'e:command "c" {{ path = "/e/:id/:x", {DECIDE} }}': "neither id nor a parameter",
            job + f'e:command "c" {{ params = {{ a = "txt" }}, {DECIDE} }}': "txt",
            job + 'e:events() :where "typ == 1" :to "out"': "did you mean 'type'",
            job + 'e:events() :to "j.events"': "only `decide` creates",
            job + 'from "j.events" :to "out"': "already read",
            'job "j" { rebuild = { outputs = "publish" } }\n' + ENTITY: "must take over",
            'job "j" { rebuild = { carry = true } }\n' + ENTITY: "remove `carry`",
        }
        with tempfile.TemporaryDirectory() as folder:
            for i, text in enumerate([*cases, job]):
                Path(folder, f"{i}.lua").write_text(text)
            done = leat("check", *(f"{i}.lua" for i in range(len(cases))), cwd=folder, code=1)
            for i, message in enumerate(cases.values()):
                self.assertRegex(done.out + done.err, rf"\b{i}\.lua:\d+: .*{message}")
            done = leat("check", "--shards", 2, f"{len(cases)}.lua", cwd=folder, code=1)
            self.assertIn("cannot have shards", done.out + done.err)


if __name__ == "__main__":
    main()
