// SPDX-License-Identifier: Apache-2.0
//
// An erasure, and its header in JOB.events (jobs/erasure/erasure.h). No I/O.
#ifndef LEAT_PLAN_ERASURE_ERASURE_H
#define LEAT_PLAN_ERASURE_ERASURE_H

#include "runtime/record/redaction/redaction.h"

// The header of a command's last event after ctx:erase():
// {"id": UID, "fields": [...], "events": N}.
#define EVENT_HEADER_ERASE "leat.erase"

struct erasure {
    int64_t sequence; // the sequence number of the erasing event
    struct bytes uid; // an id that stays the same if a restore appends the event again
    struct bytes entity, id;
    int64_t version;        // the entity's version with that event
    int64_t command_offset; // the offset of its command, or -1
    int64_t n_events;       // how many consecutive events, up to this one, the command has
    int64_t at;             // its time
    struct bytes fields;    // a JSON array: the header's, those purged before, and the declared
    int64_t purged_at;      // 0 while it is pending
};

struct erasure_page {
    int64_t after, through; // sequence numbers; `after` advances to the last one that is returned
    bool only_pending;
    size_t n;              // in: the most erasures; out: their count
    struct erasure *items; // out: in the arena
};

// An entity's state while it is computed again.
struct entity_fold {
    struct bytes entity, id;
    int64_t version;  // the number of events so far
    struct buf state; // in the operator's encoding
};

// Returns the value of EVENT_HEADER_ERASE, from `uid`, `fields` and `n_events`.
struct bytes erasure_header(const struct erasure *x, struct arena *a);

#endif
