#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that ten times as many groups, topics, columns and so on cost at most 15 times as much.

    scaling.py [--only ROW] [--runs N]

Each row runs one workload on a new server, at a small size and at ten times that size. The cost is
the CPU time of the server and of the commands, and the growth of their peak memory. It is the least
of all runs. The clock is not measured. LEAT should be an optimised binary. The exit code is 1 if a
ratio is above 15, or if a server with 100,000 groups uses more than 2 % of a core while idle.
"""
import argparse
import contextlib
import ctypes
import json
import resource
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support import kafka_acl_client as k
from tests.support.bulk_requests import ask, commit, create_topics, memory_kib, pages
from tests.support.failing_job import Payments, payment
from tests.support.server import Server, binary, until

RATIO_MAX = 15
IDLE_SHARE_MAX = 0.02
MEMORY_NOISE_KIB = 1024  # smaller growth is the allocator's rounding, and counts as this much


def cpu_seconds(pid):
    """Returns the CPU time of all threads of a process, with nanosecond resolution."""
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) == 0
    return time.clock_gettime(clock.value)


def children_cpu_seconds():
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


class Meter:
    """Adds up what a started server and the commands cost from now on."""

    def __init__(self, server):
        self.server, self.pid = server, server.process.pid
        self.command_cpu = self.command_kib = 0
        self.start_kib = self.run("groups", "--json")[2]  # the memory of any command
        self.cpu, self.kib = cpu_seconds(self.pid), memory_kib(self.pid)

    def run(self, *args):
        # GNU time reports the command's own peak, whereas a child of Python starts with Python's.
        report = Path(self.server.folder, "peak")
        command = ["/usr/bin/time", "-f", "%M", "-o", report, binary(), *args,
                   "--data", self.server.data]
        before = children_cpu_seconds()
        out = subprocess.run(command, stdout=subprocess.PIPE, check=True, text=True).stdout
        return out, children_cpu_seconds() - before, int(report.read_text())

    def leat(self, *args):
        out, cpu, kib = self.run(*args)
        self.command_cpu += cpu
        self.command_kib = max(self.command_kib, kib - self.start_kib)
        return out

    def cost(self):
        """Returns CPU seconds and KiB."""
        return (cpu_seconds(self.pid) - self.cpu + self.command_cpu,
                max(memory_kib(self.pid) - self.kib + self.command_kib, MEMORY_NOISE_KIB))


@contextlib.contextmanager
def metered(server=None):
    with server or Server("--page-cache-acks", "--topic", "t=1") as started:
        yield started, Meter(started)


def count(listed):
    return sum(map(len, listed))


def groups(n):
    """commit, list by command and Kafka, list a topic's readers, delete"""
    names = [f"g{i}" for i in range(n)]
    with metered() as (server, meter):
        commit(server, [(name, [("t", 0, 0)]) for name in names])
        assert meter.leat("groups", "--format", "csv").count("\n") == n + 1
        assert len(ask(server, "ListGroups", 4, states_filter=["x"] * n + ["Empty"])["groups"]) == n
        assert len(server.get("/v1/topics/t").json["readers"]) == n
        ask(server, "DeleteGroups", 1, groups_names=names)
        return meter.cost()


def topics(n):
    """create, commit for each, list by command and HTTP, fetch offsets, delete"""
    names = [f"t{i}" for i in range(n)]
    with metered() as (server, meter):
        create_topics(server, names)
        commit(server, [(name, [(name, 0, 0)]) for name in names]
               + [("all", [(name, 0, 0) for name in names])])
        assert len(json.loads(meter.leat("topics", "--json"))) == n + 1
        assert count(pages(server, "/v1/topics", 1000)) == n + 1
        assert len(ask(server, "OffsetFetch", 7, group_id="all", topics=None)["topics"]) == n
        ask(server, "DeleteTopics", 5, topic_names=names)
        return meter.cost()


def partitions(n):
    """commit, list by command, reset a group"""
    with metered() as (server, meter):
        create_topics(server, ["wide"], n)
        commit(server, [("g", [("wide", p, 0) for p in range(n)])])
        assert meter.leat("topics", "wide", "--format", "csv").count("\n") == n + 1
        meter.leat("groups", "reset", "g", "--to", "newest", "--json")
        return meter.cost()


def columns(n):
    """produce CSV by command and HTTP, consume"""
    text = ",".join(f"column{i}" for i in range(n)) + "\n" + (",".join("1" * n) + "\n") * 20
    with metered() as (server, meter):
        meter.leat("produce", "t", server.file("wide.csv", text))
        sent = server.request("POST", "/v1/topics/t/records", text, {"Content-Type": "text/csv"})
        assert sent.status == 200, sent.body
        assert meter.leat("consume", "t", "--format", "csv").count("\n") == 41
        return meter.cost()


def parked_records(n):
    """park, list by command and HTTP, retry"""
    with metered(Payments(limit=n + 100)) as (server, meter):
        server.pay(*(payment(i, f"a{i}") for i in range(n)))
        meter.leat("dlq", "list", "pay", "--json")
        assert count(pages(server, "/v1/parked", 1000)) == n
        server.know_euros()
        meter.leat("dlq", "retry", "pay", "--all", "--json")
        until("nothing is parked", lambda: server.job("pay")["parked"] == 0)
        return meter.cost()


def in_batches(client, api, version, field, items):
    """Sends the items in requests of 100, and returns the responses, which have no errors."""
    return [client.succeed(api, version, {field: items[at:at + 100]})
            for at in range(0, len(items), 100)]


@contextlib.contextmanager
def metered_with_acls():
    with k.server_with_acls() as (server, admin):
        yield server, admin, Meter(server)


def quotas(n):
    """set for users and client ids, describe, remove"""
    entities = [[{"entity_type": ("user", "client-id")[i % 2], "entity_name": f"q{i}"}]
                for i in range(n)]
    with metered_with_acls() as (_, admin, meter):
        for remove, left in ((False, n), (True, 0)):
            ops = [{"key": "producer_byte_rate", "value": 1e6, "remove": remove}]
            in_batches(admin, "AlterClientQuotas", 1, "entries",
                       [{"entity": entity, "ops": ops} for entity in entities])
            assert len(admin.succeed("DescribeClientQuotas", 1, {})["entries"]) == left
        return meter.cost()


def users(n):
    """add, list by command and Kafka, remove"""
    keys = {"iterations": 4096, "salt": b"s" * 32, "salted_password": b"p" * 32}
    names = [{"name": f"u{i}", "mechanism": 1} for i in range(n)]
    with metered_with_acls() as (_, admin, meter):
        in_batches(admin, "AlterUserScramCredentials", 0, "upsertions", [u | keys for u in names])
        assert meter.leat("user", "list", "--format", "csv").count("\n") == n + 1
        assert len(admin.succeed("DescribeUserScramCredentials", 0, {})["results"]) == n
        in_batches(admin, "AlterUserScramCredentials", 0, "deletions", names)
        return meter.cost()


def acls(n):
    """add, check as many names, list by command and Kafka, remove by principal"""
    entries = [k.acl("ann" if i % 2 else f"u{i}", k.DESCRIBE, k.GROUP, f"g{i}.", k.PREFIXED)
               for i in range(n)]
    anything = {"resource_type_filter": 1, "resource_name_filter": None, "pattern_type_filter": 1,
                "principal_filter": None, "host_filter": None, "operation": 1, "permission_type": 1}
    with metered_with_acls() as (server, admin, meter):
        admin.add_users(["ann"])
        in_batches(admin, "CreateAcls", 3, "creations", entries)
        with k.Client(server.kafka_port, "ann") as ann:
            in_batches(ann, "FindCoordinator", 4, "coordinator_keys",
                       [f"g{i}.x" for i in range(1, n, 2)])
        assert meter.leat("acl", "list", "--format", "csv").count("\n") == n + 1
        assert len(admin.succeed("DescribeAcls", 3, anything)["resources"]) == n
        in_batches(admin, "DeleteAcls", 3, "filters",
                   [anything | {"principal_filter": principal}
                    for principal in {entry["principal"] for entry in entries}])
        assert not admin.succeed("DescribeAcls", 3, anything)["resources"]
        return meter.cost()


def tokens(n):
    """add, use and remove by HTTP, list by command"""
    with metered_with_acls() as (server, _, meter):
        for i in range(n):
            body = json.dumps({"name": f"t{i}", "read": ["shop*"]})
            token = server.request("POST", "/v1/tokens", body).json["token"]
            assert server.get("/v1/jobs", {"Authorization": f"Bearer {token}"}).status == 200
        assert meter.leat("token", "list", "--format", "csv").count("\n") == n + 1
        for i in range(n):
            assert server.request("DELETE", f"/v1/tokens/t{i}").status == 200
        return meter.cost()


# Each workload, with its small size.
ROWS = [(groups, 10000), (topics, 990), (partitions, 1000), (columns, 1000), (parked_records, 1000),
        (quotas, 1000), (users, 9000), (acls, 10000), (tokens, 1000)]


def idle_share():
    """Returns the share of a core that a server with 100,000 groups uses without any request."""
    with metered() as (server, _):
        server.produce("t", {"n": 1})
        commit(server, [(f"g{i}", [("t", 0, i % 2)]) for i in range(100000)])
        time.sleep(5)
        before = cpu_seconds(server.process.pid)
        time.sleep(60)  # includes one check for expired offsets
        return (cpu_seconds(server.process.pid) - before) / 60


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append",
                        choices=[row.__name__ for row, _ in ROWS] + ["idle"])
    parser.add_argument("--runs", type=int, default=3)
    args = parser.parse_args()
    passed = True
    print("| what | sizes | CPU, s | ratio | memory, MiB | ratio | workload |")
    print("| --- | --- | --- | --- | --- | --- | --- |")
    for row, n in ROWS:
        if args.only and row.__name__ not in args.only:
            continue
        (cpu, kib), (cpu10, kib10) = (map(min, zip(*(row(size) for _ in range(args.runs)),
                                                   strict=True)) for size in (n, 10 * n))
        passed &= max(cpu10 / cpu, kib10 / kib) <= RATIO_MAX
        print(f"| {row.__name__.replace('_', ' ')} | {n:,} / {10 * n:,} | {cpu:.3f} / {cpu10:.3f} "
              f"| {cpu10 / cpu:.1f} | {kib / 1024:.1f} / {kib10 / 1024:.1f} | {kib10 / kib:.1f} "
              f"| {row.__doc__} |", flush=True)
    if not args.only or "idle" in args.only:
        share = idle_share()
        passed &= share <= IDLE_SHARE_MAX
        print(f"\nAn idle server with 100,000 groups uses {100 * share:.1f} % of a core.")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
