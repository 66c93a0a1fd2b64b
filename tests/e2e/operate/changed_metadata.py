#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A single server reports a meta.db that fails its checksum, and deletes nothing until the file is
accepted."""

import json
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.backup_repository_helper import Vault
from tests.support.server import Server, leat, main, until

SETTINGS = 'return { broker = { ["log.retention.check.interval.ms"] = 100 } }'
WARNING = "meta.db is damaged or was edited"


class ChangedMetadata(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Server("--topic", "t=1", settings=SETTINGS))
        self.meta = Path(self.server.data, "meta.db")
        self.server.produce("t", {"n": 1}, {"n": 2})
        self.server.terminate()

    def edit(self, script):
        with closing(sqlite3.connect(self.meta)) as db:
            db.executescript(script)

    def verify(self, *args, code=0):
        return leat("verify", self.server.data, *args, code=code)

    def expect_problem(self):
        def reported():
            problems = self.server.get("/v1/status").json["problems"]
            return any(WARNING in p["sentence"] for p in problems)

        until("the problem is reported", reported)
        self.assertIn(WARNING, self.server.trace())
        self.assertEqual(self.server.get("/status").json["storage"]["state"], "damaged")

    def expect_no_problem(self):
        self.verify()
        self.server.start()
        self.assertEqual(self.server.get("/status").json["storage"], {"state": "ok"})

    def test_a_changed_retention_deletes_nothing_until_it_is_accepted(self):
        self.edit("insert into configs select id, 'retention.ms', '1' from topics where name = 't'")
        [finding] = json.loads(self.verify("--json", code=1).out)["findings"]
        self.assertIn("--accept-metadata", finding["advice"])
        for topic in ("u", "v"):  # neither a commit nor a restart clears the problem
            self.server.start()
            self.expect_problem()
            self.server.leat("topics", "create", topic)
            self.assertIn("in use", self.verify("--accept-metadata", code=None).err)
            self.assertEqual(len(self.server.consume("t")), 2)
            self.server.terminate()
        self.assertIn("is accepted", self.verify("--accept-metadata").err)
        self.expect_no_problem()
        with self.server.connect() as c:
            until("retention applies", lambda: c.fetch("t", 0, 0, max_wait_ms=0)[0] != 0)

    def test_the_records_survive_a_changed_start_and_a_changed_tombstone(self):
        self.edit("insert into partitions select id, 0, 0, 2 from topics where name = 't'")
        self.server.start()
        self.assertEqual(len(self.server.consume("t")), 2)
        self.server.terminate()
        self.edit("delete from partitions; update topics set deleted = 1 where name = 't'")
        self.server.args[1:] = []
        self.server.start()
        self.expect_problem()
        ends = Path(self.server.data, "partition-ends")
        before = ends.read_text()
        self.server.leat("topics", "create", "u")
        self.server.produce("u", {"n": 1})
        until("the sweep before this save has run", lambda: ends.read_text() != before)
        self.server.terminate()
        self.edit("update topics set deleted = 0")
        self.expect_no_problem()
        self.assertEqual(len(self.server.consume("t")), 2)

    def test_keys_out_of_order_can_be_accepted(self):
        self.edit("insert into meta values('deleted:x', '1 1'); vacuum")
        self.meta.write_bytes(self.meta.read_bytes().replace(b"deleted:x", b"teleted:x"))
        self.server.start()
        self.expect_problem()
        self.server.terminate()
        self.verify("--accept-metadata")
        self.expect_no_problem()

    def test_a_backup_of_the_stopped_server_keeps_the_older_ones(self):
        vault = Vault(self.server)
        self.assertEqual(vault.backup().err, "")
        self.edit("update topics set n_partitions = 2 where name = 't'")
        self.assertIn(WARNING, vault.backup("--keep", "1").err)
        self.assertEqual(len(vault.states()), 2)
        restored = Path(self.server.folder, "restored")
        leat("restore", vault.path, "--data", restored)
        self.assertIn("match their checksum", leat("verify", restored, code=1).out)

    def test_a_commit_of_an_older_release_is_no_damage(self):
        self.edit(
            "update topics set n_partitions = 2 where name = 't';"
            "update meta set value = value + 1 where key = 'applied'"
        )
        self.server.args[1:] = []
        self.expect_no_problem()
        self.server.terminate()
        self.edit("update topics set n_partitions = 3 where name = 't'")
        self.assertIn("match their checksum", self.verify(code=1).out)


if __name__ == "__main__":
    main()
