# SPDX-License-Identifier: Apache-2.0
"""Runs generated jobs under several input schedules, and checks the results with the oracles."""

import random
from typing import NamedTuple

import deadline_runs
import entity_runs
import property_test_oracles
import random_job_input_schedules
import rejected_runs
import respelled_runs
import sharded_runs
from property_test_leat_runner import Run

PACED_SHARE = 0.25
POISON_SHARE = 0.2  # the share of jobs that compare the fast paths on a record that stays parked
# How often the other jobs choose a schedule for that comparison. Most fast paths work on batches.
PLAIN_WEIGHTS = {"backlog": 3, "bursts": 3}


class Verdict(NamedTuple):
    job: object
    exempt: set  # the laws (see README.md) that `leat check` warns the job may violate
    failures: list  # violations of the laws that are not in `exempt`
    runs: dict  # the run for each input schedule, by the schedule's name
    results: dict
    notes: dict  # for each optional comparison, whether it was done, or why not

    @property
    def depends_on_pace(self):
        return 2 in excused(self.job, self.exempt)


def runs_of(job):
    r, chosen = random.Random(job.recipe.seed), [random_job_input_schedules.live]
    if not job.has_stragglers:
        chosen.append(random_job_input_schedules.replay if r.random() < 0.2
                      and not job.has_ticks else random_job_input_schedules.backlog)
        chosen.append(random_job_input_schedules.bursts if job.mixes_keys or r.random() < 0.5
                      else random_job_input_schedules.alone)
    runs = [Run(job, job.text(), {pace.__name__: pace(job) for pace in chosen + job.paces})]
    failing = None if job.has_stragglers else random_job_input_schedules.with_failure(job)
    return runs + ([Run(job, failing[0], {"failure": failing[1]})] if failing else [])


def _only(run, pace):
    return run._replace(scripts={pace: run.scripts[pace]})


def _run_to_repeat(verdict):
    """Chooses the one schedule that a job repeats with the fast paths off."""
    job, r = verdict.job, random.Random(f"plain {verdict.job.recipe.seed}")
    if r.random() < POISON_SHARE and (poisoned := random_job_input_schedules.with_poison(job)):
        return Run(job, poisoned[0], {"poison": poisoned[1]})
    (pace,) = r.choices(list(verdict.runs), [PLAIN_WEIGHTS.get(x, 1) for x in verdict.runs])
    return _only(verdict.runs[pace], pace)


def _compare_with_plain(engine, verdicts):
    """Adds a run with the fast paths off to each Verdict, under the name "plain". No warning
    exempts a job from this comparison."""
    runs = [_run_to_repeat(verdict) for verdict in verdicts]
    poisoned = [run for run in runs if "poison" in run.scripts]
    answers = iter(engine.run(poisoned) if poisoned else [])
    for verdict, run, plain in zip(verdicts, runs, engine.with_switch("plain").run(runs)):
        (pace,) = run.scripts
        if pace == "poison":
            verdict.runs[pace] = run
            verdict.results.update(next(answers))
        verdict.results["plain"] = plain[pace]
        verdict.failures.extend(
            property_test_oracles.against_plain(run.job, pace, plain[pace], verdict.results[pace]))


def _compare_pipelined(engine, verdicts):
    """Runs some backlogs in short steps, with and without the fast paths. With them the records are
    decoded ahead and the commits pipelined; for every other job each of those commits fails."""
    short = engine.with_switch("lazy_pipeline")
    ahead = short.with_workers(4)
    for i, fast in enumerate((ahead, ahead.with_switch("before_sealed_commit=drop"))):
        chosen = [v for v in verdicts if "backlog" in v.runs and v.job.recipe.seed % 4 == i]
        runs = [_only(v.runs["backlog"], "backlog") for v in chosen]
        pairs = zip(short.with_switch("plain").run(runs), fast.run(runs)) if runs else []
        for verdict, (off, on) in zip(chosen, pairs):
            verdict.results["pipelined"] = on["backlog"]
            verdict.failures.extend(property_test_oracles.against_plain(
                verdict.job, "backlog", off["backlog"], on["backlog"]))


def _run_paced(engine, jobs):
    """Repeats some live runs with a `commit.delay`, which needs the pacing of a server. Returns the
    run and its result by the job's index."""
    runs = {}
    for i, job in enumerate(jobs):
        r = random.Random(f"paced {job.recipe.seed}")
        # Entities refuse a delay.
        if (r.random() < PACED_SHARE and not job.has_stragglers
                and job.recipe.steps[0].word != "entity"
                and job.language.has("job.commit.delay") and engine.is_test_build):
            commit = job.options.get("commit", {}) | {"delay": r.choice(("100ms", "5s", "1m"))}
            script = random_job_input_schedules.live(job)
            runs[i] = Run(job, job.text(commit=commit), {"paced": script})
    results = engine.with_switch("paced_tests").run(list(runs.values())) if runs else []
    return dict(zip(runs, zip(runs.values(), results)))


def excused(job, exempt):
    """Returns the laws in `exempt`, and those that cannot hold without them."""
    laws = exempt | {job.entails[law] for law in exempt if law in job.entails}
    # If the result may depend on the input schedule (law 2 in README.md), then a run with a retry
    # (law 3) has no single correct result either.
    # Nor can a difference be blamed on a late record that was not counted (law 5).
    return laws | {3, 5} if 2 in laws else laws


def _with_declared_keys(engine, job, exempt, failures):
    """Returns the exemptions of a job that breaks law 3. Only if its sources declare their keys can
    `leat check` tell whether the rows of a table are shared, as the manual says."""
    if any(f.law == 3 for f in failures) and job.mixes_keys:
        (declared,) = engine.exemptions([sharded_runs.run_to_check(job)])
        return exempt | declared & {3}
    return exempt


def judge(engine, jobs):
    """Returns a Verdict for each job."""
    runs = [runs_of(job) for job in jobs]
    answers = iter(engine.run([run for some in runs for run in some]))
    verdicts, paced = [], _run_paced(engine, jobs)
    for job, some, exempt in zip(jobs, runs, engine.exemptions([some[0] for some in runs])):
        results = {pace: result for _ in some for pace, result in next(answers).items()}
        if len(verdicts) in paced:
            results |= paced[len(verdicts)][1]
        failures = list(property_test_oracles.judge(job, results))
        exempt = _with_declared_keys(engine, job, exempt, failures)
        failures = [f for f in failures if f.law not in excused(job, exempt)]
        by_pace = {pace: run for run in some for pace in run.scripts}
        verdicts.append(Verdict(job, exempt, failures, by_pace, results, {}))
    if engine.is_test_build:
        _compare_with_plain(engine, verdicts)
        _compare_pipelined(engine, verdicts)
    if jobs and jobs[0].language.has("job.shards"):
        sharded_runs.compare(engine, verdicts)
    if jobs and jobs[0].language.has("entity"):
        entity_runs.compare(engine, verdicts)
        deadline_runs.compare(engine, verdicts)
    respelled_runs.compare(engine, verdicts)
    if engine.has_raw_records and engine.has_edition_5:
        rejected_runs.compare(engine, verdicts)
    for i, (run, _) in paced.items():  # only now, so that no other comparison repeats it
        verdicts[i].runs["paced"] = run
    return verdicts
