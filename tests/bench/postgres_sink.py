#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the PostgreSQL sink beside bare libpq, in alternating runs on one server with fsync.

    tests/bench/postgres_sink.py [--pairs N] [--scale F] [--failing] [--program PATH]

leat reads a backlog, commits it to the job database in steps of the given size, and writes it. A
transaction of leat covers all the steps that were committed while the previous one ran. libpq only
writes, with one transaction for each step. Every key is new, so no change is merged with another.
leat's time runs from the start of its process until PostgreSQL has the last row.

With --failing, a constraint rejects every second key. The rate of the other rows is compared with
the rate without that constraint, and so is the rate of small transactions afterwards.
"""
import argparse
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

from servers import LEAT, ROOT, Leat, backlog, build_programs, cpu_seconds, program
from table import Table

sys.path.insert(0, ROOT)

from tests.support.postgres_sink_fixture import SinkServer
from tests.support.postgres_test_server import Postgres

CUSTOMERS = 1000
NOTE = "a note of sixty characters, which makes a row of usual size."
COLUMNS = "id integer, customer text, amount decimal(10,2), note text"
MIRROR = f"""local orders = table "orders" [[ {COLUMNS}, primary key (id) ]]
from "orders" :into(orders)
orders:postgres "bi"
"""
APPEND = f'from "orders" :postgres("bi", {{ table = "orders", columns = "{COLUMNS}" }})'
CASES = [("upsert by COPY, 1,000 rows a commit", "copy-upsert", 200_000, 1000, 0.7),
         ("upsert in a pipeline, 10 rows a commit", "pipeline-upsert", 20_000, 10, 0.7),
         ("append by COPY, 1,000 rows a commit", "copy-append", 600_000, 1000, 0.5)]


def record(i: int) -> str:
    n = i % CUSTOMERS
    return f'{{"id":{i},"customer":"customer-{n}","amount":{n}.5,"note":"{NOTE}"}}'


class Bench:
    def __init__(self, table: Table, pg: Postgres, baseline: str) -> None:
        self.table, self.db, self.baseline = table, pg.admin, baseline
        self.note = ""

    def reset(self, how: str) -> None:
        key = "" if how == "copy-append" else "primary key"
        self.db.sql("drop table if exists orders, leat_progress; create table orders"
                    f" (id bigint {key}, customer text, amount numeric(10,2), note text)")
        self.db.sql("checkpoint")
        os.sync()

    def bare(self, how: str, count: int, each: int) -> float:
        self.reset(how)
        self.table.saw(["bench_postgres_writes", "URL", how, count, each])
        return float(subprocess.check_output([self.baseline, self.db.url, how, str(count),
                                              str(each)]))

    def has_all(self, how: str, count: int) -> bool:
        """Looks without a scan of the table, which would take CPU time from the writers."""
        if how != "copy-append":
            return bool(self.db.sql(f"select from orders where id = {count - 1}"))
        return self.db.one("select to_regclass('leat_progress') is not null") == "t" and \
            bool(self.db.sql(f"select from leat_progress where seq = {count}"))

    def leat(self, how: str, count: int, each: int) -> float:
        data, files = backlog(self.table, count, record), Path(self.table.fresh("files"))
        (files / "job.lua").write_text(f'job "j" {{ commit = {{ records = {each} }} }}\n'
                                       + (APPEND if how == "copy-append" else MIRROR))
        (files / "leat.lua").write_text(
            f'return {{ jobs = {{ "job.lua" }}, '
            f'sinks = {{ bi = {{ postgres = "{self.db.url}" }} }} }}')
        self.reset(how)
        start = time.monotonic()
        with Leat(self.table, data, files / "leat.lua") as server:
            while not self.has_all(how, count):
                assert time.monotonic() < start + 300, "the rows do not arrive"
                time.sleep(0.01)
            seconds, cpu = time.monotonic() - start, cpu_seconds(server.pid)
        [(rows, transactions)] = self.db.sql(
            "select count(*), count(distinct xmin::text) from orders")
        assert rows == str(count)
        self.note = f"{cpu * 1e6 / count:.1f} us of CPU a row, {transactions} transactions"
        return count / seconds

    def rates(self, how: str, count: int, failing: bool) -> tuple[float, float]:
        """Returns the good rows of a backlog a second, and then single rows a second."""
        def send(ids: range) -> None:
            server.send("orders", *(record(i).encode() for i in ids))

        def arrival(i: int) -> float:
            deadline = time.monotonic() + 300
            while not self.db.sql(f"select from orders where id = {i}"):
                assert time.monotonic() < deadline, "the rows do not arrive"
                time.sleep(0.002)
            return time.monotonic()

        self.reset("keyed")
        if failing:
            self.db.sql("alter table orders add check (id % 2 = 1)")
        job = MIRROR if how == "mirror" else APPEND.replace(":postgres", ':by "id" :postgres')
        head = f'job "j" {{ errors = {{ limit = {count} }} }}\n'
        with SinkServer(self.db.url, head + job) as server:
            start = time.monotonic()
            for i in range(0, count, 1000):
                send(range(i, i + 1000))
            backlog_end = end = arrival(count - 1)
            for i in range(count + 1, count + 400, 2):
                send(range(i, i + 1))
                end = arrival(i)
        return count / (2 if failing else 1) / (backlog_end - start), 200 / (end - backlog_end)

    def failing_keys(self, count: int, pairs: int) -> None:
        for how in "mirror", "append":
            runs = [(self.rates(how, count, True), self.rates(how, count, False))
                    for _ in range(pairs)]
            for i, when in enumerate(("while half of the keys fail", "single rows afterwards")):
                self.table.row(f"{how}, {when}", "rows/s", [r[0][i] for r in runs],
                               [r[1][i] for r in runs], gate=1 / 3)


def main() -> int:
    p = argparse.ArgumentParser(description="the PostgreSQL sink beside bare libpq")
    p.add_argument("--pairs", type=int, default=3)
    p.add_argument("--scale", type=float, default=1, help="a factor for the numbers of rows")
    p.add_argument("--program", help="bench_postgres_writes; without it, the release build's")
    p.add_argument("--failing", action="store_true", help="with half of the keys rejected")
    args = p.parse_args()
    if args.program is None:
        build_programs()
    directory = os.path.join(ROOT, "build/bench-postgres-sink")
    shutil.rmtree(directory, ignore_errors=True)
    other = "the undisturbed sink" if args.failing else "bare libpq"
    table = Table(directory, f"beside {other}, on loopback")
    with Postgres(fsync="on", wal_level="replica", shared_buffers="256MB") as pg:
        bench = Bench(table, pg, args.program or program("postgres_writes"))
        if args.failing:
            os.environ["LEAT"] = LEAT
            bench.failing_keys(max(1, int(100 * args.scale)) * 1000, args.pairs)
        for name, how, rows, each, gate in [] if args.failing else CASES:
            count = max(1, int(rows * args.scale) // each) * each
            ours, bare = zip(*((bench.leat(how, count, each), bench.bare(how, count, each))
                               for _ in range(args.pairs)), strict=True)
            table.row(name, "rows/s", ours, bare, gate=gate, note=bench.note)
    shutil.rmtree(directory)
    return int(table.finish("bench-postgres-sink.json"))


if __name__ == "__main__":
    sys.exit(main())
