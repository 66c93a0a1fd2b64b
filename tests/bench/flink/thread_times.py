# SPDX-License-Identifier: Apache-2.0
"""Samples the CPU time of a process's threads, and calculates from it the rate on more cores."""

import ctypes
import os
import re
import select
import time
from collections import Counter
from contextlib import suppress
from itertools import groupby, pairwise
from statistics import median
from typing import NamedTuple

from table import Table, figure

SAMPLE_S = 0.02  # a thread's last sample is at most this long before its end
WORKERS = {"job-worker"}  # the threads whose number grows with that of the cores
CORES = (8, 16)
UNSEEN = "unseen"  # the CPU time that the process used and the samples missed
IDLE_SHARE = 0.15  # a process that uses less of one core is idle
SHOWN_SHARE = 0.01  # names with less of the CPU time are printed together


class Thread(NamedTuple):
    name: str  # without digits, so that the threads of a kind have the same name
    seconds: float


class Samples(NamedTuple):
    threads: list[Thread]
    pauses: list[float]  # the seconds of each stretch in which the process was idle


def find_pauses(timeline: list[tuple[float, float]]) -> list[float]:
    """Joins the idle intervals between samples, each of which has the clock and the CPU time."""
    steps = [(b[0] - a[0], b[1] - a[1]) for a, b in pairwise(timeline)]
    stretches = groupby(steps, key=lambda step: step[1] < IDLE_SHARE * step[0])
    return [sum(seconds for seconds, _ in some) for is_idle, some in stretches if is_idle]


def sample_until_exit(pid: int) -> Samples:
    """Samples a child process, and returns as soon as it has exited, without reaping it."""
    timeline = []
    threads: dict[str, Thread] = {}
    files: dict[str, list[int]] = {}
    exited = ctypes.CDLL(None).pidfd_open(pid, 0)  # not every build of Python has os.pidfd_open
    assert exited >= 0
    while not select.select([exited], [], [], SAMPLE_S)[0]:
        for tid in os.listdir(f"/proc/{pid}/task"):
            with suppress(FileNotFoundError, ProcessLookupError):  # the thread has just ended
                fds = files.setdefault(tid, [])
                for file in ("schedstat", "comm")[len(fds) :]:
                    fds.append(os.open(f"/proc/{pid}/task/{tid}/{file}", os.O_RDONLY))
                seconds = int(os.pread(fds[0], 64, 0).split()[0]) / 1e9
                if tid not in threads or seconds > threads[tid].seconds:
                    name = "main" if tid == str(pid) else os.pread(fds[1], 64, 0).decode()
                    threads[tid] = Thread(name, seconds)
        timeline.append((time.monotonic(), sum(t.seconds for t in threads.values())))
    for fd in exited, *(fd for fds in files.values() for fd in fds):
        os.close(fd)
    named = [Thread(re.sub(r"-?\d+|\n", "", t.name), t.seconds) for t in threads.values()]
    return Samples(named, find_pauses(timeline))


def with_unseen(threads: list[Thread], cpu_seconds: float) -> list[Thread]:
    return [*threads, Thread(UNSEEN, max(cpu_seconds - sum(t.seconds for t in threads), 0))]


def by_name(threads: list[Thread]) -> Counter[str]:
    seconds: Counter[str] = Counter()
    for thread in threads:
        seconds[thread.name] += thread.seconds
    return seconds


def busiest_serial_seconds(threads: list[Thread]) -> float:
    return max((t.seconds for t in threads if t.name not in {*WORKERS, UNSEEN}), default=0)


def calculated_seconds(threads: list[Thread], cores: int) -> float:
    """Returns the length of a run whose threads never wait, and whose workers share their work."""
    return max(busiest_serial_seconds(threads), sum(t.seconds for t in threads) / cores)


def thread_row(table: Table, title: str, records: int, runs: list[list[Thread]]) -> None:
    """Adds a row for the busiest thread that is no worker, with all names in its note."""
    scale = 1e9 / records
    nanos = [{name: s * scale for name, s in by_name(run).most_common()} for run in runs]
    medians = Counter({name: median(run.get(name, 0) for run in nanos) for name in nanos[0]})
    shown = [(name, x) for name, x in medians.most_common() if x >= SHOWN_SHARE * medians.total()]
    rest = medians.total() - sum(x for _, x in shown)
    table.row(
        f"{title}, busiest thread's CPU",
        "ns",
        [busiest_serial_seconds(run) * scale for run in runs],
        note=", ".join(f"{name} {x:.0f}" for name, x in [*shown, ("others", rest)]),
        threads=nanos,
    )


def calculated_rates(records: int, runs: list[list[Thread]]) -> dict[int, list[float]]:
    """Returns each run's calculated rate for this machine's number of cores, and for CORES."""
    return {
        cores: [records / calculated_seconds(run, cores) for run in runs]
        for cores in (len(os.sched_getaffinity(0)), *CORES)
    }


def calculated_row(
    table: Table, title: str, rates: dict[int, list[float]], measured: list[float]
) -> None:
    """Adds a row for the most cores beside the measured rate, with the other counts in its note."""
    most = max(CORES)
    others = [f"{figure(median(x))} on {cores}" for cores, x in rates.items() if cores != most]
    table.row(
        f"{title}, calculated for {most} cores / measured",
        "records/s",
        rates[most],
        measured,
        note="a calculation; " + ", ".join(others),
        calculated=rates,
    )
