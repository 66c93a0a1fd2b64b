#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests a standby against the state logs of real jobs, with a power cut at every I/O call.

Each job runs with --replicate through a rebuild and a state migration, and stops in order. Its
state topic then goes to tests/fault/sim/state_log_replay.c, whose copy must equal the job's
directory byte for byte. The jobs are the examples that can be replicated, and one with a PostgreSQL
spool.

    state_log_examples.py --replay PROGRAM [--stride N] [JOB...]
"""
import argparse
import random
import re
import struct
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.crash import determinism
from tests.e2e.external.examples_match_embedded import TAG, tagged
from tests.support import kafka_test_cluster
from tests.support.failover_cluster import BROKER_SETTINGS, FailoverCluster, Process
from tests.support.kafka_test_cluster import Cluster
from tests.support.postgres_outbox_fixture import TABLE
from tests.support.postgres_test_server import Postgres
from tests.support.server import leat

SPOOL = f"""job "spool" {{ version = 1 }}
from.outbox {{ name = "app", postgres = "env:APP", table = "outbox" }} :to "{TAG}.spooled"
"""
# Each example is fed in thirds: before the rebuild, before the migration, and after it.
VERSIONS = ["version = 1", "version = 2", "version = 3, rebuild = { carry = true }"]
Feed = Callable[[Process, int], None]


def state_log(kafka: Cluster, topic: str) -> bytes:
    """Returns the topic's shipments in the format of memory_log_save. Markers have no value."""
    with kafka.leader(topic, 0).connect() as c:
        records = [r for r in c.records(topic, 0, c.list_offsets(topic, 0, -2)[2]) if r.value]
    return b"\1" * 16 + b"".join(struct.pack(">qI", r.offset, len(r.value)) + r.value
                                 for r in records)


def check(kafka: Cluster, name: str, source: str, feed: Feed, env: dict[str, str]) -> set[str]:
    """Runs and replays a job, and returns the names of its files."""
    with FailoverCluster(kafka.address, {"job.lua": source}) as group:
        owner = group.start(env=env)
        group.owner(name)
        for third, version in enumerate(VERSIONS):
            if third > 0:
                owner.file("job.lua", re.sub(r"version = 1\b", version, source, count=1))
                leat("switch", name, "--accept", "--data", owner.data)
            feed(owner, third)
            owner.wait_job(name, lambda j, v=third + 1: (
                j["version"] == v and j["state"] == "running" and j["lag"] == 0))
        owner.terminate()
        log, directory = Path(owner.folder, "state.log"), Path(owner.data, "jobs", name)
        log.write_bytes(state_log(kafka, group.state_topic(name)))
        print(f"{name}: ", end="", flush=True)
        subprocess.run([OPTIONS.replay, log, directory, str(OPTIONS.stride)], check=True)
        files = {path.name for path in directory.iterdir()}
        assert {"1.db", "2.db", "3.db", "versions"} <= files, files
        return files


def check_example(kafka: Cluster, example: str) -> None:
    job = tagged(determinism.example(example))
    sizes = dict.fromkeys(job.outputs, 3) | {topic: n for topic, (n, _, _) in job.inputs.items()}
    kafka.create(sizes, {"retention.ms": -1})

    def feed(_: Process, third: int) -> None:
        with kafka.nodes[0].connect() as c:
            for topic, (n, key, records) in job.inputs.items():
                part = records[len(records) * third // 3:len(records) * (third + 1) // 3]
                determinism.send(c, random.Random(third), topic, n,
                                 [determinism.sent(r, key) for r in part])

    numbered = job.source.replace("edition = 5", "edition = 5, version = 1", 1)
    check(kafka, job.name, numbered, feed, {})


def check_spool(kafka: Cluster) -> None:
    kafka.create({f"{TAG}.spooled": 1})
    with Postgres() as postgres:
        app = postgres.database()
        app.sql(TABLE)

        def feed(owner: Process, third: int) -> None:
            app.sql("insert into outbox (id, aggregatetype, aggregateid, type, payload) select "
                    f"'{third}-' || i, 'a', i, 'T', '{{}}' from generate_series(1, 100) i")
            owner.wait_job("spool", lambda _: len(
                owner.consume(f"{TAG}.spooled")) == 100 * (third + 1))

        assert "postgres.db" in check(kafka, "spool", SPOOL, feed, {"APP": app.url})


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--replay", required=True, help="the program sim_state_log_replay")
    parser.add_argument("--stride", type=int, default=1, help="cut the power at every N-th call")
    parser.add_argument("jobs", nargs="*", help="names of examples, or spool; default: all")
    OPTIONS = kafka_test_cluster.options(parser)
    # An SQLite outbox cannot be replicated, and an external cluster has no embedded registry.
    names = [name for name in determinism.examples()
             if name not in determinism.OUTBOXES and name not in determinism.SUBJECTS]
    with kafka_test_cluster.cluster(OPTIONS, settings=BROKER_SETTINGS) as cluster:
        for chosen in OPTIONS.jobs or [*names, "spool"]:
            if chosen == "spool":
                check_spool(cluster)
            else:
                check_example(cluster, chosen)
