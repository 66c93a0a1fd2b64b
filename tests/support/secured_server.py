# SPDX-License-Identifier: Apache-2.0
"""A server with TLS and authentication on all its ports, and a canary check for leaked secrets.

    with SecuredServer("--topic", "orders=1") as server:
        server.add_user("alice", "--read", "orders")
        with server.connect("alice") as c:                  # raw Kafka, over TLS with SCRAM
            ...
        token = server.add_token("shop", "--produce", "orders")
        server.get("/v1/topics", bearer(token))             # HTTPS
        server.leat("topics")                               # a local command, as User:leat

Every password contains MARK, and tokens and private keys are remembered. Leaving the `with` block
fails if one of them has appeared in a log, a response, a command's output, the process list, or a
file outside of `secrets/` and `tls/`. User:admin is a super user, but exists only once it is added.
"""

import base64
import http.client
import json
import socket
import ssl
from pathlib import Path

from tests.support.raw_kafka import Connection
from tests.support.sasl_client import login
from tests.support.server import Answer, Server, leat
from tests.support.sse_reader import Events

MARK = "canary-5f0c2e"
# The files that are meant to hold secrets, relative to the test's directory.
SECRET_FILES = ("secrets/*", "tls/*.key", "data/admin.json")


def password_of(user):
    return f"{MARK}-{user}"


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


def basic(user, password=None):
    pair = f"{user}:{password_of(user) if password is None else password}"
    return {"Authorization": "Basic " + base64.b64encode(pair.encode()).decode()}


def base64_forms(secret):
    """Returns what the base64 of any text with `secret` in it contains, for each alignment."""
    return [base64.b64encode(b"\0" * skip + secret)[4:-4] for skip in range(3)]


class SecuredServer(Server):
    def __init__(self, *args, tls=True, by=("scram", "plain", "cert"), **options):
        """Takes the options of Server, and these strings of Lua:

        settings    more top-level fields: 'acls = false, sql = true'
        auth        more fields of `auth`: 'session = "2s"'
        tls_fields  more fields of `tls`: 'names = "cn"'
        kafka       more Kafka listeners: '{ at = "127.0.0.1:1234", auth = false }'

        Without `tls` the ports speak plain text. With `cluster` the jobs run on that address.
        """
        lua = {name: options.pop(name, "") for name in ("settings", "auth", "tls_fields", "kafka")}
        super().__init__(*args, **options)
        self.tls, self.by = tls, [method for method in by if tls or method != "cert"]
        self.secrets, self.outputs = {MARK.encode()}, []
        Path(self.folder, "secrets").mkdir(mode=0o700)
        if tls:
            leat("tls", "init", "localhost", "--dir", self.tls_file(""))
        self.args.insert(0, self.file("leat.lua", self.settings_text(lua)))

    def settings_text(self, lua):
        def listener(port):
            return f'{{ at = "127.0.0.1:{port}", tls = {str(self.tls).lower()} }}'

        methods = ", ".join(f'"{method}"' for method in self.by)
        fields = [f"auth = {{ by = {{ {methods} }}, {lua['auth']} }}", 'super = { "User:admin" }']
        listen = f"http = {listener(self.http_port)}"
        if self.cluster:
            fields.append(f'kafka = "{self.cluster}"')
        if not self.external:
            listen += f", kafka = {{ {listener(self.kafka_port)}, {lua['kafka']} }}"
            listen += f", registry = {listener(self.registry_port)}" if self.registry_port else ""
        if self.tls:
            clients = 'clients = "tls/ca.pem", ' if "cert" in self.by else ""
            files = 'cert = "tls/server.pem", key = "tls/server.key"'
            fields.append(f"tls = {{ {files}, {clients}{lua['tls_fields']} }}")
        fields += [f"listen = {{ {listen} }}", lua["settings"]]
        return "return {\n  " + ",\n  ".join(fields) + "\n}\n"

    def command(self):
        """Leaves out the options for addresses, which would replace the listeners of leat.lua."""
        words = super().command()
        for option in ("--kafka-listen", "--http-listen", "--registry-listen"):
            if option in words and option not in self.args:
                del words[words.index(option) : words.index(option) + 2]
        return words

    def start(self):
        super().start()
        self.secrets.add(self.token.encode())
        return self

    def __exit__(self, failure, *_):
        try:
            if failure is None:
                self.check_secrets()
        finally:
            self.close()

    # --- credentials ---

    def tls_file(self, name):
        return str(Path(self.folder, "tls", name))

    @property
    def ca(self):
        return self.tls_file("ca.pem")

    def secret_file(self, name, text):
        """Writes a file that only its owner can read, and that may hold secrets."""
        path = Path(self.folder, "secrets", name)
        path.touch(mode=0o600)
        path.write_text(text)
        return str(path)

    def add_user(self, name, *grants):
        """Runs `leat user add` with options such as "--read", "orders". Returns the password."""
        password_file = self.secret_file(f"{name}.password", password_of(name))
        self.leat("user", "add", name, "--password-file", password_file, *grants)
        return password_of(name)

    def add_token(self, name, *grants):
        """Runs `leat token add` with options such as "--produce", "orders". Returns the token."""
        where = () if "--file" in grants else ("--data", self.data)
        token = json.loads(leat("token", "add", name, *grants, *where, "--json").out)["token"]
        self.secrets.add(token[-20:].encode())
        return token

    def add_certificate(self, name):
        """Creates a client certificate for User:CN=name. That of "admin" exists already."""
        leat("tls", "client", name, "--dir", self.tls_file(""))

    # --- clients ---

    def tls_context(self, cert=None):
        context = ssl.create_default_context(cafile=self.ca)
        if cert is not None:
            context.load_cert_chain(self.tls_file(f"{cert}.pem"), self.tls_file(f"{cert}.key"))
        return context

    def open_socket(self, port, cert=None, source="127.0.0.1"):
        """Connects from the address `source`, and completes the TLS handshake."""
        sock = socket.create_connection(("127.0.0.1", port), 60, (source, 0))
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.tls:
            return self.tls_context(cert).wrap_socket(sock, server_hostname="localhost")
        return sock

    def connect(self, user=None, mechanism="SCRAM-SHA-256", **how):
        """Opens a raw Kafka connection, logged in if there is a `user`. See open_socket."""
        connection = Connection.__new__(Connection)
        connection.socket, connection.correlation_id = self.open_socket(self.kafka_port, **how), 0
        if user is not None:
            login(connection.socket, user, password_of(user), mechanism)
        return connection

    def client_config(self, user=None, mechanism="SCRAM-SHA-256", cert=None):
        """Returns the properties of librdkafka for a user or a client certificate."""
        protocol = ("sasl_" if user else "") + ("ssl" if self.tls else "plaintext")
        config = {"bootstrap.servers": self.address, "security.protocol": protocol}
        if self.tls:
            config["ssl.ca.location"] = self.ca
        if user is not None:
            config["sasl.mechanism"] = mechanism
            config["sasl.username"], config["sasl.password"] = user, password_of(user)
        if cert is not None:
            config["ssl.certificate.location"] = self.tls_file(f"{cert}.pem")
            config["ssl.key.location"] = self.tls_file(f"{cert}.key")
        return config

    def client_file(self, user=None, mechanism="SCRAM-SHA-256", cert=None):
        """Writes client_config to a file, for --client-file and kcat -F."""
        config = self.client_config(user, mechanism, cert)
        text = "".join(f"{name}={value}\n" for name, value in config.items())
        return self.secret_file(f"{user}-{mechanism}-{cert}.properties", text)

    @property
    def url(self):
        return f"{'https' if self.tls else 'http'}://{self.http}"

    def get(self, path, headers=None, method="GET", body=None, **how):
        """Sends a request with no credential but those in `headers`. `how` has the options of
        open_socket, such as port=server.registry_port. request() adds the admin token."""
        port = how.pop("port", self.http_port)
        connection = http.client.HTTPConnection("127.0.0.1", port)
        connection.sock = self.open_socket(port, **how)
        try:
            connection.request(method, path, body, headers or {})
            answer = Answer(connection.getresponse())
        finally:
            connection.close()
        if not (method == "POST" and path == "/v1/tokens"):
            self.outputs.append((f"{method} {path}", answer.body))
        return answer

    def events(self, path, headers=None, body=None):
        own = bearer(self.token) | {"Content-Type": "application/json"}
        encoded = None if body is None else json.dumps(body).encode()
        context = self.tls_context() if self.tls else None
        return Events(self.http, path, own | (headers or {}), encoded, context)

    def job(self, name):
        return next(j for j in self.request("GET", "/status").json["jobs"] if j["job"] == name)

    def leat(self, name, *args, **more):
        """Runs any command that takes --data, as the server's local administrator."""
        if "--min-position" in args and "--wait" not in args:
            args += ("--wait", "60000")
        return self.run(name, *args, "--data", self.data, **more)

    def run(self, *args, **more):
        """Runs a command as it is given. Its output is checked for secrets."""
        result = leat(*args, **more)
        self.outputs.append((" ".join(result.command), str(result)))
        return result

    # --- the canary check ---

    def observable(self):
        """Yields each place that must not show a secret, with its contents."""
        if self.is_running():
            for path in ("/status", "/metrics"):
                self.request("GET", path)
            self.leat("audit", code=None)
            for name in ("cmdline", "environ"):
                yield name, Path(f"/proc/{self.process.pid}/{name}").read_bytes()
            self.terminate()
        yield from ((place, text.encode()) for place, text in self.outputs)
        for path in Path(self.folder).rglob("*"):
            meant = any(path.relative_to(self.folder).match(files) for files in SECRET_FILES)
            if path.is_file() and not meant and path.name != "reserve":
                yield str(path), path.read_bytes()

    def check_secrets(self):
        """Stops the server, and fails if a secret has leaked."""
        keys = Path(self.folder).glob("tls/*.key")
        secrets = self.secrets | {key.read_bytes().splitlines()[2] for key in keys}
        forms = [form for secret in secrets for form in (secret, *base64_forms(secret))]
        leaks = [place for place, data in self.observable() if any(f in data for f in forms)]
        if leaks:
            raise AssertionError(f"a secret has leaked into: {leaks}")
