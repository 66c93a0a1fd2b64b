# SPDX-License-Identifier: Apache-2.0
"""Tests Kafka Streams and Kafka Connect against leat, with kills and restarts."""
import json
import subprocess
import time
import urllib.error
import urllib.request
from collections import Counter
from collections.abc import Callable

from tests.interop.clients import client_commands
from tests.interop.clients.scenario_fixture import Stage, kill, same
from tests.support.server import free_port, until

PARTITIONS = range(3)
WORDS = [f"word{i}" for i in range(10)]


def wait(process: subprocess.Popen[str], what: str, condition: Callable[[], object]) -> None:
    until(what, lambda: process.poll() is not None or condition(), 240)
    assert process.returncode is None, f"it ended with {process.returncode} before {what}"


class Counting:
    """Runs java/WindowedCount.java, writes its input and reads its output."""

    def __init__(self, stage: Stage, guarantee: str):
        self.stage, self.input, self.output = stage, f"{guarantee}-in", f"{guarantee}-out"
        self.command = [*client_commands.java(stage.client.release, "WindowedCount"),
                        stage.address,
                        guarantee]
        self.minute = int(time.time()) // 60 - 60
        self.given: Counter[str] = Counter()
        stage.create(self.input, len(PARTITIONS))
        stage.create(self.output)
        self.process = stage.start(*self.command)

    def feed(self, minute: int) -> None:
        for partition in PARTITIONS:
            self.stage.write(self.input, partition, [f"k:{word}" for word in WORDS], minute * 60000)
            self.given.update(f"{word}@{minute}" for word in WORDS)

    def feed_until(self, what: str, condition: Callable[[], bool]) -> None:
        def step() -> bool:
            self.feed(self.minute + self.given.total() % 7)
            return condition()
        wait(self.process, what, step)

    def ends(self) -> tuple[int, int]:
        """Returns the output's last stable offset and high watermark."""
        with self.stage.connect() as c:
            got = c.fetch(self.output, 0, 0, max_wait_ms=0, max_bytes=1, committed=True)
        return got.last_stable_offset, got.high_watermark

    def interrupt(self, victims: str) -> None:
        """Kills the application, the server or both, right after new output has been written."""
        _, end = self.ends()
        self.feed_until("output is committed", lambda: self.ends()[0] > end + 100)
        _, end = self.ends()
        self.feed_until("more output is written", lambda: self.ends()[1] > end + 1)
        if victims != "application":
            self.stage.server.kill()
        if victims != "server":
            kill(self.process)
            self.process = self.stage.start(*self.command)
        if victims != "application":
            self.stage.server.start()

    def read(self, isolation: str = "read_committed") -> list[str]:
        return self.stage.output("kcat", "-b", self.stage.address, "-Ceq", "-t", self.output,
                                 "-K:", f"-Xisolation.level={isolation}").split()

    def finish(self) -> tuple[list[str], list[str]]:
        """Writes input for one final window, then returns the actual and the expected output, both
        sorted by window."""
        self.feed(self.minute + 10)
        last = {f"{word}@{self.minute + 10}:{len(PARTITIONS)}" for word in WORDS}
        wait(self.process, "the last window is counted", lambda: last <= set(self.read()))
        kill(self.process)
        return (sorted(self.read(), key=lambda record: record.split(":")[0]),
                [f"{key}:{i + 1}" for key, n in sorted(self.given.items()) for i in range(n)])


def streams(stage: Stage) -> str:
    """Checks that windowed counts stay exact across kills, and overcount without exactly-once."""
    exact = Counting(stage, "exactly_once_v2")
    for victims in ["application", "server", "both"] * 2:
        exact.interrupt(victims)
    got, want = exact.finish()
    same("committed output", got, want)
    aborted = len(exact.read("read_uncommitted")) - len(got)
    assert aborted > 0, "no kill met an open transaction"
    same("topics that Streams made", sorted(name.split("-")[-1] for name in stage.topics()
                                            if "STORE" in name), ["changelog", "repartition"])

    control = Counting(stage, "at_least_once")
    for victims in ["application", "server", "both"]:
        control.interrupt(victims)
    more, given = control.finish()
    assert len(more) > len(given), f"the control has {len(more)} outputs for {len(given)} inputs"
    return (f"{len(want)} in, {len(got)} out, {aborted} aborted; "
            f"at_least_once: {len(given)} in, {len(more)} out")


def put(url: str, body: dict[str, str]) -> bool:
    request = urllib.request.Request(url, json.dumps(body).encode(), method="PUT",
                                     headers={"Content-Type": "application/json"})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=90):
            return True
    except urllib.error.HTTPError as error:
        assert error.code in (404, 409, 503), error.read()  # Connect is not ready yet
        return False
    except OSError:
        return False


def connect(stage: Stage) -> str:
    """Copies a file through a topic with a distributed worker and an exactly-once source. After a
    restart, the worker must recover its connectors and offsets from its compacted topics."""
    rest = f"http://127.0.0.1:{free_port()}"
    stores = ["config", "offset", "status"]
    settings = stage.server.file("worker.properties", "\n".join([
        f"bootstrap.servers={stage.address}", f"listeners={rest}", "group.id=connect",
        "plugin.discovery=service_load", "exactly.once.source.support=enabled",
        "consumer.isolation.level=read_committed", "scheduled.rebalance.max.delay.ms=0",
        *(f"{part}.converter=org.apache.kafka.connect.storage.StringConverter"
          for part in ("key", "value")),
        *(f"{store}.storage.topic={store}\n{store}.storage.replication.factor=1"
          for store in stores)]))
    command = client_commands.java(stage.client.release,
                                   "org.apache.kafka.connect.cli.ConnectDistributed")
    source, sink = stage.folder / "source.txt", stage.folder / "sink.txt"
    source.touch()
    sink.touch()
    stage.create("lines")

    def copy(name: str) -> None:
        with open(source, "a") as file:
            file.writelines(f"{name} {i}\n" for i in range(5000))
        wait(worker, f"the {name} lines are copied", lambda: f"{name} 4999\n" in sink.read_text())
        same("the sink's file", sink.read_text().splitlines(), source.read_text().splitlines())

    worker = stage.start(*command, settings)
    for kind, more in (("Source", {"file": str(source), "topic": "lines"}),
                       ("Sink", {"file": str(sink), "topics": "lines"})):
        wait(worker, f"the {kind} is made", lambda: put(
            f"{rest}/connectors/{kind}/config", {"connector.class": f"FileStream{kind}", **more}))
    copy("first")
    same("policies", {stage.setting(store, "cleanup.policy") for store in stores}, {"compact"})
    worker.terminate()  # a killed file sink duplicates lines, with any broker
    worker.wait(120)
    stage.server.kill()
    stage.server.start()
    worker = stage.start(*command, settings)
    copy("second")
    return f"{len(sink.read_text().splitlines())} lines"
