#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Injects faults into three nodes under load, and checks that nothing acknowledged is harmed.

    campaign.py                       the full campaign
    campaign.py --only kill=5,cut=3   just these faults

The faults are shuffled and dealt into rounds. A round is one history of the black-box checker
(tests/interop/checker), whose clients are idempotent and transactional producers, and consumers
with either group protocol or with none. Jobs, deleted keys and records, the schema registry, users,
ACLs and tokens are checked after each round (campaign_workloads.py), as is the equality of the
nodes' files.

Each finished round is appended to rounds.jsonl in the directory --out. The same command with the
same directory runs only the rounds that have not passed. A failed round leaves its history and the
nodes' logs there. It needs root, for namespaces and loop devices.

Exit codes: 0 passed, 1 a violation, 77 cannot run here.
"""

import argparse
import json
import os
import random
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import traceback
from collections import Counter, defaultdict
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.install import downloads

if __name__ == "__main__" and Path(sys.prefix) != downloads.path("python-clients"):  # for KIP-848
    PYTHON = downloads.path("python-clients") / "bin/python"
    os.execv(PYTHON, [PYTHON, "-B", *sys.argv])

from tests.crash.campaign import Violation
from tests.e2e.cluster import campaign_workloads as workloads
from tests.e2e.cluster.campaign_faults import N_PATTERNS, PATIENCE_S, PROBE_TOPIC, Faults
from tests.e2e.cluster.namespaced_cluster import NamespacedCluster, enter_namespaces
from tests.interop.checker import find_history_anomalies, operation_history, verifiable_records
from tests.interop.checker.broker_fault_injection import Fault
from tests.interop.checker.workload_phases import Phases
from tests.support.disk import no_disk_here

# The default number of each kind of fault (campaign_faults.py). Cuts go through all patterns.
COUNTS = {"kill": 200, "pause": 50, "cut": N_PATTERNS, "power": 70, "blackout": 30, "stop": 10,
          "outage": 10, "full": 12, "empty": 10, "stale": 5}  # fmt: skip
PROFILES = ["safe", "subscribe", "kip848"]
BACKGROUND = {"jobs": workloads.Jobs, "keys": workloads.Tombstones, "trim": workloads.Trimmed,
              "ids": workloads.Registry}  # fmt: skip
CLIENTS, TOPIC_EXISTS = 4, 36
# A deposed leader may answer reads from its old state until it notices, which takes at most an
# election timeout. These anomalies are such reads if a pause or a cut was active.
STALE_READS, STALE_FAULTS, NOTICE_NS = ("C16", "C18"), ("pause", "cut"), 1_500_000_000


class PacedPhases(Phases):
    rest_s = 0.0

    def load(self, work, processes, faults):
        work.rest_s = self.rest_s
        super().load(work, processes, faults)


class Site:
    """One cluster with its workloads, in the role of the checker's broker."""

    def __init__(self, args: argparse.Namespace, stack: ExitStack, seed: int):
        self.args, self.stack, self.rng = args, stack, random.Random(seed)
        self.cluster = NamespacedCluster(
            stack,
            *workloads.JOB_ARGS,
            *("--topic", f"{PROBE_TOPIC}=1"),
            jobs=workloads.JOB_FILES,
            fail=",".join(filter(None, ["small_snapshots", args.control])),
        )
        self.address = self.cluster.brokers
        self.faults = Faults(self.cluster, self.rng)
        self.access = workloads.Access(self.cluster, self.rng)
        self.background, self.pending, self.doing = [], [], "the start"

    def start(self):
        for node in self.cluster.nodes:
            node.launch()
        self.faults.await_whole()
        self.faults.await_acknowledgement()
        self.cluster.until("the workloads' topics are created", self.create_topics)
        self.background = [
            kind(self.cluster, self.stack, random.Random(self.rng.random()))
            for name, kind in BACKGROUND.items()
            if name in self.args.workloads
        ]

    def create_topics(self) -> bool:
        with self.cluster.leader().connect() as c:
            return all(
                c.create_topics({kind.TOPIC: 1}, kind.SETTINGS)[kind.TOPIC] in (0, TOPIC_EXISTS)
                for kind in (workloads.Tombstones, workloads.Trimmed)
            )

    def check_alive(self):
        for node in self.cluster.nodes:
            node.ended()

    def suffer(self, _: Fault):
        fault = self.pending.pop(0)
        self.doing = f"{fault}, at {time.strftime('%H:%M:%S')}"
        if "access" in self.args.workloads and self.rng.random() < 0.3:
            self.access.change()
        for node in self.cluster.nodes:
            with open(node.trace_path, "a") as trace:
                print(f"--- {self.doing}", file=trace)
        began = time.monotonic()
        self.faults.inject(fault)
        if self.args.verbose:
            print(f"{fault}: {time.monotonic() - began:.1f} s", flush=True)

    def file_difference(self, places):
        for place in places:
            copies = [node.segments(*place) for node in self.cluster.nodes]
            if len(set(copies)) > 1:
                return f"the copies of {place} differ; sizes: {[len(c or '') for c in copies]}"
        return None

    def run_round(self, number: int, faults: list[str], path: Path) -> Counter:
        """Runs and checks one round, and returns its figures."""
        kinds = [fault.split()[0] for fault in faults]
        profile = PROFILES[(number + number // self.args.clusters) % len(PROFILES)]
        run = operation_history.Run(profile, self.args.seed + number, 400, sorted(set(kinds)))
        phases = PacedPhases(self, PATIENCE_S)
        phases.rest_s, self.pending = self.args.rest / 1000, list(faults)
        self.faults.gaps.clear()
        phases.record(run, CLIENTS, [Fault(0, kind, 0) for kind in kinds], path)
        self.doing = f"the checks after {self.doing}"
        figures = judge(path)
        self.faults.await_whole()
        places = [phases.space.place(key) for key in verifiable_records.PLAIN]
        workloads.settle(self.cluster, lambda: self.file_difference(places))
        for workload in (*self.background, self.access):
            workload.verify()
        phases.delete_topics()
        return figures

    def keep_evidence(self, directory: Path):
        for node in self.cluster.nodes:
            if node.process:
                shutil.copy(node.trace_path, directory / f"{node.name}.log")
            if self.args.keep_data:
                node.kill()
                subprocess.run(["cp", "-a", node.data, directory / node.name], check=False)


def judge(path: Path) -> Counter:
    history = operation_history.read(path)
    verdict = find_history_anomalies.analyse(history)
    by_line = {op.line: op for op in history.operations}
    windows = [op for op in history.operations if op.kind in STALE_FAULTS]

    def is_stale_read(anomaly):
        op = by_line[anomaly.line]
        overlaps = any(w.start < op.end and op.start < w.end + NOTICE_NS for w in windows)
        return anomaly.id in STALE_READS and op.kind != "final" and overlaps

    wrong = [
        f"{find_history_anomalies.NAMES[a.id]}, line {a.line}: {a.text}"
        for a in verdict.anomalies
        if not is_stale_read(a)
    ]
    if wrong or verdict.shortfalls:
        raise Violation("\n".join(wrong[:10] or verdict.shortfalls))
    return Counter({**verdict.figures, "stale reads": len(verdict.anomalies)})


# --- rounds and their evidence ---


def plan_rounds(args: argparse.Namespace) -> list[list[str]]:
    rng = random.Random(args.seed)
    patterns = rng.sample(range(1, N_PATTERNS + 1), N_PATTERNS)
    faults = [
        f"cut {patterns[i % N_PATTERNS]}" if kind == "cut" else kind
        for kind, n in args.only.items()
        for i in range(n)
    ]
    rng.shuffle(faults)
    return [faults[i : i + args.round] for i in range(0, len(faults), args.round)]


def read_results(out: Path) -> dict[int, dict]:
    """Returns the last result of each round."""
    path = out / "rounds.jsonl"
    lines = path.read_text().splitlines() if path.exists() else []
    return {result["round"]: result for result in map(json.loads, lines)}


def add_result(out: Path, result: dict):
    with open(out / "rounds.jsonl", "a") as file:
        file.write(json.dumps(result) + "\n")
    verdict = f"FAILED in {result['failure']}" if "failure" in result else "passed"
    print(f"round {result['round']}, {result['seconds']} s: {verdict}", flush=True)


def run_site(args: argparse.Namespace, rounds: list[tuple[int, list[str]]]):
    """Runs and removes rounds on a new cluster, until one fails."""
    with ExitStack() as stack:
        site = Site(args, stack, args.seed + rounds[0][0])
        while rounds:
            (number, faults), began = rounds.pop(0), time.monotonic()
            directory, result = args.out / f"round-{number}", {"round": number}
            directory.mkdir(exist_ok=True)
            try:
                if site.doing == "the start":
                    site.start()
                figures = site.run_round(number, faults, directory / "history.jsonl")
                result |= {"figures": figures, "gaps": site.faults.gaps}
                shutil.rmtree(directory)
            except Exception as e:
                site.keep_evidence(directory)
                (directory / "failure.txt").write_text(traceback.format_exc())
                summary = "\n".join(str(e).splitlines()[:3])[:600]
                result["failure"] = f"{site.doing}: {summary}\n(see {directory})"
                result["violation"] = isinstance(e, Violation)
            add_result(args.out, result | {"seconds": round(time.monotonic() - began)})
            if "failure" in result:
                return


def run_worker(args: argparse.Namespace):
    passed = {n for n, result in read_results(args.out).items() if "failure" not in result}
    rounds = list(enumerate(plan_rounds(args)))[args.worker :: args.clusters]
    rounds = [(number, faults) for number, faults in rounds if number not in passed]
    enter_namespaces()
    while rounds:
        run_site(args, rounds)
        if not args.keep_going:
            break


def summarize(args: argparse.Namespace) -> bool:
    results = [r for r in read_results(args.out).values() if "failure" not in r]
    figures, gaps = Counter(), defaultdict(list)
    for result in results:
        figures.update(result["figures"])
        for kind, seconds in result["gaps"].items():
            gaps[kind] += seconds
    n_rounds = len(plan_rounds(args))
    print(f"{len(results)} of {n_rounds} rounds have passed, seed {args.seed}, in {args.out}")
    print("  faults:", ", ".join(f"{kind} {figures.pop(kind, 0)}" for kind in args.only))
    print("  clients:", ", ".join(f"{name} {n}" for name, n in figures.items()))
    for kind, seconds in sorted(gaps.items()):
        print(
            f"  next acknowledgement after {kind}: median {statistics.median(seconds):.2f} s, "
            f"longest {max(seconds):.2f} s, of {len(seconds)}"
        )
    return len(results) == n_rounds


def counts(text: str) -> dict[str, int]:
    found = {kind: int(n) for kind, _, n in (item.partition("=") for item in text.split(","))}
    if not found.keys() <= COUNTS.keys():
        raise argparse.ArgumentTypeError(f"the faults are {', '.join(COUNTS)}")
    return found


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    listed = ",".join(f"{kind}={n}" for kind, n in COUNTS.items())
    others = ",".join([*BACKGROUND, "access"])
    add = parser.add_argument
    add("--only", type=counts, default=COUNTS, metavar="KIND=N,...", help=f"the faults ({listed})")
    add("--clusters", type=int, default=3, help="clusters that run side by side (3)")
    add("--round", type=int, default=20, help="faults in a round (20)")
    add("--rest", type=int, default=40, help="milliseconds between a client's operations (40)")
    add("--workloads", default=others, metavar="A,B", help=f"beside the checker's ({others})")
    add("--seed", type=int, default=1, help="the seed of the order of faults (1)")
    add("--out", type=Path, help="the directory for evidence (a new one)")
    add("--control", help="a safeguard to disable, which must cause a violation; needs failpoints")
    add("--keep-going", action="store_true", help="continue on a new cluster after a failure")
    add("--keep-data", action="store_true", help="keep the data directories of a failed round")
    add("--verbose", action="store_true", help="print each fault")
    add("--worker", type=int, help=argparse.SUPPRESS)
    return parser.parse_args()


def main() -> int:
    args = parse()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if args.worker is not None:
        run_worker(args)
        sys.stdout.flush()
        os._exit(0)  # the clients of a failed round may still be waiting for their cluster
    if why := no_disk_here():
        print(f"skipped: {why}")
        return 77
    args.out = args.out or Path(tempfile.mkdtemp(prefix="leat-campaign-"))
    args.out.mkdir(parents=True, exist_ok=True)
    plan, path = json.dumps(plan_rounds(args)), args.out / "plan.json"
    if path.exists() and path.read_text() != plan:
        sys.exit(f"{args.out} belongs to a campaign with other faults: choose another --out")
    path.write_text(plan)
    command = [sys.executable, "-B", *sys.argv, "--out", str(args.out), "--worker"]
    with ExitStack() as stack:
        workers = [subprocess.Popen([*command, str(i)]) for i in range(args.clusters)]
        for worker in workers:
            stack.callback(worker.wait)
            stack.callback(worker.terminate)
        if 77 in [worker.wait() for worker in workers]:
            return 77
    passed = summarize(args)
    if args.control:
        caught = any(result.get("violation") for result in read_results(args.out).values())
        print(f"{args.control} is {'caught' if caught else 'not caught'}")
        return 0 if caught else 1
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
