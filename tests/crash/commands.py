#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that commands are linearizable and applied once, while 20 clients retry through faults.

    commands.py kill N        N crashes of one server, at failpoints or at random times
    commands.py power N       the same with a power cut after each; some follow a stalled sync
    commands.py failover N    N times the leader of three nodes is killed, or paused and replaced
    commands.py external N    N crashes of a server on an external cluster (--cluster kafka)
    commands.py takeover N    N times the owner of a job with --replicate there is killed
    commands.py deploy N      N changes in place, switches to a new version, and rollbacks
    commands.py control NAME  disables one safeguard; the run must fail

command_history.py has the clients and the check. Exit codes: 0 passed, 1 violation, 77 cannot run.
"""
import argparse
import random
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.crash.command_history import Clients, Violation, check
from tests.support import kafka_test_cluster
from tests.support.cluster import Cluster
from tests.support.command_client import BANK
from tests.support.disk import Disk, no_disk_here
from tests.support.failover_cluster import BROKER_SETTINGS, FailoverCluster
from tests.support.server import Server, leat, until

OPTIONS = kafka_test_cluster.options()
CLIENTS = 20
POINTS = ["before_commit", "after_commit", "after_publish", "after_append", "before_log_fsync"]
EXTERNAL_POINTS = ["before_commit", "after_commit", "ext_before_commit", "ext_after_commit"]
# For each safeguard: the switch that disables it, and the invariants that may then fail.
CONTROLS = {"result-lookup": ("command_no_result_lookup", ("once", "same result")),
            "version-check": ("command_no_version_check", ("model",)),
            "durable-reply": ("command_reply_early", ("durable",))}
CONTROL_CRASHES = {"durable-reply": 60}


class Campaign:
    def __init__(self, stack: ExitStack, seed: int, switch: str) -> None:
        self.stack, self.seed, self.switch = stack, seed, switch
        self.rng = random.Random(seed)

    def start_clients(self, servers: list[Server], reads_back: bool = False) -> Clients:
        clients = Clients(servers, CLIENTS, self.seed, reads_back)
        self.stack.callback(clients.abort)
        clients.start()
        return clients

    def conclude(self, clients: Clients, server: Server) -> str:
        clients.wait_for(CLIENTS, server.trace)
        clients.finish()
        return (f"{check(clients.history, server.consume('bank.events'))}; "
                f"retried: {dict(clients.retries)}")

    def crash(self, server: Server, clients: Clients, fault: str) -> None:
        """Runs the server until the fault has killed or stalled it, or else for a random time."""
        server.env["LEAT_FAIL"] = ",".join(filter(None, (self.switch, fault)))
        server.launch()
        target = clients.progress() + self.rng.randint(5, 150)
        last = [clients.progress(), time.monotonic()]

        def is_over() -> bool:
            if clients.progress() > last[0]:
                last[:] = clients.progress(), time.monotonic()
            is_stalled = "sleep" in fault and time.monotonic() - last[1] > 0.5
            return not server.is_running() or clients.progress() >= target or is_stalled

        until(lambda: f"the clients advance, {clients.retries}:\n{server.trace()}", is_over, 120)
        server.kill()
        assert server.process.returncode == -9, server.trace()

    def crashes(self, n: int, folder: str, cut: Callable[[], None] | None = None,
                brokers: str | None = None) -> str:
        server = Server(*(["--kafka", brokers] if brokers else []), data=f"{folder}/data",
                        env={"LEAT_FAIL": self.switch})
        server.args.append(server.file("bank.lua", BANK))
        self.stack.callback(server.close)
        self.stack.callback(server.kill)
        server.start()
        clients = self.start_clients([server], reads_back=not brokers)
        server.kill()
        for i in range(n):
            point = self.rng.choice(EXTERNAL_POINTS if brokers else POINTS)
            faults = ["", f"{point}=kill@{self.rng.randint(2, 12)}"]
            if cut or self.switch == "command_reply_early":
                faults.append(f"before_log_fsync=sleep@{self.rng.randint(4, 20)}")
            self.crash(server, clients, faults[i % len(faults)])
            if cut:
                cut()
        server.env["LEAT_FAIL"] = self.switch
        return self.conclude(clients, server.start())

    def failovers(self, n: int) -> str:
        cluster = self.stack.enter_context(Cluster("--node-timeout", "1s", jobs={"bank.lua": BANK}))
        clients = self.start_clients(list(cluster.nodes))
        for i in range(n):
            leader = cluster.settle()
            clients.wait_for(self.rng.randint(20, 200), cluster.traces)
            if i % 3 == 2:
                leader.pause()
            else:
                leader.kill()
            cluster.leader()
            clients.wait_for(2 * CLIENTS, cluster.traces)
            if leader.is_paused:
                leader.resume()
            else:
                leader.start()
        return self.conclude(clients, cluster.settle())

    def takeovers(self, n: int, brokers: str) -> str:
        group = self.stack.enter_context(
            FailoverCluster(brokers, {"bank.lua": BANK}, session_timeout="1500ms"))
        clients = self.start_clients([group.start(), group.start()])
        for _ in range(n):
            owner = group.owner("bank")
            clients.wait_for(self.rng.randint(20, 100), owner.trace)
            owner.kill()
            clients.wait_for(2 * CLIENTS, group.owner("bank").trace)
            owner.start()
        return self.conclude(clients, group.owner("bank"))

    def deployments(self, n: int) -> str:
        server = Server()
        server.args.append(server.file("bank.lua", BANK))
        clients = self.start_clients([self.stack.enter_context(server)], reads_back=True)
        version = 1
        for i in range(n):
            clients.wait_for(self.rng.randint(20, 200), server.trace)
            action = ("reload", "switch", "rollback")[i % 3]
            if action != "rollback":
                version += action == "switch"
                code = BANK.replace("version = 1", f"version = {version}", 1)
                server.file("bank.lua", code.replace("on fire", f"on fire {i}"))
            leat(action, "bank", "--data", server.data)
            if action == "rollback":
                leat("switch", "bank", "--data", server.data)
        return self.conclude(clients, server)

    def run(self, mode: str, n: int) -> str:
        enter = self.stack.enter_context
        if mode == "failover":
            return self.failovers(n)
        if mode == "deploy":
            return self.deployments(n)
        if mode == "power":
            disk = enter(Disk("ext4", 400))
            return self.crashes(n, disk.mount, cut=disk.cut)
        folder = enter(tempfile.TemporaryDirectory(prefix="leat-commands-"))
        if mode == "kill":
            return self.crashes(n, folder)
        brokers = enter(kafka_test_cluster.cluster(OPTIONS, settings=BROKER_SETTINGS)).address
        if mode == "takeover":
            return self.takeovers(n, brokers)
        return self.crashes(n, folder, brokers=brokers)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mode", choices=["kill", "power", "failover", "external", "takeover",
                                         "deploy", "control"])
    parser.add_argument("what", help=f"a number, or one of {', '.join(CONTROLS)}")
    parser.add_argument("--seed", type=int, default=time.time_ns() % 10**9)
    args = parser.parse_args()
    switch, caught_by = CONTROLS[args.what] if args.mode == "control" else ("", ())
    mode, n = ("kill", CONTROL_CRASHES.get(args.what, 3)) if switch else (args.mode, int(args.what))
    if mode == "power" and (why := no_disk_here()):
        print(f"skipped: {why}")
        return 77
    print(f"seed {args.seed}", flush=True)
    with ExitStack() as stack:
        try:
            held = Campaign(stack, args.seed, switch).run(mode, n)
        except Violation as e:
            is_caught = str(e).startswith(caught_by)
            print(f"without {args.what}: {e}" if is_caught else f"FAILED, seed {args.seed}: {e}")
            return 0 if is_caught else 1
    print(f"FAILED, not noticed without {args.what}: {held}" if switch else f"{mode} {n}: {held}")
    return 1 if switch else 0


if __name__ == "__main__":
    sys.exit(main())
