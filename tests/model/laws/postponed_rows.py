#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A property test of laws 3 and 5: work that a parked record postpones shares rows with other keys.

A seed chooses the work (a timer, a sorted record or a closing window), how it and the records use
a table, and the input. A run in which records fail for a while must publish and store what a
run without the failures does, unless the running job reports it. This needs a test build.
"""

import argparse
import json
import random
import re
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import leat

# What a function does with the row `g`. It publishes `seen`.
USES = ("seen = (ctx.db.r:get(g) or { n = -1 }).n",
        "ctx.db.r:put { id = g, n = i }",
        "ctx.db.r:add(g, { n = i })",
        "ctx.db.r:delete(g)",
        "seen = (ctx.db.r:get(g) or { n = 0 }).n ctx.db.r:put { id = g, n = seen + i }")
USE = "function(g, i, ctx) local seen = 0 %s return { said = i .. ':' .. seen } end"
# A record either uses its row at once, or `waits` and leaves that to the postponed work.
NOW = ":map(function(v, ctx) return v.waits and v or now(v.g, v.i, ctx) end)"
LATER = ":map(function(v, ctx) return later(v.g, v.i + 100, ctx) end)"
WAITING = f's = s{NOW} s:where "said ~= nil" :to "out" s:where "waits ~= nil"'
# The records that do not wait come from another source, whose watermark is ahead, and may fail too.
AHEAD = (':process { on = function(v, ctx) ctx:timer("t", 2e12) return v end,'
         ' timer = function() end }',
         ":process { on = function(v) return v end }", ':lag { before = "i" }',
         ':dedupe { by = "i", within = "1h" }')
TWO_SOURCES = 'from "ahead" :map(check) AHEAD' + NOW + """ :to "out"
    s:process { on = function(v, ctx)
        ctx.state.g, ctx.state.i = v.g, v.i ctx:timer("t", ctx.time + 2500) end,
      timer = function(_, ctx) return later(ctx.state.g, ctx.state.i + 100, ctx) end }"""
WORK = (
    TWO_SOURCES,
    """s:process { on = function(v, ctx)
        if not v.waits then return now(v.g, v.i, ctx) end
        ctx.state.g, ctx.state.i = v.g, v.i ctx:timer("t", ctx.time + 2500) end,
      timer = function(_, ctx) return later(ctx.state.g, ctx.state.i + 100, ctx) end }""",
    WAITING + ":sort()" + LATER,
    WAITING + ':window { size = "3s" }:aggregate { g = max "g", i = max "i" }:final()' + LATER,
)
JOB = """job "j" { edition = 4 }
local T0 = 1767225600000
local r = table "r" "id text primary key, n integer"
local now, later = %s, %s
local function check(v, ctx) assert(not v.fails or ctx.now > T0 + 60000) return v end
local s = from "in" :map(check)
%s :to "out"
test("it", function(t)
  %s
  t:advance "1m" RETRY t:advance "10m"
  local said = {}
  for _, x in ipairs(t:raw_records "out") do said[#said + 1] = x.value:match "%%d+:[-%%d]+" end
  table.sort(said)
  t:rows("select 'result " .. table.concat(said, " ") .. [[ ' || count(*) || ';'
    || (select coalesce(group_concat(id || n), '') from (select * from r order by id)) || '.' as x
    from _leat_parked ]], { { x = "" } })
end)
"""
SEND = ('t:send("%s", { g = "%s", i = %d, waits = %s, fails = %s }, '
        '{ key = "%s", time = T0 + %d, partition = 0 }) t:advance "2s"')


def run(folder, job, fails):
    """Returns the outputs and rows, and whether the job has reported that they may differ."""
    text = job.replace("FAILS", str(fails).lower()).replace("RETRY", "t:retry()" * fails)
    (folder / "j.lua").write_text(text)
    done = leat("test", "j.lua", cwd=folder, code=None)
    found = re.search(r"result [-\d: ]* (\d+);[^.]*\.", done.out + done.err)
    assert found, text + done.out + done.err
    is_parked = found[1] != "0"  # an overtaken record stays parked
    return found[0], is_parked or "[records-reordered]" in done.err


def differs_in_lookups(folder, want, got, retried):
    """Tests whether only the retried records have seen other rows, and `leat check` warns of that.
    A retry is meant to see the current rows of a table that another source fills."""
    differing = {int(x.partition(":")[0]) if ":" in x else None
                 for x in set(want.split()) ^ set(got.split())}
    found = json.loads(leat("check", "j.lua", "--json", cwd=folder).out)["diagnostics"]
    return differing <= retried and any(d["code"] == "table-read-race" for d in found)


def check(seed, folder):
    """Returns "right", "warned" or "wrong"."""
    r = random.Random(seed)
    has_own_rows = r.random() < 0.3
    keys = r.choices("abc", k=r.randint(4, 9))
    failing = r.randrange(3)
    work, sends, held, retried = r.choice(WORK), [], set(), set()
    for i, key in enumerate(keys):
        waits = i == failing or r.random() < 0.5
        is_ahead = work is TWO_SOURCES and not waits
        fails = i == failing or (is_ahead and i > failing and r.random() < 0.7)
        if is_ahead and (fails or key in held):
            held.add(key)
            retried.add(i + 1)
        sends.append(SEND % ("ahead" if is_ahead else "in",
                             key if has_own_rows else r.choice("xxy"), i + 1,
                             "true" if waits else "nil", "FAILS" if fails else "nil", key,
                             i * 2000 + 30000 * is_ahead))
    now, later = r.choice(USES), r.choice(USES)
    job = JOB % (USE % now, USE % later, work.replace("AHEAD", r.choice(AHEAD)), "\n  ".join(sends))
    (want, _), (got, is_reported) = run(folder, job, False), run(folder, job, True)
    if got == want:
        return "right"
    if is_reported or (now == USES[0] and differs_in_lookups(folder, want, got, retried)):
        return "warned"
    print(f"seed {seed}: {got} instead of {want}\n{job}")
    return "wrong"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=100)
    args = parser.parse_args()
    counts = {"right": 0, "warned": 0, "wrong": 0}
    for seed in range(args.seed, args.seed + args.jobs):
        with tempfile.TemporaryDirectory() as folder:
            counts[check(seed, Path(folder))] += 1
    print(", ".join(f"{n} {outcome}" for outcome, n in counts.items()))
    return counts["wrong"] > 0


if __name__ == "__main__":
    sys.exit(main())
