#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests exactly-once processing on an external cluster under leat, network and broker faults.

At least N records are produced to a topic, partly in transactions and among aborted ones, while the
eight jobs of tests/crash/jobs read it through a proxy. tests/crash/expected_job_results.py checks
their outputs as a read_committed consumer sees them, and snapshots of their databases after each
crash.

Every kind of fault is injected once; more, up to --faults, are drawn by weight. Input continues
throughout, and a fault counts only once it has been observed: the process has died at its
failpoint, the proxy has caught the request, or the coordinator has timed the transaction out.

--control disables one safeguard, and the fault that it guards against must cause a violation. LEAT
must be a build with failpoints. Exit codes: 0 passed, 1 violation, 77 cannot run here.
"""
import argparse
import contextlib
import gc
import http.client
import itertools
import os
import random
import shutil
import signal
import sys
import tempfile
import threading
import time
import traceback
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.crash import expected_job_results
from tests.crash.campaign import Violation
from tests.crash.expected_job_results import NAMES, PARTITIONS
from tests.e2e.external.exactly_once_clients import ABORTED, PATIENCE_S, Follower, Writer, topic_of
from tests.support import kafka_test_cluster
from tests.support.kafka_fault_proxy import Call, Filter, Proxy, Trap
from tests.support.server import Server, until

# The jobs that publish an output for nearly every input record.
BUSY = ["copy", "sums", "chain", "poison", "growing", "fan"]
# Failpoints, each with the maximum number of times that it is passed before it kills the process. A
# job passes the first three only at startup.
POINTS = [("ext_before_init", 7), ("ext_after_init", 7), ("ext_after_claim", 7),
          ("ext_after_begin", 30), ("ext_between_rows", 3000), ("ext_before_progress", 30),
          ("ext_before_commit", 30), ("ext_after_commit", 30), *expected_job_results.STEP_POINTS]
# If leat crashes three times in a row on the same record, it moves that record to the dead-letter
# queue, and the oracle would report a loss. So the test lets the jobs make progress after two
# crashes.
DEATHS_IN_A_ROW = 2
# Transaction timeouts. The long one is the default and exceeds every wait in this test, so a
# transaction times out only when the test injects that fault.
LONG_TIMEOUT_MS, SHORT_TIMEOUT_MS = 900000, 2000
BANK_SNAPSHOTS = 40  # about how often a run checks the bank job's database, which is slow to read


def id_of(job: str) -> str:
    return f"leat.{job}.1.0"


def of_job(job: str) -> Filter:
    return lambda call: id_of(job).encode() in call.frame


def progress_of(job: str) -> Filter:
    return lambda call: topic_of(job).encode() in call.frame


class Run:
    """Owns the cluster, leat, the traffic and the oracle; `stack` shuts them down."""

    def __init__(self, args: argparse.Namespace, stack: contextlib.ExitStack):
        self.args, self.rng = args, random.Random(args.seed)
        self.oracle = expected_job_results.Oracle(args.fan)
        self.stack, self.deaths, self.looked_at = stack, 0, 0.0
        self.victims = itertools.cycle(self.rng.sample(BUSY, len(BUSY)))
        self.cluster = stack.enter_context(kafka_test_cluster.cluster(args, args.nodes, own=True))
        self.cluster.create(dict.fromkeys(expected_job_results.TOPICS, PARTITIONS))
        self.proxy = stack.enter_context(Proxy(self.cluster.address))
        self.jobs = stack.enter_context(tempfile.TemporaryDirectory(prefix="leat-once-")) + "/jobs"
        self.files = expected_job_results.copy_jobs(self.jobs)
        self.writer = Writer(self.cluster.address, args.seed)
        stack.callback(self.writer.stopping.set)
        self.server = self.new_server()
        self.launch()
        for job in NAMES:
            self.cluster.end(topic_of(job), 0)  # waits until leat has created the topic
        self.follower = Follower(self.cluster.address, self.oracle)
        stack.callback(self.follower.close)

    # --- waiting ---

    def wait(self, what: str, condition: Callable[[], object], dying: bool = False) -> None:
        """Waits for the condition while the oracle checks the output. Fails if any job stops."""
        def holds() -> object:
            self.follower.poll()
            if self.writer.running.done():
                self.writer.running.result()
            if not (dying or self.is_down):
                self.server.ended()
            if time.monotonic() > self.looked_at + 2:
                self.looked_at = time.monotonic()
                assert all(j["state"] != "stopped" for j in self.status()), "a job has stopped"
            return condition()

        until(what, holds, PATIENCE_S)

    def status(self) -> list[expected_job_results.Record]:
        with contextlib.suppress(OSError, http.client.HTTPException):
            return [] if self.is_paused else self.server.get("/status").json["jobs"]
        return []

    def sprung(self, trap: Trap) -> Trap:
        self.wait("the proxy catches the request", lambda: trap.call)
        return trap

    def publishes(self, jobs: Sequence[str]) -> None:
        """Waits until the current leat process has published new records for each job. That takes
        two transactions, since a dead or paused process may still have one in flight."""
        ends = {topic: self.cluster.end(topic, 0) for topic in map(topic_of, jobs)}
        for topic, end in ends.items():
            self.wait(f"{topic} tells of more rows", lambda: self.follower.went_on[topic] >= end)

    def reaches(self, done: Callable[[str, str, dict[int, int]], bool]) -> None:
        """Waits until done(data directory, job, current input end offsets) is true for every
        job."""
        self.sees(["in"])
        ends = dict(self.oracle.read_to)
        for job in NAMES:
            self.wait(f"{job} gets to {ends}", lambda: done(self.server.data, job, ends))

    def sees(self, topics: Sequence[str]) -> None:
        ends = {(t, p): self.cluster.end(t, p) for t in topics for p in range(PARTITIONS)}
        self.wait("the follower reads to the ends",
                  lambda: all(self.follower.ends[at] >= end for at, end in ends.items()))

    # --- starting and stopping leat ---

    def new_server(self) -> Server:
        server = Server()
        self.stack.callback(server.close)
        self.stack.callback(server.kill)
        return server

    def launch(self, failpoint: str = "", timeout_ms: int = LONG_TIMEOUT_MS) -> None:
        self.server.args = [*self.files, "--kafka", self.proxy.address,
                            "--param", f"fan={self.args.fan}",
                            "--client", f"transaction.timeout.ms={timeout_ms}"]
        self.server.env["LEAT_FAIL"] = f"{self.args.control or ''},{failpoint}"
        self.server.launch()
        self.is_down, self.is_paused, self.is_new = False, False, True

    def running(self) -> str:
        """Starts leat if it is down, lets it catch up, and returns the job for the next fault."""
        if self.is_down:
            self.launch()
        if self.is_new:
            self.reaches(expected_job_results.has_read)
            self.publishes(BUSY)
            self.deaths, self.is_new = 0, False
        return next(self.victims)

    def pause(self) -> None:
        self.server.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.server.process.pid, os.WSTOPPED)
        self.is_paused = True

    def resume(self, server: Server) -> None:
        server.process.send_signal(signal.SIGCONT)
        self.is_paused = False

    def terminate(self) -> None:
        self.server.ended()
        self.server.terminate()
        self.is_down = True

    def kill(self) -> None:
        self.server.kill()
        code = self.server.process.returncode
        assert code == -signal.SIGKILL, f"leat has ended with {code}"
        self.is_down, self.deaths = True, self.deaths + 1
        bank = ["bank"] if self.rng.random() * self.args.faults < 2 * BANK_SNAPSHOTS else []
        self.oracle.take_snapshots(self.server.data, ["sums", "chain", *bank])

    def settle(self) -> float:
        """Ends the input and runs all checks. Returns how many seconds the jobs took to reach zero
        lag."""
        began = time.monotonic()
        self.running()
        self.wait("all input is written", lambda: self.writer.n_committed >= self.args.n)
        self.writer.close_windows()
        self.reaches(expected_job_results.has_done)
        self.wait("every lag is 0", lambda: [j["lag"] for j in self.status()] == [0] * len(NAMES))
        seconds = time.monotonic() - began
        self.terminate()
        self.sees(expected_job_results.TOPICS)
        self.writer.check(self.oracle.inputs)
        # Count the input as read to its end offsets, which may lie after a transaction marker.
        self.oracle.read_to = {p: self.follower.ends["in", p] for p in range(PARTITIONS)}
        self.oracle.finish(self.server.data)
        return seconds


# --- faults of leat ---

def die_at(point: str, most: int, run: Run) -> None:
    if run.deaths == DEATHS_IN_A_ROW:
        run.running()
    if not run.is_down:
        run.terminate()
    run.launch(f"{point}=kill@{run.rng.randint(1, most)}")
    run.wait(f"leat dies at {point}", lambda: not run.server.is_running(), dying=True)
    run.kill()


def kill_at_random(run: Run) -> None:
    run.running()
    moment = time.monotonic() + run.rng.uniform(0, 0.2)
    run.wait("the moment", lambda: time.monotonic() > moment)
    run.kill()


def kill_before_progress(run: Run) -> None:
    """Holds leat's write to the progress topic, kills leat, and delivers the write after leat has
    restarted."""
    late = run.sprung(run.proxy.hold("Produce", progress_of(run.running())))
    run.kill()
    run.running()
    late.release()


def kill_before_end(run: Run) -> None:
    """Kills leat, and delivers its delayed EndTxn just before the new process's InitProducerId."""
    job = run.running()
    late = run.sprung(run.proxy.hold("EndTxn", of_job(job)))
    run.kill()
    init = run.proxy.hold("InitProducerId", of_job(job))
    run.launch()
    run.sprung(init)
    late.release()
    init.release()
    run.running()


def pause_past_timeout(run: Run) -> None:
    def is_aborted() -> bool:
        found, = run.cluster.coordinator(id_of(job)).call(
            "DescribeTransactions", 0, {"transactional_ids": [id_of(job)]})["transaction_states"]
        return found["transaction_state"] == "CompleteAbort" or (
            found["producer_epoch"] > late.call.request["producer_epoch"])

    job = run.running()
    run.terminate()
    run.launch(timeout_ms=SHORT_TIMEOUT_MS)
    run.publishes([job])
    late = run.sprung(run.proxy.hold("EndTxn", of_job(job)))
    run.pause()
    run.wait("the transaction is timed out", is_aborted)
    late.release()
    run.resume(run.server)
    run.publishes([job])
    run.terminate()


def zombie(idle: bool, run: Run) -> None:
    """Pauses leat, starts a second leat on a copy of the data directory, and resumes the first. The
    jobs of the first process (the zombie) must stop.

    An idle zombie has no open transaction, so only fencing can stop it."""
    run.running()
    run.publishes(NAMES)
    if idle:
        run.writer.stop()
        run.reaches(expected_job_results.has_done)
    run.pause()
    if idle:
        run.writer.start()
    old, run.server = run.server, run.new_server()
    shutil.copytree(old.data, run.server.data)
    run.launch()
    run.publishes(NAMES)
    run.resume(old)
    for job in NAMES:
        run.wait(f"the zombie's {job} stops", lambda: old.job(job)["state"] == "stopped")
        assert f"runs {job} 1 since" in old.job(job)["why"], old.job(job)
    old.kill()
    old.close()
    run.running()


# --- faults of the network; the next fault comes while the job recovers ---

def lose_answer(api: str, run: Run) -> None:
    run.sprung(run.proxy.lose_answer(api, of_job(run.running())))


def end_late(run: Run) -> None:
    """Delays an EndTxn request until librdkafka has retried it. The original request is then
    delivered between two batches of the next transaction, where it could commit half of that
    transaction."""
    def follows_a_batch(call: Call) -> bool:
        if not of_job(job)(call):
            return False
        if stored.is_set():
            return True
        if call.forward()["responses"][0]["partition_responses"][0]["error_code"] == 0:
            stored.set()
        return False

    job, stored = run.running(), threading.Event()
    late = run.sprung(run.proxy.hold("EndTxn", of_job(job)))
    second = run.proxy.hold("Produce", follows_a_batch)
    late.call.cut()
    run.sprung(second)
    late.release()
    second.release()


def cut_connections(run: Run) -> None:
    run.running()
    run.wait("connections are cut", run.proxy.cut)


# --- faults of brokers ---

def kill_broker(run: Run) -> None:
    """Kills the coordinator of a transaction that is open or has just been decided. With three
    nodes, the broker stays down until the jobs have continued without it."""
    def in_sync() -> bool:
        topics = run.cluster.call("Metadata", 4, {"topics": None})["topics"]
        return all(len(p["isr_nodes"]) == len(run.cluster.nodes)
                   for topic in topics for p in topic["partitions"])

    job = run.running()
    run.wait("all replicas are in sync", in_sync)
    node = run.cluster.coordinator(id_of(job))
    end = run.sprung(run.proxy.hold("EndTxn", of_job(job)))
    if run.rng.random() < 0.5:
        end.release()
    node.kill()
    try:
        end.release()
        if len(run.cluster.nodes) > 1:
            run.publishes(BUSY)
    finally:
        node.start()
    run.publishes(BUSY)


# --- the campaign ---

# Each kind of fault with its weight; the slow ones are rare.
DEATHS = {f"killed at {point}": (17, partial(die_at, point, most)) for point, most in POINTS}
FAULTS: dict[str, tuple[int, Callable[[Run], None]]] = {
    **DEATHS,
    "killed at random": (60, kill_at_random),
    "killed, progress record late": (30, kill_before_progress),
    "killed, EndTxn late": (40, kill_before_end),
    "paused past the time-out": (10, pause_past_timeout),
    "zombie at work": (10, partial(zombie, False)),
    "zombie that was idle": (5, partial(zombie, True)),
    "answer to EndTxn lost": (200, partial(lose_answer, "EndTxn")),
    "answer to Produce lost": (120, partial(lose_answer, "Produce")),
    "answer to AddPartitionsToTxn lost": (40, partial(lose_answer, "AddPartitionsToTxn")),
    "EndTxn repeated, the first late": (160, end_late),
    "all connections cut": (20, cut_connections),
    "broker killed": (15, kill_broker),
}
# For each switch that disables a safeguard, the faults that must then cause a violation.
CONTROLS = {"ext_progress_apart": ["killed, progress record late"],
            "ext_new_txn_id": ["zombie that was idle"],
            "ext_keep_producer": ["EndTxn repeated, the first late"],
            "ext_read_uncommitted": []}


def schedule_of(run: Run) -> list[str]:
    if run.args.control:
        return CONTROLS[run.args.control]
    kinds = [kind for kind in FAULTS if run.args.only in kind]
    kinds += run.rng.choices(kinds, [FAULTS[kind][0] for kind in kinds],
                             k=run.args.faults - len(kinds))
    run.rng.shuffle(kinds)
    # Schedule failpoint crashes in pairs, so that the second one interrupts a recovery.
    deaths = [kind for kind in kinds if kind in DEATHS]
    groups = [deaths[i:i + DEATHS_IN_A_ROW] for i in range(0, len(deaths), DEATHS_IN_A_ROW)]
    groups += [[kind] for kind in kinds if kind not in DEATHS]
    run.rng.shuffle(groups)
    return [kind for group in groups for kind in group]


def campaign(run: Run) -> None:
    schedule, began = schedule_of(run), time.monotonic()
    happened: Counter[str] = Counter()
    seconds: defaultdict[str, float] = defaultdict(float)
    run.running()
    for i, kind in enumerate(schedule, 1):
        run.writer.due, before = run.args.n * i // len(schedule), time.monotonic()
        if run.args.verbose:
            print(f"{before - began:6.1f} s, {run.oracle.n_in} in, {run.oracle.n_out} out; "
                  f"fault {i}: {kind}", flush=True)
        FAULTS[kind][1](run)
        run.proxy.heal()
        happened[kind] += 1
        seconds[kind] += time.monotonic() - before
        if i == len(schedule) // 2:
            expected_job_results.grow(run.jobs)
    run.writer.due = run.args.n
    peace_s = run.settle()
    for kind in sorted(happened):
        print(f"{happened[kind]:5} {kind:36} {seconds[kind] / happened[kind]:5.1f} s each")
    assert peace_s <= run.args.within, f"the lag was 0 only {peace_s:.0f} s after the last fault"
    print(f"exactly once: {run.oracle.n_in} records in among {run.writer.fates.count(ABORTED)} "
          f"aborted ones, {run.oracle.n_out} out, {happened.total()} faults of {len(happened)} "
          f"kinds, {run.oracle.n_snapshots} snapshots, lag 0 after {peace_s:.1f} s of peace, "
          f"{time.monotonic() - began:.0f} s in all: all hold")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("n", metavar="N", type=int, nargs="?", default=20000)
    parser.add_argument("--faults", type=int, default=0)
    parser.add_argument("--fan", type=int, default=50,
                        help="the most outputs that the job fan makes of one record (50)")
    parser.add_argument("--only", default="", metavar="TEXT", help="faults with this in their name")
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=1, help="of Apache Kafka")
    parser.add_argument("--within", type=float, default=60, metavar="SECONDS",
                        help="from the last fault until every lag is 0")
    parser.add_argument("--seed", type=int, default=time.time_ns() % 10**9)
    parser.add_argument("--control", choices=CONTROLS)
    parser.add_argument("-v", "--verbose", action="store_true", help="a line for each fault")
    args = kafka_test_cluster.options(parser)
    print(f"seed {args.seed}, {args.cluster} as the cluster, {args.library} librdkafka", flush=True)
    sys.setswitchinterval(0.001)  # the proxy's threads must not wait long for the oracle
    gc.set_threshold(1000000)  # the oracle creates millions of objects, but no cycles
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with contextlib.ExitStack() as stack:
        run = Run(args, stack)
        try:
            campaign(run)
        except (Violation, AssertionError) as e:
            if args.control and isinstance(e, Violation):
                print(f"control {args.control} is noticed: {e}")
                return 0
            traceback.print_exc()
            print(run.server.trace(), *run.status(), f"FAILED, seed {args.seed}: {e}", sep="\n")
            return 1
    if args.control:
        print("FAILED: with the guarantee switched off everything held: the harness is blind")
    return 1 if args.control else 0


if __name__ == "__main__":
    sys.exit(main())
