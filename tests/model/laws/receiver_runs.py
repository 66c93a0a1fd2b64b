# SPDX-License-Identifier: Apache-2.0
"""Test of law 4 for sinks: a receiver that applies the changes by key equals the job's table.

Each operator of a generated job is also written as SQL over that table, which gives the expected
rows without any retraction. Every version of a row has a higher `n` than all before it, so the
visible row of a shared key is the one with max(n). No warning exempts a job.
"""

import os
import random
import re
import tempfile
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from typing import NamedTuple

from property_test_leat_runner import Engine
from random_job_builder import START, grouped
from random_record_value_forms import to_lua

BATCH = 50
CHAOS_EVERY = 40  # --chaos repeats a test many times
TABLE = """local users = table "users" [[ id text primary key, g text, n integer, at time ]] %s
local input = from "in" { changelog = true, key = "id" }
input:into(users)
"""
USERS = TABLE % ""
VIEW = USERS + 'local v = view "v" [[ %s ]] { materialized = true, key = "id" }\n'
JOINED = "select a.id, b.g, a.n from users a join users b on b.id = a.g"
GROUPED = "select g as id, g, sum(n) as n from users group by g"
HALVES = USERS + "".join(
    f'local v{i} = view "v{i}" [[ select id, g, n from users where n % 2 = {i} ]] '
    '{ materialized = true, key = "id" }\n' for i in (0, 1))
WINDOWS = """local w = from "in" { key = "id", disorder = "1m" } :by "id" :window { %s }
  :aggregate { n = sum "n" }
w:into "w"
"""
# For each origin of rows: its declarations, its stream, and its rows as SQL.
ORIGINS = {
    "topic": (USERS, "input", "users"),
    "table": (USERS, "users:changelog()", "users"),
    "expiry": (TABLE % '{ ttl = "6s after at" }', "users:changelog()", "users"),
    "joined view": (VIEW % JOINED, "v:changelog()", f"({JOINED})"),
    "grouped view": (VIEW % GROUPED, "v:changelog()", f"({GROUPED})"),
    "two views": (HALVES, "v0:changelog():merge(v1:changelog())", "users"),
    "changes": (USERS, "users:changes()", "users"),
    "windows": (WINDOWS % 'size = "5s"', "w:changes()", "w"),
    "sessions": (WINDOWS % 'gap = "3s"', "w:changes()", "w"),
}
WEIGHTS = (6, 6, 2, 2, 1, 1, 1, 1, 1)
# Each operator in Lua, and as SQL over the rows `@`. `#` is a number, which an edit changes.
OPERATORS = {
    "where": ('s:where "n % 3 ~= #"', "select * from @ where n % 3 <> #"),
    "tenant": ("""s:where "g ~= 'k#'" """, "select * from @ where g <> 'k#'"),
    "set": ('s:set { n = "n + #" }', "select id, g, n + # as n from @"),
    "split": ('select(2, s:split "n % 4 == #")', "select * from @ where n % 4 <> #"),
    "map": ("s:map(function(v) if v and v.n % 5 ~= # then return v end end)",
            "select * from @ where n % 5 <> #"),
    "merge": ('s:where "n % 4 == #" :merge(s:where "n % 4 == 3")',
              "select * from @ where n % 4 in (#, 3)"),
}
APPEND = (':postgres("pg", { table = "log", columns = "op text, k text, n integer", '
          'operation_column = "op", key_column = "k" })')


class Sink(NamedTuple):
    call: str  # `~` stands for further options
    by: str  # what the receiver knows a row by: a function of KNOWN_BY
    address: str = "id"  # the same as SQL
    moves: bool = True  # whether it needs retractions
    edition: int = 0  # the only edition in which it is right, if any


def _http(options=""):
    return ':http("web", { ~%s })' % options


TENANT_ROW = "'/' || g || ' ' || id"
QUERY = _http('path = "/:id?n=:n"')
SINKS = {
    "key": Sink(_http(), "key", moves=False),
    "batch": Sink(':http("web", { batch = 3 })', "key", moves=False),
    "path": Sink(_http('path = "/:id"'), "path", "'/' || id", False),
    "query": Sink(_http('path = "?id=:id"'), "path", "'?id=' || id", False),
    "append": Sink(APPEND, "append", moves=False),
    "collection": Sink(_http('path = "/:g"'), "member", TENANT_ROW),
    "collection in query": Sink(_http('path = "?g=:g"'), "member", "'?g=' || g || ' ' || id"),
    "ordered collection": Sink(_http('path = "/:g", key = "g"'), "member", TENANT_ROW),
    "tenant key": Sink(_http('key = "g"'), "both", "g || ' ' || id", edition=4),
    "one order": Sink(_http('key = "text(n * 0)"'), "record"),
    "data in query": Sink(QUERY, "resource", "'/' || id"),
    "branches": Sink(f':where "n % 2 == 0" {QUERY} s:where "n % 2 == 1" {QUERY}', "resource",
                     "'/' || id"),
    "moving path": Sink(_http('path = "/:g/:$key"'), "path", "'/' || g || '/' || id"),
    "moving key": Sink(_http('key = "g .. id"'), "key", "g || id", edition=4),
    "shared key": Sink(_http('key = "g"'), "key", "g", edition=4),
    "shared batch": Sink(':http("web", { key = "g", batch = 3 })', "key", "g", edition=4),
    "shared path": Sink(_http('path = "/:g", key = "g"'), "path", "'/' || g", edition=4),
    "shared by": Sink(':by "g"' + _http(), "key", "g"),
    "shared append": Sink(':by "g"' + APPEND, "append", "g"),
    "window": Sink(_http(), "key", "json_array(id, window_start)"),
    "window key": Sink(_http('''key = "id .. '/' .. text(window_start + 0)"'''), "key",
                       "id || '/' || window_start"),
}
# A switch between these is held, because the requests for one row or path would have no order.
UNORDERED_EDITS = ({"collection", "ordered collection"}, {"shared path", "path"})
# These can lose a row that passes between merged changelogs, and leat check says so.
WARNED_AFTER_MERGE = {"data in query", "branches", "one order", "tenant key", "ordered collection"}
RECEIVER = """
local function header(x, name)
  local value = x.options:match("\\nLeat%-" .. name .. ": ([^\\n]*)")
  return value and value:gsub("%%(%x%x)", function(h) return string.char(tonumber(h, 16)) end)
end
local function record(x) return header(x, "Record%-Key") or header(x, "Key") end
local KNOWN_BY = {
  key = function(x) return header(x, "Key") or x.key end, -- an item of a batch has no headers
  record = record,
  both = function(x) return header(x, "Key") .. " " .. record(x) end,
  path = function(x) return x.path end,
  resource = function(x) return x.path:match "[^?]*" end,
  member = function(x) return x.path .. " " .. record(x) end,
  append = function(x) return x.value:match '"k":"(.-)"' end,
}
local function deletes(x)
  if not x.options then return x.value:find '"op":"delete"' end
  local found, operation = x.value == "null", header(x, "Operation")
  if x.options:find "^DELETE" or x.options:find "^PUT" then found = x.options:sub(1, 1) == "D" end
  assert(not operation or found == (operation == "delete"), "a wrong Leat-Operation")
  return found
end
-- t:raw_records has the first request with each id.
local function compare(t, by, sql, updates, is_strict)
  local changes = by == "append" and t:raw_records("pg", "log") or t:raw_records "sink:web"
  local rows, list, deletions, retractions = {}, {}, 0, 0
  if by ~= "append" then table.sort(changes, function(a, b) return a.applied < b.applied end) end
  for _, x in ipairs(changes) do
    local key = KNOWN_BY[by](x)
    if deletes(x) then
      assert(rows[key] or not is_strict, "a deletion of a row that was not sent: " .. key)
      retractions = retractions + (rows[key] and updates[rows[key] // 100] or 0)
      rows[key], deletions = nil, deletions + 1
    else
      rows[key] = tonumber(x.value:match '"n":(%d+)')
    end
  end
  for key, n in pairs(rows) do list[#list + 1] = { address = key, n = n } end
  table.sort(list, function(a, b) return a.address < b.address end)
  t:parked {}
  t:rows(sql, list)
  return ("compared %d %d %d %d"):format(#changes, #list, deletions, retractions)
end
"""
COUNTS = ("changes", "rows", "deletions", "retractions")


class Case(NamedTuple):
    seed: int
    files: dict
    flags: tuple
    features: list


def _version(number, edition, origin, operators, sink, options):
    """Returns a job's source, and the SQL for what its receiver must have."""
    declarations, stream, rows = ORIGINS[origin]
    call, address = SINKS[sink].call.replace("~", options), SINKS[sink].address
    text = f'job "j" {{ version = {number}, edition = {edition} }}\n{declarations}'
    text += f"local s = {stream}\n"
    for name, constant in operators:
        lua, sql = (x.replace("#", str(constant)) for x in OPERATORS[name])
        text, rows = f"{text}s = {lua}\n", f"({sql.replace('@', rows)})"
    n, groups = ("max(n) as n", "group by 1") if "shared" in sink else ("n", "")
    return f"{text}s{call}\n", f"select {address} as address, {n} from {rows} {groups} order by 1"


def _filters(operators):
    return any(name != "set" for name, _ in operators)


def _sinks_of(origin):
    if origin in ("windows", "sessions"):
        return ["window", "window key"]
    # changes() does not retract, and the rows of a view have no order in time.
    return [name for name, x in SINKS.items() if "window" not in name
            and not (x.moves and origin == "changes")
            and not (name in WARNED_AFTER_MERGE and origin == "two views")
            and not ("shared" in name and "view" in origin)]


def _input(r, count, has_windows):
    """Returns the sends, and the numbers of those whose row is updated by the next of its key."""
    sends, updates, last = [], [], {}
    seconds = r.sample(range(count), count) if has_windows else range(count)
    for i, second in enumerate(seconds):
        key, time = f"k{r.randrange(2 if has_windows else 5)}", START + 1000 * second
        row = {"id": key, "g": f"k{r.randrange(3)}", "n": 100 * i + r.randrange(60), "at": time}
        deletes = not has_windows and r.random() < 0.2
        sends.append(f't:send("in", {"nil" if deletes else to_lua(row)}, '
                     f'{{ key = "{key}", time = {time} }})')
        updates += [last[key]] if key in last and not deletes else []
        last[key] = i
    return sends, updates


def draw(seed):
    r, has_chaos = random.Random(f"receiver {seed}"), seed % CHAOS_EVERY == 0
    (origin,) = r.choices(list(ORIGINS), WEIGHTS)
    sink = r.choice(_sinks_of(origin))
    count = 0 if "changes()" in ORIGINS[origin][1] else r.choice((0, 1, 1, 2, 3))
    operators = [(name, r.randrange(3)) for name in r.choices(list(OPERATORS), k=count)]
    has_shards = origin == "topic" and r.random() < 0.3 and not has_chaos
    edit = None if has_chaos or has_shards else r.choice((None, "switch", "rollback"))
    new_operators, new_sink = operators, sink
    # A sink that gets a topic's rows as they are stores none, so it cannot be corrected.
    # Nor can closed windows.
    if "window" not in sink and (origin != "topic" or _filters(operators)):
        new_operators = [(name, r.randrange(3)) for name, _ in operators
                         if origin == "topic" or r.random() < 0.85]
        if r.random() < 0.3:
            new_sink = r.choice([x for x in _sinks_of(origin) if SINKS[x].by == SINKS[sink].by
                                 and {x, sink} not in UNORDERED_EDITS])
    edition = SINKS[sink].edition or SINKS[new_sink].edition or r.choice((3, 4))
    options = r.choice(("", 'method = "PUT", deletions = "DELETE", '))
    # Before edition 4, only these ask for retractions and corrections.
    if not ("changelog()" in "".join(ORIGINS[origin][:2]) or all(
            "DELETE" in SINKS[x].call.replace("~", options) or "operation_column" in SINKS[x].call
            for x in (sink, new_sink))):
        edition = 4
    old = _version(1, edition, origin, operators, sink, options)
    new = _version(2, edition, origin, new_operators, new_sink, options)
    if has_shards and "shared" not in sink:  # otherwise each shard reads the whole topic
        old = old[0].replace("{", '{ shards = "by key",', 1) + 'input:to "copy"\n', old[1]

    steps, updates = _input(r, 6 if has_chaos else r.randint(12, 30), "window" in sink)
    events = r.choices(("t:restart()", 't:advance "2s"'), k=r.randrange(3))
    # A change of the sink's key, or of the code that computes it, waits for an empty queue.
    has_key = any(x in SINKS[s].call for x in ("key =", ":by") for s in (sink, new_sink))
    computed = [[x for x in xs if x[0] in ("set", "map", "merge")]
                for xs in (operators, new_operators)]
    drain = 't:advance "1h" ' * (has_key and (sink != new_sink or computed[0] != computed[1]))
    events += [drain + 't:switch("new.lua", { accept = true })'] * bool(edit)
    events += [drain + "t:rollback { accept = true }"] * (edit == "rollback")
    for place, event in zip(sorted(r.choices(range(1, len(steps) + 1), k=len(events)))[::-1],
                            events[::-1]):
        steps.insert(place, event)
    fails = "append" not in sink and r.random() < 0.6
    if fails:  # few enough that no delivery is parked, or waits for more than an hour
        responses = [200] * 12 + r.choices((503, 429, "timeout", "refused"), k=5)
        steps.insert(0, f't:respond("web", {to_lua(r.sample(responses, len(responses)))})')
    is_strict = not edit and _filters(operators)
    counts_updates = origin in ("topic", "table") and not edit  # nothing else removes their rows
    updated = ", ".join(f"[{i}] = 1" for i in updates if counts_updates)
    call = (f'compare(t, "{SINKS[sink].by}", [[{(new if edit == "switch" else old)[1]}]], '
            f"{{ {updated} }}, {to_lua(is_strict)})")
    # A test can report its counts only by failing, and --chaos needs one that passes.
    steps += ['t:advance "1h"'] * fails + [call if has_chaos else f"error({call})"]
    test = 'test("receiver", function(t)\n  ' + "\n  ".join(steps) + "\nend)\n"
    features = [origin, f"sink: {sink}", *{name for name, _ in operators}, edit or "no edit"]
    features += ["failing responses"] * fails + ["shards"] * has_shards + ["chaos"] * has_chaos
    features += ["DELETE"] * ("DELETE" in old[0])
    return Case(seed, {"job.lua": old[0] + RECEIVER + test, "new.lua": new[0]},
                ("--chaos",) * has_chaos + ("--shards", "3") * has_shards, features)


def check(engine, cases):
    """Returns the totals, and each failed case with its message."""
    totals, failures = Counter(), []
    for flags, some in grouped(cases, lambda case: case.flags).items():
        for case, message in zip(some, engine.run_files([case.files for case in some], flags)):
            counts = re.search(r"compared (\d+) (\d+) (\d+) (\d+)", message or "")
            if message and not counts:
                failures.append((case, message))
                continue
            totals.update(["receivers", *(("with", x) for x in case.features)])
            totals.update(dict(zip(COUNTS, map(int, counts.groups()))) if counts else {})
    return totals, failures


def _check_seeds(leat, seeds):
    with tempfile.TemporaryDirectory(prefix="leat-laws-") as directory:
        engine = Engine(leat, directory)
        if not engine.has_raw_records:
            raise SystemExit("--only receivers needs a test build")
        return check(engine, [draw(seed) for seed in seeds])


def main(args, seeds):
    print(f"seeds {seeds[0]} to {seeds[-1]}", flush=True)
    if args.print:
        print(*(draw(seed).files["job.lua"] for seed in seeds), sep="\n")
        return 0
    totals, batches = Counter(), [seeds[i : i + BATCH] for i in range(0, len(seeds), BATCH)]
    with ProcessPoolExecutor(args.processes) as pool:
        for some, failures in pool.map(partial(_check_seeds, os.path.abspath(args.leat)), batches):
            totals.update(some, failed=len(failures))
            for case, message in failures:
                directory = args.out / f"receiver-{case.seed}"
                directory.mkdir(parents=True, exist_ok=True)
                for name, text in case.files.items():
                    (directory / name).write_text(text)
                print(f"{directory} ({', '.join(case.features)}): {message}", flush=True)
    print(f"{totals['receivers']} receivers equal their tables, {totals['failed']} failed")
    print("compared:", ", ".join(f"{totals[name]} {name}" for name in COUNTS),
          "(deletions known to be caused by an update)")
    print("jobs:", ", ".join(f"{n} {x[1]}" for x, n in totals.most_common() if x[0] == "with"))
    return 1 if totals["failed"] else 0
