# SPDX-License-Identifier: Apache-2.0
"""Runs several targets at once, as jobs of one server, with a role and a schema for each.

    fill ─► check ─► the application writes ─► changes and crashes ─► check
         ─► retry the dead letters ─► check, verify ─► update every row ─► check, verify

A check is repeated until it passes, or until the time limit.
"""

import json
import random
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial

from tests.model.targets.column_types import SHARED_DDL
from tests.model.targets.oracle import Oracle, Violation, require
from tests.model.targets.tables import ZONES, Target
from tests.model.targets.workload import Workload
from tests.support.postgres_sink_fixture import SinkServer
from tests.support.postgres_test_server import Postgres, Session
from tests.support.raw_kafka import batch
from tests.support.server import leat, until

STEPS, CHANGES_PER_STEP, POLL_S = 6, 6, 0.3


class Case:
    def __init__(self, target: Target, name: str, db: Session):
        self.target, self.name, self.db = target, name, db
        self.model = Workload(target)
        self.oracle = Oracle(self.model, self.sql)
        self.letters: list[dict] = []
        self.refused: str | None = None  # a table
        self.failure: Violation | None = None
        self.outcomes: dict[str, str] = {}  # by table, after the crashes
        db.sql(f"reset role; create role {name} login; create schema authorization {name}")
        self.sql(target.ddl())

    def sql(self, statements: str) -> list:
        return self.db.sql(f"set role {self.name}; set timezone = 'UTC'; {statements}")

    def outcome(self, table: str) -> str:
        if self.refused:
            return "refused" if table == self.refused else "unused"
        return "failed" if self.failure else self.outcomes[table]


class Round:
    def __init__(self, pg: Postgres, targets: list[Target], limit_s: float, stack: ExitStack):
        self.pg, self.limit_s, self.rng = pg, limit_s, random.Random(targets[0].seed)
        prefix = f"r{len(pg.sessions)}"
        dbs = {zone: self.database(f"{prefix}_{i}", zone, stack) for i, zone in enumerate(ZONES)}
        self.cases = [Case(t, f"{prefix}_{i}", dbs[t.zone]) for i, t in enumerate(targets)]
        self.server = SinkServer("", *(c.target.job(c.name) for c in self.cases))
        urls = {c.name: c.db.url.replace("postgres@", f"{c.name}@") for c in self.cases}
        sinks = ", ".join(f'{name} = {{ postgres = "{url}" }}' for name, url in urls.items())
        self.server.file("leat.lua", f"return {{ sinks = {{ {sinks} }} }}")
        stack.enter_context(self.server)
        self.sinks: dict[str, dict] = {}
        self.jobs: dict[str, dict] = {}
        self.diagnostics: list[dict] = []

    def database(self, name: str, zone: str, stack: ExitStack) -> Session:
        db = self.pg.database(name)
        stack.callback(self.pg.admin.sql, f"drop database {name} with (force)")
        db.sql(f"{SHARED_DDL}; alter database {name} set timezone = '{zone}'")
        return db

    def live(self) -> list[Case]:
        return [c for c in self.cases if not (c.refused or c.failure)]

    def run(self):
        self.send(self.live(), Workload.fill)
        self.settle(self.check_start)
        for c in self.live():
            c.oracle.write_as_application()
        crashes = [self.kill_leat, self.kill_postgres, self.end_sessions]
        for crash in self.rng.sample(crashes + [lambda: None] * (STEPS - len(crashes)), STEPS):
            cases = self.rng.sample(self.live(), len(self.live()))
            self.send(cases, Workload.change, CHANGES_PER_STEP)
            time.sleep(self.rng.uniform(0, 0.03))
            crash()
            if self.rng.random() < 0.4:
                self.settle(self.check)
        self.settle(self.check)
        for c in self.live():
            c.outcomes = {t: "parked" if rows else "equal" for t, rows in c.oracle.parked.items()}
            c.outcomes |= {t: "drift" for t, n in c.oracle.drift.items() if n}
            c.outcomes |= {"log": "lost"} if c.oracle.losable else {}
        self.settle(self.check_retried)
        self.verify()
        sequences = {c: c.oracle.sequences() for c in self.live() if not c.letters}
        self.send(self.live(), Workload.update_all)
        self.settle(partial(self.check_updated, sequences))
        self.verify()

    def verify(self):
        report = json.loads(leat("verify", "--json", self.server.data, code=None).out)

        def check(c: Case):
            self.check(c)
            sink = f"sink {c.name}:"
            findings = (f"{f['kind']}: {f['why']}" for f in report.get("mirror_findings", []))
            c.oracle.check_drift([f for f in findings if sink in f])
            codes = {d["code"] for d in self.diagnostics if d["job"] == c.name}
            c.oracle.check_warnings(codes)
            c.oracle.check_guesses(codes)

        self.settle(check)

    def send(self, cases: list[Case], generate: Callable, times: int = 1):
        with self.server.connect() as connection:
            for c in cases:
                for _ in range(times):
                    generate(c.model)
                records = [(k.encode(), json.dumps(v).encode()) for k, v in c.model.records]
                c.model.records.clear()
                if records:
                    until(c.name, lambda: connection.produce(c.name, 0, batch(records))[0] == 0)

    def kill_leat(self):
        self.server.ended()
        self.server.kill()
        self.server.start()

    def kill_postgres(self):
        self.pg.kill()
        self.pg.start()
        for c in self.cases:
            c.oracle.note_crash()

    def end_sessions(self):
        sessions = "pg_stat_activity where usename <> 'postgres'"
        self.pg.admin.sql(f"select pg_terminate_backend(pid) from {sessions}")

    def settle(self, check: Callable[[Case], None]):
        waiting, deadline = self.live(), time.monotonic() + self.limit_s
        while waiting and time.monotonic() < deadline:
            time.sleep(POLL_S)
            self.server.ended()
            status = self.server.get("/status").json
            self.jobs = {j["job"]: j for j in status["jobs"]}
            self.diagnostics = status["diagnostics"]
            outbox = self.server.request("GET", "/v1/outbox").json
            self.sinks = {s["job"]: s for s in outbox["sinks"]}
            for c in list(waiting):
                try:
                    check(c)
                except Violation as violation:
                    c.failure = violation
                else:
                    c.failure, deadline = None, time.monotonic() + self.limit_s
                    waiting.remove(c)

    def check_start(self, c: Case):
        sink = self.sinks.get(c.name, {})
        if sink.get("state") == "needs-operator":
            c.refused = c.oracle.check_refusal(sink["why"])
        else:
            self.check(c)

    def check(self, c: Case, is_retried: bool = False):
        job, sink = self.jobs[c.name], self.sinks.get(c.name, {})
        require(job["state"] == "running" and job["lag"] == 0, "progress", f"the job: {job}")
        state = f"{sink.get('state')}: {sink.get('why')}"
        if sink.get("state") != "running" and "partition" in state:
            self.add_partitions(c)
        require(sink.get("state") == "running" and not sink["pending"], "progress", state)
        c.letters = []
        if sink["parked"] or job["parked"]:
            c.letters = json.loads(self.server.run("dlq", "list", c.name, "--json").out)
        held = sum(1 + letter.get("behind", 0) for letter in c.letters)
        require(sink["queued"] <= held, "progress", f"{sink['queued']} queued, {state}")
        c.oracle.check(c.letters, is_retried)

    def add_partitions(self, c: Case):
        for name, t in c.target.tables.items():
            if t.has.get("partitions") == "gap":
                c.sql(f"create table if not exists {name}_rest partition of {name} default")

    def check_retried(self, c: Case):
        if c.letters:
            self.server.run("dlq", "retry", c.name, "--all", "--yes", code=None)
        self.check(c, is_retried=True)

    def check_updated(self, sequences: dict, c: Case):
        self.check(c)
        now = c.oracle.sequences()
        require(sequences.get(c, now) == now, "effects", f"updates have advanced {now}")
