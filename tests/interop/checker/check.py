#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Black-box test of a Kafka-protocol broker for lost, duplicated, reordered and dirty reads.

    check.py run HOST:PORT [options]                 uses a running broker; no faults
    check.py run HOST:PORT [options] -- COMMAND...   starts the broker, kills it and pauses it
    check.py analyse HISTORY...                      checks recorded histories again

Exit codes: 0 every history is valid, 1 an anomaly or too few successful operations, 2 usage error,
3 the broker cannot be started or reached.
"""
import argparse
import itertools
import json
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.checker import (
    broker_fault_injection,
    find_history_anomalies,
    operation_history,
    recording_kafka_clients,
)
from tests.interop.checker.workload_phases import Phases

N_EXAMPLES = 3  # how many examples of each kind of anomaly are printed


class Report:
    """Analyses history files and prints the verdicts."""

    def __init__(self, as_json: bool) -> None:
        self.as_json, self.n, self.n_valid = as_json, 0, 0
        self.totals: Counter[str] = Counter()
        self.profiles: set[str] = set()

    def add(self, path: Path) -> bool:
        recorded = operation_history.read(path)
        run, verdict = recorded.run, find_history_anomalies.analyse(recorded)
        self.n, self.n_valid = self.n + 1, self.n_valid + verdict.valid
        self.totals.update(verdict.figures)
        kinds = {id_: [f"line {a.line}: {a.text}" for a in found]
                 for id_, found in itertools.groupby(verdict.anomalies, lambda a: a.id)}
        if self.as_json:
            anomalies = {id_: {"name": find_history_anomalies.NAMES[id_], "count": len(texts),
                               "examples": texts[:N_EXAMPLES]} for id_, texts in kinds.items()}
            print(json.dumps({"history": str(path), "valid": verdict.valid, **vars(run),
                              **vars(verdict), "anomalies": anomalies}), flush=True)
            return verdict.valid
        if run.profile not in self.profiles:
            self.profiles.add(run.profile)
            print(f"profile {run.profile}:", *(f"{k}={v}" for k, v in run.client.items()))
            print("  allowed:", "; ".join(verdict.allowed))
        print(f"{path}: {'valid' if verdict.valid else 'NOT VALID'}: {listed(verdict.figures)}")
        for id_, texts in kinds.items():
            print(f"  {id_} {find_history_anomalies.NAMES[id_]}: {len(texts)}", *texts[:N_EXAMPLES],
                  sep="\n    ")
        for shortfall in verdict.shortfalls:
            print(f"  too little to tell: {shortfall}")
        sys.stdout.flush()
        return verdict.valid

    def close(self) -> int:
        if not self.as_json:
            print(f"{self.n_valid} of {self.n} histories are valid: {listed(self.totals)}")
        return 0 if self.n_valid == self.n else 1


def listed(figures: dict[str, int]) -> str:
    return ", ".join(f"{name} {n}" for name, n in figures.items())


def run_histories(args: argparse.Namespace, command: list[str], report: Report) -> None:
    """Runs the workload repeatedly, and checks the recorded operations of each run. Stops at the
    first run that fails the check, and keeps that run's topics and files."""
    out = args.out or Path(tempfile.mkdtemp(prefix="leat-checker-"))
    out.mkdir(parents=True, exist_ok=True)
    broker = broker_fault_injection.Broker(args.address, command, args.cut, out / "broker.txt")
    try:
        broker.start()
        for seed, profile in zip(range(args.seed, args.seed + args.histories),
                                 itertools.cycle(args.profiles)):
            run = operation_history.Run(profile, seed, args.operations, args.faults,
                              recording_kafka_clients.describe(operation_history.PROFILES[profile]))
            phases = Phases(broker, args.patience)
            path = out / f"{profile}-{seed}.jsonl"
            schedule = broker_fault_injection.schedule(seed, args.faults, args.each,
                                                       args.operations)
            phases.record(run, args.processes, schedule, path)
            if not report.add(path):
                return
            phases.delete_topics()
    finally:
        broker.end()
    if args.out is None:
        shutil.rmtree(out)


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text} is not a number above 0")
    return int(text)


def address(text: str) -> str:
    found = re.fullmatch(r"[^,\s]+:(\d+)", text)
    if found is None or not 0 < int(found[1]) < 65536:
        raise argparse.ArgumentTypeError(f"{text} is not HOST:PORT")
    return text


def some_of(choices: Iterable[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        for word in text.split(","):
            if word not in choices:
                raise argparse.ArgumentTypeError(f"'{word}' is none of {', '.join(choices)}")
        return text.split(",")
    return parse


def parse(words: list[str], command: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="check.py", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    verbs = parser.add_subparsers(dest="verb", required=True)
    run = verbs.add_parser("run", help="record histories and check them",
                           usage="check.py run HOST:PORT [options] [-- COMMAND...]")
    run.add_argument("address", type=address, metavar="HOST:PORT", help="where the broker listens")
    for name, default, text in (("histories", 1, "how many histories"),
                                ("operations", 10000, "operations in a history"),
                                ("processes", 12, "clients at a time"),
                                ("each", 3, "faults of each kind in a history"),
                                ("patience", 60, "report an anomaly after this many idle seconds")):
        run.add_argument(f"--{name}", type=positive, default=default, metavar="N",
                         help=f"{text} ({default})")
    run.add_argument("--profiles", type=some_of(operation_history.PROFILES), default=["safe"],
                     metavar="A,B",
                     help="client settings, in rotation: "
                          f"{', '.join(operation_history.PROFILES)} (safe)")
    run.add_argument("--faults", type=some_of(("kill", "pause", "stop", "power", "none")),
                     default=["kill", "pause"] if command else [], metavar="A,B",
                     help="kill, pause, stop (SIGTERM), power, none (with a command: kill,pause)")
    run.add_argument("--cut", metavar="SHELL", help="for power: drops unsynced data after a kill")
    run.add_argument("--seed", type=int, default=time.time_ns() % 10**9, metavar="N",
                     help="seed of the first history (from the clock)")
    run.add_argument("--out", type=Path, metavar="DIR",
                     help="keep the histories here (they are kept anyway if one is not valid)")
    analyse = verbs.add_parser("analyse", help="check history files")
    analyse.add_argument("files", type=Path, nargs="+", metavar="HISTORY")
    for verb in (run, analyse):
        verb.add_argument("--json", action="store_true", help="print one object for each history")
    args = parser.parse_args(words)
    if args.verb == "run":
        args.faults = [kind for kind in args.faults if kind != "none"]
        if args.faults and not command:
            run.error("faults need the command that starts the broker, after --")
        if ("power" in args.faults) != (args.cut is not None):
            run.error("the fault power and --cut need each other")
    return args


def main(words: list[str]) -> int:
    split = words.index("--") if "--" in words else len(words)
    command = words[split + 1:]
    args = parse(words[:split], command)
    report = Report(args.json)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the broker is stopped too
    try:
        if args.verb == "run":
            run_histories(args, command, report)
        else:
            for path in args.files:
                report.add(path)
    except (broker_fault_injection.Down, operation_history.Unreadable, OSError,
            subprocess.CalledProcessError) as e:
        print(f"check.py: {e}", file=sys.stderr)
        return 3 if args.verb == "run" else 2
    except KeyboardInterrupt:
        return 130
    return report.close()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
