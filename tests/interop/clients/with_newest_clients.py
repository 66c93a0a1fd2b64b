#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Runs a test with the newest clients from PyPI instead of Debian's.

    with_newest_clients.py [--from LIST] SCRIPT [ARGUMENT...]

clients.txt lists the packages and versions. They are installed into a virtual environment in
build/clients, cached by a hash of that file; this needs only Debian's python3-venv. LIST is an
alternative requirements file in this directory.
"""
import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
CLIENTS = HERE / "clients.txt"
BUILT = HERE.parents[2] / "build" / "clients"


def environment(packages: Path = CLIENTS) -> Path:
    """Returns the environment's directory, creating it under a lock if necessary."""
    where = BUILT / hashlib.sha256(packages.read_bytes()).hexdigest()[:12]
    BUILT.mkdir(parents=True, exist_ok=True)
    with open(where.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (where / "complete").exists():
            shutil.rmtree(where, ignore_errors=True)
            subprocess.run(["/usr/bin/python3", "-m", "venv", where], check=True)
            subprocess.run([where / "bin/pip", "install", "--quiet", "--only-binary", ":all:",
                            "--disable-pip-version-check", "--requirement", packages], check=True)
            (where / "complete").touch()
    return where


def librdkafka() -> Path:
    """Returns the newest librdkafka, which is bundled with confluent-kafka."""
    library, = environment().glob("lib/*/*/confluent_kafka.libs/librdkafka*")
    return library


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit("usage: with_newest_clients.py [--from LIST] SCRIPT [ARGUMENT...]")
    other = sys.argv[1] == "--from"
    python = environment(HERE / sys.argv[2] if other else CLIENTS) / "bin/python"
    os.execv(python, [str(python), *sys.argv[3 if other else 1:]])
