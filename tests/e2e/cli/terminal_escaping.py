#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that control characters from records and job files are escaped in terminal output."""
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.pty_command import on_terminal
from tests.support.server import Server, binary, leat, main

STOPS = """job "dd" { version = 1, errors = { retry = {}, park = "stop" } }
from "x" :select { a = "dec(id)" } :to "y"
"""
OBEYED = "\x1b[2J\u009b2J\u202e"


class Escaping(unittest.TestCase):
    def check(self, text: str) -> None:
        self.assertFalse(set(text) & set(OBEYED) - set("[2J"), text)
        self.assertIn("\\u001b[2J\\u009b2J\\u202e", text)

    def test_in_the_reason_why_a_job_stopped(self) -> None:
        with Server("--topic", "x=1") as server:
            server.args.append(server.file("dd.lua", STOPS))
            server.terminate()
            server.start()
            server.produce("x", {"id": OBEYED})
            server.wait_job("dd", lambda job: job["state"] == "stopped")
            for form in ((), ("--json",)):
                with self.subTest(form=form):
                    self.check(on_terminal(binary(), "status", "--http", server.http, *form,
                                           env={"NO_COLOR": "1"}))
            self.assertFalse(set(server.trace()) & set("\x1b\u009b\u202e"), server.trace())
            # JSON output contains the original characters.
            self.assertIn("\u009b", leat("status", "--http", server.http, "--json").out)

    def test_in_the_message_of_an_expression(self) -> None:
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            file.write('{"id":"\\u001b[2J\\u009b2J\\u202e"}\n')
            file.flush()
            for form in ((), ("--json",)):
                with self.subTest(form=form):
                    self.check(on_terminal(binary(), "expr", "dec(id)", file.name, *form))


if __name__ == "__main__":
    main()
