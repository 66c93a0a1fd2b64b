// SPDX-License-Identifier: Apache-2.0
//
// Looks up failed (parked) records in a job database, whether or not a server has the database
// open. All reads between open and close see the same commit.
#ifndef LEAT_PROJECTIONS_DLQ_PARKED_FILE_H
#define LEAT_PROJECTIONS_DLQ_PARKED_FILE_H

#include "runtime/engine/store.h"

struct parked_file;

// Opens the job database at `path`. Sets *out to NULL on failure.
int parked_file_open(struct parked_file **out, const char *path, struct err *e) LEAT_CHECKED;
void parked_file_close(struct parked_file *f); // accepts NULL
// Returns 1 and the row, which is valid until the next call, or 0 if no row has that id.
int parked_file_get(struct parked_file *f, int64_t id, struct parked_row *out,
                    struct err *e) LEAT_CHECKED;
// Counts the late records of all operators, also those that _leat_late no longer lists.
int parked_file_count_late(struct parked_file *f, int64_t *n, struct err *e) LEAT_CHECKED;
// Returns 1 if the parked record is also listed as a late record in _leat_late, else 0.
int parked_file_is_late(struct parked_file *f, const struct parked_row *row,
                        struct err *e) LEAT_CHECKED;
// Calls `each` for those late records. Its row has only a topic, a partition and an offset.
int parked_file_each_late(struct parked_file *f,
                          void (*each)(void *arg, const struct parked_row *position), void *arg,
                          struct err *e) LEAT_CHECKED;
// Gets the ids of the job's sources, each between two newlines.
int parked_file_sources(struct parked_file *f, struct arena *a, const char **ids,
                        struct err *e) LEAT_CHECKED;
// Gets the highest id ever assigned to a parked record.
int parked_file_last_id(struct parked_file *f, int64_t *id, struct err *e) LEAT_CHECKED;

// Calls `each` for every dead letter of a sink that blocks deliveries, with their number. They wait
// in the sink's queue, which this scans. The job database must have that queue.
int parked_file_count_queued(struct parked_file *f, void (*each)(void *arg, int64_t id, int64_t n),
                             void *arg, struct err *e) LEAT_CHECKED;

// Gives the request of a dead letter as a JSON object, or BYTES_NULL if it is no HTTP delivery.
int parked_file_request(struct parked_file *f, int64_t id, struct arena *a, struct bytes *json,
                        struct err *e) LEAT_CHECKED;

// Like jobfile_parked, but omits the original values and headers, which may be large.
int parked_file_outline(const char *path, int (*each)(void *arg, const struct parked_row *r),
                        void *arg, struct err *e) LEAT_CHECKED;

struct parked_range {
    int64_t first, last; // ids, both included
    bool with_blocked;   // also selects all blocked records, and every record that may block one
};

// Like parked_file_outline, for a range of ids. It stops when `each` returns a positive number.
// LEAT_ESQL: the file has format 3, which only parked_file_outline reads.
int parked_file_outline_range(struct parked_file *f, struct parked_range range,
                              int (*each)(void *arg, const struct parked_row *r), void *arg,
                              struct err *e) LEAT_CHECKED;

const char *parked_state_name(enum parked_state state);

#endif
