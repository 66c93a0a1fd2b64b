#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""On a cluster with TLS, logins and an authorizer, the documented rights are enough, and whatever
is missing is named. A job that lacks a right waits, and goes on by itself once it is granted.

The cluster is always Apache Kafka; access.py has what needs no Java. Each sentence is printed.
"""
import ctypes
import itertools
import os
import sys
import unittest
from collections.abc import Mapping
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.cluster.secured_kafka import KEY_PASSWORD, PASSWORD, USER, Right, SecuredKafka
from tests.support import kafka
from tests.support.server import Result, leat, main

OPTIONS = kafka.options()
NUMBERS = itertools.count()
AT = "bootstrap.servers"
WAIT_S = 120
LIBRARY = ctypes.CDLL(os.environ.get("LEAT_RDKAFKA", "librdkafka.so.1")).rd_kafka_version()
SCRAM = "SCRAM-SHA-512"
MECHANISM = SCRAM if LIBRARY >= 0x02060100 else "PLAIN"  # Kafka 4 refuses the SCRAM of older ones
cluster: SecuredKafka


def setUpModule() -> None:
    global cluster
    cluster = unittest.enterModuleContext(SecuredKafka())


def mistakes() -> list[tuple[dict[str, str], str]]:
    """Properties that do not get in, and a pattern for what leat says."""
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
        (only_tls | {AT: login[AT]}, "wants a login"),
        (login | {AT: cluster.address, "security.protocol": "sasl_plaintext"}, "takes no login"),
        (only_tls, "wants a client certificate"),
        (cluster.certificate("stranger"), "wants a client certificate"),
        *([] if MECHANISM == SCRAM else [(cluster.login(SCRAM), "SCRAM needs librdkafka 2.6.1")]),
    ]


def client_file(properties: Mapping[str, str]) -> str:
    path = cluster.folder / f"client-{next(NUMBERS)}.properties"
    path.touch(0o600)
    path.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
    return str(path)


class Case(unittest.TestCase):
    """Each test has a prefix and topics of its own, and begins without any right."""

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
    def test_each_way_in(self) -> None:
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

    def test_a_wrong_password_is_not_waited_out(self) -> None:
        for command in ("produce", "consume"):
            done = self.leat(command, self.input, "--client", "sasl.password=x", "--timeout",
                             "86400", code=3)
            self.expect(done.err, "password is wrong")

    def test_each_missing_right_is_named(self) -> None:
        def expect(pattern: str, *args: str) -> None:
            self.expect(self.leat(*args, stdin="{}\n", code=1).err, pattern)

        leat("produce", self.input, "--brokers", cluster.address, stdin="{}\n")
        expect("no right to describe it", "consume", self.input)
        expect("needs Write", "produce", self.input)
        self.grant(Right("Describe", "topic", self.input))
        expect("needs Write", "produce", self.input)
        self.grant(Right("Write", "topic", self.output))  # now the user gets a producer id
        expect("needs Write", "produce", self.input)
        expect("needs Read", "consume", self.input)
        expect("needs Create", "topics", "create", self.output)
        expect("needs Delete", "topics", "delete", self.input)
        expect("needs DescribeConfigs", "topics", "settings", self.input)


if __name__ == "__main__":
    main()
