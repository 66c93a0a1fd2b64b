#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Damages a standby's and then the owner's copy of a job that is replicated through Kafka."""
import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.failover_case import FailoverCase, main
from tests.support.hosting_cases import FlippedBits


class DamagedCopies(FlippedBits, FailoverCase):
    def test_a_backup_warns_of_a_copy_that_it_cannot_compare(self):
        owner = self.group.start()
        self.send(1)
        self.expect(owner)
        backup = ("backup", f"{owner.folder}/backups")
        self.until("the copy is compared", lambda: (
            done := self.command(owner, *backup, "--json", code=None)
        ).code == 0 and not done.err and "not_compared" not in json.loads(done.out))
        owner.kill()
        self.assertIn("may contain damage", self.command(owner, *backup).err)
        self.assertEqual(json.loads(self.command(owner, *backup, "--json").out)["not_compared"],
                         ["sums"])

    def test_an_owner_starts_with_an_edit_that_could_pass_for_damage_at_feature_level_1(self):
        code = self.code(more='query "limit" { sql = "select 2 as n" }')
        owner = self.group.start("--hold-level", jobs={"sums.lua": code})
        self.query(owner)
        self.until("the file is recorded", (self.directory(owner) / "submitted").exists)
        owner.terminate()
        owner.file("sums.lua", code.replace("select 2", "select 3"))
        self.assertEqual(self.query(owner.start(), "/q/sums/limit"), [{"n": 3}])


if __name__ == "__main__":
    main()
