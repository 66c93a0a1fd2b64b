#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A restore applies the exported erasures before anything is served."""
import json
import shutil
import sys
import unittest
from pathlib import Path
from typing import Any

from confluent_kafka import Producer

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import Cluster
from tests.support.disk import Disk, no_disk_here
from tests.support.erasure import command, forget, job_code, marker, places, purge, register
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver

GOLDEN = Path(__file__).resolve().parents[2] / "golden/data/erasure-list-1.tar.gz"
ACCEPT = ("--accept", "--reason", "a test")
DELETE = "ctx.db.contacts:delete(e.id)"
LEAVE = """person:command "leave" { path = "/people/:id/leave", decide = function(c, s, ctx)
  ctx:event("Changed", { email = s.contact, fee = dec "1.50" })
  ctx:event "Forgotten"; ctx:erase() end }"""
APPLY = """person:command "apply" { create = true, path = "/people/:id/apply",
  params = { email = "text" }, decide = function(c, s, ctx) ctx:reject("taken", c.email) end }"""
READER = """job "reader" { version = 1, edition = 4 }
local mails = table "mails" [[ id text primary key, email text ]]
from "people.events" :map(function(e, ctx)
  if e.type == "Forgotten" then ctx.db.mails:delete(e.id)
  else ctx.db.mails:put { id = e.id, email = e.data.email } end
end)"""
SAGA = """person:events() :map(function(e)
  if e.type == "Forgotten" and e.id == "ann" then
    return { command = "forget", id = "bob", key = uuid(e.id, e.version) } end
end) :to("people.commands")"""
SENDER = """job "sender" { version = 1, edition = 4 }
from "signups" :to("people.commands")"""


class Case(unittest.TestCase):
    def begin(self, code: str = "", settings: str | None = None, reader: bool = False) -> None:
        """Starts the job with two people, and takes backup 1."""
        self.server = Server(settings=settings)
        self.addCleanup(self.server.close)
        self.server.args.append(self.server.file("people.lua", code or job_code()))
        self.server.args += [self.server.file("reader.lua", READER)] if reader else []
        self.backups = f"{self.server.folder}/backups"
        self.server.start()
        register(self.server, "ann")
        register(self.server, "bob")
        until("it is read", lambda: not reader or len(self.ids("reader", "mails")) == 2)
        self.leat("backup", self.backups)

    def leat(self, *args: str, code: int = 0, fail: str = "") -> Any:
        return leat(*args, "--data", self.server.data, code=code, env={"LEAT_FAIL": fail})

    def export(self, name: str = "list.json") -> str:
        return str(self.server.file(name, self.leat("purge", "people", "--export").out))

    def listed(self) -> list[tuple[str, bool]]:
        items = json.loads(Path(self.export("now.json")).read_text())["erasures"]
        return sorted((x["id"], x["purged"]) for x in items)

    def restore(self, *args: str, code: int = 0, fail: str = "") -> Any:
        self.server.terminate()
        if "--job" not in args:
            shutil.rmtree(self.server.data, ignore_errors=True)
        return self.leat("restore", self.backups, *args, code=code, fail=fail)

    def lose_erasure(self, *args: str, fail: str = "") -> None:
        forget(self.server, "ann")
        self.restore("--erasures", self.export(), *args, fail=fail)

    def kill_at(self, point: str) -> None:
        self.server.env = {"LEAT_FAIL": f"{point}=kill"}
        self.server.launch()
        self.assertEqual(self.server.process.wait(120), -9, self.server.trace())
        self.server.env = {}

    def change(self, code: str) -> None:
        self.server.terminate()
        self.server.file("people.lua", code)
        self.server.start()

    def ids(self, job: str = "people", table: str = "contacts") -> list[str]:
        return list(self.leat("query", job, f"select id from {table} order by 1").out.split()[1:])

    def found(self, who: str = "ann") -> set[str]:
        return places(self.server.data, marker(who))

    def expect_erased(self) -> None:
        self.assertEqual((self.found(), self.ids()), (set(), ["bob"]))
        self.assertIn("topic people.events", self.found("bob"))


class Lists(Case):
    def test_an_export_has_no_values_and_needs_only_the_topics(self) -> None:
        self.begin(job_code(more=LEAVE))
        forget(self.server, "bob")
        purge(self.server)
        command(self.server, "ann/leave")
        self.assertEqual(self.listed(), [("ann", False), ("bob", True)])
        text = Path(self.export()).read_text()
        self.assertNotIn(marker("ann"), text)
        self.server.kill()
        self.assertEqual(Path(self.export()).read_text(), text)
        shutil.rmtree(f"{self.server.data}/jobs")
        self.assertEqual(self.listed(), [("ann", False), ("bob", False)])
        self.leat("purge", "nobody", "--export", code=1)
        for segment in Path(self.server.data).glob("topics/*/0/*.log"):
            segment.write_bytes(segment.read_bytes().replace(b"Registered", b"Rxgistered"))
        self.assertIn("incomplete", self.leat("purge", "people", "--export", code=1).err)
        self.restore("--erasures", f"{self.server.folder}/list.json")
        self.server.start()
        self.assertEqual(self.found(), set())
        self.assertEqual(*([x["events"] for x in json.loads(t)["erasures"]]
                           for t in (text, Path(self.export()).read_text())))

    def test_a_bad_list_is_refused_and_a_missing_one_is_warned_of(self) -> None:
        self.begin()
        foreign = Path(self.export()).read_text()
        self.begin()
        forget(self.server, "ann")
        self.leat("backup", self.backups)
        text = Path(self.export()).read_text()
        self.server.args.append(self.server.file("reader.lua", READER))
        self.change(job_code())
        for bad, why in (("", "incomplete"), (text[:-3], "incomplete"), (text * 2, "edited"),
                         (text.replace('"ann"', '"bob"'), "edited"), (foreign, "from cluster"),
                         (self.leat("purge", "reader", "--export").out, "not among")):
            self.assertIn(why, self.restore("--erasures", self.server.file("bad", bad), code=1).err)
            self.assertFalse(Path(self.server.data).exists())
        self.assertIn("backup 2 has later erasures", self.restore("1").err)
        self.assertIn("has personal data", self.restore("2").err)
        self.assertEqual(self.restore("1", "--erasures", self.server.file("good", text)).err, "")

    def test_a_stored_list_loses_a_field_that_becomes_personal(self) -> None:
        self.begin(job_code(more=LEAVE).replace('"email", "name" }', '"name" }'))
        register(self.server, "cat")
        command(self.server, "cat/leave")
        self.restore("--erasures", self.export())
        self.server.start()
        self.assertIn("file erasures", self.found("cat"))
        self.change(job_code())
        purge(self.server)
        self.assertEqual(self.found("cat"), set())

    def test_a_stored_hold_is_completed(self) -> None:
        """The archive has erased ann and cat, of whom it lacks cat, and is held for dan."""
        self.server = Server()
        self.addCleanup(self.server.close)
        shutil.unpack_archive(GOLDEN, self.server.folder)
        self.server.args.append(f"{self.server.folder}/people.lua")
        self.server.start()
        self.assertEqual((self.ids(), self.found("dan")), (["bob", "cat"], set()))
        self.assertEqual(self.ids(table="_leat_parked"), [])
        self.backups = f"{self.server.folder}/backups"
        self.assertIn("backup 2 has later erasures", self.restore("1").err)


class Restores(Case):
    def test_nothing_is_served_before_the_purge_through_kills(self) -> None:
        self.begin()
        forget(self.server, "ann")
        args = ("--erasures", self.export())
        self.restore(*args, code=-9, fail="purge_restore_stored=kill")
        self.leat("restore", "--serve-unerased", code=1)
        self.assertIn("has not finished", self.server.refused())
        self.leat("query", "people", "contacts", code=1)
        self.leat("restore", self.backups, *args)
        for point in ("purge_restore_sent", "purge_restore_applied", "purge_redaction_stored",
                      "purge_restore_purged", "purge_restore_ended"):
            self.kill_at(point)
            for words in ("query people contacts", "dlq list people", "replay people"):
                self.assertIn("was restored", self.leat(*words.split(), code=1).err)
        self.server.start()
        self.expect_erased()
        self.assertEqual(command(self.server, "ann/purchases", {"amount": 1})["version"], 3)
        self.assertTrue(json.loads(self.leat("purge", "people", "--status", "--json").out)["clean"])

    def test_the_hold_and_its_work_survive_power_cuts(self) -> None:
        if no_disk_here():
            self.skipTest(no_disk_here())
        disk = self.enterContext(Disk("ext4", 256))
        self.begin()
        forget(self.server, "ann")
        erasures = self.export()
        self.server.data = f"{disk.mount}/data"
        for args in (("--erasures", erasures), ("--job", "people")):
            self.restore(*args)
            for point in ("sent", "applied", "purged", "ended"):
                disk.cut()
                self.assertIn("was restored", self.leat("query", "people", "contacts", code=1).err)
                self.kill_at(f"purge_restore_{point}")
            disk.cut()
            self.server.start()
            self.expect_erased()

    def test_control_without_the_hold_the_data_is_back(self) -> None:
        self.begin()
        self.lose_erasure(fail="restore_forgets_erasures")
        self.server.start()
        self.assertEqual(self.ids(), ["ann", "bob"])

    def restore_after_new_data(self, fail: str = "") -> list[str]:
        self.begin()
        register(self.server, "cat")
        forget(self.server, "cat")
        early = self.export("early.json")
        forget(self.server, "ann")
        self.lose_erasure("--erasures", early)
        self.server.start()
        self.expect_erased()
        Path(self.server.data, "jobs/people/erasures").unlink()  # as on another node
        self.server.file("people.lua", job_code(2))
        self.leat("switch", "people", "--accept")
        self.assertEqual(self.listed(), [("ann", True), ("ann", True), ("cat", True)])
        register(self.server, "cat")
        command(self.server, "ann/email", {"address": "new@example.org"})
        self.leat("backup", self.backups)
        self.restore("--erasures", self.export(), "--erasures", early)
        self.server.env = {"LEAT_FAIL": fail}
        self.server.start()
        return self.ids()

    def test_data_from_after_an_erasure_stays(self) -> None:
        self.assertEqual(self.restore_after_new_data(), ["ann", "bob", "cat"])

    def test_control_a_repeated_erasure_hits_new_data(self) -> None:
        self.assertEqual(self.restore_after_new_data("restore_erases_twice"), ["bob"])

    def test_a_new_entity_with_an_erased_id_survives_the_restore_of_its_job(self) -> None:
        self.begin()
        register(self.server, "cat")
        forget(self.server, "cat")
        self.lose_erasure()
        self.server.start()
        register(self.server, "cat")
        self.restore("--job", "people")
        self.server.start()
        self.assertEqual(self.ids(), ["bob", "cat"])
        self.assertEqual(self.leat("purge", "people", "--export").err, "")
        self.server.terminate()
        shutil.rmtree(f"{self.server.data}/jobs")
        self.server.start()
        self.assertIn("lacks 1 of", self.leat("purge", "people", "--export").err)

    def test_the_commands_that_another_job_has_yet_to_send_come_first(self) -> None:
        self.begin()
        self.server.leat("topics", "create", "signups", "--partitions", "1")
        self.server.produce(
            "signups", {"command": "register", "id": "cat", "params": {"email": marker("cat")}},
            {"command": "forget", "id": "ann"},
            {"command": "change", "id": "ann", "params": {"address": "new"}},
            {"command": "register", "id": "dan", "params": {"email": "d"}})
        self.leat("backup", self.backups)
        self.server.args.append(self.server.file("sender.lua", SENDER))
        self.change(job_code())
        until("they are sent", lambda: "dan" in self.ids())
        forget(self.server, "cat")
        self.restore("--erasures", self.export())
        self.server.start()
        until("they are sent again", lambda: "dan" in self.ids())
        self.assertEqual(self.ids(), ["ann", "bob", "dan"])
        purge(self.server, job="sender")
        self.assertEqual(self.found("cat"), {"topic signups"})

    def test_an_erasure_that_a_saga_repeats_happens_once(self) -> None:
        self.begin(job_code(more=SAGA))
        forget(self.server, "ann")
        until("the saga has erased", lambda: len(self.listed()) == 2)
        self.restore("--erasures", self.export())
        self.server.start()
        self.assertEqual(self.found() | self.found("bob"), set())
        self.assertEqual(command(self.server, "bob/purchases", {"amount": 1})["version"], 3)
        self.assertIn("after a deadline will send that command", self.server.trace())

    def test_an_entity_whose_history_differs_is_warned_of(self) -> None:
        self.begin()
        forget(self.server, "ann")
        forget(self.server, "bob")
        erasures = self.export()
        self.leat("backup", self.backups)
        self.assertEqual(self.restore("--erasures", erasures).err, "")
        self.restore("1")
        self.server.start()
        command(self.server, "ann/email", {"address": "later"})
        self.leat("backup", self.backups)
        self.assertIn('person "ann", but lacks it', self.restore("--erasures", erasures).err)
        self.server.start()
        self.assertIn('"ann" was erased at version 1, but has version 2', self.server.trace())
        self.assertNotIn('"bob" was erased', self.server.trace())

    def test_a_namesake_does_not_hold_the_server(self) -> None:
        self.begin()
        command(self.server, "jo", {"email": f"jo{marker('ann')}@example.org",
                                    "name": marker("ann")})
        self.leat("backup", self.backups)
        self.lose_erasure()
        self.server.start()
        self.assertEqual(self.ids(), ["bob", "jo"])

    def test_all_else_is_done_before_a_kept_value_is_refused(self) -> None:
        self.begin(job_code().replace(DELETE, ""), reader=True)
        self.lose_erasure()
        for _ in range(2):
            self.assertIn("keeps erased data in table contacts", self.server.refused())
        self.leat("restore", "--serve-unerased")
        self.assertEqual(self.ids("reader", "mails"), ["bob"])
        self.server.start()

    def test_a_job_can_be_read_after_an_interrupted_restore_without_a_list(self) -> None:
        self.begin()
        self.restore()
        Path(self.server.data, "VERSION").write_text("leat restore is not finished")
        self.assertEqual(self.ids(), ["ann", "bob"])

    def test_undecided_commands_come_first(self) -> None:
        self.begin()
        file = self.server.args.pop()
        self.change(job_code())
        self.server.produce(
            "people.commands",
            {"command": "register", "id": "cat", "params": {"email": marker("cat")}},
            {"command": "forget", "id": "ann"},
            {"command": "change", "id": "ann", "params": {"address": "new"}})
        self.leat("backup", self.backups)
        self.server.args.append(file)
        self.change(job_code())
        forget(self.server, "cat")
        self.restore("--erasures", self.export())
        self.server.start()
        self.assertEqual((self.ids(), self.found() | self.found("cat")), (["ann", "bob"], set()))

    def test_the_list_has_the_fields_that_old_code_lacks(self) -> None:
        old, narrow = job_code(erases=False), job_code().replace('"email", "name" }', '"email" }')
        self.begin(old)
        self.change(narrow)
        forget(self.server, "ann")
        self.leat("backup", self.backups)
        self.change(job_code())
        erasures = self.export()
        for backup, code in (("1", old), ("2", narrow)):
            self.restore(backup, "--erasures", erasures)
            self.change(code)
            self.expect_erased()

    def test_code_that_fails_or_keeps_the_row_holds_the_server_until_it_is_fixed(self) -> None:
        self.begin()
        self.lose_erasure()
        for version, code, why in ((2, 'error("no way")', "cannot be erased: .*no way"),
                                   (3, "", "keeps erased data in table contacts")):
            self.server.file("people.lua", job_code(version).replace(DELETE, code))
            self.assertRegex(self.server.refused(), why)
        self.change(job_code(4))
        self.expect_erased()

    def test_an_operator_can_end_the_hold_and_a_producer_cannot_erase(self) -> None:
        self.begin()
        self.lose_erasure()
        file = self.server.args.pop()
        self.assertIn("--serve-unerased --job people", self.server.refused())
        self.leat("restore", "--serve-unerased", "--job", "people")
        self.server.args.append(file)
        self.server.start()
        item = json.loads(Path(self.export()).read_text())["erasures"][0]
        producer = Producer({"bootstrap.servers": self.server.address})
        producer.produce("people.commands", json.dumps(item), headers={"leat.restore": bytes(8)})
        self.assertEqual(producer.flush(60), 0)
        register(self.server, "cat")
        self.assertEqual((self.ids(), self.listed()), (["ann", "bob", "cat"], [("ann", False)]))

    def test_the_hold_outlives_the_directory_of_its_job(self) -> None:
        self.begin()
        forget(self.server, "ann")
        erasures = self.export()
        for remedy in (("--serve-unerased",), (self.backups, "--erasures", erasures)):
            self.restore("--erasures", erasures)
            shutil.rmtree(f"{self.server.data}/jobs/people")
            self.assertIn("erasures of job people has been deleted", self.server.refused())
            self.leat("restore", *remedy, "--job", "people")
            self.server.start()
        self.expect_erased()
        self.assertEqual(list(Path(self.server.data).glob("unapplied-*")), [])

    def test_a_failed_restore_of_one_job_does_not_block_another(self) -> None:
        self.begin(reader=True)
        forget(self.server, "ann")
        self.restore("--job", "people", code=-9, fail="purge_restore_stored=kill")
        self.restore("--job", "reader")
        self.server.start()
        self.assertEqual(self.ids("reader", "mails"), ["bob"])

    def test_one_job_beside_redacted_topics_is_purged_without_a_list(self) -> None:
        self.begin()
        for fail, status in ((None, 200), ("reject", 409), ("error", 500)):
            command(self.server, "ann/email", {"address": marker("ann"), "fail": fail}, status)
        self.leat("backup", self.backups)
        forget(self.server, "ann")
        purge(self.server)
        self.leat("backup", self.backups)
        self.assertNotIn("erasures_pending", self.restore("--job", "people", "--json").out)
        self.assertIn("erasures_pending", self.restore("2", "--job", "people", "--json").out)
        self.assertEqual(self.listed(), [("ann", False)])
        self.server.start()
        self.expect_erased()

    def test_the_hold_waits_for_the_decision_about_outputs(self) -> None:
        self.begin(job_code(more='person:events() :map(function(e) return { id = e.id } end) '
                                 ':to "ids"'))
        self.lose_erasure("--job", "people")
        self.assertIn("older than its published output", self.server.refused())
        self.leat("restore", "--finish", *ACCEPT)
        self.server.start()
        self.expect_erased()

    def test_a_downstream_job_deletes_its_row_first(self) -> None:
        self.begin(reader=True)
        self.lose_erasure()
        for _ in ("the whole directory", "only the reader"):
            self.kill_at("purge_restore_ended")
            self.assertIn("table mails", self.found("bob") - self.found())
            self.assertIn("job people has erased", self.restore("--job", "reader").err)

    def test_a_purge_is_announced_only_if_it_will_run(self) -> None:
        self.begin(reader=True)
        forget(self.server, "ann")
        for job, purges in (("reader", False), ("people", True)):
            said = " ".join(self.restore("--job", job).out.split())
            self.assertEqual(("Their purge" in said, "is not purged" in said), (purges, not purges))
            self.server.start()
            kept = list(Path(self.server.data).glob(f"replaced/*/jobs/{job}"))
            self.assertEqual(bool(kept), not purges)

    def back_up_only_topics(self, left_out: bool) -> str:
        """Takes backup 2 without the job's database, then erases, and returns the list."""
        self.begin()
        if left_out:  # a backup needs another job then
            self.server.leat("topics", "create", "signups", "--partitions", "1")
            self.server.args.append(self.server.file("sender.lua", SENDER))
            self.change(job_code())
            self.server.settled("sender")
        self.server.terminate()
        job = Path(self.server.data, "jobs/people")
        shutil.rmtree(job)
        if left_out:  # as in a process without a copy
            job.mkdir()
            (job / "submitted").write_text(job_code())
        self.leat("backup", self.backups)
        shutil.rmtree(job, ignore_errors=True)
        self.server.start()
        self.server.settled("people")
        forget(self.server, "ann")
        erasures = self.export()
        self.assertIn("If it has personal data", self.restore().err)
        self.assertNotIn("personal data", self.restore("--erasures", erasures).err)
        return erasures

    def test_a_list_applies_to_a_backup_with_only_the_topics(self) -> None:
        self.back_up_only_topics(left_out=False)
        self.server.start()
        self.expect_erased()

    def test_a_list_waits_for_a_job_that_the_backup_has_left_out(self) -> None:
        erasures = self.back_up_only_topics(left_out=True)
        self.assertIn("jobs/people/unrestored", self.server.refused())
        Path(self.server.data, "jobs/people/unrestored").unlink()
        self.server.start()
        self.expect_erased()
        self.restore("--erasures", erasures)
        self.restore("1", "--job", "people")
        self.server.start()
        self.expect_erased()

    def test_failed_commands_of_an_entity_that_the_backup_lacks_are_erased(self) -> None:
        self.begin(job_code(more=APPLY))
        self.server.produce("people.commands", *(
            {"command": "enrol", "id": who, "params": {"email": marker(str(who))}}
            for who in ("cat", 7, "eve")))
        for who in ("cat", "eve"):
            command(self.server, f"{who}/apply", {"email": marker(who)}, 409)
        self.leat("backup", self.backups)
        for who in ("cat", "7"):
            register(self.server, who)
            forget(self.server, who)
        self.lose_erasure()
        self.kill_at("purge_restore_applied")
        self.server.start()
        self.assertEqual(self.found("cat") | self.found("7"), set())
        self.assertLess({"table _leat_parked", "table _leat_results"}, self.found("eve"))
        self.server.produce("people.commands",
                            {"command": "enrol", "id": "cat", "params": {"email": marker("new")}})
        register(self.server, "dan")
        Path(self.server.data, "jobs/people/erasures").unlink()  # as on another node
        self.leat("backup", self.backups)
        self.restore("--erasures", self.export())
        self.server.start()
        self.assertIn("table _leat_parked", self.found("new"))

    def restore_queue(self, fail: str = "") -> Receiver:
        web = self.enterContext(Receiver())
        self.begin(job_code(more='person:events() :http "crm"'),
                   f"return {{ sinks = {{ crm = {{ http = '{web.url}' }} }} }}")
        until("both are sent", lambda: len(web.under("")) == 2)
        self.restore()  # this pauses the sink, until the next restore is accepted
        self.server.start()
        command(self.server, "ann/email", {"address": marker("ann")})
        self.leat("backup", self.backups)
        self.lose_erasure(*ACCEPT)
        self.server.env = {"LEAT_FAIL": fail}
        self.server.start()
        return web

    def test_a_restored_queue_waits_for_its_own_decision(self) -> None:
        web = self.restore_queue()
        self.assertIn("may have erased data", self.leat("restore", "--finish", "--json").out)
        self.leat("outbox", "drop", "people", "crm", "--reason", "erased", "--yes")
        purge(self.server)
        self.expect_erased()
        self.assertEqual(len(web.under("")), 2)

    def test_control_a_restored_queue_is_sent(self) -> None:
        web = self.restore_queue("restore_sends_erased")
        until("it is sent", lambda: len(web.under("")) > 2)

    def test_a_new_cluster_gets_only_purged_data(self) -> None:
        cluster = self.enterContext(Cluster(jobs={"people.lua": job_code()}))
        self.server = cluster.settle()
        self.backups = f"{self.server.folder}/backups"
        cluster.until("it has its topics",
                      lambda: self.server.get("/v1/topics/people.commands").status == 200)
        self.server.settled("people")
        register(self.server, "ann")
        self.leat("backup", self.backups)
        register(self.server, "cat")
        forget(self.server, "ann")
        forget(self.server, "cat")
        self.server = cluster.followers()[0]
        erasures = self.export()
        for node in cluster.nodes:
            node.erase()
        self.restore("--erasures", erasures)
        cluster.start().settle()
        cluster.until("it is copied", lambda: leat("nodes", "status", "--data", self.server.data,
                                                   code=None).code == 0)
        self.server = successor = cluster.followers()[0]
        cluster.hand_over(successor)
        cluster.until("it runs", lambda: self.server.get("/q/people/contacts").status == 200)
        self.assertEqual(self.listed(), [("ann", True), ("cat", True)])
        self.assertEqual(*(json.loads(Path(f).read_text())["cluster"]
                           for f in (erasures, self.export("now.json"))))
        self.assertEqual([places(n.data, marker("ann")) for n in cluster.nodes], [set()] * 3)


if __name__ == "__main__":
    main()
