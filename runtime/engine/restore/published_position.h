// SPDX-License-Identifier: Apache-2.0
//
// A job's published position: its identity as a producer, the input offsets of one of its commits,
// and how many records it had produced for each output partition by then. It is stored outside the
// job database, for the case that this is lost (restore/lost_database.h). This file does no I/O.
#ifndef LEAT_ENGINE_RESTORE_PUBLISHED_POSITION_H
#define LEAT_ENGINE_RESTORE_PUBLISHED_POSITION_H

#include "runtime/base/buf.h"
#include "runtime/engine/store.h"

// Initialize it to zero.
struct published_position {
    int64_t producer_id;
    struct uuid incarnation; // the job's identity on an external cluster
    int version;
    uint64_t fingerprint;   // of the plan
    int64_t now;            // the job's clock
    int64_t deadline_clock; // the time up to which deadlines have fired; 0: none has
    int64_t parked;         // parked records other than commands, whose outputs are not published
    int64_t divergence;     // a mask of enum divergence
    struct store_offset *offsets;
    struct publisher_mark *counts; // each with `made` as its count, and without a topic name
    size_t n_offsets, n_counts;
    struct arena arena;
};

struct plan;

// The place where the position of one job or shard is stored.
struct position_store {
    // Appends what was stored last. Returns LEAT_ENOTFOUND if there is nothing.
    int (*get)(struct position_store *s, struct buf *out, struct err *e);
    // Replaces it atomically and durably.
    int (*put)(struct position_store *s, struct bytes encoded, struct err *e);
    // Tests whether another shard of the job may have published. Each stores its position first.
    bool (*has_other_shard)(struct position_store *s, const struct plan *p);
};

void published_position_encode(const struct published_position *p, struct buf *out);
// Replaces *p with the stored position. Fails with LEAT_ENOTFOUND, LEAT_ECORRUPT, or for a newer
// format with LEAT_EUNSUPPORTED.
int published_position_load(struct published_position *p, struct position_store *s,
                            struct err *e) LEAT_CHECKED;
void published_position_deinit(struct published_position *p);
// Tests whether the job may have read any input by then.
bool published_position_has_input(const struct published_position *p);
// Returns the count of the partition in `of`, or NULL if the position has none.
const struct publisher_mark *published_position_count(const struct published_position *p,
                                                      const struct publisher_mark *of);

#endif
