#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Provokes each situation in which a replicated job is refused, waits or stops."""
import json
import secrets
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.failover_case import FailoverCase, main
from tests.support.failover_cluster import FailoverCluster, session_expires
from tests.support.kafka_fault_proxy import Proxy
from tests.support.raw_kafka import EARLIEST, batch
from tests.support.secured_server import SecuredServer
from tests.support.server import Server, leat

WIDE = """moves:map(function(v) return { n = v.n, pad = ("x"):rep(4000) } end)
    :into(table "wide" [[ n integer primary key, pad text ]])"""


def last_record(connection, topic):
    start = connection.list_offsets(topic, 0, EARLIEST)[2]
    return connection.records(topic, 0, start)[-1]


class Case(FailoverCase):
    def stops(self, process, *texts, state="stopped"):
        """Waits until the status of the job shows the state, and a reason with the texts."""
        def fits():
            job = process.get("/status").json["jobs"][0]
            return job["state"] == state and all(text in job["why"] for text in texts)

        self.until(f"the job is {state}: {texts}", fits)

    def unreplicated(self, process):
        """Returns a server without replication, with the process's file and data directory."""
        return Server("--kafka", self.kafka.address, "--prefix", self.group.prefix,
                      process.args[-1], data=process.data)

    def seeded(self):
        """Returns a process that has run the job and has stopped."""
        process = self.group.start()
        self.send(1)
        self.expect(process)
        process.terminate()
        return process


class Quick(Case):
    def test_settings_that_exclude_replication(self):
        process = self.group.add(settings="return { kafka = { delivery = 'at-least-once' } }")
        settings, file = process.args[0], process.args[-1]
        kafka = ["--kafka", self.kafka.address]
        for args, text in (
                (["serve", settings, "--replicate", *kafka], "replication needs transactions"),
                (["serve", file, "--replicate"], "name one with --kafka"),
                (["serve", file, "--standby", *kafka], "add --replicate"),
                (["run", file, "--replicate", *kafka], "use `leat serve`")):
            self.assertIn(text, self.command(process, *args, code=2).err)
        self.assertFalse(Path(process.data).exists())

    def test_an_sqlite_outbox(self):
        process = self.group.start(jobs={"relay.lua": """job "relay" { version = 1 }
            from.outbox { name = "app", sqlite = "app.db", table = "outbox" } :to "copy" """})
        self.stops(process, "exists on one machine only", "unreplicated `leat serve --kafka`")

    def test_commands_on_a_standby_and_without_a_server(self):
        # Beside a standby, plan and why need --http. Beside a process that does not list the job,
        # plan with --kafka and --replicate refuses a job that has a state log. Without a data
        # directory it only warns, so that permissions can be checked from any machine.
        owner, standby = self.pair()
        self.send(-1)
        self.query(owner)
        self.until("the owner is noted", (self.directory(standby) / "owner").exists)
        for command in (["replay", "sums"], ["plan", standby.args[-1]],
                        ["why", "sums", "sums", "a"], ["backup", f"{standby.folder}/vault"]):
            said = self.command(standby, *command, code=1).err
            self.assertIn(f"on the owner's machine (last known: {owner.peer}", said)
        standby.terminate()
        owner.terminate()
        for command in (["dlq", "retry", "sums", "1"],
                        ["inputs", "resume", "sums", f"{self.tag}.in", "--reason", "a test"]):
            self.assertIn("start the server", self.command(owner, *command, code=1).err)
        for process in (owner, standby):
            with self.unreplicated(process) as plain:
                self.stops(plain, "start the server with --replicate", "back up the owner")
        self.query(owner.start())
        self.command(owner, "dlq", "skip", "sums", "1", "--reason", "a test")

    def test_lists_and_decisions_on_a_standby_are_forwarded(self):
        # Beside a standby and without --http, dlq prints the fields of the HTTP API and accepts the
        # ids of resolved records. outbox acts on topics only if the job reports that it is blocked.
        owner, standby = self.pair()
        self.send(-1)
        self.query(owner)

        def run(*command):
            return json.loads(self.command(standby, *command, "--json").out)

        self.assertEqual([r["id"] for r in run("dlq", "list", "sums", "--key", "a")], [1])
        self.assertEqual(run("dlq", "list", "sums", "--key", "b"), [])
        self.assertIn("negative", self.command(standby, "dlq", "list", "sums").out)
        self.assertEqual([c["records"] for c in run("dlq", "causes", "sums")], [1])
        self.assertEqual(run("dlq", "retry", "sums", "1")["outcomes"][0]["outcome"], "failed")
        self.assertEqual(run("dlq", "skip", "sums", "--all", "-r", "a test")["skipped"], [1])
        self.assertIn("nothing is parked", self.command(owner, "dlq", "list", "sums").out)
        self.until("nothing is pending",
                   lambda: "no pending records" in self.command(standby, "outbox").out)
        self.assertIn("not waiting", self.command(standby, "outbox", "accept", "sums", code=1).err)
        for command in (["inputs", "sums"], ["dlq", "export", "sums", "--skipped"]):
            self.assertEqual(*(self.command(p, *command).out for p in (standby, owner)))
        token = Path(standby.file("token", standby.token))
        token.chmod(0o600)
        for command in (["why", "sums", "sums", "a"], ["plan", standby.args[-1]]):
            remote = leat(*command, "--http", standby.http, "--token-file", token)
            self.assertEqual(remote.out, self.command(owner, *command).out)
        resumed = run("inputs", "resume", "sums", f"{self.tag}.in", "-r", "a test")
        self.assertEqual(resumed["by"], "server")

    def test_the_status_says_why_the_owner_cannot_be_reached(self):
        owner = self.group.start()
        self.query(owner)
        other = self.group.start(env={"LEAT_FAIL": "peer_is_remote"})

        def is_explained():
            said = " ".join(self.command(other, "status", code=None).out.split())
            return "the owner cannot be reached" in said and "--secret FILE" in said

        self.until("the status has the reason", is_explained)

    def test_an_empty_process_that_comes_first_publishes_nothing_again(self):
        existing = self.group.add()
        with self.unreplicated(existing) as plain:
            self.send(1, 2)
            self.expect(plain)
        self.stops(self.group.start(), "has run before", "has its progress", state="waiting")
        self.assertEqual(self.published(), self.sent)

    def test_another_number_of_shards(self):
        process = self.seeded()
        process.args += ["--shards", "sums=2"]
        self.stops(process.start(), "first started with 1 shard", "a new name")
        self.stops(self.group.start("--shards", "sums=2"), "has 1 shard", "new job name")

    def test_a_directory_that_was_never_replicated(self):
        self.group.jobs = {"sums.lua": self.code(more=WIDE)}
        unreplicated = self.group.add()
        with self.unreplicated(unreplicated) as plain:
            self.send(*range(100))
            self.query(plain)
        seed = self.group.add(env={"LEAT_FAIL": "small_snapshots,snapshot_slice=kill"})
        shutil.copytree(unreplicated.data, seed.data)
        seed.launch()
        seed.process.wait(60)
        waiting = self.group.start()
        self.stops(waiting, f"the state is on {seed.peer} only", state="waiting")
        seed.env = {}
        seed.start()
        self.expect(waiting)
        self.stops(unreplicated.start(), "Remove this directory", "delete the topic")

    def test_a_state_topic_that_is_missing_or_recreated(self):
        process = self.seeded()
        self.kafka.delete(self.group.state_topic("sums"))
        self.stops(process.start(), "does not exist", "restore")
        process.terminate()
        self.group.start("--start-empty", "sums")
        self.group.owner("sums")
        self.stops(process.start(), "has another id", "restore")

    def test_a_state_topic_without_its_snapshot(self):
        self.seeded()
        topic = self.group.state_topic("sums")
        with self.kafka.leader(topic, 0).connect() as c:
            last = last_record(c, topic).offset
            self.assertEqual(c.delete_records(topic, 0, last), 0)
        self.stops(self.group.start(), "has lost its last snapshot", "restore")

    def test_a_shipment_in_a_newer_format(self):
        self.seeded()
        topic = self.group.state_topic("sums")
        with self.kafka.leader(topic, 0).connect() as c:
            last = last_record(c, topic)
            c.produce(topic, 0, batch([(last.key, bytes([200, 9, 8, 7]) + last.value[4:])]))
        self.stops(self.group.start("--standby"), "upgrade to leat 9.8.7")

    def test_too_much_is_unconfirmed(self):
        proxy = self.enterContext(Proxy(self.kafka.address))
        self.group = self.enterContext(
            FailoverCluster(proxy.address, {"sums.lua": self.code(more=WIDE)}))
        process = self.group.start(env={"LEAT_FAIL": "small_wal_limit"})
        self.send(0)
        self.query(process)  # a job takes no step until the commits that open it are confirmed

        def has_filled_the_wal():
            self.send(*range(len(self.sent), len(self.sent) + 50))
            job = process.job("sums")
            return "wait to be replicated" in job["why"] and job

        with proxy.stall(self.group.state_topic("sums")):
            job = self.until("the job waits", has_filled_the_wal)
        self.assertEqual(job["reason"], "replication-behind")
        self.expect(process)

    def test_match_and_a_merged_live_query_with_shards(self):
        merged = 'query "n" { sql = "select * from sums", merge = "select count(*) n from rows" }'
        process = self.group.start("--shards", "sums=2", jobs={"sums.lua": self.code(more=merged)})
        self.assertEqual(self.query(process, "/q/sums/n"), [{"n": 0}])
        said = self.command(process, "outbox", "match", "sums", "--reason", "a test", code=2).err
        self.assertIn("use accept", said)
        answer = process.get("/q/sums/n", {"Accept": "text/event-stream"})
        self.assertIn("must address one of the 2 shards", answer.json["detail"])


class LostState(Case):
    """State that is known to have existed is never replaced by empty state unasked."""

    MERGED = 'query "all" { sql = "select * from sums", merge = "select sum(total) t from rows" }'

    def without_outputs(self, version=1):
        return {"sums.lua": self.code(version, more=self.MERGED).replace("moves:select", "--")}

    def test_an_empty_process_waits_until_the_real_files_refill_a_deleted_log(self):
        process = self.seeded()
        self.kafka.delete(self.group.state_topic("sums"))
        empty = self.group.start("--standby")
        self.stops(empty, "has run before", "--start-empty", state="waiting")
        self.assertEqual(empty.get("/q/sums/total").status, 503)
        self.stops(process.start(), "does not exist", "remove the file `base`")
        process.terminate()
        (self.directory(process) / "base").unlink()
        process.start()
        self.send(2)
        self.expect(empty)

    def test_a_start_without_evidence_of_an_earlier_run_is_logged(self):
        process = self.group.start()
        self.query(process)
        self.assertIn("the job begins with empty state", process.trace())

    def test_a_job_without_outputs_starts_empty_only_on_request(self):
        self.group.jobs = self.without_outputs()
        with self.unreplicated(self.group.add()) as plain:
            self.send(1, 2)
            lag_group, topic = f"{self.group.prefix}.sums.1", f"{self.tag}.in"
            with self.kafka.leader(topic, 0).connect() as c:
                self.until("the offsets are committed",
                           lambda: c.offset_fetch(lag_group, topic, 0)[:2] == (0, 2))
            plain.terminate()
        empty = self.group.start(jobs=self.without_outputs(version=2))
        self.stops(empty, f"group {lag_group} has its offsets", state="waiting")
        self.group.start("--start-empty", "sums")
        self.assertEqual(self.query(empty), [{"total": 3}])

    def test_a_shard_that_stopped_before_reading_answers_no_query(self):
        self.group.jobs = {"sums.lua": self.code(more=self.MERGED)}
        first = self.group.start("--shards", "sums=2")
        self.send(1)
        self.query(first, "/q/sums/all")
        self.until("it is published", self.published)
        first.terminate()
        self.kafka.delete(self.group.state_topic("sums"))
        empty = self.group.start("--shards", "sums=2", "--start-empty", "sums")
        self.stops(empty, "published from another data directory")
        self.until("the query is refused", lambda: "sums/0of2 stopped before it read"
                   in empty.get("/q/sums/all").body)
        self.assertEqual(empty.get("/q/sums/all").status, 503)

    def backups_of_two_processes(self):
        """Returns two backups with one shard each, whose totals are 1 and 10. Deletes the log."""
        self.group.jobs = self.without_outputs()
        self.group.args += ["--shards", "sums=2"]
        both = [self.group.start(), self.group.start()]
        self.until("each process has a shard",
                   lambda: self.group.owner("sums", 0) is not self.group.owner("sums", 1))
        leat("produce", f"{self.tag}.in", "--key", "k", "--brokers", self.kafka.address,
             stdin='{"k":"a","n":1}\n{"k":"d","n":10}\n')
        self.until("both are read", lambda: self.query(both[0], "/q/sums/all") == [{"t": 11}])
        vaults = [f"{self.group.owner('sums', i).folder}/vault" for i in range(2)]
        for i, vault in enumerate(vaults):
            # Just after a handover, the former owner's files still count as its own.
            self.until("the backup has one shard", lambda i=i, vault=vault: f"sums/{1 - i}of2," in
                       self.command(self.group.owner("sums", i), "backup", vault, code=None).err)
        for process in both:
            process.kill()
        self.kafka.delete(self.group.state_topic("sums"))
        for partition in range(2):  # as retention would
            with self.kafka.leader(f"{self.tag}.in", partition).connect() as c:
                self.assertEqual(c.delete_records(f"{self.tag}.in", partition, 1), 0)
        return vaults

    @session_expires
    def test_each_backup_is_restored_on_its_machine(self):
        vaults = self.backups_of_two_processes()
        both = [self.group.add("--standby") for _ in vaults]
        for process, vault in zip(both, vaults):
            self.assertIn("still lacks", self.command(process, "restore", vault).err)
        for process in both:
            process.start()
        for process in both:
            self.assertEqual(self.query(process, "/q/sums/all"), [{"t": 11}])

    @session_expires
    def test_the_backups_are_combined(self):
        first, second = self.backups_of_two_processes()
        process = self.group.add()
        self.assertIn("still lacks sums/1of2", self.command(process, "restore", first).err)
        with Server("--kafka", self.kafka.address, "--prefix", self.group.prefix, "--shards",
                    "sums=2", process.args[-1], data=process.data) as plain:
            self.assertIn("the restored backup lacked sums/1of2", plain.get("/status").body)
            self.assertEqual(plain.get("/q/sums/all").status, 503)
        process.start()
        self.until("the shard waits",
                   lambda: "a restored backup lacked this shard" in process.get("/status").body)
        self.assertEqual(process.get("/q/sums/all").status, 503)
        process.terminate()
        done = self.command(process, "restore", second, "--job", "sums", "--json")
        self.assertEqual((done.err, json.loads(done.out)["replaced"]), ("", None))
        self.assertEqual(self.query(process.start(), "/q/sums/all"), [{"t": 11}])


class Permissions(Case):
    def test_denied_permissions(self):
        broker = self.enterContext(SecuredServer("--topic", f"{self.tag}.in=1", tls=False))
        broker.add_user("app")
        for resource in ("--topic", "--group", "--transactional-id"):
            self.command(broker, "acl", "add", "--allow-principal", "User:app", resource, "*")
        deny = ["--deny-principal", "User:app", "--group", "*"]
        self.command(broker, "acl", "add", *deny)
        self.command(broker, "acl", "add", *deny[:2], "--operation", "Delete", "--topic", "*")
        client = [word for pair in broker.client_config("app").items()
                  if pair[0] != "bootstrap.servers" for word in ("--client", "=".join(pair))]
        self.group = self.enterContext(FailoverCluster(
            broker.address, {"sums.lua": self.code()}, *client))
        process = self.group.start(env={"LEAT_FAIL": "small_snapshots"})
        self.stops(process, "needs Read on group", state="waiting")
        self.command(broker, "acl", "remove", *deny, "--yes")
        with broker.connect("app") as c:
            def is_warned():
                noise = [json.dumps({"n": secrets.randbits(40)}).encode() for _ in range(300)]
                c.produce(f"{self.tag}.in", 0, batch([(value, value) for value in noise]))
                return "needs Delete on topic" in process.get("/v1/status").body

            self.until("the denied truncation is reported", is_warned)
        self.assertEqual(process.job("sums")["state"], "running")


if __name__ == "__main__":
    main()
