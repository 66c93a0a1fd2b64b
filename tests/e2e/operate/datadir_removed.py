#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a server acknowledges no writes after its data files have been removed."""
import os
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import Closed, batch
from tests.support.server import Server, leat, main, until

COPY = 'job "copy" { version = 1 }\nfrom "in" :to "out"\n'
KAFKA_STORAGE_ERROR = 56


class DataDirectory(unittest.TestCase):
    def serve(self) -> Server:
        server = Server("--topic", "in=1", "--topic", "other=1")
        self.addCleanup(server.close)
        server.args.append(server.file("job.lua", COPY))
        server.start()
        server.produce("in", {"a": 1})
        server.settled("copy")
        reserve = Path(server.data, "reserve")
        until("the server has made its last file",
              lambda: reserve.exists() and reserve.stat().st_size == 1 << 20)
        return server

    def expect_end(self, server: Server) -> None:
        """Checks that the server exits with a reason and an error code, acknowledging nothing."""
        try:
            with server.connect() as c:
                while server.is_running():
                    error, _ = c.produce("in", 0, batch([(b"k", b"{}")]))
                    self.assertEqual(error, KAFKA_STORAGE_ERROR)
        except (Closed, OSError):
            pass
        self.assertEqual(server.process.wait(60), 1)
        self.assertIn("meta.db no longer exists", server.trace())
        self.assertFalse(os.path.exists(f"{server.folder}/ready"))

    def test_directory_removed(self) -> None:
        server = self.serve()
        shutil.rmtree(server.data)
        self.expect_end(server)

    def test_directory_replaced_by_a_copy(self) -> None:
        """If a copy replaces the data directory, the server exits without writing to the copy."""
        server = self.serve()
        os.rename(server.data, f"{server.data}.old")
        shutil.copytree(f"{server.data}.old", server.data)
        before = {p: p.stat().st_mtime_ns for p in Path(server.data).rglob("*")}
        self.expect_end(server)
        self.assertEqual(before, {p: p.stat().st_mtime_ns for p in Path(server.data).rglob("*")})
        server.start()
        self.assertEqual(server.consume("in"), [{"a": 1}])

    def test_parts_removed(self) -> None:
        """A job or topic whose files are removed stops, and the others continue."""
        server = self.serve()
        os.unlink(f"{server.data}/jobs/copy/1.db")
        job = server.wait_job("copy", lambda job: job["state"] == "stopped")
        self.assertIn("copy/1.db no longer exists", job["why"])
        for command in (("query", "copy", "select 1"), ("dlq", "list", "copy"), ("outbox", "copy")):
            self.assertIn("copy/1.db, no longer exists",
                          leat(*command, "--data", server.data, code=1).err)
        for topic in Path(server.data, "topics").iterdir():
            if "name: in\n" in (topic / "partition.metadata").read_text():
                shutil.rmtree(topic)
        with server.connect() as c:
            self.assertEqual(c.produce("in", 0, batch([(b"k", b"{}")]))[0], KAFKA_STORAGE_ERROR)
            self.assertEqual(c.produce("other", 0, batch([(b"k", b"{}")])), (0, 0))
        until("the status says so", lambda: server.get("/status").json["storage"]["state"] != "ok")
        storage = server.get("/status").json["storage"]
        self.assertEqual(storage["state"], "failed")
        self.assertIn("partition in/0", storage["why"])


if __name__ == "__main__":
    main()
