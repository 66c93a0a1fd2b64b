#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""An interrupted replay leaves no copy of a job's data in $TMPDIR for good."""
import os
import signal
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.erasure import job_code, marker, places, register
from tests.support.server import Server, binary, leat, main

QUERY = ("query", "people", "select * from contacts", "--at", "people.events:0@0")


class Copies(unittest.TestCase):
    def setUp(self) -> None:
        self.server = s = Server()
        self.addCleanup(s.close)
        s.args.append(s.file("people.lua", job_code()))
        s.start()
        register(s, "ann")
        s.settled("people")
        self.tmp = Path(s.folder, "tmp")
        self.tmp.mkdir()

    def leat(self, *args: str) -> Any:
        return leat(*args, "--data", self.server.data, env={"TMPDIR": str(self.tmp)})

    def stopped_replay(self, *prefix: str) -> subprocess.Popen[bytes]:
        """Starts a replay, which stops once it has copied the job's database."""
        env = {**os.environ, "TMPDIR": str(self.tmp), "LEAT_FAIL": "replay_copied=stop"}
        p = subprocess.Popen([*prefix, binary(), *QUERY, "--data", self.server.data], env=env,
                             stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(p.wait)
        self.addCleanup(p.kill)
        self.assertTrue(os.WIFSTOPPED(os.waitpid(p.pid, os.WUNTRACED)[1]))
        self.assertTrue(places(self.tmp, marker("ann")))
        return p

    def test_a_hangup_cleans_up_unless_it_is_ignored(self) -> None:
        for action, code in (("default", 1), ("ignore", 0)):
            p = self.stopped_replay("env", f"--{action}-signal=HUP")
            p.send_signal(signal.SIGHUP)
            p.send_signal(signal.SIGCONT)
            self.assertEqual((p.wait(120), os.listdir(self.tmp)), (code, []))

    def test_only_what_a_killed_replay_has_left_is_removed(self) -> None:
        other = Path(self.server.folder, "other")
        for folder in (other, self.tmp / "leat-theirs"):
            folder.mkdir(0o700)
        (other / "leat-replay.lock").touch()
        (self.tmp / "leat-linked").symlink_to(other)
        for args in (QUERY, ("purge", "people", "--yes")):
            p = self.stopped_replay()
            self.leat(*args)
            self.assertTrue(places(self.tmp, marker("ann")))
            p.kill()
            p.wait()
            said = self.leat(*args).out
            self.assertEqual(sorted(os.listdir(self.tmp)), ["leat-linked", "leat-theirs"])
        self.assertIn("$TMPDIR/leat-*", said)


if __name__ == "__main__":
    main()
