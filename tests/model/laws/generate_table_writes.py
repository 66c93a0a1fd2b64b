# SPDX-License-Identifier: Apache-2.0
"""Rules for tables: `:into`, the verbs of `:match`, and a table's changes."""

import random
from typing import NamedTuple

from generate_stateful_operators import as_events
from random_job_builder import SQL_TYPES, Copy, Output, Record, function, need, rule
from random_record_value_forms import Lua, to_lua

TYPES = {"key": "text", "int": "integer", "int?": "integer", "json": "json", "time": "time"}
SPARE = "spare"


class Table(NamedTuple):
    var: str
    key: str
    fields: dict
    expires: bool


class Written(NamedTuple):
    """What `:changes` needs to know about the table that an operator has written."""

    table: Table
    changes: list
    modelled: bool


def shuffled_columns(job, name, types, key):
    """Returns the SQL of a table's columns, in a random order."""
    layout = random.Random(f"{job.recipe.seed} layout of {name}")
    if not job.codec:  # it stays null, but SQLite may give its affinity to another column
        types = types | {SPARE: "real"}
    shuffled = layout.sample(list(types.items()), len(types))
    if layout.random() < 0.5:  # with the key last, no column is stored at its declared position
        shuffled.sort(key=lambda column: column[0] == key)
    return ", ".join(f"{n} {t}{' primary key' * (n == key)}" for n, t in shuffled)


def _search(job, word, name, texts):
    """Sometimes returns the option for a full-text index, which `leat test` checks itself."""
    r = random.Random(f"{job.recipe.seed} search of {name}")
    is_searched = texts and job.language.has(f"{word}.search") and r.random() < 0.3
    return {"search": texts} if is_searched else {}


def declare(job, s, r, key, names, settings, unobserved=None):
    """Declares a table. `unobserved` has the SQL types of columns that no oracle reads."""
    fields = {name: s.fields[name] for name in [key, *names]}
    if not job.codec and s.marks():
        fields[r.choice(s.marks())] = "json"
    var = job.name("t")
    types = {name: TYPES[kind] for name, kind in fields.items()}
    types |= {"t": "time"} if settings.get("ttl") else {}
    fields |= {"t": "time"} if settings.get("ttl") else {}
    fields |= {} if job.codec else {SPARE: "real?"}
    columns = shuffled_columns(job, var, types | (unobserved or {}), key)
    settings |= r.choice(({}, {}, {"without_rowid": True}, {"index": [names[0]]}))
    settings |= _search(job, "table", var, [n for n, kind in types.items() if kind == "text"])
    job.use("table")
    settings = job.settings("table", settings)
    options = f" {to_lua(settings)}" if settings else ""
    job.lines.append(f'local {var} = table "{var}" [[ {columns} ]]{options}')
    return Table(var, key, fields, "ttl" in settings)


def copy_as_view(job, r, table, names):
    """Declares a materialized view with some of a table's columns, in a random order, and returns
    its name."""
    name, columns = job.name("view"), [table.key, *names, *[SPARE] * (SPARE in table.fields)]
    options = to_lua(job.settings("view", {"materialized": True, "key": table.key}))
    sql = f"select {', '.join(r.sample(columns, len(columns)))} from {table.var}"
    job.lines.append(f'local {name} = view "{name}" [[ {sql} ]] {options}')
    return name


def _observe(job, table, rows, modelled):
    expected = list(rows.values()) if modelled and not table.expires else None
    own = table.key if table.key in ("k", "key") else None
    job.outputs.append(Output(table.var, "table", expected, table.fields, key_column=own))
    _mirror(job, table, random.Random(f"{job.recipe.seed} {table.var}"))
    _materialize(job, table, expected, random.Random(f"{job.recipe.seed} view of {table.var}"))
    _check_old_rows(job, table, random.Random(f"{job.recipe.seed} old rows of {table.var}"))


def _check_old_rows(job, table, r):
    """Sometimes publishes the changes whose old row has a float in an integer column. There must
    be none."""
    olds = [f"$old.{name}" for name, kind in table.fields.items() if kind in ("int", "int?")]
    if SPARE not in table.fields or not olds or r.random() >= 0.5:
        return
    wrong = " or ".join(f"({x} ~= nil and {x} .. '' ~= floor({x}) .. '')" for x in olds)
    topic = f"{table.var}.mistyped"
    job.lines.append(f'local _ = {table.var}:changes():where "{wrong}" :to "{topic}"')
    job.outputs.append(Output(topic, "json", [], table.fields))


def _materialize(job, table, rows, r):
    """Sometimes adds a materialized view of the table, and publishes the view's changes. Each of
    its rows depends on one key, so shards give the same result."""
    numbers = [name for name, kind in table.fields.items() if kind in ("int", "int?")]
    numbers = [name for name in numbers if name != table.key]
    if not job.language.has("view.materialized") or not numbers or r.random() >= 0.2:
        return
    name, key, n = f"mv{table.var}", table.key, r.choice(numbers)
    full_scan = r.random() < 0.3 or None
    link = f"b.[{key}] between a.[{key}] and a.[{key}]" if full_scan else f"b.[{key}] = a.[{key}]"
    selected = [f"a.[{key}] as [{key}]", f"max(b.[{n}]) as high", "count(*) as joined"]
    random.Random(f"{job.recipe.seed} layout of {name}").shuffle(selected)
    sql = (f"select {', '.join(selected)} "
           f"from {table.var} a join {table.var} b on {link} group by a.[{key}]")
    # Only a view that is published must declare its key.
    derives = job.codec and random.Random(f"{job.recipe.seed} key of {name}").random() < 0.5
    options = {"materialized": True, "key": None if derives else key, "full_scan": full_scan}
    options |= _search(job, "view", name, [key] * (table.fields[key] == "key"))
    options = job.settings("view", options | {"index": r.choice((None, ["high"]))})
    job.lines.append(f'local {name} = view "{name}" [=[ {sql} ]=] {to_lua(options)}')
    if rows is not None:
        rows = [{key: row[key], "high": row[n], "joined": 1} for row in rows]
    columns = {key: table.fields[key], "high": "int?", "joined": "int"}
    own = key if key in ("k", "key") else None
    job.outputs.append(Output(name, "table", rows, columns, key_column=own))
    if not job.codec:
        job.lines.append(f'local _ = {name}:changes():to "{name}.changes"')
        job.outputs.append(
            Output(f"{name}.changes", "json", None, columns, by_key=True, mirrors=name))


def _mirror(job, table, r):
    """Sometimes mirrors the table, or a view of it, into PostgreSQL."""
    if not job.language.has("postgres") or r.random() >= 0.2:
        return
    source, options = table.var, {"table": f"copy_{table.var}"}
    if r.random() < 0.3:
        source = f'view("m{table.var}")([[ select * from {table.var} ]])'
        options |= {"key": table.key, "every": r.choice((None, "1m"))}
    options = job.settings("postgres", options)
    job.lines.append(f'local _ = {source}:postgres("pg", {to_lua(options)})')
    columns = [name for name, kind in table.fields.items() if kind in SQL_TYPES]
    job.copies.append(Copy(options["table"], job.outputs[-1], columns, table.key))


class _Rows(dict):
    """The model of a table, with the list of its changes."""

    def __init__(self, table):
        super().__init__()
        self.table, self.changes = table, []

    def write(self, x, key, row):
        if row is not None:
            row = dict.fromkeys(self.table.fields) | row
        if row != self.get(key):
            self.changes.append(Record(row, (key,), x.time, x.arrival))
        if row is None:
            self.pop(key, None)
        else:
            self[key] = row


def _last_write_is_known(s, key):
    if len({x.value[key] for x in s.records if x.value}) == len(s.records):
        return s.modelled
    same_key = all(x.key == (x.value[key],) for x in s.records if x.value)
    return s.in_order() and not s.changelog and (s.order == "total" or same_key)


def write_into(job, s, table, columns):
    rows = _Rows(table)
    for x in s.records:
        key = x.value[table.key]
        given = {c: x.value[c] for c in table.fields if c in x.value}
        rows.write(x, key, rows.get(key, {}) | given)
    modelled = _last_write_is_known(s, table.key)
    _observe(job, table, rows, modelled)
    if columns:
        job.use("into.columns")
    extra = Written(table, rows.changes, modelled and s.in_order() and not s.changelog)
    return job.call(s, "into", Lua(table.var), *[columns] * bool(columns), extra=extra)


def copied_singly(job, s, table):
    """Sometimes passes the columns through a function, one by one. A null is nil there, but must
    still clear its column, with the rule copied-nulls."""
    r = random.Random(f"{job.recipe.seed} single fields of {table.var}")
    if job.options.get("edition") != 4 or job.codec or r.random() >= 0.5:
        return s
    if s.changelog or s.coalesced or s.word == "changes":
        return s
    fields = ", ".join(f"{name} = v.{name}" for name in table.fields if name != SPARE)
    return s.but(var=f"{s.var}:map({function(f'return {{ {fields} }}')})")


@rule("into")
def into(job, s, r):
    if s.changelog or s.coalesced or s.word == "changes":
        need(s.text_key and s.keys and not s.tombstones and not s.window_key)
        key = s.keys[0] if s.keys[0] in s.fields else "k"
        need(s.fields.get(key) == "key" and all(x.key == (x.value[key],) for x in s.records))
    else:
        key = s.pick(r, "key") if r.random() < 0.7 or "id" not in s.named("int") else "id"
    names = [name for name in s.named("int", "int?") if name not in (key, "t")][-3:]
    need(names)
    job.mixes_keys |= key not in ("k", "key")
    need(key == "k" or not s.timed_apart)
    table = declare(job, s, r, key, names, {})
    columns = {name: name for name in table.fields if name != SPARE} if r.random() < 0.25 else None
    # Omit `columns` for a stream of updates: with that option, `:into` would treat a delete as an
    # ordinary record.
    columns = None if s.coalesced else columns
    if r.random() < 0.1:
        job.use("view", "query", "query.sql")
        job.lines.append(f'view "v{table.var}" [[ select * from {table.var} ]]')
        job.lines.append(f'query "q{table.var}" {{ sql = "select * from v{table.var}" }}')
    return write_into(job, copied_singly(job, s, table), table, columns).but(before=s)


@rule("into", after=("Aggregated",))
def into_results(job, s, r):
    if s.extra.is_stream:
        return into(job, s.but(kind="Stream"), r)
    need(not any(f"= {s.var}:into(" in line for line in job.lines))  # an aggregate has one table
    name = job.name("t")
    # Omit the fields that cannot be compared exactly. These are wide decimals, and the results of
    # `first` and `:lag` (names that begin with "p"), which are converted when stored in a column.
    columns = {n: k for n, k in s.fields.items() if n[0] != "p" and k != "decimal"}
    columns = {n: k for n, k in columns.items() if not isinstance(k, list)}
    rows = [{n: x.value[n] for n in columns} for x in s.records] if s.modelled else None
    own = s.keys[0] if s.keys in (("k",), ("key",)) else None
    job.outputs.append(Output(name, "table", rows, columns, key_column=own))
    return job.call(s, "into", name, kind="End")


def _verbs(table, key, n, lua):
    """Returns the source code of each table action. With `lua`, the code is for use inside a Lua
    function."""
    k, v = (f"v.{key}", f"v.{n} % 10") if lua else (f'"{key}"', f'"{n} % 10"')
    t = f"ctx.db.{table.var}" if lua else table.var
    return {
        "put": [f"{t}:put {{ {key} = {k}, total = {v} }}"],
        "add": [f"{t}:add({k}, {{ total = {v} }})"],
        "delete": [f"{t}:delete({k})"],
        "patch": [f"{t}:add({k}, {{ total = 0 }})", f"{t}:patch({k}, {{ total = {v} }})"],
        "insert": [f"{t}:delete({k})", f"{t}:insert {{ {key} = {k}, total = {v} }}"],
    }


@rule("match")
def match(job, s, r):
    need(not s.changelog or s.versions)
    s, key, n = as_events(s), s.pick(r, "key"), s.pick(r, "int")
    job.mixes_keys |= key not in ("k", "key")
    need(key == "k" or not s.timed_apart)
    table = declare(job, s.but(fields={key: "key", "total": "int"}), r, key, ["total"], {})
    lua = r.random() < 0.5
    texts = _verbs(table, key, n, lua)
    verbs = ["add"] * 3 if r.random() < 0.4 else r.choices(sorted(texts), k=3)
    job.use(*verbs)
    cases = {
        case: function(" ".join([*texts[verb], "return v"])) if lua else list(map(Lua, texts[verb]))
        for case, verb in zip(("c0", "c1", "c2"), verbs)
    }
    rows = _Rows(table)
    for x in s.records:
        verb, k, total = verbs[x.value[n] % 3], x.value[key], x.value[n] % 10
        total += rows[k]["total"] if verb == "add" and k in rows else 0
        rows.write(x, k, None if verb == "delete" else {key: k, "total": total})
    known = _last_write_is_known(s, key)
    _observe(job, table, rows, known or s.modelled and set(verbs) == {"add"})
    extra = Written(table, rows.changes, known and not {"patch", "insert"} & set(verbs))
    s = job.call(s, "match", f"'c' .. coalesce({n} % 3, 9)", extra=extra, records=s.records * lua)
    job.lines[-1] += f" {to_lua(cases)}"
    return s


@rule("changes")
def table_changes(job, s, r):
    need(s.word in ("into", "match") and isinstance(s.extra, Written))
    need(job.options.get("edition") == 4 or "time" not in job.used)  # the rule change-times
    table, changes, modelled = s.extra
    latest = r.random() < 0.2 or None
    coalesced = bool(latest) or s.changelog or s.order == "none"
    coalesced |= s.regrouped or s.held and (table.key not in ("k", "key") or job.mixes_keys)
    records = changes
    if coalesced:
        records = [x for x in {x.key: x for x in changes}.values() if x.value]
    new = {"fields": table.fields, "records": records, "coalesced": coalesced, "changelog": False}
    new |= {"keys": ("key",), "key_kinds": (table.fields[table.key],), "extra": table}
    new |= {"tombstones": s.word == "match" or s.changelog, "modelled": modelled}
    new |= {"window_key": False, "plain_key": True}
    new |= {"order": s.order if s.order == "total" else "none"}
    return job.call(s.but(var=table.var), "changes", options={"latest": latest}, **new)
