# SPDX-License-Identifier: Apache-2.0
"""A family of jobs: an entity whose commands have a decimal, a time and bytes as parameters.

The values pass through events into `evolve` and into an aggregate, and must keep their types there.
That needs edition 4, and an older one must be warned. Other jobs declare their events, or convert
the values with `dec` and `time`, both of which are right in every edition.
"""

from base64 import b64encode
from datetime import datetime, timedelta, timezone

import random_job_input_schedules
from entity_runs import COMMANDS
from generate_random_input import KEYS, Input
from generate_table_writes import shuffled_columns
from random_job_builder import HOUR, SECOND, START, Output, Record, Stream, grouped, need
from random_record_value_forms import Digits, lua_string, to_json

CENTS = (10, 20, -30, 950, 10000, 199, -5, 70)  # their sums are inexact as floats
EVOLVE = {"cents": "s.balance = s.balance + {amount}",
          "due": "if {due} > s.due then s.due = {due} end"}
# Each command also reports the state that it finds, in an event of its own. The padding makes
# the state large enough to be edited in place.
ENTITY = """local account = entity "account" {{ {events}
  state = {{ balance = 0, due = 0, pad = ("x"):rep(8192) }},
  evolve = function(s, e) if e.type == "Booked" then {evolve} end end }}
local params = {{ n = "integer", {types} }}
local function decide(c, s, ctx)
  ctx:event("Seen", {{ n = c.n, empty = s.balance == 0 and 1 or 0, until_ms = s.due + 0 }})
  ctx:event("Booked", {data}) end
account:command "open" {{ create = true, params = params, decide = decide }}
account:command "book" {{ params = params, decide = decide }}"""


def _written_time(r, ms):
    """Returns a time as milliseconds, or as text in a zone. Such texts do not sort by time."""
    hours = r.choice((None, 0, 5, -8))
    if hours is None:
        return ms
    return datetime.fromtimestamp(ms // 1000, timezone(timedelta(hours=hours))).isoformat()


def _bookings(job, r, has_seal):
    """Adds the commands to the job's input, and returns their records."""
    balances, records = {}, []
    for i in range(r.randint(5, 12)):
        key, time = r.choice(KEYS[:2]), START + (i + 1) * 5 * SECOND
        cents = -balances[key] if balances.get(key) and r.random() < 0.4 else r.choice(CENTS)
        due = START + r.randint(1, 9) * HOUR
        amount = r.choice((Digits, str))(f"{cents / 100:.2f}")
        params = {"n": i, "amount": amount, "due": _written_time(r, due)}
        if has_seal:
            params["seal"] = b64encode(b"\xff" * i).decode()
        balances[key] = balances.get(key, 0) + cents
        if (COMMANDS, i) in job.recipe.dropped:
            continue
        name = "book" if any(x.key == (key,) for x in records) else "open"
        records.append(Record({"n": i, "cents": cents, "due": due}, (key,), time, (time, i)))
        value = lua_string(to_json({"command": name, "params": params}).encode())
        job.inputs.append(Input(COMMANDS, records[-1], 0, time, value, {"key": key, "raw": True}))
    return records


def _table(job, name, types, key, rows):
    """Declares a table and the rows that it must have. A decimal is stored as its cents."""
    sql = shuffled_columns(job, name, types, key)
    job.lines.append(f'local {name} = table "{name}" [[ {sql} ]]')
    columns = {column: "key" if column == "id" else "int" for column in types}
    job.outputs.append(Output(name, "table", rows, columns, key_column="id"))


def _states(job, groups, evolved):
    rows = [{"id": key, "n": x.value["n"],
             "empty": int(sum(y.value["cents"] for y in group[:i] if "cents" in evolved) == 0),
             "until_ms": max((y.value["due"] for y in group[:i] if "due" in evolved), default=0)}
            for (key,), group in groups.items() for i, x in enumerate(group)]
    types = {"id": "text", "n": "integer", "empty": "integer", "until_ms": "integer"}
    _table(job, "states", types, "n", rows)
    job.lines.append("""local _ = account:events():where "type == 'Seen'" :select { "id", """
                     '"data.n", "data.empty", "data.until_ms" } :into(states)')


def _totals(job, r, groups, amount, due):
    choices = {"largest": (max, "cents"), "least": (min, "cents"), "total": (sum, "cents"),
               "latest": (max, "due"), "earliest": (min, "due")}
    chosen = {name: choices[name] for name in r.sample(sorted(choices), 2)}
    rows = [{"id": key} | {name: f(x.value[field] for x in group)
                           for name, (f, field) in chosen.items()}
            for (key,), group in groups.items()]
    types = {name: "time" if field == "due" else "decimal(14,2)"
             for name, (_, field) in chosen.items()}
    _table(job, "totals", {"id": "text"} | types, "id", rows)
    functions = ", ".join(f'{name} = {f.__name__} "{due if field == "due" else amount}"'
                          for name, (f, field) in chosen.items())
    job.lines.append("""local _ = account:events():where "type == 'Booked'" :by "id" """
                     f":aggregate {{ {functions} }} :into(totals)")


def entity(job, r):
    """Writes the whole job."""
    need(job.language.has("entity"))
    way = r.choice(["edition"] * 3 + ["by hand"] + ["declared"] * job.language.declares_events)
    if way == "edition" and job.language.has("job.edition"):
        job.options["edition"], job.relies_on = r.choice((3, 4, 4, 4)), "event-types"
    job.sources = 1
    job.paces.append(random_job_input_schedules.rebuild)
    amount, due = ("dec(%samount)", "time(%sdue)") if way == "by hand" else ("%samount", "%sdue")
    types = f'amount = "decimal({r.choice((12, 12, 24))},2)", due = "time"'
    has_seal = way != "by hand" and job.language.declares_bytes
    types += ', seal = "bytes"' * has_seal
    events = f'events = {{ Booked = {{ n = "integer", {types} }} }},' if way == "declared" else ""
    evolved = r.choice((["cents"], ["cents"], ["due"], ["cents", "due"]))
    evolve = " ".join(map(EVOLVE.get, evolved)).format(amount=amount % "e.data.",
                                                       due=due % "e.data.")
    if has_seal:  # base64 has another length, and would spoil the state
        evolve += " if #e.data.seal ~= e.data.n then s.due = -1 end"
    seal = ", seal = c.seal" * has_seal
    data = r.choice(("c", f"{{ n = c.n, amount = c.amount, due = c.due{seal} }}"))
    job.lines.append(ENTITY.format(events=events, evolve=evolve, types=types, data=data))
    groups = grouped(_bookings(job, r, has_seal))
    _states(job, groups, evolved)
    _totals(job, r, groups, amount % "data.", due % "data.")
    return Stream("", "entity", {}, [], kind="End")
