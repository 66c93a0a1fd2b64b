#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The PostgreSQL sink on tables with triggers, rules, sequences, partitions and narrow types."""
import json
import re
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_sink_fixture import SinkCase, SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.runner import size
from tests.support.server import main, until

HEAD = 'job "j" { version = 1, errors = { limit = 1000000 } }\n'
MIRROR = """local t = table "t" "id integer primary key, v text"
from "in" :match "op" { put = t:put { id = "id", v = "v" }, delete = t:delete "id" }
t:postgres "bi"
"""
APPEND = 'from "in" :by "id" :postgres("bi", { table = "t", columns = "id integer, v text" })\n'
TABLE = "create table t (id int primary key, v text);"
PARTITIONED = """create table t (id int primary key, v text) partition by range (id);
create table low partition of t for values from (0) to (1000);"""
MEDDLES = """case new.v when 'raise' then raise 'no'; when 'skip' then return null;
  when 'busy' then raise serialization_failure; when 'value' then new.v = 'other';
  when 'key' then new.id = 999; else null; end case; return new;"""
# A column's type, a value, and what is stored; None: the row is parked.
VALUES: list[tuple[str, Any, str | None]] = [
    ("timestamp", "2026-03-01T10:00:00+05:00", "2026-03-01 05:00:00"),
    ("timestamp", "Sun, 01 Mar 2026 10:00:00 +0100", "2026-03-01 09:00:00"),
    ("timestamptz", "2026-03-01 10:00", "2026-03-01 19:00:00+09"),
    ("timestamptz", "March 1 2026", "2026-03-01 09:00:00+09"),
    ("timestamptz", "infinity", "infinity"),
    ("timestamp", "2026-03-01T10:00:00.123456789Z", "2026-03-01 10:00:00.123457"),
    ("time(6)", "10:00:00.123456789", "10:00:00.123457"),
    ("timestamptz", "soon", None),
    ("timestamptz(0)", "2026-03-01T10:00:00.5Z", None),
    ("date", "2026-03-01T00:00:00.000Z", "2026-03-01"),
    ("date", "2026-03-01T00:00:00+05:00", "2026-03-01"),
    ("date", "2026-03-01T10:00:00Z", None),
    ("date", "Today", None),
    ("time", "10:00+02", None),
    ("timetz", "10:00", "10:00:00+00"),
    ("interval day", "2 days", "2 days"),
    ("interval day", "2 days 1 hour", None),
    ("tenths", "1.50", "1.5"),
    ("tenths", 1.26, None),
    ("tenths", 1e-7, None),
    ("real", 0.1, "0.1"),
    ("real", 16777217, None),
    ("float8", 2**53 + 1, None),
    ("varchar(2)", "éé", "éé"),
    ("varchar(2)", "ab ", None),
    ("text[]", ["a,b", None, "NULL", '"\\', "", 1], r'{"a,b",NULL,"NULL","\"\\","",1}'),
    ("text[]", "{a,b}", "{a,b}"),
    ("text[]", [], "{}"),
    ("text[]", {}, None),
    ("text[]", [[]], None),
    ("int[]", [[1, 2], [3, 4]], "{{1,2},{3,4}}"),
    ("jsonb[]", [[1], "a"], r'{[1],"\"a\""}'),
    ("bytea[]", ["YQ=="], r'{"\\x61"}'),
    ("tenths[]", [1.5, 1.26], None),
    ("varchar(2)[]", '{a , "b,", NULL}', '{a,"b,",NULL}'),
    ("varchar(2)[]", '{"ab "}', None),
    ("tstzrange", "[2026-03-01,)", '["2026-03-01 09:00:00+09",)'),
    ("tstzrange", "empty", "empty"),
]


def trigger(when: str, body: str) -> str:
    return (f"create function f() returns trigger language plpgsql as $$ begin {body} end $$;"
            f"create trigger meddle {when} for each row execute function f();")


def put(i: int, v: str = "ok") -> dict[str, Any]:
    return {"op": "put", "id": i, "v": v}


class TableCase(SinkCase):
    head = HEAD

    @classmethod
    def setUpClass(cls) -> None:
        cls.pg = cls.enterClassContext(Postgres(timezone="Asia/Tokyo", log_min_messages="fatal"))
        cls.db = cls.pg.admin

    def start(self, job: str, schema: str, fail: str = "") -> None:
        self.doCleanups()
        self.db.sql("drop schema public cascade; create schema public;" + schema)
        self.server = self.enterContext(SinkServer(self.db.url, self.head + job, fail=fail))

    def send(self, *records: Any) -> None:
        self.server.send("in", *records)

    def send_at_once(self, *records: Any) -> None:
        self.expect("select count(*) from leat_progress", 1)
        self.server.run("outbox", "pause", "j", "--reason", "a test")
        for i in range(0, len(records), 5000):
            self.send(*records[i:i + 5000])
        self.server.settled("j")
        self.server.run("outbox", "resume", "j")

    def retry_all(self) -> None:
        self.server.run("dlq", "retry", "j", "--all", "--yes", code=None)

    def follow_advice(self, problem: str) -> None:
        self.db.sql(self.server.advised_sql("j", problem))

    def reports(self, text: str) -> None:
        until(lambda: f"{text}: {self.server.sink('j')}",
              lambda: text in (self.server.sink("j").get("why") or ""))


class Tables(TableCase):
    def test_a_value_is_exact_or_parked(self) -> None:
        declared = ", ".join(f"c{i} any" for i in range(len(VALUES)))
        columns = ", ".join(f"c{i} {v[0]}" for i, v in enumerate(VALUES))
        self.start(APPEND.replace("v text", declared), "create domain tenths as numeric(6,1);"
                   f"create table t (id int, at timestamp default now(), {columns});"
                   + trigger("before insert on t", "return new;"))
        self.send_at_once(*({"id": i, f"c{i}": v[1]} for i, v in enumerate(VALUES)))
        self.expect("select seq from leat_progress", len(VALUES))
        for i, (kind, value, stored) in enumerate(VALUES):
            self.assertEqual(self.db.sql(f"select c{i} from t where id = {i}"),
                             [(stored,)] if stored else [], (kind, value))
        self.server.letters("j", sum(v[2] is None for v in VALUES))
        self.assertIn("rounds nanoseconds", self.server.trace())
        self.expect("select bool_and(localtimestamp - at < '1 hour') from t", "t")

    def test_a_null_that_is_appended_in_place_of_a_default_is_reported(self) -> None:
        self.start(APPEND, "create table t (id int default 0, v text default 'new')")
        self.send(put(1))
        self.expect("select id from t", 1)
        self.assertNotIn("not its default", self.server.trace())
        self.send({"id": 2}, {"id": 3})
        self.expect("select count(*) from t where v is null", 2)
        self.assertEqual(re.findall(r"column (\w+) .* not its default", self.server.trace()), ["v"])

    def test_a_null_that_every_record_has_a_field_for_is_not_reported(self) -> None:
        self.start('local rows = table "rows" "id integer primary key, v text"\n'
                   'from "in" :into(rows)\n'
                   'rows:changes():postgres("bi", { table = "t", columns = "id integer, v text" })',
                   "create table t (id int, v text default 'new')")
        self.send({"id": 1, "v": None})
        self.expect("select count(*) from t where v is null", 1)
        self.assertNotIn("not its default", self.server.trace())

    def test_control_without_conversion_a_value_is_cut(self) -> None:
        self.start(APPEND, "create table t (id int, v varchar(2))", "postgres_trusts_types")
        self.send(put(1, "ab "))
        self.expect("select v from t", "ab")

    def test_a_number_and_a_string_do_not_share_a_row(self) -> None:
        self.start(MIRROR.replace("id integer", "id any"), TABLE.replace("int", "text"))
        self.send(put(1))
        self.expect("table t", (1, "ok"))
        self.send(put(1, "other") | {"id": "1"})
        self.assertIn("as a string", self.server.letters("j", 1)[0][1])
        self.send({"op": "delete", "id": "1"})
        self.server.drained("j")
        self.expect("table t", (1, "ok"))

    def test_a_rewritten_row_of_a_mirror_is_stored_and_is_drift(self) -> None:
        self.start(MIRROR, TABLE + trigger("before insert on t", MEDDLES) + """create rule soft
            as on delete to t do instead update t set v = 'gone' where id = old.id""")
        self.send(put(1, "value"), put(2))
        self.expect("select v from t order by id", "other", "ok")
        self.send({"op": "delete", "id": 2})
        self.expect("select v from t order by id", "other", "gone")
        self.server.run("outbox", "repair", "j", "bi", "--dry-run", code=None)
        self.reports("1 extra row (2), 1 changed row (1)")

    def test_triggers_and_rules_skip_rewrite_and_route_appends(self) -> None:
        self.start(APPEND, TABLE + trigger("before insert on t", MEDDLES) + """
            create table child () inherits (t); create rule route as on insert to t
            where new.id > 9 do instead insert into child values (new.*)""")
        self.send_at_once(put(1, "skip"), put(2, "value"), *map(put, range(10, 210)))
        self.server.drained("j")
        self.expect("select v, (select count(*) from child) from only t", ("other", 200))

    def test_an_exception_in_a_trigger_stalls_the_sink_and_parks_nothing(self) -> None:
        for job in MIRROR, APPEND:
            self.start(job, TABLE + trigger("before insert on t", MEDDLES))
            self.send_at_once(put(1, "raise"), put(2))
            self.reports("rejects a row")
            self.db.sql("drop trigger meddle on t")
            self.expect("select id from t order by id", 1, 2)
            self.server.letters("j", 0)

    def test_a_skipped_row_of_a_mirror_is_parked(self) -> None:
        self.start(MIRROR, TABLE + trigger("before insert on t", MEDDLES))
        self.send_at_once(put(1, "skip"), put(2))
        self.expect("select id from t", 2)
        self.server.letters("j", 1)

    def test_a_forbidden_deletion_stalls_a_resync(self) -> None:
        self.start(MIRROR, TABLE + """create table refs (id int references t);
            insert into t values (1, 'old'); insert into refs values (1)""")
        self.server.waits("j", "has rows")
        self.server.accept("j")
        self.reports("a deletion of a resync")
        self.db.sql("delete from refs")
        self.expect("select count(*) from t", 0)
        self.server.letters("j", 0)

    def test_a_row_without_a_partition_is_parked_at_once(self) -> None:
        self.start(APPEND, PARTITIONED)
        self.send_at_once(*map(put, range(1000, 1100)))
        self.server.letters("j", 100)

    def test_one_retry_recovers_from_a_data_error_in_all_rows(self) -> None:
        for job, rows in (MIRROR, 150), (APPEND, 300):
            self.start(job, (TABLE if job == MIRROR else "create table t ();")
                       + trigger("before insert on t", "raise check_violation;"))
            self.send_at_once(*(put(i % 150) for i in range(300)))
            self.server.letters("j", 150)
            self.db.sql("drop trigger meddle on t")
            self.retry_all()
            self.server.drained("j")
            self.expect("select count(*) from t", rows)

    def test_control_without_checks_a_skipped_row_is_lost(self) -> None:
        self.start(MIRROR, TABLE + trigger("before insert on t", MEDDLES),
                   "postgres_ignores_triggers")
        self.send(put(1, "skip"), put(2))
        self.server.drained("j")
        self.expect("select id from t", 2)

    def test_a_mirror_with_a_rule_on_insert_is_refused_with_the_statement_to_run(self) -> None:
        self.start(MIRROR, TABLE + "create rule hide as on insert to t do instead nothing")
        self.send(put(1))
        self.follow_advice("rule hide")
        self.expect("select id from t", 1)

    def test_the_loss_of_unlogged_appends_is_reported(self) -> None:
        self.start(APPEND, PARTITIONED + "alter table low set unlogged")
        self.send(put(1))
        self.expect("select id from t", 1)
        self.pg.stop()
        self.pg.start()
        self.send(put(2))
        self.expect("select count(*) from t", 2)
        self.server.waits("j", "low is unlogged, and would lose", "running")
        self.pg.kill()
        self.pg.start()
        self.send(put(3))
        self.expect("select id from t", 3)
        self.db.sql(self.server.waits("j", "has lost the rows", "running").split("run: ")[1]
                    .split(";")[0])
        self.send(put(4))
        until("the warning ends", lambda: not self.server.sink("j")["why"])

    def test_the_stored_note_of_an_unlogged_table(self) -> None:
        self.start(APPEND, TABLE + "alter table t set unlogged")
        self.send(put(1))
        self.server.drained("j")
        golden = Path(__file__).resolve().parents[2] / "golden/data/append_notes.json"
        self.db.sql(f"update leat_progress set epoch = 9, mirrors = '{golden.read_text()}'")
        self.send(put(2))
        self.reports("has lost the rows")

    def test_an_update_takes_no_value_of_a_sequence(self) -> None:
        self.start(MIRROR, TABLE + "alter table t add n serial")
        for v, rows in ("a", 150), ("b", 150), ("c", 5):
            self.send(*(put(i, v) for i in range(rows)))
            self.expect(f"select count(*) from t where v = '{v}'", rows)
        self.expect("select last_value from t_n_seq", 150)

    def test_rows_swap_unique_values(self) -> None:
        further = ("alter table t add mine text;"
                   "create table refs (id int references t on delete cascade);")
        required = "alter table t alter v set not null;"
        index = "create unique index on t (lower(v));"
        for more in (index + required + "alter table t add check (v like 'v%')", index + further,
                     index + further + required, "alter table t add unique (v) deferrable;"
                     + trigger("before update on t", "return new;")):
            self.start(MIRROR, TABLE + more)
            self.send(*(put(i, f"v{i}") for i in range(53)))
            self.expect("select count(*) from t", 53)
            if further in more:
                self.db.sql("update t set mine = id; insert into refs select id from t")
            self.send_at_once(*(put(i, f"v{(i + 1) % 50}") for i in range(50)),
                              put(50, "v51"), put(51, "v52"))
            self.expect("select v from t order by id",
                        *(f"v{i}" for i in (*range(1, 50), 0, 50, 51, 52)))
            self.server.letters("j", 2)
            if further in more:
                self.expect("select count(*) from t natural join refs where mine::int = id", 53)

    def test_one_piece_of_advice_changes_the_key_of_a_mirror(self) -> None:
        def mirror(columns: str, key: str) -> str:
            return (f'local t = table "t" "{columns}, primary key ({key})" '
                    'from "in" :into(t) t:postgres "bi"')

        ab, abc = "a integer, b integer", "a integer, b integer, c integer"
        for columns, key, rows in (abc, "a, b, c", 3), ("a integer", "a", 1), (abc, "c", 3):
            with self.subTest(key):
                self.start(mirror(ab, "a, b"), "")
                self.send(*({"a": 1, "b": b, "c": c} for b, c in ((1, 1), (1, 2), (2, 3))))
                self.expect("select count(*) from t", 2)
                self.server.file("job0.lua", self.head.replace("version = 1", "version = 2")
                                 + mirror(columns, key))
                self.assertEqual(self.server.request("POST", "/v1/jobs/j/reload", {}).status, 200)
                self.follow_advice("another primary key")
                self.expect("select count(*) from t", rows)

    def test_the_advice_for_an_index_adds_its_column(self) -> None:
        self.start(MIRROR, "create table t (n serial primary key, v text)")
        self.follow_advice("no unique index")
        self.send(put(1))
        self.expect("select id from t", 1)
        until("the advice is gone", lambda: self.server.sink("j")["state"] != "needs-operator")
        self.db.sql("drop index t_id_idx")
        self.send(put(2))
        self.follow_advice("no unique index")
        self.expect("select id from t order by n", 1, 2)

    def test_a_nul_in_jsonb_is_parked_with_its_column(self) -> None:
        self.start(APPEND.replace("v text", "a json, b json, c json"),
                   "create table t (id int, a json, b jsonb, c jsonb)")
        self.send({"id": 1, "a": ["\0"], "b": ["\\u0000"], "c": {"k": "x\0"}})
        self.assertIn("column c: PostgreSQL cannot store the character NUL",
                      self.server.letters("j", 1)[0][1])

    def test_a_parked_row_of_a_mirror_is_found_by_its_key(self) -> None:
        for kind, keys in ("integer", (2, 22)), ("text", ('a"b', "a")):
            self.start(MIRROR.replace("id integer", f"id {kind}"), "")
            self.send(*({"op": "put", "id": key, "v": "\0"} for key in keys))
            self.server.letters("j", 2)
            for key in str(keys[0]), json.dumps(keys[:1]):
                listed = self.server.run("dlq", "list", "j", "--key", key).out
                self.assertEqual(listed.count("sink:bi"), 1, listed)

    def test_a_locked_row_is_reported(self) -> None:
        self.start(MIRROR, TABLE)
        self.send(put(1))
        self.expect("select v from t", "ok")
        self.db.sql("begin; select from t for update")
        self.addCleanup(self.db.sql, "rollback")
        self.send(put(1, "new"))
        self.reports("holds a lock")
        self.db.sql("rollback")
        self.expect("select v from t", "new")


class ExactTargets(TableCase):
    """The rule exact-targets. `Tables` has the same tables without it."""
    head = HEAD.replace("version = 1", "version = 1, edition = 4")

    def test_a_trigger_that_is_added_to_a_partition_parks_the_rows_that_it_skips(self) -> None:
        self.start(MIRROR, PARTITIONED)
        self.send(put(1))
        self.expect("select id from t", 1)
        self.db.sql(trigger("before insert or update on low", MEDDLES))
        for n, v in enumerate(("skip", "skip", "key", "raise", "busy"), 1):
            self.send(put(n, v), *(put(100 * n + i) for i in range(100)))
            self.expect("select v, count(*) from t group by v", ("ok", 100 * n + 1))
            self.assertIn("has skipped", self.server.letters("j", n)[0][1])

    def test_a_resync_parks_forbidden_deletions_and_their_retry_spares_a_new_row(self) -> None:
        for declared, stored, keys in (
                ("integer", "numeric(6,2)", [1, 2, 3]), ("any", "text", [1, 2, 3]),
                ("any", "jsonb", [1, 2, 3]),
                ("time", "timestamptz", [f"2026-01-0{i}T00:00:00Z" for i in (1, 2, 3)])):
            self.start(MIRROR.replace("id integer primary key, v text",
                                      f"id {declared}, v text, primary key (v, id)")
                       .replace(', delete = t:delete "id"', ""),
                       f"create table t (id {stored}, v text, n serial unique, unique (id, v));"
                       "create table refs (n int references t (n));"
                       + "".join(f"insert into t values ('{key}', 'ok');" for key in keys)
                       + "insert into refs values (1), (2)")
            self.server.waits("j", "has rows")
            self.server.accept("j")
            self.expect("select n from t order by 1", 1, 2)
            self.server.letters("j", 2)
            self.assertNotIn("extra", self.server.run("outbox", "repair", "j", "bi", "--yes").out)
            self.send(put(0) | {"id": keys[0]}, put(0, "new") | {"id": keys[0]})
            self.expect("select count(*) from t", 3)
            self.db.sql("delete from refs")
            self.retry_all()
            self.server.drained("j")
            self.expect("select n from t where v = 'ok'", 1)

    def test_a_deletion_that_a_trigger_prevents_is_parked(self) -> None:
        self.start(MIRROR, TABLE + trigger(
            "before delete on t", "if 1 / old.id = 1 then return null; end if; return old;"))
        self.send(*map(put, range(3)))
        self.expect("select count(*) from t", 3)
        self.send(*({"op": "delete", "id": i} for i in range(3)))
        self.expect("select id from t order by 1", 0, 1)
        self.server.letters("j", 2)

    def test_a_trigger_that_fails_for_all_rows_is_an_outage(self) -> None:
        for job in MIRROR, APPEND:
            self.start(job, TABLE + trigger("before insert on t", "perform from gone; return new;"))
            self.send_at_once(*map(put, range(200)))
            self.reports("rejects every row")
            self.db.sql("create table gone ()")
            self.expect("select count(*) from t", 200)
            self.server.letters("j", 0)

    def test_control_without_evidence_an_outage_parks_all_rows(self) -> None:
        self.start(APPEND, TABLE + trigger("before insert on t", "raise 'no';"),
                   "postgres_blames_rows")
        self.send(*map(put, range(200)))
        self.server.letters("j", 200)

    def test_a_good_row_gets_past_many_that_raise_and_so_does_their_retry(self) -> None:
        self.start(APPEND, TABLE + trigger("before insert on t", MEDDLES))
        self.send_at_once(*(put(i, "raise") for i in range(50)), put(50))
        self.expect("select id from t", 50)
        ids = [str(i) for i, _ in self.server.letters("j", 50)]
        self.assertIn("failed again", self.server.run("dlq", "retry", "j", *ids, code=None).out)

    def test_a_missing_partition_is_awaited_but_starves_no_other_row(self) -> None:
        self.start(APPEND, PARTITIONED)
        self.send_at_once(*map(put, range(1000, 1100)))
        self.follow_advice("no partition")
        self.expect("select count(*) from t", 100)
        self.db.sql("drop table t_default")
        self.send(put(2000), put(1))
        # The release build waits a minute for the partition.
        until("the other row arrives", lambda: self.select("select id from t") == [("1",)], 180)
        self.server.letters("j", 1)

    def test_rewritten_and_kept_rows_are_parked(self) -> None:
        after = trigger("after insert or delete on t", """
            update t set v = 'other' where id = new.id and v = 'value';
            insert into t select old.id, 'gone' where tg_op = 'DELETE'; return null;""")
        deferred = (after.replace("create trigger", "create constraint trigger")
                    .replace("for each", "initially deferred for each"))
        for meddles in after, deferred:
            self.start(MIRROR, TABLE + meddles)
            self.send_at_once(put(1, "value"), *map(put, range(2, 152)))
            self.server.letters("j", 1)
            self.send({"op": "delete", "id": 2})
            self.server.letters("j", 2)
            self.expect("select v, count(*) from t group by v", ("ok", 150))

    def test_a_deferred_trigger_that_only_reads_sees_the_whole_transaction(self) -> None:
        pairs = trigger("after insert on t initially deferred",
                        "if count(*) = 1 from t then raise 'alone'; end if; return null;")
        self.start(MIRROR, TABLE + "alter table t add check (id > 0);"
                   + pairs.replace("create trigger", "create constraint trigger"))
        self.send_at_once(put(0), put(1), put(2))
        self.expect("select id from t order by id", 1, 2)

    def test_an_append_that_may_lose_or_repeat_rows_is_refused(self) -> None:
        self.start(APPEND, PARTITIONED.replace(" primary key", "") + """
            create foreign data wrapper w; create server s foreign data wrapper w;
            create foreign table far partition of t default server s""")
        self.send(put(1))
        self.follow_advice("foreign partition far")
        self.expect("select id from t", 1)
        self.db.sql("alter table low set unlogged")
        self.send(put(2))
        self.follow_advice("low is unlogged")
        self.expect("select id from t order by id", 1, 2)


class FailingKeys(TableCase):
    def subtransactions(self, job: str, keys: int, fail: str = "") -> int:
        self.start(job, TABLE + "alter table t add check (id % 2 = 0)", fail)
        self.send_at_once(*map(put, range(keys)))
        until("the good rows", lambda: self.db.sql(f"select from t where id = {keys - 2}"), 600)
        self.expect("select count(*) from t", keys // 2)
        self.server.letters("j", keys // 2)
        return len(self.db.sql("select distinct xmin::text from t"))

    def test_half_of_the_keys_fail(self) -> None:
        for job in MIRROR, APPEND:
            self.assertLess(self.subtransactions(job, size(1000, 100_000)), 64)
            self.send(put(-2))
            self.expect("select min(id) from t", -2)
            status = Path(f"/proc/{self.server.process.pid}/status").read_text()
            peak_kib = int(re.findall(r"VmHWM:\s*(\d+)", status)[0])
            print(f"peak memory: {peak_kib >> 10} MiB")
            self.assertLess(peak_kib, 128 << 10)

    def test_control_released_savepoints_pile_up(self) -> None:
        self.assertGreater(self.subtransactions(APPEND, 300, "postgres_keeps_savepoints"), 64)


if __name__ == "__main__":
    main()
