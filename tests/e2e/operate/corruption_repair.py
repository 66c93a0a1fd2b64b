#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests how leat handles corrupt data, and the repair procedures in docs/operate/repair.md.

A damaged batch header costs more than its own records, since the batches up to the next index entry
cannot be located.
"""

import json
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.operate.verify_datadir import flip
from tests.support.raw_kafka import batch
from tests.support.server import Result, Server, leat, main, until

JOB = 'job "copy" { version = 1 }\nfrom "t" :to "out"'
KAFKA_STORAGE_ERROR = 56
POS_MAGIC, POS_LAST_OFFSET_DELTA, POS_VALUE = 16, 23, 500


def batch_of(first: int) -> bytes:
    return batch([(b"k", (b'{"n":%d}' % n).ljust(1000)) for n in (first, first + 1)])


class Damage(unittest.TestCase):
    def setUp(self) -> None:
        """Writes the values 0 to 17 to partition 0 of topic t, as three segments of three batches.
        Partition 1 gets the values 100 and 101."""
        self.server = self.enterContext(Server("--topic", "out=1"))
        with self.server.connect() as c:
            c.create_topics({"t": 2}, [("segment.bytes", "7000")], timeout_ms=60000)
            for first in (*range(0, 18, 2), 100):
                self.assertEqual(c.produce("t", first // 100, batch_of(first))[0], 0)
        self.server.terminate()
        self.middle, = Path(self.server.data).glob("topics/*/0/*06.log")

    def damage_offset_8(self, position: int) -> None:
        flip(self.middle, len(batch_of(0)) + position)

    def start_until_stopped(self) -> str:
        self.server.args.insert(0, self.server.file("copy.lua", JOB))
        self.server.start()
        return self.server.wait_job("copy", lambda job: job["state"] == "stopped")["why"]

    def resume(self, *args: str, code: int = 0) -> Result:
        return leat("inputs", "resume", "copy", *args, "--reason", "damage",
                    "--data", self.server.data, code=code)

    def wait_copied(self, *expected: int) -> None:
        def copied() -> list[int]:
            return sorted(record["n"] for record in self.server.consume("out"))
        until(copied, lambda: copied() == list(expected))

    def only_these_are_lost(self, first: int, end: int) -> None:
        why = self.start_until_stopped()
        self.assertIn(f"t/0: offsets {first} to {end - 1} are damaged or missing", why)
        self.assertIn(f"`leat inputs resume copy t --reason ...` continues at offset {end}", why)
        read = self.server.leat("consume", "t", "--partition", "0", code=1)
        self.assertEqual([json.loads(x)["n"] for x in read.out.splitlines()], list(range(first)))
        self.assertIn(f"offset {first} of partition 0 are damaged", read.err)
        self.assertIn(f"skipped, offsets {first} to {end - 1}\n", self.resume("t").out)
        self.wait_copied(*range(first), *range(end, 18), 100, 101)

    def test_a_changed_value(self) -> None:
        self.damage_offset_8(POS_VALUE)
        self.only_these_are_lost(8, 10)

    def test_consume_exits_although_librdkafka_hangs_after_the_damage(self) -> None:
        self.damage_offset_8(POS_VALUE)
        read = self.server.start().leat("consume", "t", "--partition", "0", code=1,
                                        env={"LEAT_FAIL": "consumer_destroy=sleep"})
        self.assertEqual([json.loads(x)["n"] for x in read.out.splitlines()], list(range(8)))
        self.assertIn("offset 8 of partition 0 are damaged", read.err)
        self.assertIn("a closed consumer has not stopped", read.err)
        self.assertNotIn("Sanitizer", read.err)

    def test_a_header_that_cannot_be_read(self) -> None:
        self.damage_offset_8(POS_MAGIC)
        self.only_these_are_lost(8, 10)

    def test_a_header_that_claims_too_many_offsets(self) -> None:
        self.damage_offset_8(POS_LAST_OFFSET_DELTA)
        self.only_these_are_lost(8, 10)

    def test_damage_before_the_first_commit(self) -> None:
        flip(min(self.middle.parent.glob("*.log")), POS_VALUE)
        self.only_these_are_lost(0, 2)

    def test_a_missing_segment_and_making_the_topic_writable_again(self) -> None:
        self.middle.unlink()
        self.only_these_are_lost(6, 12)
        self.assertEqual(self.server.get("/status").json["storage"]["state"], "failed")
        with self.server.connect() as c:
            self.assertEqual(c.produce("t", 0, batch_of(18))[0], KAFKA_STORAGE_ERROR)
        saved = self.server.leat("consume", "t", "-p", "0", code=1).out
        saved += self.server.leat("consume", "t", "-p", "0", "--from", "12").out
        self.server.leat("topics", "delete", "t")
        self.server.leat("topics", "create", "t")
        self.server.leat("produce", "t", stdin=saved)
        until("the copy is on disk", lambda: len(self.server.consume("t")) == 12)
        self.resume("t", "--from", "latest")
        self.server.produce("t", {"n": 18})
        self.wait_copied(*range(6), *range(12, 19), 100, 101)

    def test_a_job_without_a_position_is_resumed(self) -> None:
        self.server.args.insert(0, self.server.file("copy.lua", JOB + '\nfrom "u" :to "more"'))
        self.server.start()
        self.server.wait_job("copy", lambda job: job["state"] == "waiting")
        self.assertIn("has no input typo", self.resume("typo", code=1).err)
        told, = json.loads(self.resume("t", "--from", "14", "--json").out)["outcomes"]
        self.assertIn("offsets 0 to 13; t/1 resumes at 2", told)
        self.server.terminate()
        self.assertIn("offsets 14 to 15 will be skipped", self.resume("t", "--from", "16").out)
        self.server.start()
        self.server.leat("topics", "create", "u")
        self.wait_copied(16, 17)

    def test_the_server_does_not_start_without_its_metadata(self) -> None:
        meta = Path(self.server.data, "meta.db")
        backup = meta.rename(Path(self.server.folder, "backup"))
        self.server.refused()
        self.assertFalse(meta.exists())
        meta.touch()
        self.server.refused()
        with closing(sqlite3.connect(meta)) as db:
            db.execute("pragma journal_mode = wal")
        self.server.refused()
        self.assertEqual(self.server.refused().count("meta.db is missing or empty"), 4)
        backup.replace(meta)
        self.assertEqual(len(self.server.start().consume("t")), 20)


if __name__ == "__main__":
    main()
