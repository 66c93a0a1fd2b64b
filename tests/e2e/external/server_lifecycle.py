#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests a server on an external cluster: settings, status, reloads and cluster identity checks."""
import json
import os
import re
import shutil
import signal
import socket
import sys
import unittest
import uuid
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_test_cluster
from tests.support.server import Server, free_port, leat, main, until

JOB = """job "sums" { version = 1, rebuild = { outputs = "publish" } }
local moves = from "TAG.in"
moves:by "k":aggregate { total = sum "n" }:into "sums"
moves:to "TAG.out"
query "total" { sql = "select total from sums" }
"""


def contents(folder: str) -> dict[Path, bytes]:
    return {p: p.read_bytes() for p in Path(folder).rglob("*") if p.is_file() and p.name != "LOCK"}


class Serving(unittest.TestCase):
    cluster: kafka_test_cluster.Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(kafka_test_cluster.cluster(OPTIONS))

    def setUp(self) -> None:
        self.tag = f"s{uuid.uuid4().hex[:8]}"
        self.job = JOB.replace("TAG", self.tag)

    def server(self, *args: str, data: str | None = None, settings: str | None = None) -> Server:
        server = Server(*args, "--topic", f"{self.tag}.in=1", data=data, settings=settings)
        server.args.append(server.file("sums.lua", self.job))
        self.addCleanup(server.close)
        return server

    def on(self, address: str, *args: str, data: str | None = None) -> Server:
        return self.server("--kafka", address, "--prefix", self.tag, *args, data=data)

    def add(self, server: Server, n: int) -> None:
        server.settled("sums")
        server.leat("produce", f"{self.tag}.in", "--wait", "--data", server.data, "--timeout", "60",
                    stdin=json.dumps({"k": "a", "n": n}))

    def used(self, server: Server) -> str:
        """Runs the server over one record and returns its data directory."""
        self.add(server.start(), 5)
        server.terminate()
        return server.data

    def total(self, server: Server) -> int:
        return server.get("/q/sums/total").json[0]["total"]

    def expect_published(self, server: Server, wanted: list[int]) -> None:
        """Polls, since a cluster confirms a commit before its markers make the records visible."""
        def found() -> list[int]:
            return [record["n"] for record in server.consume(f"{self.tag}.out")]

        until(lambda: f"{wanted}, not {found()}", lambda: found() == wanted)

    def stopped(self, server: Server, words: str) -> str:
        job = server.wait_job("sums", lambda j: j["state"] == "stopped" and words in j["why"])
        return job["why"]

    def test_options_of_the_other_kind_are_refused(self) -> None:
        there = self.cluster.address
        for server, words in (
                (self.on(there, "--kafka-listen", "127.0.0.1:0"),
                 "--kafka-listen is for the embedded broker"),
                (self.on(there, "--page-cache-acks"), "--page-cache-acks is for the embedded"),
                (self.on(there, "--prefix", "a b"), "invalid topic name prefix"),
                (self.on(","), "HOST:PORT"),
                (self.on(f"ann:sesame@{there}"), "HOST:PORT"),
                (self.server("--prefix", "p"), "name one with --kafka"),
                (self.server("--client", "sasl.password=sesame"), "name one with --kafka")):
            said = leat(*server.command()[1:], code=2).err
            self.assertIn(words, said)
            self.assertNotIn("sesame", said)
            self.assertFalse(os.path.exists(server.data))

    def test_settings_arrive(self) -> None:
        server = self.server(settings=f"""return {{ partitions = 4,
            topics = {{ ["{self.tag}.out"] = {{ partitions = 2, retention = "1d" }} }},
            kafka = {{ "{self.cluster.address}", prefix = "{self.tag}", delivery = "at-least-once",
                       client = {{ ["security.protocol"] = {{ file = "protocol" }} }} }} }}""")
        server.cluster = self.cluster.address
        self.assertIn("security.protocol: cannot read", server.refused())
        server.file("protocol", "plaintext\n")
        self.add(server.start(), 1)
        status, metrics = server.get("/status"), server.get("/metrics").body
        self.assertEqual([status.json["cluster"][k] for k in ("state", "prefix", "delivery")],
                         ["ok", self.tag, "at-least-once"])
        self.assertIn("\nleat_cluster_reachable 1\n", metrics)
        self.assertRegex(server.leat("topics", "settings", f"{self.tag}.out").out, "86400000|1d")
        self.cluster.end(f"{self.tag}.out", 1)
        self.assertIn("partitions is for the embedded broker", server.trace())

    def test_commands_get_the_login_and_no_secret_leaves(self) -> None:
        """The login fails, as the cluster has no SASL; no error message may show the password."""
        server = self.server("--verbose", "--kafka", self.cluster.address, settings="""return {
            kafka = { client = { ["security.protocol"] = "sasl_plaintext",
                                 ["sasl.password"] = { file = "password" } } } }""")
        server.file("password", "sesame\n")
        login = server.file("login", "sasl.mechanism=PLAIN\nsasl.username=ann\n")
        os.chmod(login, 0o600)
        server.args += ["--client-file", login]
        server.start().wait_job("sums", lambda j: "refuses ann" in j["why"])
        said = leat("topics", cwd=server.folder, code=3).err
        self.assertIn(f"uses the cluster at {self.cluster.address}", said)
        leat("topics", "--brokers", self.cluster.address, "--timeout", "60", cwd=server.folder)
        for text in (said, server.get("/status").body, server.get("/metrics").body,
                     Path(server.trace_path).read_text(), str(contents(server.data))):
            self.assertNotIn("sesame", text)

    def test_offsets_stay_with_their_kind_of_directory(self) -> None:
        embedded, external = self.used(self.server()), self.used(self.on(self.cluster.address))
        before = contents(embedded), contents(external)
        self.assertIn("new directory with --data",
                      self.on(self.cluster.address, data=embedded).refused())
        self.assertIn("name the cluster with --kafka", self.server(data=external).refused())
        self.assertEqual((contents(embedded), contents(external)), before)
        self.assertEqual(Path(external, "VERSION").read_text(), "leat data 3\n")
        leat("verify", "--data", external)
        for data, other in ((embedded, self.on(self.cluster.address)), (external, self.server())):
            shutil.copytree(f"{data}/jobs", f"{other.data}/jobs")
            self.stopped(other.start(), "which are invalid")

    def test_a_cluster_that_is_down_and_then_replaced(self) -> None:
        data = self.used(self.on(self.cluster.address))
        new = kafka_test_cluster.LeatBroker()
        self.addCleanup(new.close)
        server = self.on(new.address, "--accept-cluster", "a-third-one", data=data).start()
        job = server.wait_job("sums", lambda j: "cannot reach" in j["why"])
        self.assertEqual((job["state"], job["lag"], self.total(server)), ("waiting", None, 5))
        self.assertIn("! cluster: cannot reach", server.leat("status").out)
        self.assertIn("\nleat_cluster_reachable 0\n", server.get("/metrics").body)
        self.assertIn("in use", self.on(f"127.0.0.1:{free_port()}", data=data).refused())

        new.start()
        advice = self.stopped(server, "offsets are from cluster").split()[-2:]
        new.end(f"{self.tag}.in", 0)
        server.produce(f"{self.tag}.in", {"k": "a", "n": 10}, {"k": "a", "n": 20})
        self.assertNotIn(f"{self.tag}.out", server.leat("topics").out)
        server.terminate()

        server = self.on(new.address, *advice, data=data).start()
        self.stopped(server, "leat outbox accept sums")
        self.assertEqual([(j["job"], j["reason"]) for j in server.get("/v1/outbox").json["unsure"]],
                         [("sums", "output-mismatch")])
        accepted = server.request("POST", "/v1/outbox/decisions",
                                  {"do": "accept", "job": "sums", "reason": "replaced"})
        self.assertIn("the job continues", accepted.json["results"][0]["message"])
        self.stopped(server, "leat inputs resume")
        self.assertEqual(self.total(server), 5)
        leat("inputs", "resume", "sums", f"{self.tag}.in", "--from", "0", "--reason", "replaced",
             "--data", data)
        server.terminate()
        server = self.on(new.address, data=data).start()
        self.add(server, 40)
        self.assertEqual(self.total(server), 75)
        self.expect_published(server, [10, 20, 40])

    def test_an_unreachable_advertised_address_is_named(self) -> None:
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        advertised = f"127.0.0.1:{closed.getsockname()[1]}"
        broker = self.enterContext(Server("--kafka-advertise", advertised))
        server = self.on(broker.address).start()
        server.wait_job("sums", lambda j: advertised in j["why"])
        self.assertEqual(server.get("/status").json["cluster"]["state"], "unreachable")

    def test_a_cluster_that_is_replaced_under_a_running_job(self) -> None:
        node, = self.enterContext(kafka_test_cluster.LeatBroker()).nodes
        server = self.on(node.address).start()
        self.add(server, 5)
        node.kill()
        shutil.rmtree(node.folder / "data")
        node.start()
        self.stopped(server, "offsets are from cluster")
        outcome = "all records were sent.*|has read them"
        said = until("the record is sent", lambda: re.search(outcome, str(
            server.leat("produce", f"{self.tag}.in", "--create", "1", "--wait", "--timeout", "1",
                        "--data", server.data, stdin="{}", code=None))))
        self.assertIn("has not read them all", said[0])
        self.assertEqual(self.total(server), 5)

    def test_a_forgotten_prefix_is_named(self) -> None:
        data = self.used(self.on(self.cluster.address))
        server = self.on(self.cluster.address, "--prefix", f"typo-{self.tag}", data=data).start()
        self.stopped(server, f"has run with --prefix {self.tag}, not typo")
        self.assertIn(server.http, leat("status", cwd=Path(data).parent).out)
        self.assertNotIn(f"typo-{self.tag}", server.leat("topics").out)

    def test_reloading_and_a_new_version(self) -> None:
        server = self.on(self.cluster.address).start()
        self.add(server, 1)
        server.file("sums.lua", self.job + 'query "one" { sql = "select 1" }')
        server.process.send_signal(signal.SIGHUP)
        server.wait_job("sums", lambda j: "/q/sums/one" in j["queries"])
        self.add(server, 2)
        self.assertEqual(self.total(server), 3)
        self.expect_published(server, [1, 2])
        server.file("sums.lua", self.job.replace("version = 1", "version = 2")
                    .replace('sum "n"', 'sum "n * 10"'))
        server.process.send_signal(signal.SIGHUP)
        answer = until("version 2 answers", lambda: {self.total(server)} - {3})
        self.assertEqual(answer, {30})
        server.settled("sums")
        self.expect_published(server, [1, 2, 1, 2])
        self.assertNotIn("will lack", server.trace())

    def test_a_shadow_version_takes_over_and_is_rolled_back(self) -> None:
        self.job = self.job.replace(', rebuild = { outputs = "publish" }', "")
        server = self.on(self.cluster.address).start()
        self.add(server, 1)
        server.file("sums.lua", self.job.replace("version = 1", "version = 2")
                    .replace('sum "n"', 'sum "n * 10"'))
        self.assertIn("outputs compared: 1, no differences",
                      leat("switch", "sums", "--data", server.data).out)
        self.add(server, 2)
        self.assertEqual(self.total(server), 30)
        leat("rollback", "sums", "--data", server.data)
        self.add(server, 3)
        self.assertEqual(self.total(server), 6)
        self.expect_published(server, [1, 2, 3])

    def test_until_end(self) -> None:
        server = self.on(self.cluster.address, "--until", "end")
        server.verb = "run"
        self.cluster.create({f"{self.tag}.in": 1})
        for n in (1, 2):
            server.produce(f"{self.tag}.in", {"k": "a", "n": n})
            leat(*server.command()[1:])
            self.assertIn("no pending records", leat("outbox", "sums", "--data", server.data).out)
        self.expect_published(server, [1, 2])
        shutil.rmtree(server.data)
        server.args += ["--prefix", f"{self.tag}-other"]
        server.file("sums.lua", self.job.replace('.in"', '.missing"'))
        self.assertIn("cannot reach the end of its input", server.refused())


if __name__ == "__main__":
    OPTIONS = kafka_test_cluster.options()
    main()
