#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Requests that name very many topics and groups, or the same one again and again. The tests check
results, files and memory; tests/bench/scaling.py measures the CPU time."""
import base64
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_acl_client as k
from tests.support.bulk_requests import ask, commit, create_topics, memory_kib, pages
from tests.support.raw_kafka import Closed, array, batch, data32, i16, string
from tests.support.server import Server, leat, main

UNKNOWN_TOPIC, INVALID_TOPIC, UNKNOWN_MEMBER, INVALID_CONFIG = 3, 17, 25, 40
INVALID_REQUEST, POLICY_VIOLATION, UNKNOWN_EPOCH, ID_REQUIRED = 42, 44, 75, 79


class Case(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Server("--page-cache-acks", "--topic", "t=2"))

    def ask(self, api, version, **body):
        return ask(self.server, api, version, **body)

    def create(self, names, validate_only=False, **configs):
        settings = [{"name": n.replace("_", "."), "value": str(v)} for n, v in configs.items()]
        topics = [{"name": name, "num_partitions": 1, "replication_factor": 1, "configs": settings}
                  for name in names]
        created = self.ask("CreateTopics", 4, topics=topics, validate_only=validate_only)
        return [(t["name"], t["error_code"]) for t in created["topics"]]

    def join_new_protocol(self, group):
        joined = self.ask("ConsumerGroupHeartbeat", 1, group_id=group, member_id="new",
                          rebalance_timeout_ms=60000, subscribed_topic_names=["t"],
                          topic_partitions=[])
        self.assertEqual(joined["error_code"], 0)


class Topics(Case):
    def test_repeated_and_colliding_names(self):
        self.assertEqual(self.create(["a.b", "x", "c", "x", "x"]),
                         [("a.b", 0), ("x", INVALID_REQUEST), ("c", 0)])
        self.assertEqual(self.create(["a_b", "__consumer.offsets"]),
                         [("a_b", INVALID_TOPIC), ("__consumer.offsets", INVALID_TOPIC)])
        deleted = self.ask("DeleteTopics", 5, topic_names=["c", "a.b", "c", "none"])["responses"]
        self.assertEqual([(t["name"], t["error_code"]) for t in deleted],
                         [("c", INVALID_REQUEST), ("a.b", 0), ("none", UNKNOWN_TOPIC)])
        self.assertEqual(self.create(["a_b"]), [("a_b", 0)])

    def test_a_request_validates_no_more_topics_than_can_exist(self):
        errors = [e for _, e in self.create([f"n{i}" for i in range(10002)], validate_only=True)]
        self.assertEqual(errors, [0] * 10000 + [POLICY_VIOLATION] * 2)

    def test_listing_offsets_creates_no_files(self):
        create_topics(self.server, ["wide"], 600)  # more than one request of `leat topics`
        with self.server.connect() as c:
            self.assertEqual(c.produce("wide", 599, batch([(b"k", b"v")] * 3))[0], 0)
        self.server.kill()
        self.server.start()
        self.assertEqual(self.server.leat("topics", "--format", "csv").out,
                         "topic,partitions,records\nt,2,0\nwide,600,3\n")
        asked = [{"timestamp": -1, "current_leader_epoch": -1},
                 {"timestamp": 0, "current_leader_epoch": -1},
                 {"timestamp": -2, "current_leader_epoch": 9}]
        listed = self.ask("ListOffsets", 7, topics=[{"name": "t", "partitions": asked}])
        self.assertEqual([(p["error_code"], p["offset"], p["leader_epoch"])
                          for p in listed["topics"][0]["partitions"]],
                         [(0, 0, 0), (0, -1, -1), (UNKNOWN_EPOCH, -1, -1)])
        self.assertEqual([p.name for p in Path(self.server.data).glob("topics/*/[0-9]*")], ["599"])


class Groups(Case):
    def test_pages_readers_and_deleted_topics(self):
        create_topics(self.server, ["u", "v"])
        names = [f"g{i:03}" for i in range(250)]
        commit(self.server, [(name, [("t", 0, 0), ("t", 1, 0)] + [("u", 0, 0)] * (i % 50 == 0))
                             for i, name in reversed(list(enumerate(names)))])
        self.join_new_protocol("only-assigned")
        listed = pages(self.server, "/v1/groups", 100)
        self.assertEqual([len(page) for page in listed], [100, 100, 51])
        self.assertEqual([g["group"] for page in listed for g in page], [*names, "only-assigned"])

        def readers():
            return {t["topic"]: [r["name"] for r in t["readers"]]
                    for page in pages(self.server, "/v1/topics", 1) for t in page}

        self.assertEqual(readers(), {"t": [*names, "only-assigned"], "u": names[::50], "v": []})
        self.server.leat("topics", "delete", "u")
        create_topics(self.server, ["u"])
        self.assertEqual(readers(), {"t": [*names, "only-assigned"], "u": [], "v": []})

    def test_offsets_of_many_topics_take_memory_in_proportion(self):
        names = [f"n{i}" for i in range(1500)]
        create_topics(self.server, names)
        commit(self.server, [("g", [(name, 0, i) for i, name in enumerate(names)])])
        before = memory_kib(self.server.process.pid)
        fetched = self.ask("OffsetFetch", 7, group_id="g", topics=None)["topics"]
        self.assertEqual({t["name"]: [p["committed_offset"] for p in t["partitions"]]
                          for t in fetched}, {name: [i] for i, name in enumerate(names)})
        self.assertLess(memory_kib(self.server.process.pid) - before, 15000)  # quadratic: 50 MB

    def test_a_short_request_cannot_multiply_a_large_answer(self):
        large = {"committed_metadata": "m" * 4096}
        self.ask("OffsetCommit", 7, group_id="g", generation_id_or_member_epoch=-1,
                 topics=[{"name": "t", "partitions": [large]}])
        with self.assertRaises(Closed):
            self.ask("OffsetFetch", 7, group_id="g",
                     topics=[{"name": "t", "partition_indexes": [0] * 70000}])
        self.assertIn("larger than 256 MiB", self.server.trace())
        left = self.ask("LeaveGroup", 3, group_id="g", members=[{"member_id": "m"}] * 10001)
        self.assertEqual(left["error_code"], INVALID_REQUEST)


class Hidden(unittest.TestCase):
    def test_pages_are_filled_past_hidden_names(self):
        with k.server_with_acls() as (server, admin):
            names = [f"n{i:03}" for i in range(250)]
            visible = [names[0], names[120], names[240]]
            admin.add_users(["ann"])
            admin.add_topics(names[::10])
            admin.create_acls([k.acl("ann", k.DESCRIBE, kind, name)
                               for kind in (k.GROUP, k.TOPIC) for name in visible])
            for name in names:
                admin.succeed("OffsetCommit", 7, {
                    "group_id": name, "generation_id_or_member_epoch": -1,
                    "topics": [{"name": names[0], "partitions": [{}]}]})
            login = base64.b64encode(f"ann:{k.PASSWORD}".encode()).decode()
            for kind in ("group", "topic"):
                listed = pages(server, f"/v1/{kind}s", 1, {"Authorization": f"Basic {login}"})
                self.assertEqual([[item[kind] for item in page] for page in listed],
                                 [[name] for name in visible])


class LikeKafka(Case):
    def test_a_classic_member_first_gets_its_id(self):
        def join(member):
            protocol = {"name": "range", "metadata": i16(0) + array(["t"], string) + data32(None)}
            return self.ask("JoinGroup", 4, group_id="g", member_id=member, protocols=[protocol],
                            protocol_type="consumer", session_timeout_ms=60000,
                            rebalance_timeout_ms=60000)

        def n_members():
            return len(self.server.get("/v1/groups/g").json["members"])

        self.join_new_protocol("g")
        lost, first = join(""), join("")
        self.assertEqual((lost["error_code"], first["error_code"], n_members()),
                         (ID_REQUIRED, ID_REQUIRED, 1))
        self.assertEqual(join("invented")["error_code"], UNKNOWN_MEMBER)
        self.assertEqual((join(first["member_id"])["error_code"], n_members()), (0, 2))
        self.ask("LeaveGroup", 2, group_id="g", member_id=first["member_id"])
        self.assertEqual(join(first["member_id"])["error_code"], UNKNOWN_MEMBER)

    def test_compaction_lags_must_not_contradict(self):
        self.assertEqual(self.create(["c"], min_compaction_lag_ms=2, max_compaction_lag_ms=1),
                         [("c", INVALID_CONFIG)])
        self.assertEqual(self.create(["c"], min_compaction_lag_ms=2, max_compaction_lag_ms=2),
                         [("c", 0)])
        low, high = "min.compaction.lag.ms", "max.compaction.lag.ms"
        for settings, status in (({high: 1}, 400), ({low: 3}, 400), ({low: 3, high: None}, 200)):
            changed = self.server.request("PATCH", "/v1/topics/c", {"settings": settings})
            self.assertEqual(changed.status, status, changed.body)

    def test_any_max_message_bytes_is_accepted(self):
        self.assertEqual(self.create(["big"], max_message_bytes=2**31 - 1), [("big", 0)])
        self.server.kill()
        self.server.start()
        self.assertIn("2147483647", self.server.leat("topics", "settings", "big").out)
        with self.server.connect() as c:
            too_large = batch([(b"k", b"v")]) + bytes(64 << 20)
            self.assertEqual(c.produce("big", 0, too_large)[0], 10)  # MESSAGE_TOO_LARGE
        leat("produce", "big", "--data", self.server.data, stdin=f'"{"x" * 2000000}"\n')

    def test_listeners_and_directory_are_described(self):
        result, = self.ask("DescribeConfigs", 4, resources=[
            {"resource_type": 4, "resource_name": "1", "configuration_keys": None}])["results"]
        read_only = {c["name"]: c["value"] for c in result["configs"] if c["read_only"]}
        address = f"PLAINTEXT://{self.server.address}"
        self.assertEqual([read_only[n] for n in ("listeners", "advertised.listeners", "log.dirs")],
                         [address, address, self.server.data])


if __name__ == "__main__":
    main()
