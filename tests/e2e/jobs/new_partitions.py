#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A job that stops at a new partition is named beforehand, and continues as its status advises."""
import os
import pty
import re
import shlex
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, binary, leat, main, until

JOBS = {
    "counts": """from "in" { time = "at", idle = false } :by "k" :window { size = "1m" }
                   :aggregate { n = count() } :final() :select { "n" } :to 'out'""",
    "copy": 'from "in" :to "copies"',
}
GROW = ("topics", "set", "in", "--partitions", "2")


def record(minute: int) -> str:
    return f'{{"k": "a", "at": "2020-01-01T00:{minute:02}:00Z"}}\n'


class NewPartition(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server("-t", "in=1", "-t", "out=1", "-t", "copies=1")
        self.server.args += [self.server.file(f"{job}.lua", f'job "{job}" {{ edition = 5 }} {body}')
                             for job, body in JOBS.items()]
        self.counts = self.server.args[-len(JOBS)]
        self.enterContext(self.server)
        self.data = ("--data", self.server.data)
        self.produce(0, 0, 0, 5)
        until(self.server.trace, lambda: self.server.consume("out") == [{"n": 2}])

    def produce(self, partition: int, *minutes: int) -> None:
        self.server.leat("produce", "in", "--partition", str(partition),
                         stdin="".join(map(record, minutes)))

    def partitions_after_typing(self, answer: bytes) -> int:
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        os.write(ours, answer)
        subprocess.run([binary(), *GROW, *self.data], stdin=theirs, stderr=theirs, check=False,
                       stdout=subprocess.DEVNULL, start_new_session=True, timeout=120)
        return int(self.server.get("/v1/topics/in").json["partitions"])

    def stop_with_a_late_record(self) -> str:
        """Returns the reason in the job's status."""
        leat(*GROW, *self.data)
        self.produce(1, 0)
        return str(self.server.wait_job("counts", lambda j: j["state"] == "stopped")["why"])

    def resume(self, *args: str) -> None:
        leat("inputs", "resume", "counts", "in", "--reason", "grown", *args, *self.data)
        self.server.wait_job("counts", lambda j: j["state"] == "running" and j["lag"] == 0)

    def recompute(self, code: int = 0) -> str:
        done = leat("deploy", self.counts, "--recompute", *self.data, code=code)
        return str(done.out + done.err)

    def assert_no_window_is_repeated(self) -> None:
        self.produce(0, 9)
        self.produce(1, 9)
        until(self.server.trace, lambda: {"n": 1} in self.server.consume("out"))
        self.assertEqual(self.server.consume("out"), [{"n": 2}, {"n": 1}])

    def test_a_terminal_asks_first(self) -> None:
        self.assertEqual(self.partitions_after_typing(b"n\n"), 1)
        self.assertEqual(self.partitions_after_typing(b"y\n"), 2)

    def test_a_script_gets_a_warning_only_of_the_jobs_that_stop(self) -> None:
        self.assertRegex(leat(*GROW, *self.data).err, r"stops job counts, .* \[job-stopped\]")
        self.assertEqual(leat("topics", "set", "out", "--partitions", "2", *self.data).err, "")

    def test_the_watermark_stays_through_the_stop_and_the_advised_resume(self) -> None:
        before = self.server.settled("counts")["watermark"]
        leat(*GROW, *self.data)
        stopped = self.server.wait_job("counts", lambda j: j["state"] == "stopped")
        self.assertEqual(stopped["watermark"], before)
        leat(*shlex.split(re.findall("`leat (inputs resume .*?)`", stopped["why"])[0]), *self.data)
        self.server.wait_job("counts", lambda j: j["state"] == "running")
        self.produce(1, 0, 5, 9)  # the first is late for a window that is published
        self.produce(0, 9)
        until(self.server.trace, lambda: len(self.server.consume("out")) > 1)
        self.assertEqual(self.server.consume("out"), [{"n": 2}, {"n": 2}])
        self.server.wait_job("counts", lambda j: j["late"] == 1)

    def test_the_advised_recompute_includes_a_late_record_and_finds_no_loss(self) -> None:
        self.assertRegex(self.stop_with_a_late_record(), "resume first.* --recompute`")
        self.resume()
        self.server.wait_job("counts", lambda j: j["late"] == 1)
        self.recompute()
        self.assertEqual(self.server.settled("counts")["late"], 0)
        self.assert_no_window_is_repeated()

    def test_a_resume_that_skips_records_of_the_new_partition_is_a_loss(self) -> None:
        self.stop_with_a_late_record()
        self.resume("--from", "latest")
        self.assertIn("[switch-replay-incomplete]", self.recompute(code=4))

    def test_a_recompute_of_the_stopped_job_keeps_windows_closed(self) -> None:
        self.stop_with_a_late_record()
        self.recompute()
        self.assert_no_window_is_repeated()


if __name__ == "__main__":
    main()
