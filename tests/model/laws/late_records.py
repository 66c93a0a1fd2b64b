#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A property test of laws 4 and 5: late records before each operator that waits or forgets.

A seed chooses the operator and the input. The result must equal a batch model's, which has no
watermark, unless a record is counted as late. No record may be counted if the input is within its
`disorder`, or ends before anything is due. Restarts and failures must not change the count.
"""

import argparse
import random
import re
import sys
import tempfile
from collections import Counter, namedtuple
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import leat

# Times are in minutes. Each operator waits, or keeps its state, for SPAN.
SPAN = 40
Record = namedtuple("Record", "i key time side")


def by_key(records):
    return [[x for x in records if x.key == key] for key in sorted({x.key for x in records})]


def lives(records):
    """Yields the records of each state that a ttl ends. Only a record's own time does so."""
    for own in by_key(records):
        life = []
        for x in own:
            if life and x.time > max(y.time for y in life) + SPAN:
                yield life
                life = []
            life.append(x)
        yield life


def counts(records):
    return [(x.i, n + 1) for life in lives(records) for n, x in enumerate(life)]


def predecessors(records):
    return [(x.i, life[n - 1].i if n else 0) for life in lives(records) for n, x in enumerate(life)]


def lookups(records):
    """The left records store their row, and the right ones look it up."""
    rows = {}
    for x in records:
        if x.side == "l":
            rows[x.key] = x
        elif x.key in rows and x.time <= rows[x.key].time + SPAN:
            yield x.i, rows[x.key].i


def firsts(records):
    seen = {}
    for x in records:
        if x.key not in seen or x.time > seen[x.key] + SPAN:
            seen[x.key] = x.time
            yield x.i, 0


def timeouts(records):
    return [(own[0].i, 0) for own in by_key(records)
            if all(x.time >= own[0].time + SPAN for x in own[1:])]


def in_order(records):
    return [(x.i, n + 1) for own in by_key(records)
            for n, x in enumerate(sorted(own, key=lambda x: x.time))]


def summary(group):
    return min(x.i for x in group), len(group)


def sessions(records):
    for own in by_key(records):
        groups = []
        for x in sorted(own, key=lambda x: x.time):
            if not groups or x.time >= groups[-1][-1].time + SPAN:
                groups.append([])
            groups[-1].append(x)
        yield from map(summary, groups)


def windows(every):
    return lambda records: [
        summary(group) for own in by_key(records) for start in range(-2 * SPAN, 1000, every)
        if (group := [x for x in own if start <= x.time < start + SPAN])]


def looks_back(records):
    return [(x.i, sum(x.time - SPAN <= y.time <= x.time for y in own))
            for own in by_key(records) for x in own]


def pairs(low, high, kind):
    def model(records):
        found = [(x.i, y.i) for own in by_key(records) for x in own for y in own
                 if (x.side, y.side) == ("l", "r") and low <= y.time - x.time <= high]
        paired = {i for pair in found for i in pair}
        kept = {"inner": "", "left": "l", "outer": "lr"}[kind]
        return found + [(x.i, 0) if x.side == "l" else (0, x.i) for x in records
                        if x.i not in paired and x.side in kept]
    return model


def join(low, high, kind):
    return (f""":where "side == 'l'" :join(s:where "side == 'r'", {{ as = "r", kind = "{kind}",
      within = {{ "{low}m", "{high}m" }}, GRACE }}) :select {{ a = "i or 0", b = "r.i or 0" }}""",
            pairs(low, high, kind))


COUNT = "ctx.state.n = ctx.state.n + 1 return { a = v.i, b = ctx.state.n }"
SUMMARY = ':aggregate { a = min "i", b = count() } :final()'
# Each operator gives pairs of numbers, `a` and `b`. These forget, or fire, only after SPAN.
PATIENT = {
    "dedupe": (':dedupe { within = "40m" } :select { a = "i", b = "0" }', firsts),
    "process ttl": (':process { ttl = "40m", state = { n = 0 }, on = function(v, ctx) %s end }'
                    % COUNT, counts),
    "lag ttl": (':lag({ p = "i" }, { ttl = "40m" }) :select { a = "i", b = "p or 0" }',
                predecessors),
    "aggregate ttl": (""":aggregate({ a = max "i", b = count() }, { ttl = "40m" }) :changes()
      :where "a ~= nil" """, counts),
    "table ttl": (""":map(function(v, ctx)
      local row = ctx.db.r:get(ctx.key) or { n = 0, at = 0 }
      ctx.db.r:put { id = ctx.key, n = row.n + 1, at = math.max(row.at, ctx.time) }
      return { a = v.i, b = row.n + 1 } end)""", counts),
    "lookup": (""":where "side == 'l'" :select { id = "$key", n = "i", at = "$time" } :into(r)
      s:where "side == 'r'" :join(r, { as = "r" }) :select { a = "i", b = "r.n" }""", lookups),
    "timer": (""":process { timer = function(_, ctx) return { a = ctx.state.i, b = 0 } end,
      on = function(v, ctx)
        if not ctx.state.i then
          ctx.state.i, ctx.state.due = v.i, ctx.time + dur "40m"
          ctx:timer("t", ctx.state.due)
        elseif ctx.time < ctx.state.due then ctx:cancel "t" end end }""", timeouts),
    "session": (':window { gap = "40m", GRACE }' + SUMMARY, sessions),
    **{f"{kind} join": join(-SPAN, SPAN, kind) for kind in ("inner", "left", "outer")},
}
OPERATORS = PATIENT | {
    "forward join": join(10, SPAN, "left"),
    "backward join": join(-SPAN, -10, "outer"),
    "ordered": (":process { ordered = true, state = { n = 0 }, on = function(v, ctx) %s end }"
                % COUNT, in_order),
    "tumbling": (':window { size = "40m", GRACE }' + SUMMARY, windows(SPAN)),
    "hopping": (':window { size = "40m", every = "10m", GRACE }' + SUMMARY, windows(10)),
    "sliding": (':window { last = "40m", GRACE } :aggregate { b = count() } :set { a = "i" }',
                looks_back),
}
# These hold the key of a parked record. A table's rows expire even then, and the retry is refused.
LOCKING = set(OPERATORS) - {"table ttl", "lookup"}

JOB = """job "j" { edition = 4 }
local T0 = 1767225600000 - dur "2d"
local r = table "r" "id text primary key, n integer, at time" { ttl = "40m after at" }
local s = from "in" { disorder = "%dm", idle = false }
s:where "fails" :map(function(_, ctx) assert(ctx.now > T0 + dur "2d" + 1000) end)
s%s :to "out"
test("it", function(t)
  %s
  t:send("in", { i = 99, side = "l" }, { key = "end", time = T0 + dur "1d" })
  local said = {}
  for _, x in ipairs(t:raw_records "out") do
    said[#said + 1] = x.value:match '"a":(%%d+)' .. ":" .. x.value:match '"b":(%%d+)'
  end
  t:rows("select 'result " .. table.concat(said, " ") .. [[;' || coalesce(sum(value), 0) || '.' as x
    from _leat_numbers where name in ('late', 'late-unchecked')]], { { x = "" } })
end)
"""
SEND = ('t:send("in", { i = %d, side = "%s", fails = %s }, '
        '{ key = "%s", time = T0 + %d * 60000 })')


def arrivals(r, shape, disorder):
    """Returns records in the order of their arrival; those of a key have distinct times. A late one
    belongs to another, and mostly arrives when a record of key z has ended the wait for it."""
    times = r.sample(range(0, SPAN if shape == "brief" else 6 * SPAN, 2), r.randint(2, 7))
    spread = SPAN if shape == "brief" else disorder
    timed = [(t + r.uniform(0, spread), r.choice("aabc"), t, r.choice("lr")) for t in times]
    if shape == "late":
        _, key, t, side = r.choice(timed)
        passed = t + disorder + r.randrange(SPAN - 4, 2 * SPAN, 2)
        timed += [(passed, "z", passed, r.choice("lr")),
                  (passed + r.uniform(0, 20), key, t + r.randrange(-9, SPAN + 4, 2),
                   "r" if side == "l" else "l")]
    return [Record(i + 1, *x[1:]) for i, x in enumerate(sorted(timed))]


def run(folder, job):
    """Returns the results and the number of late records."""
    (folder / "j.lua").write_text(job)
    done = leat("test", "j.lua", cwd=folder, code=None)
    found = re.search(r"result ([\d: ]*);(\d+)\.", done.out + done.err)
    assert found, job + done.out + done.err
    results = [tuple(map(int, x.split(":"))) for x in found[1].split()]
    return sorted(x for x in results if x[0] != 99), int(found[2])


def check(seed, folder):
    """Returns the operator's name, and "right", "counted" or what is wrong."""
    r = random.Random(seed)
    name = r.choice(list(OPERATORS))
    shape = r.choice(["late"] * 4 + ["orderly"] + ["brief"] * (name in PATIENT))
    disorder = r.choice((0, 0, 5, 30))
    text, model = OPERATORS[name]
    text = text.replace("GRACE", r.choice(("", "", 'grace = "15m"')))
    records = arrivals(r, shape, disorder)

    def job(between="", failing=None, end=""):
        sends = [SEND % (x.i, x.side, str(x is failing).lower(), x.key, x.time) for x in records]
        return JOB % (disorder, text, f" {between}\n  ".join(sends) + end)

    got, late = run(folder, job())
    want, problem = sorted(model(records)), None
    if late and shape != "late":
        problem = f"{late} late in input that is {shape}"
    elif got != want and not late:
        problem = f"{got} instead of {want}, and no record is late"
    elif shape == "late" and (other := run(folder, job("t:restart()"))) != (got, late):
        problem = f"{other} with restarts instead of {(got, late)}"
    elif shape == "orderly" and name in LOCKING:
        retried = job(failing=r.choice(records), end=' t:advance "2s" t:retry()')
        if (other := run(folder, retried)) != (got, 0):
            problem = f"{other} with a retry instead of {(got, 0)}\n{retried}"
    if problem:
        print(f"seed {seed}, {name}: {problem}\n{job()}")
    return name, "wrong" if problem else "counted" if got != want else "right"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=200)
    args = parser.parse_args()
    outcomes = Counter()
    for seed in range(args.seed, args.seed + args.jobs):
        with tempfile.TemporaryDirectory() as folder:
            outcomes[check(seed, Path(folder))] += 1
    for name in OPERATORS:
        print(f"{name}:", *(f"{outcomes[name, x]} {x}" for x in ("right", "counted", "wrong")))
    return any(outcome == "wrong" for _, outcome in outcomes)


if __name__ == "__main__":
    sys.exit(main())
