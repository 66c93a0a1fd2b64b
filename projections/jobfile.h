// SPDX-License-Identifier: Apache-2.0
//
// The job file: one SQLite database per job version, in which everything a step does commits
// together. This is what the app opens; the engine sees it as a store (engine/store.h), the HTTP
// side as a query reader (engine/query.h).
#ifndef LEAT_PROJECTIONS_JOBFILE_H
#define LEAT_PROJECTIONS_JOBFILE_H

#include "projections/deploy/differences.h"
#include "runtime/engine/query.h"
#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/engine/store.h"

struct db;
struct db_disk;

struct jobfile_options {
    const char *path; // jobs/<job>/<version>.db; NULL: in memory
    bool throwaway;   // a rebuild: not synced, thrown away after a crash
    bool from_now;    // accept a changed plan: what is there keeps the old meaning
    bool drop;        // accept that operators and tables are gone, and what they keep with them
    bool is_test;     // a refusal advises the options of t:upgrade
    int free_version; // the version number that a refusal advises; 0: the one after the plan's
    size_t cache_bytes; // the size of the page cache; 0: the default
    const char *previous; // an earlier version's file, whose rows guide the page size; may be NULL
    const char *vanished_fields; // the new value of JOBFILE_VANISHED; NULL: it stays as it is
    // Runs like a step in the transaction that opens the file, after the upgrade. May be NULL.
    int (*upgraded)(void *arg, struct store *s, struct err *e);
    void *upgraded_arg;
};

// The entry of _leat_meta with the fields that the job uses although they have left their schemas.
#define JOBFILE_VANISHED "vanished_fields"

// How a plan differs from the one that a file was made for.
struct jobfile_comparison {
    struct differences differences;
    bool unused;        // nothing has been read or made yet
    int64_t records;    // the records read so far, which is the most that a rebuild would read
    int64_t per_second; // records per second over the last commits; -1: not known
};

// Opens or creates, and takes the lock beside it. The plan must be finished and outlive the store.
// LEAT_ELOAD (a table, view or index of the plan), LEAT_ELOCKED, LEAT_EUNSUPPORTED (made by a newer
// leat), LEAT_EINVAL (another job's file, or the plan has changed and needs another version),
// LEAT_ECORRUPT, LEAT_EIO.
int jobfile_open(struct store **out, const struct plan *p, const struct jobfile_options *o,
                 struct err *e) LEAT_CHECKED;
// jobfile_check, and then jobfile_open in memory, in half the time of the two. The store holds at
// most 1 GiB.
int jobfile_open_checked(struct store **out, const struct plan *p, struct err *e) LEAT_CHECKED;
// Compares the plan with the file's. It only reads, so the file may be in use. LEAT_ENOTFOUND if
// there is no file.
int jobfile_compare(const struct plan *p, const char *path, struct arena *a,
                    struct jobfile_comparison *out, struct err *e) LEAT_CHECKED;
// Opens the committed contents of the in-memory store *s again, for a plan that may have changed.
// The new store replaces *s, which is closed; after a failure *s is as it was. Of the options only
// `from_now`, `drop`, `is_test` and `upgraded` count.
int jobfile_reopen(struct store **s, const struct plan *p, const struct jobfile_options *o,
                   struct err *e) LEAT_CHECKED;
// Another store in memory that holds what is committed in `of`, for the same plan: much cheaper
// than opening a new one. `of` is in memory and outlives the copy and what is reopened from it.
int jobfile_copy(struct store **out, struct store *of, struct err *e) LEAT_CHECKED;
// Writes what is committed in the in-memory store `s` to a new file, which is not synced.
int jobfile_save(struct store *s, const char *path, struct err *e) LEAT_CHECKED;
// Opens a store in memory with what is committed in the file that `of` has open, for the same plan.
int jobfile_load(struct store **out, struct store *of, struct err *e) LEAT_CHECKED;
// Opens or creates the file on a simulated disk, always for the plan of `like`, which outlives it.
int jobfile_open_simulated(struct store **out, struct store *like, struct db_disk *disk,
                           struct err *e) LEAT_CHECKED;

// Whether jobfile_open would take the changes of the plan, and if not the error that it would give;
// LEAT_EINVAL. Read-only, as jobfile_compare; a file that is not there can be opened.
int jobfile_may_open(const struct plan *p, const struct jobfile_options *o,
                     struct err *e) LEAT_CHECKED;
// Whether the file's job has read or made anything. Read-only, as jobfile_compare.
int jobfile_used(const char *path, bool *used, struct err *e) LEAT_CHECKED;
// Whether the file's job has ever published a record, is about to, or has suppressed one.
int jobfile_published(const char *path, bool *published, struct err *e) LEAT_CHECKED;
// Tests whether it has written to a topic of this name. A file that cannot be read has not.
bool jobfile_has_written(const char *path, const char *topic);

// Where a file's offsets are from.
struct jobfile_origin {
    char cluster_id[256]; // "": the job has never run on an external cluster
    char prefix[128];     // what the names of the job begin with there
    bool used;            // as jobfile_used says
};
// Read-only, as jobfile_compare. A file that is not there is unused.
int jobfile_origin_peek(const char *path, struct jobfile_origin *out, struct err *e) LEAT_CHECKED;
// These two are called between steps. jobfile_origin_put commits.
int jobfile_origin_get(struct store *s, struct jobfile_origin *out, struct err *e) LEAT_CHECKED;
int jobfile_origin_put(struct store *s, const char *cluster_id, const char *prefix,
                       struct err *e) LEAT_CHECKED;

// The records that wait to be published to one output partition.
struct jobfile_waiting {
    const char *topic;
    struct uuid topic_id;
    int32_t partition;
    int64_t rows, bytes;
    int64_t since;   // wall clock of the oldest row's commit; INT64_MIN: not known any more
    bool since_more; // the oldest row is older than `since`: its commit has been forgotten
};
// Calls `each` in the order of topic and partition. It only reads, like jobfile_compare.
int jobfile_outbox(const char *path, int (*each)(void *arg, const struct jobfile_waiting *w),
                   void *arg, struct err *e) LEAT_CHECKED;
// Gives what came of the last ruling about an output, or NULL until it has been carried out.
int jobfile_ruled(const char *path, const char *topic, struct arena *a, const char **result,
                  struct err *e) LEAT_CHECKED;
// How far a job has read, and what was last ruled about that. Read-only, as jobfile_compare.
struct jobfile_input {
    const char *topic;
    struct uuid topic_id; // the id that the topic had when it was read; an outbox has none
    int32_t partition;
    int64_t next;
    int32_t epoch;      // the leader epoch of the last record that was read, or -1
    bool dropped;       // the job has changed, and no longer reads a topic of this name
    const char *ruled;  // the last ruling, such as "ann: the server was off (...)", or ""
    const char *result; // what that ruling did; NULL until it has been carried out
};
int jobfile_inputs(const char *path, int (*each)(void *arg, const struct jobfile_input *in),
                   void *arg, struct err *e) LEAT_CHECKED;
// Every row of _leat_parked, those that were skipped too, by id. Read-only, as jobfile_compare.
int jobfile_parked(const char *path, int (*each)(void *arg, const struct parked_row *r), void *arg,
                   struct err *e) LEAT_CHECKED;
// Opens the file of a job that does not run, for decisions about its parked records; what else a
// store does needs the plan. LEAT_ELOCKED: the job runs. LEAT_ENOTFOUND: there is no such job.
int jobfile_open_parked(struct store **out, const char *path, struct err *e) LEAT_CHECKED;
// Opens a snapshot of a file whose job may be running, for the plan that is stored in it. Only its
// rows, offsets and numbers can be read, and its operator states scanned.
int jobfile_open_snapshot(struct store **out, const struct plan *p, const char *path,
                          struct err *e) LEAT_CHECKED;

// Returns the store's connection, which only the store's thread may use.
struct db *jobfile_db(struct store *s);
// Closes the store and aborts an open step. NULL is allowed.
void jobfile_close(struct store *s);
// Replaces the producer id of a file that has had no outputs. Needs an open step. Close the file if
// that step fails.
int jobfile_set_producer(struct store *s, int64_t producer_id, struct err *e) LEAT_CHECKED;

// Checks tables, indexes, views and queries of a plan without a file. `warnings` may be NULL.
int jobfile_check(const struct plan *p, struct diagnostics *warnings, struct err *e) LEAT_CHECKED;

// Opens a reader of the file, for one thread at a time. If `p` is NULL, it uses the plan that is
// stored in the file.
int jobfile_reader(struct query_reader **out, const struct plan *p, const char *path,
                   struct err *e) LEAT_CHECKED;
// A reader over an open store, on the store's own thread and between steps: for tests in memory.
int jobfile_reader_of(struct query_reader **out, struct store *s, struct err *e) LEAT_CHECKED;

#endif
