#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests running under a service manager: readiness notification, and reloading jobs on SIGHUP."""
import json
import os
import signal
import socket
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until

JOB = """job "{name}" {{ version = 1 }}
from "moves" :to "{to}"
query "n" {{ sql = "select {n} as n" }}
"""


class Service(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server("--topic", "moves=1")
        self.paths = [self.save(name, 1) for name in ("first", "second")]
        self.server.args += self.paths
        path = os.path.join(self.server.folder, "notify")
        self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.manager.settimeout(60)
        self.manager.bind(path)
        self.server.env["NOTIFY_SOCKET"] = path
        self.server.start()
        self.assertEqual(self.heard(), "READY=1")

    def tearDown(self) -> None:
        self.server.close()
        self.manager.close()

    def save(self, name: str, n: int, to: str = "seen") -> str:
        return self.server.file(f"{name}.lua", JOB.format(name=name, n=n, to=to))

    def heard(self) -> str:
        return self.manager.recv(1000).decode()

    def reload(self) -> None:
        self.server.process.send_signal(signal.SIGHUP)
        self.assertRegex(self.heard(), r"^RELOADING=1\nMONOTONIC_USEC=\d+$")
        self.assertEqual(self.heard(), "READY=1")

    def n(self, job: str) -> int:
        return int(self.server.get(f"/q/{job}/n").json[0]["n"])

    def test_changed_jobs_are_reloaded(self) -> None:
        self.save("first", 2)
        self.assertEqual(self.n("first"), 1)  # no reload before the signal
        self.reload()
        self.assertEqual((self.n("first"), self.n("second")), (2, 1))
        self.assertEqual(self.server.trace().count("reloaded"), 1)

    def test_an_invalid_file_leaves_the_job_running(self) -> None:
        self.server.file("second.lua", "job 'second' { version = 1 } frm 'x'")
        self.reload()
        self.assertEqual(self.n("second"), 1)
        self.assertIn("unknown name 'frm'", self.server.job("second")["note"])

    def test_shutdown_is_announced(self) -> None:
        self.server.terminate()
        self.assertEqual(self.heard(), "STOPPING=1")

    def test_an_abstract_name(self) -> None:
        """Containers pass the notification socket as a name in the abstract namespace."""
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.settimeout(60)
            manager.bind(b"\0leat-test-%d" % os.getpid())
            with Server(env={"NOTIFY_SOCKET": f"@leat-test-{os.getpid()}"}):
                self.assertEqual(manager.recv(1000), b"READY=1")

    def test_a_job_that_had_stopped_is_tried_again(self) -> None:
        """SIGHUP restarts a stopped job even if its file is unchanged: a module may now exist."""
        self.server.terminate()
        self.assertEqual(self.heard(), "STOPPING=1")
        lib = os.path.join(self.server.folder, "lib")
        self.server.file("first.lua", 'local m = require "m"\n' + JOB.format(name="first", n=3,
                                                                            to="seen"))
        self.server.start()
        self.assertEqual(self.heard(), "READY=1")
        self.assertEqual(self.server.get("/healthz/jobs").status, 503)
        self.assertEqual(self.server.get("/healthz").status, 200)
        os.mkdir(lib)
        Path(lib, "m.lua").write_text("return {}")
        self.reload()
        until("the job answers", lambda: self.n("first") == 3)


class LogOutput(unittest.TestCase):
    def test_for_a_log_collector(self) -> None:
        """With --json, every line on stdout and stderr is a JSON object."""
        with Server("--json") as server:
            server.args.append(server.file("a.lua", JOB.format(name="a", n=1, to="b")))
            server.terminate()
            server.start()
            server.file("a.lua", 'job "a" { version = 1 } frm "x"')
            server.process.send_signal(signal.SIGHUP)
            until("it is told", lambda: "not reloaded" in server.trace())
            lines = [json.loads(line) for line in server.trace().splitlines()]
        self.assertEqual(lines[0]["kafka"], server.address)
        said = next(line for line in lines if line.get("level") == "error")
        self.assertEqual(said["where"], "a")
        self.assertIn("unknown name 'frm'", said["text"])

    def test_settings_under_another_name(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "production.lua")
            path.write_text("-- ours\nreturn { jobs = {} }")
            said = leat("serve", path, "--data", f"{folder}/data", code=2).err
            self.assertIn("Settings are read from files named leat.lua", said)
            self.assertFalse(Path(folder, "data").exists())

    def test_a_server_on_other_ports_is_named(self) -> None:
        with Server() as server:
            said = leat("topics", "--brokers", "127.0.0.1:1", code=3, cwd=server.folder).err
            self.assertIn(f"the server in data listens at {server.address}", said)


if __name__ == "__main__":
    main()
