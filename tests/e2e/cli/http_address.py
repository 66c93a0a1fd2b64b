#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the spellings of --http, and that a redirect is reported instead of followed."""

import http.server
import sys
import tempfile
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main


class Redirect(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response_only(308)
        self.send_header("location", f"https://127.0.0.1:{self.server.server_port}/moved?key=1")
        self.end_headers()

    do_POST = do_GET


class Address(unittest.TestCase):
    def test_a_url_names_the_same_server(self) -> None:
        server = self.enterContext(Server())
        for form in "http://%s", "http://%s/", "HTTP://%s", "%s/":
            with self.subTest(form):
                leat("status", "--http", form % server.http)
                leat("status", env={"LEAT_HTTP": form % server.http})
        # This needs the admin token, which is sent only to the address in the data directory.
        leat("token", "add", "ci", "--read", "*", "--http", f"http://{server.http}/", "--data",
             server.data)
        leat("status", "--http", f"http://{server.http}/console", code=2)

    def test_a_redirect_names_its_status_and_target(self) -> None:
        proxy = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Redirect))
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        self.addCleanup(proxy.shutdown)
        address = f"127.0.0.1:{proxy.server_port}"
        job = Path(self.enterContext(tempfile.TemporaryDirectory()), "j.lua")
        job.write_text('job "j" { edition = 4 } from "in" :to "out"')
        for words in (("status",), ("query", "j", "all"), ("query", "j", "all", "--all"),
                      ("deploy", job), ("dlq", "list", "j")):
            with self.subTest(words):
                done = leat(*words, "--http", address, code=None)
                self.assertNotEqual(done.code, 0)
                self.assertIn(f"(status 308) to https://{address}/moved. ",
                              " ".join(done.err.split()))


if __name__ == "__main__":
    main()
