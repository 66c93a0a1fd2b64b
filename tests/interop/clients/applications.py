#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the blog's generated client, and the programs of docs/jobs/applications.md as printed."""

import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import Browser
from tests.install import downloads
from tests.interop.clients import client_commands
from tests.interop.clients.typescript_client import compile_client
from tests.support.server import ROOT, Server, leat, main

BLOG = ROOT / "examples/blog"
# A site whose session cookie is the user's id. It prints its port.
SITE = """
import { createServer } from "node:http";
const site = createServer(gateway((request) => request.headers.cookie?.split("=")[1]));
site.listen(0, "127.0.0.1", () => console.log(site.address().port));"""


class Blog(Server):
    def __init__(self):
        super().__init__(str(BLOG / "blog.lua"))

    def site_token(self):
        scopes = "--command", "blog", "--query", "blog"
        return leat("token", "add", "site", *scopes, "--data", self.data).out.strip()

    def send(self, path, **body):
        reply = self.request("POST", f"{path}?wait=60000", body)
        assert reply.status == 200, reply.body

    def publish(self, slug, me):
        self.send("/articles", id=slug, me=me, title=slug, body="", tags=["bread"])

    def compile(self, source):
        return compile_client(source, self.get("/openapi.json").body, Path(self.folder, "client"))


class Example(unittest.TestCase):
    def test_nothing_is_warned_of_or_cast(self):
        leat("check", "--strict", BLOG / "blog.lua")
        self.assertNotIn("leat: allow", (BLOG / "blog.lua").read_text())
        self.assertNotRegex((BLOG / "client.ts").read_text(), r"\b(as|any)\b|[\w)\]]!|@ts-")

    def test_the_client_prints_what_the_readme_shows(self):
        shown = (BLOG / "README.md").read_text().split('"$TOKEN"\n')[1].removesuffix("```\n")
        with Blog() as s:
            client = [*s.compile(BLOG / "client.ts"), f"http://{s.http}", s.site_token()]
            self.assertEqual(subprocess.check_output(client, text=True), shown)


class Page(unittest.TestCase):
    def setUp(self):
        self.blog = s = self.enterContext(Blog())
        self.env = {**os.environ, "TOKEN": s.site_token()}
        s.send("/users", id="u1", name="ann")
        s.send("/users", id="u2", name="NA")
        s.send("/users/u1/follow", me="u2")
        s.send("/users/u2/follow", me="u1")
        for slug, me in ("wheat", "u1"), ("spelt", "u1"), ("rye", "u1"), ("oat", "u2"):
            s.publish(slug, me)

    def code(self, language, page="applications"):
        text = (ROOT / f"docs/jobs/{page}.md").read_text().replace("127.0.0.1:8080", self.blog.http)
        over_http = text.partition("\n## SQLite tools\n")[0]  # sqlite_tools.py runs the rest
        return re.findall(rf"(?ms)^```{language}\n(.*?)^```", over_http)

    def output(self, *command):
        return subprocess.check_output(command, env=self.env, text=True).splitlines()

    def test_python_and_pandas(self):
        paging, export = self.code("python")
        printed = self.output(sys.executable, "-c", paging)
        self.assertEqual(printed, ["oat NA", "rye ann", "spelt ann", "wheat ann"])
        printed = self.output(downloads.path("pandas") / "bin/python", "-c", export)
        self.assertEqual(printed, ["{'NA': 1, 'ann': 3}"])

    def test_duckdb(self):
        printed = self.output(*client_commands.duckdb(), "-csv", "-c", *self.code("sql"))
        self.assertEqual(printed[-2:], ["NA,1", "ann,3"])

    def test_typescript(self):
        client = self.blog.compile(self.blog.file("page.ts", *self.code("ts")))
        self.assertEqual(self.output(*client), ["ann 1"])

    def start_site(self, gateway):
        command = ["node", "--input-type=module", "--eval", gateway + SITE]
        site = self.enterContext(subprocess.Popen(command, env=self.env, stdout=subprocess.PIPE))
        self.addCleanup(site.kill)
        return f"http://127.0.0.1:{int(site.stdout.readline())}/"

    def test_a_browser_gets_only_its_own_feed(self):
        gateway, paging = self.code("js")
        live = self.code("js", "live-queries")[0].replace("/q/game/best", "/my/feed")
        browser = Browser()

        def fetch(path, part="status"):
            return browser.run(f"return fetch(arguments[0]).then((r) => r.{part})", path)

        def slugs(rows):
            return [row["slug"] for row in rows or []]

        def await_live(*wanted):
            browser.wait(str(wanted), lambda: slugs(browser.run("return window.got")) == [*wanted])

        browser.driver.get(self.start_site(gateway))
        self.assertEqual(fetch("/my/feed?me=u2"), 401)
        browser.run("document.cookie = 'session=u2'")
        first = browser.run(paging + "return feedPage()")
        last = browser.run(paging + "return feedPage(arguments[0])", first["next"])
        self.assertEqual(slugs(first["rows"] + last["rows"]), ["rye", "spelt", "wheat"])
        self.assertIsNone(last["next"])

        browser.run("document.cookie = 'session=u1'")
        self.assertEqual(slugs(fetch("/my/feed?me=u2", "json()")), ["oat"])
        self.assertEqual(fetch(f"/my/feed?after={first['next']}"), 400)
        self.assertEqual(fetch("/my/feed?limit=1%26me=u2"), 400)
        self.assertEqual(fetch("/q/blog/feed?me=u2"), 404)

        browser.run("const show = (rows) => window.got = rows;" + live)
        await_live("oat")
        self.blog.publish("millet", "u1")
        self.blog.publish("barley", "u2")
        await_live("barley", "oat")
        self.blog.send("/articles/oat/delete", me="u2")
        await_live("barley")

        # The negative control: a gateway that passes all parameters on serves the other feed.
        careless = gateway.replace(", me }", ", me, ...Object.fromEntries(url.searchParams) }")
        browser.driver.get(self.start_site(careless))
        self.assertIn("rye", slugs(fetch("/my/feed?me=u2", "json()")))
        browser.wait("no stream", lambda: self.blog.get("/v1/live").json["subscribers"] == 0)


if __name__ == "__main__":
    main()
