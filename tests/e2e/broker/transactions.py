#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests Kafka transactions with raw requests (fencing, offsets, crashes), and their command."""
import copy
import itertools
import json
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.kafka_wire_codec import Codec
from tests.support.raw_kafka import CONTROL, TRANSACTIONAL, Closed, batch, parse_batches
from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main, until

CODEC = Codec()
OLD_EPOCH, NO_TRANSACTION, WRONG_ID, BUSY, UNSTABLE, FENCED, ABORTABLE = 47, 48, 49, 51, 88, 90, 120


def ask(server: Server, name: str, version: int, /, **fields: Any) -> dict[str, Any]:
    with server.connect(60) as c:
        c.send_raw(CODEC.request(name, version, 1, fields))
        size = int.from_bytes(c.receive_exactly(4), "big")
        return CODEC.response(name, version, c.receive_exactly(size)[4:])


class Producer:
    """A producer for topic t and group g. With `raises`, EndTxn bumps the epoch (KIP-890)."""

    def __init__(self, server: Server, name: str = "p", raises: bool = False,
                 timeout_ms: int = 900_000):
        self.server, self.name, self.raises, self.timeout_ms = server, name, raises, timeout_ms
        self.id, self.epoch, self.sequences = -1, -1, [0, 0]
        assert self.init() == 0

    def ask(self, name: str, version: int, **fields: Any) -> dict[str, Any]:
        return ask(self.server, name, version, transactional_id=self.name, producer_id=self.id,
                   producer_epoch=self.epoch, **fields)

    def go_on(self, answer: dict[str, Any]) -> int:
        if answer["error_code"] == 0 and answer.get("producer_id", -1) >= 0:
            self.id, self.epoch = answer["producer_id"], answer["producer_epoch"]
            self.sequences = [0, 0]
        return answer["error_code"]

    def init(self) -> int:
        return self.go_on(self.ask("InitProducerId", 4, transaction_timeout_ms=self.timeout_ms))

    def add(self, partition: int) -> int:
        with self.server.connect(60) as c:
            return c.add_partitions_to_txn(self.name, self.id, self.epoch, "t",
                                           [partition])[partition]

    def produce(self, partition: int, value: bytes, version: int) -> int:
        records = batch([(None, value)], attributes=TRANSACTIONAL, producer_id=self.id,
                        epoch=self.epoch, sequence=self.sequences[partition])
        answer = ask(self.server, "Produce", version, transactional_id=self.name, acks=-1,
                     timeout_ms=60000, topic_data=[{"name": "t", "partition_data": [
                         {"index": partition, "records": records}]}])
        error = answer["responses"][0]["partition_responses"][0]["error_code"]
        self.sequences[partition] += error == 0
        return error

    def send(self, partition: int, value: bytes) -> int:
        if self.raises:
            return self.produce(partition, value, 12)
        return self.add(partition) or self.produce(partition, value, 7)

    def offset(self, offset: int, **member: Any) -> int:
        if not self.raises:
            self.ask("AddOffsetsToTxn", 3, group_id="g")
        answer = self.ask("TxnOffsetCommit", 5 if self.raises else 3, group_id="g", **member,
                          topics=[{"name": "t", "partitions": [
                              {"partition_index": 0, "committed_offset": offset}]}])
        return answer["topics"][0]["partitions"][0]["error_code"]

    def fill(self, value: bytes, offset: int) -> None:
        errors = self.send(0, value), self.send(1, value), self.offset(offset)
        assert errors == (0, 0, 0), errors

    def end(self, commit: bool) -> int:
        return self.go_on(self.ask("EndTxn", 5 if self.raises else 3, committed=commit))


def values(server: Server, partition: int) -> list[bytes]:
    """Returns the values that a read_committed consumer receives."""
    batches, aborted = [], []
    with server.connect(60) as c:
        while True:  # a fetch ends with its segment
            start = batches[-1].base_offset + batches[-1].last_offset_delta + 1 if batches else 0
            got = c.fetch("t", partition, start, max_wait_ms=0, committed=True)
            if not got.data:
                break
            batches += parse_batches(got.data)
            aborted += got.aborted
    found, hidden = [], set()
    for b in batches:
        if (b.producer_id, b.base_offset) in aborted:
            hidden.add(b.producer_id)
        if b.attributes & CONTROL:
            hidden.discard(b.producer_id)
        elif b.producer_id not in hidden:
            found += [r.value for r in b.records]
    return found


def offset(server: Server, stable: bool = True) -> int | str:
    p = ask(server, "OffsetFetch", 7, group_id="g", require_stable=stable, topics=[
        {"name": "t", "partition_indexes": [0]}])["topics"][0]["partitions"][0]
    return "unstable" if p["error_code"] == UNSTABLE else p["committed_offset"]


def seen(server: Server) -> tuple[list[bytes], list[bytes], int | str]:
    return values(server, 0), values(server, 1), offset(server)


def state(server: Server, name: str = "p") -> str:
    answer = ask(server, "DescribeTransactions", 0, transactional_ids=[name])
    return answer["transaction_states"][0]["transaction_state"]


def restart(server: Server, fail: str = "") -> None:
    server.kill()
    server.env = {"LEAT_FAIL": fail}
    server.start()


NOTHING, ALL = ([], [], -1), ([b"a"], [b"a"], 7)


class Transactions(unittest.TestCase):
    def serve(self, *args: str) -> Server:
        return self.enterContext(Server("--topic", "t=2", *args))

    def test_commit_and_abort(self) -> None:
        for raises, args in ((False, ()), (True, ()), (True, ("--page-cache-acks",))):
            s = self.serve(*args)
            p = Producer(s, raises=raises)
            p.fill(b"no", 3)
            self.assertEqual((p.end(False), seen(s)), (0, NOTHING))
            p.fill(b"a", 7)
            restart(s)
            self.assertEqual((seen(s), offset(s, stable=False)), (([], [], "unstable"), -1))
            self.assertEqual((p.end(True), seen(s)), (0, ALL))
            restart(s)
            self.assertEqual((seen(s), p.epoch), (ALL, 2 if raises else 0))

    @needs_test_build
    def test_page_cache_acks_do_not_apply_to_a_transaction(self) -> None:
        s = self.serve("--page-cache-acks")
        p = Producer(s)
        p.fill(b"a", 7)
        self.assertEqual(p.end(True), 0)
        p.fill(b"b", 8)
        restart(s, "before_log_fsync=eio")
        until("the coordinator is loaded", lambda: state(s) == "Ongoing")
        self.assertNotIn(0, (p.produce(0, b"c", 7), p.offset(9)))

    def test_a_new_producer_fences_the_old(self) -> None:
        s = self.serve()
        for raises in (False, True):
            old = Producer(s, raises=raises)
            old.fill(b"no", 3)
            Producer(s, raises=raises)
            self.assertEqual((old.send(0, b"x"), old.offset(4), old.end(True), old.init()),
                             (OLD_EPOCH, OLD_EPOCH, FENCED, FENCED))
            self.assertEqual(seen(s), NOTHING)

    def test_only_forced_aborts_are_logged(self) -> None:
        s = self.serve()
        p = Producer(s)
        self.assertEqual((p.send(0, b"a"), p.end(False), p.send(0, b"b")), (0, 0, 0))
        self.assertNotIn("is aborted", s.trace())
        Producer(s)
        self.assertEqual(s.trace().count("the transaction of p is aborted: a new producer"), 1)

    def test_no_batch_outside_of_a_transaction(self) -> None:
        p = Producer(self.serve())
        self.assertEqual((p.send(0, b"a"), p.produce(1, b"x", 7)), (0, NO_TRANSACTION))
        self.assertEqual((p.end(False), p.produce(0, b"late", 11)), (0, ABORTABLE))
        p.name = "another"
        self.assertEqual(p.produce(0, b"x", 7), WRONG_ID)

    def test_a_late_end_misses_the_next_transaction(self) -> None:
        s = self.serve()
        p = Producer(s, raises=True)
        p.fill(b"a", 7)
        for _ in range(2):  # the response is lost in a crash, and the request is retried
            p.epoch = 0
            self.assertEqual((p.end(True), p.epoch), (0, 1))
            restart(s)
        p.fill(b"no", 9)
        p.epoch = 0
        self.assertEqual((p.end(True), state(s)), (FENCED, "Ongoing"))

    def test_an_end_may_be_repeated_in_the_older_form(self) -> None:
        s = self.serve()
        for commit in (True, False):
            p = Producer(s, raises=True)
            recovered = copy.copy(p)
            recovered.raises = False
            self.assertEqual((p.send(0, b"a"), p.end(commit), recovered.end(commit)), (0, 0, 0))
            restart(s)
            self.assertEqual((recovered.end(commit), recovered.end(not commit)), (0, FENCED))
            self.assertEqual((p.send(0, b"b"), recovered.end(commit)), (0, FENCED))

    def test_a_recreated_topic_requires_sequence_0_with_kip_890(self) -> None:
        s = self.serve()
        new, old = Producer(s, raises=True), Producer(s, "old")
        self.assertEqual((new.send(0, b"1"), old.send(1, b"1")), (0, 0))
        with s.connect(60) as c:
            c.delete_topics(["t"])
        restart(s)
        self.assertEqual((new.send(0, b"2"), old.send(1, b"2")), (45, 0))
        self.assertEqual((new.end(False), new.send(0, b"3"), new.send(0, b"4")), (0, 0, 0))
        self.assertEqual((new.end(True), values(s, 0)), (0, [b"3", b"4"]))

    def test_timeout(self) -> None:
        s = self.serve()
        p = Producer(s, timeout_ms=1)
        self.assertEqual(p.add(0), 0)
        until("it is aborted", lambda: state(s) == "CompleteAbort")
        self.assertEqual((p.produce(0, b"x", 7), p.end(True)), (OLD_EPOCH, FENCED))
        self.assertIn("the transaction of p is aborted", s.trace())
        p.timeout_ms = 900_001
        self.assertEqual(p.init(), 50)
        self.assertIn("transaction.max.timeout.ms (900000), but is 900001", s.trace())
        p.timeout_ms = 900_000
        self.assertEqual((p.init(), p.send(0, b"a"), p.end(True)), (0, 0, 0))

    def test_the_later_offset_counts(self) -> None:
        s = self.serve()
        first, second = Producer(s), Producer(s, "q")
        self.assertEqual((first.offset(1), second.offset(2), second.end(True), first.end(True)),
                         (0, 0, 0, 0))
        self.assertEqual((offset(s), first.offset(3)), (2, 0))
        with s.connect(60) as c:
            self.assertEqual(c.offset_commit("g", "t", 0, 4), 0)
        self.assertEqual((first.end(True), offset(s)), (0, 4))
        restart(s)
        self.assertEqual(offset(s), 4)
        self.assertEqual(first.offset(5, member_id="gone", generation_id_or_member_epoch=3), 25)

    def test_a_topic_is_deleted_and_recreated(self) -> None:
        s = self.serve()
        p = Producer(s)
        p.fill(b"a", 7)
        with s.connect(60) as c:
            c.delete_topics(["t"])
        self.assertEqual(p.end(True), 0)
        restart(s)
        self.assertEqual(seen(s), NOTHING)

    def crashes(self, point: str, raises: bool, more: str = "") -> list[Any]:
        """Runs a transaction repeatedly, killing the server at the 1st, 2nd, ... hit of the
        failpoint. Returns the state found after each kill, once a new producer has started."""
        left: list[Any] = []
        for n in itertools.count(1):
            with Server("--topic", "t=2", env={"LEAT_FAIL": f"{point}=kill@{n}{more}"}) as s:
                try:
                    p = Producer(s, raises=raises)
                    p.fill(b"a", 7)
                    self.assertEqual(p.end(True), 0)
                    s.kill()
                    break
                except (Closed, ConnectionError):
                    restart(s)
                Producer(s)
                left.append(seen(s))
        return left

    def test_a_crash_leaves_all_or_nothing(self) -> None:
        self.assertEqual(self.crashes("txn_stored", False), [NOTHING] * 4 + [ALL])
        self.assertEqual(self.crashes("txn_marked", True), [ALL])
        left = self.crashes("before_marker", True)
        self.assertEqual(left, [ALL] * max(3, len(left)))

    def test_control_markers_before_the_outcome_break_atomicity(self) -> None:
        left = self.crashes("before_marker", False, ",txn_outcome_unwritten")
        self.assertTrue(any(x not in (ALL, NOTHING) for x in left), left)

    def test_markers_that_fail_are_written_later(self) -> None:
        s = self.serve()
        p = Producer(s)
        p.fill(b"a", 7)
        restart(s, "before_marker=enospc")
        self.assertEqual((p.end(True), p.add(0), state(s)), (0, BUSY, "PrepareCommit"))
        self.assertIn("the transaction of p cannot end yet", s.trace())
        restart(s, "before_marker=enospc@2")
        until("all markers are there, without a request", lambda: seen(s) == ALL)

    @needs_test_build
    def test_ids_are_bounded(self) -> None:
        s = self.serve()
        with s.connect(60) as c:
            errors = [c.init_producer_id(f"{i:32000}")[0] for i in (*range(33), 0)]
        self.assertEqual(errors, [0] * 32 + [15, 0])

    def test_one_marker_aborts_the_whole_transaction(self) -> None:
        s = self.serve()
        p = Producer(s)
        p.fill(b"no", 3)
        for commit, error in ((True, 31), (False, 0)):
            answer = ask(s, "WriteTxnMarkers", 1, markers=[{
                "producer_id": p.id, "producer_epoch": p.epoch, "transaction_result": commit,
                "topics": [{"name": "t", "partition_indexes": [1]}]}])
            topic = answer["markers"][0]["topics"][0]
            self.assertEqual(topic["partitions"][0]["error_code"], error)
        self.assertEqual((p.end(True), seen(s)), (FENCED, NOTHING))

    def test_a_lost_transaction_is_aborted_by_a_marker(self) -> None:
        s = self.serve()
        restart(s, "txn_no_verification")
        p, q = Producer(s), Producer(s, "q")
        self.assertEqual((p.produce(0, b"lost", 7), q.send(0, b"a"), q.end(True)), (0, 0, 0))
        self.assertEqual(values(s, 0), [])
        ask(s, "WriteTxnMarkers", 1, markers=[{
            "producer_id": p.id, "topics": [{"name": "t", "partition_indexes": [0]}]}])
        self.assertEqual(values(s, 0), [b"a"])
        self.assertIn(f"aborting the transaction of producer {p.id} in t/0 on an administrator's",
                      s.trace())

    def test_consume_counts_records_and_mentions_an_open_transaction(self) -> None:
        s = self.serve()
        p = Producer(s)
        for value, commit in ((b"1", True), (b"2", True), (b"3", False)):
            self.assertEqual((p.send(0, value), p.send(1, value), p.end(commit)), (0, 0, 0))
        self.assertEqual(p.send(1, b"4"), 0)
        held = s.leat("consume", "t", "--from", "-1")
        self.assertEqual(held.out, "2\n2\n")
        self.assertIn("t/1 from offset 6 to its end at 7; `leat transactions`", held.err)
        free = s.leat("consume", "t", "--from", "-3", "--partition", "0")
        self.assertEqual((free.out, free.err), ("1\n2\n", ""))
        topic, = json.loads(s.leat("topics", "t", "--json").out)
        self.assertEqual([part["end"] for part in topic["partitions"]], [6, 7])

    def test_the_command(self) -> None:
        s = self.serve()
        self.assertEqual(s.leat("transactions").out, "no open transactions\n")
        p, q, _ = Producer(s), Producer(s, "q"), Producer(s, "idle")
        self.assertEqual((p.send(0, b"no"), q.send(0, b"a"), q.send(1, b"a")), (0, 0, 0))
        self.assertRegex(s.leat("transactions", "list").out,
                         r"p +Ongoing .* 15m +t:0@0\n *q +Ongoing .* t:1@0\n")
        self.assertRegex(s.leat("transactions", "describe", "q").out,
                         r"t +0 +1 +wait at an older transaction\n *t +1 +0 +wait here")
        listed = json.loads(s.leat("transactions", "--all", "--json").out)
        self.assertEqual([t["id"] for t in listed], ["p", "q", "idle"])
        self.assertEqual(listed[0]["partitions"],
                         [{"topic": "t", "partition": 0, "first_offset": 0, "holds_readers": True}])
        s.leat("transactions", "abort", "p")
        self.assertIn("the transaction of p is aborted: an administrator", s.trace())
        self.assertEqual((p.end(True), q.end(True), values(s, 0)), (FENCED, 0, [b"a"]))
        self.assertIn("nothing to abort", s.leat("transactions", "abort", "q", code=1).err)
        self.assertIn("no transactional id", s.leat("transactions", "describe", "x", code=1).err)
        s.leat("transactions", "abort", code=2)
        s.terminate()
        leat("transactions", "--brokers", s.address, code=3)


if __name__ == "__main__":
    main()
