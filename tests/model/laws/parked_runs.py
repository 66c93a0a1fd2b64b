# SPDX-License-Identifier: Apache-2.0
"""Test of laws 3 and 6: records fail before an operator that waits, and then the code changes.

A user leaves each failed record parked, skips it or edits it. Then more lenient code is deployed in
one of the ways of generate_job_edits.py. The tables and the events that were sent must be those of
the lenient code's live run on the amended input, and no objection may concern parked records.

In a second job, the failed record cannot lock its key, so its windows close without it. Then no
record may be repeated, and the events may differ from the live run's only if that is reported.
"""

import os
import random
import re
import tempfile
from collections import Counter
from typing import NamedTuple

from generate_job_edits import WAYS
from property_test_leat_runner import Engine
from random_job_builder import SECOND, START

OBJECTIONS = {"switch-parked-overtaken", "switch-parked-in-part", "switch-newly-parked",
              "switch-over-parked"}
JOB = """job "j" { version = %(version)d, edition = %(edition)d%(options)s }
local input = from "in" { schema = schema "s" { id = "text", i = "integer", n = "%(type)s" } }
  %(wait)s
local checked = input:map(function(v) return with(v, { n = %(n)s%(field)s }) end):by "%(by)s"
%(operator)s
%(others)s
"""
# Each record has two bits of `n`. The lenient code sets the first, and an edit the second.
LENIENT = 'v.n == "bad" and 1 << 2 * v.i or v.n'
TO = ':select { "n" }:to "out"'
TOTAL = ':aggregate { n = sum "n" }'
TIMER = ("checked:process { on = function(v, ctx) ctx.state.n = (ctx.state.n or 0) + v.n %s end, "
         "timer = function(_, ctx) local n = ctx.state.n ctx.state.n = 0 return { n = n } end }")
OPERATORS = {
    "window": 'checked:window { size = "1m" }' + TOTAL + ':into "r"',
    "final": 'checked:window { size = "1m" }' + TOTAL + ":final()" + TO,
    "hopping": 'checked:window { size = "2m", every = "1m" }' + TOTAL + ":final()" + TO,
    "session": 'checked:window { gap = "45s" }' + TOTAL + ":final()" + TO,
    "session table": 'checked:window { gap = "45s" }' + TOTAL + ':into "r"',
    "sliding": 'checked:window { last = "1m" }' + TOTAL + TO,
    "timer": TIMER % 'ctx:timer("t", ctx.time + 45500)' + TO,
    "cancelled timer": TIMER % 'if v.i % 2 == 1 then ctx:cancel "t" '
                               'else ctx:timer("t", ctx.time + 45500) end' + TO,
    "sort": "checked:sort()" + TO,
    "dedupe": 'checked:dedupe { by = "id", within = "45s" }' + TO,
    "left join": 'checked:where "i % 2 == 0":join(checked:where "i % 2 == 1", { as = "r", '
                 'kind = "left", within = { "0s", "45s" } }):set { n = "n + coalesce(r.n, 0)" }'
                 + TO,
}
# The field that the failing function adds, and the key after it.
KEYS = {"input": ("", "id"), "computed": (", zone = v.id:upper()", "zone"),
        "rewritten": (", id = v.id:upper()", "id"), "constant": ("", "'all'"),
        "held constant": ("", "'all'")}
# The operators at which only a wrongly guessed key is a reason to ask.
BY_TIME = ("final", "hopping", "session", "sliding", "left join")
SINKS = {':to "out"': '"out"', ':http "web"': '"sink:web"',
         ':postgres("pg", { table = "log", columns = "n integer" })': '"pg", "log"'}
# Parts that the edit does not reach, unless it changes the schema.
OTHERS = ("", 'input:by "id":aggregate { n = count() }:into "counts"',
          'input:select { n = "i + 100000" }:to "out"')
# A test can report what it has seen only by failing.
TEST = """test("parked", function(t)
  local heard = ""
  local function deployed(_, codes) heard = heard .. " " .. table.concat(codes or {}, " ") end
  %s
  t:advance "10m"
  local sent = {}
  for _, x in ipairs(%s) do sent[#sent + 1] = x.value:match '"n":(%%d+)' end
  local sql = "select '%%s|' || %s || '|' || (select count(*) from _leat_parked"
    .. " where state <> 'skipped') || '|%%s|' || (select count(*) from _leat_late) as seen"
  t:rows(sql:format(table.concat(sent, " "), heard), { { seen = "?" } })
end)
"""


class Case(NamedTuple):
    seed: int
    name: str  # the operator and the way
    edited: dict  # the files of the run with the deployment
    live: dict  # those of the lenient code's live run
    key: str
    may_ask: bool
    is_rebuilt: bool  # a further version follows, in which no record is late


class Record(NamedTuple):
    i: int
    key: str
    time: int
    pause: int  # the seconds until the next record
    action: str | None  # None for a good record, or else "leave", "skip" or "edit"
    has_key: bool = True

    def value(self, n):
        return f'{{ id = "{self.key}", i = {self.i}, n = {n} }}'

    def send(self, n):
        key = f'key = "{self.key}", ' * self.has_key
        return f't:send("in", {self.value(n)}, {{ {key}time = {self.time} }})'

    def original(self):
        return self.send('"bad"' if self.action else 1 << 2 * self.i)

    def amended(self):
        if self.action == "skip":
            return ""
        return self.send(2 << 2 * self.i) if self.action == "edit" else self.original()

    def act(self):
        if self.action == "skip":
            return f't:skip {{ key = "{self.key}" }}'
        return f't:retry {{ key = "{self.key}", value = {self.value(2 << 2 * self.i)} }}'


def _records(r):
    """The first record is good and long past, since a version without outputs is replaced at once.
    A record that is left parked blocks the actions on the later ones of its key."""
    records, now, left = [Record(0, "c", START, 300, None)], 300, set()
    for i in range(1, r.randint(4, 8)):
        key, pause = r.choice("aab"), r.choice((1, 20, 20, 40, 90, 300))
        action = r.choice((None, None, None, None, "leave", "leave", "skip", "edit"))
        action = action and ("leave" if key in left else action)
        left |= {key} if action == "leave" else set()
        records.append(Record(i, key, START + now * SECOND, pause, action))
        now += pause
    return records


def _steps(records, send):
    return [f'{send(x)} t:advance "{x.pause}s"' for x in records]


def draw(seed, is_locked=True):
    r = random.Random(f"{'parked' if is_locked else 'unlocked'} {seed}")
    key = "input" if is_locked else r.choice(["computed", *list(KEYS)[1:]])
    sink = ':to "out"' if is_locked else r.choice(list(SINKS))
    operator = list(OPERATORS)[seed % len(OPERATORS)]
    way = list(WAYS)[seed // len(OPERATORS) % len(WAYS)]
    fault = r.choice(("function", "function", "schema", "after a sort"))
    edition = r.choice((4, 5))
    wait = ":sort()" * (fault == "after a sort")
    parts = {"edition": edition, "operator": OPERATORS[operator], "others": r.choice(OTHERS),
             "wait": wait, "field": KEYS[key][0], "by": KEYS[key][1]}
    for part in "operator", "others":
        parts[part] = parts[part].replace(':to "out"', sink)
    park = 'park = "key",' * (fault == "schema" and edition == 4)

    def job(version, is_strict, options=""):
        errors = park + "hold_constant_keys = true" * (key == "held constant" and not is_strict)
        return JOB % (parts | {
            "version": version, "options": f", errors = {{ {errors} }}" * bool(errors) + options,
            "type": "integer" if is_strict and fault == "schema" else "any",
            "n": "v.n + 0" if is_strict and fault != "schema" else LENIENT})

    records = _records(r)
    if not is_locked:  # an edit would be retried out of order before the deployment
        has_key = r.random() < 0.7
        records = [x._replace(action=x.action and "leave", has_key=has_key) for x in records]
    cut = len(records) - r.randint(0, 2) * (not wait)
    records[cut:] = [x._replace(action=x.action and "leave") for x in records[cut:]]
    steps = _steps(records, Record.original)
    # A sort passes a record on only when time has advanced.
    actions = ['t:advance "1m"'] * (cut == len(records))
    actions += [x.act() for x in records[:cut] if x.action in ("skip", "edit")]
    carry = ", rebuild = { carry = true }"
    version = 1 if way == "reload" else 2
    files = {"new.lua": job(version, way == "rollback", carry * (way == "carry")),
             "last.lua": job(3, False, r.choice(("", carry)))}
    switch = 'deployed(t:switch("%s", { accept = true }))'
    deploy = {"reload": 't:upgrade("new.lua", { from_now = true }) '
                        + "t:retry()" * any(x.action == "leave" for x in records[:cut]),
              "rollback": "deployed(t:rollback { accept = true })"}.get(way, switch % "new.lua")
    is_rebuilt = r.random() < 0.4
    script = [steps[0], *[switch % "new.lua"] * (way == "rollback"), *steps[1:cut], *actions,
              deploy, *steps[cut:], *[switch % "last.lua"] * is_rebuilt]
    text = job(1, way != "rollback")
    sent = f"t:raw_records({SINKS[sink]})" if sink in text else "{}"
    tables = " || ' ' || ".join(
        f"(select coalesce(group_concat(n, ' '), '') from (select n from {name} order by n))"
        for name in ("r", "counts") if f':into "{name}"' in text) or "''"
    edited, live = (TEST % ("\n  ".join(x), sent, tables)
                    for x in (script, _steps(records, Record.amended)))
    return Case(seed, f"{operator} by {way}", files | {"job.lua": text + edited},
                {"job.lua": job(1, False) + live}, key,
                key == "rewritten" or operator not in BY_TIME, is_rebuilt)


def _uses(sent):
    """Counts the events that each record is a summand of, apart from those of OTHERS."""
    sums = [n for n in map(int, sent.split()) if n < 100000]
    return Counter(i for n in sums for i in range(8) if n >> 2 * i & 3)


def _judge_unlocked(case, sent, owed, heard, is_reported):
    if any(x in OBJECTIONS or x.startswith("switch-pending") for x in heard.split()):
        return None if case.may_ask else f"held without need: {heard}"
    got, want = _uses(sent), _uses(owed)
    if any(got[i] > 1 for i in got - want):
        return f"events are repeated: [{sent}] instead of [{owed}]"
    if got != want and not is_reported and not case.is_rebuilt:
        return f"events differ silently: [{sent}] instead of [{owed}]"
    return None


def judge(case, edited, live):
    """Returns the reason for a failure, or None."""
    got, want = (re.search(r'seen: want "\?", got "(.*)"', x or "") for x in (edited, live))
    if not got or not want:
        return f"the job does not run: {live if got else edited}"
    (sent, rows, parked, heard, late), (owed, right, *_) = (x[1].split("|") for x in (got, want))
    if case.key != "input":
        return _judge_unlocked(case, sent, owed, heard, late != "0" or parked != "0")
    if OBJECTIONS & set(heard.split()):
        return f"held for parked records: {heard}"
    if Counter(sent.split()) != Counter(owed.split()):
        return f"events are repeated or lost: [{sent}] instead of [{owed}]"
    if rows != right:
        return f"the tables have [{rows}] instead of [{right}]"
    return "records stay parked" if parked != "0" else None


def main(args, seeds):
    """Prints the failures and the totals, and returns whether all jobs have passed."""
    cases, failed = [draw(seed, x) for seed in seeds for x in (True, False)], 0
    with tempfile.TemporaryDirectory(prefix="leat-laws-") as directory:
        engine = Engine(os.path.abspath(args.leat), directory)
        if not engine.has_raw_records:
            print("no records were parked before a deployment: that needs a test build")
            return True
        for case in cases:
            if why := judge(case, *engine.run_files([case.edited, case.live], ())):
                failed += 1
                place = args.out / f"parked-{case.seed}-{case.key.replace(' ', '-')}"
                place.mkdir(parents=True, exist_ok=True)
                for name, text in case.edited.items():
                    (place / name).write_text(text)
                print(f"{place} ({case.name}): {why}", flush=True)
    print(f"deployments with parked, skipped and edited records: {len(cases)}, {failed} failed; "
          f"{len({x.name for x in cases})} of {len(OPERATORS) * len(WAYS)} operators and ways")
    return not failed
