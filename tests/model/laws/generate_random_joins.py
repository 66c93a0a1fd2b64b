# SPDX-License-Identifier: Apache-2.0
"""Rules for operators with two inputs. The second input is a new source or an earlier stream."""

import generate_random_input
from generate_stateless_operators import rekey
from generate_table_writes import declare, write_into
from random_job_builder import SECOND, duration, grouped, need, optional, rule
from random_record_value_forms import Lua

SIDE_STEPS = ([], [], [], ["where"], ["set"], ["map"], ["window", "aggregate", "final"])


def _other(job, s, r):
    earlier = [x for x in job.streams if x.var != s.var and x.changelog == s.changelog]
    earlier = [x for x in earlier if not x.coalesced and not x.tombstones]
    if job.spare and job.spare[-1] in earlier:
        return job.spare.pop()
    diamond = earlier and (job.sources == 3 or r.random() < 0.4)
    other = r.choice(earlier) if diamond else generate_random_input.source(job, r, s.changelog)
    closed = s.word == "final" and r.random() < 0.6
    for word in SIDE_STEPS[-1] if closed else r.choice(SIDE_STEPS):
        other = job.apply(other, word, r)
    return other


def _keyed_alike(job, s, other, r):
    if other.text_key and other.plain_key == s.plain_key:
        return other
    need(not s.plain_key)
    return rekey(job, other, (other.pick(r, "key"),))


def _together(s, other, records, by_arrival):
    """Returns the properties of a stream that combines two streams."""
    total = by_arrival and s.order == other.order == "total" and not s.held and not other.held
    records.sort(key=lambda x: x.arrival if total else x.time)
    return {
        "records": records,
        "order": "total" if total else "none",
        "modelled": s.modelled and other.modelled,
        "known_order": len({x.arrival for x in records}) == len(records),
        "disorder": max(s.disorder, other.disorder),
        "slack": min(s.slack, other.slack),
        "ahead": s.ahead or other.ahead,
        "paired": s.paired or other.paired,
        "partitioned": s.partitioned or other.partitioned,
    }


@rule("merge")
def merge(job, s, r):
    other = _other(job, s, r)
    need(s.text_key)
    other = _keyed_alike(job, s, other, r)
    both = {name: kind for name, kind in s.fields.items() if other.fields.get(name) == kind}
    fields = optional(s.fields | other.fields) | both
    need(all(optional(s.fields).get(n, k) == k for n, k in optional(other.fields).items()))
    new = _together(s, other, s.records + other.records, True)
    new |= {"fields": fields, "keys": s.keys if s.keys == other.keys else ()}
    new["window_key"] = s.window_key or other.window_key
    return job.call(s, "merge", Lua(other.var), other=other, **new)


def _join_stream(job, s, r):
    need(not s.changelog and s.text_key)
    other = _other(job, s, r)
    other = _keyed_alike(job, s, other, r)
    name, kind = job.name("j"), r.choice((None, "inner", "left", "left", "outer"))
    low, high = r.choice(((0, 0), (0, 10), (-5, 5), (-60, 60), (2, 30), (-30, 0)))
    low, high, grace = low * SECOND, high * SECOND, r.choice((0, 0, 3 * SECOND))
    records, matched, right = [], set(), grouped(other.records)
    for x in s.records:
        partners = [y for y in right.get(x.key, ()) if low <= y.time - x.time <= high]
        matched.update(map(id, partners))
        for y in partners:
            when = {"time": max(x.time, y.time), "arrival": max(x.arrival, y.arrival)}
            records.append(x._replace(value=x.value | {name: y.value}, header=None, **when))
        if not partners and kind in ("left", "outer"):
            records.append(x._replace(time=x.time + max(high + grace, 0)))
    for y in other.records if kind == "outer" else ():
        if id(y) not in matched:
            records.append(y._replace(value={name: y.value}, time=y.time + max(grace - low, 0)))
    new = _together(s, other, records, kind in (None, "inner"))
    new["modelled"] &= not job.has_stragglers
    new["paired"] = True
    new["slack"] *= kind in (None, "inner")  # unmatched records are emitted at the watermark
    new["fields"] = (optional(s.fields) if kind == "outer" else s.fields) | {name: other.fields}
    options = {"as": name, "kind": kind, "within": [duration(low), duration(high)]}
    options["grace"] = duration(grace or None)
    return job.call(s, "join", Lua(other.var), options=options, other=other, **new)


def _row_for(x, versions, temporal, ttl):
    seen = [y for y in versions if (y.time <= x.time if temporal else y.arrival < x.arrival)]
    row = seen[-1].value if seen else None
    return None if row and ttl and row["t"] + ttl < x.time else row


def _join_table(job, s, r):
    temporal = r.random() < 0.8 and not s.changelog
    # With `wait`, a record without a matching row would stay in the dead-letter queue. So in that
    # case the table is loaded with a row for every key.
    wait = "1m" if r.random() < (0.8 if temporal else 0.15) and not job.has_stragglers else None
    feed = generate_random_input.source(job, r, True, "loaded" if wait or r.random() < 0.3
                                        else None)
    ttl = None if temporal or wait else r.choice((None, 7250, 40250))
    settings = {"history": "90d" if temporal else None}
    settings["ttl"] = f"{duration(ttl)} after t" if ttl else None
    table = declare(job, feed, r, "k", ["g", "n", "t"], settings)
    written = write_into(job, feed, table, None)
    on = None if s.text_key and r.random() < 0.4 else s.pick(r, "key")
    job.mixes_keys |= on not in (None, "k")
    name, kind = job.name("j"), r.choice((None, "left"))
    modelled = s.modelled and not s.changelog and not job.has_stragglers
    modelled &= bool(wait) or not s.ahead if temporal else s.order == "total" and not s.held
    records, versions = [], grouped(feed.versions)
    for x in s.records:
        key = (x.value[on],) if on else x.key
        row = _row_for(x, versions.get(key, ()), temporal, ttl)
        need(row or not wait)
        if row:
            row = {column: row.get(column) for column in table.fields}
            records.append(x._replace(value=x.value | {name: row}))
        elif kind:
            records.append(x)
    options = {"as": name, "kind": kind, "on": r.choice((on, on and {"k": on})), "wait": wait}
    options["at"] = "$time" if temporal else None
    new = {"records": records, "fields": s.fields | {name: table.fields}, "modelled": modelled}
    new["held"] = s.held or bool(wait and temporal)
    return job.call(s, "join", Lua(table.var), options=options, other=written, **new)


@rule("join")
def join(job, s, r):
    return (_join_table if s.changelog or r.random() < 0.4 else _join_stream)(job, s, r)
