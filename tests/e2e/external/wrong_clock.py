#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A process whose clock differs from the other processes' is reported, and gives its job away.

FAST_CLOCK_LIBRARY is the path of tests/e2e/cluster/fast_clock.c as a library.
"""

import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.failover_case import FailoverCase, main
from tests.support.hosting_cases import WrongClocks, clock_reports, clock_switch


class WrongClock(WrongClocks, FailoverCase):
    def begin(self, n_standbys):
        """Starts the processes, and returns them. The first owns the job, and has a fast clock."""
        owner = self.group.add("--standby")
        owner.env = {"LD_PRELOAD": os.environ["FAST_CLOCK_LIBRARY"],
                     "FAST_CLOCK": str(clock_switch(owner))}
        owner.start()
        self.send(1)
        self.expect(owner)
        return [owner, *(self.group.start("--standby") for _ in range(n_standbys))]

    def start_three(self):
        return self.begin(2)[0]

    def expect_unfit(self, wrong):
        self.assertFalse(wrong.owns("sums"))

    def test_two_processes_report_that_they_differ(self):
        wrong, other = self.begin(1)
        clock_switch(wrong).touch()
        for process in wrong, other:
            self.until("it is reported",
                       lambda p=process: "no majority" in " ".join(clock_reports(p)))
        clock_switch(wrong).unlink()
        self.until("the problem clears", lambda: not any(map(clock_reports, [wrong, other])))
        self.send(2)
        self.expect(other)


if __name__ == "__main__":
    main()
