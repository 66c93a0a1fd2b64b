#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests reloads, `leat deploy` and `leat retire`, with and without shards and replication."""
import json
import signal
import struct
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.failover_case import FailoverCase, main
from tests.support.failover_cluster import session_expires
from tests.support.runner import needs_test_build
from tests.support.server import Server, binary, leat, until

MARK = "query 'mark' { sql = 'select %d as n', merge = 'select min(n) as n from rows' }"
MARK_BY_PARAMETER = "query 'mark' { sql = 'select ' .. param('n', '1') .. ' as n' }"


def marks(server):
    """Returns the number in the code of each shard."""
    answers = [server.get(f"/q/sums/mark?shard={shard}") for shard in range(2)]
    return [a.json[0]["n"] if a.status == 200 else None for a in answers]


class Shards(FailoverCase):
    def reload_with_a_failing_shard(self, server):
        until(lambda: f"both shards run\n{server.trace()}", lambda: marks(server) == [1, 1])
        server.file("sums.lua", self.code(more=MARK % 2))
        done = self.command(server, "reload", "sums", code=1)
        self.assertIn("shard 1 keeps trying", done.err)
        server.file("sums.lua", self.code(more=MARK % 3))  # a retry must not read the file
        until(lambda: f"both shards agree\n{server.trace()}", lambda: marks(server) == [2, 2])

    @needs_test_build
    def test_a_local_shard_that_fails_takes_the_code_later(self):
        server = Server("--topic", f"{self.tag}.in=2", "--shards", "sums=2",
                        env={"LEAT_FAIL": "reload_start=eio@2"})
        self.addCleanup(server.close)
        server.args.append(server.file("sums.lua", self.code(more=MARK % 1)))
        self.reload_with_a_failing_shard(server.start())

    @needs_test_build
    def test_a_replicated_shard_that_fails_takes_the_code_later(self):
        """The first two passages are the takeovers."""
        self.reload_with_a_failing_shard(self.group.start(
            "--shards", "sums=2", jobs={"sums.lua": self.code(more=MARK % 1)},
            env={"LEAT_FAIL": "reload_start=eio@4"}))


@needs_test_build
class Retries(FailoverCase):
    """The retry of one process meets the deployment of another. A first reload of the same code
    ends the submission at startup, which would otherwise pick up the changed file."""

    def start(self, fail, settings=""):
        self.settings = settings
        process = self.group.start("--shards", "sums=2", env={"LEAT_FAIL": fail},
                                   jobs={"sums.lua": self.code(settings=settings, more=MARK % 1)})
        self.until("each process owns a shard", lambda: None not in marks(process) and all(
            p.owns("sums", 0) or p.owns("sums", 1) for p in self.group.processes))
        return process

    def reload(self, process, mark, code):
        process.file("sums.lua", self.code(settings=self.settings, more=MARK % mark))
        self.command(process, "reload", "sums", code=code)

    def marks_after_retry(self, process):
        self.until("the retries end", lambda: any(
            text in process.trace() for text in ("no longer retried", "has answered the retry")))
        return self.until("both shards answer", lambda: None not in (m := marks(process)) and m)

    def overtake_a_retry(self, settings="", control=""):
        """The first process stops just before it sends its retry."""
        second = self.start(control[1:], settings)
        first = self.start(f"report,submit_by_command=drop@4,submit_on_retry=stop@1{control}",
                           settings)
        self.reload(first, 1, code=0)
        first.file("sums.lua", self.code(settings=settings, more=MARK % 2))
        with subprocess.Popen([binary(), "reload", "sums", "--data", first.data],
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
            try:
                self.until("the first stops", lambda: "submit_on_retry acts" in first.trace())
                self.until("the second has both shards", lambda: second.owns("sums", 0)
                           and second.owns("sums", 1) and marks(second) == [2, 1])
                self.reload(second, 3, code=0)
            finally:
                first.resume()
        return first

    @session_expires
    def test_a_late_retry_reverts_nothing(self):
        self.assertEqual(self.marks_after_retry(self.overtake_a_retry()), [3, 3])

    @session_expires
    def test_nor_does_it_at_feature_level_2(self):
        self.assertEqual(self.marks_after_retry(self.overtake_a_retry("edition = 4")), [3, 3])

    @session_expires
    def test_control_an_unconditional_retry_reverts_a_shard(self):
        first = self.overtake_a_retry(control=",retry_any_base")
        self.assertEqual(self.marks_after_retry(first)[1], 2)  # the other may be retried too

    def test_a_shard_that_is_behind_does_not_hide_how_the_other_was_deployed(self):
        second = self.start("", "edition = 4")
        first = self.start("submit_by_command=drop@6,submit_on_retry=drop", "edition = 4")
        self.reload(first, 1, code=0)
        self.reload(first, 2, code=0)  # the second's file now differs from both shards
        file = first.file("sent.lua", self.code(settings=self.settings, more=MARK % 3))
        self.command(first, "deploy", file, code=1)
        self.until("only the shard that is behind is reported", lambda: marks(second) == [3, 2] and
                   str(second.get("/v1/status").json["problems"]).count("runs other code") == 1)

    def start_during_a_reload(self, control=""):
        """Only shard 1 has the new code when a process with the old file fails to reach it."""
        first = self.start("submit_by_command=drop@3,submit_on_retry=drop")
        self.reload(first, 1, code=0)
        self.reload(first, 2, code=1)
        return self.start(f"submit_at_start=drop{control}")

    def test_the_retry_of_a_stale_file_reverts_nothing(self):
        second = self.start_during_a_reload()
        self.assertEqual(self.marks_after_retry(second), [1, 2])
        self.until("it warns", lambda: "have different deployments" in second.trace())

    def test_control_without_its_condition_it_reverts_a_shard(self):
        second = self.start_during_a_reload(",retry_any_file")
        self.assertEqual(self.marks_after_retry(second), [1, 1])


class Remote(FailoverCase):
    def local(self, *args):
        server = Server("--topic", f"{self.tag}.in=2", *args)
        self.addCleanup(server.close)
        return server

    def deploy(self, server, mark, *args, version=1, term="n", code=0):
        file = server.file("sent.lua", self.code(version, term, more=MARK % mark))
        done = self.command(server, "deploy", file, "--json", *args, code=code)
        Path(file).unlink()
        return done

    def expect_mark(self, server, mark):
        """None stands for a job that is retired."""
        def fits():
            answer = server.get("/q/sums/mark")
            if mark is None:
                return answer.status == 404 and server.get("/status").json["jobs"] == []
            return answer.status == 200 and answer.json == [{"n": mark}]

        until(lambda: f"the mark is {mark}\n{server.trace()}", fits)

    def expect_after_restart(self, server, mark):
        self.expect_mark(server, mark)
        server.terminate()
        self.expect_mark(server.start(), mark)

    def live_without_a_file(self, server):
        self.assertEqual(json.loads(self.deploy(server.start(), 1).out)["revision"], 1)
        self.expect_after_restart(server, 1)
        self.command(server, "retire", "sums")
        self.expect_after_restart(server, None)
        self.assertEqual(json.loads(self.deploy(server, 2).out)["revision"], 3)
        self.expect_mark(server, 2)
        self.deploy(server, 3, version=2)
        self.command(server, "switch", "sums", "--accept")
        self.expect_after_restart(server, 3)

    def test_one_server(self):
        self.live_without_a_file(self.local())

    def test_local_shards(self):
        self.live_without_a_file(self.local("--shards", "sums=2"))

    def test_an_external_cluster(self):
        self.live_without_a_file(self.local("--kafka", self.kafka.address, "--prefix", self.tag))

    def test_a_retired_job_responds_like_one_without_shards(self):
        server = self.local("--shards", "sums=2").start()
        self.deploy(server, 1)
        self.command(server, "retire", "sums")
        self.expect_mark(server, None)
        for path in "/v1/jobs/sums", "/v1/outbox?job=sums", "/v1/parked?job=sums&shard=0":
            self.assertEqual(server.get(path).status, 200, path)
        file = server.file("sent.lua", self.code(more=MARK % 2))
        done = self.command(server, "plan", file, "--http", server.http, code=1)
        self.assertIn("with the 2 shards that it has stored", done.err)

    def test_a_retired_job_with_shards_in_two_processes_is_deployed_again(self):
        jobs = {"sums.lua": self.code(settings="edition = 4", more=MARK % 1)}
        both = [self.group.start("--shards", "sums=2", jobs=jobs) for _ in range(2)]
        self.until("each process owns a shard",
                   lambda: all(p.owns("sums", 0) or p.owns("sums", 1) for p in both))
        for mark, process in enumerate(both, 2):
            self.command(process, "retire", "sums")
            for each in both:
                self.expect_mark(each, None)
            self.deploy(process, mark)
            self.until("both shards run it", lambda m=mark: all(marks(p) == [m, m] for p in both))

    def test_replication(self):
        self.live_without_a_file(self.group.add(jobs={}))
        second = self.group.start(jobs={})
        self.expect_mark(second, 3)
        self.group.processes[0].terminate()
        self.expect_mark(second, 3)

    def refuse(self, server, advice, **job):
        done = self.deploy(server, 9, code=1, **job)
        self.assertIn(advice, done.out + done.err)

    def feed(self, server, n):
        if "--topic" in server.args and "--kafka" not in server.args:
            leat("produce", f"{self.tag}.in", "--key", "k", "--data", server.data,
                 stdin=json.dumps({"k": "a", "n": n}) + "\n")
        else:
            self.send(n)

    def expect_total(self, server, total):
        until(lambda: f"the total is {total}\n{server.trace()}",
              lambda: total in [row["total"] for row in self.totals(server)])

    @staticmethod
    def totals(server):
        answers = [server.get(f"/q/sums/total{tail}") for tail in ("", "?shard=0", "?shard=1")]
        return [a.json[0] for a in answers if a.status == 200]

    def expect_refused_while_retired(self, server, advice, **job):
        """A job that ran unseen would log its second retirement."""
        self.command(server, "retire", "sums")
        retirements = server.trace().count(": retired")
        self.refuse(server, advice, **job)
        self.expect_mark(server, None)
        self.command(server, "retire", "sums")
        self.assertEqual(server.trace().count(": retired"), retirements)

    def refusals(self, server):
        self.deploy(server.start(), 1)
        self.assertIn(": deployed", server.trace())
        self.assertNotIn(": reloaded", server.trace())
        self.feed(server, 1)
        self.expect_total(server, 1)
        self.expect_refused_while_retired(server, "Set version = 2", term="n * 7")
        self.deploy(server, 2, version=2, term="n * 2")
        self.command(server, "switch", "sums", "--accept")
        self.refuse(server, "set version = 3", term="n * 7")
        self.expect_refused_while_retired(server, "set version = 3", term="n * 7")
        self.deploy(server, 2, version=2, term="n * 2")
        self.command(server, "rollback", "sums", "--accept")
        self.expect_refused_while_retired(server, "first version 1", version=2, term="n * 2")
        self.deploy(server, 1)
        self.deploy(server, 2, version=2, term="n * 2")
        self.command(server, "switch", "sums", "--accept")
        self.expect_total(server, 2)

    def test_refusals_on_one_server(self):
        self.refusals(self.local())

    def test_refusals_with_shards(self):
        self.refusals(self.local("--shards", "sums=2"))

    def test_refusals_with_replication(self):
        self.refusals(self.group.add(jobs={}))

    def rolled_back(self):
        server = self.local().start()
        self.deploy(server, 1)
        self.feed(server, 1)
        self.expect_total(server, 1)
        self.deploy(server, 2, version=2)
        self.command(server, "switch", "sums", "--accept")
        self.command(server, "rollback", "sums")
        return server

    def test_a_start_with_a_rolled_back_file_leaves_a_job_retired(self):
        server = self.rolled_back()
        self.command(server, "retire", "sums")
        server.args.append(server.file("sums.lua", self.code(2, more=MARK % 2)))
        self.expect_after_restart(server, None)
        self.assertIn("stays retired", server.trace())

    def test_an_earlier_rollback_or_refusal_does_not_restart_a_build(self):
        server = self.rolled_back()
        code = self.code(3, more=MARK % 3).replace('select { "n" }', 'select { m = "n" }')
        self.command(server, "deploy", server.file("sent.lua", code))
        until(lambda: f"version 3 waits\n{server.trace()}",
              lambda: "version 3 is ready and waits" in server.trace())
        self.refuse(server, "rolled back", version=2)
        self.command(server, "switch", "sums", "--accept")
        self.assertEqual(server.trace().count("version 3 is being built"), 1)

    def test_only_a_changed_file_or_a_reload_replaces_deployed_code(self):
        server = self.local()
        server.args.append(server.file("sums.lua", self.code(more=MARK % 1)))
        self.deploy(server.start(), 2)
        self.expect_after_restart(server, 2)
        self.command(server, "reload", "sums")
        self.expect_after_restart(server, 1)
        self.command(server, "retire", "sums")
        self.expect_after_restart(server, None)
        server.file("sums.lua", self.code(more=MARK % 3))
        server.process.send_signal(signal.SIGHUP)
        self.expect_after_restart(server, 3)

    def test_sent_code_reads_no_module_of_the_server(self):
        server = self.local().start()
        Path(server.folder, "lib").mkdir()
        server.file("lib/private.lua", "return 7")

        def send(top):
            source = top + self.code(more="query 'mark' { sql = 'select ' .. n .. ' as n' }")
            texts = ("job", "", f"{server.folder}/sent.lua", source)
            return server.request("POST", "/v1/jobs/sums/deploy", b"".join(
                struct.pack(">I", len(t.encode())) + t.encode() for t in texts))

        self.assertIn("was not sent", send("local n = require 'private'\n").json["detail"])
        send("local ok, found = pcall(require, 'private') local n = ok and found or 1\n")
        self.expect_after_restart(server, 1)

    def test_a_parameter_is_not_lost(self):
        code = self.code(more=MARK_BY_PARAMETER)
        server = self.local("--param", "n=2")
        server.args.append(server.file("sums.lua", code))
        file = server.start().file("sent.lua", code)
        self.assertIn("--param n=VALUE", self.command(server, "deploy", file, code=1).err)
        self.expect_mark(server, 2)
        self.command(server, "deploy", file, "--param", "n=3")
        self.expect_mark(server, 3)
        self.command(server, "retire", "sums")
        del server.args[-3:]  # the parameter and the file
        self.expect_after_restart(server, None)
        self.assertIn("--param n=VALUE", self.command(server, "deploy", file, code=1).err)

    def test_the_owner_knows_the_parameters_of_a_retired_job(self):
        server = self.group.start(jobs={})
        file = server.file("sent.lua", self.code(more=MARK_BY_PARAMETER))
        self.command(server, "deploy", file, "--param", "n=2")
        self.command(server, "retire", "sums")
        self.expect_after_restart(server, None)
        until("the deployment is refused", lambda: "--param n=VALUE" in
              self.command(server, "deploy", file, code=1).err)

    def test_a_version_that_is_being_built_has_parameters_too(self):
        server = self.local().start()
        self.deploy(server, 1)
        self.feed(server, 1)
        self.expect_total(server, 1)
        held = self.code(2, more=MARK_BY_PARAMETER).replace('select { "n" }', 'select { m = "n" }')
        file = server.file("sent.lua", held)
        self.command(server, "deploy", file, "--param", "n=2")
        self.assertIn("--param n=VALUE", self.command(server, "deploy", file, code=1).err)
        self.expect_mark(server, 1)

    @needs_test_build
    def test_a_refused_first_deployment_leaves_no_job(self):
        server = self.group.start(jobs={}, env={"LEAT_FAIL": "reload_start=eio@1"})
        self.deploy(server, 1, code=1)
        self.expect_mark(server, None)
        self.deploy(server, 2)
        self.expect_mark(server, 2)

    def test_a_token_needs_the_scope_for_the_job(self):
        server = Server(settings="return { auth = { by = { 'scram' } } }")
        self.addCleanup(server.close)
        server.start()
        file = server.file("sent.lua", self.code())

        def run(name, grant, *command, code):
            token = self.command(server, "token", "add", name, *grant).out
            return leat(*command, "--http", server.http,
                        "--token-file", server.file(f"{name}.token", token), code=code)

        self.assertIn("scope deploy", run("a", ("--read", "*"), "deploy", file, code=1).err)
        self.assertIn("may not", run("b", ("--deploy", "other"), "deploy", file, code=1).err)
        run("c", ("--deploy", "sum*"), "deploy", file, code=0)
        run("d", ("--deploy", "sums"), "retire", "sums", "--reason", "over", code=0)
        until("both are audited", lambda: all(
            word in self.command(server, "audit").out for word in ("Token:c", "Token:d", "over")))


class OlderFiles(FailoverCase):
    """The mark is the sum of a number in the job's file and one in a module."""

    def job(self, mark):
        query = MARK.replace("'select %d as n'", "'select ' .. (%d + require 'shared') .. ' as n'")
        return self.code(settings="edition = 4", more=query % mark)

    def begin(self, env=None):
        self.process = self.group.add("--shards", "sums=2", jobs={"sums.lua": self.job(1)}, env=env)
        for folder in "lib", "ci/lib":
            Path(self.process.folder, folder).mkdir(parents=True)
            self.process.file(f"{folder}/shared.lua", "return 0")
        self.process.start()
        self.expect_marks(1)
        self.await_submitted("(1 + ")
        self.await_seen()

    def deploy(self, mark):
        self.command(self.process, "deploy", self.process.file("ci/sums.lua", self.job(mark)))

    def expect_marks(self, mark):
        self.until(f"both marks are {mark}", lambda: marks(self.process) == [mark, mark])

    def await_submitted(self, text):
        files = [Path(self.process.data, f"jobs/sums/{i}of2/submitted") for i in range(2)]
        self.until(f"the file with {text} counts as submitted",
                   lambda: all(f.exists() and text.encode() in f.read_bytes() for f in files))

    def await_seen(self):
        def has_seen(shard):
            seen = Path(self.process.data, f"jobs/sums/{shard}of2/seen")
            return seen.exists() and (
                f"revision {seen.read_text()}" in seen.with_name("versions").read_text())

        self.until("the process has seen the revision", lambda: has_seen(0) and has_seen(1))

    def change(self, name, text, restarts):
        self.await_seen()
        if restarts:
            self.process.terminate()
        self.process.file(name, text)
        if restarts:
            self.process.start()
        else:
            self.process.signal(signal.SIGHUP)
        self.await_submitted(text)

    def test_only_an_edit_of_the_file_replaces_sent_code(self):
        self.begin()
        self.deploy(2)
        for n, restarts in (10, True), (20, False):
            self.change("lib/shared.lua", f"return {n}", restarts)
            self.change("sums.lua", f"-- Comment {n}.\n{self.job(1)}", restarts)
            self.expect_marks(2)
        self.change("sums.lua", self.job(3), restarts=False)
        self.expect_marks(23)
        self.assertIn("replaces revision 2, which came from `leat deploy`", self.process.trace())

    def test_a_module_counts_while_the_file_is_the_deployed_code(self):
        # An edit of only comments or white space follows the same rule.
        self.begin()
        for n, restarts in (10, True), (20, False):
            self.change("lib/shared.lua", f"return {n}", restarts)
            self.expect_marks(n + 1)

    def test_it_does_not_start_a_retired_job(self):
        self.begin()
        self.command(self.process, "retire", "sums")
        self.change("lib/shared.lua", "return 10", restarts=True)
        self.expect_marks(None)

    def test_a_file_that_was_saved_before_the_command_is_older(self):
        self.begin()
        self.process.file("sums.lua", self.job(3))
        self.until("the process has noticed it", lambda: "or a module was saved" in str(
            self.process.get("/v1/status").json["problems"]))
        self.deploy(2)
        self.await_submitted("(3 + ")
        self.process.terminate()
        self.process.start()
        self.expect_marks(2)

    @needs_test_build
    def test_control_a_module_brings_the_older_file_back(self):
        self.begin({"LEAT_FAIL": "any_change_is_edit"})
        self.deploy(2)
        self.change("lib/shared.lua", "return 10", restarts=True)
        self.expect_marks(11)


if __name__ == "__main__":
    main()
