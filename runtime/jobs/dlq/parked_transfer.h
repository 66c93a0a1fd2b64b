// SPDX-License-Identifier: Apache-2.0
//
// The transfer of parked records from a server to `leat dlq`, in pages of JSON. The command builds
// the same parked_set from them as from a job database, so its verbs do not know the difference.
//
// A page has the rows of one commit, from a given id on. Different pages may be of different
// commits. Ids have no shard. Bytes that are not UTF-8 are in the field NAME_base64.
#ifndef LEAT_JOBS_DLQ_PARKED_TRANSFER_H
#define LEAT_JOBS_DLQ_PARKED_TRANSFER_H

#include "runtime/jobs/dlq/parked_set.h"

enum { PARKED_TRANSFER_ROWS_MAX = 1000, PARKED_TRANSFER_BYTES = 4 << 20 };

// Writes the page that starts at the id `first`. `l` is empty. If l->whole is set, the records have
// their values and headers; otherwise the page lists the positions of late records.
int parked_transfer_write(struct parked_set *l, int64_t first, struct buf *out,
                          struct err *e) LEAT_CHECKED;
// Does the same for the rows of parked_set_load_actions.
int parked_transfer_write_actions(struct parked_set *l, int64_t first, struct buf *out,
                                  struct err *e) LEAT_CHECKED;

struct parked_transfer {
    struct parked_transfer *older; // for the reader's list of pages
    int shard;
    int64_t first, next; // the page covers the ids from `first` to before `next`
    struct parked_record *rows;
    size_t n;
    struct value late;
    int edition;         // that of the job
    const char *sources; // as in parked_set
    int64_t n_late;      // as from parked_file_count_late
};

// Fetches the page of page->shard that starts at page->first, into the arena.
int parked_transfer_fetch(struct parked_remote *from, bool whole, struct arena *a,
                          struct parked_transfer *page, struct err *e) LEAT_CHECKED;
// Returns whether the page lists the record's position as late.
bool parked_transfer_is_late(const struct parked_transfer *page, const struct parked_row *row,
                             struct arena *a);

#endif
