# SPDX-License-Identifier: Apache-2.0
"""The servers that the benchmarks measure, each for the length of a `with`, and what they cost."""
import glob
import os
import shutil
import signal
import socket
import sqlite3
import subprocess
import time
from contextlib import closing

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PROGRAMS = os.environ.get("LEAT_BENCH_PROGRAMS", os.path.join(ROOT, "build/release/tests/bench"))
LEAT = os.environ.get("LEAT", os.path.join(ROOT, "build/leat"))


def program(name):
    return os.path.join(PROGRAMS, "bench_" + name)


def free_port():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


def rss_mib(pid, field="VmRSS"):
    with open(f"/proc/{pid}/status") as f:
        for line in f:
            if line.startswith(field + ":"):
                return int(line.split()[1]) / 1024
    return 0.0


def cpu_seconds(pid):
    """By the process's CPU clock (clock_getcpuclockid), which is finer than the ticks in /proc."""
    return time.clock_gettime(~pid << 3 | 2)


class Process:
    """A server for the length of a `with`; its output goes to a file that a failure shows."""

    START_S = 30

    def __init__(self, bench, command):
        self.bench, self.command = bench, [str(c) for c in command]

    def __enter__(self):
        self.bench.saw(self.command)
        self.output = open(os.path.join(self.bench.dir, "server.txt"), "w+")
        began = time.monotonic()
        self.process = subprocess.Popen(self.command, stdout=self.output, stderr=self.output)
        self.pid = self.process.pid
        try:
            self.await_ready()
        except BaseException:
            self.__exit__()
            raise
        self.start_ms = (time.monotonic() - began) * 1000
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
        self.process.wait()
        self.output.close()

    def ready(self):
        return False

    def await_ready(self):
        limit = time.monotonic() + self.START_S
        while not self.ready():
            if self.process.poll() is not None or time.monotonic() > limit:
                self.output.seek(0)
                raise SystemExit("bench: the server did not start: %s\n%s"
                                 % (" ".join(self.command), self.output.read()))
            time.sleep(0.002)


class Probe(Process):
    def __init__(self, bench, mode):
        self.port = free_port()
        super().__init__(bench, [program("kprobe"), self.port, bench.fresh("probe"), 1, mode])
        self.kafka = f"127.0.0.1:{self.port}"

    def ready(self):
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", self.port)) == 0


class Leat(Process):
    def __init__(self, bench, data, *more, binary=LEAT):
        self.ready_file = os.path.join(bench.dir, "ready")
        if os.path.exists(self.ready_file):
            os.unlink(self.ready_file)
        super().__init__(bench, [binary, "serve", *more, "--data", data, "--ready-file",
                                 self.ready_file, "--kafka-listen", "127.0.0.1:0",
                                 "--http-listen", "127.0.0.1:0"])

    def ready(self):
        if not os.path.exists(self.ready_file):
            return False
        with open(self.ready_file) as f:
            lines = dict(line.strip().split("=", 1) for line in f)
        self.kafka, self.http = lines["kafka"], lines["http"]
        self.registry = lines.get("registry")
        return True


def seconds_to_last_commit(data, started):
    """From the wall time `started` until the only job of a folder had done its last records.
    Builds differ in how soon they end after that."""
    path, = glob.glob(os.path.join(data, "jobs/*/1.db"))
    with closing(sqlite3.connect(path)) as db:
        ms, = db.execute("select max(wall + micros / 1e3) from _leat_commits "
                         "where records > 0").fetchone()
    return ms / 1e3 - started


def open_groups(file):
    """Returns the most groups that a window has in the database of a job in tests/bench/jobs."""
    with closing(sqlite3.connect(file)) as db:
        return db.execute("select count(*) from readings group by window_start "
                          "order by 1 desc").fetchone()[0]


def client(table, verb, server, count, size, topic):
    """The command of the client program, noted in the table."""
    command = [program("client"), verb, server.kafka, topic, str(count), str(size)]
    table.saw([*command[:2], "HOST:PORT", *command[3:]])
    return command


def build_programs():
    """Builds the bench_ programs, unless $LEAT_BENCH_PROGRAMS names a directory with them."""
    if "LEAT_BENCH_PROGRAMS" in os.environ:
        return
    subprocess.run(["cmake", "--build", os.path.join(ROOT, "build/release"), "--target",
                    "bench_programs"], check=True, stdout=subprocess.DEVNULL)


def remove_jobs(data):
    """Removes every trace of the jobs from a data directory, so that they start over."""
    for folder in "jobs", "published", "editions":
        shutil.rmtree(os.path.join(data, folder), ignore_errors=True)


def backlog(bench, count, record, name="backlog"):
    """Returns a new data directory whose topic `orders` has the records, keyed by `customer`."""
    filled = os.path.join(bench.dir, f"{name}-{count}")
    if not os.path.exists(filled):
        with Leat(bench, filled, "--topic", "orders=1") as server:
            subprocess.run([LEAT, "produce", "-b", server.kafka, "-k", "customer", "orders"],
                           input="\n".join(map(record, range(count))).encode(), check=True,
                           capture_output=True)
    return shutil.copytree(filled, bench.fresh("data"), dirs_exist_ok=True)
