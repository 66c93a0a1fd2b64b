# SPDX-License-Identifier: Apache-2.0
"""Fixtures for tests of the PostgreSQL sink: a leat server with jobs, and a proxy that cuts."""

import contextlib
import json
import re
import socket
import sqlite3
import threading
import unittest
from pathlib import Path
from typing import Any

from tests.support.postgres_test_server import Postgres, Row, Session, SqlError
from tests.support.raw_kafka import batch
from tests.support.server import Result, Server, leat, until


class SinkServer(Server):
    """Runs jobs whose sink `bi` is the database at `url`."""

    def __init__(self, url: str, *jobs: str, fail: str = "", settings: str = "",
                 partitions: int = 1) -> None:
        super().__init__(command="run", env={"LEAT_FAIL": fail})
        self.file("bi.url", url)
        self.args = [self.file("leat.lua", f"""return {{ {settings}
            sinks = {{ bi = {{ postgres = "file:bi.url" }} }} }}""")]
        self.args += [self.file(f"job{i}.lua", code) for i, code in enumerate(jobs)]
        for topic in re.findall(r'from "([^"]+)"', "".join(jobs)):
            self.args += ["--topic", f"{topic}={partitions}"]

    def send(self, topic: str, *values: Any, key: str | None = None) -> None:
        """A value of bytes is sent as it is."""
        records = [(key and key.encode(), v if isinstance(v, bytes) else json.dumps(v).encode())
                   for v in values]
        with self.connect() as c:
            until(f"{topic} accepts records", lambda: c.produce(topic, 0, batch(records))[0] == 0)

    def run(self, *args: str, **more: Any) -> Result:
        return leat(*args, "--data", self.data, **more)

    def rows(self, job: str, sql: str, version: int = 1) -> list[Any]:
        path = Path(self.data, "jobs", job, f"{version}.db")
        db = sqlite3.connect(f"file:{path}?mode=ro", uri=True, timeout=60)
        with contextlib.closing(db):
            return db.execute(sql).fetchall()

    def letters(self, job: str, n: int) -> list[tuple[int, str]]:
        """Waits for exactly `n` dead letters, and returns their ids and messages."""
        def read() -> list[Any]:
            return self.rows(job, "select id, message from _leat_parked where state <> 'skipped'")

        until(lambda: f"{n} dead letters: {read()}\n{self.trace()}", lambda: len(read()) == n)
        return read()

    def sink(self, job: str) -> dict[str, Any]:
        listed = self.request("GET", "/v1/outbox").json["sinks"]
        return next((s for s in listed if s["job"] == job), {})

    def waits(self, job: str, text: str, state: str = "needs-operator") -> str:
        """Waits until the sink has that state for that reason, and returns the whole reason."""
        def reason() -> str:
            sink = self.sink(job)
            why = sink.get("why") or ""
            return why if sink.get("state") == state and text in why else ""

        return str(until(lambda: f"{state} for {text}: {self.sink(job)}\n{self.trace()}", reason))

    def advised_sql(self, job: str, text: str) -> str:
        """Returns the SQL that the sink waits for. The error of an earlier try may follow it."""
        return self.waits(job, text).split("run: ")[1].split("; last error: ")[0]

    def drained(self, job: str) -> None:
        """Waits until the job has read its inputs, and has forgotten all that was written."""
        self.settled(job)
        left = "select 1 from _leat_deliveries union all select 1 from _leat_mirror_keys"
        until(lambda: f"{job} is drained: {self.sink(job)}", lambda: not self.rows(job, left))

    def accept(self, job: str) -> None:
        self.run("outbox", "accept", job, "bi", "--reason", "a test")


class SinkCase(unittest.TestCase):
    pg: Postgres
    db: Session
    server: SinkServer

    def select(self, sql: str) -> list[Row] | str:
        try:
            return self.db.sql(sql)
        except SqlError as error:
            return str(error)

    def expect(self, sql: str, *rows: Any) -> None:
        """Waits until the query has these rows. A row of one column may be given as its value."""
        whole = [row if isinstance(row, tuple) else (row,) for row in rows]
        wanted = [tuple(None if v is None else str(v) for v in row) for row in whole]
        until(lambda: f"{sql}\nis {self.select(sql)}\nnot {wanted}\n"
                      f"{self.server.request('GET', '/v1/outbox').body}\n{self.server.trace()}",
              lambda: self.select(sql) == wanted)


class CuttingProxy:
    """Forwards connections to PostgreSQL, and cuts one at a chosen write of its client:

        before   the server never gets the write
        after    the server gets it, and the client gets no response
        late     the client is cut off, and the server gets the write only when a later connection
                 sends one of the strings in `release`: a commit in doubt
    """

    def __init__(self, port: int) -> None:
        self.target, self.listener = port, socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.lock, self.sockets = threading.Lock(), set[socket.socket]()
        self.blocked = False
        self.plan: tuple[str, bytes, tuple[bytes, ...]] | None = None
        self.countdown = 0
        self.fired = threading.Event()
        self.held: tuple[socket.socket, bytes, tuple[bytes, ...]] | None = None
        threading.Thread(target=self.accept, daemon=True).start()

    def url(self, session: Session) -> str:
        return session.url.replace(f":{self.target}/", f":{self.port}/")

    def arm(self, how: str, nth: int = 1, containing: bytes = b"",
            release: tuple[bytes, ...] = (b"",)) -> None:
        with self.lock:
            self.plan, self.countdown = (how, containing, release), nth
            self.fired.clear()

    def cut_all(self) -> None:
        with self.lock:
            for end in self.sockets:
                shut(end)

    def close(self) -> None:
        shut(self.listener)
        self.listener.close()
        self.cut_all()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=self.listener.accept()[:1],
                                 daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client:
            if self.blocked:
                return
            server = socket.create_connection(("127.0.0.1", self.target))
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self.lock:
                self.sockets.add(client)
            threading.Thread(target=respond, args=(server, client), daemon=True).start()
            try:
                while (data := client.recv(1 << 16)) and self.forward(data, client, server):
                    pass
            finally:
                with self.lock:
                    self.sockets.discard(client)
                    if self.held is None or self.held[0] is not server:
                        server.shutdown(socket.SHUT_WR)

    def forward(self, data: bytes, client: socket.socket, server: socket.socket) -> bool:
        """Returns whether the connection stays open."""
        with self.lock:
            if self.held is not None and any(text in data for text in self.held[2]):
                with contextlib.suppress(OSError):
                    self.held[0].sendall(self.held[1])
                    self.held[0].shutdown(socket.SHUT_WR)
                self.held = None
            self.countdown -= self.plan is not None and self.plan[1] in data
            plan = self.plan if self.countdown == 0 else None
            if plan is not None:
                self.plan = None
                self.held = (server, data, plan[2]) if plan[0] == "late" else None
                shut(client)
                self.fired.set()
        if plan is None or plan[0] == "after":
            server.sendall(data)
        return plan is None


def shut(end: socket.socket) -> None:
    with contextlib.suppress(OSError):
        end.shutdown(socket.SHUT_RDWR)


def respond(server: socket.socket, client: socket.socket) -> None:
    with contextlib.suppress(OSError), server:
        while data := server.recv(1 << 16):
            with contextlib.suppress(OSError):
                client.sendall(data)
    shut(client)
