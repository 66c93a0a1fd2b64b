#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Commands and pages pass through nginx's default buffers, and commands read all framings."""

import http.client
import json
import shutil
import socket
import socketserver
import subprocess
import sys
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Answer, Result, Server, free_port, leat, main, until

NGINX = shutil.which("nginx") or shutil.which("/usr/sbin/nginx")
CONFIG = """daemon off; master_process off; pid nginx.pid; events {}
http {
  access_log off;
  client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp;
  uwsgi_temp_path tmp; scgi_temp_path tmp;
  server {
    listen 127.0.0.1:%d;
    if ($server_protocol = HTTP/1.0) { return 426; }
    location / { proxy_pass http://%s; proxy_set_header Host $http_host; %s }
  }
}"""
WIDE = ", ".join(f"price as a_rather_long_column_name_{i}" for i in range(190))
JOB = f"""job "j" {{ edition = 4 }}
from "in" :into(table "t" "id integer primary key, url text, price decimal(10,2)")
query "links" {{ sql = "select id, url from t", page = "url, id" }}
query "wide" {{ sql = "select id, url, {WIDE} from t", page = "url, id" }}
"""


def get(address: str, path: str) -> Answer:
    connection = http.client.HTTPConnection(address, timeout=60)
    try:
        connection.request("GET", path)
        return Answer(connection.getresponse())
    finally:
        connection.close()


@unittest.skipUnless(NGINX, "this test needs nginx")
class Nginx(unittest.TestCase):
    def serve(self, lengths: list[int], directives: str = "", fail: str = "") -> str:
        """Stores a key of each length, in this order. Returns the address of nginx."""
        self.server = s = Server("--topic", "in=1", env={"LEAT_FAIL": fail})
        s.args.append(s.file("j.lua", JOB))
        self.enterContext(s)
        s.produce("in", *({"id": i, "url": f"{i:03}".ljust(n, "x")} for i, n in enumerate(lengths)))
        until("the rows", lambda: len(s.get("/q/j/links.json").json) == len(lengths))
        port = free_port()
        config = s.file("nginx.conf", CONFIG % (port, s.http, directives))
        nginx = subprocess.Popen([str(NGINX), "-p", s.folder, "-c", config, "-e", "stderr"])
        self.addCleanup(nginx.wait)
        self.addCleanup(nginx.terminate)

        def is_listening() -> bool:
            self.assertIsNone(nginx.poll())
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        until("nginx listens", is_listening)
        return f"127.0.0.1:{port}"

    def read_pages(self, address: str, query: str) -> list[Answer]:
        pages = [get(address, f"/q/j/{query}?limit=1")]
        while cursor := pages[-1].headers["Leat-Next"]:
            pages.append(get(address, f"/q/j/{query}?limit=1&after={cursor}"))
        self.assertEqual([p.status for p in pages], [200] * len(pages))
        self.assertEqual([p.json[0]["id"] for p in pages], list(range(len(pages))))
        return pages

    def test_pages_with_long_cursors_pass(self) -> None:
        lengths = [*range(100, 1300, 100), *range(1300, 1400, 5), *range(1400, 2701, 100), 3]
        self.assertEqual(len(self.read_pages(self.serve(lengths), "links")), len(lengths))
        for page in self.read_pages(self.server.http, "links")[:-1]:
            whole = f'<?limit=1&after={page.headers["Leat-Next"]}>; rel="next"'
            size = len("HTTP/1.1 200 OK\r\n\r\n") + sum(
                len(name) + len(value) + 4 for name, value in page.headers.items())
            self.assertLessEqual(size, 4096)
            if page.headers["Link"] != whole:  # only where it had to be shortened
                self.assertGreater(size - len(page.headers["Link"]) + len(whole), 4096 - 80)

    def test_a_client_that_follows_a_shortened_link_gets_an_error(self) -> None:
        proxy = self.serve([1500, 1500])
        link = get(proxy, "/q/j/links?limit=1").headers["Link"]
        self.assertEqual(link, '<?after=too-long-use-Leat-Next>; rel="next"')
        refused = get(proxy, "/q/j/links" + link[1:link.index(">")])
        self.assertEqual(refused.status, 400)
        self.assertIn("pass Leat-Next", refused.json["error"])

    def test_types_are_sent_beside_any_cursor(self) -> None:
        self.serve([*range(100, 2000, 200)])
        for page in self.read_pages(self.server.http, "wide"):
            self.assertEqual(page.headers["Leat-Types"], "integer;text" + ";decimal(10,2)" * 190)

    def test_the_longest_cursor_passes_with_the_documented_setting(self) -> None:
        proxy = self.serve([4080, 4080], "proxy_buffer_size 16k; proxy_buffers 8 16k;")
        headers = self.read_pages(proxy, "wide")[0].headers
        self.assertIn(headers["Leat-Next"], headers["Link"])

    def test_control_without_the_budget_nginx_refuses_a_page(self) -> None:
        proxy = self.serve([1500, 1500], fail="headers_without_budget")
        self.assertEqual(get(proxy, "/q/j/links?limit=1").status, 502)

    def test_commands_pass_with_lengths_and_with_chunks(self) -> None:
        # A filter makes nginx drop Content-Length, and send chunks.
        for directives in "", "sub_filter_types *; sub_filter absent unused;":
            proxy = self.serve([1500] * 200, directives)
            self.assertEqual(get(proxy, "/status").headers["Transfer-Encoding"],
                             "chunked" if directives else None)
            self.assertEqual(leat("query", "j", "links", "--all", "--json", "--http", proxy).out,
                             self.server.get("/q/j/links.json").body)
            self.assertEqual(json.loads(leat("status", "--json", "--http", proxy).out)["jobs"][0]
                             ["job"], "j")
            self.assertIn("no route or query", leat("query", "j", "x", "--http", proxy, code=1).err)


class Framing(unittest.TestCase):
    CHUNKED = b"HTTP/1.1 200 OK\r\ntransfer-encoding: Chunked\r\n\r\n"
    CHUNKS = b'08;a="b"\r\n[{"n":1}\r\nA\r\n,{"n":22}]\r\n0\r\nA: b\r\n\r\n'
    ROWS = b'[{"n":1},{"n":22}]'

    def ask(self, response: bytes, *words: str, closes: bool = True) -> Result:
        class Handler(socketserver.StreamRequestHandler):
            def handle(self) -> None:
                self.rfile.readline()
                http.client.parse_headers(self.rfile)
                self.wfile.write(response)
                if not closes:
                    self.rfile.read()

        with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
            thread = threading.Thread(target=server.serve_forever, args=(0.01,))
            thread.start()
            try:
                return leat(*(words or ("query", "j", "q", "--csv")), "--http",
                            f"127.0.0.1:{server.server_address[1]}", code=None)
            finally:
                server.shutdown()
                thread.join()

    def test_a_body_ends_at_its_last_chunk_its_length_or_the_close(self) -> None:
        sized = b"HTTP/1.1 200 OK\r\nContent-Length: 18\r\n\r\n" + self.ROWS
        for response, closes in (
            (self.CHUNKED + self.CHUNKS, False),
            (b"HTTP/1.1 103 Early Hints\r\nLink: </>\r\n\r\n" + self.CHUNKED + self.CHUNKS, False),
            (sized + b"more", False),
            (b"HTTP/1.0 200 OK\r\n\r\n" + self.ROWS, True),
        ):
            self.assertEqual(self.ask(response, closes=closes).out, "n\n1\n22\n", response)

    def test_a_truncated_body_is_an_error(self) -> None:
        cut = [self.CHUNKED + self.CHUNKS[:n] for n in range(len(self.CHUNKS))]
        cut.append(b"HTTP/1.1 200 OK\r\nContent-Length: 19\r\n\r\n" + self.ROWS)
        for response, words in [(r, ()) for r in cut] + [(r, ("status",)) for r in cut[-2:]]:
            done = self.ask(response, *words)
            self.assertEqual((done.code != 0, done.out), (True, ""), response)
            self.assertIn("broke off", " ".join(done.err.split()))

    def test_a_response_without_a_body_does_not_wait_for_the_close(self) -> None:
        for head in b"204 No Content", b"304 Not Modified\r\nContent-Length: 18":
            done = self.ask(b"HTTP/1.1 " + head + b"\r\n\r\n", closes=False)
            self.assertEqual((done.code, done.out), (1, ""), head)
            self.assertIn("JSON", done.err)

    def test_malformed_framing_is_an_error(self) -> None:
        chunks = (b"\r\n", b"-2\r\n", b"0x2\r\n", b"2\n[]", b"2\r\n[]]\r\n", b"2\r\r\n[]",
                  b"1" + b"0" * 16 + b"\r\n\r\n")
        heads = (b"Content-Length: -1", b"Transfer-Encoding: gzip, chunked")
        for response in (*(self.CHUNKED + x for x in chunks),
                         *(b"HTTP/1.1 200 OK\r\n" + x + b"\r\n\r\n[]" for x in heads)):
            done = self.ask(response)
            self.assertEqual((done.code, done.out), (1, ""), response)
            self.assertIn("check the proxy", " ".join(done.err.split()))


if __name__ == "__main__":
    main()
