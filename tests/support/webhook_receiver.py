# SPDX-License-Identifier: Apache-2.0
"""A webhook receiver on loopback that records every request and responds as a test tells it to.

    with Receiver(lambda request: 400 if request.json["id"] == 2 else 200) as receiver:
        settings = f'return {{ sinks = {{ crm = {{ http = "{receiver.url}/hooks" }} }} }}'
        ...
        receiver.wait(3)        # the first three requests
        receiver.stop()         # an outage: connections are refused
        receiver.start()        # the same port, the same record

`respond` runs on the connection's thread, and may block. It returns a status, a Response, or DROP.
A request is recorded before `respond` sees it, and only if its body has arrived whole.
"""

import base64
import contextlib
import json
import os
import socket
import ssl
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from tests.support.server import free_port, until


@dataclass
class Response:
    status: int = 200
    body: bytes = b""
    headers: list[tuple[str, str]] = field(default_factory=list)


DROP = Response(0)  # closes the connection without a response


def new_secret() -> str:
    return "whsec_" + base64.b64encode(os.urandom(32)).decode()


@dataclass
class Request:
    method: str
    path: str  # as it was sent, with its query
    headers: dict[str, str]  # by lower-case name; repeated headers are joined with ", "
    body: bytes
    attempt: int  # 1 for the first request with this id
    status: int | None = None  # the response's; None until there is one, and 0 for DROP

    @property
    def id(self) -> str:
        return self.headers.get("webhook-id", "")

    @property
    def json(self) -> Any:
        return json.loads(self.body)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Listener"

    def serve(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if len(body) < length:
            self.close_connection = True
            return
        headers = {name.lower(): ", ".join(self.headers.get_all(name, [])) for name in self.headers}
        request = Request(self.command, self.requestline.split()[1], headers, body, 0)
        response = self.server.receiver.receive(request)
        if response is DROP:
            self.close_connection = True
            return
        lines = [f"HTTP/1.1 {response.status} Status", f"Content-Length: {len(response.body)}",
                 *(f"{name}: {value}" for name, value in response.headers), "", ""]
        self.wfile.write("\r\n".join(lines).encode("latin-1") + response.body)

    def __getattr__(self, name: str) -> Callable[[], None]:
        if name.startswith("do_"):
            return self.serve
        raise AttributeError(name)

    def log_message(self, *_: Any) -> None:
        pass


class Listener(ThreadingHTTPServer):
    request_queue_size = 512

    def __init__(self, receiver: "Receiver") -> None:
        super().__init__((receiver.host, receiver.port), Handler)
        self.receiver = receiver
        self.connections: set[socket.socket] = set()
        self.closed = False

    def finish_request(self, request: Any, client_address: Any) -> None:
        tls = self.receiver.tls
        if tls:
            request = tls.wrap_socket(request, server_side=True, do_handshake_on_connect=False)
        self.connections.add(request)
        with request, contextlib.suppress(OSError):  # a sender may die at any moment
            if not self.closed:
                super().finish_request(request, client_address)
        self.connections.discard(request)

    def cut_connections(self) -> None:
        self.closed = True
        for connection in list(self.connections):
            with contextlib.suppress(OSError):
                socket.socket.shutdown(connection, socket.SHUT_RDWR)


class Receiver:
    def __init__(self, respond: Callable[[Request], int | Response] = lambda _: 200,
                 tls: ssl.SSLContext | None = None, host: str = "127.0.0.1") -> None:
        self.respond, self.tls, self.host, self.port = respond, tls, host, free_port()
        self.url = f"{'https' if tls else 'http'}://{host}:{self.port}"
        self.requests: list[Request] = []  # in the order of their arrival
        self.attempts: dict[str, int] = {}
        self.lock = threading.Lock()
        self.listener: Listener | None = None

    def __enter__(self) -> "Receiver":
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self) -> "Receiver":
        self.listener = Listener(self)
        threading.Thread(target=self.listener.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def stop(self) -> None:
        if self.listener is not None:
            self.listener.shutdown()
            self.listener.server_close()
            self.listener.cut_connections()
            self.listener = None

    def receive(self, request: Request) -> Response:
        with self.lock:
            request.attempt = self.attempts[request.id] = self.attempts.get(request.id, 0) + 1
            self.requests.append(request)
        response = self.respond(request)
        response = Response(response) if isinstance(response, int) else response
        request.status = response.status
        return response

    def under(self, prefix: str = "") -> list[Request]:
        """Returns the requests whose path begins with the prefix."""
        with self.lock:
            return [r for r in self.requests if r.path.startswith(prefix)]

    def accepted(self, prefix: str = "") -> list[Request]:
        """Returns what a receiver that deduplicates has processed: each id's first 2xx."""
        first: dict[str, Request] = {}
        for r in self.under(prefix):
            if r.status is not None and r.status // 100 == 2:
                first.setdefault(r.id, r)
        return list(first.values())

    def wait(self, n: int, prefix: str = "", seconds: float = 60) -> list[Request]:
        """Waits until at least n requests have arrived, and returns them all."""
        until(lambda: f"{n} requests to {prefix or '/'}, not {self.under(prefix)[-10:]}",
              lambda: len(self.under(prefix)) >= n, seconds)
        return self.under(prefix)

    def wait_accepted(self, n: int, prefix: str = "", seconds: float = 60) -> list[Request]:
        """Waits until at least n different ids have got a 2xx, and returns those requests."""
        until(lambda: f"{n} accepted, not {len(self.accepted(prefix))}: {self.under(prefix)[-10:]}",
              lambda: len(self.accepted(prefix)) >= n, seconds)
        return self.accepted(prefix)
