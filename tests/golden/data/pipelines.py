#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates golden data with unfinished work, and checks that a later release completes it.

    tests/golden/data/pipelines.py LEAT NAME    writes pipelines-NAME.tar.gz; LEAT has failpoints

    rebuild   a data directory whose version 2 is held, with differences and pending outputs
    vault     a backup of that directory
    postgres  a data directory whose spool has rows that the job has not read

A NAME that starts with "capture" writes NAME.tar.gz instead, with one data directory that has
captured bytea and money. Unless NAME is capture-1, it also uses the options of spool format 2.

Nothing here depends on the age of the directories when they are opened.
"""
import contextlib
import json
import os
import sqlite3
import sys
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))

from tests.golden.data.folders import pack  # noqa: E402
from tests.support.postgres_test_server import Postgres, Session  # noqa: E402
from tests.support.server import Server, leat, until  # noqa: E402

FOREVER = "return { topics = { %s } }" % ", ".join(
    f"{topic} = {{ partitions = 1, retention = 'forever' }}" for topic in ("sales", "out"))
SALES = """job "sales" { version = %d }
local sales = from "sales" { idle = false }
  :map(function(v) assert(v.n ~= %d, "refused") return v end)
sales :by "shop" :aggregate { total = sum "n" } :into "totals"
sales :where "n ~= %d" :select { "n" } :to "out"
"""
# Version 1 of the job fails on record 4 and filters out record 1. Version 2 accepts both.
VERSIONS = {1: SALES % (1, 4, 1), 2: SALES % (2, 0, 0)}
RELAY = """job "relay" { version = 1 }
from.outbox { name = "shop", postgres = "env:SHOP", table = "outbox" }
  :select { n = "payload.n" } :to "out"
from.table { postgres = "env:SHOP", table = "shops" }
  :into(table "shops" [[ id integer primary key, name text ]])
"""
TABLES = """create table outbox (id text primary key, aggregatetype text, aggregateid text,
                                 type text, payload jsonb);
            create table shops (id int primary key, name text)"""
FEES = """job "fees" { version = %d, rebuild = { carry = %s } }
from.table { postgres = "env:SHOP", table = "fees" }
  :into(table "fees" [[ id blob primary key, seal blob, fee text ]])
"""
FEES_TABLE = "create table fees (id bytea primary key, seal bytea, fee money);"
USERS = """from.table { postgres = "env:SHOP", table = "users", from = "latest",
             columns = { "id", "name" }, children = "include" }
  :into(table "users" [[ id integer primary key, name text ]])
"""
USERS_TABLES = """create table users (id int primary key, name text, secret text);
    create table admins (primary key (id)) inherits (users);
    insert into users values (1, 'quiet', 's'); insert into admins values (2, 'old', 's');"""
FEE_ROWS = "select hex(id) || ' ' || hex(seal) || ' ' || fee from fees order by id"
AS_BASE64 = f"{b'AQ=='.hex()} {b'//4='.hex()} 1204.50".upper()
AS_BYTES = "01 FFFE 1204.50"


def server(data: Path, job: str, **env: str) -> Server:
    s = Server(data=str(data), settings=FOREVER, env=env, own_registry=False)
    s.args.append(s.file("job.lua", job))
    return s


def sell(s: Server, *numbers: int) -> None:
    s.produce("sales", *({"shop": "a", "n": n} for n in numbers), key="shop")
    s.settled("sales")


def write(app: Session, n: int) -> None:
    app.sql(f"""insert into outbox values ('e{n}', 'sale', 'a', 'Sold', '{{"n": {n}}}');
                insert into shops values ({n}, 'shop {n}')""")


def published(s: Server) -> list[int]:
    return [record["n"] for record in s.consume("out")]


def column(s: Server, job: str, sql: str) -> list[object]:
    rows = s.leat("query", job, sql, "--format", "ndjson").out.splitlines()
    return [value for row in rows for value in json.loads(row).values()]


def leave_rebuild(folder: Path) -> None:
    with server(folder / "rebuild", VERSIONS[1]) as s:
        sell(s, 1, 2, 4)
        s.file("job.lua", VERSIONS[2])
        leat("switch", "sales", "--data", s.data, code=4)
        leat("backup", folder / "vault", "--data", s.data)


def finish_rebuild(data: Path) -> None:
    why = leat("why", "sales", "totals", "a", "--data", data).out
    assert "sales:0@1" in why and "total 1 -> 3" in why, why
    with server(data, VERSIONS[2]) as s:
        said = leat("switch", "sales", "--data", data, code=4)
        assert 'version 2: {"n":1}' in said.out + said.err, said
        assert (published(s), column(s, "sales", "select total from totals")) == ([2], [3])
        leat("switch", "sales", "--accept", "--data", data)
        sell(s, 8)
        assert (published(s), column(s, "sales", "select total from totals")) == ([2, 4, 8], [15])


def leave_spool(folder: Path) -> None:
    with Postgres() as pg:
        app = pg.database()
        app.sql(TABLES)
        write(app, 1)
        with server(folder / "postgres", RELAY, SHOP=app.url) as s:
            until("the first rows are read", lambda: published(s) == [1] and s.settled("relay"))
            s.terminate()
            write(app, 2)
            s.env["LEAT_FAIL"] = "before_commit=sleep"
            s.start()
            with contextlib.closing(sqlite3.connect(f"{s.data}/jobs/relay/postgres.db")) as spool:
                until("both rows are in the spool",
                      lambda: spool.execute("select min(next) from lanes").fetchone() == (3,))
            s.kill()


def finish_spool(data: Path) -> None:
    """Checks that spooled rows are processed although their PostgreSQL database was replaced."""
    with Postgres() as pg:
        app = pg.database()
        app.sql(TABLES)
        write(app, 3)
        with server(data, RELAY, SHOP=app.url) as s:
            job = s.wait_job("relay", lambda j: j["state"] == "stopped")
            assert "not the database that has been read" in job["why"], job
            assert column(s, "relay", "select id from shops") == [1, 2]
            leat("inputs", "resume", "relay", "shop", "shops", "--reason", "moved", "--data", data)
            until("the job follows the new database", lambda: published(s) == [1, 2, 3] and
                  column(s, "relay", "select id from shops") == [3])


def leave_capture(data: Path, has_options: bool) -> None:
    with Postgres() as pg:
        app = pg.database()
        app.sql(FEES_TABLE + USERS_TABLES +
                r"insert into fees values ('\x01', '\x00ff10', 1204.5), ('\x02', '', 3)")
        with server(data, FEES % (1, "false") + USERS * has_options, SHOP=app.url) as s:
            until("the rows are read", lambda: len(column(s, "fees", FEE_ROWS)) == 2)
            app.sql("update admins set name = 'new'")
            until("the change is read", lambda: not has_options or
                  column(s, "fees", "select name from users") == ["new"])


def check_capture(path: Path, **env: str) -> None:
    """Changes one row with a blob key and deletes the other, and then rebuilds the job."""
    has_options = path.name != "capture-1.tar.gz"
    more = USERS * has_options
    with tempfile.TemporaryDirectory() as folder, tarfile.open(path) as tar, Postgres() as pg:
        tar.extractall(folder)
        app = pg.database()
        app.sql(FEES_TABLE + USERS_TABLES + r"""update admins set name = 'newer';
            insert into fees values ('\x01', '\xfffe', 1204.5)""")
        with server(Path(folder), FEES % (1, "false") + more, SHOP=app.url, **env) as s:
            def expect(row: str) -> None:
                until("the changed row is read",
                      lambda: {AS_BYTES, AS_BASE64} & set(column(s, "fees", FEE_ROWS)))
                assert column(s, "fees", FEE_ROWS) == [row], column(s, "fees", FEE_ROWS)
                s.wait_job("fees", lambda j: ("raise the job's version" in j["schema_why"]) ==
                           (row == AS_BASE64))
                if has_options:
                    until("only the changed user is read",
                          lambda: column(s, "fees", "select name from users") == ["newer"])

            s.wait_job("fees", lambda j: j["state"] == "stopped")
            leat("inputs", "resume", "fees", "fees", *["users"] * has_options, "--reason", "moved",
                 "--data", folder)
            expect(AS_BYTES if has_options else AS_BASE64)
            for version, carry in [(2, "false")] if has_options else [(2, "true"), (3, "false")]:
                s.file("job.lua", FEES % (version, carry) + more)
                leat("switch", "fees", "--accept", "--data", folder)
                expect(AS_BASE64 if carry == "true" else AS_BYTES)


def check_and_go_on(path: Path) -> None:
    with tempfile.TemporaryDirectory() as name, tarfile.open(path) as tar:
        folder = Path(name)
        tar.extractall(folder)
        finish_rebuild(folder / "rebuild")
        leat("backup", "verify", folder / "vault")
        leat("restore", folder / "vault", "--data", folder / "restored")
        finish_rebuild(folder / "restored")
        finish_spool(folder / "postgres")


def make(name: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        if name.startswith("capture"):
            leave_capture(Path(folder), name != "capture-1")
            pack(folder, name)
            return
        leave_rebuild(Path(folder))
        leave_spool(Path(folder))
        pack(folder, f"pipelines-{name}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make(sys.argv[2])
