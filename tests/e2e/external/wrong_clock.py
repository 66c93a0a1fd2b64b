#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""A process whose clock differs from the other processes' is reported, and gives its job away.

FAST_CLOCK_LIBRARY is the path of tests/e2e/cluster/fast_clock.c as a library.
"""

import os
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.failover_case import FailoverCase, main


def reports(process):
    problems = process.get("/v1/status").json["problems"]
    return " ".join(p["sentence"] for p in problems if p["code"] == "clock-skew")


class WrongClock(FailoverCase):
    def begin(self, n_standbys):
        """Starts the processes. The owner's clock is 8 days ahead while `self.fast` exists."""
        self.fast = Path(self.enterContext(tempfile.TemporaryDirectory()), "fast")
        env = {"LD_PRELOAD": os.environ["FAST_CLOCK_LIBRARY"], "FAST_CLOCK": str(self.fast)}
        owner = self.group.add("--standby", env=env)
        owner.start()
        self.send(1)
        self.expect(owner)
        return [owner, *(self.group.start("--standby") for _ in range(n_standbys))]

    def test_the_job_moves_and_may_return_once_the_clock_is_corrected(self):
        wrong, *others = self.begin(2)
        self.fast.touch()
        self.send(2)  # Kafka refuses this commit's timestamp, which must not delay the handover
        for process in wrong, *others:
            self.until("it is reported", lambda p=process: "ahead of the other" in reports(p))
        self.until("the job has moved", lambda: any(p.owns("sums") for p in others))
        self.expect(wrong)
        self.fast.unlink()
        self.until("the problem clears", lambda: not any(map(reports, [wrong, *others])))
        for process in others:
            process.terminate()
        self.send(3)
        self.expect(wrong)

    def test_two_processes_report_that_they_differ(self):
        wrong, other = self.begin(1)
        self.fast.touch()
        for process in wrong, other:
            self.until("it is reported", lambda p=process: "no majority" in reports(p))
        self.fast.unlink()
        self.until("the problem clears", lambda: not any(map(reports, [wrong, other])))
        self.send(2)
        self.expect(other)


if __name__ == "__main__":
    main()
