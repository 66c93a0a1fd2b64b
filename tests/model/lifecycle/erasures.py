# SPDX-License-Identifier: Apache-2.0
"""The events that erase customers, purge jobs, and bring older files back afterwards."""

import shutil
from contextlib import suppress
from dataclasses import dataclass, field

from tests.model.lifecycle.changes import Restore, Rollback, Switch
from tests.model.lifecycle.customers import JOB
from tests.model.lifecycle.damage import damage, lead_and_check
from tests.model.lifecycle.deployments import Deploy, Undo
from tests.model.lifecycle.events import (
    Event,
    FullDisk,
    Kill,
    MachineFault,
    Partition,
    Pause,
    RestartAll,
)
from tests.model.lifecycle.hostings import External, ThreeNodes
from tests.model.lifecycle.machines import Unavailable
from tests.model.lifecycle.oracle import Violation
from tests.support.erasure import marker, search, topic_names

ERASURE = frozenset({"personal-data", "purge"})


def erase(life):
    """Erases a customer while the load rests, and checks that the search finds the address."""
    life.service.customers.declare()
    who = life.service.customers.erase()
    life.check_outputs()
    if not search(life.choose("leader").data, marker(who)):
        raise Violation("erased", f"the address of {who} is not found before its purge")


def check_report(life, report: dict, erased: set[str]):
    """A node that the purge has not reached must become clean by itself."""
    customers = life.service.customers
    unreached = {note["kind"] for note in report["not_reached"] if not note["outside"]}
    excused = {"node", "copy"} | ({"unsearched"} if customers.has_lost_database else set())
    kept = {note["name"] for note in report["kept"]}
    if report["state"] != "done" or kept - customers.may_keep or unreached - excused:
        raise Violation("erased", f"a purge has left something: {report}")
    is_unsearched = any(note["kind"] == "unsearched" for note in report["not_reached"])
    if customers.is_unsearched and not is_unsearched:
        raise Violation("erased", f"a purge no longer says that it could not search: {report}")
    customers.is_unsearched = is_unsearched
    customers.expect_purged(erased)
    for m in life.hosting.nodes:
        try:
            customers.check_disk(m, report["clean"])
        except Unavailable as e:
            if report["clean"]:
                raise Violation("erased", f"{e}, despite the report {report}") from None
            life.wait("erased", lambda: customers.check_disk(m))
    life.check_outputs()


def purge(life):
    check_report(life, life.operator.purge(JOB, "--yes"), life.service.customers.erased)


@dataclass
class Erase(Event):
    """A customer leaves, and the erasure stays pending until a later event."""

    needs, subject, weight = ERASURE, "customers", 3

    @classmethod
    def draw(cls, rng, hosting):
        return None if issubclass(hosting, External) else cls()

    def prepare(self, life):
        life.service.customers.declare()

    def begin(self, life):
        life.service.customers.erase()


@dataclass
class PurgeJob(Event):
    """A purge begins before the other events of its episode, or after them. It must end by itself,
    and change no output."""

    when: str
    job: str
    hit_by: MachineFault | None = None  # a fault that begins and ends while the command runs
    needs, weight = frozenset({"purge"}), 3

    def __post_init__(self):
        self.subject = "everything" if self.hit_by else "purge"
        self.turn = -1 if self.when == "first" else 3

    @classmethod
    def draw_for(cls, rng, service, hosting):
        fault = rng.choice((Kill, Kill, Pause, Partition)).draw(rng, hosting)
        job = rng.choice(service.jobs_on(hosting)).name
        return cls(rng.choice(("first", "last")), job, rng.choice((None, None, fault)))

    def begin(self, life):
        operator, words = life.operator, (self.job, "--yes", "--no-wait")
        self.has_begun = self.when == "first" or bool(self.hit_by)
        if self.hit_by:
            with operator.interrupted_by(self.hit_by):
                operator.purge(self.job, "--yes")
        elif self.has_begun:
            operator.purge(*words)
        elif "service" not in life.outages and not self.overlaps(life, Rollback):
            with suppress(Unavailable):  # leat may refuse during a fault
                self.has_begun = operator.command(operator.terminal(), "purge", *words).code == 0

    def overlaps(self, life, kind: type) -> bool:
        return any(isinstance(e, kind) and e.job == self.job for e in life.active)

    def was_refused(self, life) -> bool:
        """Returns whether the purge's first check has met a full disk, so that it did not begin."""
        if not any(isinstance(e, FullDisk) for e in life.active):
            return False
        words = ("purge", self.job, "--status", "--follow", "--json")
        operator = life.operator
        result = life.wait("advice", lambda: operator.command(operator.terminal(), *words))
        return result.code == 1 and "MiB of free disk space" in result.out + result.err

    def afterwards(self, life):
        self.has_begun = self.has_begun and not self.was_refused(life)
        # A report belongs to the version that was purged.
        is_replaced = self.when == "first" and self.overlaps(life, Switch | Deploy)
        is_replaced |= self.overlaps(life, Undo)
        options = ("--status", "--follow") if self.has_begun and not is_replaced else ("--yes",)
        self.report = life.operator.purge(self.job, *options)
        if self.report["state"] != "done":
            raise Violation("progress", f"a purge that has begun is not done: {self.report}")
        life.check_all()


@dataclass
class Purge(PurgeJob):
    """A customer leaves, and the purge must remove the addresses of all who have left."""

    job: str = field(default=JOB, init=False, repr=False)
    needs, weight = ERASURE, 8

    @classmethod
    def draw_for(cls, rng, service, hosting):
        other = PurgeJob.draw_for(rng, service, hosting)
        return None if issubclass(hosting, External) else cls(other.when, other.hit_by)

    def prepare(self, life):
        erase(life)
        self.erased = set(life.service.customers.erased)

    def afterwards(self, life):
        super().afterwards(life)
        check_report(life, self.report, self.erased)


@dataclass
class OutdatedCopy(RestartAll):
    """A node's files go back to before a purge, and the node is favoured in the election."""

    files: str
    needs, subject, weight = ERASURE, "everything", 3

    @classmethod
    def draw(cls, rng, hosting):
        files = rng.choice(("all", "job", "events", "commands"))
        event = cls(rng.choice(("leader", "follower")), files)
        return event if issubclass(hosting, ThreeNodes) else None

    def prepare(self, life):
        super().prepare(life)
        life.service.customers.declare()
        self.old = life.folder / "snapshot"
        shutil.rmtree(self.old, ignore_errors=True)
        self.machine.pause()
        shutil.copytree(self.machine.data, self.old)
        self.machine.resume()
        erase(life)
        purge(life)

    def while_down(self, life):
        paths = {name.removeprefix(f"{JOB}."): f"topics/{id_}"
                 for id_, name in topic_names(self.old).items()}  # fmt: skip
        path = (paths | {"all": ".", "job": f"jobs/{JOB}"})[self.files]
        life.note(damage(self.machine.data / path, self.old / path, "stale", life.rng))

    def afterwards(self, life):
        lead_and_check(life, self.machine)


@dataclass
class RestoreErased(Restore):
    """A customer leaves after the backup, so only the exported list keeps the address away."""

    purged: bool  # whether a purge precedes the restore
    needs, weight = ERASURE, 3

    @classmethod
    def draw_for(cls, rng, service, hosting):
        job = "all" if hosting.size > 1 else rng.choice(("all", JOB))
        return None if issubclass(hosting, External) else cls(job, rng.random() < 0.5)

    def prepare(self, life):
        life.service.customers.declare()

    def after_backup(self, life):
        erase(life)
        if self.purged:
            purge(life)
