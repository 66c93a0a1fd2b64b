# SPDX-License-Identifier: Apache-2.0
"""Requests to the REST API of a schema registry."""
import http.client
import json
from typing import Any

from tests.support.server import Answer


def send(address: str, verb: str, path: str, body: Any = None,
         headers: dict[str, str] | None = None) -> Answer:
    """A body of bytes is sent as it is, and any other as JSON. Only the given headers are sent."""
    if body is not None and not isinstance(body, bytes):
        body = json.dumps(body).encode()
    connection = http.client.HTTPConnection(address, timeout=60)
    try:
        connection.request(verb, path, body, headers or {})
        return Answer(connection.getresponse())
    finally:
        connection.close()


def ask(address: str, verb: str, path: str, body: Any = None) -> Any:
    """The JSON of an answer, which must be a good one."""
    answer = send(address, verb, path, body)
    assert answer.status == 200, f"{verb} {path}: {answer.status} {answer.body}"
    return answer.json


def numbered(n: int) -> dict[str, str]:
    """The body that registers the n-th of a row of schemas, each compatible with all others."""
    fields = [{"name": f"f{n}", "type": "long", "default": 0}]
    return {"schema": json.dumps({"type": "record", "name": "Row", "fields": fields},
                                 separators=(",", ":"))}
