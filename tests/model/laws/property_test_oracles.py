# SPDX-License-Identifier: Apache-2.0
"""Test oracles that check a job's results against the guarantees ("laws") listed in README.md,
independently of the engine."""

from collections import Counter
from typing import NamedTuple

from property_test_leat_runner import Published
from random_job_builder import grouped
from random_record_value_forms import canonical, marked


class Failure(NamedTuple):
    law: int  # the number of the violated law in README.md; 0 for any other failure
    what: str
    pace: str
    output: object = None
    want: list = []  # the expected Published records or table rows
    got: list = []
    detail: str = ""


def _read_back(output, records):
    """Returns a changelog's last record for each key, without tombstones."""
    rows = {(x.key, output.by_window and canonical(x.value["window_start"])): x for x in records}
    return [x for x in rows.values() if x.value is not None]


def _seen(output, result):
    items = result.outputs[output.name]
    return _read_back(output, items) if output.by_key else items


def line(output, item, marks=True):
    """Returns a canonical string for a row or a record."""
    if output.format == "table":
        return canonical(item, marks)
    # MessagePack does not preserve a number's exact digits, so they are not compared.
    marks = marks and output.format != "msgpack"
    header = f" h={item.header}" if marks and item.header else ""
    return f"{item.key!r} {canonical(item.value, marks)}{header}"


def _difference(output, want, got, marks=True):
    want, got = (Counter(line(output, x, marks) for x in items) for items in (want, got))
    lines = [f"missing    {x}" for x in (want - got).elements()]
    return "\n".join(lines + [f"unexpected {x}" for x in (got - want).elements()])


def _comparable(output, got):
    """Returns the expected and the actual output, without the parts that the model cannot
    predict."""
    if output.format == "table":
        return output.expected, got
    headers = all(x.header for x in output.expected) and not output.by_key
    want = [Published(str(x.key[0]).encode(), x.header, x.value) for x in output.expected]
    unsaid = {} if headers else {"header": None}
    unsaid |= {} if output.text_key else {"key": None}
    return ([x._replace(**unsaid) for x in records] for records in (want, got))


def _values(output, items):
    return items if output.format == "table" else [x.value for x in items]


def against_model(job, result):
    """Checks that a result equals the Python model's (law 4 in README.md), and that pass-through
    fields are unchanged (law 1)."""
    sent = {text for x in job.inputs for text in marked(x.record.value)}
    for o in job.outputs:
        got = _seen(o, result)
        if o.expected is not None:
            want, got = _comparable(o, got)
            if detail := _difference(o, want, got, marks=False):
                yield Failure(4, "differs from the batch result", "live", o, want, got, detail)
            elif detail := _difference(o, want, got):
                yield Failure(1, _what_changed(o, want, got), "live", o, want, got, detail)
        elif not job.codec and o.format != "msgpack":
            if changed := set(marked(_values(o, got))) - sent:
                yield Failure(1, "a value has changed", "live", o, [], got, " ".join(changed))


def _what_changed(o, want, got):
    if Counter(marked(_values(o, got))) - Counter(marked(_values(o, want))):
        return "a value has changed"
    if Counter(map(canonical, _values(o, want))) == Counter(map(canonical, _values(o, got))):
        return "a header is lost"
    return "a null is dropped or added"


def changelogs_equal_tables(job, result):
    """Checks that the last record of each key in a published changelog equals the table's row."""
    for o in job.outputs:
        if o.mirrors:
            table = next(t for t in job.outputs if t.name == o.mirrors)
            rows = [
                {c: x.value.get(c) for c in table.columns}
                for x in _read_back(o, result.outputs[o.name])
            ]
            got = result.outputs[table.name]
            if detail := _difference(table, rows, got, marks=False):
                yield Failure(4, "differs from its changelog", "live", table, rows, got, detail)


def only_possible_rows(job, pace, result):
    """Checks that no row is published that the input has never led to."""
    for o in job.outputs:
        if o.possible is not None:
            got = result.outputs[o.name]
            possible = {(key, canonical(value, False)) for key, value in o.possible}
            if wrong := [x for x in got if (x.key, canonical(x.value, False)) not in possible]:
                detail = "\n".join(line(o, x) for x in wrong)
                yield Failure(4, "has a row that never existed", pace, o, [], got, detail)


def _of_first_key(output, items):
    if output.format == "table":
        return [row for row in items if row[output.key_column] == "a"]
    return [x for x in items if x.key == b"a"]


def against_itself(job, law, pace, base, result):
    """Checks that a run with a different input schedule, or with a retried record, gives the same
    result as `base`."""
    for o in job.outputs:
        want, got = _seen(o, base), _seen(o, result)
        if pace == "alone":
            if not (o.key_column or o.text_key):
                continue
            want = _of_first_key(o, want)
        if o.by_key:
            want, got = ([x._replace(header=None) for x in items] for items in (want, got))
        if detail := _difference(o, want, got):
            yield Failure(law, "differs from the live run", pace, o, want, got, detail)
        elif o.ordered and law == 2:
            orders = [grouped(items) for items in (want, got)]
            for key, records in orders[0].items():
                if [line(o, x) for x in records] != [line(o, x) for x in orders[1][key]]:
                    what = "is in another order than in the live run"
                    yield Failure(law, what, pace, o, want, got, f"key {key!r}")
                    break


def against_plain(job, pace, plain, fast):
    """Checks that a run gives exactly the result that it gives with the fast paths off."""
    what = "differs with the fast paths off"
    if plain.error or fast.error:
        if not (plain.error and fast.error) or "crash" in (plain.error[:5], fast.error[:5]):
            yield Failure(0, what, pace, detail=f"off: {plain.error}\non:  {fast.error}")
        return
    if (plain.late, plain.parked) != (fast.late, fast.parked):
        off, on = (f"{x.late} late, parked {x.parked}" for x in (plain, fast))
        yield Failure(0, what, pace, detail=f"off: {off}\non:  {on}")
    for o in job.outputs:
        if plain.raw[o.name] != fast.raw[o.name]:
            want, got = plain.outputs[o.name], fast.outputs[o.name]
            detail = _difference(o, want, got) or "the order or the encoding differs"
            yield Failure(0, what, pace, o, want, got, detail)


def reported(result):
    """Returns the reason that the job gave why a retried record could not have its normal effect,
    or None."""
    if result.late:
        return "late"
    if any("overtaken" in reason for reason in result.parked):
        return "overtaken"
    if result.reordered:
        return "reordered"
    return "replaced" if any(reason.startswith("skipped") for reason in result.parked) else None


def _health(job, pace, result):
    if result.error and "have the same id" in result.error:  # it depends on where steps end
        yield Failure(2, "two deliveries have one id", pace, detail=result.error)
    elif result.error:
        yield Failure(0, "the job does not run", pace, detail=result.error)
    elif pace == "failure":
        if result.parked and not reported(result):
            yield Failure(3, "records stay parked", pace, detail=result.parked[0])
    elif len(result.parked) > (len(job.rejected) if pace == "rejects" else 0):
        yield Failure(4, "records stay parked", pace, detail=result.parked[0])
    elif result.late and not job.has_stragglers and pace != "behind":
        yield Failure(2, "a record is late inside the job", pace, detail=f"{result.late} late")


def judge(job, results):
    """Yields every violation, even of guarantees that `leat check` has warned about for this
    job."""
    base = results["live"]
    troubles = {pace: list(_health(job, pace, result)) for pace, result in results.items()}
    if troubles["live"]:
        yield from troubles["live"]
        return
    for found in troubles.values():
        yield from found
    yield from against_model(job, base)
    yield from changelogs_equal_tables(job, base)
    for pace, result in results.items():
        if not troubles[pace]:
            yield from only_possible_rows(job, pace, result)
        if pace != "live" and not troubles[pace] and not reported(result):
            law = {"failure": 3, "rejects": 3, "behind": 5}.get(pace, 2)
            yield from against_itself(job, law, pace, base, result)
        elif pace == "behind" and not troubles[pace]:  # a late version is still applied
            yield from (f for f in against_itself(job, 5, pace, base, result)
                        if f.output.format == "table")
