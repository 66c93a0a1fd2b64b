// SPDX-License-Identifier: Apache-2.0
//
// The lanes that a sink (engine/sinks/window.h) has spilled to disk: a temporary table with a small
// cache, opened at the first use. It is derived from the queue, so nothing in it is durable.
//
// The first error is kept in `rc`. After it, nothing is stored or found.
#ifndef LEAT_DB_LANE_SPILL_H
#define LEAT_DB_LANE_SPILL_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"

enum spill_kind { SPILL_PARKED, SPILL_DEFERRED, SPILL_WAITING, SPILL_BISECTED, SPILL_KINDS };
enum { SPILL_STATEMENTS = 6 };

// The fields are those of struct lane, and of its first item.
struct spilled_lane {
    struct bytes name;
    enum spill_kind kind;
    int64_t rank; // the order within its kind: `left_from` if it is deferred, or else `due`
    int64_t left_from, left_to, bisected_to, failed_at;
    int32_t limit, attempts;
};

struct lane_spill {
    struct db *db;
    struct db_stmt *statements[SPILL_STATEMENTS];
    bool in_memory; // whether to do without a file
    int64_t n[SPILL_KINDS], total;
    int64_t next_due[SPILL_KINDS]; // the lowest rank of each kind that waits, if it has a lane
    struct buf name;
    int rc;
    struct err error;
};

// Forgets all lanes and the error, and frees the memory. A zeroed struct is empty too.
void lane_spill_clear(struct lane_spill *s);
void lane_spill_put(struct lane_spill *s, const struct spilled_lane *l);
// Makes `seq` the last row of the lane, and returns whether there is such a lane.
bool lane_spill_extend(struct lane_spill *s, struct bytes name, int64_t seq);
// Makes a lane that is parked at `seq` due, ahead of those that wait. Returns whether there is one.
bool lane_spill_unpark(struct lane_spill *s, struct bytes name, int64_t seq);
// Removes the last lane of a kind with at most that rank, or else the first one. Its name is valid
// until the next call.
bool lane_spill_take(struct lane_spill *s, enum spill_kind kind, int64_t rank,
                     struct spilled_lane *out);

#endif
