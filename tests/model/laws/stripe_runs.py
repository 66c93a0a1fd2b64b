# SPDX-License-Identifier: Apache-2.0
"""Differential test of stripes (runtime/engine/stripes/stripes.h): backlogs for random `process`
operators give the same outputs, rows and stored state on one thread and on several."""

import os
import random
import tempfile
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from typing import Any

from property_test_leat_runner import Engine

BATCH = 12
PATHS = ("closed", "cut", "failed", "closed around a crash")  # how stripes can end
CRASH_POINTS = 12  # each job has at least these
START = 1_800_000_000_000
# Without roomy_cache hardly any key fits, and with it a few large states do not.
ROOMY = "roomy_cache,preload_all_keys"
SWITCHES = (ROOMY, ROOMY, "roomy_cache", f"{ROOMY},lazy_pipeline",
            f"{ROOMY},lazy_pipeline,before_sealed_commit=drop", "preload_all_keys")
JOB = """job "stripes" { version = 1, edition = @EDITION, errors = { @ERRORS } }
local rows = table "rows" [[ id text primary key, n integer ]]
local function on(v, ctx)
  if v.op == "fail" then error "in on" end
  @ON
  @SETS
  @GIVES
end
local function timer(name, ctx)
  local n = ctx.state and ctx.state.n or 0
  if n == @DEADLY then error "in a timer" end
  @TIMER
end
local p = from "in" { time = "at", disorder = "@DISORDERs" } @BEFORE
  :process { state = { n = 0 }, on = on, @WITH @TTL } :name "p"
local function checked(v) assert(v.op ~= "after", "downstream") return v end
@AFTER
test("runs", function(t)
  local function send(v, partition)
    t:send("in", v, { key = "k", time = v.at, partition = partition, headers = { h = v.op } })
  end
@STEPS
  -- results
  local hash = 0
  for _, x in ipairs(t:raw_records "out") do
    local text = tostring(x.key) .. tostring(x.value)
    for i = 1, #text do hash = hash * 31 + text:byte(i) end
  end
  t:rows([[with lines(x) as (select 'hash ]] .. hash .. [['
    union all select json_array(id, n) from rows
    union all select json_array(offset, state, class, tries) from _leat_parked
    union all select json_array(op, offset, time, watermark) from _leat_late
    union all select length(state) || ltrim(hex(substr(state, 1, 16) || substr(state, -50)), '7F')
      from _leat_state_p_3106),
    whole(x) as (select replace(group_concat(x), '"', '') from lines),
    starts(i) as (select 1 union all select i + 1400 from starts where i < 9000)
    select substr(x, i, 350) a, substr(x, i + 350, 350) b, substr(x, i + 700, 350) c,
      substr(x, i + 1050, 350) d from whole, starts]], { @UNKNOWN })
end)
"""
FLAT = "local s = ctx.state s.n = s.n + 1 s.last = v.x"
NESTED = """local s = ctx.state
  s.n, s.seen, s.sum = s.n + 1, s.seen or {}, 0
  s.seen[#s.seen + 1] = { x = v.x, r = math.random(100), at = ctx.offset }
  if #s.seen > 3 then table.remove(s.seen, 1) end
  for _, seen in pairs(s.seen) do s.sum = s.sum + seen.r end"""
LARGE = """local s = ctx.state
  if s.n == 0 then s.cells = {} for i = 1, v.n == 0 and 300 or 3 do s.cells["c" .. i] = i end end
  s.n, s.cells["c" .. v.n] = s.n + 1, v.x
  s.sum = s.cells["c" .. s.n % 4] == 7 and 1 or 0"""
SETS = ('ctx:timer("quiet", ctx.time + 2000)',
        'ctx:timer("t" .. v.n, ctx.time // 1000 * 1000 + 1000 * v.n)',  # ties, and times gone by
        'if v.n == 0 then ctx:cancel "a" else ctx:timer("a", ctx.time + v.n * 500) end',
        'ctx:timer("past", ctx.time - 6000 + 2500 * v.n)')
GIVES = ("", "return v", "if v.n > 1 then return { id = v.id, n = s.n, op = v.op, x = v.x } end",
         'ctx:emit({ id = ctx.headers.h, n = s.sum or 0 }, { key = v.n }) return v')
TIMERS = ("ctx.state = nil return { id = name, n = n }", "ctx.state = nil",
          'if ctx.time % 4000 < 3000 then ctx:timer(name, ctx.time + 1000) end '
          'ctx:emit { id = "tick", n = n } return { id = name, n = ctx.time % 100000 }')
BEFORE = (':by "id"', ':where "n ~= 3" :by("id", "n % 2")', ':set { x = "x or 0" } :by "id"',
          # The plan cannot see that this reads a table which is written downstream.
          ':map(function(v, ctx) local ok, row = pcall(function() return v.at % 7 == 0 and '
          'ctx[("bd"):reverse()].rows:get(v.id) end) return with(v, { x = ok and row and row.n }) '
          'end) :by "id"',
          ':map(function(v, ctx) if v.n == 1 then ctx:emit(with(v, { id = "twin" })) end '
          'return v end) :by "id"')
AFTER = ('p :map(checked) :to "out"',
         'p :to "out" p :by "n % 2" :window { size = "2s" } :aggregate { n = count() } '
         ':final() :to "out"',
         'p :map(checked) :select { "id", "n" } :into(rows) '
         'rows:changes() :set { at = "$time" } :to "out"',
         'p :by "id" :process { on = function(v, ctx) ctx:timer("t", ctx.time + 700) return v end, '
         'timer = function(_, ctx) return { id = ctx.key } end } :to "out"',
         'p :to "out" p :by "id" :window { size = "1s" } :aggregate { n = count() } :into "counts"')


def _record(r: random.Random, at: int, op: str, keys: int) -> str:
    key = "nil" if op == "keyless" else f"'k{r.randrange(keys)}'"
    x = r.choice(["1.5", "'a\"b'", "null", "7", "'é'"])
    time = "nil" if op == "timeless" else at
    return f"{{ op = '{op}', id = {key}, n = {r.randrange(4)}, x = {x}, at = {time} }}"


def _steps(r: random.Random) -> str:
    """A parked record keeps stripes closed, so most are skipped after their backlog."""
    steps, at, partitions = [], START, r.choice([1, 1, 3])
    keys, late = r.choice([3, 12, 60]), r.choice([0, 0.05])
    for _ in range(4):
        faults = r.choice([0, 0, 0.03])
        steps.append(r.choice(["", "", "t:restart()"]) + " t:batch(function()")
        for _ in range(r.randrange(15, 50)):
            at += r.choice([0, 0, 1, 100, 300, 1000])
            op = r.choice(["fail", "after", "keyless", "timeless"]) if r.random() < faults else "ok"
            behind = 9000 if r.random() < late else r.choice([0, 0, 0, 400])
            record = _record(r, at - behind, op, keys)
            steps.append(f"send({record}, {r.randrange(partitions)})")
        steps.append("end)")
        if r.random() < 0.8:  # an action needs a failed record
            steps.append(f"send({_record(r, at, 'timeless', keys)}, 0) t:skip()")
    return "\n".join(steps + [r.choice(["", "t:advance '1h'"])])


def draw(seed: int) -> str:
    r = random.Random(f"stripes {seed}")
    has_timers = r.random() < 0.8
    choices = {
        "EDITION": ["3", "4"],
        "ERRORS": ["", 'park = "record"'],
        "ON": [FLAT, NESTED, NESTED, LARGE],
        "SETS": SETS if has_timers else [""],
        "GIVES": GIVES,
        "DEADLY": ["-1", "-1", "5"],
        "TIMER": TIMERS,
        "DISORDER": ["0", "1", "1"],
        "BEFORE": BEFORE,
        "WITH": ["timer = timer," * has_timers],
        "TTL": ["", "", 'ttl = "3s"'],
        "AFTER": AFTER,
        "UNKNOWN": ['{ a = "?", b = "?", c = "?", d = "?" }, ' * 8],
        "STEPS": [_steps(r)],
    }
    text = JOB
    for name, values in choices.items():
        text = text.replace(f"@{name}", r.choice(values))
    return text


def _crash(engine: Any, seed: int) -> str | None:
    """Kills a job at one of its crash points. An odd one has stripes, and the reference none."""
    job = {"job.lua": draw(seed).partition("  -- results")[0] + "end)"}
    point = 1 + 2 * random.Random(seed).randrange(CRASH_POINTS // 2)
    return engine.run_files([job], ["--chaos", "--variation", f"crash:{point}"])[0]


def check(leat: str, seeds: Sequence[int]) -> tuple[Counter[str], dict[int, str]]:
    """Returns how often stripes have ended in each way, and the difference of each seed."""
    paths, differences = Counter[str](), {}
    with tempfile.TemporaryDirectory(prefix="leat-laws-") as directory:
        base = Engine(leat, directory)
        for i, switches in enumerate(SWITCHES):
            chosen = [seed for seed in seeds if seed % len(SWITCHES) == i]
            jobs = [{"job.lua": draw(seed)} for seed in chosen]
            engine = base.with_switch(switches).with_switch("report_stripes")
            alone = engine.with_workers(0).run_files(jobs, []) if jobs else []
            for count in (1, 4) if jobs else ():
                pooled = engine.with_workers(count).run_files(jobs, [])
                differences |= {seed: f"alone: {one}\n{count} workers: {many}"
                                for seed, one, many in zip(chosen, alone, pooled)
                                if one != many or 'got "hash' not in str(many)}
        paths.update(base.paths)
        base.paths.clear()
        engine = base.with_switch(f"{ROOMY},report_stripes")
        differences |= {seed: why for seed in seeds if (why := _crash(engine, seed))}
        paths["closed around a crash"] = base.paths["closed"]
    return paths, differences


def main(args: Any, seeds: Sequence[int]) -> bool:
    batches = [seeds[i : i + BATCH] for i in range(0, len(seeds), BATCH)]
    paths, failed = Counter[str](), 0
    with ProcessPoolExecutor(args.processes) as pool:
        for some, differences in pool.map(partial(check, os.path.abspath(args.leat)), batches):
            paths.update(some)
            failed += len(differences)
            for seed, difference in differences.items():
                print(f"process job {seed}:\n{difference}", flush=True)
    print(f"{len(seeds)} jobs with `process`, {failed} failed; their stripes have",
          ", ".join(f"{x} {paths[x]} times" for x in PATHS))
    return not failed and (len(seeds) < BATCH or all(paths[x] for x in PATHS))
