// SPDX-License-Identifier: Apache-2.0
//
// What a person decides about a parked record, or rules about an input or output. Essay in
// decision.c.
#ifndef LEAT_ENGINE_DLQ_DECISION_H
#define LEAT_ENGINE_DLQ_DECISION_H

#include "runtime/engine/store.h"

enum decision_kind {
    DECISION_RETRY,     // try it again now
    DECISION_SKIP,      // give it up; the records that wait for it go on
    DECISION_EDIT,      // put another value in the place of its own
    DECISION_OVERWRITE, // try it again now, and let it overwrite what later records have written
    DECISION_UNDO,      // take back its skip and its edit
    DECISION_RULING,
};

// The names of the first kinds, in their order.
#define DECISION_WORDS "retry", "skip", "edit", "overwrite", "undo"

// What a retry of an HTTP delivery renders again with the job's current code.
enum render_scope {
    RENDER_NONE,   // nothing, unless the record has been edited
    RENDER_PARKED, // the parked delivery
    RENDER_BLOCKED, // also the deliveries that it blocks
};

static inline enum render_scope render_scope_of(bool render, bool behind)
{
    return behind ? RENDER_BLOCKED : render ? RENDER_PARKED : RENDER_NONE;
}

struct decision {
    enum decision_kind kind;
    int64_t id;          // the record's row in _leat_parked
    struct bytes reason; // why the record is skipped
    struct bytes value;  // the edited value; BYTES_NULL: the original again
    struct ruling ruling;
    enum render_scope render;
};

// Inside a step. LEAT_ENOTFOUND: no such parked record. LEAT_EINVAL: that cannot be decided; the
// step should be aborted then.
int decision_apply(struct store *s, const struct decision *d, int64_t now,
                   struct err *e) LEAT_CHECKED;
// LEAT_EINVAL: the record waits for another one, and is not tried out of its turn.
int decision_may_retry(const struct parked_row *row, struct err *e) LEAT_CHECKED;

#endif
