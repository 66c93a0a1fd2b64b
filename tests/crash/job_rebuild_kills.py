#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests rebuild, switchover and rollback of a job under load, with a kill at every step.

    job_rebuild_kills.py EVENTS [--timed] [--control]

A writer repeatedly sends a batch to each partition and then queries the job at that position. Every
result must reflect exactly the records up to the position that it reports, and positions never go
back. At the end the output topics must have each record once and in order.

--timed omits the kills, so that it runs on a release build, and checks the rebuild's speed.
--control makes the new version take over before the old one's offsets, which must duplicate
outputs.
"""
import argparse
import http.client
import json
import re
import signal
import sys
import threading
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, until

PARTITIONS = 4
BATCH = 200
TOLD_EVERY = 4
WINDOW = 1000
STEPS = ["rebuild_muted", "switch_resting", "switch_at_rest", "switch_level", "roles_written",
         "roles_renamed", "switch_stored", "switch_ended", "switch_started"]
JOB = """job "big" { version = VERSION }
local events = from "events" { time = "1700000000000 + $offset", idle = false, disorder = "0s" }
events :by "k" :aggregate { n = count(), total = sum "v * VERSION" } :into "totals"
events :where "told" :select { o = "$offset" } :to "told"
events :by "v" :window { size = "1s" } :aggregate { n = count() } :final()
  :select { "n", at = "$time" } :to "windows"
query "all" { sql = "select sum(n) as n, sum(total) as total from totals" }
"""


def events(n: int) -> bytes:
    values = ({"k": i % 1000, "v": 1, "told": i % TOLD_EVERY == 0} for i in range(n))
    return bytes(batch([(None, json.dumps(v, separators=(",", ":")).encode()) for v in values]))


class Load(threading.Thread):
    """The writer. A broken connection is a failure unless the server is about to be killed."""

    def __init__(self, server: Server, read: int, killed: bool, patient: bool = True) -> None:
        super().__init__(daemon=True)
        self.server, self.read, self.killed = server, read, killed
        self.patient = patient  # on a slow disk the job may take long to reach the position
        self.rounds, self.acks_s, self.longest_s = 0, 0.0, 0.0
        self.ending = False
        self.fault: Exception | None = None
        self.start()

    def ask(self, web: http.client.HTTPConnection, position: str) -> None:
        web.request("GET", f"/q/big/all?min_position={position}")
        answer = web.getresponse()
        body = answer.read()
        if answer.status == 504 and self.patient:
            return self.ask(web, position)
        assert answer.status == 200, f"a query is not answered: {answer.status} {body!r}"
        read = sum(int(o) + 1 for o in re.findall(r"@(\d+)", answer.headers["Leat-Position"]))
        version = int(answer.headers["Leat-Job"].split("@")[1])
        assert json.loads(body) == [{"n": read, "total": read * version}], (body, read, version)
        assert read >= self.read + BATCH * PARTITIONS, f"answers went from {self.read} to {read}"
        self.read = read

    def run(self) -> None:
        data, web = events(BATCH), http.client.HTTPConnection(self.server.http, timeout=120)
        try:
            with self.server.connect() as c:
                while not self.ending:
                    began = time.monotonic()
                    acks = [c.produce("events", p, data) for p in range(PARTITIONS)]
                    self.acks_s += time.monotonic() - began
                    assert not any(error for error, _ in acks), acks
                    self.ask(web, "events:" + ",".join(
                        f"{p}@{base + BATCH - 1}" for p, (_, base) in enumerate(acks)))
                    self.longest_s = max(self.longest_s, time.monotonic() - began)
                    self.rounds += 1
        except AssertionError as fault:
            self.fault = fault
        except Exception as fault:
            self.fault = None if self.killed else fault

    def go_on(self, rounds: int) -> None:
        goal = self.rounds + rounds
        until("the writer goes on", lambda: self.rounds >= goal or not self.is_alive(), 600)

    def end(self) -> int:
        self.ending = True
        self.join()
        if self.fault:
            raise self.fault
        return self.read


def save(server: Server, version: int) -> str:
    return str(server.file("big.lua", JOB.replace("VERSION", str(version))))


def order(server: Server, *words: str, code: int | None = 0) -> Any:
    done = leat(*words, "big", "--json", "--data", server.data, code=code, timeout=1800)
    return json.loads(done.out) if done.code == 0 else None


def fill(server: Server, n: int) -> None:
    data = events(5000)
    with server.connect() as c:
        for i in range(n // 5000):
            assert c.produce("events", i % PARTITIONS, data)[0] == 0
    server.wait_job("big", lambda j: j["records_in"] >= n // 5000 * 5000, 1800)


def wrong_outputs(server: Server) -> list[str]:
    server.settled("big")
    with server.connect() as c:
        ends = [c.list_offsets("events", p)[2] for p in range(PARTITIONS)]
    wrong = []
    for p, end in enumerate(ends):
        told = server.leat("consume", "told", "-p", p, timeout=600).out
        if told != "".join(map('{{"o":{}}}\n'.format, range(0, end, TOLD_EVERY))):
            wrong.append(f"told/{p} has {told.count('o') - end // TOLD_EVERY:+} records")
    windows = server.consume("windows")
    times = [w["at"] for w in windows]
    if times != sorted(set(times)) or \
            [w["n"] for w in windows] != [WINDOW * PARTITIONS] * ((min(ends) - 1) // WINDOW):
        wrong.append(f"{len(windows)} windows for the ends {ends}")
    print(f"{sum(ends)} events, {sum(ends) // TOLD_EVERY + len(windows)} outputs:",
          "; ".join(wrong) or "each once and in order")
    return wrong


def build(server: Server, timed: bool) -> tuple[int, bool]:
    """Switches to a new job version and rolls back, under load. Returns the number of records read,
    and whether the rebuild was fast enough."""
    load = Load(server, 0, killed=False, patient=not timed)
    marks = [(time.monotonic(), 0, 0.0)]
    load.go_on(1000 if timed else 3)
    marks.append((time.monotonic(), load.rounds, load.acks_s))
    save(server, 2)
    done = order(server, "switch")["rebuild"]
    load.go_on(1)
    marks.append((time.monotonic(), load.rounds, load.acks_s))
    assert done["comparison"]["outputs"] > 0 and not done["comparison"]["differs"], done
    before, during = ([y - x for x, y in zip(a, b, strict=True)]
                      for a, b in (marks[:2], marks[1:]))
    print(f"{done['records_in']} events built in {during[0]:.1f} s,",
          f"{done['comparison']['outputs']} outputs compared")
    for name, (seconds, rounds, acks) in {"before": before, "during": during}.items():
        print(f"{name}: {rounds * BATCH * PARTITIONS / seconds:.0f} events/s written and read "
              f"back, {acks / rounds / PARTITIONS * 1000:.2f} ms for an acknowledgement")
    load.go_on(300 if timed else 3)
    began = time.monotonic()
    assert order(server, "rollback")["runs"] == 1
    print(f"rolled back in {time.monotonic() - began:.1f} s")
    load.go_on(3)
    read = load.end()
    print(f"{load.rounds} queries, all right; the longest round took {load.longest_s:.2f} s")
    return read, during[0] <= 60 and during[1] / during[0] > before[1] / before[0] * 2 / 3


def restart(server: Server, fail: str) -> None:
    server.terminate()
    server.env = {"LEAT_FAIL": fail}
    server.start()


def kill_at(server: Server, step: str, verb: str, version: int, read: int) -> int:
    """Kills the server at `step` of the change to `version`, then completes the change."""
    restart(server, f"{step}=kill" + (f"#runs{version}" if step.startswith("roles") else ""))
    load = Load(server, read, killed=True)
    load.go_on(2)
    if verb == "switch":
        save(server, version)
    order(server, verb, code=None)
    assert server.process.wait(600) == -signal.SIGKILL, server.trace()
    read = load.end()
    stored = f"runs {version}\n" in Path(server.data, "jobs/big/versions").read_text()
    assert stored == (STEPS.index(step) >= STEPS.index("roles_renamed")), step
    restart(server, "")
    load = Load(server, read, killed=False)
    load.go_on(2)
    if not stored:
        order(server, verb)
    assert server.job("big")["version"] == version
    load.go_on(2)
    return load.end()


def kill_everywhere(server: Server, read: int, both_ways: bool) -> None:
    """Kills the server at each step of a version change, while alternately switching to version 3
    and rolling back to version 1."""
    steps = [s for s in STEPS for _ in range(1 + both_ways)]
    for i, step in enumerate(steps):
        read = kill_at(server, step, *(("rollback", 1) if i % 2 else ("switch", 3)), read)
    print(f"{len(steps)} kills, at {', '.join(STEPS)}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("events", type=int)
    parser.add_argument("--timed", action="store_true")
    parser.add_argument("--control", action="store_true")
    args = parser.parse_args()
    server = Server("--topic", f"events={PARTITIONS}", "--topic", f"told={PARTITIONS}",
                    "--topic", "windows=1", env={"LEAT_FAIL": "follow_short" * args.control})
    server.args.append(save(server, 1))
    with server:
        fill(server, args.events)
        if args.control:
            save(server, 2)
            order(server, "switch", code=4)
            order(server, "switch", "--accept")
            return 0 if wrong_outputs(server) else 1
        read, fast = build(server, args.timed)
        if not args.timed:
            kill_everywhere(server, read, both_ways=args.events > 100000)
        elif not fast:
            print("the build took more than a minute, or slowed writes by a third")
        return 1 if wrong_outputs(server) or (args.timed and not fast) else 0


if __name__ == "__main__":
    sys.exit(main())
