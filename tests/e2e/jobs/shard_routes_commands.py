#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Walks every route and every command with a job that has shards.

Each covers all shards, takes a shard, or is refused. A new route or command fails this test until
it is entered in one of the tables below.
"""
import json
import re
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ROOT, Server, leat, main, until
from tests.support.sharded_job import JOB, ORDERS, SHARDS, TOPICS, ask, fill, lines, order

# Routes that read or change no shard's data.
ROUTES_WITHOUT_SHARDS = """list_users add_user change_password remove_user list_acls add_acls
    remove_acls list_tokens add_token remove_token pause_storage list_groups get_group reset_group
    append_records search_records get_record get_record_value list_schemas get_schema check_schema
    create_topic change_topic delete_topic get_openapi create_session_code open_session get_session
    close_session count_live_queries list_nodes add_node remove_node make_node_leader raise_level
    list_entities get_entity send_command get_command_result rotate_token
    end_token_overlap acknowledge_diagnostics""".split()
# Routes that need ?shard=N, each with a valid body.
ROUTES_FOR_ONE = {
    "get_job": None, "list_late_records": None, "list_steps": None, "get_job_source": None,
    "get_job_changes": None, "get_job_versions": None, "switch_job": {}, "roll_back_job": {},
    "decide_by_id": [], "list_job_inputs": None, "list_parked_rows": None,
    "act_on_job": {"do": "accept", "on": "topics"}, "trace_row": {"table": "orders"},
    "plan_job": {"code": ""}, "finish_job_restore": {"dry_run": True}, "get_job_storage": None,
    "export_job_erasures": None, "get_job_deployment": None,
    "get_job_purge": None, "purge_job": {"key": "k", "dry_run": True},
}
# Routes that cover all shards or choose one, each with the test that shows it.
ROUTES_FOR_ALL = {
    "run_sql": "shard_queries.py", "reload_job": "shards.py", "list_jobs": "test_listings",
    "list_topics": "test_listings", "get_topic": "test_listings", "get_outbox": "test_outbox",
    "decide_outbox": "test_outbox", "try_record": "test_try", "list_parked": "test_parked_lists",
    "list_parked_causes": "test_parked_lists", "get_parked": "test_parked_lists",
    "decide_parked": "test_decisions", "list_tasks": "test_decisions", "get_task": "test_decisions",
    "stop_task": "test_decisions", "get_topology": "test_listings",
    **dict.fromkeys(["deploy_job_code", "retire_job"], "../external/rollouts.py"),
    "set_back_job_time": "../cluster/time_ahead.py",
    **dict.fromkeys(["get_scrub", "start_scrub", "get_page_checksums"],
                    "../cluster/damaged_copies.py"),
    **dict.fromkeys(["get_status", "get_status_unversioned", "follow_status", "get_metrics",
                     "get_history", "get_health", "get_health_of_jobs", "get_readiness",
                     "get_serving", "get_stoppable"],
                    "test_monitoring"),
}

COMMANDS_WITHOUT_SHARDS = """init expr torture tls nodes user acl token consume topics groups
    transactions schema console audit docs completion send""".split()
# Commands that need --shard, with their arguments and a part of their output.
COMMANDS_FOR_ONE = {"job": ([], "orders"), "replay": ([], "reproduces its stored rows"),
                    "why": (["orders", "1"], "leads to the stored row")}
COMMANDS_FOR_ALL = {
    **dict.fromkeys(["deploy", "retire"], "../external/rollouts.py"),
    "check": "shard_plans.py", "explain": "shard_plans.py", "test": "shard_plans.py",
    "run": "shards.py", "serve": "shards.py", "reload": "shards.py", "switch": "shards.py",
    "rollback": "shards.py", "query": "shard_queries.py", "status": "test_listings",
    "top": "test_listings", "inputs": "test_listings", "plan": "test_listings",
    "produce": "test_listings", "try": "test_try", "outbox": "test_outbox",
    "dlq": "test_dlq_command", "backup": "test_backup", "restore": "test_backup",
    "verify": "test_backup", "time": "../cluster/time_ahead.py",
    "storage": "../operate/disk_space.py", "purge": "../erasure/purge_command.py",
}

# One record for each customer fails, and blocks one more.
BAD = [order(i, bad=True) for i in range(101, 109)]
BLOCKED = [order(i) for i in range(201, 209)]


def shard_of(parked_id):
    return int(parked_id.split("/")[0])


class Fixture(unittest.TestCase):
    maxDiff = None

    @classmethod
    def serve(cls, add_cleanup):
        server = Server(*TOPICS, "--shards", f"shop={SHARDS}")
        add_cleanup(server.close)
        server.args += [server.file("shop.lua", JOB), server.file("other.lua", (
            'job "other" { errors = { retry = {} } }\n'
            'from "towns" :map(function(v) assert(v.id ~= "t1") end) :to "ids"\n'))]
        server.start()
        position = fill(server, ORDERS + BAD + BLOCKED)
        assert ask(server, "all", position).status == 200
        server.wait_job("other", lambda j: j["parked"] == 1)
        return server

    def run_leat(self, *args, **more):
        return leat(*args, "--data", self.server.data, **more)

    def parked(self, query=""):
        return self.server.get(f"/v1/parked?job=shop{query}").json["items"]

    def decide(self, status=200, **body):
        answer = self.server.request("POST", "/v1/parked/decisions", {"job": "shop", **body})
        self.assertEqual(answer.status, status, answer.body)
        return answer.json


class Reading(Fixture):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.serve(cls.addClassCleanup)

    def test_acknowledgements(self):
        done = self.server.request("POST", "/v1/diagnostics/acknowledge",
                                   {"code": "join-race", "job": "shop"})
        self.assertEqual(done.json, {"acknowledged": 0})

    def test_every_route_is_classified_and_those_for_one_shard_need_it(self):
        operations = {op["operationId"]: (verb.upper(), path, op)
                      for path, verbs in self.server.get("/openapi.json").json["paths"].items()
                      for verb, op in verbs.items() if op["tags"] == ["server"]}
        self.assertCountEqual(operations,
                              [*ROUTES_WITHOUT_SHARDS, *ROUTES_FOR_ONE, *ROUTES_FOR_ALL])
        for name in ROUTES_WITHOUT_SHARDS:
            self.assertNotIn("shard", [p["name"] for p in operations[name][2]["parameters"]], name)
        for name, listed in ("run_sql", True), ("get_job", True), ("switch_job", False):
            names = [p["name"] for p in operations[name][2]["parameters"]]
            self.assertEqual("confirmed" in names, listed, name)
        query = self.server.get("/openapi.json").json["paths"]["/q/shop/all"]["get"]
        self.assertIn("confirmed", [p["name"] for p in query["parameters"]])
        for name, body in ROUTES_FOR_ONE.items():
            verb, path, _ = operations[name]
            path = path.replace("{job}", "shop")
            with self.subTest(route=name):
                self.assertEqual(self.server.request(verb, path, body).json["code"], "needs-shard")
                self.assertIn("0 to 2", self.server.request(verb, path + "?shard=3", body).body)
                if verb == "GET":
                    answer = self.server.request(verb, path + "?shard=2",
                                                 token=name == "get_job_deployment")
                    self.assertEqual(answer.status, 200)
        self.assertIn('"erasures":[]',
                      leat("purge", "shop", "--export", "--data", self.server.data).out)
        for shard in range(SHARDS):
            inputs = self.server.get(f"/v1/jobs/shop?shard={shard}").json["inputs"]
            self.assertEqual([p["partition"] for p in inputs if p["topic"] == "orders"],
                             [shard, shard + SHARDS])

    def test_every_command_is_classified_and_those_for_one_shard_need_it(self):
        # job, why and replay need --shard, and so do query --at and --live without a key. status
        # and top have a row for each shard. The console shows one shard of a job, except for
        # Parked, Outbox, and named queries with `shard` or `merge`.
        table = Path(ROOT, "runtime/cli/commands.def").read_text()
        self.assertCountEqual(re.findall(r"^COMMAND\((\w+)\)", table, re.MULTILINE),
                              [*COMMANDS_WITHOUT_SHARDS, *COMMANDS_FOR_ONE, *COMMANDS_FOR_ALL])
        for place in {*COMMANDS_FOR_ALL.values(), *ROUTES_FOR_ALL.values()}:
            self.assertTrue((Path(__file__).parent / place).exists() or hasattr(Reading, place)
                            or hasattr(Changing, place), place)
        home = next(str(i) for i in range(SHARDS)
                    if {"id": 1} in ask(self.server, f"plain?shard={i}").json)
        for name, (args, text) in COMMANDS_FOR_ONE.items():
            with self.subTest(command=name):
                refused = self.run_leat(name, "shop", *args, code=None)
                self.assertNotEqual(refused.code, 0)
                self.assertIn("--shard N", refused.err)
                self.assertIn(text, self.run_leat(name, "shop", *args, "--shard", home).out)
        then = self.run_leat("query", "shop", "of", "-p", "who=c1", "--at", "commit:1", "--json")
        self.assertIsInstance(json.loads(then.out), list)

    def test_listings(self):
        jobs = self.server.get("/v1/jobs").json["items"]
        self.assertEqual([j.get("shard") for j in jobs], [None, 0, 1, 2])
        paged, after = [], ""
        while after is not None:
            page = self.server.get("/v1/jobs?limit=1" + (after and f"&after={after}")).json
            paged += [j.get("shard") for j in page["items"]]
            after = page["next"]
        self.assertEqual(paged, [None, 0, 1, 2])
        drawn = self.server.get("/v1/topology").json["jobs"]
        self.assertEqual([{i["name"]: i["lag"] for i in j["inputs"]}["orders"]
                          for j in drawn if j["job"] == "shop"], [0])
        for topic in "orders", "towns":
            readers = self.server.get(f"/v1/topics/{topic}").json["readers"]
            self.assertEqual([r["lag"] for r in readers if r["name"] == "shop"], [0])
        inputs = lines(self.run_leat("inputs", "shop", "--json").out)
        self.assertEqual(sum(i["next"] for i in inputs if i["input"] == "orders"), 56)
        planned = self.run_leat("plan", str(Path(self.server.folder, "shop.lua"))).out
        self.assertEqual(re.findall(r"shop/(\d)of3 1: nothing has changed", planned), list("012"))
        for command in ["status"], ["top", "-n", "1"]:
            self.assertEqual(len(set(re.findall(r"shop\W+(\d)", self.run_leat(
                *command, code=None).out))), SHARDS)
        sent = self.run_leat("produce", "towns", "--key", "id", "--wait", stdin='{"id": "t9"}\n')
        self.assertIn("shop has read them", sent.out + sent.err)
        self.assertEqual([len(ask(self.server, f"towns?shard={i}").json) for i in range(SHARDS)],
                         [5] * SHARDS)

    def test_monitoring(self):
        with self.server.events("/v1/events") as events:
            statuses = [events.until("status").json, self.server.get("/status").json,
                        self.server.get("/v1/status").json]
        for status in statuses:
            self.assertEqual([j["shard"] for j in status["jobs"] if j["job"] == "shop"], [0, 1, 2])
        parked = re.findall(r'^leat_job_parked_records\{job="shop"\S*shard="\d"\S* (\d+)',
                            self.server.get("/metrics").body, re.MULTILINE)
        self.assertEqual((len(parked), sum(map(int, parked))), (SHARDS, len(BAD + BLOCKED)))
        self.assertEqual(self.server.get("/healthz/stoppable").status, 503)
        for path in ("/v1/history?of=in&job=shop", "/healthz", "/healthz/jobs", "/readyz",
                     "/healthz/serving"):
            self.assertEqual(self.server.get(path).status, 200, path)

    def test_parked_lists(self):
        ids = [r["id"] for r in self.parked()]
        self.assertEqual((len(ids), {shard_of(i) for i in ids}), (len(BAD), set(range(SHARDS))))
        self.assertEqual([r["id"] for r in self.parked("&shard=1")],
                         [i for i in ids if shard_of(i) == 1])
        for limit in 1, 2, 3, 9:
            paged, after = [], ""
            while after is not None:
                page = self.server.get(f"/v1/parked?limit={limit}"
                                       + (after and f"&after={after}")).json
                self.assertTrue(0 < len(page["items"]) <= limit)
                paged += [r["id"] for r in page["items"]]
                after = page["next"]
            self.assertEqual(paged, [1, *ids])
        as_csv = self.server.get("/v1/parked?job=shop", {"Accept": "text/csv"}).body
        self.assertEqual([row.split(",")[1] for row in as_csv.splitlines()[1:]], ids)
        causes = self.server.get("/v1/parked/causes").json["items"]
        self.assertEqual([(c["job"], c["records"], c["keys"], c["behind"]) for c in causes],
                         [("other", 1, 1, 0), ("shop", 8, 8, 8)])
        record = self.server.get(f"/v1/parked/shop/{ids[-1]}").json
        self.assertEqual((record["id"], record["followers"][0]["waits_for"]), (ids[-1], ids[-1]))
        self.assertIn("SHARD/ID", self.server.get("/v1/parked/shop/1").body)

    def test_try(self):
        record = self.parked()[-1]
        position = f"orders:{record['partition']}@{record['offset']}"
        self.assertIn(f"leat dlq show shop {record['id']}",
                      self.run_leat("try", "shop", position).out)
        typed = ["try", "shop", "orders", json.dumps(order(300, who="new")), "--json"]
        shard = json.loads(self.run_leat(*typed, "-k", "new").out)["shard"]
        self.assertEqual(ask(self.server, f"of?who=new&shard={shard}").status, 200)
        self.assertIn("--shard N", self.run_leat(*typed, code=1).err)
        self.assertIn("belongs to shard", self.run_leat(*typed, "-k", "new", "--shard",
                                                        str((shard + 1) % SHARDS), code=1).err)


class Changing(Fixture):
    def setUp(self):
        self.server = self.serve(self.addCleanup)

    def count(self):
        return ask(self.server, "total").json["n"]

    def test_decisions(self):
        # With ?shard=N or --shard N, an id may be a plain number. A filter starts a task in each
        # shard with matching records, and `rate` is divided evenly among all shards.
        ids = [r["id"] for r in self.parked()]
        self.assertIn("0/1", self.decide(400, do="retry", id=1)["error"])
        self.decide(404, do="skip", ids=[ids[0], "2/999"], reason="x")
        self.assertEqual(len(self.parked()), len(BAD))
        results = self.decide(do="retry", ids=[ids[0], ids[-1]])["results"]
        self.assertEqual([(r["id"], r["outcome"]) for r in results],
                         [(ids[0], "failed"), (ids[-1], "failed")])
        self.assertEqual(self.decide(do="skip", id=ids[0], reason="x")["results"][0]["behind"], 1)
        counted = self.decide(do="retry", where={}, dry_run=True)
        self.assertEqual((counted["records"], counted["behind"]), (7, 7))
        self.decide(400, do="retry", where={}, selection="1-0")
        self.decide(400, do="retry", where={}, rate=2)
        tasks = self.decide(202, do="edit", where={}, find='"bad": true', replace='"bad": false',
                            selection=counted["selection"], rate=3000)["tasks"]
        until(self.server.trace, lambda: all(
            self.server.request("GET", f"/v1/tasks/{t}").json["state"] == "done" for t in tasks))
        listed = self.server.request("GET", "/v1/tasks").json["items"]
        self.assertCountEqual([t["shard"] for t in listed], {shard_of(i) for i in ids[1:]})
        self.assertEqual(self.server.request("DELETE", f"/v1/tasks/{tasks[0]}").status, 200)
        self.assertEqual((self.parked(), self.count()), ([], len(ORDERS) + 7 + 8))

    def test_dlq_command(self):
        def dlq(verb, *args, **more):
            return self.run_leat("dlq", verb, "shop", *args, **more)

        ids = [r["id"] for r in self.parked()]
        self.assertEqual([r["id"] for r in json.loads(dlq("list", "--json").out)], ids)
        self.assertEqual(json.loads(dlq("causes", "--json").out)[0]["records"], len(BAD))
        self.assertIn("SHARD/ID", dlq("show", "1", code=2).err)
        self.assertEqual(dlq("show", "1", "--shard", "2").out, dlq("show", "2/1").out)
        self.assertIn(f" {ids[-1]}  failed again", dlq("retry", "--all").out)
        self.server.terminate()
        self.assertEqual(json.loads(dlq("skip", ids[0], ids[-1], "-r", "x", "--json").out),
                         {"skipped": [ids[0], ids[-1]], "by": "file"})
        self.server.start()
        until(self.server.trace, lambda: self.count() == len(ORDERS) + 2)
        exported = self.server.file("parked.ndjson", re.sub(r'"bad": ?true', '"bad":false',
                                                            dlq("export").out))
        self.assertEqual(json.loads(dlq("edit", exported, "--retry", "--json").out)["edited"],
                         ids[1:-1])
        self.assertEqual((self.parked(), self.count()), ([], len(ORDERS) + 6 + 8))

    def test_outbox(self):
        self.server.leat("topics", "delete", "ids", "--yes")
        fresh = [order(i, who=f"new{i}") for i in range(300, 312)]
        self.assertEqual(ask(self.server, "all",
                             self.server.produce("orders", *fresh, key="who")).status, 200)
        waiting = self.server.get("/v1/outbox?job=shop").json["out"]
        self.assertEqual(([w["shard"] for w in waiting], sum(w["rows"] for w in waiting)),
                         ([0, 1, 2], 12))
        self.assertEqual([w["rows"] for w in lines(self.run_leat("outbox", "--json").out)],
                         [w["rows"] for w in waiting])
        route, body = "/v1/outbox/decisions", {"job": "shop", "reason": "x"}
        for query in "", "?shard=0":
            self.assertIn("use accept",
                          self.server.request("POST", route + query, body | {"do": "match"}).body)
        self.assertIn("use accept", self.run_leat("outbox", "match", "shop", code=2).err)
        self.run_leat("outbox", "drop", "shop", "--shard", "0", "-r", "x")
        until(self.server.trace, lambda: len(self.server.get("/v1/outbox").json["out"]) == 2)
        counted = lines(self.run_leat("outbox", "send", "shop", "--dry-run", "--json").out)
        self.assertEqual([c["shard"] for c in counted], [1, 2])
        sent = self.server.request("POST", route, body | {"do": "send"}).json
        self.assertEqual((sent["records"], [r["shard"] for r in sent["results"]]),
                         (12 - waiting[0]["rows"], [1, 2]))

    def test_backup(self):
        repository, rows = str(Path(self.server.folder, "backups")), ask(self.server, "all").body
        self.assertEqual(json.loads(self.run_leat("backup", repository, "--json").out)["jobs"], 2)
        self.server.terminate()
        self.assertEqual(lines(self.run_leat("verify", "--json").out)[-1]["databases"], SHARDS + 2)
        # The write-ahead log may have a good copy of every page.
        Path(self.server.data, "jobs/shop/2of3/1.db-wal").unlink(missing_ok=True)
        Path(self.server.data, "jobs/shop/2of3/1.db").write_bytes(b"damaged" * 1000)
        self.assertIn("2of3", self.run_leat("verify", code=None).out)
        self.assertIn("restore --finish", " ".join(
            self.run_leat("restore", repository, "--job", "shop").out.split()))
        self.run_leat("verify")
        shutil.rmtree(self.server.data)
        self.run_leat("restore", repository)
        self.server.start()
        self.assertEqual(ask(self.server, "all").body, rows)
        self.server.terminate()
        shutil.rmtree(Path(self.server.data, "jobs/shop/1of3"))
        for command in ["dlq", "list", "shop"], ["query", "shop", "all"], ["inputs", "shop"]:
            self.assertIn("shard 1 of job shop cannot be read", self.run_leat(*command, code=1).err)

    def test_a_backup_of_some_shards(self):
        repository, rows = str(Path(self.server.folder, "backups")), ask(self.server, "all").body
        self.server.terminate()
        shard, aside = Path(self.server.data, "jobs/shop/1of3"), Path(self.server.folder, "aside")
        shard.rename(aside)
        done = self.run_leat("backup", repository, "--json")
        aside.rename(shard)
        self.assertEqual(json.loads(done.out)["left_out"], ["shop/1of3"])
        done = self.run_leat("restore", repository, "--job", "shop", "--json")
        replaced = Path(json.loads(done.out)["replaced"])
        self.assertEqual(sorted(p.name for p in replaced.iterdir()), ["0of3", "2of3"])
        new = Path(self.server.folder, "new")
        self.assertIn("still lacks shop/1of3,", leat("restore", repository, "--data", new).err)
        self.assertTrue((new / "jobs/shop/1of3/unrestored").exists())
        (new / "jobs/shop/0of3").rename(new / "jobs/shop/0of2")  # as with another number of shards
        self.assertIn("does not have shop/0of2",
                      leat("restore", repository, "--data", new, "--job", "shop", code=4).err)
        self.server.start()
        self.assertEqual(ask(self.server, "all").body, rows)

    def test_inputs_resume(self):
        def stopped():
            return [j["shard"] for j in self.server.get("/v1/jobs").json["items"]
                    if j["state"] == "stopped" and "shard" in j]

        self.server.leat("topics", "delete", "orders", "--yes")
        self.server.leat("topics", "create", "orders", "--partitions", "6")
        position = self.server.produce("orders", *(order(i, who=f"new{i}")
                                                   for i in range(300, 312)), key="who")
        until(self.server.trace, lambda: stopped() == [0, 1, 2])
        resume = ["inputs", "resume", "shop", "orders", "--reason", "recreated", "--json"]
        self.assertEqual([r["shard"] for r in lines(self.run_leat(*resume, "--shard", "1").out)],
                         [1])
        until(self.server.trace, lambda: stopped() == [0, 2])
        self.assertEqual([r["shard"] for r in lines(self.run_leat(*resume).out)], [0, 1, 2])
        until(self.server.trace, lambda: self.count() == len(ORDERS) + 12)
        self.assertEqual(ask(self.server, "total", position).json["n"], len(ORDERS) + 12)


if __name__ == "__main__":
    main()
