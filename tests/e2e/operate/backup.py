#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `leat backup` and `leat restore`: consistency, the repository, kills and corruption.

tests/e2e/external/backup_restore.py tests jobs after a restore, and
tests/crash/backups_under_load.py tests backups under load.
"""
import itertools
import json
import os
import random
import shutil
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import raw_kafka
from tests.support.backup_repository_helper import Vault, digest
from tests.support.schema_validation_client import ask, record_schema
from tests.support.server import ROOT, Server, leat, main, until

LEDGER = str(ROOT / "tests/crash/ledger.lua")
PIECE = 4 << 20


class Backup(unittest.TestCase):
    def new_server(self, *args: str) -> Server:
        server = Server("--topic", "in=1", "--topic", "out=1", *args)
        self.addCleanup(server.close)
        return server

    def given(self, *args: str) -> tuple[Server, Vault]:
        server = self.new_server(*args).start()
        self.send(server, 1)
        return server, Vault(server)

    def send(self, server: Server, v: int, topic: str = "in", pad: int = 0) -> None:
        value = json.dumps({"k": "a", "v": v, "pad": "x" * pad}).encode()
        with server.connect() as c:
            self.assertEqual(c.produce(topic, 0, raw_kafka.batch([(b"a", value)]))[0], 0)

    def values(self, server: Server, topic: str = "in") -> list[int]:
        with server.connect() as c:
            return [json.loads(r.value)["v"] for r in c.records(topic, 0)]

    def restored(self, vault: Vault, *args: str) -> Server:
        server = self.new_server(*args)
        vault.restore(server)
        return server.start()

    def test_the_manifest_has_positions_and_checksums(self) -> None:
        server, vault = self.given(LEDGER)
        server.settled("ledger")
        vault.take()
        manifest = vault.manifest(1)
        self.assertCountEqual([(p["topic"], p["start"], p["end"]) for p in manifest["partitions"]],
                              [("in", 0, 1), ("out", 0, 1)])
        job, = manifest["jobs"]
        self.assertEqual((job["inputs"][0]["next"], job["outputs"][0]["published"]), (1, 1))
        self.assertNotIn("admin.json", [f["path"] for f in manifest["files"]])
        for piece in vault.path.glob("pieces/*"):
            self.assertEqual((piece.name, piece.stat().st_mode & 0o777),
                             (digest(piece.read_bytes()), 0o600))
        self.assertEqual(vault.take()["new_bytes"] // 4096, 0)  # only small metadata files are new

    def test_backups_are_incremental_and_old_ones_can_be_removed(self) -> None:
        server, vault = self.given()
        server.terminate()
        large = Path(server.data, "jobs/notes/large")
        large.parent.mkdir(parents=True)
        content = random.Random(1).randbytes(PIECE + 129)
        large.write_bytes(content[:-1])
        vault.take()
        before = {p: p.stat().st_mtime_ns for p in vault.path.glob("*/*")}
        large.write_bytes(content)
        self.assertEqual(vault.take()["new_bytes"], 129)
        self.assertEqual({p: p.stat().st_mtime_ns for p in before}, before)
        (vault.path / "pieces/foreign").touch()
        self.assertIn("--yes", leat("backup", "remove", vault.path, 1, code=2).err)
        leat("backup", "remove", vault.path, 1, "--yes")
        needed = {p for f in vault.manifest(2)["files"] for p in f["pieces"]}
        self.assertEqual(set(os.listdir(vault.path / "pieces")), needed | {"foreign"})
        shutil.rmtree(server.data)
        vault.restore(server)
        self.assertEqual(large.read_bytes(), content)

    def test_what_the_server_removes_meanwhile_is_still_copied(self) -> None:
        server, vault = self.given()
        with server.connect() as c:
            c.create_topics({"latest": 1}, {"segment.bytes": "1024"})
        for v in range(4):
            self.send(server, v, "latest", 900)
        with vault.halted("backup_held=stop"):
            self.assertIn("another `leat backup`", vault.backup(code=1).err)
            server.leat("topics", "set", "latest", "--config", "cleanup.policy=compact")
            server.request("DELETE", "/v1/topics/in")
            self.send(server, 4, "latest")
            until("the topic is compacted", lambda: 0 not in self.values(server, "latest"))
        again = self.restored(vault)
        self.assertEqual((self.values(again), self.values(again, "latest")), ([1], [0, 1, 2, 3]))

    def after_a_pause_that_ran_out(self, switch: str) -> Server:
        server, vault = self.given(LEDGER)
        with vault.halted("backup_between=stop@2", switch):
            self.send(server, 2)
            server.settled("ledger")
        return self.restored(vault, LEDGER)

    def test_a_backup_that_hangs_lets_the_server_continue_and_restarts(self) -> None:
        server = self.after_a_pause_that_ran_out("")
        server.settled("ledger")
        self.assertEqual(self.values(server, "out"), [1, 2])

    def test_control_without_a_snapshot_the_job_and_its_output_disagree(self) -> None:
        server = self.after_a_pause_that_ran_out("backup_trusts_pause")
        server.wait_job("ledger", lambda j: "older than its published output" in (j["why"] or ""))

    def test_a_torn_tail_that_is_cut_meanwhile_fails_the_backup(self) -> None:
        server, vault = self.given()
        server.kill()
        with max(Path(server.data).glob("topics/*/0/*.log"), key=os.path.getsize).open("ab") as log:
            log.write(b"torn")
        with vault.halted("backup_held=stop", code=1):
            self.send(server.start(), 2)
        self.assertEqual(os.listdir(vault.path / "backups"), [])

    def test_killed_backups_and_removals_are_harmless(self) -> None:
        server, vault = self.given()
        vault.take()
        self.send(server, 2)
        server.terminate()
        for point in ("backup_write", "backup_discard"):
            for n in itertools.count(1):
                done = vault.backup(*["--keep", 1] * (point == "backup_discard"), code=None,
                                    env={"LEAT_FAIL": f"{point}=kill@{n}"})
                self.assertEqual(set(vault.states().values()), {"sound"})
                if done.code != -signal.SIGKILL:
                    break
            self.assertEqual((done.code, n > 2), (0, True))
        self.assertEqual(len(os.listdir(vault.path / "backups")), 2)
        self.assertEqual(self.values(self.restored(vault)), [1, 2])

    def test_control_pieces_of_a_failed_backup_must_be_compared(self) -> None:
        _, vault = self.given()
        vault.backup(code=1, env={"LEAT_FAIL": "backup_write=enospc"})
        vault.backup(env={"LEAT_FAIL": "backup_trusts_names"})
        self.assertEqual(vault.states(), {1: "unusable"})

    def test_no_backup_yet_is_distinguished_from_a_wrong_name(self) -> None:
        server = self.new_server()
        vault = Vault(server)
        self.assertIn("does not exist", vault.restore(server, code=1).err)
        vault.path.mkdir()
        self.assertIn("no finished backup", vault.restore(server, code=5).err)
        self.assertIn(f"{vault.path} 1",
                      leat("restore", f"{vault.path}@1", "--data", server.data, code=2).err)

    def test_no_server_starts_on_half_a_restore(self) -> None:
        _, vault = self.given()
        vault.take()
        server = self.new_server()
        for fail in ("backup_write=kill@1", "backup_write=enospc@3", "db_after_commit=kill"):
            self.assertNotEqual(vault.restore(server, code=None, env={"LEAT_FAIL": fail}).code, 0)
            self.assertIn("run `leat restore` again", server.refused().splitlines()[-1])
        vault.restore(server)
        self.assertEqual(self.values(server.start()), [1])

    def test_corruption_is_reported_and_repaired(self) -> None:
        _, vault = self.given()
        vault.take()
        log = next(f for f in vault.manifest(1)["files"] if f["path"][-4:] == ".log" and f["bytes"])
        piece = vault.path / "pieces" / log["pieces"][0]
        piece.write_bytes(piece.read_bytes()[::-1])
        self.assertEqual(vault.states(), {1: "unusable"})
        self.assertIn(log["path"], vault.restore(self.new_server(), code=1).err)
        vault.take("--reread")
        self.assertEqual(vault.states(), {1: "sound", 2: "sound"})
        piece.unlink()
        vault.take()
        (vault.path / "backups/3.json").write_text("{}")
        self.assertIn("damaged", vault.restore(self.new_server(), code=1).err)
        leat("backup", "remove", vault.path, "--keep", 1, "--yes", code=1)
        self.assertEqual(vault.states(), {1: "sound", 2: "sound", 3: "unusable"})

    def test_what_is_refused(self) -> None:
        server, vault = self.given()
        vault.take()
        self.assertIn("lost with it", leat("backup", f"{server.data}/b", "-d", server.data).err)
        self.assertIn("in use", vault.restore(server, code=4).err)
        server.terminate()
        self.assertIn("never overwrites data", vault.restore(server, code=4).err)
        self.assertIn("no job shop", vault.restore(server, "--job", "shop", code=1).err)
        shutil.rmtree(server.data)
        server.start()
        self.assertIn("a different data directory", vault.backup("--keep", 1, code=4).err)
        sound = (vault.path / "backups/1.json").read_bytes()
        for n, (was, becomes, says) in enumerate([(b'"topics/', b'"topics/../../', "`path`"),
                                                  (b'"format":1', b'"format":3', "newer leat")], 2):
            wrong = sound.replace(was, becomes)
            (vault.path / f"backups/{n}.json").write_bytes(wrong)
            (vault.path / f"backups/{n}.{digest(wrong)}").touch()
            self.assertIn(says, vault.restore(self.new_server(), code=1).err)

    def test_no_producer_id_is_reused(self) -> None:
        def new_id(server: Server) -> int:
            with server.connect() as c:
                return int(c.init_producer_id()[1])

        server, vault = self.given()
        vault.take()
        control = self.new_server()
        vault.restore(control, env={"LEAT_FAIL": "restore_as_copy"})
        self.assertEqual(given := new_id(server), new_id(control.start()))
        self.assertGreater(new_id(self.restored(vault)), given + 10**9)

    def test_no_schema_id_is_reused(self) -> None:
        def register(server: Server, name: str) -> int:
            schema = {"schema": record_schema(name)}
            return int(ask(server, "POST", f"/subjects/{name}/versions", schema)["id"])

        server, vault = self.given()
        vault.take()
        control = self.new_server()
        vault.restore(control, env={"LEAT_FAIL": "restore_as_copy"})
        self.assertEqual(lost := register(server, "Lost"), register(control.start(), "New"))
        restored = self.restored(vault)
        self.assertGreater(first := register(restored, "New"), lost + 9_000)
        self.assertLess(register(restored, "Next"), first + 2)


if __name__ == "__main__":
    main()
