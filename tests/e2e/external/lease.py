#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that an owner with a sick disk gives its job away, and that a single server reports it."""

import sys
import time
import unittest
from contextlib import suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.disk import Disk, no_disk_here
from tests.support.failover_case import FailoverCase, as_json, main
from tests.support.failover_cluster import session_expires
from tests.support.hosting_cases import HangingJobs
from tests.support.raw_kafka import batch
from tests.support.server import Server, until
from tests.support.sick_disk import HangingSyncs, frozen, full, has_problem


@session_expires  # a write is overdue only after a session timeout
class Case(FailoverCase):
    def start_owner(self, disk=None, env=None):
        owner = self.group.add("--standby", env=env)
        if disk:
            owner.data = f"{disk.mount}/data"
        owner.start()
        self.send(1)
        self.expect(owner)
        return owner

    def start_standby(self):
        standby = self.group.start("--standby")
        self.until(
            "the standby has a copy", lambda: list(self.directory(standby).glob("*.standby"))
        )
        return standby

    def await_report(self, sick):
        self.until("the process reports its disk", lambda: has_problem(sick, "disk-failing"))

    def successor(self):
        standby = self.group.processes[1]
        self.until("the standby owns the job", lambda: standby.owns("sums"))
        return standby

    def expect_replaced(self, sick):
        """Checks that the standby runs the job, and that the sick process forwards to it."""
        standby = self.successor()
        self.send(10)
        self.expect(standby)
        self.expect(sick)
        self.until("the old owner says so", lambda: not sick.owns("sums"))

    def expect_return(self, sick):
        """Checks that the process has become a standby, which can take over."""
        self.until("the problem has ended", lambda: not has_problem(sick, "disk-failing"))
        self.send(20)
        self.expect(sick)
        self.group.processes[1].terminate()
        self.send(30)
        self.expect(sick)


class HangingDisks(HangingJobs, Case):
    hanging_files = ""

    def start_sick(self):
        self.syncs = HangingSyncs(self)
        sick = self.start_owner(env=self.syncs.env)
        self.start_standby()
        return sick

    def test_the_only_process_keeps_the_job_until_another_starts(self):
        self.group.jobs["sums.lua"] = self.code(settings="edition = 4")
        self.group.args += ["--session-timeout", "10s"]  # a longer one delays the report
        syncs = HangingSyncs(self)
        sick = self.start_owner(env=syncs.env)
        with syncs.hang(sick):
            self.send(2)
            self.await_report(sick)
            self.assertNotEqual(self.command(sick, "status", "--check", code=None).code, 0)
            self.assertTrue(sick.owns("sums"))
            self.group.add("--standby").start()
            self.expect_replaced(sick)
        self.expect_return(sick)

    def test_control_an_owner_that_does_not_forfeit_stops_the_job(self):
        syncs = HangingSyncs(self)
        self.group.args += ["--session-timeout", "10s"]
        sick = self.start_owner(env=syncs.env | {"LEAT_FAIL": "sick_owner_stays"})
        standby = self.start_standby()
        with syncs.hang(sick):
            self.send(2)
            self.await_report(sick)
            time.sleep(4)  # longer than a rebalance
            self.assertFalse(standby.owns("sums"))


class SingleServers(Case):
    def expect_outage(self, server, syncs, write):
        def probes():
            return [server.get(f"/healthz{p}").status for p in ("", "/serving", "/jobs")]

        def fails_after_a_write():
            write()
            return probes() == [200, 503, 503]

        server.args.append(server.file("sums.lua", self.code(settings="edition = 4")))
        self.enterContext(server).settled("sums")
        until("the server is healthy", lambda: probes() == [200, 200, 200])
        with syncs.hang(server):
            until("the probes fail", fails_after_a_write)
            self.assertTrue(has_problem(server, "disk-failing"))
        until("the server is healthy again", lambda: probes() == [200, 200, 200])

    def test_the_embedded_broker_reports_a_hanging_disk(self):
        def append():
            with suppress(OSError), server.connect(timeout=1) as c:
                c.produce(f"{self.tag}.in", 0, batch([(b"a", as_json(1))]))

        syncs = HangingSyncs(self)
        server = Server("--topic", f"{self.tag}.in=1", env=syncs.env)
        self.expect_outage(server, syncs, append)

    def test_a_server_with_kafka_reports_a_hanging_disk(self):
        syncs = HangingSyncs(self)
        server = Server("--kafka", self.kafka.address, env=syncs.env)
        self.expect_outage(server, syncs, lambda: self.send(1))


@unittest.skipIf(no_disk_here(), no_disk_here())
class RealDisks(Case):
    def survive(self, fault):
        disk = Disk("ext4", 64)
        self.addCleanup(disk.__exit__)
        self.addCleanup(self.group.close)
        sick = self.start_owner(disk)
        self.start_standby()
        with fault(disk):
            self.send(*range(2000))
            self.expect_replaced(sick)
        self.expect_return(sick)

    def test_the_job_leaves_a_frozen_file_system(self):
        self.survive(frozen)

    def test_the_job_leaves_a_full_disk(self):
        self.survive(full)


if __name__ == "__main__":
    main()
