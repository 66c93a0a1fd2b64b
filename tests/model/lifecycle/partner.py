# SPDX-License-Identifier: Apache-2.0
"""The receiver of a service's webhooks. It uses TLS, checks signatures, and drops repeated ids."""

import base64
import hmac
import ssl
import subprocess
from contextlib import contextmanager
from pathlib import Path

from tests.model.lifecycle.machines import SERVICES, Site
from tests.model.lifecycle.oracle import Violation
from tests.support.server import free_port
from tests.support.webhook_receiver import Receiver, Request, Response, new_secret


class Partner(Receiver):
    def __init__(self, site: Site):
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(site.tls / "server.pem", site.tls / "server.key")
        super().__init__(self.decide, tls, SERVICES)
        self.secret = new_secret()
        # Each returns a response, or None to accept the request.
        self.failure = self.rejection = lambda request: None
        self.site, self.public_port = site, self.port
        self.lost: set[str] = set()  # the ids of requests whose rows it no longer has

    def lose_rows(self, path: str):
        self.lost |= {request.id for request in self.accepted(path)}

    def move_to(self, port: int):
        self.stop()
        self.port = port
        self.start()

    @contextmanager
    def behind_http2(self):
        self.move_to(free_port())
        script, pipe = Path(__file__).with_name("http2_proxy.js"), subprocess.PIPE
        command = ["node", script, self.site.tls, SERVICES, str(self.public_port), str(self.port)]
        with subprocess.Popen(command, stdin=pipe, stdout=pipe) as proxy:
            assert proxy.stdout.readline(), "the HTTP/2 proxy does not start"
            yield
        self.move_to(self.public_port)

    def decide(self, request: Request) -> int | Response:
        key = base64.b64decode(self.secret.removeprefix("whsec_"))
        signed = f"{request.id}.{request.headers.get('webhook-timestamp')}.".encode() + request.body
        signature = "v1," + base64.b64encode(hmac.digest(key, signed, "sha256")).decode()
        if signature not in request.headers.get("webhook-signature", "").split():
            return 503
        return self.failure(request) or self.rejection(request) or 200

    def bodies(self, path: str) -> list:
        """Returns what has been processed, in order."""
        first: dict[str, Request] = {}
        for request in self.under(path):
            if first.setdefault(request.id, request).body != request.body:
                raise Violation("correct", f"one id has two bodies: {first[request.id]}, {request}")
        return [request.json for request in self.accepted(path)]
