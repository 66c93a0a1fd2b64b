# SPDX-License-Identifier: Apache-2.0
"""A private PostgreSQL server for a test, in a temporary directory and on a free loopback port.

    with Postgres() as pg:                      # settings are keywords: wal_level="replica"
        app = pg.database()                     # a session in a new, empty database
        app.sql("create table t (id int primary key); insert into t values (1)")
        app.sql("select * from t")              # [("1",)]
        app.url                                 # what a job connects to
        pg.kill()                               # kill -9 of all its processes
        pg.start()                              # sessions connect again by themselves

LEAT_POSTGRES is the directory of the binaries (default: Debian's newest). PostgreSQL refuses to run
as root, so root runs it as nobody. The server exits with the thread that started it, so a killed
test leaves none running.

Run as a module, it prints the URL of a database and serves it until standard input ends.
"""

import contextlib
import ctypes
import functools
import os
import shutil
import signal
import stat
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from tests.support.server import free_port, until

NOBODY = 65534
# Killing a process loses no written data, so the tests disable fsync.
SETTINGS = {"listen_addresses": "127.0.0.1", "unix_socket_directories": "", "fsync": "off",
            "wal_level": "logical", "max_replication_slots": "60", "max_wal_senders": "30",
            "shared_buffers": "32MB", "dynamic_shared_memory_type": "mmap", "jit": "off"}

Row = tuple[str | None, ...]


class SqlError(Exception):
    """The server rejected a statement, or the connection was lost."""


def programs() -> Path:
    if "LEAT_POSTGRES" in os.environ:
        return Path(os.environ["LEAT_POSTGRES"])
    found = list(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
    if not found:
        raise SystemExit("no PostgreSQL: install the package postgresql, or set LEAT_POSTGRES")
    return max(found, key=lambda path: float(path.parts[-3])).parent


@functools.cache
def libpq() -> ctypes.CDLL:
    pq = ctypes.CDLL("libpq.so.5")
    pointer, text, number = ctypes.c_void_p, ctypes.c_char_p, ctypes.c_int
    pq.PQconnectdb.restype = pq.PQexec.restype = pointer
    pq.PQerrorMessage.restype = pq.PQgetvalue.restype = text
    pq.PQexec.argtypes = [pointer, text]
    pq.PQgetvalue.argtypes = pq.PQgetisnull.argtypes = [pointer, number, number]
    for function in (pq.PQerrorMessage, pq.PQstatus, pq.PQfinish, pq.PQclear, pq.PQntuples,
                     pq.PQnfields):
        function.argtypes = [pointer]
    return pq


class Session:
    """One connection, opened lazily and again after close(). Not thread-safe."""

    def __init__(self, url: str) -> None:
        self.url = url
        self.connection: int | None = None

    def sql(self, statements: str) -> list[Row]:
        """Runs statements as one transaction and returns the last one's rows, as strings."""
        pq = libpq()
        if self.connection is None:
            self.connection = pq.PQconnectdb(
                f"{self.url}?client_encoding=UTF8&options=-cclient_min_messages%3Derror".encode())
            self.check()
        result = pq.PQexec(self.connection, statements.encode())
        rows = [tuple(None if pq.PQgetisnull(result, r, c) else pq.PQgetvalue(result, r, c).decode()
                      for c in range(pq.PQnfields(result))) for r in range(pq.PQntuples(result))]
        pq.PQclear(result)
        self.check()
        return rows

    def one(self, statements: str) -> str:
        """Returns the only value of the only row."""
        [(value,)] = self.sql(statements)
        assert value is not None, f"null from {statements}"
        return value

    def check(self) -> None:
        message = libpq().PQerrorMessage(self.connection).decode(errors="replace")
        if libpq().PQstatus(self.connection) != 0:
            self.close()
        if message:
            raise SqlError(message)

    def close(self) -> None:
        libpq().PQfinish(self.connection)
        self.connection = None


def live_processes() -> dict[int, int]:
    """Returns the parent pid of each live process."""
    parents = {}
    for path in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, IndexError):
            state, parent = (path / "stat").read_text().rsplit(")", 1)[1].split()[:2]
            if state != "Z":
                parents[int(path.name)] = int(parent)
    return parents


class Postgres:
    def __init__(self, port: int | None = None, standby_of: "Postgres | None" = None,
                 **settings: str) -> None:
        """With `standby_of`, replicates that primary until `select pg_promote()`."""
        self.port, self.settings = port or free_port(), SETTINGS | settings
        self.folder = Path(tempfile.mkdtemp(prefix="leat-postgres-"))
        self.data = self.folder / "data"
        self.process: subprocess.Popen[bytes] | None = None
        self.sessions: list[Session] = []
        self.launcher = self.choose_user()
        self.admin = self.session()
        if standby_of is None:
            self.run("initdb", "--no-sync", "--auth=trust", "--username=postgres", "--locale=C",
                     "--encoding=UTF8", "--wal-segsize=1")
        else:
            self.run("pg_basebackup", "--no-sync", "--write-recovery-conf", "--checkpoint=fast",
                     "--dbname", standby_of.url())

    def choose_user(self) -> list[str]:
        """Returns the command prefix for the server's programs."""
        launcher = ["setpriv", "--pdeathsig=QUIT"]
        if os.getuid() != 0:
            return launcher
        mapped = ["unshare", f"--map-user={NOBODY}", f"--map-group={NOBODY}", *launcher]
        if not all(parent.stat().st_mode & stat.S_IXOTH for parent in programs().parents):
            return mapped  # the real `nobody` cannot reach the programs, for example below /root
        try:
            os.chown(self.folder, NOBODY, NOBODY)
        except OSError:  # we are root in netns.py's user namespace, where `nobody` does not exist
            return mapped
        return [*launcher, f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]

    def launch(self, program: str, *args: str) -> subprocess.Popen[bytes]:
        with open(self.folder / "log", "ab") as log:
            return subprocess.Popen([*self.launcher, programs() / program, "-D", self.data, *args],
                                    cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log,
                                    stderr=log, env={"PATH": os.environ["PATH"]})

    def run(self, program: str, *args: str) -> None:
        assert self.launch(program, *args).wait() == 0, self.log()

    def log(self) -> str:
        return (self.folder / "log").read_text(errors="replace")[-10000:]

    def __enter__(self) -> "Postgres":
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.close()

    def start(self) -> "Postgres":
        settings = [f"--{name}={value}" for name, value in self.settings.items()]
        process = self.process = self.launch("postgres", "-p", str(self.port), *settings)

        def answers() -> bool:
            assert process.poll() is None, self.log()
            return bool(libpq().PQping(self.url().encode()) == 0)

        until(lambda: f"PostgreSQL answers:\n{self.log()}", answers, 120)
        return self

    def stop(self, how: signal.Signals = signal.SIGINT) -> None:
        """Shuts down cleanly, without waiting for clients to disconnect."""
        if self.process is not None:
            self.process.send_signal(how)
            self.process.wait(120)
        self.process = None
        for session in self.sessions:
            session.close()

    def kill(self) -> None:
        assert self.process is not None
        # Pause the postmaster while its children are killed.
        self.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)
        children = {pid for pid, parent in live_processes().items() if parent == self.process.pid}
        for pid in children:
            os.kill(pid, signal.SIGKILL)
        until("PostgreSQL's processes end", lambda: not children & live_processes().keys())
        self.stop(signal.SIGKILL)

    def close(self) -> None:
        self.stop(signal.SIGQUIT)
        shutil.rmtree(self.folder, ignore_errors=True)

    def url(self, database: str = "postgres", user: str = "postgres") -> str:
        return f"postgresql://{user}@127.0.0.1:{self.port}/{database}"

    def session(self, database: str = "postgres", user: str = "postgres") -> Session:
        self.sessions.append(Session(self.url(database, user)))
        return self.sessions[-1]

    def database(self, name: str | None = None, options: str = "") -> Session:
        name = name or f"app{len(self.sessions)}"
        self.admin.sql(f"create database {name} template template0 strategy file_copy {options}")
        return self.session(name)


@contextlib.contextmanager
def beside(pg: Postgres, *command: str | Path) -> Iterator[None]:
    """Runs a program as the server's user, with the server's directory and log."""
    with open(pg.folder / "log", "ab") as log:
        process = subprocess.Popen([*pg.launcher, *command], cwd=pg.folder, stdout=log, stderr=log,
                                   stdin=subprocess.DEVNULL)
    try:
        yield
    finally:
        process.kill()
        process.wait()


@contextlib.contextmanager
def wal_receiver(pg: Postgres) -> Iterator[None]:
    """Runs a client that can serve as a synchronous standby, named pg_receivewal."""
    folder = tempfile.mkdtemp(dir=pg.folder)
    os.chmod(folder, 0o777)
    with beside(pg, programs() / "pg_receivewal", "--synchronous", "-D", folder, "-d", pg.url()):
        yield


@contextlib.contextmanager
def pooler(pg: Postgres, mode: str, size: int) -> Iterator[int]:
    """Runs PgBouncer in front of the server, and yields its port."""
    program = shutil.which("pgbouncer", path=os.environ["PATH"] + ":/usr/sbin")
    if program is None:
        raise SystemExit("no PgBouncer: install the package pgbouncer")
    port, config = free_port(), pg.folder / "pgbouncer.ini"
    config.write_text(
        f"[databases]\n* = host=127.0.0.1 port={pg.port} user=postgres\n[pgbouncer]\n"
        f"listen_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\nauth_type = any\n"
        f"pool_mode = {mode}\ndefault_pool_size = {size}\nignore_startup_parameters = options\n")
    config.chmod(0o644)
    url = pg.url().replace(f":{pg.port}/", f":{port}/").encode()
    with beside(pg, program, config):
        until(lambda: f"PgBouncer answers:\n{pg.log()}", lambda: libpq().PQping(url) == 0)
        yield port


if __name__ == "__main__":
    with Postgres() as server:
        print(server.url(), flush=True)
        sys.stdin.read()
