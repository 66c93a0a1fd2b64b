#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""After a restore, a repeated record has its old delivery id, and a new record has a new one."""
import json
import os
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver

GOLDEN = Path(__file__).resolve().parents[2] / "golden/reused-offsets-1"
HOOK = 'job "j" { version = %d, edition = 4 } from "in" :http "crm"'
ACCEPT = ("--accept", "--reason", "a test")


class Restores(unittest.TestCase):
    def setUp(self) -> None:
        self.web = self.enterContext(Receiver())
        settings = f"return {{ sinks = {{ crm = {{ http = '{self.web.url}' }} }} }}"
        self.server = Server("--topic=in=1", "--topic=first=1", settings=settings)
        self.addCleanup(self.server.close)
        self.server.args.append(self.server.file("j.lua", HOOK % 1))

    def command(self, *args: str, fail: str = "") -> str:
        return str(leat(*args, "--data", self.server.data, env={"LEAT_FAIL": fail}).out)

    def ids(self, count: int) -> list[str]:
        until(self.server.trace, lambda: len(self.web.under("")) >= count and not any(
            s["queued"] for s in self.server.get("/v1/outbox").json["sinks"]))
        return [r.id for r in self.web.under("")]

    def send(self, topic: str = "in") -> str:
        """Produces the same record each time, and returns the id of its request."""
        count = len(self.web.under(""))
        self.server.produce(topic, {"n": 1}, key="n")
        return self.ids(count + 1)[-1]

    def back_up(self, name: str) -> None:
        self.command("backup", f"{self.server.folder}/{name}")

    def restore(self, name: str, *args: str, fail: str = "") -> set[str]:
        self.server.terminate()
        if not args:
            shutil.rmtree(self.server.data)
        out = self.command("restore", f"{self.server.folder}/{name}", "--json", *ACCEPT, *args,
                           fail=fail)
        self.server.start()
        return {s["effect"] for s in json.loads(out)["finish"]["steps"]}

    def lose_one(self, topic: str = "in") -> str:
        self.server.start()
        self.send(topic)
        self.back_up("a")
        return self.send(topic)

    def test_each_restore_gives_new_ids_also_to_a_later_version(self) -> None:
        self.lose_one()
        self.assertEqual(self.restore("a"), {"repeats-with-ids"})
        self.send()
        self.restore("a")
        Path(self.server.data, "reused-offsets").unlink()  # as on another node of a cluster
        self.server.file("j.lua", HOOK % 2)
        self.command("switch", "j", "--accept")
        self.send()
        self.assertEqual(len(set(self.ids(4))), 4)

    def test_a_record_keeps_its_id_through_later_restores(self) -> None:
        self.lose_one()
        self.restore("a")
        sent = self.send()
        self.back_up("b")
        self.restore("b")
        self.restore("a", "--job", "j")
        self.assertEqual(self.ids(4)[2:], [sent, sent])

    def test_a_topic_that_a_job_writes_keeps_its_ids_and_is_announced(self) -> None:
        self.server.args.append(
            self.server.file("up.lua", 'job "up" { version = 1 } from "first" :to "in"'))
        lost = self.lose_one("first")
        self.assertIn("may-lose", self.restore("a"))
        self.assertEqual(self.send("first"), lost)

    def test_the_stored_form_applies_from_its_offset_on(self) -> None:
        sent = self.lose_one(), self.send()
        shutil.copy(GOLDEN, Path(self.server.data, "reused-offsets"))
        self.restore("a", "--job", "j")
        self.assertEqual([x in sent for x in self.ids(5)[3:]], [True, False])

    def test_a_directory_that_is_copied_back_is_warned_of(self) -> None:
        copy = f"{self.server.folder}/copy"
        self.server.start()
        self.server.terminate()
        shutil.copytree(self.server.data, copy)
        self.server.start()
        lost = self.send()
        self.assertNotIn("is a copy", self.server.trace())
        self.server.terminate()
        shutil.rmtree(self.server.data)
        shutil.copytree(copy, self.server.data)
        self.server.start()
        self.assertIn("is a copy", self.server.trace())
        self.server.terminate()
        self.back_up("a")
        self.server.start()
        self.restore("a")
        self.assertNotEqual(self.send(), lost)

    def test_a_restart_after_a_long_time_is_silent(self) -> None:
        self.server.start()
        self.server.terminate()
        os.utime(Path(self.server.data, "inode"), (0, 0))
        self.server.start()
        self.assertNotIn(" warn ", self.server.trace())

    def test_resuming_a_truncated_input_warns(self) -> None:
        lost = self.lose_one()
        self.server.terminate()
        jobs, kept = Path(self.server.data, "jobs"), Path(self.server.folder, "kept")
        shutil.move(jobs, kept)
        shutil.rmtree(self.server.data)
        self.command("restore", f"{self.server.folder}/a", *ACCEPT, fail="restore_reuses_ids")
        shutil.rmtree(jobs)
        shutil.move(kept, jobs)
        self.server.start()
        self.command("inputs", "resume", "j", "in", "--reason", "a test")
        until(self.server.trace, lambda: "offsets are reused" in self.server.trace())
        self.assertEqual(self.send(), lost)

    def test_control_without_the_nonce_a_new_record_is_discarded(self) -> None:
        lost = self.lose_one()
        self.restore("a", fail="restore_reuses_ids")
        self.assertEqual(self.send(), lost)


if __name__ == "__main__":
    main()
