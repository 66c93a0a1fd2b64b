#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `leat user`, `leat acl` and `leat token`, with and without a running server."""

import json
import os
import pty
import sqlite3
import stat
import subprocess
import sys
import tarfile
import tempfile
import termios
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import access
from tests.support.raw_kafka import batch
from tests.support.secured_server import SecuredServer, basic, bearer, password_of
from tests.support.server import ROOT, Server, binary, leat, main


def mode(path):
    return stat.S_IMODE(Path(path).stat().st_mode)


def in_words(acls):
    fields = ("principal", "host", "permission", "operation", "pattern_type", "name")
    return [" ".join(acl[field] for field in fields) for acl in acls]


def produce(server, user, topic):
    with server.connect(user, "SCRAM-SHA-512") as c:
        return c.produce(topic, 0, batch([(None, b"v")]))[0]


class Commands:
    """The commands behave in the same way, whether or not a server is running."""

    def run_json(self, line, **more):
        return json.loads(leat(*line.split(), "--json", "--data", self.data, **more).out)

    def refused(self, line, message, code=1, **more):
        self.assertIn(message, leat(*line.split(), "--data", self.data, code=code, **more).err)

    def test_users(self):
        added = self.run_json("user add a/b --read shop.* --write * --group g", stdin="secret\n")
        self.assertEqual(
            in_words(added["added"]),
            [
                "User:a/b * ALLOW READ PREFIXED shop.",
                "User:a/b * ALLOW WRITE LITERAL *",
                "User:a/b * ALLOW READ LITERAL g",
            ],
        )
        self.assertIn(
            {"user": "a/b", "mechanisms": ["SCRAM-SHA-256", "SCRAM-SHA-512"]},
            self.run_json("user list")["users"],
        )
        self.refused("user add a/b --generate", "already exists")
        self.refused("user add c --generate --read a*b", "at the end of a pattern")
        self.refused("user add leat --generate", "a user name has", code=2)
        self.refused("user add c", "the password is empty", code=2)
        self.refused("user add c secret", "a password comes from", code=2)
        self.refused("user password c --generate", "there is no user c")
        self.assertRegex(self.run_json("user password a/b --generate")["password"], "^.{32}$")
        self.run_json("acl add --deny-principal User:a/b --topic cards")
        self.assertEqual(len(self.run_json("user remove a/b")["removed"]), 3)
        self.refused("user remove a/b", "there is no user")
        left = self.run_json("acl list --principal User:a/b")["acls"]
        self.assertEqual(in_words(left), ["User:a/b * DENY ALL LITERAL cards"])

    def test_acls(self):
        line = "--allow-principal User:x --allow-host ::1 --consumer --topic t1 --group g1"
        added = self.run_json(f"acl add {line}")["added"]
        self.assertEqual(
            in_words(added),
            [
                "User:x ::1 ALLOW READ LITERAL t1",
                "User:x ::1 ALLOW DESCRIBE LITERAL t1",
                "User:x ::1 ALLOW READ LITERAL g1",
            ],
        )
        self.assertEqual(self.run_json(f"acl add {line}")["added"], [])
        prefix = "--topic t --resource-pattern-type prefixed"
        self.run_json(f"acl add --deny-principal User:* --operation AlterConfigs {prefix}")
        self.assertEqual(len(self.run_json("acl list --topic t1")["acls"]), 3)
        self.assertEqual(len(self.run_json("acl list --topic t2")["acls"]), 1)
        self.refused("acl add --allow-principal x --topic t", "write User:NAME")
        self.refused("acl add --allow-principal User:x --topic t*", "pattern type prefixed")
        self.refused("acl add --allow-principal User:x --topic t --operation Raed", "one of ALL")
        self.refused("acl add --allow-principal User:x --consumer --topic t", "--group", code=2)
        self.refused("acl add --topic t", "--allow-principal", code=2)
        self.refused("acl remove --allow-principal User:x --topic t1", "no ACL matches")
        self.refused(f"acl remove {prefix}", "pass --yes", code=2)
        self.assertEqual(len(self.run_json(f"acl remove {prefix} --yes")["removed"]), 1)
        self.assertEqual(self.run_json(f"acl remove {line}")["removed"], added)
        self.assertEqual(self.run_json("acl list --topic t1")["acls"], [])

    def test_tokens(self):
        added = self.run_json("token add app --query shop* --produce in --metrics --expires 90d")
        self.assertEqual(added["scopes"], ["query=shop*", "metrics=*", "produce=in"])
        self.assertRegex(added.pop("token"), f"^leat_{added['id']}_[0-9a-f]{{64}}$")
        self.assertIn(added, self.run_json("token list")["tokens"])
        self.refused("token add app --admin", "already exists")
        self.refused("token add none", "at least one scope")
        self.refused("token add past --admin --expires 2001-01-01", "a time in the future")
        self.assertEqual(self.run_json("token remove app"), {"removed": "app"})
        self.refused("token remove app", "no token has this name")


class WithServer(Commands, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(SecuredServer("--topic", "in=1", tls=False))
        cls.data = cls.server.data

    def test_changes_apply_at_once(self):
        server = self.server
        server.add_user("ann")
        self.assertEqual(produce(server, "ann", "in"), 29)
        server.leat("acl", "add", "--allow-principal", "User:ann", "--producer", "--topic", "in")
        self.assertEqual(produce(server, "ann", "in"), 0)
        self.assertEqual(server.get("/v1/topics/in", basic("ann")).status, 200)
        server.leat("user", "password", "ann", stdin=password_of("new") + "\r\n")
        self.assertEqual(server.get("/v1/topics/in", basic("ann")).status, 401)
        self.assertEqual(server.get("/v1/topics/in", basic("ann", password_of("new"))).status, 200)

    def test_a_misspelt_filter_removes_nothing(self):
        for body in ({"filters": [{"user": "User:x"}]}, {"filters": [{"name": None}]}, {}):
            answer = self.server.request("POST", "/v1/acls/removals", json.dumps(body))
            self.assertEqual(answer.status, 400, answer.body)


class WithoutServer(Commands, unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.data = self.folder / "data"

    def test_only_an_addition_creates_the_directory(self):
        for line in ("user list", "acl list", "token list", "user remove a"):
            self.refused(line, "is not a leat data directory")
        self.assertFalse(self.data.exists())

    def test_commands_wait_for_each_other(self):
        line = [binary(), "token", "add", "--data", self.data, "--admin"]
        running = [
            subprocess.Popen([*line, name], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            for name in "abc"
        ]
        self.assertEqual([process.wait() for process in running], [0, 0, 0])
        self.assertEqual(len(self.run_json("token list")["tokens"]), 3)

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_root_creates_files_for_the_owner_of_the_directory(self):
        self.folder.chmod(0o755)
        self.data.mkdir()
        os.chown(self.data, 12345, 12345)
        self.run_json("user add ann --generate")
        self.assertEqual({path.stat().st_uid for path in self.data.iterdir()}, {12345})

    def typed(self, *lines):
        """Runs `leat user add` in a terminal. Returns its exit code and what the terminal shows."""
        terminal, child = pty.openpty()
        shown = b""
        command = [binary(), "user", "add", "ann", "--data", self.data]
        with subprocess.Popen(command, stdin=child, stdout=child, stderr=child) as process:
            for i, line in enumerate(lines):
                while shown.count(b"password") <= i or not shown.endswith(b": "):
                    shown += os.read(terminal, 1000)
                os.write(terminal, line + b"\n")
        self.assertTrue(termios.tcgetattr(child)[3] & termios.ECHO)
        shown += os.read(terminal, 1000)
        os.close(terminal)
        os.close(child)
        return process.returncode, shown

    def test_a_password_is_typed_twice_without_echo(self):
        self.assertEqual(self.typed(b"sesame", b"sesamy")[0], 1)
        code, shown = self.typed(b"sesame", b"sesame")
        self.assertEqual(code, 0)
        self.assertNotIn(b"sesame", shown)

    def test_a_file_of_tokens_never_grows_beyond_what_the_server_reads(self):
        file, limit = self.folder / "many-tokens", 4 << 20
        almost_full = "#" * (limit - 10) + "\n"
        file.write_text(almost_full)
        error = leat("token", "add", "a", "--admin", "--file", file, code=1)
        self.assertIn("would exceed 4 MiB: remove unused tokens", error.err)
        self.assertEqual(error.out, "")
        self.assertTrue(file.read_text() == almost_full)
        file.write_text("#" * limit + "\n")
        self.assertIn("is too large", leat("token", "list", "--file", file, code=1).err)

    def test_a_file_of_tokens_keeps_its_comments_and_mode(self):
        file = self.folder / "tokens"
        token = leat("token", "add", "a", "--admin", "--file", file).out.strip()
        self.assertEqual(mode(file), 0o600)
        self.assertNotIn(token[-20:], file.read_text())
        file.write_text("# for the shop\n" + file.read_text().strip())
        file.chmod(0o640)
        leat("token", "add", "ab", "--read", "*", "--file", file)
        leat("token", "add", "ab", "--read", "*", "--file", file, code=1)
        leat("token", "remove", "a", "--file", file)
        self.assertRegex(file.read_text(), r"^# for the shop\nab \w+ \w+ \S+ never read=\*\n$")
        self.assertEqual(mode(file), 0o640)
        file.write_text(token)
        error = leat("token", "list", "--file", file, code=1).err
        self.assertIn("tokens: line 1: expected", error)
        self.assertNotIn(token, error)


class Advice(unittest.TestCase):
    def setUp(self):
        self.dir = self.enterContext(tempfile.TemporaryDirectory())

    def warning(self, *args):
        return leat(*args, "--data", self.dir, stdin="secret\n").err

    def test_a_name_with_a_colon_cannot_use_http(self):
        self.assertIn("only on the Kafka port", self.warning("user", "add", "svc:billing"))
        self.assertNotIn("warning", self.warning("user", "add", "billing"))

    def test_a_subject_with_spaces_matches_no_certificate(self):
        for name, warns in [("CN=a, OU=b", True), ("CN = a", True), (r"CN=a b,O=c\, d", False)]:
            said = self.warning("acl", "add", "--deny-principal", f"User:{name}", "--topic", "t")
            self.assertEqual("no client certificate matches" in said, warns, name)

    def test_a_remote_http_address_does_not_select_the_local_broker(self):
        with SecuredServer() as server:
            named = {"LEAT_HTTP": server.url}
            for args, env in [(["topics", "--http", server.url], {}), (["audit"], named)]:
                error = leat(*args, env=env, cwd=self.dir, code=2).err
                self.assertIn("add --brokers HOST:PORT, and --client-file FILE", error)
            login = ("--brokers", server.address, "--client-file", server.client_file(cert="admin"))
            leat("topics", *login, env=named, cwd=self.dir)


class Storage(unittest.TestCase):
    def test_users_from_before_the_first_start_survive_a_kill_and_a_restore(self):
        server = SecuredServer("--topic", "in=1", tls=False)
        server.add_user("ann", "--write", "in")
        meta, backups = Path(server.data, "meta.db"), Path(server.folder, "backups")
        with server:
            token = server.add_token("app", "--read", "in")
            server.kill()
            server.start()
            server.leat("backup", backups)
            files = [*Path(server.data).glob("meta.db*"), *backups.glob("pieces/*")]
            self.assertEqual({mode(file) for file in files}, {0o600})
            server.terminate()
            Path(server.data).rename(Path(server.folder, "lost"))
            said = " ".join(server.leat("restore", backups).out.split())
            self.assertRegex(said, "Restored 1 user, 1 token and 1 ACL. .*removed .* work again")
            copy = Path(server.folder, "copy")
            counts = json.loads(leat("restore", backups, "--data", copy, "--json").out)["access"]
            self.assertIn("work again", counts.pop("warning"))
            self.assertEqual(counts, {"users": 1, "tokens": 1, "acls": 1})
            self.assertEqual(mode(meta), 0o600)
            server.start()
            self.assertEqual(produce(server, "ann", "in"), 0)
            self.assertEqual(server.get("/v1/topics/in", bearer(token)).status, 200)
            server.terminate()
            self.assertIn("is sound", leat("verify", server.data).out)
            with closing(sqlite3.connect(meta)) as db, db:
                db.execute("update access set value = x'00' where value = x''")
            self.assertIn("table of users, ACLs", leat("verify", server.data, code=1).out)

    def test_a_lost_meta_db_is_not_replaced(self):
        with Server("--topic", "in=1") as server:
            server.produce("in", {"id": 1})
            listed = leat("acl", "list", "--data", server.data)
            self.assertIn("does not enforce ACLs", listed.err)
            server.terminate()
            for file in Path(server.data).glob("meta.db*"):
                file.unlink()
            added = leat("user", "add", "ann", "--generate", "--data", server.data, code=1)
            self.assertIn("meta.db is missing", added.err)

    def test_the_golden_directory_has_its_entries(self):
        server = SecuredServer(tls=False)
        with tarfile.open(ROOT / "tests/golden/data/access-1.tar.gz") as archive:
            archive.extractall(server.folder)
        with server:
            access.check(self, server)


if __name__ == "__main__":
    main()
