#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that PostgreSQL commits reach a job once and in order, while both sides are killed.

    postgres.py replication|polling|capture|migrations ROWS KILLS [--seed N] [--control SWITCH]

Eight writers commit ROWS rows, in transactions that pause and sometimes roll back. They start
before leat does. While they write, leat and PostgreSQL are each killed KILLS times, and leat also
dies at failpoints. An outbox is compared with its topic at the end. CDC tables are compared after
each of the KILLS, when the writers have finished their round. With `migrations`, random DDL hits
the busy tables while leat runs, is stopped or is killed, and a topic must have each change.

--control disables a safeguard, and succeeds only if a comparison finds a difference or the job
stops. The seed fixes the writers' choices, but not their timing. LEAT_POSTGRES selects the
PostgreSQL version.
"""
import argparse
import contextlib
import functools
import itertools
import json
import random
import signal
import sqlite3
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from hashlib import md5
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.postgres_test_server import Postgres, Session, SqlError
from tests.support.server import Server, until

WRITERS = 8
OWNERS = 40  # the number of rows that writers lock; few, so that they often wait for each other
FAILPOINTS = ["pg_before_commit", "pg_after_commit", "pg_cleaned", "db_before_commit",
              "db_after_commit"]


class DifferenceError(AssertionError):
    """leat's data differs from what PostgreSQL has committed."""


def pause(rng: random.Random) -> str:
    seconds = rng.choices([0, 0.002, 0.02, 0.3], [70, 25, 4.8, 0.2])[0]
    return f"select pg_sleep({seconds})"


class Outbox:
    """Each event is also written to the table `truth`, which leat does not touch."""

    tables = f"""
        create table aggregates (id int primary key, n int not null default 0);
        insert into aggregates select generate_series(0, {OWNERS});
        create table truth (id uuid, aggregate int, n int);
        create table outbox (id uuid primary key, seq bigserial, aggregatetype text,
            aggregateid text, type text, payload jsonb,
            xid xid8 not null default pg_current_xact_id());
        create index on outbox (xid);
        create function change(owner int, k int, choice int) returns int language sql as $$
            with a as (update aggregates set n = n + k where id = owner returning n),
                 t as (insert into truth select gen_random_uuid(), owner, i
                       from a, generate_series(n - k + 1, n) i returning *)
            insert into outbox (id, aggregatetype, aggregateid, type, payload)
            select id, 'order', owner, 'Changed', jsonb_build_object('n', n) from t order by n;
            select k $$"""

    def __init__(self, by: str) -> None:
        self.job = f"""
            local rows = from.outbox {{ name = "app", postgres = "env:APP", table = "outbox",
                                        by = "{by}" }}
            rows :select {{ "id", "aggregateid", n = "payload.n" }} :to "events"
            rows :where "aggregateid == '0'" :select {{ n = "payload.n" }}
                 :into(table "marks" [[ n integer primary key ]])"""

    def end_round(self, c: Campaign) -> None:
        """Lets leat catch up, so that the next kill does not hit it while it is disconnected."""
        n = c.app.one("select change(0, 1, 0); select n from aggregates where id = 0")
        c.wait("the last event is read", lambda: c.read(f"select n from marks where n = {n}"))

    def result(self, c: Campaign) -> str:
        c.kill_leat(None)
        c.server.settled("shop")
        got, want = defaultdict(list), defaultdict(list)
        for event in c.server.consume("events"):
            got[event["aggregateid"]].append((event["id"], str(event["n"])))
        for aggregate, name, n in c.app.sql("select aggregate, id, n from truth order by n"):
            want[aggregate].append((name, n))
        published, committed = (sum(map(len, events.values())) for events in (got, want))
        if got != want:
            raise DifferenceError(f"{published} events for {committed} rows; "
                                  f"{sum(got[a] != want[a] for a in want)} aggregates differ")
        c.wait("the outbox is emptied", lambda: not c.app.sql("select from outbox limit 1"))
        return f"{committed} rows, each once and in order"


class Capture:
    """CDC workload. Customers have a large note that updates leave unchanged. Orders change their
    key and are deleted, and a foreign key cascades this to their lines."""

    tables = f"""
        create table customers (id int primary key, n int, note text);
        alter table customers alter note set storage external;
        create table orders (id bigserial primary key, customer int references customers, n int);
        create index on orders (customer, id);
        create table lines (ord bigint references orders on update cascade on delete cascade,
            line int, n int, primary key (ord, line));
        insert into customers select i, 0, repeat(md5(i::text), 99)
            from generate_series(0, {OWNERS}) i;
        insert into orders values (0, 0, 0);
        insert into lines values (0, 0, 0);
        create function change(owner int, k int, choice int) returns int language plpgsql as $$
        declare o bigint; changed int;
        begin
            update customers set n = n + 1 where id = owner;
            select max(id) into o from orders where customer = owner;
            case choice
            when 0, 1 then delete from orders where id = o;
            when 2 then update orders set id = default where id = o;
            when 3, 4 then update lines set n = n + k where ord = o;
            else insert into orders (customer, n) values (owner, k) returning id into o;
                 insert into lines select o, i, k from generate_series(1, k) i;
            end case;
            get diagnostics changed = row_count;
            return 1 + changed;
        end $$"""
    job = """
        local function copy(name, columns)
          from.table { postgres = "env:APP", table = name } :into(table(name)(columns))
        end
        copy("customers", "id integer primary key, n integer, note text")
        copy("orders", "id integer primary key, customer integer, n integer")
        copy("lines", "ord integer, line integer, n integer, primary key (ord, line)")"""
    comparisons = rows = 0

    def end_round(self, c: Campaign) -> None:
        self.comparisons += 1
        tables = {"customers": ["id", "n", "coalesce(note, 'null')"],
                  "orders": ["id", "customer", "n"], "lines": ["ord", "line", "n"]}
        marks = {name: f"{columns[0]} = 0" for name, columns in tables.items()}
        c.app.sql(";".join(f"update {t} set n = {self.comparisons} where {row}"
                           for t, row in marks.items()))
        c.wait("the last change is read", lambda: all(
            c.read(f"select 1 from {t} where {row} and n = {self.comparisons}")
            for t, row in marks.items()))
        self.rows = 0
        for name, columns in tables.items():
            text = " || ' ' || ".join(columns)
            want = set(c.app.one(f"select string_agg({text}, ',') from {name}").split(","))
            got = set(c.read(f"select group_concat({text}) from {name}")[0].split(","))
            if got != want:
                raise DifferenceError(f"{name} lacks {len(want - got)} rows of {len(want)}, "
                                      f"and has {len(got - want)} others")
            self.rows += len(want)

    def result(self, c: Campaign) -> str:
        trace = Path(c.server.trace_path).read_text()
        if "is read again" in trace:
            raise DifferenceError(f"a table was read again, which hides lost changes:\n{trace}")
        return f"equal {self.comparisons} times, with {self.rows} rows at the end"


class Migrations:
    """DDL at captured tables. Each change of a row has the next `n`, and is also written to
    `truth`. A snapshot may add versions of a row that have the same `n`."""

    names = ("plain", "parted")
    tables = f"""
        create table owners (id int primary key, n int not null default 0);
        insert into owners select generate_series(0, {OWNERS});
        create table truth (seq bigserial, name text, id int, n int);
        create table plain (id int primary key, n int, note text);
        alter table plain alter note set storage external;
        create table parted (like plain including all) partition by range (id);
        create table low partition of parted for values from (0) to (20);
        create table high partition of parted for values from (20) to (1000);
        create function put(name text, id int, n int) returns void language plpgsql as $$
        declare changed int;
        begin
            execute format(case when n is null then 'delete from %I where id = $1' else
                'insert into %I (id, n, note) values ($1, $2, repeat(md5($1::text), 99))'
                ' on conflict (id) do update set n = $2' end, name) using id, n;
            get diagnostics changed = row_count;
            insert into truth (name, id, n) select name, id, n where changed > 0;
        end $$;
        create function change(owner int, k int, choice int) returns int language sql as $$
            with o as (update owners set n = n + 1 where id = owner returning n)
            select put(case when k % 2 = 0 then 'plain' else 'parted' end, owner,
                       case when choice > 0 then n end) from o;
            select 1 $$"""
    job = "".join(f"""
        local {name} = from.table {{ postgres = "env:APP", table = "{name}" }}
        {name} :to "{name}.out"
        {name} :into(table "{name}" "id integer primary key, n integer")""" for name in names)

    def __init__(self) -> None:
        self.columns: dict[str, list[str]] = {name: [] for name in self.names}
        self.statements = 0

    def migrate(self, c: Campaign) -> None:
        self.statements += 1
        t, new, at = c.rng.choice(self.names), f"c{self.statements}", 1000 + self.statements
        extra, bounds = self.columns[t], f"for values from ({at}) to ({at + 1})"
        kind = c.rng.choice(["add", "add", "type", "partition", "attach"]
                            + ["drop", "rename", "rewrite"] * bool(extra))
        old = extra.pop(c.rng.randrange(len(extra))) if kind in ("drop", "rename") else None
        if kind in ("add", "rename"):
            extra.append(new)
        default = c.rng.choice(["null", "7", "random() * 99"])
        for statement in {
            "add": [f"alter table {t} add {new} int default {default}"],
            "drop": [f"alter table {t} drop {old}"],
            "rename": [f"alter table {t} rename {old} to {new}"],
            "type": [f"alter table {t} alter n type {c.rng.choice(['int', 'bigint'])}"],
            "rewrite": [f"alter table {t} alter {extra and extra[0]} type bigint using {at}"],
            "partition": [f"create table {new} partition of parted {bounds}",
                          f"select put('parted', {at}, 1)", f"select put('parted', {at}, 2)",
                          f"drop table {new};"
                          f"insert into truth (name, id) values ('parted', {at})"],
            "attach": [f"create table {new} (like parted including all);"
                       f"select put('{new}', {at}, 1);"
                       f"alter table parted attach partition {new} {bounds};"
                       f"update truth set name = 'parted' where id = {at}"],
        }[kind]:
            c.app.sql(statement)

    def end_round(self, c: Campaign) -> None:
        n = c.app.one("select change(0, 0, 1), change(0, 1, 1); select n from owners where id = 0")
        c.wait("the last change is read",
               lambda: c.read(f"select 1 from parted where id = 0 and n = {n}"))

    def published(self, c: Campaign, name: str) -> dict[str, list[Any]]:
        versions = defaultdict(list)
        for record in c.server.consume(f"{name}.out", "--json"):
            versions[record["key"]].append(record["value"])
        return versions

    def has_converged(self, c: Campaign, name: str) -> bool:
        rows = json.loads(c.app.one(f"select json_object_agg(id, r) from {name} r"))
        return bool(rows == {key: v[-1] for key, v in self.published(c, name).items() if v[-1]})

    def result(self, c: Campaign) -> str:
        for name in self.names:
            c.wait(f"the topic {name} has the rows", functools.partial(self.has_converged, c, name))
            got, want = defaultdict(list), defaultdict(list)
            for key, n in c.app.sql(f"select id, n from truth where name = '{name}' order by seq"):
                want[key].append(n and int(n))
            for key, rows in self.published(c, name).items():
                if any(row and row["note"] != md5(key.encode()).hexdigest() * 99 for row in rows):
                    raise DifferenceError(f"row {key} of {name} has had a wrong note")
                got[key] = [row and row["n"] for was, row in itertools.pairwise([None, *rows])
                            if not (was and row and was != row and was["n"] == row["n"])]
            if wrong := [key for key in got | want if got[key] != want[key]]:
                raise DifferenceError(f"{len(wrong)} rows of {name} differ; row {wrong[0]} has had "
                                      f"{want[wrong[0]]}, and the topic has {got[wrong[0]]}")
        if "input-incomplete" in Path(c.server.trace_path).read_text():
            raise DifferenceError("complete results were reported as incomplete")
        return (f"{c.app.one('select count(*) from truth')} changes, each once and in order, "
                f"across {self.statements} migrations")


class Campaign:
    def __init__(self, pg: Postgres, server: Server, args: argparse.Namespace) -> None:
        self.pg, self.server, self.args = pg, server, args
        self.rng = random.Random(args.seed)
        self.workload: Capture | Migrations | Outbox = (
            Capture() if args.way == "capture" else
            Migrations() if args.way == "migrations" else Outbox(args.way))
        self.app = pg.admin
        self.app.sql(self.workload.tables)
        job = 'job "shop" { version = 1 }' + self.workload.job
        server.args.append(server.file("shop.lua", job))
        self.sessions = [Session(self.app.url) for _ in range(WRITERS)]
        self.written, self.rollbacks = [0] * WRITERS, [0] * WRITERS
        self.goal = 0.0  # the writers stop after committing this many rows
        self.deaths = 0

    def write(self, writer: int, rng: random.Random) -> None:
        """Runs one writer. A transaction gets its id before it locks its owner, so transaction ids,
        sequence values and commits are in three different orders."""
        session = self.sessions[writer]
        while sum(self.written) < self.goal:
            change = f"change({rng.randint(1, OWNERS)}, {rng.randint(1, 7)}, {rng.randrange(10)})"
            commits = rng.random() < 0.85
            try:
                n = session.one(
                    f"begin; select pg_current_xact_id(); {pause(rng)}; select {change}")
                session.sql(f"{pause(rng)}; {'commit' if commits else 'rollback'}")
                self.written[writer] += int(n) if commits else 0
                self.rollbacks[writer] += not commits
            except SqlError:
                if session.connection is not None:
                    raise
                time.sleep(0.1)  # PostgreSQL is down

    def kill_leat(self, failpoint: str | None) -> None:
        """Kills and restarts leat. With a `failpoint`, the new process will die there; without one,
        this waits until the new process is ready."""
        self.server.kill()
        death = failpoint and f"{failpoint}=kill@{self.rng.randint(1, 6)}"
        self.server.env = {"APP": self.app.url,
                           "LEAT_FAIL": ",".join(filter(None, [death, self.args.control]))}
        (self.server.launch if failpoint else self.server.start)()

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        """Waits for the condition, restarting leat if it dies at its failpoint."""
        def holds() -> object:
            if self.server.process.poll() == -signal.SIGKILL:
                self.deaths += 1
                self.kill_leat(None)
            if "leat inputs resume" in self.server.trace():
                raise DifferenceError(f"the job has stopped:\n{self.server.trace()[-600:]}")
            assert self.server.process.poll() in (None, -signal.SIGKILL), self.server.trace()
            return condition()

        until(lambda: f"{what}\n{self.server.trace()}", holds, 180)

    def read(self, query: str) -> list[str]:
        """Returns the first column, or nothing while the job database is missing or recovering."""
        path = f"file:{self.server.data}/jobs/shop/1.db?mode=ro"
        try:
            with contextlib.closing(sqlite3.connect(path, uri=True, timeout=60)) as db:
                return [row[0] for row in db.execute(query)]
        except sqlite3.OperationalError:
            return []

    def round(self, goal: float, kill: Callable[[], None]) -> None:
        moment = self.rng.uniform(self.goal, goal)
        self.goal = float("inf")  # keep the writers running until the kill
        with ThreadPoolExecutor(WRITERS) as pool:
            writers = [pool.submit(self.write, i, random.Random(self.rng.random()))
                       for i in range(WRITERS)]
            try:
                wait = self.wait if self.server.process else until
                wait("the writers go on",
                     lambda: sum(self.written) >= moment or any(w.done() for w in writers))
                self.goal = goal
                kill()
            except BaseException:
                self.goal = 0
                raise
        for writer in writers:
            writer.result()

    def kill_postgres(self) -> None:
        self.pg.kill()
        self.pg.start()

    def migrate_and(self, workload: Migrations, kill: Callable[[], None] | None) -> None:
        """Runs DDL while the writers continue. Without `kill`, leat is stopped meanwhile."""
        goal, self.goal = self.goal, float("inf")
        if kill is None:
            self.server.kill()
        for _ in range(self.rng.randint(1, 3)):
            workload.migrate(self)
            more = sum(self.written) + self.rng.randrange(20)
            until("the writers go on", lambda more=more: sum(self.written) >= more)
        self.goal = goal
        if kill is None:
            self.kill_leat(self.rng.choice([None, "pg_first_row", "pg_before_commit"]))
        else:
            kill()

    def run(self) -> str:
        points = ["pg_before_commit"] if self.args.control else FAILPOINTS
        kills = [self.kill_postgres,
                 lambda: self.kill_leat(self.rng.choice(points))] * self.args.kills
        if isinstance(self.workload, Migrations):
            kills = [functools.partial(self.migrate_and, self.workload, kill)
                     for kill in [*kills, *[None, lambda: None] * self.args.kills]]
        self.rng.shuffle(kills)
        if isinstance(self.workload, Migrations):  # the first snapshot has no earlier changes
            self.kill_leat(None)
            self.server.settled("shop")
        else:
            kills.insert(0, lambda: self.kill_leat("pg_first_row"))
        for i, kill in enumerate(kills, 1):
            self.round(self.args.rows * i / len(kills), kill)
            self.workload.end_round(self)
        result = self.workload.result(self)
        return (f"{result}; {sum(self.written)} written, {sum(self.rollbacks)} rollbacks, "
                f"{self.args.kills} kills of each, {self.deaths} deaths at failpoints")


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("way", choices=["replication", "polling", "capture", "migrations"])
    parser.add_argument("rows", type=int)
    parser.add_argument("kills", type=int)
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    parser.add_argument("--control")
    args = parser.parse_args()
    with (Postgres(wal_level="replica" if args.way == "polling" else "logical") as pg,
          contextlib.closing(Server("--topic", "events=4", "--topic", "plain.out=2",
                                    "--topic", "parted.out=2")) as server):
        version = pg.admin.one("show server_version").split()[0]
        print(f"PostgreSQL {version}, seed {args.seed}: ", end="", flush=True)
        try:
            print(Campaign(pg, server, args).run())
        except DifferenceError as difference:
            print(difference)
            sys.exit(0 if args.control else 1)
        finally:
            server.kill()
    if args.control:
        sys.exit(f"the control {args.control} went unnoticed")


if __name__ == "__main__":
    main()
