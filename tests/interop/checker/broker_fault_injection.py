# SPDX-License-Identifier: Apache-2.0
"""Runs the broker as a process and injects faults into it.

The broker's command runs in its own process group, and signals go to that group only, so the
command may be a script. Faults are scheduled by operation count, not by time, so a slow machine
gets the same faults as a fast one.
"""
import os
import random
import signal
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from tests.interop.checker import recording_kafka_clients

# The leader of the broker's process group. It kills the group when the checker exits in any way.
GUARD = ["sh", "-c", "trap '' HUP TERM; read -r _; kill -9 0"]
START_S = 300
PAUSE_S = (0.1, 0.1, 0.3, 1.5)


class Down(Exception):
    """The broker is unexpectedly not serving requests."""


class Fault(NamedTuple):
    after: int  # number of operations
    kind: str
    seconds: float  # length of a pause


def schedule(seed: int, kinds: list[str], n: int, operations: int) -> list[Fault]:
    """Schedules each kind of fault n times, at random. Some come in quick succession."""
    rng = random.Random(f"{seed}/faults")
    return sorted(Fault(int(operations * rng.uniform(0.05, 0.95)), kind, rng.choice(PAUSE_S))
                  for kind in kinds * n)


class Broker:
    """The broker under test. Without a command, it is managed elsewhere and gets no faults."""

    def __init__(self, address: str, command: Sequence[str] = (), cut: str | None = None,
                 output: Path = Path(os.devnull)) -> None:
        self.address, self.command, self.cut, self.output = address, command, cut, output
        self.process: subprocess.Popen[bytes] | None = None
        self.guard: subprocess.Popen[bytes] | None = None

    def answers(self) -> bool:
        try:
            with recording_kafka_clients.connect(self.address) as c:
                return bool(c.metadata([])[0])
        except recording_kafka_clients.ERRORS:
            return False

    def start(self) -> None:
        if not self.command:
            if not self.answers():
                raise Down(f"no broker answers at {self.address}")
            return
        if self.answers():
            raise Down(f"a broker that the checker has not started answers at {self.address}")
        self.guard = subprocess.Popen(GUARD, stdin=subprocess.PIPE, process_group=0)
        with open(self.output, "ab") as output:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=output,
                                            stderr=output, process_group=self.guard.pid)
        deadline = time.monotonic() + START_S
        while not self.answers():
            self.check_alive()
            if time.monotonic() > deadline:
                raise Down(f"the broker does not answer at {self.address}; see {self.output}")
            time.sleep(0.02)

    def check_alive(self) -> None:
        if self.process is not None and self.process.poll() is not None:
            raise Down(f"the broker ended with {self.process.returncode}; see {self.output}")

    def send_signal(self, number: int) -> None:
        if self.guard is not None:
            os.killpg(self.guard.pid, number)

    def end(self, number: int = signal.SIGKILL) -> None:
        self.send_signal(number)
        if self.process is not None:
            try:
                self.process.wait(START_S)
            except subprocess.TimeoutExpired:
                raise Down(f"the broker does not end on signal {number}") from None
        if self.guard is not None:
            self.guard.communicate()
        self.process = self.guard = None

    def suffer(self, fault: Fault) -> None:
        """Injects the fault and returns when it is over."""
        self.check_alive()
        if fault.kind == "pause":
            self.send_signal(signal.SIGSTOP)
            time.sleep(fault.seconds)
            self.send_signal(signal.SIGCONT)
            return
        self.end(signal.SIGTERM if fault.kind == "stop" else signal.SIGKILL)
        if fault.kind == "power":
            assert self.cut is not None
            subprocess.run(self.cut, shell=True, check=True)
        self.start()
