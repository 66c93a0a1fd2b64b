#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A view whose key is unique only when its inputs are up to date, refreshed in small chunks."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.model.views.view_runner import Runner, shape_case
from tests.support.server import main

SHAPE = "group_by_view_key"
SEEDS = (481791623, *range(24))
STEPS = 20


def failures(*switches):
    cases = [shape_case(SHAPE, STEPS, seed) for seed in SEEDS]
    runner = Runner(switches=",".join(("view_small_chunks", *switches)))
    return [(f.case.name, f.kind, f.message) for f in runner.run(cases)]


class KeyConflict(unittest.TestCase):
    def test_units_that_claim_one_key_are_deferred(self):
        self.assertEqual(failures(), [])

    def test_the_stage_is_recomputed_if_too_many_are_deferred(self):
        self.assertEqual(failures("view_defers_little"), [])

    def test_control_rows_are_lost_if_nothing_is_deferred(self):
        self.assertEqual({kind for _, kind, _ in failures("view_defers_nothing")}, {"wrong"})


if __name__ == "__main__":
    main()
