# SPDX-License-Identifier: Apache-2.0
"""Property-based test of the engine's guarantees ("laws", see README.md) on random jobs."""

import argparse
import os
import resource
import sys
import tempfile
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path

import cured_runs
import edited_runs
import generate_random_jobs
import lookup_runs
import parked_runs
import property_test_oracles
import receiver_runs
import run_check_random_jobs
import search_runs
import shrink_failing_job
import stripe_runs
import table_runs
import worker_runs
from list_job_language_features import Language
from property_test_leat_runner import Engine

BATCH = 25  # jobs per process
EXEMPT_MAX = 0.2
MODES = {"edits": edited_runs, "workers": worker_runs}  # these have their own judge and Totals


class Totals:
    def __init__(self, language, pairs):
        self.language, self.pairs = language, pairs
        self.counts, self.kinds, self.used = Counter(), Counter(), set()
        self.retries, self.seconds, self.shards = Counter(), Counter(), Counter()
        self.covered = {form: set() for form in pairs}

    def add(self, verdict):
        job, failure = verdict.job, verdict.results.get("failure")
        self.counts.update(f"law {law}" for law in verdict.exempt)
        self.counts.update(jobs=1, runs=len(verdict.results), outputs=len(job.outputs))
        self.counts.update(exempt=bool(verdict.exempt), failed=bool(verdict.failures))
        self.counts.update(modelled=sum(o.expected is not None for o in job.outputs))
        if plain := verdict.results.get("plain"):
            self.counts.update(plain=not plain.error, plain_parked=bool(plain.parked))
        self.counts.update(pipelined="pipelined" in verdict.results)
        self.counts.update(paced="paced" in verdict.results)
        self.counts.update(entities="entity" in verdict.results)
        self.counts.update(deadlines="deadlines" in verdict.results)
        self.counts.update(respelled="respelled" in verdict.results)
        self.counts.update(letters="letters" in verdict.results)
        if rejected := verdict.results.get("rejected"):
            self.counts.update(rejected=1, reported=bool(property_test_oracles.reported(rejected)))
        if "shards" in verdict.notes:
            self.shards[verdict.notes["shards"]] += 1
        if failure:
            self.retries[property_test_oracles.reported(failure) or "compared"] += 1
        self.used |= job.used
        self.covered[job.recipe.format] |= job.pairs

    def merge(self, other):
        """Adds the totals of another process."""
        self.counts.update(other.counts)
        self.kinds.update(other.kinds)
        self.retries.update(other.retries)
        self.shards.update(other.shards)
        self.seconds.update(other.seconds)
        self.used |= other.used
        for form, pairs in other.covered.items():
            self.covered[form] |= pairs

    def report(self, complete):
        """Prints the totals, and returns whether they meet the requirements."""
        c, missing = self.counts, sorted(self.language.required() - self.used)
        own, leat = (1000 * self.seconds[name] / c["jobs"] for name in ("own", "leat"))
        print(f"{c['jobs']} jobs in {c['runs']} runs, {c['failed']} failed")
        for (law, what), count in sorted(self.kinds.items()):
            print(f"  law {law}, {what}: {count}")
        print(f"CPU per job: {leat:.0f} ms in leat, {own:.0f} ms in Python")
        laws = ", ".join(f"{name}: {c[name]}" for name in sorted(c) if name.startswith("law"))
        print(f"exempt by a warning of `leat check`: {c['exempt'] / c['jobs']:.1%} ({laws})")
        print(f"outputs compared with the batch model: {c['modelled']} of {c['outputs']}")
        if "plain" in c:
            print(f"jobs compared with the fast paths off: {c['plain']} "
                  f"({c['plain_parked']} with parked records; "
                  f"{c['pipelined']} also with pipelined commits)")
            print(f"jobs compared with paced commits: {c['paced']}")
        else:
            print("the fast paths were not compared with the plain paths: that needs a test build")
        if self.shards:
            print("jobs with shards:", ", ".join(f"{n} {x}" for x, n in self.shards.most_common()))
        print(f"jobs also run with an entity, and rebuilt: {c['entities']}")
        print(f"jobs also run with deadlines, and rebuilt: {c['deadlines']}")
        print(f"jobs also run respelled: {c['respelled']}")
        print(f"jobs with a rejected and edited record: {c['rejected']} ({c['reported']} reported "
              f"it as out of place); with checked dead letters: {c['letters']}")
        injected = self.retries.total()
        shares = (f"{n / injected:.1%} {outcome}" for outcome, n in self.retries.most_common())
        print(f"failures injected and retried: {injected} ({', '.join(shares)})")
        for form, pairs in self.pairs.items():
            absent = [" ".join(pair) for pair in pairs if pair not in self.covered[form]]
            print(f"operator pairs covered in {form}: {len(pairs) - len(absent)} of {len(pairs)}")
            missing += [f"{pair} ({form})" for pair in absent]
        if complete and missing:
            print("not covered:", ", ".join(missing))
        few_exempt = c["exempt"] < EXEMPT_MAX * c["jobs"]
        return not c["failed"] and (not complete or few_exempt and not missing)


def arguments():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--leat", default=os.environ.get("LEAT", "build/leat"), help="the binary")
    p.add_argument("--seed", type=int, default=1, help="the first job's seed")
    p.add_argument("--jobs", type=int, default=200, help="how many seeds to run")
    p.add_argument("--processes", type=int, default=1, help="how many processes share the seeds")
    p.add_argument("--out", type=Path, default=Path("build/laws"), help="where failures go")
    p.add_argument("--shrink", type=int, default=3, help="failures to shrink, of each kind")
    p.add_argument("--complete", action="store_true", help="require full coverage, few exemptions")
    p.add_argument("--only",
                   choices=["edits", "lookups", "parked", "receivers", "search", "stripes",
                            "tables", "workers"],
                   help="edit the jobs while they run (law 6), only do so over parked records, "
                        "compare receivers (law 4), compare search indexes with fresh ones, "
                        "compare buffered writes with plain ones, or compare pools of workers, "
                        "or only do so for `process` in stripes or for lookup joins")
    p.add_argument("--print", action="store_true", help="print the jobs instead of running them")
    return p.parse_args()


def _judge(args):
    return MODES.get(args.only, run_check_random_jobs).judge


def _report_failures(args, engine, totals, verdict):
    for kind, failure in {f[:2]: f for f in reversed(verdict.failures)}.items():
        totals.kinds[kind] += 1
        small = (verdict, failure)
        if totals.kinds[kind] <= args.shrink:
            small = shrink_failing_job.shrink(engine, verdict, failure, _judge(args))
        print(shrink_failing_job.describe(*small), shrink_failing_job.write(args.out, *small),
              flush=True)


def _check(args, language, pairs, batches):
    """Checks batches of seeds in this process, and returns their Totals."""
    totals = MODES[args.only].Totals() if args.only in MODES else Totals(language, pairs)
    with tempfile.TemporaryDirectory(prefix="leat-laws-") as directory:
        engine = Engine(os.path.abspath(args.leat), directory)
        for done, seeds in enumerate(batches, 1):
            jobs = [generate_random_jobs.draw(language, seed, pairs) for seed in seeds]
            for verdict in _judge(args)(engine, jobs):
                totals.add(verdict)
                _report_failures(args, engine, totals, verdict)
            if done * BATCH % 500 == 0:
                print(f"done up to seed {seeds[-1]}", flush=True)
    for name, who in (("own", resource.RUSAGE_SELF), ("leat", resource.RUSAGE_CHILDREN)):
        usage = resource.getrusage(who)
        totals.seconds[name] = usage.ru_utime + usage.ru_stime
    return totals


def _check_tables(leat, seeds):
    with tempfile.TemporaryDirectory(prefix="leat-laws-") as directory:
        engine = Engine(leat, directory)
        if not engine.has_raw_records:
            raise SystemExit("--only tables needs a test build")
        return table_runs.check(engine, seeds)


def _main_of_tables(args, seeds):
    if args.print:
        print(*map(table_runs.draw, seeds), sep="\n")
        return 0
    batches = [seeds[i : i + BATCH] for i in range(0, len(seeds), BATCH)]
    paths, failed = Counter(), 0
    with ProcessPoolExecutor(args.processes) as pool:
        for some, differences in pool.map(partial(_check_tables, os.path.abspath(args.leat)),
                                          batches):
            paths.update(some)
            failed += len(differences)
            for seed, difference in differences.items():
                print(f"seed {seed}:\n{difference}", flush=True)
    print(f"seeds {seeds[0]} to {seeds[-1]}: {failed} failed")
    print("paths taken:", ", ".join(f"{paths[x]} {x}" for x in table_runs.PATHS))
    return int(failed > 0 or len(seeds) >= BATCH and not all(paths[x] for x in table_runs.PATHS))


def main():
    args = arguments()
    seeds = range(args.seed, args.seed + args.jobs)
    if args.only == "receivers":
        return receiver_runs.main(args, seeds)
    if args.only == "search":
        return search_runs.main(args, seeds)
    if args.only == "parked":
        return int(not parked_runs.main(args, seeds))
    if runs := {"lookups": lookup_runs, "stripes": stripe_runs}.get(args.only):
        if args.print:
            return print(*map(runs.draw, seeds), sep="\n") or 0
        return int(not runs.main(args, seeds))
    if args.only == "tables":
        return _main_of_tables(args, seeds)
    with tempfile.TemporaryDirectory(prefix="leat-laws-") as directory:
        language = Language(os.path.abspath(args.leat), directory)
    pairs = {form: language.pairs(form) for form in generate_random_jobs.FORMATS}
    print(f"seeds {seeds[0]} to {seeds[-1]}", flush=True)
    if args.print:
        for seed in seeds:
            print(generate_random_jobs.draw(language, seed, pairs).text())
        return 0
    batches = [seeds[i : i + BATCH] for i in range(0, len(seeds), BATCH)]
    check, n = partial(_check, args, language, pairs), args.processes
    if n > 1:
        with ProcessPoolExecutor(n, max_tasks_per_child=1) as pool:
            totals, *others = pool.map(check, [batches[i::n] for i in range(n)])
        for other in others:
            totals.merge(other)
    else:
        totals = check(batches)
    has_passed = totals.report(args.complete)
    if args.only == "edits":
        has_passed = cured_runs.main(args, seeds) and has_passed
        has_passed = parked_runs.main(args, seeds) and has_passed
    if args.only == "workers":
        has_passed = stripe_runs.main(args, seeds) and has_passed
        has_passed = lookup_runs.main(args, seeds) and has_passed
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
