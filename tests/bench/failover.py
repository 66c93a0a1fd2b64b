#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures what replication costs a job, and how long a takeover takes, on a local Kafka.

    tests/bench/failover.py [--only NAME,NAME] [--pairs N] [--scale X] [--state-mib N]

Rate. A job reads a backlog with and without --replicate, in alternating order, and its tables must
be equal. Each run is timed from its first step until its last commit is seen and, if replicated,
confirmed. One more run has a standby, which competes for the same cores.

Takeover. Two processes with --standby hold a job with large state. The owner is killed or stopped
in order, and the time ends when the other process has answered a query for a new record.

The exit code is 1 if a target is missed.
"""
import argparse
import math
import os
import signal
import sqlite3
import sys
import tempfile
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple

sys.path += [str(Path(__file__).resolve().parent / "flink"),
             str(Path(__file__).resolve().parents[2])]

from engines import live_keys, read_totals
from servers import LEAT, ROOT, build_programs, cpu_seconds, program
from table import Table, count_text
from workloads import WORKLOADS, Workload

from tests.support.failover_cluster import BROKER_SETTINGS, FailoverCluster, Process
from tests.support.kafka_test_cluster import ApacheKafka, Cluster, LeatBroker
from tests.support.server import Server, until

RATE_TARGET = 0.8
TAKEOVER_TARGETS_S = {"a kill": 15, "an orderly stop": 3}
PATIENCE_S = 900
POLL_S = 0.02
JVM = ["-Xms1g", "-Xmx1g", "-XX:+UseParallelGC", "-XX:-UsePerfData"]
RATES = {"windows": WORKLOADS["windows-1k"]._replace(records=4_000_000, keys=100_000),
         "projection": WORKLOADS["projection-160k"]._replace(records=2_000_000)}
ROWS = [*RATES, "takeover"]
NOTES = """job "notes" { version = 1 }
local notes = table "notes" [[ id integer primary key, body text ]]
query "note" { one = true, params = { id = "integer" },
               sql = "select id from notes where id = :id" }
from "notes" :match "type" { Added = notes:put { id = "id", body = "'new'" } }
"""


class Run(NamedTuple):
    seconds: float
    cpu_seconds: float  # of the job's process and the broker
    totals: dict[str, float]
    shipped_bytes: float = 0
    standby_lag_s: float = 0  # the largest lag during the run


def database(server: Server, job: str) -> Path:
    return Path(server.data, "jobs", job, "1.db")


def select(file: Path, sql: str) -> float:
    """Returns a query's one value, or 0 if the file or the table does not exist yet."""
    with (suppress(sqlite3.OperationalError),
          closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True)) as db):
        return float(db.execute(sql).fetchone()[0] or 0)
    return 0


def await_zero(process: Process, metric: str, job: str) -> None:
    until(lambda: f"{metric} is 0:\n{process.trace()}",
          lambda: process.metric(metric, job) == 0, PATIENCE_S)


def await_copy(standby: Process, owner: Server, job: str) -> None:
    """Waits until the standby's copy is as long as the idle owner's database, and has no lag."""
    size = select(database(owner, job),
                  "select page_count * page_size from pragma_page_count, pragma_page_size")
    copy = database(standby, job).with_suffix(".db.standby")
    until(lambda: f"{copy} has {size:.0f} bytes:\n{standby.trace()}",
          lambda: copy.exists() and copy.stat().st_size >= size, PATIENCE_S)
    await_zero(standby, "leat_job_standby_lag_seconds", job)


class Failover(Table):
    def __init__(self, args: argparse.Namespace):
        self.args = args
        super().__init__(args.dir, f"replicated beside unreplicated, on {args.cluster}; medians "
                                   f"(min-max) of {args.pairs} rounds at scale {args.scale:g}")
        tempfile.tempdir = self.fresh("failover")
        self.kafka: Cluster = (ApacheKafka(settings=BROKER_SETTINGS, jvm=JVM)
                               if args.cluster == "kafka" else LeatBroker(BROKER_SETTINGS))

    def broker_cpu(self) -> float:
        process = self.kafka.nodes[0].process
        assert process is not None
        return float(cpu_seconds(process.pid))

    def read_backlog(self, server: Server, workload: Workload,
                     standby: Process | None = None) -> Run:
        """Follows a started server until its job has read all records, and then stops it."""
        job, file = workload.job, database(server, workload.job)
        broker_cpu, deadline = self.broker_cpu(), time.monotonic() + PATIENCE_S
        lag = shipped = 0.0
        while select(file, "select sum(next) from _leat_offsets") < workload.records:
            assert not server.ended() and time.monotonic() < deadline, server.trace()
            if standby is not None:
                lag = max(lag, standby.metric("leat_job_standby_lag_seconds", job) or 0)
            time.sleep(POLL_S if standby is None else 10 * POLL_S)
        if isinstance(server, Process):
            await_zero(server, "leat_job_unconfirmed_seconds", job)
            shipped = server.metric("leat_job_shipped_bytes_total", job) or 0
        end = time.time()
        assert server.process is not None
        cpu = cpu_seconds(server.process.pid) + self.broker_cpu() - broker_cpu
        if standby is not None:
            await_copy(standby, server, job)
            lag = max(lag, time.time() - end)
        start = select(file, "select min(wall) from _leat_commits where records > 0") / 1000
        read = select(file, "select sum(records) from _leat_commits")
        if read != workload.records:
            raise SystemExit(f"bench: {job} has read {read:.0f} of {workload.records} records")
        server.terminate()
        return Run(end - start, cpu, read_totals(file, workload), shipped, lag)

    def run(self, workload: Workload, mode: str) -> Run:
        file = Path(ROOT, f"tests/bench/flink/jobs/{workload.job}.lua")
        os.sync()  # so that this run does not wait for the writes of the previous one
        if mode == "unreplicated":
            with Server(str(file), "--kafka", self.kafka.address) as server:
                return self.read_backlog(server, workload)
        with FailoverCluster(self.kafka.address, {file.name: file.read_text()},
                             session_timeout="10s") as group:
            owner = group.start()
            if mode == "standby":
                group.owner(workload.job)
            standby = group.start("--standby") if mode == "standby" else None
            run = self.read_backlog(owner, workload, standby)
        self.kafka.delete(group.state_topic(workload.job))
        return run

    def rate(self, workload: Workload) -> None:
        workload = workload._replace(records=round(workload.records * self.args.scale))
        (topic, kind), = workload.topics.items()
        n = workload.records
        self.kafka.create({topic: 2}, {"retention.ms": -1})  # the records' timestamps are old
        printed = self.numbers([program("flink_records"), self.kafka.address, topic, kind,
                                *map(str, (n, workload.keys, workload.hold_ms))])
        title = workload.title.format(live=count_text(live_keys(workload, printed)))
        totals = self.run(workload, "replicated").totals  # also warms the broker up
        runs: dict[str, list[Run]] = {"unreplicated": [], "replicated": []}
        for i in range(self.args.pairs):
            for mode in sorted(runs, reverse=i % 2 == 0):
                runs[mode].append(self.run(workload, mode))
        ours, plain = runs["replicated"], runs["unreplicated"]
        followed = self.run(workload, "standby")
        self.kafka.delete(topic)
        for run in (*ours, *plain, followed):
            if not all(math.isclose(x, run.totals[k], rel_tol=1e-10) for k, x in totals.items()):
                raise SystemExit(f"bench: {title}: the results differ: {totals}, {run.totals}")
        self.row(title, "records/s", [n / r.seconds for r in ours], [n / r.seconds for r in plain],
                 gate=RATE_TARGET)
        self.row(f"{title}, CPU with the broker's", "µs", [r.cpu_seconds * 1e6 / n for r in ours],
                 [r.cpu_seconds * 1e6 / n for r in plain], less=True)
        self.row(f"{title}, shipped per record", "bytes", [r.shipped_bytes / n for r in ours])
        self.row(f"{title}, with a standby", "records/s", [n / followed.seconds],
                 note=f"its largest lag was {followed.standby_lag_s:.1f} s")

    def seed(self, group: FailoverCluster) -> Process:
        """Starts an owner from a database whose rows compress to about half their size."""
        owner = group.add("--standby")
        with Server(owner.file("notes.lua", NOTES), "--kafka", self.kafka.address, "--prefix",
                    group.prefix, data=owner.data) as plain:
            plain.wait_job("notes", lambda job: job["state"] == "running")
        with closing(sqlite3.connect(database(owner, "notes"))) as db, db:
            db.execute("with recursive i(n) as (select 1 union all select n + 1 from i "
                       "where n < ?) "
                       "insert into notes select n + 1000, hex(randomblob(500)) from i",
                       (self.args.state_mib * 1024,))
        began = time.monotonic()
        owner.start()
        self.write_and_read(owner, 0)
        self.row(f"first snapshot of {self.args.state_mib} MiB", "s", [time.monotonic() - began])
        return owner

    @staticmethod
    def write_and_read(process: Process, key: int) -> None:
        """Produces a record, and waits until the process owns the job and has confirmed its row."""
        process.produce("notes", {"type": "Added", "id": key})
        until(lambda: f"the job has read the record:\n{process.trace()}",
              lambda: process.owns("notes")
              and process.get(f"/q/notes/note?id={key}&confirmed=1").status == 200, PATIENCE_S)

    def takeover(self) -> None:
        self.kafka.create({"notes": 1})
        seconds: dict[str, list[float]] = {cause: [] for cause in TAKEOVER_TARGETS_S}
        with FailoverCluster(self.kafka.address, {"notes.lua": NOTES},
                             session_timeout="10s") as group:
            owner, standby = self.seed(group), group.add("--standby")
            for i, cause in enumerate(list(seconds) * min(self.args.pairs, 3), start=1):
                standby.start()
                await_copy(standby, owner, "notes")
                began = time.monotonic()
                if cause == "a kill":
                    owner.kill()
                else:
                    owner.signal(signal.SIGTERM)
                self.write_and_read(standby, i)
                seconds[cause].append(time.monotonic() - began)
                assert owner.process is not None
                owner.process.wait(PATIENCE_S)
                owner, standby = standby, owner
        for cause, target in TAKEOVER_TARGETS_S.items():
            self.row(f"takeover of {self.args.state_mib} MiB after {cause}", "s", seconds[cause],
                     less=True, gate=target)


def arguments() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--only", type=lambda text: text.split(","), default=ROWS,
                   help="some of " + ",".join(ROWS))
    p.add_argument("--pairs", type=int, default=5, help="rounds for each workload (5)")
    p.add_argument("--scale", type=float, default=1, help="a factor for the number of records (1)")
    p.add_argument("--state-mib", type=int, default=1024, help="the state at a takeover (1024)")
    p.add_argument("--cluster", choices=("kafka", "leat"), default="kafka",
                   help="Apache Kafka, or a second leat as the broker")
    p.add_argument("--dir", type=os.path.abspath, default=os.path.join(ROOT, "build/bench"),
                   help="the directory for topics and state, on the disk to be measured")
    args = p.parse_args()
    if not set(args.only) <= set(ROWS) or args.pairs < 1 or args.scale < 0.01:
        p.error(f"--only takes some of {', '.join(ROWS)}; --pairs must be at least 1, and --scale "
                "at least 0.01")
    return args


def main() -> int:
    args = arguments()
    os.environ["LEAT"] = LEAT
    if not os.path.exists(program("flink_records")):
        build_programs()
    bench = Failover(args)
    with bench.kafka:
        for name in args.only:
            if name == "takeover":
                bench.takeover()
            else:
                bench.rate(RATES[name])
    return int(bench.finish("failover.json"))


if __name__ == "__main__":
    sys.exit(main())
