# SPDX-License-Identifier: Apache-2.0
"""Generates sources and input: few keys, edge values, out-of-order times, gaps and tombstones.

No record is late: each is within its source's `disorder` of all earlier arrivals. Records arrive in
the order in which the engine would merge a backlog of the same partitions, so the job sees the same
sequence under every input schedule.
"""

import json
import random
from typing import NamedTuple

from random_job_builder import (
    CODECS,
    DAY,
    HOUR,
    MINUTE,
    SECOND,
    START,
    Record,
    Stream,
    duration,
    function,
    need,
)
from random_record_value_forms import Lua, lua_string, parse_json, to_json, to_lua

KEYS = ("a", "b", "c")
# Values for pass-through fields: PLAIN ones survive conversion to Lua, AWKWARD ones do not.
PLAIN = ["null", "null", "7", "true", '"Tromsø"', '""', '{"x":null,"y":[1,null]}', "[]"]
PLAIN += ['"2026-03-05T10:00:00.123456+01:00"', "9007199254740993"]
AWKWARD = ["14.7600", "0.12345678901234567890", "123456789012345678901234567890", "1E3", "-0.0"]
AWKWARD += ["99999999999999.99", '{"x":1.10,"y":{"z":null}}', "[2.50,{}]", "1.0", "{}"]
PLAIN, AWKWARD = ([parse_json(text) for text in texts] for texts in (PLAIN, AWKWARD))
FIELDS = {"k": "key", "g": "key", "id": "int", "n": "int", "t": "int", "l": "list"}
UNCHANGED = "__debezium_unavailable_value"


class Input(NamedTuple):
    topic: str
    record: Record
    partition: int
    timestamp: int
    value: str  # the record's value as Lua source
    options: dict

    @property
    def name(self):
        return self.topic, self.record.arrival[1]


def _times(r, count, residue):
    """Returns ascending times that hit window boundaries and include idle gaps."""
    at, times = START + 10 * SECOND + residue, []
    for _ in range(count):
        silent = r.random() < 0.15
        at += r.choice((45, 100, 200)) * SECOND if silent else r.choice((1, 2, 5, 10, 20)) * 500
        times.append(at)
    return times


def _marks(job, r, fields, raw):
    if job.codec:
        pools = {name: job.codec.SAMPLES[kind] for name, kind in fields.items()
                 if name[0] == "m"}
        return {
            name: r.choice([v for v, plain in pool.items() if raw or plain is not ...])
            for name, pool in pools.items()
        }
    pool = PLAIN + AWKWARD if raw else PLAIN
    return {name: r.choice(pool) for name in fields if name[0] == "m" and r.random() < 0.85}


def _records(job, r, s, shuffle, partitions, raw, pool):
    """Returns (record, partition) in the order of arrival."""
    times = _times(r, r.randint(4, 12 if job.sources == 1 else 8), job.sources - 1)
    times.sort(key=lambda t: t + r.uniform(0, shuffle))
    if s.extra == "loaded":
        times[:0] = [START + (i + 1) * SECOND + job.sources for i in range(len(KEYS))]
    if s.extra == "stragglers":
        times += [START - 3 * HOUR + i * SECOND for i in range(4)]
    newest, out = {}, []
    for i, time in enumerate(times):
        key = KEYS[i] if s.extra == "loaded" and i < len(KEYS) else r.choice(KEYS)
        if i > len(KEYS) and time > START and r.random() < 0.1:
            time, (key,) = out[-1][0].time, out[-1][0].key
        partition = KEYS.index(key) % partitions
        newest[partition] = max(time, newest.get(partition, time))
        value = {"k": key, "g": r.choice("ab"), "id": job.sources * 100 + i, "n": r.randint(-2, 9)}
        value |= {"t": time, "l": [r.randint(0, 9) for _ in range(r.choice((0, 1, 1, 2)))]}
        value |= _marks(job, r, s.fields, raw) | ({"o": r.choice(pool)} if pool else {})
        if s.changelog and s.extra != "loaded" and r.random() < 0.2:
            value = None
        arrival = (newest[partition], i)
        out.append((Record(value, (key,), time, arrival, f"h{i}", time < START), partition))
    return sorted(out, key=lambda x: x[0].arrival)


def _as_lua(job, s, value, raw):
    if value is None:
        return "nil"
    if raw:
        return lua_string(job.codec.encode(job, s.fields, value) if job.codec
                          else to_json(value).encode())
    if job.codec:
        value = value | {m: job.codec.SAMPLES[s.fields[m]][value[m]]
                         for m in s.marks()}
    return to_lua(value)


def _input(job, s, topic, x, partition, form, raw, timed):
    stamp = x.arrival[0] if timed else x.time
    if form == "outbox":
        row = {"id": f"e{x.arrival[1]}", "aggregateid": x.key[0], "payload": x.value}
        return Input(topic, x, partition, stamp, to_lua(row), {})
    if form == "payload":
        row = {"aggregateid": x.key[0], "h": x.header, "payload": _as_lua(job, s, x.value, True)}
        return Input(topic, x, partition, stamp, to_lua(row), {})
    send = {"key": x.key[0], "headers": {"h": x.header}, "partition": partition or None}
    send["raw"] = raw and form not in ("text", "bytes") and x.value is not None or None
    return Input(topic, x, partition, stamp, _as_lua(job, s, x.value, raw), send)


def _as_change_events(r, inputs, options, truncated):
    """Rewrites a JSON changelog and its options as Debezium's. An update has the placeholder for
    the fields that it leaves unchanged. The tombstones in `truncated` become one truncate. An
    update is sometimes followed by earlier versions of its row, as from a restarted connector."""
    placeholder = r.choice((None, "?same"))
    options |= {"format": "debezium", "placeholder": placeholder}
    options["types"] = {name: "plain" for name, kind in FIELDS.items() if kind == "int"}
    rows, sent = {}, {}
    for lsn, x in enumerate(inputs):
        before, after = rows.get(x.record.key), x.record.value
        rows[x.record.key] = after
        if after is None:
            sent.pop(x.record.key, None)  # a deleted row would come back until its delete does
        if x.record in truncated:
            if x.record == truncated[0]:
                event = {"op": "t", "source": {"table": x.topic, "lsn": lsn}}
                yield x._replace(value=lua_string(to_json(event).encode()),
                                 options=x.options | {"raw": True, "key": None})
            continue
        if after is None and before is not None and r.random() < 0.5:
            yield x  # a tombstone whose delete event has been compacted away
            continue
        same = [n for n in after or () if n != "t" and n in (before or ())
                and to_json(after[n]) == to_json(before[n])]
        event = {"op": "d" if after is None else "u" if before else r.choice("ccr"),
                 "after": after and after | dict.fromkeys(same, placeholder or UNCHANGED),
                 "source": {"table": x.topic, "lsn": lsn}}
        send = x.options | {"raw": True, "key": to_json({"k": x.record.key[0]})}
        x = x._replace(value=lua_string(to_json(event).encode()), options=send)
        yield x
        if after is not None and event["op"] != "r":
            earlier = sent.setdefault(x.record.key, [])
            if r.random() < 0.4:
                yield from (x._replace(value=value) for value in earlier)
            earlier.append(x.value)


def _with_truncate(r, s, records):
    """Sometimes replaces a record with the tombstones of a truncate, in the order of their keys.
    Returns all records, and those tombstones."""
    if not records or s.extra or s.partitioned or r.random() < 0.3:
        return records, []
    at = r.randrange(len(records))
    last = {x.key: x for x, _ in records[:at]}
    deleted = [records[at][0]._replace(key=key, value=None)
               for key in sorted(last) if last[key].value]
    if not deleted:
        return records, []
    return records[:at] + [(x, 0) for x in deleted] + records[at + 1:], deleted


def _schema(job, r, s, form, topic):
    """Returns the options that specify the topic's encoding."""
    if job.codec:
        options, _ = job.codec.declare(job, r, topic, s.fields, False)
        if r.random() < 0.2:
            options, s.plain_key = options | job.codec.declare_key(job, r, topic), False
        return options
    if form == "json-schema":
        types = {"key": "string", "int": "integer", "list": "array"}
        members = {n: {"type": types[k]} if k in types else {} for n, k in s.fields.items()}
        text = {"type": "object", "properties": members, "required": list(FIELDS)}
        job.files[f"{topic}-value.json"] = json.dumps(text)
        return {"schema": f"{topic}-value", "format": form, "check": r.choice(("all", "types"))}
    if form == "inline":
        types = {"key": "text", "int": "integer", "list": ["integer"], "json": "any?"}
        job.use("schema")
        members = to_lua({name: types[kind] for name, kind in s.fields.items()})
        return {"schema": Lua(f'schema "{topic}" {members}')}
    return {"format": r.choice((None, form)) if form == "json" else form}


def _write(job, word, topic, options):
    job.use(word)
    if word == "from":
        call = f'from("{topic}", {to_lua(job.settings(word, options))})'
    else:
        place = {"sqlite": "unused.db"} if word == "from.outbox" else {"postgres": "env:UNUSED"}
        place |= {"table": topic, "name": topic}
        call = f"{word}({to_lua(job.settings(word, place | options))})"
    var = job.name("s")
    job.lines.append(f"local {var} = {call}")
    return var


def source(job, r, changelog=None, shape=None, word="from", field=(None, None)):
    """Adds a source to the job. With `shape` "stragglers", its input ends with late records. With
    "loaded", its input begins with a row for every key. `field` is the type and the possible values
    of an additional field `o`; as text, it gets an inline schema."""
    added, pool = field
    stragglers = shape == "stragglers"
    need(job.sources < 3)
    job.sources += 1
    topic = job.name("in")
    changelog = r.random() < 0.15 if changelog is None else changelog
    changelog = changelog if word == "from" else word == "from.table"
    forms = ["json"] * 7 + ["inline", "msgpack", "json-schema"]
    forms += [] if changelog or stragglers else ["text", "text", "bytes"]
    forms = {"from": forms, "from.table": ["json", "inline"], "from.outbox": ["outbox"]}[word]
    forms += ["payload"] * (word == "from.outbox" and job.language.has("from.outbox.value"))
    form = job.recipe.format if job.codec else "inline" if added == "key" else r.choice(forms)
    need(word == "from" or not job.codec)
    wrapped = form in ("text", "bytes")
    raw = wrapped or job.language.sends_raw and form in ("json", "inline", "payload", *CODECS)
    kinds = r.sample(sorted(job.codec.MARKS), 2) if job.codec else ("json", "json")
    marks = {f"m{kind}" if job.codec else f"m{i}": kind for i, kind in enumerate(kinds)}
    s = Stream("", word, FIELDS | marks | ({"o": added} if added else {}), [], changelog=changelog)
    shuffle = 0 if changelog or r.random() < 0.7 else r.choice((3, 12)) * SECOND
    s.slack = 0 if r.random() < 0.85 else 2 * SECOND
    s.disorder, s.extra = shuffle + s.slack, shape
    timed = word == "from.outbox" or not wrapped and r.random() < 0.6
    partitions = 1 if stragglers or word != "from" else r.choice((1, 1, 2, 3))
    s.partitioned = partitions > 1
    records = _records(job, r, s, shuffle, partitions, raw, pool)
    records = [x for x in records if (topic, x[0].arrival[1]) not in job.recipe.dropped]
    idle = r.choice((None, None, None, "5s", "2m", False))
    idle = None if idle is False and (changelog or wrapped or word == "from.outbox") else idle
    time = "payload.t" if form == "outbox" else "t" if timed else None
    options = {"time": time, "disorder": duration(s.disorder or None)}
    options |= {"idle": idle, "ahead": r.choice((None, None, None, "1d"))}
    if word == "from":
        options |= _schema(job, r, s, form, topic) | {"changelog": changelog or None}
        options |= r.choice(({}, {}, {"from": "earliest"}, {"on_gap": "stop"}))
    elif form == "inline":
        options |= _schema(job, r, s, form, topic)
    elif form == "payload":
        options |= {"value": "payload", "headers": ["h"]}
    elif form == "outbox" and job.language.has("from.outbox.value"):
        options["value"] = r.choice((None, "row"))
    if form == "outbox":
        records = [(x._replace(header=None), partition) for x, partition in records]
    wrapping = random.Random(f"{job.recipe.seed} {topic}")
    is_debezium = (word == "from" and changelog and form in ("json", "inline")
                   and wrapping.random() < 0.4 and job.language.has("from.format=debezium"))
    records, truncated = _with_truncate(wrapping, s, records) if is_debezium else (records, [])
    inputs = [_input(job, s, topic, x, part, form, raw, timed) for x, part in records]
    if is_debezium:
        inputs = list(_as_change_events(wrapping, inputs, options, truncated))
        job.mixes_keys |= bool(truncated)
    s.var = _write(job, word, topic, options)
    job.inputs += inputs
    job.has_stragglers |= stragglers
    job.reads_changelog |= changelog
    s.records, s.extra = [x for x, _ in records], None
    if changelog:
        s.versions = s.records
        s.records = [x for x in {x.key: x for x in s.versions}.values() if x.value is not None]
    if form == "outbox":
        return job.call(s, "map", function("return v.payload"))
    if wrapped:
        return job.call(s, "map", function(f"return json(tostring(v.{form}))"))
    if idle is False:
        return _end_by_record(job, s, topic, partitions, raw, records)
    return job.keep(s)


def _end_by_record(job, s, topic, partitions, raw, records):
    """Sends a final record to each partition to advance the watermark, which a source without
    `idle` needs. The job drops these records."""
    need(records)
    for partition in range(partitions):
        time = START + 2 * HOUR + partition * MINUTE + job.sources
        value = records[0][0].value | {"id": -1, "t": time}
        x = Record(value, ("end",), time, (time, -1))
        send = {"key": "end", "partition": partition or None, "raw": raw or None}
        job.inputs.append(Input(topic, x, partition, time, _as_lua(job, s, value, raw), send))
    job.ends_by_record = True
    return job.call(s, "where", "id > 0")


def ticks(job, r):
    """Adds an `every` source, with fields computed from the time, since a tick has none."""
    job.use("every")
    job.sources += 1
    job.has_ticks = job.mixes_keys = True
    s = Stream(job.name("s"), "every", {}, [], order="key")
    job.lines.append(f'local {s.var} = every "30m"')
    times = range(START + 30 * MINUTE, START + job.horizon + 1, 30 * MINUTE)
    records = [Record({"k": "a", "n": t // DAY % 5}, (None,), t) for t in times]
    columns = {"k": "'a'", "n": f"$time // {DAY} % 5"}
    s = job.call(s, r.choice(("select", "set")), columns, fields={"k": "key", "n": "int"})
    job.streams.pop()  # remove the unkeyed stream, so that no later step picks it
    records = [x._replace(key=("a",)) for x in records]
    new = {"keys": ("k",), "plain_key": False}
    return job.call(s, "by", "k", records=records, **new)
