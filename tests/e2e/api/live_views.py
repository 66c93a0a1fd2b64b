#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that live queries over materialized views use the views' changes, and stay exact."""
import random
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.live_query_client import Subscriber
from tests.support.runner import size
from tests.support.server import Server, main

JOB = """
job "game" { version = 1 }
local players = table "players" [[
  id integer primary key, name text collate nocase, team integer, score integer ]]
local notes = table "notes" [[ id integer primary key ]]
from "moves" :match "type" {
  Score = players:put { id = "id", name = "name", team = "team", score = "score" },
  Quit = players:delete "id",
  Note = notes:put { id = "id" },
}
view "board" [[ select id, name, team, score from players ]] { materialized = true, key = "id" }
view "totals" [[ select team, count(*) as n, sum(score) as total from players group by team ]] {
  materialized = true, key = "team" }
query "best" { params = { n = "integer = 5" },
  sql = "select id, score from board order by score desc, id limit :n" }
query "first" { one = true, sql = "select id from board where score < 5 order by score, id" }
"""
SQL, PLAYERS = "/v1/jobs/game/sql", 1500
ROUNDS = size(8, 100)
# Each has a total order, so that its rows can be compared with those of an ordinary query.
QUERIES = [
    "/q/game/best",
    "select * from board where score >= 990 order by id desc",
    "select upper(b.name) as who from board as b where score % 100 = 1 order by who -- no key",
    "select id, score from board order by 2, 1 limit 4",
    "select id from board where score > 995 order by score, id limit 500",
    "select * from totals where n > 1 and total > 1900 order by team",
    "select team, n from totals order by total desc, team limit 3",
    "select count(*) as n, max(score) as top from board",
    "select distinct score from board order by score desc limit 3",
    "select id from board order by score desc, id limit 2 offset 2",
    "select id, total from board join totals using (team) where score > 995 order by id",
    "select id from board join notes using (id) order by id",
]


def score(player: int, points: int, team: int | None = None) -> dict[str, Any]:
    return {"type": "Score", "id": player, "name": f"p{player}", "score": points, "team": team}


class LiveViews(unittest.TestCase):
    def start(self, fail: str = "") -> None:
        self.server = Server(command="run", env={"LEAT_FAIL": fail} if fail else {})
        self.server.args.append(self.server.file("game.lua", JOB))
        self.enterContext(self.server)
        self.send(*(score(i, i * 7 % 1000, i % 700 or None) for i in range(PLAYERS)))
        self.send(score(0, 0))

    def send(self, *records: dict[str, Any]) -> None:
        self.position = str(self.server.produce("moves", *records))
        self.server.settled("game")

    def follow(self, query: str) -> Subscriber:
        s = (Subscriber(self.server, query) if query[0] == "/"
             else Subscriber(self.server, SQL, {"sql": query}))
        self.addCleanup(s.close)
        return s

    def current(self, s: Subscriber) -> Any:
        """Returns the live result at the last position. A new subscriber forces an evaluation."""
        stream = self.server.events(s.path, {"Leat-Min-Position": self.position}, s.body)
        try:
            self.assertEqual(stream.headers["Leat-Position"], self.position)
            return stream.next().json
        finally:
            stream.close()

    def plain(self, s: Subscriber) -> Any:
        return (self.server.request("POST", SQL, s.body) if s.body
                else self.server.get(s.path)).json

    def runs(self, kind: str = "runs") -> int:
        return int(self.server.get("/v1/live").json[kind])

    def compare_random_changes(self) -> None:
        rng, subscribers = random.Random(1), [self.follow(query) for query in QUERIES]
        for _ in range(ROUNDS):
            shown = [row["id"] for s in subscribers[:5] for row in s.rows or [] if "id" in row]
            ids = [rng.choice(shown), rng.choice(shown[:5]), rng.randrange(PLAYERS + 50)]
            self.send({"type": "Note", "id": ids[2]}, {"type": "Quit", "id": rng.choice(shown)},
                      *(score(i, rng.choice([1, 501, 996, 999, 2000]), rng.choice([None, 3, 9]))
                        for i in ids))
            for s in subscribers:
                self.assertEqual(self.current(s), rows := self.plain(s), s.body or s.path)
                s.reach(rows)

    def test_live_results_equal_those_of_ordinary_queries(self) -> None:
        self.start()
        self.compare_random_changes()
        self.assertGreater(self.runs("incremental_runs"), ROUNDS)

    def test_the_comparison_catches_injected_faults(self) -> None:
        for fault in ("live_misses_updates", "live_ignores_limit"):
            self.start(fault)
            with self.subTest(fault), self.assertRaisesRegex(AssertionError, "Lists differ"):
                self.compare_random_changes()

    def test_a_selection_is_not_run_again(self) -> None:
        self.start()
        s = self.follow("select id, score from board where score > 5000 order by score")
        before = self.runs()
        for record, rows in ((score(1, 6000), [(1, 6000)]),
                             (score(2, 5500), [(2, 5500), (1, 6000)]),
                             (score(3, 7), [(2, 5500), (1, 6000)]),
                             ({"type": "Quit", "id": 1}, [(2, 5500)]), (score(2, 1), [])):
            self.send(record)
            self.assertEqual([tuple(row.values()) for row in self.current(s)], rows)
        self.assertEqual(self.runs(), before)

    def test_a_query_is_skipped_unless_its_views_change_or_it_reads_the_clock(self) -> None:
        self.start()
        for query, skipped in (("select sum(n) as n from totals", True),
                               ("select date('now') > '2000-01-01' from totals limit 1", False),
                               ("select count(*) as n from notes, totals", False)):
            s = self.follow(query)
            before = self.runs()
            self.send({"type": "Note", "id": len(query)})
            self.assertEqual(self.current(s), self.plain(s))
            self.assertEqual(self.runs() == before, skipped, query)

    def test_one_row_a_large_commit_and_a_changed_view(self) -> None:
        self.start()
        s, first = self.follow(QUERIES[1]), self.follow("/q/game/first")
        self.send({"type": "Quit", "id": 0})
        self.assertEqual(self.current(first), [self.plain(first)])
        self.send(*(score(i, i * 3 % 1000) for i in range(PLAYERS)))
        s.reach(self.plain(s))
        changed = JOB.replace("score from players ]]", "score from players where id < 0 ]]")
        Path(self.server.file("new", changed)).replace(self.server.args[-1])
        s.reach([])


if __name__ == "__main__":
    main()
