# SPDX-License-Identifier: Apache-2.0
"""The driver for kcat, which runs one kcat process per `send` or transaction.

kcat commits at the end of its input and aborts on a signal.
"""
import contextlib
import os
import queue
import re
import subprocess
import sys
import threading
from typing import Any

from driver_main_loop import PATIENCE_MS, PATIENT_LIBRDKAFKA, SECURE_LIBRDKAFKA, serve


class Kcat:
    def __init__(self, address: str):
        self.address = address
        self.transaction: list[str] = []
        self.records: queue.Queue[str] = queue.Queue()
        self.owned: set[str] = set()
        # The password goes into a file, to keep it out of the process list.
        self.config = os.memfd_create("kcat.conf")
        os.write(self.config, "".join(f"{k}={v}\n" for k, v in SECURE_LIBRDKAFKA.items()).encode())
        self.last_error = ""

    def start(self, settings: list[str], *arguments: str) -> Any:
        settings = settings + [f"{name}={ms}" for name, ms in PATIENT_LIBRDKAFKA.items()]
        command = ["kcat", "-F", f"/dev/fd/{self.config}", "-b", self.address, "-m", "100",
                   *(f"-X{s}" for s in settings)]
        if "sasl.username" not in SECURE_LIBRDKAFKA or "-G" in arguments:
            command.append("-E")  # otherwise kcat ends with its first lost connection
        return subprocess.Popen([*command, *arguments], text=True, stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                pass_fds=[self.config])

    def version(self) -> str:
        said = self.start([], "-V").communicate()[0]
        return ", librdkafka ".join(re.findall(r"(?:Version|librdkafka) ([\d.]+)", said))

    def producer(self, codec: str, kind: str) -> None:
        self.settings = [f"compression.codec={codec}", f"enable.idempotence={kind != 'plain'}"]

    def send(self, topic: str, partition: str, *pairs: str) -> str | None:
        self.writer = self.start(self.settings + self.transaction, "-P", "-vv", "-K:",
                                 "-Hh=v", "-t", topic, "-p", partition)
        lines = "\n".join(pairs) + "\n"
        if not self.transaction:
            return re.findall(r"delivered .*offset (\d+)", self.finish(lines))[-1]
        # kcat buffers its input, so pad it with empty lines, which kcat does not send.
        print(lines + "\n" * 8192, file=self.writer.stdin, flush=True)
        return None

    def finish(self, lines: str = "") -> str:
        said = self.writer.communicate(lines)[1]
        if self.writer.returncode != 0:
            raise RuntimeError(said)
        return said

    def begin(self) -> None:
        self.transaction = ["transactional.id=writer", f"transaction.timeout.ms={PATIENCE_MS}"]

    def commit(self) -> None:
        self.finish()

    def abort(self) -> None:
        self.writer.terminate()
        self.finish()

    def subscribe(self, topic: str, group: str, protocol: str, isolation: str, _: str) -> None:
        more = "heartbeat.interval.ms=300" if protocol == "classic" else "group.protocol=consumer"
        settings = [more, f"isolation.level={isolation}", "auto.offset.reset=earliest"]
        self.reader = self.start(settings, "-u", "-f", "%p:%o:%k:%s:%h\n", "-G", group, topic)
        for follow in (self.follow_records, self.follow_rebalances):
            self.follower = threading.Thread(target=follow, daemon=True)
            self.follower.start()

    def follow_records(self) -> None:
        for line in self.reader.stdout:
            self.records.put(line.strip())

    def follow_rebalances(self) -> None:
        for line in self.reader.stderr:
            sys.stderr.write(line)
            if "ERROR" in line:
                self.last_error = line
            if "rebalanced" in line:
                named = set(re.findall(r"\[(\d+)\]", line))
                self.owned = self.owned - named if "revoke" in line else self.owned | named

    def poll(self) -> list[str]:
        if self.reader.poll() is not None:
            self.follower.join()
            raise RuntimeError(f"kcat ended with {self.reader.returncode}: {self.last_error}")
        found = []
        with contextlib.suppress(queue.Empty):
            while True:
                found.append(self.records.get(timeout=0.1))
        return found

    def assignment(self) -> list[str]:
        return list(self.owned)

    def leave(self) -> None:
        self.reader.terminate()
        self.reader.wait()


serve(Kcat)
