#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Permissions of Kafka requests beyond a single request: revocation, fetch sessions, subscriptions,
producer ids and the audit trail. tests/interop/clients/kafka_permissions.py has the error codes."""

import contextlib
import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_acl_client as k
from tests.support.kafka_acl_client import CODEC, Client, acl, error_codes, server_with_acls
from tests.support.raw_kafka import PRODUCE, TRANSACTIONAL, array, batch, data32, i16, produce_body
from tests.support.raw_kafka import string as kafka_string
from tests.support.server import main, until

AUDIT = "_leat.audit"
JOB_PRODUCER_ID = 1 << 62


def record(**producer):
    return batch([(None, b"v")], **producer)


def fetch(topic, **more):
    partitions = [{"partition": 0, "partition_max_bytes": 1000}]
    return {"topics": [{"topic": topic, "partitions": partitions}], **more}


class Scenarios(unittest.TestCase):
    """Each scenario has its own users, and a topic that is named like its first user."""

    FAIL = ""

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.server, cls.admin = stack.enter_context(server_with_acls(cls.FAIL))

    def user(self, name, *operations, topic=None):
        """Creates a user with operations on a topic, and connects. Without `topic`, it creates the
        topic of the user's name."""
        self.admin.add_users([name])
        if topic is None:
            self.topic_id = self.admin.add_topics([name])[name]
        if operations:
            self.admin.create_acls([acl(name, op, k.TOPIC, topic or name) for op in operations])
        return self.enterContext(Client(self.server.kafka_port, name))

    def produce_after_revocation(self):
        client = self.user("writer", k.WRITE)
        self.assertEqual(client.produce("writer", 0, record()), (0, 0))
        self.admin.delete_acls("writer")
        return client, client.produce("writer", 0, record())[0]

    def fetch_across_revocation(self):
        """Returns the partition of a fetch that was waiting when Read was revoked."""
        client = self.user("poller", k.READ)
        self.assertEqual(client.fetch("poller", 0, 0, max_wait_ms=0).error, 0)
        waiting = CODEC.request("Fetch", 12, 2, fetch("poller", min_bytes=1, max_wait_ms=60000))
        client.send_raw(CODEC.request("ApiVersions", 0, 1, {}) + waiting)
        client.response("ApiVersions", 0)  # the server has read both requests
        self.admin.delete_acls("poller")
        self.assertEqual(self.admin.produce("poller", 0, record())[0], 0)
        return client.response("Fetch", 12)["responses"][0]["partitions"][0]

    def produce_with_a_foreign_id(self):
        owner, other = self.user("owner", k.WRITE), self.user("other", k.WRITE, topic="owner")
        _, id_, _ = owner.init_producer_id()
        error, _ = other.produce("owner", 0, record(producer_id=id_, epoch=1, sequence=0))
        return error, owner.produce("owner", 0, record(producer_id=id_, epoch=0, sequence=0))[0]


class NegativeControls(Scenarios):
    FAIL = "stale_verdicts,shared_producer_ids"

    def test_a_stale_cache_is_caught(self):
        self.assertEqual(self.produce_after_revocation()[1], 0)
        self.assertTrue(self.fetch_across_revocation()["records"])

    def test_shared_producer_ids_are_caught(self):
        self.assertEqual(self.produce_with_a_foreign_id(), (0, 47))  # the owner is fenced


class Permissions(Scenarios):
    def audited(self, user):
        """Returns the user's audit records. A later change marks the end of those to wait for."""
        mark = f"mark-{user}"
        self.admin.add_topics([mark])

        def complete():
            found = [json.loads(r.value) for r in self.admin.records(AUDIT, 0)]
            return any(e.get("resource") == mark for e in found) and found

        events = until("the audit trail is written", complete)
        return [e for e in events if e.get("principal") == f"User:{user}"]

    def test_an_open_connection_follows_revocation_and_grant(self):
        client, error = self.produce_after_revocation()
        self.assertEqual(error, 29)
        self.admin.create_acls([acl("writer", k.WRITE, k.TOPIC, "writer")])
        self.assertEqual(client.produce("writer", 0, record()), (0, 1))
        self.assertEqual(client.fetch("writer", 0, 0).error, 29, "Write is cached, not Read")

    def test_a_waiting_fetch_ends_when_read_is_revoked(self):
        partition = self.fetch_across_revocation()
        self.assertEqual((partition["error_code"], partition["records"]), (29, b""))

    def test_a_fetch_session_is_private_and_is_checked_on_each_fetch(self):
        client, other = self.user("session", k.READ), self.user("guesser", topic="session")
        id_ = client.succeed("Fetch", 12, fetch("session", session_epoch=0))["session_id"]
        next_fetch = {"session_id": id_, "session_epoch": 1}
        guessed = other.ask("Fetch", 12, next_fetch)
        self.assertEqual((guessed["error_code"], guessed["responses"]), (70, []))
        other.ask("Fetch", 12, {"session_id": id_, "session_epoch": -1})  # would close it
        self.assertEqual(client.succeed("Fetch", 12, next_fetch)["session_id"], id_)
        self.admin.delete_acls("session")
        response = client.ask("Fetch", 12, {"session_id": id_, "session_epoch": 2})
        self.assertEqual(error_codes(response), [0, 29])

    def test_a_refused_coordinator_lookup_names_what_the_client_needs(self):
        client = self.user("seeker")
        for key_type, needed in [(0, "Read on its group"), (1, "Write on its transactional id")]:
            response = client.ask("FindCoordinator", 3, {"key": "x", "key_type": key_type})
            self.assertIn(needed, response["error_message"])

    def test_a_refusal_without_acks_closes_the_connection(self):
        for name, operations, transaction in (("mute", [], None), ("mute-txn", [k.WRITE], "t")):
            client = self.user(name, *operations)
            client.send(PRODUCE, 7, produce_body(name, 0, record(), 0, 1000, transaction))
            self.assertTrue(client.is_closed())
            self.assertEqual(self.admin.records(name, 0), [])

    def test_a_pattern_matches_only_what_may_be_described(self):
        client, first = self.user("pattern", k.READ), self.topic_id
        second = self.admin.add_topics(["pattern2"])["pattern2"]
        self.admin.create_acls([acl("pattern", k.READ, k.GROUP, "pattern")])
        beat = {"group_id": "pattern", "member_id": "m", "member_epoch": 0}
        beat |= {"rebalance_timeout_ms": 60000, "subscribed_topic_regex": "pattern.*"}

        def assigned():
            response = client.succeed("ConsumerGroupHeartbeat", 1, {**beat, "topic_partitions": []})
            beat["member_epoch"] = response["member_epoch"]
            return {t["topic_id"] for t in response["assignment"]["topic_partitions"]}

        self.assertEqual(client.find_coordinator("pattern")[0], 0)
        self.assertEqual(assigned(), {first})
        self.admin.create_acls([acl("pattern", k.DESCRIBE, k.TOPIC, "pattern2")])
        self.assertEqual(assigned(), {first, second})
        self.admin.delete_acls("pattern", k.DESCRIBE)
        self.assertEqual(assigned(), {first})

    def test_server_side_assignment_names_no_hidden_topic_to_a_classic_member(self):
        client = self.user("classic", k.READ)
        self.admin.add_topics(["unseen"])
        self.admin.create_acls([acl("classic", k.READ, k.GROUP, "classic")])
        self.assertEqual(client.find_coordinator("classic")[0], 0)
        join = {"group_id": "classic", "member_id": "m", "rebalance_timeout_ms": 60000}
        join |= {"subscribed_topic_names": [], "topic_partitions": []}
        client.succeed("ConsumerGroupHeartbeat", 1, join)
        subscription = i16(0) + array(["classic", "unseen"], kafka_string) + data32(None)
        error, epoch, _, _, member, _ = client.join_group("classic", "", [("range", subscription)])
        self.assertEqual(error, 0)
        _, assignment = client.sync_group("classic", epoch, member)
        self.assertIn(b"classic", assignment)
        self.assertNotIn(b"unseen", assignment)

    def test_a_collision_does_not_name_the_hidden_topic(self):
        self.admin.add_topics(["col.lide"])
        client = self.user("collider", k.CREATE, topic="col_lide")
        new = {"name": "col_lide", "num_partitions": 1, "replication_factor": 1}
        (result,) = client.ask("CreateTopics", 7, {"topics": [new]})["topics"]
        self.assertEqual(result["error_code"], 17)
        self.assertNotIn("col.lide", result["error_message"])

    def test_a_producer_id_belongs_to_one_principal(self):
        self.assertEqual(self.produce_with_a_foreign_id(), (31, 0))

    def test_a_producer_id_cannot_be_used_before_it_is_given_out(self):
        early, late = self.user("early", k.WRITE), self.user("late", k.WRITE, topic="early")
        next_id = early.init_producer_id()[1] + 1
        for id_ in (next_id, next_id + 5000):  # within the reserved block of ids, and beyond it
            guess = record(producer_id=id_, epoch=9, sequence=0)
            self.assertEqual(early.produce("early", 0, guess)[0], 31)
        self.assertEqual(late.init_producer_id(), (0, next_id, 0))
        first = record(producer_id=next_id, epoch=0, sequence=0)
        self.assertEqual(late.produce("early", 0, first), (0, 0))

    def test_a_transactional_id_takes_its_producer_id_to_another_principal(self):
        blue, green = self.user("blue", k.WRITE), self.user("green", k.WRITE, topic="blue")
        self.admin.create_acls(
            [acl(u, k.WRITE, k.TRANSACTIONAL_ID, "b") for u in ("blue", "green")]
        )
        self.assertEqual(blue.find_coordinator("b", 1)[0], 0)
        id_ = blue.init_producer_id("b")[1]
        self.assertEqual(green.init_producer_id("b"), (0, id_, 1))
        self.assertEqual(green.add_partitions_to_txn("b", id_, 1, "blue", [0]), {0: 0})
        data = record(attributes=TRANSACTIONAL, producer_id=id_, epoch=1, sequence=0)
        self.assertEqual(green.produce("blue", 0, data, transactional_id="b"), (0, 0))
        plain = record(producer_id=id_, epoch=2, sequence=0)
        self.assertEqual(blue.produce("blue", 0, plain)[0], 31)

    def test_not_even_a_super_user_writes_as_a_job_or_changes_the_audit_topic(self):
        reader = self.user("auditor")
        as_job = record(producer_id=JOB_PRODUCER_ID, epoch=0, sequence=0)
        self.assertEqual(self.admin.produce("auditor", 0, as_job)[0], 49)
        self.audited("auditor")
        self.assertEqual(self.admin.produce(AUDIT, 0, record())[0], 29)
        self.assertEqual(self.admin.delete_records(AUDIT, 0, 1), 17)
        self.assertEqual(self.admin.delete_topics([AUDIT]), {AUDIT: 17})
        self.assertEqual(reader.fetch(AUDIT, 0, 0).error, 29)
        self.admin.create_acls([acl("auditor", k.READ, k.TOPIC, AUDIT)])
        self.assertTrue(reader.records(AUDIT, 0))

    def test_refusals_are_audited_but_omissions_are_not(self):
        client = self.user("denied")
        client.metadata()
        client.succeed("ListGroups", 5, {})
        client.produce("denied", 0, record())
        client.heartbeat("workers", 1, "m")
        fields = ("operation", "resource_type", "resource", "detail", "address")
        self.assertEqual(
            [tuple(map(event.get, fields)) for event in self.audited("denied")],
            [
                ("Write", "topic", "denied", "Produce", "127.0.0.1"),
                ("Read", "group", "workers", "Heartbeat", "127.0.0.1"),
            ],
        )

    def test_each_change_is_audited_once(self):
        client = self.user("changer")
        self.admin.create_acls([acl("changer", k.ALL, kind, "c") for kind in (k.TOPIC, k.GROUP)])
        setting = {"name": "retention.ms", "value": "86400000"}
        configs = {"resources": [{"resource_type": 2, "resource_name": "c", "configs": [setting]}]}
        offsets = {"group_id": "c", "topics": [{"name": "c", "partitions": [{}]}]}
        client.add_topics(["c"])
        client.create_topics({"c": 1})  # fails, since it exists
        client.succeed("IncrementalAlterConfigs", 1, {**configs, "validate_only": True})
        client.succeed("IncrementalAlterConfigs", 1, configs)
        client.succeed("AlterConfigs", 2, configs)
        client.succeed("CreatePartitions", 3, {"topics": [{"name": "c", "count": 2}]})
        client.produce("c", 0, record())
        client.delete_records("c", 0, 1)
        client.find_coordinator("c")
        for partition in (0, 1):
            client.offset_commit("c", "c", partition, 1)
        client.succeed("OffsetDelete", 0, offsets)
        client.succeed("DeleteGroups", 2, {"groups_names": ["c"]})
        client.delete_topics(["c"])
        client.metadata(["c"])
        events = self.audited("changer")
        self.assertEqual(
            [(e["operation"], e["resource_type"], e["resource"]) for e in events],
            [
                ("CreateTopics", "topic", "c"),
                ("IncrementalAlterConfigs", "topic", "c"),
                ("AlterConfigs", "topic", "c"),
                ("CreatePartitions", "topic", "c"),
                ("DeleteRecords", "topic", "c"),
                ("OffsetDelete", "group", "c"),
                ("DeleteGroups", "group", "c"),
                ("DeleteTopics", "topic", "c"),
                ("Metadata", "topic", "c"),
            ],
        )
        self.assertIn("retention.ms=86400000", events[1]["detail"])


if __name__ == "__main__":
    main()
