#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Damages one node's files of a job. No wrong total is served, and the node repairs its copy."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.cluster_job_case import ClusterJobCase, job_code
from tests.support.copy_damage import (
    DAMAGED,
    KEY,
    TOTAL,
    directory,
    file_with,
    flip,
    is_repaired,
    verify,
)
from tests.support.runner import needs_test_build
from tests.support.server import main


class DamagedCopies(ClusterJobCase):
    def start(self, switches=None):
        self.create(env={"LEAT_FAIL": switches} if switches else None).start()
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

    def test_a_running_standby(self):
        self.start()
        flip(self.victim)
        self.expect_repair()

    @needs_test_build
    def test_control_without_the_checks_the_wrong_total_is_served(self):
        self.start("no_page_guard,no_standby_scrub")
        flip(self.victim)
        self.lead(self.victim)
        self.assertEqual(self.query(self.victim), [{"total": TOTAL ^ 1}])

    def test_a_stopped_standby(self):
        self.start()

        def has_stored_checksums():
            if not self.victim.is_running():
                self.victim.start()
            self.query(self.victim)
            self.cluster.in_sync()
            self.victim.terminate()
            return verify(self.victim)["copies_not_compared"] == 0 and file_with(
                self.victim, KEY.encode())

        self.until("the node has stopped with checksums", has_stored_checksums)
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

    def test_query_and_replay_warn_of_damage_in_a_stopped_owners_copy(self):
        self.start()

        def has_stopped_as_owner():
            if not self.victim.is_running():
                self.victim.start()
            self.lead(self.victim)
            self.expect(self.victim)
            self.victim.terminate()
            return (verify(self.victim)["copies_not_compared"] == 0 and
                    self.command(self.victim, "query", "sums", "select 1", code=None).code == 0)

        def warnings():
            return ["may be wrong" in self.command(self.victim, *command, code=None).err
                    for command in (["query", "sums", "select * from sums"], ["replay", "sums"])]

        self.until("the owner has stopped with checksums", has_stopped_as_owner)
        self.assertEqual(warnings(), [False, False])
        flip(self.victim)
        self.assertEqual(warnings(), [True, True])

    def test_a_damaged_record_of_the_submitted_code_reverts_nothing(self):
        self.start()
        submitted = directory(self.victim) / "submitted"
        self.until("the file is recorded with a checksum",  # the level may have risen late
                   lambda: self.command(self.victim, "reload", "sums", code=None).code == 0 and
                   submitted.read_bytes().startswith(b"leat submitted code 2"))
        self.victim.terminate()
        submitted.write_bytes(submitted.read_bytes().replace(b"total", b"tntal"))
        self.other.file("sums.lua", job_code(more='query "later" { sql = "select 1 as n" }'))
        self.until("the change is deployed",
                   lambda: self.command(self.other, "reload", "sums", code=None).code == 0)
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
