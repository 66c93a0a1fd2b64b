#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Queued requests keep their bytes, unless an edit or a retry has them rendered again."""
import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver

HEAD = 'job "j" { version = %d, edition = 4, errors = { dead = "dead" } }\n'
WRONG = 'from "in" :http("web", { path = "/wrong" })'
RIGHT = 'from "in" :http("web", { path = "/right?n=:n" })'


class Rendering(unittest.TestCase):
    def start(self, code, fail="", **files):
        self.web = self.enterContext(Receiver(lambda r: 422 if "wrong" in r.path else 200))
        self.s = Server("--topic", "in=1", env={"LEAT_FAIL": fail}, settings=f"""return {{
            sinks = {{ web = {{ http = "{self.web.url}/canary?code=canary",
                               headers = {{ Token = "canary" }} }} }} }}""")
        Path(self.s.folder, "schemas").mkdir()
        for name, text in files.items():
            self.s.file(f"schemas/{name.replace('_', '.')}", text)
        self.s.args.append(self.s.file("j.lua", HEAD % 1 + code))
        self.enterContext(self.s)

    def dlq(self, verb, *args):
        return leat("dlq", verb, "j", *args, "--data", self.s.data, code=None).out

    def park(self, *records):
        self.s.produce("in", *records, key="k")
        self.s.wait_job("j", lambda j: j["sinks"][0]["parked"] == len({r["k"] for r in records}))

    def switch(self, code, version=2):
        self.s.file("j.lua", HEAD % version + code)
        leat("switch", "j", "--accept", "--data", self.s.data)

    def test_a_retry_renders_only_on_request_and_all_of_a_key_or_nothing(self):
        self.start(WRONG)
        self.park({"k": "a", "n": 1}, {"k": "a", "n": 2}, {"k": "b", "n": 3}, {"k": "b"},
                  {"k": "c", "n": 5}, {"k": "c", "n": 6})
        queued = {(r.id, r.path, r.body) for r in self.web.requests}
        self.switch(RIGHT.replace(":http", ':where "n ~= nil" :http'))
        self.assertIn("--render", self.dlq("retry", "--key", "a"))
        self.assertEqual({(r.id, r.path, r.body) for r in self.web.wait(4)}, queued)
        self.assertIn("behind it cannot be rendered", self.dlq("retry", "--key", "b", "--behind"))
        leat("dlq", "retry", "j", "--key", "a", "--behind", "--http", self.s.http,
             "--token-file", self.s.file("token", self.s.token))
        self.web.wait_accepted(2)
        self.s.terminate()
        self.dlq("retry", "--key", "c", "--render")
        self.s.start()
        until("the next one fails as it was queued",
              lambda: '"n": 6' in self.dlq("show", "--key", "c").replace('"n":6', '"n": 6'))
        self.s.request("POST", "/v1/parked/decisions",
                       {"do": "retry", "job": "j", "where": {"key": "c"}, "render": "parked"})
        self.assertEqual([r.path for r in self.web.wait_accepted(4)],
                         [f"/canary/right?code=canary&n={n}" for n in (1, 2, 5, 6)])
        self.assertEqual(len({(r.id, r.path) for r in self.web.requests}), len(self.web.attempts))

    @needs_test_build
    def test_control_a_kept_id_has_two_requests(self):
        self.start('from "in" :http("web", { path = "/:to" })', "http_keeps_rendered_id")
        self.park({"k": "a", "to": "wrong"})
        self.dlq("edit", "--all", "--find", "wrong", "--replace", "right", "--retry")
        self.assertEqual((len({r.path for r in self.web.wait(2)}), len(self.web.attempts)), (2, 1))

    def test_an_operator_is_not_mistaken_for_its_sibling(self):
        code = """local s = from "in"
            s:http("web", { path = "/%s" }) s:http("web", { path = "/%s" })"""
        self.start(code % ("wrong", "audit"))
        self.park({"k": "a"})
        self.switch(code % ("log", "right"))
        self.assertIn("one at a time", self.dlq("retry", "--all", "--render"))
        self.switch(code % ("audit", "right"), 3)
        self.dlq("retry", "--all", "--behind")
        self.assertEqual([r.path.split("?")[0] for r in self.web.wait_accepted(2)],
                         ["/canary/right", "/canary/audit"])

    def test_a_dead_letter_has_the_headers_and_the_request_but_no_secret(self):
        self.start(WRONG)
        self.s.leat("produce", "in", "--with-key", "a", "--with-header", "trace=t1",
                    "--with-header", "__connect.errors.class.name=earlier", stdin="{}\n")
        letter = until("a letter", lambda: self.s.leat("consume", "dead", "--json", code=None).out)
        self.assertIn('"t1"', letter)
        self.assertNotIn("earlier", letter)
        for shown in (self.dlq("show", "1"), self.dlq("show", "1", "--json"),
                      json.dumps(self.s.request("GET", "/v1/parked/j/1").json)):
            for part in "POST", "/wrong", "Leat-Key", self.web.requests[0].id:
                self.assertIn(part, shown)
            self.assertNotIn("canary", shown)

    def test_bodies_have_their_media_types_and_no_framing(self):
        forms = {'proto = "m.proto"': ("application/x-protobuf", b"\x08\x03", b""),
                 'schema = "m"': ("application/x-protobuf", b"\x08\x03", b""),
                 'schema = "m", format = "json"': ("application/json", b'{"n":"3"}', b"null"),
                 'schema = "a"': ("avro/binary", b"\x06", b""),
                 'schema = "s", deletions = "DELETE"': ("application/json", b'{"n":3}', b"")}
        self.start('local s = from "in" ' + " ".join(
            f's:http("web", {{ path = "?form={i}", {x} }})' for i, x in enumerate(forms)),
            m_proto='syntax = "proto3"; message M { int64 n = 1; }', s_json='{"type": "object"}',
            a_avsc='{"type": "record", "name": "A", "fields": [{"name": "n", "type": "long"}]}')
        self.s.leat("produce", "in", "--key", "n", stdin='{"n":3}\n')
        self.s.leat("produce", "in", "--delete", "3")
        for i, expected in enumerate(forms.values()):
            row, deletion = self.web.wait(2, f"/canary?code=canary&form={i}")
            self.assertEqual((row.headers["content-type"], row.body, deletion.body), expected)
        self.assertEqual((deletion.method, deletion.headers.get("content-type")), ("DELETE", None))


if __name__ == "__main__":
    main()
