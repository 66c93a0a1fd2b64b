// SPDX-License-Identifier: Apache-2.0
//
// The groups of the sort-merge difference in output_handover.c, which alone includes this file.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_OUTPUT_GROUPS_H
#define LEAT_JOBS_DEPLOY_REBUILD_OUTPUT_GROUPS_H

#include "runtime/base/failpoint.h"
#include "runtime/engine/deploy/corrections.h"
#include "runtime/plan/plan_shard.h"

enum entry {
    ENTRY_CURRENT,  // an output of a current row
    ENTRY_UNSENT,   // the old code has yet to publish a change of the key, so its value is unknown
    ENTRY_COMING,   // the new code will publish the key's value in any case
    ENTRY_IN_USE,   // in row 0: the new code has some row for the key
    ENTRY_REPLACED, // in row 0: a waiting change replaces a row of the key, and may retract it
};

// The entries of one destination, key and row. Each buffer is an encoded correction, or empty.
struct group {
    struct buf key;
    struct buf added, kept, deletion;
    bool is_coming, is_in_use;
};

// What is known of the rows of one destination and key.
struct shared_key {
    struct group visible;                    // row 0
    int64_t remaining, deleted;              // numbers of rows
    uint64_t remaining_order, deleted_order; // as from order_of, for the last of each
    bool is_pending, is_corrected; // whether any row has a pending change, or a correction
};

static inline void group_deinit(struct group *g)
{
    buf_deinit(&g->key);
    buf_deinit(&g->added);
    buf_deinit(&g->kept);
    buf_deinit(&g->deletion);
}

// Returns the group's new output, which is empty if it has none.
static inline const struct buf *value_of_group(const struct group *g)
{
    return g->added.n > 0 ? &g->added : &g->kept;
}

static inline void set_bytes(struct buf *to, struct bytes from)
{
    buf_clear(to);
    buf_append_bytes(to, from);
}

static inline struct outbox_row decoded(const struct buf *correction)
{
    struct outbox_row r;

    return correction_decode(buf_bytes(correction), &r) ? r : (struct outbox_row){0};
}

// Returns a hash of the key within which a correction is ordered.
static inline uint64_t order_of(const struct buf *correction)
{
    return bytes_hash(decoded(correction).key, 0);
}

static inline void send_again(struct group *g)
{
    if (g->added.n == 0)
        set_bytes(&g->added, buf_bytes(&g->kept));
}

static inline uint64_t hash_row(struct bytes row)
{
    return fail_switch("sink_one_row_per_path") ? 1 : bytes_hash(row, 0) | 1; // negative control
}

static inline bool is_of_other_shard(const struct plan *p, const struct buf *correction)
{
    struct outbox_row r;

    return plan_is_sharded(p) && correction_decode(buf_bytes(correction), &r) &&
           (bytes_is_null(r.key) || plan_shard_of_key(p, r.key) != p->shard.index);
}

#endif
