#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that all shards of a job end on the same code, with and without replication."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.failover_case import FailoverCase, main
from tests.support.runner import needs_test_build
from tests.support.server import Server, until

MARK = "query 'mark' { sql = 'select %d as n', merge = 'select min(n) as n from rows' }"


def marks(server):
    """Returns the number in the code of each shard."""
    answers = [server.get(f"/q/sums/mark?shard={shard}") for shard in range(2)]
    return [a.json[0]["n"] if a.status == 200 else None for a in answers]


class Shards(FailoverCase):
    def reload_with_a_failing_shard(self, server):
        until(lambda: f"both shards run\n{server.trace()}", lambda: marks(server) == [1, 1])
        server.file("sums.lua", self.code(more=MARK % 2))
        done = self.command(server, "reload", "sums", code=1)
        self.assertIn("shard 1 keeps trying", done.err)
        server.file("sums.lua", self.code(more=MARK % 3))  # a retry must not read the file
        until(lambda: f"both shards agree\n{server.trace()}", lambda: marks(server) == [2, 2])

    @needs_test_build
    def test_a_local_shard_that_fails_takes_the_code_later(self):
        server = Server("--topic", f"{self.tag}.in=2", "--shards", "sums=2",
                        env={"LEAT_FAIL": "reload_start=eio@2"})
        self.addCleanup(server.close)
        server.args.append(server.file("sums.lua", self.code(more=MARK % 1)))
        self.reload_with_a_failing_shard(server.start())

    @needs_test_build
    def test_a_replicated_shard_that_fails_takes_the_code_later(self):
        """The first two passages are the takeovers."""
        self.reload_with_a_failing_shard(self.group.start(
            "--shards", "sums=2", jobs={"sums.lua": self.code(more=MARK % 1)},
            env={"LEAT_FAIL": "reload_start=eio@4"}))


if __name__ == "__main__":
    main()
