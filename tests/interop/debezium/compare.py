#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A differential test: a real Debezium and from.table follow the same PostgreSQL.

    tests/interop/debezium/compare.py [--seed N] [--rounds N] [--transactions N] [--record]

Four jobs copy the tables of workload.py: one with from.table, and one for each of Debezium's
encodings. A round has random transactions and DDL, and kills leat, Debezium or both in their
midst. After each round, oracle.py compares all copies with the source. --record rewrites the
fixture that tests/e2e/connect/debezium_recorded.py replays.
"""

import argparse
import functools
import json
import random
import re
import sys
import time
from collections import Counter, defaultdict
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.debezium import literals, raw_records, recording
from tests.interop.debezium.oracle import Copy, Oracle, Verdict
from tests.interop.debezium.recording import table_rows
from tests.interop.debezium.workload import Table, Workload
from tests.support.debezium_connect import ENCODINGS, Connect
from tests.support.postgres_test_server import Postgres
from tests.support.raw_kafka import Record
from tests.support.schema_registry_client import ask
from tests.support.server import Server, leat, until

DIRECT = "direct"  # the job that uses from.table
COPIES = (DIRECT, *ENCODINGS)
CONNECTOR = {"skipped.operations": "none", "include.unknown.datatypes": "true"}
QUICK_START = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
SETTLE_S = 60


def job_text(name: str, encoding: str, tables: list[Table], url: str, more: str = "") -> str:
    lines = [f'job "{name}" {{ version = 1 }}']
    for t in tables:
        declared = ", ".join(f"{c.name} {literals.stored_type(c, encoding != DIRECT)}"
                             for c in t.columns)
        types = ", ".join(f'{c.name} = "{literals.connect_type(c)}{"[]" * c.is_array}"'
                          for c in t.columns if literals.connect_type(c) != "plain")
        options = more + (f", types = {{ {types} }}" if encoding == "plain" and types else "")
        source = (f'from.table {{ postgres = "{url}", table = "{t.name}" }}' if encoding == DIRECT
                  else f'from "{encoding}.public.{t.name}" {{ format = "debezium"{options} }}')
        lines.append(f'{source} :into(table "{t.name}" [[ {declared},'
                     f' primary key ({", ".join(c.name for c in t.key)}) ]])')
    return "\n".join(lines) + "\n"


class Run:
    def __init__(self, pg: Postgres, seed: int) -> None:
        self.random = random.Random(seed)
        self.work = Workload(pg.database("shop"), seed)
        self.work.insert_every_value(for_snapshot=True)
        self.oracle = Oracle(pg.session("shop"))
        self.records: dict[tuple[str, int], list[Record]] = defaultdict(list)
        self.events: dict[str, list[tuple[Any, Any]]] = defaultdict(list)
        self.kills: Counter[str] = Counter()
        tables, url = self.work.tables, pg.url("shop")
        self.jobs = {name: job_text(name, name, tables, url) for name in COPIES}
        self.jobs["control"] = job_text("control", "json", [self.table("toasted")], url,
                                        ', placeholder = "another"')
        self.server = Server()
        self.server.args += [self.server.file(f"{n}.lua", text) for n, text in self.jobs.items()]
        self.server.args += [f"--topic={e}.public.{t.name}={t.partitions}"
                             for e in ENCODINGS for t in tables]
        self.connect = Connect(self.server, pg, "shop", ENCODINGS, CONNECTOR, QUICK_START)
        self.schema = functools.cache(lambda number: json.loads(
            ask(self.server.registry, "GET", f"/schemas/ids/{number}")["schema"]))

    def table(self, name: str) -> Table:
        return next(t for t in self.work.tables if t.name == name)

    def read_topics(self) -> None:
        partitions = [(e, t, p) for e in ENCODINGS for t in self.work.tables
                      for p in range(t.partitions)]
        with self.server.connect() as c:
            for encoding, t, p in partitions:
                topic = f"{encoding}.public.{t.name}"
                known = self.records[topic, p]
                for r in c.records(topic, p, known[-1].offset + 1 if known else 0):
                    known.append(r)
                    self.events[topic].append((raw_records.decode(encoding, r.key, self.schema),
                                               raw_records.decode(encoding, r.value, self.schema)))

    def parked_ids(self, job: str, t: Table) -> set[int]:
        if t in self.work.changing:
            return set()
        listed = leat("dlq", "list", job, "--data", self.server.data).out
        return {int(key) for key in re.findall(rf"\.{t.name}/0@\d+ +(\d+)", listed)}

    def compare(self, job: str, encoding: str, tables: list[Table]) -> Verdict:
        verdict = Verdict()
        for t in tables:
            sent = None if encoding == DIRECT else raw_records.replay(
                self.events[f"{encoding}.public.{t.name}"])
            copy = Copy(encoding, table_rows(self.server, job, t.name), sent,
                        self.parked_ids(job, t))
            self.oracle.compare(t, copy, verdict)
        return verdict

    def resume_after_lost_column(self) -> None:
        """from.table waits for the operator when a column that the job uses is gone."""
        if "inputs resume" in json.dumps(self.server.job(DIRECT)):
            leat("inputs", "resume", DIRECT, "evolving", "--reason", "the column was dropped",
                 "--data", self.server.data, code=None)

    def settle(self) -> dict[str, Verdict]:
        """Compares until all copies are right. The markers keep a copy that has not moved from
        passing, and cheaply show when a comparison is worth its time."""
        markers, deadline = self.work.insert_markers(), time.monotonic() + SETTLE_S
        while True:
            self.connect.check()
            self.resume_after_lost_column()
            is_late = time.monotonic() > deadline
            if is_late or all(table_rows(self.server, job, name, f"id = {marker}")
                              for job in COPIES for name, marker in markers.items()):
                self.read_topics()
                verdicts = {job: self.compare(job, job, self.work.tables) for job in COPIES}
                if not any(v.wrong for v in verdicts.values()):
                    return verdicts
                if is_late:
                    raise AssertionError(self.failure(verdicts))
            time.sleep(0.5)

    def failure(self, verdicts: dict[str, Verdict]) -> str:
        lines = []
        for job, verdict in verdicts.items():
            if verdict.wrong:
                each_column = {line.split()[0]: line for line in verdict.wrong}
                parked = leat("dlq", "list", job, "--data", self.server.data, code=None)
                lines += [f"\n{job}: {len(verdict.wrong)} differences", *each_column.values(),
                          parked.out[:3000]]
        log = [line for line in self.server.trace().splitlines() if " running: " not in line]
        return "\n".join([*lines, *log[-10:]])

    def round(self, victims: list[str], transactions: int) -> None:
        """The victims are killed right after a commit, and miss the next transactions."""
        kill_at = self.random.randrange(transactions // 3, transactions * 2 // 3)
        for i in range(transactions):
            self.work.transaction()
            if self.random.random() < 0.1:
                self.work.ddl()
            time.sleep(self.random.random() * 0.1)  # so that the copies are under way at the kill
            for victim in victims if i == kill_at else []:
                (self.server.kill if victim == "leat" else self.connect.crash)()
                self.kills[victim] += 1
        if "leat" in victims:
            self.server.start()
        if "Debezium" in victims:
            self.connect.start()

    def check_placeholder_control(self) -> None:
        """The oracle must reject the copy of a job that expects another placeholder."""
        toasted, typed = self.table("toasted"), self.table("typed")
        row = self.work.insert(toasted, [c.values[0] for c in toasted.others])
        self.work.db.sql(f"update toasted set n = 1 where id = {row}")
        self.work.insert(typed, [c.values[0] for c in typed.others])
        self.settle()
        until("the control stores the placeholder", lambda: any(
            f"c_text of row {row}:" in line and "unavailable" in line
            for line in self.compare("control", "json", [toasted]).wrong))

    def check_microsecond_control(self) -> None:
        """The oracle must reject every copy that misses a change of one microsecond."""
        typed = self.table("typed")
        self.connect.kill()
        self.server.terminate()
        self.work.db.sql("update typed set seen = seen + interval '1 microsecond'")
        for job in COPIES:
            assert any("typed.seen" in line for line in self.compare(job, job, [typed]).wrong), job

    def repeated_events(self) -> int:
        changes = [(topic, e["source"]["lsn"], e["op"], repr(key))
                   for topic, events in self.events.items() for key, e in events if e]
        return len(changes) - len(set(changes))


def main() -> None:
    p = argparse.ArgumentParser(description="a real Debezium beside from.table")
    p.add_argument("--seed", type=int, default=random.randrange(10**6))
    p.add_argument("--rounds", type=int, default=6)
    p.add_argument("--transactions", type=int, default=60, help="in each round")
    p.add_argument("--record", action="store_true", help="rewrite the fixture")
    args = p.parse_args()
    print(f"seed {args.seed}", flush=True)
    total = {job: Verdict() for job in COPIES}
    with Postgres() as pg, (run := Run(pg, args.seed)).server:
        jobs = run.server.get("/status").json["jobs"]
        assert {job["job"] for job in jobs} == set(run.jobs), run.server.trace()
        # Dropping a column and changing its type are not compatible changes.
        ask(run.server.registry, "PUT", "/config", {"compatibility": "NONE"})
        with run.connect:
            print(f"Debezium {run.connect.version()},", len(run.table("scalars").others), "types,",
                  len(run.table("arrays").others), "array types", flush=True)
            run.work.insert_every_value()
            run.work.update_beside_unmarked_values()
            for i in range(args.rounds + 1):
                if i > 0:
                    victims = [["leat", "Debezium"], ["leat"], ["Debezium"]][(i - 1) % 3]
                    run.round(victims, args.transactions)
                for job, verdict in run.settle().items():
                    total[job].equal += verdict.equal
                    total[job].lost += verdict.lost
                print(f"ok   {f'round {i}' if i else 'every value, by snapshot and stream'}",
                      flush=True)
            run.check_placeholder_control()
            if args.record:
                jobs = {name: text for name, text in run.jobs.items() if name != DIRECT}
                recording.write(run.server, jobs, run.records)
            run.check_microsecond_control()
            print("ok   the negative controls fail")
    print(dict(run.work.counts), f"kills: {dict(run.kills)},",
          run.repeated_events(), "events were delivered again")
    for job, verdict in total.items():
        print(f"{job}: {verdict.equal} values other than NULL equal the source's")
        for loss, count in sorted(verdict.lost.items()):
            print(f"  {count:6} {loss}")


if __name__ == "__main__":
    main()
