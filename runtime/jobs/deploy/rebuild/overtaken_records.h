// SPDX-License-Identifier: Apache-2.0
//
// Finds the records that the old version has parked, and that later records have overtaken there.
//
// Such a record locks nothing, so the new version processes it in its place, and keeps its outputs
// as unpublished (shadow_host.h). The outputs of the later records count as published. At an
// operator whose result depends on the order, however, the two versions may give one effect to
// different records. It is then published twice, as after a dedupe, or never, like the pair that a
// later record completes in a join.
//
// A record that could not be decoded has no keys in the old version, so they are observed in the
// new one. Its database keeps two kinds of numbers until the switchover: for a key of an operator,
// the parked record that has used it last, and for such a record, the next user of its key.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_OVERTAKEN_RECORDS_H
#define LEAT_JOBS_DEPLOY_REBUILD_OVERTAKEN_RECORDS_H

#include "projections/deploy/table_diff.h"
#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/engine/run/run.h"
#include "runtime/jobs/deploy/rebuild/output_comparison.h"

struct overtaken;

struct overtaken_report {
    int64_t n;
    char first[160]; // the position of one of the records
    int line;        // that of the operator at which it was overtaken
};

// The arguments must outlive the result.
struct overtaken *overtaken_new(const struct lineage *l, const struct primary *old,
                                struct store *store);
void overtaken_free(struct overtaken *t); // accepts NULL
// Returns the listener for the new version's run, or NULL if it has nothing to observe now.
struct key_listener *overtaken_listener(struct overtaken *t);
// Stores what the open step has observed. overtaken_end_step forgets it, also after an abort.
int overtaken_store(struct overtaken *t, struct err *e) LEAT_CHECKED;
void overtaken_end_step(struct overtaken *t);
// Reports nothing if `result` shows that the affected outputs are what the new version computes.
int overtaken_find(struct overtaken *t, const struct comparison *c,
                   const struct comparison_result *result, struct overtaken_report *out,
                   struct err *e) LEAT_CHECKED;

#endif
