#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests what a dead letter names, the exit code of a failed retry, and the cost of many retries."""
import json
import signal
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.avro_records import framed, long
from tests.support.runner import needs_test_build
from tests.support.server import ROOT, Server, leat, main, until
from tests.support.topic_samples import put
from tests.support.webhook_receiver import Receiver

FAILS = ':map(function(v) assert(v.n > 0, "not positive") return v end)'
UNCHANGED = "__debezium_unavailable_value"


class Case(unittest.TestCase):
    def serve(self, body, *args, settings="edition = 5", fail="", partitions=1, sinks=None):
        s = Server("-t", f"in={partitions}", "-t", "out=1", "-t", "dead=1", *args,
                   env={"LEAT_FAIL": fail} if fail else {}, settings=sinks)
        self.addCleanup(s.close)
        s.args.append(s.file("j.lua", f'job "j" {{ {settings} }}\n{body}'))
        s.start()
        self.server = s
        return s

    def dlq(self, verb, *args, **more):
        return leat("dlq", verb, "j", *args, "--data", self.server.data, **more)

    def remote_dlq(self, verb, *args, **more):
        token = Path(self.server.file("token", self.server.token))
        token.chmod(0o600)
        return leat("dlq", verb, "j", *args, "--http", self.server.http, "--token-file", token,
                    **more)

    def put(self, key, value):
        with closing(self.server.connect()) as kafka:
            put(kafka, "in", 0, (key, value))

    def wait_parked(self, n):
        self.server.wait_job("j", lambda j: j["parked"] == n and j["lag"] == 0)


class Locks(Case):
    def test_an_avro_record_that_fails_an_inline_schema_locks_its_row(self):
        s = self.serve("""from "in" { format = "avro", schema = schema "s" { id = "integer",
                                                                             at = "time" } }
            :into(table "t" "id integer primary key, at time")""")
        fields = [{"name": "id", "type": "long"}, {"name": "at", "type": "string"}]
        leat("schema", "register", "-", "--type", "avro", "--subject", "in-value", "--data", s.data,
             stdin=json.dumps({"type": "record", "name": "R", "fields": fields}))
        for key, at in (b"a", b"some day"), (b"b", b"2026-01-01"):
            self.put(key, framed(1, long(7) + long(len(at)) + at))
        self.wait_parked(2)
        self.assertEqual([(r["class"], r["behind"]) for r in json.loads(
            self.dlq("list", "--json").out)], [("schema", 1)])

    @needs_test_build
    def test_control_without_the_probe_a_session_is_split(self):
        done = leat("test", ROOT / "tests/jobs/rejected_records.lua", code=1,
                    env={"LEAT_FAIL": "rejected_values_unprobed"})
        self.assertIn("locks the group that its field names", done.out)


class Letters(Case):
    SETTINGS = 'edition = 4, errors = { dead = "dead" }'

    def letters(self, n):
        def read():
            lines = self.server.leat("consume", "dead", "--json").out.splitlines()
            return len(lines) == n and [json.loads(x) for x in lines]
        return until(f"there are {n} letters", read)

    def fail_in(self, operators, **more):
        s = self.serve(f'from "in" {{ idle = "100ms" }} {operators}',
                       settings=self.SETTINGS, **more)
        s.leat("produce", "in", "--key", "id", "--with-header", "h=1",
               stdin=json.dumps({"id": "a", "g": "x", "n": -1}) + "\n")
        return self.letters(1)[0]

    def expect(self, letter, is_input, offset="0", is_derived=None):
        """Checks the letter's position, and that every view of the last parked record agrees."""
        own, other = ("__connect.errors.", "leat.source.")[::1 if is_input else -1]
        names, headers = ("topic", "partition", "offset"), letter["headers"]
        self.assertEqual([headers.get(own + name) for name in names], ["in", "0", offset])
        self.assertEqual([name for name in names if other + name in headers], [])
        is_derived = not is_input if is_derived is None else is_derived
        number = headers["leat.parked.id"]
        views = [json.loads(dlq(*args).out.splitlines()[-1]) for dlq in (self.dlq, self.remote_dlq)
                 for args in (("show", number, "--json"), ("export",))]
        views += [self.server.request("GET", "/v1/parked?job=j").json["items"][-1],
                  self.server.request("GET", f"/v1/parked/j/{number}").json]
        self.assertEqual({(x["topic"], x.get("derived", False)) for x in views},
                         {("in", is_derived)})
        self.assertEqual("derived:" in self.dlq("show", number).out, is_derived)

    def test_a_letter_that_names_the_input_is_its_record(self):
        letter = self.fail_in(f':name "named" :set {{ n = "n * 100" }} :by "g" {FAILS} :to "out"')
        self.expect(letter, True)
        record = json.loads(self.server.leat("consume", "in", "--json").out)
        self.assertEqual((letter["key"], letter["value"], letter["headers"]["h"]),
                         (record["key"], record["value"], "1"))

    def test_a_record_that_has_waited_names_no_input(self):
        letter = self.fail_in(f':set {{ n = "n * 100" }} :sort() :name "named" {FAILS} :to "out"')
        self.expect(letter, False)
        self.assertEqual(letter["value"]["n"], -100)

    def test_a_rejected_delivery_names_no_input(self):
        with Receiver(lambda _: 400) as receiver:
            sinks = f'return {{ sinks = {{ web = {{ http = "{receiver.url}" }} }} }}'
            self.expect(self.fail_in(':select { "n" } :http "web"', sinks=sinks), False)

    def test_a_completed_change_event_names_no_input(self):
        self.serve(f'from "in" {{ format = "debezium", changelog = true }} {FAILS} :to "out"',
                   settings=self.SETTINGS)
        for lsn, (op, n, text) in enumerate((("c", 1, "x"), ("u", -1, UNCHANGED)), 1):
            event = {"op": op, "after": {"id": "a", "n": n, "text": text}, "source": {"lsn": lsn}}
            self.put(b'{"id":"a"}', json.dumps(event).encode())
        self.expect(self.letters(1)[0], False, "1")

    def test_an_edited_record_names_no_input(self):
        self.fail_in(f'{FAILS} :to "out"')
        self.server.produce("in", {"id": "a", "n": 1}, key="id")
        self.wait_parked(2)
        self.dlq("edit", 2, stdin='{"id":"a","n":-2}')
        self.dlq("skip", 1, "--reason", "a test")
        letter = self.letters(2)[1]
        self.expect(letter, False, "1", is_derived=False)  # `value` is still the original there
        self.assertEqual(letter["value"]["n"], -2)

    @needs_test_build
    def test_control_without_the_check_a_letter_claims_the_input(self):
        letter = self.fail_in(f':set {{ n = "n * 100" }} :sort() {FAILS} :to "out"',
                              fail="letters_claim_input")
        self.assertEqual((letter["headers"]["__connect.errors.topic"], letter["value"]["n"]),
                         ("in", -100))


class ExitCode(Case):
    """The rule is retry-exit-code."""

    def check(self, edition, *args, partitions=1):
        code = 4 if edition >= 5 else 0
        s = self.serve(f'from "in" {{ key = "id" }} {FAILS} :to "out"', *args,
                       settings=f'edition = {edition}, shards = "by key"', partitions=partitions)
        s.produce("in", *({"id": key, "n": -1} for key in "abcdef"), key="id")
        until("all are parked", lambda: len(json.loads(self.dlq("list", "--json").out)) == 6)
        for dlq, key in (self.dlq, "a"), (self.remote_dlq, "b"):
            self.assertIn("failed again", dlq("retry", "--all", code=code).out)
            outcomes = json.loads(dlq("retry", "--key", key, "--json", code=code).out)["outcomes"]
            self.assertEqual([x["outcome"] for x in outcomes], ["failed"])
            edit = ("edit", "--key", key, "--find", "-1", "--replace")
            dlq(*edit, "-2")
            dlq(*edit, "-3", "--retry", code=code)
            dlq("retry", "--all", "--dry-run")
            dlq(*edit, "1", "--retry")
        self.dlq("skip", "--key", "c", "--reason", "a test")
        s.terminate()
        self.dlq("retry", "--all")  # nothing has run yet

    def test_edition_4_exits_with_0(self):
        self.check(4)

    def test_edition_5_exits_with_4(self):
        self.check(5)

    def test_so_it_does_with_shards(self):
        self.check(5, "--shards", "j=2", partitions=2)

    def test_an_overtaken_record_counts_as_failed(self):
        s = self.serve('from "in" :into(table "t" "id text primary key, n integer check (n > 0)")',
                       settings='edition = 5, errors = { park = "record" }')
        s.produce("in", {"id": "a", "n": -1}, {"id": "a", "n": 2}, key="id")
        self.wait_parked(1)
        self.assertIn("overtaken", self.dlq("edit", 1, "--retry", stdin='{"id":"a","n":1}',
                                            code=4).out)
        self.dlq("retry", 1, "--overwrite")


RECORDS = 2500  # more than two batches of a bulk action
VISITS_PER_RECORD = 150  # for parking it and all actions; a walk per record takes thousands
TIMER = """:process { on = function(v, ctx) ctx:timer("t", ctx.time + 1) end,
                      timer = function() return {} end } :to "out" """
SUM = """:map(function(v, ctx)
      if v.reads then return ctx.db.sums:get(v.g) end
      ctx.db.sums:add(v.g, { n = v.n }) end) :to "out"
    local sums = table "sums" "id text primary key, n integer" """
# For each shape: the job's `park`, its operators, and the key and fields of the i-th record.
SHAPES = {
    "own keys": ("key", ':to "out"', lambda i: {"id": i}),
    "one key": ("key", ':to "out"', lambda i: {"id": 0}),
    "one key that is not locked": ("record", ':to "out"', lambda i: {"id": 0}),
    "one key with timers": ("key", TIMER, lambda i: {"id": 0, "at": i * 1000}),
    "a blocked record for each key": ("key", ':to "out"', lambda i: {"id": i % (RECORDS // 2)}),
    "one row, with readers": ("key", SUM, lambda i: {"id": i, "g": "g"} | (
        {"reads": True, "n": 1} if i % 2 else {})),
}


@needs_test_build
class Cost(Case):
    """The server is killed when it has visited parked records more often than a bound."""

    def park(self, shape, fail="", visits=VISITS_PER_RECORD):
        park, operators, fields = SHAPES[shape]
        self.serve(f'from "in" {{ time = "1.7e12 + at" }} {FAILS} {operators}',
                   settings=f'edition = 5, errors = {{ park = "{park}" }}',
                   fail=f"parked_visit=kill@{visits * RECORDS},{fail}")
        self.server.produce("in", *({"n": -1, "at": 0} | fields(i) for i in range(RECORDS)),
                            key="id")
        self.wait_parked(RECORDS)

    def test_each_action_visits_each_record_a_few_times(self):
        for shape in SHAPES:
            with self.subTest(shape):
                self.park(shape)
                self.dlq("retry", "--all", code=4, env={"LEAT_RETRY_WAIT_MS": "600000"})
                edit = ("edit", "--find", '"n": -1', "--replace", '"n": 1', "--state")
                self.dlq(*edit, "blocked")
                self.dlq(*edit, "failed", "--retry")
                self.wait_parked(0)
                self.server.close()

    def test_so_does_a_skip(self):
        for shape in "one key", "a blocked record for each key":
            with self.subTest(shape):
                self.park(shape)
                for state in "blocked", "failed":
                    self.dlq("skip", "--state", state, "--reason", "a test")
                self.wait_parked(0)

    def retry(self, *ids):
        answer = self.server.request("POST", "/v1/parked/decisions",
                                     {"do": "retry", "job": "j", "ids": ids})
        self.assertEqual({x["outcome"] for x in answer.json["results"]}, {"failed"})

    def retry_singly(self, fail=""):
        self.park("own keys", fail, visits=20)
        for number in range(1, 21):
            self.retry(number)

    def test_an_action_on_one_record_visits_no_others(self):
        self.retry_singly()

    def test_control_a_release_that_wakes_all_records_exceeds_the_bound(self):
        self.park("own keys", "release_wakes_all")
        with self.assertRaises(OSError):
            self.retry(*range(1, 1001))
        self.assertEqual(self.server.process.wait(), -signal.SIGKILL)

    def test_control_an_action_that_reloads_all_records_exceeds_the_bound(self):
        with self.assertRaises(OSError):
            self.retry_singly("actions_reload_all")
        self.assertEqual(self.server.process.wait(), -signal.SIGKILL)


if __name__ == "__main__":
    main()
