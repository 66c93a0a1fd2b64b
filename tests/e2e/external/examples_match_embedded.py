#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that each example gives the same output on an external cluster and the embedded broker.

All examples run in one process over the inputs of tests/crash/determinism.py, with --until end. A
second run retries their failed records. determinism.py also defines what is compared. This test
additionally ignores output offsets, since transactions add markers, and the columns by which a job
identifies a log.
"""
import json
import random
import re
import sys
import unittest
import uuid
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.crash import determinism
from tests.crash.determinism import Job
from tests.support import kafka_test_cluster
from tests.support.server import Server, leat, main

TAG = f"x{uuid.uuid4().hex[:8]}"  # prefix of all names, so that a cluster can be reused
Outcome = dict[str, list[str]]


def tagged(job: Job) -> Job:
    source = re.sub(r'((?:\bfrom|:to|\bdead\s*=)\s*\(?\s*")', rf"\1{TAG}.",
                    job.source.split("\ntest(")[0])
    # Give every input a huge idle timeout. Otherwise an input could become idle on a slow machine,
    # and the wall clock would advance the watermark.
    source = re.sub(r'(\bfrom "[^"]+")(?!\s*{)', r"\1 {}", source)
    source = re.sub(r'(\bfrom(?: "[^"]+"|\.outbox)\s*{)', r'\1 idle = "3650d",', source)
    name, = re.findall(r'^job "([^"]+)"', source, re.M)
    return job._replace(name=name, source=source, outputs=determinism.outputs_of(source),
                        inputs={f"{TAG}.{topic}": sent for topic, sent in job.inputs.items()})


# A server on an external cluster has no embedded schema registry.
JOBS = [tagged(determinism.example(name)) for name in determinism.examples()
        if name not in determinism.SUBJECTS]


def fill(cluster: kafka_test_cluster.Cluster) -> None:
    sizes = {topic: 3 for job in JOBS for topic in job.outputs}
    sizes |= {topic: n for job in JOBS for topic, (n, _, _) in job.inputs.items()}
    cluster.create(sizes, {"retention.ms": -1})
    with cluster.nodes[0].connect() as c:
        for job in JOBS:
            for topic, (n, key, records) in job.inputs.items():
                determinism.send(c, random.Random(job.name), topic, n,
                                 [determinism.sent(r, key) for r in records])


def run_all(server: Server) -> None:
    for job in JOBS:
        server.args.append(Path(server.file(f"{job.name}.lua", job.source)).name)
        if job.outbox:
            path = f"{server.folder}/{job.name}.db"
            job.outbox[1](random.Random(job.name), path)
            server.args += ["-p", f"{job.outbox[0]}={path}"]
    command = [*server.command()[1:], "--until", "end"]
    leat(*command, cwd=server.folder, timeout=600)
    retried = [job for job in JOBS if determinism.try_parked(server.data, job.name)]
    assert retried, "no example has parked a record"
    leat(*command, cwd=server.folder, timeout=600)


def outcome(job: Job, server: Server) -> Outcome:
    found: Outcome = determinism.tables(job, server.data, job.name)
    # Only an external topic needs an anchor, and a count of its offsets without records.
    found["table _leat_numbers"] = [row for row in found.get("table _leat_numbers", [])
                                    if f"'unread {TAG}." not in row and "'anchor " not in row]
    for topic in job.outputs:
        server.wait_for_markers(topic, 3)
        for line in server.leat("consume", topic, "--json").out.splitlines():
            record = json.loads(line)
            for name in ("offset", "timestamp") if job.outbox else ("offset",):
                del record[name]
            found.setdefault(f"topic {topic}/{record['partition']}", []).append(repr(record))
    return found


class Examples(unittest.TestCase):
    def test_same_rows_and_records(self) -> None:
        determinism.SKIPPED_COLUMNS["_leat_offsets"] |= {"epoch", "mark_offset", "mark"}
        own = self.enterContext(kafka_test_cluster.LeatBroker())
        cluster = self.enterContext(kafka_test_cluster.cluster(OPTIONS))
        embedded = Server(command="run", data=str(own.nodes[0].folder / "data"))
        embedded.kafka_port = own.nodes[0].port
        external = Server("--kafka", cluster.address, "--prefix", TAG, command="run")
        self.addCleanup(embedded.close)
        self.addCleanup(external.close)
        fill(own)
        own.nodes[0].terminate()
        run_all(embedded)
        own.start()
        fill(cluster)
        run_all(external)
        for job in JOBS:
            with self.subTest(example=job.name):
                wanted = outcome(job, embedded)
                determinism.compare(job.name, wanted, outcome(job, external))
                rows, records = (sum(len(v) for k, v in wanted.items() if re.match(kind, k))
                                 for kind in ("table (?!_leat)", "topic"))
                print(f"{job.name}: {rows} rows, {records} records")
                self.assertGreater(rows + records, 0)


if __name__ == "__main__":
    OPTIONS = kafka_test_cluster.options()
    main()
