#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the server's listen addresses and advertised address."""
import signal
import socket
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, binary, free_port, leat, main, until


class Advertised(unittest.TestCase):
    """Clients report an advertised address that is unreachable."""

    def test_an_address_that_cannot_be_reached(self) -> None:
        closed = f"127.0.0.1:{free_port()}"
        with Server("--topic", "t=2", "--kafka-advertise", closed) as server:
            commands = (("consume", "t"), ("consume", "t", "-f"), ("topics",), ("topics", "t"),
                        ("topics", "create", "u"), ("produce", "t"))
            for name, *more in commands:
                with self.subTest(command=name, more=more):
                    out = server.leat(name, *more, stdin='{"a":1}\n', code=3)
                    self.assertEqual(out.out, "")
                    self.assertIn(f"{server.address} responds, but advertises {closed}",
                                  out.err)
                    self.assertIn("--kafka-advertise", out.err)

            command = [binary(), "consume", "t", "--timeout", "600", "-b", server.address]
            for number in (signal.SIGTERM, signal.SIGINT):
                with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as waits:
                    until("it waits for signals", lambda p=waits: catches(p.pid, number))
                    waits.send_signal(number)
                    self.assertNotEqual(waits.wait(20), 0)

    def test_an_invalid_address_is_refused(self) -> None:
        for text in ("PLAINTEXT://broker:9092", "http://x:9092", "x y:1", "a:1,b:2"):
            with self.subTest(text=text):
                said = leat("serve", "--kafka-advertise", text, code=2).err
                self.assertIn("--kafka-advertise expects a HOST or HOST:PORT", said)


class EveryAddress(Server):
    def command(self) -> list[str]:
        listen = {self.address: f"[::]:{self.kafka_port}", self.http: f"[::]:{self.http_port}"}
        return [listen.get(word, word) for word in super().command()] + ["--insecure"]


def has_ipv6() -> bool:
    with socket.socket(socket.AF_INET6) as s:
        try:
            s.bind(("::1", 0))
        except OSError:
            return False
    return True


class Listening(unittest.TestCase):
    @unittest.skipUnless(has_ipv6(), "this machine has no IPv6")
    def test_the_wildcard_address_covers_ipv4_and_ipv6(self) -> None:
        with EveryAddress("--topic", "t=1") as server:
            for host in ("127.0.0.1", "[::1]", "::1"):
                with self.subTest(host=host):
                    leat("status", "--http", f"{host}:{server.http_port}")
            for host in ("127.0.0.1", "[::1]"):
                with self.subTest(host=host):
                    leat("topics", "t", "-b", f"{host}:{server.kafka_port}")


def catches(pid: int, number: int) -> bool:
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    mask = next(line.split()[1] for line in lines if line.startswith("SigCgt:"))
    return int(mask, 16) >> (number - 1) & 1 == 1


if __name__ == "__main__":
    main()
