#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Exactly-once effects of jobs, with the server killed at every failpoint.

    exactly_once.py [N] [--rounds R] [--seed S] [--control]

N records (unique v, one of fifty keys) go into a topic of four partitions while eight jobs of
tests/crash/jobs read it, and the server dies at one failpoint after the other, R times each. The
topics are read back at the end and judged by expected_job_results.py, as are snapshots that are
taken after each death, from the files as they lie there. Besides:

    E7   a job built again from the start has the same tables

With --control the server commits offsets in a transaction of their own, and the run must end in a
violation: a harness that cannot see that proves nothing. Exit codes: 0 held, 1 violated.
"""
import argparse
import json
import os
import random
import shutil
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.crash import campaign, expected_job_results
from tests.crash.campaign import Load, Violation, messages
from tests.crash.expected_job_results import NAMES, PARTITIONS, TOPICS, Snapshot
from tests.support.server import Server, until

# Where it dies: a point, and how often the point is passed before at most, or whose job file.
POINTS = [*expected_job_results.STEP_POINTS, ("after_append", 50), ("before_log_fsync", 20)]
OUTSIDE = "offsets_outside"  # a commit of their own for offsets, and a death between the two
CONTROL_POINTS = [("between_commits", job) for job in ("copy", "sums", "chain", "growing")]


class Input(Load):
    """Sends as many records as it is allowed to."""

    def __init__(self, address, seed, total):
        super().__init__(address, seed)
        self.total, self.allowed = total, 0

    def send(self, record):
        self.producer.produce("in", json.dumps(record), record["k"], on_delivery=self.delivered)

    def run(self):
        while not self.stopping and self.sent < self.total:
            if self.sent < min(self.allowed, self.total) and len(self.producer) < 5000:
                for _ in range(min(100, self.allowed - self.sent, self.total - self.sent)):
                    self.sent += 1
                    self.send(expected_job_results.record(self.random, self.sent))
            self.producer.poll(0.01)

    def close_windows(self):
        for record in expected_job_results.closing_records(self.total):
            self.send(record)


class Run:
    def __init__(self, args):
        self.args, self.rng = args, random.Random(args.seed)
        self.oracle = expected_job_results.Oracle()
        self.deaths, self.missed = 0, 0
        self.folder = tempfile.mkdtemp(prefix="leat-once-")
        self.jobs = os.path.join(self.folder, "jobs")
        topics = [a for t in TOPICS for a in ("--topic", f"{t}={PARTITIONS}")]
        files = expected_job_results.copy_jobs(self.jobs)
        self.server = Server(*files, *topics, data=os.path.join(self.folder, "data"))
        self.switch = OUTSIDE if args.control else None
        self.points = CONTROL_POINTS if args.control else POINTS
        self.input = None

    def close(self):
        if self.input is not None and not self.input.stopping:
            self.input.stop()
        self.server.kill()
        self.server.close()
        shutil.rmtree(self.folder, ignore_errors=True)

    def fail(self, spec):
        parts = [s for s in (self.switch, spec) if s]
        self.server.env["LEAT_FAIL"] = ",".join(parts)

    def die_at(self, point, most):
        """Starts the server and lets it die at the n-th passage of a point, or at the first one of
        a job that has read something."""
        self.fail(f"{point}=kill#/{most}/" if isinstance(most, str) else
                  f"{point}=kill@{self.rng.randrange(1, most)}")
        self.server.launch()
        deadline = time.monotonic() + 10
        while self.server.is_running() and time.monotonic() < deadline:
            time.sleep(0.005)
        self.missed += self.server.is_running()
        self.server.kill()  # where the point was not passed so often
        self.deaths += 1
        self.oracle.take_snapshots(self.server.data)

    def deaths_under_load(self):
        schedule = self.points * self.args.rounds
        self.rng.shuffle(schedule)
        self.input = Input(self.server.address, self.args.seed, self.args.n)
        self.input.start()
        for i, (point, most) in enumerate(schedule):
            self.input.allowed += self.args.n // len(schedule) + 1
            self.die_at(point, most)
            if i == len(schedule) // 2:
                expected_job_results.grow(self.jobs)

    def settle(self):
        """Everything is sent, everything is processed, everything is published."""
        self.fail(None)
        self.server.start()
        self.server.terminate()  # a job that stopped after three deaths in a row is started again
        self.server.start()
        self.input.allowed = self.input.total
        self.input.thread.join()
        until("all is acknowledged", lambda: self.input.producer.flush(1) == 0, 120)
        self.input.close_windows()
        self.input.stopping = True
        if self.input.producer.flush(60) != 0:
            raise Violation("C19: records were never acknowledged")
        self.drained()

    def drained(self):
        ends = campaign.ends(self.server.address, "in", PARTITIONS)
        for name in NAMES:
            until(lambda: f"{name} is done: {self.server.job(name)}",
                  lambda: expected_job_results.has_done(self.server.data, name, ends), 300)

    def check(self):
        for topic in TOPICS:
            values = {p: self.oracle.see(topic, p, ms)
                      for p, ms in messages(self.server.address, topic, PARTITIONS).items()}
            if topic == "in":
                campaign.check_input(values, self.input.acked)
        self.oracle.finish(self.server.data)
        return self.oracle.n_in, self.oracle.n_out

    def rebuilt(self):
        """E7: the same tables from the start, for jobs whose result does not depend on how the
        partitions met."""
        jobs = ["sums", "chain"]
        before = {job: Snapshot(self.server.data, job).rows for job in jobs}
        self.server.terminate()
        for job in jobs:
            shutil.move(f"{self.server.data}/jobs/{job}", f"{self.folder}/old-{job}")
        shutil.rmtree(f"{self.server.data}/published", ignore_errors=True)
        self.server.start()
        self.drained()
        for job in jobs:
            if Snapshot(self.server.data, job).rows != before[job]:
                raise Violation(f"E7: {job} built again differs")

    def go(self):
        self.deaths_under_load()
        self.settle()
        n_in, n_out = self.check()
        self.rebuilt()
        self.server.terminate()
        print(f"exactly once: {n_in} records in, {n_out} out of eight jobs, {self.deaths} deaths, "
              f"{self.deaths - self.missed} of them at {len(self.points)} failpoints, "
              f"{self.oracle.n_snapshots} snapshots: all hold")


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("n", type=int, nargs="?", default=10000)
    parser.add_argument("--rounds", type=int, default=1, help="deaths per failpoint")
    parser.add_argument("--seed", type=int, default=time.time_ns() % 10**9)
    parser.add_argument("--control", action="store_true",
                        help="offsets outside of the step's transaction: it must be noticed")
    args = parser.parse_args()
    print(f"seed {args.seed}", flush=True)
    run = Run(args)
    try:
        run.go()
    except (Violation, AssertionError) as e:
        print(f"{'control: ' if args.control else 'FAILED, '}seed {args.seed}: {e}")
        return 0 if args.control and isinstance(e, Violation) else 1
    finally:
        run.close()
    if args.control:
        print("FAILED: with the guarantee switched off everything held: the harness is blind")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
