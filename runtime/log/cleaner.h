// SPDX-License-Identifier: Apache-2.0
//
// Log compaction, as in Kafka: only the newest record of each key is kept. Offsets, order and
// timestamps do not change.
//
//   clean_plan.c     whether to clean, and how far
//   clean_filter.c   which records are kept
//   cleaner.c        one pass over the segments
//   segment_swap.c   replacing old segments with new ones
//
// The scheduler looks for work when a segment is rolled, when a setting changes, and every
// log.cleaner.backoff.ms. After an I/O error in a swap, the partition accepts no more records.
//
// Only one thread at a time cleans a partition. Others may append, read and delete meanwhile.
//
// After a crash, each segment is either unchanged or fully cleaned.
#ifndef LEAT_LOG_CLEANER_H
#define LEAT_LOG_CLEANER_H

#include <stdatomic.h>

#include "runtime/log/partition.h"

// Limit CLEANER_KEY_BYTES_MAX (Broker, bytes): Memory for the keys of one pass of log compaction,
// which is about 1.5 million keys of 20 bytes. More keys require more passes, and each pass
// rewrites the part of the partition that is already compacted.
#define CLEANER_KEY_BYTES_MAX (64 * 1024 * 1024)

struct clean_rule {
    int64_t delete_retention_ms;
    int64_t min_lag_ms, max_lag_ms;
    double dirty_ratio_min;
};

// Counts of records that were removed before a reader reached them.
struct clean_loss {
    int64_t replaced;  // the reader will see a newer record of the key instead
    int64_t deletions; // tombstones: the reader will never learn that the key was deleted
};

struct clean_reader {
    int64_t next;           // the first offset that the reader has not read
    bool holds;             // the cleaner waits for this reader, up to max_lag_ms
    struct clean_loss lost; // output: records removed before this reader read them
};

struct clean_request {
    struct clean_rule rule;
    size_t key_bytes_max;
    struct clean_reader *readers; // sorted by their next offset to read
    size_t n_readers;
    const atomic_bool *stop; // set it to cancel compaction (LEAT_ECANCELED); may be NULL
    // Called before records that a reader has not read are removed, so that a crash cannot lose the
    // notification. May be NULL.
    void (*on_loss)(void *arg, size_t reader, struct clean_loss loss);
    void *arg;
};

struct clean_result {
    bool cleaned; // a compaction pass has run, and another may be due at once
    bool held;    // compaction is due, but waits for a reader to catch up
    int64_t removed_records, freed_bytes;
};

// Returns the offset up to which the last finished pass cleaned, or 0. Thread-safe; reads a file.
int64_t partition_cleaned(struct partition *p);
// Like partition_cleaned, for a partition directory that another process may have open.
int64_t partition_dir_cleaned(struct fs *fs, const char *dir);
// Returns when cleaning will be due if nothing is appended and no reader blocks it; INT64_MAX:
// never.
int64_t partition_clean_at(struct partition *p, const struct clean_rule *rule);
// Runs one compaction pass if one is due. After an error every segment is either unchanged or
// compacted. LEAT_ECORRUPT: a batch is damaged, and is left unchanged. LEAT_EBUSY: a follower has
// begun to copy the batches (partition_hold_cleaner).
int partition_clean(struct partition *p, const struct clean_request *q, struct clean_result *r,
                    struct err *e) LEAT_CHECKED;

#endif
