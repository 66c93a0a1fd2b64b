# SPDX-License-Identifier: Apache-2.0
"""Flips a bit of a stored total in a process's copy of the job "sums"."""

import contextlib
import json
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests.support.server import Server, leat, until

KEY, TOTAL = "marker", 5_000_000
INTACT = KEY.encode() + TOTAL.to_bytes(3, "big")  # as SQLite stores the row
DAMAGED = KEY.encode() + (TOTAL ^ 1).to_bytes(3, "big")
DATABASES = ("1.db.standby", "1.db")  # of a standby, and of an owner


def directory(process: Server) -> Path:
    return Path(process.data, "jobs", "sums")


def file_with(process: Server, row: bytes, names: Sequence[str] = DATABASES) -> Path | None:
    """Returns the first file that contains the row, in the job's directory or in a shard's."""
    for name in names:
        with contextlib.suppress(FileNotFoundError):
            for path in directory(process).rglob(name):
                if row in path.read_bytes():
                    return path
    return None


def flip(process: Server, names: Sequence[str] = DATABASES) -> None:
    """Waits for the row, and changes its total. The modification time stays, as on a bad disk."""
    def attempt() -> bool:
        path = file_with(process, INTACT, names)
        with contextlib.suppress(FileNotFoundError):
            if path:
                with path.open("r+b", buffering=0) as file:
                    before, contents = os.stat(file.fileno()), file.read()
                    at = -1
                    while (at := contents.find(INTACT, at + 1)) >= 0:
                        os.pwrite(file.fileno(), DAMAGED, at)
                    os.utime(file.fileno(), ns=(before.st_atime_ns, before.st_mtime_ns))
                return True
        return False

    until(lambda: f"the copy has the row:\n{process.trace()}", attempt)


def is_repaired(process: Server) -> bool:
    path = file_with(process, INTACT)
    return path is not None and path.with_name("1.db.discarded").exists()


def verify(process: Server) -> dict[str, Any]:
    report: dict[str, Any] = json.loads(leat("verify", process.data, "--json", code=None).out)
    return report
