#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A property test of shards: the pages of a merged query equal a model of one job.

A seed chooses operators, an aggregate that groups by the topic's key or by $partition, its windows,
materialized views over its table, the order and size of the pages, and the number of shards.
"""

import argparse
import random
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import leat

START, MINUTE = 1767225600000, 60_000
GROUPS = "vwxyz"
# Operators that keep a record's partition, and the values of `n` into which each turns one.
OPERATORS = {
    ':where "n % 3 > 0"': lambda n: [n] * (n % 3 > 0),
    ':set { n = "n + 1" }': lambda n: [n + 1],
    ":map(function(v) v = copy(v) v.n = 2 * v.n return v end)": lambda n: [2 * n],
    ":flatmap(function(v) return { v, v } end)": lambda n: [n, n],
    ":sort()": lambda n: [n],
    ':join(names, { on = "g", as = "name" })': lambda n: [n],
}
# Windows, and the minutes at which those begin that contain a minute.
WINDOWS = {
    "": lambda m: [0],
    ':window { size = "5m" }': lambda m: [m - m % 5],
    ':window { size = "4m", every = "2m" }': lambda m: [m - m % 2, m - m % 2 - 2],
}
# Views that keep the rows of a table, or add up those of a shard. `names` is whole in every shard.
VIEWS = ("select %(key)s, n, total, high from %(table)s where n > 0",
         "select %(key)s, n, total, high from %(table)s join names on names.id = g",
         "select %(key)s, n, total, high from %(table)s where g in (select id from all_names)",
         "select %(key)s, sum(n) as n, sum(total) as total, max(high) as high from %(table)s "
         "group by %(key)s")
JOB = """job "j" { edition = 5 }
local names = table "names" "id text primary key"
from "names" { changelog = true } :into(names)
view "all_names" [[ select id from names ]] { materialized = true }
local function source(topic) return from(topic, { time = "at", disorder = "1m" }) end
source "a" :merge(source "b") %(pipeline)s :into "t0"
%(views)s
query "q" { page = "%(order)s", sql = "select %(key)s, n, total, high from %(table)s",
            merge = "%(merge)s" }
test("pages", function(t)
  for id in ("%(groups)s"):gmatch "." do t:send("names", { id = id }, { key = id }) end
  %(sends)s
  t:advance "1h"
  local after
  %(pages)s
  assert(after == nil, "there is another page")
end)
"""


def lua(row):
    return "{ " + ", ".join(f"{name} = {value!r}" for name, value in row.items()) + " }"


def generate(r):
    """Returns a job whose test has the pages that the model expects."""
    operators, window = r.sample(list(OPERATORS), r.randrange(4)), r.choice(list(WINDOWS))
    by_key = r.random() < 0.35
    is_rolled_up = bool(window) and r.random() < 0.4  # a second aggregate adds up closed windows
    part, field = ("$key", "k") if by_key else ("$partition", "part")
    pipeline = [*operators, f':set {{ {field} = "{part}" }} :by("g", "{field}")']
    if not by_key and not is_rolled_up and r.random() < 0.5:
        pipeline[-1] = ':by("g", "$partition")'
    pipeline += [window, ':aggregate { n = count(), total = sum "n", high = max "n" }']
    if is_rolled_up:
        pipeline.append(f':final() :by("{field}", "g") '
                        ':aggregate { n = sum "n", total = sum "total", high = max "high" }')
    key = ["g", *["k"] * by_key, *["window_start"] * (bool(window) and not is_rolled_up)]
    views = [r.choice(VIEWS) % {"key": ", ".join(key), "table": f"t{i}"} for i in range(3)]
    # Without the partition, the rows of a view need not be unique before they are added up.
    views = views[:r.randrange(3)] if by_key else [VIEWS[-1] % {
        "key": ", ".join(key), "table": "t0"}, *views[1:]][:r.randrange(3)]

    sends, groups = [], defaultdict(list)
    for i in range(r.randint(5, 40)):
        x = {"k": r.choice("abcdef"), "g": r.choice(GROUPS), "n": r.randrange(50)}
        options = {"key": x["k"]} if by_key or ":sort()" in operators or r.random() < 0.8 else {}
        topic = r.choice("ab")
        sends.append(f't:send("{topic}", {lua(x | {"at": START + i * 20_000})}, {lua(options)})')
        values = [x["n"]]
        for operator in operators:
            values = [new for n in values for new in OPERATORS[operator](n)]
        for minute in WINDOWS[window](i // 3) if values else ():
            x["window_start"] = START + minute * MINUTE
            groups[tuple(x[name] for name in key)] += values
    rows = [dict(zip(key, group), n=len(xs), total=sum(xs), high=max(xs))
            for group, xs in groups.items()]

    order = [(name, r.random() < 0.5) for name in [*r.sample(["n", "high"], r.randrange(3)), *key]]
    for name, descends in reversed(order):
        rows.sort(key=lambda row, name=name: row[name], reverse=descends)
    limit = r.randint(1, 8)
    pages = [f'after = t:query("q", {{ limit = {limit}, after = after }}, '
             f"{{ {', '.join(map(lua, rows[i:i + limit]))} }})"
             for i in range(0, len(rows) or 1, limit)]
    return JOB % {
        "pipeline": " ".join(pipeline), "key": ", ".join(key), "table": f"t{len(views)}",
        "views": "\n".join(f'view "t{i}" [[ {sql} ]] {{ materialized = true, full_scan = true }}'
                           for i, sql in enumerate(views, 1)),
        "order": ", ".join(name + " desc" * descends for name, descends in order),
        "merge": "select * from rows" if by_key else VIEWS[-1] % {
            "key": ", ".join(key), "table": "rows"},
        "groups": GROUPS, "sends": "\n  ".join(sends), "pages": "\n  ".join(pages)}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=40)
    args = parser.parse_args()
    wrong = 0
    for seed in range(args.seed, args.seed + args.jobs):
        r = random.Random(seed)
        job, shards = generate(r), r.choice((1, 2, 3, 3, 4))
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "job.lua").write_text(job)
            done = leat("test", "job.lua", "--shards", shards, cwd=folder, code=None)
        if done.code != 0:
            wrong += 1
            print(f"seed {seed}: {done}\n{job}")
    print(f"{args.jobs - wrong} right, {wrong} wrong")
    return wrong > 0


if __name__ == "__main__":
    sys.exit(main())
