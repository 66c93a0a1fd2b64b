#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Logins on the Kafka port, with raw requests: every state, every refusal, and bad input."""

import contextlib
import itertools
import json
import socket
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import raw_kafka
from tests.support import sasl_client as sasl
from tests.support.kafka_wire_codec import Codec
from tests.support.sasl_client import MECHANISMS, LoginError, login
from tests.support.secured_server import SecuredServer, password_of
from tests.support.server import free_port, main, until

UNSUPPORTED_MECHANISM, ILLEGAL_STATE, AUTHENTICATION_FAILED = 33, 34, 58
REFUSAL = "Authentication failed: invalid user name or password"
API_VERSIONS = sasl.request(raw_kafka.API_VERSIONS, 0, b"")
METADATA = sasl.request(raw_kafka.METADATA, 1, raw_kafka.i32(0))
CODEC = Codec()
# Each connection comes from an address of its own, so that failures do not throttle other tests.
ADDRESSES = (f"127.0.{n // 250 + 1}.{n % 250 + 1}" for n in itertools.count())


def plain(user, password=None):
    return f"\0{user}\0{password or password_of(user)}".encode()


def ask(sock, api, version, **fields):
    sock.sendall(CODEC.request(api, version, 1, fields))
    return CODEC.response(api, version, sasl.receive(sock)[4:])


class LoginTest(unittest.TestCase):
    def open(self, port=None, source=None, cert=None):
        port = port or self.server.kafka_port
        return self.enterContext(self.server.open_socket(port, cert, source or next(ADDRESSES)))

    def logged_in(self, user, mechanism="PLAIN", **how):
        sock = self.open(**how)
        login(sock, user, password_of(user), mechanism)
        return sock

    def assert_closed(self, sock):
        with self.assertRaises((LoginError, OSError)) as caught:
            sasl.receive_exactly(sock, 1)
        self.assertNotIsInstance(caught.exception, TimeoutError)

    def assert_serves_nothing(self, sock):
        """Checks a refused connection, which lingers until the client sends more."""
        with contextlib.suppress(OSError):
            sock.sendall(API_VERSIONS)
        self.assert_closed(sock)

    def assert_refused(self, sock, code, action, *args, **options):
        """Checks that action(sock, ...) gets `code`, and that the connection is then closed."""
        with self.assertRaises(LoginError) as caught:
            action(sock, *args, **options)
        self.assertEqual(caught.exception.code, code)
        if code == AUTHENTICATION_FAILED:
            self.assertEqual(caught.exception.detail, REFUSAL)
        self.assert_serves_nothing(sock)
        return caught.exception.detail

    def assert_sees(self, sock, topics):
        """Identifies the principal by the topics that it may describe."""
        names = [topic["name"] for topic in ask(sock, "Metadata", 1, topics=None)["topics"]]
        self.assertEqual([name for name in names if not name.startswith("_")], topics)


class Logins(LoginTest):
    @classmethod
    def setUpClass(cls):
        fields = {
            "open": "auth = false",
            "scram": 'auth = { by = { "scram" } }',
            "cert": 'auth = { by = { "cert" } }',
            "brief": 'auth = { by = { "plain" }, session = "1ms" }',
            "short": 'auth = { by = { "plain" }, session = "2s" }',
            "hour": 'auth = { by = { "plain", "scram" }, session = "1h" }',
        }
        cls.ports = {name: free_port() for name in fields}
        kafka = (
            f'{{ at = "127.0.0.1:{port}", tls = true, {fields[name]} }}'
            for name, port in cls.ports.items()
        )
        topics = ("--topic", "alice=1", "--topic", "bob=1", "--topic", "carol=1")
        cls.server = cls.enterClassContext(SecuredServer(*topics, kafka=", ".join(kafka)))
        for user in ("alice", "bob"):
            cls.server.add_user(user, "--read", user, "--write", user)
        cls.server.add_certificate("carol")
        cls.server.leat("acl", "add", "--allow-principal", "User:CN=carol", "--topic", "carol")

    def test_every_mechanism_logs_in_with_requests_and_with_bare_tokens(self):
        for mechanism, bare in itertools.product(MECHANISMS, (False, True)):
            with self.subTest(mechanism=mechanism, bare=bare):
                sock = self.open()
                self.assertEqual(ask(sock, "ApiVersions", 0)["error_code"], 0)
                self.assertEqual(login(sock, "alice", password_of("alice"), mechanism, bare), 0)
                self.assert_sees(sock, ["alice"])

    def test_a_wrong_password_and_an_unknown_user_get_the_same_delayed_refusal(self):
        for mechanism, user in itertools.product(MECHANISMS, ("alice", "nobody")):
            with self.subTest(mechanism=mechanism, user=user):
                sock, began = self.open(), time.monotonic()
                self.assert_refused(
                    sock, AUTHENTICATION_FAILED, login, user, password_of("bob"), mechanism
                )
                self.assertGreater(time.monotonic() - began, 0.09)
        self.assert_refused(self.open(), None, login, "alice", password_of("bob"), "PLAIN", True)

    def test_an_unknown_user_has_a_challenge_like_a_real_one(self):
        def salt_and_count(user, mechanism):
            sock = self.open()
            sasl.handshake(sock, mechanism)
            challenge, _ = sasl.authenticate(sock, sasl.Scram(mechanism, user, "").first())
            return challenge.split(b",")[1:]

        def shape(user):
            sha256, sha512 = (salt_and_count(user, mechanism) for mechanism in MECHANISMS[:2])
            return len(sha256[0]), sha256[1], sha256 == sha512

        self.assertEqual(shape("nobody"), shape("alice"))

    def apis(self):
        """Returns the name and the versions of each API that the server advertises."""
        apis = ask(self.open(), "ApiVersions", 0)["api_keys"]
        names = {api.key: name for name, api in CODEC.apis.items()}
        self.assertGreater(len(apis), 40)
        return [(names[api["api_key"]], api) for api in apis]

    def test_every_api_but_two_closes_the_connection_before_a_login(self):
        for name, api in self.apis():
            if name not in ("ApiVersions", "SaslHandshake"):
                with self.subTest(api=name), self.open() as sock:
                    sock.sendall(CODEC.request(name, api["max_version"], 1, {}))
                    self.assert_closed(sock)
                    self.assertIn(f"{name} request: the client has not", self.server.trace())

    def test_bad_input_before_a_login_closes_the_connection_and_stores_nothing(self):
        produce = raw_kafka.produce_body("bob", 0, raw_kafka.batch([(b"k", b"v")]))
        for name, data in {
            "zeros": bytes(64 * 1024),
            "a token before the handshake": sasl.sized(b"n,,n=alice,r=abc"),
            "a short frame": sasl.sized(b"x"),
            "the length of a frame above 64 KiB": raw_kafka.i32(64 * 1024 + 1),
            "produce": sasl.request(raw_kafka.PRODUCE, 7, produce),
        }.items():
            with self.subTest(name):
                sock = self.open()
                with contextlib.suppress(OSError):
                    sock.sendall(data)
                self.assert_closed(sock)
        with self.server.connect("bob") as c:
            self.assertEqual(c.records("bob", 0), [])

    def test_a_stranger_gets_a_bounded_number_of_responses(self):
        sock = self.open()
        sock.sendall(API_VERSIONS * 9)
        for _ in range(8):
            sasl.receive(sock)
        self.assert_closed(sock)
        sock = self.open()
        sasl.handshake(sock, "PLAIN")
        sock.sendall(sasl.authenticate_request(plain("nobody")) + METADATA * 500)
        self.assert_closed(sock)

    def test_bad_scram_messages_are_refused(self):
        for first in (b"", b"p=tls-unique,,n=alice,r=a", b"n,a=bob,n=alice,r=a", b"x" * 60000):
            sock = self.open()
            sasl.handshake(sock, "SCRAM-SHA-256")
            self.assert_refused(sock, AUTHENTICATION_FAILED, sasl.authenticate, first)
        sock, scram = self.open(), sasl.Scram("SCRAM-SHA-256", "alice", password_of("alice"))
        sasl.handshake(sock, "SCRAM-SHA-256")
        final = scram.final(sasl.authenticate(sock, scram.first())[0], nonce=b"foreign")
        self.assert_refused(sock, AUTHENTICATION_FAILED, sasl.authenticate, final)

    def test_a_mechanism_that_is_not_offered_gets_the_list(self):
        for port, mechanism, offered in (
            (None, "GSSAPI", list(MECHANISMS)),
            (self.ports["scram"], "PLAIN", list(MECHANISMS[:2])),
        ):
            self.assertEqual(
                self.assert_refused(
                    self.open(port), UNSUPPORTED_MECHANISM, sasl.handshake, mechanism
                ),
                offered,
            )

    def test_another_request_during_the_exchange_gets_its_own_response(self):
        sock = self.open()
        sasl.handshake(sock, "PLAIN")
        topic = ask(sock, "Metadata", 1, topics=[{"name": "alice"}])["topics"][0]
        self.assertEqual((topic["error_code"], topic["partitions"]), (ILLEGAL_STATE, []))
        self.assert_closed(sock)
        for name, api in self.apis():
            if name != "SaslAuthenticate":
                with self.subTest(api=name), self.open() as sock:
                    sasl.handshake(sock, "PLAIN")
                    fields = {"acks": 1} if name == "Produce" else {}
                    ask(sock, name, api["max_version"], **fields)
                    self.assert_serves_nothing(sock)
                    self.assertIn(f"{name} request: the SASL exchange has not", self.server.trace())

    def test_sasl_requests_out_of_place_leave_the_connection_usable(self):
        alice, anonymous = self.logged_in("alice"), self.open(self.ports["open"])
        for sock, action, argument, topics in (
            (alice, sasl.authenticate, plain("bob"), ["alice"]),
            (anonymous, sasl.authenticate, plain("bob"), []),
            (anonymous, sasl.handshake, "PLAIN", []),
        ):
            with self.assertRaises(LoginError) as caught:
                action(sock, argument)
            self.assertEqual(caught.exception.code, ILLEGAL_STATE)
            self.assert_sees(sock, topics)

    def test_pipelined_requests_wait_for_the_verdict(self):
        def pipeline(token):
            sock = self.open()
            sock.sendall(sasl.handshake_request("PLAIN", 0) + sasl.sized(token) + METADATA)
            sasl.receive(sock)
            return sock

        sock = pipeline(plain("bob"))
        self.assertEqual(sasl.receive(sock), b"")
        sasl.receive(sock)
        self.assert_sees(sock, ["bob"])
        self.assert_closed(pipeline(plain("bob", "wrong")))

    def test_large_frames_are_accepted_after_a_login_and_with_a_certificate(self):
        for topic, sock in (("alice", self.logged_in("alice")), ("carol", self.open(cert="carol"))):
            records = raw_kafka.batch([(b"k", bytes(70000))])
            data = [{"name": topic, "partition_data": [{"index": 0, "records": records}]}]
            response = ask(sock, "Produce", 7, acks=1, timeout_ms=60000, topic_data=data)
            self.assertEqual(response["responses"][0]["partition_responses"][0]["error_code"], 0)

    def test_a_certificate_is_a_login_unless_sasl_comes_first(self):
        self.assert_sees(self.open(self.ports["cert"], cert="carol"), ["carol"])
        self.assert_sees(self.logged_in("alice", cert="carol"), ["alice"])
        sock = self.open(cert="carol")
        self.assert_sees(sock, ["carol"])
        self.assert_refused(sock, ILLEGAL_STATE, sasl.handshake, "PLAIN")
        self.assert_refused(self.open(cert="carol"), AUTHENTICATION_FAILED, login, "alice", "wrong")
        for port, cert in ((self.ports["scram"], "carol"), (self.ports["cert"], None)):
            with self.assertRaises((LoginError, OSError)):
                ask(self.open(port, cert=cert), "Metadata", 1, topics=None)

    def test_a_login_is_renewed_only_by_the_same_user_and_mechanism(self):
        def alice():
            return self.logged_in("alice", port=self.ports["hour"])

        sock = alice()
        self.assertEqual(login(sock, "alice", password_of("alice"), "PLAIN"), 3600 * 1000)
        self.assert_sees(sock, ["alice"])
        self.assert_refused(sock, AUTHENTICATION_FAILED, login, "bob", password_of("bob"), "PLAIN")
        self.assert_refused(alice(), AUTHENTICATION_FAILED, login, "alice", password_of("alice"))
        self.assert_refused(alice(), AUTHENTICATION_FAILED, login, "alice", "wrong", "PLAIN")
        self.assert_refused(alice(), ILLEGAL_STATE, sasl.handshake, "PLAIN", 0)

    def test_the_lifetime_of_logins_is_a_read_only_setting_of_each_listener(self):
        self.server.add_user("operator")
        self.server.leat("acl", "add", "--allow-principal", "User:operator", "--cluster")
        name = "connections.max.reauth.ms"
        node = {"resource_type": 4, "resource_name": "1"}
        for port, lifetime in ((self.server.kafka_port, "0"), (self.ports["hour"], "3600000")):
            sock = self.logged_in("operator", port=port)
            wanted = node | {"configuration_keys": [name]}
            (result,) = ask(sock, "DescribeConfigs", 4, resources=[wanted])["results"]
            shown = [(c["name"], c["value"], c["read_only"]) for c in result["configs"]]
            self.assertEqual(shown, [(name, lifetime, True)])
        change = node | {"configs": [{"name": name, "value": "1"}]}
        (result,) = ask(sock, "AlterConfigs", 1, resources=[change])["responses"]
        self.assertIn("read-only: set `auth.session`", result["error_message"])

    def test_a_request_after_the_expiry_is_closed_and_one_before_it_is_answered(self):
        partitions = [{"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1000}]
        fetch = {"replica_id": -1, "max_wait_ms": 2100, "min_bytes": 1, "max_bytes": 1000}
        fetch["topics"] = [{"topic": "bob", "partitions": partitions}]
        sock = self.open(self.ports["short"])
        sasl.handshake(sock, "PLAIN")
        sock.sendall(sasl.authenticate_request(plain("bob")) + CODEC.request("Fetch", 4, 1, fetch))
        self.assertEqual(sasl.receive(sock)[-8:], raw_kafka.i64(2000))
        response = CODEC.response("Fetch", 4, sasl.receive(sock)[4:])  # after the session's end
        self.assertEqual(response["responses"][0]["partitions"][0]["error_code"], 0)
        sock.sendall(METADATA)
        self.assert_closed(sock)

    def test_the_admin_token_logs_in_and_the_local_listener_takes_nothing_else(self):
        sock = self.open(self.ports["brief"])
        self.assertEqual(login(sock, "leat", self.server.token, "PLAIN"), 0)
        self.assert_sees(sock, ["alice", "bob", "carol"])
        admin = json.loads(Path(self.server.data, "admin.json").read_text())
        host, port = admin["kafka"].rsplit(":", 1)

        def local():
            return self.enterContext(socket.create_connection((host, int(port)), 60))

        login(local(), "leat", self.server.token, "PLAIN")
        self.assert_refused(local(), AUTHENTICATION_FAILED, login, "leat", "wrong", "PLAIN")
        self.assert_refused(
            local(), AUTHENTICATION_FAILED, login, "alice", password_of("alice"), "PLAIN"
        )
        self.assert_refused(local(), UNSUPPORTED_MECHANISM, login, "alice", password_of("alice"))

    def test_removing_a_user_closes_its_connections(self):
        self.server.add_user("dave")
        socks = [self.logged_in("dave", mechanism) for mechanism in MECHANISMS]
        other = self.logged_in("bob")
        self.server.leat("user", "remove", "dave")
        for sock in socks:
            self.assert_closed(sock)
        self.assert_refused(
            self.open(), AUTHENTICATION_FAILED, login, "dave", password_of("dave"), "PLAIN"
        )
        self.assert_sees(other, ["bob"])

    def test_a_user_who_removes_its_own_credential_gets_the_response(self):
        self.server.add_user("admin")
        sock, other = (self.logged_in("admin", mechanism) for mechanism in MECHANISMS[:2])
        deletions = [{"name": "admin", "mechanism": 1}]
        response = ask(sock, "AlterUserScramCredentials", 0, deletions=deletions, upsertions=[])
        self.assertEqual(response["results"][0]["error_code"], 0)
        self.assert_closed(sock)
        self.assert_sees(other, ["alice", "bob", "carol"])

    def test_an_address_that_fails_often_waits_for_a_success_too(self):
        address = next(ADDRESSES)
        socks = [self.open(source=address) for _ in range(10)]
        for sock in socks:
            sasl.handshake(sock, "PLAIN")
            sock.sendall(sasl.authenticate_request(plain("bob", "wrong")))
        for sock in socks:
            sasl.receive(sock)
        began = time.monotonic()
        self.assert_sees(self.logged_in("bob", source=address), ["bob"])
        self.assertGreater(time.monotonic() - began, 0.9)

    def test_a_failed_login_is_audited_without_an_unknown_name(self):
        attempts = {next(ADDRESSES): user for user in ("alice", password_of("alice"))}
        for address, user in attempts.items():
            self.assert_refused(self.open(source=address), AUTHENTICATION_FAILED, login, user, "x")

        attempts[address := next(ADDRESSES)] = None
        self.assert_closed(self.open(self.ports["cert"], address))

        def recorded():
            records = map(json.loads, self.server.leat("audit", "--json").out.splitlines())
            found = [record for record in records if record.get("address") in attempts]
            return found if len(found) == len(attempts) else None

        records = until("the failures are audited", recorded)
        self.assertEqual(
            [(r["operation"], r.get("principal"), r["detail"].split(",")[0]) for r in records],
            [
                ("Login", "User:alice", "SCRAM-SHA-256"),
                ("Login", None, "SCRAM-SHA-256"),
                ("Login", None, "the client sent no certificate"),
            ],
        )


class OwnServer(LoginTest):
    def test_a_client_that_does_not_log_in_is_closed(self):
        with SecuredServer(tls=False, env={"LEAT_FAIL": "no_time_to_log_in"}) as self.server:
            self.assert_closed(self.open())
            self.assertIn("has not logged in within 30 s", self.server.trace())

    def test_clients_may_leave_and_the_server_may_stop_during_password_checks(self):
        with SecuredServer(tls=False) as self.server:
            self.server.add_user("alice")
            address = next(ADDRESSES)
            socks = [self.open(source=address) for _ in range(100)]
            for sock in socks:
                sasl.handshake(sock, "PLAIN")
            for sock in socks:
                sock.sendall(sasl.authenticate_request(plain("alice", "wrong")))
            for sock in socks[::2]:
                sock.close()
            self.assert_sees(self.logged_in("alice"), [])
            self.server.terminate()


if __name__ == "__main__":
    main()
