#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Enumerates storage faults: each kind of file and directory of one node of three, as missing,
shortened, stale and flipped, each followed by a restart of all nodes that favours this node.

The kinds are those that the nodes have. A life continues from case to case until one fails,
for at most 40 cases.
"""

import argparse
import re
import sys
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.model.lifecycle import plans
from tests.model.lifecycle.damage import DAMAGES, Damage, kinds_in
from tests.model.lifecycle.events import RestartAll
from tests.model.lifecycle.hostings import ThreeNodes
from tests.model.lifecycle.machines import Site
from tests.model.lifecycle.models import SERVICES
from tests.model.lifecycle.oracle import Violation

CASES_PER_LIFE = 40  # a query returns at most 1,000 rows, which the tables reach after about 80


def find_kinds(site: Site, plan: plans.Plan, options) -> set[tuple[str, str]]:
    """Returns each kind with the role of a node that has it, before or after a restart."""
    found = set()
    with plans.new_life(site, plan, options) as life:
        life.start()
        for events in ([], [RestartAll("leader")]):
            life.live_through(events)
            for role in ("leader", "follower"):
                m = life.choose(role)
                m.pause()
                found |= {(kind, role) for kind in kinds_in(m.data, life.service)}
                m.resume()
    return found


def run_cases(site: Site, plan: plans.Plan, cases: list[Damage], options) -> int:
    """Returns the number of cases that have failed unexpectedly."""
    failed = 0
    while cases:
        with plans.new_life(site, plan, options) as life:
            life.start()
            for _ in range(min(len(cases), CASES_PER_LIFE)):
                case, life.journal, before = cases.pop(0), [], life.operator.followed.copy()
                title = f"{plan.service.name}: {case.role}'s {case.kind} {case.how}"
                try:
                    life.live_through([case])
                except Violation as violation:
                    failure = plans.failure_of(life, violation, 1, options)
                    if excuse := failure.excuse():
                        print(f"{title}: expected failure ({excuse})", flush=True)
                    else:
                        failed += 1
                        lines = (f"{title}: FAILED {violation}", *failure.journal, failure.logs)
                        print(*lines, sep="\n", flush=True)
                    break
                actions = [action for _, action, _ in life.operator.followed - before]
                outcome = f"ok, after {actions}" if actions else "ok"
                print(f"{title}: {outcome if case.hit else 'no such file now'}", flush=True)
    return failed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--kinds", default="", help="a regular expression that selects kinds")
    add("--damages", nargs="+", choices=DAMAGES, default=DAMAGES)
    add("--services", nargs="+", choices=SERVICES, default=list(SERVICES))
    add("--part", default="1/1", help="I/N runs every Nth case, from the Ith")
    options = plans.parse_options(parser)
    first, step = map(int, options.part.split("/"))
    print(f"seed {options.seed}")
    seen, failed, total = set(), 0, 0
    with ExitStack() as stack:
        site = Site(stack)
        for name in options.services:
            plan = plans.Plan(options.seed, SERVICES[name], ThreeNodes, [])
            # A follower's copy is damaged unless only the leader has the kind.
            roles = dict(sorted(find_kinds(site, plan, options), reverse=True))
            kinds = [k for k in sorted(roles.keys() - seen) if re.search(options.kinds, k)]
            seen |= roles.keys()
            cases = [Damage(roles[kind], kind, how) for kind in kinds for how in options.damages]
            cases = cases[first - 1 :: step]
            total += len(cases)
            print(f"{name}: {len(cases)} cases of {kinds}", flush=True)
            failed += run_cases(site, plan, cases, options)
    print(f"{failed} of {total} cases have failed")
    return 1 if failed or not total else 0


if __name__ == "__main__":
    sys.exit(main())
