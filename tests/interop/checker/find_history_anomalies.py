# SPDX-License-Identifier: Apache-2.0
"""Finds anomalies in a recorded history (Jepsen-style). Nothing here talks to a broker.

Each check yields the anomalies that it finds. It reports only what no correct broker can cause,
whatever the outcome of the indeterminate operations. A history without anomalies is still
inconclusive if too few operations succeeded; `shortfalls` detects that.
"""
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from graphlib import CycleError, TopologicalSorter
from itertools import accumulate
from typing import NamedTuple

from tests.interop.checker import operation_history as h
from tests.interop.checker.history_index import Facts

NAMES = {
    "C1": "lost write", "C2": "unseen write", "C3": "two values at one offset", "C4": "duplicate",
    "C5": "aborted read", "C6": "read before the commit", "C7": "cycle of reads",
    "C8": "torn transaction", "C9": "order within a transaction", "C10": "producer order",
    "C11": "poll order", "C12": "real-time order", "C13": "untrue acknowledgement",
    "C14": "changed bytes", "C15": "isolation levels disagree", "C16": "group offset",
    "C17": "zombie", "C18": "listed offset", "C19": "no progress", "C20": "lost by compaction",
}
# Minimum successes per 1,000 operations. A healthy run has several times as many.
LEAST = {"acknowledged": 200, "polled": 100, "committed": 50, "aborted": 5, "offsets read": 2}


class Anomaly(NamedTuple):
    id: str
    line: int  # the line in the history file of the operation that shows the anomaly
    text: str


Found = Iterator[Anomaly]


class Highest:
    """Given (time, number) pairs, finds the highest number before any given time."""

    def __init__(self, times_and_numbers: Iterable[tuple[int, int]]) -> None:
        pairs = sorted(times_and_numbers)
        self.times = [time for time, _ in pairs]
        self.highest = list(accumulate((number for _, number in pairs), max, initial=-1))

    def before(self, time: int) -> int:
        return self.highest[bisect_left(self.times, time)]


def record(send: h.Send) -> str:
    return f"value {send.value} (key {send.key}, offset {send.offset})"


def lost_writes(f: Facts) -> Found:
    seen = {read.value for read in f.reads if read.committed}
    for op, send in f.writer.values():
        if (f.promised(op, send) or send.value in seen and op.outcome != "fail") and f.absent(send):
            yield Anomaly("C1" if send.name is None else "C20", op.line,
                          f"{record(send)} is gone; the key ends at {f.final[send.key].end}")


def unseen_writes(f: Facts) -> Found:
    """Finds acknowledged records that consumers skipped, in partitions that have no final read."""
    for key in () if f.profile.automatic else f.acked.keys() - f.final.keys():
        highest = max((read.offset for read in f.reads if read.key == key), default=-1)
        for op, send, offset in f.acked[key]:
            if (f.promised(op, send) and send.name is None and offset <= highest
                    and not f.read_at[send.value]):
                yield Anomaly("C2", op.line, f"nobody read {record(send)}, but {highest} was read")


def shared_offsets(f: Facts) -> Found:
    claims = [(op, key, offset, send.value) for key in f.acked for op, send, offset in f.acked[key]]
    log: dict[tuple[int, int], set[int]] = defaultdict(set)
    for op, key, offset, value in claims + [read[:4] for read in f.reads]:
        values = log[key, offset]
        if values and value not in values and offset >= 0:
            yield Anomaly("C3", op.line, f"key {key} has {min(values)} and {value} at {offset}")
        values.add(value)


def idempotent(f: Facts, op: h.Operation) -> bool:
    return f.profile.idempotent or op.kind != "send"


def duplicates(f: Facts) -> Found:
    for op, send in f.writer.values():
        if len(f.read_at[send.value]) > 1 and idempotent(f, op):
            yield Anomaly("C4", op.line, f"{record(send)} is at {sorted(f.read_at[send.value])}")


def dirty_reads(f: Facts) -> Found:
    for read in f.reads:
        if read.value not in f.writer:
            continue
        op, send = f.writer[read.value]
        if op.outcome == "fail" and (read.committed or op.kind != "txn"):
            yield Anomaly("C5", read.op.line, f"{record(send)} failed in line {op.line}")
        if read.committed and op.kind == "txn" and (
                op is read.op or any(read.op.end < asked.time for asked in op.each(h.Decide))):
            yield Anomaly("C6", read.op.line, f"{record(send)} was open until line {op.line}")


def cycles(f: Facts) -> Found:
    graph: TopologicalSorter[h.Operation] = TopologicalSorter()
    for read in f.reads:
        if read.committed and read.op.kind == "txn" and read.value in f.writer:
            if (writer := f.writer[read.value][0]) is not read.op:
                graph.add(read.op, writer)
    try:
        graph.prepare()
    except CycleError as e:
        lines = [op.line for op in e.args[1]]
        yield Anomaly("C7", lines[0], f"each of the lines {lines} read from the one before it")


def torn_transactions(f: Facts) -> Found:
    for op in f.history.operations:
        there = [send for send in op.each(h.Send) if send.value in f.visible]
        gone = [send for send in op.each(h.Send) if f.absent(send)]
        if op.kind == "txn" and there and gone:
            yield Anomaly("C8", op.line, f"{record(there[0])} is visible, {record(gone[0])} is not")


def send_order(f: Facts) -> Found:
    for acked in f.acked.values():
        last: dict[int, tuple[h.Operation, int]] = {}
        known = Highest((op.end, offset) for op, _, offset in acked)
        for op, send, offset in acked:
            if offset < 0:
                continue
            earlier, before = last.get(op.process, (None, -1))
            if offset <= before and (earlier is not op or idempotent(f, op)):
                yield Anomaly("C9" if earlier is op and op.kind == "txn" else "C10", op.line,
                              f"{record(send)} was sent after the record at {before}")
            elif offset <= known.before(op.start):
                yield Anomaly("C12", op.line, f"{record(send)} was sent after offset "
                                              f"{known.before(op.start)} was acknowledged")
            last[op.process] = op, offset


def poll_order(f: Facts) -> Found:
    for op, final in f.history.each(h.Final):
        for records in (final.committed, final.uncommitted):
            if any(a[0] >= b[0] for a, b in zip(records, records[1:])):
                yield Anomaly("C11", op.line, f"the offsets of key {final.key} do not rise")
    positions: dict[tuple[int, int], tuple[h.Operation | None, int]] = {}
    for op in () if f.profile.subscribe else f.history.operations:
        for assign in op.each(h.Assign):
            positions[op.process, assign.key] = None, assign.offset
        for poll in op.each(h.Poll):
            for offset, _ in poll.records:
                earlier, position = positions.get((op.process, poll.key), (None, offset))
                if offset < position or f.owed_between(poll.key, position, offset):
                    yield Anomaly("C9" if earlier is op and op.kind == "txn" else "C11", op.line,
                                  f"a consumer at {position} of key {poll.key} was given {offset}")
                positions[op.process, poll.key] = op, offset + 1


def acknowledgements(f: Facts) -> Found:
    for acked in f.acked.values():
        for op, send, offset in acked:
            found = f.read_at[send.value]
            # A retried send may be stored twice, and compaction may remove the acknowledged copy.
            certain = idempotent(f, op) or send.name is None and send.key in f.final
            if offset < 0 or certain and found and offset not in found:
                yield Anomaly("C13", op.line, f"{record(send)} was read at {sorted(found)}")
    for op, again in f.history.each(h.Resend):
        send = f.writer[again.value][1]
        first = f.read_at[send.value] if send.offset is None else {send.offset}
        if first and again.offset not in first:
            yield Anomaly("C13", op.line, f"a retry of {record(send)} was told {again.offset}")


def changed_bytes(f: Facts) -> Found:
    for op, damage in f.history.each(h.Damage):
        yield Anomaly("C14", op.line, f"key {damage.key}, offset {damage.offset}: {damage.why}")
    for read in f.reads:
        if read.value not in f.writer or f.writer[read.value][1].key != read.key:
            yield Anomaly("C14", read.op.line, f"nobody sent {read.value} to key {read.key}")


def isolation_levels(f: Facts) -> Found:
    for op, final in f.history.each(h.Final):
        committed, uncommitted = dict(final.committed), dict(final.uncommitted)
        for offset, value in sorted(committed.items() ^ uncommitted.items()):
            if value not in f.writer or offset >= final.stable:
                continue
            writer, send = f.writer[value]
            if committed.get(offset) == value:
                if not f.replaced(send):
                    yield Anomaly("C15", op.line, f"only read_committed has {record(send)}")
            elif writer.kind != "txn" or writer.outcome == "ok":
                yield Anomaly("C15", op.line, f"only read_uncommitted has {record(send)}")


def group_offsets(f: Facts) -> Found:
    """Checks that each fetched group offset was committed, and was not yet overwritten."""
    commits: dict[tuple[str, int], list[tuple[h.Operation, int, h.Outcome]]] = defaultdict(list)
    for op, commit in f.history.each(h.Commit):
        commits[commit.group, commit.key].append((op, commit.offset, f.outcome(op)))
    for reader, got in () if f.profile.automatic else f.history.each(h.Committed):
        made = commits[got.group, got.key]
        newest = max((op.start for op, _, outcome in made
                      if outcome == "ok" and op.end < reader.start), default=-1)
        possible = {-1} if newest < 0 else set()
        possible |= {offset for op, offset, outcome in made if op.start < reader.end
                     and outcome != "fail" and (op.outcome == "info" or op.end >= newest)}
        if got.offset not in possible:
            yield Anomaly("C16", reader.line, f"{got.group} has {got.offset} for key {got.key} "
                                              f"instead of one of {sorted(possible)}")


def skipped_by_group(f: Facts) -> Found:
    polled = {(read.key, read.offset) for read in f.reads if read.op.kind != "final"}
    for op, got in f.history.each(h.Committed):
        if got.key in f.final and got.offset > f.final[got.key].end:
            yield Anomaly("C16", op.line, f"{got.group} is beyond the end of key {got.key}")
        if op.kind == "final" and f.profile.subscribe and not f.profile.automatic:
            for offset in f.owed_between(got.key, 0, got.offset):
                if (got.key, offset) not in polled:
                    yield Anomaly("C16", op.line, f"{got.group} skipped {offset} of key {got.key}")


def zombies(f: Facts) -> Found:
    for op, _ in f.history.each(h.Hijack):
        # A transaction without sends commits without contacting the broker, so its commit succeeds
        # even if the producer is fenced.
        if op.each(h.Send) and f.outcome(op) == "ok":
            yield Anomaly("C17", op.line, "a producer committed after another had taken its id")


def listings(f: Facts) -> Found:
    seen: dict[int, list[tuple[int, int]]] = defaultdict(list)
    for read in f.reads:
        seen[read.key].append((read.op.end, read.offset))
    for key, acked in f.acked.items():
        seen[key] += [(op.end, offset) for op, _, offset in acked]
    known = {key: (min(n for _, n in pairs), Highest(pairs)) for key, pairs in seen.items()
             if pairs}
    for op, bounds in f.history.each(h.Bounds):
        lowest, highest = known.get(bounds.key, (h.NEVER, Highest([])))
        if bounds.earliest > lowest or bounds.latest <= highest.before(op.start):
            yield Anomaly("C18", op.line, f"key {bounds.key} is listed as {bounds.earliest} to "
                          f"{bounds.latest}, but has {lowest} and {highest.before(op.start)}")
    for op, lookup in f.history.each(h.Lookup):
        for writer, send, offset in f.acked[lookup.key]:
            passed = writer.end < op.start and not 0 <= lookup.offset <= offset
            if passed if send.timestamp >= lookup.timestamp else offset == lookup.offset:
                yield Anomaly("C18", op.line, f"time {lookup.timestamp} leads to {lookup.offset}, "
                                              f"but {record(send)} has time {send.timestamp}")
                break


def liveness(f: Facts) -> Found:
    for op, stuck in f.history.each(h.Stuck):
        yield Anomaly("C19", op.line, stuck.why)
    for op, final in f.history.each(h.Final):
        if final.stable != final.end:
            yield Anomaly("C19", op.line, f"the last stable offset of key {final.key} stays at "
                                          f"{final.stable} of {final.end}")


CHECKS = (lost_writes, unseen_writes, shared_offsets, duplicates, dirty_reads, cycles,
          torn_transactions, send_order, poll_order, acknowledgements, changed_bytes,
          isolation_levels, group_offsets, skipped_by_group, zombies, listings, liveness)


def allowed(profile: h.Profile) -> list[str]:
    """Lists the behaviours that are not reported, because Kafka's model allows them."""
    return [text for applies, text in (
        (True, "writes of transactions interleave (G0, gaps, cycles with write-write edges)"),
        (profile.subscribe, "polls skip and go back across rebalances"),
        (not profile.idempotent, "retries outside of transactions double and reorder records"),
        (not profile.read_committed, "polls return open and aborted records"),
        (profile.automatic, "a group skips records and commits what it likes")) if applies]


def figures(f: Facts) -> dict[str, int]:
    ops = f.history.operations
    ended = Counter((op.kind, op.outcome) for op in ops)
    writers = Counter(op.outcome for op in ops
                      if op.kind == "txn" and any(s.offset is not None for s in op.each(h.Send)))
    return {
        "operations": sum(op.process >= 0 for op in ops),
        "in doubt": sum(op.outcome == "info" for op in ops),
        "acknowledged": sum(map(len, f.acked.values())),
        "polled": sum(read.op.kind != "final" for read in f.reads),
        "committed": writers["ok"],
        "aborted": writers["fail"],
        "hijacked": len(f.history.each(h.Hijack)),
        "offsets read": sum(got.offset >= 0 for _, got in f.history.each(h.Committed)),
        "compacted": sum(f.promised(op, send) and send.value not in f.visible and f.replaced(send)
                         for op, send in f.writer.values()),
        **{fault: ended[fault, "ok"] for fault in f.history.run.faults},
    }


def shortfalls(f: Facts, counted: dict[str, int]) -> Iterator[str]:
    """Yields the reasons why the absence of anomalies would be inconclusive."""
    run = f.history.run
    least = {name: max(1, n * run.operations // 1000) for name, n in LEAST.items()}
    for name, n in {"operations": run.operations, **least, **dict.fromkeys(run.faults, 1)}.items():
        if counted[name] < n:
            yield f"{name}: {counted[name]}, and at least {n} are needed"
    if counted["in doubt"] * 5 > counted["operations"]:
        yield "more than a fifth of the operations are in doubt"
    if unread := {send.key for _, send in f.writer.values()} - f.final.keys():
        yield f"the keys {sorted(unread)} have no final read"


@dataclass
class Verdict:
    anomalies: list[Anomaly]
    shortfalls: list[str]
    figures: dict[str, int]
    allowed: list[str]

    @property
    def valid(self) -> bool:
        return not self.anomalies and not self.shortfalls


def judge(f: Facts) -> Verdict:
    found = sorted((a for check in CHECKS for a in check(f)), key=lambda a: (int(a.id[1:]), a.line))
    counted = figures(f)
    return Verdict(found, list(shortfalls(f, counted)), counted, allowed(f.profile))


def analyse(history: h.History) -> Verdict:
    return judge(Facts(history))
