# SPDX-License-Identifier: Apache-2.0
"""Paces: schedules for playing a job's input. Each returns the Lua lines of a test body.

Every schedule sends the same records with the same timestamps. Only the clock, the batches and the
restarts differ.
"""

import random

from random_job_builder import HOUR, MINUTE, SECOND, START, function
from random_record_value_forms import to_lua


def sends(job):
    """Returns Lua that defines `send(t, i)`, which sends the job's i-th input."""
    lines = ["local inputs = {"]
    for x in job.inputs:
        options = {k: v for k, v in x.options.items() if v is not None} | {"time": x.timestamp}
        lines.append(f'  {{ "{x.topic}", {x.value}, {to_lua(options)} }},')
    lines += ["}", "local function send(t, from, to)"]
    lines += ["  for i = from, to or from do t:send(inputs[i][1], inputs[i][2], inputs[i][3]) end"]
    return "\n".join([*lines, "end"]) + "\n"


class _Script(list):
    def __init__(self, job):
        super().__init__()
        self.job, self.now = job, START

    def advance_to(self, time):
        if time > self.now:
            self.append(f"t:advance({time - self.now})")
            self.now = time

    def send(self, first, last):
        """Sends inputs as one batch. The clock follows their timestamps."""
        self.now = max([self.now, *(x.timestamp for x in self.job.inputs[first : last + 1])])
        call = f"send(t, {first + 1}, {last + 1})"
        self.append(f"send(t, {first + 1})" if first == last else f"t:batch(function() {call} end)")

    def end(self):
        self.advance_to(START + self.job.horizon + 20 * MINUTE)
        return self


def rebuild_step(job):
    """Returns the step that checks a rebuild. That has no past ticks, so a clock only restarts."""
    return "t:restart()" if "every" in job.used else "t:rebuild()"


def live(job, retry_at=None):
    """Each record is read when it arrives, and the job runs during the pauses."""
    script = _Script(job)
    acts = [(x.record.arrival[0], i) for i, x in enumerate(job.inputs)]
    for time, i in sorted(acts + [(retry_at, -1)] * bool(retry_at)):
        script.advance_to(time)
        if i < 0:
            script.append("t:retry()")
        else:
            script.send(i, i)
    return script.end()


def live_in_parts(job, times):
    """Returns `live` as several lists, each of which but the last ends at one of the times."""
    script, starts = _Script(job), [0]
    acts = [(x.record.arrival[0], i) for i, x in enumerate(job.inputs)]
    for time, i in sorted(acts + [(time, len(acts)) for time in times]):
        script.advance_to(time)
        if i < len(acts):
            script.send(i, i)
        else:
            starts.append(len(script))
    script.end()
    return [script[a:b] for a, b in zip(starts, [*starts[1:], None])]


def backlog(job):
    """All records are already in the topic when the job reads the first."""
    script = _Script(job)
    # Do not move the clock ahead if the job has a timer source: its ticks would make the input
    # late.
    script.advance_to(START if job.has_ticks else START + HOUR)
    script.send(0, len(job.inputs) - 1)
    return script.end()


def replay(job):
    """Old records are sent one by one, without pauses."""
    script = _Script(job)
    script.advance_to(START + HOUR)
    script.append("t:restart()")  # the job starts now, so no source is idle before its first record
    for i in range(len(job.inputs)):
        script.send(i, i)
    return script.end()


def apart(job):
    """Like `replay`, but one source's records all arrive before those of the next."""
    script = _Script(job)
    script.advance_to(START + HOUR)
    script.append("t:restart()")
    for i in sorted(range(len(job.inputs)), key=lambda i: job.inputs[i].topic):
        script.send(i, i)
    return script.end()


def behind(job):
    """Like `replay`, but one of the records in `job.may_lag` arrives after all others."""
    script = _Script(job)
    script.advance_to(START + HOUR)
    script.append("t:restart()")
    places = [i for i, x in enumerate(job.inputs) if (x.record.key, x.record.time) in job.may_lag]
    r = random.Random(job.recipe.seed)
    last = r.choice(places) if places else None
    for i in range(len(job.inputs)):
        if i != last:
            script.send(i, i)
    pause = f"t:advance({job.horizon + 20 * MINUTE})"  # idle sources pass the end of the input
    script += [pause] * (r.random() < 0.7)
    if places:
        script.send(last, last)
    return [*script, pause]


def rejects(job):
    """Two batches, the second of which ends with the records in `job.rejected`."""
    script, half = _Script(job), len(job.inputs) // 2
    script.advance_to(START + HOUR)
    script.send(0, half - 1)
    rest = " ".join([f"send(t, {half + 1}, {len(job.inputs)})", *job.rejected])
    script.append(f"t:batch(function() {rest} end)")
    return script.end()


def rebuild(job):
    """Like `live`, and then the tables are computed again from the topics."""
    return [*live(job), "t:rebuild()"]


def bursts(job):
    """Batches of any size, with restarts between them."""
    script, r, i = _Script(job), random.Random(job.recipe.seed), 0
    restarts = 2
    while i < len(job.inputs):
        last = min(i + r.choice((0, 0, 1, 3)), len(job.inputs) - 1)
        if r.random() < 0.5:
            script.advance_to(job.inputs[i].record.arrival[0])
        script.send(i, last)
        if restarts and r.random() < 0.3:
            script.append("t:restart()")
            restarts -= 1
        i = last + 1
    return script.end()


def alone(job):
    """Like `live`, but sends only the records of key `a`, and restarts the job."""
    script = _Script(job)
    kept = [i for i, x in enumerate(job.inputs) if x.record.key[0] in ("a", "end")]
    for i in kept:
        script.advance_to(job.inputs[i].record.arrival[0])
        script.send(i, i)
        if i == kept[len(kept) // 2]:
            script.append("t:restart()")
    return script.end()


def _stream_to_fail(job, r):
    """Returns a random stream in which a record can be made to fail, or None."""
    text = "\n".join(job.lines)
    read = [s for s in job.may_fail or job.streams if s.records and f"= {s.var}:" in text]
    places = [s for s in read if s.order == "total" and not s.coalesced and not s.tombstones]
    places = [s for s in places if s.modelled and not s.changelog and not s.held]
    return r.choice(places) if places else None


def with_gate(job, stream, condition, fail):
    """Returns the job's lines, with a function after `stream` that fails on a condition."""
    gate = function(f"if {condition} then {fail} end return v")
    lines = []
    for line in job.lines:
        lines.append(line)
        if line.startswith("local") and stream.var in line[6 : line.index(" = ")].split(", "):
            lines.append(f"{stream.var} = {stream.var}:map({gate})")
    return lines


def with_poison(job):
    """Returns a job source in which one record always fails, and a test that sends a backlog. The
    record is parked in the middle of a batch, and stays parked with those that it blocks."""
    r = random.Random(job.recipe.seed)
    if not (s := _stream_to_fail(job, r)):
        return None
    lines = with_gate(job, s, f"ctx.time == {r.choice(s.records).time}", 'error("poison")')
    return job.text(lines), backlog(job)


def with_failure(job):
    """Returns a job source in which one record fails transiently, and the test that runs it.

    The job retries the record by itself, or the test does so if the binary has `t:retry`.
    """
    r = random.Random(job.recipe.seed)
    if not (s := _stream_to_fail(job, r)):
        return None
    x, wait = r.choice(s.records), r.choice((2, 6, 15)) * SECOND
    start = x.arrival[0]  # pairs of a join that arrive far apart can have one event time
    condition = f"ctx.time == {x.time} and ctx.now >= {start} and ctx.now < {start + wait}"
    # Do not use `t:retry` with a changelog: it fails if a newer version of the row has replaced the
    # failed record.
    by_hand = job.language.retries and r.random() < 0.5 and not job.reads_changelog
    fail = 'error "injected"' if by_hand else "ctx:retry()"
    lines = with_gate(job, s, condition, fail)
    errors = r.choice(({}, {"park": "key"}, {"park": "key", "limit": 500, "dead": "dead"}))
    if job.options.get("edition") == 4:  # law 3 covers a constant key only if it is held
        errors = errors | {"hold_constant_keys": True}
    errors = job.settings("job.errors", errors | {"retry": [f"{wait}ms"] * 3})
    job.use("job.errors")
    return job.text(lines, errors=errors), live(job, start + wait if by_hand else None)
