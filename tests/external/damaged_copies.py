#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Damages a standby's and then the owner's copy of a job that is replicated through Kafka."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.copy_damage import DAMAGED, KEY, TOTAL, file_with, flip, is_repaired
from tests.support.failover_case import FailoverCase, main


class DamagedCopies(FailoverCase):
    def test_neither_a_takeover_nor_the_owner_serves_a_flipped_bit(self):
        owner, standby = self.pair()
        self.send(TOTAL, key=KEY.encode())
        self.expect(owner)
        flip(standby)
        owner.kill()
        self.expect(standby)
        self.until("the copy is repaired", lambda: is_repaired(standby))
        owner.start()
        self.expect(owner)

        flip(standby)
        self.send(3)
        self.expect(standby)
        self.until("the copy is repaired again",
                   lambda: not file_with(standby, DAMAGED) and is_repaired(standby))
        self.expect(owner)
        self.assertNotIn("Check the disk", owner.trace())


if __name__ == "__main__":
    main()
