#!/usr/bin/env python3
"""An identity provider for development. It asks for no password: anyone can be any user.

    GET /jwks.json        its public key, which is new after each start
    GET /?state=…         a form, which returns to the site with a token in the URL's fragment
    GET /token?user=ann   a token, for curl

It needs PyJWT: python3 -m pip install "pyjwt[crypto]".
"""

import html
import json
import secrets
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlencode, urlsplit

import jwt
from cryptography.hazmat.primitives.asymmetric import rsa
from jwt.algorithms import RSAAlgorithm

ISSUER = "http://127.0.0.1:9000"
SITE = "http://127.0.0.1:5173/"
LIFETIME_S = 3600
KEY = rsa.generate_private_key(public_exponent=65537, key_size=2048)
KEY_ID = secrets.token_hex(8)
FORM = """<!doctype html><html lang="en"><title>Sign in</title><link rel="icon" href="data:,">
<form action="/sign-in"><input type="hidden" name="state" value="{state}">
<label>User <input name="user" required autofocus></label> <button>Continue</button></form>"""


def token_of(user: str) -> str:
    claims = {"iss": ISSUER, "aud": "blog", "sub": user, "exp": int(time.time()) + LIFETIME_S}
    return str(jwt.encode(claims, KEY, "RS256", {"kid": KEY_ID}))


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        url = urlsplit(self.path)
        params = dict(parse_qsl(url.query))
        user, state = params.get("user"), params.get("state", "")
        if url.path == "/jwks.json":
            key = json.loads(RSAAlgorithm.to_jwk(KEY.public_key())) | {"kid": KEY_ID}
            self.respond(200, {"Content-Type": "application/json"}, json.dumps({"keys": [key]}))
        elif url.path == "/":
            self.respond(200, {"Content-Type": "text/html"}, FORM.format(state=html.escape(state)))
        elif url.path == "/sign-in" and user:
            fragment = urlencode({"access_token": token_of(user), "state": state})
            self.respond(303, {"Location": f"{SITE}#{fragment}"})
        elif url.path == "/token" and user:
            self.respond(200, {"Content-Type": "text/plain"}, token_of(user))
        else:
            self.send_error(404)

    def respond(self, status: int, headers: dict[str, str], body: str = "") -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body.encode())


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", urlsplit(ISSUER).port or 80), Handler).serve_forever()
