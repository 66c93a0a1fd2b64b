#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Fault injection for materialized views on real servers: kills, rebuilds and failovers.

One job has many views, publishes their changes, and commits every few records. After each kill,
the views in a copy of its file must equal their plain SQL. In the end they must also equal those of
a model in Python's SQLite, and so must the topics when they are folded by key.

LEAT_LONG=1 takes more views and more kills. LEAT_SEED chooses the views and the writes.
"""

import json
import os
import random
import re
import shutil
import signal
import sqlite3
import sys
import tempfile
import unittest
from collections import Counter
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.model.views.view_case import JobText, Model, View
from tests.model.views.view_runner import generated_case
from tests.model.views.view_shapes import SHAPES
from tests.model.views.view_writes import with_writes
from tests.support.cluster import Cluster
from tests.support.cluster_job_case import ClusterJobCase
from tests.support.runner import size
from tests.support.server import Server, leat, main, until

SEED = int(os.environ.get("LEAT_SEED", "1"))
GENERATED, ROUNDS = size((0, 1), (20, 3))
FIXED = ["left_many", "exists_nested", "group_join", "min_max", "top_n_of_groups", "cascade"]
# With so few bytes, some changes are stored and then published by later steps.
COMMIT = "commit = { records = 6, bytes = 1024 }"
STEP_POINTS = [
    *("before_begin", "after_lua", "before_refresh", "before_commit", "db_before_commit"),
    *("db_after_commit", "after_commit", "after_publish", "before_mark", "after_mark"),
]
SWITCH_POINTS = [
    *("rebuild_muted", "switch_resting", "switch_at_rest", "switch_level"),
    *("switch_copied", "roles_written", "roles_renamed"),
    *("switch_stored", "switch_ended", "switch_started"),
]


def chosen_views() -> list[View]:
    groups = [SHAPES[name] for name in FIXED]
    groups += [list(generated_case(1000 * SEED + i, 20).views) for i in range(GENERATED)]
    return [
        view._replace(name=f"{view.name}_{i}", sql=re.sub(r"\bw\d+\b", rf"\g<0>_{i}", view.sql))
        for i, views in enumerate(groups)
        for view in views
    ]


class Workload:
    """The job, its input, and the model of what has been sent."""

    def __init__(self, reads: bool = True):
        self.r = random.Random(SEED)
        self.case = with_writes("faults", chosen_views(), self.r, 2000)
        self.text, self.model = JobText(self.case, folds=False, reads=reads), Model(self.case)
        self.writes = (write for step in self.case.steps for write in step)
        self.position = ""
        self.settle = lambda server: server.settled("views")
        topics = ["writes", *(view.name for view in self.case.checked())]
        self.topics = [word for topic in topics for word in ("--topic", f"{topic}=1")]

    def job(self, version: int = 1, views: bool = True, carry: bool = False) -> str:
        settings = f"version = {version}, {COMMIT}" + ", rebuild = { carry = true }" * carry
        published = self.case.checked() if views else []
        return self.text.job(views, settings) + "".join(
            f'{view.name}:changes():to "{view.name}"\n' for view in published
        )

    def send(self, server: Server, count: int) -> None:
        writes = [next(self.writes) for _ in range(count)]
        # A new version retries what is parked, when a constraint may no longer reject it.
        writes = [w if self.model.apply(w) else w | {"fail": True} for w in writes]
        self.position = server.produce("writes", *writes)

    def check_file(self, server: Server) -> None:
        """Compares the views with their plain SQL in the files that a killed server has left."""
        with tempfile.TemporaryDirectory(prefix="leat-views-") as folder:
            shutil.copytree(Path(server.data, "jobs", "views"), folder, dirs_exist_ok=True)
            for file in Path(folder).glob("[0-9]*.db"):
                with closing(sqlite3.connect(file)) as db:
                    names = {name for (name,) in db.execute("select name from sqlite_schema")}
                    if self.case.checked()[0].name + "_plain" in names:
                        for sql in self.text.differences():
                            rows = db.execute(sql).fetchall()
                            assert not rows, f"{file.name} after a kill: {rows}\n{sql}"

    def query(self, server: Server, sql: str) -> list[dict[str, Any]]:
        flags = ["--all", "--format", "ndjson", "--min-position", self.position]
        out = server.leat("query", "views", sql, *flags).out
        return [json.loads(line) for line in out.splitlines()]

    def folded(self, server: Server, view: View, strict: bool) -> Counter[tuple[Any, ...]]:
        rows: dict[str, tuple[Any, ...]] = {}
        for record in server.consume(view.name, "--json"):
            key, value = json.dumps(record.get("key_base64") or record["key"]), record["value"]
            row = value and tuple(value.get(column) for column in self.text.columns[view.name])
            assert not strict or row != rows.get(key), f"{view.name}: changes nothing: {record}"
            if row is None:
                rows.pop(key, None)
            else:
                rows[key] = row
        return Counter(rows.values())

    def check(self, server: Server, strict: bool = True) -> None:
        """Compares views and topics with the model. `strict` forbids changes without an effect."""
        for sql in self.text.checks():
            assert not (rows := self.query(server, sql)), f"{rows}\n{sql}"
        self.settle(server)
        for view in self.case.checked():
            columns = self.text.columns[view.name]
            want = Counter(self.model.db.execute(f"select * from {view.name}"))
            got = self.query(server, f"select {', '.join(columns)} from {view.name}")
            assert Counter(tuple(row.values()) for row in got) == want, f"{view}: {got}, {want}"
            if len(view.key) == 1:  # a change with a NULL key is parked
                key = columns.index(view.key[0])
                want = Counter(row for row in want if row[key] is not None)
            until(
                lambda v=view, w=want: f"{v} folds to {w}, not {self.folded(server, v, strict)}",
                lambda v=view, w=want: self.folded(server, v, strict) == w,
            )


class OneServer(unittest.TestCase):
    def begin(self, reads: bool = True) -> tuple[Workload, Server]:
        """Starts a server without the job."""
        self.load = Workload(reads)
        self.server = self.enterContext(Server(*self.load.topics))
        self.addCleanup(self.server.kill)
        return self.load, self.server

    def install(self, text: str) -> None:
        file = self.server.file("views.lua", text)
        self.server.args += [] if file in self.server.args else [file]

    def restart(self, fail: str = "") -> None:
        self.server.kill()
        self.server.env = {"LEAT_FAIL": fail}
        self.server.start()

    def await_kill(self, point: str) -> None:
        server = self.server
        until(lambda: f"it passes {point}:\n{server.trace()}", lambda: not server.is_running())
        self.assertEqual(server.process.returncode, -signal.SIGKILL, server.trace())
        self.load.check_file(server)

    def kill_at(self, point: str, passage: int) -> None:
        self.server.kill()
        self.server.env = {"LEAT_FAIL": f"{point}=kill@{passage}"}
        self.server.launch()
        self.await_kill(point)

    def command(self, *words: str, code: int | None = 0) -> None:
        where = ["--data", self.server.data, "--http", self.server.http]
        leat(*words, "views", *where, code=code)

    def switch(self, version: int) -> None:
        """Switches, also if the new version has parked other changes with a NULL key, which
        depends on its commits."""
        self.command("switch", code=None)
        if re.search(f"version {version} is ready and waits.*the key NULL", self.server.trace()):
            self.command("switch", "--accept", code=None)

    def test_kills_at_every_failpoint_of_a_step(self) -> None:
        load, server = self.begin()
        file = server.file("views.lua", load.job())
        for point in STEP_POINTS * ROUNDS:
            load.send(server, 60)
            server.args.append(file)
            self.kill_at(point, load.r.randint(4, 8))
            # A clean run follows each kill, because a job stops after three crashes in a row.
            self.restart()
            load.query(server, "select 1")
            server.terminate()
            server.args.remove(file)
            server.start()
        server.args.append(file)
        self.restart()
        load.check(server)

    def test_kills_while_an_upgrade_builds_the_views(self) -> None:
        load, server = self.begin(reads=False)
        self.install(load.job(views=False))
        self.restart()
        load.send(server, 80)
        load.query(server, "select 1")
        self.install(load.job())
        for stage in size((5, 7), range(1, 8)):
            self.kill_at("upgrade_stage", stage)
        self.kill_at("after_publish", 2)
        self.restart()
        load.send(server, 40)
        load.check(server)

    def test_rebuilds_with_kills_and_a_rollback(self) -> None:
        load, server = self.begin()
        points = size(["switch_at_rest"], [*SWITCH_POINTS, "carry_stage"])
        load.send(server, 60)
        for version, point in enumerate(points, 2):
            self.install(load.job(version - 1, carry=False))
            self.restart(f"{point}=kill" + (f"#runs{version}" if "roles" in point else ""))
            load.send(server, 30)
            load.query(server, "select 1")
            self.install(load.job(version, carry=point == "carry_stage"))
            self.switch(version)
            self.await_kill(point)
            self.restart()
            load.send(server, 30)
            self.switch(version)
            server.wait_job("views", lambda job, v=version: job["version"] == v)
        load.send(server, 30)
        load.check(server, strict=False)
        self.command("rollback")
        load.send(server, 30)
        load.check(server, strict=False)


class Failover(ClusterJobCase):
    """The job can move at any time, because a leader hands over if its disk is slow."""

    def await_job(self, **fields: int) -> None:
        def runs() -> bool:
            jobs = self.cluster.leader().get("/status").json.get("jobs", [])
            return any(job["state"] == "running" and fields.items() <= job.items() for job in jobs)

        self.until("the job runs", runs)

    def followers_have_copies(self) -> bool:
        folders = [Path(node.data, "jobs", "views") for node in self.cluster.followers()]
        return all(any(folder.rglob("*.db.standby")) for folder in folders)

    def test_the_leader_is_killed_while_it_reads(self) -> None:
        load = Workload()
        load.settle = lambda _: self.await_job(lag=0, outbox_waiting=0)
        self.cluster = self.enterContext(
            Cluster(*load.topics, jobs={"views.lua": load.job()}, settings="return { sql = true }")
        )
        for _ in range(ROUNDS):
            leader = self.cluster.settle()
            self.succeed(leader, "GET", "/v1/topics/writes")
            load.send(leader, 60)
            self.await_job()
            load.query(leader, "select 1")
            self.until("the followers have copies", self.followers_have_copies)
            load.send(leader, 300)
            leader = self.cluster.leader()
            leader.kill()
            load.check_file(leader)
            self.await_job()
            leader.start()
            load.check(self.cluster.settle())
        load.check(self.cluster.followers()[0])


if __name__ == "__main__":
    main()
