#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a generated TypeScript client has exact types, compiles without casts, and runs."""

import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.clients.typescript_client import compile_client
from tests.support.server import Server, main

FILES = Path(__file__).resolve().parent / "typescript"


class Client(unittest.TestCase):
    def test_it_compiles_and_runs(self):
        with Server(str(FILES / "job.lua"), "--topic", "visits=1") as server:
            document = server.get("/openapi.json").body
            client = compile_client(FILES / "client.ts", document, Path(server.folder, "client"))
            printed = subprocess.check_output([*client, f"http://{server.http}", server.token])
        self.assertEqual(printed, b"ANN green\n")


if __name__ == "__main__":
    main()
