#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the pipelined commit (runtime/engine/pipeline/pipeline.h) with crashes and write errors.

    pipelined_commit.py kill   N [--seed S]   N crashes, at each failpoint of a sealed step in turn
    pipelined_commit.py power  N [--seed S]   the same, with a power cut after each
    pipelined_commit.py errors N [--seed S]   N failed commits or shutdowns, and no crash
    pipelined_commit.py publish N [--seed S]  N rounds of both, in a job that publishes each record
    pipelined_commit.py control NAME          disables one safeguard; the run must fail

`errors` also breaks a constraint in a sealed step, and makes requests while the jobs run.

The jobs of tests/crash/pipelined work off a backlog, one job at a time. In half of the crashes the
failpoint kills the server. In the others it hangs, and the server is queried and then killed. A
failpoint that is not hit fails the run. The invariants:

    exact    the job's table and parked records are the model's for the stored offsets
    kept     whatever a query, the status or a metric has counted is stored after a crash
    outbox   an application's outbox has every row from the stored offset on
    once     each output is published once
    runs     a sealed step fails only for a fault, and the job stops only for an I/O error

Exit codes: 0 passed, 1 violation, 77 cannot run here.
"""
import argparse
import json
import random
import re
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from contextlib import ExitStack, closing, suppress
from http.client import HTTPException
from pathlib import Path
from typing import Any, NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.crash.campaign import Violation
from tests.crash.expected_job_results import START_MS, rows_of
from tests.support.disk import Disk, no_disk_here
from tests.support.server import Server, until

FOLDER = Path(__file__).resolve().parent / "pipelined"
RECORDS, KEYS, PARTITIONS = 2400, 24, 2
TOPICS = ["--topic", f"in={PARTITIONS}", "--topic", f"refs={PARTITIONS}", "--topic", "out=1"]
WINDOW_MS, GAP_MS, BAD_EVERY, OUTPUT_EVERY = 1000, 305, 701, 500  # as in the job files
POINTS = ["before_begin/writer", "after_seal", "before_sealed_commit", "before_commit/writer",
          "after_commit/writer", "before_announce"]
# The jobs that never read in a step. Others may run a step's deferred begin on their own thread.
WRITE_ONLY = ["totals", "outbox", "checked"]
ERRORS = ["enospc", "eio", "drop", "sigterm"]
FAILED_SEAL = "after_failed_seal"  # only reported: like after_seal, it ignores the action "drop"
# At its usual pace, the outbox's cleanup would lag too far behind to delete a row too early.
SWITCHES = "force_pipeline,report,outbox_eager"
PASSAGES_MAX = 8
UNPUBLISHED = 80  # the first records of `enriched`
ATTEMPTS = 20  # how often a fault is tried again because the backlog has ended first
OUTBOX = """pragma journal_mode = wal;
create table outbox (seq integer primary key autoincrement, id text, aggregatetype text,
                     aggregateid text, type text, payload text)"""


class Record(NamedTuple):
    k: int
    v: int
    t: int


class Prefix(NamedTuple):
    """The input up to a job's stored offsets."""
    records: list[Record]  # in the order of time
    refs: list[Record]
    watermark: int


Row = tuple[int, ...]
Rows = list[Row]


# --- the model ---

def sums(records: Iterable[Record], key: Callable[[Record], Row] = lambda r: (r.k,)) -> Rows:
    groups: dict[Row, list[int]] = defaultdict(list)
    for r in records:
        groups[key(r)].append(r.v)
    return [(*group, len(values), sum(values)) for group, values in groups.items()]


def sessions_of(records: list[Record]) -> list[list[Record]]:
    newest: dict[int, list[Record]] = {}
    found = []
    for r in records:
        if r.k not in newest or r.t - newest[r.k][-1].t > GAP_MS:
            newest[r.k] = []
            found.append(newest[r.k])
        newest[r.k].append(r)
    return found


def sessions(p: Prefix) -> Rows:
    return [(s[0].k, s[0].t, len(s), sum(r.v for r in s)) for s in sessions_of(p.records)]


def timers(p: Prefix) -> Rows:
    """A timer fires when the watermark or a record of its key has passed it."""
    newest = {r.k: r.t for r in p.records}
    return sums(Record(s[0].k, sum(r.v for r in s), 0) for s in sessions_of(p.records)
                if s[-1].t + GAP_MS < max(p.watermark, newest[s[0].k]))


def expiring(p: Prefix) -> Rows:
    newest = {s[0].k: s for s in sessions_of(p.records)}
    return sums(r for s in newest.values() for r in s)


def expired(p: Prefix) -> set[int]:
    """Returns the keys whose rows may have been deleted. A commit deletes only a few of them."""
    return {k for k, t in {r.k: r.t for r in p.records}.items() if t + GAP_MS < p.watermark}


def pairs(p: Prefix) -> Rows:
    referenced = {r.v for r in p.refs}
    return sums(r for r in p.records if r.v in referenced)


# For each job: the columns of its table `result`, and the rows that it must have.
MODELS: dict[str, tuple[str, Callable[[Prefix], Rows]]] = {
    "totals": ("k, n, total", lambda p: sums(p.records)),
    "windows": ("k, window_start, n, total",
                lambda p: sums(p.records, lambda r: (r.k, r.t - r.t % WINDOW_MS))),
    "outbox": ("k, n, total", lambda p: sums(p.records)),
    "pairs": ("k, n, total", pairs),
    "timers": ("k, n, total", timers),
    "sessions": ("k, window_start, n, total", sessions),
    "checked": ("v, n", lambda p: [(r.v, 1) for r in p.records if r.v % BAD_EVERY]),
    "expiring": ("k, n, total", expiring),
    "enriched": ("v, n", lambda p: [(0, r.v) for r in p.records if r.v % OUTPUT_EVERY == 1][-1:]),
    "outputs": ("k, n, total", lambda p: sums(p.records)),
}
JOBS = [job for job in MODELS if job != "enriched"]  # that one has the mode `publish`


# --- one job and its backlog ---

class Backlog:
    """The input: a data directory with full topics and no job, and an application's outbox."""

    def __init__(self, folder: str, rng: random.Random) -> None:
        self.data, self.app = f"{folder}/backlog", f"{folder}/backlog.db"
        records = [Record(rng.randrange(KEYS), v, START_MS + 10 * v) for v in range(1, RECORDS + 1)]
        refs = [r._replace(t=r.t + 503) for r in records if r.v % 3 == 0]
        self.topics = {name: [[r for r in rs if r.k % PARTITIONS == p] for p in range(PARTITIONS)]
                       for name, rs in (("in", records), ("refs", refs))}
        self.outbox = records
        with Server(*TOPICS, data=self.data) as server:
            # A step has more batches for this topic than the relay keeps in memory.
            server.leat("topics", "create", "narrow", "--partitions", "1",
                        "--config", "max.message.bytes=300")
            for name, partitions in self.topics.items():
                body = [{"partition": p, "value": {"type": "sale", **r._asdict()}}
                        for p, rs in enumerate(partitions) for r in rs]
                for i in range(0, len(body), 500):
                    answer = server.request("POST", f"/v1/topics/{name}/records",
                                            {"records": body[i:i + 500]})
                    assert answer.status < 300, answer.body
        with closing(sqlite3.connect(self.app)) as db, db:
            db.executescript(OUTBOX)
            db.executemany("insert into outbox values (?1, ?1, 'shop', ?2, 'sale', ?3)",
                           [(r.v, r.k, json.dumps(r._asdict())) for r in records])


class Run:
    """A server with one job. The application's outbox is on a disk that never loses power."""

    def __init__(self, job: str, backlog: Backlog, folder: str, stack: ExitStack) -> None:
        self.job, self.backlog = job, backlog
        self.server = Server(*TOPICS, data=f"{folder}/{job}")
        stack.callback(self.server.close)
        stack.callback(self.server.kill)
        self.app = f"{self.server.folder}/app.db"
        text = (FOLDER / f"{job}.lua").read_text().replace("APP_DB", self.app)
        self.server.args.append(self.server.file(f"{job}.lua", text))
        self.total = RECORDS + (RECORDS // 3 if job == "pairs" else 0)
        self.stored = 0  # the records that were stored at the last check
        self.shown_sum = self.shown_records = 0
        self.served = 0  # the requests that the job has served in mid-backlog
        self.may_fail = False  # whether a sealed step has a reason to fail in this process
        self.restore()

    def restore(self) -> None:
        """Goes back to the start of the backlog."""
        shutil.rmtree(self.server.data, ignore_errors=True)
        shutil.copytree(self.backlog.data, self.server.data)
        for suffix in ("-wal", "-shm"):
            Path(self.app + suffix).unlink(missing_ok=True)
        shutil.copy(self.backlog.app, self.app)
        data = Path(self.server.data)
        subprocess.run(["sync", data.parent, data, *data.rglob("*")], check=True)
        self.stored = self.shown_sum = self.shown_records = 0

    def rows(self, sql: str) -> list[Any]:
        try:
            return rows_of(self.server.data, self.job, sql)
        except sqlite3.Error as e:
            raise Violation(f"kept: the file of {self.job} is unreadable: {e}") from e

    def prefix(self) -> Prefix:
        offsets = self.rows("select topic, partition, next, watermark from _leat_offsets")
        if not offsets:
            raise Violation(f"kept: {self.job} has lost all its commits")
        if self.job == "outbox":  # its offsets are row numbers, from 1
            return Prefix(self.backlog.outbox[:max(offsets[0][2] - 1, 0)], [], 0)
        read: dict[str, list[Record]] = {"in": [], "refs": []}
        for topic, partition, end, _ in offsets:
            read[topic] += self.backlog.topics[topic][partition][:end]
        return Prefix(sorted(read["in"], key=lambda r: r.t), read["refs"],
                      min(watermark or 0 for *_, watermark in offsets))

    def launch(self, *faults: str) -> None:
        Path(self.server.trace_path).write_text("")
        spec = ",".join((SWITCHES, f"{FAILED_SEAL}=drop", *faults))
        self.server.env["LEAT_FAIL"] = spec
        self.may_fail = self.job == "checked" or any(f"before_sealed_commit={error}" in spec
                                                     for error in ERRORS)
        self.server.launch()

    def is_hit(self, point: str) -> bool:
        return f"failpoint {point.partition('/')[0]} acts" in self.server.trace()

    def watch(self) -> dict[str, Any]:
        """Notes what a client is shown, and returns the job's status if the server responds."""
        with suppress(OSError, HTTPException, StopIteration):
            if (answer := self.server.get(f"/q/{self.job}/shown")).status == 200:
                self.shown_sum = max(self.shown_sum, answer.json["n"])
            status = self.server.job(self.job)
            counts = [self.stored + status["records_in"]]
            if status["records_in"] > 0 and self.job != "outbox":
                lags = re.findall(r"^leat_job_input_lag\w*{.*} (\d+)$",
                                  self.server.get("/metrics").body, re.MULTILINE)
                assert lags, "the lag of the inputs has no metric"
                counts += [self.total - status["lag"], self.total - sum(map(int, lags))]
            self.shown_records = max(self.shown_records, *counts)
            return dict(status)
        return {}

    def is_done(self) -> bool:
        status = self.watch()
        if status.get("state") == "stopped" and "failpoint" not in status["why"]:
            raise Violation(f"runs: {self.job}: {status['why']}")
        return bool(status and status["records_in"] > 0 and
                    status["lag"] == status["outbox_waiting"] == 0 and
                    sum(map(len, self.prefix()[:2])) == self.total)

    def wait(self, what: str, condition: Callable[[], Any]) -> None:
        """Waits for a condition, which must hold at once if the server has died."""
        def holds() -> Any:
            was_running = self.server.is_running()
            return condition() or (not was_running and self.server.ended())

        until(lambda: f"{self.job}: {what}:\n{self.server.trace()}", holds)

    def reach(self, point: str, *faults: str) -> bool:
        """Runs the job until the failpoint acts. If the backlog ends first, restores it."""
        self.launch(*faults)
        self.wait(f"{point} is hit", lambda: self.is_hit(point) or self.is_done())
        if self.is_hit(point):
            return True
        self.finish()
        return False

    def check(self) -> None:
        """Checks the files of a server that has ended."""
        p = self.prefix()
        self.stored = len(p.records) + len(p.refs)
        where = f"{self.job}, after {self.stored} records"
        columns, model = MODELS[self.job]
        got, want = set(self.rows(f"select {columns} from result")), set(model(p))
        if self.job == "expiring":
            want -= {row for row in want - got if row[0] in expired(p)}
        if got != want:
            raise Violation(f"exact: {where}: has {sorted(got - want)[:2]} instead of "
                            f"{sorted(want - got)[:2]}")
        parked = [json.loads(x)["v"] for x, in self.rows("select value from _leat_parked")]
        if sorted(parked) != [r.v for r in p.records
                              if self.job == "checked" and r.v % BAD_EVERY == 0]:
            raise Violation(f"exact: {where}: the parked records are {parked}")
        (n,), = self.rows("select coalesce(sum(n), 0) from result")
        if self.shown_records > self.stored or (self.shown_sum > n and self.job != "expiring"):
            raise Violation(f"kept: {where}, with a count of {n}: clients saw "
                            f"{self.shown_records} records and a count of {self.shown_sum}")
        if self.is_hit(FAILED_SEAL) and not self.may_fail:
            raise Violation(f"runs: {where}: a sealed step has failed without a fault")
        if self.job == "outbox":
            with closing(sqlite3.connect(self.app)) as db:
                (left,), = db.execute("select count(*) from outbox where seq > ?", [self.stored])
            if left != RECORDS - self.stored:
                raise Violation(f"outbox: {where}: {RECORDS - self.stored - left} later rows are "
                                "deleted")

    def check_enriched(self, count: int) -> None:
        """Checks that the outputs are those of the first records, in order."""
        got = [(r["v"], r["n"]) for r in self.server.consume("narrow")]
        if got != [(v + 1, v + 1 - v % OUTPUT_EVERY) for v in range(UNPUBLISHED, count)]:
            raise Violation(f"once: {len(got)} outputs for {count} committed records")

    def request(self) -> None:
        """Asks for an outbox's backlog and skips parked records, which the job's thread does."""
        if self.watch().get("records_in", 0) == 0:
            return
        if self.job == "outbox":
            answers = [self.server.get("/v1/outbox")]
        else:
            skip = {"do": "skip", "job": self.job, "reason": "test"}
            answers = [self.server.request("POST", "/v1/parked/decisions", skip | {"id": row["id"]})
                       for row in self.server.get("/v1/parked").json["items"]]
        assert all(a.status == 200 for a in answers), [a.body for a in answers]
        if self.server.job(self.job)["lag"] > 0:
            self.served += len(answers)

    def finish(self, requests: bool = False) -> None:
        """Lets a running server work off the backlog, checks the result, and restores the input."""
        def is_done() -> bool:
            if requests:
                self.request()
            return self.is_done()

        self.wait("the backlog is worked off", is_done)
        if self.job == "outputs":
            got = sorted(r["v"] for r in self.server.consume("out"))
            if got != list(range(OUTPUT_EVERY, RECORDS + 1, OUTPUT_EVERY)):
                raise Violation(f"once: the outputs are {got}")
        if self.job == "enriched":
            self.check_enriched(RECORDS)
        self.server.terminate()
        self.check()
        self.restore()


# --- the campaigns ---

class Campaign:
    def __init__(self, folder: str, cut: Callable[[], None] | None, seed: int, switch: str,
                 stack: ExitStack) -> None:
        self.folder, self.cut, self.switch, self.stack = folder, cut, switch, stack
        self.rng = random.Random(seed)
        self.backlog = Backlog(stack.enter_context(tempfile.TemporaryDirectory()), self.rng)
        self.runs: dict[str, Run] = {}
        self.hits: Counter[str] = Counter()

    def run_of(self, job: str) -> Run:
        if job not in self.runs:
            self.runs[job] = Run(job, self.backlog, self.folder, self.stack)
        return self.runs[job]

    def hit(self, job: str, point: str, action: str) -> Run:
        """Starts the job, and returns when the failpoint has acted."""
        run = self.run_of(job)
        for left in range(ATTEMPTS, 0, -1):
            fault = f"{point}={action}@{self.rng.randint(1, min(PASSAGES_MAX, (left + 1) // 2))}"
            # With the usual gap between steps, a short step is confirmed before the next begins.
            overlaps = point == POINTS[0] or self.rng.random() < 0.8
            if run.reach(point, fault, self.switch, "no_step_gap" if overlaps else ""):
                return run
        raise AssertionError(f"{job} never hits {point}")

    def crash(self, job: str, point: str, hangs: bool) -> None:
        run = self.hit(job, point, "sleep" if hangs else "kill")
        if hangs:
            run.wait("the server responds", run.watch)
            run.server.kill()
        assert run.server.process.wait() == -signal.SIGKILL, run.server.trace()
        if self.cut:
            self.cut()
        run.check()
        self.hits[point] += 1
        if run.stored == run.total:
            run.restore()

    def crashes(self, n: int) -> str:
        for i in range(n):
            # Each job meets each failpoint in 54 crashes.
            job, point = JOBS[(i + i // 18) % len(JOBS)], POINTS[i % len(POINTS)]
            if point == POINTS[0] and job not in WRITE_ONLY:
                job = self.rng.choice(WRITE_ONLY)
            self.crash(job, point, hangs=self.rng.random() < 0.5)
        for run in self.runs.values():
            run.launch(self.switch)
            run.finish()
        return (f"{n} {'power cuts' if self.cut else 'kills'} of {len(self.runs)} jobs at "
                f"{len(self.hits)} failpoints, each at least {min(self.hits.values())} times: "
                "every table is exact")

    def error(self, job: str, error: str) -> None:
        if error == "sigterm":
            run = self.hit(job, "after_seal", "drop")
            run.wait("the server responds", run.watch)
        else:
            run = self.hit(job, "before_sealed_commit", error)
        if error == "eio":
            run.wait("the job stops", lambda: run.watch().get("state") == "stopped")
            assert "before_sealed_commit" in run.watch()["why"], run.watch()
        if error in ("eio", "sigterm"):
            run.server.terminate()
            run.check()
            assert error != "eio" or run.shown_records == run.stored, "a commit is not counted"
            if run.stored == run.total:  # the signal came too late
                run.restore()
                return
            run.launch(self.switch)
        run.finish(requests=True)
        self.hits[error] += 1

    def hang_outputs(self) -> None:
        """Checks that a hanging commit has published nothing, and those before it everything."""
        run = self.hit("enriched", "before_sealed_commit", "sleep")
        run.wait("the server responds", run.watch)
        count = len(run.prefix().records)
        run.wait("the outputs are durable",
                 lambda: len(run.server.consume("narrow")) >= count - UNPUBLISHED)
        run.check_enriched(count)
        run.server.kill()
        run.check()

    def publish(self, n: int) -> str:
        points = [*POINTS[1:], "after_publish", "before_mark"]
        for i in range(n):
            self.hang_outputs()
            for point in self.rng.sample(points, 3):
                self.crash("enriched", point, hangs=False)
            self.error("enriched", ERRORS[i % len(ERRORS)])
        run = self.run_of("enriched")
        run.launch("plain_lookup_cache")
        run.finish()
        return f"{self.hits.total()} faults: each output is published once"

    def break_constraint(self) -> None:
        run = self.run_of("checked")
        for _ in range(ATTEMPTS):
            if run.reach(FAILED_SEAL, self.switch, "no_step_gap"):
                run.finish(requests=True)
                self.hits["constraint"] += 1
                return
        raise AssertionError("no constraint breaks in a sealed step")

    def errors(self, n: int) -> str:
        for i in range(n):  # each job meets each error in 36 runs
            self.error(JOBS[i % len(JOBS)], ERRORS[i % len(ERRORS)])
        self.break_constraint()
        outbox = self.run_of("outbox")
        outbox.launch("no_step_gap")
        outbox.finish(requests=True)
        self.hits["requests"] = sum(run.served for run in self.runs.values())
        counts = ", ".join(f"{error} {count}" for error, count in self.hits.items())
        return f"{len(self.runs)} jobs, in mid-backlog: {counts}: every table is exact"


def hang_commits(c: Campaign, job: str) -> None:
    for _ in range(ATTEMPTS):
        c.crash(job, "before_sealed_commit", hangs=True)


def publish_sealed(c: Campaign) -> None:
    for _ in range(5):  # the early outputs may not be durable yet
        c.hang_outputs()


def announce_early(c: Campaign) -> None:
    hang_commits(c, "outbox")
    c.error("outbox", "enospc")  # unlike a kill, this cannot come before the cleanup


# The switches that disable a safeguard, each with the run that must expose that.
CONTROLS: dict[str, Callable[[Campaign], None]] = {
    "announce_early": announce_early,
    "keep_failed_seal": lambda c: c.error("totals", "drop"),
    "publish_sealed": publish_sealed,
    "db_nosync": lambda c: hang_commits(c, "totals"),
}


def control(campaign: Campaign, name: str) -> int:
    try:
        CONTROLS[name](campaign)
    except Violation as e:
        print(f"with {name}: {e}")
        return 0
    print(f"FAILED: the test does not detect {name}")
    return 1


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mode", choices=["kill", "power", "errors", "publish", "control"])
    parser.add_argument("what", help=f"a number, or one of {', '.join(CONTROLS)}")
    parser.add_argument("--seed", type=int, default=time.time_ns() % 10**9)
    parser.add_argument("--power", action="store_true", help="with publish: cut the power too")
    args = parser.parse_args()
    switch = args.what if args.mode == "control" else ""
    cuts = args.mode == "power" or switch == "db_nosync"
    cuts = cuts or (args.mode == "publish" and args.power)
    if cuts and (why := no_disk_here()):
        print(f"skipped: {why}")
        return 77
    print(f"seed {args.seed}", flush=True)
    with ExitStack() as stack:
        disk = stack.enter_context(Disk("ext4", 200)) if cuts else None
        folder = disk.mount if disk else stack.enter_context(tempfile.TemporaryDirectory())
        campaign = Campaign(folder, disk.cut if disk else None, args.seed, switch, stack)
        if switch:
            return control(campaign, args.what)
        try:
            modes = {"errors": campaign.errors, "publish": campaign.publish}
            print(modes.get(args.mode, campaign.crashes)(int(args.what)))
        except Violation as e:
            print(f"FAILED, seed {args.seed}: {e}")
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
