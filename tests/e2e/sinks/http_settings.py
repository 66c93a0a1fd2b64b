#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What is refused in `sinks` of leat.lua and in :http, and the sinks of `leat test`."""
import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

CRM = 'crm = { http = "https://crm.example", headers = { ["X-Key"] = "k" } }'
INVALID_SINKS = {
    "{}": "must have either `http` or `postgres`",
    '{ http = "http://crm.example/hidden" }': "use https, or set insecure = true",
    '{ http = "http://localhost", proxy = "http://p.example" }': "reach the proxy unencrypted",
    '{ http = "https://ann:hidden@crm.example" }': "must not contain a user or a password",
    '{ http = "http://localhost", ca = "ca.pem" }': "is not https",
    '{ http = "https://a.example", cert = "c.pem" }': "needs both `cert` and `key`",
    '{ http = "https://a.example", concurrency = 257 }': "from 1 to 256",
    '{ http = "https://a.example", rate = 0 }': "requests per second",
    '{ http = "https://a.example", retry = "1s" }': "must be a list",
    '{ http = "https://a.example", secretfile = "s" }': "did you mean 'secret_file'",
    '{ http = "https://a.example", headers = { A = "hidden\\nB: c" } }': "on one line",
    '{ http = "https://a.example", headers = { ["Webhook-Id"] = "1" } }': "leat controls",
    '{ postgres = "postgres://ann:hidden@db/bi" }': "the address has a password",
    '{ postgres = "env:BI", rate = 5 }': "rate: applies only to HTTP sinks",
}
INVALID_CALLS = {
    '"https://crm.example"': "the URL belongs in that entry",
    '"crn"': "sink \"crn\" is not defined (did you mean 'crm'?)",
    '"bi"': 'sink "bi" has `postgres`',
    '"other"': 'may not send to the sink "other"',
    '"crm", { reply = "secrets" }': 'may not write replies to "secrets"',
    '"crm", { reply = "out put" }': "out put",
    '"crm", { path = "@other.example/" }': 'path must begin with "/"',
    '"crm", { path = "/a/%2E./b" }': "not a valid path segment",
    '"crm", { path = "/a#b" }': "cannot have a fragment",
    '"crm", { path = "/a?:id" }': "not valid in a query",
    '"crm", { path = "/a?q=x-:id" }': "not valid in a query",
    '"crm", { format = "avro" }': "needs a schema",
    '"crm", { format = "text", batch = 2 }': "a batch is a JSON array",
    '"crm", { format = "text", method = "GET" }': "has no body",
    '"crm", { deletions = "DELETE", batch = 2 }': "a batch has one method",
    '"crm", { path = "/:id-x" }': "a whole segment must name a field",
    '"crm", { path = "/user-:id" }': "a whole segment must name a field",
    '"crm", { path = "/users/{id}" }': "a whole segment must name a field",
    '"crm", { method = "CONNECT" }': 'method is "POST"',
    '"crm", { headers = { host = "h" } }': "set it in the sink's `headers`",
    '"crm", { headers = { Authorization = "h" } }': "set it in the sink's `headers`",
    '"crm", { headers = { Transfer_Encoding = "h" } }': "leat controls it",
    '"crm", { headers = { ["x-key"] = "h" } }': "leat.lua sets for sink",
    '"crm", { headers = { ["a: b"] = "h" } }': "not a valid header name",
    '"crm", { accept = { "402" } }': "a list of statuses",
    '"crm", { id = "\'one\'" }': "id is a constant",
    '"crm", { batch = 1001 }': "at most 1000",
    '"crm", { batch = 2, reply = "out" }': "remove `batch` or `reply`",
    '"crm", { batch = 2, path = "/:id" }': "the path's parameters",
    '"crm", { batch = 2, headers = { A = "a" } }': "make the header a constant",
    '"crm", { batch = 2, method = "GET" }': "no body",
}
# The last reply wins, so the table depends on the order of responses across keys.
RACE = """job "race"
local last = table "last" [[ id integer primary key, n integer ]]
from "orders" :http("crm", { reply = "replies" })
from "replies" :select { id = 1, n = "request.n" } :into(last)
test("two keys", function(t)
  t:send("orders", { n = 1 }, { key = "a" })
  t:send("orders", { n = 2 }, { key = "b" })
  t:rows("select n from last", { { n = 2 } })
end)
"""


class Settings(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, name, text):
        (self.dir / name).parent.mkdir(exist_ok=True)
        (self.dir / name).write_text(text)
        return name

    def assert_lines(self, text, names, messages):
        for name, message in zip(names, messages, strict=True):
            self.assertIn(message, "\n".join(x for x in text.splitlines() if name in x), text)

    def test_invalid_sinks(self):
        files = [self.write(f"s{i:02}/leat.lua", f"return {{ sinks = {{ crm = {entry} }} }}")
                 for i, entry in enumerate(INVALID_SINKS)]
        errors = leat("check", *files, cwd=self.dir, code=1).err
        self.assert_lines(errors, files, INVALID_SINKS.values())
        self.assertNotIn("hidden", errors)

    def test_invalid_calls(self):
        files = [self.write(f"jobs/j{i:02}.lua", f'job "j{i}"\nfrom "in" :http({call})')
                 for i, call in enumerate(INVALID_CALLS)]
        self.write("leat.lua", f"""return {{ jobs = {{ "jobs/*.lua" }},
            sinks = {{ {CRM}, other = {{ http = "https://a.example" }},
                       bi = {{ postgres = "env:BI" }} }},
            rights = {{ ["*"] = {{ read = "*", write = "out*",
                                 sinks = {{ "cr*", "bi" }} }} }} }}""")
        errors = leat("check", "leat.lua", cwd=self.dir, code=1).err
        self.assert_lines(errors, [f"{file}:2" for file in files], INVALID_CALLS.values())

    def test_a_server_refuses_an_undefined_sink_and_loads_libcurl_only_for_sinks(self):
        server = Server(settings=f"return {{ sinks = {{ {CRM} }} }}")
        server.args += [server.file("a.lua", 'job "a"\nfrom "in" :http "erp"'),
                        server.file("b.lua", 'job "b"\nfrom "in" :to "out"'), "--topic", "in=1",
                        "--topic", "out=1"]
        with server:
            server.settled("b")
            self.assertIn('sink "erp" is not defined', server.trace())
            self.assertNotIn("libcurl", Path(f"/proc/{server.process.pid}/maps").read_text())

    def test_chaos_reorders_responses_across_keys(self):
        self.write("race.lua", RACE)
        leat("test", "race.lua", cwd=self.dir)
        done = leat("test", "race.lua", "--variation", "response:1", "--json", cwd=self.dir, code=1)
        self.assertIn('responses: in reverse order: "n" of table "last" is different',
                      json.loads(done.out.splitlines()[0])["message"])


if __name__ == "__main__":
    main()
