#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `personal` and ctx:erase(): every database of a job knows the erasures of its events."""
import shutil
import sqlite3
import sys
import tempfile
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.erasure import command, forget, job_code, marker, purge, register, search
from tests.support.server import Server, leat, main


class Case(unittest.TestCase):
    def start(self, fail: str = "", code: str = job_code()) -> Server:
        self.server = s = Server(env={"LEAT_FAIL": fail})
        self.addCleanup(s.close)
        s.args.append(s.file("people.lua", code))
        s.start()
        s.settled("people")
        return s

    def sql(self, statement: str, version: int = 1) -> list[Any]:
        path = Path(self.server.data, f"jobs/people/{version}.db")
        with closing(sqlite3.connect(path)) as db, db:
            return db.execute(statement).fetchall()

    def pending(self) -> Any:
        self.server.settled("people")
        return self.server.job("people")["pending_erasures"]

    def reload(self, code: str) -> None:
        self.server.file("people.lua", code)
        leat("reload", "people", "--data", self.server.data)

    def switch(self, code: str) -> None:
        self.reload(code)
        self.server.wait_job("people", lambda j: j["version"] == 2)

    def erase_two_and_purge_one(self) -> None:
        for who in ("ann", "bob"):
            register(self.server, who)
        forget(self.server, "ann")
        purge(self.server)
        forget(self.server, "bob")
        self.assertEqual(self.pending(), 1)


class Erasures(Case):
    def test_a_recomputed_database_has_them(self) -> None:
        s = self.start()
        register(s, "ann")
        self.assertEqual(self.sql("select 1 from sqlite_schema where name = '_leat_erasures'"), [])
        self.assertIsNone(s.job("people")["pending_erasures_since"])
        forget(s, "ann")
        command(s, "ann/email", {"address": "new"})
        forget(s, "ann")
        self.assertEqual(self.pending(), 2)
        self.assertIn('leat_job_pending_erasures{job="people"} 2', s.get("/metrics").body)
        rows = self.sql("select * from _leat_erasures")
        self.assertEqual(len({row[1] for row in rows}), 2)
        s.terminate()
        shutil.rmtree(Path(s.data, "jobs/people"))
        s.file("people.lua", job_code().replace('"email", "name"', ""))  # the same fingerprint
        s.start()
        s.wait_job("people", lambda j: j["pending_erasures"] == 2)
        s.settled("people")
        self.assertEqual(self.sql("select * from _leat_erasures"), rows)

    def test_a_purge_counts_until_personal_gains_a_field(self) -> None:
        self.start()
        self.erase_two_and_purge_one()
        rows = self.sql("select * from _leat_erasures")
        self.switch(job_code(2, erases=False))
        self.assertEqual(self.pending(), 1)
        self.assertEqual(self.sql("select * from _leat_erasures", 2), rows)
        for fields, pending in (('"name"', 1), ('"name", "amount"', 2)):
            self.reload(job_code(2).replace('"email", "name"', fields))
            self.assertEqual(self.pending(), pending)

    def test_an_aborted_step_counts_only_new_erasures(self) -> None:
        s = self.start()
        self.erase_two_and_purge_one()
        s.terminate()
        # Only the start may read all of them. The second command's step is aborted.
        s.env = {"LEAT_FAIL": "erasures_scanned=trap@2,after_lua=eio@2"}
        s.start()
        forget(s, "bob")
        s.produce("people.commands", {"command": "forget", "id": "bob"})
        s.wait_job("people", lambda j: j["state"] == "stopped")
        self.assertEqual(s.job("people")["pending_erasures"], 2)

    def test_type_tags_and_large_states_lose_the_values(self) -> None:
        s = self.start(code=job_code(more="""
            local book = entity "book" { personal = { "debts" }, state = { all = {} },
              evolve = function(s, e)
                for i = 1, 300 do s.all[e.version .. "/" .. i] = e.data.debts or 0 end
              end }
            for _, name in ipairs { "open", "close" } do
              book:command(name) { create = name == "open", path = "/people/:id/" .. name,
                params = { to = "text" }, decide = function(c, s, ctx)
                  ctx:event("Owed", { debts = { [c.to] = dec "1.50" } })
                  if ctx.version == 1 then ctx:erase() end
                end }
            end"""))
        for name in ("open", "close"):
            command(s, f"b/{name}", {"to": marker("ann")}, key=name)
        self.assertTrue(search(s.data, marker("ann")))
        purge(s)
        self.assertEqual(command(s, "b/close", {"to": "other"}, key="close")["version"], 2)
        self.assertEqual(command(s, "b/close", {"to": "other"})["version"], 3)
        self.assertEqual(search(s.data, marker("ann")), [])


class Files(unittest.TestCase):
    def run_on(self, verb: str, code: str, exit_code: int = 1) -> str:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "people.lua").write_text(code)
            return str(leat(verb, "people.lua", cwd=folder, code=exit_code))

    def test_declarations(self) -> None:
        cases = {'"id"': "id cannot be personal", "a = true": "a list of fields", "5": "string"}
        cases |= {f'"{path}"': "names with dots" for path in ("a..b", "a.", "a[1]", "a.*", "a, b")}
        for fields, why in cases.items():
            self.assertIn(why, self.run_on("check", job_code().replace('"email", "name"', fields)))
        said = self.run_on("check", job_code().replace('"name" }', '"data.name" }'), 0)
        self.assertIn('personal field "data.name"', said)
        self.assertNotIn('personal field "email"', said)

    def test_a_rebuild_finds_what_depends_on_erased_values(self) -> None:
        code = job_code(more="""test("forgets", function(t)
            t:command("register", { id = "ann", email = "a@example.org" })
            t:command("forget", { id = "ann" })
            t:rebuild() end)""")
        self.run_on("test", code, 0)
        for old, new, why in (
                ("e.data.email or s.contact", "e.version == 1 and #e.data.email", "accept these"),
                ("email text,", "email text not null,", "accept these"),
                ("ctx.db.contacts:delete(e.id)", "", "changes no live row")):
            self.assertIn(why, self.run_on("test", code.replace(old, new)))
            self.run_on("test", code.replace(old, new).replace("ctx:erase()", ""), 0)

    def test_an_external_cluster_is_refused(self) -> None:
        why = "cannot rewrite the events in an external Kafka"
        with Server(command="run", settings="return {}") as cluster:
            s = Server("--kafka", cluster.address)
            self.addCleanup(s.close)
            s.args.append(s.file("people.lua", job_code(erases=False)))
            s.start()
            file = s.file("people.lua", job_code())
            for args in (("reload", "people"), ("deploy", file),
                         ("plan", file, "--kafka", cluster.address)):
                self.assertIn(why, str(leat(*args, "--data", s.data, code=1)))
            settings = f'return {{ kafka = "{cluster.address}", jobs = {{ "people.lua" }} }}'
            self.assertIn(why, str(leat("check", s.file("leat.lua", settings), code=1)))
            s = Server("--kafka", cluster.address, file)
            self.addCleanup(s.close)
            self.assertIn(why, s.start().job("people")["why"])


class NegativeControls(Case):
    def test_a_switch_forgets_purges(self) -> None:
        self.start("switch_forgets_purges")
        self.erase_two_and_purge_one()
        self.switch(job_code(2))
        self.assertEqual(self.pending(), 2)


if __name__ == "__main__":
    main()
