#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""`leat init`: a project that works as made."""
import json
import os
import shlex
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

FILES = ["jobs/pageviews.lua", "leat.lua", "README.md", ".luarc.json", ".leat/words.lua",
         ".gitignore"]


class Init(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="leat-test-")
        self.addCleanup(shutil.rmtree, self.folder)
        self.project = os.path.join(self.folder, "new/shop")

    def test_the_project_passes_its_test_and_check(self):
        out = leat("init", self.project).out
        for name in FILES:
            self.assertTrue(os.path.isfile(os.path.join(self.project, name)), name)
            self.assertIn(os.path.join(self.project, name), out)
        self.assertIn("1 passed, 0 failed",
                      leat("test", "jobs/pageviews.lua", cwd=self.project).out)
        leat("check", "--strict", "jobs/pageviews.lua", cwd=self.project)
        json.loads(Path(self.project, ".luarc.json").read_text())

    def test_a_job_without_tests_points_to_the_separate_files(self) -> None:
        leat("init", self.project)
        Path(self.project, "jobs/plain.lua").write_text('job "plain" { edition = 5 }\n'
                                                        'from "in" :to "out"')
        self.assertIn("tests/*_test.lua",
                      leat("test", "jobs/plain.lua", cwd=self.project, code=1).err)

    def test_git_ignores_the_data_and_the_private_keys(self) -> None:
        leat("init", self.project)
        leat("tls", "init", cwd=self.project)
        ignored = Path(self.project, ".gitignore").read_text().split()
        self.assertIn("data/", ignored)
        self.assertEqual({f"{key.parent.name}/" for key in Path(self.project).rglob("*.key")}
                         - set(ignored), set())

    def test_the_printed_cd_can_be_pasted(self) -> None:
        for name in "My Shop", "ann's $hop":
            lines = leat("init", name, cwd=self.folder).out.splitlines()
            self.assertEqual(shlex.split(lines[lines.index("Now:") + 1]), ["cd", name])

    def test_its_server_runs_and_answers(self):
        """leat.lua is good, and what the README says works."""
        leat("init", self.project)
        data = os.path.join(self.project, "data")
        with Server(os.path.join(self.project, "leat.lua"), data=data) as server:
            position = server.produce("pageviews", {"page": "/", "visitor": "ann",
                                                    "at": "2026-01-01T12:00:10Z"})
            out = server.leat("query", "pageviews", "page", "-p", "page=/", "--min-position",
                              position, "--json").out
            self.assertEqual(json.loads(out)[0]["n"], 1)
            self.assertEqual(len(server.get("/q/pageviews/page?page=/").json), 1)

    def test_a_pause_costs_neither_the_row_nor_the_next_event(self) -> None:
        leat("init", self.project)
        job = Path(self.project, "jobs/pageviews.lua")
        job.write_text(job.read_text().replace('time = "at",', 'time = "at", idle = "1s",'))
        with Server(str(job), command="run") as server:
            view = {"page": "/", "visitor": "ann"}
            server.produce("pageviews", view | {"at": "2010-01-01T12:00:59Z"})
            server.wait_job("pageviews", lambda j: (j["watermark"] or "") > "2010-01-01T12:00:55")
            server.produce("pageviews", view | {"at": "2010-01-01T13:00:10Z"})
            self.assertEqual(server.settled("pageviews")["late"], 0)
            self.assertEqual(len(server.get("/q/pageviews/page?page=/").json), 2)

    def test_serve_takes_over_from_a_run_without_the_settings(self) -> None:
        leat("init", self.project)
        data = f"{self.project}/data"
        with Server(f"{self.project}/jobs/pageviews.lua", command="run", data=data) as server:
            server.produce("pageviews", {"page": "/", "visitor": "ann", "at": "2010-01-01"})
        with Server(f"{self.project}/leat.lua", data=data) as server:
            server.settled("pageviews")
            self.assertIn("topic pageviews has 1 partition", server.trace())
            self.assertEqual(len(server.get("/q/pageviews/page?page=/").json), 1)

    def test_nothing_is_written_over(self):
        """Either all is made or nothing; what a folder may have already is kept."""
        os.makedirs(self.project)
        Path(self.project, "README.md").write_text("mine\n")
        made = json.loads(leat("init", "--json", cwd=self.project).out)
        self.assertEqual(made, {"folder": ".", "files": FILES})
        self.assertEqual(Path(self.project, "README.md").read_text(), "mine\n")
        Path(self.project, "leat.lua").unlink()
        r = leat("init", ".", cwd=self.project, code=1)
        self.assertIn("jobs/pageviews.lua already exists; nothing was written", r.err)
        self.assertFalse(Path(self.project, "leat.lua").exists())

    def test_a_folder_that_cannot_be_made(self):
        Path(self.folder, "file").write_text("")
        self.assertIn("/file", leat("init", os.path.join(self.folder, "file", "x"), code=1).err)


if __name__ == "__main__":
    main()
