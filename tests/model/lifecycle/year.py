#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A simulated year: with constant live data, a service costs no more than in week 8 (law 8).

    start a week later ─► traffic ─► bad records ─► a switch or a reload ─► check ─► stop ─► measure

Without LEAT_LONG the year has 12 light weeks. The contents of the tables are compared. With
--costs, a second server lives its first 8 weeks beside the last 8, and gets its rounds in turn, so
that the load of the machine affects the CPU time of both alike.
"""

import argparse
import os
import re
import sqlite3
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.model.lifecycle import plans, table_sizes
from tests.model.lifecycle.changes import Reload, Switch
from tests.model.lifecycle.clients import Kafka, committed
from tests.model.lifecycle.events import InvalidReview, RejectedDelivery, Undecodable
from tests.model.lifecycle.expected_failures import EXPECTED_GROWTH
from tests.model.lifecycle.hostings import Hosting
from tests.model.lifecycle.life import Life, Load
from tests.model.lifecycle.machines import DAY_S, Machine, Site, Unavailable
from tests.model.lifecycle.oracle import Violation
from tests.model.lifecycle.steady_services import SERVICES
from tests.model.lifecycle.table_sizes import BOUNDS, Part, Size
from tests.support import runner

RATIO_MAX, BASE_WEEK = 1.2, 8
CYCLE = 4  # the weeks after which the operator's actions repeat
RETENTION_S = 10 * DAY_S
OFFSET_OUT_OF_RANGE = 1
SLACK = Size(rows=2, bytes=256)  # for tables so small that one row exceeds the ratio
ROWS_PER_ACTION, INDEX_BYTES_PER_EVENT = 3, 6
POSITIONS_PER_WEEK = 4  # two for the start, one for a full hour, and one for an action
OLD_COMMITS_MAX = 1024  # the commit log is trimmed once in some hundred commits
WATERMARK_NUMBERS = Size(8, 512)  # stored once one input has been ahead of another, in any week
TIMELINES_BYTES = 113 * 24  # the most that a row of _leat_sink_progress gains with restarts


class ExpiringTopics(Hosting):
    """One server, whose topics are compacted or have a retention."""

    size = 0

    def __init__(self, index: int, compacted: tuple, site: Site, folder: Path, stack: ExitStack):
        super().__init__(site, folder, stack)
        self.nodes.append(Machine(site, index, folder, stack))
        self.size, self.compacted = 1, compacted

    def node_settings(self, m: Machine, topics: dict) -> dict:
        for name, topic in topics.items():
            topic |= (
                {"compact": True} if name in self.compacted else {"retention": f"{RETENTION_S}s"}
            )
        broker = {"log.retention.check.interval.ms": 200, "log.roll.hours": 24}
        return super().node_settings(m, topics) | {"broker": broker}


class Subscriber(Kafka):
    """Reads each record once, and remembers it beyond the topic's retention."""

    def __init__(self, brokers: list[Machine]):
        super().__init__(brokers)
        self.seen: dict[tuple[str, int], list] = defaultdict(list)

    def records(self, topic: str, partitions: int) -> list:
        for p in range(partitions):
            seen = self.seen[topic, p]
            offset = seen[-1].offset + 1 if seen else 0
            seen += self.call(lambda c: list(committed(c, topic, p, offset)))
        return [r for p in range(partitions) for r in self.seen[topic, p]]


class CountedLoad(Load):
    """Sends only what the caller has generated, so that every week has the same traffic."""

    def run(self):
        pass

    def check_done(self):
        while self.service.unsent:
            self.service.unsent[0]()
            self.service.unsent.popleft()


class InvalidReviewOfOak(InvalidReview):
    product = "oak"

    def prepare(self, life):
        pass


class Year(Life):
    def __init__(self, site: Site, service, index: int, stack: ExitStack, options):
        folder = Path(stack.enter_context(TemporaryDirectory(prefix="leat-year-")))
        hosting = partial(ExpiringTopics, index, service.compacted)
        super().__init__(
            site, plans.Plan(options.seed, service, hosting, []), folder, stack, options
        )
        self.is_short_of_memory, self.machine = False, self.hosting.nodes[0]
        self.load, self.clients.consumer = CountedLoad(self.service), Subscriber([self.machine])
        self.week, self.filled = 0, set()
        self.actions: Counter[str] = Counter()  # of the operator since BASE_WEEK, by job
        self.events: dict[str, int] = {}  # their number, for each job with entities
        # These are indexed by the week.
        self.ends: dict[int, Counter] = {}
        self.sizes: dict[int, dict[Part, Size]] = {}
        self.costs: dict[int, dict[str, float]] = defaultdict(dict)

    def traffic(self, rounds: int):
        for _ in range(rounds):
            self.service.round += 1
            self.service.next_inputs()
            self.wait("progress", self.load.check_done)

    def problems(self, m: Machine) -> list[dict]:
        intended = ("late-records", "gates")
        return [p for p in super().problems(m) if (p["code"], p["job"]) != intended]

    def proc(self, file: str, field: str) -> int:
        text = Path(f"/proc/{self.machine.process.pid}/{file}").read_text()
        return int(re.search(rf"{field}:\s*(\d+)", text)[1])

    def cpu_s(self) -> float:
        return time.clock_gettime(~self.machine.process.pid << 3 | 2)  # as clock_getcpuclockid

    def shut_down(self):
        self.clients.close()
        self.clients.producer.open.clear()
        self.clients.consumer.open.clear()
        self.machine.process.terminate()
        if code := self.machine.process.wait(self.limit_s):
            raise Violation("alive", f"the server stops with the exit code {code}")
        self.machine.kill()

    def check_running(self):
        jobs = self.clients.status(self.machine)["jobs"]
        if [job["state"] for job in jobs] != ["running"] * len(self.service.jobs):
            raise Unavailable(f"not all jobs run: {[(job['job'], job['state']) for job in jobs]}")

    def check_at_rest(self):
        """Checks that the work in the background is done, so that its speed changes no count."""
        for (topic, p), end in self.ends.get(self.week - 2, {}).items():
            got = self.clients.consumer.call(lambda c: c.fetch(topic, p, end - 1, max_wait_ms=0))
            if topic not in self.service.compacted and got.error != OFFSET_OUT_OF_RANGE:
                raise Unavailable(f"{topic} keeps records beyond its retention")
        if parts := list(map(str, table_sizes.unfinished(self.machine.data))):
            raise Unavailable(f"a backlog remains in {parts}")

    def begin_week(self):
        m, service = self.machine, self.service
        self.week, self.active = self.week + 1, []
        self.note(f"week {self.week}")
        m.age_s = service.age_s = self.clients.producer.clock_offset_s = self.week * 7 * DAY_S
        m.set_clock(0)
        (m.data / "clock").unlink()  # or the server would doubt its clock, and let nothing expire
        self.hosting.start(m)
        self.wait("progress", self.check_running)
        self.costs[self.week]["start-up reads"] = self.proc("io", "rchar")
        service.derive()
        service.begin_week()

    def happen(self, event, rounds: int = 0):
        event.prepare(self)
        event.begin(self)
        self.traffic(rounds)
        self.wait("progress", self.load.check_done)
        event.end(self)
        self.outages.clear()
        self.actions[event.job] += self.week > BASE_WEEK

    def end_week(self):
        service, data, costs = self.service, self.machine.data, self.costs[self.week]
        self.happen(Undecodable(), rounds=1)
        if service.webhook:
            self.happen(RejectedDelivery(), rounds=3)
        if service.name == "shop":
            self.happen(InvalidReviewOfOak(("edit", "skip")[self.week % 2]))
        if self.week % CYCLE == 1 and service.switched:
            self.happen(Switch(service.switched))
        if self.week % CYCLE == 2:
            self.happen(Reload(service.reloaded))
        self.check_outputs()
        if self.week == self.options.weeks or (self.options.costs and self.week % CYCLE == 0):
            self.check_all()
        for job in (j.name for j in service.jobs if "entity" in j.features):
            read = partial(self.clients.consumer.records, f"{job}.events", 1)
            self.events[job] = len(self.wait("progress", read))
        self.wait("progress", self.check_at_rest)
        costs["memory"] = self.proc("status", "RssAnon") * 1024
        self.filled.update(table_sizes.briefly_filled(data))
        self.shut_down()
        service.end_week()
        self.ends[self.week] = self.clients.producer.acknowledged.copy()
        costs["job files"] = sum(f.stat().st_size for f in data.glob("jobs/**/*")
                                 if f.is_file() and not f.is_symlink())
        self.sizes[self.week] = sizes = table_sizes.measure(data)
        self.filled.update(part for part, size in sizes.items() if size.rows)
        exempt = sum(size.stored for part, size in sizes.items() if self.exemption(part))
        costs["job files, less the exempt"] = costs["job files"] - exempt

    # --- the verdict ---

    def exemption(self, part: Part) -> str | None:
        """Returns why the ratio does not apply to a part."""
        if part.table == "_leat_commits" or part.kind in ("commits", "silence"):
            return "a day of commits"  # whose number depends on the machine's speed
        if part.bound == "actions" or part.kind in ("code", "rules", "reloads"):
            return "actions"
        if part.kind == "event index":
            return "events"
        # A rebuild frees pages in proportion to its input, and less than 8 MiB are not returned.
        grows_with_input = part.kind in ("position", "deadlines", "free pages")
        if grows_with_input and part.job in self.service.replays_events:
            return "rebuilds"
        if part.kind == "position" and part.job in self.service.only_compacted:
            return "replays"
        if part.table == "_leat_parked" and part.job in self.service.keeps_skipped:
            return "skipped records"
        return None

    def base(self, part: Part) -> Size:
        weeks = range(BASE_WEEK, BASE_WEEK - CYCLE, -1)
        return Size(*map(max, *(self.sizes[week].get(part, Size()) for week in weeks)))

    def is_within_bound(self, part: Part, size: Size) -> bool:
        base, slack = self.base(part), SLACK
        if self.exemption(part) == "actions":
            return size.rows <= base.rows + ROWS_PER_ACTION * self.actions[part.job]
        if self.exemption(part) == "events":
            return size.bytes <= INDEX_BYTES_PER_EVENT * self.events[part.job]
        if self.exemption(part) == "replays":
            return size.rows <= base.rows + POSITIONS_PER_WEEK * (self.week - BASE_WEEK)
        if self.exemption(part) == "skipped records":
            return size.rows <= base.rows + self.week - BASE_WEEK
        if self.exemption(part):
            return True
        if part.bound == "backlog":
            return size.rows == 0
        if part.file == "spool" and part.bound == "data":  # with the deletions of two weeks
            return size.rows <= base.rows + 2 * self.options.rounds
        if part.table == "_leat_numbers":
            slack = WATERMARK_NUMBERS
        if part.table == "_leat_sink_progress":
            slack = Size(0, TIMELINES_BYTES * base.rows)
        if part.declaration == "_leat_state_*" and part.job in self.events:
            slack = Size(0, 32 * INDEX_BYTES_PER_EVENT * base.rows)  # the index's newest block
        return all(size[i] <= RATIO_MAX * base[i] + slack[i] for i in (0, 1))

    def table_faults(self) -> Iterator[str]:
        sizes = table_sizes.measure(self.machine.data)
        for part in sorted(set(sizes).union(*self.sizes.values())):
            if part.bound is None:
                yield f"{part} has no declared bound"
            elif not self.is_within_bound(part, size := sizes.get(part, Size())):
                yield f"{part} exceeds its bound `{part.bound}`: {self.base(part)}, then {size}"
        yesterday_ms = (time.time() + self.service.age_s - DAY_S) * 1000
        for job, n in table_sizes.commits_before(self.machine.data, yesterday_ms).items():
            if n > OLD_COMMITS_MAX:
                yield f"{job}: {n} commits are older than a day"

    def control_faults(self) -> Iterator[str]:
        """Adds a system table and rows to a file, which the verdict must notice."""
        path = next(table_sizes.databases(self.machine.data))[0]
        with closing(sqlite3.connect(path)) as db:
            db.executescript("""create table _leat_new (n);
                insert into _leat_meta select 'old ' || name, value from _leat_meta""")
        faults = "\n".join(self.table_faults())
        for expected in "_leat_new has no declared bound", "_leat_meta exceeds its bound":
            if expected not in faults:
                yield f"the negative control lacks: {expected}"


def live_week(years: list[Year], rounds: int):
    for year in years:
        year.begin_week()
    before = [year.cpu_s() for year in years]
    for _ in range(rounds := rounds - 4):  # the others accompany the bad records
        for year in years:
            year.traffic(1)
    for year in years if len(years) > 1 else ():
        year.check_outputs()
    for year, cpu_s in zip(years, before, strict=True):
        year.costs[year.week]["CPU µs per round"] = (year.cpu_s() - cpu_s) * 1e6 / rounds
    for year in years:
        year.end_week()


def print_row(name: str, base: float, last: float, remark: str | None = None):
    ratio = f"{last / base:.2f}" if base else "-"
    print(f"  {name:64} {base:12,.0f} {last:12,.0f} {ratio:>6}  {remark or ''}".rstrip())


def cost_faults(old: Year, young: Year) -> Iterator[str]:
    """Compares the files with their own past, and all else by the median of five pairs of weeks."""
    for name in old.costs[old.week]:
        pairs = [
            (young.costs[young.week - i][name], old.costs[old.week - i][name]) for i in range(5)
        ]
        base, last = sorted(pairs, key=lambda pair: pair[1] / pair[0])[2]
        if name.startswith("job files"):
            base, last = old.costs[BASE_WEEK][name], old.costs[old.week][name]
        print_row(name, base, last)
        if last > RATIO_MAX * base and name != "job files":
            yield f"{name}: {base:,.0f}, then {last:,.0f}"


def run(site: Site, service, options, filled: set) -> list[str]:
    """Lives the year of a service, prints what has grown, and returns the faults."""
    with ExitStack() as stack:
        years: list[Year] = []
        try:
            for week in range(options.weeks):
                if week == 0 or (options.costs and week == options.weeks - BASE_WEEK):
                    years.append(Year(site, service, len(years), stack, options))
                    years[-1].start()
                    years[-1].shut_down()
                live_week(years[:: (-1) ** week], options.rounds)
        except Violation as violation:
            for year in years:
                failure = plans.failure_of(year, violation, week, options)
                print(*failure.journal[-12:], failure.logs, sep="\n")
            return [f"week {week + 1}: {violation}"]
        old = years[0]
        filled.update(part.declaration for part in old.filled)
        print(f"{service.name:66} {f'week {BASE_WEEK}':>12} {f'week {old.week}':>12}")
        faults = list(cost_faults(*years)) if options.costs else []
        for part, size in old.sizes[old.week].items():
            if size.bytes > old.base(part).bytes * (0 if options.verbose else 1.1):
                print_row(f"{part}, bytes", old.base(part).bytes, size.bytes, old.exemption(part))
        return [*faults, *old.table_faults(), *old.control_faults()]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--services", nargs="+", choices=SERVICES, default=SERVICES)
    parser.add_argument("--weeks", type=int, default=runner.size(12, 52))
    parser.add_argument("--rounds", type=int, default=runner.size(6, 48), help="in each week")
    parser.add_argument("--costs", action="store_true", help="compare files, memory, reads, CPU")
    parser.add_argument("--control", action="store_true", help="expect a disabled sweep to show")
    options = plans.parse_options(parser)
    if options.control:
        os.environ["LEAT_FAIL"], options.services = "history_no_sweep", ["transit"]
    print(f"seed {options.seed}")
    faults, filled = [], set()
    with ExitStack() as stack:
        site = Site(stack)
        for name in options.services:
            faults += [f"{name}, {f}" for f in run(site, SERVICES[name], options, filled)]
    print("never seen with rows:", *(name for _, name in BOUNDS if name not in filled))
    if options.control:
        print(*faults, sep="\n")
        return 0 if any("_leat_history_writes exceeds" in fault for fault in faults) else 1
    code = 0
    for fault in faults:
        excuse = next((why for pattern, why in EXPECTED_GROWTH if re.search(pattern, fault)), None)
        print(f"expected failure ({excuse}):" if excuse else "FAILED", fault)
        code |= not excuse
    return code


if __name__ == "__main__":
    sys.exit(main())
