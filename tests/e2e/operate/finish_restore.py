#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""After a restore, one decision resumes every job, and only what it has announced is lost or
repeated."""
import fcntl
import json
import shutil
import sqlite3
import struct
import sys
import time
import unittest
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import Cluster
from tests.support.failover_cluster import BROKER_SETTINGS, FailoverCluster
from tests.support.kafka_test_cluster import LeatBroker
from tests.support.postgres_outbox_fixture import TABLE
from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver

OUTBOX = '''from.outbox { name = "%s", postgres = "env:PG", table = "%s", after = "%s" }
  :select { n = "payload.n" } :to "%s.out"'''
BODIES = {
    "copy": 'from "in" :to "copy.out"',
    "split": 'from "in" :to "split.out"',
    "hook": 'local s = from "in" s:http "web" s:http "held"',
    "books": '''local s = from "in"
        s:postgres("bi", { table = "plain", columns = "n integer" })
        s:postgres("bi", { table = "with_ids", columns = "event delivery_id, n integer" })
        table "seen" [[ n integer primary key ]] :postgres("bi", { table = "seen" })
        s:select { "n" } :into "seen"''',
    "saga": '''local order = entity "order" { state = {}, evolve = function() end }
        order:command "place" { create = true, params = { n = "integer" },
          decide = function(c, s, ctx) ctx:event("Placed", c) end }
        order:command "ship" { params = { n = "integer" },
          decide = function(c, s, ctx) ctx:event("Shipped", c) end }
        order:events() :where "type == 'Placed'" :map(function(e)
          return { command = "ship", id = e.id, params = e.data, key = uuid(e.id) }
        end) :to "saga.commands"''',
    "kept": OUTBOX % ("kept", "kept", "backup", "kept"),
    "drain": OUTBOX % ("drain", "drain", "delete", "drain"),
}
TOPICS = {"in": 2, "saga.commands": 1, "saga.events": 1} | {
    f"{job}.out": 1 for job in ("copy", "split", "kept", "drain")}
ACCEPT = ("--accept", "--reason", "a test")
BEFORE, AFTER, LATER = range(1, 5), range(5, 9), range(9, 13)


def files(jobs: Iterable[str]) -> dict[str, str]:
    shards = {"split": ', shards = "by key"'}
    return {f"{job}.lua": f'job "{job}" {{ version = 1, edition = 4{shards.get(job, "")} }}\n'
            + BODIES[job] for job in jobs}


class Service(unittest.TestCase):
    """Writes BEFORE, takes a backup, writes AFTER, restores, and writes LATER."""

    jobs: tuple[str, ...] = tuple(BODIES)
    pg: Postgres
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.pg = cls.enterClassContext(Postgres())

    def setUp(self) -> None:
        self.addCleanup(self.drop_slots)
        self.app, self.web = self.pg.database(), self.enterContext(Receiver())
        for table in "kept", "drain":
            self.app.sql(TABLE.replace("outbox", table))
        self.env = {"PG": self.app.url}
        self.settings = f"""return {{ shards = {{ {"split = 2" * ("split" in self.jobs)} }},
            sinks = {{ web = {{ http = '{self.web.url}/web' }}, bi = {{ postgres = 'env:PG' }},
                       held = {{ http = '{self.web.url}/held' }} }} }}"""

    def drop_slots(self) -> None:
        until("the jobs' connections end", lambda: not self.pg.admin.sql(
            "select from pg_replication_slots where active"))
        self.pg.admin.sql("select pg_drop_replication_slot(slot_name) from pg_replication_slots")

    def serve(self, *args: str) -> None:
        self.server = Server(*args, settings=self.settings, env=self.env)
        self.server.args += [self.server.file(*f) for f in files(self.jobs).items()]
        self.enterContext(self.server)

    def command(self, *args: str, code: int | None = 0) -> str:
        return str(leat(*args, "--data", self.server.data, code=code).out)

    def back_up(self) -> None:
        self.backups = self.server.folder + "/backups"
        self.write(BEFORE)
        if "hook" in self.jobs:
            until(self.server.trace, lambda: not any(
                s["queued"] for s in self.server.get("/v1/outbox").json["sinks"]))
            self.command("outbox", "pause", "hook", "held", "--reason", "on purpose")
        self.command("backup", self.backups)
        self.backup_lsn = self.app.one("select pg_current_wal_lsn()")
        self.write(AFTER)

    def restore_all(self, *args: str) -> Any:
        shutil.rmtree(self.server.data)
        return json.loads(self.command("restore", self.backups, "--json", *args))["finish"]

    def finish(self, *args: str, code: int = 0) -> Any:
        """Runs the command as from another machine, once all jobs have loaded."""
        def run() -> Any:
            done = leat("restore", "--finish", "--json", "--http", self.server.http, "--token-file",
                        self.server.file("token", self.server.token), *args, code=None)
            return done if done.code in (0, 4) else None
        done = until(self.server.trace, run)
        self.assertEqual(done.code, code, done)
        return json.loads(done.out)

    def accept(self) -> Any:
        """Returns the list from before the decision, which may take several attempts."""
        report = self.finish(code=4)
        self.finish(*ACCEPT)
        return report

    # --- what the service has done ---

    def observers(self) -> dict[str, Callable[[], list[int]]]:
        def topic(name: str) -> Callable[[], list[int]]:
            return lambda: [r["n"] for r in self.server.consume(name)]

        def table(name: str) -> Callable[[], list[int]]:
            return lambda: [int(row[0]) for row in self.app.sql(f"select n from {name}")
                            ] if self.app.sql(f"select from pg_class where relname = '{name}'"
                                              ) else []

        every = {job: topic(f"{job}.out") for job in ("copy", "split", "kept", "drain")} | {
            f"books {name}": table(name) for name in ("plain", "with_ids", "seen")} | {
            "hook": lambda: list({r.id: r.json["n"] for r in self.web.under("/web")}.values()),
            "saga": lambda: [e["data"]["n"] for e in self.server.consume("saga.events")
                             if e["type"] == "Shipped"]}
        return {name: see for name, see in every.items() if name.split()[0] in self.jobs}

    def write(self, numbers: range) -> None:
        self.server.produce("in", *({"n": n} for n in numbers), key="n")
        if "saga" in self.jobs:
            self.server.produce("saga.commands", *(
                {"command": "place", "id": f"o{n}", "params": {"n": n}} for n in numbers), key="id")
        for table in "kept", "drain":
            self.app.sql(f"""insert into {table} (id, aggregatetype, aggregateid, type, payload)
                select 'e' || n, 'order', 'o' || n, 'T', jsonb_build_object('n', n)
                from generate_series({numbers[0]}, {numbers[-1]}) n""")
        for name, see in self.observers().items():
            def has_all(see: Callable[[], list[int]] = see) -> bool:
                return set(numbers) <= set(see())
            until(lambda: f"{name} has {see()}:\n{self.server.trace()}", has_all)
        if "drain" in self.jobs:
            until("the rows are deleted", lambda: not self.app.sql("select from drain"))
        until(self.server.trace, lambda: (r := self.server.get("/v1/outbox")).status == 200
              and all(s["sink"] == "held" or not s["queued"] for s in r.json["sinks"]))

    def expect(self, lost: Iterable[str] = (), twice: Iterable[str] = ()) -> None:
        """Checks that the service works, and which outputs lack AFTER or have it twice."""
        self.write(LATER)
        until(lambda: str(self.finish()), lambda: not self.finish()["recovering"])
        for name, see in self.observers().items():
            copies = 0 if name in lost else 2 if name in twice else 1
            self.assertEqual(sorted(see()), sorted([*BEFORE, *LATER, *list(AFTER) * copies]), name)
        left = self.finish()
        self.assertEqual(left["steps"], [])
        self.assertEqual([(o["job"], o["sink"]) for o in left["others"]],
                         [("hook", "held")] * ("hook" in self.jobs))
        self.assertEqual(len(self.web.under("/held")), len(BEFORE) * ("hook" in self.jobs))


def effects(report: Any) -> set[tuple[str, str, str]]:
    return {(s["job"], s["name"] or s["on"], s["effect"]) for s in report["steps"]}


SINKS = {("hook", "web", "repeats-with-ids"), ("books", "bi", "none"), ("books", "bi", "repeats")}
INPUTS = {("kept", "kept", "none"), ("drain", "drain", "loses")}
MATCHED = {(job, "outputs", "may-repeat") for job in ("copy", "split", "saga", "kept")}


class OwnBroker(Service):
    def setUp(self) -> None:
        super().setUp()
        self.serve(*(f"--topic={name}={n}" for name, n in TOPICS.items()))
        self.back_up()
        self.server.terminate()

    def test_a_whole_directory_with_one_command(self) -> None:
        self.assertEqual(effects(self.restore_all(*ACCEPT)), SINKS | INPUTS)
        self.server.start()
        self.expect(lost=("copy", "split", "saga", "drain", "books seen"))

    def test_the_server_is_to_be_started_after_the_decisions(self) -> None:
        for name, options, end in (
                ("waits", (), "--accept --reason TEXT`. After that, start the server."),
                ("accepted", ACCEPT, "when they run. Start the server.")):
            text = " ".join(leat("restore", self.backups, *options, "--data",
                                 Path(self.server.folder, name)).out.split())
            self.assertTrue(text.endswith(end), text)
            self.assertNotIn("Start the server", text.removesuffix(end))

    def test_each_job_beside_newer_topics(self) -> None:
        for job in self.jobs:
            self.assertIn("leat restore --finish --accept", " ".join(
                self.command("restore", self.backups, "--job", job).split()))
        announced = SINKS | INPUTS | MATCHED | {("drain", "outputs", "may-lose")}
        self.assertEqual(effects(json.loads(self.command("restore", "--finish", "--json", code=4))),
                         announced)
        self.server.start()
        for job in "copy", "saga", "kept", "drain":
            self.server.wait_job(job, lambda j: "leat restore --finish" in (j["why"] or ""))
        report = self.finish(code=4)
        self.assertEqual(effects(report), announced)
        self.assertIn(("copy", len(AFTER)), [(s["job"], s["records"]) for s in report["steps"]])
        self.finish(*ACCEPT)
        self.server.kill()
        self.server.start()
        self.expect(twice=["books plain"])


class OtherCauses(Service):
    jobs = ("copy", "books")

    def setUp(self) -> None:
        super().setUp()
        self.serve("--topic", "in=2", "--topic", "copy.out=1")
        self.back_up()
        self.server.terminate()

    def edit_copy(self, step: str) -> None:
        self.server.file("copy.lua", files(["copy"])["copy.lua"].replace(":to", f"{step} :to"))

    def sink_waits(self, words: str) -> None:
        self.server.wait_job("books", lambda j: any(
            s["state"] == "needs-operator" and words in s["why"] for s in j.get("sinks", [])))

    def test_rows_that_postgres_has_lost_are_not_accepted(self) -> None:
        self.app.sql("update leat_progress set seq = 1, changes = 0")
        self.command("restore", self.backups, "--job", "books", *ACCEPT)
        self.server.start()
        self.sink_waits("has lost commits")
        self.finish(*ACCEPT)
        self.assertEqual([o["sink"] for o in self.finish()["others"]], ["bi"])

    def test_the_decision_ends_with_the_recovery(self) -> None:
        self.command("restore", self.backups, "--job", "copy", *ACCEPT)
        self.server.start()
        self.expect()
        self.server.terminate()
        with closing(sqlite3.connect(self.server.data + "/jobs/copy/1.db")) as db, db:
            db.execute("update _leat_relay set next_seq = 2, published_seq = 1")
        self.server.start().wait_job("copy", lambda j: j["reason"] == "database-older")

    def test_a_key_with_other_values_does_not_stop_the_matching(self) -> None:
        self.command("restore", self.backups, "--job", "copy", *ACCEPT)
        self.edit_copy(":map(function(v) return v.n == 6 and { n = 60 } or v end)")
        self.server.start()
        self.write(LATER)
        self.assertEqual(sorted(self.observers()["copy"]()), [*range(1, 13), 60])
        self.assertIn("records may repeat: 1 key got other values", self.server.trace())

    def test_appends_of_an_edited_job_are_announced_to_repeat(self) -> None:
        self.command("restore", self.backups, "--job", "books")
        self.server.file("books.lua", files(["books"])["books.lua"].replace(
            "delivery_id,", "delivery_id, m integer,"))
        self.server.start()
        self.sink_waits("leat restore --finish")
        self.assertIn(("books", "bi", "may-repeat"), effects(self.finish(code=4)))

    def test_a_backup_does_not_carry_the_decision(self) -> None:
        self.command("restore", self.backups, "--job", "books", *ACCEPT)
        self.command("backup", self.backups)
        self.command("restore", self.backups, "--job", "books")
        self.server.start()
        self.sink_waits("leat restore --finish")
        self.assertEqual(len(self.observers()["books plain"]()), len([*BEFORE, *AFTER]))

    def open_as_an_earlier_release(self, job: str) -> None:
        with closing(sqlite3.connect(f"{self.server.data}/jobs/{job}/1.db")) as db, db:
            db.execute("update _leat_meta set value = value + 1 where name = 'owner_epoch'")

    def test_a_downgrade_ends_the_decision(self) -> None:
        self.command("restore", self.backups, "--job", "copy", *ACCEPT)
        self.open_as_an_earlier_release("copy")
        self.server.start().wait_job("copy", lambda j: j["reason"] == "database-older")
        self.accept()
        self.expect()

    def test_a_decision_after_a_downgrade_is_kept(self) -> None:
        self.command("restore", self.backups, "--job", "copy", *ACCEPT)
        self.open_as_an_earlier_release("copy")
        self.command("restore", "--finish", *ACCEPT)
        self.server.start()
        self.expect()

    def test_outputs_that_were_not_listed_need_another_decision(self) -> None:
        self.server.file("books.lua", files(["books"])["books.lua"] + ' s:to "copy.out"')
        self.server.start().produce("in", {"n": 9})
        until(self.server.trace, lambda: self.observers()["copy"]().count(9) == 2)
        self.command("backup", self.backups)
        self.server.terminate()
        self.assertNotIn("outputs", [s["on"] for s in self.restore_all(*ACCEPT)["steps"]])
        with closing(sqlite3.connect(self.server.data + "/jobs/books/1.db")) as db, db:
            db.execute("update _leat_relay set next_seq = 0, published_seq = -1")
        self.server.start().wait_job("books", lambda j: j["reason"] == "database-older")
        self.assertIn(("books", "outputs", "may-repeat"), effects(self.accept()))
        self.server.wait_job("books", lambda j: j["state"] == "running")

    def test_a_new_record_that_is_taken_for_a_published_one_is_reported(self) -> None:
        self.command("restore", self.backups, "--job", "copy")
        self.edit_copy(f':where "n ~= 6 or $time >= {time.time_ns() // 10**6}"')
        self.server.start().produce("in", {"n": 6}, key="n")
        self.accept()
        until(self.server.trace, lambda: "it has withheld 1 record with" in self.server.trace())

    def test_lost_databases(self) -> None:
        shutil.rmtree(self.server.data + "/jobs")
        self.edit_copy(':where "n > 0"')
        self.server.start().wait_job("copy", lambda j: j["reason"] == "database-older")
        self.sink_waits("leat restore --finish")
        self.assertEqual(effects(self.accept()), {
            ("copy", "outputs", "may-lose"), ("books", "bi", "none"), ("books", "bi", "repeats")})
        self.write(LATER)
        self.assertEqual({name: len(see()) for name, see in self.observers().items()},
                         {"copy": 12, "books plain": 20, "books with_ids": 12, "books seen": 12})
        self.assertNotIn("copy: the job database was lost", self.server.trace())

    def test_a_job_that_stops_before_its_sinks_start(self) -> None:
        code = files(["books"])["books.lua"] + ' s:to "books.out"'
        self.server.file("books.lua", code)
        self.server.start().settled("books")
        self.server.file("books.lua", code.replace("version = 1", "version = 2"))
        self.command("switch", "books", "--accept")
        self.write(range(20, 21))
        self.server.terminate()
        shutil.rmtree(self.server.data + "/jobs/books")
        self.server.start().wait_job("books", lambda j: j["reason"] == "database-older")
        self.assertIn(("books", "bi", "none"), effects(self.accept()))
        self.write(LATER)

    def test_a_lost_retirement_is_logged(self) -> None:
        self.server.start().settled("copy")
        self.command("retire", "copy")
        self.server.terminate()
        shutil.rmtree(self.server.data + "/jobs/copy")
        self.server.start()
        until(self.server.trace, lambda: "repeat `leat retire`" in self.server.trace())


TIMEOUTS = """job "j" { version = 1, edition = 4 }
local order = entity "order" { state = {}, evolve = function() end }
order:command "place" { create = true, decide = function(c, s, ctx) ctx:event "Placed" end }
order:command "expire" { decide = function(c, s, ctx) ctx:event "Expired" end }
local due = order:events() :process {
  on = function(e, ctx)
    if e.type == "Placed" then ctx:deadline("pay", ctx.time + 100) else ctx:cancel "pay" end
  end,
  timer = function() return { command = "expire" } end }
due :to "j.commands"
from "in" { idle = "10m" } :to "out"
"""


class Deadlines(unittest.TestCase):
    """A deadline fires after the backup. In the restored job, the resulting event cancels it."""

    def restore(self, code: str, *args: str) -> Any:
        self.server = Server("-t", "in=1", "-t", "out=1")
        self.server.args.append(self.server.file("j.lua", code))
        self.enterContext(self.server).settled("j")
        backups = self.server.folder + "/backups"
        self.expire("a")
        self.command("backup", backups)
        self.expire("b")
        self.server.terminate()
        return json.loads(self.command("restore", backups, "--job", "j", "--json", *args))["finish"]

    def command(self, *args: str, code: int = 0) -> str:
        done = leat(*args, "--data", self.server.data, code=code)
        return " ".join((done.out + done.err).split())

    def expire(self, order: str) -> None:
        self.server.produce("j.commands", {"command": "place", "id": order}, key="id")
        until(self.server.trace, lambda: (order, "Expired") in [
            (e["id"], e["type"]) for e in self.server.consume("j.events")])
        self.server.settled("j")

    def switch(self, text: str, code: int = 0) -> str:
        self.server.file("j.lua", text.replace("version = 1", "version = 2"))
        return self.command("switch", "j", "--accept", code=code)

    def expect_end_without_warning(self) -> None:
        until(self.server.trace, lambda: "ended without 1 command" in self.server.trace())
        self.switch(TIMEOUTS)
        self.expire("c")
        self.assertEqual([c["command"] for c in self.server.consume("j.commands")],
                         ["place", "expire"] * 3)
        self.assertNotIn("may repeat", self.server.trace())

    def test_own_commands_are_not_waited_for(self) -> None:
        self.assertIn(("j", "deadlines", "may-change"), effects(self.restore(TIMEOUTS, *ACCEPT)))
        self.server.start()
        self.expect_end_without_warning()
        self.assertNotIn("[database-recomputed]", self.server.trace())  # the list has said it

    def test_the_same_with_a_manual_match(self) -> None:
        self.restore(TIMEOUTS)
        self.server.start().wait_job("j", lambda j: j["reason"] == "database-older")
        self.command("outbox", "match", "j", "--reason", "a test")
        self.expect_end_without_warning()
        self.assertIn("[database-recomputed]", self.server.trace())

    def test_other_records_are_waited_for_and_named(self) -> None:
        text = TIMEOUTS + 'due :to "out"'
        self.restore(text)
        self.server.start().wait_job("j", lambda j: j["reason"] == "database-older")
        self.command("outbox", "match", "j", "--reason", "a test")
        self.server.wait_job("j", lambda j: j["reason"] == "repeats-left")
        self.assertIn("j waits to produce 2 records again", self.command("outbox"))
        self.assertIn("version 1 waits to produce 2 records again", self.switch(text, code=1))
        self.command("restore", "--finish", *ACCEPT)
        until(self.server.trace, lambda: "2 published records had no match" in self.server.trace())

    def test_a_hold_names_the_lost_journal(self) -> None:
        code = """job "j" { version = 1, edition = 4 }
            from "in" :process { timer = function() return { n = 1 } end, on = function(v, ctx)
              if v.paid then ctx:cancel "pay" else ctx:deadline("pay", ctx.time + 100) end
            end } :to 'out'"""
        self.server = Server("-t", "in=1", "-t", "out=1")
        self.server.args.append(self.server.file("j.lua", code))
        self.enterContext(self.server).produce("in", {"id": "a"}, key="id")
        until(self.server.trace, lambda: self.server.consume("out"))
        self.server.produce("in", {"id": "a", "paid": True}, key="id")
        self.server.settled("j")
        self.server.terminate()
        shutil.rmtree(self.server.data + "/jobs/j")
        self.server.start()
        until(self.server.trace, lambda: "publishes again" in self.server.trace())
        self.server.file("j.lua", code.replace("version = 1", "version = 2"))
        self.assertIn("deadlines fired were lost", self.command("switch", "j", code=4))

    def test_the_list_leaves_the_lock_to_a_starting_server(self) -> None:
        self.restore(TIMEOUTS)
        with ThreadPoolExecutor() as pool, open(self.server.data + "/LOCK", "r+b") as lock:
            listing = pool.submit(self.command, "restore", "--finish", code=4)
            free = struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0)
            while not listing.done():
                holder = fcntl.fcntl(lock, fcntl.F_OFD_GETLK, free)
                self.assertEqual(struct.unpack_from("h", holder)[0], fcntl.F_UNLCK)
            self.assertIn("j, deadlines (may-change)", listing.result())


class OnKafka(Service):
    jobs: tuple[str, ...] = ("copy", "split", "saga", "hook")

    def setUp(self) -> None:
        super().setUp()
        self.kafka = self.enterContext(LeatBroker(BROKER_SETTINGS))
        self.kafka.create(TOPICS, {"retention.ms": -1})

    def test_only_shards_publish_again(self) -> None:
        self.serve("--kafka", self.kafka.address)
        self.back_up()
        self.server.terminate()
        self.restore_all()
        self.server.start()

        def repeats() -> int:
            return sum(s["records"] or 0 for s in self.finish(code=4)["steps"]
                       if s["effect"] == "repeats")
        until("the shards have counted", lambda: repeats() == len(AFTER))
        self.finish(*ACCEPT)
        self.expect(twice=["split"])

    def test_a_switch_since_the_backup_is_warned_of(self) -> None:
        self.jobs = ("copy",)
        self.settings = self.settings.replace("split = 2", "")
        self.serve("--kafka", self.kafka.address)
        self.back_up()
        code = files(self.jobs)["copy.lua"]
        self.server.file("copy.lua", code.replace("version = 1", "version = 2"))
        self.command("reload", "copy")
        self.command("switch", "copy", "--accept")
        self.write(LATER)
        self.server.terminate()
        self.server.file("copy.lua", code)
        self.assertIn("another version of the job", self.restore_all()["steps"][0]["message"])
        self.assertNotIn("is restored, but", self.server.trace())
        self.server.start()
        until(self.server.trace,
              lambda: "version 1 is restored, but version 2 has published" in self.server.trace())

    def share_a_command_topic(self) -> None:
        self.jobs = ("saga",)
        self.settings = self.settings.replace("split = 2", "")
        self.serve("--kafka", self.kafka.address)
        self.server.settled("saga")
        self.position = Path(self.server.data, "published/saga").read_bytes()
        self.back_up()
        self.server.produce("saga.commands", *({"command": "none", "id": f"o{n}"} for n in AFTER),
                            key="id")
        self.server.terminate()

    def match_by_hand(self) -> None:
        self.server.start().wait_job("saga", lambda j: j["reason"] == "database-older")
        self.command("outbox", "match", "saga", "--reason", "a test")

    def test_a_command_topic_that_clients_have_written(self) -> None:
        self.share_a_command_topic()
        self.assertEqual(effects(self.restore_all(*ACCEPT)), {("saga", "outputs", "may-repeat")})
        self.server.start()
        self.expect_each_command_once()

    def test_the_same_with_a_manual_match(self) -> None:
        self.share_a_command_topic()
        self.restore_all()
        self.match_by_hand()
        self.expect_each_command_once()

    def test_the_same_with_a_lost_database(self) -> None:
        self.share_a_command_topic()
        shutil.rmtree(self.server.data + "/jobs/saga")
        Path(self.server.data, "published/saga").write_bytes(self.position)
        self.match_by_hand()
        self.expect_each_command_once()

    def expect_each_command_once(self) -> None:
        self.expect()
        self.assertEqual([c["params"]["n"] for c in self.server.consume("saga.commands")
                          if c["command"] == "ship"], list(range(1, 13)))
        self.assertNotIn("as decided, records may repeat", self.server.trace())

    def test_replicated_jobs(self) -> None:
        self.jobs = ("copy", "saga", "hook")
        self.settings = self.settings.replace("split = 2", "")
        group = self.enterContext(FailoverCluster(self.kafka.address, files(self.jobs)))
        self.server = group.start(settings=self.settings, env=self.env)
        self.back_up()
        self.server.terminate()
        for job in self.jobs:
            self.kafka.delete(group.state_topic(job))
        self.restore_all()
        self.server.start()
        for job in self.jobs:
            group.owner(job)
        self.server = group.start(settings=self.settings, env=self.env)  # it forwards the requests
        self.assertIn(("copy", "outputs", "may-repeat"), effects(self.accept()))
        self.expect()


class InCluster(Service):
    jobs = ("copy", "hook", "books", "kept")

    def test_the_decision_is_sent_to_a_follower(self) -> None:
        cluster = self.enterContext(Cluster(
            *(f"--topic={name}={n}" for name, n in TOPICS.items()), jobs=files(self.jobs),
            settings=self.settings, env=self.env))
        self.server = cluster.leader()
        self.back_up()
        until("the slot has passed the backup, so that its input is listed", lambda: self.app.sql(
            "select 1 from pg_replication_slots where database = current_database()"
            f" and confirmed_flush_lsn > '{self.backup_lsn}'"))
        for node in cluster.nodes:
            node.erase()
        self.command("restore", self.backups)
        self.server = cluster.start().followers()[0]
        self.assertEqual(effects(self.accept()), SINKS | {("kept", "kept", "none")})
        self.expect(lost=("copy", "books seen"))


if __name__ == "__main__":
    main()
