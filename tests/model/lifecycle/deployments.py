# SPDX-License-Identifier: Apache-2.0
"""The events that change a job with automatic versions. A numbered job gets them with its edit.

    exit 0   the new code is live on all shards, and the tables that the edit reaches are recomputed
    exit 4   the old code keeps running, and the model knows a cause for each question
    exit 1   the old code keeps running, and the new code has a defect

The model decides by itself which rows an edit recomputes, from what it knows of the job's input.
"""

import copy
from collections.abc import Callable
from dataclasses import dataclass, fields

from tests.model.lifecycle.changes import Deployment, Missed
from tests.model.lifecycle.deployer import FAILED, REFUSED, Live
from tests.model.lifecycle.edits import Edit, Version
from tests.model.lifecycle.events import Event, Kill, Partition, Pause
from tests.model.lifecycle.oracle import Violation

AUTOMATIC = frozenset({"automatic-versions"})


@dataclass(repr=False)
class Deploy(Deployment):
    """`by` may also be "restart", with the edit in the nodes' files."""

    option: str = ""  # "--recompute" or "--from-now"
    accepts: bool = True  # after a question; otherwise the old code is deployed again
    expires: bool = False  # whether retention first deletes the input that the job has read
    needs, versions, weight = AUTOMATIC, "automatic", 12

    def __repr__(self) -> str:
        chosen = (f for f in fields(self) if getattr(self, f.name) != f.default)
        arguments = ", ".join(f"{f.name}={getattr(self, f.name)!r}" for f in chosen)
        return f"{type(self).__name__}({arguments})"

    @staticmethod
    def suits(edit: Edit) -> bool:
        return not edit.is_defect

    @classmethod
    def draw_for(cls, rng, service, hosting):
        jobs = {job.name for job in service.jobs_on(hosting)}
        name = rng.choice([n for n, e in service.edits.items() if e.job in jobs and cls.suits(e)])
        edit = service.edits[name]
        event = cls(name, rng.choice(("deploy", "file") * 2 + ("restart",)))
        event.expires = edit.job in service.expiring and rng.random() < 0.5
        if event.by != "restart":
            event.option = rng.choice([""] * 4 + ["--recompute"] + ["--from-now"] * edit.by_record)
            fault = rng.choice((Kill, Kill, Pause, Partition)).draw(rng, hosting)
            is_survived = hosting.size > 1 and fault.role != "broker"
            if field := rng.choice([None, "hit_by"] + ["during"] * is_survived):
                setattr(event, field, fault)
        if event.option and isinstance(event.hit_by, Kill):
            event.by = "deploy"  # the restart would deploy a saved file, without the option
        # The model does not know which rows an outbox still has.
        is_known = not (event.option == "--recompute" and edit.job in service.deleting_outboxes)
        event.accepts = is_known and rng.random() < 0.8
        return event

    def expired_input(self, service) -> str | None:
        return service.edits[self.edit].job if self.expires else None

    def prepare(self, life):
        super().prepare(life)
        self.deployer = life.operator.deployer
        if self.expires:
            life.service.expire(self.job)

    # --- the model ---

    def causes(self, life, old: Version, new: Version, option: str) -> tuple[set[str], set[str]]:
        """Returns the questions that leat must ask, and those that it may."""
        service, must, may = life.service, set(), set()
        edits = {name: service.edits[name] for name in old.edits ^ new.edits}
        has_lost = service.has_lost_input(self.job)
        if option == "--recompute" and (has_lost or service.has_ticks(self.job)):
            must.add("deploy-loses-results")
            may.add("switch-tables-differ")
        for name, edit in edits.items():
            if edit.adds_table and name in old.edits and (has_lost or option == "--from-now"):
                must.add("deploy-removes-data")
            elif edit.by_record and not edit.adds_table and has_lost and not option:
                must.add("deploy-from-now")
        if option == "--recompute" and old.is_mixed():
            may.add("switch-tables-differ")  # rows of earlier code are replaced
        if option == "--recompute":
            may |= self.deadline_causes(life, old, new)
        return must, may

    def deadline_causes(self, life, old: Version, new: Version) -> set[str]:
        """Returns the questions about a version that sets the existing deadlines again."""
        timeouts = {name for name, edit in life.service.edits.items() if edit.sets_deadlines}
        has_deadlines = any(life.service.edits[name].job == self.job for name in timeouts)
        is_retimed = old.is_mixed() or new.is_mixed() or timeouts & (old.edits ^ new.edits)
        if has_deadlines and is_retimed:
            return {"switch-pending-not-repeated", "switch-pending-uncertain"}
        return set()

    def edited(self, life, old: Version, edits: frozenset[str], option: str) -> Version:
        """Returns the version that results from deploying these edits."""
        service, new = life.service, copy.deepcopy(old)
        new.edits, new.is_automatic = edits, True
        lost = service.expired[self.job]
        if option == "--recompute":
            new.history.clear()
            new.first_record = lost
        for name in old.edits ^ edits:
            if service.edits[name].adds_table and name not in edits:
                new.history[name].clear()
            elif option == "--from-now":
                continue
            elif service.edits[name].adds_table:
                new.history[name] = dict.fromkeys(range(lost), False)
            elif service.edits[name].by_record and not service.has_lost_input(self.job):
                new.history[name].clear()
        return new

    # --- the commands ---

    def rest_for(self, life, old: Version, new: Version, option: str):
        """Rests if the model must know which records the old code has processed."""
        has_effects = any(life.service.edits[name].has_effects for name in old.edits ^ new.edits)
        if has_effects or option == "--from-now" or life.service.has_lost_input(self.job):
            life.rest()

    def check_unchanged(self, life, before: Live):
        life.traffic(2)
        life.check_outputs()
        if (now := self.deployer.live(self.job)) != before:
            raise Violation("deployed", f"{now} has replaced {before} without an answer")

    def negotiate(self, life, command: Callable, must: set[str], may: set[str], accepts: bool):
        """Runs `command(options, causes)`, and answers its questions. Returns whether the code is
        live."""
        before = self.deployer.live(self.job)
        with life.operator.interrupted_by(self.hit_by):
            asked = command([], must | may)
        self.holds += (bool(asked),)
        if must - asked:
            raise Violation("asked", f"leat does not ask {must - asked}")
        if asked:
            self.check_unchanged(life, before)
        if asked and (not accepts or REFUSED in asked):
            return False
        while asked:  # an answer before a build does not cover the questions at its end
            may = may - asked
            with life.operator.interrupted_by(self.hit_by):
                asked = command(["--accept"], may)
        if self.deployer.live(self.job).code == before.code:
            raise Violation("deployed", f"the command has succeeded, but {before} still runs")
        return True

    def submit(self, new: Version, option: str = "") -> Callable:
        def command(options: list[str], causes: set[str]) -> set[str]:
            return self.deployer.deploy(self.job, new, self.by, [*option.split(), *options], causes)

        return command

    def withdraw(self, life):
        """Deploys the running code, which ends a build and a question."""
        by = "deploy" if self.by == "deploy" else "file"
        life.operator.reload(self.job, life.service.versions[self.job], by)

    def deploy(self, life, toggled: set[str], option: str = "") -> bool:
        old = life.service.versions[self.job]
        new = Version(edits=old.edits ^ toggled, is_automatic=True)
        self.rest_for(life, old, new, option)
        must, may = self.causes(life, old, new, option)
        if is_live := self.negotiate(life, self.submit(new, option), must, may, self.accepts):
            with life.model():
                new = self.edited(life, old, new.edits, option)
            self.serve(life, new)
        else:
            self.withdraw(life)
        life.load.allow(20)
        return is_live

    def apply(self, life):
        self.deploy(life, {self.edit}, self.option)


@dataclass(repr=False)
class Undo(Deploy):
    """One or two edits serve for a while, and then a rollback undoes each."""

    then: str = ""  # the second edit
    weight = 6

    @classmethod
    def draw_for(cls, rng, service, hosting):
        event = super().draw_for(rng, service, hosting)
        job = service.edits[event.edit].job
        others = [n for n, e in service.edits.items() if e.job == job and cls.suits(e)]
        event.then = rng.choice(["", rng.choice(others)])
        return event

    def apply(self, life):
        self.earlier: list[tuple[Version, Live]] = []
        for edit, option in [(self.edit, self.option)] + [(self.then, "")] * bool(self.then):
            before = life.service.versions[self.job], self.deployer.live(self.job)
            if self.deploy(life, {edit}, option):
                self.earlier.append(before)
            life.traffic(2)

    def may_lack_database(self, life) -> bool:
        """Returns whether the first version's database may be gone, or unable to catch up."""
        features = next(job.features for job in life.service.jobs if job.name == self.job)
        is_purged = any("purge" in event.needs for event in life.active)
        return bool(self.then) or is_purged or any("outbox" in name for name in features)

    def undo(self, life, earlier: Version, live: Live):
        old, number = life.service.versions[self.job], self.deployer.live(self.job).number
        # The earlier code may still have its own database. If not, it is deployed as an edit.
        may_catch_up = live.number != number
        # Code that declares the running version recomputes nothing.
        option = "" if may_catch_up or earlier.is_automatic else "--from-now"
        self.rest_for(life, old, earlier, option)
        must, may = self.causes(life, old, earlier, option)
        if may_catch_up:
            may |= self.deadline_causes(life, old, earlier)
        if may_catch_up and life.service.has_ticks(self.job):
            may.add("switch-replay-incomplete")

        def command(options: list[str], causes: set[str]) -> set[str]:
            return self.deployer.roll_back(self.job, live, options, causes)

        if not earlier.is_automatic and may_catch_up and self.may_lack_database(life):
            may.add(REFUSED)
        if option:
            is_fed = any(life.service.edits[name].by_record for name in old.edits ^ earlier.edits)
            must, may = {"deploy-from-now"} if is_fed else set(), set()
        if not self.negotiate(life, command, set() if may_catch_up else must, must | may, True):
            if toggled := old.edits ^ earlier.edits:
                self.deploy(life, toggled)  # without `version`, as leat advises
            return
        if (now := self.deployer.live(self.job)).code != live.code:
            raise Violation("deployed", f"a rollback gives {now}, and not {live}")
        if not (may_catch_up and now.number == live.number):
            with life.model():
                new = self.edited(life, old, earlier.edits, option)
            new.number, new.is_automatic = earlier.number, earlier.is_automatic
            earlier = new
        self.serve(life, earlier)
        life.traffic(2)
        life.check_outputs()

    def end(self, life):
        for earlier, live in reversed(self.earlier):
            self.undo(life, earlier, live)
        if self.by != "deploy":
            self.withdraw(life)
        life.load.allow(20)
        super().end(life)


class DeployDefect(Deploy):
    """The new code fails on every record that reaches a table, and must not go live."""

    weight = 3

    @staticmethod
    def suits(edit: Edit) -> bool:
        return edit.is_defect

    @classmethod
    def draw_for(cls, rng, service, hosting):
        other = super().draw_for(rng, service, hosting)
        return cls(other.edit, other.by, other.during, other.hit_by)

    def apply(self, life):
        new = Version(edits=self.old.edits | {self.edit}, is_automatic=True)
        causes = {FAILED, "switch-newly-parked", "switch-input-lost"}  # the latter for old records
        if life.service.has_lost_input(self.job):
            causes = {"deploy-from-now"}
        if self.negotiate(life, self.submit(new), set(), causes, accepts=False):
            raise Violation("deployed", "code that fails on the job's records has gone live")
        self.withdraw(life)
        life.load.allow(20)


class MissedDeploy(Missed, Deploy):
    needs, weight = AUTOMATIC, 2

    @classmethod
    def draw_for(cls, rng, service, hosting):
        event = super().draw_for(rng, service, hosting)
        return event if event and event.by != "restart" else None


@dataclass
class Automate(Event):
    """A numbered job loses its `version`, and gets edition 5. That must change nothing else."""

    job: str
    by: str = "file"
    needs, versions, subject, weight, turn = AUTOMATIC, "moving", "machine", 4, 2

    @classmethod
    def draw_for(cls, rng, service, hosting):
        job = rng.choice(service.jobs_on(hosting)).name
        return cls(job, rng.choice(("deploy", "file", "restart")))

    def begin(self, life):
        version, deployer = life.service.versions[self.job], life.operator.deployer
        if version.is_automatic:
            return
        version.is_automatic, before = True, deployer.live(self.job)
        with life.model() as service:
            service.expect_change()
        deployer.deploy(self.job, version, self.by, [], set())
        if (now := deployer.live(self.job)).number != before.number or now.code == before.code:
            raise Violation("deployed", f"the move to automatic versions turns {before} into {now}")
