#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a node whose disk hangs or is full serves nothing old, is replaced, and returns."""

import json
import sys
import time
import unittest
import uuid
from contextlib import suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster import sessions
from tests.e2e.cluster.metadata import secured_cluster
from tests.support import runner
from tests.support.cluster import DETECTING
from tests.support.cluster_job_case import ClusterJobCase
from tests.support.disk import Disk, no_disk_here
from tests.support.hosting_cases import HangingJobs
from tests.support.raw_kafka import Closed
from tests.support.sick_disk import HangingSyncs, fill, frozen, full, has_problem

TOTAL = "/q/sums/total"


def leads(node):
    return node.metric('leat_node_role{role="leader"}') == 1


class Case(ClusterJobCase):
    def start(self, switch=None, disk=None, logs_there=False):
        """Starts a cluster whose job has state, and returns its leader, which has `disk`."""
        self.syncs = HangingSyncs(self)
        self.create(*DETECTING, env=self.syncs.env | ({"LEAT_FAIL": switch} if switch else {}))
        sick, *self.others = self.cluster.nodes
        if disk:
            sick.data = f"{disk.mount}/data"
        if logs_there:
            sick.trace_path = f"{disk.mount}/trace"
        self.cluster.start()
        self.send(sick, 1)
        self.query(sick)
        self.await_standbys()
        self.lead(sick)
        self.query(sick)
        return sick

    def successor(self):
        """Waits until another node serves, and the other healthy one names it."""

        def find():
            views = [node.view() for node in self.others]
            ports = {view and view.ports.get(view.leader) for view in views}
            return next(
                (n for n in self.others if ports == {n.kafka_port} and n.is_serving()), None
            )

        return self.until("another node serves", find)

    def change_metadata(self, node):
        """Starts a change that makes every node write raft.db and meta.db."""
        with suppress(OSError, Closed), node.connect(timeout=1) as c:
            c.create_topics({uuid.uuid4().hex: 1})

    def expect_return(self, node):
        """Checks that the node becomes a follower, and can lead again."""
        self.cluster.settle()
        self.until("the problem has ended", lambda: not has_problem(node, "disk-failing"))
        self.lead(node)
        self.send(node, 100)
        self.expect(node)


class HangingDisks(HangingJobs, Case):
    hanging_files = "jobs/"
    start_sick = Case.start

    def replace_leader(self, sick):
        self.change_metadata(sick)
        leader = self.successor()
        self.send(leader, 2)
        self.expect(leader)

    def test_a_leader_stops_serving_on_every_port(self):
        sick = self.start()
        live = self.enterContext(sick.events("/q/sums/live"))
        live.until("rows")
        idle = self.enterContext(sick.connect())
        with self.syncs.hang(sick):
            self.replace_leader(sick)
            self.until("the node no longer claims to lead", lambda: not leads(sick))
            for path in (TOTAL, f"{TOTAL}?confirmed=1", "/v1/topics/in/records"):
                self.assertEqual(sick.request("GET", path).status, 503)
            self.assertIn(live.until("end").json["code"], ("owner", "moved"))
            self.assertTrue(idle.is_closed())
            self.assertIsNone(sick.view())
            self.assertIsNone(sick.request("GET", "/v1/nodes").json["leader"])
            self.assertEqual(sick.get("/healthz/serving").status, 503)
            for node in self.cluster.nodes:
                self.until("the disk is reported", lambda n=node: has_problem(n, "disk-failing"))
            self.until("the node has missed its leader", lambda: has_problem(sick, "no-leader"))
            for node in self.cluster.nodes:
                self.until("nobody is paged", lambda n=node: n.get("/healthz/jobs").status == 200)
        self.expect_return(sick)

    def test_control_without_a_lease_the_old_leader_serves_old_rows(self):
        sick = self.start("lease_never_lapses")
        with self.syncs.hang(sick):
            self.replace_leader(sick)
            time.sleep(4.5)  # longer than a lease
            self.assertEqual(sick.get(TOTAL).json, [{"total": 1}])

    def test_a_short_lapse_costs_no_takeover(self):
        def history():
            return sick.metric("leat_node_elections_total"), sick.trace().count("now the owner")

        sick = self.start()
        before = history()
        with self.syncs.hang(sick, "meta.db"):
            self.change_metadata(sick)
            self.until("the lease has lapsed", lambda: not leads(sick))
        self.send(sick, 2)
        self.expect(sick)
        self.cluster.settle()
        self.assertEqual(history(), before)

    def test_a_follower_that_cannot_apply_metadata_accepts_no_removed_token(self):
        syncs = HangingSyncs(self)
        self.cluster = secured_cluster(*DETECTING)
        for node in self.cluster.nodes:
            node.env = syncs.env
        self.enterContext(self.cluster)
        leader, sick = self.cluster.leader(), self.cluster.followers()[0]
        self.succeed(leader, "GET", "/v1/topics/orders")
        added = self.command(leader, "token", "add", "app", "--read", "*", "--json")
        as_app = {"Authorization": f"Bearer {json.loads(added.out)['token']}"}

        def responds(status):
            return all(
                sick.get(path, as_app).status == status
                for path in ("/v1/status", "/v1/topics/orders/records")
            )

        self.until("the follower knows the token", lambda: responds(200))
        with syncs.hang(sick, "meta.db"):
            self.command(leader, "token", "remove", "app")
            self.until("the follower refuses to decide", lambda: responds(503))
            self.assertEqual(sick.request("GET", "/v1/status").status, 200)
        self.until("the follower has applied the removal", lambda: responds(401))

    def test_a_follower_that_cannot_apply_metadata_accepts_no_ended_admin_session(self):
        syncs = HangingSyncs(self)
        self.cluster = secured_cluster(*DETECTING)
        for node in self.cluster.nodes:
            node.env = syncs.env
        self.enterContext(self.cluster)
        leader, sick = self.cluster.leader(), self.cluster.followers()[0]

        def login(node):
            code = node.request("POST", "/v1/session/codes", {}).json.get("code", "")
            answer = node.request("POST", "/v1/session", {"code": code})
            return answer.status == 200 and sessions.session_of(answer)

        def shared_login():
            session = login(leader)
            return session and sick.get("/v1/status", session).status == 200 and session

        def log_out():
            headers = shared | {"Origin": f"http://{leader.http}"}
            return leader.request("DELETE", "/v1/session", None, headers, False).status != 503

        shared = self.until("the follower knows a session", shared_login)
        with syncs.hang(sick, "meta.db"):
            self.until("the session is ended", log_out)
            self.until("it is refused", lambda: sick.get("/v1/status", shared).status == 503)
            own = self.until("the node opens a session of its own", lambda: login(sick))
            self.assertEqual(sick.get("/v1/status", own).status, 200)
        self.until("the end is applied", lambda: sick.get("/v1/status", shared).status == 401)

    def test_followers_do_not_claim_to_serve_while_the_lease_of_their_leader_has_lapsed(self):
        syncs = HangingSyncs(self)
        sick = self.create(*DETECTING, env=syncs.env).start().leader()
        follower, number = self.cluster.followers()[0], sick.number
        with syncs.hang(sick, "meta.db"):
            self.change_metadata(sick)
            self.until("the follower is cut off",
                       lambda: follower.get("/healthz/serving").body.startswith("cut-off"))
            self.assertEqual(follower.request("GET", "/v1/nodes?local=1").json["leader"], number)
        for node in self.cluster.nodes:
            self.until("it serves again", lambda n=node: n.get("/healthz/serving").status == 200)


@unittest.skipIf(no_disk_here(), no_disk_here())
class RealDisks(Case):
    def test_a_leader_on_a_frozen_file_system_is_replaced(self):
        disk = self.enterContext(Disk("ext4", 64))
        sick = self.start(disk=disk)
        # The status waits while the reserve of disk space is written, just after the start.
        self.until(
            "the reserve exists",
            lambda: any(path.stat().st_size > 0 for path in Path(sick.data).glob("reserve")),
        )
        with frozen(disk):
            self.change_metadata(sick)
            leader = self.successor()
            self.send(leader, 2)
            self.expect(leader)
            self.until("the node no longer claims to lead", lambda: not leads(sick))
            self.assertEqual(sick.get(TOTAL).status, 503)
        self.expect_return(sick)

    def test_a_node_that_waits_for_its_log_does_not_repeat_an_old_report(self):
        def state():
            nodes = self.others[0].request("GET", "/v1/nodes?local=1").json["nodes"]
            return next(n["state"] for n in nodes if n["node"] == number)

        disk = self.enterContext(Disk("ext4", 64))
        sick = self.start(disk=disk, logs_there=True)
        number = sick.number
        self.until("the node reports", lambda: state() == "serving")
        with frozen(disk):
            self.until("the state is unknown", lambda: state() is None)
        self.until("the node reports again", lambda: state() == "serving")

    def test_a_leader_with_a_full_disk_is_replaced(self):
        def is_closed_after_a_change():
            fill(disk)  # the node may have freed some space when it stepped down
            self.change_metadata(self.successor())
            return sick.view() is None

        disk = self.enterContext(Disk("ext4", 64))
        sick = self.start(disk=disk)
        with full(disk):
            self.send(self.others[0], *range(2000))
            self.expect(self.successor())
            self.until("the node sends its clients elsewhere", is_closed_after_a_change)
        self.expect_return(sick)


if __name__ == "__main__":
    runner.main(runner.OverlappingRunner)
