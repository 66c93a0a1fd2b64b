# SPDX-License-Identifier: Apache-2.0
"""Runs several `leat serve --replicate` processes that share jobs on one Kafka cluster.

    with kafka_test_cluster.cluster(OPTIONS, settings=BROKER_SETTINGS) as kafka:
        with FailoverCluster(kafka.address, {"sums.lua": JOB}, "--topic", "in=2") as group:
            first, second = group.start(), group.start("--standby")
            group.owner("sums").kill()
            survivor = group.owner("sums")

Each process has its own data directory, ports and copy of the job files. Each group has its own
prefix, so groups can share a Kafka cluster if their topics differ.
"""

import signal
import uuid
from collections.abc import Mapping, Sequence
from typing import Self

from tests.support.server import Server, await_stop, free_port, until

# Lets consumer groups form at once, and accepts a short session timeout.
BROKER_SETTINGS = {"group.min.session.timeout.ms": 100, "group.initial.rebalance.delay.ms": 0}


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
                 session_timeout: str = "4s"):
        self.prefix = f"f{uuid.uuid4().hex[:8]}"
        self.jobs = dict(jobs)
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
        """Creates a process like `add`, and waits until it listens."""
        process = self.add(*args, jobs=jobs, settings=settings, env=env)
        process.start()
        return process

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
