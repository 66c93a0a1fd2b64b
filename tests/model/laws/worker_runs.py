# SPDX-License-Identifier: Apache-2.0
"""Checks that a job gives exactly the same results without the worker pool, with one worker and
with four. No warning exempts a job."""

from collections import Counter

import property_test_oracles
import random_job_input_schedules
from property_test_leat_runner import Run
from run_check_random_jobs import Verdict, runs_of

WORKERS = (1, 4)


class Totals:
    def __init__(self):
        self.counts, self.kinds, self.seconds = Counter(), Counter(), Counter()

    def add(self, verdict):
        self.counts.update(jobs=1, runs=len(verdict.runs), failed=bool(verdict.failures))
        self.counts.update(parked=any(result.parked for result in verdict.results.values()))

    def merge(self, other):
        self.counts.update(other.counts)
        self.kinds.update(other.kinds)

    def report(self, _complete):
        c = self.counts
        print(f"{c['jobs']} jobs in {c['runs']} schedules, each without the pool and with "
              f"{' and '.join(map(str, WORKERS))} workers ({c['parked']} with parked records), "
              f"{c['failed']} failed")
        return not c["failed"]


def _runs_of(job):
    poisoned = random_job_input_schedules.with_poison(job)
    return runs_of(job) + ([Run(job, poisoned[0], {"poison": poisoned[1]})] if poisoned else [])


def judge(engine, jobs):
    """Returns a Verdict for each job, whose results are those without the pool."""
    if not engine.is_test_build:
        raise SystemExit("--only workers needs a test build")
    verdicts = [Verdict(job, set(), [], {}, {}, {}) for job in jobs]
    owners, runs = zip(*((v, run) for v in verdicts for run in _runs_of(v.job)))
    for verdict, run, alone in zip(owners, runs, engine.with_workers(0).run(list(runs))):
        verdict.runs.update(dict.fromkeys(run.scripts, run))
        verdict.results.update(alone)
    for count in WORKERS:
        for verdict, pooled in zip(owners, engine.with_workers(count).run(list(runs))):
            for pace, result in pooled.items():
                verdict.failures.extend(
                    failure._replace(what=f"differs with {count} workers") for failure in
                    property_test_oracles.against_plain(verdict.job, pace, verdict.results[pace],
                                                        result))
    return verdicts
