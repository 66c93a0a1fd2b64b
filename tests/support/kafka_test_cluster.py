#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs a test cluster on loopback: Apache Kafka from Maven's jars, or leat as a plain broker.

As a program it runs Apache Kafka until Ctrl-C and then deletes its data. It needs Java 25 and
Maven; without them the exit code is 77.

    tests/support/kafka_test_cluster.py [--port 9092] [--nodes 3] [--set NAME=VALUE]

This module gives a test the options --cluster leat|kafka, --library system|newest and --brokers:

    OPTIONS = kafka.options()
    with kafka.cluster(OPTIONS, nodes=3) as cluster:
        cluster.create({"orders": 4})
        node = cluster.leader("orders", 0)
        node.kill()
        node.start()
"""
import argparse
import base64
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Self

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.install import downloads
from tests.interop.clients.client_commands import newest_librdkafka
from tests.support import kafka_jars
from tests.support.kafka_fault_proxy import Fields, codec, port_of
from tests.support.raw_kafka import Closed, Connection
from tests.support.server import await_stop, binary, free_port, until

Settings = Mapping[str, object]

START_S = 300  # generous, for a busy machine
# These brokers run for minutes, so startup cost matters more than peak performance.
JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xms256m", "-Xmx1g", "-XX:-UsePerfData",
       "-Xlog:disable", "-Dlog4j2.disableJmx=true", "-Djava.net.preferIPv4Stack=true"]
# The class data sharing archive of a broker. A JVM ignores an incompatible archive.
ARCHIVE = kafka_jars.BUILT / "target/broker.jsa"
KAFKA_SETTINGS = {
    "controller.listener.names": "CONTROLLER",
    "inter.broker.listener.name": "PLAINTEXT",
    "auto.create.topics.enable": False,
    "offsets.topic.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0,
    "broker.heartbeat.interval.ms": 500,
    "broker.session.timeout.ms": 4000,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 500,
    "log.initial.task.delay.ms": 1000,
    "log.retention.check.interval.ms": 1000,
    "log.cleaner.backoff.ms": 1000,
    "log.cleaner.dedupe.buffer.size": 8 << 20,
    "log.index.size.max.bytes": 1 << 20,
    "replica.fetch.backoff.ms": 200,
    "num.network.threads": 2,
    "num.io.threads": 4,
    "background.threads": 2,
    "metric.reporters": "",
}


def worded(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def java(main: str, *args: str, jvm: Sequence[str] | None = None) -> list[str]:
    """Returns the command that runs a Kafka class, such as org.apache.kafka.tools.AclCommand."""
    if jvm is None:
        jvm = [*JVM, f"-XX:SharedArchiveFile={ARCHIVE}"] if ARCHIVE.exists() else JVM
    return ["java", *jvm, kafka_jars.LOGGING, "-cp", str(kafka_jars.JARS), main, *args]


def unless_away(question: Callable[[], Any]) -> Any:
    """Returns the result of the call, or None if the broker is unreachable."""
    with contextlib.suppress(OSError, Closed):
        return question()
    return None


class Node:
    """One broker. It keeps its ports and its data across restarts."""

    def __init__(self, folder: Path, number: int, port: int):
        self.id, self.port, self.address = number, port, f"127.0.0.1:{port}"
        self.folder = folder / str(number)
        self.folder.mkdir()
        self.listeners: dict[str, str] = {}  # addresses by listener name
        self.command: list[str] = []  # empty for an externally managed broker
        self.process: subprocess.Popen[bytes] | None = None
        self.is_paused = False

    def launch(self) -> None:
        with open(self.folder / "trace", "ab") as trace:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=trace,
                                            stderr=trace)

    def start(self) -> None:
        """Launches the broker if necessary, and waits until it lists itself in its metadata."""
        if not self.is_running():
            self.launch()
        until(lambda: f"broker {self.id} is ready:\n{self.trace()}",
              lambda: unless_away(self.is_ready), START_S)

    def is_ready(self) -> bool:
        assert self.is_running(), f"broker {self.id} has ended:\n{self.trace()}"
        with self.connect() as c:
            return ("127.0.0.1", self.port) in c.metadata([])[0].values()

    def is_running(self) -> bool:
        return not self.command or (self.process is not None and self.process.poll() is None)

    def send(self, number: signal.Signals) -> subprocess.Popen[bytes]:
        assert self.process is not None, "this test has not started the broker"
        self.process.send_signal(number)
        self.is_paused = number == signal.SIGSTOP
        return self.process

    def kill(self) -> None:
        self.send(signal.SIGKILL).wait()

    def terminate(self) -> None:
        self.send(signal.SIGTERM).wait(START_S)

    def pause(self) -> None:
        self.send(signal.SIGSTOP)
        await_stop(self.process)

    def resume(self) -> None:
        self.send(signal.SIGCONT)

    def trace(self) -> str:
        return (self.folder / "trace").read_text(errors="replace")[-5000:] if self.process else ""

    def connect(self) -> Connection:
        return Connection("127.0.0.1", self.port)

    def call(self, api: str, version: int, fields: Fields) -> Fields:
        """Sends any request; runtime/wire/schema defines the field names."""
        with self.connect() as c:
            c.send_raw(codec().request(api, version, 1, fields))
            return codec().response(api, version, c.receive(1).data[4:])


class Cluster:
    """Brokers at the given ports. They are already running, unless a subclass sets commands."""

    def __init__(self, kind: str, ports: Sequence[int]):
        self.kind = kind
        self.folder = Path(tempfile.mkdtemp(prefix="leat-cluster-"))
        self.nodes = [Node(self.folder, i + 1, port) for i, port in enumerate(ports)]
        self.address = ",".join(node.address for node in self.nodes)

    def __enter__(self) -> Self:
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(self, *_: object) -> None:
        self.close()

    def start(self) -> Self:
        """Starts all stopped nodes at once, because they may need a quorum."""
        for node in self.nodes:
            if not node.is_running():
                node.launch()
        for node in self.nodes:
            node.start()
        return self

    def close(self) -> None:
        for node in self.nodes:
            if node.process is not None:
                node.kill()
        shutil.rmtree(self.folder, ignore_errors=True)

    def awake(self) -> list[Node]:
        return [node for node in self.nodes if node.is_running() and not node.is_paused]

    def node_at(self, port: int) -> Node | None:
        return next((node for node in self.awake() if node.port == port), None)

    def call(self, api: str, version: int, fields: Fields) -> Fields:
        return self.awake()[0].call(api, version, fields)

    def create(self, topics: Mapping[str, int], settings: Settings | None = None,
               replicas: int = -1) -> None:
        """Creates topics with the given partition counts, and waits until they are served."""
        configs = [{"name": k, "value": worded(v)} for k, v in (settings or {}).items()]
        answer = self.call("CreateTopics", 4, {"topics": [
            {"name": name, "num_partitions": n, "replication_factor": replicas, "configs": configs}
            for name, n in topics.items()]})
        assert not any(topic["error_code"] for topic in answer["topics"]), answer
        for name, n in topics.items():
            for partition in range(n):
                self.end(name, partition)

    def delete(self, topic: str) -> None:
        with self.awake()[0].connect() as c:
            answer = c.delete_topics([topic])
            assert answer == {topic: 0}, answer
            until(f"{topic} is gone", lambda: topic not in c.metadata()[1])

    def leader(self, topic: str, partition: int) -> Node:
        """Waits until a running, unpaused node leads the partition, and returns it."""
        def ask() -> Node | None:
            answer = self.call("Metadata", 4, {"topics": [{"name": topic}],
                                               "allow_auto_topic_creation": False})
            ports = {b["node_id"]: b["port"] for b in answer["brokers"]}
            ids = {p["partition_index"]: p["leader_id"] for p in answer["topics"][0]["partitions"]}
            return self.node_at(ports.get(ids.get(partition), -1))

        return until(f"{topic}/{partition} has a leader", lambda: unless_away(ask), START_S)

    def coordinator(self, transactional_id: str) -> Node:
        """Waits until a running, unpaused node coordinates the transactional id; returns it."""
        def ask() -> Node | None:
            with self.awake()[0].connect() as c:
                return self.node_at(c.find_coordinator(transactional_id, 1)[3])

        return until(f"{transactional_id} has a coordinator", lambda: unless_away(ask), START_S)

    def end(self, topic: str, partition: int) -> int:
        """Returns the high watermark, retrying until the leader reports it."""
        def ask() -> list[int]:
            with self.leader(topic, partition).connect() as c:
                error, _, offset = c.list_offsets(topic, partition)
            return [] if error else [offset]

        return until(f"{topic}/{partition} is served", lambda: unless_away(ask), START_S)[0]


class LeatBroker(Cluster):
    """`leat serve` without jobs. Its settings use Kafka's names."""

    def __init__(self, settings: Settings | None = None):
        super().__init__("leat", [free_port()])
        node, = self.nodes
        pairs = ", ".join(f'["{k}"] = "{worded(v)}"' for k, v in (settings or {}).items())
        (node.folder / "leat.lua").write_text(f"return {{ broker = {{ {pairs} }} }}\n")
        node.command = [binary(), "serve", f"{node.folder}/leat.lua", "--kafka-listen",
                        node.address, "--data", f"{node.folder}/data", "--http-listen",
                        "127.0.0.1:0"]


class ApacheKafka(Cluster):
    """Apache Kafka. By default a topic has a replica on each node; a write needs a majority.

    The first `controllers` nodes (default: all) are also controllers. `listeners` maps the name of
    each listener besides PLAINTEXT to its protocol. `format_args` go to `kafka-storage format`, and
    `jvm` replaces the JVM options. If Kafka cannot run, the process exits with code 77."""

    def __init__(self, nodes: int = 1, settings: Settings | None = None, *,
                 listeners: Mapping[str, str] | None = None, format_args: Sequence[str] = (),
                 controllers: int | None = None, port: int | None = None,
                 jvm: Sequence[str] | None = None):
        downloads.path("kafka")
        if jvm is None and not ARCHIVE.exists():
            write_archive()
        super().__init__("kafka", [port + i if port else free_port() for i in range(nodes)])
        self.protocols = {"PLAINTEXT": "PLAINTEXT", "CONTROLLER": "PLAINTEXT", **(listeners or {})}
        self.voters = self.nodes[:controllers]
        identity = base64.urlsafe_b64encode(os.urandom(16)).decode().rstrip("=")
        self.format_args = [f"--cluster-id={identity}", *format_args]
        for node in self.nodes:
            names = [*(listeners or {}), *(["CONTROLLER"] if node in self.voters else [])]
            node.listeners = {"PLAINTEXT": node.address,
                              **{name: f"127.0.0.1:{free_port()}" for name in names}}
        for node in self.nodes:
            path = node.folder / "server.properties"
            merged = {**KAFKA_SETTINGS, **self.settings_of(node), **(settings or {})}
            path.write_text("".join(f"{k}={worded(v)}\n" for k, v in merged.items()))
            node.command = java("kafka.Kafka", str(path), jvm=jvm)

    def settings_of(self, node: Node) -> Settings:
        n = len(self.nodes)
        return {
            "node.id": node.id,
            "process.roles": "broker,controller" if node in self.voters else "broker",
            "controller.quorum.voters":
                ",".join(f"{voter.id}@{voter.listeners['CONTROLLER']}" for voter in self.voters),
            "listeners": ",".join(f"{name}://{at}" for name, at in node.listeners.items()),
            "listener.security.protocol.map": ",".join(map(":".join, self.protocols.items())),
            "log.dirs": node.folder / "data",
            "default.replication.factor": n,
            "min.insync.replicas": n // 2 + 1,
            "offsets.topic.replication.factor": n,
            "transaction.state.log.num.partitions": n,
            "transaction.state.log.replication.factor": n,
            "transaction.state.log.min.isr": n // 2 + 1,
        }

    def format(self) -> None:
        for node in self.nodes:
            if not (node.folder / "data").exists():
                done = subprocess.run(java("kafka.tools.StorageTool", "format", *self.format_args,
                                           "--config", f"{node.folder}/server.properties"),
                                      capture_output=True, text=True)
                assert done.returncode == 0, done.stdout + done.stderr

    def start(self) -> Self:
        self.format()
        return super().start()


def write_archive() -> None:
    """Runs a broker once, so that its JVM writes ARCHIVE on a clean shutdown."""
    partial = ARCHIVE.with_suffix(f".{os.getpid()}")
    with ApacheKafka(jvm=[*JVM, f"-XX:ArchiveClassesAtExit={partial}"]) as first:
        first.create({"first": 1})
        first.coordinator("first").terminate()
    if partial.exists():
        partial.rename(ARCHIVE)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--cluster", choices=("leat", "kafka"), default="leat",
                        help="leat's own broker, or Apache Kafka")
    parser.add_argument("--library", choices=("system", "newest"), default="system",
                        help="the librdkafka that leat loads")
    parser.add_argument("--brokers", metavar="HOSTS",
                        help="a cluster of that kind that runs on 127.0.0.1 already")


def options(parser: argparse.ArgumentParser | None = None) -> argparse.Namespace:
    """Parses the command line, and makes every leat started afterwards load the chosen librdkafka.
    Without a parser, other arguments stay in sys.argv for unittest."""
    if parser is None:
        add_options(parser := argparse.ArgumentParser(add_help=False, allow_abbrev=False))
        chosen, sys.argv[1:] = parser.parse_known_args()
    else:
        add_options(parser)
        chosen = parser.parse_args()
    if chosen.cluster == "kafka" and not chosen.brokers:
        downloads.path("kafka")
    if chosen.library == "newest":
        os.environ["LEAT_RDKAFKA"] = str(newest_librdkafka())
    return chosen


def cluster(chosen: argparse.Namespace, nodes: int = 1, settings: Settings | None = None,
            own: bool = False) -> Cluster:
    """Returns a cluster of the chosen kind, not yet started; leat always has one node. A test that
    kills or pauses brokers sets `own`, in which case --brokers is ignored."""
    if chosen.brokers and not (own or settings or nodes > 1):
        return Cluster(chosen.cluster, [port_of(broker) for broker in chosen.brokers.split(",")])
    return ApacheKafka(nodes, settings) if chosen.cluster == "kafka" else LeatBroker(settings)


def main() -> None:
    parser = argparse.ArgumentParser(description="Runs Apache Kafka on 127.0.0.1 until Ctrl-C, and "
                                                 "then deletes its data.")
    parser.add_argument("--port", type=int, default=9092, help="of the first node (9092)")
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=1)
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE",
                        help="a setting of the brokers; repeatable")
    args = parser.parse_args()
    for port in range(args.port, args.port + args.nodes):
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError as e:
            sys.exit(f"port {port}: {os.strerror(e.errno)}; choose another with --port")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print("Starting Apache Kafka. The first time, Maven fetches its jars.", flush=True)
    settings = dict(pair.partition("=")[::2] for pair in args.set)
    with (contextlib.suppress(KeyboardInterrupt),
          ApacheKafka(args.nodes, settings, port=args.port) as kafka):
        print(f"Apache Kafka listens on {kafka.address}. Ctrl-C ends it.", flush=True)
        signal.pause()


if __name__ == "__main__":
    main()
