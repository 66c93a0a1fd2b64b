// SPDX-License-Identifier: Apache-2.0
//
// Checks the files of a partition, for `leat verify` and for the server's scrubber. It only reads,
// takes no lock, and needs no open partition, so a server may work on the folder meanwhile.
//
//   verify.c           the folder: which segments there must be, and the small files
//   verify_segment.c   one segment: checksums, the chain of offsets and epochs, its index
#ifndef LEAT_LOG_VERIFY_H
#define LEAT_LOG_VERIFY_H

#include "runtime/base/buf.h"
#include "runtime/io/fs.h"

// Findings about one segment. The last of them reaches to the end of the file.
#define VERIFY_FINDINGS_MAX 20

enum finding_kind {
    FINDING_CORRUPT,     // bytes that were durable have changed, or cannot be read
    FINDING_MISSING,     // offsets that were durable are in no file
    FINDING_WRONG_INDEX, // an intact index, which a server believes, does not fit its segment
    FINDING_TORN,        // the end of the last segment, which recovery will cut
    FINDING_DERIVED,     // a file that the server does without, or makes again
};

struct verify_finding {
    enum finding_kind kind;
    char file[40];              // the name in the partition's folder
    int64_t pos, bytes;         // the place in the file; pos is -1 for the file as a whole
    int64_t offset, end_offset; // the records concerned, the end not among them; -1: unknown
    char what[ERR_TEXT_MAX];
};

// Whether somebody has to act. Any crash may leave findings of the other kinds.
static inline bool finding_is_damage(const struct verify_finding *f)
{
    return f->kind != FINDING_TORN && f->kind != FINDING_DERIVED;
}

// Appends where in its file the finding is, which offsets it concerns, and what is wrong.
void finding_describe(const struct verify_finding *f, struct buf *out);

struct verify_counts {
    int64_t segments, batches, records, bytes;
};

struct verify {
    struct fs *fs;
    bool records; // also inflate each batch and decode its records
    void (*found)(struct verify *v, const struct verify_finding *f);
    // Is told of the bytes that were read, a megabyte or a batch at a time, and may sleep. False
    // ends the check with LEAT_ECANCELED.
    bool (*go_on)(struct verify *v, int64_t bytes);
    struct verify_counts sound; // what was found intact, added up over all calls
};

// Checks the folder from `start_offset` or its own start, whichever is higher. An error means that
// the check could not be made: LEAT_ENOTFOUND when there is no such folder.
int verify_partition(struct verify *v, const char *dir, int64_t start_offset,
                     struct err *e) LEAT_CHECKED;

#endif
