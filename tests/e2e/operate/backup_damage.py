#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A backup verifies the batches that it copies, and removes no older backup if one is damaged."""
import json
import os
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.operate.verify_datadir import flip
from tests.support.backup_repository_helper import Vault, digest
from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main

WARNING = "older backups are kept: partition t/0"
POS_OFFSET, POS_LENGTH, POS_EPOCH, POS_MAGIC, POS_VALUE = 7, 9, 13, 16, 70
RECORD = batch([(None, b"x" * 100)])
LARGE = batch([(None, b"x" * 900_000)])  # the fifth one spans two pieces of a backup


class DamagedSegments(unittest.TestCase):
    def given(self, record: bytes = RECORD, n: int = 3) -> None:
        self.server = self.enterContext(Server())
        with self.server.connect() as c:
            c.create_topics({"t": 1}, [("segment.bytes", "9000000")], timeout_ms=60000)
        self.vault = Vault(self.server)
        self.put(record, n)
        self.segment = max(Path(self.server.data).glob("topics/*/0/*.log"), key=os.path.getsize)
        self.expect_silence()

    def put(self, record: bytes, n: int) -> None:
        with self.server.connect() as c:
            for _ in range(n):
                self.assertEqual(c.produce("t", 0, record)[0], 0)

    def flip_unnoticed(self, position: int) -> None:
        """Keeps the modification time, as a bad disk does."""
        before = self.segment.stat()
        flip(self.segment, position)
        os.utime(self.segment, ns=(before.st_atime_ns, before.st_mtime_ns))

    def expect_silence(self) -> None:
        self.assertEqual(self.vault.backup("--keep", "1").err, "")
        self.assertEqual(len(self.vault.states()), 1)

    def expect_warning(self, *args: str) -> None:
        before = self.vault.states()
        self.assertIn(WARNING, self.vault.backup("--keep", "1", *args).err)
        self.assertLess(set(before), set(self.vault.states()))

    def test_a_batch_that_no_read_has_met(self) -> None:
        self.given(LARGE, 5)
        self.flip_unnoticed(5 * len(LARGE) - 9)
        self.put(RECORD, 1)
        self.expect_warning()
        self.server.terminate()
        self.expect_warning()
        listed = leat("backup", "verify", self.vault.path).err
        self.assertIn("backup 2 has damaged records", listed)
        self.assertNotIn("backup 1", listed)
        restored = leat("restore", self.vault.path, "--data", Path(self.server.folder, "restored"))
        self.assertIn("backup 3 has damaged records", restored.err)

    def test_the_fields_that_no_checksum_covers(self) -> None:
        self.given()
        self.server.kill()  # no recovery point covers the batches
        for position in (POS_OFFSET, POS_LENGTH, POS_EPOCH, POS_MAGIC, POS_VALUE):
            with self.subTest(position=position):
                self.flip_unnoticed(len(RECORD) + position)
                self.expect_warning("--reread")
                self.flip_unnoticed(len(RECORD) + position)
                self.expect_silence()

    def test_an_incomplete_batch_is_damage_only_below_the_recovery_point(self) -> None:
        self.given()
        self.server.terminate()
        with self.segment.open("ab") as file:
            file.write((3).to_bytes(8, "big") + self.segment.read_bytes()[8:len(RECORD) - 1])
        self.expect_silence()
        os.truncate(self.segment, 3 * len(RECORD) - 1)
        self.expect_warning()

    def test_missing_segments(self) -> None:
        self.given(LARGE, 19)
        self.server.terminate()
        self.expect_silence()
        segments = sorted(self.segment.parent.glob("*.log"))
        self.assertEqual(len(segments), 3)
        for lost in (*([s] for s in segments), segments):
            with self.subTest(lost=lost):
                for path in lost:
                    path.rename(Path(self.server.folder, path.name))
                self.expect_warning()
                self.assertIn("lacks records", leat("backup", "list", self.vault.path).err)
                for path in lost:
                    Path(self.server.folder, path.name).rename(path)
                self.expect_silence()
        for path in segments[:2]:
            os.truncate(path, len(LARGE))
        self.expect_warning()

    def test_a_missing_partition(self) -> None:
        self.given()
        self.server.terminate()
        self.segment.parent.rename(Path(self.server.folder, "lost"))
        self.expect_warning()

    def test_a_last_segment_that_ends_between_two_batches(self) -> None:
        self.given()
        self.server.terminate()
        os.truncate(self.segment, 2 * len(RECORD))
        self.expect_warning()
        self.segment.with_name("recovery-point").unlink()  # partition-ends has the end too
        self.expect_warning()

    def test_a_stored_copy_is_reused_only_if_it_was_found_intact(self) -> None:
        self.given()
        intact = self.segment.read_bytes()
        self.flip_unnoticed(POS_VALUE)
        self.expect_silence()
        self.assertTrue((self.vault.path / "pieces" / digest(intact)).exists())
        manifest = self.vault.manifest(2)  # as an older release writes it
        for file in manifest["files"]:
            file.pop("batches", None)
        text = json.dumps(manifest).encode()
        for path in self.vault.path.glob("backups/2.*"):
            path.unlink()
        (self.vault.path / "backups/2.json").write_bytes(text)
        (self.vault.path / f"backups/2.{digest(text)}").touch()
        self.expect_warning()


if __name__ == "__main__":
    main()
