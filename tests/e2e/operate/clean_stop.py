#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a clean stop leaves each job database complete without its write-ahead log."""
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.live_query_client import Subscriber
from tests.support.server import Server, main, until

JOB = """
job "tally" { edition = 4, version = 1 }
from "votes" { key = "who" } :aggregate { n = count() } :into "counts"
query "all" { sql = "select n from counts" }
"""
SETTINGS = 'return { broker = { ["log.retention.check.interval.ms"] = 20 } }'
RETENTION_READS = "retention_reads_until_stop"
WAL_IS_LEFT = "a WAL is left"


def count_without_wal(path: Path) -> int:
    with closing(sqlite3.connect(f"file:{path}?immutable=1", uri=True)) as db:
        return int(db.execute("select count(*) from counts").fetchone()[0])


def make_retention_read(server: Server) -> None:
    """Brings a topic near its size limit, so that retention looks for unread records."""
    server.leat("topics", "create", "full", "--config", "segment.bytes=1024",
                "--config", "retention.bytes=3000")
    for _ in range(3):
        server.produce("full", {"text": "x" * 800})
    until("retention reads the job", lambda: "keeps the database" in server.trace())


class CleanStop(unittest.TestCase):
    def rows_after_stop(self, shards: int = 1, switches: bool = False, fail: str = "") -> int:
        server = Server("-t", "votes=2", *(["--shards", f"tally={shards}"] * (shards > 1)),
                        command="run", settings=SETTINGS, env={"LEAT_FAIL": fail} if fail else {})
        server.args.append(server.file("tally.lua", JOB))
        with server:
            position = server.produce("votes", *({"who": who} for who in "abcdef"), key="who")
            for shard in range(shards):
                path = "/q/tally/all" + f"?shard={shard}" * (shards > 1)
                self.assertEqual(server.get(path, {"Leat-Min-Position": position}).status, 200)
                subscriber = Subscriber(server, path)
                self.addCleanup(subscriber.close)
            if switches:
                edited = server.file("new", JOB.replace("version = 1", "version = 2"))
                Path(edited).replace(server.args[-1])
                self.assertEqual(subscriber.until("reset")["code"], "version")
            if RETENTION_READS in fail:
                make_retention_read(server)
            server.terminate()
            # The rows alone would not show it, if the job has had the time for a checkpoint.
            wals = Path(server.data, "jobs").rglob("[0-9].db-wal")
            self.assertEqual([wal for wal in wals if wal.stat().st_size], [], WAL_IS_LEFT)
            return sum(map(count_without_wal, Path(server.data, "jobs").rglob("[0-9].db")))

    def test_shards(self) -> None:
        self.assertEqual(self.rows_after_stop(shards=2), 6)

    def test_the_serving_and_the_kept_version(self) -> None:
        self.assertEqual(self.rows_after_stop(switches=True), 12)

    def test_while_retention_reads_the_job(self) -> None:
        self.assertEqual(self.rows_after_stop(fail=RETENTION_READS), 6)

    def test_control_retention_outlives_the_jobs(self) -> None:
        with self.assertRaisesRegex(AssertionError, WAL_IS_LEFT):
            self.rows_after_stop(fail=RETENTION_READS + ",retention_outlives_jobs")

    def test_control_readers_leave_the_wal(self) -> None:
        with self.assertRaisesRegex(AssertionError, WAL_IS_LEFT):
            self.rows_after_stop(fail="readers_leave_wal")


if __name__ == "__main__":
    main()
