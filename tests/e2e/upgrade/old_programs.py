#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The examples and job tests of earlier releases pass unchanged under their editions.

They come from git's history. old_programs.txt lists the exceptions, and must be exact.
"""
import json
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ROOT, leat, main

EDITIONS = {"cc679879": 2, "e0253fd2": 3, "fb1a00ff": 3}
EXCEPTIONS = re.findall(
    r"(?m)^(\w+) (\S+): (.+)\n    (?:reworded|wrong|refused|ambiguous|edition): \S",
    Path(__file__).with_suffix(".txt").read_text())


class OldPrograms(unittest.TestCase):
    maxDiff = None

    def extract(self, release):
        archive = subprocess.run(["git", "-C", ROOT, "archive", release, "examples", "tests/jobs"],
                                 capture_output=True, check=False)
        if archive.returncode != 0:
            self.skipTest(f"this checkout lacks the commit {release}")
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run(["tar", "-xC", folder], input=archive.stdout, check=True)
        return folder

    def run_file(self, folder, file, edition):
        def run(env):
            done = leat("test", file, "--edition", edition, "--json", cwd=folder, code=None,
                        env=env, timeout=900)
            self.assertIn(done.code, (0, 1), done)
            self.assertNotRegex(done.err, r"(?m)^leat test: (?!no test ran)")
            return [json.loads(line) for line in done.out.splitlines()]

        if file.name != "hostile.lua":
            return run({"LEAT_CALL_MS": "600000"})
        # On a fast machine, a loop that is to reach the time limit exceeds another limit first.
        return [usual if usual["passed"] else short
                for usual, short in zip(run({}), run({"LEAT_CALL_MS": "200"}), strict=True)]

    def test_only_the_listed_tests_fail(self):
        for release, edition in EDITIONS.items():
            with self.subTest(release):
                folder = self.extract(release)
                files = [p.relative_to(folder) for p in sorted(folder.rglob("*.lua"))
                         if re.search(r"(?m)^job\b|\btest ?\(", p.read_text(errors="replace"))]
                results = [r for file in files for r in self.run_file(folder, file, edition)]
                failed = {(r["file"], r["test"]) for r in results if not r["passed"]}
                print(f"{release}, edition {edition}: {len(failed)} of {len(results)} tests fail")
                self.assertGreater(len(results), 500)
                self.assertEqual(
                    failed, {(file, test) for of, file, test in EXCEPTIONS if of == release})


if __name__ == "__main__":
    main()
