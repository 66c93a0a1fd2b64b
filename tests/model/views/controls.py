#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Negative controls: the differential test must fail with each fault that LEAT_FAIL switches on.

controls.py          tries the shapes that are meant to catch each fault
controls.py --all    counts all shapes that catch it
"""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.model.views.view_runner import Runner, shape_case
from tests.model.views.view_shapes import SHAPES

STEPS = 40
CONTROLS = {
    "view_no_before_images": ["count_sum"],
    "view_miss_deletes": ["cascade"],
    "view_last_image": ["count_sum"],
    "view_keep_log_position": ["count_sum"],
    "view_groups_equal": ["min_max"],
    "view_untyped_images": ["nocase_filter"],
    "view_link_where": ["left_where_link"],
    "view_link_coalesce": ["left_coalesce", "left_is"],
    "view_link_not_in": ["not_in_nulls"],
    "view_stale_reads": ["filter", "left_anti"],
}


def main() -> int:
    names = list(SHAPES) if "--all" in sys.argv else sorted(set().union(*CONTROLS.values()))
    cases = {name: shape_case(name, STEPS) for name in names}
    broken = [failure.case.name for failure in Runner().run(list(cases.values()))]
    if broken:
        print("these shapes fail without a fault:", *broken)
        return 1
    missed = 0
    for switch, shapes in CONTROLS.items():
        tried = [cases[name] for name in (names if "--all" in sys.argv else shapes)]
        caught = [f.case.name for f in Runner(switches=switch).run(tried) if f.kind == "wrong"]
        print(f"{switch}: caught by {len(caught)} of {len(tried)} shapes", *caught[:6], flush=True)
        missed += not caught
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
