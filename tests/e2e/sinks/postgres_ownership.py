#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A PostgreSQL sink loses no rows to referential actions, and leaves the application's rows alone.

LEAT_SEED chooses the first seed of the generated targets, and LEAT_SEEDS their number.
"""
import os
import random
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_sink_fixture import SinkCase, SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.server import main, until

COLUMNS = "id int primary key, code int unique, up int"
CHAIN = f"""create table a ({COLUMNS});
    create table b ({COLUMNS} references a on delete cascade);
    create table c ({COLUMNS} references b on delete cascade);"""
FAMILY = {"a": {1: (1, None), 2: (2, None)}, "b": {1: (1, 1)}, "c": {1: (1, 1)}}
MOVED = FAMILY | {"a": {2: (2, None)}, "b": {1: (1, 2)}}
PARTITIONED = """create table people (id int primary key, name text) partition by range (id);
    create table low partition of people for values from (0) to (100);
    create table high partition of people default;"""
PEOPLE = "create table people (id int primary key, name text);"
OUTBOX = """create table people (seq bigserial primary key, id uuid, aggregatetype text,
    aggregateid text, type text, payload jsonb)"""
INHERITED = PEOPLE + "create table staff (primary key (id)) inherits (people)"


def mirrors(names, version=1):
    return f'job "j" {{ version = {version} }}\nlocal s = from "in"\n' + "".join(f"""
        local {t} = table "{t}" "id integer primary key, code integer, up integer"
        s:where "t == '{t}'" :match "op" {{
          put = {t}:put {{ id = "id", code = "code", up = "up" }}, delete = {t}:delete "id" }}
        {t}:postgres "bi"
        """ for t in names)


class Generator:
    """Generates tables with referential actions, and states of them that satisfy every key."""

    def __init__(self, seed):
        self.random = r = random.Random(seed)
        self.names = r.sample("abcd", 4)
        self.links = {t: (r.choice("abcd"[max(0, i - 2):i + 1]), r.choice(["id", "code"]))
                      for i, t in enumerate("abcd")}
        self.fresh = iter(range(1, 10**6))
        rules = ["cascade", "cascade", "set null", "set default"]
        self.schema = "".join(
            f"create table {t} ({COLUMNS} references {parent} ({column})"
            f" on delete {r.choice(rules)} on update {r.choice(rules)}"
            f" {r.choice(['', 'deferrable initially deferred'])});"
            for t, (parent, column) in self.links.items())

    def after(self, before):
        r, state = self.random, {}
        for t, (parent, column) in self.links.items():
            rows = state[t] = {}
            old = list(before.get(t, {}).items())[:12]
            new = [(next(self.fresh), (next(self.fresh), 0))
                   for _ in range(r.choice([2] * 12 + [110]))]
            freed = []
            for key, (code, up) in old + new:
                change = r.randrange(12)
                if change < 2:
                    freed.append(code)
                if change == 0:
                    continue
                valid = [k if column == "id" else v[0] for k, v in state[parent].items()][:4]
                renamed = next(self.fresh) if change == 1 else code
                rows[key] = (freed.pop() if up == 0 and freed else renamed,
                             up if up in valid and change != 2 else r.choice(valid or [None]))
        return state


class Ownership(SinkCase):
    @classmethod
    def setUpClass(cls):
        cls.pg = cls.enterClassContext(Postgres())

    def start(self, schema, names="abc", fail="", user="postgres"):
        self.db, self.state = self.pg.database(), {}
        self.db.sql(schema)
        url = self.db.url.replace("postgres@", f"{user}@")
        self.server = self.enterContext(SinkServer(url, mirrors(names), fail=fail))
        until(self.server.trace, lambda: self.server.sink("j"))

    def send(self, state):
        changes = []
        for t, rows in state.items():
            old = self.state.get(t, {})
            changes += [{"t": t, "op": "delete", "id": key} for key in old.keys() - rows.keys()]
            changes += [{"t": t, "op": "put", "id": key, "code": row[0], "up": row[1]}
                        for key, row in rows.items() if old.get(key) != row]
        self.server.send("in", *changes)
        self.state = state

    def write(self, state, resync=False):
        """Changes the job's tables, and lets the sink write all changes in one transaction."""
        self.server.run("outbox", "pause", "j", "--reason", "a test")
        self.send(state)
        self.server.settled("j")
        if resync:
            self.server.accept("j")
        self.server.run("outbox", "resume", "j")

    def equal(self):
        for t, rows in self.state.items():
            self.expect(f"select id, code, up from {t} order by id",
                        *((key, *rows[key]) for key in sorted(rows)))
        self.server.letters("j", 0)

    def mirror(self, *states):
        for state in states:
            self.write(state)
            self.equal()

    def parks(self, text):
        [(letter, message)] = self.server.letters("j", 1)
        self.assertIn(text, message)
        return str(letter)

    def warns(self, text):
        until(self.server.trace, lambda: text in self.server.trace())

    def test_generated_targets_equal_their_tables(self):
        first = int(os.environ.get("LEAT_SEED", "1"))
        for seed in range(first, first + int(os.environ.get("LEAT_SEEDS", "3"))):
            with self.subTest(seed=seed):
                g = Generator(seed)
                self.start(g.schema, g.names)
                for _ in range(8):
                    self.write(g.after(self.state), resync=g.random.random() < 0.2)
                    self.equal()
            self.doCleanups()

    def test_a_moved_row_keeps_its_children_and_their_further_columns(self):
        self.start(CHAIN + "alter table c add note text", "cba")
        self.mirror(FAMILY)
        self.db.sql("update c set note = 'kept'")
        self.mirror(MOVED)
        self.server.run("outbox", "pause", "j", "--reason", "a test")
        self.send(FAMILY | {"a": {1: (1, None)}})
        self.server.file("job0.lua", mirrors("cba", version=2))
        self.server.run("reload", "j")
        until("the job takes a decision, which it refuses in the middle of the switch",
              lambda: self.server.run("outbox", "resume", "j", code=None).code == 0)
        self.equal()
        self.expect("select note from c", "kept")

    def test_control_without_guards_a_cascade_loses_rows(self):
        self.start(CHAIN, fail="postgres_ignores_actions")
        self.mirror(FAMILY)
        self.write(MOVED)
        self.expect("select up from b", 2)
        self.assertEqual(self.db.sql("table c"), [])

    def test_a_cascade_that_no_order_avoids_is_repaired(self):
        self.start(CHAIN)
        self.mirror(FAMILY, FAMILY | {"a": {3: (1, None)}, "b": {1: (1, 3)}})

    def test_an_orphan_is_parked_until_the_job_changes_it(self):
        self.start(CHAIN)
        self.mirror(FAMILY)
        self.write(FAMILY | {"b": {}})
        self.parks("c_up_fkey (ON DELETE CASCADE)")
        self.mirror(FAMILY | {"b": {}, "c": {}})

    def test_no_action_reaches_the_application_s_rows(self):
        self.start(CHAIN)
        for rule in "cascade", "set null", "set default":
            self.mirror(FAMILY)
            self.db.sql(f"""create table notes (c int references c on delete {rule});
                insert into notes values (1)""")
            self.write(FAMILY | {"b": {}})
            self.parks("leads through c to foreign key notes_c_fkey")
            self.parks("rows of notes, which this sink does not mirror. In the job, not in")
            self.mirror(FAMILY)
            self.write(FAMILY | {"c": {}})
            letter = self.parks(f"notes_c_fkey (ON DELETE {rule.upper()})")
            self.expect("table notes", 1)
            self.db.sql("delete from notes")
            self.server.run("dlq", "retry", "j", letter)
            self.equal()
            self.db.sql("drop table notes")

    def test_a_resync_parks_a_deletion_from_a_referenced_partition(self):
        self.start("""create table a (id int primary key, code int, up int) partition by list (id);
            create table rest partition of a default;
            create table notes (a int references rest on delete cascade) partition by list (a);
            create table all_notes partition of notes default""", "a")
        self.mirror({"a": FAMILY["a"]})
        self.db.sql("insert into notes values (1)")
        self.write({"a": {}}, resync=True)
        letter = self.parks("notes_a_fkey")
        self.assertEqual(self.db.one("delete from notes returning a"), "1")
        self.server.run("dlq", "retry", "j", letter)
        self.equal()

    def test_a_row_or_a_key_that_commits_while_the_sink_waits_is_seen(self):
        self.start(CHAIN)
        other = self.pg.session(self.db.one("select current_database()"))
        for sql in "create table notes (c int references c on delete cascade)", "truncate notes":
            self.mirror(FAMILY)
            other.sql(f"begin; {sql}; insert into notes values (1)")
            self.write(FAMILY | {"c": {}})
            self.expect("select count(*) from pg_locks where not granted", 1)
            other.sql("commit")
            self.parks("notes_c_fkey")
            self.expect("table notes", 1)

    def test_a_chain_of_updates_is_followed_through_a_composite_key(self):
        self.start(f"""create table a ({COLUMNS});
            create table b ({COLUMNS} references a on delete set null, unique (code, up));
            create table "No'tes" (o int, "c %" bigint,
              foreign key (o, "c %") references b (up, code) on update set null)""", "ab")
        self.mirror({"a": FAMILY["a"], "b": {1: (5, 1)}})
        self.db.sql("""insert into "No'tes" values (1, 5)""")
        self.write(self.state | {"a": {}})
        self.parks("b_up_fkey (ON DELETE SET NULL)")
        self.write(self.state | {"b": {1: (6, 1)}})
        self.server.letters("j", 2)
        self.expect("""table "No'tes" """, (1, 5))

    def test_a_trigger_may_delete_the_application_s_rows(self):
        self.start(CHAIN + """create table notes (c int references c on delete cascade);
            create function tidy() returns trigger language plpgsql as $$ begin
              delete from notes where c = old.id; return old; end $$;
            create trigger tidy before delete on c for each row execute function tidy()""")
        self.mirror(FAMILY)
        self.db.sql("insert into notes values (1)")
        self.mirror(FAMILY | {"c": {}})

    def test_the_application_s_references_follow_an_update(self):
        self.start(CHAIN + "create table notes (code int references c (code) on update cascade)")
        self.mirror(FAMILY)
        self.db.sql("insert into notes values (1)")
        self.mirror(FAMILY | {"c": {1: (7, 1)}})
        self.expect("table notes", 7)

    def test_keys_to_and_from_other_tables_are_named(self):
        self.start(CHAIN + """create role writer login; grant all on b to writer;
            grant create on schema public to writer""", "b", user="writer")
        self.db.sql(self.server.advised_sql("j", "c_up_fkey"))
        self.mirror({"b": {1: (1, None)}}, {"b": {}})
        self.warns("b_up_fkey (ON DELETE CASCADE) lets the writers of a change the mirror b")

    def test_row_level_security_hides_no_row_from_a_guard(self):
        self.start(CHAIN + """create role tenant login; grant all on b, c to tenant;
            grant create on schema public to tenant;
            alter table c enable row level security""", "b", user="tenant")
        self.mirror({"b": {1: (1, None)}})
        self.db.sql("insert into c values (1, 1, 1)")
        self.write({"b": {}})
        until("the advice", lambda: "bypassrls" in (self.server.sink("j").get("why") or ""))
        self.db.sql("alter role tenant bypassrls")
        self.parks("c_up_fkey")
        self.expect("select id from c", 1)

    def test_a_column_that_a_cascade_would_lose_is_named(self):
        self.start(CHAIN + "alter table c add note text")
        self.mirror(FAMILY)
        self.write(FAMILY | {"a": {2: (2, None)}})
        letter = self.parks("rows of c, whose column note leat does not write")
        self.write(MOVED)
        self.server.run("dlq", "retry", "j", letter)
        self.equal()

    def test_an_accept_applies_only_to_the_reported_conflict(self):
        self.start(CHAIN + "insert into a values (7); insert into b values (7)", "ab")
        self.server.waits("j", "rows in: b)")
        self.server.terminate()
        self.server.accept("j")
        self.db.sql("delete from b")
        self.server.start()
        self.assertNotIn("rows in:", self.server.waits("j", "table a has rows"))
        self.server.terminate()
        self.server.accept("j")
        self.server.start()
        self.expect("table a")

    def retarget(self):
        code = Path(self.server.folder, "job0.lua").read_text()
        self.server.file("job0.lua", code.replace('", { table = "people"', '", { table = "other"'))
        self.server.run("reload", "j")

    def test_an_accept_without_effect_does_not_apply_to_the_next_table(self):
        self.mask(PEOPLE + "create table other (id int primary key); insert into other values (7)",
                  'table { table = "people"', "people")
        self.server.waits("j", "the job captures")
        self.server.accept("j")
        self.retarget()
        self.server.waits("j", "table other has rows")
        self.expect("select id from other", 7)
        self.server.accept("j")
        self.expect("table other")

    def test_rows_that_were_queued_for_a_captured_table_are_parked(self):
        self.capture(PEOPLE + "insert into people values (1)", 'table { table = "people"',
                     """:set { id = "id + 1" }
                     :postgres("bi", { table = "people", columns = "id integer, n integer" })""")
        until("a queued row", lambda: self.server.sink("j").get("queued"))
        self.retarget()
        self.server.run("dlq", "skip", "j", self.parks("no longer appends"), "--reason", "a test")
        self.db.sql("insert into people values (5)")
        self.expect("select id from other", 6)
        self.expect("table people order by id", (1, None), (5, None))

    def capture(self, schema, source, then, sink=None, fail=""):
        """Runs a job whose source has another URL and search path than its sink."""
        self.doCleanups()
        self.db = self.pg.database()
        self.db.sql(schema)
        slot = self.db.one("select current_database()")
        job = f"""job "j" {{ version = 1 }}
            local t = table "people" "id integer primary key, name text"
            from.{source}, slot = "{slot}",
              postgres = "{self.db.url}?options=-csearch_path%3Dapp,public" }} {then}"""
        self.pg.admin.sql("select pg_drop_replication_slot(slot_name) from pg_replication_slots"
                          " where not active")
        self.server = self.enterContext(SinkServer((sink or self.db).url, job, fail=fail))

    def mask(self, schema, source, target, **more):
        self.capture(schema, source, f""":set {{ name = "'masked'" }} :into(t)
            t:postgres("bi", {{ table = "{target}" }})""", **more)

    def test_a_mirror_refuses_the_rows_that_its_job_reads(self):
        for schema, source, target in [
            (PEOPLE, 'table { table = "people"', "people"),
            ("create schema app; create table app.people (id int primary key)",
             'table { table = "PEOPLE"', "App.people"),
            (PARTITIONED, 'table { table = "people"', "low"),
            (PARTITIONED, 'table { table = "low"', "people"),
            (INHERITED, 'table { table = "people", children = "include"', "staff"),
            (OUTBOX, 'outbox { name = "o", table = "public.people"', "people"),
        ]:
            with self.subTest(source=source, target=target):
                self.mask(schema, source, target)
                self.server.waits("j", "the job captures rows of table")
                self.expect("select count(*) from leat_progress", 0)

    def test_a_mirror_accepts_other_tables_with_that_name_or_parent(self):
        for schema, source, target, sink in [
            (PEOPLE, "people", "people", self.pg.database()),
            (PEOPLE + "create schema app; alter table people set schema app", "people", "people",
             None),
            (INHERITED, "people", "staff", None),
        ]:
            with self.subTest(schema=schema):
                self.mask(schema, f'table {{ table = "{source}"', target, sink=sink)
                self.db.sql("set search_path = app, public; insert into people values (1, 'Ann')")
                self.db = sink or self.db
                self.expect(f"select name from public.{target}", "masked")

    def test_a_mirror_does_not_create_a_table_that_its_job_would_read(self):
        self.mask(PEOPLE + "create schema app; alter table people set schema app",
                  'table { table = "people"', "people")
        self.expect("table public.people")
        self.db.sql("""drop table app.people, public.people; select pg_terminate_backend(pid)
            from pg_stat_activity where application_name = 'leat j sink bi'""")
        self.server.waits("j", "the job captures rows of table public.people")

    def test_control_without_the_check_a_mirror_overwrites_its_source(self):
        self.mask(PEOPLE, 'table { table = "people"', "people", fail="postgres_ignores_sources")
        self.expect("select count(*) from leat_progress where mirrors->>'public.people' <> '0'", 1)
        self.db.sql("insert into people values (1, 'Ann')")
        self.expect("select name from people", "masked")

    def test_an_append_to_a_captured_table_needs_a_filter(self):
        append = """:set { id = "id + 1" }
            :postgres("bi", { table = "people", columns = "id integer" })"""
        self.capture(PEOPLE, 'table { table = "people"', append)
        self.server.waits("j", "appended again")
        self.capture(PEOPLE + "insert into people values (1)", 'table { table = "people"',
                     ':where "id < 3"' + append)
        self.expect("select id from people order by id", 1, 2, 3)
        self.warns("this loop never ends")

    def test_a_loop_through_a_second_job_gets_a_warning(self):
        append = ':postgres("bi", { table = "%s", columns = "id integer" })'
        mirror = ':into(t) t:postgres("bi", { table = "people" })'
        for write, topic, is_same_database, loops in [
            (append % "public.People", "in", True, 1), (mirror, "in", True, 1),
            (append % "people", "in", False, 0), (append % "other", "in", True, 0),
            (append % "people", "side", True, 0),
        ]:
            self.doCleanups()
            self.db = self.pg.database()
            self.db.sql(PEOPLE)
            self.pg.admin.sql("select pg_drop_replication_slot(slot_name)"
                              " from pg_replication_slots where not active")
            jobs = [f"""job "a" {{}} local t = table "t" "id integer primary key"
                        from "in" {write} from "side" :to "out" """,
                    f"""job "b" {{}} from.table {{ table = "people",
                        slot = "{self.db.one("select current_database()")}",
                        postgres = "{self.db.url}?connect_timeout=60" }} :to "{topic}" """,
                    # The last loop of the report, which shows that the report is complete.
                    'job "y" {} from "ping" :to "pong"', 'job "z" {} from "pong" :to "ping"']
            sink = self.db if is_same_database else self.pg.database()
            self.server = self.enterContext(SinkServer(sink.url, *jobs))
            self.warns("writes topic pong, which job z reads")
            self.assertEqual(self.server.trace().count("which job b reads"), loops, (write, topic))


if __name__ == "__main__":
    main()
