#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The site of `make site` has every page, rendered and with live links, and its search works."""

import functools
import html
import os
import re
import subprocess
import sys
import tempfile
import threading
import unittest
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import unquote

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import Browser
from tests.support.server import ROOT, main, until

# What a paragraph has if a table, a list, a code block or a link was not recognized.
MARKDOWN = re.compile(r"\| --- \||^ *(?:-|\d\.) \S|```|\]\(", re.M)


def faults_of(pages: dict[Path, str]) -> list[str]:
    anchors = {path: set(re.findall(r' id="([^"]+)"', text)) for path, text in pages.items()}
    faults = []
    for path, text in pages.items():
        article = text.partition("<article")[2].partition("</article>")[0]
        for link, anchor in re.findall(r' (?:href|src)="(?!\w+:)([^"#]*)#?([^"]*)"', article):
            target = Path(os.path.normpath(path.parent / unquote(link))) if link else path
            is_there = target in pages or target.is_file()
            if not is_there or (anchor and unquote(anchor) not in anchors[target]):
                faults.append(f"{path}: dead link to {link}#{anchor}")
        prose = html.unescape(re.sub(r"(?s)<code.*?</code>|<!--.*?-->|<[^>]*>", "x", article))
        faults += [f"{path}: {prose[found.start():][:60]!r} is not rendered"
                   for found in MARKDOWN.finditer(prose)]
    return faults


class Quiet(SimpleHTTPRequestHandler):
    def log_message(self, *arguments):
        pass


class Site(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.site = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        subprocess.run([ROOT / "cmake/site/build.py", cls.site], check=True)
        cls.pages = {path: path.read_text() for path in cls.site.rglob("*.html")}

    def test_the_navigation_has_every_page_of_the_manual(self):
        linked = set(re.findall(r'<a href="([^"]+)" class="md-nav__link',
                                self.pages[self.site / "index.html"]))
        for page in ROOT.glob("docs/**/*.md"):
            name = str(page.relative_to(ROOT).with_suffix(".html")).replace("README", "index")
            self.assertIn(name, linked)

    def test_links_lead_somewhere_and_no_markdown_is_left(self):
        self.assertEqual("\n".join(faults_of(self.pages)), "")

    def test_a_faulty_page_is_detected(self):
        for body in ('<a href="nothing.html">', '<a href="#nothing">', "<p>a list:\n- item</p>"):
            faults = faults_of({self.site / "x.html": f"<article>{body}</article>"})
            self.assertEqual(len(faults), 1, faults)

    def test_the_search_finds_a_section_without_other_hosts(self):
        handler = functools.partial(Quiet, directory=self.site)
        server = self.enterContext(ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        browser = Browser()
        browser.driver.get(f"http://127.0.0.1:{server.server_port}/index.html")
        browser.driver.find_element("name", "query").send_keys("idle partitions")
        results = "return [...document.querySelectorAll('.md-search-result a')].map((a) => a.href)"
        wanted = re.compile("docs/jobs/time.*#idle-partitions")
        until("the section is found", lambda: any(map(wanted.search, browser.run(results))), 300)
        self.assertEqual(browser.driver.get_log("browser"), [])


if __name__ == "__main__":
    main()
