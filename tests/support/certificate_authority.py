# SPDX-License-Identifier: Apache-2.0
"""Issues certificates and revocation lists with the openssl program, beside `leat tls init`'s."""

import subprocess
from pathlib import Path

AUTHORITY = ("basicConstraints=critical,CA:true", "keyUsage=keyCertSign,cRLSign")
CLIENT, SERVER = ("extendedKeyUsage=clientAuth",), ("extendedKeyUsage=serverAuth",)


class Authority:
    def __init__(self, folder):
        self.folder = Path(folder)

    def openssl(self, config, words, *more):
        (self.folder / "openssl.cnf").write_text(config)
        command = ["openssl", *words.split(), "-config", "openssl.cnf", *more]
        return subprocess.run(command, cwd=self.folder, check=True, capture_output=True).stdout

    def issue(self, name, issuer="ca", usage=CLIENT, subject=None, strings="utf8only"):
        """Writes NAME.pem and NAME.key. `strings` is OpenSSL's mask of ASN.1 string types."""
        self.openssl(
            f"[req]\nstring_mask={strings}\ndistinguished_name=none\n[none]\n",
            "req -x509 -utf8 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 "
            f"-keyout {name}.key -out {name}.pem -CA {issuer}.pem -CAkey {issuer}.key -days 90",
            *("-subj", subject or f"/CN={name}"),
            *(word for extension in usage for word in ("-addext", extension)),
        )

    def join(self, name, *parts):
        self.replace(name, b"".join((self.folder / f"{p}.pem").read_bytes() for p in parts))

    def revoke(self, *names):
        """Replaces revoked.pem by a list of the root that has only these certificates."""
        config = "[ca]\ndefault_ca=root\n[root]\ndatabase=issued\n"
        root = "ca -cert ca.pem -keyfile ca.key -md sha256"
        (self.folder / "issued").write_text("")
        for name in names:
            self.openssl(config, f"{root} -revoke {name}.pem")
        self.replace("revoked", self.openssl(config, f"{root} -gencrl -crldays 90"))

    def replace(self, name, contents):
        (self.folder / "new").write_bytes(contents)
        (self.folder / "new").replace(self.folder / f"{name}.pem")
