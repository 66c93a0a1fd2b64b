# SPDX-License-Identifier: Apache-2.0
"""The workloads of the comparison with Flink: their records, their result checks and targets."""
from typing import NamedTuple


class Workload(NamedTuple):
    title: str  # {live} stands for the live keys, which are counted in the generated records
    job: str  # the name of the file in jobs/, and of Flink's version
    topics: dict[str, str]  # for each topic, the kind of record that records.c generates
    records: int  # the number of records in all topics together, at scale 1
    keys: int  # the number of devices or customers
    totals: str  # a query whose result all engines must agree on, by column name
    hold_ms: int = 1  # how long the job keeps a key after a record
    drops_faults: bool = False  # a reading that is a fault does not keep its key
    lua_job: str | None = None  # the same job with Lua functions in place of expressions
    flink_file: str | None = None  # the SQLite file that Flink writes; such a job has no state
    rate_target: float | None = None  # the minimum of leat's rate / Flink's, with heap state
    lua_rate_target: float | None = None  # the same for `lua_job`
    cpu_target: float | None = None  # the maximum of leat's CPU time / Flink's, with heap state
    shards: int = 1  # the number of shards of leat's job


LUA_TARGET = 1.5  # the maximum CPU time of a job with Lua functions / with expressions
GROWTH_TARGET = 1.3  # the maximum CPU time per record at ten times the size / at the original size
BEFORE_TARGET = 0.95  # the minimum rate of this build / of the build given by --before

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

WORKLOADS = {
    "projection": Workload("projection", "projection", {"shop": "shop"}, 800_000, 100_000, ORDERS,
                           lua_job="projection_lua", flink_file="projection.db", rate_target=2.0),
    "join": Workload("interval join", "join", {"orders": "orders", "payments": "payments"},
                     1_000_000, 100_000, SUMS, hold_ms=60_000, rate_target=1.0),
    "windows-1k": Workload("windows, 1,000 keys", "windows", READINGS, 5_000_000, 1000, WINDOWS,
                           lua_job="windows_lua"),
    "windows-1m": Workload("windows, 1,000,000 keys", "windows", READINGS, 1_500_000, 1_000_000,
                           WINDOWS, lua_job="windows_lua", rate_target=1.2, lua_rate_target=1.0),
    "process": Workload("process with timers", "process", READINGS, 1_200_000, 100_000, SUMS,
                        cpu_target=1.0),
    "process-shards": Workload("process with timers, two shards", "process_shards",
                               {"readings": "readings-hashed"}, 1_200_000, 100_000, SUMS,
                               rate_target=1.0, shards=2),
    "sessions": Workload("session windows", "sessions", READINGS, 1_000_000, 100_000, SESSIONS,
                         cpu_target=1.0),
}

LARGE_RECORDS = 3_000_000
HOUR_MS = 3_600_000


class Growth(NamedTuple):
    """A job at two sizes of its live state, over the same number of records."""
    small: Workload
    large: Workload
    target: float  # the maximum CPU time per record of `large` / of `small`


def ten_times_the_keys(small: Workload, target: float) -> Growth:
    return Growth(small, small._replace(keys=10 * small.keys, rate_target=1.0), target)


JOIN = Workload("interval join of 60 s, {live} live orders", "join", PAYMENTS, LARGE_RECORDS,
                100_000, SUMS, hold_ms=60_000)
LARGE_STATE = {
    "large-join": Growth(JOIN, JOIN._replace(
        title="interval join of 600 s, {live} live orders", job="join_600s", hold_ms=600_000,
        rate_target=1.0), 1.4),
    "large-process": ten_times_the_keys(Workload(
        "process, {live} live keys", "process_1h", FLEET, LARGE_RECORDS, 100_000, SUMS,
        hold_ms=HOUR_MS), 1.7),
    "large-aggregate": ten_times_the_keys(Workload(
        "aggregate, {live} open groups", "windows_1h", FLEET, LARGE_RECORDS, 100_000, WINDOWS,
        hold_ms=HOUR_MS, drops_faults=True), 2.1),
}

# leat alone runs this workload, with these records and with ten times as many.
GROWTH = Workload("projection, random keys", "projection", {"shop": "shop-random"}, 200_000,
                  100_000, ORDERS)
