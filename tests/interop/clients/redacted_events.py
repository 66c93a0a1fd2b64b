#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Consumers that check CRCs read rewritten segments, with each codec and with transactions."""
import json
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from confluent_kafka import Producer

from tests.e2e.cluster.records import stored
from tests.interop.clients.client_commands import KAFKA_3, java
from tests.support.erasure import forget, job_code, marker, places, purge, register
from tests.support.raw_kafka import parse_batches
from tests.support.server import Server, leat, main

EVENTS, CODECS = "people.events", ("none", "gzip", "snappy", "lz4", "zstd")
N_EVENTS = 2 * len(CODECS) + 3


def import_events(server):
    """Writes a committed and an aborted batch with each codec."""
    for version, codec in enumerate(CODECS, 1):
        producer = Producer({"bootstrap.servers": server.address, "compression.type": codec,
                             "transactional.id": codec, "linger.ms": 10000})
        producer.list_topics(EVENTS, 60)
        producer.init_transactions(60)
        for people, end in ((("ann", "bob"), producer.commit_transaction),
                            (("ann",), producer.abort_transaction)):
            producer.begin_transaction()
            for who in people:
                event = {"entity": "person", "id": who, "version": version, "type": "Changed",
                         "time": version, "data": {"email": marker(who, 20)}}
                producer.produce(EVENTS, json.dumps(event), who)
            producer.flush(60)
            end(60)


class Librdkafka(unittest.TestCase):
    def command(self, server):
        """Returns a consumer that prints the timestamp, offset and value, separated by tabs."""
        return ["kcat", "-C", "-e", "-q", "-b", server.address, "-t", EVENTS, "-f", r"%T\t%o\t%s\n",
                "-X", "check.crcs=true", "-X", "isolation.level=read_committed"]

    def read(self, server):
        out = subprocess.check_output(self.command(server), text=True, timeout=120)
        return [(time, offset, json.loads(value))
                for time, offset, value in (line.split("\t") for line in out.splitlines())]

    def test_only_the_personal_fields_change(self):
        server = self.enterContext(Server("--topic", f"{EVENTS}=1"))
        import_events(server)
        server.terminate()
        server.args.append(server.file("people.lua", job_code()))
        server.start()
        register(server, "eve")
        forget(server, "eve")
        forget(server, "ann")
        expected = self.read(server)
        self.assertEqual(len(expected), N_EVENTS)
        self.assertIn(f"topic {EVENTS}", places(server.data, marker("ann")))
        for *_, event in expected:
            if event["id"] != "bob" and event["type"] != "Forgotten":
                event["data"] = dict.fromkeys(event["data"])
        purge(server)
        self.assertEqual(places(f"{server.data}/topics", marker("ann"), marker("eve")), set())
        self.assertEqual(self.read(server), expected)
        batches = parse_batches(stored(server, EVENTS))
        self.assertEqual({b.attributes & 7 for b in batches}, set(range(len(CODECS))))
        leat("verify", server.data)


class Java(Librdkafka):
    def command(self, server):
        return [*java(KAFKA_3, "org.apache.kafka.tools.consumer.ConsoleConsumer"),
                f"--bootstrap-server={server.address}", f"--topic={EVENTS}", "--partition=0",
                "--offset=earliest", f"--max-messages={N_EVENTS}",
                "--isolation-level=read_committed", "--consumer-property=check.crcs=true",
                "--property=print.timestamp=true", "--property=print.offset=true"]


if __name__ == "__main__":
    main()
