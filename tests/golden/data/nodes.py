#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks golden data directories of a cluster.

    tests/golden/data/nodes.py LEAT N      writes {nodes,recovered,partial}-N.tar.gz

The first has the directories of three stopped nodes. The second has one of them after
`leat nodes recover`, with the record of the gap in its schema ids. The third has a backup whose
manifest names a job in `left_out`. Nodes may dial the addresses that they have stored, so these
are loopback addresses and ports that no other test uses.
"""

import json
import os
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.metadata import SecuredNode, register
from tests.golden.data import folders
from tests.support.cluster import DETECTING, Cluster
from tests.support.cluster_job_case import job_code, node_has_copy
from tests.support.kafka_acl_client import DESCRIBE, TOPIC, Client, acl
from tests.support.raw_kafka import Closed, Connection, batch
from tests.support.sasl_client import LoginError, login
from tests.support.server import Server, leat

# The samples get older every day, and nothing in them may expire.
SETTINGS = """return { auth = { by = { "plain" } },
  broker = { ["log.retention.ms"] = -1, ["offsets.retention.minutes"] = 2000000000 } }"""
PRICES = [(b"tea", b"1"), (b"jam", b"2"), (b"tea", None)]
NUMBERS = [1, 2, 3]


class GoldenNode(SecuredNode):
    host = "127.0.0.1"
    address = property(lambda self: f"{self.host}:{self.kafka_port}")
    http = property(lambda self: f"{self.host}:{self.http_port}")
    registry = property(lambda self: f"{self.host}:{self.registry_port}")

    def connect(self, timeout=60):
        c = Client.__new__(Client)  # its constructor knows only 127.0.0.1
        Connection.__init__(c, self.host, self.kafka_port, timeout)
        try:
            login(c.socket, "leat", self.token, "PLAIN")
        except (LoginError, ValueError) as error:
            raise ConnectionError from error
        return c


def create(*args, **options):
    return Cluster(*args, settings=SETTINGS, kind=GoldenNode, **options)


def unpack(path, cluster):
    for number, node in enumerate(cluster.nodes, 1):
        with tarfile.open(path) as tar:
            tar.extractall(node.folder)
        node.data = f"{node.folder}/node{number}"


def on_leader(cluster, what, condition):
    """Waits until condition(connection) holds on whichever node leads."""

    def holds():
        try:
            with cluster.leader().connect() as c:
                return condition(c)
        except (OSError, Closed):
            return False

    cluster.until(what, holds)


def send(cluster, numbers):
    pairs = [(b"a", json.dumps({"n": n}).encode()) for n in numbers]

    def is_stored(c):  # the producer is idempotent, since an election may force a retry
        if not producer or producer[0] != 0:
            producer[:] = c.init_producer_id()
            return False
        data = batch(pairs, producer_id=producer[1], epoch=producer[2], sequence=0)
        return c.produce("in", 0, data)[0] == 0

    producer = []
    on_leader(cluster, "the numbers are stored", is_stored)


def check_job(cluster, numbers):
    def total():
        answer = cluster.leader().request("GET", "/q/sums/total")
        return answer.status == 200 and answer.json == [{"total": sum(numbers)}]

    cluster.until("the job has the sum", total)
    on_leader(
        cluster,
        "each number is published once",
        lambda c: (
            numbers == [json.loads(r.value)["n"] for r in c.records("out", 0, committed=True)]
        ),
    )


def check_and_go_on(path):
    cluster = create(jobs={"sums.lua": job_code()})
    unpack(path, cluster)
    assert sum(node_has_copy(node) for node in cluster.nodes) >= 2
    with cluster:
        on_leader(
            cluster,
            "the compacted topic has its records",
            lambda c: {r.key: r.value for r in c.records("prices", 0)} == dict(PRICES),
        )
        on_leader(
            cluster,
            "the offset is committed",
            lambda c: c.offset_fetch("readers", "prices", 0) == (0, 2, "note"),
        )
        for node in cluster.nodes:
            assert node.config(TOPIC, "prices", "cleanup.policy") == "compact"
            assert node.topics("ann") == {"prices"}
        # The new schema comes first, since it would get id 1 from an empty registry.
        assert [register(cluster, cluster.nodes[0], f"s{n}", n) for n in (2, 1)] == [2, 1]
        check_job(cluster, NUMBERS)
        send(cluster, [4])
        check_job(cluster, [*NUMBERS, 4])


def check_id_gap(path):
    cluster = create(jobs={"sums.lua": job_code()})
    for lost in cluster.nodes.pop(), cluster.nodes.pop():
        lost.close()
    unpack(path, cluster)
    with cluster:
        (node,) = cluster.nodes
        with node.connect() as c:
            (gap,) = [
                json.loads(r.value) for r in c.records("_schemas", 0) if b"__leat_id_gap" in r.key
            ]
        assert gap["highestId"] > 1, gap
        # A registry that missed the record would skip a second gap.
        ids = [register(cluster, node, f"s{n}", n) for n in (3, 2, 1)]
        assert ids == [gap["highestId"] + 2, gap["highestId"] + 1, 1], ids


def check_partial_backup(path):
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(path) as tar:
            tar.extractall(folder)
        assert "lacks sums" in leat("backup", "verify", f"{folder}/backups").err
        done = leat("restore", f"{folder}/backups", "--data", f"{folder}/data", "--json")
        assert json.loads(done.out)["left_out"] == ["sums"], done


def make_partial_backup(name):
    Path("owned.lua").write_text(job_code().replace('job "sums"', 'job "owned"'))
    Server("owned.lua", "--topic", "in=1", "--topic", "out=1", data="single").start().close()
    os.makedirs("single/jobs/sums")  # the directory of a standby that has no copy yet
    Path("single/jobs/sums/submitted").write_text(job_code())
    os.mkdir("partial")
    leat("backup", "partial/backups", "--data", "single")
    folders.pack("partial", name)


def fill(cluster):
    with cluster.leader().connect() as c:
        assert c.create_topics({"prices": 1}, {"cleanup.policy": "compact"}) == {"prices": 0}
        assert c.produce("prices", 0, batch(PRICES))[0] == 0
        assert c.offset_commit("readers", "prices", 0, 2, metadata="note") == 0
        c.add_users(["ann"])
        c.create_acls([acl("ann", DESCRIBE, TOPIC, "prices")])
    assert register(cluster, cluster.leader(), "s1", 1) == 1
    send(cluster, NUMBERS)
    check_job(cluster, NUMBERS)
    cluster.until("the followers have state", lambda: all(map(node_has_copy, cluster.followers())))


def make(number):
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)  # relative paths keep this machine's out of the archives
        Path("sums.lua").write_text(job_code())
        make_partial_backup(f"partial-{number}")
        cluster = create(*DETECTING)
        for i, node in enumerate(cluster.nodes, 1):
            node.host, node.data = f"127.77.0.{i}", f"all/node{i}"
            node.kafka_port, node.http_port, node.registry_port = 10801, 10802, 10803
            node.kafka_port += 10 * i
            node.peer = f"{node.host}:10804"
            node.peers = [f"127.77.0.{n}:10804" for n in (1, 2, 3)]
            node.args += ["sums.lua", "--topic", "in=2", "--topic", "out=1"]
        os.mkdir("all")
        with cluster:
            fill(cluster)
            survivor = cluster.settle()
            for node in [*cluster.followers(), survivor]:
                node.terminate()
            folders.pack("all", f"nodes-{number}")

            survivor.data = shutil.copytree(survivor.data, "one/node1")
            recover = ("nodes", "recover", "--data", survivor.data)
            leat(
                *recover,
                "--confirm",
                json.loads(leat(*recover, "--json", code=None).out)["cluster_id"],
            )
            survivor.start()
            assert register(cluster, cluster.leader(), "s2", 2) > 2
            survivor.terminate()
            folders.pack("one", f"recovered-{number}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = os.path.abspath(sys.argv[1])
    make(sys.argv[2])
