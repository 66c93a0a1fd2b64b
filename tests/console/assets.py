# SPDX-License-Identifier: Apache-2.0
"""The binary serves the console's files as they are in the folder, within their budgets."""

import gzip
import http.client
import json
import re
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.server import ROOT, Server, main

FOLDER = ROOT / "runtime/console"
OWN = {str(path.relative_to(FOLDER)): path.read_bytes() for path in sorted(FOLDER.rglob("*"))
       if path.suffix in (".js", ".css", ".html", ".svg")}
MADE = ["codemirror.js", "codemirror.css", "help.json"]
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

    def test_the_budgets_of_size_hold(self) -> None:
        self.assertLessEqual(sum(map(len, OWN.values())), 160 * KIB)
        self.assertLessEqual(sum(len(self.packed(name)) for name in OWN), 65 * KIB)
        self.assertLessEqual(sum(len(self.packed(name)) for name in [*OWN, *MADE]), 220 * KIB)

    def test_every_address_of_a_page_gets_the_page_and_its_policy(self) -> None:
        self.assertEqual(fetch(self.server, "/")[0].headers["Location"], "/console/")
        for path in ("/console", "/console/", "/console/topics/app.js", "/console/groups/a%2Fb?x"):
            answer, body = fetch(self.server, path)
            self.assertEqual(body, OWN["index.html"], path)
            self.assertRegex(answer.headers["Content-Security-Policy"],
                             "^default-src 'none'; script-src 'self';.*require-trusted-types-for")
            self.assertEqual(answer.headers["X-Frame-Options"], "DENY")
            self.assertEqual(answer.headers["Referrer-Policy"], "no-referrer")

    def test_a_file_is_asked_for_again_and_sent_once(self) -> None:
        first = fetch(self.server, "/console/app.js")[0].headers
        self.assertEqual(first["Cache-Control"], "no-cache")
        for name, status in (("app.js", 304), ("api.js", 200)):
            answer, _ = fetch(self.server, f"/console/{name}", If_None_Match=first["ETag"])
            self.assertEqual(answer.status, status)

    def test_all_that_points_into_the_help_finds_an_entry(self) -> None:
        text = self.server.get("/console/help.json").body
        wanted = re.findall(r'\["a","([^"]+)"', text)
        wanted += re.findall(r'help#([\w-]+)', b"".join(OWN.values()).decode())
        wanted += [page.stem for page in ROOT.glob("docs/problems/*.md")]
        for source in ROOT.glob("runtime/**/*.c"):
            wanted += re.findall(r'http_answer_problem\([^,]+,[^,]+,\s*"([\w-]+)"',
                                 source.read_text())
        self.assertIn("words-from", wanted)
        self.assertEqual(set(wanted) - {i for e in json.loads(text) for i in e["ids"]}, set())

    def test_a_folder_replaces_the_files_that_it_has(self) -> None:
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

    def test_the_settings_turn_the_page_off(self) -> None:
        with Server(settings="return { console = false }") as server:
            for path in ("/", "/console/", "/console/app.js"):
                self.assertEqual(server.get(path).status, 404, path)
            self.assertEqual(server.get("/status").status, 200)


if __name__ == "__main__":
    main()
