#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the checker itself: it must report each bug that a test build of leat can enable.

Each bug gets its own server, and histories are recorded until one has the expected anomalies. Exit
codes: 0 all were caught, 1 one was missed, 2 usage error.
"""
import argparse
import json
import os
import shlex
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.checker import run_on_fresh_broker
from tests.support.disk import Disk, no_disk_here
from tests.support.runner import log

# With its switch ignored, every bug is the same correct server, so each adds just one history.
HISTORIES_MAX = 1 if os.environ.get("LEAT_FAIL_IGNORE") else 5


class Bug(NamedTuple):
    expected: str  # the ids of the anomalies that the checker must report, such as "C1 C3"
    faults: str  # the faults needed to expose the bug
    what: str


# The injected bugs, by the name that enables each one in the variable LEAT_FAIL.
BUGS = {
    "nosync": Bug("C1", "power", "records are acknowledged without a sync"),
    "recovery_drops_segment": Bug("C1 C3 C12", "kill", "recovery cuts valid batches"),
    "dedupe_off": Bug("C4", "none", "a repeated batch is appended again"),
    "replay_no_producers": Bug("C4", "kill", "recovery forgets the last batches of producers"),
    "fetch_lists_no_aborts": Bug("C5", "none", "a fetch names no aborted transactions"),
    "snapshot_no_aborted": Bug("C5", "stop", "a restart forgets the aborted transactions"),
    "lso_is_hw": Bug("C6", "none", "read_committed reads above the last stable offset"),
    "marker_left_out": Bug("C8", "none", "a partition of a transaction gets no marker"),
    "fetch_skips": Bug("C11", "none", "a fetch now and then starts one offset late"),
    "duplicate_at_zero": Bug("C13", "none", "a repeated batch is acknowledged at offset 0"),
    "fetch_flips_bit": Bug("C14", "none", "a fetch now and then has a flipped bit"),
    "offsets_not_replayed": Bug("C16", "kill", "a restart forgets the offsets of groups"),
    "unknown_offset_zero": Bug("C16", "none", "a group without an offset is told 0"),
    "txn_no_fencing": Bug("C17", "none", "the coordinator does not check epochs"),
    "time_lookup_late": Bug("C18", "none", "a lookup by time passes over 50 ms of records"),
    "txn_no_timeout": Bug("C19", "none", "an abandoned transaction stays open"),
    "clean_maps_aborted": Bug("C20", "none", "an aborted record replaces a committed one"),
}


def anomalies(switch: str, seed: int) -> list[str]:
    """Runs the checker once with the bug enabled, and returns the ids of the anomalies found."""
    faults = BUGS[switch].faults
    with ExitStack() as stack:
        out = folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="leat-planted-"))
        options = ["--json", "--operations", "2000", "--each", "1", "--patience", "10",
                   "--faults", faults, "--seed", str(seed), "--out", out]
        if faults == "power":
            disk = stack.enter_context(Disk("ext4", 400))
            folder = disk.mount
            options += ["--cut", " && ".join(map(shlex.join, disk.cut_commands()))]
        address, command = run_on_fresh_broker.leat(folder, switch)
        done = subprocess.run([sys.executable, Path(__file__).with_name("check.py"), "run", address,
                               *options, "--", *command], stdout=subprocess.PIPE, text=True)
    return list(json.loads(done.stdout)["anomalies"]) if done.stdout else []


def is_caught(switch: str) -> bool:
    bug, began = BUGS[switch], time.monotonic()
    for seed in range(1, HISTORIES_MAX + 1):
        found = anomalies(switch, seed)
        if caught := set(bug.expected.split()) <= set(found):
            break
    print(f"{'caught' if caught else 'MISSED'} {switch} ({bug.what}): expected {bug.expected}, "
          f"history {seed} has {' '.join(found) or 'none'}; {time.monotonic() - began:.0f} s",
          flush=True)
    return caught


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bugs", nargs="*", metavar="BUG", help=f"{', '.join(BUGS)} (all)")
    caught = []
    for switch in parser.parse_args().bugs or BUGS:
        if switch not in BUGS:
            parser.error(f"there is no bug {switch}")
        if BUGS[switch].faults == "power" and (why := no_disk_here()):
            print(f"skipped {switch}: {why}")
            log("skipped", switch)
        else:
            caught.append(is_caught(switch))
    print(f"{sum(caught)} of {len(caught)} planted bugs were caught with the anomalies expected")
    return 0 if all(caught) else 1


if __name__ == "__main__":
    sys.exit(main())
