# SPDX-License-Identifier: Apache-2.0
"""The console's shell, its shared components, and the Overview page.

Statistics are updated once a second while the tab is visible. 64-bit integers are shown exactly,
and the contents of records as plain text. The help has switches that disable the single-letter
shortcuts, and that replace the SQL editor with a plain text field.
"""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.sample_server import addresses, repair, workshop
from tests.e2e.console.selenium_browser import ConsoleTest, Keys
from tests.support.server import Server, main

UNCHANGED_JSON = [
    "0", "-0", "1.0", "1.50", "1e400", "1E+2", "0.1", "9007199254740993", "9223372036854775807",
    "-9223372036854775808", "true", "null", '""', r'"a\"\\"', r'"\ud800"', '"12 ]"', "[]", "{}",
    '[1,[2.0,{"a":null}]]', '{"b":1,"2":2,"1":3}', '{"a":1,"a":2}', '{"__proto__":{"x":1}}',
    '{"constructor":1,"toString":2,"text":3}']
NOT_JSON = ["", " ", "01", "1.", "-", "+1", "nul", "NaN", "[1,]", "[,1]", "[1 2]", "[", "{",
            "{a:1}", '{"a"}', '{"a":1,}', "{1:1}", '"a', r'"\x"', '"\n"', "1 1", "[]]",
            "[" * (1 << 20)]
CASES: dict[str, dict[str, Any]] = {
    "json": {
        "parse(' [1, 2.5]\\n')": [1, 2.5],
        "parse(JSON.stringify('\\n'.repeat(1e6))).length": 10**6,
        "stringify({a: [2n ** 63n], b: {}, c: undefined}, 1)":
            '{\n "a": [\n  9223372036854775808\n ],\n "b": {}\n}',
    },
    "plot": {
        "ticks(0, 0)": [0, 1],
        "ticks(0, 0.3)": [0, 0.1, 0.2, 0.3],
        "ticks(0, 1001)": [0, 500, 1000, 1500],
        "ticks(-7, 12)": [-10, -5, 0, 5, 10, 15],
        "timeTicks(0, 9e5).map((t) => t[1])": ["00:00", "00:05", "00:10", "00:15"],
        "timeTicks(0, 1e4).map((t) => t[1])": ["00:00:00", "00:00:05", "00:00:10"],
        "timeTicks(0, 864e6).map((t) => t[1])": ["1970-01-01", "1970-01-06", "1970-01-11"],
        "path([], Number, Number)": "",
        "path([5, 0, null, 7, NaN], Number, Number)": "M0 5h0L1 0M3 7h0",
        "path([5, undefined, 7], Number, Number)": "M0 5h0L2 7",
        "spread([50, 10, 52], 20)": [50, 10, 70],
        "spread([100, 100, 100], 20)": [60, 80, 100],
        "samples(undefined, 'in', 'a')": {"x": [], "y": []},
    },
    "format": {
        "count(-(2n ** 63n))": "-9,223,372,036,854,775,808",
        "count(null)": "–",
        "rate(999.7)": "1k",
        "bytes(1536)": "1.5 KiB",
        "duration(0.42)": "0.4 ms",
        "duration(18e4)": "3 min",
        "time(1500, true)": "1970-01-01 00:00:01.500",
        "time('never')": "never",
        "readTime('2026-01-02 12:00')": "2026-01-02T12:00:00.000Z",
        "readTime('1830')": None,
        "visible('a\\x1b\\u202e\\n')": "a\\u001b\\u202e\n",
    },
    "ui": {
        "prose('a `b` c`').map((part) => part.tag ?? part)": ["a ", "code", " c`"],
        "href('javascript:1')": "/console/javascript:1",
        "href('//elsewhere')": "/console///elsewhere",
    },
}

# Returns the texts whose contrast with their background is below the WCAG AA minimum.
LOW_CONTRAST = """
const canvas = new OffscreenCanvas(1, 1).getContext("2d", { willReadFrequently: true });
const luminance = (colours) => {
    for (canvas.fillStyle of colours) canvas.fillRect(0, 0, 1, 1);
    const [r, g, b] = [...canvas.getImageData(0, 0, 1, 1).data].map((v) => v / 255)
        .map((v) => (v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
};
const fills = (e) =>
    (e ? [...fills(e.parentElement), getComputedStyle(e).backgroundColor] : []);
return [...document.querySelectorAll("#console *")].filter((e) => {
    if (![...e.childNodes].some((node) => node.data?.trim()) || !e.checkVisibility()) return false;
    const ratio = luminance(fills(e)) / luminance([getComputedStyle(e).color]);
    return Math.max(ratio, 1 / ratio) < 4.5;
}).map((e) => e.textContent);
"""
OVERFLOW = "const e = document.documentElement; return e.scrollWidth - e.clientWidth"


class Shell(ConsoleTest):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(workshop())

    def part(self, name: str, expression: str, *args: Any) -> Any:
        """Evaluates an expression in which `m` is the module parts/NAME.js."""
        return self.browser.run(
            f"return import('/console/parts/{name}.js').then((m) => {expression})", *args)

    def test_json_plot_format_and_ui_functions(self) -> None:
        self.browser.open(self.server)
        for name, cases in CASES.items():
            results = self.part(name, f"[{', '.join('m.' + case for case in cases)}]")
            self.assertEqual(dict(zip(cases, results, strict=True)), cases)
        round_trip = """arguments[0].map((text) => {
            try { return m.stringify(m.parse(text)); } catch (e) { return e.detail.slice(0, 8); }
        })"""
        self.assertEqual(self.part("json", round_trip, UNCHANGED_JSON), UNCHANGED_JSON)
        self.assertEqual(self.part("json", round_trip, NOT_JSON), ["not JSON"] * len(NOT_JSON))

        words = ["a b", "k == 'x'", "$header.a == 'b'", '`"\\', "*", "~", "\x1b'\\", "a\nb"]
        shown = self.part("ui", "m.command(arguments[0]).children[0].children[0]", words)
        out = subprocess.check_output(["bash", "-c", f'leat() {{ printf "%s|" "$@"; }}; {shown}'])
        self.assertEqual(out.decode().split("|")[:-1], words)

    def test_the_overview_shows_problems_and_updates_keep_the_focus(self) -> None:
        b = self.browser
        b.open(self.server, "?sort=-Job")
        b.see("of 3 jobs running,", "h1")
        b.see("parked", ".problems")
        self.assertEqual([row[0] for row in b.rows("Jobs")],
                         ["weather v1", "repairs v1", "pageviews v1"])
        b.click("Skip to content")
        b.tab_to("weather v1")
        b.press(Keys.DOWN)
        before = b.rows("Jobs")[1][6]
        repair(self.server, 50, 9000)
        b.wait("the parked count changes", lambda: b.rows("Jobs")[1][6] != before)
        self.assertRegex(b.focused(), "^repairs v1")
        b.press(Keys.ENTER)
        self.assertEqual(b.address(), "jobs/repairs")
        b.press("go")
        b.see("of 3 jobs running,", "h1")

    def test_the_keyboard_enters_a_table_and_leaves_a_field(self) -> None:
        b = self.browser
        b.open(self.server)
        b.tab_to("Help")
        b.press("g", "g")
        b.see("billing", "main td")
        b.wait("the page has the focus", lambda: b.run("return !!document.querySelector("
                                                       "'main:focus')"))
        b.press(Keys.DOWN, Keys.ENTER)
        b.see("Reset selected partitions")
        b.press("/")
        self.assertEqual(b.focused(), "Time (UTC)")
        b.press(Keys.ESCAPE, "g", "t")
        b.see("Topics", "h1")

    def test_a_point_between_gaps_is_drawn_as_a_dot(self) -> None:
        self.browser.open(self.server)
        dots = self.part("plot", """import("/console/parts/html.js").then(({ patch }) => {
            const stage = document.createElement("div"), y = [1, 1, null, 0, null];
            patch(stage, [m.plot({ x: [0, 1, 2, 3, 4], time: false, lines: [{ y }] })]);
            return stage.querySelector(".dots").getAttribute("d");
        })""")
        self.assertEqual(dots, "M75 100h0")

    def test_the_first_page_is_small_and_a_session_ends_with_the_server(self) -> None:
        b, server = self.browser, self.enterContext(Server())
        b.open(server)
        b.see("No jobs yet.")
        sizes = b.run("""return Object.fromEntries(performance.getEntries()
            .filter((e) => "transferSize" in e).map((e) => [e.name, e.transferSize]))""")
        self.assertLess(len(sizes), 25, "the stream is one more request")
        self.assertLessEqual(sum(sizes.values()), 60_000)
        b.click("Read-only")
        b.see("To make changes, run leat console in the server's directory", "dialog")
        b.open(server, login=True)
        self.assertNotIn("Read-only", b.text())
        server.kill()
        b.see("No response since")
        server.start()
        b.see("Read-only")

    def test_a_session_is_shared_with_existing_and_new_tabs(self) -> None:
        b = self.browser
        b.open(self.server, "groups/billing")
        b.click("All partitions")
        b.fill("Time (UTC)", "-1h")
        b.click("Preview")
        b.see("This page is read-only", "dialog")
        with b.other_tab():
            b.open(self.server, login=True)
        b.gone("This page is read-only")
        b.click("Preview")
        b.see("Reset billing", "dialog")
        with b.other_tab():
            b.open(self.server)
            b.gone("Read-only", "header")
            self.assertEqual(b.run("return localStorage.length"), 0)

    def test_an_overview_row_shows_the_time_per_batch_and_links_to_sql(self) -> None:
        b = self.browser
        b.open(self.server, "?sort=-Job")
        history = {"series": [{"of": "step", "name": "weather", "values": [7, 42, None]}]}
        self.part("page", """{
            const { get } = m.Page.prototype, [data] = arguments;
            m.Page.prototype.get = function (path, query, every) {
                return query?.of?.includes("step") ? { data }
                    : get.call(this, path, query, every);
            };
        }""", history)
        b.wait("the last batch is shown", lambda: b.rows("Jobs")[0][8] == "42 ms")
        b.click("Query")
        b.click("Write SQL")
        b.fill("SQL", "select 1")
        self.assertEqual(b.run("""return [...document.querySelectorAll(".editor *")]
            .filter((e) => getComputedStyle(e).outlineStyle !== "none").length"""), 1)
        b.click("Save as a named query")
        b.see("examples/weather/job.lua. leat run reloads it", "dialog")

    def test_a_server_without_a_broker_points_to_the_external_cluster(self) -> None:
        b = self.browser
        job = self.server.file("far.lua", 'job "far" { version = 1 } from "far" :to "near"')
        server = self.enterContext(Server(job, "--kafka", self.server.address))
        b.expect_status(501)
        for address in ("topics", "topics/workshop.orders", "groups", "groups/billing"):
            b.open(server, address)
            b.see(f"on the Kafka cluster {self.server.address}.", "main")
            self.assertNotIn("`", b.text("main"))

    def test_help_and_toggles(self) -> None:
        b = self.browser
        b.open(self.server, "help#late-record")
        b.see("A record is late if")
        self.assertNotIn("`", b.text(".help nav"))
        b.click("from")
        b.see("Reads a topic.")
        b.press("go?")
        b.fill("Search the help", "flatmap")
        b.wait("the operator is first", lambda: b.text("article").startswith("flatmap"))
        self.assertEqual(b.unnamed(), [])
        b.press(Keys.ESCAPE)
        for name in ("Local", "Dark", "24 h"):
            b.click(name)
        self.assertEqual(b.address(), "?range=24h")
        b.open(self.server)
        self.assertEqual(b.text("[aria-pressed=true]"), "24 h\nLocal (GMT+5:30)\nDark")
        self.assertEqual(self.part("format", "[m.time(0), m.readTime('1970-01-01 05:30')]"),
                         ["1970-01-01 05:30:00", "1970-01-01T00:00:00.000Z"])

    def test_the_editor_submits_all_typed_text_with_and_without_codemirror(self) -> None:
        b = self.browser
        b.open(self.server)
        built = bool(self.server.get("/console/codemirror.js").body)
        for setting in ("off", "on"):
            b.run(f"localStorage.editor = {json.dumps(setting)}")
            self.part("editor", """void (window.sql = m.editor(
                { label: "SQL", run: (text) => (window.ran = text) }))""")
            self.part("ui", "void m.modal({ title: 'Try', body: sql.view })")
            b.fill("SQL", "select")
            b.keyboard().send_keys(f" '{setting}'").key_down(Keys.CONTROL).send_keys(
                Keys.ENTER).key_up(Keys.CONTROL).perform()
            self.assertEqual(b.run("return ran"), f"select '{setting}'")
            self.assertEqual(b.text(".cm-keyword"), "select" if built and setting == "on" else "")
            b.tab_to("Close")
            b.press(Keys.ENTER)

    def test_every_page_is_readable_fits_400_pixels_and_outlives_the_server(self) -> None:
        b = self.browser
        b.open(self.server)
        b.expect_status(503)  # the server responds 503 while a job is starting
        # Shortens the 2 s reconnect delay.
        b.run("const wait = setTimeout; setTimeout = (f, ms) => wait(f, Math.min(ms, 100))")
        for address in addresses(b):
            b.run("history.pushState(null, '', arguments[0]); dispatchEvent(new Event('popstate'))",
                  "/console/" + address)
            b.settle()
            b.gone("Stop", "main button")  # an interrupted search does not resume automatically
            self.assertEqual(b.text("main [role=alert]"), "", address)
            for width, dark in ((1280, False), (400, True)):
                b.viewport(width, dark)
                self.assertEqual((b.run(LOW_CONTRAST), b.run(OVERFLOW)), ([], 0), address)
            self.assertEqual(b.unnamed(), [], address)
            headings = set(b.text("main :is(h2, th)").split("\n"))
            self.server.kill()
            b.see("No response since")
            self.assertLessEqual(headings, {"", *b.text(".stale :is(h2, th)").split("\n")}, address)
            self.server.start()
            self.server.settled("weather")
            self.server.settled("repairs")
            b.gone("No response since")
            b.gone("The server is not responding")


if __name__ == "__main__":
    main()
