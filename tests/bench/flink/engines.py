# SPDX-License-Identifier: Apache-2.0
"""Fills a workload's topics, and measures one run of leat or of Flink over them."""
import argparse
import json
import os
import shlex
import sqlite3
import subprocess
import time
import uuid
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple

from servers import Leat, cpu_seconds, program, remove_jobs
from table import Table, count_text
from thread_times import Thread, sample_until_exit, with_unseen
from workloads import Workload

from tests.install import downloads

HERE = Path(__file__).resolve().parent
BUILT = downloads.CACHE / "flink"
# The throughput collector and a fixed heap whose pages are mapped before the first job starts.
JVM = ["-XX:+UseParallelGC", "-Xms4g", "-Xmx4g", "-XX:+AlwaysPreTouch",
       "-XX:-UseDynamicNumberOfCompilerThreads", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
NO_REGISTRY = ["--registry-listen", "none"]
# When a job on an external cluster is done, `--until end` waits for two or three ticks of 200 ms,
# to learn whether more input has arrived.
END_WAIT_MIN_S, END_WAIT_MAX_S = 0.3, 0.6


class Run(NamedTuple):
    seconds: float
    cpu_seconds: float  # user and system time of the engine and the broker
    totals: dict[str, float]
    peak_mib: float | None = None  # the peak resident memory, measured for leat only
    jit_seconds: float = 0  # the JIT compiler's part of `cpu_seconds`
    threads: Sequence[Thread] = ()  # measured for leat only, and without an external broker's


def create_topic(binary: str, broker: Leat, topic: str) -> None:
    """Creates a topic of two partitions. It has no retention, because the event times are old."""
    subprocess.run([binary, "topics", "create", topic, "--partitions", "2", "--config",
                    "retention.ms=-1", "--brokers", broker.kafka], check=True,
                   stdout=subprocess.DEVNULL)


def fill_once(bench: Table, name: str, recipe: object, fill: Callable[[str], dict]) -> dict:
    """Returns what `fill` returns for a new directory, or has returned for the same recipe if
    --keep has left that directory."""
    note = Path(bench.dir, f"{name}.json")
    with suppress(FileNotFoundError):
        kept = json.loads(note.read_text())
        if kept["recipe"] == repr(recipe) and Path(bench.dir, name).exists():
            return kept["result"]
        note.unlink()
    result = fill(bench.fresh(name))
    note.write_text(json.dumps({"recipe": repr(recipe), "result": result}))
    return result


class Input:
    """A data directory that holds the topics of a workload, with two partitions each."""

    def __init__(self, bench: Table, name: str, workload: Workload, records: int, binary: str):
        self.bench, self.workload, self.binary = bench, workload, binary
        self.each = records // len(workload.topics)
        self.records = self.each * len(workload.topics)
        self.data = os.path.join(bench.dir, "flink", name)
        recipe = workload, records, binary, os.path.getmtime(program("flink_records"))
        counts = fill_once(bench, f"flink/{name}", recipe, self.fill)
        self.watermark = counts["watermark"]
        self.title = workload.title.format(live=count_text(counts["live"]))

    def fill(self, data: str) -> dict[str, int]:
        workload, printed = self.workload, []
        with Leat(self.bench, data, "--page-cache-acks", *NO_REGISTRY,
                  binary=self.binary) as broker:
            for topic, kind in workload.topics.items():
                create_topic(self.binary, broker, topic)
                arguments = [topic, kind, *map(str, (self.each, workload.keys, workload.hold_ms))]
                self.bench.saw([program("flink_records"), "HOST:PORT", *arguments])
                printed.append(self.bench.numbers([program("flink_records"), broker.kafka,
                                                   *arguments]))
        return {"watermark": int(min(x["watermark"] for x in printed)),
                "live": int(sum(live_keys(workload, x) for x in printed))}


def live_keys(workload: Workload, printed: dict[str, float]) -> float:
    """Picks the number of the job's live keys from the output of records.c."""
    return printed["live_ok" if workload.drops_faults else "live"]


def read_totals(file: Path, workload: Workload) -> dict[str, float]:
    with closing(sqlite3.connect(file)) as db:
        cursor = db.execute(workload.totals)
        return {column[0]: x or 0 for column, x in zip(cursor.description, cursor.fetchone())}


def accepts(binary: str, job: Path) -> bool:
    """Returns whether a build of leat has the features that a job uses."""
    return subprocess.run([binary, "check", job], capture_output=True).returncode == 0


def end_wait_seconds(pauses: list[float]) -> float:
    """Returns how long a run with --kafka has waited after its job was done."""
    return min(next((x for x in reversed(pauses) if x >= END_WAIT_MIN_S), 0), END_WAIT_MAX_S)


def time_leat(bench: Table, leat_run: list[str], data: str, broker: Leat | None = None) -> Run:
    """Measures `leat run` from the start of the process to its exit. It reads from `broker` with
    --kafka, and its last wait is then not counted, or else from its embedded broker."""
    command = [*leat_run, "--until", "end", "--data", data, "--http-listen", "127.0.0.1:0"]
    if broker:
        bench.saw([*command, "--kafka", "HOST:PORT", "--prefix", "NAME"])
        command += ["--kafka", broker.kafka, "--prefix", f"run{uuid.uuid4().hex[:8]}"]
    else:
        command += ["--kafka-listen", "127.0.0.1:0", *NO_REGISTRY]
        bench.saw(command)
    os.sync()  # so that this run does not wait for the writes of the previous one
    broker_start = cpu_seconds(broker.pid) if broker else 0
    start = time.monotonic()
    child = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    threads, pauses = sample_until_exit(child.pid)
    _, status, usage = os.wait4(child.pid, 0)
    seconds = time.monotonic() - start
    if status != 0:
        code = os.waitstatus_to_exitcode(status)
        raise SystemExit(f"bench: {' '.join(leat_run)} exited with {code}")
    if broker:
        seconds -= end_wait_seconds(pauses)
    own = usage.ru_utime + usage.ru_stime
    brokers = cpu_seconds(broker.pid) - broker_start if broker else 0
    return Run(seconds, own + brokers, {}, usage.ru_maxrss / 1024,
               threads=with_unseen(threads, own))


def run_leat(source: Input, job: str, external: bool = False, under: str = "") -> Run:
    """Measures a job with the build that has filled `source`, and adds up the totals of its shards.
    With `external`, the job reads from a broker in another process, as Flink does."""
    bench, shards, data = source.bench, source.workload.shards, source.data
    command = [*shlex.split(under), source.binary, "run", str(HERE / f"jobs/{job}.lua")]
    if shards > 1:
        command += ["--shards", f"{job}={shards}"]
    if external:
        data = bench.fresh("flink/external")
        with Leat(bench, source.data, *NO_REGISTRY) as broker:
            run = time_leat(bench, command, data, broker)
    else:
        remove_jobs(data)  # an interrupted run may have left a job in a kept directory
        run = time_leat(bench, command, data)
    jobs, totals = Path(data, "jobs"), Counter()
    for file in jobs.rglob("1.db"):
        totals.update(read_totals(file, source.workload))
    if not totals:
        raise SystemExit(f"bench: {job}: there is no database in {jobs}")
    remove_jobs(data)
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

    def __enter__(self) -> Flink:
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
