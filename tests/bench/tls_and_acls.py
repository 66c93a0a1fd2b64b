#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures what TLS and ACLs cost the broker, beside Apache Kafka with TLS.

    tests/bench/tls_and_acls.py [--pairs N] [--records N] [--no-kafka]

One librdkafka client produces records of 1 KB, and then fetches them. The servers take turns, and
each ratio is taken round by round:

    plain   leat without `tls` and `auth`
    TLS     leat with TLS
    ACLs    leat in plain text, with a user who logs in by SCRAM and has ACLs on the topics
    Kafka   Apache Kafka with TLS and the same certificate, after a round that does not count

leat syncs before it acknowledges, and Kafka does not. The exit code is 1 if a target is missed.
"""

import argparse
import contextlib
import os
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

import kafka_peer
import servers
from servers import LEAT, ROOT, Leat, Process, cpu_seconds, free_port
from table import Table

TLS = 'tls = { cert = "tls/server.pem", key = "tls/server.key" },'
SETTINGS = {"plain": "", "TLS": TLS, "ACLs": "auth = true,"}
KAFKA_TLS = """
listeners=PLAINTEXT://127.0.0.1:@PORT@,SSL://127.0.0.1:{port},CONTROLLER://127.0.0.1:@CONTROLLER@
advertised.listeners=PLAINTEXT://127.0.0.1:@PORT@,SSL://127.0.0.1:{port}
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL
ssl.keystore.type=PEM
ssl.keystore.location={keystore}
"""
# The server, the one that it is compared with, and the least ratio of their rates.
COMPARISONS = [("TLS", "plain", 0.5), ("TLS", "Kafka", 1), ("ACLs", "plain", None)]


class ConfiguredLeat(Leat):
    """Takes its Kafka listener from leat.lua, which the option --kafka-listen would replace."""

    def __init__(self, bench, who):
        listener = f'{{ at = "127.0.0.1:0", tls = {str(who == "TLS").lower()} }}'
        settings = bench.home / "leat.lua"
        settings.write_text(f"return {{ listen = {{ kafka = {listener} }}, {SETTINGS[who]} }}")
        data = bench.fresh("data")
        if who == "ACLs":
            grants = ["--read", "bench*", "--write", "bench*", "--group", "bench"]
            bench.leat("user", "add", "bench", "--data", data, *grants, input=bench.password)
        super().__init__(bench, data, settings, "--topic", "bench-0=1")
        at = self.command.index("--kafka-listen")
        self.command[at : at + 2] = ["--registry-listen", "127.0.0.1:0"]


class Bench(Table):
    def __init__(self, args):
        super().__init__(args.dir, f"medians (min-max) of {args.pairs} rounds")
        self.args, self.seen = args, defaultdict(list)
        self.home, self.password = Path(self.fresh("security")), os.urandom(16).hex()
        self.leat("tls", "init")

    def leat(self, *args, **more):
        subprocess.check_output([os.path.abspath(LEAT), *args], cwd=self.home, text=True, **more)

    def configure_client(self, who):
        lines = []
        if who in ("TLS", "Kafka"):
            lines = ["security.protocol=ssl", f"ssl.ca.location={self.home}/tls/ca.pem"]
        elif who == "ACLs":
            lines = ["security.protocol=sasl_plaintext", "sasl.mechanism=SCRAM-SHA-256"]
            lines += ["sasl.username=bench", f"sasl.password={self.password}"]
        path = self.home / "client.properties"
        path.touch(mode=0o600)
        path.write_text("".join(f"{line}\n" for line in lines))
        os.environ["BENCH_CLIENT_FILE"] = str(path)

    def turn(self, who: str, server: Process, topic: str, counts: bool = True):
        self.configure_client(who)
        n = self.args.records
        for verb in ("produce", "consume"):
            os.sync()  # nobody pays for what another has left unwritten
            before = cpu_seconds(server.pid)
            rate = self.numbers(servers.client(self, verb, server, n, 1000, topic))["rate"]
            if counts:
                self.seen[who, verb].append(rate)
                self.seen[who, verb, "cpu"].append((cpu_seconds(server.pid) - before) * 1e9 / n)

    def start_kafka(self, running):
        missing = "asked not to" if self.args.no_kafka else kafka_peer.why_not()
        if missing:
            print(f"Kafka is left out: {missing}")
            return None
        port, keystore = free_port(), self.home / "keystore.pem"
        parts = (self.home / "tls/server.key", self.home / "tls/server.pem")
        keystore.write_text("".join(part.read_text() for part in parts))
        running.callback(self.fresh, "kafka")
        more = KAFKA_TLS.format(port=port, keystore=keystore)
        kafka = running.enter_context(kafka_peer.Kafka(self, more=more))
        kafka.kafka = f"127.0.0.1:{port}"
        self.turn("Kafka", kafka, "warm-up", counts=False)
        return kafka

    def measure(self):
        with contextlib.ExitStack() as running:
            kafka = self.start_kafka(running)
            order = ["ACLs", "plain", "TLS", *(["Kafka"] if kafka else [])]
            for i in range(self.args.pairs):
                for who in order:
                    if who == "Kafka":
                        self.turn(who, kafka, f"bench-{i}")
                    else:
                        with ConfiguredLeat(self, who) as server:
                            self.turn(who, server, "bench-0")
                order.reverse()
        self.fresh("data")

    def report(self):
        for who, other, gate in COMPARISONS:
            for verb in ("produce", "consume") if self.seen[other, "produce"] else ():
                name = f"{verb} 1 KB, {who} / {other}{' with TLS' if other == 'Kafka' else ''}"
                self.row(name, "records/s", self.seen[who, verb], self.seen[other, verb], gate=gate)
                ours, theirs = self.seen[who, verb, "cpu"], self.seen[other, verb, "cpu"]
                self.row("  the server's CPU per record", "ns", ours, theirs, less=True)
        return self.finish("bench-tls.json")


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    p.add_argument("--pairs", type=int, default=5, help="rounds (5)")
    p.add_argument("--records", type=int, default=500_000, help="records per round (500,000)")
    p.add_argument("--no-kafka", action="store_true", help="leave Kafka out")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"), help="where the data goes")
    args = p.parse_args()
    servers.build_programs()
    bench = Bench(args)
    bench.measure()
    return bench.report()


if __name__ == "__main__":
    sys.exit(main())
