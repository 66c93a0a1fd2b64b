# SPDX-License-Identifier: Apache-2.0
"""A reader of Server-Sent Events."""

import http.client
import json
import ssl
import time
from dataclasses import dataclass
from typing import Any

PATIENCE_S = 120  # only a failing test waits this long for an event


@dataclass
class Event:
    name: str
    id: str | None
    data: str

    @property
    def json(self) -> Any:
        return json.loads(self.data)


class Events:
    """One event stream. It is requested with POST if there is a body."""

    def __init__(self, address: str, path: str, headers: dict[str, str],
                 body: bytes | None = None, tls: ssl.SSLContext | None = None) -> None:
        self.connection = (http.client.HTTPSConnection(address, timeout=PATIENCE_S, context=tls)
                           if tls else http.client.HTTPConnection(address, timeout=PATIENCE_S))
        self.connection.request("GET" if body is None else "POST", path, body,
                                {"Accept": "text/event-stream", **headers})
        self.response = self.connection.getresponse()
        self.status, self.headers = self.response.status, self.response.headers

    def __enter__(self) -> "Events":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.response.close()
        self.connection.close()

    def next(self) -> Event:
        """Returns the next event, skipping comments."""
        if self.headers["Content-Type"] != "text/event-stream":
            raise AssertionError(f"no stream, but {self.status}: {self.response.read()!r}")
        deadline = time.monotonic() + PATIENCE_S
        fields: dict[str, str] = {}
        while time.monotonic() < deadline and (line := self.response.readline().decode()):
            name, _, text = line[:-1].partition(": ")
            if not name and "data" in fields:
                return Event(fields["event"], fields.get("id"), fields["data"])
            fields[name] = f"{fields[name]}\n{text}" if name in fields else text
        raise AssertionError("the stream has no further event")

    def until(self, name: str) -> Event:
        """Returns the next event with that name."""
        deadline = time.monotonic() + PATIENCE_S
        while (event := self.next()).name != name:
            if event.name == "end" or time.monotonic() > deadline:
                raise AssertionError(f"no event {name}; the last was {event}")
        return event
