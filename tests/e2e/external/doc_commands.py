#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of docs/connect/external-kafka.md verbatim, in a network namespace.

With --cluster leat, a leat server replaces the Apache Kafka that the first command starts.
"""
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.operate.readme_tour import Terminal, blocks
from tests.support import kafka_test_cluster, netns
from tests.support.server import ROOT, binary, leat, main, until

PAGE = (ROOT / "docs/connect/external-kafka.md").read_text()
HOT_DAYS = 24
ANSWERS = {
    "leat produce": "weather has read them",
    "leat query": "2010-07-28",
    "leat consume": '"station":"seattle"',
    "leat topics": r"_leat\.weather\.1",
    "leat status": r"(?s)kafka 127.0.0.1:19092.*\ncluster \S+  1 broker  prefix leat.* lag ",
    "leat inputs": "17518",
    "leat outbox": "no pending records",
    "leat dlq list": "yesterday",
    "leat dlq edit": "record 1 is edited",
}


class Page(unittest.TestCase):
    def start_cluster(self, command: str, folder: str) -> None:
        words = shlex.split(command)
        if OPTIONS.cluster == "leat":
            words = [binary(), "serve", "--data", f"{folder}/cluster", "--http-listen",
                     "127.0.0.1:0", "--kafka-listen", f"127.0.0.1:{words[-1]}"]
        process = self.enterContext(subprocess.Popen(words, cwd=ROOT, stdout=subprocess.PIPE))
        self.addCleanup(process.terminate)
        assert process.stdout is not None
        self.assertTrue(any(b"127.0.0.1:" in line for line in process.stdout))

    def test_a_first_run(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="leat-page-"))
        os.symlink(ROOT / "examples", f"{folder}/examples")
        (cluster,), (*topics, run), results, parking = blocks(PAGE)
        self.start_cluster(cluster, folder)
        terminal = Terminal(folder)
        self.addCleanup(terminal.stop)
        for command in topics:
            terminal.type(command)
        terminal.serve(run)
        until("the server has started", Path(folder, "data/admin.json").exists)

        def count(topic: str, word: str) -> int:
            return leat("consume", topic, cwd=folder).out.count(word)

        for command in results + parking:
            # Wait first: records become visible only once the broker has written the commit
            # markers.
            if "leat consume" in command:
                until("all hot days show", lambda: count("weather.hot_days", "seattle") == HOT_DAYS)
            answer = terminal.type(command)
            print(f"$ {command}", *answer.splitlines()[:12], sep="\n")
            self.assertRegex(answer, next(v for k, v in ANSWERS.items() if k in command))
        hot_days = terminal.type("leat consume weather.hot_days")

        assert terminal.server is not None
        terminal.server.kill()
        terminal.stop()
        Path(folder, "leat.lua").write_text(re.findall("```lua\n(.*?)```", PAGE, re.S)[0])
        terminal.serve("leat serve leat.lua")

        def settled() -> bool:
            job, = json.loads(terminal.type("leat status --json"))["jobs"]
            return [job[name] for name in ("lag", "parked", "outbox_waiting")] == [0, 0, 0]

        until(lambda: terminal.type("leat status"), settled)
        self.assertEqual(terminal.type("leat consume weather.hot_days"), hot_days)
        self.assertEqual(until("frost in Oslo", lambda: count("weather.frost", "oslo")), 1)


if __name__ == "__main__":
    OPTIONS = kafka_test_cluster.options()
    netns.enter()
    main()
