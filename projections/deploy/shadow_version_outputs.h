// SPDX-License-Identifier: Apache-2.0
//
// Stores the output records of a job version in shadow mode, which does not publish them:
//
//   _leat_unmatched   records that only the shadow version, or only the primary, has produced
//   _leat_owed        unpublished outputs, whose record or timer the primary version has yet to run
//
// On becoming primary, a shadow version publishes those outputs and empties both tables.
#ifndef LEAT_PROJECTIONS_DEPLOY_SHADOW_VERSION_OUTPUTS_H
#define LEAT_PROJECTIONS_DEPLOY_SHADOW_VERSION_OUTPUTS_H

#include "runtime/engine/store.h"

// A record's hashes: `identity` covers topic, key and time, and `content` the value as well.
struct shadow_outputs_hashes {
    int64_t identity, content;
};

// The records with one topic, key and time on which the shadow and the primary version disagree.
struct shadow_outputs_difference {
    struct bytes topic, key;
    int64_t time;
    int64_t n_old, n_new;
    struct bytes old_value, new_value; // the start of one value from each version
};

// Counts `n` outputs of the shadow version, or -n outputs of the primary version if n < 0. Returns
// 1 if the other version has produced matching outputs, else 0.
int shadow_outputs_add(struct store *s, struct shadow_outputs_hashes h, int64_t n,
                       const struct outbox_row *r, struct err *e) LEAT_CHECKED;
// Samples the unmatched records: deletes those with identity & mask != 0, and counts the rest.
int shadow_outputs_downsample(struct store *s, int64_t mask, int64_t *left,
                              struct err *e) LEAT_CHECKED;
int shadow_outputs_differences(struct store *s,
                               void (*each)(void *arg, const struct shadow_outputs_difference *d),
                               void *arg, struct err *e) LEAT_CHECKED;

// Returns 1 if only the primary version is known to have produced a record with this content.
int shadow_outputs_is_only_old(struct store *s, int64_t content, struct err *e) LEAT_CHECKED;

// Stores an output to publish at switchover. r->partition is that of its input record. `firing` is
// the number of the pending item that caused it (shadow_pending_items.h), or 0.
int shadow_outputs_defer(struct store *s, const struct outbox_row *r, int64_t firing,
                         struct err *e) LEAT_CHECKED;
// Marks the stored, unpublished outputs with r's topic and key as superseded by a newer record.
int shadow_outputs_supersede(struct store *s, const struct outbox_row *r,
                             struct err *e) LEAT_CHECKED;
// Calls `each` for the outputs stored by shadow_outputs_defer, with the firing as their `id`. It
// may return UNPUBLISHED_DELETE, or UNPUBLISHED_STOP, which is passed on.
int shadow_outputs_each_pending(struct store *s, int (*each)(void *arg, const struct outbox_row *r),
                                void *arg, struct err *e) LEAT_CHECKED;
// Ends shadow mode: passes the deferred outputs to `each`, then deletes all shadow data,
// unless `each` has returned UNPUBLISHED_STOP.
int shadow_outputs_end(struct store *s, int (*each)(void *arg, const struct outbox_row *r),
                       void *arg, struct err *e);

#endif
