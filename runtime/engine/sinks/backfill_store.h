// SPDX-License-Identifier: Apache-2.0
//
// The engine's interface to the stored record of a backfill (backfill.h), and to keyset pagination
// over a table, a materialized view or the state of an aggregate.
#ifndef LEAT_ENGINE_SINKS_BACKFILL_STORE_H
#define LEAT_ENGINE_SINKS_BACKFILL_STORE_H

#include "runtime/engine/sinks/backfill.h"
#include "runtime/engine/store.h"

// This prefix and a sink name the entry of _leat_meta that has the record, as a JSON object.
#define BACKFILL_ENTRY "backfill:"

struct backfill_record {
    struct backfill_status status;
    const char *table; // the one that was asked for, or NULL
    int64_t nonce;     // a random number that is part of every id
    int64_t shape;     // backfill_plan.shape when the cursor was written
    int64_t source;    // the index of the source that is being read
    // The keys of the last row that was read and of the last one to read. NULL: not begun.
    const char *after, *last;
};

void backfill_record_encode(const struct backfill_record *r, struct buf *out);
// Reads that form, into the arena. BYTES_NULL gives the state BACKFILL_NONE.
struct backfill_record backfill_record_decode(struct bytes json, struct arena *a);
// Writes the fields of a status into an open JSON object.
void backfill_status_put(const struct backfill_status *s, struct buf *out);

// The rows of a table, or with `table` = -1 those of `state`.
struct backfill_rows {
    struct store *store;
    int table;
    struct state *state;
};

struct backfill_scan;

struct backfill_store {
    int (*load)(struct store *s, const char *sink, struct arena *a, struct backfill_record *out,
                struct err *e);
    int (*save)(struct store *s, const char *sink, const struct backfill_record *r, struct err *e);
    // Adds the request to _leat_rulings.
    int (*log)(struct store *s, const struct backfill_request *r, struct err *e);

    // Returns the handle of the operator's state that was opened last.
    struct state *(*find_state)(struct store *s, const char *id);
    int (*count)(struct backfill_rows rows, int64_t *n, struct err *e);
    // Opens a scan from r->after to r->last, which it first sets if that is NULL. Until the scan is
    // closed, states_ops.scan of rows.state reads from it. Close it also after a failure.
    int (*open)(struct backfill_rows rows, struct backfill_record *r, struct arena *a,
                struct backfill_scan **out, struct err *e);
    // Returns 1 and the next row of a table as an insertion, or 0.
    int (*next)(struct backfill_scan *scan, struct table_change *out, struct err *e);
    // Returns the key of the current row, in the arena of `open`.
    const char *(*position)(struct backfill_scan *scan);
    void (*close)(struct backfill_scan *scan);
};

#endif
