#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures keyed queries and CSV exports beside PostgreSQL, and the last page beside the first.

    tests/bench/queries.py [--rows N] [--pairs N] [--requests N] [--only PART]

Both servers have the same rows, read no disk, and are reached over TCP. Results are compared
before anything is timed. CPU is the time of all threads or processes of a server, without clients.
"""
import argparse
import http.client
import json
import os
import re
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from pathlib import Path

from servers import LEAT, ROOT, Leat, cpu_seconds, program
from table import Table

sys.path.insert(0, ROOT)

from tests.support.postgres_test_server import Postgres, live_processes, programs

CONNECTIONS = (1, 16)
PAGE_ROWS = 100
WARM_UP_S = 2
MEASURED_S = 2
ALL = "select id, customer, amount, placed from orders"
KEYED = f"{ALL} where id = :id"
COPY = "copy orders to stdout (format csv, header)"
ORDERS = {"by_id": "id", "highest": "amount desc, id desc"}
JOB = f"""job "shop" {{ edition = 4 }}
from "orders" :into(table "orders" [[
  id integer primary key, customer text, amount decimal(12,2), placed time
]] {{ index = {{ "amount desc, id desc" }} }})
query "keyed" {{ params = {{ id = "integer" }}, one = true, sql = "{KEYED}" }}
query "export" {{ sql = "{ALL}", rows = "all" }}
""" + "".join(f'query "{name}" {{ sql = "{ALL}", page = "{order}" }}\n'
              for name, order in ORDERS.items())
# No time ends with a zero, which PostgreSQL would not print.
SCHEMA = """
create table orders (id bigint primary key, customer text, amount numeric(12,2),
                     placed timestamptz);
insert into orders
  select i, 'customer-' || left(md5(i::text), 12), i * 7919 % 100000 / 100.0,
         timestamptz '2024-01-01Z' + (i * 1230 + 7) * interval '1 ms'
  from generate_series(0::bigint, {rows} - 1) i"""
READY_FOR_QUERY = b"Z\0\0\0\5I"

Sample = dict[str, float]


def require(is_equal: bool, what: str) -> None:
    if not is_equal:
        raise SystemExit(f"bench: leat and PostgreSQL differ in {what}")


def exchange(s: socket.socket, request: bytes, end: bytes | None = None) -> int:
    """Sends a request, and counts the bytes of the response, up to `end` or the stream's end."""
    piece, tail, size = bytearray(1 << 20), b"", 0
    s.sendall(request)
    while not (end and tail.endswith(end)) and (n := s.recv_into(piece)):
        tail, size = tail[-8:] + piece[max(0, n - 8):n], size + n
    return size


class Bench:
    def __init__(self, args: argparse.Namespace, table: Table, leat: Leat, pg: Postgres) -> None:
        self.args, self.table, self.leat, self.pg = args, table, leat, pg
        self.port = int(leat.http.split(":")[1])

    def psql(self, sql: str) -> bytes:
        return subprocess.check_output([programs() / "psql", "-XAtc", sql, self.pg.url()])

    def expected(self, copy: str) -> bytes:
        """Returns PostgreSQL's CSV, with times in leat's notation."""
        return self.psql(copy).replace(b" ", b"T").replace(b"+00\n", b"Z\n")

    def get(self, query: str) -> tuple[bytes, str]:
        """Returns a result as CSV, and the cursor of the next page."""
        with closing(http.client.HTTPConnection(self.leat.http)) as c:
            c.request("GET", f"/q/shop/{query}", headers={"Accept": "text/csv"})
            response = c.getresponse()
            if response.status != 200:
                raise SystemExit(f"bench: {query}: {response.read().decode()}")
            return response.read(), response.getheader("Leat-Next", "")

    def compare(self, query: str, sql: str) -> None:
        require(self.get(query)[0] == self.expected(COPY.replace("orders", f"({sql})")), query)

    def postgres_cpu(self) -> float:
        assert self.pg.process is not None
        return sum(float(cpu_seconds(pid)) for pid, parent in live_processes().items()
                   if self.pg.process.pid in (pid, parent))

    def pairs(self, *sides: Callable[[], Sample]) -> dict[str, list[list[float]]]:
        """Returns the runs of each side by measurement. The sides take turns to go first."""
        runs: dict[str, list[list[float]]] = {}
        for i in range(self.args.pairs):
            for side in (i % 2, 1 - i % 2):
                for name, value in sides[side]().items():
                    runs.setdefault(name, [[], []])[side].append(value)
        return runs

    def fill(self, data: str) -> None:
        self.pg.admin.sql(SCHEMA.format(rows=self.args.rows))
        self.pg.admin.sql("vacuum (freeze, analyze) orders")
        self.pg.admin.sql("checkpoint")
        subprocess.run([LEAT, "produce", "orders", "--brokers", self.leat.kafka], check=True,
                       input=self.psql("select to_json(orders) from orders"), capture_output=True)
        subprocess.run([LEAT, "query", "shop", "by_id", "--data", data, "--wait", "300000",
                        "--min-position", f"orders:0@{self.args.rows - 1}"], check=True,
                       capture_output=True)
        os.sync()

    def http_load(self, connections: int) -> Sample:
        command = [program("http_load"), str(self.port), str(connections), str(self.args.requests),
                   str(self.args.rows), "/q/shop/keyed?id="]
        self.table.saw([command[0], "PORT", *command[2:]])
        before = cpu_seconds(self.leat.pid)
        rate = self.table.numbers(command)["rate"]
        return {"rate": rate,
                "cpu": (cpu_seconds(self.leat.pid) - before) * 1e6 / self.args.requests}

    def pgbench(self, connections: int) -> Sample:
        """Measures between progress reports, since a new backend must first map its buffers."""
        script = Path(self.table.dir, "keyed.sql")
        script.write_text(f"\\set id random(0, {self.args.rows - 1})\n{KEYED}\n")
        command = [str(programs() / "pgbench"), "-n", "-M", "prepared", "-c", str(connections),
                   "-T", "60", "-P", "1", "-f", str(script)]
        self.table.saw(command)
        rates, cpu = [], []
        with subprocess.Popen([*command, self.pg.url()], text=True, stdout=subprocess.DEVNULL,
                              stderr=subprocess.PIPE) as client:
            assert client.stderr is not None
            for _ in range(WARM_UP_S + MEASURED_S):
                line = client.stderr.readline()
                if not (report := re.match(r"progress: .* ([\d.]+) tps", line)):
                    raise SystemExit(f"bench: pgbench failed: {line}")
                rates.append(float(report[1]))
                cpu.append(self.postgres_cpu())
            client.terminate()
        n = sum(rates[WARM_UP_S:])
        return {"rate": n / MEASURED_S, "cpu": (cpu[-1] - cpu[WARM_UP_S - 1]) * 1e6 / n}

    def keyed(self) -> None:
        for key in (0, self.args.rows // 3, self.args.rows - 1):
            self.compare(f"keyed?id={key}", KEYED.replace(":id", str(key)))
        self.http_load(max(CONNECTIONS))  # warm-up
        for n in CONNECTIONS:
            runs = self.pairs(partial(self.http_load, n), partial(self.pgbench, n))
            name = f"keyed query, {n} connection{'s' * (n > 1)}"
            self.table.row(f"{name}, CPU / pgbench", "us", *runs["cpu"], less=True, gate=1.25)
            self.table.row(f"{name} / pgbench", "/s", *runs["rate"])

    def download(self, run: Callable[[], int], cpu: Callable[[], float], size: int) -> Sample:
        before, began = cpu(), time.monotonic()
        require(run() >= size, "the size of an export")
        return {"rate": self.args.rows / (time.monotonic() - began),
                "cpu": (cpu() - before) * 1e9 / self.args.rows}

    def export(self) -> None:
        """Reads both responses without parsing them, so that no client limits the rate."""
        def get_csv() -> int:
            with socket.create_connection(("127.0.0.1", self.port)) as s:
                return exchange(s, b"GET /q/shop/export.csv HTTP/1.1\r\nHost: localhost\r\n"
                                   b"Connection: close\r\n\r\n")

        csv = self.expected(COPY)
        require(self.get("export.csv")[0] == csv, "the export")
        with socket.create_connection(("127.0.0.1", self.pg.port)) as backend:
            user, sql = b"user\0postgres\0\0", COPY.encode() + b"\0"
            exchange(backend, struct.pack("!IHH", 8 + len(user), 3, 0) + user, READY_FOR_QUERY)
            copy = partial(exchange, backend, struct.pack("!cI", b"Q", 4 + len(sql)) + sql,
                           READY_FOR_QUERY)
            copy()  # warm-up
            runs = self.pairs(
                partial(self.download, get_csv, partial(cpu_seconds, self.leat.pid), len(csv)),
                partial(self.download, copy, self.postgres_cpu, len(csv)))
        self.table.row("CSV export / COPY", "rows/s", *runs["rate"], gate=0.7)
        self.table.row("CSV export, CPU per row / COPY", "ns", *runs["cpu"], less=True)

    def page(self, query: str) -> Sample:
        n, before = max(1, self.args.requests // 50), cpu_seconds(self.leat.pid)
        with closing(http.client.HTTPConnection(self.leat.http)) as c:
            for _ in range(n):
                c.request("GET", f"/q/shop/{query}")
                require(len(json.load(c.getresponse())) == PAGE_ROWS, f"the size of {query}")
        return {"cpu": (cpu_seconds(self.leat.pid) - before) * 1e6 / n}

    def pages(self) -> None:
        skipped = self.args.rows - PAGE_ROWS
        for name, order in ORDERS.items():
            first, after = f"{name}?limit={PAGE_ROWS}", ""
            for left in range(skipped, 0, -1000):
                after = "&after=" + self.get(f"{name}?limit={min(left, 1000)}{after}")[1]
            self.compare(first, f"{ALL} order by {order} limit {PAGE_ROWS}")
            self.compare(first + after, f"{ALL} order by {order} offset {skipped}")
            runs = self.pairs(partial(self.page, first + after), partial(self.page, first))
            self.table.row(f"last page by {order}, CPU / first page", "us", *runs["cpu"],
                           less=True, gate=2)


def main() -> int:
    parts = ["export", "pages", "keyed"]
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--rows", type=int, default=1_000_000, help="rows of the table (1000000)")
    p.add_argument("--pairs", type=int, default=5, help="rounds (5)")
    p.add_argument("--requests", type=int, default=50_000,
                   help="leat's keyed queries in a round (50000); a fiftieth as many pages")
    p.add_argument("--only", choices=parts)
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"), help="where the data goes")
    args = p.parse_args()
    if args.rows < 2 * PAGE_ROWS:
        p.error(f"--rows must be at least {2 * PAGE_ROWS}, for two pages")
    table = Table(args.dir, f"Queries of {args.rows:,} rows, {args.pairs} rounds")
    data, job = table.fresh("data"), Path(table.dir, "job.lua")
    job.write_text(JOB)
    with Postgres(shared_buffers="512MB", wal_level="replica", max_wal_size="2GB", timezone="UTC",
                  autovacuum="off") as pg, Leat(table, data, job, "--topic", "orders=1") as leat:
        bench = Bench(args, table, leat, pg)
        bench.fill(data)
        for part in [args.only] if args.only else parts:
            getattr(bench, part)()
    table.fresh("data")
    return int(table.finish("bench-queries.json"))


if __name__ == "__main__":
    sys.exit(main())
