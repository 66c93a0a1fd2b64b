#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests a job's database as other programs see it: the link current.db, a program that keeps an
old version open, and one that writes. The test's own process is that program."""

import contextlib
import ctypes
import json
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import runner
from tests.support.cluster import Cluster
from tests.support.erasure import purge
from tests.support.server import ROOT, Result, Server, binary, leat, until

LANDLOCK_CREATE_RULESET = 444
HAS_LANDLOCK = ctypes.CDLL(None).syscall(LANDLOCK_CREATE_RULESET, None, 0, 1) > 0
JOB = """job "people" { version = %d, edition = 4, %s }
from "in" :into(table "t" [[ id text primary key ]])
table "h" [[ id text primary key ]] { history = "1d" }
query "n" { sql = "select count(*) as n from t", merge = "select sum(n) as n from rows" }
"""
AUTOMATIC = """job "people" { edition = 5 }
from "in" :where "id ~= '%s'" :into(table "t" [[ id text primary key ]])
query "n" { sql = "select count(*) as n from t" }
"""
THIS_PROCESS = f"process {os.getpid()} ("


def run(server: Server, *args: str, code: int | None = 0) -> Result:
    done: Result = leat(*args, "--data", server.data, code=code)
    return done


def link(server: Server, instance: str = "people") -> Path:
    return Path(server.data, "jobs", instance, "current.db")


def target(server: Server, instance: str = "people") -> str | None:
    try:
        return os.readlink(link(server, instance))
    except OSError:
        return None


def pending(server: Server) -> list[str]:
    return [path.name for path in link(server).parent.glob("*.deleted.*")]


def send(server: Server, *ids: str) -> None:
    headers = {"Leat-Min-Position": server.produce("in", *({"id": i} for i in ids), key="id")}
    until(server.trace, lambda: server.get("/q/people/n", headers).status == 200)


def ids(db: sqlite3.Connection) -> list[str]:
    return [row[0] for row in db.execute("select id from t order by id").fetchall()]


def read(path: Path) -> list[str]:
    with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
        return ids(db)


def switch(server: Server, version: int, more: str = "") -> None:
    server.file("people.lua", JOB % (version, more))
    run(server, "switch", "people")


class Case(unittest.TestCase):
    def start(self, code: str = JOB % (1, ""), *args: str, fail: str = "",
              settings: str = "") -> Server:
        server = Server("--topic", "in=2", *args, env={"LEAT_FAIL": fail},
                        settings=f"return {{ {settings} }}")
        server.args.append(server.file("people.lua", code))
        self.enterContext(server)
        send(server, "a")
        return server

    def keep_open(self, server: Server, options: str = "mode=ro") -> sqlite3.Connection:
        db = sqlite3.connect(f"file:{link(server)}?{options}", uri=True, isolation_level=None)
        self.addCleanup(db.close)
        self.assertEqual(ids(db), ["a"])
        return db

    def assert_emptied(self, db: sqlite3.Connection) -> None:
        self.assertRaisesRegex(sqlite3.OperationalError, "no such table", ids, db)


class Link(Case):
    def test_it_follows_a_switch_and_a_rollback_but_no_build(self) -> None:
        server = self.start(settings="landlock = true" if HAS_LANDLOCK else "")
        server.file("people.lua", JOB % (2, ""))
        run(server, "switch", "people", "--hold", code=None)
        self.assertEqual(target(server), "1.db")
        run(server, "switch", "people")
        send(server, "b")
        self.assertEqual(f"current.db -> {target(server)}\n",
                         (ROOT / "tests/golden/current-link-1.txt").read_text())
        self.assertEqual(read(link(server)), ["a", "b"])
        run(server, "rollback", "people")
        send(server, "c")
        self.assertEqual((target(server), read(link(server))), ("1.db", ["a", "b", "c"]))

    def test_it_follows_automatic_versions(self) -> None:
        server = self.start(AUTOMATIC % "x")
        db = self.keep_open(server)
        for dropped, rows in ("a", []), ("y", ["a"]):
            server.file("people.lua", AUTOMATIC % dropped)
            run(server, "reload", "people", code=None)
            until(server.trace, lambda r=rows: read(link(server)) == r)
        until("the first version is deleted", lambda: not pending(server)
              and not link(server).with_name("1.db").exists())
        self.assert_emptied(db)

    def test_each_shard_has_its_own(self) -> None:
        sharded = 'shards = "by key"'
        server = self.start(JOB % (1, sharded), "--shards", "people=2")
        switch(server, 2, sharded)
        until("both have switched",
              lambda: [target(server, f"people/{i}of2") for i in (0, 1)] == ["2.db", "2.db"])
        self.assertFalse(os.path.lexists(link(server)))

    def test_a_start_repairs_it_after_a_crash_even_without_the_job(self) -> None:
        server = self.start(fail="roles_renamed=kill#runs2")
        server.file("people.lua", JOB % (2, ""))
        run(server, "switch", "people", code=None)
        until("the crash", lambda: not server.is_running())
        self.assertEqual(target(server), "1.db")
        self.assertIn("current.db", run(server, "verify").out)
        server.env, server.args = {}, server.args[:-1]
        server.start()
        until("the repair", lambda: target(server) == "2.db")
        self.assertNotIn("current.db", run(server, "verify").out)

    def test_a_copied_directory_starts_with_or_without_links(self) -> None:
        server = self.start()
        server.terminate()
        for name, options in ("links", "-r"), ("files", "-rL"), ("none", "-r"):
            copy = f"{server.folder}/{name}"
            subprocess.run(["cp", options, server.data, copy], check=True)
            server.data = copy
            if name == "none":  # as from an earlier release, or from `rsync -r`
                link(server).unlink()
            self.assertEqual("current.db" in run(server, "verify").out, name == "files")
            if name == "files":
                self.assertEqual(read(link(server)), ["a"])
            server.start()
            self.assertEqual(target(server), "1.db")
            self.assertEqual(list(link(server).parent.glob("current.db?*")), [])
            server.terminate()

    def test_nothing_counts_it_and_a_restore_creates_it(self) -> None:
        server = self.start()
        switch(server, 2)
        storage = server.request("GET", "/v1/jobs/people/storage").json
        self.assertNotIn("current.db", str(storage))
        self.assertEqual([part["name"] for part in storage["parts"] if "version" in part["kind"]],
                         ["1.db"])
        self.assertIn("3 databases", run(server, "verify").out)
        vault = Path(server.folder, "vault")
        run(server, "backup", str(vault))
        manifests = "".join(path.read_text() for path in vault.glob("backups/*"))
        self.assertEqual(("2.db" in manifests, "current.db" in manifests), (True, False))
        server.terminate()
        run(server, "restore", str(vault), "--job", "people")
        self.assertEqual((target(server), read(link(server))), ("2.db", ["a"]))
        shutil.rmtree(server.data)
        run(server, "restore", str(vault))
        self.assertEqual((target(server), read(link(server))), ("2.db", ["a"]))

    def test_a_backup_follows_no_link_to_another_users_files(self) -> None:
        server = self.start()
        server.terminate()
        job, moved = link(server).parent, Path(server.folder, "other-disk")
        job.symlink_to(job.rename(moved))
        vault = Path(server.folder, "vault")
        run(server, "backup", str(vault))
        self.assertIn("people/1.db", "".join(p.read_text() for p in vault.glob("backups/*")))
        if os.geteuid() == 0:
            (job / "notes").symlink_to(server.file("notes", "not the server's"))
            os.lchown(job / "notes", 12345, 12345)
            self.assertIn("people/notes is a symbolic link",
                          run(server, "backup", str(vault), code=1).err)
            (job / "notes").unlink()
            os.lchown(job, 12345, 12345)
            self.assertIn("people is a symbolic link",
                          run(server, "backup", str(vault), code=1).err)

    def test_a_directory_without_versions_has_none(self) -> None:
        server = self.start()
        server.terminate()
        link(server).with_name("versions").unlink()
        server.args.pop()
        server.start()
        until("the link is gone", lambda: not os.path.lexists(link(server)))

    def test_a_retired_job_has_none(self) -> None:
        server = self.start()
        run(server, "retire", "people")
        until("the link is gone", lambda: not os.path.lexists(link(server)))
        run(server, "reload", "people")
        until("the link is back", lambda: target(server) == "1.db")


class OpenFiles(Case):
    def test_an_expired_version_is_emptied_but_not_a_hard_link_to_one(self) -> None:
        server = self.start()
        db = self.keep_open(server)
        expires = 'rebuild = { keep = "0s" }'
        switch(server, 2, expires)
        until("1.db is deleted",
              lambda: not link(server).with_name("1.db").exists() and not pending(server))
        self.assert_emptied(db)
        db = self.keep_open(server)
        os.link(link(server).with_name("2.db"), Path(server.folder, "mine.db"))
        switch(server, 3, expires)
        until("2.db is deleted",
              lambda: not link(server).with_name("2.db").exists() and not pending(server))
        self.assertEqual(ids(db), ["a"])

    def test_the_status_names_a_program_that_reads_frozen_rows(self) -> None:
        server = self.start()
        db = self.keep_open(server)
        switch(server, 2)
        until(server.trace, lambda: "old-version-open" in server.get("/status").body)
        self.assertIn(THIS_PROCESS, server.get("/status").body)
        db.close()
        until(server.trace, lambda: "old-version-open" not in server.get("/status").body)

    def test_a_running_backup_causes_no_warning_and_keeps_a_deleted_version(self) -> None:
        server = self.start(settings="landlock = true" if HAS_LANDLOCK else "")
        vault, restored = f"{server.folder}/vault", f"{server.folder}/restored"
        backup = subprocess.Popen([binary(), "backup", vault, "--data", server.data],
                                  env={**os.environ, "LEAT_FAIL": "backup_held=stop"},
                                  stdout=subprocess.DEVNULL)
        self.addCleanup(backup.wait)
        self.addCleanup(backup.kill)
        os.waitpid(backup.pid, os.WUNTRACED)
        switch(server, 2)
        self.keep_open(server)
        switch(server, 3)
        # The warning names the oldest version that a program has open.
        until(server.trace, lambda: "old-version-open" in server.get("/status").body)
        self.assertIn("2.db open", server.get("/status").body)
        switch(server, 4, 'rebuild = { keep = "0s" }')
        until("1.db is deleted", lambda: "deleted the database of version 1" in server.trace())
        backup.send_signal(signal.SIGCONT)
        self.assertEqual(backup.wait(), 0)
        leat("restore", vault, "--data", restored)
        self.assertEqual(read(Path(restored, "jobs/people/current.db")), ["a"])

    def purge_beside_a_program(self, fail: str) -> tuple[sqlite3.Connection, Any]:
        server = self.start(fail=fail)
        db = self.keep_open(server)
        switch(server, 2)
        return db, purge(server)

    def test_a_purge_empties_the_file_and_names_the_program(self) -> None:
        db, report = self.purge_beside_a_program("")
        self.assert_emptied(db)
        note, = (note for note in report["not_reached"] if note["kind"] == "open-file")
        self.assertEqual(note["name"], "jobs/people/1.db")
        self.assertIn(THIS_PROCESS, note["advice"])

    def test_control_an_unlinked_file_keeps_its_rows(self) -> None:
        db, _ = self.purge_beside_a_program("deletion_only_unlinks")
        self.assertEqual(ids(db), ["a"])

    def test_a_purge_waits_for_a_transaction_even_across_a_crash(self) -> None:
        def waits(text: str) -> None:
            until(server.trace, lambda: text in server.request("GET", "/v1/jobs/people/purge").body)
            self.assertIn(THIS_PROCESS, run(server, "purge", "people", "--status", code=None).out)

        server = self.start()
        old = self.keep_open(server)
        switch(server, 2)
        new = self.keep_open(server)
        for db in old, new:
            db.execute("begin")
            ids(db)
        send(server, "b")
        purge(server, "--no-wait", code=None)
        waits("holds the write-ahead log")
        new.execute("commit")
        waits("can still read the deleted database")
        wal, = link(server).parent.glob("*.deleted.*-wal")
        size = wal.stat().st_size
        server.kill()
        server.start()
        waits("can still read the deleted database")
        self.assertEqual(wal.stat().st_size, size)  # the attempts write nothing
        run(server, "backup", f"{server.folder}/vault")
        self.assertEqual(ids(old), ["a"])
        old.execute("commit")
        self.assert_emptied(old)
        report = json.loads(run(server, "purge", "people", "--status", "--follow", "--json").out)
        self.assertEqual((report["state"], pending(server), ids(new)), ("done", [], ["a", "b"]))

    def test_a_purge_empties_a_file_that_is_read_without_locks(self) -> None:
        server = self.start()
        server.terminate()
        db = self.keep_open(server, "immutable=1")
        server.start()
        switch(server, 2)
        purge(server)
        db.execute("pragma shrink_memory")
        self.assertRaises(sqlite3.DatabaseError, ids, db)

    def test_a_purge_empties_what_a_restore_has_replaced(self) -> None:
        server = self.start()
        run(server, "backup", f"{server.folder}/vault")
        db = self.keep_open(server)
        server.terminate()
        run(server, "restore", f"{server.folder}/vault", "--job", "people")
        server.start()
        self.assertEqual(ids(db), ["a"])
        purge(server)
        self.assert_emptied(db)


class Writers(Case):
    def write(self, server: Server, script: str, record: str) -> str:
        """Returns why the job stops at its next record."""
        with contextlib.closing(sqlite3.connect(link(server), timeout=60)) as db:
            db.executescript(script)
        server.produce("in", {"id": record})
        return str(server.wait_job("people", lambda job: job["state"] == "stopped")["why"])

    def test_the_message_names_backups_and_a_reload_continues(self) -> None:
        server = self.start()
        count = "insert into _litestream_seq values (1, 1) on conflict do update set seq = seq + 1"
        create = """create table _litestream_seq (id integer primary key, seq integer);
                    create table _litestream_lock (id integer);"""
        for script, record in (create + count, "b"), (count, "c"):
            why = self.write(server, script, record)
            for words in "Litestream", "`leat backup`", "`leat reload`":
                self.assertIn(words, why)
            run(server, "reload", "people")
            until(server.trace, lambda r=record: r in read(link(server)))
        switch(server, 2)
        self.assertEqual(read(link(server)), ["a", "b", "c"])


class Replicated(Case):
    def test_only_the_owner_has_the_link_and_empties_a_deleted_version(self) -> None:
        def only_on(owner: Server) -> None:
            wanted = ["2.db" if node is owner else None for node in cluster.nodes]
            until(cluster.traces, lambda: [target(node) for node in cluster.nodes] == wanted)

        cluster = self.enterContext(Cluster("--topic", "in=1", jobs={"people.lua": JOB % (1, "")}))
        first = cluster.leader()
        send(first, "a")
        until(cluster.traces, lambda: target(first) == "1.db")
        db = self.keep_open(first)
        switch(first, 2)
        only_on(first)
        purge(first)
        self.assert_emptied(db)
        second = cluster.followers()[0]
        cluster.hand_over(second)
        only_on(second)
        send(second, "b")
        self.assertEqual(read(link(second)), ["a", "b"])
        for node in cluster.nodes:
            self.assertEqual(list(link(node).parent.glob("current.db?*")), [])
            self.assertNotIn("damaged", node.trace())


if __name__ == "__main__":
    runner.main()
