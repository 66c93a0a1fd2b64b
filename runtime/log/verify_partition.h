// SPDX-License-Identifier: Apache-2.0
//
// Integrity check of a partition's files, for `leat verify` and the server's scrubber. It only
// reads, takes no lock and needs no open partition, so a server may use the directory meanwhile.
//
//   verify_partition.c           the directory: which segments must exist, and the small files
//   verify_segment.c   one segment: checksums, the sequence of offsets and epochs, its index
//
// Segments are read with O_DIRECT where possible, so that the page cache cannot hide damage, and
// keeps the data that consumers need.
#ifndef LEAT_LOG_VERIFY_PARTITION_H
#define LEAT_LOG_VERIFY_PARTITION_H

#include "runtime/base/buf.h"
#include "runtime/io/fs.h"

// Limit on the faults reported per segment. The last one covers the rest of the file.
#define VERIFY_FINDINGS_MAX 20

enum finding_kind {
    FINDING_CORRUPT,     // bytes that were durable have changed, or cannot be read
    FINDING_MISSING,     // offsets that were durable are in no file
    FINDING_WRONG_INDEX, // an intact index, which a server trusts, does not match its segment
    FINDING_TORN,        // torn tail of the last segment, which recovery will truncate
    FINDING_DERIVED,     // damage in a file that the server can ignore or rebuild
};

struct verify_finding {
    enum finding_kind kind;
    char file[40];              // file name in the partition's directory
    int64_t pos, bytes;         // byte range in the file; pos is -1 for the whole file
    int64_t offset, end_offset; // affected offsets, end exclusive; -1: unknown
    char what[ERR_TEXT_MAX];
};

// Returns whether the finding is real damage, as opposed to something that any crash may leave.
static inline bool finding_is_damage(const struct verify_finding *f)
{
    return f->kind != FINDING_TORN && f->kind != FINDING_DERIVED;
}

void finding_describe(const struct verify_finding *f, struct buf *out);

struct verify_counts {
    int64_t segments, batches, records, bytes;
};

struct verify {
    struct fs *fs;
    bool records;        // also decompress each batch and decode its records
    int64_t durable_end; // an offset up to which the next partition is known to have had records
    void (*found)(struct verify *v, const struct verify_finding *f);
    // Progress callback with the bytes read, about once per megabyte or batch. It may sleep.
    // Returning false ends the check with LEAT_ECANCELED.
    bool (*progress)(struct verify *v, int64_t bytes);
    struct verify_counts intact; // totals of the data found intact, over all partitions
};

// Checks the directory from `start_offset` or its log start, whichever is higher. An error means
// that the check could not run: LEAT_ENOTFOUND if the directory does not exist.
int verify_partition(struct verify *v, const char *dir, int64_t start_offset,
                     struct err *e) LEAT_CHECKED;

#endif
