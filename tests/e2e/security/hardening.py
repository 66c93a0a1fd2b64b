#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Permissions of jobs on a running server, and the process: its user, core dumps and Landlock."""

import contextlib
import ctypes
import os
import pwd
import signal
import sqlite3
import ssl
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_test_server import Postgres
from tests.support.secured_server import SecuredServer
from tests.support.server import Server, leat, main, until

LANDLOCK_CREATE_RULESET = 444
HAS_LANDLOCK = ctypes.CDLL(None).syscall(LANDLOCK_CREATE_RULESET, None, 0, 1) > 0
OUTBOX = """
create table outbox (seq integer primary key autoincrement, id text, aggregatetype text,
                     aggregateid text, type text, payload text);
insert into outbox values (null, '1', 'order', 'o1', 'Placed', '{"n": 1}');
"""


class Case(unittest.TestCase):
    def setUp(self):
        """Creates a project apart from the server's own directory, which has the ready file and is
        therefore writable under Landlock."""
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-test-")))
        self.root.chmod(0o755)

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return str(path)

    def server(self, settings, *args, **options):
        (self.root / "project/jobs").mkdir(parents=True, exist_ok=True)
        text = f'return {{ jobs = {{ "jobs/*.lua" }},\n{settings} }}'
        server = Server(self.write("project/leat.lua", text), *args, **options)
        self.addCleanup(server.close)
        return server

    def job(self, text, name="j"):
        return self.write(f"project/jobs/{name}.lua", text)

    def command(self, server, *args, **more):
        return leat(*args, "--data", server.data, **more)


class JobPermissions(Case):
    RIGHTS = 'rights = {\n orders = { read = { "a" }, write = { "b" } } }'

    def test_a_job_that_exceeds_its_entry_is_refused_at_start_reload_and_rebuild(self):
        file = self.job('job "orders"\nfrom "a" :to "c"')
        server = self.server(self.RIGHTS, "--topic", "a=1").start()
        project = self.root / "project"
        refusal = (
            f'{file}:2: job orders may not write the topic "c": its entry in `rights` '
            f"({project}/leat.lua:3)"
        )
        self.assertIn(refusal, server.job(file)["why"])
        self.assertIn(refusal, leat("check", project / "leat.lua", code=1).err)

        self.job('job "orders"\nfrom "a" :to "b"')
        leat("check", project / "leat.lua")
        server.process.send_signal(signal.SIGHUP)
        until("the job runs", lambda: '"job":"orders"' in server.get("/status").body)
        for version in (1, 2):
            self.job(f'job "orders" {{ version = {version} }}\nfrom "a" :to "c"')
            self.assertIn(refusal, str(self.command(server, "reload", "orders", code=1)))
        server.produce("a", {"n": 1})
        self.assertEqual(server.settled("orders")["version"], 1)
        self.assertEqual(server.consume("b"), [{"n": 1}])
        self.assertEqual(server.request("GET", "/v1/topics/c").status, 404)

    def test_stored_code_is_checked_for_a_rollback_and_beside_a_rebuild(self):
        self.job('job "orders"\nfrom "secret" :to "b"')
        server = self.server("", "--topic", "a=1", "--topic", "secret=1").start()
        server.produce("secret", {"n": 1})
        server.settled("orders")
        server.terminate()

        self.write("project/leat.lua", f'return {{ jobs = {{ "jobs/*.lua" }}, {self.RIGHTS} }}')
        self.job('job "orders" { version = 2 }\nfrom "a" :to "b"')
        server.start()
        self.assertRegex(server.trace(), 'version 1 cannot run.*may not read the topic "secret"')
        self.command(server, "switch", "orders", "--accept")
        server.wait_job("orders", lambda j: j["version"] == 2 and j["state"] == "running")
        refused = self.command(server, "rollback", "orders", code=1)
        self.assertIn('may not read the topic "secret"', str(refused))

    def test_a_misspelt_name_stops_the_server_and_an_unknown_one_is_a_warning(self):
        self.job('job "orders" from "a" :to "b"')
        settings = self.root / "project/leat.lua"
        mistake = "leat.lua:2: rights: there is no job 'ordres' (did you mean 'orders'?)"
        self.assertIn(mistake, self.server("rights = { ordres = {} }").refused())
        self.assertIn(mistake, leat("check", settings, code=1).err)
        self.assertIn("no job 'later'", self.server("rights = { later = {} }").start().trace())
        self.assertIn("no job 'later'", leat("check", settings, "--strict", code=1).out)


class Process(Case):
    def core_limit(self, server):
        limits = Path(f"/proc/{server.process.pid}/limits").read_text().splitlines()
        return next(line for line in limits if "core file" in line).split()[4:6]

    def test_only_a_server_with_security_settings_differs(self):
        plain = self.server("").start()
        self.assertFalse({"process", "audit"} & set(plain.get("/status").json))
        self.assertEqual(plain.request("GET", "/v1/topics/_leat.audit").status, 404)
        self.assertIn("no audit topic", self.command(plain, "audit", code=1).err)
        with SecuredServer(tls=False) as secured:
            self.assertEqual(self.core_limit(secured), ["0", "0"])
            self.assertEqual("runs as root" in secured.leat("status").out, os.geteuid() == 0)

    @unittest.skipUnless(os.geteuid() == 0, "only root can change the user")
    def test_every_thread_and_file_belongs_to_the_user(self):
        nobody = pwd.getpwnam("nobody")
        self.job('job "j" from "a" :to "b"')
        server = self.server('user = "nobody"', "--topic", "a=1", data=str(self.root / "data"))
        os.chown(server.folder, nobody.pw_uid, nobody.pw_gid)
        server.start().produce("a", {"n": 1})
        server.settled("j")
        for task in Path(f"/proc/{server.process.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                lines = (task / "status").read_text().splitlines()
                status = {line.split(":")[0]: set(line.split()[1:]) for line in lines}
                self.assertEqual(status["Uid"], {str(nobody.pw_uid)})
                self.assertEqual(status["Gid"] | status["Groups"], {str(nobody.pw_gid)})
                self.assertEqual(status["CapPrm"] | status["CapEff"], {"0" * 16})
        self.assertEqual(server.get("/status").json["process"]["user"], "nobody")
        self.assertRegex(server.get("/metrics").body, r"process_open_fds [1-9]")
        server.terminate()
        self.assertEqual({p.stat().st_uid for p in Path(server.data).rglob("*")}, {nobody.pw_uid})
        os.chown(server.data, 0, 0)
        self.assertIn("cannot write to the data directory", server.refused())

    def test_an_unknown_user_is_refused(self):
        self.assertIn('has no user "no-such-user"', self.server('user = "no-such-user"').refused())

    def test_status_says_when_the_kernel_has_no_landlock(self):
        env = {"LEAT_FAIL": "kernel_without_landlock"}
        server = self.server("landlock = true", env=env).start()
        self.assertFalse(server.get("/status").json["process"]["landlock"])
        self.assertIn("not confined: the kernel has no Landlock", server.leat("status").out)


@unittest.skipUnless(HAS_LANDLOCK, "the kernel has no Landlock")
class Landlock(Case):
    def outbox_job(self, name):
        (self.root / name).mkdir()
        with contextlib.closing(sqlite3.connect(self.root / name / "app.db")) as db:
            db.executescript("pragma journal_mode = wal;" + OUTBOX)
        source = f'name = "o", sqlite = "{self.root}/{name}/app.db", table = "outbox"'
        return f'job "{name}" from.outbox {{ {source} }} :select {{ n = "payload.n" }} :to "{name}"'

    def published(self, server, topic):
        until(server.trace, lambda: server.leat("consume", topic, code=None).out)
        return server.consume(topic)

    def test_the_kernel_refuses_a_file_outside_the_rules(self):
        file = self.job('job "j" from "a" :to(require "name")')
        (self.root / "project/lib").mkdir()
        (self.root / "project/lib/name.lua").symlink_to(self.write("other/name.lua", 'return "b"'))
        self.assertIn("Permission denied", self.server("landlock = true").start().job(file)["why"])
        broken = self.server("landlock = true", env={"LEAT_FAIL": "landlock_not_enforced"}).start()
        self.assertEqual(broken.job("j")["version"], 1)
        wider = self.server('landlock = { read = { "../other" } }').start()
        self.assertEqual(wider.job("j")["version"], 1)

    def test_outboxes_reloads_and_backups(self):
        self.job(self.outbox_job("first"), "first")
        server = self.server("landlock = true").start()
        self.assertTrue(server.get("/status").json["process"]["landlock"])
        self.assertEqual(self.published(server, "first"), [{"n": 1}])

        self.write("project/lib/zone.lua", 'return "Europe/Berlin"')
        window = '{ size = "1d", tz = require "zone" }'
        self.job(f'job "days" from "first" :window({window}) :aggregate {{ n = count() }}', "days")
        second = self.job(self.outbox_job("second"), "second")
        server.process.send_signal(signal.SIGHUP)
        until(server.trace, lambda: "Landlock" in server.get("/status").body)
        self.assertIn(f"needs the directory {self.root}/second", server.job(second)["why"])
        self.assertEqual(server.settled("days")["records_in"], 1)

        self.command(server, "backup", self.root / "backup")
        server.terminate()
        self.assertEqual(self.published(server.start(), "second"), [{"n": 1}])

    def test_postgres_with_its_address_in_a_file(self):
        pg = self.enterContext(Postgres())
        app = pg.database()
        app.sql("create table t (id int primary key); insert into t values (1)")
        address = self.write("secrets/url", app.url)
        self.job(f'job "j" from.table {{ postgres = "file:{address}", table = "t" }} :to "t.rows"')
        server = self.server("landlock = true").start()
        self.assertEqual(self.published(server, "t.rows"), [{"id": 1}])
        server.terminate()

    def test_a_certificate_is_replaced(self):
        for name in ("tls", "new"):
            leat("tls", "init", "localhost", "--dir", self.root / name)
        server = self.server(
            'landlock = true, tls = { cert = "../tls/server.pem", key = "../tls/server.key" },'
            'listen = { kafka = { at = "127.0.0.1:0", tls = true } }'
        ).start()

        def served():
            return ssl.get_server_certificate(("127.0.0.1", server.kafka_port))

        before = served()
        for name in ("server.pem", "server.key"):
            (self.root / "new" / name).replace(self.root / "tls" / name)
        server.process.send_signal(signal.SIGHUP)
        until(server.trace, lambda: served() != before)


if __name__ == "__main__":
    main()
