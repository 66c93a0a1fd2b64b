#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `leat verify` and the server's scrubber on intact and corrupt data directories."""

import json
import re
import sqlite3
import sys
import tarfile
import tempfile
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import ROOT, Server, leat, main, until

BATCH = batch([(b"k", b"v" * 1000)] * 2)


def flip(path: Path, position: int) -> None:
    with path.open("r+b") as file:
        file.seek(position)
        byte = file.read(1)[0]
        file.seek(position)
        file.write(bytes([byte ^ 0x40]))


def contents(folder: Path) -> dict[Path, bytes]:
    """Reads all files except SQLite's shared memory, which even readers modify to take locks."""
    return {p: p.read_bytes() for p in folder.rglob("*") if p.is_file() and p.suffix != ".db-shm"}


def findings(folder: Path | str, code: int) -> list[dict[str, Any]]:
    return json.loads(leat("verify", folder, "--json", "--records", code=code).out)["findings"]


def metric(server: Server, name: str) -> int:
    return int(re.findall(rf"^{name} (\d+)$", server.get("/metrics").body, re.MULTILINE)[0])


def fill(server: Server) -> list[Path]:
    """Creates a topic of two segments with three batches each, and returns the segments."""
    with server.connect(60) as c:
        c.create_topics({"t": 1}, [("segment.bytes", "7000")], timeout_ms=60000)
        for _ in range(6):
            c.produce("t", 0, BATCH)
        until("the records are on disk", lambda: len(c.records("t", 0)) == 12)
    last, = Path(server.data).glob("topics/*/0/*6.log")
    return sorted(last.parent.glob("*.log"))


class Verify(unittest.TestCase):
    def golden(self, archive: Path) -> list[Path]:
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="leat-?#%-"))
        with tarfile.open(archive) as tar:
            tar.extractall(folder)
        return sorted(path.parent for path in Path(folder).rglob("VERSION"))

    def test_directories_of_every_format_are_intact_and_not_modified(self) -> None:
        for archive in (ROOT / "tests/golden/data").glob("*.tar.gz"):
            for data in self.golden(archive):
                before = contents(data)
                self.assertIn("is sound", leat("verify", data, "--records").out)
                self.assertEqual(contents(data), before)

    def test_a_null_is_reported_only_if_it_is_there(self):
        [data] = self.golden(ROOT / "tests/golden/data/format-2.tar.gz")
        with closing(sqlite3.connect(next(data.glob("jobs/*/*.db")))) as db:
            db.executescript("""
                create table key_last (a text not null, b text, k text primary key) without rowid;
                insert into key_last values ('x', null, '1'), ('y', 'z', '2')""")
            self.assertIn("is sound", leat("verify", data).out)
            db.executescript("""pragma writable_schema = on; update sqlite_schema
                set sql = replace(sql, 'b text', 'b text not null') where name = 'key_last'""")
            self.assertIn("NULL value in key_last.b", leat("verify", data, code=1).out)

    def test_databases_and_directories(self) -> None:
        [data] = self.golden(ROOT / "tests/golden/data/format-2.tar.gz")
        job, topic = next(data.glob("jobs/*/*.db")), next(data.glob("topics/*"))
        Path(f"{job}-wal").unlink(missing_ok=True)
        flip(job, 100)  # the page type byte of the first page
        stray = topic.rename(topic.with_name("00000000-0000-4000-8000-000000000001"))
        self.assertEqual([(f["kind"], f["file"]) for f in findings(data, 1)],
                         [("corrupt", str(job)), ("stray", str(stray))])
        for file in data.glob("meta.db*"):
            file.unlink()
        self.assertEqual([f["file"] for f in findings(data, 1)], [str(data / "meta.db"), str(job)])
        self.assertIn("not a leat data directory", leat("verify", data / "jobs", code=1).err)
        (data / "VERSION").write_text("leat data 999\n")
        self.assertIn("newer leat", leat("verify", data, code=1).err)

    def test_a_torn_tail_is_distinguished_from_corruption(self) -> None:
        with Server() as server:
            last = fill(server)[-1]
            self.assertEqual(findings(server.data, 0), [])
            server.terminate()
            last.write_bytes(last.read_bytes() + BATCH[:40])
            torn, = findings(server.data, 0)
            self.assertEqual((torn["kind"], torn["damage"], torn["first_offset"], torn["bytes"]),
                             ("torn tail", False, 12, 40))
            flip(last, len(BATCH) + 500)
            self.assertIn(f"corrupt: {last}\n  partition t/0: {len(BATCH)} bytes at position "
                          f"{len(BATCH)}, offsets 8 to 9: batch checksum",
                          leat("verify", server.data, code=1).out)

    def test_the_scrubber_reports_corruption_once_and_truncates_nothing(self) -> None:
        with Server(settings="return { broker = { ['log.scrub.interval.ms'] = 10 } }") as server:
            first = fill(server)[0]
            flip(first, 500)
            passes = metric(server, "leat_scrub_passes_total")
            until("more passes", lambda: metric(server, "leat_scrub_passes_total") > passes + 3)
            self.assertEqual(metric(server, "leat_scrub_damaged_files"), 1)
            self.assertEqual(server.trace().count("damage in partition t/0"), 1)
            self.assertEqual(server.get("/status").json["storage"]["state"], "damaged")
            self.assertIn("offsets 0 to 1", server.leat("status").out)
            flip(first, 500)
            until("it is mended", lambda: server.get("/status").json["storage"] == {"state": "ok"})
            with server.connect(60) as c:
                self.assertEqual(len(c.records("t", 0)), 12)

    def test_the_scrubber_keeps_to_its_rate_and_stops_with_the_server(self) -> None:
        with Server() as server:
            fill(server)
            server.terminate()
            server.args.append(server.file("leat.lua", """return { broker = {
                ['log.scrub.interval.ms'] = 1, ['log.scrub.bytes.per.second'] = 1 } }"""))
            server.start()
            read = until("it has begun", lambda: metric(server, "leat_scrub_bytes_total"))
            self.assertEqual(findings(server.data, 0), [])
            # The scrubber is rate-limited, so it has read nothing more.
            self.assertEqual(metric(server, "leat_scrub_bytes_total"), read)
            self.assertEqual(metric(server, "leat_scrub_passes_total"), 0)


if __name__ == "__main__":
    main()
