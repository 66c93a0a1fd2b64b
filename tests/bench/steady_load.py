# SPDX-License-Identifier: Apache-2.0
"""The open-loop producer of steady.py, and the two services that it feeds."""
import json
import multiprocessing
import random
import re
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, NamedTuple

from servers import LEAT, ROOT, Leat, cpu_seconds
from table import Table

sys.path.insert(0, ROOT)

from tests.support import raw_kafka as kafka
from tests.support.postgres_test_server import Postgres, live_processes

ROWS = 50000
COLUMNS = "id text primary key, customer text, status text, cents integer, n integer"
BATCH_S, CHECKPOINT_S = 0.1, 300  # the consumer's interval; PostgreSQL's checkpoint_timeout
UPSERT = """prepare put (json, bigint) as with moved as (update offsets set next = $2)
  insert into orders select distinct on (id) * from json_populate_recordset(null::orders, $1)
  order by id, n desc on conflict (id) do update set customer = excluded.customer,
    status = excluded.status, cents = excluded.cents, n = excluded.n"""


class Cost(NamedTuple):
    cpu_us: float
    syncs: float
    written: float


def order(n: int, row: int | None = None) -> dict[str, Any]:
    """Returns an update of a row, by default a random one. Keys are not in the order of rows."""
    row = random.randrange(ROWS) if row is None else row
    return {"id": f"o-{pow(row + 2, 7, 2**48 - 59):012x}", "customer": f"c-{row % 5000:05}",
            "status": "placed", "cents": random.randrange(10000), "n": n}


def batch_of(value: dict[str, Any]) -> bytes:
    text = json.dumps(value, separators=(",", ":"))
    return bytes(kafka.batch([(value["id"].encode(), text.encode())]))


def bytes_written(pid: int | str) -> int:
    return int(re.findall(r"wchar: (\d+)", Path(f"/proc/{pid}/io").read_text())[0])


class Service:
    """A leat server with the topics `in` and `out`, and the jobs j0, j1 and so on."""

    def __init__(self, server: Leat, data: str) -> None:
        self.server, self.data = server, data
        self.token = json.loads(Path(data, "admin.json").read_text())["token"]
        self.http = HTTPConnection(server.http)

    def connect(self) -> kafka.Connection:
        c = kafka.Connection(*self.server.kafka.split(":"))
        c.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return c

    def request(self, path: str, body: Any = None) -> tuple[str, str]:
        """Returns the response's body and position."""
        self.http.request("GET" if body is None else "POST", path,
                          None if body is None else json.dumps(body).encode(),
                          {"Authorization": f"Bearer {self.token}",
                           "Content-Type": "application/json"})
        response = self.http.getresponse()
        text = response.read().decode()
        if response.status >= 300:
            raise SystemExit(f"bench: {path}: {text}")
        return text, response.getheader("Leat-Position", "")

    def load(self, values: Iterable[dict[str, Any]], *more: str) -> None:
        subprocess.run([LEAT, "produce", "in", "--data", self.data, "--key", "id", *more],
                       input="\n".join(map(json.dumps, values)).encode(), check=True,
                       capture_output=True)

    def end(self, topic: str = "in") -> int:
        with self.connect() as c:
            return int(c.list_offsets(topic, 0)[2])

    def visible(self) -> int:
        """Returns the number of records that a plain query reflects."""
        return int(self.request("/q/j0/one?id=x")[1].rpartition("@")[2]) + 1

    def cost(self) -> Cost:
        self.http.close()  # it may have timed out
        counts = re.findall(r"^leat_(?:job_commits_total|log_sync_duration_seconds_count)\S* (.+)",
                            self.request("/metrics")[0], re.MULTILINE)
        return Cost(cpu_seconds(self.server.pid) * 1e6, sum(map(float, counts)),
                    bytes_written(self.server.pid))


@contextmanager
def on_leat(table: Table, jobs: list[str], binary: str = LEAT,
            name: str = "steady") -> Iterator[Service]:
    """Fills the jobs' tables, and restarts the server so that their WALs are empty."""
    folder = Path(table.fresh(name))
    for i, code in enumerate(jobs):
        (folder / f"j{i}.lua").write_text(f'job "j{i}"\n{code}')
    data = str(folder / "data")
    args = [*sorted(folder.glob("*.lua")), "-t", "in=1", "-t", "out=1", "--registry-listen", "none"]
    if jobs:
        with Leat(table, data, *args, binary=binary) as server:
            Service(server, data).load((order(-1, row) for row in range(ROWS)), "--wait",
                                       "--timeout", "120")
    with Leat(table, data, *args, binary=binary) as server:
        service = Service(server, data)
        with closing(service.http):
            yield service


class Consumer(Service):
    """A broker, PostgreSQL, and a thread that moves a batch with one fetch and one statement."""

    def __init__(self, broker: Service, pg: Postgres) -> None:
        super().__init__(broker.server, broker.data)
        self.pg, self.reader, self.stopped = pg, pg.session(), threading.Event()
        self.cpu_s, self.commits, self.fetched = 0.0, 0, 0
        rows = json.dumps([order(-1, row) for row in range(ROWS)])
        # Leaves recycled WAL segments, room for HOT updates, and no full-page image to be written.
        for sql in (f"create table orders ({COLUMNS}) with (fillfactor = 90)",
                    "create index on orders (customer)",
                    "create table offsets as select 0::bigint as next", UPSERT,
                    f"execute put ('{rows}', 0)", "vacuum analyze orders", "checkpoint",
                    "update orders set n = n where cents % 20 = 0"):
            pg.admin.sql(sql)
        self.table_bytes = int(self.reader.one("select pg_relation_size('orders')"))

    def consume(self) -> None:
        offset = 0
        with self.connect() as c:
            while not self.stopped.wait(BATCH_S - time.monotonic() % BATCH_S):
                data = c.fetch("in", 0, offset, max_wait_ms=0).data
                if values := re.findall(rb'{"id":.*?}', data):
                    offset += len(values)
                    self.pg.admin.sql(f"execute put ('[{b','.join(values).decode()}]', {offset})")
                    self.commits += 1
                    self.fetched += len(data)
                self.cpu_s = time.thread_time()

    def visible(self) -> int:
        return int(self.reader.one("select next from offsets"))

    def cost(self) -> Cost:
        assert self.pg.process is not None
        cpu_us, syncs, written = super().cost()
        for pid, parent in live_processes().items():
            if self.pg.process.pid in (pid, parent):
                with suppress(OSError):
                    cpu_us += cpu_seconds(pid) * 1e6
                    written += bytes_written(pid)
        checkpoints = 2 * self.table_bytes * time.monotonic() / CHECKPOINT_S
        return Cost(cpu_us + self.cpu_s * 1e6, syncs + self.commits,
                    written + checkpoints - self.fetched)


@contextmanager
def on_postgres(table: Table) -> Iterator[Service]:
    with on_leat(table, [], name="steady-broker") as broker, \
            Postgres(fsync="on", wal_level="replica", shared_buffers="128MB", min_wal_size="80MB",
                     max_wal_size="1GB", checkpoint_timeout="1d", autovacuum="off") as pg:
        if pg.data.stat().st_dev != Path(table.dir).stat().st_dev:
            raise SystemExit("bench: TMPDIR, where PostgreSQL runs, is on another disk than --dir")
        consumer = Consumer(broker, pg)
        thread = threading.Thread(target=consumer.consume)
        thread.start()
        try:
            yield consumer
        finally:
            consumer.stopped.set()
            thread.join()


def send(service: Service, bodies: list[bytes], times: list[float]) -> None:
    with service.connect() as c:
        sent: list[int] = []
        for body, at in zip(bodies, times, strict=True):
            time.sleep(max(at - time.monotonic(), 0))
            sent.append(c.send(kafka.PRODUCE, 7, body))
            while len(sent) > (0 if at == times[-1] else 500):
                assert c.produced(c.receive(sent.pop(0)))[0] == 0


@contextmanager
def producing(services: list[Service], rate: int, seconds: float) -> Iterator[list[float]]:
    """Sends one record per request from other processes. Yields the records' scheduled times."""
    bodies = [kafka.produce_body("in", 0, batch_of(order(n))) for n in range(int(rate * seconds))]
    start = time.monotonic() + 0.03 * len(services)
    times = [start + n / rate for n in range(len(bodies))]
    senders = [multiprocessing.get_context("fork").Process(target=send, args=(s, bodies, times),
                                                           daemon=True) for s in services]
    for sender in senders:
        sender.start()
    yield times
    for sender in senders:
        sender.join()
        if sender.exitcode != 0:
            raise SystemExit("bench: a producer has failed")
