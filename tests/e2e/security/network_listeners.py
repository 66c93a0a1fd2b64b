#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests listeners beyond loopback, the container's scripts, and the default ports.

All tests run in a network namespace of their own, which nothing else can reach.
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import netns
from tests.support.raw_kafka import Closed, Connection
from tests.support.sasl_client import LoginError, login
from tests.support.secured_server import SecuredServer, basic, bearer, password_of
from tests.support.server import ROOT, Server, binary, free_port, leat, main, until


def advertised(connection):
    return list(connection.metadata([])[0].values())


class SeveralListeners(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.open, cls.exposed = free_port(), free_port()
        more = f"""{{ at = "127.0.0.1:{cls.open}", auth = false, advertise = "inside:1" }},
                   {{ at = "0.0.0.0:{cls.exposed}", tls = false, insecure = true,
                      auth = {{ by = "scram" }}, advertise = "outside" }}"""
        cls.server = cls.enterClassContext(SecuredServer("--topic", "t=1", kafka=more))
        cls.server.add_user("admin")
        cls.admin = json.loads(Path(cls.server.data, "admin.json").read_text())

    def test_each_has_its_own_address_and_protection(self):
        s = self.server
        with s.connect("admin") as c:
            self.assertEqual(advertised(c), [("127.0.0.1", s.kafka_port)])
        with Connection("127.0.0.1", self.open) as c:
            self.assertEqual(advertised(c), [("inside", 1)])
            self.assertEqual(c.metadata(["t"])[1]["t"][0], 29)  # User:ANONYMOUS has no ACL
        with Connection("127.0.0.1", self.exposed) as c:
            self.assertRaises((Closed, ConnectionError), c.metadata)
        with Connection("127.0.0.1", self.exposed) as c:
            login(c.socket, "admin", password_of("admin"))
            self.assertEqual(advertised(c), [("outside", self.exposed)])

    def test_the_status_lists_them_and_warns(self):
        status = self.server.request("GET", "/status").json
        kafka = [(x["tls"], x["auth"]) for x in status["listeners"] if x["protocol"] == "kafka"]
        self.assertEqual(kafka, [(True, ["scram", "plain", "cert"]), (False, []),
                                 (False, ["scram"]), (False, ["admin-token"])])
        problems = self.server.leat("status", "--check", code=4).out
        self.assertIn("listens on 0.0.0.0 without TLS", problems)

    def test_https_accepts_only_the_hosts_of_its_certificate(self):
        leat("tls", "renew", "new.example", "--dir", self.server.tls_file(""))
        self.server.process.send_signal(signal.SIGHUP)
        until("the certificate is reloaded",
              lambda: self.server.get("/healthz", {"Host": "new.example:1"}).status == 200)
        self.assertEqual(self.server.get("/healthz", {"Host": "other.example"}).status, 421)

    def test_the_local_kafka_listener_takes_only_the_token(self):
        host, port = self.admin["kafka"].split(":")
        self.assertEqual(host, "127.0.0.1")
        for user, mechanism in (("admin", "PLAIN"), ("admin", "SCRAM-SHA-256"), ("leat", "PLAIN")):
            with self.subTest(user=user), Connection(host, int(port)) as c:
                self.assertRaises(LoginError, login, c.socket, user, password_of(user), mechanism)
        with Connection(host, int(port)) as c:
            login(c.socket, "leat", self.admin["token"], "PLAIN")
            self.assertEqual(advertised(c), [(host, int(port))])

    def test_the_local_http_listeners_take_only_the_token(self):
        token = self.server.add_token("strong", "--admin")
        local = Server()
        self.addCleanup(local.close)
        for name, path in (("http", "/v1/topics"), ("registry", "/subjects")):
            local.http_port = int(self.admin[name].split(":")[1])
            statuses = [local.get(path, headers).status for headers in
                        ({}, basic("admin"), bearer(token), bearer(self.admin["token"]))]
            self.assertEqual(statuses, [401, 401, 401, 200], name)


class Settings(unittest.TestCase):
    def test_a_credential_of_systemd(self):
        s = SecuredServer()
        self.addCleanup(s.close)
        file = Path(s.folder, "leat.lua")
        file.write_text(file.read_text().replace("tls/server.key", "credential:tls.key"))
        shutil.move(s.tls_file("server.key"), Path(s.folder, "secrets/tls.key"))
        leat("check", file, "--strict")
        self.assertIn("credential:tls.key, but CREDENTIALS_DIRECTORY is not set", s.refused())
        s.env = {"CREDENTIALS_DIRECTORY": f"{s.folder}/secrets"}
        self.assertEqual(s.start().get("/healthz").status, 200)

    def test_check_and_serve_give_the_same_refusal(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        Path(folder, "leat.lua").write_text('return { listen = { http = "0.0.0.0:0" } }')
        for command, code in (("check", 1), ("serve", 2)):
            said = leat(command, "leat.lua", cwd=folder, code=code).err
            self.assertIn("listen.http 0.0.0.0:0: listening on 0.0.0.0 would admit anyone", said)
        self.assertEqual(os.listdir(folder), ["leat.lua"])
        leat("check", "leat.lua", "--insecure", cwd=folder)
        Path(folder, "leat.lua").write_text('return { super = "User:a", jobs = { "job.lua" } }')
        Path(folder, "job.lua").write_text("no job")
        result = leat("check", "leat.lua", cwd=folder, code=1)
        self.assertIn("warning: leat.lua: `super`", result.out)
        self.assertIn("job.lua:1", result.err)


class NamedDataDirectory(unittest.TestCase):
    """Another server listens on the default ports. No command may reach it by accident."""

    @classmethod
    def setUpClass(cls):
        cls.other = Server("--topic", "t=1")
        cls.other.kafka_port, cls.other.http_port = 9092, 8080
        cls.enterClassContext(cls.other)

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.data = self.folder / "state"

    def expect_refusal(self, text, *words, **more):
        for command in (("status",), ("produce", "t"), ("transactions",), ("schema", "list")):
            result = leat(*command, *words, stdin="{}\n", cwd=self.folder, code=3, **more)
            self.assertIn(text, result.err)
        self.assertEqual(self.other.consume("t"), [])

    def test_without_a_name_the_default_port_is_used(self):
        leat("status", cwd=self.folder)

    def test_the_directory_of_leat_lua(self):
        (self.folder / "leat.lua").write_text('return { data = "state" }')
        self.expect_refusal("no server is running with the data directory state")
        leat("schema", "list", "--settings", self.folder / "leat.lua", code=3)
        with Server("--topic", "own=1", data=str(self.data)):
            self.assertIn("own", leat("topics", cwd=self.folder).out)

    def test_a_copied_or_stale_admin_file(self):
        self.data.mkdir()
        for name in ("admin.json", "LOCK"):
            shutil.copy(Path(self.other.data, name), self.data)
        self.expect_refusal("no server is running", "--data", self.data)
        leat("status", "--data", self.data, env={"LEAT_FAIL": "stale_admin_file_trusted"})

    def test_an_unusable_admin_file(self):
        with Server(data=str(self.data)):
            (self.data / "admin.json").chmod(0o644)
            self.expect_refusal("other users have access", "--data", self.data)
            (self.data / "admin.json").write_text("{")
            self.expect_refusal("cannot find the server", env={"LEAT_DATA": str(self.data)})


class Container(unittest.TestCase):
    """Runs the container's scripts, with their absolute paths moved into a temporary directory."""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for directory in ("etc/leat/jobs", "var/lib/leat", "bin"):
            (self.root / directory).mkdir(parents=True)
        for name, to in (("leat.lua", "etc/leat"), ("leat-start", "bin"), ("leat-ready", "bin")):
            source, copy = ROOT / "examples/container" / name, self.root / to / name
            text = source.read_text().replace("/etc/leat", f"{self.root}/etc/leat")
            copy.write_text(text.replace("/var/lib/leat", f"{self.root}/var/lib/leat"))
            shutil.copymode(source, copy)
        (self.root / "bin/leat").symlink_to(binary())
        self.env = {**os.environ, "PATH": f"{self.root}/bin:{os.environ['PATH']}"}
        self.data = self.root / "var/lib/leat"

    def is_ready(self):
        return subprocess.run("leat-ready", env=self.env, capture_output=True).returncode == 0

    def start(self, **env):
        self.assertFalse(self.is_ready())
        server = subprocess.Popen("leat-start", env=self.env | env, stdout=subprocess.DEVNULL,
                                  stderr=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.terminate)
        until("the container is ready", lambda: server.poll() is not None or self.is_ready())
        self.assertIsNone(server.poll())
        return server

    def test_it_starts_secured_and_keeps_its_certificate(self):
        server = self.start(LEAT_HOSTS="127.0.0.5 shop.example")
        leat("status", "--check", "--data", self.data)
        remote = ("--http", "https://127.0.0.5:8443", "--ca-file", self.data / "tls/ca.pem")
        self.assertIn("pass --token-file", leat("status", *remote, code=1).err)
        token = self.root / "token"
        token.write_text(leat("token", "add", "me", "--admin", "--data", self.data).out)
        server.terminate()
        self.assertEqual(server.wait(), 0)
        leat("verify", self.data)
        self.start(LEAT_HOSTS="127.0.0.5")
        status = json.loads(leat("status", *remote, "--token-file", token, "--json").out)
        exposed = [x for x in status["listeners"] if x["address"].startswith("0.0.0.0")]
        self.assertEqual([(x["tls"], x["auth"]) for x in exposed], [(True, ["scram", "plain"])] * 3)


if __name__ == "__main__":
    netns.enter()
    main()
