#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The rows that a sink has sent, across releases. LEAT_BEFORE names a binary of e0253fd2.

The golden directories are the result of Case.begin: sent-rows-0 under e0253fd2, which stored no
rows, and sent-rows-1 under 0.3.0. sent-rows-2 is the result of Gaps.begin under 0.3.0.
"""

import os
import shutil
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import folders
from tests.support.server import Server, binary, leat, main, until
from tests.support.webhook_receiver import Receiver

JOB = """job "j" { version = 1 }
from "in" { changelog = true } :where "open" :http("web", { path = "/:$key" })
"""
RETRACTING = JOB.replace("version = 1", "version = 1, edition = 4")
SHARED = """job "j" { version = 1, edition = 4 }
local t = table "t" "id text primary key, open text"
from "in" { changelog = true } :into(t)
t:changelog():http("web", { path = "/new/:open", key = "open" })
"""
WARNING = "does not know which of its earlier rows"


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.receiver = self.enterContext(Receiver())
        self.s = Server(data=f"{self.folder}/data", settings=f"""return {{
            broker = {{ ["log.retention.ms"] = -1 }}, topics = {{ ["in"] = {{ partitions = 1 }} }},
            sinks = {{ web = {{ http = "{self.receiver.url}" }} }} }}""")
        self.s.args.append(self.s.file("j.lua", JOB))
        self.addCleanup(self.s.close)

    def start(self, program, golden=None):
        if self.s.is_running():
            self.s.terminate()
        if golden:
            shutil.rmtree(self.s.data, ignore_errors=True)
            with tarfile.open(folders.HERE / f"{golden}.tar.gz") as tar:
                tar.extractall(self.folder)
        self.s.command = lambda: [program, *Server.command(self.s)[1:]]
        self.s.start()

    def send(self, **rows):
        """Sets `open` in each row, or deletes it for None. Returns the requests that follow."""
        first = len(self.receiver.requests)
        for key, is_open in rows.items():
            if is_open is None:
                self.s.leat("produce", "in", "--delete", key)
            else:
                self.s.produce("in", {"id": key, "open": is_open}, key="id")
        self.s.settled("j")
        count = "select count(*) from _leat_deliveries"
        until("sent", lambda: self.s.leat("query", "j", count, "--csv").out.split()[-1] == "0")
        return sorted(self.receiver.requests[first:], key=lambda x: x.path)

    def deleted(self, **rows):
        return [x.path for x in self.send(**rows) if x.json is None]

    def begin(self):
        self.send(a=True, b=True, c=False)


class Golden(Case):
    def test_an_unchanged_job_of_either_release_sends_only_tombstones(self):
        for golden in "sent-rows-0", "sent-rows-1":
            self.start(binary(), golden)
            self.assertEqual(self.deleted(a=None, b=False, c=None), ["/a", "/c"])
            self.assertNotIn(WARNING, str(self.s.job("j")))

    def test_stored_rows_are_forgotten_once_they_are_not_tracked(self):
        self.start(binary(), "sent-rows-1")
        self.send(b=False, d=True)
        self.s.file("j.lua", RETRACTING)
        self.start(binary())
        self.assertEqual(self.deleted(b=False, d=None), ["/d"])
        self.assertIn(WARNING, str(self.s.job("j")))

    def test_stored_rows_are_retracted(self):
        self.s.file("j.lua", RETRACTING)
        self.start(binary(), "sent-rows-1")
        self.assertEqual(self.deleted(a=None, b=False, c=None), ["/a", "/b"])
        self.assertNotIn(WARNING, str(self.s.job("j")))

    def test_a_job_without_stored_rows_sends_tombstones_until_its_next_version(self):
        self.s.file("j.lua", RETRACTING)
        self.start(binary(), "sent-rows-0")
        self.assertEqual(self.deleted(a=None, b=True, c=False), ["/a"])
        self.assertEqual(self.deleted(b=False), ["/b"])
        self.assertIn(WARNING, str(self.s.job("j")))
        self.s.file("j.lua", RETRACTING.replace("version = 1", "version = 2"))
        leat("switch", "j", "--accept", "--data", self.s.data)
        self.s.wait_job("j", lambda job: job["version"] == 2)
        self.assertEqual(self.deleted(c=None), [])

    def test_a_path_counts_as_the_key_until_a_row_gets_another(self):
        self.s.file("j.lua", 'job "j" from "in" { changelog = true } '
                             ':http("web", { path = "/:open", deletions = "DELETE" })')
        self.start(binary())
        self.send(a=True)
        self.assertNotIn("different keys", str(self.s.job("j")))
        self.assertEqual([x.path for x in self.send(a=False) if x.method == "DELETE"], ["/true"])
        self.s.wait_job("j", lambda job: "different keys" in str(job))


class Gaps(Case):
    def admin(self, *words, code=0):
        return leat(*words, "--data", self.s.data, code=code)

    def begin(self):
        """Stores an index of rows that share a key, and the gap of a changed path."""
        self.s.file("j.lua", SHARED.replace("/new", "/old"))
        self.start(binary())
        self.send(c="no")
        self.s.file("j.lua", SHARED)
        self.admin("reload", "j", "--from-now")
        self.send(a="yes", d="yes", b="yes")

    def assert_held(self):
        self.s.file("j.lua", SHARED.replace("version = 1", "version = 2"))
        self.assertIn("may have stale rows", self.admin("switch", "j", code=4).out)

    def test_the_stored_index_and_gap_are_read(self):
        self.s.file("j.lua", SHARED)
        self.start(binary(), "sent-rows-2")
        self.assertEqual([x.json and x.json["id"] for x in self.send(b=None)], [None, "d"])
        self.assert_held()

    def test_a_changed_path_holds_one_switch_and_the_advice_works(self):
        self.begin()
        self.assert_held()
        self.admin("switch", "j", "--accept")
        self.admin("outbox", "backfill", "j", "web", "--yes", "--wait")
        until("the row", lambda: any(x.path == "/new/no" for x in self.receiver.requests))
        self.s.file("j.lua", SHARED.replace("version = 1", "version = 3"))
        self.admin("switch", "j")

    def test_commands_say_which_rows_a_receiver_lacks(self):
        job = SHARED[: SHARED.index("t:changelog")]
        self.s.file("j.lua", job)
        self.start(binary())
        self.s.produce("in", {"id": "a"}, key="id")
        self.s.settled("j")
        job += 't:changelog():http "web"'
        self.s.file("j.lua", job)
        self.admin("reload", "j")
        path = self.s.file("j.lua", job.replace("version = 1", "version = 2"))
        self.assertIn("The switch sends sink web", self.admin("plan", path, code=2).out)
        self.assertIn("lacks earlier rows", self.admin("switch", "j").out)
        self.admin("outbox", "pause", "j", "-r", "x")
        self.s.produce("in", {"id": "b"}, key="id")
        self.s.settled("j")
        self.assertIn("be stale", self.admin("outbox", "drop", "j", "web", "-r", "x").out)


class PreviousRelease(Case):
    def test_requests_keep_their_ids_and_bodies(self):
        seen = []
        for program in os.environ["LEAT_BEFORE"], binary():
            self.start(program, "sent-rows-1")
            seen.append([(x.id, x.path, x.body) for x in self.send(a=None, b=True, d=True)])
        self.assertEqual(*seen)
        self.assertEqual(len(seen[0]), 3)

    def test_a_row_that_was_sent_during_a_downgrade_is_deleted(self):
        self.start(os.environ["LEAT_BEFORE"], "sent-rows-1")
        self.send(d=True)
        self.s.file("j.lua", RETRACTING)
        self.start(binary())
        self.assertEqual(self.deleted(a=None, d=None), ["/a", "/d"])


if __name__ == "__main__":
    main()
