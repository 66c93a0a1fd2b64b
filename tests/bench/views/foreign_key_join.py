#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""make bench: a materialized foreign-key join beside Kafka Streams and Flink SQL.

    tests/bench/views/foreign_key_join.py [--changes N] [--runs N] [--only streams|flink]

All three read the same backlog of two changelog topics and publish the join as a changelog. The run
stops unless each output, read back by key, equals the join of the final tables. The peers run once
more before the measured rounds, so that their code is compiled.
"""
import argparse
import json
import os
import random
import shutil
import subprocess
import sys
import time
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / path) for path in (".", "flink", "../..")]

import kafka_peer
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from engines import NO_REGISTRY, Flink, build_flink
from servers import LEAT, ROOT, Leat
from table import Table

HERE = Path(__file__).resolve().parent
PEOPLE, TEAMS = 100_000, 10_000
TEAM_SHARE = 0.02  # the share of the updates that rename a team
STREAMS_TARGET, FLINK_CPU_TARGET = 5, 1


def generate(count):
    """Returns (topic, row) for the inserts of all rows, random updates, and two final markers."""
    rng = random.Random(1)

    def person(i, version):
        return "people", {"id": f"p{i}", "name": f"person {i} v{version}",
                          "team": f"t{rng.randrange(TEAMS)}"}

    def team(i, version):
        return "teams", {"id": f"t{i}", "name": f"team {i} v{version}"}

    changes = [team(i, 0) for i in range(TEAMS)] + [person(i, 0) for i in range(PEOPLE)]
    for n in range(len(changes), count - 2):
        changes.append(team(rng.randrange(TEAMS), n) if rng.random() < TEAM_SHARE
                       else person(rng.randrange(PEOPLE), n))
    return [*changes, ("teams", {"id": "last", "name": "last"}),
            ("people", {"id": "last", "name": "", "team": "last"})]


def joined(changes):
    tables = {"people": {}, "teams": {}}
    for topic, row in changes:
        tables[topic][row["id"]] = row
    return {key: {**row, "team": tables["teams"][row["team"]]["name"]}
            for key, row in tables["people"].items()}


def fill(address, changes, outputs):
    admin = AdminClient({"bootstrap.servers": address})
    for created in admin.create_topics([NewTopic(name, 1, 1)
                                        for name in ("people", "teams", *outputs)]).values():
        created.result()
    producer = Producer({"bootstrap.servers": address, "queue.buffering.max.messages": 10_000_000,
                         "enable.idempotence": True})
    first = int(time.time() * 1000) - len(changes)
    for n, (topic, row) in enumerate(changes):
        producer.produce(topic, json.dumps(row), row["id"], timestamp=first + n)
    producer.flush()


def read_by_key(address, topic):
    consumer = Consumer({"bootstrap.servers": address, "group.id": "reader",
                         "enable.auto.commit": False, "enable.partition.eof": True})
    consumer.assign([TopicPartition(topic, 0, 0)])
    rows = {}
    while not (message := consumer.poll()).error():
        rows[message.key()] = message.value()
    consumer.close()
    assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
    return {key.decode(): json.loads(value) for key, value in rows.items() if value}


class Comparison(Table):
    def __init__(self, args):
        super().__init__(os.path.abspath(args.dir), f"{args.changes:,} changes; runs: {args.runs}")
        self.runs, self.changes = args.runs, generate(args.changes)
        self.expected, self.backlog = joined(self.changes), self.fresh("backlog")
        with Leat(self, self.backlog, *NO_REGISTRY) as broker:
            fill(broker.kafka, self.changes, ["roster"])

    def check(self, engine, address, topic="roster"):
        if read_by_key(address, topic) != self.expected:
            raise SystemExit(f"bench: the output of {engine} is not the join of the tables")

    def copy(self):
        return shutil.copytree(self.backlog, self.fresh("data"), dirs_exist_ok=True)

    def leat(self):
        """Returns the seconds and CPU seconds of the whole process, with its broker."""
        data = self.copy()
        command = [LEAT, "run", str(HERE / "roster.lua"), "--until", "end", "--data", data,
                   "--kafka-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0", *NO_REGISTRY]
        self.saw(command)
        os.sync()
        start = time.monotonic()
        _, status, usage = os.wait4(subprocess.Popen(command, stdout=subprocess.DEVNULL).pid, 0)
        seconds = time.monotonic() - start
        if status != 0:
            raise SystemExit(f"bench: leat exited with {os.waitstatus_to_exitcode(status)}")
        with Leat(self, data, *NO_REGISTRY) as broker:
            self.check("leat", broker.kafka)
        return seconds, usage.ru_utime + usage.ru_stime

    def flink(self, jvm):
        with Leat(self, self.copy(), *NO_REGISTRY) as broker:
            response = jvm.request("roster", "hashmap", broker, 0, self.fresh("flink/state"))
            self.check("Flink", broker.kafka)
        return response["seconds"], response["cpu"]

    def rates(self, runs):
        return [len(self.changes) / run[0] for run in runs]

    def beside_streams(self):
        outputs = [f"roster-{n}" for n in range(self.runs + 1)]
        with kafka_peer.Kafka(self) as kafka:
            fill(kafka.kafka, self.changes, outputs)
            seconds = self.numbers(kafka_peer.java("leatbench.RosterBench", kafka.kafka,
                                                   str(len(outputs)), self.fresh("streams")))
            self.check("Kafka Streams", kafka.kafka, outputs[-1])
        self.row("foreign-key join / Kafka Streams", "changes/s",
                 self.rates([self.leat() for _ in range(self.runs)]),
                 [len(self.changes) / seconds[name] for name in outputs[1:]], gate=STREAMS_TARGET)

    def beside_flink(self):
        with Flink(self) as jvm:
            self.flink(jvm)
            ours, theirs = zip(*((self.leat(), self.flink(jvm)) for _ in range(self.runs)))
        self.row("foreign-key join / Flink SQL", "changes/s", self.rates(ours), self.rates(theirs))
        micros = [[run[1] * 1e6 / len(self.changes) for run in runs] for runs in (ours, theirs)]
        self.row("foreign-key join / Flink SQL, CPU", "µs", *micros, less=True,
                 gate=FLINK_CPU_TARGET)


def main():
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--changes", type=int, default=400_000, help="records in both topics (400000)")
    p.add_argument("--runs", type=int, default=3, help="measured runs of each engine (3)")
    p.add_argument("--only", choices=["streams", "flink"], help="one of the peers")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"),
                   help="the directory for topics and state, on the disk to be measured")
    args = p.parse_args()
    if args.changes < PEOPLE + TEAMS + 2:
        p.error(f"--changes must be at least {PEOPLE + TEAMS + 2}")
    bench = Comparison(args)
    peers = {"streams": (kafka_peer.why_not, bench.beside_streams),
             "flink": (build_flink, bench.beside_flink)}
    for name in [args.only] if args.only else peers:
        build, compare = peers[name]
        if reason := build():
            print(f"{name} is left out: {reason}")
        else:
            compare()
    return bench.finish("foreign_key_join.json")


if __name__ == "__main__":
    sys.exit(main())
