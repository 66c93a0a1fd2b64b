#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests behaviour common to all HTTP routes: permissions, sessions, formats and routing."""
import json
import os
import pty
import re
import socket
import struct
import subprocess
import sys
import threading
import unittest
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from itertools import cycle, product
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Answer, Server, binary, leat, main, until

JOB = """job "j" { version = 1 }
    from "in" :to "out"
    query "rows" { path = "/v1/orders", sql = [[
      select 9223372036854775807 as n, 'a,"b"' as t, cast(0 as time) as at
      union all select null, '', null ]] }
    query "none" { path = "/console", sql = "select 1 as a, 2 as b where 0" }
    query "first" { path = "/readyz", one = true, sql = "select 1 as a union all select 2" }
    query "any" { path = "/:a/:b/:c/:d/:e/:f/:g", sql = "select :a||:b||:c||:d||:e||:f||:g as t",
      params = { a = "text", b = "text", c = "text", d = "text", e = "text", f = "text",
                 g = "text" } }
    query "kind" { path = "/:kind/session", params = { kind = "text" }, sql = "select :kind as k" }
    """


class Port(unittest.TestCase):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = Server("--topic", "in=1")
        cls.addClassCleanup(cls.server.close)
        cls.server.args.append(cls.server.file("j.lua", JOB))
        cls.server.start().settled("j")

    def as_page(self, verb: str, path: str, headers: dict[str, str], body: Any = None) -> Answer:
        return self.server.request(verb, path, body, headers, token=False)

    def log_in(self, link: str = "") -> dict[str, str]:
        """Logs in and returns the headers that the console sends with later requests."""
        own = {"Origin": f"http://{self.server.http}", "Sec-Fetch-Site": "same-origin"}
        code = {"code": (link or self.server.console_link()).strip().split("#code=")[1]}
        answer = self.as_page("POST", "/v1/session", own, code)
        cookie, *rules = answer.headers["Set-Cookie"].split("; ")
        self.assertEqual(rules, ["Path=/v1", "HttpOnly", "SameSite=Strict"])
        self.assertEqual(self.as_page("POST", "/v1/session", own, code).status, 401)
        return own | {"Cookie": cookie, "Leat-Token": answer.json["token"]}

    def routes(self) -> Iterator[tuple[str, str, dict[str, Any]]]:
        for path, verbs in self.server.get("/openapi.json").json["paths"].items():
            for verb, route in verbs.items():
                if "x-leat-scope" in route:
                    yield verb.upper(), re.sub(r"\{\w+\}", "x", path), route

    def test_a_session_lasts_until_it_is_closed(self) -> None:
        page = self.log_in()
        self.assertEqual(self.server.get("/v1/session", page).json, {"may_change": True})
        self.assertEqual(self.server.get("/v1/session", {"Cookie": page["Cookie"]}).json,
                         {"may_change": False})
        self.assertEqual(self.as_page("POST", "/v1/session/codes", page).status, 401)
        self.assertEqual(self.as_page("DELETE", "/v1/session", page).status, 200)
        self.assertEqual(self.server.get("/v1/session", page).json, {"may_change": False})

    def test_only_these_routes_take_a_body_without_write_permission(self) -> None:
        found = {path for verb, path, route in self.routes()
                 if verb != "GET" and "security" not in route}
        self.assertLessEqual(found, {"/v1/session", "/v1/jobs/x/sql", "/v1/jobs/x/try",
                                     "/v1/schemas/x/check"})

    def test_no_route_changes_anything_for_a_page_of_another_origin(self) -> None:
        page = self.log_in()
        for verb, path, _ in self.routes():
            for foreign in ({"Origin": "http://127.0.0.1:1"}, {"Origin": "null"},
                            {"Origin": page["Origin"] + "0"}, {"Sec-Fetch-Site": "same-site"}):
                if verb != "GET":
                    answer = self.server.request(verb, path, {}, page | foreign)
                    self.assertEqual(answer.status, 403, (verb, path, foreign))
            preflight = self.server.get(path, {"Origin": "http://127.0.0.1:1"}, "OPTIONS")
            self.assertEqual(preflight.status, 405)
            self.assertIn(verb, preflight.headers["Allow"])
            self.assertNotIn("Access-Control", str(preflight.headers))

    def test_every_guarded_route_needs_the_token_or_a_whole_session(self) -> None:
        page, other = self.log_in(), self.log_in()
        partial = [{k: v for k, v in page.items() if k != lacks}
                   for lacks in ("Cookie", "Leat-Token", "Origin")]
        partial.append(page | {"Leat-Token": other["Leat-Token"]})
        for verb, path, route in self.routes():
            tries = [{}, {"Authorization": "Bearer " + page["Leat-Token"]}]
            tries += partial if verb != "GET" and path.startswith("/v1/") else []
            for headers in tries if "security" in route else []:
                answer = self.as_page(verb, path, headers)
                self.assertEqual((answer.status, answer.headers["WWW-Authenticate"]),
                                 (401, "Bearer"), (verb, path, headers))

    def test_every_route_refuses_unknown_input(self) -> None:
        for verb, path, route in self.routes():
            if path.startswith("/v1/"):
                answer = self.server.request(verb, path + "?nonesuch=1")
                self.assertEqual((answer.status, answer.headers["Content-Type"]),
                                 (400, "application/problem+json"), path)
                self.assertIn('unknown parameter "nonesuch"', answer.json["detail"])
            if "requestBody" in route:
                answer = self.server.request(verb, path, {}, {"Content-Type": "text/plain"})
                self.assertEqual(answer.status, 415, path)
        self.assertEqual(self.server.get("/status?nonesuch=1").status, 200)
        self.assertEqual(self.as_page("POST", "/v1/session", {}, " " * 2**22).status, 413)

    def test_a_query_keeps_its_path_but_a_pattern_hides_no_route(self) -> None:
        self.assertEqual(len(self.server.get("/v1/orders").json), 2)
        self.assertEqual(self.server.get("/console").json, [])
        self.assertEqual(self.server.get("/readyz").json, {"a": 1})
        self.assertEqual(self.server.get("/v1/b/c/d/e/f/g").json, [{"t": "v1bcdefg"}])
        self.assertEqual(self.server.get("/v2/session").json, [{"k": "v2"}])
        self.assertEqual(self.server.get("/v1/session").json, {"may_change": False})

    def test_an_encoded_slash_belongs_to_the_parameter_of_a_path(self) -> None:
        for sent, value in (("a%2Fb+c%20d", "a/b+c d"), ("%2f%252F", "/%2F"),
                            ("b%2Fc%2Fd%2Fe%2Ff%2Fg", "b/c/d/e/f/g")):
            self.assertEqual(self.server.get(f"/{sent}/session").json, [{"k": value}])

    def test_queries_as_csv_and_ndjson(self) -> None:
        for query, accept, body in (
                ("rows", "text/csv",
                 'n,t,at\n9223372036854775807,"a,""b""",1970-01-01T00:00:00.000Z\n,"",\n'),
                ("none", "text/csv", "a,b\n"), ("first", "text/csv", "a\n1\n"),
                ("none", "application/x-ndjson", ""),
                ("first", "application/x-ndjson", '{"a":1}\n')):
            answer = self.server.get(f"/q/j/{query}", {"Accept": accept})
            self.assertEqual((answer.headers.get_content_type(), answer.body), (accept, body))
        lines = self.server.get("/q/j/rows", {"Accept": "application/x-ndjson"}).body.splitlines()
        self.assertEqual(list(map(json.loads, lines)), self.server.get("/q/j/rows").json)

    def test_errors_of_queries_change_their_type_only_on_request(self) -> None:
        for accept, expected in (("text/csv", "application/json"),
                                 ("application/problem+json", "application/problem+json")):
            answer = self.server.get("/v1/orders?x=1", {"Accept": accept})
            self.assertEqual(answer.headers["Content-Type"], expected)
            self.assertEqual([answer.json[m] for m in ("status", "code", "job", "line")],
                             [400, "parameter", "j", 3])

    def test_a_position_of_thousands_of_partitions_fits_into_a_request(self) -> None:
        position = "in:" + ",".join(f"{p}@-1" for p in range(15000))
        self.assertGreater(len(position), 120 * 1024)
        self.assertEqual(self.server.get("/q/j/rows", {"Leat-Min-Position": position}).status, 200)
        self.assertEqual(self.server.get(f"/q/j/rows?min_position={position}").status, 200)

    def test_bodies_that_need_no_token_share_a_limit(self) -> None:
        size = 2**21
        head = ("POST /v1/session HTTP/1.1\r\nHost: localhost\r\n"
                f"Content-Type: application/json\r\nContent-Length: {size}\r\n\r\n")

        def status(path: str = "/v1/session") -> int:
            return int(self.server.request("POST", path + "?nonesuch=1", " " * size).status)

        def is_full_after_another_upload() -> bool:
            s = uploads.enter_context(socket.create_connection(address))
            s.sendall(head.encode() + b" " * (size - 1))
            return status() == 503

        address = ("127.0.0.1", self.server.http_port)
        with ExitStack() as uploads:
            self.assertTrue(any(is_full_after_another_upload() for _ in range(200)))
            self.assertEqual(status("/v1/parked/decisions"), 400)
        until("there is room again", lambda: status() == 400)

    def test_the_command_prints_a_link(self) -> None:
        self.log_in(leat("console", cwd=self.server.folder).out)
        self.log_in(json.loads(leat("console", "--data", self.server.data, "--json").out)["link"])
        refusal = leat("console", "--http", self.server.http, cwd=self.server.data, code=1)
        self.assertIn(f"For read-only access, open http://{self.server.http}/console/", refusal.err)

    def test_on_a_terminal_the_command_opens_the_link(self) -> None:
        browser = self.server.file("browser", '#!/bin/sh\necho "$1" >new && mv new opened\n')
        os.chmod(browser, 0o700)
        ends = pty.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        subprocess.run([binary(), "console"], stdout=ends[1], cwd=self.server.folder, check=True,
                       env=os.environ | {"BROWSER": browser})
        opened = Path(self.server.folder, "opened")
        until("the browser has the link", opened.exists)
        self.log_in(opened.read_text())

    def test_without_the_console_there_are_no_sessions(self) -> None:
        with Server(settings="return { console = false }") as server:
            self.assertIn("console = false", leat("console", "--data", server.data, code=1).err)
            self.assertNotIn("/v1/session", server.get("/openapi.json").json["paths"])


class Disconnects(unittest.TestCase):
    JOB = 'job "j" { version = 1 } from "in" :to "out" query "q" { sql = "select 1 as n%d" }'

    def leave_early(self, server: Server, done: threading.Event) -> None:
        """Pipelines two requests, then closes or resets before or during the first response."""
        kinds = cycle(product(("/q/j/q", "/q/j/q?min_position=in:0@9", "/v1/topics/in/records"),
                              ("*/*", "text/event-stream"), (0, 1), (False, True)))
        while not done.is_set():
            path, accept, reset, reads = next(kinds)
            request = f"GET {path} HTTP/1.1\r\nHost: localhost\r\nAccept: {accept}\r\n\r\n"
            with suppress(OSError), socket.create_connection(("127.0.0.1", server.http_port)) as s:
                s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", reset, 0))
                s.sendall(2 * request.encode())
                if reads and "min_position" not in path:
                    s.recv(1)

    def test_reloads_and_shutdown_with_open_streams_and_disconnects(self) -> None:
        server, done = Server("--topic", "in=1", command="run"), threading.Event()
        server.args.append(server.file("j.lua", self.JOB % 1))
        self.enterContext(server)
        streams = [self.enterContext(server.events("/q/j/q")) for _ in range(20)]
        others = threading.Thread(target=self.leave_early, args=(server, done))
        others.start()
        self.addCleanup(others.join)
        self.addCleanup(done.set)
        for n in (1, 10, 100):
            for stream in streams:
                self.assertEqual(stream.until("rows").json, [{f"n{n}": 1}])
            os.replace(server.file("new", self.JOB % (10 * n)), server.args[-1])
        server.terminate()


if __name__ == "__main__":
    main()
