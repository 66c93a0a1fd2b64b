# SPDX-License-Identifier: Apache-2.0
"""Generates the plan of a life from a seed, runs it, and shrinks one that fails."""

import argparse
import copy
import random
import re
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from itertools import count
from pathlib import Path

from tests.model.lifecycle import changes, deployments, erasures, events, sink_events
from tests.model.lifecycle.damage import Damage, DamageWhileRunning
from tests.model.lifecycle.expected_failures import EXPECTED
from tests.model.lifecycle.hostings import CAPABILITIES, HOSTINGS, capabilities
from tests.model.lifecycle.life import Life
from tests.model.lifecycle.machines import Site, Unavailable
from tests.model.lifecycle.models import SERVICES
from tests.model.lifecycle.oracle import Violation

EVENTS = [
    events.Kill,
    events.Pause,
    events.Partition,
    events.RestartAll,
    events.HangingDisk,
    events.FullDisk,
    Damage,
    DamageWhileRunning,
    events.WrongClock,
    events.Undecodable,
    events.InvalidReview,
    events.MassDeletion,
    events.FailingReceiver,
    events.RejectedDelivery,
    sink_events.FailingKeys,
    sink_events.ReceiverLosesRows,
    sink_events.SilentConnections,
    sink_events.SourceDdl,
    sink_events.SourcePartitions,
    sink_events.TargetDdl,
    sink_events.ForeignWrite,
    events.RotateWebhookSecret,
    events.RotateToken,
    events.RevokeToken,
    events.RotatePeerSecret,
    changes.Reload,
    changes.Switch,
    changes.Rollback,
    changes.MissedFix,
    deployments.Deploy,
    deployments.Undo,
    deployments.DeployDefect,
    deployments.MissedDeploy,
    deployments.Automate,
    changes.LostDatabase,
    changes.Restore,
    changes.RestoreReplicas,
    changes.Upgrade,
    changes.WeeksPass,
    erasures.Erase,
    erasures.Purge,
    erasures.PurgeJob,
    erasures.OutdatedCopy,
    erasures.RestoreErased,
]
# The hostings with several machines have more ways to fail.
HOSTING_WEIGHTS = {"single": 1, "shards": 1, "kafka": 1, "replicate": 2, "cluster": 4}
# The versions of a life's jobs. "moving" ones are numbered until a deployment removes `version`.
VERSIONS_WEIGHTS = {"automatic": 3, "moving": 1, "numbered": 1}
OVERLAP = 0.4


@dataclass
class Plan:
    seed: int
    service: type
    hosting: type
    episodes: list[dict[int, events.Event]]  # the events that overlap, by their numbers
    is_automatic: bool = False  # whether all jobs begin with automatic versions

    def numbers(self) -> list[int]:
        return [number for episode in self.episodes for number in episode]

    def contains(self, names: list[str]) -> bool:
        return any(type(e).__name__ in names for ep in self.episodes for e in ep.values())

    def only(self, numbers) -> Plan:
        kept = [{n: e for n, e in episode.items() if n in numbers} for episode in self.episodes]
        return replace(self, episodes=[episode for episode in kept if episode])

    def runnable_with(self, has: set[str]) -> Plan:
        """Leaves out the events that need an interface which the binary lacks."""
        lacking = set(CAPABILITIES) - has
        numbered = (pair for episode in self.episodes for pair in episode.items())
        plan = self.only({n for n, event in numbered if lacking.isdisjoint(event.needs)})
        return replace(plan, is_automatic=self.is_automatic and "automatic-versions" in has)

    def __str__(self) -> str:
        episodes = (" + ".join(f"{n}:{e}" for n, e in ep.items()) for ep in self.episodes)
        service = "automatic " * self.is_automatic + self.service.name
        return f"seed {self.seed}, {service} on {self.hosting.name}: {'; '.join(episodes)}"


def may_follow(event: events.Event, earlier: list, versions: str, service, hosting) -> bool:
    if event.is_first and (earlier or versions == "automatic"):
        return False
    if event.versions == "numbered":  # until the first job has moved
        return versions != "automatic" and all(e.versions in ("", "numbered") for e in earlier)
    if event.versions:
        return versions in ("moving", event.versions)
    job = event.reread_input(hosting)
    return job is None or all(e.expired_input(service) != job for e in earlier)


def generate(seed: int, length: int, has: set[str]) -> Plan:
    """A seed has the same plan for every binary, less the events that need what it lacks."""
    rng = random.Random(seed)
    service = rng.choice(list(SERVICES.values()))
    hosting = HOSTINGS[rng.choices(*zip(*HOSTING_WEIGHTS.items()))[0]]
    versions = rng.choices(*zip(*VERSIONS_WEIGHTS.items()))[0]
    offered = service.features_on(hosting) | set(CAPABILITIES)
    possible = [e for e in EVENTS if e.needs <= offered]
    episodes, number = [], 0
    while number < length:
        kind = rng.choices(possible, [e.weight for e in possible])[0]
        event = kind.draw_for(rng, service, hosting)
        earlier = [e for episode in episodes for e in episode.values()]
        if event is None or not may_follow(event, earlier, versions, service, hosting):
            continue
        number += 1
        subjects = [e.subject for e in (*episodes[-1].values(), event)] if episodes else []
        may_overlap = len(set(subjects)) == len(subjects) > 0 and "everything" not in subjects
        if not (may_overlap and rng.random() < OVERLAP):
            episodes.append({})
        episodes[-1][number] = event
    return Plan(seed, service, hosting, episodes, versions == "automatic").runnable_with(has)


def parse(text: str) -> Plan:
    """Reads a plan as it is printed. The numbers of its events may be left out."""
    form = r"seed (\d+), (automatic )?(\w+) on (\w+): (.*)"
    seed, automatic, service, hosting, rest = re.fullmatch(form, text).groups()
    names, numbers = {event.__name__: event for event in EVENTS}, count(1)
    episodes = [
        {next(numbers): eval(re.sub(r"^\d+:", "", e), names) for e in episode.split(" + ")}
        for episode in rest.split("; ")
    ]
    return Plan(int(seed), SERVICES[service], HOSTINGS[hosting], episodes, bool(automatic))


@dataclass
class Failure:
    invariant: str
    text: str  # the hosting, the events of the episode, and the violation
    journal: list[str]
    logs: str
    episodes_begun: int

    def excuse(self) -> str | None:
        return next((why for pattern, why in EXPECTED if re.search(pattern, self.text, re.S)), None)


@contextmanager
def new_life(site: Site, plan: Plan, options) -> Iterator[Life]:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="leat-life-")))
        yield Life(site, plan, folder, stack, options)


def failure_of(life: Life, violation: Violation, begun: int, options) -> Failure:
    for m in life.hosting.nodes:
        with suppress(Unavailable, Violation):
            status = life.clients.status(m)
            problems = [(p["code"], p["sentence"], p["next"]) for p in status["problems"]]
            jobs = [(j["job"], j["state"], j["why"]) for j in status["jobs"]]
            life.note(f"{m} reports the problems {problems}, and the jobs {jobs}")
    if options.keep:
        Path(options.keep).mkdir(parents=True, exist_ok=True)
        kept = tempfile.mkdtemp(prefix="life-", dir=options.keep)
        for m in life.hosting.machines:
            m.kill()
        shutil.copytree(life.folder, kept, dirs_exist_ok=True)
        life.note(f"the machines' files are in {kept}")
    text = f"{life.service.name} on {life.hosting.name}, {life.active}: {violation}"
    logs = "".join(
        f"--- {m} ---\n" + "".join(m.log().splitlines(True)[-12:])
        for m in life.hosting.machines
        if (m.folder / "log").exists()
    )
    return Failure(violation.invariant, text, [] if options.verbose else life.journal, logs, begun)


def run(
    site: Site, plan: Plan, options, survived: Callable = lambda events: None
) -> Failure | None:
    begun = 0
    with new_life(site, plan, options) as life:
        try:
            if any(isinstance(e, changes.Upgrade) for ep in plan.episodes for e in ep.values()):
                changes.Upgrade.install_previous(life)
            life.start()
            for begun, episode in enumerate(plan.episodes, 1):
                ordered = sorted(map(copy.copy, episode.values()), key=lambda e: e.turn)
                life.live_through(ordered)
                survived(ordered)
        except Violation as violation:
            return failure_of(life, violation, begun, options)
    return None


def shrink(plan: Plan, failure: Failure, rerun: Callable[[Plan], Failure | None]) -> Plan:
    """Removes events while the same invariant fails, until none can be removed."""

    def fails(candidate: Plan) -> bool:
        found = rerun(candidate)
        return found is not None and found.invariant == failure.invariant

    plan = replace(plan, episodes=plan.episodes[: failure.episodes_begun])
    if len(plan.episodes) > 1 and fails(last := replace(plan, episodes=plan.episodes[-1:])):
        plan = last
    for number in plan.numbers():
        rest = plan.only(set(plan.numbers()) - {number})
        if rest.episodes and fails(rest):
            plan = rest
    return plan


def parse_options(parser: argparse.ArgumentParser) -> argparse.Namespace:
    """Adds the options that all entry points have."""
    add = parser.add_argument
    add("--seed", type=int, default=random.SystemRandom().randrange(10**9))
    add("--limit", type=int, default=180, help="seconds after which a wait counts as a hang")
    add("--lacks", nargs="+", default=[], choices=CAPABILITIES, help="interfaces not to use")
    add("--keep", metavar="DIR", help="copy the files of a failed life into this directory")
    add("--verbose", action="store_true", help="print each step")
    options = parser.parse_args()
    options.capabilities = capabilities() - set(options.lacks)
    return options
