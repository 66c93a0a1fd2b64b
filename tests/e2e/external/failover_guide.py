#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the three terminals of docs/operate/failover.md verbatim, in a network namespace."""
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.operate.readme_tour import Terminal, blocks
from tests.support import netns
from tests.support.server import ROOT, main, until

PAGE = (ROOT / "docs/operate/failover.md").read_text()
HOT_DAYS = 24
WARMEST = "2010-07-28"


class Guide(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-guide-")))
        os.symlink(ROOT / "examples", self.folder / "examples")
        (self.folder / "leat.lua").write_text(re.findall("```lua\n(.*?)```", PAGE, re.S)[0])
        self.terminal = Terminal(str(self.folder))

    def serve(self, command, expected):
        """Starts a server, and waits until it has printed `expected`."""
        log = self.enterContext(tempfile.NamedTemporaryFile())
        process = self.enterContext(subprocess.Popen(
            ["bash", "-c", f"exec {command.removesuffix('&')}"], cwd=self.folder,
            env=self.terminal.env, stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        self.addCleanup(process.kill)
        printed = Path(log.name).read_text
        until(printed, lambda: expected in printed())
        return process

    def roles(self, data):
        job, = json.loads(self.terminal.type(f"leat status --json --data {data}"))["jobs"]
        return [(p["role"], bool(p["caught_up"])) for p in job["replication"]["processes"]]

    def test_three_terminals(self):
        (cluster,), (first,), (second,), querying, (query, consume, status) = blocks(PAGE)
        self.serve(cluster, "127.0.0.1:19092")
        owner = self.serve(first, "weather running")
        survivor = self.serve(second, "weather waiting")
        for command, expected in zip(querying, ["weather has read them", WARMEST,
                                                "Leat-Owner: 127.0.0.1:9094", "127.0.0.1:9094"],
                                     strict=True):
            self.assertIn(expected, self.terminal.type(command))

        owner.send_signal(signal.SIGSTOP)
        self.assertIn(WARMEST, self.terminal.type(query))
        until("all hot days show",
              lambda: self.terminal.type(f"{consume}; echo .").count("seattle") == HOT_DAYS)
        self.assertRegex(self.terminal.type(status), r"weather +running")

        owner.send_signal(signal.SIGCONT)
        until("the first process is a standby", lambda: self.roles("a")[0] == ("standby", True))
        survivor.send_signal(signal.SIGINT)
        self.assertEqual(survivor.wait(60), 0)
        self.assertIn(WARMEST, self.terminal.type(query.replace("8182", "8181")))
        self.assertEqual(self.terminal.type(consume.replace("data b", "data a")).count("seattle"),
                         HOT_DAYS)


if __name__ == "__main__":
    netns.enter()
    main()
