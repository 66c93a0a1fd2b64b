// SPDX-License-Identifier: Apache-2.0
//
// The manifest of one backup: each file of a data directory as a list of chunks (pieces), and the
// offsets of its topics and jobs. There is no I/O. Its JSON has these fields:
//
//   backup, taken,   the backup's number, its time, and the id of the broker or cluster
//   cluster
//   partitions       the `start` and `end` offset of each partition
//   jobs             for each version, the `next` offset of its `inputs`, and the number of records
//                    `made` and `published` for its `outputs`; `erased_ms`, the time of its last
//                    erasure, if any; with shards, also `shard` and `shards`
//   left_out         the jobs and shards that the backup lacks, if any
//   files            the `path`, `bytes` and `pieces` of each file, which is their concatenation. A
//                    piece is named by its digest, as `b2sum -l 256` prints it. A verified segment
//                    has `batches`, which is "intact" or "damaged", and if intact its `end` offset.
//                    The file next to a gap counts as damaged
#ifndef LEAT_BACKUP_MANIFEST_H
#define LEAT_BACKUP_MANIFEST_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/base/err.h"
#include "runtime/base/formats.h"

// Format 2 has jobs with shards, or lacks jobs. Any other backup is written in format 1, which
// older releases can restore.
#define MANIFEST_FORMAT VERSION_OF(BACKUP_MANIFEST)
enum { PIECE_BYTES = 4 * 1024 * 1024 };

// What a backup has found in the batches of a segment. Older releases neither check nor read this.
enum manifest_batches { BATCHES_UNCHECKED, BATCHES_INTACT, BATCHES_DAMAGED };

struct manifest_file {
    const char *path; // relative to the data directory
    int64_t bytes, mode, modified_ms, inode;
    const char **pieces; // the digests of the file's chunks, of PIECE_BYTES each but the last
    enum manifest_batches batches;
    int64_t end; // for an intact segment: the offset after its last batch
};

// A range of offsets or sequence numbers in one partition.
struct manifest_range {
    const char *topic, *topic_id;
    int64_t partition, from, to;
};

struct manifest_ranges {
    struct manifest_range *list;
    size_t n;
};

struct manifest_job {
    const char *name, *incarnation;
    int64_t version;
    struct manifest_ranges inputs;  // in each range, `to` is the next offset to read
    struct manifest_ranges outputs; // `to`: records produced; `from`: records published
    int64_t shard, shards;          // the shard and the job's number of them; zeros without shards
    int64_t erased_ms;              // the time of its last erasure, or 0
};

struct manifest {
    int64_t number, taken_ms;
    const char *cluster;               // the id of the cluster that has the topics, or ""
    struct manifest_ranges partitions; // the start and end offset of each topic partition
    struct manifest_job *jobs;
    struct manifest_file *files; // sorted by path
    const char **left_out;       // the jobs and shards ("JOB/1of2") that the backup lacks
    size_t n_jobs, n_files, n_left_out;
};

static inline size_t manifest_pieces(const struct manifest_file *f)
{
    return (size_t)(f->bytes / PIECE_BYTES + (f->bytes % PIECE_BYTES != 0));
}

static inline size_t manifest_piece_bytes(const struct manifest_file *f, size_t i)
{
    int64_t left = f->bytes - (int64_t)i * PIECE_BYTES;

    return left < PIECE_BYTES ? (size_t)left : PIECE_BYTES;
}

// Adds the JSON field "left_out", unless the backup is complete.
void manifest_put_left_out(const struct manifest *m, struct buf *out);
void manifest_encode(const struct manifest *m, struct buf *out);
// Parses a manifest. Returns LEAT_EUNSUPPORTED for a newer format, and LEAT_ECORRUPT for invalid
// input, including a path outside of the data directory.
int manifest_decode(struct bytes json, struct arena *a, struct manifest *out,
                    struct err *e) LEAT_CHECKED;
// Returns NULL if the backup has no such file.
const struct manifest_file *manifest_file(const struct manifest *m, const char *path);
// Returns the number of shards of a job, or of any job if `job` is NULL; 0 if it has none.
int64_t manifest_shards(const struct manifest *m, const char *job);
bool manifest_has_shard(const struct manifest *m, const char *job, int64_t shard);
int64_t manifest_bytes(const struct manifest *m);

#endif
