#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A purge leaves no marker on three nodes, also if one is down or fails at any of its steps."""

import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import runner
from tests.support.erasure import places, search
from tests.support.purge_cases import Purges, add_crashes, main
from tests.support.purge_scenario import ERASED, MARKERS, Scenario
from tests.support.server import leat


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

    def test_a_recovery_from_a_node_that_missed_the_purge_needs_the_erasures_again(self):
        for knows_erasures in True, False:
            with self.subTest(knows_erasures=knows_erasures), Scenario(3) as s:
                s.start(leader=1)
                cluster_id = s.victim.view().cluster_id
                for who, email in zip(ERASED, MARKERS, strict=True):
                    s.command(who, {"email": email})
                for who in ERASED if knows_erasures else ():
                    s.command(f"{who}/forget")
                s.await_published()
                s.crash()
                for who in () if knows_erasures else ERASED:
                    s.command(f"{who}/forget")
                s.purge("--yes")
                exported = s.admin("purge", "people", "--export")
                for node in s.nodes[1:]:
                    node.kill()
                    node.erase()
                leat("nodes", "recover", f"--confirm={cluster_id}", "--data", s.victim.data)
                s.start()
                self.assertEqual([json.loads(e.value)["data"]["email"] for e in s.events()[:2]],
                                 list(MARKERS))

                for erasure in json.loads(exported)["erasures"]:
                    s.command(f"{erasure['id']}/forget")
                s.check_report(s.purge("--yes"))
                for node in s.nodes:
                    self.assertEqual(search(node.data, *MARKERS), [])


class Crashes(unittest.TestCase):
    pass


add_crashes(Crashes, "leader", stride=27)
add_crashes(Crashes, "follower", stride=11)

if __name__ == "__main__":
    main()
