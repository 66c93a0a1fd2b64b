# SPDX-License-Identifier: Apache-2.0
"""The rule for a family of jobs: some records of a source write a table, and the others look it up.

A lookup is a `:join` or a function with `ctx.db`, and reads the table or a materialized view of it.
The table may have a `ttl`, and a decimal and a binary column, which a function compares or
publishes. Nothing else in such a job needs to mention those types.
"""

import base64

import generate_random_input
import random_job_input_schedules
from generate_stateless_operators import mapped
from generate_table_writes import copied_singly, copy_as_view, declare, write_into
from random_job_builder import Output, duration, function, need, rule
from random_record_value_forms import Lua

OTHER_SOURCE_SHARE = 0.08  # another source writes the table, which `leat check` must warn of
RECORD_KEY_SHARE = 0.85  # `k` is spelled as the record's key, so the plan shows that it is
SEALS = (b"wax", b"long enough\xc3", b"\x00\xff\xfe")  # text, nearly text, and not text
# What a function makes of a row, in Lua and in Python.
PLAIN_READS = {"row.id": lambda row: row["id"]}
EQUALITIES = {
    "row.amount == 0": lambda row: row["n"] % 2 == 0,
    "row.amount ~= 1": lambda row: row["n"] % 2 != 1,
    "row.amount == row.n % 2": lambda row: True,
}
TYPED_READS = {
    "row.amount > 0": lambda row: row["n"] % 2 > 0,
    "row.amount": lambda row: f"{row['n'] % 2}.00",
    "row.seal": lambda row: _base64(SEALS[row["id"] % 3]),
    "row.seal == 'wax'": lambda row: row["id"] % 3 == 0,
    "#row.seal": lambda row: len(SEALS[row["id"] % 3]),
}


def _base64(data):
    return base64.b64encode(data).decode()


def _branch(job, s, remainder):
    records = [x for x in s.records if x.value["id"] % 2 == remainder]
    return job.call(s, "where", f"id % 2 == {remainder}", records=records)


def _write(job, s, r, key, ttl, is_typed):
    """Writes the stream into a new table, and returns that."""
    types = {"amount": r.choice(("decimal(10,2)", "DECIMAL(10,2)", "Decimal(10,2)")),
             "seal": r.choice(("blob", "BLOB", "Blob", "Blob"))} if is_typed else {}
    if is_typed:
        first, second, third = map(_base64, SEALS)
        seal = f"id % 3 == 0 and '{first}' or id % 3 == 1 and '{second}' or '{third}'"
        s = job.call(s, "set", {"amount": "(n + 2) % 2", "seal": f"unbase64({seal})"})
    settings = {"ttl": f"{duration(ttl)} after t" if ttl else None}
    table = declare(job, s, r, key, ["n", "id"], settings, types)
    write_into(job, s if is_typed else copied_singly(job, s, table), table, None)
    return table


def _read(job, s, r, source, on, is_typed):
    """Adds the lookup. Returns its stream, and a function that gives a record's new fields."""
    if not is_typed and r.random() < 0.6:
        name, found = job.name("j"), job.name("c")
        s = job.call(s, "join", Lua(source), options={"as": name, "on": on, "kind": "left"})
        s = job.call(s, "select", {"id": "id", found: f"{name}.id"})
        return s, lambda row: {found: row["id"]}
    reads = PLAIN_READS | EQUALITIES | TYPED_READS
    typed = [r.choice(sorted(EQUALITIES)), *r.sample(sorted(TYPED_READS), 2)] if is_typed else []
    chosen = {job.name("c"): text for text in [*PLAIN_READS, *typed]}
    fields = ", ".join(f"{name} = {text}" for name, text in chosen.items())
    body = f"local row = ctx.db.{source}:get({'ctx.key' if on == '$key' else f'v.{on}'}) "
    body += f"return row and {{ id = v.id, {fields} }} or {{ id = v.id }}"
    s = job.call(s, "map", function(body))
    return s, lambda row: {name: reads[text](row) for name, text in chosen.items()}


@rule("lookup")
def lookup(job, s, r):
    need(s.order == "total" and not s.changelog)
    key, on = r.choice([("k", "k")] * 9 + [("k", "g"), ("g", "k"), ("g", "g")])
    job.mixes_keys |= "g" in (key, on)
    ttl, is_typed = r.choice((None, None, 7250, 40250)), r.random() < 0.5
    writer = s
    if r.random() < OTHER_SOURCE_SHARE:
        writer, ttl = generate_random_input.source(job, r, False), None
        job.paces.append(random_job_input_schedules.apart)
    writes, reads = _branch(job, writer, 0), _branch(job, s, 1)
    need(writes.records and reads.records)
    # A lookup that has failed itself sees the row as of its retry, by design.
    job.may_fail = [writes]
    by_record_key = r.random() < RECORD_KEY_SHARE
    keyed = job.call(writes, "set", {"k": "$key"}) if by_record_key else writes
    table = _write(job, keyed, r, key, ttl, is_typed)
    source = table.var
    if job.language.has("view.materialized") and r.random() < 0.5:
        source = copy_as_view(job, r, table, ["n", "id", *["amount", "seal"] * is_typed])
        if ttl:
            job.entails[2] = 4  # if the view expires late, no model can say when
    spelled = "$key" if by_record_key and on == "k" else on
    s, fields_of = _read(job, reads, r, source, spelled, is_typed)
    rows, found = {}, {}
    for x in sorted(writes.records + reads.records, key=lambda x: x.arrival):
        if x.value["id"] % 2 == 0:
            rows[x.value[key]] = x.value
        elif (row := rows.get(x.value[on])) and not (ttl and row["t"] + ttl < x.time):
            found[x.value["id"]] = fields_of(row)
    records = mapped(s, lambda v: {"id": v["id"]} | found.get(v["id"], {}))
    topic = job.name("out")
    job.outputs.append(Output(topic, "json", records, ordered=True, text_key=True))
    return job.call(s, "to", topic, options={"format": "json"}, kind="End")
