#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the events of live queries when rows change, a client reconnects or a job changes."""
import random
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.live_query_client import Subscriber
from tests.support.server import Server, leat, main, until

JOB = """
job "game" { version = 1, errors = { retry = {} } }
local teams = table "teams" [[ id text primary key ]] { history = "1d" }
local players = table "players" [[
  id text primary key, score integer, team text references teams, doc json ]]
local offers = table "offers" [[ id text primary key, at time ]] { ttl = "1s after at" }
from "moves" { idle = "100ms" } :match "type" {
  Team = teams:put { id = "id" },
  Offer = offers:put { id = "id", at = "$time" },
  Quit = players:delete "id",
  Score = players:put { id = "id", score = "score", team = "team", doc = "doc" },
}
query "best" { params = { n = "integer = 3", least = "integer = 0" },
  sql = "select id, score from players where score >= :least order by score desc, id limit :n" }
query "player" { path = "/players/:id", params = { id = "text" }, one = true,
  sql = "select id, score from players where id = :id" }
"""
BEST, SQL = "/q/game/best", "/v1/jobs/game/sql"


def players(**scores: int) -> list[dict[str, Any]]:
    return [{"id": name, "score": score} for name, score in scores.items()]


class Live(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server(command="run")
        self.server.args.append(self.server.file("game.lua", JOB))
        self.enterContext(self.server)

    def save(self, text: str) -> None:
        Path(self.server.file("new", text)).replace(self.server.args[-1])

    def send(self, *records: dict[str, Any]) -> str:
        position = str(self.server.produce("moves", *records, key="id"))
        until("the job has read it",
              lambda: self.server.get(BEST, {"Leat-Min-Position": position}).status == 200)
        return position

    def score(self, **scores: int) -> str:
        return self.send(*({"type": "Score", **p} for p in players(**scores)))

    def follow(self, what: str, **more: Any) -> Subscriber:
        s = (Subscriber(self.server, what) if what[0] == "/"
             else Subscriber(self.server, SQL, {"sql": what, **more}))
        self.addCleanup(s.close)
        return s

    def test_a_snapshot_and_then_diffs(self) -> None:
        self.score(a=3, b=2, c=1)
        best, one = self.follow(BEST), self.follow("/players/d")
        cut = self.follow("select id from players", limit=3)
        self.assertEqual([e.name for e in best.log], ["rows", "about"])
        self.assertEqual((best.rows, best.position), (players(a=3, b=2, c=1), "moves:0@2"))
        self.assertEqual(best.stream.headers["Leat-Position"], "moves:0@2")
        self.assertEqual(best.about, {"truncated": False, "version": 1, "columns": [
            {"name": "id", "type": "text", "key": True},
            {"name": "score", "type": "integer", "key": False}]})
        self.assertEqual(one.rows, [])
        self.score(e=0)
        self.assertTrue(cut.until("about")["truncated"])
        self.score(d=2**63 - 1)
        self.assertEqual(best.next().json, {"added": players(d=2**63 - 1), "changed": [],
                                            "removed": [{"id": "c"}], "order": [[3, 1], [0, 2]]})
        self.assertEqual(best.position, "moves:0@4")
        self.assertEqual(one.next().json["added"], players(d=2**63 - 1))
        self.score(b=4)
        self.assertEqual(best.next().json["changed"], players(b=4))
        self.server.terminate()
        self.assertEqual(one.next().json["code"], "stopping")

    def test_every_kind_of_statement_converges_to_its_query_result(self) -> None:
        keys = {"select * from players order by score, id limit 5 offset 1": ["id"],
                "select id as name from players order by score desc, id": ["name"],
                "select * from teams__history": ["id", "valid_from"],
                "select score from players order by id": [],
                "select score, count(*) from players group by score": [],
                "select id, rank() over (order by score) as id from players": ["id_1"],
                "select a.id, b.score from players a, players b": []}
        subscribers, chance = {sql: self.follow(sql) for sql in keys}, random.Random(1)
        for _ in range(8):
            self.send(*({"type": chance.choice(["Score", "Score", "Quit"]), "doc": {"a": ["\n"]},
                         "id": chance.choice("abcdefgh"), "score": chance.randrange(4)}
                        for _ in range(5)))
            for sql, s in subscribers.items():
                s.reach(self.server.request("POST", SQL, {"sql": sql}).json)
        self.assertEqual({sql: s.key for sql, s in subscribers.items()}, keys)

    def test_reconnecting(self) -> None:
        s, stays = self.follow(BEST + "?n=3&least=0"), self.follow(BEST + "?least=0&n=3")
        self.assertEqual(self.server.get("/v1/live").json["queries"], 1)
        s.close()
        self.score(a=1)
        first = stays.next()
        self.assertEqual(s.connect(self.score(b=2)), ["about"])
        self.assertEqual([s.next(), s.next()], [first, stays.next()])

        self.server.kill()
        self.server.start()
        self.assertEqual(s.connect(), ["about"])
        self.score(c=3)
        self.assertEqual(s.next().json["added"], players(c=3))
        for unknown in (first.id, "moves:0@2", "#", "no id"):
            s.close()
            s.id = str(unknown)
            self.assertEqual(s.connect(), ["reset", "rows", "about"])
            self.assertEqual((s.log[-3].id, s.log[-3].json["code"]), ("", "forgotten"))
            self.assertEqual(s.rows, players(c=3, b=2, a=1))

    def test_a_retry_changes_rows_at_the_same_position(self) -> None:
        position = self.send({"type": "Score", "id": "a", "score": 1, "team": "red"},
                             {"type": "Team", "id": "red"})
        stays, away = self.follow(BEST), self.follow(BEST)
        self.assertEqual((away.rows, away.position), ([], position))
        away.close()
        leat("dlq", "retry", "game", "--all", "--data", self.server.data)
        stays.reach(players(a=1))
        self.assertEqual(stays.position, position)
        self.assertEqual(away.connect(), ["about"])
        self.assertEqual(away.next(), stays.log[-1])

    def test_time_changes_rows_at_the_same_position(self) -> None:
        s = self.follow("select (select count(*) from offers) as offers, id from teams")
        position = self.send({"type": "Offer", "id": "o"}, {"type": "Team", "id": "red"})
        s.reach([{"offers": 0, "id": "red"}])
        self.assertEqual(s.position, position)

    def test_streams_survive_reloads_and_new_versions(self) -> None:
        self.score(a=1, b=2)
        best, one = self.follow(BEST), self.follow("/players/a")
        self.save(text := JOB.replace("score desc", "score"))
        self.assertEqual(best.next().json, {"added": [], "changed": [], "removed": [],
                                            "order": [[1, 1], [0, 1]]})
        self.save(text := text.replace("select id, score", "select score", 1)
                  .replace('query "player"', 'query "other"'))
        self.assertEqual(best.next().json["code"], "columns")
        self.assertEqual(one.next().json,
                         {"code": "gone", "reason": "job game no longer has the query player"})
        self.save(text.replace("version = 1", "version = 2").replace('"score"', '"score * 10"'))
        self.assertEqual(best.until("reset")["code"], "version")
        self.assertEqual(best.next().json, [{"score": 10}, {"score": 20}])
        self.assertEqual(best.next().json["version"], 2)
        self.score(c=3)
        self.assertEqual(best.next().json["added"], [{"score": 30}])

    def test_errors_refuse_or_end_a_stream_and_leave_nothing(self) -> None:
        live = {"Accept": "text/event-stream"}
        self.assertEqual(self.server.get(BEST + "?n=x", live).json["code"], "parameter")
        large = "select a.doc from players a, players b, players c"
        grows, overflows = self.follow(large), self.follow("select sum(score) from players")
        self.send(*({"type": "Score", "id": name, "score": 2**62, "doc": ["x" * 50000]}
                    for name in "abc"))
        self.assertEqual(grows.until("end")["code"], "too-large")
        self.assertIn("overflow", overflows.until("end")["reason"])
        self.assertEqual(self.server.request("POST", SQL, {"sql": large}, live).status, 413)
        until("nothing is held",
              lambda: self.server.get("/v1/live").json | {"runs": 0, "skipped_runs": 0} ==
              {"queries": 0, "subscribers": 0, "bytes": 0, "runs": 0, "incremental_runs": 0,
               "skipped_runs": 0})

    def test_no_query_runs_for_disconnected_subscribers(self) -> None:
        self.follow(BEST).close()
        until("it is noticed", lambda: self.server.get("/v1/live").json["subscribers"] == 0)
        runs = self.server.get("/v1/live").json["runs"]
        self.score(a=1)
        self.score(a=2)
        self.assertEqual(self.server.get("/v1/live").json["runs"], runs)
        self.assertEqual(self.follow(BEST).rows, players(a=2))


if __name__ == "__main__":
    main()
