#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests how diagnostics are reported: by `leat check`, in the log and in the status, until their
advice is followed or they are acknowledged."""
import json
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ROOT, Server, leat, main, until

GOLDEN = ROOT / "tests/golden/diagnostics-1"
HEAD = 'job "j" { version = %d, edition = %d }%s\n'
RACE = """local customers = table "customers" [[ id text primary key, name text ]]
from "customers" :into(customers)
from "in" :join(customers, { on = "customer", as = "c" }) :to "out" %s
"""
BY_ZONE = """from "in" { time = "time(at, 'Europe/Berlin')" } :to "out" %s"""
LONG = '{"x": 1234567890123456.78}'
TWICE = {"at": "2026-10-25 02:30:00"}  # the clocks go back at three


def job(body, edition=4, version=1, comment=""):
    return HEAD % (version, edition, comment) + body


class Check(unittest.TestCase):
    def check(self, text, *options, code=0):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "job.lua").write_text(text)
            return leat("check", "job.lua", *options, cwd=folder, code=code).out

    def test_every_format_has_the_code(self):
        text = job(RACE % "")
        self.assertRegex(self.check(text),
                         r"^warning: job.lua:4: in join: .* \(law 2\) \[join-race\]\n"
                         r".*ok, 1 warning\n.*`leat docs join-race`.\n$")
        self.assertRegex(self.check(text, "--format", "lines"),
                         r"^job.lua:4:1: .* \[join-race\]\n$")
        result = json.loads(self.check(text, "--json"))
        found, = result["diagnostics"]
        self.assertEqual(result["warnings"], [f"job.lua:4: {found.pop('message')} (law 2)"])
        self.assertEqual(found, {"code": "join-race", "severity": "result", "law": 2,
                                 "file": "job.lua", "line": 4})

    def test_a_comment_allows_only_its_code_or_law_on_its_line(self):
        for words in "join-race", "law 2", "stream-unused, join-race: any row will do":
            self.check(job(RACE % f"-- leat: allow {words}"), "--strict")
        for words in "join-races", "table-join-race", "law 3", "law 22", "race", "rereads":
            self.check(job(RACE % f"-- leat: allow {words}"), "--strict", code=1)
        self.check(job(RACE % "", comment=" -- leat: allow join-race"), "--strict", code=1)

    def test_a_code_fails_strict_from_its_edition_on(self):
        body = 'from "in" :map(function(v) return unknown end) :to "out"'
        self.assertIn("[lua-name-unknown]", self.check(job(body, 3), "--strict"))
        self.check(job(body, 4), "--strict", code=1)


class Case(unittest.TestCase):
    def start(self, text, *args):
        self.s = Server("-t", "in=1", "-t", "customers=1", "-t", "out=1", *args)
        self.addCleanup(self.s.close)
        self.s.args.append(self.s.file("job.lua", text))
        self.s.start()

    def leat(self, *args, code=0):
        done = leat(*args, "--data", self.s.data, code=code)
        return done.out + done.err

    def listed(self):
        return self.s.get("/v1/status").json["diagnostics"]

    def expect(self, *codes):
        until(lambda: f"the status has {codes}, not {self.listed()}",
              lambda: tuple(x["code"] for x in self.listed()) == codes)
        return self.listed()

    def send(self, *records):
        """Sends objects, or lines of JSON."""
        lines = "".join(f"{r if isinstance(r, str) else json.dumps(r)}\n" for r in records)
        position = json.loads(self.s.leat("produce", "in", "--json", stdin=lines).out)["position"]
        self.s.leat("query", "j", "select 1", "--min-position", position)

    def restart(self):
        self.s.terminate()
        self.s.start()


class Status(Case):
    def test_a_condition_is_logged_once_and_listed_until_it_is_allowed(self):
        self.start(job(RACE % ""), "--log", "json")
        found, = self.expect("join-race")
        self.assertEqual((found["job"], found["line"], found["advisory"]), ("j", 4, True))
        self.assertEqual(self.s.job("j")["diagnostics"], [found])
        logged = [json.loads(line) for line in self.s.trace().splitlines() if '"warn"' in line]
        self.assertEqual([line["code"] for line in logged], ["join-race"])
        self.assertRegex(self.leat("status"), r"! j: \S+:4: in join: .* \[join-race\]\n"
                                              r" +since .* next: leat docs join-race")
        self.s.file("job.lua", job(RACE % "-- leat: allow join-race"))
        self.leat("reload", "j")
        self.expect()

    def test_a_deployment_logs_a_condition_once_and_no_success_before_the_switch(self):
        head = 'job "j" { edition = 5 }\n'
        self.start(head + 'from "in" :to "out"')
        self.send({"customer": "ann"})
        self.leat("deploy", self.s.file("new.lua", head + RACE % ""))
        self.expect("join-race")
        self.assertNotIn("j: deployed", self.s.trace())
        self.assertIn("has taken over", self.s.trace())
        self.assertEqual(self.s.trace().count("[join-race]"), 1)

    def test_a_retry_that_is_late_names_what_makes_the_window_wait(self):
        text = """job "j" { edition = 5, errors = { %s } }
            from "in" { time = "at" }
              :map(function(v) assert(not v.bad) return with(v, { zone = v.region }) end)
              :by "%s" :window { size = "1m" } :aggregate { n = count() } :final() :to "out"
        """
        visit = {"region": "north", "at": 1700000000000}
        hold = "hold_constant_keys = true"
        for advice, before, after in (
                (hold, ("", "'all'"), (hold, "'all'")),
                ('park = "key"', ('park = "record"', "region"), ('park = "key"', "region")),
                ("let `:by` compute", ("", "zone"), ("", "region"))):
            for parts in before, after:
                self.start(text % parts)
                self.send(visit | {"bad": True}, visit | {"region": "south", "at": 1700000100000})
                self.leat("dlq", "edit", "j", "1", self.s.file("visit.json", json.dumps(visit)))
                leat("dlq", "retry", "j", "1", "--data", self.s.data, code=None)
                if parts is before:
                    why = self.s.wait_job("j", lambda j: j["late"] > 0)["late_why"]
                    self.assertRegex(why, f"was parked, .*{advice}")
                else:
                    self.s.wait_job("j", lambda j: j["parked"] == j["late"] == 0)

    def test_it_fails_the_check_only_from_edition_5_on(self):
        """Tests the rule checked-results."""
        self.start(job(RACE % "", 4))
        self.expect("join-race")
        self.assertEqual(self.leat("status", "--check"), "ok\n")
        self.start(job(RACE % "", 5))
        self.expect("join-race")
        self.assertIn("[join-race]", self.leat("status", "--check", code=4))
        self.assertEqual(self.s.get("/healthz/jobs").status, 200)
        self.leat("status", "--check", "--ignore", "join-race")
        self.leat("status", "--acknowledge", "join-race")
        self.leat("status", "--check")

    def test_an_acknowledged_condition_returns_with_the_next_start(self):
        self.start(job(RACE % ""))
        self.expect("join-race")
        self.assertEqual(self.leat("status", "--acknowledge", "join-race"),
                         "acknowledged 1 warning\n")
        self.assertEqual(self.listed(), [])
        self.restart()
        self.expect("join-race")

    def test_an_event_outlasts_reloads_and_restarts_until_it_is_acknowledged(self):
        self.start(job(BY_ZONE % ""))
        self.send(TWICE)
        before, = self.expect("local-time-unclear")
        self.assertIn("occurs twice", before["message"])
        self.s.file("job.lua", job(BY_ZONE % "-- edited"))
        self.leat("reload", "j")
        until("the event is stored", Path(self.s.data, "diagnostics").exists)
        self.s.kill()
        self.s.start()
        self.assertEqual(self.listed(),
                         [before | {"message": "the log of that time has the details"}])
        self.assertIn("lists no local-time-unclear of job other",
                      self.leat("status", "--acknowledge", before["code"], "--job", "other",
                                code=1))
        self.leat("status", "--acknowledge", before["code"], "--job", "j")
        self.restart()
        self.assertEqual(self.listed(), [])
        self.assertFalse(Path(self.s.data, "diagnostics").exists())

    def test_a_comment_silences_a_warning_of_the_running_job(self):
        self.start(job(BY_ZONE % "-- leat: allow local-time-unclear"))
        self.send(TWICE)
        self.assertEqual(self.listed(), [])
        self.assertNotIn("warn", self.s.trace())

    def test_the_golden_file_is_read_and_damaged_lines_are_dropped(self):
        self.start((GOLDEN / "job.lua").read_text())
        self.s.terminate()
        stored = shutil.copy(GOLDEN / "diagnostics", self.s.data)
        with open(stored, "ab") as file:
            file.write(b"join-race 1 1 j\nnew-code 1 1 j\n"
                       b"outputs-stale x 1 j\noutputs-stale 1 1 \xff")
        self.s.start()
        self.assertEqual([(x["code"], x["job"], x["line"], x["since"]) for x in self.listed()], [
            ("records-reordered", "j", 4, "2027-01-01T00:00:00.000Z"),
            ("offset-past-end", None, None, "2027-01-01T00:01:00.000Z")])

    def test_mistaken_acknowledgements_are_refused(self):
        self.start(job('from "in" :to "out"'))
        for args, text in ((["--acknowledge", "join-rac"], "join-race"),
                           (["--acknowledge", "parked"], "ends with its cause"),
                           (["--acknowledge", "join-race", "--check"], "exclude each other"),
                           (["--job", "j"], "needs --acknowledge")):
            self.assertIn(text, self.leat("status", *args, code=2))
        path = "/v1/diagnostics/acknowledge"
        self.assertEqual(self.s.request("POST", path, {"code": "none"}).status, 400)
        anonymous = self.s.request("POST", path, {"code": "join-race"}, token=False)
        self.assertEqual(anonymous.status, 401)


class Advice(Case):
    """The codes of `leat check` have theirs in tests/e2e/cli/diagnostic_examples.py."""

    def follow(self, code, wrong, fixed, *records):
        """The new version reads the same records, and finds nothing wrong with them."""
        self.start(job(wrong))
        self.send(*records)
        self.expect(code)
        self.s.file("job.lua", job(fixed, version=2))
        self.leat("switch", "j", "--accept")
        self.send(*records)
        self.expect()

    def test_timestamps_in_seconds(self):
        self.start(job('from "in" :into(table "t" "n integer primary key")'))
        self.s.leat("produce", "in", "--time", "1970-01-21T19:39:21Z", stdin='{"n":1}\n')
        self.expect("timestamps-in-seconds")
        self.s.produce("in", {"n": 2})
        self.expect()

    def test_key_types_differ(self):
        body = """from "in" :dedupe { by = "%s", within = "1d" }
          :into(table "t" "n integer primary key")"""
        self.follow("key-types-differ", body % "k", body % "text(k)",
                    {"k": True, "n": 1}, {"k": 1, "n": 2})

    def test_column_never_filled(self):
        body = 'from "in" :into(table "t" "id integer primary key, %s integer")'
        for wrong in "unit_price", "unitPirce":
            self.follow("column-never-filled", body % wrong, body % "unitPrice",
                        *({"id": i, "unitPrice": 1} for i in range(1000)))

    def test_number_digits_lost(self):
        body = 'from "in" :map(function(v) return { n = 1, x = %s } end) :into(table "t" [[ %s ]])'
        columns = "n integer primary key, x any"
        self.follow("number-digits-lost", body % ("math.max(0, v.x)", columns),
                    body % ("v.x", columns), LONG)

    def test_a_version_that_is_abandoned_leaves_the_warnings_of_the_running_one(self):
        body = """from "in" :map(function(v) return { n = 1, x = %s } end)
          :into(table "t" "n integer primary key, x any")"""
        self.start(job(body % "math.max(0, v.x)"))
        self.send(LONG)
        self.expect("number-digits-lost")
        self.s.file("job.lua", job(body % "v.x", version=2))
        self.leat("switch", "j", "--hold", code=4)
        self.expect("number-digits-lost")
        self.leat("rollback", "j")
        self.expect("number-digits-lost")

    def test_setting_without_effect(self):
        self.start(job('from "in" :to "out"'))
        self.s.args[1] = "in=2"
        self.restart()
        self.assertEqual(self.s.trace().count("[setting-without-effect]"), 1)
        self.s.leat("topics", "set", "in", "--partitions", "2")
        self.restart()
        self.assertEqual(self.s.trace().count("[setting-without-effect]"), 1)

    def test_backup_inside_data(self):
        self.start(job('from "in" :to "out"'))
        self.assertIn("[backup-inside-data]", self.leat("backup", f"{self.s.data}/backups"))
        self.assertNotIn("warning", self.leat("backup", f"{self.s.folder}/backups"))

    def test_the_objections_to_a_switch(self):
        body = 'from "in" :map(function(v) assert(v.n ~= %d) return { n = v.n + %d } end) :to "out"'
        self.start(job(body % (0, 0)))
        self.send({"n": 1}, {"n": 2})
        self.s.settled("j")
        self.s.file("job.lua", job(body % (1, 1), version=2))
        self.assertRegex(self.leat("switch", "j", code=4),
                         r"^j: version 2 is ready and waits for `leat switch j --accept`:\n"
                         r"  .* would differ \[switch-outputs-differ\]\n"
                         r"  it has parked 1 record .* \[switch-newly-parked\]\n")
        rebuild = self.s.job("j")["rebuild"]
        self.assertTrue(rebuild["sentence"].endswith(
            "; ".join(objection["message"] for objection in rebuild["diagnostics"])), rebuild)
        self.s.file("job.lua", job(body % (-1, 0), version=3))
        self.assertIn("version 3 has taken over", self.leat("switch", "j"))
        self.assertEqual(self.listed(), [])


if __name__ == "__main__":
    main()
