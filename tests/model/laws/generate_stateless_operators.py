# SPDX-License-Identifier: Apache-2.0
"""Rules for the operators that handle one record at a time, without state."""

from random_job_builder import SECOND, function, need, rule
from random_record_value_forms import Lua, to_lua


def mapped(s, f):
    return [x if x.value is None else x._replace(value=f(x.value)) for x in s.records]


def condition(job, s, r, word):
    """Returns the arguments of a condition, and the same condition in Python."""
    name, modulus = s.pick(r, "int"), r.choice((2, 3, 4))
    forms = [[f"{name} % {modulus} ~= 1"], [function(f"return v and v.{name} % {modulus} ~= 1")]]
    if word == "where":
        forms.append([f"{name} % ? ~= 1", modulus])
    args = forms[0] if s.tombstones else r.choice(forms)
    if len(args) == 2 and r.random() < 0.5:
        job.use("param", "param.default")
        args[1] = Lua(f'param("{job.name("q")}", {modulus})')
    return args, lambda x: x.value is not None and x.value[name] % modulus != 1


@rule("where")
def where(job, s, r):
    args, test = condition(job, s, r, "where")
    if s.tombstones:
        args[0] = f"coalesce({args[0].split()[0]} % 1 == 0, false) and {args[0]}"
    return job.call(s, "where", *args, records=list(filter(test, s.records)), tombstones=False)


@rule("split")
def split(job, s, r):
    args, test = condition(job, s, r, "split")
    first = job.call(s, "split", *args, records=list(filter(test, s.records)))
    rest = job.keep(first.but(var=job.name("s"), records=[x for x in s.records if not test(x)]))
    job.lines[-1] = job.lines[-1].replace(" = ", f", {rest.var} = ", 1)
    job.spare.append(rest)
    return first


def _computed(job, s, r):
    name, source = job.name("c"), s.pick(r, "int")
    return name, source, lambda v: {name: v[source] % 7 * 2 + 1}


def _renamed(job, s, r):
    """Picks at most one pass-through field to rename, and returns {new name: old name}."""
    return {job.name("m"): r.choice(s.marks())} if s.marks() and r.random() < 0.5 else {}


@rule("select")
def select(job, s, r):
    name, source, compute = _computed(job, s, r)
    kept = [f for f in s.fields if f in ("k", "key", "l") or r.random() < 0.75]
    moved = {f: f for f in kept} | _renamed(job, s, r)
    parts = [to_lua(old) if new == old else f'{new} = "{old}"' for new, old in moved.items()]
    text = "{ " + ", ".join([*parts, f'{name} = "{source} % 7 * 2 + 1"']) + " }"
    fields = {new: s.fields[old] for new, old in moved.items()} | {name: "int"}
    records = mapped(s, lambda v: {n: v[o] for n, o in moved.items() if o in v} | compute(v))
    return job.call(s, "select", Lua(text), fields=fields, records=records)


@rule("set")
def set_fields(job, s, r):
    name, source, compute = _computed(job, s, r)
    moved = _renamed(job, s, r)
    fields = s.fields | {new: s.fields[old] for new, old in moved.items()} | {name: "int"}
    records = mapped(s, lambda v: v | {n: v[o] for n, o in moved.items() if o in v} | compute(v))
    columns = moved | {name: f"{source} % 7 * 2 + 1"}
    return job.call(s, "set", columns, fields=fields, records=records)


@rule("map")
def map_records(job, s, r):
    name, source, compute = _computed(job, s, r)
    value = f"v.{source} % 7 * 2 + 1"
    bodies = [
        f"return with(v, {{ {name} = {value} }})",
        f"local c = copy(v) c.{name} = {value} return c",
    ]
    if not s.changelog:
        bodies.append(f"ctx:emit(with(v, {{ {name} = {value} }}))")
    body, records = r.choice(bodies), mapped(s, lambda v: v | compute(v))
    if r.random() < 0.3:
        body = f"if v.{source} % 4 == 1 then return nil end {body}"
        records = [x for x in records if x.value[source] % 4 != 1]
    return job.call(s, "map", function(body), fields=s.fields | {name: "int"}, records=records)


def _expanded(s, name, elements):
    records = [
        x._replace(value=x.value | {name: e}) for x in s.records for e in elements(x.value) or ()
    ]
    return {"fields": s.fields | {name: "int"}, "records": records}


@rule("flatmap")
def flatmap(job, s, r):
    name, source = job.name("c"), s.pick(r, "int")
    body = f"local out = {{}} for i = 1, v.{source} % 3 do out[i] = with(v, {{ {name} = i }}) end"
    changes = _expanded(s, name, lambda v: range(1, v[source] % 3 + 1))
    return job.call(s, "flatmap", function(body + " return out"), **changes)


@rule("explode")
def explode(job, s, r):
    source = s.pick(r, "list", "list?")
    if r.random() < 0.3:
        return job.call(s, "explode", source, **_expanded(s, source, lambda v: v.get(source)))
    name = job.name("c")
    job.use("explode.element")
    return job.call(s, "explode", source, name, **_expanded(s, name, lambda v: v.get(source)))


@rule("time")
def time(job, s, r):
    shift = -s.slack if s.slack else r.choice((0, 2 * SECOND))
    records = [x._replace(time=x.time + shift) for x in s.records]
    job.needs_disorder |= shift < 0
    text = f"$time {'-' if shift < 0 else '+'} {abs(shift)}"
    return job.call(s, "time", text, records=records, slack=0, ahead=s.ahead or shift > 0)


def rekey(job, s, names):
    records = [x._replace(key=tuple(x.value[n] for n in names)) for x in s.records]
    same = len(names) == 1 and names[0] in ("k", "key") and not job.mixes_keys
    job.mixes_keys |= not same
    order = "none" if s.order == "key" and not same else s.order
    kinds = tuple(s.fields[name] for name in names)
    new = {"keys": names, "key_kinds": kinds, "plain_key": False, "order": order}
    new |= {"window_key": False, "regrouped": s.regrouped or s.held and not same}
    return job.call(s, "by", *names, records=records, **new)


@rule("by")
def by(job, s, r):
    names = [s.pick(r, "key")]
    if r.random() < 0.25:
        names = sorted({*names, s.pick(r, "key", "int")}, reverse=True)
    return rekey(job, s, tuple(names))


@rule("name", after=("Stream", "Window", "Aggregated"))
def name_state(job, s, r):
    need(s.word not in ("name", "late"))
    return job.call(s, "name", job.name("named"))
