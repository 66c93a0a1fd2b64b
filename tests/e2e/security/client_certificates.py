# SPDX-License-Identifier: Apache-2.0
"""Revocation covers whole chains, and ACLs match a subject in leat's spelling and in Kafka's.

Kafka on Java 17 writes STREET for street, escapes = and # in a value, and gives all attributes but
CN, L, ST, O, OU, C, STREET, DC and UID as an OID with a hexadecimal value.
"""

import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.certificate_authority import AUTHORITY, Authority
from tests.support.raw_kafka import Closed
from tests.support.secured_server import SecuredServer
from tests.support.server import main, until

UTF8, T61, BMP = "utf8only", "MASK:0x4", "MASK:0x800"
# A subject as openssl takes it, its string type, and X500Principal.getName() of OpenJDK 17.
SUBJECTS = [
    ("/C=DE/ST=BY/L=Hof/street=Am Tor/CN=a", UTF8, "CN=a,STREET=Am Tor,L=Hof,ST=BY,C=DE"),
    ("/DC=org/UID=7/OU=#a#b=c", UTF8, r"OU=\#a\#b\=c,UID=7,DC=org"),
    ('/O=<a>;"b",\\+\\\\=', UTF8, r"O=\<a\>\;\"b\"\,\+\\\="),
    ("/O=  a  b  /CN=Zoë", UTF8, r"CN=Zoë,O=\ \ a  b\ \ "),
    ("/emailAddress=a@b.c/CN=b", UTF8, "CN=b,1.2.840.113549.1.9.1=#16056140622e63"),
    (
        "/serialNumber=12/title=Dr/SN=X",
        UTF8,
        "2.5.4.4=#0c0158,2.5.4.12=#0c024472,2.5.4.5=#13023132",
    ),
    ("/O=x/OU=a+CN=long+street=bc", UTF8, "OU=a+STREET=bc+CN=long,O=x"),
    ("/CN=Zoë M", T61, "CN=Zo\ufffd M"),
    ("/CN=ab", BMP, r"CN=\00a\00b"),
]


def is_served(request):
    try:
        return bool(request())
    except (OSError, Closed):
        return False


class Spellings(unittest.TestCase):
    def reads(self, s):
        with s.connect(cert="client") as c:
            return s.get("/v1/topics/t/records", cert="client").status, c.fetch("t", 0, 0, 0).error

    def test_either_spelling_allows_and_denies(self):
        s = self.enterContext(SecuredServer("--topic", "t=1"))
        for subject, strings, java in SUBJECTS:
            Authority(s.tls_file("")).issue("client", subject=subject, strings=strings)
            names = s.get("/v1/session", cert="client").json["principal"], f"User:{java}"
            for allowed, denied in (names, reversed(names)):
                with self.subTest(allowed=allowed, denied=denied):
                    allow = ("--allow-principal", allowed, "--topic", "t")
                    deny = ("--deny-principal", denied, "--topic", "t")
                    s.leat("acl", "add", *allow)
                    self.assertEqual(self.reads(s), (200, 0))
                    s.leat("acl", "add", *deny)
                    self.assertEqual(self.reads(s), (403, 29))
                    s.leat("acl", "remove", *allow)
                    s.leat("acl", "remove", *deny)

    def test_either_spelling_names_a_super_user(self):
        s = SecuredServer("--topic", "t=1")
        names = '"User:street=a", "User:STREET=b", "User:CN=root"'
        s.file("leat.lua", Path(s.args[0]).read_text().replace('"User:admin"', names))
        self.enterContext(s)
        for subject, strings, expected in (
            ("/street=a", UTF8, (200, 0)),
            ("/street=b", UTF8, (200, 0)),
            ("/street=c", UTF8, (403, 29)),
            ("/CN=" + b"root".decode("utf-16-be"), BMP, (403, 29)),
        ):
            Authority(s.tls_file("")).issue("client", subject=subject, strings=strings)
            self.assertEqual(self.reads(s), expected, subject)


class Revocation(unittest.TestCase):
    def test_a_revoked_authority_ends_all_logins_below_it(self):
        s = SecuredServer(tls_fields='revoked = "tls/revoked.pem"')
        s.file("leat.lua", Path(s.args[0]).read_text().replace("tls/ca.pem", "tls/clients.pem"))
        ca = Authority(s.tls_file(""))
        issuers = {"east": "ca", "west": "ca", "team": "east", "unlisted": "team"}
        for name, issuer in issuers.items():
            ca.issue(name, issuer, AUTHORITY)
            ca.issue(f"of-{name}", name)
        ca.join("of-unlisted", "of-unlisted", "unlisted")
        ca.join("clients", "team", "ca", "west", "east")
        self.enterContext(s)
        kafka = {name: self.enterContext(s.connect(cert=f"of-{name}")) for name in issuers}

        def connected():
            return {name for name, c in kafka.items() if is_served(c.metadata)}

        def admitted():
            def logs_in(name):
                return is_served(lambda: s.get("/v1/topics", cert=f"of-{name}").status == 200)

            return set(filter(logs_in, issuers))

        self.assertEqual((connected(), admitted()), (set(issuers), set(issuers)))
        ca.revoke("east")
        s.process.send_signal(signal.SIGHUP)
        until("the connections are closed", lambda: connected() == {"west"})
        self.assertEqual(admitted(), {"west"})
        self.assertIn('"CN=of-team" is revoked in tls.revoked, or an issuer is', s.trace())


if __name__ == "__main__":
    main()
