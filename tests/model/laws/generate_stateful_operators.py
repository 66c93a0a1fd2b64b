# SPDX-License-Identifier: Apache-2.0
"""Rules for the operators that keep state per key and process records in read order."""

from random_job_builder import DAY, duration, function, grouped, need, optional, rule
from random_record_value_forms import Lua

# Durations in ms. Record times are multiples of 500 ms apart, so none of these durations ends
# exactly at another record's time.
SPANS = (2250, 7250, 40250)


class Expiry:
    """Predicts whether a timer fires before a record. Clears `decided` if either order is
    allowed."""

    def __init__(self, s):
        self.disorder, self.decided = s.disorder, True

    def passed(self, due, x):
        if due <= x.time < due + self.disorder:
            self.decided = False
        return due <= x.time - self.disorder


def as_events(s):
    """Converts a changelog to a plain stream of its row versions, without the tombstones."""
    if not s.changelog:
        return s
    records = [x for x in s.versions or s.records if x.value is not None]
    return s.but(changelog=False, records=records, modelled=s.modelled and bool(s.versions))


@rule("dedupe")
def dedupe(job, s, r):
    need(not s.changelog)
    names = r.choice(([], [s.pick(r, "key", "int")], [s.pick(r, "key"), s.pick(r, "int")]))
    within = r.choice((*SPANS, DAY))
    job.mixes_keys |= bool(names)
    need(not names or not s.timed_apart)
    seen, records = {}, []
    for x in s.records:
        same = tuple(x.value[n] for n in names) or x.key
        if same not in seen or x.time > seen[same] + within:
            seen[same] = x.time
            records.append(x)
    options = {"by": names[0] if len(names) == 1 else names or None, "within": duration(within)}
    modelled = s.in_order() and not job.has_stragglers and (s.order == "total" or not names)
    return job.call(s, "dedupe", options=options, records=records, modelled=modelled)


@rule("lag")
def lag(job, s, r):
    need(not s.changelog)
    sources = {job.name("b"): s.pick(r, "int")}
    if s.marks():
        sources[job.name("p")] = r.choice(s.marks())
    ttl, skip_nil = r.choice((None, None, *SPANS)), r.choice((None, None, True))
    records, before = [], {}
    for x in s.records:
        time, values = before.get(x.key, (x.time, {}))
        if ttl and x.time > time + ttl:
            values = {}
        records.append(x._replace(value=x.value | values))
        now = {new: x.value[old] for new, old in sources.items() if x.value.get(old) is not None}
        before[x.key] = (max(x.time, time), values | now if skip_nil else now)
    fields = s.fields | optional({new: s.fields[old] for new, old in sources.items()})
    modelled = s.in_order() and not (ttl and job.has_stragglers)
    options = {"ttl": duration(ttl), "skip_nil": skip_nil}
    changes = {"fields": fields, "records": records, "modelled": modelled}
    return job.call(s, "lag", sources, options=options, **changes)


def _running_total(s, r, name, _expiry):
    source, ttl = s.pick(r, "int"), r.choice((None, None, *SPANS))
    body = f"ctx.state.sum = ctx.state.sum * 2 % 1000 + v.{source} % 10 "
    body += r.choice(("return %s", "ctx:emit(%s)")) % f"with(v, {{ {name} = ctx.state.sum }})"
    records, states = [], {}
    for x in s.records:
        time, total = states.get(x.key, (x.time, 0))
        if ttl and x.time > time + ttl:
            total = 0
        total = total * 2 % 1000 + x.value[source] % 10
        states[x.key] = (max(time, x.time), total)
        records.append(x._replace(value=x.value | {name: total}))
    return body, {"state": {"sum": 0}, "ttl": duration(ttl)}, {"records": records}


def _previous_record(s, r, name, _expiry):
    keep = r.choice(("v", "copy(v)", "with(v, {})"))
    body = f"local before = ctx.state.held ctx.state.held = {keep} "
    body += f"if before then before.{name} = 1 end return before"
    records, held = [], {}
    for x in s.records:
        if x.key in held:
            records.append(x._replace(value=held[x.key] | {name: 1}))
        held[x.key] = x.value
    return body, {"state": Lua("{}")}, {"records": records}


def _timeout(s, r, name, expiry):
    """Emits a key's last record and its record count once the key has been inactive."""
    source, span, cancels = s.pick(r, "int"), r.choice(SPANS), r.random() < 0.4
    body = "ctx.state.held = copy(v) ctx.state.n = ctx.state.n + 1 "
    body += f'ctx:timer("quiet", ctx.time + {span})'
    if cancels:
        body += f' if v.{source} % 3 == 0 then ctx:cancel "quiet" end'
    timer = f"function(name, ctx) local out = ctx.state.held out.{name} = ctx.state.n "
    timer += "ctx.state = nil return out end"
    records = []
    for group in grouped(s.records).values():
        pending, count = None, 0
        for x in group:
            if pending and expiry.passed(pending.time, x):
                records.append(pending)
                count = 0
            count += 1
            pending = x._replace(value=x.value | {name: count}, time=x.time + span, header=None)
            if cancels and x.value[source] % 3 == 0:
                pending = None
        records += [pending] if pending else []
    records.sort(key=lambda x: x.time)
    order = "none" if s.order == "none" else "key"
    changes = {"records": records, "order": order, "slack": 0}
    changes["timed_apart"] = s.partitioned
    return body, {"state": {"n": 0}, "timer": Lua(timer)}, changes


def _sorted(s):
    """Returns the stream in event time order. Equal times mostly keep their read order."""
    records = sorted(s.records, key=lambda x: (x.time, x.key))
    tied = len({(x.time, x.key) for x in records}) < len(records)
    # A sort orders pairs by their mean time, and the partitions of one key by their numbers.
    as_read = s.in_order() and not s.paired and (s.plain_key or not s.partitioned)
    known = not tied or as_read and len({(x.time, x.arrival) for x in records}) == len(records)
    s = s.but(disorder=0, slack=0, ahead=False, timed_apart=False)
    return s.but(records=records, order="key", known_order=known)


@rule("sort")
def sort(job, s, r):
    need(not s.changelog)
    return job.call(_sorted(s), "sort", modelled=s.modelled and not job.has_stragglers)


@rule("process")
def process(job, s, r):
    guard = "if v == nil then return end " if s.changelog else ""
    variant = r.choice((_running_total, _previous_record, _timeout, _timeout))
    unordered = s.order == "none" or variant is _timeout and (s.disorder or job.sources > 1)
    ordered = r.random() < (0.85 if unordered else 0.1) and job.language.has("process.ordered")
    ordered = ordered and not s.changelog and not job.has_stragglers
    s, name = _sorted(s) if ordered else as_events(s), job.name("c")
    expiry = Expiry(s)
    body, options, changes = variant(s, r, name, expiry)
    options |= {"on": function(guard + body), "ordered": ordered or None}
    modelled = s.in_order() and expiry.decided and not job.has_stragglers
    modelled &= not (guard and options.get("ttl"))
    fields = s.fields | {name: "int"}
    return job.call(s, "process", options=options, fields=fields, modelled=modelled, **changes)
