# SPDX-License-Identifier: Apache-2.0
"""A real Apache Kafka and a Kafka Streams program beside leat.

Nothing listens beyond this machine; what is started is stopped.
"""
import os
import socket
import subprocess
import sys

from servers import ROOT, Process, free_port

sys.path.insert(0, ROOT)

from tests.support.kafka_jars import CLASSES, JARS, LOGGING, SOURCE, why_not

__all__ = ["Kafka", "java", "why_not"]

# What Kafka's own start script gives to the JVM.
JVM = ("-server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 "
       "-XX:+ExplicitGCInvokesConcurrent -Djava.awt.headless=true -Xmx1G -Xms1G "
       "--enable-native-access=ALL-UNNAMED").split()  # for RocksDB, or Java warns
API_VERSIONS = b"\0\0\0\x0a\0\x12\0\0\0\0\0\1\xff\xff"


def java(*args):
    return ["java", *JVM, LOGGING, "-cp", f"{JARS}:{CLASSES}", *args]


class Kafka(Process):
    """One node that is broker and controller, with stock settings but for the lines of `more`."""

    START_S = 180  # on a machine that has other things to do

    def __init__(self, bench, folder="kafka", more=""):
        self.port, self.where = free_port(), bench.fresh(folder)
        self.kafka = f"127.0.0.1:{self.port}"
        settings = os.path.join(self.where, "server.properties")
        with open(os.path.join(SOURCE, "server.properties")) as f:
            text = f.read() + more
        for word, value in (("@DATA@", os.path.join(self.where, "log")),
                            ("@PORT@", str(self.port)), ("@CONTROLLER@", str(free_port()))):
            text = text.replace(word, value)
        with open(settings, "w") as f:
            f.write(text)
        identity = self.tool("random-uuid").strip()
        self.tool("format", "--standalone", "-t", identity, "-c", settings)
        super().__init__(bench, java("kafka.Kafka", settings))

    def tool(self, *args):
        done = subprocess.run(java("kafka.tools.StorageTool", *args), stdout=subprocess.PIPE,
                              text=True, check=True)
        return done.stdout

    def ready(self):
        """It answers which versions it speaks."""
        with socket.socket() as s:
            s.settimeout(5)
            try:
                s.connect(("127.0.0.1", self.port))
                s.sendall(API_VERSIONS)
                return len(s.recv(4)) == 4
            except OSError:
                return False

    def streams_command(self, mode: str, topic: str, n: int) -> list[str]:
        return java("leatbench.StreamsBench", self.kafka, topic, mode, "exactly_once_v2", str(n),
                    self.bench.fresh("streams"))

    def streams(self, mode: str, topic: str, n: int) -> dict[str, float]:
        """The figures of a fresh Kafka Streams application over the filled topic. Its rate is from
        its first commit on: neither the JVM's start nor joining the group counts against it."""
        command = self.streams_command(mode, topic, n)
        self.bench.saw(["java", "leatbench.StreamsBench", "HOST:PORT", *command[-5:]])
        return self.bench.numbers(command)
