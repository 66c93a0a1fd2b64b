#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a download is created once, and that a test under ctest never creates one."""

import os
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.install import downloads
from tests.install.downloads import Download
from tests.support.runner import main


class Downloads(unittest.TestCase):
    def setUp(self):
        self.cache = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.pins, self.runs = self.cache / "pins", self.cache / "runs"
        self.pins.write_text("1")
        self.runs.touch()
        table = {"a": Download('cp "$1" "v$(cat "$1")"; echo >>../runs', (str(self.pins),)),
                 "broken": Download("touch half; echo no such package; false; touch whole"),
                 "exotic": Download("true", tools=("no-such-tool",))}
        self.enterContext(mock.patch.multiple(downloads, CACHE=self.cache, DOWNLOADS=table))
        self.enterContext(mock.patch.dict(os.environ))
        os.environ.pop("LEAT_NEEDS", None)

    def exit_of(self, name):
        with self.assertRaises(SystemExit) as raised:
            downloads.path(name)
        return raised.exception.code

    def test_it_is_created_once_for_each_version_of_its_sources(self):
        with ThreadPoolExecutor(4) as pool:
            directory, = set(pool.map(downloads.path, "aaaa"))
        self.assertEqual(self.runs.read_text(), "\n")
        self.pins.write_text("2")
        self.assertEqual(downloads.path("a"), directory)
        self.assertEqual([file.name for file in directory.glob("v*")], ["v2"])

    def test_a_test_only_looks_it_up(self):
        os.environ["LEAT_NEEDS"] = "exotic,a"
        self.assertIn("run: tests/install/fetch a", self.exit_of("a"))
        downloads.fetch("a")
        self.assertEqual(downloads.path("a"), self.cache / "a")
        self.pins.write_text("2")
        self.assertIn("run: tests/install/fetch a", self.exit_of("a"))
        self.assertEqual(self.runs.read_text(), "\n")

    def test_an_undeclared_download_fails_even_if_it_exists(self):
        downloads.fetch("a")
        os.environ["LEAT_NEEDS"] = ""
        self.assertIn("add NEEDS a", self.exit_of("a"))

    def test_a_failure_shows_the_output_and_leaves_nothing(self):
        self.assertRegex(self.exit_of("broken"), "cannot fetch broken .*\n +no such package")
        self.assertFalse((self.cache / "broken").exists())

    def test_a_missing_tool_skips(self):
        self.assertEqual(self.exit_of("exotic"), 77)
        with self.assertRaisesRegex(unittest.SkipTest, "needs no-such-tool"):
            downloads.path_for_case("exotic")


if __name__ == "__main__":
    main()
