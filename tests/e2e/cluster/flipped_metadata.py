#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Flips bits in meta.db and raft.db of a stopped node.

The node then refuses to start and says what to do, unless no row that matters has changed. With
LEAT_LONG=1, random bits are flipped too.
"""

import random
import re
import shutil
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import runner
from tests.support.cluster import Cluster
from tests.support.server import leat, until

ADVICE = r"empty (it\b|(its|the|this) (data )?directory)|set it back with PRAGMA"
# The other rows are counters and checksums, and the terms that Raft's own rules check.
ROWS = {
    "meta.db": [
        "select * from meta where key in ('access_version', 'cluster', 'cluster_id', 'format',"
        " 'leader_epoch', 'log_index', 'next_producer_id')",
        *(f"select * from {t}" for t in ("topics", "configs", "partitions", "settings", "access")),
    ],
    "raft.db": ["select type, data from entries", "select members, data from snapshot"],
}
WORDS = {
    "meta.db": [b"orders", b"retention.ms", b"read=orders", b"n_partitions", b"CREATE TABLE top"],
    "raft.db": [b"orders", b"read=orders", b"cluster_id", b"members_index", b"CREATE TABLE ent"],
}


def rows_of(path):
    with closing(sqlite3.connect(f"file:{path}?immutable=1", uri=True)) as db:
        db.text_factory = bytes
        return [sorted(map(repr, db.execute(sql))) for sql in ROWS[path.name]]


class FlippedMetadata(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        settings = 'return { topics = { orders = { partitions = 2, retention = "30d" } } }'
        cls.cluster = cls.enterClassContext(Cluster(settings=settings))
        cls.cluster.add_token("app", "--read", "orders")
        cls.node = node = cls.cluster.nodes[1]
        data = Path(node.data)

        def has_applied():
            with closing(sqlite3.connect(f"file:{data}/meta.db?mode=ro", uri=True)) as db:
                committed = db.serialize()
            return all(word in committed for word in WORDS["meta.db"])

        cls.cluster.until("the node has the topic and the token", has_applied)
        for other in cls.cluster.nodes:
            other.kill()
        for name in ROWS:  # this also leaves no old copies of rows
            with closing(sqlite3.connect(data / name)) as db:
                db.execute("vacuum")
        cls.intact = Path(shutil.copytree(data, f"{data}.intact"))

    def start_flipped(self, name, positions, bit=1):
        """Returns whether the node has started, after checking the outcome."""
        node, path = self.node, Path(self.node.data, name)
        shutil.rmtree(node.data)
        shutil.copytree(self.intact, node.data)
        data = bytearray(path.read_bytes())
        for position in positions:
            data[position] ^= bit
        path.write_bytes(data)
        flipped = Path(node.folder, name)
        flipped.write_bytes(data)
        Path(node.trace_path).write_text("")
        node.launch()
        ready = Path(node.folder, "ready")
        until("it starts or exits", lambda: ready.exists() or not node.is_running())
        has_started = node.is_running()
        code = node.process.returncode
        node.kill()
        if has_started:
            self.assertEqual(rows_of(flipped), rows_of(self.intact / name))
        else:
            self.assertEqual(code, 1, node.trace())
            self.assertRegex(node.trace(), ADVICE)
        return has_started

    def test_changed_values_and_schemas_are_refused(self):
        for name, words in WORDS.items():
            data = (self.intact / name).read_bytes()
            for word in words:
                with self.subTest(name=name, word=word):
                    ends = [found.end() - 1 for found in re.finditer(re.escape(word), data)]
                    self.assertFalse(self.start_flipped(name, ends))

    def test_verify_finds_a_changed_value(self):
        data = (self.intact / "meta.db").read_bytes()
        self.start_flipped("meta.db", [data.index(b"retention.ms")])
        self.assertIn("match their checksum", leat("verify", self.node.data, code=1).out)

    def test_it_starts_only_with_intact_rows(self):
        self.assertTrue(self.start_flipped("meta.db", []))
        for name in ROWS:
            used = [i for i, byte in enumerate((self.intact / name).read_bytes()) if byte]
            for position in random.sample(used, runner.size(0, 500)):
                bit = 1 << random.randrange(8)
                with self.subTest(name=name, position=position, bit=bit):
                    self.start_flipped(name, [position], bit)


if __name__ == "__main__":
    runner.main()
