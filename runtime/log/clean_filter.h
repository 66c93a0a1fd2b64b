// SPDX-License-Identifier: Apache-2.0
//
// Log compaction's record filter: decides which records a cleaner pass keeps. It does no I/O. It
// first builds the key map from the dirty batches, then filters every batch of the partition in
// order.
//
//   record                                         result
//   at or above `mapped`                           kept
//   of an aborted transaction                      removed
//   without a key                                  kept: nothing can supersede it
//   with a newer record of its key                 removed
//   a tombstone                                    expires
//   a marker whose transaction has no batch left   expires, unless the producer state needs it
//   any other                                      kept
//
// A tombstone or marker expires in two steps: one pass writes a delete horizon into its batch, and
// a pass after that time removes it. By then the records that it refers to are gone from the disk.
// An empty batch is removed unless the producer state needs its header.
#ifndef LEAT_LOG_CLEAN_FILTER_H
#define LEAT_LOG_CLEAN_FILTER_H

#include "runtime/base/hashmap.h"
#include "runtime/log/cleaner.h"
#include "runtime/log/cleaner_key_map.h"

struct clean_filter {
    const struct clean_request *request;
    int64_t now_ms;
    int64_t expiry_ms; // delete horizons up to this time have passed (base/clock_jump.h)
    int64_t clean;     // end offset of the last compaction; delete horizons above it are ignored
    int64_t mapped;    // the key map covers the offsets from `clean` up to this one
    struct key_map keys;
    struct hashmap open_txns; // producers whose current transaction still has a batch in the log
    int64_t due_ms;           // the earliest delete horizon of the kept records
    int64_t removed;          // number of records removed since clean_filter_commit
    // Readers are sorted by offset. losses[i] counts the removed records between readers i and i +
    // 1. clean_filter_announce adds these up to get the records that each reader will miss.
    struct clean_loss *losses;
    struct arena arena;
    struct batch_builder builder;
};

struct clean_filter_batch {
    struct bytes bytes;
    bool aborted; // its records belong to a transaction that was aborted
    bool needed;  // recovery needs this batch to rebuild its producer's state
};

void clean_filter_init(struct clean_filter *s, const struct clean_request *q, int64_t clean,
                       int64_t now_ms);
void clean_filter_deinit(struct clean_filter *s);
// Adds the keys of a not yet compacted batch to the key map. Returns 1 when the map is full.
int clean_filter_map(struct clean_filter *s, const struct clean_filter_batch *b,
                     struct err *e) LEAT_CHECKED;
// Sets `out` to what is kept of a batch: the original bytes, new ones valid until the next call, or
// nothing. Returns LEAT_ECORRUPT if its checksum is wrong.
int clean_filter_apply(struct clean_filter *s, const struct clean_filter_batch *b,
                       struct bytes *out, struct err *e) LEAT_CHECKED;
// Calls on_loss for each reader that will miss records. Call it before replacing the segments.
void clean_filter_announce(struct clean_filter *s);
// Adds the missed records to each reader's totals, after the segments have been replaced. Returns
// the number of records removed.
int64_t clean_filter_commit(struct clean_filter *s);

#endif
