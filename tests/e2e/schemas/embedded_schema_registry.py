#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the embedded schema registry: its port, its topic and its settings.

The responses of its REST API are tested in tests/unit/registry."""
import json
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.backup_repository_helper import Vault
from tests.support.raw_kafka import batch
from tests.support.schema_registry_client import ask, numbered, send
from tests.support.server import Server, leat, main

V1 = "application/vnd.schemaregistry.v1+json"
TOPIC_AUTHORIZATION_FAILED = 29


def register(server: Server, subject: str, n: int) -> int:
    return int(ask(server.registry, "POST", f"/subjects/{subject}/versions", numbered(n))["id"])


def all_of(server: Server) -> list[Any]:
    paths = ("/schemas?deleted=true", "/config", "/config/a?defaultToGlobal=true")
    return [ask(server.registry, "GET", path) for path in paths]


def fill(server: Server) -> None:
    """Registers schemas with ids 1 to 4, and permanently deletes the last."""
    register(server, "a", 1), register(server, "a", 2)
    ask(server.registry, "POST", "/subjects/list/versions",
        {"schema": '{"type":"array","items":"Row"}',
         "references": [{"name": "Row", "subject": "a", "version": 2}]})
    register(server, "gone", 3)
    ask(server.registry, "PUT", "/config/a", {"compatibility": "FULL"})
    for path in ("a/versions/1", "gone", "gone?permanent=true"):
        ask(server.registry, "DELETE", f"/subjects/{path}")


def of_another_registry(subject: str, id_: int) -> bytes:
    key = {"subject": subject, "version": 1, "magic": 1, "keytype": "SCHEMA"}
    value = {"subject": subject, "version": 1, "id": id_, "deleted": False, **numbered(id_)}
    return bytes(batch([(json.dumps(key).encode(), json.dumps(value).encode())]))


class Port(unittest.TestCase):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = Server(settings='return { registry = { compatibility = "forward", '
                                     'meaning = "report", json_policy = "strict" } }').start()

    @classmethod
    def tearDownClass(cls) -> None:
        cls.server.close()

    def refusal(self, *args: Any, **more: Any) -> tuple[int, int]:
        answer = send(self.server.registry, *args, **more)
        self.assertEqual(list(answer.json), ["error_code", "message"])
        return answer.status, answer.json["error_code"]

    def test_its_address_is_reported(self) -> None:
        s = self.server
        self.assertEqual(json.loads(Path(s.data, "admin.json").read_text())["registry"], s.registry)
        self.assertIn(f"registry={s.registry}\n", Path(s.folder, "ready").read_text())
        self.assertEqual(s.get("/status").json["registry"], s.registry)
        self.assertIn(f"  registry {s.registry}  ", s.trace())

    def test_the_settings_give_the_rules(self) -> None:
        self.assertEqual(ask(self.server.registry, "GET", "/config?defaultToGlobal=true"),
                         {"compatibilityLevel": "FORWARD", "meaning": "report",
                          "compatibilityPolicy": "STRICT", "normalize": False})

    def test_a_subject_may_have_a_slash(self) -> None:
        register(self.server, "x%2Fy%20%3F", 1)
        self.assertEqual(ask(self.server.registry, "GET", "/subjects?subjectPrefix=x%2F"),
                         ["x/y ?"])

    def test_types_of_bodies(self) -> None:
        for kind in (V1, "application/vnd.schemaregistry+json", "application/octet-stream",
                     "application/json; charset=utf-8"):
            answer = send(self.server.registry, "POST", "/subjects/types/versions", numbered(1),
                          {"Content-Type": kind})
            self.assertEqual(answer.status, 200, kind)
        self.assertEqual(self.refusal("POST", "/subjects/types/versions", numbered(1),
                                      {"Content-Type": "text/plain"}), (415, 415))

    def test_types_in_the_accept_header(self) -> None:
        for accept, kind in (("*/*", V1), ("application/json", "application/json"),
                             (f"{V1}; q=0.5, application/json; q=0.9", "application/json"),
                             (f"{V1};q=0, application/*", "application/vnd.schemaregistry+json"),
                             ("text/html, *; q=.2", V1)):
            answer = send(self.server.registry, "GET", "/", headers={"Accept": accept})
            self.assertEqual(answer.headers["Content-Type"], kind, accept)
        self.assertEqual(send(self.server.registry, "GET", "/").headers["Content-Type"], V1)
        self.assertEqual(self.refusal("GET", "/", headers={"Accept": "text/html"}), (406, 406))

    def test_a_page_in_a_browser_changes_nothing(self) -> None:
        for header in ({"Origin": f"http://{self.server.registry}"}, {"Sec-Fetch-Site": "none"}):
            self.assertEqual(self.refusal("PUT", "/mode", {"mode": "READONLY"}, header), (403, 403))
            self.assertEqual(send(self.server.registry, "GET", "/mode", headers=header).json,
                             {"mode": "READWRITE"})
        self.assertEqual(self.refusal("GET", "/", headers={"Host": "other.invalid"}), (421, 421))

    def test_errors_have_the_form_that_clients_parse(self) -> None:
        self.assertEqual(self.refusal("GET", "/status"), (404, 404))
        self.assertEqual(self.refusal("POST", "/subjects/a/versions", b"{"), (400, 400))
        self.assertEqual(self.refusal("POST", "/subjects/a%00/versions", numbered(1)), (422, 42208))
        for size in (1 << 20, 2 << 20):
            large = {"schema": json.dumps({"type": "int", "doc": "x" * size})}
            self.assertEqual(self.refusal("POST", "/subjects/a/versions", large), (422, 42209))

    def test_force_is_logged(self) -> None:
        register(self.server, "forced", 1)
        ask(self.server.registry, "POST", "/subjects/forced/versions?force=true",
            {"schema": '"int"'})
        self.assertRegex(self.server.trace(), "force=true .* /subjects/forced/versions")

    def test_concurrent_clients_agree_on_ids_and_versions(self) -> None:
        with ThreadPoolExecutor(6) as pool:
            ids = list(pool.map(lambda i: register(self.server, "crowd", 100 + i // 3), range(24)))
        self.assertEqual([len(set(ids[i:i + 3])) for i in range(0, 24, 3)], [1] * 8)
        self.assertEqual(len(set(ids)), 8)
        self.assertEqual(ask(self.server.registry, "GET", "/subjects/crowd/versions"),
                         list(range(1, 9)))


class Topic(unittest.TestCase):
    def test_it_is_created_by_the_first_change_and_read_only_for_clients(self) -> None:
        with Server() as s, s.connect() as c:
            ask(s.registry, "POST", "/compatibility/subjects/a/versions", numbered(1))
            self.assertEqual(c.metadata()[1], {})
            self.assertNotEqual(c.create_topics({"_schemas": 1})["_schemas"], 0)
            register(s, "a", 1)
            self.assertEqual(json.loads(c.records("_schemas", 0)[0].value)["id"], 1)
            self.assertEqual(c.produce("_schemas", 0, of_another_registry("b", 2))[0],
                             TOPIC_AUTHORIZATION_FAILED)
            self.assertNotEqual(c.delete_topics(["_schemas"])["_schemas"], 0)

    def test_a_backup_keeps_the_registry_and_the_highest_id(self) -> None:
        with Server() as s:
            fill(s)
            vault, before = Vault(s), all_of(s)
            vault.take()
            restored = Server()
            # Without the gap that a restore leaves, the next id shows the highest one.
            vault.restore(restored, env={"LEAT_FAIL": "restore_as_copy"})
        with restored:
            self.assertEqual(all_of(restored), before)
            self.assertEqual(register(restored, "new", 9), 5)

    def test_it_moves_out_to_another_registry_and_back(self) -> None:
        with Server() as s:
            fill(s)
            before, port = all_of(s), s.registry_port
            s.terminate()
            s.registry_port, s.args = None, ["--registry-listen", "none"]
            with s.start().connect() as c:
                self.assertIsNone(s.get("/status").json["registry"])
                self.assertEqual(c.produce("_schemas", 0, of_another_registry("z", 7))[0], 0)
                self.assertEqual(c.produce("_schemas", 0, batch([(b"{", b"")]))[0], 0)
                self.assertRegex(s.leat("topics", "settings", "_schemas").out,
                                 r"cleanup\.policy +compact ")
            s.terminate()
            s.registry_port, s.args = port, []
            after = all_of(s.start())
            self.assertEqual(after[0].pop()["id"], 7)
            self.assertEqual(after, before)
            self.assertRegex(s.trace(), r"skipped a record in _schemas at offset \d+: key")
            self.assertEqual(register(s, "new", 9), 8)

    def test_a_topic_of_several_partitions_cannot_be_taken(self) -> None:
        with Server("--registry-listen", "none", "--topic", "_schemas=2", own_registry=False) as s:
            s.terminate()
            s.args = ["--registry-listen", "127.0.0.1:0"]
            self.assertIn("a registry needs exactly one", s.refused())

    def test_damage_turns_the_registry_off_and_not_the_server(self) -> None:
        with Server() as s:
            fill(s)
            s.terminate()
            (segment,) = Path(s.data).rglob("*.log")
            segment.write_bytes(segment.read_bytes().replace(b'"id":2', b'"id":1'))
            self.assertIsNone(s.start().get("/status").json["registry"])
            self.assertIn("the registry is off, because _schemas cannot be read", s.trace())

    def test_after_a_failed_sync_no_more_changes_are_accepted(self) -> None:
        with Server(env={"LEAT_FAIL": "registry_appended=eio@2"}) as s:
            register(s, "a", 1)
            for n in (2, 3):
                answer = send(s.registry, "POST", "/subjects/a/versions", numbered(n))
                self.assertEqual((answer.status, answer.json["error_code"]), (500, 50001))
            self.assertEqual(register(s, "a", 1), 1)
            s.kill()
            s.env = {}
            self.assertEqual([register(s.start(), "a", 3), register(s, "a", 2)], [3, 2])


class Settings(unittest.TestCase):
    def test_mistakes_are_reported(self) -> None:
        s = Server()
        self.addCleanup(s.close)
        for settings, said in (
                ('listen = { registry = "0.0.0.0:0" }', "the registry listens on loopback only"),
                ("listen = { registry = true }", 'must be "host:port" or false'),
                ('registry = { compatibility = "UP" }', "compatibility: must be NONE, BACKWARD")):
            done = leat("serve", s.file("leat.lua", f"return {{ {settings} }}"), "--insecure",
                        "--data", s.data, "--kafka-listen", s.address, "--http-listen", s.http,
                        code=None)
            self.assertIn(said, done.err)
            self.assertNotEqual(done.code, 0)


if __name__ == "__main__":
    main()
