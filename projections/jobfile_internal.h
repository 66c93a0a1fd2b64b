// SPDX-License-Identifier: Apache-2.0
//
// What the files of this folder share: the open job file, its own statements, and what it remembers
// between steps.
//
// Everything in memory is a copy of committed rows plus what the open step changed. An abort puts
// the committed values back, and rolling back a savepoint puts back those from its beginning.
#ifndef LEAT_PROJECTIONS_JOBFILE_INTERNAL_H
#define LEAT_PROJECTIONS_JOBFILE_INTERNAL_H

#include <stdatomic.h>

#include "projections/tables/ddl.h"
#include "projections/jobfile.h"
#include "projections/stored_numbers.h"
#include "projections/time_travel_journal.h"
#include "runtime/base/formats.h"
#include "runtime/base/hashmap.h"
#include "runtime/engine/delivery_store.h"

#define JF_OFFSETS                                                                                 \
    "SELECT topic, topic_id, partition, next, epoch, watermark, last_time, idle,"                  \
    " mark_offset, mark, read_at FROM _leat_offsets ORDER BY topic, partition"

#define JF_RESULT_GET_SQL                                                                          \
    "SELECT * FROM _leat_results WHERE user = ?1 AND key = ?2 AND expires_at > ?3"

// The condition that a row of _leat_parked is a record of the job, not a delivery of a sink.
#define JF_IS_RECORD "class IS NOT 'sink'"

// The file's own statements, prepared when first used: X(name, sql).
#define JF_STATEMENTS(X)                                                                           \
    X(META_GET, "SELECT value FROM _leat_meta WHERE name = ?1")                                    \
    X(META_PUT, "INSERT OR ABORT INTO _leat_meta VALUES (?1, ?2)"                                  \
                " ON CONFLICT DO UPDATE SET value = excluded.value")                               \
    X(UNMATCHED_CANCEL, "DELETE FROM _leat_unmatched WHERE content = ?1 AND n = ?2")               \
    X(UNMATCHED_ADD, "INSERT OR ABORT INTO _leat_unmatched VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)"    \
                     " ON CONFLICT DO UPDATE SET n = n + ?3")                                      \
    X(UNPUBLISHED_ADD,                                                                             \
      "INSERT OR ABORT INTO _leat_owed VALUES (NULL, ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)")             \
    X(UNPUBLISHED_OUTDATE,                                                                         \
      "UPDATE OR ABORT _leat_owed SET cause = '' WHERE topic = ?1 AND key = ?2")                   \
    X(UNPUBLISHED_REMOVE, "DELETE FROM _leat_owed WHERE id = ?1")                                  \
    X(OFFSET_LIST, JF_OFFSETS)                                                                     \
    X(OFFSET_INSERT,                                                                               \
      "INSERT OR ABORT INTO _leat_offsets (topic, topic_id, partition, next, epoch,"               \
      " watermark, last_time, idle, mark_offset, mark, read_at)"                                   \
      " VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?12)")                                    \
    X(OFFSET_MOVE, "UPDATE OR ABORT _leat_offsets SET topic_id = ?2, next = ?4, epoch = ?5,"       \
                   " watermark = ?6, last_time = ?7, idle = ?8, mark_offset = ?9, mark = ?10,"     \
                   " read_at = ?12 WHERE topic = ?1 AND partition = ?3 AND next = ?11")            \
    X(RULING_ADD, "INSERT OR ABORT INTO _leat_rulings (at, what, topic, from_offset, reason, who)" \
                  " VALUES (?1, ?2, ?3, ?4, ?5, ?6)")                                              \
    X(RULING_REPLACE, "DELETE FROM _leat_rulings WHERE topic = ?1 AND done_at IS NULL"             \
                      " AND (what = 'resume') = ?2")                                               \
    X(RULING_GET, "SELECT id, what, from_offset, at FROM _leat_rulings WHERE topic = ?1"           \
                  " AND done_at IS NULL AND (what = 'resume') = ?2")                               \
    X(RULING_DONE, "UPDATE OR ABORT _leat_rulings SET done_at = ?2, result = ?3 WHERE id = ?1")    \
    X(OUTBOX_EARLIER, "SELECT id, key, partition, batch_no FROM _leat_unbatched WHERE topic = ?1"  \
                      " AND topic_id <> ?2 AND id <= ?3 ORDER BY id")                              \
    X(OUTBOX_MOVE, "UPDATE OR ABORT _leat_unbatched SET id = ?2, topic_id = ?3, partition = ?4,"   \
                   " seq = ?5, batch_no = ?6 WHERE id = ?1")                                       \
    X(OUTBOX_UNBATCH, "INSERT OR ABORT INTO _leat_unbatched SELECT * FROM _leat_outbox"            \
                      " WHERE topic = ?1 AND topic_id <> ?2")                                      \
    X(OUTBOX_FORGET, "DELETE FROM _leat_batches WHERE topic = ?1 AND topic_id <> ?2")              \
    X(RELAY_FORGET, "DELETE FROM _leat_relay WHERE topic = ?1 AND topic_id <> ?2")                 \
    X(COMMIT_ADD, "INSERT OR ABORT INTO _leat_commits VALUES (?1, ?2, ?3, ?4, ?5, ?6)")            \
    X(JOURNAL_ADD, JOURNAL_INSERT "VALUES (?1, ?2, ?3, ?4, ?5, NULL)")                             \
    X(JOURNAL_PARKED, JOURNAL_INSERT "SELECT ?1, ?2, ?3, id, ?5, " JOURNAL_PARKED_NAME             \
                                     " FROM _leat_parked WHERE id = ?4 AND " JF_IS_RECORD)         \
    X(JOURNAL_APPLIED, JOURNAL_FORGET_INHERITED "(SELECT " JOURNAL_PARKED_NAME                     \
                                                " FROM _leat_parked WHERE id = ?1)")               \
    X(JOURNAL_POSITION, JOURNAL_POSITION_SQL)                                                      \
    X(OUTBOX_ADD, "INSERT OR ABORT INTO _leat_batches"                                             \
                  " VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11)")                        \
    X(OUTBOX_SCAN, "SELECT id, topic, topic_id, partition, seq, batch_no, records, batch"          \
                   " FROM _leat_batches WHERE id > ?1 AND id <= ?2 ORDER BY id")                   \
    X(OUTBOX_IDS, "SELECT id, topic_id, partition, seq, records FROM _leat_batches ORDER BY id")   \
    X(OUTBOX_DROP, "DELETE FROM _leat_batches WHERE id BETWEEN ?1 AND ?2")                         \
    X(OUTBOX_EMPTY, "DELETE FROM _leat_batches")                                                   \
    X(RELAY_LIST, "SELECT topic, topic_id, partition, published_seq, next_seq, last_batch"         \
                  " FROM _leat_relay")                                                             \
    X(RELAY_PUT, "INSERT OR ABORT INTO _leat_relay VALUES (?1, ?2, ?3, ?4, ?5, ?6)"                \
                 " ON CONFLICT DO UPDATE SET published_seq = excluded.published_seq,"              \
                 " next_seq = excluded.next_seq, last_batch = excluded.last_batch")                \
    X(PARK_ADD, "INSERT OR ABORT INTO _leat_parked (entry, key, state, class, message, place,"     \
                " tries, next_at, parked_at, topic, partition, offset, timestamp, time,"           \
                " record_key, value, headers, n_headers, waits_for, holds, id)"                    \
                " VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, ?16,"  \
                " ?17, ?18, ?19, ?20, nullif(?21, 0))")                                            \
    X(PARK_UPDATE, "UPDATE OR ABORT _leat_parked SET state = ?2, class = ?3, message = ?4,"        \
                   " place = ?5, tries = ?6, next_at = ?7, edited = ?8, reason = ?9,"              \
                   " waits_for = ?10, holds = ?11 WHERE id = ?1")                                  \
    X(PARK_RELEASE, "UPDATE OR ABORT _leat_parked SET holds = NULL WHERE id = ?1")                 \
    X(WRITE_NOTE,                                                                                  \
      "INSERT OR ABORT INTO _leat_writes VALUES (?1, ?2, ?3, ?4) ON CONFLICT DO UPDATE"            \
      " SET entity = iif(entity = ?3, entity, NULL), rank = max(rank, ?4)")                        \
    X(WRITE_FIND, "SELECT entity FROM _leat_writes WHERE slot = ?1 AND columns & ?2"               \
                  " AND coalesce(entity, ?3) = ?3 AND rank > ?4")                                  \
    X(WRITE_SLOT_SIZE, "SELECT count(*) FROM _leat_writes WHERE slot = ?1")                        \
    X(WRITE_SLOT_TAKE, "DELETE FROM _leat_writes WHERE slot = ?1 RETURNING columns, entity, rank") \
    X(WRITES_CLEAR, "DELETE FROM _leat_writes")                                                    \
    X(PARK_REMOVE, "DELETE FROM _leat_parked WHERE id = ?1")                                       \
    X(PARK_GET, "SELECT * FROM _leat_parked WHERE id = ?1 AND state <> 'skipped'")                 \
    X(PARK_ALL, "SELECT * FROM _leat_parked WHERE state <> 'skipped' ORDER BY id")                 \
    X(PARK_KEY, "SELECT * FROM _leat_parked WHERE entry = ?1 AND key IS ?2"                        \
                " AND state <> 'skipped' ORDER BY id")                                             \
    X(PARK_KEYS, "SELECT id, entry, key, state, class, waits_for, holds FROM _leat_parked"         \
                 " INDEXED BY _leat_parked_holds WHERE (state <> 'skipped' OR holds NOT NULL)"     \
                 " AND " JF_IS_RECORD " ORDER BY id")                                              \
    X(PARK_DUE, "SELECT * FROM _leat_parked WHERE state = 'retry' AND " JF_IS_RECORD               \
                " ORDER BY next_at, id LIMIT 1")                                                   \
    X(LATE_PUT, "INSERT OR ABORT INTO _leat_late"                                                  \
                " VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11)"                           \
                " ON CONFLICT DO UPDATE SET n = excluded.n, topic = excluded.topic,"               \
                " partition = excluded.partition, offset = excluded.offset,"                       \
                " time = excluded.time, watermark = excluded.watermark, key = excluded.key,"       \
                " value = excluded.value, clock_at = excluded.clock_at")                           \
    X(LATE_DROP, "DELETE FROM _leat_late WHERE op = ?1 AND slot = ?2")                             \
    X(LATE_LAST, "SELECT coalesce(max(n), -1) FROM _leat_late WHERE op = ?1")                      \
    X(REPEAT_ADD, "INSERT OR ABORT INTO _leat_repeats VALUES (?1, ?2, ?3)")                        \
    X(REPEAT_CONSUME, "DELETE FROM _leat_repeats WHERE key = ?1 AND value = ?2 AND n ="            \
                      " (SELECT min(n) FROM _leat_repeats WHERE key = ?1 AND value = ?2)")         \
    X(REPEAT_OTHER, "SELECT 1 FROM _leat_repeats WHERE key = ?1 AND value <> ?2 LIMIT 1")          \
    X(RESULT_GET, JF_RESULT_GET_SQL)                                                               \
    X(RESULT_PUT, "INSERT OR ABORT INTO _leat_results VALUES (iif(?1 > 0, ?1,"                     \
                  " (SELECT coalesce(max(id), 0) + 1 FROM _leat_results)), ?2, ?3, ?4, ?5, ?6,"    \
                  " ?7, ?8, ?9, ?10, ?11, ?12, ?13) ON CONFLICT (user, key) DO UPDATE SET (id,"    \
                  " fingerprint, offset, expires_at, status, code, detail, entity_id, version,"    \
                  " sequence, events) = (excluded.id, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13)")\
    X(RESULT_EXPIRE, "DELETE FROM _leat_results WHERE id IN (SELECT id FROM _leat_results"         \
                     " ORDER BY id LIMIT ?2) AND expires_at <= ?1"                                 \
                     " AND id < (SELECT max(id) FROM _leat_results)")                              \
    X(RESULT_OLDEST, "SELECT expires_at FROM _leat_results ORDER BY id LIMIT 1")                   \
    NUMBER_STATEMENTS(X)

enum jf_statement {
#define X(name, sql) JF_##name,
    JF_STATEMENTS(X)
#undef X
        JF_N
};

#define JF_FORMAT VERSION_OF(JOB_DATABASE) // the format that is written, and the newest one read
#define JF_SAVEPOINTS_MAX 16 // how deeply savepoints can nest

// A row of _leat_offsets as committed.
struct jf_position {
    int64_t next;
};

// A row of _leat_batches: the id and the sequence of its first record, and how many it has.
struct jf_span {
    int64_t id, seq, n;
};

// A row of _leat_relay: the sequence of one output partition.
struct jf_mark {
    char *topic;
    struct uuid topic_id;
    int32_t partition;
    int64_t published_seq, next_seq, last_batch;             // the values with the open step
    int64_t was_published_seq, was_next_seq, was_last_batch; // the committed values
    int64_t dropped_seq; // the rows up to this sequence number have been deleted
    bool dirty;
    struct jf_span *spans; // the batches, oldest first; those before first_span are gone for good
    size_t first_span, n_spans, cap_spans;
};

// A batch added inside a savepoint.
struct jf_added {
    struct jf_mark *mark;
    int64_t last_batch; // the mark's last_batch before the batch was added
};

struct jf_counts {
    int64_t outbox_id, waiting, parked;
};

struct jf_savepoint {
    struct jf_counts counts;
    size_t n_added;
    int64_t mark; // the result of write_back_savepoint
    int64_t view_mark;   // the position of the refresh in its log of before-images
    size_t view_changes; // the number of logged changes of materialized views
};

struct jobfile {
    struct store store;
    struct tables tables;
    struct states states;
    struct delivery_store deliveries;
    struct delivery_sql *delivery_sql; // the statements of sinks/deliveries.c; NULL until needed
    struct mirror_capture *mirrors;    // the changed keys (sinks/mirror_capture.c); may be NULL
    struct db *db;
    const char *path; // NULL for a store in memory
    struct db_lock lock;
    const struct plan *plan;
    struct arena arena;   // memory that lives as long as the file is open
    struct buf number_name; // the name that a statement of stored_numbers.c has bound
    struct arena scratch; // memory that lives for one verb
    struct ddl ddl;
    // The job file whose table definitions are reused; NULL: this one has checked its own.
    const struct jobfile *like;
    struct db_stmt *own[JF_N];

    bool in_step;
    bool was_full;            // the disk has been full since the WAL was last emptied
    bool unused_state;        // the file still has rows of operators that were removed
    // What this opening does of a repair (upgrade/sqlite_repair.h).
    enum { REPAIR_NONE, REPAIR_CONTINUES, REPAIR_ENDS } repair;
    bool zones_changed;       // this opening builds all views again (views/view_zones.h)
    int64_t now;              // the clock of the open step
    int64_t commit_id;        // the id of the last commit
    uint32_t foreign_commits; // db_foreign_commits when the file was opened
    struct job_journal journal;
    struct hashmap positions;
    struct hashmap marks;
    struct jf_mark **mark_list;
    size_t n_marks, cap_marks;
    struct jf_counts counts, committed;
    struct jf_savepoint saves[JF_SAVEPOINTS_MAX];
    int n_saves;
    bool marking;          // outbox_marking will commit the marks
    bool outbox_undropped; // rows are marked as published and still there
    int64_t outbox_bytes;  // the size of the batches that the open step has added
    struct jf_added *added;
    size_t n_added, cap_added;

    struct err broken;            // code != 0: the reason why no further step is possible
    struct rows *rows;            // the prepared verbs (rows.c)
    struct write_back *write_back; // NULL: no step has been optimistic (write_back.c)
    atomic_size_t buffered_bytes;  // the memory of that buffer
    struct hook_table *hooked;    // one for each table (hook.c); NULL: no table is watched
    struct changes *changes;      // the queue of changes (changes.c); NULL: nothing is watched
    struct computed *computed; // NULL: no watched table has computed columns (computed_columns.c)
    struct expiry *expiry;        // NULL: no table has a ttl or a history (expire.c)
    struct history *history;      // NULL: no table has a history (history.c)
    struct search_indexes *search; // NULL: no table has `search` (search/search_index.c)
    struct opstates *states_open; // the operator states that are open (state.c)
    struct readahead *ahead;      // the threads of readahead.c; NULL until they are needed
    // Materialized views. Each pointer is NULL unless the job needs it.
    struct view_refresh *refresh;      // incremental maintenance (views/view_refresh.h)
    struct view_changes *view_changes; // the changelogs of views (views/view_changes.h)
    struct view_counters *view_counters; // statistics for status and metrics
    struct view_deltas *view_deltas;     // the changed rows, for live queries
};

static inline struct jobfile *jobfile_of(struct store *s)
{
    return container_of(s, struct jobfile, store);
}

// jobfile_prepared_sql.c
// Gives the prepared statement, which the job file keeps and frees.
int jf_own(struct jobfile *jf, enum jf_statement which, struct db_stmt **out,
           struct err *e) LEAT_CHECKED;
// Binds the arguments (db_query.h) to such a statement, and runs it.
struct db_arg;
int jf_run(struct jobfile *jf, enum jf_statement which, const struct db_arg *args,
           struct err *e) LEAT_CHECKED;
int jf_meta_int(struct jobfile *jf, const char *name, int64_t fallback, int64_t *out,
                struct err *e) LEAT_CHECKED;
int jf_meta_put_int(struct jobfile *jf, const char *name, int64_t v, struct err *e) LEAT_CHECKED;
int jf_meta_put_text(struct jobfile *jf, const char *name, struct bytes v,
                     struct err *e) LEAT_CHECKED;

// jobfile_errors.c
// Every error inside a step passes through here. An error that stops the job is remembered, and an
// error of a record becomes LEAT_ESTOPPED if it has ended the transaction.
int jf_error(struct jobfile *jf, int rc, struct err *e);
// Gives LEAT_EBUSY a message that names the locked file. Other codes pass unchanged.
int jf_busy(const struct jobfile *jf, int rc, struct err *e);
// Fails unless a step and its transaction are open.
int jf_inside(struct jobfile *jf, struct err *e) LEAT_CHECKED;

// check.c
// jobfile_check, which also describes the tables in `d`.
int jf_check(const struct plan *p, struct arena *a, struct ddl *d, struct diagnostics *warnings,
             struct err *e) LEAT_CHECKED;

// ddl_validation_db.c
// Makes the plan's tables in a database in memory and describes them. If `scratch` is not NULL, the
// caller gets that database and closes it. LEAT_ELOAD with the job's file and line.
int jf_scratch(const struct plan *p, struct arena *a, struct ddl *out, struct db **scratch,
               struct err *e) LEAT_CHECKED;

// format_migrations.c
// Brings the file up to JF_FORMAT, and refuses a file of a newer format.
int formats_take_up(struct jobfile *jf, struct err *e) LEAT_CHECKED;

extern const struct store_ops jobfile_store_ops; // step.c
extern const struct tables_ops jobfile_tables_ops;
extern const struct states_ops jobfile_states_ops;

// outbox.c
int outbox_load(struct jobfile *jf, struct err *e) LEAT_CHECKED;
void outbox_unload(struct jobfile *jf);
// Writes the marks that the step has moved.
int outbox_flush(struct jobfile *jf, struct err *e) LEAT_CHECKED;
void outbox_committed(struct jobfile *jf);
void outbox_aborted(struct jobfile *jf);
void outbox_undo(struct jobfile *jf, size_t n_added);
int outbox_add(struct store *s, struct outbox_batch *b, struct err *e);
int outbox_last(struct store *s, struct uuid topic_id, int32_t partition, int64_t *seq,
                int64_t *batch_no, struct err *e);
struct publisher_mark *outbox_marks(struct store *s, size_t *n);
int outbox_scan(struct store *s, int64_t after, int max,
                int (*each)(void *arg, const struct outbox_batch *b), void *arg, struct err *e);
int outbox_mark(struct store *s, struct uuid topic_id, int32_t partition, int64_t seq,
                struct err *e);
int outbox_marking(struct store *s, int (*marks)(void *arg, struct err *e), void *arg,
                   struct err *e);

int outbox_put_mark(struct jobfile *jf, const struct jf_mark *m, struct err *e) LEAT_CHECKED;
// Loads the marks again after a ruling has changed the rows.
int outbox_reload(struct jobfile *jf, struct err *e) LEAT_CHECKED;

int outbox_insert(struct jobfile *jf, const struct outbox_batch *b, struct err *e) LEAT_CHECKED;
struct uuid outbox_column_uuid(struct db_stmt *s, int i);
// The error for a sequence that is missing or out of place.
int outbox_denied(const char *topic, int32_t partition, int64_t seq, struct err *e);

// outbox_rows_to_batches.c
// Adds the rows of `table`, which has the columns of _leat_outbox, to _leat_batches. It changes
// neither that table nor the marks, which must be loaded afterwards.
int outbox_pack(struct jobfile *jf, const char *table, struct err *e) LEAT_CHECKED;

// stored_overrides.c
int ruling_add(struct store *s, struct ruling *r, struct err *e);
int ruling_get(struct store *s, bool output, const char *topic, struct ruling *out, struct err *e);
int ruling_done(struct store *s, int64_t id, const char *result, struct err *e);
bool outbox_earlier(struct store *s, const char *topic, struct uuid id, struct uuid *out);
int outbox_align(struct store *s, const struct outbox_alignment *to, struct err *e);
int repeat_consume(struct store *s, struct repeat r, struct err *e);
int repeat_forget(struct store *s, const int64_t *key, struct err *e);
int outbox_readdress(struct store *s, const struct outbox_address *to, struct err *e);

// offsets.c
int offsets_load(struct jobfile *jf, struct err *e) LEAT_CHECKED;
void offsets_unload(struct jobfile *jf);
int offsets_write(struct jobfile *jf, const struct store_commit *c, struct err *e) LEAT_CHECKED;
void offsets_committed(struct jobfile *jf, const struct store_commit *c);
// Reads a row of JF_OFFSETS.
struct store_offset offsets_read(struct db_stmt *s);
int offsets_each(struct store *s, int (*each)(void *arg, const struct store_offset *o), void *arg,
                 struct err *e);
// Appends offsets, which are ordered by topic, as "topic:0@12,1@9;other:0@3". With `idle_only` it
// appends only the idle partitions, without "@".
void offsets_text(struct buf *out, const struct store_offset *o, size_t n, bool idle_only);

// parked.c
int park_add(struct store *s, struct parked_row *r, struct err *e);
int park_update(struct store *s, const struct parked_row *r, struct err *e);
int park_remove(struct store *s, int64_t id, struct err *e);
int park_release(struct store *s, int64_t id, struct err *e);
int park_write_note(struct store *s, const struct entity_write *w, struct err *e);
int park_write_find(struct store *s, const struct entity_write *w, struct err *e);
int park_writes_clear(struct store *s, struct err *e);
int park_writes_count(struct store *s, int max, struct err *e);
int park_get(struct store *s, int64_t id, struct arena *a, struct parked_row *out, struct err *e);
int park_scan(struct store *s, const struct bytes *entry, const struct bytes *key,
              int (*each)(void *arg, const struct parked_row *r), void *arg, struct err *e);
int park_keys(struct store *s, int (*each)(void *arg, const struct parked_row *r), void *arg,
              struct err *e);
int park_due(struct store *s, struct arena *a, struct parked_row *out, struct err *e);
// The row of a statement that has all columns of _leat_parked, in their order.
struct parked_row parked_read(struct db_stmt *s);

// late_record_samples.c
int late_add(struct store *s, const struct late_row *r, struct err *e);
int schema_scan(struct store *s, int (*each)(void *arg, const struct store_schema *x), void *arg,
                struct err *e);
int schema_keep(struct store *s, const struct store_schema *x, struct err *e);

// stored_numbers.c
int number_get(struct store *s, struct number_key key, int64_t *v, struct err *e);
int number_put(struct store *s, struct number_key key, int64_t v, struct err *e);
int number_drop(struct store *s, struct number_key key, struct err *e);

// compare.c
// Reads the stored plan for a comparison with `p`. Edits that cannot change results do not show.
int sketch_of_file(struct db *db, const struct plan *p, struct arena *a, struct sketch *o,
                   struct err *e) LEAT_CHECKED;
// check_rows.c: a new column whose checks the existing rows would fail cannot be added in place.
struct column_trial {
    struct db *file;
    const struct plan *plan;
    const struct sketch *was, *is;
};
int trial_new_columns(const struct column_trial *t, struct differences *d, struct arena *a,
                      struct err *e) LEAT_CHECKED;
int sketch_of_plan(const struct plan *p, const struct ddl *d, struct arena *a, struct sketch *o,
                   struct err *e) LEAT_CHECKED;
// Opens a job's file for reading, without a policy, and begins a transaction. Its owner may be
// running. LEAT_ENOTFOUND also for a file that is empty or whose creation did not commit.
int file_open_made(const char *path, struct db **out, struct err *e) LEAT_CHECKED;
// Whether the job has read and made nothing, so that a change can lose nothing.
int file_is_unused(struct db *db, bool *unused, struct err *e) LEAT_CHECKED;

// upgrade.c
// Stores the plan and its tables, for later comparisons.
int upgrade_record(struct jobfile *jf, struct err *e) LEAT_CHECKED;
// Makes the views and indexes that the file lacks.
int upgrade_make_views(struct jobfile *jf, struct err *e) LEAT_CHECKED;
// Whether the options allow these differences; LEAT_EINVAL says which they do not.
int upgrade_allowed(const struct plan *p, const struct differences *d,
                    const struct jobfile_options *o, struct err *e) LEAT_CHECKED;
// upgrade_apply returns this when more has changed than can be taken up, but the file is unused.
#define UPGRADE_ANEW 1
int upgrade_apply(struct jobfile *jf, const struct jobfile_options *o, struct err *e) LEAT_CHECKED;

// query_authorizer.c: the db_policy of statements that only read; `ctx` is the struct ddl.
bool query_may(void *ctx, const struct db_access *a);

// rows.c, state.c
void rows_unload(struct jobfile *jf);
void states_unload(struct jobfile *jf);
void states_taken_back(struct jobfile *jf); // a step or a savepoint was rolled back
// Drops the rows of operators that the plan no longer has: all that none has opened.
int states_drop_unused(struct jobfile *jf, struct err *e) LEAT_CHECKED;

#endif
