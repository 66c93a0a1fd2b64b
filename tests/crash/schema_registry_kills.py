#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the schema registry with kills between append and response, and after the response.

    schema_registry_kills.py [--kills N] [--seed N]

After each kill, every acknowledged change is present, no id maps to two schemas, and the unanswered
request can be retried. After the last kill, a start from the log alone gives the same responses.
The control, a server that responds before it appends, must be caught.
"""
import argparse
import http.client
import random
import signal
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.schema_registry_client import ask, numbered, send
from tests.support.server import Server

# The failpoints at which the server is killed: before and after the log sync. None means a kill
# after the response.
POINTS = ("registry_appended", "registry_written", None)


class LostError(Exception):
    pass


class Client:
    """Registers schemas, and sometimes permanently deletes the subject with the newest one."""

    def __init__(self, server: Server, rng: random.Random) -> None:
        self.server, self.rng, self.n = server, rng, 0
        self.kept: dict[int, tuple[str, int, int]] = {}  # schema number -> subject, version, id
        self.owners: dict[int, int] = {}  # schema id -> the test's number for that schema
        self.gone: set[str] = set()  # subjects whose permanent deletion was acknowledged
        self.in_doubt = False  # the first pending request was sent but got no response
        self.pending: list[tuple[str, str, Any]] = []

    def plan(self) -> None:
        self.n += 1
        passing = self.rng.random() < 0.3
        subject = f"passing-{self.n}" if passing else f"kept-{self.rng.randrange(20)}"
        self.pending = [("POST", f"/subjects/{subject}/versions", numbered(self.n))]
        if passing:
            self.pending += [("DELETE", f"/subjects/{subject}{query}", None)
                             for query in ("", "?permanent=true")]

    def step(self) -> None:
        if not self.pending:
            self.plan()
        verb, path, body = self.pending[0]
        repeated, self.in_doubt = self.in_doubt, True
        answer = send(self.server.registry, verb, path, body)
        self.in_doubt = False
        if answer.status != 200 and not (repeated and verb == "DELETE" and answer.status == 404):
            raise LostError(f"{verb} {path}: {answer.body}")
        self.pending.pop(0)
        if verb == "POST" and self.owners.setdefault(answer.json["id"], self.n) != self.n:
            raise LostError(f"the id {answer.json['id']} was given twice")
        if verb == "DELETE" and not self.pending:
            self.gone.add(path.split("/")[2].split("?")[0])
        if verb == "POST" and not self.pending:
            self.kept[self.n] = (path.split("/")[2], answer.json["version"], answer.json["id"])

    def check(self) -> list[Any]:
        found = list(ask(self.server.registry, "GET", "/schemas?deleted=true&limit=1000000"))
        has = {(v["subject"], v["version"], v["id"]): v["schema"] for v in found}
        for n, place in self.kept.items():
            if has.get(place) != numbered(n)["schema"]:
                raise LostError(f"{place} was answered and is not there")
        if self.gone & {v["subject"] for v in found}:
            raise LostError("a subject is back after its deletion was answered")
        return found


def campaign(kills: int, seed: int, switch: str = "") -> int:
    """Runs the kills and returns the number of acknowledged schemas."""
    rng, server = random.Random(seed), Server()
    client = Client(server, rng)
    try:
        for i in range(kills):
            point, nth = POINTS[i % len(POINTS)], rng.randrange(2, 8)
            server.env = {"LEAT_FAIL": f"{point}=kill@{nth},{switch}" if point else switch}
            server.start()
            client.check()
            try:
                for _ in range(100 if point else nth):
                    client.step()
                if point is None:
                    server.kill()
            except (OSError, http.client.HTTPException):
                pass
            assert server.process.wait(60) == -signal.SIGKILL
        server.env = {}
        server.start()
        client.check()
        client.step()
        before = client.check()
        server.kill()
        server.start()
        assert client.check() == before
        return len(client.owners)
    finally:
        server.close()


def main() -> None:
    p = argparse.ArgumentParser()
    p.add_argument("--kills", type=int, default=6)
    p.add_argument("--seed", type=int, default=1)
    a = p.parse_args()
    print(f"seed {a.seed}: {a.kills} kills, {campaign(a.kills, a.seed)} schemas, nothing lost")
    try:
        campaign(a.kills, a.seed, "registry_answers_early")
    except LostError as e:
        print(f"the control is caught: {e}")
    else:
        sys.exit("the control has passed, so this test proves nothing")


if __name__ == "__main__":
    main()
