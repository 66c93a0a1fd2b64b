# SPDX-License-Identifier: Apache-2.0
"""The rules for `:http` and `:postgres`.

The requests of an HTTP sink are read back from its reply topic. A sink without one is paused by its
first response, so that its requests can be read from the job's queue.

An append to PostgreSQL has a twin, a topic that gets the same stream. The oracles check the twin,
and the runner checks that PostgreSQL has its records. Mirrors are in generate_table_writes.py.
"""

from generate_topic_sink_operator import last_of_each_key, mirrored_table
from random_job_builder import SQL_TYPES, Copy, Output, need, rule
from random_record_value_forms import to_lua, unmarked

REQUESTS_MAX = 60  # each request that any shard has sent by then needs a response of its own


def _request_options(job, s, r, is_batched):
    """Returns options that change a request, but neither its key nor its body."""
    methods = sorted(x.split("=")[1] for x in job.language.matching("http.method=*"))
    options = {"method": r.choice([None, *(m for m in methods if m != "GET" or not is_batched)])}
    names = [] if is_batched or s.tombstones or s.changelog or s.coalesced else s.named("key")
    if names and r.random() < 0.3:
        options["path"] = f"/items/:{r.choice(names)}"
    if names and r.random() < 0.2:
        options["headers"] = {"other": r.choice(names)}
    if names and "id" in s.named("int") and r.random() < 0.3:
        ids = [x.value["id"] for x in s.records]
        options["id"] = "id" if s.modelled and len(set(ids)) == len(ids) else None
    return options


def _observe(job, s, r, output):
    """Completes an output that gets the stream as JSON, and adds it to the job."""
    records, known = last_of_each_key(s.records) if s.changelog else (s.records, True)
    if s.modelled and known:
        output.expected = [x._replace(header=None,
                                      value=unmarked(x.value) if job.codec else x.value)
                           for x in records]
    output.columns, output.by_key = s.fields, s.changelog or s.coalesced
    output.key_codec = job.codec
    output.ignores_marks = bool(job.codec)  # JSON has no binary encodings to compare
    output.mirrors = mirrored_table(job, s, r)
    job.outputs.append(output)


def _require_sink_changes(job):
    """Gives the job the edition in which a sink gets retractions, and an append no dead letters."""
    need(job.options.get("edition") == 4 or not job.relies_on)
    job.options["edition"] = 4


@rule("http")
def http(job, s, r):
    name, by_key = job.name("sink"), s.changelog or s.coalesced
    if s.changelog:
        _require_sink_changes(job)
    need(s.keys or not by_key)
    form = r.choice(("reply", "reply", "queue"))
    batch = r.choice((None, 3)) if form == "queue" else None
    options = _request_options(job, s, r, bool(batch)) | {"batch": batch}
    if form == "queue":  # 410 pauses the sink, but with path parameters it parks one delivery
        options.pop("path", None)
        job.prelude.append(f't:respond("{name}", {to_lua([410] * REQUESTS_MAX)})')
    else:
        options["reply"] = name
        if job.language.has("http.deletions"):  # a reply has the record, whatever the body is
            options["deletions"] = r.choice((None, "tombstone", "DELETE"))
            options["format"] = r.choice((None, "json")) if options["method"] != "GET" else None
    if form == "reply" and r.random() < 0.2:
        options["accept"] = [402]
        job.prelude.append(f't:respond("{name}", {{ 402, 503, "timeout", 402 }})')
    records, text_key = s.records, s.text_key and not s.window_key
    ordered = s.order != "none" and not by_key
    if not (by_key or s.tombstones or s.word == "changes") and s.named("key") and r.random() < 0.15:
        key = options["key"] = s.pick(r, "key")
        records = [x._replace(key=(x.value[key],)) for x in records]
        text_key, ordered, job.mixes_keys = True, s.order == "total", True
    output = Output(name, form, None, ordered=ordered, text_key=text_key)
    # A delivery has the key of its group, not that of a window's row.
    if s.window_key and (by_key or s.word == "changes"):
        need("window_start" in s.fields)
        output.by_window = s.window_key != "gap"
        if s.window_key == "gap":  # the deletion of a merged session has no body to name it
            need(all(x in s.fields for x in s.keys))
            options["key"] = " .. '/' .. ".join(f"text({x})" for x in (*s.keys, "window_start"))
    _observe(job, s.but(records=records), r, output)
    return job.call(s, "http", name, options=options)


@rule("postgres")
def postgres(job, s, r):
    twin, by_key = job.name("out"), s.changelog or s.coalesced
    columns = s.named(*SQL_TYPES)
    if by_key or s.tombstones or s.word == "changes":
        _require_sink_changes(job)
    # An append gets every version of a row, which the twin does not if rows share a key.
    # receiver_runs.py compares those appends.
    need(columns and (s.keys or not by_key) and (not s.changelog or s.versions))
    output = Output(twin, "json", None, ordered=s.order != "none" and not by_key,
                    text_key=s.text_key and not s.window_key)
    _observe(job, s, r, output)
    job.lines.append(f'local {twin} = {s.var}:to("{twin}", {{ format = "json" }})')
    job.copies.append(Copy(twin, output, columns))
    declared = ", ".join(f"{name} {SQL_TYPES[s.fields[name]]}" for name in columns)
    options = {"table": twin, "columns": declared, "create": r.choice((None, False))}
    return job.call(s, "postgres", "pg", options=options)
