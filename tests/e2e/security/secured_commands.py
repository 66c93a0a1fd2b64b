#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs every command against a server with TLS and authentication, locally and remotely."""

import json
import re
import shutil
import signal
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.secured_server import MARK, SecuredServer, password_of
from tests.support.server import ROOT, await_stop, binary, leat, main, until

JOB = """job "shop" { version = 1, errors = { retry = {} } }
local orders = table "orders" [[ id text primary key, n integer not null check (n > 0) ]]
from "in" :into(orders, { id = "id", n = "n" })
query "all" { sql = "select id, n from orders order by id" }
"""
SCHEMA = '{"type": "record", "name": "R", "fields": [{"name": "a", "type": "int"}]}'
ORDERS = '{"id": "a", "n": 7}\n{"id": "b", "n": -1}\n'
# The commands that talk to no server, or that are the server.
WITHOUT_SERVER = {"init", "explain", "expr", "test", "torture", "docs", "run", "serve", "tls"}


def has_unread_bytes(port):
    """Whether an established connection to the port holds bytes that its server has not read."""
    rows = [line.split() for name in Path("/proc/net").glob("tcp*")
            for line in name.read_text().splitlines()]
    return any(local.endswith(f":{port:04X}") and state == "01" and int(queues[-8:], 16) > 0
               for _, local, _, state, queues, *_ in rows)


class Walk(unittest.TestCase):
    """Runs commands, and notes which of the command table it has run."""

    def setUp(self):
        self.seen = set()

    def expect(self, text, *words, **more):
        self.seen.add(words[0])
        result = self.server.leat(*words, cwd=self.server.folder, **more)
        self.assertIn(text, result.out + result.err, result)
        return result

    def start(self, server):
        server.args.append(server.file("shop.lua", JOB))
        self.server = self.enterContext(server)

    def walk_topics(self):
        self.expect("", "topics", "create", "extra")
        self.expect("extra", "topics")
        self.expect("", "produce", "in", "--key", "id", "--wait", stdin=ORDERS)
        self.expect('"n": 7', "consume", "in")
        self.expect("no open transactions", "transactions")
        self.seen.add("completion")
        names = self.server.run("completion", "--words", "--", "consume", "--data",
                                self.server.data, "ex")
        self.assertEqual(names.out, "extra\n")

    def walk_jobs(self):
        self.expect("shop", "status")
        self.expect("shop", "top", "--count", 1)
        self.expect("orders", "job", "shop")
        self.expect("https://", "console", "--print")
        self.expect("7", "query", "shop", "all")
        self.expect("orders", "try", "shop", "in", '{"id": "c", "n": 1}')
        self.expect("in:0@0", "why", "shop", "orders", "a")
        self.expect("", "replay", "shop")
        self.expect("in", "inputs", "shop")
        self.expect("orders", "storage", "shop")
        self.expect("shop", "time", "shop")
        self.expect("Will remove", "purge", "shop", "--dry-run")
        self.expect("job shop has no commands", "send", "shop", "pay", code=1)
        self.expect("", "outbox", "--in")
        self.expect("", "dlq", "skip", "shop", 1, "--reason", "a test")
        self.server.file("shop.lua", JOB.replace("version = 1", "version = 2"))
        self.expect("shop", "switch", "shop", "--accept")
        self.expect("shop", "rollback", "shop", "--accept")
        self.server.file("shop.lua", JOB.replace("order by id", "order by n"))
        self.expect("shop", "reload", "shop")
        self.expect("", "backup", "backups")
        self.expect("No job waits", "restore", "--finish")
        self.server.file("more.lua", 'job "more" { edition = 4 } from "in" :to "more.out"')
        self.expect("deployed", "deploy", "more.lua")
        self.expect("retired", "retire", "more")


class Local(Walk):
    def test_every_command_works_with_the_admin_token(self):
        self.start(SecuredServer("--topic", "in=1"))
        self.walk_topics()
        self.expect("shop", "topics", "readers", "in")
        self.expect("", "groups")
        self.expect("shop", "plan", "shop.lua")
        self.walk_jobs()
        self.expect("", "schema", "register", self.server.file("extra-value.avsc", SCHEMA))
        self.expect("extra-value", "schema", "list")
        self.expect("", "produce", "extra", "--schema", "extra-value", stdin='{"a": 5}\n')
        self.expect('"a":5', "consume", "extra")
        self.expect("", "user", "add", "ann", "--read", "in", stdin=password_of("ann"))
        self.expect("User:ann", "acl", "list")
        self.expect("no tokens", "token", "list")
        self.expect("", "audit")
        leat("nodes", "secret", "peer.secret", cwd=self.server.folder)
        restored = Path(self.server.folder, "restored")
        leat("restore", "backups", "--data", restored, cwd=self.server.folder)
        leat("verify", restored)
        checked = leat("check", "leat.lua", "--strict", cwd=self.server.folder)
        self.assertIn("authentication on: ok", checked.out)
        table = (ROOT / "runtime/cli/commands.def").read_text()
        untried = set(re.findall(r"^COMMAND\((\w+)\)", table, re.M)) - self.seen - WITHOUT_SERVER
        self.assertEqual(untried, {"verify", "check", "nodes"})

    def test_with_a_secured_external_cluster(self):
        cluster = self.enterContext(SecuredServer("--topic", "in=1"))
        cluster.add_user("admin")
        login = ("--kafka", cluster.address, "--client-file", cluster.client_file("admin"))
        server = SecuredServer(*login, auth='tokens = "tokens"')
        token = server.add_token("viewer", "--read", "shop", "--file", f"{server.folder}/tokens")
        self.start(server)
        self.walk_topics()
        self.walk_jobs()
        viewer = ("--http", server.url, "--ca-file", server.ca, "--token-file",
                  server.secret_file("viewer", token))
        self.assertIn("orders", server.run("job", "shop", *viewer).out)

    def test_run_exec_gives_its_command_the_public_addresses(self):
        server = SecuredServer()
        self.addCleanup(server.close)
        command = '"$LEAT" topics create t && "$LEAT" status && echo "at $LEAT_BROKERS"'
        listen = ("--kafka-listen", server.address)
        done = leat("run", *server.args, server.file("shop.lua", JOB), *listen, "--exec", command,
                    env={"LEAT": server.command()[0]})
        self.assertIn(f"at {server.address}", done.out)


class Remote(unittest.TestCase):
    """Commands that cannot read admin.json, as on another machine."""

    @classmethod
    def setUpClass(cls):
        s = cls.server = cls.enterClassContext(SecuredServer("--topic", "t=1"))
        s.add_user("admin")
        s.add_user("a=b,c", "--read", "t")
        cls.https = ("--http", s.url, "--ca-file", s.ca)
        cls.token = s.secret_file("token", s.add_token("operator", "--admin") + "\n")

    def test_http_with_a_token_or_a_password(self):
        s = self.server
        password = s.secret_file("login", f"admin:{password_of('admin')}")
        s.run("status", *self.https, "--token-file", self.token)
        self.assertIn("admin", s.run("user", "list", *self.https, "--token-file", password).out)
        s.run("groups", env={"LEAT_HTTP": f"https://localhost:{s.http_port}/", "LEAT_CA_FILE": s.ca,
                             "LEAT_TOKEN_FILE": self.token})
        s.run("schema", "list", "--registry", f"https://{s.registry}", "--ca-file", s.ca,
              "--token-file", password)

    def test_a_command_survives_being_suspended_while_it_waits(self):
        self.server.process.send_signal(signal.SIGSTOP)
        self.addCleanup(self.server.process.send_signal, signal.SIGCONT)
        await_stop(self.server.process)
        command = self.enterContext(subprocess.Popen(
            [binary(), "user", "list", *self.https, "--token-file", self.token],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        until("the command has sent its hello", lambda: has_unread_bytes(self.server.http_port))
        stat = Path(f"/proc/{command.pid}/stat")
        until("the command waits", lambda: stat.read_text().split()[2] == "S")
        command.send_signal(signal.SIGSTOP)
        await_stop(command)
        command.send_signal(signal.SIGCONT)
        self.server.process.send_signal(signal.SIGCONT)
        self.assertIn("a=b,c", command.stdout.read())
        self.assertEqual(command.wait(), 0)

    def test_each_mistake_has_its_advice(self):
        s = self.server
        wrong = s.secret_file("wrong", f"admin:{MARK}")
        other = Path(s.folder, "other")
        leat("tls", "init", "--dir", other)
        self.addCleanup(shutil.rmtree, other)
        registry = ("schema", "list", "--registry", f"https://{s.registry}", "--ca-file", s.ca)
        for words, advice in (
                (("status", *self.https), "pass --token-file"),
                (("status", *self.https, "--token-file", wrong), "wrong"),
                (("status", "--http", s.url), "name its authority with --ca-file"),
                (("status", "--http", s.url, "--ca-file", other / "ca.pem"), "not signed by"),
                (("status", "--http", s.url, "--ca-file", wrong), "cannot read a PEM certificate"),
                (("status", "--http", s.http), "use https://"),
                (("status", "--http", f"0.0.0.0:{s.http_port}", "--token-file", wrong),
                 "unencrypted"),
                (("status", *self.https, "--token-file", s.ca), "must have one line"),
                (registry, "pass --token-file"),
                ((*registry, "--token-file", wrong), "rejected the token or password"),
                (("transactions", "-b", s.address), "pass --client-file")):
            with self.subTest(words=words):
                result = s.run(*words, code=None)
                self.assertNotEqual(result.code, 0)
                self.assertIn(advice, result.err)

    def test_the_host_name_is_verified(self):
        s = SecuredServer()
        leat_lua = Path(s.folder, "leat.lua")
        leat_lua.write_text(leat_lua.read_text().replace(s.http, f"127.0.0.2:{s.http_port}"))
        self.addCleanup(s.close)
        s.start()
        url = f"https://127.0.0.2:{s.http_port}"
        said = s.run("status", "--http", url, "--ca-file", s.ca, code=3)
        self.assertIn("not valid for the name 127.0.0.2", said.err)

    def test_kafka_with_each_way_to_log_in(self):
        s = self.server
        for login in (("admin", "PLAIN"), ("a=b,c", "SCRAM-SHA-256"), ("admin", "SCRAM-SHA-512"),
                      (None, None, "admin")):
            with self.subTest(login=login):
                s.run("transactions", "--client-file", s.client_file(*login))
        self.assertIn("t", s.run("topics", "--client-file", s.client_file("a=b,c")).out)
        wrong = Path(s.client_file("admin")).read_text().replace(password_of("admin"), MARK)
        said = s.run("transactions", "--client-file", s.secret_file("bad", wrong), code=1)
        self.assertIn("sasl.password is wrong", said.err)

    def test_a_login_of_the_user_replaces_the_admin_token(self):
        s = self.server
        s.leat("topics", "create", "allowed", "--client", "client.id=me")
        s.leat("topics", "create", "denied", "--client-file", s.client_file("a=b,c"), code=1)
        weak = s.secret_file("weak", s.add_token("weak", "--metrics"))
        s.leat("user", "list", "--token-file", weak, "--ca-file", s.ca, code=1)
        s.leat("user", "list", env={"LEAT_TOKEN_FILE": weak})
        topics = json.dumps(s.request("GET", "/v1/topics").json)
        self.assertTrue("allowed" in topics and "denied" not in topics, topics)


class Canary(unittest.TestCase):
    def test_the_fixture_notices_a_leaked_secret(self):
        leak = self.assertRaisesRegex(AssertionError, r"leaked into: .*\.log")
        with leak, SecuredServer("--topic", "t=1", tls=False) as server:
            server.request("POST", "/v1/topics/t/records", {"value": password_of("ann")})


if __name__ == "__main__":
    main()
