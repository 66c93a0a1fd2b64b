#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests KIP-848 consumer groups and their offsets with raw requests, across broker kills.

The session timeout is one hour, so no response depends on timing.
"""
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.kafka_wire_codec import Codec
from tests.support.raw_kafka import Closed, array, data32, i16, i32, string
from tests.support.server import Server, main, until

Fields = dict[str, Any]
CODEC = Codec()
LONG_MS = 1800000
SETTINGS = """return { broker = { ["group.consumer.session.timeout.ms"] = %d,
                                  ["group.initial.rebalance.delay.ms"] = 0 } }"""
NOT_AVAILABLE, ILLEGAL_GENERATION, INCONSISTENT, UNKNOWN_MEMBER, REBALANCING = 15, 22, 23, 25, 27
UNSUPPORTED_VERSION, INVALID_REQUEST, NON_EMPTY, NOT_FOUND, TOO_LARGE = 35, 42, 68, 69, 81
FENCED_INSTANCE, SUBSCRIBED, FENCED_EPOCH, UNRELEASED = 82, 86, 110, 111
NO_ASSIGNOR, STALE_EPOCH, BAD_PATTERN, COMMIT_SIZE = 112, 113, 128, 28


def told(answer: Fields) -> tuple[int, list[int] | None]:
    """Returns the member epoch and the assigned partitions of a heartbeat response."""
    assert answer["error_code"] == 0, answer
    given = answer["assignment"]
    return answer["member_epoch"], given and sorted(
        p for topic in given["topic_partitions"] for p in topic["partitions"])


def classic_assignment(partitions: list[int], user_data: bytes | None = None) -> bytes:
    return i16(0) + i32(1) + string("t") + array(partitions, i32) + data32(user_data)


class Requests(unittest.TestCase):
    def setUp(self) -> None:
        self.server = self.enterContext(Server(settings=SETTINGS % (2 * LONG_MS)))
        self.topic_id = self.create("t", 4)

    def restart(self, fail: str = "") -> None:
        self.server.kill()
        self.server.env = {"LEAT_FAIL": fail}
        self.server.start()

    def ask(self, api: str, version: int, **body: Any) -> Fields:
        with self.server.connect(120) as c:
            c.send_raw(CODEC.request(api, version, 1, body))
            size = int.from_bytes(c.receive_exactly(4), "big")
            return CODEC.response(api, version, c.receive_exactly(size)[4:])

    def create(self, name: str, n: int) -> bytes:
        topic = {"name": name, "num_partitions": n, "replication_factor": 1}
        return self.ask("CreateTopics", 7, topics=[topic])["topics"][0]["topic_id"]

    def beat(self, member: str, epoch: int, owned: list[int] | None = None, version: int = 1,
             **more: Any) -> Fields:
        if owned is not None:
            more["topic_partitions"] = [{"topic_id": self.topic_id, "partitions": owned}]
        return self.ask("ConsumerGroupHeartbeat", version,
                        **{"group_id": "g", "member_id": member, "member_epoch": epoch, **more})

    def join(self, member: str, **more: Any) -> Fields:
        usual: Fields = {"rebalance_timeout_ms": LONG_MS, "subscribed_topic_names": ["t"],
                         "topic_partitions": []}
        return self.beat(member, 0, **{**usual, **more})

    def classic_join(self, member: str = "", kind: str = "consumer",
                     instance: str | None = None) -> Fields:
        subscription = i16(0) + array(["t"], string) + data32(None)
        return self.ask("JoinGroup", 5 if instance else 3, group_id="g", member_id=member,
                        group_instance_id=instance, protocol_type=kind,
                        session_timeout_ms=LONG_MS, rebalance_timeout_ms=LONG_MS,
                        protocols=[{"name": "range", "metadata": subscription}])

    def classic(self, api: str, joined: Fields, **more: Any) -> Fields:
        return self.ask(api, 2, group_id="g", member_id=joined["member_id"],
                        generation_id=joined["generation_id"], **more)

    def classic_member(self, user_data: bytes | None = None, instance: str | None = None) -> Fields:
        """Creates a stable classic group with one member and returns the JoinGroup response."""
        joined = self.classic_join(instance=instance)
        own = {"member_id": joined["member_id"],
               "assignment": classic_assignment([0, 1, 2, 3], user_data)}
        self.assertEqual(self.classic("SyncGroup", joined, assignments=[own])["error_code"], 0)
        return joined

    def commit(self, member: str, epoch: int, version: int = 9, group: str = "g",
               times: int = 1) -> int:
        topic = {"name": "t", "partitions": [{"committed_offset": 7}] * times}
        answer = self.ask("OffsetCommit", version, group_id=group, member_id=member,
                          generation_id_or_member_epoch=epoch, topics=[topic])
        return answer["topics"][0]["partitions"][0]["error_code"]

    def begin(self, name: str) -> Fields:
        """Begins a transaction for the group's offsets and returns its identifying fields."""
        self.ask("FindCoordinator", 3, key=name, key_type=1)
        made = self.ask("InitProducerId", 4, transactional_id=name, transaction_timeout_ms=900000)
        who = {"transactional_id": name, "group_id": "g", "producer_id": made["producer_id"],
               "producer_epoch": made["producer_epoch"]}
        self.assertEqual(self.ask("AddOffsetsToTxn", 3, **who)["error_code"], 0)
        return who

    def commit_in(self, transaction: Fields, member: str, epoch: int) -> int:
        answer = self.ask("TxnOffsetCommit", 3, **transaction, member_id=member,
                          generation_id_or_member_epoch=epoch,
                          topics=[{"name": "t", "partitions": [{"committed_offset": 9}]}])
        return answer["topics"][0]["partitions"][0]["error_code"]

    def fetch(self, member: str | None = None, epoch: int = -1) -> tuple[int, list[int]]:
        asked = {"group_id": "g", "member_id": member, "member_epoch": epoch, "topics": None}
        group = self.ask("OffsetFetch", 9, groups=[asked])["groups"][0]
        return group["error_code"], [t["partitions"][0]["committed_offset"]
                                     for t in group["topics"]]

    def listed(self, **filters: list[str]) -> list[str]:
        groups = self.ask("ListGroups", 5, **filters)["groups"]
        return [f"{g['group_type']} {g['group_state']}" for g in groups]

    def describe(self) -> Fields:
        return self.ask("ConsumerGroupDescribe", 1, group_ids=["g"])["groups"][0]

    def test_a_partition_moves_only_after_it_was_revoked(self) -> None:
        self.assertEqual(told(self.join("a")), (1, [0, 1, 2, 3]))
        self.assertEqual(told(self.join("b")), (2, []))
        self.assertEqual(told(self.beat("a", 1)), (1, [0, 1]))
        before = self.describe()
        self.assertEqual(before["group_state"], "Reconciling")
        self.restart()
        self.assertEqual(self.describe(), before)
        self.assertEqual(told(self.beat("a", 1, [0, 1, 2])), (1, None))
        self.assertEqual(told(self.beat("b", 2)), (2, None))
        self.assertEqual(told(self.beat("a", 1, [0, 1]))[0], 2)
        self.assertEqual(told(self.beat("b", 2)), (2, [2, 3]))
        self.assertEqual(told(self.beat("a", 1, [0, 1])), (2, [0, 1]))  # "a" retries an old epoch
        self.assertEqual(self.beat("a", 1, [0, 1, 2])["error_code"], FENCED_EPOCH)
        self.assertEqual(self.beat("a", 3)["error_code"], FENCED_EPOCH)
        self.assertEqual(self.listed(types_filter=["Consumer"]), ["consumer Stable"])
        self.assertEqual(self.listed(types_filter=["classic"]), [])
        self.assertEqual(told(self.beat("a", -1)), (-1, None))
        self.assertEqual(self.listed(states_filter=["assigning"]), ["consumer Assigning"])
        self.assertEqual(told(self.beat("b", 2)), (3, [0, 1, 2, 3]))

    def test_topics_are_created_grown_and_deleted(self) -> None:
        joined = self.join("a", subscribed_topic_names=["named"], subscribed_topic_regex=r"p\d")
        self.assertEqual(told(joined), (1, []))
        self.create("p1", 1)
        self.assertEqual(told(self.beat("a", 1)), (2, [0]))
        self.create("p1.other", 1)
        self.restart()
        self.assertEqual(told(self.beat("a", 2)), (2, None))
        self.create("named", 1)
        self.assertEqual(told(self.beat("a", 2)), (3, [0, 0]))
        self.ask("CreatePartitions", 3, topics=[{"name": "p1", "count": 2, "assignments": None}])
        self.assertEqual(told(self.beat("a", 3)), (4, [0, 0, 1]))
        self.ask("DeleteTopics", 5, topic_names=["p1"])
        self.assertEqual(told(self.beat("a", 4)), (4, [0]))

    def test_a_static_member_comes_back_to_its_partitions(self) -> None:
        self.join("a", instance_id="i")
        self.assertEqual(self.join("b", instance_id="i")["error_code"], UNRELEASED)
        self.assertEqual(told(self.beat("a", -2, instance_id="i")), (-2, None))
        self.assertEqual(told(self.join("b", instance_id="i")), (1, [0, 1, 2, 3]))
        self.assertEqual(self.beat("a", 1, instance_id="i")["error_code"], FENCED_INSTANCE)
        self.ask("LeaveGroup", 4, group_id="g", members=[{"group_instance_id": "i"}])
        self.assertEqual(self.beat("b", 1, instance_id="i")["error_code"], UNKNOWN_MEMBER)

    def test_refused_requests_leave_no_group(self) -> None:
        flaws: list[Fields] = [
            {"group_id": ""}, {"member_id": ""}, {"member_id": "m" * 1025}, {"instance_id": ""},
            {"member_epoch": -2}, {"member_epoch": -3}, {"rebalance_timeout_ms": -1},
            {"topic_partitions": None}, {"subscribed_topic_names": None}]
        for flaw in flaws:
            self.assertEqual(self.join("a", **flaw)["error_code"], INVALID_REQUEST, flaw)
        self.assertEqual(self.join("a", server_assignor="mine")["error_code"], NO_ASSIGNOR)
        self.assertEqual(self.join("a", subscribed_topic_regex="(")["error_code"], BAD_PATTERN)
        self.assertEqual(self.commit("a", 1), UNKNOWN_MEMBER)
        self.assertEqual(self.listed(), [])
        self.assertEqual(self.describe()["error_code"], NOT_FOUND)
        self.assertEqual(len(self.join("", version=0)["member_id"]), 22)

    def test_offsets_are_fenced_by_the_members_epoch(self) -> None:
        self.join("a")
        self.assertEqual([self.commit("a", 2), self.commit("b", 1), self.commit("", -1),
                          self.commit("a", 1, version=8), self.commit("a", 1)],
                         [STALE_EPOCH, UNKNOWN_MEMBER, UNKNOWN_MEMBER, UNSUPPORTED_VERSION, 0])
        self.assertEqual([self.fetch("a", 2), self.fetch("b", 1), self.fetch("a", 1), self.fetch()],
                         [(STALE_EPOCH, []), (UNKNOWN_MEMBER, []), (0, [7]), (0, [7])])
        who = self.begin("x")
        senders = (("a", 2), ("b", 1), ("a", 1), ("", -1))
        self.assertEqual([self.commit_in(who, *sender) for sender in senders],
                         [ILLEGAL_GENERATION, UNKNOWN_MEMBER, 0, 0])

    def test_an_offset_does_not_expire_under_an_open_transaction(self) -> None:
        self.commit("", -1)
        self.commit("", -1, group="idle")
        who = self.begin("x")
        self.commit_in(who, "", -1)
        self.server.file("leat.lua", 'return { broker = { ["offsets.retention.minutes"] = 0 } }')
        self.restart()
        until("the idle group has expired", lambda: len(self.listed()) < 2)
        self.assertEqual(self.fetch(), (0, [7]))

    def test_a_commit_that_would_flood_the_journal_is_refused(self) -> None:
        self.assertEqual(self.commit("", -1, group="g" * 32000, times=1100), COMMIT_SIZE)

    def test_metadata_of_classic_members_is_limited(self) -> None:
        def join(size: int, n: int = 1) -> Fields:
            return self.ask("JoinGroup", 3, group_id="g", protocol_type="any",
                            session_timeout_ms=LONG_MS, rebalance_timeout_ms=LONG_MS,
                            protocols=[{"name": "p", "metadata": bytes(size)}] * n)

        first = join(1000)
        self.assertEqual(join((16 << 20) - 1000)["error_code"], TOO_LARGE)
        self.assertEqual(join(0, n=33)["error_code"], TOO_LARGE)
        synced = self.classic("SyncGroup", first, assignments=[{"assignment": bytes(17 << 20)}])
        self.assertEqual(synced["error_code"], TOO_LARGE)

    def test_transactions_are_listed_by_pattern(self) -> None:
        for name in ("x1", "y1", "x2", "x22"):
            self.begin(name)
        found = self.ask("ListTransactions", 2, transactional_id_pattern=r"x\d")
        self.assertCountEqual([t["transactional_id"] for t in found["transaction_states"]],
                              ["x1", "x2"])
        found = self.ask("ListTransactions", 2, transactional_id_pattern="(")
        self.assertEqual(found["error_code"], BAD_PATTERN)

    def test_only_unused_groups_and_offsets_can_be_deleted(self) -> None:
        def delete_group() -> int:
            return self.ask("DeleteGroups", 2, groups_names=["g"])["results"][0]["error_code"]

        def delete_offset() -> int:
            answer = self.ask("OffsetDelete", 0, group_id="g",
                              topics=[{"name": "t", "partitions": [{"partition_index": 0}]}])
            return answer["topics"][0]["partitions"][0]["error_code"]

        self.join("a", subscribed_topic_names=[], subscribed_topic_regex="t")
        self.commit("a", 1)
        self.assertEqual((delete_group(), delete_offset()), (NON_EMPTY, SUBSCRIBED))
        self.assertEqual(told(self.beat("a", 1, [], subscribed_topic_regex="")), (2, []))
        self.assertEqual((delete_offset(), self.fetch()), (0, (0, [])))
        self.commit("a", 2)
        self.beat("a", -1)
        self.assertEqual(delete_group(), 0)
        self.restart()
        self.assertEqual(self.listed(), [])

    def test_an_empty_group_changes_its_protocol_and_keeps_its_offsets(self) -> None:
        self.assertEqual(self.commit("", -1), 0)
        self.join("a")
        self.beat("a", -1)
        self.restart()
        self.assertEqual((self.listed(), self.fetch()), (["consumer Empty"], (0, [7])))
        described = self.ask("DescribeGroups", 6, groups=["g"])["groups"][0]
        self.assertEqual(described["error_code"], NOT_FOUND)
        self.classic_member(user_data=b"of an assignor of its own")
        self.assertEqual(self.join("a")["error_code"], NOT_FOUND)
        self.restart()
        self.assertEqual((self.listed(), self.fetch()), (["classic Stable"], (0, [7])))

    def test_members_of_both_protocols_share_a_group(self) -> None:
        old = self.classic_member()
        self.assertEqual(told(self.join("new")), (2, []))
        self.restart()
        self.assertEqual(sorted(m["member_type"] for m in self.describe()["members"]), [0, 1])
        self.assertEqual(self.classic("Heartbeat", old)["error_code"], REBALANCING)
        self.assertEqual(self.commit(old["member_id"], 1, version=7), 0)
        old = self.classic_join(old["member_id"])
        self.assertEqual(self.classic("SyncGroup", old)["assignment"], classic_assignment([0, 1]))
        self.assertEqual(self.commit(old["member_id"], 1, version=7), ILLEGAL_GENERATION)
        self.assertEqual(told(self.beat("new", 2)), (2, [2, 3]))
        self.assertEqual(self.classic_join(kind="connect")["error_code"], INCONSISTENT)

    def test_the_new_id_of_a_classic_static_member_survives_a_kill(self) -> None:
        self.classic_member(instance="i")
        again = self.classic_join(instance="i")
        self.restart()
        self.assertEqual(self.classic("Heartbeat", again)["error_code"], 0)

    def test_responses_reflect_only_durable_state(self) -> None:
        self.restart("group_before_save=enospc@1,group_after_save=kill@2")
        refused = self.join("a")
        self.assertEqual((refused["error_code"], refused["assignment"]), (NOT_AVAILABLE, None))
        self.assertEqual(told(self.join("a")), (1, [0, 1, 2, 3]))
        self.assertRaises(Closed, self.join, "b")
        self.restart()
        self.assertEqual(told(self.beat("a", 1)), (1, [0, 1]))
        self.assertEqual(told(self.join("b")), (2, []))

    def test_a_member_that_does_not_return_after_a_restart_times_out(self) -> None:
        self.join("a")
        self.commit("a", 1)
        self.server.file("leat.lua", SETTINGS % 50)
        self.restart()
        until("the member is removed", lambda: self.listed() == ["consumer Empty"])


if __name__ == "__main__":
    main()
