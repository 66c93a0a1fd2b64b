#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that jobs and `leat produce` refuse a subject with a rule that transforms values."""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.mock_schema_registry import MockRegistry
from tests.support.schema_validation_client import ask, record_schema
from tests.support.server import Server, leat, main

ENCRYPT = {"name": "hide", "kind": "TRANSFORM", "type": "ENCRYPT", "mode": "WRITEREAD"}
# The differences from ENCRYPT, and whether reading and writing are refused.
RULES = [({}, True, True),
         ({"onFailure": "ERROR,NONE"}, False, True),
         ({"mode": "READ"}, True, False),
         ({"disabled": True}, False, False),
         ({"kind": "CONDITION", "type": "CEL"}, False, False)]
JOBS = ['from "in" { schema = "SUBJECT" } :to "out"',
        'from "in" :to("out", { schema = "SUBJECT" })']


def version(rule, kind="domainRules"):
    return {"schema": record_schema("P"), "ruleSet": {kind: [rule]}}


class Rules(unittest.TestCase):
    def test_a_job_is_refused_in_the_direction_of_the_rule(self):
        with Server() as server:
            for n, (changes, *refusals) in enumerate(RULES):
                ask(server, "POST", f"/subjects/s{n}/versions", version(ENCRYPT | changes))
                for text, refused in zip(JOBS, refusals):
                    job = server.file("job.lua", 'job "j" { version = 1 }\n'
                                      + text.replace("SUBJECT", f"s{n}"))
                    done = leat("check", job, "--registry", f"http://{server.registry}",
                                code=int(refused))
                    self.assertEqual("its rule hide (ENCRYPT)" in done.err, refused, changes)

    def test_produce_is_refused_with_another_registry(self):
        with MockRegistry() as other, Server() as server:
            other.answers.update({
                "/subjects/s/versions": [1],
                "/subjects/s/versions/latest": {"id": 1, "version": 1,
                                                **version(ENCRYPT, "encodingRules")}})
            done = leat("produce", "in", server.file("in.json", '{"n":1}'), "--schema", "s",
                        "-b", server.address, "--registry", other.url, code=1)
            self.assertIn("leat cannot execute rules", done.err)


if __name__ == "__main__":
    main()
