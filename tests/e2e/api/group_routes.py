#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the consumer group routes under /v1/groups, and `leat groups`."""
import json
import sys
from pathlib import Path
from typing import Any
from urllib.parse import quote

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.kafka_wire_codec import Codec
from tests.support.server import Answer, Result, Server, ServerTest, leat, main, until
from tests.support.topic_samples import HOSTILE_GROUP, commit, hours, join


class Groups(ServerTest):
    server: Server

    def given(self, name: str) -> None:
        """Creates a topic and a consumer group, both with this name."""
        self.name, self.kafka = name, self.enterContext(self.server.connect(120))
        hours(self.kafka, name, name)

    def groups(self, *words: str, code: int = 0) -> Result:
        done: Result = leat("groups", *words, "--data", self.server.data, code=code)
        return done

    def reset(self, **body: Any) -> Answer:
        return self.server.request("POST", f"/v1/groups/{self.name}/offsets", body)

    def committed(self) -> list[int]:
        return [self.kafka.offset_fetch(self.name, self.name, p)[1] for p in (0, 1)]

    def test_lag_is_reported_in_records_and_in_time(self) -> None:
        self.given("lag")
        commit(self.kafka, "lag", "lag", 0, 1)
        commit(self.kafka, HOSTILE_GROUP, "lag", 0, 3)
        g = self.server.get("/v1/groups/lag").json
        self.assertEqual((g["state"], g["topics"], g["lag"]), ("Empty", ["lag"], 4))
        self.assertEqual([(p["committed"], p["end"], p["lag"], p["lag_ms"] // 3_600_000)
                          for p in g["partitions"]], [(1, 5, 4, 2), (5, 5, 0, 0)])
        self.assertRegex(self.groups().out, r"\n lag +Empty +0 +4 +2h\w* +lag")
        self.assertEqual(json.loads(self.groups("show", HOSTILE_GROUP, "--json").out)["lag"], 2)
        self.assertEqual(self.server.get("/v1/groups?limit=1").json["next"], HOSTILE_GROUP)
        self.assertEqual(self.server.get("/v1/groups?after=laf").json["items"][0]["group"], "lag")
        self.assertIn("there is no group nobody", self.groups("nobody", code=1).err)

    def test_pages_of_the_list_have_each_group_once_whatever_its_name(self) -> None:
        self.given("pages")
        for name in (b"p", b"p ", b"p\0", b"p\n", "p\u00fc".encode(), b"p\xfe", b"p\xff", b"~70",
                     b"~~"):
            self.assertEqual(self.kafka.offset_commit(name, "pages", 0, 1), 0)
        names = [g["group"] for g in self.server.get("/v1/groups").json["items"]]
        for lines in (False, True):
            seen, path = [], "/v1/groups?limit=1"
            for _ in names:
                page = self.server.get(path, {"Accept": "application/x-ndjson"} if lines else {})
                seen.append((page.json if lines else page.json["items"][0])["group"])
                after = page.headers["Leat-Next"] if lines else page.json["next"]
                path = "/v1/groups?limit=1&after=" + quote(after or "")
            self.assertEqual((seen, after), (names, None))

    def test_a_dry_run_shows_each_target_and_changes_nothing(self) -> None:
        self.given("dry")
        commit(self.kafka, "dry", "dry", 0, 2)
        commit(self.kafka, "other", "dry", 0, 4)
        for to, new in {"oldest": 0, "newest": 5, "1": 1, "99": 5, "-1": 1, "+2": 4, "-1h": 3,
                        f"+{2**63 - 1}": 5, f"-{2**63}": 0, "1960-01-01": 0, "2100-01-01": 5,
                        "group:other": 4}.items():
            answer = self.reset(to=to, dry_run=True, partitions=[{"topic": "dry", "partition": 0}])
            self.assertEqual(answer.json["partitions"], [{
                "topic": "dry", "partition": 0, "old": 2, "new": new, "again": max(2 - new, 0),
                "skipped": max(new - 2, 0)}], to)
        for to, text in {"group:other": "no offset for dry/1", "-1": "twice",
                         "1767225600000": "far beyond", "1767225600": "far beyond",
                         "x": "target must be"}.items():
            self.assertIn(text, self.reset(to=to).json["detail"])
        self.assertEqual(self.reset(to="oldest", partitions=[]).status, 400)
        twice = self.reset(to="oldest", dry_run=True, partitions=[
            {"topic": "dry"}, {"topic": "dry", "partition": 0, "to": "1"}]).json["partitions"]
        self.assertEqual([(p["partition"], p["new"]) for p in twice], [(0, 1), (1, 0)])
        self.assertIn("dry would read 2 records again and skip 1",
                      self.groups("reset", "dry", "--to", "-1h", "--dry-run").out)
        self.assertEqual(self.committed(), [2, 5])

    def test_a_reset_moves_the_selected_offsets_and_survives_a_crash(self) -> None:
        self.given("moved")
        self.assertEqual([self.reset(to="-1h").status for _ in range(2)], [200, 200])
        self.groups("reset", "moved", "--to", "-2", "--topic", "moved:1")
        self.server.kill()
        self.kafka = self.enterContext(self.server.start().connect(120))
        self.assertEqual(self.server.get("/v1/groups/moved").json["lag"], 6)
        self.assertEqual(self.committed(), [3, 1])

    def test_members_are_shown_and_prevent_a_reset(self) -> None:
        self.given("busy")
        member = join(self.kafka, "busy", "busy", 1)
        self.assertEqual([(p["committed"], p["member"], p["host"])
                          for p in self.server.get("/v1/groups/busy").json["partitions"]],
                         [(5, None, None), (5, member, "127.0.0.1")])
        self.assertIn("raw at 127.0.0.1", self.groups("reset", "busy", "--to", "0", code=1).err)
        self.assertEqual((self.reset(to="0").status, self.committed()), (409, [5, 5]))
        self.kafka.leave_group("busy", member)
        self.assertEqual((self.reset(to="0").status, self.committed()), (200, [0, 0]))

    def test_a_member_of_the_consumer_protocol_has_no_lag_before_it_commits(self) -> None:
        self.given("fresh")
        self.kafka.send_raw(Codec().request("ConsumerGroupHeartbeat", 1, 0, {
            "group_id": "new", "member_id": "m", "rebalance_timeout_ms": 900_000,
            "subscribed_topic_names": ["fresh"], "topic_partitions": []}))
        owned = until("it has joined",
                      lambda: self.server.get("/v1/groups/new").json.get("partitions"))
        self.assertEqual([(p["member"], p["committed"], p["lag"]) for p in owned],
                         [("m", None, None)] * 2)


if __name__ == "__main__":
    main()
