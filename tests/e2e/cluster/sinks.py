#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Fails a cluster's leader over while it delivers to a flaky receiver and to PostgreSQL.

    sinks.py FAILOVERS [--seed S] [--control SWITCH]

The leader is in turn killed, paused until another node leads, and asked to hand over. A paused
leader wakes up with requests in flight and an open PostgreSQL connection.
tests/crash/sink_workload.py has the job and the invariants. --control disables a safeguard, and
succeeds only if an invariant is then violated.
"""
import argparse
import random
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.crash.campaign import Violation
from tests.crash.sink_workload import JOB, TOPICS, Workload, summary
from tests.support.cluster import DETECTING, Cluster, Node
from tests.support.postgres_test_server import Postgres


def kill(cluster: Cluster, leader: Node) -> None:
    cluster.kill(leader)
    cluster.start()


def pause(cluster: Cluster, leader: Node) -> None:
    leader.pause()
    cluster.leader()
    leader.resume()


def hand_over(cluster: Cluster, leader: Node) -> None:
    cluster.hand_over(cluster.followers()[0])


def has_standbys(cluster: Cluster) -> bool:
    return all(any(Path(node.data, "jobs", "ship").glob("*.db.standby"))
               for node in cluster.followers())


def campaign(failovers: int, cluster: Cluster, workload: Workload) -> str:
    def wait(what: str, condition: Callable[[], bool]) -> None:
        cluster.until(what, condition, 120)

    workload.connect(cluster.brokers)
    for i in range(failovers):
        leader = cluster.settle()
        wait("the followers have copies", lambda: has_standbys(cluster))
        workload.run_until_busy(wait)
        (kill, pause, hand_over)[i % 3](cluster, leader)
        workload.check_atomic()
    leader = cluster.settle()
    seen = workload.check(leader.address, lambda: cluster.leader().job("ship"), wait)
    return f"{failovers} failovers: {summary(seen)}"


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("failovers", type=int)
    parser.add_argument("--seed", type=int, default=random.randrange(10**9))
    parser.add_argument("--control")
    args = parser.parse_args()
    print(f"seed {args.seed}", flush=True)
    with (Postgres(wal_level="replica") as pg,
          closing(Workload(pg.database(), args.seed)) as workload,
          Cluster(*DETECTING, *TOPICS, jobs={"ship.lua": JOB}, settings=workload.settings,
                  env={"LEAT_FAIL": args.control or ""}) as cluster):
        try:
            result = campaign(args.failovers, cluster, workload)
        except Violation as violation:
            print(f"{args.control} was caught" if args.control else "FAILED", "-", violation)
            return 0 if args.control else 1
    print(f"FAILED: {args.control} went unnoticed" if args.control else result)
    return 1 if args.control else 0


if __name__ == "__main__":
    sys.exit(main())
