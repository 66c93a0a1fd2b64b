# SPDX-License-Identifier: Apache-2.0
"""A family of jobs: a function on one source writes the table of another source's temporal join.

Mostly a third source writes it too, with `:into`. The join must wait for every writer, so that it
finds the same versions whichever source arrives first. A version that arrives behind the watermark
must be counted as late if it changes a result.
"""

import generate_random_input
import random_job_input_schedules
from generate_table_writes import declare
from random_job_builder import Output, function
from random_record_value_forms import Lua


def _write_by_function(job, s, r, table):
    put = f"ctx.db.{table.var}:put {{ k = {r.choice(('v.k', 'ctx.key'))}, id = v.id }}"
    if r.random() < 0.5:
        job.call(s, "map", function(put), kind="End")
    else:
        job.call(s, "process", options={"state": {"n": 0}, "on": function(put)}, kind="End")


def temporal(job, r):
    """Writes the whole job."""
    roles = ["reader", "function", *["into"] * (r.random() < 0.75)]
    r.shuffle(roles)  # the order of the sources, also of their arrival in the schedule `apart`
    shapes = {"into": r.choice(((False, None), (True, "loaded")))}
    sources = {x: generate_random_input.source(job, r, *shapes.get(x, (False,))) for x in roles}
    job.paces.append(random_job_input_schedules.apart)
    s = sources.pop("reader")
    unmarked = s.but(fields={"k": "key", "id": "int"})
    table = declare(job, unmarked, r, "k", ["id"], {"history": "90d"})
    _write_by_function(job, sources["function"], r, table)
    if "into" in sources:
        job.call(sources["into"], "into", Lua(table.var))
    versions = sorted((x for w in sources.values() for x in w.versions or w.records),
                      key=lambda x: x.time)
    on, name, found = r.choice(("k", "k", "g")), job.name("j"), job.name("c")
    # A key's last version can arrive at any time without changing the order of the key's writes.
    lasts = [x for x in versions if sum(y.key == x.key and y.time >= x.time for y in versions) == 1]
    needed = [x for x in lasts
              if any(x.key == (y.value[on],) and x.time < y.time for y in s.records)]
    job.may_lag = {(x.key, x.time) for x in needed or lasts} - {(x.key, x.time) for x in s.records}
    job.paces.append(random_job_input_schedules.behind)
    # Without the other keys a writer may never get a record, and is awaited beyond the run's end.
    keys = [{x.key for x in w.versions or w.records} for w in sources.values()]
    job.mixes_keys |= on == "g" or any(x.key not in known for x in s.records for known in keys)
    # The wait is longer than the whole input, so no writer lags by more.
    options = {"as": name, "on": on, "kind": "left", "at": "$time", "wait": "1d"}
    s = job.call(s, "join", Lua(table.var), options=options, held=True)
    records = []
    for x in s.records:
        ids = [y.value["id"] for y in versions if y.key == (x.value[on],) and y.time <= x.time]
        records.append(x._replace(value={"id": x.value["id"], found: ids[-1] if ids else None}))
    s = job.call(s, "select", {"id": "id", found: f"{name}.id"}, records=records)
    topic = job.name("out")
    job.outputs.append(Output(topic, "json", records, ordered=True, text_key=True))
    return job.call(s, "to", topic, options={"format": "json"}, kind="End")
