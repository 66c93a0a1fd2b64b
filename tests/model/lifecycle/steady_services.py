# SPDX-License-Identifier: Apache-2.0
"""The services with constant live data: each week reuses the keys of the last, or they expire."""

import shutil
import time
from contextlib import contextmanager

from tests.model.lifecycle.edits import Edit
from tests.model.lifecycle.machines import DAY_S
from tests.model.lifecycle.models import Depot, Grid, Service, Shop, grouped, job

CARRY = {"version = 1": "version = 1, rebuild = { carry = true }"}


class Steady(Service):
    patches: dict[str, dict[str, str]] = {}  # replacements in each job's file
    compacted: tuple[str, ...] = ()  # all other topics have a retention
    replays_events: tuple[str, ...] = ()  # the jobs whose rebuild reads an entity's events
    only_compacted: tuple[str, ...] = ()  # the jobs that have no input with a retention
    keeps_skipped: tuple[str, ...] = ()  # the jobs before edition 4 that skip a record each week
    # The edits that come and go, and keep the tables' names. A switch renews a job's file, so the
    # other jobs never get one.
    reloaded: str
    switched: str | None = None

    def prepare(self):
        self.folder = shutil.copytree(self.folder, self.life.folder / "jobs")
        for name, replacements in self.patches.items():
            path = self.folder / f"{name}.lua"
            for old, new in replacements.items():
                assert path.read_text().count(old) == 1, f"{name}: {old}"
                path.write_text(path.read_text().replace(old, new))
        super().prepare()

    def begin_week(self):
        """Generates the inputs that precede the rounds of a week."""

    def end_week(self):
        """Runs after the server has stopped."""

    @contextmanager
    def weekly_keys(self):
        """Makes the keys that derive from the round repeat every week."""
        number = self.round
        self.round %= self.life.options.rounds
        yield
        self.round = number


class SteadyShop(Steady, Shop):
    jobs = [j for j in Shop.jobs if j.name != "customers"]  # whose number grows
    REORDER = """order:command "reorder" {
  params = { account = "text", price = "integer", by_transfer = "bool" },
  decide = function(c, s, ctx) ctx:event("Placed", c) end }
"""
    patches = {
        "orders": {"-- The steps": REORDER + "-- The steps", "orders:insert": "orders:put"},
        "billing": {'"55d"': '"3d"'},
    }
    LONG_TIMEOUT_S = 3 * DAY_S
    compacted, replays_events = ("products", "ratings", "offers"), ("orders", "auctions", "billing")
    only_compacted = ("listings",)
    edits = Shop.edits | {"fee": Edit("billing", {'"300ms"': '"200ms"'}, has_effects=True)}
    reloaded, switched = "view", "fee"

    def prepare(self):
        super().prepare()
        self.placed: set[str] = set()

    def place_order(self, by_transfer: bool):
        with self.weekly_keys():
            super().place_order(by_transfer)

    def command(self, name: str, params: dict, **expected):
        if name == "place":
            if params["id"] in self.placed:
                return super().command("reorder", params)
            self.placed.add(params["id"])
        return super().command(name, params, **expected)

    def join(self):
        """Once the members are complete, sends only commands that fail or have a taken name."""
        if self.round <= self.life.options.rounds or self.round % 3 == 2:
            return super().join()
        params, expected = {"id": f"m{self.round}", "name": "n0"}, {"status": 409}
        self.unsent.append(self.life.clients.command("auctions", "join", params, expected))

    def derive(self):
        orders = map(self.orders.get, self.orders.versions)
        self.sales = [order[:2] for order in orders if order[2] == "Confirmed"]
        self.revenue.ordered = False  # a reorder first takes the earlier sale back
        super().derive()


class SteadyGrid(Steady, Grid):
    MINUTES = """minutes:into(table "minutes" [[ meter text, window_start time, window_end time,
  n integer, wh integer, peak integer, primary key (meter, window_start) ]]
  { ttl = "5m after window_start" })"""
    RECENT = "where window_start >= (select max(window_start) - 60000 from minutes)"
    patches = {
        "usage": {
            'from minutes"': f'from minutes {RECENT}"',
            'minutes:into "minutes"': MINUTES,
            "version = 1": "version = 1, edition = 4",  # so that skipped records expire
        },
        "fleet": {'"30d"': '"3d"'} | CARRY,
    }
    compacted = ("sites", "faults.by-site")
    reloaded, switched = "view", "column"

    def measure(self, meter: str, at: int):
        super().measure(meter, at)
        self.minutes.put(f"{meter}@{at - at % self.WINDOW_MS - 2 * self.WINDOW_MS}", None)

    def report_fault(self, meter: str):
        with self.weekly_keys():
            super().report_fault(meter)
        self.codes = list(map(self.faults.get, self.faults.versions))


class SteadyDepot(Steady, Depot):
    keeps_skipped = ("stock",)
    reloaded, switched = "longer-timeout", "view"

    def prepare(self):
        # Two lives share PostgreSQL, so each needs slots of its own.
        name, source = self.life.app.one("select current_database()"), 'postgres = "env:APP"'
        self.patches = {j: {source: f'{source}, slot = "{name}_{j}"'} for j in ("stock", "relay")}
        self.patches["stock"] |= CARRY
        super().prepare()

    def end_week(self):
        self.sqlite("pragma wal_checkpoint(truncate)")  # or a start reads up to 4 MB of this log

    def begin_week(self):
        for number in 1, 2, 3:
            self.rename_supplier(number)

    def change_bin(self) -> str:
        """Replaces the oldest bin, so that every round deletes a key for good."""
        old, new = self.round - self.life.options.rounds, self.round
        row = (("bolt", "nut", "pin")[new % 3], self.rng.randint(1, 3), new % 6 * 17)
        self.stock.pop(old, None)
        self.stock[new] = row
        self.bins.replace(self.stock)
        return f"delete from bins where id = {old}; insert into bins values {(new, *row)}"


class Transit(Steady):
    """Has what the other services lack: `ttl`, `history`, sessions, late records, view errors."""

    name = "transit"
    jobs, topics = [job("trips", "json"), job("gates", "json")], {"taps": 1, "reports": 1}
    strict_input, webhook = ("trips", "taps"), None
    edits = {"view": Edit("trips", {"max(cents)": "min(cents)"}, rows="lines")}
    reloaded = "view"
    TAPS, LATE = 20, 20  # in a round, and in a week

    def prepare(self):
        super().prepare()
        self.lines, self.fares, self.voided, self.sessions, self.tickets = (
            self.table(f"trips/{name}", ordered=False)
            for name in ("lines", "fares", "voided", "sessions", "tickets")
        )
        self.counters = self.table("gates/counters", ordered=False)
        self.start_ms, self.trips = int(time.time() - 3600) * 1000, []

    def begin_week(self):
        for line, _ in self.trips:
            self.voided.add(line, 1)
        self.sessions.add(1, len(self.trips))
        self.trips = []
        for _ in range(self.LATE):
            self.report(self.start_ms - DAY_S * 1000, "{")

    def report(self, at: int, details: str):
        self.produce("reports", "east", {"gate": "east", "details": details, "at": at})

    def next_inputs(self):
        for ticket in range(self.round * self.TAPS, (self.round + 1) * self.TAPS):
            line, cents = f"line{ticket % 7}", 100 + len(self.trips) % 50
            at = self.start_ms + self.age_s * 1000 + len(self.trips)
            self.trips.append((line, cents))
            self.fares.put(line, (cents, ticket))
            self.produce("taps", line, {"ticket": ticket, "line": line, "cents": cents, "at": at})
        self.counters.put("east", (self.round,))
        self.report(at, f'{{"n": {self.round}}}')
        self.tickets.put("all", (sum(cents for _, cents in self.trips),))
        self.derive()

    def derive(self):
        top, lines = min if self.has("view") else max, grouped(self.trips)
        self.lines.replace({k: (len(v), len(set(v)), top(v)) for k, v in lines.items()})


SERVICES = {s.name: s for s in (SteadyShop, SteadyGrid, SteadyDepot, Transit)}
