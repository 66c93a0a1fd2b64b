#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests topic settings, retention, deletion, and having more partitions than file descriptors."""
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, main, until

FILES_MAX = 128


class FewFiles(Server):
    """A server with a low hard limit on open files."""

    def command(self) -> list[str]:
        return ["prlimit", f"--nofile={FILES_MAX}:{FILES_MAX}", *super().command()]


class ManyPartitions(unittest.TestCase):
    def test_all_are_written_and_read_and_others_can_connect(self) -> None:
        n = FILES_MAX + 20
        folder = tempfile.TemporaryDirectory(dir="/dev/shm")  # avoids a thousand slow disk syncs
        self.addCleanup(folder.cleanup)
        with FewFiles("--topic", f"many={n}", data=folder.name) as server, server.connect() as c:
            for p in range(n):
                self.assertEqual(c.produce("many", p, batch([(b"k", b"%d" % p)])), (0, 0))
            others = [server.connect() for _ in range(50)]
            for i, other in enumerate(others):
                self.assertEqual([r.value for r in other.records("many", i)], [b"%d" % i])
                other.close()
            server.terminate()
            server.start()
            with server.connect() as again:
                for p in range(0, n, 7):
                    self.assertEqual([r.value for r in again.records("many", p)], [b"%d" % p])
            self.assertNotIn("cannot accept", server.trace())


class Settings(unittest.TestCase):
    """Changes to the settings of existing topics."""

    @staticmethod
    def topic(partitions: int, retention: str) -> str:
        return (f"return {{ topics = {{ kept = {{ partitions = {partitions}, "
                f"retention = '{retention}' }} }} }}")

    def test_they_change_by_command_and_by_leat_lua(self) -> None:
        with Server(settings=self.topic(2, "3d")) as server:
            def told() -> str:
                return server.leat("topics", "kept").out.splitlines()[-1]

            self.assertEqual(told(), "settings: retention.ms=259200000")
            server.leat("topics", "set", "kept", "--retention", "12h", "--config", "flush.ms=5")
            self.assertEqual(told(), "settings: flush.ms=5, retention.ms=43200000")
            server.leat("topics", "set", "kept", "--config", "retention.ms=")
            self.assertEqual(told(), "settings: flush.ms=5")
            bad = server.leat("topics", "set", "kept", "--config", "retention.ms=soon", code=1)
            self.assertIn("retention.ms must be a whole number", bad.err)
            twice = server.leat("topics", "set", "kept", "--retention", "1d", "--config",
                                "retention.ms=7", code=2)
            self.assertIn("retention.ms is given twice", twice.err)
            self.assertIn("topic none: no such topic",
                          server.leat("topics", "set", "none", "--retention", "1d", code=1).err)

            server.terminate()
            server.file("leat.lua", self.topic(5, "forever"))
            server.start()
            self.assertEqual(told(), "settings: flush.ms=5, retention.ms=-1")
            self.assertIn("topic kept has 2 partitions and keeps them, not the 5 in the settings",
                          server.trace())
            self.assertIn("topic kept now keeps records for ever (previously for 7d)",
                          server.trace())


class Retention(unittest.TestCase):
    def test_by_append_time_and_for_unused_topics(self) -> None:
        """Retention counts from the append time, and also applies to unused topics.

        Records with timestamps from 2010 stay in a topic with a retention of days and are deleted
        from one with a short retention, although neither topic was accessed since the start."""
        old = batch([(b"k", b"of 2010")], timestamp=1262304000000)
        with Server("--topic", "days=1") as server:
            server.leat("topics", "create", "moment", "--config", "retention.ms=1")
            with server.connect() as c:
                for topic in "days", "moment":
                    self.assertEqual(c.produce(topic, 0, old), (0, 0))
            server.terminate()
            server.start()
            first = "0/00000000000000000000.log"
            files = {f.read_text().splitlines()[2]: f.parent / first
                     for f in Path(server.data, "topics").glob("*/partition.metadata")}
            until("retention has looked at it", lambda: not files["name: moment"].exists())
            with server.connect() as c:
                self.assertEqual([r.value for r in c.records("days", 0)], [b"of 2010"])
                self.assertEqual(c.records("moment", 0, 1), [])
                self.assertEqual(c.produce("moment", 0, old), (0, 1))


class Deleted(unittest.TestCase):
    def test_files_are_removed_although_a_job_has_used_them(self) -> None:
        server = Server("--topic", "in=1")
        server.args.append(server.file("job.lua",
                                       'job "copy" { version = 1 }\nfrom "in" :to "out"\n'))
        with server:
            server.produce("in", {"a": 1})
            server.settled("copy")

            files = {f.read_text().split()[-1]: f
                     for f in Path(server.data, "topics").glob("*/partition.metadata")}

            def topics() -> set[str]:
                return {name for name, file in files.items() if file.exists()}

            self.assertEqual(topics(), {"in", "out"})
            server.leat("topics", "delete", "out")
            until("the files of out are gone", lambda: topics() == {"in"})
            server.leat("topics", "delete", "in")
            until("those of in, too", lambda: topics() == set())


if __name__ == "__main__":
    main()
