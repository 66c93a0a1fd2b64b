// SPDX-License-Identifier: Apache-2.0
//
// A buffer of records by key and time, for stream joins, sliding windows and :sort. The records are
// stored as state rows behind a write-back cache. A lane is the list of one key's records on one
// side of a join. See lanes.c.
#ifndef LEAT_OPERATORS_CACHE_LANES_H
#define LEAT_OPERATORS_CACHE_LANES_H

#include "operators/cache/due_time_heap.h"
#include "operators/cache/keyblock.h"
#include "operators/cache/state_rowcache.h"
#include "runtime/engine/operator.h"

#define LANES_PARTS_MAX 30 // the maximum number of parts of a key

enum { SIDE_LEFT, SIDE_RIGHT, SIDES };

// A lane: the cached records of one key on one side of a join.
struct lane {
    struct lane_record **list; // sorted by time, then by seq
    size_t n, cap;
    int64_t from; // all records from this event time on are loaded; INT64_MAX: none are
    // The earliest (time, seq) at which a record was added or dropped. An operator that caches
    // results uses this to detect stale ones, and resets touched_time to INT64_MAX afterwards.
    int64_t touched_time, touched_seq;
    size_t loaded; // the number of records loaded from the database so far
};

struct lane_key {
    struct keyblock k;
    struct lane lanes[SIDES];
    struct cached cached;
    void *note; // the operator's own data for the key while it is cached; may be NULL
    size_t note_bytes;
};

struct lane_record {
    struct lane_key *key;
    int side;
    int64_t time;   // event time
    int64_t window; // the sort key of the stored row: event time + lanes_spec.ahead
    int64_t seq;    // the sequence number, in order of arrival
    struct due_link due;
    struct lane_flags {
        bool done;   // the record need not be emitted when it expires
        bool dirty;  // the record has changed since it was stored
        bool stored; // the record has a row in the database
    } flags;
    bool own_key;         // `packed` begins with the record's original key values
    bool listed;          // the record is in the dirty list
    size_t dirty_at;      // index in the dirty list, while listed
    struct value *values; // spec.n_values values, which point into `packed`
    struct bytes packed;  // the content as stored, in the record's own allocation
    size_t done_n;        // the stored length of `packed` once flags.done is set
};

// Replaces the content of `out` with the key's parts as bytes. Equal bytes mean the same key.
typedef int (*lanes_encode)(struct buf *out, const struct value *parts, int n, struct err *e);

struct lanes_spec {
    const char *const *key_names;
    int n_key;
    lanes_encode encode;
    bool plain;           // stored keys are decoded by group_key_plain, not by group_key_decode
    bool kept[SIDES];     // per join side: whether records are emitted when they expire
    int64_t ahead[SIDES]; // per join side: lane_record.window minus the record's event time
    int64_t out_ms;       // a record is emitted after watermark lane_record.window + out_ms
    int64_t dead_ms;      // a record is deleted after watermark lane_record.window + dead_ms
    void (*note_free)(void *note);
    int n_values; // values per record; the last is not stored once lane_flags.done is set
};

struct lanes {
    struct operator *op;
    struct lanes_spec spec;
    struct state *state;
    bool known;            // whether lanes_know has loaded the buffer's metadata
    bool whole;            // whether all unexpired records are in memory
    int64_t next_seq;      // seq of the next record
    int64_t stored_seq;    // the value of next_seq in the database
    struct rowcache cache; // the cached keys, as struct lane_key; changes are tracked per record
    // The records that must still be emitted on expiry, ordered by window, key, side and seq.
    struct dueheap heap;
    int64_t horizon; // `heap` has all records with lane_record.window up to this value
    int64_t beyond;  // the lowest stored lane_record.window above `horizon`; INT64_MIN: unknown
    struct lane_record **dirty; // the changed records that the next flush writes
    size_t n_dirty, cap_dirty;
    size_t written;     // number of rows written in this step
    int64_t purged_to;  // rows with a lower lane_record.window have all been deleted
    bool resumed;       // a failed record had delayed the record that lanes_next returned
    int64_t resumed_at; // the watermark just before a delayed record was due, if `resumed`
    struct buf scratch;
};

int lanes_open(struct lanes *b, struct operator *o, const struct lanes_spec *spec,
               struct err *e) LEAT_CHECKED;
void lanes_close(struct lanes *b); // safe to call after a failed lanes_open

// Returns lane_record.window, the sort position in the state table, for a record of time t.
int64_t lanes_window(const struct lanes *b, int side, int64_t t);
// Tests whether records with this lane_record.window have expired and may be deleted.
bool lanes_dead(const struct lanes *b, int64_t window);

// Loads the buffer's metadata. Call it before the first use, and again after an abort.
int lanes_know(struct lanes *b, struct err *e) LEAT_CHECKED;
// Finds or adds the key in the cache, without any I/O. Returns LEAT_EKEY for an invalid key.
int lanes_find(struct lanes *b, const struct value *parts, struct lane_key **out,
               struct err *e) LEAT_CHECKED;
// Loads the key's unexpired records of one join side, from `time` on, into memory.
int lanes_cover(struct lanes *b, struct lane_key *k, int side, int64_t time,
                struct err *e) LEAT_CHECKED;
// Returns the index of the first record of the lane that is not before (time, seq).
size_t lane_index(const struct lane *l, int64_t time, int64_t seq);
// Sets how many bytes the key's `note` adds to the cache's memory usage.
void lanes_note_bytes(struct lanes *b, struct lane_key *k, size_t bytes);
// Frees the key's expired records from memory, oldest first.
void lanes_trim(struct lanes *b, struct lane_key *k);

struct lane_new {
    int64_t time, seq;
    struct bytes packed; // the original key values if own_key is set, then the record's values
    bool own_key, done;
};
// Adds a record in memory. Returns NULL when `packed` does not hold spec.n_values values.
struct lane_record *lanes_add(struct lanes *b, struct lane_key *k, int side,
                              const struct lane_new *r);
// Undoes lanes_add: removes the record from memory and frees it.
void lanes_drop(struct lanes *b, struct lane_record *x);
void lanes_list(struct lanes *b, struct lane_record *x); // marks the record as changed
// Unpacks the record's original key values into `parts`, and sets `rest` to the record's other
// packed values. Both point into the record or its cached key.
int lanes_parts(const struct lanes *b, const struct lane_record *x, struct value *parts,
                struct bytes *rest) LEAT_CHECKED;

// Writes the record's row. It does not change the record's flags.
int lanes_write_row(struct lanes *b, struct lane_record *x, struct err *e) LEAT_CHECKED;
// Writes the row of a record that moves here from another buffer, without caching its key. It must
// be emitted already, or wait for a parked record, if it lies below the operator's watermark.
int lanes_insert_row(struct lanes *b, const struct value *parts, int side, const struct lane_new *r,
                     struct err *e) LEAT_CHECKED;
// Returns 1 if the state table has a row, expired or not, and otherwise 0.
int lanes_has_rows(struct lanes *b, struct err *e) LEAT_CHECKED;
// Finds the latest window of any row and returns 1, or returns 0 if there is no row.
int lanes_last_window(struct lanes *b, int64_t *last, struct err *e) LEAT_CHECKED;
// Stores next_seq. For an owner that knows that there are no records, this replaces lanes_flush.
int lanes_flush_seq(struct lanes *b, struct err *e) LEAT_CHECKED;

// Pops the next record that is due at watermark w and returns 1, or returns 0 if there is none. The
// caller must skip a record whose flags.done is set.
int lanes_next(struct lanes *b, int64_t w, struct lane_record **out, struct err *e) LEAT_CHECKED;
// Undoes the pop of lanes_next.
void lanes_put_back(struct lanes *b, struct lane_record *x);
// Finds a lower bound for the watermark at which the next record is emitted; INT64_MAX for none.
int lanes_due(struct lanes *b, int64_t *at, struct err *e) LEAT_CHECKED;

// These implement the hooks of the same names in struct operator_type.
int lanes_resume(struct lanes *b, const struct value *key, int64_t since,
                 struct err *e) LEAT_CHECKED;
int lanes_flush(struct lanes *b, struct err *e) LEAT_CHECKED;
void lanes_committed(struct lanes *b);
void lanes_aborted(struct lanes *b);
void lanes_shrink(struct lanes *b, size_t bytes);

#endif
