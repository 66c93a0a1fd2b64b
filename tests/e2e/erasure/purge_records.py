#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A purge clears system tables and dead letters, spares other people's, and names what stays."""
import json
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.erasure import command, forget, job_code, marker, places, purge, register
from tests.support.postgres_sink_fixture import SinkCase, SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver, Response

ANN, BOB = marker("ann"), marker("bob")
DEAD = 'errors = { dead = "dead" }'
NOTES = """local notes = table "notes" [[ text text primary key, n integer ]]
from "in" :map(function(r, ctx)
  if r.n then ctx.db.notes:put(r) else ctx.db.notes:delete(r.text) end end)"""
LEAVE = """person:command "leave" { path = "/people/:id/leave", decide = function(c, s, ctx)
  ctx:event("Left", { email = s.contact }); ctx:event "Forgotten"; ctx:erase() end }
person:events() :http "crm" """
ORDERS = """local orders = table "orders" [[ id text primary key, who text, label text ]]
from "in" :into(orders)
local parcel = entity "parcel" { personal = { "email" },
  evolve = function(s, e) s.email = e.data.email end }
parcel:command "send" { create = true, path = "/people/:id/parcel",
  params = { who = "any", email = "text" },
  decide = function(c, s, ctx) ctx:event("Sent", c) end }"""
GIFTS = """local gift = entity "gift" { personal = { "to" }, keep_results = "1s" }
gift:command "give" { create = true, path = "/people/:id/give", params = { data = "any" },
  decide = function(c, s, ctx) ctx:event("Given", c.data) end }
gift:command "drop" { path = "/people/:id/drop",
  decide = function(c, s, ctx) ctx:event "Dropped"; ctx:erase() end }"""
PLAIN = f"""job "people" {{ edition = 4, {DEAD} }}
local seen = table "seen" [[ n integer primary key ]]
local input = from "in" {{ time = "at", disorder = "1m" }}
input :map(function(r, ctx) assert(not r.bad, r.who); ctx.db.seen:put {{ n = r.at }} end)
local good = input :where(function(r) return not r.bad end) :by "who"
good :sort() :map(function(r) assert(r.who) end)
good :window {{ last = "1s" }} :aggregate {{ n = count() }} :map(function(r) assert(r.n) end)"""


def notes(report: Any, outcome: str = "kept") -> dict[str, Any]:
    return {note["kind"]: note["items"] for note in report[outcome]}


class Case(unittest.TestCase):
    def start(self, *jobs: str, fail: str = "") -> Server:
        self.status = 400
        self.receiver = self.enterContext(Receiver(lambda r: Response(self.status, r.body)))
        self.server = s = Server(command="run", env={"LEAT_FAIL": fail}, settings=(
            f'return {{ partitions = 1, sinks = {{ crm = {{ http = "{self.receiver.url}" }} }} }}'))
        self.addCleanup(s.close)
        s.args += [s.file(f"{i}.lua", code) for i, code in enumerate(jobs)]
        s.start()
        s.leat("topics", "create", "in")
        s.settled("people")
        return s

    def leat(self, *args: str, **more: Any) -> str:
        return str(leat(*args, "--data", self.server.data, **more).out)

    def preview(self) -> Any:
        return json.loads(self.leat("purge", "people", "--dry-run", "--json", code=None))

    def sql(self, statement: str, job: str = "people") -> list[Any]:
        with closing(sqlite3.connect(f"{self.server.data}/jobs/{job}/1.db")) as db:
            return db.execute(statement).fetchall()

    def await_parked(self, *ids: int, job: str = "people") -> None:
        rows = "select id, message from _leat_parked where state <> 'skipped' order by id"
        until(lambda: f"{ids} are parked: {self.sql(rows, job)}",
              lambda: ids == tuple(row[0] for row in self.sql(rows, job)))
        self.server.settled(job)

    def fail_commands(self, fail: str = "") -> Server:
        s = self.start(job_code(options=DEAD), fail=fail)
        for who in ("ann", "bob"):
            register(s, who)
            unknown = {"address": marker(f"{who} 2"), "fail": "error"}  # it is in no event
            command(s, f"{who}/email", unknown | {"fail": "reject"}, 409, key=who)
            command(s, f"{who}/email", unknown, 500)
            s.produce("people.commands", {"command": "change", "id": who, "params": unknown})
        command(s, "bob/email", {"address": ANN, "fail": "reject"}, 409)
        command(s, "bob/email", {"address": ANN, "fail": "error"}, 500)
        self.leat("dlq", "edit", "people", "2", "--find", "error", "--replace", "reject")
        forget(s, "ann")
        command(s, "ann/email", {"address": "a later one", "fail": "error"}, 500)
        self.await_parked(1, 2, 3, 4, 5, 6)
        return s

    def fail_erasing_delivery(self, fail: str = "") -> Server:
        s = self.start(job_code(options=DEAD, more=LEAVE), fail=fail)
        register(s, "ann")
        command(s, "ann/leave")
        self.await_parked(1)
        self.leat("dlq", "skip", "people", "1", "--reason", f"{ANN} is invalid")
        self.await_parked(2)
        return s

    def keep_a_row(self, fail: str = "") -> Server:
        s = self.start(job_code(more=NOTES), fail=fail)
        s.produce("in", {"text": f"call {ANN.upper()}", "n": 1}, {"text": BOB, "n": 1})
        s.settled("people")
        register(s, "ann")
        forget(s, "ann")
        self.assertEqual(notes(purge(s, code=4)), {"table": ["(text)"]})
        return s

    def erase_namesakes(self, fail: str = "") -> Server:
        s = self.start(job_code(options=DEAD, more=ORDERS), fail=fail)
        for who, email, name in (("p1", "ann@example.org", "Martin"),
                                 ("p2", "joann@example.org", "Martin"),
                                 ("p3", "family@example.org", "Ann"),
                                 ("p4", "family@example.org", "Bob")):
            command(s, who, {"email": email, "name": name})
        command(s, "p4/email", {"address": "bob@example.org"})
        for address in ("Martin", "jo.ann@example.org", "family@example.org"):
            command(s, "p2/email", {"address": address, "fail": "error"}, 500)
        s.produce("in", {"id": "o1", "who": "p2", "label": "Aston Martin"})
        self.await_parked(1, 2, 3)
        forget(s, "p1")
        forget(s, "p3")
        return s


class Namesakes(Case):
    def test_other_people_are_neither_changed_nor_listed(self) -> None:
        s = self.erase_namesakes()
        for report in (self.preview(), purge(s)):
            self.assertEqual(notes(report), {})
            self.assertNotIn("dead_letters", notes(report, "removed"))
            self.assertNotIn("possible_copy", notes(report, "not_reached"))
            self.assertIn("contacts", notes(report, "not_reached")["equal_values"])
        self.await_parked(1, 2, 3)
        self.assertNotIn("equal_values", notes(purge(s), "not_reached"))

    def test_real_copies_are_named(self) -> None:
        s = self.erase_namesakes()
        s.produce("in", {"id": "o2", "label": "to ann@example.org"},
                  {"id": "o3", "who": "p1", "label": "Martin"},
                  {"id": "o4", "who": "p3", "label": "for Ann"})
        command(s, "x1/parcel", {"who": "p1", "email": "ann@example.org"})
        s.settled("people")
        first = purge(s, code=4)
        self.assertEqual(notes(first, "not_reached")["possible_copy"],
                         ["'o3' (label)", "'o4' (label)"])
        for kept in (notes(first), notes(purge(s, code=4))):
            self.assertEqual((kept["table"], len(kept["entity"])), (["'o2' (label)"], 1))

    def test_an_entity_of_another_kind_is_tied_by_the_erased_id_in_any_form(self) -> None:
        s = self.start(job_code(options=DEAD, more=ORDERS))
        ties = {"p1": ("p1", "nobody"), "p2": ("x2", {"id": "p2"}), "p3": ("x3", ["p3"]),
                "44": ("x4", 44)}
        for person, (parcel, who) in ties.items():
            email = f"{person}@example.org"
            command(s, person, {"email": email})
            command(s, f"{parcel}/parcel", {"who": who, "email": email})
            forget(s, person)
        for _ in range(2):
            kept = purge(s, code=4)["kept"]
            self.assertEqual([n["count"] for n in kept if n["kind"] == "entity"], [len(ties)])

    def test_events_of_other_entities_are_named_until_they_are_erased(self) -> None:
        code = job_code(more=GIFTS)
        s = self.start(code.replace('"person" {', '"person" { keep_results = "1s",'))
        gifts = ({"who": "p1", "to": ANN}, {"note": ANN}, {"who": "p1", "to": "Ann"},
                 {"to": "Ann"}, {"who": "p2", "to": BOB})
        for i, data in enumerate(gifts):
            command(s, f"g{i}/give", {"data": data})
        command(s, "p1", {"email": ANN, "name": "Ann"})
        until("the results expire", lambda: command(s, "p1/purchases", {"amount": 1})
              and not self.sql("select 1 from _leat_results where events like '%Given%'"))
        forget(s, "p1")
        for report in (self.preview(), purge(s, code=4)):
            self.assertEqual(notes(report), {"event": ["offset 0", "offset 1"]})
            self.assertEqual(notes(report, "not_reached")["possible_copy"], ["offset 2"])
        self.assertEqual(notes(purge(s, code=4)), {"event": ["offset 0", "offset 1"]})
        for gift in ("g0", "g1"):
            command(s, f"{gift}/drop")
        self.assertEqual(notes(purge(s, code=4)), {"event_field": ["offset 1"]})
        s.file("0.lua", job_code(2, more=GIFTS.replace('{ "to" }', '{ "to", "note" }')))
        self.leat("reload", "people")
        s.wait_job("people", lambda j: j["version"] == 2)
        purge(s)
        self.assertEqual(places(s.data, ANN), set())

    def test_keys_are_searched_for_unless_they_may_be_names_of_fields(self) -> None:
        s = self.start(job_code(more=GIFTS + "\n" + NOTES))
        keys = ("ann@example.org", "+64215550123", "shipping_address_line_1", "@context",
                "2024-05-06")
        s.produce("in", *({"text": key, "n": 1} for key in keys))
        command(s, "g1/give", {"data": {"to": dict.fromkeys(keys, True)}})
        command(s, "g1/drop")
        s.settled("people")
        kept = purge(s, code=4)["kept"]
        self.assertEqual([(n["name"], n["count"]) for n in kept], [("notes", 2)])

    def test_a_possible_copy_is_named_after_a_kill(self) -> None:
        s = self.erase_namesakes(fail="purge_events_ordered=kill")
        s.produce("in", {"id": "o3", "who": "p1", "label": "Martin"})
        s.settled("people")
        s.request("POST", "/v1/jobs/people/purge", {"key": "k", "reason": "r"})
        s.process.wait(60)
        s.env["LEAT_FAIL"] = ""
        s.start()
        report = json.loads(self.leat("purge", "people", "--status", "--follow", "--json"))
        self.assertEqual(notes(report, "not_reached").get("possible_copy"), ["'o3' (label)"])

    def test_a_person_may_sign_up_again(self) -> None:
        s = self.erase_namesakes()
        command(s, "p1/email", {"address": "ann@example.org"})
        self.assertIn("possible_copy", notes(purge(s), "not_reached"))
        purge(s)

    def test_tied_records_lose_short_values(self) -> None:
        s = self.start(job_code(options=DEAD, more=LEAVE))
        command(s, "p1", {"email": "Zqxjk"})
        forget(s, "p1")
        self.await_parked(1)
        self.status = 200
        purge(s)
        self.assertEqual(places(s.data, "Zqxjk"), set())
        self.assertNotIn("Zqxjk", s.get("/status").body)

    def test_a_parked_record_with_a_short_value_is_named(self) -> None:
        s = self.start(job_code(more="""person:events() :where "type == 'Registered'"
          :http("crm", { method = "PUT", path = "/:id" })"""))
        command(s, "p1", {"email": "Zqxjk"})
        forget(s, "p1")
        self.await_parked(1)
        for _ in range(2):
            self.assertEqual(notes(purge(s, code=4))["parked"], ["1"])


class Entities(Case):
    def test_commands_and_results(self) -> None:
        s = self.fail_commands()
        gone = ANN, marker("ann 2")
        homes = {"table _leat_results", "table _leat_parked", "topic dead"}
        self.assertLess(homes | {"table _leat_journal"}, places(s.data, *gone))
        preview = self.preview()
        self.assertEqual(notes(preview), {"parked": ["5"], "dead_letters": ["0@4"]})  # bob's
        self.assertEqual(notes(preview, "removed")["parked"], ["1", "2"])
        self.leat("dlq", "skip", "people", "5", "--reason", "not his")
        self.assertEqual(notes(purge(s), "removed")["dead_letters"], ["0@0", "0@1", "0@4"])
        self.assertEqual(places(s.data, *gone), set())
        self.assertLess(homes, places(s.data, marker("bob 2")))
        self.await_parked(3, 4, 6)
        command(s, "ann/email", {"address": marker("ann 2"), "fail": "reject"}, 409, key="ann")
        self.assertFalse({"parked", "contents", "journal", "results", "dead_letters"}
                         & notes(purge(s), "removed").keys())

    def test_a_failed_delivery_is_skipped(self) -> None:
        s = self.start(job_code(options=DEAD, more=LEAVE))
        register(s, "bob")
        self.await_parked(1)
        register(s, "ann")
        forget(s, "ann")
        self.await_parked(1, 2)
        self.status = 200
        self.assertEqual(notes(self.preview()), {})
        purge(s)
        self.assertEqual(self.receiver.wait(3)[2].json["type"], "Forgotten")
        self.await_parked(1)
        self.assertEqual(places(s.data, ANN), set())
        self.assertNotIn(ANN, s.get("/status").body)

    def start_with_a_gap(self) -> Server:
        """Two foreign records put the offsets of later events ahead of their sequence numbers."""
        s = self.start(job_code(more=LEAVE))
        self.status = 200
        register(s, "bob")
        self.receiver.wait(1)
        self.leat("topics", "set", "people.events", "leat.owner=")
        s.produce("people.events", {}, {})
        s.wait_job("people", lambda j: j["state"] == "stopped")
        self.leat("inputs", "resume", "people", "people.events", "--from", "3", "--reason", "stray")
        return s

    def test_a_failed_delivery_is_skipped_after_a_gap(self) -> None:
        s = self.start_with_a_gap()
        self.status = 400
        register(s, "ann")
        forget(s, "ann")
        self.await_parked(1)
        self.status = 200
        purge(s)
        self.assertEqual(places(s.data, ANN), set())

    def test_the_erasing_delivery_stays_after_a_gap(self) -> None:
        s = self.start_with_a_gap()
        register(s, "ann")
        command(s, "ann/purchases", {"amount": 1})
        self.receiver.wait(3)
        self.status = 400
        command(s, "ann/leave")
        self.await_parked(1)
        self.assertEqual(notes(purge(s, code=4)).get("parked"), ["1"])

    def test_a_purge_releases_no_erased_data(self) -> None:
        s = self.start(job_code(more=LEAVE))
        register(s, "ann")
        command(s, "ann/email", {"address": marker("ann 2")})
        forget(s, "ann")
        self.await_parked(1)
        self.status = 200
        self.assertEqual(notes(purge(s, code=4))["deliveries"], ["delivery 1", "delivery 2"])

    def test_a_former_topic_of_dead_letters_is_named(self) -> None:
        s = self.start(job_code(options=DEAD))
        register(s, "ann")
        command(s, "ann/email", {"address": ANN, "fail": "error"}, 500)
        forget(s, "ann")
        self.await_parked(1)
        for version in (1, 2):
            s.file("0.lua", job_code(version))
            self.leat("reload", "people")
            s.wait_job("people", lambda j, v=version: j["version"] == v)
            self.assertIn("dead", [note["name"] for note in purge(s)["not_reached"]], version)

    def test_too_many_findings_are_reported_until_a_rebuild(self) -> None:
        more = """local copies = table "copies" [[ n integer primary key, list text ]]
          person:command "fill" { path = "/people/:id/fill", decide = function(c, s, ctx)
            local list = {}
            for i = 1, 9000 do list[i] = "x" .. 100000 + s.spent * 9000 + i end
            ctx:event("Bought", { name = list, amount = 1 }) end }
          person:events() :where "type == 'Bought' and data.name ~= nil" :map(function(e, ctx)
            local list = {}
            for i, name in ipairs(e.data.name) do list[i] = name end
            ctx.db.copies:put { n = e.version, list = table.concat(list, " ") } end)"""
        s = self.start(job_code(more=more))
        register(s, "ann")
        for _ in range(10):
            command(s, "ann/fill")
        forget(s, "ann")
        for _ in range(2):
            self.assertIn("findings", notes(purge(s, code=4), "not_reached"))
        s.file("0.lua", job_code(2))
        self.leat("reload", "people")
        s.wait_job("people", lambda j: j["version"] == 2)
        self.assertIn("unsearched", notes(purge(s), "not_reached"))

    def test_the_delivery_of_the_erasing_command_stays(self) -> None:
        s = self.fail_erasing_delivery()
        self.leat("outbox", "pause", "people", "crm", "--reason", f"it rejects {ANN}")
        for _ in range(2):
            self.assertEqual(notes(purge(s, code=4)), {
                "deliveries": ["delivery 2"], "parked": ["2"], "dead_letters": ["0@1"]})
        self.leat("dlq", "skip", "people", "2", "--reason", "done by hand")
        purge(s)
        self.assertEqual(places(s.data, ANN), set())

    def test_a_delivery_that_fails_later_is_cleared_later(self) -> None:
        s = self.start(job_code(options=DEAD, more=LEAVE))
        register(s, "bob")
        self.await_parked(1)
        self.leat("outbox", "pause", "people", "crm", "--reason", "maintenance")
        register(s, "ann")
        forget(s, "ann")
        self.assertEqual(notes(purge(s, code=4)), {"deliveries": ["delivery 2"]})
        self.leat("outbox", "resume", "people")
        self.await_parked(1, 2)
        self.status = 200
        purge(s)
        self.assertEqual(places(s.data, ANN), set())

    def test_a_keyed_receiver_keeps_its_update(self) -> None:
        s = self.start(job_code(more="""person:events() :where "type == 'Registered'"
          :http("crm", { method = "PUT", path = "/:id" })"""))
        register(s, "ann")
        forget(s, "ann")
        self.await_parked(1)
        self.assertEqual(notes(purge(s, code=4))["parked"], ["1"])

    def test_an_update_is_skipped_if_its_deletion_follows(self) -> None:
        s = self.start(job_code(more="""contacts:changes()
          :http("crm", { method = "PUT", path = "/:$key", deletions = "DELETE" })"""))
        register(s, "ann")
        forget(s, "ann")
        self.await_parked(1)
        self.status = 200
        purge(s, code=None)
        self.assertEqual(self.receiver.wait(2)[1].method, "DELETE")

    def test_findings_last_as_long_as_their_values(self) -> None:
        s = self.keep_a_row()
        self.assertNotIn("table _leat_meta", places(s.data, ANN))
        s.produce("in", {"text": f"call {ANN.upper()}", "n": 2})
        s.file("0.lua", job_code(2, more=NOTES))
        self.leat("reload", "people")
        s.wait_job("people", lambda j: j["version"] == 2)
        self.assertEqual(notes(purge(s, code=4)), {"table": ["(text)"]})
        s.produce("in", {"text": f"call {ANN.upper()}"})
        s.settled("people")
        purge(s)
        self.assertEqual(places(s.data, ANN), {"topic in"})

    def test_a_live_query_does_not_resume_with_erased_rows(self) -> None:
        s = self.start(job_code())
        for who in ("bob", "cy", "di", "ed"):
            register(s, who)
        with s.events("/q/people/contacts") as stream:
            resume = {"Last-Event-ID": stream.until("rows").id}
            for change in (register, forget):
                change(s, "ann")
                stream.until("diff")
                command(s, "bob/email", {"address": change.__name__})
                stream.until("diff")
            with s.events("/q/people/contacts", resume) as again:
                self.assertIn(ANN, again.until("diff").data)
            purge(s)
            with s.events("/q/people/contacts", resume) as again:
                self.assertNotIn(ANN, again.until("rows").data)


class WithoutEntities(Case):
    def test_dead_records_go_and_parked_ones_are_named(self) -> None:
        s = self.start(PLAIN)
        at = 1_700_000_000_000
        s.produce("in", *({"at": at + i, "who": ANN} for i in range(41)),
                  {"at": at + 50_000, "who": BOB})
        s.settled("people")
        s.produce("in", {"at": at + 70_000, "who": "cy"}, {"at": at - 1, "who": ANN},
                  *({"at": at + 70_001, "who": who, "bad": True} for who in (ANN, BOB)))
        self.await_parked(1, 2)
        self.leat("dlq", "skip", "people", "1", "--reason", "bad")
        before = places(s.data, ANN)
        self.assertLess({"table _leat_late", "table _leat_parked", "topic dead"}, before)
        self.assertIn("blocks", str(before))
        self.assertEqual(notes(purge(s, code=4)), {"parked": ["2"], "dead_letters": ["0@1"]})
        self.assertEqual(places(s.data, ANN), {"topic in"})
        self.assertIn("blocks", str(places(s.data, BOB)))
        self.assertIn("operator", notes(self.preview(), "not_reached"))
        self.leat("replay", "people")

    def test_a_parked_event_of_another_job_is_redacted_and_retries(self) -> None:
        s = self.start(job_code(), f"""job "reader" {{ edition = 4, {DEAD} }}
          from "people.events" :map(function(e) assert(not e.data.email, e.data.email) end)""")
        register(s, "ann")
        self.await_parked(1, job="reader")
        forget(s, "ann")
        purge(s)
        purge(s, job="reader", code=4)
        self.assertEqual(places(s.data, ANN), set())
        self.leat("dlq", "retry", "reader", "1")
        self.await_parked(job="reader")


class WithPostgres(SinkCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.pg = cls.enterClassContext(Postgres())

    def start(self, schema: str, more: str) -> Server:
        self.db = self.pg.database()
        self.db.sql(schema)
        self.server = s = self.enterContext(SinkServer(self.db.url, job_code(more=more)))
        register(s, "ann")
        command(s, "bob", {"email": "bob"})
        return s

    def act(self, action: str) -> None:
        def post(do: str) -> Any:
            return self.server.request("POST", "/v1/jobs/people/actions",
                                       {"do": do, "on": "mirrors", "names": ["bi"],
                                        "reason": "drift"}).json
        until(self.server.trace, lambda: post(action)["blocked"] is None)
        until(self.server.trace, lambda: post("poll")["done"])

    def test_refused_rows_are_cleared(self) -> None:
        s = self.start(
            """create table contacts (id text primary key, email text check (email = 'bob'),
              name text); create table log (email text check (email = 'bob'))""",
            """contacts:postgres "bi"
            person:events() :where "type == 'Registered'"
              :map(function(e) return { email = e.data.email } end)
              :postgres("bi", { table = "log", columns = "email text" })""")
        until(s.trace, lambda: s.sink("people")["parked"] == 2)
        forget(s, "ann")
        until(s.trace, lambda: s.sink("people")["parked"] == 1)
        purge(s)
        self.assertEqual(places(s.data, ANN), set())
        self.assertNotIn(ANN[:20], s.get("/status").body + str(s.sink("people")))
        self.expect("select count(*) from contacts, log", 1)

    def test_the_keys_of_a_drifted_mirror_are_named(self) -> None:
        s = self.start("select", 'contacts:postgres "bi"')
        self.expect("select count(*) from contacts", 2)
        self.db.sql(f"insert into contacts values ('{ANN}@example.org')")
        self.act("compare")
        forget(s, "ann")
        self.assertIn("drift", notes(purge(s, code=4), "not_reached"))
        self.act("repair")
        purge(s)
        self.assertEqual(places(s.data, ANN), set())
        self.assertNotIn(ANN[:20], s.get("/status").body)


class NegativeControls(Case):
    def test_a_shared_address_is_an_alarm(self) -> None:
        self.assertIn("history", notes(purge(self.erase_namesakes("purge_shares_nothing"), code=4)))

    def test_rows_that_are_not_cleared_are_found(self) -> None:
        s = self.fail_commands("purge_keeps_records")
        self.assertIn("results", notes(purge(s, code=4)))
        self.assertIn("table _leat_results", places(s.data, ANN))

    def test_the_erasing_delivery_is_lost(self) -> None:
        self.fail_erasing_delivery("purge_skips_erasing")
        self.assertEqual(notes(self.preview(), "removed").get("parked"), ["2"])

    def test_a_kept_row_is_forgotten(self) -> None:
        self.assertTrue(purge(self.keep_a_row("purge_forgets_findings"))["clean"])


if __name__ == "__main__":
    main()
