# SPDX-License-Identifier: Apache-2.0
"""Requests for kafka_equivalence.py: transaction protocol versions 1 and 2 (KIP-890).

A coordinator responds to EndTxn before the markers are written, so every request after an EndTxn
first waits for the transaction to complete.
"""

from collections.abc import Callable
from typing import Any

from tests.interop.clients.answers.kafka_parity_admin_requests import ready
from tests.interop.clients.answers.kafka_parity_all_requests import (
    Asker,
    Fields,
    fetch_body,
    joined,
    offsets_body,
    produce_body,
)
from tests.support.raw_kafka import TRANSACTIONAL, batch
from tests.support.server import until

TIMEOUT_MS = 900000
NOT_YET = (14, 15, 16, 51)  # the coordinator is loading, or ending an earlier transaction


class Producer:
    """A transactional producer that uses `name` as its transactional id, topic and group. Keyword
    arguments of its methods override request fields."""

    def __init__(self, ask: Asker, name: str, second_kind: bool = False):
        self.ask, self.name, self.second_kind = ask, name, second_kind
        self.id = self.epoch = -1
        self.sequence = 0
        ready(ask, name, n=2)
        self.start()

    def start(self) -> None:
        until("the producer has an id", lambda: self.init("")["error_code"] not in NOT_YET)

    def call(self, what: str, api: str, version: int, body: Fields) -> Fields:
        answer = self.ask(what and f"{api} {self.name}: {what}", api, version, body)
        if answer.get("error_code") == 0 and answer.get("producer_epoch", -1) > self.epoch:
            self.id, self.epoch, self.sequence = answer["producer_id"], answer["producer_epoch"], 0
        return answer

    def me(self, **more: Any) -> Fields:
        return {"transactional_id": self.name, "producer_id": self.id,
                "producer_epoch": self.epoch, **more}

    def init(self, what: str, version: int = 5, **more: Any) -> Fields:
        return self.call(what, "InitProducerId", version, {
            "transactional_id": self.name, "transaction_timeout_ms": TIMEOUT_MS, **more})

    def add(self, what: str, version: int = 3, partitions: tuple[int, ...] = (0,),
            **more: Any) -> None:
        body = self.me(topics=[{"name": self.name, "partitions": list(partitions)}], **more)
        self.call(what, "AddPartitionsToTxn", version,
                  {f"v3_and_below_{key}": value for key, value in body.items()})

    def send(self, what: str, partition: int = 0, sequence: int | None = None,
             attributes: int = TRANSACTIONAL, **more: Any) -> None:
        me = self.me(**more)
        records = batch([(b"k", b"v")], attributes=attributes, producer_id=me["producer_id"],
                        epoch=me["producer_epoch"],
                        sequence=self.sequence if sequence is None else sequence)
        answer = self.call(what, "Produce", 12 if self.second_kind else 11, produce_body(
            self.name, records, partition, transactional_id=me["transactional_id"]))
        if sequence is None and not answer["responses"][0]["partition_responses"][0]["error_code"]:
            self.sequence += 1

    def add_offsets(self, what: str, version: int = 3, **more: Any) -> None:
        self.call(what, "AddOffsetsToTxn", version, self.me(group_id=self.name, **more))

    def commit(self, what: str, offset: int = 1, version: int | None = None, **more: Any) -> None:
        topics = [{"name": self.name, "partitions": [
            {"partition_index": 0, "committed_offset": offset, "committed_metadata": ""}]}]
        usual = 5 if self.second_kind else 4
        self.call(what, "TxnOffsetCommit", usual if version is None else version,
                  self.me(group_id=self.name, topics=topics, **more))

    def describe(self, what: str) -> str:
        answer = self.call(what, "DescribeTransactions", 0, {"transactional_ids": [self.name]})
        return answer["transaction_states"][0]["transaction_state"]

    def end(self, what: str, commit: bool = True, version: int | None = None, **more: Any) -> None:
        usual = 5 if self.second_kind else 4
        self.call(what, "EndTxn", usual if version is None else version,
                  self.me(committed=commit, **more))
        until("the markers are written", lambda: not self.describe("").startswith("Prepare"))

    def look(self, what: str) -> None:
        """Queries all the transaction state that other clients can see."""
        first = {"topics": [{"name": self.name, "partition_indexes": [0]}]}
        self.describe(what)
        self.call(what, "DescribeProducers", 0, first)
        for level, how in enumerate((what, f"{what}, committed")):
            self.call(how, "Fetch", 12, fetch_body(self.name, isolation_level=level))
            self.call(how, "ListOffsets", 7,
                      {**offsets_body(self.name, -1), "isolation_level": level})
            self.call(how, "OffsetFetch", 7,
                      {"group_id": self.name, "require_stable": bool(level), **first})


def ids(ask: Asker) -> None:
    p = Producer(ask, "x.ids")
    for v in ask.versions("InitProducerId"):
        p.init(f"v{v}", v)
    for ms in (0, -1, TIMEOUT_MS + 1):
        p.init(f"a time-out of {ms}", transaction_timeout_ms=ms)
    before = p.me()
    p.init("with its epoch", **before)
    p.init("with its epoch, repeated", **before)
    for v in (3, 4):
        p.init(f"v{v} with an old epoch", v, **p.me(producer_epoch=0))
    p.init("with another's id", **p.me(producer_id=p.id + 500))
    p.init("with an id and no epoch", **p.me(producer_epoch=-1))
    p.describe("before any transaction")
    p.call("unknown ids", "DescribeTransactions", 0, {"transactional_ids": ["x.none", ""]})


def every_version(ask: Asker) -> None:
    p = Producer(ask, "x.versions")
    p.start()
    for v in range(5):
        for what, epoch in ((f"v{v} with an old epoch", 0), (f"v{v}", p.epoch)):
            if v < 4:  # only brokers send AddPartitionsToTxn v4 and later
                p.add(what, v, producer_epoch=epoch)
            p.add_offsets(what, v, producer_epoch=epoch)
            p.commit(what, v, v, producer_epoch=epoch)
            p.end(what, True, v, producer_epoch=epoch)


def first_kind(ask: Asker) -> None:
    p = Producer(ask, "x.first")
    p.end("commit of nothing")
    p.end("abort of nothing", False)
    p.send("before the partition is added")
    p.commit("before the group is added")
    p.add("with an unknown partition", partitions=(0, 9))
    for commit, what in ((True, "commit"), (False, "abort")):
        p.add(f"before the {what}")
        p.add(f"before the {what}, repeated")
        p.send(f"before the {what}")
        p.send(f"before the {what}, repeated", sequence=p.sequence - 1)
        p.add_offsets("")
        p.commit(f"before the {what}", 5 + commit)
        p.look(f"before the {what}")
        p.end(what, commit)
        p.end(f"{what}, repeated", commit)
        p.end(f"the opposite after the {what}", not commit)
        p.send(f"after the {what}")
        p.look(f"after the {what}")


def second_kind(ask: Asker) -> None:
    p = Producer(ask, "x.second", True)
    p.end("commit of nothing")
    p.end("abort of nothing", False)
    for commit, what in ((True, "commit"), (False, "abort")):
        p.send(f"before the {what}")
        p.commit(f"before the {what}", 5 + commit)
        p.look(f"before the {what}")
        old = p.epoch
        p.end(what, commit)
        p.end(f"{what}, repeated", commit, producer_epoch=old)
        p.end(f"the opposite after the {what}", not commit, producer_epoch=old)
        p.end(f"commit of nothing after the {what}")
        p.send(f"late, after the {what}", sequence=1, producer_epoch=old)
        p.commit(f"late, after the {what}", producer_epoch=old)
        p.look(f"after the {what}")
        p.end(f"abort of nothing after the {what}", False)
    p.send("a new epoch that does not begin at 0", sequence=3)
    p.end("", False)


def impostors(ask: Asker) -> None:
    for p in Producer(ask, "x.wrong1"), Producer(ask, "x.wrong2", True):
        p.start()
        p.start()
        if not p.second_kind:
            p.add("")
            p.add_offsets("")
        p.send("")
        wrongs: dict[str, Fields] = {"an old epoch": {"producer_epoch": 0},
                                     "a future epoch": {"producer_epoch": 99},
                                     "another's id": {"producer_id": p.id + 500},
                                     "an unknown name": {"transactional_id": "x.none"}}
        for what, wrong in wrongs.items():
            if not p.second_kind:
                p.add(what, **wrong)
                p.add_offsets(what, **wrong)
            p.send(what, 1, 0, **wrong)
            p.commit(what, **wrong)
            p.end(what, **wrong)
        p.send("without a name", transactional_id=None)
        p.send("outside of the open transaction", attributes=0, transactional_id=None)
        p.send("with a gap", sequence=9)
        fenced = p.epoch
        p.start()
        p.send("after a successor started", sequence=1, producer_epoch=fenced)
        p.end("after a successor started", producer_epoch=fenced)
        p.look("after a successor started")


def members(ask: Asker) -> None:
    """KIP-447: the group fences a producer whose consumer has lost its partitions."""
    p = Producer(ask, "x.members")
    me = joined(ask, p.name)
    p.add_offsets("")
    for what, (member, generation) in {
            "a member": (me["member_id"], me["generation_id"]), "nobody": ("", -1),
            "another generation": (me["member_id"], 9), "an unknown member": ("x", 1)}.items():
        p.commit(what, member_id=member, generation_id_or_member_epoch=generation)
    for v in ask.versions("ListTransactions"):
        p.call(f"v{v}", "ListTransactions", v, {"state_filters": ["Ongoing", "Nonsense"]})
    filters: dict[str, Fields] = {
        "by id": {"producer_id_filters": [p.id]},
        "by pattern": {"transactional_id_pattern": "x.[fs].*"},
        "by a part of the name": {"transactional_id_pattern": "members"},
        "by a bad pattern": {"transactional_id_pattern": "("},
        "by age": {"state_filters": ["Ongoing"], "duration_filter": 10**9}}
    for what, body in filters.items():
        p.call(what, "ListTransactions", 2, body)
    p.call("unknown partitions", "DescribeProducers", 0, {"topics": [
        {"name": name, "partition_indexes": [1, 9]} for name in (p.name, "x.none", "a b")]})
    p.end("")


ALL: list[Callable[[Asker], None]] = [
    ids, every_version, first_kind, second_kind, impostors, members]
