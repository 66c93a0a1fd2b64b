#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that the default registry, which no setting enables, conflicts with no other service.

The tests run in their own network namespace, where the default port is free."""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import netns
from tests.support.raw_kafka import batch
from tests.support.schema_registry_client import ask, numbered, send
from tests.support.server import Server, main

USUAL = "127.0.0.1:8081"
NOOP = batch([(b'{"keytype":"NOOP","magic":0}', None)])


class DefaultRegistry(unittest.TestCase):
    def test_a_second_server_takes_a_free_port_unless_it_names_one(self) -> None:
        with Server(own_registry=False) as first, Server(own_registry=False) as second:
            self.assertEqual(first.registry, USUAL)
            self.assertIn(f"{USUAL} is taken, so the registry listens on {second.registry}",
                          second.trace())
            self.assertEqual(ask(second.registry, "GET", "/subjects"), [])
            second.terminate()
            second.args = ["--registry-listen", USUAL]
            self.assertIn(f"the registry cannot listen on {USUAL}", second.refused())

    def test_it_leaves_the_default_port_to_http_and_to_others(self) -> None:
        for port in (8081, 0):
            s = Server(own_registry=False)
            s.http_port = port
            with s:
                self.assertNotEqual(s.registry, USUAL)

    def test_another_registry_keeps_its_topic(self) -> None:
        with Server(own_registry=False) as s:
            with s.connect() as c:
                made = c.create_topics({"_schemas": 1}, {"cleanup.policy": "compact"})
                self.assertEqual(made, {"_schemas": 0})
            answer = send(USUAL, "POST", "/subjects/a/versions", numbered(1))
            self.assertEqual(answer.status, 503)
            self.assertIn("another client", answer.json["message"])
            for starts in (1, 2):  # restart once with _schemas empty, and once with a record in it
                s.terminate()
                with s.start().connect() as c:
                    self.assertEqual(c.produce("_schemas", 0, NOOP)[0], 0)
                self.assertEqual(s.trace().count("the registry is off, because"), starts)
                self.assertRaises(ConnectionRefusedError, send, USUAL, "GET", "/")

    def test_its_own_topic_stays_its_own(self) -> None:
        with Server(own_registry=False) as s:
            ask(USUAL, "POST", "/subjects/a/versions", numbered(1))
            s.kill()
            with s.start().connect() as c:
                self.assertNotEqual(c.produce("_schemas", 0, NOOP)[0], 0)
            self.assertEqual(ask(USUAL, "GET", "/subjects"), ["a"])


if __name__ == "__main__":
    netns.enter()
    main()
