# SPDX-License-Identifier: Apache-2.0
"""Signing keys whose tokens come from PyJWT, and a server on loopback that publishes them."""

import http.server
import json
import threading
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from jwt.algorithms import get_default_algorithms

ISSUER = "https://id.example"
AUDIENCE = "blog"
CURVES = {"ES256": ec.SECP256R1, "ES384": ec.SECP384R1, "ES512": ec.SECP521R1}


def claims(**changes):
    """Returns valid claims. A change to None removes the claim."""
    valid = {"iss": ISSUER, "aud": AUDIENCE, "sub": "ann", "exp": int(time.time()) + 3600}
    return {name: value for name, value in (valid | changes).items() if value is not None}


class Key:
    def __init__(self, algorithm, kid, bits=2048):
        self.algorithm, self.kid = algorithm, kid
        if algorithm == "EdDSA":
            self.private = ed25519.Ed25519PrivateKey.generate()
        elif algorithm in CURVES:
            self.private = ec.generate_private_key(CURVES[algorithm]())
        else:
            self.private = rsa.generate_private_key(65537, bits)

    def jwk(self, **more):
        text = get_default_algorithms()[self.algorithm].to_jwk(self.private.public_key())
        return json.loads(text) | ({"kid": self.kid} if self.kid else {}) | more

    def token(self, algorithm=None, header=None, **changes):
        headers = ({"kid": self.kid} if self.kid else {}) | (header or {})
        payload = json.dumps(claims(**changes)).encode()  # jwt.encode refuses wrong claims
        return jwt.PyJWS().encode(payload, self.private, algorithm or self.algorithm, headers)


def key_set(*keys):
    """Returns the text of a JWKS. Each argument is a Key or any JSON value."""
    return json.dumps({"keys": [k.jwk() if isinstance(k, Key) else k for k in keys]})


def settings(keys, jwt_fields="", more=""):
    """Returns a leat.lua. The arguments are Lua."""
    return f"""return {{ auth = {{ jwt = {{ issuer = "{ISSUER}", audience = "{AUDIENCE}",
                                          keys = {keys}, {jwt_fields} }} }}, {more} }}"""


class Provider(http.server.ThreadingHTTPServer):
    """Responds to every GET with `status` and `body`, and notes its path in `requests`."""

    def __init__(self, *keys, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}/jwks.json"
        self.requests = []
        self.publish(*keys)

    def publish(self, *keys):
        self.status, self.body = 200, key_set(*keys)

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.requests.append(self.path)
        self.send_response(self.server.status)
        self.send_header("Location", "/moved.json")
        self.end_headers()
        self.wfile.write(self.server.body.encode())

    def log_message(self, *_):
        pass
