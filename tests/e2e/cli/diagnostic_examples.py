#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that `leat docs` prints each entry of docs/diagnostics, and that its examples hold."""
import json
import re
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from runtime.reference.read_diagnostics import entries
from tests.support.server import leat, main

ENTRIES = {entry.code: entry.text for entry in entries()}


def examples() -> dict[str, dict[str, str]]:
    """Returns the jobs "wrong" and "fixed" of each entry that has examples, by code."""
    block = re.compile(r"^```lua\n(-- (\w+)\.lua\n.*?)^```$", re.M | re.S)
    return {code: {name: job for job, name in block.findall(text)}
            for code, text in ENTRIES.items() if "```lua" in text}


class Entries(unittest.TestCase):
    def test_leat_docs_prints_each_entry(self) -> None:
        for code in ENTRIES:
            with self.subTest(code):
                self.assertRegex(leat("docs", code).out, rf"(?s)\A{code}\n-+\n.*\nFix\. ")
        self.assertIn("Acting on a warning\n", leat("docs", "diagnostics").out)


class Examples(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def check(self, job: str) -> list[dict[str, Any]]:
        (self.folder / "job.lua").write_text(job)
        return list(json.loads(leat("check", "--json", "job.lua", cwd=self.folder).out)
                    ["diagnostics"])

    def test_the_wrong_job_raises_only_its_code_which_a_comment_silences(self) -> None:
        self.assertIn("join-race", examples())
        for code, jobs in examples().items():
            with self.subTest(code):
                found = self.check(jobs["wrong"])
                self.assertEqual([d["code"] for d in found], [code])
                lines = jobs["wrong"].splitlines()
                lines[found[0]["line"] - 1] += f"  -- leat: allow {code}"
                self.assertEqual(self.check("\n".join(lines)), [])

    def test_the_fixed_job_raises_nothing(self) -> None:
        for code, jobs in examples().items():
            with self.subTest(code):
                self.assertEqual(self.check(jobs["fixed"]), [])


if __name__ == "__main__":
    main()
