#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that jobs and `leat produce` refuse a subject with a rule that transforms values."""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.mock_schema_registry import MockRegistry
from tests.support.schema_validation_client import ask, record_schema
from tests.support.server import Server, leat, main, until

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
        server, expected = Server(), {}
        for n, (_, *refusals) in enumerate(RULES):
            for k, text in enumerate(JOBS):
                name = f"j{n}-{k}"
                expected[name] = refusals[k]
                server.args.append(server.file(f"{name}.lua", f'job "{name}" {{ version = 1 }}\n'
                                               + text.replace("SUBJECT", f"s{n}")))
        server.args += ["--topic", "in=1"]

        def refused():
            return {Path(job["job"]).stem: "its rule hide (ENCRYPT)" in (job.get("why") or "")
                    for job in server.get("/status").json["jobs"]
                    if job["version"] or "its rule" in (job.get("why") or "")}

        with server:
            for n, (changes, *_) in enumerate(RULES):
                ask(server, "POST", f"/subjects/s{n}/versions", version(ENCRYPT | changes))
            until("each job is loaded or refused", lambda: len(refused()) == len(expected))
            self.assertEqual(refused(), expected)

    def test_produce_is_refused_with_another_registry(self):
        with MockRegistry() as other, Server() as server:
            other.answers.update({
                "/subjects/s/versions": [1],
                "/subjects/s/versions/latest": {"id": 1, "version": 1,
                                                **version(ENCRYPT, "encodingRules")}})
            done = leat("produce", "in", server.file("in.json", '{"n":1}'), "--schema", "s",
                        "--create", "1", "-b", server.address, "--registry", other.url, code=1)
            self.assertIn("leat cannot execute rules", done.err)


if __name__ == "__main__":
    main()
