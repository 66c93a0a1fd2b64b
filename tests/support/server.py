# SPDX-License-Identifier: Apache-2.0
"""The real binary under test: a server with its own data folder and free ports, and commands.

    with Server("jobs/shop.lua", "--topic", "shop.events=6") as server:
        server.leat("produce", "shop.events", stdin='{"a":1}\n')
        with server.connect() as c:
            ...                 # a raw Kafka connection
        server.kill()           # kill -9
        server.start()          # the same ports, the same data

The environment variable LEAT names the binary; without it the newest build/**/leat is taken.
Everything that waits has a deadline; nothing waits for a fixed time.
"""

import json
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.sse_reader import Events
from tests.support.raw_kafka import Connection
# The scripts import main from here.
from tests.support.runner import log, main, patience, require_failpoints

ROOT = Path(__file__).resolve().parents[2]
READY_S = 60

# Under nohup, servers would inherit that SIGHUP is ignored, and could not be told to reload.
if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
    signal.signal(signal.SIGHUP, lambda *_: None)

# A slow machine must not time a query out. The tests of that limit unset the variable.
os.environ["LEAT_QUERY_MS"] = "600000"


def binary():
    """The program to test, as an absolute path."""
    if "LEAT" in os.environ:
        return os.path.abspath(os.environ["LEAT"])
    found = [p for p in (ROOT / "build").glob("**/leat") if p.is_file() and os.access(p, os.X_OK)]
    if not found:
        raise SystemExit("no leat in build/: run make, or set LEAT to the binary")
    return str(max(found, key=lambda p: p.stat().st_mtime))


def free_port():
    """Below the range that the kernel gives to clients: while a server is down, a client that tries
    to reach it again and again could otherwise connect to itself and so take the port.

    No two calls get the same port, in this test or in one beside it: an abstract socket of that
    name stays open until the process ends."""
    while True:
        port = random.SystemRandom().randrange(12000, 32000)
        with socket.socket() as s, socket.socket(socket.AF_UNIX) as claim:
            try:
                claim.bind(f"\0leat-test-port-{port}")
                s.bind(("127.0.0.1", port))
                claim.detach()
                return port
            except OSError:
                pass


def until(what, condition, seconds=60):
    """Returns the first true value of condition(). For the negative controls, tests/tools/run-test
    learns how long that took, and may shorten the timeout."""
    began = time.monotonic()
    seconds = min(patience(seconds), float(os.environ.get("LEAT_WAIT_MAX", "inf")))
    try:
        while not (value := condition()):
            if time.monotonic() - began > seconds:
                text = what() if callable(what) else what
                raise AssertionError(f"not within {seconds} s: {text}")
            time.sleep(0.02)
        return value
    finally:
        log("waited", f"{time.monotonic() - began:.2f}")


def await_stop(process):
    """Waits until SIGSTOP has taken effect. On a busy machine, some threads run on for a while."""
    if process is not None and process.poll() is None:
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


class Result:
    """What a command did."""

    def __init__(self, command, done):
        self.command, self.code = command, done.returncode
        self.out, self.err = done.stdout, done.stderr

    def __str__(self):
        return f"{' '.join(self.command)}\nexit {self.code}\n{self.out}\n{self.err}"


def leat(*args, stdin="", code=0, cwd=None, timeout=120, env=None):
    """Runs one command; any other exit code than `code` is a failure (None: any will do)."""
    require_failpoints(env or {})
    command = [binary(), *map(str, args)]
    done = subprocess.run(command, input=stdin, capture_output=True, text=True,
                          timeout=patience(timeout), cwd=cwd, env={**os.environ, **(env or {})})
    result = Result(["leat", *command[1:]], done)
    if code is not None and result.code != code:
        raise AssertionError(f"exit code {result.code} instead of {code}: {result}")
    return result


class Answer:
    """Of HTTP: status, headers, body."""

    def __init__(self, response):
        self.status, self.headers = response.status, response.headers
        self.body = response.read().decode()

    @property
    def json(self):
        return json.loads(self.body)


class Server:
    def __init__(self, *args, command="serve", data=None, env=None, settings=None, cluster=None,
                 own_registry=True):
        """`cluster` is the address of an external cluster that the settings name. Without
        `own_registry`, the command line says nothing about the registry."""
        self.cluster = cluster
        self.args, self.verb, self.env = list(args), command, env or {}
        self.folder = tempfile.mkdtemp(prefix="leat-test-")
        self.data = data or os.path.join(self.folder, "data")
        self.kafka_port, self.http_port = free_port(), free_port()
        self.registry_port = free_port() if own_registry else None
        self.trace_path = os.path.join(self.folder, "trace")
        self.process = None
        if settings is not None:
            self.args.insert(0, self.file("leat.lua", settings))

    def file(self, name, text):
        """Writes a file of the test; its path."""
        path = os.path.join(self.folder, name)
        Path(path).write_text(text)
        return path

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        try:
            self.terminate()
        finally:
            shutil.rmtree(self.folder, ignore_errors=True)

    @property
    def external(self) -> str | None:
        """The address of the cluster that it runs on, unless it has its own broker."""
        return self.args[self.args.index("--kafka") + 1] if "--kafka" in self.args else self.cluster

    @property
    def address(self):
        return self.external or f"127.0.0.1:{self.kafka_port}"

    @property
    def http(self):
        return f"127.0.0.1:{self.http_port}"

    @property
    def registry(self) -> str:
        """The address of its own registry."""
        if self.registry_port is None:
            return str(json.loads(Path(self.data, "admin.json").read_text())["registry"])
        return f"127.0.0.1:{self.registry_port}"

    # --- life ---

    def command(self):
        listen = [] if self.external else ["--kafka-listen", self.address]
        if listen and self.registry_port is not None:
            listen += ["--registry-listen", self.registry]
        return [binary(), self.verb, *self.args, "--data", self.data,
                *listen, "--http-listen", self.http,
                "--ready-file", os.path.join(self.folder, "ready")]

    def start(self):
        self.launch()
        ready = os.path.join(self.folder, "ready")
        until(lambda: f"the server is ready:\n{self.trace()}",
              lambda: os.path.exists(ready) or self.ended(), READY_S)
        return self

    def launch(self):
        """Starts it and does not wait until it is ready."""
        require_failpoints(self.env)
        ready = os.path.join(self.folder, "ready")
        if os.path.exists(ready):
            os.unlink(ready)
        with open(self.trace_path, "ab") as trace:
            self.process = subprocess.Popen(self.command(), env={**os.environ, **self.env},
                                            stdin=subprocess.DEVNULL, stdout=trace, stderr=trace)

    def ended(self):
        if self.process.poll() is not None:
            code = self.process.returncode
            raise AssertionError(f"the server ended with {code}:\n{self.trace()}")
        return False

    def refused(self, seconds=READY_S):
        """Starts it and expects that it says no: what it said."""
        self.launch()
        try:
            code = self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.kill()
            raise AssertionError(f"the server runs:\n{self.trace()}") from None
        if code != 1:
            raise AssertionError(f"exit code {code} instead of 1:\n{self.trace()}")
        return self.trace()

    def trace(self):
        """What the server wrote, the end of it."""
        return Path(self.trace_path).read_text(errors="replace")[-10000:]

    def await_failpoint(self, name):
        """Waits until the failpoint has acted. LEAT_FAIL must have the switch `report`."""
        until(f"{name} acts", lambda: f"failpoint {name} acts" in self.trace())

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        """As a crash does."""
        if self.is_running():
            self.process.send_signal(signal.SIGKILL)
            self.process.wait()

    def terminate(self, seconds=60):
        """As an operator does; it must end in order."""
        if not self.is_running():
            return
        self.process.send_signal(signal.SIGTERM)
        try:
            code = self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.kill()
            raise AssertionError(f"the server ignores SIGTERM:\n{self.trace()}") from None
        if code != 0:
            raise AssertionError(f"the server ended with {code}:\n{self.trace()}")

    # --- talking to it ---

    def connect(self, timeout=60):
        host, port = self.address.split(",")[0].rsplit(":", 1)
        return Connection(host, int(port), timeout)

    def leat(self, name, *args, **more):
        """A command, with where this server is."""
        where = {"produce": ("--brokers", self.address), "consume": ("--brokers", self.address),
                 "topics": ("--brokers", self.address), "query": ("--data", self.data),
                 "transactions": ("--brokers", self.address),
                 "status": ("--http", self.http)}[name]
        if "--min-position" in args and "--wait" not in args:
            args += ("--wait", "60000")
        return leat(name, *args, *where, **more)

    def produce(self, topic, *records, key=None):
        """Objects, as JSON; the position behind which they are read."""
        lines = "".join(json.dumps(r) + "\n" for r in records)
        keyed = ["--key", key] if key else []
        done = self.leat("produce", topic, *keyed, "--json", stdin=lines)
        return json.loads(done.out)["position"]

    def consume(self, topic, *args):
        """The values of a topic that are JSON."""
        return [json.loads(x) for x in self.leat("consume", topic, *args).out.splitlines()]

    def get(self, path, headers=None, method="GET", body=None):
        request = urllib.request.Request(f"http://{self.http}{path}", headers=headers or {},
                                         method=method, data=body)
        try:
            with urllib.request.urlopen(request, timeout=60) as response:
                return Answer(response)
        except urllib.error.HTTPError as response:
            return Answer(response)

    @property
    def token(self) -> str:
        """The token that gives the right to change things."""
        return str(json.loads(Path(self.data, "admin.json").read_text())["token"])

    def request(self, verb: str, path: str, body: Any = None,
                headers: dict[str, str] | None = None, token: bool = True) -> Answer:
        """A body of bytes or text is sent as it is, and any other as JSON."""
        own = {} if verb == "GET" else {"Content-Type": "application/json"}
        if token:
            own["Authorization"] = f"Bearer {self.token}"
        if body is not None and not isinstance(body, bytes):
            body = (body if isinstance(body, str) else json.dumps(body)).encode()
        return self.get(path, own | (headers or {}), verb, body)

    def events(self, path: str, headers: dict[str, str] | None = None, body: Any = None) -> Events:
        own = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        return Events(self.http, path, own | (headers or {}),
                      None if body is None else json.dumps(body).encode())

    def console_link(self) -> str:
        """The address that opens the page with the right to change things, once."""
        code = self.request("POST", "/v1/session/codes").json["code"]
        return f"http://{self.http}/console/#code={code}"

    def job(self, name):
        """The status of a job."""
        return next(j for j in self.get("/status").json["jobs"] if j["job"] == name)

    def wait_job(self, name, condition, seconds=60):
        """Its first status for which condition(status) is true."""
        def fits():
            job = self.job(name)
            return job if condition(job) else None
        return until(lambda: f"job {name}: {self.job(name)}\n{self.trace()}", fits, seconds)

    def wait_for_markers(self, topic: str, partitions: int = 1) -> None:
        """A commit is answered before its markers are written, and so before readers see it."""
        with self.connect() as c:
            def is_stable(partition: int) -> bool:
                _, high, stable, _, _ = c.fetch(topic, partition, 0, max_wait_ms=0)
                return bool(high == stable)

            until(f"{topic} has no open transaction",
                  lambda: all(map(is_stable, range(partitions))))

    def settled(self, name: str) -> dict[str, Any]:
        """The job's status once it has read all that its topics have acknowledged, and consumers
        can see all of its outputs. A query can be answered before either shows."""
        return self.wait_job(
            name, lambda j: j["state"] == "running" and j["lag"] == 0 and j["outbox_waiting"] == 0)


class ServerTest(unittest.TestCase):
    """One server for the tests of a class: topics on first use, six partitions, groups at once."""

    @classmethod
    def setUpClass(cls):
        cls.server = Server(command="run", settings="return { partitions = 6 }")
        cls.server.start()

    @classmethod
    def tearDownClass(cls):
        cls.server.close()
