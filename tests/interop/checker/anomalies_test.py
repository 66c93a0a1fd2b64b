#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that each anomaly is found in a small history, and not in a similar correct history."""
import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.checker import operation_history as h
from tests.interop.checker import verifiable_records
from tests.interop.checker.find_history_anomalies import Verdict, analyse
from tests.support.server import main

A, B, C = 101, 102, 103  # record values
Records = dict[int, int]  # record values by offset


def op(kind: str, *steps: h.Step, outcome: h.Outcome = "ok", process: int = 0,
       during: tuple[int, int] = (0, 0)) -> h.Operation:
    return h.Operation(process, kind, list(steps), *during, outcome)


def sent(value: int, offset: int | None, key: int = 0, name: str | None = None) -> h.Send:
    """Returns a Send whose timestamp equals its value."""
    return h.Send(key, value, value, offset, name)


def polled(found: Records, key: int = 0) -> h.Poll:
    return h.Poll(key, list(found.items()))


def final(committed: Records, uncommitted: Records | None = None, key: int = 0,
          stable: int = 9) -> h.Operation:
    everything = committed if uncommitted is None else uncommitted
    return op("final", h.Final(key, stable, 9, list(committed.items()), list(everything.items())),
              process=-1)


def judge(run: h.Run, *ops: h.Operation) -> Verdict:
    """Analyses the operations. Those without times run in sequence: 10 to 15, 20 to 25, etc."""
    return analyse(h.History(run, [
        h.Operation(o.process, o.kind, o.steps, o.start or 10 * n, o.end or 10 * n + 5, o.outcome)
        for n, o in enumerate(ops, 1)]))


THREE = op("send", sent(A, 0), sent(B, 1), sent(C, 2))
ALL = {0: A, 1: B, 2: C}
HEALTHY = (op("txn", sent(A, 0), h.Commit("g", 0, 1)), op("txn", sent(B, 2), outcome="fail"),
           op("poll", polled({0: A})), op("assign", h.Committed("g", 0, 1)),
           final({0: A}, {0: A, 2: B}))


class Anomalies(unittest.TestCase):
    def expect(self, ids: str, *ops: h.Operation, profile: str = "safe") -> None:
        found = judge(h.Run(profile), *ops).anomalies
        self.assertEqual({anomaly.id for anomaly in found}, set(ids.split()), found)

    def test_lost_write(self) -> None:
        self.expect("", THREE, final(ALL))
        self.expect("C1", THREE, final({0: A, 1: B}))
        self.expect("C1", op("txn", sent(A, 0)), final({}))
        self.expect("", op("txn", sent(A, 0), outcome="info"), final({}, {0: A}))
        self.expect("C1", op("send", sent(A, 0), sent(B, None), outcome="info"), final({}))

    def test_a_write_in_doubt_must_stay_once_it_was_read(self) -> None:
        doubt = op("send", sent(A, None), outcome="info")
        self.expect("", doubt, final({}))
        self.expect("", doubt, final({0: A}))
        self.expect("C1", doubt, op("poll", polled({0: A})), final({}))

    def test_unseen_write(self) -> None:
        self.expect("", THREE, op("poll", polled({0: A})))
        self.expect("C2", THREE, op("poll", polled({0: A, 2: C})))

    def test_two_values_at_one_offset(self) -> None:
        self.expect("C3", op("send", sent(A, None), sent(B, None), outcome="info"),
                    op("poll", polled({0: A})), op("poll", polled({0: B}), process=1))

    def test_duplicate(self) -> None:
        self.expect("C4", op("send", sent(A, 1)), final({0: A, 1: A}))
        self.expect("", op("send", sent(A, 1)), final({0: A, 1: A}), profile="plain")
        self.expect("C4", op("txn", sent(A, 1)), final({0: A, 1: A}), profile="plain")

    def test_aborted_read(self) -> None:
        aborted, poll = op("txn", sent(A, 0), outcome="fail"), op("poll", polled({0: A}))
        self.expect("C5", aborted, poll)
        self.expect("C5", aborted, final({0: A}), profile="uncommitted")
        self.expect("", aborted, poll, final({}, {0: A}), profile="uncommitted")
        self.expect("C5", op("send", sent(A, None), outcome="fail"), poll, profile="uncommitted")

    def test_read_before_the_commit(self) -> None:
        self.expect("C6", op("txn", sent(A, 0), polled({0: A})))
        self.expect("", op("txn", sent(A, 0), polled({0: A})), profile="uncommitted")
        for asked, ids in ((26, "C6"), (24, "")):
            self.expect(ids, op("txn", sent(A, 0), h.Decide(asked), during=(1, 99)),
                        op("poll", polled({0: A}), process=1))

    def test_cycle_of_reads(self) -> None:
        second = op("txn", sent(B, 0, key=1), polled({0: A}), process=1)
        self.expect("C7", op("txn", sent(A, 0), polled({0: B}, key=1)), second)
        self.expect("", op("txn", sent(A, 0)), second)

    def test_torn_transaction(self) -> None:
        doubt = op("txn", sent(A, 0), sent(B, 0, key=1), outcome="info")
        self.expect("C8", doubt, final({0: A}), final({}, {0: B}, key=1))
        self.expect("", doubt, final({0: A}), final({0: B}, key=1))
        self.expect("", doubt, final({}, {0: A}), final({}, {0: B}, key=1))

    def test_order_within_a_transaction(self) -> None:
        self.expect("C9", op("txn", sent(A, 1), sent(B, 0)))
        self.expect("", op("txn", sent(A, 0), sent(B, 5)))
        self.expect("C9", THREE, op("txn", polled({0: A}), polled({2: C})), final(ALL))

    def test_producer_order(self) -> None:
        self.expect("C10", op("send", sent(A, 1), sent(B, 0)))
        self.expect("", op("send", sent(A, 1), sent(B, 0)), profile="plain")
        self.expect("C10", op("send", sent(A, 1)), op("send", sent(B, 0)), profile="plain")

    def test_poll_order(self) -> None:
        first, third = op("poll", polled({0: A})), op("poll", polled({2: C}))
        self.expect("C11", THREE, first, third, final(ALL))
        self.expect("", THREE, first, third, final(ALL), profile="subscribe")
        self.expect("C11", THREE, first, first)
        self.expect("", THREE, first, op("assign", h.Assign(0, 0)), first)
        self.expect("C11", THREE, op("assign", h.Assign(0, 1)), third, final(ALL))
        self.expect("C11", THREE, final({1: B, 0: A, 2: C}))

    def test_only_read_committed_skips_aborted_records(self) -> None:
        ops = (op("txn", sent(A, 0), outcome="fail"), op("send", sent(B, 2)),
               op("assign", h.Assign(0, 0)), op("poll", polled({2: B})),
               final({2: B}, {0: A, 2: B}))
        self.expect("", *ops)
        self.expect("C11", *ops, profile="uncommitted")

    def test_real_time_order(self) -> None:
        self.expect("C12", op("send", sent(A, 1)), op("send", sent(B, 0), process=1))
        self.expect("", op("send", sent(A, 1)), op("send", sent(B, 0), process=1, during=(14, 20)))

    def test_wrong_acknowledgement(self) -> None:
        self.expect("C13", op("send", sent(A, 0)), final({4: A}))
        self.expect("C13", op("send", sent(A, -1)), final({4: A}))
        self.expect("C13", op("repeat", sent(A, 4)), op("repeat", h.Resend(0, A, 0)))
        self.expect("", op("repeat", sent(A, 4)), op("repeat", h.Resend(0, A, 4)))

    def test_changed_bytes(self) -> None:
        self.expect("C14", op("poll", h.Damage(0, 0, "not as sent")))
        self.expect("C14", final({0: A}))
        self.expect("C14", op("send", sent(A, 0)), op("poll", polled({0: A}, key=1)))

    def test_every_part_of_a_record_is_covered_by_its_checksum(self) -> None:
        name, payload, headers = verifiable_records.encode(sent(A, 0))
        assert payload
        self.assertEqual(verifiable_records.decode(name, payload, headers, A), A)
        for parts in ((b"x", payload, headers, A), (name, b"x" + payload[1:], headers, A),
                      (name, None, headers, A), (name, payload, headers[:1], A),
                      (name, payload, headers[:0], A), (name, payload, headers, B)):
            self.assertIsNone(verifiable_records.decode(*parts))

    def test_isolation_levels(self) -> None:
        self.expect("C15", op("send", sent(A, 0)), final({0: A}, {}))
        self.expect("C15", op("send", sent(A, None), outcome="info"), final({}, {0: A}))

    def test_group_offset(self) -> None:
        cases: dict[h.Outcome, set[int]] = {"ok": {5}, "fail": {3}, "info": {3, 5}}
        for outcome, right in cases.items():
            for got in (-1, 0, 3, 5):
                self.expect("" if got in right else "C16", op("commit", h.Commit("g", 0, 3)),
                            op("txn", h.Commit("g", 0, 5), outcome=outcome),
                            op("assign", h.Committed("g", 0, got)))
        self.expect("", op("assign", h.Committed("g", 0, -1)))
        self.expect("C16", op("assign", h.Committed("g", 0, 0)), op("commit", h.Commit("g", 0, 0)))

    def test_offsets_share_the_outcome_of_their_transaction(self) -> None:
        doubt = op("txn", sent(A, 0), h.Commit("g", 1, 5), outcome="info")
        for ids, found, got in (("", {0: A}, 5), ("", {}, -1), ("C16", {0: A}, -1), ("C16", {}, 5)):
            self.expect(ids, doubt, final(found, {0: A}), op("final", h.Committed("g", 1, got)))

    def test_group_skips_a_record(self) -> None:
        for ids, found, at in (("", ALL, 3), ("C16", {0: A, 2: C}, 3), ("C16", ALL, 10)):
            self.expect(ids, THREE, op("poll", polled(found)), op("commit", h.Commit("g", 0, at)),
                        final(ALL), op("final", h.Committed("g", 0, at)), profile="subscribe")

    def test_zombie(self) -> None:
        self.expect("C17", op("txn", sent(A, 0), h.Hijack()))
        fenced = op("txn", sent(A, 0), h.Hijack(), outcome="info")
        self.expect("C17", fenced, final({0: A}))
        self.expect("", fenced, final({}, {0: A}))

    def test_listed_offset(self) -> None:
        for ids, earliest, latest in (("", 0, 3), ("C18", 1, 3), ("C18", 0, 2)):
            self.expect(ids, THREE, op("list", h.Bounds(0, earliest, latest)))
        self.expect("", THREE, op("list", h.Bounds(0, 0, 0), h.Lookup(0, B, -1), during=(11, 20)))
        for found in (-1, 0, 1, 2):
            self.expect("" if found == 1 else "C18", THREE, op("list", h.Lookup(0, B, found)))

    def test_no_progress(self) -> None:
        self.expect("C19", op("wait", h.Stuck("no write succeeds")))
        self.expect("C19", THREE, final({0: A}, ALL, stable=1))

    def test_compaction(self) -> None:
        old, new = op("send", sent(A, 0, name="n")), sent(B, 1, name="n")
        self.expect("", old, op("send", new), final({1: B}))
        self.expect("", old, op("send", new), final({0: A, 1: B}, {1: B}))
        self.expect("C20", old, op("send", new), final({0: A}))
        self.expect("C20", old, op("txn", new, outcome="fail"), final({}, {1: B}))
        self.expect("C20", old, op("send", sent(B, 1, name="other")), final({1: B}))


class Conclusiveness(unittest.TestCase):
    def test_a_history_needs_success_of_every_kind(self) -> None:
        self.assertTrue(judge(h.Run(), *HEALTHY).valid)
        self.assertFalse(judge(h.Run()).valid)
        for i in range(len(HEALTHY)):
            self.assertTrue(judge(h.Run(), *HEALTHY[:i], *HEALTHY[i + 1:]).shortfalls, i)

    def test_success_counts_in_proportion(self) -> None:
        self.assertFalse(judge(h.Run(operations=100), *HEALTHY, *[op("poll")] * 100).valid)
        self.assertFalse(judge(h.Run(), *HEALTHY, *[op("commit", outcome="info")] * 2).valid)

    def test_the_faults_must_have_happened(self) -> None:
        self.assertFalse(judge(h.Run(faults=["kill"]), *HEALTHY).valid)
        self.assertTrue(judge(h.Run(faults=["kill"]), op("kill", process=-1), *HEALTHY).valid)


class Files(unittest.TestCase):
    def setUp(self) -> None:
        self.path = Path(self.enterContext(tempfile.TemporaryDirectory())) / "history.jsonl"

    def write(self, *ops: h.Operation) -> None:
        with open(self.path, "w") as file:
            recorder = h.Recorder(file, h.Run())
            for o in ops:
                with recorder.operation(o.process, o.kind, *o.steps) as recorded:
                    recorded.outcome = o.outcome

    def check(self, code: int, *words: str | Path) -> str:
        done = subprocess.run([sys.executable,
                               Path(__file__).with_name("check.py"), *words],
                              capture_output=True, text=True)
        self.assertEqual(done.returncode, code, done)
        return done.stdout + done.stderr

    def test_verdicts(self) -> None:
        self.write(*HEALTHY)
        self.assertIn("1 of 1 histories are valid", self.check(0, "analyse", self.path))
        self.write(THREE, final({0: A, 1: B}))
        self.assertEqual(json.loads(self.check(1, "analyse", "--json", self.path))["anomalies"], {
            "C1": {"name": "lost write", "count": 1, "examples": [
                "line 3: value 103 (key 0, offset 2) is gone; the key ends at 9"]}})

    def test_an_operation_without_an_end_is_in_doubt(self) -> None:
        self.write(THREE)
        self.path.write_text("".join(self.path.read_text().splitlines(True)[:-1]))
        self.assertEqual([(o.outcome, o.end) for o in h.read(self.path).operations],
                         [("info", h.NEVER)])

    def test_a_damaged_file_is_refused_with_its_line(self) -> None:
        self.write(THREE)
        self.path.write_text(self.path.read_text()[:-9])
        self.assertIn("history.jsonl:3: not a line", self.check(2, "analyse", self.path))


if __name__ == "__main__":
    main()
