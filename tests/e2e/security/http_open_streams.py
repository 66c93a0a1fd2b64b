#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests what outlives a request: each caller's share of streams, and revoked certificates."""

import signal
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.secured_server import SecuredServer, bearer
from tests.support.server import leat, main, until
from tests.support.sse_reader import Events
from tests.support.two_teams_server import KeptConnection, TwoTeams

FOLLOW = "/v1/topics/shop.in/records?follow"


class Revocation(unittest.TestCase):
    def start(self, **options):
        lua = {
            "settings": 'super = { "User:CN=admin", "User:CN=billing" }',
            "tls_fields": 'revoked = "tls/revoked.pem"',
        }
        self.server = self.enterContext(TwoTeams(**lua, **options))
        self.server.add_certificate("billing")

    def log_in(self, cert):
        """Opens a session and a connection to each port. Returns a function for their statuses."""
        s = self.server
        session = s.open_session({}, cert=cert)
        paths = {s.http_port: "/v1/topics", s.registry_port: "/subjects"}
        kept = [self.enterContext(closing(KeptConnection(s, cert=cert, port=p))) for p in paths]

        def statuses():
            on_kept = [k.send({}, "GET", paths[k.port])[0].status for k in kept]
            return [s.get("/v1/topics", session).status, *on_kept]

        self.assertEqual(statuses(), [200] * 3)
        return statuses

    def stream(self, cert):
        s = self.server
        return self.enterContext(Events(s.http, "/v1/events", {}, tls=s.tls_context(cert)))

    def revoke_billing(self):
        leat("tls", "revoke", "billing", "--dir", self.server.tls_file(""))
        self.server.process.send_signal(signal.SIGHUP)
        until("the list is loaded", lambda: "reloaded" in self.server.trace())

    def test_it_ends_the_sessions_streams_and_connections_of_that_certificate_only(self):
        self.start()
        revoked, other = self.log_in("billing"), self.log_in("admin")
        revoked_stream, other_stream = self.stream("billing"), self.stream("admin")
        self.revoke_billing()
        self.assertEqual((revoked(), other()), ([401] * 3, [200] * 3))
        self.assertEqual(revoked_stream.until("end").json["code"], "login")
        self.server.terminate()
        self.assertEqual(other_stream.until("end").json["code"], "stopping")

    def test_negative_control(self):
        self.start(env={"LEAT_FAIL": "tls_revocation_spares_logins"})
        revoked = self.log_in("billing")
        self.revoke_billing()
        self.assertEqual(revoked(), [200] * 3)


class FewFiles(SecuredServer):
    """A server with 2,400 descriptors, and therefore 600 streams."""

    def command(self):
        return ["prlimit", "--nofile=2400", *super().command()]


class Shares(unittest.TestCase):
    def test_one_caller_leaves_streams_for_the_others(self):
        s = self.enterContext(FewFiles("--topic", "shop.in=1", tls=False))
        greedy, other = (bearer(s.add_token(name, "--read", "shop*")) for name in "ab")

        def open_streams(path, credential, n):
            streams = [self.enterContext(s.events(path, credential)) for _ in range(n)]
            self.assertEqual({stream.status for stream in streams}, {200})
            return streams

        def refusal(path):
            answer = s.get(path, greedy | {"Accept": "text/event-stream"})
            self.assertEqual(answer.status, 503)
            return answer.json["detail"]

        open_streams("/v1/events", greedy, 128)
        self.assertIn("Token:a already has 128 status streams", refusal("/v1/events"))
        last = open_streams(FOLLOW, greedy, 22)[-1]
        self.assertIn("Token:a already has 150 open streams", refusal(FOLLOW))
        for path in ("/v1/events", FOLLOW):
            open_streams(path, other, 1)
        open_streams("/v1/events", bearer(s.token), 151)
        last.close()
        until("there is room", lambda: self.enterContext(s.events(FOLLOW, greedy)).status == 200)


if __name__ == "__main__":
    main()
