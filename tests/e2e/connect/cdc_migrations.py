#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a new snapshot of a captured table comes after the changes that the slot has."""
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.capture_case import LARGE, CaptureCase
from tests.support.postgres_test_server import Postgres
from tests.support.runner import needs_test_build
from tests.support.server import leat, main, until

TABLE = "create table t (id int primary key, n int); insert into t values (1, 0)"
COPY = 'local t = rows "t" t :into(table "t" "id integer primary key, n integer")'
PUBLISH = 'rows "t" :to "out"'


class Migrations(CaptureCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.pg = cls.enterClassContext(Postgres())

    def records(self) -> list[Any]:
        return list(self.server.consume("out", "--json"))

    def begin(self, sql: str = TABLE, body: str = PUBLISH) -> None:
        self.app.sql(sql)
        self.start(body, edition=4)
        self.server.settled("copy")
        self.seen = len(self.records())

    def while_stopped(self, *statements: str) -> None:
        self.server.terminate()
        until("the slot is free", lambda: not self.app.sql(
            f"select from pg_replication_slots where active and slot_name = '{self.slot}'"))
        for statement in statements:
            self.app.sql(statement)
        self.server.start()

    def expect_records(self, *want: tuple[str, Any], complete: bool = True) -> None:
        """Checks the next records. The job has all of them in one commit."""
        until(self.server.trace, lambda: len(self.records()) >= self.seen + len(want))
        self.server.settled("copy")
        self.assertEqual([(r["key"], r["value"]) for r in self.records()[self.seen:]], list(want))
        self.seen += len(want)
        if complete:
            self.assertEqual(self.missed(), [])
        else:
            self.server.wait_job("copy", lambda job: "incomplete" in job)

    def plan(self) -> str:
        return str(leat("plan", self.server.args[-1], "--data", self.server.data, "--json").out)

    def missed(self) -> Any:
        return self.rows("select name from _leat_numbers where name like 'missed %'")

    def test_changes_keep_the_columns_and_the_times_of_their_commits(self) -> None:
        self.begin()
        now = "select floor(extract(epoch from clock_timestamp()) * 1000)::bigint"
        self.server.terminate()
        for statement in ("update t set n = 1", "alter table t add a int default 5",
                          "update t set n = 2", "alter table t rename a to b", "update t set n = 3",
                          "alter table t drop n"):
            self.app.sql(statement)
        latest = int(self.app.one(now))
        self.server.start()
        self.expect_records(("1", {"id": 1, "n": 1}), ("1", {"id": 1, "n": 2, "a": 5}),
                            ("1", {"id": 1, "n": 3, "b": 5}), ("1", {"id": 1, "b": 5}))
        *changes, snapshot = (r["timestamp"] for r in self.records())
        self.assertLessEqual(max(changes), latest)
        self.assertGreaterEqual(snapshot, latest)

    def test_a_large_value_survives_its_renaming(self) -> None:
        self.begin(f"{TABLE}; alter table t add a text; update t set a = {LARGE}")
        self.while_stopped("alter table t rename a to b", "update t set n = 1",
                           "update t set n = 2")
        large = self.app.one(f"select {LARGE}")
        self.expect_records(*(("1", {"id": 1, "n": n, "b": large}) for n in (1, 2)))

    def test_a_renaming_that_is_undone_does_not_show(self) -> None:
        self.begin()
        self.while_stopped("alter table t rename n to m", "update t set m = 1",
                           "alter table t rename m to n", "update t set n = 2")
        self.expect_records(("1", {"id": 1, "n": 1}), ("1", {"id": 1, "n": 2}))

    def test_changes_keep_the_key_of_their_time(self) -> None:
        self.begin(f"{TABLE}, (2, 20)")
        self.while_stopped("update t set n = 10 where id = 1", "delete from t where id = 2",
                           "alter table t drop constraint t_pkey, add primary key (n)")
        row = {"id": 1, "n": 10}
        self.expect_records(("1", row), ("2", None), ("1", None), ("10", row))

    def test_a_renamed_key_of_a_full_identity(self) -> None:
        self.begin(f"{TABLE}, (2, 0); alter table t replica identity full")
        self.while_stopped("update t set n = 1 where id = 1", "delete from t where id = 2",
                           "alter table t rename id to k")
        self.expect_records(("1", {"id": 1, "n": 1}), ("2", None), ("1", None),
                            ("1", {"k": 1, "n": 1}))

    def test_the_changes_of_a_dropped_child(self) -> None:
        self.begin(f"{TABLE}; create table c (more int, primary key (id)) inherits (t)",
                   'rows("t", { children = "include" }) :to "out"')
        self.while_stopped("insert into c values (2, 1, 7)", "update c set n = 2", "drop table c")
        self.expect_records(("2", {"id": 2, "n": 1}), ("2", {"id": 2, "n": 2}), ("2", None))

    def test_a_child_with_another_order_of_columns_keeps_its_keys(self) -> None:
        self.begin("""create table t (a int, b int, n int, x int, primary key (a, b));
                      create table c (x int, n int, b int, a int, primary key (a, b));
                      alter table c inherit t; insert into c values (7, 0, 2, 1)""",
                   'rows("t", { children = "include" }) :to "out"')
        self.while_stopped("update c set n = 1", "alter table t drop x")
        key, row = '{"a":1,"b":2}', {"a": 1, "b": 2, "n": 1}
        self.expect_records((key, row | {"x": 7}), (key, row))

    def test_a_replaced_table_has_the_changes_under_its_name(self) -> None:
        self.begin()
        self.while_stopped("update t set n = 1", "alter table t rename to old",
                           "update old set n = 2",
                           "create table t (like old including all); insert into t values (1, 3)")
        self.expect_records(("1", {"id": 1, "n": 1}), ("1", {"id": 1, "n": 3}), complete=False)

    def test_an_update_without_its_large_value_is_reported(self) -> None:
        self.begin("create table t (id int primary key, n int, a text) partition by list (id)")
        self.while_stopped("create table p (like t including all)",
                           f"insert into p values (1, 0, {LARGE})",
                           "alter table t attach partition p default", "update t set n = 1",
                           "update t set n = 2")
        self.expect_records(("1", {"id": 1, "n": 2, "a": self.app.one(f"select {LARGE}")}),
                            complete=False)

    def test_a_lost_slot_is_reported_for_the_results_that_need_every_change(self) -> None:
        body = COPY + """ t :to "out" t :process { on = function(_, ctx)
            ctx.state.n = (ctx.state.n or 0) + 1; return { id = 1, n = ctx.state.n } end }
            :into(table "counts" "id integer primary key, n integer")"""
        self.begin(body=body)
        self.while_stopped("update t set n = 1", f"select pg_drop_replication_slot('{self.slot}')",
                           "update t set n = 2")
        self.expect_records(("1", {"id": 1, "n": 2}), complete=False)
        self.while_stopped()
        incomplete = self.server.wait_job("copy", lambda job: "incomplete" in job)["incomplete"]
        self.assertEqual(incomplete["tables"], ["counts"])
        self.assertIn("the job's outputs", incomplete["why"])
        self.server.terminate()
        self.assertIn("incomplete", self.plan())

    def test_copies_aggregates_and_mirrors_need_no_lost_change(self) -> None:
        self.server.args.insert(0, self.server.file(
            "leat.lua", 'return { sinks = { bi = { postgres = "env:APP" } } }'))
        self.begin(body=COPY + """ t :by "n" :aggregate { c = count() } :into "counts"
                                   :postgres("bi", { table = "counts" })
            view "low" "select id, n from t where n < 5"
              :postgres("bi", { table = "low", key = "id", every = "200ms" })""")
        self.while_stopped("update t set n = 1", f"select pg_drop_replication_slot('{self.slot}')")
        self.expect("select n as row from counts", [1])
        self.assertNotEqual(self.missed(), [])
        self.server.terminate()
        self.assertNotIn("incomplete", self.plan())

    @needs_test_build
    def test_a_kill_at_any_commit_neither_loses_nor_repeats(self) -> None:
        self.begin()
        row: dict[str, Any] = {"id": 1}
        for n, point in enumerate(("pg_first_row=kill@1", "pg_before_commit=kill@3",
                                   "pg_before_commit=kill@4", "pg_after_commit=kill@4"), 1):
            self.server.terminate()
            self.app.sql(f"update t set n = {n}")
            self.app.sql(f"alter table t add c{n} int")
            self.server.env["LEAT_FAIL"] = point
            self.server.launch()
            until(self.server.trace, lambda: not self.server.is_running())
            self.server.env["LEAT_FAIL"] = ""
            self.server.start()
            changed, row = row | {"n": n}, row | {"n": n, f"c{n}": None}
            self.expect_records(("1", changed), ("1", row))


if __name__ == "__main__":
    main()
