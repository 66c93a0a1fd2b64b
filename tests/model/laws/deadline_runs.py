# SPDX-License-Identifier: Apache-2.0
"""Test of deadlines: a branch that sets and cancels them is added to a source. It must fire those
that a model expects, leave the job's other results alone, and give the same table in a rebuild."""

import random
import re

import property_test_oracles
import random_job_input_schedules
from property_test_leat_runner import Run
from property_test_oracles import Failure
from random_job_builder import SECOND

SOURCE = re.compile(r'^local (\w+) = from\("(\w+)", \{(?!.*changelog)')
# Every third record of a key cancels its deadline, and the others move it.
BRANCH = """%s:process { state = { n = 0 },
  on = function(v, ctx)
    ctx.state.n = ctx.state.n + 1
    if ctx.state.n %% 3 == 0 then ctx:cancel "due" else ctx:deadline("due", ctx.time + %d) end
  end,
  timer = function(name, ctx) return { k = ctx.key, n = ctx.state.n, at = ctx.time } end,
} :into(table "overdue" "k text, n integer, at integer, primary key (k, n)")"""


def find_source(job):
    """Returns the variable and the inputs of a source that has each key in one partition."""
    for found in filter(None, map(SOURCE.match, job.lines)):
        inputs = [x for x in job.inputs if x.topic == found[2]]
        places = {(x.record.key[0], x.partition) for x in inputs}
        if inputs and len(places) == len({key for key, _ in places}):
            return found[1], inputs
    return None


def _expected(inputs, delay, is_backlog):
    """Returns Lua that checks which deadlines fired. A key's next record comes too late if it
    arrives when the deadline is due, but in a backlog it has always arrived already."""
    rows = []
    for key in sorted({x.record.key[0] for x in inputs}):
        records = [x.record for x in inputs if x.record.key[0] == key]
        for n, record in enumerate(records, 1):
            due = record.time + delay
            if n % 3 and (n == len(records) or (not is_backlog and due <= records[n].arrival[0])):
                rows.append(f'{{ k = "{key}", n = {n}, at = {due} }}')
    return f't:rows("select * from overdue order by k, n", {{ {", ".join(rows)} }})'


def _run_of(verdict):
    job = verdict.job
    source = find_source(job)
    if not source or job.has_stragglers or verdict.depends_on_pace or verdict.results["live"].error:
        return None
    (var, inputs), r = source, random.Random(f"deadlines {job.recipe.seed}")
    delay, is_backlog = r.choice((1, 3, 10, 40)) * SECOND, r.random() < 0.3
    schedule = random_job_input_schedules.backlog if is_backlog else random_job_input_schedules.live
    script = schedule(job)
    script.insert(r.randrange(len(script)), "t:restart()")
    script += [_expected(inputs, delay, is_backlog), random_job_input_schedules.rebuild_step(job)]
    return Run(job, job.text([*job.lines, BRANCH % (var, delay)]), {"deadlines": script})


def compare(engine, verdicts):
    """Runs the jobs that have a suitable source with deadlines, and adds the differences to their
    Verdicts."""
    chosen = [(v, run) for v in verdicts if (run := _run_of(v))]
    answers = engine.run([run for _, run in chosen]) if chosen else []
    for (verdict, run), results in zip(chosen, answers):
        result, live = results["deadlines"], verdict.results["live"]
        verdict.runs["deadlines"], verdict.results["deadlines"] = run, result
        if result.error:
            failure = Failure(2, "fails with deadlines", "deadlines", detail=result.error)
            verdict.failures.append(failure)
        else:
            verdict.failures.extend(
                property_test_oracles.against_itself(verdict.job, 2, "deadlines", live, result))
