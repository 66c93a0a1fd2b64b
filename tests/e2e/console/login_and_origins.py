#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the console with TLS and logins, and that a page of another origin can do nothing."""

import http.server
import json
import re
import ssl
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import ConsoleTest
from tests.support.secured_server import password_of
from tests.support.server import free_port, main
from tests.support.two_teams_server import TwoTeams

# Sends each request as a script would, with and without CORS. Returns those that it could read.
SEND_ALL = """
const [requests, token] = arguments, read = [];
return (async () => {
    for (const [method, url, body] of requests) {
        const headers = { "Content-Type": "application/json", Authorization: `Bearer ${token}` };
        const ways = [{}, { headers }];
        if (method === "GET" || method === "POST") ways.push({ mode: "no-cors" });
        for (const way of ways) {
            const response = await fetch(url, { method, body, credentials: "include", ...way })
                .catch(() => null);
            if (response?.status) read.push(url);
        }
    }
    return read;
})();
"""


class BlankPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<title>another origin</title>")

    def log_message(self, *_):
        pass


class Secured(ConsoleTest):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(TwoTeams()).fill()

    def setUp(self):
        self.browser.driver.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": True})
        self.browser.driver.execute_cdp_cmd("Network.clearBrowserCookies", {})
        self.browser.expect_status(401, 403)

    def open(self, address=""):
        self.browser.driver.get(f"{self.server.url}/console/{address}")

    def log_in(self, user, secret):
        self.browser.fill("User", user)
        self.browser.fill("Password or token", secret)
        self.browser.click("Log in")

    def test_a_user_logs_in_works_and_is_logged_out_with_its_credential(self):
        b, s = self.browser, self.server
        s.add_user("zoë", "--read", "shop*")
        self.open("jobs")
        b.see("Enter your user name and password")
        self.log_in("zoë", "wrong")
        b.see("the user name or the password is wrong")
        self.log_in("zoë", password_of("zoë"))
        b.see("User:zoë", "header")
        b.see("shop", "main")
        b.see("Read-only", "header")
        self.assertNotIn("vault", b.text())
        self.open("jobs/shop/data?sql=1")
        b.fill("SQL", "select upper(id) from orders")
        b.click("Run")
        b.see("SHOP-ORDER", "main")
        b.click("orders")
        b.see("shop-order", "main")
        self.open("topics/vault.in")
        b.see("User:zoë may not", "main")
        s.leat("user", "remove", "zoë")
        b.see("Enter your user name and password")

    def test_a_token_logs_in_and_out(self):
        b = self.browser
        self.open()
        self.log_in("", self.server.add_token("writer", "--produce", "shop.in"))
        b.see("Token:writer does not have the scope read", "main")
        b.click("Log out")
        b.see("Enter your user name and password")

    def serve_blank_page(self):
        """Serves a page on another port of the same host, to which the browser sends the cookie."""
        other = http.server.ThreadingHTTPServer(("127.0.0.1", free_port()), BlankPage)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*map(self.server.tls_file, ("server.pem", "server.key")))
        other.socket = context.wrap_socket(other.socket, server_side=True)
        threading.Thread(target=other.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(other.server_close)
        self.addCleanup(other.shutdown)
        return f"https://127.0.0.1:{other.server_port}/"

    def successes(self):
        """Counts the responses below 400 by route. Those of this request are left out."""
        series = r'leat_http_requests_total\{route="([^"]+)",code="([123]..)"\} (\d+)'
        found = re.findall(series, self.server.must("GET", "/metrics").body)
        return sorted(row for row in found if row[0] != "GET /metrics")

    def test_a_page_of_another_origin_can_use_no_route(self):
        b, s = self.browser, self.server
        b.driver.get(s.leat("console", "--print").out.strip())
        b.see("User:leat", "header")
        b.see("vault", "main")
        b.driver.get(self.serve_blank_page())
        requests = []
        for path, routes in s.must("GET", "/openapi.json").json["paths"].items():
            names = {"job": "shop", "topic": "shop.in"}
            url = s.url + re.sub(r"\{(\w+)\}", lambda m, n=names: n.get(m[1], "0"), path)
            for verb, route in routes.items():
                body = None if verb == "get" else json.dumps({"value": 1})
                if route.get("x-leat-scope") != "none":
                    requests.append((verb.upper(), url, body))
        before = self.successes()
        self.assertEqual(b.run(SEND_ALL, requests, s.token), [])
        self.assertEqual(self.successes(), before)
        refusals = 'leat_http_requests_total{route="POST /v1/topics/:topic/records",code="403"}'
        self.assertIn(refusals, s.must("GET", "/metrics").body, "the requests have arrived")
        b.log_errors()  # the browser reports each request that it has blocked


if __name__ == "__main__":
    main()
