# SPDX-License-Identifier: Apache-2.0
"""The workloads of the comparison with Flink: their records, their result checks and targets."""
from typing import NamedTuple

SECOND_MS, MINUTE_MS, HOUR_MS, FOREVER_MS = 1000, 60_000, 3_600_000, 10**12


class Workload(NamedTuple):
    title: str  # {live} stands for the live keys, which are counted in the generated records
    job: str  # the name of the file in jobs/, and of Flink's version
    topics: dict[str, str]  # for each topic, the kind of record that records.c generates
    records: int  # the number of records in all topics together, at scale 1
    keys: int  # the number of devices or customers that records are drawn from
    totals: str  # a query whose result all engines must agree on, by column name
    hold_ms: int  # how long the job keeps a key after a record
    drops_faults: bool = False  # whether the job ignores the readings that are faults
    lua_job: str | None = None  # the same job with Lua functions in place of expressions
    flink_file: str | None = None  # the SQLite file that Flink writes; such a job has no state
    rate_target: float | None = None  # the minimum of leat's rate / Flink's, with heap state
    shards: int = 1  # the number of shards of leat's job


class TwoSizes(NamedTuple):
    """A job with ten times the live state in `large`, over the same number of records."""
    small: Workload
    large: Workload
    target: float  # the maximum CPU time per record of `large` / of `small`


LUA_TARGET = 1.5  # the maximum CPU time of a job with Lua functions / with expressions
GROWTH_TARGET = 1.3  # the maximum CPU time per record at ten times the size / at the original size
BEFORE_TARGET = 0.95  # the minimum rate of this build / of the build given by --before
EXTERNAL_TARGET = 0.6  # the minimum rate with --kafka / on the embedded broker

READINGS = {"readings": "readings"}
FLEET = {"readings": "fleet"}
PAYMENTS = {"orders": "orders", "payments": "payments"}
SUMS = "select sum(n) as n, sum(total) as total from results"
SESSIONS = "select count(*) as rows, sum(n) as n, sum(total) as total from results"
WINDOWS = """select count(*) as rows, sum(n) as n, sum(total) as total, sum(low) as low,
                    sum(high) as high from results"""
ORDERS = """select * from
    (select count(*) as orders, sum(status = 'paid') as paid, sum(total) as total,
            sum(ts % 1000003) as times, sum(substr(customer, 3)) as customers from orders),
    (select count(*) as lines, sum(line * qty) as quantities, sum(price) as prices,
            sum(substr(sku, 5)) as skus from lines)"""

JOIN = Workload("join of 60 s, {live} live orders", "join", PAYMENTS, 1_000_000, 100_000, SUMS,
                MINUTE_MS)
MINUTES = Workload("windows, {live} open groups", "windows", READINGS, 5_000_000, 1000, WINDOWS,
                   MINUTE_MS, drops_faults=True, lua_job="windows_lua")
PROCESS = Workload("process, {live} live keys", "process", READINGS, 1_200_000, 100_000, SUMS,
                   30 * SECOND_MS)

# A name has the number of live keys at scale 1.
WORKLOADS = {
    "projection-160k": Workload("projection, {live} orders", "projection", {"shop": "shop"},
                                800_000, 100_000, ORDERS, FOREVER_MS, lua_job="projection_lua",
                                flink_file="projection.db"),
    "join-60k": JOIN,
    "windows-1k": MINUTES,
    "windows-108k": MINUTES._replace(records=1_500_000, keys=1_000_000),
    "process-45k": PROCESS._replace(rate_target=1.0),
    "shards-45k": PROCESS._replace(title="process, two shards, {live} live keys", shards=2,
                                   job="process_shards", topics={"readings": "readings-hashed"}),
    "sessions-45k": Workload("sessions, {live} open groups", "sessions", READINGS, 1_000_000,
                             100_000, SESSIONS, 30 * SECOND_MS),
}


def two_sizes(workload: Workload, target: float, **large: object) -> TwoSizes:
    small = workload._replace(records=3_000_000)
    return TwoSizes(small, small._replace(rate_target=1.0, **large), target)


FLEET_HOUR = {"topics": FLEET, "keys": 100_000, "hold_ms": HOUR_MS}
LARGE_STATE = {
    "large-join": two_sizes(JOIN, 1.4, title="join of 600 s, {live} live orders", job="join_600s",
                            hold_ms=10 * MINUTE_MS),
    "large-process": two_sizes(PROCESS._replace(job="process_1h", **FLEET_HOUR), 1.7,
                               keys=1_000_000),
    "large-aggregate": two_sizes(
        MINUTES._replace(title="aggregate, {live} open groups", job="windows_1h", lua_job=None,
                         **FLEET_HOUR), 2.1, keys=1_000_000),
}

# leat alone runs this workload, with these records and with ten times as many.
GROWTH = Workload("projection, {live} random keys", "projection", {"shop": "shop-random"}, 200_000,
                  100_000, ORDERS, FOREVER_MS)
