#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the commands in each example's README verbatim, and checks that the last prints a result.

Each example is then checked, reloaded, backed up and restarted. Being correct, it never warns."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import netns
from tests.support.server import ROOT, binary, main
from tests.support.silence import noise


def commands(readme: Path) -> str:
    """Returns all lines that are indented by four spaces, as one script."""
    lines = readme.read_text().splitlines()
    return "\n".join(line[4:] for line in lines if line.startswith("    "))


def operations(block: str) -> str:
    """Returns the commands that follow a README's own, up to a second `kill`."""
    run, = re.findall(r"^leat run .*", block, re.M)
    jobs = "leat status --format csv | tail -n +2 | cut -d, -f1"
    check = run.replace("run", "check", 1).replace("--data data", "").rstrip("&")
    return f"""{check} || echo FAILED
        for job in $({jobs}); do leat reload $job || echo FAILED; done
        leat backup backups || echo FAILED
        leat status
        kill %1; wait
        {run.replace("leat run", "leat serve --ready-file ready")}
        until [ -s ready ] || ! kill -0 $!; do sleep 0.1; done
        leat status || echo FAILED
        kill $!"""


class Examples(unittest.TestCase):
    def paste(self, block: str) -> subprocess.CompletedProcess[str]:
        with tempfile.TemporaryDirectory(prefix="leat-examples-") as folder:
            os.mkdir(f"{folder}/bin")
            os.symlink(binary(), f"{folder}/bin/leat")
            shutil.copytree(ROOT / "examples", f"{folder}/examples")
            path = f"{folder}/bin:{os.environ['PATH']}"
            return subprocess.run(["bash", "-c", f"set -m\n{block}\n"], cwd=folder, text=True,
                                  capture_output=True, timeout=300,
                                  env={**os.environ, "PATH": path})

    def test_each_is_listed(self) -> None:
        listed = re.findall(r"\((\w+)/README.md\)", (ROOT / "examples/README.md").read_text())
        self.assertCountEqual(listed, [p.parent.name for p in ROOT.glob("examples/*/README.md")])

    def test_each_prints_a_result(self) -> None:
        for readme in sorted((ROOT / "examples").glob("*/README.md")):
            block = commands(readme)
            if "leat run" not in block:
                continue
            with self.subTest(example=readme.parent.name):
                asks, = re.findall(r"^(?!kill|leat expr).*\n(?=kill %1)", block, re.M)
                block = block.replace(asks, f"echo '<answer>'\n{asks}echo '</answer>'\n")
                done = self.paste(block.replace("kill %1", operations(block) + "; wait"))
                answer = done.stdout.split("<answer>")[-1].split("</answer>")[0]
                said = f"{done.stdout}\n{done.stderr}"
                self.assertGreater(len(answer.strip()), 4, said)
                self.assertNotIn("leat: ", done.stderr, said)
                self.assertRegex(said, r"(?m)^leat [0-9.]+  kafka 127.0.0.1:9092")
                self.assertNotIn("FAILED", said)
                self.assertEqual(noise(said), [])


if __name__ == "__main__":
    netns.enter()
    main()
