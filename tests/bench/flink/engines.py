# SPDX-License-Identifier: Apache-2.0
"""Fills a workload's topics, and measures one run of leat or of Flink over them."""
import argparse
import json
import os
import sqlite3
import subprocess
import time
from collections import Counter
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple

from servers import LEAT, Leat, program, remove_jobs
from table import Table
from workloads import Workload

from tests.install import downloads

HERE = Path(__file__).resolve().parent
BUILT = downloads.CACHE / "flink"
# The throughput collector and a fixed heap whose pages are mapped before the first job starts.
JVM = ["-XX:+UseParallelGC", "-Xms4g", "-Xmx4g", "-XX:+AlwaysPreTouch",
       "-XX:-UseDynamicNumberOfCompilerThreads", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
NO_REGISTRY = ["--registry-listen", "none"]


class Run(NamedTuple):
    seconds: float
    cpu_seconds: float  # user and system time of the engine and the broker
    totals: dict[str, float]
    peak_mib: float | None = None  # the peak resident memory, measured for leat only
    jit_seconds: float = 0  # the JIT compiler's part of `cpu_seconds`


class Input:
    """A data directory that holds the topics of a workload, with two partitions each."""

    def __init__(self, bench: Table, name: str, workload: Workload, records: int, binary: str):
        each = records // len(workload.topics)
        self.workload, self.records = workload, each * len(workload.topics)
        self.data = bench.fresh(os.path.join("flink", name))
        topics = [word for topic in workload.topics for word in ("--topic", f"{topic}=2")]
        watermarks, self.live = [], 0
        with Leat(bench, self.data, "--page-cache-acks", *NO_REGISTRY, *topics,
                  binary=binary) as broker:
            for topic, kind in workload.topics.items():
                arguments = [topic, kind, str(each), str(workload.keys), str(workload.hold_ms)]
                bench.saw([program("flink_records"), "HOST:PORT", *arguments])
                printed = bench.numbers([program("flink_records"), broker.kafka, *arguments])
                watermarks.append(int(printed["watermark"]))
                self.live += int(printed["live_ok" if workload.drops_faults else "live"])
        self.watermark = min(watermarks)
        self.title = workload.title.format(live=f"{float(f'{self.live:.3g}'):,.0f}")


def read_totals(file: Path, workload: Workload) -> dict[str, float]:
    with closing(sqlite3.connect(file)) as db:
        cursor = db.execute(workload.totals)
        return {column[0]: x or 0 for column, x in zip(cursor.description, cursor.fetchone())}


def accepts(binary: str, job: Path) -> bool:
    """Returns whether a build of leat has the features that a job uses."""
    return subprocess.run([binary, "check", job], capture_output=True).returncode == 0


def time_leat(bench: Table, leat_run: list[str], data: str) -> Run:
    """Measures `leat run` with its embedded broker, from the start of the process to its exit."""
    command = [*leat_run, "--until", "end", "--data", data, "--kafka-listen", "127.0.0.1:0",
               "--http-listen", "127.0.0.1:0", *NO_REGISTRY]
    bench.saw(command)
    os.sync()  # so that this run does not wait for the writes of the previous one
    start = time.monotonic()
    child = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(child.pid, 0)
    seconds = time.monotonic() - start
    if status != 0:
        code = os.waitstatus_to_exitcode(status)
        raise SystemExit(f"bench: {' '.join(leat_run)} exited with {code}")
    return Run(seconds, usage.ru_utime + usage.ru_stime, {}, usage.ru_maxrss / 1024)


def run_leat(bench: Table, source: Input, job: str, binary: str = LEAT) -> Run:
    """Measures a job, adds up the totals of its shards, and deletes its state."""
    command, shards = [binary, "run", str(HERE / f"jobs/{job}.lua")], source.workload.shards
    if shards > 1:
        command += ["--shards", f"{job}={shards}"]
    run = time_leat(bench, command, source.data)
    jobs, totals = Path(source.data, "jobs"), Counter()
    for file in jobs.rglob("1.db"):
        totals.update(read_totals(file, source.workload))
    if not totals:
        raise SystemExit(f"bench: {job}: there is no database in {jobs}")
    remove_jobs(jobs.parent)
    return run._replace(totals=dict(totals))


def list_of(choices: list[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        for name in text.split(","):
            if name not in choices:
                raise argparse.ArgumentTypeError(f"{name!r} is not one of {', '.join(choices)}")
        return text.split(",")
    return parse


def build_flink() -> str | None:
    """Fetches Flink and compiles its jobs. Returns the reason if that is impossible, or None."""
    return downloads.why_not("flink")


class Flink:
    """A JVM that runs Flink jobs on request, for the length of a `with`."""

    def __init__(self, bench: Table):
        self.bench = bench

    def __enter__(self) -> "Flink":
        # The JVM unpacks the native libraries of RocksDB and SQLite into its temporary directory.
        command = ["java", *JVM, f"-Djava.io.tmpdir={self.bench.fresh('flink/jvm')}", "-cp",
                   f"{BUILT}/target/lib/*:{BUILT}/target/classes", "leatbench.FlinkBench"]
        self.bench.saw(command)
        self.jvm = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                    text=True)
        return self

    def __exit__(self, *_: object) -> None:
        self.jvm.terminate()
        with suppress(BrokenPipeError):
            self.jvm.communicate()

    def request(self, job: str, backend: str, broker: Leat, watermark: int, directory: str) -> dict:
        """Runs a job to its end, and returns the response of FlinkBench."""
        os.sync()
        with suppress(BrokenPipeError):
            print(job, backend, broker.kafka, broker.pid, watermark, directory, sep="\t",
                  file=self.jvm.stdin, flush=True)
        line = self.jvm.stdout.readline()
        if not line:
            raise SystemExit(f"bench: {job}: Flink exited with {self.jvm.wait()}")
        return json.loads(line)

    def run(self, source: Input, backend: str) -> Run:
        """Measures a job that reads from leat's broker, from its first record to its last flush."""
        workload, directory = source.workload, self.bench.fresh("flink/state")
        with Leat(self.bench, source.data, *NO_REGISTRY) as broker:
            response = self.request(workload.job, backend, broker, source.watermark, directory)
        totals = response["totals"]
        if workload.flink_file:
            totals = read_totals(Path(directory, workload.flink_file), workload)
        return Run(response["seconds"], response["cpu"], totals)
