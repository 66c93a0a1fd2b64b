#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that client properties reach librdkafka or are rejected, and that no secret is printed.
Also tests that `leat plan` inspects an external cluster without writing records to it."""
import json
import shutil
import socketserver
import ssl
import subprocess
import sys
import tempfile
import threading
import unittest
import uuid
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.external.secured_kafka import KEY_PASSWORD, PASSWORD, make_certificates
from tests.support import kafka_test_cluster
from tests.support.kafka_fault_proxy import Proxy
from tests.support.server import Server, free_port, leat, main, until

OPTIONS = kafka_test_cluster.options()
JOB = """job "sums" { version = 1, rebuild = { outputs = "publish" } }
local moves = from "TAG-in"
moves:by "k":aggregate { total = sum "n" }:into "sums"
moves:to "TAG-out"
"""
RECORD = '{"k":"a","n":1}\n'
cluster: kafka_test_cluster.Cluster


def setUpModule() -> None:
    global cluster
    cluster = unittest.enterModuleContext(kafka_test_cluster.cluster(OPTIONS))


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.tag = f"a{uuid.uuid4().hex[:8]}"
        self.job = self.file("sums.lua", JOB.replace("TAG", self.tag))

    def file(self, name: str, text: str) -> str:
        (self.folder / name).touch(0o600)
        (self.folder / name).write_text(text)
        return str(self.folder / name)


class Properties(Case):
    def test_a_file_and_leat_lua_name_the_cluster(self) -> None:
        file = self.file("client", f"\ufeff# ours\r\nbootstrap.servers={cluster.address}\r\n"
                                   "acks=all\r\nclient.dns.lookup=use_all_dns_ips\r\n")
        settings = self.file("leat.lua", f'return {{ kafka = {{ "{cluster.address}" }} }}')
        leat("topics", "create", self.tag, "--client-file", file)
        leat("produce", self.tag, "--settings", settings, stdin=RECORD)
        self.assertEqual(leat("consume", self.tag, "--client-file", file).out, RECORD)
        self.file("leat.lua", "return {}")
        done = leat("topics", "--settings", settings, "--brokers", cluster.address, code=2)
        self.assertIn("names no cluster", done.err)

    def test_every_command_checks_them(self) -> None:
        for words in (["topics", "-b"], ["produce", "t", "-b"], ["consume", "t", "-b"],
                      ["transactions", "-b"], ["serve", "--kafka"], ["plan", self.job, "--kafka"]):
            done = leat(*words, cluster.address, "--client", "acks=1", cwd=self.folder,
                        code=1 if words[0] == "plan" else 2)
            self.assertIn("acks is set by leat", done.err)
        self.assertIn("calls it --brokers", leat("topics", "--kafka", cluster.address, code=2).err)

    def test_a_remote_cluster_chooses_the_replication_factor(self) -> None:
        asked: list[dict[str, Any]] = []
        with Proxy(cluster.address) as proxy:
            proxy.delay_s = 0.12
            proxy.on("CreateTopics", lambda call: asked.extend(call.request["topics"]))
            leat("topics", "create", self.tag, "--brokers", proxy.address, "--timeout", "60")
        self.assertEqual([topic["replication_factor"] for topic in asked], [-1])

    def test_verbose_logs_contain_no_secret(self) -> None:
        file = self.file("client", "security.protocol=plaintext\ndebug=all\n" + "".join(
            f"{name}={PASSWORD}\n" for name in ("sasl.password", "ssl.key.password",
                                                "sasl.oauthbearer.config")))
        with Server(self.job, "--kafka", cluster.address, "--client-file", file, "-v",
                    "--prefix", self.tag, "--topic", f"{self.tag}-in=1") as server:
            server.settled("sums")
            told = [server.get(path).body.encode() for path in ("/status", "/metrics")]
            server.kill()
            told += [p.read_bytes() for p in Path(server.folder).rglob("*") if p.is_file()]
        self.assertTrue(any(b"librdkafka: SEND" in text for text in told))
        self.assertFalse(any(PASSWORD.encode() in text for text in told))

    def test_an_unusable_library(self) -> None:
        source = self.file("old.c", 'const char *rd_kafka_version_str(void) { return "0.11.6"; }')
        subprocess.run(["cc", "-shared", "-fPIC", "-o", f"{source}.so", source], check=True)
        for library, words in ((f"{self.folder}/none.so", "cannot load .*none.so"),
                               ("libm.so.6", "is not librdkafka"),
                               (f"{source}.so", "0.11.6 is too old.*librdkafka1.*2.0 or newer")):
            server = Server("--kafka", cluster.address, env={"LEAT_RDKAFKA": library})
            self.addCleanup(server.close)
            self.assertRegex(server.refused(), words)


@unittest.skipUnless(OPTIONS.cluster == "kafka", "a leat has one node")
class ThreeNodes(Case):
    def test_the_commands_with_all_nodes_and_without_one(self) -> None:
        three = self.enterContext(kafka_test_cluster.ApacheKafka(3, controllers=1))
        at = ",".join(node.address for node in reversed(three.nodes))
        source, sink = f"{self.tag}-in", f"{self.tag}-out"
        records = "".join(f'{{"k":{i}}}\n' for i in range(1000))

        def run(*args: str, stdin: str = "") -> str:
            return leat(*args, "--brokers", at, stdin=stdin).out

        run("produce", source, "--create", "12", "--key", "k", stdin=records)
        run("topics", "create", sink, "--config", "min.insync.replicas=1", "--config",
            "unclean.leader.election.enable=true")
        said = leat("plan", self.job, "--kafka", at, cwd=self.folder).out
        self.assertIn(f"{source}: 12 partitions, 3 replicas, 1000 records, retained for", said)
        self.assertRegex(said, f"{sink} can lose .*min.insync.*\n.*{sink} can lose .*unclean")
        self.assertIn(f"granted    Describe, Write on topic {sink}", said)
        self.assertIn("one of 3 brokers", leat("transactions", "-b", three.nodes[0].address).err)
        three.create({"lone": 3}, replicas=1)
        three.nodes[2].kill()
        for partition in range(12):
            three.end(source, partition)
        run("produce", source, "--key", "k", stdin=records)
        self.assertCountEqual(run("consume", source).split(), (records * 2).split())
        self.assertRegex(run("topics"), rf"(?s){source} +12 +2000\n.*lone +3 +\?")


@unittest.skipUnless(shutil.which("openssl"), "the openssl program makes the certificates")
class Certificates(Case):
    def listen(self) -> int:
        """Starts a server that only performs the TLS handshake, and returns its port."""
        make_certificates(self.folder)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.folder / "broker.pem", self.folder / "broker.key",
                                KEY_PASSWORD)
        server = self.enterContext(
            socketserver.TCPServer(("127.0.0.1", free_port()), socketserver.BaseRequestHandler))
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        return server.server_address[1]

    def test_a_wrong_ca_and_a_wrong_host_name_are_distinguished(self) -> None:
        port = self.listen()
        for host, authority, words in (("127.0.0.1", "other", "not signed by a trusted authority"),
                                       ("localhost", "ca", "issued for another host name")):
            file = self.file("client", f"security.protocol=ssl\nssl.ca.location={authority}.pem")
            done = leat("topics", "-b", f"{host}:{port}", "--client-file", file, "--timeout",
                        "86400", code=3)
            self.assertIn(words, done.err)
        with Server(self.job, "--kafka", f"{host}:{port}", "--client-file", file) as server:
            server.wait_job("sums", lambda j: j["state"] == "waiting" and words in j["why"])


class Plan(Case):
    def plan(self, *args: str, code: int = 0) -> str:
        return leat("plan", self.job, *args, cwd=self.folder, code=code).out

    def test_missing_topics(self) -> None:
        said = self.plan("--kafka", cluster.address, "--prefix", self.tag)
        self.assertIn(f"{self.tag}-in: does not exist; the job waits for it", said)
        self.assertIn(f"{self.tag}-out: does not exist; leat will create it", said)
        self.assertIn("not ready", said)
        self.file("leat.lua", f"""return {{ topics = {{ ["{self.tag}-in"] = {{ partitions = 1 }} }},
            kafka = {{ "{cluster.address}", delivery = "at-least-once" }} }}""")
        found = json.loads(self.plan("--settings", "leat.lua", "--json"))["cluster"]
        self.assertTrue(found["ready"])
        self.assertEqual([topic["use"] for topic in found["topics"]], ["input", "output"])
        with cluster.nodes[0].connect() as c:
            self.assertEqual([name for name in c.metadata()[1] if self.tag in name], [])

    def test_beside_the_running_job(self) -> None:
        cluster.create({f"{self.tag}-in": 1}, {"retention.ms": 3 * 86400_000})
        server = self.enterContext(Server(self.job, "--kafka", cluster.address, "--prefix",
                                          self.tag))
        proxy = self.enterContext(Proxy(cluster.address))
        where = ["--kafka", proxy.address, "--prefix", self.tag, "--data", server.data, "--json"]
        ids, writes = set[str](), list[object]()
        proxy.on("InitProducerId", lambda call: ids.add(call.request["transactional_id"]))
        proxy.on("Produce", writes.append)

        def add_five(total: int) -> None:
            server.leat("produce", f"{self.tag}-in", stdin=RECORD * 5)
            until("they are published", lambda: len(server.consume(f"{self.tag}-out")) == total)

        server.settled("sums")
        add_five(5)
        found = json.loads(self.plan(*where))["cluster"]
        self.assertEqual(found["topics"][0], {
            "topic": f"{self.tag}-in", "use": "input", "state": "there", "partitions": 1,
            "replicas": 1, "records": 5, "compacted": False, "retention_ms": 3 * 86400_000,
            "retention_bytes": -1})
        self.assertEqual([r["answer"] for r in found["rights"]], ["granted"] * 9, found)
        self.assertIn(f"{self.tag}-out can lose acknowledged records: it has one replica",
                      found["warnings"])
        self.assertEqual((ids, writes), ({f"{self.tag}.sums.1.plan"}, []))
        add_five(10)

        cluster.call("DeleteRecords", 1, {"timeout_ms": 60000, "topics": [
            {"name": f"{self.tag}-in", "partitions": [{"partition_index": 0, "offset": 3}]}]})
        self.job = self.file("next.lua", Path(self.job).read_text().replace("= 1", "= 2"))
        rebuild = json.loads(self.plan(*where, code=2))
        self.assertEqual((rebuild["records"], rebuild["records_gone"]), (7, 3))

    def test_exit_code_two_means_only_a_rebuild(self) -> None:
        self.plan("--kafka", f"127.0.0.1:{free_port()}", code=3)
        self.plan("--prefix", "alone", code=1)


if __name__ == "__main__":
    main()
