#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A disk without space: errors and waiting while it is full, and no restart when it is not.

While it is full, `leat produce` and `leat switch` exit with code 1, and a new idempotent producer
may get COORDINATOR_LOAD_IN_PROGRESS, because its id cannot be stored.
"""
import contextlib
import os
import random
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.operate.monitoring import expect
from tests.support.disk import Disk, no_disk_here
from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until

SHOP = str(Path(__file__).resolve().parents[1] / "jobs/shop.lua")
KAFKA_STORAGE_ERROR = 56
MIB = 1 << 20


class Ballast:
    """Space that is taken, to be given back."""

    def __init__(self, folder, mib):
        self.path = f"{folder}/ballast"
        with open(self.path, "wb") as f:
            os.posix_fallocate(f.fileno(), 0, mib * MIB)

    def drop(self):
        os.unlink(self.path)


def fill(file):
    """Writes until the disk has no space even after its delayed allocations are carried out."""
    size = None
    while size != file.tell():
        size = file.tell()
        subprocess.run(["sync", "--file-system", file.name], check=True)
        with contextlib.suppress(OSError):
            while True:
                file.write(b"x" * 1024)


class FullDisk(unittest.TestCase):
    def prepare(self, mib):
        self.disk = self.enterContext(Disk("ext4", mib))

    def test_topics(self):
        """A full disk fails producers, and heals without a restart; topics can be deleted."""
        self.prepare(64)
        ballast = Ballast(self.disk.mount, 38)
        self.server = Server("--topic", "t=1", "--topic", "old=1",
                             data=f"{self.disk.mount}/data").start()
        self.addCleanup(self.server.close)
        acked, rng = {}, random.Random(5)

        def send(connection):
            value = rng.randbytes(400_000)
            error, offset = connection.produce("t", 0, batch([(b"k", value)]))
            if error == 0:
                acked[offset] = value
            return error

        def stored(connection):
            return {r.offset: r.value for r in connection.records("t", 0)}

        with self.server.connect() as c:
            for _ in range(15):
                value = rng.randbytes(400_000)
                self.assertEqual(c.produce("old", 0, batch([(b"k", value)]))[0], 0)
            until("some space is held back", Path(self.server.data, "reserve").exists)
            while (error := send(c)) == 0:
                self.assertLess(len(acked), 200)
            self.assertEqual(error, KAFKA_STORAGE_ERROR)
            self.assertGreater(len(acked), 10)
            self.assertEqual(stored(c), acked)
            for _ in range(20):
                self.assertNotEqual(send(c), 0)
            self.assertEqual(self.server.trace().count("No space"), 1)
            storage = self.server.get("/status").json["storage"]
            self.assertEqual(storage["state"], "full")
            self.assertIn("No space", storage["why"])
            self.assertIn("\nleat_storage_full 1\n", self.server.get("/metrics").body)
            self.assertIn("The disk is full", self.server.leat("status", "--check", code=4).out)
            expect(self.server, "disk-full")
            self.assertIn("! storage full:", self.server.leat("status").out)
            with open(f"{self.disk.mount}/rest", "wb", buffering=0) as rest:
                fill(rest)
            self.server.leat("topics", "delete", "old")
            until("it is noticed although nobody writes",
                  lambda: self.server.get("/status").json["storage"] == {"state": "ok"})
            self.assertEqual(send(c), 0)
            ballast.drop()
            self.assertEqual(stored(c), acked)
        self.server.kill()
        self.server.start()
        with self.server.connect() as c:
            self.assertEqual(stored(c), acked)
            self.assertEqual(c.list_offsets("t", 0)[2], max(acked) + 1)

    def test_commands_name_the_full_disk(self):
        """Commands that wait for the server end with the cause, and work once there is space."""
        self.prepare(64)
        source = """job "notes" { version = %d }
            from "in" :map(function(v) return { id = v.id, pad = string.rep("x", %d) } end)
              :into(table "t" "id text primary key, pad text")"""
        server = Server("--topic", "in=1", data=f"{self.disk.mount}/data")
        server.args.append(server.file("notes.lua", source % (1, 0)))
        self.enterContext(server)
        # Records that come over HTTP need no producer id, so `leat produce` must request the first.
        records = "".join(f'{{"id":"{i:01000}"}}\n' for i in range(1000))
        sent = server.request("POST", "/v1/topics/in/records", records,
                              {"Content-Type": "application/x-ndjson"})
        self.assertEqual(sent.status, 200, sent.body)
        # Nothing may free space once the disk is full: not the job's checkpoint, which a restart
        # forces, not a reserve file that is removed half-written, and not a delayed allocation.
        server.wait_job("notes", lambda j: j["records_in"] == 1000)
        reserve = Path(server.data, "reserve")
        until("the reserve is written", lambda: reserve.exists() and reserve.stat().st_size == MIB)
        server.terminate()
        server.start()
        server.wait_job("notes", lambda j: j["state"] == "running")
        ballast = Ballast(self.disk.mount, shutil.disk_usage(self.disk.mount).free // MIB - 1)
        with open(f"{self.disk.mount}/rest", "wb", buffering=0) as rest:
            fill(rest)
            refused = server.leat("produce", "in", "--timeout", 2, stdin='{"id":"a"}\n', code=1)
            self.assertRegex(refused.err, "assigns no producer id.*disk is full")
            rest.truncate(MIB)
        # About 4 MB are free. These rows alone have 10 MB, however they are split into steps.
        server.file("notes.lua", source % (2, 9000))
        self.assertRegex(leat("switch", "notes", "--data", server.data, code=1).out,
                         "cannot take over yet.*(full|space)")
        ballast.drop()
        until("version 2 takes over", lambda: server.job("notes")["version"] == 2)

    def test_file_of_a_job(self):
        """The step is undone, the job waits, and goes on by itself."""
        self.prepare(256)  # without the ballast everything fits many times over
        ballast = Ballast(self.disk.mount, shutil.disk_usage(self.disk.mount).free // MIB - 8)
        self.server = Server(SHOP, "--topic", "in=1")
        self.addCleanup(self.server.close)
        os.makedirs(self.server.data)
        os.makedirs(f"{self.disk.mount}/jobs")
        os.symlink(f"{self.disk.mount}/jobs", f"{self.server.data}/jobs")
        self.server.start()
        n, job = 0, self.server.job("shop")
        while "full" not in job["why"]:
            self.server.produce("in", *({"id": f"{n + i:07}" + "x" * 20000, "n": n + i}
                                        for i in range(50)))
            n += 50
            job = self.server.wait_job(
                "shop", lambda j, n=n: "full" in j["why"] or j["records_in"] == n)
            self.assertLess(n, 2000)
        self.assertEqual(job["state"], "waiting")
        before = self.server.get("/q/shop/by_n?most=1")
        self.assertEqual((before.status, before.json[0]["n"]), (200, 0))
        ballast.drop()
        self.server.wait_job("shop", lambda j: j["state"] == "running" and j["records_in"] == n)
        out = self.server.leat("query", "shop", "select count(*) as n, count(distinct n) as d, "
                               "max(n) as m from orders", "--csv").out
        self.assertEqual(out, f"n,d,m\n{n},{n},{n - 1}\n")


if __name__ == "__main__":
    why = no_disk_here()
    if why:
        print(f"skipped: {why}")
        sys.exit(77)
    main()
