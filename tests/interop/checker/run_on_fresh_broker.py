#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the checker against a new broker with an empty data directory.

    run_on_fresh_broker.py leat  [check.py options]  the binary in LEAT, or the newest built
    run_on_fresh_broker.py kafka [check.py options]  Apache Kafka; exits with 77 without Java
"""
import shutil
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.checker import check
from tests.support.kafka_test_cluster import ApacheKafka
from tests.support.server import binary, free_port

# The cleaner must compact logs during a short run. The session keeps Kafka's default length, so
# that a pause does not end it.
KAFKA_SETTINGS = {"log.cleaner.backoff.ms": 500, "broker.session.timeout.ms": 9000}


def leat(folder: str, *switches: str) -> tuple[str, list[str]]:
    address = f"127.0.0.1:{free_port()}"
    return address, ["env", f"LEAT_FAIL={','.join(switches)}", binary(), "serve",
                     str(Path(__file__).with_name("leat.lua")), "--data", f"{folder}/data",
                     "--kafka-listen", address, "--http-listen", "127.0.0.1:0"]


def main(words: list[str]) -> int:
    if not words or words[0] not in ("leat", "kafka"):
        print(__doc__)
        return 0 if words in (["-h"], ["--help"]) else 2
    if words[0] == "kafka":
        kafka = ApacheKafka(settings=KAFKA_SETTINGS)
        kafka.format()
        folder, address, command = str(kafka.folder), kafka.address, kafka.nodes[0].command
    else:
        folder = tempfile.mkdtemp(prefix="leat-checked-")
        address, command = leat(folder)
    code = 0
    try:
        code = check.main(["run", address, *words[1:], "--", *command])
    finally:
        if code == 1:
            print(f"the broker's data stays in {folder}", file=sys.stderr)
        else:
            shutil.rmtree(folder)
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
