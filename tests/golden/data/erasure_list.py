#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes erasure-list-1.tar.gz: a held directory that has applied an earlier list.

Its commands end with an internal one of another run. The second of its backups has `erased_ms`.
"""
import json
import shutil
import sys
import tarfile
from pathlib import Path

from confluent_kafka import Producer

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.erasure import forget, job_code, register
from tests.support.server import Server, leat


def lose_erasures(server: Server, before: list[str], after: list[str]) -> None:
    """Registers people before and after a backup, erases all but the first, and restores it."""
    server.start()
    for who in before:
        register(server, who)
    leat("backup", f"{server.folder}/backups", "--data", server.data)
    for who in after:
        register(server, who)
    for who in before[1:] + after:
        forget(server, who)
    erasures = server.file("list", leat("purge", "people", "--export", "--data", server.data).out)
    server.terminate()
    shutil.rmtree(server.data)
    leat("restore", f"{server.folder}/backups", "--data", server.data, "--erasures", erasures)


def leave_internal_command(server: Server) -> None:
    """Appends a command that would erase bob, without running the job or ending its hold."""
    version = Path(server.data, "VERSION")
    held = version.read_text()
    version.write_text("leat data 2\n")
    server.args.pop()
    server.start()
    item = json.loads(Path(server.folder, "list").read_text())["erasures"][0]
    producer = Producer({"bootstrap.servers": server.address})
    producer.produce("people.commands", json.dumps(item | {"id": "bob", "uid": "other"}), "bob",
                     headers={"leat.restore": b"12345678", "leat.request": b"people.commands"})
    assert producer.flush(60) == 0
    server.terminate()
    version.write_text(held)


def main() -> None:
    server = Server()
    server.args.append(server.file("people.lua", job_code(history=False)))
    lose_erasures(server, ["bob", "ann"], ["cat"])
    lose_erasures(server, ["cat", "dan"], [])
    leave_internal_command(server)
    with tarfile.open(Path(__file__).with_name("erasure-list-1.tar.gz"), "x:gz") as tar:
        for name in ("data", "backups", "people.lua"):
            tar.add(f"{server.folder}/{name}", name)
    server.close()


if __name__ == "__main__":
    main()
