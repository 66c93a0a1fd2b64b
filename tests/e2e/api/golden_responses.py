#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that every route's response is compatible with its golden response in tests/golden/v1.

    golden_responses.py            checks the responses
    golden_responses.py --record   also writes missing golden responses

The test compares the status, Content-Type, leat's headers, the names and types of fields, and
metric names, but no values. A response may have more fields than the golden one. A new route needs
a row in WALK and a golden response. To record a response again, delete its file first.
"""
import json
import re
import sys
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import Cluster
from tests.support.command_client import BANK
from tests.support.packed_job import packed_job
from tests.support.server import ROOT, Server, free_port, leat, main, until
from tests.support.topic_samples import commit

GOLDEN = ROOT / "tests/golden/v1"
RECORD = "--record" in sys.argv
JOB = """job "shop" { version = 1 }
local orders = table "orders" [[ id text primary key, n integer not null ]]
from "in" :into(orders, { id = "id", n = "n" })
from "clicks" { time = "at" } :window { size = "1m" } :aggregate { n = count() }
  :final() :to "out"
query "order" { params = { id = "text" }, sql = "select id, n from orders where id = :id" }
"""
# Code as `leat deploy` packs it: each string follows its 32-bit length.
PACKED = "".join(f"\0\0\0{chr(len(text))}{text}"
                 for text in ("job", "", "idle.lua", 'job "idle" from "absent" :to "out"'))
# The requests, ordered so that each succeeds. $task and $code are fields of earlier responses.
WALK: list[tuple[str, Any]] = [
    *[(f"GET {path}", None) for path in """
        /q/shop/order?id=a /status /v1/status /v1/history /v1/events /metrics /healthz
        /healthz/jobs /healthz/serving /readyz /openapi.json /v1/live
        /v1/jobs /v1/jobs/shop /v1/jobs/shop/late /v1/jobs/shop/steps?limit=1
        /v1/jobs/shop/storage
        /v1/jobs/shop/changes /v1/jobs/shop/source /v1/jobs/shop/inputs
        /v1/jobs/shop/parked?values=true
        /v1/parked /v1/parked/causes /v1/parked/shop/1 /v1/outbox /v1/topology
        /v1/topics /v1/topics/in /v1/topics/in/records?key=a /v1/topics/in/records/0/0
        /v1/topics/in/records/0/0/value /v1/groups /v1/groups/billing /v1/session
        /v1/schemas /v1/schemas/in-value?against=1""".split()],
    ("POST /v1/jobs/shop/sql", {"sql": "select * from orders"}),
    ("POST /v1/jobs/shop/try", {"topic": "in", "offset": 0}),
    ("POST /jobs/shop/parked", {"decisions": [{"skip": 1, "reason": "a test"}]}),
    ("POST /v1/parked/decisions", {"do": "retry", "job": "shop", "where": {}, "rate": 1}),
    ("DELETE /v1/tasks/$task", None),
    ("GET /v1/tasks/$task", None),
    ("GET /v1/tasks", None),
    ("POST /v1/outbox/decisions", {"do": "drop", "job": "shop", "dry_run": True}),
    ("POST /v1/jobs/shop/actions", {"do": "accept", "on": "topics", "dry_run": True}),
    ("GET /v1/jobs/shop/erasures", None),
    ("POST /v1/jobs/shop/restore", {"dry_run": True}),
    ("POST /v1/jobs/shop/why", {"table": "orders", "key": ["a"]}),
    ("POST /v1/jobs/shop/plan", {"code": packed_job("shop.lua", JOB)}),
    ("POST /v1/jobs/shop/time", {"dry_run": True}),
    ("GET /v1/jobs/shop/purge", None),
    ("POST /v1/jobs/shop/purge", {"key": "k", "dry_run": True}),
    ("POST /v1/jobs/shop/reload", {}),
    ("POST /v1/jobs/idle/deploy", PACKED),
    ("GET /v1/jobs/idle/deploy", None),
    ("POST /v1/jobs/idle/retire", {}),
    ("POST /v1/groups/billing/offsets", {"to": "oldest"}),
    ("POST /v1/schemas/in-value/check", {"schema": '"double"'}),
    ("POST /v1/topics", {"topic": "new"}),
    ("PATCH /v1/topics/new", {"partitions": 2}),
    ("POST /v1/topics/new/records", {"key": "k", "value": "v"}),
    ("DELETE /v1/topics/new", None),
    ("POST /v1/users", {"user": "ann", "password": "a password", "read": ["in"]}),
    ("PATCH /v1/users/ann", {"password": "another password"}),
    ("POST /v1/acls", {"acls": [{"principal": "User:ann", "operation": "describe",
                                 "resource_type": "cluster"}]}),
    ("POST /v1/tokens", {"name": "app", "query": ["shop"], "expires": "90d"}),
    *[(f"GET /v1/{kind}", None) for kind in ("users", "acls", "tokens")],
    ("POST /v1/acls/removals", {"filters": [{"resource_type": "cluster"}]}),
    ("DELETE /v1/users/ann", None),
    ("POST /v1/tokens/app/rotations", {"overlap": "1h"}),
    ("DELETE /v1/tokens/app/overlap", None),
    ("DELETE /v1/tokens/app", None),
    ("POST /v1/session/codes", {}),
    ("POST /v1/session", {"code": "$code"}),
    ("DELETE /v1/session", None),
    ("POST /v1/diagnostics/acknowledge", {"code": "join-race"}),
    ("POST /v1/scrub", {}),
    ("GET /v1/scrub", None),
    ("GET /v1/scrub/checksums?instance=shop&file=1.db&page=1", None),
    ("POST /v1/storage/pause", {"ms": 8000}),
    ("POST /v1/jobs/shop/switch", {}),
    ("GET /v1/jobs/shop/versions", None),
    ("POST /v1/jobs/shop/rollback", {}),
    # These requests go to a server with entities.
    ("POST /v1/jobs/bank/commands/open?wait=50000", {"id": "a"}),
    ("GET /v1/jobs/bank/results?key=k", None),
    ("GET /v1/jobs/bank/entities", None),
    ("GET /v1/jobs/bank/entities/account/a", None),
    # The remaining requests go to a cluster.
    ("GET /v1/nodes", None),
    ("GET /healthz/stoppable", None),
    ("POST /v1/nodes", {"address": f"127.0.0.1:{free_port()}"}),
    ("DELETE /v1/nodes/4", None),
    ("POST /v1/nodes/1/lead", {}),
    ("POST /v1/level/raise", {}),
]


def kind(value: Any) -> type:
    return float if type(value) is int else type(value)


def lost(golden: Any, now: Any, at: str = "") -> Iterator[str]:
    """Yields what `golden` has and `now` lacks. Null matches any type, and [] any array."""
    if golden is None or now is None:
        return
    if kind(golden) != kind(now):
        yield f"{at} has another type"
    elif isinstance(golden, dict):
        for name, value in golden.items():
            yield from lost(value, now[name], f"{at}.{name}") if name in now else [f"{at}.{name}"]
    elif isinstance(golden, list) and now:
        for item in golden:
            yield from min((list(lost(item, other, at + "[]")) for other in now), key=len)


def shortened(value: Any) -> Any:
    """Shortens arrays of objects: keeps the first object, and later ones only if they add
    fields."""
    if isinstance(value, dict):
        return {name: shortened(member) for name, member in value.items()}
    if isinstance(value, list):
        return [shortened(item) for i, item in enumerate(value)
                if i == 0 or not isinstance(item, dict) or any(lost(item, value[0]))]
    return value


def inputs(route: dict[str, Any]) -> dict[str, str]:
    """Returns the parameters and body fields that a route in /openapi.json accepts."""
    body = route.get("requestBody", {}).get("content", {}).get("application/json", {})
    return ({p["name"]: p["in"] for p in route["parameters"]}
            | dict.fromkeys(body.get("schema", {}).get("properties", []), "body"))


def ask(server: Server, verb: str, path: str, body: str | None) -> dict[str, Any]:
    if path == "/v1/events":
        with server.events(path) as stream:
            status, headers, content = stream.status, stream.headers, stream.until("status").json
    else:
        key = {"Idempotency-Key": "k"} if "/commands/" in path else {}
        answer = server.request(verb, path, body, key)
        if path == "/healthz/stoppable":  # it fails until the other nodes have reported
            answer = until(path, lambda: (a := server.get(path)).status == 200 and a)
        status, headers = answer.status, answer.headers
        content = answer.json if "json" in headers["Content-Type"] else answer.body
    if path == "/metrics":
        content = dict(re.findall(r"(?m)^# TYPE (leat_\S+) (\w+)", content))
    elif path == "/openapi.json":
        content["paths"] = {}  # each route's description is compared in that route's golden file
    return {"status": status, "type": headers["Content-Type"], "body": content,
            "headers": {k: v for k, v in headers.items() if k.startswith(("Leat-", "ETag"))}}


class Routes(unittest.TestCase):
    def given_a_server(self) -> Server:
        server = Server("--topic", "in=1", "--topic", "clicks=1", command="run")
        server.args.append(server.file("shop.lua", JOB))
        self.enterContext(server)
        server.produce("in", {"id": "a", "n": 6}, {"id": "b"}, {"id": "c"}, key="id")
        for at in (1700000000000, 1700086400000, 1700000000000):  # the last record is late
            server.produce("clicks", {"id": "a", "at": at}, key="id")
            server.settled("shop")
        with server.connect() as c:
            commit(c, "billing", "in", 0, 1)
        for text in ('"int"', '"long"'):
            leat("schema", "register", "-", "--type", "avro", "--subject", "in-value",
                 "--data", server.data, stdin=text)
        if RECORD:
            until("there are samples", lambda: server.get("/v1/history").json["series"])
        return server

    def compare(self, server: Server, name: str, now: dict[str, Any]) -> None:
        file = GOLDEN / f"{name}.json"
        self.assertLess(now["status"], 300, now)
        if RECORD and not file.exists():
            text = json.dumps(shortened(now), indent=1).replace(server.folder, "/srv/leat")
            file.write_text(re.sub(r"[0-9a-f]{64}", "SECRET", text) + "\n")
        self.assertTrue(file.exists(), f"{name} has no golden answer: golden_responses.py --record")
        golden = json.loads(file.read_text())
        for member in ("route", "scope", "status", "type"):
            self.assertEqual(now[member], golden[member])
        self.assertEqual(list(lost(golden, now)), [], now)

    def test_every_route_matches_its_golden_response(self) -> None:
        server = self.given_a_server()
        routes = {f"{verb.upper()} {path}": route
                  for path, verbs in server.get("/openapi.json").json["paths"].items()
                  for verb, route in verbs.items()
                  if not route["operationId"].endswith((".as_csv", ".as_ndjson"))}
        walked, known = set(), {"task": "", "code": ""}

        def fill(text: str) -> str:
            return re.sub(r"\$(\w+)", lambda m: known[m[1]], text)

        for request, body in WALK:
            # The switch route needs a new job version. This version reads a missing topic, so it
            # stays idle.
            if request.endswith("/switch"):
                server.file("shop.lua", 'job "shop" { version = 2 } from "absent" :to "out"')
            if "/commands/" in request:
                server = Server()
                server.args.append(server.file("bank.lua", BANK))
                self.enterContext(server)
            if request == "GET /v1/nodes":
                server = self.enterContext(Cluster()).leader()
            with self.subTest(request):
                name = next(name for name in routes if re.fullmatch(
                    re.sub(r"\{\w+\}", "[^/]+", name), request.split("?")[0]))
                walked.add(name)
                route, (verb, path) = routes[name], fill(request).split()
                sent = body if body is None or body is PACKED else fill(json.dumps(body))
                now = ask(server, verb, path, sent)
                if isinstance(now["body"], dict):
                    known |= now["body"]
                self.compare(server, route["operationId"], {
                    "route": name, "scope": route.get("x-leat-scope", "read"),
                    "takes": inputs(route), **now})
        self.assertEqual(routes.keys() - walked, set(), "these routes need a row in WALK")
        self.assertCountEqual([file.stem for file in GOLDEN.iterdir()],
                              [route["operationId"] for route in routes.values()])

    def test_removed_or_changed_fields_are_detected(self) -> None:
        golden = {"a": 1, "b": [{"c": "x"}], "d": None}
        self.assertEqual(list(lost(golden, {"a": 0.5, "b": [{"c": "", "e": 1}], "d": 1})), [])
        self.assertEqual(list(lost(golden, {"a": True, "b": [{"e": "x"}]})),
                         [".a has another type", ".b[].c", ".d"])


if __name__ == "__main__":
    if RECORD:
        sys.argv.remove("--record")
    main()
