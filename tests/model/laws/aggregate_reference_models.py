# SPDX-License-Identifier: Apache-2.0
"""For each aggregate function: its Lua syntax, its result type, and its batch model."""

import math
import statistics
from collections.abc import Callable
from typing import NamedTuple

from random_job_builder import need
from random_record_value_forms import Lua

WIDE = 10**24 - 1  # in cents: a decimal that neither a double nor 64 bits can hold


class Aggregate(NamedTuple):
    text: Lua
    kind: object
    compute: Callable  # takes the group's records, sorted by time and then by arrival
    breaks_ties: bool = False  # arrival order decides between records with equal times


def _values(records, name):
    return [x.value[name] for x in records if x.value.get(name) is not None]


def _cents(n):
    return f"{n // 100}.{n % 100:02}"


def _quantile(values):
    return sorted(values)[math.ceil(0.5 * len(values)) - 1]


def _stddev(values):
    return math.sqrt(statistics.variance(values)) if len(values) > 1 else None


_OF_NUMBERS = {
    "sum": ("int", sum),
    "avg": ("real?", lambda values: sum(values) / len(values)),
    "min": ("int", min),
    "max": ("int", max),
    "stddev": ("real?", _stddev),
    "quantile": ("int", _quantile),
    "distinct": ("int", lambda values: len(set(values))),
    "collect": ("list", list),
}
NAMES = (*_OF_NUMBERS, "count", "min_by", "max_by", "first", "last", "top")


def draw(job, s, r, word):
    """Returns the name of a result field and its aggregate."""
    job.use(word)
    n = r.choice([f for f in s.named("int") if f != "t"] or [s.pick(r, "int")])
    if word == "sum" and job.language.has_wide_decimals and not job.codec and r.random() < 0.5:
        text = Lua(f'''sum "{n} % 10 * dec'{_cents(WIDE)}'"''')
        return job.name("a"), Aggregate(
            text, "decimal", lambda g: _cents(sum(v % 10 for v in _values(g, n)) * WIDE)
        )
    # A float holds fewer than the nine compared digits of the deviation of timestamps.
    need(word != "stddev" or all(abs(x.value.get(n) or 0) < 10**9 for x in s.records if x.value))
    if word in _OF_NUMBERS:
        kind, f = _OF_NUMBERS[word]
        text = Lua(f'quantile(0.5, "{n}")' if word == "quantile" else f'{word} "{n}"')
        return job.name("a"), Aggregate(text, kind, lambda g: f(_values(g, n)), word == "collect")
    if word == "count":
        job.use("count.condition")
        text = Lua(f'count "{n} % 2 == 0"')
        return job.name("a"), Aggregate(text, "int", lambda g: sum(~v & 1 for v in _values(g, n)))
    field = r.choice(s.marks()) if s.marks() and r.random() < 0.7 else s.pick(r, "int")
    name, kind = job.name("p" if field[0] == "m" else "a"), s.fields[field]
    if word == "top":
        kept = sorted({n, field})

        def top(group):
            best = sorted(group, key=lambda x: -x.value[n])[:2]
            return [{f: x.value[f] for f in kept if f in x.value} for x in best]

        text = Lua(f'top(2, "{n}", {{ ' + ", ".join(f'"{f}"' for f in kept) + " })")
        return job.name("a"), Aggregate(text, [{f: s.fields[f] for f in kept}], top, True)

    def pick(group):
        if word in ("first", "last"):
            return (_values(group, field) or [None])[0 if word == "first" else -1]
        return (min if word == "min_by" else max)(group, key=lambda x: x.value[n]).value.get(field)

    text = f'{word} "{field}"' if word in ("first", "last") else f'{word}("{field}", "{n}")'
    return name, Aggregate(Lua(text), kind, pick, True)
