#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the tours in leat's README and in the README created by `leat init`, verbatim.

    tests/e2e/operate/readme_tour.py [--pause SECONDS]

Each command in the second terminal must print something, queries must return the same results at
the end, and no record may be late. --pause 60 simulates a user who reads between commands.
"""
import json
import os
import re
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import netns
from tests.support.server import ROOT, binary, main, until

PAUSE_S = 0


def blocks(text: str) -> list[list[str]]:
    """Returns the commands of each fenced shell block, without comments."""
    found = re.findall(r"^```(\w*)\n(.*?)^```$", text, re.M | re.S)
    return [[re.sub(r"\s+#.*", "", line) for line in b.splitlines()]
            for kind, b in found if kind in ("", "sh")]


class Terminal:
    """A user's terminal: a working directory, with leat on the PATH."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        os.makedirs(f"{folder}/bin", exist_ok=True)
        os.symlink(binary(), f"{folder}/bin/leat")
        self.env = {**os.environ, "PATH": f"{folder}/bin:{os.environ['PATH']}"}
        self.server: subprocess.Popen[bytes] | None = None

    def type(self, command: str) -> str:
        time.sleep(PAUSE_S)
        done = subprocess.run(["bash", "-c", command], cwd=self.folder, env=self.env, text=True,
                              capture_output=True, timeout=120)
        if done.returncode != 0 or not done.stdout.strip():
            raise AssertionError(f"{command}\nexit {done.returncode}\n{done.stdout}{done.stderr}")
        return done.stdout

    def serve(self, command: str) -> None:
        self.server = subprocess.Popen(["bash", "-c", f"exec {command}"], cwd=self.folder,
                                       env=self.env, stdin=subprocess.DEVNULL,
                                       stdout=subprocess.DEVNULL)
        until(f"{command} answers",
              lambda: subprocess.run(["curl", "-sf", "http://127.0.0.1:8080/healthz"],
                                     capture_output=True).returncode == 0)

    def stop(self) -> None:
        if self.server is not None:
            self.server.terminate()
            self.server.wait(60)
            self.server = None


class Tour(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory(prefix="leat-tour-")
        self.addCleanup(folder.cleanup)
        self.terminal = Terminal(folder.name)
        self.addCleanup(self.terminal.stop)

    def walk(self, first: list[str], second: list[str]) -> None:
        """Runs the commands of two terminals. The last command in `first` starts the server."""
        for command in first[:-1]:
            self.terminal.type(command)
        self.terminal.serve(first[-1])
        answers = {command: self.terminal.type(command) for command in second}
        for command, answer in answers.items():
            if re.match("leat (query|consume)|sqlite3|curl .*/q/", command):
                self.assertEqual(self.terminal.type(command), answer)
        jobs = json.loads(self.terminal.type("leat status --json"))["jobs"]
        self.assertEqual([(j["state"], j["late"], j["parked"]) for j in jobs], [("running", 0, 0)])

    def test_readme(self) -> None:
        os.symlink(ROOT / "examples", f"{self.terminal.folder}/examples")
        section = re.split("^## ", (ROOT / "README.md").read_text(), flags=re.M)[1]
        self.assertTrue(section.startswith("A job\n"))
        job, = re.findall(r"^```lua\n(-- weather.lua\n.*?)^```$", section, re.M | re.S)
        Path(self.terminal.folder, "weather.lua").write_text(job)
        first, second = blocks(section)
        self.walk(first, second)

    def test_a_new_project(self) -> None:
        self.terminal.type("leat init shop")
        self.terminal.folder += "/shop"
        first, second = blocks(Path(self.terminal.folder, "README.md").read_text())
        self.walk(first, second)
        self.terminal.stop()
        self.terminal.serve("leat serve leat.lua")  # the README's production command
        self.terminal.type(next(c for c in second if "leat query" in c))


if __name__ == "__main__":
    if "--pause" in sys.argv:
        at = sys.argv.index("--pause")
        PAUSE_S = int(sys.argv[at + 1])
        del sys.argv[at:at + 2]
    netns.enter()
    main()
