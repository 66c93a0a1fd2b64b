# SPDX-License-Identifier: Apache-2.0
"""Rules for a family of jobs: operators that follow a table or a materialized view.

The table copies a changelog source, so its rows change and disappear. Whatever the operators write
must equal what they make of the table's final rows (law 4). After `changelog()` that holds unless a
function mishandles a deletion, and after `changes()` only if they also keep keys and deletions.
Otherwise `leat check` must warn.
"""

from generate_stateless_operators import mapped
from generate_table_writes import copy_as_view, declare, write_into
from random_job_builder import Output, function, need, rule
from random_record_value_forms import Lua

COLUMNS = {"k": "key", "g": "key", "n": "int", "id": "int"}
RISKY_SHARE = 0.4  # of the jobs with `changes()`: those that may lose a deletion
CARELESS_SHARE = 0.06  # of all jobs: those with a function that mishandles a deletion


def _table(job, s, r):
    """Writes the source into a table. Returns the table, and a stream of its final rows."""
    need(s.changelog)
    s = s.but(fields=COLUMNS)
    table = declare(job, s, r, "k", ["g", "n", "id"], {})
    write_into(job, s, table, None)
    records = mapped(s, lambda v: {name: v[name] for name in COLUMNS})
    return table, s.but(var=table.var, records=[x._replace(header=None) for x in records])


def _with_field(job, s, word, argument):
    name = job.name("c")
    records = mapped(s, lambda v: v | {name: v["id"] % 7})
    return job.call(s, word, argument(name), fields=s.fields | {name: "int"}, records=records)


def _set(job, s, _r):
    return _with_field(job, s, "set", lambda name: {name: "id % 7"})


def _select(job, s, _r):
    return _with_field(job, s, "select", lambda name: {f: f for f in s.fields} | {name: "id % 7"})


def _map(job, s, r):
    deleted = r.choice(("", "", " or null"))
    body = "return v and with(v, { %s = v.id %% 7 })" + deleted
    return _with_field(job, s, "map", lambda name: function(body % name))


def _filter(job, s, r):
    word, argument = r.choice(
        (
            ("where", "id % 3 ~= 1"),
            ("where", function("return v == nil or v.id % 3 ~= 1")),
            ("map", function("return v and v.id % 3 ~= 1 and v or nil")),
            ("map", function("return v and v.id % 3 ~= 1 and v or null")),
        )
    )
    return job.call(s, word, argument, records=[x for x in s.records if x.value["id"] % 3 != 1])


def _by(job, s, _r):
    """The new key is unique too, but it changes with each version of a row."""
    job.mixes_keys = True
    return job.call(s, "by", "id", keys=("id",), key_kinds=("int",))


def _derive_key(job, s):
    """Replaces `k` by a value that is as unique and as constant, but that the old row lacks."""
    job.mixes_keys = True
    records = mapped(s, lambda v: v | {"k": "x" + v["k"]})
    return job.call(s, "set", {"k": "'x' .. k"}, records=records)


def _http(job, s):
    sink = job.name("sink")
    job.outputs.append(Output(sink, "reply", s.records, s.fields, by_key=True, text_key=s.text_key))
    return job.call(s, "http", sink, options={"reply": sink}, kind="End")


def _to(job, s, key):
    topic, is_own = job.name("out"), key is None and s.text_key
    job.outputs.append(Output(topic, "json", s.records, s.fields, by_key=True, text_key=is_own))
    options = {"format": "json", "key": key}
    return job.call(s, "to", topic, options=options, kind="End")


def _into(job, s, r, key):
    table = declare(job, s, r, key, [name for name in s.fields if name != key], {})
    rows = [dict.fromkeys(table.fields) | x.value for x in s.records]
    job.outputs.append(Output(table.var, "table", rows, table.fields, key_column="k"))
    return job.call(s, "into", Lua(table.var), kind="End")


def _careless(job, s, r):
    """Copies the rows with a function that accepts nil but deletes nothing."""
    table = declare(job, s, r, "k", [name for name in s.fields if name != "k"], {})
    rows = [dict.fromkeys(table.fields) | x.value for x in s.records]
    job.outputs.append(Output(table.var, "table", rows, table.fields, key_column="k"))
    cells = ", ".join(f"{name} = v and v.{name}" for name in s.fields if name != "k")
    row = f"{{ k = ctx.key, {cells} }}"
    if r.random() < 0.5:
        return job.call(
            s, "map", function(f"if v then ctx.db.{table.var}:put {row} end"), kind="End"
        )
    return job.call(
        job.call(s, "map", function(f"return {row}")), "into", Lua(table.var), kind="End"
    )


@rule("follow")
def follow(job, s, r):
    table, s = _table(job, s, r)
    is_view = job.language.has("view.materialized") and r.random() < 0.6
    s = s.but(var=copy_as_view(job, r, table, ["g", "n", "id"])) if is_view else s
    retracts = job.language.has("changelog") and r.random() < 0.5
    is_free = retracts or r.random() < RISKY_SHARE
    options = {"latest": not retracts and not is_view and r.random() < 0.2 or None}
    if not retracts and (is_view or options["latest"]):
        job.entails[4] = 2  # if old rows are left behind, the commits decide which ones
    s = job.call(s, "changelog" if retracts else "changes", options=options)
    if r.random() < CARELESS_SHARE:
        job.entails |= {4: 2} if is_view else {}
        return _careless(job, s, r)
    steps = [_set, _select, *[_map, _map, _filter, _filter, _by] * is_free]
    for step in r.sample(steps, r.randint(0, 2)):
        s = step(job, s, r)
    if job.language.has("http") and r.random() < 0.2:
        return _http(job, s)
    key = r.choice(("id", "id", "k")) if is_free and r.random() < 0.4 else None
    job.mixes_keys |= key is not None
    s = _derive_key(job, s) if key == "k" else s
    if r.random() < 0.6:
        return _to(job, s, key)
    return _into(job, s, r, key or ("k" if s.text_key else "id"))


@rule("changelog")
def changelog(job, s, r):
    """Returns a table's changelog, which the rules for a changelog source can follow."""
    _, s = _table(job, s, r)
    return job.call(s, "changelog")
