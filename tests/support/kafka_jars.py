# SPDX-License-Identifier: Apache-2.0
"""The locations in the download `kafka`: Apache Kafka's jars, and the benchmark programs."""

from tests.install import downloads

SOURCE = downloads.ROOT / "tests/bench/kafka"
BUILT = downloads.CACHE / "kafka"
JARS, CLASSES = BUILT / "target/lib/*", BUILT / "target/classes"
LOGGING = f"-Dlog4j2.configurationFile={SOURCE}/log4j2.properties"


def why_not() -> str | None:
    """Returns the reason why Kafka cannot run here, or None. It may fetch the jars."""
    return downloads.why_not("kafka")
