# SPDX-License-Identifier: Apache-2.0
"""The console of a follower says whether the cluster survives one more failure."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import ConsoleTest
from tests.support.cluster import Cluster
from tests.support.server import main


class Overview(ConsoleTest):
    def test_the_overview_follows_the_loss_of_two_nodes(self):
        cluster = self.enterContext(Cluster())
        leader, (watched, other) = cluster.leader(), cluster.followers()
        b = self.browser
        b.open(watched, "")
        b.see("3 of 3")
        b.see(f"node {leader.number} leads; 1 may fail")
        other.kill()
        b.see("2 of 3 nodes in sync: one more failure stops all writes")
        leader.kill()
        b.see("has no leader")


if __name__ == "__main__":
    main()
