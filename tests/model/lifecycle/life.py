# SPDX-License-Identifier: Apache-2.0
"""Runs one life: a service on a hosting, under a light load, through episodes of events.

    begin the events ─► load ─► check what is promised during them ─► end them ─► load ─► check all

The load runs on its own thread, so faults hit it in the middle of requests. It rests while outputs
are compared. Every check waits for a condition, and the operator works in the meantime.
"""

import random
import threading
import time
from collections.abc import Callable, Iterator
from concurrent import futures
from contextlib import ExitStack, contextmanager, suppress
from itertools import count
from pathlib import Path

from tests.model.lifecycle.clients import Clients
from tests.model.lifecycle.machines import SERVICES, Machine, Site, Unavailable
from tests.model.lifecycle.on_call import Operator
from tests.model.lifecycle.oracle import Behind, Log, Violation
from tests.model.lifecycle.partner import Partner

ROUND_PAUSE_S, POLL_S = 0.1, 0.25
# An outage that nothing is promised to survive lasts this long. No check depends on it.
OUTAGE_S = 2
DATABASES = count()


class Load:
    """Sends the service's inputs in order, each until it is acknowledged."""

    def __init__(self, service):
        self.service = service
        self.lock = threading.Lock()  # held while the model changes
        self.rounds_left = 0  # the load rests at 0
        self.error: Exception | None = None
        self.last_failure = ""
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def run(self):
        unsent = self.service.unsent
        try:
            while not self.stopping.wait(ROUND_PAUSE_S):
                with self.lock:
                    if self.rounds_left and not unsent:
                        self.rounds_left -= 1
                        self.service.round += 1
                        self.service.next_inputs()
                try:
                    while unsent:
                        unsent[0]()
                        unsent.popleft()
                except Unavailable as e:
                    self.last_failure = str(e)
        except Exception as e:
            self.error = e

    def allow(self, rounds: int):
        with self.lock:
            self.rounds_left = rounds

    def check_done(self):
        with self.lock:
            if self.rounds_left or self.service.unsent:
                raise Unavailable(f"an input is not acknowledged: {self.last_failure}")

    def stop(self):
        self.stopping.set()


class Life:
    def __init__(self, site: Site, plan, folder: Path, stack: ExitStack, options):
        self.site, self.folder, self.stack, self.options = site, folder, stack, options
        self.limit_s, self.capabilities = options.limit, options.capabilities
        self.first_capabilities = options.capabilities  # which stay the same in an upgrade
        self.verbose, self.started, self.journal = options.verbose, time.monotonic(), []
        self.rng = random.Random(f"{plan.seed} choices")
        self.is_short_of_memory = plan.seed % 4 == 3
        self.app, self.bi = self.database(), self.database()
        self.partner = stack.enter_context(Partner(site))
        self.hosting = plan.hosting(site, folder, stack)
        self.clients = Clients(self.hosting)
        self.service = plan.service(self, random.Random(f"{plan.seed} load"))
        self.load, self.operator = Load(self.service), Operator(self)
        events = [event for episode in plan.episodes for event in episode.values()]
        self.in_edition_4 = {job for e in events for job in e.needs_edition_4(self.hosting)}
        for job in self.service.jobs if plan.is_automatic else ():
            self.service.versions[job.name].is_automatic = True
        self.sick: set[Machine] = set()  # the machines that need not serve
        self.outages: set[str] = set()  # "service", or the places whose outputs may stall
        self.active: list = []  # the events of the current episode

    def note(self, text: str):
        self.journal.append(f"{time.monotonic() - self.started:6.1f} s  {text}")
        if self.verbose:
            print(self.journal[-1], flush=True)

    def database(self):
        name, admin = f"life{next(DATABASES)}", self.site.postgres.admin
        session = self.site.postgres.database(name)

        def drop():
            session.close()
            sessions = f"from pg_stat_activity where datname = '{name}'"
            admin.sql(f"select pg_terminate_backend(pid, 60000) {sessions}")
            admin.sql(f"drop database {name} with (force)")

        self.stack.callback(drop)
        return session

    def start(self):
        app, bi = (s.url.replace("127.0.0.1", SERVICES) for s in (self.app, self.bi))
        partner = {"http": self.partner.url, "ca": f"{self.site.tls}/ca.pem"}
        partner |= {"secret_file": "partner.whsec", "retry": ["300ms"] * 3 + ["2s"] * 12}
        bi = {"postgres": bi} | ({"verify": "3s"} if "drift" in self.capabilities else {})
        self.service.prepare()
        if self.is_short_of_memory and "memory-budget" in self.first_capabilities:
            self.hosting.memory = "16MiB"  # less than the program needs, so all shares are minimal
        self.hosting.install(self.service, {"partner": partner, "bi": bi})
        for m in self.hosting.nodes:
            m.env["APP"] = app
            m.write("partner.whsec", self.partner.secret + "\n")
        for job, version in [(j.name, self.service.versions[j.name]) for j in self.service.jobs]:
            if job in self.in_edition_4 or version.is_automatic:
                self.operator.save(job, version)
        self.hosting.boot(self)
        names = (f"app{n}" for n in count())  # an attempt that fails may have taken its name

        def add_token():
            self.token_name = next(names)
            self.use_token(self.hosting.token("add", self.token_name, "--admin"))

        self.wait("progress", add_token)
        self.service.first_inputs()
        self.stack.callback(self.stop)
        self.load.thread.start()
        self.check_all()
        self.traffic(4)
        self.check_all()
        self.note("the service runs")

    def stop(self):
        self.load.stop()
        for m in self.hosting.machines:
            m.kill()
        self.load.thread.join()
        self.clients.close()

    def use_token(self, token: str):
        """Gives the clients a token, once every node accepts it."""
        login = {"Authorization": f"Bearer {token}"}

        def check(m: Machine):
            if (response := m.request("/v1/status", login, 10)).status != 200:
                raise Unavailable(f"{m} does not accept a new token: {response}")

        for m in self.healthy():
            self.wait("login", lambda: check(m))
        self.clients.token, self.clients.token_is_known = token, True

    # --- waiting ---

    def wait(self, invariant: str, attempt: Callable):
        """Returns the result of the first attempt that does not raise Unavailable."""
        deadline = time.monotonic() + self.limit_s
        for tries in count():
            if self.load.error:
                raise self.load.error
            try:
                return attempt()
            except Unavailable as e:
                if time.monotonic() > deadline:
                    broken = getattr(e, "invariant", None) or invariant
                    raise Violation(broken, f"after {self.limit_s} s, {e}") from None
            if self.operator.work(reads_status=tries % 8 == 7):
                deadline = time.monotonic() + self.limit_s
            time.sleep(POLL_S)

    def traffic(self, rounds: int):
        """Sends some rounds, and rests. During an outage of the service, it only tries to."""
        self.load.allow(rounds)
        if "service" in self.outages:
            time.sleep(OUTAGE_S)
        else:
            self.wait("progress", self.load.check_done)

    def rest(self):
        """Stops the load, and waits until the jobs have processed all of it."""
        self.load.allow(0)
        self.check_outputs()

    @contextmanager
    def model(self) -> Iterator:
        """Lets an event generate inputs between two rounds."""
        with self.load.lock:
            yield self.service

    # --- checks ---

    def healthy(self) -> list[Machine]:
        return [m for m in self.hosting.nodes if m not in self.sick]

    def check_outputs(self):
        self.wait("progress", self.load.check_done)
        # After a change, a lost or repeated effect comes before the wrong rows that it causes.
        outputs = self.service.outputs
        for output in sorted(outputs, key=lambda o: not (o.is_changing and isinstance(o, Log))):
            if output.place not in self.outages:
                self.wait("progress", lambda: output.compare(output.read()))

    def check_answers(self, m: Machine):
        """Checks that a healthy node has the current rows, and that a sick one has no others."""
        for output in self.service.outputs:
            if output.place == "table":
                try:
                    rows = output.read(m)
                except Unavailable:
                    if m in self.sick:
                        return
                    raise
                try:
                    output.compare(rows)
                except (Behind, Violation) as e:
                    if getattr(e, "invariant", None) == "correct":
                        raise Violation("correct", f"on {m}, {e}") from None
                    raise Behind(f"{m} answers with old rows: {e}", "fresh") from None

    def check_probe(self, m: Machine):
        try:
            passes = m.request("/healthz/serving", {}, 10).status == 200
        except Unavailable:
            passes = False
        if not passes and m not in self.sick:
            raise Unavailable(f"{m} serves, but fails /healthz/serving")
        if passes and m in self.sick:
            table = next(o for o in self.service.outputs if o.place == "table")
            try:
                table.compare(table.read(m))
            except Unavailable as e:
                raise Unavailable(f"{m} passes /healthz/serving, but {e}") from None

    def check_service(self):
        self.check_outputs()
        for m in self.hosting.nodes:
            self.wait("progress", lambda: self.check_answers(m))
            if "serving-probe" in self.capabilities:
                self.wait("probe", lambda: self.check_probe(m))

    def problems(self, m: Machine) -> list[dict]:
        """Returns a node's problems, except one that only reports the load's failed requests."""
        job, problems = self.service.failing_requests, self.clients.status(m)["problems"]
        if self.hosting.memory:
            problems = [p for p in problems if p["code"] != "memory-over-budget"]
        others = [p for p in problems if (p["code"], p["job"]) != ("parked", job)]
        if others != problems:
            parked = self.clients.get(m, f"/v1/parked?job={job}")["items"]
            if any((r.get("sender"), r["class"]) != ("request", "lua") for r in parked):
                return problems
        return others

    def check_no_problem(self, m: Machine):
        if problems := self.problems(m):
            raise Unavailable(f"{m} reports {[(p['code'], p['sentence']) for p in problems]}")
        if (response := m.request("/healthz/jobs", {}, 10)).status != 200:
            self.operator.end_matching(m)
            raise Unavailable(f"{m} fails /healthz/jobs: {response}")

    def check_all(self):
        """Checks a service that has no fault."""
        self.check_service()
        self.wait("status", self.hosting.check_redundancy)
        for m in self.hosting.nodes:
            self.wait("status", lambda: self.check_no_problem(m))
            if path := self.service.live_query:
                self.wait("fresh", lambda: self.clients.check_live(m, path))
            if self.service.customers:
                self.wait("erased", lambda: self.service.customers.check_disk(m))
        for output in self.service.outputs:
            output.raise_floor()

    def await_problem(self, *codes: str, on: list[Machine] | None = None, sustain=lambda: None):
        """Waits until a node reports one of the problems, or without codes any problem.
        `sustain` runs before each attempt, for a fault that can end by itself."""

        def check():
            sustain()
            found = set()
            for m in on or self.healthy():
                with suppress(Unavailable):
                    found |= {problem["code"] for problem in self.problems(m)}
            if not (found.intersection(codes) if codes else found):
                raise Unavailable(
                    f"the status lacks the problem {codes}, and has {found or 'none'}"
                )

        self.wait("status", check)

    # --- episodes ---

    def choose(self, role: str) -> Machine:
        if role == "broker":
            return self.hosting.brokers[0]
        leader = self.wait("progress", lambda: self.hosting.leader(self.clients, self.healthy()))
        others = [m for m in self.hosting.nodes if m is not leader]
        return leader if role == "leader" else self.rng.choice(others)

    def interrupt(self, command: Callable, fault):
        """Runs a command, and lets a fault begin at some point of it, or just after it. The fault
        ends once another node has taken over, if one can. Returns the command's result."""
        fault.prepare(self)
        with futures.ThreadPoolExecutor() as pool:
            running = pool.submit(command)
            futures.wait([running], timeout=10 ** self.rng.uniform(-1.5, 0.3))
            self.note(f"{'after' if running.done() else 'during'} the command: {fault}")
            fault.begin(self)
            if "service" in self.outages or fault.role != "leader":
                time.sleep(OUTAGE_S)
            else:
                self.choose("leader")
            fault.end(self)
            self.sick.discard(fault.machine)
            self.outages.discard("service")
            return running.result()

    def live_through(self, events: list):
        self.active = events
        for event in events:
            event.prepare(self)
        self.load.allow(20)
        time.sleep(self.rng.uniform(0.1, 0.4))
        for event in events:
            self.note(f"begins: {event}")
            event.begin(self)
        self.traffic(4)
        if "service" not in self.outages:
            self.check_service()
        for event in events:
            event.check(self)
        self.load.allow(20)
        for event in reversed(events):
            self.note(f"ends: {event}")
            event.end(self)
        self.sick.clear()
        self.outages.clear()
        self.traffic(4)
        self.check_all()
        for event in events:
            event.afterwards(self)
