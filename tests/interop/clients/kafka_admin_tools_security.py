#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Manages users, ACLs and quotas with Apache Kafka's kafka-configs and kafka-acls, over TLS and
SCRAM. It needs Java 25 and Maven; without them the exit code is 77."""

import json
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.install import downloads
from tests.support.kafka_test_cluster import java
from tests.support.raw_kafka import batch
from tests.support.secured_server import SecuredServer, password_of
from tests.support.server import main

CLASSES = {"acls": "AclCommand", "configs": "ConfigCommand"}
PROPERTIES = """security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
username="{user}" password="{password}";
ssl.truststore.type=PEM
ssl.truststore.location={ca}
"""


class Tools(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(SecuredServer("--topic", "shop.in=1"))
        cls.server.add_user("admin")

    def tool(self, line, user="admin", code=0):
        """Runs `kafka-LINE` as a user, and returns its output."""
        name, *words = line.split()
        text = PROPERTIES.format(user=user, password=password_of(user), ca=self.server.ca)
        words += ["--command-config", self.server.secret_file("java.properties", text)]
        command = java(f"org.apache.kafka.tools.{CLASSES[name]}",
                       "--bootstrap-server", self.server.address, *words)
        done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def produce(self, user):
        with self.server.connect(user, "SCRAM-SHA-512") as c:
            return c.produce("shop.in", 0, batch([(None, b"v")]))[0]

    def listed(self, *line):
        return json.loads(self.server.leat(*line, "--json").out)

    def test_users(self):
        credential = f"SCRAM-SHA-512=[iterations=8192,password={password_of('ann')}]"
        self.tool(f"configs --alter --user ann --add-config {credential}")
        self.assertEqual(self.produce("ann"), 29)
        described = self.tool("configs --describe --entity-type users")
        self.assertIn("'ann' are SCRAM-SHA-512=iterations=8192", described)
        self.assertRegex(described, "'admin' are .*SCRAM-SHA-256=iterations=16384")
        removal = "configs --alter --user admin --delete-config SCRAM-SHA-512"
        self.assertIn("ClusterAuthorizationException", self.tool(removal, user="ann", code=1))
        self.tool("configs --alter --user ann --delete-config SCRAM-SHA-512")
        self.assertNotIn("ann", [user["user"] for user in self.listed("user", "list")["users"]])

    def test_acls_equal_those_of_leat_acl(self):
        self.server.add_user("bob")
        options = (
            "--allow-principal User:bob --producer --consumer --idempotent --topic shop. "
            "--group g --transactional-id t --resource-pattern-type prefixed"
        )
        self.tool(f"acls --add {options}")
        self.assertEqual(self.produce("bob"), 0)
        by_kafka = self.listed("acl", "list")["acls"]
        self.assertEqual(self.listed("acl", "remove", *options.split())["removed"], by_kafka)
        self.assertEqual(self.listed("acl", "add", *options.split())["added"], by_kafka)
        listed = self.tool("acls --list --topic shop.in --resource-pattern-type match")
        self.assertIn("name=shop., patternType=PREFIXED", listed)
        self.assertIn("principal=User:bob, host=*, operation=WRITE, permissionType=ALLOW", listed)
        self.tool(f"acls --remove --force {options}")
        self.assertEqual(self.listed("acl", "list")["acls"], [])
        self.assertEqual(self.produce("bob"), 29)

    def test_quotas(self):
        self.tool("configs --alter --user carl --add-config producer_byte_rate=1024")
        both = "--user-defaults --client app"
        self.tool(f"configs --alter {both} --add-config consumer_byte_rate=2048")
        described = self.tool("configs --describe --entity-type users")
        self.assertIn("user-principal 'carl' are producer_byte_rate=1024", described)
        self.assertIn("'app' are consumer_byte_rate=2048", self.tool(f"configs --describe {both}"))
        refused = "configs --alter --user carl --add-config request_percentage=50"
        self.assertIn("not request_percentage", self.tool(refused, code=1))
        self.tool("configs --alter --user carl --delete-config producer_byte_rate")
        self.assertNotIn("carl", self.tool("configs --describe --entity-type users"))


if __name__ == "__main__":
    downloads.path("kafka")
    main()
