# SPDX-License-Identifier: Apache-2.0
"""Chooses an edit of a generated job, the way to deploy it, and the moments at which to do so.

An edit changes one line, in either direction. That is a line of the job, or of a branch that is
added to both versions. With automatic versions, an extra branch may also be added, removed or moved
above the others. Each choice is drawn under its own name, so it survives shrinking.
"""

import copy
import random
import re
from typing import NamedTuple

import deadline_runs
from random_job_builder import SECOND, START, Output

# How often each kind of edit is chosen, if the job has a place for it.
WEIGHTS = {"version": 2, "filter": 2, "projection": 2, "key": 1, "view": 8, "timer": 1,
           "deadline": 1, "grace": 2, "sort": 1.5, "source": 0.5, "gap": 1, "size": 0.5,
           "timeout": 1.5, "partners": 1.5, "retention": 0.7,
           "move": 1.5, "add": 2, "remove": 1.5, "columns": 4}
# These edits concern only the extra branch.
REARRANGES = ("move", "add", "remove")
ONLY_AUTOMATIC = (*REARRANGES, "columns")
# These edits change no table or output that both versions have.
HARMLESS = ("version", *REARRANGES)
# These edits change which inputs share a result. They always get a branch that adds its inputs up.
REGROUPS = ("gap", "size", "timeout")
# These edits change when a result is due. The others change what it is.
MOVES_TIME = ("timer", "deadline", "grace", "sort", "source", "partners", *REGROUPS)
WAYS = {"deploy": 22, "switch": 4, "carry": 2, "rollback": 3, "reload": 2}

# For each kind of edit, the patterns that it finds in a line, with their replacements.
REWRITES = {
    "filter": [(r"(% [\d?]) ~= 1", r"\1 ~= 0"), (r"% 4 == 1", "% 4 == 2")],
    "projection": [(r"% 7\b", "% 5")],
    "view": [(r"(max\(b\.\[\w+\]\)) as high", r"\1 + 1 as high"),
             (r'(= view "view\w+" \[\[ select .*\bid\b.* from \w+)', r"\1 where id % 2 = 0")],
    "timer": [(r'(ctx:timer\("\w+", ctx\.time \+ )', r"\g<1>20000 + ")],
    "deadline": [(r'(ctx:deadline\("\w+", ctx\.time \+ )', r"\g<1>20000 + ")],
    "grace": [(r'(:window\(.*grace = )"\w+"', r'\1"30s"'),
              (r"(:window\(\{)(?!.*grace)", r'\1 grace = "30s",')],
    "sort": [(r":sort\(\)", "")],
    "source": [(r"(local gained = \w+)$", r'\1:merge(from("added"):by "k")')],
    "gap": [(r'(local totals = .*gap = )"\w+"', r'\1"60s"')],
    "size": [(r'(local totals = .*size = )"\w+"', r'\1"60s"')],
    "timeout": [(r"local span = \d+", "local span = 60000")],
    "partners": [(r'(local paired = .*(?:"0s", |wait = ))"\w+"', r'\1"60s"'),
                 (r'(local paired = .*)"left"(, within = \{ "0s", )"\w+"', r'\1"inner"\2"60s"'),
                 (r"(local partners = .*)% 8 == 7", r"\1% 2 == 1")],
    "retention": [(r'(local (?:recent|counted) = .*ttl = ")\ds', r"\g<1>90d")],
}

KEYED = ("local keyed = %s:map(function(v, ctx) "
         'return { k = tostring(ctx.key), n = ctx.offset } end):by "k"')
# Every third record of a key cancels its timer, and the others move it. `n` names the effect.
TIMEOUT = ("local due = %s:process({ state = { n = 0 }, ordered = %s, on = function(v, ctx) "
           'ctx.state.n = ctx.state.n + 1 if ctx.state.n %% 3 == 0 then ctx:cancel "due" '
           'else ctx:%s("due", ctx.time + %d) end end, '
           "timer = function(name, ctx) return { n = ctx.state.n } end })")
LATEST = ['local latest = table "latest" [[ k text primary key, n integer ]]',
          "local _ = keyed:into(latest)"]
WINDOWS = ["local gained = keyed",
           'local closed = gained:window({ size = "10s" }):aggregate({ n = count() })'
           ':name("windows"):final()']
# Each input of a key has a bit of its own, so a sum shows which inputs a result covers.
BITS = ("local bits = %s:map(function(v, ctx) "
        'return { k = tostring(ctx.key), bit = 1 << ctx.offset } end):by "k"')
WINDOW_TOTALS = ('local totals = bits:window({ %s = "%ds" }):aggregate({ bits = sum "bit" })'
                 ':name("totals"):final()')
TIMER_TOTALS = ("local totals = %(source)s:process({ ordered = %(ordered)s, on = function(v, ctx) "
                "local span = %(span)d local had = %(get)s local sum = had + (1 << ctx.offset) "
                "%(put)s %(set)s end, timer = function(name, ctx) local sum = %(get)s %(reset)s "
                "return { bits = sum } end })")
TALLY = 'local tally = table "tally" [[ k text primary key, bits integer ]]'
# Where the sum is kept until a timer emits it.
IN_STATE = {"get": "(ctx.state.bits or 0)", "put": "ctx.state.bits = sum",
            "reset": "ctx.state.bits = 0"}
IN_TABLE = {"get": "(ctx.db.tally:get(ctx.key) or { bits = 0 }).bits",
            "put": "ctx.db.tally:put { k = ctx.key, bits = sum }",
            "reset": "ctx.db.tally:delete(ctx.key)"}
# Here each bit is a column, which is NULL or the empty string.
FLAGS = ['local tally = table "tally" [[ k text primary key, '
         + ", ".join(f"b{i} text" for i in range(62)) + " ]]",
         "local packed = function(row) local sum = 0 for i = 0, 61 do "
         'if row and row["b" .. i] == "" then sum = sum + (1 << i) end end return sum end',
         "local spread = function(k, sum) local row = { k = k } for i = 0, 61 do "
         'row["b" .. i] = sum >> i & 1 == 1 and "" or null end return row end']
IN_FLAGS = {"get": "packed(ctx.db.tally:get(ctx.key))",
            "put": "ctx.db.tally:put(spread(ctx.key, sum))",
            "reset": "ctx.db.tally:put(spread(ctx.key, 0))"}
# This timer only reads, and the next record resets the sum. No record has the time of a timer.
READ_TOTALS = ("local totals = %(source)s:process({ ordered = %(ordered)s, on = function(v, ctx) "
               "local span = %(span)d local s = ctx.state "
               "s.bits = (ctx.time < (s.ends or 0) and s.bits or 0) + (1 << ctx.offset) "
               's.seen, s.ends = ctx.time, ctx.time + span + 250 ctx:timer("due", s.ends) end, '
               "timer = function(name, ctx) local s = ctx.state %(read)s end })")
READS = ["return { bits = s.bits }", "return s.seen and s", "ctx:emit(with(s, { at = s.seen }))",
         "local all = { at = s.seen } for f, x in pairs(s) do all[f] = x end return all"]
# The timer follows the last record, the first one, or the end of a period.
SETS = ['ctx:%s("due", ctx.time + span)', 'if had == 0 then ctx:%s("due", ctx.time + span) end',
        'ctx:%s("due", ctx.time // span * span + span)']
# A join of two parts of a source. A result names its left record by `n`, and its right one by `m`.
SIDES = ['local seekers = keyed:where("n % 2 == 0")', 'local partners = keyed:where("n % 8 == 7")']
PAIRED = ('local paired = seekers:join(%s, { as = "r", kind = "%s", %s }):name("paired")'
          ':select({ "n", m = "r.n" })')
KNOWN = ['local known = table "known" [[ k text primary key, n integer ]] { history = "90d" }',
         "local _ = partners:into(known)"]
BRANCH_OUTPUT = "branch"
# A table that shows what has expired: its own rows, or the state from which they are computed.
RECENT = 'local recent = table "branch" [[ k text primary key, n integer, at time ]]'
RETAINERS = [
    [RECENT + ' { ttl = "2s after at" }', 'local _ = keyed:set({ at = "$time" }):into(recent)'],
    [RECENT, 'local counted = keyed:process({ state = { n = 0 }, ttl = "2s", on = function(v, ctx) '
             "ctx.state.n = ctx.state.n + 1 return { k = v.k, n = ctx.state.n } end })",
     "local _ = counted:into(recent)"],
    [RECENT, 'local counted = keyed:lag({ p = "n" }, { ttl = "2s" })',
     'local _ = counted:select({ "k", n = "p" }):into(recent)'],
]

# The extra branch has the kinds of operators that a job has too, so it takes their positional ids.
EXTRA_OUTPUT = Output("extra", "table", None, {"k": "key", "n": "int"})
EXTRA = ['local extra = table "extra" [[ k text primary key, n integer ]]',
         KEYED.replace("local keyed", "local extras")]
EXTRA_STEPS = [
    ':where("n % 2 == 0")',
    ":aggregate({ n = count() })",
    ':window({ size = "10s" }):aggregate({ n = count() }):final():select({ "k", "n" })',
    ':window({ gap = "5s" }):aggregate({ n = count() }):final():select({ "k", "n" })',
    ':sort():lag({ p = "n" }):select({ "k", n = "p" })',
    ":process({ state = { n = 0 }, on = function(v, ctx) ctx.state.n = ctx.state.n + 1 "
    "return { k = v.k, n = ctx.state.n } end })",
]
DECLARED_TABLE = (r'(local \w+ = table "\w+" \[\[ )(.*?)'
                  r"((?:, (?:primary|foreign) key ?\(.*)? \]\].*)")


class Edit(NamedTuple):
    kind: str
    # "deploy" (automatic versions), "switch", "carry" (which migrates state), "reload", or
    # "rollback" of a switch
    way: str
    job: object  # the generated job, with the output of the added branch
    old: list  # the lines of each version
    new: list
    place: int | None  # the index of the line that differs
    times: list  # the clock at each deployment
    timed_inputs: list | None  # the inputs of the added branch, if that sets timers or deadlines
    extra: tuple = (None, None)  # the index of the extra branch in each version, if it has one
    extra_lines: tuple = ()

    @property
    def is_switch(self):
        return self.way in ("deploy", "switch", "carry")

    def lines(self, is_new):
        """Returns the lines of a version, with the extra branch."""
        lines, at = self.new if is_new else self.old, self.extra[is_new]
        return lines if at is None else [*lines[:at], *self.extra_lines, *lines[at:]]

    def job_of(self, is_new):
        """Returns the job with the outputs that a version has."""
        job = copy.copy(self.job)
        job.outputs = [o for o in job.outputs
                       if o is not EXTRA_OUTPUT or self.extra[is_new] is not None]
        return job


def _random(job, *names):
    return random.Random(" ".join(map(str, ("edit", job.recipe.seed, *names))))


def _declared(line):
    found = re.match(r"local ([\w, ]+) = ", line)
    return set(found[1].split(", ")) - {"_"} if found else set()


def _mentioned(line):
    return set(re.findall(r"\w+", line))


def _flows(first, second):
    """Tests whether a line reads the stream that an earlier one declares, or its table."""
    written = set(re.findall(r":into\((\w+)", first))
    written |= set(re.findall(r"(\w+):(?:put|add|insert|patch|delete)\b", first))
    return bool((_declared(first) | written) & _mentioned(second))


def downstream(lines, place):
    """Returns a line, and the lines that depend on it. Without a place, it returns all lines."""
    if place is None:
        return lines
    found = [lines[place]]
    for x in found:  # a table's views and changes may be declared before its writer
        found += [line for line in lines if line not in found and _flows(x, line)]
    return found


def path_to(lines, output):
    """Returns the operators from an output back to its source or table, the last one first."""
    names = (f'("{output.name}"', f' "{output.name}"', f'("{output.name.split(".")[0]}.*"')
    line = next((x for x in lines if any(f":{word}{name}" in x for name in names
                                         for word in ("to", "http"))), None)
    words = []
    while line and (found := re.match(r"local [\w, ]+ = (\w+)(:.*|$)", line)):
        words += reversed(operators(found[2]))
        line = next((x for x in lines if found[1] in _declared(x)), None)
    return words


def operators(line):
    return re.findall(r":(\w+)[( ]", re.sub(r"function\(.* end\b", "", line))


def _sink(stream, is_receiver):
    """Returns the line that sends a stream to a topic or a receiver, and the output's format."""
    if is_receiver:
        options = f'{{ reply = "{BRANCH_OUTPUT}" }}'
        return f'local _ = {stream}:http("{BRANCH_OUTPUT}", {options})', "reply"
    return f'local _ = {stream}:to("{BRANCH_OUTPUT}", {{ format = "json" }})', "json"


def _totals(kind, var, is_disordered, r, forms):
    """Returns lines whose stream `totals` has each input of a source in exactly one result."""
    seconds = r.choice((2, 5, 20))
    if kind != "timeout":
        return [BITS % var, WINDOW_TOTALS % (kind, seconds)]
    word, kept = r.choice(("timer", "timer", "deadline")), r.choice((IN_STATE, IN_STATE, IN_TABLE))
    parts = {"source": var, "span": seconds * SECOND, "set": r.choice(SETS) % word,
             "ordered": "true" if word == "timer" and is_disordered else "nil"}
    if kept is IN_TABLE and forms.random() < 0.5:
        return [*FLAGS, TIMER_TOTALS % (parts | IN_FLAGS)]
    if kept is IN_STATE and word == "timer" and forms.random() < 0.5:
        return [READ_TOTALS % (parts | {"read": forms.choice(READS)})]
    return [TALLY] * (kept is IN_TABLE) + [TIMER_TOTALS % (parts | kept)]


def _pairs(var, r):
    """Returns lines whose stream `paired` comes from a join that keeps unmatched records."""
    span, kind = f'"{r.choice((1, 5, 20))}s"', r.choice(("left", "left", "outer", "lookup"))
    sides = [KEYED % var, SIDES[0], SIDES[1].replace("8 == 7", r.choice(("8 == 7", "2 == 1")))]
    if kind == "lookup":
        options = f'at = "$time", wait = {span}'
        return [*sides, *KNOWN, PAIRED % ("known", "left", options)]
    # A long grace keeps the records pending until the deployment.
    options = f'within = {{ "0s", {span} }}, grace = "{r.choice((0, 300, 300))}s"'
    return [*sides, PAIRED % ("partners", kind, options)]


def _branch(job, kind):
    """Returns the lines and the output of a branch that has a place for the edit, or None."""
    source, r = deadline_runs.find_source(job), _random(job, "branch")
    if not source or job.has_stragglers or kind in ("version", "view", "sort", "columns"):
        return None
    var, by_key = source[0], kind not in MOVES_TIME
    is_disordered = "disorder" in next(x for x in job.lines if var in _declared(x))
    if kind == "retention":
        output = Output(BRANCH_OUTPUT, "table", None, {"k": "key", "n": "int"})
        return [KEYED % var, *r.choice(RETAINERS)], output
    if kind in REGROUPS:
        lines, stream = _totals(kind, var, is_disordered, r, _random(job, "form")), "totals"
    elif kind == "partners":
        lines, stream = _pairs(var, r), "paired"
    elif kind in ("timer", "deadline"):
        ordered = "true" if kind == "timer" and is_disordered else "nil"
        lines, stream = [TIMEOUT % (var, ordered, kind, r.choice((1250, 3250, 10250)))], "due"
    elif by_key:
        retracts = kind != "projection" or r.random() < 0.5
        rows = 'latest:changelog():where("n % 3 ~= 1")' if retracts else "latest:changes()"
        lines, stream = [KEYED % var, *LATEST, f"local rows = {rows}"], "shown"
        lines.append('local shown = rows:set({ c = "(n + 5) % 7" })')
    else:
        lines, stream = [KEYED % var, *WINDOWS], "closed"
    line, form = _sink(stream, kind != "key" and r.random() < 0.4)  # that edit needs a :to
    output = Output(BRANCH_OUTPUT, form, None, {"k": "key"}, by_key=by_key)
    return [*lines, line], output


def _with_other_columns(job, line):
    """Returns the declaration of a table with its columns reversed, or with one more in front."""
    if not (found := re.fullmatch(DECLARED_TABLE, line)):
        return line
    columns = re.split(r", (?![^(]*\))", found[2])
    if _random(job, "columns").random() < 0.6:
        return found[1] + ", ".join(reversed(columns)) + found[3]
    return found[1] + ", ".join(["unused integer", *columns]) + found[3]


def _rewritten(job, kind, lines):
    """Yields the index and the new text of each line that an edit of this kind can change."""
    sortable = {s.var for s in job.streams
                if not (s.changelog or s.coalesced or s.tombstones or s.word == "sort")}
    keyed = [f':to("{o.name}", {{' for o in job.outputs if o.by_key and o.columns.get("k") == "key"]
    for i, line in enumerate(lines):
        for pattern, replacement in REWRITES.get(kind, []):
            if re.search(pattern, line):
                yield i, re.sub(pattern, replacement, line, count=1)
        if kind == "columns" and (other := _with_other_columns(job, line)) != line:
            yield i, other
        names = _declared(line)
        is_read = any(names & _mentioned(x) for x in lines[i + 1 :])
        if kind == "sort" and len(names) == 1 and names <= sortable and is_read:
            yield i, f"{line}:sort()"
        for call in keyed if kind == "key" and "key" not in _mentioned(line) else []:
            if call in line and "key_schema" not in line:
                yield i, line.replace(call, f"{call} key = \"'x' .. k\",")


def _extra_source(job):
    source = deadline_runs.find_source(job)
    return source[0] if source and not job.has_stragglers else None


def _with_extra_branch(edit):
    """Adds, removes or moves the extra branch, which is a source's first or last reader."""
    job, r = copy.copy(edit.job), _random(edit.job, "extra")
    action = r.choice([*REARRANGES, *[None] * 6])
    action = edit.kind if edit.kind in HARMLESS else action
    if action not in REARRANGES or not (var := _extra_source(job)):
        return edit
    first = 1 + next(i for i, x in enumerate(edit.old) if var in _declared(x))
    places = {"add": (None, first), "remove": (first, None),
              "move": r.choice(((first, len(edit.old)), (len(edit.old), first)))}
    job.outputs = [*job.outputs, EXTRA_OUTPUT]
    lines = (EXTRA[0], EXTRA[1] % var, f"local _ = extras{r.choice(EXTRA_STEPS)}:into(extra)")
    return edit._replace(job=job, extra=places[action], extra_lines=lines)


def _edit_of_kind(job, kind):
    """Returns the job, its lines, and the index and new text of one line; or None."""
    if kind in ONLY_AUTOMATIC and not job.is_automatic:
        return None
    if kind in HARMLESS:
        return (job, job.lines, None, None) if kind == "version" or _extra_source(job) else None
    places, lines = list(_rewritten(job, kind, job.lines)), job.lines
    if (not places or _random(job, "own").random() < 0.2) and (branch := _branch(job, kind)):
        own, job = len(lines), copy.copy(job)
        lines, job.outputs = lines + branch[0], [*job.outputs, branch[1]]
        places = [x for x in _rewritten(job, kind, lines) if x[0] >= own]
    if not places:
        return None
    return job, lines, *min(places, key=lambda x: _random(job, x[1].split(" = ")[0]).random())


def _times(job, count):
    """Returns moments at or soon after the arrival of a record, or rarely before the first."""
    times = []
    for i in range(count):
        r = _random(job, "time", i)
        after = min(job.inputs, key=lambda x, i=i: _random(job, i, *x.name).random(), default=None)
        start = after.record.arrival[0] if after and r.random() < 0.97 else START
        times.append(start + r.choice((0, 0, 1, 4, 12, 25, 70, 4000)) * SECOND)
    return sorted(times)


def draw(job, kind=None, way=None, may_deploy=True):
    """Returns the Edit of a job. If the job has no place for the given kind, it returns None."""
    job = copy.copy(job)
    if not way and may_deploy and _random(job, "deploy").random() < WAYS["deploy"] / sum(
            WAYS.values()):
        way = "deploy"
    job.is_automatic = way == "deploy"
    # Law 6 holds in full only from edition 4 on.
    job.options = job.options | {"edition": 5 if job.is_automatic else 4}
    weights = WEIGHTS | ({"version": 0.2} if job.is_automatic else {})  # that moves only lines
    kinds = [kind] if kind else sorted(
        weights, key=lambda k: _random(job, k).expovariate(weights[k]))
    kind, found = next(((k, x) for k in kinds if (x := _edit_of_kind(job, k))), (None, None))
    if not found:
        return None
    edited, old, place, line = found
    new = old if place is None else [*old[:place], line, *old[place + 1 :]]
    if kind not in ("source", "retention") and _random(job, "direction").random() < 0.5:
        old, new = new, old
    ways = WAYS | {"deploy": 0} | ({"reload": 10} if kind in ("source", "retention") else {})
    if kind == "retention":  # a migration keeps the rows whatever their ttl, as a reload does
        ways = ways | {"carry": 0}
    way = way or _random(job, "way").choices(list(ways), list(ways.values()))[0]
    is_timed = edited is not job and kind in ("timer", "deadline")
    inputs = deadline_runs.find_source(job)[1] if is_timed else None
    edit = Edit(kind, way, edited, old, new, place, _times(job, 1 + (way == "rollback")), inputs)
    return _with_extra_branch(edit) if job.is_automatic else edit
