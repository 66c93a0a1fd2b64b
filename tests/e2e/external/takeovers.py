#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests replicated jobs by forcing takeovers while their input continues.

Several groups of processes run side by side on one cluster, each with one job. A group repeatedly
injects a fault into the owner, waits until another process runs the job, and removes the fault.

    fault            the owner
    kill             is killed
    kill, stalled    is killed after its shipments were held back, so commits are discarded
    pause            is stopped for longer than the session timeout, and then continues
    cut              loses its connections to the cluster, and then gets them back
    stop             is stopped in order
    kill, snapshot   kills itself between two slices of a snapshot

    group            what is special
    parked           parked records are listed and skipped just before each fault
    switch           each fault hits the rebuild of a new version, or the switch to it
    stream, polling  the source is a PostgreSQL outbox, read by replication or by polling
    shards           six shards run on three processes

Throughout, each output must appear once and in order, and no job may stop. After each takeover,
every process must answer a query with all acknowledged writes. At the end, tables, outputs and dead
letters must equal those of one unreplicated, unsharded and undisturbed process.

--control disables one safeguard, which must cause a violation. LEAT must be a build with
failpoints. Exit codes: 0 passed, 1 violation, 77 cannot run here.
"""
import argparse
import contextlib
import http.client
import json
import random
import sys
import threading
import time
import traceback
import uuid
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.parse import quote

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.crash.campaign import Violation
from tests.e2e.external.takeover_workload import (
    JOB,
    OUTBOX_SOURCE,
    PARTITIONS,
    TOPIC_SOURCE,
    Outputs,
    Writer,
)
from tests.support import kafka_test_cluster
from tests.support.failover_cluster import BROKER_SETTINGS, FailoverCluster, Process
from tests.support.kafka_fault_proxy import Proxy
from tests.support.postgres_outbox_fixture import TABLE
from tests.support.postgres_test_server import Postgres
from tests.support.server import Answer, Server, until

GROUPS = ["parked", "switch", "stream", "shards", "polling"]
FAULTS = ["kill", "kill, stalled", "pause", "cut", "stop"]
# For each switch that disables a safeguard: the group, and the words that prove the violation.
CONTROLS = {"publish_unconfirmed": ("parked", "older than its published output"),
            "pg_confirm_unreplicated": ("stream", "ahead of the job")}
STATUS_FIELDS = ["shard", "state", "why", "lag", "outbox_waiting", "replication"]
PATIENCE_S, POLL_S = 120, 0.1
STALL_S = 0.6     # long enough for effects to escape, if they do not wait for a confirmation
STOPPED_S = 3     # a deposed owner's job may show as stopped until its process has noticed


class Group:
    """The processes of one job, with its input and outputs; `stack` shuts them down."""

    def __init__(self, campaign: Campaign, number: int, kind: str, stack: contextlib.ExitStack):
        self.campaign, self.number, self.kind, self.stack = campaign, number, kind, stack
        self.args, self.kafka = campaign.args, campaign.kafka
        self.rng = random.Random(self.args.seed * 1000 + number)
        self.job, self.version = f"{kind}_{uuid.uuid4().hex[:6]}", 1
        self.n_shards = PARTITIONS if kind == "shards" else 1
        self.app = campaign.apps.get(number)
        self.kafka.create({f"{self.job}.in": PARTITIONS} | {
            f"{job}.{topic}": PARTITIONS
            for job in (self.job, self.reference_job) for topic in ("out", "dead")})
        self.writer = Writer(self.kafka.address, f"{self.job}.in", self.rng.getrandbits(32),
                             self.app)
        stack.callback(self.writer.stop)
        self.outputs = Outputs(self.kafka.address, self.job)
        stack.callback(self.outputs.close)
        self.cluster = FailoverCluster(
            self.kafka.address, {"job.lua": self.code()}, "--standby",
            *(["--shards", f"{self.job}={self.n_shards}"] if self.n_shards > 1 else []),
            session_timeout=f"{self.args.session}ms")
        self.proxies: dict[Process, Proxy] = {}
        self.victim: Process | None = None  # the process that the present fault affects
        self.stopped_since: dict[Process, float] = {}
        self.looked_at = 0.0
        self.ids: dict[int, str] = {}  # the key of each parked id that a process has listed
        self.skipped: set[int] = set()
        self.seen: Answer  # the last count before the present fault, which may be unconfirmed

    @property
    def reference_job(self) -> str:
        return f"{self.job}_reference"

    def code(self) -> str:
        method = "polling" if self.kind == "polling" else "replication"
        source = OUTBOX_SOURCE % method if self.app else TOPIC_SOURCE % f"{self.job}.in"
        return JOB % {"name": self.job, "version": self.version, "source": source}

    def start(self) -> None:
        for _ in range(3 if self.kind == "shards" else 2):
            proxy = self.stack.enter_context(Proxy(self.kafka.address))
            process = self.cluster.add(env={"APP": self.app.url if self.app else ""})
            process.args[process.args.index("--kafka") + 1] = proxy.address
            self.proxies[process] = proxy
        self.stack.enter_context(self.cluster)
        for process in self.proxies:
            self.restart(process)
        self.check_progress()

    def restart(self, process: Process, failpoint: str = "") -> None:
        switches = ["small_snapshots", self.args.control, failpoint]
        process.env["LEAT_FAIL"] = ",".join(filter(None, switches))
        process.start()

    # --- waiting ---

    def healthy(self) -> list[Process]:
        return [p for p in self.proxies if p is not self.victim]

    def check_health(self) -> None:
        if self.campaign.failed.is_set():
            raise Cancelled
        if wrong := self.outputs.poll():
            raise Violation(wrong)
        if self.writer.running.done():
            self.writer.running.result()
        if (now := time.monotonic()) < self.looked_at + 1:
            return
        self.looked_at = now
        for process in self.healthy():
            process.ended()
            stopped = [j for j in process.get("/status").json["jobs"] if j["state"] == "stopped"]
            if not stopped:
                self.stopped_since.pop(process, None)
            elif now > self.stopped_since.setdefault(process, now) + STOPPED_S:
                raise Violation(f"the job has stopped: {stopped[0]['why']}")

    def wait(self, what: str, condition: Callable[[], Any]) -> Any:
        deadline = time.monotonic() + PATIENCE_S
        while self.check_health() or not (value := condition()):
            if time.monotonic() > deadline:
                raise Violation(f"not within {PATIENCE_S} s: {what}")
            time.sleep(POLL_S)
        return value

    def idle(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.check_health()
            time.sleep(min(POLL_S, seconds))

    def owner(self, shard: int = 0) -> Process:
        def only_owner() -> Process | None:
            owners = [p for p in self.healthy() if p.owns(self.job, shard)]
            return owners[0] if len(owners) == 1 else None

        return self.wait(f"shard {shard} has an owner", only_owner)

    def ask(self, process: Server, verb: str, path: str, body: Any = None) -> Answer:
        """Repeats a request while the job has no owner, or has not reached the position."""
        answers: list[Answer] = []

        def is_answered() -> bool:
            answers[:] = [process.request(verb, path, body)]
            return answers[0].status not in (503, 504)

        try:
            self.wait(f"{process.http} answers {verb} {path}", is_answered)
        except Violation as e:
            raise Violation(f"{e}; the last response: {[a.body for a in answers]}") from None
        if answers[0].status != 200:
            raise Violation(f"{verb} {path}: {answers[0].status} {answers[0].body}")
        return answers[0]

    def count(self, process: Process, position: str = "") -> Answer:
        return self.ask(process, "GET", f"/q/{self.job}/count?min_position={quote(position)}")

    # --- checks after a takeover ---

    def check_reads(self, position: str, least: int) -> None:
        for process in self.healthy():
            if (n := self.count(process, position).json["n"]) < least:
                raise Violation(f"{process.http} counts {n} records, not {least}, at {position}")

    def check_progress(self) -> None:
        """Checks read-your-writes in every process, and waits until those writes are published."""
        written = self.writer.written
        if not self.app:
            self.check_reads(written.position, written.n_good)
        self.wait("the outputs appear", lambda: self.outputs.n_rows >= written.n_good)

    def check_parked(self) -> list[int]:
        """Checks that no listed id has changed its record. Returns the ids that can be skipped."""
        process = self.rng.choice(self.healthy())
        items = self.ask(process, "GET", f"/v1/parked?job={self.job}&limit=1000").json["items"]
        now = {item["id"]: item["key"] for item in items}
        expected = {i: key for i, key in self.ids.items() if i not in self.skipped}
        if self.skipped & now.keys() or not expected.items() <= now.items():
            raise Violation(f"parked are {now}, after {self.ids}; skipped are {self.skipped}")
        self.ids |= now
        return sorted(now)

    # --- what a fault interrupts ---

    def skip_parked(self) -> None:
        if ids := self.check_parked()[:-1]:
            self.ask(self.rng.choice(self.healthy()), "POST", "/v1/parked/decisions",
                     {"do": "skip", "job": self.job, "ids": ids, "reason": "a test"})
            self.skipped |= set(ids)

    def versions(self, process: Process) -> Any:
        return self.ask(process, "GET", f"/v1/jobs/{self.job}/versions").json

    def has_switched(self, process: Process) -> bool:
        versions = self.versions(process)
        if (versions.get("rebuild") or {}).get("state") in ("held", "stopped"):
            raise Violation(f"the switch does not happen: {versions}")
        return bool(versions["runs"] == self.version)

    def deploy(self, owner: Process) -> None:
        self.version += 1
        for process in self.proxies:
            process.file("job.lua", self.code())
        self.ask(owner, "POST", f"/v1/jobs/{self.job}/reload", {})

    # --- faults: each yields while the victim is away ---

    def kill(self, victim: Process) -> Iterator[None]:
        victim.kill()
        yield
        self.restart(victim)

    def kill_stalled(self, victim: Process) -> Iterator[None]:
        with self.proxies[victim].stall(self.cluster.state_topic(self.job)) as stall:
            self.wait("a shipment is held", stall.is_set)
            self.idle(STALL_S)
            with contextlib.suppress(OSError, http.client.HTTPException):
                answer = victim.get(f"/q/{self.job}/count")
                self.seen = answer if answer.status == 200 else self.seen
            victim.kill()
        yield
        self.restart(victim)

    def pause(self, victim: Process) -> Iterator[None]:
        victim.pause()
        end = time.monotonic() + self.args.pause
        yield
        self.idle(end - time.monotonic())
        victim.resume()

    def cut(self, victim: Process) -> Iterator[None]:
        self.proxies[victim].block()
        yield
        self.proxies[victim].heal()

    def stop(self, victim: Process) -> Iterator[None]:
        victim.terminate()
        yield
        self.restart(victim)

    def kill_in_snapshot(self, victim: Process) -> Iterator[None]:
        self.wait("the owner dies in a snapshot", lambda: not victim.is_running())
        yield
        self.restart(victim)

    def arm_next_owner(self) -> None:
        """Hands the job over to a process that will kill itself during a snapshot."""
        owner = self.owner()
        other, = (p for p in self.proxies if p is not owner)
        other.terminate()
        self.restart(other, f"snapshot_slice=kill@{self.rng.randint(1, 6)}")
        self.victim = other
        owner.terminate()
        with contextlib.suppress(OSError, http.client.HTTPException):  # it may die while we ask
            until("the armed process takes over",
                  lambda: not other.is_running() or other.owns(self.job, 0), PATIENCE_S)
        self.restart(owner)

    def take_over(self, fault: str) -> None:
        shard = self.rng.randrange(self.n_shards)
        if self.kind == "parked":
            self.skip_parked()
        self.seen = self.count(self.rng.choice(self.healthy()))
        if fault == "kill, snapshot":
            self.arm_next_owner()
        victim = self.victim or self.owner(shard)
        if self.kind == "switch":
            self.deploy(victim)
            if self.rng.random() < 0.5 and fault != "kill, stalled":
                while not self.has_switched(victim):
                    self.check_health()
                    time.sleep(0.01)
        self.victim = victim
        inject = {"kill": self.kill, "kill, stalled": self.kill_stalled, "pause": self.pause,
                  "cut": self.cut, "stop": self.stop, "kill, snapshot": self.kill_in_snapshot}
        for _ in inject[fault](victim):
            self.owner(shard)
            # A paused owner keeps its PostgreSQL connection, for which the new owner must wait.
            if not (self.app and fault == "pause"):
                self.check_reads(self.seen.headers.get("Leat-Position", ""), self.seen.json["n"])
                self.check_progress()
        self.victim = None
        self.stopped_since.clear()
        self.check_progress()
        if self.kind == "switch":
            self.wait("the switch happens", lambda: self.has_switched(self.owner()))
        self.idle(self.rng.random() * 0.3)

    def faults(self, n: int) -> list[str]:
        if self.args.control:
            return ["kill, stalled"] * n
        kinds = [kind for kind in FAULTS + ["kill, snapshot"] * (self.kind == "parked")
                 if self.args.only in kind]
        if not kinds:
            return []
        # Each group begins with other kinds, so that a short run has them all.
        first = (self.args.seed + 2 * self.number) % len(kinds)
        faults = kinds[first:] + kinds[:first]
        while len(faults) < n:
            faults += self.rng.sample(kinds, len(kinds))
        return faults[:n]

    # --- the end ---

    def describe(self) -> str:
        """Returns the logs and the status of the processes, for the report of a failure."""
        lines = [self.cluster.traces(), f"{self.writer.written}, {self.outputs.n_rows} outputs"]
        for process in self.cluster.awake():
            with contextlib.suppress(OSError, http.client.HTTPException):
                lines += [f"{process.peer}: {json.dumps({k: job.get(k) for k in STATUS_FIELDS})}"
                          for job in process.get("/v1/status").json["jobs"]]
        return "\n".join(lines)

    def compare_with_reference(self) -> None:
        written = self.writer.stop()
        reference = Server("--kafka", self.kafka.address, "--prefix", self.cluster.prefix)
        self.stack.callback(reference.close)
        reference.args.insert(0, reference.file("job.lua", JOB % {
            "name": self.reference_job, "version": 1, "source": TOPIC_SOURCE % f"{self.job}.in"}))
        reference.start()
        expected = Outputs(self.kafka.address, self.reference_job)
        self.stack.callback(expected.close)
        for outputs in (self.outputs, expected):
            self.wait("all outputs appear", lambda: not expected.poll() and (
                outputs.n_rows >= written.n_good and len(outputs.dead) >= written.n_bad))
        if (self.outputs.rows, set(self.outputs.dead)) != (expected.rows, set(expected.dead)):
            raise Violation("the outputs differ from those of one undisturbed process")
        for table in ("heads", "slots"):
            rows = self.ask(reference, "GET", f"/q/{self.reference_job}/{table}").json
            for process in self.proxies:
                found = self.ask(process, "GET", f"/q/{self.job}/{table}?confirmed=1").json
                if not rows or found != rows:
                    raise Violation(f"table {table} differs from that of one undisturbed process")
        if self.kind == "parked" and len(self.check_parked()) + len(self.skipped) != written.n_bad:
            raise Violation(f"{written.n_bad} records are bad, but parked were {self.ids}")
        if app := self.app:
            self.wait("the outbox is emptied", lambda: not app.sql("select from outbox limit 1"))
        self.campaign.note("records", written.n_good + written.n_bad)


class Cancelled(Exception):
    """Another group has failed."""


class Campaign:
    def __init__(self, args: argparse.Namespace, stack: contextlib.ExitStack):
        self.args, self.failed, self.lock = args, threading.Event(), threading.Lock()
        self.counts: Counter[str] = Counter()
        self.kinds = [CONTROLS[args.control][0]] if args.control else args.groups.split(",")
        self.kafka = stack.enter_context(kafka_test_cluster.cluster(args, 1, BROKER_SETTINGS))
        numbers = [i for i, kind in enumerate(self.kinds) if kind in ("stream", "polling")]
        postgres = stack.enter_context(Postgres()) if numbers else None
        self.apps = {i: postgres.database() for i in numbers if postgres}
        for app in self.apps.values():
            app.sql(TABLE)

    def note(self, what: str, n: int = 1) -> None:
        with self.lock:
            self.counts[what] += n

    def run_group(self, number: int) -> str | None:
        """Runs one group's share of the takeovers. Returns a description of its failure, if any."""
        share = len(range(number, self.args.count, len(self.kinds)))
        doing = "the start"
        with contextlib.ExitStack() as stack:
            group = Group(self, number, self.kinds[number], stack)
            try:
                group.start()
                for i, fault in enumerate(group.faults(share)):
                    doing, began = f"takeover {i + 1} ({fault})", time.monotonic()
                    group.take_over(fault)
                    for what in ("takeovers", f"by {fault}", f"in {group.kind}"):
                        self.note(what)
                    if self.args.verbose:
                        print(f"{group.job}: {doing}, {time.monotonic() - began:.1f} s", flush=True)
                doing = "the end"
                group.compare_with_reference()
            except Cancelled:
                pass
            except Exception:
                self.failed.set()
                return f"{group.describe()}\n{traceback.format_exc()}{group.job}, at {doing}"
        return None

    def summary(self) -> str:
        def listed(prefix: str) -> str:
            return "; ".join(f"{what.removeprefix(prefix)} {n}"
                             for what, n in sorted(self.counts.items()) if what.startswith(prefix))

        return (f"{self.counts['takeovers']} takeovers ({listed('by ')}) in the groups "
                f"({listed('in ')}), {self.counts['records']} records")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("count", type=int, nargs="?", default=10, help="takeovers in all (10)")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 20))
    parser.add_argument("--groups", default=",".join(GROUPS), help="kinds, which may repeat (all)")
    parser.add_argument("--only", default="", help="only the faults whose name contains this")
    parser.add_argument("--session", type=int, default=2000, help="session timeout in ms (2000)")
    parser.add_argument("--pause", type=float, default=0, help="least seconds of a pause (0)")
    parser.add_argument("--control", choices=CONTROLS, help="the safeguard to disable")
    parser.add_argument("--verbose", action="store_true", help="print each takeover")
    args = kafka_test_cluster.options(parser)
    if not set(args.groups.split(",")) <= set(GROUPS):
        parser.error(f"the groups are {', '.join(GROUPS)}")
    began = time.monotonic()
    with contextlib.ExitStack() as stack:
        campaign = Campaign(args, stack)
        with ThreadPoolExecutor(len(campaign.kinds)) as pool:
            failures = list(filter(None, pool.map(campaign.run_group, range(len(campaign.kinds)))))
    if args.control and any(CONTROLS[args.control][1] in failure for failure in failures):
        print(f"{args.control} is caught, seed {args.seed}")
        return 0
    if failures or args.control:
        print(*failures or [f"{args.control} is not caught"], f"FAILED, seed {args.seed}", sep="\n")
        return 1
    print(f"{campaign.summary()}, {time.monotonic() - began:.0f} s, seed {args.seed}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
