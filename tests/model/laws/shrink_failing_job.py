# SPDX-License-Identifier: Apache-2.0
"""Shrinks a failing job by removing steps and inputs, and writes it as a job file with a test."""

import textwrap

import generate_random_jobs
import property_test_oracles
import random_job_input_schedules
import run_check_random_jobs
import sharded_runs
from random_job_builder import CODECS, Unfit, grouped
from random_record_value_forms import Digits, Lua, marked, to_lua


def _smaller(job):
    """Yields smaller recipes, the largest reduction first."""
    recipe, steps = job.recipe, job.recipe.steps
    for size in (3, 2, 1):
        for i in range(len(steps) - size, 0, -1):
            yield recipe._replace(steps=steps[:i] + steps[i + size :])
    names = [x.name for x in job.inputs if x.record.key != ("end",)]
    for size in sorted({len(names) // 2, len(names) // 4, 1} - {0}, reverse=True):
        for i in range(0, len(names), size):
            yield recipe._replace(dropped=recipe.dropped | set(names[i : i + size]))


def _built(language, recipes):
    for recipe in recipes:
        try:
            job = generate_random_jobs.build(language, recipe)
        except Unfit:
            continue
        topics = {x.topic for x in job.inputs if x.record.key != ("end",)}
        if len(topics) + job.has_ticks == job.sources:
            yield job


def shrink(engine, verdict, failure, judge=run_check_random_jobs.judge):
    """Shrinks the job while it still fails in the same way. Returns the smallest job's Verdict and
    its failure."""
    while True:
        jobs = list(_built(verdict.job.language, _smaller(verdict.job)))
        verdicts = (v for i in range(0, len(jobs), 4) for v in judge(engine, jobs[i : i + 4]))
        alike = ((v, f) for v in verdicts for f in v.failures if f[:2] == failure[:2])
        smaller = next(alike, None)
        if smaller is None:
            return verdict, failure
        verdict, failure = smaller


def _unmarked(v):
    if isinstance(v, dict):
        return {k: _unmarked(x) for k, x in v.items() if k[0] not in "mp" and not _inexact(x)}
    return [_unmarked(x) for x in v] if isinstance(v, list) else v


def _inexact(v):
    return isinstance(v, float) or isinstance(v, Digits) and not v.lstrip("-").isdigit()


def _in_order_of(output, want, got):
    """Returns the expected records, reordered to match the order of the published ones."""
    places = [property_test_oracles.line(output, x, False) for x in got]
    lines = [property_test_oracles.line(output, x, False) for x in want]
    if sorted(places) == sorted(lines):
        return want
    if output.ordered:  # interleave the keys as in `got`, but keep the order within each key
        queues = grouped(want)
        placed = [queues[x.key].pop(0) for x in got if queues.get(x.key)]
        return placed + [x for queue in queues.values() for x in queue]
    order = [places.index(x) if x in places else len(places) for x in lines]
    return [x for _, _, x in sorted(zip(order, range(len(want)), want))]


def _bytes_check(failure):
    """Returns Lua that stores the output topic's raw bytes, and assertions on those bytes."""
    o, want = failure.output, [x.value for x in failure.want]
    reader = f"""local seen = table "seen" [[ n integer primary key, hex text ]]
from("{o.name}", {{ format = "bytes" }}):map(function(v, ctx)
  local function code(c) return ("%02x"):format(c:byte()) end
  local hex = string.gsub(tostring(v and v.bytes), ".", code)
  ctx.db.seen:put {{ n = ctx.offset, hex = hex }}
end)
"""
    texts = {text: text.strip('"') for text in marked(want)}
    if o.format not in CODECS:
        fields = {f'"{n}":null' for v in want if v for n in v if n[0] == "m" and v[n] is None}
        texts = {text: text.encode().hex() for text in {*texts, *fields}}
    query = "select count(*) > 0 as found from seen where instr(hex, '{}')"
    return reader, [
        f't:rows("{query.format(code)}", {{ {{ found = 1 }} }}) -- {text}'
        for text, code in sorted(texts.items())
    ]


def _assertions(failure):
    """Returns additional lines for the job, and the assertions that fail."""
    o = failure.output
    if o is None:
        return "", ["t:parked {}", 't:rows("select op, time, watermark from _leat_late", {})']
    if o.format == "table":
        rows = sorted(failure.want, key=lambda row: property_test_oracles.line(o, row))
        exact = [c for c, kind in o.columns.items() if kind in ("key", "int", "int?", "time")]
        lines = [f't:rows("select count(*) as n from {o.name}", {{ {{ n = {len(rows)} }} }})']
        for row in rows:
            cells = {c: row[c] if row[c] is None else str(row[c]) for c in exact}
            cells |= {c: next(marked({c: row[c]}), None) for c in row if c[0] == "m"}
            quoted = {c: "null" if x is None else f"'{x}'" for c, x in cells.items()}
            tests = (f"cast({c} as text) is {x}" for c, x in quoted.items())
            query = f"select count(*) as n from {o.name} where {' and '.join(tests)}"
            lines.append(f"t:rows([=[{query}]=], {{ {{ n = 1 }} }})")
        return "", lines
    if o.format == "queue":
        where = f"from _leat_deliveries where sink = '{o.name}'"
        count = f"select count(*) as n {where}"
        bodies = [f't:rows([=[select count(*) > 0 as found {where} and instr(body, \'{text}\')]=], '
                  "{ { found = 1 } })"
                  for text in sorted({*marked([x.value for x in failure.want])})]
        return "", [f't:rows("{count}", {{ {{ n = {len(failure.want)} }} }})', *bodies]
    if failure.law == 1 and "header" not in failure.what:
        return _bytes_check(failure)
    records = []
    for x in _in_order_of(o, failure.want, failure.got):
        header = {"$header.h": x.header} if x.header else {}
        value = None if x.value is None else _unmarked(x.value) | header
        records.append(to_lua({"request": value} if o.format == "reply" else value))
    return "", [f't:expect("{o.name}", {{', *(f"  {Lua(x)}," for x in records), "})"]


def write(directory, verdict, failure):
    """Writes the job with a test that shows the failure, and returns the file."""
    job, run = verdict.job, verdict.runs[failure.pace]
    directory = directory / f"seed-{job.recipe.seed}-law-{failure.law}"
    (directory / "schemas").mkdir(parents=True, exist_ok=True)
    for name, text in job.files.items():
        (directory / "schemas" / name).write_text(text)
    for name, text in run.versions.items():
        (directory / name).write_text(text)
    reader, assertions = _assertions(failure)
    about = f"{describe(verdict, failure)}\n{failure.detail}"
    if failure.pace.endswith("shards"):
        about += f"\nRun this test with --shards {sharded_runs.SHARDS}."
    body = textwrap.indent("\n".join([*job.prelude, *run.scripts[failure.pace], *assertions]), "  ")
    text = f"{textwrap.indent(about, '-- ')}\n{run.text}{reader}\n"
    text += f"{random_job_input_schedules.sends(run.job)}\n"
    (directory / "job.lua").write_text(f'{text}test("{failure.pace}", function(t)\n{body}\nend)\n')
    return directory / "job.lua"


def describe(verdict, failure):
    recipe = verdict.job.recipe
    subject = f"{failure.output.name}: " if failure.output else ""
    words = " ".join(step.word for step in recipe.steps)
    return (
        f"seed {recipe.seed}, law {failure.law}, {failure.pace}: {subject}{failure.what}"
        f" [{recipe.format}: {words}]"
    )
