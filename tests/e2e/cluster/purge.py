#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A purge leaves no marker on three nodes, also if one is down or fails at any of its steps."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import runner
from tests.support.erasure import places
from tests.support.purge_cases import Purges, add_crashes, main
from tests.support.purge_scenario import MARKERS, Scenario


class ThreeNodes(Purges, unittest.TestCase):
    nodes = 3

    def test_a_node_returns_after_the_purge_and_leads(self):
        # Of a partition that has ever been purged, a node deletes the records that it discards,
        # instead of moving them to damaged/ or to *.truncated.
        for leader in runner.size([0], [0, 1]):
            with self.subTest(was_leader=leader == 0), Scenario(3) as s:
                s.start(leader).spread()
                with s.load():
                    s.crash()
                    report = s.purge("--yes")
                    s.check_report(report)
                    self.assertEqual(s.absent_nodes(report), [s.victim])
                    self.assertIn("topic people.events", places(s.victim.data, *MARKERS))
                    s.start(leader=0)
                s.check_events()
                s.await_clean()
                s.verify()


class Crashes(unittest.TestCase):
    pass


add_crashes(Crashes, "leader", stride=27)
add_crashes(Crashes, "follower", stride=11)

if __name__ == "__main__":
    main()
