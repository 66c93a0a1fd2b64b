# SPDX-License-Identifier: Apache-2.0
"""A secured server that two teams share, for tests of HTTP permissions.

The teams `shop` and `vault` each have a job, topics, a group, a schema and a parked record, all
named after the team. A test that logs in for `shop` must never see the word "vault".
"""

import http.client
import json

from tests.support.secured_server import SecuredServer, bearer
from tests.support.server import until

TEAMS = ("shop", "vault")
NOT_JSON = {"value": "not JSON", "as": "text"}
JOB = """job "TEAM" { version = 1 }
local orders = table "orders" [[ id text primary key, n integer not null ]]
from "TEAM.in" :into(orders, { id = "id", n = "n" })
query "orders" { sql = "select id, n from orders", path = "/TEAM/orders" }
"""


def acl(user, operation, resource, name, pattern="literal", permission="allow"):
    """Returns the arguments of `leat acl add` or `leat acl remove`."""
    target = ["--cluster"] if resource == "cluster" else [f"--{resource}", name]
    return [
        f"--{permission}-principal",
        f"User:{user}",
        "--operation",
        operation,
        *target,
        "--resource-pattern-type",
        pattern,
    ]


class TwoTeams(SecuredServer):
    def __init__(self, **options):
        topics = [word for team in TEAMS for word in ("--topic", f"{team}.in=1")]
        super().__init__(*topics, **{"settings": "sql = true"} | options)
        self.args += [self.file(f"{team}.lua", JOB.replace("TEAM", team)) for team in TEAMS]

    def fill(self):
        self.add_user("admin")
        for team in TEAMS:
            records = [{"value": {"id": f"{team}-order", "n": 1}}, NOT_JSON]
            self.must("POST", f"/v1/topics/{team}.in/records", {"records": records})
            self.register(f"{team}.in-value", "int")
            self.wait_job(team, lambda job: job["parked"] == 1)
        with self.connect("admin") as c:
            for group, topic in [("shop", "shop"), ("shop", "vault"), ("vault", "shop")]:
                where = (f"{group}.billing", f"{topic}.in", 0, 1)
                until("the commit is taken", lambda where=where: c.offset_commit(*where) == 0)
        return self

    def must(self, verb, path, body=None):
        answer = self.request(verb, path, body)
        if answer.status >= 300:
            raise AssertionError(f"{verb} {path}: {answer.status} {answer.body}")
        return answer

    def send(self, credential, verb, path, body=None, **how):
        """Sends JSON with the headers in `credential`, and with no other credential."""
        data = None if body is None else json.dumps(body).encode()
        return self.get(path, {"Content-Type": "application/json"} | credential, verb, data, **how)

    def ask_registry(self, credential, verb, path, body=None):
        return self.send(credential, verb, path, body, port=self.registry_port)

    def register(self, subject, schema, **more):
        body = {"schema": json.dumps(schema)} | more
        answer = self.ask_registry(
            bearer(self.token), "POST", f"/subjects/{subject}/versions", body
        )
        return answer.json["id"]

    def open_session(self, credential, **how):
        """Returns the headers that the console would send in a session of `credential`."""
        code = self.send(credential, "POST", "/v1/session/codes", {}, **how).json["code"]
        answer = self.send({}, "POST", "/v1/session", {"code": code})
        cookie = answer.headers["Set-Cookie"].split(";")[0]
        return {"Cookie": cookie, "Leat-Token": answer.json["token"], "Origin": self.url}

    def audit(self, **wanted):
        """Waits for an audit record with these fields, and returns it."""

        def find():
            page = self.must("GET", "/v1/topics/_leat.audit/records?limit=1000").json
            records = [item["value"] for item in page["items"]]
            return next((r for r in records if wanted.items() <= r.items()), None)

        return until(f"an audit record has {wanted}", find)


class KeptConnection:
    """A connection for many requests, which reads only the status of an event stream."""

    def __init__(self, server, **how):
        self.server, self.how, self.connection = server, how, None
        self.port = how.pop("port", server.http_port)

    def send(self, headers, verb, path, body=None):
        if self.connection is None or self.connection.sock is None:
            self.connection = http.client.HTTPConnection("127.0.0.1", self.port)
            self.connection.sock = self.server.open_socket(self.port, **self.how)
        data = None if body is None else json.dumps(body).encode()
        self.connection.request(verb, path, data, {"Content-Type": "application/json"} | headers)
        response = self.connection.getresponse()
        if response.headers["Content-Type"] == "text/event-stream":
            response.close()
            self.close()
            return response, ""
        return response, response.read().decode()

    def close(self):
        if self.connection is not None:
            self.connection.close()
