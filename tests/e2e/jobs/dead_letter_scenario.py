#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests a job that runs unattended on an hour of readings with four kinds of bad records.

The hour is event time: 3,600 readings from 60 meters, sent in chunks. After each chunk, every
reading that is neither bad nor blocked by a bad one must have been processed. Whenever a record
crashes the server, the test restarts it as a supervisor would. At the end, each kind is fixed:

    decode   the JSON is truncated          the record is edited
    crash    it crashes the process         it is retried by a leat without that defect
    type     a number has a decimal comma   a new version of the job
    budget   its output is 2 MB             a new version of the job

LEAT_BAD is the number of records of each kind, from 1 to 12.
"""
import json
import os
import signal
import sys
import time
import unittest
from collections.abc import Callable
from contextlib import suppress
from http.client import HTTPException
from itertools import takewhile
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import Closed, batch
from tests.support.server import Server, leat, main, until

JOB = (Path(__file__).resolve().parent / "night.lua").read_text()
READINGS, METERS, STRETCH = 3600, 60, 600
EACH = int(os.environ.get("LEAT_BAD", "1"))
START_MS = (int(time.time()) - 2 * READINGS) * 1000
FLAWS: dict[str, dict[str, Any]] = {"decode": {}, "crash": {"note": "deadly"},
                                    "type": {"kwh": "1,5"}, "budget": {"samples": 2_000_000}}
# The error class of each bad reading, by its number (also its offset). Each is on a different
# meter.
BAD = {i * (12 // EACH) * METERS + i: kind for i, kind in enumerate([*FLAWS] * EACH)}
HIDDEN = READINGS - METERS  # meter 0's second bad reading, which fails once the first is fixed


def value_of(no: int, kind: str | None) -> str:
    text = json.dumps({"meter": f"m{no % METERS}", "no": no, "at": START_MS + no * 1000,
                       "kwh": 1.5, "samples": 1} | FLAWS.get(kind or "", {}))
    return text[:-9] if kind == "decode" else text


class Unattended(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server("--topic=readings=1", "--topic=accepted=3", "--topic=dead=1",
                             env={"LEAT_FAIL": "lua_call=kill#deadly,plain_early_calls"})
        self.addCleanup(self.server.close)
        self.server.args.append(self.server.file("night.lua", JOB))
        self.server.start()
        self.bad = BAD | {HIDDEN: "type"}
        self.sent = self.deaths = 0

    def supervised(self, act: Callable[[], Any]) -> None:
        """Repeats `act` until it returns a true value, restarting the server after a crash."""
        def attempt() -> Any:
            if not self.server.is_running():
                self.assertEqual(self.server.process.returncode, -signal.SIGKILL)
                self.deaths += 1
                self.server.launch()
            with suppress(OSError, HTTPException, StopIteration, Closed):
                return act()
        until(self.server.trace, attempt, 120)

    def send_stretch(self) -> None:
        """Sends the next chunk idempotently, since the server may crash before it responds."""
        records = batch([(b"m%d" % (no % METERS), value_of(no, self.bad.get(no)).encode())
                         for no in range(self.sent, self.sent + STRETCH)],
                        producer_id=7, epoch=0, sequence=self.sent)

        def send() -> bool:
            with self.server.connect() as c:
                return bool(c.produce("readings", 0, records) == (0, self.sent))
        self.supervised(send)
        self.sent += STRETCH

    def expect_flow(self) -> None:
        """Checks that each meter's readings before its first bad reading are published once, in
        order."""
        want = {meter: list(takewhile(lambda no: no not in self.bad,
                                      range(meter, self.sent, METERS))) for meter in range(METERS)}
        rest = {"state": "running", "lag": 0, "outbox_waiting": 0,
                "parked": self.sent - sum(map(len, want.values()))}
        self.supervised(lambda: rest.items() <= self.server.job("night").items())
        got: dict[int, list[int]] = {meter: [] for meter in range(METERS)}
        for reading in self.server.consume("accepted"):
            got[reading["no"] % METERS].append(reading["no"])
        self.assertEqual(got, want)

    def expect_letters(self, want: dict[int, str]) -> None:
        headers = [letter["headers"] for letter in self.server.consume("dead", "--json")]
        self.assertEqual([(int(h["__connect.errors.offset"]),
                           h["__connect.errors.exception.class.name"]) for h in headers],
                         sorted(want.items()))

    def dlq(self, verb: str, *args: Any, stdin: str = "") -> str:
        return str(leat("dlq", verb, "night", *args, "--data", self.server.data, stdin=stdin).out)

    def expect_mended(self, *kinds: str) -> None:
        self.bad = {no: kind for no, kind in self.bad.items() if kind not in kinds}
        self.expect_flow()

    def test_bad_records_are_parked_and_later_fixed(self) -> None:
        while self.sent < READINGS:
            self.send_stretch()
            self.expect_flow()
        self.assertEqual(self.deaths, 3 * EACH)
        self.expect_letters(BAD)

        for row in json.loads(self.dlq("list", "--class", "decode", "--json")):
            self.dlq("edit", row["id"], "--retry", stdin=value_of(row["offset"], None))
        self.expect_mended("decode")

        self.server.terminate()
        self.server.env = {}
        self.server.start()
        self.dlq("retry", "--class", "crash")
        self.expect_mended("crash")

        self.server.file("night.lua", JOB.replace("local version = 1", "local version = 2"))
        leat("switch", "night", "--data", self.server.data)
        self.expect_mended("type", "budget")

        self.expect_letters(BAD | {HIDDEN: "type"})
        totals = self.server.leat("query", "night", "select sum(n) n, sum(kwh) kwh from meters",
                                  "--json")
        self.assertEqual(json.loads(totals.out), [{"n": READINGS, "kwh": 1.5 * READINGS}])


if __name__ == "__main__":
    main()
