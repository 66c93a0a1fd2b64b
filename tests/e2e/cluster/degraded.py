#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What a node says when it lacks something: its peers, the leader's files, or a majority."""
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.jobs import registry
from tests.support.cluster import DETECTING, Cluster
from tests.support.cluster_job_case import TOPICS, ClusterJobCase, job_code
from tests.support.raw_kafka import i32, string
from tests.support.server import ROOT, leat, main

INIT_PRODUCER_ID = 22

# These ask a server or read only the files that they are given. verify concerns the
# directory itself, whatever its role.
WITHOUT_JOB_STATE = """init check explain expr test torture run serve nodes tls user acl token
    reload switch rollback consume topics groups transactions schema try status top job console
    audit verify docs completion send time deploy retire purge""".split()
SAME_AS_LEADER = [("query", "sums", "total"), ("query", "sums", "select total from sums"),
                  ("outbox", "sums"), ("outbox",), ("inputs", "sums"), ("restore", "--finish"),
                  ("dlq", "show", "sums", "1"), ("dlq", "export", "sums"), ("dlq", "list", "sums")]
# These print other details on a follower, so each has a part of the right output.
FORWARDED = {("produce", "in", "--wait"): "", ("storage", "sums"): "table"}
REFUSED = [("plan", "changed.lua"), ("why", "sums", "in:0:0"), ("replay", "sums"),
           ("backup", "vault"), ("query", "sums", "total", "--live")]

# Runs the manual's browser client, and prints the rows and each time that EventSource gives up.
BROWSER = """
const show = (rows) => console.log(JSON.stringify(rows));
const EventSource = class extends globalThis.EventSource {
    constructor() {
        super(process.argv[1]);
        this.addEventListener("error", () => this.readyState === 2 && console.log("closed"));
    }
};
setInterval(() => {}, 1000);
"""


def register(node, name):
    schema = json.dumps({"type": "record", "name": name, "fields": []})
    return registry(node, "POST", f"/subjects/{name}/versions", {"schema": schema}).json.get("id")


def producer_id(node):
    with node.connect() as c:
        r = c.call(INIT_PRODUCER_ID, 0, string(None) + i32(1000))
        r.i32()
        return r.i16() == 0 and [r.i64()]


class Waiting(ClusterJobCase):
    def test_status_names_the_missing_peers(self):
        node, *missing = self.create().nodes
        node.launch()

        def error():
            return self.command(node, "nodes", "status", code=3).err

        self.until("the node says that it waits", lambda: all(
            text in error() for text in ("is waiting for its cluster", *(n.peer for n in missing))))
        node.kill()
        self.assertIn("no server is running", error())


class Follower(ClusterJobCase):
    def test_every_command_is_classified(self):
        table = Path(ROOT, "runtime/cli/commands.def").read_text()
        tested = {args[0] for args in (*SAME_AS_LEADER, *FORWARDED, *REFUSED)}
        self.assertEqual(set(re.findall(r"^COMMAND\((\w+)\)", table, re.M)),
                         tested | set(WITHOUT_JOB_STATE))

    def test_commands_give_the_leaders_answer_or_name_the_leader(self):
        # On a follower, plan and why need --http. backup, replay, and the shell, --live and --at of
        # query are refused. user, acl and token need a running node. With auth or TLS, Kafka
        # requests of up to 32 MiB are relayed, if the peer port has a secret or certificates.
        leader = self.create(settings="return { sql = true }").start().leader()
        follower = self.cluster.followers()[0]
        self.send(leader, 1, 2)
        self.send(leader, -1, key="b")
        self.expect(follower)
        self.await_standbys()
        follower.file("changed.lua", job_code().replace('sum "n"', 'max "n"'))
        follower.file("new.lua", 'job "other" from "in" :to "out"')

        def run(node, args, code=0):
            return leat(*args, "--data", node.data, cwd=follower.folder, code=code)

        for args in SAME_AS_LEADER:
            with self.subTest(args):
                self.assertEqual(run(follower, args).out, run(leader, args).out)
        for args, part in FORWARDED.items():
            with self.subTest(args):
                self.assertIn(part, run(follower, args).out)
        for args in REFUSED:
            with self.subTest(args):
                self.assertIn(leader.peer, run(follower, args, 1).err)
        self.assertIn("REBUILD", run(leader, ("plan", "changed.lua"), 2).out)
        self.assertIn("new; it reads", run(leader, ("plan", "new.lua")).out)
        self.assertIn(f"node {leader.number}", run(follower, ("plan", "new.lua"), 1).err)

    def test_a_forwarded_retry_that_fails_again_has_the_exit_code_of_edition_5(self):
        code = job_code().replace("version = 1", "version = 1, edition = 5")
        self.cluster = Cluster(*TOPICS, jobs={"sums.lua": code})
        self.addCleanup(self.cluster.close)
        leader = self.cluster.start().leader()
        self.send(leader, -1)
        leader.wait_job("sums", lambda j: j["parked"] == 1)
        follower = self.cluster.followers()[0]
        self.assertIn("failed", leat("dlq", "retry", "sums", "--all", "--data", follower.data,
                                     code=4).out)

    def test_remote_commands_give_the_leaders_answer(self):
        leader = self.create().start().leader()
        follower = self.cluster.followers()[0]
        self.send(leader, 1, 2)
        self.send(leader, -1, key="b")
        self.expect(follower)
        token = Path(follower.file("token", follower.token))
        token.chmod(0o600)

        def remote(*args, code=0, stdin=""):
            return leat(*args, "--http", follower.http, "--token-file", token, code=code,
                        stdin=stdin).out

        for args in (("dlq", "list", "sums"), ("dlq", "show", "sums", "1"), ("outbox",),
                     ("inputs", "sums"),
                     ("why", "sums", "sums", "a"), ("plan", follower.file("same.lua", job_code())),
                     ("plan", follower.file("new.lua", 'job "other" from "in" :to "out"'))):
            with self.subTest(args):
                self.assertEqual(remote(*args), self.command(leader, *args).out)
        self.assertIn("reprocessed",
                      remote("dlq", "edit", "sums", "1", "--retry", stdin='{"n": 4, "k": "b"}'))
        self.assertIn("continues", remote("inputs", "resume", "sums", "in", "-r", "a test"))


class Minority(ClusterJobCase):
    def browse(self, node):
        """Starts the manual's client, and returns a function that returns its output so far."""
        page = Path(ROOT, "docs/jobs/live-queries.md").read_text()
        client = re.search(r"```js\n(.*?)```", page, re.S)[1]
        output = Path(node.folder, "browser.out")
        with output.open("w") as out:
            process = subprocess.Popen(
                ["node", "--experimental-eventsource", "--no-warnings", "-e",
                 f"{{{BROWSER}{client}}}", f"http://127.0.0.1:{node.http_port}/q/sums/live"],
                stdout=out)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return output.read_text

    def test_the_paging_check_fails_without_a_majority(self):
        self.create(*DETECTING).start()
        survivor, *others = self.cluster.nodes
        self.succeed(survivor, "GET", "/healthz/jobs")
        for node in others:
            node.kill()
        self.until("the check fails", lambda: survivor.get("/healthz/jobs").status == 503)
        self.assertIn("majority", survivor.get("/healthz/jobs").body)
        self.assertEqual(survivor.get("/healthz").status, 200)
        self.cluster.start()
        self.succeed(survivor, "GET", "/healthz/jobs")

    def test_the_documented_browser_client_outlasts_a_503(self):
        probe = ["node", "--experimental-eventsource", "-e", ""]
        if not shutil.which("node") or subprocess.run(probe, check=False).returncode != 0:
            self.skipTest("needs Node.js with EventSource")
        leader = self.create().start().leader()
        survivor, other = self.cluster.followers()
        self.send(leader, 1)
        self.query(survivor)
        output = self.browse(survivor)
        self.until("the first rows", lambda: '"total":1' in output())
        other.kill()
        leader.kill()
        self.until("EventSource gives up", lambda: "closed" in output())
        self.send(self.cluster.start().leader(), 2)
        self.until("the new rows", lambda: '"total":3' in output())


class Recovery(ClusterJobCase):
    def test_ids_of_the_lost_nodes_are_not_assigned_again(self):
        leader = self.create().start().leader()
        self.until("a schema", lambda: register(leader, "kept"))
        survivor = self.cluster.followers()[0]
        cluster_id = survivor.view().cluster_id
        self.cluster.kill(survivor)
        lost = self.until("a schema", lambda: register(leader, "lost"))
        [producer] = self.until("a producer id", lambda: producer_id(leader))
        for node in self.cluster.awake():
            node.erase()
        done = self.command(survivor, "nodes", "recover", f"--confirm={cluster_id}")
        self.assertIn("Restart all clients", done.out)

        survivor.start()
        first = self.until("a schema", lambda: register(survivor, "first"))
        self.assertGreater(first, lost + 90_000)
        self.assertGreater(self.until("a producer id", lambda: producer_id(survivor))[0],
                           producer + 900_000_000)
        survivor.kill()
        survivor.start()
        self.assertEqual(self.until("a schema", lambda: register(survivor, "second")), first + 1)


if __name__ == "__main__":
    main()
