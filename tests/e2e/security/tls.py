#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""TLS on the Kafka, HTTP and registry ports, with OpenSSL as the client, and `leat tls`."""

import contextlib
import json
import os
import re
import resource
import signal
import socket
import ssl
import stat
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import Connection, batch
from tests.support.runner import size
from tests.support.secured_server import SecuredServer, bearer
from tests.support.server import binary, leat, main, until

SUPER = 'super = { "User:admin", "User:CN=admin", "User:CN=billing" }'
REVOKED = 'revoked = "tls/revoked.pem"'
PLAIN_LISTENER = '{ at = "127.0.0.2:0", tls = false }'


def tls(server, *args):
    return leat("tls", *args, "--dir", server.tls_file(""))


def logged(server, text):
    until(lambda: f"{text!r} in:\n{server.trace()}", lambda: text in server.trace())


def problems(server):
    return {p["code"]: p["sentence"] for p in server.request("GET", "/status").json["problems"]}


def served_certificate(server, port):
    with server.open_socket(port) as s:
        return s.getpeercert(binary_form=True)


def replace_certificate(server):
    """Renews the certificate and signals the server. Returns once new connections get it."""
    tls(server, "renew")
    fresh = ssl.PEM_cert_to_DER_cert(Path(server.tls_file("server.pem")).read_text())
    server.process.send_signal(signal.SIGHUP)
    for _ in range(100_000):
        if served_certificate(server, server.kafka_port) == fresh:
            return fresh
    raise AssertionError("the new certificate is not served")


def client_hello():
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client = context.wrap_bio(incoming, outgoing, server_hostname="localhost")
    with contextlib.suppress(ssl.SSLWantReadError):
        client.do_handshake()
    return outgoing.read()


def peak_mib(server):
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) / 1024


class Ports(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        lua = {"settings": SUPER, "tls_fields": REVOKED, "kafka": PLAIN_LISTENER}
        cls.server = SecuredServer("--topic", "t=1", **lua)
        cls.addClassCleanup(cls.server.close)
        cls.server.start()
        cls.ports = (cls.server.kafka_port, cls.server.http_port, cls.server.registry_port)

    @classmethod
    def tearDownClass(cls):
        cls.server.check_secrets()

    def test_librdkafka_produces_and_consumes_with_a_certificate(self):
        server = self.server
        kcat = ["kcat", "-F", server.client_file(cert="admin"), "-t", "big", "-q"]
        lines = "".join(f"{i:01000}\n" for i in range(3000))
        server.leat("topics", "create", "big")
        subprocess.run([*kcat, "-P", "-p", "0"], input=lines, text=True, check=True, timeout=60)
        got = subprocess.check_output([*kcat, "-C", "-c", "3000"], text=True, timeout=60)
        self.assertTrue(got == lines)

    def test_a_certificate_logs_in_on_every_port_until_it_is_revoked(self):
        server = self.server
        server.add_certificate("billing")
        paths = {server.http_port: "/v1/topics", server.registry_port: "/subjects"}
        for port, path in paths.items():
            self.assertEqual(server.get(path, port=port).status, 401)
            self.assertEqual(server.get(path, port=port, cert="billing").status, 200)
        with server.connect(cert="billing") as old, server.connect(cert="admin") as other:
            self.assertEqual(old.produce("t", 0, batch([(None, b"x")]))[0], 0)
            tls(server, "revoke", "billing")
            replace_certificate(server)
            logged(server, "closed: the client certificate of User:CN=billing was revoked")
            self.assertTrue(old.is_closed())
            self.assertEqual(other.produce("t", 0, batch([(None, b"x")]))[0], 0)
        for port in self.ports:
            with server.open_socket(port, cert="billing") as s:
                self.assertRaisesRegex(ssl.SSLError, "CERTIFICATE_REVOKED", s.recv, 1)
        logged(server, 'the client certificate "CN=billing" is revoked in tls.revoked')
        until("the audit record", lambda: "is revoked" in server.leat("audit").out)

    def test_the_log_says_which_side_uses_tls(self):
        server = self.server
        for sent, sentence in (
            (bytes(64 * 1024), "this listener uses TLS, but the client does not"),
            (b"GET / HTTP/1.1\r\n\r\n", "sent plain HTTP to a Kafka listener with TLS"),
        ):
            with Connection("127.0.0.1", server.kafka_port) as c:
                with contextlib.suppress(ConnectionError):
                    c.send_raw(sent)
                self.assertTrue(c.is_closed())
            logged(server, sentence)

        listeners = server.request("GET", "/status").json["listeners"]
        (address,) = (x["address"] for x in listeners if x["address"].startswith("127.0.0.2"))
        with Connection("127.0.0.2", int(address.split(":")[1])) as c:
            c.send_raw(client_hello())
            self.assertTrue(c.is_closed())
        logged(server, "the client uses TLS, but this listener does not")

    def test_plain_http_is_told_to_use_https(self):
        for port in self.ports[1:]:
            with socket.create_connection(("127.0.0.1", port), 60) as s:
                s.sendall(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
                self.assertRegex(s.makefile().read(), r"(?s)^HTTP/1.1 400 .*use https://\.\n$")

    def test_the_log_explains_a_client_that_refuses_the_certificate(self):
        for context, host, sentence in (
            (ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), "localhost", "does not trust the authority"),
            (self.server.tls_context(), "other.example", "check that it names the host"),
        ):
            context.maximum_version = ssl.TLSVersion.TLSv1_2
            with (
                socket.create_connection(("127.0.0.1", self.server.kafka_port), 60) as s,
                self.assertRaises(ssl.SSLCertVerificationError),
            ):
                context.wrap_socket(s, server_hostname=host)
            logged(self.server, sentence)

    def test_expiry_and_bad_files_are_problems(self):
        server, key = self.server, Path(self.server.tls_file("server.key"))
        self.assertEqual(problems(server), {})
        expires = json.loads(tls(server, "renew", "--days", "13", "--json").out)["expires"]
        key.chmod(0o644)
        # There is no signal: the server notices the changed files by itself.
        until("two problems", lambda: len(problems(server)) == 2)
        self.assertEqual(set(problems(server)), {"certificate-expiring", "key-readable"})
        self.assertIn(f"valid until {expires[:10]}", server.leat("status").out)
        metrics = server.request("GET", "/metrics").body
        seconds = re.search(r"leat_certificate_expiry_timestamp_seconds{.*} (\d+)", metrics)[1]
        with server.open_socket(server.http_port) as s:
            self.assertEqual(ssl.cert_time_to_seconds(s.getpeercert()["notAfter"]), int(seconds))

        key.chmod(0o600)
        good, served = key.read_text(), replace_certificate(server)
        key.write_text(Path(server.tls_file("admin.key")).read_text())
        server.process.send_signal(signal.SIGHUP)
        why = until("the problem", lambda: problems(server).get("certificate-rejected"))
        self.assertIn("does not match the certificate", why)
        self.assertEqual({served_certificate(server, port) for port in self.ports}, {served})
        key.write_text(good)
        replace_certificate(server)
        until("no problems", lambda: not problems(server))

    def test_100_reloads_under_load_lose_no_connection(self):
        server, done, failures, succeeded = self.server, threading.Event(), [], set()

        def repeat(action):
            try:
                while not done.wait(0.01):
                    action()
                    succeeded.add(action)
            except Exception as e:
                failures.append(e)

        def produce():
            self.assertEqual(c.produce("t", 0, records)[0], 0)

        def ask():
            self.assertEqual(server.get("/v1/topics", bearer(server.token)).status, 200)

        records = batch([(None, bytes(20_000))])
        with server.connect(cert="admin") as c:
            threads = [threading.Thread(target=repeat, args=(f,)) for f in (produce, ask)]
            for thread in threads:
                thread.start()
            try:
                served = [replace_certificate(server) for _ in range(100)]
            finally:
                done.set()
                for thread in threads:
                    thread.join()
        self.assertEqual((failures, len(set(served)), len(succeeded)), ([], 100, 2))
        self.assertEqual({served_certificate(server, port) for port in self.ports}, {served[-1]})


class Authorities(unittest.TestCase):
    def test_the_authority_that_expires_first_is_reported(self):
        server = SecuredServer()
        self.addCleanup(server.close)
        openssl = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
        command = [*openssl.split(), "-subj", "/CN=brief", "-keyout", server.tls_file("brief.key")]
        with open(server.ca, "ab") as authorities:
            authorities.write(subprocess.run(command, capture_output=True, check=True).stdout)
        server.start()
        why = until("the problem", lambda: problems(server).get("certificate-expiring"))
        self.assertRegex(why, r'authority "CN=brief" in .*tls/ca.pem expires on')
        _, authority = server.request("GET", "/status").json["certificates"]
        self.assertIn(f"ca.pem  valid until {authority['expires'][:10]}", server.leat("status").out)
        metrics = server.request("GET", "/metrics").body
        own, brief = re.findall(r"leat_certificate_expiry_timestamp_seconds{.*} (\d+)", metrics)
        self.assertLess(int(brief), int(own))


class HalfOpen(unittest.TestCase):
    def setUp(self):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        if most < 10_000:
            self.skipTest("the limit of open files is too low")
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(most, 65536), most))
        self.server = self.enterContext(SecuredServer(settings=SUPER))

    def stall_5000(self, port, sent, be_served):
        """Opens connections that send the beginning of a handshake, and never continue."""
        for i in range(5000):
            self.enterContext(socket.create_connection(("127.0.0.1", port), 60)).sendall(sent)
            if i % 100 == 0:  # also keeps the kernel's accept queue from overflowing
                be_served()

    def check_memory(self):
        if b"libasan" not in Path(binary()).read_bytes():
            self.assertLess(peak_mib(self.server), 64)

    def test_5000_on_the_kafka_port_take_little_memory_and_lock_nobody_out(self):
        with self.server.connect(cert="admin") as old:
            self.stall_5000(self.server.kafka_port, client_hello(), old.metadata)
            with self.server.connect(cert="admin") as new:
                self.assertEqual(new.create_topics({"t": 1}), {"t": 0})
            self.assertIn("t", old.metadata()[1])
        self.check_memory()

    def test_5000_on_the_http_port_take_little_memory_and_lock_nobody_out(self):
        def be_served():
            self.assertEqual(self.server.get("/healthz").status, 200)

        # A whole ClientHello would make the server sign 5,000 times, which takes seconds.
        hello = size(client_hello()[:-1], client_hello())
        self.stall_5000(self.server.http_port, hello, be_served)
        self.check_memory()


class Command(unittest.TestCase):
    def setUp(self):
        self.dir = self.enterContext(tempfile.TemporaryDirectory())

    def tls(self, *args, code=0):
        return leat("tls", *args, cwd=self.dir, code=code)

    def test_files_are_private_and_never_overwritten(self):
        made = json.loads(self.tls("init", "shop.example", "10.0.0.5", "--json").out)
        hosts = ["shop.example", "10.0.0.5", "localhost", "127.0.0.1", "::1"]
        self.assertEqual((made["hosts"], len(made["files"])), (hosts, 7))
        for name in made["files"]:
            self.assertEqual(stat.S_IMODE(os.stat(Path(self.dir, name)).st_mode), 0o600)
        self.assertIn("tls/ca.pem exists", self.tls("init", code=1).err)
        self.assertIn("tls/admin.pem exists", self.tls("client", "admin", code=1).err)
        self.assertEqual(json.loads(self.tls("renew", "--json").out)["hosts"], hosts)
        self.tls("revoke", "admin")
        self.assertIn("already revoked", self.tls("revoke", "admin", code=1).err)
        Path(self.dir, "tls/ca.key").unlink()
        error = self.tls("renew", code=1).err
        self.assertIn("needs the key tls/ca.key", error)
        self.assertNotIn("tls init", error)

    def test_bad_names_are_refused_before_anything_is_written(self):
        self.assertIn("not a host name", self.tls("init", "shop.example:9093", code=2).err)
        for name in ("../x", "ca", "leat", "a,O=b", ""):
            self.tls("init", "--client", name, code=2)
        self.assertIn("run `leat tls init` first", self.tls("client", "x", code=1).err)
        self.assertEqual(os.listdir(self.dir), [])

    def test_a_server_does_not_start_with_a_bad_key(self):
        server = SecuredServer()
        self.addCleanup(server.close)
        os.replace(server.tls_file("admin.key"), server.tls_file("server.key"))
        self.assertRegex(server.refused(), r"the Kafka listener 127.*server.key does not match")


if __name__ == "__main__":
    main()
