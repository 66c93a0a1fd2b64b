# SPDX-License-Identifier: Apache-2.0
"""Differential test of lookup joins on the worker pool (runtime/engine/run/stateless_start.h):
backlogs that read a table and sometimes write it give the same results without the lookup cache,
and with the cache and workers.

Workers find a row only if the job has cached it before they get to the record. So these jobs have
a pipeline, and large records in batches of their own, of which few are decoded ahead at a time."""

import os
import random
import re
import tempfile
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from typing import Any

from property_test_leat_runner import Engine

BATCH = 12
RESULT = re.compile(r"hash -?\d+ parked \d")  # each test fails, with this in its message
CACHING = "lazy_pipeline,one_record_batches"
SWITCHES = (CACHING, CACHING, f"{CACHING},before_sealed_commit=drop")
JOB = """job "lookups" { version = 1, edition = @EDITION, errors = { park = "record" } }
local labels = table "labels" [[ code @TYPE primary key, label text ]]
local input = from "in"
@BRANCHES
test("runs", function(t)
  local n, pad = 0, string.rep("x", 2000)
  local function send(op, code)
    n = n + 1
    t:send("in", { op = op, code = code, n = n, label = "v" .. n, pad = pad }, { key = "k" })
  end
@STEPS
  local hash = 0
  for _, x in ipairs(t:raw_records "out") do
    local text = tostring(x.key) .. tostring(x.value)
    for i = 1, #text do hash = hash * 31 + text:byte(i) end
  end
  t:rows([[select 'hash ]] .. hash .. [[ parked ' || count(*) a from _leat_parked]],
    { { a = "?" } })
end)
"""
WRITERS = ("""input :where "op == 'put'" :select { "code", "label" } :into(labels)""",
           """input :where "op == 'delete'" :map(function(v, ctx) ctx.db.labels:delete(v.code) """
           """return { n = v.n } end) :to "out" """)
SLIM = ':select { "code", "n" }'
JOINS = (f'{SLIM} :join(labels, {{ as = "a", on = "code", kind = "@KIND" }})',
         ':join(labels, { as = "a", on = "code", kind = "@KIND" }) :select { "code", "n", "a" }',
         f'{SLIM} :join(labels, {{ as = "a", on = "@OTHER", kind = "@KIND" }}) '
         ':by "code" :join(labels, { as = "b", kind = "left" })')
AFTER = ("", "", ':set { found = "a ~= nil" }',
         ':by "code" :process { state = { n = 0 }, on = function(v, ctx) '
         "ctx.state.n = ctx.state.n + 1 return with(v, { seen = ctx.state.n }) end }")


def _steps(r: random.Random, key_type: str) -> str:
    """The first records reach each operator, which ends the search for misspelt fields."""
    spellings = {"integer": ["{}"], "text": ["'{}'"], "any": ["{}", "{}", "'{}'"]}[key_type]
    steps = []
    for _ in range(2):
        writes, keyless = r.choice([0.005, 0.02, 0.05]), r.choice([0, 0, 0.005])
        ops = ["put"] * 4 + ["delete"] + [
            r.choice(["put", "put", "delete"]) if r.random() < writes else "read"
            for _ in range(r.randrange(100, 250))]
        steps.append(r.choice(["", "t:restart()"]) + " t:batch(function()")
        for op in ops:
            code = "nil" if r.random() < keyless else r.choice(spellings).format(r.randrange(4))
            steps.append(f"send('{op}', {code})")
        steps.append("end)")
    return "\n".join(steps)


def draw(seed: int) -> str:
    r = random.Random(f"lookups {seed}")
    key_type = r.choice(["integer", "integer", "text", "any"])
    readers = [f'input {r.choice(JOINS)} {r.choice(AFTER)} :to "out"']
    readers += [f'input {r.choice(JOINS)} :to "out"'] * r.randrange(2)
    branches = [*WRITERS, *readers]
    r.shuffle(branches)
    choices = {"BRANCHES": "\n".join(branches), "EDITION": r.choice("34"), "TYPE": key_type,
               "OTHER": "text(n % 4)" if key_type == "text" else "n % 4",
               "KIND": r.choice(["inner", "left"]), "STEPS": _steps(r, key_type)}
    text = JOB
    for name, value in choices.items():
        text = text.replace(f"@{name}", value)
    return text


def check(base: Engine, seeds: Sequence[int]) -> dict[int, str]:
    """Returns the difference of each seed that has one."""
    differences = {}
    for i, switches in enumerate(SWITCHES):
        chosen = [seed for seed in seeds if seed % len(SWITCHES) == i]
        if not chosen:
            continue
        jobs = [{"job.lua": draw(seed)} for seed in chosen]
        engine = base.with_switch(switches)
        alone = engine.with_switch("plain_lookup_cache").with_workers(0).run_files(jobs, [])
        for count in 1, 4:
            pooled = engine.with_workers(count).run_files(jobs, [])
            differences |= {seed: f"alone: {one}\n{count} workers: {many}"
                            for seed, one, many in zip(chosen, alone, pooled)
                            if one != many or not RESULT.search(str(many))}
    return differences


def _check_batch(leat: str, seeds: Sequence[int]) -> dict[int, str]:
    with tempfile.TemporaryDirectory(prefix="leat-laws-") as directory:
        return check(Engine(leat, directory), seeds)


def main(args: Any, seeds: Sequence[int]) -> bool:
    batches = [seeds[i : i + BATCH] for i in range(0, len(seeds), BATCH)]
    failed = 0
    with ProcessPoolExecutor(args.processes) as pool:
        for differences in pool.map(partial(_check_batch, os.path.abspath(args.leat)), batches):
            failed += len(differences)
            for seed, difference in differences.items():
                print(f"lookup job {seed}:\n{difference}", flush=True)
    print(f"{len(seeds)} jobs with lookup joins, {failed} failed")
    return not failed
