#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that data directories from earlier releases open intact and continue with equal results."""
import functools
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import (
    broker_state,
    debezium,
    entries,
    folders,
    laws,
    pipelines,
    schemas,
    search,
    shards,
    sinks,
    stamps,
    view_layouts,
    view_repairs,
    views,
    waiting,
)
from tests.support.server import main

# Outputs that differ between releases. Earlier releases processed a new record before they handled
# the timers and unmatched join records that were already due.
CORRECTED = ("ferry.quiet", "ferry.quiet times", "ferry.arrived", "ferry.arrived times")


def as_published(fresh, first_half, found):
    """Returns the expected contents. They equal `fresh`, except that each topic in CORRECTED begins
    with the records that the old release published."""
    return fresh | {name: found[name] + fresh[name][len(first_half[name]):] for name in CORRECTED}


@functools.cache
def fresh_halves(edition):
    """Returns the contents of a new directory after each half of the input."""
    halves = []
    with tempfile.TemporaryDirectory() as folder:
        for half in (0, 1):
            with folders.server(folder, holding=half == 1, edition=edition) as fresh:
                folders.send(fresh, half)
                halves.append(folders.contents(fresh))
    return halves


def check_entries(test: unittest.TestCase, *kinds: type[entries.Entry]) -> None:
    """Checks that each entry has its effect, and that the effect depends on the entry."""
    for kind in kinds:
        path = folders.HERE / f"entries-{kind.archive}.tar.gz"
        with test.subTest(path.name, kind=kind.__name__):
            entries.check(path, kind)
            with test.assertRaises(AssertionError):
                entries.check(path, kind, without_entry=True)


class Golden(unittest.TestCase):
    maxDiff = 4000

    def test_each_format(self) -> None:
        kept = [*folders.HERE.glob("format-*.tar.gz"), *folders.HERE.glob("external-*.tar.gz")]
        self.assertGreater(len(kept), 0)
        for path in sorted(kept):
            with self.subTest(path.name), tempfile.TemporaryDirectory() as folder:
                with tarfile.open(path) as tar:
                    tar.extractall(folder)
                external = path.name.startswith("external")
                with folders.server(folder, external) as s:
                    s.settled("ferry")
                    halves = fresh_halves(s.job("ferry")["edition"])
                    found = folders.contents(s)
                    wanted = [as_published(half, halves[0], found) for half in halves]
                    self.same(found, wanted[0])
                    folders.send(s, 1)
                    self.same(folders.contents(s), wanted[1])
                    if not external and path.name not in ("format-1.tar.gz", "format-2.tar.gz"):
                        broker_state.check_and_go_on(s)

    def test_a_registry_and_a_job_that_reads_it(self) -> None:
        kept = sorted(folders.HERE.glob("schemas-*.tar.gz"))
        self.assertGreater(len(kept), 0)
        for path in kept:
            with self.subTest(path.name):
                schemas.check_and_go_on(path)

    def test_protobuf_and_debezium(self) -> None:
        kept = sorted(folders.HERE.glob("protobuf-*.tar.gz"))
        self.assertGreater(len(kept), 0)
        for path in kept:
            with self.subTest(path.name):
                schemas.check_protobuf(path)

    def test_shared_keys_and_stale_rows_of_debezium(self) -> None:
        kept = sorted(folders.HERE.glob("debezium-*.tar.gz"))
        self.assertGreater(len(kept), 0)
        for path in kept:
            with self.subTest(path.name):
                debezium.check_and_go_on(path)

    def test_records_that_wait_are_published_once(self) -> None:
        kept = sorted(folders.HERE.glob("waiting-*.tar.gz"))
        self.assertGreater(len(kept), 0)
        for path in kept:
            with self.subTest(path.name):
                waiting.check_and_go_on(path)

    def test_automatic_versions_keep_their_ids_and_their_history(self) -> None:
        kept = sorted(folders.HERE.glob("stamps-*.tar.gz"))
        self.assertGreater(len(kept), 0)
        for path in kept:
            with self.subTest(path.name):
                stamps.check_and_go_on(path)

    def test_search_indexes_are_read_and_kept(self) -> None:
        kept = sorted(folders.HERE.glob("search-*.tar.gz"))
        self.assertGreater(len(kept), 0)
        for path in kept:
            with self.subTest(path.name):
                search.check_and_go_on(path)

    def test_shards_and_their_backup(self) -> None:
        kept = sorted(folders.HERE.glob("shards-*.tar.gz"))
        self.assertGreater(len(kept), 0)
        for path in kept:
            with self.subTest(path.name):
                shards.check_and_go_on(path)

    def test_state_and_parked_locks_of_format_4(self):
        kept = sorted(folders.HERE.glob("laws-*.tar.gz"))
        self.assertGreater(len(kept), 0)
        for path in kept:
            with self.subTest(path.name):
                laws.check_and_go_on(path)

    def test_deliveries_an_entity_and_a_deadline(self):
        kept = sorted(folders.HERE.glob("sinks-*.tar.gz"))
        self.assertGreater(len(kept), 0)
        for path in kept:
            with self.subTest(path.name):
                sinks.check_and_go_on(path)

    def test_materialized_views_and_their_stored_changes(self) -> None:
        kept = sorted(folders.HERE.glob("views-*.tar.gz"))
        self.assertGreater(len(kept), 0)
        for path in kept:
            with self.subTest(path.name):
                views.check_and_go_on(path)

    def test_views_with_wide_sums_and_without_keys(self) -> None:
        for level in view_layouts.JOBS:
            with self.subTest(level):
                view_layouts.check_and_go_on(level)

    def test_views_with_wrong_values_are_repaired(self) -> None:
        view_repairs.check()

    def test_named_entries(self) -> None:
        check_entries(self, *entries.WITHOUT_POSTGRES)

    def same(self, got: dict[str, object], want: dict[str, object]) -> None:
        self.assertEqual(got.keys(), want.keys())
        for name, rows in want.items():
            self.assertEqual(got[name], rows, name)
            self.assertTrue(rows, f"{name} is empty: it shows nothing")


class WithPostgres(unittest.TestCase):
    """The cases that need a PostgreSQL server, which `make test` does not install."""

    def test_a_rebuild_a_backup_and_a_spool(self) -> None:
        kept = sorted(folders.HERE.glob("pipelines-*.tar.gz"))
        self.assertGreater(len(kept), 0)
        for path in kept:
            with self.subTest(path.name):
                pipelines.check_and_go_on(path)

    def test_a_version_keeps_its_encoding_of_bytea(self) -> None:
        kept = sorted(folders.HERE.glob("capture-*.tar.gz"))
        self.assertGreater(len(kept), 1)
        for path in kept:
            with self.subTest(path.name):
                pipelines.check_capture(path)

    def test_a_spent_resume_stays_spent(self) -> None:
        check_entries(self, entries.SpentRequests)

    def test_an_outbox_keeps_its_ids(self) -> None:
        check_entries(self, entries.OutboxIds, entries.IdSample, entries.IdRanges)

    def test_a_spool_remembers_its_lost_rows(self) -> None:
        check_entries(self, entries.LostRows, entries.PurgedSpool)

    def test_a_spool_recognizes_a_restored_server(self) -> None:
        check_entries(self, entries.Landmark, entries.RolledBack)

    def test_a_spool_remembers_its_snapshots(self) -> None:
        check_entries(self, entries.TimeFields, entries.SnapshotEnd, entries.MissedChanges,
                      entries.LostChanges)

    def test_control_bytes_in_an_old_version_give_a_key_two_rows(self) -> None:
        with self.assertRaisesRegex(AssertionError, "01 FFFE.*41513D3D"):
            pipelines.check_capture(folders.HERE / "capture-1.tar.gz",
                                    LEAT_FAIL="pg_bytes_at_once")


if __name__ == "__main__":
    main()
