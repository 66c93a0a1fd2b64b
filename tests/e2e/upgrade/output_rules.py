#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What sinks get, and what a changed job sends or refuses, before edition 4 and in it.

These are the rules sink-changes, sink-errors, output-corrections and change-checks. The jobs of
the class Earlier declare no edition, so that commit e0253fd2 can run them too.

Without output-corrections in either version, a reload corrects only the changes of an edited view.
At a switch or rollback, the changes() of each materialized view emit the rows that differ, or all
rows if the operators after them differ. These pass filters like any change, and reach only outputs.

Before edition 4, a sink with changelog(), `deletions` or `operation_column` gets the Leat- headers
for rows and deletions, unless `key` is a path parameter outside a changelog. The warnings about a
changelog in :http need changelog() or `deletions`. If the topic declares no `key`, the warning
about paths comes from `leat status` instead, once a row gets another path.
"""
import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver

TABLE = """local t = table "t" "id text primary key, n integer"
from "in" :into(t)
"""
VIEW = TABLE + """local v = view "v" "select id, n from t where %s"
  { materialized = true, key = "id" }
"""
COUNTS = 'from "in" :by "id" :aggregate { n = sum "n" } :changes()'
CHANGELOG = 'from "in" { changelog = true }'
TIMER = """from "in" :where "n > %d" :by "id" :process {
  on = function(v, ctx) ctx:timer("%s", ctx.time + 60000) end,
  timer = function(_, ctx) return { id = ctx.key } end } :http "web" """


def sends(*rows):
    return " ".join(f't:send("in", {row}, {{ key = "a" }})' for row in rows)


# A job, a test's steps, and the assertions that hold only before edition 4, and only in it.
REQUESTS = [
    (CHANGELOG + ':where "n > 1" :http "web"', sends("{ n = 2 }", "{ n = 1 }", "{ n = 3 }"),
     't:requests("web", { {}, { body = { n = 3 } } })',
     't:requests("web", { {}, { body = null }, {} })'),
    (CHANGELOG + ':map(function(v) return v and v.n > 1 and v or nil end) :http "web"',
     sends("{ n = 2 }", "{ n = 1 }"),
     't:requests("web", { {} })', 't:requests("web", { {}, { body = null } })'),
    (CHANGELOG + ':http("web", { path = "/:n" })', sends("{ n = 1 }", "{ n = 2 }"),
     't:requests("web", { { path = "/1" }, { path = "/2" } })',
     't:requests("web", { { path = "/1" }, { path = "/1", body = null }, { path = "/2" } })'),
    (CHANGELOG + ':set { m = "n" } :http("web", { path = "/:n" })', sends("nil"),
     't:parked { { class = "type" } }', "t:parked {}"),
    (CHANGELOG + ':http("web", { id = "n" })', sends("{ n = 1 }", "nil"),
     't:parked { { class = "key" } }', "t:parked {}"),
    (CHANGELOG + ':postgres("pg", { table = "log", columns = "n integer" })',
     sends("{ n = 1 }", "nil"), 't:parked { { class = "type" } }', "t:parked {}"),
    ('from "in" :http("web", { batch = 4, accept = { 409 } })',
     't:respond("web", { 409 }) t:batch(function() ' + sends("{ n = 1 }", "{ n = 2 }") + " end)",
     't:requests("web", { { status = 409 }, { status = 409 } })',
     't:requests("web", { { status = 200 }, { status = 200 } })'),
]
# These need retractions and corrections in every edition.
NEWER = [
    TABLE + 't:changelog():where "n > %d" :http "web"',
    CHANGELOG + ':where "n > %d" :http("web", { deletions = "DELETE" })',
]
# Two versions of a job, the reason for which edition 4 holds the switch, and the earlier outcome.
SWITCHES = [
    ('from "in" :postgres("pg", { table = "log", columns = "id text" })',
     'from "in" :postgres("pg", { table = "log", columns = "id text, n integer" })',
     "was not compared", 't:written("pg", "log", { { id = "a" } })'),
    (CHANGELOG + ':select { "id" } :http "web"', CHANGELOG + ':select { "n" } :http "web"',
     "was not compared", 't:requests("web", { { body = { id = "a" } } })'),
    (TIMER % (0, "x"), TIMER % (0, "y"), "would be lost",
     't:advance "1h" t:requests("web", { { body = { id = "a" } } })'),
    (TIMER % (5, "x"), TIMER % (0, "x"), "never had",
     't:advance "1h" t:requests("web", { { body = { id = "a" } } })'),
]
# Two forms of a job, the options of a reload, and the reason for which edition 4 refuses it.
RELOADS = [
    (CHANGELOG + ':select { "id" } :http "web"', CHANGELOG + ':select { "n" } :http "web"',
     "", "keep the old keys"),
    (CHANGELOG + ':where "n > 0" :to "out"', CHANGELOG + ':where "n > 1" :to "out"',
     "", "keep the old keys"),
    ('from "in" :sort() :by "id" :aggregate { n = count() } :name "c" :into "counts"',
     'from "in" :by "id" :aggregate { n = count() } :name "c" :into "counts"',
     "from_now = true,", "drop%-removed"),
]


class InTests(unittest.TestCase):
    def run_test(self, edition, body, steps, changed="", version=1, code=0):
        with self.subTest(edition=edition, job=body), tempfile.TemporaryDirectory() as folder:
            Path(folder, "next.lua").write_text(
                f'job "j" {{ version = {version}, edition = {edition} }} {changed}')
            Path(folder, "job.lua").write_text(f"""job "j" {{ version = 1, edition = {edition} }}
                {body} test("it", function(t) {steps} end)""")
            leat("test", "job.lua", cwd=folder, code=code)

    def test_a_sink_gets_only_the_records_that_reach_it(self):
        for body, steps, before, since in REQUESTS:
            for edition in 2, 3, 4:
                self.run_test(edition, body, f"{steps} {before}", code=int(edition == 4))
                self.run_test(edition, body, f"{steps} {since}", code=int(edition < 4))

    def test_newer_operators_and_options_retract_and_correct_in_every_edition(self):
        for body in NEWER:
            steps = sends(*(f'{{ id = "a", n = {n} }}' for n in (2, 0, 2)))
            steps += """ t:switch "next.lua"
                t:requests("web", { {}, { headers = { ["Leat-Operation"] = "delete" } },
                                    {}, { headers = { ["Leat-Operation"] = "delete" } } })"""
            self.run_test(3, body % 1, steps, body % 5, version=2)

    def test_a_switch_is_held_only_in_edition_4(self):
        for body, changed, reason, after in SWITCHES:
            steps = sends('{ id = "a", n = 1 }')
            for edition in 2, 3:
                self.run_test(edition, body, f'{steps} t:switch "next.lua" {after}', changed, 2)
            self.run_test(4, body, f'{steps} t:switch("next.lua", {{ held = "{reason}" }})',
                          changed, 2)

    def test_a_switch_is_held_for_the_changes_of_a_view_that_pass_through_state(self):
        body = VIEW % "true" + 'v:changes():by "n" :aggregate { c = count() } :changes():to "out"'
        steps = sends('{ id = "a", n = 1 }')
        self.run_test(3, body, steps + 't:switch("next.lua", { held = "nor corrected" })', body, 2)
        self.run_test(4, body, steps + 't:switch "next.lua"', body, 2)

    def test_a_reload_is_refused_only_in_edition_4(self):
        for body, changed, options, reason in RELOADS:
            steps = sends('{ id = "a", n = 1 }') + f' t:upgrade("next.lua", {{ {options} %s }})'
            for edition in 2, 3, 4:
                refused = f'refused = "{reason}"' * (edition == 4)
                self.run_test(edition, body, steps % refused, changed)


class Earlier(unittest.TestCase):
    edition = 0

    def pick(self, before, since):
        return since if self.edition == 4 else before

    def start(self, body, respond=lambda _: 200):
        self.doCleanups()
        self.receiver = self.enterContext(Receiver(respond))
        settings = f'return {{ sinks = {{ web = {{ http = "{self.receiver.url}" }} }} }}'
        self.server = Server("--topic", "in=1", "--topic", "out=1", settings=settings)
        self.addCleanup(self.server.close)
        self.server.args.append(self.save(body))
        self.server.start()

    def save(self, body, version=1, options=""):
        edition = f"edition = {self.edition}," * (self.edition > 0)
        head = f'job "j" {{ version = {version}, {edition} {options} }}\n'
        return self.server.file("j.lua", head + body)

    def leat(self, *args, code=0, **options):
        return leat(*args, "--data", self.server.data, code=code, **options)

    def send(self, **rows):
        for key, n in rows.items():
            self.server.produce("in", {"id": key, "n": n}, key="id")
        self.server.settled("j")

    def count(self, table):
        done = self.leat("query", "j", f"select count(*) from {table}", "--csv")
        return int(done.out.split()[-1])

    def bodies(self):
        """Returns what the receiver and the topic have got before a marker, which must be equal."""
        def published():
            lines = self.leat("consume", "out", "--json").out.splitlines()
            return [json.loads(line)["value"] for line in lines]

        self.send(end=9)
        until("the marker", lambda: any(b"end" in r.body for r in self.receiver.requests)
              and "end" in str(published()) and self.count("_leat_deliveries") == 0)
        requests = [r.json for r in {r.id: r for r in self.receiver.requests}.values()]
        self.assertCountEqual(requests, published())
        return [x for x in published() if "end" not in str(x)]

    @staticmethod
    def outputs(stream):
        return stream.replace("STREAM", "local s =") + '\ns:to "out"\ns:http "web"'

    def test_a_change_of_the_operators_sends_rows_again(self):
        for stream in (TABLE + "STREAM t:changes()", "STREAM " + COUNTS):
            for command in "reload", "restart", "switch":
                with self.subTest(stream=stream, command=command):
                    self.start(self.outputs(stream + ':set { m = "1" }'))
                    self.send(a=1)
                    self.save(self.outputs(stream + ':set { m = "2" }'), 1 + (command == "switch"))
                    if command == "restart":
                        self.server.terminate()
                        self.server.start()
                    else:
                        self.leat(command, "j", *["--accept"] * (command == "switch"))
                    if command == "switch":
                        self.leat("rollback", "j", "--accept")
                    corrected = [1, 2, 1] if command == "switch" else [1, 2]
                    self.assertEqual([x["m"] for x in self.bodies()], self.pick([1], corrected))

    def test_a_reload_of_the_operators_after_a_view_sends_rows_again(self):
        stream = VIEW % "true" + 'STREAM v:changes():set { m = "%d" }'
        self.start(self.outputs(stream % 1))
        self.send(a=1)
        self.save(self.outputs(stream % 2))
        self.leat("reload", "j")
        self.assertEqual([x["m"] for x in self.bodies()], self.pick([1], [1, 2]))

    def test_a_switch_and_a_rollback_send_the_difference_of_a_view(self):
        stream = VIEW + "STREAM v:changes()"
        self.start(self.outputs(stream % "n > 0"))
        self.send(a=1, b=2)
        self.save(self.outputs(stream % "n > 1"), 2)
        self.leat("switch", "j", "--accept")
        self.server.settled("j")
        self.leat("rollback", "j", "--accept")
        self.assertEqual([x and x["id"] for x in self.bodies()], ["a", "b", None, "a"])

    def test_the_difference_of_a_view_passes_its_filters(self):
        stream = VIEW % "true" + 'STREAM v:changes():where "n and n > %d"'
        self.start(self.outputs(stream % 0))
        self.send(a=1, b=2)
        self.save(self.outputs(stream % 1), 2)
        self.leat("switch", "j", "--accept")
        self.assertEqual([x and x["id"] for x in self.bodies()], ["a", "b", self.pick("b", None)])

    def test_an_output_that_cannot_be_corrected_gets_a_warning(self):
        self.start(CHANGELOG + ':select { "id" } :to "out"')
        self.send(a=1)
        path = self.save(CHANGELOG + ':select { "id", "n" } :to "out"')
        planned = self.leat("plan", path, code=self.pick(0, 2))
        reloaded = self.leat("reload", "j", code=self.pick(0, 1))
        for said in planned.err, reloaded.err:
            self.assertEqual("warning: operator" in said, self.edition < 4)

    def test_a_switch_warns_of_a_sink_that_it_has_not_compared(self):
        self.start('from "in" :select { "id" } :http "web"')
        self.send(a=1)
        self.save('from "in" :select { "n" } :http "web"', 2)
        done = self.leat("switch", "j", code=self.pick(0, 4))
        self.assertIn("not compared", " ".join(self.pick(done.err, done.out).split()))

    def test_a_new_key_waits_for_the_queue(self):
        body = TABLE + 't:changes():http("web", { key = "%s" })'
        self.start(body % "id")
        self.leat("outbox", "pause", "j", "--reason", "a test")
        self.send(a=1)
        self.save(body % "n")
        done = self.leat("reload", "j", code=self.pick(0, 1))
        self.assertIn("could overwrite newer rows", " ".join(done.err.split()))

    def test_hold_refuses_a_version_that_starts_at_once(self):
        self.start('from "in" :to "out"')
        self.send(a=1)
        self.save('from "in" :to "out"', 2, 'rebuild = { outputs = "publish" }')
        self.leat("switch", "j", "--hold", code=self.pick(0, 1))
        self.server.wait_job("j", lambda job: job["version"] == self.pick(2, 1))

    def test_the_headers_of_a_row_and_of_its_deletion(self):
        self.start(CHANGELOG + ':where "true or $old.n" :http("web", { headers = { N = "n" } })')
        self.send(a=1)
        self.leat("produce", "in", "--delete", "a")
        found = [[r.headers.get(name) for name in ("n", "leat-key", "leat-operation")]
                 for r in self.receiver.wait(2)]
        self.assertEqual(found, self.pick([["1", None, None], [None] * 3],
                                          [["1", "a", "upsert"], ["1", "a", "delete"]]))

    def test_an_edit_builds_the_request_again(self):
        for is_running in True, False:
            self.start('from "in" :http("web", { path = "/:n", headers = { N = "n" } })',
                       lambda r: 200 if r.json["n"] == 3 else 422)
            self.send(a=1)
            for n in 2, 3:
                until("parked", lambda n=n: len(self.receiver.requests) == n - 1
                      and self.count("_leat_deliveries where parked") == 1)
                if not is_running:
                    self.server.terminate()
                self.leat("dlq", "edit", "j", "1", "--retry", stdin=f'{{"id":"a","n":{n}}}')
                if not is_running:
                    self.server.start()
            requests = self.receiver.wait(3)
            self.assertEqual([(r.path, r.headers["n"], r.json["n"]) for r in requests],
                             [(f"/{self.pick(1, n)}", str(self.pick(1, n)), n) for n in (1, 2, 3)])
            self.assertEqual(len({r.id for r in requests}), 3)

    def test_parked_deliveries_count_towards_the_default_limit(self):
        self.start('from "in" :http "web"', lambda _: 422)
        self.server.produce("in", *({"n": n} for n in range(10020)))
        until("all are parked", lambda: self.count("_leat_parked") >= self.pick(10000, 10020),
              seconds=300)
        self.server.wait_job("j", lambda job: job["state"] == self.pick("stopped", "running"))


class Edition4(Earlier):
    edition = 4

    def test_a_rollback_to_an_earlier_edition_is_corrected(self):
        stream = TABLE + 'STREAM t:changes():set { m = "%d" }'
        self.edition = 3
        self.start(self.outputs(stream % 1))
        self.send(a=1)
        self.edition = 4
        self.save(self.outputs(stream % 2), 2)
        self.leat("switch", "j", "--accept")
        self.server.settled("j")
        self.leat("rollback", "j")
        self.assertEqual([x["m"] for x in self.bodies()], [1, 2, 1])

    def test_a_switch_from_an_earlier_edition_is_held_for_rows_that_were_not_retracted(self):
        body = CHANGELOG + ':where "n > 1" :http "web"'
        self.edition = 3
        self.start(body)
        self.send(a=2, b=2)
        self.send(a=1)
        self.edition = 4
        self.save(body, 2)
        self.assertIn("keep the old keys", " ".join(self.leat("switch", "j", code=4).out.split()))
        self.leat("switch", "j", "--accept")
        self.send(b=1)
        self.assertEqual([r.json and r.json["n"] for r in self.receiver.wait(3)], [2, 2, None])


if __name__ == "__main__":
    main()
