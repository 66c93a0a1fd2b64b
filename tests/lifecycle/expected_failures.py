# SPDX-License-Identifier: Apache-2.0
"""Faults of leat whose fix is planned. A life that meets one ends there, and does not fail.

Each entry is a regular expression for the first line of the failure, and what is wrong. Delete it
with the fix.
"""

# Without a state log, the only copy of a job's database is the one that is lost.
ONE_COPY = r"^\w+ on (single|shards|kafka), "
LOST = ONE_COPY + r"\[LostDatabase\(job='(%s)'\)\]: "

EXPECTED: list[tuple[str, str]] = [
    (
        LOST % "relay|scanners" + r"owed: topic \S+ repeats",
        "a job that has lost its database publishes the undeleted rows of an outbox again",
    ),
    (
        ONE_COPY + r"\[(LostDatabase|Restore)\(job='(scanners|all)'\)\]: progress: after \d+ s, "
        r"query scanners/gates",
        "a table that lacks the deleted rows of an outbox is not reported as incomplete",
    ),
    (
        r"\[Restore\(job='all'\)\]: owed: webhook /orders\[o\d+\] repeats .*'Expired'",
        "a deadline that fires again after a restore gives its event's delivery another id",
    ),
    (
        r"^shop on (kafka, \[(Restore|LostDatabase)|replicate, \[RestoreReplicas)"
        r"\(job='(all|orders|billing)'\)\]: owed: ",
        "on an external cluster, a recovering job takes the last records of a shared topic for its "
        "own, so the matching fails and a saga's commands are sent again",
    ),
    (
        r"^depot .*\[Restore\w*\(job='(all|relay)'\)\]: owed: webhook /parcels\S+ repeats",
        "a restored job publishes the undeleted rows of an outbox again, and the next job "
        "processes them twice",
    ),
]
