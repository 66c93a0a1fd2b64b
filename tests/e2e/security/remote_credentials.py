#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a client on another machine can set a credential only over TLS.

The other machine is a second address in a network namespace that nothing else can reach.
"""

import fcntl
import socket
import struct
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import netns
from tests.support.kafka_wire_codec import Codec
from tests.support.secured_server import SecuredServer
from tests.support.server import main

SIOCSIFADDR = 0x8916
ELSEWHERE = "192.0.2.1"
UNACCEPTABLE_CREDENTIAL = 93
API = "AlterUserScramCredentials"


def add_address(address):
    request = struct.pack("16sHH4s16x", b"lo:1", socket.AF_INET, 0, socket.inet_aton(address))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        fcntl.ioctl(s, SIOCSIFADDR, request)


def set_credential(server, source):
    """Returns the error code."""
    keys = {"iterations": 4096, "salt": b"s", "salted_password": b"p" * 32}
    body = {"upsertions": [{"name": "ann", "mechanism": 1, **keys}]}
    codec = Codec()
    with server.connect("admin", source=source) as c:
        c.send_raw(codec.request(API, 0, 1, body))
        frame = c.receive_exactly(struct.unpack(">i", c.receive_exactly(4))[0])
    return codec.response(API, 0, frame[4:])["results"][0]["error_code"]


class RemoteCredentials(unittest.TestCase):
    def test_plain_text_is_accepted_only_from_loopback(self):
        with SecuredServer(tls=False) as server:
            server.add_user("admin")
            self.assertEqual(set_credential(server, ELSEWHERE), UNACCEPTABLE_CREDENTIAL)
            self.assertNotIn("ann", server.leat("user", "list").out)
            self.assertEqual(set_credential(server, "127.0.0.1"), 0)

    def test_tls_is_accepted_from_anywhere(self):
        with SecuredServer() as server:
            server.add_user("admin")
            self.assertEqual(set_credential(server, ELSEWHERE), 0)


if __name__ == "__main__":
    netns.enter()
    add_address(ELSEWHERE)
    main()
