# SPDX-License-Identifier: Apache-2.0
"""The command lines that run the client libraries of tests/install/downloads.py."""
import atexit
import functools
import shutil
import subprocess
import tempfile
from pathlib import Path

from tests.install import downloads
from tests.install.downloads import KAFKA_3, KAFKA_4

HERE = Path(__file__).resolve().parent
# These programs run for seconds, so startup time matters more than peak performance.
JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m"]


def python(driver: str) -> list[str]:
    packages = downloads.path("aiokafka") / "packages"
    program = downloads.path("python-clients") / "bin/python"
    return ["env", f"PYTHONPATH={packages}", str(program), "-B", str(HERE / "python" / driver)]


def debian_python(driver: str) -> list[str]:
    """Runs the driver with Debian's clients and codecs, which need no download."""
    return ["/usr/bin/python3", "-B", str(HERE / "python" / driver)]


def kcat(newest: bool) -> list[str]:
    return with_librdkafka(newest, debian_python("drive_kcat.py"))


def serializers(download: str, driver: str = "drive_serializers.py") -> list[str]:
    return [str(downloads.path(download) / "bin/python"), "-B", str(HERE / "python" / driver)]


def node(download: str, script: Path) -> list[str]:
    return ["env", f"NODE_PATH={downloads.path(download)}/node_modules", "node", str(script)]


def kafkajs() -> list[str]:
    return node("kafkajs", HERE / "node/driver.js")


def node_serializers(package: str) -> list[str]:
    return [*node("node-serializers", HERE / "node/serializers/driver.js"), package]


def newest_librdkafka() -> Path:
    """Returns the library that is bundled with the newest confluent-kafka."""
    library, = downloads.path("python-clients").glob("lib/*/*/confluent_kafka.libs/librdkafka*")
    return library


def with_librdkafka(newest: bool, command: list[str]) -> list[str]:
    """Runs a program that is linked with Debian's librdkafka, with that or with the newest."""
    return ["env", f"LD_PRELOAD={newest_librdkafka()}", *command] if newest else command


@functools.cache
def c_driver() -> str:
    directory = tempfile.mkdtemp(prefix="leat-driver-")
    atexit.register(shutil.rmtree, directory)
    subprocess.run(["cc", "-Wall", "-o", "driver", HERE / "c/driver.c", "-lrdkafka"],
                   cwd=directory, check=True)
    return f"{directory}/driver"


def c(newest: bool) -> list[str]:
    return with_librdkafka(newest, [c_driver()])


def node_rdkafka(newest: bool) -> list[str]:
    return with_librdkafka(newest, node("node-rdkafka", HERE / "node/rdkafka/driver.js"))


def go(driver: str) -> list[str]:
    return [str(downloads.path("go-clients") / driver)]


def go_confluent() -> list[str]:
    return [str(downloads.path("go-confluent") / "confluent")]


def java(release: str, main: str) -> list[str]:
    """Returns the command for `main`, which is a Kafka class or a program in java/."""
    directory = downloads.path({KAFKA_3: "java-clients-3", KAFKA_4: "java-clients-4"}[release])
    return ["java", *JVM, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
            "-cp", f"{directory}/lib/*:{directory}/classes", main]


def duckdb() -> list[str]:
    """Returns DuckDB's shell with the extension httpfs, or skips the case."""
    prefix = downloads.path_for_case("duckdb") / "env"
    extension, = prefix.glob("duckdb/extensions/*/*/httpfs.duckdb_extension")
    return [str(prefix / "bin/duckdb"), "-unsigned", "-bail", "-cmd", f"load '{extension}'"]
