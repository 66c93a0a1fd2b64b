#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs each verb of dlq, outbox, inputs and storage over each transport, and compares the JSON."""
import json
import re
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import Cluster
from tests.support.server import Result, Server, free_port, leat, main, until

JOB = """job "shop" { version = 1, errors = { retry = {} } }
local orders = table "orders" [[ id text primary key, n integer not null check (n > 0) ]]
local s = from "in" { key = "id" }
s :into(orders, { id = "id", n = "n" })
s :select { "id" } :to "out"
"""
HOOKS = """job "hooks" { version = 1 }
local seen = table "seen" [[ id text primary key ]]
from "events" :into(seen, { id = "id" })
seen:changes() :http "crm"
"""
JOBS = {"shop.lua": JOB, "hooks.lua": HOOKS}
TOPICS = [word for name in ("in", "out", "events") for word in ("--topic", f"{name}=1")]
# The fields that differ between two runs, of which only the types are compared.
VARYING = {"parked_at", "timestamp", "time", "since", "first", "last", "topic_id", "bytes",
           "started_at", "ended_at"}
FILES, STANDBY = "without a server", "beside a standby"


def stable(value: Any) -> Any:
    if isinstance(value, dict):
        return {k: type(v).__name__ if k in VARYING else stable(v) for k, v in value.items()}
    if isinstance(value, list):
        return [stable(v) for v in value]
    if isinstance(value, str):
        return re.sub(r"\d{4}-\d\d-\d\d[T ][\d:.]+Z?|/\S+/(?=\w+\.lua)", "", value)
    return value


def documents(text: str) -> list[Any]:
    lines = [text] if text.startswith("[") else text.splitlines()
    return [stable(json.loads(line)) for line in lines]


class Transports(unittest.TestCase):
    """Each transport has its own server, with the same jobs and records."""

    maxDiff = None

    def setUp(self) -> None:
        sink = f'crm = {{ http = "http://127.0.0.1:{free_port()}/" }}'
        settings = f"return {{ sinks = {{ {sink} }} }}"
        self.servers: dict[str, Server] = {}
        for name in (FILES, "with a server", "--http"):
            s = Server(*TOPICS, settings=settings)
            s.args += [s.file(file, code) for file, code in JOBS.items()]
            self.servers[name] = self.enterContext(s)
        cluster = self.enterContext(Cluster(*TOPICS, jobs=JOBS, settings=settings))
        self.owners = [*self.servers.values(), cluster.leader()]
        self.servers[STANDBY] = cluster.followers()[0]

    def run_over(self, name: str, words: tuple[Any, ...], stdin: str, code: int | None) -> Result:
        s = self.servers[name]
        where: tuple[Any, ...] = ("--data", s.data)
        if name == "--http":
            token = Path(s.file("token", s.token))
            token.chmod(0o600)
            where = ("--http", s.http, "--token-file", token)
        if name == FILES:
            s.terminate()
        done: Result = leat(*words, "--json", *where, stdin=stdin, code=code)
        if name == FILES:
            s.start()
        return done

    def compare(self, *words: Any, stdin: str = "", code: int = 0,
                but: tuple[str, ...] = ()) -> list[Any]:
        """Returns the JSON, which must be the same over all transports except those in `but`."""
        found = {name: documents(self.run_over(name, words, stdin, code).out)
                 for name in self.servers if name not in but}
        expected = found["with a server"]
        for name, got in found.items():
            if name == FILES and expected and "by" in expected[0]:
                self.assertEqual((expected[0]["by"], got[0]["by"]), ("server", "file"), words)
                got[0]["by"] = "server"
                if "outcomes" in expected[0]:  # only a running job has any
                    got[0]["outcomes"] = expected[0]["outcomes"]
            if name == STANDBY and words[:2] == ("dlq", "list") and "--edited" not in words:
                for row in got[0]:
                    self.assertEqual((row["parked_at"], row["time"]), ("str", "str"))
                    row.update(parked_at="int", time="int")
            self.assertEqual(got, expected, (name, words))
        return expected

    def produce(self, topic: str, *records: dict[str, Any]) -> None:
        for s in self.owners:
            s.produce(topic, *records, key="id")

    def wait(self, path: str, condition: Any) -> None:
        for s in self.owners:
            until(lambda s=s: f"{path}: {s.request('GET', path).body}",
                  lambda s=s: (a := s.request("GET", path)).status == 200 and condition(a.json))

    def wait_for_parked(self, *tries: int) -> None:
        self.wait("/v1/parked?job=shop", lambda j: tuple(r["tries"] for r in j["items"]) == tries)

    def test_dlq_inputs_and_storage(self) -> None:
        self.produce("in", *({"id": key, "n": -1} for key in "abc"), {"id": "c", "n": 2})
        self.wait("/v1/parked?job=shop", lambda j: [r["behind"] for r in j["items"]] == [0, 0, 1])
        for state in ("final", "blocked"):
            listed = self.compare("dlq", "list", "shop", "--state", state)[0][0]
            item = self.owners[0].get(f"/v1/parked?job=shop&state={state}").json["items"][0]
            self.assertIn("value", listed)
            for field in item.keys() - VARYING:
                self.assertEqual(listed[field], stable(item[field]), field)
        self.assertEqual(self.compare("dlq", "causes", "shop")[0][0]["records"], 3)
        self.assertEqual(self.compare("dlq", "show", "shop", 1)[0]["key"], "a")
        self.assertEqual(len(self.compare("dlq", "export", "shop")), 4)
        self.assertEqual(self.compare("dlq", "retry", "shop", "--all", "--dry-run")[0]["keys"], 3)
        self.compare("dlq", "retry", "shop", 99, code=1)
        self.assertEqual(self.compare("dlq", "retry", "shop", 1)[0]["retried"], [1])
        self.wait_for_parked(2, 1, 1)
        self.compare("dlq", "edit", "shop", 1, stdin='{"id": "a", "n": 1}')
        self.assertTrue(self.compare("dlq", "list", "shop", "--edited")[0][0]["edited"])
        self.compare("dlq", "undo", "shop", 1)
        self.assertEqual(self.compare("dlq", "skip", "shop", 2, "-r", "a test")[0]["skipped"], [2])
        self.assertEqual(self.compare("dlq", "list", "shop", "--skipped")[0][0]["reason"], "a test")

        self.assertEqual(self.compare("inputs", "shop")[0]["next"], 4)
        self.compare("inputs", "resume", "shop", "in", code=2)
        self.assertEqual(self.compare("inputs", "resume", "shop", "in", "-r", "x")[0]["resume"],
                         ["in"])
        for name in self.servers:  # the files and their sizes differ
            rows = documents(self.run_over(name, ("storage", "shop"), "", 0).out)[0]
            self.assertIn(("table", "orders"), [(r["kind"], r["name"]) for r in rows], name)
            self.assertEqual(rows[-1],
                             {"shard": 0, "kind": "total", "name": "on disk", "bytes": "int"}, name)

    def test_dlq_follows_the_http_api_beside_a_standby(self) -> None:
        def dlq(verb: str, *words: Any, stdin: str = "", code: int = 0) -> str:
            data = self.servers[STANDBY].data
            return str(leat("dlq", verb, "shop", *words, "-d", data, stdin=stdin, code=code).out)

        owner = self.owners[-1]
        self.produce("in", *({"id": key, "n": -1} for key in "abc"))
        self.wait_for_parked(1, 1, 1)
        item = owner.get("/v1/parked?job=shop").json["items"][0]
        listed = json.loads(dlq("list", "--json"))[0]
        self.assertEqual({field: listed[field] for field in item}, item)
        for words, header in (
                (["list"], "id,topic,partition,offset,key,type,class,state,behind,message"),
                (["causes"], "cause,records,keys,behind,class,line,message"),
                (["skip", "2", "-r", "x"], "id,outcome,class,message")):
            self.assertEqual(dlq(*words, "--format", "csv").splitlines()[0], header)
        dlq("edit", 1, "--retry", stdin='{"id": "a", "n": 1}')
        for verb, done in (["retry"], "retried"), (["skip", "-r", "x"], "skipped"):
            self.assertEqual(json.loads(dlq(*verb, "2", "1", "--json")), {
                done: [2, 1], "by": "server",
                "outcomes": [{"id": 2, "outcome": "skipped"}, {"id": 1, "outcome": "gone"}]})
            self.assertIn("1  already reprocessed", dlq(*verb, "1"))
            dlq(*verb, "99", code=1)
        leat("dlq", "retry", "shop", 1, "--data", owner.data, code=1)

    def test_topics_of_the_outbox(self) -> None:
        for verb in ("send", "drop"):
            for s in self.owners:
                leat("topics", "delete", "out", "--yes", "--data", s.data)
            self.produce("in", {"id": verb, "n": 1})
            self.wait("/v1/outbox", lambda j: j["out"] and j["out"][0]["stuck"])
            row = self.compare("outbox", "shop")[0]
            self.assertEqual((row["rows"], row["stuck"], row["reason"]),
                             (1, True, "output-blocked"))
            self.assertEqual(self.compare("outbox", verb, "shop", "--dry-run"), [{"records": 1}])
            self.compare("outbox", verb, "shop", code=2)
            self.assertEqual(self.compare("outbox", verb, "shop", "-r", "x")[0][verb], ["out"])
            self.wait("/v1/outbox", lambda j: not j["out"])
        self.assertEqual(self.compare("outbox"), [])
        self.compare("outbox", "--in", but=(FILES,))
        for verb in ("accept", "match"):
            self.compare("outbox", verb, "shop", "--dry-run")
            # Beside a standby, the job must be waiting for the action.
            self.compare("outbox", verb, "shop", but=(STANDBY,))
            self.run_over(STANDBY, ("outbox", verb, "shop"), "", 1)

    def test_sinks_of_the_outbox(self) -> None:
        self.assertEqual(self.compare("outbox", "pause", "hooks", "-r", "x")[0]["pause"], ["crm"])
        self.wait("/v1/outbox?job=hooks", lambda j: j["sinks"][0]["state"] == "paused")
        self.produce("events", {"id": "a"})
        self.wait("/v1/outbox?job=hooks", lambda j: j["sinks"][0]["queued"] == 1)
        self.assertEqual(self.compare("outbox", "hooks")[0]["queued"], 1)
        self.compare("outbox", "accept", "hooks", "crm", "--dry-run")
        self.assertEqual(self.compare("outbox", "drop", "hooks", "crm", "-r", "x")[0]["drop"],
                         ["crm"])
        self.wait("/v1/outbox?job=hooks", lambda j: j["sinks"][0]["queued"] == 0)
        self.compare("outbox", "resume", "hooks")
        counted = self.compare("outbox", "backfill", "hooks", "crm", "--dry-run", but=(FILES,))
        self.assertEqual(counted[0]["records"], 1)
        self.compare("outbox", "repair", "hooks", "crm", code=1, but=(FILES,))


class Options(unittest.TestCase):
    def test_an_option_of_another_verb_is_refused_or_warned_of(self) -> None:
        s = Server(*TOPICS)
        s.args.append(s.file("shop.lua", JOB))
        self.enterContext(s)
        for words, code, said in (
                ("shop --reason x", 0, "--reason is ignored"),
                ("--in --dry-run", 0, "--dry-run is ignored"),
                ("accept shop --yes", 0, "--yes is ignored"),
                ("accept shop --format csv", 0, "--format is ignored"),
                ("shop --ca-file x", 0, "--ca-file is ignored"),
                ("accept unknown out", 2, "takes no topic"),
                ("shop --wait", 2, "the list does not take --wait"),
                ("pause shop --topic out", 2, "pause does not take --topic"),
                ("send shop --in", 2, "send does not take --in"),
                ("backfill shop crm --topic out", 2, "backfill does not take --topic")):
            with self.subTest(words):
                self.assertIn(said, leat("outbox", *words.split(), "--data", s.data, code=code).err)
        self.assertEqual(leat("outbox", "accept", "shop", "-r", "x", "--data", s.data).err, "")
        self.assertEqual(leat("outbox", "accept", "shop", "--format=json", "-d", s.data).err, "")
        failed = leat("outbox", "send", "shop", "--yes", "--json", "--data", s.data, code=1)
        self.assertIn("error", json.loads(failed.err))


if __name__ == "__main__":
    main()
