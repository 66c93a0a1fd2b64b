# SPDX-License-Identifier: Apache-2.0
"""Oracles for law 6: a run in which a job is edited is compared with the live runs of its two
versions."""

import dataclasses
import re
from collections import Counter
from datetime import datetime
from fnmatch import fnmatch
from itertools import takewhile
from typing import NamedTuple

import generate_job_edits
import property_test_oracles
from property_test_leat_runner import Objections
from property_test_oracles import Failure, line
from random_record_value_forms import canonical

HELD = "an unchanged job is held"
HELD_FOR_FIELDS = "a job that reads other fields of a subject is held"
TABLE = "a table is not that of the running version"
TOUCHED = "a table that the edit does not reach has changed"
NOT_LIVE = "the result is not that of the live run"
STALE = "a keyed output is stale"
LOST = "a {} is lost"
REPEATED = "a {} is repeated"
UNPAIRED = "a paired record is published as unmatched"

# The faults that leat is known to have, as patterns for the failure, the edit and the way of
# deploying it. They are counted, but do not fail a run. Delete a row with its fault.
EXPECTED_FAILURES = [
    # A source's fingerprint covers the fields of its subject that the job reads. If an operator
    # stores its records, a branch that reads a further field changes the source and all branches.
    (HELD_FOR_FIELDS, "add", "deploy"),
    (HELD_FOR_FIELDS, "remove", "deploy"),
]


def _gone(*kinds):
    """Returns the facts that say that pending items of these kinds will not be published."""
    return {f"{fate}:{kind}" for fate in ("lost", "suppressed") for kind in kinds}


# A fact of the case: the reload was refused until the user agreed to drop an operator's data.
DROPPED = "dropped"
# An earlier firing may have taken something from the state of these items.
_RESET = {"uncertain:timers", "uncertain:deadlines", "uncertain:buffered_records"}
# For each difference, the facts (see Objections) that announce it. "switch-outputs-differ"
# announces none of them: it speaks of the past, and does not say that anything stays wrong.
ANNOUNCEMENTS = {
    TABLE: {"switch-tables-differ"},
    LOST.format("buffered record"): _gone("buffered_records") | {DROPPED},
    LOST.format("timer"): _gone("timers") | {DROPPED},
    LOST.format("deadline"): _gone("deadlines") | {DROPPED},
    REPEATED.format("record"): set(),  # but see TIMERS_REPEAT
    LOST.format("window"): {DROPPED},
    LOST.format("summand"): _gone("timers", "deadlines", "windows") | {DROPPED} | _RESET,
    REPEATED.format("summand"): {"uncertain:windows"} | _RESET,
    LOST.format("record"): _gone("timers", "buffered_records"),
    LOST.format("joined record"): _gone("unmatched_records", "buffered_records") | {DROPPED},
    UNPAIRED: {"uncertain:unmatched_records"},
}
# This one announces that what follows from changes() or a changelog source is published again.
ROWS_REPEAT = "switch-pending-not-repeated"
# This one announces the same for what follows from timers downstream of muted items.
TIMERS_REPEAT = "switch-timers-refire"
# This one announces that a stream join's pairs are missing from what follows it.
PAIRS_LOST = "switch-pairs-lost"
# This one announces that the events which are made at a commit may be lost or repeated.
UNOWNED_EVENTS = "switch-change-events"
# A job with `every` is not deterministic, since a new version gets no past ticks. This objection
# may hold it although it is unchanged, and announces any difference in what the ticks lead to.
# Nor can a new version read the rows that the old one has deleted from an outbox, or marked, or the
# earlier versions of a captured table's rows.
NO_REPLAY = "switch-replay-incomplete"
# A reload that lengthens a retention is not refused, but stores this remark, which has no code.
EXPIRED = "what has already expired stays missing"
# A fact of a deployment with automatic versions begins so, and ends with its method.
METHOD = "method:"
# The questions of the decision, which are all about input that cannot be read again.
LOSES_RESULTS, REMOVES_DATA = "deploy-loses-results", "deploy-removes-data"
ABOUT_LOST_INPUT = {"deploy-from-now", LOSES_RESULTS, REMOVES_DATA}
# The effect that a deployment reports for a new table whose input has lost records.
FROM_THE_REST = "computed from the records that remain"
# The operators that treat each version of a row as an event, and those that store what they get.
MAKES_EVENTS = r":(process|match|changes|join|merge)\("
STORES = r":(process|match|lag|sort|into|aggregate|dedupe|join)\("
# The operators that hold no record back.
IMMEDIATE = {"by", "dedupe", "explode", "flatmap", "http", "lag", "map", "merge", "name", "select",
             "set", "split", "time", "to", "where"}


class Runs(NamedTuple):
    """The results that the oracles compare."""

    got: object  # the run with the edit
    old: list  # the old version's live run, up to each deployment and to the end
    new: list  # likewise for the new version
    from_now: bool  # a reload has needed `from_now`, so stored results keep their old meaning
    before_idle: list  # each version's live run up to the last input before it takes over, or None
    drained: list  # each version's live run without the inputs after it takes over, or None


def is_expected(failure):
    what, _, kind = failure.what.partition(" after an edit of the ")
    return any(all(map(fnmatch, (what, kind, failure.pace), row)) for row in EXPECTED_FAILURES)


def method(objections):
    return next((x[len(METHOD) :] for x in objections.facts if x.startswith(METHOD)), None)


def questions(objections):
    """Returns the codes of a deployment's questions. Its other facts have a colon."""
    return {x for x in objections.facts if ":" not in x}


def _is_keyed(edit, output):
    """Tests whether an output has the changes of rows, so that its readers keep them by key."""
    path = [x for x in generate_job_edits.path_to(edit.new, output)[1:]
            if x not in ("set", "select", "name")]
    return bool(output.by_key or output.mirrors or path[:1] == ["changes"])


def _has_changes(edit, output):
    """Tests whether a handover may add the changes between the two versions' rows to an output."""
    return bool({"changes", "changelog"} & set(generate_job_edits.path_to(edit.new, output)))


def _count(output, result, name=None):
    return Counter(name(x) if name else line(output, x) for x in result.outputs[output.name])


def _compare(output, noun, least, most, got):
    for what, wrong in ((LOST, least - got), (REPEATED, got - most)):
        if wrong:
            yield what.format(noun), output, "\n".join(map(str, wrong.elements()))


def _rows(output, want, got):
    """Every table, and every keyed output when read by key, is that of the running version."""
    output = dataclasses.replace(output, ordered=False, by_key=output.format != "table")
    job = type("Job", (), {"outputs": [output]})
    for f in property_test_oracles.against_itself(job, 6, "", want, got):
        yield TABLE if output.format == "table" else STALE, output, f.detail


def _timeouts(edit, output, runs):
    """A timer or deadline takes effect at most once. It must if both versions fire it, or if it is
    pending at a switch, or set after it, and the new version fires it."""
    old, new, got = (_count(output, x, lambda x: (x.key, int(x.value["n"])))
                     for x in (runs.old[-1], runs.new[-1], runs.got))
    owed = old & new
    if edit.is_switch:
        arrived = Counter(x.record.key[0].encode() for x in edit.timed_inputs
                          if x.record.arrival[0] <= edit.times[0])
        owed |= Counter((key, n) for key, n in new if n >= arrived[key])
    yield from _compare(output, edit.kind, owed, old | new, got)


def _summands(result, output):
    sums = [(x.key, int(x.value["bits"])) for x in result.outputs[output.name]]
    return Counter((key, i) for key, n in sums for i in range(n.bit_length()) if n >> i & 1)


def _totals(output, runs):
    """Each input is in exactly one published result, however the versions group them."""
    old, new, got = (_summands(x, output) for x in (runs.old[-1], runs.new[-1], runs.got))
    yield from _compare(output, "summand", old & new, old | new, got)


def _sides(x):
    return [(x.key, int(x.value[side])) for side in "nm" if x.value.get(side) is not None]


def _joined(output, runs):
    """A join publishes each record, no result twice, and no paired record as unmatched."""
    old, new, got = ([_sides(x) for x in result.outputs[output.name]]
                     for result in (runs.old[-1], runs.new[-1], runs.got))
    seen = Counter(side for sides in got for side in sides)
    least = Counter(set(sum(old, [])) & set(sum(new, [])))
    yield from _compare(output, "joined record", least, seen, seen)
    results = Counter(map(tuple, got))
    yield from _compare(output, "result", Counter(), Counter(set(results)), results)
    paired = set()
    for sides in got:
        if len(sides) == 1 and sides[0] in paired:
            yield UNPAIRED, output, str(sides[0])
        paired.update(sides if len(sides) == 2 else [])


def _spans_reload(edit, start, end):
    """Tests whether a window's time has inputs from both before and after the reload."""
    start, end = (int(x) if x.isdigit() else datetime.fromisoformat(x.strip('"')).timestamp() * 1000
                  for x in (start, end))
    return len({x.record.arrival[0] <= edit.times[0] for x in edit.job.inputs
                if start <= x.record.time < end}) == 2


def _windows(edit, output, runs):
    """A window is emitted as often as each version emits it, whatever its values."""
    def name(x):
        return x.key, *(canonical((x.value or {}).get(f)) for f in ("window_start", "window_end"))

    old, new, got = (_count(output, x, name) for x in (runs.old[-1], runs.new[-1], runs.got))
    least, most = old & new, old | new
    if runs.from_now and edit.kind == "filter":
        # Each filter has seen a part of such a window's records, so it may have none, or as a
        # session have other bounds than in either version.
        for window in (least - got) | (got - most):
            if "null" not in window and _spans_reload(edit, *window[1:]):
                least[window], most[window] = 0, max(most[window], 1)
    yield from _compare(output, "window", least, most, got)


def _delayed_records(edit, output, runs):
    """If an edit only changes when records are published, each is published once."""
    old, new, got = (_count(output, x) for x in (runs.old[-1], runs.new[-1], runs.got))
    if old == new:
        noun = {"timer": "timer", "grace": "window"}.get(edit.kind, "buffered record")
        # After `from_now`, state from the old logic gives values that neither version publishes.
        others = Counter({x: n for x, n in got.items() if runs.from_now and x not in old})
        most = old | others
        if is_corrected(edit, output):  # each deployment may add one record for a key
            keys = {line(output, x): x.key for x in runs.got.outputs[output.name]}
            extra = Counter(keys[x] for x in (got - most).elements())
            most |= Counter({x: n for x, n in got.items() if extra[keys[x]] <= len(edit.times)})
        yield from _compare(output, noun, old, most, got)


def _sorts_after_edit(edit, output):
    """Tests whether a sort, and no other wait, lies between the edit and an output."""
    later = generate_job_edits.downstream(edit.new, edit.place)[1:]
    path = set(generate_job_edits.path_to(later, output))
    processes = [x for x in later if ":process(" in x]
    if "process" in path and all("ordered = true" in x and "timer = " not in x for x in processes):
        path = path - {"process"} | {"sort"}  # it waits only to sort its input
    return "sort" in path and path <= IMMEDIATE | {"sort"}


def _records(edit, output, runs):
    """While a version runs, it publishes what its live run publishes in that time."""
    old, new = ([_count(output, x) for x in results] for results in (runs.old, runs.new))
    want = old[0] + (new[1] - new[0]) + (old[-1] - old[1])
    got = _count(output, runs.got)
    # A version publishes its results from the start if its predecessor has published nothing.
    is_first = not any(runs.old[0].outputs[o.name] for o in edit.job.outputs if o.format != "table")
    most = want + new[0] if is_first else want
    # An idle period moves event time only in a version that waits for it. So its successor may
    # still hold what it would have emitted then. That is no repeat unless the other has had it.
    for before, own, other in zip(runs.before_idle, (old[1], new[0]), (new[1], old[0])):
        if before:
            most = most + ((own - _count(output, before)) & (own - other))
    # The version that reads a record decides whether it passes a filter. So its successor does
    # not owe a record that it holds in a sort, if the other's filter has kept it from this output.
    if _sorts_after_edit(edit, output):
        for drained, own, other in zip(runs.drained, (old[1], new[0]), (new[-1], old[-1])):
            if drained:
                want = want - (_count(output, drained) - own - other)
    if edit.way == "reload":  # a record that waits in a join has already passed the old code
        want, most = want & old[-1], most | old[-1]
    if any(f'"{output.name}"' in x and "503" in x for x in edit.job.prelude):
        # A delivery that is retried may arrive after its version has been replaced.
        want, most = want & old[-1] & new[-1], most | old[-1] | new[-1]
    if _has_changes(edit, output):
        most |= got
    yield from _compare(output, "record", want, most, got)


def _differences(edit, exempt, runs):
    running = (runs.old if edit.way == "rollback" else runs.new)[-1]
    for o in edit.job.outputs:
        path = generate_job_edits.path_to(edit.new, o)
        is_branch = o.name == generate_job_edits.BRANCH_OUTPUT
        if o.format == "table" or _is_keyed(edit, o):
            if not runs.from_now and (o.format == "table" or 4 not in exempt):
                yield from _rows(o, running, runs.got)
        elif edit.kind in generate_job_edits.REGROUPS and is_branch:
            yield from _totals(o, runs)
        elif edit.kind == "partners" and is_branch:
            yield from _joined(o, runs)
        elif edit.timed_inputs and is_branch:
            yield from _timeouts(edit, o, runs)
        elif "final" in path and set(path[1 : path.index("final")]) <= {"set", "map", "name"}:
            yield from _windows(edit, o, runs)
        elif edit.kind in generate_job_edits.MOVES_TIME:
            yield from _delayed_records(edit, o, runs)
        elif not runs.from_now:
            yield from _records(edit, o, runs)
    if runs.from_now and 4 not in exempt:
        for f in property_test_oracles.changelogs_equal_tables(edit.job, runs.got):
            yield STALE, f.output, f.detail


def _needs_row_versions(lines):
    """Tests whether anything that is stored depends on each version of a captured table's rows,
    and not only on the last."""
    def after(pattern, among):
        return {x for i, line in enumerate(lines) if line in among and re.search(pattern, line)
                for x in generate_job_edits.downstream(lines, i)}

    captured = after(r"from\.table", lines)
    written = {name for x in captured for name in re.findall(r":into\((\w+)", x)}
    return (any(re.search(STORES, x) for x in after(MAKES_EVENTS, captured))
            or any(x.startswith(f"local {name} = ") and "history" in x
                   for name in written for x in lines))


def cause_of_hold(edit, objections):
    """Returns the input that an unchanged job cannot read again, if it is held only for that."""
    if objections.facts != {NO_REPLAY}:
        return None
    if edit.job.has_ticks:
        return "past ticks"
    if any("from.outbox" in x and 'after = "keep"' not in x for x in edit.old):
        return "cleaned outbox rows"
    return "earlier versions of captured rows" if _needs_row_versions(edit.old) else None


def _has_lost_input(edit):
    return edit.job.has_ticks or any(re.search(r"from\.(outbox|table)", x) for x in edit.old)


def _extra_reads_subject(edit):
    if not edit.extra_lines:
        return False
    source = edit.old[min(x for x in edit.extra if x is not None) - 1]
    return bool(re.search(r'\b(schema|proto) = "', source))


def _unchanged(edit, runs):
    for objections in runs.got.objections:
        if edit.job.is_automatic:
            allowed = {REMOVES_DATA} if edit.kind == "remove" and _has_lost_input(edit) else set()
            is_held = bool(questions(objections) - allowed)
        else:
            is_held = objections.text and not cause_of_hold(edit, objections)
        if is_held:
            yield HELD_FOR_FIELDS if _extra_reads_subject(edit) else HELD, None, ""
    live = runs.new if edit.job.is_automatic else runs.old
    for f in property_test_oracles.against_itself(edit.job, 2, "", live[-1], runs.got):
        yield NOT_LIVE, f.output, f.detail


def _is_reached(edit, output):
    """Tests whether an output is downstream of the edited line, in either version."""
    name = output.name.split(".")[0]
    if edit.place is None:
        return output is generate_job_edits.EXTRA_OUTPUT and edit.extra[0] is None
    if output is generate_job_edits.EXTRA_OUTPUT:
        lines = edit.lines(True)
        after = generate_job_edits.downstream(lines, lines.index(edit.new[edit.place]))
        return edit.extra[0] is None or edit.extra_lines[-1] in after
    return any(name in line for lines in (edit.old, edit.new)
               for line in generate_job_edits.downstream(lines, edit.place))


def _untouched(edit, runs):
    """A table that the edit does not reach is as in the live run, whatever has been accepted."""
    for o in edit.job.outputs:
        if o.format == "table" and not _is_reached(edit, o):
            for _, _, detail in _rows(o, runs.new[-1], runs.got):
                yield TOUCHED, o, detail


def _as_numbered(edit, runs):
    """Returns the edit and the runs with the way that a deployment's method corresponds to."""
    heard = runs.got.objections[0] if runs.got.objections else Objections(frozenset())
    way = {"carry": "carry", "recompute": "switch"}.get(method(heard), "reload")
    if REMOVES_DATA in heard.facts and way == "reload":
        heard = heard._replace(facts=heard.facts | {DROPPED})
    runs = runs._replace(got=runs.got._replace(objections=[heard]),
                         from_now="deploy-from-now" in heard.facts)
    return edit._replace(way=way, job=edit.job_of(True)), runs


def _follows(edit, output, pattern):
    """Tests whether an output is downstream of a line that has the pattern."""
    name = output.name.split(".")[0]
    return any(name in line for i, source in enumerate(edit.new) if re.search(pattern, source)
               for line in generate_job_edits.downstream(edit.new, i))


def _has_rows(edit, output):
    """Tests whether an output follows from changes() or a changelog source."""
    return (output.by_key or _has_changes(edit, output)
            or _follows(edit, output, r"changelog = true|from\.table"))


def is_corrected(edit, output):
    """Tests whether rows reach a topic or receiver without an operator that makes them events."""
    path = generate_job_edits.path_to(edit.new, output)
    nearest = takewhile(lambda x: x not in ("changes", "changelog", "merge"), path)
    return bool(path) and _has_rows(edit, output) and not {"process", "match"} & set(nearest)


def _is_announced(edit, what, output, objections):
    if not output:
        return False
    heard = {fact for x in objections for fact in x.facts}
    if what == TOUCHED:
        return False
    if LOSES_RESULTS in heard and _has_lost_input(edit) and _is_reached(edit, output):
        return True
    if output is generate_job_edits.EXTRA_OUTPUT and edit.extra[0] is None:
        return _has_lost_input(edit) and any(FROM_THE_REST in x.text for x in objections)
    if NO_REPLAY in heard and _follows(edit, output, r"= every\b"):
        return True
    if output.name.endswith(".appended"):
        if UNOWNED_EVENTS in heard and _follows(edit, output, r"latest = true|= view "):
            return True
    elif what.endswith(REPEATED[4:]) and ROWS_REPEAT in heard and _has_rows(edit, output):
        return True
    if what.endswith(REPEATED[4:]) and TIMERS_REPEAT in heard:
        if _follows(edit, output, r"\btimer = "):
            return True
    if what.endswith(LOST[4:]) and PAIRS_LOST in heard:
        if _follows(edit, output, r":join\(.*within = "):
            return True
    if what == TABLE and edit.kind == "retention" and any(EXPIRED in x.text for x in objections):
        return output.name == generate_job_edits.BRANCH_OUTPUT
    if what == STALE and DROPPED in heard:  # a removed sort has held the last changes
        paths = ([generate_job_edits.path_to(lines, o) for lines in (edit.old, edit.new)]
                 for o in edit.job.outputs if o.mirrors == output.name)
        if any(old.index("changes") > new.index("changes") for old, new in paths
               if "changes" in old):
            return True
    if what == STALE:  # a routed topic is reported as NAME.*
        return f"stale:{output.name}".split(".")[0] in {fact.split(".")[0] for fact in heard}
    if what == LOST.format("window") and edit.way == "carry":  # a backfill may not keep it
        return bool({"lost:windows", "lost:buffered_records"} & heard)
    return bool(ANNOUNCEMENTS.get(what, set()) & heard)


def judge(edit, exempt, runs):
    """Returns the failures, and the differences that an objection has announced."""
    way = edit.way
    if edit.job.is_automatic:
        edit, runs = _as_numbered(edit, runs)
    got = runs.got
    if got.error and "have the same id" in got.error:
        found = [(REPEATED.format("delivery"), None, got.error)]
    elif got.error:
        found = [("the job does not run", None, got.error)]
    elif 2 in exempt:  # there is no single result to compare with
        found = []
    elif edit.kind in generate_job_edits.HARMLESS:
        found = list(_unchanged(edit, runs))
    else:
        found = list(_differences(edit, exempt, runs))
        found += _untouched(edit, runs) if edit.job.is_automatic else []
    if got.parked and not (runs.old[-1].parked or runs.new[-1].parked or 2 in exempt):
        found.append(("records stay parked", None, got.parked[0]))
    heard = "\n".join(" ".join([x.text, *sorted(x.facts)]) for x in got.objections)
    failures, announced = [], []
    for what, output, detail in found:
        if _is_announced(edit, what, output, got.objections):
            announced.append(what)
            continue
        want = (runs.old if edit.way == "rollback" else runs.new)[-1].outputs
        failures.append(Failure(6, f"{what} after an edit of the {edit.kind}", way, output,
                                want.get(output and output.name, []),
                                got.outputs.get(output and output.name, []),
                                f"{detail}\nobjections: {heard.strip() or 'none'}"))
    return failures, announced
