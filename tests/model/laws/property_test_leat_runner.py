# SPDX-License-Identifier: Apache-2.0
"""Runs batches of jobs with `leat test` and `leat check`, and returns their results.

A job test can only compare, so results are extracted from a failing assertion. Each test ends by
upgrading the job to a version that also copies the output topics, byte for byte, into a table. One
SQL statement then turns all tables into a string, which the failure message shows in pieces. This
also works with a release build. The upgrade is a third of a test's cost, so in a build that has
`t:raw_records` only the live run ends that way.
"""

import copy
import functools
import io
import json
import os
import re
import resource
import signal
import subprocess
from collections import Counter
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote_to_bytes

import random_job_input_schedules
from random_job_builder import CODECS
from random_record_value_forms import parse_json, parse_msgpack, to_lua, unmarked

# The most that a failed `t:rows` assertion prints: the size of a cell, the columns, and the rows.
PIECE, COLUMNS, ROWS = 360, "abcdef", 8
CPU_SECONDS = 10
PATH_TAKEN = re.compile(r"^(?:write-back|stripes): (.*)\n", re.M)
ONLY_THE_ORDER_DIFFERS = "(all are there, in another order)"  # in the message of an assertion
PAGE = PIECE * len(COLUMNS) * ROWS

ESCAPED = r"""
local function escaped(s)
  if s == nil then return "!" end
  return (string.gsub(tostring(s), "[^%w{}:,.%[%]-]", function(c)
    return c == '"' and "'" or string.format("%%%02x", string.byte(c)) end))
end
"""
# Gives a statement a table `captured` without an upgrade.
WITH_TOPICS = ESCAPED + """local function with_topics(t, topics, sql)
  local rows = "(0, '', '')"
  for _, topic in ipairs(topics) do
    local append = topic:match "(.*)%.appended$"
    for i, x in ipairs(t:raw_records(append and "pg" or topic, append)) do
      local text = escaped(x.key) .. " " .. escaped(x.headers.h) .. " " .. escaped(x.value)
      rows = ("%s, (%d, '%s', '%s')"):format(rows, i, topic, (text:gsub("'", "''")))
    end
  end
  return "with captured(n, topic, record) as (values " .. rows .. ")," .. sql:sub(#"with" + 1)
end
"""
CAPTURE = ESCAPED + """
local captured = table "captured" [[ n integer primary key, topic text, record text ]]
local function capture(topic, base)
  from(topic, { format = "bytes", ahead = "999d" }):map(function(v, ctx)
    local text = escaped(ctx.key) .. " " .. escaped(ctx.headers.h) .. " " .. escaped(v and v.bytes)
    return { n = base + 1000 * ctx.partition + ctx.offset, topic = topic, record = text }
  end):to("captured", { key = "topic", format = "json" })
end
-- With shards, only records with a key may write a table, and an output need not have one.
from("captured", { ahead = "999d" }):into(captured)
"""

# Turns the results of each `t:switch` and `t:rollback` into an item for `_objections`.
IN_HEX = """local function in_hex(heard)
  local all = ""
  for i, results in ipairs(heard) do
    local facts, details = "", results[3]
    for _, code in ipairs(results[2]) do facts = facts .. " " .. code end
    for _, name in ipairs(details.stale_outputs) do facts = facts .. " stale:" .. name end
    for kind, counts in pairs(details.pending) do
      for fate, n in pairs(counts) do
        if n > 0 then facts = ("%s %s:%s"):format(facts, fate, kind) end
      end
    end
    local text = facts .. "|" .. (results[1] or "")
    local digits = string.gsub(text, ".", function(c) return ("%02x"):format(c:byte()) end)
    all = all .. (i > 1 and ";" or "") .. digits
  end
  return all
end
"""

PROBE = """job "probe" { version = 1 }
from "in" :to "out"
test("commits", function(t) t:send("in", { n = 1 }) end)
"""


class Published(NamedTuple):
    key: bytes | None
    header: str | None
    value: object


class Objections(NamedTuple):
    """What leat has reported about one deployment."""

    # The codes, and the details as words such as "lost:timers" and "stale:TOPIC".
    facts: frozenset
    text: str = ""


class Result(NamedTuple):
    """The results of one run."""

    error: str | None = None
    outputs: dict = {}  # for each output's name, its table rows or Published records
    late: int = 0
    parked: list = []  # the state and error of each dead-letter record
    raw: dict = {}  # for each output's name, its rows (sorted) or records (in order), not decoded
    objections: list = []  # the Objections of each switch and rollback, or a reload's remarks
    reordered: int = 0  # the parked records that the job reports as applied out of order


class Run(NamedTuple):
    job: object
    text: str  # the job's Lua source
    # for each input schedule (see random_job_input_schedules.py), the Lua lines of its test
    scripts: dict
    versions: dict = {}  # the job's other files, by name; each script then sets a list `heard`
    last: str | None = None  # the source that runs when the scripts end, if it is not `text`


def _topics(job):
    return [o for o in job.outputs if o.format not in ("table", "queue")]


def _statement(job, page, with_objections, with_remarks):
    """Returns SQL for one string: lists are separated by `|`, their items by `;`."""
    reason = "state || ' ' || coalesce(class || ': ' || message, '')"
    lists = ["select count(*) + (select coalesce(sum(value), 0) from _leat_numbers "
             "where name = 'late-unchecked') as x from _leat_late union all "
             "select total(value) from _leat_numbers where name = 'reordered'",
             f"select hex({reason}) as x from _leat_parked"]
    for o in job.outputs:
        if o.format == "table":
            cells = (f"iif([{c}] is null, '!', hex([{c}]))" for c in o.columns)
            lists.append(f"select {' || char(32) || '.join(cells)} as x from {o.name}")
        elif o.format == "queue":
            lists.append("select iif(key is null, '!', hex(key)) || ' ' || hex(body) as x "
                         f"from _leat_deliveries where sink = '{o.name}' order by seq")
        else:
            lists.append(f"select record as x from captured where topic = '{o.name}' order by n")
    lists += ["select '@heard' as x"] * with_objections
    lists += ["select hex('|' || why) as x from _leat_upgrades "
              "where class = 'in place'"] * with_remarks
    parts = (f"coalesce((select group_concat(x, ';') from ({sql})), '')" for sql in lists)
    whole = " || '|' || ".join(parts)
    pieces = ", ".join(
        f"substr(s, column1 + {i * PIECE}, {PIECE}) as {c}" for i, c in enumerate(COLUMNS)
    )
    starts = ", ".join(f"({page * PAGE + i * PIECE * len(COLUMNS) + 1})" for i in range(ROWS))
    return f"with d(s) as materialized (select {whole}) select {pieces} from d, (values {starts})"


def _write_job(directory, run):
    for file, text in run.job.files.items():
        (directory / "schemas" / file).write_text(text)
    for file, text in (run.versions | {"job.lua": run.text}).items():
        (directory / file).write_text(text)


def _write(directory, run, page, has_raw_records):
    _write_job(directory, run)
    job, ending, last = run.job, "", run.last or run.text
    if _topics(job):
        readers = [f'capture("{o.name}", {i * 10**6})\n' for i, o in enumerate(_topics(job))]
        # A job may not read the topics that it routes to, so this version routes elsewhere.
        rerouted = last.replace('.*"', '-unread.*"')
        (directory / "end.lua").write_text(rerouted + CAPTURE + "".join(readers))
        drops = ", drop = true" if rerouted != last else ""
        ending = f't:upgrade("end.lua", {{ from_now = true{drops} }})'
        if job.is_automatic:
            ending = 't:deploy("end.lua", { from_now = true, accept = true })'
    row = "{ " + ", ".join(f'{c} = "?"' for c in COLUMNS) + " }"
    text = run.text + random_job_input_schedules.sends(job)
    text += f"local row = {row}\n{WITH_TOPICS * has_raw_records}"
    sql = f"[=[{_statement(job, page, bool(run.versions), 'reload' in run.scripts)}]=]"
    if run.versions:
        text += IN_HEX
        sql = f'(string.gsub({sql}, "@heard", in_hex(heard)))'
    text += f"local function show(t, upgrades, heard) local sql = {sql}\n"
    topics = to_lua([o.name for o in _topics(job)])
    if has_raw_records:
        ending = f"if upgrades then {ending} else sql = with_topics(t, {topics}, sql) end"
    text += f"{ending} t:rows(sql, {{ {'row, ' * ROWS}}}) end\n"
    for pace, lines in run.scripts.items():
        heard = "heard" if run.versions else "nil"
        steps = [*job.prelude, *lines, f"show(t, {to_lua(pace == 'live')}, {heard})"]
        text += f'test("{pace}", function(t) {" ".join(steps)} end)\n'
    (directory / "job.lua").write_text(text)


def _value(output, data):
    if output.format in CODECS:
        return CODECS[output.format].decode(output.schema, data)
    if output.format in ("reply", "queue") or output.ignores_marks:
        body = parse_json(data.decode())
        body = body["request"] if output.format == "reply" else body
        return unmarked(body) if output.ignores_marks else body
    if output.format == "msgpack":
        return parse_msgpack(io.BytesIO(data).read)
    if output.format in ("text", "bytes"):
        return {output.format: data.decode()}
    return parse_json(data[5 if output.format == "json-schema" else 0 :].decode())


def _record(output, text):
    parts = text.replace("'", '"').split(" ")
    key, header, value = (None if x == "!" else unquote_to_bytes(x) for x in parts)
    if (codec := CODECS.get(output.format) or output.key_codec) and key:
        key = codec.plain_key(key)
    try:
        value = value if value is None else _value(output, value)
    except (ValueError, IndexError, KeyError):
        value = {"undecodable": value.hex()}
    return Published(key, header and header.decode(), value)


def _delivery(output, text):
    key, body = (None if x == "!" else bytes.fromhex(x) for x in text.split(" "))
    return Published(key, None, _value(output, body))


def _cell(kind, code):
    text = None if code == "!" else bytes.fromhex(code).decode(errors="replace")
    try:
        return text if text is None or kind == "key" else parse_json(text)
    except ValueError:
        return text


def _objections(item):
    facts, _, text = _cell("key", item).partition("|")
    return Objections(frozenset(facts.split()), text)


def _result(job, text):
    late, parked, *outputs = (part.split(";") if part else [] for part in text.split("|"))
    found, raw = {}, {}
    for o, items in zip(job.outputs, outputs):
        raw[o.name] = sorted(items) if o.format == "table" else items
        if o.format == "table":
            rows = (zip(o.columns.items(), item.split(" ")) for item in items)
            found[o.name] = [{name: _cell(kind, x) for (name, kind), x in row} for row in rows]
        elif o.format == "queue":
            found[o.name] = [_delivery(o, item) for item in items]
        else:
            found[o.name] = [_record(o, item) for item in items]
    # A Lua error names the job's directory, whose number differs between the job's runs.
    reasons = [re.sub(r"\b\d+/job\.lua", "job.lua", _cell("key", x)) for x in parked]
    heard = [_objections(x) for items in outputs[len(job.outputs) :] for x in items]
    return Result(None, found, int(late[0]), reasons, raw, heard, int(float(late[1])))


def _copies_check(copies, result):
    """Returns assertions that the job's tables in PostgreSQL equal the outputs that they copy."""
    lines = []
    for table, output, columns, key, _ in copies:
        rows = result.outputs[output.name]
        if key is None:
            rows = [x.value for x in rows if x.value is not None]
        else:
            order = str if output.columns[key] == "key" else int
            rows = sorted(rows, key=lambda row, key=key, order=order: order(row[key]))
        cells = ", ".join(to_lua({c: row.get(c) for c in columns}) for row in rows)
        lines.append(f't:written("pg", "{table}", {{ {cells} }})')
    return lines


def _with_copies_checks(run, results):
    """Returns the run's scripts with those assertions. A test ends at its first failure, so each
    table whose order may differ gets a script of its own, named "PACE/TABLE"."""
    scripts = {}
    for pace, lines in run.scripts.items():
        groups = {pace: [c for c in run.job.copies if c.ordered]}
        groups |= {f"{pace}/{c.table}": [c] for c in run.job.copies if not c.ordered}
        scripts |= {name: [*lines, *_copies_check(copies, results[pace])]
                    for name, copies in groups.items() if copies and not results[pace].error}
    return scripts


class Engine:
    def __init__(self, leat, directory):
        self.leat, self.directory = leat, Path(directory)
        self.switches = os.environ.get("LEAT_FAIL", "")
        self.env, self.flags = {}, []
        self.paths = Counter()  # what report_buffer and report_stripes print, shared with copies
        (self._file(0) / "job.lua").write_text(PROBE.replace("t:send", "t:raw_records"))
        self.has_raw_records = self._call("test", 1)[0] == 0

    def with_workers(self, count):
        """Returns a copy whose jobs leave all they can to a pool of this size; 0: to no pool."""
        engine = copy.copy(self)
        engine.env = {"LEAT_SCOUT": "always" if count else "never", "LEAT_WORKERS": str(count)}
        return engine

    def with_shards(self, count):
        """Returns a copy that splits each job into shards."""
        engine = copy.copy(self)
        engine.flags = ["--shards", str(count)]
        return engine

    def with_switch(self, switch):
        """Returns a copy that adds a switch or a failpoint to LEAT_FAIL."""
        engine = copy.copy(self)
        engine.switches = f"{self.switches},{switch}"
        return engine

    @functools.cached_property
    def is_test_build(self):
        """Tests whether the binary obeys LEAT_FAIL, by arming a failpoint that kills it."""
        (self._file(0) / "job.lua").write_text(PROBE)
        code, _, _ = self.with_switch("before_commit=kill")._call("test", 1)
        return code == -signal.SIGKILL

    @functools.cached_property
    def has_edition_5(self):
        (self._file(0) / "job.lua").write_text(PROBE.replace("version = 1", "edition = 5"))
        return self._call("check", 1)[0] == 0

    def _file(self, i):
        # One directory per job, since all jobs use the same subject names.
        (self.directory / str(i) / "schemas").mkdir(parents=True, exist_ok=True)
        for old in (self.directory / str(i) / "schemas").iterdir():
            old.unlink()
        return self.directory / str(i)

    def _call(self, verb, count):
        """Runs a command on the first `count` jobs. A CPU time limit ends infinite loops."""
        limit = (CPU_SECONDS + count,) * 2
        done = subprocess.run(
            [self.leat, verb, "--json", *self.flags, *(f"{i}/job.lua" for i in range(count))],
            cwd=self.directory,
            env=os.environ | self.env | {"LEAT_FAIL": self.switches},
            capture_output=True,
            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_CPU, limit),
        )
        out, errors = (x.decode(errors="replace") for x in (done.stdout, done.stderr))
        self.paths.update(PATH_TAKEN.findall(errors))
        return done.returncode, out, PATH_TAKEN.sub("", errors)

    def run_files(self, jobs, flags):
        """Runs the one test of each job, which is its files by name. Returns the message of each
        failure, or None."""
        for i, files in enumerate(jobs):
            for name, text in files.items():
                (self._file(i) / name).write_text(text)
        engine = copy.copy(self)
        engine.flags = list(flags)
        code, out, errors = engine._call("test", len(jobs))
        lines = [json.loads(x) for x in out.splitlines()] if code in (0, 1) else []
        found = {int(x["file"].split("/")[0]): x.get("message") for x in lines}
        if len(found) < len(jobs) > 1:
            return [self.run_files([job], flags)[0] for job in jobs]
        return [found.get(i, f"exit code {code}: {errors[:600]}") for i in range(len(jobs))]

    def _messages(self, runs, page=0):
        """Returns each run's test messages. A crash is attributed to the run that caused it."""
        for i, run in enumerate(runs):
            _write(self._file(i), run, page, self.has_raw_records)
        code, out, errors = self._call("test", len(runs))
        if code not in (0, 1) or "Sanitizer" in errors:
            if len(runs) > 1:
                return [self._messages([run], page)[0] for run in runs]
            return [dict.fromkeys(runs[0].scripts, f"crash ({code}): {errors[:600]}")]
        found = [{} for _ in runs]
        for line in map(json.loads, out.splitlines()):
            found[int(line["file"].split("/")[0])][line.get("test")] = line.get("message")
        for i, run in enumerate(runs):
            if run.scripts.keys() != found[i].keys():  # tests are missing: the job did not load
                reason = re.search(rf"\b{i}/job\.lua.*", errors + out)
                found[i] = dict.fromkeys(run.scripts, reason[0] if reason else errors[:600])
        return found

    def _text(self, run, pace, message, page=0):
        pieces = re.findall(r'^ +[a-f]: want "\?", got "(.*)"$', message, re.M)
        text = "".join(pieces)
        if len(text) < PAGE:
            return text
        again = self._messages([run._replace(scripts={pace: run.scripts[pace]})], page + 1)
        return text + self._text(run, pace, again[0][pace], page + 1)

    def _check(self, runs):
        for i, run in enumerate(runs):
            _write_job(self._file(i), run)
        return self._call("check", len(runs))[1:]

    def _reports(self, runs):
        """Returns, for each run, the JSON of `leat check`, or None if it refuses the job."""
        found, rest = [None] * len(runs), self._check(runs)[0]
        while rest := rest.lstrip():
            report, end = json.JSONDecoder().raw_decode(rest)
            if "error" not in report:
                found[int(report["file"].partition("/")[0])] = report
            rest = rest[end:]
        return found

    def findings(self, runs):
        """Returns, for each run, the refusal or the warnings and notes of `leat check`, without
        their places."""
        found, printed = [[] for _ in runs], "".join(self._check(runs))
        for i, text in re.findall(r'"(\d+)/job\.lua:[\d: ]*((?:[^"\\]|\\.)*)"', printed):
            found[int(i)].append(text)
        return found

    def exemptions(self, runs):
        """Returns, for each run, the numbers of the laws (see README.md) that `leat check` warns
        that the job may violate. The lack of a rule that the job relies on counts as law 4."""
        laws = []
        for run, report in zip(runs, self._reports(runs)):
            found = report or {"diagnostics": [], "edition_notes": []}
            lacks_rule = any(note["rule"] == run.job.relies_on for note in found["edition_notes"])
            laws.append({d["law"] for d in found["diagnostics"] if d.get("law")})
            laws[-1] |= {4} if lacks_rule else set()
        return laws

    def codes(self, runs):
        """Returns, for each run, the codes that `leat check` reports, or None if it refuses the
        job."""
        return [report and {d["code"] for d in report["diagnostics"]}
                for report in self._reports(runs)]

    def run(self, runs):
        """Returns, for each run, a Result for each of its input schedules (see
        random_job_input_schedules.py).

        A test cannot print what it has written to PostgreSQL. So such a run is repeated, with
        assertions that are made from its first results."""
        results = self._results(runs)
        again = {i: run._replace(scripts=_with_copies_checks(run, results[i]))
                 for i, run in enumerate(runs) if run.job.copies}
        again = {i: run for i, run in again.items() if run.scripts}
        for i, checked in zip(again, self._results(list(again.values())) if again else []):
            for name, result in checked.items():
                pace, _, table = name.partition("/")
                if not table or result.error and ONLY_THE_ORDER_DIFFERS not in result.error:
                    results[i][pace] = results[i][pace] if results[i][pace].error else result
        return results

    def _results(self, runs):
        results = [{} for _ in runs]
        for run, messages, found in zip(runs, self._messages(runs), results):
            for pace in run.scripts:
                text = self._text(run, pace, messages[pace])
                found[pace] = _result(run.job, text) if text else Result(messages[pace])
        return results
