#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests how commands handle write errors on stdout: a full disk or a closed pipe."""
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ServerTest, binary, main

JOB = """
job "copied" { version = 1 }
local rows = table "rows" [[ id integer primary key ]]
from "numbers" :into(rows, { id = "id" })
test("nothing", function(t) t:parked {} end)
"""


class Output(ServerTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.server.leat("produce", "numbers", "--create", "1",
                        stdin="".join(f'{{"id":{i}}}\n' for i in range(20000)))
        cls.job = cls.server.file("copied.lua", JOB)

    def run_into(self, path: str, *args: str) -> subprocess.CompletedProcess:
        with open(path, "w") as out:
            return subprocess.run([binary(), *args], stdout=out, stderr=subprocess.PIPE, text=True,
                                  timeout=60)

    def test_full_disk_is_an_error_of_every_command(self) -> None:
        brokers = ("-b", self.server.address)
        for args in (("consume", "numbers", *brokers), ("consume", "numbers", "-n", "1", *brokers),
                     ("topics", *brokers), ("test", self.job), ("explain", self.job),
                     ("explain", self.job, "--json"), ("check", self.job),
                     ("status", "--http", self.server.http), ("--help",), ("--version",),
                     ("produce", "--help")):
            r = self.run_into("/dev/full", *args)
            self.assertIn("cannot write all of the output: No space left on device", r.stderr, args)
            self.assertEqual(r.returncode, 1, args)

    def test_reader_that_closes_the_pipe_is_no_error(self) -> None:
        """Covers both cases: SIGPIPE kills the command, or the write fails with EPIPE."""
        for prefix in ("", "trap '' PIPE; "):
            r = subprocess.run(
                ["sh", "-c", f'{prefix}"{binary()}" consume numbers -b {self.server.address} '
                             "| head -n 1"],
                capture_output=True, text=True, timeout=60)
            self.assertEqual((r.stdout, r.stderr), ('{"id":0}\n', ""))


if __name__ == "__main__":
    main()
