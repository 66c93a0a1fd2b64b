# SPDX-License-Identifier: Apache-2.0
"""Requests for kafka_equivalence.py: leader epochs, fetch sessions and KIP-848 groups."""

from collections.abc import Callable
from typing import Any

from tests.interop.clients.answers.kafka_parity_admin_requests import ready
from tests.interop.clients.answers.kafka_parity_all_requests import (
    Asker,
    Fields,
    commit_body,
    fetch_body,
    joined,
    put,
)
from tests.support.raw_kafka import batch

RECORD = [(b"k", b"v")]


def leader_epochs(ask: Asker) -> None:
    def end_of(what: str, version: int = 4, **asked: int) -> None:
        ask(f"OffsetForLeaderEpoch {what}", "OffsetForLeaderEpoch", version,
            {"topics": [{"topic": "epochs", "partitions": [asked]}]})

    ready(ask, "epochs", n=2)
    put(ask, "epochs", batch(RECORD * 2))
    for v in ask.versions("OffsetForLeaderEpoch"):
        end_of(f"v{v}", v)
    end_of("of an empty partition", partition=1)
    end_of("of an unknown partition", partition=9)
    end_of("of no epoch", leader_epoch=-1)
    end_of("of a future epoch", leader_epoch=5)
    end_of("from a future leader", current_leader_epoch=5)
    for epoch, offset in ((0, 2), (0, 9), (5, 1)):
        body = fetch_body("epochs", offset)
        body["topics"][0]["partitions"][0]["last_fetched_epoch"] = epoch
        ask(f"Fetch at {offset} after epoch {epoch}", "Fetch", 12, body)


def fetch_sessions(ask: Asker) -> None:
    session = 0

    def fetch(what: str, epoch: int, body: Fields | None = None, version: int = 12) -> int:
        return ask(f"Fetch in a session: {what}", "Fetch", version,
                   {"session_id": session, "session_epoch": epoch, **(body or {})})["session_id"]

    id_ = ready(ask, "fs", n=2)
    fetch("of no partitions", 0)
    session = fetch("the first", 0, fetch_body("fs"))
    fetch("nothing new", 1)
    put(ask, "fs", batch(RECORD))
    fetch("a new record", 2)
    fetch("the same again", 3)
    fetch("after the record", 4, fetch_body("fs", 1))
    fetch("an old epoch", 4)
    fetch("a future epoch", 9)
    fetch("one more partition", 5, fetch_body("fs", 0, 1))
    fetch("an unknown partition", 6, fetch_body("fs", 0, 9))
    fetch("the error again", 7)
    put(ask, "fs", batch(RECORD))
    fetch("two are forgotten", 8,
          {"forgotten_topics_data": [{"topic": "fs", "partitions": [0, 9]}]})
    fetch("by id after names", 9, fetch_body(id_), 13)
    fetch("the last", -1, fetch_body("fs", 1))
    fetch("after the last", 9)
    session = fetch("the first by id", 0, fetch_body(id_, 2), 13)
    fetch("an unknown id", 1, fetch_body(b"u" * 16), 13)


class Group:
    """A consumer group whose members subscribe to the topic with the group's name."""

    def __init__(self, ask: Asker, name: str):
        self.ask, self.name = ask, name
        self.topic_id = ready(ask, name, n=2)

    def call(self, what: str, api: str, version: int, body: Fields) -> Fields:
        return self.ask(f"{api} {self.name}: {what}", api, version, body)

    def beat(self, what: str, member: str, epoch: int, owns: list[int] | None = None,
             **more: Any) -> Fields:
        owned = owns and [{"topic_id": self.topic_id, "partitions": owns}]
        return self.call(what, "ConsumerGroupHeartbeat", 1, {
            "group_id": self.name, "member_id": member, "member_epoch": epoch,
            "topic_partitions": owned, **more})

    def join(self, what: str, member: str, **more: Any) -> int:
        """Joins the group and returns the member epoch."""
        body: Fields = {"rebalance_timeout_ms": 300000, "subscribed_topic_names": [self.name],
                        "server_assignor": "range", **more}
        return self.beat(what, member, 0, [], **body)["member_epoch"]

    def describe(self, what: str) -> None:
        for v in self.ask.versions("ConsumerGroupDescribe"):
            self.call(f"v{v} {what}", "ConsumerGroupDescribe", v,
                      {"group_ids": [self.name], "include_authorized_operations": True})


def handing_over(ask: Asker) -> None:
    g = Group(ask, "list.new")
    g.describe("before it exists")
    first = g.join("a joins", "a")
    g.beat("a has both", "a", first, [0, 1])
    second = g.join("b joins", "b")
    g.beat("a must give one up", "a", first)
    g.beat("b waits", "b", second)
    g.describe("while they hand over")
    g.beat("a has given it up", "a", first, [0])
    g.beat("a missed the answer", "a", first, [0])
    g.beat("b gets it", "b", second)
    g.describe("when it is stable")
    g.call("of its type", "ListGroups", 5, {"types_filter": ["consumer"]})
    g.call("as a classic one", "DescribeGroups", 6, {"groups": [g.name]})
    g.call("with members", "DeleteGroups", 2, {"groups_names": [g.name]})
    for what, (member, epoch) in {"a member": ("a", second), "an old epoch": ("a", first),
                                  "a future epoch": ("a", 99), "a stranger": ("x", second),
                                  "nobody": ("", -1)}.items():
        for v in (8, 9):
            g.call(f"v{v} of {what}", "OffsetCommit", v, commit_body(
                g.name, g.name, 3, member_id=member, generation_id_or_member_epoch=epoch))
        g.call(f"of {what}", "OffsetFetch", 9, {"groups": [{
            "group_id": g.name, "member_id": member or None, "member_epoch": epoch,
            "topics": None}]})
    g.call("of its topic", "OffsetDelete", 0, {
        "group_id": g.name, "topics": [{"name": g.name, "partitions": [{"partition_index": 0}]}]})
    g.beat("an old epoch with too much", "a", first, [0, 1])
    g.beat("a future epoch", "a", 99)
    g.beat("a stranger", "x", second)
    g.beat("a leaves", "a", -1)
    g.beat("a leaves again", "a", -1)
    g.beat("b gets both", "b", second, [1])
    g.beat("b leaves", "b", -1)
    g.describe("when it is empty")
    g.call("when it is empty", "DeleteGroups", 2, {"groups_names": [g.name]})


def static_and_wrong(ask: Asker) -> None:
    g = Group(ask, "new.static")
    g.beat("before it exists", "a", 1)
    wrongs: dict[str, Fields] = {
        "no group": {"group_id": ""}, "no id": {"member_id": ""},
        "an empty instance": {"instance_id": ""}, "no time-out": {"rebalance_timeout_ms": -1},
        "no subscription": {"subscribed_topic_names": None}, "epoch -3": {"member_epoch": -3},
        "no list of partitions": {"topic_partitions": None},
        "an unknown assignor": {"server_assignor": "x"},
        "a bad pattern": {"subscribed_topic_regex": "("}}
    for what, wrong in wrongs.items():
        g.join(f"joins with {what}", "a", **wrong)
    epoch = g.join("joins", "a", instance_id="i")
    g.join("the instance is taken", "b", instance_id="i")
    g.beat("another under the instance", "b", epoch, instance_id="i")
    g.beat("leaves for a while without its instance", "a", -2)
    g.beat("leaves for a while", "a", -2, instance_id="i")
    g.describe("meanwhile")
    g.join("comes back", "b", instance_id="i")
    g = Group(ask, "new.classic")
    joined(ask, g.name, protocol_type="connect")
    g.join("joins a classic group of another kind", "a")
    g.describe("of a classic group")


ALL: list[Callable[[Asker], None]] = [leader_epochs, fetch_sessions, handing_over, static_and_wrong]
