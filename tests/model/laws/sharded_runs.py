# SPDX-License-Identifier: Apache-2.0
"""Differential test of shards: a job that `leat check --shards` accepts without a warning must
give the same results with shards as without."""

import copy
import random
import re
import string

import property_test_oracles
import random_job_input_schedules
from property_test_leat_runner import Run
from property_test_oracles import Failure

SHARDS = 3  # the keys a and c, the key b, and no key. Of two shards, one would get all three keys
SOURCE = re.compile(r'^(local \w+ = from\("(\w+)", \{)(.*)$')
SHARD_WARNINGS = {"shard-key-differs", "shard-copy-written"}
VIEW_CHANGES = re.compile(r'local _ = mv\w+:changes\(\):to "(mv\w+\.changes)"$')
KEY_SCHEMA = re.compile("key_schema|key_proto")


def _with_key(line):
    """Declares the field `k` as a source's key. The records that end an input without `idle` have
    another key, and raw text has no fields."""
    found = SOURCE.match(line)
    if not found or re.search(r'idle = false|key_schema|format = "(text|bytes)"', line):
        return line
    return f'{found[1]} key = "k", {found[3]}'


def _ended_in_every_shard(job):
    """Returns the job with each record that ends a partition sent to every shard that has records.
    A key with a schema goes to another shard than the same plain key, so that needs more keys."""
    ended = copy.copy(job)
    every = string.ascii_lowercase if KEY_SCHEMA.search(job.text()) else "abc"
    ended.inputs = []
    for x in job.inputs:
        keys = every if x.options.get("key") == "end" else [x.options.get("key")]
        ended.inputs += [x._replace(options=x.options | {"key": key}) for key in keys]
    return ended


def _without_published_views(job):
    """Returns the job without the outputs of its views, which with shards only queries may read."""
    kept = copy.copy(job)
    topics = {found[1] for found in map(VIEW_CHANGES.match, job.lines) if found}
    kept.lines = [line for line in job.lines if not VIEW_CHANGES.match(line)]
    kept.outputs = [o for o in job.outputs if o.name not in topics]
    return kept


def _text(job, promise):
    return job.text([_with_key(line) for line in job.lines],
                    **({"shards": "by key"} if promise else {}))


def run_to_check(job):
    """Returns the job as `leat check --shards` gets it. The promise is true unless the generator
    has given a table rows of several keys."""
    return Run(job, _text(job, not job.mixes_keys), {})


def _why_not_compared(verdict, codes):
    if codes is None:
        return "refused"
    if codes & SHARD_WARNINGS:
        return "warned"
    # Each shard has its own watermark, so these records are not late in all of them.
    if verdict.job.has_stragglers:
        return "with late records"
    # A parked record without a key holds the watermark back, but only in its own shard.
    if 4 in verdict.exempt and verdict.results["live"].parked:
        return "with parked records"
    has_no_result = verdict.depends_on_pace or verdict.results["live"].error
    return "exempt from law 2" if has_no_result else None


def _reorders_keys(job):
    """Tests whether an output can be read back in other shards than those that wrote it."""
    return job.mixes_keys or bool(KEY_SCHEMA.search(_text(job, True)))


def _reorders_sources(job):
    """Tests whether a backlog can be merged in another order. A shard has other partitions, so a
    record that is out of order can be at the head of one, where its event time counts."""
    return job.sources > 1 and any(x.record.time < x.timestamp for x in job.inputs)


def compare(engine, verdicts):
    """Runs the jobs that can be split with shards, and adds the differences to their Verdicts.
    Notes the outcome for each job in its `notes`."""
    engine = engine.with_shards(SHARDS)
    checked = engine.codes([run_to_check(_without_published_views(v.job)) for v in verdicts])
    chosen, runs = [], []
    for verdict, codes in zip(verdicts, checked):
        verdict.notes["shards"] = _why_not_compared(verdict, codes) or "compared"
        if verdict.notes["shards"] != "compared":
            continue
        job = _ended_in_every_shard(_without_published_views(verdict.job))
        # The changes of a window are published under its key and its start.
        if _reorders_keys(job) or _reorders_sources(job) or {"window", "changes"} <= job.used:
            job.copies = [c._replace(ordered=c.key is not None) for c in job.copies]
        pace = random.Random(f"shards {job.recipe.seed}").choice(
            [random_job_input_schedules.live, random_job_input_schedules.backlog,
             random_job_input_schedules.bursts])
        chosen.append(verdict)
        # The table into which a test reads the outputs back always needs the promise.
        runs.append(Run(job, _text(job, True), {"shards": pace(job)}))
    for verdict, run, results in zip(chosen, runs, engine.run(runs) if runs else []):
        verdict.runs["shards"], result = run, results["shards"]
        verdict.results["shards"], live = result, verdict.results["live"]
        if result.error:
            verdict.failures.append(Failure(0, "fails with shards", "shards", detail=result.error))
        elif (result.late, sorted(result.parked)) != (live.late, sorted(live.parked)):
            verdict.failures.append(Failure(2, "has other late or parked records", "shards",
                                            detail=f"{result.late} late, parked {result.parked}"))
        else:
            # Law 2 also compares the order of each output key, which holds only within a shard.
            law = 4 if _reorders_keys(verdict.job) or _reorders_sources(verdict.job) else 2
            verdict.failures.extend(property_test_oracles.against_itself(
                _without_published_views(verdict.job), law, "shards", live, result))
