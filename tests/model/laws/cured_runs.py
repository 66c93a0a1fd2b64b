# SPDX-License-Identifier: Apache-2.0
"""Test of law 6: a new version cures parked records, which later ones may have overtaken.

The events that were sent must be those of the new version's live run, unless the switch was held
for overtaken records. It may be held for them only if there are some.

In the second kind of case, a record fails after it has waited, so other branches have run it. The
switch may be held only if their outputs cannot be told from those that are owed.
"""

import os
import random
import re
import tempfile
from collections import Counter
from typing import NamedTuple

from property_test_leat_runner import Engine
from random_job_builder import SECOND, START

OBJECTION = "switch-parked-overtaken"
JOB = """job "j" { version = %d, edition = 4 }
local seen = table "seen" [[ id text primary key, n integer ]]
local input = from "in" { schema = schema "s" { id = "text", i = "integer", n = "%s" } }%s
input%s:select { "i" }%s
"""
# For each fault: the type of `n` and the operator that make a record fail. The last blocks its key.
FAULTS = {"schema": ("integer", ""),
          "function": ("any", ':map(function(v) assert(v.n ~= "bad") return v end)')}
THRESHOLD = (":process { state = { n = 0 }, on = function(v, ctx) ctx.state.n = ctx.state.n + 1 "
             "if ctx.state.n == %d then return v end end }")
# For each operator, the records that share its state: those of one "id", "all" or None.
OPERATORS = {
    ':dedupe { by = "id", within = "1h" }': "id",
    ':sort():dedupe { by = "id", within = "1h" }': "id",
    ':by "id"' + THRESHOLD % 1: "id",
    ':by "id"' + THRESHOLD % 2: "id",
    ':by "id":lag { before = "i" }:where "before == nil"': "id",
    ':by "id":window { last = "1h" }:aggregate { c = count() }:where "c == 2"': "id",
    ':where "i % 2 == 0":by "id":join(input:where "i % 2 == 1":by "id", '
    '{ as = "r", within = { "-1h", "1h" } })': "id",
    ":map(function(v, ctx) if not ctx.db.seen:get(v.id) then "
    "ctx.db.seen:put { id = v.id, n = 1 } return v end end)": "all",
    ':where "i % 3 ~= 0"': None,
}
SINKS = {':to "out"': '"out"', ':http "web"': '"sink:web"',
         ':postgres("pg", { table = "log", columns = "i integer" })': '"pg", "log"'}
# A test can report what it has seen only by failing.
TEST = """test("cure", function(t)
  local heard = ""
  local function switch()
    local _, codes = t:switch("new.lua", { accept = true })
    for _, code in ipairs(codes) do if code == "%s" then heard = code end end
  end
  %s
  t:advance "1m"
  local sent = {}
  for _, x in ipairs(t:raw_records(%s)) do sent[#sent + 1] = x.value:match '"i":(%%d+)' end
  error("sent [" .. table.concat(sent, " ") .. "] " .. heard)
end)
"""
PARTLY = "switch-parked-in-part"
FAILS = FAULTS["function"][1]
WAITS = (":sort()", ':by "id":process { ordered = true, on = function(v) return v end }')
SPLITS = ("", "", ":flatmap(function(v) return { with(v, { n = 1, i = v.i + 10 }), v } end)")
BRANCHES = ("", ':where "i >= 0":by "i":sort()', ":into(seen) seen:changes()",
            ':by "i":process { on = function(v, ctx) ctx.state.i = v.i '
            'ctx:timer("t", ctx.time + 1) end, '
            "timer = function(_, ctx) return { i = ctx.state.i } end }")
BRANCHED = """job "j" { version = %d, edition = 4 }
local seen = table "seen" [[ i integer primary key ]]
local input = from "in"
input%s:select { i = "i + 100" }%s
input%s:select { "i" }%s
"""
TIMERS = (':by "id":process { on = function(v, ctx) ctx.state.i, ctx.state.n = v.i, v.n %s end, '
          "timer = function(name, ctx) local s = ctx.state %s end }")
ONE_TIMER = 'ctx:timer("b", ctx.time + 5000)'
TWO_TIMERS = 'ctx:timer("a", ctx.time + 5000) ' + ONE_TIMER
BY_NAME = 'return name == "a" and { i = s.i + 10, n = 1 } or { i = s.i, n = s.n }'
AGAIN = "s.i = s.i + 1000 if s.i < 4000 then ctx:timer(name, ctx.time + 5000) end "
WINDOW = ':by "id":window { %s }:aggregate { i = max "i", n = last "n" }:final()'
# Operators whose results have no offset, and whether two of their items can have the same name.
ORIGINS = {
    WINDOW % 'size = "1m"': False,
    WINDOW % 'size = "2m", every = "1m"': False,
    WINDOW % 'gap = "30s"': False,
    ':by "id":join(input:where "i > 50":by "id", '
    '{ as = "r", within = { "0s", "1m" }, kind = "left" })': True,
    TIMERS % (ONE_TIMER, "return { i = s.i, n = s.n }"): False,
    TIMERS % (ONE_TIMER, "ctx:emit { i = s.i + 10, n = 1 } return { i = s.i, n = s.n }"): False,
    TIMERS % ("ctx:timer(v.i .. v.n, ctx.time + 5000)",
              "return { i = tonumber(name:sub(1, 1)), n = name:sub(2) }"): False,
    TIMERS % (TWO_TIMERS, BY_NAME): False,
    TIMERS % (TWO_TIMERS, AGAIN + BY_NAME): False,
    TIMERS % (ONE_TIMER, AGAIN + BY_NAME): False,
}
DERIVED = """job "j" { version = %d, edition = 4 }
local input = from "in"
local made = input%s
%s:select { i = "i + 100" }%s
made%s:select { "i" }%s
"""
FILTERED = """job "j" { version = %d, edition = 4 }
from "in" { disorder = "%s" }%s :process {
  on = function(v, ctx) ctx.state.i = v.i ctx:%s("t", ctx.time + 5000) end,
  timer = function(_, ctx) return { i = ctx.state.i } end }%s
"""


class Case(NamedTuple):
    seed: int
    edited: dict  # the files of the run with the switch
    live: dict  # those of the new version's live run
    may_be_held: bool
    objection: str = OBJECTION
    has_late: bool = False  # then a rebuild may differ, and only the receiver checks for repeats
    is_filtered: bool = False  # then the versions differ, but neither sends an event twice


def _is_overtaken(records, fault, shared):
    """Tests whether a record that the old version processes shares state with a parked one."""
    parked, blocked = set(), set()
    for key, group, is_bad in records:
        state = group if shared == "id" else shared
        if is_bad or key in blocked:
            parked.add(state)
            blocked |= {key} if fault == "function" else set()
        elif state and state in parked:
            return True
    return False


def draw(seed):
    r = random.Random(f"cure {seed}")
    fault, operator, sink = (r.choice(list(x)) for x in (FAULTS, OPERATORS, SINKS))
    ids = r.choices("abc", k=r.randint(3, 8))
    has_own_keys = r.random() < 0.3
    # The first record succeeds, since a version that has published nothing is replaced at once.
    records = [(f"k{i}" if has_own_keys else x, x, i > 0 and r.random() < 0.3)
               for i, x in enumerate(ids)]
    steps = [f't:send("in", {{ id = "{x}", i = {i}, n = {repr("bad") if bad else 1} }}, '
             f'{{ key = "{key}", time = {START + i * SECOND} }})'
             for i, (key, x, bad) in enumerate(records)]
    cut = r.randint(len(steps) - 2, len(steps))
    old = JOB % (1, *FAULTS[fault], operator, sink)
    new = JOB % (2, "any", "", operator, sink)
    edited, live = (TEST % (OBJECTION, "\n  ".join(steps[:cut] + x + steps[cut:]), SINKS[sink])
                    for x in (["switch()"], []))
    return Case(seed, {"job.lua": old + edited, "new.lua": new}, {"job.lua": new + live},
                _is_overtaken(records[:cut], fault, OPERATORS[operator]))


def _distinct_keys(r):
    return [*(f't:send("in", {{ id = "k{i}", i = {i}, n = {n} }}, '
              f'{{ key = "k{i}", time = {START + i * SECOND} }})'
              for i, n in enumerate([1, '"bad"', *r.choices([1, '"bad"'], k=2)])), 't:advance "5m"']


def _repeated_keys(r, delays=(0,)):
    """Returns steps in which a key comes again, before or after its timers and windows are due."""
    steps = ['t:send("in", { id = "c", i = 0, n = 1 }, { key = "c" }) t:advance "5m"']
    now = 300
    for i in range(1, r.randint(3, 7)):
        key, n, pause = r.choice("aab"), r.choice((1, 1, '"bad"')), r.choice((1, 40, 90, 300))
        time = START + (now - r.choice(delays)) * SECOND
        steps.append(f't:send("in", {{ id = "{key}", i = {i}, n = {n} }}, '
                     f'{{ key = "{key}", time = {time} }}) t:advance "{pause}s"')
        now += pause
    return steps


def _partly_run(seed, r, steps, old, new, sinks, may_be_held):
    # The simulated receiver would stop the job at a repeat, even at one that was announced.
    switch = ["switch()", 'assert(heard == "", "sent [] " .. heard)']
    read = SINKS[r.choice(sinks)]
    edited, live = (TEST % (PARTLY, "\n  ".join(steps + x), read) for x in (switch, []))
    return Case(seed, {"job.lua": old + edited, "new.lua": new}, {"job.lua": new + live},
                may_be_held or sinks[0] == sinks[1], PARTLY)


def draw_branched(seed):
    r = random.Random(f"branch {seed}")
    split, wait, branch = (r.choice(x) for x in (SPLITS, WAITS, BRANCHES))
    sinks = r.choice(list(SINKS)[:2]), r.choice(list(SINKS))
    edit = r.choice(("", ':where "i < 50"'))
    old = BRANCHED % (1, branch, sinks[0], split + wait + FAILS, sinks[1])
    function = r.choice(("", FAILS))
    new = BRANCHED % (2, edit + branch, sinks[0], split + wait + function, sinks[1])
    may_have_written = not function and "seen" in branch  # a removed function is not analysed
    return _partly_run(seed, r, _distinct_keys(r), old, new, sinks, bool(split) or may_have_written)


def draw_derived(seed):
    """Draws a job that parks the result of a window or timer."""
    r = random.Random(f"derived {seed}")
    origin = r.choice(list(ORIGINS))
    branch = r.choice(("made", 'input:where "i >= 0"' + origin))
    split, wait = r.choice(SPLITS), r.choice(("", "", ":sort()"))
    before, after = r.choice((("", ""), ("", ""), (':by "i"', ""), ("", ':by "i"')))
    sinks = r.choice(list(SINKS)[:2]), r.choice(list(SINKS))
    old, new = (DERIVED % (version, origin, branch, sinks[0],
                           before + split + wait + function + after, sinks[1])
                for version, function in ((1, FAILS), (2, r.choice(("", "", FAILS)))))
    return _partly_run(seed, r, _repeated_keys(r), old, new, sinks, bool(wait) or ORIGINS[origin])


def draw_postponed(seed):
    """Draws a job whose parked records postpone the results of only one of two like operators."""
    r = random.Random(f"postponed {seed}")
    origin, after = r.choice(list(ORIGINS)), r.choice(("", ':by "i"'))
    wait, has_late = r.choice(("", ":sort()")), r.random() < 0.4 and ":process" not in origin
    sinks = [':http "web"'] * 2 if has_late else r.sample(list(SINKS), 2)
    old, new = (DERIVED % (version, wait + function + origin, 'input:where "i >= 0"' + origin,
                           sinks[0], after, sinks[1])
                for version, function in ((1, FAILS), (2, ":map(function(v) return v end)")))
    steps = _repeated_keys(r, (0, 90) if has_late else (0,))
    return _partly_run(seed, r, steps, old, new, sinks, ORIGINS[origin])._replace(has_late=has_late)


def draw_filtered(seed):
    """Draws a job whose next version drops records that have set a postponed timer or deadline."""
    r = random.Random(f"filtered {seed}")
    disorder, kind = r.choice((("0s", "timer"), ("0s", "deadline"), ("10m", "deadline")))
    sink = r.choice(list(SINKS))
    old, new = (FILTERED % (version, disorder, steps, kind, sink) for version, steps in (
        (1, FAILS + ':where "i >= 0"'), (2, FAILS + f':where "i ~= {r.randint(2, 3)}"')))
    sends = [(0, 1, 0), (1, 1, 0), (2, 1, 0), (3, r.choice((1, '"bad"')), r.choice((0, 200))),
             (4, '"bad"', r.choice((0, 200)))]
    steps, now = [], 0
    for i, n, delay in sends:
        pause = r.choice((1, 40)) if i > 0 else 300
        steps.append(f't:send("in", {{ i = {i}, n = {n} }}, {{ key = "{"a" if i else "c"}", '
                     f'time = {START + (now - delay) * SECOND} }}) t:advance "{pause}s"')
        now += pause
    return _partly_run(seed, r, steps, old, new, [sink] * 2, True)._replace(is_filtered=True)


PARTLY_RUN = (draw_branched, draw_derived, draw_postponed, draw_filtered)


def judge(case, edited, live):
    """Returns the outcome, and the reason for a failure or None."""
    got, want = (re.search(r"sent \[([\d ]*)\]", x or "") for x in (edited, live))
    if not got or not want:
        return "failed", f"the job does not run: {live if got else edited}"
    if f"{got[0]} {case.objection}" in edited:
        return ("held", None) if case.may_be_held else ("failed", "held without cause")
    if case.is_filtered and len(set(got[1].split())) < len(got[1].split()):
        return "failed", f"events are repeated: {got[0]}"
    if case.has_late or case.is_filtered:
        return "not repeated", None
    if Counter(got[1].split()) != Counter(want[1].split()):
        return "failed", f"events are repeated or lost: {got[0]} instead of [{want[1]}]"
    return "equal", None


def main(args, seeds):
    """Prints the failures and the totals, and returns whether all jobs have passed."""
    totals = Counter()
    cases = [f(seed) for seed in seeds for f in (draw, PARTLY_RUN[seed % len(PARTLY_RUN)])]
    with tempfile.TemporaryDirectory(prefix="leat-laws-") as directory:
        engine = Engine(os.path.abspath(args.leat), directory)
        if not engine.has_raw_records:
            print("no parked records were cured: that needs a test build")
            return True
        for case in cases:
            outcome, why = judge(case, *engine.run_files([case.edited, case.live], ()))
            totals[outcome] += 1
            if why:
                place = args.out / f"cure-{case.seed}"
                place.mkdir(parents=True, exist_ok=True)
                for name, text in case.edited.items():
                    (place / name).write_text(text)
                print(f"{place}: {why}", flush=True)
    print("edits that cure parked records:", ", ".join(f"{n} {x}" for x, n in totals.most_common()))
    return not totals["failed"]
