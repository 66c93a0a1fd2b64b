# SPDX-License-Identifier: Apache-2.0
"""Machines that can fail: each has a network namespace, a file system and a wall clock.

    clients ── router ─┬─ 10.77.1.2   a
    PostgreSQL and the ├─ 10.77.2.2   b
    receiver: SERVICES └─ ...

The calling process is the router. Clients reach every machine, also one that is cut off.
"""

import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import tempfile
import time
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any, NamedTuple

from tests.e2e.cluster.namespaced_cluster import enter_namespaces, ip
from tests.support.postgres_test_server import Postgres
from tests.support.raw_kafka import Closed, Connection
from tests.support.sasl_client import LoginError, login
from tests.support.server import Result, await_stop, binary, leat, until

SERVICES = "10.77.0.1"
KAFKA_PORT, HTTP_PORT, REGISTRY_PORT = 9093, 8443, 8081
DISK = "size=4g"
DAY_S = 86400


class Unavailable(Exception):
    """A request has no result now. The caller may repeat it."""


class Response(NamedTuple):
    status: int
    text: str
    cursor: str | None = None

    @property
    def json(self) -> Any:
        return json.loads(self.text)


def host_of(index: int) -> str:
    return f"10.77.{index + 1}.2"


class Site:
    """What all lives of a process share: the network, certificates, PostgreSQL and the library."""

    def __init__(self, stack: ExitStack):
        enter_namespaces()
        signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that `stack` cleans up
        ip(f"address add {SERVICES}/32 dev lo")
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="leat-site-")))
        self.library, self.tls = self.folder / "faults.so", self.folder / "tls"
        source = Path(__file__).with_name("machine_faults.c")
        compiler = ["cc", "-shared", "-fPIC", "-O1", "-D_GNU_SOURCE"]
        subprocess.run([*compiler, "-o", self.library, source], check=True)
        # The certificates are a month old, so that a slow clock accepts them.
        month_ago = self.folder / "month-ago"
        month_ago.write_bytes(struct.pack("qq", -30 * DAY_S, 0))
        hosts = [SERVICES, *map(host_of, range(4))]
        options = ["--dir", self.tls, "--days", 3000]  # they outlast the weeks that pass
        leat("tls", "init", *hosts, *options, env=self.environment(month_ago))
        self.trust = ssl.create_default_context(cafile=self.tls / "ca.pem")
        self.postgres = Postgres(listen_addresses=f"127.0.0.1,{SERVICES}")
        with open(self.postgres.data / "pg_hba.conf", "a") as file:
            file.write("host all all 10.77.0.0/16 trust\n")
        stack.enter_context(self.postgres)

    def environment(self, faults: Path) -> dict[str, str]:
        return {"LD_PRELOAD": str(self.library), "LIFE_FAULTS": str(faults)}


class Machine:
    """One server with its files. `stack` removes it."""

    def __init__(self, site: Site, index: int, folder: Path, stack: ExitStack):
        self.site, self.name, self.host = site, "abck"[index], host_of(index)
        self.folder = folder / self.name
        self.disk = self.folder / "disk"
        self.data = self.disk / "data"
        self.disk.mkdir(parents=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", DISK, "tmpfs", self.disk], check=True)
        stack.callback(subprocess.run, ["umount", "-l", self.disk], check=True)
        self.faults = self.folder / "faults"
        self.faults.write_bytes(bytes(16))
        self.env = os.environ | site.environment(self.faults)
        self.inside = self.plug_in(f"10.77.{index + 1}.1", stack)
        self.process: subprocess.Popen | None = None
        self.is_paused, self.log_start = False, 0
        self.program, self.age_s = binary(), 0  # the latter is what a right clock is ahead by
        stack.callback(self.kill)

    def __repr__(self) -> str:
        return self.name

    def plug_in(self, router: str, stack: ExitStack) -> list[str]:
        """Creates the machine's namespace, and returns the words that run a command in it."""
        command = ["unshare", "--net", "sh", "-c", "echo; exec cat"]
        holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        stack.enter_context(holder)
        holder.stdout.readline()
        link, inside = f"to-{self.name}", ["nsenter", "--target", str(holder.pid), "--net"]
        ip(
            f"link add name {link} type veth peer name eth0 netns {holder.pid}",
            f"address add {router}/24 dev {link}",
            f"link set dev {link} up",
        )
        stack.callback(ip, f"link delete dev {link}")
        ip(
            "link set dev lo up",
            f"address add {self.host}/24 dev eth0",
            "link set dev eth0 up",
            f"route add default via {router}",
            prefix=inside,
        )
        return inside

    # --- the server ---

    def start(self, *options: str):
        """Starts the server, and does not wait for it."""
        command = [*self.inside, "setpriv", "--pdeathsig", "KILL", self.program, "serve"]
        with open(self.folder / "log", "ab") as log:
            self.log_start, self.started_at = log.tell(), time.time()
            self.process = subprocess.Popen(
                [*command, "leat.lua", *options],
                cwd=self.folder,
                env=self.env,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            self.date_segments()
        self.process, self.is_paused = None, False

    def date_segments(self):
        """Adds the passed weeks to the modification times, which the kernel takes from its own
        clock. After a crash, those tell the broker when a producer has last written."""
        for path in self.data.glob("topics/*/*/*.log") if self.age_s else ():
            if self.started_at <= (written_at := path.stat().st_mtime) <= time.time():
                os.utime(path, (written_at + self.age_s,) * 2)

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)
        await_stop(self.process)
        self.is_paused = True

    def resume(self):
        self.process.send_signal(signal.SIGCONT)
        self.is_paused = False

    def is_awake(self) -> bool:
        return self.process is not None and self.process.poll() is None and not self.is_paused

    def log(self) -> str:
        """Returns what the server has written since its last start."""
        return (self.folder / "log").read_bytes()[self.log_start :].decode(errors="replace")

    def write(self, name: str, text: str):
        """Replaces a file atomically. Only its owner may read it."""
        new = self.folder / "new"
        new.touch(0o600)
        new.write_text(text)
        new.replace(self.folder / name)

    # --- faults ---

    def set_fault(self, field: int, value: int):
        with open(self.faults, "r+b") as file:
            os.pwrite(file.fileno(), struct.pack("q", value), 8 * field)

    def set_clock(self, offset_s: int):
        self.set_fault(0, self.age_s + offset_s)

    def hang_disk(self, hangs: bool):
        self.set_fault(1, hangs)

    def fill_disk(self):
        """Shrinks the file system to what it holds, which fails if that has just grown."""

        def shrink() -> bool:
            command = ["mount", "-o", f"remount,size={shutil.disk_usage(self.disk).used}"]
            return subprocess.run([*command, self.disk], capture_output=True).returncode == 0

        until("the disk is full", shrink)

    def free_disk(self):
        subprocess.run(["mount", "-o", f"remount,{DISK}", self.disk], check=True)

    # --- requests ---

    def run(self, *args: str, stdin: str = "", seconds: float = 120) -> Result:
        """Runs a command of leat on the machine, as its administrator."""
        try:
            done = subprocess.run(
                [*self.inside, self.program, *args],
                cwd=self.folder,
                env=self.env,
                input=stdin,
                capture_output=True,
                text=True,
                timeout=seconds,
            )
        except subprocess.TimeoutExpired as e:
            raise Unavailable(f"{self}: {e}") from None
        return Result([f"{self}: leat", *args], done)

    def admin(self, *args: str, stdin: str = "") -> str:
        """Runs a command on the server's data directory, and returns its output."""
        result = self.run(*args, "--data", str(self.data), stdin=stdin)
        if result.code != 0:
            raise Unavailable(str(result))
        return result.out

    def request(
        self, path: str, headers: dict, seconds: float, body: Any = None, port: int = HTTP_PORT
    ) -> Response:
        """Sends a GET, or with a body a POST."""
        if not self.is_awake():
            raise Unavailable(f"{self} does not run")
        c = http.client.HTTPSConnection(self.host, port, timeout=seconds, context=self.site.trust)
        try:
            with closing(c):
                if body is None:
                    c.request("GET", path, headers=headers)
                else:
                    headers = headers | {"Content-Type": "application/json"}
                    c.request("POST", path, json.dumps(body).encode(), headers)
                response = c.getresponse()
                text = response.read().decode(errors="replace")
                return Response(response.status, text, response.headers["Leat-Next"])
        except (OSError, http.client.HTTPException) as e:
            raise Unavailable(f"{self}{path}: {e!r}") from None

    def connect(self, user: str, password: str, seconds: float) -> Connection:
        """Opens a Kafka connection with TLS and SCRAM."""
        if not self.is_awake():
            raise Unavailable(f"{self} does not run")
        try:
            with ExitStack() as undo:
                c = undo.enter_context(Connection(self.host, KAFKA_PORT, seconds))
                c.socket = self.site.trust.wrap_socket(c.socket, server_hostname=self.host)
                c.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                login(c.socket, user, password)
                undo.pop_all()
                return c
        except (OSError, Closed, LoginError) as e:
            raise Unavailable(f"{self}: Kafka: {e!r}") from None
