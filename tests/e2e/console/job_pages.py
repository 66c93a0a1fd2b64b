# SPDX-License-Identifier: Apache-2.0
"""The job pages: the operator graph, "Try a record" and the Changes tab."""

import json
import shlex
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import ConsoleTest, Keys
from tests.support.record_diagnosis_fixture import ALARMS, CASES, ON_RECORD, order, planted, send
from tests.support.server import ROOT, Server, leat, main

RESULT = ".try .note"

# Graph layout cases: the inputs of each node, and the expected [row, column] of each node.
LAYOUTS: dict[str, Any] = {
    "a chain": ([[], [0], [1]], [[0, 0], [1, 0], [2, 0]]),
    "a fork": ([[], [0], [0], [2]], [[0, 0], [1, 0], [1, 1], [2, 1]]),
    "a join": ([[], [], [0, 1]], [[0, 0], [0, 1], [1, 0]]),
    "a stream joined with itself": ([[], [0, 0]], [[0, 0], [1, 0]]),
    "a second source beside a fork": ([[], [0], [0], [], [3]],
                                      [[0, 0], [1, 0], [1, 1], [0, 2], [1, 2]]),
    "a line that skips a row": ([[], [0], [1, 0], [0]], [[0, 0], [1, 0], [2, 0], [1, 2]]),
}

# The join's results are written back to the table that it reads.
READERS = """
job "readers"
local teams = table "teams" [[ id text primary key ]]
local people = table "people" [[ id text primary key, team text, teams text ]]
from "teams" :into(teams)
from "people" :join(people, { on = "id", as = "old", kind = "left" }) :into(people)
view "roster" [[ select p.id from (select * from people) p, teams t where t.id = p.team ]] {
  materialized = true, key = "id" }
view "sizes" [[ select team, teams from people where id in (select id from "roster") ]]
"""

# Renders each plan, and lists overlapping boxes, identical edges and edges that cross a box.
OVERLAPS = """
const { graph } = await import("/console/parts/graph.js");
const { patch } = await import("/console/parts/html.js");
const stage = document.body.appendChild(document.createElement("div")), found = [];
for (const [name, nodes] of Object.entries(arguments[0])) {
    patch(stage, [graph(nodes, (i) => ({ texts: [nodes[i].id, "", ""] }))]);
    const origin = stage.querySelector("svg").getBoundingClientRect();
    const boxes = [...stage.querySelectorAll("g")].map((g) => g.getBoundingClientRect());
    const paths = [...stage.querySelectorAll("path")];
    const meet = (a, b) =>
        a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
    if (boxes.length !== nodes.length ||
        boxes.some((a) => boxes.some((b) => a !== b && meet(a, b))))
        found.push(name + ": boxes");
    if (new Set(paths.map((p) => p.getAttribute("d"))).size < paths.length)
        found.push(name + ": lines");
    for (const path of paths)
        for (let i = 0; i <= 20; i++) {
            const { x, y } = path.getPointAtLength(path.getTotalLength() * i / 20);
            if (boxes.some((b) => meet(b, new DOMRect(origin.x + x, origin.y + y))))
                found.push(name + ": a line under a box");
        }
}
stage.remove();
return found;
"""


class Jobs(ConsoleTest):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(planted())

    def test_try_explains_why_each_sample_record_had_no_effect(self) -> None:
        b = self.browser
        for code, (job, topic, offset) in CASES.items():
            if b.address().startswith(f"jobs/{job}?topic={topic}&"):
                b.fill("Value, or partition@offset", f"0@{offset}")
                b.click("Try")
            else:
                b.open(self.server, f"jobs/{job}?topic={topic}&partition=0&offset={offset}")
            b.see(f"leat try {job} {topic}:0@{offset}")
            b.see("recorded" if code in ON_RECORD else "with the current state", RESULT)
            self.assertEqual(b.text(RESULT + " .badge"), code.replace("-", " "))

    def test_the_reason_is_found_by_keyboard_alone(self) -> None:
        b = self.browser
        b.open(self.server)
        b.press("g", "j")
        b.see("Jobs", "h1")
        b.tab_to("shop")
        b.press(Keys.ENTER)
        b.see("Try a record")
        b.press("/", "o1", Keys.ENTER)
        b.see("where in line 12 drops it", RESULT)
        b.see("where cents > 0", ".try .facts")
        self.assertEqual(b.text(".beside h2"), "Try a record\nOperators", "tab order")
        b.tab_to("where cents > 0")
        b.press(Keys.ENTER)
        b.see(':where "cents > 0"', ".panel mark")
        b.press(Keys.ESCAPE)
        b.see("filtered", RESULT)
        self.assertIn("where cents > 0", b.focused())

    def test_a_typed_record_is_shown_exactly_and_its_command_works(self) -> None:
        b = self.browser
        b.viewport(width=400, dark=True)
        b.open(self.server, "jobs/shop")
        b.see("1 parked, 1 skipped", ".graph")
        b.fill("Value, or partition@offset", json.dumps(order("<script>'", big=2**63 - 1)))
        b.click("Try")
        b.see("adds row \"<script>'\" of orders", RESULT)
        b.see("9223372036854775807", ".try .facts")
        self.assertLessEqual(b.run("return document.documentElement.scrollWidth"), 400)
        words = shlex.split(b.text(".try .command code"))
        self.assertIn("adds row", leat(*words[1:], "--data", self.server.data).out)

    def test_the_graph_layout_has_no_overlaps(self) -> None:
        b = self.browser
        b.open(self.server, "jobs/visits?open=3")
        b.see("2024-06-05 10:00:00", ".panel")
        plans = {}
        for name, (inputs, boxes) in LAYOUTS.items():
            plans[name] = [{"id": name, "inputs": [[i, "main"] for i in of]} for of in inputs]
            self.assertEqual(b.run("return import('/console/parts/graph.js')"
                                   ".then((m) => m.layout(arguments[0]).boxes)", plans[name]),
                             boxes, name)
        for job in ROOT.glob("examples/*/job.lua"):
            plans[job.parent.name] = json.loads(leat("explain", job, "--json").out)["nodes"]
        self.assertEqual(b.run(f"return (async () => {{{OVERLAPS}}})()", plans), [])

    def test_charts_come_first_and_tables_lead_to_their_readers(self) -> None:
        b, server = self.browser, Server(command="run")
        server.args.append(server.file("readers.lua", READERS))
        self.enterContext(server)
        job = server.get("/v1/jobs/readers").json
        names = [box.get("name") or job["nodes"][box["node"]]["kind"] for box in job["graph"]]
        self.assertCountEqual(
            [f"{names[i]} > {name}" for name, box in zip(names, job["graph"], strict=True)
             for i, _ in box["inputs"]],
            ["from > into", "into > teams", "from > join", "people > join", "join > into",
             "people > roster", "teams > roster", "people > sizes", "roster > sizes"])
        b.open(server, "jobs/readers")
        b.see("materialized view", ".graph")
        self.assertTrue(b.run("return document.querySelector('.plot, .graph').matches('.plot')"))
        plans = {"readers": [{"id": "box", **box} for box in job["graph"]]}
        self.assertEqual(b.run(f"return (async () => {{{OVERLAPS}}})()", plans), [])
        b.tab_to("roster")
        b.press(Keys.ENTER)
        b.see("roster has no rows")

    def test_a_broken_job_file_is_fixed_changed_and_reloaded(self) -> None:
        b, server = self.browser, Server("--topic", "heat=1")
        file = server.file("alarms.lua", ALARMS.replace(":where", ":were"))
        server.args.append(file)
        self.enterContext(server)
        # The page polls the broken job by its file name, which returns 404 once the job has loaded.
        b.expect_status(404)
        b.open(server, "jobs", login=True)
        b.click(file)
        b.see(":were", "mark")
        server.file("alarms.lua", ALARMS)
        b.click("Changes")
        b.click("Apply now")
        b.see("where degrees > 90", ".graph")
        send(server, "heat", {"id": "oven", "degrees": 85})
        server.settled("alarms")
        server.file("alarms.lua", ALARMS.replace("90", "80"))
        b.click("Changes")
        b.see("A rebuild reads up to 1 record.")
        b.click("Apply from now on")
        b.see("Existing rows are not recomputed", "dialog")
        b.press("alarms", Keys.ENTER)
        b.see("No pending changes.")
        self.assertIn("degrees > 80", str(b.rows("Applied changes")))

    def test_a_possible_wrong_result_is_shown_and_leads_to_its_explanation(self) -> None:
        b, server = self.browser, Server("--topic", "people=1", "--topic", "orders=1")
        server.args.append(server.file("race.lua", """job "race" { edition = 4 }
            local people = table "people" [[ id text primary key, name text ]]
            from "people" :into(people)
            from "orders" :join(people, { on = "buyer", as = "p" }) :to "out" """))
        self.enterContext(server)
        for address in ("", "jobs/race"):
            b.open(server, address)
            b.see("race, line 4: in join", ".problems")
            b.see("[join-race]", ".problems")
        b.click("What to do")
        b.see("reads the two topics independently", "article")

    def test_a_new_version_is_compared_accepted_and_rolled_back(self) -> None:
        b, server = self.browser, Server("--topic", "heat=1")
        job = '''job "hot" { version = %d } local d = from "heat" :select { d = "degrees * %d" }
                 d :to "told" d :by "'all'" :aggregate { top = max "d" } :into "tops"'''
        server.args.append(server.file("hot.lua", job % (1, 1)))
        self.enterContext(server)
        send(server, "heat", {"id": "oven", "degrees": 85})
        server.settled("hot")
        server.file("hot.lua", job % (2, 2))
        server.request("POST", "/v1/jobs/hot/switch", {})
        b.open(server, "jobs/hot/changes", login=True)
        b.see("1 of 1 output would differ")
        b.click("switch-outputs-differ")
        b.see("would have published other records", "article")
        b.open(server, "jobs/hot/changes", login=True)
        b.see("1 of 1 output would differ")
        self.assertIn("170", str(b.rows("Outputs that differ")))
        self.assertIn("170", str(b.rows("Rows of tops that differ")))
        for verb, version in (("Switch to", 2), ("Roll back to", 1)):
            b.click(f"{verb} version {version}")
            b.see("Published records are not withdrawn", "dialog")
            b.press("hot", Keys.ENTER)
            server.wait_job("hot", lambda j, v=version: j["version"] == v)


if __name__ == "__main__":
    main()
