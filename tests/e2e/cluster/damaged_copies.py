#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Damages one node's files of a job. No wrong total is served, and the node repairs its copy."""
import sqlite3
import sys
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.records import flip_a_bit
from tests.support.cluster_job_case import ClusterJobCase, job_code
from tests.support.copy_damage import (
    DAMAGED,
    INTACT,
    KEY,
    TOTAL,
    directory,
    file_with,
    flip,
    is_repaired,
    verify,
)
from tests.support.hosting_cases import FlippedBits
from tests.support.runner import needs_test_build
from tests.support.server import leat, main

READS = (["query", "sums", "select total from sums"], ["replay", "sums"])
OTHER_READS = (["dlq", "list", "sums"], ["inputs", "sums"], ["outbox", "sums"])


class DamagedCopies(FlippedBits, ClusterJobCase):
    def start(self, switches=None, args=()):
        self.create(*args, env={"LEAT_FAIL": switches} if switches else None).start()
        self.victim, self.other = self.cluster.followers()
        self.send(self.other, TOTAL, key=KEY)
        self.expect(self.other)

    def expect_repair(self):
        """Lets the damaged node lead and write, and then another one."""
        self.lead(self.victim)
        self.expect(self.victim)
        self.until("the copy is repaired", lambda: is_repaired(self.victim))
        self.send(self.victim, 1)
        self.expect(self.victim)
        self.lead(self.other)
        self.expect(self.other)
        for node in self.cluster.nodes:
            self.assertEqual("Check the disk" in Path(node.trace_path).read_text(),
                             node is self.victim, node.trace())

    @needs_test_build
    def test_control_without_the_checks_the_wrong_total_is_served(self):
        self.start("no_page_guard,no_standby_scrub")
        flip(self.victim)
        self.lead(self.victim)
        self.assertEqual(self.query(self.victim), [{"total": TOTAL ^ 1}])

    def test_a_stopped_standby(self):
        self.start()
        self.until("the copy has the row", lambda: file_with(self.victim, KEY.encode()))
        self.stop_with_checksums()
        self.assertEqual(verify(self.victim)["state"], "sound")
        flip(self.victim)
        self.assertEqual([f["kind"] for f in verify(self.victim)["findings"] if f["damage"]],
                         ["damaged copy"])
        self.victim.start()
        self.expect_repair()

    def test_a_running_owner_and_leat_verify(self):
        self.start()
        self.until("the copy has the row", lambda: file_with(self.victim, KEY.encode()))
        self.lead(self.victim)
        self.expect(self.victim)
        self.until("the copy is compared", lambda: verify(self.victim)["copies_not_compared"] == 0)
        flip(self.victim)

        def is_found():  # the periodic scrub may come first
            report = verify(self.victim)
            is_damaged = file_with(self.victim, DAMAGED) is not None
            if report["state"] == "sound" and report["copies_not_compared"] == 0:
                self.assertFalse(is_damaged)
            return not is_damaged or any(f["kind"] == "damaged copy" for f in report["findings"])

        self.until("the damage is found", is_found)
        self.expect_repair()

    def test_a_backup_does_not_copy_damage(self):
        self.start()
        self.until("the copy has the row", lambda: file_with(self.victim, KEY.encode()))
        self.lead(self.victim)
        self.expect(self.victim)
        flip(self.victim)
        backups, restored = (Path(self.victim.folder, name) for name in ("backups", "restored"))
        self.until("a backup succeeds",
                   lambda: self.command(self.cluster.leader(), "backup", str(backups),
                                        code=None).code == 0)
        self.victim.data, data = str(restored), self.victim.data
        self.command(self.victim, "restore", str(backups))
        self.assertIsNotNone(file_with(self.victim, KEY.encode()))
        self.assertIsNone(file_with(self.victim, DAMAGED))
        self.victim.data = data

    def test_verify_names_the_copy_of_a_killed_node(self):
        self.start()
        self.until("the copy has the row", lambda: file_with(self.victim, KEY.encode()))
        self.victim.kill()
        report = verify(self.victim)
        self.assertEqual(report["copies_not_compared"], 1)
        self.assertIn(("not compared", False, str(directory(self.victim))),
                      [(f["kind"], f["damage"], f["file"]) for f in report["findings"]])
        self.assertIn("only as far as it could be compared",
                      self.command(self.victim, "verify").out)

    def stop_with_checksums(self):
        def is_compared():
            return verify(self.victim)["copies_not_compared"] == 0

        self.until("the copy has checksums", is_compared)
        self.victim.terminate()
        self.assertTrue(is_compared())

    def stop_as_owner(self, factor=1):
        self.lead(self.victim)
        self.expect(self.victim, factor)
        self.stop_with_checksums()
        self.command(self.victim, "query", "sums", "select 1")

    def test_query_and_replay_warn_of_damage_in_a_stopped_owners_copy(self):
        self.start()

        def warnings():
            return ["may be wrong" in self.command(self.victim, *command, code=None).err
                    for command in (["query", "sums", "select * from sums"], ["replay", "sums"])]

        self.stop_as_owner()
        self.assertEqual(warnings(), [False, False])
        flip(self.victim)
        self.assertEqual(warnings(), [True, True])
        self.expect_reads_warn("did not match the checksum in page", self.all_reads())
        settings = self.victim.file("plan.lua", f"""return {{ data = "{self.victim.data}",
                                                kafka = {{ "{self.other.address}" }} }}""")
        self.assertIn("may be wrong", leat(*self.all_reads()[-1], "--settings", settings, code=None,
                                           env={"LEAT_DATA": self.other.data}).err)

    @needs_test_build
    def test_all_commands_check_the_pages_of_a_running_owner(self):
        self.start("keeps_damaged_pages")
        self.own_the_row()
        path = directory(self.victim) / "1.db"
        with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
            [[page]] = db.execute("select max(pageno) from dbstat where name = 'sqlite_schema'")
            [[page_bytes]] = db.execute("pragma page_size")
        flip_a_bit(path, page * page_bytes - 3)  # every connection reads the schema
        self.expect_reads_warn(f"1.db did not match the checksum in page {page}", self.all_reads())

    @needs_test_build
    def test_commands_check_the_file_versions(self):
        self.start("keeps_damaged_pages")
        for node in self.cluster.nodes:
            node.file("sums.lua", job_code(3, "2 * n"))

        def expect_checks():
            versions = directory(self.victim) / "versions"
            intact = versions.read_text()
            self.until("a query is silent", lambda: (
                done := self.command(self.victim, *READS[0], code=None)).code == 0 and
                "warning: " + self.victim.data not in done.err)
            versions.write_text(intact.replace("answers 3", "answers 1"))
            self.expect_reads_warn("versions was changed or removed", self.all_reads())
            versions.unlink()
            self.expect_reads_warn("versions was changed or removed")
            versions.write_text(intact)

        self.command(self.other, "switch", "sums", "--accept")
        self.assertEqual(self.query(self.other), [{"total": 2 * TOTAL}])
        self.lead(self.victim)
        self.query(self.victim)
        expect_checks()
        self.stop_as_owner(factor=2)
        expect_checks()

    def own_the_row(self):
        """Lets the victim take over, so that the row is in its database and not in its WAL."""
        self.until("the copy has the row", lambda: file_with(self.victim, INTACT))
        self.lead(self.victim)
        self.expect(self.victim)

    def expect_reads_warn(self, warning, reads=READS):
        for read in reads:
            self.until(f"{read} warns: {warning}", lambda r=read: warning in self.command(
                self.victim, *r, code=None).err)

    def all_reads(self):
        return (*READS, *OTHER_READS, ["plan", str(Path(self.victim.folder, "sums.lua"))])

    def expect_reads_are_silent(self):
        for read in (*READS, *OTHER_READS):
            self.until(f"{read} is silent", lambda r=read: (
                done := self.command(self.victim, *r, code=None)).code == 0 and not done.err)

    @needs_test_build
    def test_query_and_replay_check_the_pages_of_a_running_owner(self):
        self.start("keeps_damaged_pages")  # or its scrub would race with the commands
        self.own_the_row()
        self.expect_reads_are_silent()
        for query in ("instance=../jobs/sums&file=1.db", "instance=sums&file=../sums/1.db",
                      "instance=sums&file=9.db&page=-1"):
            self.assertEqual(self.victim.request("GET", f"/v1/scrub/checksums?{query}").json,
                             {"checksums": None})
        flip(self.victim)
        self.expect_reads_warn("1.db did not match the checksum in page")

    @needs_test_build
    def test_commands_check_the_wal_of_a_running_owner(self):
        self.create(env={"LEAT_FAIL": "keeps_damaged_pages"}).start()
        self.victim = self.cluster.leader()
        self.send(self.victim, 1)
        self.expect(self.victim)
        with closing(sqlite3.connect(f"file:{directory(self.victim)}/1.db?mode=ro",
                                     uri=True)) as reader:
            reader.execute("begin")  # a reader keeps later commits in the WAL
            reader.execute("select * from sums").fetchall()
            self.send(self.victim, TOTAL, key=KEY)
            self.query(self.victim)
            self.expect_reads_are_silent()
            flip(self.victim, ["1.db-wal"])
            self.expect_reads_warn("did not match the checksum in the WAL's frame")
            backups = str(Path(self.victim.folder, "backups"))
            self.until("a backup is refused", lambda: "the WAL's frame" in self.command(
                self.victim, "backup", backups, code=None).err)

    def test_query_and_replay_warn_that_a_killed_owners_copy_is_not_compared(self):
        # They give the same warning if the server does not respond within 5 s.
        self.start()
        self.own_the_row()
        self.victim.kill()
        self.expect_reads_warn("could not be compared with its checksums", self.all_reads())
        self.assertIn(str(TOTAL), self.command(self.victim, *READS[0]).out)

    def test_the_copies_of_shards_are_scrubbed_and_repaired(self):
        self.create("--shards", "sums=2").start()
        victim = self.cluster.followers()[0]
        self.send(victim, TOTAL, key=KEY)

        def is_sound():
            report = verify(victim)
            return report["state"] == "sound" and report["copies_not_compared"] == 0

        def has_found(shard):  # the periodic scrub may come first
            named = [f["file"] for f in verify(victim)["findings"] if f["kind"] == "damaged copy"]
            self.assertIn(named, ([], [str(shard)]))
            return named or (shard / "1.db.discarded").exists()

        for leads in (False, True):
            shard = self.until("the copy has the row", lambda: file_with(victim, INTACT)).parent
            if leads:
                self.lead(victim)
            self.assertEqual(self.query(victim), [{"total": TOTAL}])
            self.until("both copies are compared", is_sound)
            self.assertEqual(sorted(c["instance"] for c in victim.get("/v1/scrub").json["copies"]),
                             ["sums/0of2", "sums/1of2"])
            if leads:
                self.until("a query checks the pages of both shards", lambda: (
                    done := self.command(victim, "query", "sums", "total", code=None)
                ).code == 0 and not done.err)
            (shard / "1.db.discarded").unlink(missing_ok=True)
            flip(victim)
            self.until("the damage is found", lambda s=shard: has_found(s))
            self.until("the copy is repaired", lambda: is_repaired(victim) and is_sound())
            self.assertEqual(self.query(victim), [{"total": TOTAL}])
            self.assertEqual([path.parent for path in directory(victim).rglob("1.db.discarded")],
                             [shard])

    def stop_with_unchecked_record(self):
        """Stops the victim at feature level 1, and returns its file `submitted`."""
        self.start(args=["--hold-level"])
        submitted = directory(self.victim) / "submitted"
        self.until("the file is recorded", submitted.exists)
        self.victim.terminate()
        self.assertTrue(submitted.read_bytes().startswith(b"leat submitted code 1"))
        return submitted

    def test_a_damaged_record_without_a_checksum_reverts_nothing(self):
        submitted = self.stop_with_unchecked_record()
        intact = submitted.read_bytes()
        self.other.file("sums.lua", job_code(more='query "later" { sql = "select 1 as n" }'))
        self.command(self.other, "reload", "sums")
        for damaged in (intact.replace(b"total", b"tntal", 1), intact[:-20]):
            submitted.write_bytes(damaged)
            self.victim.start()
            self.until("the file is recorded again", lambda: submitted.read_bytes() == intact)
            self.assertEqual(self.query(self.victim, "/q/sums/later"), [{"n": 1}])
            self.victim.terminate()
        self.assertIn("has no checksum and may be damaged",
                      Path(self.victim.trace_path).read_text())

    def test_an_edit_of_one_bit_is_deployed_at_feature_level_1(self):
        self.stop_with_unchecked_record()
        self.victim.file("sums.lua", job_code().replace('"live"', '"hive"'))
        self.victim.start()
        self.assertEqual(self.query(self.victim, "/q/sums/hive"), [{"total": TOTAL}])

    def test_a_damaged_record_of_the_submitted_code_reverts_nothing(self):
        self.start()
        submitted = directory(self.victim) / "submitted"
        self.until("the level has risen", lambda: self.victim.get("/status").json["level"] > 1)
        self.command(self.victim, "reload", "sums")
        self.until("the file is recorded with a checksum",
                   lambda: submitted.read_bytes().startswith(b"leat submitted code 2"))
        self.victim.terminate()
        submitted.write_bytes(submitted.read_bytes().replace(b"total", b"tntal"))
        self.other.file("sums.lua", job_code(more='query "later" { sql = "select 1 as n" }'))
        self.command(self.other, "reload", "sums")
        self.victim.start()
        self.until("the file is recorded again", lambda: b"tntal" not in submitted.read_bytes())
        self.lead(self.victim)
        self.assertEqual(self.query(self.victim, "/q/sums/later"), [{"n": 1}])

    def test_the_files_that_are_not_replicated(self):
        self.start()
        submitted, owner = (directory(self.victim) / name for name in ("submitted", "owner"))
        faults = (lambda text: text[:len(text) // 2],
                  lambda text: text.replace(b"total", b"tntal").replace(b"127", b"126"),
                  lambda text: None)
        for fault in faults:
            self.until("the file is recorded", submitted.exists)
            self.victim.terminate()
            for path in filter(Path.exists, (submitted, owner)):
                text = fault(path.read_bytes())
                path.unlink()
                if text is not None:
                    path.write_bytes(text)
            self.victim.start()
            self.lead(self.victim)
            self.send(self.victim, 1)
            self.expect(self.victim)


if __name__ == "__main__":
    main()
