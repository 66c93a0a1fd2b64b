// SPDX-License-Identifier: Apache-2.0
//
// An in-memory view of one job's dead-letter queue: its parked (failed) records, and which record
// blocks which. The CLI and the HTTP routes use it to select records.
#ifndef LEAT_JOBS_DLQ_PARKED_SET_H
#define LEAT_JOBS_DLQ_PARKED_SET_H

#include "projections/dlq/parked_file.h"
#include "runtime/browse/deserializer.h"
#include "runtime/base/buf.h"
#include "runtime/jobs/dlq/parked_id.h"

// The outcome of a retry, edit or skip for one failed record. docs/reference/states.md is generated
// from these comments.
enum dlq_outcome {
    // Outcome `left`: The record is unchanged, because it does not contain the string to find, or a
    // bulk action ended before it.
    DLQ_LEFT,
    // Outcome `cured`: The record was reprocessed. `behind` counts the unblocked records that ran,
    // and `held_by` names one that then failed. If an operator had more than 100 late records in
    // that batch, it also has `may_be_late`, which a task counts.
    DLQ_REPROCESSED,
    // Outcome `late`: The record was reprocessed, but was late for an operator.
    DLQ_LATE,
    // Outcome `failed`: The record failed again; see `class` and `message`.
    DLQ_FAILED,
    // Outcome `waiting`: The action is stored but the job has not performed it yet, or the record
    // is now blocked by an earlier one.
    DLQ_WAITING,
    // Outcome `skipped`: The skip and its reason were stored.
    DLQ_SKIPPED,
    // Outcome `edited`: The new value was stored.
    DLQ_EDITED,
    // Outcome `gone`: The record had already been reprocessed when the action reached it.
    DLQ_GONE,
    // Outcome `overtaken`: The record was not applied, because it would overwrite data from a later
    // record.
    DLQ_OVERTAKEN,
    // Outcome `undone`: Its skip, or the edit with which it was reprocessed, is no longer in force.
    DLQ_UNDONE,
    DLQ_OUTCOMES
};

struct parked_record {
    struct parked_row row;
    struct decoded_part decoded;                  // the value as decoded with its schema
    struct bytes stored;                          // the value as stored, before schema decoding
    struct bytes decoded_key, decoded_record_key; // only in records that a server has sent
    struct bytes type; // the record's field `type`, else its header eventType, else BYTES_NULL
    struct parked_record *head; // the record that blocks this one, or NULL
    struct parked_record *next; // the next record that the same failed record blocks, or NULL
    size_t n_blocked;           // how many records this one blocks
    size_t n_queued;            // how many deliveries it blocks; set by parked_set_count_queued
    struct bytes request;       // the JSON of an HTTP delivery, or BYTES_NULL; set with n_queued
    bool is_action;             // it stands for a skip or edit of a record without a stored row
    bool chosen;
    bool undoes;            // the bulk action is to undo its skip, or that edit
    struct bytes new_value; // the edited value to store; BYTES_NULL: restore the original
    enum dlq_outcome outcome;
    int64_t ran;           // how many records that were blocked by this record have since run
    int64_t next_failed;   // the id of a record that this one blocked and that then failed, or 0
    int64_t n_late_before; // the job's count of late records before the action
    bool may_be_late;      // it was reprocessed, and the list of late records has overflowed since
};

// A server that has the job's databases (parked_transfer.h).
struct parked_remote {
    // Gets the JSON of a page. `shard` may be PARKED_NO_SHARD.
    int (*fetch)(struct parked_remote *r, int shard, int64_t first, bool whole, struct buf *json,
                 struct err *e);
    bool of_actions; // the page is to have the rows of parked_set_load_actions instead
};

struct parked_set {
    struct arena arena;
    const char *job, *path; // the job's name, and the path of the database read last
    // With shards, the database of each shard that was read, and the shard of `path`. The ids in
    // `rows` then include the shard (parked_id.h). Without shards, shard_paths is NULL.
    const char **shard_paths;
    int shard;
    struct parked_record *rows; // the failed and blocked records, ordered by id
    size_t n, cap;
    int edition;                       // that of the job; set by parked_set_load
    const char *sources;               // as from parked_file_sources; NULL: unknown
    int64_t n_left_out;                // the count of parked_set_leave_out_requests
    struct deserializer *deserializer; // decodes values and keys that have a schema
    bool whole;                        // values and headers were loaded, not only metadata
    struct parked_remote
        *remote; // if set, it is read instead of the paths, and decodes the records
};

// Creates an empty set, which takes ownership of `deserializer`.
struct parked_set parked_set_new(const char *job, bool whole, struct deserializer *deserializer);
// Chooses the database that is read next: that of a shard, or with PARKED_NO_SHARD that of a job
// without shards. Shards must follow in ascending order.
void parked_set_use(struct parked_set *l, int shard, const char *path);
// Returns the shard given to parked_set_use last.
int parked_set_shard(const struct parked_set *l);
// Adds the failed records of that database.
int parked_set_load(struct parked_set *l, struct err *e) LEAT_CHECKED;
// Adds the skips and edits of that database whose records have no row (inherited_actions_list).
int parked_set_load_actions(struct parked_set *l, struct err *e) LEAT_CHECKED;
// Sets l->edition and l->sources from that database.
int parked_set_read_edition(struct parked_set *l, struct err *e) LEAT_CHECKED;
// Adds a copy of one row of that database, without linking it to others. Ids must ascend.
const struct parked_record *parked_set_add(struct parked_set *l, const struct parked_row *row);
// Counts the deliveries that the dead letters of that database's sinks block. This can scan
// a long queue, so it is not part of loading.
int parked_set_count_queued(struct parked_set *l, struct err *e) LEAT_CHECKED;
void parked_set_deinit(struct parked_set *l);
// Returns the record with that id, or NULL and LEAT_ENOTFOUND in `e`.
struct parked_record *parked_set_find(const struct parked_set *l, int64_t id, struct err *e);

// Rereads records of a set, each from the database of its shard. It starts as {set}.
struct parked_reader {
    const struct parked_set *set;
    struct parked_file *file;      // the open database, or NULL
    int shard;                     // the shard of `file`
    struct parked_transfer *pages; // what the set's server has sent, newest first
    struct arena arena;            // the memory of `pages`
};

// Like parked_file_get, with the ids of the set.
int parked_reader_get(struct parked_reader *r, int64_t id, struct parked_row *out,
                      struct err *e) LEAT_CHECKED;
// Like parked_file_is_late, for the row that parked_reader_get has just found to be gone.
int parked_reader_is_late(struct parked_reader *r, const struct parked_row *row,
                          struct err *e) LEAT_CHECKED;
// Like parked_file_count_late, for the database in which parked_reader_get has just sought `id`.
int parked_reader_count_late(struct parked_reader *r, int64_t id, int64_t *n,
                             struct err *e) LEAT_CHECKED;
void parked_reader_close(struct parked_reader *r);

// A filter on dead-letter records. A record must match every field that is not NULL. If `state` is
// NULL, blocked and skipped records do not match. "edited" matches all with an edit in force.
struct parked_filter {
    const char *class, *key, *cause, *state;
};

// The first `n` records, from the id `first` on, that match a filter.
struct parked_page {
    int64_t first;
    size_t n;
    const struct parked_filter *filter; // NULL matches every record
};

// Reads one page of records without their values, and the records that are needed to link the
// blocked ones. `l` is empty, and `f` is its database. page.first has no shard.
int parked_set_load_page(struct parked_set *l, struct parked_file *f, struct parked_page page,
                         struct err *e) LEAT_CHECKED;

// Returns LEAT_EUSAGE if the filter names an unknown error class or state.
int parked_filter_check(const struct parked_filter *f, struct err *e) LEAT_CHECKED;
// Tests whether the filter's state can match the rows of parked_set_load_actions.
bool parked_filter_has_actions(const struct parked_filter *f);
void parked_set_choose(struct parked_set *l, const struct parked_filter *f);
// Deselects the commands whose callers have their failure, which only a retry by id may run.
void parked_set_leave_out_requests(struct parked_set *l);
// Returns LEAT_EINVAL if a selected record does not match the filter. A NULL state matches any.
int parked_set_check_filter(struct parked_set *l, const struct parked_filter *f,
                            struct err *e) LEAT_CHECKED;
// Returns LEAT_EINVAL if a selected record is blocked by another, and so cannot be retried.
int parked_set_check_unblocked(const struct parked_set *l, struct err *e) LEAT_CHECKED;

enum { SELECTION_SIZE = 40 };

struct parked_set_count {
    int64_t records, keys, blocked, left_out;
    char selection[SELECTION_SIZE]; // the highest selected id, and a hash of all selected ids
};

struct parked_set_count parked_set_count(const struct parked_set *l);
void parked_set_count_json(const struct parked_set_count *n, struct buf *out);
// Keeps only the records that a dry run selected. Returns LEAT_EEXISTS if that set has changed.
int parked_set_restrict(struct parked_set *l, const char *selection, struct err *e) LEAT_CHECKED;

// Tests whether the job has made the row's value, which is then not the record at its position.
bool parked_row_is_derived(const struct parked_set *l, const struct parked_row *row,
                           struct arena *a);
// Parses the record's headers and returns their number, which is 0 if they cannot be read.
size_t parked_row_headers(const struct parked_row *row, struct arena *a, struct header **out);
// Decodes a schema-encoded value in `row` to JSON, which is what users see and edit. Rows loaded
// with `whole` are already decoded.
struct decoded_part parked_set_decode(const struct parked_set *l, struct parked_row *row,
                                      struct arena *a);
// Tests whether the row looks like a mirror's: a delivery with an array as its key, and without an
// input record. So does that of a timer with a compound key.
bool parked_row_may_be_mirrored(const struct parked_row *row);
struct bytes parked_row_type(const struct parked_row *row, struct arena *a);
// Decodes `raw`, which is the row's `key` or `record_key`, if it has a schema.
struct bytes parked_row_decode_key(const struct parked_set *l, const struct parked_row *row,
                                   struct bytes raw, struct arena *a);
// Returns the key as a string, which is empty if the record has no key.
struct bytes parked_row_key(const struct parked_set *l, const struct parked_row *row,
                            struct arena *a);

#endif
