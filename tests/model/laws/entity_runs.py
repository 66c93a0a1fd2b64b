# SPDX-License-Identifier: Apache-2.0
"""Differential test of entities: a job whose source is replaced by the events of an entity must
give the same results, and a rebuild from those events must give the same tables. A job whose
source cannot be replaced gets a branch that sends a command for each record."""

import copy
import random
import re
from collections import Counter

import property_test_oracles
import random_job_input_schedules
from property_test_leat_runner import Run
from property_test_oracles import Failure
from random_record_value_forms import lua_string, to_json

COMMANDS = "generated.commands"
# A source of objects, without options that an entity's events lack, such as a schema that turns the
# numbers in `o` into text.
SOURCE = re.compile(r'^local (\w+) = from\("(\w+)", \{'
                    r'(?!.*(changelog|idle = false|format = "(text|bytes)"|\bo = "text"))')
# From its second event on, the state is large enough to be edited in place.
ENTITY = """local thing = entity "thing" { state = { n = 0 }, keep_results = "1d",
  evolve = function(s, e) s.n, s.pad = s.n + 1, s.n > 0 and ("x"):rep(8192) end }
local function decide(c, s, ctx)
  ctx:event("Recorded", c.value)
  if c.after ~= s.n then ctx:reject "stale" end
end
local params = { value = "json", after = "integer" }
thing:command "first" { create = true, params = params, decide = decide }
thing:command "next" { path = "/things/:id", params = params, decide = decide }
local %s = thing:events() :map(function(e) return e.data end)"""
ANY_SOURCE = re.compile(r'^local (\w+) = from\("(\w+)", \{(?!.*changelog)')
# Each record opens its key's tally, which succeeds once, and adds to it twice under one key.
BRANCH = """local tally = entity "tally" { state = { n = 0 },
  evolve = function(s, e) s.n = e.data.n end }
tally:command "open" { create = true,
  decide = function(c, s, ctx) ctx:event("Opened", { n = 0 }) end }
tally:command "add" { decide = function(c, s, ctx) ctx:event("Added", { n = s.n + 1 }) end }
%s:map(function(v, ctx)
  local add = { command = "add", id = ctx.key, key = ctx.partition .. "@" .. ctx.offset }
  ctx:emit { command = "open", id = ctx.key }
  ctx:emit(add)
  return add
end) :to "generated.commands"
tally:events() :select { "id", n = "data.n" }
  :into(table "tallies" "id text primary key, n integer")"""


def _find_source(job):
    """Returns the line number, variable and topic of a source whose records arrive at their event
    time, which is the time that a decision gives to its events."""
    # Commands go to one partition, and a sort breaks ties between a new key's records by partition.
    sorts_partitions = job.mixes_keys and {"sort", "process.ordered"} & job.used
    for i, line in enumerate(job.lines):
        found = SOURCE.match(line)
        inputs = [x for x in job.inputs if found and x.topic == found[2]]
        if sorts_partitions and any(x.partition for x in inputs):
            continue
        if inputs and all(x.record.arrival[0] == x.record.time for x in inputs):
            return i, found[1], found[2]
    return None


def _command(x, after, key):
    name = "next" if after else "first"
    value = {"command": name, "key": key, "params": {"value": x.record.value, "after": after}}
    return x._replace(topic=COMMANDS, partition=0, value=lua_string(to_json(value).encode()),
                      options={"key": x.record.key[0], "raw": True})


def _with_commands(job, topic):
    """Returns the job with a command for each record of the topic. Some commands are sent twice,
    and some are followed by one that is rejected."""
    changed, r, versions = copy.copy(job), random.Random(f"entity {job.recipe.seed}"), {}
    changed.inputs = []
    for i, x in enumerate(job.inputs):
        if x.topic != topic:
            changed.inputs.append(x)
            continue
        after = versions.get(x.record.key, 0)
        versions[x.record.key] = after + 1
        changed.inputs += [_command(x, after, f"k{i}")] * r.choice((1, 1, 2))
        changed.inputs += [_command(x, after + 5, f"r{i}")] * r.choice((0, 0, 1))
    return changed


def _without_headers(job, result):
    """Events do not have the headers of their commands."""
    topics = {o.name for o in job.outputs if o.format != "table"}
    return result._replace(outputs={
        name: [x._replace(header=None) for x in items] if name in topics else items
        for name, items in result.outputs.items()})


def _replaced(job):
    """Returns the job with commands as its input, its lines and no further check, or None."""
    source = None if job.codec or job.needs_disorder else _find_source(job)
    if not source:
        return None
    line, var, topic = source
    return _with_commands(job, topic), [*job.lines[:line], ENTITY % var, *job.lines[line + 1 :]], []


def _branched(job):
    """Returns the job, its lines with the branch and the check of the tallies, or None."""
    for found in filter(None, map(ANY_SOURCE.match, job.lines)):
        counts = Counter(x.record.key[0] for x in job.inputs if x.topic == found[2])
        rows = ", ".join(f'{{ id = "{key}", n = {n} }}' for key, n in sorted(counts.items()))
        check = f't:rows("select * from tallies order by id", {{ {rows} }})'
        return job, [*job.lines, BRANCH % found[1]], [check]
    return None


def _run_of(verdict):
    job = verdict.job
    if job.has_stragglers or verdict.depends_on_pace or verdict.results["live"].error:
        return None
    changed = _replaced(job) or _branched(job)
    if not changed:
        return None
    job, lines, checks = changed
    script = random_job_input_schedules.live(job)
    r = random.Random(f"entity {job.recipe.seed}")
    rebuild = random_job_input_schedules.rebuild_step(job)
    script.insert(r.randrange(len(script)), r.choice(("t:restart()", rebuild)))
    return Run(job, job.text(lines), {"entity": [*script, *checks, rebuild]})


def compare(engine, verdicts):
    """Runs the jobs that have a suitable source with an entity, and adds the differences to their
    Verdicts. Every other one reads its events back, as on an external cluster."""
    for i, each in enumerate((engine, engine.with_switch("plain_event_offsets"))):
        half = [v for v in verdicts if v.job.recipe.seed // 4 % 2 == i]
        chosen = [(v, run) for v in half if (run := _run_of(v))]
        answers = each.run([run for _, run in chosen]) if chosen else []
        for (verdict, run), results in zip(chosen, answers):
            result = results["entity"]
            verdict.runs["entity"] = run
            verdict.results["entity"], live = result, verdict.results["live"]
            if result.error or result.late or len(result.parked) != len(live.parked):
                detail = result.error or f"{result.late} late, parked {result.parked}"
                verdict.failures.append(Failure(2, "fails with an entity", "entity", detail=detail))
            else:
                pair = (_without_headers(verdict.job, x) for x in (live, result))
                verdict.failures.extend(
                    property_test_oracles.against_itself(verdict.job, 2, "entity", *pair))
