#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that /openapi.json is valid, and that a client generated from it works.

    tests/install/use openapi python openapi.py
"""
import compileall
import os
import subprocess
import sys
import unittest
from importlib import import_module
from pathlib import Path
from typing import Any

from openapi_spec_validator import OpenAPIV31SpecValidator

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ROOT, Server, leat, main

JOBS = [ROOT / "tests/e2e/jobs/shop.lua", ROOT / "examples/library/job.lua"]


class Document(unittest.TestCase):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(Server(*map(str, JOBS), "--topic", "in=1"))

    def test_it_is_valid_and_has_the_types_of_queries(self) -> None:
        document = self.server.get("/openapi.json").json
        OpenAPIV31SpecValidator(document).validate()
        query = document["paths"]["/orders/{n}"]["get"]
        self.assertEqual([(p["name"], p["in"], p["required"], p["schema"]["type"])
                          for p in query["parameters"][:2]],
                         [("most", "query", False, "integer"), ("n", "path", True, "integer")])
        rows = query["responses"]["200"]["content"]["application/json"]["schema"]
        self.assertEqual(rows["items"]["properties"], {
            "id": {"type": "string"},
            "n": {"type": "integer", "format": "int64"},
            "at": {"type": ["null", "string"], "format": "date-time"}})

    def generate(self) -> None:
        document, folder = self.server.get("/openapi.json"), Path(self.server.folder, "generated")
        config = ("post_hooks: []\ncontent_type_overrides:\n"
                  "  text/csv: application/octet-stream\n"
                  "  application/x-ndjson: application/octet-stream\n")
        subprocess.run([sys.executable, "-m", "openapi_python_client", "generate", "--meta", "none",
                        "--path", self.server.file("openapi.json", document.body),
                        "--config", self.server.file("generator.yml", config),
                        "--output-path", folder, "--fail-on-warning"], check=True)
        self.assertTrue(compileall.compile_dir(folder, quiet=1))
        self.assertEqual(len(list(folder.glob("api/*/[a-z]*.py"))),
                         sum(map(len, document.json["paths"].values())))
        sys.path.insert(0, self.server.folder)

    def test_the_help_desk_works_through_its_generated_client(self) -> None:
        example = ROOT / "examples/helpdesk"
        server = self.enterContext(Server(str(example / "leat.lua")))
        document = server.get("/openapi.json")
        OpenAPIV31SpecValidator(document.json).validate()
        subprocess.run([sys.executable, "-m", "openapi_python_client", "generate", "--meta", "none",
                        "--path", server.file("openapi.json", document.body),
                        "--config", example / "generator.yml", "--fail-on-warning",
                        "--output-path", Path(server.folder, "helpdesk_api")], check=True)
        token = leat("token", "add", "app", "--command", "helpdesk", "--query", "helpdesk",
                     "--data", server.data).out.strip()
        printed = subprocess.check_output(
            [sys.executable, "-B", example / "client.py", f"http://{server.http}", token],
            env=os.environ | {"PYTHONPATH": server.folder}, text=True)
        self.assertIn(f')"\n{printed}```', (example / "README.md").read_text())

    def call(self, operation: str, **arguments: Any) -> Any:
        with import_module("generated").AuthenticatedClient(
                f"http://{self.server.http}", token=self.server.token) as client:
            return import_module(f"generated.api.{operation}").sync(client=client, **arguments)

    def test_a_generated_client_runs(self) -> None:
        self.generate()
        position = self.server.produce("in", {"id": "a", "n": 2**63 - 1, "at": 1700000000000})
        self.server.settled("shop")
        row, = self.call("queries.shop_by_n_at_path", n=1, leat_min_position=position)
        self.assertEqual((row.id, row.n, row.at.year), ("a", 2**63 - 1, 2023))
        self.assertEqual(self.call("queries.shop_one", id="b").error, "one: no row")
        self.assertEqual(self.call("server.get_health"), "ok\n")
        models = import_module("generated.models")
        code = self.call("server.create_session_code", body=models.CreateSessionCodeBody())["code"]
        self.assertIn("token", self.call("server.open_session", body=models.OpenSessionBody(code)))


if __name__ == "__main__":
    main()
