#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a purge gives states and histories what the redacted events give, or reports them."""
import os
import shutil
import sqlite3
import sys
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.erasure import command, forget, job_code, marker, places, purge, register
from tests.support.runner import OverlappingRunner, size
from tests.support.server import Server, leat, main, until

# A row that is nulled, a key that is personal, and a second kind of entity with the same ids.
ORDINARY = """
local cards = table "cards" [[ id text primary key, code text, n integer ]] { history = "30d" }
local logins = table "logins" [[ email text, id text, primary key (id, email) ]] { history = "30d" }
person:events() :map(function(e, ctx)
  if e.type == "Bought" then ctx.db.cards:add(e.id, { n = 1 }); return end
  ctx.db.cards:put { id = e.id, code = e.data.email and e.data.email:reverse() or null }
  if e.data.email then ctx.db.logins:put { email = e.data.email, id = e.id } end
  if e.type == "Forgotten" then ctx.db:sql("delete from logins where id = ?", e.id) end
end)
local shop = entity "shop" { personal = { "email" },
  evolve = function(s, e) s.email = e.data.email end }
shop:command "open" { create = true, path = "/people/:id/shop", params = { email = "text" },
  decide = function(c, s, ctx) ctx:event("Opened", c) end }
"""
DERIVED = """
local codes = table "codes" [[ id text primary key, code text ]] { history = "30d" }
person:events() :map(function(e, ctx)
  if e.data.email then ctx.db.codes:put { id = e.id, code = e.data.email:reverse() } end
  if e.type == "Bought" then ctx.db.codes:delete(e.id) end
end)
"""
NOT_NULL = """
local names = table "names" [[ id text primary key, name text not null ]]
person:events() :map(function(e, ctx) if e.version == 1 then ctx.db.names:put { id = e.id,
  name = e.data.name } end end)
"""
OTHER_INPUT = """
local teams = table "teams" [[ id text primary key, label text ]]
local members = table "members" [[ id text primary key, team text references teams, label text,
  email text ]] { history = "30d" }
from "teams" :into(teams)
person:events() :map(function(e, ctx)
  if e.type == "Forgotten" then ctx.db.members:delete(e.id); return end
  ctx.db.members:put { id = e.id, team = "a", email = e.data.email, label = %s.label }
end)
"""
NO_ENTITIES = """job "people" { version = 1, edition = 4 }
local contacts = table "contacts" [[ id text primary key, email text ]] { history = "1h" }
from "changes" { time = "at" } :map(function(e, ctx)
  if e.email then ctx.db.contacts:put { id = e.id, email = e.email }
  else ctx.db.contacts:delete(e.id) end
end)
"""
SEATS = """
local seats = table "seats" [[ %s, id text, code text ]] %s
person:events() :map(function(e, ctx)
  if e.version == 1 then ctx.db.seats:insert { id = e.id, code = (e.data.name or ""):reverse() } end
  if e.type == "Bought" then ctx.db:sql("delete from seats where id = ?", e.id) end
end)
"""
HISTORIES = ("contacts__history", "cards__history", "logins__history")
ANN = (marker("ann"), marker("ann")[::-1])


def names(notes: list[Any], *kinds: str) -> dict[str, Any]:
    return {n["name"]: n["count"] for n in notes if not kinds or n["kind"] in kinds}


class Case(unittest.TestCase):
    def start(self, code: str, fail: str = "", **topics: list[Any]) -> Server:
        self.temporary = self.enterContext(tempfile.TemporaryDirectory())
        self.server = s = Server(env={"LEAT_FAIL": fail, "SQLITE_TMPDIR": self.temporary})
        self.addCleanup(s.close)
        if topics:
            s.start()
            for topic, records in topics.items():
                s.leat("topics", "create", topic, "--partitions", "1")
                if records:
                    s.produce(topic, *records)
            s.terminate()
        s.args.append(s.file("people.lua", code))
        s.start()
        s.settled("people")
        return s

    def rows(self, table: str, version: int = 1) -> list[Any]:
        path = Path(self.server.data, f"jobs/people/{version}.db")
        with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
            return db.execute(f"select * from {table}").fetchall()

    def left(self) -> set[str]:
        """Returns the tables and topics with Ann's values."""
        return {p for p in places(self.server.data, *ANN) if p.startswith(("table", "topic"))}

    def leat(self, *args: str, code: int = 0) -> str:
        done = leat(*args, "--data", self.server.data, code=code)
        return str(done.out + done.err)

    def erase(self, *people: str) -> None:
        for who in people:
            register(self.server, who)
            time.sleep(0.002)  # a version lasts at least a millisecond
            command(self.server, f"{who}/email", {"address": f"{marker(who)}@example.com"})
            time.sleep(0.002)
            forget(self.server, who)

    def rebuild(self, code: str, differs: bool = False, version: int = 2) -> None:
        self.server.file("people.lua", code)
        self.leat("reload", "people")
        if differs:
            self.server.wait_job("people", lambda j: "because a purge" in str(j))
            self.leat("switch", "people", "--accept")
        self.server.wait_job("people", lambda j: j["version"] == version)

    def assert_rebuild_is_equal(self) -> None:
        rows = [self.rows(table) for table in HISTORIES]
        self.rebuild(job_code(2, more=ORDINARY))
        self.assertEqual([self.rows(table, 2) for table in HISTORIES], rows)


class Histories(Case):
    def check_ordinary(self, fail: str) -> None:
        s = self.start(job_code(more=ORDINARY), fail)
        register(s, "zoe")
        command(s, "ann/shop", {"email": marker("shop")})
        self.erase("ann", "bob", "cy", "di")
        command(s, "ann/email", {"address": marker("ann")})
        forget(s, "ann")
        command(s, "bob/email", {"address": marker("later")})
        before = self.left()
        self.assertLessEqual({f"table {name}" for name in HISTORIES}, before)
        preview = purge(s, "--dry-run")
        self.assertEqual(self.left(), before)
        report = purge(s)
        counts = names(report["removed"], "events", "states", "history")
        self.assertEqual((counts["people.events"], counts["person"]), (14, 4))
        self.assertEqual(names(preview["removed"], "events", "states", "history"), counts)
        self.assertEqual(self.left(), set())
        for who in ("zoe", "shop", "later"):
            self.assertIn("topic people.events", places(s.data, marker(who)))
        self.assertIn("reproduces its stored rows", self.leat("replay", "people"))
        self.assert_rebuild_is_equal()

    def test_no_value_remains_and_a_rebuild_is_equal(self) -> None:
        self.check_ordinary("")

    def test_several_rounds_without_an_index(self) -> None:
        self.check_ordinary("plain_event_index,plain_purge_rounds,plain_purge_cache")

    def test_commands_keep_arriving(self) -> None:
        s = self.start(job_code(more=ORDINARY))
        self.erase("ann")
        done = threading.Event()

        def buy() -> int:
            n = 0
            while not done.is_set():
                command(s, "ann/purchases", {"amount": 1})
                n += 1
            return n

        with ThreadPoolExecutor(3) as pool:
            buyers = [pool.submit(buy) for _ in range(3)]
            try:
                until("a purchase", lambda: self.rows("totals"))
                purge(s)
            finally:
                done.set()
        entity = s.request("GET", "/v1/jobs/people/entities/person/ann").json
        self.assertEqual(entity["state"], {"spent": sum(b.result() for b in buyers)})
        self.assertEqual(self.left(), set())
        self.assert_rebuild_is_equal()

    def test_a_deleted_row_with_other_input_loses_its_versions(self) -> None:
        s = self.start(job_code(more=OTHER_INPUT % '(ctx.db.teams:get "a" or {})'),
                       teams=[{"id": "a", "label": "A"}])
        self.erase("ann")
        self.assertEqual(names(purge(s)["removed"], "deleted_rows"), {"members": 2})
        self.assertEqual(self.left(), set())

    def share_seats(self, key: str, *steps: str) -> Any:
        """Each person takes a seat and then leaves it. Zoe's version must survive the purge."""
        s = self.start(job_code(more=SEATS % (key, '{ history = "30d" }')))
        for i, who in enumerate(steps):
            time.sleep(0.002)
            if who in steps[:i]:
                command(s, f"{who}/purchases", {"amount": 1})
            else:
                register(s, who)
        forget(s, "ann")
        [zoe] = self.rows("seats__history where id = 'zoe'")
        reports = [purge(s, code=None) for _ in range(2)]
        self.assertIn(zoe, self.rows("seats__history"))
        return reports[1]

    def test_an_earlier_row_with_the_same_key_stays(self) -> None:
        self.share_seats("k text primary key default 'a'", "zoe", "zoe", "ann", "ann")
        self.assertEqual(self.left(), set())

    def test_it_also_stays_if_the_row_is_deleted_after_a_report(self) -> None:
        self.share_seats("k text primary key default 'a'", "zoe", "zoe", "ann")
        command(self.server, "ann/purchases", {"amount": 1})
        self.assertEqual(names(purge(self.server)["removed"], "deleted_rows"), {"seats": 1})
        self.assertEqual(self.left(), set())

    def test_a_generated_key_is_someone_elses(self) -> None:
        report = self.share_seats("k integer primary key", "zoe", "ann", "zoe", "ann")
        self.assertIn("people", names(report["not_reached"], "trial"))

    def test_a_changelog_needs_no_deleted_keys(self) -> None:
        s = self.start(NO_ENTITIES.split("from")[0] + """
            from "changes" { changelog = true } :into(contacts)""", changes=[])
        s.produce("changes", {"id": marker("ann"), "email": "x"}, key="id")
        s.leat("produce", "changes", "--delete", marker("ann"))
        s.settled("people")
        self.assertIn("table contacts__history", self.left())
        purge(s)
        self.assertEqual(self.left(), {"topic changes"})

    def test_a_job_with_ticks_deadlines_views_and_outputs(self) -> None:
        s = self.start(job_code(more="""
            every "1h" :map(function(_, ctx) ctx.db.totals:add("ticks", { spent = 1 }) end)
            view "known" [[ select count(email) as n from contacts ]] { materialized = true }
            person:events() :process { timer = function() end,
              on = function(e, ctx) ctx:deadline("d", ctx.time + 1) end }
            contacts:changes() :map(function() return { n = 1 } end) :to "out" """), out=[{}])
        self.erase("ann")
        s.settled("people")
        outputs = s.consume("out")
        purge(s)
        self.assertEqual(self.left(), set())
        self.assertEqual(s.consume("out"), outputs)

    def test_a_foreign_event_is_redacted_and_not_taken_for_the_real_one(self) -> None:
        s = self.start(job_code())
        register(s, "ann")
        self.leat("topics", "set", "people.events", "leat.owner=")
        s.produce("people.events", *(
            {"entity": "person", "id": who, "version": 2, "type": "Bought",
             "data": {"email": marker(who), "amount": 7}} for who in ("ann", "bob")))
        s.wait_job("people", lambda j: j["state"] == "stopped")
        self.leat("inputs", "resume", "people", "people.events", "--from", "3", "--reason", "stray")
        command(s, "ann/email", {"address": marker("ann")})
        forget(s, "ann")
        purge(s)
        self.assertEqual(self.left(), set())
        self.assertEqual(s.request("GET", "/v1/jobs/people/entities/person/ann").json["state"],
                         {"spent": 0})
        self.assertIn("topic people.events", places(s.data, marker("bob")))

    def test_a_database_from_before_the_redaction(self) -> None:
        s = self.start(job_code(more=ORDINARY))
        self.erase("ann")
        s.settled("people")
        s.terminate()
        shutil.copy(f"{s.data}/jobs/people/1.db", s.folder)
        s.start()
        purge(s)
        purged = [self.rows(table) for table in HISTORIES[:2]]
        s.terminate()
        shutil.copy(f"{s.folder}/1.db", f"{s.data}/jobs/people")
        s.start()
        for _ in range(2):
            self.assertEqual(names(purge(s, code=4)["not_reached"], "unsearched"), {"people": 1})
        self.assertEqual([self.rows(table) for table in HISTORIES[:2]], purged)
        for version in (2, 3):  # a rebuild cannot find the values in other inputs either
            self.rebuild(job_code(version, more=ORDINARY), version == 2, version)
            self.assertEqual(list(names(purge(s)["not_reached"], "unsearched")), ["people"])
        self.assertEqual(self.left(), set())

    def test_a_job_without_entities(self) -> None:
        t = int(time.time() - 86400) * 1000
        s = self.start(NO_ENTITIES, changes=[
            *({"id": f"k{i}", "email": "old", "at": t} for i in range(1500)),
            {"id": "k1", "email": "new", "at": t + 1},
            {"id": "zoe", "email": marker("ann"), "at": t + 1}, {"id": "zoe", "at": t + 9}])
        for deleted in ({"contacts": 1}, {}):
            report = purge(s, code=4)
            self.assertEqual(names(report["removed"], "deleted_rows"), deleted)
            self.assertEqual(names(report["kept"], "deleted_keys"), {"contacts": 1})
        self.assertEqual(self.left(), {"topic changes"})
        self.assertEqual(len(self.rows("contacts__history")), 1502)
        self.assertEqual(self.rows("_leat_history_writes where key like '%zoe%'"), [])
        s.produce("changes", {"id": "zoe", "email": "late", "at": t + 5},
                  {"id": "k1", "email": "newer", "at": t + 3 * 3600_000})
        s.settled("people")
        purge(s)
        self.assertEqual(self.rows("contacts__history where id = 'zoe'"), [])


class Reports(Case):
    def test_a_derived_row_is_reported_until_it_is_deleted(self) -> None:
        s = self.start(job_code(more=DERIVED))
        self.erase("ann")
        for flags in (["--dry-run"], [], []):
            report = purge(s, *flags, code=None)
            self.assertEqual(names(report["kept"], "table"), {"codes": 1})
            self.assertEqual(names(report["kept"], "history"), {"codes": 2})
        self.assertIn("A purge can cause that", self.leat("why", "people", "codes", "ann", code=4))
        command(s, "ann/purchases", {"amount": 1})
        purge(s)
        self.assertEqual(self.left(), set())

    def test_a_shared_row_is_reported_only_while_it_depends_on_a_field(self) -> None:
        more = """
            local last = table "last" [[ k text primary key, email text ]]
            local sums = table "sums" [[ k text primary key, n integer ]]
            person:events() :map(function(e, ctx)
              ctx.db.last:put { k = "a", email = e.data.email }
              if e.data.email then ctx.db.sums:add("a", { n = #e.data.email }) end end)"""
        s = self.start(job_code(more=more))
        self.erase("ann")
        register(s, "zoe")
        self.assertEqual(names(purge(s, code=4)["kept"]), {"sums": 1})
        self.rebuild(job_code(2, more=more), differs=True)
        purge(s)

    def test_a_window_that_depends_on_a_field(self) -> None:
        s = self.start(job_code(more="""
            person:events() :map(function(e) return { code = (e.data.name or ""):reverse() } end)
              :by "code" :window { size = "1ms" } :aggregate { n = count() } :into "seen" """))
        self.erase("ann")
        self.assertEqual(list(names(purge(s, code=4)["kept"])), ["seen"])

    def test_values_that_stay_in_events(self) -> None:
        s = self.start(job_code().replace('"email", "name"', '"email"'))
        command(s, "ann", {"email": "first@example.org", "name": marker("ann")})
        command(s, "ann/email", {"address": marker("ann")}, key=marker("ann"))
        forget(s, "ann")
        command(s, "ann/email", {"address": marker("ann")})
        for _ in range(2):
            self.assertEqual(names(purge(s, code=4)["kept"], "event_field"),
                             {"data.name": 1, "the idempotency key": 1})
        self.rebuild(job_code(2))
        forget(s, "ann")
        report = purge(s, code=4)
        self.assertEqual(names(report["kept"], "event_field"), {"the idempotency key": 1})
        self.assertEqual(names(report["not_reached"], "unsearched", "untested"), {})

    def test_more_values_in_events_than_findings(self) -> None:
        s = self.start(job_code().replace('"email", "name"', '"email"'), "", **{"people.events": [
            {"entity": "person", "id": "ann", "version": i + 1, "type": "Changed",
             "data": {"email": ANN[0], "cc": dict.fromkeys("abcdefghij", ANN[0])}}
            for i in range(420)]})
        forget(s, "ann")
        self.assertIn("data.cc.a", names(purge(s, code=4)["kept"], "event_field"))
        self.rebuild(job_code(2).replace('"email", "name"', '"email", "cc"'))
        purge(s)
        self.assertEqual(self.left(), set())

    def test_a_derived_row_with_a_generated_key(self) -> None:
        s = self.start(job_code(more=SEATS % ("k integer primary key", "")))
        register(s, "zoe")
        self.erase("ann")
        command(s, "zoe/purchases", {"amount": 1})
        self.assertIn("people", names(purge(s, code=4)["not_reached"], "trial"))

    def test_a_derived_cell_that_also_has_the_time(self) -> None:
        s = self.start(job_code(more="""
            local codes = table "codes" [[ id text primary key, code text ]]
            person:events() :where "version == 1" :map(function(e, ctx)
              ctx.db.codes:put { id = e.id, code = (e.data.name or ""):reverse() .. ctx.now }
            end)"""))
        self.erase("ann")
        self.assertEqual(names(purge(s, code=4)["kept"], "table"), {"codes": 1})

    def test_more_derived_cells_than_findings(self) -> None:
        s = self.start(job_code(more="""
            local wide = table "wide" [[ k text primary key, a text, b text, c text, d text ]]
            person:events() :map(function(e, ctx)
              local x = e.data.email and e.data.email:sub(1, 1)
              for n = 1, x and 250 or 0 do
                ctx.db.wide:put { k = e.version .. " " .. n, a = x, b = x, c = x, d = x } end
            end)"""), "", **{"people.events": [
            {"entity": "person", "id": "ann", "version": i + 1, "type": "Changed",
             "data": {"email": ANN[0]}} for i in range(70)]})
        forget(s, "ann")
        self.assertIn("people", names(purge(s, code=4)["not_reached"], "findings"))

    def test_the_preview_names_what_depends_on_other_input(self) -> None:
        code = job_code(more="""
            local teams = table "teams" [[ id text primary key ]]
            from "teams" :into(teams)
            person:events() :map(function(e, ctx) return ctx.db.teams:get "a" and #e.data.name end)
            from "mail" :map(function(e, ctx) return #ctx.db.contacts:get(e.id).email end)
            from "other" :map(function(e, ctx) return ctx.db.teams:get(e.id) end)""")
        s = self.start(code, teams=[], mail=[], other=[])
        self.erase("ann")
        [note] = [n for n in purge(s, "--dry-run")["not_reached"] if n["kind"] == "untested"]
        self.assertCountEqual(note["items"], [
            f"line {i}" for i, line in enumerate(code.splitlines(), 1) if "#" in line])
        self.assertIn("untested", self.leat("purge", "people", "--dry-run"))

    def test_an_incomplete_trial(self) -> None:
        s = self.start(job_code(more=OTHER_INPUT % 'ctx.db.teams:get("a")'), teams=[{"id": "a"}])
        self.erase("ann")
        report = purge(s, code=4)
        self.assertIn("people", names(report["not_reached"], "trial"))
        self.assertIn("members", names(report["kept"], "history"))
        self.assertNotRegex(s.trace(), r"people\.lua:(?!.*\(law \d\) \[)")  # not the trial's errors

    def test_time_travel_names_the_purge(self) -> None:
        s = self.start(job_code())
        self.erase("ann")
        old = f"{s.folder}/old.db"
        with closing(sqlite3.connect(f"file:{s.data}/jobs/people/1.db?mode=ro", uri=True)) as db:
            db.execute("vacuum into ?", (old,))
        ms = self.rows("contacts__history")[0][-2]
        at = time.strftime("%FT%T", time.gmtime(ms // 1000)) + f".{ms % 1000:03}Z"
        purge(s)
        for args in (("replay", "people"), ("why", "people", "contacts", "ann"),
                     ("query", "people", "contacts", "--at", at)):
            text = self.leat(*args)
            self.assertIn("A purge has changed the past", text)
            self.assertNotIn(marker("ann", 1), text)
        self.assertIn("before a purge", self.leat("replay", "people", "--backup", old, code=4))


class Refusals(Case):
    def check_refused(self, code: str, fails_in: str) -> None:
        self.start(code)
        self.erase("ann")
        before = self.left()
        text = self.leat("purge", "people", "--yes", code=1)
        line = code[:code.index(fails_in)].count("\n") + 1
        self.assertRegex(text, f'people.lua:{line}: .* version 1 of person "ann"')
        self.assertNotIn(marker("ann", 1), text)
        self.assertEqual(self.left(), before)

    def test_evolve_fails_on_a_null(self) -> None:
        self.check_refused(job_code().replace("or s.contact", "or s.contact:lower()"), ":lower")

    def test_a_constraint_fails_on_a_null(self) -> None:
        self.check_refused(job_code(more=NOT_NULL), "names:put")

    def test_a_covered_event_is_parked(self) -> None:
        s = self.start(job_code())
        self.erase("ann")
        s.settled("people")
        s.terminate()
        shutil.rmtree(f"{s.data}/jobs/people")
        s.file("people.lua", job_code(
            more="person:events() :map(function(e) assert(e.version < 2) end)"))
        s.start()
        s.wait_job("people", lambda j: j["state"] == "stopped")
        self.leat("outbox", "accept", "people", "--reason", "test")
        s.wait_job("people", lambda j: j["pending_erasures"] == 1)
        self.assertIn('not applied version 2 of person "ann"',
                      self.leat("purge", "people", "--yes", code=1))


class Size(Case):
    def test_an_entity_with_many_imported_events(self) -> None:
        n = size(3000, 150_000)
        s = self.start(job_code(more="""
            local log = table "log" [[ version integer primary key, id text, type text ]]
            person:events() :map(function(e, ctx)
              ctx.db.log:put { version = e.version, id = e.id, type = e.type } end)
            """), "", **{"people.events": [
            {"entity": "person", "id": "ann", "version": i + 1, "type": "Changed",
             "data": {"email": f"{marker('ann', 2)}{i}"}} for i in range(n)]})
        forget(s, "ann")
        began = time.monotonic()
        self.assertEqual(names(purge(s)["removed"], "events"), {"people.events": n + 1})
        status = Path(f"/proc/{s.process.pid}/status").read_text()
        print(f"{time.monotonic() - began:.1f} s,", status.split("VmHWM:")[1].split()[0], "KiB")
        self.assertEqual(self.left(), set())

    def test_the_trial_spills_only_to_the_data_directory(self) -> None:
        s = self.start(job_code(more="""
            local wide = table "wide" [[ id text, n integer, pad text, primary key (id, n) ]]
            person:events() :map(function(e, ctx) for n = 1, 30 do
              ctx.db.wide:put { id = e.type, n = n, pad = ("x"):rep(60000) } end end)"""))
        self.erase("ann")
        os.utime(self.temporary, (0, 0))
        purge(s, "--dry-run")
        self.assertEqual(os.stat(self.temporary).st_mtime, 0)


class NegativeControls(Case):
    def purge_with(self, switch: str, more: str = "") -> Any:
        s = self.start(job_code(more=more), switch)
        self.erase("ann")
        return purge(s, code=None)

    def test_states_are_kept(self) -> None:
        self.purge_with("purge_keeps_states")
        self.assertIn("_leat_state", str(self.left()))

    def test_histories_are_kept(self) -> None:
        self.purge_with("purge_keeps_histories")
        self.assertIn("table contacts__history", self.left())

    def test_derived_rows_are_ignored(self) -> None:
        report = self.purge_with("purge_ignores_derived", DERIVED)
        self.assertEqual(names(report["kept"], "table"), {})

    def test_failures_are_ignored(self) -> None:
        self.assertEqual(self.purge_with("purge_ignores_failures", NOT_NULL)["state"], "done")


if __name__ == "__main__":
    main(OverlappingRunner)
