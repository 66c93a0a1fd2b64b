# SPDX-License-Identifier: Apache-2.0
"""The client's side of SASL on a raw Kafka socket, written from RFC 4616 and RFC 5802.

    login(sock, "alice", "secret")            # SCRAM-SHA-256
    login(sock, "alice", "secret", "PLAIN")
"""

import base64
import hashlib
import hmac
import os
import struct

SASL_HANDSHAKE, SASL_AUTHENTICATE = 17, 36
MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN")


class LoginError(Exception):
    """The server refused. `code` is Kafka's error code, or None if it closed the connection."""

    def __init__(self, code, detail=None):
        super().__init__(code, detail)
        self.code, self.detail = code, detail


def sized(data):
    return struct.pack(">i", len(data)) + data


def request(key, version, body):
    """Returns the frame of a request with a version 1 header."""
    return sized(struct.pack(">hhih", key, version, 0, -1) + body)


def handshake_request(mechanism, version=1):
    return request(SASL_HANDSHAKE, version, struct.pack(">h", len(mechanism)) + mechanism.encode())


def authenticate_request(token):
    return request(SASL_AUTHENTICATE, 1, sized(token))


def receive_exactly(sock, count):
    data = b""
    while len(data) < count:
        try:
            more = sock.recv(count - len(data))
        except ConnectionResetError:
            more = b""
        if not more:
            raise LoginError(None)
        data += more
    return data


def receive(sock):
    """Returns the next frame without its length."""
    return receive_exactly(sock, struct.unpack(">i", receive_exactly(sock, 4))[0])


def handshake(sock, mechanism, version=1):
    """Returns the offered mechanisms. They are also the `detail` of a LoginError."""
    sock.sendall(handshake_request(mechanism, version))
    response = receive(sock)
    code, count = struct.unpack_from(">hi", response, 4)
    offered, rest = [], response[10:]
    for _ in range(count):
        end = 2 + struct.unpack_from(">h", rest)[0]
        offered.append(rest[2:end].decode())
        rest = rest[end:]
    if code != 0:
        raise LoginError(code, offered)
    return offered


def authenticate(sock, token):
    """Sends a token in a SaslAuthenticate request. Returns the reply and the session lifetime."""
    sock.sendall(authenticate_request(token))
    response = receive(sock)
    code, size = struct.unpack_from(">hh", response, 4)
    end = 8 + max(size, 0)
    if code != 0:
        raise LoginError(code, response[8:end].decode())
    return response[end + 4 : -8], struct.unpack(">q", response[-8:])[0]


def send_bare(sock, token):
    """Sends a token as clients do after SaslHandshake v0. Returns what `authenticate` does."""
    sock.sendall(sized(token))
    return receive(sock), 0


class Scram:
    def __init__(self, mechanism, user, password):
        self.hash = "sha" + mechanism[-3:]
        self.password = password.encode()
        name = user.replace("=", "=3D").replace(",", "=2C")
        self.bare = f"n={name},r={os.urandom(12).hex()}".encode()
        self.signature = None

    def first(self):
        return b"n,," + self.bare

    def final(self, challenge, nonce=None):
        """Returns the final message, correctly signed even if `nonce` replaces the server's."""
        fields = dict(field.split(b"=", 1) for field in challenge.split(b","))
        salt = base64.b64decode(fields[b"s"])
        salted = hashlib.pbkdf2_hmac(self.hash, self.password, salt, int(fields[b"i"]))
        unproved = b"c=biws,r=" + (nonce or fields[b"r"])
        signed = b",".join([self.bare, challenge, unproved])
        key = hmac.digest(salted, b"Client Key", self.hash)
        mask = hmac.digest(hashlib.new(self.hash, key).digest(), signed, self.hash)
        server_key = hmac.digest(salted, b"Server Key", self.hash)
        self.signature = b"v=" + base64.b64encode(hmac.digest(server_key, signed, self.hash))
        proof = bytes(a ^ b for a, b in zip(key, mask, strict=True))
        return unproved + b",p=" + base64.b64encode(proof)


def login(sock, user, password, mechanism="SCRAM-SHA-256", bare=False):
    """Logs in, or raises LoginError. Returns the session's lifetime in ms; 0 is unlimited."""
    handshake(sock, mechanism, 0 if bare else 1)
    exchange = send_bare if bare else authenticate
    if mechanism == "PLAIN":
        expected = b""
        reply, lifetime = exchange(sock, f"\0{user}\0{password}".encode())
    else:
        scram = Scram(mechanism, user, password)
        reply, lifetime = exchange(sock, scram.final(exchange(sock, scram.first())[0]))
        expected = scram.signature
    assert reply == expected, reply
    return lifetime
