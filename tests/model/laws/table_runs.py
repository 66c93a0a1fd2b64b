# SPDX-License-Identifier: Apache-2.0
"""Differential test of the write-back buffer: backlogs of random writes and lookups, on tables with
a ttl, a history, indexes, changes() and foreign keys, among records that are parked, retried,
edited and skipped."""

import random
from collections import Counter
from collections.abc import Sequence
from typing import Any

PATHS = ("parked", "savepoint after a flush", "ttl", "get", "changes", "history",
         "expiry without a flush")
START = 1_800_000_000_000
JOB = """job "tables" { version = 1, edition = EDITION, errors = { ERRORS } }
local a = table "a" [[ id text primary key, n integer not null default 0 CHECK, r real, j json,
                       d decimal(9,2), yes bool, at time ]] { INDEX_A TTL_A }
local b = table "b" [[ id text PARENT, i integer, n integer, at time, primary key (id, i) ]]
  { INDEX_B TTL_B }
local function get(v, ctx)
  local row = ctx.db.a:get(v.id)
  ctx.db.a:put { id = v.id, n = math.max(row and row.n or 0, v.n) + 1 }
  return { old = row, new = ctx.db.a:get(v.id), child = ctx.db.b:get { id = v.id, i = v.i } }
end
local function copy(v, ctx) -- it can run without the Lua interpreter
  local row = ctx.db.a:get(v.id)
  ctx.db.a:put { id = v.id, n = 1, r = row and row.r, at = row and row.at or v.at }
  if not row then ctx.db.b:put { id = v.id, i = v.i, n = v.n } end
  return v.n == 0 and row or row and { j = row.j, yes = row.yes, d = v.i == 0 and row.d }
end
local input = from "in" { time = "at", disorder = "DISORDERs" }
input:where "op == 'get'" :map(get) :to "out"
input:where "op == 'copy'" :map(copy) :to "out"
input:where "op ~= 'get' and op ~= 'copy'" :match "op" {
  put = a:put { id = "id", n = "n", r = "r", j = "j", d = "n", yes = "i == 1", at = "at" },
  add = a:add("id", { n = "n", d = "i" }),
  delete = a:delete "id",
  child = { a:put { id = "id" }, b:put { id = "id", i = "i", n = "n", at = "at" } },
  patch = a:patch("id", { n = "n", at = "at" }),
  orphan = b:insert { id = "id", i = "i" },
  fail = function(v, ctx) ctx.db.a:put { id = v.id } error "after a write" end }
CHANGES
test("runs", function(t)
  local function send(v, key) t:send("in", v, { key = key, time = v.at }) end
STEPS
  local hash = 0
  for _, x in ipairs(t:raw_records "out") do
    local text = tostring(x.key) .. tostring(x.value)
    for i = 1, #text do hash = hash * 31 + text:byte(i) end
  end
  t:rows([[with lines(x) as (select 'hash ]] .. hash .. [['
    union all select json_array(id, n, r, j, d + 0, yes, at + 0) from a
    union all select json_array(id, i, n, at + 0) from b
    VERSIONS
    union all select json_array(offset, state, class, tries, waits_for) from _leat_parked
    union all select json_array(count(*), sum(slot), sum(rank)) from _leat_writes),
    whole(x) as (select replace(group_concat(x), '"', '') from lines),
    starts(i) as (select 1 union all select i + 900 from starts where i < 6000)
    select substr(x, i, 300) a, substr(x, i + 300, 300) b, substr(x, i + 600, 300) c
    from whole, starts]], { UNKNOWN })
end)
"""
VERSIONS = """union all select json_array(count(*), sum((valid_from % 9973 + valid_to % 9967)
      * (1 + unicode(id) + 7 * coalesce(n, -1) + coalesce(at % 997, 0)))) from TABLE__history
"""
INDEXED = "union all select group_concat(id || n) from (select id, n from TABLE order by n, id)\n"


def _record(r: random.Random, op: str, key: str, at: int, n: object) -> str:
    real = "-0.0" if r.random() < 0.02 else r.choice(["nil", "null", "2", "1.5"])
    document = r.choice(["nil", "null", "{ x = 1 }", "'text'", "{ 1, 2 }"])
    return (f"{{ op = '{op}', id = '{key}', i = {r.randrange(2)}, n = {n}, r = {real}, "
            f"j = {document}, at = {at - r.choice([0, 0, 0, 2000, 30000])} }}")


def _steps(r: random.Random) -> list[str]:
    """Most faults are sent alone and have rare keys, since a failed step turns the buffer off."""
    steps, at = [], START
    faults = [("put", "'x'"), ("put", "null"), ("patch", 1), ("orphan", 1), ("fail", 1),
              ("copy", "'x'")]
    for _ in range(4):
        if r.random() < 0.6:
            op, n = r.choice(faults)
            key = r.choice("xyz")
            steps.append(f"send({_record(r, op, key, at, n)}, '{key}')")
        steps.append("t:restart() t:batch(function()")
        for _ in range(r.randrange(10, 30)):
            at += r.choice([0, 1, 100, 1000])
            op, n = r.choice(["put", "copy", "add", "delete", "child", "get"]), r.randrange(3)
            if r.random() < 0.01:
                op, n = r.choice(faults)
            key = r.choice("xyz" if r.random() < 0.1 else "abcde")
            steps.append(f"send({_record(r, op, key, at, n)}, '{r.choice([key, key, at])}')")
        edit = _record(r, "put", r.choice("axyz"), at, 7)
        act = r.choice(["", "t:retry()", "t:skip()", f"t:retry {{ value = {edit} }}"])
        bad = _record(r, "put", f"k{at}", at, "'x'")  # an action needs a failed record
        steps.append(f"end) send({bad}, 'k{at}') {act}" if act else "end)")
    return steps


def draw(seed: int) -> str:
    r = random.Random(f"tables {seed}")
    ttls = ["", *(f'ttl = "{ttl} after at"' for ttl in ("3s", "20s", "1h"))]
    ttls += ['history = "4s"', 'history = "1h"']
    kept = {table: r.choice(ttls) for table in "ab"}
    indexes = ["", 'index = { "n" },', 'index = { "n", "at, n" },']
    both = ':changes() :select { id = "id", n = "n", r = "$old.n", old = "$old" } :to "out"'
    choices = {
        "EDITION": ["3", "4"],
        "ERRORS": ["", 'park = "key", retry = { "1h" }', 'park = "record"'],
        "CHECK": ["", "", "", "check (n < 9)"],
        "TTL_A": [kept["a"]],
        "TTL_B": [kept["b"]],
        "INDEX_A": indexes,
        "INDEX_B": indexes,
        "VERSIONS": ["".join((INDEXED + VERSIONS * ("history" in how)).replace("TABLE", table)
                             for table, how in kept.items())],
        "PARENT": ["", "references a on delete cascade"],
        "DISORDER": ["0", "5"],
        "CHANGES": ["", 'a:changes() :to "out"', f"a{both} b{both}"],
        "UNKNOWN": ['{ a = "?", b = "?", c = "?" }, ' * 8],
        "STEPS": ["\n".join(_steps(r))],
    }
    text = JOB
    for name, values in choices.items():
        text = text.replace(name, r.choice(values))
    return text


def check(engine: Any, seeds: Sequence[int]) -> tuple[Counter[str], dict[int, str]]:
    """Returns how often each of PATHS was taken, and the difference of each seed that has one."""
    jobs = [{"job.lua": draw(seed)} for seed in seeds]
    fast = engine.with_switch("report_buffer")
    fast.paths = Counter()
    both = zip(seeds, engine.with_switch("plain").run_files(jobs, []), fast.run_files(jobs, []))
    return fast.paths, {seed: f"off: {off}\non:  {on}" for seed, off, on in both
                        if off != on or 'got "hash' not in str(on)}
