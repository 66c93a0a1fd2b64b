# SPDX-License-Identifier: Apache-2.0
"""The tests of a purge that are the same on one server and on three nodes."""

import json
import re
import signal
import subprocess

from tests.e2e.cluster.namespaced_cluster import enter_namespaces
from tests.support import runner
from tests.support.disk import no_disk_here
from tests.support.erasure import places, search
from tests.support.purge_scenario import MARKERS, Scenario
from tests.support.server import ROOT, binary
from tests.support.webhook_receiver import Receiver

# The failpoints of a purge, by the roles of the nodes that pass them.
FAILPOINTS = {
    "single leader follower": """clean_written clean_indexed clean_renamed clean_unlinked
        purge_segment_rewritten""",
    "single leader": """purge_stage_stored purge_stage_finished purge_versions_deleted
        purge_states_replaced purge_history_replaced purge_records_cleared purge_letters_blanked
        purge_diagnostics_cleared purge_findings_stored purge_round_confirmed purge_events_ordered
        purge_redaction_stored purge_rewriting purge_rewritten purge_swept""",
    "leader": "purge_marked purge_log_truncated",
}
PASSAGES_MAX = 8  # more than there are stages; a rewrite passes its failpoint very often
OUTPUTS = """local addresses = person:events() :where "type == 'Registered'"
  :select { "id", email = "data.email" }
addresses:to "mail"
addresses:http "crm"
addresses:into(table "invoices" [[ id text primary key, email text ]])
"""


def failpoints(role: str) -> list[str]:
    text = (ROOT / "runtime/base/failpoints.def").read_text()
    defined = set(re.findall(r"^FAILPOINT\((clean_\w+|purge_(?!restore)\w+)\)", text, re.M))
    listed = set(" ".join(FAILPOINTS.values()).split())
    assert listed == defined, f"FAILPOINTS and failpoints.def differ in {listed ^ defined}"
    return [name for roles, names in FAILPOINTS.items() if role in roles for name in names.split()]


def add_crashes(case: type, role: str, stride: int) -> None:
    """Adds a test for each failpoint and fault. The short variant takes one in `stride`, which
    must be odd so that it has both faults."""
    pairs = [(point, fault) for point in failpoints(role) for fault in ("kill", "power")]
    for point, fault in pairs[::runner.size(stride, 1)]:
        def test(self, point=point, fault=fault):
            if fault == "power" and no_disk_here():
                self.skipTest(no_disk_here())
            self.assertTrue(crash_at(role, point, 1, fault), f"the {role} does not pass {point}")
            for passage in range(2, runner.size(1, PASSAGES_MAX) + 1):
                if not crash_at(role, point, passage, fault):
                    break

        setattr(case, f"test_{fault}_{role}_at_{point}", runner.needs_test_build(test))


def crash_at(role: str, point: str, passage: int, fault: str) -> bool:
    """Returns whether the failpoint has acted. The purge must go on without a second command."""
    with Scenario(1 if role == "single" else 3, fail=f"{point}=kill@{passage}",
                  has_disk=fault == "power") as s:
        s.start(leader=role == "follower").spread()
        victim = s.victim.process
        with s.load():
            command = [binary(), "purge", "people", "--yes", "--json", "--data", s.leader().data]
            first = s.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE,
                                                     stderr=subprocess.PIPE))
            s.callback(first.kill)
            s.until("the node dies, or the purge ends",
                    lambda: victim.poll() is not None or first.poll() is not None, 180)
            if first.returncode not in (None, 0):  # the node is dying, or it is behind
                s.until("the node dies, or is clean", lambda: victim.poll() is not None
                        or not search(s.victim.data, *MARKERS))
            if victim.poll() is None:
                return False
            assert victim.returncode == -signal.SIGKILL, s.victim.trace()
            first.kill()
            s.crash()
            s.start()
            report = s.purge("--status", "--follow")
            s.check_report(report)
        s.await_clean()
        if fault == "power" and report["clean"]:  # what the report says must be durable
            s.crash()
            assert not search(s.victim.data, *MARKERS), search(s.victim.data, *MARKERS)
            s.start()
        s.elect(0)
        s.verify()
    return True


class Purges:
    """A mixin for a TestCase."""

    nodes: int

    def test_no_marker_remains_although_a_rebuild_is_under_way(self):
        s = self.enterContext(Scenario(self.nodes)).start().spread()
        s.save_next_version()
        with s.load():
            s.admin("reload", "people")
            s.check_report(s.purge("--yes"))
            s.until("the rebuild ends by itself", lambda: s.leader().job("people")["version"] == 3)
        s.await_clean()
        s.verify()

    def test_no_marker_remains_although_a_new_version_is_held(self):
        s = self.enterContext(Scenario(self.nodes)).start().spread()
        s.switch("--hold")
        self.assertIn("3.db", {hit.path.rpartition("/")[2].partition("-")[0]
                               for hit in search(s.leader().data, *MARKERS)})
        self.assertEqual(s.purge("--dry-run")["state"], "previewed")
        self.assertEqual(s.events(), s.before)
        with s.load():
            s.check_report(s.purge("--yes"))
            s.admin("switch", "people", "--accept")
        s.await_clean()
        s.verify()

    def test_markers_remain_only_where_the_report_says(self):
        receiver = self.enterContext(Receiver(lambda request: 503))
        sink = f'crm = {{ http = "{receiver.url}" }}'
        s = self.enterContext(Scenario(self.nodes, OUTPUTS, sink)).start().spread()
        backups = f"{s.victim.folder}/backups"
        s.admin("backup", backups)
        for _ in range(2):  # the second purge no longer knows the values
            report = s.purge("--yes")
            self.assertFalse(report["clean"])
            self.assertNotRegex(json.dumps(report), "|".join(m[:10] for m in MARKERS))
            kept, unreached = ({(note["kind"], note["name"]) for note in report[outcome]}
                               for outcome in ("kept", "not_reached"))
            self.assertEqual(kept, {("table", "invoices"), ("deliveries", "crm")}, report)
            self.assertLessEqual({("output", "mail"), ("sink", "crm")}, unreached)
            self.assertIn("backups", dict(unreached))
            # Live rows are also in the files that store and replicate the running version.
            storage = {"database 2.db", "database 2.db.standby", "wal", "state log people"}
            for node in set(s.nodes) - set(s.absent_nodes(report)):
                s.until("the rows are found",
                        lambda n=node: "table invoices" in places(n.data, *MARKERS))
                self.assertLessEqual(places(node.data, *MARKERS) - storage,
                                     {"table invoices", "table _leat_deliveries", "topic mail"})
        self.assertTrue(search(backups, *MARKERS))
        s.check_events()


def main() -> None:
    # Another test's new mount namespace would keep a disk attached across its power cut.
    if not no_disk_here():
        enter_namespaces()
    runner.main(runner.OverlappingRunner)
