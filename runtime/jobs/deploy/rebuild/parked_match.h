// SPDX-License-Identifier: Apache-2.0
//
// Matches the parked records of a shadow version with those of the old version. The shadow keeps
// those parked (engine/deploy/kept_records.h), so the two sets are normally equal:
//
//   parked in the old version   in the new version    at the switchover
//   at any entry                at the same entry     it stays parked; a kept one is retried
//   at its source               not, or further on    its outputs so far are unpublished
//   inside the job              not at that entry     an objection, if it leads to an output
//   not                         at any entry          an objection
//
// A row of the new version is marked with what has been published for it (NUMBER_PUBLISHED).
//
// A record is not kept, but processed in its original place, if it leads to no topic or sink. The
// same holds for an input record that locks nothing, whose outputs are published at the switchover.
// A retry in the old version while the new one waits is repeated there at the same offsets, without
// outputs. A rollback repeats automatic retries by the clock, so they can look up other rows than
// they did in the newer version. The tables may then disagree with what was published, and the
// server logs a warning.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_PARKED_MATCH_H
#define LEAT_JOBS_DEPLOY_REBUILD_PARKED_MATCH_H

#include "projections/deploy/version_lineage.h"
#include "runtime/engine/deploy/primary_version_position.h"

struct shadow_hooks;
struct switch_report;

struct parked_match {
    const struct lineage *lineage;
    const struct primary *old;
    bool *keeps_at; // by node: a record that enters there may lead to an output
    struct buf name;
};

// The arguments must outlive `m`. A zeroed struct may be passed to parked_match_deinit.
void parked_match_init(struct parked_match *m, const struct lineage *l, const struct primary *old);
void parked_match_deinit(struct parked_match *m);

// Fills the fields old_ids and publishes_by_time, in the arena of `l`.
void parked_match_describe_operators(const struct lineage *l, struct shadow_hooks *out);

// Tests whether the old version has the input record at this position parked at its source, and
// has yet to publish its outputs.
bool parked_match_is_unprocessed(const struct parked_match *m, struct bytes position);
// Tests whether the old version has the record of this dead letter parked without one.
bool parked_match_lacks_letter(struct parked_match *m, const struct outbox_row *letter);
// Marks the new version's rows, and fills the report's fields about parked records. Both versions
// must be halted, and the store needs an open transaction.
int parked_match_report(struct parked_match *m, struct store *s, struct switch_report *out,
                        struct err *e) LEAT_CHECKED;

#endif
