#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests gapless invoice numbers (invoicing.lua) under load, with kills and power cuts.

    gapless_invoice_numbers.py kill  N [--seed S]    N crashes, at random hits of random failpoints
    gapless_invoice_numbers.py power N [--seed S]    the same, with a power cut after each
    gapless_invoice_numbers.py control NAME          disables one safeguard; the run must fail

Before every second power cut, one sync of the log hangs, so that the job runs ahead of the disk.
That process is killed from outside. The invariants:

    gapless   after each crash the invoices are numbered from 1 to the counter
    kept      the newest invoice that a query returned before a crash is unchanged after it
    once      each acknowledged order has one invoice or is parked, and each invoice one event
    order     numbers ascend in each partition of the orders and of the events, and so for each key
    runs      the job does not stop

Exit codes: 0 passed, 1 violation, 77 cannot run here.
"""
import argparse
import json
import random
import shutil
import signal
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack, suppress
from http.client import HTTPException
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.crash.campaign import PARTITIONS, Load, Violation, check_input, messages, read_topic
from tests.crash.expected_job_results import START_MS, STEP_POINTS, rows_of
from tests.support.disk import Disk, no_disk_here
from tests.support.server import Server, until

JOB = Path(__file__).resolve().parent / "invoicing.lua"
NEWEST = "select no, order_id from invoices order by no desc limit 1"
ORDERS, EVENTS = "orders.paid", "invoices.issued"
POINTS = [*((point, most // 4) for point, most in STEP_POINTS if point != "after_lua"),
          ("after_lua", 100), ("after_append", 20), ("before_log_fsync", 20)]
CRASHES_PER_DIRECTORY = 25
# For each safeguard: the switch that disables it, and the kind of crash that exposes that.
CONTROLS = {"dedupe": ("dedupe_off", "kill"), "durable-commit": ("db_nosync", "power"),
            "mark-after-ack": ("mark_early", "power")}
CONTROL_CRASHES = 100  # with a safeguard disabled, a violation must occur within this many crashes


class Orders(Load):
    """Generates orders. One in 37 has no total, and one in 41 repeats the previous order's id."""

    def run(self) -> None:
        while not self.stopping:
            for _ in range(self.random.randrange(1, 8) if len(self.producer) < 30 else 0):
                v = self.sent = self.sent + 1
                key = f"o{v - (v % 41 == 0)}"
                order = {"v": v, "order_id": key, "total": v if v % 37 else None,
                         "paid_at": START_MS + v}
                self.producer.produce(ORDERS, json.dumps(order), key, on_delivery=self.delivered)
            self.producer.poll(0.005)


class Office:
    """A server with a new data directory and a stream of incoming orders."""

    def __init__(self, folder: str, rng: random.Random, switch: str, stack: ExitStack) -> None:
        self.rng, self.switch = rng, switch
        self.server = Server("--topic", f"{ORDERS}={PARTITIONS}", "--topic",
                             f"{EVENTS}={PARTITIONS}", data=f"{folder}/data")
        query = f'query "newest" {{ sql = "{NEWEST}" }}\n'
        self.server.args.append(self.server.file(JOB.name, JOB.read_text() + query))
        stack.callback(shutil.rmtree, self.server.data, ignore_errors=True)
        stack.callback(self.server.close)
        stack.callback(self.server.kill)
        self.answered: list[dict[str, Any]] = []
        self.issued = 0
        self.server.start().terminate()
        self.orders = Orders(self.server.address, rng.randrange(10**9))
        self.orders.start()
        stack.callback(self.orders.stop)

    def rows(self, sql: str) -> list[Any]:
        return rows_of(self.server.data, "invoicing", sql)

    def arm(self, failpoint: str = "") -> None:
        self.server.env["LEAT_FAIL"] = ",".join(filter(None, (self.switch, failpoint)))

    def status(self) -> dict[str, Any]:
        job = self.server.job("invoicing")
        if job["state"] == "stopped":
            raise Violation(f"runs: {job['why']}")
        return dict(job)

    def watch(self) -> bool:
        """Queries the job as a client would, and returns whether the server has died."""
        with suppress(OSError, HTTPException, StopIteration):
            if (answer := self.server.get("/q/invoicing/newest")).status == 200:
                self.answered = answer.json
            self.status()
        return not self.server.is_running()

    def die_at(self, point: str, most: int) -> None:
        self.arm(f"{point}=kill@{self.rng.randint(1, most)}")
        self.server.launch()
        until(lambda: f"the server dies at {point}:\n{self.server.trace()}", self.watch)
        assert self.server.process.returncode == -signal.SIGKILL, self.server.trace()

    def die_with_a_stalled_sync(self) -> None:
        self.arm(f"report,before_log_fsync=sleep@{self.rng.randint(4, 20)}")
        Path(self.server.trace_path).write_text("")  # an earlier stall must not count
        self.server.launch()
        self.server.await_failpoint("before_log_fsync")
        moment = time.monotonic() + self.rng.uniform(0.2, 0.5)  # kill the server at a random time
        until("the moment has come", lambda: self.watch() or time.monotonic() > moment)
        self.server.ended()
        self.server.kill()

    def check_file(self) -> None:
        (n, last, counter), = self.rows("select count(*), coalesce(max(no), 0),"
                                        " coalesce((select n from counters), 0) from invoices")
        if not n == last == counter:
            raise Violation(f"gapless: {n} invoices up to number {last}, the counter at {counter}")
        for row in self.answered:
            found = self.rows(f"select order_id from invoices where no = {row['no']}")
            if found != [(row["order_id"],)]:
                raise Violation(f"kept: {row} was answered, and that number now has {found}")
        self.issued = n

    def recover(self) -> None:
        """Lets the job commit between two crashes. After three crashes without a commit, the job
        would blame the current record and move it to the dead-letter queue."""
        before = self.issued
        self.check_file()
        if self.issued == before:
            self.arm()
            self.server.start()
            until("the job commits", lambda: self.status()["records_in"] > 0)
            self.server.terminate()
            self.check_file()

    def check_events(self, invoices: dict[str, tuple[int, int]]) -> None:
        events = {p: [(json.loads(m.value()), m.key(), m.headers()) for m in ms]
                  for p, ms in messages(self.server.address, EVENTS).items()}
        got = Counter((e["no"], e["total"], key.decode(), dict(headers)["id"].decode())
                      for lane in events.values() for e, key, headers in lane)
        want = Counter((no, total, order, f"inv-{no}") for order, (no, total) in invoices.items())
        if got != want:
            raise Violation(f"once: {(got - want).total()} events too many, "
                            f"{(want - got).total()} missing")
        for p, lane in events.items():
            check_ascending(f"{EVENTS}/{p}", [e["no"] for e, _, _ in lane])

    def check_orders(self, invoices: dict[str, tuple[int, int]]) -> int:
        """Checks every order against the invoices, and returns the number of dead-lettered
        orders."""
        orders = read_topic(self.server.address, ORDERS)
        if not self.switch:  # with a safeguard disabled, only the job's results are checked
            check_input(orders, self.orders.acked)
        failed, totals = [], {}
        for p, lane in orders.items():
            numbers = []
            for offset, order in enumerate(lane):
                # A parked order blocks nothing, so a later one with its id gets the invoice.
                if order["total"] is None or order["order_id"] in totals:
                    failed.append((p, offset))
                else:
                    totals[order["order_id"]] = order["total"]
                    numbers += invoices.get(order["order_id"], ())[:1]
            check_ascending(f"{ORDERS}/{p}", numbers)
        if totals != {order: total for order, (_, total) in invoices.items()}:
            raise Violation(f"once: {len(invoices)} invoices for {len(totals)} sound orders")
        if failed != self.rows("select partition, offset from _leat_parked order by 1, 2"):
            raise Violation(f"once: the parked records are not the {len(failed)} that fail")
        return len(failed)

    def close_books(self) -> dict[str, int]:
        self.arm()
        self.server.start()
        self.orders.finish()
        until(self.status, lambda: (job := self.status())["lag"] == job["outbox_waiting"] == 0)
        self.check_file()
        invoices = {order: (no, total) for order, no, total
                    in self.rows("select order_id, no, total from invoices")}
        self.check_events(invoices)
        return {"invoices": len(invoices), "parked": self.check_orders(invoices)}


def check_ascending(where: str, numbers: list[int]) -> None:
    if numbers != sorted(numbers):
        raise Violation(f"order: the numbers in {where} do not ascend")


def campaign(n: int, folder: str, cut: Callable[[], None] | None, seed: int, switch: str) -> str:
    rng = random.Random(seed)
    seen: Counter[str] = Counter()
    deaths: Counter[str] = Counter()
    while deaths.total() < n:
        with ExitStack() as stack:
            office = Office(folder, rng, switch, stack)
            for i in range(min(n - deaths.total(), 4 if switch else CRASHES_PER_DIRECTORY)):
                if cut and i % 2 == 0:
                    point = "a stalled sync"
                    office.die_with_a_stalled_sync()
                else:
                    point, most = rng.choice(POINTS)
                    office.die_at(point, most)
                if cut:
                    cut()
                deaths[point] += 1
                office.recover()
            seen.update(office.close_books())
    return (f"{n} {'power cuts' if cut else 'kills'} at {len(deaths)} places, each at least "
            f"{min(deaths.values())} times: {seen['invoices']} invoices without a gap, each event "
            f"once and in order, {seen['parked']} orders parked")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mode", choices=["kill", "power", "control"])
    parser.add_argument("what", help=f"a number, or one of {', '.join(CONTROLS)}")
    parser.add_argument("--seed", type=int, default=time.time_ns() % 10**9)
    args = parser.parse_args()
    switch, mode = CONTROLS[args.what] if args.mode == "control" else ("", args.mode)
    if mode == "power" and (why := no_disk_here()):
        print(f"skipped: {why}")
        return 77
    print(f"seed {args.seed}", flush=True)
    with ExitStack() as stack:
        disk = stack.enter_context(Disk("ext4", 200)) if mode == "power" else None
        folder = disk.mount if disk else stack.enter_context(tempfile.TemporaryDirectory())
        try:
            held = campaign(CONTROL_CRASHES if switch else int(args.what), folder,
                            disk.cut if disk else None, args.seed, switch)
        except Violation as e:
            print(f"without {args.what}: {e}" if switch else f"FAILED, seed {args.seed}: {e}")
            return 0 if switch else 1
    print(f"FAILED, the harness is blind: without {args.what}, {held}" if switch else held)
    return 1 if switch else 0


if __name__ == "__main__":
    sys.exit(main())
