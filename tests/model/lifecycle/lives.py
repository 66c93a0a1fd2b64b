#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Generated lives: a seed chooses a service, a hosting and events, and real servers live them."""

import argparse
import sys
import time
from collections import defaultdict
from contextlib import ExitStack
from itertools import count, islice
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.model.lifecycle import plans
from tests.model.lifecycle.fixed_lives import FIXED
from tests.model.lifecycle.hostings import HOSTINGS
from tests.model.lifecycle.machines import Site
from tests.model.lifecycle.models import SERVICES

SKIPPED_MAX = 10_000


class Coverage:
    """The pairs of event and hosting, and of event and feature, that have passed all checks."""

    def __init__(self):
        self.hostings, self.features = defaultdict(set), defaultdict(set)
        self.holds: list[bool] = []

    def add(self, plan: plans.Plan, events: list):
        for event in events:
            self.hostings[type(event)].add(plan.hosting.name)
            self.features[type(event)] |= plan.service.features_on(plan.hosting)
            self.holds += getattr(event, "holds", ())

    def print(self):
        features = {f for s in SERVICES.values() for job in s.jobs for f in job.features}
        for title, found, every in (
            ("hosting", self.hostings, set(HOSTINGS)),
            ("feature", self.features, features),
        ):
            pairs = sum(map(len, found.values()))
            print(f"event and {title}: {pairs} of {len(plans.EVENTS) * len(every)} pairs")
            for event in plans.EVENTS:
                names = "all" if found[event] == every else " ".join(sorted(found[event]))
                print(f"  {event.__name__:20} {names or '-'}")
        print(f"held: {sum(self.holds)} of {len(self.holds)} switches, deployments and rollbacks")


def generated(options):
    """Yields the plans of the seeds, except those that lack the events of --containing."""
    skipped = 0
    for seed in options.seeds or count(options.seed):
        plan = plans.generate(seed, options.events, options.capabilities)
        if not options.containing or plan.contains(options.containing):
            skipped = 0
            yield plan
        elif (skipped := skipped + 1) == SKIPPED_MAX:
            sys.exit(f"no life contains {options.containing}; the binary may lack an interface")


def for_minutes(minutes: float, items):
    deadline = time.monotonic() + 60 * minutes
    for item in items:
        yield item
        if time.monotonic() > deadline:
            return


def chosen_plans(options):
    if texts := options.plans or FIXED.get(options.fixed):
        return (plans.parse(text).runnable_with(options.capabilities) for text in texts)
    return generated(options) if options.seeds else for_minutes(options.minutes, generated(options))


def report(site: Site, plan: plans.Plan, failure: plans.Failure, options):
    print(f"FAILED {failure.text}", *failure.journal, failure.logs, sep="\n", flush=True)
    if not options.no_shrink:
        plan = plans.shrink(plan, failure, lambda smaller: plans.run(site, smaller, options))
        print(f"shrunk to {plan}")
    print(f'repeat: {sys.argv[0]} --plans "{plan}"', flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--seeds", type=int, nargs="+", help="run these seeds")
    add("--plans", nargs="+", metavar="PLAN", help="run these plans, written as they are printed")
    add("--fixed", choices=FIXED, help="run a group of the plans in fixed_lives.py")
    add("--minutes", type=float, default=0, help="begin lives with further seeds for this long")
    add("--events", type=int, default=6, help="the number of events in a life")
    names = [event.__name__ for event in plans.EVENTS]
    add("--containing", nargs="+", choices=names, metavar="EVENT", help="skip lives without any")
    add("--only", type=int, nargs="*", help="keep the events with these numbers")
    add("--no-shrink", action="store_true")
    add("--list", type=int, metavar="N", help="only print the plans of N seeds")
    options = plans.parse_options(parser)
    if options.list:
        print(*islice(generated(options), options.list), sep="\n")
        return 0
    coverage, failed = Coverage(), []
    with ExitStack() as stack:
        site = Site(stack)
        for plan in chosen_plans(options):
            plan = plan if options.only is None else plan.only(options.only)
            print(plan, flush=True)
            started = time.monotonic()
            failure = plans.run(site, plan, options, lambda events: coverage.add(plan, events))
            if failure is None:
                print(f"ok, {time.monotonic() - started:.0f} s", flush=True)
            elif excuse := failure.excuse():
                print(f"expected failure ({excuse}): {failure.text}", flush=True)
            else:
                failed.append(plan.seed)
                report(site, plan, failure, options)
    coverage.print()
    print(f"failed seeds: {failed}" if failed else "no life has failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
