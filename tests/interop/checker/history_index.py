# SPDX-License-Identifier: Apache-2.0
"""Indexes over a history, shared by the checks, and per-record facts derived from them."""
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from tests.interop.checker.operation_history import (
    PROFILES,
    Final,
    History,
    Operation,
    Outcome,
    Poll,
    Send,
)


class Read(NamedTuple):
    op: Operation
    key: int
    offset: int
    value: int
    committed: bool  # whether the reader used read_committed


class Facts:
    def __init__(self, history: History) -> None:
        self.history, self.profile = history, PROFILES[history.run.profile]
        self.writer = {send.value: (op, send) for op, send in history.each(Send)}
        self.final = {final.key: final for _, final in history.each(Final)}
        self.reads = list(self.all_reads())
        # For each partition: the sends that were acknowledged, each with its offset.
        self.acked: dict[int, list[tuple[Operation, Send, int]]] = defaultdict(list)
        for op, send in self.writer.values():
            if send.offset is not None:
                self.acked[send.key].append((op, send, send.offset))
        # For each record value: the offsets at which consumers read it.
        self.read_at: dict[int, set[int]] = defaultdict(set)
        for read in self.reads:
            self.read_at[read.value].add(read.offset)
        # The values that the final read_committed read returned.
        self.visible = {value for final in self.final.values() for _, value in final.committed}
        # For each partition and record key: the offset of the last committed record.
        self.newest = {(final.key, self.writer[value][1].name): offset
                       for final in self.final.values() for offset, value in final.committed
                       if value in self.writer}
        self.owed = self.owed_offsets()

    def all_reads(self) -> Iterator[Read]:
        for op, poll in self.history.each(Poll):
            for offset, value in poll.records:
                yield Read(op, poll.key, offset, value, self.profile.read_committed)
        for op, final in self.history.each(Final):
            yield from (Read(op, final.key, *record, True) for record in final.committed)
            yield from (Read(op, final.key, *record, False) for record in final.uncommitted)

    def owed_offsets(self) -> dict[int, list[int]]:
        """Returns, for each partition, the sorted offsets that no consumer may skip."""
        owed: dict[int, set[int]] = defaultdict(set)
        for read in self.reads:
            if read.value in self.writer and self.writer[read.value][1].name is not None:
                # In a compacted topic, only the final read proves that compaction has kept a
                # record.
                counts = read.committed and read.op.kind == "final"
            else:
                counts = read.committed or not self.profile.read_committed
            if counts:
                owed[read.key].add(read.offset)
        return {key: sorted(offsets) for key, offsets in owed.items()}

    def owed_between(self, key: int, first: int, end: int) -> list[int]:
        offsets = self.owed.get(key, [])
        return offsets[bisect_left(offsets, first):bisect_left(offsets, end)]

    def replaced(self, send: Send) -> bool:
        """Whether compaction may have removed the record in favour of a later one."""
        offset = min(self.read_at[send.value], default=send.offset or 0)
        return send.name is not None and self.newest.get((send.key, send.name), -1) > offset

    def absent(self, send: Send) -> bool:
        """Whether the record is missing from the last read of its partition, although that read
        would have returned it if it were committed."""
        final = self.final.get(send.key)
        if final is None or send.value in self.visible or self.replaced(send):
            return False
        if send.offset is None:
            return final.stable == final.end
        return not final.stable <= send.offset < final.end

    def promised(self, op: Operation, send: Send) -> bool:
        """Whether the producer was told that the record is durable."""
        return op.outcome == "ok" or (op.kind != "txn" and send.offset is not None)

    def outcome(self, op: Operation) -> Outcome:
        """Returns the outcome. An in-doubt transaction committed if its records are visible."""
        if op.kind == "txn" and op.outcome == "info":
            if any(send.value in self.visible for send in op.each(Send)):
                return "ok"
            if any(self.absent(send) for send in op.each(Send)):
                return "fail"
        return op.outcome
