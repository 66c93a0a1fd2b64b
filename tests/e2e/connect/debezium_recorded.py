#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Replays the records of a real Debezium, in its three encodings, without Java or PostgreSQL.

tests/interop/debezium/compare.py --record stored them with the tables that it had found equal to
the source. They have every built-in type, placeholders, key changes, truncates, DDL and repeats.
"""

import sys
import unittest
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.debezium import recording
from tests.support.server import Server, main, until


class Recorded(unittest.TestCase):
    maxDiff = 4000

    def test_the_copies_are_those_that_equalled_the_source(self) -> None:
        fixture, server = recording.read(), Server()
        server.args += [server.file(f"{name}.lua", text) for name, text in fixture["jobs"].items()]
        server.args += [f"--topic={name}={len(parts)}" for name, parts in fixture["topics"].items()]

        def differences(job: str, topic: str) -> list[tuple[str, str]]:
            cells = recording.printed_cells(server, job, topic.rsplit(".", 1)[1])
            return sorted(cells.items() ^ fixture["cells"][topic].items())

        with server:
            recording.produce(server, fixture)
            for job in fixture["jobs"]:
                server.settled(job)
            for topic in fixture["topics"]:
                with self.subTest(topic):
                    # A job may report no lag before it has seen the last records.
                    found = partial(differences, topic.split(".")[0], topic)
                    until(lambda f=found: f"no differences: {f()}"[:4000], lambda f=found: not f())
            self.assertNotIn("the key is not unique", server.trace())
            # The negative control is a job that expects another placeholder.
            self.assertIn("__debezium_unavailable_value",
                          str(differences("control", "json.public.toasted")))


if __name__ == "__main__":
    main()
