#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs Kafka client libraries and Kafka's tools against three nodes whose leader keeps failing.

    tests/e2e/cluster/clients.py [--failovers N] [CLIENT | tools | secured]...

Each library runs an idempotent producer, a transactional producer, and a consumer for each group
protocol that it has. The test fails if a library reports an error to its application, or if a
consumer does not get each committed record once and in order.

With 20 failovers, in which the leader is killed, stopped or paused, this has passed for Java 4.4.0,
librdkafka 2.16.0, franz-go 1.22.4, kcat 1.7.1 (whose transactions only commit), and kafka-python
3.0.12 without transactions or KIP-848. When its coordinator refuses the connection, kafka-python's
transactional producer drops the pending request instead of repeating it.
"""
import argparse
import itertools
import json
import re
import subprocess
import sys
import tempfile
import threading
from contextlib import ExitStack
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.clients import client_commands as libraries
from tests.interop.clients.client_driver_control import PATIENCE_S, Driver, Member
from tests.interop.clients.kafka_cli_tools import CLASSES
from tests.interop.clients.scenario_fixture import kill, same
from tests.support.cluster import DETECTING, Cluster
from tests.support.server import free_port, leat

BOTH = ("classic", "consumer")
# The command of each library's driver, its group protocols, and the outcomes of its transactions.
# kcat aborts on a signal, which may arrive before it has a handler. kafka-python 3.0 drops a
# transactional request when the coordinator refuses its connection, and then waits for it forever.
MIXED = ("commit", "commit", "commit", "abort")
CLIENTS = {
    "kcat": (partial(libraries.kcat, True), BOTH, ("commit",)),
    "librdkafka": (partial(libraries.python, "drive_confluent.py"), BOTH, MIXED),
    "java": (partial(libraries.java, libraries.KAFKA_4, "Driver"), BOTH, MIXED),
    "franz-go": (partial(libraries.go, "franz"), BOTH, MIXED),
    "kafka-python": (partial(libraries.python, "drive_kafka_python.py"), ("classic",), ()),
}
TOOLS = {**CLASSES, "acls": "AclCommand"}
SECURED = """return {
  listen = { kafka = { { at = "%(plain)s", tls = false, auth = false },
                       { at = "%(login)s", tls = true } },
             http = { at = "%(http)s", tls = false, auth = false } },
  tls = { cert = "%(tls)s/server.pem", key = "%(tls)s/server.key" },
  auth = { by = { "scram" } }, super = { "User:ANONYMOUS" },
  nodes = { secret = "%(tls)s/secret", rack = "%(login)s" },
}"""
FAULTS = ("kill", "kill", "terminate", "kill", "pause")
RECORDS_PER_SEND = 5
SEND_PAUSE_S = 0.05


class Writer(threading.Thread):
    """Produces to one partition until it is stopped, and remembers what was committed."""

    def __init__(self, driver, partition, outcomes=()):
        super().__init__(daemon=True)
        self.driver, self.partition, self.outcomes = driver, partition, itertools.cycle(outcomes)
        self.kind = "transactional" if outcomes else "idempotent"
        self.committed, self.error, self.stopped = [], None, threading.Event()
        driver("producer", "none", self.kind)
        self.start()

    def send(self, number):
        keys = [f"{number}.{i}" for i in range(RECORDS_PER_SEND)]
        outcome = next(self.outcomes, None)
        if outcome:
            self.driver("begin")
        self.driver("send", "t", self.partition, *(f"{key}:v" for key in keys))
        if outcome:
            self.driver(outcome)
        self.committed += [] if outcome == "abort" else keys

    def run(self):
        try:
            for number in itertools.count():
                self.send(number)
                if self.stopped.wait(SEND_PAUSE_S):
                    return
        except Exception as error:
            self.error = error


def keys_of(member, partition):
    return [line.split(":")[2] for line in list(member.records)
            if line.startswith(f"{partition}:")]


def await_progress(cluster, writers, members):
    """Waits until every consumer has read a record of each writer that is sent from now on."""
    goals = [len(writer.committed) + 2 * RECORDS_PER_SEND for writer in writers]

    def progressed():
        for client in (*writers, *members):
            if client.error:
                raise client.error
        return all(len(keys_of(member, writer.partition)) >= goal
                   for member in members for writer, goal in zip(writers, goals, strict=True))

    cluster.until("the clients continue", progressed, PATIENCE_S)


def fail_over(cluster, fault, writers, members):
    leader = cluster.settle()
    getattr(leader, fault)()
    cluster.leader()
    if fault == "pause":  # clients notice a paused node only by their request timeout
        leader.resume()
    await_progress(cluster, writers, members)
    cluster.start()


def run_client(name, failovers, log):
    make_command, protocols, outcomes = CLIENTS[name]
    command = make_command()
    with ExitStack() as stack:
        cluster = stack.enter_context(Cluster(*DETECTING))
        cluster.leader().leat("topics", "create", "t", "--partitions", "2")

        def driver():
            process = subprocess.Popen([*command, cluster.brokers], stdin=subprocess.PIPE,
                                       stdout=subprocess.PIPE, stderr=log, text=True,
                                       process_group=0)
            stack.callback(kill, process)
            return Driver(process)

        writers = [Writer(driver(), 0), *([Writer(driver(), 1, outcomes)] if outcomes else [])]
        members = [Member(driver(), protocol, protocol) for protocol in protocols]
        await_progress(cluster, writers, members)
        for fault in itertools.islice(itertools.cycle(FAULTS), failovers):
            fail_over(cluster, fault, writers, members)
        for writer in writers:
            writer.stopped.set()
            writer.join()
            if writer.error:
                raise writer.error
        total = sum(len(writer.committed) for writer in writers)
        for protocol, member in zip(protocols, members, strict=True):
            member.read(total)
            member.pause()
            for writer in writers:
                same(f"{writer.kind} records of the {protocol} group",
                     keys_of(member, writer.partition), writer.committed)
        version = " ".join(writers[0].driver("version"))
    return f"{version}: {total} records through {failovers} failovers"


def tool(node, line, *patterns):
    """Runs one of Kafka's tools. Each pattern must match the output, with spaces collapsed."""
    name, *arguments = line.split()
    program = libraries.java(libraries.KAFKA_4, f"org.apache.kafka.tools.{TOOLS[name]}")
    arguments.insert(1 if name == "cluster" else 0, f"--bootstrap-server={node.address}")
    done = subprocess.run([*program, *arguments], capture_output=True, text=True,
                          timeout=PATIENCE_S, check=False)
    out = re.sub(r"[ \t]+", " ", done.stdout + done.stderr)
    assert done.returncode == 0, f"{line}\n{out}"
    for pattern in patterns:
        assert re.search(pattern, out, re.M), f"{line}: no {pattern}\n{out}"


def run_tools():
    # A node that is out of sync is listed as an offline replica instead of a broker, so admin tools
    # keep working while it is down.
    with Cluster() as cluster:
        leader, (asked, other) = cluster.leader(), cluster.followers()
        tool(asked, "topics --create --topic t --partitions 2 --replication-factor 3")
        tool(asked, "configs --alter --topic t --add-config segment.ms=900000")
        tool(asked, "topics --describe --topic t", "ReplicationFactor: 3 .*segment.ms=900000",
             rf"Partition: 1 Leader: {leader.number} Replicas: \d,\d,\d Isr: \d,\d,\d ")
        tool(asked, "configs --describe --topic t --all", " min.insync.replicas=2 ")
        tool(asked, "log-dirs --describe --topic-list t", *(f'"broker":{n}' for n in (1, 2, 3)))
        with leader.connect() as c:
            same("OffsetCommit", c.offset_commit("g", "t", 0, 0), 0)
            same("InitProducerId", c.init_producer_id("writer")[0], 0)
        lost = leader.number
        leader.kill()
        cluster.until("the node has left the set", lambda: len(asked.view().ports) == 2)
        cluster.leader()
        pair = f"[{asked.number}{other.number}]"
        tool(asked, "topics --describe --under-replicated-partitions",
             rf"Topic: t Partition: 0 Leader: {pair} Replicas: \d,\d,\d Isr: {pair},{pair} ")
        tool(asked, "consumer-groups --list", "^g$")
        tool(asked, "transactions list", "^writer ")
        tool(asked, "cluster list-endpoints --include-fenced-brokers", rf"^{lost} .* fenced ")
    return "leader, replicas and ISR are shown"


def secure(node, tls):
    """Gives a node a second listener with TLS and SCRAM, whose address is also its rack."""
    login, usual = f"127.0.0.1:{free_port()}", node.command
    settings = SECURED % {"plain": node.address, "login": login, "http": node.http, "tls": tls}
    node.args.insert(0, node.file("leat.lua", settings))
    replaced = ("--kafka-listen", node.address, "--http-listen", node.http)
    node.command = lambda: [word for word in usual() if word not in replaced]
    return login


def run_secured():
    """Creates a user through a follower, who then reads by rack on the second listener."""
    with tempfile.TemporaryDirectory() as tls:
        leat("tls", "init", "--dir", tls, "127.0.0.1")
        leat("nodes", "secret", f"{tls}/secret")
        cluster = Cluster()
        logins = {node: secure(node, tls) for node in cluster.nodes}

        def kcat(node, *arguments, stdin=""):
            options = ("security.protocol=SASL_SSL", f"ssl.ca.location={tls}/ca.pem",
                       "sasl.mechanism=SCRAM-SHA-256", "sasl.username=ann", "sasl.password=secret")
            return subprocess.run(
                ["kcat", "-b", logins[node], *(f"-X{option}" for option in options), *arguments],
                input=stdin, stdout=subprocess.PIPE, text=True, timeout=PATIENCE_S,
                check=True).stdout

        with cluster:
            leader, (asked, near) = cluster.leader(), cluster.followers()
            tool(asked, "topics --create --topic t --partitions 1")
            tool(asked, "configs --alter --user ann --add-config SCRAM-SHA-256=[password=secret]")
            tool(asked, "acls --add --allow-principal User:ann --operation All --topic t")
            brokers = json.loads(kcat(asked, "-L", "-J"))["brokers"]
            same("brokers", {broker["name"] for broker in brokers}, set(logins.values()))
            kcat(asked, "-P", "-t", "t", "-Xenable.idempotence=true", stdin="a\n")
            read = ("-C", "-J", "-t", "t", "-c", "1", f"-Xclient.rack={logins[near]}")
            same("the serving node", json.loads(kcat(asked, *read))["broker"], near.number)
            near.kill()
            cluster.until("the node has left the set", lambda: len(leader.view().ports) == 2)
            same("the serving node", json.loads(kcat(asked, *read))["broker"], leader.number)
    return "users and ACLs through a follower, TLS, SCRAM and reading by rack"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--failovers", type=int, default=20)
    parser.add_argument("names", nargs="*", default=[*CLIENTS, "tools", "secured"])
    args = parser.parse_args()
    runs = {"tools": run_tools, "secured": run_secured}
    for name in args.names:
        with tempfile.TemporaryFile("a+", errors="replace") as log:
            try:
                result = runs[name]() if name in runs else run_client(name, args.failovers, log)
            except Exception:
                log.seek(0)
                print(f"FAIL {name}\n{log.read()[-4000:]}", flush=True)
                raise
        print(f"ok   {name}: {result}", flush=True)


if __name__ == "__main__":
    main()
