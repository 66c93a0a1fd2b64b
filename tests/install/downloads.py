# SPDX-License-Identifier: Apache-2.0
"""The table of everything that tests and benchmarks download, and a cache of it.

Each download is created once in build/downloads/NAME, or below $LEAT_DOWNLOADS, and recreated when
its recipe or one of its source files changes. It is complete afterwards: programs are compiled, so
no test runs pip, npm, Maven or Go.

ctest sets LEAT_NEEDS to the names that a test declares with NEEDS (cmake/tests.cmake). Such a test
can only look those up, and tests/install/fetch must have fetched them. A script that runs outside
ctest fetches what it lacks.
"""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
import unittest
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CACHE = Path(os.environ.get("LEAT_DOWNLOADS", ROOT / "build/downloads")).resolve()
PYTHON_VERSION = (ROOT / ".python-version").read_text().strip()
KAFKA_3, KAFKA_4 = "3.9.2", "4.4.0"
SKIPPED = 77


@dataclass(frozen=True)
class Download:
    recipe: str  # a shell script that fills the current directory; $1... are the sources
    sources: tuple[str, ...] = ()  # files and directories, relative to tests/
    tools: tuple[str, ...] = ()  # programs without which the download is unavailable
    after: tuple[str, ...] = ()  # downloads that the recipe uses


# Installing pip into each virtual environment would take longer than installing most packages.
VENV = '"$PYTHON" -m venv --without-pip .'
PIP = "../pip/bin/pip --python bin/python --disable-pip-version-check"
INSTALL = f'{PIP} install --only-binary :all: --requirement "$1"'


def pypi(requirements: str, then: str = "") -> Download:
    return Download(f"{VENV}; {INSTALL} {then}", (requirements,), after=("pip",))


def npm(directory: str, install: str = "npm install --ignore-scripts") -> Download:
    return Download(f'cp "$1" .; {install} --no-audit --no-fund',
                    (f"interop/clients/{directory}/package.json",), ("node", "npm"))


def go(variables: str, *sources: str) -> Download:
    """Builds without optimisation, because compiling takes longer than the scenarios do."""
    return Download(f'{variables} go build -C "$1" -buildvcs=false "-gcflags=all=-N -l" '
                    '-o "$PWD" ./...', sources, ("go",))


def maven(directory: str, *sources: str) -> Download:
    """Leaves the dependencies in target/lib, and the project's classes in target/classes."""
    return Download('cp -r "$@" .; mvn --batch-mode --quiet package',
                    tuple(f"{directory}/{name}" for name in ("pom.xml", *sources)), ("java", "mvn"))


def java_clients(release: str) -> Download:
    return Download(
        f'cp "$1/pom.xml" .; mvn --batch-mode --quiet -Dkafka.version={release} '
        "validate dependency:copy-dependencies "
        "-DoutputDirectory=lib -DincludeScope=runtime -DexcludeArtifactIds=slf4j-reload4j; "
        'javac --release 25 -proc:none -cp "lib/*" -d classes '
        '"$1/Driver.java" "$1/WindowedCount.java"'
        + (' "$1/Messages.java"' if release == KAFKA_4 else ""),
        ("interop/clients/java",), ("java", "javac", "mvn"))


def conda(packages: str, *sources: str) -> Download:
    return Download('micromamba create --yes --prefix "$PWD/env" --override-channels '
                    f"--channel conda-forge {packages}", sources, ("micromamba",))


DOWNLOADS = {
    # The environment of all tests. It needs no network, and finds the libraries if they exist.
    "python": Download(
        f'{VENV}; cp "$1" lib/python*/site-packages; '
        'libraries=$(pkg-config --variable=libdir sqlite3); ln -s "$libraries/libsqlite3.so" lib',
        ("install/sitecustomize.py",)),
    "libraries": Download(
        '../pip/bin/pip --disable-pip-version-check install --only-binary :all: --target . '
        '--requirement "$1"', ("install/libraries.txt",), after=("python", "pip")),
    "pip": Download('"$PYTHON" -m venv .'),
    "linters": pypi("tools/linters.txt"),
    "python-clients": pypi("interop/clients/clients.txt"),
    # A directory for PYTHONPATH. lz4 has no wheel for this Python, but compiles in seconds.
    "aiokafka": pypi("interop/clients/python/requirements.txt",
                     "--no-binary lz4 --no-deps --target packages"),
    "serializers": pypi("interop/clients/serializers.txt"),
    # This older client has wheels only for an older Python, such as Debian's.
    "serializers-2.11": Download(f"PYTHON=/usr/bin/python3; {VENV}; {INSTALL}",
                                 ("interop/clients/serializers-2.11.txt",), after=("pip",)),
    "serializers-protobuf": pypi("interop/clients/serializers-protobuf.txt"),
    "pandas": pypi("interop/clients/dataframes.txt"),
    "sqlite-tools": pypi("interop/clients/sqlite_tools.txt"),
    "webhooks": pypi("interop/clients/webhooks.txt"),
    "openapi": pypi("interop/conformance/openapi.txt"),
    "json-schema-suite": pypi(
        "interop/conformance/json_schema_suite.txt",
        f"; {PIP} download --no-deps --no-binary :all: --no-build-isolation jsonschema==4.17.3"),
    # openapi-typescript calls the compiler API of TypeScript 5, and accepts no later release.
    "typescript": npm("node/typescript"),
    "kafkajs": npm("node"),
    "node-serializers": npm("node/serializers"),
    # Compiles only the binding, against Debian's librdkafka and the installed Node's headers.
    "node-rdkafka": npm("node/rdkafka", 'node=$(realpath "$(command -v node)"); BUILD_LIBRDKAFKA=0 '
                        'npm_config_nodedir="${node%/bin/*}" CXXFLAGS=-O0 npm install'),
    "go-clients": go("CGO_ENABLED=0", "interop/clients/go"),
    "go-confluent": go("", "interop/clients/go-confluent", "interop/clients/go/steps"),
    "java-clients-3": java_clients(KAFKA_3),
    "java-clients-4": java_clients(KAFKA_4),
    "kafka": maven("bench/kafka", "src"),
    "flink": maven("bench/flink", "src"),
    "debezium": maven("interop/debezium/java", "src"),
    "avro": maven("interop/conformance/avro", "java"),
    "duckdb": conda('--file "$1"', "interop/clients/duckdb.txt"),
    "postgres": conda("postgresql"),  # the newest release at the time of the download
    # Installing Debian's package would start a Prometheus server.
    "promtool": Download(
        'mkdir bin; if command -v promtool; then cp "$(command -v promtool)" bin; exit; fi; '
        "apt-get download prometheus; dpkg-deb --fsys-tarfile prometheus_*.deb | "
        "tar -x --strip-components 2 ./usr/bin/promtool; rm prometheus_*.deb"),
}


class DownloadError(Exception):
    pass


def missing_tool(name: str) -> str | None:
    """Returns a message if the machine lacks a program that the download needs."""
    missing = [tool for tool in DOWNLOADS[name].tools if not shutil.which(tool)]
    return f"{name} needs {' and '.join(missing)}, which this machine lacks" if missing else None


def digest(name: str) -> str:
    """Hashes the download's inputs, and its location, which virtual environments store."""
    download = DOWNLOADS[name]
    result = hashlib.sha256(f"{CACHE}\n{PYTHON_VERSION}\n{download.recipe}".encode())
    for source in (ROOT / "tests" / source for source in download.sources):
        for file in sorted(source.rglob("*")) if source.is_dir() else [source]:
            if file.is_file():
                result.update(file.name.encode() + file.read_bytes())
    return result.hexdigest()


def is_current(name: str) -> bool:
    stamp = CACHE / name / "digest"
    return stamp.exists() and stamp.read_text() == digest(name)


def fetch(name: str) -> None:
    """Creates the download unless it is current. Concurrent callers wait for the first."""
    if is_current(name):
        return
    if sys.version_info < tuple(map(int, PYTHON_VERSION.split("."))):
        raise DownloadError(f"cannot fetch {name}: {sys.executable} is older than {PYTHON_VERSION}")
    download, directory = DOWNLOADS[name], CACHE / name
    for other in download.after:
        fetch(other)
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if is_current(name):
            return
        print(f"fetching {name} into {directory}", file=sys.stderr, flush=True)
        inputs = digest(name)
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()
        sources = [ROOT / "tests" / source for source in download.sources]
        done = subprocess.run(["sh", "-ec", download.recipe, name, *sources], cwd=directory,
                              env=os.environ | {"PYTHON": os.path.realpath(sys.executable)},
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, errors="replace")
        if done.returncode != 0:
            shutil.rmtree(directory)
            output = "".join(f"\n    {line}" for line in done.stdout.splitlines()[-30:])
            raise DownloadError(f"cannot fetch {name} (exit code {done.returncode}):{output}\n"
                                f"fix the cause, then run: tests/install/fetch {name}")
        (directory / "digest").write_text(inputs)


def why_not(name: str) -> str | None:
    """Returns the reason why the download cannot be used, or None. Only fetches outside ctest."""
    declared = os.environ.get("LEAT_NEEDS")
    if declared is not None and name not in declared.split(","):
        return f"this test uses the download {name}; add NEEDS {name} to it in CMakeLists.txt"
    if reason := missing_tool(name):
        return reason
    if declared is not None and not is_current(name):
        return f"the download {name} is missing or outdated; run: tests/install/fetch {name}"
    try:
        fetch(name)
    except DownloadError as error:
        return str(error)
    return None


def path(name: str) -> Path:
    """Returns the download's directory, or exits: as skipped if the machine lacks a tool."""
    reason = why_not(name)
    if reason and reason == missing_tool(name):
        print(f"skipped: {reason}", file=sys.stderr)
        sys.exit(SKIPPED)
    if reason:
        sys.exit(reason)
    return CACHE / name


def path_for_case(name: str) -> Path:
    """Returns the same as `path`, but a missing tool only skips the running unittest case."""
    if reason := missing_tool(name):
        raise unittest.SkipTest(reason)
    return path(name)
