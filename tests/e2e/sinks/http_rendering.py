#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Queued requests keep their bytes, unless an edit or a retry has them rendered again."""
import json
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver

HEAD = 'job "j" { version = %d, edition = 4, errors = { dead = "dead" } }\n'
WRONG = 'from "in" :http("web", { path = "/wrong" })'
RIGHT = 'from "in" :http("web", { path = "/right?n=:n" })'
ROWS = 'from "in" { changelog = true } :http("web", { path = "/%s/:to", key = "to" })'


class Rendering(unittest.TestCase):
    def start(self, code, fail="", args=("--topic", "in=1"), head=HEAD, **files):
        self.web = self.enterContext(Receiver(lambda r: 422 if "wrong" in r.path else 200))
        self.s = Server(*args, env={"LEAT_FAIL": fail}, settings=f"""return {{
            sinks = {{ web = {{ http = "{self.web.url}/canary?code=canary",
                               headers = {{ Token = "canary" }} }} }} }}""")
        Path(self.s.folder, "schemas").mkdir()
        for name, text in files.items():
            self.s.file(f"schemas/{name.replace('_', '.')}", text)
        self.s.args.append(self.s.file("j.lua", head % 1 + code))
        self.enterContext(self.s)

    def dlq(self, verb, *args):
        return leat("dlq", verb, "j", *args, "--data", self.s.data).out

    def refused(self, verb, *args):
        return " ".join(leat("dlq", verb, "j", *args, "--data", self.s.data, code=1).err.split())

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
        self.assertIn("behind it cannot be", self.refused("retry", "--key", "b", "--behind"))
        leat("dlq", "retry", "j", "--key", "a", "--behind", "--http", self.s.http,
             "--token-file", self.s.file("token", self.s.token))
        self.web.wait_accepted(2)
        self.s.terminate()
        self.dlq("retry", "--key", "c", "--render")
        self.dlq("retry", "--key", "b", "--behind")
        self.s.start()
        until("a stored retry is refused", lambda: "not sent" in self.dlq("show", "--key", "b"))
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
        self.assertIn("one at a time", self.refused("retry", "--all", "--render"))
        self.switch(code % ("audit", "right"), 3)
        self.dlq("retry", "--all", "--behind")
        self.assertEqual([r.path.split("?")[0] for r in self.web.wait_accepted(2)],
                         ["/canary/right", "/canary/audit"])

    def test_an_edit_in_flight_is_sent_before_the_rest_of_its_key(self):
        self.start('from "in" :http("web", { path = "/:to" })')
        self.park({"k": "a", "to": "wrong"}, {"k": "a", "to": "next"})
        release = threading.Event()
        self.addCleanup(release.set)
        self.web.respond = lambda _: release.wait() and 200
        with ThreadPoolExecutor() as pool:
            pool.submit(self.dlq, "retry", "1")
            self.web.wait(2)
            pool.submit(self.dlq, "edit", "1", "--find", "wrong", "--replace", "right", "--retry")
            until("the edit is rendered", lambda: "/right" in self.dlq("show", "1"))
            release.set()
        self.assertEqual([r.json["to"] for r in self.web.wait(4)[2:]], ["right", "next"])

    def test_an_edit_cannot_move_a_row_of_a_changelog(self):
        self.start(ROWS % "rows")
        self.park({"k": "a", "to": "wrong"})
        self.assertIn("at its source", self.refused(
            "edit", "1", "--find", "wrong", "--replace", "right", "--retry", "--force"))

    def test_a_derived_deletion_moves_but_that_of_a_switch_does_not(self):
        self.start(ROWS % "wrong")
        self.s.produce("in", {"k": "a", "to": "x"}, {"k": "a", "to": "y"}, key="k")
        self.s.wait_job("j", lambda j: j["sinks"][0]["parked"] == 2)
        self.switch(ROWS % "right")
        self.s.wait_job("j", lambda j: j["sinks"][0]["queued"] == 5)
        self.dlq("retry", "--all", "--behind")
        until("the old address is deleted", lambda: any(
            "/wrong/y" in r.path and r.json is None for r in self.web.requests))
        self.s.wait_job("j", lambda j: j["sinks"][0]["parked"] == 1)
        self.assertIn("would delete the current row", self.refused("retry", "--all", "--render"))
        self.dlq("skip", "--all", "--reason", "it was never there")
        self.assertEqual({r.headers["leat-key"]: r.json for r in self.web.wait_accepted(4)},
                         {"x": None, "y": {"k": "a", "to": "y"}})
        self.assertIn("check both addresses", self.s.trace())

    def test_backfilled_rows_of_shards_are_rendered(self):
        head = 'job "j" { version = %d, edition = 4, shards = "by key" }'
        code = """local t = table "t" [[ k text primary key ]] from "in" :into(t)
            t:changes() :http("web", { path = "/:k", headers = { V = "%d" } })"""
        self.start(code % 1, args=("--topic", "in=2", "--shards", "j=2"), head=head)
        self.s.produce("in", *({"k": k} for k in "abcdef"), key="k")
        self.web.wait_accepted(6)
        self.web.respond = lambda r: 422 if r.headers["v"] == "1" else 200
        leat("outbox", "backfill", "j", "web", "--yes", "--data", self.s.data)
        until("all are parked", lambda: "6 records" in self.dlq("retry", "--all", "--dry-run"))
        self.s.terminate()
        self.s.file("j.lua", head % 1 + code % 2)
        self.s.start()
        self.s.settled("j")
        self.s.request("POST", "/v1/parked/decisions",
                       {"do": "retry", "job": "j", "where": {"key": "a"}, "render": "parked"})
        self.web.wait_accepted(7)
        self.dlq("retry", "--all", "--render")
        # The change of the code sends each row too, behind the one of the backfill.
        self.assertCountEqual([r.json["k"] for r in self.web.wait_accepted(18)[6:]], "abcdef" * 2)

    def test_edition_3_discloses_keys_only_for_a_changelog_of_a_table(self):
        self.start("""from "events" :http("web", { path = "/events" })
            local t = table "t" [[ k text primary key, "to" text ]]
            from "in" { changelog = true } :into(t)
            local s = t:changelog()
            s:http("web", { path = "/rows" })
            s:http("web", { path = "/private", headers = { ["Leat-Key"] = "nil" } })
            s:http("web", { path = "/batch", batch = 2 })
            s:http("web", { path = "/named/:to", key = "to", headers = { To = "'t-' .. to",
                            Op = "to and 'put' or 'delete'" } })""",
                   args=("--topic", "in=1", "--topic", "events=1"), head='job "j" { version = %d }')
        for topic in "in", "events":
            self.s.produce(topic, {"k": "a", "to": "x"}, key="k")
            self.web.wait(4)
            self.s.leat("produce", topic, "--delete", "a")
        for path, keys in ("events", "--"), ("rows", "aa"), ("private", "--"), ("named", "xx"):
            pair = self.web.wait(2, f"/canary/{path}")
            self.assertEqual("".join(r.headers.get("leat-key", "-") for r in pair), keys, path)
        self.assertEqual((pair[1].headers["to"], pair[1].headers["op"]), ("t-x", "delete"))
        item = self.web.wait(2, "/canary/batch")[1].json[0]
        self.assertEqual((item["key"], item["data"]), ("a", None))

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
