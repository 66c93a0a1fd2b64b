#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `auth.jwt` with tokens from PyJWT: algorithms, refusals, rotations of keys and outages."""

import hmac
import json
import os
import ssl
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import jwt
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from jwt.utils import base64url_encode

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.identity_provider import Key, Provider, claims, key_set, settings
from tests.support.runner import needs_test_build
from tests.support.secured_server import bearer
from tests.support.server import Server, leat, main, until

JOB = """job "blog" { version = 1 }
from "posts" :into(table "posts" [[ id integer primary key, author text ]])
query "me" { allow = "users", params = { me = "text" }, claims = { me = "sub" },
             sql = "select :me as me, count(*) as posts from posts where author = :me" }
"""
GAP_S = 2  # the least time between two fetches


def encoded(value):
    return base64url_encode(value if isinstance(value, bytes) else json.dumps(value).encode())


def assembled(header, sign):
    """Returns a token that PyJWT would not create."""
    signed = encoded(header) + b"." + encoded(claims())
    return (signed + b"." + encoded(sign(signed))).decode()


class Case(unittest.TestCase):
    def prepare(self, text, **env):
        self.server = Server("--topic", "posts=1", settings=text, env=env)
        self.addCleanup(self.server.close)
        self.server.args.append(self.server.file("blog.lua", JOB))
        return self.server

    def serve(self, *keys, status=200, **env):
        self.provider = self.enterContext(Provider(*keys))
        self.provider.status = status
        self.prepare(settings(f'"{self.provider.url}"'), **env).start()

    def ask(self, token):
        return self.server.get("/q/blog/me", bearer(token))

    def accepts(self, token, subject="ann"):
        answer = self.ask(token)
        self.assertEqual(answer.status, 200, answer.body)
        self.assertEqual(answer.json, [{"me": subject, "posts": 0}])

    def refuses(self, token, reason):
        answer = self.ask(token)
        self.assertEqual((answer.status, answer.json["code"]), (401, "login"), answer.body)
        self.assertIn(reason, answer.body)

    def problem(self):
        found = self.server.request("GET", "/status").json["problems"]
        return next((p["sentence"] for p in found if p["code"] == "keys-unreachable"), "")

    def await_problem(self, text):
        until(lambda: f"{text}: {self.problem()}", lambda: text in self.problem())


class Tokens(Case):
    def test_every_algorithm(self):
        rsa = Key("RS256", "rsa")
        others = [Key(name, name) for name in ("ES256", "ES384", "ES512", "EdDSA")]
        self.serve(rsa, *others)
        tokens = [rsa.token(f"{kind}{bits}") for kind in ("RS", "PS") for bits in (256, 384, 512)]
        for token in tokens + [key.token() for key in others]:
            self.accepts(token)
            header, _, signature = token.split(".")
            self.refuses(f"{header}.{encoded(claims(sub='bob')).decode()}.{signature}", "signature")
            self.refuses(token[:-4], "signature")
            self.accepts(token)
        for i in range(400):  # r or s begins with a zero byte in one of 128
            self.accepts(others[0].token(sub=f"u{i}"), f"u{i}")

    def test_claims(self):
        key, now = Key("EdDSA", "k"), int(time.time())
        self.serve(key)
        self.accepts(key.token(aud=["mail", "blog"], nbf=now, exp=now + 3600.5))
        self.accepts(key.token(sub="auth0|Zoë", groups=["g" * 40] * 120), "auth0|Zoë")
        wrong = {
            "exp": [None, str(now + 3600), -1, 1e300, 10**30],
            "iss": [None, "https://id.example/", "https://other.example", ["https://id.example"]],
            "aud": [None, "mail", "blog2", [], ["mail"], [["blog"]], {"blog": "blog"}],
            "nbf": [now + 3600, "0", 10**30],
            "sub": [None, "", 7, "a\0b", "a\nb", "x" * 252],
        }
        for name, values in wrong.items():
            for value in values:
                with self.subTest(claim=name, value=value):
                    self.refuses(key.token(**{name: value}), f"`{name}`")
        self.refuses(key.token(exp=now - 60), "expired")
        self.assertEqual(self.ask(key.token(padding="x" * 7000)).status, 401)

    def test_a_cached_token_expires(self):
        key = Key("EdDSA", "k")
        self.serve(key)

        def short_lived():
            token = key.token(exp=time.time() - 4)  # a second of the leeway is left
            return self.ask(token).status == 200 and token

        token = until("a token is accepted", short_lived)
        until("it is refused", lambda: self.ask(token).status == 401)
        self.refuses(token, "expired")

    def test_a_token_chooses_neither_algorithm_nor_key(self):
        rsa, curve, stranger = Key("RS256", "rsa"), Key("ES256", "ec"), Key("ES256", "ec")
        self.serve(rsa.jwk(alg="RS256"), curve, {"kty": "oct", "kid": "mac", "k": "c2VjcmV0"})
        pem = rsa.private.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
        self.refuses(jwt.encode(claims(), None, "none"), "`alg`")
        self.refuses(jwt.encode(claims(), "secret", "HS256", {"kid": "mac"}), "`alg`")
        self.refuses(assembled({"alg": "HS256", "kid": "rsa"},
                               lambda signed: hmac.digest(pem, signed, "sha256")), "`alg`")
        for name in "None", "rs256", "", None:
            self.refuses(assembled({"alg": name, "kid": "rsa"}, lambda _: b""), "`alg`")
        for name, kid, size in ("RS256", "rsa", 0), ("RS256", "rsa", 256), ("ES256", "ec", 64):
            zeros = assembled({"alg": name, "kid": kid}, lambda _, n=size: bytes(n))
            self.refuses(zeros, "signature")
        self.refuses(rsa.token("PS256"), "signature")
        self.refuses(curve.token(header={"kid": "rsa"}), "signature")
        any_curve = jwt.algorithms.ECAlgorithm(jwt.algorithms.ECAlgorithm.SHA384)
        self.refuses(assembled({"alg": "ES384", "kid": "ec"},
                               lambda signed: any_curve.sign(signed, curve.private)), "signature")
        self.refuses(curve.token(header={"crit": ["x"], "x": 1}), "`crit`")
        self.refuses(stranger.token(header={"jwk": stranger.jwk()}), "signature")
        with Provider(stranger) as other:
            self.refuses(stranger.token(header={"jku": other.url}), "signature")
            self.assertEqual(other.requests, [])
        for text in "..", "a.b.c", rsa.token() + ".a.b", rsa.token() + "==":
            self.refuses(text, "not a signed JWT")
        self.accepts(rsa.token())
        self.accepts(curve.token())

    @needs_test_build
    def test_control_without_the_signature_a_stranger_logs_in(self):
        self.serve(Key("ES256", "k"), LEAT_FAIL="jwt_ignores_signature")
        self.accepts(Key("ES256", "k").token())

    def test_nothing_is_open_without_credentials(self):
        key = Key("EdDSA", "k")
        provider = self.enterContext(Provider(key))
        for more in "", "acls = false":
            self.prepare(settings(f'"{provider.url}"', more=more)).start()
            for path in "/q/blog/me?me=ann", "/q/blog/me", "/v1/topics", "/status":
                self.assertEqual(self.server.get(path).status, 401, path)
            self.assertEqual(self.server.get("/v1/topics", bearer(key.token())).status, 403)
            self.accepts(key.token())

    def test_jobs(self):
        key = Key("EdDSA", "k")
        provider = self.enterContext(Provider(key))
        for jobs, status in ('"shop", "blog"', 200), ('"shop"', 403):
            self.prepare(settings(f'"{provider.url}"', f"jobs = {{ {jobs} }}")).start()
            self.assertEqual(self.ask(key.token()).status, status)


class Keys(Case):
    def test_rotations_work_at_once(self):
        keys = [Key(name, name) for name in ("RS256", "ES256", "EdDSA")]
        tokens = [key.token() for key in keys]
        self.serve(keys[0])
        self.accepts(tokens[0])
        self.provider.publish(*keys[:2])
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(self.accepts, [tokens[1]] * 8))
        self.accepts(tokens[0])
        self.provider.publish(*keys[1:])
        self.accepts(tokens[2])
        self.accepts(tokens[1])
        self.refuses(tokens[0], "`kid`")

    def test_unknown_keys_neither_flood_the_provider_nor_block_a_rotation(self):
        old, new = Key("EdDSA", "old"), Key("EdDSA", "new")
        began = time.monotonic()
        self.serve(old)
        with ThreadPoolExecutor(20) as pool:
            list(pool.map(lambda i: self.refuses(new.token(header={"kid": f"k{i}"}), "`kid`"),
                          range(40)))
        self.provider.publish(new)
        self.accepts(new.token())
        self.assertLessEqual(len(self.provider.requests), (time.monotonic() - began) / GAP_S + 1)

    def test_an_outage(self):
        old, new = Key("ES256", "old"), Key("EdDSA", "new")
        self.serve(old, status=500)
        self.assertEqual(self.ask(old.token()).status, 503)
        self.await_problem(f"cannot log in: {self.provider.url}: the response has status 500")
        self.provider.publish(old)
        self.accepts(old.token())
        until("the problem ends", lambda: not self.problem())

        self.provider.body = "<html>maintenance</html>"
        self.assertEqual(self.ask(new.token()).status, 503)
        self.accepts(old.token(sub="bob"), "bob")
        self.provider.status = 302
        self.await_problem("follows no redirect")
        self.assertEqual(set(self.provider.requests), {"/jwks.json"})
        self.provider.publish(new)
        self.accepts(new.token())

        self.provider.__exit__()
        self.assertEqual(self.ask(old.token()).status, 503)
        self.await_problem("previous keys stay in use")
        self.accepts(new.token(sub="cy"), "cy")

    def test_unusable_keys_are_skipped(self):
        good, short, other = Key("ES256", "good"), Key("RS256", "short", 1024), Key("EdDSA", "a")
        unusable = [other.jwk(use="enc"), other.jwk(kid="b", key_ops=["encrypt"]),
                    other.jwk(kid="c", alg="ES256"), other.jwk(kid="d", crv="X25519")]
        self.serve(short, 7, {"kty": "EC", "crv": "P-256"}, *unusable, good)
        self.accepts(good.token())
        tokens = [short.token(), *(other.token(header={"kid": k["kid"]}) for k in unusable)]
        with ThreadPoolExecutor(len(tokens)) as pool:
            list(pool.map(lambda token: self.refuses(token, "`kid`"), tokens))

    def test_https_needs_a_trusted_certificate(self):
        key = Key("EdDSA", "k")
        home = self.prepare("return {}").folder
        leat("tls", "init", "127.0.0.1", cwd=home)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(f"{home}/tls/server.pem", f"{home}/tls/server.key")
        url = f'"{self.enterContext(Provider(key, tls=tls)).url}"'
        self.prepare(settings(url)).start()
        self.await_problem("certificate")
        self.prepare(settings(url, f'ca = "{home}/tls/ca.pem"')).start()
        self.accepts(key.token())

    def test_a_file(self):
        old, new = Key("ES256", None), Key("EdDSA", "new")
        server = self.prepare(settings('{ file = "jwks.json" }'))

        def write(text):
            os.replace(server.file("next.json", text), Path(server.folder, "jwks.json"))

        self.assertIn("jwks.json: No such file", server.refused())
        write(key_set())
        self.assertIn("no key for signatures", server.refused())
        write(key_set(old))
        server.start()
        token = old.token()
        self.accepts(token)
        write("{")
        self.await_problem("not a JSON Web Key Set")
        self.accepts(token)
        with server.events("/q/blog/me", bearer(token) | {"Accept": "text/event-stream"}) as live:
            live.next()
            write(key_set(new))
            self.assertEqual(live.until("end").json["code"], "login")
        self.refuses(token, "signature")
        self.accepts(new.token())


class Settings(Case):
    def test_leat_check(self):
        server = self.prepare("return {}")
        url = '"https://id.example/jwks.json"'
        own = f'{{ jwt = {{ issuer = "i", audience = "a", keys = {url} }} }}'
        for keys in url, '"http://localhost:9000/k"', '"http://[::1]/k"', '{ file = "k.json" }':
            done = leat("check", server.file("leat.lua", settings(keys)))
            self.assertIn("authentication on: ok", done.out)
            self.assertNotIn("warning", done.out + done.err)
        for text, message in (
            (settings('"http://id.example/k"'), "use https://"),
            (settings('"http://127.0.0.1.example/k"'), "use https://"),
            (settings('"http://localhost:80@id.example/k"'), "a user or a password"),
            (settings('"jwks.json"'), "{ file = PATH }"),
            (settings('{ path = "k" }'), "unknown setting 'path'"),
            (settings("nil"), "needs issuer, audience and keys"),
            (settings(url, "jobs = {}"), "at least one job"),
            (settings('{ file = "k" }', 'ca = "ca.pem"'), "ca applies only"),
            (settings(url).replace('"blog"', '""'), "not empty"),
            (settings(url, more='listen = { http = { at = "127.0.0.1:1", auth = false } }'),
             "remove auth = false"),
            (f'return {{ listen = {{ http = {{ at = "127.0.0.1:1", auth = {own} }} }} }}',
             "top-level auth"),
        ):
            with self.subTest(text):
                done = leat("check", server.file("leat.lua", text), code=1)
                self.assertIn(message, done.out + done.err)


if __name__ == "__main__":
    main()
