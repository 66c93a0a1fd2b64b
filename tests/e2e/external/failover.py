#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests how a server hosts replicated jobs: takeovers, deploying, rebuilds and restores."""
import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.failover_case import FailoverCase, main
from tests.support.failover_cluster import FailoverCluster, session_expires
from tests.support.hosting_cases import COUNT, Deployments
from tests.support.runner import needs_test_build
from tests.support.server import Server, binary, leat

MERGED = COUNT.replace(" sql", ' merge = "select sum(n) as n from rows", sql')
REPUBLISH = 'rebuild = { outputs = "publish" }'


class Quick(Deployments, FailoverCase):
    @session_expires
    def test_the_job_continues_after_a_kill_and_after_an_orderly_stop(self):
        owner, standby = self.pair()
        self.assertEqual(list(self.directory(standby).glob("*.db")), [])
        self.send(3)
        owner.kill()
        self.send(4)
        self.expect(standby)
        without_copy = self.group.start()
        self.query(without_copy)
        self.send(5)
        standby.terminate()
        self.send(6)
        self.expect(without_copy)


class Formats(FailoverCase):
    @session_expires
    def test_proto_files_survive_a_takeover_and_a_rebuild(self):
        def files(version, number):
            return {"sums.lua": self.code(version).replace('.in"', '.in" { proto = "move.proto" }'),
                    "move.proto": f"""syntax = "proto3"; import "unit.proto";
                                      message Move {{ int64 n = {number}; Unit unit = 3; }}""",
                    "unit.proto": 'syntax = "proto3"; enum Unit { PIECES = 0; }'}

        def encode(n):
            return bytes([0x08, n, 0x10, 2 * n])

        def start(given):
            process = self.group.add("--standby", jobs={"sums.lua": given["sums.lua"]})
            for name, text in given.items():
                process.file(name, text)
            return process.start()

        first = start(files(1, 1))
        self.send(1, 2, encode=encode)
        self.expect(first)
        second = start(files(1, 2))  # its .proto file differs, and must not be used
        first.kill()
        self.send(3, encode=encode)
        self.expect(second)
        second.file("sums.lua", files(2, 2)["sums.lua"])
        self.command(second, "switch", "sums", "--accept")
        self.assertEqual(self.query(second), [{"total": 12}])
        self.command(second, "rollback", "sums", "--accept")
        self.send(4, encode=encode)
        self.expect(second)

    @session_expires
    def test_debezium_rows_survive_a_takeover_and_a_rebuild(self):
        def code(version):
            return f"""job "sums" {{ version = {version} }}
                from "{self.tag}.in" {{ format = "debezium" }}
                  :into(table "notes" "id text primary key, body text, n integer")
                query "total" {{ sql = "select body, n from notes" }}"""

        def change(n):
            row = {"id": "a", "n": n, "body": "long" if n == 1 else "__debezium_unavailable_value"}
            return json.dumps({"op": "u", "after": row, "source": {"lsn": n}}).encode()

        first, second = (self.group.start("--standby", jobs={"sums.lua": code(1)}) for _ in "ab")
        self.send(1, 3, key=b'{"id": "a"}', encode=change)
        self.assertEqual(self.query(second), [{"body": "long", "n": 3}])
        owner = self.group.owner("sums")
        owner.kill()
        other = second if owner is first else first
        self.send(4, 3, key=b'{"id": "a"}', encode=change)  # 3 is delivered again
        self.assertEqual(self.query(other), [{"body": "long", "n": 4}])
        other.file("sums.lua", code(2))
        self.command(other, "switch", "sums")
        self.assertEqual(self.query(other), [{"body": "long", "n": 4}])


class Deploying(FailoverCase):
    def await_file_problem(self, process):
        self.until("the file is a problem", lambda: "not-reloaded" in [
            p["code"] for p in process.get("/v1/status").json["problems"]])

    def test_a_changed_file_is_submitted_at_sighup_and_at_startup(self):
        owner, standby = self.pair()
        standby.file("sums.lua", self.code(more=COUNT))
        standby.signal(signal.SIGHUP)
        self.assertEqual(self.query(owner, "/count"), [{"n": 1}])
        standby.terminate()
        standby.file("sums.lua", self.code(more=COUNT.replace("/count", "/rows")))
        standby.start()
        self.assertEqual(self.query(owner, "/rows"), [{"n": 1}])
        self.assertEqual(owner.get("/count").status, 404)
        self.until("level 1 is warned of", lambda: "undoes any deployment" in standby.trace())

    def test_a_file_that_was_copied_but_reloaded_elsewhere_reverts_nothing_later(self):
        owner, standby = self.pair()
        for process in (standby, owner):
            process.file("sums.lua", self.code(more=COUNT))
        self.assertTrue(standby.get("/v1/jobs/sums/changes").json["changed"])
        self.command(owner, "reload", "sums")
        self.until("the standby has seen that its file is deployed",
                   lambda: b"/count" in (self.directory(standby) / "submitted").read_bytes())
        standby.terminate()
        owner.file("sums.lua", self.code(more=COUNT.replace("/count", "/rows")))
        self.command(owner, "reload", "sums")
        owner.terminate()
        self.assertEqual(self.query(standby.start(), "/rows"), [{"n": 1}])

    def test_a_takeover_needs_no_schema_registry(self):
        registry = self.enterContext(Server())
        schema = {"type": "record", "name": "Move", "fields": [{"name": "n", "type": "long"}]}
        url = f"http://{registry.registry}"
        leat("schema", "register", registry.file(f"{self.tag}.in-value.avsc", json.dumps(schema)),
             "--registry", url)
        code = self.code().replace('.in"', f'.in" {{ schema = "{self.tag}.in-value" }}', 1)
        first, second = (
            self.group.start(jobs={"sums.lua": code}, settings=f"return {{ registry = '{url}' }}")
            for _ in range(2))
        self.send(1, 2, encode=lambda n: bytes([0, 0, 0, 0, 1, 2 * n]))
        self.expect(second)
        self.until("the file is recorded", (self.directory(second) / "submitted").exists)
        for process in (second, first, registry):
            process.terminate()
        self.send(3, encode=lambda n: bytes([0, 0, 0, 0, 1, 2 * n]))
        self.expect(second.start())

    @session_expires
    def test_a_new_process_takes_over_while_the_schema_registry_is_down(self):
        # Until a new process has the schemas or the deployed code, unknown paths get 503.
        registry = self.enterContext(Server())
        schema = {"type": "record", "name": "Move", "fields": [{"name": "n", "type": "long"}]}
        url = f"http://{registry.registry}"
        leat("schema", "register", registry.file(f"{self.tag}.in-value.avsc", json.dumps(schema)),
             "--registry", url)
        code = self.code().replace('.in"', f'.in" {{ schema = "{self.tag}.in-value" }}', 1)
        first, second = (
            self.group.add(jobs={"sums.lua": code}, settings=f"return {{ registry = '{url}' }}")
            for _ in range(2))
        self.send(1, 2, encode=lambda n: bytes([0, 0, 0, 0, 1, 2 * n]))
        self.expect(first.start())
        for process in (first, registry):
            process.kill()
        self.assertIn(second.start().get("/q/sums/total").status, (200, 503))
        self.send(3, encode=lambda n: bytes([0, 0, 0, 0, 1, 2 * n]))
        self.expect(second)

    def test_a_new_job_with_shards_waits_for_its_schema(self):
        registry = self.enterContext(Server())
        url = f"http://{registry.registry}"
        code = self.code(more=MERGED).replace(
            '.in"', f'.in" {{ schema = "{self.tag}.in-value" }}', 1)
        process = self.group.start("--shards", "sums=2", jobs={"sums.lua": code},
                                   settings=f"return {{ registry = '{url}' }}")
        self.group.owner("sums", 1)
        self.assertEqual(process.get("/count").status, 503)
        for path in ("/v1/jobs/sums?shard=0", "/v1/jobs/sums/changes?shard=0", "/openapi.json",
                     "/v1/jobs/sums/versions?shard=0", "/v1/parked", "/v1/outbox", "/v1/status"):
            self.assertNotEqual(process.get(path).status, 500)
        self.until("the status names the subject",
                   lambda: "in-value" in self.command(process, "status", code=None).out)
        schema = {"type": "record", "name": "Move", "fields": [{"name": "n", "type": "long"}]}
        leat("schema", "register", registry.file(f"{self.tag}.in-value.avsc", json.dumps(schema)),
             "--registry", url)
        self.send(1, encode=lambda n: bytes([0, 0, 0, 0, 1, 2 * n]))
        self.assertEqual(self.query(process, "/count"), [{"n": 1}])
        self.assertEqual(process.get("/nothing").status, 404)

    def test_a_new_process_reports_its_differing_file_and_a_reload_deploys_it(self):
        owner = self.group.start()
        self.send(1)
        self.expect(owner)
        fresh = self.group.start(jobs={"sums.lua": self.code(more=COUNT)})
        self.await_file_problem(fresh)
        self.assertEqual(owner.get("/count").status, 404)
        self.command(fresh, "reload", "sums")
        self.assertEqual(self.query(owner, "/count"), [{"n": 1}])

    def test_a_new_process_deploys_a_higher_version_unless_it_was_rolled_back(self):
        owner = self.group.start()
        self.send(1)
        self.expect(owner)
        newer = {"sums.lua": self.code(2, "2 * n")}
        fresh = self.group.start(jobs=newer)
        self.until("version 2 runs", lambda: self.query(owner) == [{"total": 2}])
        self.command(owner, "rollback", "sums", "--accept")
        fresh.terminate()
        self.command(owner, "reload", "sums")  # only the kept database now tells of version 2
        late = self.group.start(jobs=newer)
        self.await_file_problem(late)
        self.assertNotIn("is deployed", late.trace())
        self.expect(owner)

    def take_over_with_a_lower_version(self, switch=""):
        owner, standby = self.pair()
        self.until("the file is recorded", (self.directory(standby) / "submitted").exists)
        standby.terminate()
        owner.file("sums.lua", self.code(2, "2 * n"))
        self.command(owner, "switch", "sums", "--accept")
        owner.terminate()
        standby.file("sums.lua", self.code(more=COUNT))
        standby.env = {"LEAT_FAIL": switch}
        return standby.start()

    def test_control_a_lower_version_reverts_the_job(self):
        standby = self.take_over_with_a_lower_version("submit_any_version")
        self.until("version 1 runs", lambda: self.query(standby) == [{"total": 3}])

    def test_a_lower_version_needs_a_command(self):
        standby = self.take_over_with_a_lower_version()
        self.until("the takeover and the submission have both refused the file",
                   lambda: standby.trace().count("lower than the deployed version 2") >= 2)
        self.expect(standby, factor=2)
        self.command(standby, "reload", "sums")
        self.until("version 1 runs", lambda: self.query(standby) == [{"total": 3}])

    def test_identical_code_does_not_restart_the_job(self):
        owner = self.group.start()
        self.send(1)
        self.expect(owner)
        self.command(owner, "reload", "sums")
        self.assertNotIn("sums: reloaded", owner.trace())
        owner.file("sums.lua", self.code(more=COUNT))
        self.command(owner, "reload", "sums")
        self.assertIn("sums: reloaded", owner.trace())

    def test_a_new_process_does_not_deploy_its_file_but_learns_the_routes(self):
        owner = self.group.start(jobs={"sums.lua": self.code(more=COUNT)})
        self.send(1)
        self.expect(owner)
        stale = self.group.start()
        self.until("the routes are known", lambda: "/count" in stale.get("/openapi.json").body)
        owner.terminate()
        self.assertEqual(self.query(stale, "/count"), [{"n": 1}])

    def test_controls_a_stale_file_reverts_the_job(self):
        owner = self.group.start(jobs={"sums.lua": self.code(more=COUNT)})
        self.query(owner, "/count")
        for switch in ("takeover_runs_file", "submit_unchanged"):
            owner.terminate()
            stale = self.group.start(env={"LEAT_FAIL": switch})
            self.query(stale)
            self.assertEqual(stale.get("/count").status, 404)
            stale.file("sums.lua", self.code(more=COUNT))
            self.command(stale, "reload", "sums")
            owner = stale

    def test_the_stored_parameters_apply_and_a_broken_file_does_not_prevent_a_takeover(self):
        code = self.code(more='query "limit" { sql = "select " .. param("limit", 1) .. " as n" }')
        first = self.group.start("-p", "limit=7", jobs={"sums.lua": code})
        self.assertEqual(self.query(first, "/q/sums/limit"), [{"n": 7}])
        second = self.group.start(jobs={"sums.lua": code})
        self.until("the file is recorded", (self.directory(second) / "submitted").exists)
        second.terminate()
        first.terminate()
        second.file("sums.lua", "job 'sums' {")
        second.start()
        self.assertEqual(self.query(second, "/q/sums/limit"), [{"n": 7}])
        self.assertIn("not reloaded", second.trace())

    def test_a_file_added_at_sighup_is_replicated_and_an_unlisted_job_is_not(self):
        process = self.group.add(jobs={}, settings="""
            return { jobs = { "jobs/*.lua" }, kafka = { replicate = { "sums" } } }""")
        process.args.remove("--replicate")
        Path(process.folder, "jobs").mkdir()
        process.file("jobs/plain.lua", f'job "plain" {{ version = 1 }}\nfrom "{self.tag}.in"'
                                       ' :by "$key" :aggregate { n = count() } :into "n"')
        process.start()
        process.file("jobs/sums.lua", self.code())
        process.signal(signal.SIGHUP)
        self.send(1)
        self.expect(process)
        self.assertEqual([p.parent.name for p in Path(process.data).glob("jobs/*/base")], ["sums"])

    def test_a_removed_file_keeps_the_state(self):
        process = self.group.start()
        self.send(1)
        self.expect(process)
        process.terminate()
        file = process.args.pop()
        process.start()
        self.assertEqual(process.get("/status").json["jobs"], [])
        self.assertIn("no job file declares", process.trace())
        process.terminate()
        process.args.append(file)
        self.expect(process.start())

    def test_a_command_is_repeated_if_it_reaches_a_former_owner(self):
        """A shard's first passage is the check, and its second one applies the code."""
        for passage in (1, 2):
            with self.subTest(passage):
                env = {"LEAT_FAIL": f"deploy_command=drop@{passage},report"}
                with FailoverCluster(self.kafka.address, {"sums.lua": self.code()}) as self.group:
                    both = [self.group.start("--shards", "sums=2", env=env) for _ in range(2)]
                    self.until("each process has a shard",
                               lambda: self.group.owner("sums", 0) != self.group.owner("sums", 1))
                    both[0].file("sums.lua", self.code(more=MERGED))
                    self.command(both[0], "reload", "sums")
                    for process in both:
                        process.await_failpoint("deploy_command")
                        self.assertEqual(self.query(process, "/count"), [{"n": 0}])

    def test_a_command_that_may_have_had_effect_is_not_repeated(self):
        owner = self.group.start(env={"LEAT_FAIL": "deploy_confirmation=drop@1"})
        self.group.owner("sums")
        owner.file("sums.lua", self.code(more=COUNT))
        done = self.command(owner, "reload", "sums", code=1)
        self.assertIn("may have had effect", done.err)
        self.command(owner, "reload", "sums")
        self.assertEqual(self.query(owner, "/count"), [{"n": 0}])

    def test_all_shards_are_deployed_wherever_they_run(self):
        both = [self.group.start("--shards", "sums=2") for _ in range(2)]
        self.until("each process has a shard",
                   lambda: self.group.owner("sums", 0) != self.group.owner("sums", 1))
        self.send(1, 2)
        both[0].file("sums.lua", self.code(more=MERGED))
        self.command(both[0], "reload", "sums")
        for process in both:
            self.assertEqual(self.query(process, "/count"), [{"n": 1}])


class Versions(FailoverCase):
    def kill_at(self, process, failpoint):
        process.await_failpoint(failpoint)
        process.kill()

    @session_expires
    def test_a_state_migration_starts_again_after_a_takeover(self):
        doomed = self.group.start(env={"LEAT_FAIL": "carry_stage=sleep,report"})
        self.send(1, 2)
        self.expect(doomed)
        more = 'moves:by "$key":aggregate { n = count() }:into "counts"\n' + COUNT
        doomed.file("sums.lua", self.code(2, settings="rebuild = { carry = true }", more=more))
        self.command(doomed, "reload", "sums")
        self.kill_at(doomed, "carry_stage")
        second = self.group.start()
        self.assertEqual(self.query(second, "/count"), [{"n": 1}])
        second.kill()
        third = self.group.start()
        self.send(3)
        self.expect(third)
        self.until("version 2 runs", lambda: third.job("sums")["version"] == 2)

    @session_expires
    def test_the_switch_command_waits_for_the_next_owner(self):
        # The session outlasts the time that a request waits for an owner.
        doomed = self.group.start("--session-timeout", "9s",
                                  env={"LEAT_FAIL": "carry_stage=sleep,report"})
        self.send(1, 2)
        self.expect(doomed)
        other = self.group.start()
        self.query(other)
        more = 'moves:by "$key":aggregate { n = count() }:into "counts"\n' + COUNT
        other.file("sums.lua", self.code(2, settings="rebuild = { carry = true }", more=more))
        with subprocess.Popen([binary(), "switch", "sums", "--data", other.data], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as switch:
            try:
                submitted = self.directory(other) / "submitted"
                self.until("the build has begun",
                           lambda: submitted.exists() and b"/count" in submitted.read_bytes())
                self.kill_at(doomed, "carry_stage")
                errors = switch.communicate(timeout=60)[1]
            finally:
                switch.kill()
        self.assertEqual(switch.returncode, 0, errors)
        self.assertIn("still waiting", errors)
        self.assertEqual(other.job("sums")["version"], 2)

    @session_expires
    def test_a_rollback_continues_and_its_version_stays_declined(self):
        first = self.group.start()
        self.send(1, 2)
        self.expect(first)
        first.file("sums.lua", self.code(2, "2 * n"))
        self.command(first, "switch", "sums", "--accept")
        self.expect(first, factor=2)
        first.terminate()
        first.env = {"LEAT_FAIL": "switch_level=eio,report"}  # the rollback cannot finish here
        self.query(first.start())
        self.assertEqual(first.request("POST", "/v1/jobs/sums/rollback", {}).status, 200)
        self.kill_at(first, "switch_level")
        second = self.group.start()
        self.until("version 1 runs", lambda: self.query(second) == [{"total": 3}])
        second.terminate()
        third = self.group.start()
        self.send(3)
        self.expect(third)
        self.assertEqual(self.query(third, "/v1/jobs/sums/versions")["declined"], 2)
        self.command(third, "switch", "sums", "--accept")
        self.expect(third, factor=2)

    def test_a_version_that_starts_at_once_waits_for_slow_outputs(self):
        owner = self.group.start(settings='return { kafka = { every = "3s" } }')
        self.send(1)
        self.expect(owner)
        self.send(2)
        self.query(owner)
        owner.file("sums.lua", self.code(2, settings=REPUBLISH))
        self.command(owner, "reload", "sums")
        self.until("both versions have published all", lambda: self.published() == [1, 2, 1, 2])

    def test_a_version_that_starts_at_once_is_refused_while_outputs_are_stuck(self):
        # The old version gets 2 s plus three times kafka.every, and at most 15 s. Then it
        # continues, and `leat reload` fails, whereas a start or SIGHUP keeps trying.
        owner = self.group.start()
        self.send(1)
        self.expect(owner)
        self.kafka.delete(f"{self.tag}.out")
        self.send(2)
        self.query(owner)
        self.kafka.create({f"{self.tag}.new": 1})
        owner.file("sums.lua", self.code(2, settings=REPUBLISH).replace('.out"', '.new"'))
        self.assertIn("1 unpublished record", self.command(owner, "reload", "sums", code=1).err)
        owner.terminate()
        owner.start()
        self.until("the takeover keeps version 1", lambda: "waits to be deployed" in owner.trace())
        self.assertEqual(owner.job("sums")["version"], 1)
        owner.terminate()
        owner.env = {"LEAT_FAIL": "replace_without_drain"}
        owner.start()
        # The control drops the record. A standby's status has the version of its file, too.
        owner.wait_job("sums", lambda job: (job["version"], job["state"]) == (2, "running"))

    def test_a_pruned_version_disappears_from_the_standby(self):
        owner, standby = self.pair()
        owner.file("sums.lua", self.code(2, "2 * n", 'rebuild = { keep = "1ms" }'))
        self.command(owner, "switch", "sums", "--accept")
        self.until("only version 2 is left", lambda: [
            p.name for p in self.directory(standby).glob("[0-9].db*")] == ["2.db.standby"])
        owner.terminate()
        self.expect(standby, factor=2)


class Actions(FailoverCase):
    @session_expires
    def test_an_action_just_after_a_takeover_waits_for_the_job(self):
        # An action waits up to 10 s for the job to be ready, and a deployment 5 s for the next
        # owner.
        owner, standby = self.pair()
        self.send(-1)
        self.until("it is parked", lambda: self.query(standby, "/v1/parked?job=sums")["items"])
        owner.kill()
        self.group.owner("sums")
        self.command(standby, "dlq", "skip", "sums", "--all", "--reason", "negative", "--yes")
        self.send(3)
        self.expect(standby)

    @session_expires
    def test_spread_shards_are_listed_anywhere_and_a_lost_owner_leaves_the_outcome_unknown(self):
        both = [self.group.start("--shards", "sums=2") for _ in range(2)]
        self.until("each process has a shard",
                   lambda: self.group.owner("sums", 0) != self.group.owner("sums", 1))
        self.send(-1)
        for process in both:
            self.until("it is listed", lambda p=process: "negative" in self.command(
                p, "dlq", "list", "sums", code=None).out)
        both[1].pause()
        lost = both[0].request("POST", "/v1/outbox/decisions",
                               {"do": "drop", "job": "sums", "reason": "a test"})
        self.assertEqual((lost.status, lost.json["code"]), (503, "outcome-unknown"))


class Directories(FailoverCase):
    def unreplicated(self, data: str | None = None) -> Server:
        server = Server("--kafka", self.kafka.address, "--prefix", self.group.prefix, data=data)
        self.addCleanup(server.close)
        server.args.append(server.file("sums.lua", self.code()))
        return server

    @session_expires
    def test_an_existing_directory_is_replicated_with_its_changed_file(self):
        plain = self.unreplicated().start()
        self.send(1, 2)
        self.expect(plain)
        plain.terminate()
        first = self.group.add(jobs={"sums.lua": self.code(more=COUNT)})
        shutil.copytree(plain.data, first.data)
        self.send(3)
        self.expect(first.start())
        first.kill()
        second = self.group.start()
        self.send(4)
        self.expect(second)
        self.assertEqual(self.query(second, "/count"), [{"n": 1}])

    def test_a_backup_of_the_owner_is_restored_with_and_without_replication(self):
        owner = self.group.start()
        self.send(1, 2)
        self.expect(owner)
        vault = f"{owner.folder}/vault"
        owner.terminate()
        self.command(owner, "backup", vault)
        self.kafka.delete(self.group.state_topic("sums"))
        restored, plain = self.group.add(), self.unreplicated()
        for target in (restored, plain):
            leat("restore", vault, "--data", target.data)
            self.assertEqual(sorted(p.name for p in self.directory(target).iterdir()),
                             ["1.db", "current.db", "versions"])
        self.expect(plain.start())
        plain.terminate()
        self.send(3)
        self.expect(restored.start())

    @session_expires
    def test_a_paused_owner_closes_its_streams_and_becomes_a_standby(self):
        owner, standby = self.pair()
        with owner.events("/q/sums/total", {"Accept": "text/event-stream"}) as stream:
            stream.next()
            owner.pause()
            self.send(3)
            self.expect(standby)
            owner.resume()
            stream.until("end")
        self.send(4)
        self.expect(owner)

    @session_expires
    def test_a_former_owner_without_a_copy_refuses_to_read_its_old_files(self):
        first = self.group.start()
        self.send(1)
        self.expect(first)
        first.kill()
        second = self.group.start()
        self.expect(second)
        first.start()

        def is_refused():
            other = first if self.group.owner("sums") is second else second
            return "owner's machine" in self.command(other, "replay", "sums", code=None).err

        self.until("the old files are refused", is_refused)

    @needs_test_build
    @session_expires
    def test_a_backup_fails_if_the_job_changes_owners_meanwhile(self):
        owner, standby = self.pair()
        with subprocess.Popen([binary(), "backup", f"{owner.folder}/vault", "--data", owner.data],
                              env={**os.environ, "LEAT_FAIL": "backup_held=stop"},
                              stderr=subprocess.PIPE, text=True) as backup:
            os.waitid(os.P_PID, backup.pid, os.WSTOPPED)
            try:
                owner.kill()
                self.send(3)
                self.expect(standby)
                owner.start()
                self.until("the files are rewritten",
                           (self.directory(owner) / "1.db.standby").exists)
            finally:
                backup.send_signal(signal.SIGCONT)
            self.assertIn("changed owners during the backup", backup.communicate()[1])

    def test_reading_the_owners_files_after_a_crash_leaves_them_unchanged(self):
        owner = self.group.start()
        self.send(1, 2)
        self.expect(owner)
        owner.kill()
        files = [self.directory(owner) / name for name in ("1.db", "1.db-wal")]
        before = [file.read_bytes() for file in files]
        self.assertIn("another process may have newer state",
                      self.command(owner, "query", "sums", "select 1").err)
        for command in (["backup", f"{owner.folder}/vault"], ["verify"], ["dlq", "list", "sums"],
                        ["outbox", "sums"], ["inputs", "sums"], ["plan", owner.args[-1]]):
            self.command(owner, *command)
        self.command(owner, "replay", "sums", "--kafka", self.kafka.address, code=None)
        self.assertTrue(before == [file.read_bytes() for file in files])


if __name__ == "__main__":
    main()
