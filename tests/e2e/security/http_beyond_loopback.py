#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the credentials that HTTP accepts only from loopback, in a private network namespace."""

import fcntl
import socket
import struct
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import netns
from tests.support.secured_server import SecuredServer, basic, bearer
from tests.support.server import main

SIOCSIFADDR = 0x8916
REMOTE = "192.0.2.1"  # reserved for documentation; the namespace has it on its loopback device


def add_address(address):
    request = struct.pack("16sH2x4s16x", b"lo:1", socket.AF_INET, socket.inet_aton(address))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        fcntl.ioctl(s, SIOCSIFADDR, request)


class BeyondLoopback(unittest.TestCase):
    def test_the_admin_token_is_local_and_a_password_needs_tls(self):
        for tls in (True, False):
            with SecuredServer(tls=tls) as s:
                s.add_user("ann")
                credentials = [bearer(s.add_token("t", "--admin")), basic("ann"), bearer(s.token)]
                for port, path in ((s.http_port, "/status"), (s.registry_port, "/subjects")):
                    local = [s.get(path, h, port=port).status for h in credentials]
                    remote = [s.get(path, h, port=port, source=REMOTE).status for h in credentials]
                    self.assertEqual(local, [200, 200, 200])
                    self.assertEqual(remote, [200, 200 if tls else 401, 401])


if __name__ == "__main__":
    netns.enter()
    add_address(REMOTE)
    main()
