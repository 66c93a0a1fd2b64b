#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that on one server only a command or an edit of the job's file replaces deployed code."""
import re
import shutil
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main, until

JOB = """job "j" { version = %d, edition = %d }
local sum = %d + require "shared" + tonumber(param("extra", "0"))
from "in" :by "$key" :aggregate { n = count() } :into "counts"
query "mark" { sql = "select " .. sum .. " as n", merge = "select min(n) as n from rows" }
"""
KEEPS = "runs the code from `leat deploy`, and not"
KEEPS_BACKUP = "runs the code from its backup"


class Case(unittest.TestCase):
    """The job answers with the sum of a number in its file, one in a module, and a parameter."""

    edition, shards, command = 4, 1, "serve"

    def setUp(self):
        self.server = Server("--topic", "in=2", command=self.command,
                             settings='return { jobs = { "job*.lua" } }')
        self.addCleanup(self.server.close)
        if self.shards > 1:
            self.server.args += ["--shards", f"j={self.shards}"]
        for folder in "lib", "ci/lib":
            Path(self.server.folder, folder).mkdir(parents=True)
        self.server.file("job-idle.lua", 'job "idle" from "in" :to "copies"')  # a file must match
        self.module(0)
        self.server.file("ci/lib/shared.lua", "return 0")
        self.file = Path(self.save(1))
        self.server.start()

    def code(self, mark, version=1):
        return JOB % (version, self.edition, mark)

    def save(self, mark, version=1):
        return self.server.file("job.lua", self.code(mark, version))

    def module(self, n):
        self.server.file("lib/shared.lua", f"return {n}")

    def add_comments(self):
        text = self.file.read_text().replace(" + ", "+ --[[ plus ]] ").replace("\n", "\r\n")
        self.file.write_text(f"-- A comment.\n{text}")

    def leat(self, *args):
        return leat(*args, "--data", self.server.data)

    def deploy(self, mark, version=1):
        self.leat("deploy", self.server.file("ci/j.lua", self.code(mark, version)))

    def expect(self, mark):
        """None stands for a job that does not run."""
        def marks():
            tails = [f"?shard={i}" for i in range(self.shards)] if self.shards > 1 else [""]
            answers = [self.server.get(f"/q/j/mark{tail}") for tail in tails]
            return {a.json[0]["n"] if a.status == 200 else None for a in answers}

        until(lambda: f"the mark is {mark}, not {marks()}\n{self.server.trace()}",
              lambda: marks() == {mark})

    def restart(self, mark):
        self.server.terminate()
        self.server.start()
        self.expect(mark)

    def log(self):
        return Path(self.server.trace_path).read_text()

    def notice(self, change, text):
        """Makes a change, lets the running server see it, and waits for the text in its log."""
        before = self.log().count(text)
        change()
        if self.command == "serve":
            self.server.process.send_signal(signal.SIGHUP)
        until(lambda: f"the log has {text}\n{self.server.trace()}",
              lambda: self.log().count(text) > before)


class Running(Case):
    def test_only_an_edit_of_the_file_replaces_sent_code(self):
        self.deploy(2)
        for change, text in ((self.add_comments, KEEPS), (lambda: self.module(10), KEEPS),
                             (lambda: self.file.write_text("job {"), "not reloaded"),
                             (self.file.unlink, "cannot open"), (lambda: self.save(1), KEEPS)):
            self.notice(change, text)
            self.expect(2)
        self.notice(lambda: self.save(3), "j: reloaded")
        self.expect(13)
        self.notice(lambda: self.module(20), "j: reloaded")
        self.expect(23)


class Watching(Running):
    command = "run"


class Starts(Case):
    def test_comments_and_modules_replace_nothing(self):
        self.deploy(2)
        self.add_comments()
        self.restart(2)
        self.module(10)
        self.restart(2)
        self.leat("reload", "j")
        self.restart(11)

    def test_an_edit_is_deployed_and_logged(self):
        self.deploy(2)
        self.save(3)
        self.restart(3)
        self.assertEqual(self.log().count("replaces revision 2, which came from `leat deploy`"), 1)

    def test_a_parameter_counts_as_an_edit(self):
        self.deploy(2)
        self.server.args += ["--param", "extra=100"]
        self.restart(101)

    def test_a_file_that_is_missing_or_does_not_load_is_unknown(self):
        self.deploy(2)
        for spoil in self.file.unlink, lambda: self.file.write_text("job {"):
            spoil()
            self.restart(2)
            self.save(1)
            self.restart(2)

    def test_it_is_unknown_to_the_command_too(self):
        self.file.write_text("job {")
        self.deploy(2)
        self.save(1)
        self.module(10)
        self.restart(2)

    def test_a_module_counts_if_the_file_is_the_code_that_was_sent(self):
        self.deploy(1)
        self.restart(1)
        self.module(10)
        self.restart(11)

    def test_a_retired_job_starts_only_after_an_edit(self):
        self.leat("retire", "j")
        self.add_comments()
        self.module(10)
        self.restart(None)
        self.file.unlink()
        self.restart(None)
        self.save(1)
        self.restart(None)
        self.save(3)
        self.restart(13)


class Shards(Starts):
    shards = 2


class Records(Case):
    def deploy_as_release_0_3_0(self):
        self.deploy(2)
        self.server.terminate()
        versions = Path(self.server.data, "jobs/j/versions")
        text, n = re.subn(r"(?m)^file .*\n", "", versions.read_text())
        self.assertEqual(n, 1)
        versions.write_text(text)

    def test_an_old_record_is_completed_by_the_unchanged_file(self):
        self.deploy_as_release_0_3_0()
        self.restart(2)
        self.module(10)
        self.restart(2)

    def test_an_old_record_still_yields_to_an_edit(self):
        self.deploy_as_release_0_3_0()
        self.save(3)
        self.restart(3)

    @needs_test_build
    def test_control_a_comment_brings_the_older_file_back(self):
        self.deploy(2)
        self.add_comments()
        self.server.env = {"LEAT_FAIL": "any_change_is_edit"}
        self.restart(1)


class RestoreCase(Case):
    def restore(self, *args):
        backups = f"{self.server.folder}/backups"
        self.leat("backup", backups)
        self.server.terminate()
        if not args:
            shutil.rmtree(self.server.data)
        self.leat("restore", backups, *args)

    def restore_beside_an_older_file(self, *args):
        self.save(2)
        self.leat("reload", "j")
        self.restore(*args)
        self.save(1)


class Restores(RestoreCase):
    """The rule is restored-code."""

    edition = 5

    def test_an_older_file_waits_for_an_edit(self):
        self.restore_beside_an_older_file()
        self.restart(2)
        until("the status explains it", lambda: KEEPS_BACKUP in str(self.server.job("j")))
        self.module(10)
        self.restart(2)
        self.notice(lambda: self.save(3), "replaces revision 2, which came from a backup")
        self.restart(13)

    def test_or_for_a_command(self):
        self.restore_beside_an_older_file("--job", "j")
        self.restart(2)
        self.leat("reload", "j")
        self.restart(1)

    def test_the_same_file_is_the_source_again(self):
        self.restore()
        self.restart(1)
        self.module(10)
        self.restart(11)
        self.assertNotIn("backup", self.log().replace(self.server.folder, ""))

    def test_a_higher_version_is_newer(self):
        self.restore()
        self.save(3, version=2)
        self.restart(3)


class RestoredShards(Restores):
    shards = 2


class AutomaticVersions(RestoreCase):
    def code(self, mark, version=1):
        return (JOB % (version, 5, mark)).replace(f"version = {version}, ", "")

    def test_a_rollback_stays_until_the_file_is_edited(self):
        self.save(2)
        self.leat("reload", "j")
        self.leat("rollback", "j")
        self.add_comments()
        self.module(10)
        self.restart(1)
        self.save(3)
        self.restart(13)

    def test_so_does_a_restore(self):
        self.restore_beside_an_older_file()
        self.restart(2)
        self.save(3)
        self.restart(3)


class LateFiles(RestoreCase):
    edition = 5

    def test_a_file_that_loads_only_later_is_no_edit(self):
        self.restore_beside_an_older_file()
        self.file.write_text("job {")
        self.restart(None)
        self.notice(lambda: self.save(1), KEEPS_BACKUP)
        self.expect(2)

    def test_a_job_from_a_file_does_not_run_without_one(self):
        self.restore()
        self.file.unlink()
        self.restart(None)

    @needs_test_build
    def test_control_the_older_file_runs(self):
        self.restore_beside_an_older_file()
        self.server.env = {"LEAT_FAIL": "restore_runs_file"}
        self.restart(1)


class RestoresOfEdition4(RestoreCase):
    def test_a_job_from_a_file_runs_the_file_that_it_finds(self):
        self.restore_beside_an_older_file()
        self.restart(1)
        self.assertIn("replaces revision 2, which came from a backup", self.log())

    def test_sent_code_stays_beside_the_file_of_another_machine(self):
        self.deploy(2)
        self.restore()
        self.save(7)
        self.restart(2)
        self.restart(2)
        self.save(3)
        self.restart(3)

    def test_a_retired_job_stays_retired(self):
        self.leat("retire", "j")
        self.restore()
        self.save(7)
        self.restart(None)


if __name__ == "__main__":
    main()
