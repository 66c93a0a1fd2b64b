# SPDX-License-Identifier: Apache-2.0
"""The binary serves the console's files unchanged, and they stay within their size budgets."""

import gzip
import http.client
import json
import re
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from runtime.reference.read_diagnostics import catalogue
from tests.support.server import ROOT, Server, main

SOURCES = ROOT / "runtime/console"
OWN = {str(path.relative_to(SOURCES)): path.read_bytes() for path in sorted(SOURCES.rglob("*"))
       if path.suffix in (".js", ".css", ".html", ".svg")}
GENERATED = ["codemirror.js", "codemirror.css", "help.json"]
KIB = 1024


def fetch(server: Server, path: str, **headers: str) -> tuple[http.client.HTTPResponse, bytes]:
    with closing(http.client.HTTPConnection(server.http, timeout=60)) as connection:
        connection.request("GET", path,
                           headers={name.replace("_", "-"): v for name, v in headers.items()})
        response = connection.getresponse()
        return response, response.read()


class Assets(unittest.TestCase):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(Server(env={"LEAT_CONSOLE_DIR": ""}))

    def packed(self, name: str) -> bytes:
        return fetch(self.server, f"/console/{name}", Accept_Encoding="gzip, br")[1]

    def test_every_file_is_served_unchanged_with_and_without_gzip(self) -> None:
        for name, content in OWN.items():
            self.assertEqual(gzip.decompress(self.packed(name)), content, name)
            self.assertEqual(fetch(self.server, f"/console/{name}")[1], content, name)

    def test_the_files_stay_within_their_size_budgets(self) -> None:
        self.assertLessEqual(sum(map(len, OWN.values())), 400 * KIB)
        self.assertLessEqual(sum(len(self.packed(name)) for name in [*OWN, *GENERATED]), 300 * KIB)

    def test_every_page_url_returns_index_html_with_security_headers(self) -> None:
        self.assertEqual(fetch(self.server, "/")[0].headers["Location"], "/console/")
        for path in ("/console", "/console/", "/console/topics/app.js", "/console/groups/a%2Fb?x"):
            response, body = fetch(self.server, path)
            self.assertEqual(body, OWN["index.html"], path)
            self.assertRegex(response.headers["Content-Security-Policy"],
                             "^default-src 'none'; script-src 'self';.*require-trusted-types-for")
            self.assertEqual(response.headers["X-Frame-Options"], "DENY")
            self.assertEqual(response.headers["Referrer-Policy"], "no-referrer")

    def test_files_are_revalidated_by_etag(self) -> None:
        first = fetch(self.server, "/console/app.js")[0].headers
        self.assertEqual(first["Cache-Control"], "no-cache")
        for name, status in (("app.js", 304), ("api.js", 200)):
            response, _ = fetch(self.server, f"/console/{name}", If_None_Match=first["ETag"])
            self.assertEqual(response.status, status)

    def test_every_link_into_the_help_has_a_target(self) -> None:
        text = self.server.get("/console/help.json").body
        wanted = re.findall(r'\["a","([^"]+)"', text)
        wanted += re.findall(r'help#([\w-]+)', b"".join(OWN.values()).decode())
        wanted += [row.code for row in catalogue()]
        for source in ROOT.glob("runtime/**/*.c"):
            wanted += re.findall(r'http_answer_problem\([^,]+,[^,]+,\s*"([\w-]+)"',
                                 source.read_text())
        self.assertIn("words-from", wanted)
        ids = [(e["page"], i) for e in json.loads(text) for i in e["ids"]]
        self.assertEqual(set(wanted) - {i for _, i in ids} - set(map("-".join, ids)), set())

    def test_leat_console_dir_overrides_embedded_files(self) -> None:
        server = Server()
        Path(server.folder, "page").mkdir()
        server.file("outside.js", "outside")
        server.env = {"LEAT_CONSOLE_DIR": f"{server.folder}/page"}
        with server:
            for text in ("first", "second"):
                server.file("page/app.js", text)
                self.assertEqual(server.get("/console/app.js").body, text)
            self.assertEqual(fetch(server, "/console/api.js")[1], OWN["api.js"])
            self.assertNotEqual(fetch(server, "/console/../outside.js")[1], b"outside")

    def test_a_setting_disables_the_console(self) -> None:
        with Server(settings="return { console = false }") as server:
            for path in ("/", "/console/", "/console/app.js"):
                self.assertEqual(server.get(path).status, 404, path)
            self.assertEqual(server.get("/status").status, 200)


if __name__ == "__main__":
    main()
