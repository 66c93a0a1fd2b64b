#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates a golden data directory with users, ACLs, tokens and quotas, and checks one.

    tests/golden/data/access.py LEAT NAME      writes access-NAME.tar.gz, with that binary

The archive also has the file `token`, with the bearer text of its token.
"""

import os
import sys
import tarfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))

from tests.support.kafka_acl_client import Client  # noqa: E402
from tests.support.raw_kafka import batch  # noqa: E402
from tests.support.secured_server import SecuredServer, bearer  # noqa: E402

QUOTAS = {
    (("user", "ann"),): 10_000_000,
    (("user", None), ("client-id", "app")): 20_000_000,
    (("client-id", None),): 30_000_000,
}
KEPT = ("VERSION", "meta.db", "meta.db-wal")


def create(archive):
    with SecuredServer("--topic", "shop.in=1", "--topic", "shop.cards=1", tls=False) as server:
        server.add_user("ann", "--write", "shop.*")
        deny = "--deny-principal User:* --deny-host 127.0.0.1 --topic shop.cards"
        server.leat("acl", "add", *deny.split())
        token = server.add_token("app", "--read", "shop.in", "--expires", "2999-01-01")
        entries = [
            {
                "entity": [{"entity_type": kind, "entity_name": name} for kind, name in entity],
                "ops": [{"key": "producer_byte_rate", "value": rate}],
            }
            for entity, rate in QUOTAS.items()
        ]
        with Client(server.kafka_port, "leat", server.token) as admin:
            admin.succeed("AlterClientQuotas", 1, {"entries": entries})
        server.terminate()
        with tarfile.open(archive, "w:gz") as tar:
            tar.add(server.secret_file("token", token), "token")
            for path in Path(server.data).iterdir():
                if path.name in KEPT:
                    tar.add(path, f"data/{path.name}")


def check(test, server):
    """Asserts that a started server has everything that `create` has stored."""
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        with server.connect("ann", mechanism) as c:
            for topic, error in (("shop.in", 0), ("shop.cards", 29)):
                test.assertEqual(c.produce(topic, 0, batch([(None, b"v")]))[0], error)
    token = bearer(Path(server.folder, "token").read_text())
    test.assertEqual(server.get("/v1/topics/shop.in/records", token).status, 200)
    test.assertEqual(server.get("/v1/topics/shop.cards/records", token).status, 403)
    with Client(server.kafka_port, "leat", server.token) as admin:
        entries = admin.succeed("DescribeClientQuotas", 1, {})["entries"]
    stored = {
        tuple((e["entity_type"], e["entity_name"]) for e in entry["entity"]): value["value"]
        for entry in entries
        for value in entry["values"]
    }
    test.assertEqual(stored, QUOTAS)


if __name__ == "__main__":
    os.environ["LEAT"] = sys.argv[1]
    create(HERE / f"access-{sys.argv[2]}.tar.gz")
