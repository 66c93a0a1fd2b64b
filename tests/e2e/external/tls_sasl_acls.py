#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests TLS, SASL and ACLs on an external cluster.

The documented permissions must suffice, and errors must name what is missing. A job that lacks a
permission waits, and resumes once it is granted.

These tests always run against Apache Kafka, and print each error message. Related tests that need
no Java are in client_config.py.
"""
import ctypes
import itertools
import json
import os
import re
import shutil
import sys
import unittest
from collections.abc import Mapping
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.external.secured_kafka import KEY_PASSWORD, PASSWORD, USER, Right, SecuredKafka
from tests.support import kafka_test_cluster
from tests.support.server import Result, Server, leat, main, until

OPTIONS = kafka_test_cluster.options()
NUMBERS = itertools.count()
AT = "bootstrap.servers"
WAIT_S = 120
JOB = """job "sums" { version = 1 }
local moves = from "PREFIX-in"
moves:by "k":aggregate { total = sum "n" }:into "sums"
moves:to "PREFIX-out"
query "total" { sql = "select sum(total) as total from sums" }
"""
LIBRARY = ctypes.CDLL(os.environ.get("LEAT_RDKAFKA", "librdkafka.so.1")).rd_kafka_version()
SCRAM = "SCRAM-SHA-512"
# Kafka 4 rejects the SCRAM login of librdkafka before 2.6.1.
MECHANISM = SCRAM if LIBRARY >= 0x02060100 else "PLAIN"
cluster: SecuredKafka


def setUpModule() -> None:
    global cluster
    cluster = unittest.enterModuleContext(SecuredKafka())


def mistakes() -> list[tuple[dict[str, str], str]]:
    """Returns properties that fail to connect, each with a pattern for leat's error."""
    login, mutual = cluster.login(MECHANISM), cluster.certificate()
    only_tls = {name: mutual[name] for name in (AT, "security.protocol", "ssl.ca.location")}
    wrong = {"sasl.password": PASSWORD + "0"}
    return [
        (cluster.login(SCRAM) | wrong, f"refuses {USER} with {SCRAM}: .*password is wrong"),
        (cluster.login("PLAIN") | wrong, f"refuses {USER} with PLAIN: .*password is wrong"),
        (cluster.login("SCRAM-SHA-256"), "one that it offers: .*SCRAM-SHA-512"),
        (login | {"ssl.ca.location": f"{cluster.keys}/other.pem"}, "not signed by a trusted"),
        (login | {AT: login[AT].replace("127.0.0.1", "localhost")}, "another host name"),
        ({AT: login[AT]}, "it speaks TLS at this port"),
        (login | {AT: cluster.address}, "does not speak TLS at this port"),
        (only_tls | {AT: login[AT]}, "requires SASL"),
        (login | {AT: cluster.address, "security.protocol": "sasl_plaintext"},
         "does not accept SASL"),
        (only_tls, "requires a client certificate"),
        (cluster.certificate("stranger"), "requires a client certificate"),
        *([] if MECHANISM == SCRAM else [(cluster.login(SCRAM), "SCRAM needs librdkafka 2.6.1")]),
    ]


def client_file(properties: Mapping[str, str]) -> str:
    path = cluster.folder / f"client-{next(NUMBERS)}.properties"
    path.touch(0o600)
    path.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
    return str(path)


class Case(unittest.TestCase):
    """Each test has its own prefix and topics, and starts without any permission."""

    def setUp(self) -> None:
        self.prefix = f"p{next(NUMBERS)}"
        self.input, self.output = f"{self.prefix}-in", f"{self.prefix}-out"
        self.file = client_file(cluster.login(MECHANISM))
        cluster.create({self.input: 2})

    def grant(self, *rights: Right) -> None:
        cluster.grant(rights)
        self.addCleanup(cluster.revoke, rights)

    def expect_no_secret(self, text: str) -> None:
        self.assertNotIn(PASSWORD, text)
        self.assertNotIn(KEY_PASSWORD, text)

    def expect(self, said: str, pattern: str) -> None:
        print(f"\n    {said.strip()}", end=" ")
        self.assertRegex(said, pattern)
        self.expect_no_secret(said)

    def leat(self, *args: str, **more: Any) -> Result:
        return leat(*args, "--client-file", self.file, **more)


class Commands(Case):
    def test_each_authentication_method(self) -> None:
        self.grant(*(Right(what, "topic", self.output) for what in ("Create", "Read", "Write")))
        store = {name: value for name, value in cluster.certificate().items()
                 if not name.startswith(("ssl.key", "ssl.certificate"))}
        store |= {"ssl.keystore.location": f"{cluster.keys}/{USER}.p12",
                  "ssl.keystore.type": "PKCS12", "ssl.keystore.password": KEY_PASSWORD}
        of_java = cluster.login("PLAIN")
        of_java["sasl.jaas.config"] = (
            "org.apache.kafka.common.security.plain.PlainLoginModule required \\\n"
            f"  username='{of_java.pop('sasl.username')}' "
            f"password='{of_java.pop('sasl.password')}';")
        self.leat("topics", "create", self.output)
        ways = [cluster.login(MECHANISM), of_java, cluster.certificate(), store]
        for n, way in enumerate(ways, 1):
            self.file = client_file(way)
            # librdkafka 2.0 leaks an empty key and certificate for each store that it opens.
            env = {"LSAN_OPTIONS": "detect_leaks=0"} if way is store else {}
            self.leat("produce", self.output, stdin="{}\n", env=env)
            self.assertEqual(self.leat("consume", self.output, env=env).out, "{}\n" * n)

    def test_each_mistake_is_named(self) -> None:
        for properties, pattern in mistakes():
            with self.subTest(pattern):
                self.file = client_file(properties)
                self.expect(self.leat("topics", code=3).err, pattern)

    def test_a_wrong_password_fails_fast(self) -> None:
        for command in ("produce", "consume"):
            done = self.leat(command, self.input, "--client", "sasl.password=x", "--timeout",
                             "86400", code=3)
            self.expect(done.err, "password is wrong")

    def test_each_missing_permission_is_named(self) -> None:
        def expect(pattern: str, *args: str) -> None:
            self.expect(self.leat(*args, stdin="{}\n", code=1).err, pattern)

        leat("produce", self.input, "--brokers", cluster.address, stdin="{}\n")
        expect("no permission to describe it", "consume", self.input)
        expect("needs Write", "produce", self.input)
        self.grant(Right("Describe", "topic", self.input))
        expect("needs Write", "produce", self.input)
        self.grant(Right("Write", "topic", self.output))  # any Write ACL allows InitProducerId
        expect("needs Write", "produce", self.input)
        expect("needs Read", "consume", self.input)
        expect("needs Create", "topics", "create", self.output)
        expect("needs Delete", "topics", "delete", self.input)
        expect("needs DescribeConfigs", "topics", "settings", self.input)


class Jobs(Case):
    def setUp(self) -> None:
        super().setUp()
        self.job = cluster.folder / f"{self.prefix}.lua"
        self.job.write_text(JOB.replace("PREFIX", self.prefix))
        self.own, self.ids = f"_{self.prefix}.", f"{self.prefix}."
        self.sent = 0

    def documented(self) -> list[Right]:
        """Returns the permissions listed in docs/connect/external-kafka.md."""
        rows = [("Read Describe", "topic", self.input),
                ("Write Describe Create", "topic", self.output),
                ("Create Read Write Describe", "topic", self.own),
                ("Write Describe", "transactional id", self.ids),
                ("Read", "group", self.ids)]
        return [Right(what, resource, name) for operations, resource, name in rows
                for what in operations.split()]

    def grant_all_but(self, operations: str, resource: str, name: str) -> list[Right]:
        withheld = [Right(what, resource, name) for what in operations.split()]
        self.grant(*(right for right in self.documented() if right not in withheld))
        return withheld

    def server(self, properties: Mapping[str, str]) -> Server:
        return Server(str(self.job), "--kafka", properties[AT], "--prefix", self.prefix, "-v",
                      "--client-file", client_file(properties))

    def send(self, n: int = 100) -> None:
        lines = "".join(f'{{"k":{i % 7},"n":{i}}}\n' for i in range(self.sent, self.sent + n))
        leat("produce", self.input, "--key", "k", "--brokers", cluster.address, stdin=lines)
        self.sent += n

    def expect_each_once(self, server: Server) -> None:
        def published() -> list[int]:
            done = leat("consume", self.output, "--brokers", cluster.address, code=None)
            return sorted(json.loads(line)["n"] for line in done.out.splitlines())

        server.wait_job("sums", lambda j: j["state"] == "running" and j["outbox_waiting"] == 0
                        and len(published()) >= self.sent, WAIT_S)
        self.assertEqual(published(), list(range(self.sent)))
        self.assertIn(f'"total":{sum(range(self.sent))}}}', server.get("/q/sums/total").body)
        self.expect_no_secret(server.get("/status").body + Path(server.trace_path).read_text())

    def expect_waiting(self, server: Server, pattern: str) -> None:
        job = server.wait_job("sums", lambda j: re.search(pattern, j.get("why") or ""), WAIT_S)
        self.expect(f"{job['state']}: {job['why']}", "^(waiting|running: output)")

    def expect_lag_committed(self) -> None:
        def committed() -> int:
            answer = cluster.call("OffsetFetch", 2, {"group_id": f"{self.ids}sums.1",
                                                     "topics": None})
            return sum(p["committed_offset"] for t in answer["topics"] for p in t["partitions"])

        until("the group has the job's offsets", lambda: committed() == self.sent, WAIT_S)

    def missing_in_plan(self) -> set[Right]:
        done = self.leat("plan", str(self.job), "--prefix", self.prefix, "--json")
        return {Right(r["operation"], r["resource"], r["name"].split("sums")[0])
                for r in json.loads(done.out)["cluster"]["rights"] if r["answer"] == "missing"}

    def test_exactly_once_with_the_documented_permissions(self) -> None:
        self.grant(*self.documented())
        self.assertEqual(self.missing_in_plan(), set())
        data = str(cluster.folder / self.prefix)
        for way in (cluster.login(MECHANISM), cluster.login("PLAIN"), cluster.certificate()):
            server = self.server(way)
            server.data = data
            with server:
                self.send(1000)
                self.expect_each_once(server)
                self.send(1000)
                server.kill()
                self.expect_each_once(server.start())
                self.expect_lag_committed()
        self.expect(self.leat("plan", str(self.job), "--prefix", self.prefix, "--data", data).out,
                    "Nothing that the job needs was found missing")

    def test_each_mistake_is_named(self) -> None:
        for properties, pattern in mistakes():
            with self.subTest(pattern), self.server(properties) as server:
                self.expect_waiting(server, pattern)
                self.expect_no_secret(Path(server.trace_path).read_text())

    def test_the_job_resumes_when_the_ca_is_fixed(self) -> None:
        self.grant(*self.documented())
        self.send()
        trusted = shutil.copy(cluster.keys / "other.pem", f"{cluster.keys}/trusted.pem")
        with self.server(cluster.login(MECHANISM) | {"ssl.ca.location": trusted}) as server:
            self.expect_waiting(server, "not signed by a trusted")
            shutil.copy(cluster.keys / "ca.pem", trusted)
            self.expect_each_once(server)

    def without(self, operations: str, resource: str, name: str, pattern: str) -> None:
        """Starts the job without these permissions, then grants them."""
        withheld = self.grant_all_but(operations, resource, name)
        self.send()
        with self.server(cluster.login(MECHANISM)) as server:
            self.expect_waiting(server, pattern)
            missing = self.missing_in_plan()
            self.assertTrue(withheld[0] in missing and missing <= set(withheld), missing)
            self.grant(*withheld)
            self.expect_each_once(server)

    def test_without_any_permission_on_the_input(self) -> None:
        self.without("Read Describe", "topic", self.input, f"{self.input}.*permission to read")

    def test_without_read_on_the_input(self) -> None:
        self.without("Read", "topic", self.input, f"needs Read on topic {self.input}")

    def test_without_create_on_the_output(self) -> None:
        self.without("Create", "topic", self.output, f"needs Create on topic {self.output}")

    def test_without_write_on_the_output(self) -> None:
        self.without("Write", "topic", self.output, f"needs Write.* on topic {self.output}")

    def test_without_any_permission_on_an_existing_output(self) -> None:
        cluster.create({self.output: 1})
        self.without("Write Describe Create", "topic", self.output,
                     f"needs .*Write.* on topic {self.output}")

    def test_without_create_on_its_own_topic(self) -> None:
        self.without("Create", "topic", self.own, f"needs Create on topic {self.own}sums.1")

    def test_without_read_on_its_own_topic(self) -> None:
        self.without("Read", "topic", self.own, f"needs .*Read.* on topic {self.own}sums.1")

    def test_without_write_on_its_own_topic(self) -> None:
        self.without("Write", "topic", self.own, f"needs .*Write.* on topic {self.own}sums.1")

    def test_without_the_transactional_id(self) -> None:
        for operations in ("Write Describe", "Write"):
            self.setUp()
            self.without(operations, "transactional id", self.ids,
                         f"needs Write and Describe on the transactional id {self.ids}sums.1.0")

    def test_without_the_group_it_warns_and_continues(self) -> None:
        withheld = self.grant_all_but("Read", "group", self.ids)
        self.send()
        with self.server(cluster.login(MECHANISM)) as server:
            self.expect_each_once(server)
            said = until("a warning", lambda: re.search(
                " warn .*Read on group.*", Path(server.trace_path).read_text()), WAIT_S)
            self.expect(said.group(), f"{self.ids}sums.1")
            self.assertEqual(self.missing_in_plan(), set(withheld))
            self.grant(Right("Describe", "group", self.ids))
            self.assertEqual(self.missing_in_plan(), set(withheld))
            self.grant(*withheld)
            self.expect_lag_committed()

    def test_permissions_revoked_from_a_running_job(self) -> None:
        self.grant(*self.documented())
        with self.server(cluster.login(MECHANISM)) as server:
            self.send()
            self.expect_each_once(server)
            for operations, resource, name in (
                    ("Read", "topic", self.input), ("Read Describe", "topic", self.input),
                    ("Write", "topic", self.output), ("Write Describe", "topic", self.output),
                    ("Write", "topic", self.own), ("Write", "transactional id", self.ids)):
                taken = [Right(what, resource, name) for what in operations.split()]
                cluster.revoke(taken)
                self.send()
                self.expect_waiting(server, f"needs .*{name}|{name}.*(permission|may not)")
                cluster.grant(taken)
                self.expect_each_once(server)


if __name__ == "__main__":
    main()
