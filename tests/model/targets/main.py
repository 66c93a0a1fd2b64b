#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Model-based test of the PostgreSQL sink: generated target tables, random changes and crashes."""

import argparse
import random
import signal
import sys
from collections import Counter, defaultdict
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.model.targets import controls
from tests.model.targets.rounds import Case, Round
from tests.model.targets.tables import Target
from tests.support.postgres_test_server import Postgres

JOBS_PER_ROUND = 25
OUTCOMES = ("equal", "parked", "drift", "lost", "refused", "unused", "failed")


def run(pg: Postgres, targets: list[Target], options) -> list[Case]:
    with ExitStack() as stack:
        current = Round(pg, targets, options.limit, stack)
        current.run()
        if options.controls and not any(c.failure for c in current.cases):
            missed = controls.unnoticed(current.live())
            assert not missed, f"the oracle has not noticed: {missed}"
            print("the oracle has noticed every sabotage")
        return current.cases


def shrink(pg: Postgres, case: Case, options) -> Case:
    """Removes features while the same invariant fails: each alone, and all up to each."""
    target = case.target
    names = [f"{t.name}.{f}" for t in target.tables.values() for f in t.has]
    removals = {r for i, name in enumerate(names) for r in ((name,), tuple(names[: i + 1]))}
    smaller = [
        Target(target.seed, target.edition, target.without + r) for r in sorted(removals, key=len)
    ]
    for c in reversed(run(pg, smaller, options) if smaller else []):
        if c.failure and c.failure.invariant == case.failure.invariant:
            return shrink(pg, c, options)
    return case


def report(case: Case):
    target = case.target
    print(f"FAILED seed {target.seed}: {str(case.failure)[:700]}")
    print(f"-- in the time zone {target.zone}\n{target.ddl()};\n{target.job('j')}")
    for letter in case.letters[:10]:
        print(f"parked: {letter['key']} {str(letter['value'])[:120]} {letter['message']}")
    without = ["--without", *target.without] if target.without else []
    arguments = ["--edition", target.edition, "--seeds", target.seed, *without]
    print("repeat:", sys.argv[0], *arguments, flush=True)


def print_outcomes(cases: list[Case]):
    counts = defaultdict(Counter)
    for c in cases:
        for t in c.target.tables.values():
            names = ["all mirrors" if t.is_mirror else "all appends", f"zone {c.target.zone}"]
            for name in names + [f"{f} {variant}" for f, variant in t.has.items()]:
                counts[name][c.outcome(t.name)] += 1
    print(f"{'tables':57}", *(f"{outcome:>7}" for outcome in OUTCOMES))
    for name, count in sorted(counts.items()):
        print(f"{name:57}", *(f"{count[outcome]:7}" for outcome in OUTCOMES))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("count", type=int, nargs="?", default=JOBS_PER_ROUND, help="the number of seeds")
    add("--seed", type=int, default=random.SystemRandom().randrange(10**9), help="the first one")
    add("--seeds", type=int, nargs="+", help="run these seeds")
    add("--edition", type=int, default=5, help="older ones may report drift, losses or guesses")
    add("--without", nargs="+", default=[], metavar="TABLE.FEATURE")
    add("--limit", type=float, default=90, help="seconds after which a wait counts as a hang")
    add("--shrink", action="store_true", help="remove the features that a failure does not need")
    add("--controls", action="store_true", help="also check that the oracle notices sabotages")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    seeds = options.seeds or range(options.seed, options.seed + options.count)
    targets, cases = [Target(seed, options.edition, tuple(options.without)) for seed in seeds], []
    with Postgres(wal_level="replica", max_connections="200") as pg:
        for first in range(0, len(targets), JOBS_PER_ROUND):
            for case in run(pg, targets[first : first + JOBS_PER_ROUND], options):
                cases.append(case)
                if case.failure:
                    report(shrink(pg, case, options) if options.shrink else case)
    print_outcomes(cases)
    failed = [c.target.seed for c in cases if c.failure]
    print(f"{len(failed)} of {len(cases)} seeds from {seeds[0]} have failed", *failed)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
