#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the `leat topics` command and its error messages."""
import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.kafka_fault_proxy import Proxy
from tests.support.server import Result, Server, leat, main

SETTINGS = "return { broker = { ['num.partitions'] = 3 }, topics = { t = { partitions = 2 } } }"


class Command(unittest.TestCase):
    def setUp(self) -> None:
        self.server = self.enterContext(Server(settings=SETTINGS))

    def topics(self, line: str, code: int = 0) -> Result:
        return self.server.leat("topics", *line.split(), code=code)

    def partitions(self, line: str) -> dict[str, int]:
        listed = json.loads(self.topics(f"{line} --json").out)
        return {t["topic"]: len(t["partitions"]) for t in listed}

    def test_refusals_give_a_reason(self) -> None:
        for line, why in {
                "create __consumer_offsets": "already exists",
                "delete __consumer_offsets": "is internal",
                "delete nope": "there is no such topic",
                "describe": "needs the name of a topic",
                "set t -c retension.ms=1": "did you mean 'retention.ms'?",
                "set t -c log.retention.ms=1": "the topic setting is retention.ms"}.items():
            self.assertIn(why, self.topics(line, 1).err)

    def test_a_change_without_a_response_may_still_be_applied(self) -> None:
        for api, line in (("CreateTopics", "create u"), ("CreatePartitions", "set t -p 3"),
                          ("DeleteTopics", "delete t")):
            with Proxy(self.server.address) as proxy:
                proxy.on(api, lambda call: call.cut())
                done = leat("topics", *line.split(), "-b", proxy.address, "--timeout", 60, code=3)
            self.assertIn("the change may still be applied", done.err)

    def test_a_missing_topic_is_not_a_silent_broker(self) -> None:
        # The command waits this long for the topic, so a minute would be too much.
        done = self.server.leat("produce", "nope", "--timeout", 5, stdin="{}", code=1)
        self.assertIn("there is no topic nope", done.err)

    def test_partitions_and_subcommands(self) -> None:
        self.assertIn("--partitions is ignored", self.topics("set t -p 8 --retention 1d").err)
        self.assertEqual(self.partitions("list"), {"t": 2})
        self.topics("set t -p 4")
        self.topics("set t -p 1", 1)
        self.assertEqual(self.partitions("describe t"), {"t": 4})
        self.assertEqual(self.topics("create list").out, "created list with 1 partition\n")
        self.assertEqual(self.partitions("list"), {"list": 1})

    def test_what_has_no_effect_is_noted(self) -> None:
        self.assertIn("no topic setting foo", self.topics("set t -c foo=").err)
        self.assertIn("--retention is ignored", self.topics("t --retention 1d").err)
        self.assertEqual(self.topics("set t --compact -c segment.ms=").err, "")
        self.assertIn("retention.ms has no effect", self.topics("set t --retention 1d").err)
        self.assertEqual(self.topics("set t --compact --retention 1d").err, "")
        self.topics("set t --compact")
        self.assertIn("cleanup.policy=compact,delete", self.topics("t").out)


if __name__ == "__main__":
    main()
