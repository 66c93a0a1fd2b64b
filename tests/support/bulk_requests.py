# SPDX-License-Identifier: Apache-2.0
"""Kafka and HTTP requests over very many topics and groups, and the memory that they take."""

import re
import struct
import threading
from pathlib import Path

from tests.support.kafka_wire_codec import Codec
from tests.support.raw_kafka import OFFSET_COMMIT, array, i32, i64, request, string

CODEC = Codec()


def ask(server, api, version, **body):
    """Sends one request on a new connection, and returns the decoded response."""
    with server.connect(300) as c:
        c.send_raw(CODEC.request(api, version, 1, body))
        size = struct.unpack(">i", c.receive_exactly(4))[0]
        return CODEC.response(api, version, c.receive_exactly(size)[4:])


def create_topics(server, names, partitions=1):
    topics = [{"name": name, "num_partitions": partitions, "replication_factor": 1}
              for name in names]
    errors = {t["error_code"] for t in ask(server, "CreateTopics", 4, topics=topics)["topics"]}
    assert errors == {0}, errors


def commit(server, commits):
    """Commits offsets, given as (group, [(topic, partition, offset), ...]), in one pipeline."""
    def offset(o):
        return string(o[0]) + i32(1) + i32(o[1]) + i64(o[2]) + string("")

    frames = [request(OFFSET_COMMIT, 2, 1, string(group) + i32(-1) + string("") + i64(-1)
                      + array(offsets, offset)) for group, offsets in commits]
    with server.connect(300) as c, c.socket.makefile("rb") as responses:
        sender = threading.Thread(target=c.send_raw,
                                  args=(b"".join(i32(len(f)) + f for f in frames),))
        sender.start()
        for _ in frames:
            response = responses.read(struct.unpack(">i", responses.read(4))[0])
            assert response.endswith(b"\0\0"), f"a commit was refused: {response[-2:]!r}"
        sender.join()


def pages(server, path, limit, headers=None):
    """Returns the items of each page of a list route."""
    found, after = [], ""
    while after is not None:
        page = server.get(f"{path}{'&' if '?' in path else '?'}limit={limit}{after}", headers).json
        found.append(page["items"])
        after = None if page["next"] is None else f"&after={page['next']}"
    return found


def memory_kib(pid, field="VmHWM"):
    """Returns a process's peak resident memory, or another field of its status."""
    return int(re.search(rf"{field}:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1])
