#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The audit log: each kind of event gives its record, on each port; the topic; `leat audit`.
kafka_permission_changes.py covers the changes of topics and groups by Kafka requests."""

import json
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_acl_client as k
from tests.support.raw_kafka import batch
from tests.support.sasl_client import LoginError
from tests.support.secured_server import MARK, SecuredServer, basic, bearer, password_of
from tests.support.server import Server, leat, main, until

AUDIT = "_leat.audit"
JSON = {"Content-Type": "application/json"}
JOB = 'job "sums" {{ version = {} }} from "in" :select {{ n = "n + 1" }} :to "out"'
WATCHER = f"""job "watcher" from "{AUDIT}" :where "verdict == 'login_failed'" :to "failures" """


def stored(server):
    return [json.loads(line) for line in server.leat("audit", "--json").out.splitlines()]


def fields(records, *names):
    return [tuple(record[name] for name in names) for record in records]


class Events(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        server = SecuredServer("--topic", "in=1", tls=False)
        cls.job = server.file("sums.lua", JOB.format(1))
        server.args += [cls.job, server.file("watcher.lua", WATCHER)]
        cls.server = cls.enterClassContext(server)
        server.add_user("admin")
        server.add_user("alice")
        cls.admin = cls.enterClassContext(k.Client(server.kafka_port, "leat", server.token))
        cls.seen = cls.marks = 0

    def setUp(self):
        self.news()

    def news(self):
        """Returns the records since the last call. A change of its own marks their end."""
        cls = type(self)
        cls.marks += 1
        mark = f"mark{cls.marks}"
        self.admin.create_acls([k.acl("nobody", k.READ, k.TOPIC, mark)])

        def read():
            found = [json.loads(r.value) for r in self.admin.records(AUDIT, 0, cls.seen)]
            return found if any(mark in str(r) for r in found) else None

        found = until("the mark is in the audit topic", read)
        end = next(i for i, record in enumerate(found) if mark in str(record))
        cls.seen += end + 1
        return found[:end]

    def call(self, verb, path, body=None, **how):
        """Sends a request as User:admin, which must succeed."""
        answer = self.server.get(path, basic("admin") | JSON, verb, json.dumps(body or {}), **how)
        self.assertLess(answer.status, 300, answer.body)

    def test_failed_logins_on_each_port_reach_a_job(self):
        for user in ("alice", MARK):  # the second is a password in the wrong field
            with self.assertRaises(LoginError):
                k.Client(self.server.kafka_port, user, password_of("other"))
        self.server.get("/v1/topics", basic("alice", password_of("other")))
        self.server.get("/v1/topics", bearer(MARK))
        self.server.get("/subjects", basic(MARK), port=self.server.registry_port)
        self.server.get("/v1/topics")
        records = self.news()
        self.assertEqual(
            fields(records, "via", "principal"),
            [
                ("kafka", "User:alice"),
                ("kafka", None),
                ("http", "User:alice"),
                ("http", None),
                ("registry", None),
            ],
        )
        same = set(fields(records, "verdict", "operation", "address"))
        self.assertEqual(same, {("login_failed", "Login", "127.0.0.1")})
        self.server.settled("watcher")
        self.assertEqual(self.server.consume("failures"), records)

    def test_denials_on_each_port_are_coalesced(self):
        token = self.server.add_token("narrow", "--produce", "other")
        self.news()
        with self.server.connect("alice") as alice:
            for _ in range(3):
                alice.produce("in", 0, batch([(None, b"{}")]))
                self.server.get("/v1/topics/in/records", bearer(token) | JSON, "POST", "[]")
                self.server.get("/v1/topics/in", basic("alice") | JSON, "DELETE")
                self.server.get(
                    "/subjects/in-value", basic("alice"), "DELETE", port=self.server.registry_port
                )
        self.assertEqual(
            fields(self.news(), "verdict", "via", "principal", "count"),
            [
                ("denied", "kafka", "User:alice", 1),
                ("denied", "http", "Token:narrow", 1),
                ("denied", "http", "User:alice", 1),
                ("denied", "registry", "User:alice", 1),
            ],
        )

    def test_users_acls_and_quotas_by_kafka(self):
        self.admin.add_users(["bob"])
        self.admin.create_acls([k.acl("bob", k.READ, k.TOPIC, "in")])
        self.admin.delete_acls("bob")
        quota = {
            "entity": [{"entity_type": "user", "entity_name": "bob"}],
            "ops": [{"key": "producer_byte_rate", "value": 1000.0}],
        }
        self.admin.succeed("AlterClientQuotas", 1, {"entries": [quota]})
        deletion = {"deletions": [{"name": "bob", "mechanism": 1}]}
        self.admin.succeed("AlterUserScramCredentials", 0, deletion)
        records = self.news()
        self.assertEqual(
            fields(records, "operation", "resource_type"),
            [
                ("AlterUserScramCredentials", "user"),
                ("CreateAcls", "acl"),
                ("DeleteAcls", "acl"),
                ("AlterClientQuotas", "quota"),
                ("AlterUserScramCredentials", "user"),
            ],
        )
        self.assertTrue(all("bob" in str(record) for record in records), records)

    def test_users_acls_and_tokens_by_commands(self):
        self.server.add_user("carol", "--write", "in")
        self.server.leat("user", "remove", "carol")
        self.server.add_token("brief", "--read", "in")
        self.server.leat("token", "remove", "brief")
        records = self.news()
        self.assertEqual(set(fields(records, "via", "principal")), {("http", "User:leat")})
        changes = {(r["operation"].split()[0], r["resource_type"]) for r in records}
        kinds = ("user", "acl", "token")
        self.assertEqual(changes, {(verb, kind) for verb in ("POST", "DELETE") for kind in kinds})

    def test_topics_groups_and_schemas_by_routes_name_the_caller_once(self):
        registry = {"port": self.server.registry_port}
        self.call("POST", "/v1/topics", {"topic": "web"})
        self.call("PATCH", "/v1/topics/web", {"settings": {"retention.ms": "86400000"}})
        self.admin.find_coordinator("g")
        self.admin.offset_commit("g", "web", 0, 0)
        self.call("POST", "/v1/groups/g/offsets", {"to": "earliest"})
        self.call("DELETE", "/v1/topics/web")
        for _ in range(2):  # the second changes nothing
            self.call("POST", "/subjects/web-value/versions", {"schema": '"long"'}, **registry)
        self.call("PUT", "/config/web-value", {"compatibility": "FULL"}, **registry)
        self.call("DELETE", "/subjects/web-value", **registry)
        records = self.news()
        self.assertEqual(
            [(r["operation"].split()[0], r["resource_type"], r["resource"]) for r in records],
            [
                ("POST", "topic", "web"),
                ("PATCH", "topic", "web"),
                ("POST", "group", "g"),
                ("DELETE", "topic", "web"),
                ("POST", "subject", "web-value"),
                ("PUT", "subject", "web-value"),
                ("DELETE", "subject", "web-value"),
            ],
        )
        self.assertEqual(set(fields(records, "verdict", "principal")), {("changed", "User:admin")})
        self.assertIn("retention.ms", records[1]["detail"])

    def test_jobs_and_parked_records_with_the_reason(self):
        self.server.produce("in", {"n": "one"}, {"n": "two"})
        self.server.wait_job("sums", lambda job: job["parked"] == 2)
        self.server.leat("dlq", "skip", "sums", "1", "--reason", "a test record", "--yes")
        self.server.leat("dlq", "skip", "sums", "--all", "--reason", "the rest", "--yes")
        self.server.leat("reload", "sums")
        Path(self.job).write_text(JOB.format(2))
        self.server.process.send_signal(signal.SIGHUP)
        self.server.wait_job("sums", lambda job: job["version"] == 2)
        self.server.leat("rollback", "sums", "--accept")
        records = self.news()
        self.assertEqual(
            [(r["operation"].split("/")[-1], r["resource"], r["reason"]) for r in records],
            [
                ("parked", "sums", "a test record"),
                ("parked", "sums", "the rest"),
                ("reload", "sums", None),
                ("ReloadJob", "sums", None),
                ("rollback", "sums", None),
            ],
        )
        self.assertIn("version 2", records[3]["detail"])

    def test_what_changes_nothing_is_not_recorded(self):
        self.call("POST", "/v1/topics/in/records", {"records": [{"value": {"n": 1}}]})
        for command in ("status", "topics", "groups", "audit"):
            self.server.leat(command)
        self.assertEqual(self.news(), [])


class Topic(unittest.TestCase):
    def retention(self, server):
        lines = server.leat("topics", "settings", AUDIT).out.splitlines()
        return next(line.split()[1] for line in lines if line.split()[0] == "retention.ms")

    def test_counts_are_written_at_shutdown_and_the_retention_can_be_set(self):
        with SecuredServer(tls=False) as server:
            token = server.add_token("weak", "--produce", "other")
            for _ in range(4):
                server.get("/v1/topics/%1b%ff%22/records", bearer(token) | JSON, "POST", "[]")
            self.assertEqual(self.retention(server), str(90 * 86400000))
            server.terminate()
            settings = Path(server.folder, "leat.lua")
            own = f'topics = {{ ["{AUDIT}"] = {{ retention = "1d" }} }},'
            settings.write_text(settings.read_text().replace("{", "{" + own, 1))
            server.start()
            self.assertEqual(self.retention(server), "86400000")
            denied = [r for r in stored(server) if r["verdict"] == "denied"]
            self.assertEqual(fields(denied, "resource", "count"), [('��"', 1), ('��"', 3)])
            lines = server.leat("audit", "--user", "Token:weak", "--since", "-1h").out.splitlines()
            self.assertEqual(len(lines), 2)
            self.assertRegex(lines[1], "denied +Token:weak  from 127.0.0.1 .* 3 times$")
            self.assertEqual(server.leat("audit", "--user", "nobody").out, "")
            server.add_user("alice")
            refused = server.run("audit", "--client-file", server.client_file("alice"), code=1)
            self.assertIn("no permission to read it", refused.err)

    def test_records_that_cannot_be_appended_are_reported_and_then_logged(self):
        with SecuredServer(tls=False, env={"LEAT_FAIL": "audit_append=enospc"}) as server:
            server.leat("topics", "create", "orders")
            until(server.trace, lambda: "cannot write records" in server.leat("status").out)
            server.terminate()
            self.assertRegex(server.trace(), 'audit: {.*"operation":"CreateTopics"')

    def test_with_an_external_cluster_records_go_to_the_log(self):
        with Server() as cluster, SecuredServer(tls=False, cluster=cluster.address) as server:
            server.get("/status", bearer(MARK))
            until(server.trace, lambda: '"verdict":"login_failed"' in server.trace())
            self.assertNotIn(AUDIT, leat("topics", "--brokers", cluster.address).out)


if __name__ == "__main__":
    main()
