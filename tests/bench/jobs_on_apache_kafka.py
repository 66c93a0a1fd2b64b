# SPDX-License-Identifier: Apache-2.0
"""Benchmarks jobs on a one-node Apache Kafka (tests/bench/peers --cluster).

They are compared with Kafka Streams on the same topic, and with leat on its embedded broker.

Speed. All read the same number of records. All are timed from the first commit to the last, as seen
by polling, so startup is excluded; a note gives leat's rate from process start to exit, which its
CPU time also covers. leat commits its results to SQLite with a sync. Kafka Streams writes them to
RocksDB, a changelog and a topic, and nothing syncs. leat's tables must be equal on both brokers,
and Kafka Streams must have as many results with the same sum of counts.

Publishing. A job that copies a topic is timed from process start until everything is published.

Latency. The same job runs while records arrive at a fixed rate. Each is timed from its scheduled
send time until a read_committed consumer has its copy, which must arrive once and in order.
"""
import argparse
import contextlib
import os
import re
import sqlite3
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import kafka_peer
import servers
from servers import LEAT, ROOT, Leat, Process, remove_jobs
from table import Table, count_text, figure

sys.path.insert(0, ROOT)

from tests.interop.clients.client_commands import newest_librdkafka

TIMES_STREAMS = 5
SHARE_OF_OWN, SHARE_FROM_KEYS = 0.6, 100_000
LATENCY_MS = {"p50": 60, "p99": 300}
# For each load: records per second, and duration in seconds. In the sparse load, the gap between
# records is longer than the job's 100 ms transaction interval and is not a multiple of 100 ms.
LOADS = {"steady": (1000, 4), "sparse": (7, 8)}
OWN, STREAMS = "own broker", "Kafka Streams"

Figures = dict[str, Any]


class Copier(Process):
    """A job that copies a topic. It counts as ready at once: the client waits for its output."""

    def ready(self) -> bool:
        return True


def select(file: str, sql: str) -> tuple[Any, ...]:
    with contextlib.closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True)) as db:
        return db.execute(sql).fetchone()


def commits_seen(file: str, pid: int, n: int) -> dict[int, float]:
    """Polls a job's committed offset until it is n or the job exits; returns {offset: time}."""
    seen: dict[int, float] = {}
    db, ended = None, False
    while n not in seen and not ended:
        time.sleep(0.005)
        ended = os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None
        with contextlib.suppress(sqlite3.OperationalError):  # no database or table yet
            db = db or sqlite3.connect(f"file:{file}?mode=ro", uri=True)
            for offset, in db.execute("select next from _leat_offsets where next > 0").fetchall():
                seen.setdefault(offset, time.monotonic())
    if db is not None:
        db.close()
    return seen


def column(runs: list[Figures], who: str, what: str) -> list[float]:
    return [run[who][what] for run in runs]


class OnCluster(Table):
    def __init__(self, args: argparse.Namespace, modes: dict[str, str]):
        """`modes` maps each job to its Kafka Streams equivalent."""
        self.args, self.modes, self.pairs = args, modes, args.pairs or 1
        self.n = args.records or (250_000 if args.quick else 1_000_000)
        # For each librdkafka build, the command prefix that makes leat load it.
        self.libraries = {"system": ["env", "-u", "LEAT_RDKAFKA"],
                          "newest": ["env", f"LEAT_RDKAFKA={newest_librdkafka()}"]}
        self.n_names = 0
        super().__init__(args.dir, "leat on Apache Kafka, with the system's librdkafka and the "
                         f"newest; {self.pairs} alternating runs each of {self.n} records")
        self.own_data = os.path.join(self.dir, "data")

    def new_name(self) -> str:
        self.n_names += 1
        return f"run{self.n_names}"

    def job_file(self, job: str, topic: str, out: str) -> str:
        text = Path(ROOT, f"tests/bench/jobs/{job}.lua").read_text()
        file = Path(self.dir, f"{job}.lua")
        file.write_text(text.replace("bench.readings.out", out).replace("bench.readings", topic))
        return str(file)

    def create(self, server: Any, *topics: str) -> None:
        for topic in topics:
            subprocess.run([LEAT, "topics", "create", topic, "--partitions", "1", "--brokers",
                            server.kafka], check=True, stdout=subprocess.DEVNULL)

    def fill(self, topic: str, keys: int) -> None:
        with Leat(self, self.fresh("data"), "--page-cache-acks") as own:
            for server in (own, self.kafka):
                self.create(server, topic)
                self.numbers(servers.client(self, "telemetry", server, self.n, keys, topic))
        os.sync()  # flush the input now, so that it does not delay the first job's commits

    def command(self, who: str, file: str) -> list[str]:
        """Returns the command that runs a job from scratch. The last argument is the data
        directory."""
        run = [LEAT, "run", file, "--http-listen", "127.0.0.1:0"]
        if who == OWN:
            remove_jobs(self.own_data)
            return [*run, "--kafka-listen", "127.0.0.1:0", "--data", self.own_data]
        return [*self.libraries[who], *run, "--kafka", self.kafka.kafka,
                "--prefix", self.new_name(), "--data", self.fresh("external")]

    def saw(self, command: list[Any]) -> None:
        super().saw([re.sub(r"^run\d+", "NAME", str(word)) for word in command])

    # --- one run each ---

    def leat(self, who: str, job: str, topic: str, out: str = "") -> Figures:
        command = self.command(who, self.job_file(job, topic, out))
        file = os.path.join(command[-1], f"jobs/{job}/1.db")
        command += ["--until", "end"]
        self.saw(command)
        start = time.monotonic()
        child = subprocess.Popen(command, stdout=subprocess.DEVNULL)
        seen = commits_seen(file, child.pid, self.n)
        _, status, cost = os.wait4(child.pid, 0)
        whole = self.n / (time.monotonic() - start)
        if status != 0 or self.n not in seen:
            raise SystemExit(f"bench: leat ended with {status} at offset {max(seen, default=0)}")
        first = min(seen)
        rate = (self.n - first) / (seen[self.n] - seen[first]) if first < self.n else whole
        return {"rate": rate, "whole": whole, "file": file, "rss": cost.ru_maxrss / 1024,
                "cpu": (cost.ru_utime + cost.ru_stime) * 1e9 / self.n}

    def windows(self, job: str, topic: str, streams: Figures) -> Figures:
        more = "" if job == "count" else ", round(sum(total)), min(low), max(high)"
        run, tables = {STREAMS: streams}, {}
        for who in (OWN, *self.libraries):
            run[who] = self.leat(who, job, topic)
            tables[who] = select(run[who]["file"], f"select count(*), sum(n){more} from readings")
        run[OWN]["groups"] = servers.open_groups(run[OWN]["file"])
        theirs = streams["rows"], streams["counted"]
        if len(set(tables.values())) != 1 or tables[OWN][:2] != theirs:
            raise SystemExit(f"bench: {job}: leat has {tables}, Kafka Streams {theirs}")
        return run

    def copy(self, who: str, topic: str) -> Figures:
        out = self.new_name()
        run = self.leat(who, "copy", topic, out)
        with Leat(self, self.own_data) if who == OWN else contextlib.nullcontext(self.kafka) as at:
            n = subprocess.run([LEAT, "consume", out, "--brokers", at.kafka], check=True,
                               stdout=subprocess.PIPE).stdout.count(b"\n")
        if n != self.n:
            raise SystemExit(f"bench: copy, {who}: {n} records instead of {self.n}")
        return run

    def latency(self, who: str) -> Figures:
        topic = self.new_name()
        file = self.job_file("copy", topic, topic + ".out")
        if who == OWN:
            job: Process = Leat(self, self.fresh("data"), file, "--topic", f"{topic}=1",
                                "--topic", f"{topic}.out=1")
        else:
            self.create(self.kafka, topic, topic + ".out")
            job = Copier(self, self.kafka.streams_command("copy", topic, 0) if who == STREAMS
                         else self.command(who, file))
        with job:
            at = job if who == OWN else self.kafka
            return {load: self.numbers(servers.client(self, "through", at, self.n_timed(load),
                                                      rate, topic))
                    for load, (rate, _) in LOADS.items()}

    def n_timed(self, load: str) -> int:
        rate, seconds = LOADS[load]
        return rate * seconds // (4 if self.args.quick else 1)

    # --- rows ---

    def cpu_row(self, name: str, library: str, runs: list[Figures]) -> None:
        self.row(f"{name}, CPU / {OWN}", "ns/record", column(runs, library, "cpu"),
                 column(runs, OWN, "cpu"), less=True,
                 note="peak memory %.0f MiB" % max(column(runs, library, "rss")))

    def window_rows(self, topic: str, keys: int) -> None:
        runs_of: dict[str, list[Figures]] = {job: [] for job in self.modes}
        for _ in range(self.pairs):
            streams = {mode: self.kafka.streams(mode, topic, self.n)
                       for mode in sorted(set(self.modes.values()))}
            os.sync()
            for job, mode in self.modes.items():
                runs_of[job].append(self.windows(job, topic, streams[mode]))
        for job, runs in runs_of.items():
            title = f"{job}, {count_text(runs[0][OWN]['groups'])} open groups"
            for library in self.libraries:
                name, ours = f"{title}, {library}", column(runs, library, "rate")
                self.row(f"{name} / {STREAMS}", "records/s", ours, column(runs, STREAMS, "rate"),
                         gate=TIMES_STREAMS,
                         note="whole process " + figure(min(column(runs, library, "whole"))))
                self.row(f"{name} / {OWN}", "records/s", ours, column(runs, OWN, "rate"),
                         gate=SHARE_OF_OWN if keys >= SHARE_FROM_KEYS else None)
                self.cpu_row(name, library, runs)

    def copy_rows(self, topic: str) -> None:
        runs = [{who: self.copy(who, topic) for who in (OWN, *self.libraries)}
                for _ in range(self.pairs)]
        for library in self.libraries:
            self.row(f"copy, {library} / {OWN}", "records/s", column(runs, library, "whole"),
                     column(runs, OWN, "whole"))
            self.cpu_row(f"copy, {library}", library, runs)

    def latency_rows(self) -> None:
        os.sync()
        runs = [{who: self.latency(who) for who in (STREAMS, *self.libraries, OWN)}
                for _ in range(self.pairs)]
        for load, (rate, _) in LOADS.items():
            for what, limit in LATENCY_MS.items():
                for who in (*self.libraries, OWN):
                    self.row(f"latency, {rate}/s, {what}, {who} / {STREAMS}", "ms",
                             [run[who][load][what] for run in runs],
                             [run[STREAMS][load][what] for run in runs], less=True,
                             gate=None if who == OWN else limit, gate_on="leat",
                             note=f"of {self.n_timed(load)} records")

    def all(self) -> None:
        missing = kafka_peer.why_not()
        if missing:
            raise SystemExit(f"bench: --cluster needs Apache Kafka: {missing}")
        self.kafka = kafka_peer.Kafka(self)
        with self.kafka:
            for keys in self.args.keys:
                topic = self.new_name()
                self.fill(topic, keys)
                self.window_rows(topic, keys)
            self.copy_rows(topic)
            self.latency_rows()
