# SPDX-License-Identifier: Apache-2.0
"""Generates random recipes from seeds, and builds the job that a recipe describes.

A recipe is a list of steps, each an operator with its own seed. A step can therefore be removed
without changing the others, which is how failures are shrunk.
"""

import random
from typing import NamedTuple

import generate_defaulted_nulls
import generate_external_sinks  # noqa: F401
import generate_key_spellings
import generate_published_totals
import generate_random_input
import generate_random_joins  # noqa: F401 (importing a module registers its rules)
import generate_table_lookups  # noqa: F401
import generate_table_readers  # noqa: F401
import generate_temporal_writers
import generate_topic_sink_operator  # noqa: F401
import generate_typed_events
import generate_window_aggregates  # noqa: F401
from random_job_builder import SINKS, Job, Unfit, need

FORMATS = ("json", "avro", "protobuf")
SOURCES = ("from", "from.table", "from.outbox", "every")
# For each operator that needs a particular kind of input: the alternative operator sequences that
# can be put before it.
LEAD_IN = {
    "late": [["window"]],
    "final": [["window", "aggregate"]],
    "aggregate": [[], ["window"]],
    "changes": [["aggregate"], ["window", "aggregate"], ["into"], ["match"]],
    "name": [["aggregate"], ["window"], ["lag"], ["process"], ["window", "aggregate"]],
}
COMMON = ["window"] * 5 + ["process", "join", "by"] * 2 + ["aggregate", "merge", "lag", "dedupe"]
COMMON += ["where", "select", "set", "map", "flatmap", "explode", "time", "split", "into", "match"]
COMMON += ["sort", "http", "postgres"]

# The families of jobs that even seeds may give instead of a chain, with their shares. A new one
# goes last, so that the others keep their seeds.
FAMILIES = {"lookup": 0.12, "follow": 0.1, "changelog": 0.03, "entity": 0.05}
FAMILIES |= {"spellings": 0.03, "temporal": 0.03, "defaults": 0.03, "totals": 0.03}
# The families that write their own sources.
WHOLE_JOBS = {"entity": generate_typed_events.entity, "spellings": generate_key_spellings.spellings,
              "temporal": generate_temporal_writers.temporal,
              "defaults": generate_defaulted_nulls.defaults,
              "totals": generate_published_totals.totals}
NEEDS_WORD = {"changelog": "changelog", "entity": "entity", "totals": "changelog"}
AFTER_CHANGELOG = ["where", "split", "select", "set", "map", "flatmap", "by", "aggregate", "into"]
# For a step that needs a particular source: whether that is a changelog.
NEEDS_CHANGELOG = {"lookup": False, "follow": True, "changelog": True}


class Step(NamedTuple):
    word: str
    seed: int
    label: str  # a tag in all names that this step declares, which keeps them unique


class Recipe(NamedTuple):
    seed: int
    format: str
    steps: tuple
    dropped: frozenset = frozenset()  # names of the input records that shrinking has removed


def _begin(job, label, seed):
    job.prefix, job.count = label, 0
    return random.Random(seed)


def _finish(job, s, r):
    """Appends operators to a stream until it ends in a topic or a table."""
    while s.kind != "End" and (s.kind != "Stream" or s.word not in (*SINKS, "match")):
        if s.kind == "Window":
            word = "aggregate"
        elif s.kind == "Aggregated" and not s.extra.is_stream:
            word = r.choice(("into", "changes", *("final", "final") * bool(s.extra.window)))
        else:
            word = "to"
        s = job.apply(s, word, r)


def build(language, recipe):
    """Returns the job of a recipe, or raises Unfit."""
    job = Job(language, recipe)
    first, *rest = recipe.steps
    r = _begin(job, first.label, first.seed)
    commit = r.choice(({}, {}, {}, {"records": 2}, {"bytes": 1024}, {"every": "20ms"}))
    if commit:
        job.options["commit"] = commit
        job.use("job.commit", *(f"job.commit.{name}" for name in commit))
    job.use("job", "job.version")
    # Edition 2 is exempt from the laws. The choice leaves `r` alone, so seeds keep their jobs.
    job.options |= job.settings("job", {"edition": random.Random(first.seed).choice((None, 3, 4))})
    if language.has("job.page_size"):
        size = random.Random(f"pages {first.seed}").choice((None, None, "auto", "2KiB", "4KiB"))
        job.options |= job.settings("job", {"page_size": size})
    if first.word == "every":
        s = generate_random_input.ticks(job, r)
    elif first.word in WHOLE_JOBS:
        s = WHOLE_JOBS[first.word](job, r)
    else:
        changelog = NEEDS_CHANGELOG.get(rest[0].word) if rest else None
        stragglers = [step.word for step in rest[:2]] == ["window", "late"]
        shape = (False, "stragglers") if stragglers else (changelog, None)
        s = generate_random_input.source(job, r, *shape, first.word)
    for step in rest:
        s = job.apply(s, step.word, _begin(job, step.label, step.seed))
    r = _begin(job, "z", recipe.seed)
    _finish(job, s, r)
    while job.spare:
        _finish(job, job.spare.pop(), r)
    need(not (job.ends_by_record and (job.needs_idle or job.has_ticks)))
    job.inputs.sort(key=lambda x: x.record.arrival)
    return job


def _follower(r, words):
    if words[-1] == "window":
        return "aggregate"
    if words[-1] == "aggregate" and r.random() < 0.85:
        return "final" if words[-2] == "window" and r.random() < 0.8 else "changes"
    if words[-1] == "final" and r.random() < 0.5:
        return r.choice(("join", "merge", "window"))
    return r.choice(COMMON)


def _words(r, pair):
    """Returns the names of a random source and operator chain that includes the operator `pair`."""
    words = [r.choices(SOURCES, (40, 2, 1, 1))[0]]
    if pair and pair[0] in SOURCES:
        words = list(pair)
    elif pair:
        for _ in range(0 if pair[0] == "late" else r.choice((0, 0, 1, 2))):
            words.append(_follower(r, words))
        words += [*r.choice(LEAD_IN.get(pair[0], [[]])), *pair]
    for _ in range(r.randint(0, 2) if pair else r.randint(1, 6)):
        words.append(_follower(r, words))
    return words


def _steps(r, words):
    return tuple(Step(w, r.getrandbits(32), chr(97 + i)) for i, w in enumerate(words))


def _of_family(language, seed):
    """Returns the seed's job if it belongs to a family that the binary can run, or else None."""
    r = random.Random(f"family {seed}")
    (family,) = r.choices([*FAMILIES, None], [*FAMILIES.values(), 1 - sum(FAMILIES.values())])
    if seed % 2 or not family or family in NEEDS_WORD and not language.has(NEEDS_WORD[family]):
        return None
    for _ in range(10_000):
        words = [family] if family in WHOLE_JOBS else ["from", family]
        words += r.choices(AFTER_CHANGELOG, k=r.randint(1, 3)) if family == "changelog" else []
        try:
            return build(language, Recipe(seed, "json", _steps(r, words)))
        except Unfit:
            continue
    raise AssertionError(f"seed {seed} gives no job")


def draw(language, seed, pairs):
    """Returns the job for a seed. Odd seeds cycle through the operator pairs to cover them."""
    if job := _of_family(language, seed):
        return job
    r = random.Random(seed)
    turn, which = divmod(seed // 2, len(FORMATS))
    form = FORMATS[which]
    wanted = pairs[form][turn * 101 % len(pairs[form])] if seed % 2 else None
    for attempt in range(10_000):
        pair = wanted if attempt < 400 else None
        steps = _steps(r, _words(r, pair))
        try:
            job = build(language, Recipe(seed, form, steps))
        except Unfit:
            continue
        if 2 <= job.operators <= 8 and (pair is None or pair in job.pairs):
            return job
    raise AssertionError(f"seed {seed} gives no job")
