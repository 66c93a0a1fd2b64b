#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that keyed outputs equal their rows after a switch, a rollback or a reload."""
import json
import re
import signal
import sqlite3
import sys
import unittest
from contextlib import closing
from itertools import pairwise, product
from operator import itemgetter
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import runner
from tests.support.bulk_requests import memory_kib
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver

COUNTS = """local counts = from "views" { key = "user" } %s :aggregate { n = count() }
counts:into "counts"
local rows = counts:changes { latest = true } %s
rows:to "counts"
rows:http("crm", { path = "/:$key" })
"""
ALL, PEOPLE = COUNTS % (':by "user"', ""), COUNTS % (':where "not robot" :by "user"', "")
TENFOLD = COUNTS % (':by "user"', ':set { n = "n * 10" }')
KILLS = ("outputs_listed", "corrections_queued", "corrections_taken")


class Case(unittest.TestCase):
    def start(self, body: str, *args: str, fail: str = "", **options: str) -> None:
        self.receiver = self.enterContext(Receiver())
        settings = f'return {{ sinks = {{ crm = {{ http = "{self.receiver.url}" }} }} }}'
        self.server = Server("--topic", "views=2", "--topic", "counts=1", *args, settings=settings,
                             env={"LEAT_FAIL": fail})
        self.addCleanup(self.server.close)
        self.server.args.append(self.save(1, body, **options))
        self.server.start()

    def save(self, version: int, body: str, options: str = "commit = { bytes = 1 }") -> str:
        head = f'job "j" {{ version = {version}, edition = 4, {options} }}\n'
        return str(self.server.file("j.lua", head + body))

    def leat(self, *args: str, code: int | None = 0) -> str:
        done = leat(*args, "--data", self.server.data, code=code, timeout=900)
        return " ".join((done.out + done.err).split())

    def given(self, *args: str, fail: str = "") -> None:
        self.start(ALL, *args, fail=fail)
        self.send({"user": "ann"}, {"user": "ann", "robot": True}, {"user": "bot", "robot": True})
        until("the receiver has the counts", lambda: dict(self.requests()) == {"ann": 2, "bot": 1})
        self.n_records, self.n_requests = len(self.records()), len(self.requests())

    def send(self, *views: dict[str, Any]) -> None:
        position = self.server.produce("views", *({"robot": False} | v for v in views), key="user")
        self.server.leat("query", "j", "select 1", "--min-position", position)

    def records(self) -> list[tuple[str, Any]]:
        self.server.settled("j")
        lines = self.server.leat("consume", "counts", "--json").out.splitlines()
        return [(r["key"], r["value"] and r["value"]["n"]) for r in map(json.loads, lines)]

    def requests(self) -> list[tuple[str, Any]]:
        unique = {r.id: r for r in self.receiver.under()}
        return [(r.path[1:], r.json and r.json["n"]) for r in unique.values()]

    def expect(self, **counts: int | None) -> None:
        """Checks all that the topic and the receiver have got since the last call."""
        until("the corrections have arrived",
              lambda: len(self.requests()) >= self.n_requests + len(counts)
              and len(self.records()) >= self.n_records + len(counts))
        self.assertCountEqual(self.records()[self.n_records:], counts.items())
        self.assertCountEqual(self.requests()[self.n_requests:], counts.items())
        self.n_records += len(counts)
        self.n_requests += len(counts)

    def sql(self, script: str) -> None:
        with closing(sqlite3.connect(Path(self.server.data, "jobs/j/1.db"), timeout=60)) as db:
            db.executescript(script)

    def restart(self, fail: str = "") -> None:
        self.server.env = {"LEAT_FAIL": fail}
        self.server.start()

    def expect_kill(self) -> None:
        self.assertEqual(self.server.process.wait(60), -signal.SIGKILL)


class Changes(Case):
    def test_a_switch_and_a_rollback_say_and_publish_the_difference(self) -> None:
        self.given()
        self.save(2, PEOPLE)
        self.assertIn("topic counts: 1 key to update, 1 to delete",
                      self.leat("switch", "j", "--hold", code=None))
        self.assertIn('{"sink":"crm","updated":1,"deleted":1}',
                      self.leat("switch", "j", "--accept", "--json").replace(" ", ""))
        self.expect(ann=1, bot=None)
        self.assertIn("outputs are corrected", self.server.trace())
        self.leat("rollback", "j", "--accept")
        self.expect(ann=2, bot=1)
        self.leat("switch", "j", "--accept")  # the same requests again need new ids
        self.expect(ann=1, bot=None)

    def test_each_shard_corrects_its_rows(self) -> None:
        self.given("--shards", "j=2")
        self.save(1, TENFOLD)
        self.leat("reload", "j")
        self.expect(ann=20, bot=10)
        self.save(2, PEOPLE)
        self.leat("switch", "j", "--accept")
        self.expect(ann=1, bot=None)

    def test_a_key_that_may_move_to_another_shard_holds_the_change(self) -> None:
        job = """local t = from "views" { key = "user" } :by "user" :aggregate { n = count() }
                 t:changes() :to("counts", { key = "%s" })"""
        self.start(job % "user", "--shards", "j=2")
        self.send(*({"user": "a" * i} for i in range(1, 9)))
        self.save(2, job % "user .. 'a'")
        self.assertIn("topic counts may lose a key that moves to another shard",
                      self.leat("switch", "j", code=4))
        self.leat("switch", "j", "--accept")
        self.assertIn("moves to another shard", self.leat("rollback", "j", code=4))

    def test_so_does_one_that_one_shard_only_deletes_and_another_only_adds(self) -> None:
        job = """local t = from "views" { key = "user" } :where "user == '%s'" :by "user"
                   :aggregate { n = count() }
                 t:changes() :to("counts", { key = "'%s'" })"""
        self.start(job % ("", ""), "--shards", "j=2")
        self.send(*({"user": "a" * i} for i in range(1, 9)))
        lines = self.server.leat("consume", "views", "--json").out.splitlines()
        one, other = {r["partition"]: r["key"] for r in map(json.loads, lines)}.values()
        self.save(2, job % (one, one))
        self.leat("switch", "j", "--accept")
        self.save(3, job % (other, one))
        self.assertIn("moves to another shard", self.leat("switch", "j", code=4))

    def test_so_does_a_path_that_moves_while_the_keys_stay(self) -> None:
        job = """from "views" { key = "user" } :by "user" :aggregate { n = count() } :changes()
                   :where "user == '%s'" :set { role = "'owner'" }
                   :http("crm", { path = "/:role" })"""
        self.start(job % "a", "--shards", "j=2")
        self.send({"user": "a"}, {"user": "d"})
        self.save(2, job % "d")
        self.assertIn("sink crm may lose a key that moves", self.leat("switch", "j", code=4))

    def test_so_does_a_path_that_passes_to_another_row(self) -> None:
        job = """from "views" { key = "user" } :by "user" :aggregate { n = count() } :changes()
                   :where "user == '%s'" :set { role = "'owner'" }
                   :http("crm", { path = "/:role" })"""
        self.start(job % "a")
        self.send({"user": "a"}, {"user": "d"})
        self.save(2, job % "d")
        self.assertIn("passes to another row", self.leat("switch", "j", code=4))

    def test_corrections_keep_a_business_id_and_say_so(self) -> None:
        def with_id(body: str, expression: str = "$key") -> str:
            return body.replace('path = "/:$key"', f'path = "/:$key", id = "{expression}"')
        risk = "sink crm sets `id`, so its receiver may discard 1 correction"
        self.start(with_id(ALL))
        self.send({"user": "ann"})
        self.n_records = self.n_requests = 0
        self.expect(ann=1)
        self.save(2, with_id(ALL))
        self.leat("switch", "j")
        self.save(3, with_id(TENFOLD))
        self.assertIn(risk, self.leat("switch", "j", code=4))
        self.leat("switch", "j", "--accept")
        until("the correction has arrived",
              lambda: any(r.json["n"] == 10 for r in self.receiver.under()))
        self.assertEqual(len(self.requests()), 1)
        self.assertIn(risk, self.leat("rollback", "j", code=4))
        self.save(4, with_id(ALL, "$key .. '/2'"))
        self.leat("switch", "j", code=4)
        self.leat("switch", "j", "--accept")
        until("a new id has arrived", lambda: self.requests()[1:] == [("ann", 1)])

    def switch_with_a_parked_record(self, sink: str) -> str:
        """Switches to a version that accepts a parked record, and returns what leat says."""
        job = """local rows = table "rows" "user text primary key, team text, n integer"
                 from "views" { key = "user" }
                   :map(function(v) assert(%s, "refused") return v end) :into(rows)
                 rows:changes() """ + sink
        self.start(job % "v.n ~= 2", options='errors = { park = "record" }')
        self.send({"user": "ann", "team": "a", "n": 1}, {"user": "bob", "team": "b", "n": 2})
        until("the first row has arrived", self.requests)
        self.save(2, job % "true")
        said = self.leat("switch", "j", "--accept")
        self.send({"user": "bob", "team": "b", "n": 3})
        until("a later row has arrived", lambda: 3 in [n for _, n in self.requests()])
        return said

    def test_a_correction_that_may_repeat_a_pending_request_is_warned_of(self) -> None:
        said = self.switch_with_a_parked_record(':by "team" :http "crm"')
        risk = "sink crm may get the same update or deletion twice, for 1 key"
        self.assertIn(risk, said)
        self.assertIn(risk, self.server.trace())
        self.assertEqual([n for _, n in self.requests()], [1, 2, 2, 3])

    def test_a_pending_request_with_the_key_of_its_row_is_sent_once(self) -> None:
        self.assertNotIn("twice", self.switch_with_a_parked_record(':http "crm"'))
        self.assertEqual([n for _, n in self.requests()], [1, 2, 3])

    def test_a_deletion_that_a_changed_view_and_a_correction_both_send_is_warned_of(self) -> None:
        job = """local rows = table "rows" "user text primary key, n integer%s"
                 from "views" { key = "user" } :into(rows)
                 local small = view "small" [[ select user, n from rows where n < %d ]]
                   { materialized = true, key = "user" }
                 small:changelog() :where "n > 0" :http("crm", { path = "/:$key" })
                 rows:changes() :http("crm", { path = "/all/:$key" })"""
        self.start(job % ("", 9))
        self.send({"user": "bob", "n": 5})
        until("both requests have arrived", lambda: len(self.requests()) == 2)
        self.save(1, job % (", note text", 3))
        self.leat("reload", "j")
        until("both deletions have arrived", lambda: self.requests().count(("bob", None)) == 2)
        self.assertIn("sink crm may get the same update or deletion twice, for 1 key",
                      self.server.trace())

    def test_control_without_the_handover_the_old_rows_stay(self) -> None:
        self.given(fail="no_output_handover")
        self.save(2, PEOPLE)
        self.leat("switch", "j", "--accept")
        self.send({"user": "cy"})
        self.expect(cy=1)

    def test_a_reload_is_refused_if_closed_windows_would_stay(self) -> None:
        job = 'from "views" :by "user" :window { size = "1h" } :aggregate { n = count() } ' \
              ':changes() %s :to "counts"'
        self.start(job % "")
        self.send({"user": "ann"})
        path = self.save(1, job % ":set { x = 1 }")
        self.assertIn("does not keep closed windows", self.leat("plan", path, code=2))
        self.assertIn("readers of topic counts", self.leat("reload", "j", code=1))
        self.leat("reload", "j", "--from-now")

    def test_a_change_waits_if_the_new_code_fails_on_the_rows(self) -> None:
        failing = COUNTS % (':by "user"', ":map(function(v) return { n = v.no.field } end)")
        self.given()
        self.save(2, failing)
        self.assertIn("the new code fails on", self.leat("switch", "j", code=4))
        self.save(1, failing)
        self.assertIn("the new code fails on", self.leat("reload", "j", code=1))
        self.send({"user": "cy"})
        self.expect(cy=1)
        self.leat("reload", "j", "--from-now")

    def test_a_change_waits_if_the_old_code_does_not_load(self) -> None:
        self.given()
        for version, command, code in (1, "reload", 1), (2, "switch", 4):
            self.sql("update _leat_journal set content = x'28' where kind = 'code'")
            self.save(version, TENFOLD)
            self.assertIn("cannot be listed", self.leat(command, "j", code=code))

    def test_a_queue_is_dropped_after_an_older_release_has_run_the_job(self) -> None:
        self.given()
        self.server.terminate()
        self.save(1, TENFOLD)
        self.server.env = {"LEAT_FAIL": "corrections_taken=kill"}
        self.server.launch()
        self.expect_kill()
        self.sql("""create temp table last as select * from _leat_commits order by id desc limit 1;
                    update last set id = id + 1; insert into _leat_commits select * from last""")
        for starts in 1, 2:
            self.restart()
            self.send({"user": f"new{starts}"})
            self.expect(**{f"new{starts}": 10})
            self.server.terminate()
            self.assertIn("before 4 corrections could be published",
                          self.server.trace().rpartition("outputs may keep")[2])


class TopicLimit(Case):
    """A reload changes both a view and the route of its changes."""

    def repeats(self, limit: int, value: str, fail: str = "") -> list[str]:
        """Returns the topics that get a record twice in a row without a warning."""
        job = """local rows = table "rows" "user text primary key, n integer"
                 from "views" { key = "user" } :into(rows)
                 local v = view "v" [[ select user, %s as n from rows ]]
                   { materialized = true, key = "user" }
                 v:changes() :where "coalesce(n, 0) < 100"
                   :to("out.*", { route = "%s", max_topics = %d })"""
        self.start(job % ("n", "n", limit), fail=fail)
        self.send({"user": "ann", "n": 1}, {"user": "bob", "n": 5})
        self.server.settled("j")
        self.save(1, job % (value, "n + 10", limit))
        said = self.leat("reload", "j", code=0 if limit > 3 else None)  # 4 topics always suffice
        if "--from-now to accept this" in said:
            return []
        self.send({"user": "last", "n": 200})
        self.server.settled("j")
        repeating = []
        for topic in re.findall(r"out\.\d+", self.server.leat("topics").out):
            lines = self.server.leat("consume", topic, "--json").out.splitlines()
            records = [(r["key"], r["value"]) for r in map(json.loads, lines)]
            if (any(a == b for a, b in pairwise(sorted(records, key=itemgetter(0))))
                    and f"topic {topic} may get the same" not in self.server.trace()):
                repeating.append(topic)
        return repeating

    def test_nothing_is_repeated_silently_below_at_or_above_the_limit(self) -> None:
        for limit, ann, bob in product((3, 4, 5), (1, 200), (5, 7)):
            with self.subTest(limit=limit, ann=ann, bob=bob):
                value = f"case n when 1 then {ann} when 5 then {bob} else n end"
                self.assertEqual(self.repeats(limit, value), [])
            self.doCleanups()

    def test_control_a_pending_change_that_the_listing_refuses_is_repeated(self) -> None:
        value = "case n when 5 then 7 else 200 end"
        self.assertEqual(self.repeats(4, value, "listing_counts_pending_topics"), ["out.17"])


class Replay(Case):
    """A tick is due in each of the commits that publish corrections, and has to wait."""
    TICKS = """every "1ms" :select { at = "$time", seen = "$now" }
                 :into(table "ticks" "at time primary key, seen integer")"""

    def change(self, version: int) -> list[int]:
        """Returns the commits that have published corrections."""
        self.start(ALL + self.TICKS)
        self.send({"user": "ann"}, {"user": "bob"})
        self.save(version, TENFOLD + self.TICKS)
        self.leat(*(("reload", "j") if version == 1 else ("switch", "j", "--accept")))
        self.send({"user": "cy"})
        self.server.terminate()
        with closing(sqlite3.connect(Path(self.server.data, f"jobs/j/{version}.db"))) as db:
            return [commit for commit, in db.execute(
                "select commit_id + 1 from _leat_journal where kind = 'silence' and number > 0")]

    def test_the_commits_of_corrections_are_replayed_exactly(self) -> None:
        for version in 1, 2:
            with self.subTest(version=version):
                commits = self.change(version)
                self.assertGreater(len(commits), 1)
                self.assertIn("reproduces its stored rows", self.leat("replay", "j", "--exact"))
                for commit in commits:
                    self.leat("query", "j", "select * from ticks", "--at", f"commit:{commit}")
            self.doCleanups()

    @runner.needs_test_build
    def test_control_a_replay_that_ticks_during_corrections_is_not_exact(self) -> None:
        self.change(1)
        leat("replay", "j", "--exact", "--data", self.server.data,
             env={"LEAT_FAIL": "rerun_ignores_corrections"}, code=4)


class ParkedChanges(Case):
    """The change of bob's row from 1 to 2 is parked, and then the code is repaired."""
    JOB = """local rows = table "rows" "user text primary key, n integer"
             local views = from "views" { key = "user" }
             views:into(rows)
             local v = view "v" [[ select user, n from rows ]] { materialized = true, key = "user" }
             %s :map(function(r) assert(not r or %s, "refused") return r end) %s :to "counts" """
    WARNING = 'because of 1 parked change, first at line 6 for the key "bob"'

    def change(self, source: str, version: int, parks: str, after: str = "") -> str:
        self.start(self.JOB % (source, parks, ""))
        for n in (1, 2):
            self.send({"user": "bob", "n": n})
            self.server.settled("j")
        self.save(version, self.JOB % (source, "r.n > 0", after))
        said = self.leat(*(("reload", "j") if version == 1 else ("switch", "j", "--accept")))
        self.leat("dlq", "retry", "j", "--all")
        return said

    def test_each_kind_of_change_is_warned_of_at_a_reload_and_a_switch(self) -> None:
        sources = ("v:changes()", "rows:changes { latest = true }",
                   'views:aggregate { n = max "n" } :changes { latest = true }')
        for source, version in product(sources, (1, 2)):
            with self.subTest(source=source, version=version):
                said = self.change(source, version, "r.n ~= 2")
                self.assertIn(self.WARNING, self.server.trace())
                self.assertEqual(self.WARNING in said, version == 2)
                self.assertEqual(self.records()[-1], ("bob", 2))
            self.doCleanups()

    def test_a_key_that_only_the_earlier_row_had_is_warned_of(self) -> None:
        said = self.change("v:changes()", 2, "r.n ~= 2", ':where "n > 2"')
        self.assertIn(self.WARNING, said)
        self.assertEqual(self.records(), [("bob", 1)])

    def test_an_output_that_remembers_its_rows_is_corrected_without_a_warning(self) -> None:
        for after, last in (("", 2), (':where "n > 2"', None)):
            with self.subTest(after=after):
                said = self.change("v:changelog()", 2, "r.n ~= 2", after)
                self.assertNotIn("parked change", said)
                self.assertEqual(self.records(), [("bob", 1), ("bob", last)])
            self.doCleanups()

    def test_a_key_cannot_begin_a_line_of_the_warning(self) -> None:
        self.start(self.JOB % ("v:changes()", "r.n ~= 2", ""))
        self.send({"user": "ann", "n": 1}, {"user": "a\nb", "n": 2})
        self.server.settled("j")
        self.save(2, self.JOB % ("v:changes()", "true", ""))
        self.assertIn('for the key "a\\nb"', self.leat("switch", "j", "--accept"))

    def test_no_warning_without_a_parked_change(self) -> None:
        self.change("v:changes()", 1, "true", ':set { n = "n * 10" }')
        self.assertEqual(self.records(), [("bob", 1), ("bob", 2), ("bob", 20)])
        self.assertNotIn("parked change", self.server.trace())

    def test_no_warning_if_the_whole_record_is_parked(self) -> None:
        self.change("rows:changes()", 1, "r.n ~= 2")
        self.assertEqual(self.records(), [("bob", 1), ("bob", 2)])
        self.assertNotIn("parked change", self.server.trace())


class Kills(Case):
    def test_a_switch_publishes_the_difference_once(self) -> None:
        self.given()
        self.server.terminate()
        self.save(2, PEOPLE)
        for failpoint in (*KILLS[:2], "switch_copied", KILLS[2]):
            self.restart(f"{failpoint}=kill")
            self.leat("switch", "j", "--accept", code=None)
            self.expect_kill()
        self.restart()
        self.send({"user": "ann"})
        self.assertEqual(self.records()[self.n_records:], [("bot", None), ("ann", 1), ("ann", 2)])

    def test_a_rollback_and_a_reload_publish_the_difference_once(self) -> None:
        self.given()
        self.save(2, PEOPLE)
        self.leat("switch", "j", "--accept")
        self.expect(ann=1, bot=None)
        self.server.terminate()
        for failpoint in (*KILLS[:2], "switch_copied", "switch_stored"):
            self.restart(f"{failpoint}=kill")
            self.leat("rollback", "j", "--accept", code=None)
            self.expect_kill()
        self.restart()
        self.expect(ann=2, bot=1)
        for failpoint, factor in zip(KILLS, (10, 20, 30)):
            self.server.terminate()
            self.restart(f"{failpoint}=kill")
            self.save(1, TENFOLD.replace("10", str(factor)))
            self.leat("reload", "j", code=None)
            self.expect_kill()
            self.restart()
            self.expect(ann=2 * factor, bot=factor)

    def test_a_restart_with_an_edited_file_publishes_the_difference_once(self) -> None:
        self.given()
        self.server.terminate()
        self.save(1, TENFOLD)
        for failpoint in (*KILLS, "before_commit", "after_commit"):
            self.server.env = {"LEAT_FAIL": f"{failpoint}=kill"}
            self.server.launch()
            self.expect_kill()
        self.restart()
        self.expect(ann=20, bot=10)


class Memory(Case):
    def test_many_changed_rows_need_no_more_memory_than_a_step(self) -> None:
        n = runner.size(100000, 1000000)
        job = 'local t = table "t" [[ user text primary key, pad text ]]\n' \
              'from "views" :into(t) t:changes() %s :to "counts"'
        self.start(job % "", "--memory", "128MiB")  # which bounds a step in a release
        self.save(1, job % "", "")
        self.leat("reload", "j")
        for first in range(0, n, 50000):
            self.send(*({"user": f"u{i}", "pad": "x" * 400} for i in range(first, first + 50000)))
        self.server.settled("j")
        self.server.terminate()
        self.restart()
        before = memory_kib(self.server.process.pid)
        self.save(1, job % ":set { x = 1 }", "")
        done = leat("reload", "j", "--data", self.server.data, code=None, timeout=900)
        self.assertTrue(done.code == 0 or "timed out waiting for a response" in done.err, done)
        until("the keys are found", lambda: f"{n} keys to update" in self.server.trace(), 900)
        self.server.wait_job("j", lambda j: j["records_out"] >= n, 900)
        self.assertLess(memory_kib(self.server.process.pid) - before, 200 * 1024)


if __name__ == "__main__":
    main()
