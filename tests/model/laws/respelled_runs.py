# SPDX-License-Identifier: Apache-2.0
"""Differential test of spelling (law 9): a respelled job must have the same results, warnings and
refusals, with and without shards. No warning exempts a job from this."""

import copy
import dataclasses
import random

import property_test_oracles
import sharded_runs
from property_test_leat_runner import Run
from property_test_oracles import Failure
from respell_job_source import field_renamer, respell, without_endings

SHARE = 0.4  # of the jobs without `ctx.db`; the others are always respelled


def _respelled(run):
    r = random.Random(f"spelling {run.job.recipe.seed}")
    job, rename = copy.copy(run.job), field_renamer(run.job, r)
    job.files = {name: rename(text) for name, text in job.files.items()}
    if not job.codec:
        job.inputs = [x._replace(value=rename(x.value)) for x in job.inputs]
    job.outputs = [dataclasses.replace(o, columns={rename(c): o.columns[c] for c in o.columns})
                   for o in job.outputs]
    job.copies = []
    return Run(job, respell(rename(run.text), r), run.scripts)


def _run_to_respell(verdict):
    """Returns one of the job's runs with a single schedule, or None if the job is not sampled."""
    r = random.Random(f"respelled run {verdict.job.recipe.seed}")
    if r.random() >= SHARE and "ctx.db" not in verdict.job.text():
        return None
    pace = r.choice(sorted(verdict.runs))
    run = verdict.runs[pace]
    return run._replace(scripts={pace: run.scripts[pace]})


def _compare_findings(engine, verdicts, runs, name):
    respelled = [_respelled(run) for run in runs]
    both = zip(engine.findings(runs), engine.findings(respelled))
    for verdict, run, (before, after) in zip(verdicts, respelled, both):
        if before != (after := without_endings(after)):
            verdict.runs[name] = run._replace(scripts={name: []})
            what = "is checked differently when respelled"
            detail = f"plain:     {before}\nrespelled: {after}"
            verdict.failures.append(Failure(9, what, name, detail=detail))


def _compare_results(engine, verdicts, runs, name):
    respelled = [_respelled(run) for run in runs]
    for verdict, run, results in zip(verdicts, respelled, engine.run(respelled)):
        ((pace, result),) = without_endings(results).items()
        plain = verdict.results[pace]
        verdict.runs[name] = run._replace(scripts={name: run.scripts[pace]})
        verdict.results["respelled"] = result
        if plain.error:
            continue
        if result.error or (result.late, len(result.parked)) != (plain.late, len(plain.parked)):
            detail = result.error or f"{result.late} late, parked {result.parked}"
            verdict.failures.append(Failure(9, "fails when respelled", name, detail=detail))
        else:
            found = property_test_oracles.against_itself(verdict.job, 9, name, plain, result)
            verdict.failures.extend(f._replace(what="differs when respelled") for f in found)


def compare(engine, verdicts):
    """Repeats one run of some jobs respelled, and adds the differences to their Verdicts."""
    chosen = [(v, run) for v in verdicts if (run := _run_to_respell(v))]
    if not chosen:
        return
    verdicts, runs = zip(*chosen)
    sharded = engine.with_shards(sharded_runs.SHARDS)
    _compare_findings(engine, verdicts, runs, "respelled check")
    if verdicts[0].job.language.has("job.shards"):
        honest = [sharded_runs.run_to_check(v.job) for v in verdicts]
        _compare_findings(sharded, verdicts, honest, "respelled check with shards")
    for each, name in ((engine, "respelled"), (sharded, "respelled with shards")):
        some = [(v, run) for v, run in chosen if ("shards" in run.scripts) == (each is sharded)]
        if some:
            _compare_results(each, *zip(*some), name)
