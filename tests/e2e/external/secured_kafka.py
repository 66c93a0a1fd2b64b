# SPDX-License-Identifier: Apache-2.0
"""An Apache Kafka that requires TLS with SASL or a client certificate, and denies by default.

The test itself connects to the plaintext listener, as a superuser. The openssl program creates the
certificates.
"""
import shutil
import struct
import subprocess
import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from tests.support import kafka_test_cluster
from tests.support.raw_kafka import string
from tests.support.server import until

USER, PASSWORD, KEY_PASSWORD = "mill", "wheel-race-7", "sluice-gate-9"
RESOURCES = {"topic": 2, "group": 3, "transactional id": 5}
OPERATIONS = {"Read": 3, "Write": 4, "Create": 5, "Delete": 6, "Describe": 8,
              "DescribeConfigs": 10}
DESCRIBE_ACLS, CREATE_ACLS, DELETE_ACLS = 29, 30, 31
LITERAL, PREFIXED, ALLOW = 3, 4, 3


class Right(NamedTuple):
    operation: str
    resource: str
    name: str  # the resource's name; a trailing dot makes it a prefix pattern

    def packed(self) -> bytes:
        """Encodes the ACL for version 1 of the three ACL requests."""
        return (bytes([RESOURCES[self.resource]]) + string(self.name)
                + bytes([PREFIXED if self.name.endswith(".") else LITERAL])
                + string(f"User:{USER}") + string("*") + bytes([OPERATIONS[self.operation], ALLOW]))


def make_certificates(folder: Path) -> None:
    """Creates two CAs: `ca` signs the broker's and user's certificates, `other` a stranger's."""
    def openssl(words: str) -> None:
        subprocess.run(["openssl", *words.split()], cwd=folder, check=True, capture_output=True)

    for name, signer in (("ca", ""), ("other", ""), ("broker", "ca"), (USER, "ca"),
                         ("stranger", "other")):
        signed = (f"-CA {signer}.pem -CAkey {signer}.key -addext basicConstraints=CA:false "
                  f"-addext subjectAltName=IP:127.0.0.1 -passout pass:{KEY_PASSWORD}")
        openssl(f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN={name} "
                f"-keyout {name}.key -out {name}.pem {signed if signer else '-noenc'}")
    for name in ("broker", USER):
        openssl(f"pkcs12 -export -in {name}.pem -inkey {name}.key -out {name}.p12 "
                f"-passin pass:{KEY_PASSWORD} -passout pass:{KEY_PASSWORD}")


class SecuredKafka(kafka_test_cluster.ApacheKafka):
    """The listener LOGIN accepts SCRAM-SHA-512 and PLAIN over TLS; MUTUAL needs a certificate."""

    def __init__(self, nodes: int = 1):
        self.keys = Path(tempfile.mkdtemp(prefix="leat-keys-"))
        make_certificates(self.keys)
        modules = "org.apache.kafka.common.security"
        super().__init__(nodes, {
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS",
            "ssl.keystore.type": "PKCS12",
            "ssl.keystore.location": self.keys / "broker.p12",
            "ssl.keystore.password": KEY_PASSWORD,
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.keys / "ca.pem",
            "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
            "listener.name.mutual.ssl.client.auth": "required",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512,PLAIN",
            "listener.name.login.scram-sha-512.sasl.jaas.config":
                f"{modules}.scram.ScramLoginModule required;",
            "listener.name.login.plain.sasl.jaas.config":
                f'{modules}.plain.PlainLoginModule required user_{USER}="{PASSWORD}";',
        }, listeners={"LOGIN": "SASL_SSL", "MUTUAL": "SSL"}, controllers=1,
            format_args=["--add-scram", f"SCRAM-SHA-512=[name={USER},password={PASSWORD}]"])

    def close(self) -> None:
        super().close()
        shutil.rmtree(self.keys)

    def login(self, mechanism: str) -> dict[str, str]:
        return {"bootstrap.servers": self.nodes[0].listeners["LOGIN"],
                "security.protocol": "sasl_ssl", "ssl.ca.location": f"{self.keys}/ca.pem",
                "sasl.mechanism": mechanism, "sasl.username": USER, "sasl.password": PASSWORD}

    def certificate(self, name: str = USER) -> dict[str, str]:
        return {"bootstrap.servers": self.nodes[0].listeners["MUTUAL"],
                "security.protocol": "ssl", "ssl.ca.location": f"{self.keys}/ca.pem",
                "ssl.certificate.location": f"{self.keys}/{name}.pem",
                "ssl.key.location": f"{self.keys}/{name}.key", "ssl.key.password": KEY_PASSWORD}

    def allows(self, node: kafka_test_cluster.Node, right: Right) -> bool:
        with node.connect() as c:
            return USER.encode() in c.call(DESCRIBE_ACLS, 1, right.packed()).data

    def change(self, api: int, rights: list[Right]) -> None:
        with self.nodes[0].connect() as c:
            c.call(api, 1, struct.pack(">i", len(rights)) + b"".join(r.packed() for r in rights))
        until("every node knows of the change",
              lambda: all(self.allows(node, right) == (api == CREATE_ACLS)
                          for node in self.nodes for right in rights))

    def grant(self, rights: Iterable[Right]) -> None:
        self.change(CREATE_ACLS, list(rights))

    def revoke(self, rights: Iterable[Right]) -> None:
        self.change(DELETE_ACLS, list(rights))
