# SPDX-License-Identifier: Apache-2.0
"""Rules for windows, aggregates, and the streams that are read from an aggregate."""

from collections.abc import Callable
from typing import NamedTuple

import aggregate_reference_models
from random_job_builder import DAY, HOUR, SECOND, START, Record, duration, grouped, need, rule
from random_record_value_forms import Lua


class Window(NamedTuple):
    kind: str  # "size" (fixed or hopping), "gap" (session) or "last" (sliding)
    span: int
    assign: Callable | None  # returns (start, end) of each window that contains a time
    grace: str | None
    stragglers: list


class Results(NamedTuple):
    window: Window | None
    changes: list | None  # the result after each input record; None if the model cannot tell
    is_stream: bool  # a sliding window, which yields a stream instead of a table
    order: str  # the ordering guarantee of the aggregate's input (see Stream.order)
    expires: bool = False


def _fixed(size, every, offset):
    def assign(time):
        last = (time - offset) // every * every + offset
        return [(start, start + size) for start in range(last, time - size, -every)][::-1]

    return assign


def _calendar(job, r):
    """Picks a day in Oslo that ends two minutes into the input, or a calendar week or month."""
    need(not job.ends_by_record and not job.has_ticks and not job.has_stragglers)
    size = r.choice(("day", "day", "day", "week", "month"))
    job.horizon = max(job.horizon, {"day": 2, "week": 5, "month": 32}[size] * DAY)
    job.needs_idle = True
    if size == "day":
        return {"size": size, "tz": "Europe/Oslo", "offset": "62m"}, _fixed(DAY, DAY, 120 * SECOND)
    if size == "week":
        return {"size": size}, _fixed(7 * DAY, 7 * DAY, START - 3 * DAY)
    return {"size": size}, lambda time: [(START, START + 31 * DAY)]


@rule("window")
def window(job, s, r):
    need(not s.changelog and all(x.time < START + HOUR for x in s.records) or job.has_ticks)
    kind = r.choice(("size", "size", "size", "gap", "last"))
    span = r.choice((5, 10, 60)) * SECOND
    options, assign = {kind: duration(span)}, None
    if kind == "size" and r.random() < 0.08:
        options, assign = _calendar(job, r)
    elif kind == "size":
        every, offset = r.choice((None, None, span // 2)), r.choice((None, None, 2 * SECOND))
        options |= {"every": duration(every), "offset": duration(offset)}
        assign = _fixed(span, every or span, offset or 0)
    graces = ("1ms", "1ms", "4s") * 2 + (None,) if kind == "last" else (None, None, None, "4s")
    options["grace"] = r.choice(graces)
    extra = Window(kind, span, assign, options["grace"], [x for x in s.records if x.straggler])
    records = [x for x in s.records if not x.straggler]
    return job.call(s, "window", options=options, kind="Window", records=records, extra=extra)


@rule("late", after=("Window",))
def late(job, s, r):
    job.spare.append(job.apply(s, "aggregate", r))
    return job.call(s, "late", kind="Stream", records=s.extra.stragglers, extra=None)


def _sessions(group, gap):
    sessions = []
    for x in group:
        if sessions and x.time < sessions[-1][-1].time + gap:
            sessions[-1].append(x)
        else:
            sessions.append([x])
    return {(xs[0].time, xs[-1].time + gap): xs for xs in sessions}


def groups(records, w):
    """Yields (key, bounds or None, records by time) for each result."""
    for key, group in grouped(sorted(records, key=lambda x: x.time)).items():
        if w is None:
            yield key, None, group
            continue
        windows = _sessions(group, w.span) if w.kind == "gap" else {}
        for x in group if w.kind == "size" else ():
            for bounds in w.assign(x.time):
                windows.setdefault(bounds, []).append(x)
        for bounds, members in windows.items():
            yield key, bounds, members


def _result(s, functions, key, bounds, group):
    value = dict(zip(s.keys, key)) | {name: f.compute(group) for name, f in functions.items()}
    if bounds:
        value |= {"window_start": bounds[0], "window_end": bounds[1]}
    return Record(value, key, bounds[1] - 1 if bounds else group[-1].time)


def _changes(s, functions, w):
    """Returns the aggregate's result after each record. No two consecutive results are equal,
    because the aggregate includes a count."""
    out, members = [], {}
    for x in s.records:
        for bounds in w.assign(x.time) if w else [None]:
            group = members.setdefault((x.key, bounds), [])
            group.append(x)
            result = _result(s, functions, x.key, bounds, sorted(group, key=lambda y: y.time))
            out.append(result._replace(time=x.time, arrival=x.arrival))
    return out


def _sliding(s, functions, span):
    out = []
    for group in grouped(sorted(s.records, key=lambda x: x.time)).values():
        for x in group:
            frame = [y for y in group if x.time - span <= y.time <= x.time]
            results = {name: f.compute(frame) for name, f in functions.items()}
            out.append(x._replace(value=x.value | results))
    return sorted(out, key=lambda x: x.time)


@rule("aggregate", after=("Stream", "Window"))
def aggregate(job, s, r):
    w = s.extra if s.kind == "Window" else None
    need(s.keys and not (w and "window_start" in s.keys))
    functions = dict(aggregate_reference_models.draw(job, s, r, f)
                     for f in r.sample(aggregate_reference_models.NAMES, 2))
    functions[job.name("a")] = aggregate_reference_models.Aggregate(Lua("count()"), "int", len)
    ttl = None if w or s.changelog else r.choice((None, None, None, None, 7250, 90 * DAY))
    tied = len({(x.key, x.time) for x in s.records}) < len(s.records)
    breaks_ties = any(f.breaks_ties for f in functions.values())
    modelled = s.modelled and ttl != 7250
    modelled &= not (tied and breaks_ties) or s.in_order() and not s.changelog
    fields = {name: f.kind for name, f in functions.items()}
    if w and w.kind == "last":
        fields, records, changes = s.fields | fields, _sliding(s, functions, w.span), None
        # Without a grace period, the result for records with equal times is unpredictable.
        modelled &= bool(w.grace) or not tied
    else:
        fields |= dict(zip(s.keys, s.key_kinds))
        fields |= {"window_start": "time", "window_end": "time"} if w else {}
        records = [_result(s, functions, *group) for group in groups(s.records, w)]
        records.sort(key=lambda x: x.time)
        stepwise = s.in_order() and not s.changelog and not (w and w.kind == "gap")
        changes = _changes(s, functions, w) if stepwise else None
    extra = Results(w, changes, bool(w and w.kind == "last"), s.order, ttl == 7250)
    texts = {name: f.text for name, f in functions.items()}
    new = {"kind": "Aggregated", "fields": fields, "records": records, "modelled": modelled}
    new |= {"order": "key", "known_order": s.in_order() or not tied, "extra": extra}
    new["window_key"] = extra.is_stream and s.window_key
    new["slack"] = 0 if extra.is_stream else s.slack  # a sliding window emits at the watermark
    return job.call(s, "aggregate", texts, options={"ttl": duration(ttl)}, **new)


@rule("final", after=("Aggregated",))
def final(job, s, r):
    need(s.extra.window and not s.extra.is_stream)
    return job.call(s, "final", kind="Stream", known_order=True, slack=0, ahead=False, extra=None)


@rule("changes", after=("Aggregated",))
def changes(job, s, r):
    results, w = s.extra, s.extra.window
    need(not results.is_stream)
    # Intermediate results are deterministic only if the order of events is known.
    latest = r.random() < 0.2 or None
    coalesced = bool(latest) or s.changelog or bool(w and w.kind == "gap")
    coalesced |= results.order == "none" or s.regrouped
    records = s.records if coalesced or results.changes is None else results.changes
    new = {"kind": "Stream", "records": records, "coalesced": coalesced, "changelog": False}
    new |= {"modelled": s.modelled and (coalesced or results.changes is not None)}
    new |= {"order": results.order, "tombstones": results.expires, "extra": s}
    new["window_key"] = bool(w) and w.kind
    return job.call(s, "changes", options={"latest": latest}, **new)
