# SPDX-License-Identifier: Apache-2.0
"""Runs several `leat serve --replicate` processes that share jobs on one Kafka cluster.

    with kafka_test_cluster.cluster(OPTIONS, settings=BROKER_SETTINGS) as kafka:
        with FailoverCluster(kafka.address, {"sums.lua": JOB}, "--topic", "in=2",
                             session_timeout=SHORT_SESSION) as group:
            first, second = group.start(), group.start("--standby")
            survivor = group.kill(group.owner("sums"))

Each process has its own data directory, ports and copy of the job files. Each group has its own
prefix, so groups can share a Kafka cluster if their topics differ.

Sessions are long, so a busy machine moves no job. A process that is terminated hands over at once,
unless it is just joining its group: the others then wait for its session, which must therefore be
shorter than the minute of `until`. A test that kills or pauses a process, or raises the feature
level, passes SHORT_SESSION. `start` and `kill` end with `settle`; `add().start()` does not.
"""

import signal
import uuid
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Self, TypeVar

from tests.support.raw_kafka import Closed, Connection, i32, string
from tests.support.server import Server, await_stop, free_port, until

# Lets consumer groups form at once, and accepts a short session timeout.
BROKER_SETTINGS = {"group.min.session.timeout.ms": 100, "group.initial.rebalance.delay.ms": 0}
LONG_SESSION, SHORT_SESSION = "30s", "4s"
LEAVING = {"clock-skew", "disk-failing"}  # the problems with which a process leaves its groups
DESCRIBE_GROUPS = 15

T = TypeVar("T")


def session_expires(test: T) -> T:
    """Gives a test or a class of FailoverCase the SHORT_SESSION."""
    setattr(test, "session_timeout", SHORT_SESSION)  # noqa: B010
    return test


def own_copy(job: Mapping[str, Any]) -> Mapping[str, Any]:
    """Returns the part of a job's status that describes the responding process's replica."""
    processes = (job.get("replication") or {}).get("processes")
    return processes[0] if processes else {}


def is_owned(job: Mapping[str, Any]) -> bool:
    """Returns whether the responding process has taken the job over, or runs it unreplicated."""
    return bool(own_copy(job).get("role", "owner") == "owner")


def is_opening(job: Mapping[str, Any]) -> bool:
    """Returns whether an owner has yet to try to open the job. One that has tried in vain has the
    same `reason`, and only its text differs."""
    return bool(job.get("reason") == "standby" and job["why"].startswith(
        ("this process is taking over", "no process owns the job yet", "the job runs on")))


def is_blocked(job: Mapping[str, Any]) -> bool:
    """Returns whether the responding process reports a reason that it cannot take the job over."""
    return own_copy(job).get("role") == "stopped" or bool(own_copy(job).get("why"))


class Process(Server):
    """One replicating server. It keeps its ports and its data across restarts."""

    def __init__(self, *args: str, jobs: Mapping[str, str], settings: str | None = None,
                 env: Mapping[str, str] | None = None):
        self.peer = f"127.0.0.1:{free_port()}"
        super().__init__(*args, "--peer-listen", self.peer, settings=settings, env=env)
        self.args += [self.file(name, text) for name, text in jobs.items()]
        self.is_paused = False

    def signal(self, number: signal.Signals) -> None:
        assert self.process is not None, "the process has not been started"
        self.process.send_signal(number)

    def pause(self) -> None:
        self.signal(signal.SIGSTOP)
        await_stop(self.process)
        self.is_paused = True

    def resume(self) -> None:
        self.signal(signal.SIGCONT)
        self.is_paused = False

    def launch(self) -> None:
        self.is_paused = False
        super().launch()

    def metric(self, name: str, job: str, shard: int = 0) -> float | None:
        """Returns this process's value of a metric of the shard, or None if it has none."""
        for line in self.get("/metrics").body.splitlines():
            series, _, value = line.rpartition(" ")
            if (series.startswith(name + "{") and f'job="{job}"' in series
                    and (f'shard="{shard}"' in series or "shard=" not in series)):
                return float(value)
        return None

    def owns(self, job: str, shard: int = 0) -> bool:
        """Returns whether the process runs, is not paused, and believes that it owns the shard."""
        return (self.is_running() and not self.is_paused
                and self.metric("leat_job_owner", job, shard) == 1)


class FailoverCluster:
    """The processes of one deployment. `args` go to each, and `jobs` maps file names to code."""

    def __init__(self, brokers: str, jobs: Mapping[str, str], *args: str,
                 session_timeout: str = LONG_SESSION):
        self.prefix = f"f{uuid.uuid4().hex[:8]}"
        self.brokers, self.jobs = brokers, dict(jobs)
        self.args = ["--kafka", brokers, "--prefix", self.prefix, "--replicate",
                     "--session-timeout", session_timeout, *args]
        self.processes: list[Process] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Kills all processes, and deletes their data."""
        for process in self.processes:
            process.kill()
            process.close()

    def add(self, *args: str, jobs: Mapping[str, str] | None = None, settings: str | None = None,
            env: Mapping[str, str] | None = None) -> Process:
        """Creates a process without starting it. `jobs` replaces the group's job files."""
        process = Process(*self.args, *args, jobs=self.jobs if jobs is None else jobs,
                          settings=settings, env=env)
        self.processes.append(process)
        return process

    def start(self, *args: str, jobs: Mapping[str, str] | None = None, settings: str | None = None,
              env: Mapping[str, str] | None = None) -> Process:
        """Creates a process like `add`, starts it, and settles."""
        process = self.add(*args, jobs=jobs, settings=settings, env=env)
        process.start()
        self.settle()
        return process

    def kill(self, process: Process) -> Process | None:
        process.kill()
        return self.settle()

    def settle(self, seconds: int = 60) -> Process | None:
        """Waits until the processes that are awake have joined the groups of their jobs, and every
        shard has one owner or a reason to have none. Returns the owner of the first shard."""
        def find() -> list[Process | None] | None:
            shards: dict[tuple[str, int], dict[Process, Any]] = {}
            problems = set()
            for process in self.awake():
                status = process.request("GET", "/status").json
                problems |= {problem["code"] for problem in status["problems"]}
                for job in filter(own_copy, status["jobs"]):
                    shards.setdefault((job["job"], job.get("shard", 0)), {})[process] = job
            found: list[Process | None] = []
            for (name, _), copies in sorted(shards.items()):
                owners = [process for process, job in copies.items() if is_owned(job)]
                found.append(owners[0] if owners else None)
                if any(map(is_blocked, copies.values())):
                    continue
                n_members = 1 if problems & LEAVING else len(copies)
                if (len(owners) != 1 or is_opening(copies[owners[0]])
                        or not self.have_joined(name, n_members)):
                    return None
            return found or [None]

        first: Process | None = until(lambda: f"every job has an owner:\n{self.traces()}", find,
                                      seconds)[0]
        return first

    def have_joined(self, job: str, n_members: int) -> bool:
        """Returns whether the job's group is stable, and has that many members."""
        if any(word.startswith("--client") for word in self.args):  # the brokers need a login
            return True
        for address in self.brokers.split(","):
            host, port = address.rsplit(":", 1)
            with suppress(OSError, Closed), Connection(host, int(port)) as c:
                r = c.call(DESCRIBE_GROUPS, 0, i32(1) + string(f"{self.prefix}.{job}.owners"))
                _, _, _, state, _, _ = r.i32(), r.i16(), *(r.string() for _ in range(4))
                if state == "Stable" and r.i32() >= n_members:
                    return True
        return False

    def awake(self) -> Sequence[Process]:
        return [p for p in self.processes if p.is_running() and not p.is_paused]

    def owner(self, job: str, shard: int = 0, seconds: int = 60) -> Process:
        """Waits until exactly one process that is awake owns the shard, and returns it."""
        def only_owner() -> Process | None:
            owners = [p for p in self.processes if p.owns(job, shard)]
            return owners[0] if len(owners) == 1 else None

        found: Process = until(lambda: f"shard {shard} of {job} has one owner:\n{self.traces()}",
                               only_owner, seconds)
        return found

    def state_topic(self, job: str) -> str:
        return f"_{self.prefix}.{job}.state"

    def traces(self) -> str:
        """Returns the end of each started process's log, for the message of a failure."""
        return "\n".join(f"--- {p.peer} ---\n{p.trace()}" for p in self.processes if p.process)
