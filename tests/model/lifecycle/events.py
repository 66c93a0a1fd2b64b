# SPDX-License-Identifier: Apache-2.0
"""The events of a life. To add one, write a class and list it in `EVENTS` of plans.py."""

import json
import random
from contextlib import suppress
from dataclasses import dataclass

from tests.e2e.cluster.namespaced_cluster import ip
from tests.model.lifecycle.hostings import External, ThreeNodes
from tests.model.lifecycle.machines import DAY_S, SERVICES, Unavailable
from tests.model.lifecycle.oracle import Violation
from tests.support.webhook_receiver import DROP, new_secret


class Event:
    """Subclasses are dataclasses, whose fields are all that the seed has chosen."""

    needs: frozenset[str] = frozenset()  # features of the service, and capabilities of the binary
    # What it disturbs. Events overlap only if their subjects differ, and neither is "everything".
    subject = "everything"
    weight = 1
    turn = 1  # overlapping events begin in this order, and end in the opposite one
    is_first = False  # whether it can only be the first event of a life
    # "numbered" or "automatic" if it deploys such code, and "moving" if it turns one into the other
    versions = ""

    @classmethod
    def draw_for(cls, rng: random.Random, service, hosting) -> Event | None:
        return cls.draw(rng, hosting)

    @classmethod
    def draw(cls, rng: random.Random, hosting) -> Event | None:
        """Returns None if the event cannot happen to this kind of hosting."""
        return cls()

    def needs_edition_4(self, hosting) -> list[str]:
        """Returns the jobs that must declare edition 4 from the start of the life."""
        return []

    def expired_input(self, service) -> str | None:
        """Returns the job whose input it lets expire."""

    def reread_input(self, hosting) -> str | None:
        """Returns the job that it makes read all its input again."""

    def prepare(self, life):
        """Runs while the service is healthy and the load rests."""

    def begin(self, life):
        """Starts the fault, under load, and adds what it excuses to life.sick and life.outages."""

    def check(self, life):
        """Checks what leat reports while the fault lasts."""

    def end(self, life):
        """Removes the fault."""

    def afterwards(self, life):
        """Runs once the service is healthy again."""


# --- machines ---


@dataclass
class MachineFault(Event):
    role: str
    subject, weight = "machine", 2

    @classmethod
    def draw(cls, rng, hosting):
        roles = ["leader"] * 3 + ["follower"] * (hosting.size > 1)
        return cls(rng.choice(roles + ["broker"] * issubclass(hosting, External)))

    def prepare(self, life):
        self.machine = life.choose(self.role)

    def begin(self, life):
        life.note(f"the {self.role} is {self.machine}")
        life.sick.add(self.machine)
        if life.hosting.size == 1 or self.role == "broker":
            life.outages.add("service")
        self.inflict(life, self.machine)

    def check(self, life):
        if isinstance(life.hosting, ThreeNodes):
            life.await_problem("under-replicated", "node-stalled", "disk-full", "disk-failing")

    def end(self, life):
        self.cure(life, self.machine)


class Kill(MachineFault):
    def inflict(self, life, m):
        m.kill()

    def cure(self, life, m):
        life.hosting.start(m)


class Pause(MachineFault):
    def inflict(self, life, m):
        m.pause()

    def cure(self, life, m):
        m.resume()


class Partition(MachineFault):
    """The machine loses the other machines, PostgreSQL and the receiver, but not the clients."""

    def inflict(self, life, m):
        others = [other.host for other in life.hosting.machines if other is not m]
        links = [(host, m.host) for host in (*others, SERVICES)] + [(m.host, h) for h in others]
        self.rules = [f"from {a} to {b} blackhole" for a, b in links]
        ip(*(f"rule add {rule}" for rule in self.rules))
        life.stack.callback(self.cure, life, m)

    def cure(self, life, m):
        rules, self.rules = self.rules, []
        ip(*(f"rule delete {rule}" for rule in rules))


class HangingDisk(MachineFault):
    def inflict(self, life, m):
        m.hang_disk(True)

    def cure(self, life, m):
        m.hang_disk(False)


class FullDisk(MachineFault):
    def inflict(self, life, m):
        m.fill_disk()

    def check(self, life):
        if self.role != "broker":
            # A former owner deletes its WALs, which frees enough space for this load.
            life.await_problem(on=life.hosting.nodes, sustain=self.machine.fill_disk)

    def cure(self, life, m):
        m.free_disk()


@dataclass
class RestartAll(Event):
    """All machines lose power at once. The node with that role is favoured in the election."""

    role: str
    subject = "machine"

    @classmethod
    def draw(cls, rng, hosting):
        return cls(rng.choice(["leader", "follower"][: hosting.size]))

    def prepare(self, life):
        self.machine = life.choose(self.role)

    def begin(self, life):
        for m in life.hosting.machines:
            m.pause()
        for m in life.hosting.machines:
            m.kill()
        self.while_down(life)
        life.hosting.start_all(self.machine)

    def while_down(self, life):
        pass


@dataclass
class WrongClock(Event):
    role: str
    offset_s: int
    subject, weight = "machine", 2

    @classmethod
    def draw(cls, rng, hosting):
        role = rng.choice(["leader", "follower"][: hosting.size])
        return cls(role, rng.choice((8 * DAY_S, 8 * DAY_S, 1800, -1800)))

    def prepare(self, life):
        self.machine = life.choose(self.role)

    def begin(self, life):
        life.sick.add(self.machine)
        self.machine.set_clock(self.offset_s)
        if not isinstance(life.hosting, ThreeNodes):  # only a majority can tell which is right
            life.outages.add("service")
        elif self.role == "follower":
            with suppress(Unavailable):  # leat may refuse
                life.hosting.hand_over(self.machine, life.clients)

    def check(self, life):
        if isinstance(life.hosting, ThreeNodes) and "clock-skew" in life.capabilities:
            life.await_problem("clock-skew")

    def end(self, life):
        self.machine.set_clock(0)


# --- records ---


def await_parked(life, job: str) -> str:
    """Waits until exactly one record of the job has failed and is reported. Returns its id."""

    def find():
        items = life.clients.reads.attempt(
            lambda m, seconds: life.clients.get(m, f"/v1/parked?job={job}&state=final", seconds)
        )["items"]
        if len(items) > 1:
            raise Violation("correct", f"one record is bad, but these are parked: {items}")
        if not items:
            raise Unavailable(f"job {job} has parked nothing")
        return items[0]["id"]

    found = life.wait("status", find)
    life.await_problem("parked")
    return found


def decide(life, job: str, record: str, action: str, **fields):
    """Retries, edits or skips a parked record, and repeats that until it is no longer parked."""
    body = {"job": job, "id": record, "do": action, **fields}

    def send(m, seconds):
        life.operator.remember(m, body)
        response = life.clients.request(m, "/v1/parked/decisions", seconds, body)
        items = life.clients.get(m, f"/v1/parked?job={job}&state=final", seconds)["items"]
        if any(item["id"] == record for item in items):
            raise Unavailable(f"{body} leaves the record parked: {response}")

    life.wait("progress", lambda: life.clients.reads.attempt(send))


class RecordFault(Event):
    """A record is parked, and the operator decides about it once all other faults have ended."""

    subject, turn = "records", 0  # its repair needs a working service

    def begin(self, life):
        with life.model() as service:
            self.job = self.send(life, service)

    def check(self, life):
        if "service" not in life.outages:
            await_parked(life, self.job)

    def end(self, life):
        life.sick.clear()
        life.outages.clear()
        self.resolve(life, await_parked(life, self.job))


@dataclass
class Undecodable(RecordFault):
    def send(self, life, service):
        job, topic = service.strict_input
        service.produce(topic, "stray", b"\xff not a record")
        return job

    def resolve(self, life, record):
        decide(life, self.job, record, "skip", reason="not ours")


@dataclass
class InvalidReview(RecordFault):
    """A review fails, and blocks a second one of its product."""

    action: str
    needs, weight = frozenset({"validation"}), 3

    @classmethod
    def draw(cls, rng, hosting):
        return cls(rng.choice(("retry", "edit", "skip")))

    def prepare(self, life):
        self.product = f"new{life.service.round}"
        if self.action != "retry":
            self.add_product(life)

    def add_product(self, life):
        with life.model() as shop:
            shop.add_product(self.product)
        life.rest()

    def send(self, life, shop):
        self.first = {"id": 1, "product": self.product, "stars": 4}
        self.second = self.first | {"id": 2, "stars": 2}
        is_valid = self.action == "retry"  # but its product is unknown
        shop.produce("reviews", self.product, self.first | ({} if is_valid else {"stars": 44}))
        shop.produce("reviews", self.product, self.second)
        return "reviews"

    def resolve(self, life, record):
        if self.action == "retry":
            self.add_product(life)
        with life.model() as shop:
            for review in [self.first, self.second][self.action == "skip" :]:
                shop.expect_review(review)
        fields = {"edit": {"value": json.dumps(self.first)}, "skip": {"reason": "spam"}}
        decide(life, self.job, record, self.action, **fields.get(self.action, {}))


@dataclass
class MassDeletion(Event):
    """Most bytes of a job's database are deleted, and every copy of it shrinks."""

    needs, subject = frozenset({"validation"}), "space"
    PRODUCTS = tuple(f"bulky{i}" for i in range(24))

    def prepare(self, life):
        with life.model() as shop:
            for key in self.PRODUCTS:
                shop.products.put(key, ("x" * 100,))  # the query cuts the name
                shop.produce("products", key, {"id": key, "name": "x" * 500_000})
        life.rest()

    def begin(self, life):
        with life.model() as shop:
            for key in self.PRODUCTS:
                shop.products.put(key, None)
                shop.produce("products", key, None)

    def afterwards(self, life):
        def check():
            for path in (p for m in life.hosting.nodes for p in m.data.glob("jobs/reviews/**/*")):
                with suppress(FileNotFoundError):
                    if path.suffix in (".db", ".standby") and path.stat().st_size > 10**7:
                        raise Unavailable(f"{path} has not shrunk")

        if "shrinking" in life.first_capabilities:
            life.wait("progress", check)


# --- the receiver ---


@dataclass
class FailingReceiver(Event):
    how: str
    subject, weight = "receiver", 2

    @classmethod
    def draw(cls, rng, hosting):
        return cls(rng.choice(("down", "503", "drops")))

    def begin(self, life):
        life.outages.add("receiver")
        if self.how == "down":
            life.partner.stop()
        else:
            life.partner.failure = lambda request: DROP if self.how == "drops" else 503

    def end(self, life):
        life.partner.failure = lambda request: None
        if self.how == "down":
            life.partner.start()


@dataclass
class RejectedDelivery(Event):
    """The receiver rejects one delivery, which the operator retries."""

    subject, turn = "records", 0

    def begin(self, life):
        self.job, path = life.service.webhook
        chosen = {}

        def reject_one(request):
            is_chosen = request.path == path and chosen.setdefault(path, request.id) == request.id
            return 422 if is_chosen else None

        life.outages.add("receiver")
        life.partner.rejection = reject_one

    def end(self, life):
        life.sick.clear()
        record = await_parked(life, self.job)
        life.partner.rejection = lambda request: None
        decide(life, self.job, record, "retry")


# --- secrets ---


@dataclass
class RotateWebhookSecret(Event):
    def write(self, life, *secrets):
        for m in life.hosting.nodes:
            m.write("partner.whsec", "".join(f"{secret}\n" for secret in secrets))

    def begin(self, life):
        self.new = new_secret()
        self.write(life, life.partner.secret, self.new)

    def end(self, life):
        life.partner.secret = self.new
        self.write(life, self.new)


@dataclass
class RotateToken(Event):
    """The caller stays the same, so a command is not executed again with the new secret."""

    needs = frozenset({"token-rotation"})

    def prepare(self, life):
        self.old, self.repeat = life.clients.token, None
        if "entity" in life.service.features_on(life.hosting):
            with life.model() as shop:
                self.repeat = shop.reward()
            life.check_outputs()

    def begin(self, life):
        def rotate():
            try:
                return life.hosting.token("rotate", life.token_name)
            except (Unavailable, AssertionError) as refusal:  # the latter with a file of tokens
                if "`leat token end-overlap` first" not in str(refusal):
                    raise
                life.hosting.token("end-overlap", life.token_name)
                raise Unavailable("an earlier overlap has been ended") from None

        life.clients.token_is_known = False
        life.use_token(life.wait("login", rotate))

    def afterwards(self, life):
        if self.repeat:
            life.wait("progress", self.repeat)
            life.check_outputs()


@dataclass
class RevokeToken(Event):
    """No node keeps accepting a removed token, not even a sick one."""

    subject = "secrets"

    def prepare(self, life):
        def add():
            self.name = f"guest{life.rng.getrandbits(32)}"
            return life.hosting.token("add", self.name, "--query", "*")

        self.login = {"Authorization": f"Bearer {life.wait('progress', add)}"}

    def check(self, life):
        if "service" not in life.outages:
            self.afterwards(life)

    def afterwards(self, life):
        def remove():
            if self.name in life.hosting.token("list", on=life.healthy()[0]):
                life.hosting.token("remove", self.name, "--yes", on=life.healthy()[0])

        def check_refused(m):
            try:
                status = m.request(path, self.login, 10).status
            except Unavailable:
                return
            # A leader that is cut off serves until its lease ends, and a file is read with a delay.
            if status == 200 and isinstance(life.hosting, ThreeNodes) and m not in life.sick:
                raise Violation("login", f"{m} has accepted a token after its removal")
            if status == 200:
                raise Unavailable(f"{m} accepts a removed token")

        table = next(o for o in life.service.outputs if o.place == "table")
        path = "/q/" + table.name.removeprefix("query ")
        life.wait("progress", remove)
        for m in life.hosting.nodes:
            life.wait("login", lambda: check_refused(m))


@dataclass
class RotatePeerSecret(Event):
    """Three rolling restarts: accept the new secret, offer it, and drop the old one."""

    needs = frozenset({"peer-secrets"})

    @classmethod
    def draw(cls, rng, hosting):
        return cls() if hosting.size > 1 else None

    def begin(self, life):
        hosting = life.hosting
        old, new = hosting.secret, hosting.new_secret()
        for secrets in ((old, new), (new, old), (new,)):
            for m in hosting.nodes:
                m.write("secret", "".join(f"{secret}\n" for secret in secrets))
                life.operator.restart(m)
                life.traffic(1)
                life.wait("progress", lambda: life.check_answers(m))
                life.wait("progress", hosting.check_redundancy)
        hosting.secret = new
