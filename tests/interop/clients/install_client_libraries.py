# SPDX-License-Identifier: Apache-2.0
"""Downloads and builds the client libraries, cached by a hash of their sources.

Everything goes into build/clients, or into $LEAT_CLIENTS. Maven, Go and npm also fill their usual
caches. Each public function returns a command line or a prefix of one.
"""
import fcntl
import hashlib
import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

from tests.interop.clients import with_newest_clients

HERE = Path(__file__).resolve().parent
BUILT = Path(os.environ.get("LEAT_CLIENTS", with_newest_clients.BUILT)).resolve()
KAFKA_3, KAFKA_4 = "3.9.2", "4.4.0"
# These programs run for seconds, so startup time matters more than peak performance.
JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m"]


def made(name: str, sources: list[Path], make: Callable[[Path], None]) -> Path:
    """Returns a build directory cached by the hash of `sources`; calls `make` to fill a new one."""
    digest = hashlib.sha256(b"".join(path.read_bytes() for path in sorted(sources))).hexdigest()
    where = BUILT / f"{name}-{digest[:12]}"
    BUILT.mkdir(parents=True, exist_ok=True)
    with open(BUILT / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (where / "complete").exists():
            shutil.rmtree(where, ignore_errors=True)
            where.mkdir()
            make(where)
            (where / "complete").touch()
    return where


def call(folder: Path, *command: str | Path) -> None:
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    if done.returncode != 0:
        raise SystemExit(f"{' '.join(map(str, command))}:\n{done.stdout}{done.stderr}")


def python(driver: str, newest: bool) -> list[str]:
    environment = with_newest_clients.environment()
    pins = HERE / "python/requirements.txt"
    packages = made("python", [pins], lambda where: call(
        where, environment / "bin/pip", "install", "--only-binary", ":all:", "--no-deps",
        "--target", ".", "--requirement", pins))
    program = environment / "bin/python" if newest else "/usr/bin/python3"
    return ["env", f"PYTHONPATH={packages}", str(program), "-B", str(HERE / "python" / driver)]


def debian_python(driver: str) -> list[str]:
    """Needs no download, and has only the codecs that Debian has installed."""
    return ["/usr/bin/python3", "-B", str(HERE / "python" / driver)]


def kcat(newest: bool) -> list[str]:
    return with_librdkafka(newest, debian_python("drive_kcat.py"))


def serializers(packages: str, driver: str = "drive_serializers.py") -> list[str]:
    """Returns the driver's command; `packages` is a requirements file in tests/interop/clients."""
    environment = with_newest_clients.environment(with_newest_clients.HERE / packages)
    return [str(environment / "bin/python"), "-B", str(HERE / "python" / driver)]


def node_modules(folder: str) -> Path:
    pins = HERE / folder / "package.json"

    def fetch(where: Path) -> None:
        shutil.copy(pins, where)
        call(where, "npm", "install", "--ignore-scripts", "--no-audit", "--no-fund")

    return made("node", [pins], fetch) / "node_modules"


def node(folder: str = "node") -> list[str]:
    modules = node_modules(folder)
    return ["env", f"NODE_PATH={modules}", "node", str(HERE / folder / "driver.js")]


def with_librdkafka(newest: bool, command: list[str]) -> list[str]:
    """Runs a program that is linked with Debian's librdkafka, with that or with the newest."""
    if not newest:
        return command
    return ["env", f"LD_PRELOAD={with_newest_clients.librdkafka()}", *command]


def c(newest: bool) -> list[str]:
    source = HERE / "c/driver.c"
    built = made("c", [source], lambda where: call(
        where, "cc", "-Wall", "-o", "driver", source, "-lrdkafka"))
    return with_librdkafka(newest, [str(built / "driver")])


def node_rdkafka(newest: bool) -> list[str]:
    """Compiles only the binding, against Debian's librdkafka and the installed Node's headers."""
    pins = HERE / "node/rdkafka/package.json"
    prefix = Path(shutil.which("node") or "/usr/bin/node").resolve().parents[1]

    def build(where: Path) -> None:
        shutil.copy(pins, where)
        call(where, "env", "BUILD_LIBRDKAFKA=0", f"npm_config_nodedir={prefix}", "CXXFLAGS=-O0",
             "npm", "install", "--no-audit", "--no-fund")

    modules = made("node-rdkafka", [pins], build) / "node_modules"
    return with_librdkafka(newest, ["env", f"NODE_PATH={modules}", "node",
                                    str(HERE / "node/rdkafka/driver.js")])


def go(driver: str) -> list[str]:
    """Builds without optimisation, because compiling takes longer than the scenarios do."""
    sources = [path for path in (HERE / "go").rglob("*") if path.is_file()]
    programs = made("go", sources, lambda where: call(
        HERE / "go", "env", "CGO_ENABLED=0", "go", "build", "-buildvcs=false", "-gcflags=all=-N -l",
        "-o", where, "./..."))
    return [str(programs / driver)]


def go_confluent() -> list[str]:
    sources = [*(HERE / "go-confluent").iterdir(), HERE / "go/steps/steps.go"]
    built = made("go-confluent", sources, lambda where: call(
        HERE / "go-confluent", "go", "build", "-buildvcs=false", "-gcflags=all=-N -l",
        "-o", where / "driver", "."))
    return [str(built / "driver")]


def jars(release: str) -> Path:
    pom = HERE / "java/pom.xml"

    def fetch(where: Path) -> None:
        shutil.copy(pom, where)
        call(where, "mvn", "--quiet", "--batch-mode", f"-Dkafka.version={release}",
             "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies",
             "-DoutputDirectory=.", "-DincludeScope=runtime", "-DexcludeArtifactIds=slf4j-reload4j")

    return made(f"kafka-{release}", [pom], fetch)


def java(release: str, main: str) -> list[str]:
    """Returns the command for `main`, which is a Kafka class or a program in java/."""
    path, source = f"{jars(release)}/*", HERE / "java" / f"{main}.java"
    if source.exists():
        classes = made(f"{main}-{release}", [source], lambda where: call(
            where, "javac", *(f"-J{option}" for option in JVM), "-proc:none", "-cp", path,
            "-d", ".", source))
        path += f":{classes}"
    return ["java", *JVM, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", path, main]


def duckdb() -> list[str]:
    """Returns DuckDB's shell with the extension httpfs. It needs micromamba."""
    pins = HERE / "duckdb.txt"
    prefix = made("duckdb", [pins], lambda where: call(
        where, "micromamba", "create", "--yes", "--prefix", where / "env", "--override-channels",
        "--channel", "conda-forge", "--file", pins)) / "env"
    extension, = prefix.glob("duckdb/extensions/*/*/httpfs.duckdb_extension")
    return [str(prefix / "bin/duckdb"), "-unsigned", "-bail", "-cmd", f"load '{extension}'"]
