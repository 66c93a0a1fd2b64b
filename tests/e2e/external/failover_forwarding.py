#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that every process of a replicated job answers every request, and the peer port's guards.

tests/unit/http/test_forwarding.c has the timeouts, backpressure and most negative controls.
"""
import os
import re
import socket
import ssl
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_test_cluster
from tests.support.failover_cluster import BROKER_SETTINGS, SHORT_SESSION, FailoverCluster
from tests.support.server import leat, main, until

JOB = """
job "sums" { version = 1 }
from "%s":by "k":aggregate { total = sum "n" }:into "sums"
query "total" { path = "/totals/:k", params = { k = "text" },
                sql = "select total from sums where k = :k" }
"""
HELLO = b"\0\0\0\x0a\x01leat\0\x01\0\x01\x01"
NOBODY = 65534

# The routes with a job that each process handles itself, because they begin with its job file.
LOCAL = {"acknowledge_diagnostics",
         "reload_job", "switch_job", "get_job_changes"}
# The routes without a job. Each concerns only its process or the Kafka cluster, or asks the owners.
WITHOUT_JOB = re.compile(r"/v1/(status|events|live|topics|groups|schemas|users|acls|tokens|session|"
                         r"storage|tasks|nodes|level|scrub|topology|jobs$)|"
                         r"/(status|metrics|health|ready|openapi)")
SAMPLES = {"string": "x", "integer": 1, "number": 1, "boolean": True, "object": {}, "array": []}


def setUpModule():
    global KAFKA
    KAFKA = unittest.enterModuleContext(
        kafka_test_cluster.cluster(OPTIONS, settings=BROKER_SETTINGS))


def group_for(test, topic, *args):
    return test.enterContext(FailoverCluster(KAFKA.address, {"sums.lua": JOB % topic},
                                             "--topic", f"{topic}=1", "--standby", *args))


def greet(address, tls=None):
    """Returns what a peer port replies to a greeting."""
    host, port = address.split(":")
    try:
        with socket.create_connection((host, int(port)), 60) as plain:
            s = tls.wrap_socket(plain) if tls else plain
            s.sendall(HELLO)
            return s.recv(100)
    except (ssl.SSLError, ConnectionError):
        return b""


def sample_request(path, operation):
    """Returns a valid target and body for a route, or None if it cannot name a job."""
    schema = (operation.get("requestBody", {}).get("content", {}).get("application/json", {})
              .get("schema", {}))
    fields = {p["name"]: p for p in operation.get("parameters", [])}
    if "job" not in fields and "job" not in schema.get("properties", {}):
        return None
    query = []
    for name, p in fields.items():
        value = "sums" if name == "job" else 1
        if p["in"] == "path":
            path = path.replace(f"{{{name}}}", str(value))
        elif name == "job" or p.get("required"):
            query.append(f"{name}={value}")
    body = {name: "sums" if name == "job" else SAMPLES[field.get("type", "string")]
            for name, field in schema.get("properties", {}).items()
            if name == "job" or name in schema["required"]}
    return path + "?" * bool(query) + "&".join(query), body if schema else None


class Forwarding(unittest.TestCase):
    def check_routes(self, other, owner):
        forwarded = []
        for path, operations in other.get("/openapi.json").json["paths"].items():
            for verb, operation in operations.items():
                if operation["tags"] != ["server"] or operation["operationId"] in LOCAL:
                    continue
                request = sample_request(path, operation)
                if request is None:
                    self.assertRegex(path, WITHOUT_JOB, "a route for a job needs the field `job`")
                    continue
                response = other.request(verb.upper(), *request)
                self.assertEqual(response.headers["Leat-Owner"], owner.peer,
                                 f"{verb} {request}: {response.body}")
                forwarded.append(operation["operationId"])
        self.assertLessEqual({"run_sql", "try_record", "decide_parked", "get_outbox"},
                             set(forwarded))

    def check_queries(self, other, owner, position):
        self.assertEqual(other.get(f"/totals/a%2Fb?min_position={position}").json, [{"total": 3}])
        for path in ("/q/sums/total?k=a%2Fb", "/q/sums/total", "/q/sums/none"):
            for accept in ("application/json", "text/csv", "application/x-ndjson"):
                there, here = (p.get(path, {"Accept": accept}) for p in (owner, other))
                self.assertEqual((here.status, here.body), (there.status, there.body))
                for header in ("Content-Type", "ETag", "Leat-Types", "Leat-Job"):
                    self.assertEqual(here.headers[header], there.headers[header])
        tag = other.get("/totals/a%2Fb").headers["ETag"]
        self.assertEqual(other.get("/totals/a%2Fb", {"If-None-Match": tag}).status, 304)
        rows = other.request("POST", "/v1/jobs/sums/sql", {"sql": "select k, total from sums"},
                             {"Accept": "text/csv"})
        self.assertEqual(rows.body.split(), ["k,total", "a/b,3"])

    def test_a_standby_answers_everything_and_survives_the_owner(self):
        group = group_for(self, "all", "--session-timeout", SHORT_SESSION)
        owner = group.start(settings="return { sql = true }")
        until(group.traces, lambda: owner.get("/totals/a").status == 200)
        other = group.start(settings="return { sql = true }")
        position = owner.produce("all", {"k": "a/b", "n": 3}, {"k": "a/b", "n": "x"})
        self.check_queries(other, owner, position)
        for query in (["total", "-p", "k=a/b"], ["total", "-p", "k=none", "--json"],
                      ["select k, total, 0.5 as half, null as n from sums where total > :least",
                       "-p", "least=1", "--csv"]):
            self.assertEqual(*(p.leat("query", "sums", *query).out for p in (other, owner)))
        self.assertEqual(len(other.get("/v1/parked").json["items"]), 1)
        skipped = other.request("POST", "/v1/parked/decisions",
                                {"do": "skip", "job": "sums", "id": 1, "reason": "test"})
        self.assertEqual(skipped.status, 200, skipped.body)
        self.assertEqual(owner.job("sums")["parked"], 0)
        self.check_routes(other, owner)

        with other.events("/totals/a%2Fb") as live:
            live.until("about")
            owner.produce("all", {"k": "a/b", "n": 4})
            self.assertIn("7", live.next().data)
            owner.kill()
            self.assertEqual(live.until("end").json["code"], "owner")
        until("the standby answers", lambda: other.get("/totals/a%2Fb").status == 200)

    def test_tokens_work_through_a_secret_under_landlock(self):
        # An owner with auth also refuses the anonymous callers that a process without auth
        # forwards.
        files = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-peers-")))
        for name in ("secret", "tokens"):
            (files / name).mkdir()
        secret, tokens = files / "secret/key", files / "tokens/hashes"
        leat("nodes", "secret", secret)
        self.assertEqual(secret.stat().st_mode & 0o777, 0o600)
        self.assertIn("exists", leat("nodes", "secret", secret, code=1).err)
        token = re.search(r"leat_\w+", leat("token", "add", "app", "--query", "sums",
                                            "--file", tokens).out)[0]
        settings = f'return {{ auth = {{ tokens = "{tokens}" }}, landlock = true }}'
        group = group_for(self, "guarded")
        unprotected = group.add(settings=settings)
        unprotected.launch()
        self.assertNotEqual(unprotected.process.wait(60), 0)
        self.assertIn("must also protect its peer port", unprotected.trace())

        first, second = (group.start("--secret", str(secret), settings=settings) for _ in range(2))
        bearer = {"Authorization": f"Bearer {token}"}
        until(group.traces, lambda: all(p.get("/totals/a", bearer).status == 200
                                        for p in (first, second)))
        self.assertTrue(any(p.get("/totals/a", bearer).headers["Leat-Owner"]
                            for p in (first, second)))
        for process in (first, second):
            self.assertEqual(process.get("/totals/a").status, 401)
            self.assertEqual(process.get("/v1/jobs/sums/source", bearer).status, 403)
            self.assertEqual(greet(process.peer), b"")

    def test_a_users_certificate_is_not_a_peers(self):
        files = self.enterContext(tempfile.TemporaryDirectory(prefix="leat-peers-"))
        leat("tls", "init", "--dir", files)
        settings = (f'return {{ nodes = {{ tls = {{ cert = "{files}/server.pem", '
                    f'key = "{files}/server.key", ca = "{files}/ca.pem" }} }} }}')
        group = group_for(self, "certified")

        def greet_as(name, process):
            tls = ssl.create_default_context(cafile=f"{files}/ca.pem")
            tls.check_hostname = False
            if name is not None:
                tls.load_cert_chain(f"{files}/{name}.pem", f"{files}/{name}.key")
            return greet(process.peer, tls)

        process = group.start(settings=settings)
        self.assertEqual([greet_as(name, process) for name in ("server", "admin", None)],
                         [HELLO, b"", b""])
        control = group.start(settings=settings, env={"LEAT_FAIL": "peer_trusts_user_certificates"})
        self.assertEqual(greet_as("admin", control), HELLO)

    @unittest.skipUnless(os.geteuid() == 0, "only root can act as another user")
    def test_without_a_secret_another_user_is_not_a_peer(self):
        process = group_for(self, "local").start()
        self.assertEqual(greet(process.peer), HELLO)
        os.seteuid(NOBODY)
        try:
            reply = greet(process.peer)
        finally:
            os.seteuid(0)
        self.assertEqual(reply, b"")
        self.assertIn(f"it runs as another user (uid {NOBODY})", process.trace())


if __name__ == "__main__":
    OPTIONS = kafka_test_cluster.options()
    main()
