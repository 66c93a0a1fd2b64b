#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A job that declares no edition keeps that of its data, through every kind of change."""
import json
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import rounded
from tests.support.capture_case import CaptureCase
from tests.support.postgres_test_server import Postgres
from tests.support.server import leat, main


class Stored(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.s = rounded.unpack(self.folder, 2)
        self.job = self.s.args[-1]
        self.s.args += ["--edition", "4"]  # only for new jobs
        self.addCleanup(self.s.close)

    def leat(self, *args):
        return leat(*args, "--data", self.s.data)

    def edit(self, settings):
        Path(self.job).write_text(rounded.JOB.replace("version = 1", settings))

    def expect_edition(self, edition):
        """Observes the rule `nulls`, and checks the status."""
        self.s.produce("in", {"id": 9, "note": "kept"}, {"id": 9, "note": None})
        self.assertEqual(self.s.settled("j")["edition"], edition)
        self.assertEqual(rounded.rows(self.s, "select id, note is null from t where id = 9"),
                         {9: edition > 2})

    def test_plan_writes_nothing_and_the_first_start_logs_the_same(self):
        def files():
            return {p: p.read_bytes() for p in Path(self.s.data).rglob("*")
                    if p.is_file() and p.stat().st_size and not p.name.endswith("-shm")}

        before = files()
        plan = json.loads(self.leat("plan", self.job, "--json").out)
        self.assertNotIn("nothing has changed", self.leat("plan", self.job).out)
        self.assertEqual(files(), before)
        self.assertEqual({note["kind"] for note in plan["upgrade"]},
                         {"format", "edition", "repair", "result"})
        self.s.start()
        for note in plan["upgrade"] + plan["edition_notes"]:
            self.assertIn(note["text"], self.s.trace())
        self.assertIn("nothing has changed", self.leat("plan", self.job).out)

    def test_a_new_version_inherits_it_and_a_rollback_restores_it(self):
        self.s.start()
        for settings, edition in ("version = 2", 2), ("version = 3, edition = 4", 4):
            self.edit(settings)
            self.leat("switch", "j", "--accept")
            self.expect_edition(edition)
        self.leat("rollback", "j", "--accept")
        self.expect_edition(2)

    def test_it_outlasts_a_restore_and_the_loss_of_the_job_s_directory(self):
        self.s.start().terminate()
        self.leat("backup", f"{self.folder}/backup")
        shutil.rmtree(self.s.data)
        self.leat("restore", f"{self.folder}/backup")
        for lost, edition in ((), 2), (("jobs",), 2), (("jobs", "editions"), 4):
            for name in lost:
                shutil.rmtree(f"{self.s.data}/{name}")
            self.s.start()
            self.expect_edition(edition)
            self.s.terminate()

    def test_a_declared_one_applies_from_now_on_and_a_replay_knows_when(self):
        self.s.start()
        self.edit("edition = 3")
        [difference] = json.loads(self.leat("plan", self.job, "--json").out)["differences"]
        self.assertEqual((difference["text"], difference["why"]), ("2 → 3", "nulls, row-holds"))
        for settings in "edition = 3", "":
            self.edit(settings)
            self.leat("reload", "j")
            self.expect_edition(3)
        self.assertEqual(rounded.rows(self.s, "select id, 0 from t where note is null"), {9: 0})
        self.leat("replay", "j")


class Money(CaptureCase):
    """The rule money-amounts."""

    @classmethod
    def setUpClass(cls):
        cls.pg = cls.enterClassContext(Postgres())

    def test_edition_2_keeps_dollars_until_it_is_raised(self):
        self.app.sql("create table t (id int primary key, m money);"
                     "insert into t values (1, 1204.5)")
        self.server.args += ["--edition", "2"]
        self.start('copy "t"')
        self.expect("select row from t", [{"id": 1, "m": "$1,204.50"}])
        job = Path(self.server.folder, "copy.lua")
        job.write_text(job.read_text().replace("version = 1", "edition = 3"))
        self.expect("select row from t", [{"id": 1, "m": "1204.50"}])


if __name__ == "__main__":
    main()
