# SPDX-License-Identifier: Apache-2.0
"""A family of jobs: each key of an aggregate arrives in several spellings, such as 7, 7.0 and "7".

The spellings that the table's key column stores as one value must be one group. The input may be a
changelog, whose rows are then retracted under one spelling and added under another.
"""

import random
from decimal import Decimal

import generate_random_input
import random_job_input_schedules
from generate_stateless_operators import mapped, rekey
from generate_table_writes import shuffled_columns
from generate_window_aggregates import groups
from random_job_builder import HOUR, START, Output, function, need
from random_record_value_forms import Lua, parse_json, to_lua

WHOLE = parse_json("[7, 7.0, 7.00, 7e0, 0, -0.0]")
QUOTED = ["7", "7.0", "07", "0.00"]
FRACTIONS = parse_json('[1.5, 1.50, "1.5", "1.50", "01.500"]')
# For each type of key column: the spellings that it accepts, and the value that it stores.
COLUMNS = {
    "integer": (WHOLE, lambda x: int(Decimal(x))),
    "text": (parse_json('[7, "7", 0, "0", "07", "7.0"]'), str),
    "decimal(10,2)": (WHOLE + QUOTED + FRACTIONS, lambda x: int(Decimal(x) * 100)),
    "decimal(12,4)": (WHOLE + QUOTED + FRACTIONS, lambda x: int(Decimal(x) * 10_000)),
    "decimal(24,2)": (WHOLE + QUOTED + FRACTIONS, Decimal),
}
# Only an aggregate over a changelog finds a decimal of another scale in these.
UNCONVERTED = {"any": (QUOTED + FRACTIONS, Decimal)}
AGGREGATES = {"records": Lua("count()"), "total": Lua('sum "n"'), "highest": Lua('max "id"')}
# Most of these stay undecoded in a captured row, since a float would lose their spelling.
RANKS = parse_json("[14.7500, 1E3, 2.50, -0.250, 7.00, 3, 0.5]")


def _table(job, column, rows, has_window):
    """Declares a table and the rows that it must have."""
    name, bounds = job.name("t"), ["window_start", "window_end"] * has_window
    types = {"o": column} | dict.fromkeys(bounds, "time") | dict.fromkeys(AGGREGATES, "integer")
    key = "window_start, o" if has_window else "o"
    sql = f"{shuffled_columns(job, name, types, None)}, primary key ({key})"
    job.lines.append(f'local {name} = table "{name}" [[ {sql} ]]')
    columns = {c: "key" if kind == "text" else "int" for c, kind in types.items()
               # SQL cannot turn a wide decimal into text, and `any` shows one of the spellings.
               if kind not in ("decimal(24,2)", "any")}
    job.outputs.append(Output(name, "table", [{c: x[c] for c in columns} for x in rows], columns))
    return Lua(name)


def _results(job, s, types, rows):
    """Writes an aggregate to a table whose first column is the key."""
    name = job.name("t")
    sql = ", ".join(f"{c} {kind}" for c, kind in types.items()).replace(",", " primary key,", 1)
    job.lines.append(f'local {name} = table "{name}" [[ {sql} ]]')
    columns = {c: {"text": "key", "json": "json"}.get(kind, "int") for c, kind in types.items()}
    job.outputs.append(Output(name, "table", rows, columns))
    job.call(s, "into", Lua(name), kind="End")


def _rejecting(job, s, r):
    """Adds an aggregate by `n`, and a schedule in which a record with another spelling fails for
    each of its groups. The tables must be as without those records."""
    column, other = r.choice((("any", "dec(v.n)"), ("json", "v.n + 0.0")))
    values = {x.value["n"]: x.value for x in s.versions if x.value}
    for n, value in values.items():
        row = {f: value[f] for f in (*generate_random_input.FIELDS, "o")}
        row |= {"k": f"x{n}", "id": -2, "t": START + HOUR}  # the last, so it blocks no input
        job.rejected.append(f't:send("{job.inputs[0].topic}", {to_lua(row)}, {{ key = "x{n}" }})')
    job.paces.append(random_job_input_schedules.rejects)
    respell = function(f"return v and {{ id = v.id, n = v.id < 0 and {other} or v.n }} or null")
    s = rekey(job, job.call(s, "map", respell), ("n",))
    rows = [{"n": n, "lowest": min(x.value["id"] for x in group)}
            for (n,), _, group in groups(s.records, None)]
    s = job.call(s, "aggregate", {"lowest": Lua('min "id"')}, kind="Aggregated")
    _results(job, s, {"n": column, "lowest": "integer"}, rows)
    gate = function("assert(not v or v.lowest > 0) return v or null")
    job.call(job.call(job.call(s, "changes"), "map", gate), "to", job.name("out"))


def _ranked(job, r):
    """Adds a captured table whose rows are ranked by `o`. Rows of one rank keep the same value."""
    s = generate_random_input.source(job, r, word="from.table", field=("json", RANKS))
    s = rekey(job, job.call(s, "set", {"q": "int(o * 4)"}), ("g",))
    kept = {g: [int(Decimal(x.value["o"]) * 4) for x in group]
            for (g,), _, group in groups(s.records, None)}
    functions = {"low": Lua('min_by("q", "o")'), "high": Lua('max_by("q", "o")'),
                 "best": Lua('top(2, "o", { "q" })')}
    _results(job, job.call(s, "aggregate", functions, kind="Aggregated"),
             {"g": "text", "low": "integer", "high": "integer", "best": "json"},
             [{"g": g, "low": min(qs), "high": max(qs),
               "best": [{"q": q} for q in sorted(qs, reverse=True)[:2]]} for g, qs in kept.items()])


def spellings(job, r):
    """Writes the whole job. The key is the field `o`."""
    retracts = r.random() < 0.4
    columns = COLUMNS | UNCONVERTED if retracts else COLUMNS
    column = "any" if retracts and r.random() < 0.3 else r.choice(sorted(columns))
    pool, stored = columns[column]
    as_decimal = column == "any" or column != "text" and r.random() < 0.4
    pool = pool + QUOTED if as_decimal and column == "integer" else pool
    # A text column accepts an integer only if a schema has converted it to text.
    field = ("key" if column == "text" else "json", r.sample(pool, 5))
    s = source = generate_random_input.source(job, r, retracts, field=field)
    s = job.call(s, "set", {"o": "dec(o)"}) if as_decimal else s
    s = rekey(job, s.but(records=mapped(s, lambda v: v | {"o": stored(v["o"])})), ("o",))
    s = job.apply(s, "window", r) if not retracts and r.random() < 0.6 else s
    need(not s.extra or s.extra.kind == "size")  # sessions keep spellings apart
    rows = [dict(zip(("window_start", "window_end"), bounds or ()), o=key, records=len(group),
                 total=sum(x.value["n"] for x in group), highest=max(x.value["id"] for x in group))
            for (key,), bounds, group in groups(s.records, s.extra)]
    s = job.call(s, "aggregate", AGGREGATES, kind="Aggregated")
    if s.extra and r.random() < 0.5:
        job.call(job.call(s, "final"), "into", _table(job, column, rows, True))
    s = job.call(s, "into", _table(job, column, rows, bool(s.extra)), kind="End")
    branches = random.Random(f"branches {job.recipe.seed}")
    if retracts and "from.format=debezium" not in job.used and branches.random() < 0.7:
        _rejecting(job, source, branches)
    elif branches.random() < 0.4:
        _ranked(job, branches)
    return s
