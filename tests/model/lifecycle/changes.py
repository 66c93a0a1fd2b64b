# SPDX-License-Identifier: Apache-2.0
"""The events of law 6: edits, lost databases, restores, upgrades and passing weeks.

The model expects that none of them loses or repeats anything. It makes an exception only for what
leat has announced to the operator: rows that a reload keeps, and outputs that are sent again.
"""

import json
import os
import shutil
from contextlib import suppress
from dataclasses import dataclass

from tests.model.lifecycle.edits import Version
from tests.model.lifecycle.events import Event, Kill, MachineFault, Partition, Pause
from tests.model.lifecycle.hostings import External, Replicated, ThreeNodes, capabilities
from tests.model.lifecycle.machines import DAY_S, Unavailable
from tests.support.server import binary

# --- edits ---


@dataclass
class Deployment(Event):
    """A job gets an edit, or loses it if it has it."""

    edit: str
    by: str = "file"  # or "deploy", which leaves the nodes' files as they are
    during: MachineFault | None = None  # a fault that lasts, and that the hosting survives
    hit_by: MachineFault | None = None  # a fault that begins and ends while a command runs
    # Parked records and queued deliveries are there before it.
    subject, weight, turn = "machine", 3, 2
    versions = "numbered"
    holds = ()  # for each switch and rollback, whether leat has held it

    def __post_init__(self):
        if self.by == "deploy":
            self.needs |= {"deploy"}

    def __repr__(self) -> str:
        chosen = [f", {k}={v!r}" for k in ("during", "hit_by") if (v := getattr(self, k))]
        return f"{type(self).__name__}(edit={self.edit!r}, by={self.by!r}{''.join(chosen)})"

    @classmethod
    def draw_for(cls, rng, service, hosting):
        edits = [name for name, e in service.edits.items() if cls.suits(e) and not e.is_automatic]
        event = cls(rng.choice(edits), rng.choice(("file", "file", "deploy")))
        fault = rng.choice((Kill, Kill, Pause, Partition)).draw(rng, hosting)
        is_survived = hosting.size > 1 and fault.role != "broker"
        if field := rng.choice([None, "hit_by"] + ["during"] * is_survived):
            setattr(event, field, fault)
        return event

    @staticmethod
    def suits(edit) -> bool:
        return True

    def prepare(self, life):
        self.change = life.service.edits[self.edit]
        self.job = self.change.job
        self.old = life.service.versions[self.job]
        if self.during:
            self.during.prepare(life)

    def begin(self, life):
        if self.during:
            self.during.begin(life)
        self.apply(life)

    def end(self, life):
        if self.during:
            self.during.end(life)

    def serve(self, life, version: Version):
        """Tells the model that the job has this version from now on."""
        with life.model() as service:
            service.versions[self.job] = version
            service.expect_change(self.job)

    def switch(self, life, command: str, version: Version):
        if self.change.has_effects:
            life.rest()
        self.serve(life, version)
        with life.operator.interrupted_by(self.hit_by):
            if command == "switch":
                life.operator.provide(self.job, version, self.by)
            self.holds += (life.operator.switch(command, self.job, version.number),)
        life.load.allow(20)

    def apply(self, life):
        new = Version(next(life.service.numbers), self.old.edits ^ {self.edit})
        self.switch(life, "switch", new)


class Switch(Deployment):
    pass


class Rollback(Deployment):
    """The new version serves for a while, and then the previous one returns."""

    def end(self, life):
        life.operator.rolled_back.add(life.service.versions[self.job].number)
        self.switch(life, "rollback", self.old)
        life.operator.reload(self.job, self.old, self.by)
        super().end(life)


class Reload(Deployment):
    @staticmethod
    def suits(edit) -> bool:
        return edit.in_place

    def apply(self, life):
        old = life.service.versions[self.job]
        new = Version(old.number, old.edits ^ {self.edit}, old.history)
        if self.change.has_effects or new.history[self.edit]:
            life.rest()
        with life.operator.interrupted_by(self.hit_by):
            keeps_rows = life.operator.reload(self.job, new, self.by)
        if not keeps_rows and not self.change.has_effects:  # pending deadlines keep their times
            new.history[self.edit].clear()
        self.serve(life, new)
        life.load.allow(20)


class Missed:
    """A node that is down gets the file with an edit, but not the fix that takes the edit back.
    It then starts with a changed file, and must not deploy it."""

    @classmethod
    def draw_for(cls, rng, service, hosting):
        event = super().draw_for(rng, service, hosting)
        role = rng.choice(("leader", "follower"))
        return cls(event.edit, event.by, Kill(role)) if hosting.size > 1 else None

    def prepare(self, life):
        # The manual promises this from feature level 2, and --replicate may begin below it.
        life.wait("advice", lambda: life.choose("leader").admin("nodes", "raise"))
        super().prepare(life)

    def begin(self, life):
        by, self.by = self.by, "file"
        super().begin(life)
        self.by = by

    def end(self, life):
        m, file = self.during.machine, f"{self.job}.lua"
        older = (m.folder / file).read_text()
        self.apply(life)
        m.write(file, older)
        super().end(life)
        life.sick.clear()
        life.wait("progress", life.hosting.check_redundancy)
        life.await_problem("not-reloaded", on=[m])
        with suppress(Unavailable):
            life.hosting.hand_over(m, life.clients)
        life.traffic(4)
        life.check_service()
        life.operator.save(self.job, life.service.versions[self.job])  # as the runbook says


class MissedFix(Missed, Reload):
    needs, weight = frozenset({"deploy"}), 2


# --- lost files ---


class Recovery(Event):
    """Jobs lose their recent files while all nodes are stopped. The operator attends to them."""

    weight = 2

    def jobs(self, life) -> list[str]:
        return [j.name for j in life.service.deployed_jobs() if self.job in (j.name, "all")]

    def begin(self, life):
        for m in life.hosting.nodes:
            m.kill()
        life.operator.recovering = set(self.jobs(life))
        self.while_down(life)
        with life.model() as service:
            for job in self.jobs(life):
                service.expect_change(job, goes_back=True)
                if job == "customers":
                    service.customers.has_lost_database = True
        life.hosting.start_all(life.hosting.nodes[0])

    def afterwards(self, life):
        life.operator.recovering = set()
        life.operator.has_lost_rows.clear()


@dataclass
class LostDatabase(Recovery):
    """Every node loses the directory of a job."""

    job: str
    queued: bool = False  # whether the receiver has been failing, so that deliveries are lost too

    @classmethod
    def draw_for(cls, rng, service, hosting):
        return cls(rng.choice(service.jobs_on(hosting)).name, rng.random() < 0.5)

    def needs_edition_4(self, hosting) -> list[str]:
        """An earlier edition publishes everything again, unless a state log has the database."""
        return [self.job] if hosting.size == 1 else []

    def reread_input(self, hosting) -> str | None:
        return self.job if hosting.size == 1 else None

    def begin(self, life):
        if self.queued:
            life.partner.failure = lambda request: 503
            life.traffic(12)
        super().begin(life)

    def while_down(self, life):
        life.partner.failure = lambda request: None
        for m in life.hosting.nodes:
            shutil.rmtree(m.data / "jobs" / self.job, ignore_errors=True)
        if life.hosting.size == 1:  # there is no state log, so the job reads its inputs again
            with life.model() as service:
                service.versions[self.job].history.clear()
            # Code from `leat deploy` was in that directory, so it comes from the repository again.
            life.operator.save(self.job, service.versions[self.job])


@dataclass
class Restore(Recovery):
    """A job, or the whole data directory, is restored from a backup.

    No input arrives after a backup of the topics, since the restore would lose it. Deadlines and
    deliveries do continue.
    """

    job: str

    @classmethod
    def draw_for(cls, rng, service, hosting):
        if issubclass(hosting, ThreeNodes):
            return cls("all")
        if hosting.size == 1:
            return cls(rng.choice(["all", rng.choice(service.jobs_on(hosting)).name]))
        return None

    def back_up(self, life):
        life.choose("leader").admin("backup", str(self.backups))

    def begin(self, life):
        self.backups = life.folder / "backups"
        has_topics = self.job == "all" and not isinstance(life.hosting, External)
        if has_topics:
            life.traffic(2)
        life.wait("advice", lambda: self.back_up(life))
        if not has_topics:
            life.traffic(4)
        self.after_backup(life)
        life.check_outputs()
        self.paused = False
        self.erasures = life.service.customers.export() if "customers" in self.jobs(life) else None
        super().begin(life)
        if life.operator.has_decided:
            self.finish(life)
        if self.paused:
            for job in self.jobs(life):
                life.operator.resume_sinks(job)

    def after_backup(self, life):
        pass

    def finish(self, life):
        life.operator.await_restore()

    def while_down(self, life):
        if self.job == "all":
            for m in life.hosting.nodes:
                shutil.rmtree(m.data)
        if self.jobs(life):
            self.paused = life.operator.restore(self.backups, self.job, erasures=self.erasures)
        if self.erasures:
            life.service.customers.expect_purged()
        if life.operator.has_decided:
            life.operator.accept_restore(life.hosting.nodes[0])

    def afterwards(self, life):
        super().afterwards(life)
        life.operator.has_decided = False
        shutil.rmtree(self.backups, ignore_errors=True)


class RestoreReplicas(Restore):
    """The jobs of --replicate are restored as docs/operate/failover.md says."""

    @classmethod
    def draw_for(cls, rng, service, hosting):
        job = rng.choice(["all", rng.choice(service.jobs_on(hosting)).name])
        return cls(job) if issubclass(hosting, Replicated) else None

    def back_up(self, life):
        """Backs up every process, and notes the jobs of which each backup has a shard."""
        shutil.rmtree(self.backups, ignore_errors=True)
        self.backups.mkdir()
        self.contents = {}
        for m in life.hosting.nodes:
            m.admin("backup", str(self.backups / m.name))
            manifest = json.loads((self.backups / m.name / "backups/1.json").read_text())
            self.contents[m] = {entry["job"] for entry in manifest["jobs"]}
        if missing := set(self.jobs(life)).difference(*self.contents.values()):
            raise Unavailable(f"no backup has {missing}")

    def while_down(self, life):
        for job in self.jobs(life):
            life.hosting.brokers[0].admin("topics", "delete", f"_leat.{job}.state", "--yes")
            for m in life.hosting.nodes:
                shutil.rmtree(m.data / "jobs" / job)
                if job in self.contents[m]:
                    self.paused |= life.operator.restore(self.backups / m.name, job, m)

    def finish(self, life):
        """The jobs are spread over the processes, so the one command goes to a running one."""
        operator = life.operator
        jobs, operator.recovering = operator.recovering, set()  # no job gets its own commands
        life.wait("advice", lambda: operator.accept_restore(operator.terminal()))
        operator.recovering = jobs
        super().finish(life)


# --- releases and time ---


@dataclass
class Upgrade(Event):
    """The life has begun under the release in LEAT_BEFORE. Its nodes restart one at a time."""

    needs, weight, is_first = frozenset({"previous-release"}), 6, True

    @staticmethod
    def install_previous(life):
        for m in life.hosting.nodes:
            m.program = os.environ["LEAT_BEFORE"]
        life.first_capabilities = life.capabilities & capabilities(os.environ["LEAT_BEFORE"])
        life.capabilities = life.first_capabilities

    def begin(self, life):
        hosting, leader = life.hosting, life.choose("leader")
        with life.model() as service:
            service.expect_change()
        for m in sorted(hosting.nodes, key=lambda m: m is leader):
            m.program = binary()
            life.operator.restart(m)
            life.traffic(1)
            life.wait("progress", hosting.check_redundancy)
            life.load.allow(20)
        if hosting.size > 1:
            life.wait("advice", lambda: leader.admin("nodes", "raise"))
        life.capabilities = life.options.capabilities


@dataclass
class WeeksPass(Event):
    """All machines are off for some weeks, in which deadlines become due and data expires."""

    weeks: int
    weight = 2

    @classmethod
    def draw(cls, rng, hosting):
        # No sum of these is near a timeout of the services, even with a wrong clock.
        return cls(rng.choice((2, 8, 8)))

    def begin(self, life):
        life.rest()
        for m in life.hosting.machines:
            m.kill()
        with life.model() as service:
            service.age_s += self.weeks * 7 * DAY_S
            service.expect_change()
        life.clients.producer.clock_offset_s = service.age_s
        for m in life.hosting.machines:
            m.age_s = service.age_s
            m.set_clock(0)
        life.operator.trusts_clocks = True
        life.hosting.start_all(life.hosting.nodes[0])

    def afterwards(self, life):
        life.operator.trusts_clocks = False
