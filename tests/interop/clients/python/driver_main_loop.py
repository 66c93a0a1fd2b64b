# SPDX-License-Identifier: Apache-2.0
"""The main loop of a Python client driver. Each command (see ../driver_control.py) calls a
method."""
import asyncio
import inspect
import os
import sys
import traceback
from collections.abc import Callable, Iterable

HEADERS = [("h", b"v")]
# A long client timeout, so that a stalled machine does not fail a scenario.
PATIENCE_MS = 120000
PATIENT_LIBRDKAFKA = {"api.version.request.timeout.ms": PATIENCE_MS,
                      "socket.connection.setup.timeout.ms": PATIENCE_MS}

SECURITY_PROTOCOL = ("SASL_" if "CLIENT_USER" in os.environ else "") + (
    "SSL" if "CLIENT_CA" in os.environ else "PLAINTEXT")


def from_environment(**options: str) -> dict[str, str]:
    """Maps the variables CLIENT_* that are set to a library's names of its options."""
    return {option: os.environ[f"CLIENT_{name}"] for name, option in options.items()
            if f"CLIENT_{name}" in os.environ}


SECURE_LIBRDKAFKA = {"security.protocol": SECURITY_PROTOCOL} | from_environment(
    CA="ssl.ca.location", CERT="ssl.certificate.location", KEY="ssl.key.location",
    MECHANISM="sasl.mechanism", USER="sasl.username", PASSWORD="sasl.password")


def worded(partition: int, offset: int, key: bytes, value: bytes,
           headers: Iterable[tuple[str, bytes]]) -> str:
    named = ",".join(f"{name}={data.decode()}" for name, data in headers)
    return f"{partition}:{offset}:{key.decode()}:{value.decode()}:{named}"


def split(pairs: Iterable[str]) -> list[list[bytes]]:
    return [pair.encode().split(b":") for pair in pairs]


def serve(make: Callable[[str], object]) -> None:
    async def loop() -> None:
        driver = make(sys.argv[1])
        while line := await asyncio.to_thread(sys.stdin.readline):
            step, *arguments = line.split()
            try:
                answer = getattr(driver, step)(*arguments)
                if inspect.isawaitable(answer):
                    answer = await answer
                words = answer if isinstance(answer, list) else [] if answer is None else [answer]
                print("ok", *words, flush=True)
            except Exception as error:
                traceback.print_exc()
                print("error", *f"{error!r} {error.__cause__ or ''}".split(), flush=True)

    asyncio.run(loop())
