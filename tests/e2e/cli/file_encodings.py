#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that files with unusual encodings or line endings load, or fail with a clear error."""

import json
import os
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.secured_server import SecuredServer
from tests.support.server import Server, leat, main

JOB = 'job "a" { version = 1 }\nfrom "x" :to "y"\n'
BOM = b"\xef\xbb\xbf"
PEOPLE = """job "people" { edition = 4 }
local person = entity "person" { personal = { "email" } }
person:command "add" { create = true, params = { email = "text" },
                       decide = function(c, s, ctx) ctx:event("Added", c) end }
person:command "forget" { decide = function(c, s, ctx) ctx:event "Forgotten"; ctx:erase() end }
from "in" :into(table "t" "id integer primary key")
"""


def on_windows(text: str) -> bytes:
    return BOM + text.replace("\n", "\r\n").encode()


class SavedFiles(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    def write(self, name: str, text: str | bytes) -> str:
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(text if isinstance(text, bytes) else text.encode())
        return os.fspath(path)

    def test_boms_line_endings_and_shebangs_are_accepted(self) -> None:
        self.write("lib/m.lua", BOM + b'return { topic = "y" }\n')
        module = 'job "b" { version = 1 }\nlocal m = require "m"\nfrom "x" :to(m.topic)\n'
        passing = 'test("passes", function(t) t:send("x", { id = 1 }) t:expect("y", { {} }) end)\n'
        for name, text in (("bom", BOM + JOB.encode()), ("module", module),
                           ("windows", JOB.replace("\n", "\r\n")),
                           ("shell", "#!/usr/bin/env leat\n" + JOB),
                           ("long", JOB.encode() + b"--[=[ it's ]]\nTroms\xf8 ]=]\n"),
                           ("comment", JOB.encode() + b"-- Troms\xf8\n")):
            with self.subTest(name):
                leat("check", self.write(f"{name}.lua", text))
        self.write("jobs/a.lua", BOM + JOB.encode())
        leat("test", self.write("tests/a_test.lua", BOM + passing.encode()))

    def test_settings_and_diagnostics(self) -> None:
        self.write("a.lua", JOB)
        leat("check", self.write("leat.lua", on_windows('return {\n  jobs = { "a.lua" },\n}\n')))
        wrong = 'job "a" {} from "x" :where "a +" :to "y"\n'
        places = {leat("check", "--format", "lines", self.write("b.lua", text), code=1).out
                  for text in (wrong, on_windows(wrong))}
        self.assertEqual(len(places), 1, places)

    def test_credentials_and_certificates(self) -> None:
        s = SecuredServer()
        for path in Path(s.folder).rglob("*"):
            if path.suffix in (".pem", ".key"):
                path.write_bytes(on_windows(path.read_text()))
        self.enterContext(s)

        def status(line: str, code: int | None = 0) -> str:
            return leat("status", "--http", s.url, "--ca-file", s.ca, "--token-file",
                        self.write("login", on_windows(line + "\n")), code=code).err

        status(s.add_token("ci", "--read", "*") + " \t")
        s.leat("user", "add", "admin", "--password-file",
               self.write("password", on_windows("ends with a space \n")))
        status("admin:ends with a space ")
        leat("schema", "list", "--registry", f"https://{s.registry}", "--ca-file", s.ca,
             "--token-file", self.folder / "login")  # libcurl reads this certificate
        s.add_user("ann")
        leat("topics", "--brokers", s.address, "--client-file", s.client_file("ann"))  # librdkafka
        self.assertIn("ends with a space", " ".join(status("admin:another ", None).split()))

    def test_the_first_token_of_a_list_can_be_removed(self) -> None:
        path = self.folder / "tokens"
        for name in "first", "second":
            leat("token", "add", name, "--read", "*", "--file", path)
        path.write_bytes(on_windows(path.read_text()))
        leat("token", "remove", "first", "--file", path)
        self.assertEqual([x.split()[0] for x in path.read_text().splitlines()], ["second"])

    def test_input_of_commands(self) -> None:
        server = self.enterContext(Server(self.write("people.lua", PEOPLE), "-t", "in=1"))

        def run(*words: str, **more) -> str:
            return leat(*words, "--data", server.data, cwd=self.folder, **more).out

        proto = 'syntax = "proto3";\nmessage A { int32 a = 1; }\n'
        run("schema", "register", self.write("a-value.proto", on_windows(proto)))
        server.produce("in", {"id": "x"})
        server.wait_job("people", lambda job: job["parked"] == 1)
        export = run("dlq", "export", "people").replace('"x"', "1")
        run("dlq", "edit", "people", self.write("export", on_windows(export)))
        run("dlq", "edit", "people", "1", self.write("value", on_windows('{"id": 2}\n')))

        run("send", "people", "add", "-", stdin='\ufeff{"id": "a", "email": "a@example.org"}\r\n')
        run("backup", "backups")
        run("send", "people", "forget", '{"id": "a"}')
        erasures = run("purge", "people", "--export")
        self.assertEqual(len(json.loads(erasures)["erasures"]), 1)
        leat("restore", "backups", "--data", "restored", "--erasures",
             self.write("erasures", on_windows(erasures)), cwd=self.folder)

    def test_unreadable_files_report_the_cause(self) -> None:
        where = 'from "x" :where "temp > 90" :to "y"\n'
        head = 'job "a" { version = 1 }\n'
        table = 'from "x" :into(table "t" [[ id text primary key,\u00a0n integer ]])\n'
        for name, text, said in (
                ("utf16.lua", JOB.encode("utf-16"), "UTF-16"),
                ("latin.lua", (head + where + "print('ø')").encode("latin-1"),
                 "lua:3: invalid UTF-8"),
                ("dashes.lua", (head + "print('a -- ø')").encode("latin-1"),
                 "lua:2: invalid UTF-8"),
                ("LATIN.LUA", (head + where + "print('ø')").encode("latin-1"),
                 "LUA:3: invalid UTF-8"),
                ("colour.lua", head + "\x1b[1m" + where, "control character (byte 27)"),
                ("zero.lua", head + "\0" + where, "control character (byte 0)"),
                ("space.lua", head + "\u00a0" + where, "no-break space (U+00A0)"),
                ("quotes.lua", head.replace('"a"', "“a”") + where, "curly quote (U+201C)"),
                ("open.lua", head + "from “x” :to “y\n", "curly quote (U+201C)"),
                ("minus.lua", head + where.replace("90", "−5"), "minus sign (U+2212)"),
                ("sql.lua", head + table, "lua:2: table t: the SQL has a no-break space (U+00A0)"),
                ("readings.csv", "id,temp\n1,2\n", "not a Lua file"),
                ("large.csv", "id,temp\n" * 100_000, "not a Lua file")):
            with self.subTest(name):
                self.assertIn(said, leat("check", self.write(name, text), code=1).err)


if __name__ == "__main__":
    main()
