#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that every command that loads jobs rejects a `-p name=value` that no job uses."""

import os
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import leat, main

JOB = """job "{name}" {{ version = 1 }}
from "{name}.in" :where("t > ?", param("{param}", 90)) :to "{name}.out"
test("hot", function(t) t:send("{name}.in", {{ t = 99 }}) t:expect("{name}.out", {{ {{}} }}) end)
"""


class Parameters(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.jobs = []
        for name, param in (("a", "limit"), ("b", "other")):
            path = Path(folder.name, f"{name}.lua")
            path.write_text(JOB.format(name=name, param=param))
            self.jobs.append(os.fspath(path))

    def test_misspelt_or_twice(self) -> None:
        for command, code in (("check", 2), ("explain", 2), ("plan", 1), ("test", 2)):
            for given, said in (
                (["limt=95"], "there is no parameter 'limt' (did you mean 'limit'?)"),
                (["Limit=95"], "there is no parameter 'Limit' (did you mean 'limit'?)"),
                (["zone=95"], "there is no parameter 'zone': the jobs use limit"),
            ):
                with self.subTest(command=command, given=given):
                    options = [word for p in given for word in ("-p", p)]
                    self.assertIn(said, leat(command, self.jobs[0], *options, code=code).err)
            twice = leat(command, self.jobs[0], "-p", "limit=1", "-p", "limit=2", code=code)
            self.assertIn("limit is given twice", twice.err)

    def test_of_several_jobs_one_has_it(self) -> None:
        leat("check", *self.jobs, "-p", "limit=95", "-p", "other=1")
        self.assertIn("'limt'", leat("check", *self.jobs, "-p", "limt=95", code=2).err)

    def test_a_server_does_not_start(self) -> None:
        nowhere = ("--kafka-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0")
        data = os.path.join(os.path.dirname(self.jobs[0]), "data")
        r = leat("run", *self.jobs, "-p", "limt=95", "--data", data, *nowhere, code=2)
        self.assertIn("there is no parameter 'limt' (did you mean 'limit'?)", r.err)
        # Jobs load in parallel, but the error lists their parameters in file order.
        r = leat("run", *self.jobs, "-p", "zone=95", "--data", data, *nowhere, code=2)
        self.assertIn("the jobs use limit, other", r.err)


if __name__ == "__main__":
    main()
