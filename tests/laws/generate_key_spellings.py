# SPDX-License-Identifier: Apache-2.0
"""A family of jobs: each key of an aggregate arrives in several spellings, such as 7, 7.0 and "7".

The spellings that the table's key column stores as one value must be one group. The input may be a
changelog, whose rows are then retracted under one spelling and added under another.
"""

from decimal import Decimal

import generate_random_input
from generate_stateless_operators import mapped, rekey
from generate_table_writes import shuffled_columns
from generate_window_aggregates import groups
from random_job_builder import Output, need
from random_record_value_forms import Lua, parse_json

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
    s = generate_random_input.source(job, r, retracts, field=field)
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
    return job.call(s, "into", _table(job, column, rows, bool(s.extra)), kind="End")
