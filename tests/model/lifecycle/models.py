# SPDX-License-Identifier: Apache-2.0
"""The services: for each, its jobs in services/NAME, its load, and a model of its outputs.

A method that generates input updates the model, and appends the writes to `self.unsent`. What an
edit or the passing of time can change is computed from the inputs so far, by `derive`.
"""

import json
import random
import sqlite3
import struct
from collections import Counter, defaultdict, deque
from collections.abc import Callable
from contextlib import closing
from decimal import Decimal
from itertools import count
from pathlib import Path
from typing import NamedTuple

from tests.model.lifecycle import formats
from tests.model.lifecycle.customers import Customers
from tests.model.lifecycle.edits import DEFECT, Edit, Version, defect
from tests.model.lifecycle.hostings import CAPABILITIES
from tests.model.lifecycle.machines import DAY_S, Unavailable
from tests.model.lifecycle.oracle import Log, Rows, Violation
from tests.support.postgres_test_server import SqlError


class Job(NamedTuple):
    name: str
    features: list[str]


def job(name: str, features: str) -> Job:
    return Job(name, features.split())


def as_json(record) -> tuple:
    return record.key.decode(), json.loads(record.value)


def as_bytes(record) -> tuple:
    return record.key.decode(), record.value


def grouped(pairs) -> dict[object, list]:
    groups = defaultdict(list)
    for key, value in pairs:
        groups[key].append(value)
    return groups


class Service:
    name: str
    jobs: list[Job]
    topics: dict[str, int]  # the number of partitions of each
    partitioner = staticmethod(formats.murmur2)
    strict_input: tuple[str, str]  # a job, and a topic of which it parks undecodable records
    webhook: tuple[str, str]  # a job, and the path that it calls in every round
    keyed_requests: tuple[str, str, str]  # a job, a path, and the field that has a request's key
    mirrored: tuple[str, str, str]  # a job, a table that it mirrors into, and a column of numbers
    edits: dict[str, Edit]
    logs: dict[str, str]  # for each job, the topics and PostgreSQL tables that it appends to
    live_query = ""  # the path of a keyed query that stays subscribed on each node
    failing_requests = ""  # a job whose callers send commands that fail
    readers: dict[str, list[str]] = {}  # for a job, the other jobs that read its events
    customers: Customers | None = None  # the model of a job that can erase
    expiring: dict[str, str] = {}  # for a job, an input topic whose records may expire
    deleting_outboxes: tuple[str, ...] = ()  # the jobs whose tables outlive their input

    def __init__(self, life, rng: random.Random):
        self.life, self.rng, self.round = life, rng, 0
        self.folder = Path(__file__).parent / "services" / self.name
        self.unsent: deque[Callable[[], None]] = deque()
        self.outputs: list[Rows | Log] = []
        self.inputs: dict[str, Log] = {}
        self.view_readers: dict[str, list[Rows]] = {}  # the outputs of each job's views
        self.versions: dict[str, Version] = defaultdict(Version)  # that serve, by job
        self.numbers = count(2)  # of further versions
        self.age_s = 0  # the sum of the weeks that have passed
        self.expired: Counter[str] = Counter()  # by job, how many of its first records are gone

    @classmethod
    def jobs_on(cls, hosting) -> list[Job]:
        return [j for j in cls.jobs if hosting.refuses.isdisjoint(j.features)]

    @classmethod
    def features_on(cls, hosting) -> set[str]:
        features = {feature for j in cls.jobs_on(hosting) for feature in j.features}
        return features if hosting.has_shards else features - {"shards"}

    def deployed_jobs(self) -> list[Job]:
        """Returns the jobs that both the hosting and the first binary can run."""
        lacking = set(CAPABILITIES) - self.life.first_capabilities
        return [j for j in self.jobs_on(self.life.hosting) if lacking.isdisjoint(j.features)]

    def prepare(self):
        """Creates what the jobs need before they start."""

    def first_inputs(self):
        """Generates the inputs that all others rely on."""

    def next_inputs(self):
        """Generates one round, which reaches every job."""
        raise NotImplementedError

    def derive(self):
        """Computes the outputs that depend on edits, or on the time."""

    def has(self, edit: str, record=None) -> bool:
        """Returns whether an edit is in force, or was when the serving version read a record."""
        version = self.versions[self.edits[edit].job]
        return edit in version.edits if record is None else version.had(edit, record)

    def has_ticks(self, job: str) -> bool:
        return any(j.name == job and "every" in j.features for j in self.jobs)

    def has_lost_input(self, job: str) -> bool:
        return self.expired[job] > 0 or job in self.deleting_outboxes

    def expire(self, job: str):
        """Deletes the records that a job has read, as retention does. The load must rest."""
        topic, clients = self.expiring[job], self.life.clients
        for p in range(self.topics[topic]):
            end = clients.producer.acknowledged[topic, p]
            self.life.wait("progress", lambda: clients.consumer.delete_records(topic, p, end))
        self.inputs[topic].values.clear()
        self.inputs[topic].floor.clear()

    def expect_change(self, job: str | None = None, goes_back: bool = False):
        """Holds the outputs to law 6. With `goes_back`, the job computes its rows again."""
        edited = [getattr(self, e.rows) for e in self.edits.values() if e.job == job and e.rows]
        for output in self.outputs:
            output.is_changing = True
            if isinstance(output, Rows):
                is_edited = any(output.versions is rows.versions for rows in edited)
                output.is_redefined |= goes_back or is_edited
        self.derive()

    def allow_repeats(self, job: str, kind: str):
        """Follows leat's announcement that a job repeats a "topic" or an "appended" table."""
        names = [f"{kind} {name}" for name in self.logs.get(job, "").split()]
        for output in self.outputs:
            if output.name in names:
                output.allow_repeats()

    def allow_incomplete(self, job: str, table: str):
        """Follows leat's report that a table lacks input, which only a SQLite outbox can lose."""
        for output in self.outputs:
            if output.name == f"query {job}/{table}" == "query scanners/gates":
                output.is_incomplete = True

    def allow_stale_rows(self, job: str, place: str):
        """Follows leat's announcement that a view's "topic" or "receiver" may miss changes."""
        for output in self.view_readers.get(job, []):
            output.may_miss_changes |= output.place == place

    def allow_lost_rows(self, job: str):
        """Follows leat's announcement that the unpublished outputs of an outbox's deleted rows are
        lost. Call it while the job is stopped."""

    def produce(self, topic: str, key: str, value: dict | bytes | None):
        value = json.dumps(value).encode() if isinstance(value, dict) else value
        partition = self.partitioner(key.encode()) % self.topics[topic]
        if topic not in self.inputs:
            self.inputs[topic] = self.topic(topic, as_bytes)
        self.inputs[topic].append(key, value)
        producer = self.life.clients.producer
        self.unsent.append(lambda: producer.produce(topic, partition, key.encode(), value))

    # --- outputs ---

    def output(self, output):
        self.outputs.append(output)
        return output

    def table(self, path: str, ordered: bool = True, params: str = "") -> Rows:
        def read(machine=None):
            return self.life.clients.query(f"/q/{path}{params}", machine)

        return self.output(Rows(f"query {path}", "table", read, ordered))

    def topic(self, name: str, decode: Callable = as_json) -> Log:
        def read():
            return map(decode, self.life.clients.consumer.records(name, self.topics.get(name, 1)))

        return self.output(Log(f"topic {name}", "topic", read))

    def changelog(self, name: str, of: Rows, columns: Callable[[], str]) -> Rows:
        """Declares a topic which, read by key, has the same rows as `of`."""

        def read():
            records = self.life.clients.consumer.records(name, self.topics[name])
            last = {r.key.decode(): r.value and json.loads(r.value) for r in records}
            return [(k, *map(v.get, columns().split())) for k, v in last.items() if v]

        rows = Rows(f"changelog {name}", "topic", read, of.ordered)
        rows.versions = of.versions
        return self.output(rows)

    def select(self, sql: str) -> list[tuple]:
        try:
            rows = self.life.bi.sql(sql)
        except SqlError as e:  # leat creates the table with its first row
            if "does not exist" not in str(e):
                raise Unavailable(str(e)) from None
            return []
        return [tuple(int(v) if v and v.isdigit() else v for v in row) for row in rows]

    def mirror(self, table: str, columns: str | Callable[[], str], of: Rows | None = None) -> Rows:
        """Declares a table in PostgreSQL, which has the same rows as `of`."""

        def read():
            return self.select(f"select {columns() if callable(columns) else columns} from {table}")

        rows = Rows(f"mirror {table}", "postgres", read)
        if of:
            rows.versions, rows.ordered = of.versions, of.ordered
        return self.output(rows)

    def appended(self, table: str, key: str, value: str) -> Log:
        sql = f"select {key}, {value} from {table} order by xmin::text::bigint, ctid"
        return self.output(Log(f"appended {table}", "postgres", lambda: self.select(sql)))

    def hook(self, path: str, key: str) -> Log:
        def read():
            return [(body[key], body) for body in self.life.partner.bodies(path)]

        return self.output(Log(f"webhook {path}", "receiver", read))

    def keyed_hook(self, path: str, of: Rows, columns: Callable[[], list[str]]) -> Rows:
        """Declares a receiver that applies requests by their path, and so has the rows of `of`."""

        def read():
            partner = self.life.partner
            partner.bodies(path)  # checks the ids
            kept = (r for r in partner.accepted(path) if r.id not in partner.lost)
            last = {r.path.removeprefix(path): r.json for r in kept}
            if of.ordered and (foreign := last.keys() - of.versions.keys()):
                raise Violation("correct", f"webhook {path} has learnt of the keys {foreign}")
            return [(k, *map(v.get, columns())) for k, v in last.items() if v]

        rows = Rows(f"webhook {path}", "receiver", read, of.ordered)
        rows.versions = of.versions
        return self.output(rows)


class Shop(Service):
    name = "shop"
    jobs = [
        job("orders", "entity saga deadline view mirror append webhook"),
        job("reviews", "json changelog lookup-join aggregate webhook validation shards"),
        job("auctions", "entity typed-events table-changelog aggregate"),
        job("billing", "saga deadline"),
        job("listings", "filtered-changelog webhook"),
        job("customers", "entity history personal-data"),
    ]
    topics = {"products": 1, "reviews": 2, "reviews.published": 2, "ratings": 1, "offers": 1}
    strict_input, webhook = ("reviews", "reviews"), ("reviews", "/reviews")
    keyed_requests, mirrored = ("orders", "/orders", "id"), ("orders", "orders", "price")
    ACCOUNTS, PRODUCTS = ("ann", "bob", "cy"), ("fern", "ivy", "moss", "oak")
    # These products get no later reviews, which would overwrite a stale row in the changelog.
    EARLY_REVIEWS = (("elm", 1), ("yew", 2), ("yew", 5))
    LONG_TIMEOUT_S = 55 * DAY_S
    logs = {"orders": "order_log", "reviews": "reviews.published"}
    failing_requests = "auctions"
    readers = {"orders": ["billing"]}
    expiring = {"reviews": "reviews"}
    # Above the ratings, whose operators it would renumber.
    BRANCH = """reviews:by("product", "$partition")
  :aggregate { n = count(), top = max "stars" }  -- leat: allow state-without-ttl
  :into "grade_parts"
view "grades" [[ select product, sum(n) as n, max(top) as top from grade_parts group by product ]]
  { materialized = true }
query "grades" { sql = "select * from grades", merge = "select * from rows", page = "product" }
"""
    edits = {
        "longer-timeout": Edit(
            "billing",
            {'"fee", ctx.time + dur "300ms"': '"fee", ctx.time + dur "1320h"'},
            has_effects=True,
            sets_deadlines=True,
        ),
        "shorter-timeout": Edit(
            "billing", {'dur "55d"': 'dur "400ms"'}, has_effects=True, sets_deadlines=True
        ),
        "rename": Edit("billing", {':name "bills"': ':name "letters"'}, in_place=False),
        "filter": Edit(
            "reviews",
            {'reviews:by "$key"': 'reviews:where "stars > 2" :by "$key"'},
            rows="ratings",
            by_record=True,
        ),
        "branch": Edit(
            "reviews",
            {"local ratings =": f"{BRANCH}local ratings ="},
            rows="grades",
            by_record=True,
            adds_table=True,
            is_automatic=True,
        ),
        "wrong-filter": defect("reviews", {':by "$key"': f'{DEFECT} :by "$key"'}),
        "wrong-stop": defect(
            "reviews",
            {':by "$key"': f'{DEFECT} :by "$key"', "edition": "errors = { limit = 1 }, edition"},
        ),
        "column": Edit("orders", {"as cents": "as cents, max(price) as top"}, rows="revenue"),
        "view": Edit("orders", {"= 'Confirmed'": "= 'Confirmed' and price > 40"}, rows="revenue"),
        "evolve": Edit("customers", {"s.email = e": "s.last, s.email = e.type, e"}, in_place=False),
    }

    def prepare(self):
        if self.life.hosting.name != "cluster":
            # Without a majority of clocks, one that jumps ahead rightly expires idempotency keys.
            self.life.hosting.options += ["-p", "keep_results=30d"]
        self.accounts = self.table("orders/accounts", ordered=False)
        self.orders, self.revenue = self.table("orders/orders"), self.table("orders/revenue")
        self.ratings, self.products = self.table("reviews/ratings"), self.table("reviews/products")
        self.mirror("orders", "id, account, price, status", self.orders)
        self.changelog("ratings", self.ratings, lambda: "n stars")
        self.grades = self.table("reviews/grades", params="?limit=2")
        read = self.grades.read
        self.grades.read = lambda machine=None: read(machine) if self.has("branch") else []
        self.sales, self.reviews = [], []
        self.deadlines: dict[tuple[str, str], int] = {}  # when each pending one was set
        self.order_log = self.appended("order_log", "id", "type")
        self.order_hooks = self.hook("/orders", "id")
        self.review_hooks = self.hook("/reviews", "product")
        self.published = self.topic("reviews.published")
        self.events = self.topic("orders.events", self.decode_event)
        self.offers = Rows("the offers of ann", "model", list)
        if any(j.name == "listings" for j in self.deployed_jobs()):
            self.keyed_hook("/offers/", self.offers, lambda: ["price"])
        self.has_auctions = any(j.name == "auctions" for j in self.deployed_jobs())
        if self.has_auctions:
            self.lots = self.table("auctions/lots", params="?limit=2&confirmed=0")
            self.debts = self.table("auctions/debts")
            self.members = self.table("auctions/members")
            self.live_query = f"/q/auctions/leads?me={self.ACCOUNTS[0]}"
        if any(j.name == "customers" for j in self.jobs):
            self.customers = Customers(self)

    @staticmethod
    def decode_event(record) -> tuple:
        """Separates the events of clients and of each saga, which may overtake each other."""
        e = json.loads(record.value)
        if e["type"] == "Billed":
            return (e["data"]["order"], e["data"]["item"]), "Billed"
        return (e["id"], e["type"] == "Rewarded"), (e["type"], e["data"] or {})

    def command(self, name: str, params: dict, **expected):
        send = self.life.clients.command("orders", name, params, {"status": 200} | expected)
        self.unsent.append(send)
        return send

    def first_inputs(self):
        for account, cents in zip(self.ACCOUNTS, (200, 2000, 200000), strict=True):
            self.accounts.put(account, (cents, 0))
            self.events.append((account, False), ("Opened", {"cents": cents}))
            self.command("open", {"id": account, "cents": cents}, version=1)
        for product in (*self.PRODUCTS, "elm", "yew"):
            self.add_product(product)

    def add_product(self, product: str):
        self.products.put(product, (product.upper(),))
        self.produce("products", product, {"id": product, "name": product.upper()})

    def next_inputs(self):
        self.place_order(by_transfer=self.round % 2 == 0)
        if self.round % 3 == 0:
            self.reward()
        self.review(self.rng.choice(self.PRODUCTS), self.rng.randint(1, 5))
        if self.round <= len(self.EARLY_REVIEWS):
            self.review(*self.EARLY_REVIEWS[self.round - 1])
        if self.has_auctions:
            self.bid(self.rng.choice(self.PRODUCTS), self.rng.choice(self.ACCOUNTS))
            self.join()
        self.offer()
        if self.customers:
            self.customers.next_inputs()

    def offer(self):
        """Moves offers between sellers, and withdraws them. One never belongs to ann."""
        shared = ("ann", "ann", "bob", "ann", None, "bob", None)[self.round % 7]
        foreign = ("bob", None)[self.round % 2]
        for key, seller in (f"offer{self.round % 2}", shared), ("foreign", foreign):
            self.offers.put(key, (self.round,) if seller == "ann" else None)
            self.produce("offers", key, seller and {"seller": seller, "price": self.round})

    def derive(self):
        for (order, item), set_at in list(self.deadlines.items()):
            if item == "fee":
                is_long = self.has("longer-timeout", order)
            else:
                is_long = not self.has("shorter-timeout", order)
            if not is_long or self.age_s - set_at > self.LONG_TIMEOUT_S:
                del self.deadlines[order, item]
                self.events.append((order, item), "Billed")
        sales = grouped(sale for sale in self.sales if sale[1] > 40 or not self.has("view"))
        self.revenue.replace(
            {k: (len(v), sum(v), max(v))[: 2 + self.has("column")] for k, v in sales.items()}
        )
        reviews = list(enumerate(self.reviews))[self.versions["reviews"].first_record :]
        stars = grouped(r for i, r in reviews if not self.has("filter", i) or r[1] > 2)
        self.ratings.replace({k: (len(v), sum(v)) for k, v in stars.items()})
        stars = grouped(r for i, r in reviews if self.has("branch", i) and self.has("branch"))
        self.grades.replace({k: (len(v), max(v)) for k, v in stars.items()})

    def expire(self, job: str):
        super().expire(job)
        self.expired[job] = len(self.reviews)

    def bid(self, lot: str, bidder: str):
        """Bids more than the best bid. As strings, 9.50 would stay above 10.25."""
        best = self.lots.get(lot)
        amount = Decimal(best[1] if best else "8.00") + Decimal("0.75") * self.rng.randint(1, 3)
        self.lots.put(lot, (bidder, str(amount)))
        bids = defaultdict(list)
        for leader, owed in filter(None, map(self.lots.get, self.PRODUCTS)):
            bids[leader].append(Decimal(owed))
        self.debts.replace({name: (len(owed), str(sum(owed))) for name, owed in bids.items()})
        params = {"id": lot, "bidder": bidder, "amount": str(amount)}
        command = "bid" if best else "open"
        self.unsent.append(self.life.clients.command("auctions", command, params, {"status": 200}))

    def join(self):
        """Sends in turn a new name, the same name again, and none, on which the command fails."""
        name = f"n{self.round // 3}"
        params, expected = {"id": f"m{self.round}", "name": name}, {"status": 200}
        if self.round % 3 == 2:
            params, expected = {"id": params["id"]}, {"status": 500, "code": "command-failed"}
        elif self.members.get(name):
            expected = {"status": 409, "code": "not_unique", "columns": ["members.name"]}
        else:
            self.members.put(name, (params["id"],))
        self.unsent.append(self.life.clients.command("auctions", "join", params, expected))

    def reward(self) -> Callable[[], None]:
        """Returns the call that sends the command, which may be repeated at any time."""
        account, points = self.rng.choice(self.ACCOUNTS), self.rng.randint(1, 9)
        self.accounts.add(account, 0, points)
        self.events.append((account, True), ("Rewarded", {"points": points}))
        return self.command("reward", {"id": account, "points": points}, id=account)

    def place_order(self, by_transfer: bool):
        order, account = f"o{self.round}", self.rng.choice(self.ACCOUNTS)
        price = self.rng.randint(1, 99)
        params = {"account": account, "price": price, "by_transfer": by_transfer}
        if by_transfer:
            outcome = "Expired"
        elif self.accounts.get(account)[0] < price:
            outcome = "Refused"
            self.events.append((account, False), ("Declined", {"order": order}))
        else:
            outcome = "Confirmed"
            self.events.append((account, False), ("Charged", {"order": order, "cents": -price}))
            self.accounts.add(account, -price, 0)
            self.sales.append((account, price))
        for status, data in (("Placed", params), (outcome, {})):
            self.orders.put(order, (account, price, status))
            self.events.append((order, False), (status, data))
            self.order_log.append(order, status)
            self.order_hooks.append(order, {"id": order, "type": status})
        self.events.append((order, "invoice"), "Billed")
        self.deadlines[order, "fee" if by_transfer else "statement"] = self.age_s
        self.derive()
        self.command("place", {"id": order, **params}, version=1)

    def review(self, product: str, stars: int):
        review = {"id": self.round, "product": product, "stars": stars}
        self.expect_review(review)
        self.produce("reviews", product, review)

    def expect_review(self, review: dict):
        self.reviews.append((review["product"], review["stars"]))
        self.derive()
        self.published.append(review["product"], review)
        self.review_hooks.append(review["product"], review)


class Grid(Service):
    name = "grid"
    jobs = [
        job("usage", "avro protobuf msgpack window stream-join webhook reply append shards"),
        job(
            "fleet",
            "msgpack json-schema protobuf text bytes dedupe changelog view mirror every "
            "webhook keyed-webhook",
        ),
    ]
    FAULT_FORMATS = ("msgpack", "json-schema", "protobuf", "text", "bytes")
    topics = {"readings": 2, "receipts": 2, "sites": 1, "faults.by-site": 1}
    topics |= dict.fromkeys(("bills", "bills.sent", "losses", "peaks", "tickets", "pager"), 1)
    topics |= {f"faults.{name}": 1 for name in FAULT_FORMATS}
    partitioner = staticmethod(formats.crc32)
    strict_input, webhook = ("usage", "readings"), ("usage", "/bills")
    keyed_requests, mirrored = ("usage", "/bills", "meter"), ("fleet", "faults_by_site", "n")
    METERS = ("m1", "m4")  # one in each partition
    START_MS, ROUND_MS, WINDOW_MS = 1_700_000_040_000, 20_000, 60_000
    READING = [("meter", "string"), ("seq", "long"), ("wh", "long"), ("at", "long")]
    logs = {"usage": "bills bills.sent losses peaks", "fleet": "tickets pager"}
    edits = {
        "longer-timeout": Edit("usage", {'{ "0s", "2s" }': '{ "0s", "5s" }'}, in_place=False),
        "shorter-timeout": Edit("fleet", {'"30d"': '"10d"'}, in_place=False),
        "filter": Edit("usage", {'"wh > 70"': '"wh > 40"'}, has_effects=True),
        "column": Edit("fleet", {"as n from": "as n, max(code) as worst from"}, rows="by_site"),
        "view": Edit("fleet", {"(meter) group": "(meter) where code > 50 group"}, rows="by_site"),
        "rename": Edit("fleet", {'view "by_site"': 'view "per_site"', "m by_site": "m per_site"}),
        "wrong-filter": defect("fleet", {"faults:into(": f"faults{DEFECT} :into("}),
    }
    SCHEMAS = {
        "readings": (
            "AVRO",
            json.dumps(
                {
                    "type": "record",
                    "name": "Reading",
                    "fields": [{"name": name, "type": kind} for name, kind in READING],
                }
            ),
        ),
        "faults.json-schema": ("JSON", '{"type": "object", "required": ["id", "meter", "code"]}'),
        "faults.protobuf": (
            "PROTOBUF",
            'syntax = "proto3"; message Fault { int64 id = 1; string meter = 2; int64 code = 3; }',
        ),
    }

    def prepare(self):
        self.minutes, self.faults = self.table("usage/minutes"), self.table("fleet/faults")
        self.by_site = self.table("fleet/by_site", ordered=False)
        self.mirror("faults_by_site", lambda: ", ".join(["site", *self.counts()]), self.by_site)
        self.view_readers["fleet"] = [
            self.changelog("faults.by-site", self.by_site, lambda: " ".join(self.counts())),
            self.keyed_hook("/sites/", self.by_site, self.counts),
        ]
        self.table("fleet/heartbeat").put(1, (1,))
        self.bills = self.topic("bills", lambda r: (r.key.decode(), r.value[5:]))
        self.bill_hooks = self.hook("/bills", "meter")
        self.sent = self.topic("bills.sent", lambda r: (r.key.decode(), as_json(r)[1]["request"]))
        self.sent.place = "receiver"
        self.losses, self.peaks = self.topic("losses", as_bytes), self.topic("peaks", as_bytes)
        self.loss_log = self.appended("losses", "meter", "seq || ':' || loss")
        self.tickets = self.topic("tickets", lambda r: (r.key.decode(), json.loads(r.value[5:])))
        self.pager = self.topic("pager", as_bytes)
        self.sites, self.codes, self.ids = {}, [], {}

    def counts(self) -> list[str]:
        return ["n", "worst"] if self.has("column") else ["n"]

    def first_inputs(self):
        for topic, (kind, text) in self.SCHEMAS.items():
            path, body = f"/subjects/{topic}-value/versions", {"schemaType": kind, "schema": text}
            reply = self.life.wait("progress", lambda: self.life.clients.registry(path, body))
            self.ids[topic] = reply["id"]

    def next_inputs(self):
        at = self.START_MS + self.round * self.ROUND_MS + 500
        for meter in self.METERS:
            self.measure(meter, at)
        self.report_fault(self.rng.choice(self.METERS))
        if self.round % 4 == 1:
            meter, site = self.rng.choice(self.METERS), self.rng.choice(("north", "south"))
            self.sites[meter] = site
            self.produce("sites", meter, {"meter": meter, "site": site})
        self.derive()

    def derive(self):
        codes = grouped(
            (self.sites[meter], code)
            for meter, code in self.codes
            if meter in self.sites and (code > 50 or not self.has("view"))
        )
        self.by_site.replace({k: (len(v), max(v))[: len(self.counts())] for k, v in codes.items()})

    def measure(self, meter: str, at: int):
        wh, loss, start = self.rng.randint(10, 99), self.rng.randint(0, 9), at - at % self.WINDOW_MS
        n, total, peak = self.minutes.get(f"{meter}@{start}") or (0, 0, 0)
        self.minutes.put(f"{meter}@{start}", (n + 1, total + wh, max(peak, wh)))
        if n == 0 and (ended := self.minutes.get(f"{meter}@{start - self.WINDOW_MS}")):
            bill = {"meter": meter, "n": ended[0], "wh": ended[1]}
            self.bills.append(meter, formats.avro(*bill.values()))
            self.bill_hooks.append(meter, bill)
            self.sent.append(meter, bill)
        self.losses.append(
            meter, formats.msgpack({"meter": meter, "seq": self.round, "loss": loss})
        )
        self.loss_log.append(meter, f"{self.round}:{loss}")
        if wh > (40 if self.has("filter") else 70):
            self.peaks.append(meter, formats.protobuf(meter, wh))
        reading = formats.avro(meter, self.round, wh, at)
        self.produce("readings", meter, formats.framed(self.ids["readings"], reading))
        self.produce("receipts", meter, formats.protobuf(meter, wh - loss, at + 1000))

    def report_fault(self, meter: str):
        """Sends a fault in one format, or in two, of which the job drops the second."""
        fault = {"id": self.round, "meter": meter, "code": self.rng.randint(1, 99)}
        self.faults.put(self.round, (meter, fault["code"]))
        self.codes.append((meter, fault["code"]))
        self.tickets.append(str(self.round), fault)
        self.pager.append(str(self.round), f"{meter} {fault['code']}".encode())
        encoded = {
            "text": " ".join(map(str, fault.values())).encode(),
            "bytes": struct.pack(">IBB", self.round, int(meter[1:]), fault["code"]),
            "msgpack": formats.msgpack(fault),
            "json-schema": json.dumps(fault).encode(),
            "protobuf": b"\0" + formats.protobuf(*fault.values()),  # the first message
        }
        for name in self.rng.sample(self.FAULT_FORMATS, self.rng.choice((1, 1, 2))):
            topic, value = f"faults.{name}", encoded[name]
            value = formats.framed(self.ids[topic], value) if topic in self.ids else value
            self.produce(topic, meter, value)


class Depot(Service):
    name = "depot"
    jobs = [
        job("stock", "cdc debezium aggregate view table-join mirror"),
        job("relay", "postgres-outbox routing append"),
        job("carriers", "json aggregate webhook shards"),
        job("scanners", "sqlite-outbox bytes aggregate"),
    ]
    topics = {"erp.suppliers": 1, "depot.outbound": 2, "depot.inbound": 1, "scans": 1}
    strict_input, webhook = ("stock", "erp.suppliers"), ("carriers", "/parcels")
    keyed_requests, mirrored = ("carriers", "/parcels", "parcel"), ("stock", "items", "units")
    OUTBOX = "id text, aggregatetype text, aggregateid text, type text"
    INSERT = "insert into outbox (id, aggregatetype, aggregateid, type, payload) values "
    logs = {"relay": "depot.inbound depot.outbound dispatch_log", "scanners": "scans"}
    edits = {
        "longer-timeout": Edit("stock", {'"200ms"': '"700ms"'}),
        "filter": Edit(
            "carriers",
            {'parcels:by "': 'parcels:where "grams > 300" :by "'},
            rows="weights",
            by_record=True,
        ),
        "column": Edit("stock", {'"units" }': '"units", widest = max "units" }'}, False, "items"),
        "view": Edit("stock", {"units < 30": "units < 60"}, rows="low"),
        "rename": Edit("stock", {'view "labels"': 'view "tags"', "from labels": "from tags"}),
        "outbox-filter": Edit(
            "relay", {"events:postgres": 'events:where "n >= 0" :postgres'}, is_automatic=True
        ),
        "scan-filter": Edit(
            "scanners",
            {'scans:by "gate"': 'scans:where "n % 3 > 0" :by "gate"'},
            has_effects=True,
            by_record=True,
            is_automatic=True,
        ),
        "wrong-filter": defect("stock", {':by        "item"': f'{DEFECT} :by "item"'}),
    }
    deleting_outboxes = ("scanners",)

    def prepare(self):
        self.life.app.sql(
            "create table bins (id int primary key, item text, supplier int, units int);"
            f"create table outbox (seq bigserial primary key, {self.OUTBOX}, payload jsonb)"
        )
        self.bins, self.items = self.table("stock/bins"), self.table("stock/items")
        self.labels = self.table("stock/labels", ordered=False)
        self.weights, self.parcel_hooks = (
            self.table("carriers/weights"),
            self.hook("/parcels", "parcel"),
        )
        columns = "item, bins, units"
        self.mirror("items", lambda: columns + ", widest" * self.has("column"), self.items)
        self.low = self.mirror("low", "id, units")
        self.dispatched = self.appended("dispatch_log", "parcel", "n")
        self.routed = {kind: self.topic(f"depot.{kind}") for kind in ("inbound", "outbound")}
        self.stock, self.suppliers, self.parcels = {}, {}, []
        self.lost_rounds: set[int] = set()  # whose outbound parcel never reaches the carriers
        self.scanners = None
        if "sqlite-outbox" in self.features_on(self.life.hosting):
            self.scanners = self.life.folder / "scanners.db"
            self.life.hosting.options += ["-p", f"scans={self.scanners}"]
            self.gates, self.scans = self.table("scanners/gates"), self.topic("scans", as_bytes)
            self.sqlite("pragma journal_mode = wal")
            layout = f"seq integer primary key autoincrement, {self.OUTBOX}, payload text"
            self.sqlite(f"create table outbox ({layout})")

    def sqlite(self, sql: str) -> list[tuple]:
        try:
            with closing(sqlite3.connect(self.scanners, timeout=1)) as db, db:
                return db.execute(sql).fetchall()
        except sqlite3.OperationalError as e:  # a paused server may hold the lock
            raise Unavailable(f"SQLite: {e}") from None

    def next_inputs(self):
        statements = f"{self.change_bin()}; {self.dispatch('outbound')}; {self.dispatch('inbound')}"
        self.unsent.append(lambda: self.life.app.sql(statements))
        self.derive()
        if self.round % 2:
            self.rename_supplier(self.rng.randint(1, 3))
        self.derive_labels()
        if self.scanners:
            gate, n = self.rng.choice(("east", "west")), self.round
            if n % 3 or not self.has("scan-filter"):
                self.gates.add(gate, 1)
            self.scans.append(gate, str(n).encode())
            row = f"""('{n}', 'scan', '{gate}', 'Scanned', '{{"n": {n}}}')"""
            self.unsent.append(lambda: self.sqlite(self.INSERT + row))

    def allow_lost_rows(self, job: str):
        last = self.round - bool(self.unsent)  # the last round whose rows are all inserted
        if job == "scanners":
            kept = {row[0] for row in self.sqlite("select id from outbox")}
            self.scans.drop_missing(lambda _, n: int(n) <= last and n.decode() not in kept)
        if job != "relay":
            return
        kept = {row[0] for row in self.life.app.sql("select id from outbox")}

        def is_deleted(parcel: str, n: int) -> bool:
            return n <= last and f"{parcel[:-1]}{n}" not in kept

        self.dispatched.drop_missing(is_deleted)
        self.routed["inbound"].drop_missing(lambda parcel, v: is_deleted(parcel, v["n"]))
        lost = self.routed["outbound"].drop_missing(lambda parcel, v: is_deleted(parcel, v["n"]))
        self.lost_rounds |= {v["n"] for v in lost}
        self.parcel_hooks.drop_missing(lambda _, v: v["n"] in self.lost_rounds)
        self.derive()

    def derive_labels(self):
        self.labels.replace(
            {
                number: (item, self.suppliers[supplier])
                for number, (item, supplier, _) in self.stock.items()
                if supplier in self.suppliers
            }
        )

    def expect_snapshot(self, is_empty: bool):
        """Follows DDL, whose changes of `bins` need not arrive in the order of the writes."""
        for output in self.outputs:
            if output.name in ("query stock/items", "mirror items"):
                output.is_redefined = True
        if is_empty:
            self.stock.clear()
            self.bins.replace({})
            self.derive()
            self.derive_labels()

    def replace_bins(self, ids: range, rows: dict):
        """Follows DDL or a write after which the partition for `ids` contributes these rows."""
        self.expect_snapshot(is_empty=False)
        self.stock = {n: row for n, row in self.stock.items() if n not in ids} | rows
        self.bins.replace(self.stock)
        self.derive()
        self.derive_labels()

    def change_bin(self) -> str:
        number = self.rng.randint(1, 8)
        if number in self.stock and self.rng.random() < 0.25:
            del self.stock[number]
            sql = f"delete from bins where id = {number}"
        else:
            row = (self.rng.choice(("bolt", "nut", "pin")), *map(self.rng.randint, (1, 0), (3, 99)))
            self.stock[number] = row
            sql = (
                f"insert into bins values {(number, *row)} "
                f"on conflict (id) do update set (item, supplier, units) = {row}"
            )
        self.bins.replace(self.stock)
        return sql

    def derive(self):
        items = grouped((item, units) for item, _, units in self.stock.values())
        self.items.replace(
            {k: (len(v), sum(v), max(v))[: 2 + self.has("column")] for k, v in items.items()}
        )
        limit = 60 if self.has("view") else 30
        self.low.replace({n: (units,) for n, (_, _, units) in self.stock.items() if units < limit})
        grams = grouped(
            (parcel, weight)
            for i, (parcel, weight, n) in enumerate(self.parcels)
            if (not self.has("filter", i) or weight > 300) and n not in self.lost_rounds
        )
        self.weights.replace({k: (len(v), sum(v)) for k, v in grams.items()})

    def dispatch(self, kind: str) -> str:
        parcel = f"{kind}{self.rng.randint(1, 4)}"
        payload = {"n": self.round, "grams": self.rng.randint(1, 999)}
        self.routed[kind].append(parcel, {"aggregatetype": kind, "parcel": parcel, **payload})
        self.dispatched.append(parcel, self.round)
        if kind == "outbound":
            self.parcels.append((parcel, payload["grams"], self.round))
            self.parcel_hooks.append(parcel, {"parcel": parcel, "n": self.round})
        return self.INSERT + str(
            (f"{kind}{self.round}", kind, parcel, "Moved", json.dumps(payload))
        )

    def rename_supplier(self, number: int):
        op, self.suppliers[number] = "u" if number in self.suppliers else "c", f"name{self.round}"
        change = {"op": op, "after": {"id": number, "name": self.suppliers[number]}}
        self.produce("erp.suppliers", json.dumps({"id": number}), change)


SERVICES = {s.name: s for s in (Shop, Grid, Depot)}
