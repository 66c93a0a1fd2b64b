// SPDX-License-Identifier: Apache-2.0
//
// Determines which records a job's inputs still retain, since a rebuild can read only those.
// Records are lost when retention or a client deletes them, when their topic is recreated, or when
// outbox rows are deleted after reading.
#ifndef LEAT_JOBS_DEPLOY_RETAINED_INPUT_RANGES_H
#define LEAT_JOBS_DEPLOY_RETAINED_INPUT_RANGES_H

#include "projections/deploy/missing_state.h"
#include "runtime/base/buf.h"
#include "runtime/plan/plan.h"

struct cluster_check;

struct retained_input {
    int64_t there;           // an upper bound of the records still in the job's inputs
    int64_t gone;            // records that have been deleted from the inputs
    struct buf where;        // the deleted records per topic, as "60 of moves, 2 of orders"
    struct buf notes;        // a line for each input whose losses cannot be counted
    enum input_loss *losses; // what each source has lost, indexed by plan node
};

// Inspects the inputs that job version `before` has read. Safe while a server runs. An input that
// cannot be inspected counts as complete. `external` describes an external cluster, or is NULL.
void retained_input_inspect(struct retained_input *l, const char *data_dir, const struct plan *p,
                            int before, const struct cluster_check *external);
void retained_input_deinit(struct retained_input *l);
// Sets the entry in `out` of each source that job version `before` has not read, and whose topic
// has lost its first records. `before` is 0 for a version that reads all its inputs anew.
void retained_input_of_new_sources(const char *data_dir, const struct plan *p, int before,
                                   const struct cluster_check *external, struct missing_input *out);
// Returns whether an input has lost records that job version `before` has read (local topics only).
bool retained_input_has_loss(const char *data_dir, const struct plan *p, int before);
// Returns whether the inputs still have all records after the offsets in the database at `path`.
bool retained_input_can_resume(const char *data_dir, const char *path,
                               const struct cluster_check *external);
// Returns whether the topic is known not to exist.
bool retained_input_is_missing(const char *data_dir, const char *topic,
                               const struct cluster_check *external);

#endif
