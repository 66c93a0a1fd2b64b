# SPDX-License-Identifier: Apache-2.0
"""Writes the golden frames that tests/unit/wire/test_golden.c reads."""
import subprocess

from tests.interop.clients import client_commands
from tests.support.kafka_fault_proxy import api_of
from tests.support.kafka_wire_codec import Codec
from tests.support.server import ROOT

SENT, WRITTEN = ROOT / "tests/golden/wire/clients.txt", ROOT / "tests/golden/wire/java.txt"
BYTES_MAX = 400


def record(runs: list[tuple[str, list[bytes]]]) -> None:
    """Records requests, given per client name. Frames that are already recorded are kept."""
    names = {(api.key, version): api.name for api in Codec().apis.values()
             for version in range(api.messages["request"].low, api.messages["request"].high + 1)}
    requests = [(client, request) for client, sent in runs for request in sent]
    # For each API version, keep the longest request that fits in BYTES_MAX, because that request
    # sets the most fields. The sort puts it last.
    requests.sort(key=lambda r: len(r[1]) if len(r[1]) <= BYTES_MAX else -len(r[1]))
    kept = {}
    for client, request in requests:
        key, version = api_of(request)
        # Skip API versions that leat does not support, such as a client's first ApiVersions
        # attempt.
        if (key, version) in names:
            kept[names[key, version], version, client] = request.hex()
    for line in SENT.read_text().splitlines() if SENT.exists() else []:
        if not line.startswith("#"):
            name, number, client, data = line.split()
            kept[name, int(number), client] = data
    SENT.write_text(
        "# Whole requests as real clients sent them to leat: API, version, client, bytes in hex.\n"
        "# `tests/interop/clients/run --record` adds those that are missing.\n"
        + "".join(f"{name} {version} {client} {data}\n"
                  for (name, version, client), data in sorted(kept.items())))

    wanted = [f"{name}:{key}:{version}" for (key, version), name in sorted(names.items())]
    WRITTEN.write_text(
        f"# Written by the message classes of Apache Kafka {client_commands.KAFKA_4}, "
        "sent by no client.\n"
        "# The format is that of messages.txt. `tests/interop/clients/run --record` rewrites this"
        " file.\n"
        + subprocess.check_output([*client_commands.java(client_commands.KAFKA_4, "Messages"),
                                   *wanted], text=True))
