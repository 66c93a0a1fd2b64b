#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Differential test: materialized views must equal their plain SQL after every commit.

differential.py --shapes                    all fixed shapes
differential.py --shapes 'left_*' top_n     some of them
differential.py --seed 1 --views 5000       generated views
differential.py --tpch                      the 22 queries of TPC-H

LEAT names the binary. Each failure is saved as a job file for `leat test`.
"""

import argparse
import collections
import resource
import sys
from collections.abc import Sequence
from fnmatch import fnmatch
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.model.views.tpch import QUERIES, tpch_case
from tests.model.views.view_case import Case, Model
from tests.model.views.view_runner import Runner, generated_case, shape_case, without_keys
from tests.model.views.view_shapes import SHAPES
from tests.support.server import ROOT


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--shapes", nargs="*", metavar="PATTERN")
    add("--tpch", nargs="*", type=int, metavar="NUMBER")
    add("--views", type=int, default=0, help="the number of generated views")
    add("--seed", type=int, default=1, help="the first view's seed, and that of the shapes' writes")
    add("--steps", type=int, default=20, help="commits per case")
    add(
        "--start",
        choices=("empty", "filled", "mixed"),
        default="mixed",
        help="filled: an upgrade adds the views to tables with rows; mixed: in every third case",
    )
    add(
        "--doubtful",
        action="store_true",
        help="drop a key column, and full_scan: each view must be refused or else be right",
    )
    add("--keyless", action="store_true", help="declare no keys, and omit generated key columns")
    add("--no-changes", action="store_true", help="do not fold the views' changes()")
    add("--chaos", action="store_true", help="also vary the commits, and crash at each one")
    add("--rebuild", action="store_true", help="end each test with t:rebuild")
    add("--small-chunks", action="store_true", help="make a refresh's batches and sets tiny")
    add("--rereads", action="store_true", help="use the stages of feature level 1")
    add("--shrink", type=int, default=1, help="the number of failures to shrink")
    add("--out", type=Path, default=ROOT / "build/views", help="where failures are saved")
    return parser.parse_args()


def doubtful(case: Case) -> Case:
    *below, view = case.views
    dropped = case.size() % max(len(view.key), 1)
    key = view.key[:dropped] + view.key[dropped + 1 :]
    others = [c for c in Model(case).columns(view) if c not in (*view.key, *view.converted)]
    if view.full_scan:
        view = view._replace(full_scan=False)
    else:
        view = view._replace(key=key if key and case.size() % 5 else (*key, *others[:1]))
    return case._replace(views=[*below, view])


def chosen(o: argparse.Namespace) -> Sequence[Case]:
    cases = []
    if o.shapes is not None:
        names = [n for n in SHAPES if any(fnmatch(n, pattern) for pattern in o.shapes or ["*"])]
        cases += [shape_case(name, o.steps, o.seed) for name in names]
    if o.tpch is not None:
        cases += [tpch_case(number, o.steps, o.seed) for number in o.tpch or QUERIES]
    cases = [without_keys(case) for case in cases] if o.keyless else cases
    cases += [generated_case(seed, o.steps, o.keyless) for seed in range(o.seed, o.seed + o.views)]

    cases = [doubtful(case) for case in cases] if o.doubtful else cases

    def is_filled(case: Case) -> bool:
        return bool(o.start == "filled" or (o.start == "mixed" and case.size() % 3 == 0))

    return [case._replace(filled=2) if is_filled(case) else case for case in cases]


def main() -> int:
    o = options()
    cases = chosen(o)
    switches = {"view_small_chunks": o.small_chunks, "view_rereads": o.rereads}
    runner = Runner(
        folds=not o.no_changes,
        flags=["--chaos"] if o.chaos else [],
        switches=",".join(name for name, is_on in switches.items() if is_on),
        ending="  t:rebuild()\n" if o.rebuild else "",
    )
    failures = list(runner.run(cases))
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    kinds = collections.Counter(failure.kind for failure in failures)
    failures = [f for f in failures if not (o.doubtful and f.kind == "refused")]
    runner.report(failures, o.out, o.shrink)
    print(
        f"{len(cases) - kinds.total()} of {len(cases)} cases passed"
        + "".join(f", {count} {kind}" for kind, count in kinds.items())
        + f"; {sum(len(case.steps) for case in cases)} steps"
        + f", {used.ru_utime + used.ru_stime:.1f} CPU seconds in leat"
    )
    return 1 if failures or kinds.total() == len(cases) else 0


if __name__ == "__main__":
    sys.exit(main())
