#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Kills a server, or cuts its power, while it delivers to a flaky receiver and to PostgreSQL.

    sink_faults.py kill  N [--seed S] [--control SWITCH]
    sink_faults.py power N [--seed S] [--control SWITCH]

sink_workload.py has the job and the invariants. --control disables a safeguard, and succeeds only
if an invariant is then violated. Exit codes: 0 passed, 1 violation, 77 cannot run here.
"""
import argparse
import random
import shutil
import sys
import tempfile
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.crash.campaign import Violation
from tests.crash.sink_workload import JOB, TOPICS, Workload, summary
from tests.support.disk import Disk, no_disk_here
from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, until

CRASHES_PER_DIRECTORY = 25
CONTROL_CRASHES = 5  # how many crashes a control gets between two checks
CONTROL_CHECKS_MAX = 20


def crash_repeatedly(n: int, workload: Workload, server: Server,
                     cut: Callable[[], None]) -> Counter[str]:
    def wait(what: str, condition: Callable[[], bool]) -> None:
        until(lambda: f"{what}: {server.job('ship')}\n{server.trace()}",
              lambda: server.ended() or condition(), 120)

    server.start()
    workload.connect(server.address)
    for _ in range(n):
        workload.run_until_busy(wait)
        server.kill()
        cut()
        workload.check_atomic()
        server.start()
    return workload.check(server.address, lambda: server.job("ship"), wait)


def run_directory(n: int, pg: Postgres, data: str, cut: Callable[[], None], seed: int,
                  control: str | None) -> Counter[str]:
    # That control removes a delivery before its response, so its replies are always empty.
    has_replies = control != "sink_remove_at_submit"
    with closing(Workload(pg.database(), seed, has_replies)) as workload:
        server = Server(*TOPICS, data=data, settings=workload.settings,
                        env={"LEAT_FAIL": control or ""})
        server.args.append(server.file("ship.lua", JOB))
        try:
            return crash_repeatedly(n, workload, server, cut)
        finally:
            server.kill()
            server.close()
            shutil.rmtree(data, ignore_errors=True)


def campaign(args: argparse.Namespace, folder: str, cut: Callable[[], None]) -> str:
    rng, seen = random.Random(args.seed), Counter[str]()
    left = max(args.n, CONTROL_CRASHES * CONTROL_CHECKS_MAX) if args.control else args.n
    with Postgres(wal_level="replica") as pg:
        while left > 0:
            n = min(left, CONTROL_CRASHES if args.control else CRASHES_PER_DIRECTORY)
            seen += run_directory(n, pg, f"{folder}/data", cut, rng.randrange(10**9), args.control)
            left -= n
    return f"{args.mode} x {args.n}: {summary(seen)}"


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("mode", choices=["kill", "power"])
    parser.add_argument("n", type=int)
    parser.add_argument("--seed", type=int, default=random.randrange(10**9))
    parser.add_argument("--control")
    args = parser.parse_args()
    if args.mode == "power" and (why := no_disk_here()):
        print(f"skipped: {why}")
        return 77
    print(f"seed {args.seed}", flush=True)
    with ExitStack() as stack:
        disk = stack.enter_context(Disk("ext4", 400)) if args.mode == "power" else None
        folder = disk.mount if disk else stack.enter_context(tempfile.TemporaryDirectory())
        try:
            result = campaign(args, folder, disk.cut if disk else lambda: None)
        except Violation as violation:
            print(f"{args.control} was caught" if args.control else "FAILED", "-", violation)
            return 0 if args.control else 1
    print(f"FAILED: {args.control} went unnoticed" if args.control else result)
    return 1 if args.control else 0


if __name__ == "__main__":
    sys.exit(main())
