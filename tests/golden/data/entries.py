#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks golden data with named entries that no format number covers.

    tests/golden/data/entries.py LEAT NAME    writes entries-NAME.tar.gz; LEAT has failpoints

The archive has a data directory for each class below whose `archive` is NAME. Each class also has
a statement that takes its entry away, after which its check must fail.
"""
import os
import re
import shutil
import signal
import sqlite3
import struct
import sys
import tarfile
import tempfile
import time
from contextlib import closing
from functools import partial
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))

from tests.golden.data.folders import pack  # noqa: E402
from tests.support.avro_records import Registry, encode, field, framed, record  # noqa: E402
from tests.support.postgres_test_server import Postgres, Session  # noqa: E402
from tests.support.raw_kafka import batch  # noqa: E402
from tests.support.server import Server, leat, until  # noqa: E402
from tests.support.webhook_receiver import Receiver  # noqa: E402

FOREVER = "return { topics = { %s } }" % ", ".join(
    f"{topic} = {{ partitions = 1, retention = 'forever' }}" for topic in ("a", "b", "out"))
HEAD = 'job "j" { version = %d, edition = 4 }\n'
T0 = 1767225600000


class Entry:
    archive = "1"
    file = "1.db"  # the database that has the entry
    version = 1
    head = HEAD
    job: str
    removal: str

    def __init__(self, folder: str) -> None:
        self.data = Path(folder, type(self).__name__)

    def server(self, job: str | None = None, version: int = 0, **env: str) -> Server:
        s = Server(data=str(self.data), settings=FOREVER, env=env)
        head = self.head % (version or self.version)
        s.args.append(s.file("job.lua", head + (job or self.job)))
        return s

    def switch(self, s: Server, flag: str) -> None:
        s.file("job.lua", HEAD % self.version + self.job)
        leat("switch", "j", flag, "--data", self.data, code=None)

    def sql(self, statement: str, file: str = "1.db") -> list[tuple[object, ...]]:
        with closing(sqlite3.connect(self.data / "jobs/j" / file)) as db, db:
            return db.execute(statement).fetchall()

    def remove(self) -> None:
        self.sql(self.removal, self.file)

    def leave(self) -> None:
        raise NotImplementedError

    def check(self) -> None:
        raise NotImplementedError


def send(s: Server, topic: str, *records: dict[str, object]) -> None:
    s.produce(topic, *records)
    s.settled("j")


def published(s: Server, name: str, last: object) -> list[object]:
    until("the last record is published", lambda: last in [r[name] for r in s.consume("out")])
    return [r[name] for r in s.consume("out")]


class Floor(Entry):
    """A window that was closed before its operator gained a source stays closed."""
    counts = """local o = { time = "at", idle = false }
from("a", o) %s :by "'x'" :window { size = "10s" } :name "tens"
  :aggregate { n = count() } :name "counts" :final() :to "out"
"""
    job = counts % ':merge(from("b", o))'
    removal = "delete from _leat_numbers where name glob 'floor:*'"

    def leave(self) -> None:
        with self.server(self.counts % "") as s:
            send(s, "a", {"at": T0 + 1000}, {"at": T0 + 12000})
            s.file("job.lua", HEAD % 1 + self.job)
            leat("reload", "j", "--from-now", "--data", self.data)
            s.settled("j")

    def check(self) -> None:
        with self.server() as s:
            send(s, "a", {"at": T0 + 2000}, {"at": T0 + 21000})
            send(s, "b", {"at": T0 + 22000})
            until("the second window is published", lambda: len(s.consume("out")) > 1)
            starts = [r["window_start"] for r in s.consume("out")]
            assert len(starts) == len(set(starts)) == 2, starts


class KeyKinds(Entry):
    """A record in a row of a join's buffer meets a decimal of another scale."""
    job = """local o = { time = "at", idle = false }
local function side(topic) return from(topic, o) :by "dec(k)" end
side "a" :join(side "b", { as = "b", within = { "-1m", "1m" } })
  :into(table "pairs" "at integer primary key")
"""
    removal = "delete from _leat_numbers where name glob 'key-kinds-[0-9]*'"

    def leave(self) -> None:
        with self.server(LEAT_FAIL="plain_join_blocks") as s:
            send(s, "b", {"k": "1.50", "at": T0})

    def check(self) -> None:
        with self.server() as s:
            send(s, "a", {"k": "1.5", "at": T0})
        assert self.sql("select count(*) from pairs") == [(1,)], "the keys have not met"


class KeySpellings(Entry):
    """The key true meets the key 1 of an earlier run."""
    job = """from "a" :by "k" :aggregate { n = count() } :into "counts" """
    removal = "update _leat_numbers set value = 0 where name glob 'key-spellings-*'"

    def leave(self) -> None:
        with self.server() as s:
            send(s, "a", {"k": 1})

    def check(self) -> None:
        with self.server() as s:
            send(s, "a", {"k": True})
            assert "true from 1" in (s.job("j").get("schema_why") or ""), "there is no warning"


class VanishedFields(Entry):
    """The status names a field that left its schema in an earlier run."""
    job = """from "a" { proto = "a.proto" } :into(table "t" "id integer primary key, code text")"""
    removal = "delete from _leat_meta where name = 'vanished_fields'"
    proto = 'syntax = "proto3"; message A { int64 id = 1; string %s = 2; }'

    def with_field(self, name: str) -> Server:
        s = self.server()
        s.file("a.proto", self.proto % name)
        return s

    def leave(self) -> None:
        with self.with_field("code") as s:
            with s.connect() as c:
                assert c.produce("a", 0, batch([(None, b"\x08\x01\x12\x01x")]))[0] == 0
            s.settled("j")
            s.file("a.proto", self.proto % "label")
            leat("reload", "j", "--from-now", "--data", self.data)
            s.settled("j")

    def check(self) -> None:
        with self.with_field("label") as s:
            s.settled("j")
            assert "no longer has the field code" in s.job("j")["schema_note"]


class SharedSchema(Entry):
    """A replay finds a key schema under both of its subjects, and parks the same records."""
    job = """for _, name in ipairs { "a", "b" } do
  from(name, { changelog = true, key_schema = name .. "-key" })
    :into(table(name, "id integer primary key"))
end
"""
    removal = "delete from _leat_meta where name glob 'schema:*'"

    def leave(self) -> None:
        with Server(data=str(self.data), settings=FOREVER) as s:
            for topic in "ab":
                Registry(s.registry).register(f"{topic}-key", record(id="int"))
                Registry(s.registry).call("PUT", f"/config/{topic}-key", {"compatibility": "NONE"})
        with self.server() as s:
            s.settled("j")
            for topic in "ab":
                for bank in "main", "west":
                    schema = record(id="int", bank=field("string", default=bank))
                    key = framed(Registry(s.registry).register(f"{topic}-key", schema),
                                 encode(schema, {"id": 7, "bank": bank}))
                with s.connect() as c:
                    assert c.produce(topic, 0, batch([(key, b'{"id":7}')]))[0] == 0
                s.settled("j")
            assert s.job("j")["parked"] == 2

    def check(self) -> None:
        done = leat("replay", "j", "--exact", "--data", self.data, code=None)
        assert "reproduces its stored rows" in done.out, done


class SpentRequests(Entry):
    """A resume that has waived one lost column, and is still pending, does not waive the next."""
    file = "postgres.db"
    job = """local function rows(name) return from.table { postgres = "env:APP", table = name } end
rows "t" :into(table "t" "id integer primary key, a integer")
rows "u" :into(table "u" "id integer primary key, b integer")
"""
    removal = "delete from notes where name = 'spent'"
    tables = """create table t (id int primary key, a int); insert into t values (1, 5);
                create table u (id int primary key, b int); insert into u values (1, 6)"""
    drops = "alter table t drop a; alter table u drop b"

    def resume(self) -> None:
        leat("inputs", "resume", "j", "t", "u", "--reason", "x", "--data", self.data)

    def await_requests(self) -> None:
        until("the requests are complete",
              lambda: not self.sql("select 1 from _leat_rulings where done_at is null"))

    def leave(self) -> None:
        with Postgres() as pg:
            app = pg.database()
            app.sql(self.tables)
            with self.server(APP=app.url) as s:
                s.settled("j")
                until("the rows are read", lambda: self.sql("select a, b from t, u") == [(5, 6)])
                s.terminate()
                app.sql(self.drops)
                s.start()
                s.wait_job("j", lambda job: "the column a," in job["why"])
                s.terminate()
                self.resume()
                s.start()
                s.wait_job("j", lambda job: "the column b," in job["why"])
                self.await_requests()
        # As if the server had stopped before the job recorded the outcome.
        self.sql("update _leat_rulings set done_at = null")

    def check(self) -> None:
        with Postgres() as pg:
            app = pg.database()
            app.sql(f"{self.tables}; {self.drops}")
            with self.server(APP=app.url) as s:
                self.await_requests()
                s.wait_job("j", lambda job: "not the database that has been read" in job["why"])
                self.resume()
                until("the job waits again, or reads", lambda: "the column b," in s.job("j")["why"]
                      or self.sql("select b from u") == [(None,)])
                assert self.sql("select b from u") == [(6,)], "the loss of b was waived"


class OutboxIds(Entry):
    """An outbox's row gets the id that it had, although it is read at another offset."""
    archive = "ids"
    file = "postgres.db"
    job = """from.outbox { name = "o", postgres = "env:APP", table = "o" } :http "web" """
    removal = "delete from notes where name = 'outbox o: ids from'"
    table = """create table o (seq serial primary key, id text, aggregatetype text,
               aggregateid text, type text, payload json); insert into o (id) values ('e1')"""

    def deliver(self, resumes: bool) -> str:
        with Postgres() as pg, Receiver() as receiver:
            app = pg.database()
            app.sql(self.table)
            s = self.server(APP=app.url)
            s.file("leat.lua", "return { sinks = { web = { http = '%s' } } }" % receiver.url)
            with s:
                if resumes:
                    s.wait_job("j", lambda job: "not the database" in job["why"])
                    leat("inputs", "resume", "j", "o", "--reason", "x", "--data", self.data)
                receiver.wait(1)
                until("it is complete", lambda: not self.sql("select 1 from _leat_deliveries"))
                self.trace = s.trace()
            return receiver.requests[0].id

    def leave(self) -> None:
        (self.data / "sent").write_text(self.deliver(resumes=False))

    def check(self) -> None:
        assert self.deliver(resumes=True) == (self.data / "sent").read_text(), "the id has changed"


class Backfill(Entry):
    """A backfill continues after the last row that it has queued."""
    archive = "backfill"
    job = """local t = table "t" "id integer primary key"
from "a" :into(t) t:changes() :http "web" """
    removal = "delete from _leat_meta where name = 'backfill:web'"

    def sending_to(self, receiver: Receiver, fail: str = "") -> Server:
        s = self.server(LEAT_FAIL=fail)
        s.file("leat.lua", FOREVER[:-1] + ", sinks = { web = { http = '%s' } } }" % receiver.url)
        return s

    def await_end(self) -> None:
        until("all is sent", lambda: not self.sql(
            "select 1 from _leat_deliveries union all select 1 from _leat_meta"
            " where name = 'backfill:web' and value ->> 'state' = 'running'"))

    def leave(self) -> None:
        with Receiver() as receiver, self.sending_to(receiver, "small_backfill_pages") as s:
            send(s, "a", *({"id": n} for n in range(60)))
            self.await_end()
            leat("outbox", "pause", "j", "--data", self.data)
            leat("outbox", "backfill", "j", "web", "--yes", "--data", self.data)
            until("a page is queued", lambda: self.sql("select 1 from _leat_deliveries"))

    def check(self) -> None:
        with Receiver() as receiver, self.sending_to(receiver):
            leat("outbox", "resume", "j", "--data", self.data)
            self.await_end()
            assert sorted(r.json["id"] for r in receiver.requests) == list(range(60))


class DuplicateKey(Entry):
    """The warning about a Debezium key that is not unique outlasts a restart."""
    archive = "duplicate-key"
    job = 'from "a" { format = "debezium" } :to "out"'
    removal = "delete from _leat_numbers where name glob 'duplicate-*'"

    def leave(self) -> None:
        rows = b'{"op":"c","after":{"k":1,"n":%d},"source":{"table":"t","lsn":%d,"ts_ms":1}}'
        with self.server() as s, s.connect() as kafka:
            kafka.produce("a", 0, batch([(b'{"k":1}', rows % (n, n)) for n in (1, 2)]))
            s.settled("j")

    def check(self) -> None:
        with self.server() as s:
            assert "a/0@1 adds a row" in str(s.settled("j"))


class Corrections(Entry):
    """The corrections that a change in place has queued are published before later outputs."""
    archive = "2"
    rows = """local t = table "t" "id text primary key, n integer"
from "a" :into(t) t:changes() %s :to "out"
"""
    job = rows % ':set { n = "n * 10" }'
    removal = "delete from _leat_numbers where name = 'corrections'"

    def leave(self) -> None:
        with self.server(self.rows % "") as s:
            send(s, "a", {"id": "x", "n": 1})
        with closing(self.server(LEAT_FAIL="corrections_taken=kill")) as s:
            s.launch()
            assert s.process.wait(60) == -signal.SIGKILL

    def check(self) -> None:
        with self.server() as s:
            send(s, "a", {"id": "x", "n": 2})
            assert published(s, "n", 20) == [1, 10, 20]


class ViewCorrections(Entry):
    """Before there was a queue of corrections, a switch left them among the changes of views.
    Only a release of that time can write this."""
    archive = "views"
    file = "2.db"
    rows = """from "a" :into(table "t" "id text primary key, n integer")
view "v" "select id, n * %d as n from t" { materialized = true, key = "id" } :changes() :to "out"
"""
    version, job = 2, rows % 10
    removal = "delete from _leat_view_changes"

    def leave(self) -> None:
        with self.server(self.rows % 1, 1, LEAT_FAIL="switch_stored=kill") as s:
            send(s, "a", {"id": "x", "n": 1})
            self.switch(s, "--accept")
            assert s.process.wait(60) == -signal.SIGKILL
        assert self.sql("select count(*) from _leat_view_changes", self.file) == [(1,)]

    check = Corrections.check


class MutedTimer(Entry):
    """A timer that version 1 has fired, and that version 2 has set for later, is not repeated."""
    archive = "2"
    file = "2.db"
    timeout = """from "a" { time = "at", idle = false } :by "id" :process {
  on = function(v, ctx) if v.id ~= "clock" then ctx:timer("due", ctx.time + %d) end end,
  timer = function(_, ctx) return { id = ctx.key } end } :to "out"
from "b" :to "copy"
"""
    version, job = 2, timeout % 60000
    removal = "delete from _leat_numbers where name glob 'muted-item:*'"
    old_job, flag = timeout % 1000, "--accept"

    def leave(self) -> None:
        with self.server(self.old_job, 1) as s:
            send(s, "b", {})
            send(s, "a", {"id": "x", "at": T0}, {"id": "clock", "at": T0 + 5000})
            self.switch(s, self.flag)

    def check(self) -> None:
        with self.server() as s:
            leat("switch", "j", "--accept", "--data", self.data, code=None)
            send(s, "a", {"id": "last", "at": T0 + 6000}, {"id": "clock", "at": T0 + 99000})
            assert published(s, "id", "last") == ["x", "last"]


class Identified(Entry):
    """A job whose events all have ids gives one to the next."""
    archive = "losses"
    job = """entity "e" { evolve = function() end }
  :command "make" { create = true, decide = function(_, _, ctx) ctx:event "Made" end }
"""
    removal = "delete from _leat_numbers where name = 'entity:identified'"

    def make(self, name: str) -> None:
        with self.server() as s:
            s.settled("j")
            s.produce("j.commands", {"command": "make", "id": name})
            events = until("its event", lambda: [
                r for r in s.consume("j.events", "--json") if r["key"] == name])
            assert "leat.event.id" in events[0]["headers"], events

    def leave(self) -> None:
        self.make("x")

    def check(self) -> None:
        self.make("y")


class FormerShards(Entry):
    """A job that has lost its state keeps waiting, and names the number of shards that it had."""
    archive = "losses"
    job = """from "a" :to "out" """
    removal = "delete from _leat_numbers where name = 'lost:shards'"

    def leave(self) -> None:
        s = self.server()
        s.args += ["--shards", "j=2"]
        s.file("leat.lua", FOREVER.replace("partitions = 1", "partitions = 2"))
        with s:
            until("a position is stored", lambda: list(self.data.glob("published/j+*of2")))
        shutil.rmtree(self.data / "jobs/j")
        self.check()
        shutil.rmtree(self.data / "published")  # from which it would learn the number again

    def check(self) -> None:
        with self.server() as s:
            why = s.wait_job("j", lambda job: job["state"] == "stopped")["why"]
            assert "It had 2 shards" in why, why


class MissedRows(Entry):
    """A table stays incomplete once a restore has lost rows of its outbox in SQLite."""
    archive = "losses"
    output = """:by "aggregateid" :aggregate { n = count() } :into "t" """
    removal = "delete from _leat_numbers where name glob 'missed *'"

    def __init__(self, folder: str) -> None:
        super().__init__(folder)
        self.app = self.data / "app.db"
        self.job = 'from.outbox { name = "o", sqlite = "%s", table = "o" } %s' % (
            self.app, self.output)

    def in_app(self, statement: str) -> list[tuple[object, ...]]:
        with closing(sqlite3.connect(self.app, timeout=30)) as db, db:
            return db.execute(statement).fetchall()

    def relay(self, *names: str) -> None:
        for name in names:
            self.in_app(f"insert into o values (null, '{name}', 'a', 'k', 'T', '1')")
            until("the row is deleted", lambda: not self.in_app("select 1 from o"))

    def begin(self) -> None:
        """Runs the job for one row."""
        with self.server() as s:
            self.in_app("pragma journal_mode = wal")
            self.in_app("""create table o (seq integer primary key autoincrement, id text,
                           aggregatetype text, aggregateid text, type text, payload text)""")
            s.settled("j")
            self.relay("a")

    def leave(self) -> None:
        self.begin()
        # As if the job had read another row, and had then been restored.
        self.in_app("update sqlite_sequence set seq = seq + 1")
        self.in_app("insert into o values (null, 'c', 'a', 'k', 'T', '1')")
        (self.data / "jobs/j/backed-up").unlink()
        with self.server() as s:
            s.settled("j")
            self.relay("d")

    def check(self) -> None:
        with self.server() as s:
            self.relay("e")
            plan = leat("plan", s.args[-1], "--json", "--data", self.data).out
            assert "some rows of outbox o" in plan, plan


class ByRow(MissedRows):
    """A recovered relay stops looking for the records of rows that its outbox has deleted."""
    output = ':to "out"'
    removal = "delete from _leat_numbers where name = 'lost:by-row'"

    def leave(self) -> None:
        self.begin()
        position = (self.data / "published/j").read_bytes()
        with self.server() as s:
            self.relay("b")
            published(s, "id", "b")
        (self.data / "published/j").write_bytes(position)
        shutil.rmtree(self.data / "jobs/j")
        with self.server() as s:
            s.wait_job("j", lambda job: "has deleted its latest rows" in job["why"])
        # As if the server had stopped when the job had just reached its position.
        self.sql("update _leat_numbers set value = 0 where name = 'lost:state'")

    def check(self) -> None:
        with self.server() as s:
            self.relay("c", "d", "e")
            assert published(s, "id", "e") == list("abcde")
        assert not self.sql("select 1 from _leat_repeats"), "a record is still looked for"


class LostRows(Entry):
    """A spool remembers that rows of its outbox in PostgreSQL are lost."""
    archive = "losses"
    file = "postgres.db"
    job = """from.outbox { name = "o", postgres = "env:APP", table = "o" }
  :by "id" :aggregate { n = count() } :into "t" """
    removal = "delete from notes where name = 'outbox o: lost rows'"

    def leave(self) -> None:
        with Postgres() as pg:
            app = pg.database()
            app.sql(OutboxIds.table)
            with self.server(APP=app.url) as s:
                until("the row is deleted", lambda: not app.sql("select 1 from o"))
            shutil.rmtree(self.data / "jobs/j")
            with self.server(APP=app.url) as s:
                s.wait_job("j", lambda job: "another data directory" in job["why"])
                leat("inputs", "resume", "j", "o", "--reason", "x", "--data", self.data)
                s.wait_job("j", lambda job: "incomplete" in job)
        # As if the server had stopped before the job stored what the spool had noted.
        self.sql("delete from _leat_numbers where name glob 'missed *'")

    def check(self) -> None:
        with Postgres() as pg:
            app = pg.database()
            app.sql(OutboxIds.table)
            with self.server(APP=app.url) as s:
                s.wait_job("j", lambda job: "not the database" in job["why"])
                leat("inputs", "resume", "j", "o", "--reason", "x", "--data", self.data)
                until("the row is deleted", lambda: not app.sql("select 1 from o"))
        assert self.sql("select 1 from _leat_numbers where name glob 'missed *'"), "no row is lost"


class FiredInShadow(MutedTimer):
    """A version that has yet to take over knows that it has fired a timer, and publishes that."""
    job, old_job, flag = MutedTimer.old_job, MutedTimer.job, "--hold"
    removal = "delete from _leat_pending"


class RestoreDecision(Entry):
    """A restored job knows that the operator has accepted the matching of its outputs."""
    archive = "restore"
    job = 'from "a" :to "out"'
    removal = "update _leat_numbers set value = 1 where name = 'restore'"

    def leave(self) -> None:
        with self.server() as s:
            send(s, "a", {"n": 1})
            leat("backup", s.folder + "/backups", "--data", self.data)
            send(s, "a", {"n": 2})
            s.terminate()
            leat("restore", s.folder + "/backups", "--job", "j", "--accept", "--reason", "a test",
                 "--data", self.data)

    def check(self) -> None:
        with self.server() as s:
            s.produce("a", {"n": 3})
            job = s.wait_job("j", lambda j: j["state"] == "stopped" or j["records_in"] == 2)
            assert job["state"] != "stopped" and published(s, "n", 3) == [1, 2, 3], job


class MutedWindow(MutedTimer):
    """A window that version 1 has emitted, and that a longer grace keeps open, is not repeated."""
    archive = "windows"
    windows = """from "a" { time = "at", idle = false } :by "id" :where "id ~= 'clock'"
  :window { size = "1s", grace = "%ds" } :aggregate { n = count() } :final() :to "out"
from "b" :to "copy"
"""
    job, old_job = windows % 60, windows % 0
    removal = "delete from _leat_numbers where name glob 'muted-until:*'"


class MigratedGaps(Entry):
    """A table that a migration has computed from the remaining records is reported as such."""
    archive = "carry"
    file = "2.db"
    old_job = 'local a = from "a" a:into(table "whole" "n integer primary key")\n'
    version, job = 2, old_job + 'a:into(table "added" "n integer primary key")'
    removal = "delete from _leat_numbers where name glob 'lacks-*'"

    def leave(self) -> None:
        with self.server(self.old_job, 1) as s:
            send(s, "a", {"n": 1}, {"n": 2})
            with s.connect() as c:
                c.delete_records("a", 0, 1)
            s.file("job.lua", (HEAD % 2).replace(" }", ", rebuild = { carry = true } }") + self.job)
            leat("switch", "j", "--accept", "--data", self.data)

    def check(self) -> None:
        with self.server() as s:
            said = leat("plan", s.args[-1], "--data", self.data, code=None).out
            assert "missing from table added." in said, said


class GoneRecords(Entry):
    """A version knows that it was built over a recreated topic."""
    archive = "gone"
    file = "2.db"
    version, job = 2, MigratedGaps.job
    rebuild, lacking = "", "table whole, table added."
    removal = "delete from _leat_numbers where name = 'gone a'"

    def leave(self) -> None:
        with self.server(MigratedGaps.old_job, 1) as s:
            send(s, "a", {"n": 1})
            s.leat("topics", "delete", "a")
            s.terminate()
            s.start().wait_job("j", lambda job: job["state"] == "stopped")
            leat("inputs", "resume", "j", "a", "--reason", "x", "--data", self.data)
            s.wait_job("j", lambda job: job["state"] == "running")
            send(s, "a", {"n": 2})
            s.file("job.lua", (HEAD % 2).replace(" }", self.rebuild + " }") + self.job)
            leat("switch", "j", "--accept", "--data", self.data)

    def check(self) -> None:
        with self.server() as s:
            said = leat("plan", s.args[-1], "--data", self.data, code=None).out
            assert "missing from " + self.lacking in said, said


class MigratedGoneRecords(GoneRecords):
    """A migrated version knows which of its tables were built over the recreated topic."""
    rebuild, lacking = ", rebuild = { carry = true }", "table added."
    removal = "delete from _leat_numbers where name glob 'lacks-gone *'"


class UnreadOffsets(MissedRows):
    """A version knows how many rows it has read, so that a new one which finds fewer is held."""
    archive = "gone"
    removal = "delete from _leat_numbers where name = 'unread o/0'"

    def __init__(self, folder: str) -> None:
        super().__init__(folder)
        self.job = self.job.replace('table = "o"', 'table = "o", after = "keep"')

    def relay(self, *names: str) -> None:
        self.in_app("insert into o (id, aggregateid) values ('a', 'k'), ('b', 'k'), ('c', 'k')")
        until("the rows are read", lambda: self.sql("select n from t") == [(3,)])

    leave = MissedRows.begin

    def check(self) -> None:
        self.in_app("delete from o where id = 'b'")
        with self.server() as s:
            s.settled("j")
            s.file("job.lua", HEAD % 2 + self.job.replace("count()", 'sum "2"'))
            done = leat("switch", "j", "--data", self.data, code=None)
            assert "has read were deleted" in " ".join((done.out + done.err).split()), done


class IdSample(OutboxIds):
    """A spool remembers some ids of its outbox, and warns of a row that reuses one."""
    archive = "gone"
    removal = "delete from notes where name = 'outbox o: id sample'"
    reused = "e1"

    def check(self) -> None:
        self.table = f"{self.table}; drop table o; {self.table}"  # gives the table another oid
        self.deliver(resumes=True)
        assert f"reuses the id {self.reused}" in self.trace, self.trace


class IdRanges(IdSample):
    """The ids of a sequence are remembered as ranges."""
    archive = "ranges"
    table = """create table o (seq serial primary key, id serial, aggregatetype text,
               aggregateid text, type text, payload json); insert into o default values"""
    reused = "1"


class SkippedRecord(Entry):
    """A database knows that a record was skipped, and tells a new published position."""
    archive = "divergence"
    job = """from "a" :by "'x'" :process { on = function(v, ctx)
  ctx.state.n = assert(v.n) return v end } :to "out" """
    removal = "delete from _leat_numbers where name = 'diverged:dead-letters'"
    cause = "(skipped or edited records)"  # None: the job recovers without a decision

    def leave(self) -> None:
        with self.server() as s:
            send(s, "a", {"n": 1}, {})
            leat("dlq", "skip", "j", "1", "--reason", "x", "--data", self.data)

    def lose(self) -> None:
        shutil.rmtree(self.data / "jobs/j")
        with self.server() as s:
            job = s.wait_job("j", lambda j: j["state"] == "stopped" or j["records_in"] > 0)
            assert self.cause in job["why"] if self.cause else job["state"] != "stopped", job

    def check(self) -> None:
        (self.data / "published/j").unlink()
        with self.server() as s:
            s.settled("j")
        self.lose()


class DivergedPosition(SkippedRecord):
    """The published position itself has the cause."""
    check = SkippedRecord.lose

    def remove(self) -> None:
        (self.data / "published/j").unlink()


class EarlierDivergence(SkippedRecord):
    """A recomputed database keeps the causes of the lost one."""
    removal = "delete from _leat_numbers where name = 'diverged:earlier'"

    def leave(self) -> None:
        super().leave()
        self.lose()
        with self.server() as s:
            leat("outbox", "match", "j", "--reason", "x", "--data", self.data)
            until("it has recovered", lambda: "reached its published position" in s.trace())


class LateByClock(SkippedRecord):
    """A database knows that a record was late after an idle period."""
    job = """from "a" { time = "at", idle = "100ms" } :by "'x'" :window { size = "100ms" }
  :aggregate { n = count() } :final() :to "out" """
    removal = "delete from _leat_numbers where name = 'diverged:late'"
    cause = "(late records)"

    def leave(self) -> None:
        with self.server() as s:
            first = {"at": time.time_ns() // 10**6}
            send(s, "a", first)
            published(s, "n", 1)
            send(s, "a", first)


class ReplacedInput(SkippedRecord):
    """A database knows that it has read records of a topic that was then recreated."""
    archive = "replaced"
    removal = "delete from _leat_numbers where name = 'replaced a'"
    cause = "input that is gone"

    def leave(self) -> None:
        with self.server() as s:
            send(s, "a", {"n": 1})
            s.leat("topics", "delete", "a")
            s.terminate()
            s.start().wait_job("j", lambda job: job["state"] == "stopped")
            leat("inputs", "resume", "j", "a", "--reason", "x", "--data", self.data)
            s.wait_job("j", lambda job: job["state"] == "running")


class FirstFiring(SkippedRecord):
    """A database knows that no record has followed its first deadline."""
    job = """from "a" :by "'x'" :process { on = function(_, ctx) ctx:deadline("due", ctx.time) end,
  timer = function(_, ctx) ctx.state.is_due = true return { n = 1 } end } :to "out" """
    removal = "delete from _leat_numbers where name = 'diverged:first-firing'"
    cause = None

    def leave(self) -> None:
        with self.server() as s:
            send(s, "a", {})
            published(s, "n", 1)


class NewestRepeat(Entry):
    """A job that looks for a published record knows its time, and warns of a later equal one."""
    archive = "divergence"
    old_job = 'from "a" :select { "n" } :to "out"'
    job = old_job.replace(":select", ':where "old == nil" :select')
    removal = "delete from _leat_numbers where name = 'repeats-newest'"

    def after_backup(self, s: Server) -> None:
        send(s, "a", {"n": 1, "old": True})

    def leave(self) -> None:
        with self.server(self.old_job) as s:
            send(s, "a", {"n": 0})
            leat("backup", s.folder + "/backups", "--data", self.data)
            self.after_backup(s)
            s.terminate()
            leat("restore", s.folder + "/backups", "--job", "j", "--data", self.data)
        with self.server() as s:
            s.wait_job("j", lambda job: job["reason"] == "database-older")
            leat("outbox", "match", "j", "--reason", "x", "--data", self.data)
            s.wait_job("j", lambda job: job["records_in"] > 0 and job["lag"] == 0)
        assert self.sql("select 1 from _leat_repeats"), "the matching has ended"

    def check(self) -> None:
        with self.server() as s:
            s.produce("a", {"n": 1}, {"n": 2})
            assert published(s, "n", 2) == [0, 1, 2]
            assert "it has withheld 1 record with" in s.trace(), "there is no warning"


class OwnRepeats(NewestRepeat):
    """A job knows that the record which it looks for is a command to itself, and needs no match."""
    job = old_job = """local e = entity "e" { evolve = function() end }
e:command "make" { create = true, decide = function(_, _, ctx) ctx:event "Made" end }
e:command "stop" { decide = function(_, _, ctx) ctx:event "Stopped" end }
e:events() :process { timer = function() return { command = "stop" } end, on = function(v, ctx)
  if v.type == "Made" then ctx:deadline("due", ctx.time + 100) else ctx:cancel "due" end
end } :to "j.commands"
from "a" :to "out"
"""
    removal = "delete from _leat_numbers where name = 'repeats-own'"

    def after_backup(self, s: Server) -> None:
        s.produce("j.commands", {"command": "make", "id": "x"}, key="id")
        until("both events", lambda: len(s.consume("j.events")) == 2)

    def check(self) -> None:
        leat("restore", "--finish", "--accept", "--reason", "x", "--data", self.data)
        with self.server() as s:
            until("the matching ends", lambda: re.search("ended without|no match", s.trace()))
            assert "ended without 1 command" in s.trace(), s.trace()


class Senders(Entry):
    """A bulk retry selects a produced command, and leaves out a request."""
    archive = "senders"
    job = """local e = entity "e" { evolve = function() end, keep_results = "36500d" }
e:command "make" { create = true, decide = function() error "broken" end }
e:command "use" { decide = function() end }
"""
    removal = "update _leat_parked set reason = null"
    selected = 1, 1

    def leave(self) -> None:
        with self.server() as s:
            leat("send", "j", "make", "--data", self.data, code=1)
            send(s, "j.commands", {"command": "make", "user": "ann", "key": "k"},
                 {"command": "use", "id": "x"})

    def check(self) -> None:
        out = leat("dlq", "retry", "j", "--all", "--dry-run", "--json", "--data", self.data).out
        assert re.search('"records":%d,.*"left_out":%d,' % self.selected, out), out


class UnknownSenders(Senders):
    """Release 0.2.0 has written this archive. A bulk retry selects its two commands until the job
    has edition 4. Then neither is retried, and neither expires."""
    archive = "senders-0.2.0"
    head = 'job "j" { version = %d, edition = 4, errors = { limit = 3 } }\n'
    job = Senders.job.replace("36500d", "1d")
    removal = "update _leat_parked set reason = 'produced'"
    selected = 0, 2

    def check(self) -> None:
        self.sql("update _leat_parked set parked_at = 1")
        self.head = self.head.replace("limit = 3", "limit = 1")
        out = leat("dlq", "retry", "j", "--all", "--dry-run", "--json", "--data", self.data).out
        assert '"records":2,' in out, out
        with self.server() as s:
            reply = s.request("POST", "/v1/jobs/j/commands/use?wait=50000", {"id": "x"})
            assert reply.status == 404
        super().check()


class Refused(Senders):
    """The status has the last refusal of a produced command."""
    removal = "delete from _leat_numbers where name = 'entity:refused_result'"

    def check(self) -> None:
        with self.server() as s:
            assert "not_found" in s.wait_job("j", lambda j: j["refused_commands"])["refused_why"]


class RetriedRequest(Senders):
    """A failed request is kept from its last retry on, however long ago it was parked."""
    archive = "retried"
    removal = "update _leat_parked set next_at = 0"

    def leave(self) -> None:
        with self.server() as s:
            s.settled("j")
            leat("send", "j", "make", "--data", self.data, code=1)
            leat("dlq", "retry", "j", "1", "--data", self.data, code=None)
            until("the retry", lambda: self.sql("select tries from _leat_parked") == [(2,)])

    def check(self) -> None:
        self.sql("update _leat_parked set parked_at = parked_at - 40000 * 86400000")
        with self.server() as s:
            send(s, "j.commands", {"command": "use", "id": "x"})
        assert self.sql("select id from _leat_parked") == [(1,)]


class BirthTime(MissedRows):
    """The birth time in `backed-up` shows a copy that has no other sign."""
    archive = "copies"

    def leave(self) -> None:
        self.begin()
        self.in_app("update sqlite_sequence set seq = seq + 1")

    def remove(self) -> None:
        (self.data / "jobs/j/backed-up").write_text("")

    def check(self) -> None:
        (self.data / "jobs/j/backed-up").touch()
        super().check()


class UncheckedOutbox(BirthTime):
    """A marker makes an outbox check for lost rows after a restart."""

    def leave(self) -> None:
        super().leave()
        (self.data / "jobs/j/backed-up").unlink()
        self.in_app("alter table o rename to away")
        with self.server():
            until("the marker", lambda: list(self.data.glob("jobs/j/backed-up.*")))
        self.in_app("alter table away rename to o")
        super().remove()

    def remove(self) -> None:
        next(self.data.glob("jobs/j/backed-up.*")).unlink()


class JournalBlocks(Entry):
    """A replay repeats the commits and the rounds of deadlines that are packed into blocks."""
    archive = "journal"
    job = """from "a" :by "k" :process {
  on = function(_, ctx) ctx:deadline("due", ctx.time) end,
  timer = function(_, ctx) return { k = ctx.key } end,
} :into(table "fired" "k integer primary key")"""
    removal = "delete from _leat_journal where kind = 'commits'"

    def leave(self) -> None:
        with self.server(LEAT_FAIL="small_journal_blocks") as s:
            for k in range(40):
                send(s, "a", {"k": k})

    def check(self) -> None:
        assert self.sql("select 1 from _leat_meta where name = 'packed_rounds'")
        leat("replay", "j", "--exact", "--data", self.data)


class PausedCommit(Entry):
    """A replay knows that a commit had no memory for all of its due timers."""
    archive = "paused"
    job = """from "a" { time = "ts", idle = false } :by "k" :process {
  on = function(_, ctx) ctx:timer("t", ctx.time + 1) end,
  timer = function() return { pad = string.rep("x", 4000) } end } :to "out" """
    removal = "update _leat_journal set number = null where kind = 'silence'"

    def leave(self) -> None:
        s = self.server()
        s.args += ["--memory", "16MiB"]
        with s:
            send(s, "a", *({"k": k, "ts": T0} for k in range(400)), {"k": 0, "ts": T0 + 600_000})

    def check(self) -> None:
        leat("replay", "j", "--data", self.data)
        leat("replay", "j", "--exact", "--data", self.data, code=4)


class CorrectingCommit(Entry):
    """A replay knows that a commit has only published corrections."""
    archive = "correcting"
    rows = """local t = table "t" "k text primary key, n integer"
from "a" :into(t)
t:changes() :set { n = "n * %d" } :to "out" """
    job = rows % 10
    removal = "update _leat_journal set number = 1 where kind = 'silence' and number = 2"

    def leave(self) -> None:
        for job in self.rows % 1, self.job:
            with self.server(job) as s:
                send(s, "a", {"k": "x", "n": 1})

    def check(self) -> None:
        leat("replay", "j", "--exact", "--data", self.data)


class ZeroByteKeys(Entry):
    """A late write ends at the logged write of its key, also if that key has a zero byte."""
    archive = "history"
    job = """local a = from "a" { time = "ts", disorder = "1h", idle = false }
a:into(table "t" "k text primary key, n integer" { history = "36500d" })
a:into(table "u" "k text collate nocase primary key, n integer" { history = "36500d" })"""
    removal = "update _leat_history_writes set key = quote('a')"

    def leave(self) -> None:
        with self.server() as s:  # the second write changes nothing, so only the log has it
            send(s, "a", *({"k": "a\0b", "n": 1, "ts": T0 + ms} for ms in (0, 20)))

    def check(self) -> None:
        with self.server() as s:
            send(s, "a", {"k": "a\0b", "n": 2, "ts": T0 + 10})
        for table in "tu":
            found = self.sql(f"select valid_from - {T0}, n from {table}__history order by 1")
            assert found == [(0, 1), (10, 2), (20, 1)], found


class Erasures(Entry):
    """An erasure is pending, and a new version finds it in the header of its event."""
    archive = "erasures"
    job = """entity "e" { personal = { "email" } } :command "make" { create = true,
  params = { email = "text?" }, decide = function(c, s, ctx) ctx:event "Made"; ctx:erase() end }"""
    removal = "drop table _leat_erasures"

    def leave(self) -> None:
        with self.server() as s:
            s.settled("j")
            leat("send", "j", "make", "--data", self.data)

    def check(self) -> None:
        with self.server() as s:
            assert s.settled("j")["pending_erasures"] == 1
        rows = self.sql("select * from _leat_erasures")
        with self.server(version=2) as s:
            s.wait_job("j", lambda j: j["version"] == 2 and j["pending_erasures"] == 1)
        assert self.sql("select * from _leat_erasures", "2.db") == rows


class KeptRow(Entry):
    """A later purge knows what an earlier one has found, although the values are gone."""
    archive = "findings"
    job = """local e = entity "e" { personal = { "email" } }
e:command "make" { create = true, params = { email = "text", cc = "text" },
  decide = function(c, s, ctx) ctx:event("Made", c); ctx:erase() end }
local rows = e:events() :map(function(x) return { id = x.id, email = x.data.email } end)
rows:into(table "t" "id text primary key, email text")
from "a" :into(table "other" "id text primary key")
rows:map(function(row, ctx) assert(ctx.db.other:get "x") end)"""
    removal = "delete from _leat_meta where name = 'erasure_findings'"
    command: tuple[str, ...] = ("purge", "j", "--dry-run")
    expected = "table t:"

    def leave(self) -> None:
        with self.server() as s:
            send(s, "a", {"id": "x"})
            leat("send", "j", "make", '{"email": "ann@example.org", "cc": "ann@example.org"}',
                 "--data", self.data)
            leat("purge", "j", "--yes", "--data", self.data, code=4)

    def check(self) -> None:
        with self.server() as s:
            s.settled("j")
            done = leat(*self.command, "--data", self.data, code=None)
            assert self.expected in done.out + done.err, done


class KeptField(KeptRow):
    removal = "delete from _leat_numbers where name glob 'purge:stays:*'"
    expected = "data.cc"


class IncompleteTrial(KeptRow):
    removal = "delete from _leat_numbers where name = 'purge:failed_line'"
    expected = "trial j"


class PurgedPast(KeptRow):
    removal = "delete from _leat_numbers where name = 'purged_to'"
    command = ("replay", "j")
    expected = "A purge has changed the past"


class FormerOutputs(KeptRow):
    """A purge names a topic that only an earlier version has written."""
    archive = "former-outputs"
    job = KeptRow.job.split("local rows")[0]
    removal = "delete from _leat_meta where name = 'former_outputs'"
    expected = "output old"

    def leave(self) -> None:
        with self.server() as s:
            s.settled("j")
        self.sql("""insert into _leat_meta values ('former_outputs', '["j.events","old"]')""")


class PurgedSpool(Entry):
    """A job database from before the spool's purged deletions does not continue."""
    archive = "purged"
    file = "postgres.db"
    job = """from.table { postgres = "env:APP", table = "t" }
  :into(table "t" "id integer primary key")"""
    removal = "delete from notes where name = 'table t: purged'"

    def leave(self) -> None:
        with Postgres() as pg:
            app = pg.database()
            app.sql("create table t (id int primary key); insert into t values (1)")
            with self.server(APP=app.url) as s:
                until("the row is read", lambda: self.sql("select 1 from t"))
                app.sql("update t set id = 2")
                until("it is compacted",
                      lambda: self.sql("select 1 from lanes where trimmed = 4", self.file))
                s.terminate()
                self.sql("update records set time = time - 8 * 86400000", self.file)
                s.start()
                until("the purge", lambda: len(self.sql("select 1 from latest", self.file)) == 1)

    def check(self) -> None:
        self.sql("update _leat_offsets set next = 2")
        with self.server(APP=f"host={self.data}") as s:
            until("the job stops, or reads", lambda: "purged" in s.job("j")["why"]
                  or self.sql("select 1 from _leat_offsets where next > 2"))
            assert "has purged the deletions" in s.job("j")["why"]


class Landmark(Entry):
    """A spool knows a transaction that a restored PostgreSQL lacks."""
    archive = "histories"
    file = "postgres.db"
    outbox = """from.outbox { name = "o", postgres = "env:APP", table = "o", %s }
  :by "id" :aggregate { n = count() } :into "t" """
    job, note = outbox % "", "landmark"
    removal = "update notes set text = '' where name = 'landmark'"
    table = OutboxIds.table + "; alter table o add xid xid8 not null default pg_current_xact_id()"

    def advance(self, app: Session, scale: int) -> None:
        """Uses up WAL and transaction ids, more than the versions of PostgreSQL differ in."""
        app.sql(f"select pg_logical_emit_message(false, '', repeat('x', {scale} * 8000000))")
        for _ in range(scale * 300):
            app.sql("select pg_current_xact_id()")

    def read_two_rows(self, s: Server, app: Session) -> None:
        until("the row is deleted", lambda: not app.sql("select 1 from o"))
        app.sql("insert into o (id) values ('e2')")
        until("the row is deleted", lambda: not app.sql("select 1 from o"))
        s.terminate()

    def leave(self) -> None:
        with Postgres() as pg:
            app = pg.database()
            app.sql(self.table)
            self.advance(app, 1)
            with self.server(APP=app.url) as s:
                self.read_two_rows(s, app)

    def check(self) -> None:
        # The archive has no PostgreSQL, so its notes go into the spool of a job that reads another.
        notes = self.sql(f"select name, text from notes where name in ('lsn', '{self.note}')",
                         self.file)
        shutil.rmtree(self.data)
        with Postgres() as pg:
            app = pg.database()
            app.sql(self.table)
            with self.server(APP=app.url) as s:
                self.read_two_rows(s, app)
                for name, text in notes:
                    self.sql(f"update notes set text = '{text}' where name = '{name}'", self.file)
                self.advance(app, 2)
                app.sql("insert into o (id) values ('e3')")
                s.start()
                job = s.wait_job(
                    "j", lambda j: j["state"] == "stopped" or not app.sql("select 1 from o"))
                assert "has gone back" in (job["why"] or ""), job


class RolledBack(Landmark):
    """A spool knows ids that its polls have rolled back, and a restored PostgreSQL has not."""
    job, note = Landmark.outbox % 'by = "polling"', "rolled back"
    removal = "update notes set text = '' where name = 'rolled back'"


class AlteredValues(Entry):
    """A job's results stay marked after its schema has replaced an enum symbol."""
    archive = "doubts"
    job = """from "a" { schema = "a-value" } :by "st" :aggregate { n = count() } :into "t" """
    removal = "delete from _leat_numbers where name = 'altered a'"

    def leave(self) -> None:
        old, new = (record(st={"type": "enum", "name": "St", "symbols": symbols, "default": "NEW"})
                    for symbols in (["NEW"], ["NEW", "PAID"]))
        with Server(data=str(self.data), settings=FOREVER) as s:
            Registry(s.registry).register("a-value", old)
        with self.server() as s, s.connect() as c:
            s.settled("j")
            value = framed(Registry(s.registry).register("a-value", new),
                           encode(new, {"st": "PAID"}))
            assert c.produce("a", 0, batch([(None, value)]))[0] == 0
            s.wait_job("j", lambda job: "incomplete" in job)

    def check(self) -> None:
        with self.server() as s:
            s.settled("j")
            said = leat("plan", s.args[-1], "--json", "--data", self.data, code=None).out
            assert "in 1 record of topic a" in said, said


class JoinedTime(Entry):
    """A temporal join counts a version as late that an earlier run has stopped waiting for."""
    archive = "doubts"
    job = """local o = { time = "at", idle = false }
local t = table "t" "id integer primary key, n integer" { history = "36500d" }
from("a", o) :into(t)
from("b", o) :join(t, { on = "id", as = "t", at = "$time", wait = "5m" }) :select { "t.n" }
  :to "out" """
    removal = "delete from _leat_numbers where name glob 'joined:*'"

    def leave(self) -> None:
        with self.server() as s:
            send(s, "a", {"id": 1, "n": 1, "at": T0}, {"id": 1, "n": 3, "at": T0 + 20000})
            send(s, "b", {"id": 1, "at": T0 + 10000})
            published(s, "n", 1)

    def check(self) -> None:
        with self.server() as s:
            send(s, "a", {"id": 1, "n": 2, "at": T0 + 5000})
        assert self.sql("select 1 from _leat_numbers where name glob 'late:*' and value = 1")


class UnappliedErasures(Erasures):
    """A restored directory is not served after the loss of a job's list of erasures."""
    archive = "doubts"

    def leave(self) -> None:
        with self.server() as s:
            s.settled("j")
            leat("backup", s.folder + "/backups", "--data", self.data)
            leat("send", "j", "make", "--data", self.data)
            erasures = s.file("list", leat("purge", "j", "--export", "--data", self.data).out)
            s.terminate()
            shutil.rmtree(self.data)
            leat("restore", s.folder + "/backups", "--erasures", erasures, "--data", self.data)

    def remove(self) -> None:
        (self.data / "unapplied-erasures.j").unlink()

    def check(self) -> None:
        shutil.rmtree(self.data / "jobs/j")
        with closing(self.server()) as s:
            s.launch()
            until("it ends, or serves",
                  lambda: not s.is_running() or Path(s.folder, "ready").exists())
            assert "erasures of job j has been deleted" in s.trace(), s.trace()


class Anchor(Entry):
    """A job knows an older record of an external topic, which differs although the last does not.
    librdkafka must be older than 2.3 to write this."""
    archive = "doubts"
    job = """from "a" :into(table "t" "n integer primary key")"""
    removal = "delete from _leat_numbers where name glob 'anchor *'"

    def cluster(self) -> Server:
        return Server(data=str(self.data / "cluster"), settings=FOREVER)

    def reader(self, cluster: Server) -> Server:
        s = Server("--kafka", cluster.address, data=str(self.data / "job"))
        s.args.append(s.file("job.lua", HEAD % 1 + self.job))
        return s

    def sql(self, statement: str, file: str = "1.db") -> list[tuple[object, ...]]:
        with closing(sqlite3.connect(self.data / "job/jobs/j" / file)) as db, db:
            return db.execute(statement).fetchall()

    def append(self, cluster: Server, n: int) -> None:
        with cluster.connect() as c:
            assert c.produce("a", 0, batch([(None, b'{"n":%d}' % n)], timestamp=T0))[0] == 0

    def leave(self) -> None:
        self.data.mkdir()
        with self.cluster() as cluster, self.reader(cluster) as s:
            s.settled("j")
            for n in (1, 2):
                self.append(cluster, n)
                until("the row is stored", partial(self.sql, f"select 1 from t where n = {n}"))
            s.terminate()
            cluster.leat("topics", "delete", "a")
            cluster.terminate()
            cluster.start()
            for n in (3, 2):
                self.append(cluster, n)
        assert self.sql("select 1 from _leat_numbers where name glob 'anchor o*' and value = 0")

    def check(self) -> None:
        with self.cluster() as cluster, self.reader(cluster) as s:
            def stops_before(n: int, rows: str) -> bool:
                why = "not the log that the job has read"
                self.append(cluster, n)
                job = s.wait_job(
                    "j", lambda j: why in j["why"] or self.sql(f"select 1 from {rows}"))
                return why in job["why"]

            # The job reads during an audit, but stores a later anchor only when none is pending.
            assert (stops_before(4, "_leat_numbers where name glob 'anchor o*' and value > 0")
                    or stops_before(5, "t where n = 5")), "the job reads the replaced log"


class ZoneRules(Entry):
    """A view is built again if, and only if, a time zone in its data has other rules."""
    archive = "zones"
    job = """from "a" :into(table "t" "id integer primary key, opens text")
view "v" "select id, cast(opens as time) as at from t" { materialized = true, key = "id" }"""
    removal = "delete from _leat_meta where name = 'zone:Test/Zone'"

    def with_offset(self, hours: int) -> Server:
        """Writes a zone whose offset changes from 0 in 2001. No tz database can update it."""
        s = self.server()
        s.env["TZDIR"] = s.folder
        head = b"TZif2" + bytes(15) + struct.pack(">6I", 0, 0, 0, 1, 2, 4)
        types = struct.pack(">BiBBiBB4s", 1, 0, 0, 0, hours * 3600, 0, 0, b"TST")
        blocks = b"".join(head + (10**9).to_bytes(size, "big") + types for size in (4, 8))
        Path(s.folder, "Test").mkdir()
        Path(s.folder, "Test/Zone").write_bytes(blocks + b"\nTST-%d\n" % hours)
        return s

    def leave(self) -> None:
        with self.with_offset(1) as s:
            send(s, "a", {"id": 1, "opens": "2026-01-01 Test/Zone"})

    def remove(self) -> None:
        # Under another SQLite, the first start repairs the view, which writes the entry again.
        with self.with_offset(1) as s:
            s.settled("j")
        super().remove()

    def check(self) -> None:
        for hours in 1, 2:
            with self.with_offset(hours) as s:
                s.settled("j")
                assert self.sql("select at from v") == [(T0 - hours * 3600000,)], "old rules apply"
                assert ("has new rules" in s.trace()) == (hours == 2), s.trace()


class KeptValue(Entry):
    """A replay knows which of two results of a :flatmap was skipped in an earlier version."""
    archive = "kept"
    file = "2.db"
    version = 2
    job = """from "a" :by "'x'" :flatmap(function() return { { n = 1 }, { n = 200 } } end) :sort()
  :map(function(v) assert(v.n < 1000) return v end) :into(table "t" "n integer primary key")"""
    # What remains is the method without the flag for a hash, and no class.
    removal = "update _leat_journal set content = x'0200' where kind = 'keep'"

    def leave(self) -> None:
        with self.server(self.job.replace("1000", "10"), 1) as s:
            send(s, "a", {})
            s.wait_job("j", lambda job: job["parked"] == 1)
            leat("dlq", "skip", "j", "1", "--reason", "x", "--data", self.data)
            s.settled("j")
            s.file("job.lua", HEAD % 2 + self.job)
            leat("switch", "j", "--accept", "--data", self.data)

    def check(self) -> None:
        done = leat("replay", "j", "--exact", "--data", self.data, code=None)
        assert "reproduces its stored rows" in done.out, done


class FiredTimer(Entry):
    """A record is late because an earlier run has fired a timer that it could have changed."""
    archive = "horizons"
    source = 'local a = from "a" { time = "at", idle = false } :by "id"\n'
    job = source + """a:process { timer = function() return {} end,
  on = function(_, ctx) ctx:timer("t", ctx.time + dur "10m") end } :to "out" """
    removal = "delete from _leat_numbers where name glob 'emitted:*'"
    earlier, late = "a0 b12", "a5"

    def send(self, s: Server, records: str) -> None:
        """Sends records with a key and a time in minutes, such as "a5". A capital is marked."""
        send(s, "a", *({"id": x[0].lower(), "at": T0 + int(x[1:]) * 60000, "marked": x[0].isupper()}
                       for x in records.split()))

    def leave(self) -> None:
        with self.server() as s:
            self.send(s, self.earlier)
            assert s.job("j")["late"] == 0

    def check(self) -> None:
        with self.server() as s:
            self.send(s, self.late)
        assert self.sql("select count(*) from _leat_late") == [(1,)], "the record is not late"


class OldestState(FiredTimer):
    """A record is late because its key's state has expired."""
    job = FiredTimer.source + 'a:lag({ before = "at" }, { ttl = "10m" }) :to "out"'
    removal = "delete from _leat_numbers where name glob 'oldest:*'"


class RenewedState(OldestState):
    """A record is late because its key's state has expired and begun again."""
    removal = "delete from _leat_numbers where name glob 'renewed:*'"
    earlier = "a0 a12"


class OldestPartner(FiredTimer):
    """A record is late because its partner on the right side of a join has expired."""
    job = FiredTimer.source + """a:where "not marked"
  :join(a:where "marked", { as = "r", within = { "-10m", "10m" } }) :to "out" """
    removal = "delete from _leat_numbers where name glob 'oldest-right:*'"
    earlier, late = "A0 B12", "a9"


class ExpiredRow(FiredTimer):
    """A lookup is late because it misses a row that a table's ttl has deleted."""
    job = FiredTimer.source + """local r = table "r" "id text primary key, at time"
  { ttl = "10m after at" }
a:where "not marked" :into(r)
a:where "marked" :join(r, { on = "id", as = "r" }) :to "out" """
    removal = "delete from _leat_numbers where name glob 'rows-expired:*'"
    late = "A5"


class ProcessedSample(FiredTimer):
    """The slot of a sample shows that its late record was processed."""
    removal = "update _leat_late set slot = slot % 100"

    def leave(self) -> None:
        with self.server() as s:
            self.send(s, f"{self.earlier} {self.late}")

    def check(self) -> None:
        with self.server() as s:
            s.settled("j")
            found = s.get("/v1/jobs/j/late").json["items"]
            assert [(x["offset"], x["outcome"]) for x in found] == [(2, "processed")], found


class UncheckedLate(ProcessedSample):
    """The status counts a late record that the checks of edition 4 leave out."""
    removal = "delete from _leat_numbers where name = 'late-unchecked'"

    def check(self) -> None:
        with self.server() as s:
            assert s.settled("j")["late"] == 1, "it is not counted"


class KeepsParked(Entry):
    """A build that has kept the running version's parked records does not start over."""
    archive = "kept"
    file = "2.db"
    rows = """from "a" :map(function(v) assert(v.n < %d) return v end) :to "out" """
    version, job = 2, rows % 1000
    removal = "delete from _leat_numbers where name = 'compared:keeps-parked'"

    def leave(self) -> None:
        with self.server(self.rows % 10, 1) as s:
            send(s, "a", {"n": 1}, {"n": 200})
            s.file("job.lua", HEAD % 2 + self.job)
            leat("switch", "j", "--hold", "--data", self.data, code=None)
        assert self.sql("select tries from _leat_parked", self.file) == [(0,)]

    def check(self) -> None:
        with self.server() as s:
            leat("switch", "j", "--accept", "--data", self.data)
            assert published(s, "n", 200) == [1, 200]
            assert "an earlier release has begun the build" not in s.trace(), s.trace()


class TimeFields(Entry):
    """The stored rows of a captured table have times, which are not ordered as strings."""
    archive = "snapshots"
    file = "postgres.db"
    head = HEAD.replace("edition = 4", "edition = 5")
    job = """from.table { postgres = "env:APP", table = "t" }
  :by "'x'" :aggregate { last = max "at" } :into "t" """
    # Without the note, the job would wait for PostgreSQL to name the types.
    removal = """update notes set text = replace(text, '["at"]', '') where name = 'time fields 1'"""

    def leave(self) -> None:
        with Postgres() as pg:
            app = pg.database()
            app.sql("""create table t (id int primary key, at timestamptz);
                insert into t values (1, '2026-01-01 10:00Z'), (2, '2026-01-01 10:00:00.5Z')""")
            for commit in range(1, 10):  # until the spool has the rows, which the job has not read
                fail = f"pg_after_commit=kill@{commit}"
                with closing(self.server(APP=app.url, LEAT_FAIL=fail)) as s:
                    s.launch()
                    assert s.process.wait(60) == -signal.SIGKILL
                if self.sql("select 1 from records", self.file):
                    break
        assert not self.sql("select 1 from t")

    def check(self) -> None:
        with self.server(APP=f"host={self.data}"):
            until("both are read", lambda: self.sql("select 1 from _leat_offsets where next = 3"))
        assert self.sql("select last from t") == [("2026-01-01T10:00:00.500000Z",)]


class MissedChanges(Entry):
    """A captured table's next snapshot reports the changes that were lost with a slot."""
    archive = "snapshots"
    file = "postgres.db"
    job = """from.table { postgres = "env:APP", table = "t" } :to "out" """
    table = "create table t (id int primary key, n int); insert into t values (1, 0)"
    note = "table t: gap"
    removal = "update notes set text = '' where name = 'table t: gap'"
    fail = "pg_first_row=kill@1"

    def read_and_stop(self, s: Server, app: Session) -> None:
        published(s, "n", 0)
        s.terminate()
        until("the slot is free",
              lambda: not app.sql("select from pg_replication_slots where active"))

    def leave(self) -> None:
        with Postgres() as pg:
            app = pg.database()
            app.sql(self.table)
            with self.server(APP=app.url) as s:
                self.read_and_stop(s, app)
            app.sql("select pg_drop_replication_slot(slot_name) from pg_replication_slots")
            with closing(self.server(APP=app.url, LEAT_FAIL=self.fail)) as s:
                s.launch()
                until("the note is stored", self.stored_note)

    def stored_note(self) -> object:
        return self.sql(f"select max(text) from notes where name = '{self.note}'", self.file)[0][0]

    def check(self) -> None:
        # The archive has no PostgreSQL, so its note goes into the spool of a job on another.
        text = self.stored_note()
        shutil.rmtree(self.data)
        with Postgres() as pg:
            app = pg.database()
            app.sql(self.table)
            with self.server(APP=app.url) as s:
                self.read_and_stop(s, app)
                self.sql(f"update notes set text = '{text}' where name = '{self.note}'", self.file)
                app.sql("alter table t add more int default 7")
                s.start()
                until("the snapshot", lambda: s.consume("out")[-1].get("more") == 7)
        assert self.sql("select 1 from _leat_numbers where name glob 'missed *'"), "none is lost"


class LostChanges(MissedChanges):
    """A spool knows up to which version of the job a captured table has missed changes."""
    note = "table t: lost rows"
    removal = "update notes set text = '' where name = 'table t: lost rows'"
    fail = ""


class SnapshotEnd(MissedChanges):
    """A job applies a snapshot in one commit with the changes that precede it."""
    head = HEAD.replace(" }", ", commit = { records = 1 } }")
    job = """from.table { postgres = "env:APP", table = "t" }
  :into(table "t" "id integer primary key, n integer")
view "v" "select id, n from t" { materialized = true, key = "id" } :changes() :to "out" """
    note = "table t: snapshot"
    removal = "update notes set text = '' where name = 'table t: snapshot'"

    def leave(self) -> None:
        with Postgres() as pg:
            app = pg.database()
            app.sql(self.table)
            with self.server(APP=app.url) as s:
                self.read_and_stop(s, app)
            app.sql("update t set n = 1")
            app.sql("alter table t alter n type bigint using 2")
            with closing(self.server(APP=app.url, LEAT_FAIL="pg_after_commit=kill@4")) as s:
                s.launch()
                assert s.process.wait(60) == -signal.SIGKILL
        assert str(self.stored_note()).split()[1] == "4", self.stored_note()
        assert self.sql("select n from t") == [(0,)]

    def check(self) -> None:
        with self.server(APP=f"host={self.data}") as s:
            assert published(s, "n", 2) == [0, 2], "half a migration is published"


WITHOUT_POSTGRES = (Floor, KeyKinds, KeySpellings, VanishedFields, SharedSchema, Corrections,
                    Identified, FormerShards, MissedRows, ByRow, ReplacedInput,
                    ViewCorrections, MutedTimer, FiredInShadow, RestoreDecision,
                    MutedWindow, MigratedGaps, SkippedRecord, DivergedPosition, EarlierDivergence,
                    LateByClock, FirstFiring, NewestRepeat, OwnRepeats, GoneRecords,
                    MigratedGoneRecords, UnreadOffsets, Senders, UnknownSenders, Refused,
                    RetriedRequest, BirthTime, UncheckedOutbox, Backfill, DuplicateKey,
                    JournalBlocks, PausedCommit, Erasures, KeptRow, KeptField, IncompleteTrial,
                    PurgedPast, FormerOutputs, ZeroByteKeys, AlteredValues, JoinedTime,
                    UnappliedErasures, Anchor, ZoneRules, CorrectingCommit, KeptValue, FiredTimer,
                    OldestState, RenewedState, OldestPartner, ExpiredRow, ProcessedSample,
                    UncheckedLate, KeepsParked)


def check(archive: Path, kind: type[Entry], without_entry: bool = False) -> None:
    with tempfile.TemporaryDirectory() as folder, tarfile.open(archive) as tar:
        tar.extractall(folder)
        entry = kind(folder)
        if without_entry:
            entry.remove()
        entry.check()


def make(name: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        for kind in (*WITHOUT_POSTGRES, SpentRequests, OutboxIds, LostRows, IdSample, IdRanges,
                     PurgedSpool, Landmark, RolledBack, TimeFields, MissedChanges, LostChanges,
                     SnapshotEnd):
            if kind.archive == name:
                kind(folder).leave()
        pack(folder, f"entries-{name}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make(sys.argv[2])
