#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that `leat top`, `leat run` and `leat status` show problems first on an 80x24 terminal."""
import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.operate.monitoring import order, shop
from tests.support.failing_job import Payments, payment
from tests.support.server import Server, binary, leat, main
from tests.support.tmux_terminal import Screen

PARKED = (r"1 problem\n ! Job shop has parked 1 record [^\n]*\s+\[parked\]\n"
          r"   since [-\d: ]+ UTC; next: leat dlq list shop\n")


def with_more_jobs(server: Server, n: int) -> Server:
    for i in range(n):
        source = f'job "count{i}" from "in" :by "id" :aggregate {{ n = count() }} :into "counts"'
        server.args.append(server.file(f"count{i}.lua", source))
    return server


class Top(unittest.TestCase):
    def test_keys_and_an_outage(self) -> None:
        with with_more_jobs(shop(), 1) as server, \
                Screen(binary(), "top", "--http", server.http) as screen:
            screen.shows("2 of 2 jobs running, no problems")
            order(server, "a", 1)
            order(server, "\x1b[2J", 1, n=0)
            screen.shows(PARKED + r".*event time\n > shop +running .*q quit$")
            screen.keep("top")
            screen.press("Enter")
            screen.shows(r"shop, version 1: running.* read +2\n.*Esc back")
            screen.keep("top-job")
            screen.press("p")
            screen.shows(r"1 +\\u001b\[2J +final +constraint")
            screen.keep("top-parked")
            screen.press("Down")
            screen.shows("count0: nothing is parked")
            screen.press("Escape")
            screen.shows("> count0")
            server.terminate()
            screen.shows("no response from .*" + PARKED)
            screen.keep("top-outage")
            server.start()
            screen.shows(r"^ leat \S+  kafka")
            screen.press("q")
            screen.shows("^exit 0$")
            screen.type("echoed")
            screen.shows("echoed")

    def test_a_reason_is_not_crowded_out_by_its_place(self) -> None:
        with Payments() as server, Screen(binary(), "top", "--http", server.http) as screen:
            server.pay(payment(1, "ann", cents=-1))
            screen.shows("> pay")
            screen.press("p")
            screen.shows("lua +payment 1 is negative")

    def test_a_small_terminal_keeps_the_selected_job_visible(self) -> None:
        with with_more_jobs(shop(), 5) as server, \
                Screen(binary(), "top", "--http", server.http) as screen:
            screen.shows("> shop")
            screen.tmux("resize-window", "-x", "45", "-y", "10")
            screen.press(*["Down"] * 9)
            screen.shows(r" lag  parked\n.*> count4 [^\n]*\n … more")
            screen.keep("top-small")
            screen.press("C-c")
            screen.shows("^exit 0$")

    def test_run_shows_a_long_reason_whole(self) -> None:
        words = [f"word{n}" for n in range(30)]
        server = Server("--topic", "in=1", command="run")
        server.args.append(server.file("j.lua", f"""job "j" {{ errors = {{ park = "stop" }} }}
            from "in" :map(function() error "{' '.join(words)}" end) :to "out" """))
        self.addCleanup(server.close)
        with Screen(*server.command()) as screen:
            screen.shows("1 of 1 job running")
            order(server, "a", 1)
            screen.shows("! Job j has stopped.*" + r"\s+".join(words) + r".* j +stopped")
            screen.press("C-c")
            screen.shows(r"exit \d")

    def test_run_status_and_pipes(self) -> None:
        server = shop()
        server.verb = "run"
        self.addCleanup(server.close)
        with Screen(*server.command()) as screen:
            screen.shows("1 of 1 job running, no problems")
            order(server, "a", 1, n=0)
            self.assertEqual(screen.shows(PARKED + ".*memory").count("event time"), 1)
            screen.keep("run")
            with Screen(binary(), "status", "--http", server.http) as status:
                status.shows(PARKED + ".*exit 0")
                status.keep("status")
            self.assertRegex(leat("top", "--http", server.http).out, PARKED)
            lines = leat("top", "--http", server.http, "--json", "-n", 2).out.splitlines()
            self.assertEqual([json.loads(x)["problems"][0]["code"] for x in lines], ["parked"] * 2)
            screen.press("C-c")
            screen.shows("exit 0")
        leat("top", "--http", server.http, code=3)


if __name__ == "__main__":
    main()
