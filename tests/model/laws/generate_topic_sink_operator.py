# SPDX-License-Identifier: Apache-2.0
"""The rule for `:to`, in each format."""

import json

from generate_random_input import KEYS as ROUTES
from generate_stateless_operators import mapped
from generate_table_writes import Table, into_results
from random_job_builder import Output, Stream, need, rule


def _encoding(job, s, r, topic):
    """Returns the format, the options that choose it, and the schema of a binary format."""
    if job.codec:
        return job.recipe.format, *job.codec.declare(job, r, topic, s.fields, True)
    form = r.choice(["json"] * 10 + ["msgpack", "json-schema"])
    if form == "json-schema":
        job.files[f"{topic}-value.json"] = json.dumps({"type": "object"})
        return form, {"schema": f"{topic}-value", "format": form}, None
    return form, {"format": form}, None


def mirrored_table(job, s, r):
    """If the stream is the unmodified changelog of a table, returns that table's name."""
    if s.word != "changes":
        return None
    if isinstance(s.extra, Table):
        return s.extra.var
    assert isinstance(s.extra, Stream)
    into_results(job, s.extra, r)
    return job.outputs[-1].name


def _as_text(job, s, r, topic):
    form, name = r.choice(("text", "bytes")), s.pick(r, "key")
    records = [x._replace(value={form: x.value[name]}) for x in s.records]
    job.outputs.append(Output(topic, form, records if s.modelled else None))
    job.call(job.call(s, "select", {form: name}), "to", topic, options={"format": form})
    job.streams.pop()


def last_of_each_key(records):
    """Returns the latest row of each key, and whether the manual says which those are. It does not
    specify the winner among equal times."""
    known = len({(x.key, x.time) for x in records}) == len(records)
    return list({x.key: x for x in sorted(records, key=lambda x: x.time)}.values()), known


def _route(job, s, r):
    """Returns the options of a computed topic, or none."""
    plain = not (s.coalesced or s.word == "changes" or s.tombstones and not s.changelog)
    if not (plain and s.named("key") and job.language.has("to.route")) or r.random() >= 0.15:
        return {}
    return {"route": s.pick(r, "key"), "max_topics": r.choice((None, len(ROUTES) + 1))}


@rule("to")
def to(job, s, r):
    topic, by_key = job.name("out"), s.changelog or s.coalesced
    events = not by_key and not s.tombstones and s.word != "changes"
    if events and not job.codec and r.random() < 0.03:
        _as_text(job, s, r, job.name("out"))
    form, options, schema = _encoding(job, s, r, topic)
    records, text_key = s.records, s.text_key and not s.window_key
    ordered = s.order != "none" and not by_key
    if events and s.named("key") and r.random() < 0.15:
        key = options["key"] = s.pick(r, "key")
        records = [x._replace(key=(x.value[key],)) for x in records]
        text_key, ordered = True, s.order == "total"
        job.mixes_keys = True
    if events and s.named("key") and r.random() < 0.1:
        options["headers"] = {"other": s.pick(r, "key")}
    if schema and text_key and r.random() < 0.2:
        options |= job.codec.declare_key(job, r, topic)
    if schema:
        records = mapped(s.but(records=records),
                         lambda v: job.codec.with_defaults(s.fields, v))
    need(s.keys or not by_key)
    options |= _route(job, s, r)
    parts = {topic: records}
    if route := options.get("route"):
        parts = {f"{topic}.{name}": [x for x in records if x.value[route] == name]
                 for name in ROUTES}
        need(sum(map(len, parts.values())) == len(records))
    for name, part in parts.items():
        rows, known = last_of_each_key(part) if s.changelog else (part, True)
        output = Output(name, form, rows if s.modelled and known else None, s.fields, schema,
                        by_key, ordered)
        output.text_key, output.mirrors = text_key, mirrored_table(job, s, r)
        job.outputs.append(output)
    return job.call(s, "to", f"{topic}.*" if route else topic, options=options)
