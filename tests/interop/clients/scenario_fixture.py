# SPDX-License-Identifier: Apache-2.0
"""The fixture of a scenario: a dedicated server, a proxy in front of it, and child programs.

Stage also inspects the server without the client under test, by raw requests and in its files.
"""
import itertools
import os
import signal
import subprocess
import uuid
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.interop.clients.client_driver_control import PATIENCE_S, Driver
from tests.support import raw_kafka
from tests.support.kafka_fault_proxy import Proxy
from tests.support.kafka_wire_codec import Codec
from tests.support.server import Server


@dataclass(frozen=True)
class Client:
    name: str
    title: str
    command: Callable[[], list[str]]
    lacks: tuple[str, ...] = ()  # the scenarios and driver commands that this client lacks
    release: str = ""  # the Apache Kafka release, for the Java clients


def same(what: str, got: object, want: object) -> None:
    if got == want:
        return
    if isinstance(got, list) and isinstance(want, list):
        at = next(i for i, (a, b) in enumerate(itertools.zip_longest(got, want)) if a != b)
        what += f" ({len(got)} of {len(want)}), from number {at}"
        got, want = got[at:at + 4], want[at:at + 4]
    raise AssertionError(f"{what}: {got} instead of {want}")


def kill(process: subprocess.Popen[str]) -> None:
    """Sends SIGKILL to a program that Stage started, and to its children."""
    if process.returncode is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


class Stage:
    def __init__(self, client: Client):
        self.client = client
        self.server = Server()
        self.proxy = Proxy(self.server.address, records=True)
        self.address = self.proxy.address
        self.server.args += ["--kafka-advertise", self.address]
        self.folder = Path(self.server.folder)
        self.log = open(self.folder / "clients.log", "a")
        self.processes: list[subprocess.Popen[str]] = []
        self.codec = Codec()

    def close(self) -> None:
        self.kill_programs()
        self.proxy.close()
        self.log.close()
        self.server.close()

    def traces(self) -> str:
        lines = Path(self.log.name).read_text(errors="replace").splitlines()
        said = "\n".join(line[:400] for line in lines if not line.startswith("\tat "))
        return f"--- clients\n{said[-4000:]}\n--- server\n{self.server.trace()}"

    # --- programs ---

    def start(self, *command: str) -> subprocess.Popen[str]:
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   stderr=self.log, text=True, process_group=0, cwd=self.folder)
        self.processes.append(process)
        return process

    def kill_programs(self) -> None:
        for process in self.processes:
            kill(process)

    def output(self, *command: str, stdin: str = "") -> str:
        process = self.start(*command)
        out, _ = process.communicate(stdin, PATIENCE_S)
        same(f"exit code of {' '.join(command)}\n{out}", process.returncode, 0)
        return out

    def driver(self) -> Driver:
        return Driver(self.start(*self.client.command(), self.address))

    def producer(self, kind: str, codec: str = "none") -> Driver:
        driver = self.driver()
        driver("producer", codec, kind)
        return driver

    # --- direct access to the server ---

    def connect(self) -> raw_kafka.Connection:
        return self.server.connect(PATIENCE_S)

    def ask(self, api: str, version: int, **fields: Any) -> dict[str, Any]:
        with self.connect() as c:
            c.send_raw(self.codec.request(api, version, 1, fields))
            return self.codec.response(api, version, c.receive(1).data[4:])

    def create(self, topic: str, partitions: int = 1,
               settings: dict[str, str] | None = None) -> None:
        with self.connect() as c:
            errors = c.create_topics({topic: partitions}, settings or {}, PATIENCE_S * 1000)
        same("CreateTopics", errors, {topic: 0})

    def write(self, topic: str, partition: int, pairs: Iterable[str],
              timestamp: int | None = None) -> None:
        """Produces one batch of KEY:VALUE pairs, with the header that drivers add."""
        records = [(*pair.encode().split(b":"), [(b"h", b"v")]) for pair in pairs]
        with self.connect() as c:
            error, _ = c.produce(topic, partition, raw_kafka.batch(records, timestamp=timestamp))
        same("error of Produce", error, 0)

    def records(self, topic: str, partition: int = 0) -> list[str]:
        """Returns the partition's records as a driver's `poll` command prints them. Records of open
        and aborted transactions are included."""
        with self.connect() as c:
            return [f"{partition}:{r.offset}:{r.key.decode()}:{r.value.decode()}:"
                    + b",".join(map(b"=".join, r.headers)).decode()
                    for r in c.records(topic, partition)]

    def offset(self, topic: str, partition: int = 0, which: int = raw_kafka.LATEST) -> int:
        with self.connect() as c:
            return c.list_offsets(topic, partition, which)[2]

    def committed(self, group: str, topic: str, partition: int = 0) -> int:
        with self.connect() as c:
            return c.offset_fetch(group, topic, partition)[1]

    def topics(self) -> dict[str, int]:
        """Returns the partition count of each topic."""
        with self.connect() as c:
            return {name: len(partitions) for name, (_, partitions) in c.metadata()[1].items()}

    def setting(self, topic: str, name: str) -> str:
        asked = {"resource_type": 2, "resource_name": topic, "configuration_keys": [name]}
        answer = self.ask("DescribeConfigs", 1, resources=[asked])
        return answer["results"][0]["configs"][0]["value"]

    def groups(self) -> dict[str, str]:
        """Returns the protocol of each group: classic or consumer."""
        return {g["group_id"]: g["group_type"].lower() for g in self.ask("ListGroups", 5)["groups"]}

    def topic_folder(self, topic: str) -> Path:
        identity = self.ask("Metadata", 12, topics=[{"name": topic}])["topics"][0]["topic_id"]
        return Path(self.server.data, "topics", str(uuid.UUID(bytes=identity)))

    def segments(self, topic: str) -> list[Path]:
        return sorted(self.topic_folder(topic).glob("*/*.log"))

    def batches(self, topic: str) -> list[raw_kafka.Batch]:
        """Returns the batches as stored in the segment files."""
        return [batch for path in self.segments(topic)
                for batch in raw_kafka.parse_batches(path.read_bytes())]
