#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the commands around materialized views: check, test, explain, status, why, reload, state
migration, rollback and backup."""
import json
import signal
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until

HEAD = 'job "shop" { version = 1 }\n'
TABLES = """
from "items" :into(table "items" [[ id text primary key, shop text, qty integer, extra text ]])
from "shops" :into(table "shops" [[ id text primary key, city text ]])
"""
CITIES = """
view "cities" [[
  select s.city, sum(i.qty) as qty from items i join shops s on s.id = i.shop group by s.city
]] { materialized = true, key = "city" } :changes():to "cities"
"""
SIZES = """
view "sizes" [[ select id, extra ->> 'size' as size from items ]]
  { materialized = true, key = "id" }
view "sized" [[ select count(size) as n from sizes ]] { materialized = true }
"""
STOCK = """
local stock = view "stock" [[ select id, qty from items ]] { materialized = true, key = "id" }
  :changes()
stock:to "stock"
stock:map(function(v, ctx) return { id = ctx.key, qty = v and v.qty } end)
  :into(table "log" [[ id text primary key, qty integer ]])
"""
CORRECTION = ':where "qty > 1" :set { qty = "qty > 5 and 5 or qty" } '


class WithoutServer(unittest.TestCase):
    def run_on(self, text: str, *args: str, **more: Any) -> str:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "job.lua").write_text(HEAD + text)
            done = leat(*args, "job.lua", cwd=folder, **more)
        return str(done.out + done.err)

    def test_check_prints_a_view_that_replaces_a_join_of_changelogs(self) -> None:
        teams = """local teams = table "teams" [[ id text primary key, name text ]]
            from "teams" { changelog = true } :into(teams)
            from "people" { changelog = true }"""
        warning = self.run_on(teams + """:join(teams, { on = "team", as = "t" })
            :select { "id", team = "t.name" } :to "roster" """, "check")
        view = warning[warning.index('view "'):warning.index(" (law 2)")]
        self.assertIn("teams.name as team from people join teams on teams.id = people.team", view)
        people = ':into(table "people" [[ id text primary key, team text ]])\n'
        self.assertNotIn("law 2", self.run_on(teams + people + view, "check", "--strict"))

    def test_check_warns_about_an_untyped_key_in_a_changelog(self) -> None:
        job = """from "notes" :into(table "notes" [[ id text primary key, tag any ]])
            view "tags" [[ select distinct %s as k from notes ]] { materialized = true, key = "k" }
            :changes():to "tags" """
        self.assertIn("key column k has the type any", self.run_on(job % "tag", "check"))
        self.run_on(job % "cast(tag as text)", "check", "--strict")

    def test_the_key_of_a_json_element_has_one_type_and_the_advice_for_others_works(self) -> None:
        job = """from "notes" :into(table "notes" [[ id text primary key, tag any, doc json ]])
            view "parts" [[ %s ]] { materialized = true, key = { "id", "k" } } :changes():to "o" """
        each = "select n.id, e.key as k, e.type from notes n, json_each(n.doc) e"
        for select, warns in (
                (each, False), (f"select * from ({each})", False),
                ("select id, tag as k, doc from notes", True),
                ("select id, cast(tag as text) as k, max(length(doc)) as size from notes "
                 "group by id, k", False)):
            said = self.run_on(job % select, "check")
            self.assertEqual("has the type any" in said, warns, select)

    def test_explain_lists_the_stages(self) -> None:
        text = self.run_on(TABLES + CITIES, "explain")
        self.assertRegex(text, r"(?s)view cities .*row stage.*anchor +\w+.*index +items \(shop"
                               r".*group stage.*work")
        [view] = json.loads(self.run_on(TABLES + CITIES, "explain", "--json"))["materialized"]
        self.assertEqual([s["kind"] for s in view["stages"]][:2], ["row", "group"])

    def test_a_test_fails_on_view_errors_that_it_does_not_assert(self) -> None:
        test = 'test("x", function(t) t:send("items", { id = "a", extra = "{" }) end)'
        report = self.run_on(TABLES + SIZES + test, "test", code=1)
        self.assertIn('view sizes fails for ["a"]: ', report)

    def test_a_test_fails_if_a_view_differs_from_its_plain_sql(self) -> None:
        job = TABLES + """view "stock" [[ select shop, count(*) as n from items group by shop ]]
              { materialized = true, key = "shop" }
            test("an item moves", function(t)
              t:send("items", { id = "a", shop = "north" })
              t:send("items", { id = "a", shop = "south" })
            end)"""
        report = self.run_on(job, "test", code=1, env={"LEAT_FAIL": "view_no_before_images"})
        self.assertIn("view stock differs from its plain SQL", report)
        self.assertIn('unexpected: shop="north" n=1', report)


class WithServer(unittest.TestCase):
    def given(self, views: str, *args: str) -> None:
        self.server = Server("--registry-listen", "none", "--topic", "items=1",
                             "--topic", "shops=1", *args, own_registry=False)
        self.addCleanup(self.server.close)
        self.server.args.append(self.server.file("shop.lua", HEAD + TABLES + views))
        self.server.start()
        self.send("shops", {"id": "s", "city": "Oslo"})
        self.send("items", *({"id": i, "shop": "s", "qty": 2} for i in "ab"))

    def send(self, topic: str, *records: dict[str, Any]) -> None:
        self.server.produce(topic, *records)
        self.server.settled("shop")

    def command(self, *args: str, **more: Any) -> str:
        return str(leat(*args, "--data", self.server.data, **more).out)

    def reload(self, text: str) -> None:
        self.server.file("shop.lua", text)
        self.command("reload", "shop")

    def rows(self, sql: str) -> Any:
        return json.loads(self.command("query", "shop", sql, "--json"))

    def test_errors_show_in_queries_status_and_metrics(self) -> None:
        self.given(SIZES + 'query "n" { sql = "select * from sized" }\n'
                           'query "items" { sql = "select * from items" }')
        self.assertIsNone(self.server.get("/q/shop/n").headers.get("Leat-Remark"))
        self.send("items", {"id": "a", "extra": "{"})
        self.assertIn("view sizes lacks rows", self.server.get("/q/shop/n").headers["Leat-Remark"])
        self.assertIsNone(self.server.get("/q/shop/items").headers.get("Leat-Remark"))
        until("the error is counted", lambda: 'leat_view_errors{job="shop",view="sizes"} 1'
              in self.server.get("/metrics").body)
        self.assertRegex(self.server.get("/metrics").body,
                         r'leat_view_written_rows_total\{job="shop",view="sizes"\} [1-9]')
        self.assertIn("view sizes lacks rows", self.server.leat("status", "--check", code=4).out)
        self.send("items", {"id": "a", "extra": "{}"})
        self.assertIsNone(self.server.get("/q/shop/n").headers.get("Leat-Remark"))

    def test_errors_show_in_a_count_that_cannot_be_analyzed(self) -> None:
        self.given(SIZES)
        self.send("items", {"id": "a", "extra": "{"})
        for source, says in ("sizes", "view sizes lacks rows"), ("items", "stored integers"):
            sql = f"with x as (select 1), y as (select 1 in x) select count(*) from {source}"
            self.assertIn(says, self.server.leat("query", "shop", sql).err)

    def test_a_reload_adds_a_view_and_why_traces_its_row(self) -> None:
        self.given("")
        self.reload(HEAD + TABLES + CITIES)
        self.send("items", {"id": "c", "shop": "s", "qty": 1}, {"id": "d", "shop": "t", "qty": 9},
                  {"id": "a", "qty": 3})
        self.send("shops", {"id": "t", "city": "Oslo"})
        self.assertEqual([r["qty"] for r in self.server.consume("cities")], [4, 6, 15])
        events = json.loads(self.command("why", "shop", "cities", "Oslo", "--json"))["events"]
        self.assertEqual([e["row"]["qty"] for e in events][-3:], [5, 6, 15])

    def test_a_topic_that_is_written_again_is_warned_of(self) -> None:
        warning = "gets no tombstones for the rows that have gone"
        self.given("")
        self.reload(HEAD + TABLES + CITIES)
        until("the row is published", lambda: self.server.consume("cities"))
        self.reload(HEAD + TABLES)
        self.send("shops", {"id": "s", "city": "Bergen"})
        self.assertNotIn(warning, self.server.trace())
        file = self.server.file("shop.lua", HEAD + TABLES + CITIES)
        self.assertIn(warning, self.command("plan", file))
        self.command("reload", "shop")
        self.assertEqual(self.server.trace().count(warning), 1)

    def test_a_topic_that_a_version_has_left_out_is_warned_of(self) -> None:
        self.given(CITIES)
        for version, views in ((2, ""), (3, CITIES)):
            self.assertNotIn("gets no tombstones", self.server.trace())
            self.reload(HEAD.replace("1", str(version)) + TABLES + views)
            self.command("switch", "shop", "--accept")
        self.assertRegex(self.server.trace(), r"topic cities \(line \d+\) gets no tombstones")

    def test_a_view_that_is_killed_while_it_is_built_emits_its_rows_once(self) -> None:
        self.given("")
        self.server.terminate()
        self.server.file("shop.lua", HEAD + TABLES + CITIES)
        for failpoint in ("view_built", "before_commit", "after_commit"):
            self.server.env = {"LEAT_FAIL": f"{failpoint}=kill"}
            self.server.launch()
            self.assertEqual(self.server.process.wait(60), -signal.SIGKILL)
        self.server.env = {}
        self.server.start()
        self.server.settled("shop")
        self.assertEqual(self.server.consume("cities"), [{"city": "Oslo", "qty": 4}])

    def stock(self) -> list[tuple[str, Any]]:
        """Returns the changelog of the view `stock`, as keys and quantities."""
        self.server.settled("shop")
        done = self.server.leat("consume", "stock", "--json")
        records = [json.loads(line) for line in done.out.splitlines()]
        return [(r["key"], r["value"] and r["value"]["qty"]) for r in records]

    def test_a_switchover_and_a_rollback_publish_the_difference(self) -> None:
        self.given(STOCK)
        self.send("items", {"id": "c", "shop": "s", "qty": 1}, {"id": "d", "shop": "s", "qty": 9})
        before = self.stock()
        self.server.terminate()
        self.server.file("shop.lua", 'job "shop" { version = 2, commit = { bytes = 1 } }'
                         + TABLES.replace('"items" :into', '"items" ' + CORRECTION + ':into')
                         + STOCK)
        # The first attempt is killed after the difference has been queued.
        self.server.env = {"LEAT_FAIL": "switch_copied=kill,view_small_runs"}
        self.server.start()
        leat("switch", "shop", "--accept", "--data", self.server.data, code=None)
        self.assertEqual(self.server.process.wait(60), -signal.SIGKILL)
        self.server.env = {}
        self.server.start()
        self.command("switch", "shop", "--accept")
        self.assertEqual(self.stock()[len(before):], [("c", None), ("d", 5)])
        self.assertEqual(self.rows("select id from log where qty is null"), [])
        self.send("items", {"id": "e", "shop": "s", "qty": 2})
        self.assertEqual(self.rows("select qty from log where id = 'e'"), [{"qty": 2}])
        self.command("rollback", "shop", "--accept")
        self.assertEqual(self.stock()[len(before) + 2:], [("e", 2), ("c", 1), ("d", 9)])

    def test_a_switchover_publishes_the_backlog_and_fills_a_new_topic(self) -> None:
        self.given("")
        self.server.terminate()
        self.server.file("shop.lua", HEAD + TABLES + CITIES)
        self.server.env = {"LEAT_FAIL": "before_commit=kill"}  # leaves the new view's backlog
        self.server.launch()
        self.assertEqual(self.server.process.wait(60), -signal.SIGKILL)
        self.server.file("shop.lua", 'job "shop" { version = 2 }' + TABLES + CITIES + STOCK)
        self.server.env = {}
        self.server.start()
        self.command("switch", "shop", "--accept")
        self.assertEqual(self.stock(), [("a", 2), ("b", 2)])
        self.assertEqual(self.server.consume("cities"), [{"city": "Oslo", "qty": 4}])

    def test_a_version_that_republishes_first_deletes_the_old_rows(self) -> None:
        self.given(STOCK + SIZES + ':changes():to "sized"')
        self.reload('job "shop" { version = 2, rebuild = { outputs = "publish" } }' + TABLES
                    + STOCK.replace("from items", "from items where id = 'b'") + SIZES
                    + ':changes():to "sized"')
        until("version 2 has published", lambda: len(self.stock()) == 5)
        self.assertEqual(self.stock()[2:], [("a", None), ("b", None), ("b", 2)])

    def test_outbox_accept_names_the_topics_of_views(self) -> None:
        self.given(CITIES)
        done = leat("outbox", "accept", "shop", "--dry-run", "--data", self.server.data)
        self.assertIn("topic cities could then differ from view cities", done.err)

    def test_state_migration_rollback_and_backup(self) -> None:
        self.given(CITIES + SIZES)
        with self.server.connect() as c:
            self.assertEqual(c.delete_records("items", 0, 2), 0)
        self.reload('job "shop" { version = 2, rebuild = { carry = true } }' + TABLES + CITIES
                    + SIZES.replace("count(size)", "count(*)"))
        self.command("switch", "shop")
        self.send("items", {"id": "c", "shop": "s", "qty": 1})
        self.assertEqual(self.rows("select qty, n from cities, sized"), [{"qty": 5, "n": 3}])
        self.assertEqual([r["qty"] for r in self.server.consume("cities")], [4, 5])
        self.command("rollback", "shop")
        self.server.settled("shop")
        self.assertEqual(self.rows("select qty, n from cities, sized"), [{"qty": 5, "n": 0}])
        backup, restored = f"{self.server.folder}/backup", f"{self.server.folder}/restored"
        self.command("backup", backup)
        leat("restore", backup, "--data", restored)
        leat("verify", restored)
        done = leat("query", "shop", "select qty from cities", "--json", "--data", restored)
        self.assertEqual(json.loads(done.out), [{"qty": 5}])


if __name__ == "__main__":
    main()
