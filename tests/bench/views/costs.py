#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""make bench: what a materialized view costs for each changed row.

    tests/bench/views/costs.py [--rows N,N] [--only NAME,NAME] [--steps N] [--runs N]

A job keeps order lines in a table. For each view, the view is added to a copy of the loaded job,
and then random lines are updated, 1,000 in each commit. The server's CPU time is compared with that
of the same updates without a view. `fanout` changes one row that every row of its view depends on,
publishes the view's changes, and sends queries meanwhile.
"""
import argparse
import json
import os
import random
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path
from urllib.request import urlopen

sys.path.append(str(Path(__file__).resolve().parents[1]))

from servers import LEAT, ROOT, Leat, cpu_seconds, rss_mib
from table import Table

STEP_ROWS, WARM_UP_STEPS, PRODUCTS = 1000, 30, 1000
TARGET_ROWS = 1_000_000  # the size at which the targets apply
VM_GROWTH_TARGET, FANOUT_TARGET, MEMORY_TARGET_MIB = 1.1, 2.5, 256
TABLES = {
    "rates": "id integer primary key, rate integer",
    "products": "id integer primary key, name text, category integer",
    "customers": "id integer primary key, region integer",
    "orders": "id integer primary key, customer integer",
    "lines": "id integer primary key, order_id integer, product integer, shop integer,"
             " currency integer, qty integer, price integer",
}
# name: the highest allowed ratio, the key, and the SQL
VIEWS = {
    "sums": (2, '"shop"', "select shop, count(*) as n, sum(qty) as sold from lines group by shop"),
    "minmax": (5, '"shop"', "select shop, min(price) as low, max(price) as high from lines"
                            " group by shop"),
    "top3": (5, '{ "shop", "place" }', """select * from (select shop, id, price, row_number() over
        (partition by shop order by price desc) as place from lines) where place <= 3"""),
    "join": (5, '"id"', "select l.id, l.qty, l.price, p.name from lines l"
                        " join products p on p.id = l.product"),
    "document": (5, '"id"', """select o.id, o.customer, (select json_group_array(json_object(
        'qty', l.qty, 'price', l.price)) from lines l where l.order_id = o.id) as items
        from orders o"""),
    "fourway": (7, '{ "region", "category" }', """select c.region, p.category,
        sum(l.qty * l.price) as total from lines l join orders o on o.id = l.order_id
        join customers c on c.id = o.customer join products p on p.id = l.product
        group by c.region, p.category"""),
    "fanout": (None, '"id"', "select l.id, l.price * r.rate as price from lines l"
                             " join rates r on r.id = l.currency"),
}


def job_text(view, step_rows):
    lines = [f'job "shop" {{ version = 1, edition = 3, commit = {{ records = {step_rows} }} }}',
             'query "rate" { sql = "select rate from rates where id = 0" }']
    lines += [f'from "{name}" {{ changelog = true }} :into(table "{name}" [[ {columns} ]])'
              for name, columns in TABLES.items()]
    if view:
        _, key, sql = VIEWS[view]
        lines.append(f'local v = view "v" [[ {sql} ]] {{ materialized = true, key = {key} }}')
    if view == "fanout":
        lines.append('v:changes():to "prices"')
    return "\n".join(lines)


def line(i, rng):
    return {"id": i, "order_id": i // 4, "product": i * 7 % PRODUCTS, "shop": i % 10, "currency": 0,
            "qty": rng.randrange(1, 100), "price": rng.randrange(10_000_000)}


def produce(server, data, topic, rows, *flags):
    subprocess.run([LEAT, "produce", "-b", server.kafka, "-d", data, "-k", "id", topic, *flags],
                   input="\n".join(map(json.dumps, rows)), text=True, check=True,
                   stdout=subprocess.DEVNULL)


def get(server, path):
    with urlopen(f"http://{server.http}{path}") as response:
        return response.read().decode()


def metric(server, name):
    return sum(map(float, re.findall(rf"^{name}{{.*}} (\S+)$", get(server, "/metrics"), re.M)))


def published(server):
    """Returns the number of records in the topic of the view's changes."""
    return json.loads(get(server, "/v1/topics/prices"))["records"]


class Costs(Table):
    def __init__(self, args):
        super().__init__(os.path.abspath(args.dir),
                         f"the other: no view; {args.steps} steps of {STEP_ROWS} updates; "
                         f"runs: {args.runs}")
        self.args, self.vm_steps = args, {}

    def serve(self, data, view, step_rows=STEP_ROWS):
        job = Path(self.dir, "shop.lua")
        job.write_text(job_text(view, step_rows))
        subprocess.run([LEAT, "check", job], check=True, stdout=subprocess.DEVNULL)
        topics = [word for name in (*TABLES, "prices") for word in ("--topic", f"{name}=1")]
        return Leat(self, data, str(job), "--registry-listen", "none", "--page-cache-acks", *topics)

    def load(self, rows):
        rng, data = random.Random(rows), self.fresh("loaded")
        tables = {
            "rates": [{"id": 0, "rate": 1}],
            "products": ({"id": i, "name": f"product {i}", "category": i % 20}
                         for i in range(PRODUCTS)),
            "customers": ({"id": i, "region": i % 10} for i in range(rows // 40)),
            "orders": ({"id": i, "customer": i % (rows // 40)} for i in range(rows // 4)),
            "lines": (line(i, rng) for i in range(rows)),
        }
        with self.serve(data, None, 100_000) as server:
            for name, records in tables.items():
                produce(server, data, name, records, "--wait")
        return data

    def copy(self, loaded):
        return shutil.copytree(loaded, self.fresh("data"), dirs_exist_ok=True)

    def updates(self, loaded, rows, view):
        """Returns the CPU µs of each run and the VM steps, both per update, and the build's CPU."""
        rng, data, micros = random.Random(1), self.copy(loaded), []
        count = self.args.steps * STEP_ROWS
        with self.serve(data, view) as server:
            def update(n):
                produce(server, data, "lines", (line(rng.randrange(rows), rng) for _ in range(n)),
                        "--wait", "--timeout", "300")
                return cpu_seconds(server.pid)
            build = update(1)
            cpu = update(WARM_UP_STEPS * STEP_ROWS)
            steps = metric(server, "leat_view_vm_steps_total")
            for _ in range(self.args.runs):
                before, cpu = cpu, update(count)
                micros.append((cpu - before) * 1e6 / count)
            steps = metric(server, "leat_view_vm_steps_total") - steps
        return micros, steps / count / self.args.runs, build

    def fanout(self, loaded, rows):
        """Compares one change of all rows with the build. Both publish every row of the view."""
        data, waits = self.copy(loaded), []

        def finish(server, total):
            while published(server) < total:
                start = time.monotonic()
                get(server, "/q/shop/rate")
                waits.append((time.monotonic() - start) * 1000)
                time.sleep(0.05)
            return cpu_seconds(server.pid) * 1e6 / rows

        with self.serve(data, "fanout") as server:
            build = finish(server, rows)
        waits.clear()
        with self.serve(data, "fanout") as server:
            produce(server, data, "rates", [{"id": 0, "rate": 2}])
            change, peak = finish(server, 2 * rows), rss_mib(server.pid, "VmHWM")
        self.row(f"fan-out to {rows:,} rows / their build, CPU", "µs", [change], [build], less=True,
                 gate=FANOUT_TARGET)
        self.row(f"fan-out to {rows:,} rows, peak memory", "MiB", [peak], less=True,
                 gate=MEMORY_TARGET_MIB,
                 note=f"{len(waits)} queries meanwhile, the slowest {max(waits):.0f} ms")

    def size(self, rows):
        loaded, base = self.load(rows), None
        for view in self.args.only:
            if view == "fanout":
                self.fanout(loaded, rows)
                continue
            base = base or self.updates(loaded, rows, None)[0]
            micros, steps, build = self.updates(loaded, rows, view)
            self.row(f"{view}, {rows:,} rows, CPU", "µs", micros, base, less=True,
                     gate=VIEWS[view][0] if rows >= TARGET_ROWS else None,
                     note=f"{steps:.0f} VM steps; build {build:.1f} s")
            if smaller := self.vm_steps.get(view):
                self.row(f"{view}, VM steps / at the smaller size", "steps", [steps], [smaller],
                         less=True, gate=VM_GROWTH_TARGET)
            self.vm_steps[view] = steps


def main():
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--rows", type=lambda text: [int(n) for n in text.split(",")],
                   default=[100_000, TARGET_ROWS], help="the numbers of lines (100000,1000000)")
    p.add_argument("--only", type=lambda text: text.split(","), default=list(VIEWS),
                   help="some of " + ",".join(VIEWS))
    p.add_argument("--steps", type=int, default=30, help="commits in each run (30)")
    p.add_argument("--runs", type=int, default=3, help="runs for each view (3)")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"),
                   help="the directory for topics and state, on the disk to be measured")
    args = p.parse_args()
    if unknown := set(args.only) - set(VIEWS):
        p.error(f"--only: there is no view {min(unknown)}")
    Leat.START_S = 300  # a view is built before the server is ready
    bench = Costs(args)
    for rows in args.rows:
        bench.size(rows)
    return bench.finish("view_costs.json")


if __name__ == "__main__":
    sys.exit(main())
