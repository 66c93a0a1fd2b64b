# SPDX-License-Identifier: Apache-2.0
"""A job with automatic versions, its model, and the ordinary edits that hold on every hosting.

A script combines OrdinaryEdits with a fixture that sets `servers`, `brokers` and `tag`, and may set
`token_file`. The topics are those of `topics(tag)`.
"""

import contextlib
import dataclasses
import json
import random
import threading
import unittest
from collections import Counter
from pathlib import Path

from tests.support.raw_kafka import Connection
from tests.support.server import leat, until

SHOPS = ("north", "south", "mall", "web", "dock", "hill")
START, MINUTE = 1_700_000_400_000, 60_000


def topics(tag):
    return {f"{tag}.sales": 2, f"{tag}.large": 1, f"{tag}.refunds": 1, f"{tag}.totals": 1,
            f"{tag}.peaks": 1}


@dataclasses.dataclass(frozen=True)
class Shop:
    """The choices that make up the job's code."""

    least: int = 0  # the filter before the totals
    revenue: str = "revenue"  # the name of a result
    units: bool = False  # another result, before the others
    price: bool = False  # another column of the receipts, in the middle
    minutes: int = 1  # the size of the windows; 0: there are none
    peaks: bool = False  # another table, above the others
    publishes_peaks: bool = False
    refunds: bool = False  # another output of events
    reversed: bool = False  # the order of the branches
    extra: str = ""

    def tables(self):
        return ["receipts", "shops"] + ["load"] * bool(self.minutes) + ["peaks"] * self.peaks

    def code(self, tag):
        units = 'units = sum "qty", ' * self.units
        branches = [
            'local peaks = sales :by "shop" :aggregate { most = max "qty" } peaks :into "peaks"'
            * self.peaks + ' peaks :changes() :to "TAG.peaks"' * self.publishes_peaks,
            f'sales :into(table "receipts" [[ shop text, {"price integer, " * self.price}'
            "id integer, qty integer, primary key (shop, id) ]])",
            f'local shops = sales :where "price >= {self.least}" :by "shop"'
            f' :aggregate {{ {units}orders = count(), {self.revenue} = sum "price" }}'
            ' shops :into "shops" shops :changes() :to "TAG.totals"',
            f'sales :by "shop" :window {{ size = "{self.minutes}m" }}'
            ' :aggregate { n = count() } :into "load"' * bool(self.minutes),
            'sales :where "qty > 3" :select { "id" } :to "TAG.large"',
            'sales :where "qty == 1" :select { "id" } :to "TAG.refunds"' * self.refunds]
        columns = {"load": "shop, n"}
        queries = [f'query "{t}" {{ sql = "select {columns.get(t, "*")} from {t}", rows = "all",'
                   ' merge = "select * from rows" }' for t in self.tables()]
        return "\n".join([
            'job "shop" { edition = 5, shards = "by key" }',
            'local sales = from "TAG.sales" { key = "shop", time = "at", idle = false }',
            *(branches[::-1] if self.reversed else branches), *queries, self.extra, ""]
        ).replace("TAG", tag)

    def rows(self, table, sales):
        """Computes a table from the sales."""
        if table == "receipts":
            names = ("shop", "id", "qty", *["price"] * self.price)
            return [{name: s[name] for name in names} for s in sales]
        if table == "load":
            windows = Counter((s["shop"], s["at"] // (self.minutes * MINUTE)) for s in sales)
            return [{"shop": shop, "n": n} for (shop, _), n in windows.items()]
        groups = {}
        for sale in sales:
            if table == "peaks" or sale["price"] >= sale.get("least", self.least):
                groups.setdefault(sale["shop"], []).append(sale)
        if table == "peaks":
            return [{"shop": shop, "most": max(s["qty"] for s in g)} for shop, g in groups.items()]
        return [{"shop": shop, "orders": len(g), self.revenue: sum(s["price"] for s in g)}
                | ({"units": sum(s["qty"] for s in g)} if self.units else {})
                for shop, g in groups.items()]


def canonical(rows):
    return sorted(json.dumps(row, sort_keys=True) for row in rows)


class ShopCase(unittest.TestCase):
    token_file = None

    def setUp(self):
        self.shop, self.sales, self.rng = Shop(), [], random.Random(1)
        self.first = {}  # by table: the first sale that it counts
        self.turn = 0

    def server(self):
        """Returns each running server in turn."""
        self.turn += 1
        running = [s for s in self.servers if s.is_running()]
        return running[self.turn % len(running)]

    def until(self, what, condition):
        return until(lambda: f"{what() if callable(what) else what}\n"
                     + "\n".join(s.trace()[-3000:] for s in self.servers), condition)

    def feed(self, n=12):
        sales = [{"id": i, "shop": SHOPS[i % len(SHOPS)], "qty": self.rng.randint(1, 5),
                  "price": self.rng.randint(1, 100), "at": START + 7000 * i}
                 for i in range(len(self.sales), len(self.sales) + n)]
        leat("produce", f"{self.tag}.sales", "--key", "shop", "--brokers", self.brokers,
             stdin="".join(json.dumps(sale) + "\n" for sale in sales))
        self.sales += sales

    @contextlib.contextmanager
    def traffic(self):
        done = threading.Event()

        def flow():
            while not done.wait(0.1):
                self.feed(2)

        thread = threading.Thread(target=flow)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()

    def expire(self):
        """Deletes all sales from their topic, once the job has read them."""
        self.expect()
        for partition in range(2):
            def deletes(p=partition):
                for address in self.brokers.split(","):
                    host, port = address.rsplit(":", 1)
                    with Connection(host, int(port), 60) as c:
                        if c.delete_records(f"{self.tag}.sales", p, -1) == 0:
                            return True
                return False

            self.until("the records are deleted", deletes)

    def where(self):
        server = self.server()
        if self.token_file is None:
            return ("--data", server.data)
        return ("--http", server.http, "--token-file", self.token_file)

    def save(self, shop):
        path = Path(self.servers[0].folder, "sent.lua")
        path.write_text(shop.code(self.tag))
        return path

    def deploy(self, *options, code=0, **changes):
        shop = dataclasses.replace(self.shop, **changes)
        done = leat("deploy", self.save(shop), *options, *self.where(), code=None)
        self.assertEqual(done.code, code, f"{done}\n{self.servers[0].trace()[-3000:]}")
        self.shop = shop if code == 0 else self.shop
        return done.out if "--json" in options else done.out + done.err

    def roll_back(self, to, *options, code=0):
        done = leat("rollback", "shop", *options, *self.where(), code=code)
        self.shop = to if code == 0 else self.shop
        return done.out + done.err

    def consume(self, topic, *options):
        done = leat("consume", f"{self.tag}.{topic}", *options, "--brokers", self.brokers)
        return [json.loads(line) for line in done.out.splitlines()]

    def table(self, name):
        answer = self.server().request("GET", f"/q/shop/{name}")
        return canonical(answer.json) if answer.status == 200 else answer.body

    def model(self, table):
        return canonical(self.shop.rows(table, self.sales[self.first.get(table, 0):]))

    def expect(self):
        """Checks the tables, the changelogs, and that each large sale was published once."""
        def latest(topic):
            return canonical({r["shop"]: r for r in self.consume(topic)}.values())

        def large():
            return sorted(r["id"] for r in self.consume("large"))

        checks = [(t, lambda t=t: self.table(t), self.model(t)) for t in self.shop.tables()]
        checks.append(("totals", lambda: latest("totals"), self.model("shops")))
        checks.append(("large", large, [s["id"] for s in self.sales if s["qty"] > 3]))
        if self.shop.publishes_peaks:
            checks.append(("topic peaks", lambda: latest("peaks"), self.model("peaks")))
        for name, read, wanted in checks:
            self.until(lambda n=name, r=read, w=wanted: f"{n} is {r()}, not {w}",
                       lambda r=read, w=wanted: r() == w)

    def begin(self):
        self.deploy()
        self.feed(30)
        self.expect()


class OrdinaryEdits:
    def edit(self, says, **changes):
        with self.traffic():
            self.assertIn(says, self.deploy(**changes))
        self.feed()
        self.expect()

    def test_each_edit_needs_one_command_while_the_input_is_complete(self):
        self.begin()
        self.edit("table shops is recomputed; 2 tables are kept", least=30)
        self.edit("table shops is recomputed", units=True, revenue="turnover")
        self.edit("table receipts is recomputed", price=True)
        self.edit("table load is recomputed", minutes=5)
        self.edit("table peaks is new, and is computed from the start; 3 tables are kept",
                  peaks=True)
        self.edit("is new, and gets all rows", publishes_peaks=True)
        self.edit("applied in place; 4 tables are kept", reversed=True)
        self.edit("table load is removed", minutes=0)

        first = len(self.sales)
        self.assertIn("refunds is new, and gets records from now on", self.deploy(refunds=True))
        self.feed(20)
        wanted = [s["id"] for s in self.sales[first:] if s["qty"] == 1]
        self.until("the new refunds are published",
                   lambda: sorted(r["id"] for r in self.consume("refunds")) == wanted)

    def test_a_rollback_undoes_one_deployment_of_any_kind(self):
        self.begin()
        history = [self.shop]
        for changes in ({"least": 30}, {"peaks": True},
                        {"extra": "query 'one' { sql = 'select 1 as n',"
                                  " merge = 'select min(n) as n from rows' }"}):
            self.deploy(**changes)
            self.feed()
            history.append(self.shop)
        for earlier in reversed(history[:-1]):
            with self.traffic():
                self.assertIn("rolled back", self.roll_back(earlier))
            self.feed()
            self.expect()
            self.until("the query is gone",
                       lambda: self.server().request("GET", "/q/shop/one").status == 404)
        self.assertIn("no earlier deployment", self.roll_back(None, code=1))

    def test_leat_asks_before_it_loses_what_cannot_be_recomputed(self):
        self.begin()
        self.expire()
        self.first["peaks"] = len(self.sales)
        self.edit("table peaks is computed from the records that remain; 3 tables are kept",
                  peaks=True)

        self.assertRegex(self.deploy(least=50, code=4),
                         r"table shops cannot be computed again.*\[deploy-from-now\]")
        self.feed()
        self.expect()
        for sale in self.sales:
            sale["least"] = 0
        self.assertIn("table shops keeps its rows", self.deploy("--accept", least=50))
        self.feed()
        self.expect()

        self.assertRegex(self.deploy(minutes=5, code=4), r"table load .*\[deploy-loses-results\]")
        self.deploy("--accept", minutes=5)
        self.first["load"] = self.first["peaks"]
        self.feed()
        self.expect()

        self.assertRegex(self.deploy(minutes=0, code=4), r"table load.*\[deploy-removes-data\]")
        before = self.shop
        self.deploy("--accept", minutes=0)
        self.feed()
        self.expect()
        self.roll_back(before)  # the earlier version still has the table
        self.expect()

    def test_a_version_that_cannot_catch_up_is_rolled_back_like_an_edit(self):
        self.begin()
        self.deploy(least=30)
        self.feed()
        self.expire()
        self.assertIn("[deploy-from-now]", self.roll_back(Shop(), code=4))
        for sale in self.sales:
            sale["least"] = 30
        self.roll_back(Shop(), "--accept")
        self.feed()
        self.expect()
