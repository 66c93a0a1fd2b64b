#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests how jobs and `leat produce` treat a subject's rules, and the reuse of a deleted id."""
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

    def test_a_condition_gets_a_warning_in_its_direction(self):
        rule = {"name": "small", "kind": "CONDITION", "type": "CEL", "mode": "WRITE"}
        warning = "does not check its rule small (CEL)"
        server = Server("--topic", "in=1")
        for k, text in enumerate(JOBS):
            server.args.append(server.file(
                f"j{k}.lua", f'job "j{k}" {{ version = 1 }}\n' + text.replace("SUBJECT", "s")))
        with server:
            ask(server, "POST", "/subjects/s/versions", version(rule))
            until("both jobs are loaded", lambda: [
                job["version"] for job in server.get("/status").json["jobs"]] == [1, 1])
            done = leat("produce", "other", server.file("in.json", '{"n":1}'), "--schema", "s",
                        "--create", "1", "-b", server.address,
                        "--registry", f"http://{server.registry}")
            self.assertIn(warning, done.err)
            self.assertIn("in to: subject s: leat " + warning, server.trace())
            self.assertNotIn("in from: subject s: leat", server.trace())

    def test_an_import_that_gives_a_deleted_id_to_another_schema_is_logged(self):
        with Server() as server:
            ask(server, "PUT", "/mode", {"mode": "IMPORT"})
            for name, warnings in (("P", 0), ("P", 0), ("Q", 1)):
                body = {"schema": record_schema(name), "id": 7}
                ask(server, "POST", "/subjects/s/versions", body)
                self.assertEqual(server.trace().count("the id 7 of a deleted schema"), warnings)
                ask(server, "DELETE", "/subjects/s")
                ask(server, "DELETE", "/subjects/s?permanent=true")


if __name__ == "__main__":
    main()
