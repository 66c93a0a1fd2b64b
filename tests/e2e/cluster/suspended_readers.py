#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Suspends the commands that read a job's files, at each open, and moves the job meanwhile."""
import itertools
import os
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster_job_case import ClusterJobCase
from tests.support.runner import needs_test_build
from tests.support.server import binary, leat, main

READERS = (
    "query sums total",
    "query sums total --at commit:1",
    "replay sums",
    "why sums sums a",
    "plan sums.lua",
    "inputs sums",
    "outbox sums",
    "dlq export sums",
    "dlq retry sums --all --dry-run",
)
REFUSALS = ("has moved or restarted while", "only its owner's files can be read")


@needs_test_build
class SuspendedReaders(ClusterJobCase):
    def setUp(self):
        super().setUp()
        self.other = self.create().start().leader()
        self.owner = self.cluster.followers()[0]
        self.send(self.other, 1)
        self.send(self.other, -1, key="parked")
        self.query(self.other)
        # After a takeover most pages are in the database file, and the next commit's in the WAL.
        self.lead(self.owner)
        self.send(self.owner, 2, key="parked")
        self.query(self.owner)

    def start(self, line, fail):
        process = self.enterContext(subprocess.Popen(
            [binary(), *line.split(), "--data", self.owner.data], cwd=self.owner.folder, text=True,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, env={**os.environ, "LEAT_FAIL": fail}))
        self.addCleanup(process.kill)
        return process

    def suspend_at_each_open(self, line, switch=""):
        processes = []
        for n in itertools.count(1):
            process = self.start(line, f"db_reader_opened=stop@{n},{switch}")
            change = os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            if change.si_code != os.CLD_STOPPED:
                self.assertEqual(process.wait(), 0, process.stderr.read())
                self.assertTrue(processes, line)
                return processes
            processes.append(process)

    def move(self, and_back):
        self.lead(self.other)
        self.send(self.other, 4)
        self.send(self.other, -8, key="also parked")
        self.query(self.other)
        self.await_standbys()
        if and_back:
            self.lead(self.owner)
            self.query(self.owner)

    def outputs(self, node):
        return {line: leat(*line.split(), "--data", node.data, cwd=node.folder).out
                for line in READERS}

    def wrong_results(self, and_back, switch=""):
        """Returns the results that are neither the old state's, the new state's nor a refusal."""
        before = self.outputs(self.owner)
        suspended = [(line, process) for line in READERS
                     for process in self.suspend_at_each_open(line, switch)]
        self.move(and_back)
        after = self.outputs(self.cluster.leader())
        wrong = []
        for line, process in suspended:
            process.send_signal(signal.SIGCONT)
            out, err = process.communicate(timeout=300)
            is_right = process.returncode == 0 and out in (before[line], after[line])
            is_refused = process.returncode == 1 and any(words in err for words in REFUSALS)
            if not is_right and not is_refused:
                wrong.append(f"{line}: exit {process.returncode}\n{out}{err}")
        return "\n".join(wrong)

    def test_the_job_moves(self):
        self.assertFalse(self.wrong_results(and_back=False))

    def test_the_job_moves_and_returns(self):
        self.assertFalse(self.wrong_results(and_back=True))

    def test_control_without_the_guard(self):
        self.assertIn("In doubt", self.wrong_results(and_back=True, switch="no_read_guard"))

    def test_verify_reports_no_damage(self):
        process = self.suspend_at_each_open("verify")[-1]
        self.move(and_back=False)
        leat("produce", "in", "--key", "k", "--brokers", self.other.address,
             stdin="".join(f'{{"n": 0, "k": "{i:0500}"}}\n' for i in range(4000)))
        copy = Path(self.owner.data, "jobs/sums/1.db.standby")
        self.until("the table has outgrown the old file", lambda: copy.stat().st_size > 2_000_000)
        self.lead(self.owner)
        self.query(self.owner)
        process.send_signal(signal.SIGCONT)
        self.assertIn("is sound", "".join(process.communicate(timeout=300)))

    def test_produce_waits_for_the_new_owner(self):
        self.owner.file("one.json", '{"n": 0}\n')
        suspended = self.suspend_at_each_open("produce in one.json --wait")
        self.move(and_back=False)
        for process in suspended:
            process.send_signal(signal.SIGCONT)
            out, err = process.communicate(timeout=300)
            self.assertEqual(process.returncode, 0, err)
            self.assertIn("sums", out + err)


if __name__ == "__main__":
    main()
