#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that the broker protects the topic of a job's events, and that leat watches it on an
external cluster.

    owned_topics.py [--cluster leat|kafka]
"""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_test_cluster
from tests.support.command_client import BANK, replace_settings, send
from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main

OPTIONS = kafka_test_cluster.options()
EVENTS = "bank.events"
POLICY_VIOLATION = 44
OPENED = {"entity": "account", "id": "old", "version": 1, "type": "Opened", "data": {}}


def allowed_changes(server):
    """Tries every way to write, alter or delete the topic, and returns those that succeed."""
    def http(verb, path="", body=None):
        return server.request(verb, f"/v1/topics/{EVENTS}{path}", body).status < 300

    with server.connect() as c:
        _, producer, epoch = c.init_producer_id("t")
        attempts = {
            "produce": lambda: c.produce(EVENTS, 0, batch([(b"a", b"{}")]))[0] == 0,
            "produce over HTTP": lambda: http("POST", "/records", {"value": 1}),
            "transaction": lambda: c.add_partitions_to_txn("t", producer, epoch, EVENTS, [0])
            == {0: 0},
            "delete records": lambda: c.delete_records(EVENTS, 0, 1) != POLICY_VIOLATION,
            "retention.ms": lambda: http("PATCH", body={"settings": {"retention.ms": "9999999"}}),
            "retention.bytes": lambda: http("PATCH", body={"settings": {"retention.bytes": "9"}}),
            "default retention": lambda: http("PATCH", body={"settings": {"retention.ms": None}}),
            "compaction": lambda: http("PATCH", body={"settings": {"cleanup.policy": "compact"}}),
            "replace settings": lambda: replace_settings(c, {"segment.ms": "99999"}) == 0,
            "partitions": lambda: http("PATCH", body={"partitions": 2}),
            "delete": lambda: c.delete_topics([EVENTS]) == {EVENTS: 0},
        }
        return [name for name, attempt in attempts.items() if attempt()], len(attempts)


class Embedded(unittest.TestCase):
    def test_the_topic_is_protected_until_an_administrator_clears_its_owner(self):
        server = self.enterContext(Server("--topic", f"{EVENTS}=1", "--topic", "in=1"))
        server.produce(EVENTS, OPENED, key="id")
        server.terminate()
        server.args.append(server.file("bank.lua", BANK))
        server.start()
        self.assertEqual(send(server, "/accounts/old/top-ups/1").json["version"], 2)
        self.assertEqual(allowed_changes(server)[0], [])
        server.leat("topics", "set", EVENTS, "segment.ms=99999")

        server.kill()
        server.args[-1] = server.file("thief.lua", f'job "thief" {{}} from "in" :to "{EVENTS}"')
        server.start()
        self.assertEqual(allowed_changes(server)[0], [])
        server.produce("in", OPENED)
        server.wait_job("thief", lambda j: "events of another job" in j["why"])
        refusal = server.leat("topics", "delete", EVENTS, "--yes", code=1).err
        self.assertIn("leat.owner", refusal)
        self.assertIn(f"leat topics set {EVENTS} leat.owner=",
                      server.request("DELETE", f"/v1/topics/{EVENTS}").body)
        self.assertEqual(len(server.consume(EVENTS)), 2)

        server.leat("topics", "set", EVENTS, "leat.owner=")
        self.assertEqual(server.get(f"/v1/topics/{EVENTS}").json["retention_ms"], None)
        allowed, n = allowed_changes(server)
        self.assertEqual(len(allowed), n, allowed)

    def test_control_without_a_stored_owner_all_is_allowed(self):
        server = Server(env={"LEAT_FAIL": "topic_owner_not_stored"})
        server.args.append(server.file("bank.lua", BANK))
        with server:
            send(server, "/accounts")
            allowed, n = allowed_changes(server)
        self.assertEqual(len(allowed), n, allowed)


class External(unittest.TestCase):
    def test_the_job_creates_its_topics_and_waits_while_events_could_expire(self):
        cluster = self.enterContext(kafka_test_cluster.cluster(OPTIONS))
        server = Server("--kafka", cluster.address)
        server.args.append(server.file("bank.lua", BANK))
        self.enterContext(server)
        self.assertEqual(send(server, "/accounts", {"id": "a"}).status, 200)
        self.assertTrue(server.get("/v1/jobs/bank/entities/account/a").json["events"]["items"])

        leat("topics", "set", EVENTS, "retention.ms=9999999", "--brokers", cluster.address)
        server.wait_job("bank", lambda j: j["state"] == "waiting" and "retention.ms=-1" in j["why"])
        pending = send(server, "/accounts/a/top-ups/1?wait=0")
        self.assertEqual(pending.status, 202)
        leat("topics", "set", EVENTS, "retention.ms=-1", "--brokers", cluster.address)
        result = server.request("GET", pending.headers["Location"] + "&wait=50000")
        self.assertEqual(result.json["version"], 2)

        server.produce(EVENTS, OPENED, key="id")
        server.wait_job("bank", lambda j: j["state"] == "stopped")


if __name__ == "__main__":
    main()
