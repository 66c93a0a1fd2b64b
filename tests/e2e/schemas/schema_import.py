#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `leat schema import`, from a running registry and from the topic _schemas."""

import json
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.mock_schema_registry import MockRegistry
from tests.support.schema_validation_client import ask, record_schema
from tests.support.server import Server, leat, main

PART = {"name": "shop.Part", "subject": "z/part", "version": 1}
WHOLE = json.dumps({"type": "record", "name": "Whole",
                    "fields": [{"name": "p", "type": "shop.Part"}]})
# The versions to import. Subjects with references sort before the subjects that they refer to.
VERSIONS: list[tuple[str, dict[str, Any]]] = [
    ("z/part", {"id": 40, "version": 1, "schema": record_schema("Part")}),
    ("a-value", {"id": 7, "version": 3, "schema": WHOLE, "references": [PART],
                 "metadata": {"properties": {"owner": "shop"}}}),
    ("a-value", {"id": 8, "version": 5, "schema": '"long"'}),
    ("gone", {"id": 9, "version": 1, "schema": '{"type":"object"}', "schemaType": "JSON"}),
    ("proto", {"id": 11, "version": 2, "schema": "message M {}", "schemaType": "PROTOBUF"}),
    ("twin", {"id": 8, "version": 1, "schema": '"long"'}),
]


def add(server: Server, subject: str, body: dict[str, Any]) -> None:
    ask(server, "POST", f"/subjects/{subject.replace('/', '%2F')}/versions", body)


def contents(server: Server) -> list[Any]:
    return [ask(server, "GET", path) for path in (
        "/schemas?deleted=true", "/schemas", "/config", "/config/a-value", "/mode", "/mode/twin",
        "/mode/a-value?defaultToGlobal=true")]


def imported(server: Server, *source: str, code: int = 0) -> Any:
    done = leat("schema", "import", *source, "--data", server.data, "--json", code=code)
    return json.loads(done.out)


def log_end(server: Server) -> int:
    with server.connect() as c:
        return int(c.fetch("_schemas", 0, 0, max_wait_ms=0)[1])


class Import(unittest.TestCase):
    def source(self) -> Server:
        old = self.enterContext(Server())
        ask(old, "PUT", "/mode", {"mode": "IMPORT"})
        for subject, body in VERSIONS:
            add(old, subject, body)
        ask(old, "DELETE", "/subjects/gone")
        ask(old, "DELETE", "/subjects/a-value/versions/5")
        ask(old, "PUT", "/config", {"compatibility": "FULL"})
        ask(old, "PUT", "/config/a-value", {"compatibility": "NONE", "meaning": "off"})
        ask(old, "PUT", "/mode/twin", {"mode": "READWRITE"})
        ask(old, "PUT", "/mode", {"mode": "READONLY"})
        return old

    def test_everything_arrives_and_a_second_run_brings_only_what_is_new(self) -> None:
        old = self.source()
        url = f"http://{old.registry}"
        with Server() as by_url, Server() as by_topic:
            ways = ((by_url, [url]), (by_topic, ["--topic", "--brokers", old.address]))
            for new, source in ways:
                said = imported(new, *source)
                self.assertEqual([said[n] for n in ("added", "deleted", "mode", "left_out")],
                                 [6, 2, "READONLY", []])
                self.assertEqual(contents(new), contents(old))
            end = log_end(by_url)
            self.assertIn("nothing to import",
                          leat("schema", "import", url, "--data", by_url.data).out)
            self.assertEqual(log_end(by_url), end)

            ask(old, "DELETE", "/subjects/twin")
            add(old, "twin", {"schema": '"string"'})
            for new, source in ways:
                said = imported(new, *source)
                self.assertEqual((said["added"], said["deleted"]), (1, 1))
                self.assertEqual(contents(new), contents(old))

    def test_conflicts_are_listed_and_nothing_is_written(self) -> None:
        old = self.source()
        with Server() as new:
            ask(new, "PUT", "/mode", {"mode": "IMPORT"})
            add(new, "mine", {"id": 9, "version": 1, "schema": '"int"'})
            add(new, "proto", {"id": 12, "version": 2, "schema": '"boolean"'})
            add(new, "spelled", {"id": 8, "version": 1, "schema": '{ "type": "long" }'})
            end = log_end(new)
            said = imported(new, f"http://{old.registry}", code=4)
            self.assertEqual([(c["subject"], c["id"]) for c in said["conflicts"]],
                             [("gone", 9), ("proto", 11)])
            done = leat("schema", "import", f"http://{old.registry}", "--data", new.data, code=4)
            self.assertIn("another schema: mine@1", done.out)
            self.assertEqual(log_end(new), end)

    def test_what_another_registry_has_and_leat_does_not(self) -> None:
        with MockRegistry() as old, Server() as new:
            old.answers.update({
                "/subjects": ["s", ":.staging:s"], "/subjects/s/versions": [1],
                "/subjects/s/versions/1": {"id": 3, "schema": "{not avro"},
                "/config": {"compatibilityLevel": "FORWARD", "defaultRuleSet": {"domainRules": []}},
                "/mode": (404, b"no such route")})
            self.assertIn("cannot read", imported(new, old.url, code=4)["conflicts"][0]["conflict"])
            old.answers["/subjects/s/versions/1"]["schema"] = '"int"'
            old.answers["/config/s"] = (500, b"")
            leat("schema", "import", old.url, "--data", new.data, code=3)
            self.assertEqual(ask(new, "GET", "/subjects"), [])
            responses = iter([(429, b""), (503, b""), {}])  # an overloaded registry is retried
            old.answers["/config/s"] = lambda: next(responses, {})
            said = imported(new, old.url)
            self.assertEqual((said["added"], said["level"], said["left_out"]), (1, "FORWARD", [
                "the setting defaultRuleSet of the registry",
                ":.staging:s is a subject of another context"]))

            # Simulate an interrupted import, which leaves the subject in IMPORT mode.
            ask(new, "PUT", "/mode/s?force=true", {"mode": "IMPORT"})
            imported(new, old.url)
            self.assertEqual(ask(new, "GET", "/mode/s?defaultToGlobal=true"), {"mode": "READWRITE"})
            for wrong in ([], ["--topic"], [old.url, "--topic"],
                          [old.url, "--brokers", new.address]):
                leat("schema", "import", *wrong, "--data", new.data, code=2)


if __name__ == "__main__":
    main()
