#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Drives the blog's static page, and the code of docs/jobs/browser.md, on an origin of their own.

The files are copied with free ports instead of their fixed ones. No proxy is involved.
"""

import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import ConsoleTest
from tests.support.server import ROOT, Server, free_port, main, until
from tests.support.silence import noise

MARKUP = "<i>slowly</i> & <b>well"
# Returns the status of a request from the page, or the name of the error that hides it.
FETCH = """const [url, options] = arguments;
return fetch(url, { headers: { Authorization: `Bearer ${sessionStorage.token}` }, ...options })
    .then((response) => response.status, (error) => error.name)"""


def is_listening(port):
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


class Site(ConsoleTest):
    def setUp(self):
        self.server = Server(command="run")
        self.addCleanup(self.server.close)
        self.ports = {"8080": self.server.http_port, "5173": free_port(), "9000": free_port()}
        self.blog = Path(shutil.copytree(ROOT / "examples/blog", Path(self.server.folder, "blog")))
        for name in ("leat.lua", "identity_provider.py", "site/site.js"):
            (self.blog / name).write_text(self.with_ports((self.blog / name).read_text()))
        self.page, self.leat = self.with_ports("127.0.0.1:5173"), f"http://{self.server.http}"
        self.start_python("9000", self.blog / "identity_provider.py")
        self.start_python("5173", "-m", "http.server", str(self.ports["5173"]), "--bind",
                          "127.0.0.1", "--directory", self.blog / "site")

    def with_ports(self, text):
        return re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda m: str(self.ports[m[0]]), text)

    def start_python(self, port, *args):
        process = self.enterContext(subprocess.Popen(
            [sys.executable, *args], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.addCleanup(process.kill)
        until(f"{args} listens", lambda: is_listening(self.ports[port]))

    def start_leat(self, settings):
        self.server.args.append(str(settings))
        self.server.start()

    def sign_in(self, user):
        b = self.browser
        b.driver.get(f"http://{self.page}/")
        b.click("Sign in")
        b.fill("User", user)
        b.click("Continue")
        b.see(f"Signed in as {user}.")

    def publish(self, title, text):
        b = self.browser
        b.fill("Title", title)
        b.fill("Text", text)
        b.click("Publish")
        b.see(title, "#latest")
        b.wait("the form is empty", lambda: not b.run("return document.forms[0].body.value"))

    def await_marks(self, *words):
        b = self.browser
        b.wait(f"{words} are marked", lambda: b.text("#found mark").split() == [*words])

    def test_users_sign_in_write_follow_and_search(self):
        b = self.browser
        self.start_leat(self.blog / "leat.lua")
        self.sign_in("ann")
        self.publish("On rye", f"Knead {MARKUP}, then wait.")
        with b.other_tab():
            self.sign_in("<b>bob</b>")
            b.click("Follow ann")
            b.see("On rye by ann, likes: 0", "#feed")
            b.click("Like")
            b.see("On rye by ann, likes: 1", "#feed")
            self.publish("<i>Oats</i>", "Walk away.")
            self.assertNotIn("Oats", b.text("#feed"))

        # Ann's tab has only listened. Her feed is her own, and stays live through a restart.
        b.see("<i>Oats</i> by <b>bob</b>", "#latest")
        b.see("On rye by ann, likes: 1", "#latest")
        self.assertEqual(b.text("#feed"), "")
        b.expect_status(503)
        self.server.terminate()
        self.server.start()
        b.click("Follow <b>bob</b>")
        b.see("<i>Oats</i>", "#feed")
        self.assertNotIn("On rye", b.text("#feed"))

        b.fill("Search", "wa")
        b.wait("both are found", lambda: sorted(b.text("#found mark").split()) == ["Walk", "wait"])
        b.press("i")
        self.await_marks("wait")
        self.assertEqual(b.text("#found"), f"On rye: Knead {MARKUP}, then wait.")
        b.fill("Search", '"slowly (KNEAD')
        self.await_marks("Knead", "slowly")
        b.fill("Search", "")
        self.await_marks()
        self.assertEqual((b.text("i"), b.text("#problem")), ("", ""))
        self.assertEqual(noise(self.server.trace()), [])

    def test_the_page_reaches_nothing_else(self):
        b = self.browser
        self.start_leat(self.blog / "leat.lua")
        self.sign_in("ann")
        for path, options, outcome in (("/articles/feed", {}, 200),
                                       ("/articles/feed?me=bob", {}, 400),
                                       ("/articles/feed", {"headers": {}}, 401),
                                       ("/q/blog/archive.csv", {}, 403),
                                       ("/articles/feed", {"credentials": "include"}, "TypeError"),
                                       ("/v1/topics", {}, "TypeError")):
            self.assertEqual(b.run(FETCH, self.leat + path, options), outcome, (path, options))

        b.run("sessionStorage.token = sessionStorage.token.slice(0, -8) + 'A'.repeat(8)")
        b.driver.refresh()
        b.see("Please sign in again.")
        b.expect_status(409)  # she is registered already
        self.sign_in("ann")

        token = b.run("return sessionStorage.token")
        b.driver.get(f"http://{self.page.replace('127.0.0.1', 'localhost')}/")
        b.run("sessionStorage.token = arguments[0]", token)
        self.assertEqual(b.run(FETCH, f"{self.leat}/articles/feed", {}), "TypeError")
        b.expect_status(400, 401, 403)
        blocked = [m for m in b.log_errors() if "net::ERR_FAILED" not in m]
        self.assertEqual(["blocked by CORS policy" in m for m in blocked], [True] * 3, blocked)

    def test_the_code_of_the_guide(self):
        b = self.browser
        guide = self.with_ports((ROOT / "docs/jobs/browser.md").read_text())
        job, settings, write, watch, roles = re.findall(r"(?ms)^```(?:lua|js)\n(.*?)^```", guide)
        self.server.file("notes.lua", job + roles)
        self.start_leat(self.server.file("leat.lua", settings))
        b.driver.get(self.with_ports("http://127.0.0.1:9000/token?user=ann"))
        token = b.text()
        b.driver.get(f"http://{self.page}/")

        def start(code, name):
            b.run(f"""const token = arguments[0];
                      const show = (rows) => window.{name} = rows.map((row) => row.body);
                      (async () => {{ {code} }})()""", token)

        def await_shown(name, *wanted):
            b.wait(f"{name} is {wanted}", lambda: b.run(f"return window.{name}") == [*wanted])

        start(watch, "live")
        await_shown("live")
        start(write, "read")
        await_shown("read", "Feed the starter.")
        await_shown("live", "Feed the starter.")
        as_ann = self.server.request("GET", "/q/notes/all", None,
                                     {"Authorization": f"Bearer {token}"})
        self.assertEqual(as_ann.json, [])  # her token has no roles
        b.expect_status(404)  # the provider has no icon


if __name__ == "__main__":
    main()
