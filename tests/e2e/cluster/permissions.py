# SPDX-License-Identifier: Apache-2.0
"""Permissions on every node of a cluster: state logs, forwarded callers and revoked peers."""

import http.client
import json
import signal
import ssl
import sys
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.certificate_authority import AUTHORITY, SERVER, Authority
from tests.support.cluster import DETECTING, Cluster, Node
from tests.support.kafka_acl_client import (
    DENY,
    LITERAL,
    PASSWORD,
    PREFIXED,
    READ,
    TOPIC,
    Client,
    acl,
)
from tests.support.sasl_client import LoginError
from tests.support.secured_server import basic, bearer
from tests.support.server import Answer, leat, main

JOB = 'job "ward" from "patients" :into(table "beds" [[ id integer primary key ]])'
LOG = "__job_state.ward"
RECORDS = f"/v1/topics/{LOG}/records"
BROKER, REFUSED = 4, 29


class CertifiedNode(Node):
    """A node with an intermediate authority and a rack of its own, which serves HTTPS."""

    def configure(self, ca, name):
        self.name = name
        self.files = at = ca.folder
        ca.issue(name, usage=AUTHORITY)
        ca.issue(f"of-{name}", name, SERVER)
        settings = f"""return {{
          auth = {{ by = {{ "plain", "cert" }} }},
          listen = {{ http = {{ at = "{self.http}", tls = true }} }},
          tls = {{ cert = "{at}/server.pem", key = "{at}/server.key", clients = "{at}/ca.pem" }},
          nodes = {{ tls = {{
            cert = "{at}/of-{name}.pem", key = "{at}/of-{name}.key",
            ca = "{at}/peers.pem", revoked = "{at}/revoked.pem" }} }},
        }}"""
        self.args = [self.file("leat.lua", settings), *self.args, "--rack", name]

    def command(self):
        words = super().command()
        at = words.index("--http-listen")
        return words[:at] + words[at + 2 :]

    def get(self, path, headers=None, method="GET", body=None, cert=None):
        context = ssl.create_default_context(cafile=self.files / "ca.pem")
        if cert:
            context.load_cert_chain(self.files / f"{cert}.pem", self.files / f"{cert}.key")
        with closing(http.client.HTTPSConnection(self.http, timeout=60, context=context)) as c:
            c.request(method, path, body, headers or {})
            return Answer(c.getresponse())

    def connect(self, timeout=60):
        try:
            return Client(self.kafka_port, "leat", self.token)
        except (LoginError, ValueError) as error:  # the node is starting
            raise ConnectionError from error


class ClusterCase(unittest.TestCase):
    timeouts = ()

    @classmethod
    def setUpClass(cls):
        cls.ca = Authority(cls.enterClassContext(tempfile.TemporaryDirectory()))
        leat("tls", "init", "localhost", "--dir", cls.ca.folder)
        cls.cluster = Cluster(*cls.timeouts, "--topic", "patients=1", jobs={"ward.lua": JOB},
                              kind=CertifiedNode)
        for node, name in zip(cls.cluster.nodes, "abc", strict=True):
            node.configure(cls.ca, name)
        cls.ca.join("peers", "ca", *"abc")
        cls.enterClassContext(cls.cluster)

    def on_all(self, what, observe, expected):
        nodes = self.cluster.nodes
        self.cluster.until(what, lambda: all(observe(node) == expected for node in nodes))

    def grant(self, *acls, user=None):
        """Returns when every node has the ACLs, if there is a `user` to add after them."""
        with self.cluster.leader().connect() as c:
            c.create_acls(list(acls))
            if user:
                c.add_users([user])
        if user:
            self.on_all(user, lambda n: n.get("/v1/status", basic(user, PASSWORD)).status, 200)


class Callers(ClusterCase):
    def test_a_wildcard_acl_reads_a_state_log_only_with_its_job(self):
        denied = ("patients", LITERAL, DENY)
        for user, patterns, may in (
            ("all", [("*",)], True),
            ("all-but-input", [("*",), denied], False),
            ("underscore", [("__", PREFIXED)], False),
            ("logs", [("__job_state.", PREFIXED)], True),
            ("logs-but-input", [("__job_state.", PREFIXED), denied], False),
            ("exact", [(LOG,), denied], True),
            ("input", [("patients",)], False),
        ):

            def reads(node, user=user):
                with Client(node.kafka_port, user) as c:
                    status = node.get(RECORDS, basic(user, PASSWORD)).status
                    return status, c.fetch(LOG, 0, 0, 0).error != REFUSED

            self.grant(*(acl(user, READ, TOPIC, *pattern) for pattern in patterns), user=user)
            self.on_all(user, reads, (200 if may else 403, may))
        with self.cluster.leader().connect() as c:
            c.add_topics(["__job_state.mine"])
        with Client(self.cluster.leader().kafka_port, "underscore") as c:
            self.assertEqual([t for t in c.metadata()[1] if "job" in t], ["__job_state.mine"])

    def test_a_wildcard_token_reads_a_state_log_only_with_its_job(self):
        cases = {"*": 200, "_*": 403, "_* ward": 200, "ward": 403, LOG: 200, "__job_state.*": 200}
        for i, (patterns, status) in enumerate(cases.items()):
            grants = [word for pattern in patterns.split() for word in ("--read", pattern)]
            data = self.cluster.leader().data
            added = leat("token", "add", f"t{i}", *grants, "--json", "--data", data)
            token = bearer(json.loads(added.out)["token"])
            self.on_all(patterns, lambda n, token=token: n.get(RECORDS, token).status, status)

    def test_a_forwarded_caller_keeps_both_spellings(self):
        self.ca.issue("client", subject="/street=Elm")
        path = "/v1/topics/patients/records"
        self.grant(acl("STREET=Elm", READ, TOPIC))
        self.on_all("the ACL applies", lambda node: node.get(path, cert="client").status, 200)

    def test_each_node_describes_its_rack(self):
        for node in self.cluster.nodes:
            wanted = {"resource_type": BROKER, "resource_name": str(node.number)}
            wanted["configuration_keys"] = ["broker.rack"]
            with node.connect() as c:
                (result,) = c.ask("DescribeConfigs", 4, {"resources": [wanted]})["results"]
            self.assertEqual([entry["value"] for entry in result["configs"]], [node.name])


class Peers(ClusterCase):
    timeouts = DETECTING

    def test_a_leader_whose_authority_is_revoked_is_replaced(self):
        old = self.cluster.leader()
        others = [node for node in self.cluster.nodes if node is not old]
        self.ca.revoke(old.name)
        for node in others:
            node.process.send_signal(signal.SIGHUP)
        self.cluster.until("another node leads", lambda: any(n.is_serving() for n in others))
        self.cluster.until("a refusal", lambda: "in nodes.tls.revoked" in self.cluster.traces())


if __name__ == "__main__":
    main()
