#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the conventions in docs/operate/cli.md: server discovery, table output and help."""
import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.failing_job import Payments
from tests.support.server import Server, binary, free_port, leat, main
from tests.support.tmux_terminal import Screen

JOB = """job "shop" { version = 1 }
local orders = table "orders" [[ id text primary key ]]
from "in" :into(orders)
"""


class FindingTheServer(unittest.TestCase):
    def test_option_then_environment_then_directory(self) -> None:
        nobody = f"127.0.0.1:{free_port()}"
        with Server() as s:
            for command, option, variable, address in (
                    ("transactions", "--brokers", "LEAT_BROKERS", s.address),
                    ("status", "--http", "LEAT_HTTP", s.http)):
                leat(command, cwd=s.folder)
                leat(command, env={"LEAT_DATA": s.data})
                leat(command, env={"LEAT_DATA": s.folder, variable: address})
                leat(command, option, address, env={variable: nobody})
                leat(command, "--data", s.data, env={variable: nobody})
                self.assertIn(nobody,
                              leat(command, cwd=s.folder, env={variable: nobody}, code=3).err)
                self.assertIn("no server is running with the data directory",
                              leat(command, "--data", s.folder, code=3).err)
            Path(s.data, "admin.json").chmod(0o644)  # a world-readable admin.json is not trusted
            self.assertIn(nobody, leat("transactions", "--data", s.data, code=3,
                                       env={"LEAT_BROKERS": nobody}).err)

    def test_wait(self) -> None:
        server = Server()
        leat("status", "--http", server.http, "--wait", "1ms", code=3)
        leat("status", "--http", server.http, "--wait", "soon", code=2)
        with subprocess.Popen([binary(), "status", "--data", server.data, "--wait", "2m"],
                              stdout=subprocess.DEVNULL) as waiting, server:
            self.assertEqual(waiting.wait(), 0)

    def test_the_timeout_covers_a_directory_whose_server_is_starting(self) -> None:
        server = Server("--topic", "in=1")
        words = ["produce", "in", server.file("in.ndjson", "{}\n"), "--data", server.data]
        with subprocess.Popen([binary(), *words, "--timeout", "120"],
                              stdout=subprocess.DEVNULL) as waiting:
            leat(*words, "--timeout", "1", code=3)
            with server:
                self.assertEqual(waiting.wait(), 0)


class Scripts(unittest.TestCase):
    def test_a_script_in_a_terminal_gets_no_prompt(self) -> None:
        server = self.enterContext(Payments())
        server.park_some()
        server.strand(7)
        for line in ("dlq skip pay --all", "outbox drop pay"):
            with Screen(binary(), *line.split(), "--reason", "a test", "-d", server.data) as script:
                self.assertRegex(script.shows(r"Continue\?|exit \d"), "exit 0$")


class Tables(unittest.TestCase):
    def test_a_format_for_programs_has_nothing_but_rows(self) -> None:
        server = Server("--topic", "in=1")
        server.args.append(server.file("job.lua", JOB))
        with server:
            server.leat("query", "--min-position", server.produce("in", {"id": "a"}))
            for command, n in {"inputs shop": 1, "transactions": 0, "status": 1, "topics": 1,
                               "groups": 0}.items():
                ndjson, tsv = (leat(*command.split(), "--format", name, cwd=server.folder)
                               .out.splitlines() for name in ("ndjson", "tsv"))
                self.assertEqual(len([json.loads(line) for line in ndjson]), n, command)
                self.assertEqual(len(tsv), n + 1, command)

    def test_did_you_mean(self) -> None:
        for line, meant in (("query --format cvs", "csv"), ("query --color nevr", "never"),
                            ("status --check --ignore parkd", "parked"),
                            ("transactions descibe x", "describe"), ("completion bsh", "bash"),
                            ("dlq rety j", "retry"), ("time setback j", "set-back"),
                            ("user pasword x", "password"), ("nodes statsu", "status")):
            self.assertIn(f"(did you mean '{meant}'?)", leat(*line.split(), code=2).err)
        # The job's name is near a verb, and happens to occur in the message.
        done = leat("outbox", "need", "--shard", "0", "--in", "x", code=2)
        self.assertNotIn("did you mean", done.err)


class InADirectory(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat test-")))
        self.job = self.folder / "job.lua"
        self.job.write_text(JOB)


class Exec(InADirectory):
    def run_with(self, command: str, code: int) -> tuple[str, str]:
        r = leat("run", self.job, "--exec", command, code=code, cwd=self.folder,
                 stdin='{"id":"a"}\n', env={"TMPDIR": str(self.folder), "LEAT": binary()})
        self.assertEqual(os.listdir(self.folder), ["job.lua"])
        return r.out, r.err

    def test_the_command_has_the_server_and_the_output(self) -> None:
        out, _ = self.run_with('"$LEAT" produce in >&2 && "$LEAT" status >&2 && "$LEAT" query '
                               '"select id from orders" --csv --min-position in:0@0 --wait 1m', 0)
        self.assertEqual(out, "id\na\n")

    def test_a_failure_gives_its_code_and_the_log(self) -> None:
        out, err = self.run_with('printf %s "$LEAT_HTTP"; exit 7', 7)
        self.assertIn(f"http {out} ", err)

    def test_a_signal_reaches_the_command(self) -> None:
        self.run_with("kill $PPID; exec tail -f /dev/null", 143)

    def test_a_job_that_does_not_load_starts_nothing(self) -> None:
        self.job.write_text("frm()")
        self.assertIn("unknown name 'frm'", self.run_with("touch ran", 1)[1])
        self.job.write_text(JOB.replace("primary key", "primary kee"))
        self.assertIn("syntax error", self.run_with("touch ran", 1)[1])
        leat("run", self.job, "--exec", "true", "--data", self.folder, code=2)


class Check(InADirectory):
    def test_lines_have_the_column_in_the_file(self) -> None:
        for text, said in (
                ('from "x"\n  :where "a >> 3" :to "y"', "5:14: error: in where: .* '>'"),
                ('from "x" :where [[a > 1\n and lenn(b)]] :to "y"', "5:6: error: .*'len'.."),
                ('from "x" :wher "a" :to "y"', "4:11: error: a stream has no method .*"),
                ('  from "x"', "4:3: warning: .*")):
            self.job.write_text(JOB + text)
            r = leat("check", "job.lua", "--format", "lines", "--strict", cwd=self.folder, code=1)
            self.assertRegex(r.out, f"(?m)^job.lua:{said}$")
        self.assertRegex(leat("check", "no.lua", "--format=lines", cwd=self.folder, code=1).out,
                         "^no.lua:1:1: error: cannot open")


if __name__ == "__main__":
    main()
