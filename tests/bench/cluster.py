#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures three leat nodes beside three Apache Kafka nodes, all on this machine.

    tests/bench/cluster.py [--only rate,failover,single,three] [--pairs N] [--mib N] [--kills N]
                           [--kafka-kills N] [--partitions N,N] [--no-kafka] [--before LEAT]

rate      librdkafka produces with acks=all to three replicas, in alternating runs: on leat, on
          Kafka with flush.messages=1, which syncs as leat does, on Kafka without syncing, which is
          its default, and on a single leat node.
failover  The node that leads partition 0 is killed. The time ends when every partition has
          acknowledged a record again. The client polls Metadata and has no backoff, so this is the
          servers' share of the delay. Both systems have their default timeouts.
single    One node without peers, beside the build named by --before.
three     The same for three nodes.

The exit code is 1 if a target is missed.
"""
import argparse
import os
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import NamedTuple

sys.path.append(str(Path(__file__).resolve().parents[2]))

from kafka_peer import JVM
from servers import LEAT, ROOT, Leat, build_programs, program
from table import Table

from tests.support import kafka_jars
from tests.support.kafka_test_cluster import ApacheKafka, Cluster, Node, unless_away
from tests.support.raw_kafka import (
    METADATA,
    PRODUCE,
    Closed,
    array,
    batch,
    data32,
    i16,
    i32,
    string,
)
from tests.support.server import free_port, until

PARTS = ["rate", "failover", "single", "three"]
PATIENCE_S = 300
POLL_S = 0.01
MEDIAN_TARGET_S, LONGEST_TARGET_S, SINGLE_TARGET, THREE_TARGET = 1, 3, 0.98, 0.95
# Kafka's defaults for the settings that the test cluster changes.
KAFKA_DEFAULTS = {"broker.heartbeat.interval.ms": 2000, "broker.session.timeout.ms": 9000,
                  "replica.fetch.backoff.ms": 1000, "num.network.threads": 3, "num.io.threads": 8,
                  "background.threads": 10, "log.retention.check.interval.ms": 300000,
                  "log.segment.delete.delay.ms": 0}
SYNCS = {"flush.messages": "1"}


class Load(NamedTuple):
    name: str
    verb: str  # of bench_client
    size: int
    partitions: int = 1


LOADS = [Load("1 KB records", "produce", 1000), Load("100 B records", "produce", 100),
         Load("1 KB records, 16 partitions", "scatter", 1000, 16),
         Load("one record at a time, p50", "latency", 100)]


class Partition(NamedTuple):
    leader: int  # its Kafka port, or -1
    n_in_sync: int


class LeatNodes(Cluster):
    """Nodes of `leat serve` without jobs. A single one has no peers."""

    def __init__(self, size: int, binary: str = LEAT):
        super().__init__("leat", [free_port() for _ in range(size)])
        peers = [f"127.0.0.1:{free_port()}" for _ in self.nodes]
        for node, own in zip(self.nodes, peers, strict=True):
            node.command = [binary, "serve", "--data", f"{node.folder}/data", "--kafka-listen",
                            node.address, "--http-listen", "127.0.0.1:0"]
            if size > 1:
                node.command += ["--peer-listen", own, *(w for p in peers for w in ("--peer", p))]


def describe(node: Node, topic: str) -> dict[int, Partition]:
    with node.connect() as c:
        r = c.call(METADATA, 4, array([topic], string) + b"\0")
    r.i32()
    brokers = r.array(lambda: (r.i32(), r.string(), r.i32(), r.string()))
    ports = {number: port for number, _, port, _ in brokers}
    r.string(), r.i32(), r.i32(), r.i16(), r.string(), r.i8()
    rows = r.array(lambda: (r.i16(), r.i32(), r.i32(), r.array(r.i32), r.array(r.i32)))
    return {index: Partition(ports.get(leader, -1), len(in_sync))
            for _, index, leader, _, in_sync in rows}


def produce(node: Node, topic: str, partitions: Sequence[int]) -> set[int]:
    """Sends one record to each partition with acks=all, and returns those that acknowledge it."""
    records = data32(batch([(None, b"probe")]))
    with node.connect() as c:
        r = c.call(PRODUCE, 7, string(None) + i16(-1) + i32(30000) + i32(1) + string(topic)
                   + array(partitions, lambda index: i32(index) + records))
    r.i32(), r.string()
    return {row[0] for row in r.array(lambda: (r.i32(), r.i16(), r.take(24))) if row[1] == 0}


def write_to_all(cluster: Cluster, topic: str, n: int) -> None:
    """Returns when each of the n partitions has acknowledged a record."""
    missing, deadline = set(range(n)), time.monotonic() + PATIENCE_S
    while True:
        for asked in cluster.awake():
            with suppress(OSError, Closed):
                partitions = describe(asked, topic)
                for node in cluster.awake():
                    if led := [i for i, p in partitions.items()
                               if p.leader == node.port and i in missing]:
                        missing -= produce(node, topic, led)
            if not missing:
                return
            if time.monotonic() > deadline:
                sys.exit(f"bench: {len(missing)} partitions of {cluster.kind} take no records")
            time.sleep(POLL_S)


def await_in_sync(cluster: Cluster, topic: str, n: int) -> None:
    def is_in_sync(node: Node) -> bool:
        partitions = describe(node, topic).values()
        time.sleep(0.1)
        return sum(p.leader > 0 and p.n_in_sync == len(cluster.nodes) for p in partitions) == n

    for node in cluster.nodes:
        until(f"all nodes of {cluster.kind} are in sync",
              lambda node=node: unless_away(lambda: is_in_sync(node)), PATIENCE_S)


def on_controller(cluster: Cluster, api: str, fields: Mapping[str, object], rows: str) -> None:
    def is_done(node: Node) -> bool:
        return not any(row["error_code"] for row in node.call(api, 3, dict(fields))[rows])

    until(f"{api} succeeds on {cluster.kind}", lambda: any(map(is_done, cluster.nodes)), PATIENCE_S)


class Bench(Table):
    def __init__(self, args: argparse.Namespace):
        super().__init__(args.dir, f"medians (min-max); {args.pairs} alternating runs of "
                                   f"{args.mib} MiB; all nodes and the client share this machine")
        self.args, self.n_topics = args, 0
        self.short_runs: Counter[str] = Counter()  # those that ended with a replica out of sync
        tempfile.tempdir = self.dir

    def create(self, cluster: Cluster, n: int, settings: Mapping[str, str]) -> str:
        self.n_topics += 1
        topic = f"bench-{self.n_topics}"
        configs = [{"name": name, "value": value} for name, value in settings.items()]
        on_controller(cluster, "CreateTopics", {"timeout_ms": 60000, "topics": [
            {"name": topic, "num_partitions": n, "replication_factor": len(cluster.nodes),
             "configs": configs}]}, "topics")
        await_in_sync(cluster, topic, n)
        write_to_all(cluster, topic, n)
        return topic

    def client(self, load: Load, address: str, topic: str) -> float:
        """Returns MB/s, or microseconds for a latency."""
        count = 1000 if load.verb == "latency" else (self.args.mib << 20) // load.size
        last = load.partitions if load.verb == "scatter" else load.size
        self.saw([program("client"), load.verb, "HOST:PORT", "TOPIC", count, last])
        result = self.numbers([program("client"), load.verb, address, topic, str(count), str(last)])
        return float(result["p50_us"] if load.verb == "latency" else
                     result["rate"] * load.size / 1e6)

    def run(self, load: Load, cluster: Cluster, settings: Mapping[str, str]) -> float:
        topic = self.create(cluster, load.partitions, settings)
        result = self.client(load, cluster.address, topic)
        if any(p.n_in_sync < len(cluster.nodes)
               for p in describe(cluster.nodes[0], topic).values()):
            self.short_runs[cluster.kind] += 1
        on_controller(cluster, "DeleteTopics", {"timeout_ms": 60000, "topic_names": [topic]},
                      "responses")
        os.sync()  # what Kafka has left in the page cache must not slow the next run
        return result

    def rate(self, leat: Cluster, kafka: Cluster | None) -> None:
        with LeatNodes(1) as single:
            systems: dict[str, tuple[Cluster, Mapping[str, str]]] = {"leat": (leat, {})}
            if kafka is not None:
                systems |= {"Kafka that syncs": (kafka, SYNCS), "Kafka": (kafka, {})}
            systems["one node"] = (single, {})
            for load in LOADS:
                if kafka is not None:  # warms up the JIT compiler
                    self.run(load, kafka, SYNCS)
                self.short_runs.clear()
                runs = [{name: self.run(load, *system) for name, system in systems.items()}
                        for _ in range(self.args.pairs)]
                is_latency = load.verb == "latency"
                note = "; ".join(f"{kind} had a replica out of sync after {n} runs"
                                 for kind, n in self.short_runs.items())
                for name in list(systems)[1:]:
                    self.row(f"{load.name} / {name}", "µs" if is_latency else "MB/s",
                             [r["leat"] for r in runs], [r[name] for r in runs], less=is_latency,
                             gate=1 if name == "Kafka that syncs" else None, note=note)

    def kill_leaders(self, cluster: Cluster, n: int, kills: int) -> list[float]:
        topic = self.create(cluster, n, {})
        seconds = []
        for _ in range(kills):
            write_to_all(cluster, topic, n)
            victim = cluster.node_at(describe(cluster.nodes[0], topic)[0].leader)
            assert victim is not None
            began = time.monotonic()
            victim.kill()
            write_to_all(cluster, topic, n)
            seconds.append(time.monotonic() - began)
            victim.start()
            await_in_sync(cluster, topic, n)
        return seconds

    def failover(self, cluster: Cluster, kills: int) -> None:
        for n in self.args.partitions:
            seconds = self.kill_leaders(cluster, n, kills)
            name = f"{cluster.kind}: killed leader until acks, {n:,} partitions"
            is_leat = cluster.kind == "leat"
            self.row(name, "s", seconds, less=True, gate=MEDIAN_TARGET_S if is_leat else None,
                     note=f"{kills} kills")
            if is_leat:
                self.row(name + ", longest", "s", [max(seconds)], less=True, gate=LONGEST_TARGET_S)

    def on_one_node(self, load: Load, binary: str) -> float:
        with Leat(self, self.fresh("single"), "--topic", f"bench={load.partitions}",
                  binary=binary) as server:
            return self.client(load, server.kafka, "bench")

    def on_three_nodes(self, load: Load, binary: str) -> float:
        with LeatNodes(3, binary) as cluster:
            return self.run(load, cluster, {})

    def beside_before(self, title: str, run: Callable[[Load, str], float], target: float) -> None:
        builds = [("now", LEAT), ("before", self.args.before)]
        for load in LOADS:
            runs: dict[str, list[float]] = {"now": [], "before": []}
            for _ in range(self.args.single_pairs):
                builds.reverse()  # the builds take turns at going first
                for name, binary in builds:
                    runs[name].append(run(load, binary))
            is_latency = load.verb == "latency"
            self.row(f"{title}, {load.name} / before", "µs" if is_latency else "MB/s", runs["now"],
                     runs["before"], less=is_latency, gate=1 / target if is_latency else target)
        self.fresh("single")

    def clusters(self) -> None:
        """Runs each system's failovers while the other one is not running."""
        only = self.args.only
        missing = "--no-kafka" if self.args.no_kafka else kafka_jars.why_not()
        if missing:
            print(f"Apache Kafka is left out: {missing}")
        if "failover" in only:
            with LeatNodes(3) as leat:
                self.failover(leat, self.args.kills)
        with ExitStack() as stack:
            kafka = None
            if not missing and ("rate" in only or self.args.kafka_kills > 0):
                kafka = stack.enter_context(ApacheKafka(3, KAFKA_DEFAULTS, jvm=JVM))
            if "rate" in only:
                with LeatNodes(3) as leat:
                    self.rate(leat, kafka)
            if "failover" in only and kafka is not None and self.args.kafka_kills > 0:
                self.failover(kafka, self.args.kafka_kills)


def arguments() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--only", type=lambda s: s.split(","), default=PARTS,
                   help=f"some of {','.join(PARTS)}")
    p.add_argument("--pairs", type=int, default=3, help="alternating runs of each rate (3)")
    p.add_argument("--single-pairs", type=int, default=7, help="the same for --before (7)")
    p.add_argument("--mib", type=int, default=256, help="the size of each run (256)")
    p.add_argument("--kills", type=int, default=9, help="of leat's leader, for each size (9)")
    p.add_argument("--kafka-kills", type=int, default=3, help="the same for Kafka; may be 0 (3)")
    p.add_argument("--partitions", type=lambda s: [int(n) for n in s.split(",")],
                   default=[1, 1000], help="the sizes of the topic in failovers (1,1000)")
    p.add_argument("--no-kafka", action="store_true", help="leave Apache Kafka out")
    p.add_argument("--before", metavar="LEAT", help="an earlier build, for `single` and `three`")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"),
                   help="the directory for topics, on the disk to be measured")
    args = p.parse_args()
    if not set(args.only) <= set(PARTS):
        p.error(f"--only takes some of {', '.join(PARTS)}")
    if min(args.pairs, args.single_pairs, args.mib, args.kills, *args.partitions) < 1:
        p.error("counts and sizes must be at least 1")
    if set(args.only) <= {"single", "three"} and not args.before:
        p.error(f"--only {','.join(args.only)} needs --before LEAT")
    return args


def main() -> int:
    args = arguments()
    if not os.path.exists(program("client")):
        build_programs()
    bench = Bench(args)
    if "single" in args.only and args.before:
        bench.beside_before("one node", bench.on_one_node, SINGLE_TARGET)
    if "three" in args.only and args.before:
        bench.beside_before("three nodes", bench.on_three_nodes, THREE_TARGET)
    if {"rate", "failover"} & set(args.only):
        bench.clusters()
    return int(bench.finish("cluster.json"))


if __name__ == "__main__":
    sys.exit(main())
