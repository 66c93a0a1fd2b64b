#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that run-test fails skipped tests, idle failpoints and controls that prove nothing."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.server import ROOT, main

SCRIPT = """
import os
import unittest
from tests.support.runner import log
from tests.support.server import leat, main, until

def job_test(fail, code):
    return leat("test", "tests/jobs/sinks/http_ids_of_timers.lua", env={"LEAT_FAIL": fail},
                code=code)

class T(unittest.TestCase):
    def test_skip(self): self.skipTest("no tool")
    def test_acts(self): job_test("before_commit=kill", -9)
    def test_idle(self): job_test("before_commit=kill@99999", 0)
    def test_control(self): job_test("sink_no_occurrence", 1)
    def test_empty_control(self): job_test("sink_no_occurrence", None)
    def test_awaited_harm(self):
        has_failed = job_test("sink_no_occurrence", None).code != 0
        until("the harm", lambda: has_failed, 600)
    def test_slow_control(self):
        log("waited", 100)
        print("the limit is", os.environ.get("LEAT_WAIT_MAX"))
        job_test("sink_no_occurrence", 1)
    def test_setting(self): job_test("roomy_cache,plain_keyed", 0)
    def test_warns(self): leat("check", "tests/golden/diagnostics-1/job.lua")
    def test_unknown(self): job_test("roomy", 2)

main()
"""


def cases(*names):
    return [sys.executable, "-c", SCRIPT, *(f"T.test_{name}" for name in names)]


class RunTest(unittest.TestCase):
    def expect(self, code, text, command, options=(), controls="", skips="", codes="", **env):
        with tempfile.TemporaryDirectory() as tables:
            Path(tables, "controls.txt").write_text(controls)
            Path(tables, "diagnostics.txt").write_text(codes)
            Path(tables, "allowed-skips.txt").write_text(skips)
            done = subprocess.run(
                [sys.executable, "tests/tools/run-test", "--tables", tables, *options, "t",
                 *command], cwd=ROOT, env={**os.environ, "LEAT_STRICT": "", **env}, text=True,
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertRegex(done.stdout, text)

    def expect_control(self, code, text, case, *options):
        self.expect(code, text, cases(case), ["--control", "sink_no_occurrence", *options],
                    f"sink_no_occurrence t T.test_{case}")

    def test_a_failure_or_a_signal_fails(self):
        self.expect(1, "exit code 3", ["sh", "-c", "exit 3"])
        self.expect(1, "exit code -9", ["sh", "-c", "kill -9 $$"])

    def test_a_skipped_program_must_be_allowed_by_name(self):
        skip = ["sh", "-c", "exit 77"]
        self.expect(77, "^$", skip)
        self.expect(1, "allowed-skips.txt: t", skip, skips="other\nt T.test_skip", LEAT_STRICT="1")
        self.expect(77, "^$", skip, skips="t # the reason", LEAT_STRICT="1")

    def test_a_skipped_case_must_be_allowed_by_name(self):
        self.expect(0, "no tool", cases("skip"))
        self.expect(1, "skips.txt: t T.test_skip", cases("skip"), skips="t", LEAT_STRICT="1")
        self.expect(0, "no tool", cases("skip"), skips="t T.test_skip", LEAT_STRICT="1")

    def test_an_empty_selection_fails(self):
        self.expect(1, "select no test", [*cases(), "-k", "renamed"])

    def test_a_failpoint_must_act_in_the_case_that_arms_it(self):
        self.expect(0, "OK", cases("acts"))
        self.expect(1, "T.test_idle arms the failpoint before_commit", cases("acts", "idle"))
        self.expect(0, "OK", cases("idle"), ["--random-faults"])

    def test_a_switch_needs_a_row(self):
        row = "sink_no_occurrence t T.test_control"
        self.expect(1, f"lacks the row: {row}", cases("control"), controls=row + "_other")
        self.expect(1, f"lacks the row: {row}", cases("control"), controls="sink_no_occurrence t")
        self.expect(0, "OK", cases("control"), controls=row)

    def test_a_test_must_provoke_its_codes(self):
        self.expect(0, "OK", cases("warns"), codes="stream-unused t\njoin-race other")
        self.expect(1, "does not provoke join-race", cases("warns"), codes="join-race t")

    def test_a_setting_needs_no_row(self):
        self.expect(0, "OK", cases("setting"))

    def test_an_unknown_name_ends_leat(self):
        self.expect(0, "OK", cases("unknown"))

    def test_a_control_must_fail_without_its_switch(self):
        self.expect_control(0, "FAILED", "control")
        self.expect_control(1, "proves nothing", "empty_control")
        self.expect_control(1, "does not turn on", "acts")

    def test_a_wait_for_the_harm_ends_early_without_the_switch(self):
        self.expect_control(0, r"not within (?!600)[\d.]+ s: the harm", "awaited_harm")

    def test_the_limit_follows_the_waits_with_the_switch(self):
        self.expect_control(0, "(?s)the limit is None.*the limit is 305", "slow_control")
        self.expect_control(0, "the limit is inf", "slow_control", "--random-faults")

    def test_a_wait_is_logged(self):
        wait = "from tests.support.server import until; until('now', lambda: True)"
        self.expect(0, r"^waited \d", ["sh", "-c", '"$0" -c "$1" && cat $LEAT_TEST_LOG',
                                       sys.executable, wait])

    def test_a_soak_prints_its_seeds_and_ends(self):
        self.expect(0, r"seed (\d+): .*\ngot \1\n", ["echo", "got", "{seed}"])
        self.expect(77, "^$", ["echo", "late"], LEAT_SOAK_UNTIL="1")


if __name__ == "__main__":
    main()
