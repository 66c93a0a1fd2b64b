#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests jobs in a cluster: takeovers, forwarding, deploying, shards, seeds and backups."""
import json
import os
import random
import shutil
import signal
import sqlite3
import subprocess
import sys
import threading
import urllib.error
import urllib.request
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.metadata import secured_cluster
from tests.support.cluster import DETECTING
from tests.support.cluster_job_case import ClusterJobCase, job_code
from tests.support.hosting_cases import COUNT, Deployments
from tests.support.postgres_outbox_fixture import JOB as OUTBOX_JOB
from tests.support.postgres_outbox_fixture import TABLE as OUTBOX_TABLE
from tests.support.postgres_test_server import Postgres
from tests.support.runner import needs_test_build, size
from tests.support.server import Answer, Server, await_stop, binary, leat, main

BETWEEN_CONNECTIONS = "db_reader_opened=stop@1"
SLOW_BELOW_THREE = """with recursive spin(n, total) as (
  select 1, sum(total) from sums union all select n + 1, total from spin where total < 3 and n < 2e7
) select max(total) as total from spin"""
SCHEMA = {"type": "record", "name": "Move", "fields": [{"name": "n", "type": "long"}]}


def registry(node, verb, path, body=None):
    request = urllib.request.Request(
        f"http://{node.registry}{path}", method=verb, data=body and json.dumps(body).encode(),
        headers={"Content-Type": "application/json"})
    try:
        with urllib.request.urlopen(request, timeout=60) as response:
            return Answer(response)
    except urllib.error.HTTPError as response:
        return Answer(response)


def register(node, subject="moves-value"):
    """Returns the schema's id, or None."""
    answer = registry(node, "POST", f"/subjects/{subject}/versions", {"schema": json.dumps(SCHEMA)})
    return answer.json.get("id")


class Quick(ClusterJobCase):
    def test_any_node_answers_and_the_job_continues_after_the_leader_is_killed(self):
        leader = self.create().start().leader()
        follower = self.cluster.followers()[0]
        self.send(follower, 1, 2)
        self.expect(follower)
        schema_id = register(follower)
        self.assertIsNotNone(schema_id)
        self.await_standbys()
        self.send(leader, 3)
        leader.kill()
        self.send(follower, 4)
        for node in self.cluster.awake():
            self.expect(node)
            self.until("the registry answers",
                       lambda n=node: registry(n, "GET", f"/schemas/ids/{schema_id}").status == 200)


class Takeovers(ClusterJobCase):
    def test_an_orderly_stop_a_pause_and_a_restart_of_all_nodes(self):
        leader = self.create(*DETECTING).start().leader()
        self.send(leader, 1)
        self.expect(leader)
        leader.terminate()
        paused = self.cluster.leader()
        self.send(paused, 2)
        leader.start()
        self.cluster.settle()
        paused.pause()
        self.send(self.cluster.leader(), 3)
        self.expect(leader)
        paused.resume()
        self.expect(paused)
        for node in self.cluster.nodes:
            node.kill()
        self.send(self.cluster.start().leader(), 4)
        for node in self.cluster.nodes:
            self.lead(node)
            self.send(node, 5)
            self.expect(node)
        for node in self.cluster.nodes:
            self.assertNotIn("did not match the checksum", node.trace())
            node.terminate()

    def test_a_node_with_a_new_disk_takes_over(self):
        leader = self.create(*DETECTING).start().leader()
        self.send(leader, 1, 2)
        self.expect(leader)
        follower = self.cluster.followers()[0]
        follower.erase()
        self.send(leader, 3)
        follower.start()
        self.lead(follower)
        self.send(follower, 4)
        self.expect(follower)

    def test_kills_and_pauses_under_load(self):
        self.create(*DETECTING).start()
        self.succeed(self.cluster.leader(), "GET", "/v1/topics/in")
        done, failures = threading.Event(), []

        def produce():
            try:
                while not done.is_set():
                    numbers = range(len(self.sent), len(self.sent) + 200)
                    lines = "".join(json.dumps({"n": n, "k": "a"}) + "\n" for n in numbers)
                    leat("produce", "in", "--key", "k", "--brokers", self.cluster.brokers,
                         "--timeout", 100, stdin=lines)
                    self.sent += numbers
            except AssertionError as failure:
                failures.append(str(failure))

        producer = threading.Thread(target=produce)
        producer.start()
        try:
            for _ in range(int(os.environ.get("LEAT_TAKEOVERS", size(3, 10)))):
                leader = self.cluster.settle()
                self.until("the job has worked",
                           lambda n=leader: failures or n.job("sums")["records_out"])
                self.assertEqual(failures, [])
                if random.random() < 0.7:
                    leader.kill()
                    self.cluster.leader()
                    leader.start()
                else:
                    leader.pause()
                    self.cluster.leader()
                    leader.resume()
        finally:
            done.set()
            producer.join()
        self.assertEqual(failures, [])
        self.send(self.cluster.leader(), 1)
        self.expect(self.cluster.leader())

    def test_produce_survives_a_leader_that_dies_before_its_first_record(self):
        leader = self.create().start().leader()
        self.succeed(leader, "GET", "/v1/topics/in")
        skipped = 100_000  # more than a pipe holds, so the write ends after the command connects
        command = self.enterContext(subprocess.Popen(
            [binary(), "produce", "in", "--key", "k", "--skip", str(skipped), "--brokers",
             leader.address],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        self.addCleanup(command.kill)
        command.stdin.write('{"n": 0, "k": "a"}\n' * skipped)
        command.stdin.flush()
        successor = self.cluster.kill(leader)
        out = command.communicate('{"n": 1, "k": "a"}\n{"n": 2, "k": "a"}\n', timeout=120)[0]
        self.assertEqual(command.returncode, 0, out)
        self.assertEqual([record["n"] for record in successor.consume("in")], [1, 2])

    def skip_without_followers(self, env):
        """Returns the status of an operator's action whose commit no other node can store."""
        leader = self.create(env=env).start().leader()
        self.send(leader, -1)
        self.until("the record is parked", lambda: leader.job("sums")["parked"] == 1)
        (parked,) = self.succeed(leader, "GET", "/v1/parked?job=sums").json["items"]
        for node in self.cluster.followers():
            node.kill()
        skip = {"job": "sums", "do": "skip", "id": parked["id"], "reason": "a test"}
        return leader.request("POST", "/v1/parked/decisions", skip).status

    def test_an_action_is_not_acknowledged_before_it_is_replicated(self):
        self.assertEqual(self.skip_without_followers({}), 503)

    def test_control_an_action_is_acknowledged_from_the_leaders_disk(self):
        self.assertLess(self.skip_without_followers({"LEAT_FAIL": "confirm_unreplicated"}), 300)

    def test_a_record_that_crashes_each_leader_is_parked(self):
        self.create(*DETECTING, env={"LEAT_FAIL": "lua_call=kill#poison"}).start()
        self.send(self.cluster.leader(), 1, 2)
        self.expect(self.cluster.leader())
        producer = threading.Thread(target=lambda: leat(
            "produce", "in", "--brokers", self.cluster.brokers, stdin='{"n":9,"k":"poison"}\n'))
        producer.start()
        crashes = []

        def is_parked():
            for node in self.cluster.nodes:
                if not node.is_running():
                    crashes.append(node)
                    node.launch()
            try:
                return any(node.job("sums")["parked"] == 1 for node in self.cluster.nodes)
            except OSError:  # the node has just crashed
                return False

        self.cluster.until("the record is parked", is_parked, 180)
        producer.join()
        self.assertIn(len(crashes), range(1, 8))
        self.send(self.cluster.settle(), 3)
        self.expect(self.cluster.leader())

    def test_shards_move_together_and_are_merged_on_any_node(self):
        leader = self.create("--shards", "sums=2").start().leader()
        for n, key in enumerate("abcdef"):
            self.send(leader, n, key=key)
        self.await_standbys()
        leader.kill()
        follower = self.cluster.followers()[0]
        self.send(follower, 10, -1)
        self.until("all shards have read their records",
                   lambda: self.query(follower) == [{"total": sum(self.sent)}])
        self.until("all is published", lambda: len(follower.consume("out")) >= len(self.sent))
        self.assertEqual(sorted(r["n"] for r in follower.consume("out")), self.sent)
        self.assertEqual(len(self.succeed(follower, "GET", "/v1/parked").json["items"]), 1)
        self.assertEqual(self.succeed(follower, "GET", "/v1/tasks").json["items"], [])

    def test_a_postgresql_outbox_is_published_once(self):
        app = self.enterContext(Postgres()).database()
        app.sql(OUTBOX_TABLE)
        self.create(env={"SHOP": app.url})
        for node in self.cluster.nodes:
            node.file("sums.lua", OUTBOX_JOB % ("", ':select { n = "payload.n" }'))
        self.cluster.start()
        for first in range(0, 300, 100):
            leader = self.cluster.settle()
            for n in range(first, first + 100):
                app.sql(f"""insert into outbox (payload) values ('{{"n": {n}}}')""")
                if n == first + 50:
                    leader.kill()
            leader.start()
            self.until("all is published", lambda n=leader, f=first: n.leat(
                "consume", "out", code=None).out.count("\n") >= f + 100)
        self.assertEqual([r["n"] for r in leader.consume("out")], list(range(300)))
        self.until("the outbox is empty", lambda: app.one("select count(*) from outbox") == "0")

    def test_a_captured_transaction_that_spills_is_published_once(self):
        app = self.enterContext(Postgres()).database()
        app.sql("create table t (id int primary key)")
        self.create(*DETECTING, env={"SHOP": app.url})
        for node in self.cluster.nodes:
            node.file("sums.lua", """job "sums" { version = 1, commit = { bytes = 200 } }
                local t = from.table { postgres = "env:SHOP", table = "t" }
                t:into(table "t" "id integer primary key") t:to "out"
                view "size" "select count(*) as n from t" { materialized = true }
                query "total" { sql = "select n from size" }""")
            node.env["LEAT_FAIL"] = "after_spill=kill@30"  # in a node's second transaction
        self.cluster.start()
        self.until("the table is read", lambda: self.query(self.cluster.leader()) == [{"n": 0}])
        deaths = 0
        for end in (400, 800, 1200):
            self.cluster.settle()
            app.sql(f"insert into t select generate_series({end - 400}, {end - 1})")

            def is_applied(end=end):
                nonlocal deaths
                for node in self.cluster.nodes:
                    if not node.is_running():
                        deaths += 1
                        node.env["LEAT_FAIL"] = ""
                        node.start()
                try:
                    answer = self.cluster.nodes[0].request("GET", "/q/sums/total")
                except OSError:
                    return False
                if answer.status == 200:
                    self.assertIn(answer.json, ([{"n": end - 400}], [{"n": end}]))
                return answer.status == 200 and answer.json == [{"n": end}]

            self.until("the transaction is applied", is_applied)
        leader = self.cluster.settle()
        self.until("all is published", lambda: len(leader.consume("out")) >= 1200)
        self.assertEqual([r["id"] for r in leader.consume("out")], list(range(1200)))
        self.assertGreater(deaths, 0)

    def test_the_state_log_is_truncated_on_all_nodes(self):
        self.create(*DETECTING)
        for node in self.cluster.nodes:
            node.file("sums.lua", job_code(more='from "big" :by "$key":aggregate '
                                                '{ text = last "text" }:into "texts"'))
            node.args += ["--topic", "big=1"]
        leader = self.cluster.start().leader()
        self.send(leader, 1)
        self.expect(leader)

        def start():
            leader.produce("big", *({"k": str(i), "text": os.urandom(200_000).hex()}
                                    for i in range(10)), key="k")
            topic = self.succeed(leader, "GET", "/v1/topics/__job_state.sums").json
            return topic["offsets"][0]["start"]

        def first_segments(node):
            return [p for p in Path(node.data, "topics").rglob(f"{0:020}.log")
                    if b"1.db" in p.open("rb").read(1 << 20)]

        self.cluster.until("the log has a new start", start, 300)
        for node in self.cluster.nodes:
            self.until(f"{node.peer} has freed a segment", lambda n=node: not first_segments(n))
        follower = self.cluster.followers()[0]
        follower.erase()
        follower.start()
        self.lead(follower)
        self.expect(follower)


class Requests(ClusterJobCase):
    def test_routes_go_to_the_leader_except_those_about_the_node(self):
        # A follower itself answers only probes, metrics, the status with its events and history,
        # /openapi.json, the console's files and sessions, and the pause of a backup.
        leader = self.create().start().leader()
        follower = self.cluster.followers()[0]
        created = follower.request("POST", "/v1/topics", {"topic": "new", "partitions": 1})
        self.assertEqual(created.headers["Leat-Owner"], leader.peer, created.body)
        anonymous = follower.request("POST", "/v1/topics", {"topic": "no"}, token=False)
        self.assertEqual(anonymous.status, 401)
        appended = follower.request("POST", "/v1/topics/new/records", {"value": {"n": 1}})
        self.assertEqual(appended.json["positions"], "new:0@0")
        self.assertEqual(len(follower.get("/v1/topics/new/records").json["items"]), 1)
        self.assertEqual(registry(follower, "GET", "/subjects/none/versions").json["error_code"],
                         40401)
        self.assertEqual(follower.get("/nothing").status, 404)

        for node in (leader, self.cluster.followers()[1]):
            node.kill()
        for path in ("/healthz", "/readyz", "/metrics", "/v1/status", "/v1/history", "/console/",
                     "/v1/session", "/openapi.json"):
            self.assertEqual(follower.get(path).status, 200, path)
        refused = follower.request("POST", "/v1/topics/new/records", {"value": 2})
        self.assertEqual((refused.status, refused.json["code"]), (503, "no-leader"))
        self.assertEqual(registry(follower, "GET", "/subjects").json["error_code"], 503)

    def test_the_leader_applies_the_permissions_of_a_forwarded_caller(self):
        self.cluster = self.enterContext(secured_cluster())
        leader, follower = self.cluster.leader(), self.cluster.followers()[0]
        self.succeed(follower, "GET", "/v1/topics/orders")
        token = self.command(follower, "token", "add", "app", "--produce", "orders", "--json").out
        as_app = {"Authorization": f"Bearer {json.loads(token)['token']}"}
        self.succeed(follower, "POST", "/v1/topics/orders/records", {"value": 1}, as_app)
        for verb, path in (("GET", "/v1/topics/orders/records"), ("DELETE", "/v1/topics/orders")):
            self.assertEqual(follower.request(verb, path, headers=as_app).status, 403)
            self.assertEqual(follower.request(verb, path, token=False).status, 401)
        self.assertEqual(registry(follower, "GET", "/subjects").status, 401)
        self.assertEqual(leader.get("/v1/peer/state-log?name=__job_state.x&partition=0",
                                    {"Authorization": f"Bearer {leader.token}"}).status, 404)

    def test_a_live_query_is_relayed_and_ends_with_its_leader(self):
        leader = self.create().start().leader()
        follower = self.cluster.followers()[0]
        self.send(follower, 1)
        self.query(follower)
        with follower.events("/q/sums/live") as events:
            self.assertIn('"total":1', events.next().data)
            self.send(follower, 2)
            while '"total":3' not in events.next().data:
                pass
            leader.kill()
            events.until("end")


class QueryCommand(ClusterJobCase):
    """`leat query` begins on the leader's files, and the job moves before it ends."""

    def begin(self, query, records_ahead, fail="", options=()):
        self.old = self.create(settings="return { sql = true }").start().leader()
        self.send(self.old, 1)
        self.query(self.old)
        # The command must find frames in the WAL, so a reader keeps some from being checkpointed.
        db = sqlite3.connect(f"file:{self.old.data}/jobs/sums/1.db?mode=ro", uri=True)
        self.addCleanup(db.close)
        db.executescript("begin; select * from sums")
        self.send(self.old, 0)
        self.query(self.old)
        partition, _, offset = self.position.partition("@")
        command = self.enterContext(subprocess.Popen(
            [binary(), "query", "sums", query, "--format", "ndjson", "--data", self.old.data,
             "--min-position", f"{partition}@{int(offset) + records_ahead}", "--wait", "60000",
             *options],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env=os.environ | {"LEAT_FAIL": fail}))
        self.addCleanup(command.kill)
        self.until("the command has opened the job's file",
                   lambda: "1.db-shm" in Path(f"/proc/{command.pid}/maps").read_text())
        if fail:
            await_stop(command)
        db.close()
        return command

    def move_and_add_two(self):
        successor = next(node for node in self.cluster.nodes if node is not self.old)
        self.lead(successor)
        self.send(successor, 2)
        self.query(successor)
        self.await_standbys()

    def expect_three(self, command):
        out = command.communicate(timeout=300)[0]
        self.assertEqual((command.returncode, out), (0, '{"total":3}\n'))

    def test_a_wait_follows_the_job(self):
        command = self.begin("total", 1)
        self.move_and_add_two()
        self.expect_three(command)

    def test_a_result_from_overwritten_files_is_discarded(self):
        # The release build ignores LEAT_QUERY_MS, and would end the statement after a second.
        command = self.begin(SLOW_BELOW_THREE, 0, options=("--timeout", "10m"))
        stat = Path(f"/proc/{command.pid}/stat")
        ticks = int(stat.read_text().split()[13])
        self.until("the query runs", lambda: int(stat.read_text().split()[13]) > ticks + 20)
        command.send_signal(signal.SIGSTOP)
        self.move_and_add_two()
        command.send_signal(signal.SIGCONT)
        self.expect_three(command)

    def test_a_job_that_has_returned_is_read_from_its_new_wal(self):
        command = self.begin("total", 2)
        command.send_signal(signal.SIGSTOP)
        self.assertEqual(self.resume_after_a_return(command), (0, '{"total":3}\n'))

    @needs_test_build
    def test_so_is_one_that_returns_between_two_connections(self):
        command = self.begin("total", 2, BETWEEN_CONNECTIONS)
        self.assertEqual(self.resume_after_a_return(command), (0, '{"total":3}\n'))

    @needs_test_build
    def test_control_a_new_wal_is_taken_for_a_damaged_one(self):
        # The harm needs both WALs to use the same frames, which the test cannot arrange.
        for _ in range(6):
            command = self.begin("total", 2, BETWEEN_CONNECTIONS + ",wal_without_generation")
            if "the WAL's frame" in (out := self.resume_after_a_return(command)[1]):
                break
            self.doCleanups()
        self.assertIn("the WAL's frame", out)

    def resume_after_a_return(self, command):
        await_stop(command)
        self.move_and_add_two()
        self.lead(self.old)
        self.query(self.old)
        # An open read transaction keeps the next commit from being checkpointed.
        uri = f"file:{self.old.data}/jobs/sums/1.db?mode=ro"
        with closing(sqlite3.connect(uri, uri=True)) as db:
            db.executescript("begin; select * from sums")
            self.send(self.old, 0)
            command.send_signal(signal.SIGCONT)
            out = command.communicate(timeout=300)[0]
        return command.returncode, out


class Deploying(Deployments, ClusterJobCase):
    def test_a_job_with_a_schema_takes_over_and_is_deployed_from_a_follower(self):
        code = job_code().replace('from "in"', 'from "in" { schema = "in-value" }')
        self.create()
        for node in self.cluster.nodes:
            node.file("sums.lua", code)
        leader = self.cluster.start().leader()
        self.assertIsNotNone(register(leader, "in-value"))
        self.position = self.succeed(leader, "POST", "/v1/topics/in/records?schema=in-value",
                                     {"key": "a", "value": {"n": 7}}).json["positions"]
        self.sent.append(7)
        self.expect(leader)
        self.cluster.kill(leader)
        follower = self.cluster.followers()[0]
        self.expect(follower)
        follower.file("sums.lua", code + COUNT)
        # The schema cannot be read during a further election.
        self.cluster.until("the follower reloads the job",
                           lambda: self.command(follower, "reload", "sums", code=None).code == 0)
        self.assertEqual(self.query(follower, "/count"), [{"n": 1}])

    def test_an_sqlite_outbox_is_refused(self):
        self.create()
        for node in self.cluster.nodes:
            node.file("sums.lua", 'job "sums" { version = 1 } from.outbox { name = "app", '
                                  'sqlite = "app.db", table = "outbox" } :to "out"')
        self.assertIn("cannot read an SQLite outbox",
                      self.cluster.start().leader().job("sums")["why"])

    def test_a_job_starts_over_once_its_state_log_and_directories_are_deleted(self):
        self.start_over()

    def test_so_do_its_shards(self):
        self.start_over("--shards", "sums=2")

    def start_over(self, *args):
        leader = self.create(*args).start().leader()
        self.send(leader, 1)
        self.expect(leader)
        self.assertIn("running job", leader.request("DELETE", "/v1/topics/__job_state.sums").body)
        files = [node.args.pop() for node in self.cluster.nodes]
        for node in self.cluster.nodes:
            node.kill()
            shutil.rmtree(Path(node.data, "jobs", "sums"), ignore_errors=True)
            shutil.rmtree(Path(node.data, "published"), ignore_errors=True)
            self.assertNotIn("already has records of a job", node.trace())
        leader = self.cluster.start().leader()
        leader.leat("topics", "delete", "__job_state.sums", "--yes")
        for node, file in zip(self.cluster.nodes, files, strict=True):
            node.kill()
            node.args.append(file)
        self.cluster.start()
        self.assertEqual(self.query(leader), [{"total": 1}])
        self.until("the output is published again", lambda: len(leader.consume("out")) == 2)
        self.assertIn("topic out already has records of a job",
                      "".join(node.trace() for node in self.cluster.nodes))

    def lose_all_state(self, edition):
        """Tests the rule lost-state. Returns the leader."""
        for node in self.create().nodes:
            node.file("sums.lua", job_code().replace("{ ", f"{{ edition = {edition}, ", 1))
        leader = self.cluster.start().leader()
        position = Path(leader.data, "published", "sums")
        self.until("the job has a position", position.exists)
        first = position.read_bytes()
        self.send(leader, 1)
        self.expect(leader)
        self.until("the position is stored", lambda: position.read_bytes() != first)
        files, stored = [node.args.pop() for node in self.cluster.nodes], position.read_bytes()
        for node in self.cluster.nodes:
            node.kill()
            shutil.rmtree(Path(node.data, "jobs", "sums"), ignore_errors=True)
            Path(node.data, "published").mkdir(exist_ok=True)  # as if each had been the leader
            Path(node.data, "published", "sums").write_bytes(stored)
        self.cluster.start().leader().leat("topics", "delete", "__job_state.sums", "--yes")
        for node, file in zip(self.cluster.nodes, files, strict=True):
            node.kill()
            node.args.append(file)
        return self.cluster.start().leader()

    def test_a_job_of_edition_3_that_has_lost_all_its_state_starts_over(self):
        leader = self.lose_all_state(3)
        self.until("the output is published again", lambda: len(leader.consume("out")) == 2)
        self.send(leader, 2)
        self.assertEqual(self.query(leader), [{"total": 3}])

    def test_a_job_that_has_lost_all_its_state_waits_for_a_decision(self):
        leader = self.lose_all_state(4)
        leader.wait_job("sums", lambda job: job["reason"] == "database-older")
        self.assertEqual(len(leader.consume("out")), 1)
        done = leat("restore", "--finish", "--accept", "--reason", "test", "--data", leader.data)
        self.assertIn("sums, outputs (repeats)", done.out)
        self.until("the output is published again", lambda: len(leader.consume("out")) == 2)


class Seeds(ClusterJobCase):
    def run_alone(self, env=None):
        """Runs the job on a single node, and returns that node, stopped and with its peers."""
        first = self.create(env=env).nodes[0]
        peers, first.peers = first.peers, []
        first.start()
        self.send(first, 1, 2)
        self.expect(first)
        first.terminate()
        first.peers = peers
        return first

    def test_a_single_node_brings_its_job_into_the_cluster(self):
        first = self.run_alone()
        self.cluster.start()
        self.send(first, 3)
        self.expect(first)
        first.kill()
        self.send(self.cluster.leader(), 4)
        self.expect(self.cluster.leader())

    def lead_elsewhere_before_seeding(self, env=None):
        first = self.run_alone(env)
        other, file = self.cluster.nodes[1], first.args.pop()
        self.cluster.start()
        self.lead(first)
        self.until("the status says that the leader lacks the file",
                   lambda: "has no file for this job" in other.job("sums")["why"])
        self.lead(other)
        return first, other, file

    def test_no_other_leader_starts_the_job_without_its_state(self):
        first, other, file = self.lead_elsewhere_before_seeding()
        self.until("the job waits", lambda: "has run before" in other.job("sums")["why"])
        self.expect_blocked("has run before")
        self.expect_no_failure_tolerated("not known to be replicated")
        self.assertIn("cannot be removed yet",
                      self.command(other, "nodes", "remove", str(first.number), code=1).err)
        first.terminate()
        first.args.append(file)
        first.start()
        self.until("the leadership returns", lambda: self.cluster.find_leader() is first)
        self.until("any one may fail",
                   lambda: self.command(other, "nodes", "status", code=None).code == 0)
        self.send(first, 3)
        self.expect(first)
        self.lead(other)
        self.expect(other)

    def test_no_failure_is_tolerated_during_the_first_snapshot(self):
        first = self.run_alone()
        first.env = {**first.env, "LEAT_FAIL": "shipment_begun=sleep,report"}
        self.cluster.start()
        first.await_failpoint("shipment_begun")
        self.expect_no_failure_tolerated(f"only node {first.number} has the state of job sums")
        self.assertIn("cannot be removed yet",
                      self.command(first, "nodes", "remove", str(first.number), code=1).err)

    def test_control_an_unmarked_log_lets_the_job_publish_again(self):
        _, other, _ = self.lead_elsewhere_before_seeding({"LEAT_FAIL": "seed_unmarked"})
        self.until("outputs are doubled", lambda: len(other.consume("out")) == 4)


class Backups(ClusterJobCase):
    def test_a_leader_without_the_job_file_is_reported_and_takes_no_backup(self):
        leader = self.create().start().leader()
        backups = os.path.join(leader.folder, "backups")
        self.send(leader, 1)
        self.expect(leader)
        self.command(leader, "backup", backups)
        before = self.command(leader, "backup", "list", backups).out
        bare = self.cluster.followers()[0]
        bare.terminate()
        bare.args.pop()
        self.cluster.start()
        self.expect_no_failure_tolerated(f"node {bare.number} has no file for job sums")
        self.lead(bare)
        self.expect_blocked("has no file for this job")
        self.assertIn("would lack sums",
                      self.command(bare, "backup", backups, "--keep", "1", code=1).err)
        self.assertEqual(self.command(bare, "backup", "list", backups).out, before)
        self.lead(leader)
        self.expect(bare)
        self.until("it is healthy", lambda: bare.request("GET", "/healthz/jobs").status == 200)

    def test_the_leaders_backup_restores_a_single_node_that_forms_a_new_cluster(self):
        leader = self.create().start().leader()
        backups = os.path.join(leader.folder, "backups")
        self.send(leader, 1, 2)
        self.expect(leader)
        leader.kill()
        self.assertIn("stopped node", self.command(leader, "backup", backups, code=1).err)
        stopped, leader, follower = leader, self.cluster.leader(), self.cluster.followers()[0]
        self.send(leader, 3)
        self.assertIn(leader.peer, self.command(follower, "backup", backups, code=1).err)
        self.assertEqual(self.command(leader, "backup", backups).err, "")
        self.assertIn("node of a cluster",
                      self.command(stopped, "restore", backups, "--job", "sums", code=4).err)
        for node in self.cluster.nodes:
            node.erase()

        self.command(follower, "restore", backups)
        self.command(follower, "verify")
        with Server(os.path.join(follower.folder, "sums.lua"), data=follower.data) as single:
            self.assertEqual(single.get("/v1/topics/__job_state.sums").status, 404)
            self.send(single, 4)
            self.expect(single)
        self.cluster.start()
        self.send(follower, 5)
        self.expect(follower)
        follower.kill()
        self.expect(self.cluster.leader())

    def test_a_pause_fails_if_the_leader_changes(self):
        leader = self.create(*DETECTING).start().leader()
        self.send(leader, 1)
        self.expect(leader)
        pause = self.succeed(leader, "POST", "/v1/storage/pause", {"ms": 8000}).json["pause"]
        self.assertEqual(leader.request("POST", "/v1/storage/pause", {"end": pause}).status, 200)
        pause = self.succeed(leader, "POST", "/v1/storage/pause", {"ms": 8000}).json["pause"]
        leader.pause()
        self.cluster.leader()
        leader.resume()
        self.until("the old leader knows", lambda: not leader.is_serving())
        ended = leader.request("POST", "/v1/storage/pause", {"end": pause})
        self.assertIn(ended.status, (409, 421))


if __name__ == "__main__":
    main()
