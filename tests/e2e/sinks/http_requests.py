#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""HTTP sinks on the wire: requests, signatures, guards, TLS and proxies, with negative controls.

The reference library of Standard Webhooks verifies the signatures:

    tests/install/use webhooks python THIS_FILE
"""
import json
import re
import sqlite3
import ssl
import sys
import tempfile
import time
import unittest
from contextlib import closing
from email.utils import formatdate
from pathlib import Path

from standardwebhooks import Webhook, WebhookVerificationError

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import DROP, Receiver, Response, new_secret

TOKEN = "Bearer canary-7d41"
JOB = """job "hooks"
from "plain"   :http "plain"
from "signed"  :http "signed"
from "guarded" :http("guarded", { path = "/orders/:id/charge", headers = { ["X-Note"] = "note" } })
from "moved"   :http "moved"
from "asked"   :http("asked", { method = "GET", path = "/:id", reply = "replies" })
from "bulk"    :http("bulk", { batch = 100 })
from "mutual"  :http "mutual"
from "unknown" :http "unknown"
from "proxied" :http "proxied"
from "late"    :http "late"
from "busy"    :http "busy"
from "slow"    :http "slow"
"""
SETTINGS = """local quick = { "10ms", "10ms" }
return { landlock = true, sinks = {
  plain   = { http = "FIRST/plain/?code=canary-7d41", retry = quick,
              headers = { Authorization = { file = "secrets/token" }, ["X-Env"] = "test" } },
  signed  = { http = "FIRST/signed", secret_file = "secrets/signed", retry = quick },
  guarded = { http = "FIRST/guarded/v1", retry = {} },
  moved   = { http = "FIRST/moved/canary-7d41", retry = {} },
  asked   = { http = "FIRST/asked", retry = quick },
  bulk    = { http = "FIRST/bulk", secret_file = "secrets/signed" },
  mutual  = { http = "SECURE/mutual", ca = "tls/ca.pem", cert = "tls/admin.pem",
              key = "tls/admin.key" },
  unknown = { http = "SECURE/unknown/canary-7d41", cert = "tls/admin.pem", key = "tls/admin.key",
              retry = {} },
  proxied = { http = "NAMED/proxied", proxy = { file = "secrets/proxy" }, insecure = true },
  late    = { http = { file = "secrets/late" }, retry = {} },
  busy    = { http = "FIRST/busy", retry = quick },
  slow    = { http = "FIRST/slow", timeout = "50ms", retry = {} },
} }"""


def verifies(request, secret):
    try:
        Webhook(secret).verify(request.body, request.headers)
    except WebhookVerificationError:
        return False
    return True


class Rig(unittest.TestCase):
    """One server and three receivers. `second` must get only what a test sends there."""

    FAIL = ""

    @classmethod
    def setUpClass(cls):
        cls.responders = {}
        cls.server = server = Server(command="run")
        cls.addClassCleanup(server.close)
        # Landlock must allow this directory because of the settings alone.
        outside = cls.enterClassContext(tempfile.TemporaryDirectory())
        tls, cls.secrets = Path(server.folder, "tls"), Path(outside, "secrets")
        leat("tls", "init", "--dir", tls)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(tls / "server.pem", tls / "server.key")
        context.load_verify_locations(tls / "ca.pem")
        context.verify_mode = ssl.CERT_REQUIRED
        cls.first = cls.enterClassContext(Receiver(cls.respond))
        cls.second = cls.enterClassContext(Receiver())
        cls.secure = cls.enterClassContext(Receiver(tls=context))
        cls.secrets.mkdir()
        cls.secret = new_secret()
        for name, text in {"token": TOKEN, "signed": cls.secret,
                           "proxy": cls.second.url.replace("//", "//ann:canary-7d41@")}.items():
            (cls.secrets / name).write_text(text + "\n")
        settings = SETTINGS.replace("FIRST", cls.first.url).replace("SECURE", cls.secure.url)
        cls.named = cls.first.url.replace("127.0.0.1", "localhost")
        settings = settings.replace("NAMED", cls.named).replace("secrets/", f"{cls.secrets}/")
        server.args += [server.file("leat.lua", settings), server.file("hooks.lua", JOB)]
        server.args += [f"--topic={topic}=1" for topic in re.findall(r'from "(\w+)"', JOB)]
        # leat must ignore both: the first would divert "plain", and the second "proxied".
        server.env = {"LEAT_FAIL": cls.FAIL, "http_proxy": cls.second.url, "no_proxy": "localhost"}
        server.start()
        server.settled("hooks")

    @classmethod
    def respond(cls, request):
        return cls.responders.get(request.path.split("/")[1], lambda _: 200)(request)

    def send(self, topic, *values, key=None):
        records = [(key, v if isinstance(v, bytes) else json.dumps(v).encode()) for v in values]
        with self.server.connect() as c:
            self.assertEqual(c.produce(topic, 0, batch(records))[0], 0)

    def parked(self, text, n=1):
        """Waits for n dead letters that contain the text, and returns the first as JSON text."""
        def found():
            items = self.server.request("GET", "/v1/parked").json["items"]
            matching = [json.dumps(item) for item in items if text in json.dumps(item)]
            return matching[0] if len(matching) >= n else None
        return until(lambda: f"{text}: {self.server.request('GET', '/v1/parked').body}", found)

    def rotate_during_retries(self):
        """Returns three attempts of one delivery, with the old, both, and only the new secret."""
        new = new_secret()

        def respond(request):
            if request.attempt == 3:
                return 200
            kept = [self.secret] if request.attempt == 1 else []
            (self.secrets / "signed.new").write_text("\n".join([new, *kept]))
            (self.secrets / "signed.new").replace(self.secrets / "signed")
            return Response(503, headers=[("Retry-After", "1")] if request.attempt == 1 else [])

        self.responders["signed"] = respond
        self.send("signed", {"name": "Zoë"})
        attempts = self.first.wait(3, "/signed")
        (self.secrets / "signed").write_text(self.secret)
        return attempts, new

    def redirect(self):
        self.responders["moved"] = lambda _: Response(
            307, headers=[("Location", f"{self.second.url}/elsewhere")])
        self.send("moved", {"n": 1})


class Requests(Rig):
    def tearDown(self):
        shown = [self.server.trace(), self.server.get("/status").body,
                 *(self.server.request("GET", path).body
                   for path in ("/v1/parked", "/v1/outbox", "/metrics"))]
        for text in shown:
            self.assertNotIn("canary-7d41", text)
            self.assertNotIn(self.secret[6:], text)
        self.assertEqual([r for r in self.second.requests if "/proxied" not in r.path], [])

    def test_a_request_has_the_record_its_id_and_the_sinks_headers(self):
        self.responders["plain"] = lambda r: DROP if r.attempt == 1 else 204
        self.send("plain", b'{"price": 14.7600, "big": "%s"}' % (b"x" * 5000), key=b"ann")
        request, = self.first.wait_accepted(1, "/plain")
        self.assertEqual((request.method, request.path), ("POST", "/plain/?code=canary-7d41"))
        self.assertTrue(request.body.startswith(b'{"price": 14.7600, '))
        self.assertRegex(request.id, "^[0-9a-f]{32}$")
        self.assertEqual({r.id for r in self.first.under("/plain")}, {request.id})
        expected = {"idempotency-key": request.id, "content-type": "application/json",
                    "authorization": TOKEN, "x-env": "test", "expect": None,
                    "webhook-signature": None}
        self.assertEqual({name: request.headers.get(name) for name in expected}, expected)

    def test_each_attempt_is_signed_anew_across_a_rotation(self):
        attempts, new = self.rotate_during_retries()
        self.assertEqual([(verifies(r, self.secret), verifies(r, new)) for r in attempts],
                         [(True, False), (True, True), (False, True)])
        self.assertEqual(len({r.id for r in attempts}), 1)
        first, second = (int(r.headers["webhook-timestamp"]) for r in attempts[:2])
        self.assertGreater(second, first)

    def test_a_record_chooses_no_path_and_no_header(self):
        self.send("guarded", {"id": ".."}, {"id": 1, "note": "a\r\nX-Added: 1"},
                  {"id": "../../x", "note": ""})
        self.parked("would send the request to another path")
        self.parked("control character")
        request, = self.first.wait(1, "/guarded")
        self.assertEqual(request.path, "/guarded/v1/orders/..%2F..%2Fx/charge")
        self.assertEqual(request.headers["x-note"], "")

    def test_a_redirect_is_not_followed(self):
        self.redirect()
        self.assertIn("does not follow redirects", self.parked("status 307"))

    def test_a_reply_has_the_response_cut_at_256_kib(self):
        responses = {
            ("/asked/1", 1): Response(503, headers=[("Retry-After", "soon")]),
            ("/asked/1", 2): Response(200, b'{"rate": 1.10}', [("Vary", "a"), ("Vary", "b")]),
            ("/asked/2", 1): Response(200, b"x" * (256 * 1024 + 1)),
            ("/asked/3", 1): Response(200, b"x" * (256 * 1024))}
        self.responders["asked"] = lambda r: responses[r.path, r.attempt]
        self.send("asked", {"id": 1}, {"id": 2}, {"id": 3}, key=b"ann")
        requests = self.first.wait_accepted(3, "/asked")
        until("three replies", lambda: len(self.server.consume("replies")) == 3)
        small, large, largest_whole = self.server.consume("replies")
        self.assertEqual([(r.method, r.body) for r in requests], [("GET", b"")] * 3)
        self.assertEqual((small["id"], small["status"], small["body"], small["request"]),
                         (requests[0].id, 200, {"rate": 1.1}, {"id": 1}))
        self.assertEqual(small["headers"]["vary"], "a, b")
        self.assertEqual((len(large["body"]), large["truncated"]), (256 * 1024, True))
        self.assertFalse(largest_whole.get("truncated"))

    def test_retry_after_may_be_a_date(self):
        date = int(time.time()) + 1800
        self.responders["busy"] = lambda _: Response(
            503, headers=[("retry-after", formatdate(date, usegmt=True))])
        self.send("busy", {"n": 1})
        with closing(sqlite3.connect(Path(self.server.data, "jobs/hooks/1.db"))) as db:
            sql = "select next_at from _leat_deliveries where sink = 'busy' and attempts = 1"
            next_at, = until("a counted attempt", lambda: db.execute(sql).fetchone())
        self.assertAlmostEqual(next_at / 1000, date, delta=600)

    def test_a_batch_is_a_signed_array(self):
        self.send("bulk", *({"n": n} for n in range(250)), key=b"ann")
        until("250 items", lambda: sum(len(r.json) for r in self.first.under("/bulk")) >= 250)
        requests = self.first.under("/bulk")
        items = [item for r in requests for item in r.json]
        self.assertEqual([(i["key"], i["data"]) for i in items],
                         [("ann", {"n": n}) for n in range(250)])
        self.assertEqual(max(len(r.json) for r in requests), 100)
        self.assertEqual(len({i["id"] for i in items} | {r.id for r in requests}),
                         250 + len(requests))
        self.assertTrue(all(verifies(r, self.secret) for r in requests))

    def test_tls_with_a_private_authority_and_a_client_certificate(self):
        self.send("mutual", {"n": 1})
        self.assertEqual(self.secure.wait(1, "/mutual")[0].json, {"n": 1})

    def test_an_unknown_authority_gets_no_request(self):
        self.send("unknown", {"n": 1})
        self.assertIn("set `ca`", self.parked("certificate"))
        self.assertEqual(self.secure.under("/unknown"), [])

    def test_the_proxy_of_the_settings_is_used_despite_no_proxy(self):
        self.send("proxied", {"n": 1})
        request, = self.second.wait(1, "http://")
        self.assertEqual(request.path, f"{self.named}/proxied")
        self.assertIn("proxy-authorization", request.headers)

    def test_a_missing_file_delays_the_sink_and_parks_nothing(self):
        self.send("late", {"n": 1})
        until("a failure", lambda: "secrets/late" in self.server.request("GET", "/v1/outbox").body)
        self.assertIn("late sends nothing until its files are valid",
                      Path(self.server.trace_path).read_text())
        (self.secrets / "late").write_text(f"{self.first.url}/late")
        self.assertEqual(self.first.wait(1, "/late")[0].json, {"n": 1})

    def test_a_request_times_out(self):
        self.responders["slow"] = lambda _: self.parked("no response within 50 ms") and 200
        self.send("slow", {"n": 1})
        self.assertIn("sink", self.parked("no response within 50 ms"))


class NegativeControls(Rig):
    """Each guard is switched off, and the same input then does the harm."""

    FAIL = ("http_signs_once,http_allows_dot_segments,http_keeps_slashes,http_allows_line_breaks,"
            "http_follows_redirects,http_trusts_anybody")

    def test_signing_once(self):
        attempts, new = self.rotate_during_retries()
        self.assertFalse(any(verifies(r, new) for r in attempts))
        self.assertEqual(len({r.headers["webhook-timestamp"] for r in attempts}), 1)

    def test_paths_and_headers(self):
        self.send("guarded", {"id": ".."}, {"id": 1, "note": "a\nX-Added: 1"}, {"id": "../../x"},
                  key=b"ann")
        dots, lines, slashes = self.first.wait(3, "/guarded")
        self.assertEqual((dots.path, slashes.path), ("/guarded/v1/charge", "/guarded/x/charge"))
        self.assertEqual(lines.headers["x-added"], "1")

    def test_redirects(self):
        self.redirect()
        self.second.wait(1, "/elsewhere")

    def test_certificates(self):
        self.send("unknown", {"n": 1})
        self.secure.wait(1, "/unknown")


class ProxyControl(Rig):
    FAIL = "http_uses_proxy_variables"

    def test_http_proxy_gets_the_request(self):
        self.send("plain", {"n": 1})
        self.second.wait(1, f"{self.first.url}/plain")


if __name__ == "__main__":
    main()
