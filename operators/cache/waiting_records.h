// SPDX-License-Identifier: Apache-2.0
//
// A two-tier buffer of records by key and time, for interval joins and :sort. New records go into
// packed blocks (record_blocks.h). Those that exceed the memory budget move to rows (lanes.h),
// which earlier formats used for all. While there are such rows, lookups and expiry merge both.
#ifndef LEAT_OPERATORS_CACHE_WAITING_RECORDS_H
#define LEAT_OPERATORS_CACHE_WAITING_RECORDS_H

#include "operators/cache/record_blocks.h"
#include "operators/cache/stored_kinds.h"

struct waiting_records {
    struct record_blocks blocks;
    struct lanes rows;
    bool fast;      // new records go into `blocks`; otherwise into `rows`
    bool loaded;    // `blocks` and `has_rows` have been read from the database
    bool has_rows;  // `rows` may have records
    size_t settled; // the memory of `blocks` after the last flush or load
    // Whether the kinds of the keys in `rows` must still be known after a restart.
    bool finds_kinds;
    struct stored_kinds stored_kinds;
};

// A record of either tier.
struct waiting_record {
    struct block_record *in_block; // NULL if the record is in a lane
    struct lane_record *in_lane;
};

// A key in both tiers. It is valid until the next key is looked up.
struct waiting_key {
    const struct value *parts;
    struct block_key block;
    struct lane_key *lane; // NULL if the rows need not be searched
};

// A cursor over one key's records of one side, in the order of time and seq.
struct waiting_cursor {
    struct record_range blocks;
    const struct lane *lane;
    size_t in_lane; // the index of the lane's next record
};

static inline int64_t waiting_time(struct waiting_record x)
{
    return x.in_block != NULL ? x.in_block->time : x.in_lane->time;
}

static inline int64_t waiting_seq(struct waiting_record x)
{
    return x.in_block != NULL ? x.in_block->seq : x.in_lane->seq;
}

static inline int waiting_side(struct waiting_record x)
{
    return x.in_block != NULL ? x.in_block->side : x.in_lane->side;
}

static inline struct bytes waiting_key_bytes(struct waiting_record x)
{
    return x.in_block != NULL ? block_record_key(x.in_block) : x.in_lane->key->k.key;
}

static inline bool waiting_is_done(struct waiting_record x)
{
    return x.in_block != NULL ? x.in_block->done : x.in_lane->flags.done;
}

// Returns the kinds that each part of the key may have on one side. It needs `finds_kinds`.
static inline const uint64_t *waiting_key_kinds(const struct waiting_records *w, int side)
{
    return w->blocks.kinds[side];
}

// Set `fast` and `finds_kinds` first. Of the spec, only the key, `kept` and `ahead` may be set.
int waiting_open(struct waiting_records *w, struct operator *o, const struct lanes_spec *spec,
                 struct err *e) LEAT_CHECKED;
void waiting_close(struct waiting_records *w); // safe to call after a failed waiting_open
// Loads the buffer if necessary. Call it at the start of each record.
int waiting_load(struct waiting_records *w, struct err *e) LEAT_CHECKED;

// Looks up a key, without any I/O, for a search of one side from the event time `from` on, which is
// INT64_MAX if there will be none. Returns LEAT_EKEY for an invalid key.
int waiting_find(struct waiting_records *w, const struct value *parts, int side, int64_t from,
                 struct waiting_key *out, struct err *e) LEAT_CHECKED;
// Opens a cursor for the search that waiting_find was told of. Expired records may be among them.
int waiting_search(struct waiting_records *w, const struct waiting_key *k, int side, int64_t from,
                   struct waiting_cursor *out, struct err *e) LEAT_CHECKED;
// Opens a cursor that begins with all records of the same key, side and time as x, which
// waiting_next_expired has just returned.
int waiting_peers(struct waiting_records *w, struct waiting_record x, struct waiting_cursor *out,
                  struct err *e) LEAT_CHECKED;
// Returns false at the end.
bool waiting_next(struct waiting_cursor *c, struct waiting_record *out);

// Begins a new record, whose content the caller then appends to *content.
int waiting_begin(struct waiting_records *w, const struct waiting_key *k, struct buf **content,
                  struct err *e) LEAT_CHECKED;
// Adds the record that was begun, and registers the undo.
void waiting_add(struct waiting_records *w, const struct waiting_key *k, int side, int64_t time,
                 bool done);
// Unpacks the record's original key into `parts`, and finds its content. Neither is a copy.
int waiting_unpack(const struct waiting_records *w, struct waiting_record x, struct value *parts,
                   struct bytes *content) LEAT_CHECKED;
// Marks a record as one that need not be emitted. waiting_match also registers the undo.
void waiting_set_done(struct waiting_records *w, struct waiting_record x);
void waiting_match(struct waiting_records *w, struct waiting_record x);

// Pops the next record that has expired at this watermark and is not done, in the order of window,
// key, side and seq. Returns 1, or 0 if there is none.
int waiting_next_expired(struct waiting_records *w, int64_t watermark, struct waiting_record *out,
                         struct err *e) LEAT_CHECKED;

// These implement the hooks of the same names in struct operator_type.
int64_t waiting_due(struct waiting_records *w);
int waiting_resume(struct waiting_records *w, const struct value *key, int64_t since,
                   struct err *e) LEAT_CHECKED;
int waiting_flush(struct waiting_records *w, struct err *e) LEAT_CHECKED;
void waiting_committed(struct waiting_records *w);
void waiting_aborted(struct waiting_records *w);
void waiting_prefetch(const struct waiting_records *w, const uint64_t *hashes, int n);
size_t waiting_held(const struct waiting_records *w);
void waiting_shrink(struct waiting_records *w, size_t bytes);
bool waiting_overflows(struct waiting_records *w);
int waiting_spill(struct waiting_records *w, struct err *e) LEAT_CHECKED;

#endif
