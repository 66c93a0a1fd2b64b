# SPDX-License-Identifier: Apache-2.0
"""Tests law 3 on records that their source rejects, and checks dead letters against the input.

In edition 5, one record fails its source's schema or cannot be decoded, and is later edited and
retried. The results must equal those of a run without the failure, unless the job reports the retry
as late, overtaken or reordered. For a schema failure, it may do so only if it also does when a
function fails on that record: the error class must not decide whether a record keeps its place.

In another run, the records fail at a random operator. A dead letter that names an input must be the
record at that position, and any other letter must say where it stems from.
"""

import copy
import json
import random
import re

import property_test_oracles
import random_job_input_schedules
import sharded_runs
from property_test_leat_runner import Run
from property_test_oracles import Failure
from random_job_builder import SECOND
from random_record_value_forms import lua_string, to_json, to_lua

SOURCE = re.compile(r'local (\w+) = from\("(\w+)", \{(.*)\}\)$')
SCHEMA = ('schema = schema "%s" { k = "text", g = "text", id = "integer", n = "integer", '
          't = "integer", l = { "integer" }, m0 = "any?", m1 = "any?" }, ')
FAILS = '%s = %s:map(function(v, ctx) assert(v.id ~= %d or ctx.now >= %d) return v end)'
FAULTS = ("schema", "schema", "decode")
LETTERS_SHARE = 0.3
LETTERS = """for _, letter in ipairs(t:raw_records "dead") do
  local h, is_same = letter.headers, false
  local topic, offset = h["__connect.errors.topic"], tonumber(h["__connect.errors.offset"])
  for _, x in ipairs(topic and t:raw_records(topic) or {}) do
    if x.partition == tonumber(h["__connect.errors.partition"]) and x.offset == offset then
      is_same = x.key == letter.key and x.value == letter.value and x.headers.h == h.h
    end
  end
  assert(is_same or offset == -1 or (not topic and h["leat.source.offset"]),
         "the dead letter is not the record that it names")
end"""


def _sources(job):
    """Returns the index, variable, topic and options of each line that reads a stream of JSON."""
    found = [(i, *m.groups()) for i, line in enumerate(job.lines) if (m := SOURCE.match(line))]
    return [x for x in found if not re.search(r'changelog|format = "(?!json)', x[3])
            and all(y.record.value and y.record.value.keys() >= {"l", "id"}
                    and y.record.value.keys() <= {*"kgntl", "id", "m0", "m1"}
                    for y in job.inputs if y.topic == x[2])]


def _with_schema(job, place, topic, options):
    """Returns a copy of the job whose source accepts only integers in the list `l`."""
    job, file = copy.copy(job), f"{topic}-value.json"
    job.lines, job.files = list(job.lines), dict(job.files)
    if file in job.files:
        schema = json.loads(job.files[file])
        schema["properties"]["l"]["items"] = {"type": "integer"}
        job.files[file] = json.dumps(schema)
        job.lines[place] = job.lines[place].replace('check = "types"', 'check = "all"')
    elif "schema" not in options:
        job.lines[place] = job.lines[place].replace('", {', '", { ' + SCHEMA % topic, 1)
    return job


def _with_value(job, i, value, raw):
    """Returns a copy of the job in which the input `i` has another value."""
    job, x = copy.copy(job), job.inputs[i]
    job.inputs = list(job.inputs)
    job.inputs[i] = x._replace(value=value, options=x.options | {"raw": raw})
    return job


def _rejected_bytes(job, topic, value, fault):
    text = to_json(value | {"l": [*value["l"], "x"]}).encode()
    text = b"\0\0\0\0\1" * (f"{topic}-value.json" in job.files) + text
    return lua_string(text[:-5] if fault == "decode" else text)


def runs_of(job):
    """Returns the fault and the runs: without a failure, with the rejected record, and with a
    function that fails on it. Returns None if the job has no suitable source."""
    r, sources = random.Random(f"rejected {job.recipe.seed}"), _sources(job)
    if not sources or job.codec or job.has_stragglers:
        return None
    place, var, topic, options = r.choice(sources)
    places = [i for i, x in enumerate(job.inputs) if x.topic == topic and x.record.key != ("end",)]
    if not places:
        return None
    job, i, fault = _with_schema(job, place, topic, options), r.choice(places), r.choice(FAULTS)
    x = job.inputs[i]
    # An edit in a test is a Lua table, which cannot have the exact digits of the marked fields.
    value = {name: v for name, v in x.record.value.items() if name[0] != "m"}
    job = _with_value(job, i, to_lua(value), None)
    bad = _with_value(job, i, _rejected_bytes(job, topic, value, fault), True)
    retry_at = x.record.arrival[0] + r.choice((2, 15, 90, 400)) * SECOND
    settings = {"edition": 5, "errors": {"hold_constant_keys": True, "dead": "dead"}}
    script = random_job_input_schedules.live(job, retry_at)
    retry = f"t:retry {{ value = {to_lua(value)} }}"
    edited = [retry if line == "t:retry()" else line for line in script]
    lines = list(job.lines)
    lines.insert(place + 1, FAILS % (var, var, x.record.value["id"], retry_at))
    text = job.text(**settings)
    return fault, (Run(job, text, {"accepted": random_job_input_schedules.live(job)}),
                   Run(bad, text, {"rejected": [*edited, LETTERS]}),
                   Run(job, job.text(lines, **settings), {"failing": script}))


def _failures(engine, fault, runs, base, result):
    job, reason = runs[0].job, property_test_oracles.reported(result)
    if result.error:
        return [Failure(3, "fails with a rejected record", "rejected", detail=result.error)]
    if reason and fault == "schema":
        failing = engine.run([runs[2]])[0]["failing"]
        return [Failure(3, "a schema failure loses its place", "rejected", detail=reason)
                ] * (not property_test_oracles.reported(failing))
    if reason:
        return []
    if result.parked:
        return [Failure(3, "records stay parked", "rejected", detail=result.parked[0])]
    return list(property_test_oracles.against_itself(job, 3, "rejected", base, result))


def _is_warned(engine, run):
    declared = [run, sharded_runs.run_to_check(run.job)] if run.job.mixes_keys else [run]
    return any(laws & {2, 3} for laws in engine.exemptions(declared))


def _compare_rejected(engine, verdicts):
    chosen = [(v, *found) for v in verdicts if not v.depends_on_pace
              and not v.results["live"].error and (found := runs_of(v.job))]
    answers = iter(engine.run([run for *_, runs in chosen for run in runs[:2]]) if chosen else [])
    for verdict, fault, runs in chosen:
        base, result = next(answers)["accepted"], next(answers)["rejected"]
        if base.error or base.parked:  # the job needs an older edition
            continue
        verdict.runs["rejected"], verdict.results["rejected"] = runs[1], result
        failures = _failures(engine, fault, runs, base, result)
        if failures and (result.error or not _is_warned(engine, runs[0])):
            verdict.failures.extend(failures)


def letters_run(job):
    """Returns a run in which all records fail after a random operator, or None."""
    r, text = random.Random(f"place {job.recipe.seed}"), "\n".join(job.lines)
    places = [s for s in job.streams if s.records and f"= {s.var}:" in text
              and not s.coalesced and not s.tombstones]
    if not places:
        return None
    lines = random_job_input_schedules.with_gate(job, r.choice(places), "true", 'error "injected"')
    script = [*random_job_input_schedules.backlog(job), LETTERS]
    return Run(job.without_copies(), job.text(lines, errors={"dead": "dead"}), {"letters": script})


def _check_letters(engine, verdicts):
    chosen = [(v, run) for v in verdicts if not v.results["live"].error
              and random.Random(f"letters {v.job.recipe.seed}").random() < LETTERS_SHARE
              and (run := letters_run(v.job))]
    answers = engine.run([run for _, run in chosen]) if chosen else []
    for (verdict, run), results in zip(chosen, answers):
        verdict.runs["letters"], verdict.results["letters"] = run, results["letters"]
        if error := results["letters"].error:
            verdict.failures.append(Failure(0, "a dead letter is wrong", "letters", detail=error))


def compare(engine, verdicts):
    """Adds the runs and their failures to the Verdicts."""
    _compare_rejected(engine, verdicts)
    _check_letters(engine, verdicts)
