#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A skip or an edit amends the input of every version and restore, until a user undoes it."""
import json
import os
import shutil
import sys
import tarfile
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.jobs import table_bounds
from tests.e2e.operate.monitoring import remove_before
from tests.support import erasure
from tests.support.server import ROOT, Server, leat, main, until
from tests.support.webhook_receiver import Receiver, Response

GOLDEN = ROOT / "tests/golden/data/amended-input-1.tar.gz"
SETTINGS = """return { shards = { j = %d }, topics = { out = { partitions = 1 },
  a = { partitions = %d, retention = 'forever' }, dead = { partitions = 1 } } }"""
JOB = """job "j" { version = %d, edition = 4, %s }
local t = table "t" "k text primary key, n integer"
local all = from "a"
local valid = all :map(function(v) assert(v.n < %d, "too much") return v end)
valid :into(t)
"""
OUTPUT = 'valid :to "out"\n'
COUNT = 'all :by "k" :aggregate { n = count() } :into "counts"\n'
NOTES = """from "in" :map(function(v) assert(v.n < 10) return { k = v.k } end)
  :into(table "notes" "k text primary key")"""
ANN = erasure.marker("ann")
LENIENT = 1000
AS_SENT = {"ann": 100, "bob": 200, "cy": 1}
AMENDED = {"bob": 2, "cy": 1}


class Case(table_bounds.Case):
    """Version 1 fails on ann's and bob's records, and later ones would accept them."""

    shards, options, more = 1, "", ""

    def begin(self, fail: str = "") -> None:
        self.server = Server(settings=SETTINGS % (self.shards, self.shards),
                             env={"LEAT_FAIL": fail})
        self.addCleanup(self.server.close)
        self.days, self.version = 0, 1
        self.files = Path(self.server.data, "jobs/j")
        self.backups = Path(self.server.folder, "backups")
        self.server.args.append(self.write(10))
        self.server.start()

    def write(self, limit: int) -> str:
        options = 'shards = "by key", ' * (self.shards > 1) + self.options
        return str(self.server.file("j.lua", JOB % (self.version, options, limit) + self.more))

    def deploy(self, *flags: str, limit: int = LENIENT, code: int = 0) -> str:
        self.version += 1
        self.write(limit)
        return self.leat("switch", "j", *flags, code=code)

    @property
    def merge(self) -> list[str]:
        return ["--merge", "select * from rows"] * (self.shards > 1)

    def put(self, **values: int) -> None:
        position = self.server.produce("a", *({"k": k, "n": n} for k, n in values.items()), key="k")
        self.server.leat("query", "j", "select 1 from t", "--min-position", position, *self.merge)

    def dlq(self, verb: str, *args: Any, code: int = 0) -> str:
        return self.leat("dlq", verb, "j", *args, code=code)

    def remote(self, verb: str, *args: Any) -> str:
        return str(leat("dlq", verb, "j", *args, "--http", self.server.http,
                        "--token-file", self.server.file("token", self.server.token)).out)

    def listed(self, *args: str) -> dict[str, Any]:
        return {r["key"]: r for r in json.loads(self.dlq("list", "--json", *args))}

    def amend(self) -> None:
        self.dlq("skip", "--key", "ann", "--reason", "a test order")
        self.dlq("edit", "--key", "bob", "--find", "200", "--replace", "2", "--retry")
        self.expect(AMENDED)

    def given_amended(self, fail: str = "") -> None:
        self.begin(fail)
        self.put(**AS_SENT)
        self.amend()

    def rows(self, *args: str) -> dict[str, int]:
        out = self.server.leat("query", "j", "select k, n from t", "--csv", *self.merge, *args).out
        return {k: int(n) for k, n in (line.split(",") for line in out.split()[1:])}

    def expect(self, rows: dict[str, int]) -> None:
        until(lambda: f"{rows}, not {self.rows()}\n{self.server.trace()}",
              lambda: self.rows() == rows)

    def undo_both(self) -> None:
        self.dlq("undo", "--skipped", "--all")
        self.dlq("undo", "--edited", "--all")


class Undo(Case):
    def test_a_skipped_record_is_parked_again_and_does_not_overwrite(self) -> None:
        self.given_amended()
        self.put(ann=3)
        self.assertIn("would restore 1 record", self.dlq("undo", 1, "--dry-run"))
        self.assertEqual(self.listed(), {})
        self.assertIn("1 skipped record is parked again", self.dlq("undo", 1))
        self.server.wait_job("j", lambda j: j["parked"] == 1)
        self.assertIn("too much", self.dlq("list"))
        self.assertIn("overtaken", self.dlq("edit", 1, "--find", 100, "--replace", 4, "--retry"))
        self.assertIn("was skipped for a while", self.dlq("list"))
        self.dlq("retry", 1, "--overwrite")
        self.expect(AMENDED | {"ann": 4})
        self.assertIn("each as it was logged", self.leat("replay", "j", "--exact"))

    def test_control_without_its_mark_it_overwrites(self) -> None:
        self.given_amended("undone_skip_overwrites")
        self.put(ann=3)
        self.dlq("undo", 1)
        self.dlq("edit", 1, "--find", 100, "--replace", 4, "--retry")
        self.assertEqual(self.rows()["ann"], 4)

    def test_an_undone_edit_changes_only_later_versions(self) -> None:
        self.given_amended()
        self.assertRegex(self.dlq("list", "--edited"), r'2 +a/0@1 +bob +edited +\{"k": ?"bob"')
        self.assertIn("the current results stay as they are", self.dlq("undo", 2))
        self.assertEqual((self.rows(), self.listed("--edited")), (AMENDED, {}))
        self.assertIn("no parked record", self.dlq("undo", 2, code=1))
        self.put(cy=1)
        self.assertIn("each as it was logged", self.leat("replay", "j", "--exact"))
        self.deploy("--accept", limit=11)
        self.assertEqual((self.rows(), list(self.listed())), ({"cy": 1}, ["bob"]))

    def test_a_replay_repeats_an_undo_with_a_retry(self) -> None:
        self.given_amended()
        self.deploy()
        self.assertIn("1  reprocessed", self.dlq("undo", 1, "--retry", "--overwrite"))
        commit = self.sql("select max(id) from _leat_commits")[0][0]
        self.put(ann=5)
        self.assertIn("each as it was logged", self.leat("replay", "j", "--exact"))
        self.assertEqual(self.rows("--at", f"commit:{commit}"), AMENDED | {"ann": 100})

    def test_without_a_server(self) -> None:
        self.given_amended()
        self.server.terminate()
        said = json.loads(self.dlq("undo", 1, 2, "--json"))
        self.assertEqual((said["parked"], said["for_later_versions"], said["by"]),
                         ([1], [2], "file"))
        self.server.start()
        self.deploy()
        self.expect(AS_SENT)

    def test_the_route_needs_a_field_that_older_servers_reject(self) -> None:
        def undo(**more: Any) -> Any:
            body = {"do": "undo", "job": "j", "ids": [1, 2], **more}
            answer = self.server.request("POST", "/v1/parked/decisions", body).json
            return [r["outcome"] for r in answer["results"]]

        self.given_amended()
        edited, = self.server.get("/v1/parked?state=edited").json["items"]
        self.assertEqual((edited["id"], edited["state"]), (2, "edited"))
        self.assertEqual(undo(), ["skipped", "gone"])
        self.assertEqual(undo(resolved=True), ["undone", "undone"])
        self.assertEqual(undo(resolved=True), ["edited", "gone"])

    def test_with_shards_through_the_server(self) -> None:
        self.shards = 2
        self.given_amended()
        edited, = json.loads(self.remote("list", "--edited", "--json"))
        self.assertEqual(edited, self.listed("--edited")["bob"])
        self.assertIn("later versions of j read the original", self.remote("undo", edited["id"]))
        begun = self.server.request("POST", "/v1/parked/decisions", {
            "do": "undo", "job": "j", "where": {"state": "skipped"}, "resolved": True})
        self.assertEqual(begun.status, 202, begun.body)
        until("the undo", self.listed)
        self.deploy("--accept")
        self.expect(AS_SENT)

    def test_a_held_version_starts_again(self) -> None:
        self.more = OUTPUT
        self.given_amended()
        self.deploy("--hold", code=4)
        self.undo_both()
        self.leat("switch", "j", "--accept")
        self.expect(AS_SENT)
        self.server.settled("j")
        self.assertEqual([v["n"] for v in self.server.consume("out")], [1, 2, 100])

    def test_a_rollback_is_held(self) -> None:
        self.given_amended()
        self.deploy()
        self.undo_both()
        self.assertIn("switch-over-parked", self.leat("rollback", "j", code=4))

    def test_actions_that_a_state_migration_has_inherited(self) -> None:
        self.given_amended()
        self.options, self.more = "rebuild = { carry = true }", COUNT
        self.deploy(limit=10)
        self.assertEqual(self.journalled("inherited-edit") + self.journalled("edit"), 1)
        self.dlq("undo", self.listed("--edited")["bob"]["id"],
                 self.listed("--skipped")["ann"]["id"])
        self.assertEqual((list(self.listed()), self.listed("--edited")), (["ann"], {}))
        self.options = ""
        self.deploy("--accept")
        self.expect(AS_SENT)

    def test_a_superseded_version_of_a_row_stays_skipped(self) -> None:
        self.start('from "a" { changelog = true }'
                   ' :into(table "t" "k integer primary key, n integer check (n < 10)")')
        self.send("a", k=1, n=100)
        self.send("a", k=1, n=1)
        self.assertIn("a newer version of its row", self.dlq("undo", 1, code=1))
        self.assertIn("no skip that can be undone", self.dlq("undo", "--skipped", "--all"))

    def test_a_delivery_stays_skipped(self) -> None:
        receiver = self.enterContext(Receiver(lambda r: Response(400, b"")))
        self.settings = table_bounds.SETTINGS.replace(
            "topics", f"sinks = {{ crm = {{ http = '{receiver.url}' }} }}, topics")
        self.start('from "a" :http "crm"')
        self.send("a", k=1)
        until("it is parked", self.listed)
        self.dlq("skip", 1, "--reason", "a test")
        self.assertIn("it is a delivery", self.dlq("undo", 1, code=1))


class Versions(Case):
    def test_control_without_inheritance_the_records_come_back(self) -> None:
        self.given_amended("actions_not_inherited")
        self.deploy("--accept")
        self.assertEqual(self.rows(), AS_SENT)

    def test_the_golden_journal_is_read(self) -> None:
        """It is from a restore. The job has yet to read ann's and bob's records again."""
        self.begin()
        if os.environ.get("RECORD") and not GOLDEN.exists():
            self.put(dee=400)
            self.dlq("skip", 1, "--reason", "by mistake")
            self.deploy(limit=11)
            self.dlq("undo", 1)
            self.leat("backup", self.backups)
            self.put(**AS_SENT)
            self.amend()
            self.server.terminate()
            self.leat("restore", self.backups, "--job", "j")
            shutil.rmtree(Path(self.server.data, "replaced"))
            with tarfile.open(GOLDEN, "w:gz") as archive:
                archive.add(self.server.data, "data")
        self.server.terminate()
        shutil.rmtree(self.server.data)
        with tarfile.open(GOLDEN) as archive:
            archive.extractall(self.server.folder)
        self.version = 2
        self.write(11)
        for kind in "keep", "undo", "inherited-skip", "inherited-edit":
            self.assertGreater(self.journalled(kind), 0, kind)
        self.server.start()
        self.expect(AMENDED)
        self.assertEqual((list(self.listed()), list(self.listed("--skipped"))), (["dee"], ["ann"]))
        self.assertIn("each as it was logged", self.leat("replay", "j", "--exact"))


class Restore(Case):
    def restore(self) -> str:
        self.server.terminate()
        said = self.leat("restore", self.backups, "--job", "j")
        self.server.start()
        return " ".join(said.split())

    def check(self, is_parked_in_backup: bool) -> None:
        self.begin()
        self.put(**(AS_SENT if is_parked_in_backup else {"cy": 1}))
        self.server.settled("j")
        self.leat("backup", self.backups)
        if not is_parked_in_backup:
            self.put(ann=100, bob=200)
        self.amend()
        self.server.settled("j")
        self.assertIn("It keeps 2 later skips or edits", self.restore())
        if self.more:
            self.server.wait_job("j", lambda j: j["state"] == "stopped")
            self.leat("outbox", "match", "j", "--reason", "a test")
        self.put(dee=4)
        self.expect(AMENDED | {"dee": 4})
        self.assertEqual((self.listed(), list(self.listed("--skipped"))), ({}, ["ann"]))
        if self.more:
            self.server.settled("j")
            self.assertEqual([v["n"] for v in self.server.consume("out")], [1, 2, 4])
            self.assertEqual(len(self.server.consume("dead")), 2)
            self.assertEqual(self.count("_leat_repeats"), 0)

    def test_later_actions_are_kept(self) -> None:
        for self.shards, is_parked_in_backup in (1, True), (1, False), (2, True), (2, False):
            self.check(is_parked_in_backup)

    def test_outputs_and_dead_letters_are_matched(self) -> None:
        self.options, self.more = 'errors = { dead = "dead" }', OUTPUT
        for is_parked_in_backup in True, False:
            self.check(is_parked_in_backup)

    def test_a_later_undo_is_kept(self) -> None:
        self.given_amended()
        self.leat("backup", self.backups)
        self.undo_both()
        self.restore()
        self.assertEqual((list(self.listed()), self.listed("--edited")), (["ann"], {}))
        self.put(cy=1)
        self.assertIn("each as it was logged", self.leat("replay", "j", "--exact"))

    def test_an_unreadable_file_is_reported(self) -> None:
        for damage in "header", "pages", "missing":
            self.begin()
            self.put(**AS_SENT)
            self.leat("backup", self.backups)
            self.amend()
            self.server.terminate()
            file = self.files / "1.db"
            data = file.read_bytes()
            file.write_bytes(data[:8192 * (damage == "pages")].ljust(len(data), b"x"))
            if damage == "missing":
                file.unlink()
            self.assertIn("Its previous database cannot be read", self.restore(), damage)
            self.assertEqual(list(self.listed()), ["ann", "bob"])


class Purge(Case):
    def holders(self, text: str) -> list[str]:
        """Returns the kinds of the journal's rows that have the text."""
        return [kind for kind, in self.sql(
            "select kind from _leat_journal where subject not null"
            f" and instr(content, cast('{text}' as blob)) order by 1")]

    def test_actions_that_a_new_version_has_applied(self) -> None:
        def save(version: int) -> str:
            return str(s.file("people.lua", erasure.job_code(version, more=NOTES)))

        s = self.server = Server(command="run", settings="return { partitions = 1 }")
        self.addCleanup(s.close)
        s.args.append(save(1))
        s.start().leat("topics", "create", "in")
        s.settled("people")
        erasure.register(s, "ann")
        s.produce("in", {"k": "a", "n": 100}, {"k": "b", "n": 200}, key="k")
        s.wait_job("people", lambda j: j["parked"] == 2)
        self.leat("dlq", "skip", "people", 1, "--reason", f"{ANN} has called")
        self.leat("dlq", "edit", "people", 2, "--find", 200, "--replace", f'2,"by":"{ANN}"',
                  "--retry")
        save(2)
        self.leat("switch", "people")
        erasure.forget(s, "ann")
        self.assertEqual([n["count"] for n in erasure.purge(s, code=4)["kept"]], [1])
        self.files, self.version = Path(s.data, "jobs/people"), s.job("people")["version"]
        self.assertEqual(self.holders(ANN), ["edit"])
        self.assertIn("a purge has removed its value",
                      self.leat("dlq", "undo", "people", 1, code=1))

    def test_inherited_actions_and_kept_records(self) -> None:
        """Replays need an edit, so it stays and is counted, whether it is inherited or not."""
        self.given_amended()
        self.options = "rebuild = { carry = true }"
        self.more = 'from "dead" :into(table "more" "k text primary key")'
        self.deploy(limit=10)
        kept = erasure.purge(self.server, job="j", code=None)["kept"]
        self.assertEqual(self.holders("bob"), ["inherited-edit"])
        self.assertEqual([n["count"] for n in kept if n["kind"] == "journal"], [2])
        self.options = ""
        self.deploy()
        erasure.purge(self.server, job="j", code=None)
        self.assertEqual(self.holders("removed by a purge"), ["keep", "keep"])
        self.expect(AMENDED)


class Bound(Case):
    rebuild = ""

    def check(self, applies: bool) -> None:
        """Input a loses its records all the time, and b only at the end."""
        job = table_bounds.PLAIN
        self.start(job)
        self.server.leat("topics", "create", "c")
        self.send("a", k=0)
        self.send("b", k=1, bad=True)
        end = self.send("b", k=2, bad=True)
        self.dlq("skip", 1, "--reason", "bad")
        self.dlq("edit", 2, "--find", "true", "--replace", "null", "--retry")
        self.rebuild = "carry = true"
        self.switch(job + '\nfrom "c" :into(table "more" "k text primary key")')
        if applies:
            self.rebuild = ""
            self.switch(job.replace("not v.bad", "true"))
        self.assertEqual(self.journalled("edit" if applies else "inherited-edit"), 1)
        for k in range(3, 6):
            self.pass_days(16)
            remove_before(self.server, "a", self.send("a", k=k))
        self.assertEqual((list(self.listed("--skipped")), list(self.listed("--edited"))),
                         (["1"], ["2"]))
        remove_before(self.server, "b", end)
        self.pass_days(2)
        self.send("a", k=6)
        self.assertEqual(self.count("_leat_journal where subject not null"), 0)

    def save(self, job: str) -> str:
        options = f"version = {self.version}, edition = 4, rebuild = {{ {self.rebuild} }}"
        return str(self.server.file("j.lua", f'job "j" {{ {options} }}\n{job}'))

    def test_applied_actions_stay_as_long_as_their_records(self) -> None:
        self.check(True)

    def test_inherited_actions_stay_as_long_as_their_records(self) -> None:
        self.check(False)


if __name__ == "__main__":
    main()
