// SPDX-License-Identifier: Apache-2.0
//
// A log-structured buffer for the waiting records of an interval join or a sort. Records are
// appended to packed blocks, which are stored as a few large rows and dropped whole. All blocks are
// in memory, so nothing is read after the start. What exceeds the memory budget moves to the rows
// of lanes.h, and a record is always in exactly one of the two. See record_blocks.c.
#ifndef LEAT_OPERATORS_CACHE_RECORD_BLOCKS_H
#define LEAT_OPERATORS_CACHE_RECORD_BLOCKS_H

#include "operators/cache/key_kinds.h"
#include "operators/cache/lanes.h"
#include "operators/cache/record_index.h"
#include "operators/cache/spill_filter.h"

struct record_blocks {
    struct lanes *lanes; // the overflow, which also has the operator and its settings
    struct state *state;
    struct record_index index[SIDES];
    struct spill_filter spilled;  // the keys that may have records in `lanes`
    struct record_block **blocks; // all blocks, oldest first
    size_t n_blocks, cap_blocks;
    struct record_block *open[SIDES];  // the block that takes each side's next record, or NULL
    struct record_block *early[SIDES]; // the side's block that was closed before it was full
    struct block_rows *dropped;        // the rows of dropped blocks, which the next write deletes
    size_t n_dropped, cap_dropped;
    struct dueheap heap;    // the records to emit on expiry, by window, key, side and seq
    size_t bytes;           // the memory of the blocks
    int64_t n_live;         // the number of records that had not expired at the last check
    int64_t stored_live;    // the value of n_live in the database
    int64_t stored_alive;   // the first window whose stored records count, as in the database
    size_t n_opened;        // the number of blocks opened since expired ones were last freed
    bool has_parked_record; // a parked record has locked one of the keys since the last write
    char *id;               // the id of `state`
    struct buf scratch, key;
    // The kinds of each part of the keys in either tier, and of some that have expired.
    uint64_t kinds[SIDES][LANES_PARTS_MAX];
};

// A key as lanes_spec.encode gives it, and its record_index_hash.
struct block_key {
    struct bytes bytes;
    uint32_t hash;
};

int record_blocks_open(struct record_blocks *b, struct lanes *lanes, struct err *e) LEAT_CHECKED;
void record_blocks_close(struct record_blocks *b); // safe to call on a zeroed struct
// Reads all blocks from the database. Call it before the first use, and after record_blocks_clear.
// Returns 1 if it has stopped at `bytes`, with the oldest blocks, which can then only be spilled.
int record_blocks_load(struct record_blocks *b, size_t bytes, struct err *e) LEAT_CHECKED;
// Forgets everything in memory.
void record_blocks_clear(struct record_blocks *b);
size_t record_blocks_held(const struct record_blocks *b);
// Returns a lower bound of the windows in the oldest block, or INT64_MAX if there is none.
int64_t record_blocks_first_window(const struct record_blocks *b);

// Encodes a key, which is valid until the next call of this function. LEAT_EKEY if it is invalid.
int record_blocks_key(struct record_blocks *b, const struct value *parts, struct block_key *out,
                      struct err *e) LEAT_CHECKED;
// Appends a record, whose `packed` must begin with the key's parts. Registers the undo.
void record_blocks_add(struct record_blocks *b, struct block_key key, int side,
                       const struct lane_new *r);
// Sets the record's `done` flag. The caller registers the undo of that field if it needs one.
void record_blocks_set_done(struct record_blocks *b, struct block_record *x);
// Unpacks the record's key into `parts`, and sets `rest` to what follows it.
void record_blocks_parts(const struct record_blocks *b, const struct block_record *x,
                         struct value *parts, struct bytes *rest);

// Returns the next record to emit at watermark w, or NULL. It stays in the heap. Records that wait
// for a parked record of their key leave the heap, until record_blocks_resume.
struct block_record *record_blocks_peek(struct record_blocks *b, int64_t w);
int record_blocks_resume(struct record_blocks *b, const struct value *key, int64_t since,
                         struct err *e) LEAT_CHECKED;

// The following functions must not be called while a record may still be undone.

// Drops the blocks whose records have all expired.
void record_blocks_expire(struct record_blocks *b);
// Moves the oldest blocks to the lanes' rows until at most `bytes` are held. Returns 1 if it has
// written a row, and otherwise 0.
int record_blocks_spill(struct record_blocks *b, size_t bytes, struct err *e) LEAT_CHECKED;
// Writes what has changed since the last write.
int record_blocks_write(struct record_blocks *b, struct err *e) LEAT_CHECKED;

#endif
