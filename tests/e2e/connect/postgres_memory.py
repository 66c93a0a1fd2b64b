#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a PostgreSQL snapshot and transaction of LEAT_MB MB each need far less memory.

Requires a build without sanitizers.
"""
import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_outbox_fixture import RelayTest
from tests.support.server import main

MB = int(os.environ.get("LEAT_MB", "300"))


class Memory(RelayTest):
    def test_large_transactions(self) -> None:
        rows = MB * 10
        self.insert(1, rows, pad=100_000)
        self.define().start().wait_job("relay", lambda j: j["records_out"] == rows, 600)
        self.insert(rows + 1, 2 * rows, pad=100_000)
        self.server.wait_job("relay", lambda j: j["records_out"] == 2 * rows, 600)
        status = Path(f"/proc/{self.server.process.pid}/status").read_text()
        peak_mb = int(status.split("VmHWM:")[1].split()[0]) * 1024 // 10**6
        print(f"twice {MB} MB with at most {peak_mb} MB of memory")
        self.assertLess(peak_mb, 100)
        self.expect(*range(1, 2 * rows + 1))


if __name__ == "__main__":
    main()
